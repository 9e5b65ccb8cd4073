//! The heartbeats of nodes that wait for their turn.
//!
//! A light heartbeat on an undisturbed connection has no latency of its own. It leaves its kubelet
//! at the next *turn*, together with the heartbeats of other nodes. Renewals of Leases and node
//! statuses have alternate turns. A turn waits until no message and no disk sync is under way in
//! the control plane, but not beyond the time of the next turn. In a quiet control plane, all its
//! events then happen within a nanosecond, and no other request notices them.
//!
//! Heartbeats of nodes (Lease renewals, and statuses in which only the times are new) have the
//! cause `Cause::HEARTBEAT`. Nothing waits for them, and they take no draws from streams that
//! others use. So one more heartbeat rarely changes more than revisions
//! (`tests/suite/heartbeats.rs`). `tests/suite/exact.rs` names the exceptions.

use clustersim_base::{Cause, Duration, Order, SortedMap, Time};
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::{Address, Conn, Message, NodeId};

use super::event::{Event, Queue, QueuedEvent};
use super::host::Host;
use super::{Actors, Engine};

/// The number of turns of each kind in the shortest period or timeout of heartbeats. With the
/// kubelet's defaults, a heartbeat waits 125 ms on average. Our choice.
const TURNS_PER_PERIOD: u64 = 40;

/// The number of a turn. Even ones are for renewals, odd ones for statuses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TurnId(pub u64);

/// The kinds of heartbeats.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Beat {
    /// A renewal of the Lease.
    Renewal,
    /// A node status in which only the times are new.
    Status,
}

impl Beat {
    /// The kind of heartbeat that a kubelet's request with [`Cause::HEARTBEAT`] is, if any.
    pub(super) fn of(message: &Message) -> Option<Beat> {
        let Message::ApiRequest(request) = message else { return None };
        match request.verb {
            Verb::Update { .. } => Some(Beat::Renewal),
            Verb::Patch { .. } => Some(Beat::Status),
            _ => None,
        }
    }
}

type Request = (NodeId, Conn, Message);

/// The times of the turns, and the heartbeats that wait for each.
#[derive(Clone)]
pub struct Gate {
    /// The time of turn 0.
    origin: Time,
    /// The time between a turn and the next one, which is of the other kind.
    step: Duration,
    /// Each of these turns has an event in the queue.
    turns: SortedMap<TurnId, Vec<Request>>,
}

impl Gate {
    pub fn new(start: Time, config: &clustersim_kubelet::Config) -> Gate {
        let shortest = config.node_status_update_frequency.min(config.lease_interval());
        let step = shortest.scale(1, 2 * TURNS_PER_PERIOD).max(Duration::from_micros(1));
        // Raft's ticks and the samples are at round times.
        Gate { origin: start + step.scale(263, 1000), step, turns: SortedMap::new() }
    }

    /// The first turn of this kind after `sent`.
    fn turn_after(&self, sent: Time, beat: Beat) -> TurnId {
        let next = if sent < self.origin { 0 } else { sent.since(self.origin).nanos() / self.step.nanos() + 1 };
        TurnId(match beat {
            Beat::Renewal => next + (next & 1),
            Beat::Status => next | 1,
        })
    }

    /// When a heartbeat that is sent at this time reaches an idle control plane.
    pub(super) fn arrival(&self, sent: Time, beat: Beat) -> Time {
        self.origin + self.step * self.turn_after(sent, beat).0
    }

    /// The last instant at which a turn may take place.
    fn end_of(&self, turn: TurnId) -> Time {
        Time::from_nanos((self.origin + self.step * (turn.0 + 1)).nanos() - 1)
    }

    /// Lets a heartbeat wait for its turn.
    pub(super) fn join(&mut self, sent: Time, beat: Beat, request: Request, queue: &mut Queue) {
        let (turn, at) = (self.turn_after(sent, beat), self.arrival(sent, beat));
        let requests = self.turns.entry(turn).or_default();
        if requests.is_empty() {
            queue_turn(queue, turn, at);
        }
        requests.push(request);
    }
}

fn queue_turn(queue: &mut Queue, turn: TurnId, at: Time) {
    queue.push(at, QueuedEvent::any(Event::Heartbeats(turn), Cause::HEARTBEAT));
}

impl<A: Actors, H: Host> Engine<A, H> {
    /// The time of a turn has come, or the end of what it has waited for.
    #[inline(never)]
    pub(super) fn take_turn(&mut self, turn: TurnId) {
        let (now, end) = (self.now, self.gate.end_of(turn));
        // A turn is the last event of its instant, so that it doesn't matter when it was queued.
        if self.queue.next_time() == Some(now) {
            return queue_turn(&mut self.queue, turn, now);
        }
        let busy_until = self.host.control_plane_busy_until();
        if busy_until >= now && now < end {
            return queue_turn(&mut self.queue, turn, end.min(busy_until + Duration::from_nanos(1)));
        }
        let mut requests = self.gate.turns.remove(&turn).unwrap_or_default();
        requests.order_by_key(|(node, ..)| *node);
        for (node, conn, request) in requests {
            self.host.write(now, Address::Kubelet(node), conn, Cause::HEARTBEAT, request, &mut self.queue);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_waits_for_the_next_turn_of_its_kind() {
        let gate = Gate::new(Time::ZERO, &clustersim_kubelet::Config::default());
        let sent = [(0, Beat::Renewal), (0, Beat::Status), (32_874, Beat::Renewal), (32_875, Beat::Renewal)];
        let times = sent.map(|(micros, beat)| gate.arrival(Time::ZERO + Duration::from_micros(micros), beat));
        assert_eq!(times.map(|at| at.nanos() / 1000), [32_875, 157_875, 32_875, 282_875]);
        assert_eq!(gate.end_of(TurnId(0)).nanos(), 157_874_999);
    }
}
