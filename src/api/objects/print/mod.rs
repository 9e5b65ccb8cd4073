//! Formats objects like kubectl: the cells of tables and the pages of `describe`.
//!
//! In a real cluster, the API server creates the cells (kubernetes
//! `pkg/printers/internalversion/printers.go`), and kubectl writes the pages. Each kind has its
//! [`Printer`] in its own file. This module has the parts that several printers use.
//!
//! Printers read objects as JSON, so they also work for objects of real clusters. An absent field
//! reads as its zero value ([`look`]).

pub mod age;
pub mod generic;
pub mod go_sort;
pub mod look;
pub mod page;
pub mod workload;

pub use age::Instant;
use age::since;
use clustersim_base::{Map, SortedSet};
use look::Look;
pub use page::Page;
use serde_json::Value;

use super::kinds::{CustomKinds, Kind};
use super::resource::group_of;

/// Formats the objects of a kind.
#[derive(Clone, Copy)]
pub struct Printer {
    /// The headers of the table. A leading `+` marks a column that only `-o wide` shows. The first
    /// column is the name, except for events.
    pub columns: &'static [&'static str],
    /// The cells of an object in all columns.
    pub cells: fn(&Value, &World) -> Vec<String>,
    pub describe: fn(&Value, &World, &mut Page),
}

impl Printer {
    /// A table with name and age, and a page with all fields.
    pub const PLAIN: Printer = Printer {
        columns: &["Name", "Age"],
        cells: |object, world| vec![name(object), age(object, world)],
        describe: generic::any,
    };

    /// For kinds that have no columns of their own in the upstream server. The table shows the
    /// creation timestamp as it is stored.
    pub const CREATED: Printer = Printer {
        columns: &["Name", "Created At"],
        cells: |object, _| vec![name(object), object.plain("metadata.creationTimestamp")],
        describe: generic::any,
    };
}

/// The objects of a cluster at one point in time.
pub struct World {
    /// In the order of the server: by the bytes of `namespace/name`.
    objects: Vec<Value>,
    /// Their positions, by the name of their kind.
    by_kind: Map<String, Vec<usize>>,
    /// The kinds of custom resources that are defined or that an object has.
    custom: CustomKinds,
    pub now: Instant,
}

impl World {
    /// Replaces lists by their items. Removes `managedFields`, which kubectl hides.
    pub fn new(objects: Vec<Value>, now: Instant) -> World {
        let mut all = Vec::with_capacity(objects.len());
        for object in objects {
            flatten(object, &mut all);
        }
        for object in &mut all {
            if let Some(meta) = object.get_mut("metadata").and_then(Value::as_object_mut) {
                meta.remove("managedFields");
            }
        }
        all.sort_by_cached_key(key);
        // The input may contain several lists with the same object.
        let mut seen = SortedSet::new();
        all.retain(|object| seen.insert((object.plain("apiVersion"), object.plain("kind"), key(object))));
        let mut custom = CustomKinds::default();
        all.iter().for_each(|object| custom.define(object));
        let mut by_kind: Map<String, Vec<usize>> = Map::default();
        for (position, object) in all.iter().enumerate() {
            by_kind.entry(object.text("kind").to_owned()).or_default().push(position);
            custom.find(object.text("apiVersion"), object.text("kind"));
        }
        World { objects: all, by_kind, custom, now }
    }

    /// The kinds of custom resources that are defined or that an object has.
    pub fn custom_kinds(&self) -> impl Iterator<Item = Kind> {
        self.custom.all()
    }

    /// The short names that a CustomResourceDefinition gives a kind.
    pub fn short_names(&self, kind: Kind) -> &[String] {
        self.custom.short_names(kind)
    }

    /// All objects of a kind, in order.
    pub fn of(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        let is_of_kind = move |object: &&Value| {
            object.text("kind") == kind.name() && group_of(object.text("apiVersion")) == kind.group()
        };
        self.objects.iter().filter(is_of_kind)
    }

    /// All objects whose `kind` has this name. If `namespace` is empty, of all namespaces.
    pub fn kind<'w>(&'w self, kind: &'w str, namespace: &'w str) -> impl Iterator<Item = &'w Value> {
        let here = move |object: &&Value| namespace.is_empty() || object.text("metadata.namespace") == namespace;
        self.by_kind.get(kind).into_iter().flatten().map(|position| &self.objects[*position]).filter(here)
    }

    /// The object with this kind and name. `namespace` must be empty for kinds without namespaces.
    pub fn named<'w>(&'w self, kind: &'w str, namespace: &'w str, name: &str) -> Option<&'w Value> {
        self.kind(kind, namespace).find(|object| object.text("metadata.name") == name)
    }
}

fn flatten(object: Value, all: &mut Vec<Value>) {
    let is_list = object.text("kind").ends_with("List") && object.at("items").is_array();
    match object {
        Value::Object(mut fields) if is_list => {
            if let Some(Value::Array(items)) = fields.remove("items") {
                items.into_iter().for_each(|item| flatten(item, all));
            }
        }
        object => all.push(object),
    }
}

fn key(object: &Value) -> String {
    match object.text("metadata.namespace") {
        "" => object.plain("metadata.name"),
        namespace => format!("{namespace}/{}", object.text("metadata.name")),
    }
}

/// The age of an object as most tables show it.
pub fn age(object: &Value, world: &World) -> String {
    since(object.at("metadata.creationTimestamp"), world.now, "<unknown>").into_owned()
}

pub fn name(object: &Value) -> String {
    object.text("metadata.name").to_owned()
}

/// The first three items, and the number of the others.
pub fn three_and_more(items: &[String]) -> String {
    const SHOWN: usize = 3;
    if items.len() <= SHOWN {
        return items.join(",");
    }
    format!("{} + {} more...", items[..SHOWN].join(","), items.len() - SHOWN)
}
