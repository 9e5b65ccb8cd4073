//! Measures the requests that failed or were slow, for Services and for etcd.
//!
//! Failures before a Service's first response are not counted, if that comes within a minute of the
//! first pod or during the first installation. Slow responses have no chain of causes, so they are
//! blamed on the last step, change of load or delaying fault before them.

use std::mem::discriminant;

use super::control_plane::{beginning, fault_near};
use crate::Analysis;
use crate::availability::SLOW;
use crate::buckets;
use crate::causes::of_delay;
use crate::metrics::HarmKind;
use crate::model::FailedRequests as Failed;
use crate::model::{Bucket, Model, Traffic};
use clustersim_base::{Duration, Map, Order, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_simulator::engine::record::Entry;

use super::Measure;
use super::measures::{BRIEF, Measures};
use super::minutes::{MAX_FAILED, RequestSeconds, Requests};
use super::pod_facts::PodFacts;
use crate::origin::Origin;
use HarmKind::*;

/// Failures with at most this time between them are one period.
const PAUSE: Duration = Duration::from_secs(10);
/// Fewer failures are stray, if their share of all requests is also below [`MAX_FAILED`].
const STRAY: f64 = 10.0;
/// All members of etcd know their first leader this long after its election.
const NEWS_OF_LEADER: Duration = Duration::from_secs(1);

impl Measures {
    pub(super) fn requests(&mut self, model: &Model, pods: &PodFacts, base: Option<&Measures>) {
        let mut failures: Map<&Key, Vec<&Failed>> = Map::default();
        for failed in &model.failed_requests {
            failures.entry(failed.service).or_default().push(failed);
        }
        for Traffic { service, buckets } in &model.traffic {
            let (since, slow) = base
                .and_then(|base| base.services.get(*service).copied())
                .unwrap_or_else(|| yardsticks(model, buckets, &|| pods.backends_installed_at(service)));
            let since = since.max(self.scope.since);
            let counted = &buckets::within(buckets, since, Time::NEVER);
            let measure = self.count_of(FailedRequests, service, counted.iter().map(|it| f64::from(it.failed())).sum());
            describe(measure, counted);
            if measure.is_harm && !worst_minute(counted, since.max(model.start)).are_too_many(MAX_FAILED) {
                measure.make_dip();
            }
            let own = Vec::from_iter(failures.get(service).into_iter().flatten().filter(|failed| failed.at > since));
            blame(measure, model, &own);
            let mut by_period = vec![Vec::new(); measure.periods.len()];
            for failed in own {
                by_period[measure.periods.partition_point(|period| period.until < Some(failed.at))].push(failed);
            }
            for (period, within) in measure.periods.iter_mut().zip(by_period) {
                blame(period, model, &within);
            }

            let answered = counted.iter().filter(|bucket| bucket.ok > 0);
            let slow_seconds = Vec::from_iter(answered.clone().filter(|bucket| bucket.p99 > slow));
            let slowness = self.count_of(SlowSeconds, service, answered_seconds(&slow_seconds) as f64);
            slowness.is_harm = answered_seconds(&slow_seconds) > BRIEF.as_secs();
            slowness.from = slow_seconds.first().map(|bucket| bucket.first_second());
            for seconds in slow_seconds.chunk_by(|one, next| next.first_second().since(one.at) <= PAUSE) {
                let is_harm = answered_seconds(seconds) > BRIEF.as_secs();
                let fact = is_harm.then(|| change_before(model, seconds[0].first_second())).flatten();
                let period = slowness.add_period(seconds[0].first_second(), seconds[seconds.len() - 1].at, fact);
                period.amount.value = answered_seconds(seconds) as f64;
                period.is_harm = is_harm;
            }
            slowness.fact =
                slowness.periods.iter().max_by_key(|period| period.amount.value as u64).and_then(|it| it.fact);
            slowness.due = answered.map(Bucket::answered_seconds).sum::<u64>() as f64;
            self.services.insert((*service).clone(), (since, slow));
        }
    }

    /// The requests of the minute with the most failures, after the installation.
    pub(crate) fn worst_minute(&self, model: &Model, traffic: &Traffic) -> Requests {
        let since = self.services.get(traffic.service).map_or(model.start, |(since, _)| model.start.max(*since));
        worst_minute(&traffic.buckets, since)
    }

    /// The operations of etcd's own clients. Their facts are sums, which name no cause.
    pub(super) fn operations(&mut self, analysis: &Analysis) {
        let counted = after_boot_of_etcd(&analysis.model, &analysis.clients.buckets);
        let measure = self.count(FailedRequests, "etcd", buckets::sum(counted, Bucket::failed) as f64);
        describe(measure, counted);
        measure.fact = measure.from.and_then(|from| fault_near(&analysis.model, from));
        for period in &mut measure.periods {
            period.fact = period.from.and_then(|from| fault_near(&analysis.model, from));
        }
    }
}

/// Leaves out the seconds up to etcd's first election, if that comes in time and before any fault.
fn after_boot_of_etcd<'b>(model: &Model, buckets: &'b [Bucket]) -> &'b [Bucket] {
    let is_leader = |entry: &&Entry| matches!(entry.fact.what, What::BecameLeader { .. });
    let Some(elected) = model.record.notable_entries().find(is_leader).map(|entry| entry.at) else { return buckets };
    let is_disturbed = model.faults().iter().any(|fault| fault.at <= elected);
    if is_disturbed || elected > model.start + SLOW {
        return buckets;
    }
    let faults = model.faults().iter().map(|fault| fault.at);
    let ready = faults.fold(elected + NEWS_OF_LEADER, Time::min);
    &buckets[buckets.partition_point(|bucket| bucket.first_second() <= ready)..]
}

fn worst_minute(buckets: &[Bucket], begin: Time) -> Requests {
    RequestSeconds::new(buckets, begin).worst_minute(&RequestSeconds::default(), MAX_FAILED)
}

fn answered_seconds(buckets: &[&Bucket]) -> u64 {
    buckets.iter().map(|bucket| bucket.answered_seconds()).sum()
}

/// The time from which the failures of a Service count, and from which an answer is slow.
fn yardsticks(model: &Model, buckets: &[Bucket], installed: &dyn Fn() -> Option<Time>) -> (Time, Duration) {
    // Requests before the first pods have started are no harm.
    let started = model.pods.first().map_or(model.start, |pod| pod.created) + SLOW;
    // A first answer may come much later, if requests are rare or slow.
    let last_failure = buckets.iter().take_while(|it| it.ok == 0).filter(|it| it.failed() > 0).last();
    let is_in_time = |at: &Time| {
        let failed_until = last_failure.map_or(*at, |bucket| bucket.at);
        *at <= started || installed().is_some_and(|installed| failed_until <= installed + PAUSE)
    };
    let first = buckets.iter().find(|it| it.ok > 0).map(Bucket::first_second).filter(is_in_time);
    let is_early = first.is_some_and(|first| buckets.iter().any(|it| it.at <= first && it.failed() > 0));
    let slow = (usual_time(model, buckets) * 5).max(Duration::from_millis(250));
    (first.filter(|_| is_early).unwrap_or(Time::ZERO), slow)
}

/// The usual p99 of a second. Responses may be slow for most of a run, so the time before its first
/// fault or step counts too.
fn usual_time(model: &Model, buckets: &[Bucket]) -> Duration {
    let steps = model.steps.iter().filter(|step| step.role != StepRole::Workload).map(|step| step.began);
    let first_answer = buckets.iter().find(|it| it.ok > 0).map_or(Time::NEVER, Bucket::first_second);
    let disturbed =
        steps.chain(model.faults().iter().map(|fault| fault.at)).filter(|at| at.since(first_answer) >= BRIEF).min();
    let before = buckets::within(buckets, Time::ZERO, disturbed.unwrap_or(Time::ZERO));
    [quartile(buckets, 1), quartile(&before, 3)].into_iter().flatten().min().unwrap_or_default()
}

/// A quartile of the p99 of all seconds with responses.
fn quartile(buckets: &[Bucket], number: u64) -> Option<Duration> {
    let mut times = Vec::from_iter(buckets.iter().map(|bucket| (bucket.p99, bucket.answered_seconds())));
    times.order();
    let rank = times.iter().map(|(_, seconds)| seconds).sum::<u64>() * number / 4;
    let mut passed = 0;
    for (time, seconds) in times {
        passed += seconds;
        if passed > rank {
            return Some(time);
        }
    }
    None
}

/// Fills in the periods in which requests failed, and whether they still do.
fn describe(measure: &mut Measure, buckets: &[Bucket]) {
    let second = Duration::from_secs(1);
    let is_considerable = |failed: u64, sent: u64| 20 * failed >= sent;
    measure.due = buckets.iter().map(|bucket| f64::from(bucket.sent)).sum();
    let (due, is_stray) = (measure.due, |failed: f64, due: f64| failed < STRAY && failed < MAX_FAILED * due);
    let failing = Vec::from_iter(buckets.iter().filter(|bucket| bucket.failed() > 0));
    for seconds in failing.chunk_by(|one, next| next.at.since(one.at) <= PAUSE) {
        let period = measure.add_period(seconds[0].at - second, seconds[seconds.len() - 1].at, None);
        period.amount.seconds = Some(period.amount.value.floor());
        period.amount.value = seconds.iter().map(|bucket| f64::from(bucket.failed())).sum();
        period.is_stray = is_stray(period.amount.value, due);
        let bad = seconds.iter().filter(|bucket| is_considerable(bucket.failed().into(), bucket.sent.into())).count();
        // With rare requests, most seconds have none.
        let within = buckets.partition_point(|it| Some(it.at) <= period.from)
            ..buckets.partition_point(|it| Some(it.at) <= period.until);
        let busy: u64 = buckets[within].iter().map(|bucket| bucket.length.as_secs().min(bucket.sent.into())).sum();
        period.outage =
            if 2 * bad as u64 >= busy { seconds[seconds.len() - 1].at.since(seconds[0].at) } else { Duration::ZERO };
    }
    measure.amount.seconds =
        Some(measure.periods.iter().filter_map(|period| period.amount.seconds).fold(0.0, |sum, it| sum + it));
    measure.from = measure.periods.first().and_then(|period| period.from);
    measure.outage = measure.periods.iter().map(|period| period.outage).max().unwrap_or_default();
    // A rare error near the end is no lasting harm: one in twenty of the last requests must fail.
    let (sent, failed) = buckets::at_end(buckets, BRIEF.as_secs());
    measure.lasts = failed > 1 && is_considerable(failed, sent);
    let (sent, failed) = buckets::at_end(buckets, SLOW.as_secs());
    measure.share_at_end = Some(failed as f64 / sent.max(1) as f64);
    measure.is_stray = is_stray(measure.amount.value, due);
    if let Some(last) = measure.periods.last_mut() {
        last.lasts = measure.lasts;
    }
}

/// Finds the origins of most of these failures.
fn blame(measure: &mut Measure, model: &Model, failures: &[&&Failed]) {
    let parts = Vec::from_iter(failures.iter().map(|failed| (failed.fact, u128::from(failed.requests))));
    measure.blame(model, &parts);
    measure.fact = measure.fact.and_then(|first| typical_failure(model, &parts, model.origin(first)));
}

/// The first fact with the commonest kind of failure that an origin has caused.
fn typical_failure(model: &Model, parts: &[(usize, u128)], origin: Origin) -> Option<usize> {
    let mut kinds: Map<_, (u128, usize)> = Map::default();
    for (fact, requests) in parts.iter().filter(|(fact, _)| model.origin(*fact) == origin) {
        let kind = model.record.facts[*fact].fact.setback().map(|setback| {
            (
                setback.call().map(|call| &call.hops),
                setback.blockage().map(discriminant),
                discriminant(setback.innermost()),
            )
        });
        kinds.entry(kind).or_insert((0, *fact)).0 += requests;
    }
    let total: u128 = kinds.values().map(|(requests, _)| requests).sum();
    // A failed call comes before the full queues and failed probes that follow from it.
    let is_telling = |requests: u128, fact: usize| {
        10 * requests >= total && model.record.facts[fact].fact.setback().is_some_and(|it| it.call().is_some())
    };
    kinds
        .into_values()
        .max_by_key(|&(requests, fact)| (is_telling(requests, fact), requests, fact))
        .map(|(_, fact)| fact)
}

/// The last step, change of load or delaying fault shortly before answers became slow. An answer
/// that arrives names no cause.
fn change_before(model: &Model, onset: Time) -> Option<usize> {
    let facts = &model.record.facts;
    let earlier = &facts[..facts.partition_point(|entry| entry.at <= onset)];
    let change =
        earlier.iter().rposition(|entry| matches!(entry.fact.what, What::StepBegan { .. } | What::LoadChanged { .. }));
    let fault = of_delay(model.record, onset - PAUSE..=onset, &|_| true).and_then(|number| beginning(model, number));
    fault.max(change.filter(|fact| onset.since(facts[*fact].at) <= SLOW))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_have_a_duration_and_last_only_if_many_fail_at_the_end() {
        for (failing, each, expected) in
            [(&[11, 15, 20][..], 50, (10.0, false)), (&[11, 59, 60], 50, (3.0, true)), (&[59, 60], 1, (2.0, false))]
        {
            let bucket = |at| Bucket {
                at: Time::from_secs(at),
                sent: 100,
                refused: if failing.contains(&at) { each } else { 0 },
                ..Bucket::default()
            };
            let mut measure = Measure::default();
            describe(&mut measure, &Vec::from_iter((1..=60).map(bucket)));
            assert_eq!((measure.amount.seconds.unwrap(), measure.lasts), expected, "{failing:?}");
        }
    }
}
