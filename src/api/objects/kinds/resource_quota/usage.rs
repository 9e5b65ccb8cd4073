//! What an object uses of a quota (k/k `pkg/quota/v1/evaluator/core`).

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};

use super::{ResourceQuota, scopes};
use crate::kinds::{Kind, Object};
use crate::pod::{Container, Pod, ResourceList};
use crate::quantity::Quantity;

/// The amounts of pods that a quota can limit (`podResources`), without `count/pods`.
const OF_PODS: [&str; 10] = [
    "cpu",
    "memory",
    "ephemeral-storage",
    "requests.cpu",
    "requests.memory",
    "requests.ephemeral-storage",
    "limits.cpu",
    "limits.memory",
    "limits.ephemeral-storage",
    "pods",
];
/// If a quota limits one of these, each container must specify it (`validationSet`).
const REQUIRED: [&str; 6] = ["cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"];
/// Kinds whose number has a short name beside `count/...` (`legacyObjectCountAliases`).
const COUNTED: [&str; 7] =
    ["services", "persistentvolumeclaims", "configmaps", "resourcequotas", "replicationcontrollers", "secrets", "pods"];
const OF_SERVICES: [&str; 2] = ["services.nodeports", "services.loadbalancers"];
const OF_CLASSES: &str = ".storageclass.storage.k8s.io/";
const STORAGE: &str = "requests.storage";

/// Whether a name without a domain may stand in a quota (`standardQuotaResources`).
pub(super) fn is_standard(name: &str) -> bool {
    let lists = [&OF_PODS[..], &COUNTED, &OF_SERVICES, &["requests.storage"]];
    let huge_pages = name.strip_prefix("requests.").unwrap_or(name);
    lists.iter().any(|list| list.contains(&name)) || huge_pages.starts_with("hugepages-")
}

/// For example `count/deployments.apps`.
fn count_name(kind: Kind) -> String {
    format!("count/{}", kind.qualified_resource())
}

/// Whether a limit with this name applies to objects of this kind (`MatchingResources`).
pub fn tracks(kind: Kind, limit: &str) -> bool {
    if limit == count_name(kind) || limit == kind.resource() && COUNTED.contains(&limit) {
        return true;
    }
    let of_pods = || {
        let extended = limit.starts_with("requests.") && limit.contains('/') && !limit.contains("kubernetes.io/");
        let huge_pages = limit.strip_prefix("requests.").unwrap_or(limit).starts_with("hugepages-");
        OF_PODS.contains(&limit) || huge_pages || extended
    };
    kind == Kind::Pod && of_pods()
        || kind == Kind::Service && OF_SERVICES.contains(&limit)
        || kind == Kind::PersistentVolumeClaim && (limit == STORAGE || limit.contains(OF_CLASSES))
}

/// What an object uses, by the names of a quota's limits.
pub fn usage(object: &Object, now: Time) -> ResourceList {
    let one = Quantity::from_units(1);
    let kind = object.kind();
    let mut used = ResourceList::from([(count_name(kind).into(), one)]);
    if kind != Kind::Pod && COUNTED.contains(&kind.resource()) {
        used.insert(kind.resource().into(), one);
    }
    match object {
        Object::Pod(pod) if is_charged(pod, now) => {
            let spec = pod.spec_during_resize().unwrap_or_else(|| pod.spec.clone());
            used.extend(compute(&spec.requests(), &spec.limits()));
        }
        Object::Service(service) => {
            let spec = &service.spec;
            let without =
                spec.rest.get("allocateLoadBalancerNodePorts").and_then(serde_json::Value::as_bool) == Some(false);
            let ports = match &*spec.kind {
                "LoadBalancer" if without => {
                    spec.ports.iter().filter(|port| port.rest.get("nodePort").is_some()).count()
                }
                "NodePort" | "LoadBalancer" => spec.ports.len(),
                _ => 0,
            };
            used.insert("services.nodeports".into(), Quantity::from_units(ports as i64));
            used.insert("services.loadbalancers".into(), Quantity::from_units(i64::from(spec.kind == *"LoadBalancer")));
        }
        Object::PersistentVolumeClaim(claim) => {
            let mut amounts = vec![("persistentvolumeclaims", one)];
            amounts.extend(claim.spec.resources.requests.get("storage").map(|amount| (STORAGE, *amount)));
            let class = claim.spec.storage_class_name.as_ref().filter(|class| !class.is_empty());
            for (name, amount) in amounts {
                used.insert(name.into(), amount);
                if let Some(class) = class {
                    used.insert(format!("{class}{OF_CLASSES}{name}").into(), amount);
                }
            }
        }
        _ => {}
    }
    used
}

/// Whether a pod counts for its compute resources. One that has ended doesn't, nor one whose
/// deletion has taken longer than twice its grace period (`QuotaV1Pod`).
pub fn is_charged(pod: &Pod, now: Time) -> bool {
    let deleted = pod.meta.deletion_timestamp.zip(pod.meta.deletion_grace_period_seconds);
    !pod.status.phase.is_terminal() && deleted.is_none_or(|(at, grace)| now <= at + Duration::from_secs(grace))
}

/// The amounts of a pod or container with these requests and limits (`podComputeUsageHelper`).
fn compute(requests: &ResourceList, limits: &ResourceList) -> ResourceList {
    let mut used = ResourceList::from([("pods".into(), Quantity::from_units(1))]);
    for (name, amount) in requests {
        let is_standard = matches!(&**name, "cpu" | "memory" | "ephemeral-storage") || name.starts_with("hugepages-");
        if is_standard {
            used.insert(name.clone(), *amount);
        }
        if is_standard || name.contains('/') && !name.contains("kubernetes.io/") {
            used.insert(format!("requests.{name}").into(), *amount);
        }
    }
    for (name, amount) in limits.iter().filter(|(name, _)| matches!(&***name, "cpu" | "memory" | "ephemeral-storage")) {
        used.insert(format!("limits.{name}").into(), *amount);
    }
    used
}

/// The required amounts that containers of the pod don't specify, each with the names of these
/// containers (`podEvaluator.Constraints`).
fn missing<'a>(pod: &'a Pod, limits: &[&'a Name]) -> SortedMap<&'a str, SortedSet<&'a str>> {
    let mut missing = SortedMap::<&str, SortedSet<&str>>::new();
    if pod.spec.pod_level_resources().is_some() {
        return missing;
    }
    for Container { name, resources, .. } in pod.spec.containers.iter().chain(&pod.spec.init_containers) {
        let specified = compute(&resources.requests, &resources.limits);
        for limit in limits.iter().copied().filter(|limit| REQUIRED.contains(&limit.as_str())) {
            if !specified.contains_key(limit) {
                missing.entry(limit.as_str()).or_default().insert(name.as_str());
            }
        }
    }
    missing
}

impl ResourceQuota {
    /// Whether the object counts for this quota. Quotas with scopes count only pods and claims.
    pub fn matches(&self, object: &Object) -> bool {
        self.requirements().all(|scope| {
            object.as_pod().is_some_and(|pod| scopes::matches(pod, &scope))
                || object.as_persistent_volume_claim().is_some_and(|claim| scopes::matches_claim(claim, &scope))
        })
    }

    /// What these objects of the quota's namespace use of its limits.
    pub fn total<'a>(&self, objects: impl Iterator<Item = &'a Object>, now: Time) -> ResourceList {
        let mut total: ResourceList = self.spec.hard.keys().map(|name| (name.clone(), Quantity::ZERO)).collect();
        let mut last: Option<(&Object, ResourceList)> = None;
        for object in objects.filter(|object| self.matches(object)) {
            let known = last.take().filter(|(other, _)| is_alike(object, other, now));
            let (_, used) = last.insert(known.unwrap_or_else(|| (object, usage(object, now))));
            for (name, amount) in &*used {
                if let Some(sum) = total.get_mut(name) {
                    *sum = sum.saturating_add(*amount);
                }
            }
        }
        total
    }
}

/// Whether two objects are pods that share their spec, so that they use the same. Pods of a
/// workload do.
fn is_alike(object: &Object, other: &Object, now: Time) -> bool {
    match (object.as_pod(), other.as_pod()) {
        (Some(pod), Some(other)) => {
            pod.spec.ptr_eq(&other.spec)
                && pod.spec_during_resize() == other.spec_during_resize()
                && is_charged(pod, now) == is_charged(other, now)
        }
        _ => false,
    }
}

/// Adds a new object to the usage of all quotas of its namespace that count it. The error says
/// which quota refuses the object (apiserver `admission/plugin/resourcequota`, `CheckRequest`).
/// An update of the version `old` is charged only for the amounts that grow.
pub fn charge(
    object: &Object,
    old: Option<&Object>,
    quotas: &[ResourceQuota],
    now: Time,
) -> Result<Vec<ResourceQuota>, String> {
    let kind = object.kind();
    let mut relevant = Vec::new();
    for (number, quota) in quotas.iter().enumerate() {
        let limits: Vec<&Name> = quota.status.hard.keys().filter(|limit| tracks(kind, limit)).collect();
        if limits.is_empty() || !quota.matches(object) {
            continue;
        }
        let missing = object.as_pod().map(|pod| missing(pod, &limits)).unwrap_or_default();
        if !missing.is_empty() {
            let list = |names: &SortedSet<&str>| names.iter().copied().collect::<Vec<_>>().join(",");
            let texts: Vec<String> =
                missing.iter().map(|(limit, names)| format!("{limit} for: {}", list(names))).collect();
            return Err(format!("failed quota: {}: must specify {}", quota.meta.name, texts.join("; ")));
        }
        if limits.iter().any(|limit| !quota.status.used.contains_key(*limit)) {
            let limits: Vec<&str> = limits.iter().map(|limit| limit.as_str()).collect();
            return Err(format!("status unknown for quota: {}, resources: {}", quota.meta.name, limits.join(",")));
        }
        relevant.push(number);
    }
    let mut charged = quotas.to_vec();
    let mut requested = usage(object, now);
    for (name, before) in old.map(|old| usage(old, now)).unwrap_or_default() {
        if let Some(amount) = requested.get_mut(&name) {
            *amount = amount.saturating_sub(before).max(Quantity::ZERO);
        }
    }
    for number in relevant {
        let quota = &mut charged[number];
        let mut exceeded = [Vec::new(), Vec::new(), Vec::new()];
        for (name, amount) in requested.iter().filter(|(_, amount)| !amount.is_zero()) {
            let Some(hard) = quota.status.hard.get(name).copied() else { continue };
            let used = quota.status.used.entry(name.clone()).or_default();
            let sum = used.saturating_add(*amount);
            if sum > hard {
                for (list, amount) in exceeded.iter_mut().zip([*amount, *used, hard]) {
                    list.push(format!("{name}={amount}"));
                }
            }
            *used = sum;
        }
        let [requested, used, hard] = exceeded.map(|list| list.join(","));
        if !requested.is_empty() {
            let name = &quota.meta.name;
            return Err(format!("exceeded quota: {name}, requested: {requested}, used: {used}, limited: {hard}"));
        }
    }
    Ok(charged)
}

impl super::ResourceQuota {
    /// Reads the refusal that this file writes: the name of the quota, and the amounts that were
    /// requested, used and limited.
    pub fn read_refusal(why: &str) -> Option<[&str; 4]> {
        let (name, rest) = why.strip_prefix("exceeded quota: ")?.split_once(", requested: ")?;
        let (requested, rest) = rest.split_once(", used: ")?;
        let (used, limited) = rest.split_once(", limited: ")?;
        Some([name, requested, used, limited])
    }
}

#[cfg(test)]
mod tests {
    use clustersim_test_support::upstream_cases::{check, expect};
    use serde_json::{Value, json};

    use super::*;

    const NOW: Time = Time::from_secs(1_000);

    fn pod(spec: Value) -> Pod {
        let object = json!({"metadata": {"name": "web-1", "namespace": "shop"}, "spec": spec});
        serde_json::from_value(object).expect("the fields are those of a Pod")
    }

    /// The containers of a case, with names.
    fn containers(list: &Value) -> Value {
        let named =
            |(number, resources): (usize, &Value)| json!({"name": format!("c{number}"), "resources": resources});
        list.as_array().into_iter().flatten().enumerate().map(named).collect()
    }

    fn pod_of(case: &Value) -> Pod {
        let mut inits = containers(&case["initContainers"]);
        for init in inits.as_array_mut().into_iter().flatten() {
            init["name"] = format!("init-{}", init["name"].as_str().unwrap_or_default()).into();
        }
        let mut pod = pod(json!({"containers": containers(&case["containers"]), "initContainers": inits}));
        if let Some(overhead) = case.get("overhead") {
            pod.spec.update(|spec| spec.overhead = serde_json::from_value(overhead.clone()).expect("amounts"));
        }
        if let Some(phase) = case.get("phase") {
            pod.status.phase = serde_json::from_value(phase.clone()).expect("a phase");
        }
        pod.meta.deletion_timestamp = case["deletionAgo"].as_u64().map(|ago| NOW - Duration::from_secs(ago));
        pod.meta.deletion_grace_period_seconds = case["deletionGracePeriodSeconds"].as_u64();
        pod
    }

    fn check_usage(case: &Value) -> Result<(), String> {
        let want: ResourceList = serde_json::from_value(case["want"].clone()).expect("amounts");
        expect("the usage", json!(usage(&pod_of(case).into(), NOW)), json!(want))
    }

    fn check_required(case: &Value) -> Result<(), String> {
        let covers: Vec<Name> = serde_json::from_value(case["quotaCovers"].clone()).expect("names");
        let pod = pod_of(case);
        let missing = missing(&pod, &covers.iter().collect::<Vec<_>>());
        let want = &case["want"];
        expect("admitted", missing.is_empty(), want["admitted"].clone())?;
        if missing.is_empty() {
            return Ok(());
        }
        let containers: SortedSet<&str> = missing.values().flatten().copied().collect();
        expect("the number of containers", containers.len(), want["containersMissing"].clone())?;
        let names: SortedSet<&str> =
            want["resourcesMissing"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
        expect("what is missing", json!(missing.keys().collect::<Vec<_>>()), json!(names))
    }

    fn check_scopes(case: &Value) -> Result<(), String> {
        let mut spec = json!({"containers": [{"name": "main", "resources": {}}]});
        for (name, value) in case["pod"].as_object().into_iter().flatten() {
            match (name.as_str(), name.split_once('.')) {
                ("requests" | "limits", _) => spec["containers"][0]["resources"][name] = value.clone(),
                (_, Some((affinity, when))) => {
                    let mut term = value.clone();
                    term["topologyKey"] = "zone".into();
                    let (field, term) = match when {
                        "required" => ("requiredDuringSchedulingIgnoredDuringExecution", term),
                        _ => (
                            "preferredDuringSchedulingIgnoredDuringExecution",
                            json!({"weight": 1, "podAffinityTerm": term}),
                        ),
                    };
                    spec["affinity"][affinity][field] = json!([term]);
                }
                _ => spec[name] = value.clone(),
            }
        }
        let pod = pod(spec);
        let requirement = |scope: &&str| super::super::ScopeRequirement {
            scope_name: (*scope).into(),
            operator: crate::selector::Operator::Exists,
            values: Vec::new(),
        };
        let all = [
            "Terminating",
            "NotTerminating",
            "BestEffort",
            "NotBestEffort",
            "PriorityClass",
            "CrossNamespacePodAffinity",
        ];
        let found: Vec<&str> = all.into_iter().filter(|scope| scopes::matches(&pod, &requirement(scope))).collect();
        expect("the scopes", json!(found), case["want"]["scopes"].clone())
    }

    #[test]
    fn upstream_cases() {
        check("quota", &[("usage", check_usage), ("required", check_required), ("scopes", check_scopes)]);
    }

    fn quota(hard: Value, used: Value) -> ResourceQuota {
        let object =
            json!({"metadata": {"name": "compute", "namespace": "shop"}, "status": {"hard": hard, "used": used}});
        serde_json::from_value(object).expect("the fields are those of a ResourceQuota")
    }

    #[test]
    fn a_quota_refuses_what_exceeds_it_in_the_servers_words() {
        let pod: Object =
            pod(json!({"containers": [{"name": "main", "resources": {"requests": {"cpu": "500m"}}}]})).into();
        let free = quota(json!({"requests.cpu": "2", "pods": "4"}), json!({"requests.cpu": "1500m", "pods": "3"}));
        let charged = charge(&pod, None, &[free], NOW).expect("the pod fits").remove(0);
        assert_eq!(json!(charged.status.used), json!({"pods": "4", "requests.cpu": "2"}));
        assert_eq!(
            charge(&pod, None, &[charged], NOW).unwrap_err(),
            "exceeded quota: compute, requested: pods=1,requests.cpu=500m, used: pods=4,requests.cpu=2, limited: \
             pods=4,requests.cpu=2"
        );
        let memory =
            quota(json!({"limits.memory": "1Gi", "memory": "1Gi"}), json!({"limits.memory": "0", "memory": "0"}));
        assert_eq!(
            charge(&pod, None, &[memory], NOW).unwrap_err(),
            "failed quota: compute: must specify limits.memory for: main; memory for: main"
        );
        let unknown = quota(json!({"pods": "1"}), json!({}));
        assert_eq!(
            charge(&pod, None, &[unknown], NOW).unwrap_err(),
            "status unknown for quota: compute, resources: pods"
        );
    }

    #[test]
    fn a_resize_is_charged_for_its_growth() {
        let with = |cpu: &str| -> Object {
            pod(json!({"containers": [{"name": "main", "resources": {"requests": {"cpu": cpu}}}]})).into()
        };
        let quotas = [quota(json!({"cpu": "3", "pods": "1"}), json!({"cpu": "2", "pods": "1"}))];
        let used =
            |cpu| charge(&with(cpu), Some(&with("2")), &quotas, NOW).map(|all| all[0].status.used["cpu"].value());
        assert_eq!([used("1"), used("3")], [Ok(2), Ok(3)]);
        assert_eq!(used("4").unwrap_err(), "exceeded quota: compute, requested: cpu=2, used: cpu=2, limited: cpu=3");
    }

    #[test]
    fn objects_count_by_kind_and_claims_by_class() {
        let limits = ["count/deployments.apps", "count/pods", "services.nodeports", "requests.example.com/gpu"];
        let kinds = [Kind::Deployment, Kind::Pod, Kind::Service, Kind::PersistentVolumeClaim];
        let tracked = kinds.map(|kind| limits.iter().filter(|limit| tracks(kind, limit)).count());
        assert_eq!(tracked, [1, 2, 1, 0]);
        let claim = json!({"metadata": {"name": "data", "namespace": "shop"}, "spec": {
            "storageClassName": "gold", "resources": {"requests": {"storage": "5Gi"}}}});
        let claim = Object::from_json_as(Kind::PersistentVolumeClaim, claim).expect("a claim");
        assert_eq!(
            json!(usage(&claim, NOW)),
            json!({"count/persistentvolumeclaims": "1", "persistentvolumeclaims": "1", "requests.storage": "5Gi",
                "gold.storageclass.storage.k8s.io/persistentvolumeclaims": "1",
                "gold.storageclass.storage.k8s.io/requests.storage": "5Gi"})
        );
    }
}
