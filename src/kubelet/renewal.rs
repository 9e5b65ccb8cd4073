//! Lets the engine carry a renewal of the Lease without a message (`engine/run/renewals.rs`).
//!
//! If [`Kubelet::plain_renewal`] finds one, the engine may call [`Kubelet::withhold_renewal`]
//! instead of waking the kubelet. Before the timeout, it must then call either
//! [`Kubelet::send_withheld_renewal`] or [`Kubelet::renewal_counted`].

use super::heartbeat::LeaseCall;
use super::{Active, Kubelet, Token};
use crate::base::Time;
use crate::objects::Key;
use crate::wire::{Actor, Conn, Outbox};

/// A renewal that is under way without a message.
pub struct Renewal<'a> {
    pub conn: Conn,
    pub key: &'a Key,
    /// The size of the Lease in bytes.
    pub size: u32,
    pub renew_time: Time,
    /// When the kubelet gives up waiting for the answer.
    pub timeout: Time,
}

impl Active {
    /// Whether a part looks at its progress in every step, and not only at its deadline.
    fn polls(&self) -> bool {
        self.shutdown.is_some() || self.pods.is_preempting()
    }
}

impl Kubelet {
    /// Whether a step without an input would do nothing.
    pub fn is_idle(&self, now: Time) -> bool {
        self.deadline() > now && self.active.as_ref().is_some_and(|active| !active.polls())
    }

    /// If a wake-up would do nothing but repeat a successful renewal: its connection and the time
    /// of its timeout.
    pub fn plain_renewal(&self, now: Time) -> Option<(Conn, Time)> {
        let active = self.active.as_ref()?;
        let is_plain = active.heartbeat.only_renews(now)
            && !active.polls()
            && self.heartbeats.pending() == 0
            && self.deadline_without_heartbeats(active) > now;
        Some((self.heartbeats.connection().filter(|_| is_plain)?, now + self.heartbeats.timeout()))
    }

    /// Begins the renewal, but sends no message.
    pub fn withhold_renewal(&mut self, now: Time) {
        if let Some(active) = &mut self.active {
            active.heartbeat.withhold(now, self.heartbeats.timeout());
        }
    }

    /// Returns `None` if the connection has been lost.
    pub fn withheld_renewal(&self) -> Option<Renewal<'_>> {
        self.active.as_ref()?.heartbeat.withheld(self.heartbeats.connection()?)
    }

    /// Writes the request as it would have been written when the renewal began.
    pub fn send_withheld_renewal(&mut self, out: &mut Outbox) {
        if let Some((sent, update)) = self.active.as_mut().and_then(|active| active.heartbeat.release()) {
            self.heartbeats.send(sent, 0, update, Token::Lease(LeaseCall::Update), out);
        }
    }

    /// The withheld renewal has succeeded. The stored Lease has kept its revision.
    pub fn renewal_counted(&mut self, now: Time) {
        if let Some(active) = &mut self.active {
            active.heartbeat.plan_renewal(now, &self.config);
        }
    }
}
