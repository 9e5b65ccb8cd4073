//! Weighs harms against each other, and decides whether a change helps.
//!
//! An autoscaler that asks for fewer pods is no improvement, and neither are clients that send
//! fewer requests. A more lenient probe gets no credit for pods that stay Ready.

use clustersim_analysis::metrics::{HarmKind, Weighing};
use clustersim_base::Order;
use clustersim_simulator::engine::record::advice::Difference;
use clustersim_whatif::advice::trial::{Benefit, Setup};

use clustersim_analysis::harms::{Measure, Measures};

use HarmKind::*;

/// A smaller relative difference is noise.
const NOISE: f64 = 0.1;
/// The share of all harm that a change must remove, after what gets worse.
const LEAST: f64 = 0.05;

/// What gets better and what gets worse, the gravest first.
pub type Differences = [Vec<Difference>; 2];

/// Compares a run with one of the same setup that has a change. If the change `may_hide`
/// trouble from the control plane, what the control plane reports can only get worse.
pub fn compare(
    base: &Measures,
    changed: &Measures,
    may_hide: bool,
    Setup { seed, is_longer }: Setup,
) -> Benefit<Differences> {
    let none = Measure::default();
    let mut totals = clustersim_base::SortedMap::<HarmKind, f64>::new();
    for ((kind, _), it) in base.all.iter().filter(|(_, it)| it.is_harm && !it.is_implied) {
        *totals.entry(*kind).or_default() += it.amount.value;
    }
    let total = |kind: HarmKind| totals.get(&kind).copied().unwrap_or(0.0);

    // Pods that never run don't crash either.
    let works = |subject: &String| {
        [MissingPodSeconds, UnfinishedJobs].map(|kind| (kind, subject.clone())).iter().all(|key| {
            let [before, after] = [base, changed].map(|run| run.all.get(key).unwrap_or(&none));
            !after.lasts || after.amount.value < (1.0 - NOISE) * before.amount.value
        })
    };
    let mut found: [Vec<(f64, Difference)>; 2] = Default::default();
    for key @ (kind, subject) in base.all.keys().chain(changed.all.keys().filter(|it| !base.all.contains_key(*it))) {
        let [before, after] = [base, changed].map(|run| run.all.get(key).unwrap_or(&none));
        if before.is_implied || after.is_implied {
            continue;
        }
        let Weighing { weight, scale, least, .. } = kind.weighing();
        let old = before.amount.value;
        let new = after.amount.value;
        let gain = old - new - (before.due - after.due).max(0.0);
        let loss = new - old;
        let is_real = match kind {
            MissingPodSeconds | WaitingPodSeconds | UnfinishedRollout | FailedExpectation => !may_hide,
            SecondsWithoutPods => !may_hide && works(subject),
            Restarts | OomKills | Evictions | Preemptions | KilledPods | JobSeconds => works(subject),
            _ => true,
        };
        let difference = || Difference {
            kind: kind.name(),
            subject: subject.clone(),
            seed,
            before: before.amount,
            after: after.amount,
        };
        let is_put_off = is_longer && after.ends_as_badly_as(before);
        if before.is_harm && is_real && !is_put_off && gain >= least.min(0.99 * old).max(NOISE * old) {
            found[0].push((weight * gain / (total(*kind) + scale), difference()));
        } else if (after.is_harm || weight == 0.0) && loss >= least.max(NOISE * old) {
            // Where all expectations hold, some may describe the harm itself.
            let weight = if *kind == FailedExpectation && total(*kind) == 0.0 { 0.0 } else { weight };
            found[1].push((weight * loss / (total(*kind) + scale + loss), difference()));
        }
    }
    let [gain, loss] = [0, 1].map(|side| found[side].iter().map(|it| it.0).sum::<f64>());
    let gravity: f64 =
        totals.iter().map(|(kind, sum)| kind.weighing().weight * sum / (sum + kind.weighing().scale)).sum();
    let share = if gravity > 0.0 { (gain - loss) / gravity } else { 1.0 - loss };
    let detail = found.map(|mut side| {
        side.order_by(|one, other| other.0.total_cmp(&one.0));
        side.into_iter().map(|(_, difference)| difference).collect()
    });
    let is_enough = share >= if gravity > 0.0 { LEAST } else { 1.0 - LEAST };
    Benefit { helps: is_enough, share, detail }
}
