//! How the boxes and arrows of the map of services do over time.

use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_objects::Key;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_simulator::engine::record::Record;

use crate::chains::Edge;
use crate::model::Traffic;
use crate::page::items::Items;
use crate::page::truth::dead_but_ready;
use crate::page::{FactNumber, Health, ItemId, Millis, Service, Tone};

fn at(states: &[Health], time: Millis) -> Option<&Health> {
    states[..states.partition_point(|state| state.0 <= time)].last()
}

/// Adds a state after all others, unless it says the same as the last.
fn enter(states: &mut Vec<Health>, state: Health) {
    states.pop_if(|last| last.0 >= state.0);
    if states.last().is_none_or(|last| (last.1, &last.2) != (state.1, &state.2)) {
        states.push(state);
    }
}

fn times<'a>(series: impl Iterator<Item = &'a [Health]>) -> SortedSet<Millis> {
    series.flatten().map(|state| state.0).collect()
}

/// The ready pods of a workload. A pod on a lost node does not count, even if it is still Ready.
pub fn of_pods(items: &Items, workload: usize, pods: &[ItemId]) -> Vec<Health> {
    let (steps, dead) = (&items.model.workloads[workload].steps, dead_but_ready(items, pods));
    let changes: SortedSet<Millis> =
        steps.iter().map(|it| items.millis(it.at)).chain(dead.iter().map(|it| it.0)).collect();
    let (mut states, mut has_run) = (Vec::new(), false);
    for time in changes {
        let Some(step) = steps[..steps.partition_point(|it| items.millis(it.at) <= time)].last() else { continue };
        let dead = dead[..dead.partition_point(|it| it.0 <= time)].last().map_or(0, |it| it.1 as u64);
        let ready = step.ready.saturating_sub(dead);
        has_run |= ready > 0;
        let tone = match ready {
            0 if has_run => Tone::Bad,
            0 => Tone::Busy,
            _ if ready < step.wanted => Tone::Warn,
            _ => Tone::Good,
        };
        let fact = (tone >= Tone::Warn && dead == 0).then_some(FactNumber(step.fact));
        enter(&mut states, Health(time, tone, format!("{ready} of {} pods ready", step.wanted), fact));
    }
    states
}

/// The requests from one time on.
#[derive(Default)]
struct Period {
    sent: u64,
    failed: u64,
    /// The first fact that reports a failure.
    fact: Option<FactNumber>,
    is_slow: bool,
    /// Some calls have not found the callee.
    is_unreached: bool,
}

fn of_periods(periods: SortedMap<Millis, Period>) -> Vec<Health> {
    let mut states = Vec::new();
    for (since, Period { sent, failed, fact, is_slow, is_unreached }) in
        periods.into_iter().filter(|(_, it)| it.sent > 0)
    {
        // Tenths are exact enough, and keep the page small.
        let (tone, text) = match (failed * 10 + sent / 2) / sent {
            _ if failed == 0 && is_unreached => (Tone::Plain, "its look-up fails".to_owned()),
            _ if failed == 0 && is_slow => (Tone::Warn, "responds slowly".to_owned()),
            _ if failed == 0 => (Tone::Good, "no request fails".to_owned()),
            _ if failed == sent => (Tone::Bad, "all requests fail".to_owned()),
            0 => (Tone::Warn, "a few requests fail".to_owned()),
            tenths @ 1..5 => (Tone::Warn, format!("{tenths}0 % of requests fail")),
            tenths => (Tone::Bad, format!("{}0 % of requests fail", tenths.min(9))),
        };
        enter(&mut states, Health(since, tone, text, fact));
    }
    states
}

/// Calls count as slow if they take 100 ms, and five times as long as in their fastest period.
/// A call that fails at its look-up counts only for the arrow `to_dns`.
pub fn of_calls(items: &Items, edge: &Edge, to_dns: bool) -> Vec<Health> {
    let fastest = edge.periods.iter().filter(|(_, it)| it.ok > 0).map(|(_, it)| it.mean).min().unwrap_or_default();
    let slow = (fastest * 5).max(Duration::from_millis(100));
    let mut periods: SortedMap<Millis, Period> = SortedMap::new();
    for (fact, calls) in &edge.periods {
        let period = periods.entry(items.millis(calls.since)).or_default();
        period.sent += u64::from(calls.sent);
        if failed_dns(items.model.record, *fact).is_some() != to_dns {
            period.is_unreached |= !to_dns;
            continue;
        }
        period.failed += u64::from(calls.sent.saturating_sub(calls.ok));
        period.fact = period.fact.or((calls.ok < calls.sent).then_some(FactNumber(*fact)));
        period.is_slow |= calls.mean > slow;
    }
    of_periods(periods)
}

pub fn of_requests(items: &Items, traffic: &Traffic) -> Vec<Health> {
    let periods = traffic.buckets.iter().map(|it| {
        let (sent, failed) = (it.sent.into(), it.sent.saturating_sub(it.ok).into());
        (items.millis(it.from()), Period { sent, failed, ..Period::default() })
    });
    of_periods(periods.collect())
}

/// Gives each box the gravest of its own state and of the simulated calls that it gets.
pub fn add_failed_calls(boxes: &mut [Service]) {
    let mut incoming: Vec<Vec<&[Health]>> = vec![Vec::new(); boxes.len()];
    boxes.iter().flat_map(|it| &it.calls).for_each(|call| incoming[call.to].push(&call.states));
    let merged = |(service, incoming): (&Service, &Vec<&[Health]>)| {
        // On a tie, the last state wins, which is that of the pods.
        let series = || incoming.iter().copied().chain([service.states.as_slice()]);
        let mut states = Vec::new();
        for time in times(series()) {
            let gravest = series().filter_map(|it| at(it, time)).max_by_key(|state| state.1);
            gravest.into_iter().for_each(|it| enter(&mut states, Health(time, it.1, it.2.clone(), it.3)));
        }
        states
    };
    let all: Vec<Vec<Health>> = boxes.iter().zip(&incoming).map(merged).collect();
    boxes.iter_mut().zip(all).for_each(|(service, states)| service.states = states);
}

/// Marks the boxes and the inferred arrows from which inferred calls lead to a box that is down.
pub fn add_risks(boxes: &mut [Service]) {
    let own: Vec<Vec<Health>> = boxes.iter().map(|it| it.states.clone()).collect();
    let names: Vec<String> = boxes.iter().map(|it| it.name.clone()).collect();
    let reached: Vec<Vec<usize>> = (0..boxes.len()).map(|from| inferred_from(boxes, from)).collect();
    let risks = |among: &[usize], otherwise: &[Health]| {
        let mut states = Vec::new();
        for time in times(among.iter().map(|it| own[*it].as_slice()).chain([otherwise])) {
            let down = among.iter().find_map(|it| Some((*it, at(&own[*it], time).filter(|it| it.1 == Tone::Bad)?)));
            match (down, at(otherwise, time)) {
                (Some((down, state)), own) if own.is_none_or(|it| it.1 < Tone::Bad) => {
                    enter(&mut states, Health(time, Tone::Warn, format!("may need {}", names[down]), state.3));
                }
                (_, Some(own)) => enter(&mut states, Health(time, own.1, own.2.clone(), own.3)),
                (_, None) => {}
            }
        }
        states
    };
    let unknown = [Health(Millis(0), Tone::Plain, "inferred, and not simulated".to_owned(), None)];
    for (position, service) in boxes.iter_mut().enumerate() {
        service.states = risks(&reached[position][1..], &own[position]);
        for call in service.calls.iter_mut().filter(|call| call.states.is_empty()) {
            call.states = risks(&reached[call.to], &unknown);
        }
    }
}

/// A box, followed by all boxes to which inferred calls lead from it, the nearest first.
fn inferred_from(boxes: &[Service], from: usize) -> Vec<usize> {
    let (mut reached, mut next) = (vec![from], 0);
    while let Some(&position) = reached.get(next) {
        for call in boxes[position].calls.iter().filter(|call| call.states.is_empty()) {
            reached.extend((!reached.contains(&call.to)).then_some(call.to));
        }
        next += 1;
    }
    reached
}

/// The DNS Service that has failed the calls of this fact. Deeper calls don't count.
pub fn failed_dns(record: &Record, fact: usize) -> Option<&Key> {
    let call = record.facts[fact].fact.setback()?.call().filter(|call| call.hops.len() == 1)?;
    if let Blockage::Lookup { service, .. } = call.setback.blockage()? { Some(service) } else { None }
}
