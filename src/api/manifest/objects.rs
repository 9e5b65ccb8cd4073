//! Turns Kubernetes manifests into objects. Each manifest is checked in three steps: against the
//! types of Kubernetes 1.34, against the simulator's own types, and with the API server's
//! validation rules.

use std::sync::Arc;

use clustersim_base::Name;
use clustersim_objects::resource::ManifestChecker;
use clustersim_objects::scheduling::NodeAffinity;
use clustersim_objects::{Kind, Object, validation};
use serde::de::DeserializeOwned;

use super::check::{self, Check, Unknown};
use super::error::{Concern, Errors, InputError, NOT_MODELLED, Warning};
use super::kinds::{self, UsedKinds};
use super::path::Path;
use super::prune::Pruned;
use super::tree::{Entry, Node, Place, Value};
use super::upstream::{Type, without_nulls};

/// The objects of a document, and the warnings about it.
#[derive(Clone, Debug, Default)]
pub struct Manifests {
    pub objects: Vec<Arc<Object>>,
    /// The path and position of each object's manifest in the file.
    pub places: Vec<(Path, Option<Place>)>,
    pub warnings: Vec<Warning>,
}

/// Reads one document at `path` of a file: an object, or a list of objects. Adds errors to `errors`
/// and returns only the valid objects.
pub fn objects(file: &str, node: &Node, path: &Path, errors: &mut Errors) -> Manifests {
    let mut kinds = UsedKinds::default();
    kinds.define(node);
    objects_of(&mut kinds, file, node, path, errors)
}

/// Like [`objects`], for one of several documents that share their custom kinds.
pub fn objects_of(kinds: &mut UsedKinds, file: &str, node: &Node, path: &Path, errors: &mut Errors) -> Manifests {
    let mut reader = Reader { file, errors, kinds, read: Manifests::default() };
    reader.document(node, path, true);
    reader.read
}

/// Reads a node affinity that is not part of a pod, with the same checks as in a pod. Returns
/// `None` if it added errors to `errors`.
pub fn node_affinity(file: &str, node: &Node, path: &Path, errors: &mut Errors) -> Option<NodeAffinity> {
    let mut kinds = UsedKinds::default();
    let mut reader = Reader { file, errors, kinds: &mut kinds, read: Manifests::default() };
    let mut tree = Pruned::new(node.clone());
    let accepted = reader.check_upstream_type(Type::named("v1", "NodeAffinity"), &mut tree, path);
    let read = reader.check_own_type(&check::is_a::<NodeAffinity>, &mut tree, None, path);
    if !(accepted && read) {
        return None;
    }
    match serde_json::from_value(tree.root.to_json()) {
        Ok(affinity) => Some(affinity),
        Err(error) => {
            reader.error(node, path, error.to_string());
            None
        }
    }
}

struct Reader<'a> {
    file: &'a str,
    errors: &'a mut Errors,
    kinds: &'a mut UsedKinds,
    read: Manifests,
}

impl Reader<'_> {
    fn error(&mut self, node: &Node, path: &Path, message: String) {
        self.errors.push(InputError::new(self.file, node.place, path.as_str(), message));
    }

    fn warn(&mut self, concern: Concern, (root, base): (&Node, &Path), relative: &Path, message: String) {
        let (path, place) = (base.join(relative.as_str()).as_str().to_owned(), root.place_of(relative.as_str()));
        self.read.warnings.push(Warning { concern, file: self.file.to_owned(), place, path, message });
    }

    fn document(&mut self, node: &Node, path: &Path, list_allowed: bool) {
        if !matches!(node.value, Value::Map(_)) {
            return self.error(node, path, format!("a manifest must be an object, not {}", node.type_name()));
        }
        let Some(kind_node) = node.get("kind") else {
            return self.error(node, path, "the manifest has no \"kind\"".to_owned());
        };
        let Some(kind_name) = kind_node.as_str() else {
            return self.error(
                kind_node,
                &path.key("kind"),
                format!("the kind must be a string, not {}", kind_node.type_name()),
            );
        };
        let items = node.get("items").map(|items| &items.value);
        if let (Some(kind_of_items), Some(Value::List(items)), true) =
            (kind_name.strip_suffix("List"), items, list_allowed)
        {
            for (index, item) in items.iter().enumerate() {
                let path = path.key("items").index(index);
                match item_of_list(node, kind_of_items, item) {
                    Some(item) => self.document(&item, &path, false),
                    None => self.document(item, &path, false),
                }
            }
            return;
        }
        if kind_name == "List" {
            return match list_allowed {
                true => self.error(node, path, "a List must have a list of \"items\"".to_owned()),
                false => self.error(kind_node, &path.key("kind"), "a List cannot contain another List".to_owned()),
            };
        }
        let api_version = node.get("apiVersion").and_then(Node::as_str).unwrap_or_default();
        if let Some(kind) = self.kinds.find(api_version, kind_name) {
            match kind {
                Kind::Data(_) => self.data(kind, node, path),
                modelled => self.object(modelled, node, path),
            }
        } else {
            let error = InputError::new(
                self.file,
                kind_node.place,
                path.key("kind").as_str(),
                format!("\"{kind_name}\" is not a kind of Kubernetes 1.34"),
            );
            self.errors.push(error.suggesting(kind_name, kinds::known()));
        }
    }

    fn object(&mut self, kind: Kind, node: &Node, path: &Path) {
        if !self.api_version(kind, node, path) {
            return;
        }
        // Each wrong value is removed and the rest is checked, so that all errors are found at
        // once.
        let mut checker = Checker { reader: self, tree: Pruned::new(node.clone()), path };
        let sound = kind.check_manifest(&mut checker);
        let tree = checker.tree;
        let mut object = match Object::from_json_as(kind, tree.root.to_json()) {
            Ok(object) => object,
            Err(message) if sound => return self.error(node, path, message),
            // A required value was removed, so the object can't be checked further.
            Err(_) => return,
        };
        let meta = object.meta_mut();
        if kind.namespaced() && meta.namespace.is_empty() {
            meta.namespace = Name::new("default");
        } else if !kind.namespaced() {
            meta.namespace = Name::default();
        }
        let violations = validation::validate(&object);
        for violation in &violations {
            let path_in_tree = quoted(&violation.path);
            let original = tree.original(&path_in_tree);
            if !tree.has_removed(&original) {
                let place = tree.root.place_of(&path_in_tree);
                let full = path.join(&original);
                self.errors.push(InputError::new(self.file, place, full.as_str(), violation.message.clone()));
            }
        }
        if sound {
            for (at, field) in object.without_effect() {
                let (concern, message) = match at.ends_with(".preStop") {
                    true => (Concern::Other, "not modelled; preStop.sleep is"),
                    false => (Concern::Field, NOT_MODELLED),
                };
                self.warn(concern, (node, path), &Path::new(&at).key(&field), message.to_owned());
            }
            let spec_path = kind.template_path().map_or_else(|| "spec".to_owned(), |path| format!("{path}.spec"));
            let spec = object.pod_spec().map(|spec| spec.unknown_probe_ports(&spec_path));
            for port in spec.into_iter().flatten() {
                let message = "no port of the container has this name, so the probe gives no result";
                self.warn(Concern::Mistake, (node, path), &Path::new(&port), message.to_owned());
            }
        }
        if sound && violations.is_empty() {
            self.add(object, node, path);
        }
    }

    fn add(&mut self, object: Object, node: &Node, path: &Path) {
        self.read.objects.push(Arc::new(object));
        self.read.places.push((path.clone(), node.place));
    }

    /// Reads an object of a kind without behaviour. Such an object never causes an error: if it
    /// can't be stored, it is left out with a warning.
    fn data(&mut self, kind: Kind, node: &Node, path: &Path) {
        // Registries check the logins in pull secrets.
        let is_pull_secret =
            node.get("type").and_then(Node::as_str).is_some_and(|it| it.starts_with("kubernetes.io/docker"));
        let admission =
            ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration", "RuntimeClass", "ServiceAccount"];
        let is_read_by_admission = admission.iter().any(|name| Kind::from_name(name) == Some(kind));
        if !is_pull_secret && !is_read_by_admission && self.kinds.is_first(kind) {
            let name = kind.qualified_name();
            let has_pods = ["spec.template.spec.containers", "spec.jobTemplate.spec.template.spec.containers"]
                .iter()
                .any(|path| node.at(path).is_some());
            let has_replicas = node.at("spec.replicas").is_some();
            let (concern, message) = if has_replicas && !has_pods {
                let message = format!("{name} has no simulated behaviour: its replicas don't exist");
                (Concern::Workload(name), message)
            } else if has_pods {
                let message = format!("{name} has no simulated behaviour: the pods of its template don't exist");
                (Concern::Workload(name), message)
            } else {
                let message = format!("{name} has no simulated behaviour: its objects are only stored");
                let is_built_in = Kind::built_in().any(|built_in| built_in == kind);
                (if is_built_in { Concern::StoredKind(name) } else { Concern::CustomKind(name) }, message)
            };
            self.warn(concern, (node, path), &Path::new("kind"), message);
        }
        let read = Object::from_json_as(kind, without_nulls(node).to_json()).and_then(|mut object| {
            let meta = object.meta_mut();
            if !kind.namespaced() {
                meta.namespace = Name::default();
            } else if meta.namespace.is_empty() {
                meta.namespace = Name::new("default");
            }
            let violations = validation::validate(&object);
            violations.first().map_or(Ok(object), |violation| Err(violation.to_string()))
        });
        match read {
            Ok(object) => self.add(object, node, path),
            Err(why) if kind == Kind::node_pool() => {
                let place = node.place_of("metadata");
                self.errors.push(InputError::new(self.file, place, path.key("metadata").as_str(), why));
            }
            Err(why) => {
                let message = format!("this {kind} is not stored: {why}");
                self.warn(Concern::Other, (node, path), &Path::new("metadata"), message);
            }
        }
    }

    fn api_version(&mut self, kind: Kind, node: &Node, path: &Path) -> bool {
        let wanted = kind.api_version();
        let found = node.get("apiVersion");
        match found.and_then(Node::as_str) {
            Some(version) if kind.has_version(version) => true,
            Some(version) => {
                let place = found.and_then(|found| found.place);
                let message = format!("{kind} does not have the API version \"{version}\"");
                let error = InputError::new(self.file, place, path.key("apiVersion").as_str(), message);
                let removal = super::refusal(self.file, node, path);
                self.errors.push(removal.unwrap_or_else(|| error.expecting(format!("\"{wanted}\""))));
                false
            }
            None => {
                let error = InputError::new(
                    self.file,
                    node.place,
                    path.as_str(),
                    "the manifest has no \"apiVersion\"".to_owned(),
                );
                self.errors.push(error.expecting(format!("\"{wanted}\"")));
                false
            }
        }
    }

    fn check_upstream_type(&mut self, upstream: Type, tree: &mut Pruned, path: &Path) -> bool {
        tree.root = upstream.as_applied(&tree.root);
        let (errors, mut unknown) = check::read(&|value| upstream.check(value), self.file, tree, None, path);
        // Newer clusters report more, and a new object starts without a status anyway.
        unknown.retain(|field| !is_in_status(path, &field.path));
        let sound = errors.is_empty() && unknown.is_empty();
        for field in unknown {
            self.errors.push(field.error(self.file));
        }
        for error in errors {
            self.errors.push(error);
        }
        sound
    }

    /// Checks the manifest against the simulator's type. It also checks enumerations and ranges,
    /// which Kubernetes' types leave to validation.
    fn check_own_type(&mut self, own: Check<'_>, tree: &mut Pruned, inside: Option<&'static str>, base: &Path) -> bool {
        let (errors, unknown) = check::read(own, self.file, tree, inside, base);
        for Unknown { path, place, .. } in unknown {
            let is_expected =
                matches!(path.as_str().rsplit('.').next(), Some("apiVersion" | "kind" | "creationTimestamp"));
            if !is_expected && !is_in_status(base, &path) {
                let (file, path) = (self.file.to_owned(), path.as_str().to_owned());
                self.read.warnings.push(Warning {
                    concern: Concern::Field,
                    file,
                    place,
                    path,
                    message: NOT_MODELLED.to_owned(),
                });
            }
        }
        let sound = errors.is_empty();
        for error in errors {
            self.errors.push(error);
        }
        sound
    }
}

/// Whether a field belongs to the status of the object at `object`.
fn is_in_status(object: &Path, field: &Path) -> bool {
    field.as_str().strip_prefix(object.key("status").as_str()).is_some_and(|rest| rest.starts_with(['.', '[']))
}

/// Returns an item of a typed list, such as a `ConfigMapList`, with its `apiVersion` and `kind`,
/// because the API leaves them out of the items. `None` if the item already has a kind.
fn item_of_list(list: &Node, kind: &str, item: &Node) -> Option<Node> {
    let Value::Map(entries) = &item.value else { return None };
    if kind.is_empty() || item.get("kind").is_some() {
        return None;
    }
    let version = list.get("apiVersion").cloned();
    let kind = Node { value: Value::String(kind.to_owned()), place: item.place };
    let mut entries: Vec<Entry> = entries.iter().filter(|entry| entry.key != "apiVersion").cloned().collect();
    for (key, node) in [("apiVersion", version), ("kind", Some(kind))] {
        entries.extend(node.map(|node| Entry { key: key.to_owned(), key_place: None, node }));
    }
    Some(Node { value: Value::Map(entries), place: item.place })
}

/// Checks one manifest against the types of its kind.
struct Checker<'a, 'b> {
    reader: &'a mut Reader<'b>,
    tree: Pruned,
    path: &'a Path,
}

impl ManifestChecker for Checker<'_, '_> {
    fn upstream(&mut self, api_version: &str, kind: &str) -> bool {
        self.reader.check_upstream_type(Type::named(api_version, kind), &mut self.tree, self.path)
    }

    fn ours<T: DeserializeOwned>(&mut self, part: Option<&'static str>) -> bool {
        self.reader.check_own_type(&check::is_a::<T>, &mut self.tree, part, self.path)
    }

    fn is_of_version(&self, api_version: &str) -> bool {
        self.tree.root.get("apiVersion").and_then(Node::as_str) == Some(api_version)
    }
}

/// A path of the API server, with quotes around the keys in brackets: `limits[example.com/gpu]`
/// becomes `limits["example.com/gpu"]`.
pub fn quoted(path: &str) -> String {
    let mut parts = path.split('[');
    let mut quoted = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(']') {
            Some((key, rest)) if !key.starts_with('"') && key.parse::<usize>().is_err() => {
                quoted.push_str(&format!("[\"{key}\"]{rest}"));
            }
            _ => quoted.push_str(&format!("[{part}")),
        }
    }
    quoted
}
