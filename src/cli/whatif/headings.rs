//! The headings of `sim whatif --help`, which groups its options by the question that they serve.

pub const WEAK_POINTS: &str = "Where is the cluster fragile?";
pub const MANIFESTS: &str = "Are these manifests or this pull request safe?";
pub const NODES: &str = "What if nodes go or come?";
pub const WORKLOADS: &str = "What if a workload changes?";
pub const COST: &str = "What do the nodes cost?";
pub const CLUSTER: &str = "Which cluster is meant?";
pub const RUNS: &str = "How long, and with which seeds?";
pub const PASSING: &str = "Which findings may pass?";
pub const OUTPUT: &str = "Where does the answer go?";
