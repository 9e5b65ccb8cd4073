//! No harm comes from the defaults of `sim`: sound workloads without a fault pass.

use std::collections::BTreeSet;
use std::fs;

use clustersim_analysis::harms::{Doubt, Verdict};
use clustersim_report::Report;
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use crate::convergence::generator::Dice;
use crate::program::{complaints, printed, sim, status};
use crate::runs::{effort, for_seeds, load_source, simulate_plan, write_some_reports};

/// A workload that does everything right, however large or slow it is.
#[derive(Clone, Copy)]
struct Application {
    kind: &'static str,
    replicas: u64,
    cpu: &'static str,
    probe_delay: u64,
    init_seconds: u64,
    has_own_nodes: bool,
}

const WEB: Application = Application {
    kind: "Deployment",
    replicas: 2,
    cpu: "100m",
    probe_delay: 15,
    init_seconds: 0,
    has_own_nodes: false,
};

impl Application {
    fn draw(dice: &mut Dice) -> Application {
        Application {
            kind: dice.pick(&["Deployment", "Deployment", "StatefulSet"]),
            replicas: dice.between(1, 5),
            cpu: dice.pick(&["100m", "100m", "1", "6"]),
            probe_delay: dice.pick(&[0, 5, 15, 70, 150]),
            init_seconds: dice.pick(&[0, 0, 3, 80]),
            has_own_nodes: dice.one_in(3),
        }
    }

    fn manifests(self, name: &str) -> Vec<Value> {
        let labels = json!({ "app": name });
        let selector = json!({ "matchLabels": labels });
        let mut pod = json!({ "containers": [{
            "name": "main",
            "image": "registry.example.com/app:1",
            "ports": [{ "containerPort": 80 }],
            "resources": { "requests": { "cpu": self.cpu, "memory": "128Mi" } },
            "readinessProbe": { "tcpSocket": { "port": 80 }, "initialDelaySeconds": self.probe_delay },
            "lifecycle": { "preStop": { "sleep": { "seconds": 5 } } },
        }] });
        if self.init_seconds > 0 {
            let command = ["sleep", &self.init_seconds.to_string()].map(str::to_owned);
            pod["initContainers"] = json!([{ "name": "init", "image": "busybox", "command": command }]);
        }
        if self.has_own_nodes {
            pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
                json!([{ "topologyKey": "kubernetes.io/hostname", "labelSelector": selector }]);
        }
        let template = json!({ "metadata": { "labels": labels }, "spec": pod });
        let object = |version: &str, kind: &str, spec: Value| json!({ "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec });
        vec![
            object(
                "apps/v1",
                self.kind,
                json!({ "replicas": self.replicas, "selector": selector, "template": template }),
            ),
            object("v1", "Service", json!({ "selector": labels, "ports": [{ "port": 80 }] })),
            object("policy/v1", "PodDisruptionBudget", json!({ "selector": selector, "maxUnavailable": 1 })),
        ]
    }

    fn scenario(self, seed: u64, seconds: u64) -> Value {
        let workload = Vec::from_iter(self.manifests("web").into_iter().map(|it| json!({ "manifest": it })));
        let nodes = json!([{ "name": "worker", "count": 6, "zones": ["a", "b", "c"], "capacity": { "cpu": 8 } }]);
        json!({
            "version": 1, "name": "sound", "seed": seed, "duration": format!("{seconds}s"),
            "cluster": { "nodes": nodes }, "workload": workload,
        })
    }
}

fn simulate(scenario: &Value) -> Record {
    let source = Source { file: "sound.json".into(), text: scenario.to_string().into(), folder: None };
    simulate_plan(load_source(&source, &[]).plan)
}

/// Returns the status and the output of a command about the file `all.json`.
fn ask(manifests: &[Value], line: &str) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": manifests });
    fs::write(folder.path().join("all.json"), list.to_string()).unwrap();
    let output = sim(&folder, &Vec::from_iter(line.split(' ').chain(["--no-output"])));
    (status(&output), format!("{}{}", printed(&output), complaints(&output)))
}

#[test]
fn random_sound_scenarios_get_no_harm() {
    for_seeds(effort(10, 60), |seed| {
        let mut dice = Dice::new(seed, "sound");
        let application = Application::draw(&mut dice);
        let start_up = application.replicas * (application.probe_delay + application.init_seconds + 20);
        let mut scenario = application.scenario(seed, start_up + dice.between(60, 120));
        match dice.between(0, 3) {
            0 => scenario["initial"] = "running".into(),
            1 => scenario["workloadAt"] = "20s".into(),
            _ => {}
        }
        scenario["behaviours"]["web"]["serviceTime"] = dice.pick(&["5ms", "400ms", "3s", "12s"]).into();
        scenario["traffic"] = json!([{ "service": "web", "rate": dice.pick(&["0.5/s", "5/s"]), "timeout": "30s" }]);
        let record = simulate(&scenario);
        write_some_reports(&record);
        let report = Report::new(&record);
        let is_fine = report.answer().verdict == Verdict::NoHarmFound;
        assert!(is_fine, "{scenario}\n{}", clustersim_report::text::summary(&report, false));
    });
}

#[test]
fn random_sound_manifests_get_no_harm() {
    for_seeds(effort(6, 30), |seed| {
        let mut dice = Dice::new(seed, "sound manifests");
        let mut manifests = Vec::new();
        for number in 0..dice.between(1, 4) {
            manifests.extend(Application::draw(&mut dice).manifests(&format!("app{number}")));
        }
        let (status, text) = ask(&manifests, &format!("run all.json --seed {seed}"));
        assert!(status == 0 && text.to_lowercase().contains("no harm found"), "{}\n{text}", json!(manifests));
    });
}

#[test]
fn pods_are_spread_over_all_nodes_unless_the_scenario_asks_for_the_race() {
    let used_nodes = |at: Value| {
        for_seeds(12, |seed| {
            let mut scenario = Application { replicas: 6, ..WEB }.scenario(seed, 10);
            scenario["workloadAt"] = at.clone();
            let record = simulate(&scenario);
            BTreeSet::from_iter(Report::new(&record).model.pods.iter().map(|pod| pod.bound.unwrap().1)).len()
        })
    };
    assert_eq!(used_nodes(Value::Null).iter().min(), Some(&6));
    assert!(used_nodes("0s".into()).iter().any(|nodes| *nodes < 6));
}

#[test]
fn pods_do_not_wait_long_for_a_node_that_never_joins() {
    let mut scenario = WEB.scenario(1, 10);
    scenario["faults"] = json!([{ "at": "0s", "powerLoss": { "nodes": ["worker-1"] } }]);
    let record = simulate(&scenario);
    assert_eq!(Report::new(&record).model.pods.iter().filter(|pod| pod.bound.is_some()).count(), 2);
}

#[test]
fn requests_that_hang_at_the_end_are_a_doubt_and_no_failure() {
    let mut scenario = WEB.scenario(1, 60);
    scenario["initial"] = "running".into();
    scenario["traffic"] = json!([{ "service": "web", "rate": "5/s", "timeout": "10m" }]);
    scenario["faults"] =
        json!([{ "at": "50s", "behaviour": { "workload": "web", "becomes": { "serviceTime": "5m" } } }]);
    let record = simulate(&scenario);
    let report = Report::new(&record);
    assert!(report.answer().verdict == Verdict::Unsure);
    assert!(matches!(report.answer().doubts[..], [Doubt::Unanswered(_, 20..)]));

    // An upper limit passes only if it would pass although all of them fail.
    let at_most = |share: &str| json!({ "atEnd": true, "failedRequests": { "traffic": 0, "atMost": share } });
    scenario["expectations"] = json!([at_most("0%"), at_most("50%")]);
    let verdicts = simulate(&scenario).expectations;
    assert_eq!([verdicts[0].held, verdicts[1].held], [false, true]);
    assert!(verdicts[0].seen.contains("more got no response"), "{}", verdicts[0].seen);
}

#[test]
fn manifests_are_not_blamed_for_the_assumed_control_plane_or_nodes() {
    let (status, text) = ask(&WEB.manifests("web"), "whatif all.json");
    assert_eq!(status, 0, "{text}");

    let mut members = Application { kind: "StatefulSet", replicas: 2, has_own_nodes: true, ..WEB }.manifests("db");
    let claim = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } });
    members[0]["spec"]["volumeClaimTemplates"] = json!([{ "metadata": { "name": "data" }, "spec": claim }]);
    members.retain(|it| it["kind"] != "PodDisruptionBudget");
    for (nodes, expected) in [("", 0), (" --nodes 3", 1)] {
        let (status, text) = ask(&members, &format!("whatif all.json --each node --by drain --seed 1{nodes}"));
        assert_eq!(status, expected, "{text}");
    }
}

#[test]
fn the_nodes_do_not_grow_for_a_mistaken_unit_or_beyond_what_the_user_states() {
    for (cpu, line) in [("500", "run all.json"), ("6", "run all.json --nodes 3")] {
        let (status, text) = ask(&Application { cpu, ..WEB }.manifests("web"), line);
        assert!(status == 1 && text.contains("Insufficient cpu"), "{text}");
    }
    let (_, text) = ask(&Application { cpu: "6", ..WEB }.manifests("web"), "run all.json");
    assert!(text.contains("(--nodes, --node-size)"), "larger nodes are named as an assumption: {text}");
}

#[test]
fn all_verbs_assume_the_labels_that_manifests_select_and_say_so() {
    let mut manifests = Vec::new();
    for pool in ["front", "back"] {
        let mut own = WEB.manifests(pool);
        own[0]["spec"]["template"]["spec"]["nodeSelector"] = json!({ "pool": pool });
        manifests.extend(own);
    }
    for line in ["run all.json", "whatif all.json --drain worker-1 --seed 1"] {
        let (status, text) = ask(&manifests, line);
        assert!(status == 0 && text.contains("pool=back") && text.contains("pool=front"), "{text}");
    }
}

#[test]
fn a_stated_number_of_nodes_says_nothing_about_their_labels() {
    let mut manifests = WEB.manifests("web");
    manifests[0]["spec"]["template"]["spec"]["nodeSelector"] = json!({ "disk": "ssd" });
    for line in ["run all.json --nodes 4", "whatif all.json --nodes 4 --drain worker-1 --seed 1"] {
        let (status, text) = ask(&manifests, line);
        assert!(status == 0 && text.contains("disk=ssd") && text.contains("4 nodes"), "{text}");
    }
}

#[test]
fn an_export_without_nodes_gets_no_invented_ones() {
    let owner = json!({ "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "2", "controller": true });
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web-a", "uid": "1", "ownerReferences": [owner] },
        "spec": { "nodeName": "large", "containers": [{ "name": "a", "image": "a:1" }] }, "status": { "phase": "Running" },
    });
    for line in ["run all.json", "whatif all.json"] {
        let (status, text) = ask(std::slice::from_ref(&pod), line);
        assert!(status == 2 && text.contains("nodes"), "{text}");
    }
}
