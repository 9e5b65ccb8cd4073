//! The part of a kubelet in the routine of its node's heartbeats (`engine/run/quiet/` of the
//! simulator). While they sleep, it sends no renewal of its Lease, and no status that repeats the
//! last one. All else goes on.

use clustersim_base::{Name, Time};
use clustersim_protocol::wire::{Actor, Conn};

use super::heartbeat::{Rhythm, Sizes};
use super::shutdown::Shutdown;
use super::{Active, Kubelet};

/// What heartbeats need to know about the other parts of their kubelet. In a large cluster, reading
/// the parts themselves would miss the processor's cache a dozen times.
#[derive(Clone, Default)]
pub(super) struct Rest {
    pub deadline: Time,
    /// Whether a part looks at its progress in every step, and not only at its deadline.
    polls: bool,
    /// The connection for heartbeats, if it is open.
    conn: Option<Conn>,
    /// The connection on which the heartbeats have fallen asleep.
    asleep_on: Option<Conn>,
}

impl Kubelet {
    /// Must be called after every change of a session or of a part other than the heartbeat.
    pub(super) fn summarise(&mut self) {
        let Some(active) = &mut self.active else { return };
        let shutdown = active.shutdown.as_deref().map_or(Time::NEVER, Shutdown::deadline);
        let sessions = self.session.deadline().min(self.heartbeats.deadline());
        active.rest.deadline = sessions.min(active.pods.deadline()).min(active.evictions.deadline()).min(shutdown);
        active.rest.polls = active.shutdown.is_some() || active.pods.is_preempting();
        active.rest.conn = self.heartbeats.connection();
    }

    /// Ends a step whose input has only concerned the API session, such as a bookmark.
    /// Returns false if other parts may have something to do.
    pub(super) fn session_stepped(&mut self, now: Time) -> bool {
        let is_idle = self.deadline() > now;
        let Some(active) = self.active.as_mut().filter(|active| is_idle && !active.rest.polls) else { return false };
        active.rest.deadline = active.rest.deadline.min(self.session.deadline());
        active.rest.deadline > now
    }

    fn active(&mut self) -> &mut Active {
        self.active.as_mut().expect("a kubelet that sends heartbeats has started up")
    }

    /// The name of the node.
    pub fn name(&self) -> &Name {
        self.active.as_ref().map_or(&self.shape.name, |active| active.heartbeat.name())
    }

    /// The connection for heartbeats, if a wake-up would only repeat a successful renewal.
    pub fn plain_renewal(&self, now: Time) -> Option<Conn> {
        let active = self.active.as_ref().filter(|active| !active.rest.polls && active.rest.deadline > now)?;
        active.rest.conn.filter(|_| active.heartbeat.is_only_renewal_due(now))
    }

    /// Leaves out the renewal that is due, and all later heartbeats.
    pub fn sleep(&mut self) -> (Rhythm, Sizes) {
        let active = self.active();
        active.rest.asleep_on = active.rest.conn;
        active.heartbeat.sleep()
    }

    /// Whether the heartbeats sleep, although they would now do more than succeed.
    pub fn must_wake(&self) -> bool {
        let Some(Active { rest, .. }) = self.active.as_ref() else { return false };
        rest.asleep_on.is_some() && (rest.polls || rest.asleep_on != rest.conn)
    }

    /// Goes on with the renewal at `next`. The deadline changes.
    pub fn wake_up(&mut self, now: Time, next: Time) {
        self.skip_statuses(now);
        let active = self.active();
        active.rest.asleep_on = None;
        active.heartbeat.wake_up(next);
    }

    /// Accounts for the statuses that a sleeping kubelet has not sent before `now`.
    pub(super) fn skip_statuses(&mut self, now: Time) {
        if let Some(active) = self.active.as_mut().filter(|active| active.rest.asleep_on.is_some()) {
            active.heartbeat.skip_statuses(now, &self.config);
        }
    }

    /// The number of statuses that were left out in this sleep, and when the kubelet has last sent
    /// one, or would have.
    pub fn skipped_statuses(&mut self, now: Time) -> (u64, Time) {
        self.skip_statuses(now);
        self.active().heartbeat.skipped_statuses()
    }
}
