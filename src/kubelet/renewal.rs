//! Lets the engine carry a renewal of the Lease without a message (`engine/run/renewals.rs`).
//!
//! If [`Kubelet::plain_renewal`] finds one, the engine may call [`Kubelet::withhold_renewal`]
//! instead of waking the kubelet. Before the timeout, it must then call either
//! [`Kubelet::send_withheld_renewal`] or [`Kubelet::renewal_counted`].

use super::heartbeat::LeaseCall;
use super::shutdown::Shutdown;
use super::{Kubelet, Token};
use crate::base::{Duration, Time};
use crate::objects::Key;
use crate::wire::{Actor, Conn, Outbox};

/// A renewal that is under way without a message.
pub struct Renewal<'a> {
    pub conn: Conn,
    pub key: &'a Key,
    pub node: &'a str,
    /// The size of the Lease in bytes.
    pub size: u32,
    pub renew_time: Time,
    /// When the kubelet gives up waiting for the answer.
    pub timeout: Time,
}

/// What a renewal needs to know about the other parts of its kubelet. In a large cluster, reading
/// the parts themselves would miss the processor's cache a dozen times.
#[derive(Default)]
pub(super) struct Rest {
    pub deadline: Time,
    /// Whether a part looks at its progress in every step, and not only at its deadline.
    polls: bool,
    /// The state of the session for heartbeats.
    conn: Option<Conn>,
    has_requests: bool,
    timeout: Duration,
}

impl Kubelet {
    /// Must be called after every change of a session or of a part other than the heartbeat.
    pub(super) fn summarise(&mut self) {
        let Some(active) = &mut self.active else { return };
        let shutdown = active.shutdown.as_ref().map_or(Time::NEVER, Shutdown::deadline);
        let sessions = self.session.deadline().min(self.heartbeats.deadline());
        active.rest = Rest {
            deadline: sessions.min(active.pods.deadline()).min(active.evictions.deadline()).min(shutdown),
            polls: active.shutdown.is_some() || active.pods.is_preempting(),
            conn: self.heartbeats.connection(),
            has_requests: self.heartbeats.pending() > 0,
            timeout: self.heartbeats.timeout(),
        };
    }

    /// Whether a step without an input would do nothing.
    pub fn is_idle(&self, now: Time) -> bool {
        self.deadline() > now && self.active.as_ref().is_some_and(|active| !active.rest.polls)
    }

    /// If a wake-up would do nothing but repeat a successful renewal: its connection and the time
    /// of its timeout.
    pub fn plain_renewal(&self, now: Time) -> Option<(Conn, Time)> {
        let active = self.active.as_ref()?;
        let rest = &active.rest;
        let is_plain = active.heartbeat.only_renews(now) && !rest.polls && !rest.has_requests && rest.deadline > now;
        Some((rest.conn.filter(|_| is_plain)?, now + rest.timeout))
    }

    /// Begins the renewal, but sends no message.
    pub fn withhold_renewal(&mut self, now: Time) {
        if let Some(active) = &mut self.active {
            active.heartbeat.withhold(now, active.rest.timeout);
        }
    }

    /// Returns `None` if the connection has been lost.
    pub fn withheld_renewal(&self) -> Option<Renewal<'_>> {
        let active = self.active.as_ref()?;
        active.heartbeat.withheld(active.rest.conn?)
    }

    /// Writes the request as it would have been written when the renewal began.
    pub fn send_withheld_renewal(&mut self, out: &mut Outbox) {
        if let Some((sent, update)) = self.active.as_mut().and_then(|active| active.heartbeat.release()) {
            self.heartbeats.send(sent, 0, update, Token::Lease(LeaseCall::Update), out);
            self.summarise();
        }
    }

    /// The withheld renewal has succeeded. The stored Lease has kept its revision.
    pub fn renewal_counted(&mut self, now: Time) {
        if let Some(active) = &mut self.active {
            active.heartbeat.plan_renewal(now);
        }
    }
}
