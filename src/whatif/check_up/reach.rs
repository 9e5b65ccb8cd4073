//! Says which cases of a large cluster some patches can change. The others keep their answers.

use clustersim_analysis::model::path_name;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind, Object};

use super::fixes::Manifests;
use super::rows::Consent;
use super::{Topic, TopicResult};
use crate::NoAnswer;
use crate::answer::Answer;
use crate::change::experiment::Experiment;
use crate::each::{LEAST_NODES, Survey};
use crate::judge::Finding;
use crate::run::simulation::Simulation;
use crate::state;

#[derive(Default)]
pub(super) struct Reach {
    /// The workloads whose restarts may change.
    restarts: SortedSet<Key>,
    /// The workloads that may fare differently if a node with one of their pods goes.
    on_nodes: SortedSet<Key>,
    /// The names of those and of their budgets, as findings have them.
    names: SortedSet<String>,
}

impl Reach {
    /// `None` if all cases must be asked again.
    ///
    /// New pods take room from any workload. Safe patches are applied unread, so they then get all
    /// cases. The patches of questions get the losses of zones, which need the most room.
    pub fn new(cluster: &Experiment, old: &Manifests, new: &Manifests, consent: Consent) -> Option<Reach> {
        if !Reach::applies_to(cluster) {
            return None;
        }
        let quotas = cluster.plan.manifests().filter(|object| object.kind() == Kind::ResourceQuota);
        let with_quota = SortedSet::from_iter(quotas.map(|quota| quota.meta().namespace.as_str()));
        let workloads = || new.objects.iter().filter(|(key, _)| key.kind().has_rollouts());
        let mut reach = Reach::default();
        for (key, object) in new.objects.iter().filter(|(key, object)| old.objects.get(*key) != Some(*object)) {
            if old.objects.get(key).is_some_and(|old| without_strategy(old) == without_strategy(object)) {
                reach.restarts.insert(key.clone());
                continue;
            }
            let moves_pods = key.kind() != Kind::PodDisruptionBudget;
            if moves_pods && consent == Consent::Needless {
                return None;
            }
            reach.names.insert(path_name(key));
            for (other, workload) in workloads().filter(|(other, _)| other.namespace() == key.namespace()) {
                let is_changed = other == key || object.covers(workload) || state::scales(object, other);
                if is_changed {
                    reach.on_nodes.insert(other.clone());
                    reach.names.insert(path_name(other));
                }
                if is_changed || (moves_pods && with_quota.contains(key.namespace())) {
                    reach.restarts.insert(other.clone());
                }
            }
        }
        Some(reach)
    }

    pub fn applies_to(cluster: &Experiment) -> bool {
        let is_still = cluster.changes.is_empty() && cluster.own_end.is_none();
        cluster.plan.nodes.len() >= LEAST_NODES && is_still && !cluster.question.exact
    }

    /// The answers without the patches that also hold in the `survey` with them.
    pub fn kept(
        &self,
        before: &TopicResult,
        survey: &Survey,
        seeds: &[u64],
    ) -> Result<SortedMap<usize, Answer>, NoAnswer> {
        let nodes = match before.topic {
            Topic::NodeDrain | Topic::NodeLoss => self.nodes(&before.survey, survey, seeds)?,
            Topic::ZoneLoss | Topic::Restart => SortedSet::new(),
        };
        let mut kept = SortedMap::new();
        for (number, (case, answer)) in before.cases.iter().zip(&before.answers).enumerate() {
            let is_reached = match before.topic {
                Topic::NodeDrain | Topic::NodeLoss => nodes.contains(&case.name),
                Topic::ZoneLoss => !self.on_nodes.is_empty(),
                Topic::Restart => self.restarts.contains(&survey.workload_of(number)),
            };
            if !is_reached && !answer.findings.iter().any(|finding| self.concerns(finding)) {
                kept.insert(number, answer.clone());
            }
        }
        Ok(kept)
    }

    fn concerns(&self, finding: &Finding) -> bool {
        let mut names = finding.gauges.iter().map(path_name).chain(finding.workloads.iter().cloned());
        names.any(|name| self.names.contains(&name))
    }

    /// The nodes that have a pod of the patched workloads, or other pods than before, in any seed.
    fn nodes(&self, before: &Survey, after: &Survey, seeds: &[u64]) -> Result<SortedSet<String>, NoAnswer> {
        let mut nodes = SortedSet::new();
        for seed in seeds.iter().filter(|_| !self.on_nodes.is_empty()) {
            let (old, new) = (places(before, *seed)?, places(after, *seed)?);
            for place @ (node, workload) in old.keys().chain(new.keys()) {
                if self.on_nodes.contains(workload) || old.get(place) != new.get(place) {
                    nodes.insert(node.to_string());
                }
            }
        }
        Ok(nodes)
    }
}

/// The number of pods in the steady cluster, by node and workload.
fn places(survey: &Survey, seed: u64) -> Result<SortedMap<(Name, Key), usize>, NoAnswer> {
    let first = survey.experiment(0);
    let (steady, ()) = Simulation::run_seed(&first, seed, &|_| Ok(()))?;
    let mut places = SortedMap::new();
    for (key, pod) in state::pods(steady.observer()) {
        let Some(node) = pod.node.clone() else { continue };
        *places.entry((node, steady.owners.get(key).unwrap_or(key).clone())).or_default() += 1;
    }
    Ok(places)
}

fn without_strategy(object: &Object) -> serde_json::Value {
    let mut manifest = object.to_json();
    manifest["spec"]["strategy"].take();
    manifest
}
