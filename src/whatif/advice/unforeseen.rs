//! Searches the table for a finding whose judge knows no advice that helps.
//!
//! Only the gravest finding of a single question gets this search, which tries up to 24 changes in
//! about 3 s. A cluster with Kueue, or with more than 1,000 objects, gets none.

use std::sync::Arc;

use clustersim_analysis::Analysis;
use clustersim_apiserver::Creator;
use clustersim_apiserver::policies::next_pod;
use clustersim_base::random::Seed;
use clustersim_objects::{Kind, Object};
use clustersim_simulator::engine::plan::{Initial, Plan};

use super::instead::Instead;
use super::question::AskedAgain;
use super::search::{cost, search};
use super::site::{Change, Edit, Site, edited};
use super::suspects::{Sign, Suspects};
use super::trial::Outcome;
use super::{Advice, add_to_cluster, objects_mut, table};
use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::change::made;
use crate::judge::{About, Class, Finding, Risk};

/// The estimated microseconds for the search. A trial has two runs.
const BUDGET: u64 = 3_000_000;
const MOST_TRIALS: u64 = 24;
/// How many times the events of the original run a trial may have.
const MOST_EFFORT: u64 = 4;

/// Gives the gravest finding a change of a manifest that removes it in all its seeds, if it has no
/// advice yet.
pub fn try_table(experiment: &Experiment, answer: &mut Answer, jobs: usize) -> Result<(), NoAnswer> {
    let lacks_advice = |it: &Finding| {
        it.instead.is_none()
            || matches!(it.remedy, Some(Instead::Caveat(_)))
            || (it.has_real_requests && it.verdict_with_advice.is_none())
    };
    // The load that a dump shows is not simulated, so no trial can tell what carries it.
    let is_open =
        |it: &&Finding| it.class.verdict() <= Verdict::Harm && lacks_advice(it) && it.name.risk != Risk::Overload;

    // A job that no queue ever admits waits no longer with the change, so a trial would pass.
    let has_queues = experiment.plan.timings.controllers.kueue.is_some();
    let is_searched = !has_queues && super::is_small(experiment);
    let Some(finding) = answer.findings.first().filter(is_open).filter(|_| is_searched) else {
        return Ok(());
    };
    let record = crate::record(experiment, finding.seeds[0])?;
    let mut harmed = finding.gauges.clone();
    if let About::Object(key) = &finding.subject {
        harmed.push(key.clone());
    }
    let blocked = [Sign::Step, Sign::Rollout].into_iter().filter(|_| finding.class == Class::Blocked);
    // The run does not show the next pod.
    let own =
        if finding.class == Class::Latent { [Sign::Refused, Sign::Pending] } else { [Sign::Lack, Sign::Requests] };
    let signs = Vec::from_iter(blocked.chain(own));
    let suspects = Suspects::new(&Analysis::new(&record), &experiment.plan, &harmed, &signs);
    let imported = experiment.plan.imported.as_ref().map_or(0, |it| it.objects.len());
    let site = |(number, object): (usize, &Object)| {
        let mut site = Some(Site::new("", object.to_json())).filter(Site::is_written_by_users).unwrap_or_default();
        site.is_imported = number < imported;
        site
    };
    let sites = Vec::from_iter(experiment.plan.manifests().enumerate().map(site));
    let mut knobs = table::knobs(&sites, &suspects);
    knobs.retain(|knob| !knob.changes[0].may_hide);
    let trial = AskedAgain::trial(experiment, answer, finding);
    let with_edits = |edits: &[Edit], setup: usize| {
        let most_events = MOST_EFFORT * record.counts.events;
        trial.attempt(&Experiment { most_events, ..changed(experiment, &sites, edits)? }, setup).ok()
    };
    let attempt = |change: &Change, setup: usize| {
        let mut outcome = with_edits(&change.edits, setup)?;
        let restart = Vec::from_iter(change.restarts(&sites).filter_map(|site| sites[site].restart(site)));
        if setup == 0 && outcome.passes() && !restart.is_empty() {
            outcome.benefit.helps = !with_edits(&restart, setup)?.passes();
        }
        Some(outcome)
    };
    let runs = (BUDGET / (2 * cost(&record, 0))).min(MOST_TRIALS) as usize;
    // The budget is for the search, so only the best change gets the remaining setups.
    let searched = finding.seeds.len().min(2);
    let found = clustersim_simulation::threads(jobs).install(|| search(&knobs, searched, runs, 1, &attempt));
    let Some(mut best) = found.helpers.into_iter().next() else { return Ok(()) };
    for setup in searched..trial.setups().len() {
        let Some(outcome) = attempt(&best.change, setup).filter(Outcome::passes) else { return Ok(()) };
        best.outcomes.push(outcome);
    }
    let verdict = trial.bench.verdict(&best.outcomes);
    Advice { patch: best.change.patch(&sites), instead: Some(best.change.what), verdict }
        .give_to(&mut answer.findings[0]);
    Ok(())
}

/// The experiment with some edits. `sites` has one entry for each manifest of its plan.
fn changed(experiment: &Experiment, sites: &[Site], edits: &[Edit]) -> Option<Experiment> {
    let mut trial = experiment.asked_again();
    for (number, object) in objects_mut(&mut trial.plan).enumerate() {
        if edits.iter().any(|edit| edit.site == Some(number)) {
            let json = edited(&sites[number].json, number, edits)?;
            let mut new = made::edited(object, json)?;
            new.set_all_defaults();
            *object = Arc::new(new);
        }
    }
    for edit in edits.iter().filter(|edit| edit.site.is_none()) {
        let kind = Object::from_json(edit.value.clone()).ok()?.kind();
        add_to_cluster(&mut trial, made::created(kind, edit.value.clone())?);
    }
    (trial.plan.initial != Initial::Running || is_admitted(&trial.plan)).then_some(trial)
}

/// Whether admission lets the pods of the workload exist. Those that run from the start must.
fn is_admitted(plan: &Plan) -> bool {
    let mut creator = Creator::new(plan.timings.apiserver.clone(), plan.start, Seed(0).stream("advice"));
    let (namespaces, others): (Vec<_>, Vec<_>) = plan.workload.iter().partition(|it| it.kind() == Kind::Namespace);
    let (with_pods, others): (Vec<_>, Vec<_>) = others.into_iter().partition(|it| it.pod_spec().is_some());
    // A manifest may repeat an initial namespace.
    namespaces.iter().for_each(|namespace| drop(creator.create(namespace)));
    Creator::initial_namespaces().for_each(|namespace| drop(creator.create(&namespace)));
    others.iter().for_each(|object| drop(creator.create(object)));
    with_pods.iter().all(|object| creator.create(next_pod(object).as_ref().unwrap_or(object)).is_ok())
}
