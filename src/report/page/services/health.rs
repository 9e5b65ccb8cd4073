//! How the boxes and arrows of the map of services do over time.

use clustersim_analysis::call_states::{Outcome, State};
use clustersim_base::SortedSet;

use crate::model::Model;
use crate::page::items::Items;
use crate::page::truth::dead_but_ready;
use crate::page::{FactNumber, Health, ItemId, Millis, Service, Tone};

fn at(states: &[Health], time: Millis) -> Option<&Health> {
    states[..states.partition_point(|state| state.0 <= time)].last()
}

/// Adds a state after all others, unless it says the same as the last, and has the same origin.
fn enter(model: &Model, states: &mut Vec<Health>, state: Health) {
    let origin = |state: &Health| state.3.map(|fact| model.origin(fact.0));
    states.pop_if(|last| last.0 >= state.0);
    if states.last().is_none_or(|last| (last.1, &last.2) != (state.1, &state.2) || origin(last) != origin(&state)) {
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
        let truths = pods.iter().flat_map(|pod| &items[*pod].truths);
        let stops = truths.filter(|truth| truth.from <= time && truth.until.is_none_or(|until| time < until));
        let stop = if dead > 0 { stops.map(|truth| truth.fact).max() } else { None };
        let fact = (tone >= Tone::Warn).then(|| stop.unwrap_or(FactNumber(step.fact)));
        enter(items.model, &mut states, Health(time, tone, format!("{ready} of {} pods ready", step.wanted), fact));
    }
    states
}

pub fn of_calls(items: &Items, calls: Vec<State>) -> Vec<Health> {
    let mut states: Vec<Health> = Vec::new();
    for State { since, outcome, fact } in calls {
        let (tone, text) = match outcome {
            Outcome::Served => (Tone::Good, "no request fails".to_owned()),
            Outcome::Silent => (Tone::Plain, "gets no requests".to_owned()),
            Outcome::Unreached => (Tone::Plain, "its look-up fails".to_owned()),
            Outcome::Slow => (Tone::Warn, "responds slowly".to_owned()),
            Outcome::Failing { failed, sent } if failed == sent => (Tone::Bad, "all requests fail".to_owned()),
            // Tenths are exact enough, and keep the page small.
            Outcome::Failing { failed, sent } => match (failed * 10 + sent / 2) / sent {
                0 => (Tone::Warn, "a few requests fail".to_owned()),
                tenths @ 1..5 => (Tone::Warn, format!("{tenths}0 % of requests fail")),
                tenths => (Tone::Bad, format!("{}0 % of requests fail", tenths.min(9))),
            },
        };
        enter(items.model, &mut states, Health(items.millis(since), tone, text, fact.map(FactNumber)));
    }
    states
}

/// Gives each box the gravest of its own state and of the simulated calls that it gets.
pub fn add_failed_calls(model: &Model, boxes: &mut [Service]) {
    let mut incoming: Vec<Vec<&[Health]>> = vec![Vec::new(); boxes.len()];
    boxes.iter().flat_map(|it| &it.calls).for_each(|call| incoming[call.to].push(&call.states));
    let merged = |(service, incoming): (&Service, &Vec<&[Health]>)| {
        // On a tie, the last state wins, which is that of the pods.
        let series = || incoming.iter().copied().chain([service.states.as_slice()]);
        let mut states = Vec::new();
        for time in times(series()) {
            let gravest = series().filter_map(|it| at(it, time)).max_by_key(|state| state.1);
            gravest.into_iter().for_each(|it| enter(model, &mut states, Health(time, it.1, it.2.clone(), it.3)));
        }
        states
    };
    let all: Vec<Vec<Health>> = boxes.iter().zip(&incoming).map(merged).collect();
    boxes.iter_mut().zip(all).for_each(|(service, states)| service.states = states);
}

/// Marks the boxes and the inferred arrows from which inferred calls lead to a box that is down.
pub fn add_risks(model: &Model, boxes: &mut [Service]) {
    let own: Vec<Vec<Health>> = boxes.iter().map(|it| it.states.clone()).collect();
    let names: Vec<String> = boxes.iter().map(|it| it.name.clone()).collect();
    let reached: Vec<Vec<usize>> = (0..boxes.len()).map(|from| inferred_from(boxes, from)).collect();
    let risks = |among: &[usize], otherwise: &[Health]| {
        let mut states = Vec::new();
        for time in times(among.iter().map(|it| own[*it].as_slice()).chain([otherwise])) {
            let down = among.iter().find_map(|it| Some((*it, at(&own[*it], time).filter(|it| it.1 == Tone::Bad)?)));
            match (down, at(otherwise, time)) {
                (Some((down, state)), own) if own.is_none_or(|it| it.1 < Tone::Bad) => {
                    enter(model, &mut states, Health(time, Tone::Warn, format!("may need {}", names[down]), state.3));
                }
                (_, Some(own)) => enter(model, &mut states, Health(time, own.1, own.2.clone(), own.3)),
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
