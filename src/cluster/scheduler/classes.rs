//! Groups the pods on nodes into classes. All pods of a class have the same namespace, labels and
//! pod affinity, and are all terminating or all not. So a selector or affinity term matches either
//! all pods of a class or none.
//!
//! Topology spreading and inter-pod affinity need to know how many matching pods run on which node.
//! With classes, this takes one match per class (about one per ReplicaSet) and one step per node
//! with such pods, instead of one match per pod. Indexes skip most classes that cannot match.
//!
//! Each pod of a StatefulSet or Indexed Job has labels of its own, and so its own class. Topology
//! spreading, which concerns nearly all pods, counts them in a *merged* class without these labels.

use clustersim_base::{KubernetesVersion, Map, Name, ReleaseRule, SortedMap, SortedSet, stable_hash};
use clustersim_objects::kinds::stateful_set::{POD_INDEX_LABEL, POD_NAME_LABEL};
use clustersim_objects::scheduling::{PodAffinity, PodAffinityTerm};
use clustersim_objects::{Affinity, LabelIndex, LabelSelector, Labels, Pod, SelectorIndex, Shared};

use super::nodes::Slot;

/// Stands for the namespaces that a term selects by their labels. No namespace has this name.
const ANY_NAMESPACE: &str = "*";

/// The labels that differ between the pods of one template.
const INDIVIDUAL: [&str; 3] = [POD_NAME_LABEL, POD_INDEX_LABEL, "batch.kubernetes.io/job-completion-index"];

/// A pod affinity or anti-affinity term, after resolving its namespaces.
#[derive(Clone, Debug)]
pub struct Term {
    pub topology_key: Name,
    selector: Option<LabelSelector>,
    namespaces: SortedSet<Name>,
    namespace_selector: Option<LabelSelector>,
}

impl Term {
    fn resolve(term: &PodAffinityTerm, owner_namespace: &Name) -> Term {
        let own = term.namespaces.is_empty() && term.namespace_selector.is_none();
        Term {
            topology_key: term.topology_key.clone(),
            selector: term.label_selector.clone(),
            namespaces: term.namespaces.iter().chain(own.then_some(owner_namespace)).cloned().collect(),
            namespace_selector: term.namespace_selector.clone(),
        }
    }

    fn selects(&self, labels: &Labels) -> bool {
        self.selector.as_ref().is_some_and(|selector| selector.matches(labels))
    }

    /// Whether the term of an existing pod matches the pod to be placed. `namespace_labels` are the
    /// labels of that pod's Namespace object.
    pub fn matches_incoming(&self, namespace: &Name, namespace_labels: &Labels, labels: &Labels) -> bool {
        let in_namespace = self.namespaces.contains(namespace)
            || self.namespace_selector.as_ref().is_some_and(|selector| selector.matches(namespace_labels));
        in_namespace && self.selects(labels)
    }

    /// Whether the term of the pod to be placed matches an existing pod.
    ///
    /// An empty namespace selector matches every namespace. Before 1.37, so does any selector that
    /// matches the empty label set (upstream `mergeAffinityTermNamespacesIfNotEmpty`).
    pub fn matches_existing(
        &self,
        namespace: &Name,
        known: &Map<Name, Shared<Labels>>,
        labels: &Labels,
        release: KubernetesVersion,
    ) -> bool {
        let matches_all = |selector: &LabelSelector| {
            if release.has(ReleaseRule::NegativeNamespaceSelector) {
                selector.is_empty()
            } else {
                selector.matches(&Labels::new())
            }
        };
        let in_namespace = self.namespaces.contains(namespace)
            || self.namespace_selector.as_ref().is_some_and(|selector| {
                known.get(namespace).is_some_and(|labels| selector.matches(labels)) || matches_all(selector)
            });
        in_namespace && self.selects(labels)
    }
}

/// All affinity and anti-affinity terms of a pod.
#[derive(Clone, Debug, Default)]
pub struct Terms {
    pub required: Vec<Term>,
    pub required_anti: Vec<Term>,
    /// Preferred terms with their weights. Anti-affinity terms have negative weights.
    pub preferred: Vec<(i64, Term)>,
}

impl Terms {
    pub fn resolve(affinity: Option<&Affinity>, namespace: &Name) -> Terms {
        let mut terms = Terms::default();
        let Some(affinity) = affinity else { return terms };
        let stanza =
            |affinity: &Option<PodAffinity>, required: &mut Vec<Term>, preferred: &mut Vec<(i64, Term)>, sign: i64| {
                if let Some(affinity) = affinity {
                    required.extend(affinity.required.iter().map(|term| Term::resolve(term, namespace)));
                    preferred.extend(
                        affinity
                            .preferred
                            .iter()
                            .map(|term| (sign * term.weight, Term::resolve(&term.pod_affinity_term, namespace))),
                    );
                }
            };
        stanza(&affinity.pod_affinity, &mut terms.required, &mut terms.preferred, 1);
        stanza(&affinity.pod_anti_affinity, &mut terms.required_anti, &mut terms.preferred, -1);
        terms
    }

    fn all(&self) -> impl Iterator<Item = &Term> {
        let weighted = self.preferred.iter().map(|(_, term)| term);
        self.required.iter().chain(&self.required_anti).chain(weighted)
    }

    pub fn topology_keys(&self) -> impl Iterator<Item = &Name> {
        self.all().map(|term| &term.topology_key)
    }

    /// The selector of each term, with each namespace in which it applies.
    fn selectors(&self) -> impl Iterator<Item = (&str, &LabelSelector)> {
        self.all().flat_map(|term| {
            let any = term.namespace_selector.as_ref().map(|_| ANY_NAMESPACE);
            let namespaces = term.namespaces.iter().map(Name::as_str).chain(any);
            namespaces.filter_map(|namespace| Some((namespace, term.selector.as_ref()?)))
        })
    }
}

/// The properties that all pods of a class share. The affinity is stored as a 64-bit hash, which is
/// enough for a few thousand templates.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ClassKey {
    pub namespace: Name,
    pub labels: Shared<Labels>,
    pub terminating: bool,
    affinity: u64,
    is_merged: bool,
}

impl ClassKey {
    pub fn new(pod: &Pod, has_pod_affinity: bool) -> ClassKey {
        ClassKey {
            namespace: pod.meta.namespace.clone(),
            labels: pod.meta.labels.clone(),
            terminating: pod.meta.is_deleting(),
            affinity: if has_pod_affinity { stable_hash(&pod.spec.affinity) } else { 0 },
            is_merged: false,
        }
    }

    /// The key without the [`INDIVIDUAL`] labels. `None` if there are none.
    fn merged(&self) -> Option<ClassKey> {
        INDIVIDUAL.iter().find(|label| self.labels.contains_key(**label))?;
        let mut labels = self.labels.clone();
        labels.update(|labels| labels.retain(|label, _| !INDIVIDUAL.contains(&label.as_str())));
        Some(ClassKey { labels, affinity: 0, is_merged: true, ..self.clone() })
    }
}

/// A class of pods, with the number of its pods on each node.
#[derive(Clone, Debug)]
pub struct PodClass {
    pub key: ClassKey,
    /// Affinity terms. `None` if the pods have no affinity or anti-affinity to other pods.
    pub terms: Option<Terms>,
    pub nodes: SortedMap<Slot, u32>,
    /// The merged class that also counts these pods.
    merged: Option<ClassId>,
}

/// Index of a class. It is reused after the class becomes empty.
pub type ClassId = u32;

/// All classes with at least one pod.
#[derive(Clone, Default)]
pub struct Classes {
    classes: Vec<PodClass>,
    by_key: Map<ClassKey, ClassId>,
    /// Without the merged classes.
    by_label: LabelIndex<ClassId>,
    /// With the merged classes in place of their parts.
    merged_by_label: LabelIndex<ClassId>,
    /// The classes with affinity terms, by the selector of each term.
    by_term: SelectorIndex<ClassId>,
    free: Vec<ClassId>,
}

impl Classes {
    /// The classes in a namespace that the selector may match. Contains all matching classes and
    /// possibly others.
    pub fn candidates(&self, namespace: &Name, selector: &LabelSelector) -> impl Iterator<Item = &PodClass> {
        self.by_label.candidates(namespace, selector.required()).map(|id| &self.classes[*id as usize])
    }

    /// Like [`Classes::candidates`], but with merged classes if the selector can't tell their pods
    /// apart.
    pub fn merged_candidates(&self, namespace: &Name, selector: &LabelSelector) -> impl Iterator<Item = &PodClass> {
        let mut labels = selector.match_labels.keys().chain(selector.match_expressions.iter().map(|it| &it.key));
        let is_individual = labels.any(|label| INDIVIDUAL.contains(&label.as_str()));
        let index = if is_individual { &self.by_label } else { &self.merged_by_label };
        index.candidates(namespace, selector.required()).map(|id| &self.classes[*id as usize])
    }

    /// The classes that a term of the pod to be placed may match, each once. For a term with a
    /// namespace selector, these are all classes.
    pub fn candidates_of(&self, term: &Term) -> Vec<&PodClass> {
        let Some(selector) = &term.selector else { return Vec::new() };
        if term.namespace_selector.is_some() {
            return self.classes.iter().filter(|class| !class.nodes.is_empty() && !class.key.is_merged).collect();
        }
        term.namespaces.iter().flat_map(|namespace| self.candidates(namespace, selector)).collect()
    }

    /// The classes with a term that may match a pod, each once and with all its terms.
    pub fn with_terms_about(&self, namespace: &Name, labels: &Labels) -> impl Iterator<Item = (&PodClass, &Terms)> {
        let ids =
            [namespace.as_str(), ANY_NAMESPACE].into_iter().flat_map(|place| self.by_term.candidates(place, labels));
        let classes = ids.copied().collect::<SortedSet<ClassId>>().into_iter().map(|id| &self.classes[id as usize]);
        classes.filter_map(|class| Some((class, class.terms.as_ref()?)))
    }

    /// Whether any pod has affinity or anti-affinity to other pods.
    pub fn has_terms(&self) -> bool {
        !self.by_term.is_empty()
    }

    pub fn add(&mut self, pod: &Pod, has_pod_affinity: bool, slot: Slot) -> ClassId {
        let key = ClassKey::new(pod, has_pod_affinity);
        let id = self.by_key.get(&key).copied().unwrap_or_else(|| {
            let merged =
                key.merged().map(|key| self.by_key.get(&key).copied().unwrap_or_else(|| self.create(key, None, None)));
            let terms = has_pod_affinity.then(|| Terms::resolve(pod.spec.affinity.as_ref(), &pod.meta.namespace));
            self.create(key, terms, merged)
        });
        for id in self.classes[id as usize].merged.into_iter().chain([id]) {
            *self.classes[id as usize].nodes.entry(slot).or_insert(0) += 1;
        }
        id
    }

    fn create(&mut self, key: ClassKey, terms: Option<Terms>, merged: Option<ClassId>) -> ClassId {
        let id = self.free.pop().unwrap_or(self.classes.len() as ClassId);
        if !key.is_merged {
            self.by_label.insert(&key.namespace, &key.labels, &id);
        }
        if merged.is_none() {
            self.merged_by_label.insert(&key.namespace, &key.labels, &id);
        }
        for (namespace, selector) in terms.iter().flat_map(Terms::selectors) {
            self.by_term.insert(namespace, selector.required(), &id);
        }
        let class = PodClass { key: key.clone(), terms, nodes: SortedMap::new(), merged };
        if id as usize == self.classes.len() {
            self.classes.push(class);
        } else {
            self.classes[id as usize] = class;
        }
        self.by_key.insert(key, id);
        id
    }

    pub fn remove(&mut self, id: ClassId, slot: Slot) {
        let class = &mut self.classes[id as usize];
        let count = class.nodes.get_mut(&slot).expect("the pod's class counts it on its node");
        *count -= 1;
        if *count == 0 {
            class.nodes.remove(&slot);
        }
        if class.nodes.is_empty() {
            self.by_key.remove(&class.key);
            if !class.key.is_merged {
                self.by_label.remove(&class.key.namespace, &class.key.labels, &id);
            }
            if class.merged.is_none() {
                self.merged_by_label.remove(&class.key.namespace, &class.key.labels, &id);
            }
            for (namespace, selector) in class.terms.iter().flat_map(Terms::selectors) {
                self.by_term.remove(namespace, selector.required(), &id);
            }
            self.free.push(id);
        }
        if let Some(merged) = class.merged {
            self.remove(merged, slot);
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_objects::Meta;

    use super::*;

    #[test]
    fn pods_of_a_stateful_set_are_counted_together_unless_a_selector_names_one() {
        let label = |name: &str, value: &str| (Name::new(name), Name::new(value));
        let (mut classes, namespace, slot) = (Classes::default(), Name::new("shop"), Slot(0));
        let ids = ["db-0", "db-1", "db-2"].map(|name| {
            let labels = Shared::new(Labels::from([label("app", "db"), label(INDIVIDUAL[0], name)]));
            classes.add(&Pod { meta: Meta { labels, ..Meta::named("shop", name) }, ..Pod::default() }, false, slot)
        });
        let counts = |classes: &Classes, label: (Name, Name)| -> Vec<u32> {
            let selector = LabelSelector::of(Labels::from([label]));
            let found = classes.merged_candidates(&namespace, &selector);
            found.filter(|class| selector.matches(&class.key.labels)).map(|class| class.nodes[&slot]).collect()
        };
        assert_eq!(counts(&classes, label("app", "db")), [3]);
        assert_eq!(counts(&classes, label(INDIVIDUAL[0], "db-1")), [1]);
        classes.remove(ids[1], slot);
        assert_eq!(counts(&classes, label("app", "db")), [2]);
        [ids[0], ids[2]].into_iter().for_each(|id| classes.remove(id, slot));
        assert!(counts(&classes, label("app", "db")).is_empty());
    }
}
