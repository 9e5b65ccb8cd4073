//! Evaluates the expectations of a scenario during a run, on the state that the observer has
//! collected.

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Map, Name, SortedMap, Time};
use clustersim_objects::{Key, Kind, Phase, RolloutState};
use clustersim_protocol::wire::Member;

use super::boot::Boot;
use super::observer::Observer;
use crate::engine::plan::{Expectation, JobState, Plan, PodState, Predicate, When};
use crate::engine::record::Verdict;
use crate::engine::record::recorder::Recorder;
use crate::engine::record::service_level;

/// An expectation with its current result.
#[derive(Clone)]
struct Tracker {
    expectation: Expectation,
    /// The interval in which the expectation is evaluated. For an expectation about a single
    /// instant, both ends are equal.
    from: Time,
    until: Time,
    verdict: Option<(bool, String)>,
    /// Whether it is an `eventually` that has held during the boot, and not since.
    is_of_boot: bool,
}

/// The shortfall of a workload so far: the integral of max(0, wanted - available) over time, in
/// pod-nanoseconds.
#[derive(Clone, Copy, Default)]
struct Lack {
    since: Time,
    missing: u64,
    total: u128,
}

/// All expectations of a run. Call [`Expectations::advance`] before each change of the state,
/// [`Expectations::changed`] after it, and [`Expectations::finish`] at the end.
#[derive(Clone)]
pub struct Expectations {
    trackers: Vec<Tracker>,
    /// The shortfall of each workload that has an `UnavailablePodMillis` expectation.
    lacks: Map<Key, Lack>,
    nodes: Vec<Key>,
    /// The numbers of the clients of each traffic source in the plan.
    clients: Vec<std::ops::Range<u32>>,
    /// The number of requests of each client that hang when the run ends. Until then, it is empty.
    pub(super) overdue: Vec<usize>,
    start: Time,
    planned_end: Time,
    boot: Boot,
}

impl Expectations {
    pub fn new(plan: &Plan, clients: Vec<std::ops::Range<u32>>) -> Expectations {
        let end = plan.start + plan.duration;
        let tracker = |expectation: &Expectation| {
            // A served run may go on for longer. `finish` sets its end.
            let is_open = plan.served.is_some() && matches!(expectation.when, When::Eventually | When::AtEnd);
            let end = if is_open { Time::NEVER } else { end };
            let (from, until) = match expectation.when {
                When::By(at) => (at, at),
                When::Within { fault, limit } => {
                    let at = plan.faults.get(fault).map_or(end, |fault| fault.at + limit);
                    (at, at)
                }
                When::Always { from, until } | When::Never { from, until } => (from, until),
                When::Eventually => (plan.start, end),
                When::AtEnd => (end, end),
            };
            Tracker { expectation: expectation.clone(), from, until: until.min(end), verdict: None, is_of_boot: false }
        };
        let lack = |expectation: &Expectation| {
            let Predicate::UnavailablePodMillis { workload, .. } = &expectation.predicate else { return None };
            Some((workload.clone(), Lack::default()))
        };
        Expectations {
            trackers: plan.expectations.iter().map(tracker).collect(),
            lacks: plan.expectations.iter().filter_map(lack).collect(),
            nodes: plan.nodes.iter().map(|node| Key::node(&node.shape.name)).collect(),
            clients,
            overdue: Vec::new(),
            start: plan.start,
            planned_end: end,
            boot: Boot::new(plan),
        }
    }

    /// Evaluates the expectations whose interval has ended before `now`. The observer must still
    /// have the state from before `now`.
    pub fn advance(&mut self, now: Time, observer: &Observer, recorder: &Recorder) {
        self.judge(|tracker| tracker.until < now, now, observer, recorder);
    }

    /// Evaluates the expectations after a change at `now`.
    pub fn changed(&mut self, now: Time, observer: &Observer, recorder: &Recorder) {
        for workload in observer.touched() {
            let Some(lack) = self.lacks.get_mut(workload) else { continue };
            let tally = observer.tally(workload);
            lack.total += u128::from(now.since(lack.since).nanos()) * u128::from(lack.missing);
            lack.since = now;
            lack.missing = tally.wanted.saturating_sub(tally.available);
        }
        self.judge(|_| false, now, observer, recorder);
    }

    /// The next time after `now` at which an interval begins or ends, or can be judged.
    pub(super) fn next_edge(&self, now: Time) -> Time {
        let edges = self.trackers.iter().flat_map(|tracker| {
            [
                tracker.from.truncate_to_second(),
                tracker.until.truncate_to_second(),
                tracker.until + Duration::from_nanos(1),
            ]
        });
        edges.filter(|edge| *edge > now).min().unwrap_or(Time::NEVER)
    }

    /// Moves the planned end of the run to an earlier time.
    pub fn end_at(&mut self, end: Time) {
        self.planned_end = end;
        for tracker in &mut self.trackers {
            tracker.from = tracker.from.min(end);
            tracker.until = tracker.until.min(end);
        }
    }

    /// Evaluates the remaining expectations and returns all results. If the run ends before the
    /// time of an expectation, its result is marked as not reached.
    pub fn finish(mut self, end: Time, observer: &Observer, recorder: &Recorder) -> Vec<Verdict> {
        for tracker in self.trackers.iter_mut().filter(|tracker| tracker.until == Time::NEVER) {
            tracker.until = end.max(self.planned_end);
            tracker.from = tracker.from.min(tracker.until);
        }
        let due = |tracker: &Tracker| {
            // If the run ends within the interval of `Always` or `Never`, only the part before the
            // end counts.
            let lasts = matches!(tracker.expectation.when, When::Always { .. } | When::Never { .. });
            tracker.until <= end || (lasts && tracker.from <= end)
        };
        self.judge(due, end, observer, recorder);
        for tracker in self.trackers.iter_mut().filter(|tracker| due(tracker)) {
            if let Predicate::ServiceLevel { traffic, level } = &tracker.expectation.predicate {
                let is_client = |client| traffic.iter().any(|source| self.clients[*source].contains(&client));
                let from = match tracker.expectation.when {
                    When::Always { from, .. } => from,
                    _ => self.start,
                };
                let interval = (from, tracker.until.min(end));
                tracker.verdict = Some(service_level::judge(level, recorder.facts(), is_client, interval));
            }
        }
        let verdict = |tracker: Tracker| {
            let reached = tracker.verdict.is_some();
            let (held, seen) = tracker.verdict.unwrap_or((false, "the run ended before".to_owned()));
            let Expectation { description, formerly, .. } = tracker.expectation;
            Verdict { description, held, reached, seen: seen.into(), formerly }
        };
        self.trackers.into_iter().map(verdict).collect()
    }

    /// The descriptions of the expectations that have failed so far.
    pub fn failed(&self) -> impl Iterator<Item = &str> {
        let failed = self.trackers.iter().filter(|tracker| matches!(tracker.verdict, Some((false, _))));
        failed.map(|tracker| tracker.expectation.description.as_str())
    }

    /// The positions of the expectations with `eventually` that have held only during the boot. The
    /// boot must be over.
    pub fn held_at_boot(&self) -> Vec<usize> {
        (0..self.trackers.len()).filter(|it| self.boot.is_over() && self.trackers[*it].is_of_boot).collect()
    }

    fn judge(&mut self, due: impl Fn(&Tracker) -> bool, now: Time, observer: &Observer, recorder: &Recorder) {
        self.boot.follow(now, observer, recorder);
        for number in 0..self.trackers.len() {
            if self.trackers[number].is_of_boot && self.boot.is_over() {
                let (holds, _) = self.evaluate(&self.trackers[number].expectation.predicate, now, observer, recorder);
                self.trackers[number].is_of_boot = !holds;
            }
            let tracker = &self.trackers[number];
            // The clients report the requests of a second later, so these are judged at the end.
            if matches!(tracker.expectation.predicate, Predicate::ServiceLevel { .. }) {
                continue;
            }
            let due = due(tracker);
            let inside = tracker.from <= now && now <= tracker.until;
            let is_watched = match tracker.expectation.when {
                When::By(_) | When::Within { .. } | When::AtEnd => false,
                When::Always { .. } | When::Never { .. } | When::Eventually => inside,
            };
            if tracker.verdict.is_some() || !(due || is_watched) {
                continue;
            }
            // If the interval has ended, report its end as the time. The state has not changed
            // since then.
            let at = if due { now.min(tracker.until) } else { now };
            let (holds, seen) = self.evaluate(&self.trackers[number].expectation.predicate, at, observer, recorder);
            let is_unknown = matches!(&tracker.expectation.predicate, Predicate::Fleet { figure, .. }
                if recorder.ledger.figure(figure, self.start, at).0.is_none());
            let held = match tracker.expectation.when {
                When::By(_) | When::Within { .. } | When::AtEnd => due.then_some(holds),
                When::Always { .. } if !holds => Some(false),
                When::Never { .. } if holds || is_unknown => Some(false),
                When::Eventually if holds => Some(true),
                When::Always { .. } | When::Never { .. } => due.then_some(true),
                When::Eventually => due.then_some(false),
            };
            let is_sum = matches!(tracker.expectation.predicate, Predicate::FailedRequestsPerMille { .. });
            let when = if is_sum { "by" } else { "at" };
            self.trackers[number].is_of_boot =
                holds && matches!(tracker.expectation.when, When::Eventually) && !self.boot.is_over();
            self.trackers[number].verdict =
                held.map(|held| (held, format!("{seen} {when} {:.3} s", at.since(self.start).as_secs_f64())));
        }
    }

    /// Returns whether the predicate holds, and a text with the observed value.
    fn evaluate(&self, predicate: &Predicate, now: Time, observer: &Observer, recorder: &Recorder) -> (bool, String) {
        let within = |count: u64, at_least: &Option<u64>, at_most: &Option<u64>| {
            at_least.is_none_or(|least| count >= least) && at_most.is_none_or(|most| count <= most)
        };
        match predicate {
            Predicate::Pods { workload, state, at_least, at_most } => {
                let tally = observer.tally(workload);
                let (count, word) = match state {
                    PodState::Exists => (tally.current, "exist"),
                    PodState::Ready => (tally.ready, "ready"),
                    PodState::Available => (tally.available, "available"),
                    PodState::Phase(phase) => {
                        (observer.pods(workload).filter(|pod| pod.status.phase == *phase).count() as u64, phase.name())
                    }
                };
                (within(count, at_least, at_most), format!("{count} {word}"))
            }
            Predicate::WaitingPods { workload, phase, reason, at_least, at_most } => {
                let pods = observer.pods(workload).filter(|pod| pod.status.phase == *phase);
                let (meant, others): (Vec<_>, Vec<_>) =
                    pods.partition(|pod| pod.waiting_reasons().any(|text| text.contains(reason.as_str())));
                let mut seen = format!("{} {} for this reason", meant.len(), phase.name());
                if let Some(other) = others.iter().find_map(|pod| pod.waiting_reasons().last()) {
                    seen.push_str(&format!(
                        " (another reason: {})",
                        crate::engine::obstacle::Obstacle::unschedulable(other).brief()
                    ));
                }
                (within(meant.len() as u64, at_least, at_most), seen)
            }
            Predicate::Restarts { workload, at_least, at_most } => {
                let count = observer.restarts(workload);
                (within(count, at_least, at_most), plain_count(count as usize, "restart"))
            }
            Predicate::Jobs { workload, state, at_least, at_most } => {
                let runs = observer.runs(now, workload);
                let count = match state {
                    JobState::Complete => runs.complete,
                    JobState::Failed => runs.failed,
                    JobState::Missed => runs.missed,
                };
                let mut seen = format!("{} complete, {} failed", runs.complete, runs.failed);
                if workload.kind() == Kind::CronJob {
                    seen.push_str(&format!(", {} missed", runs.missed));
                }
                (within(count, at_least, at_most), seen)
            }
            Predicate::Rollout { workload, state } => {
                let rollout = observer.get(workload).and_then(|stored| stored.object.rollout());
                let seen = match &rollout {
                    None => format!("there is no {workload}"),
                    Some(rollout) if rollout.state == RolloutState::Complete => "complete".to_owned(),
                    Some(rollout) => rollout.progress.clone(),
                };
                (rollout.is_some_and(|rollout| rollout.state == *state), seen)
            }
            Predicate::Available { workload } => available(observer, workload),
            Predicate::Spread { workload, topology_key, max_skew } => {
                let skew = skew(observer, workload, topology_key);
                (skew <= *max_skew, format!("skew {skew}"))
            }
            Predicate::UnavailablePodMillis { workload, at_most } => {
                let lack = self.lacks[workload];
                let total = lack.total + u128::from(now.since(lack.since).nanos()) * u128::from(lack.missing);
                let millis = (total / 1_000_000) as u64;
                (millis <= *at_most, format!("{}.{:03} pod-seconds", millis / 1000, millis % 1000))
            }
            Predicate::NodeReady { node, ready } => {
                let key = &self.nodes[node.0 as usize];
                let is =
                    observer.get(key).and_then(|stored| stored.object.as_node()).is_some_and(|node| node.is_ready());
                (is == *ready, if is { "Ready" } else { "not Ready" }.to_owned())
            }
            Predicate::EtcdLeaderChanges { at_least, at_most } => {
                let changes = recorder.etcd_elections.saturating_sub(1);
                (within(changes, at_least, at_most), format!("{changes} leader changes"))
            }
            Predicate::FailedRequestsPerMille { traffic, at_least, at_most } => {
                let clients = self.clients.get(*traffic).cloned().unwrap_or(0..0);
                let (mut sent, mut failed, mut hanging) = (0, 0, 0);
                for client in clients {
                    let (more, lost) = recorder.traffic.get(&client).copied().unwrap_or_default();
                    sent += more;
                    failed += lost;
                    hanging += self.overdue.get(client as usize).map_or(0, |requests| *requests as u64);
                }
                // A request that hangs may still fail, so it counts against the upper limit.
                let holds =
                    failed * 1000 >= at_least * sent.max(1) && (failed + hanging) * 1000 <= at_most * (sent + hanging);
                let open = if hanging > 0 { format!(", and {hanging} more got no response") } else { String::new() };
                (holds, format!("{failed} of {sent} requests failed{open}"))
            }
            Predicate::EtcdLeader { present } => {
                let seen = recorder.etcd_leader.map_or("no leader".to_owned(), |leader| format!("{leader} leads"));
                (recorder.etcd_leader.is_some() == *present, seen)
            }
            Predicate::EtcdMembers { voters, learners } => {
                let seen = &recorder.etcd_members;
                let names = |members: &[Member]| members.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                let mut text = format!("voters {}", names(&seen.voters));
                if !seen.learners.is_empty() {
                    text.push_str(&format!(", learners {}", names(&seen.learners)));
                }
                (!seen.is_joint() && seen.voters == *voters && seen.learners == *learners, text)
            }
            Predicate::ClientOperations { at_most_failed, at_least_ok } => {
                let clients = &recorder.clients;
                let held = at_most_failed.is_none_or(|most| clients.lost * 1000 <= most * clients.sent)
                    && at_least_ok.is_none_or(|least| clients.ok >= least);
                (
                    held,
                    format!(
                        "{} of {} operations answered, {} failed or unknown",
                        clients.ok, clients.sent, clients.lost
                    ),
                )
            }
            Predicate::LongestWriteGap { at_most, at_least } => {
                let gap = recorder.clients.gap_until(now);
                let held = at_most.is_none_or(|most| gap <= most) && at_least.is_none_or(|least| gap >= least);
                (
                    held,
                    format!(
                        "{} without an acknowledged write",
                        clustersim_base::Duration::from_millis(gap.as_millis())
                    ),
                )
            }
            Predicate::Fleet { figure, at_least, at_most } => {
                let (value, seen) = recorder.ledger.figure(figure, self.start, now);
                let range = at_least.unwrap_or(0.0)..=at_most.unwrap_or(f64::INFINITY);
                (value.is_some_and(|value| range.contains(&value)), seen)
            }
            Predicate::ServiceLevel { .. } => unreachable!("service levels are judged at the end of the run"),
            // Only `crate::study` evaluates this. Plans with a cluster have no such expectation.
            Predicate::GpuAllocation { .. } => (false, "there is no study".to_owned()),
            // Only `crate::docker` evaluates this.
            Predicate::Docker(_) => (false, "there is no Docker host".to_owned()),
            // `Plan::judged` replaces this result.
            Predicate::OfRecord(_) => (true, String::new()),
        }
    }
}

/// Whether a workload or bare pod is available, and a text with its state.
fn available(observer: &Observer, workload: &Key) -> (bool, String) {
    let Some(stored) = observer.get(workload) else { return (false, format!("there is no {workload}")) };
    if let Some(pod) = stored.object.as_pod() {
        let phase = pod.status.phase;
        let seen = format!("{}, {}ready", phase.name(), if pod.is_ready() { "" } else { "not " });
        return (pod.is_ready() || phase == Phase::Succeeded, seen);
    }
    let tally = observer.tally(workload);
    match stored.object.rollout().filter(|rollout| rollout.is_update && rollout.state != RolloutState::Complete) {
        Some(rollout) => (false, rollout.progress),
        None => (tally.available >= tally.wanted, format!("{} of {} available", tally.available, tally.wanted)),
    }
}

/// Returns how many more active, bound pods the fullest domain has than the emptiest one. Only
/// domains with a ready node are considered.
fn skew(observer: &Observer, workload: &Key, topology_key: &str) -> u64 {
    let mut counts: SortedMap<Name, u64> = SortedMap::new();
    let mut domain_of: Map<Name, Name> = Map::default();
    for (key, stored) in observer.objects().range(Key::node("")..).take_while(|(key, _)| key.kind() == Kind::Node) {
        let Some(node) = stored.object.as_node() else { continue };
        if let Some(domain) = node.meta.label(topology_key) {
            domain_of.insert(Name::new(key.name()), domain.clone());
            if node.is_ready() {
                counts.entry(domain.clone()).or_default();
            }
        }
    }
    for pod in observer.pods(workload).filter(|pod| pod.is_active()) {
        if let Some(count) =
            pod.node.as_ref().and_then(|node| domain_of.get(node)).and_then(|domain| counts.get_mut(domain))
        {
            *count += 1;
        }
    }
    counts.values().max().copied().unwrap_or(0) - counts.values().min().copied().unwrap_or(0)
}
