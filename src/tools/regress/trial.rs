//! The runs of an edited scenario against the seeds of its baseline. They are repeated where the
//! length of the run, the order of workloads or a few unlucky seeds may have made the difference.

use std::ops::Range;

use clustersim_analysis::chance::{EXPECTATION, Judgement, Samples, Shift, confirm, needs_more_seeds, shifts};
use clustersim_analysis::metrics::{Metric, OutcomeKind};
use clustersim_base::Duration;
use clustersim_simulation::policy::command_suffix;

use super::check::seed_at;
use super::{Baseline, Case, length, recorded, start_order};
use crate::differences::Differences;
use crate::options::OptionTable;
use crate::sweep::plan::run_command;
use crate::sweep::{self, Outcome, SweepError};

/// A rare event is decided by this many times the seeds of the baseline.
const MORE_SEEDS: usize = 5;

pub(super) struct Trial<'c> {
    case: &'c Case,
    baseline: &'c Baseline,
    was: &'c Samples,
    /// The metrics that the baseline lacks.
    unknown: &'c [Metric],
    pub sets: Vec<String>,
    order: &'c [String],
    pub outcomes: Vec<Outcome>,
    is: Samples,
    shifts: Vec<Shift>,
}

impl<'c> Trial<'c> {
    pub fn new(
        case: &'c Case,
        baseline: &'c Baseline,
        was: &'c Samples,
        unknown: &'c [Metric],
        outcomes: Vec<Outcome>,
    ) -> Trial<'c> {
        let sets = case.sets.clone();
        let mut trial = Trial {
            case,
            baseline,
            was,
            unknown,
            sets,
            order: &[],
            outcomes,
            is: Samples::default(),
            shifts: Vec::new(),
        };
        trial.compare();
        trial
    }

    fn compare(&mut self) {
        self.is = recorded::samples(&self.outcomes);
        self.is.series.retain(|series| !self.unknown.contains(&series.metric));
        self.shifts = shifts(self.was, &self.is, 1, &|series| self.baseline.stated(series));
    }

    fn simulate(&self, positions: Range<usize>) -> Result<Vec<Outcome>, SweepError> {
        let seeds = Vec::from_iter(positions.map(|position| seed_at(self.case, position)));
        let restore = |plan: &mut _| start_order::restore(plan, self.order);
        sweep::with_seeds(&self.case.source, &self.sets, &seeds, &restore, &|| {}).map_err(SweepError::Input)
    }

    fn repeat(&mut self) -> Result<(), SweepError> {
        self.outcomes = self.simulate(0..self.was.seeds)?;
        self.compare();
        Ok(())
    }

    pub fn differs(&self) -> bool {
        self.shifts.iter().any(|shift| shift.judgement.differs())
    }

    /// Whether the scenario has another length than the baseline, and can be judged in the old one.
    /// It can't if its further time has a fault or a step, or a kind of loss that is new.
    pub fn may_follow_length(&self, old: Duration) -> bool {
        let is_new_loss = |shift: &Shift| {
            let is_loss = shift.outcome != Some(OutcomeKind::Cost) && shift.judgement == Judgement::Worse;
            is_loss && shift.losses()[0] == 0
        };
        let Some(own) = length::of(&self.case.plan).filter(|own| own.as_millis() != old.as_millis()) else {
            return false;
        };
        let sets = [&self.sets[..], &[length::setting(old)]].concat();
        (own < old || (length::covers(old, &self.case.plan) && !self.shifts.iter().any(is_new_loss)))
            && clustersim_scenario::load(&self.case.source, &sets).is_ok()
    }

    pub fn repeat_with(&mut self, setting: String) -> Result<(), SweepError> {
        self.sets.push(setting);
        self.repeat()
    }

    pub fn repeat_in_order(&mut self, order: &'c [String]) -> Result<(), SweepError> {
        self.order = order;
        self.repeat()
    }

    /// Draws more seeds if the result rests on a few. Returns the number of all seeds then.
    pub fn confirm_rare_events(&mut self) -> Result<Option<usize>, SweepError> {
        let is_open = |shift: &Shift| !shift.judgement.differs() || needs_more_seeds(shift);
        // An alarm on many seeds needs no confirmation.
        if !self.shifts.iter().any(needs_more_seeds) || !self.shifts.iter().all(is_open) {
            return Ok(None);
        }
        let seeds = MORE_SEEDS * self.was.seeds;
        let more = self.simulate(self.was.seeds..seeds)?;
        self.outcomes.extend(more);
        confirm(&mut self.shifts, &recorded::samples(&self.outcomes));
        Ok(Some(seeds))
    }

    /// Whether the expectation with this description is better or worse.
    pub fn has_changed(&self, description: &str) -> bool {
        let is_it = |shift: &&Shift| shift.metric == EXPECTATION && shift.words.source.as_deref() == Some(description);
        self.shifts.iter().filter(is_it).any(|shift| shift.judgement.differs())
    }

    /// The command that repeats a run with the gravest difference.
    pub fn example(&self) -> Option<String> {
        let gravest = self.shifts.first().filter(|shift| shift.judgement <= Judgement::Suspect)?;
        let command = run_command(&self.case.scenario, seed_at(self.case, gravest.example), &self.sets);
        Some(command + &command_suffix(&self.case.plan))
    }

    pub fn results(self) -> (OptionTable, Differences) {
        let table = OptionTable::of_pair(["the baseline", "the scenario"], [self.was, &self.is], &self.shifts);
        (table, Differences { labels: ["was", "is"].map(str::to_owned), seeds: self.was.seeds, shifts: self.shifts })
    }
}
