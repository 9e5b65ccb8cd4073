//! The resource requests of the copy: those of the original, scaled with the nodes.

use clustersim_base::ranks::median;
use clustersim_base::{Name, SortedSet};
use clustersim_objects::{Object, Phase, Quantity, Resources};
use clustersim_simulator::engine::plan::Plan;
use serde_json::{Value, json};

pub const RESOURCES: [&str; 2] = ["cpu", "memory"];

/// The `resources` of a placeholder. Limits would kill or throttle the payload, so they count only
/// as the defaults of requests.
pub fn requests(original: &Resources) -> Value {
    let request = |name| Some((name, json!(original.requests.get(name).or(original.limits.get(name))?)));
    json!({ "requests": RESOURCES.into_iter().filter_map(request).collect::<Value>() })
}

/// In millicores or bytes, as the scheduler counts.
fn amount(resource: &str, quantity: Quantity) -> u64 {
    if resource == "cpu" { quantity.milli_value() } else { quantity.value() }.try_into().unwrap_or(0)
}

/// The free amount of each of the [`RESOURCES`] in a cluster.
pub struct Room {
    /// On the median node.
    node: [u64; 2],
    /// On all nodes that no step or fault names.
    spared: [u64; 2],
}

impl Room {
    /// Tainted nodes count only if there are no others.
    pub fn of(plan: &Plan, touched: &SortedSet<Name>) -> Room {
        let mut nodes = Vec::from_iter(plan.first_nodes().map(|node| &node.shape));
        if nodes.iter().any(|node| node.taints.is_empty()) {
            nodes.retain(|node| node.taints.is_empty());
        }
        let imported = plan.imported.iter().flat_map(|imported| &imported.objects);
        let mut pods = Vec::from_iter(imported.filter_map(|object| Object::as_pod(object)));
        pods.retain(|pod| !matches!(pod.status.phase, Phase::Succeeded | Phase::Failed));
        let mut room = Room { node: [0; 2], spared: [0; 2] };
        for (index, resource) in RESOURCES.into_iter().enumerate() {
            let count = |quantity: Option<&Quantity>| quantity.map_or(0, |it| amount(resource, *it));
            let mut amounts = Vec::new();
            for node in &nodes {
                let mut free = count(node.allocatable.get(resource));
                for pod in pods.iter().filter(|pod| pod.node.as_ref() == Some(&node.name)) {
                    free = free.saturating_sub(count(pod.spec.requests().get(resource)));
                }
                if !touched.contains(&node.name) {
                    room.spared[index] = room.spared[index].saturating_add(free);
                }
                amounts.push(free);
            }
            amounts.sort_unstable();
            room.node[index] = median(&amounts);
        }
        room
    }
}

/// The factor for each of the [`RESOURCES`].
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Scale([f64; 2]);

impl Default for Scale {
    fn default() -> Scale {
        Scale([1.0; 2])
    }
}

impl Scale {
    /// The scales to try, in order. Requests grow only if the verdict depends on it.
    pub fn candidates(scenario: &Room, real: &Room) -> Vec<Scale> {
        let ratio = |from: [u64; 2], to: [u64; 2]| {
            Scale([0, 1].map(|index| if from[index] == 0 { 1.0 } else { to[index] as f64 / from[index] as f64 }))
        };
        let exact = [ratio(scenario.node, real.node), ratio(scenario.spared, real.spared)];
        let capped = exact.map(|scale| Scale(scale.0.map(|factor| factor.min(1.0))));
        let mut all = Vec::new();
        for scale in capped.into_iter().chain(exact) {
            if !all.contains(&scale) {
                all.push(scale);
            }
        }
        all
    }

    /// Rounds down, so that pods which have filled a node exactly still fit.
    pub fn apply(self, container: &mut Value) {
        for (resource, factor) in RESOURCES.into_iter().zip(self.0) {
            if let Some(request) = container.pointer_mut(&format!("/resources/requests/{resource}"))
                && let Some(quantity) = request.as_str().and_then(Quantity::parse)
            {
                let scaled = (amount(resource, quantity) as f64 * factor) as i64;
                let unit = if resource == "cpu" { Quantity::from_milli } else { Quantity::from_bytes };
                *request = json!(unit(scaled));
            }
        }
    }

    pub fn description(self) -> String {
        if self == Scale::default() {
            return "requests of CPU and memory are those of the scenario".to_owned();
        }
        let [cpu, memory] = self.0.map(|factor| factor * 100.0);
        format!("requests are scaled with the nodes: CPU to {cpu:.0} %, and memory to {memory:.0} %")
    }
}
