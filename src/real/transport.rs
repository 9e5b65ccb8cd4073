//! Connections between the processes of a run: TCP on loopback. An actor gets the same inputs for a
//! connection as in the simulator.
//!
//! The client first sends its own address, the server's address and the run's token. A server does
//! not answer without the token. Data, keep-alives and the normal end of a connection are sent in
//! frames. If a connection ends without such a frame, it was reset.
//!
//! The kernel cuts links between machines if it can ([`super::network`]). The timeouts of the
//! actors are then set as TCP timeouts of the sockets. If the kernel can't, both ends of a
//! connection make the cut here: outgoing data, incoming data and dials wait. The end of a
//! connection is reported only after the cut, when TCP would send it again. A machine that is
//! killed behind a cut is therefore silent.
//!
//! On a slow link, the sender delays each message and keeps their order. A lost message is delayed
//! until TCP would send it again.
//!
//! Each end of a connection has a thread that reads and one that writes, so that the actor never
//! waits. An accepted connection has no keep-alive, because the simulator's TCP keep-alive of 150 s
//! is longer than a real run. Only etcd's peer streams have one, with the same values at both ends.

use std::io::{self, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Duration as Span;

use clustersim_base::{Cause, Duration, Map, Stream, Time};
use clustersim_clients::proxy::{self, Choice, EndpointLog, NodeTable};
use clustersim_protocol::wire::{
    Address, CloseReason, Conn, EndpointChange, KeepAlive, MachineId, Message, Server, codec,
};
use clustersim_simulator::models::network::{RETRANSMISSION, SYN_RETRANSMISSION, next_retransmission};
use nix::sys::socket::{setsockopt, sockopt::TcpUserTimeout};
use serde::{Deserialize, Serialize};

use super::addresses::Addresses;
use super::arrival::{ActorInput, InboxSender};
use super::clock::monotonic;
use super::control::{By, Cut, FaultyLinks, SlowLink};
use super::{frame, http, threads};

/// Timeout of a dial, as in the simulator (net.Dialer of client-go and etcd).
const DIAL_TIMEOUT: Span = Span::from_secs(30);
/// How long the load balancer waits for a server to say whether it is ready, before it tries the
/// next one (our choice: the interval of the balancer's checks).
const READY_TIMEOUT: Span = Span::from_secs(2);
/// If more bytes than this are unsent, the actor is asked to stop writing. This is Linux's default
/// maximum for the send buffer of a socket (net.ipv4.tcp_wmem).
const HIGH_MARK: usize = 4 << 20;
/// The actor may write again when fewer bytes than this are unsent.
const LOW_MARK: usize = HIGH_MARK / 2;
/// How often a waiting thread checks the time if nothing wakes it (our choice). This is well below
/// the shortest keep-alive of 5 s.
const CHECK_INTERVAL: Span = Span::from_millis(250);
/// TCP's longest wait before it sends data again, in nanoseconds. A message is not lost again after
/// that, as in the simulator's model.
const RETRANSMISSION_MAX: u64 = 120_000_000_000;
/// The first number for accepted connections. The actor's own dials are numbered from 1.
const FIRST_ACCEPTED: u64 = 1 << 62;

/// The first message of a client.
#[derive(Serialize, Deserialize)]
struct Hello {
    token: u128,
    from: Address,
    to: Address,
    /// Set by the load balancer. The server then first answers whether it is ready. If it is not,
    /// there is no connection.
    asks_ready: bool,
    /// Whether this is one of etcd's peer streams, which have the same keep-alive at both ends.
    peer: bool,
}

#[derive(Serialize, Deserialize)]
enum Frame {
    Data(Cause, frame::Bytes),
    Ping,
    Pong,
    Fin,
}

/// A request to the thread that writes to a connection.
enum Order {
    /// A message with its cause. It is not sent before this value of CLOCK_MONOTONIC, in
    /// nanoseconds.
    Data(Cause, Vec<u8>, u64),
    Pong,
    Close,
}

/// The connections of one actor.
#[derive(Clone)]
pub struct Transport {
    shared: Arc<Shared>,
}

/// State that all threads of a transport share.
struct Shared {
    me: Address,
    machine: MachineId,
    token: u128,
    addresses: Addresses,
    inbox: InboxSender,
    links: Mutex<Map<Conn, Arc<Link>>>,
    http: Mutex<Map<Conn, http::Handle>>,
    cuts: Mutex<Vec<Cut>>,
    slow: Mutex<(Vec<SlowLink>, Stream)>,
    changed: Condvar,
    ready: AtomicBool,
    accepted: AtomicU64,
    next_server: AtomicUsize,
    tables: Mutex<Tables>,
}

/// The endpoints of services, as the kube-proxy of this machine knows them.
struct Tables {
    log: EndpointLog,
    table: NodeTable,
    phase: Duration,
    config: proxy::Config,
    stream: Stream,
}

/// This process's end of a connection.
struct Link {
    conn: Conn,
    peer: MachineId,
    stream: TcpStream,
    orders: Sender<Order>,
    queued: AtomicUsize,
    blocked: AtomicBool,
    /// CLOCK_MONOTONIC when the last frame was received, in nanoseconds.
    last_received: AtomicU64,
    keep_alive: Option<KeepAlive>,
    /// Whether the actor has closed the connection or has been informed of its end.
    ended: AtomicBool,
}

/// Which link faults to consider.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LinkFaults {
    /// Only the faults that the transport makes. Use this for connections between actors, where the
    /// kernel makes all other faults.
    ByTransport,
    /// All faults. Use this for connections to pods, which the kernel's faults don't affect, and to
    /// find out which servers are cut off.
    All,
}

impl LinkFaults {
    fn includes(self, by_kernel: bool) -> bool {
        self == LinkFaults::All || !by_kernel
    }

    fn cut(self, cuts: &[Cut], from: MachineId, to: MachineId) -> Option<CutEffect> {
        let those = cuts.iter().filter(|cut| (cut.from, cut.to) == (from, to) && self.includes(cut.by == By::Kernel));
        those.map(|cut| if cut.by == By::Standstill { CutEffect::DelaysData } else { CutEffect::LosesData }).max()
    }
}

/// What a cut does to data that is sent during it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CutEffect {
    DelaysData,
    LosesData,
}

/// The waiting time of data that TCP sends during a cut.
struct RetransmissionWait {
    since: u64,
    /// TCP's first retransmission timeout for this data.
    first: Duration,
    lost: bool,
    /// When TCP sends the data again after the cut.
    again: Option<u64>,
}

impl RetransmissionWait {
    fn new(first: Duration) -> RetransmissionWait {
        RetransmissionWait { since: monotonic(), first, lost: false, again: None }
    }

    /// Returns how long to wait before calling this again. `None` means that the data can pass.
    /// `cut` is the cut that is in force now.
    fn remaining(&mut self, cut: Option<CutEffect>) -> Option<Span> {
        let now = monotonic();
        if let Some(effect) = cut {
            self.lost |= effect == CutEffect::LosesData;
            self.again = None;
            return Some(CHECK_INTERVAL);
        }
        if !self.lost {
            return None;
        }
        let time = |nanos| Time::ZERO + Duration::from_nanos(nanos);
        let (since, first) = (self.since, self.first);
        let again = *self
            .again
            .get_or_insert_with(|| next_retransmission(time(since), time(now), first).since(Time::ZERO).nanos());
        (now < again).then(|| CHECK_INTERVAL.min(Span::from_nanos(again - now)))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no thread panics while it holds this lock")
}

impl Transport {
    /// `stream` is the random stream by which kube-proxy chooses endpoints. `slow` is the one for
    /// the delays of slow links.
    pub fn new(
        me: Address,
        token: u128,
        addresses: Addresses,
        inbox: InboxSender,
        config: proxy::Config,
        mut stream: Stream,
        slow: Stream,
    ) -> Transport {
        let phase = stream.duration_between(Duration::ZERO, config.min_sync_period);
        let tables = Tables { log: EndpointLog::default(), table: NodeTable::default(), phase, config, stream };
        let shared = Arc::new(Shared {
            me,
            machine: addresses.machine(me),
            token,
            // Actors start with different servers, which spreads the load.
            next_server: AtomicUsize::new(addresses.number(me)),
            addresses,
            inbox,
            links: Mutex::default(),
            http: Mutex::default(),
            cuts: Mutex::default(),
            slow: Mutex::new((Vec::new(), slow)),
            changed: Condvar::new(),
            ready: AtomicBool::new(false),
            accepted: AtomicU64::new(FIRST_ACCEPTED),
            tables: Mutex::new(tables),
        });
        Transport { shared }
    }

    /// Starts to accept connections. Before this, dials are refused, as if the actor did not run.
    pub fn listen(&self) -> io::Result<()> {
        let listener = TcpListener::bind(self.shared.addresses.socket_of(self.shared.me))?;
        let accepting = Arc::clone(&self.shared);
        threads::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&accepting);
                threads::spawn(move || shared.accept(stream));
            }
        });
        Ok(())
    }

    pub fn set_links(&self, links: FaultyLinks) {
        lock(&self.shared.slow).0 = links.slow;
        *lock(&self.shared.cuts) = links.cuts;
        self.shared.changed.notify_all();
    }

    pub fn set_ready(&self, ready: bool) {
        self.shared.ready.store(ready, Ordering::SeqCst);
    }

    pub fn endpoints(&self, now: Time, cause: Cause, change: EndpointChange) {
        lock(&self.shared.tables).log.append(now, cause, change);
    }

    pub fn dial(&self, now: Time, cause: Cause, conn: Conn, to: Address, keep_alive: KeepAlive) {
        let shared = &self.shared;
        let pod = match to {
            Address::Service(ip) => {
                let mut tables = lock(&shared.tables);
                let Tables { log, table, phase, config, stream } = &mut *tables;
                table.catch_up(log, config, *phase, now, now);
                let (choice, why) = table.choose(ip, stream);
                match choice {
                    Choice::Pod(pod) => Some((pod, why.or(cause))),
                    Choice::Refused => return shared.report(why.or(cause), ActorInput::Refused(conn)),
                }
            }
            Address::Pod(pod) => Some((pod, cause)),
            _ => None,
        };
        let shared = Arc::clone(shared);
        match pod {
            Some((pod, cause)) => {
                let (handle, orders) = http::handle();
                lock(&shared.http).insert(conn, handle);
                threads::spawn(move || {
                    let machine = shared.addresses.machine_of_pod(pod);
                    let pass = |first, limit| {
                        machine.is_none_or(|machine| {
                            threads::pause(shared.slow_link_delay(shared.machine, machine, LinkFaults::All));
                            shared.wait_while_cut(machine, first, limit, LinkFaults::All)
                        })
                    };
                    http::run_request(&shared.inbox, cause, conn, pod, &orders, pass);
                    lock(&shared.http).remove(&conn);
                });
            }
            None => threads::spawn(move || shared.dial(cause, conn, to, keep_alive)),
        }
    }

    pub fn write(&self, cause: Cause, conn: Conn, message: &Message) {
        if let Some(handle) = lock(&self.shared.http).get(&conn) {
            return handle.request();
        }
        let Some(link) = lock(&self.shared.links).get(&conn).cloned() else { return };
        let body = codec::encode(message);
        let queued = link.queued.fetch_add(body.len(), Ordering::SeqCst) + body.len();
        let due = monotonic()
            + self.shared.slow_link_delay(self.shared.machine, link.peer, LinkFaults::ByTransport).as_nanos() as u64;
        // The writing thread ends only when the connection is over, so an error is harmless.
        let _ = link.orders.send(Order::Data(cause, body, due));
        if queued > HIGH_MARK && !link.blocked.swap(true, Ordering::SeqCst) {
            self.shared.report(cause, ActorInput::Blocked(conn));
        }
    }

    pub fn close(&self, conn: Conn) {
        if let Some(handle) = lock(&self.shared.http).remove(&conn) {
            handle.close();
        }
        if let Some(link) = lock(&self.shared.links).remove(&conn) {
            link.ended.store(true, Ordering::SeqCst);
            let _ = link.orders.send(Order::Close);
        }
    }
}

impl Shared {
    fn report(&self, cause: Cause, arrival: ActorInput) {
        self.inbox.send(cause, arrival);
    }

    /// Returns the additional delay of a message on the slow links between two machines.
    fn slow_link_delay(&self, from: MachineId, to: MachineId, faults: LinkFaults) -> Span {
        let (links, stream) = &mut *lock(&self.slow);
        let mut nanos = 0;
        for link in links
            .iter()
            .filter(|link| link.from.contains(&from) && link.to.contains(&to) && faults.includes(link.by_kernel))
        {
            nanos += link.latency.sample(stream).nanos();
            let mut again = RETRANSMISSION.nanos();
            while again <= RETRANSMISSION_MAX && stream.chance(link.loss) {
                nanos += again;
                again *= 2;
            }
        }
        Span::from_nanos(nanos)
    }

    /// Waits until the link to a machine is not cut in either direction, and until TCP would send
    /// lost data again. Returns false if that takes longer than `limit`.
    fn wait_while_cut(&self, there: MachineId, first: Duration, limit: Span, faults: LinkFaults) -> bool {
        let (here, mut wait) = (self.machine, RetransmissionWait::new(first));
        let deadline = wait.since + limit.as_nanos() as u64;
        let mut cuts = lock(&self.cuts);
        while let Some(span) = wait.remaining(faults.cut(&cuts, here, there).max(faults.cut(&cuts, there, here))) {
            let left = Span::from_nanos(deadline.saturating_sub(monotonic()));
            if left.is_zero() {
                return false;
            }
            (cuts, _) =
                self.changed.wait_timeout(cuts, span.min(left)).expect("no thread panics while it holds this lock");
        }
        true
    }

    fn accept(self: Arc<Shared>, mut stream: TcpStream) {
        // A client that connects and sends nothing must not block this thread.
        let _ = stream.set_read_timeout(Some(READY_TIMEOUT));
        let Ok(Some(hello)) = frame::next::<Hello>(&mut stream) else { return };
        if hello.token != self.token || hello.to != self.me {
            return;
        }
        if hello.asks_ready {
            let ready = self.ready.load(Ordering::SeqCst);
            if frame::write(&mut stream, &ready).is_err() || !ready {
                return;
            }
        }
        let conn = Conn(self.accepted.fetch_add(1, Ordering::SeqCst));
        let keep_alive = hello.peer.then_some(KeepAlive::ETCD_PEER);
        let peer = self.addresses.machine(hello.from);
        self.establish(Cause::NONE, conn, stream, peer, keep_alive, ActorInput::Accepted(conn, hello.from));
    }

    fn dial(self: Arc<Shared>, cause: Cause, conn: Conn, to: Address, keep_alive: KeepAlive) {
        let servers: Vec<Address> = self
            .addresses
            .places()
            .iter()
            .map(|(address, _)| *address)
            .filter(|address| matches!(address, Address::Api(Server(_))))
            .collect();
        let balanced = to == Address::ApiBalancer;
        let candidates = if balanced {
            let first = self.next_server.fetch_add(1, Ordering::SeqCst) % servers.len();
            servers.iter().cycle().skip(first).take(servers.len()).copied().collect()
        } else {
            vec![to]
        };
        for target in candidates {
            let machine = self.addresses.machine(target);
            let (timeout, faults) =
                if balanced { (Span::ZERO, LinkFaults::All) } else { (DIAL_TIMEOUT, LinkFaults::ByTransport) };
            if !self.wait_while_cut(machine, SYN_RETRANSMISSION, timeout, faults) {
                if balanced {
                    continue;
                }
                return self.report(cause, ActorInput::Closed(conn, CloseReason::TimedOut));
            }
            // A TCP connection needs one round trip.
            threads::pause(
                self.slow_link_delay(self.machine, machine, LinkFaults::ByTransport)
                    + self.slow_link_delay(machine, self.machine, LinkFaults::ByTransport),
            );
            match self.connect(target, balanced, keep_alive == KeepAlive::ETCD_PEER) {
                Ok(stream) => {
                    return self.establish(cause, conn, stream, machine, Some(keep_alive), ActorInput::Opened(conn));
                }
                Err(error) if error.kind() == io::ErrorKind::TimedOut && !balanced => {
                    return self.report(cause, ActorInput::Closed(conn, CloseReason::TimedOut));
                }
                Err(_) => {}
            }
        }
        self.report(cause, ActorInput::Refused(conn));
    }

    fn connect(&self, to: Address, asks_ready: bool, peer: bool) -> io::Result<TcpStream> {
        let timeout = if asks_ready { READY_TIMEOUT } else { DIAL_TIMEOUT };
        let mut stream = TcpStream::connect_timeout(&self.addresses.socket_of(to).into(), timeout)?;
        frame::write(&mut stream, &Hello { token: self.token, from: self.me, to, asks_ready, peer })?;
        if asks_ready {
            stream.set_read_timeout(Some(READY_TIMEOUT))?;
            if frame::next::<bool>(&mut stream)? != Some(true) {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
        }
        Ok(stream)
    }

    fn establish(
        self: Arc<Shared>,
        cause: Cause,
        conn: Conn,
        stream: TcpStream,
        peer: MachineId,
        keep_alive: Option<KeepAlive>,
        first: ActorInput,
    ) {
        let Ok(own) = configure(&stream, keep_alive) else { return self.report(cause, ActorInput::Refused(conn)) };
        let (orders, ordered) = channel();
        let link = Arc::new(Link {
            conn,
            peer,
            stream: own,
            orders,
            queued: AtomicUsize::new(0),
            blocked: AtomicBool::new(false),
            last_received: AtomicU64::new(monotonic()),
            keep_alive,
            ended: AtomicBool::new(false),
        });
        lock(&self.links).insert(conn, Arc::clone(&link));
        self.report(cause, first);
        let (writing, written) = (Arc::clone(&self), Arc::clone(&link));
        threads::spawn(move || writing.write(&written, &ordered));
        self.read(&link, stream);
    }

    /// Ends a connection and informs the actor, unless that has already been done.
    fn end(&self, link: &Link, reason: CloseReason) {
        if !link.ended.swap(true, Ordering::SeqCst) {
            lock(&self.links).remove(&link.conn);
            self.report(Cause::NONE, ActorInput::Closed(link.conn, reason));
        }
        let _ = link.stream.shutdown(Shutdown::Both);
        let _ = link.orders.send(Order::Close);
    }

    fn read(&self, link: &Link, stream: TcpStream) {
        let mut from = io::BufReader::new(stream);
        let mut reason = CloseReason::Reset;
        loop {
            let body = match frame::read(&mut from) {
                Ok(Some(body)) => body,
                Ok(None) => break,
                Err(error) => {
                    if error.kind() == io::ErrorKind::TimedOut {
                        reason = CloseReason::TimedOut;
                    }
                    break;
                }
            };
            self.delay_incoming(link);
            link.last_received.store(monotonic(), Ordering::SeqCst);
            match frame::value(&body) {
                Ok(Frame::Data(cause, frame::Bytes(body))) => match codec::decode(&body) {
                    Ok(message) => self.report(cause, ActorInput::Data(link.conn, message)),
                    Err(_) => break,
                },
                Ok(Frame::Ping) => {
                    let _ = link.orders.send(Order::Pong);
                }
                Ok(Frame::Pong) => {}
                Ok(Frame::Fin) => {
                    reason = CloseReason::Fin;
                    break;
                }
                Err(_) => break,
            }
        }
        self.delay_incoming(link);
        self.end(link, reason);
    }

    /// Delays received data while the link is cut. Returns early if the connection ends.
    fn delay_incoming(&self, link: &Link) {
        let mut wait = RetransmissionWait::new(RETRANSMISSION);
        let mut cuts = lock(&self.cuts);
        while let Some(span) = wait.remaining(LinkFaults::ByTransport.cut(&cuts, link.peer, self.machine))
            && !link.ended.load(Ordering::SeqCst)
        {
            (cuts, _) = self.changed.wait_timeout(cuts, span).expect("no thread panics while it holds this lock");
        }
    }

    fn write(&self, link: &Link, orders: &Receiver<Order>) {
        let mut stream = &link.stream;
        let mut last_ping = 0;
        loop {
            let order = match orders.recv_timeout(CHECK_INTERVAL) {
                Ok(order) => order,
                Err(RecvTimeoutError::Timeout) => {
                    if self.end_if_silent(link, None) {
                        return;
                    }
                    if LinkFaults::ByTransport.cut(&lock(&self.cuts), self.machine, link.peer).is_some() {
                        continue;
                    }
                    match self.keep_alive(link, &mut last_ping) {
                        Err(error) if is_timeout(&error) => return self.end(link, CloseReason::TimedOut),
                        Err(_) if link.ended.load(Ordering::SeqCst) => return,
                        _ => continue,
                    }
                }
                Err(RecvTimeoutError::Disconnected) => return,
            };
            let mut wait = RetransmissionWait::new(RETRANSMISSION);
            loop {
                let cuts = lock(&self.cuts);
                let Some(span) = wait.remaining(LinkFaults::ByTransport.cut(&cuts, self.machine, link.peer)) else {
                    break;
                };
                drop(self.changed.wait_timeout(cuts, span).expect("no thread panics while it holds this lock"));
                if self.end_if_silent(link, Some(wait.since)) {
                    return;
                }
            }
            let sent = match order {
                Order::Data(cause, body, due) => {
                    let length = body.len();
                    threads::pause(Span::from_nanos(due.saturating_sub(monotonic())));
                    let sent = stream.write_all(&frame::encode(&Frame::Data(cause, frame::Bytes(body))));
                    let left = link.queued.fetch_sub(length, Ordering::SeqCst) - length;
                    if left < LOW_MARK
                        && link.blocked.swap(false, Ordering::SeqCst)
                        && !link.ended.load(Ordering::SeqCst)
                    {
                        self.report(cause, ActorInput::Writable(link.conn));
                    }
                    sent
                }
                Order::Pong => stream.write_all(&frame::encode(&Frame::Pong)),
                Order::Close => {
                    let _ = stream.write_all(&frame::encode(&Frame::Fin));
                    let _ = stream.shutdown(Shutdown::Write);
                    return;
                }
            };
            // A timeout means that the peer has accepted no data for too long. The reading thread
            // reports all other errors.
            if sent.as_ref().is_err_and(is_timeout) {
                return self.end(link, CloseReason::TimedOut);
            }
            if sent.is_err() && link.ended.load(Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Sends a ping if the peer has been silent for the keep-alive interval. `last_ping` is the
    /// time of the last ping.
    fn keep_alive(&self, link: &Link, last_ping: &mut u64) -> io::Result<()> {
        let Some(keep_alive) = link.keep_alive else { return Ok(()) };
        // etcd's peer streams send three heartbeats per timeout (rafthttp: ConnReadTimeout / 3).
        let interval = if keep_alive.interval == Duration::ZERO {
            keep_alive.timeout.nanos() / 3
        } else {
            keep_alive.interval.nanos()
        };
        let now = monotonic();
        let quiet_since = link.last_received.load(Ordering::SeqCst).max(*last_ping);
        if now.saturating_sub(quiet_since) < interval {
            return Ok(());
        }
        *last_ping = now;
        (&link.stream).write_all(&frame::encode(&Frame::Ping))
    }

    /// Ends the connection and returns true if the peer has been silent for too long. `waiting` is
    /// the time since which data has been waiting for the end of a cut.
    fn end_if_silent(&self, link: &Link, waiting: Option<u64>) -> bool {
        let Some(keep_alive) = link.keep_alive else { return false };
        let now = monotonic();
        let silent = now.saturating_sub(link.last_received.load(Ordering::SeqCst));
        let unacknowledged = waiting.map_or(0, |since| now.saturating_sub(since));
        let limit = keep_alive.unacknowledged.nanos();
        let dead =
            silent > keep_alive.interval.nanos() + keep_alive.timeout.nanos() || (limit > 0 && unacknowledged > limit);
        if dead {
            self.end(link, CloseReason::TimedOut);
        }
        dead
    }
}

/// Whether the error means that the peer has accepted or acknowledged no data for too long.
fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut)
}

/// Sets the socket options of an actor's connection. Returns a second handle for the writing
/// thread.
fn configure(stream: &TcpStream, keep_alive: Option<KeepAlive>) -> io::Result<TcpStream> {
    stream.set_nodelay(true)?;
    stream.set_read_timeout(None)?;
    if let Some(keep_alive) = keep_alive {
        stream.set_write_timeout(Some(Span::from_nanos((keep_alive.interval + keep_alive.timeout).nanos())))?;
        let millis = keep_alive.unacknowledged.nanos() / 1_000_000;
        setsockopt(stream, TcpUserTimeout, &u32::try_from(millis).unwrap_or(u32::MAX))?;
    }
    stream.try_clone()
}
