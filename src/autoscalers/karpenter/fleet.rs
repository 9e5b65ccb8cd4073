//! The machines of all NodePools. A [`PoolMachine`] has the state that upstream keeps in a
//! NodeClaim.

use std::rc::Rc;

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Cause, Duration, Name, SortedMap, Time};
use clustersim_objects::node::taints::{NOT_READY, UNREACHABLE};
use clustersim_objects::{Key, Taint};
use clustersim_protocol::wire::scaling::Stay;

use super::class::NodeClass;
use super::events;
use super::market::Market;
use super::pods::Tenants;
use super::pool::NodePool;
use crate::catalog::Pricing;
use crate::{Context, Instance};

pub const UNREGISTERED: &str = "karpenter.sh/unregistered";

/// The taints that a node loses as it starts (upstream `KnownEphemeralTaints`).
const EPHEMERAL_TAINTS: [&str; 4] =
    [NOT_READY, UNREACHABLE, "node.cloudprovider.kubernetes.io/uninitialized", UNREGISTERED];

/// The beginning of further such taints.
const READINESS_TAINTS: &str = "readiness.k8s.io/";

/// The members by the names of their nodes.
pub type PoolMachines = SortedMap<Name, PoolMachine>;

/// How far the removal of a node has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Stays,
    AwaitsReplacement,
    Drains,
}

#[derive(Clone)]
pub struct PoolMachine {
    /// It has the price that Karpenter sees, which overlays may have changed.
    pub instance: Instance,
    pub pricing: Pricing,
    pub pool_name: Name,
    /// The index in [`Market::pools`], if the pool exists.
    pub pool: Option<usize>,
    /// The version of the pool that ordered the machine.
    pub origin: Option<Rc<NodePool>>,
    /// The same for the node class.
    pub origin_class: Option<Rc<NodeClass>>,
    /// See [`NodePool::usage`].
    pub usage: Vec<i64>,
    pub phase: Phase,
    pub is_registered: bool,
    pub is_ready: bool,
    /// When the node will be replaced unless it is Ready again.
    pub repair: Option<Time>,
    /// The Node has the annotation `do-not-disrupt`.
    pub is_protected: bool,
    pub initialized: Option<Time>,
    pub last_pod_event: Option<Time>,
    /// The last change of its pods, or else its order.
    pub cause: Cause,
    pub nominated_until: Time,
    /// Since when and why it no longer matches its pool.
    pub drifted: Option<(Time, Cause)>,
    /// Whether the node had drifted before the import.
    pub is_outdated: bool,
    /// `None` after a change of its pods.
    pub tenants: Option<Tenants>,
    /// Why the last attempt to consolidate it has failed.
    pub verdict: Option<Stay>,
    /// The last recorded reason why the node stays.
    pub reported: Option<Stay>,
}

impl PoolMachine {
    pub fn new(instance: Instance, pool_name: Name, origin: Option<Rc<NodePool>>) -> PoolMachine {
        PoolMachine {
            cause: instance.cause,
            instance,
            pool_name,
            pool: None,
            origin,
            origin_class: None,
            pricing: Pricing::Known,
            repair: None,
            usage: Vec::new(),
            phase: Phase::Stays,
            is_registered: false,
            is_ready: false,
            is_protected: false,
            initialized: None,
            last_pod_event: None,
            nominated_until: Time::ZERO,
            drifted: None,
            is_outdated: false,
            tenants: None,
            verdict: None,
            reported: None,
        }
    }

    pub fn is_going(&self) -> bool {
        self.phase != Phase::Stays
    }

    /// The pod that the verdict names.
    pub fn blamed_pod(&self) -> Option<&Key> {
        let Some(Stay::NoRoom { pod, .. } | Stay::NoCheaperNode { pod, .. } | Stay::Preference { pod, .. }) =
            &self.verdict
        else {
            return None;
        };
        Some(pod)
    }

    /// Its `terminationGracePeriod`.
    pub fn grace_period(&self) -> Option<Duration> {
        self.origin.as_ref()?.template.termination_grace_period
    }

    /// Whether a taint keeps the node from being initialised.
    pub fn is_startup_taint(&self, taint: &Taint) -> bool {
        EPHEMERAL_TAINTS.contains(&&*taint.key)
            || taint.key.starts_with(READINESS_TAINTS)
            || self.instance.startup_taints.iter().any(|own| own.key == taint.key && own.effect == taint.effect)
    }

    pub fn consolidatable_at(&self, market: &Market) -> Time {
        self.pool
            .map_or(Time::NEVER, |at| market.pools[at].pool.consolidatable_at(self.initialized, self.last_pod_event))
    }

    /// Whether the node's `consolidateAfter` has begun and not passed yet.
    pub fn is_settling(&self, market: &Market, now: Time) -> bool {
        let end = self.consolidatable_at(market);
        now < end && end != Time::NEVER
    }

    /// Records why the node stays.
    pub fn report(&mut self, name: &str, why: Stay, cx: &mut Context<'_>) {
        if self.reported.as_ref() != Some(&why) && cx.stays(name, why.clone()) {
            events::stays(name, &self.pool_name, &why, cx);
        }
        self.reported = Some(why);
    }
}

/// The unused part of each limit, for each pool. As upstream, nodes that are being removed don't
/// count.
pub fn limits_left(fleet: &PoolMachines, market: &Market, planted: Planted) -> Vec<Vec<i64>> {
    let limits = market.pools.iter().map(|offers| offers.pool.limits.iter().map(|it| it.1.milli_value()).collect());
    let mut left: Vec<Vec<i64>> = limits.collect();
    for member in fleet.values().filter(|member| !member.is_going() && !planted.has(Bug::PoolLimitIgnored)) {
        if let Some(pool) = member.pool {
            left[pool].iter_mut().zip(&member.usage).for_each(|(left, used)| *left = left.saturating_sub(*used));
        }
    }
    left
}
