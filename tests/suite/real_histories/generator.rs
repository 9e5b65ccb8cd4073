//! Draws the calls of a history.
//!
//! The histories of a batch are recorded side by side on the same nodes. So they share their calls
//! about nodes, their pods prefer one node strongly, and they compete only for an extended resource
//! that each history has for itself.

use serde_json::{Value, json};

use super::History;
use super::call::{Call, Change, NAMESPACE, TAINT};
use crate::convergence::generator::Dice;

pub const STEPS: usize = 12;
pub const NODES: [&str; 3] = ["worker-1", "worker-2", "worker-3"];
/// A CPU request that no node can grant.
pub const INFEASIBLE: &str = "900";
const HOSTNAME: &str = "kubernetes.io/hostname";
/// The names of the workloads. Each has a PriorityClass of its name, in ascending order.
const NAMES: [&str; 4] = ["ant", "bee", "cat", "dog"];

/// Seeds 1 to 25 are the first batch. Its pods stay below the kubelets' limit of 110.
pub fn batch(seed: u64) -> u64 {
    seed.div_ceil(25)
}

pub fn priority_classes() -> Vec<Value> {
    let class = |(value, name)| {
        let metadata = json!({ "name": name });
        json!({ "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": metadata, "value": value })
    };
    NAMES.into_iter().enumerate().map(class).collect()
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Deployment,
    StatefulSet,
    DaemonSet,
    Job,
    Pod,
}

#[derive(Clone)]
struct Workload {
    kind: Kind,
    name: &'static str,
    manifest: Value,
    is_deleted: bool,
    /// Paused, or suspended.
    is_paused: bool,
    rollouts: u64,
}

struct Generator {
    dice: Dice,
    workloads: Vec<Workload>,
    /// If set, all pods compete for three places on this node.
    crowded_node: Option<&'static str>,
    has_quota: bool,
    has_budget: bool,
}

pub fn draw(seed: u64) -> History {
    let mut dice = Dice::new(seed, "history");
    let crowded_node = if dice.one_in(4) { Some(dice.pick(&NODES)) } else { None };
    let mut generator = Generator { dice, workloads: Vec::new(), crowded_node, has_quota: false, has_budget: false };
    let calls = node_calls(batch(seed)).map(|shared| shared.unwrap_or_else(|| generator.call()));
    History { seed, release: String::new(), calls: calls.into(), runs: Vec::new() }
}

/// A drain and a taint, of which the first is undone later.
fn node_calls(batch: u64) -> [Option<Call>; STEPS] {
    let mut dice = Dice::new(batch, "nodes");
    let drained = dice.pick(&NODES);
    let tainted = dice.pick(&NODES);
    let effect = dice.pick(&["NoExecute", "NoExecute", "NoSchedule"]);
    let drain = Call::Drain(drained.into());
    let taint = Call::Taint { node: tainted.into(), effect: Some(effect.into()) };
    let [first, mut second, mut third] = if dice.one_in(2) {
        [drain, Call::Uncordon(drained.into()), taint]
    } else {
        [taint, Call::Taint { node: tainted.into(), effect: None }, drain]
    };
    if dice.one_in(3) {
        std::mem::swap(&mut second, &mut third);
    }
    let mut calls = [const { None }; STEPS];
    for (call, earliest) in [(first, 5), (second, 7), (third, 10)] {
        calls[dice.between(earliest, earliest + 1) as usize] = Some(call);
    }
    calls
}

fn manifest(api_version: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": api_version, "kind": kind, "metadata": { "name": name }, "spec": spec })
}

fn change(kind: &str, name: &str, change: Change) -> Call {
    Call::Change { kind: kind.into(), name: name.into(), change }
}

fn patch_spec(spec: &Value) -> Change {
    Change::Patch(json!({ "spec": spec }))
}

impl Generator {
    fn call(&mut self) -> Call {
        let count = self.workloads.len();
        let rarity = if self.crowded_node.is_some() { count } else { 3 * count * count };
        if count < NAMES.len() && self.dice.one_in(1 + rarity as u64) {
            return self.create();
        }
        if self.dice.one_in(10) {
            return self.quota();
        }
        if !self.has_budget && self.dice.one_in(7) {
            return self.budget();
        }
        let number = self.dice.between(0, count as u64 - 1) as usize;
        let mut workload = self.workloads[number].clone();
        let call = self.act_on(&mut workload);
        self.workloads[number] = workload;
        call
    }

    fn create(&mut self) -> Call {
        use Kind::{DaemonSet, Deployment, Job, Pod, StatefulSet};
        let kind =
            self.dice.pick(&[Deployment, Deployment, Deployment, StatefulSet, StatefulSet, DaemonSet, Job, Job, Pod]);
        let unused = NAMES.into_iter().filter(|name| self.workloads.iter().all(|it| it.name != *name));
        let name = self.dice.pick(&Vec::from_iter(unused));
        let mut template = self.template(name);
        let manifest = match kind {
            Deployment => self.deployment(name, &template),
            StatefulSet => self.stateful_set(name, &template),
            DaemonSet => self.daemon_set(name, &template),
            Job => self.job(name, template),
            Pod => {
                template["metadata"]["name"] = name.into();
                json!({ "apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"] })
            }
        };
        let call = Call::Create(manifest.clone());
        self.workloads.push(Workload { kind, name, manifest, is_deleted: false, is_paused: false, rollouts: 0 });
        call
    }

    /// The host's network and the lack of a token make real pods cheaper.
    fn template(&mut self, name: &str) -> Value {
        let resources = json!({ "requests": { "cpu": "5m" } });
        let mut spec = json!({
            "hostNetwork": true, "automountServiceAccountToken": false, "terminationGracePeriodSeconds": 5,
            "containers": [{ "name": "c", "image": "app:1", "args": ["pause=1"], "resources": resources }],
        });
        if let Some(node) = self.crowded_node {
            spec["nodeSelector"] = json!({ HOSTNAME: node });
            spec["priorityClassName"] = name.into();
            spec["containers"][0]["resources"]["limits"] = json!({ format!("example.com/{NAMESPACE}"): "1" });
        } else {
            let among = |nodes: &[&str]| json!({ "matchExpressions": [{ "key": HOSTNAME, "operator": "In", "values": nodes }] });
            let mut nodes = NODES;
            nodes.rotate_left(self.dice.between(0, 2) as usize);
            let preference = json!({ "weight": 100, "preference": among(&nodes[..1]) });
            spec["affinity"]["nodeAffinity"] = json!({
                "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [among(&nodes[..2])] },
                "preferredDuringSchedulingIgnoredDuringExecution": [preference],
            });
        }
        if self.dice.one_in(5) {
            spec["tolerations"] = json!([{ "key": TAINT, "operator": "Exists" }]);
        }
        // A workload may have the labels of the first one, as a migration has those of its server.
        let app = match self.workloads.first() {
            Some(first) if self.dice.one_in(3) => first.name,
            Some(_) | None => name,
        };
        json!({ "metadata": { "labels": { "app": app, "history": NAMESPACE } }, "spec": spec })
    }

    /// The part of the spec that the kinds of `apps/v1` share.
    fn apps_spec(&mut self, template: &Value) -> Value {
        json!({
            "selector": { "matchLabels": { "app": template["metadata"]["labels"]["app"] } },
            "template": template,
            "revisionHistoryLimit": self.dice.pick(&[0, 1, 10, 10, 10]),
        })
    }

    fn deployment(&mut self, name: &str, template: &Value) -> Value {
        let mut spec = self.apps_spec(template);
        spec["replicas"] = self.dice.between(1, 3).into();
        spec["progressDeadlineSeconds"] = 36_000.into();
        spec["strategy"] = self.dice.pick(&[
            json!({}),
            json!({ "type": "Recreate" }),
            json!({ "rollingUpdate": { "maxSurge": 0, "maxUnavailable": 1 } }),
            json!({ "rollingUpdate": { "maxSurge": "50%", "maxUnavailable": "50%" } }),
        ]);
        manifest("apps/v1", "Deployment", name, &spec)
    }

    fn stateful_set(&mut self, name: &str, template: &Value) -> Value {
        let mut spec = self.apps_spec(template);
        spec["replicas"] = self.dice.between(1, 3).into();
        spec["podManagementPolicy"] = self.dice.pick(&["OrderedReady", "Parallel"]).into();
        spec["updateStrategy"] = self.dice.pick(&[
            json!({}),
            json!({}),
            json!({ "type": "OnDelete" }),
            json!({ "rollingUpdate": { "partition": 1 } }),
        ]);
        manifest("apps/v1", "StatefulSet", name, &spec)
    }

    fn daemon_set(&mut self, name: &str, template: &Value) -> Value {
        let mut spec = self.apps_spec(template);
        // With a limit of one pod, the order of a Go map would choose the node of a stuck rollout.
        spec["updateStrategy"] = self.dice.pick(&[
            json!({ "type": "OnDelete" }),
            json!({ "rollingUpdate": { "maxUnavailable": 2 } }),
            json!({ "rollingUpdate": { "maxSurge": "100%", "maxUnavailable": 0 } }),
        ]);
        manifest("apps/v1", "DaemonSet", name, &spec)
    }

    fn job(&mut self, name: &str, mut template: Value) -> Value {
        let (millis, code) = self.dice.pick(&[(500, 0), (500, 1), (36_000_000, 0), (36_000_000, 0)]);
        template["spec"]["restartPolicy"] = "Never".into();
        template["spec"]["containers"][0]["args"] =
            json!(["pause=1", "stopped=143", format!("exit={millis}"), format!("code={code}")]);
        template["metadata"]["annotations"] =
            json!({ "clustersim.io/behaviour": format!("{{exitsAfter: {millis}ms, exitCode: {code}}}") });
        let spec = json!({
            "template": template,
            "completions": self.dice.between(1, 3),
            // Two failing pods would race with the end of their Job.
            "parallelism": if code == 0 { self.dice.between(1, 2) } else { 1 },
            // The recorder waits only for the first back-off.
            "backoffLimit": self.dice.pick(&[0, 1, 1]),
            "completionMode": self.dice.pick(&["NonIndexed", "Indexed"]),
            "podReplacementPolicy": self.dice.pick(&["TerminatingOrFailed", "Failed"]),
        });
        manifest("batch/v1", "Job", name, &spec)
    }

    fn quota(&mut self) -> Call {
        let pods = self.dice.between(1, 5);
        let hard = self
            .dice
            .pick(&[json!({ "pods": pods.to_string() }), json!({ "requests.cpu": format!("{}m", 5 * pods + 3) })]);
        let spec = json!({ "hard": hard });
        if !self.has_quota {
            self.has_quota = true;
            return Call::Create(manifest("v1", "ResourceQuota", "quota", &spec));
        }
        self.has_quota = self.dice.one_in(2);
        change("ResourceQuota", "quota", if self.has_quota { patch_spec(&spec) } else { self.delete() })
    }

    fn budget(&mut self) -> Call {
        self.has_budget = true;
        let labels = self.dice.pick(&[json!({ "app": self.workloads[0].name }), json!({ "history": NAMESPACE })]);
        let field = self.dice.pick(&["minAvailable", "maxUnavailable"]);
        let value = self.dice.pick(&[json!(0), json!(1), json!("50%"), json!("100%")]);
        let spec = json!({ "selector": { "matchLabels": labels }, field: value });
        Call::Create(manifest("policy/v1", "PodDisruptionBudget", "budget", &spec))
    }

    fn delete(&mut self) -> Change {
        Change::Delete { cascade: self.dice.pick(&["background", "foreground", "orphan"]).into() }
    }

    fn act_on(&mut self, workload: &mut Workload) -> Call {
        if workload.is_deleted {
            workload.is_deleted = false;
            workload.is_paused = false;
            return Call::Create(workload.manifest.clone());
        }
        let kind = format!("{:?}", workload.kind);
        if self.dice.one_in(7) {
            workload.is_deleted = true;
            return change(&kind, workload.name, self.delete());
        }
        if self.dice.one_in(4) {
            return self.act_on_pod(workload);
        }
        let toggles_pause = self.dice.one_in(if workload.is_paused || workload.kind == Kind::Job { 2 } else { 7 });
        let action = match workload.kind {
            Kind::Deployment | Kind::Job if toggles_pause => {
                workload.is_paused = !workload.is_paused;
                let field = if workload.kind == Kind::Job { "suspend" } else { "paused" };
                patch_spec(&json!({ field: workload.is_paused }))
            }
            Kind::Deployment if self.dice.one_in(10) => {
                return change("ReplicaSet", &format!("{}#0", workload.name), self.delete());
            }
            Kind::Deployment | Kind::StatefulSet if self.dice.one_in(3) => Change::Scale(self.dice.between(0, 4)),
            Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet => self.roll_out(workload),
            Kind::Job => patch_spec(&json!({ "parallelism": self.dice.between(0, 3) })),
            Kind::Pod => self.resize(),
        };
        change(&kind, workload.name, action)
    }

    fn roll_out(&mut self, workload: &mut Workload) -> Change {
        workload.rollouts += 1;
        if workload.rollouts > 1 && self.dice.one_in(2) {
            Change::Undo
        } else if self.dice.one_in(4) {
            // `kubectl rollout restart` would write the time of day.
            let annotations = json!({ "restart": workload.rollouts.to_string() });
            patch_spec(&json!({ "template": { "metadata": { "annotations": annotations } } }))
        } else {
            Change::SetImage(self.dice.pick(&["app:2", "app:missing"]).into())
        }
    }

    fn resize(&mut self) -> Change {
        Change::Resize(self.dice.pick(&["3m", "8m", "20m", INFEASIBLE]).into())
    }

    fn act_on_pod(&mut self, workload: &Workload) -> Call {
        let (suffix, label) = match workload.kind {
            Kind::Deployment | Kind::DaemonSet => ("#0", "app"),
            Kind::StatefulSet => ("-0", self.dice.pick(&["app", "statefulset.kubernetes.io/pod-name"])),
            Kind::Job => ("#0", "batch.kubernetes.io/controller-uid"),
            Kind::Pod => ("", "app"),
        };
        let actions =
            [self.delete(), self.resize(), Change::Patch(json!({ "metadata": { "labels": { label: null } } }))];
        change("Pod", &format!("{}{suffix}", workload.name), self.dice.pick(&actions))
    }
}
