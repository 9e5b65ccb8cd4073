//! The main metrics of `summary.json` can be computed again from the CSV files alone.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::program::{printed, sim};

type Row = BTreeMap<String, String>;

pub fn read(folder: &Path, file: &str) -> Vec<Row> {
    csv::Reader::from_path(folder.join(file)).unwrap().deserialize().map(Result::unwrap).collect()
}

fn number(row: &Row, column: &str) -> f64 {
    row[column].parse().unwrap_or_else(|_| panic!("{column} of {row:?}"))
}

fn sum(rows: &[Row], column: &str) -> f64 {
    rows.iter().map(|row| number(row, column)).sum()
}

/// The integral of a value that holds from the time of each row until the next row of its object.
fn integral(rows: &[Row], object: &str, [from, until]: [f64; 2], value: impl Fn(&Row) -> f64) -> f64 {
    let mut next: BTreeMap<&str, f64> = BTreeMap::new();
    let mut total = 0.0;
    for row in rows.iter().rev() {
        let time = number(row, "time").clamp(from, until);
        total += value(row) * (next.insert(&row[object], time).unwrap_or(until) - time);
    }
    total
}

struct Run {
    folder: TempDir,
    metrics: Value,
}

impl Run {
    fn new(scenario: &str) -> Run {
        let folder = tempfile::tempdir().unwrap();
        let output = sim(".", &["run", scenario, "--no-plots", "--json", "--out", folder.path().to_str().unwrap()]);
        Run { folder, metrics: printed(&output).parse::<Value>().unwrap()["metrics"].take() }
    }

    fn table(&self, name: &str) -> Vec<Row> {
        read(self.folder.path(), &format!("{name}.csv"))
    }

    fn end(&self) -> f64 {
        number(self.table("etcd").last().unwrap(), "time")
    }

    fn assert_within(&self, error: f64, figure: &str, computed: f64) {
        let stated = self.metrics[figure].as_f64().unwrap_or_else(|| panic!("no {figure} in {}", self.metrics));
        assert!(stated > 0.0 && (stated - computed).abs() <= error, "{figure}: {stated} against {computed}");
    }

    /// The tables truncate times to microseconds.
    fn assert_equal(&self, figure: &str, computed: f64) {
        self.assert_within(0.001, figure, computed);
    }

    /// The metric comes from one sample per second, and `pods.csv` has exact times.
    fn assert_utilisation(&self, figure: &str, resource: &str, time: [f64; 2]) {
        let time = [time[0].max(number(&self.table("nodes")[0], "time")), time[1]];
        let offered =
            integral(&self.table("nodes"), "node", time, |row| number(row, &format!("{resource}_allocatable")));
        let mut used = 0.0;
        for pod in self.table("pods").iter().filter(|pod| !pod["node"].is_empty()) {
            let end = pod["finished"].parse().or(pod["removed"].parse()).unwrap_or(time[1]);
            used += number(pod, &format!("{resource}_requested")) * (end - number(pod, "scheduled").max(time[0]));
        }
        self.assert_within(0.3, figure, 100.0 * used / offered);
    }
}

#[test]
fn waits_makespan_and_utilisation_follow_from_pods_and_nodes() {
    let run = Run::new("tests/regress/cases/trace.yaml");
    let pods = run.table("pods");
    let waits = Vec::from_iter(pods.iter().map(|pod| number(pod, "scheduled") - number(pod, "created")));
    run.assert_equal("all.wait_mean_seconds", waits.iter().sum::<f64>() / waits.len() as f64);
    run.assert_equal("all.wait_max_seconds", waits.into_iter().fold(0.0, f64::max));
    let time = [number(&pods[0], "created"), pods.iter().map(|pod| number(pod, "finished")).fold(0.0, f64::max)];
    run.assert_equal("all.makespan_seconds", time[1] - time[0]);
    run.assert_utilisation("all.cpu_utilisation", "cpu", time);
    run.assert_utilisation("all.memory_utilisation", "memory", time);
}

#[test]
fn the_losses_of_a_fault_follow_from_replicas_traffic_and_latencies() {
    let run = Run::new("node-failure");
    let fault = number(&run.table("recovery")[0], "at");
    let replicas = run.table("replicas");
    let lack = |column: &str| {
        integral(&replicas, "workload", [fault, run.end()], |row| number(row, "desired") - number(row, column))
    };
    run.assert_equal("fault1.default/web.unavailable_seconds", lack("available"));
    run.assert_equal("all.default/web.missing_pod_seconds", lack("serving"));
    run.assert_equal("fault1.default/web.ready_again_after", number(replicas.last().unwrap(), "time") - fault);

    let traffic = run.table("traffic");
    run.assert_equal("all.default/web.failed_requests", sum(&traffic, "sent") - sum(&traffic, "ok"));
    let latencies = run.table("latencies");
    for percent in [50.0, 95.0, 99.0] {
        let rank = sum(&latencies, "requests") * percent / 100.0;
        let row = (0..latencies.len()).find(|row| sum(&latencies[..=*row], "requests") >= rank).unwrap();
        run.assert_equal(&format!("all.default/web.latency_p{percent}"), 1000.0 * number(&latencies[row], "latency"));
    }
    assert!(run.table("nodes").iter().all(|row| !row["zone"].is_empty()));
    assert!(run.table("etcd").iter().any(|row| !row["commit_latency_p99"].is_empty()));
}

#[test]
fn restarts_starts_and_gpus_follow_from_pods() {
    let run = Run::new("tests/answers/every-metric.yaml");
    let mut pods = run.table("pods");
    pods.retain(|pod| pod["kind"] == "Deployment");
    run.assert_equal("all.default/api.restarts", sum(&pods, "restarts"));
    run.assert_equal("all.pod_start_seconds", (sum(&pods, "ready") - sum(&pods, "created")) / pods.len() as f64);
    run.assert_utilisation("all.gpu_utilisation", "gpus", [0.0, run.end()]);
}

#[test]
fn the_nodes_of_a_cloud_have_capacity_only_while_they_exist() {
    let run = Run::new("spot-interruption");
    run.assert_utilisation("all.cpu_utilisation", "cpu", [0.0, run.end()]);
    run.assert_equal("all.cost", number(run.table("cost").last().unwrap(), "cost"));
}
