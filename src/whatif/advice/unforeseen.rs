//! Searches the table for a finding whose judge knows no advice that helps.

use std::sync::Arc;

use clustersim_analysis::Model;
use clustersim_apiserver::Creator;
use clustersim_apiserver::policies::next_pod;
use clustersim_base::random::Seed;
use clustersim_objects::{Kind, Object};
use clustersim_simulator::engine::plan::{Initial, Plan};

use super::search::{Outcome, cost, search};
use super::site::{Change, Edit, Site, edited};
use super::suspects::{Sign, Suspects};
use super::{add_to_cluster, is_made_worse, objects_mut, remaining, table};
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
    let lacks_advice =
        |it: &Finding| it.instead.is_none() || (it.has_real_requests && it.verdict_with_advice.is_none());
    // The load that a dump shows is not simulated, so no trial can tell what carries it.
    let is_open =
        |it: &&Finding| it.class.verdict() <= Verdict::Harm && lacks_advice(it) && it.name.risk != Risk::Overload;

    let Some(finding) = answer.findings.first().filter(is_open).filter(|_| super::is_small(experiment)) else {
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
    let suspects = Suspects::new(&Model::new(&record), &experiment.plan, &harmed, &signs);
    let imported = experiment.plan.imported.as_ref().map_or(0, |it| it.objects.len());
    let site = |(number, object): (usize, &Object)| {
        let mut site = Some(Site::new("", object.to_json())).filter(Site::is_written_by_users).unwrap_or_default();
        site.is_imported = number < imported;
        site
    };
    let sites = Vec::from_iter(experiment.plan.manifests().enumerate().map(site));
    let mut knobs = table::knobs(&sites, &suspects);
    knobs.retain(|knob| !knob.changes[0].may_hide);
    let simulate = |edits: &[Edit], seed: usize| {
        let trial =
            Experiment { most_events: MOST_EFFORT * record.counts.events, ..changed(experiment, &sites, edits)? };
        let after = trial.in_one_seed(finding.seeds[seed]).ok()?;
        Some((remaining(finding, &after).is_none() && !is_made_worse(answer, &after), after))
    };
    let trial = |change: &Change, seed: usize| {
        let (mut helps, after) = simulate(&change.edits, seed)?;
        let control = Vec::from_iter(change.restarts(&sites).filter_map(|site| sites[site].restart(site)));
        helps = helps && (seed > 0 || control.is_empty() || !simulate(&control, seed)?.0);
        Some(Outcome { helps, share: if after.verdict > Verdict::Harm { 1.0 } else { 0.9 }, detail: after })
    };
    let runs = (BUDGET / (2 * cost(&record, 0))).min(MOST_TRIALS) as usize;
    let seeds = finding.seeds.len().min(2);
    let found = crate::threads(jobs).install(|| search(&knobs, seeds, runs, 1, &trial));
    let Some(mut best) = found.helpers.into_iter().next() else { return Ok(()) };
    let Some(trial) = changed(experiment, &sites, &best.change.edits) else { return Ok(()) };
    let after = super::in_all_seeds(&trial, answer, best.outcomes.swap_remove(0).detail)?;
    if remaining(finding, &after).is_none() && !is_made_worse(answer, &after) {
        let finding = &mut answer.findings[0];
        finding.patch = best.change.patch(&sites);
        finding.instead = Some(best.change.what);
        finding.verdict_with_advice = Some(after.verdict);
    }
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
