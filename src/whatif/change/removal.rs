//! The objects that the old manifests have and the new ones lack, and what becomes of them.

use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::InputError;
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::plan::{Action, Plan};

use super::experiment::Question;
use super::managed::{self, Manager};

type Manifests = SortedMap<Key, Arc<Object>>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Deleted,
    /// The deploying tool does not prune, or an annotation keeps the object.
    Stays,
    /// Whether the tool prunes is not known. The object stays in the simulation.
    Unknown(Option<Manager>),
}

#[derive(Clone, Debug)]
pub struct Removal {
    pub key: Key,
    pub fate: Fate,
    /// The new object that takes its place under another name, such as one with another hash.
    pub successor: Option<Key>,
}

/// What the command line and the resources of Flux or Argo CD say about the pruning of an object.
pub struct Pruning {
    pub is_on: Option<bool>,
    pub is_kept: Option<bool>,
}

/// Refuses `--prune` if nothing shows what the old manifests were.
pub fn check(question: &Question) -> Result<(), Vec<InputError>> {
    let is_blind = question.prunes == Some(true) && question.base.is_none() && question.manifests.is_none();
    let error = || InputError::new("--prune", None, "", "the old manifests are not known".to_owned());
    if is_blind { Err(vec![error().expecting("--base or --since")]) } else { Ok(()) }
}

/// The old manifests of a question without a base. Plain manifests count as such if the change
/// repeats one of them, or `--prune` says so. A change with only altered objects is a patch.
pub fn implied_base(plan: &Plan, new: &Manifests, question: &Question) -> Manifests {
    let applied = plan.steps.iter().filter(|step| step.is_workload).flat_map(|step| match &step.action {
        Action::Apply(objects) => &objects[..],
        _ => &[],
    });
    let own = plan.workload.iter().chain(applied).filter(|_| question.manifests.is_some());
    let is_whole = question.prunes.is_some() || own.clone().any(|it| new.get(&it.key()) == Some(it));
    let is_assumed = |key: Key| question.manifests.iter().any(|it| it.stand_ins.contains(&key));
    // Missing namespaces are created, too.
    own.filter(|it| is_whole && it.kind() != Kind::Namespace && !is_assumed(it.key()))
        .map(|it| (it.key(), Arc::clone(it)))
        .collect()
}

/// `is_meant` accepts the objects that the user has written, and that no change deletes.
pub fn find(
    plan: &Plan,
    [old, new]: [&Manifests; 2],
    pruning: &dyn Fn(&Key) -> Pruning,
    is_meant: &dyn Fn(&Key) -> bool,
) -> Vec<Removal> {
    let release = |it: &Object| (it.meta().namespace.clone(), it.meta().label("app.kubernetes.io/instance").cloned());
    let mut all = Vec::new();
    for (key, manifest) in old.iter().filter(|(key, _)| !new.contains_key(*key) && is_meant(key)) {
        let live = plan.manifests().find(|object| object.key() == *key);
        let manager = live.and_then(Manager::of).or(Manager::of(manifest));
        // A manifest of another release shows nothing about this one.
        let is_upgraded = || new.values().any(|other| release(other) == release(manifest));
        let Pruning { is_on, is_kept } = pruning(key);
        let fate = match is_on {
            _ if is_kept.unwrap_or_else(|| managed::is_kept(manifest, manager)) => Fate::Stays,
            Some(true) => Fate::Deleted,
            Some(false) => Fate::Stays,
            None if manager == Some(Manager::Helm) && is_upgraded() => Fate::Deleted,
            None => Fate::Unknown(manager.filter(|manager| *manager != Manager::Helm)),
        };
        all.push(Removal { key: key.clone(), fate, successor: None });
    }
    let mut added: SortedSet<&Key> = new.keys().filter(|key| !old.contains_key(*key)).collect();
    // The name of a Job may end in a version and in the number of its hook: `migrate-1-4-2-hook1`.
    for endings in 1..=5 {
        for removal in all.iter_mut().filter(|it| it.successor.is_none()) {
            let own = stem(&removal.key, endings);
            removal.successor = added.iter().find(|it| own.is_some() && stem(it, endings) == own).copied().cloned();
            added.retain(|key| Some(*key) != removal.successor.as_ref());
        }
    }
    for removal in all.iter_mut().filter(|it| it.fate == Fate::Deleted && it.successor.is_none()) {
        removal.successor = added.iter().find(|key| is_renamed(&old[&removal.key], &new[**key])).copied().cloned();
    }
    all
}

/// Whether two objects differ only in their names, and nothing refers to their kind by name.
fn is_renamed(old: &Object, new: &Object) -> bool {
    const NAMELESS: [&str; 4] = ["ClusterRoleBinding", "NetworkPolicy", "PodDisruptionBudget", "RoleBinding"];
    let content = |object: &Object| {
        let mut json = object.to_json();
        json["metadata"] = object.meta().namespace.as_str().into();
        json
    };
    NAMELESS.contains(&old.kind().name()) && old.kind() == new.kind() && content(old) == content(new)
}

/// A key without up to so many generated endings. `None` for kinds whose names are not generated.
fn stem(key: &Key, endings: usize) -> Option<(Kind, &str, &str)> {
    /// The letters of kustomize's hashes, which have ten characters.
    const HASH: &str = "bcdfghkmt";
    let is_generated = |ending: &str| {
        ending.contains(|it: char| it.is_ascii_digit())
            || (ending.len() == 10 && ending.chars().all(|it| HASH.contains(it)))
    };
    let endings = match key.kind().name() {
        "Job" | "Pod" => endings,
        "ConfigMap" | "Secret" => 1,
        _ => return None,
    };
    let shorter = |name, _| str::rsplit_once(name, '-').filter(|it| is_generated(it.1)).map_or(name, |it| it.0);
    Some((key.kind(), key.namespace(), (0..endings).fold(key.name(), shorter)))
}
