//! What happens after the runs have ended: the next Jobs of a CronJob, and the next roll-out.

use clustersim_analysis::model::path_name;
use clustersim_base::words::span;
use clustersim_base::{Duration, Time};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use serde_json::Value;

use super::{Edit, Explanation, Finding, Risk, Ruling, doubt, harm};
use crate::state;

/// The controller looks at its CronJobs this often, so it may miss a shorter deadline
/// (kubernetes.io, "CronJob").
const SHORTEST_DEADLINE: i64 = 10;
/// A schedule whose pauses grow or shrink by more than this factor probably has a wrong field. One
/// from daily to hourly or to monthly stays within it.
const MOST_FACTOR: u64 = 32;

/// Contradicted by a schedule without a next time, and by the length of the last run.
pub fn jobs(edit: &Edit) -> Ruling {
    let cases = edit.altered().filter(|(key, ..)| key.kind() == Kind::CronJob).map(|(key, old, new)| {
        let last = last_run(edit, key);
        let found = [odd_schedule(edit.now, key, old, new, last), short_deadline(key, old, new, last)];
        let stop = old.and_then(|old| stopped(key, old, new));
        (path_name(key), found.into_iter().chain([stop]).flatten().collect())
    });
    Ruling::checked("later Jobs of {} succeed: only their start is simulated", cases)
}

/// How long the last Job of the dump took.
fn last_run(edit: &Edit, key: &Key) -> Option<Duration> {
    let dumped = edit.experiment.plan.imported.as_ref()?.objects.iter().find(|it| it.key() == *key)?;
    let status = &dumped.as_cron_job()?.status;
    let of_job = edit.behaviour(key).filter(|it| !it.is_end_assumed).and_then(|it| it.exits_after.as_ref());
    let of_status = status.last_schedule_time.zip(status.last_successful_time).filter(|(start, end)| start < end);
    of_job.map(|time| time.mean()).or(of_status.map(|(start, end)| end.since(start)))
}

/// The shortest and the longest time between the next runs, in seconds. `None` without a next run.
fn pauses(now: Time, cron_job: &Object) -> Option<(u64, u64)> {
    let schedule = cron_job.as_cron_job()?.schedule()?;
    let times: Vec<Time> = std::iter::successors(schedule.next(now), |at| schedule.next(*at)).take(100).collect();
    let pauses = || times.windows(2).map(|two| two[1].since(two[0]).as_secs());
    let first = times.first()?.since(now).as_secs();
    Some((pauses().min().unwrap_or(first), pauses().max().unwrap_or(first)))
}

fn odd_schedule(now: Time, key: &Key, old: Option<&Object>, new: &Object, last: Option<Duration>) -> Option<Finding> {
    let (name, spec) = (path_name(key), &new.as_cron_job()?.spec);
    let before = old.map(|old| pauses(now, old));
    let Some((shortest, longest)) = pauses(now, new) else {
        // Such a schedule is a usual way to define a Job that people start.
        let why = Explanation::new(format!("the schedule \"{}\" has no next time", spec.schedule));
        let finding = if old.is_some() { harm } else { doubt };
        let is_meant = before == Some(None) || spec.suspend == Some(true);
        return (!is_meant).then(|| finding(Risk::Schedule, key, format!("{name} never runs"), why));
    };
    let (old_shortest, old_longest) = before.flatten()?;
    let (every, policy) =
        (|seconds| span(Duration::from_secs(seconds)), |it: &Object| it.to_json().plain("spec.concurrencyPolicy"));
    let overlaps = |last: &Duration| {
        shortest < last.as_secs() && (old_shortest >= last.as_secs() || old.map(policy) != Some(policy(new)))
    };
    if let Some(last) = last.filter(overlaps).filter(|_| policy(new) != "Forbid") {
        let cause = format!("it is due every {}, and its last run in the dump took {}", every(shortest), span(last));
        return Some(match policy(new) == "Replace" {
            true => harm(Risk::Schedule, key, format!("each Job of {name} is replaced before it ends"), cause),
            false => doubt(Risk::Schedule, key, format!("the Jobs of {name} overlap"), cause),
        });
    }
    let (how, was, is) = if longest > old_longest.saturating_mul(MOST_FACTOR) {
        ("less", old_longest, longest)
    } else if shortest.saturating_mul(MOST_FACTOR) < old_shortest {
        ("more", old_shortest, shortest)
    } else {
        return None;
    };
    let cause = format!("the time between two runs was {}, and is now {}", every(was), every(is));
    Some(doubt(Risk::Schedule, key, format!("{name} runs far {how} often"), cause))
}

fn short_deadline(key: &Key, old: Option<&Object>, new: &Object, last: Option<Duration>) -> Option<Finding> {
    let (name, old, new) = (path_name(key), old.map(Object::to_json).unwrap_or_default(), new.to_json());
    let changed = |field: &str| new.at(field).as_i64().filter(|_| old.at(field) != new.at(field));
    let deadlines = ["spec.jobTemplate.spec", "spec.jobTemplate.spec.template.spec"];
    let deadline = deadlines.iter().filter_map(|at| changed(&format!("{at}.activeDeadlineSeconds"))).min();
    if let Some((deadline, last)) = deadline.zip(last).filter(|(deadline, last)| *deadline <= last.as_secs() as i64) {
        let cause = format!("activeDeadlineSeconds is {deadline}, and the last run in the dump took {}", span(last));
        let why = Explanation::new(cause).instead("choose a longer deadline");
        return Some(harm(Risk::Deadline, key, format!("the Jobs of {name} are ended before they finish"), why));
    }
    let seconds = changed("spec.startingDeadlineSeconds").filter(|seconds| *seconds < SHORTEST_DEADLINE)?;
    let cause = format!("startingDeadlineSeconds is {seconds}, and the controller may need {SHORTEST_DEADLINE} s");
    Some(doubt(Risk::Deadline, key, format!("{name} may miss its runs"), cause))
}

/// A switch that begins to keep a workload from creating pods.
fn stopped(key: &Key, old: &Object, new: &Object) -> Option<Finding> {
    let switches: [(&str, Value); 5] = [
        ("spec.paused", true.into()),
        ("spec.suspend", true.into()),
        ("spec.jobTemplate.spec.suspend", true.into()),
        ("spec.jobTemplate.spec.parallelism", 0.into()),
        ("spec.jobTemplate.spec.completions", 0.into()),
    ];
    let (old, new) = (old.to_json(), new.to_json());
    let (field, value) = switches.iter().find(|(field, value)| new.at(field) == value && old.at(field) != value)?;
    let what = if key.kind() == Kind::CronJob { "runs" } else { "rolls out" };
    Some(doubt(Risk::Suspended, key, format!("{} no longer {what}", path_name(key)), format!("{field} is now {value}")))
}

/// Contradicted by a strategy that begins to end all pods at once, in a change that rolls nothing
/// out. The next change would have that outage as its own.
pub fn roll_outs(edit: &Edit) -> Ruling {
    let cases = edit.altered().filter(|(key, ..)| key.kind().has_rollouts()).filter_map(|(key, old, new)| {
        let old = old.filter(|old| state::same_template(old, new))?;
        let wanted = new.as_daemon_set().map_or(new.pods(), |set| set.status.desired_number_scheduled);
        let release = edit.experiment.plan.release();
        let allowed = [old, new].map(|it| state::max_unavailable_in(release, it, wanted));
        let mut found = Vec::from_iter(stopped(key, old, new));
        let is_changed = state::has_other_strategy(old, new);
        if is_changed && allowed[0] < wanted && allowed[1] >= wanted {
            let summary = format!("the next rollout of {} leaves it without a ready pod", path_name(key));
            found.push(doubt(Risk::NextRollOut, key, summary, "its new strategy ends all old pods at once"));
        }
        (!found.is_empty() || is_changed).then(|| (path_name(key), found))
    });
    Ruling::checked("the new strategy of {} suits its later rollouts", cases)
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::rules::example::{BACKUP, Example, WEB};

    pub fn jobs() -> Example {
        Example::new(&[BACKUP]).replacing("0 3 * * *", "'* 3 * * *'").finds("schedule:CronJob/default/backup")
    }

    pub fn roll_outs() -> Example {
        Example::new(&[&WEB.replace("replicas: 2", "strategy: { type: RollingUpdate }")])
            .replacing("RollingUpdate", "Recreate")
            .finds("next-roll-out:Deployment/default/web")
    }
}
