//! Passes the remedies that the judges name to the trial: that of the gravest finding by itself,
//! and those of the others together.
//!
//! A remedy may uncover another obstacle, such as a second PodDisruptionBudget. The advice then has
//! up to three steps. The remedies of the other findings are tried in one or two seeds.

use std::cell::LazyCell;

use super::instead::Instead;
use super::question::{AskedAgain, remaining, victims};
use super::trial::{Outcome, Suffering, Trial};
use super::{Advice, follow, is_refused, is_small, patch};
use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::judge::{Class, Finding};

/// How many pieces of advice may be needed for one finding, as when several budgets block a drain.
const MOST_STEPS: usize = 3;

/// The findings after the first whose remedies can be simulated.
#[derive(Default)]
struct Others {
    /// Their positions in the answer.
    findings: Vec<usize>,
    remedies: Vec<Instead>,
    /// The remedies of the first finding, once they have passed.
    of_first: Vec<Instead>,
    /// The runs that had all these remedies.
    outcomes: Vec<Outcome<Answer>>,
}

/// Tries the advice for the gravest finding.
pub fn try_first(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    try_first_beside(experiment, answer, &mut Others::default())
}

/// Tries the advice for all findings.
pub fn try_all(experiment: &Experiment, answer: &mut Answer) -> Result<(), NoAnswer> {
    let mut others = Others::new(experiment, answer);
    try_first_beside(experiment, answer, &mut others)?;
    others.complete_trial(experiment, answer)?;
    for number in others.findings {
        if !others.outcomes.iter().all(|outcome| is_helped(&answer.findings[number], outcome)) {
            answer.findings[number].instead = None;
        }
    }
    Ok(())
}

fn try_first_beside(experiment: &Experiment, answer: &mut Answer, others: &mut Others) -> Result<(), NoAnswer> {
    if let Some(finding) = answer.findings.first().filter(|it| it.class.verdict() <= Verdict::Harm) {
        advice_for(experiment, answer, finding, others)?.give_to(&mut answer.findings[0]);
    }
    Ok(())
}

/// Follows the remedy of a finding, and then those of the obstacles that come to light.
fn advice_for(
    experiment: &Experiment,
    answer: &Answer,
    finding: &Finding,
    others: &mut Others,
) -> Result<Advice, NoAnswer> {
    let trial = LazyCell::new(|| AskedAgain::trial(experiment, answer, finding));
    let mut changed = experiment.asked_again();
    let mut remedies = Vec::new();
    let mut next = finding.remedy.clone();
    let mut is_worse = false;
    while let Some(remedy) = next.take().filter(|it| !remedies.contains(it) && remedies.len() < MOST_STEPS) {
        if is_refused(&mut changed.plan, &remedy) {
            break;
        }
        let is_followed = follow(&mut changed, &remedy);
        remedies.push(remedy);
        if !is_followed && is_worse {
            // The earlier steps alone do damage, and no run shows that this one mends it.
            break;
        } else if !is_followed {
            // Advice that can't be simulated stays, also as the last of several steps.
            let instead = if remedies.len() == 1 { finding.instead.clone() } else { Some(joined(&remedies)) };
            return Ok(Advice { instead, ..Advice::default() });
        }
        let outcomes = match is_small(experiment) || others.findings.is_empty() {
            true => trial.until_it_fails(&changed)?,
            false => others.share_trial(&trial, &changed)?,
        };
        let Some(failed) = outcomes.iter().find(|outcome| !outcome.passes()) else {
            let patch = patch(&experiment.plan, &changed.plan, &remedies);
            let instead = Some(joined(&remedies));
            others.of_first = remedies;
            return Ok(Advice { instead, patch, verdict: trial.bench.verdict(&outcomes) });
        };
        let after = &failed.benefit.detail;
        let is_new = |it: &&Finding| failed.new_harms.iter().any(|new| new.class == it.class && hits(new, it));
        let left = remaining(finding, after).or_else(|| after.findings.iter().find(is_new));
        is_worse = left.is_some_and(|it| it.class.verdict() < finding.class.verdict());
        next = left.and_then(|it| it.remedy.clone());
    }
    Ok(Advice::default())
}

fn joined(remedies: &[Instead]) -> String {
    let mut steps = Vec::from_iter(remedies.iter().map(Instead::to_string));
    // The same remedy may be needed for several workloads, which the patch names.
    steps.dedup();
    steps.join("; then ")
}

fn hits(harm: &Suffering, finding: &Finding) -> bool {
    victims(finding).contains(&harm.subject)
}

/// Whether a run with several remedies lacks a finding, and any new harm from its own remedy.
fn is_helped(finding: &Finding, outcome: &Outcome<Answer>) -> bool {
    // Further pods may take the room of any other.
    let adds_pods = finding.remedy.as_ref().and_then(Instead::fix).is_some_and(|fix| fix.adds_pods());
    let is_own = |new: &Suffering| hits(new, finding) || (adds_pods && new.class == Class::MissingReplicas);
    remaining(finding, &outcome.benefit.detail).is_none() && !outcome.new_harms.iter().any(is_own)
}

impl Others {
    /// Also removes the advice that is not safe, or not valid.
    fn new(experiment: &Experiment, answer: &mut Answer) -> Others {
        let mut others = Others::default();
        let mut changed = experiment.asked_again();
        for (number, finding) in answer.findings.iter_mut().enumerate().skip(1) {
            let Some(remedy) = &finding.remedy else { continue };
            let is_known = others.remedies.contains(remedy);
            if !is_known && is_refused(&mut changed.plan, remedy) {
                finding.instead = None;
            } else if finding.class.verdict() <= Verdict::Harm && (is_known || follow(&mut changed, remedy)) {
                others.findings.push(number);
                others.remedies.extend((!is_known).then(|| remedy.clone()));
            }
        }
        others
    }

    fn added_to(&self, experiment: &Experiment) -> Experiment {
        let mut changed = experiment.asked_again();
        let own = self.remedies.iter().filter(|remedy| !self.of_first.contains(remedy));
        for remedy in self.of_first.iter().chain(own) {
            follow(&mut changed, remedy);
        }
        changed
    }

    /// The two setups of a large cluster, for the `first` finding's remedy. The second run has
    /// these remedies too, and is only repeated without them if it fails.
    fn share_trial(&mut self, trial: &Trial<AskedAgain>, first: &Experiment) -> Result<Vec<Outcome<Answer>>, NoAnswer> {
        let mut outcomes = vec![trial.attempt(first, 0)?];
        if outcomes[0].passes() {
            self.outcomes = vec![trial.attempt(&self.added_to(first), 1)?];
            if !self.outcomes[0].passes() {
                outcomes.push(trial.attempt(first, 1)?);
            }
        }
        Ok(outcomes)
    }

    /// Tries the remedies with the other seed, and with their own if the other lacks a finding.
    fn complete_trial(&mut self, experiment: &Experiment, answer: &Answer) -> Result<(), NoAnswer> {
        let Some(&first) = self.findings.first() else { return Ok(()) };
        let trial = AskedAgain::brief_trial(experiment, answer, &answer.findings[first]);
        if self.outcomes.is_empty() {
            self.outcomes.push(trial.attempt(&self.added_to(experiment), 1)?);
        }
        let [own, other] = [trial.setups()[0], self.outcomes[0].setup].map(|setup| setup.seed);
        let mut open = self.findings.iter().map(|number| &answer.findings[*number]);
        if open.any(|it| it.seeds.contains(&own) && !it.seeds.contains(&other) && is_helped(it, &self.outcomes[0])) {
            self.outcomes.push(trial.attempt(&self.added_to(experiment), 0)?);
        }
        Ok(())
    }
}
