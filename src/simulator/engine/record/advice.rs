//! What `sim run --advise` has found by repeating a run with changed settings. `summary.json` has
//! these types as they are.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Advice {
    /// The harm in the run itself, the gravest first. Without any, nothing is tried.
    pub harms: Vec<Harm>,
    /// The changes that help with all `seeds`, the best first.
    pub remedies: Vec<Helpful>,
    /// The seed of the run comes first.
    pub seeds: Vec<u64>,
    /// The seeds that have no harm. A remedy must not cause any there.
    pub harmless_seeds: Vec<u64>,
    /// The number of changes that were simulated.
    pub tried: usize,
    /// The number of changes for which the budget was too small.
    pub untried: usize,
    pub runs: usize,
    /// The most runs.
    pub budget: usize,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Harm {
    pub kind: HarmName,
    /// A workload, Service, step, expectation or component. May be empty.
    pub subject: String,
    #[serde(flatten)]
    pub amount: Amount,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Amount {
    /// In the unit of its kind of harm.
    pub value: f64,
    /// For pod-seconds and requests: the time in which they added up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
}

/// A change that reduces the harm.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Helpful {
    /// `replicas of deployment/web: 1 -> 2`
    pub change: String,
    /// The values of `--set` that repeat it.
    pub set: Vec<String>,
    /// Its changes of manifests as YAML, in the form of strategic merge patches.
    #[serde(default)]
    pub patch: String,
    /// Whether it needs a setting that managed clusters rarely offer.
    #[serde(default)]
    pub is_of_control_plane: bool,
    pub better: Vec<Difference>,
    pub worse: Vec<Difference>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Difference {
    pub kind: HarmName,
    pub subject: String,
    /// The first seed that shows it.
    pub seed: u64,
    pub before: Amount,
    pub after: Amount,
}

/// The name of a kind of harm, such as `failed_requests`. The crate `analysis` has their table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct HarmName(pub String);
