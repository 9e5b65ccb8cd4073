//! Judges the objects that a change removes. None passes without being named.

use clustersim_objects::Key;

use super::{Class, Explanation, Finding, GivesWay, Risk};
use crate::Assumption;
use crate::change::object_name;
use crate::change::removal::{Fate, Removal};
use crate::judge::Edit;

/// Kinds that matter only through the objects that name them. `references` finds those.
pub const ONLY_NAMED: [&str; 3] = ["ConfigMap", "Secret", "ServiceAccount"];

/// Whether the deploying tool may delete an object that the simulation has kept.
pub fn may_be_pruned(edit: &Edit, key: &Key) -> bool {
    edit.experiment.arrival.removals.iter().any(|it| it.key == *key && matches!(it.fate, Fate::Unknown(_)))
}

/// The objects that are deleted, or may be.
pub fn removed_objects(edit: &Edit) -> Vec<Finding> {
    let arrival = &edit.experiment.arrival;
    let mut found = Vec::new();
    let removed = |key: &Key, summary, why| Finding::contradiction(Class::Unknown, Risk::Removed, key, summary, why);
    let is_pruned = |(_, given): &&(Key, usize)| *given > 1 && edit.experiment.question.prunes != Some(false);
    for (key, _) in arrival.left_out.iter().filter(is_pruned) {
        let why = Explanation::new("the manifests have other objects of its Helm release, but not this one")
            .instead(format!("add --delete {} if the chart drops it, or --base", object_name(key)));
        found.push(removed(key, format!("Helm may delete {key}"), why));
    }
    for Removal { key, fate, .. } in arrival.removals.iter().filter(|it| it.successor.is_none()) {
        let is_harmless = super::custom::row(edit, key.kind()).is_some_and(|row| row.may_be_removed);
        match fate {
            _ if is_harmless => {}
            Fate::Unknown(manager) => {
                let tool = manager.map_or("the deploying tool", |manager| manager.name());
                let why =
                    Explanation::new(format!("only the old manifests have it, and {tool} deletes it if it prunes"))
                        .instead("state whether it does, with --prune or --no-prune");
                found.push(removed(key, format!("{key} may be deleted"), why));
            }
            Fate::Deleted if !ONLY_NAMED.contains(&key.kind().name()) => {
                let why = Explanation::new("only the old manifests have it, and what depends on it is not known");
                let finding = removed(key, format!("{key} is deleted"), why);
                found.push(finding.giving_way(GivesWay::ToRisk(Risk::Removed)));
            }
            Fate::Deleted | Fate::Stays => {}
        }
    }
    found
}

pub fn assumptions(edit: &Edit) -> Vec<Assumption> {
    let arrival = &edit.experiment.arrival;
    let (replaced, others): (Vec<&Removal>, Vec<&Removal>) =
        arrival.removals.iter().partition(|it| it.successor.is_some());
    let staying = others.iter().filter(|it| it.fate == Fate::Stays).map(|it| &it.key);
    let unnamed = others.iter().filter(|it| it.fate == Fate::Deleted && ONLY_NAMED.contains(&it.key.kind().name()));
    let alone = arrival.left_out.iter().filter(|(_, given)| *given == 1).map(|(key, _)| key);
    let is_harmless = |it: &&&Removal| super::custom::row(edit, it.key.kind()).is_some_and(|row| row.may_be_removed);
    let all = [
        Assumption::naming(
            "no pod depends on the removed {} itself",
            others.iter().filter(is_harmless).map(|it| &it.key),
        ),
        Assumption::naming("nothing prunes {}, which only the old manifests have", staying),
        Assumption::naming("no program reads the deleted {} through the API", unnamed.map(|it| &it.key)),
        Assumption::naming("a replacement with a new name takes the place of {}", replaced.iter().map(|it| &it.key)),
        Assumption::naming("the Helm chart still has {}", alone),
    ];
    all.into_iter().flatten().collect()
}
