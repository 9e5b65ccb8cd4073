//! How well the origin of a harm is proven.
//!
//! A fault is only a probable cause if it adds little delay to the requests that it is blamed for.
//! The same is true if the only fault of a run merely slows things down, and the same kind of harm
//! had occurred before it. A fault is no suspect for a harm that begins more than an hour after its
//! end, unless the chain of causes leads to it.

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_simulator::engine::plan::Impact;
use clustersim_simulator::engine::record::Delay;
use clustersim_simulator::engine::record::advice::Amount;
use clustersim_simulator::engine::record::attribution::{Attribution, Suspect};

use crate::harms::Harm;
use crate::metrics::HarmKind;
use crate::model::Model;
use crate::origin::Origin;

/// A smaller delay rarely makes a request time out by itself.
const NOTICEABLE: Duration = Duration::from_millis(100);

/// Back-offs, evictions and the windows of autoscalers are over this long after a fault has ended.
const AFTERMATH: Duration = Duration::from_secs(3600);

#[derive(Clone, PartialEq, Debug)]
pub enum Evidence {
    /// The chain of causes leads to the origin, and no other fault or step could explain the harm.
    Recorded,
    /// Others could explain it too, and no run has decided between them.
    Probable,
    /// The run was repeated without the origin.
    Measured {
        /// The harm in that run.
        without: Amount,
        /// The other faults and steps without which most of the harm is gone.
        partners: Vec<Origin>,
        /// Whether the origin does the harm only together with them.
        is_joint: bool,
    },
    /// The harm also occurs in a run without any fault or step.
    ByItself,
}

/// The faults and steps of a run, in order of time, each with its origin and its beginning.
pub(super) fn suspects(model: &Model) -> Vec<(Time, Origin, Suspect)> {
    let faults = model.fault_numbers().map(|number| (Origin::Fault(model.fault_order(number)), Suspect::Fault(number)));
    let steps = model.steps.iter().filter(|step| step.role != StepRole::Workload);
    let mut all = SortedMap::new();
    for (origin, suspect) in faults {
        all.insert((model.began(origin), origin), suspect);
    }
    for step in steps {
        all.insert((step.began, Origin::Step(step.number)), Suspect::Step(step.number));
    }
    all.into_iter().map(|((at, origin), suspect)| (at, origin, suspect)).collect()
}

/// Returns the suspects that began before a harm ended, without the faults that were long over when
/// it began.
pub(super) fn near(model: &Model, suspects: &[(Time, Origin, Suspect)], harm: &Harm) -> Vec<(Time, Origin, Suspect)> {
    // An expectation is no harm that a fault does, but a statement about others.
    if harm.kind == HarmKind::FailedExpectation || harm.measure.note.is_some() {
        return Vec::new();
    }
    // A request counts for the second in which it was sent, and may fail much later.
    let reported = harm.measure.fact.map(|fact| model.record.facts[fact].at);
    let end = harm.measure.until.map_or(Time::NEVER, |until| reported.map_or(until, |at| at.max(until)));
    let end =
        if let Origin::Fault(_) | Origin::Step(_) = harm.origin { end.max(model.began(harm.origin)) } else { end };
    let is_over = |origin: Origin| {
        let Origin::Fault(position) = origin else { return false };
        let fault = &model.faults()[position];
        let has_faded = harm.measure.from.is_some_and(|from| from.since(fault.end(Time::NEVER)) > AFTERMATH);
        has_faded && origin != harm.origin && !fault.variant.has(Impact::Latent)
    };
    let begun = &suspects[..suspects.partition_point(|(at, ..)| *at <= end)];
    begun.iter().copied().filter(|(_, origin, _)| !is_over(*origin)).collect()
}

pub(super) fn origin_of(model: &Model, suspect: Suspect) -> Origin {
    match suspect {
        Suspect::Fault(number) => Origin::Fault(model.fault_order(number)),
        Suspect::Step(number) => Origin::Step(number),
    }
}

/// Whether an origin is a fault that only slows things down. No chain of causes leads through a
/// delay, so the chain has chosen it because it was under way.
pub(super) fn is_soft(model: &Model, origin: Origin) -> bool {
    let Origin::Fault(position) = origin else { return false };
    let fault = &model.faults()[position];
    let softly = [Impact::SlowsProcesses, Impact::SlowsEtcd, Impact::ChangesUsage];
    fault.delay.is_some() || softly.into_iter().any(|impact| fault.variant.has(impact))
}

/// Whether an origin of failed or slow requests adds so little time that it may be a bystander.
fn is_weak(model: &Model, harm: &Harm, origin: Origin) -> bool {
    let Origin::Fault(position) = origin else { return false };
    let is_small =
        |delay: Delay| delay.added() < NOTICEABLE && (delay.usual == Duration::ZERO || delay.added() < delay.usual);
    [HarmKind::FailedRequests, HarmKind::SlowSeconds].contains(&harm.kind)
        && model.faults()[position].delay.is_some_and(is_small)
}

/// Gives each harm the origin that the record's repetitions have found, and its evidence.
pub(crate) fn weigh(model: &Model, harms: &mut [Harm]) {
    let suspects = if harms.is_empty() { Vec::new() } else { suspects(model) };
    // The first beginning of each kind of harm to each subject.
    let mut onsets: SortedMap<(HarmKind, String), Option<Time>> = SortedMap::new();
    for harm in harms.iter() {
        let onset = onsets.entry((harm.kind, harm.subject.clone())).or_insert(harm.measure.from);
        *onset = harm.measure.from.min(*onset);
    }
    for harm in harms {
        let is_about = |found: &&Attribution| {
            found.from == harm.measure.from && found.subject == harm.subject && found.kind == harm.kind.name()
        };
        if let Some(found) = model.record.attributions.iter().find(is_about) {
            apply(model, harm, found);
            continue;
        }
        let onset = onsets[&(harm.kind, harm.subject.clone())];
        let was_there_before = is_soft(model, harm.origin) && onset.is_some_and(|at| at < model.began(harm.origin));
        if near(model, &suspects, harm).len() > 1 || was_there_before || is_weak(model, harm, harm.origin) {
            harm.evidence = Evidence::Probable;
        }
    }
}

fn apply(model: &Model, harm: &mut Harm, found: &Attribution) {
    let mut causes = Vec::from_iter(found.causes.iter().map(|cause| (origin_of(model, cause.suspect), cause.without)));
    if causes.iter().any(|(origin, _)| matches!(origin, Origin::Fault(position) if *position >= model.faults().len())) {
        harm.evidence = Evidence::Probable;
        return;
    }
    // A millisecond may tip requests over their timeout, but what brought them so near is the
    // cause.
    let has_strong_cause = causes.iter().any(|(origin, _)| !is_weak(model, harm, *origin));
    causes.retain(|(origin, _)| !has_strong_cause || !is_weak(model, harm, *origin));
    let Some(((origin, without), others)) = causes.split_first() else {
        if matches!(harm.origin, Origin::Fault(_) | Origin::Step(_)) {
            harm.origin = Origin::Unknown;
        }
        harm.evidence = Evidence::ByItself;
        return;
    };
    let mut partners = Vec::from_iter(others.iter().map(|(partner, _)| *partner));
    let mut is_joint = found.is_joint && !partners.is_empty();
    if harm.origin == Origin::Autoscaler {
        // No repetition leaves the autoscaler out, so none can clear it.
        is_joint |= partners.is_empty();
        partners.insert(0, *origin);
    } else {
        harm.origin = *origin;
    }
    harm.evidence = match found.is_proven && has_strong_cause {
        true => Evidence::Measured { without: *without, partners, is_joint },
        false => Evidence::Probable,
    };
}
