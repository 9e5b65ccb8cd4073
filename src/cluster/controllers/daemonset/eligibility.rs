//! Decides on which nodes a DaemonSet runs, and makes its pods (k/k `pkg/controller/daemon`,
//! `NodeShouldRunDaemonPod` and `util/daemonset_util.go`).

use clustersim_base::Name;
use clustersim_objects::node::taints;
use clustersim_objects::scheduling::{NodeAffinity, NodeSelector, NodeSelectorTerm, TolerationOperator};
use clustersim_objects::selector::Operator;
use clustersim_objects::{
    DaemonSet, Kind, Meta, Node, OwnerReference, Pod, PodSpec, Requirement, TaintEffect, Toleration,
};

use super::super::history::REVISION_LABEL;

const NODE_NAME: &str = "metadata.name";

/// Whether a node may have a pod of a DaemonSet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Eligibility {
    /// The node must have a pod.
    Runs,
    /// The node gets no new pod, but keeps the one that it has.
    Keeps,
    /// The node must not have a pod.
    Never,
}

/// The tolerations of a DaemonSet's pods: those of its template and the automatic ones. With them,
/// the pods stay on nodes that are lost, under pressure or cordoned.
pub fn tolerations(spec: &PodSpec) -> Vec<Toleration> {
    let mut automatic =
        vec![(taints::NOT_READY, TaintEffect::NoExecute), (taints::UNREACHABLE, TaintEffect::NoExecute)];
    automatic.extend(taints::TOLERATED_BY_DAEMONS.map(|key| (key, TaintEffect::NoSchedule)));
    if spec.host_network {
        automatic.push((taints::NETWORK_UNAVAILABLE, TaintEffect::NoSchedule));
    }
    let mut all = spec.tolerations.clone();
    for (key, effect) in automatic {
        let toleration = Toleration {
            key: key.into(),
            operator: Some(TolerationOperator::Exists),
            effect: Some(effect),
            ..Toleration::default()
        };
        let is_same = |other: &Toleration| Toleration { toleration_seconds: None, ..other.clone() } == toleration;
        match all.iter_mut().find(|other| is_same(other)) {
            Some(other) => *other = toleration,
            None => all.push(toleration),
        }
    }
    all
}

/// Whether pods with this spec and these tolerations may run on a node. Free resources don't
/// matter.
pub fn eligibility(spec: &PodSpec, tolerations: &[Toleration], node: &Node) -> Eligibility {
    let name = &node.meta.name;
    let is_named = spec.rest.get("nodeName").is_none_or(|wanted| *wanted == **name || *wanted == "");
    if !is_named || !spec.selects_node(name, &node.meta.labels) {
        return Eligibility::Never;
    }
    let untolerated = |effect: TaintEffect| {
        let mut taints = node.spec.taints.iter().filter(|taint| taint.effect == effect);
        taints.any(|taint| !tolerations.iter().any(|toleration| toleration.tolerates(taint)))
    };
    match (untolerated(TaintEffect::NoExecute), untolerated(TaintEffect::NoSchedule)) {
        (true, _) => Eligibility::Never,
        (false, true) => Eligibility::Keeps,
        (false, false) => Eligibility::Runs,
    }
}

/// The node that a pod runs on, or that it was created for.
pub fn target(pod: &Pod) -> Option<&Name> {
    let of_affinity = || {
        let required = pod.spec.affinity.as_ref()?.node_affinity.as_ref()?.required.as_ref()?;
        let mut fields = required.node_selector_terms.iter().flat_map(|term| &term.match_fields);
        fields.find(|field| field.key == *NODE_NAME && field.operator == Operator::In)?.values.first()
    };
    pod.node.as_ref().or_else(of_affinity)
}

/// A new pod for a node. The scheduler places it there because of its node affinity.
pub fn new_pod(set: &DaemonSet, node: &Name, hash: &Name) -> Pod {
    let mut pod = set.spec.template.pod(Meta {
        generate_name: format!("{}-", set.meta.name).into(),
        namespace: set.meta.namespace.clone(),
        owner_references: vec![OwnerReference::controller(Kind::DaemonSet, &set.meta)].into(),
        ..Meta::default()
    });
    pod.meta.labels.update(|labels| {
        labels.insert(REVISION_LABEL.into(), hash.clone());
        if let Some(generation) = set.template_generation() {
            labels.insert("pod-template-generation".into(), generation.clone());
        }
    });
    pod.spec.update(|spec| {
        spec.tolerations = tolerations(spec);
        let field = Requirement { key: NODE_NAME.into(), operator: Operator::In, values: vec![node.clone()] };
        let term = NodeSelectorTerm { match_fields: vec![field], ..NodeSelectorTerm::default() };
        let affinity = spec.affinity.get_or_insert_default().node_affinity.get_or_insert_with(NodeAffinity::default);
        affinity.required = Some(NodeSelector { node_selector_terms: vec![term] });
    });
    pod
}
