//! Check-ups of generated applications.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::check_up;
use crate::convergence::generator::Dice;
use crate::program::{complaints, printed};
use crate::runs::{effort, for_seeds, seeds};
use crate::whatif::list;

/// A workload with a Service, and perhaps a budget and a Job with the same labels.
#[derive(Clone, Debug)]
struct Component {
    name: String,
    kind: &'static str,
    replicas: u64,
    can_run_twice: bool,
    budget: Option<Value>,
    has_job: bool,
}

impl Component {
    fn draw(dice: &mut Dice, number: u64) -> Component {
        let replicas = dice.pick(&[1, 1, 2, 3]);
        Component {
            name: format!("app{number}"),
            kind: dice.pick(&["Deployment", "Deployment", "StatefulSet"]),
            replicas,
            can_run_twice: dice.one_in(2),
            budget: dice.pick(&[
                None,
                None,
                Some(json!({ "maxUnavailable": 1 })),
                Some(json!({ "minAvailable": replicas })),
            ]),
            has_job: dice.one_in(3),
        }
    }

    fn objects(&self) -> Vec<Value> {
        let labels = json!({ "app": self.name });
        let selector = json!({ "matchLabels": labels });
        let object = |version: &str, kind: &str, spec: Value| json!({ "apiVersion": version, "kind": kind, "metadata": { "name": self.name, "namespace": "drawn" }, "spec": spec });
        let template = |spec: Value| json!({ "metadata": { "labels": labels }, "spec": spec });
        let spread = ["kubernetes.io/hostname", "topology.kubernetes.io/zone"].map(|key| {
            json!({ "maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector })
        });
        let server = json!({ "name": "main", "image": "app:1", "ports": [{ "containerPort": 8080 }],
            "readinessProbe": { "httpGet": { "port": 8080 }, "periodSeconds": 1 } });
        let pods = template(json!({ "containers": [server], "topologySpreadConstraints": spread }));
        let mut workload =
            object("apps/v1", self.kind, json!({ "replicas": self.replicas, "selector": selector, "template": pods }));
        if self.can_run_twice {
            workload["metadata"]["annotations"] = json!({ "clustersim.io/can-run-twice": "true" });
        }
        let mut all =
            vec![workload, object("v1", "Service", json!({ "selector": labels, "ports": [{ "port": 8080 }] }))];
        if let Some(mut spec) = self.budget.clone() {
            spec["selector"] = selector.clone();
            all.push(object("policy/v1", "PodDisruptionBudget", spec));
        }
        if self.has_job {
            let migration = json!({ "name": "main", "image": "app:1", "args": ["exit=100"] });
            let pods = template(json!({ "restartPolicy": "Never", "containers": [migration] }));
            all.push(object("batch/v1", "Job", json!({ "template": pods })));
        }
        all
    }
}

fn application(seed: u64, size: u64) -> Vec<Component> {
    let mut dice = Dice::new(seed, "application");
    (0..size).map(|number| Component::draw(&mut dice, number)).collect()
}

fn manifests(components: &[Component]) -> String {
    components.iter().flat_map(Component::objects).map(|object| format!("---\n{object}\n")).collect()
}

fn row<'r>(round: &'r Value, component: &Component) -> &'r Value {
    list(&round["workloads"]).iter().find(|row| row["name"] == format!("drawn/{}", component.name)).unwrap()
}

/// Requires that no cell of a component has become worse, in three grades.
fn assert_no_worse(before: &Value, after: &Value, component: &Component, what: &str) {
    let grade = |cell: &Value| match cell["result"].as_str().unwrap() {
        "ok" | "enoughPods" => 0,
        "down" | "staysDown" | "lostMajority" => 2,
        _ => 1,
    };
    for topic in ["nodeDrain", "nodeLoss", "zoneLoss", "restart"] {
        let [was, is] = [before, after].map(|round| &row(round, component)[topic]);
        let is_no_worse = grade(is) <= grade(was) && is["blocks"].as_bool() <= was["blocks"].as_bool();
        assert!(is_no_worse, "{what}, {topic} of {component:?}: {was} -> {is}");
    }
}

#[test]
fn no_patch_doubles_without_evidence_selects_a_job_or_worsens_a_cell() {
    for_seeds(effort(2, 12), |seed| {
        let components = application(seed, 3);
        let (_, found) = check_up(&manifests(&components), &["--nodes", &(1 + seed % 4).to_string()]);
        assert_eq!(found["broken"], json!([]), "seed {seed}");
        let safe = found["patches"].to_string();
        let all = format!("{safe}{}", found["questions"]);
        for it in &components {
            let has_evidence = it.kind == "Deployment" && (it.can_run_twice || it.replicas > 1);
            assert!(has_evidence || !safe.contains(&it.name), "seed {seed}: {it:?}: {safe}");
            assert!(!it.has_job || !all.contains(&format!("budget.drawn.{}", it.name)), "seed {seed}: {it:?}: {all}");
            for round in ["withFixes", "withQuestions"].into_iter().filter(|round| found[round].is_object()) {
                assert_no_worse(&found["now"], &found[round], it, &format!("seed {seed}, {round}"));
            }
        }
    });
}

#[test]
fn one_more_spread_replica_or_node_makes_no_verdict_worse() {
    for_seeds(effort(2, 12), |seed| {
        let mut components = application(seed, 2);
        for component in &mut components {
            component.has_job = false;
        }
        let now =
            |all: &[Component], nodes: u64| check_up(&manifests(all), &["--nodes", &nodes.to_string()]).1["now"].take();
        let nodes = 3 + seed % 3;
        let before = now(&components, nodes);
        let with_node = now(&components, nodes + 1);
        // A fourth member shares a zone with another one, and two of four are no majority.
        let grown = &mut components[0];
        grown.replicas += u64::from(grown.kind == "Deployment" || grown.replicas < 3);
        let with_replica = now(&components, nodes);
        for component in &components {
            assert_no_worse(&before, &with_node, component, &format!("seed {seed}, a node"));
            assert_no_worse(&before, &with_replica, component, &format!("seed {seed}, a replica"));
        }
    });
}

#[test]
fn the_cases_beyond_the_reach_of_patches_keep_their_answers() {
    for_seeds(effort(1, 6), |seed| {
        let manifests = manifests(&application(seed, 4));
        let [quick, exact] =
            [&["--nodes", "21"][..], &["--nodes", "21", "--exact"]].map(|it| check_up(&manifests, it).1);
        assert_eq!(
            [&quick["patches"], &quick["questions"]],
            [&exact["patches"], &exact["questions"]],
            "seed {seed}:\n{manifests}"
        );
        for round in ["withFixes", "withQuestions"].into_iter().filter(|round| exact[round].is_object()) {
            for component in &application(seed, 4) {
                assert_no_worse(&quick[round], &exact[round], component, &format!("seed {seed}, {round}"));
                assert_no_worse(&exact[round], &quick[round], component, &format!("seed {seed}, {round}"));
            }
        }
    });
}

#[test]
fn restarts_that_share_a_run_on_few_nodes_have_the_results_of_their_own_runs() {
    for_seeds(effort(1, 3), |seed| {
        let components = application(seed, 21);
        let restarts = |options: &[&str]| {
            let all = ["--each", "workload", "--seed", "1", "--nodes", &(1 + seed % 3).to_string()].map(str::to_owned);
            let options = all.iter().map(String::as_str).chain(options.iter().copied());
            check_up(&manifests(&components), &Vec::from_iter(options)).1["questions"].take()
        };
        let [quick, exact] = [restarts(&[]), restarts(&["--exact"])];
        assert!(list(&quick).iter().any(|case| case["askedWith"].is_array()), "seed {seed}");
        for (quick, exact) in list(&quick).iter().zip(list(&exact)) {
            let result = |case: &Value| json!([case["name"], case["verdict"], case["harmed"]]);
            assert_eq!(result(quick), result(exact), "seed {seed}");
        }
    });
}

#[test]
#[ignore = "real-cluster: needs .ci/cluster"]
fn a_real_cluster_with_the_patches_can_be_drained_and_gets_its_old_specs_back() {
    let cluster = fs::read_to_string("/run/real-cluster").expect("the test runs inside `.ci/cluster run`");
    for seed in seeds(2) {
        let mut components = application(seed, 6);
        // The budgets that no patch can mend are left out.
        for it in components.iter_mut().filter(|it| it.has_job || (it.kind == "StatefulSet" && it.replicas == 1)) {
            it.budget = None;
        }
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("app.yaml"), manifests(&components)).unwrap();
        let mut script = Command::new("bash");
        script.arg("tests/real/cluster/check_up.sh").arg(crate::program::SIM).arg(folder.path());
        let output = script.env("KUBECONFIG", Path::new(cluster.trim()).join("kubeconfig")).output().unwrap();
        println!("{}", printed(&output));
        assert!(output.status.success(), "seed {seed}: {}", complaints(&output));
    }
}

#[test]
fn a_deployment_does_not_exit_like_the_job_with_its_name() {
    let component =
        Component { kind: "Deployment", replicas: 2, budget: None, has_job: true, ..application(1, 1).remove(0) };
    let (status, found) = check_up(&manifests(&[component]), &[]);
    assert_eq!(json!([status, found["broken"], found["left"]]), json!([0, [], []]));
}
