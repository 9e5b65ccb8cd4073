//! The verdicts and the order of harms, for `sim run` and `sim whatif` alike.
//!
//! Harms are ordered by their urgency, and then by their [`Damage`]. A loss is momentary if pods
//! are missing for less than 5 s, or if an outage takes less than 1 s. Fewer than ten failed
//! requests are momentary if they are also fewer than one in a thousand.

use std::cmp::Reverse;

use clustersim_base::Duration;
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
    /// etcd takes no writes, so nothing in the cluster can change.
    Store,
    ControlPlane,
    Delay,
    OomKills,
    /// Pods or requests were lost only for a moment.
    Blip,
    Containers,
    /// Nothing has suffered yet.
    Risk,
}

/// Users of a workload that is down for this long have lost more than by any lack of spare pods.
const LONG_OUTAGE: Duration = Duration::from_secs(120);

/// The part of the order of harms that comes before their kinds and sizes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Urgency {
    /// Users get no service until the end, or a change can't finish.
    LastingOutage,
    LongOutage,
    Lasting,
    Passing,
}

/// A sort key that puts the gravest harm first: by its urgency, then by what suffers, then by size.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Gravity {
    pub urgency: Urgency,
    damage: Damage,
    size: Reverse<u64>,
}

impl Gravity {
    /// `outage` is the time for which users have lacked the service.
    pub fn new(lasts: bool, damage: Damage, outage: Duration, size: u64) -> Gravity {
        let urgency = match lasts {
            true if damage <= Damage::Change => Urgency::LastingOutage,
            _ if damage <= Damage::Outage && outage >= LONG_OUTAGE => Urgency::LongOutage,
            true => Urgency::Lasting,
            false => Urgency::Passing,
        };
        Gravity { urgency, damage, size: Reverse(size) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_outage_leads_a_lasting_lack_and_a_brief_one_does_not() {
        let outage = |seconds| Gravity::new(false, Damage::Outage, Duration::from_secs(seconds), seconds);
        let lack = Gravity::new(true, Damage::Pods, Duration::ZERO, 1_000);
        assert!(outage(360) < lack && lack < outage(20));
    }
}
