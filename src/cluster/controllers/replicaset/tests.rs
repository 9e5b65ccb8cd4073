use clustersim_objects::workload::ReplicaSetSpec;
use clustersim_objects::{LabelSelector, Labels, Phase, Shared};

use super::deletion_order::Rule;
use super::*;
use crate::adapter::Adapter;
use crate::testing::World;

fn labels() -> Labels {
    [("app".into(), "web".into())].into_iter().collect()
}

fn world(replicas: u64) -> (World, Key) {
    let mut set = ReplicaSet { meta: Meta::named("default", "web"), ..ReplicaSet::default() };
    set.spec =
        ReplicaSetSpec { replicas: Some(replicas), selector: Shared::new(LabelSelector::of(labels())), ..set.spec };
    set.spec.template.meta.labels = Shared::new(labels());
    let mut world = World::new(vec![Adapter::boxed(ReplicaSetController::new(5, Default::default()))]);
    let key = world.create(Object::ReplicaSet(set)).unwrap().object.key();
    world.run_until_idle();
    (world, key)
}

fn scale(world: &mut World, key: &Key, replicas: u64) {
    world.change(key, |object| match object {
        Object::ReplicaSet(set) => set.spec.replicas = Some(replicas),
        other => panic!("expected a ReplicaSet, found {}", other.key()),
    });
    world.run_until_idle();
}

#[test]
fn pods_are_created_in_batches_of_1_2_4_8() {
    let (world, key) = world(10);
    assert_eq!(world.pods().len(), 10);
    let mut controller = ReplicaSetController::new(5, Default::default());
    let mut cache = Cache::default();
    cache.apply(&key, world.cache.get(&key).cloned(), world.revision);
    let mut out = Requests::default();
    let mut outcome = controller.reconcile(world.now, &key, &cache, &mut out);
    let mut batches = Vec::new();
    while let SyncResult::Await(progress @ ReplicaWait::Creating { .. }) = outcome {
        batches.push(out.sent());
        let results = (0..out.sent()).map(|_| Ok(clustersim_protocol::client::Reply::Done)).collect();
        out = Requests::default();
        outcome = controller.resume(world.now, &key, progress, &Answers { results }, &cache, &mut out);
    }
    assert_eq!(batches, [1, 2, 4, 3]);
    // The cache does not show the new pods. The controller must not create more until it does, or
    // until five minutes have passed.
    let mut again = Requests::default();
    controller.reconcile(world.now, &key, &cache, &mut again);
    assert!(!again.asks.iter().any(|ask| matches!(ask, super::super::SyncAction::Request(Verb::Create { .. }, _))));
}

#[test]
fn scale_down_deletes_unassigned_unready_colocated_and_young_pods_first() {
    let now = Time::from_secs(10_000);
    let pod = |name: &str, node: Option<&str>, ready_since: Option<u64>| {
        let mut pod = Pod { meta: Meta::named("default", name), node: node.map(Into::into), ..Pod::default() };
        pod.meta.uid = name.into();
        pod.meta.creation_timestamp = Some(Time::from_secs(100));
        pod.status.phase = Phase::Running;
        if let Some(since) = ready_since {
            pod.status.conditions.set(Condition::new("Ready", true, "", Time::from_secs(since)));
        }
        (Key::pod("default", name), pod)
    };
    let pods = [
        pod("old", Some("n1"), Some(1_000)),
        pod("young", Some("n2"), Some(9_999)),
        pod("crowded-1", Some("n3"), Some(1_000)),
        pod("crowded-2", Some("n3"), Some(1_001)),
        pod("unready", Some("n4"), None),
        pod("unassigned", None, None),
    ];
    let mut cheap = pod("cheap", Some("n5"), Some(1_000));
    cheap
        .1
        .meta
        .annotations
        .update(|all| drop(all.insert("controller.kubernetes.io/pod-deletion-cost".into(), "-5".into())));
    let all: Vec<(&Key, &Pod)> = pods.iter().chain([&cheap]).map(|(key, pod)| (key, pod)).collect();
    let related: Vec<&Pod> = all.iter().map(|(_, pod)| *pod).collect();
    let order: Vec<&str> = deletion_order::order(&all, &related, now).into_iter().map(Key::name).collect();
    assert_eq!(order, ["unassigned", "unready", "cheap", "crowded-1", "crowded-2", "young", "old"]);
    let get = |name: &str| all.iter().find(|(key, _)| key.name() == name).map(|(_, pod)| *pod).unwrap();
    for (victim, kept, rule) in [
        ("unready", ["crowded-1", "old"], Some(Rule::NotReady)),
        ("crowded-1", ["young", "old"], Some(Rule::Crowded)),
        ("young", ["old", "old"], Some(Rule::ReadyTime)),
        ("old", ["young", "unready"], None),
    ] {
        let kept = kept.map(get);
        assert_eq!(deletion_order::decisive(get(victim), &kept, &related, now), rule, "{victim}");
    }
}

#[test]
fn matching_pods_without_an_owner_are_adopted_and_pods_that_no_longer_match_are_released() {
    let (mut world, key) = world(1);
    let uid = world.cache.get(&key).unwrap().object.meta().uid.clone();
    let mut stray = Pod { meta: Meta::named("default", "stray"), ..Pod::default() };
    stray.meta.labels = Shared::new(labels());
    world.create(Object::Pod(stray)).unwrap();
    world.run_until_idle();
    // There is one pod too many now, so the controller deletes one of the two.
    assert_eq!(world.pods().len(), 1);
    scale(&mut world, &key, 2);
    assert!(world.pods().iter().all(|(_, pod)| pod.meta.controller().is_some_and(|owner| owner.uid == uid)));
    let (first, _) = world.pods()[0].clone();
    world.change_pod(&first, |pod| pod.meta.labels = Shared::default());
    world.run_until_idle();
    assert!(world.cache.pod(&first).unwrap().meta.controller().is_none());
    assert_eq!(world.pods().len(), 3);
}

#[test]
fn a_pod_counts_as_available_after_min_ready_seconds_from_a_whole_second() {
    let (mut world, key) = world(1);
    world.change(&key, |object| match object {
        Object::ReplicaSet(set) => set.spec.min_ready_seconds = 5,
        other => panic!("expected a ReplicaSet, found {}", other.key()),
    });
    world.now = Time::from_millis(1_000_900);
    let (pod, _) = world.pods()[0].clone();
    world.set_ready(&pod, true);
    world.run_until_idle();
    let available = |world: &World| world.cache.replica_set(&key).unwrap().status.available_replicas;
    world.run_until(Time::from_millis(1_004_900));
    assert_eq!(available(&world), 0);
    world.run_until(Time::from_millis(1_007_000));
    assert_eq!(available(&world), 1);
}

#[test]
fn terminating_pods_are_replaced_at_once() {
    let (mut world, _) = world(2);
    for (pod, _) in world.pods() {
        world.change_pod(&pod, |pod| pod.node = Some("node-1".into()));
    }
    let (pod, _) = world.pods()[0].clone();
    let now = world.now;
    world.change_pod(&pod, |pod| pod.meta.deletion_timestamp = Some(now));
    world.run_until_idle();
    assert_eq!(world.pods().len(), 3);
}

#[test]
fn the_status_of_a_large_set_follows_its_pods_and_its_spec() {
    let all = tally::KEPT_FROM as u64 + 10;
    let (mut world, key) = world(all);
    let counts = |world: &mut World, after: u64| {
        world.run_for(Duration::from_secs(after));
        let status = &world.cache.replica_set(&key).expect("the set exists").status;
        [status.replicas, status.ready_replicas, status.available_replicas]
    };
    let pods: Vec<Key> = world.pods().into_iter().map(|(key, _)| key).collect();
    pods[..3].iter().for_each(|pod| world.set_ready(pod, true));
    assert_eq!(counts(&mut world, 60), [all, 3, 3]);

    world.change(&key, |object| match object {
        Object::ReplicaSet(set) => set.spec.min_ready_seconds = 10,
        other => panic!("expected a ReplicaSet, found {}", other.key()),
    });
    assert_eq!(counts(&mut world, 1), [all, 3, 3]);
    world.set_ready(&pods[0], false);
    world.set_ready(&pods[3], true);
    assert_eq!(counts(&mut world, 1), [all, 3, 2]);
    assert_eq!(counts(&mut world, 20), [all, 3, 3]);

    world.change_pod(&pods[1], |pod| pod.meta.labels = Shared::default());
    assert_eq!(counts(&mut world, 1), [all, 2, 2]);
    assert_eq!(world.cache.pod(&pods[1]).expect("the pod stays").meta.controller(), None, "it is released");
    world.change_pod(&pods[1], |pod| pod.meta.labels = Shared::new(labels()));
    assert_eq!(counts(&mut world, 1), [all, 3, 3], "it is adopted again, and a pod that is not ready goes");
}

#[test]
#[should_panic(expected = "but a recount gives")]
fn a_recount_finds_a_missed_deletion() {
    let (mut world, _) = world(tally::KEPT_FROM as u64 + 10);
    let pods = world.pods();
    world.remove_unseen(&pods[0].0);
    world.set_ready(&pods[1].0, true);
    world.run_until_idle();
}
