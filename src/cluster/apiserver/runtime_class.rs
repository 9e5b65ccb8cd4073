//! The admission plugin RuntimeClass (k/k `plugin/pkg/admission/runtimeclass`): a pod gets the
//! overhead, the node selector and the tolerations of its class.

use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Key, Kind, Labels, Object, PodSpec, Toleration};
use serde_json::Value;

use crate::Refusal;

/// The kind RuntimeClass.
pub fn runtime_class_kind() -> Kind {
    Kind::find("node.k8s.io/v1", "RuntimeClass").expect("the kind is built in")
}

/// The RuntimeClass that a spec names.
pub fn runtime_class_of(spec: &PodSpec) -> Option<Key> {
    let name = spec.rest.get("runtimeClassName")?.as_str().filter(|name| !name.is_empty())?;
    Some(Key::new(runtime_class_kind(), "", name))
}

/// Adds the settings of a RuntimeClass to a pod's spec.
pub(super) fn merge(class: &Object, spec: &mut PodSpec) -> Result<(), Refusal> {
    let Object::Data(class) = class else { unreachable!("a RuntimeClass is stored as data") };
    let field = |outer: &str, inner: &str| class.fields.get(outer).map_or(Value::Null, |it| it[inner].clone());
    let overhead: ResourceList = serde_json::from_value(field("overhead", "podFixed")).unwrap_or_default();
    if !spec.overhead.is_empty() && spec.overhead != overhead {
        return Err(Refusal::OverheadMismatch);
    }
    spec.overhead = overhead;
    for (label, of_class) in serde_json::from_value::<Labels>(field("scheduling", "nodeSelector")).unwrap_or_default() {
        if let Some(of_pod) = spec.node_selector.insert(label.clone(), of_class.clone()).filter(|it| *it != of_class) {
            return Err(Refusal::NodeSelectorConflict { label, of_class, of_pod });
        }
    }
    let tolerations: Vec<Toleration> = serde_json::from_value(field("scheduling", "tolerations")).unwrap_or_default();
    for toleration in tolerations {
        if !spec.tolerations.contains(&toleration) {
            spec.tolerations.push(toleration);
        }
    }
    Ok(())
}
