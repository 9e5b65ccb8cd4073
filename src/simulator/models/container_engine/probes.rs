//! When the processes of a container runtime have started up, and how they answer probes.

use clustersim_base::{Cause, Duration, Incarnation, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::Hindrance;
use clustersim_protocol::wire::calls::FailedCall;
use clustersim_protocol::wire::container::{ContainerEvent, ContainerId, ProbeKind};
use clustersim_protocol::wire::usage::Level;

use super::{Answer, Answering, ContainerEngine, Pending, Requester};
use crate::models::server::Turn;
use crate::models::start_ups::{StartUp, throttled};
use crate::models::workload::{Behaviour, Life, Workloads};

/// The smallest CPU weight of a cgroup (k/k `pkg/kubelet/cm/helpers_linux.go`, MinShares).
const LEAST_WEIGHT: u64 = 2;

/// A probe that the kubelet has sent.
#[derive(Clone)]
pub struct Probe {
    pub container: ContainerId,
    pub kind: ProbeKind,
    pub timeout: Duration,
    /// Whether the server of the container answers it: `httpGet` and `grpc`.
    pub is_request: bool,
    /// Set if the probe waits in the queue of the container's requests.
    pub turn: Option<Turn>,
    /// Set if the result depends on something that the container needs.
    pub needs: Option<Result<(), Box<FailedCall>>>,
    /// Whether the host will call [`ContainerEngine::end_promise`] before a need can fail.
    pub are_needs_certain: bool,
    /// Set if a shell of the host has run its command.
    pub result: Option<bool>,
    /// When the container runtime has accepted it.
    pub began: Time,
}

impl Probe {
    pub fn new(container: ContainerId, kind: ProbeKind, timeout: Duration, turn: Option<Turn>) -> Probe {
        Probe {
            container,
            kind,
            timeout,
            is_request: turn.is_some(),
            turn,
            needs: None,
            are_needs_certain: false,
            result: None,
            began: Time::ZERO,
        }
    }
}

/// The start-up of a process whose use of the CPU is known.
#[derive(Clone)]
pub(super) struct Computing {
    /// When it began, plus the time for which the machine was frozen since.
    pub began: Time,
    ready: Stage,
    /// Until liveness and startup probes succeed.
    alive: Stage,
    /// The most containers that have started up together with it on busy cores.
    starts: u32,
}

/// The time from the start of a process until a kind of probe succeeds.
#[derive(Clone, Copy)]
struct Stage {
    /// With as much CPU as it would use.
    needs: Duration,
    /// Under its limit, on an idle machine.
    takes: Duration,
}

impl ContainerEngine {
    /// Accepts a probe from incarnation `asked` of the kubelet.
    pub fn probe(&mut self, now: Time, asked: Incarnation, mut cause: Cause, mut probe: Probe) {
        let process = self.containers.get(&probe.container).and_then(|container| container.process.as_ref());
        if let Some((why, call)) = process.and_then(|process| process.waiting.as_ref()?.why.clone())
            && !self.health(now, &probe.container, probe.kind, None).0
        {
            (cause, probe.needs) = (why.or(cause), Some(Err(call)));
        }
        // A healthy program always answers within the timeout. Otherwise a slow draw could break
        // the promise that a probe's result holds until a certain time.
        let takes = self.times.probe.sample(&mut self.stream);
        let waits = if let Some(Turn::After { wait, .. }) = probe.turn { wait } else { Duration::ZERO };
        let takes = (self.stretch(takes) + waits).min(probe.timeout);
        probe.began = now;
        self.push(now, now + takes, Pending::Probe(Requester { incarnation: asked, cause }, Box::new(probe)));
    }

    /// Lets the kubelet probe a container again from this time on.
    pub fn end_promise(&mut self, now: Time, at: Time, id: &ContainerId) {
        if let Some(container) = self.containers.get(id) {
            self.push(now, at, Pending::ProbesChanged(id.clone(), container.cause));
        }
    }

    /// A container as the receiver of requests, and the address of its pod.
    pub fn receiver(&self, id: &ContainerId) -> Option<(Answering<'_>, PodIp)> {
        let (container, sandbox) = (self.containers.get(id)?, self.sandboxes.get(&id.pod)?);
        let answering =
            Answering { pod: &sandbox.identity, container: &container.name, cpu_milli: container.cpu_milli };
        Some((answering, sandbox.ip))
    }

    /// Slows down the start-up of a process that has just begun and uses this much CPU.
    pub(super) fn compute_start_up(&mut self, now: Time, id: &ContainerId, life: &Life, cpu: &Level) {
        let (limit, request) = self.containers.get(id).map_or((None, 0), |it| (it.cpu_milli, it.cpu_request_milli));
        let stage = |span: Duration| {
            let (takes, demand_milli) = throttled(cpu, span, limit);
            (Stage { needs: self.stretch(span), takes: self.stretch(takes) }, demand_milli)
        };
        let (ready, demand_milli) = stage(life.ready_after);
        let alive = life.alive_after.filter(|after| *after < life.ready_after).map_or(ready, |after| stage(after).0);
        let Some(process) = self.containers.get_mut(id).and_then(|it| it.process.as_mut()) else { return };
        process.ready_at = now + ready.takes;
        process.computing = Some(Box::new(Computing { began: now, ready, alive, starts: 0 }));
        if demand_milli > 0 {
            let weight = request.max(LEAST_WEIGHT);
            let start_up = StartUp { container: id.clone(), left: ready.takes, demand_milli, weight };
            let ends = self.start_ups.begin(now, start_up);
            self.move_start_ups(ends);
        }
    }

    /// Sets when processes that share busy cores will be ready.
    pub(super) fn move_start_ups(&mut self, ends: Vec<(ContainerId, Time)>) {
        let starts = ends.len() as u32;
        for (id, at) in ends {
            let Some(process) = self.containers.get_mut(&id).and_then(|it| it.process.as_mut()) else { continue };
            let Some(computing) = &mut process.computing else { continue };
            computing.starts = computing.starts.max(starts);
            process.ready_at = at;
        }
    }

    /// The result of a probe. `None` if the program is too slow, so that the kubelet waits for the
    /// rest of the timeout.
    pub(super) fn end_probe(
        &mut self,
        now: Time,
        requester: Requester,
        probe: Probe,
        workloads: &Workloads,
    ) -> Option<Answer> {
        let times_out = probe.began + probe.timeout;
        let event = self.answer_probe(now, probe, workloads);
        let is_slow = matches!(event, ContainerEvent::Probed { hindrance: Some(Hindrance::SlowAnswer { .. }), .. });
        if is_slow && now < times_out {
            self.push(now, times_out, Pending::ProbeTimeout(requester, Box::new(event)));
            return None;
        }
        Some(requester.answer(event))
    }

    fn answer_probe(&self, now: Time, probe: Probe, workloads: &Workloads) -> ContainerEvent {
        let Probe { container, kind, timeout, is_request, turn, needs, are_needs_certain, result, began: _ } = probe;
        let (mut success, mut holds_until, mut hindrance) = self.health(now, &container, kind, result);
        let is_unready = || self.sandboxes.get(&container.pod).is_some_and(|it| workloads.is_unready(&it.identity));
        if kind == ProbeKind::Readiness && !workloads.unready.is_empty() && is_unready() {
            (success, holds_until, hindrance) = (false, Time::NEVER, None);
        }
        let script = self.containers.get(&container).and_then(|container| container.script.as_ref());
        let request = script.and_then(|script| script.commands.probe_requests[kind as usize].as_ref());
        let answer = request.map_or(Ok(false), |request| self.answer_kubelet(&container, request, workloads));
        if answer != Ok(false) {
            // Another container of the pod may still open the port, or write the file.
            holds_until = Time::ZERO;
        }
        if script.is_some_and(|script| script.unstartable_probes[kind as usize]) {
            hindrance = Some(Hindrance::ProbeCannotStart);
        } else if let Err(rejection) = answer {
            success = false;
            hindrance = Some(rejection.into());
        } else if success
            && is_request
            && let Some(takes) = self.behaviour(&container, workloads).and_then(Behaviour::probe_time)
            && takes > timeout
        {
            success = false;
            hindrance = Some(Hindrance::SlowAnswer { takes, timeout });
        }
        if let Some(turn) = turn.filter(|_| success) {
            hindrance = match turn {
                Turn::After { wait, ahead } => (wait > timeout).then_some(Hindrance::ProbeTimedOut { waiting: ahead }),
                Turn::Refused => Some(Hindrance::ProbeRefused),
            };
            // The next result depends on requests that have not arrived yet.
            (success, holds_until) = (hindrance.is_none(), Time::ZERO);
        }
        if let Some(needs) = needs {
            if !are_needs_certain {
                // The next result depends on other pods.
                holds_until = Time::ZERO;
            }
            if let Err(call) = needs
                && (success || self.is_waiting(&container))
            {
                (success, hindrance) = (false, Some(Hindrance::Needs(call)));
            }
        }
        ContainerEvent::Probed { container, probe: kind, success, holds_until, hindrance }
    }

    pub(super) fn behaviour<'w>(&self, id: &ContainerId, workloads: &'w Workloads) -> Option<&'w Behaviour> {
        let (answering, _) = self.receiver(id)?;
        Some(workloads.of(answering.pod).of_container(answering.container))
    }

    /// Whether the program passes a probe, the time until which that cannot change, and the
    /// hindrance without which it would pass.
    fn health(
        &self,
        now: Time,
        id: &ContainerId,
        kind: ProbeKind,
        result: Option<bool>,
    ) -> (bool, Time, Option<Hindrance>) {
        let running = self.containers.get(id).filter(|container| container.runs());
        let Some((container, process)) = running.and_then(|container| Some((container, container.process.as_ref()?)))
        else {
            return (false, Time::NEVER, None);
        };
        let age = now.since(process.script_began);
        let (mut passes, mut until) =
            container.script.as_ref().map_or((true, Duration::MAX), |script| script.probe(kind, age));
        if kind == ProbeKind::Readiness
            && let Some(from) = process.stopping.as_ref().and_then(|it| it.unready_from)
        {
            (passes, until) = if age < from { (passes, until.min(from)) } else { (false, Duration::MAX) };
        }
        if let Some(result) = result {
            passes = result;
            until = Duration::ZERO;
        }
        let once_ready =
            (passes, process.end.map_or(Time::NEVER, |(at, ..)| at).min(process.script_began + until), None);
        let Some(Computing { began, ready, alive, starts }) = process.computing.as_deref() else {
            let from = if kind == ProbeKind::Readiness { process.ready_at } else { process.alive_at() };
            return if now < from { (false, from, None) } else { once_ready };
        };
        let Stage { needs, takes } = *if kind == ProbeKind::Readiness { ready } else { alive };
        // Busy cores slow down all of a start-up alike.
        let from = *began + process.ready_at.since(*began).scale(takes.nanos(), ready.takes.nanos().max(1));
        if now >= from {
            once_ready
        } else if now < *began + needs {
            (false, *began + needs, None)
        } else if now < *began + takes {
            let limit_milli = container.cpu_milli.unwrap_or_default();
            (false, *began + takes, Some(Hindrance::CpuLimit { limit_milli, needs, takes }))
        } else {
            // The start-up ends earlier if another container exits.
            (false, Time::ZERO, Some(Hindrance::BusyNode { starts: *starts }))
        }
    }
}
