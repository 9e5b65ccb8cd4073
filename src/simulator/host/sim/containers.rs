//! Wakes the container runtimes and the registry, and passes on what they answer.

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_protocol::wire::container::{ContainerEvent, RuntimeError};
use clustersim_protocol::wire::{Input, MachineId};

use super::SimHost;
use super::requests::counted::Disturbed;
use crate::engine::Queue;
use crate::engine::run::event::{Event, HostEvent, push};
use crate::models::container_engine::{Answer, ContainerEngine};
use crate::models::registry::PullResult;

impl SimHost {
    /// Queues a wake-up of a machine's container runtime, unless one is queued that is early
    /// enough.
    pub(in crate::host) fn arm_runtime(&mut self, id: MachineId, queue: &mut Queue) {
        let Some(runtime) = self.runtimes.get(&id) else { return };
        let deadline = runtime.deadline();
        let machine = &mut self.machines[id.0 as usize];
        if deadline < machine.runtime_armed {
            machine.runtime_armed = deadline;
            SimHost::push_host(queue, deadline, HostEvent::ContainerRuntime(id), Cause::NONE);
        }
    }

    /// Queues a wake-up of the registry, unless one is queued that is early enough.
    pub(in crate::host) fn arm_registry(&mut self, queue: &mut Queue) {
        let deadline = self.registry.deadline();
        if deadline < self.registry_armed {
            self.registry_armed = deadline;
            SimHost::push_host(queue, deadline, HostEvent::Registry, Cause::NONE);
        }
    }

    /// Runs the registry's due work, and passes finished pulls to the container runtimes.
    pub(super) fn wake_registry(&mut self, now: Time, queue: &mut Queue) {
        // An earlier wake-up has replaced this one. If this one queued another, both chains of
        // wake-ups would continue forever.
        if self.registry_armed > now {
            return;
        }
        self.registry_armed = Time::NEVER;
        let mut pulls = std::mem::take(&mut self.pulls);
        self.registry.wake(now, &mut pulls);
        self.hand_out_pulls(now, pulls, queue);
        self.arm_registry(queue);
    }

    pub(in crate::host) fn hand_out_pulls(&mut self, now: Time, mut pulls: Vec<PullResult>, queue: &mut Queue) {
        for mut pull in pulls.drain(..) {
            if pull.result.is_ok() && self.is_withdrawn(&pull.image) {
                pull.result = Err(RuntimeError::ImageNotFound);
            }
            if let Some(runtime) = self.runtimes.get_mut(&pull.machine) {
                runtime.pulled(now, &pull, &mut self.registry, &mut self.answers);
                self.answer_kubelet(now, pull.machine, queue);
            }
        }
        self.pulls = pulls;
    }

    pub(super) fn wake_runtime(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        // An earlier wake-up has replaced this one, as in `wake_registry`.
        if self.machine(id).runtime_armed > now {
            return;
        }
        self.machine(id).runtime_armed = Time::NEVER;
        let uncounted = self.runtimes.get(&id).map(|runtime| runtime.uncounted_pods(now)).unwrap_or_default();
        for (pod, ip) in uncounted {
            let requests_milli = self.requests_milli(ip, now);
            self.runtimes.get_mut(&id).expect("the runtime exists").count_requests(&pod, requests_milli);
        }
        if let Some(runtime) = self.runtimes.get_mut(&id) {
            runtime.wake(now, &mut self.workloads, &mut self.answers);
        }
        self.answer_kubelet(now, id, queue);
        self.watch_starvation(now, id, queue);
        self.arm_runtime(id, queue);
    }

    /// Delivers the responses of a container runtime to the kubelet of its machine, and resets the
    /// connections of containers that exited.
    pub(super) fn answer_kubelet(&mut self, now: Time, id: MachineId, queue: &mut Queue) {
        let mut answers = std::mem::take(&mut self.answers);
        let kubelet = self.machines[id.0 as usize].kubelet;
        let silent = self.runtimes.get(&id).is_some_and(ContainerEngine::is_paused);
        for Answer { asked, cause, event } in answers.drain(..) {
            let cause = self.surge_behind(now, id, &event).or(cause);
            assert!(
                self.machines[id.0 as usize].powered,
                "a container of a machine without power made progress: {event:?}"
            );
            if let ContainerEvent::Exited { container, .. } = &event
                && let Some(ip) = self.runtimes[&id].address(&container.pod)
            {
                self.ended_pods.insert(ip, cause);
                self.note_end_of_agent(id, ip, cause);
                self.setbacks.last_pods.insert(ip, container.pod.clone());
                self.stop_counting(now, Disturbed::Pod(ip), queue);
            }
            if let ContainerEvent::Started { container, result: Ok(()) } = &event {
                // Only now may it be known that nothing listens on a port.
                if let Some(ip) = self.runtimes[&id].address(&container.pod) {
                    self.stop_counting(now, Disturbed::Pod(ip), queue);
                }
                if self.workloads.has_calls() {
                    self.begin_checks(now, id, container, queue);
                }
                if self.workloads.uses_api() {
                    self.begin_api_client(now, (id, container), Some(cause), queue);
                }
            }
            if self.shells.are_used {
                self.follow_container(now, id, &event, queue);
            }
            if let ContainerEvent::Exited { .. } | ContainerEvent::SandboxStopped { .. } = event {
                self.reset_dead_pods(now, id, cause, queue);
            }
            if silent && !event.is_without_runtime() {
                self.runtimes.get_mut(&id).expect("the runtime exists").keep_untold(Answer { asked, cause, event });
                continue;
            }
            if let Some(kubelet) = kubelet {
                let input = Event::input(kubelet, Input::Container(Box::new(event)));
                push(queue, now, input, asked.unwrap_or(Incarnation(0)), cause);
            }
        }
        self.answers = answers;
    }
}
