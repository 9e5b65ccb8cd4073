//! The ReplicaSet controller (k/k `pkg/controller/replicaset/replica_set.go`). It keeps the number
//! of active pods at `spec.replicas`. It creates pods in growing batches, deletes them in a fixed
//! order, and adopts and releases pods by their labels. It does the same for
//! ReplicationControllers, which it reads as ReplicaSets (k/k `pkg/controller/replication`).
//!
//! An adoption or release ends the sync. The change of the pod then queues the ReplicaSet again.
//! Upstream continues in the same sync.
//!
//! Invariant: the controller does not create or delete pods while the cache does not yet show the
//! result of an earlier decision ([`Expectations`]).

pub mod deletion_order;
mod tally;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::marker::PhantomData;
use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Duration, Time};
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_objects::workload::ReplicaSetStatus;
use clustersim_objects::{
    Condition, Conditions, Key, Kind, List, Meta, Node, Object, OwnerReference, Pod, ReplicaSet, ReplicationController,
    Stored,
};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Verb};

use self::tally::{ReplicaTally, Tallies};
use super::expectations::Expectations;
use super::ownership::{self, Orphans};
use super::{Answers, Controller, Dependents, Items, Requests, SteadyState, SyncResult};

/// Maximum number of pods that one sync creates or deletes (`BurstReplicas`).
const BURST: usize = 500;
/// Size of the first batch of creations (k/k `pkg/controller/controller_utils.go`,
/// `SlowStartInitialBatchSize`).
const FIRST_BATCH: usize = 1;

/// A kind whose pods this controller manages.
pub trait Managed: Clone {
    const KIND: Kind;
    /// The name of the controller.
    const CONTROLLER: &'static str;

    /// Reads an object of this kind as a ReplicaSet. `None` if it has another kind.
    fn read(object: &Object) -> Option<Cow<'_, ReplicaSet>>;

    /// The object with another status. `None` if it has another kind.
    fn with_status(object: &Object, status: &ReplicaSetStatus) -> Option<Object>;
}

impl Managed for ReplicaSet {
    const KIND: Kind = Kind::ReplicaSet;
    const CONTROLLER: &'static str = "replicaset-controller";

    fn read(object: &Object) -> Option<Cow<'_, ReplicaSet>> {
        object.as_replica_set().map(Cow::Borrowed)
    }

    fn with_status(object: &Object, status: &ReplicaSetStatus) -> Option<Object> {
        object.as_replica_set().map(|set| ReplicaSet { status: status.clone(), ..set.clone() }.into())
    }
}

impl Managed for ReplicationController {
    const KIND: Kind = Kind::ReplicationController;
    const CONTROLLER: &'static str = "replication-controller";

    fn read(object: &Object) -> Option<Cow<'_, ReplicaSet>> {
        object.as_replication_controller().map(|controller| Cow::Owned(controller.to_replica_set()))
    }

    fn with_status(object: &Object, status: &ReplicaSetStatus) -> Option<Object> {
        let controller = object.as_replication_controller()?;
        Some(ReplicationController { status: status.clone(), ..controller.clone() }.into())
    }
}

/// Keeps the number of pods of each ReplicaSet, or of each ReplicationController, at
/// `spec.replicas`.
#[derive(Clone)]
pub struct ReplicaSetController<T> {
    workers: usize,
    expectations: Expectations,
    orphans: Orphans,
    tallies: Tallies,
    counts_terminating: bool,
    kind: PhantomData<T>,
}

/// The requests that a sync is waiting for.
#[derive(Clone, Debug, PartialEq)]
pub enum ReplicaWait {
    /// The live read of the ReplicaSet, which comes before the adoption of these pods.
    Adopting(Vec<Key>),
    /// Adoptions or releases of pods.
    Claiming,
    /// A batch of creations. `remaining` includes this batch.
    Creating { batch: usize, remaining: usize, status: ReplicaSetStatus },
    /// Deletions of these pods.
    Deleting { pods: Vec<Key>, status: ReplicaSetStatus },
    /// The status update. `failed`: a creation or deletion has failed. `again`: this is the second
    /// attempt.
    Status { status: ReplicaSetStatus, failed: bool, again: bool },
    /// The live read of the ReplicaSet after a status update failed.
    Rereading { status: ReplicaSetStatus, failed: bool },
}

/// How to change the number of pods.
#[derive(Debug, PartialEq)]
pub enum ReplicaSetDecision {
    Nothing,
    Create(usize),
    Delete(Vec<Key>),
}

impl ReplicaSetController<ReplicaSet> {
    pub fn new(workers: usize, release: KubernetesVersion) -> ReplicaSetController<ReplicaSet> {
        let counts_terminating = release.has(ReleaseRule::TerminatingReplicas);
        ReplicaSetController { counts_terminating, ..ReplicaSetController::of_kind(workers) }
    }
}

impl ReplicaSetController<ReplicationController> {
    pub fn for_replication_controllers(workers: usize) -> ReplicaSetController<ReplicationController> {
        ReplicaSetController::of_kind(workers)
    }
}

impl<T: Managed> ReplicaSetController<T> {
    fn of_kind(workers: usize) -> ReplicaSetController<T> {
        let (expectations, orphans) = (Expectations::default(), Orphans::default());
        ReplicaSetController {
            workers,
            expectations,
            orphans,
            tallies: Tallies::default(),
            counts_terminating: false,
            kind: PhantomData,
        }
    }

    fn pod_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        self.orphans.observe(change);
        self.tallies.pod_changed(change);
        self.expectations.observe(T::KIND, change);
        ownership::queue_owners(T::KIND, change, cache, items);
    }

    /// Sends the first requests of a decision, or goes on to the status.
    fn manage(
        &mut self,
        now: Time,
        key: &Key,
        set: &ReplicaSet,
        (decision, status): (ReplicaSetDecision, ReplicaSetStatus),
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<ReplicaWait> {
        match decision {
            ReplicaSetDecision::Nothing => self.write_status(now, key, status, None, cache, out),
            ReplicaSetDecision::Create(count) => {
                self.expectations.expect_creations(key, count, now);
                send_batch::<T>(set, FIRST_BATCH.min(count), count, status, out)
            }
            ReplicaSetDecision::Delete(pods) => {
                self.expectations.expect_deletions(key, pods.iter().cloned(), now);
                for pod in &pods {
                    out.send(Verb::Delete { key: pod.clone(), options: DeleteOptions::default() });
                }
                SyncResult::Await(ReplicaWait::Deleting { pods, status })
            }
        }
    }

    /// Updates the status if it has changed. `failure` is the reason and message of a failed
    /// creation or deletion.
    fn write_status(
        &mut self,
        now: Time,
        key: &Key,
        mut status: ReplicaSetStatus,
        failure: Option<(&'static str, String)>,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<ReplicaWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let failed = failure.is_some();
        if !self.counts_terminating {
            status.terminating_replicas = 0;
        }
        set_failure(&mut status.conditions, failure, now);
        match send_status::<T>(stored, &status, out) {
            true => SyncResult::Await(ReplicaWait::Status { status, failed, again: false }),
            false => finish::<T>(key, stored, &status, failed, out),
        }
    }
}

impl<T: Managed> Controller for ReplicaSetController<T> {
    type Item = Key;
    type Progress = ReplicaWait;

    const STEADY_STATE: Option<SteadyState> =
        Some(SteadyState { kind: T::KIND, dependents: all_pods::<T>, finished: finished::<T> });

    fn name(&self) -> &'static str {
        T::CONTROLLER
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &'static [Kind] {
        const { &[T::KIND, Kind::Pod] }
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        if change.kind() == Kind::Pod {
            return self.pod_changed(change, cache, items);
        }
        if change.new.is_none() {
            self.expectations.forget(&change.key);
            self.tallies.forget(&change.object().meta().uid);
        }
        items.add(change.key.clone());
    }

    /// See [`Expectations::are_open`].
    fn may_leave(&self, _now: Time, key: &Key, _cache: &Cache) -> bool {
        self.expectations.are_open(key)
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<ReplicaWait> {
        let Some(stored) = cache.get(key) else {
            self.expectations.forget(key);
            return SyncResult::Done;
        };
        let set = read::<T>(stored);
        let set = &*set;
        let may_decide = self.expectations.satisfied(key, now) || out.planted.has(Bug::ExpectationsIgnored);
        let claim = |orphans| ownership::claim(&stored.object, cache, orphans, Pod::is_active);
        let adoptable = || ownership::adoptable(&set.meta, &set.spec.selector, cache, &self.orphans, Pod::is_active);
        let (status, listed) = match self.tallies.status(set, now).filter(|_| adoptable().is_empty()) {
            Some(status) => {
                let recount = || ReplicaTally::of_claim(set, &claim(&self.orphans)).status(set, now);
                out.recounts.compare(key, || (status.clone(), recount()));
                (status, None)
            }
            None => {
                let claim = claim(&self.orphans);
                if !claim.adopt.is_empty() {
                    out.send(Verb::Get { key: key.clone(), fresh: true });
                    return SyncResult::Await(ReplicaWait::Adopting(claim.adopt));
                }
                if !claim.release.is_empty() {
                    for pod in claim.release {
                        out.send(ownership::release(pod, &set.meta.uid));
                    }
                    return SyncResult::Await(ReplicaWait::Claiming);
                }
                (self.tallies.count(set, &claim, now), Some(claim.pods))
            }
        };
        let active = || listed.unwrap_or_else(|| claim(&self.orphans).pods);
        let decision = match may_decide && !set.meta.is_deleting() {
            true => decide(set, status.replicas as usize, now, active, || related(set, cache)),
            false => ReplicaSetDecision::Nothing,
        };
        self.manage(now, key, set, (decision, status), cache, out)
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: ReplicaWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<ReplicaWait> {
        match progress {
            ReplicaWait::Adopting(pods) => ownership::adopt_all(key, &pods, ReplicaWait::Claiming, answers, cache, out),
            ReplicaWait::Claiming => answers.hand_over(),
            ReplicaWait::Creating { batch, remaining, status } => {
                if let Some(owner) = cache.get(key) {
                    out.report_created(owner, answers);
                }
                let after = remaining - batch;
                let failure = answers.results.iter().filter_map(|result| result.as_ref().err()).find(|error| {
                    // The ReplicaSet is deleted together with its namespace, so this is not an
                    // error.
                    error.reason != Reason::NamespaceTerminating
                });
                if let Some(failure) = failure {
                    let failed = answers.results.iter().filter(|result| result.is_err()).count();
                    self.expectations.lower_creations(key, failed + after);
                    return self.write_status(
                        now,
                        key,
                        status,
                        Some(("FailedCreate", failure.to_string())),
                        cache,
                        out,
                    );
                }
                if out.planted.has(Bug::CreationObservedTwice) {
                    self.expectations.lower_creations(key, batch);
                }
                match cache.get(key) {
                    Some(stored) if after > 0 => {
                        send_batch::<T>(&read::<T>(stored), (2 * batch).min(after), after, status, out)
                    }
                    _ => self.write_status(now, key, status, None, cache, out),
                }
            }
            ReplicaWait::Deleting { pods, status } => {
                if let Some(owner) = cache.get(key) {
                    out.report_deleted(owner, &pods, answers);
                }
                let mut failure = None;
                for (number, pod) in pods.iter().enumerate() {
                    if let Err(error) = answers.get(number) {
                        self.expectations.lower_deletions(key, pod);
                        if error.reason != Reason::NotFound {
                            failure = failure.or(Some(("FailedDelete", error.to_string())));
                        }
                    }
                }
                self.write_status(now, key, status, failure, cache, out)
            }
            ReplicaWait::Status { status, failed, again } => match (answers.get(0), cache.get(key)) {
                (Ok(_), Some(stored)) => finish::<T>(key, stored, &status, failed, out),
                (_, None) => SyncResult::Done,
                (Err(_), _) if again => SyncResult::Retry,
                (Err(_), _) => {
                    // Try again once, based on the live object (`statusUpdateRetries`).
                    out.send(Verb::Get { key: key.clone(), fresh: true });
                    SyncResult::Await(ReplicaWait::Rereading { status, failed })
                }
            },
            ReplicaWait::Rereading { status, failed } => match answers.object(0) {
                Some(live) if send_status::<T>(live, &status, out) => {
                    SyncResult::Await(ReplicaWait::Status { status, failed, again: true })
                }
                Some(live) => finish::<T>(key, live, &status, failed, out),
                None if answers.failed_with(0, Reason::NotFound) => SyncResult::Done,
                None => SyncResult::Retry,
            },
        }
    }
}

/// The pods of all ReplicaSets with the same owner. The deletion order counts them per node.
fn related<'a>(set: &ReplicaSet, cache: &'a Cache) -> Vec<&'a Pod> {
    let pods_of = |uid| cache.controlled_by(uid, Kind::Pod).filter_map(|(_, stored)| stored.object.as_pod());
    match set.meta.controller() {
        Some(owner) => cache
            .controlled_by(&owner.uid, Kind::ReplicaSet)
            .flat_map(|(_, set)| pods_of(&set.object.meta().uid))
            .collect(),
        None => pods_of(&set.meta.uid).collect(),
    }
}

/// Decides how many pods to create, or which ones to delete. The pods are only listed if the
/// set has too many.
fn decide<'a>(
    set: &ReplicaSet,
    have: usize,
    now: Time,
    active: impl FnOnce() -> Vec<(&'a Key, &'a Pod)>,
    related: impl FnOnce() -> Vec<&'a Pod>,
) -> ReplicaSetDecision {
    let wanted = set.spec.replicas.unwrap_or(1) as usize;
    match have.cmp(&wanted) {
        std::cmp::Ordering::Equal => ReplicaSetDecision::Nothing,
        std::cmp::Ordering::Less => ReplicaSetDecision::Create((wanted - have).min(BURST)),
        std::cmp::Ordering::Greater => {
            let (surplus, active) = ((have - wanted).min(BURST), active());
            if surplus == have {
                return ReplicaSetDecision::Delete(active.iter().map(|(key, _)| (*key).clone()).collect());
            }
            let order = deletion_order::order(&active, &related(), now);
            ReplicaSetDecision::Delete(order.into_iter().take(surplus).cloned().collect())
        }
    }
}

fn set_failure(conditions: &mut List<Condition>, failure: Option<(&'static str, String)>, now: Time) {
    match failure {
        Some(_) if conditions.get("ReplicaFailure").is_some() => {}
        Some((reason, message)) => {
            let condition = Condition::new("ReplicaFailure", true, reason, now);
            conditions.set(Condition { message: message.into(), ..condition });
        }
        // Writing would allocate a list.
        None if conditions.is_empty() => {}
        None => conditions.retain(|condition| condition.kind != "ReplicaFailure"),
    }
}

/// Sends a batch of creations. The next, larger batch follows after all of them have succeeded.
fn send_batch<T: Managed>(
    set: &ReplicaSet,
    batch: usize,
    remaining: usize,
    status: ReplicaSetStatus,
    out: &mut Requests<Key>,
) -> SyncResult<ReplicaWait> {
    let object = Arc::new(Object::Pod(new_pod(T::KIND, set)));
    for _ in 0..batch {
        out.send(Verb::Create { object: object.clone() });
    }
    SyncResult::Await(ReplicaWait::Creating { batch, remaining, status })
}

fn all_pods<T: Managed>(stored: &Stored, _: &[Node]) -> Vec<Object> {
    let set = read::<T>(stored);
    let pod = Object::Pod(new_pod(T::KIND, &set));
    (0..set.spec.replicas.unwrap_or(1)).map(|_| pod.clone()).collect()
}

fn finished<T: Managed>(stored: &Stored, dependents: &Dependents, now: Time) -> Object {
    let set = read::<T>(stored);
    let status = ReplicaTally::count(&set, dependents.pods).status(&set, now);
    T::with_status(&stored.object, &status).expect(KEYS)
}

const KEYS: &str = "the keys of this controller are those of its kind";

fn read<T: Managed>(stored: &Stored) -> Cow<'_, ReplicaSet> {
    T::read(&stored.object).expect(KEYS)
}

/// A new pod of this ReplicaSet, or of the object of another `kind` that was read as one.
fn new_pod(kind: Kind, set: &ReplicaSet) -> Pod {
    set.spec.template.pod(Meta {
        // The API server appends five random characters, after cutting long names to 58.
        generate_name: format!("{}-", set.meta.name).into(),
        namespace: set.meta.namespace.clone(),
        owner_references: vec![OwnerReference::controller(kind, &set.meta)].into(),
        ..Meta::default()
    })
}

/// Sends a status update. Returns false if the status has not changed.
fn send_status<T: Managed>(stored: &Stored, status: &ReplicaSetStatus, out: &mut Requests<Key>) -> bool {
    let changed = T::read(&stored.object).filter(|set| set.status != *status);
    let Some(object) = changed.and_then(|_| T::with_status(&stored.object, status)) else { return false };
    out.send(Verb::Update { object: Arc::new(object), part: Part::Status, revision: Some(stored.revision) });
    true
}

/// Ends a sync. Queues the ReplicaSet again if ready pods are not yet available.
fn finish<T: Managed>(
    key: &Key,
    stored: &Stored,
    status: &ReplicaSetStatus,
    failed: bool,
    out: &mut Requests<Key>,
) -> SyncResult<ReplicaWait> {
    if failed {
        return SyncResult::Retry;
    }
    let Some(set) = T::read(&stored.object) else { return SyncResult::Done };
    let (wanted, min_ready) = (set.spec.replicas.unwrap_or(1), set.spec.min_ready_seconds);
    // The timers of all pods share one item, so an earlier one replaces the later ones. While pods
    // are still starting, this timer must not replace theirs.
    if min_ready > 0 && status.ready_replicas != status.available_replicas {
        out.enqueue_after(key.clone(), Duration::from_secs(min_ready + u64::from(status.ready_replicas != wanted)));
    }
    SyncResult::Done
}
