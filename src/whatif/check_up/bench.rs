//! A check-up as the bench of a trial. A remedy is the cluster with all fixes. The user's seeds get
//! all questions again, and the other seed only those with the gravest findings that have a fix.
//!
//! Up to three cases are repeated with the other seed. A fix is withdrawn if its findings return.

use rayon::prelude::*;

use super::reach::Reach;
use super::{CaseId, Round};
use crate::NoAnswer;
use crate::advice::question::{ask, sufferings};
use crate::advice::trial::{Bench, Benefit, Control, Setup, Suffering, Trial};
use crate::answer::Answer;
use crate::change::experiment::Experiment;

pub(super) struct Rounds<'r> {
    cluster: &'r Experiment,
    seeds: &'r [u64],
    now: &'r Round,
    sample: Vec<CaseId>,
}

pub(super) struct Patched {
    pub cluster: Experiment,
    /// `None` if the patches can change any case.
    pub reach: Option<Reach>,
}

pub(super) enum Asked {
    /// The round without the fixes.
    Now,
    All(Round),
    Sample(Vec<(CaseId, Answer)>),
}

impl<'r> Rounds<'r> {
    pub fn trial(cluster: &'r Experiment, seeds: &'r [u64], now: &'r Round, sample: Vec<CaseId>) -> Trial<Rounds<'r>> {
        Trial::new(Rounds { cluster, seeds, now, sample }, Asked::Now, &seeds[seeds.len() - 1..])
    }

    fn ask(&self, cluster: &Experiment, reach: Option<&Reach>, setup: Setup) -> Result<Asked, NoAnswer> {
        if self.seeds.contains(&setup.seed) {
            return Round::ask(cluster, self.seeds, reach.map(|reach| (self.now, reach)), &|_| {}).map(Asked::All);
        }
        let answer = |case: &CaseId| {
            let survey = case.topic.survey(cluster).expect("all rounds have the same topics");
            Ok((*case, ask(&survey.experiment(case.number), setup, self.now.answer(*case))?))
        };
        let answers: Vec<_> = self.sample.par_iter().with_max_len(1).map(answer).collect();
        answers.into_iter().collect::<Result<_, _>>().map(Asked::Sample)
    }
}

impl Bench for Rounds<'_> {
    type Remedy = Patched;
    type Run = Asked;
    type Detail = Asked;
    type Failure = NoAnswer;

    fn without_remedy(&self, setup: Setup) -> Result<Asked, NoAnswer> {
        self.ask(self.cluster, None, setup)
    }

    fn with_remedy(&self, patched: &Patched, setup: Setup, _: &Control<Self>) -> Result<Asked, NoAnswer> {
        self.ask(&patched.cluster, patched.reach.as_ref(), setup)
    }

    fn harms(&self, asked: &Asked) -> Vec<Suffering> {
        let of_case = |(case, answer): (CaseId, &Answer)| sufferings(answer, case.topic as usize);
        match asked {
            Asked::Now => self.now.answers().flat_map(of_case).collect(),
            Asked::All(round) => round.answers().flat_map(of_case).collect(),
            Asked::Sample(answers) => answers.iter().flat_map(|(case, answer)| of_case((*case, answer))).collect(),
        }
    }

    /// Each fix has findings of its own, so the proposals judge the benefit of each.
    fn benefit(&self, _: &Patched, asked: Asked, _: Setup, _: &Control<Self>) -> Result<Benefit<Asked>, NoAnswer> {
        Ok(Benefit { helps: true, share: 1.0, detail: asked })
    }

    fn needs_longer_run(&self) -> bool {
        self.cluster.may_change_when_steady()
    }
}
