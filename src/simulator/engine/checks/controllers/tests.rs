use std::sync::Arc;

use clustersim_base::{Cause, Name, Revision};
use clustersim_objects::service::{EndpointConditions, TargetRef};
use clustersim_objects::{DaemonSet, Deployment, Endpoint, IntOrPercent, Node, PodSpec, ReplicaSet, Shared};
use clustersim_protocol::wire::Replica;
use clustersim_protocol::wire::api::{Body, Part, Propagation};
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use serde_json::json;

use super::*;
use crate::engine::checks::Breach;

const MANAGER: Address = Address::Manager(Replica(1));
const CONN: Conn = Conn(7);

/// A store and a manager, which has no cache by default.
#[derive(Default)]
struct World {
    checks: Controllers,
    truth: ObjectsByKey,
    now: Time,
    revision: u64,
    requests: u64,
    has_stood_down: bool,
    cache: Option<Cache>,
}

impl World {
    /// Stores a version of an object. Its UID is its name.
    fn put(&mut self, object: impl Into<Object>) -> Vec<Breach> {
        let mut object: Object = object.into();
        object.meta_mut().uid = object.meta().name.clone();
        self.revision += 1;
        let new = Stored::new(Revision(self.revision), Cause::NONE, Arc::new(object));
        let old = self.truth.set(&new.key, Some(new.clone()));
        let mut violations = Vec::new();
        self.checks.changed(self.now, old.as_ref().map(|old| &*old.object), Some(&new.object), &mut violations);
        violations
    }

    fn remove(&mut self, key: &Key) {
        let old = self.truth.set(key, None).expect("the object exists");
        self.checks.changed(self.now, Some(&old.object), None, &mut Vec::new());
    }

    fn send(&mut self, verb: Verb) -> Vec<Breach> {
        self.requests += 1;
        let request = ApiRequest::new(self.requests, verb);
        let sent = Sent {
            release: Default::default(),
            now: self.now,
            from: MANAGER,
            conn: CONN,
            request: &request,
            has_stood_down: self.has_stood_down,
            cache: self.cache.as_ref(),
            truth: &self.truth,
        };
        let mut violations = Vec::new();
        self.checks.requested(&sent, &mut violations);
        violations
    }

    /// Creates a pod and, if `answered`, tells the manager of it.
    fn create(&mut self, pod: &Pod, answered: bool) -> Vec<Breach> {
        let violations = self.send(Verb::Create { object: Arc::new(pod.clone().into()) });
        self.put(pod.clone());
        let created = self.truth.sorted()[&Key::pod("default", &pod.meta.name)].clone();
        if answered {
            let response = ApiResponse { id: self.requests, body: Body::Object(created) };
            self.checks.answered(MANAGER, CONN, &response, &self.truth);
        }
        violations
    }

    /// Updates a stored object as a client would that has read its newest version.
    fn update(&mut self, object: impl Into<Object>) -> Vec<Breach> {
        let mut object: Object = object.into();
        object.meta_mut().uid = object.meta().name.clone();
        let revision = Some(self.truth.sorted()[&object.key()].revision);
        self.send(Verb::Update { object: Arc::new(object), part: Part::Main, revision })
    }
}

fn meta(name: &str, owner: Option<(Kind, &str)>) -> Meta {
    let mut meta = Meta::named("default", name);
    meta.owner_references = owner
        .map(|(kind, owner)| {
            let owner = Meta { uid: Name::new(owner), ..Meta::named("default", owner) };
            OwnerReference::controller(kind, &owner)
        })
        .into_iter()
        .collect::<Vec<_>>()
        .into();
    meta
}

fn pod(name: &str, owner: Option<(Kind, &str)>) -> Pod {
    Pod { meta: meta(name, owner), ..Pod::default() }
}

fn set(name: &str, replicas: u64, available: u64) -> ReplicaSet {
    let mut set = ReplicaSet { meta: meta(name, Some((Kind::Deployment, "web"))), ..ReplicaSet::default() };
    set.spec.replicas = Some(replicas);
    set.status.available_replicas = available;
    set.meta.annotations.update(|all| drop(all.insert("deployment.kubernetes.io/desired-replicas".into(), "4".into())));
    set
}

#[test]
fn a_set_gets_no_pod_too_many_unless_the_manager_could_not_know() {
    let mut world = World::default();
    world.put(set("web-1", 2, 0));
    let owner = Some((Kind::ReplicaSet, "web-1"));
    assert_eq!(world.create(&pod("a", owner), true), [""; 0]);
    assert_eq!(world.create(&pod("b", owner), false), [""; 0]);
    assert_eq!(world.create(&pod("c", owner), true), [""; 0], "the creation of b was not answered");
    let reported = ["controller-manager-1 creates a pod for ReplicaSet default/web-1, which has 2 of 2"];
    assert_eq!(world.create(&pod("d", owner), false), reported);
    world.checks.resumed(world.now, MANAGER);
    assert_eq!(world.create(&pod("late", owner), false), [""; 0], "the manager was paused");
    world.now += VISIBLE + Duration::from_secs(1);
    assert_eq!(world.create(&pod("later", owner), false), reported);
    world.remove(&Key::pod("default", "a"));
    assert_eq!(world.create(&pod("e", owner), false), [""; 0]);
}

#[test]
fn a_node_gets_the_next_pod_of_a_daemon_set_when_the_last_one_has_ended() {
    let mut world = World::default();
    world.put(DaemonSet { meta: meta("agent", None), ..DaemonSet::default() });
    let on_n1 = |name| {
        let name_is_n1 = json!({ "matchFields": [{ "key": "metadata.name", "operator": "In", "values": ["n1"] }] });
        let required =
            json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": [name_is_n1] } });
        let spec: PodSpec = serde_json::from_value(json!({ "affinity": { "nodeAffinity": required } })).unwrap();
        Pod { spec: Shared::new(spec), ..pod(name, Some((Kind::DaemonSet, "agent"))) }
    };
    let mut first = on_n1("a");
    assert_eq!(world.create(&first, true), [""; 0]);
    first.meta.deletion_timestamp = Some(Time::from_secs(1));
    world.put(first.clone());
    let second = on_n1("b");
    let reported = ["controller-manager-1 creates a pod for DaemonSet default/agent on n1, which has 1 of 1"];
    assert_eq!(world.create(&second, false), reported);
    first.status.phase = Phase::Failed;
    world.put(first);
    assert_eq!(world.create(&second, false), [""; 0]);
}

#[test]
fn a_rolling_update_keeps_its_limits() {
    let mut world = World { now: Time::from_secs(1000), ..World::default() };
    let mut web = Deployment { meta: meta("web", None), ..Deployment::default() };
    web.spec.replicas = Some(4);
    world.put(web.clone());
    world.put(set("web-1", 4, 4));
    world.put(set("web-2", 0, 0));
    assert_eq!(world.update(set("web-2", 1, 0)), [""; 0]);
    assert_eq!(
        world.update(set("web-2", 2, 0)),
        ["controller-manager-1 scales ReplicaSet default/web-2 to 2, although Deployment default/web may have at \
          most 5 replicas and its other ReplicaSets have 4"]
    );
    assert_eq!(world.update(set("web-1", 3, 4)), [""; 0]);
    assert_eq!(
        world.update(set("web-1", 2, 4)),
        ["controller-manager-1 scales ReplicaSet default/web-1 down to 2, which leaves 2 pods of Deployment \
          default/web available, but it needs 3"]
    );
    // The controller may not know yet that the old ReplicaSet has grown, or that the Deployment has
    // shrunk.
    world.put(set("web-1", 3, 3));
    world.put(set("web-1", 4, 3));
    assert_eq!(world.update(set("web-2", 2, 0)), [""; 0]);
    world.now += VISIBLE + VISIBLE;
    assert_eq!(world.update(set("web-2", 2, 0)).len(), 1);
    web.spec.strategy.rolling_update = Some(Default::default());
    web.spec.strategy.rolling_update.as_mut().unwrap().max_surge = Some(IntOrPercent::String("50%".into()));
    world.put(web);
    assert_eq!(world.update(set("web-2", 2, 0)), [""; 0]);
}

#[test]
fn a_new_replica_set_may_be_missing_from_the_cache_for_a_while() {
    let mut world = World { now: Time::from_secs(1000), ..World::default() };
    let mut web = Deployment { meta: meta("web", None), ..Deployment::default() };
    web.spec.replicas = Some(4);
    world.put(web);
    world.put(set("web-1", 0, 0));
    world.put(set("web-2", 4, 0));
    assert_eq!(world.update(set("web-1", 4, 0)).len(), 1, "nothing shows that the manager has not seen it");
    world.cache = Some(Cache::default());
    assert_eq!(world.update(set("web-1", 4, 0)), [""; 0]);
    world.now += VISIBLE + VISIBLE;
    assert_eq!(world.update(set("web-1", 4, 0)).len(), 1, "every cache must have it by now");
}

#[test]
fn a_job_counts_each_pod_once() {
    let mut world = World::default();
    let mut job = Job { meta: meta("work", None), ..Job::default() };
    for name in ["a", "b"] {
        let mut pod = pod(name, Some((Kind::Job, "work")));
        world.put(pod.clone());
        pod.status.phase = Phase::Succeeded;
        world.put(pod);
    }
    job.status.succeeded = 2;
    assert_eq!(world.put(job.clone()), [""; 0]);
    job.status.failed = 1;
    assert_eq!(world.put(job.clone()), ["Job default/work counts 3 finished pods, but has only had 2"]);
    job.status.succeeded = 3;
    assert_eq!(world.put(job), ["Job default/work counts 3 succeeded pods, but only 2 have succeeded"]);
}

#[test]
fn a_job_may_count_an_adopted_pod_and_have_the_status_of_an_outside_client() {
    let mut world = World::default();
    let mut job = Job { meta: meta("work", None), ..Job::default() };
    world.put(pod("a", None));
    world.put(pod("a", Some((Kind::Job, "work"))));
    job.status.failed = 1;
    assert_eq!(world.put(job.clone()), [""; 0]);
    job.status.failed = 9;
    for (part, violations) in [(Part::Main, 1), (Part::Status, 0)] {
        world.checks.requested_outside(&Verb::Submit(Box::new(Submission {
            key: Key::new(Kind::Job, "default", "work"),
            api_version: "batch/v1".into(),
            part,
            change: Change::Replace(json!({})),
            manager: "test".into(),
            is_dry_run: false,
            validation: FieldValidation::Warn,
            user: clustersim_protocol::wire::user::UserInfo::administrator(),
        })));
        assert_eq!(world.put(job.clone()).len(), violations);
    }
}

#[test]
fn an_eviction_needs_a_budget_that_allows_it() {
    let mut world = World::default();
    let mut budget = PodDisruptionBudget { meta: meta("web", None), ..PodDisruptionBudget::default() };
    budget.status.disruptions_allowed = 1;
    world.put(budget.clone());
    budget.status.disruptions_allowed = 0;
    budget.status.disrupted_pods.insert("a".into(), Time::ZERO);
    assert_eq!(world.put(budget.clone()), [""; 0]);
    budget.status.disrupted_pods.insert("b".into(), Time::ZERO);
    assert_eq!(world.put(budget), ["Pod b was evicted although PodDisruptionBudget default/web allowed 0 disruptions"]);
}

#[test]
fn a_slice_may_contain_a_removed_pod_only_for_a_while() {
    let mut world = World::default();
    world.put(pod("a", None));
    world.remove(&Key::pod("default", "a"));
    let target = TargetRef { kind: "Pod".into(), namespace: "default".into(), name: "a".into(), uid: "a".into() };
    let endpoint = Endpoint {
        addresses: Vec::new(),
        conditions: EndpointConditions::default(),
        node_name: None,
        zone: None,
        target_ref: Some(target),
    };
    let slice = EndpointSlice { meta: meta("web-1", None), endpoints: vec![endpoint], ..EndpointSlice::default() };
    let create = Verb::Create { object: Arc::new(slice.into()) };
    world.now += VISIBLE;
    assert_eq!(world.send(create.clone()), [""; 0]);
    world.now += Duration::from_secs(1);
    assert_eq!(
        world.send(create.clone()),
        ["controller-manager-1 writes EndpointSlice default/web-1 with the endpoint of Pod default/a, which was \
          removed 91 s ago"]
    );
    world.checks.resumed(world.now, MANAGER);
    assert_eq!(world.send(create.clone()), [""; 0], "the manager was paused");
    world.now += VISIBLE + Duration::from_secs(1);
    assert_eq!(world.send(create).len(), 1);
}

#[test]
fn a_change_during_a_partition_may_be_unknown_shortly_after_its_end() {
    let at = Time::from_secs;
    let mut checks = Controllers::default();
    checks.partitions.push(at(20)..at(200));
    for (changed, now, is_known) in [(40, 150, true), (40, 230, false), (40, 291, true), (10, 230, true)] {
        assert_eq!(checks.is_in_every_cache(at(changed), at(now)), is_known, "{changed}, {now}");
    }
}

#[test]
fn only_pods_of_missing_nodes_are_removed_by_force() {
    let mut world = World { now: Time::from_secs(1000), ..World::default() };
    world.put(Pod { node: Some("n1".into()), ..pod("db-0", None) });
    let options = DeleteOptions { grace_period_seconds: Some(0), ..DeleteOptions::default() };
    let delete = Verb::Delete { key: Key::pod("default", "db-0"), options };
    assert_eq!(world.send(delete.clone()), [""; 0]);
    world.put(Node { meta: Meta { creation_timestamp: Some(Time::ZERO), ..Meta::named("", "n1") }, ..Node::default() });
    let reported = "controller-manager-1 removes Pod default/db-0 with a grace period of 0 while its containers may \
                    still run on n1";
    assert_eq!(world.send(delete), [reported]);
}

#[test]
fn a_dependent_stays_while_one_of_its_owners_exists() {
    let mut world = World::default();
    world.put(pod("a", Some((Kind::ReplicaSet, "web-1"))));
    let key = Key::pod("default", "a");
    let delete = |revision| Verb::Delete {
        key: key.clone(),
        options: DeleteOptions {
            revision: Some(revision),
            propagation: Propagation::Background,
            ..DeleteOptions::default()
        },
    };
    let revision = world.truth.sorted()[&key].revision;
    assert_eq!(world.send(delete(revision)), [""; 0]);
    world.put(set("web-1", 1, 1));
    assert_eq!(
        world.send(delete(revision)),
        [
            "controller-manager-1 deletes Pod default/a as a dependent, although its owner ReplicaSet default/web-1 exists"
        ]
    );
}

#[test]
fn a_manager_that_has_lost_the_lead_writes_only_its_lease() {
    let mut world = World { has_stood_down: true, ..World::default() };
    let write = |object: Object| Verb::Create { object: Arc::new(object) };
    let lease = clustersim_objects::Lease { meta: meta("kube-controller-manager", None), ..Default::default() };
    assert_eq!(world.send(write(lease.into())), [""; 0]);
    let reported = ["controller-manager-1 writes a Pod after it has lost the lead"];
    assert_eq!(world.send(write(pod("a", None).into())), reported);
}
