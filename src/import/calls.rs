//! Finds the graph of a dump. It needs the values that the import removes, and the routes that a
//! scenario does not keep, so the objects with those are read a second time.

use std::cell::RefCell;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::kinds::CustomKinds;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::graph::{Application, Extent, Graph, has_entries, prometheus};
use clustersim_simulator::engine::plan::symptom::{Symptom, Trouble};
use rayon::prelude::*;
use serde_json::Value;

use super::dump::{Dump, LARGEST_CONFIG};
use super::mask::Mask;
use super::state::ImportState;

/// The JSON of an object with its values, if the graph needs more of it than the scenario has.
pub fn original(group: &str, kind: &str, object: &Value, keeps_values: bool) -> Option<String> {
    let is_built_in = |it: &Kind| it.group() == group;
    let is_read = match Kind::from_name(kind).filter(is_built_in) {
        Some(_) if keeps_values => false,
        Some(kind) => {
            kind.is_workload() || ["Pod", "Service", "ConfigMap", "Ingress", "IngressClass"].contains(&kind.name())
        }
        None => has_entries(group, kind),
    };
    // A workload that has an owner is represented by that, or by its pods.
    let is_owned = ["ReplicaSet", "Job"].contains(&kind) && object["metadata"]["ownerReferences"].is_array();
    (is_read && !is_owned).then_some(())?;
    let parts = ["apiVersion", "kind", "spec", "data"].into_iter().filter_map(|it| Some((it, object.get(it)?)));
    let meta = ["name", "namespace", "labels", "ownerReferences"].map(|it| (it, &object["metadata"][it]));
    let annotations = kind.starts_with("Ingress").then(|| ("annotations", &object["metadata"]["annotations"]));
    let meta = meta.into_iter().chain(annotations).filter(|(_, it)| !it.is_null());
    let meta: Value = meta.map(|(name, it)| (name, it.clone())).collect();
    let text = serde_json::to_string(&SortedMap::from_iter(parts.chain([("metadata", &meta)]))).ok();
    text.filter(|text| kind != "ConfigMap" || text.len() < LARGEST_CONFIG)
}

fn parse(text: &str) -> Option<Object> {
    let mut value: Value = serde_json::from_str(text).ok()?;
    let (version, name) =
        (value["apiVersion"].as_str().unwrap_or_default().to_owned(), value["kind"].as_str()?.to_owned());
    let built_in = super::kinds::built_in(&version, &name);
    built_in.into_iter().for_each(|kind| super::clean::object(kind, &version, &mut value));
    Object::from_json_as(built_in.or_else(|| CustomKinds::default().find(&version, &name))?, value).ok()
}

pub fn graph(dump: &Dump, state: &mut ImportState, mask: Option<&mut Mask>) -> Graph {
    let mask = RefCell::new(mask);
    let word = |text: &str| mask.borrow_mut().as_mut().map_or_else(|| text.to_owned(), |mask| mask.text(text));
    let in_scenario = |key: &Key| state.top(Key::new(key.kind(), &word(key.namespace()), &word(key.name())));
    let (pods, others): (Vec<_>, Vec<_>) = dump.originals.iter().partition(|(id, _)| id.0 == "Pod");
    let mut objects: Vec<Object> = others.par_iter().filter_map(|(_, text)| parse(text)).collect();
    let workloads = objects.iter().filter(|it| it.pod_spec().is_some());
    let mut covered: SortedSet<Key> = workloads.filter_map(|it| in_scenario(&it.key())).collect();
    // One pod stands for a workload that the dump lacks.
    for ((_, namespace, name), text) in pods {
        let is_first = in_scenario(&Key::pod(if namespace.is_empty() { "default" } else { namespace }, name))
            .is_some_and(|workload| covered.insert(workload));
        objects.extend(is_first.then(|| parse(text)).flatten().map(|mut pod| {
            pod.meta_mut().owner_references = Default::default();
            pod
        }));
    }
    for object in objects.iter_mut().filter(|it| it.meta().namespace.is_empty() && it.kind().namespaced()) {
        object.meta_mut().namespace = "default".into();
    }
    let application = Application::new(&mut state.objects.values().filter(|_| dump.keeps_values).chain(&objects));
    let mut graph = Graph::default().completed(&application);
    let unmatched = graph.measure(&dump.measurements, &application);
    let mut symptoms = Vec::new();
    for (caller, mut address) in application.dead_addresses(&graph, Extent::of_dump(&state.knowledge), &word) {
        let Some(caller) = in_scenario(&caller) else { continue };
        address.full_quota =
            full_quota(state, caller.namespace()).filter(|_| address.ports.is_empty() && address.meant.is_none());
        symptoms.push(Symptom::new(&caller, Trouble::Address(address)));
    }
    let graph = graph.renamed(&mut |key| in_scenario(key), &word);
    state.knowledge.symptoms.extend(symptoms);
    unmatched.iter().for_each(|name| state.notes.add(prometheus::UNMATCHED, word(name)));
    graph
}

/// The ResourceQuota of a namespace that allows no further Service.
fn full_quota(state: &ImportState, namespace: &str) -> Option<String> {
    let mut quotas = state.objects.values().filter_map(Object::as_resource_quota);
    let full = quotas.find(|quota| {
        let is_used_up =
            |name: &&str| quota.status.hard.get(*name).is_some_and(|most| quota.status.used.get(*name) >= Some(most));
        *quota.meta.namespace == *namespace && ["services", "count/services"].iter().any(is_used_up)
    });
    full.map(|quota| quota.meta.name.to_string())
}

/// The lines of the summary.
pub fn summary(graph: &Graph, verbose: bool) -> Vec<String> {
    let uncalled = graph.uncalled(verbose).map(|names| format!("Services without a known caller: {names}"));
    (!graph.is_empty()).then(|| format!("Graph: {}", graph.size())).into_iter().chain(uncalled).collect()
}
