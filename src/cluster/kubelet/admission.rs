//! Decides whether a pod may run on this node (k/k `pkg/kubelet`, `eviction/eviction_manager.go`
//! and `lifecycle/predicate.go`). The checks, in this order:
//! - The node is not shutting down.
//! - The node is not under pressure, or the pod may still come.
//! - The pod does not need another operating system.
//! - The pod's requests fit beside those of the admitted pods.
//! - Its node selector and affinity match the node.
//! - Its host ports are free.
//! - It tolerates the node's `NoExecute` taints. A `NoSchedule` taint only concerns the scheduler.
//!
//! A critical pod whose requests don't fit preempts others (`preemption`). Any other pod that is
//! rejected has failed. The scheduler checks all this too, so that mostly pods with a
//! `nodeName` of their own are rejected.
//!
//! Not modelled: the topology manager.

use std::collections::BTreeMap;

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::node::taints::MEMORY_PRESSURE;
use clustersim_objects::pod::HostPort;
use clustersim_objects::{Labels, Node, Pod, PriorityClass, Quantity, Taint, TaintEffect};

use super::NodeShape;
use super::eviction::Pressure;
use super::preemption::Missing;
use super::static_pods::is_static;

/// What the admitted pods use of the node.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Admitted {
    /// The sum of their requests: `cpu` in milli-CPU, other resources in their own unit.
    requested: SortedMap<Name, i64>,
    pods: i64,
    host_ports: SortedSet<HostPort>,
}

/// How the message of a rejected pod begins. The event about it has only the rest.
pub(super) const REJECTED: &str = "Pod was rejected: ";

const OS_LABEL: &str = "kubernetes.io/os";

/// The beginning of the reason of a pod whose requests don't fit.
const OUT_OF: &str = "OutOf";

/// Why the kubelet failed a pod: `status.reason` and `status.message`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct PodFailure {
    pub reason: String,
    pub message: String,
    /// The kubelet ended the pod, although the pod did nothing wrong. The status gets the condition
    /// `DisruptionTarget`.
    pub disrupted: bool,
}

impl PodFailure {
    pub fn new(reason: impl Into<String>, message: impl Into<String>) -> PodFailure {
        PodFailure { reason: reason.into(), message: message.into(), disrupted: false }
    }

    /// Whether the pod was rejected only because its requests don't fit.
    pub fn is_lack_of_resources(&self) -> bool {
        self.reason.starts_with(OUT_OF)
    }

    pub fn rejected(reason: impl Into<String>, why: impl std::fmt::Display) -> PodFailure {
        PodFailure::new(reason, format!("{REJECTED}{why}"))
    }

    fn predicate(name: &str, why: &str) -> PodFailure {
        PodFailure::rejected(name, format_args!("Predicate {name} failed: {why}"))
    }
}

/// The node as a new pod finds it.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub shape: &'a NodeShape,
    /// The Node in the API. `None` if the kubelet has not received it yet.
    pub node: Option<&'a Node>,
    pub pressure: Pressure,
    pub is_shutting_down: bool,
}

impl Place<'_> {
    fn labels(&self) -> &Labels {
        self.node.map_or(&self.shape.labels, |node| &node.meta.labels)
    }

    fn taints(&self) -> &[Taint] {
        self.node.map_or(&self.shape.taints, |node| &node.spec.taints)
    }

    /// Rejects a pod whose label or `os` names another operating system than that of the node.
    fn check_os(&self, pod: &Pod) -> Result<(), PodFailure> {
        let differs = |wanted: &str| wanted != self.shape.labels.get(OS_LABEL).map_or("linux", Name::as_str);
        if pod.meta.label(OS_LABEL).is_some_and(|wanted| differs(wanted)) {
            let why = "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label";
            return Err(PodFailure::rejected("PodOSSelectorNodeLabelDoesNotMatch", why));
        }
        if pod.spec.os().is_some_and(differs) {
            let why = "Failed to admit pod as the OS field doesn't match node OS";
            return Err(PodFailure::rejected("PodOSNotSupported", why));
        }
        Ok(())
    }

    /// Rejects a pod while the node lacks a resource. Memory pressure only concerns pods without
    /// requests and limits.
    fn admits_under_pressure(&self, pod: &Pod) -> bool {
        let tolerates = || {
            let taint = Taint {
                key: MEMORY_PRESSURE.into(),
                value: Name::default(),
                effect: TaintEffect::NoSchedule,
                time_added: None,
            };
            pod.spec.tolerates(&taint)
        };
        let only_memory = Pressure { memory: true, ..Pressure::default() };
        self.pressure == Pressure::default()
            || is_critical(pod)
            || (self.pressure == only_memory && (pod.spec.qos_class() != "BestEffort" || tolerates()))
    }
}

/// Whether the pod is needed to run the node or the cluster: a static pod, or a pod with one of the
/// two highest priority classes (`types/pod_update.go`, IsCriticalPod).
pub(super) fn is_critical(pod: &Pod) -> bool {
    let least = PriorityClass::SYSTEM.iter().map(|(_, value)| *value).min();
    is_static(pod) || pod.spec.priority >= least
}

pub(super) fn amount(resource: &str, quantity: &Quantity) -> i64 {
    if resource == "cpu" { quantity.milli_value() } else { quantity.value() }
}

impl Admitted {
    /// Admits the pod, or returns why it is rejected. Resources that the node does not have are
    /// ignored. The scheduler checks those.
    pub fn admit(&mut self, pod: &Pod, place: Place<'_>) -> Result<(), PodFailure> {
        if place.is_shutting_down {
            return Err(PodFailure::rejected("NodeShutdown", "Pod was rejected as the node is shutting down."));
        }
        if !place.admits_under_pressure(pod) {
            return Err(PodFailure::rejected("Evicted", format!("The node had condition: [{}]. ", place.pressure)));
        }
        place.check_os(pod)?;
        let requests = pod.spec.borrow_requests();
        let missing = self.check_requests(&requests, place.shape);
        // A critical pod that only lacks resources may preempt others, so its other failures count
        // first.
        if is_critical(pod) {
            self.check_place(pod, place)?;
        }
        missing?;
        self.check_place(pod, place)?;
        self.add(pod);
        Ok(())
    }

    /// Counts a pod as admitted, without checks.
    pub fn add(&mut self, pod: &Pod) {
        self.pods += 1;
        self.host_ports.extend(pod.spec.host_ports());
        for (resource, quantity) in &*pod.spec.borrow_requests() {
            let wanted = amount(resource, quantity);
            *self.requested.entry(resource.clone()).or_default() += wanted;
        }
    }

    /// How much of each resource is missing for the pod.
    pub fn missing(&self, pod: &Pod, shape: &NodeShape) -> Missing {
        let mut wanted = pod.spec.requests();
        wanted.insert("pods".into(), Quantity::from_units(1));
        let missing = |(resource, quantity): (Name, Quantity)| {
            let used = if resource == "pods" { Some(&self.pods) } else { self.requested.get(&resource) };
            let most = amount(&resource, shape.allocatable.get(&resource)?);
            let missing = amount(&resource, &quantity) + used.copied().unwrap_or(0) - most;
            (missing > 0 && !quantity.is_zero()).then_some((resource, missing))
        };
        wanted.into_iter().filter_map(missing).collect()
    }

    /// Checks everything but the requests.
    fn check_place(&self, pod: &Pod, place: Place<'_>) -> Result<(), PodFailure> {
        if !pod.spec.selects_node(&place.shape.name, place.labels()) {
            return Err(PodFailure::predicate("NodeAffinity", "node(s) didn't match Pod's node affinity/selector"));
        }
        if HostPort::any_conflict(&pod.spec.host_ports(), &self.host_ports) {
            let why = "node(s) didn't have free ports for the requested pod ports";
            return Err(PodFailure::predicate("NodePorts", why));
        }
        let is_tolerated = |taint: &Taint| pod.spec.tolerates(taint);
        let expels = |taint: &Taint| taint.effect == TaintEffect::NoExecute && !is_tolerated(taint);
        if !is_static(pod) && place.taints().iter().any(expels) {
            return Err(PodFailure::predicate("TaintToleration", "node(s) had taints that the pod didn't tolerate"));
        }
        Ok(())
    }

    fn check_requests(&self, requests: &BTreeMap<Name, Quantity>, shape: &NodeShape) -> Result<(), PodFailure> {
        let room = |resource: &str| shape.allocatable.get(resource).map(|quantity| amount(resource, quantity));
        if let Some(most) = room("pods").filter(|most| self.pods + 1 > *most) {
            return Err(out_of("pods", 1, self.pods, most));
        }
        // The first resource that is missing is reported. Upstream checks these three first.
        let first = ["cpu", "memory", "ephemeral-storage"];
        let others = requests.keys().map(Name::as_str).filter(|name| !first.contains(name));
        for resource in first.into_iter().chain(others) {
            let wanted = requests.get(resource).map_or(0, |quantity| amount(resource, quantity));
            if wanted <= 0 {
                continue;
            }
            let used = self.requested.get(resource).copied().unwrap_or(0);
            if let Some(most) = room(resource).filter(|most| used + wanted > *most) {
                return Err(out_of(resource, wanted, used, most));
            }
        }
        Ok(())
    }

    /// Releases what an admitted pod used, after it has terminated.
    pub fn release(&mut self, pod: &Pod) {
        self.pods -= 1;
        for port in pod.spec.host_ports() {
            self.host_ports.remove(&port);
        }
        for (resource, quantity) in &*pod.spec.borrow_requests() {
            let wanted = amount(resource, quantity);
            *self.requested.entry(resource.clone()).or_default() -= wanted;
        }
        assert!(
            self.pods >= 0 && self.requested.values().all(|used| *used >= 0),
            "released more requests than were admitted: {self:?}"
        );
    }
}

fn out_of(resource: &str, wanted: i64, used: i64, most: i64) -> PodFailure {
    let why =
        format!("Node didn't have enough resource: {resource}, requested: {wanted}, used: {used}, capacity: {most}");
    PodFailure::rejected(format!("{OUT_OF}{resource}"), why)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(spec: serde_json::Value) -> Pod {
        let mut manifest = serde_json::json!({"containers": [{"name": "main", "image": "x:1"}]});
        manifest.as_object_mut().expect("an object").extend(spec.as_object().expect("an object").clone());
        serde_json::from_value(serde_json::json!({"spec": manifest})).expect("a pod")
    }

    fn requesting(cpu: &str) -> Pod {
        let resources = serde_json::json!({"requests": {"cpu": cpu}});
        pod(serde_json::json!({"containers": [{"name": "main", "image": "x:1", "resources": resources}]}))
    }

    fn reason(result: Result<(), PodFailure>) -> String {
        result.err().map(|failure| failure.reason).unwrap_or_default()
    }

    fn shape() -> NodeShape {
        let allocatable =
            BTreeMap::from([(Name::new("cpu"), Quantity::from_units(1)), (Name::new("pods"), Quantity::from_units(3))]);
        NodeShape { allocatable: clustersim_objects::Shared::new(allocatable), ..NodeShape::default() }
    }

    fn place<'a>(shape: &'a NodeShape, node: Option<&'a Node>, pressure: Pressure) -> Place<'a> {
        Place { shape, node, pressure, is_shutting_down: false }
    }

    #[test]
    fn a_pod_is_rejected_if_its_requests_do_not_fit_beside_the_admitted_pods() {
        let shape = shape();
        let place = place(&shape, None, Pressure::default());
        let mut admitted = Admitted::default();
        let mut admit = |cpu: &str| reason(admitted.admit(&requesting(cpu), place));
        assert_eq!([admit("600m"), admit("500m"), admit("400m")], ["", "OutOfcpu", ""]);
        admitted.release(&requesting("600m"));
        let mut admit = |cpu: &str| reason(admitted.admit(&requesting(cpu), place));
        assert_eq!([admit("500m"), admit("0"), admit("0")], ["", "", "OutOfpods"]);
    }

    #[test]
    fn a_pod_is_rejected_by_taken_ports_other_labels_and_no_execute_taints() {
        let node: Node = serde_json::from_value(serde_json::json!({
            "metadata": {"name": "worker-1", "labels": {"disk": "ssd"}},
            "spec": {"taints": [{"key": "a", "effect": "NoSchedule"}, {"key": "b", "effect": "NoExecute"}]},
        }))
        .expect("a node");
        let shape = shape();
        let place = place(&shape, Some(&node), Pressure::default());
        let mut admitted = Admitted::default();
        let tolerations = serde_json::json!([{"key": "b", "operator": "Exists", "tolerationSeconds": 5}]);
        let with_port = |host_ip: &str| {
            let port = serde_json::json!({"containerPort": 1, "hostPort": 80, "hostIP": host_ip});
            let containers = serde_json::json!([{"name": "main", "image": "x:1", "ports": [port]}]);
            pod(serde_json::json!({"tolerations": tolerations, "containers": containers}))
        };
        let selector = serde_json::json!({"tolerations": tolerations, "nodeSelector": {"disk": "hdd"}});
        for (pod, wanted) in [
            (with_port("10.0.0.1"), ""),
            (with_port("10.0.0.2"), ""),
            (with_port("0.0.0.0"), "NodePorts"),
            (pod(selector), "NodeAffinity"),
            (pod(serde_json::json!({})), "TaintToleration"),
        ] {
            assert_eq!(reason(admitted.admit(&pod, place)), wanted, "{:?}", pod.spec);
        }
        admitted.release(&with_port("10.0.0.1"));
        assert_eq!(reason(admitted.admit(&with_port("10.0.0.1"), place)), "");
    }

    #[test]
    fn memory_pressure_only_rejects_pods_without_requests_and_disk_pressure_all_but_critical_ones() {
        let shape = shape();
        let memory = Pressure { memory: true, ..Pressure::default() };
        let disk = Pressure { disk: true, ..memory };
        let tolerant = pod(serde_json::json!({"tolerations": [{"key": MEMORY_PRESSURE, "operator": "Exists"}]}));
        let critical = pod(serde_json::json!({"priority": 2_000_000_000}));
        for (pod, under_memory, under_disk) in [
            (pod(serde_json::json!({})), "Evicted", "Evicted"),
            (requesting("1m"), "", "Evicted"),
            (tolerant, "", "Evicted"),
            (critical, "", ""),
        ] {
            let admit = |pressure| reason(Admitted::default().admit(&pod, place(&shape, None, pressure)));
            assert_eq!([admit(memory), admit(disk)], [under_memory, under_disk], "{:?}", pod.spec);
        }
        let place = place(&shape, None, disk);
        let failure = Admitted::default().admit(&requesting("1m"), place).unwrap_err();
        assert_eq!(failure.message, "Pod was rejected: The node had condition: [DiskPressure MemoryPressure]. ");
    }
}
