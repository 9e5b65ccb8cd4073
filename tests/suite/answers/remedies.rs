//! Follows each printed remedy as a user would, and asks again.

use clustersim_fields::{Schema, patch};
use clustersim_manifest::Syntax;
use serde_json::{Value, json};

use super::agreement::assert_agree;
use super::generator::Application;
use super::{ask, items, save, write};
use crate::program::{complaints, printed, sim, status};
use crate::runs::{effort, for_seeds};

/// Applies the YAML of a remedy to the manifests of a scenario, also to those of its steps.
fn patched(scenario: &Value, yaml: &str) -> Value {
    let mut scenario = scenario.clone();
    for document in clustersim_manifest::parse("patch.yaml", yaml.as_bytes(), Syntax::Yaml).unwrap() {
        let change = document.to_json();
        if !patch_within(&mut scenario, &change) {
            scenario["workload"].as_array_mut().unwrap().push(json!({ "manifest": change }));
        }
    }
    scenario
}

/// Returns whether the value contains the object of the patch.
fn patch_within(value: &mut Value, change: &Value) -> bool {
    // An imported object is a text.
    if let Some(text) = value.as_str().filter(|text| text.starts_with("{\"apiVersion\"")) {
        let mut object: Value = serde_json::from_str(text).unwrap();
        let is_found = patch_within(&mut object, change);
        *value = object.to_string().into();
        return is_found;
    }
    if value["kind"] == change["kind"] && value["metadata"]["name"] == change["metadata"]["name"] {
        let schema = Schema::of_kind(value["apiVersion"].as_str().unwrap(), change["kind"].as_str().unwrap());
        patch::strategic(schema.unwrap(), value, change).unwrap();
        return true;
    }
    let parts: Vec<&mut Value> = match value {
        Value::Array(items) => items.iter_mut().collect(),
        Value::Object(fields) => fields.values_mut().collect(),
        _ => Vec::new(),
    };
    parts.into_iter().fold(false, |is_found, part| is_found | patch_within(part, change))
}

/// The figure of a harm in a summary.
fn amount(summary: &Value, harm: &Value) -> f64 {
    let all = items(&summary["answer"]["harms"]).iter().chain(items(&summary["answer"]["dips"]));
    let same = all.filter(|other| other["kind"] == harm["kind"] && other["subject"] == harm["subject"]);
    same.map(|same| same["value"].as_f64().unwrap()).sum()
}

#[test]
fn a_what_if_finds_the_harm_of_a_run_and_its_advice_removes_that() {
    assert!(for_seeds(effort(4, 40), follow_what_if).contains(&true));
}

#[test]
fn the_advice_to_add_a_budget_or_to_change_an_old_autoscaler_gives_what_it_promises() {
    assert!(follow_what_if(810007));

    let mut scenario = Application::new(810020).scenario;
    scenario["name"] = "one-autoscaled-pod".into();
    scenario["workload"][0]["manifest"]["spec"]["replicas"] = 1.into();
    scenario["workload"][6]["manifest"]["spec"]["minReplicas"] = 1.into();
    let question = ["--drain", "worker-1"].map(str::to_owned);
    let before = what_if(&scenario, &question, "what-if");
    assert!(before["findings"][0]["patch"].as_str().unwrap().contains("minReplicas: 2"), "{before}");
    assert!(follow_advice(&scenario, &question, &Value::Null, &before));
}

#[test]
fn more_callers_are_not_advised_for_a_failing_callee_although_they_help_in_one_seed() {
    let (scenario, question) = (Application::new(810020).scenario, ["--drain", "worker-2"].map(str::to_owned));
    let before = what_if(&scenario, &question, "what-if-of-callee");
    let patch = before["findings"][0]["patch"].as_str().unwrap();
    assert!(patch.contains("name: cache") && patch.contains("preStop") && !patch.contains("eplicas"), "{patch}");
    assert!(follow_advice(&scenario, &question, &Value::Null, &before));
}

#[test]
fn advice_against_a_few_failed_requests_does_not_pass_by_luck_in_two_seeds() {
    let mut scenario = Application::new(810020).scenario;
    scenario["name"] = "four-autoscaled-pods".into();
    scenario["workload"][6]["manifest"]["spec"]["minReplicas"] = 4.into();
    let answer = ask(&["whatif", &save(&scenario, "what-if"), "--drain", "worker-2", "--seed", "2"]);
    let finding = &answer["findings"][0];
    assert_eq!(finding["class"], "failedRequests");
    assert!(!finding["patch"].to_string().contains("minReplicas"), "{finding}");
}

#[test]
fn the_advice_for_an_imported_cluster_gives_what_it_promises() {
    let follow = |seed| {
        let mut application = Application::new(seed);
        let (question, with_change) = application.question("policies-imported");
        let scenario = imported(&application.scenario);
        follow_advice(&scenario, &question, &with_change, &what_if(&scenario, &question, "what-if"))
    };
    assert!(follow(810007) && follow(890010));
    for_seeds(effort(1, 12), follow);
}

/// The scenario with a dump of its cluster in place of its nodes and manifests.
fn imported(scenario: &Value) -> Value {
    let json = |arguments: &[&str]| {
        let output = sim(".", arguments);
        assert_eq!(status(&output), 0, "{}", complaints(&output));
        clustersim_manifest::parse("output", printed(&output).as_bytes(), Syntax::Yaml).unwrap()[0].to_json()
    };
    let kinds = "nodes,deploy,rs,sts,ds,pods,svc,pdb,hpa,pvc,pv,sc,netpol";
    let dump = json(&["get", &save(scenario, "dumped"), kinds, "-A", "-o", "json", "--at", "10s"]);
    let name = format!("imported-{}", scenario["seed"]);
    let mut imported = json(&["import", &write(&dump, "dumped", &name), "--complete", "--out", "-"]);
    for field in ["behaviours", "traffic", "external", "networking"] {
        if let Some(value) = scenario.get(field) {
            imported[field] = value.clone();
        }
    }
    imported["name"] = name.into();
    imported["workload"] = json!([]);
    imported
}

fn what_if(scenario: &Value, [flag, value]: &[String; 2], folder: &str) -> Value {
    ask(&["whatif", &save(scenario, folder), flag, value, "--seed", "1", "--until", "8m"])
}

fn follow_what_if(seed: u64) -> bool {
    let mut application = Application::new(seed);
    let (question, with_change) = application.question("policies");
    let before = what_if(&application.scenario, &question, "what-if");
    assert_agree(&before, &ask(&["run", &save(&with_change, "changed")]), &format!("seed {seed}"));
    follow_advice(&application.scenario, &question, &with_change, &before)
}

/// Returns whether the answer has a patch.
fn follow_advice(scenario: &Value, question: &[String; 2], with_change: &Value, before: &Value) -> bool {
    let name = scenario["name"].as_str().unwrap();
    let [flag, mut value] = question.clone();
    let finding = &before["findings"][0];
    let Some(yaml) = finding["patch"].as_str() else { return false };
    let mut changed = scenario.clone();
    if flag == "--apply" {
        // The patch may be for the applied file.
        changed["applied"] = with_change["steps"][0]["apply"][0]["manifest"].clone();
    }
    let mut changed = patched(&changed, yaml);
    if let Some(applied) = changed.as_object_mut().unwrap().remove("applied") {
        value = write(&applied, "policies-advised", name);
    }
    let question = [flag, value];
    let after = what_if(&changed, &question, "what-if-advised");
    let remains = items(&after["findings"])
        .iter()
        .any(|other| other["name"] == finding["name"] && other["class"] == finding["class"]);
    assert!(items(&after["unhealthyBefore"]).len() <= items(&before["unhealthyBefore"]).len(), "{name}");
    assert!(
        !remains && after["verdict"] == finding["verdictWithAdvice"],
        "{name}, {question:?}: {finding}\n{}",
        after["findings"]
    );
    true
}

#[test]
fn each_remedy_of_a_run_gives_what_it_promises() {
    let followed = for_seeds(effort(2, 12), |seed| {
        let mut application = Application::new(seed);
        application.disturb();
        application.scenario["duration"] = "3m".into();
        let file = save(&application.scenario, "advise");
        let before = ask(&["run", &file, "--advise", "--advise-runs", "20"]);
        if let Some(gravest) = items(&before["answer"]["harms"]).first() {
            let advised = &before["advice"]["harms"][0];
            assert!(
                advised["kind"] == gravest["kind"] && advised["subject"] == gravest["subject"],
                "{file}: {advised}"
            );
        }
        let remedies = items(&before["advice"]["remedies"]);
        for remedy in remedies {
            let sets = items(&remedy["set"]).iter().flat_map(|set| ["--set", set.as_str().unwrap()]);
            let after = ask(&Vec::from_iter(["run", &file].into_iter().chain(sets)));
            // More replicas can lack more pods, so a promise counts only those that were wanted
            // before.
            for promise in
                items(&remedy["better"]).iter().filter(|it| it["seed"] == seed && it["kind"] != "missing_pod_seconds")
            {
                assert!(amount(&after, promise) < amount(&before, promise), "{file}: {remedy}");
            }
            let is_of_manifests = items(&remedy["set"]).iter().all(|set| set.as_str().unwrap().starts_with("workload"));
            if is_of_manifests {
                let changed = patched(&application.scenario, remedy["patch"].as_str().unwrap());
                assert_eq!(ask(&["run", &save(&changed, "advised")])["answer"], after["answer"], "{file}: {remedy}");
            }
        }
        remedies.len()
    });
    assert!(followed.iter().sum::<usize>() > 0);
}
