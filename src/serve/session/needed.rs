//! Finds the private values that a replay needs, by replaying without them.
//!
//! A script may read any file or variable, so no list of names could tell. Most sessions need no
//! value, which two replays show.

use std::io;

use clustersim_base::{Duration, SortedSet};
use clustersim_scenario::journal::Entry;
use clustersim_scenario::secrets::docker::{Concealer, Private};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim;

use super::{Session, Simulation, input};
use crate::clock::wall_now;
use crate::journal::{completed, concealed, masked_line};

/// After this wall time, no further replay begins. The undecided values are then kept, and named.
const PATIENCE: std::time::Duration = std::time::Duration::from_secs(20);

/// A journal into which values were put back.
pub(super) struct Restored {
    pub lines: Vec<String>,
    pub values: SortedSet<Private>,
}

impl<R: Simulation> Session<R> {
    /// The journal up to now with the values that its replay needs. `None` if it needs none.
    pub(super) fn restore_needed_values(&mut self) -> io::Result<Option<Restored>> {
        if self.journal.concealer.hidden().is_empty() {
            return Ok(None);
        }
        let mut reader = self.journal.reader()?;
        let mut entries = Vec::new();
        // The journal's own concealer also knows the values that a rewind has removed.
        let mut concealer = Concealer::default();
        while let Some((at, entry)) = reader.next_before(Duration::MAX)? {
            concealed(&entry, &mut concealer);
            entries.push((at, entry));
        }
        let all = concealer.hidden();
        let mut values: SortedSet<Private> = all.iter().cloned().collect();
        let original = self.replay(&entries, &values);
        let deadline = wall_now() + PATIENCE;
        drop_unneeded(&mut values, &all, &mut |kept| wall_now() < deadline && self.replay(&entries, kept) == original);
        if values.is_empty() {
            return Ok(None);
        }
        let mut concealer = Concealer::keeping(values.clone());
        let mut lines = Vec::new();
        // The saved lines have stand-ins for the values of Secrets. The first one is the header.
        let saved = self.journal.lines_until(self.elapsed())?.into_iter().skip(1);
        for ((at, entry), saved) in entries.iter().zip(saved) {
            lines.extend(match concealed(entry, &mut concealer) {
                None if !matches!(entry, Entry::Docker(..) | Entry::Touch(_)) => Some(saved),
                Some(masked) => masked_line(*at, &masked),
                None => entry.line(*at),
            });
        }
        Ok(Some(Restored { lines: completed(lines, self.elapsed()), values }))
    }

    /// The record that `sim run` would make of a journal with only these private values.
    fn replay(&self, entries: &[(Duration, Entry)], kept: &SortedSet<Private>) -> Record {
        let mut concealer = Concealer::keeping(kept.clone());
        let mut faults = self.injected.iter();
        let mut inputs = Vec::new();
        for (at, entry) in entries {
            let entry = concealed(entry, &mut concealer).unwrap_or_else(|| entry.clone());
            inputs.extend(input(entry, &mut faults).map(|input| (self.plan.start + *at, input)));
        }
        let mut plan = self.plan.clone();
        let served = plan.served.get_or_insert_default();
        served.inputs = inputs.into();
        served.end = Some(self.now());
        sim::run(plan, self.options, &mut |_| {})
    }
}

/// Removes the `candidates` from `kept` without which the rest `suffices`: all at once, or else by
/// halves. If `kept` sufficed before, it does afterwards.
fn drop_unneeded<T: Ord + Clone>(
    kept: &mut SortedSet<T>,
    candidates: &[T],
    suffices: &mut dyn FnMut(&SortedSet<T>) -> bool,
) {
    for candidate in candidates {
        kept.remove(candidate);
    }
    if suffices(kept) {
        return;
    }
    kept.extend(candidates.iter().cloned());
    if candidates.len() > 1 {
        let (first, second) = candidates.split_at(candidates.len() / 2);
        drop_unneeded(kept, first, suffices);
        drop_unneeded(kept, second, suffices);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values below 64 that are kept, and the number of trials.
    fn search(suffices: &dyn Fn(&SortedSet<u32>) -> bool) -> (Vec<u32>, u32) {
        let mut kept = (0..64).collect();
        let mut trials = 0;
        drop_unneeded(&mut kept, &Vec::from_iter(0..64), &mut |kept| {
            trials += 1;
            suffices(kept)
        });
        (kept.into_iter().collect(), trials)
    }

    #[test]
    fn only_the_needed_values_are_kept_after_few_trials() {
        assert_eq!(search(&|_| true), (vec![], 1));
        assert_eq!(search(&|kept| kept.contains(&7)), (vec![7], 13));
        assert_eq!(search(&|kept| kept.contains(&7) && kept.contains(&40)).0, [7, 40]);
        assert_eq!(search(&|kept| kept.contains(&7) || kept.contains(&40)).0, [40]);
    }

    #[test]
    fn a_search_without_answers_keeps_everything() {
        assert_eq!(search(&|_| false).0.len(), 64);
    }
}
