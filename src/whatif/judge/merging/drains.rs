//! A drain that kubectl gives up evicts no further pod, so its run says nothing about those.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedSet;
use clustersim_objects::{Key, Pod};
use clustersim_simulator::engine::plan::{Action, Drain};

use super::{Class, Finding, Merging, Risk};
use crate::judge::effects::blocked::needs_force;
use crate::run::ObservedRun;

/// For drains that have `--force` although the user has not asked for it. It reports the refusals
/// that the user would get, in place of the pods that are lost.
pub fn add_refusals(Merging { run, found, .. }: &mut Merging) {
    for change in &run.begun {
        for step in change.steps.iter().filter(|step| run.steps.contains_key(*step)) {
            let Action::Drain(drain) = run.experiment.action(*step) else { continue };
            let plain = Drain { force: false, ..drain.clone() };
            let bare = Vec::from_iter(old_pods(run, drain).filter(|pod| !plain.deletes(pod)).map(Pod::key));
            if bare.is_empty() {
                continue;
            }
            found.retain(|it| it.would_be != Class::LostPod || !bare.iter().any(|pod| it.subject == pod.into()));
            found.push(needs_force(change, &bare).affecting(&Key::node(&drain.node), &Vec::from_iter(&bare)));
        }
    }
}

/// Adds an unknown for each workload that still has a pod on the node of a failed drain.
pub fn add_unevicted(Merging { run, found, .. }: &mut Merging) {
    for (step, result) in &run.steps {
        let (Action::Drain(drain), Some(Err(_))) = (run.experiment.action(*step), result) else { continue };
        let has_stayed = |pod: &&Pod| {
            let now = run.get(&pod.key()).map(|object| object.meta());
            pod.is_active() && now.is_some_and(|now| now.uid == pod.meta.uid && !now.is_deleting())
        };
        let owners = old_pods(run, drain).filter(has_stayed).filter_map(|pod| run.owners.get(&pod.key()));
        for workload in SortedSet::from_iter(owners) {
            let summary = format!("what the drain of {} does to {} is not known", drain.node, path_name(workload));
            let unknown =
                Finding::unknown(Risk::UNTESTED, workload, summary, "the drain fails before it evicts the pod");
            found.push(unknown.affecting(workload, &[]));
        }
    }
}

/// The pods that a drain has to evict, as they were before the first change.
fn old_pods<'r>(run: &'r ObservedRun, drain: &'r Drain) -> impl Iterator<Item = &'r Pod> {
    let pods = run.before.values().filter_map(|stored| stored.object.as_pod());
    pods.filter(|pod| pod.node.as_ref() == Some(&drain.node) && drain.deletes(pod))
}
