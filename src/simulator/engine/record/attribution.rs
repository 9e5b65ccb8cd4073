//! What repeating a run without some of its faults and steps has shown about the cause of a harm.

use clustersim_base::Time;
use serde::{Deserialize, Serialize};

use super::advice::{Amount, HarmName};

/// A fault or a step, by its number in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Suspect {
    Fault(u32),
    Step(u32),
}

/// The measured causes of one harm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Attribution {
    pub kind: HarmName,
    pub subject: String,
    /// When the harm began. It tells the episodes of one subject apart.
    pub from: Option<Time>,
    /// The main cause comes first. Empty if the harm also occurs without any fault or step.
    pub causes: Vec<Contribution>,
    /// Whether the causes do the harm only together.
    pub is_joint: bool,
    /// False if the runs only suggest the main cause: chance may have made the difference.
    pub is_proven: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Contribution {
    pub suspect: Suspect,
    /// The harm in the run that lacks only this suspect.
    pub without: Amount,
}
