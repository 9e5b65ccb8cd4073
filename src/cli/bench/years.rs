//! The rows of `sim bench --suite` in which most of the time is quiet. Each is a whole command,
//! with its reports.

use std::path::Path;
use std::process::{Command, Stdio};

use clustersim_bench::measure;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::work::MeasuredCost;

const SCENARIO_FILE: &str = "scenario.json";
const OUTPUT_FOLDER: &str = "output";
/// The requests per second in each hour from midnight to noon. The afternoon mirrors them.
const MORNING: [u32; 13] = [40, 43, 51, 63, 80, 99, 120, 141, 160, 177, 189, 197, 200];

/// A command of `sim` that writes its results into a folder.
#[derive(Clone, Serialize, Deserialize)]
pub struct WholeCommand {
    arguments: Vec<String>,
    scenario: Option<Value>,
}

/// A Deployment and its Service.
fn application(name: &str, replicas: u64) -> [Value; 2] {
    let labels = json!({ "app": name });
    let container = json!({
        "name": "main", "image": "web:1", "ports": [{ "containerPort": 80 }],
        "resources": { "requests": { "cpu": "200m" } },
        "readinessProbe": { "httpGet": { "port": 80 }, "periodSeconds": 5 },
        "lifecycle": { "preStop": { "sleep": { "seconds": 5 } } }
    });
    let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
    let deployment = json!({ "replicas": replicas, "selector": { "matchLabels": labels }, "template": template });
    let service = json!({ "selector": labels, "ports": [{ "port": 80 }] });
    [
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": name }, "spec": deployment }),
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": { "name": name }, "spec": service }),
    ]
}

fn power_losses(machines: Value, mtbf: &str) -> Value {
    json!({ "at": "5m", "every": { "mtbf": mtbf, "repair": { "exponential": "2h" } }, "powerLoss": machines })
}

/// A year in which each node fails with this mean time between failures.
fn year_of(nodes: u64, manifests: Vec<Value>, mtbf: &str) -> Value {
    let workload = Vec::from_iter(manifests.into_iter().map(|manifest| json!({ "manifest": manifest })));
    json!({
        "version": 1, "name": "year", "duration": "365d", "initial": "running",
        "cluster": { "nodes": [{ "name": "worker", "count": nodes, "zones": ["a", "b", "c"] }] },
        "workload": workload,
        "traffic": [{ "service": "web", "rate": "20/s" }],
        "faults": [power_losses(json!({ "groups": ["worker"] }), mtbf)]
    })
}

impl WholeCommand {
    fn run_of(scenario: Value) -> WholeCommand {
        WholeCommand { arguments: ["run", SCENARIO_FILE].map(String::from).into(), scenario: Some(scenario) }
    }

    pub fn year() -> WholeCommand {
        WholeCommand::run_of(year_of(6, application("web", 3).into(), "30d"))
    }

    pub fn year_of_control_plane() -> WholeCommand {
        let mut scenario = year_of(6, application("web", 3).into(), "30d");
        let of_etcd = power_losses(json!({ "components": ["etcd-1", "etcd-2", "etcd-3"] }), "30d");
        scenario["faults"] = json!([scenario["faults"][0], of_etcd]);
        WholeCommand::run_of(scenario)
    }

    pub fn autoscaled_month() -> WholeCommand {
        let target = json!({ "type": "Utilization", "averageUtilization": 60 });
        let autoscaler = json!({
            "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": { "name": "web" },
            "spec": {
                "scaleTargetRef": { "apiVersion": "apps/v1", "kind": "Deployment", "name": "web" },
                "minReplicas": 3, "maxReplicas": 20,
                "metrics": [{ "type": "Resource", "resource": { "name": "cpu", "target": target } }]
            }
        });
        let point =
            |hour: usize| json!({ "at": format!("{hour}h"), "rate": format!("{}/s", MORNING[hour.min(24 - hour)]) });
        let mut scenario = year_of(6, [&application("web", 4)[..], &[autoscaler]].concat(), "30d");
        scenario["duration"] = "30d".into();
        scenario["behaviours"] = json!({ "web": { "cpu": { "perRequest": { "each": "10m" } } } });
        scenario["traffic"] =
            json!([{ "service": "web", "curve": Value::from_iter((0..24).map(point)), "repeat": "24h" }]);
        WholeCommand::run_of(scenario)
    }

    /// Ten pods per node, in Deployments of a hundred. Every tenth Service has clients.
    pub fn large_year(nodes: u64) -> WholeCommand {
        let names = Vec::from_iter((0..nodes.div_ceil(10)).map(|number| format!("app-{number}")));
        let replicas = nodes * 10 / names.len() as u64;
        let mut scenario = year_of(nodes, names.iter().flat_map(|name| application(name, replicas)).collect(), "365d");
        scenario["traffic"] =
            names.iter().step_by(10).map(|name| json!({ "service": name, "rate": "200/s" })).collect();
        WholeCommand::run_of(scenario)
    }

    pub fn sweep(seeds: u64) -> WholeCommand {
        let arguments = ["sweep", "node-failure", "--seeds", &format!("0..{seeds}")].map(String::from).into();
        WholeCommand { arguments, scenario: None }
    }

    /// Runs the command. It must be the only child of this process.
    pub fn simulate(&self, exact: bool) -> std::io::Result<MeasuredCost> {
        let folder = tempfile::tempdir()?;
        if let Some(scenario) = &self.scenario {
            std::fs::write(folder.path().join(SCENARIO_FILE), scenario.to_string())?;
        }
        let mut command = Command::new(std::env::current_exe()?);
        command.args(&self.arguments).args(["--json", "--out", OUTPUT_FOLDER]).args(exact.then_some("--exact"));
        let output = command.current_dir(folder.path()).stderr(Stdio::inherit()).output()?;
        let summary: Value = serde_json::from_slice(&output.stdout)?;
        let count = |name: &str| summary["counts"][name].as_u64().unwrap_or(0);
        Ok(MeasuredCost {
            cpu_seconds: measure::time_of_children(),
            peak_bytes: measure::peak_memory_of_children(),
            file_bytes: bytes_in(&folder.path().join(OUTPUT_FOLDER))?,
            events: count("events"),
            messages: count("messages"),
            revisions: count("revisions"),
            counted_renewals: count("counted_renewals"),
            held: output.status.success(),
            digest: summary["digest"].as_str().unwrap_or_default().to_owned(),
        })
    }
}

fn bytes_in(folder: &Path) -> std::io::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(folder)? {
        bytes += entry?.metadata()?.len();
    }
    Ok(bytes)
}
