//! Makes one scheduling decision in the simple way: it checks every node and computes every score.
//! Tests compare [`decide`](super::decide()) with it, and `sim oracle` compares it with recorded
//! decisions.

use clustersim_base::{Name, Order, SortedMap, Stream};

use super::decide::{message, message_at_once, nominated_node};
use super::filters::{Filters, Rejection};
use super::nodes::Slot;
use super::plugins::{Cycle, PluginId};
use super::pods::PodInfo;
use super::preemption::{self, Nomination, Preemption};
use super::profile::Profile;
use super::refusal::{FailureMessage, NodeRejections};
use super::snapshot::Snapshot;

/// Everything about a scheduling decision, for all nodes.
#[derive(Clone, Debug, Default)]
pub struct CycleExplanation {
    /// Set if a plugin rejected the pod for all nodes at once.
    pub rejected_at_once: Option<Rejection>,
    /// The pod fits on the node to which it is nominated, which is the one in `best`. No other node
    /// was checked.
    pub by_nomination: bool,
    /// The first rejection of each node that is not feasible.
    pub rejected: SortedMap<Name, Rejection>,
    /// Number of feasible nodes.
    pub feasible: usize,
    /// The plugins that scored, in order. Empty if fewer than two nodes are feasible.
    pub plugins: Vec<PluginId>,
    /// For each feasible node: the normalised and weighted score of each plugin, then their sum.
    pub scores: SortedMap<Name, Vec<i64>>,
    /// The names of the nodes with the highest sum. The scheduler chooses one of them at random.
    pub best: Vec<Name>,
    /// The result of preemption, if no node is feasible.
    pub preemption: Option<Preemption>,
    /// The node of each candidate for preemption, in the order of [`Preemption::candidates`].
    pub candidates: Vec<Name>,
    /// The nomination for each of the best candidates for preemption, sorted by the node's name.
    /// The scheduler chooses one of them at random.
    pub nominations: Vec<Nomination>,
    /// Why no node is feasible, if the scheduler chooses the first of `nominations`. Empty if a
    /// node is feasible.
    pub message: FailureMessage,
}

/// Makes the decision for a pod. `offsets` determines where the search for preemption candidates
/// starts if it does not check all nodes.
pub fn explain(profile: &Profile, pod: &PodInfo, snapshot: &Snapshot, offsets: &mut Stream) -> CycleExplanation {
    let cycle = Cycle { pod, snapshot };
    let table = snapshot.nodes();
    let mut explanation = CycleExplanation::default();
    let name = |slot: Slot| table.info(slot).name.clone();
    let mut filters = match Filters::prepare(profile, cycle) {
        Ok(filters) => filters,
        Err(rejection) => {
            explanation.message = message_at_once(table.len(), &rejection);
            explanation.rejected_at_once = Some(rejection);
            return explanation;
        }
    };
    if let Some(slot) = nominated_node(&mut filters) {
        (explanation.by_nomination, explanation.feasible, explanation.best) = (true, 1, vec![name(slot)]);
        return explanation;
    }
    let rejections = filters.rejections(None);
    let rejected_slots: clustersim_base::SortedSet<Slot> = rejections.iter().map(|(slot, _)| *slot).collect();
    let feasible: Vec<Slot> = table.order().iter().copied().filter(|slot| !rejected_slots.contains(slot)).collect();
    explanation.feasible = feasible.len();
    match feasible.as_slice() {
        [] => {
            let refusal = NodeRejections::new(table.len(), &rejections, profile.release());
            let preemption = profile
                .preemption()
                .map(|limits| preemption::preempt(limits, &mut filters, &refusal.may_help, offsets));
            if let Some(preemption) = &preemption {
                explanation.candidates = preemption.candidates.iter().map(|candidate| name(candidate.slot)).collect();
                explanation.nominations =
                    preemption.best.iter().map(|at| preemption.nomination(*at, &filters)).collect();
                explanation.nominations.order_by(|a, b| a.node.cmp(&b.node));
            }
            explanation.message =
                message(&refusal, preemption.as_ref(), explanation.nominations.first(), profile.release());
            explanation.preemption = preemption;
        }
        [only] => explanation.best = vec![name(*only)],
        _ => score(profile, cycle, &feasible, &mut explanation),
    }
    explanation.rejected = rejections.into_iter().map(|(slot, rejection)| (name(slot), rejection)).collect();
    explanation
}

fn score(profile: &Profile, cycle: Cycle<'_>, feasible: &[Slot], explanation: &mut CycleExplanation) {
    let table = cycle.snapshot.nodes();
    let name = |slot: &Slot| table.info(*slot).name.clone();
    let mut rows: Vec<Vec<i64>> = vec![Vec::new(); feasible.len()];
    for (plugin, weight) in profile.scores() {
        if let Some(score) = plugin.pre_score(cycle, feasible) {
            explanation.plugins.push(plugin.id());
            let mut scores: Vec<i64> = feasible.iter().map(|slot| score.score(table.info(*slot))).collect();
            score.normalize(feasible, &mut scores);
            for (row, score) in rows.iter_mut().zip(scores) {
                row.push(weight * score);
            }
        } else if plugin.never_skips_score() {
            explanation.plugins.push(plugin.id());
            for row in &mut rows {
                row.push(0);
            }
        }
    }
    for row in &mut rows {
        row.push(row.iter().sum());
    }
    let highest = rows.iter().filter_map(|row| row.last()).max().copied();
    let best = feasible.iter().zip(&rows).filter(|(_, row)| row.last().copied() == highest);
    explanation.best = best.map(|(slot, _)| name(slot)).collect();
    explanation.best.order();
    explanation.scores = feasible.iter().map(name).zip(rows).collect();
}
