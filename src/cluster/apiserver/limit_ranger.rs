//! The admission plugin LimitRanger (k/k `plugin/pkg/admission/limitranger`): gives containers the
//! default requests and limits of their namespace, and refuses pods and claims outside the limits.

use clustersim_base::{Name, Order, SortedSet};
use clustersim_objects::limit_range::{CLAIM, CONTAINER, LimitRangeItem, POD};
use clustersim_objects::pod::{Container, ResourceList};
use clustersim_objects::{Labels, LimitRange, Object, Pod, PodSpec, Quantity, Resources};
use clustersim_protocol::wire::ApiError;

use super::admission::forbidden;

/// Names the defaults that a pod got.
const ANNOTATION: &str = "kubernetes.io/limit-ranger";

/// Sets the requests and limits that the containers of a new pod don't have.
pub fn set_defaults(object: &mut Object, ranges: &[LimitRange]) {
    let Object::Pod(pod) = object else { return };
    for range in ranges {
        let items = || range.spec.limits.iter().filter(|item| item.kind == *CONTAINER);
        if items().all(|item| item.default_limit.is_empty() && item.default_request.is_empty()) {
            continue;
        }
        let mut notes = Vec::new();
        pod.spec.update(|spec| {
            // The defaults of the API come first: a limit is also the request.
            spec.set_defaults(true);
            let containers = spec.containers.iter_mut().map(|container| ("container", container));
            let inits = spec.init_containers.iter_mut().map(|container| ("init container", container));
            for (what, Container { name, resources, .. }) in containers.chain(inits) {
                let requests = items().flat_map(|item| &item.default_request);
                let limits = items().flat_map(|item| &item.default_limit);
                for (kind, added) in [
                    ("request", fill(&mut resources.requests, requests)),
                    ("limit", fill(&mut resources.limits, limits)),
                ] {
                    if !added.is_empty() {
                        notes.push(format!("{} {kind} for {what} {name}", added.join(", ")));
                    }
                }
            }
        });
        if !notes.is_empty() {
            let note = Name::from(format!("LimitRanger plugin set: {}", notes.join("; ")));
            pod.meta.annotations.update(|annotations: &mut Labels| drop(annotations.insert(ANNOTATION.into(), note)));
        }
    }
}

/// Adds the amounts of resources that the list doesn't have. Returns their names.
fn fill<'a>(list: &mut ResourceList, defaults: impl Iterator<Item = (&'a Name, &'a Quantity)>) -> Vec<&'a str> {
    let mut added = Vec::new();
    for (name, amount) in defaults {
        if !list.contains_key(name) {
            list.insert(name.clone(), *amount);
            added.push(name.as_str());
        }
    }
    added.order();
    added
}

/// Refuses a new object that violates a limit range of its namespace.
pub fn check(object: &Object, ranges: &[LimitRange]) -> Result<(), ApiError> {
    for range in ranges {
        let mut problems = match object {
            Object::Pod(pod) => check_pod(pod, range),
            Object::PersistentVolumeClaim(claim) => check_claim(&claim.spec.resources, range),
            _ => Vec::new(),
        };
        let mut seen = SortedSet::new();
        problems.retain(|problem| seen.insert(problem.clone()));
        let text = match &problems[..] {
            [] => continue,
            [one] => one.clone(),
            several => format!("[{}]", several.join(", ")),
        };
        return Err(forbidden(&object.key(), text));
    }
    Ok(())
}

fn check_pod(pod: &Pod, range: &LimitRange) -> Vec<String> {
    let mut problems = Vec::new();
    for item in &range.spec.limits {
        match &*item.kind {
            CONTAINER => {
                for Container { resources, .. } in pod.spec.containers.iter().chain(&pod.spec.init_containers) {
                    check_amounts(item, &resources.requests, &resources.limits, &mut problems);
                }
            }
            POD => {
                // The overhead does not count.
                let own = PodSpec { overhead: ResourceList::new(), ..PodSpec::clone(&pod.spec) };
                check_amounts(item, &own.requests(), &own.limits(), &mut problems);
            }
            _ => {}
        }
    }
    problems
}

fn check_amounts(item: &LimitRangeItem, requests: &ResourceList, limits: &ResourceList, problems: &mut Vec<String>) {
    let kind = &item.kind;
    for (name, min) in &item.min {
        let rule = format!("minimum {name} usage per {kind} is {min}");
        match (requests.get(name), limits.get(name)) {
            (None, _) => problems.push(format!("{rule}.  No request is specified")),
            (Some(request), _) if request < min => problems.push(format!("{rule}, but request is {request}")),
            (_, Some(limit)) if limit < min => problems.push(format!("{rule}, but limit is {limit}")),
            _ => {}
        }
    }
    for (name, max) in &item.max {
        let rule = format!("maximum {name} usage per {kind} is {max}");
        match (requests.get(name), limits.get(name)) {
            (_, None) => problems.push(format!("{rule}.  No limit is specified")),
            (_, Some(limit)) if limit > max => problems.push(format!("{rule}, but limit is {limit}")),
            (Some(request), _) if request > max => problems.push(format!("{rule}, but request is {request}")),
            _ => {}
        }
    }
    for (name, most) in &item.max_limit_request_ratio {
        let rule = format!("{name} max limit to request ratio per {kind} is {most}, but");
        let given = |list: &ResourceList| list.get(name).copied().filter(|amount| !amount.is_zero());
        let (Some(request), limit) = (given(requests), given(limits)) else {
            problems.push(format!("{rule} no request is specified or request is 0"));
            continue;
        };
        let Some(limit) = limit else {
            problems.push(format!("{rule} no limit is specified or limit is 0"));
            continue;
        };
        let (request, limit) = (i128::from(request.milli_value()), i128::from(limit.milli_value()));
        if limit * 1000 > i128::from(most.milli_value()) * request {
            // With six digits, as Go prints a float.
            let millionths = (limit * 1_000_000 + request / 2) / request;
            problems.push(format!("{rule} provided ratio is {}.{:06}", millionths / 1_000_000, millionths % 1_000_000));
        }
    }
}

fn check_claim(resources: &Resources, range: &LimitRange) -> Vec<String> {
    let mut problems = Vec::new();
    for item in range.spec.limits.iter().filter(|item| item.kind == *CLAIM) {
        for (name, min) in &item.min {
            match resources.requests.get(name) {
                Some(request) if request >= min => {}
                Some(request) => {
                    problems.push(format!("minimum {name} usage per {CLAIM} is {min}, but request is {request}"));
                }
                None => problems.push(format!("minimum {name} usage per {CLAIM} is {min}.  No request is specified")),
            }
        }
        for (name, max) in &item.max {
            match resources.requests.get(name) {
                Some(request) if request <= max => {}
                Some(request) => {
                    problems.push(format!("maximum {name} usage per {CLAIM} is {max}, but request is {request}"));
                }
                None => problems.push(format!("maximum {name} usage per {CLAIM} is {max}.  No request is specified")),
            }
        }
    }
    problems
}

/// Whether this plugin has written this reason for the refusal of a pod.
pub fn is_beyond_limit_range(why: &str) -> bool {
    [CONTAINER, POD].iter().any(|kind| why.contains(&format!(" per {kind}")))
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Resource;
    use clustersim_test_support::upstream_cases::{check as check_cases, expect};
    use serde_json::{Value, json};

    use super::*;

    fn range(item: &Value) -> LimitRange {
        let object = json!({"metadata": {"name": "limits", "namespace": "shop"}, "spec": {"limits": [item]}});
        serde_json::from_value(object).expect("the fields are those of a LimitRange")
    }

    /// A pod with so many containers, each with the resources of the case.
    fn pod(case: &Value) -> Pod {
        let count = case["containers"].as_u64().unwrap_or(1);
        let resources = json!({"requests": case["requests"], "limits": case["limits"]});
        let containers: Vec<Value> = (0..count)
            .map(|number| json!({"name": format!("c{number}"), "image": "x:1", "resources": resources}))
            .collect();
        let object = json!({"metadata": {"name": "e", "namespace": "shop"}, "spec": {"containers": containers}});
        serde_json::from_value(object).expect("the fields are those of a Pod")
    }

    fn check_admit(case: &Value) -> Result<(), String> {
        let result = check(&pod(case).into(), &[range(&case["limitRange"])]);
        let why = result.as_ref().err().map_or_else(String::new, ToString::to_string);
        expect(&format!("admitted ({why})"), result.is_ok(), case["want"]["admitted"].clone())
    }

    fn check_default(case: &Value) -> Result<(), String> {
        let mut object = pod(case).into();
        set_defaults(&mut object, &[range(&case["limitRange"])]);
        let container = &object.as_pod().expect("a pod").spec.containers[0];
        expect("the resources", json!(container.resources), case["want"].clone())
    }

    #[test]
    fn upstream_cases() {
        check_cases("limitrange", &[("admit", check_admit), ("default", check_default)]);
    }

    #[test]
    fn a_refusal_has_the_words_of_the_server() {
        let mut both = range(&json!({"type": "Container", "max": {"cpu": "1"}}));
        both.spec.limits.extend(range(&json!({"type": "Pod", "max": {"cpu": "2"}})).spec.limits);
        let pod = pod(&json!({"requests": {"cpu": "5"}, "limits": {"cpu": "5"}}));
        assert_eq!(
            check(&pod.into(), &[both]).unwrap_err().message,
            "pods \"e\" is forbidden: [maximum cpu usage per Container is 1, but limit is 5, maximum cpu usage per Pod is \
             2, but limit is 5]"
        );
    }

    #[test]
    fn a_container_without_resources_gets_the_maximum_as_its_limit_and_request() {
        let mut range = range(&json!({"type": "Container", "max": {"cpu": "1"}, "min": {"memory": "64Mi"}}));
        range.set_defaults();
        let mut object = pod(&json!({"requests": {}, "limits": {}})).into();
        set_defaults(&mut object, &[range]);
        let pod = object.as_pod().unwrap();
        assert_eq!(
            json!(pod.spec.containers[0].resources),
            json!({"requests": {"cpu": "1", "memory": "64Mi"}, "limits": {"cpu": "1"}})
        );
        assert_eq!(
            pod.meta.annotation(ANNOTATION).unwrap().as_str(),
            "LimitRanger plugin set: cpu, memory request for container c0; cpu limit for container c0"
        );
    }
}
