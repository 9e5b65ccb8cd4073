//! Affinity and anti-affinity between pods (upstream `plugins/interpodaffinity`).

use std::borrow::Cow;

use clustersim_base::{KubernetesVersion, Name, ReleaseRule};
use clustersim_objects::{Labels, Node, Shared};

use super::{Cycle, Filter, FitResult, MAX_SCORE, Plugin, PluginId, PreFilter, Score};
use crate::Unfit;
use crate::classes::{PodClass, Term, Terms};
use crate::columns::TopologyColumn;
use crate::nodes::{NodeInfo, NodeTable, Slot};
use crate::pods::PodInfo;
use crate::queue::ClusterEvent;
use crate::snapshot::Snapshot;

/// The plugin with its arguments.
pub struct InterPodAffinity {
    /// Score for a matching required affinity term of an existing pod (`hardPodAffinityWeight`).
    /// Default 1.
    pub hard_weight: i64,
    /// Ignore the preferred terms of existing pods if the pod to be placed has none itself. Default
    /// false.
    pub ignore_preferred_of_existing: bool,
    pub release: KubernetesVersion,
}

/// Sums of weights by topology key and value. The column of a key is created when it is first used.
struct Sums<'a> {
    snapshot: &'a Snapshot,
    keys: Vec<(Name, Cow<'a, TopologyColumn>, Vec<i64>)>,
    /// A weight was added, even if the sums are still zero.
    touched: bool,
    /// Number of sums that are not zero.
    entries: usize,
}

impl<'a> Sums<'a> {
    fn new(snapshot: &'a Snapshot) -> Sums<'a> {
        Sums { snapshot, keys: Vec::new(), touched: false, entries: 0 }
    }

    fn key(&mut self, key: &Name) -> usize {
        if let Some(at) = self.keys.iter().position(|(have, ..)| have == key) {
            return at;
        }
        let topology = match self.snapshot.nodes().topology(key) {
            Some(topology) => Cow::Borrowed(topology),
            None => Cow::Owned(self.snapshot.nodes().build_topology(key)),
        };
        let sums = vec![0; topology.len()];
        self.keys.push((key.clone(), topology, sums));
        self.keys.len() - 1
    }

    /// Adds `weight` for each pod of a class, at the pod's node.
    fn add(&mut self, key: &Name, class: &PodClass, weight: i64) {
        let at = self.key(key);
        let (_, topology, sums) = &mut self.keys[at];
        for (slot, count) in &class.nodes {
            let value = topology.value(*slot);
            if value != 0 {
                let before = sums[value];
                sums[value] += weight * i64::from(*count);
                self.entries = self.entries + usize::from(sums[value] != 0) - usize::from(before != 0);
                self.touched = true;
            }
        }
    }

    /// Adds `weight` for one pod on a node.
    fn add_at(&mut self, key: &Name, slot: Slot, weight: i64) {
        let at = self.key(key);
        let (_, topology, sums) = &mut self.keys[at];
        let value = topology.value(slot);
        if value != 0 {
            let before = sums[value];
            sums[value] += weight;
            self.entries = self.entries + usize::from(sums[value] != 0) - usize::from(before != 0);
        }
    }

    /// The sum for a topology key at a node. `None` if the node does not have the key or nothing
    /// was added for it.
    fn at(&self, key: &Name, slot: Slot) -> Option<i64> {
        let (_, topology, sums) = self.keys.iter().find(|(have, ..)| have == key)?;
        let value = topology.value(slot);
        (value != 0).then(|| sums[value])
    }

    fn total(&self, slot: Slot) -> i64 {
        self.keys
            .iter()
            .map(|(_, topology, sums)| if topology.value(slot) == 0 { 0 } else { sums[topology.value(slot)] })
            .sum()
    }
}

/// The labels of the Namespace of the pod to be placed. Empty if the Namespace is unknown.
fn namespace_labels(cycle: Cycle<'_>) -> Shared<Labels> {
    cycle.snapshot.namespaces().get(cycle.pod.namespace()).cloned().unwrap_or_default()
}

/// Whether the pod to be placed or any existing pod may have terms. Most clusters have none.
fn has_terms(cycle: Cycle<'_>) -> bool {
    cycle.pod.shape.has_pod_affinity || cycle.snapshot.classes().has_terms()
}

fn terms_of(pod: &PodInfo) -> Terms {
    if pod.shape.has_pod_affinity {
        Terms::resolve(pod.spec().affinity.as_ref(), pod.namespace())
    } else {
        Terms::default()
    }
}

/// The filter: required terms of the pod to be placed, and required anti-affinity of existing pods.
struct Required<'a> {
    cycle: Cycle<'a>,
    release: KubernetesVersion,
    own_namespace: Shared<Labels>,
    terms: Terms,
    /// Required anti-affinity terms of existing pods that match this pod.
    existing: Sums<'a>,
    affinity: Sums<'a>,
    anti: Sums<'a>,
    matches_itself: bool,
}

impl<'a> Required<'a> {
    fn prepare(cycle: Cycle<'a>, release: KubernetesVersion) -> Option<Required<'a>> {
        if !has_terms(cycle) {
            return None;
        }
        let (snapshot, pod) = (cycle.snapshot, cycle.pod);
        let terms = terms_of(pod);
        let own_namespace = namespace_labels(cycle);
        let mut existing = Sums::new(snapshot);
        for (class, theirs) in snapshot.classes().with_terms_about(pod.namespace(), pod.labels()) {
            for term in &theirs.required_anti {
                if term.matches_incoming(pod.namespace(), &own_namespace, pod.labels()) {
                    existing.add(&term.topology_key, class, 1);
                }
            }
        }
        if !existing.touched && terms.required.is_empty() && terms.required_anti.is_empty() {
            return None;
        }
        let matches = |term: &Term, namespace: &Name, labels: &Labels| {
            term.matches_existing(namespace, snapshot.namespaces(), labels, release)
        };
        let (mut affinity, mut anti) = (Sums::new(snapshot), Sums::new(snapshot));
        // Create the columns even if no pod matches, because `verdict` reads them for every node.
        for term in &terms.required {
            affinity.key(&term.topology_key);
        }
        let candidates = |term: &Term| snapshot.classes().candidates_of(term);
        for class in terms.required.first().into_iter().flat_map(candidates) {
            if terms.required.iter().all(|term| matches(term, &class.key.namespace, &class.key.labels)) {
                for term in &terms.required {
                    affinity.add(&term.topology_key, class, 1);
                }
            }
        }
        for term in &terms.required_anti {
            for class in candidates(term) {
                if matches(term, &class.key.namespace, &class.key.labels) {
                    anti.add(&term.topology_key, class, 1);
                }
            }
        }
        let matches_itself = terms.required.iter().all(|term| matches(term, pod.namespace(), pod.labels()));
        Some(Required { cycle, release, own_namespace, terms, existing, affinity, anti, matches_itself })
    }
}

impl Filter for Required<'_> {
    fn verdict(&self, node: &NodeInfo) -> FitResult {
        let mut missing = false;
        for term in &self.terms.required {
            match self.affinity.at(&term.topology_key, node.slot) {
                None => return FitResult::unresolvable(Unfit::PodAffinity),
                Some(count) => missing |= count <= 0,
            }
        }
        // The first pod of a group with affinity to itself may go to any node.
        if missing && (self.affinity.entries > 0 || !self.matches_itself) {
            return FitResult::unresolvable(Unfit::PodAffinity);
        }
        if self
            .terms
            .required_anti
            .iter()
            .any(|term| self.anti.at(&term.topology_key, node.slot).is_some_and(|count| count > 0))
        {
            return FitResult::unschedulable(Unfit::AntiAffinity);
        }
        let repelled = |(_, topology, sums): &(Name, Cow<'_, TopologyColumn>, Vec<i64>)| {
            let value = topology.value(node.slot);
            value != 0 && sums[value] > 0
        };
        if self.existing.keys.iter().any(repelled) {
            return FitResult::unschedulable(Unfit::AntiAffinityOfOthers);
        }
        FitResult::Fits
    }

    /// Processes one topology key at a time.
    fn filter_all(&self, nodes: &[Slot], table: &NodeTable, fit: &mut [bool]) {
        if !self.terms.required.is_empty() {
            for (slot, fit) in nodes.iter().zip(fit.iter_mut()) {
                *fit = *fit && self.fits(table.info(*slot));
            }
            return;
        }
        for (key, topology, sums) in self.anti.keys.iter().chain(&self.existing.keys) {
            debug_assert_eq!(key, topology.key());
            for (slot, fit) in nodes.iter().zip(fit.iter_mut()) {
                // Nodes without the key have value 0, whose sum is always 0.
                *fit &= sums[topology.value(*slot)] <= 0;
            }
        }
    }

    fn change(&mut self, pod: &PodInfo, node: &NodeInfo, times: i64) {
        let (incoming, known) = (self.cycle.pod, self.cycle.snapshot.namespaces());
        if pod.shape.has_pod_affinity {
            for term in &terms_of(pod).required_anti {
                if term.matches_incoming(incoming.namespace(), &self.own_namespace, incoming.labels()) {
                    self.existing.add_at(&term.topology_key, node.slot, times);
                }
            }
        }
        let matches = |term: &Term| term.matches_existing(pod.namespace(), known, pod.labels(), self.release);
        if !self.terms.required.is_empty() && self.terms.required.iter().all(matches) {
            for term in &self.terms.required {
                self.affinity.add_at(&term.topology_key, node.slot, times);
            }
        }
        for term in self.terms.required_anti.iter().filter(|term| matches(term)) {
            self.anti.add_at(&term.topology_key, node.slot, times);
        }
    }
}

/// The score: preferred terms of the pod to be placed and of existing pods.
struct Preferred<'a>(Sums<'a>);

impl<'a> Preferred<'a> {
    fn prepare(plugin: &InterPodAffinity, cycle: Cycle<'a>) -> Option<Preferred<'a>> {
        if !has_terms(cycle) {
            return None;
        }
        let (snapshot, pod) = (cycle.snapshot, cycle.pod);
        let terms = terms_of(pod);
        if terms.preferred.is_empty() && plugin.ignore_preferred_of_existing {
            return None;
        }
        let own_namespace = namespace_labels(cycle);
        let mut sums = Sums::new(snapshot);
        for (weight, term) in &terms.preferred {
            for class in snapshot.classes().candidates_of(term) {
                if term.matches_existing(&class.key.namespace, snapshot.namespaces(), &class.key.labels, plugin.release)
                {
                    sums.add(&term.topology_key, class, *weight);
                }
            }
        }
        for (class, theirs) in snapshot.classes().with_terms_about(pod.namespace(), pod.labels()) {
            // With weight 0, upstream does not even check the required terms.
            let hard = theirs.required.iter().filter(|_| plugin.hard_weight > 0).map(|term| (plugin.hard_weight, term));
            for (weight, term) in hard.chain(theirs.preferred.iter().map(|(weight, term)| (*weight, term))) {
                if term.matches_incoming(pod.namespace(), &own_namespace, pod.labels()) {
                    sums.add(&term.topology_key, class, weight);
                }
            }
        }
        sums.touched.then_some(Preferred(sums))
    }
}

impl Score for Preferred<'_> {
    fn score(&self, node: &NodeInfo) -> i64 {
        self.0.total(node.slot)
    }

    fn score_all(&self, nodes: &[Slot], _table: &NodeTable, scores: &mut [i64]) {
        for (slot, score) in nodes.iter().zip(scores) {
            *score = self.0.total(*slot);
        }
    }

    fn is_normalized(&self) -> bool {
        true
    }

    /// Maps the lowest score to 0 and the highest to 100. As upstream, this uses float64 and
    /// divides first, so 29 of 100 becomes 28.
    fn normalize(&self, _nodes: &[Slot], scores: &mut [i64]) {
        let (least, most) = (scores.iter().copied().min().unwrap_or(0), scores.iter().copied().max().unwrap_or(0));
        for score in scores {
            *score = if most == least {
                0
            } else {
                (MAX_SCORE as f64 * ((*score - least) as f64 / (most - least) as f64)) as i64
            };
        }
    }
}

impl InterPodAffinity {
    /// Whether the queueing hint sees a conflict with these anti-affinity terms. For the filter,
    /// one matching term is a conflict in every release.
    fn hints_at_conflict(&self, terms: &[Term], matches: impl Fn(&Term) -> bool) -> bool {
        if self.release.has(ReleaseRule::AnyAntiAffinityHint) {
            terms.iter().any(matches)
        } else {
            !terms.is_empty() && terms.iter().all(matches)
        }
    }
}

impl Plugin for InterPodAffinity {
    fn id(&self) -> PluginId {
        PluginId::InterPodAffinity
    }

    fn pre_filter<'a>(&self, cycle: Cycle<'a>) -> PreFilter<'a> {
        match Required::prepare(cycle, self.release) {
            None => PreFilter::Skip,
            Some(required) => PreFilter::Run(Box::new(required)),
        }
    }

    fn pre_score<'a>(&self, cycle: Cycle<'a>, _feasible: &[Slot]) -> Option<Box<dyn Score + 'a>> {
        Preferred::prepare(self, cycle).map(|preferred| Box::new(preferred) as Box<dyn Score>)
    }

    /// Events that may help a rejected pod:
    /// - A pod was added or changed that satisfies a required affinity term.
    /// - A pod was removed or changed that violated the rejected pod's required anti-affinity.
    /// - A pod was removed whose own anti-affinity excluded the rejected pod. Before 1.36, the
    ///   rejected pod misses this event, and waits for up to five minutes.
    /// - A node was added or moved, which may create a new topology domain.
    fn hint(&self, event: &ClusterEvent, cycle: Cycle<'_>) -> bool {
        let terms = terms_of(cycle.pod);
        let own_namespace = namespace_labels(cycle);
        let matches = |term: &Term, pod: &PodInfo| {
            term.matches_existing(pod.namespace(), cycle.snapshot.namespaces(), pod.labels(), self.release)
        };
        let wanted = |pod: &PodInfo| !terms.required.is_empty() && terms.required.iter().all(|term| matches(term, pod));
        let unwanted = |pod: &PodInfo| self.hints_at_conflict(&terms.required_anti, |term| matches(term, pod));
        let repelled_by = |pod: &PodInfo| {
            let repels = |term: &Term| term.matches_incoming(cycle.pod.namespace(), &own_namespace, cycle.pod.labels());
            self.release.has(ReleaseRule::AffinityQueueingHints)
                && self.hints_at_conflict(&terms_of(pod).required_anti, repels)
        };
        let has_key = |node: &Node| terms.topology_keys().any(|key| node.meta.labels.contains_key(key));
        match event {
            ClusterEvent::PodAdded(pod) => wanted(pod),
            ClusterEvent::PodChanged { old, new } => (wanted(new) && !wanted(old)) || (unwanted(old) && !unwanted(new)),
            ClusterEvent::PodRemoved(pod) => unwanted(pod) || repelled_by(pod),
            ClusterEvent::NodeAdded(node) => has_key(node) || terms.required.is_empty(),
            ClusterEvent::NodeChanged { old, new } => {
                let value = |node: &Node, term: &Term| node.meta.labels.get(&term.topology_key).cloned();
                // The node moved to another domain of a required affinity term, or out of a domain
                // of an anti-affinity term.
                let moved_in = |term: &Term| value(new, term).is_some() && value(old, term) != value(new, term);
                let moved_out = |term: &Term| value(old, term).is_some() && value(old, term) != value(new, term);
                terms.required.iter().any(moved_in) || terms.required_anti.iter().any(moved_out)
            }
            ClusterEvent::NodeRemoved(_)
            | ClusterEvent::StorageAdded(_)
            | ClusterEvent::StorageChanged { .. }
            | ClusterEvent::StorageRemoved(_) => false,
        }
    }
}
