//! The copy of a pod template. It keeps the fields that decide where a pod runs, when it is ready,
//! and how it ends.

use clustersim_base::{Duration, SortedSet};
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, PodSpec};
use clustersim_simulator::engine::plan::{Plan, behaviour_of};
use clustersim_simulator::models::script::duties;
use serde_json::{Value, json};

use super::containers::Original;
use super::play::Refusals;
use super::sizes;
use super::workloads::{only, push};

const KEPT: &str = "terminationGracePeriodSeconds tolerations affinity nodeSelector topologySpreadConstraints \
                    restartPolicy activeDeadlineSeconds";
const REPLACED: &str = "containers initContainers volumes hostNetwork priorityClassName priority preemptionPolicy";
/// These only configure the programs that the payload replaces.
const OF_PROGRAMS: &str = "securityContext serviceAccount serviceAccountName automountServiceAccountToken os \
                           imagePullSecrets enableServiceLinks dnsPolicy dnsConfig hostname subdomain hostAliases \
                           setHostnameAsFQDN hostPID hostIPC hostUsers shareProcessNamespace";
/// The copy lacks these, and names them. The simulator knows their effects.
const LEFT_OUT: &str = "runtimeClassName overhead resources readinessGates";
const VOLUMES_OF_PROGRAMS: &str = "name emptyDir configMap secret projected downwardAPI";
/// Each container answers probes on a port of its own, above the ephemeral ports of Linux.
const FIRST_PROBE_PORT: u16 = 61_000;
/// The time that the kubelet may need to start a container, and to report it.
const CONTAINER_START: Duration = Duration::from_secs(5);

pub struct PodCopy {
    /// Its `metadata` and `spec`.
    pub template: Value,
    /// Its entry of `behaviours`.
    pub behaviour: Value,
    /// The longest time until it is ready.
    pub start_up: Duration,
}

impl PodCopy {
    /// Copies the template of the workload `key`.
    pub fn new(plan: &Plan, key: &Key, spec: &PodSpec, labels: &Value, refusals: &mut Refusals) -> PodCopy {
        let mut written = json!(spec);
        if written["schedulerName"] == "default-scheduler" {
            written["schedulerName"].take();
        }
        refusals.allow_only(&key.to_string(), &written, &format!("{KEPT} {REPLACED} {OF_PROGRAMS} {LEFT_OUT}"));
        let mut copy = PodCopy {
            template: json!({ "metadata": { "labels": labels }, "spec": only(&written, KEPT) }),
            behaviour: json!({}),
            start_up: Duration::ZERO,
        };
        // Such a volume stops a drain without --delete-emptydir-data.
        if written.list("volumes").iter().any(|volume| volume.get("emptyDir").is_some()) {
            copy.template["spec"]["volumes"] = json!([{ "name": "scratch", "emptyDir": {} }]);
        }
        confine(&mut copy.template["spec"]["affinity"]);
        copy.replace_host_ports(spec);
        copy.add_containers(plan, key, spec, refusals);
        copy
    }

    /// An anti-affinity keeps pods with the same host port apart, and opens no port of a node.
    fn replace_host_ports(&mut self, spec: &PodSpec) {
        for port in declared_ports(spec) {
            let number = port.int(if spec.host_network { "containerPort" } else { "hostPort" });
            if number == 0 {
                continue;
            }
            let label = format!("clustersim.io/host-port-{number}-{}", port["protocol"].as_str().unwrap_or("TCP"));
            self.template["metadata"]["labels"][&label] = "used".into();
            let rules = &mut self.template["spec"]["affinity"]["podAntiAffinity"];
            let selector = json!({ "matchLabels": { label: "used" } });
            push(
                &mut rules["requiredDuringSchedulingIgnoredDuringExecution"],
                json!({ "labelSelector": selector, "topologyKey": "kubernetes.io/hostname" }),
            );
        }
    }

    fn add_containers(&mut self, plan: &Plan, key: &Key, spec: &PodSpec, refusals: &mut Refusals) {
        let behaviour = behaviour_of(&plan.behaviours, key.namespace(), key.name()).cloned().unwrap_or_default();
        let served = served_ports(plan, spec);
        let mut free = (FIRST_PROBE_PORT..=u16::MAX).filter(|port| !served.contains(port));
        let mut slowest = Duration::ZERO;
        for (index, (container, duty)) in duties(spec).enumerate() {
            let Some(probe_port) = free.next() else {
                return refusals.add(&key.to_string(), "a pod without a free port for its probes");
            };
            // The first regular container answers all requests.
            let ports = if index == spec.init_containers.len() { served.clone() } else { Vec::new() };
            let copy = Original { pod: spec, container, duty, behaviour: &behaviour }.placeholder(ports, probe_port);
            self.behaviour["containers"][container.name.as_str()] = copy.behaviour;
            self.start_up += CONTAINER_START;
            if index < spec.init_containers.len() {
                self.start_up += copy.start_up;
                push(&mut self.template["spec"]["initContainers"], copy.manifest);
            } else {
                slowest = slowest.max(copy.start_up);
                push(&mut self.template["spec"]["containers"], copy.manifest);
            }
        }
        self.start_up += slowest;
    }
}

/// The parts of a pod that its copy lacks, besides the settings of its programs.
pub fn left_out(spec: &PodSpec) -> Vec<String> {
    let written = json!(spec);
    let mut parts = Vec::from_iter(LEFT_OUT.split(' ').filter(|it| written.has(it)).map(|it| format!("spec.{it}")));
    for (source, _) in written.list("volumes").iter().filter_map(Value::as_object).flatten() {
        if !VOLUMES_OF_PROGRAMS.split(' ').any(|word| word == source) {
            parts.push(format!("{source} volumes"));
        }
    }
    for (container, _) in duties(spec) {
        let resources = &container.resources;
        if !resources.limits.is_empty() {
            parts.push("limits".to_owned());
        }
        for name in resources.requests.keys().chain(resources.limits.keys()) {
            if !sizes::RESOURCES.contains(&name.as_str()) {
                parts.push(format!("requests of {name}"));
            }
        }
    }
    parts
}

/// Limits all terms of an affinity to the pod's own namespace. A rule against the pods of other
/// namespaces would keep those from a node.
fn confine(affinity: &mut Value) {
    if let Some(items) = affinity.as_array_mut() {
        items.iter_mut().for_each(confine);
    } else if let Some(fields) = affinity.as_object_mut() {
        fields.remove("namespaces");
        fields.remove("namespaceSelector");
        for (_, field) in fields.iter_mut().filter(|(name, _)| *name != "labelSelector") {
            confine(field);
        }
    }
}

fn declared_ports(spec: &PodSpec) -> impl Iterator<Item = Value> {
    duties(spec).flat_map(|(container, _)| &container.ports).map(|port| json!(port))
}

/// The ports that a pod declares, and those to which any Service leads.
fn served_ports(plan: &Plan, spec: &PodSpec) -> Vec<u16> {
    let mut ports = SortedSet::new();
    ports.extend(declared_ports(spec).filter_map(|port| port["containerPort"].as_u64()));
    for service in plan.workload.iter().filter(|object| object.kind() == Kind::Service) {
        for port in service.to_json().list("spec.ports") {
            ports.extend(port.get("targetPort").unwrap_or(&port["port"]).as_u64());
        }
    }
    ports.into_iter().filter_map(|port| u16::try_from(port).ok()).collect()
}
