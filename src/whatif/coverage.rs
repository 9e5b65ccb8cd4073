//! Finds the workloads that a Service or budget selects, and the reverse, without reading all of
//! them. A large change has findings about each.

use std::sync::Arc;

use clustersim_base::{Name, SortedSet};
use clustersim_objects::{Key, Kind, LabelIndex, Object, SelectorIndex};

use crate::judge::Edit;

/// Indexes of the objects before and after the changes.
pub struct Coverage {
    /// The workloads, each with a pod for each set of labels that its pods have or had.
    samples: Vec<(Key, Arc<Object>)>,
    by_label: LabelIndex<usize>,
    /// The workloads, also those without pods, by the labels of their templates.
    by_template: LabelIndex<Key>,
    /// The Services and budgets.
    selecting: Vec<Arc<Object>>,
    by_selector: SelectorIndex<usize>,
}

/// The labels that each pod of a Service or budget must have.
pub fn required(selecting: &Object) -> Vec<(&Name, &Name)> {
    let of_service = selecting.as_service().into_iter().flat_map(|service| service.spec.selector.iter());
    let budget = selecting.as_pod_disruption_budget().and_then(|budget| budget.spec.selector.as_ref());
    of_service.chain(budget.into_iter().flat_map(|selector| selector.required())).collect()
}

impl Coverage {
    pub fn new(edit: &Edit) -> Coverage {
        let object = |key: &Key| Some(Arc::clone(&edit.after.get(key).or(edit.before.get(key))?.object));
        let mut samples = Vec::new();
        for (pod, owner) in edit.owners {
            // The replacement pod of a StatefulSet has the name of the old one.
            let versions = [edit.before.get(pod), edit.after.get(pod)].into_iter().flatten();
            samples.extend(versions.map(|stored| (owner.clone(), Arc::clone(&stored.object))));
        }
        samples.dedup_by(|a, b| a.0 == b.0 && a.1.pod_labels() == b.1.pod_labels());
        let selecting = edit.all(Kind::Service).chain(edit.all(Kind::PodDisruptionBudget));
        let selecting: Vec<_> = selecting.filter_map(|(key, _)| object(key)).collect();
        let (mut by_label, mut by_selector) = (LabelIndex::default(), SelectorIndex::default());
        for (number, (_, pod)) in samples.iter().enumerate() {
            by_label.insert(&pod.meta().namespace, &pod.meta().labels, &number);
        }
        for (number, object) in selecting.iter().enumerate() {
            by_selector.insert(&object.meta().namespace, required(object), &number);
        }
        let mut by_template = LabelIndex::default();
        for (key, workload) in edit.workloads() {
            workload.pod_labels().iter().for_each(|labels| by_template.insert(key.namespace(), labels, key));
        }
        Coverage { samples, by_label, by_template, selecting, by_selector }
    }

    /// The workloads whose templates a Service or budget may select, in key order.
    pub fn candidates(&self, selecting: &Object) -> Vec<&Key> {
        self.by_template.candidates(&selecting.meta().namespace, required(selecting)).collect()
    }

    /// The workloads with a pod that one of these Services or budgets selects, in key order.
    pub fn behind<'o>(&self, selecting: impl Iterator<Item = &'o Object>) -> Vec<&Key> {
        let mut found = SortedSet::new();
        for object in selecting {
            let candidates = self.by_label.candidates(&object.meta().namespace, required(object));
            let samples = candidates.map(|number| &self.samples[*number]);
            found.extend(samples.filter(|(_, pod)| object.covers(pod)).map(|(owner, _)| owner));
        }
        found.into_iter().collect()
    }

    /// Whether an object of this kind selects this pod, or the pods of this workload.
    pub fn has(&self, kind: Kind, object: &Object) -> bool {
        let Some(labels) = object.pod_labels() else { return false };
        let mut candidates =
            self.by_selector.candidates(&object.meta().namespace, labels).map(|it| &self.selecting[*it]);
        candidates.any(|selecting| selecting.kind() == kind && selecting.covers(object))
    }
}
