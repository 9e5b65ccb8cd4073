//! The headings of `sim whatif --help`, which groups its options by the question that they serve.

pub const WEAK_POINTS: &str = "Where the cluster is fragile";
pub const MANIFESTS: &str = "Whether manifests or a pull request are safe";
pub const NODES: &str = "What happens if nodes go or come";
pub const WORKLOADS: &str = "What happens if a workload changes";
pub const COST: &str = "What the nodes cost";
pub const CLUSTER: &str = "Which cluster is meant";
pub const RUNS: &str = "How long to simulate, and with which seeds";
pub const PASSING: &str = "Which findings may pass";
pub const OUTPUT: &str = "Where the answer goes";
