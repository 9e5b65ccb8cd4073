//! Settings of the command line, `PATH=VALUE`: they change a scenario before it is checked.
//!
//! A path may lead into a manifest by the name of its object:
//! `workload[deployment/shop].spec.replicas=8`. If the manifest is in a file beside the scenario,
//! the changed documents are used instead of those in the file, which stays as it is.
//! Imported objects have such paths, too: `imported.objects[deployment/shop].spec.replicas=8`.
//! `[+]` stands for a new item at the end of a list.

use std::fmt;

use clustersim_base::SortedMap;
use clustersim_manifest::{Errors, InputError, Node, Path, Step, Syntax, Value};
use clustersim_objects::Kind;
use clustersim_objects::reference::FORMS;

use super::custom_kinds::{CustomKinds, identity, is_custom, stands_for};
use super::manifest_files::ManifestFile;
use super::{Source, read_file};

/// The fields that have lists of manifests.
const LISTS_OF_MANIFESTS: [&str; 3] = ["workload", "apply", "staticPods"];
/// The index that `[+]` has until the length of its list is known.
const END: usize = usize::MAX;
/// Fields that take a number or a text, so that a number which replaces a text stays a number.
const NUMBER_OR_TEXT: [&str; 4] = ["maxSurge", "maxUnavailable", "minAvailable", "targetPort"];
/// The most objects that an error lists.
const MOST_LISTED: usize = 8;

/// The manifest files that settings have changed, and where settings changed a manifest.
pub struct ChangedFiles {
    /// The files from the command line, by their names.
    given: SortedMap<String, ManifestFile>,
    /// By the path of the field that names the file, for example `workload[1].file`.
    files: SortedMap<String, ManifestFile>,
    settings: Vec<Applied>,
    /// The rows for the custom resources in all other manifests.
    pub kinds: CustomKinds,
}

/// A setting that changed a manifest.
struct Applied {
    /// The name of the changed file in errors.
    file: String,
    /// The path of the changed value in that file.
    path: String,
    setting: String,
}

/// An object in a list of manifests.
struct Found {
    kind: String,
    /// Empty for objects without a namespace.
    namespace: String,
    name: String,
    manifest: Manifest,
    /// The path of the object in its document, which may be a List.
    inner: Vec<Step>,
}

/// The place of a document.
#[derive(Clone)]
enum Manifest {
    /// In the scenario, at this path.
    Inline(Vec<Step>),
    File {
        /// The path of the field that names the file.
        field: String,
        document: usize,
    },
}

impl ChangedFiles {
    pub fn new(given: &[ManifestFile], kinds: &CustomKinds) -> ChangedFiles {
        let given = given.iter().map(|file| (file.name.clone(), file.clone())).collect();
        ChangedFiles { given, files: SortedMap::new(), settings: Vec::new(), kinds: kinds.clone() }
    }

    /// Whether a file of this name comes from the command line.
    pub fn is_given(&self, name: &str) -> bool {
        self.given.contains_key(name)
    }

    /// Applies one `PATH=VALUE`. A value that is not valid JSON is a string. So is a number or
    /// boolean, if it replaces a string. `null` for a whole step or fault removes it.
    pub fn apply(&mut self, source: &Source, root: &mut Node, setting: &str) -> Result<(), InputError> {
        let fail = |message: String| InputError::new("--set", None, setting, message);
        let Some((path, text)) = setting.split_once('=') else {
            return Err(fail("the value is missing".to_owned()).expecting("PATH=VALUE, for example duration=5m"));
        };
        let steps = clustersim_manifest::parse_path(&path.trim().replace("[+]", &format!("[{END}]")));
        let steps = steps.map_err(|message| fail(message.replace(&END.to_string(), "+")))?;
        if let [Step::Key(first), Step::Key(second), Step::Name(name), rest @ ..] = &steps[..]
            && (first.as_str(), second.as_str()) == ("imported", "objects")
        {
            return set_imported(root, name, rest, text, setting);
        }
        if let [Step::Key(list), Step::Index(index)] = &steps[..]
            && ["steps", "faults"].contains(&list.as_str())
            && text.trim() == "null"
        {
            return remove(root, list, *index).map_err(fail);
        }
        let Some((list, name, rest)) = object_in(&steps) else {
            return set(root, &steps, text).map(drop).map_err(fail);
        };
        let list = clustersim_manifest::indexed(root, list).map_err(fail)?;
        let Found { manifest, inner, .. } = self.find(source, root, &list, name, setting)?;
        let (document, at, file) = match manifest {
            Manifest::Inline(at) => (&mut *root, at, source.file.clone()),
            Manifest::File { field, document } => {
                let file = self.files.get_mut(&field).expect("`find` has read the file");
                (&mut file.documents[document], Vec::new(), file.shown.clone())
            }
        };
        let object = [at, inner].concat();
        let old = document.follow(&object).filter(|object| is_custom(object)).cloned();
        let steps = set(document, &[&object[..], rest].concat(), text).map_err(fail)?;
        self.settings.push(Applied { file, path: shown(&steps), setting: setting.to_owned() });
        match old.and_then(|old| Some((old, document.follow(&object)?.clone()))) {
            Some((old, new)) => self.renew_stand_ins(source, root, &list, [&old, &new]),
            None => Ok(()),
        }
    }

    /// Updates the stand-ins of a custom object that a setting has changed, if its list has them
    /// already. Plain manifests and resolved scenarios do.
    fn renew_stand_ins(
        &mut self,
        source: &Source,
        root: &mut Node,
        list: &[Step],
        [old, new]: [&Node; 2],
    ) -> Result<(), InputError> {
        let (Ok(was), Ok(mut now)) = (self.kinds.stand_ins(old), self.kinds.stand_ins(new)) else { return Ok(()) };
        let mut read = SortedMap::new();
        let objects = self.objects(source, root, list, &mut read)?;
        self.files.extend(read);
        let find = |stand_in: &Node| {
            let [kind, namespace, name] = identity(stand_in);
            let is_it = |it: &&Found| it.name == name && kind.split('.').next() == Some(&it.kind);
            let namespace = if namespace.is_empty() { "default" } else { &namespace };
            objects.iter().filter(is_it).find(|it| it.namespace.is_empty() || it.namespace == namespace)
        };
        let mut is_represented = false;
        for stand_in in &was {
            let next = now.extract_if(.., |it| identity(it) == identity(stand_in)).last();
            let Some(found) = find(stand_in) else { continue };
            let (document, at) = match &found.manifest {
                Manifest::Inline(at) => (&mut *root, [&at[..], &found.inner].concat()),
                Manifest::File { field, document } => {
                    let file = self.files.get_mut(field).expect("`objects` has read the file");
                    (&mut file.documents[*document], found.inner.clone())
                }
            };
            if document.follow(&at).and_then(stands_for) != stands_for(stand_in) {
                continue;
            }
            is_represented = true;
            // An empty list keeps the positions of the other entries.
            let nothing = serde_json::json!({ "apiVersion": "v1", "kind": "List", "items": [] });
            let next = next.unwrap_or_else(|| Node::from_json(&nothing));
            if next.to_json() != stand_in.to_json() {
                replace(document, &at, next);
            }
        }
        for stand_in in now.iter().filter(|it| is_represented && find(it).is_none()) {
            let Some(Node { value: Value::List(entries), .. }) = root.follow(list) else { break };
            let end = [list, &[Step::Index(entries.len())]].concat();
            replace(root, &end, Node::from_json(&serde_json::json!({ "manifest": stand_in.to_json() })));
        }
        Ok(())
    }

    /// The name and the changed documents of the file that the field at `path` names. `None` if
    /// the file is to be read from the disk.
    pub fn file(&self, path: &str, name: &str) -> Option<&ManifestFile> {
        // The paths are others if invalid parts of the scenario were removed.
        self.files.get(path).filter(|file| file.name == name).or(self.given.get(name))
    }

    /// An error about a value that a setting put into a manifest names the setting.
    pub fn attribute(&self, error: InputError) -> InputError {
        let is_about = |applied: &&Applied| {
            applied.file == error.file
                && (applied.path.starts_with(&error.path) || error.path.starts_with(&applied.path))
        };
        match self.settings.iter().rev().find(is_about).filter(|_| error.place.is_none() && !error.path.is_empty()) {
            Some(applied) => InputError { file: "--set".to_owned(), path: applied.setting.clone(), ..error },
            None => error,
        }
    }

    /// The object of this name in a list of manifests.
    fn find(
        &mut self,
        source: &Source,
        root: &Node,
        list: &[Step],
        name: &str,
        setting: &str,
    ) -> Result<Found, InputError> {
        let mut read = SortedMap::new();
        let found = choose(self.objects(source, root, list, &mut read)?, list, name, setting)?;
        if let Manifest::File { field, .. } = &found.manifest
            && let Some(file) = read.remove(field)
        {
            self.files.insert(field.clone(), file);
        }
        Ok(found)
    }

    /// All objects in a list of manifests. Adds the files that were read to `read`.
    fn objects(
        &self,
        source: &Source,
        root: &Node,
        list: &[Step],
        read: &mut SortedMap<String, ManifestFile>,
    ) -> Result<Vec<Found>, InputError> {
        let mut objects = Vec::new();
        let Some(Node { value: Value::List(entries), .. }) = root.follow(list) else { return Ok(objects) };
        for (index, entry) in entries.iter().enumerate() {
            let field = |name: &str| [list, &[Step::Index(index), Step::Key(name.to_owned())][..]].concat();
            if let Some(document) = entry.get("manifest") {
                identify(document, &Manifest::Inline(field("manifest")), &mut objects);
            }
            let Some(name) = entry.get("file").and_then(Node::as_str) else { continue };
            let field = shown(&field("file"));
            let file = match self.files.get(&field).filter(|file| file.name == name) {
                Some(file) => file,
                None => &*read.entry(field.clone()).or_insert(self.read(source, name)?),
            };
            for (number, document) in file.documents.iter().enumerate() {
                let place = Manifest::File { field: field.clone(), document: number };
                identify(document, &place, &mut objects);
            }
        }
        Ok(objects)
    }

    fn read(&self, source: &Source, name: &str) -> Result<ManifestFile, InputError> {
        if let Some(file) = self.given.get(name) {
            return Ok(file.clone());
        }
        let Some((shown, path)) = source.beside(name) else {
            return Err(InputError::new(&source.file, None, "", "a shipped scenario can't refer to files".to_owned()));
        };
        let bytes = read_file(&shown, &path)?;
        ManifestFile::parse(name, shown, &bytes)
    }
}

/// `at` is the path of a value of the document, or of the end of one of its lists.
fn replace(document: &mut Node, at: &[Step], value: Node) {
    if at.is_empty() {
        *document = value;
    } else {
        clustersim_manifest::set(document, at, value).expect("the path is in the document");
    }
}

impl Found {
    /// Whether `name` refers to this object, in one of the [`FORMS`].
    fn answers_to(&self, name: &str) -> bool {
        let is_kind = |word: &str| match Kind::from_name(&self.kind) {
            Some(kind) => kind.answers_to(word, &[]),
            None => word.eq_ignore_ascii_case(&self.kind),
        };
        let parts: Vec<&str> = name.split('/').collect();
        parts.last() == Some(&&*self.name)
            && match parts[..] {
                [_] => true,
                [first, _] => is_kind(first) || first == self.namespace,
                [kind, namespace, _] => is_kind(kind) && namespace == self.namespace,
                _ => false,
            }
    }
}

impl fmt::Display for Found {
    /// The shortest name that refers only to this object, as in
    /// [`clustersim_objects::Reference::to`].
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = self.kind.to_lowercase();
        match self.namespace.as_str() {
            "" | "default" => write!(f, "{kind}/{}", self.name),
            namespace => write!(f, "{kind}/{namespace}/{}", self.name),
        }
    }
}

/// The one of the objects in a list that has this name.
fn choose(mut objects: Vec<Found>, list: &[Step], name: &str, setting: &str) -> Result<Found, InputError> {
    let named = |found: &Found| found.answers_to(name);
    let mut matching: Vec<usize> = (0..objects.len()).filter(|&at| named(&objects[at])).collect();
    // As everywhere, a name without a namespace means "default", if that has such an object.
    if matching.len() > 1 {
        let in_default: Vec<usize> =
            matching.iter().copied().filter(|&at| objects[at].namespace == "default").collect();
        if in_default.len() == 1 {
            matching = in_default;
        }
    }
    let fail = |message: String| InputError::new("--set", None, setting, message);
    match matching[..] {
        [only] => Ok(objects.swap_remove(only)),
        [] => {
            let error = fail(format!("{} has no object \"{name}\"", shown(list)));
            let short = objects.iter().map(|found| format!("{}/{}", found.kind.to_lowercase(), found.name));
            let known: Vec<String> = objects.iter().map(ToString::to_string).chain(short).collect();
            let error = error.suggesting(name, known.iter().map(String::as_str));
            if error.suggestion.is_some() {
                return Err(error);
            }
            Err(match objects.is_empty() {
                true => error.expecting(FORMS),
                false => error.expecting(listed(objects.iter().collect())),
            })
        }
        _ => {
            let error = fail(format!("\"{name}\" is the name of {} objects", matching.len()));
            Err(error.expecting(listed(matching.iter().map(|&at| &objects[at]).collect())))
        }
    }
}

/// `one of deployment/web, service/web`
fn listed(objects: Vec<&Found>) -> String {
    let names: Vec<String> = objects.iter().take(MOST_LISTED).map(ToString::to_string).collect();
    match objects.len().saturating_sub(MOST_LISTED) {
        0 => format!("one of {}", names.join(", ")),
        more => format!("one of {} or {more} more", names.join(", ")),
    }
}

/// Splits a path that leads into a manifest: the path of the list, the name of the object, and the
/// path in the object.
fn object_in(steps: &[Step]) -> Option<(&[Step], &str, &[Step])> {
    (1..steps.len()).find_map(|at| match (&steps[at - 1], &steps[at]) {
        (Step::Key(list), Step::Name(name)) if LISTS_OF_MANIFESTS.contains(&list.as_str()) => {
            Some((&steps[..at], name.as_str(), &steps[at + 1..]))
        }
        _ => None,
    })
}

/// Adds the object of a document to `objects`, or all objects of a List.
fn identify(document: &Node, manifest: &Manifest, objects: &mut Vec<Found>) {
    let mut add = |object: &Node, kind: &str, inner: Vec<Step>| {
        let text = |path: &str| object.at(path).and_then(Node::as_str).unwrap_or_default().to_owned();
        let namespace = match Kind::from_name(kind) {
            Some(kind) if !kind.namespaced() => String::new(),
            _ => Some(text("metadata.namespace")).filter(|name| !name.is_empty()).unwrap_or("default".to_owned()),
        };
        let name = text("metadata.name");
        objects.push(Found { kind: kind.to_owned(), namespace, name, manifest: manifest.clone(), inner });
    };
    let kind = document.get("kind").and_then(Node::as_str).unwrap_or_default();
    match (kind.strip_suffix("List"), document.get("items").map(|items| &items.value)) {
        (Some(kind_of_items), Some(Value::List(items))) => {
            for (index, item) in items.iter().enumerate() {
                let kind = item.get("kind").and_then(Node::as_str).unwrap_or(kind_of_items);
                add(item, kind, vec![Step::Key("items".to_owned()), Step::Index(index)]);
            }
        }
        _ => add(document, kind, Vec::new()),
    }
}

/// Sets the value at a path that may have names and `[+]`. Returns the path with indexes instead.
fn set(root: &mut Node, path: &[Step], text: &str) -> Result<Vec<Step>, String> {
    let mut steps = clustersim_manifest::indexed(root, path)?;
    while let Some(at) = steps.iter().position(|step| *step == Step::Index(END)) {
        steps[at] = Step::Index(match root.follow(&steps[..at]) {
            Some(Node { value: Value::List(items), .. }) => items.len(),
            _ => 0,
        });
    }
    let is_either = matches!(steps.last(), Some(Step::Key(key)) if NUMBER_OR_TEXT.contains(&key.as_str()));
    let value = value(text, root.follow(&steps).filter(|_| !is_either));
    clustersim_manifest::set(root, &steps, value).map(|()| steps)
}

/// Keeps each expectation with `within` at its fault when an earlier fault is removed.
fn renumber_faults(root: &mut Node, removed: u64) -> Result<(), String> {
    let expectations = root.get("expectations").map(Node::to_json).unwrap_or_default();
    for (position, expectation) in expectations.as_array().into_iter().flatten().enumerate() {
        let Some(within) = expectation.get("within") else { continue };
        let fault = within["fault"].as_u64().unwrap_or(0);
        if fault == removed {
            return Err(format!("expectations[{position}] counts from this fault: first --set 'expectations=[]'"));
        } else if fault > removed {
            let path = clustersim_manifest::parse_path(&format!("expectations[{position}].within.fault"))?;
            clustersim_manifest::set(root, &path, Node::from_json(&(fault - 1).into()))?;
        }
    }
    Ok(())
}

/// Takes an item out of a list of the scenario. The later ones move up.
fn remove(root: &mut Node, list: &str, index: usize) -> Result<(), String> {
    let mut items = match root.get(list) {
        Some(Node { value: Value::List(items), .. }) => items.clone(),
        _ => Vec::new(),
    };
    if index >= items.len() {
        return Err(format!("\"{list}\" has no item [{index}] to remove"));
    }
    items.remove(index);
    if list == "faults" {
        renumber_faults(root, index as u64)?;
    }
    let place = root.get(list).and_then(|list| list.place);
    clustersim_manifest::set(root, &[Step::Key(list.to_owned())], Node { value: Value::List(items), place })
}

/// Changes an object of an imported cluster, which the scenario has as a text of JSON.
fn set_imported(root: &mut Node, name: &str, path: &[Step], text: &str, setting: &str) -> Result<(), InputError> {
    let fail = |message: String| InputError::new("--set", None, setting, message);
    let list = ["imported", "objects"].map(|key| Step::Key(key.to_owned()));
    let Some(Node { value: Value::List(texts), .. }) = root.follow(&list) else {
        return Err(fail("the scenario has no imported cluster".to_owned()).expecting("workload[KIND/NAME]"));
    };
    let read = |index: usize| Some(Node::from_json(&serde_json::from_str(texts[index].as_str()?).ok()?));
    let objects = |word: &str| {
        let mut objects = Vec::new();
        for index in (0..texts.len()).filter(|index| texts[*index].as_str().is_some_and(|text| text.contains(word))) {
            read(index).iter().for_each(|it| identify(it, &Manifest::Inline(vec![Step::Index(index)]), &mut objects));
        }
        objects
    };
    // Reading all objects takes long, and only an error needs them.
    let likely = objects(&format!("\"{}\"", name.rsplit('/').next().unwrap_or(name)));
    let found = choose(likely, &list, name, setting).or_else(|_| choose(objects(""), &list, name, setting))?;
    let Manifest::Inline(at) = found.manifest else { return Ok(()) };
    let [Step::Index(index)] = at[..] else { return Ok(()) };
    let Some(mut object) = read(index) else { return Ok(()) };

    // A dump may have fields of a newer release, so only the errors that the setting adds count.
    let errors = |object: &Node| {
        let mut errors = Errors::default();
        crate::manifests::objects("--set", object, &Path::default(), &mut errors);
        errors.into_vec()
    };
    let before = errors(&object);
    set(&mut object, path, text).map_err(fail)?;
    if let Some(error) = errors(&object).into_iter().find(|error| !before.contains(error)) {
        return Err(InputError { path: setting.to_owned(), ..error });
    }
    let written = Node::from_json(&without_nulls(object.to_json()).to_string().into());
    clustersim_manifest::set(root, &[&list[..], &at[..]].concat(), written).map_err(fail)
}

/// A manifest without the fields that settings have removed with `null`.
pub fn without_nulls(manifest: serde_json::Value) -> serde_json::Value {
    match manifest {
        serde_json::Value::Object(entries) => {
            entries.into_iter().filter(|(_, it)| !it.is_null()).map(|(key, it)| (key, without_nulls(it))).collect()
        }
        serde_json::Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        other => other,
    }
}

/// The value of a setting. `old` is the value that it replaces.
fn value(text: &str, old: Option<&Node>) -> Node {
    let was_text = old.is_some_and(|node| node.as_str().is_some());
    Node::from_json(&match serde_json::from_str::<serde_json::Value>(text) {
        Ok(serde_json::Value::Number(_) | serde_json::Value::Bool(_)) if was_text => serde_json::Value::from(text),
        Ok(value) => value,
        // A list or a map in the flow style of YAML, as in `zones=[a, b]`.
        Err(_) if !was_text && text.starts_with(['[', '{']) => {
            // YAML takes `{a:b}` for a key without a value, which no user means.
            let is_complete = |value: &serde_json::Value| without_nulls(value.clone()) == *value;
            // As in a scenario file, `on` and `no` are strings. kubectl reads them as booleans.
            let documents = clustersim_manifest::parse("--set", text.as_bytes(), Syntax::Yaml).unwrap_or_default();
            documents.first().map(Node::to_json).filter(is_complete).unwrap_or_else(|| text.into())
        }
        Err(_) => serde_json::Value::from(text),
    })
}

fn shown(steps: &[Step]) -> String {
    Path::of(steps).as_str().to_owned()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::{Node, remove, value};
    use crate::Loaded;

    const SHOP: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: { name: web, namespace: shop }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - { name: log, image: log:1 }
        - { name: web, image: web:1 }
---
apiVersion: v1
kind: Service
metadata: { name: web, namespace: shop }
spec: { selector: { app: web }, ports: [{ port: 80 }] }
";

    const SCENARIO: &str = "\
version: 1
name: settings
duration: 1m
cluster: { nodes: [{ name: small, count: 1 }, { name: large, count: 1 }] }
workload:
  - manifest: { apiVersion: v1, kind: Namespace, metadata: { name: shop } }
  - file: shop.yaml
  - manifest:
      apiVersion: v1
      kind: List
      items:
        - { apiVersion: v1, kind: Pod, metadata: { name: tool }, spec: { containers: [{ name: c, image: 'i:1' }] } }
";

    fn load(sets: &[&str]) -> Result<Loaded, String> {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("shop.yaml"), SHOP).unwrap();
        let file = folder.path().join("settings.yaml");
        fs::write(&file, SCENARIO).unwrap();
        let source = crate::find(file.to_str().unwrap()).unwrap();
        let sets: Vec<String> = sets.iter().map(|&set| set.to_owned()).collect();
        crate::load(&source, &sets).map_err(|errors| errors[0].to_string())
    }

    fn resolved(loaded: &Loaded) -> serde_json::Value {
        serde_json::from_str(&loaded.resolved).unwrap()
    }

    #[test]
    fn a_setting_reaches_into_a_manifest_by_the_name_of_its_object() {
        let loaded = load(&[
            "workload[deployment/web].spec.replicas=8",
            "workload[deployment/shop/web].spec.template.spec.containers[web].image=web:2",
            "workload[deploy/shop/web].spec.template.spec.containers[0].image=log:2",
            "workload[pod/tool].spec.containers[c].image=i:2",
            "cluster.nodes[large].count=5",
        ])
        .unwrap();
        let resolved = resolved(&loaded);
        let deployment = &resolved["workload"][1]["manifest"];
        assert_eq!(deployment["spec"]["replicas"], 8);
        let images = |containers: &serde_json::Value| -> Vec<String> {
            let image = |container: &serde_json::Value| container["image"].as_str().unwrap().to_owned();
            containers.as_array().unwrap().iter().map(image).collect()
        };
        assert_eq!(images(&deployment["spec"]["template"]["spec"]["containers"]), ["log:2", "web:2"]);
        assert_eq!(images(&resolved["workload"][3]["manifest"]["items"][0]["spec"]["containers"]), ["i:2"]);
        assert_eq!(resolved["cluster"]["nodes"][1]["count"], 5);
        assert_eq!(loaded.plan.nodes.len(), 6);
    }

    #[test]
    fn a_list_or_map_is_read_as_in_a_scenario_file() {
        for (text, expected) in [
            (
                "{on: {nodes: [worker-1]}, cpu: 30%}",
                serde_json::json!({ "on": { "nodes": ["worker-1"] }, "cpu": "30%" }),
            ),
            ("[no, y, true, 2]", serde_json::json!(["no", "y", true, 2])),
            ("{a:b}", serde_json::json!("{a:b}")),
            ("[a, b", serde_json::json!("[a, b")),
        ] {
            assert_eq!(value(text, None).to_json(), expected, "{text}");
        }
    }

    #[test]
    fn a_tiny_memory_of_nodes_gets_the_likely_unit() {
        for (memory, meant) in [("500m", "500Mi"), ("16", "16Gi")] {
            let setting = format!("cluster.nodes[0].capacity.memory={memory}");
            let warnings = format!("{:?}", load(&[setting.as_str()]).unwrap().warnings);
            assert!(warnings.contains(&format!("(did you mean {meant}?)")), "{warnings}");
        }
    }

    #[test]
    fn an_expectation_stays_with_its_fault_when_another_is_removed() {
        let scenario = serde_json::json!({ "faults": ["a", "b", "c"], "expectations": [{ "within": { "fault": 1 } }] });
        let without = |index| {
            let mut root = Node::from_json(&scenario);
            remove(&mut root, "faults", index).map(|()| root.to_json()["expectations"][0]["within"]["fault"].as_u64())
        };
        assert_eq!([0, 2].map(without), [Ok(Some(0)), Ok(Some(1))]);
        assert!(without(1).is_err());
    }

    #[test]
    fn settings_apply_in_their_order_and_the_resolved_scenario_has_them() {
        let loaded = load(&["workload[deployment/web].spec.replicas=8", "workload[deploy/web].spec.replicas=3"]);
        let loaded = loaded.unwrap();
        assert_eq!(resolved(&loaded)["workload"][1]["manifest"]["spec"]["replicas"], 3);
        let text = loaded.resolved.clone().into_bytes();
        let again = crate::load(&crate::Source { file: "s.json".to_owned(), text, folder: None }, &[]).unwrap();
        assert_eq!(again.resolved, loaded.resolved);
        assert_eq!(format!("{:?}", again.plan), format!("{:?}", loaded.plan));
    }

    #[test]
    fn unknown_objects_and_fields_are_errors_with_the_nearest_name() {
        for (setting, expected) in [
            ("workload[deployment/wbe].spec.replicas=8", "did you mean \"deployment/web\"?"),
            ("workload[web].spec.replicas=8", "the name of 2 objects (expected one of deployment/shop/web, service/"),
            ("workload[cow].spec.replicas=8", "has no object \"cow\" (expected one of namespace/shop, "),
            ("workload[deploy/web].spec.replicsa=8", "--set: workload[deploy/web].spec.replicsa=8: Kubernetes"),
            ("workload[deploy/web].spec.replicsa=8", "did you mean \"replicas\"?"),
            ("workload[deploy/web].spec.template.spec.containers[wbe].image=i", "did you mean \"web\"?"),
            ("workload[deploy/web].spec.replicas.x=1", "is an integer"),
            ("cluster.nodes[medium].count=5", "\"cluster.nodes\" has no item \"medium\""),
        ] {
            let error = load(&[setting]).map(|_| ()).unwrap_err();
            assert!(error.contains(expected), "{setting}: {error}");
        }
    }
}
