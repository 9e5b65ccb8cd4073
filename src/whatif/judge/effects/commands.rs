//! The commands that use the network or a volume, so that only a run shows how they end.

use clustersim_analysis::model::path_name;
use clustersim_objects::{Key, Kind, Phase};

use super::Explanation;
use crate::Assumption;
use crate::judge::rules::commands::has_live_command;
use crate::run::ObservedRun;

pub const NEEDS_THE_CLUSTER: &str = "its command may need a Service or a file that only the real cluster has";

/// Whether a new workload has restarted a command whose end depends on the cluster.
pub fn may_await_the_cluster(run: &ObservedRun, key: &Key) -> bool {
    run.old(key).is_none() && run.observer().restarts(key) > 0 && run.get(key).is_some_and(has_live_command)
}

/// Why no pod of a new Job or Pod with such a command has succeeded.
pub fn failure_in_run(run: &ObservedRun, key: &Key) -> Option<Explanation> {
    let has_pod_in = |phase| run.pods(key).any(|pod| pod.status.phase == phase);
    let is_meant_to_end = key.kind() == Kind::Pod || key.kind().is_finite();
    if !is_meant_to_end || run.old(key).is_some() || has_pod_in(Phase::Succeeded) || !has_live_command(run.get(key)?) {
        return None;
    }
    let is_running = has_pod_in(Phase::Running);
    let has_failed = has_pod_in(Phase::Failed) || run.failed_jobs.contains(key);
    let why = match run.failed_request(key) {
        Some(cause) => Explanation::new(cause),
        None if has_failed && !is_running => Explanation::new("its pods exit with an error"),
        None => return None,
    };
    Some(if run.edit().lacks_dump() {
        why.unsure(NEEDS_THE_CLUSTER)
    } else if is_running && run.observer().restarts(key) == 0 {
        why.unsure("it still runs, and may not need the answer")
    } else {
        why
    })
}

/// What the run can't tell about the written commands that use the network or a volume.
pub fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let live = Vec::from_iter(run.written.iter().filter(|key| run.get(key).is_some_and(has_live_command)));
    let is_unfinished =
        |key: &&Key| key.kind().is_finite() && run.pods(key).any(|pod| pod.status.phase == Phase::Running);
    let unfinished = live.iter().copied().filter(is_unfinished);
    let later = Assumption::naming("the commands of {} succeed after the end of the run", unfinished.map(path_name));
    let names = live.into_iter().map(path_name);
    later.into_iter().chain(Assumption::naming("unknown programs and outside hosts work for {}", names)).collect()
}
