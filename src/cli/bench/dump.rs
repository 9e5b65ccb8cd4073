//! Generates the dump of an invented EKS cluster of any size, as `kubectl get -o json` prints it.
//!
//! For each 220 nodes, the cluster has about 2,000 pods and 200 workloads, each with a Service. The
//! nodes are in two node groups and three zones, and about half of their CPU is requested. Some
//! workloads have volumes, budgets, spread constraints or anti-affinity. Some have weak points: a
//! single replica, or no sleep before they end. The same size always gives the same bytes.
//!
//! A *worn* cluster also has what makes questions about real ones slow. For each 220 nodes, one is
//! dead, two are cordoned, 20 are tainted spot nodes, and about 20 budgets allow no eviction.

use serde_json::{Value, json};

const ZONE: &str = "topology.kubernetes.io/zone";
const HOST: &str = "kubernetes.io/hostname";
const CREATED: &str = "2026-03-02T08:00:00Z";
const READY: &str = "2026-03-02T08:00:05Z";
const DUMPED: &str = "2026-03-05T09:00:00Z";
/// The node groups, each with its instance type and its memory in GiB. Each node has four cores.
const GROUPS: [(&str, &str, u32); 2] = [("general", "m5.xlarge", 16), ("memory", "r5.xlarge", 32)];
/// The CPU of a node that the workloads may request, in millicores.
const ROOM: usize = 3_600;
/// The Deployments take these numbers of replicas, and these requests in millicores, in turn.
const REPLICAS: [usize; 11] = [3, 12, 2, 6, 24, 4, 8, 1, 16, 3, 10];
const CPU: [usize; 4] = [250, 100, 500, 250];
/// The fewest nodes. Each zone has two.
pub const FEWEST_NODES: u32 = 6;

/// From this size on, `sim bench --dump` gives a worn cluster.
pub const WORN_FROM: u32 = 100;

/// The dump of a cluster with so many nodes, and with or without the Cluster Autoscaler.
pub fn generate(nodes: u32, is_autoscaled: bool, is_worn: bool) -> String {
    let nodes = nodes.max(FEWEST_NODES) as usize;
    let mut dump = Dump { items: Vec::new(), requested: vec![0; nodes], draws: 1, is_worn };
    (0..nodes).for_each(|number| dump.node(number));
    dump.add("v1", "Namespace", json!({ "name": "kube-system" }), json!({}));
    let class = json!({ "provisioner": "ebs.csi.aws.com", "volumeBindingMode": "WaitForFirstConsumer" });
    dump.add("storage.k8s.io/v1", "StorageClass", json!({ "name": "gp3" }), class);
    ["kube-proxy", "aws-node"].into_iter().for_each(|name| dump.daemon_set(name));
    (0..nodes * 10 / 11).for_each(|number| dump.application(number));
    if is_autoscaled {
        let limits = GROUPS.map(|(group, ..)| format!("--nodes=1:{}:{group}", 2 * nodes));
        let mut template = template("cluster-autoscaler", 100);
        let container = &mut template["spec"]["containers"][0];
        container["image"] = json!("registry.k8s.io/autoscaling/cluster-autoscaler:v1.34.1");
        container["command"] = json!(["./cluster-autoscaler", "--cloud-provider=aws", limits[0], limits[1]]);
        let hosts = dump.place(1, 100, false);
        dump.deployment(&json!({ "namespace": "kube-system", "name": "cluster-autoscaler" }), &template, &hosts);
    }
    format!("{{\"apiVersion\": \"v1\", \"kind\": \"List\", \"items\": [\n{}\n]}}\n", dump.items.join(",\n"))
}

/// The name of the node with this number.
fn node_name(number: usize) -> String {
    format!("node-{number}")
}

/// The zone of the node with this number.
pub fn zone(node: usize) -> &'static str {
    ["us-east-1a", "us-east-1b", "us-east-1c"][node % 3]
}

/// The objects so far.
struct Dump {
    items: Vec<String>,
    /// The CPU that the workloads request on each node, in millicores.
    requested: Vec<usize>,
    /// The state of the generator that chooses nodes.
    draws: usize,
    is_worn: bool,
}

impl Dump {
    fn is_dead(&self, node: usize) -> bool {
        self.is_worn && node % 220 == 97
    }

    fn is_spot(&self, node: usize) -> bool {
        self.is_worn && node % 11 == 10
    }

    /// Adds an object, and returns the owner references for its dependents.
    fn add(&mut self, version: &str, kind: &str, metadata: Value, mut object: Value) -> Value {
        let uid = format!("00000000-0000-4000-8000-{:012x}", self.items.len());
        let owner = json!({ "apiVersion": version, "kind": kind, "name": metadata["name"], "uid": uid });
        object["metadata"] = with(&metadata, json!({ "uid": uid, "creationTimestamp": CREATED, "generation": 1 }));
        self.items.push(with(&object, json!({ "apiVersion": version, "kind": kind })).to_string());
        json!([with(&owner, json!({ "controller": true }))])
    }

    /// An address that no other object has.
    fn address(&self, network: u8) -> String {
        let [.., high, middle, low] = self.items.len().to_be_bytes();
        format!("{network}.{high}.{middle}.{low}")
    }

    fn node(&mut self, number: usize) {
        let (name, (group, instance_type, memory)) = (node_name(number), GROUPS[usize::from(number % 4 == 3)]);
        let mut labels = json!({
            HOST: name, ZONE: zone(number), "topology.kubernetes.io/region": "us-east-1",
            "kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64",
            "eks.amazonaws.com/nodegroup": group, "node.kubernetes.io/instance-type": instance_type,
        });
        let mut status = json!({
            "capacity": { "cpu": "4", "memory": format!("{memory}Gi"), "pods": "58" },
            "allocatable": { "cpu": "3920m", "memory": format!("{}Gi", memory - 2), "pods": "58" },
            "conditions": [{ "type": "Ready", "status": "True", "lastTransitionTime": CREATED, "lastHeartbeatTime": DUMPED }],
        });
        let mut spec = json!({ "providerID": format!("aws:///{}/i-{number:017x}", zone(number)) });
        let taint = |key: &str, effect: &str| json!({ "key": key, "effect": effect });
        if self.is_dead(number) {
            status["conditions"][0]["status"] = json!("Unknown");
            spec["taints"] = json!(["NoSchedule", "NoExecute"].map(|it| taint("node.kubernetes.io/unreachable", it)));
        } else if self.is_spot(number) {
            labels["eks.amazonaws.com/nodegroup"] = json!(format!("spot-{group}"));
            labels["eks.amazonaws.com/capacityType"] = json!("SPOT");
            spec["taints"] = json!([taint("spot", "NoSchedule")]);
        } else if self.is_worn && number % 110 == 50 {
            spec["unschedulable"] = json!(true);
            spec["taints"] = json!([taint("node.kubernetes.io/unschedulable", "NoSchedule")]);
        }
        self.add("v1", "Node", json!({ "name": name, "labels": labels }), json!({ "spec": spec, "status": status }));
    }

    /// Chooses different nodes with room for up to `pods` pods, in the zones in turn.
    fn place(&mut self, pods: usize, cpu: usize, takes_spot: bool) -> Vec<usize> {
        let (nodes, first_zone, mut hosts) = (self.requested.len(), self.draws, Vec::new());
        for pod in 0..pods.min(nodes / 2) {
            // The generator of Park and Miller.
            self.draws = self.draws * 48_271 % 0x7fff_ffff;
            let mut candidates = (0..nodes).map(|step| (self.draws + step) % nodes);
            let suits = |node: &usize| {
                node % 3 == (first_zone + pod) % 3
                    && self.requested[*node] + cpu <= ROOM
                    && !hosts.contains(node)
                    && !self.is_dead(*node)
                    && (takes_spot || !self.is_spot(*node))
            };
            let Some(node) = candidates.find(suits) else { break };
            self.requested[node] += cpu;
            hosts.push(node);
        }
        hosts
    }

    /// Adds a workload with its Service and perhaps a budget. Twenty share a namespace.
    fn application(&mut self, number: usize) {
        let (namespace, name) = (format!("team-{}", number / 20), format!("app-{number}"));
        if number.is_multiple_of(20) {
            self.add("v1", "Namespace", json!({ "name": namespace }), json!({}));
        }
        let (meta, cpu) = (json!({ "namespace": namespace, "name": name }), CPU[number % CPU.len()]);
        let (mut template, selector) = (template(&name, cpu), json!({ "matchLabels": { "app": name } }));
        let spec = &mut template["spec"];
        if number % 7 != 6 {
            spec["containers"][0]["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": 5 } } });
        }
        if number % 3 == 1 {
            let spread = json!({ "maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "ScheduleAnyway" });
            spec["topologySpreadConstraints"] = json!([with(&spread, json!({ "labelSelector": selector }))]);
        }
        if number.is_multiple_of(5) {
            let apart = json!([{ "topologyKey": HOST, "labelSelector": selector }]);
            spec["affinity"] =
                json!({ "podAntiAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": apart } });
        }
        let takes_spot = self.is_worn && number % 4 == 1;
        if takes_spot {
            spec["tolerations"] = json!([{ "key": "spot", "operator": "Exists" }]);
        }
        let has_volumes = number % 20 == 2;
        let hosts = self.place(if has_volumes { 3 } else { REPLICAS[number % REPLICAS.len()] }, cpu, takes_spot);
        if has_volumes {
            self.stateful_set(&meta, &template, &hosts)
        } else {
            self.deployment(&meta, &template, &hosts)
        }
        let ports = json!([{ "port": 80, "targetPort": 8080 }]);
        let service = json!({ "clusterIP": self.address(172), "selector": { "app": name }, "ports": ports });
        self.add("v1", "Service", meta.clone(), json!({ "spec": service }));
        if number.is_multiple_of(2) && hosts.len() > 1 {
            let allowed = usize::from(!(self.is_worn && number.is_multiple_of(6) && hosts.len() <= 8));
            let status = json!({
                "observedGeneration": 1, "disruptionsAllowed": allowed,
                "expectedPods": hosts.len(), "currentHealthy": hosts.len(), "desiredHealthy": hosts.len() - allowed,
            });
            let budget = json!({ "spec": { "maxUnavailable": allowed, "selector": selector }, "status": status });
            self.add("policy/v1", "PodDisruptionBudget", meta, budget);
        }
    }

    fn deployment(&mut self, meta: &Value, template: &Value, hosts: &[usize]) {
        let meta = with(meta, json!({ "annotations": { "deployment.kubernetes.io/revision": "1" } }));
        let owners = self.add("apps/v1", "Deployment", meta.clone(), replicated(template, hosts.len()));
        let (name, mut template) = (format!("{}-7d9c5b6f4", name_of(&meta)), template.clone());
        template["metadata"]["labels"]["pod-template-hash"] = json!("7d9c5b6f4");
        let own = json!({ "name": name, "labels": template["metadata"]["labels"], "ownerReferences": owners });
        let owners = self.add("apps/v1", "ReplicaSet", with(&meta, own), replicated(&template, hosts.len()));
        for (number, host) in hosts.iter().enumerate() {
            self.pod(&meta["namespace"], &format!("{name}-{number:05}"), &owners, &template, *host);
        }
    }

    fn stateful_set(&mut self, meta: &Value, template: &Value, hosts: &[usize]) {
        let (name, size) = (name_of(meta), json!({ "storage": "20Gi" }));
        let class = json!({ "accessModes": ["ReadWriteOnce"], "storageClassName": "gp3" });
        let claim = with(&class, json!({ "resources": { "requests": size } }));
        let mut set = replicated(template, hosts.len());
        set["spec"]["serviceName"] = json!(name);
        set["spec"]["volumeClaimTemplates"] = json!([{ "metadata": { "name": "data" }, "spec": claim }]);
        let owners = self.add("apps/v1", "StatefulSet", meta.clone(), set);
        for (number, host) in hosts.iter().enumerate() {
            let (claim_name, volume_name) = (format!("data-{name}-{number}"), format!("pv-{name}-{number}"));
            let claim_meta = with(meta, json!({ "name": claim_name }));
            let terms = json!([{ "matchExpressions": [{ "key": ZONE, "operator": "In", "values": [zone(*host)] }] }]);
            let volume = json!({
                "capacity": size, "claimRef": claim_meta, "nodeAffinity": { "required": { "nodeSelectorTerms": terms } },
                "csi": { "driver": "ebs.csi.aws.com", "volumeHandle": volume_name },
            });
            let bound = |spec: Value| json!({ "spec": spec, "status": { "phase": "Bound" } });
            self.add("v1", "PersistentVolume", json!({ "name": volume_name }), bound(with(&class, volume)));
            let claim = with(&claim, json!({ "volumeName": volume_name }));
            self.add("v1", "PersistentVolumeClaim", claim_meta, bound(claim));
            let mut pod = template.clone();
            pod["spec"]["volumes"] = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": claim_name } }]);
            self.pod(&meta["namespace"], &format!("{name}-{number}"), &owners, &pod, *host);
        }
    }

    fn daemon_set(&mut self, name: &str) {
        let (nodes, mut template) = (self.requested.len(), template(name, 50));
        template["spec"]["tolerations"] = json!([{ "operator": "Exists" }]);
        let spec = json!({ "selector": { "matchLabels": template["metadata"]["labels"] }, "template": template });
        let status = json!({
            "observedGeneration": 1, "desiredNumberScheduled": nodes, "currentNumberScheduled": nodes,
            "updatedNumberScheduled": nodes, "numberReady": nodes, "numberAvailable": nodes,
        });
        let meta = json!({ "namespace": "kube-system", "name": name });
        let owners = self.add("apps/v1", "DaemonSet", meta.clone(), json!({ "spec": spec, "status": status }));
        (0..nodes)
            .for_each(|node| self.pod(&meta["namespace"], &format!("{name}-{node:05}"), &owners, &template, node));
    }

    fn pod(&mut self, namespace: &Value, name: &str, owners: &Value, template: &Value, node: usize) {
        let mut spec = with(&template["spec"], json!({ "nodeName": node_name(node) }));
        if owners[0]["kind"] != "DaemonSet" {
            let keys = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];
            let tolerate =
                |key| json!({ "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300 });
            let own = spec["tolerations"].as_array().cloned().unwrap_or_default();
            spec["tolerations"] = own.into_iter().chain(keys.map(tolerate)).collect();
        }
        let times = [("PodScheduled", CREATED), ("Initialized", CREATED), ("ContainersReady", READY), ("Ready", READY)];
        let running = json!({ "running": { "startedAt": CREATED } });
        let mut status = json!({
            "phase": "Running", "podIP": self.address(10), "startTime": CREATED,
            "conditions": times.map(|(kind, at)| json!({ "type": kind, "status": "True", "lastTransitionTime": at })),
            "containerStatuses": [{ "name": "main", "ready": true, "started": true, "restartCount": 0, "state": running }],
        });
        if self.is_dead(node) {
            status["conditions"][3]["status"] = json!("False");
        }
        let own = json!({ "namespace": namespace, "name": name, "ownerReferences": owners });
        self.add("v1", "Pod", with(&template["metadata"], own), json!({ "spec": spec, "status": status }));
    }
}

fn template(name: &str, cpu: usize) -> Value {
    let container = json!({
        "name": "main", "image": format!("registry.example.com/{name}:1.0"), "ports": [{ "containerPort": 8080 }],
        "resources": { "requests": { "cpu": format!("{cpu}m"), "memory": format!("{}Mi", 3 * cpu) } },
        "readinessProbe": { "httpGet": { "path": "/healthz", "port": 8080 }, "periodSeconds": 5 },
    });
    json!({ "metadata": { "labels": { "app": name } }, "spec": { "containers": [container] } })
}

/// The spec and the status of a workload whose pods are all ready.
fn replicated(template: &Value, pods: usize) -> Value {
    json!({
        "spec": { "replicas": pods, "selector": { "matchLabels": template["metadata"]["labels"] }, "template": template },
        "status": {
            "observedGeneration": 1, "replicas": pods, "updatedReplicas": pods, "readyReplicas": pods, "availableReplicas": pods,
        },
    })
}

fn name_of(meta: &Value) -> &str {
    meta["name"].as_str().expect("each generated object has a name")
}

/// A JSON object with further fields.
fn with(object: &Value, further: Value) -> Value {
    let mut object = object.clone();
    if let (Value::Object(fields), Value::Object(further)) = (&mut object, further) {
        fields.extend(further);
    }
    object
}
