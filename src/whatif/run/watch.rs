//! Follows the facts of the node autoscalers during a run.

use clustersim_autoscalers::catalog::NODE_POOL;
use clustersim_autoscalers::karpenter::NodePool;
use clustersim_base::{Duration, Name, SortedMap, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::scaling::{NoNode, Owner, Refusal, Removal, Scaling, Stay};
use clustersim_simulator::engine::cloud::ledger::Ledger;
use clustersim_simulator::engine::run::observer::Observer;

use crate::state;

/// An autoscaler has settled after this time without an action. The Cluster Autoscaler looks at an
/// unremovable node again after five minutes, and Karpenter checks for drift as often.
const QUIET: Duration = Duration::from_secs(330);

pub type Drains = SortedMap<(Name, Removal), u64>;

/// A pod that an autoscaler has evicted.
#[derive(Clone, Debug)]
pub struct Move {
    pub at: Time,
    pub node: Name,
    pub why: Removal,
    /// False if the pod has ended with its machine.
    pub is_eviction: bool,
}

/// What the autoscalers have done so far.
#[derive(Clone, Debug, Default)]
pub struct Watch {
    /// By workload, or pod without one.
    pub moves: SortedMap<Key, Vec<Move>>,
    /// The removals that have begun, each with its node and its number of pods.
    pub removals: Vec<(Name, Removal, u32)>,
    /// Why each node stays, and since when.
    pub stays: SortedMap<Name, (Time, Stay)>,
    /// Why each Pending pod gets no node.
    pub no_node: SortedMap<Key, SortedMap<Option<Owner>, NoNode>>,
    /// The last refusal for each group since it got a machine.
    pub refusals: SortedMap<Option<Owner>, Refusal>,
    pub last_action: Time,
}

impl Watch {
    /// `owners` has the workload of each pod.
    pub fn note(&mut self, at: Time, about: &Subject, fact: &Scaling, owners: &SortedMap<Key, Key>) {
        if let Scaling::Refused { owner, why, .. } = fact {
            self.refusals.insert(owner.clone(), *why);
        }
        let Subject::Object(about) = about else { return };
        match fact {
            Scaling::Ordered { owner, .. } => {
                self.refusals.remove(owner);
                self.last_action = at;
            }
            Scaling::Removing { why, pods } => {
                self.stays.remove(about.name());
                self.removals.push((about.name().into(), *why, *pods));
                self.last_action = at;
            }
            Scaling::Returned { .. } => {
                self.stays.remove(about.name());
                self.last_action = at;
            }
            Scaling::Evicted { node, why } | Scaling::Abandoned { node, why } => {
                let moves = self.moves.entry(owners.get(about).unwrap_or(about).clone()).or_default();
                moves.push(Move {
                    at,
                    node: node.clone(),
                    why: *why,
                    is_eviction: matches!(fact, Scaling::Evicted { .. }),
                });
                self.last_action = at;
            }
            Scaling::Stays(why) => drop(self.stays.insert(about.name().into(), (at, why.clone()))),
            Scaling::NoNode(reasons) => {
                // Each autoscaler reports about its own groups or pools.
                let known = self.no_node.entry(about.clone()).or_default();
                known.remove(&None);
                known.extend(reasons.iter().cloned());
            }
            Scaling::Awaits { .. } => drop(self.no_node.remove(about)),
            Scaling::Refused { .. }
            | Scaling::NeverJoins
            | Scaling::Interrupted { .. }
            | Scaling::DrainFailed { .. }
            | Scaling::BacksOff { .. } => {}
        }
    }

    /// The number of nodes whose removal has moved pods, by pool and reason.
    pub fn drains(&self, ledger: &Ledger) -> Drains {
        let mut drains = Drains::new();
        for (node, why, _) in self.removals.iter().filter(|(.., pods)| *pods > 0) {
            *drains.entry((group_of(ledger, node), *why)).or_default() += 1;
        }
        drains
    }

    pub fn is_quiet(&self, now: Time) -> bool {
        now >= self.last_action + QUIET
    }

    /// Whether a node stays only for a time that ends before `limit`.
    pub fn waits(&self, observer: &Observer, limit: Time) -> bool {
        self.stays
            .iter()
            .any(|(node, (since, why))| next_look(observer, node, why, *since).is_some_and(|at| at < limit))
    }
}

/// When the reason for which a node has stayed `since` a time may end by itself.
pub fn next_look(observer: &Observer, node: &Name, why: &Stay, since: Time) -> Option<Time> {
    if let Stay::Waits { lasts, .. } = why {
        return Some(since + *lasts);
    }
    (*why == Stay::NodeBudget { allowed: 0 }).then_some(())?;
    let budgets = pool_of(observer, node)?.budgets;
    budgets.iter().map(|budget| budget.next_change(since)).filter(|at| *at != Time::NEVER).min()
}

/// The node group or NodePool of a node, which may be gone.
pub fn group_of(ledger: &Ledger, node: &Name) -> Name {
    ledger.rental(node).map(|rental| rental.group.clone()).unwrap_or_default()
}

pub fn pool_of(observer: &Observer, node: &Name) -> Option<NodePool> {
    let pool = Key::new(Kind::node_pool(), "", state::node(observer, node)?.meta.label(NODE_POOL)?);
    NodePool::of(state::get(observer, &pool)?)
}
