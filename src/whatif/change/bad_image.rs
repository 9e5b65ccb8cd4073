//! `--bad-image`: rolls out an image that does not start.
//!
//! With `crash`, the container exits with code 1 one second after each start. With `unready`, it
//! keeps running, but never serves or passes a readiness probe.

use clustersim_base::Name;
use clustersim_manifest::{InputError, suggestion};
use clustersim_objects::{Container, Key, Object, Pod};
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::models::images::Defect;

use super::wrong;

/// What is wrong with an image.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Flaw {
    Missing,
    Crash,
    Unready,
}

impl Flaw {
    const ALL: [(&str, Flaw); 3] = [("missing", Flaw::Missing), ("crash", Flaw::Crash), ("unready", Flaw::Unready)];

    pub(crate) fn parse(word: &str) -> Result<Flaw, String> {
        let flaw = Flaw::ALL.iter().find(|(name, _)| *name == word).map(|(_, flaw)| *flaw);
        let near = || suggestion(word, Flaw::ALL.map(|(name, _)| name));
        flaw.ok_or_else(|| format!("expected OBJECT[:CONTAINER], and then =missing, =crash or =unready{}", near()))
    }

    /// The description and the actions of the change. Without a name, the container is the first.
    pub(crate) fn roll_out(self, workload: &Object, name: Option<&str>) -> Result<(String, Vec<Action>), InputError> {
        let (key, (tag, does)) = (workload.key(), self.words());
        let containers = workload.pod_spec().map_or(&[][..], |spec| spec.containers.as_slice());
        let Some(container) = containers.iter().find(|it| name.is_none_or(|name| it.name == *name)) else {
            let names: Vec<&str> = containers.iter().map(|container| container.name.as_str()).collect();
            let error = wrong(format!("{key} has no container \"{}\"", name.unwrap_or_default()));
            return Err(error.expecting(format!("one of {}", names.join(", "))));
        };
        let untagged = container.image.split('@').next().unwrap_or_default();
        let untagged = untagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(untagged, |(it, _)| it);
        let (container, image) = (container.name.clone(), format!("{untagged}:{tag}").into());
        Ok((format!("give {key} an image that {does}"), vec![Action::SetImage { key, container, image }]))
    }

    /// The tag of the image, and what the image does.
    pub(crate) fn words(self) -> (&'static str, &'static str) {
        match self {
            Flaw::Missing => ("missing-image", "can't be pulled"),
            Flaw::Crash => ("crashing-image", "crashes"),
            Flaw::Unready => ("unready-image", "never gets ready"),
        }
    }
}

/// A container that gets a bad image.
#[derive(Clone, Debug)]
pub(crate) struct BadImage {
    pub workload: Key,
    pub container: Name,
    pub image: Name,
    pub flaw: Flaw,
}

impl BadImage {
    /// Gives the image of an action from [`Flaw::roll_out`] its flaw.
    pub fn register(action: &Action, flaw: Flaw, plan: &mut Plan) -> Option<BadImage> {
        let Action::SetImage { key, container, image } = action.clone() else { return None };
        match flaw {
            Flaw::Missing => plan.images.missing.push(image.clone()),
            Flaw::Crash => plan.images.broken.extend([(image.clone(), Defect::Crashes)]),
            Flaw::Unready => plan.images.broken.extend([(image.clone(), Defect::NeverReady)]),
        }
        Some(BadImage { workload: key, container, image, flaw })
    }

    pub fn in_pod<'p>(&self, pod: &'p Pod) -> Option<&'p Container> {
        pod.spec.containers.iter().find(|container| container.image == self.image)
    }
}
