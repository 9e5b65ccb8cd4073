//! The manifests of random scenarios.

use serde_json::{Value, json};

use super::generator::Dice;

const KINDS: [&str; 12] = [
    "Deployment",
    "Deployment",
    "Deployment",
    "StatefulSet",
    "StatefulSet",
    "DaemonSet",
    "DaemonSet",
    "ReplicaSet",
    "ReplicationController",
    "Job",
    "CronJob",
    "Pod",
];
const NAMESPACE: &str = "shop";

#[derive(Clone, Copy)]
pub struct Surroundings {
    /// The nodes are small, and an autoscaler adds more.
    pub is_autoscaled: bool,
    pub has_namespace: bool,
}

/// A workload with the objects that belong to it.
#[derive(Clone)]
pub struct Workload {
    pub kind: &'static str,
    pub name: String,
    pub namespace: &'static str,
    /// How many pods always find a node. 0 if the kind can't be scaled.
    pub most_replicas: u64,
    pub has_service: bool,
    pub behaviour: Value,
    spec: Value,
    /// A claim, a budget, an autoscaler.
    others: Vec<Value>,
}

fn manifest(kind: &str, namespace: &str, name: &str, spec: Value) -> Value {
    let group = match kind {
        "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet" => "apps/v1",
        "Job" | "CronJob" => "batch/v1",
        "PodDisruptionBudget" => "policy/v1",
        "HorizontalPodAutoscaler" => "autoscaling/v2",
        _ => "v1",
    };
    let metadata = json!({ "name": name, "namespace": namespace, "labels": { "app": name } });
    json!({ "apiVersion": group, "kind": kind, "metadata": metadata, "spec": spec })
}

fn claim(mode: &str) -> Value {
    json!({ "accessModes": [mode], "storageClassName": "disk", "resources": { "requests": { "storage": "1Gi" } } })
}

impl Workload {
    pub fn random(number: u64, around: Surroundings, dice: &mut Dice) -> Workload {
        let kind = dice.pick(&KINDS);
        let is_finite = matches!(kind, "Job" | "CronJob");
        let mut workload = Workload {
            kind,
            name: format!("{}{number}", kind[..3].to_lowercase()),
            namespace: if around.has_namespace && !dice.one_in(3) { NAMESPACE } else { "default" },
            most_replicas: if is_finite || matches!(kind, "DaemonSet" | "Pod") { 0 } else { 6 },
            has_service: !is_finite && !dice.one_in(3),
            behaviour: json!({
                "readyAfter": dice.pick(&["0s", "1s", "15s"]), "stopsAfter": dice.pick(&["0s", "2s", "20s", "2m"]),
            }),
            spec: Value::Null,
            others: Vec::new(),
        };
        let leak = json!({ "memory": { "leak": { "growth": "1Gi", "per": "10s" } } });
        let [crashes, leaks] = ["crashes", "leaks"].map(|tag| format!("{}:{tag}", workload.name));
        workload.behaviour["images"] = json!({ crashes: { "exitsAfter": "2s", "exitCode": 1 }, leaks: leak });
        let mut pod = workload.pod(around, dice);
        let mut spec = workload.placement(&mut pod, around, dice);
        if is_finite {
            pod["restartPolicy"] = dice.pick(&["Never", "OnFailure"]).into();
            workload.behaviour["exitsAfter"] = dice.pick(&["2s", "20s", "50s"]).into();
            workload.behaviour["exitCode"] = u64::from(dice.one_in(4)).into();
        }
        spec["template"] = json!({ "metadata": { "labels": { "app": workload.name } }, "spec": pod });
        workload.spec = workload.complete(spec, dice);
        workload.add_budget_and_autoscaler(dice);
        workload
    }

    fn pod(&mut self, around: Surroundings, dice: &mut Dice) -> Value {
        let cpu = match self.kind {
            "DaemonSet" => "100m",
            _ if around.is_autoscaled => "900m",
            _ => "200m",
        };
        let mut main = json!({
            "name": "main", "image": format!("{}:1", self.name),
            "resources": { "requests": { "cpu": cpu, "memory": "64Mi" } },
        });
        for (probe, threshold) in [("readinessProbe", 3), ("livenessProbe", 30), ("startupProbe", 30)] {
            if dice.one_in(3) {
                main[probe] = json!({
                    "tcpSocket": { "port": 80 }, "periodSeconds": dice.pick(&[2, 5, 10]), "failureThreshold": threshold,
                });
            }
        }
        if dice.one_in(5) {
            main["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": 5 } } });
        }
        if dice.one_in(5) {
            main["imagePullPolicy"] = "Always".into();
        }
        let (mut containers, mut inits) = (vec![main], Vec::new());
        containers.extend(dice.one_in(4).then(|| json!({ "name": "second", "image": "second:1" })));
        inits.extend(dice.one_in(4).then(|| json!({ "name": "proxy", "image": "proxy:1", "restartPolicy": "Always" })));
        if dice.one_in(3) {
            inits.push(json!({ "name": "init", "image": "init:1" }));
            self.behaviour["containers"] =
                json!({ "init": { "exitsAfter": dice.pick(&["200ms", "3s", "12s"]), "exitCode": 0 } });
        }
        let mut pod = json!({
            "containers": containers, "initContainers": inits, "terminationGracePeriodSeconds": dice.pick(&[5, 30, 30]),
        });
        if dice.one_in(5) {
            pod["priorityClassName"] = "high".into();
        }
        pod
    }

    /// Gives the pod a volume or a rule of placement, but not both: they could contradict each
    /// other. Returns the part of the workload's spec that follows from it.
    fn placement(&mut self, pod: &mut Value, around: Surroundings, dice: &mut Dice) -> Value {
        let own = json!({ "matchLabels": { "app": self.name } });
        let term = |key: &str| {
            json!({
                "requiredDuringSchedulingIgnoredDuringExecution": [{ "labelSelector": own, "topologyKey": key }],
            })
        };
        match dice.between(0, 10) {
            0 | 1 if self.kind == "StatefulSet" => {
                let policy = json!({
                    "whenDeleted": dice.pick(&["Retain", "Delete"]), "whenScaled": dice.pick(&["Retain", "Delete"]),
                });
                let template = json!({ "metadata": { "name": "data" }, "spec": claim("ReadWriteOnce") });
                return json!({ "volumeClaimTemplates": [template], "persistentVolumeClaimRetentionPolicy": policy });
            }
            0 if self.kind != "DaemonSet" => {
                self.others.push(manifest("PersistentVolumeClaim", self.namespace, &self.name, claim("ReadWriteMany")));
                pod["volumes"] = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": self.name } }]);
            }
            1 | 2 if self.kind != "DaemonSet" => {
                pod["volumes"] = json!([{
                    "name": "scratch", "ephemeral": { "volumeClaimTemplate": { "spec": claim("ReadWriteOnce") } },
                }]);
            }
            8 if self.kind == "Deployment" => {
                let mode = dice.pick(&["ReadWriteOnce", "ReadWriteOncePod"]);
                self.others.push(manifest("PersistentVolumeClaim", self.namespace, &self.name, claim(mode)));
                pod["volumes"] = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": self.name } }]);
                self.most_replicas = 1;
                return json!({ "strategy": { "type": "Recreate" } });
            }
            9 => {
                let brief = |key: &str| {
                    json!({
                        "key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 10,
                    })
                };
                pod["tolerations"] = json!([brief("repair"), brief("node.kubernetes.io/unreachable")]);
            }
            3 => pod["nodeSelector"] = json!({ "pool": "general" }),
            4 => {
                let zone = json!({ "key": "topology.kubernetes.io/zone", "operator": "In", "values": ["a"] });
                let required = json!({ "nodeSelectorTerms": [{ "matchExpressions": [zone] }] });
                pod["affinity"] =
                    json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": required } });
            }
            5 if self.most_replicas > 0 => {
                pod["affinity"] = json!({ "podAntiAffinity": term("kubernetes.io/hostname") });
                self.most_replicas = super::generator::LASTING_NODES;
                if self.kind == "Deployment" {
                    return json!({ "strategy": { "rollingUpdate": { "maxSurge": 0, "maxUnavailable": 1 } } });
                }
            }
            6 if self.kind != "DaemonSet" => {
                pod["affinity"] = json!({ "podAffinity": term("topology.kubernetes.io/zone") })
            }
            7 if self.kind != "DaemonSet" && !around.is_autoscaled => {
                let rule = json!({
                    "maxSkew": 1, "topologyKey": "topology.kubernetes.io/zone", "whenUnsatisfiable": "DoNotSchedule",
                    "labelSelector": own,
                });
                pod["topologySpreadConstraints"] = json!([rule]);
            }
            _ => {}
        }
        json!({})
    }

    /// Adds the fields of the workload's kind.
    fn complete(&self, mut spec: Value, dice: &mut Dice) -> Value {
        if self.most_replicas > 0 {
            spec["replicas"] = dice.between(1, self.most_replicas.min(4)).into();
        }
        if !matches!(self.kind, "Job" | "CronJob" | "Pod") {
            spec["selector"] = json!({ "matchLabels": { "app": self.name } });
            spec["minReadySeconds"] = dice.pick(&[0, 0, 0, 2, 10]).into();
        }
        let surge = json!({ "rollingUpdate": { "maxSurge": 1, "maxUnavailable": 0 } });
        match self.kind {
            "Deployment" if spec["strategy"].is_null() => {
                spec["strategy"] = dice.pick(&[json!({}), json!({}), json!({ "type": "Recreate" }), surge]);
                spec["revisionHistoryLimit"] = dice.pick(&[0, 1, 10]).into();
            }
            "StatefulSet" => {
                spec["serviceName"] = self.name.clone().into();
                spec["podManagementPolicy"] = dice.pick(&["OrderedReady", "Parallel"]).into();
                spec["revisionHistoryLimit"] = dice.pick(&[0, 10]).into();
            }
            "DaemonSet" => spec["updateStrategy"] = dice.pick(&[json!({}), json!({}), surge]),
            "ReplicationController" => spec["selector"] = json!({ "app": self.name }),
            "Job" | "CronJob" => {
                (spec["completions"], spec["parallelism"]) = (dice.between(1, 4).into(), dice.between(1, 3).into());
                spec["backoffLimit"] = dice.between(0, 3).into();
                spec["completionMode"] = dice.pick(&["NonIndexed", "Indexed"]).into();
                match dice.between(0, 5) {
                    0 => spec["activeDeadlineSeconds"] = dice.pick(&[10, 100]).into(),
                    1 => spec["podReplacementPolicy"] = "Failed".into(),
                    _ => {}
                }
                if dice.one_in(4) {
                    spec["ttlSecondsAfterFinished"] = dice.pick(&[0, 60]).into();
                }
                if self.kind == "CronJob" {
                    // It runs while the steps do, and rests when the run ends.
                    let policy = dice.pick(&["Allow", "Forbid", "Replace"]);
                    return json!({
                        "schedule": "1-9/2 0 * * *", "concurrencyPolicy": policy, "jobTemplate": { "spec": spec },
                    });
                }
            }
            "Pod" => return spec["template"]["spec"].take(),
            _ => {}
        }
        spec
    }

    fn add_budget_and_autoscaler(&mut self, dice: &mut Dice) {
        if self.most_replicas > 0 && dice.one_in(3) {
            let mut spec = dice.pick(&[
                json!({ "maxUnavailable": 1 }),
                json!({ "minAvailable": "50%" }),
                json!({ "minAvailable": 1 }),
            ]);
            spec["selector"] = json!({ "matchLabels": { "app": self.name } });
            self.others.push(manifest("PodDisruptionBudget", self.namespace, &self.name, spec));
        }
        if matches!(self.kind, "Deployment" | "StatefulSet") && dice.one_in(5) {
            let metric = json!({
                "type": "ContainerResource",
                "containerResource": {
                    "name": "cpu", "container": "main", "target": { "type": "AverageValue", "averageValue": "50m" },
                },
            });
            let target = json!({ "apiVersion": "apps/v1", "kind": self.kind, "name": self.name });
            let spec = json!({
                "scaleTargetRef": target, "minReplicas": 1, "maxReplicas": self.most_replicas, "metrics": [metric],
            });
            self.others.push(manifest("HorizontalPodAutoscaler", self.namespace, &self.name, spec));
            self.behaviour["cpu"] = json!({ "constant": dice.pick(&["10m", "50m", "90m"]) });
        }
    }

    pub fn is_surging_daemon_set(&self) -> bool {
        self.spec["updateStrategy"]["rollingUpdate"]["maxSurge"] == 1
    }

    /// The name in steps and traffic.
    pub fn path(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    pub fn service(&self) -> Value {
        manifest(
            "Service",
            self.namespace,
            &self.name,
            json!({ "selector": { "app": self.name }, "ports": [{ "port": 80 }] }),
        )
    }

    pub fn manifests(&self) -> Vec<Value> {
        let own = manifest(self.kind, self.namespace, &self.name, self.spec.clone());
        [own].into_iter().chain(self.others.clone()).chain(self.has_service.then(|| self.service())).collect()
    }
}

/// The StorageClass and the PriorityClass.
pub fn classes(dice: &mut Dice) -> Vec<Value> {
    let mode = dice.pick(&["WaitForFirstConsumer", "WaitForFirstConsumer", "Immediate"]);
    vec![
        json!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": "disk" },
            "provisioner": "disks.example.com", "volumeBindingMode": mode,
        }),
        json!({
            "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": { "name": "high" },
            "value": 1000,
        }),
    ]
}

pub fn namespace() -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": NAMESPACE } })
}

pub fn quota(pods: u64) -> Value {
    manifest("ResourceQuota", NAMESPACE, "limit", json!({ "hard": { "pods": pods.to_string() } }))
}

pub fn node_pool() -> Value {
    let requirements = json!([
        { "key": "karpenter.sh/capacity-type", "operator": "In", "values": ["spot"] },
        { "key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["m5.xlarge"] },
    ]);
    let class = json!({ "group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default" });
    let template = json!({
        "metadata": { "labels": { "pool": "general" } },
        "spec": { "nodeClassRef": class, "requirements": requirements },
    });
    let spec = json!({ "template": template, "disruption": { "consolidateAfter": "1m" } });
    json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": "default" }, "spec": spec })
}

/// A webhook that runs in the cluster, and is not asked about its own pods.
pub fn webhook(dice: &mut Dice) -> Vec<Value> {
    let labels = json!({ "app": "guard" });
    let template =
        json!({ "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "main", "image": "guard:1" }] } });
    let others =
        json!({ "key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["policy", "kube-system"] });
    let operations = dice.pick(&[json!(["CREATE"]), json!(["CREATE", "UPDATE", "DELETE"])]);
    let resources = dice.pick(&[json!(["pods"]), json!(["pods", "replicasets", "persistentvolumeclaims"])]);
    let hook = json!({
        "name": "guard.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "failurePolicy": dice.pick(&["Fail", "Fail", "Ignore"]),
        "clientConfig": { "service": { "name": "guard", "namespace": "policy" } },
        "namespaceSelector": { "matchExpressions": [others] },
        "rules": [{
            "apiGroups": ["", "apps"], "apiVersions": ["v1"], "operations": operations, "resources": resources,
        }],
    });
    vec![
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "policy" } }),
        manifest(
            "Deployment",
            "policy",
            "guard",
            json!({ "replicas": dice.between(1, 2), "selector": { "matchLabels": labels }, "template": template }),
        ),
        manifest("Service", "policy", "guard", json!({ "selector": labels, "ports": [{ "port": 443 }] })),
        json!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
            "metadata": { "name": "guard" }, "webhooks": [hook],
        }),
    ]
}
