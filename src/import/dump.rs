//! Collects the objects of all files of a dump: redacted, and each only once.

use std::sync::Arc;

use clustersim_base::{Set, SortedMap, SortedSet};
use clustersim_manifest::{InputError, Place, Syntax};
use clustersim_objects::Kind;
use clustersim_objects::resource::group_of;
use rayon::prelude::*;
use serde_json::Value;

use super::documents::{self, Document, HIDDEN, Piece};
use super::files::Member;
use super::notes::Notes;
use super::signs::Signs;
use super::tables::{self, Usage};
use super::{clean, kinds, redact, times};

/// The data of a larger ConfigMap is always masked. It would slow down each run.
const LARGEST_CONFIG: usize = 64 << 10;

/// Identifies an object: `KIND.GROUP`, namespace and name.
type Id = (String, String, String);

/// An object of a dump.
pub struct Item {
    pub file: Arc<str>,
    pub line: u32,
    /// The kind and the JSON, if the scenario has the object. Text is much smaller than a tree.
    pub kept: Option<(Kind, String)>,
    /// Whether the object has no simulated behaviour.
    pub is_not_modelled: bool,
    pub has_pod_template: bool,
    pub times: times::Stamps,
    pub signs: Signs,
    pub usage: Vec<Usage>,
    resource_version: u64,
    uid: String,
}

/// The contents of the files that were read so far.
#[derive(Default)]
pub struct Dump {
    pub items: SortedMap<Id, Item>,
    /// Kinds with an object or with a list of their own, which may be empty.
    pub listed: SortedSet<Kind>,
    /// Kinds that the collector could not read, or collects only in part.
    pub incomplete: SortedSet<Kind>,
    /// The file of each `PodList`.
    pod_lists: Vec<Arc<str>>,
    /// The files that may have had objects and were not read, each with the reason.
    pub skipped: SortedMap<String, String>,
    /// Whether values that may be confidential stay, apart from those of Secrets.
    keeps_values: bool,
    pub usage: Vec<Usage>,
    pub notes: Notes,
    pub errors: Vec<InputError>,
}

/// What the items of a list have in common.
struct Context<'a> {
    file: &'a Arc<str>,
    /// The API version and kind of items without their own.
    implied: Option<(&'a str, &'a str)>,
    keeps_values: bool,
}

impl Dump {
    pub fn new(keeps_values: bool) -> Dump {
        Dump { keeps_values, ..Dump::default() }
    }

    pub fn add(&mut self, member: &Member) {
        let (file, of_path): (Arc<str>, _) = (member.name.as_str().into(), kinds::of_path(&member.name));
        // The logs within a dump may have any bytes.
        let text =
            clustersim_manifest::text(&file, &member.bytes).unwrap_or_else(|_| String::from_utf8_lossy(&member.bytes));
        if let Some(kind) = of_path.filter(|_| file.ends_with("-errors.json") && !file.contains("pods/logs/")) {
            if kinds::is_important(kind) && !["", "null", "[]", "{}"].contains(&text.trim()) {
                self.incomplete.insert(kind);
                self.notes.add("the collector could not read these kinds", format!("{kind} ({file})"));
            }
            return;
        }
        if let Some(table) = tables::read(&text) {
            self.usage.extend(table.usage);
            let context = Context { file: &file, implied: None, keeps_values: self.keeps_values };
            return table
                .autoscalers
                .into_iter()
                .filter_map(|object| item(&context, 1, object))
                .for_each(|item| self.insert(item));
        }
        let has_objects =
            ["apiVersion", "\"metadata\"", "\"items\"", "\"podRef\""].iter().any(|word| text.contains(word));
        let matters = of_path.is_some_and(kinds::is_important);
        let is_data = [".json", ".yaml", ".yml"].iter().any(|ending| file.ends_with(ending));
        if (member.is_at_top || (matters && is_data)) && documents::has_error_message(&text) {
            self.incomplete.extend(of_path.filter(|_| matters));
            self.skip(&file, "it has an error message, so objects may be missing");
        }
        if is_scenario(&text) && !member.is_named || !(has_objects || member.is_named || text.trim() == "[]") {
            let is_empty = text.trim().is_empty() && is_data;
            if is_empty && matters {
                self.incomplete.extend(of_path);
            }
            if is_empty && (matters || member.is_at_top) {
                self.skip(&file, "it is empty");
            }
            return;
        }
        if let Some(at) = text.find(HIDDEN) {
            let line = text[..at].matches('\n').count() + 1;
            self.notes
                .add(format!("redacted values ({HIDDEN}) are read as the text \"hidden\""), format!("{file}:{line}"));
        }
        let read = documents::split(&file, &text).and_then(|(documents, cut_log)| {
            if let Some(place) = cut_log {
                self.incomplete.insert(Kind::Pod);
                self.notes.add("the dump ends inside a log, so pods may be missing", format!("{file}:{}", place.line));
            }
            documents.iter().try_fold(false, |any, document| Ok(self.document(&file, of_path, document)? || any))
        });
        let is_list = || {
            of_path.is_none()
                && !file.contains("resources/")
                && (text.contains("\nitems:") || text.contains("\"items\""))
        };
        match read {
            Ok(false) if member.is_named => {
                let what = if is_scenario(&text) {
                    "this is a scenario, not a dump"
                } else {
                    "the file has no Kubernetes objects"
                };
                let error = InputError::new(&file, None, "", what.to_owned());
                self.errors
                    .push(error.expecting("the output of kubectl get with -o yaml or -o json; see sim import --help"));
            }
            Ok(false) if is_data && member.is_at_top => self.notes.add("these files have no Kubernetes objects", &file),
            Ok(_) => {}
            Err(error) if member.is_named || (matters && is_data) || is_list() => self.errors.push(error),
            Err(error) => {
                if is_data && member.is_at_top {
                    self.skipped.insert(file.to_string(), "it can't be parsed".to_owned());
                }
                self.notes.add("these files can't be read and are left out", error);
            }
        }
    }

    fn skip(&mut self, file: &str, why: &str) {
        self.skipped.insert(file.to_owned(), why.to_owned());
        self.notes.add("these files are not read in full", format!("{file} ({why})"));
    }

    /// Returns whether the document is an object, a list or a report of usage.
    fn document(&mut self, file: &Arc<str>, of_path: Option<Kind>, document: &Document) -> Result<bool, InputError> {
        let mut head = document.head.parse(file)?;
        let (line, is_yaml) = (document.head.line, document.head.syntax == Syntax::Yaml);
        let mut context = Context {
            file,
            implied: of_path.map(|kind| (kind.api_version(), kind.name())),
            keeps_values: self.keeps_values,
        };
        let inner = if head.is_array() { Some(head.take()) } else { head.get_mut("items").map(Value::take) };
        if inner.is_none() && document.items.is_empty() {
            let usage = tables::of_summary(&head);
            let is_usage = !usage.is_empty();
            self.usage.extend(usage);
            // The file of a single object has the object's name, so only its folder counts.
            let of_path = file.rsplit_once('/').and_then(|(folder, _)| kinds::of_path(folder));
            context.implied = of_path.map(|kind| (kind.api_version(), kind.name()));
            // An Insights archive has only the pods of some namespaces.
            if of_path == Some(Kind::Pod) && file.contains("config/pod/") {
                self.incomplete.insert(Kind::Pod);
            }
            return Ok(item(&context, line, head).map(|item| self.insert(item)).is_some() || is_usage);
        }
        let of_items = head["kind"].as_str().and_then(|kind| kind.strip_suffix("List"));
        let api_version = head["apiVersion"].as_str().unwrap_or_default();
        match of_items {
            None if is_yaml && !api_version.is_empty() => {
                let place = Place { line: document.items.last().map_or(line, |last| last.line), column: 1 };
                return Err(documents::truncated(
                    file,
                    place,
                    "the list ends with this item, before its \"kind: List\"",
                ));
            }
            Some("") => {}
            Some(kind) => {
                context.implied = Some((api_version, kind));
                self.pod_lists.extend((kind == "Pod").then(|| file.clone()));
                self.listed.extend(kinds::built_in(api_version, kind));
            }
            None => self.listed.extend(of_path),
        }
        let parse = |piece: &Piece| {
            let mut value = piece.parse(file)?;
            let value = value.get_mut(0).filter(|_| is_yaml).map(Value::take).unwrap_or(value);
            Ok((piece.line, item(&context, piece.line, value)))
        };
        let parsed: Vec<Result<_, InputError>> = match inner {
            Some(Value::Array(inner)) if document.items.is_empty() => {
                inner.into_iter().map(|value| Ok((line, item(&context, line, value)))).collect()
            }
            _ => document.items.par_iter().map(parse).collect(),
        };
        let mut is_known = !head.is_null() || of_path.is_some();
        for result in parsed {
            match result? {
                (_, Some(item)) => {
                    self.insert(item);
                    is_known = true;
                }
                (line, None) if of_items.is_some() => {
                    self.notes.add("items without a kind or name are left out", format!("{file}:{line}"))
                }
                (_, None) => {}
            }
        }
        Ok(is_known)
    }

    fn insert(&mut self, (id, item): (Id, Item)) {
        self.listed.extend(item.kept.as_ref().map(|(kind, _)| *kind));
        if let Some(other) = self.items.get(&id) {
            if other.uid != item.uid && item.kept.is_some() && !other.uid.is_empty() && !item.uid.is_empty() {
                self.notes.add(
                    "different objects have the same name, and only the newer one is kept",
                    format!("{}:{}", item.file, item.line),
                );
            }
            if other.resource_version >= item.resource_version {
                return;
            }
        }
        self.items.insert(id, item);
    }

    /// Recognizes `kubectl cluster-info dump` without `-A`. It lists pods and
    /// ReplicationControllers for at most two namespaces, and each cluster has at least three.
    pub fn check_namespaces(&mut self) {
        if let [file] | [file, _] = &self.pod_lists[..]
            && self.listed.contains(&Kind::ReplicationController)
            && !self.listed.contains(&Kind::StatefulSet)
            && self.items.keys().filter(|id| id.0 == "Pod").map(|id| &id.1).collect::<Set<_>>().len() <= 2
        {
            self.incomplete.insert(Kind::Pod);
            self.notes.add("the dump has only some namespaces; use kubectl cluster-info dump -A", file);
        }
    }

    /// Removes the pods that the collector of a support bundle started. They are in folders beside
    /// `cluster-resources`, and not in its lists.
    pub fn remove_collectors(&mut self) {
        let roots: Set<&str> =
            self.items.values().filter_map(|item| Some(item.file.split_once("cluster-resources/")?.0)).collect();
        let roots: Vec<String> = roots.into_iter().map(str::to_owned).collect();
        self.items.retain(|(kind, _, name), item| {
            kind != "Pod" || !roots.iter().any(|root| *item.file == format!("{root}{name}/{name}.json"))
        });
    }
}

/// Whether a text is a scenario. It has a `version`, and no `apiVersion` or `items` at the top.
pub fn is_scenario(text: &str) -> bool {
    let has = |key: &str| text.starts_with(key) || text.contains(&format!("\n{key}"));
    if !text.trim_start().starts_with('{') {
        return (has("version:") || has("cluster:")) && !has("apiVersion:") && !has("items:");
    }
    let keys = || serde_json::from_str::<SortedMap<String, serde::de::IgnoredAny>>(text);
    text.contains("\"duration\"") && keys().is_ok_and(|keys| keys.contains_key("duration"))
}

/// `None` if the value is no Kubernetes object.
fn item(context: &Context, line: u32, mut value: Value) -> Option<(Id, Item)> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let meta = &value["metadata"];
    let (namespace, name, uid) = (text(&meta["namespace"]), text(&meta["name"]), text(&meta["uid"]));
    let resource_version = text(&meta["resourceVersion"]).parse().unwrap_or(0);
    // Until Kubernetes 1.19, each object had its URL, which ends in `RESOURCE/NAME`.
    let of_link = || {
        let kind = kinds::of_path(meta["selfLink"].as_str()?.rsplit('/').nth(1)?)?;
        Some((kind.api_version(), kind.name()))
    };
    let (api_version, kind_name) = match text(&value["kind"]) {
        kind if kind.is_empty() => {
            context.implied.or_else(of_link).map(|(version, kind)| (version.to_owned(), kind.to_owned()))?
        }
        kind => (text(&value["apiVersion"]), kind),
    };
    if name.is_empty() {
        return None;
    }
    let kind = kinds::built_in(&api_version, &kind_name);
    let group = kind.map_or(group_of(&api_version), |kind| kind.group());
    let qualified = if group.is_empty() { kind_name.clone() } else { format!("{kind_name}.{group}") };
    let is_ignored =
        group == "metrics.k8s.io" || kind_name == "Event" || (kind.is_some() && kinds::is_derived(&kind_name));
    let item = Item {
        file: context.file.clone(),
        line,
        is_not_modelled: kind.and_then(Kind::number).is_none()
            && !is_ignored
            && !kind.is_some_and(kinds::is_read_by_admission),
        has_pod_template: value["spec"]["template"]["spec"]["containers"].is_array(),
        times: times::Stamps::of(kind, &value),
        signs: Signs::of(&qualified, &value),
        usage: if kind_name == "PodMetrics" { tables::of_metrics(&value) } else { Vec::new() },
        resource_version,
        uid,
        kept: kind.filter(|kind| kinds::is_kept(*kind) || (context.keeps_values && kinds::is_in_charts(*kind))).map(
            |kind| {
                clean::object(kind, &api_version, &mut value);
                let is_small_config = || kind.name() == "ConfigMap" && value.to_string().len() < LARGEST_CONFIG;
                if !(context.keeps_values && is_small_config()) {
                    redact::data(&mut value);
                }
                if !context.keeps_values || kind.name() == "Secret" {
                    redact::object(kind, &mut value);
                }
                (kind, serde_json::to_string(&value).expect("a tree of JSON can be written"))
            },
        ),
    };
    Some(((qualified, namespace, name), item))
}
