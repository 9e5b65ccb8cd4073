//! Rolls out an image that does not start, and finds what the roll-out strategy protects.

use clustersim_base::Name;
use clustersim_base::words::count;
use clustersim_manifest::{InputError, suggestion};
use clustersim_objects::kinds::deployment::StrategyKind;
use clustersim_objects::{Container, Key, Object, Pod};
use clustersim_report::model::path_name;
use clustersim_simulator::engine::plan::{Action, Plan};
use clustersim_simulator::engine::remedy::Remedy;
use clustersim_simulator::models::images::Defect;

use super::wrong;
use crate::Comparison;
use crate::answer::{Class, Finding, Verdict};
use crate::judge::causes::Explanation;
use crate::run::{gauges, state};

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
    fn words(self) -> (&'static str, &'static str) {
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
    workload: Key,
    container: Name,
    pub image: Name,
    flaw: Flaw,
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

    fn in_pod<'p>(&self, pod: &'p Pod) -> Option<&'p Container> {
        pod.spec.containers.iter().find(|container| container.image == self.image)
    }
}

impl Comparison<'_> {
    /// Replaces the findings about the roll-outs of bad images. Such a roll-out should stop, so the
    /// verdict is "blocked" only if it does no harm.
    pub(crate) fn explain_bad_images(&self, findings: &mut Vec<Finding>) {
        for bad in &self.experiment.bad_images {
            let key = &bad.workload;
            let Some(object) = state::get(self.end, key).filter(|_| self.with.written.contains(key)) else { continue };
            let (name, wanted) = (path_name(key), self.end.tally(key).wanted);
            let pods = || self.end.pods(key).filter(|pod| pod.is_active());
            // Otherwise something else has stopped the roll-out, and its finding stands.
            let Some(container) = pods().filter(|pod| pod.node.is_some()).find_map(|pod| bad.in_pod(pod)) else {
                let why = Explanation::new("no pod with the bad image gets a node, or none is created");
                findings.push(Finding::new(Class::Unknown, key, format!("the bad image of {name} is not tested"), why));
                continue;
            };
            let old = pods().filter(|pod| pod.is_ready() && bad.in_pod(pod).is_none()).count() as u64;
            let why = self.why_unprotected(bad, object, container, old);
            findings.retain(|finding| finding.class != Class::Blocked || finding.subject != key.to_string());
            let is_own =
                |finding: &Finding| finding.class.verdict() == Verdict::Harm && finding.workloads == [name.clone()];
            findings.retain(|finding| !is_own(finding) || finding.class < Class::BelowStrategy);
            let all = count(wanted as usize, "pod");
            let (class, summary) = if old + self.missing_anyway(key) >= wanted {
                (Class::Blocked, format!("the roll-out of {name} stops, and its strategy keeps {old} of {all} serving"))
            } else {
                (Class::MissingReplicas, format!("a bad image leaves {name} with {old} of {all} serving"))
            };
            let outage = if old == 0 && wanted > 0 { crate::answer::FOR_GOOD } else { Default::default() };
            let finding = Finding { outage, ..Finding::new(class, key, summary, why).of(key, &[key]) };
            findings.retain(|finding| !is_own(finding) || finding.class != Class::MissingReplicas);
            findings.insert(0, finding);
            // A pod that never gets ready looks like one that is still starting.
            if bad.flaw == Flaw::Unready && self.experiment.changes.len() == 1 {
                findings.retain(|finding| finding.accept.as_deref() != Some("limit"));
            }
        }
    }

    /// `old` is the number of ready pods that still have the old image.
    fn why_unprotected(&self, bad: &BadImage, workload: &Object, container: &Container, old: u64) -> Explanation {
        let (key, does) = (&bad.workload, format!("the new image {}", bad.flaw.words().1));
        let wanted = self.end.tally(key).wanted;
        let (lacking, allowed) =
            (wanted.saturating_sub(old + self.missing_anyway(key)), gauges::max_unavailable(workload, wanted));
        let deployment = workload.as_deployment();
        let recreates = deployment.is_some_and(|it| it.spec.strategy.kind == StrategyKind::Recreate);
        if lacking == 0 {
            Explanation::new(format!("{does}, and no old pod ends before a new one is ready"))
        } else if recreates {
            Explanation::new(format!("{does}, and the strategy Recreate ends all old pods first"))
                .instead(Remedy::RollingUpdate { workload: key.clone() })
        } else if bad.flaw != Flaw::Missing
            && container.readiness_probe.is_none()
            && (lacking > allowed || bad.flaw == Flaw::Unready)
        {
            Explanation::new(format!(
                "{does}, but without a readiness probe its pods count as ready, so the roll-out goes on"
            ))
            .instead(format!("add a readiness probe to the container {}", bad.container))
        } else {
            let why = Explanation::new(format!(
                "{does}, and the roll-out ends {} before it stops",
                count(lacking as usize, "old pod")
            ));
            if deployment.is_some() { why.instead(Remedy::SurgeFirst { workload: key.clone() }) } else { why }
        }
    }
}
