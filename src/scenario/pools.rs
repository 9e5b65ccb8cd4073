//! Finds the node pools of a cluster, and the nodes that new ones are copied from.
//!
//! A pool is a group of the scenario, or the imported nodes with the same pool label of a provider.
//! Other imported nodes form a pool if they have the same size, taints and labels, apart from the
//! labels of their place. Nodes of the control plane belong to no pool.

use std::cmp::Reverse;

use clustersim_base::{Name, Order, SortedMap, SortedSet};
use clustersim_objects::TaintEffect;
use clustersim_simulator::engine::plan::NodePlan;

/// The group of imported nodes without a pool label.
pub const UNLABELLED: &str = "imported";
/// The labels with the provider's name for the size of a machine.
pub const INSTANCE_TYPES: [&str; 2] = ["node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type"];
const ROLE: &str = "node-role.kubernetes.io/";

/// Nodes that grow together.
pub struct Pool<'n> {
    pub name: String,
    /// At least one.
    pub nodes: Vec<&'n NodePlan>,
}

impl Pool<'_> {
    /// Whether a pod without tolerations may run on some node.
    pub fn is_open(&self) -> bool {
        self.nodes.iter().any(|node| node.shape.taints.iter().all(|it| it.effect == TaintEffect::PreferNoSchedule))
    }
}

/// Whether this key of a label or taint marks a node of the control plane.
pub fn marks_control_plane(key: &str) -> bool {
    matches!(key.strip_prefix(ROLE), Some("control-plane" | "controlplane" | "master" | "etcd"))
}

pub fn is_control_plane(node: &NodePlan) -> bool {
    node.shape.labels.keys().any(|key| marks_control_plane(key))
}

/// The pools of these nodes. Pools without taints come first, and among them the largest.
pub fn of<'n>(nodes: &[&'n NodePlan]) -> Vec<Pool<'n>> {
    let workers: Vec<&NodePlan> = nodes.iter().copied().filter(|node| !is_control_plane(node)).collect();
    let identifying = identifying_labels(&workers);
    let mut found: SortedMap<(&Name, Option<Shape>), Vec<&NodePlan>> = SortedMap::new();
    for node in workers {
        let shape = (node.group == *UNLABELLED).then(|| Shape::new(node, &identifying));
        found.entry((&node.group, shape)).or_default().push(node);
    }
    let names: Vec<&str> = found.values().map(|nodes| usual_name(nodes[0])).collect();
    let pool = |(nodes, name): (Vec<&'n NodePlan>, &&str)| {
        let is_taken = nodes[0].group == *UNLABELLED && names.iter().filter(|other| *other == name).count() > 1;
        Pool { name: if is_taken { format!("like-{}", nodes[0].shape.name) } else { (*name).to_owned() }, nodes }
    };
    let mut pools: Vec<Pool> = found.into_values().zip(&names).map(pool).collect();
    pools.order_by_key(|pool| (!pool.is_open(), Reverse(pool.nodes.len())));
    pools
}

fn usual_name(node: &NodePlan) -> &str {
    let role = || node.shape.labels.keys().filter_map(|key| key.strip_prefix(ROLE)).find(|role| *role != "worker");
    if node.group == *UNLABELLED { role().unwrap_or("worker") } else { &node.group }
}

/// The nodes that `count` new ones are copies of. Each new node goes to the zone that has the
/// fewest open nodes, and is like the most common node there. `nodes` must not be empty.
pub fn models<'n>(nodes: &[&'n NodePlan], count: usize, is_open: &dyn Fn(&Name) -> bool) -> Vec<&'n NodePlan> {
    let identifying = identifying_labels(nodes);
    let shapes: Vec<Shape> = nodes.iter().map(|node| Shape::new(node, &identifying)).collect();
    let mut alike: SortedMap<&Shape, usize> = SortedMap::new();
    let mut zones: SortedMap<Vec<&Name>, Vec<(&NodePlan, &Shape)>> = SortedMap::new();
    for (node, shape) in nodes.iter().zip(&shapes) {
        *alike.entry(shape).or_default() += 1;
        let zone = node.shape.labels.iter().filter(|(key, _)| key.ends_with("zone")).map(|(_, value)| value);
        zones.entry(zone.collect()).or_default().push((node, shape));
    }
    let model = |nodes: &[(&'n NodePlan, &Shape)]| {
        let usual = nodes.iter().min_by_key(|(node, shape)| {
            (is_control_plane(node), Reverse(alike.get(shape).copied()), shape.taints.len(), &shape.size)
        });
        usual.expect("a zone has a node").0
    };
    let open = |nodes: &[(&NodePlan, &Shape)]| nodes.iter().filter(|(node, _)| is_open(&node.shape.name)).count();
    let mut zones: Vec<(usize, &NodePlan)> = zones.values().map(|nodes| (open(nodes), model(nodes))).collect();
    let next = |_| {
        let (size, model) = zones.iter_mut().min_by_key(|(size, _)| *size).expect("there are nodes to copy");
        *size += 1;
        *model
    };
    (0..count).map(next).collect()
}

/// The properties of a node that matter to pods, apart from its place.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shape<'n> {
    size: Vec<(&'n Name, i64)>,
    taints: SortedSet<(&'n Name, &'n Name, u8)>,
    labels: Vec<(&'n Name, &'n Name)>,
}

impl<'n> Shape<'n> {
    fn new(node: &'n NodePlan, identifying: &SortedSet<&Name>) -> Shape<'n> {
        let shape = &node.shape;
        // Machines of one type report slightly different memory, and disks grow.
        let size =
            shape.allocatable.iter().filter(|(name, amount)| **name != *"ephemeral-storage" && !amount.is_zero());
        let size = size.map(|(name, it)| (name, if *name == *"memory" { it.value() >> 28 } else { it.milli_value() }));
        let is_of_place =
            |key: &str| ["zone", "zone-id", "region", "rack", "hostname"].iter().any(|it| key.ends_with(it));
        let labels = shape.labels.iter();
        let labels =
            labels.filter(|(key, value)| !is_of_place(key) && **value != shape.name && !identifying.contains(key));
        let taints = shape.taints.iter().map(|taint| (&taint.key, &taint.value, taint.effect as u8));
        Shape { size: size.collect(), taints: taints.collect(), labels: labels.collect() }
    }
}

/// The keys of labels such as serial numbers: at least three nodes have one, each its own value.
fn identifying_labels<'n>(nodes: &[&'n NodePlan]) -> SortedSet<&'n Name> {
    let mut seen: SortedMap<&Name, (usize, SortedSet<&Name>)> = SortedMap::new();
    for (key, value) in nodes.iter().flat_map(|node| &node.shape.labels) {
        let (nodes, values) = seen.entry(key).or_default();
        *nodes += 1;
        values.insert(value);
    }
    seen.into_iter().filter(|(_, (nodes, values))| *nodes >= 3 && values.len() == *nodes).map(|(key, _)| key).collect()
}
