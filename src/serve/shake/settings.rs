//! Compares the settings with which a container runs against its ConfigMaps and Secrets.
//!
//! A variable never changes in a running container, so an outdated one is a difference unless an
//! undisturbed run has it too. A mounted file does change, and a program may read it again. So a
//! file counts only if undisturbed runs restart the container for it.

use clustersim_base::digest::stable_hash;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::namespace::ROOT_CA;
use clustersim_objects::pod::surroundings::below;
use clustersim_objects::{Container, ContainerState, Key, Pod};
use clustersim_simulator::host::sim::Run;
use serde::{Deserialize, Serialize};

use super::difference::Difference;
use super::random::Place;
use super::reference::Reference;
use super::state::Ignored;
use super::trial::Played;
use crate::session::troubles::short_name;

/// A variable or file of one container, whose value comes from a ConfigMap or Secret.
#[derive(Clone, Serialize, Deserialize)]
pub struct Setting {
    /// The object is the pod's workload.
    place: Place,
    /// The hash of the value that a new container would get.
    value: u64,
    is_outdated: bool,
    /// Whether the kubelet updates it in the running container.
    is_updated: bool,
    /// The old and the new value of a variable that is no secret.
    shown: Option<[String; 2]>,
}

/// The settings of all running containers.
pub fn read(run: &Run, ignored: &[Ignored]) -> Vec<Setting> {
    let observer = run.engine.actors.observer();
    let mut all = Vec::new();
    for (key, stored) in observer.objects().iter() {
        let Some(pod) = stored.object.as_pod().filter(|pod| !pod.meta.is_deleting()) else { continue };
        let owner = observer.workload_of_pod(key).unwrap_or(key);
        for container in &pod.spec.containers {
            all.extend(of_container(run, owner, pod, container).unwrap_or_default());
        }
    }
    all.retain(|Setting { place, .. }| {
        !ignored.iter().any(|it| it.covers_object(&place.object) || it.covers_field(&place.object, &place.path))
    });
    all
}

fn of_container(run: &Run, owner: &Key, pod: &Pod, container: &Container) -> Option<Vec<Setting>> {
    let status = pod.status.of_container(&container.name)?;
    let has_sources = pod.spec.sources_of(container, &pod.meta.namespace).iter().any(|key| key.name() != ROOT_CA);
    if !has_sources || !matches!(status.state, ContainerState::Running { .. }) {
        return None;
    }
    let (concealed, started) = run.surroundings(pod, container, status.restart_count)?;
    let [fresh, bare] = run.fresh_surroundings(pod, container)?;
    let object = format!("{}/{}", owner.kind().resource(), short_name(owner));
    let place = |part: &str, name: &str| Place {
        object: object.clone(),
        path: format!("containers[{}].{part}[{name}]", container.name),
    };
    let mut all = Vec::new();
    for name in SortedSet::from_iter(fresh.variables.keys().chain(concealed.variables.keys())) {
        let [old, new] = [&started, &fresh].map(|it| it.variables.get(name));
        if new.is_none() || new != bare.variables.get(name) {
            let is_public = old.is_some() && old == concealed.variables.get(name);
            let shown = is_public.then(|| {
                [old, new]
                    .map(|it| it.map_or("unset".to_owned(), |value| clustersim_manifest::short(value).to_string()))
            });
            all.push(Setting {
                place: place("env", name),
                value: stable_hash(&new),
                is_outdated: old != new,
                is_updated: false,
                shown,
            });
        }
    }
    for (path, new) in fresh.files.iter().filter(|(path, text)| bare.files.get(*path) != Some(text)) {
        let is_updated =
            fresh.mounts.iter().any(|(folder, mount)| mount.sub_path.is_empty() && below(path, folder).is_some());
        let is_outdated = started.files.get(path) != Some(new);
        all.push(Setting {
            place: place("files", path),
            value: stable_hash(new),
            is_outdated,
            is_updated,
            shown: None,
        });
    }
    Some(all)
}

/// What undisturbed runs show about the settings. The places are masked.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Upkeep {
    /// Those that are outdated at the end of some stage.
    neglected: SortedSet<Place>,
    /// Those whose value changes between stages.
    changed: SortedSet<Place>,
}

fn masked(place: &Place, reference: &Reference) -> Place {
    let (plural, name) = place.object.split_once('/').unwrap_or_default();
    Place { object: format!("{plural}/{}", reference.masked(name)), path: place.path.clone() }
}

impl Upkeep {
    pub fn of(runs: &[&[Played]], reference: &Reference) -> Upkeep {
        let mut upkeep = Upkeep::default();
        for run in runs {
            let mut first = SortedMap::new();
            for setting in run.iter().flat_map(|stage| &stage.settings) {
                if setting.is_outdated {
                    upkeep.neglected.insert(masked(&setting.place, reference));
                }
                if *first.entry(&setting.place).or_insert(setting.value) != setting.value {
                    upkeep.changed.insert(masked(&setting.place, reference));
                }
            }
        }
        upkeep
    }
}

pub fn differences(settings: &[Setting], reference: &Reference) -> Vec<Difference> {
    let mut all = SortedSet::new();
    for setting in settings.iter().filter(|setting| setting.is_outdated) {
        let field = masked(&setting.place, reference);
        if !reference.upkeep.neglected.contains(&field)
            && (!setting.is_updated || reference.upkeep.changed.contains(&field))
        {
            all.insert(Difference::Outdated { field, values: setting.shown.clone() });
        }
    }
    all.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outdated_setting_counts_only_if_undisturbed_runs_keep_it_current() {
        // Each stage has the value, and whether the container has an older one.
        for (is_updated, stages, counts) in [
            (false, [(1, false), (1, false)], true),
            (false, [(1, false), (2, false)], true),
            (false, [(1, false), (2, true)], false),
            (true, [(1, false), (1, false)], false),
            (true, [(1, false), (2, false)], true),
            (true, [(1, false), (2, true)], false),
        ] {
            let place = Place { object: "deployments/".to_owned(), path: "a".to_owned() };
            let setting =
                |(value, is_outdated)| Setting { place: place.clone(), value, is_outdated, is_updated, shown: None };
            let run = stages.map(|stage| Played { settings: vec![setting(stage)], ..Played::default() });
            let found = differences(&[setting((2, true))], &Reference::of(&[&run]));
            assert_eq!(!found.is_empty(), counts, "{is_updated} {stages:?}");
        }
    }
}
