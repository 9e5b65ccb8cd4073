//! The faults and steps of a run, as the causes of what happened.

use clustersim_base::Time;
use clustersim_protocol::wire::fact::What;
use clustersim_protocol::wire::reasons::StepRole;
use clustersim_simulator::engine::plan::APPLY_WORKLOAD;
use clustersim_simulator::engine::record::FaultInfo;

use super::model::{Model, is_chosen_removal};

pub use super::model::Step;

/// What began a chain of causes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Origin {
    /// A Service had not answered any request yet. Used for requests only.
    Start,
    /// The number of a fault, in order of time, from 0.
    Fault(usize),
    /// The number of a step in the plan, from 0.
    Step(u32),
    /// The removals of nodes that an autoscaler chose, all together.
    Autoscaler,
    /// The record names no fault and no step.
    Unknown,
}

impl Model<'_> {
    /// The fault or step that caused a fact.
    pub fn origin(&self, fact: usize) -> Origin {
        let root = self.root(fact);
        match &root.what {
            What::FaultInjected { fault, .. } => Origin::Fault(self.fault_order(*fault)),
            // What happens later is not due to the creation of the workload.
            _ if root.step_role() == StepRole::Workload => Origin::Unknown,
            What::StepBegan { step, .. } | What::StepDone { step, .. } | What::StepFailed { step, .. } => {
                Origin::Step(*step)
            }
            what if is_chosen_removal(what) => Origin::Autoscaler,
            _ => Origin::Unknown,
        }
    }

    /// The fault or step that is held responsible for a fact. If the chain of causes names neither,
    /// that is the last fault before the fact.
    pub fn responsible(&self, fact: usize) -> Origin {
        match self.origin(fact) {
            Origin::Start | Origin::Unknown => {
                self.last_fault_by(self.record.facts[fact].at).map_or(Origin::Unknown, Origin::Fault)
            }
            known @ (Origin::Fault(_) | Origin::Step(_) | Origin::Autoscaler) => known,
        }
    }

    /// When a fault or step began. For failures without one, the start of the run.
    pub fn began(&self, origin: Origin) -> Time {
        match origin {
            Origin::Fault(fault) => self.faults()[fault].at,
            Origin::Step(number) => self.step(number).map_or(self.start, |step| step.began),
            Origin::Autoscaler => self.first_removal,
            Origin::Start | Origin::Unknown => self.start,
        }
    }

    /// What reports call a fault or step: `power loss of worker-3`, `drain worker-1`.
    pub fn description(&self, origin: Origin) -> &str {
        match origin {
            Origin::Start => "before the first answer",
            Origin::Fault(fault) => &self.faults()[fault].description,
            Origin::Step(number) => self.step(number).map_or(APPLY_WORKLOAD, |step| step.description),
            Origin::Autoscaler => "node removals by the autoscaler",
            Origin::Unknown => "no fault or step behind them",
        }
    }

    /// The first two columns of `recovery.csv`: the kind, and the targets of a fault. Everything
    /// else has its description instead of targets.
    pub fn kind_and_targets(&self, origin: Origin) -> (&str, Vec<&str>) {
        let kind = match origin {
            Origin::Fault(fault) => {
                let FaultInfo { kind, targets, .. } = &self.faults()[fault];
                return (kind, targets.iter().map(|target| target.as_str()).collect());
            }
            Origin::Start => "start",
            Origin::Step(_) => "step",
            Origin::Autoscaler => "autoscaler",
            Origin::Unknown => "unknown",
        };
        (kind, vec![self.description(origin)])
    }

    /// The step with this number in the plan, if it began.
    pub fn step(&self, number: u32) -> Option<&Step<'_>> {
        self.steps.iter().find(|step| step.number == number)
    }
}
