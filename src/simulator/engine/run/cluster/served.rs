//! The state of a cluster that only a served run reads or changes.

use std::sync::Arc;

use clustersim_base::{Name, SortedMap};
use clustersim_clients::event_writer::EVENT;
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::{Edition, Key, Object, Pod};
use clustersim_protocol::wire::container::PodIdentity;

use super::Cluster;
use crate::engine::record::event_objects::EventObjects;
use crate::engine::record::recorder::Recorder;
use crate::models::workload::{Behaviour, Introduction};

/// The behaviours in annotations, by their texts.
pub(super) type Annotations = SortedMap<Name, Option<Arc<Behaviour>>>;

/// The most samples of a served run, whose length is not known in advance.
const SAMPLES_MAX: usize = 8_192;

impl Cluster {
    /// Passes the Event objects that have changed to their writer.
    pub(crate) fn write_event_objects(&mut self, objects: &mut EventObjects) {
        let Some(writer) = &mut self.event_writer else { return };
        for event in objects.take_changed() {
            let version = event.updates.last().unwrap_or(&event.created);
            let json = event.to_json(version, &|node| Some(self.cloud.table.node(node).shape.name.clone()));
            writer.write(Arc::new(Object::from_json_as(EVENT, json).expect("an Event object has valid metadata")));
        }
    }

    /// Whether all API servers are ready, and a controller manager and a scheduler lead if the plan
    /// has any.
    pub fn is_serving(&self) -> bool {
        self.servers.iter().all(|server| server.as_ref().is_some_and(|server| server.is_ready()))
            && (self.managers.is_empty() || self.manager_leader().is_some())
            && (self.schedulers.is_empty() || self.scheduler_leader().is_some())
    }

    /// What the container runtime has to know about a pod. `None` unless the run is served.
    pub(crate) fn introduction(&mut self, pod: &PodIdentity) -> Option<Introduction> {
        let served = self.plan.served.as_ref()?;
        let pod = self.observer.get(&Key::pod(&pod.namespace, &pod.pod))?.object.as_pod()?;
        let is_of_job = pod
            .meta
            .controller()
            .is_some_and(|owner| owner.kind.as_str() == "Job" && owner.api_version.starts_with("batch/"));
        if served.edition == Edition::First {
            return Some(Introduction { is_meant_to_end: is_of_job, behaviour: None, edition: served.edition });
        }
        let is_hook =
            pod.meta.annotation("helm.sh/hook").is_some() && pod.spec.restart_policy() != RestartPolicy::Always;
        let behaviour = pod.meta.annotation(Pod::BEHAVIOUR).zip(served.read_behaviour).and_then(|(text, read)| {
            self.annotations.entry(text.clone()).or_insert_with(|| read(text).map(Arc::new)).clone()
        });
        Some(Introduction { is_meant_to_end: is_of_job || is_hook, behaviour, edition: served.edition })
    }

    /// Lets the checks of etcd's leases allow for one more drifting clock.
    pub(crate) fn tolerate_drift(&mut self, ppm: u64) {
        self.drift += ppm;
        self.checks.clients.tolerate(self.drift);
    }

    /// Drops every second sample of a served run that has too many, and samples half as often.
    pub(super) fn thin_samples(&mut self, recorder: &mut Recorder) {
        let is_open_ended = self.plan.served.is_some() || self.plan.expected_length.is_some();
        if is_open_ended && recorder.samples.len() > SAMPLES_MAX {
            super::samples::halve(&mut recorder.samples);
            self.next_sample += self.sample_every;
            self.sample_every = self.sample_every * 2;
        }
    }
}
