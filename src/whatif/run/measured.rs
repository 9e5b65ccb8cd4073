//! Measures which of several changes cause the gravest harm, as `sim run` does for its faults.

use clustersim_analysis::causes::evidence::Evidence;
use clustersim_analysis::harms::{Harm, Verdict};
use clustersim_analysis::origin::Origin;
use clustersim_analysis::{Analysis, Model};
use clustersim_base::words::at_most;
use clustersim_simulation::causes;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;

use super::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::{Experiment, PlannedChange};
use crate::judge::{About, Finding};

/// Adds to the cause of the first finding what the chain of causes can't show: that it needs
/// several changes together, or that it is due to an earlier one.
pub fn measure_cause(experiment: &Experiment, answer: &mut Answer, jobs: usize) -> Result<(), NoAnswer> {
    let Some(gravest) = answer.findings.first_mut().filter(|it| it.class.verdict() == Verdict::Harm) else {
        return Ok(());
    };
    // In a plain run, the autoscalers would remove nodes before the first change.
    if experiment.changes.len() < 2 || experiment.keeps_nodes_at_first() {
        return Ok(());
    }
    let (plan, mut record) = with_fixed_times(experiment, answer.shown_seed)?;
    let Some(recorded) = harm_of(gravest, &Analysis::new(&record)).map(|harm| harm.origin) else { return Ok(()) };
    if !causes::may_be_needed(&plan) {
        return Ok(());
    }
    record.attributions = causes::measure(&plan, &record, jobs);
    let analysis = Analysis::new(&record);
    let Some(Harm { origin, evidence: Evidence::Measured { partners, is_joint, .. }, .. }) =
        harm_of(gravest, &analysis)
    else {
        return Ok(());
    };
    let quoted = |origins: &[Origin]| {
        let is_among =
            |change: &&PlannedChange| origins.iter().any(|it| change.is_origin(*it, analysis.model.description(*it)));
        Vec::from_iter(experiment.changes.iter().filter(is_among).map(|it| format!("\"{}\"", it.description)))
    };
    let (own, all) = (quoted(&[*origin]), quoted(&[&[*origin], &partners[..]].concat()));
    let addition = match &own[..] {
        _ if *is_joint && all.len() > 1 => format!("it takes {} together", at_most(&all, 3, "and")),
        [change] if own != quoted(&[recorded]) => format!("most of it is gone without {change}"),
        _ => return Ok(()),
    };
    gravest.cause = if gravest.cause.is_empty() { addition } else { format!("{}; {addition}", gravest.cause) };
    Ok(())
}

/// The run with the changes, and a plan in which they begin at the times that they had in it.
fn with_fixed_times(experiment: &Experiment, seed: u64) -> Result<(Plan, Record), NoAnswer> {
    let simulator = super::with_changes(experiment, seed)?;
    let mut plan = Plan { faults: simulator.engine.faults().cloned().collect(), ..Plan::clone(&simulator.plan) };
    plan.duration = simulator.engine.now().since(plan.start);
    let record = simulator.finish();
    for begun in Model::new(&record).steps {
        if let Some(step) = plan.steps.get_mut(begun.number as usize) {
            step.at = step.at.min(begun.began);
        }
    }
    Ok((plan, record))
}

/// The gravest harm to the subject of a finding, or to one of its workloads. `None` if such harm
/// has come several times: a finding adds those up, and each may have other causes.
fn harm_of<'a>(finding: &Finding, analysis: &'a Analysis) -> Option<&'a Harm> {
    let harms = &analysis.answer().harms;
    let is_of_subject =
        |harm: &&Harm| harm.measure.object.as_ref().is_some_and(|it| finding.subject == About::from(it));
    let is_of_workload = |harm: &&Harm| finding.workloads.contains(&harm.subject);
    let gravest = harms.iter().find(is_of_subject).or_else(|| harms.iter().find(is_of_workload))?;
    let mut alike = harms.iter().filter(|harm| harm.kind == gravest.kind && harm.subject == gravest.subject);
    let has_one_origin = alike.all(|harm| harm.origin == gravest.origin);
    let has_one_period = gravest.measure.periods.len() <= 1;
    (has_one_origin && has_one_period).then_some(gravest)
}
