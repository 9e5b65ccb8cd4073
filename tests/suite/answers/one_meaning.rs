//! One cluster loses a zone. `sim run`, `sim whatif`, the check-up, `sim plan` and the library give
//! the same verdict and the same mechanism, and none of them gives unsafe advice.

use clustersim::Simulation;
use serde_json::{Value, json};

use super::{ask, items, save};
use crate::convergence::generator::Dice;
use crate::program::{printed, sim, status};
use crate::runs::{effort, for_seeds};

const ZONES: [&str; 3] = ["a", "b", "c"];

/// A replicated workload whose pods can't leave their zones.
struct Members {
    scenario: Value,
    /// Whether a further replica would lack the data.
    is_store: bool,
}

impl Members {
    fn draw(seed: u64) -> Members {
        let mut dice = Dice::new(seed, "one meaning");
        let is_stateful = !dice.one_in(3);
        let image = dice.pick(&["app:1", "app:1", "zookeeper:3", "redis:7", "prometheus:3"]);
        let replicas = if is_stateful { dice.between(1, 5) } else { 3 };
        let labels = json!({ "app": "db" });
        let container = json!({
            "name": "main", "image": image, "readinessProbe": { "exec": { "command": ["true"] } },
            "resources": { "requests": { "cpu": "100m" } }, "lifecycle": { "preStop": { "sleep": { "seconds": 5 } } },
        });
        let spread = json!({
            "maxSkew": 1, "minDomains": 3, "topologyKey": "topology.kubernetes.io/zone",
            "whenUnsatisfiable": "DoNotSchedule", "labelSelector": { "matchLabels": labels },
        });
        let pod = json!({ "containers": [container], "topologySpreadConstraints": [spread] });
        let template = json!({ "metadata": { "labels": labels }, "spec": pod });
        let mut spec = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
        if is_stateful {
            let claim = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } });
            spec["volumeClaimTemplates"] = json!([{ "metadata": { "name": "data" }, "spec": claim }]);
            spec["serviceName"] = "db".into();
        }
        let mut workload =
            vec![zonal_class(), entry("apps/v1", ["Deployment", "StatefulSet"][is_stateful as usize], spec)];
        if !dice.one_in(3) {
            let limits = [json!({ "minAvailable": dice.between(1, replicas) }), json!({ "maxUnavailable": 1 })];
            let mut budget = dice.pick(&limits);
            budget["selector"] = json!({ "matchLabels": labels });
            workload.push(entry("policy/v1", "PodDisruptionBudget", budget));
        }
        if dice.one_in(2) {
            workload.push(entry("v1", "Service", json!({ "selector": labels, "ports": [{ "port": 80 }] })));
        }
        let scenario = json!({
            "version": 1, "name": format!("members-{seed}"), "seed": 1, "initial": "running", "duration": "12m",
            "cluster": { "nodes": [{ "name": "worker", "count": 6, "zones": ZONES }] }, "workload": workload,
        });
        Members { scenario, is_store: is_stateful || image.starts_with("redis") }
    }

    fn file_with_loss(&self, zone: &str) -> String {
        let mut scenario = self.scenario.clone();
        scenario["faults"] = json!([{ "at": "20s", "powerLoss": { "zones": [zone] } }]);
        save(&scenario, &format!("one-meaning-{zone}"))
    }

    fn assert_safe(&self, advice: &Value) {
        let text = advice.to_string();
        let adds_replicas =
            ["spec.replicas", "replicas: ", "--scale", "two replicas"].iter().any(|it| text.contains(it));
        assert!(!(self.is_store && adds_replicas), "{}: {text}", self.scenario["name"]);
    }
}

fn entry(version: &str, kind: &str, spec: Value) -> Value {
    json!({ "manifest": { "apiVersion": version, "kind": kind, "metadata": { "name": "db" }, "spec": spec } })
}

fn zonal_class() -> Value {
    let annotations = json!({ "storageclass.kubernetes.io/is-default-class": "true" });
    json!({ "manifest": {
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": { "name": "zonal", "annotations": annotations },
        "provisioner": "disks.example.com", "volumeBindingMode": "WaitForFirstConsumer",
    } })
}

/// The mechanism of the gravest harm. A run without traffic can't have that of test requests.
fn gravest_mechanism(harms: &Value) -> Option<&str> {
    let mut all = items(harms).iter().filter(|it| it["class"] != "dip").filter_map(|it| it["mechanism"].as_str());
    all.find(|mechanism| *mechanism != "lostNodeStillServes")
}

/// Returns whether the workload survives the loss of each zone.
fn ask_all(seed: u64) -> bool {
    let members = Members::draw(seed);
    let file = save(&members.scenario, "one-meaning");
    let check_up = ask(&["whatif", &file, "--seed", "1"]);
    let zone_losses = items(&check_up["now"]["topics"]).iter().find(|it| it["topic"] == "zoneLoss").unwrap();
    members.assert_safe(&check_up["fixes"]);

    let mut survives = true;
    for zone in ZONES {
        let (with_loss, about) = (members.file_with_loss(zone), format!("{file} loses {zone}"));
        let run = ask(&["run", &with_loss]);
        let what_if = ask(&["whatif", &file, "--lose", &format!("zone/{zone}"), "--seed", "1"]);
        let case = items(&zone_losses["cases"]).iter().find(|it| it["name"] == zone).unwrap();
        let library = Simulation::load(&with_loss).unwrap().run().unwrap();

        let verdict = &run["answer"]["verdict"];
        assert_eq!([&what_if["verdict"], &case["verdict"], &json!(library.verdict())], [verdict; 3], "{about}");
        for findings in [&what_if["findings"], &case["findings"]] {
            assert_eq!(
                gravest_mechanism(findings),
                gravest_mechanism(&run["answer"]["harms"]),
                "{about}: {findings:#}"
            );
            members.assert_safe(findings);
        }
        if verdict == "harm" && survives {
            members.assert_safe(&ask(&["run", &with_loss, "--advise"])["advice"]["remedies"]);
        }
        survives &= verdict == "noHarmFound";
    }
    let plan = sim(".", &["plan", &file, "--lose", "zone", "--seed", "1"]);
    assert_eq!(status(&plan) == 0, survives, "{file}: {}", printed(&plan));
    members.assert_safe(&printed(&plan).into());
    survives
}

#[test]
fn all_subcommands_and_the_library_agree_on_the_loss_of_a_zone() {
    let survivals = for_seeds(effort(6, 40), ask_all);
    assert!(survivals.contains(&true) && survivals.contains(&false), "{survivals:?}");
}

#[test]
fn one_row_of_the_table_reaches_advise_a_what_if_and_plan() {
    let cluster = "tests/answers/recreated.yaml";
    let step = r#"steps=[{"at":"20s","restart":{"workload":"web"}}]"#;
    let expectation = r#"expectations=[{"atEnd":true,"failedRequests":{"atMost":"0%"}}]"#;
    let advice = ask(&["run", cluster, "--set", step, "--advise"]);
    let what_if = ask(&["whatif", cluster, "--restart", "deployment/web", "--seed", "1"]);
    let plan = sim(".", &["plan", cluster, "--set", step, "--set", expectation, "--seed", "1", "--most", "1"]);

    assert_eq!([&advice["answer"]["harms"][0]["mechanism"], &what_if["findings"][0]["mechanism"]], ["recreate"; 2]);
    let helps = printed(&plan).lines().find(|line| line.starts_with("what helps")).unwrap_or(printed(&plan));
    for words in [&advice["advice"]["remedies"].to_string(), &what_if["findings"][0]["instead"].to_string(), helps] {
        assert!(
            words.contains("if two versions may run at the same time") && words.contains("RollingUpdate"),
            "{words}"
        );
    }
}
