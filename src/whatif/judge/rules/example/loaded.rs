//! Turns an example into an [`Edit`]. The experiment is only loaded. Its steps are then applied to
//! a map of objects, in which each manifest replaces its object and each rollout succeeds at once.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Revision, SortedMap, SortedSet, stable_hash};
use clustersim_manifest::{Node, Syntax};
use clustersim_objects::imported::{LAST_APPLIED, REDACTED};
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_scenario::Source;
use clustersim_scenario::custom_kinds::CustomKinds;
use clustersim_simulator::engine::plan::Action;
use serde_json::{Value, json};

use super::{Delivery, Dump, Example};
use crate::change::Change;
use crate::change::experiment::{Experiment, Manifests, Question};
use crate::change::input::{Document, Input};
use crate::change::sync::{Application, Handling, Manager, Replacement};
use crate::judge::{Edit, Indexes};
use crate::state::{self, Objects};

const OLD: &str = "old.yaml";
const NEW: &str = "new.yaml";
const NODES: [&str; 2] = ["worker-0", "worker-1"];

/// Owns everything that the [`Edit`] of an example borrows.
pub struct LoadedExample {
    experiment: Experiment,
    before: Objects,
    after: Objects,
    written: SortedSet<Key>,
    owners: SortedMap<Key, Key>,
    steps: Vec<u32>,
    indexes: Indexes,
}

impl LoadedExample {
    /// Panics if a manifest is not valid. `name` is that of the rule.
    pub fn new(name: &str, example: &Example) -> LoadedExample {
        let experiment = Experiment::new(&scenario(example), question(example))
            .unwrap_or_else(|errors| panic!("the example of {name} can't be loaded: {errors:#?}"));

        let mut before = Objects::new();
        match &experiment.plan.imported {
            Some(dump) => dump.objects.iter().for_each(|object| store(&mut before, Object::clone(object))),
            None => namespace_and_nodes().into_iter().for_each(|manifest| store(&mut before, object(manifest))),
        }
        apply(name, &experiment, experiment.base.as_slice(), &example.old, &mut before);
        let steps = Vec::from_iter(experiment.changes.iter().flat_map(|change| &change.steps).copied());
        let mut after = before.clone();
        apply(name, &experiment, &steps, &example.new, &mut after);

        let is_written = |key: &&Key| content(&before, key) != content(&after, key);
        let written = before.keys().chain(after.keys()).filter(is_written).cloned().collect();
        let mut owners = SortedMap::new();
        add_pods(&mut before, &mut owners);
        add_pods(&mut after, &mut owners);
        LoadedExample { experiment, before, after, written, owners, steps, indexes: Indexes::default() }
    }

    pub fn edit(&self) -> Edit<'_> {
        Edit {
            experiment: &self.experiment,
            before: &self.before,
            after: &self.after,
            written: &self.written,
            owners: &self.owners,
            steps: &self.steps,
            now: self.experiment.ready_at,
            indexes: &self.indexes,
        }
    }
}

fn scenario(example: &Example) -> Source {
    let mut scenario = example.scenario.map_or_else(|| json!({}), parse);
    scenario["version"] = 1.into();
    scenario["name"] = "example".into();
    scenario["duration"] = "1h".into();
    if let Some(dump) = &example.dump {
        scenario["cluster"] = json!({});
        scenario["imported"] = imported(&example.old, dump);
    } else {
        scenario["cluster"] = json!({ "nodes": [{ "name": "worker", "count": NODES.len(), "capacity": capacity() }] });
        // As in `assumed::around`, the scenario has the old manifests. Its graph is read from them.
        scenario["workload"] = example.old.iter().map(|it| json!({ "manifest": as_applied(it) })).collect();
    }
    Source { file: "example.json".to_owned(), text: scenario.to_string().into(), folder: None }
}

fn question(example: &Example) -> Question {
    let manifests = Manifests {
        assumptions: Vec::new(),
        gaps: example.gaps.clone(),
        grows: true,
        faults: Default::default(),
        stand_ins: Vec::new(),
    };
    let old = input(OLD, &example.old, example.has_application, &Delivery::default());
    let new = input(NEW, &example.new, example.has_application, &example.delivery);
    Question {
        changes: vec![Change::Apply(NEW.to_owned())],
        base: example.dump.is_none().then(|| OLD.to_owned()),
        manifests: example.dump.is_none().then_some(manifests),
        inputs: SortedMap::from_iter([(OLD.to_owned(), old), (NEW.to_owned(), new)]),
        prunes: example.prunes,
        limit: Duration::from_secs(1800),
        ..Question::default()
    }
}

fn input(file: &str, manifests: &[String], has_application: bool, delivery: &Delivery) -> Input {
    let name = Some("shop".to_owned());
    let application = Arc::new(Application { name, tool: Manager::ArgoCd, after: SortedSet::new(), timeout: None });
    let mut input = Input {
        has_applications: has_application,
        objections: delivery.objections.clone(),
        skipped: delivery.skipped_files.iter().map(|file| (file.to_string(), "it is encrypted".to_owned())).collect(),
        ..Input::default()
    };
    for manifest in manifests {
        let mut document = Document::new(file, Node::from_json(&as_applied(manifest)));
        if has_application {
            let replacement = delivery.replacement.unwrap_or(Replacement::Never);
            document.handling = Some(Handling { replacement, ..Handling::new(&application, &document) });
        }
        input.add(document);
    }
    input.add_stand_ins(&CustomKinds::default());
    input
}

fn capacity() -> Value {
    json!({ "cpu": "8", "memory": "32Gi" })
}

fn namespace_and_nodes() -> Vec<Value> {
    let mut all = vec![json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "default" } })];
    for name in NODES {
        let status = json!({ "capacity": capacity(), "allocatable": capacity(), "conditions": ready() });
        all.push(json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": name }, "status": status }));
    }
    all
}

fn ready() -> Value {
    json!([{ "type": "Ready", "status": "True" }])
}

/// The field `imported` that `sim import` writes for a cluster with these objects.
fn imported(manifests: &[String], dump: &Dump) -> Value {
    let mut objects = Vec::new();
    for manifest in namespace_and_nodes().into_iter().chain(manifests.iter().map(|it| parse(it))) {
        let mut object = object(manifest);
        object.meta_mut().uid = format!("imported-{}", objects.len()).into();
        let mask = |text: String, value: &&str| text.replace(value, REDACTED);
        objects.push(dump.masked_values.iter().fold(object.to_json().to_string(), mask));
    }
    json!({ "knowledge": { "absentKinds": dump.absent_kinds }, "objects": objects })
}

fn parse(manifest: &str) -> Value {
    let documents = clustersim_manifest::parse("example.yaml", manifest.as_bytes(), Syntax::Yaml)
        .unwrap_or_else(|error| panic!("{error} in the manifest {manifest}"));
    assert_eq!(documents.len(), 1, "each string must have one manifest: {manifest}");
    documents[0].to_json()
}

/// A manifest without its status.
fn as_applied(manifest: &str) -> Value {
    let mut json = parse(manifest);
    json.as_object_mut().expect("a manifest is a map").remove("status");
    json
}

/// The object of a manifest, in the namespace `default` unless it names one.
fn object(manifest: Value) -> Object {
    let mut object = Object::from_json(manifest.clone()).unwrap_or_else(|error| panic!("{error} in {manifest}"));
    if object.kind().namespaced() && object.meta().namespace.is_empty() {
        object.meta_mut().namespace = "default".into();
    }
    object
}

fn store(objects: &mut Objects, mut object: Object) {
    object.set_all_defaults();
    objects.insert(object.key(), Stored::new(Revision::ZERO, Cause::NONE, Arc::new(object)));
}

/// Makes these steps of the experiment. The statuses come from `manifests`.
fn apply(name: &str, experiment: &Experiment, steps: &[u32], manifests: &[String], objects: &mut Objects) {
    let stated = manifests.iter().map(|it| parse(it)).filter(|manifest| manifest.get("status").is_some());
    let statuses = SortedMap::from_iter(stated.map(|it| (object(it.clone()).key(), it["status"].clone())));
    for step in steps {
        let action = experiment.action(*step);
        if let Action::Delete { key, .. } = action {
            objects.remove(key);
            continue;
        }
        let Action::Apply(applied) = action else { panic!("the example of {name} has the step {action:?}") };
        for manifest in applied {
            let key = manifest.key();
            let mut json = manifest.to_json();
            let uid = objects.get(&key).map(|old| old.object.meta().uid.to_string());
            json["metadata"]["uid"] = uid.unwrap_or_else(|| format!("{step}-{key}")).into();
            if let Some(status) = statuses.get(&key) {
                json["status"] = status.clone();
            } else if key.kind() == Kind::Deployment {
                let pods = manifest.pods();
                json["status"] = json!({ "replicas": pods, "updatedReplicas": pods, "availableReplicas": pods });
            }
            store(objects, Object::from_json_as(key.kind(), json).unwrap_or_else(|error| panic!("{key}: {error}")));
        }
    }
}

/// An object without its status, and without the old manifest that the experiment may have derived.
fn content(objects: &Objects, key: &Key) -> Option<Value> {
    let mut object = Object::clone(&objects.get(key)?.object);
    object.meta_mut().annotations.update(|all| drop(all.remove(LAST_APPLIED)));
    let mut json = object.to_json();
    json["status"].take();
    Some(json)
}

/// Adds a ready pod for each replica. The pods of another template have other names.
fn add_pods(objects: &mut Objects, owners: &mut SortedMap<Key, Key>) {
    let mut pods = Vec::new();
    for (key, workload) in state::workloads(objects) {
        let template = workload.to_json()["spec"]["template"].take();
        let hash = stable_hash(&template.to_string());
        for (number, node) in (0..workload.pods()).zip(NODES.iter().cycle()) {
            let name = format!("{}-{hash:x}-{number}", key.name());
            let mut json = template.clone();
            json["metadata"]["namespace"] = key.namespace().into();
            json["metadata"]["name"] = name.as_str().into();
            json["metadata"]["uid"] = name.into();
            json["metadata"]["ownerReferences"] = json!([{
                "apiVersion": key.kind().api_version(),
                "kind": key.kind().name(),
                "name": key.name(),
                "uid": workload.meta().uid,
                "controller": true,
            }]);
            json["spec"]["nodeName"] = json!(node);
            json["status"] = json!({ "phase": "Running", "conditions": ready() });
            let pod = Object::from_json_as(Kind::Pod, json).expect("a valid template gives a valid pod");
            owners.insert(pod.key(), key.clone());
            pods.push(pod);
        }
    }
    for pod in pods {
        store(objects, pod);
    }
}
