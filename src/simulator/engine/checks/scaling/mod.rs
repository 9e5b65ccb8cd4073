//! Invariants of node autoscalers: they keep their limits, no voluntary removal breaks a budget,
//! and every ordered machine joins or is returned.
//!
//! [`super::controllers`] checks that an eviction keeps its PodDisruptionBudget. This module checks
//! that an autoscaler ends a protected pod in no other way.

mod groups;
mod pools;

use clustersim_autoscalers::karpenter::REGISTRATION_TIMEOUT;
use clustersim_autoscalers::{Instance, is_movable};
use clustersim_base::{Duration, Name, SortedMap, Time};
use clustersim_objects::{Key, Kind, Pod};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::scaling::{Need, Owner, Removal, Scaling};

use crate::engine::checks::{Breach, breach};
use crate::engine::cloud::ledger::Ledger;
use crate::engine::plan::CloudPlan;
use crate::engine::run::observer::Observer;

/// How long after its timeout an autoscaler may still have a machine that has not joined.
const SLACK: Duration = Duration::from_secs(120);

/// The cluster after a step of the autoscaler.
pub struct ScaledCluster<'a> {
    pub now: Time,
    pub plan: &'a CloudPlan,
    pub instances: &'a SortedMap<Name, Instance>,
    /// It has only the facts before the one that is checked.
    pub ledger: &'a Ledger,
    pub observer: &'a Observer,
    /// The objects as the autoscaler knows them.
    pub cache: &'a Cache,
}

/// Each check returns the violation that it has found.
#[derive(Clone, Default)]
pub struct ScalingChecks {
    pools: pools::PoolChecks,
    /// The last reason for which the drain of each node began.
    removals: SortedMap<Name, Removal>,
    /// No rental before this one is awaited.
    first_awaited: usize,
    /// The last time at which the autoscaler could not act.
    hindered_at: Time,
}

impl ScalingChecks {
    pub fn fact(&mut self, node: &str, fact: &Scaling, state: &ScaledCluster) -> Option<Breach> {
        let mut found = groups::check(node, fact, state).or_else(|| self.pools.check(node, fact, state));
        if let Scaling::Removing { why, .. } = fact {
            self.removals.insert(node.into(), *why);
        } else if let Scaling::Returned { why } = fact {
            self.removals.remove(node);
            // Upstream, too, leaves the pods that would come back at once.
            let stored = state.observer.get(&Key::node(node)).and_then(|it| it.object.as_node());
            let taints = stored.map_or(&[][..], |node| &node.spec.taints);
            let tolerates = |pod: &Pod| taints.iter().any(|taint| pod.spec.tolerates(taint));
            let pods = state.cache.pods_on(node).filter_map(|(key, _)| state.observer.get(key)?.object.as_pod());
            let mut left = pods.filter(|pod| pod.node.as_deref() == Some(node) && !tolerates(pod));
            found = found.or_else(|| left.find_map(|pod| ended_without_eviction(pod, *why, state)));
        }
        found
    }

    pub fn request(&self, verb: &Verb, state: &ScaledCluster) -> Option<Breach> {
        let Verb::Delete { key, .. } = verb else { return None };
        let pod = state.observer.get(key)?.object.as_pod()?;
        ended_without_eviction(pod, *self.removals.get(pod.node.as_ref()?)?, state)
    }

    /// Called once per second.
    pub fn orders(&mut self, is_working: bool, state: &ScaledCluster) -> Option<Breach> {
        if !is_working {
            self.hindered_at = state.now;
        }
        let rentals = &state.ledger.rentals;
        self.first_awaited += rentals[self.first_awaited..].iter().take_while(|it| !it.is_awaited()).count();
        rentals[self.first_awaited..].iter().filter(|it| it.is_awaited()).find_map(|rental| {
            let (ordered, _) = rental.ordered.as_ref().filter(|(_, need)| *need != Need::Step)?;
            let (timeout, least) = match rental.owner.as_ref()? {
                Owner::Pool(_) => (REGISTRATION_TIMEOUT, 0),
                Owner::Group(name) => {
                    let config = state.plan.autoscalers.groups.as_ref()?;
                    (config.max_node_provision_time, config.groups.iter().find(|it| it.name == *name)?.min)
                }
            };
            // The Cluster Autoscaler takes no group below its minimum size.
            let is_lost = state.now > self.hindered_at.max(*ordered) + timeout + SLACK
                && state.observer.get(&Key::node(&rental.node)).is_none()
                && rentals
                    .iter()
                    .filter(|it| it.owner == rental.owner && it.exists_at(state.now - SLACK) && it.returned.is_none())
                    .count()
                    > least;
            is_lost.then(|| breach!("{} has neither joined nor been returned within {}", rental.node, timeout.to_go()))
        })
    }
}

fn ended_without_eviction(pod: &Pod, why: Removal, state: &ScaledCluster) -> Option<Breach> {
    let node = pod.node.as_ref().filter(|_| why.is_voluntary() && is_movable(pod) && pod.is_ready())?;
    if let Some(Owner::Pool(pool)) = &state.ledger.rental(node)?.owner {
        // This field overrides all budgets. A drifted node may have it from an earlier template.
        let pool = state.observer.get(&Key::new(Kind::node_pool(), "", pool))?.object.to_json();
        if why == Removal::Drifted || !pool["spec"]["template"]["spec"]["terminationGracePeriod"].is_null() {
            return None;
        }
    }
    let mut budgets = state.cache.list_in(Kind::PodDisruptionBudget, &pod.meta.namespace);
    let (budget, _) =
        budgets.find(|(_, it)| it.object.as_pod_disruption_budget().is_some_and(|it| it.selects(&pod.meta.labels)))?;
    Some(breach!("the voluntary removal of {node} ends the pod {} without asking {budget}", pod.meta.name))
}
