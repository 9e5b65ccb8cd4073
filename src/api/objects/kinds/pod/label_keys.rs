//! `matchLabelKeys` and `mismatchLabelKeys` of pod affinity. The API server adds them to the
//! selector of the term when it creates a pod (k/k `pkg/registry/core/pod/strategy.go`,
//! applyMatchLabelKeysAndMismatchLabelKeys).
//!
//! The scheduler itself applies the `matchLabelKeys` of topology spread constraints.

use clustersim_base::Name;

use super::PodSpec;
use crate::meta::Labels;
use crate::scheduling::PodAffinityTerm;
use crate::selector::{Operator, Requirement};

impl PodSpec {
    fn affinity_terms(&self) -> impl Iterator<Item = &PodAffinityTerm> {
        let affinity = self.affinity.as_ref();
        let lists = affinity.into_iter().flat_map(|affinity| [&affinity.pod_affinity, &affinity.pod_anti_affinity]);
        lists.flatten().flat_map(|list| {
            list.required.iter().chain(list.preferred.iter().map(|weighted| &weighted.pod_affinity_term))
        })
    }

    /// The labels of a pod that its affinity terms refer to by `matchLabelKeys` and
    /// `mismatchLabelKeys`.
    pub fn affinity_labels(&self, labels: &Labels) -> Labels {
        let keys = self.affinity_terms().flat_map(|term| term.match_label_keys.iter().chain(&term.mismatch_label_keys));
        keys.filter_map(|key| Some((key.clone(), labels.get(key)?.clone()))).collect()
    }

    /// Adds the label keys of each affinity term to its selector, with the values in `labels`. Keys
    /// that the pod does not have are ignored. A term without a selector matches no pod and stays
    /// as it is.
    pub fn merge_label_keys(&mut self, labels: &Labels) {
        let affinity = self.affinity.as_mut();
        let lists =
            affinity.into_iter().flat_map(|affinity| [&mut affinity.pod_affinity, &mut affinity.pod_anti_affinity]);
        for list in lists.flatten() {
            let preferred = list.preferred.iter_mut().map(|weighted| &mut weighted.pod_affinity_term);
            list.required.iter_mut().chain(preferred).for_each(|term| merge(term, labels));
        }
    }
}

fn merge(term: &mut PodAffinityTerm, labels: &Labels) {
    let Some(selector) = &mut term.label_selector else { return };
    for (keys, operator) in [(&term.match_label_keys, Operator::In), (&term.mismatch_label_keys, Operator::NotIn)] {
        let requirement = |key: &Name| {
            let values = vec![labels.get(key)?.clone()];
            Some(Requirement { key: key.clone(), operator, values })
        };
        selector.match_expressions.extend(keys.iter().filter_map(requirement));
    }
}
