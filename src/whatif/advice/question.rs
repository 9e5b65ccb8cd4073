//! A what-if as the bench of a trial. A remedy is the same question to a changed cluster.
//!
//! The finding must be gone in all seeds of the question, or in two if the cluster has more than
//! 1,000 objects. A single seed gets a second one. In a cluster with up to 1,000 objects, a remedy
//! against failed requests needs five seeds. If containers leak memory, exit or have queues, the
//! remedy must also hold in a run that is twice as long.

use clustersim_analysis::harms::{Damage, Urgency};
use clustersim_analysis::model::path_name;
use clustersim_base::Duration;
use clustersim_objects::Kind;

use super::trial::{Bench, Benefit, Control, Outcome, Setup, Suffering, Trial};
use crate::NoAnswer;
use crate::answer::{Answer, Verdict};
use crate::change::experiment::Experiment;
use crate::judge::{About, Class, Finding};

/// The occasion of the harms that need no change at all.
const BEFORE: usize = usize::MAX;

/// The share of the harm that counts as gone if the finding is, but others remain.
const IN_PART: f64 = 0.9;

/// A few failed requests can vanish by chance in two seeds, so their remedy needs this many.
const SEEDS_FOR_REQUESTS: usize = 5;

pub(super) struct AskedAgain<'a> {
    experiment: &'a Experiment,
    original: &'a Answer,
    /// The finding that a remedy must remove.
    target: &'a Finding,
}

impl<'a> AskedAgain<'a> {
    /// The trial has all seeds of the question, or in a large cluster two. Those with the finding
    /// come first.
    pub fn trial(experiment: &'a Experiment, original: &'a Answer, target: &'a Finding) -> Trial<AskedAgain<'a>> {
        if !super::is_small(experiment) {
            return AskedAgain::brief_trial(experiment, original, target);
        }
        let mut seeds = target.seeds.clone();
        seeds.extend(original.seeds.iter().map(|it| it.seed).filter(|seed| !target.seeds.contains(seed)));
        if target.class == Class::FailedRequests {
            let last = original.seeds.last().map_or(0, |it| it.seed);
            let lacking = SEEDS_FOR_REQUESTS.saturating_sub(seeds.len()) as u64;
            seeds.extend((1..=lacking).map(|offset| last.wrapping_add(offset)));
        }
        Trial::new(AskedAgain { experiment, original, target }, original.clone(), &seeds)
    }

    /// The same with the first seed of the finding, and one other.
    pub fn brief_trial(experiment: &'a Experiment, original: &'a Answer, target: &'a Finding) -> Trial<AskedAgain<'a>> {
        Trial::new(AskedAgain { experiment, original, target }, original.clone(), &target.seeds[..1])
    }

    /// The verdict that the user gets after following a remedy with these outcomes.
    pub fn verdict(&self, outcomes: &[Outcome<Answer>]) -> Option<Verdict> {
        let is_asked = |setup: Setup| !setup.is_longer && self.original.seeds.iter().any(|it| it.seed == setup.seed);
        outcomes.iter().filter(|it| is_asked(it.setup)).map(|it| it.benefit.detail.verdict).min()
    }
}

impl Bench for AskedAgain<'_> {
    type Remedy = Experiment;
    type Run = Answer;
    type Detail = Answer;
    type Failure = NoAnswer;

    fn without_remedy(&self, setup: Setup) -> Result<Answer, NoAnswer> {
        ask(&self.experiment.asked_again(), setup, self.original)
    }

    fn with_remedy(&self, changed: &Experiment, setup: Setup, _: &Control<Self>) -> Result<Answer, NoAnswer> {
        ask(changed, setup, self.original)
    }

    fn harms(&self, answer: &Answer) -> Vec<Suffering> {
        sufferings(answer, 0)
    }

    fn benefit(
        &self,
        _: &Experiment,
        after: Answer,
        _: Setup,
        control: &Control<Self>,
    ) -> Result<Benefit<Answer>, NoAnswer> {
        // A remedy that breaks something before the change would only hide its findings.
        let is_healthier = |other: &Answer| other.unhealthy_before.len() < after.unhealthy_before.len();
        let helps =
            remaining(self.target, &after).is_none() && !(is_healthier(self.original) && is_healthier(control()?));
        Ok(Benefit { helps, share: if after.verdict > Verdict::Harm { 1.0 } else { IN_PART }, detail: after })
    }

    fn needs_longer_run(&self) -> bool {
        self.experiment.may_change_when_steady()
    }
}

/// Asks a question in one setup. A longer run lasts at least twice as long as the `original` ones.
pub(crate) fn ask(experiment: &Experiment, setup: Setup, original: &Answer) -> Result<Answer, NoAnswer> {
    if !setup.is_longer {
        return experiment.in_one_seed(setup.seed);
    }
    let longest = original.seeds.iter().map(|seed| seed.simulated_seconds).max().unwrap_or(0);
    experiment.lasting(Duration::from_secs(2 * longest)).in_one_seed(setup.seed)
}

/// What is left of a finding in the run with a remedy.
pub(super) fn remaining<'a>(finding: &Finding, after: &'a Answer) -> Option<&'a Finding> {
    // Pods that come back late are not the pods that never did.
    let is_as_grave = |it: &&Finding| {
        it.would_be.verdict() <= finding.class.verdict() && !(it.class == Class::OtherHarm && finding.may_last())
    };
    after.findings.iter().filter(is_as_grave).find(|it| it.subject == finding.subject)
}

/// The names of what suffers from a finding. A blocked drain is known by the budgets that hold it.
pub(crate) fn victims(finding: &Finding) -> Vec<String> {
    let budgets = Vec::from_iter(finding.gauges.iter().filter(|key| key.kind() == Kind::PodDisruptionBudget));
    if matches!(finding.subject, About::Change(..)) && !budgets.is_empty() {
        budgets.into_iter().map(path_name).collect()
    } else if finding.workloads.is_empty() {
        vec![finding.name.object.clone()]
    } else {
        finding.workloads.clone()
    }
}

/// The harms in an answer, and the workloads that lack pods even before its changes.
pub(crate) fn sufferings(answer: &Answer, occasion: usize) -> Vec<Suffering> {
    let mut all = Vec::new();
    for finding in answer.findings.iter().filter(|finding| finding.class.verdict() <= Verdict::Harm) {
        let kind = if finding.class == Class::OtherHarm { finding.name.detail.as_str() } else { "" };
        // Missing pods are not what is left of failed requests, even if these are real.
        let damage = if finding.class == Class::FailedRequests { finding.class.damage() } else { finding.damage() };
        all.extend(victims(finding).into_iter().map(|subject| Suffering {
            subject,
            occasion,
            kind: kind.to_owned(),
            class: finding.class,
            damage,
            urgency: finding.harm_gravity().urgency,
            is_slight: false,
        }));
    }
    all.extend(answer.unsettled.iter().map(|workload| Suffering {
        subject: path_name(workload),
        occasion: BEFORE,
        kind: String::new(),
        class: Class::MissingReplicas,
        damage: Damage::Pods,
        urgency: Urgency::Lasting,
        is_slight: false,
    }));
    all
}
