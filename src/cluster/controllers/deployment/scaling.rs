//! Computes the replica count of each ReplicaSet of a Deployment (k/k
//! `pkg/controller/deployment/{sync,rolling,recreate}.go`). The functions return (index in the
//! view, new replica count) for each ReplicaSet that changes.

use clustersim_base::Order;
use clustersim_objects::workload::StrategyKind;
use clustersim_objects::{Deployment, IntOrPercent, Kind, Meta, ReplicaSet, Shared};
use clustersim_protocol::client::Cache;

use super::super::ownership::annotation_number;
use super::DeploymentView;
use super::revision::{age, find_new};

/// New sizes of ReplicaSets, each with the position of its ReplicaSet in the view.
pub(super) type Sizes = Vec<(usize, u64)>;

pub(super) const DESIRED_REPLICAS: &str = "deployment.kubernetes.io/desired-replicas";
pub(super) const MAX_REPLICAS: &str = "deployment.kubernetes.io/max-replicas";

pub(super) fn wanted(deployment: &Deployment) -> u64 {
    deployment.spec.replicas.unwrap_or(1)
}

pub(super) fn spec_replicas(set: &ReplicaSet) -> u64 {
    set.spec.replicas.unwrap_or(1)
}

/// Returns maxSurge, rounded up, and maxUnavailable, rounded down. If both are 0, maxUnavailable
/// becomes 1 (`ResolveFenceposts`). For Recreate both are 0.
pub(super) fn fenceposts(deployment: &Deployment) -> (u64, u64) {
    if deployment.spec.strategy.kind == StrategyKind::Recreate {
        return (0, 0);
    }
    let total = wanted(deployment);
    let quarter = IntOrPercent::String("25%".into());
    let rolling = deployment.spec.strategy.rolling_update.as_ref();
    let of = |value: Option<&IntOrPercent>, up| value.unwrap_or(&quarter).of(total, up).unwrap_or(0);
    let surge = of(rolling.and_then(|rolling| rolling.max_surge.as_ref()), true);
    let unavailable = of(rolling.and_then(|rolling| rolling.max_unavailable.as_ref()), false);
    if surge == 0 && unavailable == 0 { (0, 1) } else { (surge, unavailable) }
}

/// How many pods may be unavailable: maxUnavailable, but not more than `replicas`.
pub fn max_unavailable(deployment: &Deployment) -> u64 {
    fenceposts(deployment).1.min(wanted(deployment))
}

/// Stores in a ReplicaSet's annotations for which size of the Deployment it was scaled. A
/// difference indicates a scaling event. Proportional scaling also uses these numbers.
pub(super) fn annotate(meta: &mut Meta, deployment: &Deployment) {
    let desired = wanted(deployment);
    let most = desired + fenceposts(deployment).0;
    if annotation_number(meta, DESIRED_REPLICAS) == Some(desired) && annotation_number(meta, MAX_REPLICAS) == Some(most)
    {
        return;
    }
    let mut annotations = (*meta.annotations).clone();
    annotations.insert(DESIRED_REPLICAS.into(), desired.to_string().into());
    annotations.insert(MAX_REPLICAS.into(), most.to_string().into());
    meta.annotations = Shared::new(annotations);
}

/// Whether the Deployment's `replicas` have changed since its active ReplicaSets were scaled.
pub(super) fn is_scaling_event(view: &DeploymentView) -> bool {
    let desired = wanted(view.deployment());
    let other = |set: &ReplicaSet| annotation_number(&set.meta, DESIRED_REPLICAS).is_some_and(|noted| noted != desired);
    view.sets().any(|set| spec_replicas(set) > 0 && other(set))
}

/// The initial size of the new ReplicaSet.
pub(super) fn initial_size(view: &DeploymentView) -> u64 {
    new_size(view, 0)
}

/// The size to which the new ReplicaSet can grow now without exceeding maxSurge
/// (`NewRSNewReplicas`).
fn new_size(view: &DeploymentView, current: u64) -> u64 {
    let deployment = view.deployment();
    let desired = wanted(deployment);
    if deployment.spec.strategy.kind == StrategyKind::Recreate || current > desired {
        return desired;
    }
    let total: u64 = view.sets().map(spec_replicas).sum();
    let most = desired + fenceposts(deployment).0;
    current + most.saturating_sub(total).min(desired - current)
}

/// One step of a rolling update: scales the new ReplicaSet up. If that is not possible, scales the
/// old ones down.
pub(super) fn rolling(view: &DeploymentView) -> Sizes {
    let Some(new) = find_new(view) else { return Vec::new() };
    let current = spec_replicas(set(view, new));
    let size = new_size(view, current);
    if size != current { vec![(new, size)] } else { shrink_old(view, new) }
}

/// The bug [`Bug::SurgeIgnored`](clustersim_base::planted::Bug::SurgeIgnored).
pub(super) fn without_limit(view: &DeploymentView) -> Sizes {
    let desired = wanted(view.deployment());
    let small = find_new(view).filter(|new| spec_replicas(set(view, *new)) < desired);
    small.map_or_else(|| rolling(view), |new| vec![(new, desired)])
}

/// The bug [`Bug::SurgeRoundedDown`](clustersim_base::planted::Bug::SurgeRoundedDown).
pub(super) fn rounded_down(view: &DeploymentView) -> DeploymentView {
    let mut deployment = view.deployment().clone();
    let total = wanted(&deployment);
    if let Some(surge) = deployment.spec.strategy.rolling_update.as_mut().and_then(|rolling| rolling.max_surge.as_mut())
    {
        *surge = IntOrPercent::Int(surge.of(total, false).unwrap_or(0) as i64);
    }
    let mut rounded = view.clone();
    rounded.deployment.object = std::sync::Arc::new(deployment.into());
    rounded
}

/// Scales down the old ReplicaSets, oldest first. Unavailable replicas go first. Available ones
/// follow as far as maxUnavailable allows (`reconcileOldReplicaSets`).
///
/// If a ReplicaSet reports more available replicas than `spec.replicas`, its status is older than
/// its last scale-down. Those extra pods are already being deleted, so counting them again would
/// leave too few pods. Nothing is scaled down in that case. Upstream does the same by accident:
/// `cleanupUnhealthyReplicas` fails with "invalid request to scale down", and the error is dropped.
fn shrink_old(view: &DeploymentView, new: usize) -> Sizes {
    let deployment = view.deployment();
    let mut old: Vec<usize> =
        (0..view.sets.len()).filter(|at| *at != new && spec_replicas(set(view, *at)) > 0).collect();
    old.order_by_key(|at| age(&set(view, *at).meta));
    let mut sizes: Sizes = old.iter().map(|at| (*at, spec_replicas(set(view, *at)))).collect();
    let newest = set(view, new);
    let total = sizes.iter().map(|(_, size)| size).sum::<u64>() + spec_replicas(newest);
    let min_available = wanted(deployment) - max_unavailable(deployment);
    let new_unavailable = spec_replicas(newest).saturating_sub(newest.status.available_replicas);
    let mut unhealthy = total.saturating_sub(min_available + new_unavailable);
    if unhealthy == 0 {
        return Vec::new();
    }
    let mut outdated = false;
    for (at, size) in &mut sizes {
        let available = set(view, *at).status.available_replicas;
        outdated |= unhealthy > 0 && available > *size;
        if outdated || unhealthy == 0 {
            break;
        }
        let gone = (*size - available).min(unhealthy);
        *size -= gone;
        unhealthy -= gone;
    }
    let available: u64 = sizes.iter().map(|(at, _)| set(view, *at).status.available_replicas).sum::<u64>()
        + newest.status.available_replicas;
    let mut surplus = if outdated { 0 } else { available.saturating_sub(min_available) };
    for (_, size) in &mut sizes {
        let gone = surplus.min(*size);
        *size -= gone;
        surplus -= gone;
    }
    sizes.retain(|(at, size)| spec_replicas(set(view, *at)) != *size);
    sizes
}

/// Scales all old ReplicaSets to 0. Scales the new one to full size when no old pod is left.
pub(super) fn recreate(view: &DeploymentView, cache: &Cache) -> Sizes {
    let new = find_new(view);
    let old = (0..view.sets.len()).filter(|at| Some(*at) != new && spec_replicas(set(view, *at)) > 0);
    let down: Sizes = old.map(|at| (at, 0)).collect();
    if !down.is_empty() || old_pods_remain(view, cache) {
        return down;
    }
    let desired = wanted(view.deployment());
    new.filter(|new| spec_replicas(set(view, *new)) != desired).map(|new| (new, desired)).into_iter().collect()
}

/// Whether an old ReplicaSet has replicas or a pod that has not terminated. A pod that is being
/// deleted may still run (`oldPodsRunning`).
pub(super) fn old_pods_remain(view: &DeploymentView, cache: &Cache) -> bool {
    let new = find_new(view);
    view.sets().enumerate().filter(|(at, _)| Some(*at) != new).any(|(_, set)| {
        let mut pods = cache.controlled_by(&set.meta.uid, Kind::Pod).filter_map(|(_, stored)| stored.object.as_pod());
        spec_replicas(set) > 0 || set.status.replicas > 0 || pods.any(|pod| !pod.status.phase.is_terminal())
    })
}

/// Scales to the Deployment's `replicas` without a rollout. If several ReplicaSets have pods, they
/// are scaled proportionally (`scale`).
pub(super) fn scale_to_size(view: &DeploymentView) -> Sizes {
    let deployment = view.deployment();
    let desired = wanted(deployment);
    let new = find_new(view);
    let active: Vec<usize> = (0..view.sets.len()).filter(|at| spec_replicas(set(view, *at)) > 0).collect();
    let old = |at: &usize| Some(*at) != new;
    let only = match active.as_slice() {
        [] => new.or_else(|| (0..view.sets.len()).max_by_key(|at| age(&set(view, *at).meta))),
        [one] => Some(*one),
        _ => None,
    };
    if let Some(only) = only {
        return if spec_replicas(set(view, only)) == desired { Vec::new() } else { vec![(only, desired)] };
    }
    if active.is_empty() {
        return Vec::new();
    }
    if new.is_some_and(|new| is_saturated(set(view, new), desired)) {
        return active.into_iter().filter(old).map(|at| (at, 0)).collect();
    }
    if deployment.spec.strategy.kind == StrategyKind::Recreate {
        return Vec::new();
    }
    proportional(view, active)
}

fn is_saturated(new: &ReplicaSet, desired: u64) -> bool {
    annotation_number(&new.meta, DESIRED_REPLICAS) == Some(desired)
        && spec_replicas(new) == desired
        && new.status.available_replicas == desired
}

/// Scales each active ReplicaSet by its share, largest first. The first one gets the rounding
/// difference.
fn proportional(view: &DeploymentView, mut active: Vec<usize>) -> Sizes {
    let deployment = view.deployment();
    let desired = wanted(deployment) as i64;
    let most = desired + fenceposts(deployment).0 as i64;
    let size = |at: usize| spec_replicas(set(view, at)) as i64;
    let allowed = if desired > 0 { most } else { 0 };
    let change = allowed - active.iter().map(|at| size(*at)).sum::<i64>();
    active.order_by(|a, b| {
        let (age_a, age_b) = (age(&set(view, *a).meta), age(&set(view, *b).meta));
        size(*b).cmp(&size(*a)).then_with(|| if change > 0 { age_b.cmp(&age_a) } else { age_a.cmp(&age_b) })
    });
    let mut done = 0;
    let mut sizes: Vec<(usize, i64)> = Vec::new();
    for at in active {
        let left = change - done;
        let share = match () {
            () if left == 0 => 0,
            () if desired == 0 => -size(at),
            () => {
                let noted =
                    annotation_number(&set(view, at).meta, MAX_REPLICAS).unwrap_or(deployment.status.replicas) as i64;
                rounded(size(at) * most, noted.max(1)) - size(at)
            }
        };
        let share = match change.signum() {
            1 => share.min(left),
            -1 => share.max(left),
            _ => 0,
        };
        done += share;
        sizes.push((at, size(at) + share));
    }
    if let Some((_, first)) = sizes.first_mut() {
        *first = (*first + change - done).max(0);
    }
    sizes.into_iter().map(|(at, size)| (at, size.max(0) as u64)).collect()
}

/// Splits new sizes into those that are written first, and those that must wait for them. If one
/// ReplicaSet shrinks while another grows, the growth waits, since the other write can fail.
/// Upstream writes one size after the other.
pub(super) fn in_turns(view: &DeploymentView, sizes: Sizes) -> (Sizes, Sizes) {
    let current = |at: usize| spec_replicas(set(view, at));
    if sizes.iter().any(|&(at, size)| size < current(at)) {
        sizes.into_iter().partition(|&(at, size)| size <= current(at))
    } else {
        (sizes, Vec::new())
    }
}

/// Divides two non-negative numbers and rounds half up.
fn rounded(numerator: i64, denominator: i64) -> i64 {
    (2 * numerator + denominator) / (2 * denominator)
}

fn set(view: &DeploymentView, at: usize) -> &ReplicaSet {
    view.sets[at].object.as_replica_set().expect("the view contains only ReplicaSets")
}
