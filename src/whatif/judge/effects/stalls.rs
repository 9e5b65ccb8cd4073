//! Finds the stages of a sync that did not get healthy in the run, or were not reached.

use clustersim_base::SortedSet;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::{Key, Kind, Object};

use super::{Explanation, Finding, GivesWay, Risk};
use crate::judge::rules::references;
use crate::judge::rules::sync::{deadlock, title};
use crate::run::ObservedRun;
use crate::run::simulation::CALM_WITH_RETRIES;
use crate::run::sync::{Stall, is_healthy};

/// One finding for each object that a sync keeps waiting for. A rule may know the reason better.
pub fn stalled_objects(run: &ObservedRun) -> Vec<Finding> {
    let mut told = SortedSet::new();
    let mut found = Vec::new();
    for stall in &run.stalls {
        if let Some(finding) = of_stall(run, stall)
            && told.insert(&stall.key)
        {
            found.push(finding.giving_way(GivesWay::ToRisk(Risk::Sync)));
        }
    }
    found
}

fn of_stall(run: &ObservedRun, Stall { stage, key, lacked_placement, is_cut_short }: &Stall) -> Option<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    let timeout = schedule.stages[*stage].application.timeout;
    let mut earlier_runs = run.experiment.arrival.removals.iter().filter(|it| it.successor.as_ref() == Some(key));
    let later = schedule.after(*stage).next().map(title).filter(|_| *lacked_placement || timeout.is_none());
    let why = if let Some(claim) = run.get(key).and_then(Object::as_persistent_volume_claim) {
        let mut users = schedule.stages[*stage].objects.iter().filter(|object| run.goals.contains(&object.key()));
        if users.any(|user| references::names(user, key) && !is_healthy(run, &user.key())) {
            // `blocked` says why its workload has no pods.
            return None;
        }
        let why = Explanation::new("it stays Pending, and no pod of its wave uses it")
            .instead("apply it together with its first pod");
        let class = Key::new(Kind::StorageClass, "", &claim.class());
        let is_assumed = run.experiment.question.manifests.iter().any(|it| it.stand_ins.contains(&class))
            || run.experiment.knowledge.assumed.iter().any(|it| it.is(&class));
        if is_assumed || run.get(&class).is_none() { why.unsure("its StorageClass may bind at once") } else { why }
    } else if earlier_runs.any(|hook| !is_healthy(run, &hook.key)) {
        // The old hook works in the real cluster, so the simulated one lacks something.
        return None;
    } else if let Some(later) = later
        && is_healthy(run, key)
    {
        let why = Explanation::new(format!("it gets healthy only with objects that wait for it, from {later} on"))
            .instead("apply it later, or the objects that it needs earlier");
        if *lacked_placement { why } else { why.unsure("it may only be slow") }
    } else if run.goals.contains(key) {
        // `blocked` says why it has no pods.
        return None;
    } else if *is_cut_short {
        Explanation::new(format!("it is not complete after {}", span(run.experiment.question.limit)))
            .instead("give it more time with --until")
            .unsure("it may only be slow")
    } else if let Some(timeout) = timeout {
        let why = Explanation::new(format!(
            "it is not ready within the spec.timeout of {}, so the release fails",
            span(timeout)
        ));
        why.unsure("the real pods may be faster")
    } else {
        Explanation::new(format!("it is not complete after {}", span(CALM_WITH_RETRIES))).unsure("it may only be slow")
    };
    Some(deadlock(&schedule.stages[*stage], key, why))
}

pub fn unreached_stage(run: &ObservedRun) -> Option<Finding> {
    let schedule = &run.experiment.arrival.schedule;
    run.steps.get(&schedule.first_step?)?;
    let stage =
        schedule.stages.iter().find(|it| it.batches.iter().flatten().any(|step| !run.steps.contains_key(step)))?;
    let summary = format!("the sync does not reach {} within {}", title(stage), span(run.experiment.question.limit));
    let why = Explanation::new("its objects are not judged").instead("give it more time with --until");
    Some(Finding::unknown(Risk::StillChanging, "sync", summary, why).detailed("sync"))
}
