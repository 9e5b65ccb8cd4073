//! The disruption controller (k/k `pkg/controller/disruption/disruption.go`). It updates the status
//! of each PodDisruptionBudget: how many of its pods are healthy, how many must be, and so how many
//! the eviction API may evict now.
//!
//! As upstream, only changes of pods and budgets trigger an update. After a workload is scaled, the
//! new replica count takes effect when a pod is created or deleted.
//!
//! Not modelled: removal of stale `DisruptionTarget` conditions.
//!
//! Invariant: the stored pods of a budget are those that a scan of its namespace with its selector
//! would find, and its census counts them.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use clustersim_base::{Duration, Map, Name, SortedMap, SortedSet, Time};
use clustersim_objects::disruption::{PodDisruptionBudgetSpec, PodDisruptionBudgetStatus};
use clustersim_objects::workload::IntOrString;
use clustersim_objects::{
    Key, Kind, LabelSelector, Object, OwnerReference, Pod, PodDisruptionBudget, PodsByLabel, SelectorIndex, Shared, Uid,
};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{Part, Verb};

use super::custom_scale::CustomKind;
use super::{Controller, Items, Requests, SyncResult};

/// An evicted pod counts as healthy again if its deletion has not been observed after this time
/// (`DeletionTimeout`).
const DELETION_TIMEOUT: Duration = Duration::from_secs(120);

/// Keeps the status of PodDisruptionBudgets up to date.
#[derive(Clone)]
pub struct DisruptionController {
    /// Budgets, pods, and all workloads.
    watches: Vec<Kind>,
    budgets: Map<Key, Membership>,
    by_selector: SelectorIndex<Key>,
}

/// The selector of a budget and the pods that match it.
#[derive(Clone)]
struct Membership {
    selector: Option<Shared<LabelSelector>>,
    /// The versions that the census counts.
    pods: SortedMap<Key, Arc<Object>>,
    census: Census,
    /// A pod has lost the selected labels since the last sync. That starts no sync, since upstream
    /// looks up budgets only by a pod's new labels (`updatePod`).
    is_stale: bool,
}

impl Membership {
    /// Adds, replaces or removes a pod. Returns whether it was a member.
    fn set(&mut self, key: &Key, new: Option<&Arc<Object>>) -> bool {
        let old = match new {
            Some(new) => self.pods.insert(key.clone(), new.clone()),
            None => self.pods.remove(key),
        };
        for (version, sign) in [(new, 1), (old.as_ref(), -1)] {
            if let Some(pod) = version.and_then(|object| object.as_pod()) {
                self.census.add(pod, sign);
            }
        }
        old.is_some()
    }
}

/// The numbers of a budget's pods. They are kept, because each change of a pod causes a sync.
#[derive(Clone, Default)]
struct Census {
    pods: i64,
    /// Includes the pods whose eviction has begun.
    healthy: i64,
    /// The controllers of the pods, each with its number of pods.
    owners: SortedMap<Uid, (OwnerReference, i64)>,
}

impl Census {
    /// `sign` is 1 for a pod that comes and -1 for one that goes.
    fn add(&mut self, pod: &Pod, sign: i64) {
        self.pods += sign;
        self.healthy += sign * i64::from(pod.is_ready() && !pod.meta.is_deleting());
        let Some(owner) = pod.meta.controller() else { return };
        let (_, pods) = self.owners.entry(owner.uid.clone()).or_insert_with(|| (owner.clone(), 0));
        *pods += sign;
        if *pods == 0 {
            self.owners.remove(&owner.uid);
        }
    }
}

impl DisruptionController {
    /// `served`: the kinds that the API server serves.
    pub fn new(served: &[Kind]) -> DisruptionController {
        let workloads = served.iter().copied().filter(|kind| kind.template_path().is_some());
        let watches = [Kind::PodDisruptionBudget, Kind::Pod].into_iter().chain(workloads).collect();
        DisruptionController { watches, budgets: Map::default(), by_selector: SelectorIndex::default() }
    }

    fn budget_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let (key, namespace) = (&change.key, change.key.namespace());
        let Some(budget) = budget_of(cache, key) else { return self.forget(key) };
        if self.budgets.get(key).is_none_or(|known| known.selector != budget.spec.selector) {
            self.forget(key);
            let mut membership = Membership {
                selector: budget.spec.selector.clone(),
                pods: SortedMap::new(),
                census: Census::default(),
                is_stale: false,
            };
            if let Some(selector) = &budget.spec.selector {
                let pods = cache.pods_selected(namespace, selector.required(), |labels| selector.matches(labels));
                for (pod, _) in pods {
                    membership.set(pod, cache.get(pod).map(|stored| &stored.object));
                }
                self.by_selector.insert(namespace, selector.required(), key);
            }
            self.budgets.insert(key.clone(), membership);
        }
        items.add(key.clone());
    }

    fn forget(&mut self, budget: &Key) {
        if let Some(selector) = self.budgets.remove(budget).and_then(|known| known.selector) {
            self.by_selector.remove(budget.namespace(), selector.required(), budget);
        }
    }

    fn pod_changed(&mut self, change: &Change, items: &mut Items<Key>) {
        if self.by_selector.is_empty() {
            return;
        }
        let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().map(|it| &it.object.meta().labels));
        let versions = [old.filter(|_| old != new), new].into_iter().flatten();
        let candidates = versions.flat_map(|labels| self.by_selector.candidates(change.key.namespace(), labels));
        for key in candidates.collect::<SortedSet<&Key>>() {
            let Some(membership) = self.budgets.get_mut(key) else { continue };
            let belongs = new.zip(membership.selector.as_ref()).is_some_and(|(labels, it)| it.matches(labels));
            let belonged = membership.set(&change.key, change.new.as_ref().filter(|_| belongs).map(|it| &it.object));
            if belongs || (belonged && (new.is_none() || change.as_replacement().is_some())) {
                items.add(key.clone());
            } else if belonged {
                membership.is_stale = true;
            }
        }
    }
}

fn budget_of<'a>(cache: &'a Cache, key: &Key) -> Option<&'a PodDisruptionBudget> {
    cache.get(key)?.object.as_pod_disruption_budget()
}

/// The expected number of pods: the sum of the replicas of their top-level workloads, each counted
/// once (`getExpectedScale`). `None` if an owner does not exist, or has no scale.
fn expected_scale(census: &Census, namespace: &str, cache: &Cache) -> Option<u64> {
    let scales = census.owners.values().map(|(owner, _)| top_level_scale(owner, namespace, cache));
    let workloads: SortedMap<Uid, u64> = scales.collect::<Option<_>>()?;
    Some(workloads.values().sum())
}

/// The UID and the replicas of the last workload in a chain of owners.
fn top_level_scale(owner: &OwnerReference, namespace: &str, cache: &Cache) -> Option<(Uid, u64)> {
    if owner.key(namespace).is_none() {
        return custom_scale(owner, namespace, cache)?.ok().map(|replicas| (owner.uid.clone(), replicas));
    }
    let mut owner = owner;
    loop {
        let object = &cache.get(&owner.key(namespace)?)?.object;
        let meta = object.meta();
        if meta.uid != owner.uid {
            return None;
        }
        let is_workload = |above: &&OwnerReference| {
            above.key(namespace).is_some_and(|key| key.kind().template_path().is_some()) && above.uid != owner.uid
        };
        match meta.controller().filter(is_workload) {
            Some(above) => owner = above,
            None if object.kind().is_scalable() => return Some((meta.uid.clone(), object.workload()?.replicas)),
            None => return None,
        }
    }
}

/// The replicas of a custom owner, or why it has none. `None` if there is no such object.
fn custom_scale(owner: &OwnerReference, namespace: &str, cache: &Cache) -> Option<Result<u64, String>> {
    let kind = CustomKind::find(cache, &owner.api_version, &owner.kind)?;
    let stored = cache.get(&kind.key(namespace, &owner.name)).filter(|it| it.object.meta().uid == owner.uid)?;
    Some(kind.scale(&stored.object).map(|scale| scale.desired))
}

/// The message for a budget whose [`expected_scale`] is unknown.
fn why_uncounted(census: &Census, namespace: &str, cache: &Cache) -> String {
    if let Some(why) = census.owners.values().find_map(|(owner, _)| custom_scale(owner, namespace, cache)?.err()) {
        return why;
    }
    let mut kinds = census.owners.values().filter_map(|(owner, _)| Some(owner.key(namespace)?.kind()));
    match kinds.find(|kind| kind.is_workload() && !kind.is_scalable()) {
        Some(kind) => format!("{}.{} does not implement the scale subresource", kind.names().plural, kind.group()),
        None => "found no controller for a pod".to_owned(),
    }
}

/// Returns the expected number of pods and the number of them that must be healthy. `pods` is the
/// number of selected pods, `scale` the sum of the owners' replicas.
fn counts(spec: &PodDisruptionBudgetSpec, pods: u64, scale: impl FnOnce() -> Option<u64>) -> Option<(u64, u64)> {
    match (&spec.max_unavailable, &spec.min_available) {
        (Some(max), _) => {
            let expected = scale()?;
            Some((expected, expected.saturating_sub(max.of(expected, true)?)))
        }
        (None, Some(IntOrString::Int(min))) => Some((pods, u64::try_from(*min).unwrap_or(0))),
        (None, Some(min)) => {
            let expected = scale()?;
            Some((expected, min.of(expected, true)?))
        }
        (None, None) => Some((0, 0)),
    }
}

/// Computes the status. Also returns when to compute it again because the timeout of an evicted pod
/// ends. `member` finds a pod of the budget by its name.
fn status<'a>(
    now: Time,
    budget: &PodDisruptionBudget,
    census: &Census,
    member: impl Fn(&Name) -> Option<&'a Pod>,
    cache: &Cache,
) -> (PodDisruptionBudgetStatus, Option<Duration>) {
    let mut status = budget.status.clone();
    let Some((expected, desired)) =
        counts(&budget.spec, census.pods as u64, || expected_scale(census, &budget.meta.namespace, cache))
    else {
        status.fail_safe(why_uncounted(census, &budget.meta.namespace, cache), now);
        return (status, None);
    };
    status.observed_generation = budget.meta.generation;
    status.disrupted_pods.clear();
    let mut again: Option<Duration> = None;
    status.current_healthy = census.healthy as u64;
    for (name, &since) in &budget.status.disrupted_pods {
        if let Some(pod) = member(name).filter(|pod| !pod.meta.is_deleting())
            && since + DELETION_TIMEOUT > now
        {
            let left = (since + DELETION_TIMEOUT).since(now);
            again = Some(again.map_or(left, |other| other.min(left)));
            status.disrupted_pods.insert(name.clone(), since);
            status.current_healthy -= u64::from(pod.is_ready());
        }
    }
    status.expected_pods = expected;
    status.desired_healthy = desired;
    status.disruptions_allowed = if expected == 0 { 0 } else { status.current_healthy.saturating_sub(desired) };
    status.update_condition(now);
    (status, again)
}

/// The reason and the message of the Event about pods that the budget can't count (`trySync`).
fn warning(
    spec: &PodDisruptionBudgetSpec,
    status: &PodDisruptionBudgetStatus,
    census: &Census,
) -> Option<(&'static str, String)> {
    if let Some(why) = status.sync_failure() {
        let message = format!("Failed to calculate the number of expected pods: {why}");
        return Some(("CalculateExpectedPodCountFailed", message));
    }
    let needs_scale = counts(spec, 0, || None).is_none();
    let unmanaged = census.pods - census.owners.values().map(|(_, pods)| pods).sum::<i64>();
    if !needs_scale || unmanaged == 0 {
        return None;
    }
    let message = "Some selected pods have no controller. Only a whole number in minAvailable counts them correctly";
    Some(("UnmanagedPods", message.to_owned()))
}

fn status_of_pods(
    now: Time,
    budget: &PodDisruptionBudget,
    pods: &[&Pod],
    cache: &Cache,
) -> (PodDisruptionBudgetStatus, Option<Duration>) {
    let mut census = Census::default();
    pods.iter().for_each(|pod| census.add(pod, 1));
    status(now, budget, &census, |name| pods.iter().copied().find(|pod| pod.meta.name == *name), cache)
}

/// The budget with the status that this controller writes when the cluster has these pods.
/// `workloads` has the pods' owners.
pub fn finished(budget: &PodDisruptionBudget, pods: &PodsByLabel, workloads: &Cache, now: Time) -> PodDisruptionBudget {
    let candidates = budget.spec.selector.iter().flat_map(|it| pods.candidates(&budget.meta.namespace, it.required()));
    let selected: Vec<&Pod> = candidates.filter(|pod| budget.selects(&pod.meta.labels)).collect();
    PodDisruptionBudget { status: status_of_pods(now, budget, &selected, workloads).0, ..budget.clone() }
}

impl Controller for DisruptionController {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "disruption-controller"
    }

    fn event_source(&self) -> &'static str {
        "controllermanager"
    }

    fn watches(&self) -> &[Kind] {
        &self.watches
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.kind() {
            Kind::PodDisruptionBudget => self.budget_changed(change, cache, items),
            Kind::Pod => self.pod_changed(change, items),
            // Workloads are only read, to find the expected number of pods.
            _ => {}
        }
    }

    /// Upstream doesn't watch workloads, so the expected number is that of the last change of a pod
    /// (`disruption.go`, NewDisruptionControllerInternal).
    fn may_leave(&self, _now: Time, key: &Key, cache: &Cache) -> bool {
        let Some((budget, known)) = budget_of(cache, key).zip(self.budgets.get(key)) else { return false };
        let scale = || expected_scale(&known.census, key.namespace(), cache);
        let expected = counts(&budget.spec, known.census.pods as u64, scale).map(|(expected, _)| expected);
        let reported = budget.status.sync_failure().is_none().then_some(budget.status.expected_pods);
        expected != reported || known.is_stale
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let budget =
            stored.object.as_pod_disruption_budget().expect("an item of this controller is a PodDisruptionBudget");
        let Some(Membership { pods, census, is_stale, .. }) = self.budgets.get_mut(key) else {
            return SyncResult::Done;
        };
        *is_stale = false;
        if pods.is_empty() {
            out.event(ObjectEvent::normal(stored, "NoPods", "No matching pods found"));
        }
        let member = |name: &Name| pods.get(&Key::pod(key.namespace(), name))?.as_pod();
        let (status, again) = status(now, budget, census, member, cache);
        if let Some((reason, message)) = warning(&budget.spec, &status, census) {
            out.event(ObjectEvent::warning(stored, reason, message));
        }
        out.recounts.compare(key, || {
            let cached: Vec<&Pod> = pods.keys().filter_map(|pod| cache.pod(pod)).collect();
            (status.clone(), status_of_pods(now, budget, &cached, cache).0)
        });
        if let Some(after) = again {
            out.enqueue_after(key.clone(), after);
        }
        if status == budget.status {
            return SyncResult::Done;
        }
        let new = PodDisruptionBudget { status, ..budget.clone() };
        out.send(Verb::Update { object: Arc::new(new.into()), part: Part::Status, revision: Some(stored.revision) });
        SyncResult::Await(())
    }
}
