//! Whether a cluster survives the loss of any one node, and of any one zone.
//!
//! Each zone is lost in a run. Pods that come back after the loss of several nodes also come back
//! after the loss of one of them, so these runs answer for most nodes. Another node gets a run
//! only if the scheduler can't simply place its pods elsewhere. In a large cluster, the
//! search ends with the first run that loses a workload which is not tied to its Node.
//!
//! A pool whose limits are unknown does not grow in these runs.

use std::cmp::Reverse;
use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_autoscalers::catalog::Provider;
use clustersim_base::words::count;
use clustersim_base::{Name, Order, SortedMap, SortedSet};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::{Key, Kind, Node, Object, Pod};
use clustersim_scenario::loss::{Domain, Loss};
use clustersim_simulator::engine::plan::{Fault, PowerLoss};
use serde::Serialize;

use crate::NoAnswer;
use crate::change::control_plane;
use crate::change::experiment::Experiment;
use crate::each::power_loss;
use crate::judge::{About, Class, Finding};
use crate::room::Room;
use crate::run::after::FEW_NODES;

/// Workloads that don't come back, each with the cause.
type Casualties = Vec<(String, String)>;

/// In a cluster with at most this many nodes, each gets a run unless a zone's answers for it.
const ALL_TRIED: usize = 8;
/// The most runs for the nodes of a small cluster, and of a large one.
const MOST_RUNS: [usize; 2] = [FEW_NODES, 6];

/// The gravest comes last.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Survives {
    /// Each workload keeps a ready pod, and all pods come back.
    #[default]
    Yes,
    /// All pods come back, but a workload has no ready pod meanwhile.
    Outage,
    Unsure,
    /// Pods don't come back while the lost Nodes exist.
    No,
}

/// The result for all nodes, or for all zones.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Survival {
    pub survives: Survives,
    /// The workloads whose pods don't come back, each with a loss that shows it and the cause.
    pub lost: SortedMap<String, String>,
    /// The workloads that have all their ready pods on one node, or in one zone.
    pub down: SortedSet<String>,
    pub doubts: SortedSet<String>,
    /// The workloads that suffer more than in the cluster of today.
    pub worse_for: Vec<String>,
    /// Whether the search has ended early, so that further workloads may be lost.
    pub is_partial: bool,
    /// The workloads whose pods don't come back in a run, but may in the real cluster.
    #[serde(skip)]
    suspected: SortedSet<String>,
}

impl Survival {
    pub(super) fn gravity(&self) -> (Survives, usize, usize) {
        (self.survives, self.lost.len(), self.down.len())
    }

    pub(super) fn compare(&mut self, today: &Survival) {
        let is_known =
            |name: &&String| today.is_partial || today.suspected.contains(*name) || today.lost.contains_key(*name);
        let down = self.down.iter().filter(|name| !today.down.contains(*name));
        let all: SortedSet<&String> = self.lost.keys().filter(|name| !is_known(name)).chain(down).collect();
        self.worse_for = all.into_iter().cloned().collect();
    }

    /// Takes in the findings of a measure. The pods that it leaves missing are also missing after a
    /// loss, but the runs of losses judge only the pods that were ready.
    pub(super) fn add_missing(&mut self, findings: &[Finding]) {
        for finding in findings.iter().filter(|it| it.class == Class::MissingReplicas) {
            if let About::Object(workload) = &finding.subject {
                self.lost.insert(path_name(workload), format!("even without a loss, {}", finding.summary));
                self.survives = Survives::No;
            }
        }
    }

    /// Takes in the result of a run.
    fn add(&mut self, lost: Vec<(String, String)>, is_large: bool) {
        self.is_partial |= is_large && !lost.is_empty();
        self.lost.extend(lost);
    }

    fn conclude(mut self) -> Survival {
        let grounds = [
            (self.lost.len(), Survives::No),
            (self.doubts.len(), Survives::Unsure),
            (self.down.len(), Survives::Outage),
        ];
        self.survives = grounds.into_iter().find(|(cases, _)| *cases > 0).map_or(Survives::Yes, |(_, it)| it);
        self
    }
}

/// The Ready nodes of a cluster, and their pods.
struct Placement<'c> {
    cluster: &'c Experiment,
    nodes: SortedMap<&'c Name, &'c Node>,
    /// The ready pods of each node with their workloads, apart from those that belong to the node.
    pods: SortedMap<&'c Name, Vec<(Key, &'c Pod)>>,
}

/// Whether no pod of this workload can come back while its lost Node exists, whatever the room.
fn is_tied(workload: &Key) -> bool {
    workload.kind().has_stable_identity() || workload.kind() == Kind::Pod
}

impl<'c> Placement<'c> {
    fn new(cluster: &'c Experiment) -> Placement<'c> {
        let objects: SortedMap<Key, &Object> = cluster.plan.manifests().map(|it| (it.key(), it)).collect();
        let nodes = objects.values().filter_map(|it| it.as_node()).filter(|node| node.is_ready());
        let nodes: SortedMap<&Name, &Node> = nodes.map(|node| (&node.meta.name, node)).collect();
        let owner = |key: &Key| {
            let owner = objects.get(key)?.meta().controller()?.key(key.namespace())?;
            (owner.kind().is_workload() && objects.contains_key(&owner)).then_some(owner)
        };
        let mut pods: SortedMap<&Name, Vec<(Key, &Pod)>> = nodes.keys().map(|name| (*name, Vec::new())).collect();
        for pod in objects
            .values()
            .filter_map(|it| it.as_pod())
            .filter(|it| it.is_active() && it.is_ready() && !it.is_mirror())
        {
            let workload = std::iter::successors(Some(pod.key()), owner).take(3).last().unwrap_or_else(|| pod.key());
            let own =
                pod.node.as_ref().and_then(|node| pods.get_mut(&node)).filter(|_| !workload.kind().has_pod_per_node());
            own.into_iter().for_each(|own| own.push((workload.clone(), pod)));
        }
        Placement { cluster, nodes, pods }
    }

    /// What is known without a run if the nodes of any one place are lost.
    fn known(&self, place: &dyn Fn(&Node) -> String) -> Survival {
        let (mut places, mut survival) = (SortedMap::<&Key, SortedSet<String>>::new(), Survival::default());
        for (node, pods) in self.pods.iter() {
            pods.iter()
                .for_each(|(workload, _)| _ = places.entry(workload).or_default().insert(place(self.nodes[node])));
        }
        for (workload, places) in places.into_iter().filter(|(workload, _)| !workload.kind().is_finite()) {
            let why = match workload.kind() == Kind::Pod {
                true => "no controller that is simulated creates the pod again",
                false => "a StatefulSet replaces no pod until its lost Node is deleted",
            };
            survival.lost.extend(is_tied(workload).then(|| (path_name(workload), why.to_owned())));
            survival.down.extend((places.len() == 1).then(|| path_name(workload)));
        }
        survival
    }

    /// Simulates the loss of nodes. Returns the workloads that don't come back although they are
    /// not tied, each with the cause, and the nodes that are known to be harmless. `open` gets the
    /// doubts.
    fn lose(
        &self,
        loss: Loss,
        nodes: &[&'c Name],
        open: &mut Survival,
    ) -> Result<(Casualties, Vec<&'c Name>), NoAnswer> {
        // The control plane evicts no pod if no node at all is Ready.
        if nodes.len() == self.nodes.len() {
            let all = self.pods.values().flatten().filter(|(workload, _)| !workload.kind().is_finite());
            return Ok((
                all.map(|(workload, _)| (path_name(workload), format!("without {loss}, no node is left"))).collect(),
                Vec::new(),
            ));
        }
        let mut fault = power_loss(self.cluster, &loss);
        if loss.domain == Domain::Node {
            let lost = self.cluster.plan.nodes.iter().filter(|node| nodes.contains(&&node.shape.name));
            fault.fault = Fault::PowerLoss(PowerLoss { on: lost.map(|node| node.machine).collect() });
        }
        let place = loss.to_string();
        let (found, victims) = self.cluster.withstand(vec![(format!("lose {place}"), (loss, fault))])?;
        let is_accepted = |finding: &Finding| self.cluster.question.accepted.iter().any(|it| it.covers(finding));
        let (mut lost, mut suspects, mut is_general) = (Vec::new(), SortedSet::new(), !victims.is_empty());
        for finding in &found {
            let workload = if let About::Object(key) = &finding.subject { Some(key) } else { None };
            let lasts = [Class::ControlPlane, Class::LostPod, Class::MissingReplicas].contains(&finding.would_be);
            if finding.class == Class::Unknown && !is_accepted(finding) && (lasts || finding.would_be == Class::Unknown)
            {
                open.doubts.insert(super::doubt(finding));
                open.suspected.extend(workload.filter(|_| lasts).map(path_name));
            } else if lasts && finding.class != Class::Unknown && !workload.is_some_and(is_tied) {
                let cause = if finding.cause.is_empty() { &finding.summary } else { &finding.cause };
                lost.push((
                    workload.map_or("the control plane".to_owned(), path_name),
                    format!("without {place}, {cause}"),
                ));
            }
            if lasts && !workload.is_some_and(is_tied) {
                is_general |= workload.is_none_or(|it| it.kind().has_pod_per_node());
                suspects.extend(workload);
            }
        }
        let is_harmless = |node: &&&Name| self.pods[*node].iter().all(|(workload, _)| !suspects.contains(&workload));
        let is_clear = !is_general || (suspects.is_empty() && lost.is_empty());
        Ok((lost, nodes.iter().filter(|node| is_clear && is_harmless(node)).copied().collect()))
    }

    /// Loses each zone, and adds the nodes that this shows to be harmless.
    fn of_zones(&self, harmless: &mut SortedSet<&'c Name>) -> Result<Survival, NoAnswer> {
        let mut survival = self.known(&|node| node.zone().to_string());
        let mut zones: SortedMap<String, Vec<&Name>> = SortedMap::new();
        self.nodes.iter().for_each(|(name, node)| zones.entry(node.zone().to_string()).or_default().push(*name));
        // Azure labels a node that is in no availability zone with the number of its fault domain.
        let is_aks = self.cluster.plan.cloud.as_ref().is_some_and(|cloud| cloud.catalog.provider == Provider::Aks);
        let has_domains = is_aks && zones.keys().any(|zone| zone.parse::<u8>().is_ok());
        if zones.contains_key("") || has_domains {
            let lack = if has_domains { "are in no availability zone" } else { "have no zone label" };
            return Ok(Survival {
                doubts: [format!("some nodes {lack}")].into_iter().collect(),
                ..Survival::default()
            });
        }
        let mut zones: Vec<_> = zones.into_iter().collect();
        zones.order_by_key(|(_, nodes)| Reverse(nodes.iter().map(|node| self.pods[node].len()).sum::<usize>()));
        for (name, nodes) in zones {
            let (lost, clear) = self.lose(Loss { domain: Domain::Zone, name, at: None }, &nodes, &mut survival)?;
            harmless.extend(clear);
            survival.add(lost, self.nodes.len() > FEW_NODES);
            if survival.is_partial {
                break;
            }
        }
        Ok(survival)
    }

    /// The nodes whose loss needs a run, the one with the most pods that lack room first. Without
    /// any, the fullest node gets one.
    fn risky(&self, harmless: &SortedSet<&Name>) -> Vec<&'c Name> {
        let plan = &self.cluster.plan;
        let room = Room::of(&mut plan.imported.iter().flat_map(|it| &it.objects), &plan.timings.scheduler);
        // The pods of a webhook may be needed for their own successors.
        let webhooks: String =
            plan.imported.iter().flat_map(|it| it.webhooks()).map(|it| it.to_json().to_string()).collect();
        // A pod stays on its lost node, where it still counts for anti-affinity.
        let is_apart = |pod: &Pod| {
            let terms = pod.spec.affinity.iter().flat_map(|it| &it.pod_anti_affinity).flat_map(|it| &it.required);
            terms.into_iter().any(|term| term.topology_key != *HOSTNAME)
        };
        let is_special = |pod: &&Pod| {
            is_apart(pod)
                || pod.spec.uses_claims()
                || webhooks.contains(&format!("\"namespace\":\"{}\"", pod.meta.namespace))
        };
        let (control_plane, mut risks) = (control_plane::nodes(plan), Vec::new());
        for (name, pods) in self.pods.iter().filter(|(name, _)| !harmless.contains(*name)) {
            // A lost node still counts for the spreading of pods.
            let mut closed = self.nodes[name].clone();
            closed.spec.unschedulable = true;
            let others = room.nodes.iter().filter(|node| node.meta().name != **name).cloned();
            let nodes: Vec<Arc<Object>> = others.chain([Arc::new(Object::Node(closed))]).collect();
            let free: Vec<&Pod> = pods.iter().filter(|(workload, _)| !is_tied(workload)).map(|(_, pod)| *pod).collect();
            let is_special =
                free.iter().any(is_special) || control_plane.contains(name) || self.nodes.len() <= ALL_TRIED;
            risks.push((
                Reverse(room.unplaced(&free, &nodes).len() + usize::from(is_special)),
                Reverse(free.len()),
                *name,
            ));
        }
        risks.order();
        let needed = risks.iter().take_while(|(risk, ..)| risk.0 > 0).count().max(1);
        risks.into_iter().take(needed).map(|(.., name)| name).collect()
    }

    /// Loses the risky nodes in growing batches, and one by one after a failure.
    fn of_nodes(&self, harmless: &SortedSet<&Name>, doubts: SortedSet<String>) -> Result<Survival, NoAnswer> {
        let mut survival = Survival { doubts, ..self.known(&|node| node.meta.name.to_string()) };
        let (mut size, is_large) = (1, self.nodes.len() > FEW_NODES);
        let mut open = self.risky(harmless);
        for _ in 0..MOST_RUNS[usize::from(is_large)] {
            let batch = &open[..size.min(open.len())];
            let Some(first) = batch.first().filter(|_| !survival.is_partial) else { break };
            let (loss, mut unsure) =
                (Loss { domain: Domain::Node, name: first.to_string(), at: None }, Survival::default());
            let (lost, mut done) = self.lose(loss, batch, &mut unsure)?;
            let is_whole = done.len() == batch.len();
            if batch.len() == 1 || is_whole {
                survival.add(lost, is_large);
                survival.doubts.extend(unsure.doubts);
                survival.suspected.extend(unsure.suspected);
                done = batch.to_vec();
            }
            size = if is_whole && is_large { (size * 8).min(self.nodes.len() / 3) } else { 1 };
            open.retain(|node| !done.contains(node));
        }
        if !open.is_empty() && !survival.is_partial {
            survival.doubts.insert(format!("{} not tried (--each node --by loss)", count(open.len(), "node")));
        }
        Ok(survival)
    }
}

/// The results for nodes and for zones. `cluster` comes from `ObservedRun::after`.
pub fn of(cluster: &Experiment) -> Result<[Survival; 2], NoAnswer> {
    let (placement, mut harmless) = (Placement::new(cluster), SortedSet::new());
    let zones = placement.of_zones(&mut harmless)?;
    // The doubts of a run hold for the nodes that it has cleared.
    let doubts = if harmless.is_empty() { SortedSet::new() } else { zones.doubts.clone() };
    Ok([placement.of_nodes(&harmless, doubts)?.conclude(), zones.conclude()])
}
