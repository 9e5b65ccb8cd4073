//! No order exceeds the limits of its NodePool, and no voluntary removal breaks its budgets.
//!
//! The nodes are counted from the facts. As upstream, those that go don't count for the limits.

use clustersim_autoscalers::karpenter::{NodePool, budget};
use clustersim_base::{Name, SortedMap};
use clustersim_objects::{Kind, Quantity};
use clustersim_protocol::wire::scaling::{Need, Owner, Removal, Scaling, Stay};

use super::ScaledCluster;
use crate::engine::checks::{Breach, breach};

#[derive(Clone, Default)]
pub struct PoolChecks {
    /// The nodes that go, each with its reason and whether its drain has begun.
    going: SortedMap<Name, (Removal, bool)>,
}

impl PoolChecks {
    pub fn check(&mut self, node: &str, fact: &Scaling, state: &ScaledCluster) -> Option<Breach> {
        match fact {
            Scaling::Ordered { owner, need, .. } => return self.limits(node, owner.as_ref()?, need, state),
            Scaling::Removing { why, .. } => return self.begin(node, (*why, true), state),
            Scaling::Stays(Stay::AwaitsReplacement { node: new }) => {
                let (_, Need::Replaces { why, .. }) = state.ledger.rental(new)?.ordered.as_ref()? else { return None };
                return self.begin(node, (*why, false), state);
            }
            Scaling::Stays(why) if matches!(why, Stay::AutoscalerDown(_)) || self.going.get(node)?.1 => {}
            // Another reason to stay means that the replacement has failed.
            Scaling::Stays(_) | Scaling::Returned { .. } => _ = self.going.remove(node),
            Scaling::Refused { .. }
            | Scaling::NeverJoins
            | Scaling::Interrupted { .. }
            | Scaling::Evicted { .. }
            | Scaling::Abandoned { .. }
            | Scaling::DrainFailed { .. }
            | Scaling::NoNode(_)
            | Scaling::Awaits { .. }
            | Scaling::BacksOff { .. } => {}
        }
        None
    }

    fn limits(&self, node: &str, owner: &Owner, need: &Need, state: &ScaledCluster) -> Option<Breach> {
        let pool = pool_of(owner, state).filter(|_| *need != Need::Step)?;
        let counts = |name: &Name| {
            (name == node || state.ledger.rental(name).is_some())
                && !self.going.contains_key(name)
                && !matches!(need, Need::Replaces { nodes, .. } if nodes.contains(name))
        };
        pool.limits.iter().find_map(|(resource, limit)| {
            let own = state.instances.iter().filter(|(name, it)| it.owner.as_ref() == Some(owner) && counts(name));
            let each = (resource == "nodes").then_some(Quantity::from_units(1));
            let amounts = own.filter_map(|(_, it)| each.or_else(|| it.node.status.capacity.get(resource).copied()));
            let sum = amounts.fold(Quantity::ZERO, Quantity::saturating_add);
            (sum.milli_value() > limit.milli_value())
                .then(|| breach!("with {node}, {owner} has {sum} and exceeds limits.{resource}: {limit}"))
        })
    }

    fn begin(&mut self, node: &str, (why, drains): (Removal, bool), state: &ScaledCluster) -> Option<Breach> {
        let is_new = self.going.insert(node.into(), (why, drains)).is_none();
        let owner = state.ledger.rental(node)?.owner.as_ref().filter(|_| is_new && why.is_voluntary())?;
        let (pool, mut nodes, mut going) = (pool_of(owner, state)?, 0, 0);
        for rental in state.ledger.rentals.iter().filter(|it| it.returned.is_none() && it.owner.as_ref() == Some(owner))
        {
            nodes += u64::from(!rental.is_awaited());
            going += u64::from(self.going.get(&rental.node).is_some_and(|(why, _)| why.is_voluntary()));
        }
        let allowed = budget::allowed(&pool.budgets, budget::unix(state.now), nodes, why).unwrap_or(Some(0))?;
        (going > allowed)
            .then(|| breach!("with {node}, {owner} disrupts {going} nodes, but its budgets allow {allowed}"))
    }
}

fn pool_of(owner: &Owner, state: &ScaledCluster) -> Option<NodePool> {
    let Owner::Pool(name) = owner else { return None };
    NodePool::of(&state.cache.find(Kind::node_pool(), "", name)?.object)
}
