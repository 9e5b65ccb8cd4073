//! Saves runs when a survey has many nodes or workloads. The ranking says where it did.
//!
//! - Of nodes that are *alike*, only the first is simulated.
//! - Groups of nodes are *drained together*, in one run. That leaves less room and fewer ready pods
//!   than each drain alone, so a run without findings clears all its nodes. Its findings are never
//!   reported: the nodes that they point to get further runs.
//! - The remaining questions are asked [side by side](super::side_by_side).

use clustersim_analysis::model::path_name;
use clustersim_base::words::count;
use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::node::labels::HOSTNAME;
use clustersim_objects::scheduling::{InclusionPolicy, WhenUnsatisfiable};
use clustersim_objects::{Key, Kind, Object, Pod, TopologySpreadConstraint};
use clustersim_simulator::engine::plan::Plan;
use rayon::prelude::*;
use serde_json::json;

use super::side_by_side::SideBySide;
use super::{By, Case, Each, Survey};
use crate::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::PlannedChange;
use crate::judge::{About, Class, Finding};
use crate::room::Room;
use crate::run::simulation::Simulation;
use crate::run::{ObservedRun, SharedSeeds};
use crate::state;

/// With fewer nodes, each gets runs of its own.
pub(crate) const LEAST_NODES: usize = 21;
/// With fewer workloads on fewer nodes, each is restarted in runs of its own.
const LEAST_WORKLOADS: usize = 21;
/// A group has at most this many nodes, and at most one in so many nodes of the cluster.
pub(super) const MOST_TOGETHER: usize = 16;
pub(super) const ONE_IN: usize = 10;
/// A group may hold one node of a workload per this number of its pods, and always at least one.
pub(super) const PODS_PER_NODE: u64 = 4;
/// How often a group is tried, each time without the nodes that the findings point to.
const MOST_TRIES: usize = 3;
/// If none of the first groups is safe, no others are tried.
pub(super) const FIRST_GROUPS: usize = 4;

/// A node just before the change, in all seeds.
#[derive(Clone, Default)]
struct Profile {
    /// What must be equal for nodes to be alike, as JSON.
    likeness: String,
    /// The workloads whose pods a drain moves, as findings name them. Each has the most nodes of a
    /// group that it may be on.
    workloads: SortedMap<String, u64>,
    /// Whether its drain is likely to have findings, or another drain could make it easier.
    goes_alone: bool,
}

/// The questions of a survey are named by their numbers.
pub(super) struct Shortcuts<'s> {
    survey: &'s Survey,
    seeds: usize,
    profiles: Vec<Profile>,
    /// The nodes that an earlier one stands for.
    alike: SortedMap<usize, usize>,
    /// The nodes to drain together. After their runs, only those that were safe.
    groups: Vec<Vec<usize>>,
    side_by_side: Option<SideBySide<'s>>,
}

impl<'s> Shortcuts<'s> {
    /// Looks at the steady cluster of each seed, and plans the runs of the survey.
    pub fn new(survey: &'s Survey, seeds: &[u64], kept: &SortedMap<usize, Answer>) -> Result<Shortcuts<'s>, NoAnswer> {
        let (common, profiles) = (&survey.common, vec![Profile::default(); survey.questions()]);
        let mut it = Shortcuts {
            survey,
            seeds: seeds.len(),
            profiles,
            alike: SortedMap::new(),
            groups: Vec::new(),
            side_by_side: None,
        };
        if kept.len() == survey.questions() {
            return Ok(it);
        }
        for number in kept.keys() {
            it.profiles[*number].goes_alone = true;
        }
        // Other changes, faults and steps would move the pods first.
        let is_still = common.changes.is_empty() && common.own_end.is_none();
        let is_large = match survey.each {
            Each::Node => survey.questions() >= LEAST_NODES,
            Each::Zone => false,
            Each::Workload => common.plan.nodes.len() >= LEAST_NODES || survey.questions() >= LEAST_WORKLOADS,
        };
        if is_large && is_still && !common.question.exact {
            for (number, seed) in seeds.iter().enumerate() {
                // The questions can start from this warm-up.
                let first = survey.experiment(0);
                let (run, ()) = Simulation::run_seed(&first, *seed, &|_| Ok(()))?;
                if survey.each == Each::Node {
                    it.look_at(&run);
                }
                if !depends_on_places(&run) {
                    it.side_by_side.get_or_insert_with(|| SideBySide::new(survey)).look_at(&run);
                }
                if survey.each == Each::Node && number + 1 == seeds.len() && run.was_steady {
                    it.find_alike();
                    it.form_groups(&run);
                }
            }
        }
        let saved = it.alike.len() + it.groups.iter().map(|group| group.len() - 1).sum::<usize>();
        it.plan(survey.questions() - saved - kept.keys().filter(|number| it.is_own(**number)).count());
        Ok(it)
    }

    /// The question whose answer holds for this one.
    pub fn judged_by(&self, number: usize) -> usize {
        self.alike.get(&number).copied().unwrap_or(number)
    }

    pub fn is_own(&self, number: usize) -> bool {
        !self.alike.contains_key(&number)
    }

    fn name(&self, number: usize) -> &'s str {
        &self.survey.questions[number].0
    }

    fn plan(&self, questions: usize) {
        self.survey.common.progress.plan(questions * self.seeds);
    }

    fn look_at(&mut self, run: &ObservedRun) {
        let (pods, plan) = (pods_by_node(run), &run.experiment.plan);
        let budgets = run.all(Kind::PodDisruptionBudget).map(|(_, budget)| budget);
        let is_spent =
            |it: &&Object| it.as_pod_disruption_budget().is_some_and(|it| it.status.disruptions_allowed == 0);
        let held: SortedSet<&Key> = run.coverage().behind(budgets.filter(is_spent)).into_iter().collect();
        let busy = busy_nodes(plan);
        for (profile, (name, ..)) in self.profiles.iter_mut().zip(&self.survey.questions) {
            let pods = pods.get(name.as_str()).map_or(&[][..], Vec::as_slice);
            let node = run.node(name).filter(|node| node.is_ready() && !busy.contains(name.as_str()));
            profile.likeness += &node.map_or_else(|| json!(name).to_string(), |node| likeness(node, pods));
            profile.goes_alone |= node.is_none();
            for (owner, pod) in pods.iter().filter(|(owner, pod)| moves(owner, pod)) {
                let tally = run.tally(owner);
                let is_weak = tally.ready < tally.wanted.max(2) || held.contains(owner);
                profile.goes_alone |= is_weak || depends_on_others(pod, run.get(owner));
                // The move of one pod changes the skew for the next.
                let is_spread = pod.spec.topology_spread_constraints.iter().any(is_hard);
                let most = if is_spread { 1 } else { (tally.ready / PODS_PER_NODE).max(1) };
                profile.workloads.insert(path_name(owner), most);
            }
        }
    }

    fn find_alike(&mut self) {
        let mut first = SortedMap::new();
        let all =
            self.profiles.iter().enumerate().map(|(it, profile)| (it, *first.entry(&profile.likeness).or_insert(it)));
        self.alike = all.filter(|(number, first)| number != first).collect();
    }

    fn form_groups(&mut self, run: &ObservedRun) {
        if self.survey.by != By::Drain || depends_on_places(run) {
            return;
        }
        let most = MOST_TOGETHER.min(self.profiles.len() / ONE_IN);
        let mut groups: Vec<(Vec<usize>, SortedMap<&String, u64>)> = Vec::new();
        // The page shows the first question if there is no weak point.
        for (number, profile) in self.profiles.iter().enumerate().skip(1) {
            if profile.goes_alone || !self.is_own(number) {
                continue;
            }
            let suits = |(nodes, moved): &(Vec<usize>, SortedMap<&String, u64>)| {
                nodes.len() < most
                    && profile.workloads.iter().all(|(name, most)| moved.get(name).is_none_or(|it| it < most))
            };
            let place = groups.iter().position(suits).unwrap_or(groups.len());
            groups.resize_with(groups.len().max(place + 1), Default::default);
            groups[place].0.push(number);
            profile.workloads.keys().for_each(|name| *groups[place].1.entry(name).or_default() += 1);
        }
        let (room, pods) = (Room::new(run.observer(), &run.experiment.plan.timings.scheduler), pods_by_node(run));
        let groups = groups.into_iter().map(|(group, _)| group).filter(|group| group.len() > 1);
        let groups = groups.map(|group| self.with_ample_room(group, &room, &pods));
        self.groups = groups.filter(|group| group.len() > 1).collect();
    }

    /// The nodes of a group whose pods fit on either half of the other nodes. If room is scarcer,
    /// the order of the pods decides, and a drain may fail alone that succeeds among others.
    fn with_ample_room(&self, mut group: Vec<usize>, room: &Room, pods: &PodsByNode) -> Vec<usize> {
        let names: SortedSet<&str> = group.iter().map(|number| self.name(*number)).collect();
        let moved = names.iter().filter_map(|name| pods.get(name)).flatten().filter(|(owner, pod)| moves(owner, pod));
        let moved = Vec::from_iter(moved.map(|(_, pod)| *pod));
        let unplaced = room.unplaced_on_a_half(&moved, &names);
        group.retain(|number| unplaced.iter().all(|pod| pod.node.as_deref() != Some(self.name(*number))));
        group
    }

    /// Simulates the groups, and returns the answers for the nodes that are safe.
    pub fn drain_together(&mut self, seeds: &SharedSeeds) -> Result<SortedMap<usize, Answer>, NoAnswer> {
        let (mut answers, groups) = (SortedMap::new(), std::mem::take(&mut self.groups));
        let (first, others) = groups.split_at(FIRST_GROUPS.min(groups.len()));
        for (wave, is_first) in [(first, true), (others, false)] {
            if !is_first && answers.is_empty() {
                self.plan(wave.iter().map(|group| group.len() - 1).sum());
                break;
            }
            let results: Vec<_> =
                wave.par_iter().with_max_len(1).map(|group| self.clear(group.clone(), seeds)).collect();
            for cleared in results {
                let cleared = cleared?;
                self.groups.extend((!cleared.is_empty()).then(|| cleared.iter().map(|(number, _)| *number).collect()));
                answers.extend(cleared);
            }
        }
        Ok(answers)
    }

    /// The nodes of a group that one run without findings has drained, each with its share of it.
    fn clear(&self, mut group: Vec<usize>, seeds: &SharedSeeds) -> Result<Vec<(usize, Answer)>, NoAnswer> {
        for tries in 1..=MOST_TRIES {
            let answer = Answer { runs: Default::default(), ..self.drain(&group, seeds)? };
            // A Service that loses a single request may lose two in another run, which is harm.
            let is_doubt = |it: &&Finding| {
                it.class != Class::Dip
                    || it.remainder.is_some()
                    || matches!(&it.subject, About::Object(key) if key.kind() == Kind::Service)
            };
            let doubts = Vec::from_iter(answer.findings.iter().filter(is_doubt));
            let mut fleets = answer.seeds.iter().flat_map(|seed| &seed.nodes);
            let is_plain = answer.accepted.is_empty() && fleets.all(|it| it.added.is_empty() && it.moved.is_empty());
            if doubts.is_empty() && is_plain {
                let share = |number: usize| {
                    let findings = answer.findings.iter().filter(|it| self.points_to(it, number)).cloned().collect();
                    (number, answer.share(&self.survey.questions[number].1.description, findings))
                };
                return Ok(group.into_iter().map(share).collect());
            }
            let size = group.len();
            group.retain(|number| !doubts.iter().any(|it| self.points_to(it, *number)));
            if !is_plain || group.len() == size || group.len() < 2 || tries == MOST_TRIES {
                self.plan(size);
                break;
            }
            self.plan(size - group.len() + 1);
        }
        Ok(Vec::new())
    }

    /// Cordons the nodes, and drains one after another.
    fn drain(&self, group: &[usize], seeds: &SharedSeeds) -> Result<Answer, NoAnswer> {
        let mut experiment = self.survey.experiment_of(group);
        let names = Vec::from_iter(group.iter().map(|number| self.name(*number)));
        let mut steps = Vec::from_iter(group.iter().map(|number| self.survey.cordons[*number]));
        steps.extend(experiment.changes.drain(..).flat_map(|change| change.steps));
        let description = format!("drain {}", names.join(", "));
        experiment.changes.push(PlannedChange { number: 0, asked: None, description, steps, loss: None });
        seeds.answer(&experiment, false)
    }

    fn points_to(&self, finding: &Finding, number: usize) -> bool {
        let (workloads, node) = (&self.profiles[number].workloads, Key::node(self.name(number)));
        let is_subject = matches!(&finding.subject, About::Object(key) if workloads.contains_key(&path_name(key)));
        is_subject || finding.gauges.contains(&node) || finding.workloads.iter().any(|it| workloads.contains_key(it))
    }

    /// Adds the answers of further questions that can share their runs.
    pub fn ask_side_by_side(
        &mut self,
        seeds: &SharedSeeds,
        known: &mut SortedMap<usize, Answer>,
    ) -> Result<(), NoAnswer> {
        let open =
            Vec::from_iter((0..self.survey.questions()).filter(|it| !known.contains_key(it) && self.is_own(*it)));
        if let Some(side_by_side) = &mut self.side_by_side {
            known.extend(side_by_side.ask(&open, seeds)?);
        }
        Ok(())
    }

    /// Marks the cases that had no run of their own, and returns a sentence about each shortcut.
    pub fn disclose(&self, cases: &mut [Case]) -> Vec<String> {
        for (number, first) in &self.alike {
            cases[*number].judged_by = Some(self.name(*first).to_owned());
        }
        for (group, number) in self.groups.iter().flat_map(|group| group.iter().map(move |number| (group, number))) {
            let others = group.iter().filter(|other| *other != number);
            cases[*number].drained_with = others.map(|other| self.name(*other).to_owned()).collect();
        }
        let together = count(self.groups.iter().map(Vec::len).sum(), "node");
        let sentences = [
            (
                self.alike.len(),
                format!(
                    "the answer for {} is that of another with the same labels, size and workloads",
                    count(self.alike.len(), "node")
                ),
            ),
            (
                self.groups.len(),
                format!(
                    "{together} are safe to drain alone, as they were together, in {}",
                    count(self.groups.len(), "group")
                ),
            ),
        ];
        let said = sentences.into_iter().filter(|(number, _)| *number > 0);
        let said =
            said.map(|(_, sentence)| sentence).chain(self.side_by_side.as_ref().and_then(|it| it.disclose(cases)));
        said.map(|sentence| format!("{sentence} (--exact simulates each)")).collect()
    }
}

/// Whether it matters on which node each new pod lands.
fn depends_on_places(run: &ObservedRun) -> bool {
    let platform = |(_, node): (&Key, &Object)| {
        ["kubernetes.io/os", "kubernetes.io/arch"].map(|it| node.meta().label(it).cloned())
    };
    let platforms: SortedSet<_> = run.all(Kind::Node).map(platform).collect();
    // With several platforms, or with the scenario's own load, it matters where each pod lands.
    let plan = &run.experiment.plan;
    let has_own_load = plan.has_calls() || (!run.experiment.has_test_traffic && !plan.traffic.is_empty());
    // The scheduler does not know that a node may lack addresses or the network agent. A group
    // that cordons such a node would keep the pods of its other nodes away from it.
    let network = &plan.pod_network;
    let may_lack_network =
        network.is_agent_required || network.addresses_per_node.is_some() || !network.addresses_per_zone.is_empty();
    platforms.len() > 1 || has_own_load || may_lack_network
}

/// The nodes that run a part of the simulated control plane, or a client.
pub(super) fn busy_nodes(plan: &Plan) -> SortedSet<&str> {
    let clients = plan.traffic.iter().map(|source| &source.from);
    let busy = [&plan.etcd, &plan.api_servers, &plan.managers, &plan.schedulers].into_iter().chain(clients);
    let busy: SortedSet<_> = busy.flatten().collect();
    let busy = plan.nodes.iter().filter(|node| busy.contains(&node.machine));
    busy.map(|node| &*node.shape.name).collect()
}

/// The pods of each node with their workloads, in the order of their keys.
type PodsByNode<'r> = SortedMap<&'r str, Vec<(&'r Key, &'r Pod)>>;

pub(super) fn pods_by_node<'r>(run: &'r ObservedRun) -> PodsByNode<'r> {
    let mut pods = PodsByNode::new();
    for (key, pod) in state::pods(run.observer()) {
        let owner = run.observer().workload_of_pod(key).unwrap_or(key);
        pod.node.iter().for_each(|node| pods.entry(node.as_str()).or_default().push((owner, pod)));
    }
    pods
}

/// Whether a drain evicts the pod.
pub(super) fn moves(owner: &Key, pod: &Pod) -> bool {
    !owner.kind().has_pod_per_node() && !pod.is_mirror()
}

/// Nodes are alike if only their names differ, and those of pods that nothing ties to a node.
fn likeness(node: &clustersim_objects::Node, pods: &[(&Key, &Pod)]) -> String {
    let of_pod = |(owner, pod): &(&Key, &Pod)| {
        let affinity = pod.spec.affinity.as_ref().and_then(|it| it.node_affinity.as_ref()?.required.as_ref());
        let names_nodes = affinity
            .into_iter()
            .flat_map(|it| &it.node_selector_terms)
            .any(|term| !term.match_fields.is_empty() || term.match_expressions.iter().any(|it| it.key == HOSTNAME));
        let is_unique = moves(owner, pod) && (names_nodes || pod.spec.uses_claims() || owner.kind().is_finite());
        let (meta, name) = (&pod.meta, is_unique.then_some(&pod.meta.name));
        json!([owner.to_string(), name, meta.labels, meta.finalizers, pod.is_ready(), meta.is_deleting()])
    };
    let labels = node.meta.labels.iter().filter(|(key, value)| **key != HOSTNAME && **value != node.meta.name);
    let (spec, pods) = (&node.spec, Vec::from_iter(pods.iter().map(of_pod)));
    json!([Vec::from_iter(labels), spec.taints, spec.unschedulable, node.status.allocatable, pods]).to_string()
}

pub(super) fn is_hard(spread: &TopologySpreadConstraint) -> bool {
    spread.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
}

/// Whether the places of other workloads' pods, or cordons, may open nodes to this pod.
pub(super) fn depends_on_others(pod: &Pod, owner: Option<&Object>) -> bool {
    let affinity = pod.spec.affinity.as_ref();
    let mut apart = affinity.and_then(|it| it.pod_anti_affinity.as_ref()).into_iter().flat_map(|it| &it.required);
    let own = owner.and_then(Object::workload).and_then(|it| it.selector);
    let counts_others = |it: &TopologySpreadConstraint| {
        is_hard(it) && (it.label_selector.as_ref() != own || it.node_taints_policy == Some(InclusionPolicy::Honor))
    };
    affinity.and_then(|it| it.pod_affinity.as_ref()).is_some_and(|it| !it.required.is_empty())
        || apart.any(|term| term.topology_key != HOSTNAME)
        || pod.spec.topology_spread_constraints.iter().any(counts_others)
}
