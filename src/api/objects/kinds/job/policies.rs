//! The types of a Job's policies for failed pods and for success.

use clustersim_base::Name;
use serde::{Deserialize, Serialize};

use crate::condition::ConditionStatus;
use crate::text::Text;

/// What to do about failed pods. The first rule that matches a pod applies to it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PodFailurePolicy {
    pub rules: Vec<PodFailurePolicyRule>,
}

/// A rule about either exit codes or conditions of a pod.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PodFailurePolicyRule {
    pub action: FailureAction,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_exit_codes: Option<OnExitCodes>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub on_pod_conditions: Vec<OnPodCondition>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum FailureAction {
    /// The whole Job fails.
    FailJob,
    /// The pod's index fails.
    FailIndex,
    /// The pod is replaced and doesn't count as failed.
    Ignore,
    /// The pod counts as failed, as without a rule.
    Count,
}

/// Matches if a container has ended with a non-zero exit code that fits.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OnExitCodes {
    /// `None` means any container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container_name: Option<Name>,
    pub operator: ExitCodeOperator,
    pub values: Vec<i32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum ExitCodeOperator {
    In,
    NotIn,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct OnPodCondition {
    #[serde(rename = "type")]
    pub kind: Text,
    #[serde(default = "holds")]
    pub status: ConditionStatus,
}

/// When an Indexed Job has succeeded before all its indexes have. One matching rule is enough.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SuccessPolicy {
    pub rules: Vec<SuccessPolicyRule>,
}

/// Matches if `succeeded_count` of the `succeeded_indexes` have succeeded. By default, that is all
/// of the indexes, and any indexes count.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct SuccessPolicyRule {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub succeeded_indexes: Option<Name>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub succeeded_count: Option<u64>,
}

/// The default of a condition's status (k/k `pkg/apis/batch/v1/defaults.go`).
fn holds() -> ConditionStatus {
    ConditionStatus::True
}
