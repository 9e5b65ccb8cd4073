//! What the pods of a node mean for its removal: their cost, their protection, and their order in a
//! drain (upstream `pkg/utils/{pod,pdb,disruption}`).

use clustersim_base::{Order, SortedSet, Time, go_duration};
use clustersim_objects::kinds::pod_disruption_budget::UnhealthyPodEvictionPolicy;
use clustersim_objects::{IntOrPercent, Key, Pod, PodDisruptionBudget, Taint, TaintEffect};
use clustersim_protocol::wire::scaling::{Blocker, Stay};

use super::market::{Market, Mover};
use crate::{Context, PodRule, is_movable, is_of_daemon_set};

pub const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";
pub const DISRUPTED: &str = "karpenter.sh/disrupted";

/// The cost of removing a node without pods.
pub const NODE_COST: f64 = 1.0;

pub fn disrupted() -> Taint {
    Taint { key: DISRUPTED.into(), value: "".into(), effect: TaintEffect::NoSchedule, time_added: None }
}

/// The cost of evicting a pod, from 0 to 10. It is 1 for an ordinary pod.
pub fn eviction_cost(pod: &Pod) -> f64 {
    let written = pod.meta.annotation("controller.kubernetes.io/pod-deletion-cost").and_then(|it| it.parse().ok());
    let (deletion, priority): (i32, i64) = (written.unwrap_or(0), pod.spec.priority.unwrap_or(0));
    (1.0 + f64::from(deletion) / f64::from(1 << 27) + priority as f64 / f64::from(1 << 25)).clamp(0.0, 10.0)
}

/// The annotation that protects a pod, and until when. Its value is "true", or a time since the
/// start of the pod.
fn protection(pod: &Pod) -> Option<(Blocker, Time)> {
    let value = pod.meta.annotation(DO_NOT_DISRUPT).filter(|_| pod.is_active())?;
    let until = match value.as_str() {
        "true" => Time::NEVER,
        span => pod.status.start_time.unwrap_or(Time::NEVER) + go_duration::parse(span, &[]).ok()?,
    };
    Some((Blocker::Annotation(format!("{DO_NOT_DISRUPT}: \"{value}\"").into()), until))
}

fn tolerates_drain(pod: &Pod) -> bool {
    let taint = disrupted();
    pod.spec.tolerates(&taint)
}

pub fn drain_rule(pod: &Pod) -> PodRule {
    let is_critical = matches!(&*pod.spec.priority_class_name, "system-cluster-critical" | "system-node-critical");
    let wave = 2 * u8::from(is_critical) + u8::from(is_of_daemon_set(pod));
    match protection(pod) {
        _ if tolerates_drain(pod) => PodRule::Leave,
        Some((blocker, until)) => PodRule::Await { wave, blocker, until },
        None => PodRule::Evict { wave },
    }
}

/// A StatefulSet replaces a pod only when it is gone, so a terminating pod stands for its
/// successor.
pub fn is_reschedulable(pod: &Pod) -> bool {
    is_movable(pod) || (pod.meta.is_deleting() && pod.meta.controller().is_some_and(|it| it.kind == "StatefulSet"))
}

/// Whether a drain can evict a pod sooner or later. No room is ordered for other pods.
pub fn can_leave(pod: &Pod, cx: &Context<'_>) -> bool {
    let never_allows = |budget: &PodDisruptionBudget| {
        budget.spec.max_unavailable.as_ref().is_some_and(|it| it.of(100, true) == Some(0))
            || budget.spec.min_available == Some(IntOrPercent::String("100%".into()))
    };
    let budgets = guarding(pod, cx);
    protection(pod).is_none_or(|(_, until)| until <= cx.now)
        && budgets.len() < 2
        && !budgets.iter().any(|it| never_allows(it.1))
}

/// The budgets that the eviction of a pod has to pass.
fn guarding<'a>(pod: &Pod, cx: &Context<'a>) -> Vec<(&'a Key, &'a PodDisruptionBudget)> {
    let budgets = cx.budgets.selecting(pod, cx.cache);
    let always = Some(UnhealthyPodEvictionPolicy::AlwaysAllow);
    let is_exempt =
        matches!(budgets[..], [(_, it)] if it.spec.unhealthy_pod_eviction_policy == always && !pod.is_ready());
    if budgets.is_empty() || is_exempt || !pod.is_active() || pod.is_mirror() || tolerates_drain(pod) {
        Vec::new()
    } else {
        budgets
    }
}

/// Whether a change of a pod on a node matters for its [`Tenants`].
pub fn differs(old: &Pod, new: &Pod, cx: &Context<'_>) -> bool {
    (&old.meta.labels, &old.meta.annotations, &old.spec) != (&new.meta.labels, &new.meta.annotations, &new.spec)
        || (old.status.start_time != new.status.start_time && protection(old) != protection(new))
        || (old.is_ready() != new.is_ready() && guarding(old, cx).len() != guarding(new, cx).len())
}

/// The pods of one node. This is kept until one of them changes.
#[derive(Clone)]
pub struct Tenants {
    /// The pods that would need another node, in Karpenter's order.
    pub movers: Vec<Mover>,
    /// The cost of disrupting the node.
    pub cost: f64,
    /// The pod that is protected longest, and until when.
    protected: Option<(Stay, Time)>,
    /// Each budget with one of its pods.
    budgets: Vec<(Key, Key)>,
}

impl Tenants {
    pub fn on_node(node: &str, market: &Market, cx: &mut Context<'_>) -> Tenants {
        let mut tenants = Tenants { movers: Vec::new(), cost: NODE_COST, protected: None, budgets: Vec::new() };
        for (key, stored) in cx.cache.pods_on(node) {
            let Some(pod) = stored.object.as_pod() else { continue };
            if is_reschedulable(pod) {
                tenants.movers.push(market.mover(stored, cx.fit));
                tenants.cost += eviction_cost(pod);
            }
            let mut protection = protection(pod);
            match guarding(pod, cx)[..] {
                [_, _, ..] => protection = Some((Blocker::SeveralBudgets, Time::NEVER)),
                [(budget, _)] if tenants.budgets.last().is_none_or(|it| it.0 != *budget) => {
                    tenants.budgets.push((budget.clone(), key.clone()));
                }
                _ => {}
            }
            if let Some((blocker, until)) =
                protection.filter(|new| tenants.protected.as_ref().is_none_or(|it| it.1 < new.1))
            {
                tenants.protected = Some((Stay::Pod { pod: key.clone(), blocker }, until));
            }
        }
        tenants.movers.order_by(Mover::order);
        tenants
    }

    /// A pod that keeps the node, and when that ends by itself. `exhausted` are the budgets that
    /// allow no disruption.
    pub fn blocker(&self, now: Time, exhausted: &SortedSet<Key>) -> Option<(Stay, Time)> {
        self.protected.clone().filter(|(_, until)| now < *until).or_else(|| {
            let (budget, pod) = self.budgets.iter().find(|(budget, _)| exhausted.contains(budget))?;
            Some((Stay::Pod { pod: pod.clone(), blocker: Blocker::Budget(budget.clone()) }, Time::NEVER))
        })
    }
}
