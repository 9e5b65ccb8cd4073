//! The disruption controller (k/k `pkg/controller/disruption/disruption.go`). It updates the status
//! of each PodDisruptionBudget: how many of its pods are healthy, how many must be, and so how many
//! the eviction API may evict now.
//!
//! As upstream, only changes of pods and budgets trigger an update. After a workload is scaled, the
//! new replica count takes effect when a pod is created or deleted.
//!
//! Not modelled: removal of stale `DisruptionTarget` conditions, Events, owners without behaviour.
//!
//! Invariant: the stored pods of a budget are those that a scan of its namespace with its selector
//! would find.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Answers, Controller, Items, Requests, SyncResult};
use crate::base::{Duration, Map, Time};
use crate::client::{Cache, Change};
use crate::objects::disruption::{PodDisruptionBudgetSpec, PodDisruptionBudgetStatus};
use crate::objects::workload::IntOrString;
use crate::objects::{
    Key, Kind, LabelSelector, OwnerReference, Pod, PodDisruptionBudget, PodsByLabel, SelectorIndex, Shared, Uid,
};
use crate::wire::ObjectEvent;
use crate::wire::api::{Part, Verb};

/// An evicted pod counts as healthy again if its deletion has not been observed after this time
/// (`DeletionTimeout`).
const DELETION_TIMEOUT: Duration = Duration::from_secs(120);

/// Keeps the status of PodDisruptionBudgets up to date.
pub struct DisruptionController {
    /// Budgets, pods, and all workloads.
    watches: Vec<Kind>,
    budgets: Map<Key, Membership>,
    by_selector: SelectorIndex<Key>,
}

/// The selector of a budget and the pods that match it.
struct Membership {
    selector: Option<Shared<LabelSelector>>,
    pods: BTreeSet<Key>,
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
            let mut membership = Membership { selector: budget.spec.selector.clone(), pods: BTreeSet::new() };
            if let Some(selector) = &membership.selector {
                let pods = cache.pods_selected(namespace, selector.required(), |labels| selector.matches(labels));
                membership.pods.extend(pods.into_iter().map(|(key, _)| key.clone()));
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
        for key in candidates.collect::<BTreeSet<&Key>>() {
            let Some(Membership { selector: Some(selector), pods }) = self.budgets.get_mut(key) else { continue };
            let belongs = new.is_some_and(|labels| selector.matches(labels));
            let belonged = if belongs { !pods.insert(change.key.clone()) } else { pods.remove(&change.key) };
            if belongs || belonged {
                items.add(key.clone());
            }
        }
    }
}

fn budget_of<'a>(cache: &'a Cache, key: &Key) -> Option<&'a PodDisruptionBudget> {
    cache.get(key)?.object.as_pod_disruption_budget()
}

/// The expected number of pods: the sum of the replicas of their top-level workloads, each counted
/// once (`getExpectedScale`). `None` if an owner does not exist.
fn expected_scale<'a>(pods: impl Iterator<Item = &'a Pod>, cache: &Cache) -> Option<u64> {
    // By the UID of the pods' direct owner: the UID and the replicas of the top-level workload.
    let mut scales: BTreeMap<&Uid, (Uid, u64)> = BTreeMap::new();
    for pod in pods {
        // Pods without an owner don't count.
        let Some(owner) = pod.meta.controller() else { continue };
        if !scales.contains_key(&owner.uid) {
            scales.insert(&owner.uid, top_level_scale(owner, &pod.meta.namespace, cache)?);
        }
    }
    let workloads: BTreeMap<Uid, u64> = scales.into_values().collect();
    Some(workloads.values().sum())
}

/// The UID and the replicas of the last workload in a chain of owners.
fn top_level_scale(owner: &OwnerReference, namespace: &str, cache: &Cache) -> Option<(Uid, u64)> {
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
            None => return Some((meta.uid.clone(), object.workload()?.replicas)),
        }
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
/// ends.
fn status(
    now: Time,
    budget: &PodDisruptionBudget,
    pods: &[&Pod],
    cache: &Cache,
) -> (PodDisruptionBudgetStatus, Option<Duration>) {
    let mut status = budget.status.clone();
    status.observed_generation = budget.meta.generation;
    let Some((expected, desired)) =
        counts(&budget.spec, pods.len() as u64, || expected_scale(pods.iter().copied(), cache))
    else {
        // As long as the expected number is unknown, no pod may be evicted (`failSafe`).
        status.disruptions_allowed = 0;
        status.update_condition(now);
        return (status, None);
    };
    status.disrupted_pods.clear();
    let mut again: Option<Duration> = None;
    for pod in pods.iter().filter(|pod| !pod.meta.is_deleting()) {
        if let Some(&since) = budget.status.disrupted_pods.get(&pod.meta.name)
            && since + DELETION_TIMEOUT > now
        {
            let left = (since + DELETION_TIMEOUT).since(now);
            again = Some(again.map_or(left, |other| other.min(left)));
            status.disrupted_pods.insert(pod.meta.name.clone(), since);
        }
    }
    let counts =
        |pod: &&&Pod| !pod.meta.is_deleting() && pod.is_ready() && !status.disrupted_pods.contains_key(&pod.meta.name);
    status.current_healthy = pods.iter().filter(counts).count() as u64;
    status.expected_pods = expected;
    status.desired_healthy = desired;
    status.disruptions_allowed = if expected == 0 { 0 } else { status.current_healthy.saturating_sub(desired) };
    status.update_condition(now);
    (status, again)
}

/// The budget with the status that this controller writes when the cluster has these pods.
/// `workloads` has the pods' owners.
pub fn finished(budget: &PodDisruptionBudget, pods: &PodsByLabel, workloads: &Cache, now: Time) -> PodDisruptionBudget {
    let candidates = budget.spec.selector.iter().flat_map(|it| pods.candidates(&budget.meta.namespace, it.required()));
    let selected: Vec<&Pod> = candidates.filter(|pod| budget.selects(&pod.meta.labels)).collect();
    PodDisruptionBudget { status: status(now, budget, &selected, workloads).0, ..budget.clone() }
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

    fn workers(&self) -> usize {
        1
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

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let budget =
            stored.object.as_pod_disruption_budget().expect("an item of this controller is a PodDisruptionBudget");
        let members = self.budgets.get(key).map(|membership| &membership.pods);
        let pods: Vec<&Pod> = members.into_iter().flatten().filter_map(|pod| cache.pod(pod)).collect();
        if pods.is_empty() {
            out.event(ObjectEvent::normal(stored, "NoPods", "No matching pods found"));
        }
        let (status, again) = status(now, budget, &pods, cache);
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

    fn resume(
        &mut self,
        _: Time,
        _: &Key,
        _: (),
        answers: &Answers,
        _: &Cache,
        _: &mut Requests<Key>,
    ) -> SyncResult<()> {
        answers.last()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::Name;
    use crate::objects::{Condition, Labels, Meta, Object, Phase, ReplicaSet, Stored};

    fn labels() -> Labels {
        Labels::from([("app".into(), "web".into())])
    }

    fn pod(name: &str, ready: bool, owner: &Meta) -> Pod {
        let mut pod = Pod { meta: Meta::named("default", name), ..Pod::default() };
        pod.meta.labels = Shared::new(labels());
        pod.meta.owner_references = vec![OwnerReference::controller(Kind::ReplicaSet, owner)].into();
        pod.status.phase = Phase::Running;
        pod.status.conditions = vec![Condition::new("Ready", ready, "", Time::ZERO)].into();
        pod
    }

    fn budget(min: Option<IntOrString>, max: Option<IntOrString>) -> PodDisruptionBudget {
        let mut budget = PodDisruptionBudget { meta: Meta::named("default", "web"), ..PodDisruptionBudget::default() };
        budget.spec.min_available = min;
        budget.spec.max_unavailable = max;
        budget.spec.selector = Some(Shared::new(LabelSelector::of(labels())));
        budget.meta.generation = 1;
        budget
    }

    fn counts_of(status: &PodDisruptionBudgetStatus) -> [u64; 4] {
        [status.disruptions_allowed, status.current_healthy, status.desired_healthy, status.expected_pods]
    }

    /// A ReplicaSet with this number of replicas, and a cache that contains it.
    fn owner(replicas: u64) -> (Meta, Cache) {
        let mut set = ReplicaSet { meta: Meta::named("default", "web-1"), ..ReplicaSet::default() };
        set.meta.uid = "set".into();
        set.spec.replicas = Some(replicas);
        let meta = set.meta.clone();
        let mut cache = Cache::default();
        let (revision, cause) = (crate::base::Revision(1), crate::base::Cause::NONE);
        cache.put(Stored::new(revision, cause, Arc::new(Object::from(set))));
        (meta, cache)
    }

    fn percent(text: &str) -> Option<IntOrString> {
        Some(IntOrString::String(text.into()))
    }

    #[test]
    fn a_number_refers_to_the_existing_pods_and_a_percentage_to_the_owners_replicas() {
        let (set, cache) = owner(10);
        let pods: Vec<Pod> = (0..8).map(|n| pod(&format!("web-{n}"), n < 7, &set)).collect();
        let pods: Vec<&Pod> = pods.iter().collect();
        let of = |min, max| counts_of(&status(Time::from_secs(9), &budget(min, max), &pods, &cache).0);
        assert_eq!(of(Some(IntOrString::Int(5)), None), [2, 7, 5, 8]);
        assert_eq!(of(percent("45%"), None), [2, 7, 5, 10], "a percentage of minAvailable is rounded up");
        assert_eq!(of(None, percent("35%")), [1, 7, 6, 10], "a percentage of maxUnavailable is rounded up");
        assert_eq!(of(None, Some(IntOrString::Int(1))), [0, 7, 9, 10]);
        assert_eq!(of(None, None), [0, 7, 0, 0]);
    }

    #[test]
    fn an_evicted_pod_counts_as_unhealthy_for_two_minutes() {
        let (set, cache) = owner(3);
        let pods: Vec<Pod> = (0..3).map(|n| pod(&format!("web-{n}"), true, &set)).collect();
        let pods: Vec<&Pod> = pods.iter().collect();
        let mut it = budget(Some(IntOrString::Int(2)), None);
        it.status.disrupted_pods =
            [("web-0".into(), Time::from_secs(100)), ("gone".into(), Time::from_secs(100))].into();
        let (soon, again) = status(Time::from_secs(130), &it, &pods, &cache);
        assert_eq!(
            (counts_of(&soon), soon.disrupted_pods.len(), again),
            ([0, 2, 2, 3], 1, Some(Duration::from_secs(90)))
        );
        let (late, again) = status(Time::from_secs(220), &it, &pods, &cache);
        assert_eq!((counts_of(&late), late.disrupted_pods.len(), again), ([1, 3, 2, 3], 0, None));
    }

    #[test]
    fn no_eviction_is_allowed_while_an_owner_is_missing() {
        let (set, _) = owner(3);
        let pods: Vec<Pod> = (0..3).map(|n| pod(&format!("web-{n}"), true, &set)).collect();
        let pods: Vec<&Pod> = pods.iter().collect();
        let (found, _) = status(Time::from_secs(9), &budget(percent("10%"), None), &pods, &Cache::default());
        assert_eq!(found.disruptions_allowed, 0);
        assert_eq!(found.conditions[0].reason, "InsufficientPods");
    }

    #[test]
    fn a_change_of_a_pod_queues_the_budgets_that_select_or_selected_it() {
        let (set, mut cache) = owner(1);
        let mut controller = DisruptionController::new(&[]);
        let mut revision = crate::base::Revision(1);
        let mut write = |object: Object| {
            revision = revision.next();
            let change = cache.put(Stored::new(revision, crate::base::Cause::NONE, Arc::new(object))).unwrap();
            let mut items = Items::default();
            controller.items_for(Time::ZERO, &change, &cache, &mut items);
            let size = |key: &Key| format!("{}:{}", key.name(), controller.budgets[key].pods.len());
            items.due.iter().map(|(key, ..)| size(key)).collect::<Vec<_>>()
        };
        let app = |app: &str| Labels::from([("app".into(), app.into())]);
        let selecting = |name: &str, labels: Option<Labels>| {
            let mut budget = PodDisruptionBudget { meta: Meta::named("default", name), ..budget(None, None) };
            budget.spec.selector = labels.map(|labels| Shared::new(LabelSelector::of(labels)));
            Object::from(budget)
        };
        let mut pod = pod("web-0", true, &set);
        assert_eq!(write(selecting("web", Some(app("web")))), ["web:0"]);
        assert_eq!(write(selecting("db", Some(app("db")))), ["db:0"]);
        assert_eq!(write(pod.clone().into()), ["web:1"]);
        assert_eq!(write(selecting("all", Some(Labels::new()))), ["all:1"]);
        assert_eq!(write(selecting("none", None)), ["none:0"]);
        pod.meta.labels = Shared::new(app("db"));
        assert_eq!(write(pod.clone().into()), ["all:1", "db:1", "web:0"]);
        assert_eq!(write(selecting("db", Some(app("other")))), ["db:0"]);
        assert_eq!(write(pod.into()), ["all:1"]);
    }

    #[test]
    fn upstream_cases() {
        crate::base::upstream_cases::check("disruption", &[("status", play_status)]);
    }

    fn play_status(case: &serde_json::Value) -> Result<(), String> {
        let now = Time::from_secs(1_000_000);
        let amount = |name: &str| match &case["budget"][name] {
            serde_json::Value::String(text) => Some(IntOrString::String(text.as_str().into())),
            number => number.as_i64().map(IntOrString::Int),
        };
        let mut budget = budget(amount("minAvailable"), amount("maxUnavailable"));
        let disrupted = case["disrupted"].as_object().into_iter().flatten();
        budget.status.disrupted_pods = disrupted
            .map(|(pod, since)| (Name::new(pod), now - Duration::from_secs(since.as_u64().expect("seconds"))))
            .collect();
        let mut cache = Cache::default();
        let mut owners = Vec::new();
        for (number, replicas) in case["ownerReplicas"].as_array().into_iter().flatten().enumerate() {
            let mut set =
                ReplicaSet { meta: Meta::named("default", &format!("set-{number}")), ..ReplicaSet::default() };
            set.meta.uid = format!("set-{number}").as_str().into();
            set.spec.replicas = replicas.as_u64();
            owners.push(set.meta.clone());
            cache.put(Stored::new(crate::base::Revision(1), crate::base::Cause::NONE, Arc::new(Object::from(set))));
        }
        let count = |name: &str| case[name].as_u64().unwrap_or(0);
        let ready = count("readyPods");
        let pods: Vec<Pod> = (0..ready + count("unreadyPods"))
            .map(|number| pod(&format!("pod-{number}"), number < ready, &owners[number as usize % owners.len()]))
            .collect();
        let (status, _) = status(now, &budget, &pods.iter().collect::<Vec<_>>(), &cache);
        let want = &case["want"];
        crate::base::upstream_cases::expect(
            "the status",
            counts_of(&status).to_vec(),
            ["allowed", "current", "desired", "expected"].map(|name| want[name].clone()).to_vec(),
        )
    }
}
