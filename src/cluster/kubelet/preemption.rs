//! Makes room for a critical pod whose requests don't fit (k/k
//! `pkg/kubelet/preemption/preemption.go`). Other pods of the node end as failed, one after
//! another. Then the critical pod is admitted.

use std::collections::VecDeque;

use clustersim_base::{Name, SortedMap};
use clustersim_objects::{Pod, Stored, Uid};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::reasons::Decision;

use super::admission::{PodFailure, amount, is_critical};
use super::eviction::Pods;
use super::pod_manager::PodManager;
use super::pod_worker::{Stage, pod_of};
use super::{Env, NodeShape};

/// What is missing of each resource: `cpu` in milli-CPU, other resources in their own unit.
pub(super) type Missing = SortedMap<Name, i64>;

/// A critical pod that waits until others have ended.
#[derive(Clone)]
pub(super) struct Preemption {
    /// The newest version of the critical pod.
    pub stored: Stored,
    victims: VecDeque<Uid>,
    ending: Option<Uid>,
}

/// Whether `pod` may be ended for `preemptor` (`types/pod_update.go`, Preemptable).
fn may_end(pod: &Pod, preemptor: &Pod) -> bool {
    let priorities = preemptor.spec.priority.zip(pod.spec.priority);
    (is_critical(preemptor) && !is_critical(pod)) || priorities.is_some_and(|(preemptor, pod)| preemptor > pod)
}

/// The pods that have to end until nothing is missing: as few Guaranteed pods as possible, then as
/// few Burstable ones. `None` if all together would not be enough.
fn victims<'a>(preemptor: &Pod, pods: &[&'a Pod], missing: &Missing) -> Option<Vec<&'a Pod>> {
    let of = |class: &str| -> Vec<&'a Pod> {
        let pods = pods.iter().copied().filter(|pod| may_end(pod, preemptor));
        pods.filter(|pod| pod.spec.qos_class() == class).collect()
    };
    let (best_effort, burstable, guaranteed) = (of("BestEffort"), of("Burstable"), of("Guaranteed"));
    let without = |ended: &[&[&Pod]]| without(missing, ended.iter().copied().flatten().copied());
    let guaranteed = fewest(guaranteed, without(&[&best_effort, &burstable]))?;
    let burstable = fewest(burstable, without(&[&best_effort, &guaranteed]))?;
    let best_effort = fewest(best_effort, without(&[&burstable, &guaranteed]))?;
    Some([best_effort, burstable, guaranteed].concat())
}

fn request(pod: &Pod, resource: &Name) -> i64 {
    let requested = || pod.spec.requests().get(resource).map_or(0, |quantity| amount(resource, quantity));
    if *resource == "pods" { 1 } else { requested() }
}

/// What is still missing after these pods have ended.
fn without<'a>(missing: &Missing, ended: impl Iterator<Item = &'a Pod>) -> Missing {
    let mut left = missing.clone();
    for pod in ended {
        left.iter_mut().for_each(|(resource, amount)| *amount -= request(pod, resource));
    }
    left.retain(|_, amount| *amount > 0);
    left
}

/// Chooses the pod that leaves the least missing, again and again. Of two equal ones, the one with
/// the smaller requests.
fn fewest(mut pods: Vec<&Pod>, mut missing: Missing) -> Option<Vec<&Pod>> {
    let mut chosen = Vec::new();
    while !missing.is_empty() {
        // Each resource counts equally: the square of the share that would still be missing, in
        // thousandths.
        let distance = |pod: &Pod| -> i128 {
            let left = |(resource, amount): (&Name, &i64)| {
                let share = i128::from((amount - request(pod, resource)).max(0)) * 1000 / i128::from(*amount);
                share * share
            };
            missing.iter().map(left).sum()
        };
        let size = |pod: &Pod| [request(pod, &"memory".into()), request(pod, &"cpu".into())];
        let (best, _) = pods.iter().enumerate().min_by_key(|(_, pod)| (distance(pod), size(pod)))?;
        let pod = pods.remove(best);
        missing = without(&missing, std::iter::once(pod));
        chosen.push(pod);
    }
    Some(chosen)
}

impl PodManager {
    /// Whether a critical pod waits for others to end.
    pub fn is_preempting(&self) -> bool {
        !self.preemptions.is_empty()
    }

    /// Begins to make room for this pod. Returns false if that is not possible.
    pub fn preempt(&mut self, preemptor: &Stored, shape: &NodeShape) -> bool {
        let pod = pod_of(&preemptor.object);
        if !is_critical(pod) {
            return false;
        }
        let missing = self.shared.admitted.missing(pod, shape);
        let active = self.workers.values().filter(|worker| worker.admitted && worker.stage != Stage::Terminated);
        let active: Vec<&Pod> = active.map(|worker| worker.pod()).collect();
        let Some(victims) = victims(pod, &active, &missing) else { return false };
        let victims = victims.into_iter().map(|pod| pod.meta.uid.clone()).collect();
        self.preemptions.push(Preemption { stored: preemptor.clone(), victims, ending: None });
        true
    }

    /// Ends the next pod of each preemption, and admits the critical pods that have room.
    pub fn continue_preemptions(&mut self, env: &mut Env) {
        for mut preemption in std::mem::take(&mut self.preemptions) {
            if preemption.ending.as_ref().is_none_or(|pod| self.is_gone(pod)) {
                let Some(victim) = preemption.victims.pop_front() else {
                    self.add(preemption.stored, None, &[], env);
                    continue;
                };
                let failure = PodFailure::new("Preempting", "Preempted in order to admit critical pod");
                self.with_worker(&victim, env, |worker, shared, env| {
                    env.out.event(
                        "kubelet",
                        ObjectEvent::warning(&worker.stored, &failure.reason, failure.message.as_str()),
                    );
                    worker.end(failure, Decision::Ended, worker.spec_grace(), shared, env);
                });
                preemption.ending = Some(victim);
            }
            self.preemptions.push(preemption);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(name: &str, cpu: &str, is_guaranteed: bool, priority: i64) -> Pod {
        let limits =
            if is_guaranteed { serde_json::json!({"cpu": cpu, "memory": "1Gi"}) } else { serde_json::json!({}) };
        let requests = serde_json::json!({"cpu": cpu, "memory": "1Gi"});
        serde_json::from_value(serde_json::json!({
            "metadata": {"name": name},
            "spec": {"priority": priority, "containers": [
                {"name": "main", "image": "x", "resources": {"requests": requests, "limits": limits}}]},
        }))
        .expect("a pod")
    }

    #[test]
    fn the_fewest_and_smallest_pods_make_room_and_guaranteed_ones_last() {
        let critical = pod("critical", "4", false, 2_000_000_000);
        let pods = [
            pod("guaranteed", "4", true, 0),
            pod("small", "1", false, 0),
            pod("medium", "2", false, 0),
            pod("large", "3", false, 0),
            pod("other-critical", "9", false, 2_000_000_000),
        ];
        let pods: Vec<&Pod> = pods.iter().collect();
        let chosen = |cpu: i64| {
            let missing = Missing::from([("cpu".into(), cpu)]);
            let names = |pods: Vec<&Pod>| pods.iter().map(|pod| pod.meta.name.to_string()).collect::<Vec<_>>();
            victims(&critical, &pods, &missing).map(names)
        };
        assert_eq!(chosen(500), Some(vec!["small".to_owned()]));
        assert_eq!(chosen(2500), Some(vec!["large".to_owned()]));
        assert_eq!(chosen(4000), Some(vec!["large".to_owned(), "small".to_owned()]));
        assert_eq!(chosen(7000), Some(vec!["large".to_owned(), "guaranteed".to_owned()]));
        assert_eq!(chosen(11_000), None);
    }
}
