//! Turns the runs that ended with a difference into findings: groups, repeats and reduces them.

use std::sync::atomic::Ordering::Relaxed;

use clustersim_base::Duration;

use super::difference::Difference;
use super::pool::{Finished, both, side_by_side};
use super::report::{Finding, Standing, Tried};
use super::script::{Fault, Script};
use super::search::{LESSONS, News, Search, flaw, with_other_seed};
use super::worker::{Order, Setback, unless_stopped};

/// How often the faults of a finding are repeated.
pub const REPEATS: usize = 3;

/// A run with a difference, and the faults that have fired in it.
pub struct Suspect {
    pub faults: Vec<Fault>,
    pub run: Finished,
    pub examined: Option<Examined>,
}

impl Suspect {
    /// Grows with the evidence for a bug.
    fn strength(&self) -> usize {
        match &self.examined {
            None => 0,
            Some(Examined::Slow) => 1,
            Some(Examined::NotAgain) => 2,
            Some(Examined::Found { times, .. }) => 3 + times,
        }
    }
}

/// The time of the stage with which a run has ended.
fn last_stage(run: &Finished) -> Duration {
    run.outcome.stages.last().map(|stage| stage.at).unwrap_or_default()
}

/// Expectations are about the whole scenario, and a test without any step has no reference.
fn needs_all_steps(run: &Finished) -> bool {
    matches!(run.outcome.differences[0], Difference::Failed { .. }) || last_stage(run) == Duration::ZERO
}

fn has_difference(run: &Finished) -> bool {
    !run.outcome.differences.is_empty()
}

impl Search<'_> {
    /// A text that is equal for runs with the same main difference. Surplus objects beside it point
    /// to another cause, while missing ones only show how far the controller has come.
    pub fn signature(&self, run: &Finished) -> Option<String> {
        let differences = &run.outcome.differences;
        let has_surplus = differences
            .iter()
            .any(|it| matches!(it, Difference::Number { expected, names, .. } if names.len() > *expected));
        let main = differences.first()?;
        Some(format!("{} {}", main.signature(&self.reference), has_surplus && matches!(main, Difference::Field { .. })))
    }

    /// Whether a run has the main difference of another.
    fn shows(&self, run: &Finished, other: &Finished) -> bool {
        let main = other.outcome.differences.first().map(|it| it.signature(&self.reference));
        run.outcome.differences.iter().any(|it| Some(it.signature(&self.reference)) == main)
    }

    /// The strongest suspect of a group comes first. Single faults must come before combinations.
    fn grouped(&self, suspects: Vec<Suspect>) -> Vec<Vec<Suspect>> {
        let mut groups: Vec<Vec<Suspect>> = Vec::new();
        for suspect in suspects {
            let is_alike = |group: &Vec<Suspect>| self.signature(&group[0].run) == self.signature(&suspect.run);
            // A combination tells nothing new if one of its faults alone reveals a bug.
            let has_part = |group: &Vec<Suspect>| {
                matches!(group[0].examined, Some(Examined::Found { .. }))
                    && group.iter().any(|other| matches!(&other.faults[..], [only] if suspect.faults.contains(only)))
            };
            match groups.iter().position(is_alike) {
                Some(position) if suspect.strength() > groups[position][0].strength() => {
                    groups[position].insert(0, suspect)
                }
                Some(position) => groups[position].push(suspect),
                None if groups.iter().any(has_part) => {}
                None => groups.push(vec![suspect]),
            }
        }
        groups
    }

    /// Examines each group that has no finding yet, and adds the suspects to their findings.
    pub fn confirm(&self, suspects: Vec<Suspect>) -> Result<(), Setback> {
        let groups = self.grouped(suspects);
        let results = side_by_side(groups.len(), groups.len(), &|position| self.examine_group(&groups[position]));
        for (mut group, result) in groups.into_iter().zip(results) {
            let position = match unless_stopped(result)? {
                Some(Examined::Found { position, .. }) => position,
                Some(Examined::Slow) => continue,
                Some(Examined::NotAgain) => self.publish_suspect(Standing::Unconfirmed, group.remove(0)),
                None => self.publish_suspect(Standing::NotRepeated, group.remove(0)),
            };
            for suspect in group {
                self.results.report().findings[position].add_alike(suspect.faults);
            }
        }
        Ok(())
    }

    fn publish_suspect(&self, standing: Standing, Suspect { faults, run, .. }: Suspect) -> usize {
        self.publish(Finding::new(standing, self.order.script.with_faults(&faults), run))
    }

    /// Adds a finding to the report, or merges it into one with the same main difference. Returns
    /// its position, which never changes.
    fn publish(&self, finding: Finding) -> usize {
        let mut report = self.results.report();
        let signature = self.signature(&finding.run);
        let known = report.findings.iter().position(|it| self.signature(&it.run) == signature);
        let position = known.unwrap_or(report.findings.len());
        let is_news = finding.times() > report.findings.get(position).map_or(0, Finding::times);
        match report.findings.get_mut(position) {
            Some(known) => known.merge(finding),
            None => report.findings.push(finding),
        }
        if is_news && !self.is_void.load(Relaxed) {
            report.runs = self.pool.progress().0;
            (self.results.announce)(&mut report, News::Bug(position));
        }
        position
    }

    /// Examines the first suspect, and then one that still differs after the whole patience.
    fn examine_group(&self, group: &[Suspect]) -> Result<Examined, Setback> {
        let first = match group[0].examined {
            Some(earlier) => earlier,
            None => self.examine(&group[0])?,
        };
        if let Examined::Found { .. } = first {
            return Ok(first);
        }
        let others = Vec::from_iter(group[1..].iter().map(|it| it.faults.clone()));
        let Some(position) = self.run(&others, self.order.patience)?.iter().position(has_difference) else {
            return Ok(first);
        };
        Ok(match self.examine(&group[position + 1])? {
            Examined::Slow => Examined::NotAgain,
            other @ (Examined::Found { .. } | Examined::NotAgain) => other,
        })
    }

    /// A bug is published as soon as its repeats have ended. Its test loses needless steps later.
    pub fn examine(&self, suspect: &Suspect) -> Result<Examined, Setback> {
        let faults = self.fewer_faults(suspect)?;
        let (script, examined) = both(|| self.fewer_steps(&faults, &suspect.run), || self.judge(suspect, &faults));
        if let Ok(Examined::Found { position, .. }) = examined {
            let finding = &mut self.results.report().findings[position];
            let is_same = finding.script.faults == faults && last_stage(&finding.run) == last_stage(&suspect.run);
            if is_same && !needs_all_steps(&finding.run) {
                finding.reduce_to(script);
            }
        }
        examined
    }

    fn judge(&self, suspect: &Suspect, faults: &[Fault]) -> Result<Examined, Setback> {
        let repeat = || self.run(&vec![faults.to_vec(); REPEATS], self.order.patience);
        let (repeats, control) = both(repeat, || self.control(&suspect.run));
        let repeats = repeats?;
        if repeats.iter().any(has_difference) {
            let finding = self.finding(self.order.script.with_faults(faults), repeats, &control?);
            return Ok(Examined::Found { times: finding.times(), position: self.publish(finding) });
        }
        let can_heal =
            !matches!(suspect.run.outcome.differences[0], Difference::Failed { .. } | Difference::Deleted { .. });
        let long = self.short_patience().mul_f64(0.8) + self.order.quiet;
        let is_slow = can_heal && repeats.iter().any(|run| run.outcome.longest_wait > long);
        Ok(if is_slow { Examined::Slow } else { Examined::NotAgain })
    }

    /// A run without faults that waits as long as this one has. Time alone may cause a difference.
    fn control(&self, run: &Finished) -> Result<Finished, Setback> {
        Ok(self.pool.run_all(1, &|_| Order { lingers_at: Some(last_stage(run)), ..self.order.clone() })?.remove(0))
    }

    /// At least one of the repeats has a difference.
    fn finding(&self, script: Script, mut repeats: Vec<Finished>, control: &Finished) -> Finding {
        repeats.retain(has_difference);
        let counts = repeats.iter().map(|run| repeats.iter().filter(|other| self.shows(other, run)).count());
        let (times, position) = counts.zip(0..).max().unwrap_or_default();
        let run = repeats.swap_remove(position);
        let needs_no_fault = run.outcome.fired.is_empty() || self.shows(control, &run);
        Finding::new(if needs_no_fault { Standing::NeedsNoFault } else { Standing::Bug { times } }, script, run)
    }

    /// Tries only these faults.
    pub fn repeat(&self, faults: &[Fault]) -> Result<(), Setback> {
        self.results.report().unreached.insert(0, faults.to_vec());
        let script = self.order.script.with_faults(faults);
        let mut repeats = self.run(&vec![faults.to_vec(); REPEATS], self.order.patience)?;
        let tried = repeats.iter().map(|run| Tried::of(faults, run)).max_by_key(|it| (!it.has_passed, it.has_fired));
        if let Some(tried) = tried {
            self.results.report().add_tried(0, tried);
        }
        if let Some(position) = repeats.iter().position(has_difference) {
            let finding = match unless_stopped(self.control(&repeats[position]))? {
                Some(control) => self.finding(script, repeats, &control),
                None => Finding::new(Standing::NotRepeated, script, repeats.swap_remove(position)),
            };
            self.results.report().findings.push(finding);
        }
        Ok(())
    }

    /// Drops one of three faults, if the other two cause the difference. Each alone has passed.
    fn fewer_faults(&self, Suspect { faults, run, .. }: &Suspect) -> Result<Vec<Fault>, Setback> {
        if faults.len() < 3 {
            return Ok(faults.clone());
        }
        let sets =
            Vec::from_iter((0..faults.len()).map(|dropped| [&faults[..dropped], &faults[dropped + 1..]].concat()));
        let enough = self.run(&sets, self.short_patience())?.iter().position(|other| self.shows(other, run));
        Ok(enough.map_or(faults, |position| &sets[position]).clone())
    }

    /// Drops the steps after the difference, and the earlier ones that it does not need.
    fn fewer_steps(&self, faults: &[Fault], run: &Finished) -> Script {
        let whole = self.order.script.with_faults(faults);
        if needs_all_steps(run) {
            return whole;
        }
        let script = whole.ending_after(last_stage(run));
        let is_needed = |at: &Duration| *at == last_stage(run) || faults.iter().any(|fault| fault.covers(*at));
        let times = Vec::from_iter(script.step_times().into_iter().filter(|at| !is_needed(at)));
        let can_drop = |dropped: &[Duration]| self.still_shows(&script.without_steps(&|at| dropped.contains(&at)), run);
        let needless =
            side_by_side(times.len(), times.len(), &|index| can_drop(&times[index..=index]).then_some(times[index]));
        let mut dropped = Vec::from_iter(needless.into_iter().flatten());
        if dropped.len() > 1 && !can_drop(&dropped) {
            dropped.truncate(1);
        }
        script.without_steps(&|at| dropped.contains(&at))
    }

    /// Whether another script, against a reference of its own, has the difference of a run.
    fn still_shows(&self, script: &Script, run: &Finished) -> bool {
        let order = Order { script: script.with_faults(&[]), reference: None, ..self.order.clone() };
        let Ok(lessons) = self.pool.run_all(LESSONS, &|position| with_other_seed(&order, position)) else {
            return false;
        };
        if lessons.iter().any(|lesson| flaw(lesson).is_some()) {
            return false;
        }
        let runs = Search::new(self.pool, self.results, order, &lessons)
            .run(std::slice::from_ref(&script.faults), self.short_patience());
        runs.is_ok_and(|runs| self.shows(&runs[0], run))
    }
}

#[derive(Clone, Copy)]
pub enum Examined {
    /// The report has a finding at this position. `times` repeats have confirmed a bug.
    Found {
        position: usize,
        times: usize,
    },
    /// The controller only needs more time than the first look gave it.
    Slow,
    NotAgain,
}
