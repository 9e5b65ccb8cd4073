//! Chooses the untouched units that the changed objects may need or affect.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::custom_kinds::{CustomKinds, CustomReference, Row};
use clustersim_whatif::change::input::Document;
use clustersim_whatif::change::inputs::is_same;
use serde_json::Value;

use super::change::Part;
use super::is_pointer;
use super::substitution::Setting;
use super::unit::{Reference, Unit};

/// The kinds that others refer to by name, in their namespace.
const LOCAL: [&str; 5] = ["ConfigMap", "PersistentVolumeClaim", "Secret", "Service", "ServiceAccount"];
/// The kinds that objects of any namespace refer to by name.
const SHARED: [&str; 6] =
    ["IngressClass", "Namespace", "PersistentVolume", "PriorityClass", "RuntimeClass", "StorageClass"];
/// The custom kinds that the `refers` of rows name across namespaces.
const SHARED_CUSTOM: [&str; 8] = [
    "ClusterAnalysisTemplate",
    "ClusterIssuer",
    "ClusterSecretStore",
    "ClusterTriggerAuthentication",
    "Gateway",
    "HTTPProxy",
    "ImageRepository",
    "Middleware",
];
const GRANT: &str = "ReferenceGrant";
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
    /// The custom objects that the changed ones refer to.
    referred: SortedSet<CustomReference>,
    /// The classes, labels of nodes and custom objects that the change begins to ask for.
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
                let earlier = old.get(reference).map(|it| all_demands(&it.node.to_json(), kinds)).unwrap_or_default();
                let object = document.node.to_json();
                context.add_references(&object, kinds);
                context.demands.extend(all_demands(&object, kinds).difference(&earlier).cloned());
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

    fn add_references(&mut self, object: &Value, kinds: &CustomKinds) {
        self.referred.extend(row_of(object, kinds).and_then(|row| row.refers(object).ok()).unwrap_or_default());
        let backends = object.list("spec.rules").iter().flat_map(|rule| rule.list("backendRefs"));
        let certificates = object.list("spec.listeners").iter().flat_map(|it| it.list("tls.certificateRefs"));
        let of_traefik = object.list("spec.routes").iter().flat_map(|route| route.list("services"));
        let targets = backends.chain(certificates).chain(of_traefik).filter(|target| target.has("namespace"));
        self.namespaces.extend(targets.map(|target| target.plain("namespace")));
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
        if LOCAL.contains(&kind) || SHARED.contains(&kind) || SHARED_CUSTOM.contains(&kind) || kind == GRANT {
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
        let files = unit
            .files
            .iter()
            .filter(|(_, file)| SHARED.iter().chain(&ADMISSION).chain(&SHARED_CUSTOM).any(|kind| file.has_name(kind)));
        let is_needed = |object: &Value| {
            let kind = object.text("kind");
            // The namespace may come from a kustomization, and a name of Traefik begins with it.
            let is_it =
                |it: &CustomReference| kind.ends_with(&it.kind) && it.name.contains(object.text("metadata.name"));
            self.referred.iter().any(is_it)
                || ADMISSION.contains(&kind)
                || (SHARED.contains(&kind) && self.words.contains(object.text("metadata.name")))
        };
        !(self.words.is_empty() && self.referred.is_empty())
            && files.flat_map(|(_, file)| file.documents()).any(is_needed)
    }

    /// Whether a unit is the first with one of the demands. It shows that the cluster meets it.
    pub fn takes_as_witness(&mut self, unit: &Unit, kinds: &CustomKinds) -> bool {
        let open = self.demands.len();
        if !unit.is_remote() {
            for (_, file) in unit.files.iter() {
                let may_have = |(key, value): &(String, String)| {
                    file.has_name(key) || (!value.is_empty() && file.text.contains(value))
                };
                if self.demands.iter().any(may_have) {
                    let mut met: SortedSet<_> = file.documents().iter().flat_map(|it| all_demands(it, kinds)).collect();
                    met.extend(file.documents().iter().map(|it| (it.plain("kind"), String::new())));
                    self.demands.retain(|demand| !met.contains(demand));
                }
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
    let has_routes = || ["backendRefs", "certificateRefs", "IngressRoute"].iter().any(|word| unit.mentions(word));
    match kind.as_str() {
        "Namespace" => is_in(unit, name),
        "Service" if unit.mentions(&format!("{name}.{namespace}")) => true,
        GRANT => unit.mentions(namespace) && has_routes(),
        "Service" if unit.mentions(name) && unit.mentions(namespace) && has_routes() => true,
        kind if SHARED_CUSTOM.contains(&kind) => unit.mentions(name) || unit.mentions(&format!("{namespace}-{name}")),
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
    } else if let Some(own) = unit.order.recipe.namespace().filter(|own| !own.is_empty() && !own.contains('$')) {
        return own == namespace;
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

fn row_of<'k>(object: &Value, kinds: &'k CustomKinds) -> Option<&'k Row> {
    kinds.row(&format!("{}.{}", object.text("kind"), object.text("apiVersion").split_once('/')?.0))
}

/// The [`demands`] of an object, its encrypted values, and its references with and without a name.
fn all_demands(object: &Value, kinds: &CustomKinds) -> SortedSet<(String, String)> {
    let mut all = demands(object);
    let Some(row) = row_of(object, kinds) else { return all };
    for CustomReference { kind, name, .. } in row.refers(object).unwrap_or_default() {
        all.extend([(kind.clone(), String::new()), (kind, name)]);
    }
    all.extend(row.sealed(object).unwrap_or_default().into_iter().map(|sealed| (object.plain("kind"), sealed.value)));
    all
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
