//! The rows of the largest tables, within the window of an analysis. `report/tables` has their
//! headers.

use std::fs::File;
use std::io;
use std::ops::Range;

use clustersim_analysis::Analysis;
use clustersim_analysis::gpus::RequestedGpus;
use clustersim_analysis::model::{PodState, position_of};
use clustersim_base::{Duration, Time};
use clustersim_simulator::engine::record::Sample;

use crate::sheet::{Row, Sheet};

/// The longest time for which a new status of a node waits for the row of the next sample.
const LONGEST_LAG: Duration = Duration::from_secs(10);

impl Row {
    /// Seconds since the start of the run.
    fn instant(&mut self, run: &Analysis, at: impl Into<Option<Time>>) -> &mut Row {
        self.number(at.into().map(|at| at.since(run.model.start).nanos() / 1000), 6)
    }

    /// Cores and bytes.
    fn resources(&mut self, cpu_milli: i64, memory_bytes: i64) -> &mut Row {
        self.number(cpu_milli as u64, 3).number(memory_bytes as u64, 0)
    }
}

/// One row per pod, in order of creation. `deleted` is the time at which the pod was marked for
/// deletion, and `end` is its state at the end of the run. `kind` is that of its workload.
pub fn pods(run: &Analysis, sheet: &mut Sheet<File>) -> io::Result<()> {
    let model = &run.model;
    let mut row = Row::default();
    for pod in &model.pods {
        if run.is_part() && !run.window.overlaps(pod.created, pod.finished().or(pod.removed).unwrap_or(model.end)) {
            continue;
        }
        row.text(pod.key.namespace()).text(pod.key.name()).text(pod.uid);
        row.text(&pod.workload.map_or_else(String::new, |workload| model.workload_name(workload)));
        row.text(pod.bound.map_or("", |(_, node)| model.nodes[node].name));
        row.instant(run, pod.created).instant(run, pod.bound.map(|(at, _)| at));
        row.instant(run, pod.started).instant(run, pod.ready).instant(run, pod.deleted.map(|deleted| deleted.at));
        row.number(u64::from(pod.restarts), 0).text(pod.end()).instant(run, pod.finished()).instant(run, pod.removed);
        row.text(pod.workload.map_or("", |workload| model.workloads[workload].key.kind().name()));
        match pod.requests {
            Some(it) => add_gpus(row.resources(it.cpu_milli, it.memory_bytes), Some(it.gpu_milli)),
            None => row.text("").text("").text(""),
        };
        sheet.add(&mut row)?;
    }
    Ok(())
}

/// The events of the pods on each node, in order of time. `event` is `bound`, `ready`, `not ready`,
/// `terminating`, `finished` or `removed`.
pub fn placement(run: &Analysis, sheet: &mut Sheet<File>) -> io::Result<()> {
    let model = &run.model;
    let mut placed: Vec<(Time, usize, &str)> = Vec::with_capacity(3 * model.pods.len());
    for (index, pod) in model.pods.iter().enumerate() {
        let Some((bound, _)) = pod.bound else { continue };
        placed.push((bound, index, "bound"));
        for &(at, state) in &pod.states {
            let event = match state {
                PodState::Pending | PodState::Starting => continue,
                PodState::Ready => "ready",
                PodState::NotReady => "not ready",
                PodState::Terminating => "terminating",
                PodState::Finished => "finished",
            };
            placed.push((at, index, event));
        }
        placed.extend(pod.removed.map(|at| (at, index, "removed")));
    }
    // The sort is stable, so simultaneous events stay in the order of their pods, and of their
    // states.
    placed.sort_by_key(|(at, ..)| *at);
    let mut row = Row::default();
    for &(at, index, event) in run.window.slice(&placed, |(at, ..)| *at) {
        let pod = &model.pods[index];
        let node = pod.bound.map_or("", |(_, node)| model.nodes[node].name);
        sheet.add(row.instant(run, at).text(pod.key.namespace()).text(pod.key.name()).text(node).text(event))?;
    }
    Ok(())
}

/// `ready` is the status of the Ready condition: `True`, `False`, `Unknown`, or empty if the node
/// has none yet. CPU is in cores, memory in bytes. A node that has not joined, or was returned, has
/// nothing allocatable.
pub fn nodes(run: &Analysis, sheet: &mut Sheet<File>) -> io::Result<()> {
    let model = &run.model;
    // Records up to 0.5.0 have the GPUs of neither pods nor nodes.
    let knows_gpus = model.pods.first().is_none_or(|pod| pod.requests.is_some());
    let requested_gpus = RequestedGpus::new(model);
    let mut last = vec![None; model.nodes.len()];
    let mut row = Row::default();
    for (at, sample, numbers) in node_readings(run) {
        for number in numbers {
            let Some((node, &(pods, cpu, memory))) = model.nodes.get(number).zip(sample.nodes.get(number)) else {
                continue;
            };
            let ready = if at < node.lifetime.end { node.status_at(at) } else { "" };
            let gpu_milli = requested_gpus.at(number, at);
            let now = (ready, pods, cpu, memory, gpu_milli);
            if last[number].replace(now) == Some(now) {
                continue;
            }
            row.instant(run, at).text(node.name).text(ready).number(u64::from(pods), 0);
            row.resources(cpu, memory).text(node.zone);
            let (cpu, memory, gpus) = match node.lifetime.contains(&at) {
                true => (node.cpu_milli, node.memory_bytes, model.record.scenario.nodes[number].gpus),
                false => (0, 0, 0),
            };
            row.resources(cpu, memory).number(knows_gpus.then_some(gpus as u64), 0);
            sheet.add(add_gpus(&mut row, knows_gpus.then_some(gpu_milli)))?;
        }
    }
    Ok(())
}

/// Only a part of a GPU has decimal places.
fn add_gpus(row: &mut Row, milli: Option<i64>) -> &mut Row {
    match milli.map(i64::unsigned_abs) {
        Some(milli) if milli % 1000 == 0 => row.number(milli / 1000, 0),
        other => row.number(other, 3),
    }
}

/// When `nodes.csv` looks at which nodes, with the sample that holds then: at all nodes in each
/// sample, and at a node whose status changes long before the next sample.
fn node_readings<'r>(run: &Analysis<'r>) -> Vec<(Time, &'r Sample, Range<usize>)> {
    let model = &run.model;
    let samples = &model.record.samples;
    let mut all = Vec::from_iter(run.samples().iter().map(|sample| (sample.at, sample, 0..sample.nodes.len())));
    for (number, node) in model.nodes.iter().enumerate() {
        for &(at, _) in run.window.slice(&node.ready, |(at, _)| *at) {
            let (earlier, later) = samples.split_at(samples.partition_point(|sample| sample.at < at));
            if let Some((sample, next)) = earlier.last().zip(later.first())
                && next.at.since(at) > LONGEST_LAG
            {
                all.push((at, sample, number..number + 1));
            }
        }
    }
    all.sort_by_key(|(at, ..)| *at);
    all
}

/// All facts. `kind` is the kind of the fact, and `cause` is the number of the row that caused it.
/// Row 1 follows the header.
pub fn events(run: &Analysis, sheet: &mut Sheet<File>) -> io::Result<()> {
    let all = &run.model.record.facts;
    let facts = if run.is_part() { run.window.slice(all, |entry| entry.at) } else { all };
    let mut row = Row::default();
    for entry in facts {
        let cause = entry.cause.and_then(|id| position_of(facts, id));
        row.instant(run, entry.at).text(entry.fact.what.kind()).shown(&entry.fact.subject).shown(&entry.fact.what);
        sheet.add(row.number(cause.map(|position| position as u64 + 1), 0))?;
    }
    Ok(())
}
