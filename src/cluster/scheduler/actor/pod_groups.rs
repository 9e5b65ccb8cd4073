//! Binds at least `minCount` pods of a PodGroup, or none (`scheduling.k8s.io/v1beta1`). Further
//! members are placed one by one. A gang preempts no pod.

use clustersim_base::{Name, Time};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::client::Change;
use clustersim_protocol::wire::Outbox;

use super::Scheduler;
use crate::plugins::PluginSet;
use crate::{Decision, Failure, FailureMessage, Nominated, PodVolumes, QueuedPod, decide};

impl Scheduler {
    /// The pods that name a PodGroup, in the order of their names.
    fn members(&self, group: &Key) -> Vec<Key> {
        let pods = self.session.cache().list(Kind::Pod).filter(|(key, _)| key.namespace() == group.namespace());
        let members =
            pods.filter(|(_, stored)| stored.object.pod_spec().and_then(|it| it.pod_group()) == Some(group.name()));
        members.map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn pod_group_changed(&mut self, now: Time, change: &Change) {
        for member in self.members(&change.key) {
            self.queue.activate(now, &member, change.cause);
        }
    }

    /// Decides about the whole gang of a pod. Returns the pod if it needs no others.
    pub(super) fn schedule_with_gang(&mut self, now: Time, first: QueuedPod, out: &mut Outbox) -> Option<QueuedPod> {
        let Some((kind, name)) = self.config.pod_groups.zip(first.info.spec().pod_group()) else { return Some(first) };
        let key = Key::new(kind, first.info.namespace(), name);
        let name = key.name();
        let Some(group) = self.session.cache().get(&key) else {
            let why = format!("its PodGroup {name} does not exist");
            self.turn_away(now, vec![first], why, PluginSet::default(), out);
            return None;
        };
        let least = group.object.field("spec").int("schedulingPolicy.gang.minCount").max(0) as usize;
        let members = self.members(&key);
        let missing = least.saturating_sub(members.iter().filter(|it| self.snapshot.node_of(it).is_some()).count());
        if missing <= 1 {
            return Some(first);
        }
        let is_ungated =
            |pod: &&Key| self.session.cache().pod(pod).is_some_and(|it| it.spec.scheduling_gates.is_empty());
        let others = Vec::from_iter(members.iter().filter(is_ungated).filter(|pod| self.queue.contains(pod)));
        if others.len() + 1 < missing {
            let why = format!("its PodGroup {name} has fewer than the {least} pods of its minCount");
            self.turn_away(now, vec![first], why, PluginSet::default(), out);
            return None;
        }
        let mut gang = vec![first];
        gang.extend(others.into_iter().filter_map(|pod| self.queue.remove(pod)));
        self.place_gang(now, gang, missing, out);
        None
    }

    fn place_gang(&mut self, now: Time, gang: Vec<QueuedPod>, missing: usize, out: &mut Outbox) {
        let mut placed: Vec<(QueuedPod, Name, PodVolumes)> = Vec::new();
        let mut refused = Vec::new();
        let mut obstacle = None;
        for queued in gang {
            let profile = self.profiles.profile_for(queued.info.spec()).expect("a queued pod has a scheduler profile");
            match decide(profile, &queued.info, &self.snapshot, &mut self.sampling, &mut self.ties) {
                Decision::Node(slot) => {
                    let node = self.snapshot.nodes().info(slot).name.clone();
                    let volumes = self.snapshot.reserve(profile, &queued.info, slot);
                    self.snapshot.place(queued.info.clone(), &node);
                    placed.push((queued, node, volumes));
                }
                Decision::Unschedulable(failure) => {
                    obstacle.get_or_insert(failure);
                    refused.push(queued);
                }
            }
        }
        let room = placed.len();
        for (queued, node, volumes) in placed {
            if room >= missing {
                self.begin_binding(now, queued, node, volumes, out);
            } else {
                self.snapshot.remove_pod(&queued.info.key);
                self.snapshot.unreserve(&volumes);
                refused.push(queued);
            }
        }
        if let Some(Failure { plugins, message, .. }) = obstacle {
            let why = if room >= missing {
                message.reported.to_string()
            } else {
                format!("the nodes have room for {room} of the {missing} pods that its PodGroup needs")
            };
            self.turn_away(now, refused, why, plugins, out);
        }
    }

    fn turn_away(&mut self, now: Time, pods: Vec<QueuedPod>, why: String, plugins: PluginSet, out: &mut Outbox) {
        let failure = Failure { plugins, message: FailureMessage::plain(why), nominated: Nominated::Kept };
        let cause = out.cause();
        for queued in pods {
            out.because(cause);
            self.unschedulable(now, queued, failure.clone(), out);
        }
    }
}
