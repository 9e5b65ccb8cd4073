//! Follows a machine from its order to its drain: registration, initialisation, drift and expiry
//! (upstream `pkg/controllers/{nodeclaim,node}`).
//!
//! A machine that has not joined after 15 min is returned. A drain evicts ordinary pods before
//! critical ones, and the pods of DaemonSets last in each of these groups. It leaves the pods that
//! tolerate Karpenter's taint.

use std::rc::Rc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Duration, Name, Time};
use clustersim_objects::{Kind, Node, Requirement, TaintEffect};
use clustersim_protocol::wire::scaling::{Owner, Removal, Stay};

use super::fleet::{Phase, PoolMachine, UNREGISTERED};
use super::offers::add_aliases;
use super::pods::{DISRUPTED, DO_NOT_DISRUPT, disrupted, drain_rule};
use super::pool::{HASH, HASH_VERSION, NodePool};
use super::{Karpenter, REGISTRATION_TIMEOUT, Timer, budget, overlay};
use crate::catalog::{CAPACITY_TYPE, Pricing};
use crate::{Context, DrainRules, NodeEdit, is_of_daemon_set};

const INITIALIZED: &str = "karpenter.sh/initialized";

/// Keeps a deleted Node until it is drained.
pub const FINALIZER: &str = "karpenter.sh/termination";

/// The pause after a refused eviction. Upstream's grows from 0.1 s to 10 s.
const EVICTION_RETRY: Duration = Duration::from_secs(5);

/// A drain no longer waits for a pod this long after its grace period (`IsStuckTerminating`).
const STUCK: Duration = Duration::from_secs(60);

/// No node of a pool is repaired while more than this share of its nodes, rounded up, is not Ready.
const UNHEALTHY_PERCENT: usize = 20;

/// The pause before such a repair is tried again.
const REPAIR_RETRY: Duration = Duration::from_secs(300);

impl Karpenter {
    /// Makes a machine a member if it belongs to a pool. Without `origin`, the first version of the
    /// pool that Karpenter sees counts as the one that ordered it.
    pub(super) fn adopt(&mut self, name: &Name, origin: Option<Rc<NodePool>>, cx: &mut Context<'_>) {
        let Some(instance) = cx.cloud.instances().get(name).filter(|_| !self.fleet.contains_key(name)) else { return };
        let Some(Owner::Pool(pool)) = &instance.owner else { return };
        let mut member = PoolMachine::new(instance.clone(), pool.clone(), origin);
        if cx.cache.node(name).is_none() {
            self.timers.insert((cx.now + REGISTRATION_TIMEOUT, Timer::Registration, name.clone()), member.cause);
            member.report(name, Stay::NotInitialized, cx);
        }
        self.fleet.insert(name.clone(), member);
        self.follow_pool(name, cx);
        self.disruption.wake(cx.now);
    }

    /// Takes over a machine with which the run began.
    pub(super) fn inherit(&mut self, name: &Name, pool: &Name, cx: &mut Context<'_>) {
        let first = self.config.first_pools.get(pool).cloned();
        self.adopt(name, first.as_deref().and_then(NodePool::of).map(Rc::new), cx);
        let Some((member, node)) = self.fleet.get_mut(name).zip(cx.cache.node(name)) else { return };
        if node.meta.label(INITIALIZED).is_some() || node.has_joined() {
            member.initialized = Some(member.instance.ordered.min(cx.now));
        }
        let pods = cx.cache.pods_on(name).filter_map(|(_, it)| it.object.as_pod()).filter(|pod| !is_of_daemon_set(pod));
        member.last_pod_event = pods.map(|pod| pod.status.start_time.unwrap_or(cx.now).min(cx.now)).max();
        let differs = |key: &str| {
            let values = first.as_ref().and_then(|pool| pool.meta().annotation(key)).zip(node.meta.annotation(key));
            values.is_some_and(|(of_pool, of_node)| of_pool != of_node)
        };
        let first_class = self
            .config
            .first_classes
            .iter()
            .find(|class| member.origin.as_ref().is_some_and(|it| it.refers_to(&class.key)));
        member.origin_class = first_class.cloned().map(Rc::new).or(member.origin_class.take());
        member.is_outdated = self.config.drifted.contains(name) || (differs(HASH) && !differs(HASH_VERSION));
        if member.pool.is_none() && first.is_some() {
            self.remove_soon(name, Removal::Deleted, cx);
        }
        // As after a restart, an unfinished command is forgotten.
        if node.taint(DISRUPTED, TaintEffect::NoSchedule).is_some() && !node.meta.is_deleting() {
            cx.edit(name, NodeEdit::Untaint(DISRUPTED.into()));
        }
        self.follow_pool(name, cx);
        self.follow_node(node, cx);
    }

    /// Compares a member with the present version of its pool.
    pub(super) fn follow_pool(&mut self, name: &Name, cx: &mut Context<'_>) {
        let Some(member) = self.fleet.get_mut(name) else { return };
        (member.pool, member.tenants, member.verdict) = (self.market.position(&member.pool_name), None, None);
        let Some(offers) = member.pool.map(|at| &self.market.pools[at]) else { return };
        let pool = &offers.pool;
        let (origin, instance) = (member.origin.get_or_insert_with(|| pool.clone()), &member.instance);
        member.usage = pool.usage(&instance.node.status.capacity);
        if let Some(lifetime) = self.config.expire_after.get(name).copied().or(origin.template.expire_after) {
            let timer = ((instance.ordered + lifetime).max(cx.now), Timer::Remove(Removal::Expired), name.clone());
            self.timers.insert(timer, instance.cause);
        }
        let kind = cx.cloud.catalog().find(&instance.offering.instance_type);
        let mut labels = kind.map(|kind| (*kind.labels).clone()).unwrap_or_default();
        labels.insert(CAPACITY_TYPE.into(), instance.offering.capacity_type.name().into());
        labels.extend((*instance.node.meta.labels).clone());
        add_aliases(&mut labels);
        // The catalogue knows which labels a type lacks, such as the size of local disks.
        let is_unmet = |it: &Requirement| cx.cloud.catalog().label_keys.contains(&it.key) && !it.matches(&labels);
        let mut added = pool.requirements.iter().filter(|it| kind.is_some() && !origin.requirements.contains(it));
        let by_pool = member.is_outdated || pool.has_drifted(origin, &labels) || added.any(is_unmet);
        let class = offers.class.as_ref();
        let by_class =
            class.filter(|class| class.has_drifted(member.origin_class.get_or_insert_with(|| Rc::clone(class))));
        let stored = match by_class.filter(|_| !by_pool) {
            Some(class) => cx.cache.get(&class.key),
            None => cx.cache.find(Kind::node_pool(), "", &pool.name),
        };
        let since = member.drifted.unwrap_or((cx.now, stored.map_or(Cause::NONE, |it| it.cause)));
        member.drifted = (by_pool || by_class.is_some()).then_some(since);
        member.pricing = kind.map_or(Pricing::Known, |kind| kind.pricing);
        if let Some(listed) = cx.cloud.instances().get(name).and_then(|it| it.price) {
            member.instance.price = Some(overlay::price(&offers.overlays, &[&labels], listed));
        }
    }

    pub(super) fn follow_node(&mut self, node: &Node, cx: &mut Context<'_>) {
        let name = &node.meta.name;
        let Some(member) = self.fleet.get_mut(name) else { return };
        member.is_ready = node.is_ready();
        if member.is_ready {
            member.repair = None;
        } else if let Some(after) = self.config.repairs_after.filter(|_| member.repair.is_none()) {
            member.repair = Some(cx.now + after);
            self.timers.insert((cx.now + after, Timer::Repair, name.clone()), cx.out.cause());
        }
        member.is_protected = node.meta.annotation(DO_NOT_DISRUPT).is_some_and(|it| it == "true");
        if !std::mem::replace(&mut member.is_registered, true) && !node.meta.is_deleting() {
            let annotations = member.origin.iter().flat_map(|pool| &pool.template.annotations);
            let mut edits = vec![NodeEdit::Finalizer(FINALIZER.into(), true), NodeEdit::Untaint(UNREGISTERED.into())];
            edits.extend(annotations.map(|(key, value)| NodeEdit::Annotate(key.clone(), value.clone())));
            edits.into_iter().filter(|edit| edit.changes(node)).for_each(|edit| cx.edit(name, edit));
        }
        if member.initialized.is_none()
            && member.is_ready
            && !node.spec.taints.iter().any(|it| member.is_startup_taint(it))
        {
            member.initialized = Some(cx.now);
            self.disruption.cause = member.instance.cause;
            cx.edit(name, NodeEdit::Label(INITIALIZED.into(), "true".into()));
            self.timers.insert((cx.now, Timer::Replacements, Name::default()), Cause::NONE);
        }
        if node.meta.is_deleting() {
            self.remove_soon(name, Removal::Deleted, cx);
        }
    }

    /// Removes a node as soon as Karpenter runs, whatever the budgets allow.
    pub(super) fn remove_soon(&mut self, name: &Name, why: Removal, cx: &Context<'_>) {
        self.timers.entry((cx.now, Timer::Remove(why), name.clone())).or_insert(cx.out.cause());
    }

    pub(super) fn end_registration(&mut self, name: &Name, cx: &mut Context<'_>) {
        if self.fleet.get(name).is_some_and(|it| !it.is_registered) && !cx.planted.has(Bug::LostMachineKept) {
            self.terminate(name, Removal::NeverJoined, cx);
        }
    }

    /// Removes a node that has not been Ready for too long (upstream `node/health`).
    pub(super) fn repair(&mut self, name: &Name, cx: &mut Context<'_>) {
        let Some(member) = self.fleet.get(name).filter(|it| it.repair.is_some_and(|at| at <= cx.now)) else { return };
        let peers = || self.fleet.values().filter(|it| it.pool_name == member.pool_name && it.is_registered);
        if peers().filter(|it| !it.is_ready).count() <= (peers().count() * UNHEALTHY_PERCENT).div_ceil(100) {
            self.terminate(name, Removal::NotReady, cx);
        } else {
            self.timers.insert((cx.now + REPAIR_RETRY, Timer::Repair, name.clone()), cx.out.cause());
        }
    }

    /// Drains a node, and gives its machine back to the cloud.
    pub(super) fn terminate(&mut self, name: &Name, why: Removal, cx: &mut Context<'_>) {
        let Some(member) = self.fleet.get_mut(name).filter(|member| member.phase != Phase::Drains) else {
            return;
        };
        member.phase = Phase::Drains;
        if cx.cache.node(name).is_none() {
            return cx.cloud.give_back(cx.now, name, why, cx.out);
        }
        let grace_period = if why == Removal::NotReady { Some(Duration::ZERO) } else { member.grace_period() };
        let rules = DrainRules {
            delay: Duration::ZERO,
            rule: drain_rule,
            retry: EVICTION_RETRY,
            longest_grace_seconds: None,
            patience: STUCK,
            gives_up: Time::NEVER,
            forced_by: grace_period.map_or(Time::NEVER, |period| cx.now + period),
            event: ("Evicted", format!("Evicted pod: {}", budget::reason(why)).into()),
        };
        cx.remove(name, why, rules);
        cx.edit(name, NodeEdit::Taint(disrupted()));
        member.cause = cx.out.cause();
        self.provisioning.trigger(cx.now, &self.config);
        self.disruption.wake(cx.now);
    }
}
