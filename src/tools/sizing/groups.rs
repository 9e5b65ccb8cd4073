//! The groups of nodes that can grow, and the settings that let them grow.

use clustersim_base::{Duration, Name};
use clustersim_manifest::InputError;
use clustersim_scenario::units::format_duration;
use clustersim_scenario::{Loaded, node_selection, pools};
use clustersim_simulator::engine::plan::{NodePlan, Plan};
use serde_json::{Value, json};

/// A node group of the scenario, or a pool of imported nodes.
#[derive(Clone, Debug)]
pub struct Group {
    pub name: String,
    /// The number of its nodes, without those that are down in a dump.
    pub nodes: u64,
    growth: Growth,
}

#[derive(Clone, Debug)]
enum Growth {
    /// The group with this index in `cluster.nodes` gets another count.
    Count(usize),
    /// A step adds copies of the selected nodes. `None` if all nodes are of the control plane.
    Copies(Option<String>),
}

/// The groups among which a search chooses.
pub struct Groups {
    /// At least one. The preferred ones come first.
    pub all: Vec<Group>,
    /// The scenario's own steps, after those that delete the nodes that are down.
    steps: Vec<Value>,
    /// Another size for copies.
    capacity: Option<Value>,
}

/// The nodes that are not Ready in a dump.
pub fn down(plan: &Plan) -> Vec<&Name> {
    let nodes = plan.imported.iter().flat_map(|imported| &imported.objects).filter_map(|object| object.as_node());
    nodes.filter(|node| !node.is_ready()).map(|node| &node.meta.name).collect()
}

impl Groups {
    /// Without `wanted`, these are all pools of an imported cluster, or else the first group.
    pub fn new(loaded: &Loaded, wanted: Option<&str>, capacity: Option<Value>) -> Result<Groups, InputError> {
        let mut scenario: Value = serde_json::from_str(&loaded.resolved).expect("a resolved scenario is JSON");
        let (plan, down) = (&loaded.plan, down(&loaded.plan));
        let nodes: Vec<&NodePlan> = plan.first_nodes().collect();
        let copies = |name: &str, nodes: &[&NodePlan]| Group {
            name: name.to_owned(),
            nodes: nodes.iter().filter(|node| !down.contains(&&node.shape.name)).count() as u64,
            growth: Growth::Copies(Some(name.to_owned())),
        };
        let written = scenario["cluster"]["nodes"].as_array().into_iter().flatten().enumerate();
        let written = written.map(|(index, group)| Group {
            name: group["name"].as_str().unwrap_or("worker").to_owned(),
            nodes: group["count"].as_u64().unwrap_or(0),
            growth: Growth::Count(index),
        });
        let mut all: Vec<Group> = written.collect();
        if plan.imported.is_some() {
            let pools = pools::of(&nodes).into_iter().filter(|pool| all.iter().all(|group| group.name != pool.name));
            all.extend(pools.map(|pool| copies(&pool.name, &pool.nodes)).collect::<Vec<_>>());
            if all.is_empty() {
                all.push(Group { name: "worker".to_owned(), nodes: 0, growth: Growth::Copies(None) });
            }
        } else if all.is_empty() {
            let message = format!("\"{}\" has no node group: there is nothing to add nodes to", plan.name);
            return Err(InputError::new("scenario", None, "", message)
                .expecting("a scenario with \"nodes\" in its \"cluster\""));
        }
        let all = match wanted {
            None if plan.imported.is_some() => all,
            None => all[..1].to_vec(),
            Some(wanted) => {
                let selected = || plan.imported.as_ref().and(node_selection::select(&nodes, wanted).ok());
                let named = all.iter().find(|group| group.name == wanted).cloned();
                vec![named.or_else(|| Some(copies(wanted, &selected()?))).ok_or_else(|| unknown(wanted, &all))?]
            }
        };
        if capacity.is_some() && all.iter().any(|group| matches!(group.growth, Growth::Count(_))) {
            let error = InputError::new("--node-size", None, "", "this scenario has groups of nodes".to_owned());
            return Err(error.expecting("--set 'cluster.nodes[0].capacity.cpu=8'"));
        }
        // The pods of a StatefulSet leave a dead node only when its object is gone.
        let deletions =
            down.iter().map(|node| json!({ "at": "0s", "mayFail": true, "delete": { "kind": "Node", "name": node } }));
        let own = if let Value::Array(steps) = scenario["steps"].take() { steps } else { Vec::new() };
        Ok(Groups { all, steps: deletions.chain(own).collect(), capacity })
    }

    /// The settings that add so many nodes to each group.
    pub fn settings(&self, added: &[u64]) -> Vec<String> {
        let (mut sets, mut steps) = (Vec::new(), Vec::new());
        for (group, more) in self.all.iter().zip(added) {
            match &group.growth {
                Growth::Count(index) => sets.push(format!("cluster.nodes[{index}].count={}", group.nodes + more)),
                Growth::Copies(_) if *more == 0 => {}
                Growth::Copies(selector) => {
                    let at_once = format_duration(Duration::ZERO);
                    let mut step = json!({ "count": more, "provisioningDelay": at_once });
                    selector.iter().for_each(|selector| step["selector"] = json!(selector));
                    self.capacity.iter().for_each(|capacity| step["capacity"] = capacity.clone());
                    steps.push(json!({ "at": at_once, "addNodes": step }));
                }
            }
        }
        if self.all.iter().any(|group| matches!(group.growth, Growth::Copies(_))) {
            // The new nodes come first, so that the scenario's own steps find them.
            steps.extend(self.steps.iter().cloned());
            sets.push(format!("steps={}", Value::Array(steps)));
        }
        sets
    }
}

fn unknown(wanted: &str, all: &[Group]) -> InputError {
    let names = all.iter().map(|group| group.name.as_str());
    let error = InputError::new("--group", None, "", format!("there is no group \"{wanted}\""));
    error.expecting(format!("one of {}", names.clone().collect::<Vec<_>>().join(", "))).suggesting(wanted, names)
}
