//! The lines of the summary about the pods of a trace, which belong to no workload.

use clustersim_analysis::metrics::{BatchPods, Unit};
use clustersim_base::Duration;
use clustersim_base::ranks::percentile;
use clustersim_base::words::grouped;

use crate::model::Model;

/// Fewer pods without a workload are no trace, and their percentiles would mean little.
const FEWEST: usize = 100;

/// How many pods got a node, and how long they waited for it. Empty without a trace.
pub(crate) fn text(model: &Model) -> String {
    let bare_pods = model.pods.iter().filter(|pod| pod.workload.is_none() && pod.created > model.start);
    let Some(pods) = (bare_pods.count() >= FEWEST).then(|| BatchPods::of(model)).flatten() else {
        return String::new();
    };
    let shown = |time: Duration| Unit::Seconds.shown(time.nanos() / 1_000);
    let [arrived, bound, ended] = [pods.waits.len(), pods.bound, pods.ended].map(|pods| grouped(pods as u64));
    let makespan = pods.makespan().map(|time| format!(" within {} s", shown(time))).unwrap_or_default();
    let [mean, p95, most] = [pods.mean_wait(), percentile(&pods.waits, 95), percentile(&pods.waits, 100)].map(shown);
    format!(
        "  {arrived} batch pods arrived, {bound} got a node, {ended} ended{makespan}\n  \
         wait for a node: mean {mean} s, p95 {p95} s, longest {most} s\n"
    )
}
