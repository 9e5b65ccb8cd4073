use clustersim_base::Stream;
use clustersim_base::random::Seed;
use clustersim_objects::{Condition, Conditions, Phase, Pod, Resource, Taint};
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

use super::decision::limits;
use super::eligibility::{eligibility, tolerations};
use super::roster::DaemonSetDecision;
use super::*;
use crate::adapter::Adapter;
use crate::testing::World;

const NOW: Time = Time::from_secs(1_000);

/// A DaemonSet with these fields of the template's spec, and this rolling update.
fn set(pod: &Value, rolling: &Value) -> DaemonSet {
    let mut spec = json!({"containers": [{"name": "agent", "image": "agent:1"}]});
    for (name, value) in pod.as_object().into_iter().flatten() {
        spec[name] = value.clone();
    }
    let object = json!({"metadata": {"name": "agent", "namespace": "default", "uid": "set"}, "spec": {
        "selector": {"matchLabels": {"app": "agent"}},
        "template": {"metadata": {"labels": {"app": "agent"}}, "spec": spec},
        "updateStrategy": {"type": "RollingUpdate", "rollingUpdate": rolling},
    }});
    let mut set: DaemonSet = serde_json::from_value(object).expect("the fields are those of a DaemonSet");
    set.set_defaults();
    set
}

fn node(name: &str, labels: &Value, taints: &Value) -> Node {
    let object = json!({"metadata": {"name": name, "labels": labels}, "spec": {"taints": taints}});
    serde_json::from_value(object).expect("the fields are those of a Node")
}

fn nodes(count: u64) -> Vec<Node> {
    (0..count).map(|number| node(&format!("node-{number}"), &json!({}), &json!([]))).collect()
}

fn count(case: &Value, name: &str) -> u64 {
    case[name].as_u64().unwrap_or_else(|| panic!("a case has no {name}"))
}

fn set_ready(pod: &mut Pod) {
    pod.status.phase = Phase::Running;
    pod.status.conditions.set(Condition::new("Ready", true, "", NOW));
}

/// A DaemonSet whose creations and deletions succeed at once.
struct Model {
    set: DaemonSet,
    nodes: Vec<Node>,
    pods: Vec<Pod>,
    created: usize,
}

impl Model {
    fn new(set: DaemonSet, nodes: Vec<Node>) -> Model {
        Model { set, nodes, pods: Vec::new(), created: 0 }
    }

    /// One sync with both stages. Returns the numbers of created and deleted pods.
    fn sync(&mut self) -> (usize, usize) {
        let revision = history::new(&owner(&self.set), 1);
        let (mut created, mut deleted) = (0, 0);
        for stage in [DaemonSetStage::Place, DaemonSetStage::Update] {
            let pods: Vec<Arc<Object>> = self.pods.iter().map(|pod| Arc::new(pod.clone().into())).collect();
            let (hash, mut roster) = (hash_of(&revision), NodeRoster::new(&self.set, &self.nodes, &pods));
            roster.refresh(&self.set, hash, NOW);
            let DaemonSetDecision { creations, deletions, .. } = match stage {
                DaemonSetStage::Place => roster.place(&self.set, &FailedDaemonPods::default(), NOW),
                DaemonSetStage::Update => roster.update(&self.set),
            };
            let new: Vec<Pod> = creations.iter().map(|node| eligibility::new_pod(&self.set, node, hash)).collect();
            self.pods.retain(|pod| !deletions.contains(&pod.meta.name));
            (created, deleted) = (created + new.len(), deleted + deletions.len());
            for mut pod in new {
                self.created += 1;
                pod.meta.name = format!("agent-{}", self.created).into();
                self.pods.push(pod);
            }
        }
        (created, deleted)
    }
}

#[test]
fn upstream_cases() {
    check(
        "daemonset",
        &[
            ("rollout", check_rollout),
            ("limits", check_limits),
            ("should-run", check_should_run),
            ("taints", check_taints),
            ("existing", check_existing),
        ],
    );
}

fn expect_changes((created, deleted): (usize, usize), want: &Value) -> Result<(), String> {
    expect("create", created, want["create"].clone())?;
    if want["delete"].is_null() { Ok(()) } else { expect("delete", deleted, want["delete"].clone()) }
}

fn check_rollout(case: &Value) -> Result<(), String> {
    let mut model = Model::new(set(&json!({}), &case["update"]), nodes(count(case, "nodes")));
    model.sync();
    if case["oldPodsReady"] == true {
        model.pods.iter_mut().for_each(set_ready);
    }
    if case["newTemplate"] == true {
        model.set.spec.template.spec.update(|spec| spec.containers[0].image = "agent:2".into());
    }
    for (number, step) in case["want"]["syncs"].as_array().expect("a case has steps").iter().enumerate() {
        match step["do"].as_str() {
            None => expect_changes(model.sync(), step).map_err(|error| format!("step {number}: {error}"))?,
            Some("all-ready") => model.pods.iter_mut().for_each(set_ready),
            Some(other) => return Err(format!("the step {other} is not known")),
        }
    }
    Ok(())
}

fn check_limits(case: &Value) -> Result<(), String> {
    let (surge, unavailable) = limits(&set(&json!({}), &case["update"]), count(case, "nodes"));
    expect("maxSurge", surge, case["want"]["maxSurge"].clone())?;
    expect("maxUnavailable", unavailable, case["want"]["maxUnavailable"].clone())
}

fn check_should_run(case: &Value) -> Result<(), String> {
    let given = &case["pod"];
    let mut pod = json!({"nodeSelector": given["nodeSelector"].as_object().cloned().unwrap_or_default()});
    if !given["nodeName"].is_null() {
        pod["nodeName"] = given["nodeName"].clone();
    }
    if let Some(expressions) = given["requiredNodeAffinity"].as_array() {
        let requirement = |one: &Value| json!({"key": one[0], "operator": one[1], "values": one[2]});
        let expressions: Vec<Value> = expressions.iter().map(requirement).collect();
        pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
            json!({"nodeSelectorTerms": [{"matchExpressions": expressions}]});
    }
    let name = case["node"]["name"].as_str().expect("a node has a name");
    let node = node(name, &case["node"]["labels"], &json!([]));
    let set = set(&pod, &json!({}));
    let spec = &set.spec.template.spec;
    let found = eligibility(spec, &tolerations(spec), &node);
    expect("run", found == Eligibility::Runs, case["want"]["run"].clone())?;
    expect("keep", found != Eligibility::Never, case["want"]["keep"].clone())
}

fn check_taints(case: &Value) -> Result<(), String> {
    let set = set(&json!({"tolerations": case["tolerations"]}), &json!({}));
    expect_changes(Model::new(set, vec![node("node", &json!({}), &case["taints"])]).sync(), &case["want"])
}

fn check_existing(case: &Value) -> Result<(), String> {
    let mut nodes = nodes(count(case, "nodes"));
    let mut selector = json!({});
    if let Some(matching) = case["nodesMatchingSelector"].as_u64() {
        selector = json!({"nodeSelector": {"type": "production"}});
        for node in &mut nodes[..matching as usize] {
            node.meta.labels.update(|labels| drop(labels.insert("type".into(), "production".into())));
        }
    }
    let mut model = Model::new(set(&selector, &json!({})), nodes);
    if case["deleting"] == true {
        model.set.meta.deletion_timestamp = Some(NOW);
    }
    let hash = history::new(&owner(&model.set), 1).meta.label(REVISION_LABEL).expect("a revision has a hash").clone();
    // Pods with other labels don't belong to the DaemonSet.
    for group in case["pods"].as_array().into_iter().flatten().filter(|group| group["matches"] != false) {
        let node = format!("node-{}", count(group, "node")).into();
        for number in 0..count(group, "count") {
            let mut pod = eligibility::new_pod(&model.set, &node, &hash);
            pod.meta.name = format!("{node}-{number}").into();
            pod.meta.deletion_timestamp = (group["terminating"] == true).then_some(NOW);
            model.pods.push(pod);
        }
    }
    expect_changes(model.sync(), &case["want"])
}

fn world(count: u64) -> (World, Key) {
    let mut world = World::new(vec![Adapter::boxed(DaemonSetController::default())]);
    for node in nodes(count) {
        world.create(node.into()).expect("the names of the nodes differ");
    }
    let key = world.create(set(&json!({}), &json!({})).into()).expect("there is only one DaemonSet").key;
    world.run_until_idle();
    (world, key)
}

/// The nodes that the pods were created for.
fn targets(world: &World) -> Vec<String> {
    let mut all: Vec<String> =
        world.pods().iter().filter_map(|(_, pod)| Some(eligibility::target(pod)?.to_string())).collect();
    all.sort();
    all
}

#[test]
fn a_node_gets_a_pod_when_it_joins_and_its_taint_is_gone() {
    let (mut world, key) = world(2);
    assert_eq!(targets(&world), ["node-0", "node-1"]);
    let taint = json!([{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]);
    let new = world.create(node("node-9", &json!({}), &taint).into()).expect("the node is new").key;
    world.run_until_idle();
    assert_eq!(world.pods().len(), 2);
    world.change(&new, |object| match object {
        Object::Node(node) => node.spec.taints = Vec::<Taint>::new(),
        other => panic!("expected a Node, found {}", other.key()),
    });
    world.run_until_idle();
    assert_eq!(targets(&world), ["node-0", "node-1", "node-9"]);
    let set = world.cache.get(&key).expect("the DaemonSet exists").object.clone();
    let status = &set.as_daemon_set().expect("the key is that of a DaemonSet").status;
    assert_eq!((status.desired_number_scheduled, status.current_number_scheduled, status.number_ready), (3, 3, 0));
}

#[test]
fn failed_pods_are_replaced_with_a_growing_delay() {
    let (mut world, _) = world(1);
    let mut created = Vec::new();
    for _ in 0..4 {
        let (pod, _) = world.pods()[0].clone();
        let failed = world.now;
        world.change_pod(&pod, |pod| pod.status.phase = Phase::Failed);
        world.run_until_idle();
        while world.cache.get(&pod).is_some() {
            world.run_for(Duration::from_millis(100));
        }
        world.run_until_idle();
        created.push((world.now - failed).as_secs());
    }
    assert_eq!(created, [0, 1, 2, 4]);
}

#[test]
fn a_surge_creates_no_pod_on_a_node_that_only_keeps_its_pod() {
    let mut model = Model::new(set(&json!({}), &json!({"maxSurge": 1, "maxUnavailable": 0})), nodes(2));
    model.sync();
    model.pods.iter_mut().for_each(set_ready);
    model.nodes[0] = node("node-0", &json!({}), &json!([{"key": "dedicated", "effect": "NoSchedule"}]));
    model.set.spec.template.spec.update(|spec| spec.containers[0].image = "agent:2".into());
    assert_eq!(model.sync(), (1, 1), "one of two available pods is enough");
    let nodes: Vec<_> = model.pods.iter().filter_map(eligibility::target).collect();
    assert_eq!(nodes, ["node-1", "node-1"].map(Name::new).each_ref());
}

/// Each sync also asserts that the kept roster equals a new one.
#[test]
fn after_random_changes_each_eligible_node_has_one_updated_pod() {
    for seed in 0..12 {
        let (mut world, key) = world(6);
        let mut random = Seed(seed).stream("changes");
        for _ in 0..60 {
            change_at_random(&mut world, &key, &mut random);
            if random.index(2) == 0 {
                world.run_for(Duration::from_millis(random.index(4_000) as u64));
            }
        }
        let owned = |world: &World| world.pods().into_iter().filter(|(_, pod)| pod.meta.controller().is_some());
        for _ in 0..20 {
            for (key, pod) in owned(&world) {
                // Stands in for the kubelets and the garbage collector of pods.
                let has_node = eligibility::target(&pod).is_some_and(|node| world.cache.node(node).is_some());
                if pod.meta.is_deleting() || !has_node {
                    world.store(&key, None);
                } else if pod.status.phase != Phase::Failed && !pod.is_ready() {
                    world.set_ready(&key, true);
                }
            }
            for key in world.cache.list(Kind::Node).map(|(key, _)| key.clone()).collect::<Vec<_>>() {
                world.change(&key, |object| *object = node(key.name(), &json!({}), &json!([])).into());
            }
            world.change(&key, |object| object.meta_mut().generation += 1);
            world.run_for(Duration::from_secs(60));
        }
        let nodes = world.cache.count(Kind::Node) as u64;
        let status = &daemon_set(world.cache.get(&key).expect("the DaemonSet exists")).status;
        let found = [owned(&world).count() as u64, status.updated_number_scheduled, status.number_available];
        assert_eq!(found, [nodes; 3], "seed {seed}");
    }
}

fn change_at_random(world: &mut World, key: &Key, random: &mut Stream) {
    let effect = ["NoSchedule", "NoExecute"][random.index(2)];
    let taints = if random.index(3) == 0 { json!([{"key": "dedicated", "effect": effect}]) } else { json!([]) };
    let node = Object::from(node(&format!("node-{}", random.index(8)), &json!({}), &taints));
    let (pods, now) = (world.pods(), world.now);
    let pod = pods.get(random.index(pods.len().max(1))).map(|(pod, _)| pod);
    match (random.index(12), pod) {
        (0, _) => drop(world.store(&node.key(), None)),
        (1, _) => {
            let rolling = [json!({}), json!({"maxSurge": "30%", "maxUnavailable": 0})];
            let containers = json!({"containers": [{"name": "agent", "image": format!("agent:{}", random.index(3))}]});
            let mut spec = set(&containers, &rolling[random.index(2)]).spec;
            spec.min_ready_seconds = 3 * random.index(2) as u64;
            let old = daemon_set(world.cache.get(key).expect("the DaemonSet exists"));
            world.store(key, Some(DaemonSet { spec, ..old.clone() }.into()));
        }
        (2 | 3, _) | (_, None) => drop(world.store(&node.key(), Some(node))),
        (4, Some(pod)) => drop(world.store(pod, None)),
        (5, Some(pod)) => world.change_pod(pod, |pod| pod.status.phase = Phase::Failed),
        (6, Some(pod)) => world.change_pod(pod, |pod| pod.meta.deletion_timestamp = Some(now)),
        (7, Some(pod)) => world.change_pod(pod, |pod| pod.meta.labels.update(|labels| drop(labels.remove("app")))),
        (8, Some(pod)) => world.change_pod(pod, |pod| pod.node = eligibility::target(pod).cloned()),
        (draw, Some(pod)) => world.set_ready(pod, draw > 9),
    }
}

#[test]
#[should_panic(expected = "but a recount gives")]
fn a_recount_finds_a_missed_deletion() {
    let (mut world, _) = world(2);
    let pods = world.pods();
    world.remove_unseen(&pods[0].0);
    world.set_ready(&pods[1].0, true);
    world.run_until_idle();
}

#[test]
fn a_node_needs_a_sync_only_for_a_missing_surplus_or_misscheduled_pod() {
    let mut set = set(&json!({}), &json!({}));
    let all = [Eligibility::Runs, Eligibility::Keeps, Eligibility::Never];
    assert_eq!(all.map(|it| needs_sync(&set, it, false)), [true, false, false]);
    assert_eq!(all.map(|it| needs_sync(&set, it, true)), [false, false, true]);
    set.status.number_misscheduled = 1;
    assert_eq!(all.map(|it| needs_sync(&set, it, true)), [true; 3]);
}
