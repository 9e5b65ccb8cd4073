//! The pods that have no node at the end of a run.

use clustersim_analysis::model::{Model, Pod};
use clustersim_base::{Duration, Map, SortedMap, SortedSet};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;

/// A younger pod that the scheduler has not refused does not wait. A CronJob may just have created
/// it.
const JUST_CREATED: Duration = Duration::from_secs(2);
/// The additional time for a StatefulSet that starts its pods one after another.
const PATIENCE: Duration = Duration::from_secs(3600);

/// What the workloads lack at the end of a run.
#[derive(Default)]
pub(super) struct Waiting {
    /// By workload, or pod without one: the number of pods without a node, and the scheduler's
    /// message about the first.
    all: SortedMap<Key, (usize, Option<String>)>,
    /// The pods without a node, each with its workload.
    pub unplaced: Vec<(Key, Key)>,
    /// The other workloads that have not created all their pods.
    pub uncreated: SortedSet<Key>,
}

/// Simulates a plan. An imported cluster runs for longer if a StatefulSet is still creating pods,
/// since its duration is not the user's choice. The error has the words of a panic.
pub(super) fn simulate(mut plan: Plan) -> Result<(Record, Waiting), String> {
    let record = clustersim_simulation::simulate(plan.clone())?;
    let waiting = Waiting::at_end(&record);
    if plan.imported.is_none() || waiting.uncreated.iter().all(|key| key.kind() != Kind::StatefulSet) {
        return Ok((record, waiting));
    }
    plan.duration += PATIENCE;
    let record = clustersim_simulation::simulate(plan)?;
    let waiting = Waiting::at_end(&record);
    Ok((record, waiting))
}

impl Waiting {
    fn at_end(record: &Record) -> Waiting {
        let model = Model::new(record);
        let refusals = record.facts.iter().filter_map(|entry| match (&entry.fact.subject, &entry.fact.what) {
            (Subject::Object(key), What::Unschedulable { message }) => Some((key, message)),
            _ => None,
        });
        let refusals: Map<&Key, _> = refusals.collect();
        let is_waiting = |pod: &&Pod| {
            let is_active = pod.deleted.is_none() && pod.removed.is_none() && !pod.phase.is_terminal();
            pod.bound.is_none()
                && is_active
                && (refusals.contains_key(pod.key) || pod.created + JUST_CREATED <= model.end)
        };
        let mut all: SortedMap<Key, (usize, Option<String>)> = SortedMap::new();
        let mut unplaced = Vec::new();
        for pod in model.pods.iter().filter(is_waiting) {
            let owner = pod.workload.map_or(pod.key, |workload| model.workloads[workload].key);
            unplaced.push((pod.key.clone(), owner.clone()));
            all.entry(owner.clone()).or_insert_with(|| (0, refusals.get(pod.key).map(ToString::to_string))).0 += 1;
        }
        let uncreated = record.ending.waiting.iter().filter(|group| group.first.is_none());
        let uncreated = uncreated.filter_map(|group| group.workload.clone()).filter(|key| !all.contains_key(key));
        Waiting { uncreated: uncreated.collect(), all, unplaced }
    }

    /// Only the pods that did not wait `before`.
    pub fn since(mut self, before: &Waiting) -> Waiting {
        self.all.retain(|key, (pods, _)| {
            *pods = pods.saturating_sub(before.all.get(key).map_or(0, |(pods, _)| *pods));
            *pods > 0
        });
        self.unplaced.retain(|(_, owner)| self.all.contains_key(owner));
        self
    }

    pub fn pods(&self) -> usize {
        self.all.values().map(|(pods, _)| pods).sum()
    }

    pub fn workloads(&self) -> impl Iterator<Item = &Key> {
        self.all.keys()
    }

    /// The scheduler's message about one of the pods.
    pub fn why(&self) -> Option<String> {
        self.all.values().find_map(|(_, why)| why.clone())
    }
}
