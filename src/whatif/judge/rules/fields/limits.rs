//! Finds limits that may be too low. What a container needs is known only from measurements.

use clustersim_analysis::model::path_name;
use clustersim_objects::pod::{ResourceList, Resources};
use clustersim_objects::{Key, Object, Quantity};

use super::containers;
use crate::judge::Edit;
use crate::judge::{Finding, Risk};

/// A limit that is lower than before, or new.
struct Lowered<'o> {
    /// `the container web`, or `the pod`.
    of: String,
    resource: &'o str,
    limit: Quantity,
    /// The limit and the request before.
    old: [Option<Quantity>; 2],
}

fn lowered<'o>(old: Option<&'o Object>, new: &'o Object) -> Vec<Lowered<'o>> {
    let (Some(old), Some(spec)) = (old, new.pod_spec()) else { return Vec::new() };
    let mut found = Vec::new();
    let mut add = |of: &str, new: &'o Resources, before: [&ResourceList; 2]| {
        for (resource, limit) in &new.limits {
            let old = before.map(|all| all.get(resource).copied());
            if old[0].is_none_or(|old| *limit < old)
                && ["cpu", "memory", "ephemeral-storage"].contains(&resource.as_str())
            {
                found.push(Lowered { of: of.to_owned(), resource, limit: *limit, old });
            }
        }
    };
    for container in containers(new) {
        if let Some(old) = containers(old).find(|old| old.name == container.name) {
            let before = [&old.resources.limits, &old.resources.requests];
            add(&format!("the container {}", container.name), &container.resources, before);
        }
    }
    if let Some((resources, old)) = spec.resources.as_ref().zip(old.pod_spec()) {
        add("the pod", resources, [&old.limits(), &old.requests()]);
    }
    found
}

fn knows_usage(edit: &Edit, workload: &Key) -> bool {
    edit.behaviour(workload).is_some_and(|it| {
        it.usage.memory.is_some() || it.containers.values().any(|container| container.usage.memory.is_some())
    })
}

/// Whether the verdict assumes that a workload's new limits suffice.
pub fn has_untested_limit(edit: &Edit, key: &Key, old: Option<&Object>, new: &Object) -> bool {
    let is_limited = || containers(new).any(|it| it.resources.limits.contains_key("memory"));
    (old.is_none() && is_limited() && !knows_usage(edit, key))
        || lowered(old, new).iter().any(|it| it.resource != "memory" || !knows_usage(edit, key))
}

/// Without measurements, only a first limit that covers the old request is assumed to suffice.
pub fn doubtful_limits(edit: &Edit, key: &Key, old: Option<&Object>, new: &Object) -> Vec<Finding> {
    let is_doubtful = |it: &Lowered| {
        let covers_request = matches!(it.old, [None, Some(request)] if request <= it.limit);
        !(covers_request || (it.resource == "memory" && knows_usage(edit, key)))
    };
    lowered(old, new).into_iter().filter(is_doubtful).map(|lowered| too_low(key, lowered)).collect()
}

fn too_low(key: &Key, Lowered { of, resource, limit, old }: Lowered) -> Finding {
    let before = match old {
        [Some(limit), _] => format!("could use {limit}"),
        [None, Some(request)] => format!("requested {request}"),
        [None, None] => "had no limit".to_owned(),
    };
    let summary = format!("the {resource} limit of {} may be too low", path_name(key));
    let cause = format!("{of} {before}, and now gets at most {limit}; its need is not known");
    Finding::unknown(Risk::Limit, key, summary, cause).detailed(resource).named("limits")
}

/// A LimitRange that gives a new or lower default to containers without a limit of their own.
pub fn doubtful_default(edit: &Edit, key: &Key, old: Option<&Object>, new: &Object) -> Option<Finding> {
    let defaults = |range: &Object| -> ResourceList {
        let items = range.as_limit_range().into_iter().flat_map(|range| &range.spec.limits);
        items.flat_map(|item| item.default_limit.clone()).collect()
    };
    let before = old.map(defaults).unwrap_or_default();
    let mut lower = defaults(new).into_iter().filter(|(name, limit)| before.get(name).is_none_or(|old| limit < old));
    lower.find_map(|(resource, limit)| {
        let lacks = |object: &Object| containers(object).any(|it| !it.resources.limits.contains_key(&resource));
        let (workload, _) = edit.workloads().find(|(it, object)| it.namespace() == key.namespace() && lacks(object))?;
        let summary = format!("the default {resource} limit of {key} may be too low");
        let cause = format!("new pods of {} get at most {limit}; their need is not known", path_name(workload));
        Some(Finding::unknown(Risk::Limit, key, summary, cause).detailed(resource))
    })
}
