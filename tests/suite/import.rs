//! `sim import`: an imported cluster that nobody touches stays as it is.

mod damaged;
mod formats;
mod sharing;
mod unused;

use std::collections::BTreeMap;
use std::fs;

use clustersim_base::Duration;
use clustersim_import::{Cluster, Options};
use clustersim_objects::imported::{LAST_APPLIED, REDACTED};
use clustersim_objects::{Key, Kind, Object, Pod};
use clustersim_simulator::engine;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use crate::program::SIM;
use crate::runs::for_each;

const SHOP: &str = "web-shop/dump.yaml.gz";

fn recorded(name: &str, options: &Options) -> Cluster {
    clustersim_import::cluster(&format!("tests/dumps/{name}"), options).unwrap()
}

/// The items of a recorded list.
fn items(name: &str) -> Vec<Value> {
    let packed = fs::read(format!("tests/dumps/{name}")).unwrap();
    let list = clustersim_manifest::parse_quickly(
        std::str::from_utf8(&clustersim_scenario::unpacked(&packed).unwrap()).unwrap(),
    );
    list.unwrap()["items"].as_array().unwrap().clone()
}

fn list(items: &[Value]) -> Value {
    json!({ "apiVersion": "v1", "items": items, "kind": "List" })
}

/// Imports a folder with these files, or the only file. The error is the first one.
fn imported(files: &[(String, impl AsRef<[u8]>)]) -> Result<Cluster, String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let path = folder.path().join(if let [(only, _)] = files { only } else { "" });
    clustersim_import::dumps(&[path.display().to_string()], &Options::default()).map_err(|errors| errors[0].to_string())
}

fn of_text(text: impl ToString) -> Result<Cluster, String> {
    imported(&[("dump".to_owned(), text.to_string())])
}

fn text(cluster: &Cluster) -> &str {
    std::str::from_utf8(&cluster.source.text).unwrap()
}

fn start(cluster: &Cluster, sets: &[String]) -> Run {
    let plan = clustersim_scenario::load(&cluster.source, sets).unwrap().plan;
    Run::new(plan, engine::Options::default())
}

/// All objects at this second of the run.
fn at(run: &mut Run, second: u64) -> BTreeMap<Key, Object> {
    run.run_until(run.plan.start + Duration::from_secs(second));
    assert_eq!(run.engine.recorder.violations, [""; 0]);
    run.engine
        .actors
        .observer()
        .objects()
        .values()
        .map(|stored| (stored.key.clone(), (*stored.object).clone()))
        .collect()
}

fn pods(objects: &BTreeMap<Key, Object>) -> impl Iterator<Item = &Pod> {
    objects.values().filter_map(Object::as_pod)
}

/// Checks that no pod and no budget changes, apart from the Jobs that are due.
fn assert_steady(cluster: &Cluster, seconds: u64) {
    let mut run = start(cluster, &[]);
    let (before, after) = (at(&mut run, 0), at(&mut run, seconds));
    for (key, object) in &before {
        if object.as_pod().is_some_and(Pod::is_active) || key.kind() == Kind::PodDisruptionBudget {
            assert_eq!(after.get(key).map(Object::to_json), Some(object.to_json()), "{key}");
        }
    }
    for (key, object) in after.iter().filter(|(key, _)| key.kind() == Kind::Pod && !before.contains_key(*key)) {
        let owner = object.meta().controller().unwrap().key(key.namespace()).unwrap();
        assert!(owner.kind() == Kind::Job && !before.contains_key(&owner), "{key} is new");
    }
    assert!(!cluster.warnings.concat().contains("budgets allow"), "{:?}", cluster.warnings);
}

#[test]
fn nothing_happens_in_a_cluster_that_nobody_touches() {
    let dumps = [
        ("get-all-yaml.yaml.gz", 45, 12_970),
        ("cluster-info-dump.tar.gz", 18, 2_650),
        ("must-gather.tar.gz", 15, 2_580),
        ("custom-resources.yaml.gz", 7, 3_100),
        (SHOP, 27, 10_800),
    ];
    for_each(&dumps, |(name, count, cpu)| {
        for (mask, seconds) in [(false, 600), (true, 60)] {
            let cluster = recorded(name, &Options { mask, ..Options::default() });
            let objects = at(&mut start(&cluster, &[]), 0);
            let bound = || pods(&objects).filter(|pod| pod.node.is_some() && pod.is_active());
            let requested = bound().filter_map(|pod| pod.spec.requests().get("cpu").map(|cpu| cpu.milli_value()));
            assert_eq!((bound().count(), requested.sum::<i64>()), (*count, *cpu), "{name}");
            assert_steady(&cluster, seconds);
        }
    });
}

#[test]
fn running_pods_stay_whatever_their_commands_say() {
    let mut all = items(SHOP);
    for pod in all.iter_mut().filter(|item| item["kind"] == "Pod") {
        let container = &mut pod["spec"]["containers"][0];
        container["command"] = json!(["sh", "-c", "touch /healthy; sleep 30; rm /healthy; sleep 60"]);
        container["livenessProbe"] = json!({ "exec": { "command": ["cat", "/healthy"] } });
    }
    let options = Options { keep_values: true, ..Options::default() };
    assert_steady(&clustersim_import::bytes("dump", list(&all).to_string().as_bytes(), &options).unwrap(), 300);
}

#[test]
fn pods_keep_node_address_age_and_restarts() {
    let objects = at(&mut start(&recorded(SHOP, &Options::default()), &[]), 30);
    for real in items(SHOP).iter().filter(|item| item["kind"] == "Pod" && item["spec"]["hostNetwork"] != true) {
        let own = objects[&Object::from_json(real.clone()).unwrap().key()].to_json();
        for field in [
            "/metadata/uid",
            "/metadata/creationTimestamp",
            "/spec/nodeName",
            "/status/podIP",
            "/status/containerStatuses/0/restartCount",
            "/status/containerStatuses/0/state/running",
        ] {
            assert_eq!(own.pointer(field), real.pointer(field), "{field}");
        }
    }
}

#[test]
fn unhealthy_things_stay_unhealthy() {
    let cluster = recorded("get-all.json.gz", &Options::default());
    assert!(cluster.warnings.concat().contains("pods on nodes that are not in the dump are left out"));
    let mut run = start(&cluster, &[]);
    let [before, early, late, end] = [0, 200, 210, 600].map(|second| at(&mut run, second));
    let down: Vec<_> = end.values().filter_map(Object::as_node).filter(|node| !node.is_ready()).collect();
    assert_eq!(down.len(), 1);
    let is_lost = |pod: &Pod| pod.node.as_ref() == Some(&down[0].meta.name);
    for pod in pods(&before).filter(|pod| pod.is_active() && !is_lost(pod)) {
        let later = end[&Key::pod(&pod.meta.namespace, &pod.meta.name)].as_pod().unwrap();
        assert_eq!((&later.node, &later.status.container_statuses), (&pod.node, &pod.status.container_statuses));
    }
    // The node has been tainted for 95 of the 300 seconds that pods tolerate.
    let [before, early, late] =
        [before, early, late].map(|objects| pods(&objects).filter(|pod| is_lost(pod) && pod.is_active()).count());
    assert!(early == before && late < before, "{before} {early} {late}");
}

#[test]
fn missing_owners_are_derived_and_restore_their_pods() {
    for kinds in [&["Node", "Pod"][..], &["Node", "Pod", "Deployment"], &["Node", "Pod", "ReplicaSet"]] {
        let mut kept = items(SHOP);
        kept.retain(|item| kinds.iter().any(|kind| item["kind"] == *kind));
        let cluster = of_text(list(&kept)).unwrap();
        assert!(cluster.summary[1].contains("PodDisruptionBudgets"), "{:?}", cluster.summary);
        assert_steady(&cluster, 60);
        let steps = json!([
            { "at": "20s", "drain": "general-a-7xk2p" },
            { "at": "20s", "delete": { "kind": "Pod", "namespace": "data", "name": "db-2" } },
        ]);
        let objects = at(&mut start(&cluster, &[format!("steps={steps}")]), 180);
        assert_eq!(pods(&objects).filter(|pod| pod.is_ready()).count(), 27, "{kinds:?}");
        assert_ne!(
            objects[&Key::pod("data", "orders-queue-0")].as_pod().unwrap().node.as_deref(),
            Some("general-a-7xk2p")
        );
    }
}

#[test]
fn an_old_replica_set_that_differs_only_in_redacted_values_stays_old() {
    let mut all = items(SHOP);
    let is_api = |item: &&Value| {
        item["kind"] == "ReplicaSet" && item["metadata"]["labels"]["app"] == "api" && item["spec"]["replicas"] == 2
    };
    let current = all.iter().find(is_api).unwrap();
    let hash = current["metadata"]["labels"]["pod-template-hash"].as_str().unwrap();
    let mut old: Value = serde_json::from_str(&current.to_string().replace(hash, "old")).unwrap();
    (old["spec"]["replicas"], old["status"], old["metadata"]["uid"]) = (json!(0), json!({}), json!("old"));
    old["metadata"]["creationTimestamp"] = json!("2026-01-01T00:00:00Z");
    old["metadata"]["annotations"] = json!({ "deployment.kubernetes.io/revision": "0" });
    old["spec"]["template"]["spec"]["containers"][0]["env"][0]["value"] = json!("other");
    all.push(old);
    assert_steady(&of_text(list(&all)).unwrap(), 60);
}

#[test]
fn a_cluster_of_2019_keeps_its_ages_and_zones() {
    let old =
        list(&items(SHOP)).to_string().replace("\"2026-", "\"2019-").replace("\"apps/v1\"", "\"extensions/v1beta1\"");
    let cluster =
        of_text(old.replace("topology.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/zone")).unwrap();
    assert_eq!(cluster.summary[0], "5 nodes, 27 running pods, 7 PodDisruptionBudgets, as of 2019-12-17 14:19 UTC");
    let plan = start(&cluster, &[]).plan;
    assert!(
        plan.start.to_rfc3339().starts_with("2047-12-17T14:19")
            && plan.machines.iter().any(|machine| machine.zone == "eu-1c")
    );
    assert_eq!(plan.behaviours["shop/web"].ready_after.mean(), Duration::from_secs(8));
    assert_eq!(plan.behaviours["shop/search"].ready_after.mean(), Duration::from_secs(60));
    assert_steady(&cluster, 60);
}

#[test]
fn confidential_values_are_left_out() {
    let mut all = items(SHOP);
    let applied = json!({ "stringData": { "password": "hunter2" } }).to_string();
    for kind in ["Secret", "ConfigMap"] {
        let meta =
            json!({ "name": "a", "namespace": "shop", "annotations": { LAST_APPLIED: applied, "copy": applied } });
        all.push(json!({ "apiVersion": "v1", "kind": kind, "metadata": meta, "data": { "password": "hunter2" } }));
    }
    for item in &mut all {
        for at in ["/spec/containers/0", "/spec/template/spec/containers/0"] {
            item.pointer_mut(at)
                .into_iter()
                .for_each(|container| container["env"] = json!([{ "name": "A", "value": "hunter2" }]));
        }
    }
    let cluster = of_text(list(&all)).unwrap();
    assert!(!text(&cluster).contains("hunter2"));
    let web = &at(&mut start(&cluster, &[]), 0)[&Key::new(Kind::Deployment, "shop", "web")];
    let applied: Value = serde_json::from_str(web.meta().annotation(LAST_APPLIED).unwrap()).unwrap();
    assert_eq!(applied["spec"]["replicas"], REDACTED);
    assert_eq!(
        applied["spec"]["template"]["spec"]["containers"][0]["name"],
        *web.pod_spec().unwrap().containers[0].name
    );
}

#[test]
fn masking_hides_names_and_always_gives_the_same_run() {
    let [one, other] = [(); 2].map(|()| recorded(SHOP, &Options { mask: true, ..Options::default() }));
    assert!(text(&one) == text(&other));
    for name in ["shop", "checkout", "storefront", "general", "registry.example"] {
        assert!(!text(&one).contains(name), "{name}");
    }
    assert!(at(&mut start(&one, &[]), 30) == at(&mut start(&other, &[]), 30));
}

#[test]
fn the_command_reads_standard_input_and_writes_a_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let sim = |arguments: &[&str]| {
        let mut command = std::process::Command::new(SIM);
        command.args(arguments).current_dir(&folder).stdin(fs::File::open("tests/dumps/must-gather.tar.gz").unwrap());
        command.output().unwrap().status.code().unwrap()
    };
    assert_eq!(sim(&["import", "-", "-o", "My Cluster.json"]), 0);
    assert_eq!(sim(&["run", "My Cluster.json", "--no-output", "--check=full", "--set=duration=10s"]), 0);
    assert_eq!(sim(&["import", "My Cluster.json", "-o", "again.yaml"]), 2);
    assert_eq!(sim(&["import", "-", "-o", "no/folder.yaml"]), 3);
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 1);
    assert!(
        crate::program::printed(&crate::program::sim(".", &["import", "--help"]))
            .contains(&clustersim_import::export_command())
    );
}

#[test]
fn a_node_under_pressure_keeps_its_pods_and_gets_no_new_ones() {
    let mut all = items(SHOP);
    for node in all.iter_mut().filter(|item| item["kind"] == "Node") {
        node["status"]["allocatable"]["pods"] = json!("1");
        let mut conditions = node["status"]["conditions"].as_array_mut().unwrap().iter_mut();
        conditions.find(|condition| condition["type"] == "DiskPressure").unwrap()["status"] = json!("True");
    }
    let objects = at(&mut start(&of_text(list(&all)).unwrap(), &[]), 40);
    assert_eq!(pods(&objects).filter(|pod| pod.is_ready()).count(), 27);
    assert!(
        objects.values().filter_map(Object::as_node).all(|node| node.spec.taints[0].key.ends_with("disk-pressure"))
    );
}

/// Sends requests to the shop's API from 10 s until `end`. Returns how many were sent and failed.
fn requests(rate: u32, kept_connections: u32, end: u64, setting: String) -> (u64, u64) {
    let mut source = json!({ "service": "api", "namespace": "shop", "rate": format!("{rate}/s"), "start": "10s" });
    source["keepAlive"] = json!(kept_connections);
    let sets = [format!("duration={end}s"), format!("traffic=[{source}]"), setting];
    let mut run = start(&recorded(SHOP, &Options::default()), &sets);
    at(&mut run, end);
    run.engine.recorder.traffic[&0]
}

#[test]
fn requests_reach_imported_pods() {
    let (sent, failed) = requests(5, 0, 40, "faults=[]".to_owned());
    assert!(sent > 100 && failed == 0, "{failed} of {sent}");
}

#[test]
fn the_connections_of_an_imported_pod_end_with_it() {
    let steps = json!([{ "at": "15s", "scale": { "workload": "api", "namespace": "shop", "replicas": 0 } }]);
    let (sent, failed) = requests(20, 4, 100, format!("steps={steps}"));
    assert!(failed > sent / 2, "{failed} of {sent}");
}

#[test]
fn an_imported_pod_does_not_answer_after_a_power_loss() {
    // At this rate, the pod is working on a request when its machine fails.
    let faults = json!([{ "at": "11s", "powerLoss": { "nodes": ["general-a-7xk2p"] } }]);
    let (sent, failed) = requests(3000, 0, 13, format!("faults={faults}"));
    assert!(failed > sent / 8, "{failed} of {sent}");
}

fn named<'a>(all: &'a mut [Value], kind: &str, start: &str) -> &'a mut Value {
    let is_it =
        |item: &&mut Value| item["kind"] == kind && item["metadata"]["name"].as_str().unwrap().starts_with(start);
    all.iter_mut().find(is_it).unwrap()
}

#[test]
fn masking_hides_accounts_and_addresses_and_keeps_what_has_an_effect() {
    let (mut all, role) = (items(SHOP), "node-role.kubernetes.io/control-plane");
    for label in [role, "node-restriction.kubernetes.io/acme"] {
        named(&mut all, "Node", "")["metadata"]["labels"][label] = json!("");
    }
    let container = &mut named(&mut all, "Pod", "api")["spec"]["containers"][0];
    container["workingDir"] = json!("--select=app.kubernetes.io/name=acme role/123456789012 203.0.113.7:80");
    container["lifecycle"] = json!({ "preStop": { "exec": { "command": ["sh", "-c", "sleep 15s"] } } });
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, list(&all).to_string()).unwrap();
    let cluster =
        clustersim_import::cluster(file.path().to_str().unwrap(), &Options { mask: true, ..Options::default() })
            .unwrap();
    let has = |part| text(&cluster).contains(part);
    assert_eq!(["acme", "123456789012", "203.0.113.7"].map(has), [false; 3]);
    assert_eq!([role, "node.cluster.x-k8s.io/pool", "sleep 15s"].map(has), [true; 3]);
}

#[test]
fn a_slow_start_does_not_fail_a_liveness_probe_that_the_real_pod_has_passed() {
    let mut all = items(SHOP);
    for item in all.iter_mut().filter(|item| item["metadata"]["name"].as_str().unwrap().starts_with("search")) {
        for at in ["/spec/containers/0", "/spec/template/spec/containers/0"] {
            if let Some(container) = item.pointer_mut(at) {
                container["startupProbe"] = Value::Null;
                container["livenessProbe"] = json!({ "tcpSocket": { "port": 80 } });
            }
        }
    }
    let steps = json!([{ "at": "20s", "restart": { "workload": "search", "namespace": "shop" } }]);
    let mut run = start(&of_text(list(&all)).unwrap(), &[format!("steps={steps}")]);
    for (second, is_ready) in [(78, false), (140, true)] {
        let objects = at(&mut run, second);
        let pod = pods(&objects).find(|pod| pod.meta.name.starts_with("search")).unwrap();
        assert_eq!((pod.is_ready(), pod.restarts()), (is_ready, 0));
    }
}

#[test]
fn a_node_with_a_finalizer_is_replaced_by_one_without_its_state() {
    let (mut all, name) = (items(SHOP), "extra-a-h6n3r");
    let node = named(&mut all, "Node", name);
    node["metadata"]["finalizers"] = json!(["example.com/node"]);
    node["metadata"]["labels"]["example.com/disk"] = json!(name);
    node["spec"]["taints"] = json!([
        { "key": "node.kubernetes.io/unreachable", "effect": "NoExecute", "timeAdded": "2026-12-01T00:00:00Z" },
        { "key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule" },
        { "key": "node.kubernetes.io/spot", "effect": "PreferNoSchedule" },
    ]);
    let cluster = of_text(list(&all)).unwrap();
    assert_steady(&cluster, 40);
    let steps = json!([{ "at": "20s", "replaceNodes": { "selector": name } }]);
    let objects = at(&mut start(&cluster, &[format!("steps={steps}")]), 200);
    assert!(!objects.contains_key(&Key::node(name)));
    let new = objects[&Key::node(&format!("{name}-new"))].as_node().unwrap();
    assert_eq!(new.spec.taints.iter().map(|taint| &*taint.key).collect::<Vec<_>>(), ["node.kubernetes.io/spot"]);
    assert_eq!(new.meta.label("example.com/disk"), Some(&new.meta.name));
}

#[test]
fn a_daemon_set_that_has_all_its_pods_gets_no_more() {
    let mut all = items(SHOP);
    let pod = named(&mut all, "Pod", "node-agent").clone();
    all.retain(|item| *item != pod);
    named(&mut all, "DaemonSet", "")["status"]["desiredNumberScheduled"] = json!(4);
    let cluster = of_text(list(&all)).unwrap();
    assert!(cluster.warnings.concat().contains("kept off the others: kube-system/node-agent"));
    assert_steady(&cluster, 40);
}

#[test]
fn a_pod_that_waits_for_devices_preempts_no_other() {
    let mut all = items(SHOP);
    all.push(json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": { "name": "train", "namespace": "default" },
        "spec": {
            "priority": 1_000_000,
            "resourceClaims": [{ "name": "gpu", "resourceClaimName": "gpu" }],
            "containers": [{ "name": "train", "image": "train:1", "resources": { "requests": { "cpu": "2500m" } } }],
        },
        "status": { "phase": "Pending" },
    }));
    let cluster = of_text(list(&all)).unwrap();
    assert!(cluster.warnings.concat().contains("claim devices stay Pending: default/train"));
    let objects = at(&mut start(&cluster, &[]), 60);
    let waiting: Vec<&str> = pods(&objects).filter(|pod| pod.node.is_none()).map(|pod| &*pod.meta.name).collect();
    assert_eq!(waiting, ["train"]);
}

#[test]
fn the_holder_of_a_lease_elects_a_leader() {
    let mut all = items(SHOP);
    let holder = format!("{}_5d1c", named(&mut all, "Pod", "search")["metadata"]["name"].as_str().unwrap());
    all.push(json!({ "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": { "name": "1a2b.example.com", "namespace": "shop" },
        "spec": { "holderIdentity": holder, "leaseDurationSeconds": 60 } }));
    let cluster = of_text(list(&all)).unwrap();
    let scenario: Value = clustersim_scenario::load(&cluster.source, &[]).unwrap().resolved.parse().unwrap();
    let behaviours = scenario["behaviours"].as_object().unwrap();
    let electing = Vec::from_iter(behaviours.iter().filter(|(_, it)| it["leaderElection"] == true));
    let [(name, behaviour)] = electing[..] else { panic!("{behaviours:?}") };
    assert!(name.ends_with("search"), "{name}");
    assert_eq!(behaviour["lease"], json!({ "leaseDuration": "1m", "renewDeadline": "40s", "retryPeriod": "8s" }));
    assert_steady(&cluster, 120);
}

#[test]
fn a_new_object_gets_no_uid_of_a_dump_that_sim_has_made() {
    let folder = tempfile::tempdir().unwrap();
    let get = |arguments: &[&str]| {
        let output = crate::program::sim(folder.path(), &[&["get", "-o", "json"], arguments].concat());
        fs::write(folder.path().join("dump.json"), &output.stdout).unwrap();
        let list: Value = serde_json::from_slice(&output.stdout).unwrap();
        let identity = |it: &Value| (it["metadata"]["uid"].to_string(), it["metadata"]["name"].to_string());
        Vec::from_iter(list["items"].as_array().unwrap().iter().map(identity))
    };
    let mut names = BTreeMap::from_iter(get(&["node-failure", "nodes,deploy,rs,pods", "--at", "1m"]));
    let scale = "steps=[{at: 10s, scale: {workload: web, replicas: 40}}]";
    let pods = get(&["dump.json", "pods", "--at", "2m", "--set", scale]);
    assert_eq!(pods.len(), 40);
    for (uid, name) in pods {
        assert_eq!(*names.entry(uid).or_insert(name.clone()), name);
    }
}

#[test]
fn a_dump_is_imported_once_even_if_a_setting_is_wrong() {
    let folder = tempfile::tempdir().unwrap();
    let dump = crate::program::sim(folder.path(), &["bench", "--dump", "12"]);
    fs::write(folder.path().join("dump.json"), &dump.stdout).unwrap();
    let run = |set: &str| crate::program::sim(folder.path(), &["run", "dump.json", "--no-output", "--set", set]);
    let (right, wrong) = (run("duration=10s"), run("duratio=10s"));
    let remark = crate::program::complaints(&right).lines().next().expect("the import has a summary");
    let complaints = crate::program::complaints(&wrong);
    assert_eq!(complaints.matches(remark).count(), 1, "{complaints}");
    assert!(complaints.contains("did you mean \"duration\""), "{complaints}");
}
