//! Finds how many nodes a scenario needs (`sim plan`).
//!
//! The search asks two questions, one after the other:
//!
//! 1. On how many nodes does everything fit, so that no pod waits for a node at the end? With
//!    [`Lose`], the pods must also fit on the rest after the loss of nodes.
//! 2. Do all expectations hold then? If not, more nodes may help, for example because a node that
//!    fails then has fewer pods. If they don't, the search tries other changes ([`remedy`]).
//!
//! If several groups may grow, the search first adds nodes to all of them, and then takes back
//! those that don't help. If some workloads never fit, it also answers for the others.
//!
//! A [`Trial`] simulates one number of nodes with several seeds. A number counts only if it is
//! sufficient with all of them, so it gets no second seed if the pods don't fit with the first.

pub mod assumptions;
pub mod groups;
pub mod loss;
pub mod remedy;
pub mod scaling;
pub mod trial;
mod waiting;

use std::sync::atomic::{AtomicUsize, Ordering};

use clustersim_base::SortedSet;
use clustersim_manifest::InputError;
use clustersim_objects::Key;
use clustersim_scenario::Source;
use clustersim_scenario::loss::Lose;
pub use groups::{Group, Groups};
pub use remedy::Candidate;
pub use trial::Trial;

use crate::sweep::plan::Seeds;

/// The result of something that loads the scenario with further settings.
type Loads<T> = Result<T, Vec<InputError>>;

/// The default for the most nodes to add.
pub const MOST: u64 = 1024;
/// By default, expectations are tried with up to this many times the nodes on which everything
/// fits.
const MOST_TIMES: u64 = 4;
/// If this many more nodes take none of the waiting pods, more nodes don't either.
const WITHOUT_EFFECT: u64 = 8;

/// A search for the number of nodes.
pub struct Search<'s> {
    pub source: &'s Source,
    /// Settings as `PATH=VALUE`.
    pub sets: Vec<String>,
    /// The groups that may get more nodes.
    pub groups: Groups,
    /// The most nodes to add to a group; `None` for the defaults.
    pub most: Option<u64>,
    pub seeds: Seeds,
    pub lose: Option<Lose>,
    /// The memory for all runs that are simulated at the same time, in bytes. `None` if unknown.
    pub memory: Option<u64>,
    pub progress: Progress,
}

/// How far the current trial has got. Another thread may read this while the search goes on.
#[derive(Default)]
pub struct Progress {
    ended: AtomicUsize,
    seeds: AtomicUsize,
    /// The losses of the latest seed.
    losses: AtomicUsize,
}

impl Progress {
    /// The number of the runs that have ended, and the most that the trial needs.
    pub fn runs(&self) -> (usize, usize) {
        let [ended, seeds, losses] = [&self.ended, &self.seeds, &self.losses].map(|it| it.load(Ordering::Relaxed));
        (ended, (seeds * (1 + losses)).max(ended))
    }
}

/// The result of a search.
pub struct Sizing {
    /// In the order in which they were simulated.
    pub trials: Vec<Trial>,
    pub answer: Answer,
    /// The additional nodes of each group. With [`Answer::TooFew`], the last ones that were tried,
    /// or those for the workloads that are not `beyond_help`.
    pub added: Vec<u64>,
    /// The workloads with pods that no number of nodes gives a node, if all others get theirs.
    pub beyond_help: SortedSet<Key>,
    /// Whether all of these need volumes that only the lost nodes can reach.
    pub is_tied: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Answer {
    /// Everything fits, and all expectations hold, with this many more nodes.
    Enough { more: u64 },
    /// Some pods wait for a node even with `most` more in each group. `is_hopeless`: further nodes
    /// take none of them.
    TooFew { most: u64, is_hopeless: bool },
    /// Everything fits with `more` nodes, but something else fails, and more nodes don't help.
    OnlyFits {
        more: u64,
        /// The largest number with which the expectations were tried.
        tried: u64,
        /// What the additional nodes change.
        effect: EffectOfMore,
        /// The trial with other changes that left the fewest failures, if they helped at all.
        best: Option<usize>,
    },
}

/// What more nodes do against failures that are no lack of room.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EffectOfMore {
    None,
    /// Nothing fails, but only because some fault or step then hits none of the pods.
    Luck,
    /// More runs succeed although pods are hit, but not all.
    Some,
}

impl Answer {
    /// The number of additional nodes with which everything holds.
    pub fn more(self) -> Option<u64> {
        match self {
            Answer::Enough { more } => Some(more),
            Answer::TooFew { .. } | Answer::OnlyFits { .. } => None,
        }
    }

    /// The number of additional nodes on which everything fits.
    pub fn more_to_fit(self) -> Option<u64> {
        match self {
            Answer::Enough { more } | Answer::OnlyFits { more, .. } => Some(more),
            Answer::TooFew { .. } => None,
        }
    }
}

impl Search<'_> {
    /// Searches. `watch` is called after each trial.
    pub fn run(&self, watch: &mut dyn FnMut(&Trial)) -> Loads<Sizing> {
        let added = vec![0; self.groups.all.len()];
        let mut trials = Trials { search: self, trials: Vec::new(), added, beyond_help: SortedSet::new(), watch };
        let answer = trials.answer()?;
        let Trials { trials, added, beyond_help, .. } = trials;
        let is_tied = !beyond_help.is_empty() && trials.iter().any(|it| it.added == added && it.tied == beyond_help);
        Ok(Sizing { trials, answer, added, beyond_help, is_tied })
    }
}

/// The index of the group that gets the most nodes. Of equal ones, it is the first.
pub fn main_group(added: &[u64]) -> usize {
    (0..added.len()).rev().max_by_key(|group| added[*group]).unwrap_or(0)
}

/// The trials so far. Each number of nodes is simulated once.
struct Trials<'a, 's> {
    search: &'a Search<'s>,
    trials: Vec<Trial>,
    /// See [`Sizing`].
    added: Vec<u64>,
    beyond_help: SortedSet<Key>,
    watch: &'a mut dyn FnMut(&Trial),
}

impl Trials<'_, '_> {
    /// Simulates a trial with all seeds, and returns its index.
    fn try_with(&mut self, added: &[u64], fixes: &[Candidate]) -> Loads<usize> {
        self.try_seeds(added, fixes, None)
    }

    /// With `excused`, simulates only until it is known whether the other workloads fit.
    fn try_seeds(&mut self, added: &[u64], fixes: &[Candidate], excused: Option<&SortedSet<Key>>) -> Loads<usize> {
        let known = self.trials.iter().position(|trial| trial.added == added && trial.fixes == fixes);
        if let Some(known) = known {
            self.search.simulate(&mut self.trials[known], excused)?;
            return Ok(known);
        }
        let mut trial = self.search.trial(added, fixes);
        self.search.simulate(&mut trial, excused)?;
        (self.watch)(&trial);
        self.trials.push(trial);
        Ok(self.trials.len() - 1)
    }

    /// Whether the nodes beyond the half of `more` take none of the waiting pods.
    fn is_hopeless(&mut self, more: u64) -> Loads<bool> {
        let groups = self.added.len();
        let find = |more: u64| self.trials.iter().position(|trial| trial.added == vec![more; groups]).unwrap_or(0);
        let pair = [more, more / 2].map(find);
        let is_no_better = |trials: &[Trial]| {
            let [all, half] = pair.map(|trial| &trials[trial]);
            all.lacking() * half.runs >= half.lacking() * all.runs && all.placed * half.runs <= half.placed * all.runs
        };
        if !is_no_better(&self.trials) {
            return Ok(false);
        }
        pair.iter().try_for_each(|trial| self.search.simulate(&mut self.trials[*trial], None))?;
        Ok(is_no_better(&self.trials))
    }

    /// Simulates a trial with `more` nodes in all. Those beyond `added` go to the main group.
    fn try_more(&mut self, more: u64, fixes: &[Candidate]) -> Loads<usize> {
        let mut added = self.added.clone();
        added[main_group(&self.added)] += more - self.added.iter().sum::<u64>();
        self.try_with(&added, fixes)
    }

    fn answer(&mut self) -> Loads<Answer> {
        if let Some(too_few) = self.fit(&SortedSet::new())? {
            if matches!(too_few, Answer::TooFew { is_hopeless: true, .. }) {
                let last = self.try_with(&self.added.clone(), &[])?;
                let short = self.trials[last].short.clone();
                if !short.is_empty() && self.fit(&short)?.is_none() {
                    self.beyond_help = short;
                    return self.unless_spared(too_few);
                }
            }
            return Ok(too_few);
        }
        let more = self.added.iter().sum();
        let trial = self.try_more(more, &[])?;
        if !self.trials[trial].tied.is_empty() {
            self.beyond_help = self.trials[trial].tied.clone();
            return self.unless_spared(Answer::TooFew { most: self.added[main_group(&self.added)], is_hopeless: true });
        }
        if self.trials[trial].holds() { Ok(Answer::Enough { more }) } else { self.for_expectations(more, trial) }
    }

    /// The nodes are enough if each workload that none can help can spare its lost pods.
    fn unless_spared(&mut self, too_few: Answer) -> Loads<Answer> {
        let trial = self.try_with(&self.added.clone(), &[])?;
        let trial = &self.trials[trial];
        let are_spared = trial.waiting == 0 && trial.losses.iter().all(|loss| loss.keeps_enough);
        Ok(if are_spared && trial.failed.is_empty() { Answer::Enough { more: trial.more } } else { too_few })
    }

    /// Sets `added` to the fewest nodes on which all but the `excused` and the tied workloads fit.
    /// If there is no such number, returns [`Answer::TooFew`].
    fn fit(&mut self, excused: &SortedSet<Key>) -> Loads<Option<Answer>> {
        let (groups, most) = (self.added.len(), self.search.most.unwrap_or(MOST));
        // New nodes that are lost again can't help.
        let lost = if let Some(Lose::Nodes(count)) = self.search.lose { count as u64 - 1 } else { 0 };
        let (mut last, mut is_hopeless) = (0, false);
        let fits = least(0, most, &mut |more| {
            let trial = self.try_seeds(&vec![more; groups], &[], Some(excused))?;
            let trial = &self.trials[trial];
            last = more;
            if trial.fits_without(excused) {
                return Ok(Verdict::Enough);
            }
            is_hopeless = more >= WITHOUT_EFFECT + 2 * lost && self.is_hopeless(more)?;
            Ok(if is_hopeless { Verdict::Hopeless } else { Verdict::TooFew })
        })?;
        self.added = vec![fits.unwrap_or(last); groups];
        if fits.is_none() {
            return Ok(Some(Answer::TooFew { most: last, is_hopeless }));
        }
        if groups > 1 {
            self.take_back(excused)?;
        }
        Ok(None)
    }

    /// Reduces `added` group by group, beginning with the least preferred one. If one group can
    /// take the place of the others without more nodes, only it grows.
    fn take_back(&mut self, excused: &SortedSet<Key>) -> Loads<()> {
        let mut added = self.added.clone();
        let mut judge = |added: &[u64]| -> Loads<Verdict> {
            let trial = self.try_seeds(added, &[], Some(excused))?;
            Ok(if self.trials[trial].fits_without(excused) { Verdict::Enough } else { Verdict::TooFew })
        };
        for group in (0..added.len()).rev() {
            let most = added[group];
            let fewest = least(0, most, &mut |more| {
                added[group] = more;
                judge(&added)
            })?;
            added[group] = fewest.unwrap_or(most);
        }
        let growing: Vec<usize> = (0..added.len()).filter(|group| added[*group] > 0).collect();
        let total: u64 = added.iter().sum();
        for group in growing.iter().filter(|_| growing.len() > 1) {
            let alone = |more: u64| (0..added.len()).map(|it| if it == *group { more } else { 0 }).collect::<Vec<_>>();
            if judge(&alone(total))? == Verdict::Enough {
                added = alone(least(added[*group], total, &mut |more| judge(&alone(more)))?.unwrap_or(total));
                break;
            }
        }
        self.added = added;
        Ok(())
    }

    /// Everything fits with `more` nodes, but not everything holds in that trial.
    fn for_expectations(&mut self, more: u64, trial: usize) -> Loads<Answer> {
        let nodes = self.trials[trial].nodes;
        let most = self.search.most.unwrap_or_else(|| (more + nodes * (MOST_TIMES - 1)).min(MOST)).max(more);
        let (hurt, unharmed) = (self.trials[trial].hurt.clone(), self.trials[trial].unharmed);
        let (mut tried, mut effect) = (more, EffectOfMore::None);
        let enough = least(more, most, &mut |more| {
            let trial = self.try_more(more, &[])?;
            let trial = &self.trials[trial];
            tried = tried.max(more);
            Ok(if !trial.holds() {
                if trial.unharmed > unharmed {
                    effect = EffectOfMore::Some;
                }
                Verdict::TooFew
            } else if hurt.is_subset(&trial.hurt) {
                Verdict::Enough
            } else {
                effect = EffectOfMore::Luck;
                Verdict::Hopeless
            })
        })?;
        if let Some(more) = enough {
            let trial = self.try_more(more, &[])?;
            self.added = self.trials[trial].added.clone();
            return Ok(Answer::Enough { more });
        }
        let best = self.with_fixes(more, trial)?;
        Ok(Answer::OnlyFits { more, tried, effect, best })
    }

    /// Tries other changes than more nodes, and keeps those that help. Returns the best trial.
    fn with_fixes(&mut self, more: u64, without: usize) -> Loads<Option<usize>> {
        let loaded = clustersim_scenario::load(self.search.source, &self.search.sets)?;
        let (mut best, mut kept) = (without, Vec::new());
        let mut better = Vec::new();
        loop {
            let before = best;
            for fix in remedy::answering(&loaded, &self.trials[before]) {
                if self.trials[best].holds() {
                    break;
                }
                let mut fixes: Vec<Candidate> = kept.clone();
                fixes.retain(|other| other.row != fix.row);
                fixes.push(fix);
                // Some changes are not possible, for example if a step applies the object.
                let Ok(trial) = self.try_more(more, &fixes) else { continue };
                if self.trials[trial].failures() < self.trials[best].failures() {
                    (best, kept) = (trial, fixes);
                    better.push(trial);
                }
            }
            // One change may uncover what another one helps against: a drain that goes on ends
            // pods.
            if best == before {
                break;
            }
        }
        Ok(better.into_iter().rev().find(|trial| self.are_remedies(&self.trials[*trial])))
    }

    /// Whether the other changes of a trial pass what `sim run --advise` requires of a remedy.
    fn are_remedies(&self, trial: &Trial) -> bool {
        let Search { source, sets, groups, seeds, .. } = self.search;
        let mut common = sets.clone();
        common.extend(groups.settings(&trial.added));
        common.push(format!("seed={}", seeds.first));
        let load = |more: &[String]| clustersim_scenario::load(source, &[&common[..], more].concat()).ok();
        crate::advise::passes_trial(&load, trial.fixes.iter().flat_map(|fix| fix.sets.clone()).collect())
    }
}

/// Whether a number of nodes is sufficient.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    Enough,
    TooFew,
    /// And no larger number is sufficient either.
    Hopeless,
}

/// The smallest sufficient number from `from` to `most`, assuming that larger ones are sufficient,
/// too. Doubles the distance until it is sufficient, and then searches by bisection.
fn least(from: u64, most: u64, judge: &mut dyn FnMut(u64) -> Loads<Verdict>) -> Loads<Option<u64>> {
    let (mut too_few, mut tried, mut step) = (from, from, 1);
    loop {
        match judge(tried)? {
            Verdict::Enough => break,
            Verdict::Hopeless => return Ok(None),
            Verdict::TooFew if tried == most => return Ok(None),
            Verdict::TooFew => {}
        }
        too_few = tried;
        tried = (from + step).min(most);
        step *= 2;
    }
    let mut enough = tried;
    while enough - too_few > 1 {
        let middle = too_few + (enough - too_few) / 2;
        if judge(middle)? == Verdict::Enough { enough = middle } else { too_few = middle }
    }
    Ok(Some(enough))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_number_is_found_with_few_trials() {
        let enough = |is: bool| Ok(if is { Verdict::Enough } else { Verdict::TooFew });
        for (from, needed) in (0..40).flat_map(|needed| [(0, needed), (needed / 2, needed)]) {
            let mut trials = 0;
            let found = least(from, 1024, &mut |more| {
                trials += 1;
                enough(more >= needed)
            });
            assert_eq!(found, Ok(Some(needed)));
            assert!(trials <= 13, "{needed} took {trials} trials");
        }
        assert_eq!(least(0, 10, &mut |more| enough(more > 10)), Ok(None));
        assert_eq!(least(0, 10, &mut |more| enough(more > 9)), Ok(Some(10)), "the most itself is tried");
        let mut tried = Vec::new();
        let hopeless = least(0, 1024, &mut |more| {
            tried.push(more);
            Ok(if more < 4 { Verdict::TooFew } else { Verdict::Hopeless })
        });
        assert_eq!((hopeless, tried), (Ok(None), vec![0, 1, 2, 4]));
    }
}
