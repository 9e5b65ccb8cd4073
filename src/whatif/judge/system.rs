//! Finds changes to the workloads that all others depend on. Simulated pods and Services work
//! without them.

use clustersim_objects::{Key, Kind, Object, image_reference};
use clustersim_report::model::path_name;

use super::causes::Explanation;
use crate::Comparison;
use crate::answer::{Class, Finding};
use crate::run::state;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Proxy,
    Network,
    Dns,
}

/// The names of the workloads and of their images.
const NAMES: [(Part, &[&str]); 3] = [
    (Part::Proxy, &["kube-proxy", "openshift-kube-proxy"]),
    (
        Part::Network,
        &[
            "amazon-k8s-cni",
            "anetd",
            "antrea-agent",
            "aws-node",
            "azure-cni",
            "azure-cns",
            "calico-node",
            "canal",
            "cilium",
            "flannel",
            "kindnet",
            "kindnetd",
            "kube-flannel",
            "kube-flannel-ds",
            "kube-multus-ds",
            "kube-ovn-cni",
            "kube-router",
            "multus",
            "netd",
            "ovnkube-node",
            "rke2-canal",
            "sdn",
            "weave-kube",
            "weave-net",
        ],
    ),
    (Part::Dns, &["coredns", "dns-default", "k8s-dns-kube-dns", "k8s-dns-node-cache", "kube-dns", "node-local-dns"]),
];

impl Part {
    fn of(workload: &Object) -> Option<Part> {
        let containers = workload.pod_spec().filter(|_| workload.kind().is_workload())?.containers.iter();
        let images: Vec<String> = containers.map(|it| image_reference::repository(&it.image)).collect();
        let names = || images.iter().filter_map(|it| it.rsplit('/').next()).chain([workload.meta().name.as_str()]);
        let (part, _) = NAMES.iter().find(|(_, known)| names().any(|name| known.contains(&name)))?;
        (*part == Part::Dns || workload.kind() == Kind::DaemonSet).then_some(*part)
    }

    /// What it is, and what happens without it.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Part::Proxy => {
                ("the Service proxy", "a node without it sends requests to pods that are gone, and none to new ones")
            }
            Part::Network => ("the network plugin", "no pod gets an address on a node without it"),
            Part::Dns => ("the cluster's DNS", "pods can't look up Services without it"),
        }
    }
}

/// Whether a workload is the Service proxy, the network plugin or DNS.
pub fn is_essential(workload: &Object) -> bool {
    Part::of(workload).is_some()
}

fn is_of_system(key: &Key) -> bool {
    let namespace = key.namespace();
    namespace.ends_with("-system") || namespace.starts_with("kube-") || namespace.starts_with("openshift-")
}

impl Comparison<'_> {
    pub(crate) fn system_components(&self) -> Vec<Finding> {
        let workloads = self.with.before.iter().filter(|(key, _)| key.kind().is_workload() && !key.kind().is_finite());
        let workloads =
            workloads.filter(|(_, it)| it.object.meta().controller().is_none_or(|it| it.kind != "Deployment"));
        workloads
            .filter_map(|(key, it)| self.removed(key, &it.object).or_else(|| self.configured(key, &it.object)))
            .collect()
    }

    /// A workload that is deleted, or that leaves nodes which stay.
    fn removed(&self, key: &Key, old: &Object) -> Option<Finding> {
        let (new, name) = (state::get(self.end, key), path_name(key));
        let is_changed = new.is_none() || self.with.written.contains(key);
        if key.kind() != Kind::DaemonSet && (old.pods() == 0 || !is_changed) {
            return None;
        }
        let ended = self.with.touched.get(key)?.ended.iter().filter_map(|pod| self.with.old(pod)?.as_pod());
        let runs_on = |node: &str| self.end.pods(key).any(|pod| pod.node.as_deref() == Some(node));
        let left = ended.filter_map(|pod| pod.node.as_ref()).filter(|node| state::node(self.end, node).is_some());
        // A taint may end the pods of an unchanged DaemonSet. That matters if others stay.
        let is_in_use = |node: &str| {
            let pods = || state::pods(self.end).filter(|(_, pod)| pod.node.as_deref() == Some(node) && pod.is_active());
            let is_daemon = |pod: &Key| self.end.workload_of_pod(pod).is_some_and(|it| it.kind() == Kind::DaemonSet);
            !self.with.lost_nodes.contains(node) && pods().any(|(key, pod)| !is_daemon(key) && !pod.spec.host_network)
        };
        let left = left.filter(|node| is_changed || (!runs_on(node) && is_in_use(node)));
        let fate = match new {
            None => "is deleted".to_owned(),
            Some(new) if key.kind() != Kind::DaemonSet => (new.pods() == 0).then(|| "is scaled to 0".to_owned())?,
            Some(_) => {
                let nodes: Vec<String> = left.filter(|node| !runs_on(node)).map(ToString::to_string).collect();
                (!nodes.is_empty()).then(|| format!("leaves {}", clustersim_report::text::listed(nodes.into_iter())))?
            }
        };
        let Some(part) = Part::of(old) else {
            let why = Explanation::new("it is a part of the system, and what depends on it is not known");
            // A workload without any pod is harm anyway.
            return (is_changed && is_of_system(key) && self.end.tally(key).ready > 0)
                .then(|| Finding::new(Class::Unknown, key, format!("{name} {fate}"), why));
        };
        let (what, effect) = part.words();
        let is_new = |other: &&Key| {
            self.with.old(other).is_none() && state::get(self.end, other).and_then(Part::of) == Some(part)
        };
        let why = match self.with.written.iter().find(is_new) {
            Some(other) => {
                Explanation::new(effect).unsure(&format!("whether {} takes over is not known", path_name(other)))
            }
            None => Explanation::new(effect).instead("keep it until its successor runs on every node"),
        };
        Some(Finding::new(Class::SystemComponent, key, format!("{what}, {name}, {fate}"), why).of(key, &[key]))
    }

    /// A component whose configuration is changed.
    fn configured(&self, key: &Key, old: &Object) -> Option<Finding> {
        self.with.actions().find(|action| crate::change::arrival::changes_manifests(action))?;
        let (what, effect) = Part::of(old)?.words();
        let mut needed =
            old.pod_spec()?.references().into_iter().map(|it| Key::new(it.kind, key.namespace(), &it.name));
        let needed = needed.find(|it| self.with.written.contains(it) || self.masked().contains(it))?;
        let summary = format!("{needed} configures {what}, {}", path_name(key));
        Some(Finding::new(
            Class::Unknown,
            needed,
            summary,
            Explanation::new(format!("a mistake in it is not found, and {effect}")),
        ))
    }
}
