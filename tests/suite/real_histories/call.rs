//! The kubectl calls of a history.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::snapshot;

/// In a drawn call, this text stands for the namespace in which the history is played.
pub const NAMESPACE: &str = "NAMESPACE";
pub const TAINT: &str = "example.com/repair";
/// The resources whose controllers create pods.
pub const POD_OWNERS: [&str; 4] = ["replicasets", "statefulsets", "daemonsets", "jobs"];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Call {
    Create(Value),
    /// A name such as `web#0` is that of a snapshot, and stands for a generated name.
    Change {
        kind: String,
        name: String,
        change: Change,
    },
    /// Cordons a node, and tries once to evict each pod of the history.
    Drain(String),
    Uncordon(String),
    /// Without an effect, it removes the taint.
    Taint {
        node: String,
        effect: Option<String>,
    },
    /// Labels all [`POD_OWNERS`] with a number, so that their controllers retry at once. The
    /// back-off after a refusal by a quota would otherwise grow to minutes.
    Retry(u64),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Change {
    Scale(u64),
    SetImage(String),
    Undo,
    /// A strategic merge patch.
    Patch(Value),
    /// The new CPU request.
    Resize(String),
    Delete {
        cascade: String,
    },
}

pub fn resize_patch(cpu: &str) -> Value {
    json!({ "spec": { "containers": [{ "name": "c", "resources": { "requests": { "cpu": cpu } } }] } })
}

impl Call {
    /// Fills in the namespace, and the generated name of one of its `objects`.
    pub fn resolved(&self, namespace: &str, objects: &[Value]) -> Call {
        let mut call = serde_json::from_str(&json!(self).to_string().replace(NAMESPACE, namespace)).unwrap();
        if let Call::Change { kind, name, .. } = &mut call {
            *name = snapshot::actual_name(objects, kind, name).unwrap_or("absent").to_owned();
        }
        call
    }

    /// The arguments of kubectl, and its input.
    #[cfg(all(feature = "real", target_os = "linux"))]
    pub fn command(&self, namespace: &str) -> (String, String) {
        let arguments = match self {
            Call::Create(object) => return ("create --validate=false --filename=-".into(), object.to_string()),
            Call::Change { kind, name, change } => match change {
                Change::Scale(replicas) => format!("scale {kind}/{name} --replicas={replicas}"),
                Change::SetImage(image) => format!("set image {kind}/{name} c={image}"),
                Change::Undo => format!("rollout undo {kind}/{name}"),
                Change::Patch(body) => format!("patch {kind}/{name} --patch={body}"),
                Change::Resize(cpu) => {
                    format!("patch {kind}/{name} --subresource=resize --patch={}", resize_patch(cpu))
                }
                Change::Delete { cascade } => format!("delete {kind}/{name} --cascade={cascade} --wait=false"),
            },
            // kubectl would repeat a refused eviction after 5 s.
            Call::Drain(node) => {
                format!("drain {node} --force --ignore-daemonsets --timeout=3s --pod-selector=history={namespace}")
            }
            Call::Uncordon(node) => format!("uncordon {node}"),
            Call::Taint { node, effect: Some(effect) } => format!("taint node {node} {TAINT}:{effect}"),
            Call::Taint { node, effect: None } => format!("taint node {node} {TAINT}-"),
            Call::Retry(number) => format!("label {} --all --overwrite retry={number}", POD_OWNERS.join(",")),
        };
        (arguments, String::new())
    }
}
