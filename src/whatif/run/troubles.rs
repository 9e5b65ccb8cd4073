//! Reads the objects of a run once for the troubles of all workloads. A lost zone
//! harms most of them, and a search for each would take the square of the time.

use clustersim_base::{Map, Name, SortedMap};
use clustersim_objects::Key;
use clustersim_simulator::engine::obstacle::Obstacle;
use clustersim_simulator::engine::record::WaitingPods;

use super::ObservedRun;
use crate::state;

/// Indexes of a run at its end.
#[derive(Default)]
pub struct Troubles {
    /// The obstacles that keep workloads from having pods at all.
    pub of_workloads: SortedMap<Key, Obstacle>,
    /// The waiting pods by workload, or pod without one. Each group has the obstacle of its first.
    pub waiting: Map<Key, Vec<(WaitingPods, Option<Obstacle>)>>,
    /// For pods without a node or on a lost one: where their volume is, if no node there is usable.
    pub volumes_out_of_reach: Map<Key, Name>,
}

impl Troubles {
    pub fn new(run: &ObservedRun) -> Troubles {
        let finder = run.finder();
        let mut troubles = Troubles { of_workloads: finder.of_workloads(), ..Troubles::default() };
        for group in &run.ending().waiting {
            let Some(owner) = group.workload.as_ref().or(group.first.as_ref()) else { continue };
            let obstacle = group.first.as_ref().and_then(|key| {
                let obstacle = finder.of_pod(key, run.get(key)?.as_pod()?)?;
                Some(if group.is_outdated { obstacle.outdated(key) } else { obstacle })
            });
            let group = WaitingPods { since: None, ..group.clone() };
            troubles.waiting.entry(owner.clone()).or_default().push((group, obstacle));
        }
        for (key, pod) in state::pods(run.observer()) {
            if (pod.node.is_none() || run.is_on_lost_node(pod))
                && let Some(place) = finder.volume_out_of_reach(pod)
            {
                troubles.volumes_out_of_reach.insert(key.clone(), place);
            }
        }
        troubles
    }
}
