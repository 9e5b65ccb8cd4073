//! The pod that a controller makes from a template (k/k `pkg/controller/controller_utils.go`,
//! `GetPodFromTemplate`).

use clustersim_base::Name;
use serde_json::Value;

use crate::meta::Meta;
use crate::pod::{Pod, PodTemplate};
use crate::shared::Shared;

impl PodTemplate {
    /// `spec.nodeName`: the node of all pods. They bypass the scheduler.
    pub fn node(&self) -> Option<&str> {
        self.spec.rest.get("nodeName")?.as_str().filter(|name| !name.is_empty())
    }

    /// `metadata.finalizers`, which each pod gets.
    pub fn finalizers(&self) -> impl Iterator<Item = &str> {
        self.meta.rest.get("finalizers").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str)
    }

    /// A new pod. `meta` has its name, namespace and owner. Its labels and annotations, and usually
    /// its spec, share memory with the template.
    pub fn pod(&self, meta: Meta) -> Pod {
        let mut spec = Shared::clone(&self.spec);
        if spec.rest.get("nodeName").is_some() {
            spec.update(|spec| spec.rest.remove("nodeName"));
        }
        let meta = Meta {
            labels: self.meta.labels.clone(),
            annotations: self.meta.annotations.clone(),
            finalizers: self.finalizers().map(Name::new).collect(),
            ..meta
        };
        Pod { meta, spec, node: self.node().map(Name::new), ..Pod::default() }
    }
}
