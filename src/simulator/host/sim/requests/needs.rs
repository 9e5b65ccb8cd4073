//! What containers need apart from their requests: probes that ask another service, processes that
//! wait for one at their start, and processes that exit without one. Each question is a call, so it
//! meets the same proxies, policies and queues as any other.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Incarnation, Name, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::calls::{Callee, FailedCall, Hop};
use clustersim_protocol::wire::container::{ContainerId, ContainerOp};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Hindrance, MachineId};

use super::callers::Owner;
use super::jobs::{CallFailure, Job, JobId, Purpose, Trail};
use crate::engine::Queue;
use crate::engine::plan::{Call, Need, NeedUse, Needed};
use crate::engine::run::event::{Event, HostEvent};
use crate::host::sim::SimHost;
use crate::models::container_engine::Probe;

/// The pause between two checks of a need (our choice).
pub(super) const CHECK_EVERY: Duration = Duration::from_secs(1);

/// After this many answers, a check looks whether it can rest.
const REST_AFTER: u32 = 8;

/// In this first time of a run, the proxies may not have listed the Services yet. Probes and
/// checks then ask nothing.
const FIRST_LIST: Duration = Duration::from_secs(1);

/// A probe whose answer waits for calls.
#[derive(Clone)]
pub(in crate::host::sim) struct WaitingProbe {
    asked: Incarnation,
    cause: Cause,
    probe: Probe,
}

/// A container that asks again and again for one thing that it needs.
#[derive(Clone)]
pub(in crate::host::sim) struct Check {
    container: ContainerId,
    need: Need,
    /// At the start: what it asks for afterwards, the next one last. `None` while it runs.
    then: Option<Vec<Need>>,
    /// When the latest question began.
    asked_at: Time,
    /// When the first of the unanswered questions began, and why it failed.
    missing_since: Option<(Time, Cause)>,
    answers: u32,
}

fn call_of(need: &Need) -> Option<Arc<Call>> {
    if let Needed::Call(call) = &need.on { Some(call.clone()) } else { None }
}

impl SimHost {
    fn owner(&self, machine: MachineId, id: &ContainerId) -> Option<Owner> {
        let (answering, pod) = self.runtimes.get(&machine)?.receiver(id)?;
        Some(Owner { machine, pod, container: answering.container.clone() })
    }

    fn needs_for(&self, machine: MachineId, id: &ContainerId, used: NeedUse) -> Vec<Need> {
        let all = self.runtimes[&machine].needs(id, &self.workloads);
        all.iter().filter(|need| need.uses.contains(&used)).cloned().collect()
    }

    /// Takes over an operation if it is a probe that needs something. Returns whether it did.
    pub(in crate::host::sim) fn probe_needs(
        &mut self,
        now: Time,
        (machine, asked): (MachineId, Incarnation),
        (op, cause): (&ContainerOp, Cause),
        queue: &mut Queue,
    ) -> bool {
        let ContainerOp::Probe { container, probe: kind, timeout, .. } = op else { return false };
        if !self.workloads.has_calls() || self.runtimes[&machine].is_waiting(container) {
            return false;
        }
        let needs = self.needs_for(machine, container, NeedUse::Probe(*kind));
        let Some(owner) = self.owner(machine, container).filter(|_| !needs.is_empty()) else { return false };
        let plain = || (Probe::new(container.clone(), *kind, *timeout, None), Cause::NONE);
        let (probe, load) = self.queued_probe(now, machine, op).unwrap_or_else(plain);
        let missing = needs.iter().find_map(|need| self.missing_container(now, &owner, need));
        let calls = needs.iter().filter_map(call_of).filter(|_| now >= self.plan.start + FIRST_LIST).collect();
        let purpose = Purpose::Probe(Box::new(WaitingProbe { asked, cause: load.or(cause), probe }));
        let id = self.jobs.add(Job::new(owner, purpose, calls, Trail::default()));
        SimHost::push_host(queue, now + *timeout, HostEvent::ProbeTimeout(id.0), Cause::NONE);
        match missing {
            Some(_) => self.finish_job(now, id, missing, queue),
            None => self.begin_job(now, id, None, queue),
        }
        true
    }

    /// The kubelet no longer waits for a probe.
    pub(in crate::host::sim) fn probe_timed_out(&mut self, now: Time, id: JobId, queue: &mut Queue) {
        let Some((machine, caller)) = self.jobs.all.get(&id).map(|job| (job.owner.machine, job.caller)) else { return };
        if !self.runs(machine) {
            return self.postpone(machine, Event::Host(HostEvent::ProbeTimeout(id.0)), Cause::NONE);
        }
        let failure = caller.and_then(|address| {
            let edge = self.clients.caller(address)?.edge;
            let (cause, setback) = self.blame_caller(now, address);
            Some((cause, FailedCall::new(self.edges.get(edge).hop.clone(), setback)))
        });
        self.answer_probe(now, id, failure, queue);
    }

    pub(in crate::host::sim) fn answer_probe(
        &mut self,
        now: Time,
        id: JobId,
        failure: Option<CallFailure>,
        queue: &mut Queue,
    ) {
        let Some(job) = self.jobs.all.remove(&id) else { return };
        let (machine, Purpose::Probe(waiting)) = (job.owner.machine, &job.purpose) else { return };
        let WaitingProbe { asked, cause, mut probe } = (**waiting).clone();
        probe.are_needs_certain = failure.is_none()
            && now >= self.plan.start + FIRST_LIST * 2
            && self.let_probe_rest(now, &job, (&probe.container, probe.kind, probe.timeout));
        let (deepest, call) = failure.unzip();
        probe.needs = Some(call.map_or(Ok(()), Err));
        if let Some(runtime) = self.runtimes.get_mut(&machine) {
            runtime.probe(now, asked, deepest.unwrap_or_default().or(cause), probe);
        }
        self.arm_runtime(machine, queue);
    }

    /// Begins the checks of the containers that run from the start.
    pub(in crate::host::sim) fn check_first_containers(&mut self, queue: &mut Queue) {
        let runtimes = self.runtimes.iter().filter(|_| self.workloads.has_calls());
        let running = runtimes.flat_map(|(machine, it)| it.running_containers().map(move |id| (machine, id.clone())));
        for (machine, id) in running.collect::<Vec<_>>() {
            self.begin_checks(self.plan.start, machine, &id, queue);
        }
    }

    /// Begins the checks of a container that has started, or that has ended its wait.
    pub(in crate::host::sim) fn begin_checks(
        &mut self,
        now: Time,
        machine: MachineId,
        id: &ContainerId,
        queue: &mut Queue,
    ) {
        if self.runtimes[&machine].is_waiting(id) {
            let then = self.needs_for(machine, id, NeedUse::Start).into_iter().rev().collect();
            return self.wait_for(now, machine, id, then, queue);
        }
        for need in self.needs_for(machine, id, NeedUse::Running) {
            self.add_check(now, (machine, id), need, None, queue);
        }
    }

    /// Lets a waiting process ask for the last of `needs`, or go on if there is none.
    fn wait_for(&mut self, now: Time, machine: MachineId, id: &ContainerId, mut needs: Vec<Need>, queue: &mut Queue) {
        if let Some(need) = needs.pop() {
            return self.add_check(now, (machine, id), need, Some(needs), queue);
        }
        self.runtimes.get_mut(&machine).into_iter().for_each(|runtime| runtime.proceed(now, id, &self.workloads));
        self.arm_runtime(machine, queue);
        if !self.runtimes[&machine].is_waiting(id) {
            self.begin_checks(now, machine, id, queue);
        }
    }

    fn add_check(
        &mut self,
        now: Time,
        (machine, id): (MachineId, &ContainerId),
        need: Need,
        then: Option<Vec<Need>>,
        queue: &mut Queue,
    ) {
        let Some(owner) = self.owner(machine, id) else { return };
        let (calls, at) = (call_of(&need).into_iter().collect(), now.max(self.plan.start + FIRST_LIST));
        let check = Check { container: id.clone(), need, then, asked_at: at, missing_since: None, answers: 0 };
        // The callee only has to answer by itself, as for `nc -z`.
        let job = self.jobs.add(Job::new(owner, Purpose::Check(Box::new(check)), calls, Trail::almost_full()));
        SimHost::push_host(queue, at, HostEvent::Job(job.0), Cause::NONE);
    }

    /// A check that has rested asks next at this time.
    pub(super) fn resume_check(&mut self, id: JobId, at: Time, queue: &mut Queue) {
        if let Some(Purpose::Check(check)) = self.jobs.all.get_mut(&id).map(|job| &mut job.purpose) {
            check.asked_at = at;
            SimHost::push_host(queue, at, HostEvent::Job(id.0), Cause::NONE);
        }
    }

    /// Checks on a container of the same pod.
    pub(in crate::host::sim) fn check_container(&mut self, now: Time, id: JobId, queue: &mut Queue) {
        let Some(Job { owner, purpose: Purpose::Check(check), .. }) = self.jobs.all.get(&id).map(|job| &**job) else {
            return;
        };
        let failure = self.missing_container(now, owner, &check.need);
        self.finish_job(now, id, failure, queue);
    }

    /// The failure, if the need is another container that does not serve.
    fn missing_container(&self, now: Time, owner: &Owner, need: &Need) -> Option<CallFailure> {
        let (Needed::Container(name), runtime) = (&need.on, &self.runtimes[&owner.machine]) else { return None };
        // The needs of a workload are those of all its containers, the needed one included.
        if owner.container.split('@').next() == Some(name) || runtime.is_up(owner.pod, name, now) {
            return None;
        }
        let identity = runtime.identity_at(owner.pod)?;
        let (namespace, caller) = (identity.namespace.clone(), identity.workload.clone());
        let hop = Hop { namespace, caller, callee: Callee::Container(name.clone()), is_optional: false };
        let setback = Setback::NotListening { pod: self.pod_at(owner.machine, Address::Pod(owner.pod)) };
        Some((self.ended_pods.get(&owner.pod).copied().unwrap_or_default(), FailedCall::new(hop, setback)))
    }

    /// One question of a check has ended.
    pub(in crate::host::sim) fn checked(
        &mut self,
        now: Time,
        id: JobId,
        failure: Option<CallFailure>,
        queue: &mut Queue,
    ) {
        let Some(Job { owner, purpose: Purpose::Check(check), .. }) = self.jobs.all.get_mut(&id).map(|job| &mut **job)
        else {
            return;
        };
        let (machine, container) = (owner.machine, check.container.clone());
        let asked_at = std::mem::replace(&mut check.asked_at, now + CHECK_EVERY);
        let ask_again =
            |queue: &mut Queue| SimHost::push_host(queue, now + CHECK_EVERY, HostEvent::Job(id.0), Cause::NONE);
        let Some((cause, call)) = failure else {
            (check.missing_since, check.answers) = (None, (check.answers + 1) % REST_AFTER);
            let may_rest = check.answers == 0;
            if let Some(then) = check.then.take() {
                self.jobs.all.remove(&id);
                self.wait_for(now, machine, &container, then, queue);
            } else if !(may_rest && self.let_check_rest(now, id)) {
                ask_again(queue);
            }
            return;
        };
        ask_again(queue);
        let Some(runtime) = self.runtimes.get_mut(&machine) else { return };
        let is_new = check.missing_since.is_none();
        let (since, first_cause) = *check.missing_since.get_or_insert((asked_at, cause));
        if let Some(identity) = runtime.identity_at(owner.pod).filter(|_| is_new) {
            let name = Name::new(owner.container.split('@').next().unwrap_or_default());
            let what = What::Hindered { container: name, by: Hindrance::Needs(call.clone()) };
            self.facts.push((cause, Fact::new(Subject::Object(Key::pod(&identity.namespace, &identity.pod)), what)));
        }
        runtime.waits_because(&container, cause, call);
        if let Some((_, code)) = check.need.without.end(since).filter(|(end, _)| *end <= now) {
            runtime.crash(now, cause.or(first_cause), &container, code, false);
            self.jobs.all.remove(&id);
            self.arm_runtime(machine, queue);
        }
    }
}
