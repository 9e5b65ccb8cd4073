//! The Deployment controller (k/k `pkg/controller/deployment`): rolling update, recreate,
//! proportional scaling, pause, revisions, history, and conditions with a progress deadline.
//!
//! As upstream, a sync works on a copy of the objects that the cache contained when the sync began
//! ([`DeploymentView`]), and updates that copy with each answer. Each write contains the revision
//! that was read. A write based on an outdated copy therefore fails with a conflict, and the sync
//! is retried.
//!
//! Pure functions make the decisions: `scaling` for replica counts, `status` for conditions,
//! `revision` for templates and history.
//!
//! Not modelled: the deprecated rollback field and the annotation with the revision history. An
//! adoption ends the sync. The change of the ReplicaSet then starts the next one.
//!
//! Invariant: this controller never raises the sum of the ReplicaSets' `spec.replicas` above
//! `replicas + maxSurge`.

mod revision;
pub mod scaling;
mod status;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Duration, Time};
use clustersim_objects::workload::{DeploymentStatus, StrategyKind};
use clustersim_objects::{Condition, Conditions, Deployment, Key, Kind, List, Object, ReplicaSet, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Verb};
pub use revision::{TEMPLATE_HASH_LABEL, equal_but_for_hash};

use super::ownership::{self, Orphans, living_owner, owner_of};
use super::{Answers, Controller, Items, Requests, SteadyState, SyncResult};

/// Rolls out Deployments by creating and scaling ReplicaSets.
#[derive(Clone)]
pub struct DeploymentController {
    workers: usize,
    orphans: Orphans,
}

/// The Deployment of a sync with its ReplicaSets: first as in the cache, then updated with each
/// answer.
#[derive(Clone, Debug, PartialEq)]
pub struct DeploymentView {
    pub deployment: Stored,
    /// The ReplicaSets of the Deployment, in the order of their keys.
    pub sets: Vec<Stored>,
}

/// The stages of a sync, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeploymentStage {
    /// Create the new ReplicaSet, or update its annotations and the revision of the Deployment.
    New,
    /// Scale the ReplicaSets and delete old ones.
    Scale,
    /// Update the status and finish.
    Status,
}

/// The requests that a sync is waiting for.
#[derive(Clone, Debug, PartialEq)]
pub enum RolloutWait {
    /// The live read of the Deployment, which comes before the adoption of these ReplicaSets.
    Adopting(Vec<Key>),
    /// Adoptions or releases of ReplicaSets.
    Claiming,
    /// The condition for a pause or its end. The view keeps its revision, as in upstream's
    /// `checkPausedConditions`, so a further write of the Deployment in this sync has a conflict.
    Pausing(DeploymentView),
    /// Writes whose answers update the view. The sync then continues with this stage.
    Then(DeploymentView, DeploymentStage),
    /// The ReplicaSets that are scaled down. Then others are scaled up to these sizes.
    MakingRoom(DeploymentView, scaling::Sizes),
    /// The creation of the new ReplicaSet. If the name is already taken, the existing ReplicaSet is
    /// read next.
    Created(DeploymentView),
    /// The live read of a ReplicaSet that has the name of the new one.
    Colliding(DeploymentView),
    /// The last requests. The sync is retried only if one of them fails.
    Last,
    /// The last requests. The sync is retried in any case.
    LastThenRetry,
}

impl DeploymentView {
    fn deployment(&self) -> &Deployment {
        self.deployment.object.as_deployment().expect("the view belongs to a Deployment")
    }

    fn sets(&self) -> impl Iterator<Item = &ReplicaSet> {
        self.sets.iter().map(|stored| stored.object.as_replica_set().expect("the view contains only ReplicaSets"))
    }

    /// Replaces an object by the version in an answer.
    fn update(&mut self, stored: &Stored) {
        let key = stored.key.clone();
        if key.kind() == Kind::Deployment {
            self.deployment = stored.clone();
        } else if let Some(at) = self.sets.iter().position(|set| set.key == key) {
            self.sets[at] = stored.clone();
        } else {
            self.sets.push(stored.clone());
        }
    }

    /// Reports the new size of a ReplicaSet if an answer shows that it was created or scaled.
    fn report_scaling(&self, answer: &Stored, out: &mut Requests<Key>) {
        let replicas = |stored: &Stored| stored.object.as_replica_set().map(scaling::spec_replicas);
        let Some(new) = replicas(answer) else { return };
        let old = self.sets.iter().find(|set| set.key == answer.key).and_then(replicas).unwrap_or(0);
        if old != new {
            let direction = if old < new { "up" } else { "down" };
            let message = format!("Scaled {direction} replica set {} from {old} to {new}", answer.key.name());
            out.event(ObjectEvent::normal(&self.deployment, "ScalingReplicaSet", message));
        }
    }

    /// Takes over the objects in the answers to writes.
    fn update_all(&mut self, answers: &Answers, out: &mut Requests<Key>) {
        for stored in (0..answers.results.len()).filter_map(|number| answers.object(number)) {
            self.report_scaling(stored, out);
            self.update(stored);
        }
    }

    fn send_sizes(&self, sizes: &[(usize, u64)], out: &mut Requests<Key>) {
        for write in sizes.iter().filter_map(|&(at, replicas)| self.resize(at, replicas)) {
            out.send(write);
        }
    }

    /// The request that scales a ReplicaSet and updates its size annotations. `None` if nothing
    /// changes.
    fn resize(&self, at: usize, replicas: u64) -> Option<Verb> {
        let stored = &self.sets[at];
        let set = stored.object.as_replica_set().expect("the view contains only ReplicaSets");
        let mut resized = set.clone();
        resized.spec.replicas = Some(replicas);
        scaling::annotate(&mut resized.meta, self.deployment());
        (resized != *set).then(|| Verb::Update {
            object: Arc::new(Object::ReplicaSet(resized)),
            part: Part::Main,
            revision: Some(stored.revision),
        })
    }
}

impl DeploymentController {
    pub fn new(workers: usize) -> DeploymentController {
        DeploymentController { workers, orphans: Orphans::default() }
    }

    /// Collects the objects of a sync: the view, the ReplicaSets to adopt, and those to release.
    fn view(&self, deployment: &Stored, cache: &Cache) -> (DeploymentView, Vec<Key>, Vec<Stored>) {
        let meta = deployment.object.meta();
        let selector =
            &deployment.object.as_deployment().expect("an item of this controller is a Deployment").spec.selector;
        let owned = cache.controlled_by(&meta.uid, Kind::ReplicaSet).map(|(_, stored)| stored.clone());
        let (sets, released): (Vec<_>, Vec<_>) =
            owned.partition(|stored| meta.is_deleting() || selector.matches(&stored.object.meta().labels));
        let adoptable = |key: &&Key| {
            cache.get(key).is_some_and(|stored| {
                let orphan = stored.object.meta();
                !orphan.is_deleting() && orphan.controller().is_none() && selector.matches(&orphan.labels)
            })
        };
        let adopted = match meta.is_deleting() {
            true => Vec::new(),
            false => self.orphans.in_namespace(Kind::ReplicaSet, &meta.namespace).filter(adoptable).cloned().collect(),
        };
        (DeploymentView { deployment: deployment.clone(), sets }, adopted, released)
    }

    /// Runs the stages from `stage` on, until one must wait for answers.
    fn advance(
        &self,
        now: Time,
        mut stage: DeploymentStage,
        view: DeploymentView,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<RolloutWait> {
        loop {
            let deployment = view.deployment();
            let without_rollout =
                deployment.meta.is_deleting() || deployment.spec.paused || scaling::is_scaling_event(&view);
            let recreate = deployment.spec.strategy.kind == StrategyKind::Recreate;
            match stage {
                DeploymentStage::New => {
                    let may_create = !without_rollout && (!recreate || !scaling::old_pods_remain(&view, cache));
                    match revision::new_set(&view, may_create, now) {
                        revision::NewSet::Create(set) => {
                            out.send(Verb::Create { object: Arc::new(Object::ReplicaSet(*set)) });
                            return SyncResult::Await(RolloutWait::Created(view));
                        }
                        revision::NewSet::Write(write) => {
                            out.send(write);
                            return SyncResult::Await(RolloutWait::Then(view, DeploymentStage::Scale));
                        }
                        revision::NewSet::UpToDate => stage = DeploymentStage::Scale,
                    }
                }
                DeploymentStage::Scale => {
                    stage = DeploymentStage::Status;
                    let sizes = match () {
                        () if deployment.meta.is_deleting() => Vec::new(),
                        () if without_rollout => scaling::scale_to_size(&view),
                        () if recreate => scaling::recreate(&view, cache),
                        () if out.planted.has(Bug::SurgeIgnored) => scaling::without_limit(&view),
                        () if out.planted.has(Bug::SurgeRoundedDown) => scaling::rolling(&scaling::rounded_down(&view)),
                        () => scaling::rolling(&view),
                    };
                    let (first, later) = scaling::in_turns(&view, sizes);
                    view.send_sizes(&first, out);
                    if !later.is_empty() {
                        return SyncResult::Await(RolloutWait::MakingRoom(view, later));
                    } else if out.sent() > 0 {
                        return SyncResult::Await(RolloutWait::Then(view, DeploymentStage::Status));
                    }
                    if (!without_rollout && status::is_complete(deployment, &deployment.status))
                        || deployment.spec.paused
                    {
                        for set in revision::excess_history(&view) {
                            out.send(Verb::Delete { key: set, options: DeleteOptions::default() });
                        }
                    }
                }
                DeploymentStage::Status => return self.write_status(now, &view, without_rollout, out),
            }
        }
    }

    fn write_status(
        &self,
        now: Time,
        view: &DeploymentView,
        without_rollout: bool,
        out: &mut Requests<Key>,
    ) -> SyncResult<RolloutWait> {
        let deployment = view.deployment();
        let mut status = status::calculate(view, now);
        if !without_rollout {
            status::update_progress(view, &mut status, now);
        }
        if out.planted.has(Bug::MoreReadyThanReplicas) {
            status.ready_replicas = status.replicas + 1;
        }
        if status != deployment.status {
            out.send(status_write(view, status));
            return SyncResult::Await(RolloutWait::Last);
        }
        let stuck = match without_rollout {
            true => None,
            false => status::check_again_after(deployment, &status, now),
        };
        match stuck {
            // If less than a second is left, upstream queues the Deployment with back-off instead.
            Some(after) if after < Duration::from_secs(1) && out.sent() == 0 => return SyncResult::Retry,
            Some(after) if after < Duration::from_secs(1) => {
                return SyncResult::Await(RolloutWait::LastThenRetry);
            }
            Some(after) => out.enqueue_after(deployment_key(view), after + Duration::from_secs(1)),
            None => {}
        }
        if out.sent() > 0 { SyncResult::Await(RolloutWait::Last) } else { SyncResult::Done }
    }

    fn set_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        self.orphans.observe(change);
        let meta = change.object().meta();
        if let Some(old) = &change.old
            && old.object.meta().controller() != meta.controller()
            && let Some(owner) = living_owner(old.object.meta(), Kind::Deployment, cache)
        {
            items.add(owner);
        }
        if let Some(owner) = living_owner(meta, Kind::Deployment, cache) {
            items.add(owner);
        } else if meta.controller().is_none() && change.new.is_some() {
            for (key, stored) in cache.list_in(Kind::Deployment, &meta.namespace) {
                if stored
                    .object
                    .as_deployment()
                    .is_some_and(|deployment| deployment.spec.selector.matches(&meta.labels))
                {
                    items.add(key.clone());
                }
            }
        }
    }

    /// Queues the Deployment of a deleted pod if its strategy is Recreate, because it may be
    /// waiting for its last old pod.
    fn pod_gone(&self, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let Some((set, _)) = owner_of(change.object().meta(), Kind::ReplicaSet) else { return };
        let Some(set) = cache.get(&set) else { return };
        let Some(owner) = living_owner(set.object.meta(), Kind::Deployment, cache) else { return };
        if cache.deployment(&owner).is_some_and(|deployment| deployment.spec.strategy.kind == StrategyKind::Recreate) {
            items.add(owner);
        }
    }
}

impl Controller for DeploymentController {
    type Item = Key;
    type Progress = RolloutWait;

    const STEADY_STATE: Option<SteadyState> = Some(STEADY_STATE);

    fn name(&self) -> &'static str {
        "deployment-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::Deployment, Kind::ReplicaSet, Kind::Pod]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.kind() {
            Kind::Deployment => items.add(change.key.clone()),
            Kind::ReplicaSet => self.set_changed(change, cache, items),
            _ if change.new.is_none() => self.pod_gone(change, cache, items),
            _ => {}
        }
    }

    /// The end of an old pod wakes upstream only when the pod is removed (`deletePod`).
    fn may_leave(&self, _now: Time, key: &Key, cache: &Cache) -> bool {
        let recreates = cache.deployment(key).filter(|it| it.spec.strategy.kind == StrategyKind::Recreate);
        let sets = recreates.into_iter().flat_map(|it| cache.controlled_by(&it.meta.uid, Kind::ReplicaSet));
        let mut pods = sets.flat_map(|(_, set)| cache.controlled_by(&set.object.meta().uid, Kind::Pod));
        pods.any(|(_, pod)| pod.object.meta().is_deleting())
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<RolloutWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let (view, adopted, released) = self.view(stored, cache);
        if !adopted.is_empty() {
            out.send(Verb::Get { key: key.clone(), fresh: true });
            return SyncResult::Await(RolloutWait::Adopting(adopted));
        }
        if !released.is_empty() {
            for set in &released {
                out.send(ownership::release(set, &stored.object.meta().uid));
            }
            return SyncResult::Await(RolloutWait::Claiming);
        }
        if let Some(status) = status::pause_or_resume(view.deployment(), now) {
            out.send(status_write(&view, status));
            return SyncResult::Await(RolloutWait::Pausing(view));
        }
        self.advance(now, DeploymentStage::New, view, cache, out)
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: RolloutWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<RolloutWait> {
        match progress {
            RolloutWait::Adopting(sets) => ownership::adopt_all(key, &sets, RolloutWait::Claiming, answers, cache, out),
            RolloutWait::Claiming => answers.hand_over(),
            RolloutWait::Last => answers.last(),
            RolloutWait::LastThenRetry => SyncResult::Retry,
            RolloutWait::Pausing(mut view) => {
                let Some(written) = answers.object(0) else { return SyncResult::Retry };
                view.deployment.object = written.object.clone();
                self.advance(now, DeploymentStage::New, view, cache, out)
            }
            RolloutWait::Then(..) | RolloutWait::MakingRoom(..) if !answers.all_ok() => SyncResult::Retry,
            RolloutWait::Then(mut view, stage) => {
                view.update_all(answers, out);
                self.advance(now, stage, view, cache, out)
            }
            RolloutWait::MakingRoom(mut view, sizes) => {
                view.update_all(answers, out);
                view.send_sizes(&sizes, out);
                SyncResult::Await(RolloutWait::Then(view, DeploymentStage::Status))
            }
            RolloutWait::Created(mut view) => match answers.object(0) {
                Some(created) => {
                    view.report_scaling(created, out);
                    view.update(created);
                    match revision::status_after_creation(&view, created, now) {
                        None => self.advance(now, DeploymentStage::Scale, view, cache, out),
                        Some(write) => {
                            out.send(write);
                            SyncResult::Await(RolloutWait::Then(view, DeploymentStage::Scale))
                        }
                    }
                }
                None if answers.failed_with(0, Reason::AlreadyExists) => {
                    out.send(Verb::Get { key: revision::new_set_key(view.deployment()), fresh: true });
                    SyncResult::Await(RolloutWait::Colliding(view))
                }
                None if answers.failed_with(0, Reason::NamespaceTerminating) => SyncResult::Done,
                None => {
                    let message = answers.get(0).as_ref().err().map(ToString::to_string).unwrap_or_default();
                    let set = revision::new_set_key(view.deployment());
                    let text = format!("Failed to create new replica set \"{}\": {message}", set.name());
                    out.event(ObjectEvent::warning(&view.deployment, "ReplicaSetCreateError", text));
                    out.send(status_write(&view, status::failed_to_create(view.deployment(), message, now)));
                    SyncResult::Await(RolloutWait::LastThenRetry)
                }
            },
            RolloutWait::Colliding(view) => match answers.object(0) {
                // The existing ReplicaSet is the wanted one. The cache does not show it yet.
                Some(live) if revision::is_wanted(&view, live) => SyncResult::Retry,
                Some(_) => {
                    let mut status = view.deployment().status.clone();
                    status.collision_count += 1;
                    out.send(status_write(&view, status));
                    SyncResult::Await(RolloutWait::LastThenRetry)
                }
                None => SyncResult::Retry,
            },
        }
    }
}

const STEADY_STATE: SteadyState = SteadyState {
    kind: Kind::Deployment,
    dependents: |deployment, _| {
        vec![revision::first_set(&DeploymentView { deployment: deployment.clone(), sets: Vec::new() }).into()]
    },
    finished: |deployment, dependents, now| {
        finished(DeploymentView { deployment: deployment.clone(), sets: dependents.workloads.to_vec() }, now).into()
    },
};

/// The Deployment in the state in which this controller has nothing more to do. It has only one
/// ReplicaSet.
fn finished(mut view: DeploymentView, now: Time) -> Deployment {
    let mut deployment = view.deployment().clone();
    if let Some(revision) = view.sets.first().and_then(|set| set.object.meta().annotation(revision::REVISION)) {
        deployment
            .meta
            .annotations
            .update(|annotations| drop(annotations.insert(revision::REVISION.into(), revision.clone())));
    }
    view.deployment.object = Arc::new(deployment.clone().into());
    let mut status = status::calculate(&view, now);
    status::update_progress(&view, &mut status, now);
    deployment.status = status;
    deployment
}

fn deployment_key(view: &DeploymentView) -> Key {
    view.deployment.key.clone()
}

fn status_write(view: &DeploymentView, status: DeploymentStatus) -> Verb {
    let deployment = Deployment { status, ..view.deployment().clone() };
    Verb::Update {
        object: Arc::new(Object::from(deployment)),
        part: Part::Status,
        revision: Some(view.deployment.revision),
    }
}

/// Sets a condition unless its status and reason stay the same (`SetDeploymentCondition`).
fn set_condition(conditions: &mut List<Condition>, condition: Condition) {
    let same = |present: &Condition| present.status == condition.status && present.reason == condition.reason;
    if !conditions.get(&condition.kind).is_some_and(same) {
        conditions.set(condition);
    }
}
