//! The copy of a scenario's manifests, with the payload as the program of each container.
//!
//! Only listed kinds and fields are copied. So a scenario can't reach a node's files or network,
//! preempt the pods of others, take an address, or order a volume. `likeness` checks that the rest
//! has no effect on the verdict.

use clustersim_base::{Duration, SortedSet};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::without_nulls;
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

use super::image::Image;
use super::play::Refusals;
use super::pods::{self, PodCopy};
use super::priorities::{Priorities, Priority};
use super::sizes::Scale;

/// The label of the namespace, the PriorityClasses and all pods of a run. Its value is the name of
/// the namespace.
pub const LABEL: &str = "clustersim.io/validation";
pub const MOST_PODS: u64 = 200;
const LONGEST_START_UP: Duration = Duration::from_secs(3600);
const WORKLOAD_FIELDS: &str = "replicas selector strategy updateStrategy minReadySeconds progressDeadlineSeconds \
                               revisionHistoryLimit paused serviceName podManagementPolicy ordinals";
const SERVICE_FIELDS: &str =
    "selector publishNotReadyAddresses sessionAffinity sessionAffinityConfig internalTrafficPolicy trafficDistribution";
const BUDGET_FIELDS: &str = "selector minAvailable maxUnavailable unhealthyPodEvictionPolicy";

#[derive(Clone, Default)]
pub struct Workloads {
    /// Without a namespace and an image, and with the original requests.
    manifests: Vec<(Value, Option<Priority>)>,
    /// The originals of the manifests.
    pub keys: Vec<Key>,
    /// The entry of `behaviours` for each workload.
    pub behaviours: Vec<(Key, Value)>,
    pub priorities: Priorities,
    pub scale: Scale,
    /// The longest time until all pods are ready.
    pub start_up: Duration,
    /// The kinds and fields that the copy lacks.
    pub left_out: SortedSet<String>,
    /// The number of pods without those of DaemonSets.
    replicas: u64,
    pub daemon_sets: u64,
}

impl Workloads {
    pub fn read(plan: &Plan, refusals: &mut Refusals) -> Workloads {
        let mut all = Workloads::default();
        for object in &plan.workload {
            all.add(plan, object, refusals);
        }
        for traffic in &plan.traffic {
            let copy = all.keys.iter().position(|key| *key == traffic.service).map(|index| &all.manifests[index].0);
            if copy.is_none_or(|service| service["spec"]["clusterIP"] == "None") {
                refusals.add(&traffic.service.to_string(), "traffic to a Service without a selector or an address");
            }
        }
        if all.behaviours.is_empty() {
            refusals.add("workload", "a scenario without a Deployment or other pods that keep running");
        }
        if all.start_up > LONGEST_START_UP {
            refusals.add("workload", "a start-up of more than an hour");
        }
        all
    }

    /// How the copy differs from the original, for the result.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = vec![self.scale.description()];
        if !self.left_out.is_empty() {
            let parts = Vec::from_iter(self.left_out.iter().map(String::as_str)).join(", ");
            notes.push(format!("left out, without effect on the simulated verdict: {parts}"));
        }
        notes
    }

    /// The highest number of pods at the start, on a cluster of this size.
    pub fn pods(&self, nodes: usize) -> u64 {
        self.replicas + self.daemon_sets * nodes as u64
    }

    fn add(&mut self, plan: &Plan, object: &Object, refusals: &mut Refusals) {
        let key = object.key();
        match key.kind() {
            Kind::Deployment
            | Kind::StatefulSet
            | Kind::DaemonSet
            | Kind::ReplicaSet
            | Kind::ReplicationController
            | Kind::Pod => self.add_workload(plan, object, refusals),
            Kind::Service => self.add_service(object, refusals),
            Kind::PodDisruptionBudget => {
                let spec = only(&object.to_json()["spec"], BUDGET_FIELDS);
                self.keep(key, json!({ "spec": spec }), None, refusals);
            }
            // The run makes its own.
            Kind::Namespace | Kind::PriorityClass => {}
            Kind::Job
            | Kind::CronJob
            | Kind::HorizontalPodAutoscaler
            | Kind::LimitRange
            | Kind::ResourceQuota
            | Kind::Node
            | Kind::Lease
            | Kind::EndpointSlice
            | Kind::ControllerRevision
            | Kind::StorageClass
            | Kind::CsiNode
            | Kind::CsiDriver
            | Kind::CsiStorageCapacity
            | Kind::PersistentVolume
            | Kind::PersistentVolumeClaim
            | Kind::VolumeAttachment
            | Kind::Data(_) => self.leave_out(key.kind().name()),
        }
    }

    fn leave_out(&mut self, what: &str) {
        self.left_out.insert(what.to_owned());
    }

    fn keep(&mut self, key: Key, mut manifest: Value, priority: Option<Priority>, refusals: &mut Refusals) {
        // All copies share one namespace.
        if self.keys.iter().any(|other| other.kind() == key.kind() && other.name() == key.name()) {
            refusals.add(&key.to_string(), "the same name in two namespaces");
        }
        manifest["apiVersion"] = key.kind().api_version().into();
        manifest["kind"] = key.kind().name().into();
        manifest["metadata"]["name"] = key.name().into();
        self.manifests.push((without_nulls(manifest), priority));
        self.keys.push(key);
    }

    /// The client is a pod, so it needs no node port, load balancer or external address.
    fn add_service(&mut self, service: &Object, refusals: &mut Refusals) {
        let written = service.to_json()["spec"].take();
        if written.pairs("selector").is_empty() || written["type"] == "ExternalName" {
            return self.leave_out("Services without pods");
        }
        if !matches!(written.text("type"), "" | "ClusterIP") || !written.list("externalIPs").is_empty() {
            self.leave_out("node ports and external addresses");
        }
        let mut spec = only(&written, SERVICE_FIELDS);
        spec["ports"] = written.list("ports").iter().map(|port| only(port, "name port targetPort protocol")).collect();
        if written["clusterIP"] == "None" {
            spec["clusterIP"] = "None".into();
        }
        self.keep(service.key(), json!({ "spec": spec }), None, refusals);
    }

    fn add_workload(&mut self, plan: &Plan, object: &Object, refusals: &mut Refusals) {
        let Some(pod) = object.pod_spec() else { return };
        let key = object.key();
        let written = object.to_json()["spec"].take();
        if !written.text("nodeName").is_empty() {
            refusals.add(&key.to_string(), "\"nodeName\"");
        }
        let copy = PodCopy::new(plan, &key, pod, &json!(object.pod_labels()), refusals);
        let mut manifest = copy.template;
        if key.kind() != Kind::Pod {
            let mut spec = only(&written, WORKLOAD_FIELDS);
            spec["template"] = manifest;
            manifest = json!({ "spec": spec });
        }
        let replicas = first_replicas(plan, object);
        if key.kind().is_scalable() {
            manifest["spec"]["replicas"] = replicas.into();
        }
        if key.kind().has_pod_per_node() {
            self.daemon_sets += 1;
        } else {
            self.replicas += replicas;
        }
        let is_ordered = key.kind().has_stable_identity() && written["podManagementPolicy"] != "Parallel";
        let available = copy.start_up + Duration::from_secs(written["minReadySeconds"].as_u64().unwrap_or(0));
        self.start_up = self.start_up.max(available * if is_ordered { replicas } else { 1 });
        self.left_out.extend(pods::left_out(pod));
        if !written.list("volumeClaimTemplates").is_empty() {
            self.leave_out("volumeClaimTemplates");
        }
        let priority = self.priorities.add(plan, pod);
        self.behaviours.push((key.clone(), copy.behaviour));
        self.keep(key, manifest, Some(priority), refusals);
    }

    /// The namespace and the PriorityClasses of one run.
    pub fn prerequisites(&self, namespace: &str) -> Vec<Value> {
        let labels = json!({ LABEL: namespace, "pod-security.kubernetes.io/enforce": "restricted" });
        let metadata = json!({ "name": namespace, "labels": labels });
        let mut all = vec![json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": metadata })];
        all.extend(self.priorities.classes(namespace));
        all
    }

    /// The manifests for one run.
    pub fn manifests(&self, namespace: &str, image: &Image) -> Vec<Value> {
        let place = |(manifest, priority): &(Value, _)| self.placed(manifest.clone(), *priority, namespace, image);
        self.manifests.iter().map(place).collect()
    }

    /// Puts an object into the namespace of a run, and completes its pods. They need no privilege.
    /// Without a `priority`, they get the highest one of the run.
    pub fn placed(&self, mut manifest: Value, priority: Option<Priority>, namespace: &str, image: &Image) -> Value {
        manifest["metadata"]["namespace"] = namespace.into();
        let path = if manifest["kind"] == "Pod" { "" } else { "/spec/template" };
        let Some(template) = manifest.pointer_mut(path) else { return manifest };
        template["metadata"]["labels"][LABEL] = namespace.into();
        let spec = &mut template["spec"];
        spec["priorityClassName"] = self.priorities.class_name(priority, namespace).into();
        spec["automountServiceAccountToken"] = false.into();
        spec["securityContext"] = json!({
            "runAsUser": 65534,
            "runAsNonRoot": true,
            "seccompProfile": { "type": "RuntimeDefault" },
            "sysctls": [{ "name": "net.ipv4.ip_unprivileged_port_start", "value": "0" }],
        });
        for list in ["initContainers", "containers"] {
            for container in spec.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
                container["image"] = image.name.as_str().into();
                container["imagePullPolicy"] = image.pull_policy.into();
                self.scale.apply(container);
            }
        }
        manifest
    }
}

/// The replicas of a workload, within the bounds of its HorizontalPodAutoscaler.
fn first_replicas(plan: &Plan, workload: &Object) -> u64 {
    let key = workload.key();
    let mut replicas = workload.pods();
    for autoscaler in plan.workload.iter().filter(|object| object.kind() == Kind::HorizontalPodAutoscaler) {
        let spec = autoscaler.to_json()["spec"].take();
        let is_its_own = spec.text("scaleTargetRef.kind") == key.kind().name()
            && spec.text("scaleTargetRef.name") == key.name()
            && autoscaler.meta().namespace == workload.meta().namespace;
        if is_its_own && replicas > 0 {
            replicas = replicas.max(spec["minReplicas"].as_u64().unwrap_or(1));
            replicas = replicas.min(spec["maxReplicas"].as_u64().unwrap_or(u64::MAX));
        }
    }
    replicas
}

/// The fields of an object that are among the words of `names`.
pub fn only(object: &Value, names: &str) -> Value {
    names.split_whitespace().filter_map(|name| Some((name, object.get(name)?.clone()))).collect()
}

/// Appends to a list that may be missing.
pub fn push(list: &mut Value, item: Value) {
    match list {
        Value::Array(items) => items.push(item),
        missing => *missing = json!([item]),
    }
}
