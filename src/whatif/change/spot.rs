//! Interruptions of spot machines, as changes.

use clustersim_base::{Duration, Name, Time};
use clustersim_manifest::InputError;
use clustersim_protocol::wire::scaling::CapacityType;
use clustersim_scenario::loss::{Domain, Loss};
use clustersim_simulator::engine::plan::{
    Area, Choice, Fault, FaultPlan, Offerings, Plan, SpotInterruption, SpotMachines,
};

use super::experiment::PlannedChange;
use super::wrong;

/// The value of `--interrupt`: how many of the spot machines the cloud takes back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Share {
    Machines(u64),
    Percent(u8),
}

impl Share {
    pub fn parse(text: &str) -> Result<Share, String> {
        let share = match text.strip_suffix('%') {
            Some(percent) => percent.parse().ok().filter(|it| (1..=100).contains(it)).map(Share::Percent),
            None => text.parse().ok().filter(|count| *count > 0).map(Share::Machines),
        };
        share.ok_or_else(|| "expected a number of spot nodes such as 2, or a share from 1% to 100%".to_owned())
    }

    pub(crate) fn description(self, plan: &Plan) -> Result<String, InputError> {
        let no_cloud = || wrong("the cluster has no cloud".to_owned()).expecting("nodes of EKS, GKE or AKS");
        plan.cloud.as_ref().ok_or_else(no_cloud)?;
        Ok(match self {
            Share::Machines(count) => format!("interrupt {count} of the spot nodes"),
            Share::Percent(percent) => format!("interrupt {percent}% of the spot nodes"),
        })
    }

    pub(crate) fn fault(self, plan: &Plan) -> Option<(Loss, FaultPlan)> {
        let choice = match self {
            Share::Machines(count) => Choice::Count(count),
            Share::Percent(percent) => Choice::Share(f64::from(percent) / 100.0),
        };
        interruption(plan, Vec::new(), Some(choice))
    }
}

/// An interruption in these zones, or in all. Its loss names no node, because the cloud chooses the
/// machines when it begins. `None` without a cloud.
pub(crate) fn interruption(plan: &Plan, zones: Vec<Name>, choose: Option<Choice>) -> Option<(Loss, FaultPlan)> {
    let among = Offerings { zones, capacity_type: Some(CapacityType::Spot), ..Offerings::default() };
    let (on, notice) = (SpotMachines { among, nodes: None, choose }, plan.cloud.as_ref()?.spot_notice);
    let fault = FaultPlan {
        at: Time::NEVER,
        until: None,
        description: "spot interruption".into(),
        fault: Fault::SpotInterruption(SpotInterruption { on, notice }),
        lookup: None,
        area: Area::default(),
        drawn: None,
        entry: None,
    };
    Some((Loss { domain: Domain::Node, name: String::new(), at: None }, fault))
}

impl PlannedChange {
    /// The time until the machines are off, if the change is an interruption.
    pub(crate) fn notice(&self) -> Option<Duration> {
        let Fault::SpotInterruption(interruption) = &self.loss.as_ref()?.1.fault else { return None };
        Some(interruption.notice)
    }
}
