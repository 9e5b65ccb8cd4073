//! Changes of containers that run already: other limits, or another behaviour.

use std::sync::Arc;

use clustersim_base::{Cause, Time};
use clustersim_objects::pod::Surroundings;
use clustersim_protocol::wire::container::{ContainerId, NewContainer};

use super::Resource;
use super::{ContainerEngine, Pending};
use crate::models::workload::Workloads;

impl ContainerEngine {
    /// Returns false if the container uses more memory than its new limit. Nothing changes then
    /// (k/k `kuberuntime_manager.go`, validateMemoryResizeAction).
    pub(super) fn resize(&mut self, now: Time, id: &ContainerId, to: &NewContainer, workloads: &Workloads) -> bool {
        let used = self.usage.read(now).get(&Resource::Memory).and_then(|all| all.get(id).copied());
        if used.zip(to.memory.limit).is_some_and(|(used, limit)| used >= limit) {
            return false;
        }
        if let Some(container) = self.containers.get_mut(id) {
            container.cpu_milli = to.cpu_milli;
            container.cpu_request_milli = to.cpu_request_milli;
            container.memory = to.memory;
        }
        self.count_memory(now, id, workloads);
        true
    }

    /// A fault has changed the behaviour of a running container. Its memory follows at once, and
    /// its kubelet probes it again.
    pub fn behaviour_changed(&mut self, now: Time, cause: Cause, id: &ContainerId, workloads: &Workloads) {
        let used =
            |engine: &Self| engine.usage.memory.amounts(now).find(|(other, _)| *other == id).map(|(_, bytes)| bytes);
        let before = used(self);
        self.count_memory(now, id, workloads);
        let after = used(self);
        if after != before
            && let Some(container) = self.containers.get_mut(id)
        {
            container.inflated_by = if after > before { cause } else { Cause::NONE };
        }
        let at = self.frozen.unwrap_or(now);
        // An earlier fault may still be why its probes fail.
        let unready_by = self.sandboxes.get(&id.pod).and_then(|sandbox| workloads.unready_by(&sandbox.identity));
        self.push(now, at, Pending::ProbesChanged(id.clone(), unready_by.unwrap_or(cause)));
    }

    pub(super) fn memory_changed_by(&self, id: &ContainerId, workloads: &Workloads) -> Cause {
        let (Some(container), Some(sandbox)) = (self.containers.get(id), self.sandboxes.get(&id.pod)) else {
            return Cause::NONE;
        };
        workloads.memory_changed_by(&sandbox.identity, &container.name)
    }

    fn count_memory(&mut self, now: Time, id: &ContainerId, workloads: &Workloads) {
        let Some(container) = self.containers.get(id).filter(|container| container.runs()) else { return };
        let (Some(process), Some(sandbox)) = (&container.process, self.sandboxes.get(&id.pod)) else { return };
        let usage = workloads.usage(&sandbox.identity, &container.name).memory.as_ref();
        self.usage.memory_changed(now, id, container.memory, usage, process.started_at);
    }

    /// The variables and files with which a container was created, in a served run.
    pub fn surroundings(&self, id: &ContainerId) -> Option<&[Arc<Surroundings>; 2]> {
        self.containers.get(id)?.surroundings.as_deref()
    }
}
