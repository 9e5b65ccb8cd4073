//! The lines of the summary about the pods of a trace, which belong to no workload.

use clustersim_base::ranks::percentile;
use clustersim_base::words::grouped;
use clustersim_base::{Duration, Order};

use crate::model::Model;

/// Fewer pods without a workload are no trace, and their percentiles would mean little.
const FEWEST: usize = 100;

/// How many pods got a node, and how long they waited for it. Empty without a trace.
pub(crate) fn text(model: &Model) -> String {
    let pods = || model.pods.iter().filter(|pod| pod.workload.is_none() && pod.created > model.start);
    let arrived = pods().count();
    if arrived < FEWEST {
        return String::new();
    }
    let mut waits: Vec<Duration> = pods().filter_map(|pod| Some(pod.bound?.0.since(pod.created))).collect();
    waits.order();
    let ended = pods().filter(|pod| pod.phase.is_terminal()).count();
    let [arrived, bound, ended] = [arrived, waits.len(), ended].map(|pods| grouped(pods as u64));
    let mut text = format!("  {arrived} pods without a controller arrived, {bound} got a node, {ended} ended\n");
    if !waits.is_empty() {
        let [median, p99, most] = [50, 99, 100].map(|rank| percentile(&waits, rank).as_secs_f64());
        text += &format!("  wait of those with a node: median {median:.2} s, p99 {p99:.2} s, longest {most:.2} s\n");
    }
    text
}
