//! The lines of the summary about the jobs of a trace, and about those in the queues of Kueue.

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
    let in_queues = || BatchPods::of(model).filter(|_| !model.queued_jobs().is_empty());
    let Some(pods) = batch_pods(model).or_else(in_queues) else { return String::new() };
    let has_jobs = !model.queued_jobs().is_empty() || pods.jobs.iter().any(|job| job.pods > 1);
    let (unit, short_unit) = if has_jobs { ("job", "job") } else { ("batch pod", "pod") };
    let [bound, ended] = [pods.bound, pods.ended].map(|pods| grouped(pods as u64));
    let makespan = pods.makespan().map(|time| format!(" within {} s", shown(time))).unwrap_or_default();
    let mut text =
        format!("  {} arrived, {bound} got a node, {ended} ended{makespan}\n", count(pods.waits.0.len(), unit));
    let interruptions: usize = pods.jobs.iter().map(|job| job.interruptions as usize).sum();
    if interruptions > 0 {
        text += &format!("  {short_unit}s began again after {}\n", count(interruptions, "interruption"));
    }
    if let Some(goodput) = pods.goodput().filter(|_| interruptions > 0 || model.record.inventory.checkpoints.is_some())
    {
        text += &format!(
            "  goodput: {:.1} % of the time since their first start was work that was kept\n",
            100.0 * goodput
        );
    }
    text += &of_kueue(model);
    text += &format!("  wait for a node: {}\n", figures(&pods.waits));
    if !pods.recorded_waits.0.is_empty() {
        let some = count(pods.recorded_waits.0.len(), short_unit);
        text += &format!("    recorded in the trace, {some}: {}\n", figures(&pods.recorded_waits));
    }
    let mut queues = Vec::from_iter(pods.queues.iter().map(|(queue, waits)| (waits.mean(), queue, waits)));
    queues.order_by_key(|(mean, ..)| std::cmp::Reverse(*mean));
    for (_, queue, waits) in queues.iter().take(MOST_QUEUES) {
        text += &format!("    queue {}, {}: {}\n", printable(queue), count(waits.0.len(), short_unit), figures(waits));
    }
    if queues.len() > MOST_QUEUES {
        text += &format!("    ... {}, see waits.csv\n", count(queues.len() - MOST_QUEUES, "more queue"));
    }
    text
}

/// The preemptions, and why the first job that can never be admitted waits.
fn of_kueue(model: &Model) -> String {
    let jobs = model.queued_jobs();
    let preemptions: usize = jobs.iter().map(|job| job.preemptions as usize).sum();
    let mut text = String::new();
    if preemptions > 0 {
        text += &format!("  Kueue decided on {}\n", count(preemptions, "preemption"));
    }
    let waiting = Vec::from_iter(jobs.iter().filter(|job| job.waits_since.is_some()));
    if let Some(job) = waiting.iter().find(|job| job.is_stuck).or(waiting.first())
        && let Some(why) = job.reason.and_then(|fact| model.record.facts[fact].fact.what.queueing())
    {
        let example = printable(&format!("{} was {why}", job.key.name())).into_owned();
        text += &format!("  {} had no admission at the end: {example}\n", count(waiting.len(), "job"));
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
