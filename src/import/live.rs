//! What is listed in a live cluster, and the import of the answers. The caller runs kubectl.

use clustersim_base::SortedMap;
use clustersim_manifest::InputError;
use clustersim_objects::Kind;
use clustersim_objects::node::labels::HOSTNAME;
use serde_json::{Value, json};

use crate::dump::Dump;
use crate::files::DumpFile;
use crate::unused::Unused;
use crate::{Cluster, Options, kinds};

/// Events only add causes, so a dump is complete without them.
const EVENTS: &str = "events";

/// A list of one resource in all namespaces.
#[derive(Clone, Debug)]
pub struct Request {
    /// `pods`, `deployments.apps`
    pub resource: String,
    /// Set if only some of the objects are listed.
    pub field_selector: Option<String>,
    kind: Option<Kind>,
}

/// The lists of the export command. `served` has the output of `kubectl api-resources -o name`.
pub fn requests(served: &str) -> Vec<Request> {
    let mut all = Vec::new();
    for kind in kinds::exported() {
        let resource = format!("{}.{}", kind.resource(), kind.group()).trim_end_matches('.').to_owned();
        // Each cluster has the important kinds, so a gap in the discovery must not hide them.
        if kinds::is_important(kind) || served.lines().any(|it| it == resource) {
            all.push(Request { resource, field_selector: None, kind: Some(kind) });
        }
    }
    for name in ["cluster-autoscaler-status", "cluster-autoscaler-priority-expander"] {
        all.push(Request {
            resource: "configmaps".to_owned(),
            field_selector: Some(format!("metadata.name={name}")),
            kind: None,
        });
    }
    all.push(Request { resource: EVENTS.to_owned(), field_selector: Some("type=Warning".to_owned()), kind: None });
    for resource in served.lines().filter(|it| it.contains(".karpenter.") || it.starts_with("nodeclasses.")) {
        // A comma would name a further resource.
        if resource.chars().all(|it| it.is_ascii_alphanumeric() || ".-".contains(it)) && !resource.starts_with('-') {
            all.push(Request { resource: resource.to_owned(), field_selector: None, kind: None });
        }
    }
    all
}

/// Imports the JSON of each list. A list without an answer counts as unknown.
pub fn import(
    context: &str,
    answers: Vec<(Request, Option<Vec<u8>>)>,
    options: &Options,
) -> Result<Cluster, Vec<InputError>> {
    let mut dump = Dump::new(options.keep_values);
    dump.is_live = true;
    let file = |name: String, text| DumpFile { name, is_named: true, is_at_top: true, content: Ok(text) };
    let answer_for = |kind| answers.iter().find(|(request, _)| request.kind == Some(kind))?.1.as_ref();
    if let (None, Some(pods)) = (answer_for(Kind::Node), answer_for(Kind::Pod)) {
        dump.add(&file("nodes".to_owned(), nodes_of_pods(pods).to_string().into_bytes()));
        dump.notes.add("the nodes are derived from their pods: large, healthy and without zones", context);
    }
    for (request, answer) in answers {
        if let Some(text) = answer {
            dump.add(&file(request.resource, text));
        } else if request.resource != EVENTS {
            dump.incomplete.extend(request.kind);
            dump.skipped.insert(request.resource, Unused::NotListed);
        }
    }
    crate::convert(dump, context, &Options { complete: true, ..options.clone() })
}

/// Stand-ins for the nodes, which Kubernetes' role `view` may not list.
fn nodes_of_pods(pods: &[u8]) -> Value {
    let pods: Value = serde_json::from_slice(pods).unwrap_or_default();
    let mut labels: SortedMap<&str, Value> = SortedMap::new();
    for pod in pods["items"].as_array().into_iter().flatten() {
        let Some(node) = pod["spec"]["nodeName"].as_str() else { continue };
        let own = labels.entry(node).or_insert_with(|| json!({ HOSTNAME: node }));
        for (key, value) in pod["spec"]["nodeSelector"].as_object().into_iter().flatten() {
            own[key] = value.clone();
        }
    }
    let size = json!({ "cpu": "512", "memory": "4Ti", "ephemeral-storage": "16Ti", "pods": "250" });
    let status =
        json!({ "capacity": size, "allocatable": size, "conditions": [{ "type": "Ready", "status": "True" }] });
    let mut items = Vec::new();
    for (name, labels) in labels {
        let metadata = json!({ "name": name, "labels": labels });
        items.push(json!({ "apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status }));
    }
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_discovery_makes_it_list_secrets_or_forget_pods() {
        let all = requests("secrets\nnodepools.karpenter.sh\nsecrets,a.karpenter.sh\n-a.karpenter.sh\n");
        let names = Vec::from_iter(all.iter().map(|request| request.resource.as_str()));
        assert!(names.iter().all(|name| !name.contains("secret") && !name.starts_with('-')), "{names:?}");
        for wanted in ["pods", "poddisruptionbudgets.policy", "nodepools.karpenter.sh"] {
            assert!(names.contains(&wanted), "{names:?}");
        }
        assert!(!names.contains(&"ingresses.networking.k8s.io"));
    }
}
