//! The manifests of one path or one rendering, object by object, and the faults that they may keep.
//!
//! A fault that the old manifests have does not stop their tool, so it must not stop a question: an
//! API server drops an unknown field unless the client asks for strict validation, and Flux
//! replaces variables. The new manifests may have the same faults.
//!
//! If the cluster refuses an object of the base, it keeps its own version, which is an assumption.

use clustersim_base::digest::key_hash;
use clustersim_base::{KubernetesVersion, Order, SortedMap, SortedSet};
use clustersim_manifest::{
    Concern, Errors, InputError, Node, Path, Place, Pruned, Step, UsedKinds, Value, Warning, Written, parse_path,
};
use clustersim_objects::Kind;
use clustersim_scenario::manifest_files::{self, ManifestFile};
use clustersim_scenario::manifests::{Destination, Strictness};

use super::sync::{ARGO_HOOK, Handling, Objection};

/// The fields whose values must not reach a log.
const CONFIDENTIAL: [&str; 3] = ["env", "args", "command"];
/// The fault of a variable that is not replaced, in any object and field.
const VARIABLE: &str = "${";

/// The manifest of one object.
#[derive(Clone, Debug)]
pub struct Document {
    pub file: String,
    pub node: Node,
    /// Set if wrong values have been removed from `node`.
    pub as_written: Option<Node>,
    /// Set if a program has rendered it, so that the places in `node` are not those of `file`.
    /// It has the place of the object in that file, if that is known.
    pub origin: Option<Option<Place>>,
    /// Whether the tool that deploys it would delete it, if a pointer says so.
    pub prunes: Option<bool>,
    pub handling: Option<Handling>,
    /// Whether it is from the folder `crds` of a chart, which is no part of the Helm release.
    pub is_from_crds: bool,
    /// Whether Flux replaces its variables by values that the repository does not show.
    pub has_unknown_values: bool,
    /// Whether SOPS has encrypted its values.
    pub is_encrypted: bool,
    /// Whether all its faults are those of the old manifests.
    is_lenient: bool,
}

impl Document {
    pub fn new(file: &str, node: Node) -> Document {
        Document {
            file: file.to_owned(),
            node,
            as_written: None,
            origin: None,
            prunes: None,
            handling: None,
            is_from_crds: false,
            has_unknown_values: false,
            is_encrypted: false,
            is_lenient: false,
        }
    }

    /// Sets a field. The check of the manifest reports a parent that is no map.
    pub fn set(&mut self, path: &str, value: &str) {
        let path = parse_path(path).expect("the path is valid");
        _ = clustersim_manifest::set(&mut self.node, &path, Node::from_json(&value.into()));
    }

    pub fn text(&self, path: &str) -> &str {
        self.node.at(path).and_then(Node::as_str).unwrap_or_default()
    }

    /// The value of an annotation, or an empty string.
    pub fn annotation(&self, key: &str) -> &str {
        self.in_map("metadata.annotations", key)
    }

    pub fn label(&self, key: &str) -> &str {
        self.in_map("metadata.labels", key)
    }

    fn in_map(&self, path: &str, key: &str) -> &str {
        self.node.at(path).and_then(|map| map.get(key)?.as_str()).unwrap_or_default()
    }

    /// The parts of an annotation between its commas.
    pub fn words(&self, key: &str) -> impl Iterator<Item = &str> {
        self.annotation(key).split(',').map(str::trim)
    }

    /// Whether it is a Job or a pod, for whose end a hook waits.
    pub fn runs_once(&self) -> bool {
        ["Job", "Pod"].contains(&self.text("kind"))
    }

    /// Its group, kind, namespace and name.
    pub fn id(&self) -> [&str; 4] {
        let group = self.text("apiVersion").rsplit_once('/').map_or("", |(group, _)| group);
        [group, self.text("kind"), self.text("metadata.namespace"), self.text("metadata.name")]
    }

    /// `deployment/web`
    pub fn title(&self) -> String {
        format!("{}/{}", self.text("kind").to_lowercase(), self.text("metadata.name"))
    }

    /// Whether it is meant as the manifest of an object.
    pub fn is_object(&self) -> bool {
        self.node.get("kind").or(self.node.get("apiVersion")).is_some()
    }

    /// The place in `file` of a place in `node`.
    pub fn place(&self, place: Option<Place>) -> Option<Place> {
        self.origin.unwrap_or(place)
    }

    /// A warning that quotes an error in this document.
    pub(crate) fn warning(&self, what: &str, error: &InputError) -> Warning {
        let error = without_value(error.clone());
        let message = format!("{} {what}: {}", self.title(), error.description());
        let (file, place, path) = (self.file.clone(), self.place(error.place), error.path);
        Warning { concern: Concern::Mistake, file, place, path, message }
    }

    /// `name` is the one by which a scenario refers to the file.
    pub(crate) fn to_file(&self, name: String) -> ManifestFile {
        let (shown, documents) = (self.file.clone(), vec![self.node.clone()]);
        let replaces = self.handling.as_ref().is_some_and(Handling::is_replaced);
        let strictness = if self.is_lenient { Strictness::Warn } else { Strictness::RefuseInvalid };
        ManifestFile { name, shown, documents, warnings: Vec::new(), strictness, replaces }
    }

    /// Whether Argo CD runs it only after a failure or a deletion, or never.
    fn is_idle_hook(&self) -> bool {
        self.words(ARGO_HOOK).all(|phase| ["Skip", "SyncFail", "PreDelete", "PostDelete"].contains(&phase))
    }

    /// Replaces the values that SOPS has encrypted by valid ones, which differ if these do.
    fn decrypt(&mut self) {
        let is_encrypted = self.text("kind") == "Secret" && self.node.get("sops").is_some();
        let (true, Value::Map(fields)) = (is_encrypted, &mut self.node.value) else { return };
        self.is_encrypted = true;
        // The type would demand a format of the values.
        fields.retain(|field| !["sops", "type"].contains(&field.key.as_str()));
        for field in fields.iter_mut().filter(|field| field.key == "data") {
            let Value::Map(values) = &mut field.node.value else { continue };
            for value in values {
                let hash = key_hash(value.node.as_str().unwrap_or_default());
                value.node.value = Value::String(format!("{hash:016x}"));
            }
        }
    }

    /// Why an API server of any release would refuse to create the object. With `Warn`, only the
    /// errors that prevent its simulation.
    fn errors(&self, kinds: &mut UsedKinds, strictness: Strictness) -> Vec<InputError> {
        if let Some(error) = clustersim_manifest::refusal(&self.file, &self.node, &Path::default()) {
            return vec![error];
        }
        let mut errors = self.errors_in(KubernetesVersion::NEWEST_JUDGED, kinds, strictness);
        if !errors.is_empty() {
            let of_oldest = self.errors_in(KubernetesVersion::OLDEST, kinds, strictness);
            errors.retain(|error| of_oldest.iter().any(|other| other.path == error.path));
        }
        errors
    }

    fn errors_in(&self, release: KubernetesVersion, kinds: &mut UsedKinds, strictness: Strictness) -> Vec<InputError> {
        let (file, node, path) = (self.file.as_str(), &self.node, &Path::default());
        let destination = Destination { strictness, release, update: &|_| None };
        let mut errors = Errors::default();
        let read =
            clustersim_scenario::manifests::objects_of(kinds, destination, Written { file, node, path }, &mut errors);
        if read.objects.is_empty() && errors.is_empty() {
            errors.push(InputError::new(file, node.place, "metadata", "the object can't be stored".to_owned()));
        }
        errors.found().to_vec()
    }

    /// Identifies the object under any API version.
    fn versionless_id(&self) -> String {
        self.id()[1..].join("/")
    }

    /// Identifies a fault in all objects of a kind, wherever it is in a list.
    fn fault(&self, error: &InputError) -> String {
        match error.message.contains(VARIABLE) {
            true => VARIABLE.to_owned(),
            false => format!("{} {} {}", self.text("kind"), keys(&error.path).join("."), error.message),
        }
    }

    /// Removes the unknown fields and single values that have these errors, or replaces a removed
    /// API version. Returns whether anything has changed.
    fn remove(&mut self, errors: &[InputError]) -> bool {
        if errors.iter().any(|error| error.path == "apiVersion") {
            let current = Kind::from_name(self.text("kind")).map(Kind::api_version);
            // The fields of the old Ingress are others.
            let current = current.filter(|it| *it != self.text("apiVersion") && self.text("kind") != "Ingress");
            let Some(current) = current else { return false };
            let version = Node::from_json(&current.into());
            return clustersim_manifest::set(&mut self.node, &[Step::Key("apiVersion".to_owned())], version).is_ok();
        }
        let removable = |error: &InputError| {
            let steps = parse_path(&error.path).ok()?;
            let (Step::Key(key), outer) = steps.split_last()? else { return None };
            let entry = self.node.follow(outer)?.entry(key)?;
            let is_unknown = entry.key_place == error.place;
            (is_unknown || !matches!(entry.node.value, Value::Map(_) | Value::List(_))).then_some(steps)
        };
        let paths: Vec<Vec<Step>> = errors.iter().filter_map(removable).collect();
        let mut tree = Pruned::new(self.node.clone());
        let has_changed = tree.remove(&paths);
        self.node = tree.root;
        has_changed
    }
}

/// The manifests of `--apply`, `--base`, or one side of `--since`.
#[derive(Clone, Debug, Default)]
pub struct Input {
    pub documents: Vec<Document>,
    /// The files that may have objects and were not read, each with the reason.
    pub skipped: Vec<(String, String)>,
    /// The files without manifests, each with the reason.
    pub unused: Vec<(String, String)>,
    pub warnings: Vec<Warning>,
    pub assumptions: Vec<String>,
    pub has_stand_ins: bool,
    /// Whether resources of Flux or Argo CD say who deploys the documents.
    pub has_applications: bool,
    pub objections: Vec<Objection>,
    /// The hooks that Argo CD does not apply in a successful sync.
    pub idle_hooks: Vec<Document>,
}

/// The faults of the old manifests.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    known: SortedSet<String>,
    /// The faults of each old object.
    own: SortedMap<String, SortedSet<String>>,
    /// The objects that can't be simulated.
    pub(crate) unusable: Vec<Document>,
}

impl Input {
    /// Reads a file, a folder or standard input.
    pub fn read(path: &str, recursive: bool) -> Result<Input, Vec<InputError>> {
        let (files, skipped) = manifest_files::read_and_skip(path, recursive)?;
        let mut input = Input::default();
        for (file, why) in skipped {
            if why.may_hide_objects() { &mut input.skipped } else { &mut input.unused }.push((file, why.to_string()));
        }
        for file in files {
            input.warnings.extend(file.warnings);
            file.documents.into_iter().for_each(|node| input.add(Document::new(&file.shown, node)));
        }
        Ok(input)
    }

    pub fn append(&mut self, other: Input) {
        self.documents.extend(other.documents);
        self.skipped.extend(other.skipped);
        self.unused.extend(other.unused);
        self.warnings.extend(other.warnings);
        self.assumptions.extend(other.assumptions);
        self.objections.extend(other.objections);
        self.idle_hooks.extend(other.idle_hooks);
    }

    /// Adds an object, or the items of a List.
    pub fn add(&mut self, mut document: Document) {
        if document.text("kind").ends_with("List")
            && let Some(Node { value: Value::List(items), .. }) = document.node.get("items")
            && (document.text("kind") == "List" || items.iter().all(|item| item.get("kind").is_some()))
        {
            let Document { file, origin, .. } = &document;
            items.iter().for_each(|item| self.add(Document { origin: *origin, ..Document::new(file, item.clone()) }));
        } else if document.is_idle_hook() {
            self.idle_hooks.push(document);
        } else {
            document.decrypt();
            self.documents.push(document);
        }
    }

    /// Prepares manifests that are in use, and adds their faults to `faults`.
    pub(crate) fn tolerate(&mut self, faults: &mut Faults) {
        // These objects exist already, so their order must not matter.
        self.documents.order_by_key(|document| match document.text("kind") {
            "ServiceAccount" | "PriorityClass" | "RuntimeClass" => 0,
            "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => 2,
            _ => 1,
        });
        for document in &self.documents {
            faults.own.entry(document.versionless_id()).or_default();
        }
        let unusable = self.repair(&mut |document, fault| {
            faults.own.entry(document.versionless_id()).or_default().insert(fault.clone());
            faults.known.insert(fault);
            true
        });
        faults.unusable.extend(unusable);
    }

    /// Prepares the manifests of a change. An object may keep its faults, and a new one may have
    /// those of its kind.
    pub(crate) fn inherit(&mut self, faults: &Faults) {
        let mut is_tolerated = |document: &Document, fault: String| {
            let own = faults.own.get(&document.versionless_id()).filter(|_| fault != VARIABLE);
            own.unwrap_or(&faults.known).contains(&fault) || (fault == VARIABLE && document.has_unknown_values)
        };
        for document in self.repair(&mut is_tolerated) {
            if faults.unusable.iter().all(|old| old.node.to_json() != document.node.to_json()) {
                self.skipped.push((document.file.clone(), format!("its {} can't be simulated", document.title())));
            }
        }
    }

    /// Removes the values with tolerated faults that the simulator can't hold. Takes out and
    /// returns the objects for which that is not enough.
    fn repair(&mut self, is_tolerated: &mut dyn FnMut(&Document, String) -> bool) -> Vec<Document> {
        // Helm, Kustomize, Argo CD and Flux all apply these first.
        self.documents.order_by_key(|it| !["Namespace", "CustomResourceDefinition"].contains(&it.text("kind")));
        let (mut kinds, mut unusable) = (UsedKinds::default(), Vec::new());
        for mut document in std::mem::take(&mut self.documents) {
            kinds.define(&document.node);
            let (written, mut warnings) = (document.clone(), Vec::new());
            let is_usable = loop {
                let all = document.errors(&mut kinds, Strictness::Refuse);
                if all.is_empty() || !document.is_object() {
                    break true;
                }
                let mut fatal = document.errors(&mut kinds, Strictness::Warn);
                let new: Vec<&InputError> =
                    all.iter().filter(|it| !is_tolerated(&document, document.fault(it))).collect();
                fatal.retain(|error| !new.contains(&error));
                document.is_lenient = new.is_empty();
                if fatal.is_empty() {
                    break true;
                } else if document.remove(&fatal) {
                    document.as_written = Some(written.node.clone());
                    warnings.extend(fatal.iter().map(|error| document.warning("is simulated without this", error)));
                } else if new.is_empty() {
                    warnings = vec![document.warning("is left out", &fatal[0])];
                    break false;
                } else {
                    break true;
                }
            };
            self.warnings.extend(warnings);
            if is_usable { self.documents.push(document) } else { unusable.push(written) }
        }
        unusable
    }
}

/// The keys in the path of an error, without the positions in lists.
fn keys(path: &str) -> Vec<String> {
    let key = |step| if let Step::Key(key) = step { Some(key) } else { None };
    parse_path(path).unwrap_or_default().into_iter().filter_map(key).collect()
}

/// Whether a message about this field may quote a value of `env`, `args` or `command`.
pub fn is_confidential(path: &str) -> bool {
    keys(path).iter().rev().take(2).any(|key| CONFIDENTIAL.contains(&key.as_str()))
}

/// A confidential path without an unknown last key, which may be the rest of a value with a comma.
fn without_unknown_key(path: &str) -> String {
    let all = keys(path);
    let [.., outer, last] = all.as_slice() else { return path.to_owned() };
    if !CONFIDENTIAL.contains(&outer.as_str()) || ["name", "value", "valueFrom"].contains(&last.as_str()) {
        return path.to_owned();
    }
    let plain = format!(".{last}");
    path.strip_suffix(plain.as_str()).or_else(|| path.split("[\"").next()).unwrap_or_default().to_owned()
}

/// The error, but without a confidential value. The logs of CI jobs are often public.
pub fn without_value(error: InputError) -> InputError {
    match is_confidential(&error.path) {
        true => {
            InputError { message: "the value is not valid".to_owned(), path: without_unknown_key(&error.path), ..error }
        }
        false => error,
    }
}

/// The same for a warning.
pub fn warning_without_value(warning: Warning) -> Warning {
    match matches!(warning.concern, Concern::Mistake | Concern::RepeatedKey) && is_confidential(&warning.path) {
        true => Warning {
            message: "the value is not valid, or has no effect".to_owned(),
            path: without_unknown_key(&warning.path),
            ..warning
        },
        false => warning,
    }
}
