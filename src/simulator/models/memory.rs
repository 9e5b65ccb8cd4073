//! The memory of a machine: what its containers use, and which of them the kernel kills when there
//! is not enough. Local storage, inodes and processes are used up in the same way, but nothing is
//! killed for them: the kubelet evicts pods ([`super::consumption`]).
//!
//! A container that uses more than its own limit is killed. So are others while all containers
//! together use more than the machine has for them: those with the highest score first, which is
//! the share of the memory that they use, in thousandths, plus their `oom_score_adj` (Linux
//! `mm/oom_kill.c`, oom_badness). The whole container is killed, as with cgroup v2.
//!
//! A machine whose system has too little memory of its own *starves* before that kill: nothing on
//! it grows any more until [`Memory::relieve`] is called.
//!
//! Nothing polls: the behaviour of a container states what it will use, and so the next instant at
//! which something happens is known. Only memory that depends on requests is updated every 10 s.
//! Containers whose behaviour states no memory use none and cost nothing.

use clustersim_base::{Duration, Order, SortedMap, Time};
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::{ContainerId, MemoryRules};
use clustersim_protocol::wire::usage::Level;

/// How often the requests of pods are counted whose memory depends on them. Our choice: the period
/// at which a kubelet looks at the memory.
const COUNT_PERIOD: Duration = Duration::from_secs(10);
/// The kernel counts memory in pages of this many bytes.
const PAGE: u64 = 4096;
/// No run lasts longer than 100 years.
const HORIZON: Duration = Duration::from_secs(100 * 366 * 86_400);

/// How much of a resource the containers of a machine may use together, in bytes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct UsageLimits {
    /// Beyond this, the kernel kills containers. `None`: it never does, and the kubelet evicts the
    /// pods of containers that exceed their own limits, too.
    pub most: Option<u64>,
    /// Beyond this, the kubelet evicts pods.
    pub alarm: u64,
}

impl UsageLimits {
    /// The containers of a machine without such a limit may use as much as they like.
    pub const NONE: UsageLimits = UsageLimits { most: Some(u64::MAX), alarm: u64::MAX };
}

/// The memory of a machine.
#[derive(Clone)]
pub struct Memory {
    limits: UsageLimits,
    /// What something else takes, so that the alarm comes that much earlier.
    reserved: u64,
    /// The containers whose use is known.
    containers: SortedMap<ContainerId, User>,
    /// Whether the kubelet still has to learn that the alarm level is exceeded.
    armed: bool,
    /// The next instant at which something exceeds a limit.
    next: Time,
    /// When the requests that pods receive are counted again. `NEVER` if nothing depends on them.
    counted_at: Time,
    /// Whether the machine starves when the containers exceed `limits.most`.
    can_starve: bool,
    starved_since: Option<Time>,
}

#[derive(Clone)]
struct User {
    usage: Level,
    rules: MemoryRules,
    /// `None` until the container starts.
    started_at: Option<Time>,
    /// The requests that the pod receives, in thousandths per second.
    requests_milli: u64,
}

impl User {
    fn at(&self, now: Time) -> u64 {
        self.started_at.map_or(0, |started_at| self.usage.at(now.since(started_at), self.requests_milli))
    }

    /// When the container will exceed its own limit.
    fn will_exceed_own_limit(&self, now: Time) -> Option<Time> {
        let started_at = self.started_at?;
        let after = self.usage.exceeds(self.rules.limit?, now.since(started_at), self.requests_milli)?;
        Some(started_at + after)
    }

    fn exceeds_own_limit(&self, now: Time) -> bool {
        self.rules.limit.is_some_and(|limit| self.at(now) > limit)
    }

    fn depends_on_requests(&self) -> bool {
        self.started_at.is_some() && matches!(self.usage, Level::PerRequest { .. })
    }
}

/// What a machine's memory causes.
#[derive(Clone, Debug, PartialEq)]
pub enum Shortage {
    /// The kernel kills this container, which exceeds its limit.
    Killed(ContainerId),
    /// The kernel kills this container, because the machine has no memory left.
    Victim(ContainerId),
    /// The containers use more than the alarm level.
    Alarm,
}

impl Memory {
    pub fn new(limits: UsageLimits) -> Memory {
        let (next, counted_at) = (Time::NEVER, Time::NEVER);
        Memory {
            limits,
            reserved: 0,
            containers: SortedMap::new(),
            armed: true,
            next,
            counted_at,
            can_starve: false,
            starved_since: None,
        }
    }

    /// Lets the machine starve when its containers use more than this.
    pub fn starves_above(&mut self, level: u64) {
        (self.limits.most, self.can_starve) = (Some(level), true);
    }

    /// Whether the machine has begun to starve, and its containers still use too much.
    pub fn is_starved(&self) -> bool {
        self.starved_since.is_some_and(|since| self.limits.most.is_some_and(|most| self.total(since) > most))
    }

    /// Ends a starvation. Returns the containers that the kernel kills for it.
    pub fn relieve(&mut self, now: Time) -> Vec<Shortage> {
        let Some(since) = self.starved_since.take() else { return Vec::new() };
        self.thawed(now, now.since(since));
        let killed = self.kill(now, false);
        self.plan(now);
        killed
    }

    /// What each running container uses.
    pub fn amounts(&self, now: Time) -> impl Iterator<Item = (&ContainerId, u64)> {
        let now = self.starved_since.unwrap_or(now);
        self.containers.iter().map(move |(id, user)| (id, user.at(now)))
    }

    /// The container that has grown the most since its start, and by how many bytes.
    pub fn most_grown(&self, now: Time) -> Option<(&ContainerId, u64)> {
        let growth =
            |(id, amount): (_, u64)| (id, amount.saturating_sub(self.containers[id].usage.at(Duration::ZERO, 0)));
        self.amounts(now).map(growth).max_by_key(|(_, bytes)| *bytes)
    }

    /// A container has been created. It uses memory after its start.
    pub fn created(&mut self, container: ContainerId, rules: MemoryRules, usage: Option<&Level>) {
        if let Some(usage) = usage.cloned() {
            self.containers.insert(container, User { usage, rules, started_at: None, requests_milli: 0 });
        }
    }

    pub fn started(&mut self, now: Time, container: &ContainerId) {
        self.runs_since(now, container, now);
    }

    pub fn runs_since(&mut self, now: Time, container: &ContainerId, started: Time) {
        if let Some(user) = self.containers.get_mut(container) {
            user.started_at = Some(self.starved_since.map_or(started, |since| since.min(started)));
            if user.depends_on_requests() {
                self.counted_at = now;
            }
            self.plan(now);
        }
    }

    pub fn ended(&mut self, now: Time, container: &ContainerId) {
        if self.containers.remove(container).is_some() {
            self.plan(now);
        }
    }

    /// The pod is gone, with the containers that were created and never started.
    pub fn forget(&mut self, pod: &Uid) {
        if !self.containers.is_empty() {
            self.containers.retain(|container, _| container.pod != *pod);
        }
    }

    /// The pods whose requests have to be counted now.
    pub fn uncounted(&self, now: Time) -> Vec<Uid> {
        let is_due = self.counted_at <= now;
        let users = self.containers.iter().filter(|(_, user)| is_due && user.depends_on_requests());
        users.map(|(container, _)| container.pod.clone()).collect()
    }

    /// Sets how many requests a pod receives, in thousandths per second.
    pub fn count(&mut self, pod: &Uid, requests_milli: u64) {
        for (_, user) in self.containers.iter_mut().filter(|(container, _)| container.pod == *pod) {
            user.requests_milli = requests_milli;
        }
    }

    /// Reads what each container uses. The next alarm comes when the level is exceeded after this.
    pub fn read(&mut self, now: Time) -> SortedMap<ContainerId, u64> {
        self.watch(now);
        self.amounts(now).map(|(id, used)| (id.clone(), used)).collect()
    }

    /// Like [`Memory::read`], in whole pages, as the kernel counts memory.
    pub fn read_pages(&mut self, now: Time) -> SortedMap<ContainerId, u64> {
        self.read(now).into_iter().map(|(id, used)| (id, used.next_multiple_of(PAGE))).collect()
    }

    /// Gives an alarm when the level is exceeded, or now if it already is.
    pub fn watch(&mut self, now: Time) {
        self.armed = true;
        self.plan(now);
    }

    /// The machine was frozen for this long, and its containers with it.
    pub fn thawed(&mut self, now: Time, frozen_for: Duration) {
        for started_at in self.containers.values_mut().filter_map(|user| user.started_at.as_mut()) {
            *started_at += frozen_for;
        }
        self.starved_since = self.starved_since.map(|since| since + frozen_for);
        // What was due meanwhile is due now.
        self.counted_at = self.counted_at.max(now);
        self.plan(now);
    }

    /// The machine has lost power.
    pub fn clear(&mut self) {
        *self = Memory { reserved: self.reserved, can_starve: self.can_starve, ..Memory::new(self.limits) };
    }

    pub fn deadline(&self) -> Time {
        if self.starved_since.is_some() { Time::NEVER } else { self.next.min(self.counted_at) }
    }

    /// Handles what is due. The killed containers no longer use any memory.
    pub fn wake(&mut self, now: Time) -> Vec<Shortage> {
        if now < self.deadline() {
            return Vec::new();
        }
        if self.counted_at <= now {
            let is_needed = self.containers.values().any(User::depends_on_requests);
            self.counted_at = if is_needed { now + COUNT_PERIOD } else { Time::NEVER };
        }
        let mut found = self.kill(now, self.can_starve);
        if self.armed
            && self.starved_since.is_none()
            && (self.total(now) > self.alarm() || self.is_own_limit_exceeded(now))
        {
            self.armed = false;
            found.push(Shortage::Alarm);
        }
        self.plan(now);
        found
    }

    /// Kills containers until all are within the limits, or until the machine begins to starve.
    fn kill(&mut self, now: Time, starves_first: bool) -> Vec<Shortage> {
        let mut found = Vec::new();
        while let Some(victim) = self.victim(now) {
            let is_over = self.containers.get(&victim).is_some_and(|user| user.exceeds_own_limit(now));
            if starves_first && !is_over {
                self.starved_since = Some(now);
                break;
            }
            self.containers.remove(&victim);
            found.push(if is_over { Shortage::Killed(victim) } else { Shortage::Victim(victim) });
        }
        found
    }

    /// Whether the kubelet has to evict the pod of a container that exceeds its own limit.
    fn is_own_limit_exceeded(&self, now: Time) -> bool {
        self.limits.most.is_none() && self.containers.values().any(|user| user.exceeds_own_limit(now))
    }

    /// The next container that the kernel kills.
    fn victim(&self, now: Time) -> Option<ContainerId> {
        let most = self.limits.most?;
        if let Some((id, _)) = self.containers.iter().find(|(_, user)| user.exceeds_own_limit(now)) {
            return Some(id.clone());
        }
        if self.total(now) <= most {
            return None;
        }
        let score = |user: &User| {
            let share = u128::from(user.at(now)) * 1000 / u128::from(most.max(1));
            i64::try_from(share).unwrap_or(i64::MAX).saturating_add(user.rules.oom_score_adj)
        };
        let running = self.containers.iter().filter(|(_, user)| user.started_at.is_some());
        running.max_by_key(|(_, user)| score(user)).map(|(id, _)| id.clone())
    }

    /// Sets how much something other than the containers takes.
    pub fn reserve(&mut self, now: Time, amount: u64) {
        self.reserved = amount;
        self.plan(now);
    }

    fn alarm(&self) -> u64 {
        self.limits.alarm.saturating_sub(self.reserved)
    }

    /// What all containers use together.
    pub fn total(&self, now: Time) -> u64 {
        self.containers.values().fold(0, |total, user| total.saturating_add(user.at(now)))
    }

    fn plan(&mut self, now: Time) {
        let own = self.containers.values().filter_map(|user| user.will_exceed_own_limit(now));
        let own = own.filter(|_| self.armed || self.limits.most.is_some()).min().unwrap_or(Time::NEVER);
        let alarm = if self.armed { self.alarm() } else { u64::MAX };
        self.next = own.min(self.total_exceeds(alarm.min(self.limits.most.unwrap_or(u64::MAX)), now));
    }

    /// The first instant from `from` on at which all containers together use more than `limit`.
    ///
    /// Between two points of their curves, the sum is a straight line. It is rounded, so that the
    /// result may be late by as long as the sum takes to grow by one byte per container.
    fn total_exceeds(&self, limit: u64, from: Time) -> Time {
        if self.containers.is_empty() || limit == u64::MAX {
            return Time::NEVER;
        }
        if self.total(from) > limit {
            return from;
        }
        let mut points: Vec<Time> = Vec::new();
        let mut grows = false;
        for user in self.containers.values() {
            let Some(started_at) = user.started_at else { continue };
            match &user.usage {
                Level::Constant(_) | Level::PerRequest { .. } => {}
                Level::Curve(curve) => points.extend(curve.iter().map(|(after, _)| started_at + *after)),
                Level::Leak { growth, .. } => grows |= *growth > 0,
            }
        }
        points.retain(|point| *point > from);
        points.order();
        let mut start = from;
        for end in points {
            if self.total(end) > limit {
                return self.search(limit, start, end);
            }
            start = end;
        }
        let mut step = Duration::from_secs(1);
        while grows && start < from + HORIZON {
            let end = start + step;
            if self.total(end) > limit {
                return self.search(limit, start, end);
            }
            (start, step) = (end, step * 2);
        }
        Time::NEVER
    }

    /// The instant between the two at which the total exceeds `limit`. It does at `end`, and not at
    /// `start`.
    fn search(&self, limit: u64, mut start: Time, mut end: Time) -> Time {
        while end.since(start) > Duration::from_nanos(1) {
            let middle = start + end.since(start).scale(1, 2);
            if self.total(middle) > limit { end = middle } else { start = middle }
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn container(pod: &str) -> ContainerId {
        ContainerId { pod: pod.into(), index: 0, attempt: 0 }
    }

    fn leak(from: u64, growth: u64) -> Level {
        Level::Leak { from, growth, per: MINUTE }
    }

    fn start(memory: &mut Memory, pod: &str, usage: Level, rules: MemoryRules) {
        memory.created(container(pod), rules, Some(&usage));
        memory.started(Time::ZERO, &container(pod));
    }

    /// Simulates on until nothing happens any more. Returns the seconds with what happened.
    fn shortages(memory: &mut Memory) -> Vec<(u64, Shortage)> {
        let mut found = Vec::new();
        while memory.deadline() != Time::NEVER {
            let now = memory.deadline();
            found.extend(memory.wake(now).into_iter().map(|shortage| (now.since(Time::ZERO).as_secs(), shortage)));
        }
        found
    }

    #[test]
    fn a_container_is_killed_when_it_exceeds_its_limit() {
        let mut memory = Memory::new(UsageLimits { most: Some(1000), alarm: 900 });
        let rules = MemoryRules { limit: Some(199), oom_score_adj: 0 };
        start(&mut memory, "leaks", leak(100, 10), rules);
        start(&mut memory, "steady", Level::Constant(199), rules);
        assert_eq!(shortages(&mut memory), [(600, Shortage::Killed(container("leaks")))]);
    }

    #[test]
    fn without_a_killer_an_exceeded_limit_is_an_alarm() {
        let mut storage = Memory::new(UsageLimits { most: None, alarm: 1_000 });
        let rules = MemoryRules { limit: Some(199), oom_score_adj: 0 };
        start(&mut storage, "writes", leak(100, 10), rules);
        assert_eq!(shortages(&mut storage), [(600, Shortage::Alarm)]);
        storage.read(Time::from_secs(610));
        assert_eq!(storage.deadline(), Time::from_secs(610), "the limit is still exceeded");
    }

    #[test]
    fn a_machine_without_memory_kills_by_score_after_the_alarm() {
        let mut memory = Memory::new(UsageLimits { most: Some(1000), alarm: 800 });
        let rules = |oom_score_adj| MemoryRules { limit: None, oom_score_adj };
        start(&mut memory, "guaranteed", leak(500, 60), rules(-997));
        start(&mut memory, "burstable", Level::Constant(200), rules(700));
        start(&mut memory, "small", Level::Constant(10), rules(999));
        assert_eq!(
            shortages(&mut memory),
            [
                (91, Shortage::Alarm),
                (291, Shortage::Victim(container("small"))),
                (301, Shortage::Victim(container("burstable"))),
                (501, Shortage::Victim(container("guaranteed"))),
            ]
        );
    }

    #[test]
    fn the_sum_of_curves_exceeds_the_alarm_level_at_an_exact_instant_and_after_each_reading() {
        let curve = |points: &[(u64, u64)]| {
            Level::Curve(points.iter().map(|(minute, amount)| (MINUTE * *minute, *amount)).collect())
        };
        let mut memory = Memory::new(UsageLimits { most: Some(10_000), alarm: 150 });
        let rules = MemoryRules { limit: None, oom_score_adj: 0 };
        start(&mut memory, "a", curve(&[(0, 0), (10, 100), (20, 0), (30, 100)]), rules);
        start(&mut memory, "b", curve(&[(0, 100), (10, 0), (20, 100), (30, 1000)]), rules);
        let first = memory.deadline();
        assert_eq!(memory.wake(first), [Shortage::Alarm]);
        assert!(memory.total(first) == 151 && memory.total(first - Duration::from_millis(100)) == 150);
        assert_eq!(memory.deadline(), Time::NEVER, "one alarm is enough until the kubelet has read the memory");
        assert_eq!(memory.read_pages(first).into_values().collect::<Vec<_>>(), [PAGE, PAGE]);
        assert_eq!(memory.deadline(), first, "the level is still exceeded");
    }

    #[test]
    fn memory_that_depends_on_requests_is_updated_every_ten_seconds() {
        let mut memory = Memory::new(UsageLimits { most: Some(1000), alarm: 900 });
        let rules = MemoryRules { limit: Some(500), oom_score_adj: 0 };
        start(&mut memory, "busy", Level::PerRequest { idle: 100, each: 10 }, rules);
        let mut killed = Vec::new();
        for rate in [20_000, 40_000, 41_000] {
            let now = memory.deadline();
            for pod in memory.uncounted(now) {
                memory.count(&pod, rate);
            }
            killed.push((now.since(Time::ZERO).as_secs(), memory.wake(now).len()));
        }
        assert_eq!(killed, [(0, 0), (10, 0), (20, 1)]);
    }
}
