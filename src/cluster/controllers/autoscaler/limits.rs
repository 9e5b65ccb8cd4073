//! Limits for changes of a size: stabilization windows, rates, and the bounds of the autoscaler
//! (k/k `pkg/controller/podautoscaler/horizontal.go`).

use clustersim_base::{Duration, Time};
use clustersim_objects::autoscaler::{Behavior, PolicyKind, ScalingRules, SelectPolicy};

/// What the controller remembers about an autoscaler. It is lost with the controller's process.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    /// The sizes that the metrics have asked for.
    pub proposals: Vec<(Time, u64)>,
    /// The numbers of pods that were added and removed.
    pub added: Vec<(Time, u64)>,
    pub removed: Vec<(Time, u64)>,
}

/// Longer than all windows and periods that the API allows.
const KEPT: Duration = Duration::from_secs(3600);

impl Memory {
    /// The present size counts as the first proposal, so that a new leader doesn't shrink workloads
    /// at once.
    pub fn new(current: u64, now: Time) -> Memory {
        Memory { proposals: vec![(now, current)], ..Memory::default() }
    }

    pub fn propose(&mut self, now: Time, replicas: u64) {
        self.proposals.retain(|(at, _)| *at + KEPT >= now);
        self.proposals.push((now, replicas));
    }

    pub fn rescaled(&mut self, now: Time, from: u64, to: u64) {
        let (list, change) = if to > from { (&mut self.added, to - from) } else { (&mut self.removed, from - to) };
        list.retain(|(at, _)| *at + KEPT >= now);
        list.push((now, change));
    }
}

/// A size after the limits were applied.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limited {
    pub replicas: u64,
    /// The reason in the condition `ScalingLimited`.
    pub reason: &'static str,
    pub message: &'static str,
}

const WITHIN_RANGE: (&str, &str) = ("DesiredWithinRange", "the desired count is within the acceptable range");
const TOO_FEW: (&str, &str) = ("TooFewReplicas", "the desired replica count is less than the minimum replica count");
const TOO_MANY: (&str, &str) = ("TooManyReplicas", "the desired replica count is more than the maximum replica count");
const TOO_FAST_UP: (&str, &str) =
    ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate");
const TOO_FAST_DOWN: (&str, &str) =
    ("ScaleDownLimit", "the desired replica count is decreasing faster than the maximum scale rate");

fn limited(replicas: u64, (reason, message): (&'static str, &'static str)) -> Limited {
    Limited { replicas, reason, message }
}

/// The bounds of an autoscaler.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub least: u64,
    pub most: u64,
}

/// The highest proposal in the window, for an autoscaler without `behavior`.
pub fn highest(memory: &Memory, desired: u64, window: Duration, now: Time) -> u64 {
    let recent = memory.proposals.iter().filter(|(at, _)| *at + window >= now).map(|(_, replicas)| *replicas);
    recent.chain([desired]).max().unwrap_or(desired)
}

/// The limits of an autoscaler without `behavior`: in one sync, a size at most doubles, but 4 are
/// always allowed (`scaleUpLimitFactor`, `scaleUpLimitMinimum`).
pub fn simple(current: u64, desired: u64, bounds: Bounds) -> Limited {
    let fastest = (2 * current).max(4);
    let (most, why) = if bounds.most > fastest { (fastest, TOO_FAST_UP) } else { (bounds.most, TOO_MANY) };
    if desired < bounds.least {
        limited(bounds.least, TOO_FEW)
    } else if desired > most {
        limited(most, why)
    } else {
        limited(desired, WITHIN_RANGE)
    }
}

/// The size closest to the current one that all proposals in the windows allow.
pub fn stabilized(memory: &Memory, current: u64, desired: u64, [up, down]: [Duration; 2], now: Time) -> u64 {
    let within = |window: Duration| {
        let recent = memory.proposals.iter().filter(move |(at, _)| *at + window > now);
        recent.map(|(_, replicas)| *replicas).chain([desired])
    };
    let lowest = within(up).min().unwrap_or(desired);
    let highest = within(down).max().unwrap_or(desired);
    current.max(lowest).min(highest)
}

/// Applies the policies of a `behavior` and the bounds.
pub fn by_rate(memory: &Memory, current: u64, desired: u64, bounds: Bounds, behavior: &Behavior, now: Time) -> Limited {
    if desired > current {
        let fastest = rate(memory, current, behavior.scale_up.as_ref(), true, now).max(current);
        let (most, why) = if bounds.most > fastest { (fastest, TOO_FAST_UP) } else { (bounds.most, TOO_MANY) };
        if desired > most {
            return limited(most, why);
        }
    } else if desired < current {
        let fastest = rate(memory, current, behavior.scale_down.as_ref(), false, now).min(current);
        let (least, why) = if bounds.least < fastest { (fastest, TOO_FAST_DOWN) } else { (bounds.least, TOO_FEW) };
        if desired < least {
            return limited(least, why);
        }
    }
    limited(desired, WITHIN_RANGE)
}

/// The largest size, or the smallest one, that the policies allow now.
fn rate(memory: &Memory, current: u64, rules: Option<&ScalingRules>, up: bool, now: Time) -> u64 {
    let select = rules.and_then(|rules| rules.select_policy).unwrap_or(SelectPolicy::Max);
    let policies = rules.and_then(|rules| rules.policies.as_ref()).into_iter().flat_map(|policies| policies.iter());
    let allowed = policies.map(|policy| {
        let period = Duration::from_secs(policy.period_seconds);
        let sum = |changes: &[(Time, u64)]| -> i64 {
            changes.iter().filter(|(at, _)| *at + period > now).map(|(_, pods)| *pods as i64).sum()
        };
        let start = current as i64 - sum(&memory.added) + sum(&memory.removed);
        let (value, share) = (policy.value as i64, policy.value as f64 / 100.0);
        match (policy.kind, up) {
            (PolicyKind::Pods, true) => start + value,
            (PolicyKind::Pods, false) => start - value,
            (PolicyKind::Percent, true) => (start as f64 * (1.0 + share)).ceil() as i64,
            (PolicyKind::Percent, false) => (start as f64 * (1.0 - share)) as i64,
        }
    });
    let allowed = match (select, up) {
        (SelectPolicy::Disabled, _) => None,
        (SelectPolicy::Max, true) | (SelectPolicy::Min, false) => allowed.max(),
        (SelectPolicy::Min, true) | (SelectPolicy::Max, false) => allowed.min(),
    };
    allowed.map_or(current, |allowed| u64::try_from(allowed).unwrap_or(0))
}
