//! What happens to the pods of a node because of the node itself.

use std::collections::BTreeMap;

use clustersim_protocol::wire::usage::{Level, Usage};

use super::*;

/// A node with 1 GiB of memory.
fn small_node() -> NodeShape {
    let mut shape = shape();
    for list in [&mut shape.capacity, &mut shape.allocatable] {
        list.update(|list| _ = list.insert("memory".into(), Quantity::from_bytes(1 << 30)));
    }
    shape
}

/// A container that uses 8 MiB more every second.
fn leaks() -> Behaviour {
    let memory = Some(Level::Leak { from: 0, growth: 8 << 20, per: Duration::from_secs(1) });
    Behaviour { usage: Usage { memory, ..Usage::default() }, ..Behaviour::default() }
}

#[test]
fn a_leaking_pod_is_evicted_and_the_node_is_under_pressure_for_five_minutes() {
    let mut world = World::with(leaks(), Config::default(), small_node());
    world.put(web(|_| {}));
    // Less than 100 MiB are left 115.6 s after the start at 0.4 s. Passes come every 10 s.
    world.run(Time::from_secs(115));
    assert_eq!(world.pod("web").status.phase, Phase::Running);
    world.run(Time::from_secs(140));
    let status = &world.pod("web").status;
    assert_eq!((status.phase, &*status.reason), (Phase::Failed, "Evicted"), "{:?}", world.log);
    assert!(status.message.starts_with("The node was low on resource: memory. Threshold quantity: 100Mi, available: "));
    assert!(status.message.contains("Container app was using "), "{}", status.message);
    assert_eq!(status.conditions.get("DisruptionTarget").map(|target| &*target.reason), Some("TerminationByKubelet"));
    let is_under_pressure = |world: &World| {
        let node = world.objects[&Key::node("worker-1")].object.as_node().expect("a node").clone();
        node.status.conditions.is_true("MemoryPressure")
    };
    assert!(is_under_pressure(&world));
    world.run(Time::from_secs(400));
    assert!(is_under_pressure(&world));
    world.run(Time::from_secs(450));
    assert!(!is_under_pressure(&world));
    let steps = world.steps;
    world.run(Time::from_secs(550));
    assert!(world.steps - steps <= 40, "the eviction loop sleeps again");
}

#[test]
fn a_pod_that_fills_the_disk_is_evicted_at_its_limit_or_when_a_tenth_is_left() {
    let storage = Some(Level::Leak { from: 0, growth: 1 << 30, per: Duration::from_secs(1) });
    let writes = || Behaviour { usage: Usage { storage: storage.clone(), ..Usage::default() }, ..Behaviour::default() };
    let disk = |list: &mut BTreeMap<Name, Quantity>, gigabytes: i64| {
        list.insert("ephemeral-storage".into(), Quantity::from_bytes(gigabytes << 30));
    };
    let mut shape = shape();
    shape.capacity.update(|list| disk(list, 100));
    let evicted = |limit: Option<i64>| {
        let mut world = World::with(writes(), Config::default(), shape.clone());
        world.put(web(|spec| {
            limit.into_iter().for_each(|limit| disk(&mut spec.containers[0].resources.limits, limit));
        }));
        world.run(Time::from_secs(125));
        let status = world.pod("web").status.clone();
        assert_eq!((status.phase, &*status.reason), (Phase::Failed, "Evicted"), "{:?}", world.log);
        let node = world.objects[&Key::node("worker-1")].object.as_node().expect("a node").clone();
        (status.message.to_string(), node.status.conditions.is_true("DiskPressure"))
    };
    let (message, is_under_pressure) = evicted(None);
    assert!(message.starts_with("The node was low on resource: ephemeral-storage. Threshold quantity: 10Gi, "));
    assert!(is_under_pressure);
    let over_limit = "Pod ephemeral local storage usage exceeds the total limit of containers 5Gi. ".to_owned();
    assert_eq!(evicted(Some(5)), (over_limit, false));
}

#[test]
fn a_container_above_its_memory_limit_is_killed_and_restarted() {
    let mut world = World::with(leaks(), Config::default(), small_node());
    world.put(web(|spec| {
        let limits = BTreeMap::from([("memory".into(), Quantity::from_bytes(400 << 20))]);
        spec.containers[0].resources.limits = limits;
    }));
    world.run(Time::from_secs(55));
    assert_eq!(world.seconds("exited with 137"), [50], "{:?}", world.log);
    let status = &world.pod("web").status.container_statuses[0];
    assert_eq!(status.restart_count, 1);
    let Some(ContainerState::Terminated { reason, exit_code, .. }) = status.last_state.as_deref() else {
        panic!("{status:?}")
    };
    assert_eq!((&**reason, *exit_code), ("OOMKilled", 137));
}

#[test]
fn a_static_pod_runs_on_while_its_mirror_pod_is_deleted_and_comes_back() {
    let Object::Pod(manifest) = web(|_| {}) else { panic!("a pod") };
    let shape = NodeShape { static_pods: vec![Arc::new(manifest)], ..shape() };
    let mut world = World::with(Behaviour::default(), Config::default(), shape);
    world.run(Time::from_secs(5));
    let mirror = world.pod("web-worker-1").clone();
    assert!(mirror.is_ready(), "{:?}", world.log);
    assert_eq!(mirror.meta.controller().map(|owner| owner.name.as_str()), Some("worker-1"));
    world.delete("web-worker-1");
    world.run(Time::from_secs(10));
    let next = world.pod("web-worker-1");
    assert!(next.is_ready() && !next.meta.is_deleting() && next.meta.uid != mirror.meta.uid, "{:?}", world.log);
    world.restart();
    world.run(Time::from_secs(20));
    assert_eq!(world.seconds("container app started").len(), 1, "{:?}", world.log);
    let requests = world.requests;
    world.run(Time::from_secs(60));
    assert!(world.requests - requests <= 6, "only the Lease is renewed");
}

#[test]
fn a_graceful_shutdown_ends_the_pods_and_rejects_new_ones() {
    let shutdown = clustersim_kubelet::shutdown::Settings {
        grace_period: Duration::from_secs(30),
        critical_pods: Duration::from_secs(10),
        by_priority: Vec::new(),
    };
    let mut world = World::with(stubborn(Behaviour::default()), Config { shutdown, ..Config::default() }, shape());
    world.put(web(|_| {}));
    world.run(Time::from_secs(20));
    world.step(Input::Container(Box::new(ContainerEvent::ShuttingDown)));
    world.run(Time::from_secs(21));
    assert_eq!((world.node().0, world.node().1.as_str()), (false, "node is shutting down"));
    world.run(Time::from_secs(50));
    let status = &world.pod("web").status;
    assert_eq!((status.phase, &*status.reason), (Phase::Failed, "Terminated"), "{:?}", world.log);
    assert_eq!(status.conditions.get("DisruptionTarget").map(|target| &*target.reason), Some("TerminationByKubelet"));
    assert_eq!((world.seconds("exited with 137"), world.seconds("the kubelet exits")), (vec![40], vec![40]));
}

#[test]
fn a_critical_pod_preempts_another_one_if_its_requests_do_not_fit() {
    let mut world = World::new(Behaviour::default());
    let requests = |cpu: i64| BTreeMap::from([("cpu".into(), Quantity::from_units(cpu))]);
    world.put(web(|spec| spec.containers[0].resources.requests = requests(3)));
    world.run(Time::from_secs(10));
    let Object::Pod(mut critical) = web(|spec| {
        spec.containers[0].resources.requests = requests(2);
        spec.priority = Some(2_000_000_000);
    }) else {
        panic!("a pod")
    };
    (critical.meta.name, critical.meta.uid) = ("critical".into(), "uid-critical".into());
    world.put(critical.into());
    world.run(Time::from_secs(20));
    let status = &world.pod("web").status;
    assert_eq!((status.phase, &*status.reason), (Phase::Failed, "Preempting"), "{:?}", world.log);
    assert_eq!(world.pod("critical").status.phase, Phase::Running, "{:?}", world.log);
}
