//! Nodes. A Node is only the object; the machine that it describes is modelled elsewhere.

mod print;

use std::collections::BTreeMap;

use clustersim_base::{KubernetesVersion, Name, ReleaseRule, Time};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::condition::{Condition, Conditions};
use crate::intake::paths::{each_mut, mirror, set_defaults};
use crate::intake::{Check, Strategy};
use crate::meta::{Meta, is_false};
use crate::object::fill;
use crate::print::Printer;
use crate::print::look::Look;
use crate::quantity::Quantity;
use crate::resource::{Names, Resource, Served, Transition};
use crate::shared::{List, Rest, Shared};
use crate::validation::{Violation, Violations, label_value, qualified_name};
use crate::without_effect::WithoutEffect;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Node {
    #[serde(rename = "metadata")]
    pub meta: Meta,
    pub spec: NodeSpec,
    pub status: NodeStatus,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeSpec {
    #[serde(skip_serializing_if = "is_false")]
    pub unschedulable: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub taints: Vec<Taint>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NodeStatus {
    pub capacity: Shared<BTreeMap<Name, Quantity>>,
    pub allocatable: Shared<BTreeMap<Name, Quantity>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: List<Condition>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<NodeImage>,
    /// `addresses`, `nodeInfo` and other fields that no component reads.
    #[serde(flatten)]
    pub rest: Rest,
}

/// An image on the node. The list has at most 50 images (KubeletConfiguration,
/// `nodeStatusMaxImages`).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeImage {
    pub names: Vec<Name>,
    #[serde(default)]
    pub size_bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum TaintEffect {
    NoSchedule,
    PreferNoSchedule,
    NoExecute,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Taint {
    pub key: Name,
    #[serde(default, skip_serializing_if = "crate::meta::empty")]
    pub value: Name,
    pub effect: TaintEffect,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_added: Option<Time>,
}

/// Well-known taint keys.
pub mod taints {
    pub const NOT_READY: &str = "node.kubernetes.io/not-ready";
    pub const UNREACHABLE: &str = "node.kubernetes.io/unreachable";
    pub const UNSCHEDULABLE: &str = "node.kubernetes.io/unschedulable";
    pub const MEMORY_PRESSURE: &str = "node.kubernetes.io/memory-pressure";
    pub const DISK_PRESSURE: &str = "node.kubernetes.io/disk-pressure";
    pub const PID_PRESSURE: &str = "node.kubernetes.io/pid-pressure";
    pub const NETWORK_UNAVAILABLE: &str = "node.kubernetes.io/network-unavailable";
    pub const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";
    /// The `NoSchedule` taints that the pods of every DaemonSet tolerate.
    pub const TOLERATED_BY_DAEMONS: [&str; 4] = [DISK_PRESSURE, MEMORY_PRESSURE, PID_PRESSURE, UNSCHEDULABLE];
}

/// Well-known labels.
pub mod labels {
    pub const HOSTNAME: &str = "kubernetes.io/hostname";
    pub const ZONE: &str = "topology.kubernetes.io/zone";
    pub const REGION: &str = "topology.kubernetes.io/region";
    /// The labels for zone and region before Kubernetes 1.17.
    pub const OLD_ZONE: &str = "failure-domain.beta.kubernetes.io/zone";
    pub const OLD_REGION: &str = "failure-domain.beta.kubernetes.io/region";
    /// What the kubelet of a Linux machine sets, unless the labels of the node say something else.
    /// Old manifests select nodes by the `beta` labels.
    pub const PLATFORM: [(&str, &str); 4] = [
        ("kubernetes.io/os", "linux"),
        ("kubernetes.io/arch", "amd64"),
        ("beta.kubernetes.io/os", "linux"),
        ("beta.kubernetes.io/arch", "amd64"),
    ];
    /// The rack, for spread constraints and faults. This label is specific to the simulator.
    pub const RACK: &str = "topology.clustersim.io/rack";
}

impl Resource for Node {
    const NAMES: Names = Names {
        kind: "Node",
        plural: "nodes",
        short: &["no"],
        api_version: "v1",
        namespaced: false,
        subresources: &["status"],
        in_all: false,
    };
    const STRATEGY: Strategy = Strategy {
        strict,
        complete: |node| each_mut(node, "spec", &mut |spec| mirror(spec, "podCIDR", "podCIDRs", None)),
        complete_in: |release, node| {
            if release.has(ReleaseRule::DeclaredFeatures) && node.text("status.nodeInfo.osImage") == "simulated" {
                crate::intake::paths::set_defaults(node, &[("status.declaredFeatures", DECLARED_FEATURES)]);
            }
        },
        check: |node| {
            for (path, name) in [("spec.podCIDRs", "podCIDR"), ("spec.providerID", "providerID")] {
                let why = format!("node updates may not change {name} except from \"\" to valid");
                node.forbid_if(node.old.is_some_and(|old| old.has(path)) && node.is_changed(path), path, &why);
            }
        },
        simplify: |node| set_defaults(node, &[("status.images[].names", "[]")]),
        // A kubelet registers its node with a status.
        is_created_with_status: true,
        ..Strategy::PLAIN
    };
    const SERVED: Served = Served::Always;
    const PRINTER: Printer = print::PRINTER;
    const STATUS: Option<fn(&mut Node, &Node)> = Some(|node, from| node.status.clone_from(&from.status));

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.rest(&self.spec.rest, "spec");
    }

    fn set_defaults(&mut self) {
        if self.status.allocatable.is_empty() {
            self.status.allocatable = self.status.capacity.clone();
        }
    }

    /// Adds the taint `not-ready`, so that a new node gets no pods before it is ready (admission
    /// plugin TaintNodesByCondition).
    fn prepare_create(&mut self, _now: Time) {
        if self.taint(taints::NOT_READY, TaintEffect::NoSchedule).is_none() {
            let (key, value) = (Name::new(taints::NOT_READY), Name::default());
            self.spec.taints.push(Taint { key, value, effect: TaintEffect::NoSchedule, time_added: None });
        }
    }

    /// The reported path is `metadata.taints`, as recorded from a real server, although the taints
    /// are in the spec.
    fn validate(&self, found: &mut Vec<Violation>) {
        for (number, taint) in self.spec.taints.iter().enumerate() {
            let at = format!("metadata.taints[{number}]");
            found.check_text(format!("{at}.key"), &taint.key, qualified_name);
            found.check_text(format!("{at}.value"), &taint.value, label_value);
            if self.spec.taints[..number].iter().any(|other| other.key == taint.key && other.effect == taint.effect) {
                found.duplicate(at, &*taint.key);
            }
        }
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn transitions(&self, old: Option<&Node>, found: &mut Vec<Transition>) {
        let ready = |node: &Node| {
            node.status.conditions.get("Ready").map(|condition| (condition.status, condition.reason.clone()))
        };
        let before = old.and_then(ready);
        if let Some((status, reason)) = ready(self).filter(|now| before.as_ref().is_none_or(|old| old.0 != now.0)) {
            found.push(Transition::NodeReady { status: format!("{status:?}").into(), reason: Name::new(&reason) });
        }
        let old_taints = old.map_or(&[][..], |old| &old.spec.taints);
        let is_in = |taints: &[Taint], taint: &Taint| {
            taints.iter().any(|other| other.key == taint.key && other.effect == taint.effect)
        };
        let text = |taint: &Taint| Name::from(format!("{}:{:?}", taint.key, taint.effect));
        let new = self.spec.taints.iter().filter(|taint| !is_in(old_taints, taint));
        found.extend(new.map(|taint| Transition::Tainted { taint: text(taint) }));
        let gone = old_taints.iter().filter(|taint| !is_in(&self.spec.taints, taint));
        found.extend(gone.map(|taint| Transition::Untainted { taint: text(taint) }));
        if old.is_some_and(|old| old.spec.unschedulable) != self.spec.unschedulable {
            let change = if self.spec.unschedulable { crate::Change::Cordoned } else { crate::Change::Uncordoned };
            found.push(change.into());
        }
    }

    fn fill_in(&self, json: &mut Value) {
        fill(json, "status", "addresses", Some(json!([{"type": "Hostname", "address": self.meta.name}])));
        fill(json, "status", "nodeInfo", Some(NodeStatus::info(KubernetesVersion::default())));
        // These are equal for all nodes, so storing them would only cost memory.
        let Some(info) = json["status"]["nodeInfo"].as_object_mut() else { return };
        info.entry("containerRuntimeVersion").or_insert("containerd://simulated".into());
        for field in ["bootID", "kernelVersion", "machineID", "osImage", "systemUUID"] {
            info.entry(field).or_insert("simulated".into());
        }
    }

    fn size(&self) -> usize {
        600 + 200 * self.status.conditions.len() + 120 * self.status.images.len()
    }
}

/// The optional features of a kubelet that are simulated.
const DECLARED_FEATURES: &str = r#"["InPlacePodVerticalScalingInitContainers"]"#;

impl NodeStatus {
    /// The minor version of Kubernetes that the kubelet reports.
    pub fn kubelet_minor(&self) -> Option<u32> {
        self.rest.get("nodeInfo")?["kubeletVersion"].as_str()?.split('.').nth(1)?.parse().ok()
    }

    /// What a kubelet of this release reports about itself in `nodeInfo`.
    pub fn info(version: KubernetesVersion) -> Value {
        json!({"architecture": "amd64", "kubeletVersion": version.git_version(), "operatingSystem": "linux"})
    }
}

impl Node {
    /// Whether the node is Ready, and no longer has the taint of a new node.
    pub fn has_joined(&self) -> bool {
        self.is_ready() && self.taint(taints::NOT_READY, TaintEffect::NoSchedule).is_none()
    }

    pub fn is_ready(&self) -> bool {
        self.status.conditions.is_true("Ready")
    }

    pub fn zone(&self) -> &str {
        self.meta.label(labels::ZONE).map_or("", Name::as_str)
    }

    pub fn region(&self) -> &str {
        self.meta.label(labels::REGION).map_or("", Name::as_str)
    }

    pub fn taint(&self, key: &str, effect: TaintEffect) -> Option<&Taint> {
        self.spec.taints.iter().find(|taint| taint.key == *key && taint.effect == effect)
    }

    /// The allocatable amount of a resource: thousandths of a CPU for `cpu`, units for other
    /// resources. Rounded up, as in the scheduler.
    pub fn allocatable(&self, resource: &str) -> i64 {
        match self.status.allocatable.get(resource) {
            None => 0,
            Some(quantity) if resource == "cpu" => quantity.milli_value(),
            Some(quantity) => quantity.value(),
        }
    }
}

/// An address in 172.16.0.0/12. It follows from the name, because a pod has no more of its node.
/// Among hundreds of nodes, two addresses can collide.
pub fn address(name: &str) -> String {
    let [first, second, third, ..] = clustersim_base::stable_hash(&name).to_be_bytes();
    std::net::Ipv4Addr::new(172, 16 + first % 16, second, 1 + third % 254).to_string()
}

fn strict(node: &mut Check) {
    node.unique("status.addresses", &["type", "address"]);
    node.amounts("status.capacity|allocatable");
    node.cidrs("spec.podCIDR|podCIDRs[]");
}
