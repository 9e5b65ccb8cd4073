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
    pub kind: HarmKind,
    /// A workload, Service, step, expectation or component. May be empty.
    pub subject: String,
    #[serde(flatten)]
    pub amount: Amount,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Amount {
    /// In the unit of the [`HarmKind`].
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
    pub kind: HarmKind,
    pub subject: String,
    /// The first seed that shows it.
    pub seed: u64,
    pub before: Amount,
    pub after: Amount,
}

/// What is measured in each run. Less is better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HarmKind {
    /// Counts ready pods whose machines run.
    MissingPodSeconds,
    SecondsWithoutPods,
    FailedRequests,
    /// Seconds in which a Service answered much more slowly than usual.
    SlowSeconds,
    Restarts,
    OomKills,
    Evictions,
    Preemptions,
    /// Seconds for which pods without a controller were not ready.
    WaitingPodSeconds,
    /// Pods without a controller that failed, or were deleted because of a fault or a drain.
    LostPods,
    UnfinishedJobs,
    /// The mean time from the creation of a Job until it was complete or the run ended.
    JobSeconds,
    /// Runs of a CronJob that never got a Job.
    MissedRuns,
    LateRuns,
    LeaderlessSeconds,
    LeaderChanges,
    /// Seconds in which etcd's database was full.
    FullSeconds,
    UnfinishedRollout,
    /// The step failed or had not ended.
    FailedStep,
    FailedExpectation,
    /// Seconds in which a roll-out stood still, before it went on.
    StalledSeconds,

    // The price of a remedy. These are no harm by themselves.
    PendingPods,
    WantedPods,
    Nodes,
    Dollars,
    StepSeconds,
}
