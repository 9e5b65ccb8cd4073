//! The scheduler of a cluster with an external policy. No scheduling cycle runs: pods stay in the
//! active queue until the policy binds them.

use clustersim_base::random::Seed;
use clustersim_base::{SortedSet, Time};
use clustersim_objects::{Key, Kind, Phase};
use clustersim_protocol::client::Change;
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::fact::{Fact, Subject, What};

use super::{CLIENT, Scheduler, Token, not_scheduled};
use crate::external::{Dialogue, EndReason, Order, Peer, Workbench};
use crate::{Decision, Nomination, Sampling, decide};

#[derive(Clone)]
pub(super) struct Delegation {
    pub dialogue: Dialogue,
    /// The waiting pods that were reported as unschedulable.
    reported: SortedSet<Key>,
}

impl Scheduler {
    /// Gives the external policy its turns. The host calls this after each step.
    pub fn consult(&mut self, now: Time, peer: &mut dyn Peer, out: &mut Outbox) -> Result<(), String> {
        if self.external.is_none()
            && self.may_schedule()
            && let Some(start) = self.config.external
        {
            let dialogue = Dialogue::new(start, now, &self.snapshot);
            self.external = Some(Box::new(Delegation { dialogue, reported: SortedSet::new() }));
            self.announce_queue();
        }
        let Some(external) = self.external.as_mut().filter(|it| it.dialogue.is_due(now)) else { return Ok(()) };
        let bench = Workbench { snapshot: &mut self.snapshot, profiles: &self.profiles, ties: &mut self.ties };
        for order in external.dialogue.consult(now, peer, bench).inspect_err(|_| self.external = None)? {
            self.carry_out(now, order, out);
        }
        self.report_unschedulable(now, out);
        Ok(())
    }

    fn carry_out(&mut self, now: Time, order: Order, out: &mut Outbox) {
        match order {
            Order::Bind { pod, slot, volumes } => {
                let queued = self.queue.remove(&pod).expect("the policy binds only queued pods");
                out.because(queued.cause);
                self.begin_binding(now, queued, self.snapshot.nodes().info(slot).name.clone(), volumes, out);
            }
            Order::Preempt { victim, node, preemptor } => {
                out.because(self.queue.active_pod(&preemptor.key).expect("the preempting pod is queued").cause);
                self.preempt(now, &preemptor, Nomination { node, victims: vec![victim], cleared: Vec::new() }, out);
                // The policy decides who gets the room.
                self.snapshot.withdraw(&preemptor.key);
            }
        }
    }

    /// Marks the waiting pods that fit on no node, each once. Node autoscalers wait for that.
    fn report_unschedulable(&mut self, now: Time, out: &mut Outbox) {
        let Some(external) = &mut self.external else { return };
        let mut failures = Vec::new();
        let mut ties = Seed(0).stream("unused choices");
        for queued in self.queue.active_pods().filter(|queued| !external.reported.contains(&queued.info.key)) {
            let profile = self.profiles.profile_for(queued.info.spec()).expect("a queued pod has a scheduler profile");
            let decision = decide(profile, &queued.info, &self.snapshot, &mut { Sampling::ALL }, &mut ties);
            if let Decision::Unschedulable(failure) = decision {
                failures.push((queued.clone(), failure.message));
            }
        }
        external.reported.extend(failures.iter().map(|(queued, _)| queued.info.key.clone()));
        for (queued, message) in failures {
            out.because(queued.cause);
            let subject = Subject::Object(queued.info.key.clone());
            out.record(Fact::new(subject, What::Unschedulable { message: message.detailed }));
            self.report_failure(&queued.info, &message.reported, out);
            if let Some(patch) = not_scheduled(now, &queued.info, "Unschedulable", &message.reported, None) {
                self.session.send(now, CLIENT, patch, Token::Condition, out);
            }
        }
    }

    /// Passes on a change that the snapshot and the queue already have.
    pub(super) fn announce(&mut self, now: Time, change: &Change) {
        let Some(external) = &mut self.external else { return };
        if change.kind() == Kind::Node {
            external.dialogue.node_changed(&change.object().meta().name, &self.snapshot);
        } else if let Some(pod) = change.object().as_pod() {
            let reason = match pod.status.phase {
                Phase::Succeeded if !pod.meta.is_deleting() => EndReason::Succeeded,
                Phase::Failed if !pod.meta.is_deleting() => EndReason::Failed,
                Phase::Pending | Phase::Running | Phase::Succeeded | Phase::Failed => EndReason::Deleted,
            };
            self.announce_pod(now, &change.key, reason);
        } else if change.kind().is_of_volumes() {
            external.dialogue.storage_changed();
        }
    }

    /// `reason` applies if the pod neither waits nor has a node.
    pub(super) fn announce_pod(&mut self, now: Time, key: &Key, reason: EndReason) {
        let Some(external) = &mut self.external else { return };
        if let Some((info, slot)) = self.snapshot.pod(key) {
            external.dialogue.pod_bound(now, info, slot, &self.snapshot);
        } else if let Some(queued) = self.queue.active_pod(key) {
            external.dialogue.pod_pending(now, &queued.info, &self.snapshot);
        } else {
            external.reported.remove(key);
            external.dialogue.pod_ended(now, key, reason, &self.snapshot);
        }
    }

    pub(super) fn announce_queue(&mut self) {
        let Some(external) = &mut self.external else { return };
        for queued in self.queue.active_pods() {
            external.dialogue.pod_pending(queued.timestamp, &queued.info, &self.snapshot);
        }
    }
}
