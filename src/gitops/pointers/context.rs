//! Chooses the untouched units that the changed objects may need or affect.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_whatif::change::input::Document;
use clustersim_whatif::change::inputs::is_same;
use serde_json::Value;

use super::change::Part;
use super::is_pointer;
use super::substitution::Setting;
use super::unit::{Recipe, Reference, Unit};

/// The kinds that others refer to by name, in their namespace.
const LOCAL: [&str; 5] = ["ConfigMap", "PersistentVolumeClaim", "Secret", "Service", "ServiceAccount"];
/// The kinds that objects of any namespace refer to by name.
const SHARED: [&str; 6] =
    ["IngressClass", "Namespace", "PersistentVolume", "PriorityClass", "RuntimeClass", "StorageClass"];
/// The kinds that act on pods which don't name them.
const RULES: [&str; 5] = ["LimitRange", "Namespace", "NetworkPolicy", "PodDisruptionBudget", "ResourceQuota"];
/// The kinds that act on the pods of all namespaces.
const ADMISSION: [&str; 2] = ["ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"];

#[derive(Default)]
pub struct Context {
    /// The namespaces of the changed objects.
    namespaces: SortedSet<String>,
    /// The namespaces whose rules change.
    ruled: SortedSet<String>,
    changes_admission: bool,
    /// The changed and the removed objects that others can refer to.
    changed: SortedSet<Reference>,
    removed: SortedSet<Reference>,
    /// The words that the change adds to objects. They may be names.
    words: SortedSet<String>,
    /// The classes and labels of nodes that the change begins to ask for: keys and values.
    demands: SortedSet<(String, String)>,
}

impl Context {
    pub fn of(parts: &[Part], kinds: &CustomKinds) -> Context {
        let mut context = Context::default();
        let mut staying = SortedSet::new();
        for part in parts.iter().filter(|part| part.is_changed) {
            let [old, new] = part.sides.clone().map(|mut input| {
                input.documents.retain(|it| !is_pointer(it) && it.text("kind") != "CustomResourceDefinition");
                input.add_stand_ins(kinds);
                SortedMap::from_iter(input.documents.into_iter().map(|it| (Reference::to(&it.node), it)))
            });
            for (reference, document) in
                new.iter().filter(|(key, it)| !old.get(*key).is_some_and(|old| is_same(old, it)))
            {
                context.add(reference);
                let earlier = old.get(reference).map(|it| demands(&it.node.to_json())).unwrap_or_default();
                context.demands.extend(demands(&document.node.to_json()).difference(&earlier).cloned());
                let known = old.get(reference).map(words).unwrap_or_default();
                context.words.extend(words(document).difference(&known).cloned());
            }
            for (reference, document) in old.iter().filter(|(key, _)| !new.contains_key(*key)) {
                context.add(reference);
                context.removed.extend((document.prunes != Some(false)).then(|| reference.clone()));
            }
            staying.extend(new.into_keys());
        }
        context.removed.retain(|it| context.changed.contains(it) && !staying.contains(it));
        context
    }

    fn add(&mut self, object: &Reference) {
        let kind = object.kind.as_str();
        let namespace = if kind == "Namespace" { &object.name } else { &object.namespace };
        if !namespace.is_empty() || Kind::from_name(kind).is_some_and(Kind::namespaced) {
            self.namespaces.insert(or_default(namespace).to_owned());
        }
        if RULES.contains(&kind) {
            self.ruled.insert(or_default(namespace).to_owned());
        }
        if LOCAL.contains(&kind) || SHARED.contains(&kind) {
            self.changed.insert(object.clone());
        }
        self.changes_admission |= ADMISSION.contains(&kind);
    }

    /// A unit that needs a download is taken only if a name or a rule links it to the change.
    pub fn has(&self, unit: &Unit) -> bool {
        if self.changes_admission || self.changed.iter().any(|object| refers_to(unit, object)) {
            return true;
        }
        let is_neighbour = self.namespaces.iter().any(|namespace| is_in(unit, namespace));
        if !unit.is_remote() {
            return is_neighbour || self.is_provider(unit);
        }
        let name = unit.release().map_or(unit.name.rsplit('/').next().unwrap_or_default(), |it| &it.name);
        let is_named = self.words.iter().any(|word| format!("{word}-").starts_with(&format!("{name}-")));
        is_named || self.is_provider(unit) || self.ruled.iter().any(|namespace| is_in(unit, namespace))
    }

    /// Whether it has a shared object that the change begins to name, or an admission policy.
    fn is_provider(&self, unit: &Unit) -> bool {
        let files =
            unit.files.iter().filter(|(_, file)| SHARED.iter().chain(&ADMISSION).any(|kind| file.has_name(kind)));
        let is_needed = |object: &Value| {
            let kind = object.text("kind");
            ADMISSION.contains(&kind) || (SHARED.contains(&kind) && self.words.contains(object.text("metadata.name")))
        };
        !self.words.is_empty() && files.flat_map(|(_, file)| file.documents()).any(is_needed)
    }

    /// Whether a unit is the first with one of the demands. It shows that the cluster meets it.
    pub fn takes_as_witness(&mut self, unit: &Unit) -> bool {
        let open = self.demands.len();
        if !unit.is_remote() {
            for (_, file) in unit.files.iter() {
                self.demands.retain(|demand| {
                    !file.has_name(&demand.0) || !file.documents().iter().any(|it| demands(it).contains(demand))
                });
            }
        }
        self.demands.len() < open
    }

    pub fn removed_and_named_by(&self, unit: &Unit) -> Option<String> {
        self.removed.iter().find(|object| refers_to(unit, object)).map(|it| format!("the {} {}", it.kind, it.name))
    }
}

fn or_default(namespace: &str) -> &str {
    if namespace.is_empty() { "default" } else { namespace }
}

fn refers_to(unit: &Unit, Reference { kind, namespace, name }: &Reference) -> bool {
    match kind.as_str() {
        "Namespace" => is_in(unit, name),
        "Service" if unit.mentions(&format!("{name}.{namespace}")) => true,
        kind => unit.mentions(name) && (SHARED.contains(&kind) || is_in(unit, or_default(namespace))),
    }
}

/// Whether a unit may have objects in a namespace.
fn is_in(unit: &Unit, namespace: &str) -> bool {
    if !unit.documents().is_empty() {
        let is_it = |it: &Document| match it.text("kind") {
            "Namespace" => it.text("metadata.name") == namespace,
            kind => {
                or_default(it.text("metadata.namespace")) == namespace
                    && Kind::from_name(kind).is_none_or(Kind::namespaced)
            }
        };
        return unit.documents().iter().any(is_it);
    } else if let Recipe::Manifests { fields, .. } = &unit.order.recipe
        && fields.has("namespace")
    {
        return fields["namespace"] == namespace;
    }
    let is_it = |it: &Value| {
        let own = it.text(if it["kind"] == "Namespace" { "metadata.name" } else { "metadata.namespace" });
        own == namespace || it["namespace"] == namespace
    };
    let mut files = unit.files.iter().map(|(_, file)| file).filter(|file| file.has_name(namespace));
    let is_variable = unit
        .order
        .variables
        .iter()
        .flat_map(|it| it.values.values())
        .any(|it| *it == Setting::Plain(namespace.to_owned()));
    let names_none =
        || unit.order.namespace.is_none() && !unit.files.iter().any(|(_, file)| file.has_name("namespace"));
    unit.order.namespace.as_deref() == Some(namespace)
        || is_variable
        || (namespace == "default" && names_none())
        || files.any(|file| file.parsed().is_none_or(|all| all.iter().any(is_it)))
}

fn demands(value: &Value) -> SortedSet<(String, String)> {
    let classes = value.pairs("").into_iter().filter(|(key, _)| key.ends_with("ClassName"));
    let mut all: SortedSet<_> =
        classes.chain(value.pairs("nodeSelector")).map(|(key, it)| (key.to_owned(), it.plain(""))).collect();
    // An older cluster may still serve a removed version.
    if value.text("apiVersion").contains("beta") && Kind::from_name(value.text("kind")).is_some() {
        all.insert((value.plain("kind"), value.plain("apiVersion")));
    }
    all.extend(value.pairs("").into_iter().map(|(_, field)| field).chain(value.list("")).flat_map(demands));
    all
}

fn words(document: &Document) -> SortedSet<String> {
    let text = document.node.to_json_text();
    let names = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-.".contains(letter));
    names.flat_map(|name| name.split('.').chain([name])).map(str::to_owned).collect()
}
