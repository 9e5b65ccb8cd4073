//! Measures whole clusters: the shipped scenario `bench-cluster` in several sizes. Each runs in its
//! own process, so that its peak memory can be measured.

use clustersim_bench::measure;
use clustersim_simulator::engine::Options;
use clustersim_simulator::host::sim;
use serde::{Deserialize, Serialize};

/// The state of `bench-cluster` at the start of a run.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ClusterStart {
    /// All workloads are placed and ready.
    Running,
    /// Everything is created, scheduled and started during the run. Clients may send 500 requests
    /// per second.
    Empty,
}

impl ClusterStart {
    /// The changes to the shipped scenario.
    pub fn sets(self) -> Vec<String> {
        if self == ClusterStart::Running {
            return Vec::new();
        }
        let mut sets = vec!["initial=empty".to_owned(), "duration=15m".to_owned()];
        // The history of 300,000 new pods exceeds the default quota of 2 GiB.
        sets.push(format!("cluster.timings.etcd.quotaBackendBytes={}", 64u64 << 30));
        for client in ["controllerManager", "scheduler", "kubelet"] {
            sets.extend(["clientQps", "clientBurst"].map(|limit| format!("cluster.timings.{client}.{limit}=500")));
        }
        sets
    }
}

/// The figures of one size of `bench-cluster`.
#[derive(Serialize, Deserialize)]
pub struct ClusterFigures {
    pub start: ClusterStart,
    pub nodes: u32,
    pub pods: u32,
    pub virtual_seconds: u64,
    /// From the scenario's text to the record, without reports.
    pub cpu_seconds: f64,
    pub events: u64,
    pub messages: u64,
    pub peak_bytes: u64,
    /// Whether all expectations and invariants held.
    pub held: bool,
    pub digest: String,
}

/// Runs one size in a child process. If that fails, prints the reason and returns `None`.
pub fn measure(nodes: u32, start: ClusterStart, sets: &[String]) -> Option<ClusterFigures> {
    let mut arguments = vec![format!("--child={nodes}")];
    arguments.extend(start.sets().iter().chain(sets).map(|set| format!("--set={set}")));
    let measured = measure::in_child(&arguments, &[]).map(|cluster| ClusterFigures { start, ..cluster });
    measured.inspect_err(|error| fail!("a cluster of {nodes} nodes: {error}")).ok()
}

/// Runs one size. The child process calls this.
pub fn simulate(nodes: u32, sets: &[String]) -> Result<ClusterFigures, Vec<clustersim_scenario::InputError>> {
    let source = clustersim_scenario::find("bench-cluster").map_err(|error| vec![error])?;
    let mut all = vec![format!("cluster.nodes[0].count={nodes}"), format!("workload[0].copies={nodes}")];
    all.extend_from_slice(sets);
    let mut outcome = None;
    let cpu_seconds = measure::time(|| {
        outcome = Some(clustersim_scenario::load(&source, &all).map(|loaded| {
            let seconds = loaded.plan.duration.as_secs();
            (seconds, sim::run(loaded.plan, Options::default(), &mut |_| {}))
        }));
    });
    let (virtual_seconds, record) = outcome.expect("the closure has run")?;
    for violation in &record.violations {
        fail!("an invariant is broken: {violation}");
    }
    Ok(ClusterFigures {
        start: ClusterStart::Running,
        nodes,
        pods: nodes * 30,
        virtual_seconds,
        cpu_seconds,
        events: record.counts.events,
        messages: record.counts.messages,
        peak_bytes: measure::peak_memory(),
        held: record.violations.is_empty() && record.expectations.iter().all(|verdict| verdict.held),
        digest: record.digest.to_string(),
    })
}
