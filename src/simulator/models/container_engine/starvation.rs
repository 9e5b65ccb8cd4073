//! Whether the containers of a machine leave its system too little memory or CPU.

use clustersim_base::{Cause, Duration, Time};
use clustersim_objects::Key;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::container::ContainerId;

use super::{ContainerEngine, KILLED};
use crate::models::memory::Shortage;
use crate::models::workload::Workloads;

/// The start of a container counts as the cause of a starvation for this long (our choice).
const RECENT: Duration = Duration::from_secs(600);
/// Containers that start within this time count as starting together (our choice).
const TOGETHER: Duration = Duration::from_secs(15);

/// The pod whose change has tipped the machine over: by a fault, by its growth, or by its start.
/// Without any change, it is the largest one.
pub struct Culprit {
    pub pod: Key,
    pub cause: Cause,
}

impl ContainerEngine {
    /// Sets how many bytes and how many thousandths of a core the containers may use before the
    /// machine starves.
    pub fn starves_above(&mut self, memory: Option<u64>, cpu_milli: Option<u64>) {
        if let Some(level) = memory {
            self.usage.memory.starves_above(level);
        }
        self.cpu_level = cpu_milli;
    }

    pub fn can_lack_cpu(&self) -> bool {
        self.cpu_level.is_some()
    }

    /// Returns the culprit if the machine is starved of memory.
    pub fn lacks_memory(&self, now: Time) -> Option<Culprit> {
        let memory = Some(&self.usage.memory).filter(|memory| memory.is_starved())?;
        let amounts: Vec<_> = memory.amounts(now).collect();
        let grown = memory.most_grown(now).filter(|(_, bytes)| *bytes >= sum(&amounts) / 10);
        self.changed_by_fault(&amounts, &|id| Some(self.containers.get(id)?.inflated_by))
            .or_else(|| self.culprit(now, &amounts, grown.map(|(id, _)| id)))
    }

    /// The pod whose container uses the most memory, and that amount in bytes.
    pub fn largest_container(&self, now: Time) -> Option<(Key, u64)> {
        let (id, bytes) = self.usage.memory.amounts(now).max_by_key(|(_, bytes)| *bytes)?;
        Some((self.blame(id, Cause::NONE)?.pod, bytes))
    }

    /// Returns the culprit if the containers want too much of the CPU. `requests_milli` gives the
    /// requests that a pod receives.
    pub fn lacks_cpu(
        &self,
        now: Time,
        workloads: &Workloads,
        requests_milli: &dyn Fn(PodIp) -> u64,
    ) -> Option<Culprit> {
        let level = self.cpu_level?;
        let wanted = self.containers.iter().filter(|(_, container)| container.runs()).filter_map(|(id, container)| {
            let (sandbox, process) = (self.sandboxes.get(&id.pod)?, container.process.as_ref()?);
            let cpu = workloads.usage(&sandbox.identity, &container.name).cpu.as_ref()?;
            // Usage is in billionths of a core.
            let wants = cpu.at(now.since(process.started_at), requests_milli(sandbox.ip)) / 1_000_000;
            Some((id, wants.min(container.cpu_milli.unwrap_or(u64::MAX))))
        });
        let wanted: Vec<_> = wanted.collect();
        if sum(&wanted) <= level {
            return None;
        }
        self.changed_by_fault(&wanted, &|id| Some(workloads.changed_by(&self.sandboxes.get(&id.pod)?.identity)))
            .or_else(|| self.culprit(now, &wanted, None))
    }

    fn changed_by_fault(
        &self,
        amounts: &[(&ContainerId, u64)],
        fault_of: &dyn Fn(&ContainerId) -> Option<Cause>,
    ) -> Option<Culprit> {
        let changed = large(amounts).filter(|(id, _)| fault_of(id).is_some_and(|cause| !cause.is_none()));
        let (id, _) = changed.max_by_key(|(_, amount)| *amount)?;
        self.blame(id, fault_of(id)?)
    }

    fn culprit(&self, now: Time, amounts: &[(&ContainerId, u64)], grown: Option<&ContainerId>) -> Option<Culprit> {
        let start = |id: &ContainerId| Some(self.containers.get(id)?.process.as_ref()?.started_at);
        let starts = large(amounts).filter_map(|(id, _)| Some((start(id)?, self.containers.get(id)?.cause)));
        let (latest, cause) =
            starts.max_by_key(|(at, _)| *at).filter(|(at, _)| now <= *at + RECENT).unwrap_or_default();
        let newest = amounts.iter().filter(|(id, _)| start(id) >= Some(latest - TOGETHER));
        self.blame(grown.or(newest.max_by_key(|(_, amount)| *amount).map(|(id, _)| *id))?, cause)
    }

    fn blame(&self, id: &ContainerId, cause: Cause) -> Option<Culprit> {
        let identity = &self.sandboxes.get(&id.pod)?.identity;
        Some(Culprit { pod: Key::pod(&identity.namespace, &identity.pod), cause })
    }

    /// Ends a lack of memory: the kernel kills containers until the others fit.
    pub fn relieve(&mut self, now: Time, cause: Cause) {
        for shortage in self.usage.memory.relieve(now) {
            self.kill_for(now, &shortage, cause);
        }
    }

    /// Kills the container that a shortage of memory names. Without a `cause`, the end has the
    /// cause of the container's start.
    pub(super) fn kill_for(&mut self, now: Time, shortage: &Shortage, cause: Cause) {
        let (Shortage::Killed(id) | Shortage::Victim(id)) = shortage else { return };
        let Some(container) = self.containers.get_mut(id) else { return };
        container.is_victim = matches!(shortage, Shortage::Victim(_));
        let cause = cause.or(container.cause);
        self.crash(now, cause, id, KILLED, true);
    }
}

fn sum(amounts: &[(&ContainerId, u64)]) -> u64 {
    amounts.iter().fold(0, |sum, (_, amount)| sum.saturating_add(*amount))
}

/// The containers with at least a tenth of all usage.
fn large<'a>(amounts: &[(&'a ContainerId, u64)]) -> impl Iterator<Item = (&'a ContainerId, u64)> {
    let tenth = sum(amounts) / 10;
    amounts.iter().copied().filter(move |(_, amount)| *amount >= tenth)
}
