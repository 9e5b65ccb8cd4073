use clustersim_objects::{Condition, Conditions, ContainerState, ContainerStatus, Labels, Phase, Quantity, Resource};
use clustersim_protocol::wire::usage::{Level, Usage};
use serde_json::json;

use super::metrics::WorkloadUsage;
use super::*;
use crate::adapter::Adapter;
use crate::replicaset::ReplicaSetController;
use crate::testing::World;

const MINUTE: Duration = Duration::from_secs(60);

/// A cluster with one node, a ReplicaSet `web` of two pods that request one core each, and an
/// autoscaler with a target of 50 %.
fn world(cpu: Option<Level>, longest_sleep: u64) -> World {
    let usage = WorkloadUsage { default: Usage { cpu, ..Usage::default() }, ..WorkloadUsage::default() };
    let sources = MetricSources { usage: [("web".into(), usage)].into(), ..MetricSources::default() };
    let controller = AutoscalerController {
        longest_sleep,
        ..AutoscalerController::new(Arc::new(sources), KubernetesVersion::default())
    };
    let mut world =
        World::new(vec![Adapter::boxed(ReplicaSetController::new(5, Default::default())), Adapter::boxed(controller)]);
    let labels: Labels = [("app".into(), "web".into())].into();
    let container = json!({ "name": "main", "image": "web:1", "resources": { "requests": { "cpu": "1" } } });
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
    let objects = [
        (
            Kind::Node,
            json!({
                "metadata": { "name": "n1" },
                "status": { "conditions": [{ "type": "Ready", "status": "True" }] }
            }),
        ),
        (
            Kind::ReplicaSet,
            json!({
                "metadata": { "name": "web", "namespace": "default" },
                "spec": { "replicas": 2, "selector": { "matchLabels": labels }, "template": template }
            }),
        ),
        (
            Kind::HorizontalPodAutoscaler,
            json!({
                "metadata": { "name": "web", "namespace": "default" },
                "spec": {
                    "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web" },
                    "maxReplicas": 5, "targetCPUUtilizationPercentage": 50
                }
            }),
        ),
    ];
    for (kind, json) in objects {
        let mut object = Object::from_json_as(kind, json).expect("the manifest is valid");
        object.set_defaults();
        world.create(object).expect("the object is new");
    }
    world
}

/// Runs the cluster. New pods run and are ready within a second.
fn advance(world: &mut World, span: Duration) {
    let end = world.now + span;
    while world.now < end {
        world.run_for(Duration::from_secs(1));
        let now = world.now;
        for (key, _) in world.pods().into_iter().filter(|(_, pod)| pod.node.is_none()) {
            world.change_pod(&key, |pod| {
                pod.node = Some("n1".into());
                pod.status.phase = Phase::Running;
                pod.status.start_time = Some(now);
                pod.status.conditions.set(Condition::new("Ready", true, "", now));
                let state = ContainerState::Running { started_at: now };
                let status = ContainerStatus { name: "main".into(), state, ..ContainerStatus::default() };
                pod.status.container_statuses = vec![status];
            });
        }
    }
}

/// The sizes that the autoscaler has written, with their times.
fn sizes(world: &World) -> Vec<(Time, u64)> {
    let size = |(at, verb): &(Time, Verb)| match verb {
        Verb::Update { object, part: Part::Scale, .. } => Some((*at, object.workload()?.replicas)),
        _ => None,
    };
    world.requests.iter().filter_map(size).collect()
}

fn reads(world: &World) -> usize {
    world.requests.iter().filter(|(_, verb)| matches!(verb, Verb::Get { .. })).count()
}

#[test]
fn an_autoscaler_that_sleeps_does_the_same_as_one_that_polls() {
    // 550m are beyond the tolerance. They are reached after 25 minutes.
    let leak = || Some(Level::Leak { from: 300_000_000, growth: 10_000_000, per: MINUTE });
    let (mut polling, mut sleeping) = (world(leak(), 1), world(leak(), LONGEST_SLEEP));
    for world in [&mut polling, &mut sleeping] {
        advance(world, MINUTE * 45);
    }
    assert!(!sizes(&polling).is_empty());
    assert_eq!(sizes(&sleeping), sizes(&polling));
    let mut idle = world(Some(Level::Constant(500_000_000)), LONGEST_SLEEP);
    advance(&mut idle, MINUTE * 120);
    assert_eq!(sizes(&idle), []);
    assert!(reads(&idle) < 30, "{} syncs in two hours without a change", reads(&idle));
}

#[test]
fn a_busy_workload_grows_to_the_limit_and_a_quiet_one_shrinks_after_five_minutes() {
    let mut busy = world(Some(Level::Constant(900_000_000)), LONGEST_SLEEP);
    advance(&mut busy, MINUTE * 3);
    assert_eq!(sizes(&busy).last().map(|(_, size)| *size), Some(5));
    let mut quiet = world(Some(Level::Constant(100_000_000)), LONGEST_SLEEP);
    let begun = quiet.now;
    advance(&mut quiet, MINUTE * 8);
    let sizes = sizes(&quiet);
    assert_eq!(sizes.iter().map(|(_, size)| *size).collect::<Vec<_>>(), [1]);
    let waited = sizes[0].0.since(begun);
    assert!(waited >= MINUTE * 5 && waited <= MINUTE * 6, "{waited}");
}

#[test]
fn an_autoscaler_can_have_a_smaller_tolerance() {
    let key = Key::new(Kind::HorizontalPodAutoscaler, "default", "web");
    let sizes_with = |behavior: serde_json::Value| {
        // 54 % of the request, with a target of 50 %.
        let mut world = world(Some(Level::Constant(540_000_000)), LONGEST_SLEEP);
        world.change(&key, |object| match object {
            Object::HorizontalPodAutoscaler(autoscaler) => {
                autoscaler.spec.behavior = Some(serde_json::from_value(behavior).expect("the behavior is valid"));
                autoscaler.set_defaults();
            }
            other => panic!("expected an autoscaler, found {}", other.key()),
        });
        advance(&mut world, MINUTE * 2);
        sizes(&world).first().map(|(_, size)| *size)
    };
    assert_eq!(sizes_with(json!({})), None);
    assert_eq!(sizes_with(json!({ "scaleUp": { "tolerance": "0.05" } })), Some(3));
}

#[test]
fn a_container_uses_no_more_cpu_than_its_limit() {
    let mut world = world(Some(Level::Constant(900_000_000)), LONGEST_SLEEP);
    world.change(&Key::new(Kind::ReplicaSet, "default", "web"), |object| {
        let template = object.template_mut().expect("a ReplicaSet has a template");
        let limit = Quantity::from_milli(500);
        template.spec.update(|spec| {
            spec.containers[0].resources.limits.insert("cpu".into(), limit);
        });
    });
    advance(&mut world, MINUTE * 5);
    assert_eq!(sizes(&world), []);
}

#[test]
fn without_a_stated_usage_there_are_no_metrics_and_the_size_stays() {
    let mut world = world(None, LONGEST_SLEEP);
    advance(&mut world, MINUTE * 10);
    assert_eq!(sizes(&world), []);
    let key = Key::new(Kind::HorizontalPodAutoscaler, "default", "web");
    let status = &autoscaler(world.cache.get(&key).expect("the autoscaler exists")).status;
    let active = status.conditions.get("ScalingActive").expect("the condition is set");
    assert_eq!(&*active.reason, "FailedGetResourceMetric");
    assert_eq!(
        &*active.message,
        "the HPA was unable to compute the replica count: failed to get cpu utilization: unable to get metrics for \
         resource cpu: unable to fetch metrics from resource metrics API: the server could not find the requested \
         resource (get pods.metrics.k8s.io)"
    );
}
