//! Event objects in the format of Kubernetes.

use clustersim_base::Name;
use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_protocol::wire::{Address, NodeId, Replica};
use serde_json::{Value, json};

use super::{EventObject, EventVersion};

impl EventObject {
    /// A version as its component sends it: without the metadata that the API server adds.
    pub fn to_json(&self, version: &EventVersion, node_name: &dyn Fn(NodeId) -> Option<Name>) -> Value {
        let instance = match self.reporter {
            Address::Kubelet(node) => node_name(node).unwrap_or_default(),
            Address::Scheduler(Replica(number)) => format!("{}-{number}", self.component).into(),
            _ => Name::default(),
        };
        let about = &self.about;
        let unix_nanos = EPOCH_UNIX_SECONDS as u64 * 1_000_000_000 + self.first.nanos();
        let namespace = if about.key.namespace().is_empty() { "default" } else { about.key.namespace() };
        let mut involved = json!({"kind": about.key.kind().name(), "name": about.key.name()});
        let revision_seen = if about.revision.0 == 0 { String::new() } else { about.revision.0.to_string() };
        for (field, text) in [
            ("namespace", about.key.namespace()),
            ("uid", &about.uid),
            ("apiVersion", about.key.kind().api_version()),
            ("resourceVersion", &revision_seen),
            ("fieldPath", &about.field_path),
        ] {
            if !text.is_empty() {
                involved[field] = text.into();
            }
        }
        let mut served = json!({
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {
                "name": format!("{}.{unix_nanos:x}", about.key.name()),
                "namespace": namespace,
            },
            "involvedObject": involved,
            "reason": self.reason,
            "message": version.message,
            "type": if self.warning { "Warning" } else { "Normal" },
            "reportingComponent": self.component,
            "reportingInstance": instance,
        });
        if self.action.is_empty() {
            served["source"] = json!({"component": self.component});
            if !instance.is_empty() {
                served["source"]["host"] = instance.as_str().into();
            }
            served["firstTimestamp"] = self.first.truncate_to_second().to_rfc3339().into();
            served["lastTimestamp"] = version.last.truncate_to_second().to_rfc3339().into();
            served["count"] = version.count.into();
            served["eventTime"] = Value::Null;
        } else {
            served["source"] = json!({});
            served["firstTimestamp"] = Value::Null;
            served["lastTimestamp"] = Value::Null;
            served["eventTime"] = self.first.truncate_to_micro().to_rfc3339().into();
            served["action"] = self.action.as_str().into();
            if version.count > 1 {
                let last = version.last.truncate_to_micro().to_rfc3339();
                served["series"] = json!({"count": version.count, "lastObservedTime": last});
            }
        }
        served
    }
}
