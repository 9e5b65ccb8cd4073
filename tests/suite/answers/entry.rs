//! An input means the same to each subcommand and to the library.

use std::fs;
use std::path::Path;

use clustersim::{Error, Simulation, Verdict};
use serde_json::{Value, json};

use super::generator::Application;
use super::{items, save, write};
use crate::program::{complaints, printed, sim, status};
use crate::runs::{effort, for_seeds};

const JOINT_CAUSES: &str = "tests/answers/crash-while-manager-is-down.json";

/// What a command prints. It must have an answer.
fn output(folder: impl AsRef<Path>, line: &str) -> String {
    let output = sim(folder, &Vec::from_iter(line.split(' ')));
    assert!([0, 1, 4].contains(&status(&output)), "{line}: {}", complaints(&output));
    printed(&output).to_owned()
}

fn assert_same_summary(input: &str, seed: u64) {
    let run = Simulation::load(input).unwrap().seed(seed).run().unwrap();
    let of_program = sim(".", &["run", input, "--seed", &seed.to_string(), "--no-output"]);
    assert_eq!(run.summary(), printed(&of_program), "{input}");
}

fn workload(version: &str, kind: &str) -> Value {
    let containers = json!([{ "name": "web", "image": "web:1", "resources": { "requests": { "cpu": "100m" } } }]);
    let labels = json!({ "app": "web" });
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": containers } });
    let spec = json!({ "replicas": 3, "selector": { "matchLabels": labels }, "template": template });
    json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "web" }, "spec": spec })
}

/// A folder with these manifests in `plain.json`, and a scenario with them in `around.json`.
fn folder_with(manifests: &[Value]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": manifests });
    let cluster = json!({ "nodes": [{ "name": "worker", "count": 3 }] });
    let workload = json!([{ "file": "plain.json" }]);
    let scenario =
        json!({ "version": 1, "name": "around", "duration": "2m", "cluster": cluster, "workload": workload });
    fs::write(folder.path().join("plain.json"), list.to_string()).unwrap();
    fs::write(folder.path().join("around.json"), scenario.to_string()).unwrap();
    folder
}

#[test]
fn the_library_has_the_summary_of_sim_run_for_generated_scenarios_and_their_manifests() {
    for_seeds(effort(6, 60), |seed| {
        let mut application = Application::new(seed);
        application.disturb();
        assert_same_summary(&save(&application.scenario, "entry"), seed);
        let mut manifests =
            Vec::from_iter(items(&application.scenario["workload"]).iter().map(|it| it["manifest"].clone()));
        let mut custom = workload(["argoproj.io/v1alpha1", "example.com/v1"][seed as usize % 2], "Rollout");
        custom["metadata"]["name"] = "custom".into();
        manifests.push(custom);
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": manifests });
        assert_same_summary(&write(&list, "entry", &format!("manifests-{seed}")), seed);
    });
}

#[test]
fn the_library_takes_each_input_of_sim_run() {
    for input in [
        "node-failure",
        "compose-app",
        JOINT_CAUSES,
        "tests/released/0.6.0/scenarios/dump.yaml",
        "tests/released/0.6.0/scenarios/jobs.csv",
        "tests/released/0.6.0/runs/imported",
    ] {
        assert_same_summary(input, 2);
    }
    assert!(matches!(Simulation::load("no-such-file.yaml"), Err(Error::Input(_))));
    let error = Simulation::load("node-failure").unwrap().set("duration=soon").run().err().unwrap();
    assert!(error.to_string().contains("soon"), "{error}");
}

#[test]
fn the_library_has_the_metrics_and_the_files_of_a_run() {
    let run = Simulation::load("node-failure").unwrap().run().unwrap();
    assert!(run.verdict() == Verdict::Harm && run.metric("all.default/web.failed_requests") > Some(0.0));
    assert_eq!(run.metric("all.default/absent.failed_requests"), None);
    let folder = tempfile::tempdir().unwrap();
    run.write(folder.path().join("out")).unwrap();
    assert_eq!(Simulation::load(folder.path().join("out")).unwrap().run().unwrap().summary(), run.summary());
}

#[test]
fn custom_kinds_have_the_same_objects_in_a_file_in_a_scenario_and_in_their_saved_runs() {
    let custom = |version: &str, kind: &str, spec: Value| json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "db" }, "spec": spec });
    let target = json!({ "apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout", "name": "web" });
    let triggers = json!([{ "type": "cpu", "metricType": "Utilization", "metadata": { "value": "50" } }]);
    let folder = folder_with(&[
        workload("argoproj.io/v1alpha1", "Rollout"),
        custom("keda.sh/v1alpha1", "ScaledObject", json!({ "scaleTargetRef": target, "triggers": triggers })),
        custom("cert-manager.io/v1", "Certificate", json!({ "secretName": "db" })),
    ]);
    let objects = |input: &str, more: &str| {
        let digest = output(&folder, &format!("run {input} --out out-{input} --no-plots --quiet{more}"));
        assert_eq!(output(&folder, &format!("run out-{input} --no-output --quiet")), digest, "{input}");
        let saved = fs::read(folder.path().join(format!("out-{input}/scenario.json"))).unwrap();
        serde_json::from_slice::<Value>(&saved).unwrap()["workload"].clone()
    };
    for more in ["", " --set workload[rollout/web].spec.replicas=5"] {
        let of_file = objects("plain.json", more);
        assert_eq!((items(&of_file).len(), &of_file), (4, &objects("around.json", more)));
    }
}

#[test]
fn the_rows_of_the_user_apply_to_a_scenario() {
    let worker = json!({ "apiVersion": "example.com/v1", "kind": "Worker", "metadata": { "name": "web" } });
    let folder = folder_with(&[worker]);
    let rows = json!({ "version": 1, "rows": [{ "kinds": ["Worker.example.com"], "gives": [workload("apps/v1", "Deployment")] }] });
    fs::write(folder.path().join("rows.json"), rows.to_string()).unwrap();
    for line in ["run --no-output", "whatif --restart deployment/web --seed 1 --no-output"] {
        assert!(output(&folder, &format!("{line} around.json --kinds rows.json")).contains("default/web"), "{line}");
    }
}

#[test]
fn a_file_and_its_folder_have_the_same_measured_cause_and_so_has_the_table() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(JOINT_CAUSES, folder.path().join("file.json")).unwrap();
    output(&folder, "run file.json --out out --no-plots");
    for object in ["deployment/web", "pod/web*"] {
        let [of_file, of_folder] = ["file.json", "out"].map(|it| output(&folder, &format!("explain {it} {object}")));
        assert_eq!(of_file, of_folder);
        assert!(object != "deployment/web" || of_file.contains("only together with"), "{of_file}");
    }
    let table = fs::read_to_string(folder.path().join("out/recovery.csv")).unwrap();
    let row = table.lines().find(|row| row.contains("default/web")).unwrap();
    assert!(row.starts_with("container crash") && row.contains("kill of controller-manager-1"), "{row}");
    output(&folder, "run file.json --set duration=25h --set faults[1].for=10m --out long --no-plots");
    let table = fs::read_to_string(folder.path().join("long/incidents.csv")).unwrap();
    let row = table.lines().find(|row| row.contains("default/web")).unwrap();
    assert!(row.contains("kill of controller-manager-1"), "{table}");
}

#[test]
fn each_answer_about_several_runs_names_the_doubt_and_keeps_its_status() {
    let folder = folder_with(&[workload("apps.kruise.io/v1alpha1", "CloneSet")]);
    fs::copy(folder.path().join("around.json"), folder.path().join("copy.json")).unwrap();
    let run = Simulation::load(folder.path().join("around.json")).unwrap().run().unwrap();
    assert!(run.verdict() == Verdict::Unsure);
    for line in [
        "run around.json --no-output",
        "sweep around.json --seeds 1..=2 --no-plots",
        "sweep plain.json --seeds 1..=2 --no-plots",
        "compare around.json copy.json --no-output",
        "compare around.json copy.json --seeds 0..10 --no-output",
        "regress around.json --baselines saved --bless",
        "regress around.json --baselines saved",
        "regress plain.json --baselines saved --bless",
        "regress plain.json --baselines saved",
    ] {
        for line in [line.to_owned(), format!("{line} --json")] {
            let output = sim(&folder, &Vec::from_iter(line.split(' ')));
            let has_doubt = printed(&output).contains("some workloads are not simulated: CloneSet.apps.kruise.io");
            assert!(status(&output) == 0 && has_doubt, "{line}: {output:?}");
        }
    }
}

#[test]
fn a_job_that_waits_for_kueue_is_unsure_and_one_that_is_only_suspended_is_harm() {
    let containers = json!([{ "name": "main", "image": "fit:1" }]);
    let spec =
        json!({ "suspend": true, "template": { "spec": { "restartPolicy": "Never", "containers": containers } } });
    let job = |name: &str, labels: Value| json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": name, "labels": labels }, "spec": spec });
    let queued = job("fit", json!({ "kueue.x-k8s.io/queue-name": "research" }));
    let forgotten = job("old", json!({}));
    for (jobs, start) in [(vec![queued.clone()], "UNSURE: "), (vec![queued, forgotten], "HARM: 1 Job of default/old")] {
        let folder = folder_with(&jobs);
        let summary = output(&folder, "run plain.json --out out --no-plots");
        let saved = output(&folder, "report out --no-plots");
        assert!(summary.contains(&format!("\n{start}")) && saved.contains(start), "{summary}{saved}");
    }
}

#[test]
fn a_served_scenario_gets_stand_ins_only_with_rows_and_its_replay_has_the_same_doubt() {
    let folder = folder_with(&[workload("argoproj.io/v1alpha1", "Rollout")]);
    let rows = json!({ "version": 1, "rows": [{ "kinds": ["Worker.example.com"] }] });
    fs::write(folder.path().join("rows.json"), rows.to_string()).unwrap();
    for (number, input) in ["around.json", "plain.json", "around.json --kinds rows.json"].into_iter().enumerate() {
        output(&folder, &format!("serve {input} --out out-{number} --no-plots -- true"));
        let served = fs::read_to_string(folder.path().join(format!("out-{number}/summary.json"))).unwrap();
        for summary in [served, output(&folder, &format!("run out-{number} --no-output --json"))] {
            let has_doubt = summary.contains("not simulated: Rollout.argoproj.io");
            assert_eq!(has_doubt, !input.contains("--kinds"), "{input}: {summary}");
        }
    }
}
