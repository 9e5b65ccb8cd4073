//! Clients that put load on Services, and on etcd ([`etcd`]).
//!
//! The clients of a Service send requests at random times and don't wait for answers, or they are
//! users who wait for each answer ([`Pace`]). A request has its own connection unless connections
//! are kept open; `proxy` chooses the endpoint of each connection.
//!
//! A request ends as `ok` (answered in time), `refused` (no endpoint, no process that listens, or
//! an answer with an error), `reset` (the connection broke) or `timeout` (no answer and no error in
//! time). If it is repeated, the last attempt counts, and its time since the first one. A client
//! records the counts of each second when all requests that were *sent* in it have ended.
//!
//! While no request can fail, the engine lets a client [count](ServiceClient::count) its requests
//! instead of sending them. They begin at the same times either way, except in the `spans` of a
//! long run.

mod connections;
pub mod etcd;
mod outliers;
mod pace;
pub mod requester;
mod retries;
mod spans;

use clustersim_base::ranks::lower_quantile;
use clustersim_base::{Cause, Duration, Histogram, Order, SortedMap, Stream, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{Actor, Address, Conn, HttpResponse, Input, KeepAlive, Message, Outbox};
pub use outliers::{OutlierDetection, Outliers};
pub use pace::Pace;
use pace::RequestSchedule;
use requester::{Failure, Policy, Progress, Requester, Sockets};
pub use retries::Retries;

/// The settings of a client.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// The Service's cluster IP.
    pub service: PodIp,
    pub pace: Pace,
    /// How long the client waits for the answer to each attempt.
    pub timeout: Duration,
    /// The earliest time of the first request.
    pub begin: Time,
    /// There are no new requests from this time on.
    pub end: Time,
    /// The number of connections that are kept open. With 0, each attempt has its own.
    pub keep_alive: u32,
    pub retries: Option<Retries>,
    /// Whether to record the times of all requests, and not only two quantiles.
    pub has_times: bool,
}

/// The random streams of a client. Each purpose has its own, so that one setting does not change
/// what another one draws.
pub struct Streams {
    /// For the times at which requests begin.
    pub pace: Stream,
    /// For the waits before retries.
    pub retries: Stream,
    /// For the choice among idle connections.
    pub connections: Stream,
}

/// How long a waiting user pauses at least after a failed request. Our choice.
const AFTER_FAILURE: Duration = Duration::from_millis(1);

/// The time that one bucket covers.
const BUCKET: Duration = Duration::from_secs(1);

fn bucket_start(at: Time) -> Time {
    Time::from_nanos(at.nanos() - at.nanos() % BUCKET.nanos())
}

/// Counts of the requests that were sent in one second.
#[derive(Clone, Default)]
struct Bucket {
    sent: u32,
    ok: u32,
    retries: u32,
    /// Of the successful requests.
    latencies: Vec<Duration>,
    /// The others, by their causes, in the order of the first of each. There are few in one second.
    failures: Vec<Failures>,
}

/// Requests that failed for the same reason.
#[derive(Clone, Copy, Default)]
struct Failures {
    cause: Cause,
    refused: u32,
    reset: u32,
    timeout: u32,
}

impl Bucket {
    fn ended(&self) -> u32 {
        self.ok + self.failures.iter().map(Failures::sum).sum::<u32>()
    }

    fn failed(&mut self, cause: Cause, failure: Failure) {
        let place = self.failures.iter().position(|other| other.cause == cause).unwrap_or_else(|| {
            self.failures.push(Failures { cause, ..Failures::default() });
            self.failures.len() - 1
        });
        let failures = &mut self.failures[place];
        match failure {
            Failure::Refused => failures.refused += 1,
            Failure::Reset => failures.reset += 1,
            Failure::Timeout => failures.timeout += 1,
        }
    }
}

impl Failures {
    fn sum(&self) -> u32 {
        self.refused + self.reset + self.timeout
    }
}

/// The connections of an actor to a Service.
struct ToService<'o>(PodIp, &'o mut Outbox);

impl Sockets for ToService<'_> {
    fn dial(&mut self) -> Conn {
        self.1.dial(Address::Service(self.0), KeepAlive::HTTP2)
    }

    fn request(&mut self, conn: Conn) {
        self.1.write(conn, Message::HttpRequest);
    }

    fn close(&mut self, conn: Conn) {
        self.1.close(conn);
    }
}

/// A client of a Service. It is an actor without I/O.
#[derive(Clone)]
pub struct ServiceClient {
    id: u32,
    config: Config,
    schedule: RequestSchedule,
    requester: Requester,
    /// The counts by second. The key is the start of the second.
    buckets: SortedMap<Time, Bucket>,
    /// Whether new requests are left to [`ServiceClient::count`].
    is_counted: bool,
    last_failure: Option<Time>,
    /// The longest time that an answer has taken.
    slowest: Duration,
    /// The times of all answers that have been recorded.
    pub response_times: Histogram,
}

impl ServiceClient {
    pub fn new(id: u32, config: Config, streams: Streams) -> ServiceClient {
        let policy = Policy { timeout: config.timeout, keep_alive: config.keep_alive, retries: config.retries.clone() };
        ServiceClient {
            id,
            schedule: RequestSchedule::new(config.pace.clone(), config.end, streams.pace),
            requester: Requester::new(policy, streams.retries, streams.connections),
            config,
            buckets: SortedMap::new(),
            is_counted: false,
            last_failure: None,
            slowest: Duration::ZERO,
            response_times: Histogram::default(),
        }
    }

    /// The bucket for a request that was sent at this time.
    fn bucket(&mut self, sent: Time) -> &mut Bucket {
        self.buckets.entry(bucket_start(sent)).or_default()
    }

    /// Counts the requests that have ended or were repeated.
    fn note_progress(&mut self, now: Time) {
        while let Some(progress) = self.requester.take_progress() {
            match progress {
                Progress::Repeated(request) => self.bucket(request.began).retries += 1,
                Progress::Answered(request) => self.answered(request.began, now),
                Progress::Failed(request, cause, failure) => {
                    self.bucket(request.began).failed(cause, failure);
                    self.last_failure = Some(now);
                    // A user who does not think would otherwise send endless requests at one
                    // instant.
                    self.schedule.ended(now + AFTER_FAILURE);
                }
            }
        }
    }

    fn answered(&mut self, began: Time, ended: Time) {
        let bucket = self.bucket(began);
        bucket.ok += 1;
        bucket.latencies.push(ended.since(began));
        self.slowest = self.slowest.max(ended.since(began));
        self.schedule.ended(ended);
    }

    /// Whether no request has failed lately, is being repeated, or has waited for long.
    pub fn is_calm(&self, now: Time) -> bool {
        self.last_failure.is_none_or(|at| at + BUCKET * 2 <= now)
            && !self.requester.is_troubled()
            && !self.has_late_requests(now)
    }

    /// Begins or ends the counting. Before it ends, call [`ServiceClient::count`] once more.
    pub fn set_counted(&mut self, is_counted: bool) {
        self.is_counted = is_counted;
    }

    /// If the client is counted, counts all requests up to `now` as answered, each after a time
    /// that `takes` draws. Returns their number. Any client records its complete seconds.
    pub fn count(&mut self, now: Time, takes: &mut dyn FnMut() -> Duration, out: &mut Outbox) -> u64 {
        let mut counted = 0;
        while self.is_counted && self.schedule.next() <= now {
            let began = self.schedule.next();
            self.schedule.take(began);
            self.bucket(began).sent += 1;
            self.answered(began, began + takes().max(Duration::from_nanos(1)));
            counted += 1;
        }
        self.requester.counted(now, counted);
        self.flush(now, out);
        counted
    }

    /// Whether a request has waited for more than a second.
    pub fn has_late_requests(&self, now: Time) -> bool {
        self.requester.open().any(|request| request.began + BUCKET <= now)
    }

    /// The open requests that are being repeated, or have waited much longer than any answer took.
    pub fn overdue_requests(&self, now: Time) -> usize {
        let patience =
            |request: &requester::Request| if request.has_failed() { BUCKET } else { BUCKET + self.slowest * 2 };
        self.requester.open().filter(|request| request.began + patience(request) <= now).count()
    }

    /// The run ends. Open requests have neither failed nor succeeded, so they are not counted.
    pub fn finish(&mut self, now: Time, out: &mut Outbox) {
        for request in self.requester.abandon().into_iter().filter(|request| request.began + BUCKET <= now) {
            self.bucket(request.began).sent -= 1;
        }
        self.buckets.retain(|_, bucket| bucket.sent > 0);
        self.flush(now, out);
    }

    /// The connection of a request that the client will no longer wait for.
    pub fn gives_up(&self, now: Time) -> Option<Conn> {
        self.requester.gives_up(now)
    }

    /// Records the buckets of past seconds whose requests have all ended. A fact has one cause, so
    /// requests that failed for another reason than the first one have a fact of their own.
    fn flush(&mut self, now: Time, out: &mut Outbox) {
        let is_complete = |from: &Time, bucket: &Bucket| *from + BUCKET <= now && bucket.ended() >= bucket.sent;
        while let Some((from, mut bucket)) = self.buckets.pop_first_if(is_complete) {
            let until = from + BUCKET;
            bucket.latencies.order();
            bucket.latencies.iter().for_each(|latency| self.response_times.add(*latency));
            let quantile = |per_mille| lower_quantile(&bucket.latencies, per_mille);
            let subject = Subject::Actor(Address::Traffic(self.id));
            let mut record = |ok: u32, failures: &Failures, p50: Duration, p99: Duration| {
                let Failures { cause, refused, reset, timeout } = *failures;
                let what = What::Traffic { until, sent: ok + failures.sum(), ok, refused, reset, timeout, p50, p99 };
                out.because(cause);
                out.record(Fact::new(subject.clone(), what));
            };
            let first = bucket.failures.first().copied().unwrap_or_default();
            record(bucket.ok, &first, quantile(500), quantile(990));
            for failures in bucket.failures.iter().skip(1) {
                record(0, failures, Duration::ZERO, Duration::ZERO);
            }
            if self.config.has_times {
                let mut times = Histogram::default();
                bucket.latencies.iter().for_each(|latency| times.add(*latency));
                let what = What::ResponseTimes { until, sent: bucket.sent, retries: bucket.retries, times };
                out.because(first.cause);
                out.record(Fact::new(subject, what));
            }
        }
    }
}

impl Actor for ServiceClient {
    type Message = HttpResponse;

    fn step(&mut self, now: Time, input: Input<HttpResponse>, out: &mut Outbox) {
        let (cause, service) = (out.cause(), self.config.service);
        if let Input::Boot(_) = input {
            self.schedule.begin(self.config.begin.max(now));
        }
        self.requester.receive(now, &input, cause, &mut ToService(service, out));
        self.requester.expire(now, cause, &mut ToService(service, out));
        // The cause of a lost request is not that of the next ones.
        out.because(Cause::NONE);
        self.requester.repeat(now, &mut ToService(service, out));
        self.note_progress(now);
        if self.is_counted {
            return self.requester.skip_deadlines(Time::NEVER);
        }
        while self.schedule.take(now) {
            self.bucket(now).sent += 1;
            self.requester.send(now, 0, &mut ToService(service, out));
        }
        self.flush(now, out);
        // The deadline of an ended attempt stays if its wake-up may record a bucket.
        let next_record = self.buckets.keys().next().copied().unwrap_or_else(|| bucket_start(now)) + BUCKET;
        self.requester.skip_deadlines(next_record);
    }

    fn deadline(&self) -> Time {
        let (timeout, retry) = (self.requester.next_timeout(), self.requester.next_retry());
        if self.is_counted {
            return timeout.min(retry);
        }
        // After the last request, the last second is still to be recorded.
        let next = self.schedule.next().min(retry);
        let is_over = next == Time::NEVER && self.requester.open_count() == 0;
        let last = if is_over { self.buckets.keys().next() } else { None };
        timeout.min(next).min(last.map_or(Time::NEVER, |start| *start + BUCKET))
    }
}

#[cfg(test)]
mod causes {
    use std::collections::VecDeque;

    use clustersim_base::FactId;
    use clustersim_base::random::Seed;
    use clustersim_protocol::wire::{Effect, NetOp};

    use super::*;

    /// Every second request is refused because of another fact.
    #[test]
    fn requests_of_one_second_that_fail_for_two_reasons_are_two_facts() {
        let stream = |name| Seed(1).stream(name);
        let config = Config {
            service: PodIp(1),
            pace: Pace::Open { rate_milli: 20_000 },
            timeout: Duration::from_secs(1),
            begin: Time::ZERO,
            end: Time::from_secs(1),
            keep_alive: 0,
            retries: None,
            has_times: false,
        };
        let streams = Streams { pace: stream("pace"), retries: stream("retries"), connections: stream("connections") };
        let mut client = ServiceClient::new(0, config, streams);
        let mut out = Outbox::new();
        client.step(Time::ZERO, Input::Boot(Box::default()), &mut out);
        let (mut sent, mut facts) = (0, Vec::new());
        while client.deadline() < Time::NEVER {
            let now = client.deadline();
            out.begin(Cause::NONE);
            client.step(now, Input::Wake, &mut out);
            let mut effects: VecDeque<(Cause, Effect)> = out.drain().collect();
            while let Some((cause, effect)) = effects.pop_front() {
                match effect {
                    Effect::Net(NetOp::Dial(conn, ..)) => {
                        sent += 1;
                        out.begin(Cause::fact(FactId(100 + sent % 2)));
                        client.step(now, Input::Refused(conn), &mut out);
                        effects.extend(out.drain());
                    }
                    Effect::Record(_, fact) => facts.push((cause.as_fact(), fact.what)),
                    _ => {}
                }
            }
        }
        let refused = |what: &What| match what {
            What::Traffic { sent, ok: 0, refused, reset: 0, timeout: 0, .. } if sent == refused => u64::from(*refused),
            other => panic!("{other:?}"),
        };
        let seen: Vec<_> = facts.iter().map(|(cause, what)| (*cause, refused(what))).collect();
        assert_eq!(seen, [(Some(FactId(101)), sent.div_ceil(2)), (Some(FactId(100)), sent / 2)]);
        assert!(sent > 2, "{sent}");
    }
}
