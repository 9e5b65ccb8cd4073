//! Rejects nodes with taints that the pod does not tolerate (upstream `plugins/tainttoleration`).

use clustersim_objects::{PodSpec, Taint, TaintEffect};

use super::{Cycle, Filter, FitResult, Plugin, PluginId, PreFilter, Score, normalize_to_largest};
use crate::Unfit;
use crate::nodes::{NodeInfo, NodeTable, Slot};
use crate::queue::ClusterEvent;

pub struct TaintToleration;

#[derive(Clone, Copy)]
struct State<'a> {
    spec: &'a PodSpec,
}

impl<'a> State<'a> {
    fn prepare(cycle: Cycle<'a>) -> State<'a> {
        State { spec: cycle.pod.spec() }
    }

    /// The first taint that rejects the pod.
    fn untolerated<'t>(&self, taints: &'t [Taint]) -> Option<&'t Taint> {
        taints.iter().find(|taint| taint.effect != TaintEffect::PreferNoSchedule && !self.spec.tolerates(taint))
    }

    /// The number of PreferNoSchedule taints that the pod does not tolerate.
    fn untolerated_soft(&self, taints: &[Taint]) -> i64 {
        let is_untolerated =
            |taint: &&Taint| taint.effect == TaintEffect::PreferNoSchedule && !self.spec.tolerates(taint);
        taints.iter().filter(is_untolerated).count() as i64
    }
}

impl Plugin for TaintToleration {
    fn id(&self) -> PluginId {
        PluginId::TaintToleration
    }

    fn is_of_node(&self) -> bool {
        true
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        PreFilter::Run(Box::new(State::prepare(cycle)))
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        Some(Box::new(State::prepare(cycle)))
    }

    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        let state = State::prepare(cycle);
        let accepts = |node: &clustersim_objects::Node| state.untolerated(&node.spec.taints).is_none();
        match event {
            ClusterEvent::NodeAdded(node) => accepts(node),
            ClusterEvent::NodeChanged { old, new } => accepts(new) && !accepts(old),
            _ => false,
        }
    }
}

impl Filter for State<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        match self.untolerated(node.taints()) {
            None => FitResult::Fits,
            Some(taint) => FitResult::unresolvable(Unfit::Taint { key: taint.key.clone(), value: taint.value.clone() }),
        }
    }

    /// Checks each distinct list of taints only once.
    fn filter_all(&self, nodes: &[Slot], table: &NodeTable, fit: &mut [bool]) {
        let columns = table.columns();
        let accepts: Vec<bool> = columns.taint_sets().iter().map(|taints| self.untolerated(taints).is_none()).collect();
        for (slot, fit) in nodes.iter().zip(fit) {
            *fit &= accepts[columns.taints[slot.index()] as usize];
        }
    }
}

impl Score for State<'_> {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.untolerated_soft(node.taints())
    }

    fn score_all(&self, nodes: &[Slot], table: &NodeTable, scores: &mut [i64]) {
        let columns = table.columns();
        let counts: Vec<i64> = columns.taint_sets().iter().map(|taints| self.untolerated_soft(taints)).collect();
        for (slot, score) in nodes.iter().zip(scores) {
            *score = counts[columns.taints[slot.index()] as usize];
        }
    }

    fn is_normalized(&self) -> bool {
        true
    }

    fn normalize(&self, _nodes: &[Slot], scores: &mut [i64]) {
        normalize_to_largest(scores, true);
    }
}
