//! Taint eviction (k/k `pkg/controller/tainteviction/taint_eviction.go`). It deletes pods from
//! nodes with NoExecute taints, either at once or when their toleration ends.
//!
//! The cause of a timer is the change that tainted the node. Cancelling a timer only removes its
//! entry, so its item still comes out of the queue later and is ignored.
//!
//! Invariant: a pod has a timer only while its node has NoExecute taints.

use clustersim_base::{Duration, Map, Name, SortedSet, Time};
use clustersim_objects::{Condition, Key, Kind, Node, Stored, Taint, TaintEffect, Toleration};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Reason, Verb};
use clustersim_protocol::wire::{InvolvedObject, ObjectEvent};

use super::{Answers, Controller, Items, Requests, SyncResult, WorkItem};

/// Number of workers (`UpdateWorkerSize`).
const WORKERS: usize = 8;
/// Number of attempts to delete a pod (`retries`).
const ATTEMPTS: u32 = 5;
/// Time between two attempts.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// An entry of the work queue.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    /// The taints of this node have changed.
    Node(Key),
    /// This pod was bound to a tainted node, or its tolerations have changed.
    Pod(Key),
    /// The timer of this pod may have expired.
    Evict(Key),
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        let (Item::Node(key) | Item::Pod(key) | Item::Evict(key)) = self;
        Some(key)
    }
}

/// Evicts pods from nodes with NoExecute taints.
#[derive(Clone, Default)]
pub struct TaintEvictionController {
    /// Names of the nodes with NoExecute taints.
    tainted: SortedSet<Name>,
    timers: Map<Key, Timer>,
    /// The pods whose eviction has failed too often.
    given_up: SortedSet<Key>,
    /// See [`super::Config::imported_at`].
    imported_at: Option<Time>,
}

/// When a pod is evicted (`at`), when the timer was set (`since`), and the number of failed
/// attempts.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Timer {
    since: Time,
    at: Time,
    attempt: u32,
}

/// The request that an eviction is waiting for: first the pod is read, then its `DisruptionTarget`
/// condition is set, then it is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EvictWait {
    Read,
    ConditionSet,
    Deleted,
}

/// How long a pod may stay on its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stay {
    Forever,
    For(Duration),
    /// The pod does not tolerate one of the taints and must go now.
    Not,
}

/// How long a pod with these tolerations may stay under these NoExecute taints. For each taint, the
/// first matching toleration counts. The shortest of their times applies (`GetMatchingTolerations`,
/// `getMinTolerationTime`).
pub fn stay<'a>(taints: impl IntoIterator<Item = &'a Taint>, tolerations: &[Toleration]) -> Stay {
    let mut shortest: Option<u64> = None;
    for taint in taints {
        let Some(used) = tolerations.iter().find(|toleration| toleration.tolerates(taint)) else { return Stay::Not };
        if let Some(seconds) = used.toleration_seconds {
            let seconds = u64::try_from(seconds).unwrap_or(0);
            shortest = Some(shortest.map_or(seconds, |shortest| shortest.min(seconds)));
        }
    }
    shortest.map_or(Stay::Forever, |seconds| Stay::For(Duration::from_secs(seconds)))
}

fn no_execute(node: &Node) -> impl Iterator<Item = &Taint> {
    node.spec.taints.iter().filter(|taint| taint.effect == TaintEffect::NoExecute)
}

impl TaintEvictionController {
    pub fn new(imported_at: Option<Time>) -> TaintEvictionController {
        TaintEvictionController { imported_at, ..TaintEvictionController::default() }
    }

    /// Sets, keeps or cancels the timer of a pod on a node (`processPodOnNode`).
    fn process(&mut self, now: Time, key: &Key, stored: &Stored, node: Option<&Node>, out: &mut Requests<Item>) {
        let Some(pod) = stored.object.as_pod() else { return };
        let Some(node) = node.filter(|node| no_execute(node).next().is_some()) else {
            self.cancel(key, out);
            return;
        };
        match stay(no_execute(node), &pod.spec.tolerations) {
            Stay::Forever => self.cancel(key, out),
            Stay::Not => self.set_timer(key, now, now, out),
            Stay::For(stay) => {
                // A running timer is kept, even if the node has other taints by now.
                if self.timers.get(key).is_none_or(|timer| timer.since + stay >= now + stay) {
                    let added = no_execute(node).filter_map(|taint| taint.time_added).max();
                    let since = added.map(|added| added.max(pod.meta.creation_timestamp.unwrap_or(added)));
                    let since = since.filter(|since| Some(*since) < self.imported_at).unwrap_or(now);
                    self.set_timer(key, now, since + stay, out);
                }
            }
        }
    }

    /// Removes the timer of a pod (`cancelWorkWithEvent`).
    fn cancel(&mut self, key: &Key, out: &mut Requests<Item>) {
        if self.timers.remove(key).is_some() {
            out.event(event("Cancelling deletion of", key));
        }
    }

    fn set_timer(&mut self, key: &Key, now: Time, at: Time, out: &mut Requests<Item>) {
        self.timers.insert(key.clone(), Timer { since: now, at, attempt: 0 });
        out.enqueue_after(Item::Evict(key.clone()), at.since(now));
    }

    fn node_changed(&mut self, change: &Change, items: &mut Items<Item>) {
        fn taints(stored: &Option<Stored>) -> impl Iterator<Item = &Taint> {
            stored.as_ref().and_then(|stored| stored.object.as_node()).into_iter().flat_map(no_execute)
        }
        if taints(&change.old).eq(taints(&change.new)) {
            return;
        }
        let name = &change.object().meta().name;
        if taints(&change.new).next().is_none() {
            self.tainted.remove(name);
        } else {
            self.tainted.insert(name.clone());
        }
        items.add(Item::Node(change.key.clone()));
    }

    fn evict(&mut self, now: Time, key: &Key, out: &mut Requests<Item>) -> SyncResult<EvictWait> {
        match self.timers.get(key) {
            // The timer was cancelled.
            None => SyncResult::Done,
            Some(timer) if timer.at > now => {
                out.enqueue_after(Item::Evict(key.clone()), timer.at.since(now));
                SyncResult::Done
            }
            Some(timer) => {
                if timer.attempt == 0 {
                    out.event(event("Marking for deletion", key));
                }
                out.send(Verb::Get { key: key.clone(), fresh: true });
                SyncResult::Await(EvictWait::Read)
            }
        }
    }
}

/// An event about a pod. As upstream, it does not contain the pod's UID, so `kubectl describe`
/// doesn't show it.
fn event(what: &str, pod: &Key) -> ObjectEvent {
    let message = format!("{what} Pod {}/{}", pod.namespace(), pod.name());
    ObjectEvent::normal(InvolvedObject::new(pod.clone(), Name::default()), "TaintManagerEviction", message)
}

impl Controller for TaintEvictionController {
    type Item = Item;
    type Progress = EvictWait;

    fn name(&self) -> &'static str {
        "taint-eviction-controller"
    }

    fn workers(&self) -> usize {
        WORKERS
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::Node, Kind::Pod]
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Item>) {
        if change.kind() == Kind::Node {
            return self.node_changed(change, items);
        }
        let pod = change.object().as_pod().expect("this controller watches only nodes and pods");
        if change.new.is_none() {
            self.timers.remove(&change.key);
            self.given_up.remove(&change.key);
            return;
        }
        let Some(node) = pod.node.as_ref().filter(|node| self.tainted.contains(*node)) else { return };
        let old = change.old.as_ref().and_then(|stored| stored.object.as_pod());
        let same =
            old.is_some_and(|old| old.node.as_ref() == Some(node) && old.spec.tolerations == pod.spec.tolerations);
        if !same {
            items.add(Item::Pod(change.key.clone()));
        }
    }

    /// A pod is evicted once. Upstream gives it up after [`ATTEMPTS`].
    fn may_leave(&self, _now: Time, item: &Item, cache: &Cache) -> bool {
        let is_deleting = |pod: &Key| cache.pod(pod).is_some_and(|pod| pod.meta.is_deleting());
        matches!(item, Item::Evict(pod) if is_deleting(pod) || self.given_up.contains(pod))
    }

    fn reconcile(&mut self, now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<EvictWait> {
        match item {
            Item::Evict(key) => return self.evict(now, key, out),
            Item::Node(node) => {
                let object = cache.node(node.name());
                for (key, stored) in cache.pods_on(node.name()) {
                    self.process(now, key, stored, object, out);
                }
            }
            Item::Pod(key) => {
                if let Some(stored) = cache.get(key)
                    && let Some(node) = stored.object.as_pod().and_then(|pod| pod.node.as_ref())
                {
                    self.process(now, key, stored, cache.node(node), out);
                }
            }
        }
        SyncResult::Done
    }

    fn resume(
        &mut self,
        now: Time,
        item: &Item,
        progress: EvictWait,
        answers: &Answers,
        _cache: &Cache,
        out: &mut Requests<Item>,
    ) -> SyncResult<EvictWait> {
        let Item::Evict(key) = item else { unreachable!("only evictions wait for answers, not {item:?}") };
        if answers.get(0).is_ok() && progress != EvictWait::Deleted {
            let next = match progress {
                EvictWait::Read => {
                    let condition = Condition {
                        message: "Taint manager: deleting due to NoExecute taint".into(),
                        ..Condition::new("DisruptionTarget", true, "DeletionByTaintManager", now)
                    };
                    let patch = Patch::Condition { condition, nominated_node: None };
                    out.send(Verb::Patch { key: key.clone(), patch, part: Part::Status });
                    EvictWait::ConditionSet
                }
                EvictWait::ConditionSet | EvictWait::Deleted => {
                    out.send(Verb::Delete { key: key.clone(), options: DeleteOptions::default() });
                    EvictWait::Deleted
                }
            };
            return SyncResult::Await(next);
        }
        let over = answers.get(0).is_ok() || answers.failed_with(0, Reason::NotFound);
        match self.timers.get_mut(key) {
            Some(timer) if !over && timer.attempt + 1 < ATTEMPTS => {
                timer.attempt += 1;
                timer.at = now + RETRY_DELAY;
                out.enqueue_after(item.clone(), RETRY_DELAY);
            }
            _ => {
                self.timers.remove(key);
                self.given_up.extend((!over).then(|| key.clone()));
            }
        }
        SyncResult::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shortest_matching_toleration_applies_and_one_untolerated_taint_evicts_the_pod() {
        let taint = |key: &str| Taint {
            key: key.into(),
            value: Name::default(),
            effect: TaintEffect::NoExecute,
            time_added: None,
        };
        let tolerates = |key: &str, seconds| Toleration {
            key: key.into(),
            operator: Some(clustersim_objects::scheduling::TolerationOperator::Exists),
            toleration_seconds: seconds,
            ..Toleration::default()
        };
        let tolerations =
            [tolerates("a", Some(300)), tolerates("b", Some(30)), tolerates("c", None), tolerates("d", Some(-1))];
        let cases: [(&[&str], Stay); 6] = [
            (&["a"], Stay::For(Duration::from_secs(300))),
            (&["a", "b"], Stay::For(Duration::from_secs(30))),
            (&["c"], Stay::Forever),
            (&["a", "c"], Stay::For(Duration::from_secs(300))),
            (&["d"], Stay::For(Duration::ZERO)),
            (&["a", "e"], Stay::Not),
        ];
        for (keys, wanted) in cases {
            let taints: Vec<Taint> = keys.iter().map(|key| taint(key)).collect();
            assert_eq!(stay(&taints, &tolerations), wanted, "{keys:?}");
        }
    }
}
