//! Selectors that match no pod and ports that no container has, each with the nearest name that
//! exists. `sim check` warns about them, and `sim explain` names them as causes.

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::int_or_string::IntOrString;
use clustersim_objects::service::selects;
use clustersim_objects::{Labels, Object, Reference, Service};

use super::{nearest, suggestion};

/// The distinct labels of pods, by namespace.
pub type PodLabels<'o> = SortedMap<&'o str, Vec<&'o Labels>>;

/// The labels of the pods that these objects are or create.
pub fn pod_labels<'o>(objects: impl Iterator<Item = &'o Object>) -> PodLabels<'o> {
    let mut pods: PodLabels = SortedMap::new();
    for object in objects {
        let Some(labels) = object.pod_labels() else { continue };
        let known = pods.entry(&object.meta().namespace).or_default();
        // Many pods have the same labels, and those of a group follow each other.
        if !known.iter().rev().take(100).any(|other| *other == labels) {
            known.push(labels);
        }
    }
    pods
}

/// Says what a selector without matches looks for, and what comes near: `app=shp (did you mean
/// app=shop?)`, `app=web (pods with these labels are in the namespace prod)`.
pub fn wanted(selector: &Labels, namespace: &str, pods: &PodLabels) -> String {
    let pairs = |labels: &Labels| labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>();
    let wanted = pairs(selector);
    let mut elsewhere = pods.iter().filter(|(other, _)| **other != namespace);
    let matching = elsewhere.find(|(_, pods)| pods.iter().any(|labels| selects(selector, labels)));
    let here = pods.get(namespace).map_or(&[][..], Vec::as_slice);
    let known: SortedSet<String> = here.iter().flat_map(|labels| pairs(labels)).collect();
    let missing = wanted.iter().find(|pair| !known.contains(*pair));
    let near = missing.and_then(|pair| nearest(pair, known.iter().map(String::as_str)));
    let has_near_value = |other: &&String| {
        let values = missing.and_then(|pair| pair.split_once('=')).zip(other.split_once('='));
        values.is_some_and(|((_, wrong), (_, value))| nearest(wrong, [value]).is_some())
    };
    let near = near.or_else(|| known.iter().find(has_near_value).cloned());
    let hint = match (near, matching) {
        (_, Some((namespace, _))) => format!(" (pods with these labels are in the namespace {namespace})"),
        (Some(near), None) => format!(" (did you mean {near}?)"),
        (None, None) => String::new(),
    };
    format!("{}{hint}", wanted.join(","))
}

/// A target port of a Service that none of its pods has.
pub struct MissingPort {
    /// Whether the Service gives a name. A container may listen on a number that it doesn't list.
    pub is_named: bool,
    words: String,
}

impl std::fmt::Display for MissingPort {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.words)
    }
}

/// The first target port of a Service that none of its pods has: `no container of deployment/web
/// has a port named htpp (did you mean http?)`. Containers need not list a port by number, so a
/// number counts only if they list others.
pub fn missing_port<'o>(service: &Service, objects: impl Iterator<Item = &'o Object>) -> Option<MissingPort> {
    let selector = &service.spec.selector;
    let is_behind = |object: &&Object| {
        object.meta().namespace == service.meta.namespace
            && object.pod_labels().is_some_and(|labels| selects(selector, labels))
    };
    let behind: Vec<&Object> = objects.filter(is_behind).collect();
    let of = Reference::to(&behind.first()?.key());
    let ports: Vec<(String, String)> = behind
        .iter()
        .filter_map(|object| object.pod_spec())
        .flat_map(|spec| spec.containers.iter().chain(&spec.init_containers))
        .flat_map(|container| &container.ports)
        .map(|port| (port.name.to_string(), port.container_port.to_string()))
        .collect();
    service.spec.ports.iter().find_map(|port| match port.target_port.as_ref()? {
        IntOrString::String(name) => {
            let known = || ports.iter().map(|(name, _)| name.as_str()).filter(|name| !name.is_empty());
            let hint = suggestion(name, known());
            (!known().any(|known| *name == *known)).then(|| MissingPort {
                is_named: true,
                words: format!("no container of {of} has a port named {name}{hint}"),
            })
        }
        IntOrString::Int(number) => {
            let number = number.to_string();
            let known: SortedSet<&str> = ports.iter().map(|(_, number)| number.as_str()).collect();
            (!known.is_empty() && !known.contains(number.as_str())).then(|| {
                let known: Vec<&str> = known.into_iter().collect();
                let words = format!("no container of {of} lists the port {number}, only {}", known.join(", "));
                MissingPort { is_named: false, words }
            })
        }
    })
}
