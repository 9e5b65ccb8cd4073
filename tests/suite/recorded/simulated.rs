//! Repeats a recorded run in the simulator.

use std::collections::{BTreeMap, BTreeSet};

use clustersim_base::{Duration, Revision, Time};
use clustersim_protocol::wire::etcd::KeyRange;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_scenario::Source;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use super::recording::{Recording, Run, Step};
use super::script::{self, Known, Script};
use super::timeline::{NodeChange, Pod, Timeline, line};

/// How exactly the times of changes are known.
const RESOLUTION: Duration = Duration::from_millis(5);

/// How much longer than recorded something may take, in milliseconds.
const LONGEST_WAIT: i64 = 60_000;

/// The most times that a run is simulated to learn the values that its later steps need.
const MOST_ROUNDS: usize = 8;

/// A simulated run.
pub struct RepeatedRun {
    pub timeline: Timeline,
    /// The time of each recorded step, and of the end.
    pub times: Vec<i64>,
    /// The actions that are not simulated.
    pub missing: BTreeSet<String>,
}

/// Simulates a run. The error says why that is not possible.
pub fn repeat(recording: &Recording, run: &Run, seed: u64) -> Result<RepeatedRun, String> {
    let mut known = Known::default();
    for _ in 0..MOST_ROUNDS {
        let script = script::write(recording, run, &known, seed);
        let (timeline, record) = run_script(&recording.name, &script)?;
        let learned = learned(run, &timeline, &record, &script);
        if learned == known {
            let mut missing = script.missing;
            missing.extend(failed_steps(&record));
            return Ok(RepeatedRun { timeline, times: script.times, missing });
        }
        known = learned;
    }
    Err(format!("each round of seed {seed} gives other values: {known:?}"))
}

fn run_script(name: &str, script: &Script) -> Result<(Timeline, Record), String> {
    let text = serde_json::to_vec_pretty(&script.scenario).expect("a scenario is plain JSON");
    let source = Source { file: format!("{name}.json"), text, folder: None };
    let loaded = clustersim_scenario::load(&source, &[])
        .map_err(|errors| format!("the scenario is not valid: {}", errors[0]))?;
    let mut run = sim::Run::new(loaded.plan, Options::default());
    let mut timeline = Timeline::default();
    let (start, end) = (run.engine.now(), run.end());
    let (mut now, mut seen) = (start, Revision(0));
    while now < end {
        now = (now + RESOLUTION).min(end);
        run.run_until(now);
        let stores = run.engine.actors.etcd_members().into_iter().filter_map(|(_, member)| member.store());
        let Some(store) = stores.max_by_key(|store| store.revision()).filter(|store| store.revision() > seen) else {
            continue;
        };
        let at = millis(now, start) - script.origin;
        let from = Revision((seen.0 + 1).max(store.compacted().0 + 1));
        for event in store.events_since(from, &KeyRange::From("/".into())) {
            let (pair, ev) = match (event.deleted, &event.previous) {
                (true, Some(previous)) => (previous, Some("DELETED")),
                (true, None) => continue,
                (false, None) => (&event.kv, Some("ADDED")),
                (false, Some(_)) => (&event.kv, None),
            };
            if let Some(object) = pair.value.as_object() {
                timeline.add(&line(at, ev, &object.to_json()));
            }
        }
        seen = store.revision();
    }
    let record = run.finish();
    match record.violations.first() {
        Some(violation) => Err(violation.to_string()),
        None => Ok((timeline, record)),
    }
}

fn millis(at: Time, start: Time) -> i64 {
    at.since(start).as_millis() as i64
}

/// The values that a run showed.
fn learned(run: &Run, timeline: &Timeline, record: &Record, script: &Script) -> Known {
    let maps = timeline.things.iter().filter(|thing| thing.kind == "ConfigMap");
    let uids = maps.map(|thing| (format!("{}/{}", thing.kind, thing.name), thing.uid.clone())).collect();
    let drains = record.facts.iter().filter_map(|entry| match &entry.fact.what {
        What::StepDone { step, .. } if entry.fact.step_role() == StepRole::Drain => {
            Some((*step as usize, millis(entry.at, record.scenario.start) - script.origin))
        }
        _ => None,
    });
    let drains: BTreeMap<usize, i64> = drains.collect();
    let seen = (0..run.steps.len()).filter_map(|number| Some((number, seen(run, timeline, &drains, script, number)?)));
    Known { uids, seen: seen.collect(), drains }
}

/// When the driver would have made an observation: that a drain has returned, that pods or a
/// namespace are gone, or that the nodes of the last action are ready or not. `None` if it is
/// another one, on which no time depends.
fn seen(run: &Run, timeline: &Timeline, drains: &BTreeMap<usize, i64>, script: &Script, number: usize) -> Option<i64> {
    let step = run.steps.get(number).filter(|step| step.is_observation())?;
    let text = step.text.to_lowercase();
    let last = run.steps[..number].iter().rposition(|step| !step.is_observation())?;
    let (from, nodes) = (script.times[last], run.nodes_of(&run.steps[last]));
    // It has not happened yet: the next round is longer.
    let later = step.at + LONGEST_WAIT;
    if text == "drain returned" {
        let is_drain = |step: &&Step| step.text.contains("drain") && !step.is_observation();
        let wanted: usize = run.steps[..number].iter().filter(is_drain).map(|step| run.nodes_of(step).len()).sum();
        return drains.values().max().copied().filter(|_| drains.len() >= wanted).or(Some(later));
    }
    if text.contains("gone") || text.ends_with("left") {
        let on_node = |pod: &&Pod| pod.node.as_ref().is_some_and(|node| nodes.contains(node));
        let is_leaving = |pod: &&Pod| pod.deleted.is_some_and(|at| at > from) || on_node(pod);
        let pods = timeline.pods.iter().filter(is_leaving).map(|pod| pod.gone.unwrap_or(later));
        let spaces = timeline.things.iter().filter(|thing| thing.kind == "Namespace" && text.contains("namespace"));
        return pods.chain(spaces.map(|space| space.gone.unwrap_or(later))).max();
    }
    let is_ready = if text.contains("not ready") {
        false
    } else if text.contains("node ready") || text.contains("nodes ready") {
        true
    } else {
        return None;
    };
    let changed = |name: &String| {
        let mut changes = timeline.nodes.get(name)?.changes.iter().filter(|(at, _)| *at > from);
        let is_it = |change: &NodeChange| matches!(change, NodeChange::Ready(status) if (status == "True") == is_ready);
        changes.find(|(_, change)| is_it(change)).map(|(at, _)| *at)
    };
    nodes.iter().filter_map(changed).max()
}

fn failed_steps(record: &Record) -> Vec<String> {
    let failed = record.facts.iter().filter_map(|entry| match &entry.fact.what {
        What::StepFailed { error, .. } => Some(error.to_string()),
        _ => None,
    });
    failed.collect()
}
