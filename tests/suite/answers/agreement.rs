//! `sim run` and `sim whatif` give the same verdict and the same mechanism for one change.

use clustersim_analysis::harms::MAX_FAILED;
use clustersim_base::Duration;
use clustersim_report::Report;
use clustersim_scenario::loss::Loss;
use clustersim_whatif::change::Change;
use clustersim_whatif::change::experiment::{Experiment, Question};
use serde_json::{Value, json};

use super::{ask, items, save};
use crate::convergence::generator::Dice;
use crate::runs::{effort, for_seeds};

/// The change comes at another instant in each run, so this many requests may fail in only one.
const CHANCE: f64 = 9.0;

/// Requires equal verdicts.
pub fn assert_agree(what_if: &Value, summary: &Value, about: &str) {
    let run = &summary["answer"];
    // A what-if judges only the difference, and a run also what was wrong before.
    if !items(&what_if["unhealthyBefore"]).is_empty() {
        return;
    }
    let (harms, findings) = (items(&run["harms"]), items(&what_if["findings"]));
    let is_stray = |harm: &Value| harm["kind"] == "failed_requests" && harm["value"].as_f64() <= Some(CHANCE);
    let is_few = |finding: &Value| {
        let failed = finding["summary"].as_str().unwrap().split(' ').next().unwrap().parse::<f64>();
        finding["class"] == "dip" || (finding["class"] == "failedRequests" && failed.is_ok_and(|it| it <= CHANCE))
    };
    let is_chance = harms.len() + findings.len() > 0 && harms.iter().all(is_stray) && findings.iter().all(is_few);
    // A what-if also doubts that the scenario has all calls of the real cluster.
    let is_doubt = what_if["verdict"] == "unsure" && harms.is_empty();
    assert!(what_if["verdict"] == run["verdict"] || is_chance || is_doubt, "{about}:\n{}\n{run}", what_if["findings"]);
}

/// Requires that a harm of the run has the mechanism of the gravest finding, or that both lack one.
fn assert_same_mechanism(what_if: &Value, summary: &Value, about: &str) {
    let (finding, run) = (&what_if["findings"][0], &summary["answer"]);
    let has_harm =
        ["harm", "blocked"].iter().any(|verdict| what_if["verdict"] == *verdict && run["verdict"] == *verdict);
    if has_harm && items(&what_if["unhealthyBefore"]).is_empty() {
        let is_same = items(&run["harms"]).iter().any(|harm| harm["mechanism"] == finding["mechanism"]);
        assert!(is_same, "{about}:\n{finding}\n{run}");
    }
}

/// Requires that a what-if has the verdict that `sim run` gives to its own run with the change.
/// Nothing differs by chance here, so there is no exception.
fn assert_one_verdict(file: &str, change: Change) {
    let about = format!("{file} {change:?}");
    let limit = Duration::from_secs(720);
    let question = Question { changes: vec![change], limit, max_failed: MAX_FAILED, ..Question::default() };
    let experiment = Experiment::new(&clustersim_scenario::find(file).unwrap(), question).unwrap();
    let what_if = clustersim_whatif::answer(&experiment, &[1], 1).unwrap();
    let record = clustersim_whatif::record(&experiment, 1).unwrap();
    let report = Report::new(&record);
    if what_if.unhealthy_before.is_empty() {
        let headline = clustersim_report::answer::headline(&report, report.answer());
        assert_eq!(what_if.verdict, report.answer().verdict, "{about}: {headline}\n{:?}", what_if.findings);
    }
}

/// The manifests of one workload, with its Service and its budget if it gets those.
fn manifests(dice: &mut Dice, kind: &str, name: &str) -> Vec<Value> {
    let (labels, replicas) = (json!({ "app": name }), dice.between(1, 4));
    let mut container = json!({
        "name": "main", "image": "app:1", "readinessProbe": { "tcpSocket": { "port": 80 } },
        "resources": { "requests": { "cpu": dice.pick(&["100m", "100m", "900m"]), "memory": "128Mi" }, "limits": { "memory": "256Mi" } },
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
        let images = json!({
            "app:crashing": { "exitsAfter": "500ms", "exitCode": 1 },
            "app:crashing-later": { "exitsAfter": "200s", "exitCode": 1 },
            "app:slow": { "serviceTime": "600ms" },
            "app:leaking": { "memory": { "leak": { "from": "100Mi", "growth": "40Mi", "per": "1m" } } },
        });
        scenario["behaviours"][name] =
            json!({ "readyAfter": dice.pick(&["1s", "10s", "10s", "70s"]), "images": images });
        workload.extend(own);
        workloads.push((kind, *name));
    }
    (scenario["workload"], scenario["traffic"]) = (workload.into(), traffic.into());

    let (kind, name) = dice.pick(&workloads);
    let (object, node) = (format!("{}/{name}", kind.to_lowercase()), format!("worker-{}", dice.between(1, nodes)));
    let loss = |place: String, targets: Value| {
        (Change::Lose(Loss::parse(&place).unwrap()), place, json!({ "powerLoss": targets }))
    };
    let mut changes = vec![
        loss(format!("node/{node}"), json!({ "nodes": [node] })),
        (Change::Drain(node.clone()), node.clone(), json!({ "drain": node })),
        loss("zone/b".to_owned(), json!({ "zones": ["b"] })),
        (Change::Restart(object.clone()), object.clone(), json!({ "restart": { "workload": name } })),
        (Change::Delete(object.clone()), object.clone(), json!({ "delete": { "kind": kind, "name": name } })),
    ];
    changes.extend_from_within(..2);
    for image in ["app:crashing", "app:crashing-later", "app:slow", "app:leaking"] {
        let change = Change::SetImage { object: object.clone(), container: None, image: image.to_owned() };
        changes.push((
            change,
            format!("{object}={image}"),
            json!({ "setImage": { "workload": name, "image": image } }),
        ));
    }
    if kind != "DaemonSet" {
        for replicas in [dice.between(0, 1), dice.pick(&[6, 6, 30])] {
            let step = json!({ "scale": { "workload": name, "replicas": replicas } });
            changes.push((Change::Scale { object: object.clone(), replicas }, format!("{object}={replicas}"), step));
        }
    }
    let (change, value, mut entry) = dice.pick(&changes);
    let flag = change.flag();
    let file = save(&scenario, "agreement");
    assert_one_verdict(&file, change);
    let what_if = ask(&["whatif", &file, flag, &value, "--seed", "1", "--until", "700s"]);
    entry["at"] = "20s".into();
    scenario[if flag == "--lose" { "faults" } else { "steps" }] = json!([entry]);
    let run = ask(&["run", &save(&scenario, "agreement-changed")]);
    assert_agree(&what_if, &run, &format!("{file} {flag} {value}"));
    // A what-if ends after the first of these crashes, when the rollout may still be the worst.
    if !value.ends_with("crashing-later") {
        assert_same_mechanism(&what_if, &run, &format!("{file} {flag} {value}"));
    }
    what_if["verdict"].clone()
}

#[test]
fn a_run_and_a_what_if_have_the_same_verdict() {
    let verdicts = for_seeds(effort(8, 60), ask_both);
    assert!(verdicts.contains(&json!("harm")) && verdicts.contains(&json!("noHarmFound")), "{verdicts:?}");
}

#[test]
fn a_scale_up_that_is_still_under_way_at_the_end_is_blocked_for_both() {
    assert_eq!(ask_both(7020), "blocked");
}
