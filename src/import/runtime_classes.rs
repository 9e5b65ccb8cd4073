//! Derives the RuntimeClasses that pods name and the dump lacks. Admission has added the settings
//! of its class to each pod, so they are the difference between the pod and its template.

use clustersim_base::SortedMap;
use clustersim_objects::{Key, Kind, Labels, Toleration};
use serde_json::json;

use super::state::ImportState;

pub fn complete(state: &mut ImportState) {
    let kind = Kind::find("node.k8s.io/v1", "RuntimeClass").expect("the kind is built in");
    if state.of_kind(kind).next().is_some() {
        return;
    }
    let mut classes = SortedMap::new();
    for pod in state.pods() {
        let Some(name) = pod.spec.rest.get("runtimeClassName").and_then(|name| name.as_str()) else { continue };
        let owner = pod.meta.controller().and_then(|owner| owner.key(&pod.meta.namespace));
        let template = owner.and_then(|owner| state.objects.get(&owner)?.pod_spec()).unwrap_or(&pod.spec);
        let (selector, tolerations): &mut (Labels, Vec<Toleration>) =
            &mut classes.entry(Key::new(kind, "", name)).or_insert((pod.spec.overhead.clone(), Default::default())).1;
        let added = pod.spec.node_selector.iter().filter(|(label, _)| !template.node_selector.contains_key(*label));
        selector.extend(added.map(|(label, value)| (label.clone(), value.clone())));
        for toleration in &pod.spec.tolerations {
            // Other plugins and the DaemonSet controller add those of Kubernetes' own taints.
            let is_added =
                !template.tolerations.contains(toleration) && !toleration.key.starts_with("node.kubernetes.io/");
            if is_added && !tolerations.contains(toleration) {
                tolerations.push(toleration.clone());
            }
        }
    }
    for (key, (overhead, (selector, tolerations))) in classes {
        let scheduling = json!({ "nodeSelector": selector, "tolerations": tolerations });
        let (meta, overhead) = (json!({ "name": key.name() }), json!({ "podFixed": overhead }));
        let manifest = json!({ "apiVersion": kind.api_version(), "metadata": meta, "overhead": overhead, "scheduling": scheduling });
        state.assume(kind, manifest);
    }
}
