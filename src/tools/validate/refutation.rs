//! Decides whether the real runs are evidence enough against a prediction.
//!
//! Five runs lie on one side of their true median in 1 of 16 cases, and a table has many rows. So a
//! few runs can only raise a suspicion, whatever their interval looks like.
//!
//! Each real run is compared with the simulated run of its seed. If the prediction is right, it
//! lies above the tolerance with a probability of at most one half, and so for below. The test bets
//! a part of its capital on each such event. By Ville's inequality, the capital reaches N times its
//! start with a probability of at most 1/N, however often the result is looked at.

use super::MilestoneResults;

/// A right prediction has a refuted row in at most one of this many validations.
pub const ONE_IN: usize = 100;
/// The part of the capital that each run risks. It is best if nine of ten runs differ.
const STAKE: f64 = 0.8;

/// The capital that refutes one of `rows` milestones, in one of two directions.
fn goal(rows: usize) -> f64 {
    (2 * rows * ONE_IN) as f64
}

/// The least number of runs that can refute one of `rows` milestones.
pub fn least_runs(rows: usize) -> usize {
    let (mut capital, mut runs) = (1.0, 0);
    while capital < goal(rows) {
        capital *= 1.0 + STAKE;
        runs += 1;
    }
    runs
}

/// `seeds` are those of the real runs that were also simulated.
pub fn is_certain(row: &MilestoneResults, seeds: &[usize], rows: usize) -> bool {
    // A milestone that is not reached is later than any time.
    let phase = |runs: &[(usize, super::Reached)], seed: usize| {
        runs.iter().find(|(own, _)| *own == seed).map_or(u64::MAX, |(_, reached)| reached.phase)
    };
    let mut capitals = [1.0; 2];
    for seed in seeds {
        let (simulated, real) = (phase(&row.runs.0, *seed), phase(&row.runs.1, *seed));
        for (capital, excess) in
            capitals.iter_mut().zip([real.saturating_sub(simulated), simulated.saturating_sub(real)])
        {
            *capital *= if excess > row.comparison.tolerance { 1.0 + STAKE } else { 1.0 - STAKE };
        }
    }
    capitals.iter().any(|capital| *capital >= goal(rows))
}

#[cfg(test)]
mod tests {
    use clustersim_base::Stream;
    use clustersim_base::random::Seed;

    use super::super::milestones::{MilestoneUnit, Milestones};
    use super::super::{Reached, ValidationOptions};
    use super::*;

    const ROWS: usize = 13;
    const RUNS: usize = 30;

    /// A count that is predicted as 100 in each seed, so that its tolerance is 10.
    fn predicted() -> MilestoneResults {
        let mut all = Milestones::default();
        all.amount((0, 0), String::new(), MilestoneUnit::Count, 100);
        let (milestone, reached) = all.0.remove(0);
        let simulated = Vec::from_iter((0..RUNS).map(|seed| (seed, reached)));
        MilestoneResults::new(milestone, (simulated, Vec::new()), (RUNS, 0), &ValidationOptions::default())
    }

    /// Whether a row is refuted after any of its runs. `percent` of them lie above the tolerance.
    fn is_ever_refuted(row: &mut MilestoneResults, percent: u64, stream: &mut Stream) -> bool {
        let mut draw = |seed| (seed, Reached { value: 0, phase: if stream.below(100) < percent { 111 } else { 110 } });
        row.runs.1 = (0..RUNS).map(&mut draw).collect();
        let seeds = Vec::from_iter(0..RUNS);
        (least_runs(ROWS)..=RUNS).any(|runs| is_certain(row, &seeds[..runs], ROWS))
    }

    #[test]
    fn a_table_at_the_edge_of_its_tolerances_is_refuted_at_most_once_in_a_hundred_tries() {
        let (mut row, mut stream) = (predicted(), Seed(1).stream("runs"));
        let refuted = (0..600).filter(|_| (0..ROWS).any(|_| is_ever_refuted(&mut row, 50, &mut stream))).count();
        assert!(refuted <= 6, "{refuted}");
        let found = (0..100).filter(|_| is_ever_refuted(&mut row, 95, &mut stream)).count();
        assert!(found >= 90, "{found}");
    }

    #[test]
    fn a_milestone_that_no_real_run_reaches_is_refuted_by_the_least_number_of_runs() {
        let seeds = Vec::from_iter(0..least_runs(ROWS));
        assert_eq!(seeds.len(), 14);
        assert!(is_certain(&predicted(), &seeds, ROWS) && !is_certain(&predicted(), &seeds[1..], ROWS));
    }
}
