//! The pod garbage collector (k/k `pkg/controller/podgc/gc_controller.go`). Every 20 s it deletes
//! pods that no other component would delete: old finished pods above a threshold, terminating
//! pods without a node, and pods whose node is gone or out of service.
//!
//! No pass scans all pods. Each change of a pod updates a count per node and the sets of pods that
//! a pass may delete.
//!
//! Invariant: the pods of a missing node are deleted only after the node was missing for 40 s and a
//! read from the API server confirmed it.

use clustersim_base::{Cause, Duration, Map, Name, SortedMap, SortedSet, Time};
use clustersim_objects::node::taints::OUT_OF_SERVICE;
use clustersim_objects::{Condition, Key, Kind, Node, Pod, Stored, Uid};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Reason, Verb};

use super::{Answers, Controller, Items, Requests, SyncResult, WorkItem};

/// `quarantineTime`
const QUARANTINE: Duration = Duration::from_secs(40);

/// The only item: one run of the collector.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Pass;

impl WorkItem for Pass {
    fn object(&self) -> Option<&Key> {
        None
    }
}

/// The controller that deletes leftover pods.
#[derive(Clone)]
pub struct PodGarbageCollector {
    period: Duration,
    /// Finished pods above this number are deleted.
    threshold: usize,
    /// Number of pods per node name, whether the node exists or not.
    bound: Map<Name, usize>,
    /// Includes all names in `bound` whose node is missing.
    suspects: SortedSet<Name>,
    /// Finished pods in the order in which they are deleted.
    terminal: SortedSet<TerminalPod>,
    /// Pods that are marked for deletion.
    deleting: SortedSet<Key>,
    /// Missing nodes that still have pods, with the time of the pass that first missed them.
    absent: SortedMap<Name, Time>,
    /// The deletion of each missing node: the cause of deleting its pods.
    deletions: SortedMap<Name, Cause>,
}

/// A finished pod. Evicted pods come first, then the oldest.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct TerminalPod {
    not_evicted: bool,
    created: Option<Time>,
    key: Key,
}

/// The state of a pass that waits for answers.
#[derive(Clone, Debug)]
pub enum PodGcWait {
    /// Reads these nodes, which the cache doesn't have.
    Confirming(Vec<Name>),
    /// Marks these pods as failed before it deletes them. A StatefulSet may meanwhile give the name
    /// of a failed pod to a new one.
    Failing(Vec<(Key, Uid)>),
    Deleting,
}

impl PodGarbageCollector {
    pub fn new(period: Duration, threshold: usize) -> PodGarbageCollector {
        PodGarbageCollector {
            period,
            threshold,
            bound: Map::default(),
            suspects: SortedSet::new(),
            terminal: SortedSet::new(),
            deleting: SortedSet::new(),
            absent: SortedMap::new(),
            deletions: SortedMap::new(),
        }
    }

    /// Updates the counts and sets after a change of a pod.
    fn pod_changed(&mut self, key: &Key, old: Option<&Pod>, new: Option<&Pod>) {
        let [was, is] = [old, new].map(|version| {
            let pod = version.filter(|pod| pod.status.phase.is_terminal())?;
            Some((pod.status.reason != "Evicted", pod.meta.creation_timestamp))
        });
        for (rank, present) in [(was, false), (is, true)] {
            if let Some((not_evicted, created)) = rank.filter(|_| was != is) {
                include(&mut self.terminal, TerminalPod { not_evicted, created, key: key.clone() }, present);
            }
        }
        let [was, is] = [old, new].map(|version| version.is_some_and(|pod| pod.meta.is_deleting()));
        if was != is {
            include(&mut self.deleting, key.clone(), is);
        }
        let [was, is] = [old, new].map(|version| version.and_then(|pod| pod.node.as_ref()));
        if was != is {
            was.into_iter().for_each(|node| self.count(node, false));
            is.into_iter().for_each(|node| self.count(node, true));
        }
    }

    /// Adds a pod to the count of its node, or removes it.
    fn count(&mut self, node: &Name, present: bool) {
        if present {
            let count = self.bound.entry(node.clone()).or_default();
            *count += 1;
            if *count == 1 {
                self.suspects.insert(node.clone());
            }
        } else if let Some(count) = self.bound.get_mut(node) {
            *count -= 1;
            if *count == 0 {
                self.bound.remove(node);
            }
        }
    }

    /// Missing nodes whose quarantine is over.
    fn absent_long_enough(&mut self, now: Time, cache: &Cache) -> Vec<Name> {
        self.absent.retain(|node, _| cache.node(node).is_none());
        self.suspects.retain(|node| self.bound.contains_key(node) && cache.node(node).is_none());
        for node in &self.suspects {
            self.absent.entry(node.clone()).or_insert(now);
        }
        self.absent.iter().filter(|(_, since)| now.since(**since) >= QUARANTINE).map(|(node, _)| node.clone()).collect()
    }

    /// The pods that this pass deletes. Those with a message get the condition `DisruptionTarget`.
    fn collect(&self, gone: &[Name], cache: &Cache) -> Vec<(Key, Option<&'static str>)> {
        let mut pods: Vec<(Key, Option<&'static str>)> = Vec::new();
        let surplus = self.terminal.len().saturating_sub(self.threshold);
        pods.extend(self.terminal.iter().take(surplus).map(|pod| (pod.key.clone(), None)));
        for (key, pod) in self.deleting.iter().filter_map(|key| Some((key, cache.pod(key)?))) {
            match pod.node.as_ref().map(|node| cache.node(node)) {
                None => pods.push((key.clone(), None)),
                Some(Some(node)) if is_out_of_service(node) => {
                    pods.push((key.clone(), Some("PodGC: node is out of service")))
                }
                Some(_) => {}
            }
        }
        for (key, _) in gone.iter().flat_map(|node| cache.pods_on(node)) {
            pods.push((key.clone(), Some("PodGC: node no longer exists")));
        }
        pods
    }

    /// The cause of deleting a pod: the deletion of its node, or else the pod's last change.
    fn because(&self, stored: &Stored) -> Cause {
        let node = stored.object.as_pod().and_then(|pod| pod.node.as_ref());
        node.and_then(|node| self.deletions.get(node)).copied().unwrap_or(stored.because())
    }

    fn finish(&self, out: &mut Requests<Pass>) -> SyncResult<PodGcWait> {
        out.enqueue_after(Pass, self.period);
        SyncResult::Done
    }

    /// Deletes pods. Unfinished pods are marked as failed first, since a Job may wait for that.
    fn remove(
        &self,
        now: Time,
        pods: Vec<(Key, Option<&'static str>)>,
        cache: &Cache,
        out: &mut Requests<Pass>,
    ) -> SyncResult<PodGcWait> {
        if pods.is_empty() {
            out.repeat(Pass, self.period, self.absent.is_empty());
            return SyncResult::Done;
        }
        for (key, message) in &pods {
            let Some(stored) = cache.get(key) else { continue };
            let running = stored.object.as_pod().filter(|pod| !pod.status.phase.is_terminal());
            if let Some(pod) = running {
                fail((now, self.because(stored)), key, pod, *message, out);
            }
        }
        let pods = pods.into_iter().filter_map(|(key, _)| Some((key.clone(), cache.pod(&key)?.meta.uid.clone())));
        let pods: Vec<(Key, Uid)> = pods.collect();
        if out.sent() > 0 { SyncResult::Await(PodGcWait::Failing(pods)) } else { self.delete(pods, cache, out) }
    }

    fn delete(&self, pods: Vec<(Key, Uid)>, cache: &Cache, out: &mut Requests<Pass>) -> SyncResult<PodGcWait> {
        for (key, uid) in pods {
            let Some(stored) = cache.get(&key).filter(|it| it.object.meta().uid == uid) else { continue };
            let options = DeleteOptions { grace_period_seconds: Some(0), uid: Some(uid), ..DeleteOptions::default() };
            out.send_because(Verb::Delete { key, options }, self.because(stored));
        }
        if out.sent() > 0 { SyncResult::Await(PodGcWait::Deleting) } else { self.finish(out) }
    }
}

/// Adds an element to a set, or removes it.
fn include<T: Ord>(set: &mut SortedSet<T>, element: T, present: bool) {
    if present {
        set.insert(element);
    } else {
        set.remove(&element);
    }
}

fn is_out_of_service(node: &Node) -> bool {
    !node.is_ready() && node.spec.taints.iter().any(|taint| taint.key == *OUT_OF_SERVICE)
}

fn fail((now, because): (Time, Cause), key: &Key, pod: &Pod, message: Option<&'static str>, out: &mut Requests<Pass>) {
    let mut status = serde_json::json!({ "phase": "Failed" });
    if let Some(message) = message {
        let condition =
            Condition { message: message.into(), ..Condition::new("DisruptionTarget", true, "DeletionByPodGC", now) };
        // Without an order, a strategic merge patch puts a new condition first.
        let kinds = pod.status.conditions.iter().chain([&condition]).map(|it| serde_json::json!({ "type": it.kind }));
        status["$setElementOrder/conditions"] = kinds.collect();
        status["conditions"] = serde_json::json!([condition]);
    }
    let patch = serde_json::json!({ "status": status });
    out.send_because(Verb::Patch { key: key.clone(), patch: Patch::Strategic(patch), part: Part::Status }, because);
}

impl Controller for PodGarbageCollector {
    type Item = Pass;
    type Progress = PodGcWait;

    fn name(&self) -> &'static str {
        "pod-garbage-collector-controller"
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::Pod, Kind::Node]
    }

    fn start(&mut self, _now: Time, _cache: &Cache, items: &mut Items<Pass>) {
        items.add_loop(Pass, self.period);
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, _items: &mut Items<Pass>) {
        if let Some(node) = change.object().as_node() {
            match &change.new {
                None => {
                    self.deletions.insert(node.meta.name.clone(), change.cause);
                    self.suspects.insert(node.meta.name.clone());
                }
                Some(_) => drop(self.deletions.remove(&node.meta.name)),
            }
            return;
        }
        let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().and_then(|it| it.object.as_pod()));
        self.pod_changed(&change.key, old, new);
    }

    fn reconcile(&mut self, now: Time, _item: &Pass, cache: &Cache, out: &mut Requests<Pass>) -> SyncResult<PodGcWait> {
        let nodes = self.absent_long_enough(now, cache);
        if nodes.is_empty() {
            return self.remove(now, self.collect(&[], cache), cache, out);
        }
        for node in &nodes {
            out.send(Verb::Get { key: Key::node(node), fresh: true });
        }
        SyncResult::Await(PodGcWait::Confirming(nodes))
    }

    fn resume(
        &mut self,
        now: Time,
        _item: &Pass,
        progress: PodGcWait,
        answers: &Answers,
        cache: &Cache,
        out: &mut Requests<Pass>,
    ) -> SyncResult<PodGcWait> {
        match progress {
            PodGcWait::Confirming(nodes) => {
                let gone =
                    nodes.into_iter().enumerate().filter(|(number, _)| answers.failed_with(*number, Reason::NotFound));
                let gone: Vec<Name> = gone.map(|(_, node)| node).collect();
                if out.may_loops_rest {
                    // Other runs go on reading these nodes, and their journals depend on that.
                    self.absent.retain(|node, _| self.bound.contains_key(node));
                }
                self.remove(now, self.collect(&gone, cache), cache, out)
            }
            PodGcWait::Failing(pods) => self.delete(pods, cache, out),
            PodGcWait::Deleting => self.finish(out),
        }
    }
}
