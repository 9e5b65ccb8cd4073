//! Weighs harms against each other, and decides whether a change helps.

use clustersim_base::Order;
use clustersim_simulator::engine::record::advice::{Difference, HarmKind};
use clustersim_whatif::advice::search::Outcome;
use clustersim_whatif::advice::suspects::Sign;

use clustersim_analysis::harms::{Measure, Measures};

use HarmKind::*;

/// A smaller relative difference is noise.
const NOISE: f64 = 0.1;
/// The share of all harm that a change must remove, after what gets worse.
const LEAST: f64 = 0.05;

/// How a kind of harm counts. Its gravity is `weight * amount / (amount + scale)`, so that no kind
/// outweighs all others by its unit.
struct Rule {
    weight: f64,
    scale: f64,
    /// A smaller difference is noise.
    least: f64,
    sign: Option<Sign>,
}

fn rule(kind: HarmKind) -> Rule {
    let (weight, scale, least, sign) = match kind {
        MissingPodSeconds => (1.5, 60.0, 1.0, Some(Sign::Lack)),
        SecondsWithoutPods => (1.5, 30.0, 1.0, Some(Sign::Lack)),
        WaitingPodSeconds => (1.5, 60.0, 5.0, Some(Sign::Lack)),
        FailedRequests => (3.0, 100.0, 3.0, Some(Sign::Requests)),
        SlowSeconds => (0.5, 60.0, 3.0, Some(Sign::Overload)),
        Restarts | OomKills | Preemptions => (0.5, 3.0, 1.0, None),
        Evictions => (1.0, 2.0, 1.0, None),
        LostPods => (1.5, 1.0, 1.0, None),
        UnfinishedJobs => (2.0, 1.0, 1.0, Some(Sign::Job)),
        JobSeconds => (1.0, 60.0, 5.0, Some(Sign::Job)),
        MissedRuns => (2.0, 1.0, 1.0, Some(Sign::Cron)),
        LateRuns => (0.5, 1.0, 1.0, Some(Sign::Cron)),
        LeaderlessSeconds => (1.5, 60.0, 2.0, Some(Sign::Leader)),
        LeaderChanges => (0.5, 3.0, 1.0, Some(Sign::Leader)),
        FullSeconds => (2.0, 10.0, 1.0, Some(Sign::Etcd)),
        UnfinishedRollout => (2.0, 1.0, 1.0, Some(Sign::Rollout)),
        StalledSeconds => (1.0, 60.0, 10.0, Some(Sign::Rollout)),
        FailedStep => (4.0, 0.1, 1.0, Some(Sign::Step)),
        FailedExpectation => (4.0, 1.0, 1.0, Some(Sign::Lack)),
        PendingPods | WantedPods | Nodes => (0.0, 1.0, 1.0, None),
        Dollars => (0.0, 1.0, 0.001, None),
        StepSeconds => (0.0, 1.0, 10.0, None),
    };
    Rule { weight, scale, least, sign }
}

pub fn sign(kind: HarmKind) -> Option<Sign> {
    rule(kind).sign
}

/// What gets better and what gets worse, the gravest first.
pub type Differences = [Vec<Difference>; 2];

/// Compares a run with one of the same seed that has a change. If the change `may_hide`
/// trouble from the control plane, what the control plane reports can only get worse.
pub fn compare(base: &Measures, changed: &Measures, may_hide: bool, seed: u64) -> Outcome<Differences> {
    let none = Measure::default();
    let mut totals = clustersim_base::SortedMap::<HarmKind, f64>::new();
    for ((kind, _), it) in base.all.iter().filter(|(_, it)| it.is_harm) {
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
        let Rule { weight, scale, least, .. } = rule(*kind);
        let old = before.amount.value;
        let new = after.amount.value;
        let gain = old - new - (before.due - after.due).max(0.0);
        let loss = new - old;
        let is_real = match kind {
            MissingPodSeconds | WaitingPodSeconds | UnfinishedRollout | FailedExpectation => !may_hide,
            SecondsWithoutPods => !may_hide && works(subject),
            Restarts | OomKills | Evictions | Preemptions | JobSeconds => works(subject),
            _ => true,
        };
        let difference =
            || Difference { kind: *kind, subject: subject.clone(), seed, before: before.amount, after: after.amount };
        if before.is_harm && is_real && gain >= least.min(0.99 * old).max(NOISE * old) {
            found[0].push((weight * gain / (total(*kind) + scale), difference()));
        } else if (after.is_harm || weight == 0.0) && loss >= least.max(NOISE * old) {
            // Where all expectations hold, some may describe the harm itself.
            let weight = if *kind == FailedExpectation && total(*kind) == 0.0 { 0.0 } else { weight };
            found[1].push((weight * loss / (total(*kind) + scale + loss), difference()));
        }
    }
    let [gain, loss] = [0, 1].map(|side| found[side].iter().map(|it| it.0).sum::<f64>());
    let gravity: f64 = totals.iter().map(|(kind, sum)| rule(*kind).weight * sum / (sum + rule(*kind).scale)).sum();
    let share = if gravity > 0.0 { (gain - loss) / gravity } else { 1.0 - loss };
    let detail = found.map(|mut side| {
        side.order_by(|one, other| other.0.total_cmp(&one.0));
        side.into_iter().map(|(_, difference)| difference).collect()
    });
    Outcome { helps: share >= if gravity > 0.0 { LEAST } else { 1.0 - LEAST }, share, detail }
}
