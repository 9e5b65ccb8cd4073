//! Lets the engine count heartbeats instead of simulating them (`engine/run/heartbeats.rs`).
//!
//! If [`Kubelet::plain_heartbeat`] finds one, the engine may take it over instead of waking the
//! kubelet:
//! - After [`Kubelet::leave_renewals`], the kubelet sends no renewals until
//!   [`Kubelet::resume_renewals`] or [`Kubelet::send_renewal`].
//! - [`Kubelet::withhold_status`] must be followed by [`Kubelet::status_counted`] or
//!   [`Kubelet::send_withheld_status`] before the request would time out.

use clustersim_base::{Name, Time};
use clustersim_objects::Stored;
use clustersim_protocol::wire::{Actor, Conn, Outbox};

use super::heartbeat::{LeaseCall, Rhythm};
use super::shutdown::Shutdown;
use super::{Active, Kubelet, Token};

/// The kinds of heartbeats.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Beat {
    /// A renewal of the Lease.
    Renewal,
    /// A node status in which only the times are new.
    Status,
}

/// What heartbeats need to know about the other parts of their kubelet. In a large cluster, reading
/// the parts themselves would miss the processor's cache a dozen times.
#[derive(Clone, Default)]
pub(super) struct Rest {
    pub deadline: Time,
    /// Whether a part looks at its progress in every step, and not only at its deadline.
    polls: bool,
    /// The connection for heartbeats, if it is open.
    conn: Option<Conn>,
    /// The connection on which the renewals were left to the engine, and the one on which a status
    /// is withheld.
    renewals_left_on: Option<Conn>,
    status_withheld_on: Option<Conn>,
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

    /// If a wake-up would do nothing but repeat a successful heartbeat: its kind and connection.
    pub fn plain_heartbeat(&self, now: Time) -> Option<(Beat, Conn)> {
        let active = self.active.as_ref().filter(|active| !active.rest.polls && active.rest.deadline > now)?;
        let is_plain = |beat: &Beat| *beat == Beat::Renewal || !active.runtime.status_may_change(now);
        active.heartbeat.only_due(now).filter(is_plain).zip(active.rest.conn)
    }

    /// Leaves the renewal that is due, and all later ones, to the caller. Returns their rhythm, and
    /// the size of the Lease with its key.
    pub fn leave_renewals(&mut self) -> (Rhythm, u32) {
        let active = self.active();
        active.rest.renewals_left_on = active.rest.conn;
        active.heartbeat.leave_renewals()
    }

    pub fn has_left_renewals(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.rest.renewals_left_on.is_some())
    }

    /// Whether the kubelet has left its renewals, and they would now do more than renew the Lease.
    pub fn needs_renewals(&self) -> bool {
        let Some(Active { rest, .. }) = self.active.as_ref() else { return false };
        rest.renewals_left_on.is_some() && (rest.polls || rest.renewals_left_on != rest.conn)
    }

    /// Takes the renewals back. The next one is due at `next`.
    pub fn resume_renewals(&mut self, next: Time) {
        let active = self.active();
        active.rest.renewals_left_on = None;
        active.heartbeat.resume_renewals(next);
    }

    /// Takes the renewals back, and writes the request as it would have been written at `sent`.
    /// Writes nothing if the connection has been lost.
    pub fn send_renewal(&mut self, sent: Time, out: &mut Outbox) {
        let Active { rest, heartbeat, .. } = self.active();
        if rest.renewals_left_on.take() == rest.conn {
            let update = heartbeat.renewal_at(sent);
            self.heartbeats.send(sent, 0, update, Token::Lease(LeaseCall::Update), out);
            self.summarise();
        }
    }

    /// Begins the status pass that is due, but sends no request.
    pub fn withhold_status(&mut self, now: Time) {
        let period = self.config.node_status_report_frequency;
        let active = self.active();
        active.rest.status_withheld_on = active.rest.conn;
        active.heartbeat.withhold_status(now, period);
    }

    pub fn withholds_status(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.rest.status_withheld_on.is_some())
    }

    /// The connection of the withheld status, its Node, and the size of that with its key. `None`
    /// if its answer would do more than plan the next one.
    pub fn withheld_status(&self) -> Option<(Conn, &Stored, u32)> {
        let Active { rest, heartbeat, .. } = self.active.as_ref()?;
        let conn = rest.status_withheld_on.filter(|conn| rest.conn == Some(*conn) && !rest.polls)?;
        heartbeat.withheld_status().map(|(node, bytes)| (conn, node, bytes))
    }

    /// The withheld status has succeeded. The stored Node has kept its revision.
    pub fn status_counted(&mut self) {
        let period = self.config.node_status_update_frequency;
        let active = self.active();
        active.rest.status_withheld_on = None;
        active.heartbeat.status_counted(period);
    }

    /// Writes the request as it would have been written when the pass began. Writes nothing if the
    /// connection has been lost.
    pub fn send_withheld_status(&mut self, out: &mut Outbox) {
        let Active { rest, heartbeat, .. } = self.active();
        if rest.status_withheld_on.take() == rest.conn {
            let (sent, patch) = heartbeat.release_status();
            self.heartbeats.send(sent, 0, patch, Token::NodeStatus, out);
            self.summarise();
        }
    }
}
