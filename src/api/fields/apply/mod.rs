//! Server-side apply, and the record of who owns which field (`metadata.managedFields`).
//!
//! An apply owns the fields that it lists. It conflicts if it changes a field of another manager,
//! and it removes the fields that it listed before, unless another manager owns them too. An update
//! takes the fields that it changes, and never conflicts.
//!
//! Each entry has the paths of its own API version. So the documents are converted to that version
//! before they are compared (structured-merge-diff `merge/update.go`).

mod abandoned;
mod document;
mod managers;
mod scale;
mod set;
mod shape;

use std::borrow::Cow;

use clustersim_base::{Order, SortedMap};
pub use managers::differ_only_in_times;
pub use scale::{lend_to_scale, take_from_scale};
use serde_json::{Map, Value};

use self::document::{Difference, compare};
use self::managers::Entry;
use self::set::Set;
use self::shape::{Form, Shape};
use crate::Schema;

/// The annotation in which `kubectl apply` keeps the manifest.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// `TotalAnnotationSizeLimitB` (apimachinery `api/validation/objectmeta.go`).
const MAX_ANNOTATION_BYTES: usize = 256 << 10;

/// The fields of `metadata` that no manager owns.
const UNOWNED: [&str; 8] =
    ["name", "namespace", "creationTimestamp", "selfLink", "uid", "generation", "managedFields", "resourceVersion"];

/// The API versions of a custom kind.
pub trait Versions {
    /// `None` if the kind no longer has this version.
    fn schema(&self, api_version: &str) -> Option<&Schema>;

    fn convert(&self, document: &Value, api_version: &str) -> Value;
}

/// The manager of a write, and the resource that it writes to.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub schema: &'a Schema,
    pub is_custom: bool,
    pub api_version: &'a str,
    /// `None` if a field has the same path in each version.
    pub versions: Option<&'a dyn Versions>,
    /// Empty for the object itself.
    pub subresource: &'a str,
    /// The paths that this resource does not write, such as `status` for the object itself.
    pub ignored: &'a [&'a [&'a str]],
    pub manager: &'a str,
    /// RFC 3339 in UTC, in whole seconds.
    pub now: &'a str,
}

/// Why an apply has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The configuration does not fit the schema. Each text begins with a path.
    Mismatch(Vec<String>),
    /// Sorted by owner.
    Conflicts(Vec<Conflict>),
    /// A manager has written in this API version, which the kind no longer has.
    VersionGone(String),
}

/// The fields of one owner that an apply would change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// For example `"kubectl-edit" using apps/v1`.
    pub owner: String,
    pub paths: Vec<String>,
}

/// Records a creation (`live` is `None`), an update or a patch in the `managedFields` of `new`.
///
/// Valid entries in `new` replace those of `live`, and `[]` or `[{}]` removes them. An existing
/// object without entries gets none until its first apply. While an entry has a version that is
/// gone, the entries of `live` stay as they are.
pub fn update(request: &Request, live: Option<&Value>, new: &mut Value) {
    let mut entries = Vec::new();
    let mut is_cleared = false;
    if request.subresource.is_empty() {
        is_cleared = new["metadata"]["managedFields"].as_array().is_some_and(|sent| match &sent[..] {
            [only] => only.as_object().is_some_and(|entry| entry.values().all(|it| it.is_null() || it == "")),
            all => all.is_empty(),
        });
        entries = managers::read(new);
    }
    if let Some(live) = live.filter(|_| entries.is_empty() && !is_cleared) {
        entries = managers::read(live);
    }
    match live {
        _ if request.gone_version(&entries).is_some() => entries = live.map(managers::read).unwrap_or_default(),
        None => request.record_update(&mut entries, &request.empty(new), new),
        Some(live) if !entries.is_empty() => request.record_update(&mut entries, live, new),
        Some(_) => {}
    }
    managers::write(new, entries);
}

/// Merges the apply configuration of a MutatingAdmissionPolicy into a document. It has no manager,
/// and can't replace an atomic value, which would remove what others have put there.
pub fn mutate(schema: &Schema, document: &mut Value, config: &Value) -> Result<(), String> {
    let shape = Shape::of(schema);
    let mut errors = Vec::new();
    shape.check(config, "", &mut errors);
    if !errors.is_empty() {
        return Err(format!("failed to convert patch object to typed object: {}", errors.join(", ")));
    }
    find_atomics(shape, config, "", &mut errors);
    if !errors.is_empty() {
        let paths = errors.join(", ");
        return Err(format!("invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {paths}"));
    }
    document::merge(shape, document, config);
    Ok(())
}

fn find_atomics(shape: Shape, value: &Value, path: &str, found: &mut Vec<String>) {
    match (shape.form(value), value) {
        (Form::Whole, Value::Array(_) | Value::Object(_)) => found.push(path.to_owned()),
        (Form::Fields, Value::Object(fields)) => {
            for (name, value) in fields {
                find_atomics(shape.field(name), value, &format!("{path}.{name}"), found);
            }
        }
        (Form::Elements, Value::Array(elements)) => {
            for (number, element) in elements.iter().enumerate() {
                find_atomics(shape.element(), element, &format!("{path}[{number}]"), found);
            }
        }
        (Form::Whole | Form::Fields | Form::Elements, _) => {}
    }
}

/// Returns the object after an apply of `config`, with its `managedFields` but without new
/// defaults. `live` is `None` if the object does not exist.
pub fn apply(request: &Request, live: Option<&Value>, config: &Value, force: bool) -> Result<Value, Error> {
    let shape = Shape::of(request.schema);
    let mut errors = Vec::new();
    shape.check(config, "", &mut errors);
    if !errors.is_empty() {
        return Err(Error::Mismatch(errors));
    }
    let nothing = Value::Object(Map::new());
    let mut entries = live.map(managers::read).unwrap_or_default();
    if let Some(api_version) = request.gone_version(&entries) {
        return Err(Error::VersionGone(api_version));
    }
    if let Some(live) = live.filter(|_| entries.is_empty()) {
        Request { manager: "before-first-apply", ..*request }.record_update(&mut entries, &request.empty(live), live);
    }
    let live = live.unwrap_or(&nothing);
    request.follow_schema(&mut entries);

    let mut own = request.entry(false, document::paths(shape, config));
    request.drop_ignored(&mut own.fields);
    let previous = managers::take(&mut entries, &own);
    let mut new = live.clone();
    document::merge(shape, &mut new, config);
    if let Some(previous) = &previous {
        new = request.without_abandoned(new, previous, entries.iter().chain([&own]));
    }
    let differences = request.differences(&entries, live, &new);
    if !force {
        request.refuse_conflicts(&mut entries, live, &differences)?;
    }
    request.dispossess(&mut entries, &differences);
    if new == *live {
        own.time = previous.and_then(|previous| previous.time);
    }
    drop_unowned(&mut own.fields);
    entries.push(own);
    managers::write(&mut new, entries);
    if request.is_kubectl() {
        renew_last_applied(&mut new, config);
    }
    Ok(new)
}

/// Gives the manager the fields that have no owner, if the document has `managedFields`.
pub fn adopt(request: &Request, document: &mut Value) {
    let mut entries = managers::read(document);
    if entries.is_empty() {
        return;
    }
    let mut own =
        request.entry(true, request.difference(request.api_version, &request.empty(document), document).written);
    drop_unowned(&mut own.fields);
    for entry in &entries {
        own.fields.subtract(&entry.fields);
    }
    if let Some(previous) = managers::take(&mut entries, &own) {
        own.fields.add(&previous.fields);
    }
    entries.push(own);
    managers::write(document, entries);
}

/// The differences of two documents, by API version.
type Differences = SortedMap<String, Difference>;

impl Request<'_> {
    fn entry(&self, is_update: bool, fields: Set) -> Entry {
        Entry {
            manager: self.manager.to_owned(),
            is_update,
            api_version: self.api_version.to_owned(),
            subresource: self.subresource.to_owned(),
            time: Some(self.now.to_owned()),
            fields,
        }
    }

    /// Whether the manager is `kubectl apply --server-side`, which may follow a client-side apply.
    fn is_kubectl(&self) -> bool {
        self.manager == "kubectl"
    }

    /// The object with which a new one is compared.
    fn empty(&self, new: &Value) -> Value {
        if self.is_custom { Value::Object(Map::new()) } else { Shape::of(self.schema).zero(new) }
    }

    /// The version in which the paths of an entry are read.
    fn version_of<'e>(&'e self, entry: &'e Entry) -> &'e str {
        if self.versions.is_some() { &entry.api_version } else { self.api_version }
    }

    /// The first version of an entry that the kind no longer has.
    fn gone_version(&self, entries: &[Entry]) -> Option<String> {
        let versions = self.versions?;
        entries.iter().map(|entry| &entry.api_version).find(|version| versions.schema(version).is_none()).cloned()
    }

    fn shape_in(&self, api_version: &str) -> Shape<'_> {
        let other = self.versions.filter(|_| api_version != self.api_version);
        Shape::of(other.and_then(|versions| versions.schema(api_version)).unwrap_or(self.schema))
    }

    fn converted<'d>(&self, document: &'d Value, api_version: &str) -> Cow<'d, Value> {
        match self.versions.zip(document["apiVersion"].as_str()) {
            Some((versions, own)) if own != api_version => Cow::Owned(versions.convert(document, api_version)),
            Some(_) | None => Cow::Borrowed(document),
        }
    }

    fn follow_schema(&self, entries: &mut [Entry]) {
        for entry in entries {
            self.shape_in(self.version_of(entry)).shorten(&mut entry.fields);
        }
    }

    fn drop_ignored(&self, set: &mut Set) {
        self.ignored.iter().for_each(|path| set.cut(path));
    }

    fn difference(&self, api_version: &str, old: &Value, new: &Value) -> Difference {
        let shape = self.shape_in(api_version);
        let [old, new] = [old, new].map(|document| self.converted(document, api_version));
        let mut difference = compare(shape, Some(&old), Some(&new));
        for set in [&mut difference.written, &mut difference.removed] {
            set.is_member = false;
            self.drop_ignored(set);
        }
        difference
    }

    /// Compares in the version of the request, and in that of each entry.
    fn differences(&self, entries: &[Entry], old: &Value, new: &Value) -> Differences {
        let mut all = Differences::new();
        for version in entries.iter().map(|entry| self.version_of(entry)).chain([self.api_version]) {
            if !all.contains_key(version) {
                all.insert(version.to_owned(), self.difference(version, old, new));
            }
        }
        all
    }

    /// Takes changed and removed fields from their owners.
    fn dispossess(&self, entries: &mut [Entry], differences: &Differences) {
        for entry in entries {
            let difference = &differences[self.version_of(entry)];
            entry.fields.subtract(&difference.written);
            entry.fields.subtract(&difference.removed);
        }
    }

    fn record_update(&self, entries: &mut Vec<Entry>, old: &Value, new: &Value) {
        self.follow_schema(entries);
        let mut differences = self.differences(entries, old, new);
        self.dispossess(entries, &differences);
        let written = differences.remove(self.api_version).map(|difference| difference.written);
        let mut own = self.entry(true, written.unwrap_or_default());
        drop_unowned(&mut own.fields);
        if !own.fields.is_empty() {
            if let Some(previous) = managers::take(entries, &own) {
                own.fields.add(&previous.fields);
            }
            entries.push(own);
        }
        managers::limit_updates(entries);
    }

    fn refuse_conflicts(&self, others: &mut [Entry], live: &Value, differences: &Differences) -> Result<(), Error> {
        let inherited = self.last_applied_fields(live).unwrap_or_default();
        others.order_by(|one, other| {
            let [one, other] = [one, other].map(|it| (&it.manager, it.is_update, it.subresource.is_empty()));
            one.cmp(&other)
        });
        let mut conflicts = Vec::new();
        for entry in others.iter() {
            let mut contested = differences[self.version_of(entry)].written.intersection(&entry.fields);
            contested.subtract(&inherited);
            if !contested.is_empty() {
                conflicts.push(Conflict { owner: entry.owner(), paths: contested.paths() });
            }
        }
        if conflicts.is_empty() { Ok(()) } else { Err(Error::Conflicts(conflicts)) }
    }

    /// The fields that still have the values of the last client-side apply. kubectl may take them.
    fn last_applied_fields(&self, live: &Value) -> Option<Set> {
        let text = live["metadata"]["annotations"][LAST_APPLIED].as_str().filter(|_| self.is_kubectl())?;
        let last = serde_json::from_str(text).ok().filter(|last: &Value| last["apiVersion"] == self.api_version)?;
        let shape = Shape::of(self.schema);
        let (mut fields, changed) = (document::paths(shape, &last), compare(shape, Some(&last), Some(live)));
        fields.subtract(&changed.written);
        fields.subtract(&changed.removed);
        Some(fields)
    }
}

fn drop_unowned(fields: &mut Set) {
    ["apiVersion", "kind", "metadata"].iter().for_each(|name| fields.release(name));
    UNOWNED.iter().for_each(|name| fields.cut(&["metadata", name]));
}

/// Keeps the annotation of client-side apply current, so that a user can return to it.
fn renew_last_applied(new: &mut Value, config: &Value) {
    let Some(Value::Object(annotations)) = new.pointer_mut("/metadata/annotations") else { return };
    if annotations.get(LAST_APPLIED).is_none_or(|text| text == "") {
        return;
    }
    let mut config = config.clone();
    if let Some(Value::Object(own)) = config.pointer_mut("/metadata/annotations") {
        own.remove(LAST_APPLIED);
    }
    annotations.insert(LAST_APPLIED.to_owned(), format!("{config}\n").into());
    let bytes = annotations.iter().map(|(name, text)| name.len() + text.as_str().map_or(0, str::len));
    if bytes.sum::<usize>() > MAX_ANNOTATION_BYTES {
        annotations.remove(LAST_APPLIED);
    }
}

#[cfg(test)]
mod tests;
