//! The cost of a run whose nodes have no price, in CPU cores.

use clustersim_base::Time;

use super::Millionths;
use super::measured::Values;
use crate::Analysis;
use crate::model::Model;

/// The worth of a GiB and of a GPU in cores. They are the ratios of OpenCost's default prices
/// (`configs/default.json`): 0.031611 for a core, 0.004237 for a GiB and 0.95 for a GPU.
const CORES_PER_GIB: f64 = 0.134;
const CORES_PER_GPU: f64 = 30.0;

fn cores(cpu_milli: i64, memory_bytes: i64, gpu_milli: i64) -> f64 {
    let gibibytes = memory_bytes as f64 / f64::from(1 << 30);
    (cpu_milli as f64 + gpu_milli as f64 * CORES_PER_GPU) / 1000.0 + gibibytes * CORES_PER_GIB
}

/// The share of the run that lies between two times.
fn part_of_run(model: &Model, from: Time, until: Time) -> f64 {
    let length = model.end.since(model.start).as_secs_f64();
    until.min(model.end).since(from.max(model.start)).as_secs_f64() / length.max(1e-9)
}

fn add(all: &mut Values, cores: f64) {
    all.push((None, Some((cores * 1e6).round() as Millionths)));
}

/// A Pending pod counts, since it is no saving. With a cloud, requests cost what their nodes cost.
pub fn requested_cores(run: &Analysis, all: &mut Values) {
    let model = &run.model;
    if run.fleet.is_some() || !run.has_nodes() || run.study().is_some() {
        return;
    }
    let mut sum = 0.0;
    for workload in (0..model.workloads.len()).filter(|it| !model.workloads[*it].key.kind().is_finite()) {
        for pod in model.pods_of(workload) {
            let Some(requests) = pod.requests else { continue };
            let until = pod.finished().or(pod.deleted.map(|deleted| deleted.at)).unwrap_or(model.end);
            let size = cores(requests.cpu_milli, requests.memory_bytes, requests.gpu_milli);
            sum += size * part_of_run(model, pod.created, until);
        }
    }
    add(all, sum);
}

pub fn node_cores(run: &Analysis, all: &mut Values) {
    let model = &run.model;
    if !run.has_nodes() || run.fleet.as_ref().is_some_and(|fleet| fleet.total().cost().is_some()) {
        return;
    }
    let mut sum = 0.0;
    for (info, node) in model.record.scenario.nodes.iter().zip(&model.nodes) {
        let size = cores(info.cpu_milli, info.memory_bytes, info.gpus.saturating_mul(1000));
        sum += size * part_of_run(model, node.lifetime.start, node.lifetime.end);
    }
    add(all, sum);
}
