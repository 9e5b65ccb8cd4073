//! What the host needs for calls: processes that wait at their start for something that they need,
//! and the state of the containers in a pod.

use clustersim_base::{Cause, Duration, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::calls::FailedCall;
use clustersim_protocol::wire::container::ContainerId;

use super::{ContainerEngine, Pending};
use crate::engine::plan::Need;
use crate::models::workload::{Life, Workloads};

/// What a waiting process has still to do.
#[derive(Clone)]
pub(super) struct Waiting {
    life: Life,
    ready_after: Duration,
    /// The time until it ends by itself, and its exit code.
    end: Option<(Duration, i32)>,
    /// Why it waits, once the host knows.
    pub why: Option<(Cause, Box<FailedCall>)>,
}

impl ContainerEngine {
    /// Lets a process that has just begun wait for [`ContainerEngine::proceed`].
    pub(super) fn wait(&mut self, now: Time, id: &ContainerId, life: Life) {
        let Some(process) = self.containers.get_mut(id).and_then(|it| it.process.as_mut()) else { return };
        let end = process.end.take().map(|(at, code, number)| {
            self.pending.remove(&(at, number));
            (at.since(now), code)
        });
        let ready_after = std::mem::replace(&mut process.ready_at, Time::NEVER).since(now);
        process.waiting = Some(Box::new(Waiting { life, ready_after, end, why: None }));
    }

    /// Slows down the start-up of a process if its behaviour says how much CPU it uses.
    pub(super) fn begin_start_up(&mut self, now: Time, id: &ContainerId, life: &Life, workloads: &Workloads) {
        if life.ready_after > Duration::ZERO
            && let Some(cpu) = &workloads.usage(&self.sandboxes[&id.pod].identity, &self.containers[id].name).cpu
        {
            self.compute_start_up(now, id, life, cpu);
        }
    }

    /// A waiting process has all that it needs, and begins its work.
    pub fn proceed(&mut self, now: Time, id: &ContainerId, workloads: &Workloads) {
        let process = self.containers.get_mut(id).filter(|it| it.runs()).and_then(|it| it.process.as_mut());
        let Some((waiting, process)) = process.and_then(|process| Some((process.waiting.take()?, process))) else {
            return;
        };
        (process.ready_at, process.script_began) = (now + waiting.ready_after, now);
        self.version += 1;
        if let Some((after, code)) = waiting.end {
            self.end_at(id, now + after, code);
        }
        self.begin_start_up(now, id, &waiting.life, workloads);
        self.push(now, now, Pending::ProbesChanged(id.clone(), self.containers[id].cause));
    }

    pub fn is_waiting(&self, id: &ContainerId) -> bool {
        self.containers.get(id).and_then(|it| it.process.as_ref()).is_some_and(|process| process.waiting.is_some())
    }

    /// Notes why a process still waits. Its failed probes then name that.
    pub fn waits_because(&mut self, id: &ContainerId, cause: Cause, call: Box<FailedCall>) {
        let process = self.containers.get_mut(id).and_then(|it| it.process.as_mut());
        if let Some(waiting) = process.and_then(|process| process.waiting.as_mut()) {
            waiting.why = Some((cause, call));
        }
    }

    /// What a container needs. Empty if it does not run.
    pub fn needs<'w>(&self, id: &ContainerId, workloads: &'w Workloads) -> &'w [Need] {
        let running = self.containers.get(id).filter(|it| it.runs()).zip(self.sandboxes.get(&id.pod));
        running.map_or(&[], |(container, sandbox)| workloads.needs(&sandbox.identity, &container.name, container.init))
    }

    /// How a container uses the API. `None` for an init container, and for one that does not run.
    pub fn api_use<'w>(
        &self,
        id: &ContainerId,
        workloads: &'w Workloads,
    ) -> Option<&'w std::sync::Arc<crate::engine::plan::ApiUse>> {
        let container = self.containers.get(id).filter(|it| it.runs() && !it.init)?;
        workloads.api_use(&self.sandboxes.get(&id.pod)?.identity, &container.name)
    }

    pub fn running_containers(&self) -> impl Iterator<Item = &ContainerId> {
        self.containers.iter().filter(|(_, container)| container.runs()).map(|(id, _)| id)
    }

    /// Whether the container with this name runs in the pod, and has started up by this time.
    pub fn is_up(&self, pod: PodIp, name: &str, by: Time) -> bool {
        let mut containers = self.by_ip.get(&pod).into_iter().flat_map(|uid| self.of(uid));
        containers.any(|(_, it)| {
            (*it.name == *name || it.name.split('@').next() == Some(name))
                && it.runs()
                && it.process.as_ref().is_some_and(|process| process.ready_at <= by)
        })
    }

    /// The container that answers the requests to a pod stays the same while this number does, and
    /// until [`ContainerEngine::next_start_up`].
    pub fn version(&self) -> u64 {
        self.version
    }

    /// When the next of a pod's containers will have started up.
    pub fn next_start_up(&self, pod: PodIp, now: Time) -> Time {
        let containers = self.by_ip.get(&pod).into_iter().flat_map(|uid| self.of(uid));
        let ready = containers.filter_map(|(_, it)| Some(it.process.as_ref()?.ready_at));
        ready.filter(|at| *at > now).min().unwrap_or(Time::NEVER)
    }

    /// The first time that is already planned for a pod's containers to end or to close their port.
    pub fn next_end(&self, pod: PodIp) -> Time {
        let containers = self.by_ip.get(&pod).into_iter().flat_map(|uid| self.of(uid));
        let mut first = Time::NEVER;
        for process in containers.filter(|(_, it)| it.runs()).filter_map(|(_, it)| it.process.as_ref()) {
            let ends = process.end.map_or(Time::NEVER, |(at, ..)| at);
            let closes = process.stopping.as_ref().and_then(|stopping| stopping.closes_at);
            first = first.min(ends).min(closes.unwrap_or(Time::NEVER));
        }
        first
    }
}
