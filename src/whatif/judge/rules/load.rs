//! The load of workloads. A dump shows it only in the status of HorizontalPodAutoscalers, and the
//! simulated ones have no metrics.

use clustersim_analysis::model::path_name;
use clustersim_base::words::count;
use clustersim_objects::kinds::horizontal_pod_autoscaler::{HorizontalPodAutoscaler as Autoscaler, SelectPolicy};
use clustersim_objects::{Key, Kind, Object};

use super::{Edit, Explanation, Finding, Risk, Ruling, doubt, harm};
use crate::state;

/// An autoscaler acts if a metric is more than a tenth above its target (the default of
/// `--horizontal-pod-autoscaler-tolerance`).
const TOLERANCE: f64 = 1.1;
/// Up to this utilization, pods use less than they request even within the tolerance.
const SAFE_TARGET: u64 = 90;
/// The seconds by which scaling up may be delayed without a doubt. Metrics are about this old.
const SHORT_WINDOW: u64 = 60;

/// The autoscalers of a workload among these objects.
fn scalers<'o>(objects: impl Iterator<Item = &'o Object>, workload: &Key) -> Vec<&'o Autoscaler> {
    let all = objects.filter_map(Object::as_horizontal_pod_autoscaler);
    all.filter(|scaler| scaler.target().as_ref() == Some(workload)).collect()
}

/// The autoscalers of a workload before the changes, and now.
fn scalers_of<'r>(edit: &'r Edit, workload: &Key) -> [Vec<&'r Autoscaler>; 2] {
    let all = [edit.before, edit.after].map(|it| state::of_kind(it, Kind::HorizontalPodAutoscaler));
    all.map(|all| scalers(all.map(|(_, object)| object), workload))
}

fn dumped<'r>(edit: &'r Edit) -> impl Iterator<Item = &'r Object> {
    edit.experiment.plan.imported.iter().flat_map(|it| &it.objects).map(|object| &**object)
}

/// The resources whose utilization an autoscaler watches, each with its target in per cent.
fn targets(scaler: &Autoscaler) -> impl Iterator<Item = (&str, u64)> {
    let metrics = scaler.spec.metrics.iter().filter_map(|metric| metric.resource.as_ref());
    metrics.filter_map(|it| Some((it.name.as_str(), it.target.as_ref()?.average_utilization?)))
}

/// The utilization that the status of an autoscaler shows, in per cent.
fn measured(scaler: &Autoscaler, resource: &str) -> Option<u64> {
    let mut metrics = scaler.status.current_metrics.iter().flatten().filter_map(|metric| metric.resource.as_ref());
    metrics.find(|it| it.name == *resource)?.current.as_ref()?.average_utilization
}

/// What the containers of a pod request. `None` if one requests nothing.
fn request(workload: &Object, resource: &str) -> Option<f64> {
    let all = workload.pod_spec()?.containers.iter().map(|container| &container.resources);
    let amounts = all.map(|it| Some(it.requests.get(resource).or(it.limits.get(resource))?.milli_value() as f64));
    amounts.sum::<Option<f64>>().filter(|sum| *sum > 0.0)
}

/// The workloads that the changes alter, or whose autoscalers or budgets they may alter.
fn concerned<'r>(edit: &'r Edit) -> impl Iterator<Item = (&'r Key, &'r Object)> {
    let is_near = |key: &Key| {
        let kinds = [Kind::HorizontalPodAutoscaler, Kind::PodDisruptionBudget];
        edit.written.iter().any(|it| it == key || (kinds.contains(&it.kind()) && it.namespace() == key.namespace()))
    };
    edit.workloads().filter(move |(key, _)| is_near(key))
}

/// The workloads whose autoscalers need more pods than they can have now.
pub fn overloads(edit: &Edit) -> Vec<Finding> {
    concerned(edit).filter_map(|(key, new)| overload(edit, key, new).or_else(|| capped(edit, key))).collect()
}

/// A workload whose first autoscaler allows fewer pods than it had.
fn capped(edit: &Edit, key: &Key) -> Option<Finding> {
    let [before, after] = scalers_of(edit, key);
    let (had, most) = (edit.old(key)?.pods(), after.first()?.spec.max_replicas);
    let cause = format!("it had {}, and its new autoscaler allows at most {most}", count(had as usize, "pod"));
    (before.is_empty() && most < had)
        .then(|| doubt(Risk::Overload, key, format!("{} may be overloaded", path_name(key)), cause))
}

fn overload(edit: &Edit, key: &Key, new: &Object) -> Option<Finding> {
    let (seen, old) = (*scalers(dumped(edit), key).first()?, edit.old(key)?);
    let [before, after] = scalers_of(edit, key).map(|all| all.first().copied());
    let most = |scaler: Option<&Autoscaler>, object: &Object| scaler.map_or(object.pods(), |it| it.spec.max_replicas);
    let (old_most, new_most) = (most(before, old), most(after, new));
    let pods = if new.pods() < old.pods() { new.pods().min(new_most) } else { new_most };
    let (name, had, status) =
        (path_name(key), seen.status.current_replicas, format!("the status of {}", seen.meta.name));
    let by_metric = targets(after.unwrap_or(seen)).find_map(|(resource, target)| {
        let percent = measured(seen, resource)?;
        let used = (had * percent) as f64 * request(dumped(edit).find(|it| it.key() == *key)?, resource)?;
        let load = |object: &Object, pods: u64| Some(used / request(object, resource)? / pods.max(1) as f64);
        let old_target = before.into_iter().flat_map(targets).find(|it| it.0 == resource).map_or(target, |it| it.1);
        let (was, is) = (load(old, old_most)? / old_target as f64, load(new, pods)?);
        (is / target as f64 > was.max(TOLERANCE)).then_some((resource, percent, is, target))
    });
    let left = count(pods as usize, "pod");
    if let Some((resource, percent, load, target)) = by_metric {
        let summary = format!("{name} would run at {load:.0} % of its {resource} request, with a target of {target} %");
        let cause =
            format!("{status} shows {} at {percent} %, and the change leaves {left}", count(had as usize, "pod"));
        // An autoscaler with room repairs a smaller size, and pods may use more than they request.
        let is_certain = pods == new_most && pods < had && load > 100.0;
        return Some(if is_certain { harm } else { doubt }(Risk::Overload, key, summary, cause));
    }
    let wanted = seen.status.desired_replicas;
    let is_measured = targets(seen).filter(|it| measured(seen, it.0).is_some()).count() == seen.spec.metrics.len();
    let is_needed = wanted > seen.spec.min_replicas.unwrap_or(1) && wanted as f64 > pods as f64 * TOLERANCE;
    let cause = format!("{status} shows that the load needs {wanted} pods, and the change leaves {left}");
    (!is_measured && is_needed && pods < old.pods())
        .then(|| doubt(Risk::Overload, key, format!("{name} may be overloaded"), cause))
}

/// The assumption about the workloads of a dump that have an autoscaler.
pub const STEADY_LOAD: &str = "the load of {} makes no autoscaler act";

/// Whether nothing contradicts [`STEADY_LOAD`] for a workload.
pub fn has_steady_load(edit: &Edit, key: &Key) -> bool {
    let is_sound = |new: &Object| {
        overload(edit, key, new).is_none()
            && stopped(edit, key, new).is_none()
            && meets_budget(edit, key, new).is_none()
    };
    edit.experiment.plan.imported.is_some()
        && state::autoscaler(edit.after, key).is_some()
        && edit.get(key).is_none_or(is_sound)
}

/// Contradicted by an autoscaler that can't act any more, or that would act in another way.
pub fn autoscalers(edit: &Edit) -> Ruling {
    let mut cases: Vec<(String, Vec<Finding>)> = Vec::new();
    for (key, new) in concerned(edit) {
        let found: Vec<Finding> =
            [stopped(edit, key, new), meets_budget(edit, key, new)].into_iter().flatten().collect();
        cases.extend((!found.is_empty()).then(|| (path_name(key), found)));
    }
    for (key, old, new) in edit.altered() {
        let Some(new) = new.as_horizontal_pod_autoscaler() else { continue };
        let found = other_rules(edit, key, old.and_then(Object::as_horizontal_pod_autoscaler), new);
        cases.extend(new.target().filter(|it| has_steady_load(edit, it)).map(|it| (path_name(&it), Vec::new())));
        cases.extend(found.map(|found| (new.target().map(|it| path_name(&it)).unwrap_or_default(), vec![found])));
    }
    Ruling::checked(STEADY_LOAD, cases)
}

/// A workload that its autoscaler can no longer scale.
fn stopped(edit: &Edit, key: &Key, new: &Object) -> Option<Finding> {
    let obstacle = |scalers: &[&Autoscaler], workload: &Object| match scalers {
        [] => None,
        [only]
            if only.spec.behavior.as_ref().and_then(|it| it.scale_up.as_ref()?.select_policy)
                == Some(SelectPolicy::Disabled) =>
        {
            Some(Explanation::new("its selectPolicy for scaling up is Disabled"))
        }
        [only] => targets(only).find(|it| request(workload, it.0).is_none()).map(|(resource, _)| {
            Explanation::new(format!("a container has no {resource} request, so the utilization can't be computed"))
                .instead(format!("give each container a {resource} request"))
        }),
        [..] => Some(Explanation::new(format!("{} has several autoscalers", path_name(key))).instead("keep one")),
    };
    let [before, after] = scalers_of(edit, key);
    let key_of = |scaler: &Autoscaler| Key::new(Kind::HorizontalPodAutoscaler, key.namespace(), &scaler.meta.name);
    let Some(first) = after.first() else {
        let former = before.iter().map(|it| key_of(it)).find(|it| edit.get(it).is_some())?;
        let summary = format!("{} is no longer scaled", path_name(key));
        return Some(doubt(Risk::NoScaling, &former, summary, format!("{former} has another target")));
    };
    let why = obstacle(&after, new).filter(|_| edit.old(key).is_none_or(|old| obstacle(&before, old).is_none()))?;
    // A LimitRange may give the pods the request that their template lacks.
    let ranges = edit.all(Kind::LimitRange).any(|(range, _)| range.namespace() == key.namespace());
    let why = if ranges && before.is_empty() { why.unsure("a LimitRange may add it") } else { why };
    let scaler = key_of(first);
    Some(harm(Risk::NoScaling, &scaler, format!("{scaler} stops scaling"), why).affecting(key, &[key]))
}

/// A budget that allows no eviction once the autoscaler has scaled its workload down.
fn meets_budget(edit: &Edit, key: &Key, new: &Object) -> Option<Finding> {
    let [before, after] = scalers_of(edit, key).map(|all| all.first().map(|it| it.spec.min_replicas.unwrap_or(1)));
    let least = after.filter(|least| *least < new.pods())?;
    let blocks = |budget: &Object, pods: u64| {
        let needed = budget.as_pod_disruption_budget().and_then(|it| it.spec.min_available.as_ref()?.of(pods, true));
        budget.covers(new) && needed.is_some_and(|needed| needed >= pods)
    };
    let old_least = before.or(edit.old(key).map(Object::pods));
    let was_blocking = |budget: &Key| edit.old(budget).zip(old_least).is_some_and(|(old, pods)| blocks(old, pods));
    let (budget, _) = edit.all(Kind::PodDisruptionBudget).find(|(key, it)| blocks(it, least) && !was_blocking(key))?;
    let summary = format!("no node with {} can be drained at times of low load", path_name(key));
    let cause = format!(
        "its autoscaler goes down to {least}, and the PodDisruptionBudget {} then allows no eviction",
        path_name(budget)
    );
    Some(doubt(Risk::BlockedDrains, budget, summary, cause))
}

/// An autoscaler whose decisions change in a way that its status can't predict.
fn other_rules(edit: &Edit, key: &Key, old: Option<&Autoscaler>, new: &Autoscaler) -> Option<Finding> {
    let unknown =
        |cause: String| Some(Finding::unknown(Risk::Scaling, key, format!("what {key} does is not known"), cause));
    let named = &new.spec.scale_target_ref;
    if old.is_none_or(|old| old.spec.scale_target_ref != *named)
        && new.target().is_none_or(|it| edit.get(&it).is_none())
    {
        let cause =
            format!("its target, the {} {} of {}, is not in the cluster", named.kind, named.name, named.api_version);
        return unknown(cause).map(|finding| finding.called(Risk::BrokenReference));
    }
    let (old, is_dump) = (old?, edit.experiment.plan.imported.is_some());
    let is_raised = |(resource, new): &(&str, u64)| targets(old).any(|it| it.0 == *resource && it.1 < *new);
    if let Some((resource, target)) = targets(new).filter(is_raised).find(|it| it.1 > SAFE_TARGET) {
        return unknown(format!("it adds no pod until they use {target} % of their {resource} request"));
    }
    let seen = dumped(edit).find(|it| it.key() == *key).and_then(Object::as_horizontal_pod_autoscaler);
    // A further metric can only add pods.
    let is_predicted = old.spec.metrics.iter().all(|metric| {
        let resource = metric.resource.as_ref().map_or("", |it| it.name.as_str());
        let is_measured = seen.is_some_and(|seen| measured(seen, resource).is_some());
        new.spec.metrics.contains(metric) || (is_measured && targets(new).any(|it| it.0 == resource))
    });
    let up = |scaler: &Autoscaler| {
        let mut behavior = scaler.spec.behavior.clone().unwrap_or_default();
        behavior.set_defaults();
        let up = behavior.scale_up.unwrap_or_default();
        (up.stabilization_window_seconds.max(Some(SHORT_WINDOW)), up.select_policy, up.policies, up.tolerance)
    };
    let field = [("metrics", !is_predicted), ("behavior", up(old) != up(new))].into_iter().find(|it| it.1)?.0;
    unknown(format!("spec.{field} is changed, and a dump has no load")).filter(|_| is_dump)
}

#[cfg(test)]
pub(super) mod examples {
    use crate::judge::Class;
    use crate::judge::rules::example::{Example, web_with};

    const REQUEST: &str = "resources: { requests: { cpu: 500m } }";

    const AUTOSCALER: &str = "
        apiVersion: autoscaling/v2
        kind: HorizontalPodAutoscaler
        metadata: { name: web }
        spec:
          scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web }
          maxReplicas: 10
          metrics: [{ type: Resource, resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } } }]
        status:
          currentReplicas: 8
          desiredReplicas: 8
          currentMetrics: [{ type: Resource, resource: { name: cpu, current: { averageUtilization: 68 } } }]";

    pub fn autoscalers() -> Example {
        Example::new(&[&web_with(REQUEST), AUTOSCALER])
            .replacing(REQUEST, "resources: {}")
            .finds_as(Class::Latent, "no-scaling:HorizontalPodAutoscaler/default/web")
    }

    pub fn overloads() -> Example {
        Example::new(&[&web_with(REQUEST).replace("replicas: 2", "replicas: 8"), AUTOSCALER])
            .in_dump()
            .replacing("maxReplicas: 10", "maxReplicas: 6")
            .finds("overload:Deployment/default/web")
    }
}
