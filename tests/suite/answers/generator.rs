//! Makes a healthy application from a seed, and then does a few things to it. It combines calls,
//! needs, DNS, policies, balancers, starved nodes and autoscalers. The load is constant.

use serde_json::{Value, json};

use crate::convergence::generator::Dice;

/// Each workload calls only later ones. The first gets the traffic.
const NAMES: [&str; 4] = ["web", "api", "cache", "db"];
const OUTSIDE: &str = "pay.example.com";

pub struct Application {
    pub scenario: Value,
    dice: Dice,
    names: &'static [&'static str],
    nodes: u64,
    has_dns: bool,
}

fn push(list: &mut Value, item: Value) {
    match list {
        Value::Array(items) => items.push(item),
        _ => *list = json!([item]),
    }
}

fn object(version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let namespace = if name.contains("dns") { "kube-system" } else { "default" };
    let metadata = json!({ "name": name, "namespace": namespace });
    json!({ "manifest": { "apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec } })
}

impl Application {
    /// An application without faults and steps.
    pub fn new(seed: u64) -> Application {
        let mut dice = Dice::new(seed, "application");
        let nodes = dice.between(2, 4);
        let replicas = dice.pick(&[1, 1, 1, 3]);
        let scenario = json!({
            "version": 1, "name": format!("application-{seed}"), "seed": seed, "initial": "running",
            "duration": dice.pick(&["3m", "4m", "8m"]),
            "cluster": {
                "nodes": [{ "name": "worker", "count": nodes, "instanceType": "m5.xlarge", "zones": ["a", "b"] }],
                "controlPlane": { "etcd": replicas, "apiServers": replicas, "controllerManagers": 1, "schedulers": 1 },
                "starvation": { "memory": "2Gi", "lasts": dice.pick(&["20s", "70s"]) },
            },
            "external": { OUTSIDE: { "latency": "20ms" } },
            "steps": [], "faults": [],
        });
        let names = &NAMES[..dice.between(2, 4) as usize];
        let mut application = Application { scenario, names, nodes, has_dns: dice.one_in(2), dice };
        for position in 0..names.len() {
            application.add_workload(position);
        }
        application.add_network();
        application.add_autoscalers();
        application
    }

    fn add(&mut self, entry: Value) {
        push(&mut self.scenario["workload"], entry);
    }

    fn deployment(&mut self, name: &str, labels: &Value, replicas: u64) -> Value {
        let requests = json!({ "cpu": self.dice.pick(&["100m", "400m"]), "memory": "128Mi" });
        let mut container = json!({ "name": "main", "image": "app:1", "resources": { "requests": requests } });
        for (probe, lacking) in [("readinessProbe", 4), ("livenessProbe", 2)] {
            if !self.dice.one_in(lacking) {
                container[probe] = json!({ "httpGet": { "port": 80 }, "periodSeconds": self.dice.pick(&[3, 10]) });
            }
        }
        if self.dice.one_in(2) {
            container["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": 5 } } });
        }
        let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
        let strategy = json!({ "type": if self.dice.one_in(6) { "Recreate" } else { "RollingUpdate" } });
        let spec = json!({ "replicas": replicas, "strategy": strategy, "selector": { "matchLabels": labels }, "template": template });
        object("apps/v1", "Deployment", name, spec)
    }

    fn add_workload(&mut self, position: usize) {
        let name = self.names[position];
        let labels = json!({ "app": name });
        let replicas = self.dice.between(1, 3);
        let deployment = self.deployment(name, &labels, replicas);
        self.add(deployment);
        self.add(object("v1", "Service", name, json!({ "selector": labels, "ports": [{ "port": 80 }] })));

        let mut behaviour = json!({
            "readyAfter": self.dice.pick(&["1s", "4s"]),
            "serviceTime": self.dice.pick(&["5ms", "40ms"]),
            "memory": { "constant": "100Mi" },
            "cpu": { "perRequest": { "idle": "10m", "each": "5m" } },
            "images": {
                "app:slow": { "serviceTime": "900ms" },
                "app:wrong": { "errorRate": "50%" },
                "app:crashing": { "exitsAfter": "15s", "exitCode": 1 },
            },
        });
        if self.dice.one_in(2) {
            behaviour["serving"] =
                json!({ "concurrency": self.dice.pick(&[3, 8]), "queue": self.dice.pick(&[10, 200]) });
        }
        for (distance, host) in self.names[position + 1..].iter().chain([&OUTSIDE]).enumerate() {
            if distance == 0 || self.dice.one_in(4) {
                push(&mut behaviour["calls"], self.call(host));
            }
            if self.dice.one_in(7) {
                let purpose = self.dice.pick(&["readinessProbe", "livenessProbe", "start"]);
                let needs = [json!({ "host": host, "for": [purpose] }), json!({ "host": host, "exitsAfter": "10s" })];
                push(&mut behaviour["needs"], self.dice.pick(&needs));
            }
        }
        self.scenario["behaviours"][name] = behaviour;
    }

    fn call(&mut self, host: &str) -> Value {
        let mut call = json!({ "host": host, "timeout": self.dice.pick(&["800ms", "2s", "10s"]) });
        for (field, value) in [
            ("optional", json!(true)),
            ("retries", json!({ "attempts": 3 })),
            ("keepAlive", json!(4)),
            ("maxConcurrent", json!(8)),
            ("outlierDetection", json!({ "maxEjected": "50%" })),
        ] {
            if self.dice.one_in(5) {
                call[field] = value;
            }
        }
        call
    }

    fn add_network(&mut self) {
        let rate = self.dice.pick(&[4, 8]);
        self.scenario["traffic"] =
            json!([{ "service": "web", "rate": format!("{rate}/s"), "timeout": self.dice.pick(&["1s", "3s"]) }]);
        if self.dice.one_in(4) {
            self.scenario["traffic"][0]["retries"] = json!({ "attempts": 3 });
        }
        if self.has_dns {
            let labels = json!({ "k8s-app": "kube-dns" });
            let deployment = self.deployment("coredns", &labels, 2);
            self.add(deployment);
            let ports = json!([{ "name": "dns", "port": 53, "protocol": "UDP" }]);
            self.add(object("v1", "Service", "kube-dns", json!({ "selector": labels, "ports": ports })));
            self.scenario["networking"]["dns"] =
                json!({ "capacity": format!("{}/s", rate * self.dice.pick(&[30, 1000])) });
        }
        if self.dice.one_in(2) {
            let service = &mut self.scenario["workload"][1]["manifest"]["spec"];
            service["type"] = "LoadBalancer".into();
            service["externalTrafficPolicy"] = self.dice.pick(&["Local", "Cluster"]).into();
            self.scenario["networking"]["loadBalancers"] =
                json!([{ "service": "web", "targets": self.dice.pick(&["nodes", "pods"]) }]);
        }
        if self.dice.one_in(6) {
            self.scenario["cluster"]["timings"] = json!({ "kubeProxy": { "delay": "15s" } });
        }
    }

    fn add_autoscalers(&mut self) {
        if self.dice.one_in(4) {
            let target = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" });
            let least = self.scenario["workload"][0]["manifest"]["spec"]["replicas"].clone();
            let spec = json!({ "scaleTargetRef": target, "minReplicas": least, "maxReplicas": 6, "targetCPUUtilizationPercentage": 60 });
            self.add(object("autoscaling/v1", "HorizontalPodAutoscaler", "web", spec));
        }
        if self.dice.one_in(4) {
            self.scenario["autoscaling"] =
                json!({ "clusterAutoscaler": { "groups": { "worker": { "min": self.nodes, "max": 6 } } } });
        }
    }

    /// Adds up to three faults and steps, each at a second of its own.
    pub fn disturb(&mut self) {
        let mut second = 20;
        for _ in 0..self.dice.between(1, 3) {
            second += self.dice.between(3, 40);
            let (list, mut entry) = if self.dice.one_in(3) { ("steps", self.step()) } else { ("faults", self.fault()) };
            entry["at"] = format!("{second}s").into();
            push(&mut self.scenario[list], entry);
        }
    }

    /// Adds a fault that is too weak to do anything, and returns its second.
    pub fn add_harmless_fault(&mut self) -> u64 {
        let node = json!({ "nodes": [self.node()] });
        let mut fault = self.dice.pick(&[
            json!({ "slowMachine": { "on": node, "cpu": "99%" } }),
            json!({ "slowMachine": { "on": { "zones": ["a", "b"] }, "cpu": "99%" } }),
            json!({ "slowLink": { "from": node, "latency": "1ms" } }),
            json!({ "slowLink": { "from": { "zones": ["a"] }, "latency": "2ms" } }),
            json!({ "clockDrift": { "on": node, "ppm": 100 } }),
            json!({ "slowDisk": { "on": { "components": ["etcd-1"] }, "latency": "3ms" } }),
            json!({ "external": { "host": OUTSIDE, "latency": "21ms" } }),
        ]);
        let entries = || ["faults", "steps"].into_iter().flat_map(|list| super::items(&self.scenario[list]));
        let mut second = self.dice.between(10, 130);
        while entries().any(|entry| entry["at"] == format!("{second}s")) {
            second += 1;
        }
        fault["at"] = format!("{second}s").into();
        fault["for"] = self.dice.pick(&["30s", "400s"]).into();
        push(&mut self.scenario["faults"], fault);
        second
    }

    fn node(&mut self) -> String {
        format!("worker-{}", self.dice.between(1, self.nodes))
    }

    fn policy(&mut self, name: &str) -> Value {
        let policy = json!({ "podSelector": { "matchLabels": { "app": name } }, "policyTypes": [self.dice.pick(&["Ingress", "Egress"])] });
        object("networking.k8s.io/v1", "NetworkPolicy", name, policy)
    }

    fn step(&mut self) -> Value {
        let name = self.dice.pick(self.names);
        let mut steps = vec![
            json!({ "scale": { "workload": name, "replicas": self.dice.pick(&[0, 1, 5]) } }),
            json!({ "restart": { "workload": name } }),
            json!({ "setImage": { "workload": name, "image": self.dice.pick(&["app:slow", "app:wrong", "app:crashing"]) } }),
            json!({ "drain": self.node(), "mayFail": true }),
            json!({ "delete": { "kind": "Service", "name": name }, "mayFail": true }),
            json!({ "apply": [self.policy(name)] }),
        ];
        if self.has_dns {
            steps.push(json!({ "scale": { "workload": "coredns", "namespace": "kube-system", "replicas": self.dice.between(0, 1) } }));
        }
        self.dice.pick(&steps)
    }

    fn fault(&mut self) -> Value {
        let name = self.dice.pick(self.names);
        let node = json!({ "nodes": [self.node()] });
        let hunger =
            self.dice.pick(&[json!({ "memory": { "constant": "15Gi" } }), json!({ "cpu": { "constant": 8 } })]);
        let faults = [
            json!({ self.dice.pick(&["powerLoss", "reboot", "freeze"]): node }),
            json!({ self.dice.pick(&["kubeletDown", "runtimePause", "powerLoss"]): node }),
            json!({ self.dice.pick(&["routeLoss", "kubeProxyStall"]): node }),
            json!({ "mountFailure": { "on": node, "hangs": self.dice.one_in(2) } }),
            json!({ "partition": { "from": node } }),
            json!({ "slowLink": { "from": node, "latency": self.dice.pick(&["150ms", "700ms"]) } }),
            json!({ "slowMachine": { "on": node, "cpu": "3%" } }),
            json!({ "containerCrash": { "workload": name } }),
            json!({ "unready": { "workload": name, "count": 1 } }),
            json!({ "behaviour": { "workload": name, "becomes": hunger } }),
            json!({ "external": self.dice.pick(&[json!({ "host": OUTSIDE }), json!({ "host": OUTSIDE, "latency": "600ms" })]) }),
            json!({ "kill": [self.dice.pick(&["apiserver-1", "controller-manager-1"])] }),
        ];
        let mut fault = self.dice.pick(&faults);
        if fault["containerCrash"].is_null() {
            fault["for"] = self.dice.pick(&["15s", "70s", "70s", "400s"]).into();
        }
        fault
    }

    /// The arguments of `sim whatif` for one change, and the scenario with that change. A file to
    /// apply is written to `folder`.
    pub fn question(&mut self, folder: &str) -> ([String; 2], Value) {
        let name = self.dice.pick(self.names);
        let node = self.node();
        let image = self.dice.pick(&["app:2", "app:wrong", "app:crashing"]);
        let policy = self.policy(name);
        let file = super::write(&policy["manifest"], folder, &format!("{name}-{}", self.scenario["seed"]));
        let (flag, value, list, mut entry) = self.dice.pick(&[
            ("--drain", node.clone(), "steps", json!({ "drain": node })),
            ("--lose", format!("node/{node}"), "faults", json!({ "powerLoss": { "nodes": [node] } })),
            (
                "--set-image",
                format!("deployment/{name}={image}"),
                "steps",
                json!({ "setImage": { "workload": name, "image": image } }),
            ),
            ("--restart", format!("deployment/{name}"), "steps", json!({ "restart": { "workload": name } })),
            ("--apply", file, "steps", json!({ "apply": [policy] })),
        ]);
        let mut changed = self.scenario.clone();
        entry["at"] = "20s".into();
        push(&mut changed[list], entry);
        ([flag.to_owned(), value], changed)
    }
}
