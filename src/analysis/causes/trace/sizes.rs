//! Follows the size and the counts of a workload to its autoscaler, its pods or its nodes.

use clustersim_base::Duration;
use clustersim_objects::Key;
use clustersim_objects::node::taints;
use clustersim_protocol::wire::fact::{Subject, What};

use super::{Link, Node, Tracer, faults};
use crate::origin::Source;

/// A controller writes a status within this time after it has counted.
const STATUS_DELAY: Duration = Duration::from_secs(1);

/// Whether a taint, such as `key=value:NoSchedule`, keeps new pods of a plain DaemonSet off a node.
pub(super) fn bars_daemons(taint: &str) -> bool {
    taint.strip_suffix(":NoSchedule").is_some_and(|key| !taints::TOLERATED_BY_DAEMONS.contains(&key))
}

impl<'r> Tracer<'r> {
    /// Why the status of a workload has these wanted, ready and available pods.
    pub(super) fn of_counts(
        &mut self,
        at: usize,
        key: &'r Key,
        (wanted, ready, available): (u64, u64, u64),
        current: u64,
        recorded: Link,
    ) -> Link {
        let workload = self.workloads.entry(key).or_default();
        let before = std::mem::replace(&mut workload.counts, (wanted, ready, available));
        let (resized, gone, lost) = (workload.resized, workload.gone, workload.lost);
        workload.resized = if wanted != before.0 { Some(at) } else { workload.resized };
        workload.shrunk = if wanted < before.0 { Some(at) } else { workload.shrunk.filter(|_| current > wanted) };
        if wanted == 0 && before.0 > 0 {
            self.stays_without_pods(at, key, &|workload| workload.counts.0);
        }
        if available >= before.2 {
            return recorded;
        }
        // With minReadySeconds, the count follows the status, which follows the pod.
        let follows_pod = ready >= before.1 && wanted == before.0;
        let cause = if follows_pod { self.settle(recorded, &[lost]) } else { recorded };
        if self.source(cause) != Source::Unknown {
            return cause;
        } else if gone.is_some() && !follows_pod {
            // A workload that is deleted with `orphan` releases its pods.
            return gone;
        }
        // A sync that was held up writes the counts of its time over newer ones.
        let outdated = if follows_pod { self.of_late_sync(at, recorded) } else { None };
        if !key.kind().has_pod_per_node() {
            return outdated.or(cause);
        }
        // The status may also have counted a pod that was lost earlier.
        let earlier = lost.filter(|_| wanted < before.0 && ready >= before.1);
        let of_nodes = self.removal_below(key, resized).or(self.taint_below(at, key, resized));
        of_nodes.or(earlier).or(outdated).or(self.loss_of_ended_pod(key, recorded)).or(cause)
    }

    /// The loss of the pod of this DaemonSet whose end is the `trigger` of a sync. The status has
    /// counted it as available until then.
    fn loss_of_ended_pod(&self, key: &Key, trigger: Link) -> Link {
        let Subject::Object(subject) = &self.entry(trigger?).fact.subject else { return None };
        let pod = &self.pods[*self.pod_of_key.get(subject)?];
        pod.lost.filter(|_| pod.owner == Some(key) && !pod.serves)
    }

    /// The latest removal after `since` of a node on which a pod of this DaemonSet still serves.
    /// Such a pod no longer counts, long before it is deleted.
    fn removal_below(&self, key: &Key, since: Link) -> Link {
        let pods = self.pods.iter().filter(|pod| pod.serves && pod.owner == Some(key));
        let removals = pods.filter_map(|pod| self.nodes.get(pod.node)?.removed.filter(|it| *it > pod.created));
        removals.max().filter(|it| Some(*it) > since)
    }

    /// The latest `NoSchedule` taint after `since` of a node on which a pod of this DaemonSet
    /// serves. Such a pod stops counting at the next sync, which the taint doesn't start. The taint
    /// may just have gone when the status arrives.
    fn taint_below(&self, at: usize, key: &Key, since: Link) -> Link {
        let taint_of = |node: &Node| {
            let just_gone = node.barred_daemons.filter(|(_, end)| self.entry(at).at <= *end + STATUS_DELAY);
            node.bars_daemons.last().copied().or(just_gone.map(|(taint, _)| taint))
        };
        let pods = self.pods.iter().filter(|pod| pod.serves && pod.owner == Some(key));
        let taints = pods.filter_map(|pod| taint_of(self.nodes.get(pod.node)?));
        taints.max().filter(|it| Some(*it) > since)
    }

    /// The workload that an autoscaler scales.
    fn target_of(&self, autoscaler: &Key) -> Option<Key> {
        self.object(autoscaler)?.as_horizontal_pod_autoscaler()?.target()
    }

    pub(super) fn note_decision(&mut self, at: usize, autoscaler: &Key, size: u64) {
        if let Some(target) = self.target_of(autoscaler) {
            self.decided_sizes.insert(target, (at, size));
        }
    }

    /// The decision of an autoscaler, if this is the size that it wanted. A write that is repeated
    /// after a conflict records only what had started the sync.
    pub(super) fn of_scale(&mut self, key: &Key, size: u64, recorded: Link) -> Link {
        let decision = self.decided_sizes.remove(key).filter(|(_, wanted)| *wanted == size).map(|(fact, _)| fact);
        if recorded < decision { decision } else { recorded }
    }

    /// Why an autoscaler sets another size. Without a cause, its metrics changed by themselves.
    pub(super) fn of_size(&mut self, at: usize, key: &'r Key, grows: bool, recorded: Link) -> Link {
        let last = self.autoscalers.insert(key, at);
        let target = self.target_of(key);
        let workload = target.as_ref().and_then(|target| self.workloads.get(target));
        let lost = workload
            .filter(|it| grows && it.counts.1 < it.counts.0)
            .and_then(|it| it.lost)
            .filter(|it| Some(*it) > last);
        // The recorded cause may be a write to any object that the controller saw last.
        let is_own = |it: &usize| match &self.entry(*it).fact.subject {
            Subject::Object(written) => written == key || Some(written) == target.as_ref(),
            _ => true,
        };
        let requests = [recorded.filter(is_own), workload.and_then(|it| it.resized)]
            .into_iter()
            .filter(|it| self.is_requested(*it, last));
        let behaviour = target
            .as_ref()
            .and_then(|target| self.fault(faults::of_usage(self.record, self.entry(at).at, target.name())));
        requests.chain([lost, behaviour, target.and_then(|target| self.load_of(&target))]).max().flatten()
    }

    /// The recorded cause, if that is only another metric of the same decision of an autoscaler.
    pub(super) fn of_same_decision(&self, at: usize, recorded: Link) -> Link {
        let (own, other) = (&self.record.facts[at], &self.record.facts[recorded?]);
        let is_same = other.at == own.at && other.fact.subject == own.fact.subject;
        recorded.filter(|_| is_same && matches!(other.fact.what, What::Autoscaled { .. }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_hard_taint_without_an_automatic_toleration_bars_daemons() {
        assert!(bars_daemons("ToBeDeletedByClusterAutoscaler:NoSchedule"));
        assert!(bars_daemons("node.kubernetes.io/not-ready:NoSchedule"));
        assert!(!bars_daemons("node.kubernetes.io/unschedulable:NoSchedule"));
        assert!(!bars_daemons("DeletionCandidateOfClusterAutoscaler:PreferNoSchedule"));
    }
}
