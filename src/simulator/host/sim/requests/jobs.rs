//! The calls that a container makes for one purpose, one after another: for a request, for a probe,
//! or to check on something that it needs (`needs.rs`).
//!
//! A request first gets its service time, and then makes its calls. It keeps its slot in the server
//! until the last one has ended. The first failure of a required call ends it with an error. It
//! goes on even if its client has given up.

use std::sync::Arc;

use clustersim_base::{Cause, Map, Order, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::calls::FailedCall;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Conn, HttpResponse, MachineId};

use super::callers::Owner;
use super::edges::EdgeId;
use super::needs::{Check, WaitingProbe};
use super::serving::Answerer;
use crate::engine::Queue;
use crate::engine::plan::{Call, DEEPEST};
use crate::engine::run::event::{Event, HostEvent};
use crate::host::sim::SimHost;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(in crate::host::sim) struct JobId(pub u64);

/// Why a call has failed: the cause of its deepest call, and the chain.
pub(in crate::host::sim) type CallFailure = (Cause, Box<FailedCall>);

/// The calls above a request. It makes none of them again, so that a cycle of calls ends.
#[derive(Clone, Copy, Default)]
pub(in crate::host::sim) struct Trail {
    edges: [EdgeId; DEEPEST],
    length: usize,
}

impl Trail {
    /// The trail of a job whose callees make no further calls.
    pub fn almost_full() -> Trail {
        Trail { edges: [EdgeId::NONE; DEEPEST], length: DEEPEST - 1 }
    }

    /// `None` if the call is not to be made.
    fn with(mut self, edge: EdgeId) -> Option<Trail> {
        if self.edges[..self.length].contains(&edge) {
            return None;
        }
        *self.edges.get_mut(self.length)? = edge;
        self.length += 1;
        Some(self)
    }
}

#[derive(Clone)]
pub(in crate::host::sim) enum Purpose {
    Request {
        conn: Conn,
        /// The entry of the plan's traffic, if its client has sent the request.
        source: Option<usize>,
        error_rate: f64,
        /// Since when it has held a slot while it waits.
        holds_since: Option<Time>,
    },
    Probe(Box<WaitingProbe>),
    Check(Box<Check>),
}

#[derive(Clone)]
pub(in crate::host::sim) struct Job {
    pub owner: Owner,
    pub purpose: Purpose,
    pub(super) calls: Arc<[Arc<Call>]>,
    /// The number of `calls` that have begun, and how often the last of them is still to be made.
    begun: usize,
    repeats: u64,
    /// The client of the call that is under way.
    pub caller: Option<Address>,
    trail: Trail,
}

impl Job {
    pub fn new(owner: Owner, purpose: Purpose, calls: Arc<[Arc<Call>]>, trail: Trail) -> Job {
        Job { owner, purpose, calls, begun: 0, repeats: 0, caller: None, trail }
    }
}

#[derive(Clone, Default)]
pub(in crate::host::sim) struct Jobs {
    pub all: Map<JobId, Box<Job>>,
    made: u64,
}

impl Jobs {
    pub fn add(&mut self, job: Job) -> JobId {
        self.made += 1;
        self.all.insert(JobId(self.made), Box::new(job));
        JobId(self.made)
    }
}

impl SimHost {
    /// Makes a job of a request to a pod, if its container has more to do than to answer.
    pub(in crate::host::sim) fn admit(
        &mut self,
        (conn, client): (Conn, Address),
        (machine, pod): (MachineId, PodIp),
        answerer: &Answerer,
    ) -> Option<JobId> {
        let (calls, error_rate) = (answerer.calls.as_ref(), answerer.error_rate);
        if calls.is_none() && error_rate == 0.0 {
            return None;
        }
        let client = self.clients.get(client);
        let trail = match client.and_then(|client| client.caller.as_deref()) {
            None => Some(Trail::default()),
            Some(caller) => {
                let parent = caller.requester.request_on(conn).and_then(|it| self.jobs.all.get(&JobId(it.tag)));
                parent.and_then(|parent| parent.trail.with(caller.edge))
            }
        };
        let calls = calls.filter(|_| trail.is_some()).cloned().unwrap_or_default();
        let owner = Owner { machine, pod, container: answerer.container.clone() };
        let purpose = Purpose::Request { conn, source: client.and_then(|it| it.source), error_rate, holds_since: None };
        Some(self.jobs.add(Job::new(owner, purpose, calls, trail.unwrap_or_default())))
    }

    /// A request has had its service time, or a check is due. `slot`: the request holds one of this
    /// pod.
    pub(in crate::host::sim) fn begin_job(&mut self, now: Time, id: JobId, slot: Option<PodIp>, queue: &mut Queue) {
        let Some(job) = self.jobs.all.get_mut(&id) else {
            return slot.into_iter().for_each(|pod| self.free_slot(now, pod, now, queue));
        };
        if let (Purpose::Request { holds_since, .. }, Some(_)) = (&mut job.purpose, slot) {
            *holds_since = Some(now);
        }
        let machine = job.owner.machine;
        if !self.machines[machine.0 as usize].runs() {
            return self.postpone(machine, Event::Host(HostEvent::Job(id.0)), Cause::NONE);
        }
        match job.purpose {
            Purpose::Request { error_rate, .. } if error_rate > 0.0 && self.served.chance(error_rate) => {
                let owner = job.owner.clone();
                let setback = Setback::Errors { pod: self.pod_at(owner.machine, Address::Pod(owner.pod)) };
                self.answer_request(now, id, Some((self.changed_by(owner.machine, owner.pod), setback)), queue);
            }
            Purpose::Check(_) if job.calls.is_empty() => self.check_container(now, id, queue),
            Purpose::Request { .. } | Purpose::Probe(_) | Purpose::Check(_) => self.call_ended(now, id, None, queue),
        }
    }

    /// Goes on with a job after one of its calls.
    pub(in crate::host::sim) fn call_ended(
        &mut self,
        now: Time,
        id: JobId,
        mut failure: Option<CallFailure>,
        queue: &mut Queue,
    ) {
        while let Some(job) = self.jobs.all.get_mut(&id) {
            if failure.is_some() && !job.calls[job.begun - 1].is_optional {
                return self.finish_job(now, id, failure, queue);
            }
            let source = if let Purpose::Request { source, .. } = job.purpose { source } else { None };
            while job.repeats == 0 {
                let Some(call) = job.calls.get(job.begun) else { return self.finish_job(now, id, None, queue) };
                job.begun += 1;
                let (whole, part) = (call.per_request_milli / 1000, call.per_request_milli % 1000);
                if call.entry.is_none_or(|entry| Some(entry) == source) {
                    job.repeats = whole + u64::from(part > 0 && self.served.below(1000) < part);
                }
            }
            job.repeats -= 1;
            let (owner, call, trail) = (job.owner.clone(), job.calls[job.begun - 1].clone(), job.trail);
            let Some(address) = self.caller_for(&owner, &call) else { return };
            let Some(caller) = self.clients.caller(address) else { return };
            failure = None;
            if trail.with(caller.edge).is_none() {
                continue;
            }
            if call.max_concurrent.is_some_and(|most| caller.requester.open_count() >= most as usize) {
                let edge = caller.edge;
                // The limit is reached because the callee keeps the open calls waiting.
                let (cause, _) = self.blame_caller(now, address);
                failure = Some((cause, self.edges.get(edge).failed(now, cause, Setback::TooManyCalls)));
                continue;
            }
            self.jobs.all.get_mut(&id).into_iter().for_each(|job| job.caller = Some(address));
            return self.send_call(now, address, id, queue);
        }
    }

    pub(in crate::host::sim) fn finish_job(
        &mut self,
        now: Time,
        id: JobId,
        failure: Option<CallFailure>,
        queue: &mut Queue,
    ) {
        let Some(job) = self.jobs.all.get_mut(&id) else { return };
        (job.begun, job.repeats, job.caller) = (0, 0, None);
        match job.purpose {
            Purpose::Request { .. } => {
                self.answer_request(now, id, failure.map(|(cause, call)| (cause, Setback::Call(call))), queue);
            }
            Purpose::Probe(_) => self.answer_probe(now, id, failure, queue),
            Purpose::Check(_) => self.checked(now, id, failure, queue),
        }
    }

    fn answer_request(&mut self, now: Time, id: JobId, failure: Option<(Cause, Setback)>, queue: &mut Queue) {
        let Some(job) = self.jobs.all.remove(&id) else { return };
        let Purpose::Request { conn, holds_since, .. } = job.purpose else { return };
        match (failure, self.connections.get(conn).map(|connection| connection.ends[0].address)) {
            (_, None) => {}
            (None, Some(_)) => self.served(now, conn, HttpResponse::Ok, Cause::NONE, queue),
            (Some((cause, setback)), Some(client)) => {
                self.setbacks.note(client, cause, setback);
                self.served(now, conn, HttpResponse::Unavailable, cause, queue);
            }
        }
        holds_since.into_iter().for_each(|since| self.free_slot(now, job.owner.pod, since, queue));
    }

    /// Drops the jobs of a machine's containers that no longer run. A probe stays until its
    /// timeout, because the kubelet waits for it.
    pub(in crate::host::sim) fn end_jobs(&mut self, now: Time, machine: MachineId, queue: &mut Queue) {
        let (runtime, powered) = (&self.runtimes[&machine], self.machines[machine.0 as usize].powered);
        let has_ended = |job: &Job| {
            job.owner.machine == machine
                && !(powered && matches!(job.purpose, Purpose::Probe(_)))
                && !runtime.is_up(job.owner.pod, &job.owner.container, Time::NEVER)
        };
        let mut ended: Vec<JobId> = self.jobs.all.iter().filter(|(_, job)| has_ended(job)).map(|(id, _)| *id).collect();
        ended.order();
        let ended: Vec<_> = ended.iter().filter_map(|id| self.jobs.all.remove(id)).collect();
        for job in ended {
            if let Purpose::Request { holds_since: Some(since), .. } = job.purpose {
                self.free_slot(now, job.owner.pod, since, queue);
            }
        }
    }
}
