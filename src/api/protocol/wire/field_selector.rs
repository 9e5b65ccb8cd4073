//! Field selectors, such as `status.phase!=Failed`.

mod parse;

use clustersim_base::Name;
use clustersim_objects::print::look::{Look, plain};
use clustersim_objects::{Object, Pod};
pub use parse::{Selectable, Target, parse};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Compares a field of an object, as text, with a value.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FieldTerm {
    /// Paths in the stored object, such as `status.phase`. The first one with a value counts.
    pub paths: Vec<Name>,
    /// The text of the field if no path has a value: empty, `0` or `false`.
    pub zero: Name,
    pub value: Name,
    /// Whether the operator is `!=`.
    pub is_negated: bool,
}

impl FieldTerm {
    pub fn matches(&self, object: &Object) -> bool {
        self.matches_fields(&|path| field(object, path))
    }

    pub fn matches_json(&self, object: &Value) -> bool {
        self.matches_fields(&|path| object.plain(path))
    }

    fn matches_fields(&self, field: &dyn Fn(&str) -> String) -> bool {
        let found = self.paths.iter().map(|path| field(path)).find(|text| !text.is_empty());
        (found.as_deref().unwrap_or(&self.zero) == self.value.as_str()) != self.is_negated
    }
}

/// Schedulers select among all changes of pods, and `describe` among all Event objects. So these
/// kinds are not converted to JSON.
fn field(object: &Object, path: &str) -> String {
    match (object, path) {
        (_, "metadata.name") => object.meta().name.to_string(),
        (_, "metadata.namespace") => object.meta().namespace.to_string(),
        (Object::Pod(pod), _) if let Some(text) = of_pod(pod, path) => text.to_owned(),
        (Object::Data(data), _) => {
            let (first, rest) = path.split_once('.').unwrap_or((path, ""));
            data.fields.get(first).map(|value| plain(value.at(rest))).unwrap_or_default()
        }
        _ => object.to_json().plain(path),
    }
}

fn of_pod<'p>(pod: &'p Pod, path: &str) -> Option<&'p str> {
    match path {
        "spec.nodeName" => Some(pod.node.as_deref().unwrap_or_default()),
        "spec.schedulerName" => Some(&pod.spec.scheduler_name),
        "status.phase" => Some(pod.status.phase.name()),
        _ => None,
    }
}
