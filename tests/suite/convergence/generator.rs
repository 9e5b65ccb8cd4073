//! Makes a random scenario from a seed: a small cluster, workloads of every kind, quick steps, and
//! faults that end. The last steps undo whatever would keep pods from running for good.

use clustersim_base::Stream;
use clustersim_base::random::Seed;
use serde_json::{Value, json};

use super::workloads::{self, Surroundings, Workload};

/// When the steps and faults begin, in milliseconds. The workload is applied at 10 s.
const BEGINNINGS: [u64; 3] = [11_000, 60_000, 120_000];
/// The longest fault, in milliseconds. It outlasts the tolerations of a lost node's pods.
const LONGEST_FAULT: u64 = 420_000;
/// After how many seconds without steps and faults the cluster is looked at. A controller backs off
/// for up to 1,000 s, a container for 300 s, and a volume leaves a lost node after 360 s.
pub const QUIET_TIMES: [u64; 3] = [100, 480, 1_800];
/// The first nodes, one in each zone, are never removed. So every volume keeps a node.
pub const LASTING_NODES: u64 = 2;

/// The random choices of a scenario.
pub struct Dice(Stream);

impl Dice {
    pub fn new(seed: u64, name: &str) -> Dice {
        Dice(Seed(seed).stream(name))
    }

    /// From `least` to `most`, both included.
    pub fn between(&mut self, least: u64, most: u64) -> u64 {
        least + self.0.below(most - least + 1)
    }

    pub fn one_in(&mut self, cases: u64) -> bool {
        self.0.below(cases) == 0
    }

    pub fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.0.index(all.len())].clone()
    }

    /// The time until the next step in milliseconds. Most steps come before the last one has taken
    /// effect.
    pub fn pause(&mut self) -> u64 {
        let most = self.pick(&[100, 1_000, 5_000, 5_000, 20_000]);
        self.between(1, most)
    }
}

/// A scenario, and when its steps happen.
#[derive(Clone, serde::Serialize, serde::Deserialize)]
pub struct Generated {
    pub scenario: Value,
    /// The beginning and the end of the random steps, in milliseconds.
    pub busy: (u64, u64),
    /// When the cluster may have converged, in seconds. Requests come just before. The last time is
    /// the end of the run.
    pub looks: [u64; 3],
}

#[derive(Clone, Copy, PartialEq)]
enum Scaler {
    ClusterAutoscaler,
    Karpenter,
}

struct Generator {
    dice: Dice,
    nodes: u64,
    /// The numbers of etcd members, API servers, and replicas of manager and scheduler.
    control_plane: (u64, u64, u64),
    scaler: Option<Scaler>,
    around: Surroundings,
    workloads: Vec<Workload>,
    classes: Vec<Value>,
    has_replaced: bool,
    /// The steps that come last.
    repairs: Vec<Value>,
}

pub fn generate(seed: u64) -> Generated {
    let mut dice = Dice::new(seed, "convergence");
    let scaler = dice.one_in(6).then(|| dice.pick(&[Scaler::ClusterAutoscaler, Scaler::Karpenter]));
    let around = Surroundings { is_autoscaled: scaler.is_some(), has_namespace: dice.one_in(3) };
    let workloads = (0..dice.between(1, 4)).map(|number| Workload::random(number, around, &mut dice)).collect();
    let (nodes, control_plane) = (dice.between(3, 5), dice.pick(&[(1, 1, 1), (1, 1, 1), (3, 2, 2), (3, 3, 2)]));
    let classes = workloads::classes(&mut dice);
    Generator {
        classes,
        dice,
        nodes,
        control_plane,
        scaler,
        around,
        workloads,
        has_replaced: false,
        repairs: Vec::new(),
    }
    .scenario(seed)
}

fn at(millis: u64, mut entry: Value) -> Value {
    entry["at"] = format!("{millis}ms").into();
    entry
}

fn apply(manifests: Vec<Value>) -> Value {
    json!({ "apply": entries(manifests) })
}

fn entries(manifests: Vec<Value>) -> Vec<Value> {
    manifests.into_iter().map(|manifest| json!({ "manifest": manifest })).collect()
}

impl Generator {
    fn scenario(mut self, seed: u64) -> Generated {
        let manifests = self.manifests();
        let begin = self.dice.pick(&BEGINNINGS);
        let (mut now, mut steps) = (begin, Vec::new());
        for _ in 0..self.dice.between(5, 30) {
            for step in self.step() {
                now += self.dice.pause();
                steps.push(at(now, step));
            }
        }
        let (mut calm, mut faults) = (now, Vec::new());
        for _ in 0..self.dice.between(0, 4) {
            let longest = self.dice.pick(&[2_000, 15_000, 70_000, 200_000, LONGEST_FAULT]);
            let (from, lasts) = (self.dice.between(begin, now), self.dice.between(longest / 2, longest));
            faults.push(at(from, self.fault(lasts)));
            calm = calm.max(from + lasts);
        }
        // Steps that an outage has held up come first, and drains end by their timeout.
        calm += 150_000;
        steps.extend(self.repairs.iter().zip(0..).map(|(step, nth)| at(calm + 2_000 * nth, step.clone())));
        steps.iter_mut().for_each(|step| step["mayFail"] = true.into());
        let looks = QUIET_TIMES.map(|quiet| calm / 1_000 + quiet);
        let end = looks[2];
        let served = self.workloads.iter().filter(|workload| workload.has_service).take(2);
        let traffic = served.flat_map(|workload| {
            let during = |from: u64, until: u64| {
                json!({
                    "service": workload.path(), "rate": "1/s", "start": format!("{from}s"), "end": format!("{until}s"),
                })
            };
            [during(begin / 1_000, now / 1_000 + 120)].into_iter().chain(looks.map(|look| during(look - 10, look - 5)))
        });
        let behaviours: Value = self.workloads.iter().map(|it| (it.name.clone(), it.behaviour.clone())).collect();
        let mut scenario = json!({
            "version": 1, "name": format!("random-{seed}"), "seed": seed, "duration": format!("{end}s"),
            "traffic": traffic.collect::<Vec<_>>(),
            "behaviours": behaviours,
            "cluster": self.cluster(), "workload": entries(manifests), "steps": steps, "faults": faults,
        });
        match begin > BEGINNINGS[0] && self.dice.one_in(4) {
            true => scenario["initial"] = "running".into(),
            false => scenario["workloadAt"] = "10s".into(),
        }
        if self.scaler == Some(Scaler::ClusterAutoscaler) {
            let groups = json!({ "worker": { "min": LASTING_NODES, "max": 12 } });
            let handler = self.dice.one_in(2);
            scenario["autoscaling"] = json!({
                "clusterAutoscaler": {
                    "groups": groups, "scaleDownUnneededTime": "1m", "scaleDownDelayAfterAdd": "1m",
                    "terminationHandler": handler,
                },
            });
        }
        Generated { scenario, busy: (begin, now), looks }
    }

    fn cluster(&mut self) -> Value {
        let mut nodes = json!({ "name": "worker", "count": self.nodes, "labels": { "pool": "general" } });
        if self.scaler.is_some() {
            (nodes["zones"], nodes["instanceType"], nodes["spot"]) = (json!(["a"]), "m5.xlarge".into(), true.into());
        } else {
            (nodes["zones"], nodes["capacity"]) =
                (json!(["a", "b"]), json!({ "cpu": 16, "memory": "8Gi", "pods": 30 }));
        }
        if self.scaler == Some(Scaler::Karpenter) {
            nodes["labels"]["karpenter.sh/nodepool"] = "default".into();
        }
        if self.scaler.is_none() && self.dice.one_in(6) {
            let spec = json!({ "containers": [{ "name": "main", "image": "static:1" }] });
            let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "static" }, "spec": spec });
            nodes["staticPods"] = entries(vec![pod]).into();
        }
        let shutdown = self.dice.pick(&["0s", "20s"]);
        let kubelet = json!({ "serializeImagePulls": !self.dice.one_in(4), "shutdownGracePeriod": shutdown });
        let (etcd, servers, replicas) = self.control_plane;
        json!({
            "nodes": [nodes],
            "controlPlane": {
                "etcd": etcd, "apiServers": servers, "controllerManagers": replicas, "schedulers": replicas,
            },
            "images": { "defaultSize": self.dice.pick(&["20M", "200M", "800M"]) },
            "timings": { "kubelet": kubelet }, "kubernetesVersion": self.dice.pick(&["1.34", "1.35", "1.36", "1.37"]),
        })
    }

    fn manifests(&mut self) -> Vec<Value> {
        let mut all = self.classes.clone();
        if self.around.has_namespace {
            all.push(workloads::namespace());
            if self.dice.one_in(2) {
                all.push(workloads::quota(self.dice.between(3, 8)));
                self.repairs.push(apply(vec![workloads::quota(500)]));
            }
        }
        if self.scaler == Some(Scaler::Karpenter) {
            all.push(workloads::node_pool());
        }
        all.extend(self.workloads.iter().flat_map(Workload::manifests));
        if self.dice.one_in(5) {
            all.extend(workloads::webhook(&mut self.dice));
        }
        all
    }

    fn repair(&mut self, step: Value) {
        if !self.repairs.contains(&step) {
            self.repairs.push(step);
        }
    }

    fn node(&mut self) -> String {
        format!("worker-{}", self.dice.between(1, self.nodes))
    }

    fn spare_node(&mut self) -> String {
        format!("worker-{}", self.dice.between(LASTING_NODES + 1, self.nodes))
    }

    /// A step, or a few that belong together.
    fn step(&mut self) -> Vec<Value> {
        if self.dice.one_in(4) {
            return self.step_for_nodes();
        } else if self.dice.one_in(15) {
            return self.step_for_all();
        }
        let workload = self.dice.pick(&self.workloads);
        let (path, kind, dice) = (workload.path(), workload.kind, &mut self.dice);
        let target = |kind: &str, name: &str| json!({ "kind": kind, "name": name, "namespace": workload.namespace });
        let with = |mut object: Value, field: &str, value: Value| {
            object[field] = value;
            object
        };
        let patch =
            |spec: Value| json!({ "patch": with(target(kind, &workload.name), "fields", json!({ "spec": spec })) });
        let rolls = matches!(kind, "Deployment" | "StatefulSet" | "DaemonSet");
        let again = apply(workload.manifests());
        match dice.between(0, 13) {
            0..=2 if workload.most_replicas > 0 => {
                vec![json!({ "scale": { "workload": path, "replicas": dice.between(0, workload.most_replicas) } })]
            }
            1..=4 if rolls => {
                let image = format!("{}:{}", workload.name, dice.between(1, 4));
                vec![json!({ "setImage": { "workload": path, "container": "main", "image": image } })]
            }
            5 if rolls => vec![json!({ "restart": { "workload": path } })],
            6 if matches!(kind, "Deployment" | "Job" | "CronJob") => {
                let field = if kind == "Deployment" { "paused" } else { "suspend" };
                let step = patch(json!({ field: !dice.one_in(3) }));
                self.repair(patch(json!({ field: false })));
                vec![step]
            }
            6 if kind == "StatefulSet" => {
                let pod = target("Pod", &format!("{}-{}", workload.name, dice.between(0, 2)));
                vec![json!({ "delete": with(pod, "gracePeriodSeconds", dice.pick(&[0, 1, 30]).into()) })]
            }
            7 if workload.has_service => {
                self.repair(apply(vec![workload.service()]));
                vec![json!({ "delete": target("Service", &workload.name) }), apply(vec![workload.service()])]
            }
            8 if workload.namespace != "default" && dice.one_in(2) => {
                let all = [vec![workloads::namespace()], workload.manifests()].concat();
                self.repairs.insert(0, apply(all));
                vec![json!({ "delete": { "kind": "Namespace", "name": workload.namespace } })]
            }
            9 | 10 => {
                // An orphaned ephemeral claim would block the next pod of that name.
                let cascade = dice.pick(&["background", "foreground", "orphan"][..if kind == "Pod" { 2 } else { 3 }]);
                let delete = json!({ "delete": with(target(kind, &workload.name), "cascade", cascade.into()) });
                if dice.one_in(3) { vec![delete] } else { vec![delete, again] }
            }
            // A StatefulSet never replaces a pod that is not ready.
            11 if rolls && kind != "StatefulSet" => {
                let set = |tag: &str| {
                    json!({
                        "setImage": { "workload": path, "image": format!("{}:{tag}", workload.name) },
                    })
                };
                let step = set(dice.pick(&["crashes", "leaks"]));
                self.repair(again);
                self.repair(set("5"));
                vec![step]
            }
            // More pods than the nodes have room for.
            12 if workload.most_replicas > 2 && self.scaler.is_none() && kind == "Deployment" && dice.one_in(4) => {
                let scale = |replicas: u64| json!({ "scale": { "workload": path, "replicas": replicas } });
                self.repair(again);
                self.repair(scale(2));
                vec![scale(self.nodes * 30)]
            }
            _ => vec![again],
        }
    }

    /// Takes something away for a while that all workloads may need, or breaks all watches.
    fn step_for_all(&mut self) -> Vec<Value> {
        let class = self.dice.pick(&self.classes);
        match self.dice.between(0, 2) {
            0 => vec![json!({ "etcdCompact": {} })],
            1 if self.control_plane.0 > 1 => {
                vec![json!({ "etcdMoveLeader": format!("etcd-{}", self.dice.between(1, 3)) })]
            }
            _ => {
                let delete = json!({ "delete": { "kind": class["kind"], "name": class["metadata"]["name"] } });
                let again = apply(vec![class]);
                self.repairs.insert(0, again.clone());
                vec![delete, again]
            }
        }
    }

    fn step_for_nodes(&mut self) -> Vec<Value> {
        let node = self.node();
        let label = |value: Value| {
            json!({
                "patch": { "kind": "Node", "name": node, "fields": { "metadata": { "labels": { "pool": value } } } },
            })
        };
        let (step, undo) = match self.dice.between(0, 9) {
            0 => (json!({ "cordon": node }), json!({ "uncordon": node })),
            1..=3 => (json!({ "drain": node, "drainTimeout": "1m" }), json!({ "uncordon": node })),
            4 | 5 => {
                let effect = self.dice.pick(&["NoExecute", "NoExecute", "NoSchedule"]);
                let taint = |remove: bool| {
                    json!({
                        "taint": { "node": node, "key": "repair", "effect": effect, "remove": remove },
                    })
                };
                (taint(false), taint(true))
            }
            6 => (label(Value::Null), label("general".into())),
            7 if self.scaler.is_none() => {
                return vec![json!({ "delete": { "kind": "Node", "name": self.spare_node() } })];
            }
            8 if self.scaler.is_none() => return vec![json!({ "addNodes": { "selector": "worker-1", "count": 1 } })],
            9 if self.scaler.is_none() && !self.has_replaced => {
                let spare = self.spare_node();
                self.has_replaced = true;
                self.repair(json!({ "uncordon": spare }));
                let how = json!({
                    "selector": spare, "surge": self.dice.between(0, 1), "force": true, "drainTimeout": "1m",
                    "provisioningDelay": "10s",
                });
                return vec![json!({ "replaceNodes": how })];
            }
            _ => return vec![json!({ "uncordon": node })],
        };
        self.repair(undo.clone());
        if self.dice.one_in(2) { vec![step, undo] } else { vec![step] }
    }

    fn fault(&mut self, lasts: u64) -> Value {
        let latency = json!({ "constant": format!("{}ms", self.dice.between(1, 400)) });
        let (node, place) = (json!({ "nodes": [self.node()] }), self.place());
        let (what, how) = match self.dice.between(0, 21) {
            0 | 1 => ("kill", json!([self.process()])),
            2 | 3 => ("pause", json!([self.process()])),
            4 => ("powerLoss", place),
            5 => ("reboot", place),
            6 => ("freeze", place),
            7 | 8 => ("partition", json!({ "from": place, "oneWay": self.dice.one_in(3) })),
            9 => ("slowLink", json!({ "from": place, "latency": latency, "loss": "5%" })),
            10 => ("slowDisk", json!({ "on": place, "latency": latency })),
            11 => ("diskStall", place),
            // A DaemonSet with maxSurge would create thousands of pods there, as upstream does.
            12 if !self.workloads.iter().any(Workload::is_surging_daemon_set) => ("diskFull", node),
            13 => ("slowMachine", json!({ "on": place, "cpu": "30%", "network": "5%" })),
            14 => ("clockDrift", json!({ "on": place, "ppm": self.dice.pick(&[-50_000, -500, 500, 50_000]) })),
            15 => ("kubeletDown", node),
            16 => ("runtimePause", node),
            17 => ("registryDown", json!(true)),
            18 => ("registrySlow", json!("10Mbit/s")),
            19 | 20 if self.scaler.is_some() => {
                return json!({ "spotInterruption": { "randomNodes": self.dice.between(1, 2) } });
            }
            21 if self.scaler.is_some() => ("noCapacity", json!({ "zones": ["a"] })),
            12 | 19 => ("kubeletDown", node),
            _ => {
                let workload = self.dice.pick(&self.workloads).path();
                return json!({ "containerCrash": { "workload": workload, "count": self.dice.between(1, 3) } });
            }
        };
        json!({ "for": format!("{lasts}ms"), what: how })
    }

    fn place(&mut self) -> Value {
        match self.dice.one_in(2) {
            true => json!({ "nodes": [self.node()] }),
            false => json!({ "machines": [format!("control-plane-{}", self.dice.between(1, self.control_plane.0))] }),
        }
    }

    fn process(&mut self) -> String {
        let (members, servers, _) = self.control_plane;
        match self.dice.between(0, 6) {
            0 => format!("etcd-{}", self.dice.between(1, members)),
            1 | 2 => format!("apiserver-{}", self.dice.between(1, servers)),
            3 => format!("kubelet-{}", self.node()),
            _ => self
                .dice
                .pick(&["etcd-leader", "controller-manager-leader", "controller-manager-leader", "scheduler-leader"])
                .to_owned(),
        }
    }
}
