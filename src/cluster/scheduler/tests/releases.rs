//! Tests the rules in which releases differ. Each test lists its results from 1.34 to 1.38.

use super::*;

fn by_release<T>(result: impl Fn(KubernetesVersion) -> T) -> [T; 5] {
    KubernetesVersion::ALL.map(|(_, release)| result(release))
}

fn explained(release: KubernetesVersion, objects: &[Arc<Object>], pod: &Value) -> CycleExplanation {
    let mut snapshot = Snapshot::from_objects([], [], objects);
    let info = snapshot.pod_info(&object("Pod", pod.clone()));
    explain(&Profile::default_of(release), &info, &snapshot, &mut Seed(1).stream("ties"))
}

fn score(explained: &CycleExplanation, plugin: PluginId, node: &str) -> Option<i64> {
    Some(explained.scores[node][explained.plugins.iter().position(|other| *other == plugin)?])
}

/// A pod on a node, with further fields of its spec.
fn bound(name: &str, cpu: &str, node: &str, more: Value) -> Value {
    let mut pod = with(pod(name, cpu), more);
    pod["spec"]["nodeName"] = json!(node);
    pod
}

fn with(mut pod: Value, more: Value) -> Value {
    for (field, value) in more.as_object().expect("fields of a spec") {
        pod["spec"][field] = value.clone();
    }
    pod
}

fn requesting(cpu: &str, memory: &str) -> Value {
    json!({"containers": [{"name": "c", "image": "app", "resources": {"requests": {"cpu": cpu, "memory": memory}}}]})
}

/// Required anti-affinity with one term by node for each of these values of the label `app`.
fn avoiding(apps: &[&str]) -> Value {
    let term = |app| json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}});
    let terms: Vec<Value> = apps.iter().map(term).collect();
    json!({"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
}

#[test]
fn the_balance_prefers_the_node_that_the_pod_improves() {
    // The pod takes a quarter of the memory. That raises the balance of `a` from 62 to 75, and
    // lowers that of `b` from 100 to 87.
    let busy = object("Pod", bound("busy", "0", "a", requesting("3", "0")));
    let objects = [node("a", "4", "a"), node("b", "4", "a"), busy];
    let incoming = with(pod("p", "0"), requesting("0", "2Gi"));
    let scores = by_release(|release| {
        let explained = explained(release, &objects, &incoming);
        ["a", "b"].map(|node| score(&explained, PluginId::NodeResourcesBalancedAllocation, node).unwrap())
    });
    assert_eq!(scores, [[75, 87], [75, 87], [81, 68], [81, 68], [81, 68]]);
}

#[test]
fn the_balance_of_other_resources_follows_the_same_rule() {
    let mut snapshot = Snapshot::from_objects(&[node("a", "4", "a")], [], []);
    let info = snapshot.pod_info(&object("Pod", with(pod("p", "0"), requesting("0", "2Gi"))));
    let arguments = Arguments { balanced_resources: vec!["memory".into(), "cpu".into()], ..Arguments::default() };
    let scores = by_release(|release| {
        let plugin = plugins::plugin(PluginId::NodeResourcesBalancedAllocation, &arguments, release);
        let score = plugin.pre_score(Cycle { pod: &info, snapshot: &snapshot }, &[]).unwrap();
        score.score(&snapshot.nodes().infos()[0])
    });
    assert_eq!(scores, [87, 87, 68, 68, 68]);
}

#[test]
fn the_detailed_message_names_the_taints_in_every_release() {
    let tainted = |name: &str| {
        let taints = json!([{"key": name, "effect": "NoSchedule"}]);
        object("Node", json!({"metadata": {"name": name}, "spec": {"taints": taints}}))
    };
    let named = "1 node(s) had untolerated taint {gpu: }, 1 node(s) had untolerated taint {spot: }";
    let reasons = |message: &str| message.split(" available: ").nth(1).unwrap().split('.').next().unwrap().to_owned();
    let reported = by_release(|release| {
        let message = explained(release, &[tainted("gpu"), tainted("spot")], &pod("p", "1")).message;
        assert_eq!(reasons(&message.detailed), named);
        reasons(&message.reported)
    });
    let hidden = "2 node(s) had untolerated taint(s)";
    assert_eq!(reported, [named, hidden, hidden, hidden, hidden]);
}

#[test]
fn the_message_of_a_preemption_names_the_node() {
    let objects = [node("a", "1", "a"), object("Pod", bound("low", "1", "a", json!({})))];
    let incoming = with(pod("p", "1"), json!({"priority": 1}));
    let old = "0/1 nodes are available: 1 Insufficient cpu.";
    let new = &format!("{old} preemption: found a potential placement for pod on node a, preempting 1 victims");
    let messages = by_release(|release| explained(release, &objects, &incoming).message.reported.to_string());
    assert_eq!(messages, [old, old, old, new, new]);
}

#[test]
fn excluded_nodes_also_name_the_plugin_that_rejected_the_nominated_node() {
    let objects = [node("a", "1", "a"), node("b", "4", "a")];
    let mut incoming = with(pod("p", "2"), json!({"nodeName": "a"}));
    incoming["status"] = json!({"nominatedNodeName": "a"});
    let reasons = by_release(|release| explained(release, &objects, &incoming).rejected["b"].reasons[0].to_string());
    let old = "node(s) didn't match the requested node name";
    let new = "node(s) didn't satisfy plugin(s) [NodeName NodeResourcesFit]";
    assert_eq!(reasons, [old, old, old, new, new]);
}

#[test]
fn image_volumes_count_for_the_locality_of_images() {
    let mut with_model = node("a", "4", "a").as_node().unwrap().clone();
    with_model.status.images =
        serde_json::from_value(json!([{"names": ["model:1"], "sizeBytes": 2000 << 20}])).unwrap();
    let objects = [Arc::new(with_model.into()), node("b", "4", "a")];
    let incoming = with(pod("p", "1"), json!({"volumes": [{"name": "v", "image": {"reference": "model:1"}}]}));
    let scores = by_release(|release| score(&explained(release, &objects, &incoming), PluginId::ImageLocality, "a"));
    // The image counts half, since half of the nodes have it.
    assert_eq!(scores, [0, 0, 100, 49, 49].map(Some));
}

#[test]
fn a_negative_namespace_selector_skips_the_namespaces_that_it_excludes() {
    let namespace = object("Namespace", json!({"metadata": {"name": "default", "labels": {"team": "a"}}}));
    let objects = [node("a", "4", "a"), namespace, object("Pod", bound("other", "1", "a", json!({})))];
    let mut incoming = with(pod("p", "1"), avoiding(&["web"]));
    let terms = &mut incoming["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    terms[0]["namespaceSelector"] =
        json!({"matchExpressions": [{"key": "team", "operator": "NotIn", "values": ["a"]}]});
    assert_eq!(by_release(|release| explained(release, &objects, &incoming).feasible), [0, 0, 0, 1, 1]);
}

#[test]
fn an_empty_spread_selector_counts_all_pods() {
    let objects = [node("a", "4", "a"), node("b", "4", "b"), object("Pod", bound("other", "1", "a", json!({})))];
    let constraint = json!({"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "labelSelector": {},
        "whenUnsatisfiable": "DoNotSchedule"});
    let incoming = with(pod("p", "1"), json!({"topologySpreadConstraints": [constraint]}));
    assert_eq!(by_release(|release| explained(release, &objects, &incoming).feasible), [2, 2, 2, 2, 1]);
}

fn budget(name: &str, selector: Value, allowed: u32) -> Arc<Object> {
    let metadata = json!({"name": name, "namespace": "default"});
    let status = json!({"disruptionsAllowed": allowed});
    object("PodDisruptionBudget", json!({"metadata": metadata, "spec": {"selector": selector}, "status": status}))
}

/// How many victims violate a budget if a pod needs the whole node.
fn violations(objects: &[Arc<Object>]) -> [usize; 5] {
    let incoming = with(pod("p", "2"), json!({"priority": 10}));
    by_release(|release| explained(release, objects, &incoming).preemption.unwrap().candidates[0].violations)
}

#[test]
fn a_budget_with_an_empty_selector_covers_all_victims() {
    let mut unlabelled = bound("unlabelled", "1", "a", json!({}));
    unlabelled["metadata"]["labels"] = json!({});
    let labelled = object("Pod", bound("labelled", "1", "a", json!({})));
    let objects = [node("a", "2", "a"), labelled, object("Pod", unlabelled), budget("all", json!({}), 0)];
    assert_eq!(violations(&objects), [0, 0, 0, 0, 2]);
}

#[test]
fn a_victim_counts_only_up_to_the_first_budget_that_it_violates() {
    let mut first = bound("first", "1", "a", json!({"priority": 1}));
    first["metadata"]["labels"]["role"] = json!("leader");
    let objects = [
        node("a", "2", "a"),
        object("Pod", first),
        object("Pod", bound("second", "1", "a", json!({}))),
        budget("leader", json!({"matchLabels": {"role": "leader"}}), 0),
        budget("web", json!({"matchLabels": {"app": "web"}}), 1),
    ];
    assert_eq!(violations(&objects), [2, 2, 2, 1, 1]);
}

#[test]
fn more_removed_pods_wake_a_pod_that_anti_affinity_has_rejected() {
    let wakes = |waiting: Value, removed: Value| {
        let mut snapshot = Snapshot::default();
        let waiting = snapshot.pod_info(&object("Pod", with(pod("waiting", "1"), waiting)));
        let removed = snapshot.pod_info(&object("Pod", bound("removed", "1", "a", removed)));
        by_release(|release| {
            let plugin = plugins::plugin(PluginId::InterPodAffinity, &Arguments::default(), release);
            plugin.hint(&ClusterEvent::PodRemoved(&removed), Cycle { pod: &waiting, snapshot: &snapshot })
        })
    };
    assert_eq!(wakes(avoiding(&["web"]), json!({})), [true; 5]);
    assert_eq!(wakes(avoiding(&["db"]), json!({})), [false; 5]);
    assert_eq!(wakes(json!({}), avoiding(&["web"])), [false, false, true, true, true]);
    assert_eq!(wakes(avoiding(&["web", "db"]), json!({})), [false, false, false, true, true]);
    assert_eq!(wakes(json!({}), avoiding(&["web", "db"])), [false, false, false, true, true]);
}

#[test]
fn new_labels_wake_a_pod_that_pod_affinity_has_rejected() {
    let wakes = by_release(|release| {
        let mut snapshot = Snapshot::default();
        let backoff = Duration::from_secs(1);
        let delays = Delays { initial_backoff: backoff, max_backoff: backoff, pop_from_backoff: true };
        let mut queue = SchedulingQueue::new(delays, Time::ZERO);
        let mut waiting = pod("waiting", "1");
        queue.add(Time::ZERO, snapshot.pod_info(&object("Pod", waiting.clone())), Cause::NONE);
        let mut rejected_by = PluginSet::default();
        rejected_by.insert(PluginId::InterPodAffinity);
        let queued = queue.pop().unwrap();
        queue.unschedulable(Time::ZERO, queued, rejected_by);
        waiting["metadata"]["labels"]["app"] = json!("db");
        queue.update(Time::from_secs(20), snapshot.pod_info(&object("Pod", waiting)), Cause::NONE, release);
        queue.pop().is_some()
    });
    assert_eq!(wakes, [false, false, true, true, true]);
}

#[test]
fn a_recorded_case_must_name_a_known_release() {
    let compare = |release: Value| oracle::compare(&json!({"format": oracle::FORMAT, "release": release})).err();
    assert_eq!([compare(json!("1.37")), compare(Value::Null)], [None, None]);
    let expected = r#"(expected one of: "1.34", "1.35", "1.36", "1.37", "1.38")"#;
    assert_eq!(compare(json!("1.2")), Some(format!("release: there is no release \"1.2\" {expected}")));
    assert!(compare(json!(1.37)).is_some());
}
