//! Finds the Services and Ingresses that lead nowhere.
//!
//! Healthy clusters have idle Services, and programs listen on ports that they don't declare. So
//! each rule needs a second sign: the Service is in use, or another object nearly matches.

use clustersim_apiserver::TopologyLabels;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_clients::network::routes::{Backend, INGRESS, routes_of};
use clustersim_manifest::nearest;
use clustersim_objects::int_or_string::IntOrString;
use clustersim_objects::kinds::stateful_set::{POD_INDEX_LABEL, POD_NAME_LABEL};
use clustersim_objects::service::{ServicePort, selects};
use clustersim_objects::{Container, Key, Kind, LabelIndex, Labels, Object, Service};
use clustersim_simulator::engine::plan::imported::Knowledge;
use clustersim_simulator::engine::plan::symptom::{Mismatch, Symptom, Trouble};

use super::Graph;

/// The labels that a pod may get beyond those of its template: from its controller, or from its
/// node.
pub const ADDED_LABELS: [&str; 11] = [
    POD_INDEX_LABEL,
    "batch.kubernetes.io/controller-uid",
    "batch.kubernetes.io/job-completion-index",
    "batch.kubernetes.io/job-name",
    "controller-revision-hash",
    "controller-uid",
    "job-name",
    "pod-template-hash",
    POD_NAME_LABEL,
    TopologyLabels::KEYS[0],
    TopologyLabels::KEYS[1],
];

/// How much of a cluster the objects are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// They are a dump with all pods and Services of its namespaces.
    Whole,
    /// They are manifests, or an incomplete dump. What they lack may exist.
    Part,
}

impl Extent {
    pub fn of_dump(knowledge: &Knowledge) -> Extent {
        let lacks_some = knowledge.unknown_kinds(false).any(|kind| ["Pod", "Service"].contains(&kind));
        if lacks_some { Extent::Part } else { Extent::Whole }
    }
}

struct Wiring<'o> {
    extent: Extent,
    services: SortedMap<Key, &'o Service>,
    /// The pods and workloads.
    owners: Vec<&'o Object>,
    by_label: LabelIndex<usize>,
    /// The entries, and the Services with a caller.
    used: SortedSet<&'o Key>,
}

pub fn dead_ends(objects: &[&Object], graph: &Graph, extent: Extent) -> Vec<Symptom> {
    let wiring = Wiring::new(objects, graph, extent);
    let mut found = Vec::new();
    for (key, service) in wiring.services.iter().filter(|(_, service)| !service.spec.selector.is_empty()) {
        found.extend(wiring.trouble_of(key, service).map(|trouble| Symptom::new(key, trouble)));
    }
    for ingress in objects.iter().filter(|object| object.kind() == INGRESS) {
        let mut backends = routes_of(ingress).into_iter().flat_map(|route| route.backends);
        let missing = backends.find_map(|backend| wiring.missing_backend(&backend));
        found.extend(missing.map(|backend| Symptom::new(&ingress.key(), Trouble::Backend(backend))));
    }
    found
}

impl<'o> Wiring<'o> {
    fn new(objects: &[&'o Object], graph: &'o Graph, extent: Extent) -> Wiring<'o> {
        let is_old_revision = |object: &Object| object.kind() == Kind::ReplicaSet && object.pods() == 0;
        let mut owners = Vec::new();
        let mut by_label = LabelIndex::default();
        for object in objects.iter().filter(|object| !is_old_revision(object)) {
            let Some(labels) = object.pod_labels() else { continue };
            by_label.insert(&object.meta().namespace, labels, &owners.len());
            owners.push(*object);
        }
        let called = graph.calls.iter().filter(|(_, call)| call.matters()).map(|((_, service), _)| service);
        let services = objects.iter().filter_map(|it| it.as_service().map(|service| (it.key(), service))).collect();
        Wiring { extent, services, owners, by_label, used: graph.entries.keys().chain(called).collect() }
    }

    fn trouble_of(&self, key: &Key, service: &Service) -> Option<Trouble> {
        let selector = &service.spec.selector;
        let candidates = self.by_label.candidates(key.namespace(), selector).map(|number| self.owners[*number]);
        let behind = Vec::from_iter(candidates.filter(|it| it.pod_labels().is_some_and(|it| selects(selector, it))));
        let is_used = self.used.contains(key);
        let Some(first) = behind.first() else {
            let meant = self.meant_selector(service).map(|labels| pairs(&labels));
            let is_mistake = meant.is_some() || (is_used && self.extent == Extent::Whole);
            return is_mistake.then(|| Trouble::Selector(Mismatch { written: pairs(selector), meant }));
        };
        if behind.iter().all(|workload| workload.kind().is_scalable() && workload.pods() == 0) {
            return is_used.then(|| Trouble::NoReplicas(first.meta().name.to_string()));
        }
        let specs = behind.iter().filter_map(|object| object.pod_spec());
        let containers = Vec::from_iter(specs.flat_map(|spec| spec.containers.iter().chain(&spec.init_containers)));
        other_protocol(service, &containers).or_else(|| undeclared_port(service, &containers, is_used))
    }

    /// The selector for a workload that has no Service, and whose labels differ in only one.
    fn meant_selector(&self, service: &Service) -> Option<Labels> {
        let (namespace, selector) = (&service.meta.namespace, &service.spec.selector);
        if selector.keys().any(|label| ADDED_LABELS.contains(&label.as_str())) {
            return None;
        }
        let neighbours = Vec::from_iter(self.services.values().filter(|it| it.meta.namespace == *namespace));
        let mut workloads =
            self.owners.iter().filter(|it| it.kind().has_rollouts() && it.meta().namespace == *namespace);
        workloads.find_map(|workload| {
            let labels = workload.pod_labels()?;
            let wrong = Vec::from_iter(selector.iter().filter(|(label, value)| labels.get(*label) != Some(*value)));
            let [(label, written)] = wrong[..] else { return None };
            let right = labels.get_key_value(label).or_else(|| labels.iter().find(|it| it.1 == written));
            let is_namesake = workload.meta().name == service.meta.name;
            let is_alike = match right {
                Some((_, value)) => is_namesake || is_typo(written, value),
                // Without the pods, it is not known whether their program adds the label.
                None => {
                    is_namesake
                        && selector.len() > 1
                        && self.extent == Extent::Whole
                        && workload.kind() == Kind::Deployment
                }
            };
            if !is_alike || neighbours.iter().any(|other| selects(&other.spec.selector, labels)) {
                return None;
            }
            let mut meant = Labels::clone(selector);
            meant.remove(label);
            meant.extend(right.map(|(label, value)| (label.clone(), value.clone())));
            Some(meant)
        })
    }

    fn missing_backend(&self, backend: &Backend) -> Option<Mismatch> {
        let (name, port) = (backend.service.name(), backend.port.as_ref()?.to_string());
        // The controller of AWS's load balancers reads such a backend in an annotation.
        if port == "use-annotation" {
            return None;
        }
        let Some(service) = self.services.get(&backend.service) else {
            let beside = self.services.keys().filter(|key| key.namespace() == backend.service.namespace());
            let meant = nearest(name, beside.map(Key::name)).filter(|near| is_typo(name, near));
            let is_mistake = meant.is_some() || self.extent == Extent::Whole;
            return is_mistake.then(|| Mismatch { written: name.to_owned(), meant });
        };
        let ports = &service.spec.ports;
        if service.spec.kind == "ExternalName"
            || ports.iter().any(|it| it.port.to_string() == port || *it.name == *port)
        {
            return None;
        }
        let meant = if let [only] = &ports[..] { Some(format!("{name}:{}", only.port)) } else { None };
        Some(Mismatch { written: format!("{name}:{port}"), meant })
    }
}

/// Whether two names differ by a slip of the fingers, and not by a word or a number.
pub fn is_typo(written: &str, meant: &str) -> bool {
    let letters = |name: &str| name.replace(|it: char| it.is_ascii_digit(), "");
    let most = if meant.len() < 8 { 1 } else { 2 };
    written == meant || (strsim::damerau_levenshtein(written, meant) <= most && letters(written) != letters(meant))
}

fn pairs(labels: &Labels) -> String {
    Vec::from_iter(labels.iter().map(|(label, value)| format!("{label}={value}"))).join(",")
}

fn target(port: &ServicePort) -> String {
    port.target_port.as_ref().map_or_else(|| port.port.to_string(), ToString::to_string)
}

/// Whether a container declares a port with this name or number.
fn declares(container: &Container, port: &str) -> bool {
    container.ports.iter().any(|it| *it.name == *port || it.container_port.to_string() == port)
}

/// Whether a probe of a container connects to the port with this number.
fn is_probed(container: &Container, port: u16) -> bool {
    let mut probes = [&container.readiness_probe, &container.liveness_probe].into_iter().flatten();
    probes.any(|probe| container.port_of(probe) == Some(port))
}

fn other_protocol(service: &Service, containers: &[&Container]) -> Option<Trouble> {
    let is_tcp = |protocol: &str| ["", "TCP"].contains(&protocol);
    let declared = || containers.iter().flat_map(|container| container.ports.iter().map(move |port| (container, port)));
    if service.spec.ports.iter().any(|port| is_tcp(&port.protocol)) || declared().any(|(_, it)| !is_tcp(&it.protocol)) {
        return None;
    }
    let speaks_tcp = |port: &&ServicePort| {
        let mut targets =
            declared().filter(|(_, it)| [it.name.to_string(), it.container_port.to_string()].contains(&target(port)));
        let is_named_so = ["http", "grpc"].iter().any(|protocol| port.name.starts_with(protocol));
        targets.any(|(container, it)| is_named_so || is_probed(container, it.container_port))
    };
    service.spec.ports.iter().find(speaks_tcp).map(|port| Trouble::Protocol(port.port))
}

/// `None` if any port of the Service may work.
fn undeclared_port(service: &Service, containers: &[&Container], is_used: bool) -> Option<Trouble> {
    let declared = SortedSet::from_iter(containers.iter().flat_map(|it| &it.ports).map(|port| port.container_port));
    let may_work = |port: &ServicePort| {
        let target = target(port);
        let is_mentioned = |container: &&Container| {
            serde_json::json!(container)
                .to_string()
                .split(|it: char| !it.is_ascii_digit())
                .any(|number| number == target)
        };
        let is_named = matches!(port.target_port, Some(IntOrString::String(_)));
        containers.iter().any(|container| declares(container, &target))
            || (!is_named && (!is_used || declared.is_empty() || containers.iter().any(is_mentioned)))
    };
    // The clients of a headless Service choose the port themselves.
    if service.is_headless() || service.spec.ports.iter().any(may_work) {
        return None;
    }
    let first = service.spec.ports.first()?;
    let only = declared.first().filter(|_| declared.len() == 1).copied();
    let meant = declared.contains(&first.port).then_some(first.port).or(only);
    Some(Trouble::TargetPort(Mismatch { written: target(first), meant: meant.map(|port| port.to_string()) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typo_is_a_small_slip_that_is_no_other_number() {
        for (written, meant, expected) in [
            ("catalogg", "catalog", true),
            ("wbe", "web", true),
            ("pay_ments", "payments", true),
            ("web-v2", "web-v1", false),
            ("web-admin", "web", false),
            ("api", "ui", false),
        ] {
            assert_eq!(is_typo(written, meant), expected, "{written}");
        }
    }
}
