//! Dials, messages and closed connections between processes. `silence.rs` has the timeouts by which
//! processes notice that a peer does not answer.

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{
    Address, CloseReason, Conn, HttpResponse, Input, KeepAlive, MachineId, Message, NetOp, Server, raft,
};

use super::connections::{Connection, EndState, Side};
use crate::engine::Queue;
use crate::engine::plan::Heartbeats;
use crate::engine::run::event::{Event, HostEvent, push};
use crate::host::sim::nodes::holds::Hold;
use crate::host::sim::requests::counted::Disturbed;
use crate::host::sim::way::Progress;
use crate::host::sim::way::route::Way;
use crate::host::sim::{SimHost, Unanswered};
use crate::models::container_engine::block_of;
use crate::models::network::{Link, SYN_RETRANSMISSION};

/// A dial without an answer so far.
#[derive(Clone, Copy)]
pub struct Dialling {
    pub(in crate::host::sim) from: Address,
    to: Address,
    keep_alive: KeepAlive,
    began: Time,
    tries: u32,
    /// [`Cause::HEARTBEAT`] if the connection is for the heartbeats of a node.
    cause: Cause,
    /// The fault because of which the last try had no answer.
    pub(in crate::host::sim) silence: Cause,
    /// The pod to which the last try of a client went.
    pub(in crate::host::sim) chosen: Option<(PodIp, MachineId)>,
    pub(in crate::host::sim) progress: Progress,
}

impl Dialling {
    pub fn is_from(&self, address: Address) -> bool {
        self.from == address
    }
}

/// Timeout of a dial. The dialers of client-go and etcd give up after 30 s (`net.Dialer`,
/// k8s.io/apimachinery `util/net`).
const DIAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The load balancer checks each API server every 2 s, and removes it after 3 failures (the
/// defaults of HAProxy's `inter` and `fall`).
pub(in crate::host::sim) const HEALTH_CHECK: Duration = Duration::from_secs(2);
pub(in crate::host::sim) const HEALTH_FALLS: u64 = 3;

/// Whether a heartbeat of a node may have to wait behind a message between these processes.
fn delays_heartbeats(from: Address, to: Address) -> bool {
    matches!(to, Address::Etcd(_) | Address::Manager(_)) || matches!(from, Address::Etcd(_))
}

impl SimHost {
    pub(in crate::host::sim) fn net(&mut self, now: Time, from: Address, cause: Cause, op: NetOp, queue: &mut Queue) {
        match op {
            NetOp::Dial(conn, to, keep_alive) => {
                let (silence, chosen, progress) = (Cause::NONE, None, Progress::default());
                let dial = Dialling { from, to, keep_alive, began: now, tries: 0, cause, silence, chosen, progress };
                self.dial(now, conn, dial, queue);
            }
            NetOp::Write(conn, message) => self.write_message(now, from, conn, cause, message, queue),
            NetOp::Close(conn) => {
                if let Address::Traffic(_) = from {
                    self.abandoned(now, conn);
                }
                self.close(now, from, conn, cause, queue);
            }
            NetOp::Health(ready) => {
                let process = self.processes.get_mut(&from).expect("the host knows every process");
                process.healthy = ready;
                self.queue_health_check(now, from, queue);
            }
        }
    }

    /// Repeats a dial, unless it was given up.
    pub(in crate::host::sim) fn dial_again(&mut self, now: Time, conn: Conn, queue: &mut Queue) {
        if let Some(dial) = self.dialling.remove(&conn) {
            self.setbacks.held_up.remove(&conn);
            self.dial(now, conn, dial, queue);
        }
    }

    /// Tries to dial once. The SYN arrives, is refused, or is lost.
    fn dial(&mut self, now: Time, conn: Conn, mut dial: Dialling, queue: &mut Queue) {
        let Some(here) = self.machine_of_dialler(dial.from) else { return };
        let light = self.weighs_nothing(dial.cause);
        let (target, cause) = match dial.from {
            Address::Traffic(_) => match self.find_way(now, conn, &mut dial) {
                Way::To { pod, machine, cause } => {
                    dial.chosen = Some((pod, machine));
                    (Ok((Address::Pod(pod), machine)), cause)
                }
                Way::Refused { cause, setback } => (Err(setback), cause),
                Way::Silent { again, cause, setback } => {
                    self.setbacks.hold_up(conn, dial.from, cause, setback, now.since(dial.began) >= DIAL_TIMEOUT);
                    return self.dial_later(now, (conn, dial), cause, again, queue);
                }
            },
            _ => (self.resolve(dial.to, light).ok_or(Setback::NoEndpoint), Cause::NONE),
        };
        let cause = cause.or(dial.cause);
        let (target, there) = match target {
            Ok(target) => target,
            Err(setback) => {
                let link = self.links.between(here, here);
                let at = now + self.delay(light, link, here, here);
                self.note_refusal(now..at, (conn, &dial), cause, setback);
                return self.push_input(queue, at, dial.from, Input::Refused(conn), cause);
            }
        };
        let unrouted = || self.without_route(dial.from).or(self.without_route(target));
        if let Some(silence) = self.machine_unreachable(here, there).or_else(unrouted) {
            return self.dial_later(now, (conn, dial), silence, None, queue);
        }
        let link = self.links.between(here, there);
        let arrives = now + self.delay(light, link, here, there);
        let back = arrives + self.delay(light, link, there, here);
        let listens = match target {
            Address::Pod(ip) => match self.runtimes.get(&there) {
                Some(engine) => engine.listens(ip, now, &self.workloads),
                None => self.externals.at(ip).is_some(),
            },
            process => self.processes.get(&process).is_some_and(|process| process.up),
        };
        if !listens {
            let behind = match target {
                Address::Pod(ip) => {
                    self.judge_pod(now, dial.from, ip, false);
                    self.stopped_serving_by(now, there, ip)
                }
                process => self.processes.get(&process).map_or(Cause::NONE, |process| process.holds.cause(now)),
            };
            let setback = Setback::NotListening { pod: self.pod_at(there, target) };
            let setback = self.with_late_rules(dial.from, target, setback);
            self.note_refusal(now..back, (conn, &dial), behind.or(cause), setback);
            self.push_input(queue, back, dial.from, Input::Refused(conn), behind.or(cause));
            return;
        }
        if let Some(expiry) = self.expired_certificate(dial.from, target) {
            self.note_refusal(now..back, (conn, &dial), expiry, Setback::ExpiredCertificate);
            self.push_input(queue, back, dial.from, Input::Closed(conn, CloseReason::ExpiredCertificate), expiry);
            return;
        }
        if let (Address::Api(_), Address::Pod(webhook)) = (dial.from, target)
            && self.answers_with_error(now, there, webhook)
        {
            let cause = self.changed_by(there, webhook).or(dial.cause);
            return self.push_input(queue, back, dial.from, Input::Closed(conn, CloseReason::ServerError), cause);
        }
        self.connections.open(conn, link, (dial.from, here, dial.keep_alive), (target, there));
        let connection = self.connections.get(conn).expect("the connection was opened above");
        connection.ends[0].for_heartbeats = light;
        if let Address::Traffic(_) = dial.from {
            // If the request now comes too late, the fault that held up the dial is the reason.
            connection.fall_silent(dial.silence);
        }
        connection.ends[0].last_arrival = back;
        connection.ends[1].last_arrival = arrives;
        if !matches!(target, Address::Pod(_)) {
            self.push_input(queue, arrives, target, Input::Accepted(conn, dial.from), dial.cause);
        }
        self.push_input(queue, back, dial.from, Input::Opened(conn), dial.cause);
    }

    /// A dial has no answer because of `silence`. It is tried `again` at this time, or else when
    /// TCP repeats its SYN, until it times out.
    fn dial_later(
        &mut self,
        now: Time,
        (conn, mut dial): (Conn, Dialling),
        silence: Cause,
        again: Option<Time>,
        queue: &mut Queue,
    ) {
        if now.since(dial.began) >= DIAL_TIMEOUT {
            return self.push_input(queue, now, dial.from, Input::Closed(conn, CloseReason::TimedOut), silence);
        }
        let next = again.unwrap_or(now + SYN_RETRANSMISSION * (1 << dial.tries)).min(dial.began + DIAL_TIMEOUT);
        dial.tries += u32::from(again.is_none());
        dial.silence = silence;
        self.dialling.insert(conn, dial);
        SimHost::push_host(queue, next, HostEvent::DialAgain(conn), dial.cause);
    }

    /// Why the program at a pod's address does not serve.
    pub(in crate::host::sim) fn stopped_serving_by(&self, now: Time, machine: MachineId, ip: PodIp) -> Cause {
        let engine = self.runtimes.get(&machine);
        let fault = engine.and_then(|engine| self.workloads.unready_by(engine.identity_at(ip)?));
        let closed = || engine?.closed_by(ip, engine?.serving(ip, now, &self.workloads)?.container, now);
        fault.or_else(closed).or_else(|| self.ended_pods.get(&ip).copied()).unwrap_or_default()
    }

    /// Whether an effect is a heartbeat of a node that must not delay anything else.
    pub(in crate::host::sim) fn weighs_nothing(&self, cause: Cause) -> bool {
        cause.is_heartbeat() && self.plan.heartbeats == Heartbeats::Light
    }

    fn delay(&mut self, light: bool, link: Link, from: MachineId, to: MachineId) -> Duration {
        if light { self.links.heartbeat_delay(from, to) } else { self.links.delay_on(link, from, to) }
    }

    /// The process behind an address, with its machine. `None` if there is none; the dial is then
    /// refused. The load balancer assigns the connections for heartbeats (`light`) in turns of
    /// their own.
    fn resolve(&mut self, to: Address, light: bool) -> Option<(Address, MachineId)> {
        match to {
            Address::ApiBalancer => {
                let servers = self.plan.api_servers.len();
                let next = self.next_server[usize::from(light)];
                for offset in 0..servers {
                    let server = Address::Api(Server(((next + offset) % servers) as u16 + 1));
                    if self.processes[&server].balanced {
                        self.next_server[usize::from(light)] = (next + offset + 1) % servers;
                        return Some((server, self.processes[&server].machine));
                    }
                }
                None
            }
            Address::Service(_) => unreachable!("only clients dial Services"),
            Address::Pod(ip) => self.pod(ip),
            process => Some((process, self.processes[&process].machine)),
        }
    }

    pub(in crate::host::sim) fn pod(&self, ip: PodIp) -> Option<(Address, MachineId)> {
        let machine = self.imported_addresses.get(&ip).or_else(|| self.blocks.get(block_of(ip)? as usize));
        let machine = machine.or_else(|| self.externals.at(ip).map(|_| &self.externals.machine))?;
        Some((Address::Pod(ip), *machine))
    }

    /// The fault because of which a request of this client has no answer. If its own connection
    /// does not say it, the oldest one that does counts.
    pub(in crate::host::sim) fn silence_before(&self, client: Address, request: Conn) -> Cause {
        let own = match self.dialling.get(&request) {
            Some(dial) => dial.silence,
            None => self.connections.silence_of(request),
        };
        if !own.is_none() {
            return own;
        }
        let here = self.processes[&client].machine;
        let dialled = self.dialling.iter().filter(|(_, dial)| dial.is_from(client));
        let open = self.connections.silences_of(client, here);
        let silences =
            dialled.map(|(conn, dial)| (*conn, dial.silence)).chain(open.map(|(conn, cause, there)| {
                (conn, cause.or(self.machine_unreachable(here, there).unwrap_or_default()))
            }));
        let oldest = silences.filter(|(_, cause)| !cause.is_none()).min_by_key(|(conn, _)| *conn);
        oldest.map_or(Cause::NONE, |(_, cause)| cause)
    }

    /// The fault that prevents packets between two machines from being answered, if there is one.
    pub(in crate::host::sim) fn machine_unreachable(&self, here: MachineId, there: MachineId) -> Option<Cause> {
        if !self.runs(there) {
            return Some(self.machines[there.0 as usize].holds.stopped_by());
        }
        self.links.cut(here, there).or_else(|| self.links.cut(there, here))
    }

    /// A shortcut of [`SimHost::write_message`] for most messages: nothing disturbs their way, they
    /// are not heartbeats, and a process receives them. Returns when and where the message arrives,
    /// or `None`, without any effect, for all others.
    #[inline]
    pub(in crate::host::sim) fn plain_arrival(
        &mut self,
        now: Time,
        from: Address,
        conn: Conn,
        cause: Cause,
    ) -> Option<(Time, Address, Incarnation)> {
        let (Connection { ends: [first, second] }, link) = self.connections.with_link(conn)?;
        let (own, peer) = if first.address == from { (first, second) } else { (second, first) };
        let process = self.processes.get(&peer.address)?;
        let is_plain = own.is_open_at(from)
            && peer.state == EndState::Open
            && !cause.is_heartbeat()
            && self.links.is_clear(own.machine, peer.machine)
            && self.machines[peer.machine.0 as usize].runs()
            && !process.holds.any(Hold::Still);
        if !is_plain {
            return None;
        }
        let mut handled = now;
        if let Some(cores) = &mut self.shared_cores {
            let (at, taken) = cores.handle(now, peer.address, self.shared_runtime.under_way());
            self.shared_runtime.pause(now, taken);
            handled = at;
        }
        let at = peer.arrival(handled + self.links.delay_on(link, own.machine, peer.machine));
        if delays_heartbeats(from, peer.address) {
            self.busy_until = self.busy_until.max(at);
        }
        Some((at, peer.address, process.incarnation))
    }

    #[inline(never)]
    pub(in crate::host::sim) fn write_message(
        &mut self,
        now: Time,
        from: Address,
        conn: Conn,
        cause: Cause,
        message: Message,
        queue: &mut Queue,
    ) {
        let Some(side) = self.connections.open_side(conn, from) else { return };
        let connection = self.connections.get(conn).expect("the connection exists");
        let peer = 1 - side;
        let (here, there) = (connection.ends[side].machine, connection.ends[peer].machine);
        let (to, state) = (connection.ends[peer].address, connection.ends[peer].state);
        let light = cause.is_heartbeat() && !connection.ends[0].for_heartbeats && self.weighs_nothing(cause);
        if let Some(silence) = self.process_unreachable(here, there, to) {
            let end = &mut self.connections.get(conn).expect("the connection exists").ends[side];
            let patience = if light { None } else { end.begin_to_wait(now) };
            if self.hold(now, conn, peer, silence, cause, message) {
                self.push_input(queue, now, from, Input::Blocked(conn), silence);
            }
            if let Some(limit) = patience {
                SimHost::push_host(queue, limit, HostEvent::Unacknowledged(conn, side as u8), silence);
            }
            self.queue_keep_alives(now, conn, queue);
            return;
        }
        if state != EndState::Open {
            if light {
                // The next other message finds out that the connection is closed.
                return;
            }
            // The other machine no longer has this connection, because the process ended or closed
            // it. Its kernel answers with a reset (RFC 9293, 3.5.2). If the way back is cut, the
            // reset arrives with a later retransmission.
            let light = self.weighs_nothing(cause);
            let link = self.links.between(here, there);
            let back = now + self.delay(light, link, here, there) + self.delay(light, link, there, here);
            let answer_arrives = self.links.cut(there, here).is_none();
            let connection = self.connections.get(conn).expect("the connection exists");
            let reason = connection.silenced_by();
            let end = &mut connection.ends[side];
            if end.closing {
                return;
            }
            if answer_arrives {
                end.closing = true;
                let at = end.arrival(back);
                self.push_input(queue, at, from, Input::Closed(conn, CloseReason::Reset), reason);
            } else if end.pending_close.is_none() {
                end.held_since = end.held_since.min(now);
                end.pending_close = Some((reason, CloseReason::Reset));
            }
            return;
        }
        self.send(now, conn, peer, cause, message, queue);
    }

    /// Sends a message to the end at `peer`. It arrives after all earlier messages to this end.
    ///
    /// A light heartbeat of a node takes no time, and later messages don't wait for it. On its way
    /// to etcd's leader, it doesn't wait for earlier ones either. If the link of its kubelet is
    /// slow, it has delays there, from random draws of its own.
    pub(in crate::host::sim) fn send(
        &mut self,
        now: Time,
        conn: Conn,
        peer: Side,
        cause: Cause,
        message: Message,
        queue: &mut Queue,
    ) {
        let light = self.weighs_nothing(cause);
        let (connection, link) = self.connections.with_link(conn).expect("the connection exists");
        let (here, there, to) =
            (connection.ends[1 - peer].machine, connection.ends[peer].machine, connection.ends[peer].address);
        let is_own = connection.ends[0].for_heartbeats;
        if light && (!is_own || self.links.is_prompt(here, there)) {
            let end = &mut connection.ends[peer];
            let is_proposal = match &message {
                Message::EtcdRequest(_) => true,
                Message::Raft(message) => matches!(message.body, raft::Body::Propose { .. }),
                _ => false,
            };
            let at = if is_own || is_proposal { now } else { end.last_arrival.max(now) };
            if is_own {
                // Keep-alives count from the last message.
                end.arrival(now);
            }
            let incarnation = self.processes.get(&to).map_or(Incarnation(0), |process| process.incarnation);
            return push(queue, at, Event::data(to, conn, message), incarnation, cause);
        }
        let delay = self.delay(light, link, here, there);
        if let Message::Raft(raft) = &message
            && !self.links.is_reliable()
            && let Some(passage) = self.links.passage(here, there)
        {
            let incarnation = self.processes[&to].incarnation;
            // Never duplicate a forwarded proposal. Here as in etcd, the second copy would be a
            // second write.
            let once = matches!(raft.body, raft::Body::Propose { .. });
            if let Some(late) = passage.second.filter(|_| !once) {
                push(queue, now + delay + late, Event::data(to, conn, message.clone()), incarnation, cause);
            }
            match passage.first {
                None => {}
                // A message without a delay keeps its order.
                Some(Duration::ZERO) => {
                    let at = self.connections.get(conn).expect("the connection exists").ends[peer].arrival(now + delay);
                    push(queue, at, Event::data(to, conn, message), incarnation, cause);
                }
                Some(late) => push(queue, now + delay + late, Event::data(to, conn, message), incarnation, cause),
            }
            return;
        }
        let ends = &mut self.connections.get(conn).expect("the connection exists").ends;
        let (at, from) = (ends[peer].arrival(now + delay), ends[1 - peer].address);
        if delays_heartbeats(from, to) {
            self.busy_until = self.busy_until.max(at);
        }
        if let Address::Pod(ip) = to {
            self.send_request(now..at, (conn, from), (there, ip), cause, queue);
        } else {
            let incarnation = self.processes.get(&to).map_or(Incarnation(0), |process| process.incarnation);
            push(queue, at, Event::data(to, conn, message), incarnation, cause);
        }
    }

    /// Sends a pod's finished response to a request.
    pub(in crate::host::sim) fn served(
        &mut self,
        now: Time,
        conn: Conn,
        response: HttpResponse,
        cause: Cause,
        queue: &mut Queue,
    ) {
        let Some(connection) = self.connections.get(conn) else { return };
        let (here, there, to) = (connection.ends[1].machine, connection.ends[0].machine, connection.ends[0].address);
        if connection.ends[1].state != EndState::Open || connection.ends[0].state != EndState::Open {
            return;
        }
        let (pod, machine) = (connection.ends[1].address, &self.machines[here.0 as usize]);
        if let Some(since) = machine.frozen {
            self.unanswered.push(Unanswered { machine: here, conn, response, left: now.since(since), cause });
            return;
        }
        // The connections of pods end when their machine loses power.
        assert!(machine.powered, "a pod of a machine without power answered");
        if let Some(silence) = self.process_unreachable(here, there, to) {
            self.hold(now, conn, 0, silence, cause, Message::HttpResponse(response));
            self.queue_keep_alives(now, conn, queue);
            return;
        }
        self.send(now, conn, 0, cause, Message::HttpResponse(response), queue);
        // A client drops its kept connection to a pod that it avoids.
        if let Address::Pod(pod) = pod
            && self.judge_pod(now, to, pod, response == HttpResponse::Ok)
        {
            self.close_peer(now, conn, 1, CloseReason::Fin, cause, queue);
            self.connections.end(conn, 1, EndState::Closed);
        }
    }

    /// Resumes the unfinished responses of a machine's pods after a freeze.
    pub(in crate::host::sim) fn finish_answers(&mut self, now: Time, machine: MachineId, queue: &mut Queue) {
        let (here, others) =
            std::mem::take(&mut self.unanswered).into_iter().partition(|answer| answer.machine == machine);
        self.unanswered = others;
        let here: Vec<Unanswered> = here;
        for Unanswered { conn, response, left, cause, .. } in here {
            SimHost::push_host(queue, now + left, HostEvent::Served(conn, response), cause);
        }
    }

    /// Holds a message to the end at `peer` until it can be delivered. Returns true if the writer
    /// must now be informed that it is blocked.
    fn hold(&mut self, now: Time, conn: Conn, peer: Side, silence: Cause, cause: Cause, message: Message) -> bool {
        let light = self.weighs_nothing(cause);
        let connection = self.connections.get(conn).expect("the connection exists");
        connection.fall_silent(silence);
        let counts = !light || connection.ends[0].for_heartbeats;
        let end = &mut connection.ends[peer];
        // TCP retransmits from the first message on. A heartbeat among other messages is not one.
        if counts {
            end.held_since = end.held_since.min(now);
        }
        end.state == EndState::Open && end.hold(cause, message, counts)
    }

    /// The fault that prevents a process from reading a message, if there is one. It may affect the
    /// machine, the link or the process itself.
    pub(in crate::host::sim) fn process_unreachable(
        &self,
        here: MachineId,
        there: MachineId,
        to: Address,
    ) -> Option<Cause> {
        if !self.runs(there) {
            return Some(self.machines[there.0 as usize].holds.stopped_by());
        }
        if !self.links.is_cut_free()
            && let Some(cause) = self.links.cut(here, there)
        {
            return Some(cause);
        }
        self.processes
            .get(&to)
            .filter(|process| process.holds.any(Hold::Still))
            .map(|process| process.holds.stopped_by())
            .or_else(|| self.without_route(to))
    }

    fn close(&mut self, now: Time, from: Address, conn: Conn, cause: Cause, queue: &mut Queue) {
        let Some(side) = self.connections.open_side(conn, from) else {
            self.dialling.remove(&conn);
            self.setbacks.held_up.remove(&conn);
            return;
        };
        self.close_peer(now, conn, side, CloseReason::Fin, cause, queue);
        self.connections.end(conn, side, EndState::Closed);
    }

    /// Informs the peer that the end at `side` is closed, if the peer can be reached. The notice
    /// arrives after all earlier messages.
    pub(in crate::host::sim) fn close_peer(
        &mut self,
        now: Time,
        conn: Conn,
        side: Side,
        reason: CloseReason,
        cause: Cause,
        queue: &mut Queue,
    ) {
        let Some(connection) = self.connections.get(conn) else { return };
        let peer = 1 - side;
        let (here, there, to) =
            (connection.ends[side].machine, connection.ends[peer].machine, connection.ends[peer].address);
        if connection.ends[peer].state != EndState::Open || connection.ends[peer].closing {
            return;
        }
        if matches!(to, Address::Pod(_)) {
            self.connections.end(conn, peer, EndState::Closed);
            return;
        }
        if let Some(silence) = self.process_unreachable(here, there, to) {
            // A FIN is retransmitted like data. A reset is not, but the kernel of a stopped process
            // receives it. In all other cases, the peer notices the closed connection at its next
            // write or by its keep-alive.
            let kernel_hears = self.runs(there) && self.links.cut(here, there).is_none();
            let connection = self.connections.get(conn).expect("the connection exists");
            connection.fall_silent(silence);
            let end = &mut connection.ends[peer];
            if reason == CloseReason::Fin || kernel_hears {
                end.held_since = end.held_since.min(now);
                end.pending_close = Some((cause, reason));
            }
            self.queue_keep_alives(now, conn, queue);
            return;
        }
        self.send_close(now, conn, peer, reason, cause, queue);
    }

    /// Sends the notice that the connection is closed to the end at `peer`.
    pub(in crate::host::sim) fn send_close(
        &mut self,
        now: Time,
        conn: Conn,
        peer: Side,
        reason: CloseReason,
        cause: Cause,
        queue: &mut Queue,
    ) {
        let connection = self.connections.get(conn).expect("the connection exists");
        let (here, there, to) =
            (connection.ends[1 - peer].machine, connection.ends[peer].machine, connection.ends[peer].address);
        let delay = self.links.delay(here, there);
        let end = &mut self.connections.get(conn).expect("the connection exists").ends[peer];
        let at = end.arrival(now + delay);
        end.closing = true;
        self.push_input(queue, at, to, Input::Closed(conn, reason), cause);
    }

    /// Closes the connections of a process that ended. If its machine has power, the kernel resets
    /// them.
    pub(in crate::host::sim) fn end_connections_of(
        &mut self,
        now: Time,
        address: Address,
        machine: MachineId,
        powered: bool,
        cause: Cause,
        queue: &mut Queue,
    ) {
        for (conn, side) in self.connections.owned_by(address, machine) {
            if powered {
                self.close_peer(now, conn, side, CloseReason::Reset, cause, queue);
                self.connections.end(conn, side, EndState::Gone);
            } else {
                if let Some(connection) = self.connections.get(conn) {
                    connection.fall_silent(cause);
                }
                self.queue_keep_alives(now, conn, queue);
                self.connections.end(conn, side, EndState::Gone);
            }
        }
    }

    /// Resets the connections of pods on this machine that no longer serve requests.
    pub(in crate::host::sim) fn reset_dead_pods(
        &mut self,
        now: Time,
        machine: MachineId,
        cause: Cause,
        queue: &mut Queue,
    ) {
        for address in self.connections.pods_on(machine) {
            let Address::Pod(ip) = address else { continue };
            if self.runtimes[&machine].serving(ip, now, &self.workloads).is_none() {
                for (conn, _) in self.connections.owned_by(address, machine) {
                    let client = self.connections.get(conn).expect("the connection is open").ends[0].address;
                    self.note_reset(client, cause, machine, address);
                    self.judge_pod(now, client, ip, false);
                }
                self.end_connections_of(now, address, machine, true, cause, queue);
            }
        }
        self.end_requests(now, machine, queue);
        self.end_callers(now, machine, true, cause, queue);
    }

    /// Queues the health check by which the load balancer will notice a change of this API server.
    pub(in crate::host) fn queue_health_check(&mut self, now: Time, server: Address, queue: &mut Queue) {
        let Address::Api(number) = server else { return };
        let process = &self.processes[&server];
        // The next check detects a server that refuses connections. A silent server is detected
        // after three failed checks.
        let wait = if process.up && self.runs(process.machine) { HEALTH_CHECK } else { HEALTH_CHECK * HEALTH_FALLS };
        let phase = Seed(self.plan.seed)
            .stream(&format!("health checks of {server}"))
            .duration_between(Duration::ZERO, HEALTH_CHECK);
        let at = if process.healthy { now } else { (now + wait).next_tick(Time::ZERO + phase, HEALTH_CHECK) };
        SimHost::push_host(queue, at, HostEvent::HealthChecked(number), Cause::NONE);
    }

    /// A health check has noticed a change of this API server.
    pub(in crate::host::sim) fn check_health(&mut self, now: Time, server: Server, queue: &mut Queue) {
        let server = Address::Api(server);
        let process = &self.processes[&server];
        let sees = process.healthy && process.up && !process.holds.any(Hold::Still) && self.runs(process.machine);
        let is_cut_off = self.leaves_balancer(process.machine);
        self.processes.get_mut(&server).expect("the host knows every process").balanced = sees && !is_cut_off;
        self.externals.has_api_served |= sees && !is_cut_off;
        if self.externals.has_api_server && !self.has_api_server() {
            self.stop_counting(now, Disturbed::Everything, queue);
        }
        if is_cut_off {
            // No link of these clients is ever cut, so they would not notice it by themselves.
            for client in [Address::Operator, Address::Proxy, Address::Outside] {
                self.reset_connections(now, client, &[server], queue);
            }
        }
    }
}
