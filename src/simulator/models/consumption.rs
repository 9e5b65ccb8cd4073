//! What the containers of a machine use up: memory, local storage, inodes and processes.
//!
//! A resource that no behaviour of the scenario mentions costs nothing.

use clustersim_base::{Duration, Time};
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::{ContainerId, ContainersUsage, MemoryRules, NewContainer};
use clustersim_protocol::wire::usage::{Level, Resource, Usage};

use super::memory::{Memory, Shortage, UsageLimits};

/// The resources of a machine.
#[derive(Clone)]
pub struct Consumption {
    pub(super) memory: Memory,
    /// The other resources that a container of the scenario may use.
    others: Vec<(Resource, Memory)>,
}

impl Consumption {
    /// Resources that are not listed are not observed.
    pub fn new(limits: &[(Resource, UsageLimits)]) -> Consumption {
        let memory = limits.iter().find(|(resource, _)| *resource == Resource::Memory);
        let others = limits.iter().filter(|(resource, _)| *resource != Resource::Memory);
        Consumption {
            memory: Memory::new(memory.map_or(UsageLimits::NONE, |(_, limits)| *limits)),
            others: others.map(|(resource, limits)| (*resource, Memory::new(*limits))).collect(),
        }
    }

    fn all(&mut self) -> impl Iterator<Item = &mut Memory> {
        std::iter::once(&mut self.memory).chain(self.others.iter_mut().map(|(_, other)| other))
    }

    /// A container has been created. It uses something after its start.
    pub fn created(&mut self, container: &ContainerId, from: &NewContainer, usage: &Usage) {
        self.memory.created(container.clone(), from.memory, usage.memory.as_ref());
        for (resource, other) in &mut self.others {
            let limit = from.storage_limit.filter(|_| *resource == Resource::Storage);
            other.created(container.clone(), MemoryRules { limit, oom_score_adj: 0 }, usage.of(*resource));
        }
    }

    /// A container that runs since `started` has other limits, or uses another amount of memory.
    pub fn memory_changed(
        &mut self,
        now: Time,
        id: &ContainerId,
        rules: MemoryRules,
        usage: Option<&Level>,
        started: Time,
    ) {
        self.memory.ended(now, id);
        self.memory.created(id.clone(), rules, usage);
        self.memory.runs_since(now, id, started);
    }

    pub fn started(&mut self, now: Time, container: &ContainerId) {
        self.all().for_each(|one| one.started(now, container));
    }

    pub fn ended(&mut self, now: Time, container: &ContainerId) {
        self.all().for_each(|one| one.ended(now, container));
    }

    /// The pod is gone, with the containers that were created and never started.
    pub fn forget(&mut self, pod: &Uid) {
        self.all().for_each(|one| one.forget(pod));
    }

    /// The pods whose requests have to be counted now.
    pub fn uncounted(&self, now: Time) -> Vec<Uid> {
        let mut pods = self.memory.uncounted(now);
        pods.extend(self.others.iter().flat_map(|(_, other)| other.uncounted(now)));
        pods
    }

    /// Sets how many requests a pod receives, in thousandths per second.
    pub fn count(&mut self, pod: &Uid, requests_milli: u64) {
        self.all().for_each(|one| one.count(pod, requests_milli));
    }

    /// Reads what each container uses. The next alarm comes when a level is exceeded after this.
    pub fn read(&mut self, now: Time) -> ContainersUsage {
        let others = self.others.iter_mut().map(|(resource, other)| (*resource, other.read(now)));
        let others: Vec<_> = others.collect();
        std::iter::once((Resource::Memory, self.memory.read_pages(now))).chain(others).collect()
    }

    /// The bytes of local storage that all containers use.
    pub fn storage(&self, now: Time) -> u64 {
        let storage = self.others.iter().find(|(resource, _)| *resource == Resource::Storage);
        storage.map_or(0, |(_, storage)| storage.total(now))
    }

    /// Sets how many bytes of the local storage are not available to containers.
    pub fn reserve_storage(&mut self, now: Time, bytes: u64) {
        let storage = self.others.iter_mut().filter(|(resource, _)| *resource == Resource::Storage);
        storage.for_each(|(_, storage)| storage.reserve(now, bytes));
    }

    /// Gives an alarm when a level is exceeded, or now if one already is.
    pub fn watch(&mut self, now: Time) {
        self.all().for_each(|one| one.watch(now));
    }

    /// The machine was frozen for this long, and its containers with it.
    pub fn thawed(&mut self, now: Time, frozen_for: Duration) {
        self.all().for_each(|one| one.thawed(now, frozen_for));
    }

    /// The machine has lost power.
    pub fn clear(&mut self) {
        self.all().for_each(Memory::clear);
    }

    pub fn deadline(&self) -> Time {
        self.others.iter().fold(self.memory.deadline(), |first, (_, other)| first.min(other.deadline()))
    }

    /// Handles what is due.
    pub fn wake(&mut self, now: Time) -> Vec<Shortage> {
        let mut found = self.memory.wake(now);
        found.extend(self.others.iter_mut().flat_map(|(_, other)| other.wake(now)));
        found
    }
}
