//! The verdicts and the order of harms, for `sim run` and `sim whatif` alike.

use std::cmp::Reverse;

use serde::Serialize;

/// What a run or a change does to a cluster. The gravest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    Blocked,
    Harm,
    Unsure,
    NoHarmFound,
}

impl Verdict {
    pub fn word(self) -> &'static str {
        match self {
            Verdict::Blocked => "blocked",
            Verdict::Harm => "harm",
            Verdict::Unsure => "unsure",
            Verdict::NoHarmFound => "no harm found",
        }
    }
}

/// What suffers. The gravest for users comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Damage {
    Requests,
    /// A workload or a Service has no pod at all.
    Outage,
    /// A step or a roll-out does not finish.
    Change,
    /// Jobs fail, or pods are lost that nothing creates again.
    Work,
    Pods,
    ControlPlane,
    Delay,
    Containers,
    /// Nothing has suffered yet.
    Risk,
}

/// A sort key that puts the gravest harm first: lasting before passing, then by what suffers, then
/// by size.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Gravity {
    is_passing: bool,
    damage: Damage,
    size: Reverse<u64>,
}

impl Gravity {
    pub fn new(lasts: bool, damage: Damage, size: u64) -> Gravity {
        Gravity { is_passing: !lasts, damage, size: Reverse(size) }
    }
}
