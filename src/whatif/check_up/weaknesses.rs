//! The weaknesses of the cluster itself. No manifest helps against them, so a check-up names each
//! once, and does not blame the workloads that suffer from it.

use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_analysis::model::path_name;
use clustersim_base::{Name, Order, SortedMap, SortedSet};
use clustersim_objects::TaintEffect;
use clustersim_objects::node::labels::ZONE;
use clustersim_scenario::pools::is_control_plane;
use clustersim_simulator::engine::plan::{NodePlan, Plan};
use clustersim_simulator::engine::remedy::Remedy;
use serde::Serialize;

use super::more_nodes::TriedRemedy;
use super::{CaseId, Round, Topic};
use crate::answer::Verdict;
use crate::judge::{About, Class, Finding, Risk};

/// If several explain a finding, the first one counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Weakness {
    /// Only one node takes pods that have no toleration.
    OneNode,
    OneZone,
    /// One loss stops the control plane.
    ControlPlane,
    /// Pods stay Pending, since the other nodes are full.
    NoRoom,
    /// kubectl refuses a drain, since the node has pods without a controller.
    BarePods,
}

/// One weakness, with all that follows from it.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WeaknessRow {
    pub weakness: Weakness,
    pub verdict: Verdict,
    pub gravest: Finding,
    /// The options that ask for its cases. The first has the gravest finding.
    pub options: Vec<String>,
    /// The workloads and pods that suffer, as `NAMESPACE/NAME`.
    pub workloads: SortedSet<String>,
    /// `None` if no remedy can be simulated, or none has helped.
    pub remedy: Option<TriedRemedy>,
    /// In the order of `options`.
    #[serde(skip)]
    pub(crate) cases: Vec<CaseId>,
}

/// The single node and the single zone that a cluster may have for ordinary pods.
pub(super) struct Layout {
    /// Whether the cluster has no other node at all, not even for DaemonSets.
    has_one_node: bool,
    only_node: Option<Name>,
    only_zone: Option<Name>,
    /// Pods that must run beside the control plane have no other node than this.
    only_control_plane: Option<Name>,
}

impl Layout {
    pub fn new(plan: &Plan) -> Layout {
        let dumped = plan.imported.iter().flat_map(|imported| &imported.objects).filter_map(|it| it.as_node());
        let closed = dumped.filter(|node| node.spec.unschedulable || !node.is_ready());
        let closed = SortedSet::from_iter(closed.map(|node| &node.meta.name));
        let is_open = |node: &&NodePlan| {
            !closed.contains(&node.shape.name)
                && node.shape.taints.iter().all(|taint| taint.effect == TaintEffect::PreferNoSchedule)
        };
        let mut nodes = Vec::from_iter(plan.first_nodes().filter(is_open));
        if nodes.is_empty() {
            nodes.extend(plan.first_nodes());
        }
        let zones = Vec::from_iter(SortedSet::from_iter(nodes.iter().map(|node| node.shape.labels.get(ZONE))));
        let of_control_plane = Vec::from_iter(plan.first_nodes().filter(|node| is_control_plane(node)));
        Layout {
            has_one_node: plan.first_nodes().count() == 1,
            only_control_plane: if let [node] = of_control_plane[..] { Some(node.shape.name.clone()) } else { None },
            only_node: if let [node] = nodes[..] { Some(node.shape.name.clone()) } else { None },
            only_zone: if let [zone] = zones[..] { zone.cloned() } else { None },
        }
    }

    /// `None` unless the case with this name leaves no node for ordinary pods.
    fn emptied_by(&self, topic: Topic, name: &str) -> Option<Weakness> {
        match topic {
            Topic::NodeDrain | Topic::NodeLoss if self.only_node.as_deref() == Some(name) => Some(Weakness::OneNode),
            Topic::ZoneLoss if self.only_zone.as_deref() == Some(name) => {
                Some(if self.only_node.is_some() { Weakness::OneNode } else { Weakness::OneZone })
            }
            Topic::NodeDrain | Topic::NodeLoss | Topic::ZoneLoss | Topic::Restart => None,
        }
    }
}

/// Whether a finding says that pods don't come back, although they have a controller.
pub(super) fn lacks_replacements(finding: &Finding) -> bool {
    let waits_for_pods = finding.would_be == Class::Blocked && finding.mechanism == Some(MechanismKind::Obstacle);
    let lasts = finding.may_last() && finding.would_be != Class::LostPod;
    finding.class != Class::Dip && (lasts || waits_for_pods || finding.nodes_to_add.is_some())
}

impl Round {
    /// The weakness of the cluster that explains a finding of a case.
    pub(super) fn weakness_of(&self, case: CaseId, finding: &Finding) -> Option<Weakness> {
        if finding.remedy == Some(Remedy::DrainForce.into()) {
            return Some(Weakness::BarePods);
        }
        if self.restarts_only_daemon(case, finding) {
            return Some(Weakness::OneNode);
        }
        let is_about_cluster = finding.class == Class::ControlPlane || finding.name.risk == Risk::StillChanging;
        if !is_about_cluster && !lacks_replacements(finding) {
            return None;
        }
        if let Some(weakness) = self.layout.emptied_by(case.topic, self.name_of(case)) {
            Some(weakness)
        } else if self.stops_control_plane(case) || self.drains_control_plane(case, finding) {
            Some(Weakness::ControlPlane)
        } else if finding.nodes_to_add.is_some() {
            Some(Weakness::NoRoom)
        } else {
            None
        }
    }

    /// Whether a restart ends the only pod of a DaemonSet, which has one pod for lack of nodes.
    fn restarts_only_daemon(&self, case: CaseId, finding: &Finding) -> bool {
        case.topic == Topic::Restart
            && self.layout.has_one_node
            && finding.mechanism == Some(MechanismKind::OnlyPod)
            && self.survey(case).workload_of(case.number).kind().has_pod_per_node()
    }

    /// Whether pods wait for the only node of the control plane, and no worker would take them.
    fn drains_control_plane(&self, case: CaseId, finding: &Finding) -> bool {
        case.topic == Topic::NodeDrain
            && self.layout.only_control_plane.as_deref() == Some(self.name_of(case))
            && finding.mechanism == Some(MechanismKind::Obstacle)
            && finding.nodes_to_add.is_none()
    }

    pub(super) fn stops_control_plane(&self, case: CaseId) -> bool {
        // That finding is the gravest of all.
        self.answer(case).findings.first().is_some_and(|finding| finding.class == Class::ControlPlane)
    }

    /// Whether the pods of some node fit nowhere else. Further replicas would add to that.
    pub(super) fn is_short_of_nodes(&self) -> bool {
        for (case, answer) in self.answers() {
            let lacks_node = |finding: &Finding| {
                matches!(self.weakness_of(case, finding), Some(Weakness::OneNode | Weakness::NoRoom))
            };
            if matches!(case.topic, Topic::NodeDrain | Topic::NodeLoss) && answer.findings.iter().any(lacks_node) {
                return true;
            }
        }
        false
    }
}

/// The weaknesses that a round shows, the gravest first. They have no remedy yet.
pub(super) fn rows(round: &Round) -> Vec<WeaknessRow> {
    let mut found: SortedMap<Weakness, Vec<(CaseId, &Finding)>> = SortedMap::new();
    for (case, answer) in round.answers() {
        for finding in &answer.findings {
            if let Some(weakness) = round.weakness_of(case, finding) {
                found.entry(weakness).or_default().push((case, finding));
            }
        }
    }
    let mut rows = Vec::new();
    for (weakness, mut findings) in found {
        // The pod of a restarted DaemonSet comes back, so any other case says more.
        let is_passing = |case: &CaseId| weakness == Weakness::OneNode && case.topic == Topic::Restart;
        if !findings.iter().all(|(case, _)| is_passing(case)) {
            findings.retain(|(case, _)| !is_passing(case));
        }
        // The finding about an entry point only repeats that about its cause.
        findings.order_by_key(|(_, finding)| (finding.name.risk == Risk::ENTRY, finding.gravity()));
        let mut cases = Vec::new();
        for (case, _) in &findings {
            if !cases.contains(case) {
                cases.push(*case);
            }
        }
        let gravest = findings[0].1;
        let of_pods = findings.iter().filter(|(case, finding)| finding.name.risk != Risk::ENTRY && !is_passing(case));
        rows.push(WeaknessRow {
            weakness,
            verdict: findings.iter().map(|(_, it)| it.class.verdict()).fold(Verdict::NoHarmFound, Verdict::min),
            gravest: gravest.clone(),
            options: cases.iter().map(|case| round.option(*case, gravest)).collect(),
            workloads: of_pods.flat_map(|(_, finding)| victims(finding)).collect(),
            remedy: None,
            cases,
        });
    }
    rows.order_by_key(|row| (row.verdict == Verdict::Unsure, row.weakness));
    rows
}

/// The workloads of a finding. A blocked rollout has its workload only as its subject.
pub(super) fn victims(finding: &Finding) -> Vec<String> {
    if let About::Object(key) = &finding.subject
        && finding.workloads.is_empty()
        && key.kind().is_workload()
    {
        return vec![path_name(key)];
    }
    finding.workloads.clone()
}

#[cfg(test)]
mod tests {
    use clustersim_scenario::Source;
    use serde_json::{Value, json};

    use super::*;

    fn layout(nodes: Value) -> Layout {
        let scenario = json!({ "version": 1, "name": "a", "duration": "1m", "cluster": { "nodes": nodes } });
        let source = Source { file: "a.json".to_owned(), text: scenario.to_string().into_bytes(), folder: None };
        Layout::new(&clustersim_scenario::load(&source, &[]).unwrap().plan)
    }

    #[test]
    fn tainted_nodes_are_no_second_node_or_zone() {
        let workers = |count: u8, zones: &[&str]| json!({ "name": "worker", "count": count, "zones": zones });
        let taints = json!([{ "key": "gpu", "effect": "NoSchedule" }]);
        let tainted = json!({ "name": "gpu", "count": 2, "zones": ["c"], "taints": taints });
        for (nodes, of_drain, of_zone) in [
            (json!([workers(1, &["a"]), tainted]), Some(Weakness::OneNode), Some(Weakness::OneNode)),
            (json!([workers(2, &["a"]), tainted]), None, Some(Weakness::OneZone)),
            (json!([workers(2, &["a", "b"])]), None, None),
        ] {
            let layout = layout(nodes);
            assert_eq!(layout.emptied_by(Topic::NodeDrain, "worker-1"), of_drain);
            assert_eq!(layout.emptied_by(Topic::ZoneLoss, "a"), of_zone);
            assert_eq!(layout.emptied_by(Topic::ZoneLoss, "c"), None);
        }
    }
}
