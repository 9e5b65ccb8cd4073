//! The operations that wait in a container runtime while its disk or its daemon is paused.
//! Containers keep running, because their parents are shims and not the daemon.
//!
//! If the disk is paused, only operations that write to it wait. If the daemon is paused (SIGSTOP),
//! it does nothing at all. Requests wait in its socket, and so do the exits that the shims report.
//! When the pause ends, each operation takes the time that it had left. Requests of a kubelet that
//! has stopped in the meantime are dropped, because its connection is gone.
//!
//! Not modelled: layers are still unpacked during a pause, and a daemon that all machines share
//! (`profile`) keeps working. Their results are reported after the pause.

use clustersim_base::{Incarnation, Time};
use clustersim_protocol::wire::container::{ContainerId, ContainerOp};

use super::{Answer, ContainerEngine, KILLED, Pending, Requester};
use crate::models::registry::Registry;

/// The pauses of a container runtime, and everything that waits for their end.
#[derive(Clone, Default)]
pub(super) struct PauseState {
    stalled: bool,
    paused: bool,
    paused_at: Time,
    /// Operations in progress: when each would have been done, and when its wait began.
    held: Vec<(Time, Time, Pending)>,
    /// Requests that the daemon has not read yet.
    unread: Vec<(Requester, ContainerOp)>,
    /// Events that the daemon has not reported yet.
    unreported: Vec<Answer>,
}

impl PauseState {
    /// Whether this operation must wait for the end of a pause.
    pub fn must_wait(&self, pending: &Pending) -> bool {
        (self.stalled && pending.is_written()) || (self.paused && pending.is_done_by_daemon())
    }

    pub fn hold(&mut self, at: Time, since: Time, pending: Pending) {
        self.held.push((at, since, pending));
    }

    /// Keeps a request that a paused daemon cannot read; returns whether it did. Probes and
    /// readings of the memory are exempt, because the kubelet makes them itself. It does not send
    /// `exec` probes to a daemon that is silent.
    pub fn intercepts(&mut self, requester: Requester, op: &ContainerOp) -> bool {
        let unread = self.paused && !matches!(op, ContainerOp::Probe { .. } | ContainerOp::Usage);
        if unread {
            self.unread.push((requester, op.clone()));
        }
        unread
    }

    /// Power is lost. All waiting operations are gone, and the daemon is no longer paused when it
    /// starts again. The disk may still be.
    pub fn reset(&mut self) {
        *self = PauseState { stalled: self.stalled, ..PauseState::default() };
    }
}

impl ContainerEngine {
    /// The machine's disk is paused. Operations that write to it wait; containers keep running.
    pub fn stall(&mut self, now: Time) {
        self.pause.stalled = true;
        self.hold(now);
    }

    /// The disk works again. Waiting operations take the time that they had left.
    pub fn end_stall(&mut self, now: Time) {
        self.pause.stalled = false;
        self.release(now);
    }

    pub fn is_paused(&self) -> bool {
        self.pause.paused
    }

    /// Pauses the daemon. Processes still end by themselves, but the daemon doesn't kill those
    /// whose grace period is over.
    pub fn pause(&mut self, now: Time) {
        self.pause.paused = true;
        self.pause.paused_at = self.frozen.unwrap_or(now);
        self.hold(now);
        for (id, itself) in self.to_be_killed() {
            let process = self
                .containers
                .get_mut(&id)
                .and_then(|container| container.process.as_mut())
                .expect("the container is running");
            let (at, _, number) = process.end.take().expect("a process that will be killed has a planned end");
            self.pending.remove(&(at, number));
            let (at, code) = itself;
            self.end_at(&id, at, code);
        }
    }

    /// Resumes the daemon. It first continues its operations in progress, then kills the processes
    /// whose grace period is over, then reads the waiting requests of kubelet incarnation `asks`.
    /// Returns the events that it held back, which come before the results of all these.
    pub fn resume(&mut self, now: Time, asks: Option<Incarnation>, registry: &mut Registry) -> Vec<Answer> {
        let due = self.containers.iter().filter(|(_, container)| container.runs());
        let due = due.filter_map(|(id, container)| Some((id.clone(), container.process.as_ref()?.kill.as_ref()?.due)));
        for (id, due) in due.collect::<Vec<_>>() {
            self.end_at(&id, due.max(now), KILLED);
        }
        self.pause.paused = false;
        let since = self.pause.paused_at;
        let paused_for = self.frozen.unwrap_or(now).since(since);
        self.delay_workers(since, paused_for);
        self.release(now);
        for (requester, op) in std::mem::take(&mut self.pause.unread) {
            if asks == Some(requester.incarnation) {
                self.request(now, requester.incarnation, requester.cause, op, registry);
            }
        }
        std::mem::take(&mut self.pause.unreported)
    }

    /// Holds back an event that a paused daemon cannot report.
    pub fn keep_untold(&mut self, answer: Answer) {
        self.pause.unreported.push(answer);
    }

    /// The processes that will be killed because their grace period is over, and when each would
    /// end without the kill.
    fn to_be_killed(&self) -> Vec<(ContainerId, (Time, i32))> {
        let running = self.containers.iter().filter(|(_, container)| container.runs());
        let killed = running.filter_map(|(id, container)| {
            let process = container.process.as_ref()?;
            let (kill, (end, ..)) = (process.kill.as_ref()?, process.end?);
            (end >= kill.due).then(|| (id.clone(), kill.itself))
        });
        killed.collect()
    }

    fn hold(&mut self, now: Time) {
        // On a frozen machine, the wait began when the machine was frozen.
        let since = self.frozen.unwrap_or(now);
        let pause = &mut self.pause;
        let (held, others) =
            std::mem::take(&mut self.pending).into_iter().partition(|(_, pending)| pause.must_wait(pending));
        self.pending = others;
        let held: clustersim_base::SortedMap<(Time, u64), Pending> = held;
        pause.held.extend(held.into_iter().map(|((at, _), pending)| (at, since, pending)));
    }

    fn release(&mut self, now: Time) {
        // If the machine is frozen, `thaw` adds the remaining time later.
        let until = self.frozen.unwrap_or(now);
        for (at, since, pending) in std::mem::take(&mut self.pause.held) {
            self.push(until, at + until.since(since), pending);
        }
    }
}

impl Pending {
    /// Whether the daemon writes to its disk for this operation.
    fn is_written(&self) -> bool {
        match self {
            Pending::RunSandbox(..)
            | Pending::Create(..)
            | Pending::Start(..)
            | Pending::Remove(..)
            | Pending::StopSandbox(..) => true,
            Pending::List(_)
            | Pending::Reply(..)
            | Pending::Probe(..)
            | Pending::ProbeTimeout(..)
            | Pending::Usage(_)
            | Pending::Alarm(_)
            | Pending::Resize(..)
            | Pending::Hook(..)
            | Pending::ProbesChanged(..)
            | Pending::End(_)
            | Pending::NotRunning(..) => false,
        }
    }

    /// Whether the daemon carries out this operation.
    fn is_done_by_daemon(&self) -> bool {
        !matches!(
            self,
            Pending::Probe(..)
                | Pending::ProbeTimeout(..)
                | Pending::Usage(_)
                | Pending::Alarm(_)
                | Pending::ProbesChanged(..)
                | Pending::End(_)
        )
    }
}
