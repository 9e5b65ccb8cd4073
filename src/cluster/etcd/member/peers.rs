//! The connections to the other members. Each member dials a connection for the messages that it
//! sends (etcd `server/etcdserver/api/rafthttp`). Messages without an open connection are dropped,
//! which Raft allows.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::{Address, Conn, KeepAlive, Member, Message, Outbox, raft};

use super::Running;

/// The pause before a lost connection is dialled again (etcd `rafthttp/stream.go`,
/// `DialRetryFrequency`: 10 per second).
const REDIAL: Duration = Duration::from_millis(100);
/// Maximum number of messages that wait for a connection (etcd `rafthttp/stream.go`,
/// `streamBufSize`). After a member was frozen, its peers have already dialled new connections, and
/// it uses them at once. Until then, its messages wait in the streams.
const WAITING_MAX: usize = 4096;

/// The connection to one member.
#[derive(Clone)]
pub(super) struct PeerLink {
    member: Member,
    state: State,
    /// Messages to send when the connection opens.
    waiting: Vec<raft::Message>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Dialling(Conn),
    Open(Conn),
    /// Too many bytes are unsent. New messages are dropped.
    Blocked(Conn),
    /// `refused` means that the last dial failed. There is no further dial before `redial_at`.
    Lost {
        redial_at: Time,
        refused: bool,
    },
}

impl PeerLink {
    pub fn new(member: Member) -> PeerLink {
        PeerLink { member, state: State::Lost { redial_at: Time::ZERO, refused: true }, waiting: Vec::new() }
    }

    pub fn dial(&mut self, out: &mut Outbox) {
        self.state = State::Dialling(out.dial(Address::Etcd(self.member), KeepAlive::ETCD_PEER));
    }

    pub fn member(&self) -> Member {
        self.member
    }

    pub fn is_open_to(&self, member: Member) -> bool {
        self.member == member && matches!(self.state, State::Open(_) | State::Blocked(_))
    }

    pub fn deadline(&self) -> Time {
        match self.state {
            State::Lost { redial_at, .. } => redial_at,
            _ => Time::NEVER,
        }
    }

    fn conn(&self) -> Option<Conn> {
        match self.state {
            State::Dialling(conn) | State::Open(conn) | State::Blocked(conn) => Some(conn),
            State::Lost { .. } => None,
        }
    }
}

impl Running {
    /// Handles messages that Raft must not see; returns whether this was one. A message from a
    /// removed member is answered with `Gone`, and a `Gone` ends this member. For an unknown
    /// member, this opens a connection for the responses; the change that added it has not been
    /// applied here yet.
    #[inline]
    pub(super) fn handle_outside_raft(&mut self, conn: Conn, message: &raft::Message, out: &mut Outbox) -> bool {
        let is_ordinary = self.raft.configuration().removed.is_empty()
            && !matches!(message.body, raft::Body::Gone)
            && self.links.iter().any(|link| link.member == message.from);
        !is_ordinary && self.handle_changed_membership(conn, message, out)
    }

    #[cold]
    fn handle_changed_membership(&mut self, conn: Conn, message: &raft::Message, out: &mut Outbox) -> bool {
        let from = message.from;
        if matches!(message.body, raft::Body::Gone) {
            self.leave(out);
            return true;
        }
        if self.raft.configuration().removed.contains(&from) {
            let gone = raft::Message { from: self.me, to: from, term: self.raft.term(), body: raft::Body::Gone };
            out.write(conn, Message::Raft(Box::new(gone)));
            return true;
        }
        if self.links.iter().all(|link| link.member() != from) {
            let mut link = PeerLink::new(from);
            link.dial(out);
            self.links.push(link);
        }
        false
    }

    fn link(&mut self, conn: Conn) -> Option<&mut PeerLink> {
        self.links.iter_mut().find(|link| link.conn() == Some(conn))
    }

    pub(super) fn link_opened(&mut self, conn: Conn, out: &mut Outbox) {
        if let Some(link) = self.link(conn) {
            link.state = State::Open(conn);
            for message in std::mem::take(&mut link.waiting) {
                out.write(conn, Message::Raft(Box::new(message)));
            }
        }
    }

    pub(super) fn link_lost(&mut self, conn: Conn) {
        let redial_at = self.now + REDIAL;
        if let Some(link) = self.link(conn) {
            let refused = matches!(link.state, State::Dialling(_));
            link.state = State::Lost { redial_at, refused };
            link.waiting.clear();
            let member = link.member;
            self.raft.report_unreachable(member);
        }
    }

    /// While Raft sleeps, a member that has refused a connection stays down.
    pub(super) fn redial_due(&self) -> Time {
        let rests = |link: &PeerLink| self.raft.is_asleep() && matches!(link.state, State::Lost { refused: true, .. });
        self.links.iter().filter(|link| !rests(link)).map(PeerLink::deadline).min().unwrap_or(Time::NEVER)
    }

    pub(super) fn redial(&mut self, out: &mut Outbox) {
        for link in self.links.iter_mut().filter(|link| link.deadline() <= self.now) {
            link.dial(out);
        }
    }

    /// Handles back-pressure. On a connection to a member, messages are dropped until it is
    /// writable again. On a client's connection, its watches start to lag.
    pub(super) fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        match self.link(conn) {
            Some(link) => link.state = if blocked { State::Blocked(conn) } else { State::Open(conn) },
            None => self.watchers.set_blocked(conn, blocked),
        }
    }

    /// Sends a message over the open connection. If the connection was just lost, this dials again
    /// at once, and messages wait for the new connection, as in rafthttp's streams.
    #[inline]
    pub(super) fn send(&mut self, message: raft::Message, out: &mut Outbox) {
        match self.open_link(message.to) {
            Some(conn) => out.write(conn, Message::Raft(Box::new(message))),
            None => self.send_without_open_link(message, out),
        }
    }

    #[inline(never)]
    fn send_without_open_link(&mut self, message: raft::Message, out: &mut Outbox) {
        let to = message.to;
        let Some(link) = self.links.iter_mut().find(|link| link.member == to) else {
            return self.raft.report_unreachable(to);
        };
        if let State::Lost { refused: false, .. } = link.state {
            link.dial(out);
        }
        match link.state {
            State::Dialling(_) if link.waiting.len() < WAITING_MAX => link.waiting.push(message),
            _ => self.raft.report_unreachable(to),
        }
    }

    /// The open connection to a member, if there is one that is not blocked.
    pub(super) fn open_link(&self, to: Member) -> Option<Conn> {
        match self.links.iter().find(|link| link.member == to)?.state {
            State::Open(conn) => Some(conn),
            _ => None,
        }
    }
}
