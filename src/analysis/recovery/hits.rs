//! Groups pods, missing replicas and reactions by their faults. A run can have thousands of
//! workloads and faults, so a search of the record for each pair would outlast the simulation.

use clustersim_base::{Map, SortedMap, SortedSet, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::fact::{Subject, What};

use crate::model::{Model, Pod};
use crate::origin::Origin;

/// The workloads that one fault may have hurt, and the reactions of the control plane to it.
#[derive(Default)]
pub(super) struct Hit<'r> {
    /// The workloads that have affected pods or lacked replicas because of the fault, each with
    /// those pods. A pod is affected if the fault hit its node, or made one of its containers exit.
    pub workloads: SortedMap<usize, SortedSet<usize>>,
    /// When each node was first found not Ready because of the fault.
    nodes_not_ready: Map<&'r str, Time>,
    /// The same for pods.
    pods_not_ready: Map<&'r Key, Time>,
}

impl Hit<'_> {
    /// When the control plane noticed that a workload had lost something that it needs: one of its
    /// pods is not ready, or the node of one is not Ready. The fault began at `began`.
    pub fn detected(&self, model: &Model, workload: usize, began: Time) -> Option<Time> {
        let pods = model.pods_of(workload);
        let nodes = pods.clone().filter(|pod| pod.alive_at(began)).filter_map(|pod| pod.bound);
        let by_node = nodes.filter_map(|(_, node)| self.nodes_not_ready.get(model.nodes[node].name));
        by_node.chain(pods.filter_map(|pod| self.pods_not_ready.get(pod.key))).min().copied()
    }
}

/// What each fault has hit, in the order of their numbers.
pub(super) fn by_fault<'r>(model: &Model<'r>) -> Vec<Hit<'r>> {
    let mut hits: Vec<Hit> = model.faults().iter().map(|_| Hit::default()).collect();
    if !hits.is_empty() {
        add_pods(model, &mut hits);
        add_shortfalls(model, &mut hits);
        add_reactions(model, &mut hits);
    }
    hits
}

fn add_pods(model: &Model, hits: &mut [Hit]) {
    let faults = model.faults();
    let mut faults_of_node = vec![Vec::new(); model.nodes.len()];
    for (number, fault) in faults.iter().enumerate() {
        model.nodes_hit(fault).into_iter().for_each(|node| faults_of_node[node].push(number));
    }
    let was_there = |pod: &Pod, at: Time| pod.bound.is_some_and(|(bound, _)| bound <= at) && pod.alive_at(at);
    for (index, pod) in model.pods.iter().enumerate() {
        let Some(workload) = pod.workload else { continue };
        let of_node = pod.bound.iter().flat_map(|&(_, node)| &faults_of_node[node]).copied();
        let of_exits = pod.exits.iter().filter_map(|&exit| model.fault_of(exit));
        for fault in of_node.filter(|&fault| was_there(pod, faults[fault].at)).chain(of_exits) {
            if let Some(hit) = hits.get_mut(fault) {
                hit.workloads.entry(workload).or_default().insert(index);
            }
        }
    }
}

fn add_shortfalls(model: &Model, hits: &mut [Hit]) {
    for (number, workload) in model.workloads.iter().enumerate() {
        for step in workload.steps.iter().filter(|step| step.shortfall() > 0) {
            if let Some(fault) = responsible_fault(model, step.fact) {
                hits[fault].workloads.entry(number).or_default();
            }
        }
    }
}

fn add_reactions<'r>(model: &Model<'r>, hits: &mut [Hit<'r>]) {
    for &index in &model.reactions {
        let entry = &model.record.facts[index];
        let (Subject::Object(key), Some(fault)) = (&entry.fact.subject, responsible_fault(model, index)) else {
            continue;
        };
        if let What::NodeReady { .. } = entry.fact.what {
            hits[fault].nodes_not_ready.entry(key.name()).or_insert(entry.at);
        } else if let What::PodReady { .. } = entry.fact.what {
            hits[fault].pods_not_ready.entry(key).or_insert(entry.at);
        }
    }
}

/// The number of the fault that is responsible for a fact, if it had begun by then.
fn responsible_fault(model: &Model, fact: usize) -> Option<usize> {
    let Origin::Fault(number) = model.responsible(fact) else { return None };
    (model.faults().get(number)?.at <= model.record.facts[fact].at).then_some(number)
}
