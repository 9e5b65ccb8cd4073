//! The Secrets with which a pod logs in to registries.

use clustersim_base::Name;
use serde_json::Value;

use crate::shared::Rest;

/// The names in `imagePullSecrets`, among the fields of a pod spec or of a ServiceAccount.
pub fn pull_secrets(fields: &Rest) -> Vec<Name> {
    let secrets = fields.get("imagePullSecrets").and_then(Value::as_array).into_iter().flatten();
    secrets.filter_map(|secret| secret["name"].as_str()).map(Name::new).collect()
}
