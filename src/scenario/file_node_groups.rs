//! Settings.

/// Settings.
#[derive(Clone, Debug, Default, PartialEq, serde::Deserialize, schemars::JsonSchema)]
pub struct ClusterAutoscaler {
    /// Its Deployment.
    pub deployment: Option<String>,
}
