//! Keeps the nodes and pods of a DaemonSet between syncs, with the decision for each node. Every
//! change of a pod causes a sync, which then decides again only for the nodes that have changed.
//!
//! Invariant: after [`NodeRoster::refresh`], a roster has the same results as a new one.

use std::sync::Arc;

use clustersim_base::{Duration, Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::workload::{DaemonSetSpec, DaemonSetStatus, SetStrategyKind};
use clustersim_objects::{DaemonSet, Key, Kind, Node, Object, Phase, Pod, Toleration, Uid};
use clustersim_protocol::client::{Cache, Change};

use super::super::{Recounts, history};
use super::decision::{Counts, DaemonPodAction, DaemonSetRules, Update, limits};
use super::eligibility::{Eligibility, eligibility, target, tolerations};
use super::failures::FailedDaemonPods;

/// How many failed pods of a node a decision looks at. Among three, two are old or two are new, and
/// further ones change no rule. Upstream deletes only the first one in each sync.
const FAILED_PODS_SEEN: usize = 3;

/// Which pods to create and delete.
#[derive(Debug, Default, PartialEq)]
pub struct DaemonSetDecision {
    /// The nodes that get a new pod.
    pub creations: Vec<Name>,
    /// The names of the pods to delete.
    pub deletions: Vec<Name>,
    /// The nodes whose pod is deleted because it has failed.
    pub failed_on: Vec<Name>,
    /// When a failed pod may be deleted that has to wait now.
    pub again_after: Option<Duration>,
}

impl DaemonSetDecision {
    fn add(&mut self, node: &Name, action: &DaemonPodAction) {
        match action {
            DaemonPodAction::Create => self.creations.push(node.clone()),
            DaemonPodAction::Delete(pod) => self.deletions.push(pod.clone()),
            DaemonPodAction::DeleteFailed(pod) => {
                self.failed_on.push(node.clone());
                self.deletions.push(pod.clone());
            }
        }
    }
}

/// The nodes of the cluster and the pods of a DaemonSet, for one version of its spec.
#[derive(Clone)]
pub struct NodeRoster {
    spec: DaemonSetSpec,
    tolerations: Vec<Toleration>,
    /// By name. Includes missing nodes that still have pods.
    nodes: SortedMap<Name, Entry>,
    /// [`DaemonSetRules::hash`] and [`DaemonSetRules::surges`] of the last refresh.
    basis: Option<(Name, bool)>,
    /// The nodes that have changed since the last refresh.
    stale: SortedSet<Name>,
    /// When a pod becomes available on which node.
    due: SortedSet<(Time, Name)>,
    results: Results,
}

#[derive(Clone, Default)]
struct Entry {
    /// `None` if the node does not exist.
    eligibility: Option<Eligibility>,
    /// Without those that have failed, or are being deleted and have stopped.
    pods: Vec<Arc<Object>>,
    /// The failed pods that are not being deleted, oldest first. With `maxSurge`, a node that
    /// rejects its pods collects thousands.
    failed: SortedMap<(Option<Time>, Name), Arc<Object>>,
    /// The node's part of [`Results::counts`].
    counts: Counts,
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Results {
    /// The number of nodes that must have a pod.
    desired: u64,
    counts: Counts,
    /// By whether the node is missing, and by its name.
    to_place: SortedMap<(bool, Name), Vec<DaemonPodAction>>,
    to_update: SortedMap<Name, DaemonPodAction>,
    candidates: SortedMap<Name, DaemonPodAction>,
    spares: SortedMap<Name, DaemonPodAction>,
    /// The pods that the DaemonSet controls but does not select.
    strays: SortedSet<Key>,
    /// The number of pods with each hash.
    revisions: SortedMap<Option<Name>, u64>,
}

impl NodeRoster {
    /// `pods` are those that the DaemonSet controls.
    pub fn new<'a>(
        set: &DaemonSet,
        nodes: impl IntoIterator<Item = &'a Node>,
        pods: impl IntoIterator<Item = &'a Arc<Object>>,
    ) -> NodeRoster {
        let mut roster = NodeRoster {
            spec: set.spec.clone(),
            tolerations: tolerations(&set.spec.template.spec),
            nodes: SortedMap::new(),
            basis: None,
            stale: SortedSet::new(),
            due: SortedSet::new(),
            results: Results::default(),
        };
        nodes.into_iter().for_each(|node| roster.set_node(&node.meta.name, Some(node)));
        pods.into_iter().for_each(|pod| roster.add_pod(pod));
        roster
    }

    fn of_cache(set: &DaemonSet, cache: &Cache) -> NodeRoster {
        let nodes = cache.list(Kind::Node).filter_map(|(_, stored)| stored.object.as_node());
        NodeRoster::new(set, nodes, cache.controlled_by(&set.meta.uid, Kind::Pod).map(|(_, stored)| &stored.object))
    }

    /// The entry of a node that is about to change.
    fn change(&mut self, node: &Name) -> &mut Entry {
        self.stale.insert(node.clone());
        self.nodes.entry(node.clone()).or_default()
    }

    fn set_node(&mut self, name: &Name, node: Option<&Node>) {
        let new = node.map(|node| eligibility(&self.spec.template.spec, &self.tolerations, node));
        let old = std::mem::replace(&mut self.change(name).eligibility, new);
        self.results.desired += u64::from(new == Some(Eligibility::Runs));
        self.results.desired -= u64::from(old == Some(Eligibility::Runs));
    }

    fn add_pod(&mut self, object: &Arc<Object>) {
        let pod = as_pod(object);
        if !self.spec.selector.matches(&pod.meta.labels) {
            self.results.strays.insert(object.key());
            return;
        }
        *self.results.revisions.entry(history::of_pod(&pod.meta).cloned()).or_default() += 1;
        let is_over = pod.meta.is_deleting() && pod.status.phase.is_terminal();
        if let Some(node) = target(pod).filter(|_| !is_over) {
            let entry = self.change(node);
            match pod.status.phase == Phase::Failed {
                true => drop(entry.failed.insert((pod.meta.creation_timestamp, pod.meta.name.clone()), object.clone())),
                false => entry.pods.push(object.clone()),
            }
        }
    }

    fn remove_pod(&mut self, object: &Object) {
        let pod = as_pod(object);
        if !self.spec.selector.matches(&pod.meta.labels) {
            self.results.strays.remove(&object.key());
            return;
        }
        let hash = history::of_pod(&pod.meta).cloned();
        if let Some(others) = self.results.revisions.remove(&hash).map(|pods| pods - 1).filter(|others| *others > 0) {
            self.results.revisions.insert(hash, others);
        }
        if let Some(node) = target(pod) {
            let entry = self.change(node);
            entry.pods.retain(|other| other.meta().name != pod.meta.name);
            entry.failed.remove(&(pod.meta.creation_timestamp, pod.meta.name.clone()));
        }
    }

    /// Decides again for the nodes that have changed. `hash` is that of the current template.
    pub fn refresh(&mut self, set: &DaemonSet, hash: &Name, now: Time) {
        let rules = DaemonSetRules { set, hash, surges: limits(set, self.results.desired).0 > 0, now };
        let basis = Some((hash.clone(), rules.surges));
        if self.basis != basis {
            self.basis = basis;
            self.stale = self.nodes.keys().cloned().collect();
        }
        while self.due.first().is_some_and(|(at, _)| *at <= now) {
            self.stale.extend(self.due.pop_first().map(|(_, node)| node));
        }
        while let Some(node) = self.stale.pop_first() {
            self.decide(&rules, node);
        }
    }

    fn decide(&mut self, rules: &DaemonSetRules, node: Name) {
        let Some(entry) = self.nodes.get_mut(&node) else { return };
        let results = &mut self.results;
        results.counts.add(entry.counts, -1);
        for is_missing in [false, true] {
            results.to_place.remove(&(is_missing, node.clone()));
        }
        for actions in [&mut results.to_update, &mut results.candidates, &mut results.spares] {
            actions.remove(&node);
        }
        if entry.eligibility.is_none() && entry.pods.is_empty() && entry.failed.is_empty() {
            self.nodes.remove(&node);
            return;
        }

        let objects = entry.pods.iter().chain(entry.failed.values().take(FAILED_PODS_SEEN));
        let mut pods: Vec<&Pod> = objects.map(|object| as_pod(object)).collect();
        pods.order_by_key(|pod| (pod.node.is_none(), pod.meta.creation_timestamp, &pod.meta.name));
        entry.counts = rules.counts(entry.eligibility, &pods);
        let actions = rules.place(entry.eligibility, &pods);
        if !actions.is_empty() {
            results.to_place.insert((entry.eligibility.is_none(), node.clone()), actions);
        }
        match rules.update(entry.eligibility, &pods) {
            Update::Nothing => {}
            Update::Busy => entry.counts.busy = 1,
            Update::Now(action) => drop(results.to_update.insert(node.clone(), action)),
            Update::Unavailable(action) => {
                entry.counts.busy = 1;
                results.to_update.insert(node.clone(), action);
            }
            Update::Candidate(action) => drop(results.candidates.insert(node.clone(), action)),
            Update::Spare(action) => drop(results.spares.insert(node.clone(), action)),
        }
        entry.counts.serving = rules.serves(&pods).into();
        results.counts.add(entry.counts, 1);
        let times = pods.iter().filter_map(|pod| pod.available_at(self.spec.min_ready_seconds));
        self.due.extend(times.filter(|at| *at > rules.now).map(|at| (at, node.clone())));
    }

    /// Makes each eligible node have one pod, and replaces failed pods.
    pub fn place(&self, set: &DaemonSet, failures: &FailedDaemonPods, now: Time) -> DaemonSetDecision {
        let mut decision = DaemonSetDecision::default();
        if set.meta.is_deleting() {
            return decision;
        }
        for ((_, node), actions) in &self.results.to_place {
            for action in actions {
                match failures.delay(node, now).filter(|_| matches!(action, DaemonPodAction::DeleteFailed(_))) {
                    Some(delay) => decision.again_after = Some(decision.again_after.unwrap_or(delay).min(delay)),
                    None => decision.add(node, action),
                }
            }
        }
        decision
    }

    /// Replaces old pods, within the limits of the strategy. Nodes are updated in the order of
    /// their names. Upstream's order is random.
    pub fn update(&self, set: &DaemonSet) -> DaemonSetDecision {
        let mut decision = DaemonSetDecision::default();
        if set.meta.is_deleting() || set.spec.update_strategy.kind == SetStrategyKind::OnDelete {
            return decision;
        }
        let Results { desired, counts, to_update, candidates, spares, .. } = &self.results;
        let (surge, unavailable) = limits(set, *desired);
        let room = if surge > 0 { surge } else { unavailable }.saturating_sub(counts.busy as u64);
        let surplus = (counts.serving as u64).saturating_sub(*desired);
        let chosen = candidates.iter().take(room as usize).chain(spares.iter().take(surplus as usize));
        for (node, action) in to_update.iter().chain(chosen) {
            decision.add(node, action);
        }
        decision
    }

    pub fn status(&self, set: &DaemonSet) -> DaemonSetStatus {
        self.results.counts.status(set, self.results.desired)
    }

    /// Whether a pod is bound to this node.
    pub fn has_pod_on(&self, node: &Name) -> bool {
        let Some(entry) = self.nodes.get(node) else { return false };
        entry.pods.iter().chain(entry.failed.values()).any(|pod| as_pod(pod).node.is_some())
    }

    /// Whether a node was deleted since the last sync. That wakes no upstream controller either.
    pub fn has_lost_node(&self) -> bool {
        self.stale.iter().any(|node| self.nodes.get(node).is_some_and(|entry| entry.eligibility.is_none()))
    }

    /// Whether a pod was ready but not yet available at the last refresh.
    pub fn has_young_pods(&self) -> bool {
        !self.due.is_empty()
    }

    /// The pods that the DaemonSet must release.
    pub fn strays(&self) -> impl Iterator<Item = &Key> {
        self.results.strays.iter()
    }

    pub fn has_pods_with(&self, hash: Option<&Name>) -> bool {
        self.results.revisions.contains_key(&hash.cloned())
    }

    /// The nodes whose only pod is being deleted, for the bug
    /// [`Bug::StoppingDaemonIgnored`](clustersim_base::planted::Bug::StoppingDaemonIgnored).
    pub fn stopping(&self) -> impl Iterator<Item = Name> {
        let is_stopping = |entry: &Entry| {
            entry.eligibility == Some(Eligibility::Runs)
                && !entry.pods.is_empty()
                && entry.pods.iter().all(|pod| pod.meta().is_deleting())
        };
        self.nodes.iter().filter(move |(_, entry)| is_stopping(entry)).map(|(node, _)| node.clone())
    }
}

fn as_pod(object: &Object) -> &Pod {
    object.as_pod().expect("a roster is only given pods")
}

/// The rosters of the DaemonSets that have had a sync.
#[derive(Clone, Default)]
pub struct NodeRosters(SortedMap<Uid, NodeRoster>);

impl NodeRosters {
    /// The roster for this version of the DaemonSet, before its refresh.
    pub fn roster_for(&mut self, set: &DaemonSet, cache: &Cache) -> &mut NodeRoster {
        let roster = self.0.entry(set.meta.uid.clone()).or_insert_with(|| NodeRoster::of_cache(set, cache));
        if roster.spec != set.spec {
            *roster = NodeRoster::of_cache(set, cache);
        }
        roster
    }

    pub fn refreshed(
        &mut self,
        set: &DaemonSet,
        hash: &Name,
        cache: &Cache,
        now: Time,
        recounts: &mut Recounts,
    ) -> &NodeRoster {
        let roster = self.roster_for(set, cache);
        roster.refresh(set, hash, now);
        recounts.compare(format_args!("DaemonSet {}/{}", set.meta.namespace, set.meta.name), || {
            let mut new = NodeRoster::of_cache(set, cache);
            new.refresh(set, hash, now);
            (roster.results.clone(), new.results)
        });
        roster
    }

    pub fn get(&self, set: &Uid) -> Option<&NodeRoster> {
        self.0.get(set)
    }

    pub fn forget(&mut self, set: &Uid) {
        self.0.remove(set);
    }

    /// `node` is `None` if it was deleted.
    pub fn node_changed(&mut self, name: &Name, node: Option<&Node>) {
        self.0.values_mut().for_each(|roster| roster.set_node(name, node));
    }

    pub fn pod_changed(&mut self, change: &Change) {
        if self.0.is_empty() {
            return;
        }
        if let Some(old) = &change.old
            && let Some(roster) = self.of_owner(&old.object)
        {
            roster.remove_pod(&old.object);
        }
        if let Some(new) = &change.new
            && let Some(roster) = self.of_owner(&new.object)
        {
            roster.add_pod(&new.object);
        }
    }

    fn of_owner(&mut self, pod: &Object) -> Option<&mut NodeRoster> {
        self.0.get_mut(&pod.meta().controller()?.uid)
    }
}
