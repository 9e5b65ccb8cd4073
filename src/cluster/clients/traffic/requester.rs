//! The client that `traffic` and the calls of pods share: attempts, timeouts, retries and kept
//! connections. Its owner decides when a request begins, and what follows from its end.

use std::collections::VecDeque;

use clustersim_base::{Cause, Duration, Map, SortedMap, Stream, Time};
use clustersim_protocol::wire::{CloseReason, Conn, HttpResponse, Input};

use super::connections::ConnectionPool;
use super::retries::{Retrier, Retries};

/// How a client sends its requests.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// How long the client waits for the answer to each attempt.
    pub timeout: Duration,
    /// The number of connections that are kept open. With 0, each attempt has its own.
    pub keep_alive: u32,
    pub retries: Option<Retries>,
}

/// The network, as a [`Requester`] uses it.
pub trait Sockets {
    /// Opens a connection to the server.
    fn dial(&mut self) -> Conn;

    fn request(&mut self, conn: Conn);

    fn close(&mut self, conn: Conn);
}

/// A request with at least one attempt.
#[derive(Clone, Copy, Debug)]
pub struct Request {
    /// When the first attempt began.
    pub began: Time,
    attempts: u32,
    /// A number of the owner's choice.
    pub tag: u64,
}

impl Request {
    /// Whether an earlier attempt has failed.
    pub fn has_failed(&self) -> bool {
        self.attempts > 1
    }
}

/// How the last attempt of a request has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    Refused,
    Reset,
    Timeout,
}

/// What has become of a request.
#[derive(Clone, Copy, Debug)]
pub enum Progress {
    /// Another attempt has begun.
    Repeated(Request),
    Answered(Request),
    Failed(Request, Cause, Failure),
}

/// An attempt without a result so far. The number distinguishes those on the same connection.
#[derive(Clone, Copy)]
struct Attempt {
    number: u64,
    request: Request,
}

/// Sends requests to one server, and repeats those that fail.
#[derive(Clone)]
pub struct Requester {
    timeout: Duration,
    retrier: Retrier,
    connections: ConnectionPool,
    attempts: u64,
    in_flight: Map<Conn, Attempt>,
    /// (deadline, connection, number of the attempt), the earliest first, since all attempts have
    /// the same timeout. Those of ended attempts stay until [`Requester::skip_deadlines`].
    deadlines: VecDeque<(Time, Conn, u64)>,
    /// Failed requests by the time and number of their next attempt.
    repeated: SortedMap<(Time, u64), Request>,
    /// The number of requests whose first attempt failed and that have not ended.
    troubled: u64,
    /// Why they failed. Their retries are more load, and thus the likely reason of failures without
    /// a known cause.
    trouble: Cause,
    progress: VecDeque<Progress>,
}

impl Requester {
    /// `retries` draws the waits before retries, and `connections` chooses among idle connections.
    pub fn new(policy: Policy, retries: Stream, connections: Stream) -> Requester {
        Requester {
            timeout: policy.timeout,
            retrier: Retrier::new(policy.retries, retries),
            connections: ConnectionPool::new(policy.keep_alive, connections),
            attempts: 0,
            in_flight: Map::default(),
            deadlines: VecDeque::new(),
            repeated: SortedMap::new(),
            troubled: 0,
            trouble: Cause::NONE,
            progress: VecDeque::new(),
        }
    }

    /// Begins a request.
    pub fn send(&mut self, now: Time, tag: u64, sockets: &mut dyn Sockets) {
        self.retrier.requested(now, 1);
        self.attempt(now, Request { began: now, attempts: 0, tag }, sockets);
    }

    /// Adds requests that were counted instead of sent to the budget of retries.
    pub fn counted(&mut self, now: Time, requests: u64) {
        self.retrier.requested(now, requests);
    }

    /// Handles an input about a connection.
    pub fn receive(&mut self, now: Time, input: &Input<HttpResponse>, cause: Cause, sockets: &mut dyn Sockets) {
        match *input {
            Input::Opened(conn) => {
                if self.in_flight.contains_key(&conn) {
                    sockets.request(conn);
                }
            }
            Input::Data(conn, response) => {
                if !self.connections.answered(conn) {
                    sockets.close(conn);
                }
                match response {
                    HttpResponse::Ok => self.answered(conn),
                    HttpResponse::Unavailable => self.failed(now, conn, cause, Failure::Refused),
                }
            }
            Input::Refused(conn) => {
                self.connections.closed(conn);
                self.failed(now, conn, cause, Failure::Refused);
            }
            Input::Closed(conn, reason) => {
                self.connections.closed(conn);
                let failure = match reason {
                    CloseReason::TimedOut => Failure::Timeout,
                    CloseReason::Reset
                    | CloseReason::Fin
                    | CloseReason::ExpiredCertificate
                    | CloseReason::ServerError => Failure::Reset,
                };
                self.failed(now, conn, cause, failure);
            }
            Input::Boot(_)
            | Input::Wake
            | Input::Accepted(..)
            | Input::Blocked(_)
            | Input::Writable(_)
            | Input::Synced(_)
            | Input::Container(_)
            | Input::Done(_) => {}
        }
    }

    /// Ends the attempts whose deadline has passed.
    pub fn expire(&mut self, now: Time, cause: Cause, sockets: &mut dyn Sockets) {
        while let Some((_, conn, number)) = self.deadlines.front().copied().filter(|(deadline, ..)| *deadline <= now) {
            self.deadlines.pop_front();
            if self.is_open(conn, number) {
                sockets.close(conn);
                self.connections.closed(conn);
                self.failed(now, conn, cause, Failure::Timeout);
            }
        }
    }

    /// Begins the retries that are due.
    pub fn repeat(&mut self, now: Time, sockets: &mut dyn Sockets) {
        while let Some((_, request)) = self.repeated.pop_first_if(|(at, _), _| *at <= now) {
            self.progress.push_back(Progress::Repeated(request));
            self.attempt(now, request, sockets);
        }
    }

    /// The oldest news that the owner has not taken yet.
    pub fn take_progress(&mut self) -> Option<Progress> {
        self.progress.pop_front()
    }

    /// When the next attempt times out.
    pub fn next_timeout(&self) -> Time {
        self.deadlines.front().map_or(Time::NEVER, |(deadline, ..)| *deadline)
    }

    /// When the next retry begins.
    pub fn next_retry(&self) -> Time {
        self.repeated.first_key_value().map_or(Time::NEVER, |((at, _), _)| *at)
    }

    /// Drops the first deadlines before this time while their attempts have ended.
    pub fn skip_deadlines(&mut self, before: Time) {
        while self.deadlines.front().is_some_and(|&(at, conn, number)| at < before && !self.is_open(conn, number)) {
            self.deadlines.pop_front();
        }
    }

    /// The connection of the oldest attempt that times out by this time.
    pub fn gives_up(&self, now: Time) -> Option<Conn> {
        let mut due = self.deadlines.iter().take_while(|(deadline, ..)| *deadline <= now);
        due.find(|(_, conn, number)| self.is_open(*conn, *number)).map(|(_, conn, _)| *conn)
    }

    /// The request whose attempt uses this connection.
    pub fn request_on(&self, conn: Conn) -> Option<Request> {
        self.in_flight.get(&conn).map(|attempt| attempt.request)
    }

    /// The requests that have not ended, in any order.
    pub fn open(&self) -> impl Iterator<Item = &Request> {
        self.in_flight.values().map(|attempt| &attempt.request).chain(self.repeated.values())
    }

    pub fn open_count(&self) -> usize {
        self.in_flight.len() + self.repeated.len()
    }

    /// Whether a request that has failed is being repeated.
    pub fn is_troubled(&self) -> bool {
        self.troubled > 0
    }

    /// Forgets all open requests. Returns them.
    pub fn abandon(&mut self) -> Vec<Request> {
        let open = self.open().copied().collect();
        self.in_flight.clear();
        self.repeated.clear();
        open
    }

    fn attempt(&mut self, now: Time, mut request: Request, sockets: &mut dyn Sockets) {
        request.attempts += 1;
        self.attempts += 1;
        let conn = match self.connections.take() {
            Some(conn) => {
                sockets.request(conn);
                conn
            }
            None => {
                let conn = sockets.dial();
                self.connections.opened(conn);
                conn
            }
        };
        self.in_flight.insert(conn, Attempt { number: self.attempts, request });
        self.deadlines.push_back((now + self.timeout, conn, self.attempts));
    }

    fn answered(&mut self, conn: Conn) {
        if let Some(Attempt { request, .. }) = self.in_flight.remove(&conn) {
            self.ended(request, Progress::Answered(request));
        }
    }

    /// Handles a failed attempt. The request ends, unless it is repeated.
    fn failed(&mut self, now: Time, conn: Conn, cause: Cause, failure: Failure) {
        let Some(Attempt { number, request }) = self.in_flight.remove(&conn) else { return };
        let cause = cause.or(self.trouble);
        if let Some(wait) = self.retrier.wait(now, request.attempts) {
            self.trouble = cause;
            self.troubled += u64::from(request.attempts == 1);
            self.repeated.insert((now + wait, number), request);
            return;
        }
        self.ended(request, Progress::Failed(request, cause, failure));
    }

    fn ended(&mut self, request: Request, progress: Progress) {
        if request.attempts > 1 {
            self.troubled -= 1;
            if self.troubled == 0 {
                self.trouble = Cause::NONE;
            }
        }
        self.progress.push_back(progress);
    }

    fn is_open(&self, conn: Conn, attempt: u64) -> bool {
        self.in_flight.get(&conn).is_some_and(|open| open.number == attempt)
    }
}
