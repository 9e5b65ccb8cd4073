//! The state of a cluster that only a served run reads or changes.

use std::sync::Arc;

use clustersim_clients::event_writer::EVENT;
use clustersim_objects::{Key, Object};
use clustersim_protocol::wire::container::PodIdentity;

use super::Cluster;
use crate::engine::record::event_objects::EventObjects;
use crate::engine::record::recorder::Recorder;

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

    /// Whether the run is served, and a Job controls this pod.
    pub(crate) fn is_of_served_job(&self, pod: &PodIdentity) -> bool {
        let stored = || self.observer().get(&Key::pod(&pod.namespace, &pod.pod));
        self.plan.served.is_some()
            && stored().and_then(|it| it.object.meta().controller()).is_some_and(|owner| owner.kind.as_str() == "Job")
    }

    /// Lets the checks of etcd's leases allow for one more drifting clock.
    pub(crate) fn tolerate_drift(&mut self, ppm: u64) {
        self.drift += ppm;
        self.checks.clients.tolerate(self.drift);
    }

    /// Drops every second sample of a served run that has too many, and samples half as often.
    pub(super) fn thin_samples(&mut self, recorder: &mut Recorder) {
        if self.plan.served.is_some() && recorder.samples.len() > SAMPLES_MAX {
            let mut keep = false;
            recorder.samples.retain(|_| {
                keep = !keep;
                keep
            });
            self.next_sample += self.sample_every;
            self.sample_every = self.sample_every * 2;
        }
    }
}
