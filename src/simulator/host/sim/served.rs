//! Passes inputs from outside to a served run. A live run and its replay both use [`Run::feed`].

pub(super) mod adapter;
mod images;
mod names;
mod versions;

use clustersim_base::{Cause, Duration, Time};
use clustersim_clients::outside::Outside;
use clustersim_protocol::wire::Address;

use super::Run;
use crate::engine::Engine;
use crate::engine::plan::{Fault, OutsideInput};
use crate::engine::record::steps;

impl Run {
    /// Runs up to and including `until`, with the recorded inputs of a served run.
    pub fn run_until(&mut self, until: Time) {
        if let Some(mut adapter) = self.adapter.take() {
            adapter.run_until(self, until);
            self.adapter = Some(adapter);
            return;
        }
        let Some(served) = &self.plan.served else { return self.pass_time(until) };
        let inputs = served.inputs.clone();
        for (at, input) in inputs[self.replayed..].iter().take_while(|(at, _)| *at <= until) {
            self.replayed += 1;
            self.feed(*at, input.clone());
            self.drop_answers();
        }
        self.pass_time(until);
        self.drop_answers();
    }

    /// Runs up to and including `at`, and then passes an input. Returns the id of a request, the
    /// number of the first fault, 1 for a reply that was awaited, or else 0.
    pub fn feed(&mut self, at: Time, input: OutsideInput) -> u64 {
        self.pass_time(at);
        match input {
            OutsideInput::Request(verb) => {
                self.engine.actors.register_webhooks(&verb);
                let id = self.outside().send(verb);
                self.engine.rearm(Address::Outside);
                id
            }
            OutsideInput::Reader(user) => {
                self.outside().send_next_as(user);
                0
            }
            OutsideInput::Faults(faults) => {
                let first = self.engine.faults().len() as u64;
                for fault in faults {
                    if let Fault::ClockDrift(drift) = &fault.fault {
                        self.engine.actors.tolerate_drift(drift.ppm.unsigned_abs());
                    }
                    self.engine.plan_fault(fault);
                }
                first
            }
            OutsideInput::AddNode(like) => {
                self.engine.add_node(&like);
                0
            }
            OutsideInput::Exit(container, code) => {
                let Engine { host, queue, .. } = &mut self.engine;
                let found = host.runtimes.iter().find(|(_, runtime)| runtime.address(&container.pod).is_some());
                if let Some(machine) = found.map(|(machine, _)| machine) {
                    let runtime = host.runtimes.get_mut(&machine).into_iter();
                    runtime.for_each(|runtime| runtime.crash(at, Cause::NONE, &container, code, false));
                    host.arm_runtime(machine, queue);
                }
                0
            }
            OutsideInput::Reply(call, reply) => {
                let is_awaited = self.engine.actors.answer_call(call, reply);
                if is_awaited {
                    self.engine.rearm(Address::Api(call.server));
                }
                u64::from(is_awaited)
            }
            OutsideInput::EndFault(number) => {
                self.end_fault(number);
                0
            }
            OutsideInput::BeginStep(number) => {
                let step = self.plan.steps.get(number as usize);
                if step.is_some_and(|step| self.plan.is_on_request(step)) && self.engine.actors.operator().is_some() {
                    self.begin_step(number);
                }
                0
            }
            OutsideInput::Touch(touch) => {
                self.engine.host.touch(at, &touch, &mut self.engine.queue);
                0
            }
            OutsideInput::Hit(pod) => {
                self.engine.host.hit(at, pod);
                0
            }
            OutsideInput::Docker(..) | OutsideInput::HostFaults(_) => {
                self.feed_hosts(input);
                0
            }
        }
    }

    /// Runs towards `until`, but stops after an instant with answers for outside clients or calls
    /// of their webhooks, or after about `instants` instants. The events of watches are collected
    /// for a moment, since each watcher gets one change at an instant of its own.
    pub fn run_some(&mut self, mut until: Time, instants: u32) {
        const COLLECTION: Duration = Duration::from_micros(100);
        for _ in 0..instants {
            let next = self.next_event().min(until);
            self.pass_time(next);
            let has_news = self.outside().has_answered_request()
                || self.engine.actors.has_new_calls()
                || self.hosts().is_some_and(|hosts| hosts.has_outputs());
            if next == until || has_news || !self.engine.recorder.violations.is_empty() {
                return;
            }
            if self.outside().has_answers() {
                until = until.min(next + COLLECTION);
            }
        }
    }

    /// The invariants, expectations and steps that have failed so far.
    pub fn failures(&self) -> Vec<String> {
        let recorder = &self.engine.recorder;
        let invariants = recorder.violations.iter().map(|it| format!("an invariant broke: {it}"));
        let expectations = self.engine.actors.expectations.failed().map(|it| format!("an expectation failed: {it}"));
        let steps = steps::failed(&self.plan, recorder.facts()).into_iter().filter(|step| !step.may_fail);
        invariants.chain(expectations).chain(steps.map(|it| format!("a step failed: {}", it.description))).collect()
    }

    pub fn drop_answers(&mut self) {
        self.outside().take_answers();
        self.hosts_mut().map(|hosts| hosts.take_outputs());
    }

    /// The actor that has the answers for outside clients.
    pub fn outside(&mut self) -> &mut Outside {
        &mut self.engine.actors.outside
    }
}
