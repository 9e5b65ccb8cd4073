//! Judges the objects that a change removes. None passes without being named.

use clustersim_objects::Key;

use super::{About, Class, Explanation, Finding, Risk};
use crate::Assumption;
use crate::change::object_name;
use crate::change::removal::{Fate, Removal};
use crate::run::ObservedRun;

/// Kinds that matter only through the objects that name them. `references` finds those.
pub const ONLY_NAMED: [&str; 3] = ["ConfigMap", "Secret", "ServiceAccount"];

/// Whether the deploying tool may delete an object that the simulation has kept.
pub fn may_be_pruned(run: &ObservedRun, key: &Key) -> bool {
    run.experiment.arrival.removals.iter().any(|it| it.key == *key && matches!(it.fate, Fate::Unknown(_)))
}

/// Adds to the findings of the other judges. What they say about a deleted object itself gets the
/// name of a removal, so that no other name accepts it.
pub fn add_findings(run: &ObservedRun, found: &mut Vec<Finding>) {
    let arrival = &run.experiment.arrival;
    for finding in found.iter_mut() {
        let About::Object(key) = &finding.subject else { continue };
        let is_direct = [Class::NoEndpoint, Class::NoReadyPod, Class::LostPod, Class::Unknown].contains(&finding.class);
        if is_direct && finding.name.risk != Risk::LostData && run.written.contains(key) && run.get(key).is_none() {
            *finding = Finding { label: None, ..finding.clone().called(Risk::Removed).about(key) };
        }
    }
    let removed = |key: &Key, summary, why| Finding::contradiction(Class::Unknown, Risk::Removed, key, summary, why);
    let is_pruned = |(_, given): &&(Key, usize)| *given > 1 && run.experiment.question.prunes != Some(false);
    for (key, _) in arrival.left_out.iter().filter(is_pruned) {
        let why = Explanation::new("the manifests have other objects of its Helm release, but not this one")
            .instead(format!("add --delete {} if the chart drops it, or --base", object_name(key)));
        found.push(removed(key, format!("Helm may delete {key}"), why));
    }
    for Removal { key, fate, .. } in arrival.removals.iter().filter(|it| it.successor.is_none()) {
        let is_named = |finding: &Finding| finding.name.risk == Risk::Removed && finding.subject == key.into();
        let is_harmless = super::custom::row(run, key.kind()).is_some_and(|row| row.may_be_removed);
        match fate {
            _ if is_harmless => {}
            Fate::Unknown(manager) => {
                let tool = manager.map_or("the deploying tool", |manager| manager.name());
                let why =
                    Explanation::new(format!("only the old manifests have it, and {tool} deletes it if it prunes"))
                        .instead("state whether it does, with --prune or --no-prune");
                found.push(removed(key, format!("{key} may be deleted"), why));
            }
            Fate::Deleted if !ONLY_NAMED.contains(&key.kind().name()) && !found.iter().any(is_named) => {
                let why = Explanation::new("only the old manifests have it, and what depends on it is not known");
                found.push(removed(key, format!("{key} is deleted"), why));
            }
            Fate::Deleted | Fate::Stays => {}
        }
    }
}

pub fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let arrival = &run.experiment.arrival;
    let (replaced, others): (Vec<&Removal>, Vec<&Removal>) =
        arrival.removals.iter().partition(|it| it.successor.is_some());
    let staying = others.iter().filter(|it| it.fate == Fate::Stays).map(|it| &it.key);
    let unnamed = others.iter().filter(|it| it.fate == Fate::Deleted && ONLY_NAMED.contains(&it.key.kind().name()));
    let alone = arrival.left_out.iter().filter(|(_, given)| *given == 1).map(|(key, _)| key);
    let is_harmless = |it: &&&Removal| super::custom::row(run, it.key.kind()).is_some_and(|row| row.may_be_removed);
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
