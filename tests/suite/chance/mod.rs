//! `sim regress`, `sim sweep --vary` and `sim compare --seeds` tell a change from chance.

mod generator;
mod options;
mod rates;

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::{complaints, printed, sim, status};

const SLOW_ROLLOUT: &str = r#"behaviours.api.images["acme/api:2"].readyAfter=100s"#;
const UNUSED: &str = r#"workload[+]={"manifest":{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"c"}}}"#;

fn json(folder: &Path, arguments: &[&str]) -> Value {
    let output = sim(folder, &[arguments, &["--json"]].concat());
    serde_json::from_str(printed(&output)).unwrap_or_else(|_| panic!("{}", complaints(&output)))
}

fn figures_that_are<'d>(result: &str, differences: &'d Value) -> Vec<&'d str> {
    let fitting = differences.as_array().unwrap().iter().filter(|shift| shift["result"] == result);
    fitting.map(|shift| shift["figure"].as_str().unwrap()).collect()
}

/// A copy of `tests/regress/cases`, and one of its scenarios.
struct Case {
    folder: TempDir,
    file: &'static str,
}

impl Case {
    fn new(file: &'static str) -> Case {
        let folder = tempfile::tempdir().unwrap();
        for entry in fs::read_dir("tests/regress/cases").unwrap().flatten() {
            fs::copy(entry.path(), folder.path().join(entry.file_name())).unwrap();
        }
        Case { folder, file }
    }

    fn blessed(file: &'static str) -> Case {
        let case = Case::new(file);
        case.expect(0, &["--bless", "--seeds", "1..11"]);
        case
    }

    /// Runs `sim regress`, and returns its output.
    fn expect(&self, expected: i32, options: &[&str]) -> String {
        let output = sim(&self.folder, &[&["regress", self.file, "--baselines", "base"], options].concat());
        let text = [printed(&output), complaints(&output)].concat();
        assert_eq!(status(&output), expected, "{options:?}: {text}");
        text
    }

    fn with(&self, set: &str) -> Value {
        json(self.folder.path(), &["regress", self.file, "--baselines", "base", "--set", set])["scenarios"][0].take()
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap()
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.folder.path().join(file), text).unwrap();
    }
}

#[test]
fn the_order_of_running_workloads_counts_only_if_it_decides_who_has_room() {
    for (cpu, expected) in [("100m", 0), ("3", 1)] {
        let case = Case::new("order.json");
        let write = |names: [&str; 3]| {
            let workload = names.map(|name| {
                let container =
                    json!({ "name": "main", "image": "app:1", "resources": { "requests": { "cpu": cpu } } });
                let template =
                    json!({ "metadata": { "labels": { "app": name } }, "spec": { "containers": [container] } });
                json!({ "manifest": { "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name },
                    "spec": { "selector": { "matchLabels": { "app": name } }, "template": template } } })
            });
            let scenario = json!({ "version": 1, "name": "order", "duration": "3m", "initial": "running", "workload": workload,
                "cluster": { "nodes": [{ "name": "worker", "count": 2, "capacity": { "cpu": 4, "memory": "8Gi" } }] },
                "faults": [{ "at": "30s", "for": "70s", "powerLoss": { "nodes": ["worker-2"] } }] });
            case.write("order.json", &scenario.to_string());
        };
        write(["a", "b", "c"]);
        case.expect(0, &["--bless", "--seeds", "1..11"]);
        case.write("old.json", &case.read("order.json"));
        write(["b", "c", "a"]);
        let compared = json(case.folder.path(), &["compare", "old.json", "order.json", "--seeds", "1..11"]);
        assert_eq!(compared["equal"], expected == 0, "{compared}");
        assert_eq!(case.expect(expected, &[]).contains("baseline's order"), expected == 0);
        case.expect(1, &["--set", "faults[0].for=2m"]);
    }
}

#[test]
fn longer_waits_latencies_and_rollouts_fail_and_an_unused_object_passes() {
    let [trace, loss, release] = ["trace.yaml", "loss.yaml", "release.yaml"].map(Case::blessed);
    for (case, set, figure) in [
        (&trace, "trace.nodeShare=50%", "all.wait_mean_seconds"),
        (&loss, "behaviours.api.serviceTime=700ms", "all.default/api.latency_p99"),
        (&release, SLOW_ROLLOUT, "all.default/api.rollout_seconds"),
        (&release, r#"behaviours.api.images["acme/api:2"].readyAfter=1h"#, "all.default/api.rollout_seconds"),
        (&release, "steps[0].patch.fields.spec.selector.matchLabels.app=other", "all.failed_steps"),
    ] {
        let result = case.with(set);
        assert!(
            result["result"] == "differs" && figures_that_are("worse", &result["differences"]).contains(&figure),
            "{result}"
        );
    }
    assert!(loss.expect(0, &["--set", UNUSED]).contains("unchanged (10 seeds)"));
}

#[test]
fn a_missing_workload_fails_even_without_requests_and_clients() {
    let case = Case::new("loss.yaml");
    let app = case.read("app.yaml").replace("{cpu: 700m, memory: 1Gi}", "{}");
    case.write("app.yaml", &format!("{app}---\n{}", app.replace(": api", ": cache")));
    case.expect(0, &["--bless", "--seeds", "1..6"]);
    case.write("app.yaml", &app);
    assert!(case.expect(1, &["--allow-better"]).contains("gone: default/cache"));
}

#[test]
fn an_outage_in_a_third_of_the_seeds_fails_with_a_seed_that_shows_it() {
    let case = Case::new("loss.yaml");
    case.write("app.yaml", &case.read("app.yaml").replace("replicas: 6", "replicas: 1"));
    let scenario = "{version: 1, name: rare, duration: 2m, cluster: {nodes: [{name: worker, count: 3}]}, workload: [{file: app.yaml}]}";
    case.write("loss.yaml", scenario);
    assert!(case.expect(0, &["--bless"]).contains("recorded (60 seeds)"));
    let fault = r#"faults=[{"at":"1m","for":"20s","powerLoss":{"nodes":["worker-2"]}}]"#;
    let text = case.expect(1, &["--set", fault, "--verbose"]);
    assert!(text.contains("workload_longest_incident") && text.contains("worse (seeds above 0)"), "{text}");
    let seed = text.split_once("see it: sim run loss.yaml --seed ").unwrap().1.split(' ').next().unwrap();
    let run = json(case.folder.path(), &["run", "loss.yaml", "--seed", seed, "--set", fault, "--no-output"]);
    assert_eq!(run["answer"]["verdict"], "harm");
}

#[test]
fn an_unchanged_scenario_needs_one_run_unless_a_file_that_it_reads_has_changed() {
    let case = Case::blessed("trace.yaml");
    assert!(case.expect(0, &[]).contains("seed 1: unchanged"));
    case.write("nodes.csv", &case.read("nodes.csv").replace("n1,4,", "n1,1,"));
    assert!(case.expect(1, &["--verbose"]).contains("all.wait_mean_seconds"));
}

#[test]
fn an_improvement_passes_only_with_its_option_and_a_missing_metric_never() {
    let case = Case::new("release.yaml");
    // The quicker rollout also lowers the utilisation.
    case.write("release.yaml", &(case.read("release.yaml") + "behaviours: {api: {readyAfter: 50s}}"));
    case.expect(0, &["--bless", "--seeds", "1..11"]);
    let quicker = "--set=behaviours.api.readyAfter=1s";
    assert!(case.expect(1, &[quicker]).contains("better"));
    assert!(case.expect(0, &[quicker, "--allow-better"]).contains("1 better"));
    case.expect(1, &["--set", SLOW_ROLLOUT, "--allow-better"]);
    assert!(case.expect(1, &["--set", "steps=[]", "--allow-better"]).contains("gone"));
}

#[test]
fn an_expectation_that_fails_by_chance_counts_only_if_it_fails_more_often() {
    let case = Case::new("loss.yaml");
    let bound = "expectations: [{atEnd: true, metric: {name: failed_requests, atMost: 165}}]";
    case.write("loss.yaml", &(case.read("loss.yaml").replace("10m", "4m") + bound));
    case.expect(0, &["--bless", "--seeds", "1..31"]);
    let result = case.with(UNUSED);
    let figure = "expectation1.failed_expectation";
    assert!(
        result["result"] == "same" && figures_that_are("chance", &result["differences"]).contains(&figure),
        "{result}"
    );
    assert!(figures_that_are("worse", &case.with("traffic[0].rate=40/s")["differences"]).contains(&figure));
}

#[test]
fn a_baseline_and_its_reports_have_the_same_bytes_on_any_number_of_threads() {
    let [one, two] = ["1", "3"].map(|jobs| {
        let case = Case::new("trace.yaml");
        case.expect(0, &["--bless", "--seeds", "1..11", "--jobs", jobs]);
        let text = case.expect(1, &["--set=trace.nodeShare=50%", "--junit=r.xml", "--markdown=r.md", "--jobs", jobs]);
        [text, case.read("r.xml"), case.read("r.md"), case.read("base/trace.json")]
    });
    assert_eq!(one, two);
    assert!(one[1].contains("all.makespan_seconds") && one[1].contains("98 % interval"), "{}", one[1]);
    assert!(one[2].lines().any(|row| row.starts_with("| all.makespan") && row.ends_with("| worse |")), "{}", one[2]);
}

#[test]
fn blessing_a_baseline_of_one_seed_adds_seeds_and_keeps_only_the_users_tolerances() {
    let case = Case::new("loss.yaml");
    case.expect(0, &["--bless", "--digest"]);
    let mut baseline: Value = case.read("base/loss.json").parse().unwrap();
    baseline["digest"] = "ignore".into();
    baseline["tolerance"] = json!({ "*_seconds": 5, "*_after": 3 });
    case.write("base/loss.json", &baseline.to_string());
    assert!(case.expect(1, &["--set", UNUSED]).contains("warning: the baseline of loss has one seed"));
    case.expect(2, &["--bless", "--seeds", "1..4"]);
    case.expect(0, &["--bless", "--seeds", "7..12"]);
    assert!(case.expect(0, &["--bless"]).contains("recorded again, unchanged (5 seeds)"));
    let baseline: Value = case.read("base/loss.json").parse().unwrap();
    assert!(baseline["tolerance"] == json!({ "*_after": 3 }) && baseline["seed"] == 7, "{baseline}");
}

#[test]
fn a_sweep_a_comparison_and_a_baseline_find_the_same_differences() {
    let case = Case::blessed("trace.yaml");
    let folder = case.folder.path();
    case.write("half.yaml", &case.read("trace.yaml").replace("format: csv", "format: csv, nodeShare: 50%"));
    let swept =
        json(folder, &["sweep", "trace.yaml", "--seeds=1..11", "--vary=trace.nodeShare=100%,50%", "--out=sweep"]);
    let compared = json(folder, &["compare", "trace.yaml", "half.yaml", "--seeds=1..11", "--out=compare"]);
    assert_eq!(swept["variations"][1]["differences"], compared["differences"]);
    let worse = figures_that_are("worse", &compared["differences"]);
    assert!(worse.contains(&"all.makespan_seconds") && compared["equal"] == false, "{compared}");
    assert_eq!(figures_that_are("worse", &case.with("trace.nodeShare=50%")["differences"]), worse);
    for stem in ["sweep/differences", "compare/compare"] {
        assert!(case.read(&format!("{stem}.csv")).contains("all.makespan_seconds"), "{stem}");
        assert!(case.read(&format!("{stem}.svg")).contains("makespan"), "{stem}");
    }
    let few = sim(folder, &["sweep", "trace.yaml", "--seeds=1..3", "--vary=trace.nodeShare=100%,50%", "--no-plots"]);
    assert!(printed(&few).contains("No difference can be told from chance with fewer than 5 seeds"), "{few:?}");
}
