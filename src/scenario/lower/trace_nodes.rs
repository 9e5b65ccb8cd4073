//! Adds the nodes of a trace to a cluster: those of a file, or equal ones that suit its pods.

use std::collections::BTreeMap;

use clustersim_base::random::Seed;
use clustersim_base::words::count;
use clustersim_base::{Name, Order, SortedMap};
use clustersim_manifest::InputError;
use clustersim_objects::{Quantity, validation};
use clustersim_scheduler::policies::{GPU_MODEL_LABEL, MOST_GPUS, WHOLE_GPU};
use clustersim_traces::nodes::NodeRow;
use clustersim_traces::pods::{PodRows, Shape};
use clustersim_traces::values::MOST_AMOUNT;
use clustersim_traces::{Text, line_start, names};

use super::cluster::{DEFAULT_REGION, LABEL, Parts, Spot};
use super::study::PODS;
use super::trace_queues::thousandths_of;
use super::{Lowering, MAX_NODES, is_label, short};
use crate::file::{self, Trace, TraceNodeSize};

/// The node group of the trace's nodes, which faults can name.
const GROUP: &str = "trace";
/// The mean load for which the number of nodes is chosen. Some pods then wait, as in a real queue.
const LOAD: f64 = 0.8;
const GIB: i64 = 1 << 30;
/// The GPUs of a node if jobs span several.
const USUAL_GPUS: usize = 8;

impl Trace {
    pub(crate) fn has_nodes(&self) -> bool {
        self.nodes.is_some() || self.node_count.is_some() || self.node_size.is_some()
    }
}

/// A node on which each pod fits. A parallel machine is divided among `count` nodes.
fn node_for(pods: &PodRows, size: &TraceNodeSize, count: Option<u64>, has_quotas: bool) -> NodeRow {
    let shapes = pods.arriving_shapes();
    let most_cpu = shapes.iter().map(|shape| shape.cpu).max().unwrap_or(0) as u64;
    let cores = match pods.processors {
        Some(processors) => (processors as u64).div_ceil(count.unwrap_or(1).max(1)),
        None => most_cpu.div_ceil(1000).next_power_of_two().max(4),
    };
    let cpu = size.cpu.map_or(cores as i64 * 1000, |cpu| cpu.0.milli_value()).min(MOST_AMOUNT);
    let most_gpus = shapes.iter().map(|shape| shape.gpus).max().unwrap_or(0);
    let gpus = size.gpus.map_or(most_gpus, |gpus| gpus as usize);
    // A quota of GPUs is of use only if the nodes have the CPU for it.
    let for_gpus = shapes.iter().filter(|shape| has_quotas && shape.gpus > 0 && size.cpu.is_none());
    let cpu = for_gpus.map(|shape| shape.cpu.saturating_mul((gpus / shape.gpus) as i64)).fold(cpu, i64::max);
    let cpu = cpu.min(MOST_AMOUNT);
    let mut memory = (16 * GIB) as f64;
    for shape in shapes {
        let copies = if shape.cpu > 0 { cpu as f64 / shape.cpu as f64 } else { gpus.max(1) as f64 };
        memory = memory.max(shape.memory as f64 * copies);
    }
    let memory = size.memory.map_or(((memory / GIB as f64).ceil() * GIB as f64) as i64, |memory| memory.0.value());
    NodeRow { line: 1, cpu, memory: memory.min(MOST_AMOUNT), gpus, ..NodeRow::default() }
}

fn count_for(pods: &PodRows, node: &NodeRow) -> u64 {
    if let Some(processors) = pods.processors {
        return (processors as u64 * 1000).div_ceil(node.cpu.max(1) as u64);
    }
    let work = pods.work();
    let on_one_node = work.seconds_on(node.cpu as f64, node.memory as f64, node.gpus as f64 * WHOLE_GPU as f64);
    (on_one_node / work.length.as_secs_f64().max(1.0) / LOAD).ceil() as u64
}

/// How many pods of a shape fit on a node.
fn copies_on(node: &NodeRow, shape: &Shape) -> u64 {
    let gpus = (node.gpus as i64 * WHOLE_GPU, shape.gpus as i64 * shape.gpu_milli);
    let all = [(node.cpu, shape.cpu), (node.memory, shape.memory), gpus, (PODS, 1)];
    all.into_iter().filter_map(|(offered, needed)| offered.checked_div(needed)).min().unwrap_or(1) as u64
}

impl Lowering<'_> {
    /// The allocatable amount of a resource on each node. CPU is in thousandths.
    pub fn offered<'s>(&'s self, resource: &'s str) -> impl Iterator<Item = i64> + 's {
        let amounts = self.topology.nodes.iter().filter_map(move |node| node.shape.allocatable.get(resource));
        amounts.map(move |amount| if resource == "cpu" { amount.milli_value() } else { amount.value() })
    }

    /// The thousandths of GPUs on each node that has any.
    pub fn offered_gpus(&self) -> impl Iterator<Item = i64> {
        self.offered(&self.gpu_resource).map(|units| units.saturating_mul(thousandths_of(&self.gpu_resource)))
    }

    /// The number of GPUs of the largest node, before the equal nodes exist.
    pub fn gpus_of_node(&self, trace: &Trace, pods: &PodRows) -> usize {
        if trace.nodes.is_some() || !trace.has_nodes() {
            return (self.offered_gpus().max().unwrap_or(0) / WHOLE_GPU) as usize;
        }
        let largest = pods.arriving_shapes().iter().map(|shape| shape.gpus).max().unwrap_or(0);
        let stated = trace.node_size.as_ref().and_then(|size| size.gpus);
        stated
            .map_or(if largest > MOST_GPUS { USUAL_GPUS } else { largest }, |gpus| gpus.min(MOST_GPUS as u64) as usize)
    }

    /// Adds the nodes of the trace's file, or a share of them.
    pub fn listed_nodes(&mut self, trace: &Trace, cluster: &file::Cluster, parts: &Parts) {
        let Some(text) = trace.nodes.as_ref().and_then(|name| self.trace_text(trace, name, "nodes")) else { return };
        let mut rows = self.trace_nodes(trace, &text);
        if let Some(sentence) = names::mend(rows.iter_mut().map(|row| &mut row.name).collect(), is_label, "node") {
            self.findings().warn(&text, None, sentence);
        }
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
        self.replayed_nodes(cluster, parts, &text, rows.into_iter().map(|row| (row, SortedMap::new())).collect());
    }

    /// Adds the nodes of `nodeCount` and `nodeSize`, and says what it has assumed.
    pub fn equal_nodes(&mut self, trace: &Trace, cluster: &file::Cluster, parts: &Parts, text: &Text, pods: &PodRows) {
        if trace.nodes.is_some() || !trace.has_nodes() {
            return;
        }
        let size = trace.node_size.clone().unwrap_or_default();
        let node = node_for(pods, &size, trace.node_count, self.kueue.is_some());
        let nodes = trace.node_count.unwrap_or_else(|| {
            let for_quotas = self.nodes_of_quotas(&node).min(pods.rows.len() as u64);
            let for_load = if for_quotas > 0 { for_quotas } else { count_for(pods, &node) };
            for_load.max(pods.nodes_of_largest_gang(|shape| copies_on(&node, shape))).clamp(1, MAX_NODES)
        });
        for (path, value, range) in
            [("trace.nodeCount", nodes, 1..=MAX_NODES), ("trace.nodeSize.gpus", node.gpus as u64, 0..=MOST_GPUS as u64)]
        {
            if !range.contains(&value) {
                let expected = format!("{} to {}", range.start(), range.end());
                return self.error(path, format!("{value} is out of range"), |error| error.expecting(expected));
            }
        }
        if trace.node_count.is_none() || size.cpu.and(size.memory).is_none() || (size.gpus.is_none() && node.gpus > 0) {
            let gpus = if node.gpus > 0 { format!(",nvidia.com/gpu={}", node.gpus) } else { String::new() };
            let message = format!(
                "assumed: {} with cpu={},memory={}{gpus}; --nodes and --node-size set others",
                count(nodes as usize, "node"),
                Quantity::from_milli(node.cpu),
                Quantity::from_bytes(node.memory),
            );
            self.findings().warn(text, None, message);
        }
        let rows = (1..=nodes).map(|number| NodeRow { name: format!("worker-{number}").into(), ..node.clone() });
        let labels = self.flavor_labels(text, &node, nodes);
        self.replayed_nodes(cluster, parts, text, rows.zip(labels).collect());
    }

    fn replayed_nodes(
        &mut self,
        cluster: &file::Cluster,
        parts: &Parts,
        text: &Text,
        rows: Vec<(NodeRow, SortedMap<String, String>)>,
    ) {
        if (self.topology.nodes.len() + rows.len()) as u64 > MAX_NODES {
            self.error("trace.nodes", format!("{} nodes are too many", rows.len()), |error| {
                error.expecting(format!("{MAX_NODES} or less"))
            });
            return;
        }
        let zone = cluster.control_plane.zones.first().map_or("zone-1", String::as_str).to_owned();
        for (row, mut labels) in rows {
            let mut capacity = BTreeMap::from([
                (Name::new("cpu"), Quantity::from_milli(row.cpu)),
                (Name::new("memory"), Quantity::from_bytes(row.memory)),
                (Name::new("pods"), Quantity::from_units(PODS.max(row.cpu / 1000))),
                (Name::new("ephemeral-storage"), Quantity::from_bytes(100 << 30)),
            ]);
            if row.gpus > 0 {
                let milli = row.gpus as i64 * WHOLE_GPU;
                // The API server would refuse the Node.
                if validation::label_value(&row.model).is_some() {
                    let message = format!("the GPU model \"{}\" is not a valid label value", short(&row.model));
                    self.errors
                        .push(InputError::new(&text.shown, Some(line_start(row.line)), "", message).expecting(LABEL));
                }
                capacity.insert(
                    self.gpu_resource.clone(),
                    Quantity::from_units(milli / thousandths_of(&self.gpu_resource)),
                );
                labels.entry(GPU_MODEL_LABEL.to_owned()).or_insert(row.model.clone());
            }
            let spot = Spot { region: DEFAULT_REGION, zone: &zone, rack: &format!("{zone}-rack-1") };
            let name = Name::new(&row.name);
            let both = (&capacity, &capacity);
            if !self.add_node(&name, &spot, both, &labels, Vec::new(), &Name::new(GROUP), &parts.disk, parts.bandwidth)
            {
                let message = format!("another node has the name \"{name}\"");
                self.errors.push(InputError::new(&text.shown, Some(line_start(row.line)), "name", message));
            }
        }
    }
}
