//! The lines of the summary about the pods of a trace, which belong to no workload.

use clustersim_analysis::batch::{BatchPods, Waits};
use clustersim_analysis::metrics::Unit;
use clustersim_base::text::printable;
use clustersim_base::words::{count, grouped};
use clustersim_base::{Duration, Order};

use crate::model::Model;

/// Records up to 0.5.0 don't mark the pods of a trace. Fewer pods without a workload are none.
const FEWEST: usize = 100;
/// The queues with the longest waits get a line each.
const MOST_QUEUES: usize = 8;

/// The pods of the run's trace. `None` without one.
pub(crate) fn batch_pods<'m>(model: &'m Model) -> Option<&'m BatchPods> {
    let mut bare_pods = model.pods.iter().filter(|pod| pod.workload.is_none() && pod.created > model.start);
    BatchPods::of(model).filter(|pods| !pods.firsts_of_trace.is_empty() || bare_pods.nth(FEWEST - 1).is_some())
}

/// How many pods got a node, and how long they waited for it. Empty without a trace.
pub(crate) fn text(model: &Model) -> String {
    let Some(pods) = batch_pods(model) else { return String::new() };
    let [bound, ended] = [pods.bound, pods.ended].map(|pods| grouped(pods as u64));
    let makespan = pods.makespan().map(|time| format!(" within {} s", shown(time))).unwrap_or_default();
    let mut text =
        format!("  {} arrived, {bound} got a node, {ended} ended{makespan}\n", count(pods.waits.0.len(), "batch pod"));
    if !pods.replaced.is_empty() {
        text += &format!("  pods began again after {}\n", count(pods.replaced.len(), "interruption"));
    }
    text += &format!("  wait for a node: {}\n", figures(&pods.waits));
    let mut queues = Vec::from_iter(pods.queues.iter().map(|(queue, waits)| (waits.mean(), queue, waits)));
    queues.order_by_key(|(mean, ..)| std::cmp::Reverse(*mean));
    for (_, queue, waits) in queues.iter().take(MOST_QUEUES) {
        text += &format!("    queue {}, {}: {}\n", printable(queue), count(waits.0.len(), "pod"), figures(waits));
    }
    if queues.len() > MOST_QUEUES {
        text += &format!("    ... {}, see waits.csv\n", count(queues.len() - MOST_QUEUES, "more queue"));
    }
    text
}

fn shown(time: Duration) -> String {
    Unit::Seconds.shown(time.nanos() / 1_000)
}

fn figures(waits: &Waits) -> String {
    let [mean, p95, most] = [waits.mean(), waits.percentile(95), waits.percentile(100)].map(shown);
    format!("mean {mean} s, p95 {p95} s, longest {most} s")
}
