//! The events about pods that the scheduler reports.

use clustersim_base::{Name, Time};
use clustersim_objects::{Key, Uid};
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::{InvolvedObject, ObjectEvent, Outbox};

use super::{CLIENT, Scheduler, Token};
use crate::decide::event_message;
use crate::pods::PodInfo;

impl Scheduler {
    /// Binds a pod to a node. The event is reported when the API server has accepted the binding.
    pub(super) fn bind(&mut self, now: Time, pod: Key, uid: Uid, node: Name, out: &mut Outbox) {
        let message = ["Successfully assigned ", pod.namespace(), "/", pod.name(), " to ", &node].concat();
        let event = ObjectEvent::normal(self.about(&pod, &uid), "Scheduled", message).with_action("Binding");
        let verb = Verb::Bind { pod: pod.clone(), uid, node };
        self.session.send(now, CLIENT, verb, Token::Bind(pod, Box::new(event)), out);
    }

    /// Reports that a pod could not be scheduled or bound (upstream `handleSchedulingFailure`).
    pub(super) fn report_failure(&self, pod: &PodInfo, message: &str, out: &mut Outbox) {
        let about = self.about(&pod.key, &pod.pod().meta.uid);
        let event = ObjectEvent::warning(about, "FailedScheduling", event_message(message)).with_action("Scheduling");
        out.event(self.component(&pod.key), event);
    }

    /// The event that a victim of a preemption has been deleted.
    pub(super) fn preempted(&self, victim: &Key, preemptor: &Key) -> Option<ObjectEvent> {
        let victim = self.session.cache().get(victim)?;
        let preemptor = self.session.cache().get(preemptor)?;
        let node = &victim.object.as_pod()?.node.clone().unwrap_or_default();
        let message = format!("Preempted by pod {} on node {node}", preemptor.object.meta().uid);
        Some(ObjectEvent::normal(victim, "Preempted", message).with_action("Preempting"))
    }

    /// The source of events about a pod: the name of its scheduler profile.
    pub(super) fn component(&self, pod: &Key) -> Name {
        let pod = self.session.cache().pod(pod);
        let profile = pod.and_then(|pod| self.profiles.profile_for(&pod.spec));
        profile.map_or_else(|| Name::new("default-scheduler"), |profile| profile.name().clone())
    }

    /// A pod with the version that the scheduler has seen.
    fn about(&self, pod: &Key, uid: &Uid) -> InvolvedObject {
        let revision = self.session.cache().get(pod).map_or_else(Default::default, |stored| stored.revision);
        InvolvedObject { revision, ..InvolvedObject::new(pod.clone(), uid.clone()) }
    }
}
