//! Turns Kubernetes manifests into objects. The [`Intake`] decides whether a manifest is valid.
//! The checks against the types of Kubernetes and of the simulator find all wrong values at
//! once, with their places, and the fields without effect. A valid manifest stays as it is written:
//! it gets its defaults and passes admission in `apiserver`.
//!
//! The checks compile a second deserializer for every type of object. That is why this module is
//! not in the optimised crate `manifest`.

use std::sync::Arc;

use clustersim_base::{KubernetesVersion, Name};
use clustersim_kueue::setup::{KueueKind, checks, configuration, specs};
use clustersim_manifest::check::{self, Check, Unknown};
use clustersim_manifest::kinds::{self, UsedKinds};
use clustersim_manifest::upstream::{Type, first_release_with, without_nulls};
use clustersim_manifest::violations::{OTHER_RELEASE, Written, quoted, warning};
use clustersim_manifest::{
    Concern, Entry, Errors, InputError, NOT_MODELLED, Node, Path, Place, Pruned, Value, Warning, may_be_served,
    refusal, short,
};
use clustersim_objects::intake::paths::{part, put};
use clustersim_objects::intake::{Intake, Reading};
use clustersim_objects::print::look::Look;
use clustersim_objects::resource::{ManifestChecker, group_of};
use clustersim_objects::scheduling::NodeAffinity;
use clustersim_objects::validation::Violation;
use clustersim_objects::{Kind, Object, validation};
use serde::de::DeserializeOwned;

use crate::undecided::{self, Undecided};

/// The objects of a document, and the warnings about it.
#[derive(Clone, Debug, Default)]
pub struct Manifests {
    pub objects: Vec<Arc<Object>>,
    /// The path and position of each object's manifest in the file.
    pub places: Vec<(Path, Option<Place>)>,
    pub warnings: Vec<Warning>,
    pub refusals: Vec<Refusal>,
}

/// A write that a real API server refuses, and that a run therefore leaves out.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The kind and name, such as `deployment/web`.
    pub object: String,
    /// The path of the first invalid field in the object. A record keeps it, and must not have the
    /// value, which may be confidential.
    pub field: String,
    /// The path of the manifest in its file.
    pub manifest: Path,
}

impl Refusal {
    /// `error` is the path of an error in the manifest or patch at `manifest`.
    pub fn new(kind: Kind, name: &str, manifest: &Path, error: &str) -> Refusal {
        let field = error.strip_prefix(manifest.as_str()).unwrap_or(error).trim_start_matches('.');
        let field = if field.is_empty() { "the manifest" } else { field }.to_owned();
        Refusal { object: format!("{}/{}", kind.name().to_lowercase(), short(name)), field, manifest: manifest.clone() }
    }
}

/// What happens to a manifest that a real API server refuses, although it can be simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strictness {
    /// It is an error. A forbidden change of a live object is a [`Refusal`].
    Refuse,
    /// Like `Refuse`, but a forbidden change is only a warning, since a what-if judges it.
    RefuseInvalid,
    /// It is a warning and a [`Refusal`], so that its scenario still loads.
    LeaveOut,
    /// It is only a warning. For manifests that a real cluster has accepted.
    Warn,
    /// For generated manifests, and for further copies of one that has been checked.
    Ignore,
}

/// The cluster to which manifests are applied.
#[derive(Clone, Copy)]
pub struct Destination<'a> {
    pub strictness: Strictness,
    pub release: KubernetesVersion,
    /// If the object of a manifest exists: its live version, and what `kubectl apply` makes of it.
    pub update: &'a dyn Fn(&Object) -> Option<LiveAndApplied>,
}

type LiveAndApplied = (Arc<Object>, Object);

const EMPTY_CLUSTER: Destination =
    Destination { strictness: Strictness::Ignore, release: KubernetesVersion::NEWEST_JUDGED, update: &|_| None };

/// Reads one document at `path` of a file: an object, or a list of objects. Adds errors to `errors`
/// and returns only the objects that can be simulated.
pub fn objects(file: &str, node: &Node, path: &Path, errors: &mut Errors) -> Manifests {
    let mut kinds = UsedKinds::default();
    kinds.define(node);
    objects_of(&mut kinds, EMPTY_CLUSTER, Written { file, node, path }, errors)
}

/// Like [`objects`], for one of several documents that share their custom kinds.
pub fn objects_of(kinds: &mut UsedKinds, destination: Destination, written: Written, errors: &mut Errors) -> Manifests {
    let mut reader = Reader { file: written.file, errors, kinds, destination, read: Manifests::default() };
    reader.document(written.node, written.path, true);
    reader.read
}

/// Reads a node affinity that is not part of a pod, with the same checks as in a pod. Returns
/// `None` if it added errors to `errors`.
pub fn node_affinity(file: &str, node: &Node, path: &Path, errors: &mut Errors) -> Option<NodeAffinity> {
    let mut kinds = UsedKinds::default();
    let mut reader = Reader { file, errors, kinds: &mut kinds, destination: EMPTY_CLUSTER, read: Manifests::default() };
    let mut tree = Pruned::new(node.clone());
    let accepted = reader.check_upstream_type(Type::named("v1", "NodeAffinity"), &mut tree, path);
    let wrong = reader.check_own_type(&check::is_a::<NodeAffinity>, &mut tree, None, path);
    if !accepted || !wrong.is_empty() {
        wrong.into_iter().for_each(|error| reader.errors.push(error));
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
    destination: Destination<'a>,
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
            let rest = self.without_unknown_parts(node, path);
            let node = rest.as_ref().unwrap_or(node);
            self.warn_of_disabled_fields(kind, node, path);
            match kind {
                Kind::Data(_) => self.data(kind, node, path),
                modelled => self.object(modelled, node, path),
            }
        } else {
            let error = InputError::new(
                self.file,
                kind_node.place,
                path.key("kind").as_str(),
                format!("\"{kind_name}\" is not a kind of Kubernetes"),
            );
            self.errors.push(error.suggesting(kind_name, kinds::known()));
        }
    }

    fn without_unknown_parts(&mut self, node: &Node, path: &Path) -> Option<Node> {
        let (rest, taken) = crate::beyond::take(node, self.destination.release)?;
        let name = node.at("metadata.name").and_then(Node::as_str).unwrap_or_default();
        for part in taken {
            let (concern, message) = (Concern::Undecided(name.to_owned()), format!("{}: {}", short(name), part.why));
            let (file, path) = (self.file.to_owned(), path.as_str().to_owned());
            self.read.warnings.push(Warning { concern, file, place: part.place, path, message });
        }
        Some(rest)
    }

    /// The run keeps these fields, since a cluster may have their gates turned on.
    fn warn_of_disabled_fields(&mut self, kind: Kind, node: &Node, path: &Path) {
        let release = self.destination.release;
        for field in undecided::disabled_in_manifest(kind, release, node) {
            let name = node.at("metadata.name").and_then(Node::as_str).unwrap_or_default();
            let is_decisive = undecided::is_decisive(&field);
            let concern = if is_decisive { Concern::Undecided(name.to_owned()) } else { Concern::Other };
            let message = format!("{}: {}", short(name), undecided::words_for(&field, release));
            self.warn(concern, (node, path), &Path::new(&field.path), message);
        }
    }

    fn object(&mut self, kind: Kind, node: &Node, path: &Path) {
        if let Some(error) = self.wrong_version(kind, node, path) {
            return self.errors.push(refusal(self.file, node, path).unwrap_or(error));
        }
        // Each wrong value is removed and the rest is checked, so that all errors are found at
        // once.
        let mut checker =
            Checker { reader: self, tree: Pruned::new(node.clone()), decoded: None, wrong: Vec::new(), path };
        let has_right_types = kind.check_manifest(&mut checker);
        let Checker { tree, decoded, mut wrong, .. } = checker;
        let decoded = decoded.unwrap_or_else(|| tree.clone());
        let as_written = Object::from_json_as(kind, tree.root.to_json()).ok().map(in_namespace);
        let own = as_written.as_ref().map(validation::validate);
        let mut object = as_written.filter(|_| wrong.is_empty() && own.as_ref().is_some_and(Vec::is_empty));
        if object.is_none() || self.destination.strictness != Strictness::Ignore {
            let mut reading = self.accept(kind, &decoded.root);
            if object.is_none() && reading.violations.is_empty() {
                // The types don't hold all legal values, such as the host port 0, until the intake
                // has replaced them.
                (object, wrong) = (reading.object.take(), Vec::new());
            } else if reading.object.is_none() {
                reading.violations.extend(own.into_iter().flatten());
            }
            let changes = object.as_ref().map(|object| self.as_update(object, &mut reading)).unwrap_or_default();
            let written = Written { file: self.file, node: &decoded.root, path };
            for field in reading.unknown_fields.iter().filter(|field| has_right_types && !field.starts_with("status")) {
                wrong.push(written.field_of_other_release(self.destination.release, field));
            }
            for violation in &reading.violations {
                let original = decoded.original(&quoted(&violation.path));
                if !tree.has_removed(&original) {
                    wrong.push(InputError {
                        path: path.join(&original).as_str().to_owned(),
                        ..written.error(violation)
                    });
                }
            }
            self.refuse(kind, written, wrong, &changes, object.is_none() || !has_right_types);
        }
        let Some(object) = object.filter(|_| has_right_types) else { return };
        for (at, field) in object.without_effect() {
            let (concern, message) = match at.ends_with(".preStop") {
                true => (Concern::Other, "not modelled; preStop.sleep is"),
                false => (Concern::Field, NOT_MODELLED),
            };
            self.warn(concern, (node, path), &Path::new(&at).key(&field), message.to_owned());
        }
        if let Some(rule) = Undecided::of(&object) {
            let name = object.meta().name.to_string();
            let message = rule.sentence(&name);
            self.warn(Concern::Undecided(name), (node, path), &Path::new("spec"), message);
        }
        let spec_path = kind.template_path().map_or_else(|| "spec".to_owned(), |path| format!("{path}.spec"));
        for port in object.pod_spec().into_iter().flat_map(|spec| spec.unknown_probe_ports(&spec_path)) {
            let message = "no port of the container has this name, so the probe gives no result";
            self.warn(Concern::Mistake, (node, path), &Path::new(&port), message.to_owned());
        }
        self.add(object, node, path);
    }

    /// The answer of an API server to the creation of this manifest.
    fn accept(&self, kind: Kind, manifest: &Node) -> Reading {
        let mut document = manifest.to_json();
        let namespace = Some(document.text("metadata.namespace")).filter(|it| !it.is_empty()).unwrap_or("default");
        let namespace = kind.namespaced().then_some(namespace).into();
        put(part(&mut document, "metadata"), "namespace", namespace);
        Intake::new(kind, self.kinds.version(kind, document.text("apiVersion")), self.destination.release)
            .accept(document)
    }

    /// If the object exists, keeps only the violations that its update adds to the live version.
    /// Returns the changes that are forbidden.
    fn as_update(&self, object: &Object, reading: &mut Reading) -> Vec<Violation> {
        let Some((old, new)) = (self.destination.update)(object) else { return Vec::new() };
        let version = self.kinds.version(new.kind(), new.to_json().text("apiVersion"));
        let intake = Intake::new(new.kind(), version, self.destination.release);
        if !new.kind().is_custom() {
            // The cluster has stored these fields, so it is newer than the scenario says.
            reading.unknown_fields.retain(|field| !old.to_json().has(field));
        }
        let (update, mut changes) = (intake.update(&old, &new), intake.forbidden_changes(&old, &new));
        reading.violations.retain(|violation| update.violations.contains(violation));
        changes.retain(|change| !reading.violations.contains(change));
        reading.is_unusable = update.is_unusable;
        changes
    }

    /// Reports why an API server refuses an object. `changes` are forbidden for its live version.
    /// `is_fatal`: it cannot be simulated either.
    fn refuse(&mut self, kind: Kind, written: Written, errors: Vec<InputError>, changes: &[Violation], is_fatal: bool) {
        let strictness = self.destination.strictness;
        let mut warned = Vec::new();
        if is_fatal || matches!(strictness, Strictness::Refuse | Strictness::RefuseInvalid) {
            errors.into_iter().for_each(|error| self.errors.push(error));
        } else if strictness != Strictness::Ignore {
            warned = errors;
        }
        warned.extend(changes.iter().map(|change| written.error(change)));
        self.read.warnings.extend(warned.iter().map(|error| warning(kind, error)));
        if let Some(first) = warned.first()
            && matches!(strictness, Strictness::Refuse | Strictness::LeaveOut)
        {
            let text = |path| written.node.at(path).and_then(Node::as_str);
            let name = text("metadata.name").or(text("metadata.generateName")).unwrap_or_default();
            self.read.refusals.push(Refusal::new(kind, name, written.path, &first.path));
        }
    }

    fn add(&mut self, object: Object, node: &Node, path: &Path) {
        self.read.objects.push(Arc::new(object));
        self.read.places.push((path.clone(), node.place));
    }

    /// Reads an object of a kind without behaviour. If its metadata is invalid, it is left out.
    fn data(&mut self, kind: Kind, node: &Node, path: &Path) {
        // Registries check the logins in pull secrets.
        let is_pull_secret =
            node.get("type").and_then(Node::as_str).is_some_and(|it| it.starts_with("kubernetes.io/docker"));
        let is_of_network =
            ["NetworkPolicy", "Ingress", "HTTPRoute"].contains(&kind.name()) || node.at("data.Corefile").is_some();
        let name = kind.qualified_name();
        let has_configuration = node.get("data").is_some_and(|data| data.get(configuration::KEY).is_some());
        if KueueKind::of(kind).is_some() || has_configuration {
            self.check_queue(kind, node, path);
        } else if let Some(message) = crate::custom_kinds::missing_pods(kind, &node.to_json()) {
            self.kinds.is_first(kind);
            self.warn(Concern::Workload(name), (node, path), &Path::new("kind"), message);
        } else if !is_pull_secret && !is_of_network && !kind.is_read_by_admission() && self.kinds.is_first(kind) {
            let message = format!("{name} has no simulated behaviour: its objects are only stored");
            let is_built_in = Kind::built_in().any(|built_in| built_in == kind);
            let concern = if is_built_in { Concern::StoredKind(name) } else { Concern::CustomKind(name) };
            self.warn(concern, (node, path), &Path::new("kind"), message);
        }
        let read = Object::from_json_as(kind, without_nulls(node).to_json()).map(in_namespace).and_then(|object| {
            validation::validate(&object).first().map_or(Ok(object), |violation| Err(violation.to_string()))
        });
        if self.destination.strictness != Strictness::Ignore {
            self.check_data(kind, read.as_ref().ok(), Written { file: self.file, node, path });
        }
        match read {
            Ok(object) => self.add(object, node, path),
            Err(why) => {
                let message = format!("this {kind} is not stored: {why}");
                self.warn(Concern::Other, (node, path), &Path::new("metadata"), message);
            }
        }
    }

    /// Reports what Kueue refuses in one of its objects.
    fn check_queue(&mut self, kind: Kind, node: &Node, path: &Path) {
        let check: Check = match KueueKind::of(kind) {
            Some(KueueKind::ClusterQueue) => &check::is_a::<specs::ClusterQueueSpec>,
            Some(KueueKind::Cohort) => &check::is_a::<specs::CohortSpec>,
            Some(KueueKind::LocalQueue) => &check::is_a::<specs::LocalQueueSpec>,
            Some(KueueKind::ResourceFlavor) => &check::is_a::<specs::FlavorSpec>,
            Some(KueueKind::Topology) => &check::is_a::<specs::TopologySpec>,
            Some(KueueKind::WorkloadPriorityClass) => &|_| Ok(()),
            Some(KueueKind::Workload) | None => return,
        };
        let written = without_nulls(node);
        let (mut errors, _) = check::read(check, self.file, &mut Pruned::new(written.clone()), Some("spec"), path);
        if let Some(object) = Object::from_json_as(kind, written.to_json()).ok().filter(|_| errors.is_empty()) {
            for (field, why) in checks::mistakes(&object) {
                let place = node.place_of(&field).or(node.place);
                errors.push(InputError::new(self.file, place, path.join(&field).as_str(), why));
            }
        }
        errors.into_iter().for_each(|error| self.errors.push(error));
    }

    fn check_data(&mut self, kind: Kind, object: Option<&Object>, written: Written) {
        let Written { node, path, .. } = written;
        let api_version = node.get("apiVersion").and_then(Node::as_str).unwrap_or_default();
        // Events have a second group, which is stored like a custom resource.
        let serves = |other: &Kind| {
            other.name() == kind.name()
                && other.strategy().other_version.is_some_and(|it| it.api_version == api_version)
        };
        let mut reading = self.accept(Kind::built_in().find(serves).unwrap_or(kind), node);
        let mut changes = object.map(|object| self.as_update(object, &mut reading)).unwrap_or_default();
        for message in std::mem::take(&mut reading.unevaluated) {
            self.warn(Concern::Other, (node, path), &Path::new("kind"), message);
        }
        let is_read = !(kind.strategy().versions)().is_empty();
        if is_read {
            reading.violations.append(&mut changes);
        }
        let version = self.kinds.version(kind, api_version).map(|version| version.at("schema.openAPIV3Schema"));
        let unknown = reading.unknown_fields.iter().filter_map(|field| written.unknown_field(version?, field));
        let mut errors: Vec<InputError> = unknown.chain(self.wrong_version(kind, node, path)).collect();
        let is_fatal = reading.is_unusable || (is_read && (object.is_none() || !errors.is_empty()));
        let is_further = may_be_served(api_version);
        match refusal(self.file, node, path) {
            Some(error) if !is_fatal => errors = vec![error],
            // The rules of a version that is not stable yet are unknown.
            _ if is_further && !kind.is_custom() && !kind.has_version(api_version) && !is_fatal => {}
            _ => {
                errors.extend(self.of_other_releases(kind, object, written, &reading));
                errors.extend(reading.violations.iter().map(|violation| written.error(violation)));
            }
        }
        self.refuse(kind, written, errors, &changes, is_fatal);
    }

    /// The errors about a built-in kind without behaviour that this release lacks, or about such
    /// fields. An object that the cluster has already shows that it serves the kind.
    fn of_other_releases(
        &self,
        kind: Kind,
        object: Option<&Object>,
        written: Written,
        reading: &Reading,
    ) -> Vec<InputError> {
        let (release, api_version) = (self.destination.release, kind.api_version());
        if kind.is_custom() {
            return Vec::new();
        }
        if let Some(first) = first_release_with(api_version, kind.name()).filter(|first| release < *first)
            && object.and_then(self.destination.update).is_none()
        {
            let message = format!("Kubernetes {release} has no {kind} in {api_version}, which came with {first}");
            let (place, path) = (written.node.place_of("kind"), written.path.key("kind"));
            return vec![InputError::new(self.file, place, path.as_str(), message).expecting(OTHER_RELEASE)];
        }
        let fields = reading.unknown_fields.iter().filter(|field| !field.starts_with("status"));
        fields.map(|field| written.field_of_other_release(release, field)).collect()
    }

    /// The error if a manifest names no version of its kind, as far as those are known.
    fn wrong_version(&self, kind: Kind, node: &Node, path: &Path) -> Option<InputError> {
        let (found, served) = (node.get("apiVersion"), self.kinds.versions(kind));
        let version = found.and_then(Node::as_str).unwrap_or_default();
        // A cluster may serve further versions of a built-in kind without behaviour.
        let is_known = match kind {
            _ if kind.is_custom() => served.is_empty() || self.kinds.version(kind, version).is_some(),
            Kind::Data(_) => !version.is_empty() && group_of(version) == kind.group(),
            _ => kind.has_version(version),
        };
        if is_known {
            return None;
        }
        let error = match found.filter(|found| found.as_str().is_some()) {
            Some(found) => {
                let message = format!("{kind} does not have the API version \"{}\"", short(version));
                InputError::new(self.file, found.place, path.key("apiVersion").as_str(), message)
            }
            None => {
                InputError::new(self.file, node.place, path.as_str(), "the manifest has no \"apiVersion\"".to_owned())
            }
        };
        let wanted =
            served.first().map_or(kind.api_version().to_owned(), |it| format!("{}/{}", kind.group(), it.text("name")));
        Some(error.expecting(format!("\"{wanted}\"")))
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
    /// which Kubernetes' types leave to validation. Returns the errors.
    fn check_own_type(
        &mut self,
        own: Check<'_>,
        tree: &mut Pruned,
        inside: Option<&'static str>,
        base: &Path,
    ) -> Vec<InputError> {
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
        errors
    }
}

/// Puts an object into the namespace that kubectl would.
fn in_namespace(mut object: Object) -> Object {
    if !object.kind().namespaced() {
        object.meta_mut().namespace = Name::default();
    } else if object.meta().namespace.is_empty() {
        object.meta_mut().namespace = Name::new("default");
    }
    object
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
    /// The tree after the check against Kubernetes' type.
    decoded: Option<Pruned>,
    /// The values that the simulator's type cannot hold.
    wrong: Vec<InputError>,
    path: &'a Path,
}

impl ManifestChecker for Checker<'_, '_> {
    fn upstream(&mut self, api_version: &str, kind: &str) -> bool {
        let sound = self.reader.check_upstream_type(Type::named(api_version, kind), &mut self.tree, self.path);
        self.decoded = Some(self.tree.clone());
        sound
    }

    fn ours<T: DeserializeOwned>(&mut self, part: Option<&'static str>) {
        self.wrong.extend(self.reader.check_own_type(&check::is_a::<T>, &mut self.tree, part, self.path));
    }

    fn is_of_version(&self, api_version: &str) -> bool {
        self.tree.root.get("apiVersion").and_then(Node::as_str) == Some(api_version)
    }
}
