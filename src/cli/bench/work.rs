//! The runs that `sim bench --suite` and `--growth` measure, and what they cost.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Order};
use clustersim_bench::measure;
use clustersim_clients::operator::{Action, Step};
use clustersim_report::Report;
use clustersim_scenario::{InputError, Source};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::host::sim;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::cluster::ClusterStart;
use super::years::WholeCommand;

/// The pods of each Deployment of `bench-cluster`, which has one Deployment per node.
const PODS_PER_NODE: u64 = 30;

/// One or more runs of a shipped scenario.
#[derive(Clone, Serialize, Deserialize)]
pub struct BenchWork {
    scenario: String,
    /// As for `--set`.
    sets: Vec<String>,
    /// The number of copies of the workload that arrive one by one. A scenario file with that many
    /// steps would exceed the limits of input files.
    arrivals: u64,
    /// Runs this many seeds with all checks.
    seeds: Option<u64>,
    /// Also computes the summary.
    summarises: bool,
    /// The scenario, if it is not a shipped one.
    text: Option<String>,
    /// Runs this command instead.
    command: Option<WholeCommand>,
    pub exact: bool,
}

/// The cost of a [`BenchWork`], from the scenario's text to the records.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct MeasuredCost {
    pub cpu_seconds: f64,
    pub peak_bytes: u64,
    /// 0 if no reports are written.
    pub file_bytes: u64,
    pub events: u64,
    pub messages: u64,
    pub revisions: u64,
    pub counted_renewals: u64,
    /// Whether all invariants, expectations and steps held.
    pub held: bool,
    /// The digest of the last run.
    pub digest: String,
}

impl BenchWork {
    pub fn shipped(scenario: &str) -> BenchWork {
        BenchWork {
            scenario: scenario.to_owned(),
            sets: Vec::new(),
            arrivals: 0,
            seeds: None,
            summarises: false,
            text: None,
            command: None,
            exact: false,
        }
    }

    pub fn of(command: WholeCommand) -> BenchWork {
        BenchWork { command: Some(command), ..BenchWork::shipped("") }
    }

    pub fn set(mut self, path: &str, value: impl std::fmt::Display) -> BenchWork {
        self.sets.push(format!("{path}={value}"));
        self
    }

    pub fn with_seeds(self, seeds: u64) -> BenchWork {
        BenchWork { seeds: Some(seeds), ..self }
    }

    pub fn with_summary(self) -> BenchWork {
        BenchWork { summarises: true, ..self }
    }

    /// The pods of [`BenchWork::trace`] as a CSV file, with the scheduler alone and a summary.
    pub fn placement(nodes: u64, pods: u64, seconds: u64) -> BenchWork {
        let mut stream = Seed(1).stream("trace");
        let mut rows = "name,cpu,memory,arrival,duration\n".to_owned();
        for number in 0..pods {
            let arrival = number * seconds * 1000 * 5 / 6 / pods;
            let duration = seconds * 10 + stream.below(seconds * 140);
            rows += &format!("task-{number},1,2Gi,{arrival}ms,{duration}ms\n");
        }
        let trace = json!({ "format": "csv", "pods": "pods", "files": { "pods": rows }, "schedulerAlone": {} });
        let cluster = json!({ "nodes": [{ "count": nodes, "capacity": { "cpu": "32", "memory": "128Gi" } }] });
        let scenario = json!({ "version": 1, "name": "placement", "cluster": cluster, "trace": trace });
        BenchWork { text: Some(scenario.to_string()), ..BenchWork::shipped("placement.json") }.with_summary()
    }

    /// Jobs of 1 to 32 GPUs at a load of 90 %, in 5 cohorts of 6 queues that borrow and preempt.
    pub fn queues(jobs: u64) -> BenchWork {
        let manifest = |kind: &str, name: &str, spec: serde_json::Value| {
            let version = "kueue.x-k8s.io/v1beta2";
            json!({ "manifest": { "apiVersion": version, "kind": kind, "metadata": { "name": name }, "spec": spec } })
        };
        let mut workload = vec![manifest("ResourceFlavor", "gpu", json!({}))];
        for number in 0..30 {
            let name = format!("team-{number}");
            let flavor = json!({ "name": "gpu", "resources": [{ "name": "nvidia.com/gpu", "nominalQuota": 64 }] });
            let spec = json!({
                "namespaceSelector": {},
                "cohortName": format!("group-{}", number / 6),
                "preemption": { "withinClusterQueue": "LowerPriority", "reclaimWithinCohort": "Any" },
                "resourceGroups": [{ "coveredResources": ["nvidia.com/gpu"], "flavors": [flavor] }],
            });
            workload.push(manifest("ClusterQueue", &name, spec));
            workload.push(manifest("LocalQueue", &name, json!({ "clusterQueue": name })));
        }
        let mut stream = Seed(1).stream("trace");
        let mut rows = "name,queue,priority,gpus,arrival,duration\n".to_owned();
        for number in 0..jobs {
            let gpus = [1, 1, 1, 2, 2, 4, 8, 8, 16, 32][stream.index(10)];
            let [queue, priority, duration] = [30, 3, 6_800].map(|bound| stream.below(bound));
            rows += &format!("job-{number},team-{queue},{priority},{gpus},{},{}\n", number * 15, 60 + duration);
        }
        let files = json!({ "jobs": rows });
        let trace = json!({ "format": "csv", "pods": "jobs", "files": files, "nodeSize": {}, "schedulerAlone": {} });
        let scenario = json!({ "version": 1, "name": "queues", "cluster": {}, "workload": workload, "trace": trace });
        BenchWork { text: Some(scenario.to_string()), ..BenchWork::shipped("queues.json") }.with_summary()
    }

    /// A running cluster with 30 pods per node that loses a node.
    pub fn cluster(nodes: u64) -> BenchWork {
        BenchWork::shipped("bench-cluster").set("cluster.nodes[0].count", nodes).set("workload[0].copies", nodes)
    }

    pub fn without_faults(self) -> BenchWork {
        self.set("faults", "[]").set("expectations", "[]")
    }

    /// The same cluster, created during the run: 500 pods per second, and ten more minutes.
    pub fn brought_up(nodes: u64) -> BenchWork {
        let mut work = BenchWork::cluster(nodes);
        work.sets.extend(ClusterStart::Empty.sets());
        work.set("duration", format!("{}s", 600 + nodes * PODS_PER_NODE / 500))
    }

    pub fn idle(nodes: u64, seconds: u64) -> BenchWork {
        BenchWork::cluster(nodes).without_faults().set("workload", "[]").set("duration", format!("{seconds}s"))
    }

    /// A day in which 1 % of the Deployments get a new image each hour.
    pub fn day(nodes: u64) -> BenchWork {
        let rollouts = (nodes * 24).div_ceil(100);
        let step = |nth: u64| {
            let image = json!({ "workload": format!("web-{}", nth + 1), "container": "nginx", "image": "nginx:1.30" });
            json!({ "at": format!("{}s", 30 + nth * 86_400 / rollouts), "setImage": image })
        };
        let image = json!({ "size": "70M", "preloaded": true });
        BenchWork::cluster(nodes)
            .without_faults()
            .set("duration", "24h")
            .set("cluster.images.list", json!({ "nginx:1.29": image, "nginx:1.30": image }))
            .set("steps", (0..rollouts).map(step).collect::<serde_json::Value>())
    }

    /// Twenty pods per node under an autoscaler, as `autoscaling.use` names it. One by one,
    /// the Deployments lose 60 % of their pods in the first half of the run, and get them back in
    /// the second.
    pub fn autoscaled(autoscaler: &str, nodes: u64, seconds: u64) -> BenchWork {
        let step = |nth: u64| {
            let scale =
                json!({ "workload": format!("web-{}", nth % nodes + 1), "replicas": if nth < nodes { 8 } else { 20 } });
            json!({ "at": format!("{}s", 10 + nth / nodes * seconds / 2 + nth % nodes * seconds / 3 / nodes), "scale": scale })
        };
        let labels = json!({ "app": "web-{copy}" });
        let container =
            json!({ "name": "web", "image": "web:1", "resources": { "requests": { "cpu": "380m", "memory": "1Gi" } } });
        let template = json!({ "metadata": { "labels": labels }, "spec": { "containers": [container] } });
        let spec = json!({ "replicas": 20, "selector": { "matchLabels": labels }, "template": template });
        let web = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web-{copy}" }, "spec": spec });
        BenchWork::shipped("autoscalers-day")
            .without_faults()
            .set("duration", format!("{seconds}s"))
            .set("autoscaling.use", autoscaler)
            .set("autoscaling.clusterAutoscaler.groups.worker.max", 2 * nodes)
            .set("cluster.controlPlane", "{}")
            .set("cluster.nodes[0].count", nodes)
            .set("cluster.nodes[0].instanceType", "m6i.2xlarge")
            .set("workload[0]", json!({ "copies": nodes, "manifest": web }))
            .set("steps", (0..2 * nodes).map(step).collect::<serde_json::Value>())
    }

    /// Pods without a controller arrive at random in the first five sixths of the run. Each runs
    /// for 1 to 15 % of the run's duration.
    pub fn trace(nodes: u64, pods: u64, seconds: u64) -> BenchWork {
        let requests = json!({ "cpu": "1", "memory": "2Gi" });
        let container = json!({ "name": "main", "image": "nginx:1.29", "resources": { "requests": requests } });
        let spec = json!({ "restartPolicy": "Never", "containers": [container] });
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "task" }, "spec": spec });
        let runs =
            json!({ "uniform": { "low": format!("{}ms", seconds * 10), "high": format!("{}ms", seconds * 150) } });
        BenchWork { arrivals: pods, ..BenchWork::idle(nodes, seconds) }
            .set("workload", json!([{ "manifest": pod }]))
            .set("behaviours", json!({ "task": { "exitsAfter": runs } }))
    }

    /// Runs the work in a child process, so that the peak of memory is its own.
    pub fn measure(&self) -> Result<MeasuredCost, String> {
        measure::in_child(&["--child-work".to_owned()], &serde_json::to_vec(self).expect("work can be written"))
    }

    /// Runs the work in this process.
    pub fn simulate(&self) -> Result<MeasuredCost, Vec<InputError>> {
        if let Some(command) = &self.command {
            let failure = |error: std::io::Error| vec![InputError::new("the command", None, "", error.to_string())];
            return command.simulate(self.exact).map_err(failure);
        }
        let (mut cost, mut result) = (MeasuredCost { held: true, ..MeasuredCost::default() }, Ok(()));
        let cpu_seconds = measure::time(|| {
            result = match self.seeds {
                None => self.add_run(&mut cost),
                Some(seeds) => (0..seeds).try_for_each(|seed| self.clone().set("seed", seed).add_run(&mut cost)),
            };
        });
        result.map(|()| MeasuredCost { cpu_seconds, peak_bytes: measure::peak_memory(), ..cost })
    }

    fn add_run(&self, cost: &mut MeasuredCost) -> Result<(), Vec<InputError>> {
        let source = match &self.text {
            Some(text) => Source { file: self.scenario.clone(), text: text.clone().into(), folder: None },
            None => clustersim_scenario::find(&self.scenario).map_err(|error| vec![error])?,
        };
        let mut plan = clustersim_scenario::load(&source, &self.sets)?.plan;
        if self.arrivals > 0 {
            spread_arrivals(&mut plan, self.arrivals);
        }
        let options = Options { check_full: self.seeds.is_some(), exact: self.exact, ..Options::default() };
        let record = sim::run(plan, options, &mut |_| {});
        if self.summarises {
            std::hint::black_box(clustersim_report::text::summary(&Report::new(&record), false));
        }
        for violation in &record.violations {
            fail!("an invariant is broken: {violation}");
        }
        cost.events += record.counts.events;
        cost.messages += record.counts.messages;
        cost.revisions += record.counts.revisions;
        cost.counted_renewals += record.counts.counted_renewals;
        cost.held &= record.held();
        cost.digest = record.digest.to_string();
        if self.seeds.is_none() {
            // As in `sim run`, the process ends next.
            std::mem::forget(record);
        }
        Ok(())
    }
}

/// Replaces the plan's one pod by steps that each apply a copy.
fn spread_arrivals(plan: &mut Plan, copies: u64) {
    let pod = plan.workload.pop().expect("a trace has a pod");
    let mut stream = Seed(plan.seed).stream("arrivals");
    let (first, last) = (Duration::from_secs(10), plan.duration.scale(5, 6));
    let mut times: Vec<_> = (0..copies).map(|_| plan.start + stream.duration_between(first, last)).collect();
    times.order();
    for (number, at) in times.into_iter().enumerate() {
        let mut copy = (*pod).clone();
        // With eight digits, a copy has the behaviour of the original (`wire::container::names`).
        copy.meta_mut().name = format!("{}-{number:08}", pod.meta().name).into();
        let description = format!("apply {}", copy.meta().name).into();
        plan.steps.push(Step {
            at,
            description,
            action: Action::Apply(vec![Arc::new(copy)]),
            may_fail: false,
            is_workload: false,
            is_arrival: true,
        });
    }
}
