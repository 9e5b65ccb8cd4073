//! The DaemonSet controller (k/k `pkg/controller/daemon`). It runs one pod on each eligible node.
//! The scheduler binds the pods, because each has a node affinity for the name of its node.
//!
//! A sync has two stages. [`DaemonSetStage::Place`] makes each eligible node have one pod. When the
//! cache shows the results, [`DaemonSetStage::Update`] replaces old pods.
//!
//! Invariant: the controller doesn't create or delete pods while the cache does not yet show the
//! result of an earlier decision ([`Expectations`]).
//!
//! Not modelled: upstream also takes a pod for updated if its `pod-template-generation` is current.

mod decision;
pub mod eligibility;
mod failures;
mod roster;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Cause, Duration, Map, Name, SortedSet, Time};
use clustersim_objects::{ControllerRevision, DaemonSet, Key, Kind, Node, Object, Phase, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::ObjectEvent;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Reason, Verb};

use self::decision::{Counts, DaemonSetRules};
use self::eligibility::Eligibility;
use self::failures::FailedDaemonPods;
use self::roster::{NodeRoster, NodeRosters};
use super::expectations::Expectations;
use super::history::{self, REVISION_LABEL, RevisionOwner};
use super::ownership::{self, Orphans};
use super::{Answers, Controller, Items, Requests, SteadyState, SyncResult};

/// Maximum number of pods that one stage creates, and that it deletes (`BurstReplicas`).
const BURST: usize = 250;
/// Number of items that are processed at the same time (`ConcurrentDaemonSetSyncs`).
const WORKERS: usize = 2;

/// Runs the pods of DaemonSets.
#[derive(Clone, Default)]
pub struct DaemonSetController {
    expectations: Expectations,
    /// Pods and ControllerRevisions without a controller.
    orphans: Orphans,
    rosters: NodeRosters,
    /// By the UID and the generation of the DaemonSet.
    failures: Map<(Uid, u64), FailedDaemonPods>,
    /// Outside clients see a status that lags behind the nodes, as upstream's does: see
    /// [`needs_sync`]. Other runs update it at once, since results take the wanted pods from it.
    is_served: bool,
    /// The DaemonSets whose eligible nodes have changed without a sync.
    outdated_statuses: SortedSet<Key>,
    /// By DaemonSet and node: the change of labels for which its pod there must go. The sync may
    /// have been queued for something else, and the record has no fact about labels.
    deselections: Map<(Key, Name), Cause>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DaemonSetStage {
    Place,
    Update,
}

/// Requests that are sent at the same time.
#[derive(Clone, Debug)]
pub enum RequestBatch {
    /// Create these pods. They have the template with which the sync began.
    Create(Vec<Arc<Object>>),
    /// Delete these pods.
    Delete(Vec<Key>),
}

/// The requests that a sync is waiting for.
#[derive(Clone)]
pub enum DaemonWait {
    /// The live read of the DaemonSet, which comes before the adoption of these objects.
    Adopting(Vec<Key>),
    /// Adoptions or releases.
    Claiming,
    /// The write of the newest ControllerRevision.
    Recording,
    /// A step of a stage. `later` has the remaining steps.
    Working { stage: DaemonSetStage, step: RequestBatch, later: VecDeque<RequestBatch>, failed: bool },
    /// The status update and the deletion of old ControllerRevisions.
    Finishing { failed: bool },
}

/// A DaemonSet with its revisions.
struct Known<'a> {
    set: &'a DaemonSet,
    revisions: Vec<ControllerRevision>,
    /// Whether the newest revision has the template of the DaemonSet.
    is_recorded: bool,
}

impl<'a> Known<'a> {
    fn new(stored: &'a Stored, written: Option<&Stored>, cache: &Cache) -> Known<'a> {
        let set = daemon_set(stored);
        let revisions = history::revisions(&set.meta.uid, written, cache);
        let is_recorded = revisions.last().is_some_and(|newest| *newest.template() == set.spec.template);
        Known { set, revisions, is_recorded }
    }

    /// The hash of the current template. `None` if the cache does not show its revision yet.
    fn hash(&self) -> Option<&Name> {
        self.revisions.last().filter(|_| self.is_recorded).map(hash_of)
    }
}

fn hash_of(revision: &ControllerRevision) -> &Name {
    revision.meta.label(REVISION_LABEL).unwrap_or(&revision.meta.name)
}

impl DaemonSetController {
    pub fn new(is_served: bool) -> DaemonSetController {
        DaemonSetController { is_served, ..DaemonSetController::default() }
    }

    /// Queues the DaemonSets that a new node, or new labels or taints of a node, concern.
    fn queue_for_node(
        &mut self,
        (old, new): (Option<&Node>, &Node),
        cause: Cause,
        cache: &Cache,
        items: &mut Items<Key>,
    ) {
        let has_new_labels = old.is_some_and(|old| old.meta.labels != new.meta.labels);
        for (key, stored) in cache.list(Kind::DaemonSet) {
            let set = daemon_set(stored);
            let spec = &set.spec.template.spec;
            let tolerations = eligibility::tolerations(spec);
            let eligibility = |node: &Node| eligibility::eligibility(spec, &tolerations, node);
            let after = eligibility(new);
            let has_changed = old.map_or(Eligibility::Never, eligibility) != after;
            if after != Eligibility::Never && !self.deselections.is_empty() {
                self.deselections.remove(&(key.clone(), new.meta.name.clone()));
            } else if after == Eligibility::Never && has_changed && has_new_labels {
                self.deselections.insert((key.clone(), new.meta.name.clone()), cause);
            }
            let is_due = match self.rosters.get(&set.meta.uid) {
                Some(roster) if self.is_served => needs_sync(set, after, roster.has_pod_on(&new.meta.name)),
                Some(_) | None => has_changed,
            };
            if is_due {
                items.add(key.clone());
            } else if has_changed {
                self.outdated_statuses.insert(key.clone());
            }
        }
    }

    /// Begins a stage, or ends the sync if earlier decisions have not taken effect yet.
    fn begin(
        &mut self,
        now: Time,
        stage: DaemonSetStage,
        (key, known): (&Key, &Known),
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<DaemonWait> {
        let Some(hash) = known.hash() else { return SyncResult::Retry };
        let roster = self.rosters.refreshed(known.set, hash, cache, now, &mut out.recounts);
        if !self.expectations.satisfied(key, now) {
            return finish(key, known, roster, (stage == DaemonSetStage::Update, false), cache, out);
        }
        let decision = match stage {
            DaemonSetStage::Place => {
                let failures =
                    self.failures.entry((known.set.meta.uid.clone(), known.set.meta.generation)).or_default();
                let mut decision = roster.place(known.set, failures, now);
                if out.planted.has(Bug::StoppingDaemonIgnored) {
                    decision.creations.extend(roster.stopping());
                }
                decision.failed_on.iter().for_each(|node| failures.record(node, now));
                decision
            }
            DaemonSetStage::Update => roster.update(known.set),
        };
        if let Some(delay) = decision.again_after {
            out.enqueue_after(key.clone(), delay);
        }
        report_finished(key, &decision.deletions, cache, out);
        let (creations, deletions) = (capped(decision.creations), capped(decision.deletions));
        let deletions: Vec<Key> = deletions.iter().map(|pod| Key::pod(key.namespace(), pod)).collect();
        self.expectations.expect(key, creations.len(), deletions.iter().cloned(), now);
        let mut steps = VecDeque::new();
        let (mut creations, mut batch) = (creations.as_slice(), 1);
        while !creations.is_empty() {
            let (first, rest) = creations.split_at(batch.min(creations.len()));
            let pods = first.iter().map(|node| Arc::new(eligibility::new_pod(known.set, node, hash).into()));
            steps.push_back(RequestBatch::Create(pods.collect()));
            (creations, batch) = (rest, 2 * batch);
        }
        if !deletions.is_empty() {
            steps.push_back(RequestBatch::Delete(deletions));
        }
        self.work(now, (stage, steps, false), (key, known), cache, out)
    }

    /// Sends the requests of the next step. After the last one, begins the next stage or ends the
    /// sync.
    fn work(
        &mut self,
        now: Time,
        (stage, mut steps, failed): (DaemonSetStage, VecDeque<RequestBatch>, bool),
        (key, known): (&Key, &Known),
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<DaemonWait> {
        let Some(step) = steps.pop_front() else {
            if stage == DaemonSetStage::Place && !failed {
                return self.begin(now, DaemonSetStage::Update, (key, known), cache, out);
            }
            let Some(hash) = known.hash() else { return SyncResult::Retry };
            let roster = self.rosters.refreshed(known.set, hash, cache, now, &mut out.recounts);
            return finish(key, known, roster, (true, failed), cache, out);
        };
        match &step {
            RequestBatch::Create(pods) => {
                for pod in pods {
                    out.send(Verb::Create { object: pod.clone() });
                }
            }
            RequestBatch::Delete(pods) => {
                for pod in pods {
                    let delete = Verb::Delete { key: pod.clone(), options: DeleteOptions::default() };
                    match self.deselection_of(key, pod, cache) {
                        Some(cause) => out.send_because(delete, cause),
                        None => out.send(delete),
                    };
                }
            }
        }
        SyncResult::Await(DaemonWait::Working { stage, step, later: steps, failed })
    }

    /// The change of labels after which the DaemonSet no longer selects the node of this pod.
    fn deselection_of(&self, set: &Key, pod: &Key, cache: &Cache) -> Option<Cause> {
        let node = eligibility::target(cache.get(pod)?.object.as_pod()?)?;
        self.deselections.get(&(set.clone(), node.clone())).copied()
    }

    /// Lowers the expectations by the requests that failed. After a failed creation, no more pods
    /// are created. Returns whether a request has failed.
    fn check(&mut self, key: &Key, step: &RequestBatch, later: &mut VecDeque<RequestBatch>, answers: &Answers) -> bool {
        match step {
            RequestBatch::Create(_) => {
                // The DaemonSet is deleted together with its namespace, so this is not an error.
                let errors = answers.results.iter().filter_map(|result| result.as_ref().err());
                let failed = errors.filter(|error| error.reason != Reason::NamespaceTerminating).count();
                self.expectations.lower_creations(key, failed);
                if failed > 0 {
                    later.retain(|step| match step {
                        RequestBatch::Create(pods) => {
                            self.expectations.lower_creations(key, pods.len());
                            false
                        }
                        RequestBatch::Delete(_) => true,
                    });
                }
                failed > 0
            }
            RequestBatch::Delete(pods) => {
                for (pod, _) in pods.iter().zip(&answers.results).filter(|(_, result)| result.is_err()) {
                    self.expectations.lower_deletions(key, pod);
                }
                !answers.all_ok_or_gone()
            }
        }
    }
}

impl Controller for DaemonSetController {
    type Item = Key;
    type Progress = DaemonWait;

    const STEADY_STATE: Option<SteadyState> = Some(STEADY_STATE);

    fn name(&self) -> &'static str {
        "daemon-set-controller"
    }

    fn event_source(&self) -> &'static str {
        "daemonset-controller"
    }

    fn workers(&self) -> usize {
        WORKERS
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::DaemonSet, Kind::Pod, Kind::Node, Kind::ControllerRevision]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.object() {
            Object::Pod(_) => {
                self.orphans.observe(change);
                self.rosters.pod_changed(change);
                self.expectations.observe(Kind::DaemonSet, change);
                ownership::queue_owners(Kind::DaemonSet, change, cache, items);
            }
            Object::ControllerRevision(_) => {
                self.orphans.observe(change);
                ownership::queue_owners_of_revision(Kind::DaemonSet, change, cache, items);
            }
            Object::Node(node) if change.new.is_none() => {
                self.rosters.node_changed(&node.meta.name, None);
                self.deselections.retain(|(_, name), _| *name != node.meta.name);
            }
            Object::Node(node) => {
                let old = change.old.as_ref().and_then(|old| old.object.as_node());
                if old.is_none_or(|old| old.meta.labels != node.meta.labels || old.spec.taints != node.spec.taints) {
                    self.rosters.node_changed(&node.meta.name, Some(node));
                    self.queue_for_node((old, node), change.cause, cache, items);
                }
            }
            Object::DaemonSet(set) => {
                if change.new.is_none() {
                    self.rosters.forget(&set.meta.uid);
                    self.expectations.forget(&change.key);
                    self.failures.retain(|(uid, _), _| *uid != set.meta.uid);
                }
                // With another template, the DaemonSet may select other nodes.
                let generation = |stored: &Option<Stored>| stored.as_ref().map(|it| it.object.meta().generation);
                if generation(&change.old) != generation(&change.new) {
                    self.deselections.retain(|(key, _), _| *key != change.key);
                }
                items.add(change.key.clone());
            }
            _ => {}
        }
    }

    /// See [`Expectations::are_open`] and [`NodeRoster::has_lost_node`].
    fn may_leave(&self, _now: Time, key: &Key, cache: &Cache) -> bool {
        let roster = cache.get(key).and_then(|stored| self.rosters.get(&stored.object.meta().uid));
        self.expectations.are_open(key)
            || self.outdated_statuses.contains(key)
            || roster.is_some_and(NodeRoster::has_lost_node)
    }

    fn reconcile(&mut self, now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<DaemonWait> {
        self.outdated_statuses.remove(key);
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let set = daemon_set(stored);
        if set.meta.is_deleting() {
            return SyncResult::Done;
        }
        let mut adopt = ownership::adoptable(&set.meta, &set.spec.selector, cache, &self.orphans, |_| true);
        let revisions = ownership::orphaned_revisions(&set.meta.namespace, &set.spec.selector, cache, &self.orphans);
        adopt.extend(revisions);
        if !adopt.is_empty() {
            out.send(Verb::Get { key: key.clone(), fresh: true });
            return SyncResult::Await(DaemonWait::Adopting(adopt));
        }
        for pod in self.rosters.roster_for(set, cache).strays().filter_map(|pod| cache.get(pod)) {
            out.send(ownership::release(pod, &set.meta.uid));
        }
        if out.sent() > 0 {
            return SyncResult::Await(DaemonWait::Claiming);
        }
        let known = Known::new(stored, None, cache);
        if let Some(missing) = history::missing(&owner(set), &known.revisions) {
            out.send(history::write(missing));
            return SyncResult::Await(DaemonWait::Recording);
        }
        self.begin(now, DaemonSetStage::Place, (key, &known), cache, out)
    }

    fn resume(
        &mut self,
        now: Time,
        key: &Key,
        progress: DaemonWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<DaemonWait> {
        let stored = cache.get(key);
        match (progress, stored) {
            (_, None) => SyncResult::Done,
            (DaemonWait::Adopting(orphans), Some(_)) => {
                ownership::adopt_all(key, &orphans, DaemonWait::Claiming, answers, cache, out)
            }
            (DaemonWait::Claiming, Some(_)) => answers.hand_over(),
            (DaemonWait::Recording, Some(stored)) => match answers.object(0) {
                None => SyncResult::Retry,
                written => {
                    let known = Known::new(stored, written, cache);
                    self.begin(now, DaemonSetStage::Place, (key, &known), cache, out)
                }
            },
            (DaemonWait::Working { stage, step, mut later, failed }, Some(stored)) => {
                match &step {
                    RequestBatch::Create(_) => out.report_created(stored, answers),
                    RequestBatch::Delete(pods) => out.report_deleted(stored, pods, answers),
                }
                let failed = self.check(key, &step, &mut later, answers) || failed;
                let known = Known::new(stored, None, cache);
                self.work(now, (stage, later, failed), (key, &known), cache, out)
            }
            (DaemonWait::Finishing { failed: true }, Some(_)) => SyncResult::Retry,
            (DaemonWait::Finishing { failed: false }, Some(_)) => answers.last(),
        }
    }
}

fn daemon_set(stored: &Stored) -> &DaemonSet {
    stored.object.as_daemon_set().expect("the key is that of a DaemonSet")
}

fn owner(set: &DaemonSet) -> RevisionOwner<'_> {
    RevisionOwner { kind: Kind::DaemonSet, meta: &set.meta, template: &set.spec.template, hash_label: REVISION_LABEL }
}

/// Reports the pods that are deleted because they have ended.
fn report_finished(key: &Key, deletions: &[Name], cache: &Cache, out: &mut Requests<Key>) {
    let Some(stored) = cache.get(key) else { return };
    let in_order: SortedSet<Key> = deletions.iter().map(|pod| Key::pod(key.namespace(), pod)).collect();
    for pod in in_order.iter().filter_map(|pod| cache.pod(pod)) {
        let (namespace, name, node) = (&pod.meta.namespace, &pod.meta.name, pod.node.clone().unwrap_or_default());
        match pod.status.phase {
            Phase::Failed => {
                let message = format!("Found failed daemon pod {namespace}/{name} on node {node}, will try to kill it");
                out.event(ObjectEvent::warning(stored, "FailedDaemonPod", message));
            }
            Phase::Succeeded => {
                let message =
                    format!("Found succeeded daemon pod {namespace}/{name} on node {node}, will try to delete it");
                out.event(ObjectEvent::normal(stored, "SucceededDaemonPod", message));
            }
            Phase::Pending | Phase::Running => {}
        }
    }
}

fn capped(mut all: Vec<Name>) -> Vec<Name> {
    all.truncate(BURST);
    all
}

/// Whether the change of a node starts a sync (`syncNodeUpdate`). A new `NoSchedule` taint doesn't.
fn needs_sync(set: &DaemonSet, eligibility: Eligibility, has_pod: bool) -> bool {
    if has_pod {
        eligibility == Eligibility::Never || set.status.number_misscheduled > 0
    } else {
        eligibility == Eligibility::Runs
    }
}

/// Updates the status if it has changed, and deletes old revisions. `is_observed`: the controller
/// has acted on the current generation.
fn finish(
    key: &Key,
    known: &Known,
    roster: &NodeRoster,
    (is_observed, failed): (bool, bool),
    cache: &Cache,
    out: &mut Requests<Key>,
) -> SyncResult<DaemonWait> {
    let Some(stored) = cache.get(key) else { return SyncResult::Done };
    let set = known.set;
    let mut status = roster.status(set);
    if !is_observed {
        status.observed_generation = set.status.observed_generation;
    }
    if set.spec.min_ready_seconds > 0 && status.number_ready != status.number_available {
        out.enqueue_after(key.clone(), Duration::from_secs(set.spec.min_ready_seconds));
    } else if roster.has_young_pods() {
        // The status counts only the old pod of a node. Upstream has no timer here, so its surge
        // stops if that of the new pod was merged into an earlier one.
        out.enqueue_after(key.clone(), Duration::from_secs(set.spec.min_ready_seconds + 1));
    }
    let is_live = |revision: &ControllerRevision| {
        let hash = revision.meta.label(REVISION_LABEL);
        hash == known.hash() || roster.has_pods_with(hash)
    };
    // Old revisions that still have pods count towards the limit (`cleanupHistory`).
    let old_in_use = known.revisions.iter().filter(|revision| is_live(revision)).skip(1).count() as u64;
    let limit = set.spec.revision_history_limit.map(|limit| limit.saturating_sub(old_in_use));
    for old in history::excess(&known.revisions, limit, is_live) {
        out.send(Verb::Delete { key: old, options: DeleteOptions::default() });
    }
    if set.status != status {
        let object = Arc::new(DaemonSet { status, ..set.clone() }.into());
        out.send(Verb::Update { object, part: Part::Status, revision: Some(stored.revision) });
    }
    match (out.sent(), failed) {
        (0, false) => SyncResult::Done,
        (0, true) => SyncResult::Retry,
        _ => SyncResult::Await(DaemonWait::Finishing { failed }),
    }
}

const STEADY_STATE: SteadyState = SteadyState {
    kind: Kind::DaemonSet,
    dependents: |set, nodes| {
        let set = daemon_set(set);
        let revision = history::new(&owner(set), 1);
        let (hash, mut roster) = (hash_of(&revision), NodeRoster::new(set, nodes, []));
        roster.refresh(set, hash, Time::ZERO);
        let creations = roster.place(set, &FailedDaemonPods::default(), Time::ZERO).creations;
        let pods = creations.iter().map(|node| eligibility::new_pod(set, node, hash).into());
        pods.chain([revision.clone().into()]).collect()
    },
    finished: |set, dependents, now| {
        let set = daemon_set(set);
        let revision = history::new(&owner(set), 1);
        let rules = DaemonSetRules { set, hash: hash_of(&revision), surges: false, now };
        let mut counts = Counts::default();
        for (_, pod) in dependents.pods {
            counts.add(rules.counts(Some(Eligibility::Runs), &[pod]), 1);
        }
        DaemonSet { status: counts.status(set, dependents.pods.len() as u64), ..set.clone() }.into()
    },
};
