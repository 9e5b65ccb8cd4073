//! Collects the objects of all files of a dump: redacted, and each only once.
//!
//! In a support bundle, a file `KIND-errors.json` marks that kind as incomplete, and the
//! placeholder `***HIDDEN***` is read as the string `hidden`. The pods of `kubectl cluster-info
//! dump` count as incomplete if its output ends in the middle of a log.

use std::sync::Arc;

use clustersim_base::{Set, SortedMap, SortedSet};
use clustersim_kueue::setup::configuration;
use clustersim_manifest::{InputError, Place, Syntax, redact};
use clustersim_objects::Kind;
use clustersim_objects::resource::group_of;
use clustersim_scenario::custom_kinds;
use clustersim_scenario::graph::prometheus::{self, Measurements};
use rayon::prelude::*;
use serde_json::Value;

use super::autoscaling::{self, Clue};
use super::documents::{self, Document, FilePiece, HIDDEN, Split};
use super::files::{self, DumpFile};
use super::notes::ImportNotes;
use super::signs::Signs;
use super::symptoms::messages::{self, Message};
use super::tables::{self, MeasuredUsage};
use super::unused::Unused;
use super::{clean, kinds, times};

/// The data of a larger ConfigMap is always masked. It would slow down each run.
pub const LARGEST_CONFIG: usize = 64 << 10;

/// The most errors of kubectl and stray texts that are noted for one file.
const MOST_MESSAGES: usize = 1000;

const EXPECTED: &str = "the output of kubectl get with -o yaml or -o json; see sim import --help";

/// Identifies an object: `KIND.GROUP`, namespace and name.
type Id = (String, String, String);

/// An object of a dump.
pub struct DumpObject {
    pub file: Arc<str>,
    /// The name of the file in warnings, which `--mask` replaces.
    pub shown_file: Arc<str>,
    pub line: u32,
    /// The kind and the JSON, if the scenario has the object. Text is much smaller than a tree.
    pub kept: Option<(Kind, String)>,
    /// Whether the object has no simulated behaviour.
    pub is_not_modelled: bool,
    /// Whether it is of a custom kind, and has a pod template.
    pub has_pod_template: bool,
    /// The UIDs of its owners, if it is a pod or has a pod template.
    pub owners: Vec<String>,
    pub times: times::Stamps,
    pub signs: Signs,
    pub lease: Option<crate::leases::HeldLease>,
    pub messages: Vec<Message>,
    pub clue: Option<Box<Clue>>,
    pub usage: Vec<MeasuredUsage>,
    /// The JSON with its values, until it is in [`Dump::originals`].
    original: Option<String>,
    resource_version: u64,
    pub uid: String,
}

/// The contents of the files that were read so far.
#[derive(Default)]
pub struct Dump {
    pub items: SortedMap<Id, DumpObject>,
    /// Kinds with an object or with a list of their own, which may be empty.
    pub listed: SortedSet<Kind>,
    /// Kinds that the collector could not read, or collects only in part.
    pub incomplete: SortedSet<Kind>,
    /// The file of each `PodList`.
    pod_lists: Vec<Arc<str>>,
    /// The files that may have had objects and were not read, each with the reason.
    pub skipped: SortedMap<String, Unused>,
    /// The other files that gave nothing, such as logs.
    pub unused: SortedMap<String, Unused>,
    /// The files without objects that are named after a kind, such as a table in `pdb.txt`.
    expected: Vec<(String, Kind)>,
    /// Whether values that may be confidential stay, apart from those of Secrets.
    pub keeps_values: bool,
    /// Whether `sim` has listed the objects itself, in all namespaces.
    pub is_live: bool,
    /// The objects from which the graph is read, with their values and under their own names.
    pub originals: SortedMap<Id, String>,
    pub measurements: Measurements,
    pub usage: Vec<MeasuredUsage>,
    pub notes: ImportNotes,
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

    pub fn add(&mut self, member: &DumpFile) {
        let bytes = match &member.content {
            Ok(bytes) => bytes,
            Err(why) => return self.leave_out(member, *why),
        };
        let (file, of_path): (Arc<str>, _) = (member.name.as_str().into(), kinds::of_path(&member.name));
        // The logs within a dump may have any bytes.
        let text = clustersim_manifest::text(&file, bytes).unwrap_or_else(|_| String::from_utf8_lossy(bytes));
        if let Some(kind) = of_path.filter(|_| file.ends_with("-errors.json") && !file.contains("pods/logs/")) {
            if !kinds::is_important(kind) || ["", "null", "[]", "{}"].contains(&text.trim()) {
                self.unused.insert(member.name.clone(), Unused::NoObjects);
            } else {
                self.incomplete.insert(kind);
                self.notes.add(format!("the collector could not read the kind {kind}"), &file);
            }
            return;
        }
        if prometheus::is_answer(&text) {
            match self.measurements.read(&file, &text) {
                Err(error) if member.is_named => self.errors.push(error),
                Err(_) => self.leave_out(member, Unused::NoObjects),
                Ok(()) => {}
            }
            return;
        }
        let matters = of_path.filter(|kind| kinds::is_important(*kind));
        let has_error = (member.is_at_top || is_data(&file)) && self.note_errors(member, &text, matters);
        if let Some(table) = tables::read(&text) {
            self.usage.extend(table.usage);
            let context = Context { file: &file, implied: None, keeps_values: self.keeps_values };
            return table
                .autoscalers
                .into_iter()
                .filter_map(|object| item(&context, 1, object))
                .for_each(|item| self.insert(item));
        }
        let unused = if is_scenario(&text) && member.is_named {
            let error = InputError::new(&file, None, "", "this is a scenario, not a dump".to_owned());
            return self.errors.push(error.expecting(EXPECTED));
        } else if is_scenario(&text) {
            Some(Unused::Scenario)
        } else if text.trim().is_empty() {
            Some(Unused::Empty)
        } else if text.starts_with("No resources found") && text.lines().count() == 1 {
            self.unused.insert(member.name.clone(), Unused::NoObjects);
            None
        } else if files::may_have_objects(&text)
            || (member.is_named && documents::has_field(&text))
            || text.trim() == "[]"
        {
            self.objects(member, &file, &text, of_path)
        } else {
            Some(Unused::NoObjects)
        };
        if let Some(why) = unused.filter(|_| !has_error) {
            self.leave_out(member, why);
        }
    }

    /// Returns whether kubectl has written an error into the file. The kinds that it names are
    /// incomplete, and so is the kind of the file.
    fn note_errors(&mut self, member: &DumpFile, text: &str, of_path: Option<Kind>) -> bool {
        let messages: SortedSet<&str> = documents::error_messages(text).take(MOST_MESSAGES).collect();
        if !messages.is_empty() {
            self.incomplete.extend(
                messages
                    .iter()
                    .flat_map(|message| kinds::of_error(message))
                    .chain(of_path.or_else(|| kinds::of_file_name(&member.name))),
            );
            self.skipped.insert(member.name.clone(), Unused::ErrorMessage);
        }
        !messages.is_empty()
    }

    /// Reads the documents of a file. Returns why the file is not used, if it is not.
    fn objects(&mut self, member: &DumpFile, file: &Arc<str>, text: &str, of_path: Option<Kind>) -> Option<Unused> {
        if let Some(at) = text.find(HIDDEN) {
            let line = text[..at].matches('\n').count() + 1;
            self.notes
                .add(format!("redacted values ({HIDDEN}) are read as the text \"hidden\""), format!("{file}:{line}"));
        }
        let error = match documents::split(file, text).and_then(|split| self.documents(member, file, of_path, split)) {
            Ok(unused) => return unused,
            Err(error) => error,
        };
        let is_list = of_path.is_none()
            && !file.contains("resources/")
            && (text.contains("\nitems:") || text.contains("\"items\""));
        if member.is_named || (of_path.is_some_and(kinds::is_important) && is_data(file)) || is_list {
            self.errors.push(error);
            return None;
        }
        self.notes.add("these files can't be read and are left out", error);
        Some(Unused::Unparsable)
    }

    fn documents(
        &mut self,
        member: &DumpFile,
        file: &Arc<str>,
        of_path: Option<Kind>,
        split: Split,
    ) -> Result<Option<Unused>, InputError> {
        let Split { documents, cut_log, stray_line } = split;
        // A note may quote a manifest that was never applied.
        if stray_line.is_some() && !member.is_named && !is_data(file) && documents.iter().all(|it| it.items.is_empty())
        {
            return Ok(Some(Unused::Unparsable));
        }
        if let Some(line) = cut_log {
            self.incomplete.insert(Kind::Pod);
            self.notes.add("the dump ends inside a log, so pods may be missing", format!("{file}:{line}"));
        }
        let (mut has_objects, mut others) = (false, Vec::from_iter(stray_line));
        for document in &documents {
            let is_note = || document.items.is_empty() && !documents::has_field(&document.head.text);
            match self.document(file, of_path, document) {
                Ok(true) => has_objects = true,
                Err(error) if !is_note() => return Err(error),
                Ok(false) | Err(_) => others.push(document.head.line),
            }
        }
        for line in others.iter().take(MOST_MESSAGES).filter(|_| has_objects) {
            self.notes.add("text that is no Kubernetes object is left out", format!("{file}:{line}"));
        }
        Ok((!has_objects).then_some(Unused::NoObjects))
    }

    pub fn unused_files(&self) -> Vec<(String, String)> {
        self.unused.iter().map(|(file, why)| (file.clone(), why.to_string())).collect()
    }

    /// Notes a file that gives no objects. It is skipped if it probably should have had some.
    fn leave_out(&mut self, member: &DumpFile, why: Unused) {
        let (name, is_at_top) = (&member.name, member.is_at_top);
        let important = |kind: Option<Kind>| kind.filter(|kind| kinds::is_important(*kind));
        let of_name = || important(kinds::of_file_name(name)).filter(|_| is_at_top);
        let of_path = || important(is_data(name).then(|| kinds::of_path(name)).flatten()).or_else(of_name);
        let (kind, is_suspect) = match why {
            Unused::Empty | Unused::NotAFile => {
                let is_link = why == Unused::NotAFile;
                (of_path(), member.is_named || (is_at_top && (is_link || is_data(name))))
            }
            Unused::Unparsable | Unused::NoObjectsAtFirst => {
                (of_name(), is_at_top && (member.is_named || is_data(name)))
            }
            Unused::NoObjects => {
                self.expected.extend(of_name().map(|kind| (name.clone(), kind)));
                (None, false)
            }
            Unused::ErrorMessage | Unused::NotListed | Unused::Packed | Unused::AfterArchive => (None, true),
            Unused::Scenario | Unused::Note | Unused::Log => (None, false),
        };
        self.incomplete.extend(kind);
        let files = if is_suspect || kind.is_some() { &mut self.skipped } else { &mut self.unused };
        files.insert(name.clone(), why);
    }

    /// Returns whether the document is an object, a list, an error or a report of usage.
    fn document(&mut self, file: &Arc<str>, of_path: Option<Kind>, document: &Document) -> Result<bool, InputError> {
        let mut head = document.head.parse(file)?;
        // The API's own form of an error, as curl saves it.
        if head["kind"] == "Status" && head["status"] == "Failure" {
            let named = kinds::of_error(head["message"].as_str().unwrap_or_default());
            self.incomplete.extend(named.into_iter().chain(of_path));
            self.skipped.insert(file.to_string(), Unused::ErrorMessage);
            return Ok(true);
        }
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
        // Items are cut at line feeds. After a lone carriage return, several are in one piece, or
        // some remain in the head.
        let parse = |piece: &FilePiece| {
            let values = match piece.parse(file)? {
                Value::Array(values) if is_yaml => values,
                value => vec![value],
            };
            Ok(values.into_iter().map(|value| (piece.line, item(&context, piece.line, value))).collect())
        };
        let parsed: Vec<Result<Vec<_>, InputError>> = document.items.par_iter().map(parse).collect();
        let inner = if let Some(Value::Array(inner)) = inner { inner } else { Vec::new() };
        let inner = inner.into_iter().filter(|value| document.items.is_empty() || value.is_object());
        let mut found: Vec<_> = inner.map(|value| (line, item(&context, line, value))).collect();
        for items in parsed {
            found.extend(items?);
        }
        let mut is_known = !head.is_null() || of_path.is_some();
        for found in found {
            match found {
                (_, Some(item)) => {
                    self.insert(item);
                    is_known = true;
                }
                (line, None) if of_items.is_some() || is_known => {
                    self.notes.add("items without a kind or name are left out", format!("{file}:{line}"))
                }
                (_, None) => {}
            }
        }
        Ok(is_known)
    }

    fn insert(&mut self, (id, mut item): (Id, DumpObject)) {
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
        self.originals.extend(item.original.take().map(|text| (id.clone(), text)));
        self.items.insert(id, item);
    }

    /// A file that is named after a kind was its export, unless another file has that kind.
    pub fn check_expected_kinds(&mut self) {
        for (file, kind) in self.expected.drain(..).filter(|(_, kind)| !self.listed.contains(kind)) {
            self.incomplete.insert(kind);
            self.skipped.extend(self.unused.remove(&file).map(|why| (file, why)));
        }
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

fn is_data(file: &str) -> bool {
    [".json", ".yaml", ".yml"].iter().any(|ending| file.trim_end_matches(".gz").ends_with(ending))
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
fn item(context: &Context, line: u32, mut value: Value) -> Option<(Id, DumpObject)> {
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
    let of_karpenter = autoscaling::karpenter_kind(&api_version, &kind_name);
    let of_kueue = kinds::of_kueue(&api_version, &kind_name);
    let kind = of_karpenter.or(of_kueue).or_else(|| kinds::built_in(&api_version, &kind_name));
    let group = kind.map_or(group_of(&api_version), |kind| kind.group());
    let qualified = if group.is_empty() { kind_name.clone() } else { format!("{kind_name}.{group}") };
    let is_ignored =
        group == "metrics.k8s.io" || kind_name == "Event" || (kind.is_some() && kinds::is_derived(&kind_name));
    let clue = Clue::find(&qualified, &value).map(Box::new);
    if value["kind"].is_null() {
        (value["apiVersion"], value["kind"]) = (api_version.as_str().into(), kind_name.as_str().into());
    }
    let has_pod_template = kind.is_none() && !is_ignored && custom_kinds::has_pod_template(&qualified, &value);
    let has_pods = has_pod_template || kind.is_some_and(|kind| kind == Kind::Pod || kind.is_workload());
    let mut owners = Vec::new();
    if has_pods && let Some(references) = value["metadata"]["ownerReferences"].as_array() {
        owners.extend(references.iter().filter_map(|reference| reference["uid"].as_str().map(str::to_owned)));
    }
    let item = DumpObject {
        original: super::calls::original(group, &kind_name, &value, context.keeps_values),
        file: context.file.clone(),
        shown_file: context.file.clone(),
        line,
        is_not_modelled: kind.and_then(Kind::number).is_none()
            && !(is_ignored || of_karpenter.or(of_kueue).is_some() || clue.is_some())
            && !kind.is_some_and(|kind| kind.is_read_by_admission() || kinds::is_of_network(kind)),
        has_pod_template,
        owners,
        times: times::Stamps::read(kind, &value),
        signs: Signs::find(&qualified, &value),
        lease: crate::leases::HeldLease::find(&qualified, &value),
        messages: if kind.is_some() || kind_name == "Event" { messages::read(&kind_name, &value) } else { Vec::new() },
        clue,
        usage: match kind_name.as_str() {
            "PodMetrics" => tables::of_metrics(&value),
            "VerticalPodAutoscaler" => tables::of_recommendation(&value),
            _ => Vec::new(),
        },
        resource_version,
        uid,
        kept: kind.filter(|kind| kinds::is_kept(*kind) || (context.keeps_values && kinds::is_in_charts(*kind))).map(
            |kind| {
                clean::object(kind, &api_version, &mut value);
                let is_small_config = || kind.name() == "ConfigMap" && value.to_string().len() < LARGEST_CONFIG;
                let is_of_kueue = kind.name() == "ConfigMap"
                    && value["data"][configuration::KEY].is_string()
                    && name.starts_with(configuration::CONFIG_MAP);
                if !(is_of_kueue || (context.keeps_values && is_small_config())) {
                    redact::data(&mut value);
                }
                if !context.keeps_values || kind.name() == "Secret" {
                    // The other metrics have names and selectors.
                    if let Some(Value::Array(metrics)) = value.pointer_mut("/status/currentMetrics") {
                        metrics.retain(|metric| metric["type"] == "Resource");
                    }
                    redact::object(&mut value);
                }
                (kind, clustersim_objects::json_text::write(&value))
            },
        ),
    };
    Some(((qualified, namespace, name), item))
}
