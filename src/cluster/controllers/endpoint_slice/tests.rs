use clustersim_base::random::Seed;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Labels, Meta, Shared};

use super::*;
use crate::adapter::Adapter;
use crate::testing::World;

#[test]
fn slices_have_at_most_100_endpoints_and_follow_readiness() {
    let labels: Labels = [(Name::new("app"), Name::new("web"))].into_iter().collect();
    let mut service = Service { meta: Meta::named("default", "web"), ..Service::default() };
    service.spec.selector = labels.clone();
    let mut world = World::new(vec![Adapter::boxed(EndpointSliceController::new(5))]);
    let service = world.create(Object::Service(service)).unwrap().object.key();
    world.run_until_idle();
    assert_eq!(world.cache.slices_of(&service).count(), 1, "a service without pods has one empty slice");
    for number in 0..250 {
        let mut pod = Pod { meta: Meta::named("default", &format!("web-{number}")), ..Pod::default() };
        pod.meta.labels = Shared::new(labels.clone());
        pod.status.pod_ip = Some(PodIp(number));
        let key = world.create(Object::Pod(pod)).unwrap().object.key();
        world.set_ready(&key, true);
    }
    world.run_for(Duration::from_secs(5));
    let endpoints = |world: &World| {
        let slices = world.cache.slices_of(&service).filter_map(|(_, stored)| stored.object.as_endpoint_slice());
        slices.map(|slice| slice.endpoints.clone()).collect::<Vec<_>>()
    };
    let sizes: Vec<usize> = endpoints(&world).iter().map(Vec::len).collect();
    assert!(
        sizes.iter().all(|size| *size <= 100) && sizes.iter().sum::<usize>() == 250 && sizes.len() == 3,
        "{sizes:?}"
    );
    let requests = world.requests.len();
    world.set_ready(&Key::pod("default", "web-7"), false);
    world.run_for(Duration::from_secs(5));
    let ready = endpoints(&world).iter().flatten().filter(|endpoint| endpoint.conditions.ready).count();
    assert_eq!((ready, world.requests.len() - requests), (249, 1), "only one slice is written");

    let slice = world.cache.slices_of(&service).next().expect("the service has slices").0.clone();
    world.store(&slice, None);
    world.run_for(Duration::from_secs(2));
    assert_eq!(endpoints(&world).iter().flatten().count(), 250, "a slice that another client deletes is replaced");
}

#[test]
fn pods_are_grouped_by_the_numbers_of_the_named_target_ports() {
    let service: Service = serde_json::from_value(serde_json::json!({
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"selector": {"app": "web"}, "ports": [
            {"name": "http", "port": 80, "targetPort": "web"}, {"name": "admin", "port": 81, "targetPort": 9000}]},
    }))
    .expect("a service");
    let pod = |number: u32, port: serde_json::Value| -> Pod {
        let mut pod: Pod = serde_json::from_value(serde_json::json!({
            "metadata": {"name": format!("web-{number}"), "namespace": "default", "uid": format!("{number}"), "labels": {"app": "web"}},
            "spec": {"containers": [{"name": "a", "image": "x", "ports": [port]}]},
        }))
        .expect("a pod");
        pod.status.pod_ip = Some(PodIp(number));
        pod
    };
    let pods = [
        pod(1, serde_json::json!({"name": "web", "containerPort": 8080})),
        pod(2, serde_json::json!({"name": "web", "containerPort": 8081})),
        pod(3, serde_json::json!({"name": "http", "containerPort": 8080})),
        pod(4, serde_json::json!({"name": "web", "containerPort": 8080})),
    ];
    let slices = first_slices(&service, &PodsByLabel::new(pods.iter()), |_| None);
    let ports_and_pods = |object: &Arc<Object>| {
        let slice = object.as_endpoint_slice().expect("an EndpointSlice");
        let ports = slice.rest.get("ports").and_then(serde_json::Value::as_array).expect("a slice has ports");
        let ports: Vec<u64> = ports.iter().filter_map(|port| port["port"].as_u64()).collect();
        let pods: Vec<u32> = slice.endpoints.iter().map(|endpoint| endpoint.addresses[0].0).collect();
        (ports, pods)
    };
    let found: Vec<_> = slices.iter().map(ports_and_pods).collect();
    assert_eq!(found, [(vec![9000], vec![3]), (vec![8080, 9000], vec![1, 4]), (vec![8081, 9000], vec![2])]);
}

/// In the reference, a node without pods changes its zone at each step, so no slice stays settled.
#[test]
fn settled_slices_change_no_write() {
    let simulate = |seed: u64, reads_all: bool| {
        let mut random = Seed(seed).stream("changes");
        let labels: Labels = [(Name::new("app"), Name::new("web"))].into_iter().collect();
        let mut service = Service { meta: Meta::named("default", "web"), ..Service::default() };
        service.spec.selector = labels.clone();
        let mut world = World::new(vec![Adapter::boxed(EndpointSliceController::new(5))]);
        let service = world.create(Object::Service(service)).unwrap().object.key();
        let [used, unused] = ["used", "unused"].map(|name| {
            world.create(Object::Node(Node { meta: Meta::named("", name), ..Node::default() })).unwrap().object.key()
        });
        let set_zone = |world: &mut World, node: &Key, zone: u32| {
            let zone: Labels = [(Name::new(ZONE), Name::from(zone.to_string()))].into_iter().collect();
            world.change(node, |node| node.meta_mut().labels = Shared::new(zone));
        };
        for step in 0..150 {
            let pods: Vec<Key> = world.cache.list(Kind::Pod).map(|(key, _)| key.clone()).collect();
            let slices: Vec<Key> = world.cache.slices_of(&service).map(|(key, _)| key.clone()).collect();
            match if step < 8 { 0 } else { random.below(12) } {
                0 => (0..random.below(90) as u32).for_each(|number| {
                    let meta = Meta::named("default", &format!("web-{step}-{number}"));
                    let mut pod = Pod { meta, node: Some("used".into()), ..Pod::default() };
                    pod.meta.labels = Shared::new(labels.clone());
                    pod.status.pod_ip = Some(PodIp(step * 100 + number));
                    world.create(Object::Pod(pod)).unwrap();
                }),
                1 | 2 => pods.iter().skip(random.index(pods.len())).take(random.index(30)).for_each(|pod| {
                    world.store(pod, None);
                }),
                3 => world.change_pod(&pods[random.index(pods.len())], |pod| pod.meta.labels = Shared::default()),
                4 => set_zone(&mut world, &used, step),
                5 => drop(world.store(&slices[random.index(slices.len())], None)),
                6 => world.change(&slices[random.index(slices.len())], |slice| match slice {
                    Object::EndpointSlice(slice) => slice.endpoints.truncate(7),
                    other => panic!("expected an EndpointSlice, found {}", other.key()),
                }),
                7 => world.change(&service, |service| match service {
                    Object::Service(service) => service.spec.publish_not_ready_addresses ^= true,
                    other => panic!("expected a Service, found {}", other.key()),
                }),
                _ => world.set_ready(&pods[random.index(pods.len())], random.chance(0.7)),
            }
            set_zone(&mut world, &unused, if reads_all { step } else { 0 });
            world.run_for(Duration::from_secs(5));
        }
        assert!(world.cache.slices_of(&service).count() > 2);
        world.requests.iter().map(|request| format!("{request:?}")).collect::<Vec<_>>()
    };
    for seed in 0..3 {
        let (writes, reference) = (simulate(seed, false), simulate(seed, true));
        assert!(writes.len() > 100 && writes == reference, "seed {seed}");
    }
}

#[test]
#[should_panic(expected = "but a recount gives")]
fn a_recount_finds_a_missed_deletion() {
    let labels: Labels = [(Name::new("app"), Name::new("web"))].into_iter().collect();
    let mut service = Service { meta: Meta::named("default", "web"), ..Service::default() };
    service.spec.selector = labels.clone();
    let mut world = World::new(vec![Adapter::boxed(EndpointSliceController::new(5))]);
    world.create(Object::Service(service)).unwrap();
    // The first hundred pods fill a slice, which is settled while the others arrive.
    for number in 0..110 {
        let mut pod = Pod { meta: Meta::named("default", &format!("web-{number}")), ..Pod::default() };
        pod.meta.labels = Shared::new(labels.clone());
        pod.status.pod_ip = Some(PodIp(number));
        world.create(Object::Pod(pod)).unwrap();
        world.run_until_idle();
    }
    world.remove_unseen(&Key::pod("default", "web-0"));
    world.set_ready(&Key::pod("default", "web-109"), true);
    world.run_until_idle();
}
