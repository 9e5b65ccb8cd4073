//! Connections between processes: streams that deliver in order, over links that delay messages and
//! may be cut.
//!
//! The connections of a process that dies are reset one network delay later. A machine that loses
//! power or is cut off sends nothing, so its peers have to notice that themselves. They notice it
//! by their keep-alives, or because TCP gives up if the connection has a limit for unacknowledged
//! data. The time of the keep-alive timeout is computed when the silence begins, so keep-alives
//! cost no events before that. Messages to a silent peer are held here. If the silence ends in
//! time, they are sent when TCP would retransmit them.

use std::ops::{Deref, DerefMut};

use clustersim_base::{Cause, Duration, Map, Order, Time};
use clustersim_protocol::wire::{Address, CloseReason, Conn, KeepAlive, MachineId, Message};

use crate::host::sim::requests::callers::FIRST_CONN;
use crate::models::network::Link;

/// One side of a connection: 0 is the side that dialled, 1 the side that accepted.
pub type Side = usize;

/// The number of held messages at which the socket's buffer is full and the writer blocks. With
/// about 1 KiB per message, this is Linux's default maximum of 4 MiB (`net.ipv4.tcp_wmem`).
const HELD_MAX: usize = 4096;

/// The keep-alive of accepted connections. This is the default of Go's servers: a TCP keep-alive
/// every 15 s, and a timeout after nine without an answer.
pub const ACCEPTED_KEEP_ALIVE: KeepAlive = KeepAlive::of(15, 135);

/// One end of a connection. This type has the fields that are needed for each message.
#[derive(Clone, Debug)]
pub struct ConnectionEnd {
    pub address: Address,
    pub machine: MachineId,
    pub state: EndState,
    /// Whether the notice that the connection was closed is on its way to this end.
    pub closing: bool,
    /// When the last message to this end arrives. Later messages don't arrive earlier.
    pub last_arrival: Time,
    /// Whether a kubelet dialled from this end for its node's heartbeats.
    pub for_heartbeats: bool,
    /// Whether `silence` may have changed since the connection was opened.
    was_silent: bool,
    silence: Box<Silence>,
}

/// The fields of an end that are needed only while its peer does not answer.
#[derive(Clone, Debug)]
pub struct Silence {
    pub keep_alive: KeepAlive,
    /// Messages to this end that are held until the link and the process are available again.
    pub held: Vec<(Cause, Message)>,
    /// The number of held messages that fill the socket's buffer. Heartbeats don't.
    pub held_in_buffer: usize,
    /// When the first message in `held` was written, or the peer's notice that it closed the
    /// connection. `NEVER` if TCP has nothing to retransmit to this end.
    pub held_since: Time,
    /// When this end wrote the first message that the peer's machine has not acknowledged.
    pub unacknowledged: Option<Time>,
    /// Whether the peer has been informed that its writes block.
    pub blocked: bool,
    /// Whether a keep-alive check of this end is queued.
    pub checking: bool,
    /// When the peer answered, or would have answered, the last keep-alive before the silence.
    pub heard: Time,
    /// How the peer closed the connection during the silence. This end learns of it afterwards.
    pub pending_close: Option<(Cause, CloseReason)>,
    /// The latest fault that silenced the connection. It is stored only at the end that dialled.
    cause: Cause,
}

impl Deref for ConnectionEnd {
    type Target = Silence;

    fn deref(&self) -> &Silence {
        &self.silence
    }
}

impl DerefMut for ConnectionEnd {
    fn deref_mut(&mut self) -> &mut Silence {
        self.was_silent = true;
        &mut self.silence
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndState {
    Open,
    /// The process closed the connection, or has been informed that it is closed.
    Closed,
    /// The process ended.
    Gone,
}

/// A connection. It fits in one cache line, because there are thousands of connections and each
/// message reads one when it is sent and when it arrives.
#[derive(Clone, Debug)]
#[repr(align(64))]
pub struct Connection {
    pub ends: [ConnectionEnd; 2],
}
const _: () = assert!(size_of::<Option<Connection>>() == 64);

impl Connection {
    /// The latest fault that silenced this connection.
    pub fn silenced_by(&self) -> Cause {
        self.ends[0].cause
    }

    pub fn fall_silent(&mut self, cause: Cause) {
        self.ends[0].cause = cause;
    }
}

/// An open end of a connection in the list of its machine.
#[derive(Clone, Copy)]
struct Socket {
    conn: Conn,
    side: Side,
    address: Address,
}

/// The place and the link of a connection. The link is here and not in the connection, so that both
/// can be loaded at once.
#[derive(Clone, Copy, Default)]
struct Number {
    /// The index in `connections` plus one. 0: the connection is closed or was never opened.
    place: u32,
    link: Link,
}

/// All connections.
#[derive(Clone)]
pub struct Connections {
    /// The outbox assigns the numbers in order.
    numbers: Vec<Number>,
    /// The open connections of pods. A long run has too many closed ones to keep them.
    of_pods: Map<Conn, Number>,
    connections: Vec<Option<Connection>>,
    free: Vec<u32>,
    /// The open ends on each machine, in any order.
    sockets: Vec<Vec<Socket>>,
    /// For each of `connections`: the positions of its open ends in `sockets`.
    positions: Vec<[usize; 2]>,
}

/// The index of a connection in `Connections::numbers`. The connections of pods lie beyond its end,
/// also where `usize` has 32 bits.
#[inline]
fn index_of(conn: Conn) -> usize {
    usize::try_from(conn.0).unwrap_or(usize::MAX)
}

impl Connections {
    pub fn new(machines: usize) -> Connections {
        let sockets = vec![Vec::new(); machines];
        let (numbers, of_pods) = Default::default();
        Connections { numbers, of_pods, connections: Vec::new(), free: Vec::new(), sockets, positions: Vec::new() }
    }

    pub fn add_machine(&mut self) {
        self.sockets.push(Vec::new());
    }

    pub fn open(
        &mut self,
        conn: Conn,
        link: Link,
        dialler: (Address, MachineId, KeepAlive),
        accepter: (Address, MachineId),
    ) {
        let end = |address, machine, keep_alive| {
            let silence = Silence {
                keep_alive,
                held: Vec::new(),
                held_in_buffer: 0,
                held_since: Time::NEVER,
                unacknowledged: None,
                blocked: false,
                checking: false,
                heard: Time::ZERO,
                pending_close: None,
                cause: Cause::NONE,
            };
            ConnectionEnd {
                address,
                machine,
                state: EndState::Open,
                closing: false,
                last_arrival: Time::ZERO,
                for_heartbeats: false,
                was_silent: false,
                silence: Box::new(silence),
            }
        };
        // Both ends of a stream between etcd members have the same keep-alive.
        let accepted = if dialler.2 == KeepAlive::ETCD_PEER { KeepAlive::ETCD_PEER } else { ACCEPTED_KEEP_ALIVE };
        let ends = [end(dialler.0, dialler.1, dialler.2), end(accepter.0, accepter.1, accepted)];
        let at = index_of(conn);
        if self.numbers.len() <= at && conn.0 < FIRST_CONN {
            self.numbers.resize(at + 1, Number::default());
        }
        let place = self.free.pop().unwrap_or_else(|| {
            self.connections.push(None);
            self.positions.push([0; 2]);
            self.connections.len() as u32 - 1
        });
        for (side, end) in ends.iter().enumerate() {
            let sockets = &mut self.sockets[end.machine.0 as usize];
            self.positions[place as usize][side] = sockets.len();
            sockets.push(Socket { conn, side, address: end.address });
        }
        self.connections[place as usize] = Some(Connection { ends });
        match self.numbers.get_mut(at) {
            Some(number) => *number = Number { place: place + 1, link },
            None => _ = self.of_pods.insert(conn, Number { place: place + 1, link }),
        }
    }

    #[inline]
    fn number(&self, conn: Conn) -> Option<&Number> {
        self.numbers.get(index_of(conn)).or_else(|| self.of_pods.get(&conn))
    }

    /// The index of a connection. `None` if it is closed or was never opened.
    fn place(&self, conn: Conn) -> Option<usize> {
        Some(self.number(conn)?.place.checked_sub(1)? as usize)
    }

    pub fn get(&mut self, conn: Conn) -> Option<&mut Connection> {
        let place = self.place(conn)?;
        self.connections[place].as_mut()
    }

    #[inline]
    pub fn with_link(&mut self, conn: Conn) -> Option<(&mut Connection, Link)> {
        let Number { place, link } = *self.number(conn)?;
        Some((self.connections[place.checked_sub(1)? as usize].as_mut()?, link))
    }

    /// The side of `address`, if that side is still open.
    #[inline]
    pub fn open_side(&self, conn: Conn, address: Address) -> Option<Side> {
        let [first, second] = &self.connections[self.place(conn)?].as_ref()?.ends;
        if first.is_open_at(address) { Some(0) } else { second.is_open_at(address).then_some(1) }
    }

    fn sockets_of(&self, address: Address, machine: MachineId) -> impl Iterator<Item = &Socket> {
        self.sockets[machine.0 as usize].iter().filter(move |socket| socket.address == address)
    }

    /// The connections of a process or pod on this machine, sorted by number.
    pub fn owned_by(&self, address: Address, machine: MachineId) -> Vec<(Conn, Side)> {
        let mut sorted: Vec<_> = self.sockets_of(address, machine).map(|socket| (socket.conn, socket.side)).collect();
        sorted.order();
        sorted
    }

    /// The latest fault that silenced this connection.
    pub fn silence_of(&self, conn: Conn) -> Cause {
        let connection = self.place(conn).and_then(|place| self.connections[place].as_ref());
        connection.map_or(Cause::NONE, Connection::silenced_by)
    }

    /// The connections of a process in any order, each with the latest fault that silenced it and
    /// the peer's machine.
    pub fn silences_of(&self, address: Address, machine: MachineId) -> impl Iterator<Item = (Conn, Cause, MachineId)> {
        self.sockets_of(address, machine).filter_map(|Socket { conn, side, .. }| {
            let connection = self.connections[self.place(*conn)?].as_ref()?;
            Some((*conn, connection.silenced_by(), connection.ends[1 - side].machine))
        })
    }

    /// The pods of a machine that have connections, sorted by address.
    pub fn pods_on(&self, machine: MachineId) -> Vec<Address> {
        let addresses = self.sockets[machine.0 as usize].iter().map(|socket| socket.address);
        let mut pods: Vec<Address> = addresses.filter(|address| matches!(address, Address::Pod(_))).collect();
        pods.order();
        pods.dedup();
        pods
    }

    /// All connections, sorted by number.
    pub fn all(&self) -> Vec<Conn> {
        let mut all: Vec<Conn> = self.sockets.iter().flatten().map(|socket| socket.conn).collect();
        all.order();
        all.dedup();
        all
    }

    /// Closes one end. The connection is deleted when both ends are closed.
    pub fn end(&mut self, conn: Conn, side: Side, state: EndState) {
        let Some(place) = self.place(conn) else { return };
        let connection = self.connections[place].as_mut().expect("the place of a connection is filled");
        let end = &mut connection.ends[side];
        let was_open = std::mem::replace(&mut end.state, state) == EndState::Open;
        end.held.clear();
        end.held_in_buffer = 0;
        let machine = end.machine;
        let over = connection.ends.iter().all(|end| end.state != EndState::Open);
        if was_open {
            self.remove_socket(machine, self.positions[place][side]);
        }
        if over {
            match self.numbers.get_mut(index_of(conn)) {
                Some(number) => number.place = 0,
                None => _ = self.of_pods.remove(&conn),
            }
            self.connections[place] = None;
            self.free.push(place as u32);
        }
    }

    fn remove_socket(&mut self, machine: MachineId, position: usize) {
        let sockets = &mut self.sockets[machine.0 as usize];
        sockets.swap_remove(position);
        if let Some(&Socket { conn, side, .. }) = sockets.get(position) {
            let place = self.place(conn).expect("a connection with an open end exists");
            self.positions[place][side] = position;
        }
    }
}

impl ConnectionEnd {
    #[inline]
    pub fn is_open_at(&self, address: Address) -> bool {
        self.address == address && self.state == EndState::Open
    }

    /// Whether this end is open, and no earlier silence can still close it.
    pub fn is_undisturbed(&self) -> bool {
        self.state == EndState::Open && !self.closing && (!self.was_silent || !self.checking && self.held.is_empty())
    }

    /// Called when the peer stops answering. Returns when this end gives up. All earlier
    /// keep-alives were answered.
    pub fn begin_silence(&mut self, now: Time) -> Time {
        // A stream between etcd members has its own heartbeats, three per read timeout (rafthttp:
        // ConnReadTimeout / 3).
        let interval = if self.keep_alive.interval == Duration::ZERO {
            Duration::from_nanos(self.keep_alive.timeout.nanos() / 3)
        } else {
            self.keep_alive.interval
        };
        let silent_since = self.last_arrival.min(now);
        let answered = now.since(silent_since).nanos() / interval.nanos().max(1);
        self.heard = self.heard.max(silent_since + interval * answered);
        self.gives_up(now)
    }

    /// When this end gives up if it receives nothing more.
    pub fn gives_up(&self, now: Time) -> Time {
        self.heard.max(self.last_arrival.min(now)) + self.keep_alive.interval + self.keep_alive.timeout
    }

    /// Called when this end writes to a silent peer. If this is the first such message and TCP has
    /// a limit, returns when TCP gives up.
    pub fn begin_to_wait(&mut self, now: Time) -> Option<Time> {
        let first = self.unacknowledged.is_none();
        self.unacknowledged.get_or_insert(now);
        (first && self.keep_alive.unacknowledged != Duration::ZERO).then(|| now + self.keep_alive.unacknowledged)
    }

    /// Whether the keep-alives are those of TCP. The kernel answers them even for a stopped
    /// process.
    pub fn asks_the_kernel(&self) -> bool {
        self.keep_alive == ACCEPTED_KEEP_ALIVE
    }

    /// Returns the arrival time of a message that would arrive at `at` if it were the only one. It
    /// never arrives before earlier messages.
    pub fn arrival(&mut self, at: Time) -> Time {
        self.last_arrival = self.last_arrival.max(at);
        self.last_arrival
    }

    /// When this end writes a keep-alive if it hears nothing more.
    pub fn asks_at(&self) -> Time {
        self.heard + self.keep_alive.interval
    }

    /// Holds a message back. `fills`: whether it takes space in the socket's buffer. Returns true
    /// if the writer must now be informed that it is blocked.
    pub fn hold(&mut self, cause: Cause, message: Message, fills: bool) -> bool {
        self.held.push((cause, message));
        self.held_in_buffer += usize::from(fills);
        let first = self.held_in_buffer > HELD_MAX && !self.blocked;
        self.blocked |= first;
        first
    }
}
