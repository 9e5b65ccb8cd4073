//! What happens to connections whose peer does not answer: keep-alives and TCP give up after a
//! while, and everything that was written meanwhile arrives when TCP retransmits it.

use clustersim_base::{Cause, Duration, Order, Time};
use clustersim_protocol::wire::{Address, CloseReason, Conn, Input, MachineId, Message};

use super::connections::{EndState, Side};
use super::network::HEALTH_CHECK;
use crate::engine::Queue;
use crate::engine::run::event::{Event, HostEvent, push};
use crate::host::sim::SimHost;
use crate::host::sim::nodes::holds::Hold;
use crate::models::network::{RETRANSMISSION, next_retransmission};

/// When TCP retransmits data that was written at `since` into a link that works again from `now`
/// on.
fn retransmitted(since: Time, now: Time) -> Time {
    next_retransmission(since.min(now), now, RETRANSMISSION)
}

impl SimHost {
    /// Queues keep-alive checks for the ends of a connection that may have a silent peer.
    pub(in crate::host) fn queue_keep_alives(&mut self, now: Time, conn: Conn, queue: &mut Queue) {
        let Some(connection) = self.connections.get(conn) else { return };
        let mut checks = Vec::new();
        for (side, end) in connection.ends.iter_mut().enumerate() {
            if end.state == EndState::Open && !end.checking && !matches!(end.address, Address::Pod(_)) {
                end.checking = true;
                checks.push((side, end.begin_silence(now).max(now)));
            }
        }
        let cause = connection.silenced_by();
        for (side, at) in checks {
            SimHost::push_host(queue, at, HostEvent::KeepAlive(conn, side as u8), cause);
        }
    }

    /// Handles a keep-alive check that is due. Closes the connection if the peer has been silent
    /// for too long.
    pub(in crate::host::sim) fn check_keep_alive(&mut self, now: Time, conn: Conn, side: Side, queue: &mut Queue) {
        let Some(connection) = self.connections.get(conn) else { return };
        let (end, peer) = (&connection.ends[side], &connection.ends[1 - side]);
        let (to, here, there, with, state) = (end.address, end.machine, peer.machine, peer.address, peer.state);
        // The peer may be reachable again, but its answer comes too late if TCP retransmits the
        // keep-alive, or what was written before it, only after the timeout.
        let (limit, asks_the_kernel, answered) = (end.gives_up(now), end.asks_the_kernel(), end.heard <= now);
        let silence = connection.silenced_by();
        connection.ends[side].checking = false;
        if connection.ends[side].state != EndState::Open || connection.ends[side].closing {
            return;
        }
        let frozen = self.processes.get(&to).is_some_and(|process| process.holds.any(Hold::Still)) || !self.runs(here);
        // The kernel of a stopped process (SIGSTOP) answers TCP keep-alives. Keep-alives of a
        // higher protocol get no answer.
        let stopped = if asks_the_kernel { None } else { self.process_unreachable(here, there, with) };
        let mute = stopped.or_else(|| self.machine_unreachable(here, there));
        if mute.is_none() && state == EndState::Open && answered {
            return;
        }
        if frozen || (now < limit && (mute.is_some() || state != EndState::Open)) {
            // A stopped process notices nothing. If the peer has answered since the last check, the
            // timeout counts from that answer.
            let again = if frozen { now + HEALTH_CHECK } else { limit };
            if let Some(connection) = self.connections.get(conn) {
                connection.ends[side].checking = true;
            }
            SimHost::push_host(queue, again, HostEvent::KeepAlive(conn, side as u8), silence);
            return;
        }
        let is_reset = mute.is_none() && state != EndState::Open;
        let reason = if is_reset { CloseReason::Reset } else { CloseReason::TimedOut };
        self.give_up(now, conn, side, reason, queue);
    }

    /// Closes the connection if the other machine has not acknowledged this end's data in time. The
    /// kernel of a stopped process still acknowledges data.
    pub(in crate::host::sim) fn check_unacknowledged(&mut self, now: Time, conn: Conn, side: Side, queue: &mut Queue) {
        let Some(connection) = self.connections.get(conn) else { return };
        let end = &connection.ends[side];
        let (here, there) = (end.machine, connection.ends[1 - side].machine);
        let waits = end.unacknowledged.is_some_and(|since| since + end.keep_alive.unacknowledged <= now);
        if end.state == EndState::Open
            && !end.closing
            && waits
            && self.machine_unreachable(here, there).is_some()
            && self.runs(here)
        {
            self.give_up(now, conn, side, CloseReason::TimedOut, queue);
        }
    }

    /// Resets the connections of a process to these peers.
    pub(in crate::host) fn reset_connections(&mut self, now: Time, of: Address, to: &[Address], queue: &mut Queue) {
        let Some(machine) = self.processes.get(&of).map(|process| process.machine) else { return };
        for (conn, side) in self.connections.owned_by(of, machine) {
            let Some(ends) = self.connections.get(conn).map(|connection| &connection.ends) else { continue };
            if ends[side].state == EndState::Open && !ends[side].closing && to.contains(&ends[1 - side].address) {
                self.give_up(now, conn, side, CloseReason::Reset, queue);
            }
        }
    }

    /// Closes one end of the connection because the peer is silent. The peer is informed when it
    /// can be reached again.
    fn give_up(&mut self, now: Time, conn: Conn, side: Side, reason: CloseReason, queue: &mut Queue) {
        let Some(connection) = self.connections.get(conn) else { return };
        let (to, silence) = (connection.ends[side].address, connection.silenced_by());
        connection.ends[side].closing = true;
        self.close_peer(now, conn, side, CloseReason::Fin, silence, queue);
        self.push_input(queue, now, to, Input::Closed(conn, reason), silence);
    }

    /// Called when the peers of a connection may hear each other again. Computes when the
    /// keep-alives of both ends are answered.
    ///
    /// A keep-alive that was lost, or that waits behind lost data, arrives when TCP retransmits.
    /// Its answer may wait in the same way. The kernel of a process that was only stopped has
    /// received everything.
    fn answer_keep_alives(&mut self, now: Time, conn: Conn, resumed: &impl Fn(Address, MachineId) -> bool) {
        let Some(connection) = self.connections.get(conn) else { return };
        if connection.ends.iter().all(|end| !end.checking) {
            return;
        }
        let [(here, from), (there, to)] =
            [0, 1].map(|side| (connection.ends[side].machine, connection.ends[side].address));
        if self.process_unreachable(here, there, to).or(self.process_unreachable(there, here, from)).is_some() {
            return;
        }
        let at_once = resumed(from, here) || resumed(to, there);
        let Some(connection) = self.connections.get(conn) else { return };
        for side in 0..2 {
            let (end, peer) = (&connection.ends[side], &connection.ends[1 - side]);
            if !end.checking {
                continue;
            }
            let (answer, question) = (retransmitted(end.held_since, now), peer.held_since.min(end.asks_at()));
            let answered = if at_once || end.asks_the_kernel() {
                now
            } else if end.keep_alive.interval == Duration::ZERO {
                // This end only reads. Whatever it reads will do.
                answer
            } else {
                answer.max(retransmitted(question, now))
            };
            connection.ends[side].heard = answered;
        }
    }

    /// Sends the held messages that can be delivered now, at the time at which TCP would retransmit
    /// them. `resumed` returns whether a process or its machine was stopped and has just resumed.
    /// Its kernel has then already received all messages.
    pub(in crate::host) fn send_held_messages(
        &mut self,
        now: Time,
        resumed: impl Fn(Address, MachineId) -> bool,
        queue: &mut Queue,
    ) {
        // Handle connections between etcd members first. When a stopped member resumes, its sockets
        // contain messages of its peers and requests of clients. Its Raft loop reads the messages
        // before most handlers propose the requests: in a recording of real etcd 3.6, all but 3 to
        // 11 of the puts that waited at a stopped leader were answered through the new leader.
        let mut all = self.connections.all();
        all.order_by_key(|conn| {
            let ends =
                self.connections.get(*conn).map(|connection| [connection.ends[0].address, connection.ends[1].address]);
            !ends.is_some_and(|ends| ends.iter().all(|end| matches!(end, Address::Etcd(_))))
        });
        for conn in all {
            self.answer_keep_alives(now, conn, &resumed);
            for peer in 0..2 {
                let Some(connection) = self.connections.get(conn) else { continue };
                let end = &connection.ends[peer];
                if end.state != EndState::Open {
                    continue;
                }
                let (to, there, from, here) =
                    (end.address, end.machine, connection.ends[1 - peer].address, connection.ends[1 - peer].machine);
                let (held_since, blocked) = (end.held_since, end.blocked);
                if self.process_unreachable(here, there, to).is_some() {
                    continue;
                }
                let Some(connection) = self.connections.get(conn) else { continue };
                connection.ends[1 - peer].unacknowledged = None;
                connection.ends[peer].held_since = Time::NEVER;
                let held = std::mem::take(&mut connection.ends[peer].held);
                connection.ends[peer].held_in_buffer = 0;
                connection.ends[peer].blocked = false;
                let pending_close = connection.ends[peer].pending_close.take();
                if held.is_empty() && pending_close.is_none() {
                    continue;
                }
                let sent = if resumed(to, there) { now } else { retransmitted(held_since, now) };
                for (cause, message) in held {
                    if resumed(to, there) && matches!(message, Message::Raft(_)) {
                        let at = self.connections.get(conn).expect("the connection exists").ends[peer].arrival(now);
                        push(queue, at, Event::data(to, conn, message), self.processes[&to].incarnation, cause);
                        continue;
                    }
                    self.send(sent, conn, peer, cause, message, queue);
                }
                if let Some((cause, reason)) = pending_close {
                    self.send_close(sent, conn, peer, reason, cause, queue);
                }
                if blocked {
                    self.push_input(queue, sent, from, Input::Writable(conn), Cause::NONE);
                }
            }
        }
    }
}
