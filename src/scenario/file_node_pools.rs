//! Settings.

/// Settings.
#[derive(Clone, Debug, Default, PartialEq, serde::Deserialize, schemars::JsonSchema)]
pub struct Karpenter {
    /// Its Deployment.
    pub deployment: Option<String>,
}
