//! `sim run` and `sim whatif` give the same verdict about the same change.

use serde_json::{Value, json};

use super::{ask, items, save};
use crate::convergence::generator::Dice;
use crate::runs::{effort, for_seeds};

/// The random draws of the two differ, so this many failed requests may be in only one.
const CHANCE: f64 = 9.0;

/// Requires equal verdicts. A what-if is blocked whenever a change does not finish, and a run only
/// if that is its gravest harm.
pub fn assert_agree(what_if: &Value, summary: &Value, about: &str) {
    let run = &summary["answer"];
    // A what-if judges only the difference, and a run also what was wrong before.
    if !items(&what_if["unhealthyBefore"]).is_empty() {
        return;
    }
    let (harms, findings) = (items(&run["harms"]), items(&what_if["findings"]));
    let is_unfinished = |harm: &Value| harm["kind"] == "unfinished_rollout" || harm["kind"] == "failed_step";
    let of_run = if harms.iter().any(is_unfinished) { &json!("blocked") } else { &run["verdict"] };
    let is_stray = |harm: &Value| harm["kind"] == "failed_requests" && harm["value"].as_f64() <= Some(CHANCE);
    let is_few = |finding: &Value| {
        let failed = finding["summary"].as_str().unwrap().split(' ').next().unwrap().parse::<f64>();
        finding["class"] == "dip" || (finding["class"] == "failedRequests" && failed.is_ok_and(|it| it <= CHANCE))
    };
    let is_chance = harms.iter().all(is_stray) && findings.iter().all(is_few);
    // A what-if also doubts that the scenario has all calls of the real cluster.
    let is_doubt = what_if["verdict"] == "unsure" && harms.is_empty();
    // A call that a policy cuts fails only with its next connection, and the run says so.
    let is_bridged = findings.iter().any(|finding| finding["class"] == "cutCall")
        && summary["assumptions"].to_string().contains("open connections outlive");
    assert!(
        what_if["verdict"] == *of_run || is_chance || is_doubt || is_bridged,
        "{about}:\n{}\n{run}",
        what_if["findings"]
    );
}

/// The manifests of one workload, with its Service and its budget if it gets those.
fn manifests(dice: &mut Dice, kind: &str, name: &str) -> Vec<Value> {
    let (labels, replicas) = (json!({ "app": name }), dice.between(1, 4));
    let mut container = json!({
        "name": "main", "image": "app:1", "readinessProbe": { "tcpSocket": { "port": 80 } },
        "resources": { "requests": { "cpu": dice.pick(&["100m", "100m", "900m"]), "memory": "128Mi" } },
    });
    if !dice.one_in(3) {
        container["lifecycle"] = json!({ "preStop": { "sleep": { "seconds": 5 } } });
    }
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
    let mut spec = json!({ "selector": { "matchLabels": labels }, "template": template });
    match kind {
        "StatefulSet" => spec["serviceName"] = name.into(),
        "Deployment" if dice.one_in(6) => spec["strategy"] = json!({ "type": "Recreate" }),
        _ => {}
    }
    let object = |version: &str, kind: &str, spec: Value| json!({ "manifest": { "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec } });
    let mut all = Vec::new();
    if kind != "DaemonSet" {
        spec["replicas"] = replicas.into();
        if dice.one_in(2) {
            let limits = [json!({ "minAvailable": dice.between(1, replicas) }), json!({ "maxUnavailable": 1 })];
            let mut budget = dice.pick(&limits);
            budget["selector"] = json!({ "matchLabels": labels });
            all.push(object("policy/v1", "PodDisruptionBudget", budget));
        }
    }
    all.push(object("apps/v1", kind, spec));
    all.extend(
        dice.one_in(2).then(|| object("v1", "Service", json!({ "selector": labels, "ports": [{ "port": 80 }] }))),
    );
    all
}

/// Asks both about one change of a random cluster, and returns the verdict of the what-if.
fn ask_both(seed: u64) -> Value {
    let mut dice = Dice::new(seed, "agreement");
    let nodes = dice.between(2, 4);
    let mut scenario = json!({
        "version": 1, "name": format!("agreement-{seed}"), "seed": 1, "initial": "running", "duration": "12m",
        "cluster": { "nodes": [{ "name": "worker", "count": nodes, "zones": ["a", "b"] }] },
    });
    let (mut workload, mut traffic, mut workloads) = (Vec::new(), Vec::new(), Vec::new());
    for name in &["web", "api", "db"][..dice.between(1, 3) as usize] {
        let kind = dice.pick(&["Deployment", "Deployment", "Deployment", "StatefulSet", "DaemonSet"]);
        let own = manifests(&mut dice, kind, name);
        let is_served = own.iter().any(|entry| entry["manifest"]["kind"] == "Service");
        traffic.extend(is_served.then(|| json!({ "service": name, "rate": "10/s" })));
        let images = json!({ "app:crashing": { "exitsAfter": "500ms", "exitCode": 1 } });
        scenario["behaviours"][name] = json!({ "readyAfter": dice.pick(&["1s", "10s"]), "images": images });
        workload.extend(own);
        workloads.push((kind, *name));
    }
    (scenario["workload"], scenario["traffic"]) = (workload.into(), traffic.into());

    let (kind, name) = dice.pick(&workloads);
    let (object, node) = (format!("{}/{name}", kind.to_lowercase()), format!("worker-{}", dice.between(1, nodes)));
    let replicas = dice.pick(&[0, 1, 6]);
    let mut changes = vec![
        ("--lose", format!("node/{node}"), json!({ "powerLoss": { "nodes": [node] } })),
        ("--drain", node.clone(), json!({ "drain": node })),
        ("--restart", object.clone(), json!({ "restart": { "workload": name } })),
        ("--delete", object.clone(), json!({ "delete": { "kind": kind, "name": name } })),
        (
            "--set-image",
            format!("{object}=app:crashing"),
            json!({ "setImage": { "workload": name, "image": "app:crashing" } }),
        ),
    ];
    changes.extend_from_within(..2);
    if kind != "DaemonSet" {
        let step = json!({ "scale": { "workload": name, "replicas": replicas } });
        changes.push(("--scale", format!("{object}={replicas}"), step));
    }
    let (flag, value, mut entry) = dice.pick(&changes);
    let file = save(&scenario, "agreement");
    let what_if = ask(&["whatif", &file, flag, &value, "--seed", "1"]);
    entry["at"] = "20s".into();
    scenario[if flag == "--lose" { "faults" } else { "steps" }] = json!([entry]);
    let run = ask(&["run", &save(&scenario, "agreement-changed")]);
    assert_agree(&what_if, &run, &format!("{file} {flag} {value}"));
    what_if["verdict"].clone()
}

#[test]
fn a_run_and_a_what_if_have_the_same_verdict() {
    let verdicts = for_seeds(effort(16, 60), ask_both);
    assert!(verdicts.contains(&json!("harm")) && verdicts.contains(&json!("noHarmFound")), "{verdicts:?}");
}
