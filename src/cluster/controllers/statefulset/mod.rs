//! The StatefulSet controller (k/k `pkg/controller/statefulset`). It gives each pod a fixed name
//! and its own claims, and creates, updates and deletes the pods in order.
//!
//! A sync first records the template as a ControllerRevision. [`decide`] then returns the pods to
//! create and delete and the status, and the sync sends these requests.
//!
//! The controller has no expectations. A request that is based on an old cache is harmless, because
//! the names of the pods are fixed.
//!
//! Not modelled: repairs of a pod's volumes, the status of a StatefulSet that is being deleted.

mod claims;
mod decision;
mod events;
mod roster;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Duration, KubernetesVersion, Name, Time};
use clustersim_objects::workload::StatefulSetStatus;
use clustersim_objects::{ControllerRevision, Key, Kind, Object, Pod, StatefulSet, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Verb};
use decision::{OrdinalPlan, Revisions, decide};
use roster::{OrdinalRosters, Roster};

use super::history::{self, RevisionOwner};
use super::ownership::{self, Orphans};
use super::{Answers, Controller, Items, Requests, SteadyState, SyncResult};

/// Maximum size of a batch of creations (`MaxBatchSize`).
const MAX_BATCH: usize = 500;

/// Keeps the pods of StatefulSets as their specs require.
#[derive(Clone)]
pub struct StatefulSetController {
    workers: usize,
    version: KubernetesVersion,
    /// Pods and ControllerRevisions without a controller.
    orphans: Orphans,
    rosters: OrdinalRosters,
}

/// The requests that a sync is waiting for.
#[derive(Clone)]
pub enum OrdinalWait {
    /// The live read of the StatefulSet, which comes before the adoption of these objects.
    Adopting(Vec<Key>),
    /// Adoptions or releases.
    Claiming,
    /// The write of the newest ControllerRevision.
    Recording,
    /// One of the steps, whose requests were `sent`. The next one follows if all of them succeed.
    Working { sent: Vec<Verb>, steps: VecDeque<Vec<Verb>>, status: StatefulSetStatus },
    /// The status update and the deletion of old ControllerRevisions. `failed`: an earlier request
    /// has failed.
    Finishing { failed: bool },
}

impl StatefulSetController {
    pub fn new(workers: usize, version: KubernetesVersion) -> StatefulSetController {
        StatefulSetController { workers, version, orphans: Orphans::default(), rosters: OrdinalRosters::default() }
    }

    /// Decides and sends the first requests. `written` is the revision that this sync has written.
    fn act(
        &mut self,
        now: Time,
        stored: &Stored,
        written: Option<&Stored>,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<OrdinalWait> {
        let set = stateful_set(stored);
        let all = history::revisions(&set.meta.uid, written, cache);
        let Some(revisions) = Revisions::choose(set, &all) else { return SyncResult::Retry };
        let roster = self.rosters.refreshed((&stored.key, set), &revisions, cache, now, &mut out.recounts);
        let decision = decide(set, roster, &revisions, self.version);
        let mut steps = steps(set, roster, &decision, cache);
        if out.planted.has(Bug::OverduePodForced) {
            let pods = cache.controlled_by(&set.meta.uid, Kind::Pod).filter_map(|(_, pod)| pod.object.as_pod());
            let is_overdue = |pod: &&Pod| pod.meta.deletion_timestamp.is_some_and(|at| at < now);
            let force = |pod: &Pod| Verb::Delete {
                key: Key::pod(&pod.meta.namespace, &pod.meta.name),
                options: DeleteOptions { grace_period_seconds: Some(0), ..DeleteOptions::default() },
            };
            steps.push_front(pods.filter(is_overdue).map(force).collect());
            steps.retain(|step: &Vec<Verb>| !step.is_empty());
        }
        work(&stored.key, steps, decision.status, &mut self.rosters, cache, out)
    }
}

impl Controller for StatefulSetController {
    type Item = Key;
    type Progress = OrdinalWait;

    const STEADY_STATE: Option<SteadyState> = Some(STEADY_STATE);

    fn name(&self) -> &'static str {
        "statefulset-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::StatefulSet, Kind::Pod, Kind::PersistentVolumeClaim, Kind::ControllerRevision]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.object() {
            Object::Pod(_) => {
                self.orphans.observe(change);
                self.rosters.pod_changed(change);
                ownership::queue_owners(Kind::StatefulSet, change, cache, items);
            }
            Object::ControllerRevision(_) => {
                self.orphans.observe(change);
                ownership::queue_owners_of_revision(Kind::StatefulSet, change, cache, items);
            }
            // A claim that is being deleted blocks the creation of its pod. Upstream tries again
            // with back-off.
            Object::PersistentVolumeClaim(claim) if change.new.is_none() => {
                self.rosters.claim_changed(&change.key);
                for (key, _) in cache.list_in(Kind::StatefulSet, &claim.meta.namespace) {
                    if claims::pod_of(key.name(), &claim.meta.name).is_some() {
                        items.add(key.clone());
                    }
                }
            }
            Object::PersistentVolumeClaim(_) => self.rosters.claim_changed(&change.key),
            Object::StatefulSet(_) => {
                if change.new.is_none() {
                    self.rosters.forget(&change.key);
                }
                items.add(change.key.clone());
            }
            _ => {}
        }
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<OrdinalWait> {
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let set = stateful_set(stored);
        if set.meta.is_deleting() {
            return SyncResult::Done;
        }
        let is_member = |pod: &Pod| set.ordinal_of(&pod.meta.name).is_some();
        let mut adopt = ownership::adoptable(&set.meta, &set.spec.selector, cache, &self.orphans, is_member);
        adopt.extend(ownership::orphaned_revisions(&set.meta.namespace, &set.spec.selector, cache, &self.orphans));
        if !adopt.is_empty() {
            out.send(Verb::Get { key: key.clone(), fresh: true });
            return SyncResult::Await(OrdinalWait::Adopting(adopt));
        }
        for pod in self.rosters.roster_for(key, set, cache).results.strays.iter().filter_map(|pod| cache.get(pod)) {
            out.send(ownership::release(pod, &set.meta.uid));
        }
        if out.sent() > 0 {
            return SyncResult::Await(OrdinalWait::Claiming);
        }
        if let Some(missing) = history::missing(&owner(set), &history::revisions(&set.meta.uid, None, cache)) {
            out.send(history::write(missing));
            return SyncResult::Await(OrdinalWait::Recording);
        }
        self.act(now, stored, None, cache, out)
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: OrdinalWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<OrdinalWait> {
        match progress {
            OrdinalWait::Adopting(orphans) => {
                ownership::adopt_all(key, &orphans, OrdinalWait::Claiming, answers, cache, out)
            }
            OrdinalWait::Claiming => answers.hand_over(),
            OrdinalWait::Recording => match (cache.get(key), answers.object(0)) {
                (None, _) => SyncResult::Done,
                (Some(stored), Some(written)) => self.act(now, stored, Some(written), cache, out),
                (Some(_), None) => SyncResult::Retry,
            },
            OrdinalWait::Working { sent, steps, status } => {
                if let Some(set) = cache.get(key) {
                    events::report(set, &sent, answers, out);
                }
                match answers.all_ok_or_gone() {
                    true => work(key, steps, status, &mut self.rosters, cache, out),
                    false => finish(key, status, true, &mut self.rosters, cache, out),
                }
            }
            OrdinalWait::Finishing { failed: true } => SyncResult::Retry,
            OrdinalWait::Finishing { failed: false } => answers.last(),
        }
    }
}

fn stateful_set(stored: &Stored) -> &StatefulSet {
    stored.object.as_stateful_set().expect("the key is that of a StatefulSet")
}

fn owner(set: &StatefulSet) -> RevisionOwner<'_> {
    RevisionOwner {
        kind: Kind::StatefulSet,
        meta: &set.meta,
        template: &set.spec.template,
        hash_label: "controller.kubernetes.io/hash",
    }
}

/// The requests for a decision. Each step waits for the previous one: claims come before their
/// pods, and pods are created in growing batches.
fn steps(set: &StatefulSet, roster: &mut Roster, decision: &OrdinalPlan, cache: &Cache) -> VecDeque<Vec<Verb>> {
    let mut steps = VecDeque::new();
    let ordinal = |pod: &Pod| set.ordinal_of(&pod.meta.name).expect("a pod of a StatefulSet has an ordinal");
    let missing = |pod: &Pod| {
        let keys = claims::keys(set, ordinal(pod));
        let missing = keys.zip(claims::claims(set, ordinal(pod))).filter(|(key, _)| cache.get(key).is_none());
        missing.map(|(_, claim)| Verb::Create { object: Arc::new(claim.into()) }).collect::<Vec<Verb>>()
    };

    let mut of_claims = Vec::new();
    for number in std::mem::take(&mut roster.unchecked) {
        let pod = roster.pod(number).and_then(|pod| cache.pod(&Key::pod(&set.meta.namespace, &pod.name)));
        let (Some(pod), before) = (pod, of_claims.len()) else { continue };
        for stored in claims::keys(set, ordinal(pod)).filter_map(|key| cache.get(&key)) {
            let claim = stored.object.as_persistent_volume_claim().expect("the key is that of a claim");
            if let Some(changed) = claims::with_owner(claim, set, &pod.meta, ordinal(pod)) {
                let (object, revision) = (Arc::new(changed.into()), Some(stored.revision));
                of_claims.push(Verb::Update { object, part: Part::Main, revision });
            }
        }
        if pod.node.is_none() && pod.is_active() {
            of_claims.extend(missing(pod));
        }
        if of_claims.len() > before {
            roster.unchecked.insert(number);
        }
    }
    steps.push_back(of_claims);

    for number in decision::to_relabel(set, roster) {
        if let Some(pod) = roster.pod(number).and_then(|pod| cache.get(&Key::pod(&set.meta.namespace, &pod.name))) {
            steps.push_back(vec![ownership::rewrite(pod, |meta| decision::set_identity(meta, number))]);
        }
    }

    let mut creations: &[Pod] = &decision.creations;
    let mut batch = 1;
    while !creations.is_empty() {
        let (now, later) = creations.split_at(batch.min(creations.len()));
        let now: Vec<&Pod> = now.iter().filter(|pod| !claims::is_blocked(set, pod, cache)).collect();
        steps.push_back(now.iter().flat_map(|pod| missing(pod)).collect());
        steps.push_back(now.iter().map(|pod| Verb::Create { object: Arc::new((*pod).clone().into()) }).collect());
        (creations, batch) = (later, (2 * batch).min(MAX_BATCH));
    }

    let delete =
        |pod: &Name| Verb::Delete { key: Key::pod(&set.meta.namespace, pod), options: DeleteOptions::default() };
    steps.push_back(decision.deletions.iter().map(delete).collect());
    steps.retain(|step| !step.is_empty());
    steps
}

/// Sends the requests of the next step, or those that end the sync.
fn work(
    key: &Key,
    mut steps: VecDeque<Vec<Verb>>,
    status: StatefulSetStatus,
    rosters: &mut OrdinalRosters,
    cache: &Cache,
    out: &mut Requests<Key>,
) -> SyncResult<OrdinalWait> {
    let Some(step) = steps.pop_front() else { return finish(key, status, false, rosters, cache, out) };
    for verb in &step {
        out.send(verb.clone());
    }
    SyncResult::Await(OrdinalWait::Working { sent: step, steps, status })
}

/// Updates the status if it has changed, and deletes old revisions.
fn finish(
    key: &Key,
    status: StatefulSetStatus,
    failed: bool,
    rosters: &mut OrdinalRosters,
    cache: &Cache,
    out: &mut Requests<Key>,
) -> SyncResult<OrdinalWait> {
    let Some(stored) = cache.get(key) else { return SyncResult::Done };
    let set = stateful_set(stored);
    // Later than the timer of the pod, in case the clocks differ.
    let awaited = [set.replicas(), status.ready_replicas];
    if set.spec.min_ready_seconds > 0 && awaited != [status.available_replicas; 2] {
        out.enqueue_after(key.clone(), Duration::from_secs(set.spec.min_ready_seconds));
    }
    let in_use = &rosters.roster_for(key, set, cache).results.revisions;
    let has_pods = |name: &Name| in_use.contains_key(&Some(name.clone()));
    for old in excess_revisions(set, &status, &history::revisions(&set.meta.uid, None, cache), has_pods) {
        out.send(Verb::Delete { key: old, options: DeleteOptions::default() });
    }
    if set.status != status {
        let object = Arc::new(StatefulSet { status, ..set.clone() }.into());
        out.send(Verb::Update { object, part: Part::Status, revision: Some(stored.revision) });
    }
    match (out.sent(), failed) {
        (0, false) => SyncResult::Done,
        (0, true) => SyncResult::Retry,
        _ => SyncResult::Await(OrdinalWait::Finishing { failed }),
    }
}

/// The old revisions above the limit. The current revisions and those of pods don't count.
fn excess_revisions(
    set: &StatefulSet,
    status: &StatefulSetStatus,
    revisions: &[ControllerRevision],
    has_pods: impl Fn(&Name) -> bool,
) -> Vec<Key> {
    let is_live = |revision: &ControllerRevision| {
        let name = &revision.meta.name;
        *name == status.current_revision || *name == status.update_revision || has_pods(name)
    };
    history::excess(revisions, set.spec.revision_history_limit, is_live)
}

const STEADY_STATE: SteadyState = SteadyState {
    kind: Kind::StatefulSet,
    dependents: |set, _| {
        let set = stateful_set(set);
        let revision = history::new(&owner(set), 1);
        let mut all: Vec<Object> = Vec::new();
        for ordinal in set.ordinals() {
            let pod = decision::new_pod(set, ordinal, &revision);
            for claim in claims::claims(set, ordinal) {
                all.push(claims::with_owner(&claim, set, &pod.meta, ordinal).unwrap_or(claim).into());
            }
            all.push(pod.into());
        }
        all.push(revision.into());
        all
    },
    finished: |set, dependents, now| {
        let set = stateful_set(set);
        let revision = history::new(&owner(set), 1);
        let revisions = Revisions { current: &revision, update: &revision };
        let mut roster = Roster::new(set, dependents.pods.iter().map(|(_, pod)| *pod));
        roster.refresh(&revisions, now);
        StatefulSet { status: decide(set, &roster, &revisions, KubernetesVersion::default()).status, ..set.clone() }
            .into()
    },
};
