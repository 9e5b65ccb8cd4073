//! The scheduling queue. It contains pods to try now (active), pods in back-off, and pods that fit
//! on no node (unschedulable pool). It follows upstream's `pkg/scheduler/backend/queue`.
//!
//! An unschedulable pod remembers which plugins rejected it. It stays in the pool until one of
//! these plugins decides that an event may help (its queueing hint), or for at most five minutes.
//! Then it goes to the active queue, or to the back-off queue if its back-off has not ended.
//!
//! Upstream moves pods periodically. Here [`SchedulingQueue::deadline`] computes the next period at
//! which a pod can be moved.
//!
//! Invariant: each pod is in exactly the set that its `place` names. A gated pod is in none.

use std::cmp::Reverse;

use clustersim_base::{Cause, Duration, KubernetesVersion, Map, ReleaseRule, Set, SortedSet, Time};
use clustersim_objects::{Key, Node, Object};

use super::plugins::{Cycle, PluginId, PluginSet};
use super::pods::PodInfo;
use super::profile::Profiles;
use super::snapshot::Snapshot;

/// An event that may make a pod schedulable.
#[derive(Clone, Copy)]
pub enum ClusterEvent<'a> {
    NodeAdded(&'a Node),
    NodeChanged {
        old: &'a Node,
        new: &'a Node,
    },
    NodeRemoved(&'a Node),
    /// A pod was bound.
    PodAdded(&'a PodInfo),
    /// The labels or the resources of a bound pod have changed.
    PodChanged {
        old: &'a PodInfo,
        new: &'a PodInfo,
    },
    /// A bound pod is gone, or the assumption about a pod was dropped.
    PodRemoved(&'a PodInfo),
    /// An object for volumes or devices was created, for example a claim.
    StorageAdded(&'a Object),
    StorageChanged {
        old: &'a Object,
        new: &'a Object,
    },
    StorageRemoved(&'a Object),
}

/// The delays of the queue.
#[derive(Clone, Copy, Debug)]
pub struct Delays {
    /// Back-off after a failed attempt. Starts at 1 s and doubles up to 10 s.
    pub initial_backoff: Duration,
    pub max_backoff: Duration,
    /// Take pods from the back-off queue if the active queue is empty (`SchedulerPopFromBackoffQ`).
    /// On by default since v1.33.
    pub pop_from_backoff: bool,
}

/// How often pods leave the back-off queue (`flushBackoffQCompleted`). Also the precision with
/// which the ends of back-offs are compared.
pub const BACKOFF_TICK: Duration = Duration::from_secs(1);
/// How often the pool is checked for pods that have stayed too long
/// (`flushUnschedulablePodsLeftover`).
const POOL_TICK: Duration = Duration::from_secs(30);
/// Maximum time in the pool (`DefaultPodMaxInUnschedulablePodsDuration`).
const POOL_STAY: Duration = Duration::from_secs(5 * 60);

/// A pod that waits for a node.
#[derive(Clone, Debug)]
pub struct QueuedPod {
    pub info: PodInfo,
    /// When the pod was added or last put back.
    pub timestamp: Time,
    /// Number of attempts that found the pod unschedulable.
    pub unschedulable: u32,
    /// Number of attempts in a row that ended with an error.
    pub errors: u32,
    /// The plugins that rejected the pod. Empty if there were no nodes at all; then any event may
    /// help.
    pub rejected_by: PluginSet,
    /// The cause of the next attempt: the pod's creation, or the event that moved the pod.
    pub cause: Cause,
    /// Sequence number. Between otherwise equal pods, the first one is tried first.
    number: u64,
    place: Place,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Place {
    Active,
    Backoff,
    Pool,
    /// The pod has scheduling gates, so no event moves it.
    Gated,
}

/// Sort key of the active queue: priority, time, sequence number, key.
type Rank = (Reverse<i64>, Time, u64, Key);

/// The pods that wait for a node.
#[derive(Clone)]
pub struct SchedulingQueue {
    delays: Delays,
    /// Phase of the periodic checks.
    phase: Time,
    pods: Map<Key, QueuedPod>,
    active: SortedSet<Rank>,
    /// Pods in back-off, sorted by the end of the back-off in whole seconds. Pods whose last
    /// attempt ended with an error are separate, because they are never taken early.
    backoff: SortedSet<(Time, Rank)>,
    error_backoff: SortedSet<(Time, Rank)>,
    /// The unschedulable pool, sorted by the time at which the pods were added.
    pool: SortedSet<(Time, u64, Key)>,
    /// Pods whose victims are being evicted. They stay in the pool (upstream DefaultPreemption,
    /// PreEnqueue).
    held: Set<Key>,
    next_number: u64,
}

impl SchedulingQueue {
    pub fn new(delays: Delays, phase: Time) -> SchedulingQueue {
        SchedulingQueue {
            delays,
            phase,
            pods: Map::default(),
            active: SortedSet::new(),
            backoff: SortedSet::new(),
            error_backoff: SortedSet::new(),
            pool: SortedSet::new(),
            held: Set::default(),
            next_number: 0,
        }
    }

    pub fn contains(&self, key: &Key) -> bool {
        self.pods.contains_key(key)
    }

    /// A pod that is neither gated nor in back-off.
    pub(crate) fn active_pod(&self, key: &Key) -> Option<&QueuedPod> {
        self.pods.get(key).filter(|queued| queued.place == Place::Active)
    }

    /// All such pods, in the order in which they would be tried.
    pub(crate) fn active_pods(&self) -> impl Iterator<Item = &QueuedPod> {
        self.active.iter().map(|(.., key)| &self.pods[key])
    }

    pub fn len(&self) -> usize {
        self.pods.len()
    }

    pub fn is_empty(&self) -> bool {
        self.pods.is_empty()
    }

    /// Adds a new pod.
    pub fn add(&mut self, now: Time, info: PodInfo, cause: Cause) {
        let place = if info.spec().scheduling_gates.is_empty() { Place::Active } else { Place::Gated };
        self.next_number += 1;
        let number = self.next_number;
        let (unschedulable, errors, rejected_by) = (0, 0, PluginSet::default());
        self.insert(QueuedPod { info, timestamp: now, unschedulable, errors, rejected_by, cause, number, place });
    }

    /// Replaces a waiting pod by its new version. A pod whose scheduling gates were removed becomes
    /// active. A change of labels or spec takes a pod out of the pool; a change of its status does
    /// not. Before 1.36, InterPodAffinity misses a change of the pod's own labels.
    pub fn update(&mut self, now: Time, info: PodInfo, cause: Cause, release: KubernetesVersion) {
        let Some(mut queued) = self.remove(&info.key) else { return };
        let (old, new) = (queued.info.pod(), info.pod());
        let misses_labels = !release.has(ReleaseRule::AffinityQueueingHints)
            && queued.rejected_by.contains(PluginId::InterPodAffinity)
            && !queued.rejected_by.contains(PluginId::PodTopologySpread);
        let relevant = old.spec != new.spec || (old.meta.labels != new.meta.labels && !misses_labels);
        let gated = !new.spec.scheduling_gates.is_empty();
        queued.info = info;
        match queued.place {
            Place::Gated if !gated => {
                queued.timestamp = now;
                queued.cause = cause;
                queued.place = Place::Active;
            }
            Place::Pool if relevant => {
                queued.cause = cause;
                queued.place = self.place_after_move(now, &queued);
            }
            _ => {}
        }
        self.insert(queued);
    }

    /// Removes a pod.
    pub fn remove(&mut self, key: &Key) -> Option<QueuedPod> {
        let queued = self.pods.remove(key)?;
        match queued.place {
            Place::Active => self.active.remove(&queued.rank()),
            Place::Backoff if queued.errors > 0 => {
                self.error_backoff.remove(&(self.backoff_end(&queued), queued.rank()))
            }
            Place::Backoff => self.backoff.remove(&(self.backoff_end(&queued), queued.rank())),
            Place::Pool => self.pool.remove(&(queued.timestamp, queued.number, key.clone())),
            Place::Gated => true,
        };
        Some(queued)
    }

    /// Removes and returns the next pod to try.
    pub fn pop(&mut self) -> Option<QueuedPod> {
        let early = || self.backoff.first().filter(|_| self.delays.pop_from_backoff).map(|(_, rank)| rank);
        let key = self.active.first().or_else(early)?.3.clone();
        self.remove(&key)
    }

    /// Puts back a pod that was found unschedulable.
    pub fn unschedulable(&mut self, now: Time, mut queued: QueuedPod, rejected_by: PluginSet) {
        queued.timestamp = now;
        queued.unschedulable += 1;
        queued.errors = 0;
        queued.rejected_by = rejected_by;
        queued.place = Place::Pool;
        self.insert(queued);
    }

    /// Puts back a pod whose scheduling cycle or binding ended with an error.
    pub fn failed(&mut self, now: Time, mut queued: QueuedPod) {
        queued.timestamp = now;
        queued.errors += 1;
        queued.place = Place::Backoff;
        self.insert(queued);
    }

    /// Keeps the pod in the pool until [`SchedulingQueue::release`].
    pub fn hold(&mut self, key: &Key) {
        self.held.insert(key.clone());
    }

    pub fn release(&mut self, key: &Key) {
        self.held.remove(key);
    }

    /// Makes a pod from the pool or the back-off queue active.
    pub fn activate(&mut self, now: Time, key: &Key, cause: Cause) {
        if self.pods.get(key).is_some_and(|queued| matches!(queued.place, Place::Pool | Place::Backoff)) {
            let mut queued = self.remove(key).expect("the pod was found above");
            (queued.timestamp, queued.cause, queued.place) = (now, cause, Place::Active);
            self.insert(queued);
        }
    }

    /// Takes the pods out of the pool that the event may help.
    pub fn on_event(
        &mut self,
        now: Time,
        event: ClusterEvent<'_>,
        snapshot: &Snapshot,
        profiles: &Profiles,
        cause: Cause,
    ) {
        if self.pool.is_empty() {
            return;
        }
        let may_help = |queued: &QueuedPod| {
            if self.held.contains(&queued.info.key) {
                return false;
            }
            let cycle = Cycle { pod: &queued.info, snapshot };
            let filters = || profiles.profile_for(queued.info.spec()).map_or(&[] as &[_], |profile| profile.filters());
            queued.rejected_by.is_empty()
                || filters().iter().any(|plugin| queued.rejected_by.contains(plugin.id()) && plugin.hint(&event, cycle))
        };
        let moved: Vec<Key> =
            self.pool.iter().filter(|(.., key)| may_help(&self.pods[key])).map(|(.., key)| key.clone()).collect();
        for key in moved {
            self.leave_pool(now, &key, Some(cause));
        }
    }

    /// Runs the periodic checks that are due.
    pub fn wake(&mut self, now: Time) {
        for errors in [false, true] {
            loop {
                let heap = if errors { &self.error_backoff } else { &self.backoff };
                let Some((end, rank)) = heap.first().filter(|(end, _)| self.backoff_tick(*end) <= now) else { break };
                debug_assert!(*end <= now);
                let key = rank.3.clone();
                let mut queued = self.remove(&key).expect("a pod in back-off is in the queue");
                queued.place = Place::Active;
                self.insert(queued);
            }
        }
        if self.pool_tick().is_some_and(|tick| tick <= now) {
            let stale: Vec<Key> = self
                .pool
                .iter()
                .take_while(|(since, ..)| *since + POOL_STAY < now)
                .map(|(.., key)| key.clone())
                .collect();
            // No exception for held pods: a pod is only held for the duration of a few requests.
            for key in stale {
                self.leave_pool(now, &key, None);
            }
        }
    }

    /// The next time at which a periodic check can move a pod.
    pub fn deadline(&self) -> Time {
        let ends = [self.backoff.first(), self.error_backoff.first()];
        let backoff = ends.into_iter().flatten().map(|(end, _)| self.backoff_tick(*end));
        backoff.chain(self.pool_tick()).min().unwrap_or(Time::NEVER)
    }

    fn backoff_tick(&self, end: Time) -> Time {
        end.next_tick(self.phase, BACKOFF_TICK)
    }

    fn pool_tick(&self) -> Option<Time> {
        // The stay must exceed five minutes. At exactly five minutes the pod remains.
        self.pool
            .first()
            .map(|(oldest, ..)| (*oldest + POOL_STAY + Duration::from_nanos(1)).next_tick(self.phase, POOL_TICK))
    }

    fn leave_pool(&mut self, now: Time, key: &Key, cause: Option<Cause>) {
        let mut queued = self.remove(key).expect("a pod in the pool is in the queue");
        queued.cause = cause.unwrap_or(queued.cause);
        queued.place = self.place_after_move(now, &queued);
        self.insert(queued);
    }

    fn place_after_move(&self, now: Time, queued: &QueuedPod) -> Place {
        if self.backoff_end(queued) > now.truncate_to_second() { Place::Backoff } else { Place::Active }
    }

    /// The end of the pod's back-off, in whole seconds. It starts at the failed attempt, and its
    /// duration doubles with each failure up to the maximum.
    fn backoff_end(&self, queued: &QueuedPod) -> Time {
        let count = if queued.errors > 0 { queued.errors } else { queued.unschedulable };
        let doubled = match count {
            0 => Duration::ZERO,
            count => self.delays.initial_backoff * (1u64 << (count - 1).min(32)),
        };
        (queued.timestamp + doubled.min(self.delays.max_backoff)).truncate_to_second()
    }

    fn insert(&mut self, queued: QueuedPod) {
        let key = queued.info.key.clone();
        match queued.place {
            Place::Active => self.active.insert(queued.rank()),
            Place::Backoff if queued.errors > 0 => {
                self.error_backoff.insert((self.backoff_end(&queued), queued.rank()))
            }
            Place::Backoff => self.backoff.insert((self.backoff_end(&queued), queued.rank())),
            Place::Pool => self.pool.insert((queued.timestamp, queued.number, key.clone())),
            Place::Gated => true,
        };
        let old = self.pods.insert(key, queued);
        assert!(old.is_none(), "{} was queued twice", old.expect("the pod was found above").info.key);
    }
}

impl QueuedPod {
    fn rank(&self) -> Rank {
        (Reverse(self.info.shape.priority), self.timestamp, self.number, self.info.key.clone())
    }
}
