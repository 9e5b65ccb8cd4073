//! How the calls on an edge, or the requests to a Service, do over time.
//!
//! The record counts them in periods: a call when it ends, and a request when it is sent. A period
//! can therefore begin before its trouble, or long after it. A state here begins with its cause.

use std::cell::LazyCell;

use clustersim_base::{Duration, SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::calls::Calls;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::Record;

use crate::call_graph::{self, CallGraph};
use crate::causes::{links, of_delay};
use crate::chains::Edge;
use crate::model::{Model, Traffic};

/// A trouble ends with its last call if the next ones succeed, or if none ends for this long.
const SILENCE: Duration = Duration::from_secs(10);
/// Calls are slow if they take this long, and [`SLOWER`] times as long as in their fastest period.
const SLOW: Duration = Duration::from_millis(100);
const SLOWER: u64 = 5;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    Served,
    Slow,
    Failing {
        failed: u64,
        sent: u64,
    },
    /// The calls have failed at their DNS look-up, so they say nothing about the callee.
    Unreached,
    /// The last calls were in trouble, and none has followed.
    Silent,
}

/// It lasts until the next one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct State {
    pub since: Time,
    pub outcome: Outcome,
    /// For a trouble: the position of the fact whose causes explain it.
    pub fact: Option<usize>,
}

/// The caller and the callee that the states of an edge describe.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Callee,
    Dns,
}

/// The calls that the record counts together.
#[derive(Default)]
struct Period {
    until: Time,
    sent: u64,
    failed: u64,
    /// The fact with the most failures, after their number.
    failure: Option<(u64, usize)>,
    /// The fact of calls that have not found the callee.
    unreached: Option<usize>,
    /// The fact that explains why the calls were slow.
    slowness: Option<usize>,
}

impl Period {
    fn add_failures(&mut self, failed: u64, fact: usize) {
        if self.failure.is_none_or(|(most, _)| failed > most) {
            self.failure = Some((failed, fact));
        }
    }

    fn outcome(&self) -> (Outcome, Option<usize>) {
        match (self.unreached, self.slowness) {
            _ if self.failed > 0 => {
                (Outcome::Failing { failed: self.failed, sent: self.sent }, self.failure.map(|(_, fact)| fact))
            }
            (Some(fact), _) => (Outcome::Unreached, Some(fact)),
            (None, Some(fact)) => (Outcome::Slow, Some(fact)),
            (None, None) => (Outcome::Served, None),
        }
    }
}

pub fn of_calls(graph: &CallGraph, edge: &Edge, target: Target) -> Vec<State> {
    let model = graph.model;
    let places = LazyCell::new(|| graph.places_behind(edge.hop));
    let answered = edge.periods.iter().filter(|(_, calls)| calls.ok > 0);
    let slow = (answered.map(|(_, calls)| calls.mean).min().unwrap_or_default() * SLOWER).max(SLOW);
    let mut periods: SortedMap<Time, Period> = SortedMap::new();
    for &(fact, calls) in &edge.periods {
        let period = periods.entry(calls.since).or_default();
        period.until = calls.until;
        period.sent += u64::from(calls.sent);
        let failed = u64::from(calls.sent.saturating_sub(calls.ok));
        match (target, failed_dns(model.record, fact)) {
            (Target::Callee, Some(_)) => period.unreached = Some(fact),
            (Target::Dns, None) => {}
            (Target::Callee, None) | (Target::Dns, Some(_)) if failed > 0 => {
                period.failed += failed;
                period.add_failures(failed, fact);
            }
            (Target::Callee, None) | (Target::Dns, Some(_)) => {}
        }
        if target == Target::Callee && calls.mean > slow {
            period.slowness = Some(slowed_by(model, calls, &places).unwrap_or(fact));
        }
    }
    states(model, periods)
}

pub fn of_requests(model: &Model, traffic: &Traffic) -> Vec<State> {
    let mut periods: SortedMap<Time, Period> = SortedMap::new();
    for bucket in &traffic.buckets {
        let (sent, ok) = (u64::from(bucket.sent), u64::from(bucket.ok));
        periods.insert(
            bucket.from(),
            Period { until: bucket.at, sent, failed: sent.saturating_sub(ok), ..Period::default() },
        );
    }
    for failed in model.failed_requests.iter().filter(|failed| failed.service == traffic.service) {
        if let Some(period) = periods.get_mut(&(failed.at - Duration::from_secs(1))) {
            period.add_failures(failed.requests.into(), failed.fact);
        }
    }
    states(model, periods)
}

/// The DNS Service that has failed the calls of this fact. Deeper calls don't count.
pub fn failed_dns(record: &Record, fact: usize) -> Option<&Key> {
    let call = record.facts[fact].fact.setback()?.call().filter(|call| call.hops.len() == 1)?;
    if let Blockage::Lookup { service, .. } = call.setback.blockage()? { Some(service) } else { None }
}

/// The beginning of the fault that delays these calls at their callee or at one of the `places`
/// behind it, or else of a step or a change of the load during them.
fn slowed_by(model: &Model, calls: &Calls, places: &SortedSet<String>) -> Option<usize> {
    let time = calls.since - calls.mean..=calls.until;
    let callee = call_graph::name(&calls.hop.callee);
    let fault = of_delay(model.record, time.clone(), &|target| target == callee)
        .or_else(|| of_delay(model.record, time.clone(), &|target| places.contains(target)));
    if let Some(fault) = fault {
        return model.fault_facts.get(fault).copied();
    }
    let facts = &model.record.facts;
    let mut during =
        facts.partition_point(|entry| entry.at < calls.since)..facts.partition_point(|entry| entry.at < calls.until);
    during.find(|fact| matches!(facts[*fact].fact.what, What::StepBegan { .. } | What::LoadChanged { .. }))
}

fn states(model: &Model, periods: SortedMap<Time, Period>) -> Vec<State> {
    let mut all: Vec<State> = Vec::new();
    let mut last_end = Time::NEVER;
    for (since, period) in periods.into_iter().filter(|(_, period)| period.sent > 0) {
        let (outcome, fact) = period.outcome();
        let before = all.last().copied().filter(|state| state.outcome != Outcome::Served);
        let pause = since.since(last_end);
        let since = match (before, fact) {
            (Some(_), _) if pause > SILENCE || (outcome == Outcome::Served && pause > Duration::ZERO) => {
                all.push(State { since: last_end, outcome: Outcome::Silent, fact: None });
                since
            }
            (Some(slow @ State { outcome: Outcome::Slow, .. }), None) => end_of_fault(model, slow).min(since),
            (None | Some(State { outcome: Outcome::Slow, .. }), Some(fact)) => {
                let cause = time_of_cause(model, outcome, fact);
                if (since.min(last_end)..=period.until).contains(&cause) { cause } else { since }
            }
            (Some(_), _) | (None, None) => since,
        };
        while all.pop_if(|last| last.since >= since).is_some() {}
        all.push(State { since, outcome, fact });
        last_end = period.until;
    }
    if all.last().is_some_and(|last| last.outcome != Outcome::Served) && model.end.since(last_end) > SILENCE {
        all.push(State { since: last_end, outcome: Outcome::Silent, fact: None });
    }
    all
}

/// The fact of slow calls is their cause. That of failed calls has one.
fn time_of_cause(model: &Model, outcome: Outcome, fact: usize) -> Time {
    let is_cause = outcome == Outcome::Slow && !matches!(model.record.facts[fact].fact.what, What::Calls(_));
    let cause = if is_cause { Some(fact) } else { links(model.record)[fact].0.map(|cause| cause as usize) };
    cause.map_or(Time::NEVER, |cause| model.record.facts[cause].at)
}

/// When the fault behind a state ends. [`Time::NEVER`] if it has none.
fn end_of_fault(model: &Model, state: State) -> Time {
    let fault = state.fact.and_then(|fact| model.fault_of(fact));
    fault.map_or(Time::NEVER, |fault| model.faults()[fault].end(Time::NEVER))
}
