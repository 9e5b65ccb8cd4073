//! One row of the table, and the file of rows.

use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_manifest::{InputError, Node, Syntax, short};
use clustersim_objects::Kind;
use clustersim_objects::cel::template::Template;
use clustersim_objects::print::look::{Look, strings};
use serde_json::Value;

use super::{Rows, changed_paths};

const FIELDS: [&str; 18] = [
    "kinds",
    "source",
    "passes",
    "unknown",
    "refers",
    "sealed",
    "doubts",
    "reads",
    "ignores",
    "follows",
    "gives",
    "creates",
    "needs",
    "restartsWith",
    "mayBeRemoved",
    "lacksPods",
    "onlyRestoresPods",
    "assumes",
];

/// What a change of a field means for a verdict.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FieldClass {
    /// The expressions of the row give its effect.
    Read,
    WithoutEffect,
    /// `--since` does with it what Flux or Argo CD do.
    Followed,
    /// The controller only passes it on to the user's program or its clients.
    Passed,
    Unknown,
}

const CLASSES: [(&str, FieldClass); 5] = [
    ("follows", FieldClass::Followed),
    ("reads", FieldClass::Read),
    ("ignores", FieldClass::WithoutEffect),
    ("passes", FieldClass::Passed),
    ("unknown", FieldClass::Unknown),
];

pub struct Row {
    /// The pages that it was compared with, as `OWNER/REPOSITORY/PATH`.
    pub sources: Vec<String>,
    pub(super) classes: SortedMap<String, FieldClass>,
    gives: Template,
    creates: Template,
    needs: Template,
    refers: Template,
    sealed: Template,
    doubts: Template,
    restarts_with: Template,
    /// Whether its removal takes no more away than its stand-ins.
    pub may_be_removed: bool,
    lacks_pods: Template,
    /// Whether its controller does no more after an eviction than a built-in workload would.
    pub only_restores_pods: bool,
    /// What a verdict about its pods rests on. `{}` stands for the names of the workloads.
    pub assumes: Option<String>,
}

/// An object that a custom object creates or needs.
pub struct Named {
    pub kind: Kind,
    pub namespace: String,
    pub name: String,
    /// A key or a port of it.
    pub entry: Option<String>,
}

/// A custom object that another object needs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CustomReference {
    /// It has no group.
    pub kind: String,
    /// `None` if an object of any namespace will do.
    pub namespace: Option<String>,
    pub name: String,
}

impl CustomReference {
    pub fn is(&self, kind: &str, namespace: &str, name: &str) -> bool {
        // Traefik also takes names of this form.
        if let Some(joined) = self.name.strip_suffix("@kubernetescrd") {
            return self.kind == kind && joined == format!("{namespace}-{name}");
        }
        self.kind == kind && self.name == name && self.namespace.as_ref().is_none_or(|own| own == namespace)
    }
}

/// An encrypted value, which can be decrypted only where it was encrypted for.
pub struct Sealed {
    pub value: String,
    pub scope: String,
}

/// Projects name a kind without namespaces like `ClusterIssuer`.
pub(super) fn is_cluster_wide(kind: &str) -> bool {
    kind.strip_prefix("Cluster").is_some_and(|rest| rest.starts_with(char::is_uppercase))
}

impl Row {
    pub fn is_pointer(&self) -> bool {
        self.classes.values().any(|class| *class == FieldClass::Followed)
    }

    pub fn gives(&self, object: &Value) -> Result<Vec<Value>, String> {
        let all = self.gives.fill(&[&crate::without_nulls(object.clone())])?.list("").to_vec();
        let is_manifest = |it: &Value| {
            let is_map = |path| it.at(path).is_object() || it.at(path).is_null();
            Kind::from_name(it.text("kind")).is_some() && is_map("metadata") && is_map("metadata.annotations")
        };
        if all.iter().all(is_manifest) { Ok(all) } else { Err("it gives no manifest of a built-in kind".to_owned()) }
    }

    /// Whether the object runs pods that [`Row::gives`] does not describe.
    pub fn lacks_pods(&self, object: &Value) -> bool {
        !matches!(self.lacks_pods.fill(&[&crate::without_nulls(object.clone())]), Ok(Value::Null | Value::Bool(false)))
    }

    /// Whether the object may run pods, with stand-ins or without.
    pub fn runs_pods(&self, object: &Value) -> bool {
        let is_workload = |given: &Value| Kind::from_name(given.text("kind")).is_some_and(Kind::is_workload);
        self.lacks_pods(object) || self.gives(object).map_or(self.assumes.is_some(), |all| all.iter().any(is_workload))
    }

    /// The objects that come to exist, and whose content is not known.
    pub fn creates(&self, object: &Value) -> Result<Vec<Named>, String> {
        named(&self.creates, object)
    }

    pub fn needs(&self, object: &Value) -> Result<Vec<Named>, String> {
        named(&self.needs, object)
    }

    pub fn refers(&self, object: &Value) -> Result<Vec<CustomReference>, String> {
        let mut all = Vec::new();
        for item in self.refers.fill(&[&crate::without_nulls(object.clone())])?.list("") {
            let [kind, name] = ["kind", "name"].map(|field| item.plain(field));
            let namespace = item["namespace"].as_str().unwrap_or(object.text("metadata.namespace"));
            let namespace = (!is_cluster_wide(&kind) && !name.contains('@')).then(|| namespace.to_owned());
            if !name.is_empty() {
                all.push(CustomReference { kind, namespace, name });
            }
        }
        Ok(all)
    }

    pub fn sealed(&self, object: &Value) -> Result<Vec<Sealed>, String> {
        let all = self.sealed.fill(&[&crate::without_nulls(object.clone())])?;
        Ok(all.list("").iter().map(|item| Sealed { value: item.plain("value"), scope: item.plain("scope") }).collect())
    }

    /// Why the controller may refuse `new`, or do harm with it. `old` is null for a new object.
    pub fn doubts(&self, old: &Value, new: &Value) -> Result<Vec<String>, String> {
        let [old, new] = [if old.is_null() { new } else { old }, new].map(|it| crate::without_nulls(it.clone()));
        Ok(strings(self.doubts.fill(&[&new, &old])?.list("")))
    }

    /// The class of the longest listed path that is this one or lies above it.
    pub fn class_of(&self, path: &str) -> Option<FieldClass> {
        let mut above = std::iter::successors(Some(path), |path| Some(path.rsplit_once('.')?.0));
        above.find_map(|path| self.classes.get(path).copied())
    }

    /// Whether a controller restarts a workload when this ConfigMap or Secret of it changes.
    pub fn restarts_with(&self, workload: &Value, changed: &Value) -> bool {
        self.restarts_with.fill(&[workload, changed]) == Ok(Value::Bool(true))
    }

    /// The changed fields outside of the metadata whose effect the row does not give.
    pub fn unlisted_changes(&self, old: &Value, new: &Value, is_followed: bool) -> SortedSet<String> {
        let mut paths = SortedSet::new();
        changed_paths("", old, new, &mut paths);
        paths.retain(|path| match self.class_of(path) {
            Some(FieldClass::Read | FieldClass::WithoutEffect) => false,
            Some(FieldClass::Followed) => !is_followed,
            Some(FieldClass::Passed | FieldClass::Unknown) => true,
            // An empty map has come or gone, such as `helm: {}`.
            None if is_followed
                && self.is_pointer()
                && self.classes.keys().any(|it| it.starts_with(&format!("{path}."))) =>
            {
                false
            }
            None => !["apiVersion", "kind", "metadata", "status"].contains(&path.split('.').next().unwrap_or(path)),
        });
        paths
    }
}

fn named(template: &Template, object: &Value) -> Result<Vec<Named>, String> {
    let mut all = Vec::new();
    for item in template.fill(&[&crate::without_nulls(object.clone())])?.list("") {
        let kind = Kind::from_name(item.text("kind")).ok_or("it names no built-in kind")?;
        let namespace = item["namespace"].as_str().unwrap_or(object.text("metadata.namespace"));
        let namespace = if kind.namespaced() { namespace.to_owned() } else { String::new() };
        if !item.text("name").is_empty() {
            all.push(Named {
                kind,
                namespace,
                name: item.plain("name"),
                entry: item.has("entry").then(|| item.plain("entry")),
            });
        }
    }
    Ok(all)
}

pub(super) fn read(file: &str, text: &[u8]) -> Result<Rows, InputError> {
    let mut rows = Rows::new();
    for root in clustersim_manifest::parse(file, text, Syntax::of(file, text))? {
        check_fields(file, "", &root, &["version", "rows"])?;
        if let Some(version) = root.get("version").filter(|version| version.to_json() != 1) {
            return Err(InputError::new(file, version.place, "version", "is not known".to_owned()).expecting("1"));
        }
        let Some(clustersim_manifest::Value::List(written)) = root.get("rows").map(|it| &it.value) else {
            return Err(InputError::new(file, root.place, "rows", "is no list".to_owned()));
        };
        for (index, node) in written.iter().enumerate() {
            let (kinds, row) = read_row(file, &format!("rows[{index}]"), node)?;
            let row = Arc::new(row);
            rows.extend(kinds.into_iter().map(|kind| (kind, Arc::clone(&row))));
        }
    }
    Ok(rows)
}

fn read_row(file: &str, path: &str, node: &Node) -> Result<(Vec<String>, Row), InputError> {
    check_fields(file, path, node, &FIELDS)?;
    let json = node.to_json();
    let wrong = |field: &str, message: String| {
        InputError::new(file, node.get(field).unwrap_or(node).place, &format!("{path}.{field}"), message)
    };
    let texts = |field: &str| {
        let list = serde_json::from_value::<Option<Vec<String>>>(json[field].clone());
        list.map(Option::unwrap_or_default).map_err(|_| wrong(field, "is no list of texts".to_owned()))
    };
    let template = |field: &str, given| Template::new(&json[field], given).map_err(|why| wrong(field, why));
    let list = |field: &str, given| match json[field] {
        Value::Array(_) | Value::Null => template(field, given),
        _ => Err(wrong(field, "is no list".to_owned())),
    };
    let kinds = texts("kinds")?;
    if kinds.is_empty() || kinds.iter().any(|kind| !kind.contains('.') || !kind.starts_with(char::is_uppercase)) {
        return Err(wrong("kinds", "names no kinds".to_owned()).expecting("KIND.GROUP, as in [Queue.example.com]"));
    }
    let mut classes = SortedMap::new();
    for (field, class) in CLASSES {
        classes.extend(texts(field)?.into_iter().map(|path| (path, class)));
    }
    let row = Row {
        sources: texts("source")?,
        classes,
        refers: list("refers", 1)?,
        sealed: list("sealed", 1)?,
        doubts: list("doubts", 2)?,
        gives: list("gives", 1)?,
        creates: list("creates", 1)?,
        needs: list("needs", 1)?,
        restarts_with: template("restartsWith", 2)?,
        may_be_removed: json.flag("mayBeRemoved"),
        lacks_pods: template("lacksPods", 1)?,
        only_restores_pods: json.flag("onlyRestoresPods"),
        assumes: serde_json::from_value(json["assumes"].clone())
            .map_err(|_| wrong("assumes", "is no text".to_owned()))?,
    };
    Ok((kinds, row))
}

fn check_fields(file: &str, path: &str, node: &Node, known: &[&str]) -> Result<(), InputError> {
    let expected = format!("the fields {}", known.join(", "));
    let clustersim_manifest::Value::Map(entries) = &node.value else {
        return Err(InputError::new(file, node.place, path, format!("is {}", node.type_name())).expecting(expected));
    };
    let Some(entry) = entries.iter().find(|entry| !known.contains(&entry.key.as_str())) else { return Ok(()) };
    let error = InputError::new(file, entry.key_place, path, format!("has no field \"{}\"", short(&entry.key)));
    Err(error.suggesting(&entry.key, known.iter().copied()).expecting(expected))
}
