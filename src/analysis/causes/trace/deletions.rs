//! Follows the deletion of a pod to a request, to a change of its workload, namespace or node, or
//! to a second pod of its DaemonSet.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_protocol::wire::reasons::StepRole;

use super::{Link, Pod, Tracer, Workload, faults};
use crate::origin::Source;

/// The requests that a fault has held take effect within this time after its end.
const RELEASE: Duration = Duration::from_millis(100);

impl Tracer<'_> {
    pub(super) fn of_deletion(&self, now: Time, key: &Key, pod: &Pod, recorded: Link) -> Link {
        if self.source(recorded) != Source::Unknown && self.was_held_up(now, recorded) {
            return recorded;
        }
        let cause = self.change_behind(key, pod, recorded);
        if self.source(cause) == Source::Unknown { self.of_late_duplicate(pod).or(cause) } else { cause }
    }

    /// Whether a request arrives just as the fault ends that has held it since its `trigger`. What
    /// has changed in between had no part in it.
    fn was_held_up(&self, now: Time, trigger: Link) -> bool {
        let Some(sent) = trigger.map(|it| self.entry(it).at) else { return false };
        let fault = faults::of_late_write(self.record, sent..=sent, now, None);
        fault.map(|it| &self.record.scenario.faults[it]).is_some_and(|fault| {
            let end = fault.end(Time::NEVER);
            (fault.at..end).contains(&sent) && now <= end + RELEASE
        })
    }

    /// The request or the change that has deleted a pod.
    fn change_behind(&self, key: &Key, pod: &Pod, recorded: Link) -> Link {
        let workload = pod.owner.and_then(|owner| self.workloads.get(owner));
        let of_workload = workload.map_or([None; 3], |it| {
            // The size of a DaemonSet only follows its nodes, so by itself it explains nothing.
            let follows_nodes = pod.owner.is_some_and(|owner| owner.kind().has_pod_per_node());
            let shrunk = it.shrunk.filter(|_| !follows_nodes || self.source(it.shrunk) != Source::Unknown);
            [it.gone, shrunk, it.template.filter(|template| *template > pod.created && it.counts.0 > 0)]
        });
        let (namespace, node) = (self.namespaces.get(key.namespace()), self.nodes.get(pod.node));
        let of_node =
            node.map_or([None; 2], |it| [it.evicts.last().copied(), it.removed.filter(|it| *it > pod.created)]);
        let candidates = [&of_workload[..], &of_node, &[namespace.copied()]].concat();
        let is_direct = recorded.map(|it| &self.entry(it).fact).is_some_and(|fact| {
            matches!(fact.what, What::Nominated { .. } | What::Scaling(_)) || fact.step_role() == StepRole::Drain
        });
        let is_known = self.source(recorded) != Source::Unknown;
        let is_own = is_known && !pod.serves && recorded >= pod.lost.max(pod.trouble).max(Some(pod.created));
        if is_direct || is_own || self.is_requested(recorded, candidates.iter().max().copied().flatten()) {
            return recorded;
        }
        if !is_known && candidates.iter().all(Option::is_none) {
            let rollout = workload.and_then(|it| self.rollout_behind(it, recorded));
            return rollout.or(self.end_of_controller(key, pod)).or(recorded);
        }
        self.settle(recorded, &candidates)
    }

    /// The fault that has held up the creation of a pod of a DaemonSet, until another one was
    /// created for the same node. The controller deletes one of the two.
    fn of_late_duplicate(&self, pod: &Pod) -> Link {
        let owner = pod.owner.filter(|owner| owner.kind().has_pod_per_node() && !pod.node.is_empty())?;
        let is_beside = |other: &&Pod| other.owner == Some(owner) && other.node == pod.node && other.deleted.is_none();
        let on_node: Vec<&Pod> = self.pods.iter().filter(is_beside).collect();
        for duplicate in on_node.iter().skip(1).rev() {
            let trigger = self.entry(duplicate.created).cause.and_then(|id| self.position(id));
            if let Some(fault) = self.of_late_sync(duplicate.created, trigger) {
                return Some(fault);
            }
        }
        None
    }

    /// The removal of the object that created a pod, or its scaling to 0. A new controller manager
    /// has not seen that, and may even create one more pod from an outdated cache.
    fn end_of_controller(&self, key: &Key, pod: &Pod) -> Link {
        let mut controller = pod.owner?.clone();
        if controller.kind() == Kind::Deployment {
            let (replica_set, _) = key.name().rsplit_once('-')?;
            controller = Key::new(Kind::ReplicaSet, key.namespace(), replica_set);
        }
        let controller = self.workloads.get(&controller)?;
        let emptied = controller.emptied.filter(|it| *it > controller.created);
        controller.removed.filter(|it| *it > pod.created).or(emptied)
    }

    /// The removal of a workload's owner before the controller manager took over. Its garbage
    /// collector finds only that the owner is missing, so it names the workload's last write.
    pub(super) fn unseen_end_of_owner(&self, key: &Key, recorded: Link) -> Link {
        let workload = self.workloads.get(key)?;
        let removed = self.workloads.get(workload.owner.as_ref()?)?.removed;
        let was_unseen = Some(workload.created) < removed && removed < self.takeover;
        removed.filter(|_| was_unseen && self.source(recorded) == Source::Unknown)
    }

    /// The change of the template, if the trigger of a deletion is the progress of a pod since
    /// then. A roll-out also replaces the old pods that were created during it.
    fn rollout_behind(&self, workload: &Workload, trigger: Link) -> Link {
        // A workload that is created again rolls out over what it adopts from the former one.
        let change = workload.template.filter(|it| *it > workload.created || workload.removed.is_some())?;
        let chain = std::iter::successors(trigger, |it| self.links[*it].0.map(|cause| cause as usize));
        let is_progress = |it: &usize| {
            self.is_readiness(*it)
                || matches!(self.entry(*it).fact.what, What::Replicas { .. } | What::ContainerStarted { .. })
        };
        // A Deployment scales its ReplicaSets in between.
        let is_scaling = |it: &usize| match (&self.entry(*it).fact.subject, &self.entry(*it).fact.what) {
            (Subject::Object(key), What::Changed { .. }) => key.kind() == Kind::ReplicaSet,
            _ => false,
        };
        let progress = chain.skip_while(is_scaling).take(2).find(is_progress)?;
        // With minReadySeconds, a pod that was ready before the change can let the roll-out go on.
        let is_after_change = progress > change || trigger.is_some_and(|it| it > change && is_scaling(&it));
        (is_after_change && Some(progress) > self.takeover).then_some(change)
    }
}
