//! Turns a recorded run into a scenario for the simulator. What the driver did decides its steps
//! and faults; what a step means follows from its fields and the words of its text.

use std::collections::{BTreeMap, BTreeSet};

use clustersim_objects::Kind;
use serde_json::{Value, json};

use super::recording::{Recording, Run, Step};
use super::timeline::{NodeChange, simulated_node};

/// The namespace of all recorded objects.
const NAMESPACE: &str = "recorded";

/// The recorded kubelets had no real runtime to set up.
const START_OF_KUBELET: &str = "300ms";

/// Stands in manifests for a uid that only exists in the run.
const UID_OF_OWNER: &str = "<uid of the owner>";

/// Values that only a run shows. The same run is simulated again with them: until the step that
/// needs a value, nothing changes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Known {
    /// By kind and name: `ConfigMap/root`.
    pub uids: BTreeMap<String, String>,
    /// The end of each drain, by its number among the steps of the scenario, in milliseconds since
    /// the start of the recording.
    pub drains: BTreeMap<usize, i64>,
    /// When the driver would have made an observation, by its number among the recorded steps. The
    /// driver waited for it before it went on.
    pub seen: BTreeMap<usize, i64>,
}

/// A scenario, and what it can't express.
pub struct Script {
    pub scenario: Value,
    /// From the start of the scenario to the start of the recording, in milliseconds.
    pub origin: i64,
    /// The time of each recorded step, and of the end, in the simulated run.
    pub times: Vec<i64>,
    /// Actions of the driver that are not simulated.
    pub missing: BTreeSet<String>,
}

struct Writer<'r> {
    recording: &'r Recording,
    run: &'r Run,
    known: &'r Known,
    origin: i64,
    times: Vec<i64>,
    steps: Vec<Value>,
    faults: Vec<Value>,
    missing: BTreeSet<String>,
}

/// Writes the scenario of a recorded run for one seed.
pub fn write(recording: &Recording, run: &Run, known: &Known, seed: u64) -> Script {
    // Nodes have registered and sent heartbeats for a minute, and the seeds meet all phases of
    // their loops. The golden ratio spreads any number of seeds evenly.
    let origin = 60_000 + (seed * 6_180 % 10_000) as i64;
    let mut writer = Writer {
        recording,
        run,
        known,
        origin,
        times: times(run, known),
        steps: Vec::new(),
        faults: Vec::new(),
        missing: BTreeSet::new(),
    };
    let earlier = writer.creations();
    for (number, step) in run.steps.iter().enumerate() {
        if !step.is_observation() && !writer.step(number, step) {
            writer.missing.insert(step.text.clone());
        }
    }
    writer.finish(seed, &earlier)
}

/// Shifts the steps after each observation by as much as it comes earlier or later than recorded.
fn times(run: &Run, known: &Known) -> Vec<i64> {
    let mut shift = 0;
    let mut time = |(number, step): (usize, &Step)| {
        shift = known.seen.get(&number).map_or(shift, |seen| seen - step.at);
        step.at + shift
    };
    let mut times: Vec<i64> = run.steps.iter().enumerate().map(&mut time).collect();
    times.push(run.end + shift);
    times
}

impl Writer<'_> {
    fn at(&self, at: i64) -> String {
        format!("{}ms", (self.origin + at).max(0))
    }

    fn push_step(&mut self, at: i64, action: &str, what: Value) -> bool {
        self.steps.push(json!({"at": self.at(at), action: what}));
        true
    }

    fn push_fault(&mut self, from: i64, until: Option<i64>, kind: &str, targets: Value) -> bool {
        let mut fault = json!({"at": self.at(from), kind: targets});
        if let Some(until) = until {
            fault["until"] = self.at(until).into();
        }
        self.faults.push(fault);
        true
    }

    /// Writes the steps that create the manifests' objects. Returns those that existed before.
    fn creations(&mut self) -> Vec<Value> {
        let mut earlier = Vec::new();
        for manifest in &self.recording.manifests {
            let (kind, name) = (text(&manifest["kind"]), text(&manifest["metadata"]["name"]));
            let is_it = |step: &&Step| {
                is_creation(&step.text) && step.kind.as_deref() == Some(kind) && step.name.as_deref() == Some(name)
            };
            let timeline = &self.run.timeline;
            let thing = timeline.things.iter().find(|thing| thing.kind == kind && thing.name == name);
            let pod = timeline.pods.iter().find(|pod| kind == "Pod" && pod.name == name);
            let seen = thing.map(|thing| thing.created).or(pod.map(|pod| pod.created));
            let step = self.run.steps.iter().position(|step| is_it(&step));
            let at = step.map(|number| self.times[number]).or(seen.filter(|at| *at > 0));
            let Some(object) = self.adapted(manifest, pod.and_then(|pod| pod.node.as_deref())) else { continue };
            match at {
                Some(at) => {
                    self.push_step(at, "apply", json!([{"manifest": object}]));
                }
                None => earlier.push(json!({"manifest": object})),
            }
        }
        earlier
    }

    /// A manifest as this run had it; `None` if it names a uid that is not known yet.
    fn adapted(&self, manifest: &Value, node: Option<&str>) -> Option<Value> {
        let mut object = manifest.clone();
        if Kind::from_name(text(&manifest["kind"])).is_none_or(Kind::namespaced) {
            object["metadata"]["namespace"] = NAMESPACE.into();
        }
        let owners = object["metadata"].get_mut("ownerReferences").and_then(Value::as_array_mut);
        for owner in owners.into_iter().flatten() {
            if owner["uid"] == UID_OF_OWNER {
                let name = format!("{}/{}", text(&owner["kind"]), text(&owner["name"]));
                owner["uid"] = self.known.uids.get(&name)?.as_str().into();
            }
        }
        // The manifests are those of the last run. Others may have used another node and zone.
        if let (true, Some(node)) = (object["spec"]["nodeName"].is_string(), node) {
            object["spec"]["nodeName"] = simulated_node(node).into();
        }
        let zones: BTreeSet<&str> = self.run.timeline.nodes.values().map(|node| node.zone.as_str()).collect();
        if let (1, Some(zone)) = (zones.len(), zones.first()) {
            set_zone(&mut object, zone);
        }
        Some(object)
    }

    /// Writes what a step of the driver did. Returns false if it can't be expressed.
    fn step(&mut self, number: usize, step: &Step) -> bool {
        let (words, at) = (step.text.to_lowercase(), self.times[number]);
        let has = |word: &str| words.contains(word);
        let nodes: Vec<String> = self.nodes_of(step);
        if is_creation(&words) {
            return self.is_created(step);
        } else if let Some(patch) = &step.patch {
            return self.patch(at, step, patch);
        } else if has("rollout undo") {
            return self.undo(number, &words);
        } else if has("drain") {
            return self.drain(at, &nodes);
        } else if has("taint") {
            return self.taint(at, step.at, &words, &nodes);
        } else if words.starts_with("cordon") || words.starts_with("uncordon") {
            let action = if words.starts_with("un") { "uncordon" } else { "cordon" };
            for node in &nodes {
                self.push_step(at, action, simulated_node(node).into());
            }
            return !nodes.is_empty();
        }
        let component = component(&words);
        if is_start(&words) {
            // The end of an earlier fault, or of the time before a new node first starts.
            let is_new = |node: &String| self.run.timeline.nodes.get(node).is_some_and(|node| node.created > 0);
            let new: Vec<String> = nodes.iter().filter(|node| is_new(node)).cloned().collect();
            for node in new.iter().filter(|_| has("new")) {
                let targets = json!({"nodes": [simulated_node(node)]});
                self.push_fault(-self.origin, Some(at), "powerLoss", targets);
            }
            return !nodes.is_empty() || component.is_some();
        }
        let kills = has("sigkill") || has("sigterm") || words.starts_with("kill");
        let stops = has("sigstop") || words.starts_with("pause");
        if kills || stops {
            for node in &nodes {
                let until = self.end_of_fault(number, |later, _| later.iter().any(|other| other == node));
                let node = simulated_node(node);
                match kills {
                    true => self.push_fault(at, until, "powerLoss", json!({"nodes": [node]})),
                    false => self.push_fault(at, until, "pause", json!([format!("kubelet-{node}")])),
                };
            }
            if let (true, Some(component)) = (nodes.is_empty(), component) {
                let until = self.end_of_fault(number, |_, words| self::component(words) == Some(component));
                self.push_fault(at, until, if kills { "kill" } else { "pause" }, json!([component]));
            }
        }
        let deletes = has("delete");
        (kills || stops) && !deletes && (!nodes.is_empty() || component.is_some())
            || deletes && self.delete(at, step, &words, &nodes)
    }

    /// The nodes that a step names in its fields or its text.
    fn nodes_of(&self, step: &Step) -> Vec<String> {
        self.run.nodes_of(step)
    }

    /// When a later step starts or resumes what a fault has hit.
    fn end_of_fault(&self, number: usize, is_it: impl Fn(&[String], &str) -> bool) -> Option<i64> {
        let later = self.run.steps.iter().zip(&self.times).skip(number + 1).filter(|(step, _)| !step.is_observation());
        let mut later = later.map(|(step, at)| (*at, step.text.to_lowercase(), self.nodes_of(step)));
        later.find(|(_, words, nodes)| is_start(words) && is_it(nodes, words)).map(|(at, ..)| at)
    }

    /// Whether [`Writer::creations`] has written the creation.
    fn is_created(&self, step: &Step) -> bool {
        if let (Some(kind), Some(name)) = (&step.kind, &step.name) {
            let is_it = |manifest: &Value| manifest["kind"] == **kind && manifest["metadata"]["name"] == **name;
            return self.recording.manifests.iter().any(is_it);
        }
        let is_near = |at: i64| (at - step.at).abs() < 500;
        self.run.timeline.things.iter().any(|thing| is_near(thing.created))
    }

    fn patch(&mut self, at: i64, step: &Step, patch: &Value) -> bool {
        let nodes = self.nodes_of(step);
        let (kind, name) = match (&step.kind, &step.name, nodes.first()) {
            (Some(kind), Some(name), _) if kind != "Node" => (kind.as_str(), name.clone()),
            (_, Some(node), _) | (_, None, Some(node)) => ("Node", simulated_node(node)),
            (_, None, None) => return false,
        };
        let mut target = json!({"kind": kind, "name": name, "fields": patch});
        if kind != "Node" {
            target["namespace"] = NAMESPACE.into();
        }
        let changes_behaviour = ["\"args\"", "\"command\""].iter().any(|field| patch.to_string().contains(field));
        self.push_step(at, "patch", target) && !changes_behaviour
    }

    /// `kubectl rollout undo`: sets the template that the object had before its last change.
    fn undo(&mut self, number: usize, words: &str) -> bool {
        let Some((kind, name)) = self.named_object(words) else { return false };
        let is_it = |manifest: &&Value| text(&manifest["kind"]) == kind && manifest["metadata"]["name"] == *name;
        let first = self.recording.manifests.iter().find(is_it).map(|manifest| &manifest["spec"]["template"]);
        let patches = self.run.steps[..number].iter().filter(|step| step.name.as_ref() == Some(&name));
        let patches = patches.filter_map(|step| step.patch.as_ref()?["spec"].get("template"));
        let templates: Vec<&Value> = first.into_iter().chain(patches).collect();
        let [.., before, _] = templates[..] else { return false };
        let fields = json!({"spec": {"template": before}});
        let target = json!({"kind": kind, "name": name, "namespace": NAMESPACE, "fields": fields});
        self.push_step(self.times[number], "patch", target)
    }

    /// kubectl cordons all nodes, then drains one after the other.
    fn drain(&mut self, at: i64, nodes: &[String]) -> bool {
        for node in nodes.iter().skip(1) {
            self.push_step(at, "cordon", simulated_node(node).into());
        }
        let mut next = Some(at);
        for node in nodes {
            let Some(at) = next else { break };
            next = self.known.drains.get(&self.steps.len()).copied();
            self.push_step(at, "drain", simulated_node(node).into());
        }
        !nodes.is_empty()
    }

    /// Adds the out-of-service taint to those that the recorded node had.
    fn taint(&mut self, at: i64, recorded_at: i64, words: &str, nodes: &[String]) -> bool {
        let full = |taint: &str| match taint.split_once(':') {
            Some((key, effect)) if key.contains('/') => json!({"key": key, "effect": effect}),
            Some((key, effect)) => json!({"key": format!("node.kubernetes.io/{key}"), "effect": effect}),
            None => Value::Null,
        };
        if !words.contains("out-of-service") {
            return false;
        }
        for name in nodes {
            let changes = self.run.timeline.nodes.get(name).into_iter().flat_map(|node| &node.changes);
            let mut taints = BTreeSet::from(["out-of-service:NoExecute"]);
            for (_, change) in changes.take_while(|(time, _)| *time < recorded_at) {
                match change {
                    NodeChange::Tainted(taint) => drop(taints.insert(taint)),
                    NodeChange::Untainted(taint) => drop(taints.remove(taint.as_str())),
                    NodeChange::Ready(_) | NodeChange::Removed => {}
                }
            }
            let fields = json!({"spec": {"taints": taints.into_iter().map(full).collect::<Vec<_>>()}});
            self.push_step(at, "patch", json!({"kind": "Node", "name": simulated_node(name), "fields": fields}));
        }
        !nodes.is_empty()
    }

    fn delete(&mut self, at: i64, step: &Step, words: &str, nodes: &[String]) -> bool {
        let mut target = match (&step.kind, &step.name) {
            (Some(kind), Some(name)) if kind != "Node" => json!({"kind": kind, "name": name, "namespace": NAMESPACE}),
            _ if !nodes.is_empty() => json!({"kind": "Node", "name": simulated_node(&nodes[0])}),
            _ if words.ends_with("namespace") => json!({"kind": "Namespace", "name": NAMESPACE}),
            _ => match self.named_object(words) {
                Some((kind, name)) => json!({"kind": kind, "name": name, "namespace": NAMESPACE}),
                None => return false,
            },
        };
        let policies = ["foreground", "background", "orphan"];
        if let Some(policy) = policies.iter().find(|policy| words.contains(&format!("propagationpolicy={policy}"))) {
            target["cascade"] = (*policy).into();
        }
        self.push_step(at, "delete", target)
    }

    /// The object that a text names as `kind/name`, if a manifest has it.
    fn named_object(&self, words: &str) -> Option<(&str, String)> {
        let pairs = words.split_whitespace().filter_map(|word| word.split_once('/'));
        let find = |(kind, name): (&str, &str)| {
            let is_it = |manifest: &&Value| {
                text(&manifest["kind"]).to_lowercase() == kind.trim_end_matches('s')
                    && manifest["metadata"]["name"] == *name
            };
            let manifest = self.recording.manifests.iter().find(is_it)?;
            Some((text(&manifest["kind"]), name.to_owned()))
        };
        pairs.into_iter().find_map(find)
    }

    fn finish(self, seed: u64, earlier: &[Value]) -> Script {
        let node = |(name, node): (&String, &super::timeline::Node)| {
            let capacity = json!({"cpu": 4, "memory": "8Gi", "pods": 110});
            json!({"name": name, "count": 1, "zones": [node.zone], "capacity": capacity})
        };
        let nodes: Vec<Value> = self.run.timeline.nodes.iter().map(node).collect();
        let mut images = BTreeSet::new();
        let mut behaviours = BTreeMap::new();
        for manifest in &self.recording.manifests {
            find_images(manifest, &mut images);
            if let Some(container) = first_container(manifest) {
                behaviours.insert(text(&manifest["metadata"]["name"]), behaviour(container));
            }
        }
        self.run.steps.iter().filter_map(|step| step.patch.as_ref()).for_each(|patch| find_images(patch, &mut images));
        let is_missing = |name: &str| name.contains("missing");
        let images: BTreeMap<&str, Value> = images
            .iter()
            .map(|name| (*name, json!({"missing": is_missing(name), "preloaded": !is_missing(name)})))
            .collect();
        let has_two = |name: &str| self.faults.iter().any(|fault| fault.to_string().contains(name));
        let count = |name: &str| if has_two(name) { 2 } else { 1 };
        // All processes shared one machine.
        let near = json!({"constant": "50us"});
        let at_once = json!({"constant": "0s"});
        let workload = [json!({"manifest": {
            "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE},
        }})];
        let scenario = json!({
            "version": 1,
            "name": "recorded",
            "seed": seed,
            "startTime": start_time(&self.run.started, self.origin),
            "duration": self.at(self.times[self.run.steps.len()]),
            "cluster": {
                "nodes": nodes,
                "controlPlane": {
                    "etcd": 1,
                    "apiServers": 1,
                    "controllerManagers": count("controller-manager"),
                    "schedulers": count("scheduler"),
                },
                "network": {
                    "sameMachine": near, "sameRack": near, "sameZone": near, "betweenZones": near, "loss": "0%",
                },
                "images": {"list": images, "registryLatency": near},
                "timings": {"kubelet": {"startUpTime": START_OF_KUBELET}},
                "runtime": {
                    "sandbox": at_once, "create": at_once, "start": at_once, "stop": at_once, "remove": at_once,
                    "probe": at_once,
                },
            },
            "workload": workload.iter().chain(earlier).collect::<Vec<_>>(),
            "behaviours": behaviours,
            "steps": self.steps,
            "faults": self.faults,
        });
        Script { scenario, origin: self.origin, times: self.times, missing: self.missing }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn is_creation(words: &str) -> bool {
    words.starts_with("create") || words.starts_with("apply")
}

/// Whether a step starts or resumes something.
fn is_start(words: &str) -> bool {
    ["start", "restart", "sigcont", "resume"].iter().any(|word| words.starts_with(word))
}

/// The process of the control plane that a step is about.
fn component(words: &str) -> Option<&'static str> {
    let names = [
        ("controller", "controller-manager-leader"),
        ("scheduler", "scheduler-leader"),
        ("apiserver", "apiserver-1"),
        ("api server", "apiserver-1"),
        ("etcd", "etcd-leader"),
    ];
    names.iter().find(|(word, _)| words.contains(word)).map(|(_, name)| *name)
}

/// Sets the zone that node selectors ask for.
fn set_zone(value: &mut Value, zone: &str) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| set_zone(item, zone)),
        Value::Object(fields) => {
            if let Some(wanted) = fields.get_mut("topology.kubernetes.io/zone").filter(|wanted| wanted.is_string()) {
                *wanted = zone.into();
            }
            fields.values_mut().for_each(|field| set_zone(field, zone));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn find_images<'v>(value: &'v Value, found: &mut BTreeSet<&'v str>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| find_images(item, found)),
        Value::Object(fields) => {
            found.extend(fields.get("image").and_then(Value::as_str));
            fields.values().for_each(|field| find_images(field, found));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// The first container of a manifest's pod or pod template.
fn first_container(value: &Value) -> Option<&Value> {
    let fields = value.as_object()?;
    fields
        .get("containers")
        .and_then(|containers| containers.get(0))
        .or_else(|| fields.values().find_map(first_container))
}

/// What the recorded runtime did with a container: it follows the container's arguments.
fn behaviour(container: &Value) -> Value {
    let words = |value: &Value| -> Vec<String> {
        value.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
    };
    let probes = ["startupProbe", "readinessProbe"].map(|probe| &container[probe]["exec"]["command"]);
    let words: Vec<String> =
        [&container["args"], &container["command"]].into_iter().chain(probes).flat_map(words).collect();
    let setting = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let constant = |span: &str| json!({"constant": span});
    let mut behaviour = json!({"stopsAfter": constant(setting("stop").unwrap_or("0s"))});
    if let Some(code) = setting("exit") {
        behaviour["exitCode"] = code.parse::<i64>().unwrap_or(1).into();
        behaviour["exitsAfter"] = constant(setting("after").unwrap_or("0s"));
    }
    if let Some(span) = setting("ok-after") {
        behaviour["readyAfter"] = constant(span);
    }
    behaviour
}

/// The time of day at which the scenario starts, so that the recording starts at its own.
fn start_time(recorded: &str, origin: i64) -> String {
    let seconds = recorded.split(':').filter_map(|part| part.parse::<i64>().ok()).fold(0, |sum, part| sum * 60 + part);
    let seconds = 86_400 + seconds - origin / 1000;
    let (day, second) = (1 + seconds / 86_400, seconds % 86_400);
    format!("2020-01-{day:02}T{:02}:{:02}:{:02}Z", second / 3600, second / 60 % 60, second % 60)
}
