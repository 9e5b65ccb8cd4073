//! The pods that each Service and PodDisruptionBudget has selected.

use std::ops::Range;

use clustersim_base::{Map, SortedSet, Time};
use clustersim_objects::{Key, LabelIndex};

use crate::model::Model;

/// Pods of one owner that have the same labels form a group. Pods keep their first labels here.
#[derive(Default)]
pub struct Selections {
    /// The indexes of the pods in each group.
    groups: Vec<Vec<usize>>,
    /// The groups of each object, with the times in which it selected them.
    selected: Map<Key, Vec<(usize, Range<Time>)>>,
    /// The objects that have selected pods of each workload.
    selecting: Map<usize, Vec<Key>>,
}

impl Selections {
    pub fn new(model: &Model) -> Selections {
        let statuses = &model.record.inventory.statuses;
        let mut all = Selections::default();
        if statuses.selectors.is_empty() {
            return all;
        }
        all.groups.resize(statuses.pod_labels.len(), Vec::new());
        let mut by_label = LabelIndex::default();
        for (number, pod) in model.pods.iter().enumerate() {
            let Some(group) = pod.labels else { continue };
            // Pods without an owner may be in any namespace.
            if all.groups[group].is_empty() || pod.workload.is_none() {
                by_label.insert(pod.key.namespace(), &statuses.pod_labels[group].1, &group);
            }
            all.groups[group].push(number);
        }
        for version in &statuses.selectors {
            let selected = all.selected.entry(version.object.clone()).or_default();
            for (_, time) in selected.iter_mut() {
                time.end = time.end.min(version.at);
            }
            let Some(selector) = &version.value else { continue };
            let candidates = by_label.candidates(version.object.namespace(), selector.required());
            for &group in candidates.filter(|group| selector.matches(&statuses.pod_labels[**group].1)) {
                selected.push((group, version.at..Time::NEVER));
                let Some(workload) = model.pods[all.groups[group][0]].workload else { continue };
                let selecting = all.selecting.entry(workload).or_default();
                if selecting.last() != Some(&version.object) {
                    selecting.push(version.object.clone());
                }
            }
        }
        all
    }

    /// The indexes of an object's pods, each with the time in which the selector matched it.
    pub fn pods(&self, model: &Model, object: &Key) -> Vec<(usize, Range<Time>)> {
        let mut found = Vec::new();
        for (group, time) in self.selected.get(object).into_iter().flatten() {
            let near = self.groups[*group].iter().filter(|pod| model.pods[**pod].key.namespace() == object.namespace());
            found.extend(near.map(|pod| (*pod, time.clone())));
        }
        found
    }

    /// The workloads of these pods. A pod without one stands for itself.
    pub fn owners<'r>(&self, model: &Model<'r>, object: &Key) -> SortedSet<&'r Key> {
        let pods = self.pods(model, object).into_iter().map(|(pod, _)| &model.pods[pod]);
        pods.map(|pod| pod.workload.map_or(pod.key, |workload| model.workloads[workload].key)).collect()
    }

    /// The Services and PodDisruptionBudgets of a workload.
    pub fn of_workload(&self, workload: usize) -> &[Key] {
        self.selecting.get(&workload).map_or(&[], Vec::as_slice)
    }
}
