//! Keeps the JSON of objects, so that gets, lists and watches encode each version only once.
//!
//! A text does not keep its object alive. It is dropped some time after etcd and the caches of the
//! run have dropped the object.

use std::cell::RefCell;
use std::fmt::Write;
use std::ops::Range;
use std::rc::Rc;
use std::sync::{Arc, Weak};

use clustersim_apiserver::catalog::{Custom, Resource};
use clustersim_base::{Map, Name};
use clustersim_objects::Object;
use serde_json::Value;

/// The texts are searched for dropped objects whenever they have doubled, from this size on.
const FIRST_SWEEP: usize = 4 << 20;
/// The approximate memory of an entry without its text, in bytes.
const ENTRY_BYTES: usize = 512;

/// The JSON of one object, and the positions of the fields that some responses treat separately.
#[derive(Default)]
pub struct ObjectText {
    json: String,
    /// These two include the name of the field and the comma after its value.
    api_version: Range<usize>,
    kind: Range<usize>,
    /// Only the value.
    metadata: Range<usize>,
}

impl ObjectText {
    /// The fields of `view` are sorted, so `metadata` follows `apiVersion` and `kind`.
    fn new(view: &Value) -> ObjectText {
        let mut text = ObjectText::default();
        let mut json = String::with_capacity(4096);
        json.push('{');
        for (name, value) in view.as_object().into_iter().flatten() {
            let start = json.len();
            // `Display` is compiled with serde_json. `to_writer` would be compiled here, for size.
            _ = write!(json, "{}:", Value::from(name.as_str()));
            let value_start = json.len();
            _ = write!(json, "{value},");
            match name.as_str() {
                "apiVersion" => text.api_version = start..json.len(),
                "kind" => text.kind = start..json.len(),
                "metadata" => text.metadata = value_start..json.len() - 1,
                _ => {}
            }
        }
        text.json = [json.trim_end_matches(','), "}"].concat();
        text
    }

    pub fn whole(&self) -> &str {
        &self.json
    }

    pub fn metadata(&self) -> &str {
        &self.json[self.metadata.clone()]
    }

    /// The pieces of the object without `apiVersion` and `kind`.
    pub fn untyped(&self) -> [&str; 3] {
        let ObjectText { json, api_version, kind, .. } = self;
        [&json[..api_version.start], &json[api_version.end..kind.start], &json[kind.end..]]
    }
}

/// The texts of the objects that clients have read or written.
#[derive(Default)]
pub struct Encoded(RefCell<Texts>);

#[derive(Default)]
struct Texts {
    entries: Map<Identity, Entry>,
    bytes: usize,
    bytes_after_sweep: usize,
}

/// All that decides the text of an object. The addresses stay taken while the [`Entry`] exists.
#[derive(PartialEq, Eq, Hash)]
struct Identity {
    object: *const Object,
    resource_version: u64,
    api_version: Name,
    definition: Option<*const Custom>,
}

struct Entry {
    object: Weak<Object>,
    definition: Option<Weak<Custom>>,
    text: Rc<ObjectText>,
}

impl Entry {
    fn is_needed(&self) -> bool {
        self.object.strong_count() > 0 && self.definition.as_ref().is_none_or(|it| it.strong_count() > 0)
    }

    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.text.json.len()
    }
}

impl Encoded {
    /// The text of an object as this resource shows it. `view` is only called for a new text.
    pub fn text(
        &self,
        resource: &Resource,
        object: &Arc<Object>,
        resource_version: u64,
        view: &dyn Fn() -> Value,
    ) -> Rc<ObjectText> {
        let definition = resource.custom.as_ref();
        let identity = Identity {
            object: Arc::as_ptr(object),
            resource_version,
            api_version: resource.api_version.clone(),
            definition: definition.map(Arc::as_ptr),
        };
        let texts = &mut *self.0.borrow_mut();
        if let Some(known) = texts.entries.get(&identity) {
            return known.text.clone();
        }
        if texts.bytes > FIRST_SWEEP.max(2 * texts.bytes_after_sweep) {
            texts.sweep();
        }
        let text = Rc::new(ObjectText::new(&view()));
        let entry =
            Entry { object: Arc::downgrade(object), definition: definition.map(Arc::downgrade), text: text.clone() };
        texts.bytes += entry.bytes();
        texts.entries.insert(identity, entry);
        text
    }
}

impl Texts {
    fn sweep(&mut self) {
        self.entries.retain(|_, entry| entry.is_needed());
        self.bytes = self.entries.values().map(Entry::bytes).sum();
        self.bytes_after_sweep = self.bytes;
    }
}

#[cfg(test)]
mod tests {
    use clustersim_apiserver::Catalog;
    use clustersim_base::KubernetesVersion;
    use clustersim_objects::Pod;
    use serde_json::json;

    use super::*;

    fn pods() -> Resource {
        Catalog::built_in(KubernetesVersion::V1_34).find("", "v1", "pods").unwrap().clone()
    }

    #[test]
    fn the_pieces_of_a_text_are_the_json_of_its_parts() {
        let mut view = json!({
            "address": "\"kind\":", "apiVersion": "v1", "data": { "kind": "é" }, "kind": "K",
            "metadata": { "name": "a" }, "zone": null,
        });
        let text = ObjectText::new(&view);
        assert_eq!(text.whole(), view.to_string());
        assert_eq!(text.metadata(), r#"{"name":"a"}"#);
        view.as_object_mut().unwrap().retain(|name, _| name != "apiVersion" && name != "kind");
        assert_eq!(text.untyped().concat(), view.to_string());
    }

    #[test]
    fn each_version_of_an_object_is_encoded_once() {
        let encoded = Encoded::default();
        let object = Arc::new(Object::from(Pod::default()));
        let text = |version, view: &str| encoded.text(&pods(), &object, version, &|| json!({ "a": view }));
        assert_eq!(text(1, "first").whole(), r#"{"a":"first"}"#);
        assert_eq!(text(1, "again").whole(), r#"{"a":"first"}"#);
        assert_eq!(text(2, "deleted").whole(), r#"{"a":"deleted"}"#);
    }

    #[test]
    fn only_the_texts_of_living_objects_stay() {
        let encoded = Encoded::default();
        let resource = pods();
        let kept = Arc::new(Object::from(Pod::default()));
        encoded.text(&resource, &kept, 1, &|| json!({ "is": "kept" }));
        for version in 2..100 {
            let dropped = Arc::new(Object::from(Pod::default()));
            encoded.text(&resource, &dropped, version, &|| json!({ "data": "x".repeat(FIRST_SWEEP / 16) }));
        }
        assert!(encoded.0.borrow().entries.len() <= 18);
        assert_eq!(encoded.text(&resource, &kept, 1, &|| json!({})).whole(), r#"{"is":"kept"}"#);
    }
}
