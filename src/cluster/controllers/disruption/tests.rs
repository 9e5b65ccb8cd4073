use clustersim_objects::{Condition, Labels, Meta, Phase, ReplicaSet, Stored};

use super::*;
use crate::adapter::Adapter;
use crate::testing::World;

fn labels() -> Labels {
    Labels::from([("app".into(), "web".into())])
}

fn pod(name: &str, ready: bool, owner: &Meta) -> Pod {
    let mut pod = Pod { meta: Meta::named("default", name), ..Pod::default() };
    pod.meta.labels = Shared::new(labels());
    pod.meta.owner_references = vec![OwnerReference::controller(Kind::ReplicaSet, owner)].into();
    pod.status.phase = Phase::Running;
    pod.status.conditions = vec![Condition::new("Ready", ready, "", Time::ZERO)].into();
    pod
}

fn budget(min: Option<IntOrString>, max: Option<IntOrString>) -> PodDisruptionBudget {
    let mut budget = PodDisruptionBudget { meta: Meta::named("default", "web"), ..PodDisruptionBudget::default() };
    budget.spec.min_available = min;
    budget.spec.max_unavailable = max;
    budget.spec.selector = Some(Shared::new(LabelSelector::of(labels())));
    budget.meta.generation = 1;
    budget
}

fn counts_of(status: &PodDisruptionBudgetStatus) -> [u64; 4] {
    [status.disruptions_allowed, status.current_healthy, status.desired_healthy, status.expected_pods]
}

/// A ReplicaSet with this number of replicas, and a cache that contains it.
fn owner(replicas: u64) -> (Meta, Cache) {
    let mut set = ReplicaSet { meta: Meta::named("default", "web-1"), ..ReplicaSet::default() };
    set.meta.uid = "set".into();
    set.spec.replicas = Some(replicas);
    let meta = set.meta.clone();
    let mut cache = Cache::default();
    let (revision, cause) = (clustersim_base::Revision(1), clustersim_base::Cause::NONE);
    cache.put(Stored::new(revision, cause, Arc::new(Object::from(set))));
    (meta, cache)
}

fn percent(text: &str) -> Option<IntOrString> {
    Some(IntOrString::String(text.into()))
}

#[test]
fn a_number_refers_to_the_existing_pods_and_a_percentage_to_the_owners_replicas() {
    let (set, cache) = owner(10);
    let pods: Vec<Pod> = (0..8).map(|n| pod(&format!("web-{n}"), n < 7, &set)).collect();
    let pods: Vec<&Pod> = pods.iter().collect();
    let of = |min, max| counts_of(&status_of_pods(Time::from_secs(9), &budget(min, max), &pods, &cache).0);
    assert_eq!(of(Some(IntOrString::Int(5)), None), [2, 7, 5, 8]);
    assert_eq!(of(percent("45%"), None), [2, 7, 5, 10], "a percentage of minAvailable is rounded up");
    assert_eq!(of(None, percent("35%")), [1, 7, 6, 10], "a percentage of maxUnavailable is rounded up");
    assert_eq!(of(None, Some(IntOrString::Int(1))), [0, 7, 9, 10]);
    assert_eq!(of(None, None), [0, 7, 0, 0]);
}

#[test]
fn an_evicted_pod_counts_as_unhealthy_for_two_minutes() {
    let (set, cache) = owner(3);
    let pods: Vec<Pod> = (0..3).map(|n| pod(&format!("web-{n}"), true, &set)).collect();
    let pods: Vec<&Pod> = pods.iter().collect();
    let mut it = budget(Some(IntOrString::Int(2)), None);
    it.status.disrupted_pods = [("web-0".into(), Time::from_secs(100)), ("gone".into(), Time::from_secs(100))].into();
    let (soon, again) = status_of_pods(Time::from_secs(130), &it, &pods, &cache);
    assert_eq!((counts_of(&soon), soon.disrupted_pods.len(), again), ([0, 2, 2, 3], 1, Some(Duration::from_secs(90))));
    let (late, again) = status_of_pods(Time::from_secs(220), &it, &pods, &cache);
    assert_eq!((counts_of(&late), late.disrupted_pods.len(), again), ([1, 3, 2, 3], 0, None));
}

#[test]
fn the_pod_of_a_job_blocks_all_budgets_that_need_a_scale() {
    let (set, mut cache) = owner(3);
    let mut job = clustersim_objects::Job { meta: Meta::named("default", "migrate"), ..Default::default() };
    job.meta.uid = "job".into();
    let mut pods: Vec<Pod> = (0..4).map(|n| pod(&format!("web-{n}"), n < 3, &set)).collect();
    pods[3].meta.owner_references = vec![OwnerReference::controller(Kind::Job, &job.meta)].into();
    cache.put(Stored::new(clustersim_base::Revision(2), clustersim_base::Cause::NONE, Arc::new(job.into())));
    let of = |min, max| status_of_pods(Time::ZERO, &budget(min, max), &Vec::from_iter(&pods), &cache).0;
    for status in [of(percent("50%"), None), of(None, Some(IntOrString::Int(2)))] {
        assert_eq!(status.disruptions_allowed, 0);
        assert_eq!(status.sync_failure(), Some("jobs.batch does not implement the scale subresource"));
    }
    assert_eq!(of(Some(IntOrString::Int(2)), None).disruptions_allowed, 1);
}

#[test]
fn no_eviction_is_allowed_while_an_owner_is_missing() {
    let (set, _) = owner(3);
    let pods: Vec<Pod> = (0..3).map(|n| pod(&format!("web-{n}"), true, &set)).collect();
    let pods: Vec<&Pod> = pods.iter().collect();
    let (found, _) = status_of_pods(Time::from_secs(9), &budget(percent("10%"), None), &pods, &Cache::default());
    assert_eq!(found.disruptions_allowed, 0);
    assert_eq!(found.conditions[0].reason, "SyncFailed");
}

#[test]
fn a_change_of_a_pod_queues_the_budgets_that_select_or_selected_it() {
    let (set, mut cache) = owner(1);
    let mut controller = DisruptionController::new(&[]);
    let mut revision = clustersim_base::Revision(1);
    let mut write = |object: Object| {
        revision = revision.next();
        let change = cache.put(Stored::new(revision, clustersim_base::Cause::NONE, Arc::new(object))).unwrap();
        let mut items = Items::default();
        controller.items_for(Time::ZERO, &change, &cache, &mut items);
        let size = |key: &Key| format!("{}:{}", key.name(), controller.budgets[key].pods.len());
        items.due.iter().map(|(key, ..)| size(key)).collect::<Vec<_>>()
    };
    let app = |app: &str| Labels::from([("app".into(), app.into())]);
    let selecting = |name: &str, labels: Option<Labels>| {
        let mut budget = PodDisruptionBudget { meta: Meta::named("default", name), ..budget(None, None) };
        budget.spec.selector = labels.map(|labels| Shared::new(LabelSelector::of(labels)));
        Object::from(budget)
    };
    let mut pod = pod("web-0", true, &set);
    assert_eq!(write(selecting("web", Some(app("web")))), ["web:0"]);
    assert_eq!(write(selecting("db", Some(app("db")))), ["db:0"]);
    assert_eq!(write(pod.clone().into()), ["web:1"]);
    assert_eq!(write(selecting("all", Some(Labels::new()))), ["all:1"]);
    assert_eq!(write(selecting("none", None)), ["none:0"]);
    pod.meta.labels = Shared::new(app("db"));
    assert_eq!(write(pod.clone().into()), ["all:1", "db:1"], "the old labels wake no budget");
    assert_eq!(write(selecting("web", Some(app("web")))), ["web:0"]);
    assert_eq!(write(selecting("db", Some(app("other")))), ["db:0"]);
    assert_eq!(write(pod.into()), ["all:1"]);
}

#[test]
fn upstream_cases() {
    clustersim_test_support::upstream_cases::check("disruption", &[("status", check_status)]);
}

fn check_status(case: &serde_json::Value) -> Result<(), String> {
    let now = Time::from_secs(1_000_000);
    let amount = |name: &str| match &case["budget"][name] {
        serde_json::Value::String(text) => Some(IntOrString::String(text.as_str().into())),
        number => number.as_i64().map(IntOrString::Int),
    };
    let mut budget = budget(amount("minAvailable"), amount("maxUnavailable"));
    let disrupted = case["disrupted"].as_object().into_iter().flatten();
    budget.status.disrupted_pods = disrupted
        .map(|(pod, since)| (Name::new(pod), now - Duration::from_secs(since.as_u64().expect("seconds"))))
        .collect();
    let mut cache = Cache::default();
    let mut owners = Vec::new();
    for (number, replicas) in case["ownerReplicas"].as_array().into_iter().flatten().enumerate() {
        let mut set = ReplicaSet { meta: Meta::named("default", &format!("set-{number}")), ..ReplicaSet::default() };
        set.meta.uid = format!("set-{number}").as_str().into();
        set.spec.replicas = replicas.as_u64();
        owners.push(set.meta.clone());
        cache.put(Stored::new(clustersim_base::Revision(1), clustersim_base::Cause::NONE, Arc::new(Object::from(set))));
    }
    if owners.is_empty() {
        owners.push(owner(0).0);
    }
    let count = |name: &str| case[name].as_u64().unwrap_or(0);
    let ready = count("readyPods");
    let pods: Vec<Pod> = (0..ready + count("unreadyPods"))
        .map(|number| pod(&format!("p{}", number + 1), number < ready, &owners[number as usize % owners.len()]))
        .collect();
    let (status, _) = status_of_pods(now, &budget, &pods.iter().collect::<Vec<_>>(), &cache);
    let want = &case["want"];
    clustersim_test_support::upstream_cases::expect(
        "the status",
        counts_of(&status).to_vec(),
        ["allowed", "current", "desired", "expected"].map(|name| want[name].clone()).to_vec(),
    )
}

#[test]
#[should_panic(expected = "but a recount gives")]
fn a_recount_finds_a_missed_deletion() {
    let mut world = World::new(vec![Adapter::boxed(DisruptionController::new(&[]))]);
    world.create(budget(Some(IntOrString::Int(1)), None).into()).unwrap();
    let keys = ["web-0", "web-1"].map(|name| world.create(pod(name, true, &owner(2).0).into()).unwrap().key);
    world.run_until_idle();
    world.remove_unseen(&keys[0]);
    world.set_ready(&keys[1], false);
    world.run_until_idle();
}

#[test]
fn a_budget_warns_of_uncounted_pods_only_if_it_needs_their_owners() {
    let (set, cache) = owner(1);
    let managed = pod("web-0", true, &set);
    let of_lost_owner = pod("web-1", true, &Meta::named("default", "gone"));
    for (pod, min, reason) in [
        (&managed, percent("50%"), None),
        (&Pod::default(), percent("50%"), Some("UnmanagedPods")),
        (&Pod::default(), Some(IntOrString::Int(1)), None),
        (&of_lost_owner, percent("50%"), Some("CalculateExpectedPodCountFailed")),
        (&of_lost_owner, Some(IntOrString::Int(1)), None),
    ] {
        let budget = budget(min, None);
        let mut census = Census::default();
        census.add(pod, 1);
        let (status, _) = status_of_pods(Time::ZERO, &budget, &[pod], &cache);
        assert_eq!(warning(&budget.spec, &status, &census).map(|(reason, _)| reason), reason);
    }
}
