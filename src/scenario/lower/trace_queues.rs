//! Fits a trace to the queues of Kueue: their name for GPUs, their namespaces, and the labels by
//! which their flavors find nodes.

use clustersim_base::words::count;
use clustersim_base::{Name, SortedMap};
use clustersim_kueue::setup::{Flavor, Setup};
use clustersim_manifest::InputError;
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_scheduler::policies::{GPU_RESOURCE, WHOLE_GPU};
use clustersim_traces::nodes::NodeRow;
use clustersim_traces::pods::PodRows;
use clustersim_traces::{Text, line_start};

use super::{Lowering, short};

const USUAL_GPU: &str = "nvidia.com/gpu";
/// A job without a queue uses the LocalQueue of this name.
const DEFAULT_QUEUE: &str = "default";

/// How many such nodes the nominal quota of a flavor fills. Its GPUs count, or else its CPU.
fn nodes_for_quota(setup: &Setup, flavor: &Flavor, node: &NodeRow, gpu: &str) -> f64 {
    let gpus = setup.nominal_quota(&flavor.name, gpu).value() as f64 * thousandths_of(gpu) as f64 / WHOLE_GPU as f64;
    if gpus > 0.0 && node.gpus > 0 {
        return gpus / node.gpus as f64;
    }
    setup.nominal_quota(&flavor.name, "cpu").milli_value() as f64 / node.cpu.max(1) as f64
}

/// The thousandths of a GPU for which one unit of a resource stands.
pub fn thousandths_of(gpu_resource: &str) -> i64 {
    if gpu_resource == GPU_RESOURCE { 1 } else { WHOLE_GPU }
}

impl Lowering<'_> {
    /// The GPUs of a trace are those that the queues cover, or that the nodes have.
    pub fn choose_gpu_resource(&mut self) {
        let covered = self.kueue.iter().flat_map(|kueue| &kueue.setup.resources);
        let offered = self.topology.nodes.iter().flat_map(|node| node.shape.allocatable.keys());
        let named = Vec::from_iter(covered.chain(offered));
        if named.iter().all(|name| **name != GPU_RESOURCE) {
            let whole = named.into_iter().find(|name| name.ends_with("/gpu")).cloned();
            let chosen = whole.or(self.kueue.as_ref().map(|_| Name::new(USUAL_GPU)));
            self.gpu_resource = chosen.unwrap_or(Name::new(GPU_RESOURCE));
        }
    }

    /// Gives each row a LocalQueue if the cluster has Kueue. Returns the namespace of each queue.
    pub fn local_queues(&mut self, text: &Text, rows: &mut PodRows) -> SortedMap<Name, Name> {
        let mut namespaces = SortedMap::new();
        let Some(kueue) = self.kueue.clone() else { return namespaces };
        let all = Vec::from_iter(kueue.setup.local_queues.keys());
        let only = all.first().filter(|_| all.len() == 1);
        let default = only.or(all.iter().find(|(_, name)| name == DEFAULT_QUEUE)).map(|(_, name)| name.clone());
        for (number, shape) in rows.shapes.iter_mut().enumerate() {
            if shape.queue.is_empty() {
                shape.queue = default.clone().unwrap_or_default();
            }
            if namespaces.contains_key(&shape.queue) {
                continue;
            }
            let homes = Vec::from_iter(all.iter().filter(|(_, name)| *name == shape.queue).map(|(home, _)| home));
            namespaces.insert(shape.queue.clone(), homes.first().map_or_else(Name::default, |home| (*home).clone()));
            let place = || rows.rows.iter().find(|row| row.shape as usize == number).map(|row| line_start(row.line));
            let queue = short(&shape.queue);
            let message = match homes.len() {
                1 => continue,
                0 if shape.queue.is_empty() => {
                    "this job has no queue, and no LocalQueue is called \"default\"".to_owned()
                }
                0 => format!("no LocalQueue is called \"{queue}\""),
                several => format!("{} a LocalQueue \"{queue}\"", count(several, "namespace") + " have"),
            };
            let error = InputError::new(&text.shown, place(), "queue", message);
            let known = all.iter().map(|(_, name)| name.as_str());
            let error = error.expecting("the name of exactly one LocalQueue in the manifests");
            self.errors.push(if homes.is_empty() { error.suggesting(&shape.queue, known) } else { error });
        }
        namespaces
    }

    /// The number of such nodes that the nominal quotas fill. 0 without Kueue.
    pub fn nodes_of_quotas(&self, node: &NodeRow) -> u64 {
        let Some(setup) = self.kueue.as_ref().map(|kueue| &kueue.setup) else { return 0 };
        let of_flavor = |flavor| nodes_for_quota(setup, flavor, node, &self.gpu_resource).ceil() as u64;
        setup.flavors.iter().map(of_flavor).fold(0, u64::saturating_add)
    }

    /// The labels of equal nodes. The flavors share them in proportion to their quotas.
    pub fn flavor_labels(&mut self, text: &Text, node: &NodeRow, nodes: u64) -> Vec<SortedMap<String, String>> {
        let mut labels = vec![SortedMap::new(); nodes as usize];
        let Some(kueue) = self.kueue.clone() else { return labels };
        let setup = &kueue.setup;
        if setup.flavors.iter().all(|flavor| flavor.spec.node_labels.is_empty() && flavor.levels.is_empty()) {
            return labels;
        }
        let shares =
            Vec::from_iter(setup.flavors.iter().map(|it| nodes_for_quota(setup, it, node, &self.gpu_resource).ceil()));
        let total = shares.iter().sum::<f64>().max(1.0);
        let mut parts = Vec::new();
        let mut given = 0;
        let mut so_far = 0.0;
        for (flavor, share) in setup.flavors.iter().zip(shares) {
            so_far += share;
            let until = (so_far / total * nodes as f64).round() as usize;
            let wide_levels = flavor.levels.iter().filter(|level| **level != HOSTNAME);
            for own in &mut labels[given..until] {
                own.extend(wide_levels.clone().map(|level| (level.to_string(), "one".to_owned())));
                own.extend(flavor.spec.node_labels.iter().map(|(key, value)| (key.to_string(), value.to_string())));
            }
            let domain = if flavor.levels.is_empty() { "" } else { " in one domain of its topology" };
            parts.push(format!("{} has {}{domain}", flavor.name, count(until - given, "node")));
            given = until;
        }
        self.findings().warn(text, None, format!("assumed from the quotas: the flavor {}", parts.join(", ")));
        labels
    }
}
