//! Lowers a trace to the workload of a cluster.
//!
//! The trace's nodes are added to those of the groups. Each pod is applied at its arrival time, and
//! exits after its duration; both are divided by `trace.speed`. Starting a container is not faster,
//! so that short pods exist longer than in the trace.
//!
//! GPUs are an extended resource, in thousandths of all GPUs of a node. The GPU model of a node is
//! a label, and the accepted models of a pod are a required node affinity. This is what a device
//! plugin for shared GPUs would show to the API, the default scheduler and the kubelet.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Order, SortedMap, Stream, Time};
use clustersim_manifest::{Concern, InputError, Node, Path, Warning};
use clustersim_objects::{Object, Quantity, validation};
use clustersim_scheduler::policies::{Demand, GPU_MODEL_LABEL, GPU_RESOURCE, Models, WHOLE_GPU};
use clustersim_scheduler::study::{Pod, PodArrival, draw};
use clustersim_simulator::engine::plan::{Action, Behaviour, Step};
use clustersim_simulator::models::distribution::Distribution;
use serde_json::json;

use super::cluster::{DEFAULT_REGION, LABEL, Parts, Spot};
use super::study::PODS;
use super::trace::{NodeRow, PodRow, Text};
use super::{Lowering, MAX_NODES, is_label, short};
use crate::file::{self, Scenario, Trace};
use crate::units::format_duration;

/// The node group of the trace's nodes, which faults can name.
const GROUP: &str = "trace";
/// The default image of the pods. Every node has it.
const IMAGE: &str = "trace:1";
/// The highest speed: 100 years in five minutes.
const MOST_SPEED: u64 = 10_000_000;

/// The parts of the plan that come from a trace.
#[derive(Default)]
pub struct Replay {
    pub steps: Vec<Step>,
    pub behaviours: BTreeMap<Name, Behaviour>,
}

impl Lowering<'_> {
    pub fn replay(&mut self, scenario: &Scenario, cluster: &file::Cluster, parts: &mut Parts) -> Replay {
        let Some(trace) = &scenario.trace else { return Replay::default() };
        let (nodes, rate) = (trace.nodes.is_some(), trace.rate.is_some());
        let idle = [
            (
                "order",
                trace.order.is_some(),
                "with a \"cluster\", the trace's times or a \"rate\" set the order of pods",
                "a scenario without a \"cluster\"",
            ),
            (
                "from",
                trace.from.is_some() && rate,
                "with a \"rate\", the trace's times have no effect",
                "only one of \"from\" and \"rate\"",
            ),
            (
                "load",
                trace.load.is_some() && !rate,
                "without a \"rate\", pods arrive as in the trace",
                "\"rate\" in the same object",
            ),
            (
                "nodeShare",
                trace.node_share.is_some() && !nodes,
                "the trace has no nodes",
                "\"nodes\" in the same object",
            ),
            (
                "nodeColumns",
                trace.node_columns.is_some() && !nodes,
                "the trace has no nodes",
                "\"nodes\" in the same object",
            ),
        ];
        for (field, _, message, expected) in idle.into_iter().filter(|(_, given, ..)| *given) {
            self.error(&super::at("trace", field), message.to_owned(), |error| error.expecting(expected));
        }
        self.no_columns_of_openb(trace);
        let speed = trace.speed.unwrap_or(1);
        if !(1..=MOST_SPEED).contains(&speed) {
            self.error("trace.speed", format!("{speed} is out of range"), |error| {
                error.expecting(format!("1 to {MOST_SPEED}"))
            });
        }
        let mut gpus = self.topology.nodes.iter().map(|node| gpu_milli(&node.shape.allocatable)).sum::<i64>();
        if let Some(name) = &trace.nodes
            && let Some(text) = self.trace_text(trace, name, "nodes")
        {
            let rows = self.trace_nodes(trace, &text);
            gpus += self.replayed_nodes(trace, cluster, parts, &text, rows);
        }
        match &trace.image {
            None => parts.images.preloaded.push(Name::new(IMAGE)),
            Some(image) if image.is_empty() => {
                self.error("trace.image", "the image name is empty".to_owned(), |error| error)
            }
            Some(_) => {}
        }
        let Some(text) = self.trace_text(trace, &trace.pods, "pods") else { return Replay::default() };
        let rows = self.trace_pods(trace, &text);
        if !self.errors.is_empty() {
            return Replay::default();
        }
        let start = self.start + scenario.workload_at.map_or(Duration::ZERO, |at| at.0);
        let arrivals = match trace.rate {
            Some(rate) => self.at_a_rate(trace, rate.0, &rows, gpus, start),
            None => self.at_their_times(trace, speed.max(1), &text, &rows, start),
        };
        self.applied(trace, speed.max(1), &text, &rows, arrivals)
    }

    /// Adds the trace's nodes, or a share of them. Returns the sum of their GPUs, in thousandths.
    fn replayed_nodes(
        &mut self,
        trace: &Trace,
        cluster: &file::Cluster,
        parts: &Parts,
        text: &Text,
        mut rows: Vec<NodeRow>,
    ) -> i64 {
        rows.order_by(|a, b| a.name.cmp(&b.name));
        if let Some(share) = trace.node_share {
            if !(1..=1000).contains(&share.0) {
                self.error("trace.nodeShare", "the share is out of range".to_owned(), |error| {
                    error.expecting("0.1% to 100%")
                });
            }
            let kept = (rows.len() as u64 * share.0.clamp(1, 1000)).div_ceil(1000) as usize;
            Seed(self.seed).stream("trace nodes").shuffle(&mut rows);
            rows.truncate(kept);
            rows.order_by(|a, b| a.name.cmp(&b.name));
        }
        if (self.topology.nodes.len() + rows.len()) as u64 > MAX_NODES {
            self.error("trace.nodes", format!("{} nodes are too many", rows.len()), |error| {
                error.expecting(format!("{MAX_NODES} or less"))
            });
            return 0;
        }
        let zone = cluster.control_plane.zones.first().map_or("zone-1", String::as_str).to_owned();
        let mut gpus = 0;
        for row in rows {
            if !is_label(&row.name) {
                self.row_error(text, row.place, format!("\"{}\" is not a valid node name", short(&row.name)));
                continue;
            }
            let mut capacity = BTreeMap::from([
                (Name::new("cpu"), Quantity::from_milli(row.cpu)),
                (Name::new("memory"), Quantity::from_bytes(row.memory)),
                (Name::new("pods"), Quantity::from_units(PODS)),
                (Name::new("ephemeral-storage"), Quantity::from_bytes(100 << 30)),
            ]);
            let mut labels = SortedMap::new();
            if row.gpus > 0 {
                let milli = row.gpus as i64 * WHOLE_GPU;
                gpus += milli;
                // The API server would refuse the Node.
                if validation::label_value(&row.model).is_some() {
                    let message = format!("the GPU model \"{}\" is not a valid label value", short(&row.model));
                    self.errors.push(InputError::new(&text.shown, Some(row.place), "", message).expecting(LABEL));
                }
                capacity.insert(Name::new(GPU_RESOURCE), Quantity::from_units(milli));
                labels.insert(GPU_MODEL_LABEL.to_owned(), row.model.clone());
            }
            let spot = Spot { region: DEFAULT_REGION, zone: &zone, rack: &format!("{zone}-rack-1") };
            let name = Name::new(&row.name);
            let both = (&capacity, &capacity);
            if !self.add_node(&name, &spot, both, &labels, Vec::new(), &Name::new(GROUP), &parts.disk, parts.bandwidth)
            {
                self.row_error(text, row.place, format!("another node has the name \"{name}\""));
            }
        }
        gpus
    }

    fn row_error(&mut self, text: &Text, place: clustersim_manifest::Place, message: String) {
        self.errors.push(InputError::new(&text.shown, Some(place), "name", message));
    }

    /// The arrivals from `trace.from` on. Pods that were already running then arrive at the start,
    /// with the rest of their duration.
    fn at_their_times(
        &mut self,
        trace: &Trace,
        speed: u64,
        text: &Text,
        rows: &[PodRow],
        start: Time,
    ) -> Vec<Arriving> {
        let from = trace.from.map_or(Duration::ZERO, |from| from.0);
        let end = self.start + self.duration;
        let mut arrivals = Vec::new();
        for (row, pod) in rows.iter().enumerate() {
            let Some(arrival) = pod.arrival else { continue };
            let late = arrival.saturating_sub(from);
            let gone = from.saturating_sub(arrival);
            let at = start + late.scale(1, speed);
            let left = pod.duration.map(|duration| duration.saturating_sub(gone));
            if at <= end && (gone == Duration::ZERO || left.is_none_or(|left| left > Duration::ZERO)) {
                arrivals.push(Arriving { pod: PodArrival { pod: row as u32, copy: None }, at, lasts: left });
            }
        }
        let mut timeless = rows.iter().filter(|pod| pod.arrival.is_none());
        if let Some(first) = timeless.next().filter(|_| !arrivals.is_empty()) {
            let message = format!("{} pods have no arrival time and are left out", 1 + timeless.count());
            let place = Some(first.place);
            self.warnings.push(Warning {
                concern: Concern::Other,
                file: text.shown.clone(),
                place,
                path: String::new(),
                message,
            });
        }
        arrivals.order_by_key(|arriving| arriving.at);
        if arrivals.is_empty() {
            let message = if rows.iter().all(|pod| pod.arrival.is_none()) {
                "the pods have no arrival times".to_owned()
            } else {
                format!("no pod arrives during the run, which starts at {} in the trace", format_duration(from))
            };
            self.errors.push(
                InputError::new(&text.shown, None, "", message)
                    .expecting("arrival times, another \"trace.from\", or a \"trace.rate\""),
            );
        }
        arrivals
    }

    /// Arrivals at random times and in random order.
    fn at_a_rate(&mut self, trace: &Trace, rate_milli: u64, rows: &[PodRow], gpus: i64, start: Time) -> Vec<Arriving> {
        let load = self.load(trace);
        if !(1..=1_000_000_000).contains(&rate_milli) {
            self.error("trace.rate", "the rate is out of range".to_owned(), |error| {
                error.expecting("0.001/s to 1000000/s")
            });
            return Vec::new();
        }
        let mut sorted: Vec<usize> = (0..rows.len()).collect();
        sorted.order_by(|a, b| rows[*a].name.cmp(&rows[*b].name));
        let pods: Vec<Pod> =
            sorted.iter().map(|row| Pod { name: Name::new(&rows[*row].name), demand: demand(&rows[*row]) }).collect();
        let asked: i64 = pods.iter().map(|pod| pod.demand.gpu()).sum();
        // Without GPUs there is no load to reach: each pod arrives once.
        let (capacity, load) = if gpus == 0 || asked == 0 { (asked, 1000) } else { (gpus, load) };
        let order = draw(&pods, 0, capacity, load, self.seed);
        let mut chance: Stream = Seed(self.seed).stream("trace arrivals");
        let end = self.start + self.duration;
        let mut at = start;
        let mut arrivals = Vec::new();
        for arrival in order.pods {
            // The rate is in thousandths per second, so the mean gap is 10^12 ns divided by it.
            let gap = chance.exponential() * 1e12 / rate_milli as f64;
            at += Duration::from_nanos(gap.min(1e18) as u64);
            if at > end {
                break;
            }
            let row = sorted[arrival.pod as usize];
            arrivals.push(Arriving { pod: PodArrival { pod: row as u32, ..arrival }, at, lasts: rows[row].duration });
        }
        arrivals
    }

    /// The steps that apply the arriving pods, and how long these run.
    fn applied(&mut self, trace: &Trace, speed: u64, text: &Text, rows: &[PodRow], arrivals: Vec<Arriving>) -> Replay {
        let mut replay = Replay::default();
        self.pods = self.pods.saturating_add(arrivals.len() as u64);
        if self.pods > super::MAX_PODS {
            let message = format!("{} pods are too many", self.pods);
            self.error("trace.pods", message, |error| error.expecting(format!("{} or less", super::MAX_PODS)));
            return replay;
        }
        if self.fit_into_memory(&text.shown, &text.text, arrivals.len()).is_none() {
            return replay;
        }
        // Pods that differ only in their names are checked once and share their spec.
        let mut checked: SortedMap<_, Option<Arc<Object>>> = SortedMap::new();
        for arriving in arrivals {
            let pod = &rows[arriving.pod.pod as usize];
            let name = arriving.pod.name(&Name::new(&pod.name));
            if !is_label(&name) {
                self.row_error(text, pod.place, format!("\"{}\" is not a valid pod name", short(&pod.name)));
                continue;
            }
            let like =
                checked.entry((pod.cpu, pod.memory, pod.gpus, pod.gpu_milli, &pod.models)).or_insert_with(|| {
                    let manifest = Node::from_json(&manifest_of(&name, pod, trace.image.as_deref().unwrap_or(IMAGE)));
                    let read =
                        crate::manifests::objects(&text.shown, &manifest, &Path::new("trace.pods"), &mut self.errors);
                    read.objects.into_iter().next()
                });
            let Some(mut object) = like.clone() else { continue };
            Arc::make_mut(&mut object).meta_mut().name = name.clone();
            if self.objects.insert(object.key(), object.clone()).is_some() {
                self.row_error(text, pod.place, format!("another manifest has the name {}", object.key()));
            }
            let lasts = arriving.lasts.map(|lasts| lasts.scale(1, speed));
            if let Some(lasts) = lasts {
                let behaviour = Behaviour { exits_after: Some(Distribution::Constant(lasts)), ..Behaviour::default() };
                replay.behaviours.insert(name, behaviour);
            }
            replay.steps.push(step(arriving.at, object));
        }
        replay
    }
}

/// A pod that arrives.
struct Arriving {
    /// Its index is that of the pod's row.
    pod: PodArrival,
    at: Time,
    /// In the trace's time. `None`: until the end of the run.
    lasts: Option<Duration>,
}

fn step(at: Time, object: Arc<Object>) -> Step {
    let description = Name::from(format!("apply {}", object.key()));
    // The last pods of a trace arrive just before the end.
    Step { at, description, action: Action::Apply(vec![object]), may_fail: true, is_workload: false }
}

fn gpu_milli(allocatable: &BTreeMap<Name, Quantity>) -> i64 {
    allocatable.get(GPU_RESOURCE).map_or(0, |quantity| quantity.value())
}

fn demand(pod: &PodRow) -> Demand {
    Demand { cpu: pod.cpu, memory: pod.memory, gpus: pod.gpus, gpu_milli: pod.gpu_milli, models: Models::ANY }
}

/// The manifest of a pod that runs once.
fn manifest_of(name: &str, pod: &PodRow, image: &str) -> serde_json::Value {
    let mut requests = json!({ "cpu": format!("{}m", pod.cpu), "memory": pod.memory.to_string() });
    let mut limits = json!({});
    let milli = pod.gpus as i64 * pod.gpu_milli;
    if milli > 0 {
        // The limit of an extended resource must be equal to its request.
        requests[GPU_RESOURCE] = json!(milli.to_string());
        limits[GPU_RESOURCE] = json!(milli.to_string());
    }
    let mut spec = json!({
        "restartPolicy": "Never",
        "containers": [{ "name": "main", "image": image, "resources": { "requests": requests, "limits": limits } }]
    });
    if milli > 0 && !pod.models.is_empty() {
        let models: Vec<&str> = pod.models.split('|').map(str::trim).collect();
        spec["affinity"] = json!({ "nodeAffinity": { "requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{ "matchExpressions": [{ "key": GPU_MODEL_LABEL, "operator": "In", "values": models }] }]
        }}});
    }
    json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name, "labels": { "app": "trace" } }, "spec": spec })
}
