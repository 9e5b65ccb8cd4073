//! The capacity of pods that answer requests: how many requests a pod answers at the same time, how
//! many wait for their turn, and how much CPU time each one gets.
//!
//! A request uses a core during its service time, or during a share of it. The requests that a pod
//! answers share its CPU limit equally, and all pods of a machine share its cores; no request gets
//! more than one core. All requests of a pod therefore progress at the same rate. A pod needs only
//! one counter of the service time that each of its requests has received since the pod's first
//! one, and one sorted set of the counter values at which requests are done.
//!
//! A request with calls keeps its slot after its service time, without using a core, until the host
//! [frees](Servers::free) it.
//!
//! A pod that has begun a request completes it even if the client no longer waits, because most
//! servers notice a closed connection only when they write the answer.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use clustersim_base::{Cause, Duration, SortedMap, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::Conn;

/// How a server handles many requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Serving {
    /// The number of requests that the pod answers at the same time.
    pub concurrency: u32,
    /// The number of further requests that wait for their turn. The pod rejects all others.
    pub queue: u32,
    /// The share of its service time in which a request uses a core, in thousandths. In the rest,
    /// it waits for something else, such as a database.
    pub cpu_share_milli: u64,
    /// Whether `httpGet` and `grpc` probes wait for their turn like other requests.
    pub queues_probes: bool,
}

/// How many requests a pod can answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capacity {
    pub serving: Serving,
    /// The pod's CPU limit in thousandths of a core. `None`: only the machine limits it.
    pub cpu_milli: Option<u64>,
}

/// A request that a pod has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    pub conn: Conn,
    pub cause: Cause,
    /// The service time: how long the answer takes if nothing slows it down.
    pub takes: Duration,
    /// If it has more to do afterwards: the number of that job, and its pod.
    pub job: Option<(u64, PodIp)>,
}

/// The pod rejects a request because too many others wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overloaded;

/// When a pod answers a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Turn {
    /// After this time, and after this many requests that came earlier.
    After { wait: Duration, ahead: u32 },
    /// The queue is full.
    Refused,
}

/// The service time of a probe (our choice).
const PROBE_TAKES: Duration = Duration::from_millis(1);

/// The pods of one machine that have a capacity.
#[derive(Clone, Debug)]
pub struct Servers {
    cores_milli: u64,
    /// The speed of the machine in thousandths. 0 while it is frozen.
    speed_milli: u64,
    /// The pods that have requests.
    busy: SortedMap<PodIp, Server>,
    /// The time up to which the progress of all requests has been computed.
    advanced_to: Time,
    deadline: Time,
    /// Number of the next request on this machine.
    next: u64,
}

/// Progress is counted in millionths of a nanosecond, so that rates can be integers.
const MILLIONTHS: u128 = 1_000_000;

#[derive(Clone, Debug)]
struct Server {
    capacity: Capacity,
    /// The speed of each request in millionths of the full speed.
    rate: u64,
    /// The service time that each request has received since the pod became busy, in millionths of
    /// a nanosecond.
    progress: u128,
    /// (value of `progress` at which the answer is ready, number of the request)
    active: SortedMap<(u128, u64), Request>,
    waiting: VecDeque<Request>,
    /// The number of requests that wait for their calls.
    held: u32,
    /// When the last of them freed its slot, and for how long it had held it.
    last_freed: (Time, Duration),
}

impl Server {
    fn has_free_slot(&self) -> bool {
        self.active.len() + (self.held as usize) < self.capacity.serving.concurrency.max(1) as usize
    }

    /// The CPU time that the pod would use, in thousandths of a core.
    fn demand_milli(&self) -> u64 {
        let requests = self.full_demand_milli();
        self.capacity.cpu_milli.map_or(requests, |limit| limit.min(requests))
    }

    /// The CPU time that the pod would use without a limit.
    fn full_demand_milli(&self) -> u64 {
        self.active.len() as u64 * self.capacity.serving.cpu_share_milli
    }

    fn begin(&mut self, number: u64, request: Request) {
        let ready_at = self.progress + u128::from(request.takes.nanos()) * MILLIONTHS;
        self.active.insert((ready_at, number), request);
    }

    /// The time until the next answer is ready, at the current rate.
    fn next_answer(&self) -> Option<Duration> {
        let ((ready_at, _), _) = self.active.first_key_value()?;
        let left = ready_at.saturating_sub(self.progress);
        let nanos = left.div_ceil(u128::from(self.rate).max(1));
        (self.rate > 0).then(|| Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)))
    }
}

impl Servers {
    pub fn new(cores: u32) -> Servers {
        Servers {
            cores_milli: u64::from(cores.max(1)) * 1000,
            speed_milli: 1000,
            busy: SortedMap::new(),
            advanced_to: Time::ZERO,
            deadline: Time::NEVER,
            next: 0,
        }
    }

    /// When the next answer is ready. The host then calls [`Servers::wake`].
    pub fn deadline(&self) -> Time {
        self.deadline
    }

    /// The CPU limit of a pod, if its requests would run faster without it.
    pub fn throttling_limit(&self, pod: PodIp) -> Option<u64> {
        let server = self.busy.get(&pod)?;
        server.capacity.cpu_milli.filter(|limit| *limit < server.full_demand_milli().min(self.cores_milli))
    }

    /// A request has arrived at a pod. `answered` receives the requests whose answers are ready.
    pub fn request(
        &mut self,
        now: Time,
        pod: PodIp,
        capacity: Capacity,
        request: Request,
        answered: &mut Vec<Request>,
    ) -> Result<(), Overloaded> {
        self.wake(now, answered);
        let (active, waiting, last_freed) = (SortedMap::new(), VecDeque::new(), (now, Duration::ZERO));
        let idle = || Server { capacity, rate: 0, progress: 0, active, waiting, held: 0, last_freed };
        let server = self.busy.entry(pod).or_insert_with(idle);
        if server.has_free_slot() {
            server.begin(self.next, request);
            self.next += 1;
            self.share();
        } else if server.waiting.len() < capacity.serving.queue as usize {
            server.waiting.push_back(request);
        } else {
            return Err(Overloaded);
        }
        Ok(())
    }

    /// When a pod would answer a probe that arrives now, if its requests keep their speed. A wait
    /// that is longer than `timeout` is not computed in full. The probe delays no request.
    pub fn turn(&self, now: Time, pod: PodIp, timeout: Duration) -> Turn {
        let Some(server) = self.busy.get(&pod) else { return Turn::After { wait: Duration::ZERO, ahead: 0 } };
        let (serving, rate) = (server.capacity.serving, u128::from(server.rate.max(1)));
        let progress = server.progress + u128::from(now.since(self.advanced_to).nanos()) * rate;
        let mut begins = progress;
        let ahead = (server.active.len() + server.waiting.len()) as u32 + server.held;
        if !server.has_free_slot() {
            if server.waiting.len() >= serving.queue as usize {
                return Turn::Refused;
            }
            if server.held > 0 {
                // The ends of calls are not known. They are taken to last as long as the latest.
                let holds = server.last_freed.1.max(now.since(server.last_freed.0));
                let each = holds + server.waiting.front().map_or(Duration::ZERO, |first| first.takes);
                let wait = each.scale(server.waiting.len() as u64 + 1, u64::from(serving.concurrency.max(1)));
                return Turn::After { wait: wait + PROBE_TAKES, ahead };
            }
            let too_late = progress + u128::from(timeout.nanos()) * rate;
            let mut free: BinaryHeap<_> = server.active.keys().map(|(done, _)| Reverse(*done)).collect();
            for request in &server.waiting {
                let Some(mut first) = free.peek_mut().filter(|first| first.0 <= too_late) else { break };
                first.0 += u128::from(request.takes.nanos()) * MILLIONTHS;
            }
            begins = free.peek().map_or(progress, |first| first.0);
        }
        let left = begins.saturating_sub(progress) + u128::from(PROBE_TAKES.nanos()) * MILLIONTHS;
        let wait = Duration::from_nanos(u64::try_from(left.div_ceil(rate)).unwrap_or(u64::MAX));
        Turn::After { wait, ahead }
    }

    /// Appends the requests whose answers are ready, and begins those that have waited for them.
    pub fn wake(&mut self, now: Time, answered: &mut Vec<Request>) {
        self.advance(now);
        if now < self.deadline {
            return;
        }
        for server in self.busy.values_mut() {
            while let Some((_, first)) = server.active.pop_first_if(|(done, _), _| *done <= server.progress) {
                answered.push(first);
                if first.job.is_some() {
                    server.held += 1;
                } else if let Some(next) = server.waiting.pop_front() {
                    server.begin(self.next, next);
                    self.next += 1;
                }
            }
        }
        self.busy.retain(|_, server| !server.active.is_empty() || server.held > 0);
        self.share();
    }

    /// A request has ended its calls, for which it has held a slot of this pod `since` then.
    pub fn free(&mut self, now: Time, pod: PodIp, since: Time) {
        let Some(server) = self.busy.get_mut(&pod).filter(|server| server.held > 0) else { return };
        (server.held, server.last_freed) = (server.held - 1, (now, now.since(since)));
        let Some(next) = server.waiting.pop_front() else {
            if server.held == 0 && server.active.is_empty() {
                self.busy.remove(&pod);
            }
            return;
        };
        self.advance(now);
        self.busy.get_mut(&pod).into_iter().for_each(|server| server.begin(self.next, next));
        self.next += 1;
        self.share();
    }

    pub fn has_free_slot(&self, pod: PodIp) -> bool {
        self.busy.get(&pod).is_none_or(Server::has_free_slot)
    }

    pub fn cores(&self) -> f64 {
        self.cores_milli as f64 / 1000.0
    }

    /// Sets the machine's speed in thousandths. 0 freezes it.
    pub fn set_speed_milli(&mut self, now: Time, speed_milli: u64, answered: &mut Vec<Request>) {
        self.wake(now, answered);
        self.speed_milli = speed_milli;
        self.share();
    }

    /// Forgets the requests of pods that have ended.
    pub fn retain(&mut self, now: Time, runs: impl Fn(PodIp) -> bool) {
        self.advance(now);
        self.busy.retain(|pod, _| runs(*pod));
        self.share();
    }

    fn advance(&mut self, now: Time) {
        let elapsed = u128::from(now.since(self.advanced_to).nanos());
        self.advanced_to = self.advanced_to.max(now);
        for server in self.busy.values_mut() {
            server.progress += elapsed * u128::from(server.rate);
        }
    }

    /// Computes the rates of all pods, and the deadline.
    fn share(&mut self) {
        let wanted: u64 = self.busy.values().map(Server::demand_milli).sum();
        let available = self.cores_milli.min(wanted);
        let mut next = Duration::MAX;
        for server in self.busy.values_mut() {
            let needed = u128::from(server.full_demand_milli());
            let by_limit = (u128::from(server.demand_milli()) * MILLIONTHS).checked_div(needed);
            let shared = by_limit.map_or(MILLIONTHS, |limit| limit * u128::from(available) / u128::from(wanted.max(1)));
            server.rate = (shared * u128::from(self.speed_milli) / 1000) as u64;
            next = next.min(server.next_answer().unwrap_or(next));
        }
        self.deadline = if next == Duration::MAX { Time::NEVER } else { self.advanced_to + next };
    }
}

#[cfg(test)]
mod tests {
    use clustersim_base::random::Seed;
    use clustersim_base::{Map, Stream, maths};

    use super::*;

    const POD: PodIp = PodIp(1);

    fn capacity(concurrency: u32, cpu_milli: Option<u64>) -> Capacity {
        Capacity {
            serving: Serving { concurrency, queue: u32::MAX, cpu_share_milli: 1000, queues_probes: true },
            cpu_milli,
        }
    }

    fn request(number: u64, takes: Duration) -> Request {
        Request { conn: Conn(number), cause: Cause::NONE, takes, job: None }
    }

    /// The mean time from arrival to answer, in units of the mean service time, for requests that
    /// arrive at random. `load` is the number of cores that they need on average.
    fn mean_time(capacity: Capacity, load: f64, service_time: impl Fn(&mut Stream) -> f64) -> f64 {
        const REQUESTS: u64 = 150_000;
        let mut arrivals = Seed(7).stream("arrivals");
        let mut services = Seed(7).stream("services");
        let mut servers = Servers::new(64);
        let (mut arrived, mut answered) = (Map::default(), Vec::new());
        let (mut now, mut total) = (Time::ZERO, 0.0);
        for number in 0..=REQUESTS {
            let next = if number == REQUESTS {
                Time::NEVER
            } else {
                now + Duration::from_secs_f64(arrivals.exponential() / load)
            };
            while servers.deadline() <= next && servers.deadline() != Time::NEVER {
                let at = servers.deadline();
                servers.wake(at, &mut answered);
                for request in answered.drain(..) {
                    let since: Time = arrived.remove(&request.conn.0).expect("each request is answered once");
                    total += at.since(since).as_secs_f64();
                }
            }
            if number < REQUESTS {
                now = next;
                arrived.insert(number, now);
                let takes = Duration::from_secs_f64(service_time(&mut services));
                servers.request(now, POD, capacity, request(number, takes), &mut answered).unwrap();
                assert_eq!(answered, [], "all answers until now have been handled");
            }
        }
        assert!(arrived.is_empty(), "{} requests got no answer", arrived.len());
        total / REQUESTS as f64
    }

    fn assert_within_2_percent(measured: f64, theory: f64) {
        assert!((measured / theory - 1.0).abs() < 0.02, "measured {measured:.4}, theory {theory:.4}");
    }

    #[test]
    fn requests_wait_as_long_as_queueing_theory_says() {
        let exponential = |stream: &mut Stream| stream.exponential();
        // M/M/1: 1 / (1 - load).
        assert_within_2_percent(mean_time(capacity(1, None), 0.5, exponential), 2.0);
        // M/M/3 at a load of 1.5: Erlang's C is 9/38, and the wait is C / (3 - load).
        assert_within_2_percent(mean_time(capacity(3, None), 1.5, exponential), 1.0 + 9.0 / 38.0 / 1.5);
        // M/G/1 (Pollaczek and Khinchine): the wait is load * E[S^2] / (2 * (1 - load)).
        assert_within_2_percent(mean_time(capacity(1, None), 0.6, |_| 1.0), 1.0 + 0.6 / 0.8);
        let sigma = 0.5;
        let log_normal = |stream: &mut Stream| maths::exp(sigma * stream.normal() - sigma * sigma / 2.0);
        let second_moment = maths::exp(sigma * sigma);
        assert_within_2_percent(mean_time(capacity(1, None), 0.5, log_normal), 1.0 + 0.5 * second_moment);
        // M/G/1 with processor sharing: 1 / (1 - load), whatever the distribution.
        assert_within_2_percent(mean_time(capacity(u32::MAX, Some(1000)), 0.5, |_| 1.0), 2.0);
    }

    #[test]
    fn a_full_queue_rejects_requests() {
        let mut servers = Servers::new(1);
        let serving = Serving { concurrency: 1, queue: 1, cpu_share_milli: 1000, queues_probes: true };
        let capacity = Capacity { serving, cpu_milli: None };
        let mut ask = |at: u64, number: u64| {
            let mut answered = Vec::new();
            let second = Duration::from_secs(1);
            let result = servers.request(Time::from_millis(at), POD, capacity, request(number, second), &mut answered);
            (result.is_ok(), answered.iter().map(|request| request.conn.0).collect::<Vec<_>>())
        };
        assert_eq!(ask(0, 1), (true, vec![]));
        assert_eq!(ask(0, 2), (true, vec![]));
        assert_eq!(ask(500, 3), (false, vec![]));
        assert_eq!(ask(1_000, 4), (true, vec![1]));
    }

    #[test]
    fn a_probe_gets_the_first_worker_that_is_free_after_all_waiting_requests() {
        let (mut servers, second) = (Servers::new(4), Duration::from_secs(1));
        for (number, seconds) in (0..).zip([1, 4, 2, 3]) {
            let request = request(number, second * seconds);
            servers.request(Time::ZERO, POD, capacity(2, None), request, &mut Vec::new()).unwrap();
        }
        let wait = Duration::from_millis(3_501);
        assert_eq!(servers.turn(Time::from_millis(500), POD, second * 10), Turn::After { wait, ahead: 4 });
    }

    #[test]
    fn a_request_that_mostly_waits_needs_little_cpu() {
        let mut servers = Servers::new(4);
        let serving = Serving { concurrency: 100, queue: 0, cpu_share_milli: 100, queues_probes: true };
        let half_a_core = Capacity { serving, cpu_milli: Some(500) };
        let mut answered = Vec::new();
        let mut ends = |count: u64| {
            for number in 0..count {
                let request = request(number, Duration::from_millis(100));
                servers.request(Time::ZERO, POD, half_a_core, request, &mut answered).unwrap();
            }
            servers.deadline()
        };
        assert_eq!(ends(5), Time::from_millis(100), "five requests need half a core");
        assert_eq!(ends(5), Time::from_millis(200), "ten share what five need");
    }

    #[test]
    fn requests_share_the_cpu_limit_and_the_cores_of_the_machine() {
        let mut servers = Servers::new(1);
        let half_a_core = capacity(10, Some(500));
        let mut answered = Vec::new();
        let takes = Duration::from_millis(100);
        servers.request(Time::ZERO, POD, half_a_core, request(1, takes), &mut answered).unwrap();
        assert_eq!(servers.deadline(), Time::from_millis(200));
        servers.request(Time::ZERO, POD, half_a_core, request(2, takes), &mut answered).unwrap();
        assert_eq!(servers.deadline(), Time::from_millis(400), "two requests share half a core");
        // A second pod wants a whole core, so the machine's only core is shared 1 to 2.
        servers.request(Time::ZERO, PodIp(2), capacity(1, None), request(3, takes), &mut answered).unwrap();
        assert_eq!(servers.deadline(), Time::from_nanos(150_000_151), "two thirds of a core");
        servers.set_speed_milli(Time::ZERO, 0, &mut answered);
        assert_eq!(servers.deadline(), Time::NEVER, "a frozen machine computes nothing");
        servers.set_speed_milli(Time::from_secs(1), 1000, &mut answered);
        servers.retain(Time::from_secs(1), |pod| pod != POD);
        assert_eq!(servers.deadline(), Time::from_millis(1_100));
        servers.wake(Time::from_millis(1_100), &mut answered);
        assert_eq!(answered, [request(3, takes)]);
    }
}
