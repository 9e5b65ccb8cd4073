//! A NetworkPolicy does not end the connections that are open. So a run can miss a cut call, which
//! the judges of a what-if find in the graph.

use clustersim_base::Name;
use clustersim_simulator::engine::plan::{Action, Plan, Step};

const POLICY: &str = "NetworkPolicy";

/// What a run of this plan assumes, if it changes a policy while callers keep their connections.
pub fn assumption(plan: &Plan) -> Option<Name> {
    let changes_policy = |step: &Step| {
        let applied = if let Action::Apply(objects) = &step.action { &objects[..] } else { &[] };
        let is_patch = matches!(&step.action, Action::Patch { key, .. } if key.kind().name() == POLICY);
        !step.is_workload && (is_patch || applied.iter().any(|object| object.kind().name() == POLICY))
    };
    let mut calls =
        plan.behaviours.values().flat_map(|behaviour| behaviour.calls.iter().flat_map(|calls| calls.iter()));
    let keeps_connections = calls.any(|call| call.policy.keep_alive > 0);
    let words = "open connections outlive the change of a NetworkPolicy, which may stop the next ones (sim whatif checks those)";
    (keeps_connections && plan.steps.iter().any(changes_policy)).then(|| words.into())
}
