//! Lowers `workload`, and the manifests of steps.

use std::sync::Arc;

use clustersim_apiserver::Creator;
use clustersim_base::SortedSet;
use clustersim_base::random::Seed;
use clustersim_clients::operator::apply;
use clustersim_fields::{Schema, patch};
use clustersim_manifest::{Concern, Entry, Node, Path, Place, Value, Warning, Written};
use clustersim_objects::pod::Reference;
use clustersim_objects::validation::{self, Violation};
use clustersim_objects::{Key, Kind, Object, PodSpec};

use super::stand_ins::Represented;
use super::warnings::doubts::containers;
use super::{Lowering, MAX_PODS, at, short};
use crate::file::{self, Scenario};
use crate::manifest_files::ManifestFile;
use crate::manifests::{Destination, Manifests, Refusal, Strictness};

/// Namespaces that every cluster has.
pub const GIVEN_NAMESPACES: [&str; 4] = ["default", "kube-system", "kube-public", "kube-node-lease"];

/// The most copies of a manifest: as many as the largest cluster has nodes.
const MAX_COPIES: u64 = 100_000;

/// The place of a value in a document. `base` is the path of the document in its file, and `path`
/// that of the value.
fn place_in(document: &Node, base: &str, path: &str) -> Option<Place> {
    document.place_of(path.strip_prefix(base).unwrap_or(path).trim_start_matches('.'))
}

impl Lowering<'_> {
    pub fn workload(&mut self, scenario: &Scenario) -> Vec<Arc<Object>> {
        let objects = self.manifests(&scenario.workload, "workload");
        if scenario.imported.is_none() && scenario.initial == file::Initial::Running {
            self.first_node_pools(&objects);
        }
        self.pods = objects.iter().map(|object| object.pods()).fold(0, u64::saturating_add);
        if self.pods > MAX_PODS {
            let message = format!("{} pods are beyond the limit", self.pods);
            self.error("workload", message, |error| error.expecting(format!("{MAX_PODS} or less")));
        }
        objects
    }

    /// Reads a list of manifests and files of manifests. Later names can refer to their objects.
    pub fn manifests(&mut self, entries: &[file::Workload], path: &str) -> Vec<Arc<Object>> {
        let mut objects = Vec::new();
        let mut resolved = Vec::new();
        let mut lists = Vec::new();
        for (index, entry) in entries.iter().enumerate() {
            lists.push(self.documents_of(entry, &format!("{path}[{index}]")));
        }
        if !path.starts_with("cluster") {
            self.add_stand_ins(entries, &mut lists);
        }
        let represented = Represented::new(&lists);
        for (index, (entry, list)) in entries.iter().zip(lists).enumerate() {
            let path = format!("{path}[{index}]");
            let ManifestFile { shown: file, documents, warnings, .. } = list;
            let inner = if entry.manifest.is_some() { at(&path, "manifest") } else { String::new() };
            self.warnings.extend(warnings);
            if entry.copies.is_some()
                && (entry.file.is_some() || !(1..=MAX_COPIES).contains(&entry.copies.unwrap_or(0)))
            {
                let message = format!("{} copies", entry.copies.unwrap_or(0));
                let expected = format!("1 to {MAX_COPIES}, of a \"manifest\"");
                self.error(&at(&path, "copies"), message, |error| error.expecting(expected));
                self.rejected_names.extend(documents.iter().flat_map(names_in));
                continue;
            }
            documents.iter().for_each(|document| self.used_kinds.define(document));
            let given = entry.file.as_ref().and_then(|name| self.files.file(&at(&path, "file"), name));
            let strictness = match entry.already_accepted {
                true => Strictness::Warn,
                false => given.map_or(Strictness::LeaveOut, |file| file.strictness),
            };
            self.is_replacing = given.is_some_and(|file| file.replaces);
            for node in documents {
                // A step may apply an object again to change it, and several groups of nodes may
                // have the same static pod. Within the workload, a second object with the same name
                // is a mistake.
                let again = path.starts_with("steps") || path.starts_with("cluster");
                let errors_before = self.errors.count();
                let mut is_refused = false;
                for copy in 1..=entry.copies.unwrap_or(1) {
                    // A longer number may make a value too long.
                    let is_checked = is_refused || copy == 10_u64.pow(copy.ilog10());
                    let strictness = if is_checked { strictness } else { Strictness::Ignore };
                    let read = match entry.copies {
                        None => self.document(&file, &node, &inner, again, strictness),
                        Some(_) => {
                            self.document(&file, &with_copy(&node, &copy.to_string()), &inner, again, strictness)
                        }
                    };
                    // Copies differ only in a number, so report only the warnings of the first one,
                    // and stop at the first error.
                    if copy == 1 {
                        self.partly_modelled += clustersim_manifest::partly_modelled(&read.warnings);
                    }
                    if copy == 1 || (!is_refused && !read.refusals.is_empty()) {
                        read.warnings.into_iter().for_each(|warning| self.add_warning(warning));
                    }
                    is_refused |= !read.refusals.is_empty();
                    if read.objects.is_empty() && (!is_refused || self.errors.count() > errors_before) {
                        break;
                    }
                    objects.extend(read.objects);
                }
                if self.errors.count() > errors_before {
                    let mut new = self.errors.found().iter().skip(errors_before);
                    self.has_unknown_names |= new.any(|error| error.path.ends_with("metadata.name"));
                    self.rejected_names.extend(names_in(&node));
                }
                let is_stored_only = entry.stored_only || represented.lacks_stand_ins(&node);
                resolved.push(manifest_entry(node, entry.copies, strictness, is_stored_only));
            }
        }
        self.resolve_list(path, resolved);
        let mut namespaces = self.assumed_namespaces();
        namespaces.append(&mut objects);
        namespaces
    }

    /// The documents of the entry at `path`. It has none if they can't be read.
    fn documents_of(&mut self, entry: &file::Workload, path: &str) -> ManifestFile {
        let read = match (&entry.manifest, &entry.file) {
            (Some(_), None) => {
                let path = at(path, "manifest");
                Some(ManifestFile::of(self.place(&path).0, self.root.at(&path).cloned().into_iter().collect()))
            }
            (None, Some(name)) => self.manifest_file(name, &at(path, "file")),
            _ => {
                self.error(path, "give exactly one of \"manifest\" and \"file\"".to_owned(), |error| error);
                None
            }
        };
        self.has_unknown_names |= read.is_none();
        read.unwrap_or_else(|| ManifestFile::of(String::new(), Vec::new()))
    }

    /// Adds a warning. A kind without pods gets one, in place of the one that it is only stored.
    fn add_warning(&mut self, warning: Warning) {
        if let Concern::Workload(kind) = &warning.concern {
            if self.warnings.iter().any(|known| known.concern == warning.concern) {
                return;
            }
            let only_stored = Concern::CustomKind(kind.clone());
            self.warnings.retain(|known| known.concern != only_stored);
        }
        self.warnings.push(warning);
    }

    /// Reads the objects of one document. Later names can refer to them. `again`: objects that
    /// exist already may be applied again.
    fn document(
        &mut self,
        file: &str,
        node: &Node,
        path_of_document: &str,
        again: bool,
        strictness: Strictness,
    ) -> Manifests {
        let path = Path::new(path_of_document);
        let (mut kinds, mut errors) = (std::mem::take(&mut self.used_kinds), std::mem::take(&mut self.errors));
        let update = |object: &Object| {
            let (key, live) = (object.key(), self.live(&object.key())?.clone());
            let last = self.objects.get(&key).filter(|_| !self.is_imported(&key));
            Some((live.clone(), apply::merged(object, last.map(|last| &**last), &live)))
        };
        let (destination, written) =
            (Destination { strictness, release: self.release, update: &update }, Written { file, node, path: &path });
        let read = crate::manifests::objects_of(&mut kinds, destination, written, &mut errors);
        (self.used_kinds, self.errors) = (kinds, errors);
        let leaves_out = self.leave_out(&read.refusals);
        let mut placed = Manifests { warnings: read.warnings, refusals: read.refusals, ..Manifests::default() };
        super::cloud::node_pools::correct_warnings(&mut placed.warnings);
        self.correct_gang_warnings(&mut placed.warnings);
        // Static pods have other names in the API: see `mirror_pod`.
        let is_static = path_of_document.starts_with("cluster");
        for (object, (path, place)) in read.objects.into_iter().zip(read.places) {
            let is_refused = leaves_out && placed.refusals.iter().any(|refusal| refusal.manifest == path);
            match self.misplaced(&object, again) {
                // Later names may refer to a refused object, and a live version stays.
                None if is_refused => {
                    self.refused_objects.push(object.clone());
                    let key = object.key();
                    if !self.objects.contains_key(&key) {
                        self.never_created.insert(key.clone());
                        self.places.insert(key.clone(), (file.to_owned(), place));
                        self.objects.insert(key, object);
                    }
                }
                None if is_static => placed.objects.push(object),
                None => {
                    let inner =
                        path.as_str().strip_prefix(path_of_document).unwrap_or_default().trim_start_matches('.');
                    let written = Written { file, node: node.at(inner).unwrap_or(node), path: &path };
                    for violation in self.forbidden_changes(&object) {
                        self.errors.push(written.error(&violation));
                    }
                    let key = object.key();
                    if let Some(image) = object.pod_spec().and_then(|spec| unusable_image(spec)) {
                        let message = format!("the image \"{}\" of {key} has a space in its name", short(image));
                        self.errors.push(clustersim_manifest::InputError::new(file, place, path.as_str(), message));
                    }
                    self.note_node_pool(&object, written);
                    self.patched.remove(&key);
                    self.never_created.remove(&key);
                    self.homeless(&key, file, place, &path);
                    self.places.insert(key.clone(), (file.to_owned(), place));
                    self.note_gang(&object);
                    self.refer(&object, file, node, path_of_document, &path);
                    self.objects.insert(key, object.clone());
                    placed.objects.push(object);
                }
                // An object that is only stored (`Object::Data`) causes a warning instead of an
                // error.
                Some(message) if matches!(*object, Object::Data(_)) => {
                    let (file, path) = (file.to_owned(), path.as_str().to_owned());
                    placed.warnings.push(Warning {
                        concern: Concern::Other,
                        file,
                        place,
                        path,
                        message: format!("{message}: not stored"),
                    });
                }
                Some(message) => {
                    self.errors.push(clustersim_manifest::InputError::new(file, place, path.as_str(), message))
                }
            }
        }
        placed
    }

    /// The version of an object that a step finds, as far as the scenario tells. After a deletion,
    /// an object is created anew.
    fn live(&self, key: &Key) -> Option<&Arc<Object>> {
        let is_new = self.is_replacing
            || key.name().is_empty()
            || self.never_created.contains(key)
            || [key.name(), key.namespace()].iter().any(|it| self.deleted_names.contains(*it));
        self.patched.get(key).or(self.objects.get(key)).filter(|_| !is_new)
    }

    /// Checks the result of a step's patch, which is at `path`. If the result is no object, the
    /// step fails during the run. If it is invalid, the old version stays.
    pub fn check_patch(&mut self, key: &Key, fields: &serde_json::Value, path: &str) {
        let known = self.patched.get(key).or(self.objects.get(key)).cloned();
        let is_known = known.is_some();
        // A kubelet registers its Node during the run, and the valid values don't depend on that.
        let bare_node = || {
            let manifest = serde_json::json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": key.name()}});
            Object::from_json_as(Kind::Node, manifest).ok().map(Arc::new)
        };
        let old = if !is_known && key.kind() == Kind::Node { bare_node() } else { known };
        let Some((old, node)) = old.zip(self.root.at(path).cloned()) else { return };
        let schema = Schema::of_kind(key.kind().api_version(), key.kind().name()).unwrap_or(&Schema::Any);
        let mut json = old.to_json();
        let new =
            patch::strategic(schema, &mut json, fields).ok().and_then(|()| Object::from_json_as(key.kind(), json).ok());
        let Some(new) = new.map(Arc::new) else { return };
        let written = Written { file: &self.place(path).0, node: &node, path: &Path::new(path) };
        let warnings = written.check_patch(&self.used_kinds, self.release, &old, &new, &mut self.errors);
        let refusal = warnings.first().map(|first| Refusal::new(key.kind(), key.name(), written.path, &first.path));
        self.warnings.extend(warnings);
        if self.leave_out(refusal.as_slice()) || !is_known {
            return;
        }
        if let Object::Data(_) = *new
            && let Some(message) = crate::custom_kinds::missing_pods(key.kind(), &new.to_json())
        {
            let (concern, (file, place)) = (Concern::Workload(key.kind().qualified_name()), self.place(path));
            let mut found = vec![Warning { concern, file, place, path: path.to_owned(), message }];
            super::cloud::node_pools::correct_warnings(&mut found);
            self.correct_gang_warnings(&mut found);
            found.into_iter().for_each(|warning| self.add_warning(warning));
        }
        self.note_node_pool(&new, written);
        self.patched.insert(key.clone(), new);
    }

    /// The changes that the simulated API server refuses, if a step applies an object again. Those
    /// of imported objects are judged during the run.
    fn forbidden_changes(&self, object: &Object) -> Vec<Violation> {
        let key = object.key();
        let first = self.live(&key).and(self.objects.get(&key)).filter(|_| !self.is_imported(&key));
        let Some(first) = first else { return Vec::new() };
        let config = clustersim_apiserver::Config { release: self.release, ..Default::default() };
        let mut creator = Creator::new(config, self.start, Seed(0).stream("check"));
        let Ok(live) = creator.create(first) else { return Vec::new() };
        // Only the run shows whether a Service has the address that its manifest now names.
        let address = |object: &Object| object.as_service().map(|service| service.spec.cluster_ip.clone());
        if address(first).is_some_and(|it| it.is_empty()) && address(object).is_some_and(|it| it.contains(['.', ':'])) {
            return Vec::new();
        }
        let mut new = apply::merged(object, Some(first), &live);
        new.prepare_update(&live);
        new.set_all_defaults();
        // Only the run shows whether a claim is bound by then, and so may grow.
        if let (Object::PersistentVolumeClaim(new), Some(old)) = (&mut new, live.as_persistent_volume_claim())
            && new.request() > old.request()
        {
            new.spec.resources.clone_from(&old.spec.resources);
        }
        validation::validate_update(&live, &new, self.release)
    }

    /// Notes the ConfigMaps and Secrets that the object's pods need. `base` is the path of the
    /// document in its file, and `path` that of the object.
    fn refer(&mut self, object: &Object, file: &str, document: &Node, base: &str, path: &Path) {
        let Some(spec) = object.pod_spec() else { return };
        let at_spec = object.kind().template_path().map_or("spec".to_owned(), |template| format!("{template}.spec"));
        for Reference { kind, name, path: reference, .. } in spec.references() {
            let path = path.join(&format!("{at_spec}.{reference}")).as_str().to_owned();
            let place = place_in(document, base, &path);
            let key = Key::new(kind, &object.meta().namespace, &name);
            let message = format!("no manifest creates the {kind} \"{}\"", short(&name));
            let concern = Concern::Other;
            self.references.push((key, Warning { concern, file: file.to_owned(), place, path, message }));
        }
    }

    /// Warns about each ConfigMap or Secret that pods need and no manifest creates. `is_strict`:
    /// pods wait for it.
    pub fn missing_references(&mut self, is_strict: bool) {
        let mut seen = SortedSet::new();
        let follows = if is_strict { "pods wait for it" } else { "it is assumed to exist" };
        for (key, mut warning) in std::mem::take(&mut self.references) {
            let is_given = self.objects.contains_key(&key) || self.may_be_rejected(key.name());
            // The controller manager creates this one in each namespace.
            if !is_given && key.name() != "kube-root-ca.crt" && seen.insert(key) {
                warning.message = format!("{}: {follows}", warning.message);
                if is_strict { &mut self.warnings } else { &mut self.assumptions }.push(warning);
            }
        }
    }

    /// The reason why an object cannot be applied at this point; `None` if it can.
    fn misplaced(&self, object: &Object, again: bool) -> Option<String> {
        let key = object.key();
        let exists = self.objects.contains_key(&key) && !self.never_created.contains(&key);
        let is_twice = !again && !key.name().is_empty() && exists && !self.is_imported(&key);
        is_twice.then(|| format!("{key} is applied twice"))
    }

    /// Notes an object whose namespace no earlier manifest creates.
    fn homeless(&mut self, key: &Key, file: &str, place: Option<clustersim_manifest::Place>, path: &Path) {
        let namespace = key.namespace();
        let exists = namespace.is_empty()
            || GIVEN_NAMESPACES.contains(&namespace)
            || self.objects.contains_key(&Key::new(Kind::Namespace, "", namespace))
            || self.may_be_rejected(namespace);
        if !exists && !self.missing_namespaces.contains_key(namespace) {
            let message = format!("{key} is in the namespace \"{namespace}\", which no earlier manifest creates");
            let error = clustersim_manifest::InputError::new(file, place, path.as_str(), message);
            self.missing_namespaces.insert(namespace.to_owned(), error);
        }
    }

    /// The namespaces that the last manifests use and nothing creates. Dumps of a cluster
    /// often lack them. It is an error if a later manifest creates the namespace, or one with a
    /// similar name.
    fn assumed_namespaces(&mut self) -> Vec<Arc<Object>> {
        let mut assumed = Vec::new();
        let (mut names, mut first) = (Vec::new(), None);
        let of_scenario = self.objects.keys().filter(|key| key.kind() == Kind::Namespace);
        let known: Vec<String> = of_scenario.map(|key| key.name().to_owned()).collect();
        for (name, error) in std::mem::take(&mut self.missing_namespaces) {
            if let Some(near) = clustersim_manifest::nearest(&name, known.iter().map(String::as_str)) {
                let suggestion = (near != name).then(|| near.into());
                self.errors.push(clustersim_manifest::InputError { suggestion, ..error });
                continue;
            }
            let manifest = serde_json::json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
            let object = Object::from_json_as(Kind::Namespace, manifest).map(Arc::new);
            let object = object.expect("the API server's type accepts any name");
            self.objects.insert(object.key(), object.clone());
            assumed.push(object);
            names.push(name);
            first.get_or_insert(error);
        }
        if let Some(clustersim_manifest::InputError { file, place, path, .. }) = first {
            let which = if names.len() == 1 { "namespace" } else { "namespaces" };
            let message = format!("no manifest creates the {which} {}: assumed to exist", names.join(", "));
            let concern = Concern::Other;
            self.assumptions.push(Warning { concern, file, place, path, message });
        }
        assumed
    }

    /// Whether an object of this name may be missing only because its manifest has errors.
    pub fn may_be_rejected(&self, name: &str) -> bool {
        self.has_unknown_names
            || self.rejected_names.iter().any(|rejected| match rejected.split_once("{copy}") {
                None => rejected == name,
                Some((before, after)) => name.starts_with(before) && name.ends_with(after),
            })
    }

    /// Replaces the names of files by the manifests in them, so that the resolved scenario needs no
    /// files.
    fn resolve_list(&mut self, path: &str, entries: Vec<Node>) {
        if let (Ok(steps), Some(list)) = (clustersim_manifest::parse_path(path), self.resolved.at(path)) {
            let node = Node { value: Value::List(entries), place: list.place };
            clustersim_manifest::set(&mut self.resolved, &steps, node).expect("the path is in the tree");
        }
    }

    /// Reads the documents of a file next to the scenario. Their paths are relative to that file's
    /// root.
    fn manifest_file(&mut self, name: &str, path: &str) -> Option<ManifestFile> {
        if let Some(file) = self.files.file(path, name) {
            return Some(file.clone());
        }
        let (shown, bytes) = self.read_beside(name, path)?;
        let file = ManifestFile::parse(name, shown, &bytes).map_err(|error| self.errors.push(error)).ok()?;
        if file.documents.is_empty() {
            self.error(path, format!("{} has no manifest in it", file.shown), |error| error);
        }
        Some(file)
    }
}

/// The first image name with a space. No registry has such an image.
fn unusable_image(spec: &PodSpec) -> Option<&str> {
    containers(spec).map(|container| &*container.image).find(|image| image.contains(char::is_whitespace))
}

/// The kinds that a workload's name may refer to, in the order of the search.
pub fn workloads_and_pods() -> Vec<Kind> {
    workloads().into_iter().chain([Kind::Pod]).collect()
}

/// The kinds that create pods.
pub fn workloads() -> Vec<Kind> {
    Kind::built_in().filter(|kind| kind.is_workload()).collect()
}

/// The names of the objects in a document, which may be a List.
fn names_in(document: &Node) -> Vec<String> {
    let items = match document.get("items") {
        Some(Node { value: Value::List(items), .. }) => items.as_slice(),
        _ => &[],
    };
    let own = document.at("metadata.name").and_then(Node::as_str).map(str::to_owned);
    own.into_iter().chain(items.iter().flat_map(names_in)).collect()
}

fn manifest_entry(node: Node, copies: Option<u64>, strictness: Strictness, is_stored_only: bool) -> Node {
    let entry = |key: &str, node: Node| Entry { key: key.to_owned(), key_place: None, node };
    let mut entries = vec![entry("manifest", node)];
    if let Some(copies) = copies {
        entries.push(entry("copies", Node { value: Value::Number(copies.into()), place: None }));
    }
    if strictness == Strictness::Warn {
        entries.push(entry("alreadyAccepted", Node { value: Value::Bool(true), place: None }));
    }
    if is_stored_only {
        entries.push(entry("storedOnly", Node { value: Value::Bool(true), place: None }));
    }
    Node { value: Value::Map(entries), place: None }
}

/// The document with "{copy}" replaced in all its strings, but not in its keys.
fn with_copy(node: &Node, number: &str) -> Node {
    let value = match &node.value {
        Value::String(text) => Value::String(text.replace("{copy}", number)),
        Value::List(items) => Value::List(items.iter().map(|item| with_copy(item, number)).collect()),
        Value::Map(entries) => Value::Map(
            entries
                .iter()
                .map(|entry| Entry {
                    key: entry.key.clone(),
                    key_place: entry.key_place,
                    node: with_copy(&entry.node, number),
                })
                .collect(),
        ),
        other => other.clone(),
    };
    Node { value, place: node.place }
}
