//! The order in which a ReplicaSet deletes pods when it is scaled down (k/k
//! `pkg/controller/controller_utils.go`, `ActivePodsWithRanks`).

use std::cmp::Ordering;

use clustersim_base::{Map, Name, SortedMap, Time};
use clustersim_objects::{Conditions, Key, Pod};

const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// The properties of a pod that the order depends on. They are computed once per pod.
struct Candidate<'a> {
    key: &'a Key,
    pod: &'a Pod,
    cost: i32,
    /// Number of active pods on the same node, over all ReplicaSets with the same owner. Not
    /// updated as pods are deleted.
    rank: usize,
    ready_since: Option<Time>,
    restarts: (u32, u32),
}

impl<'a> Candidate<'a> {
    fn new(key: &'a Key, pod: &'a Pod, on_node: &Map<Name, usize>) -> Candidate<'a> {
        let ready = pod.status.conditions.get("Ready").filter(|_| pod.is_ready());
        Candidate {
            key,
            pod,
            cost: pod.meta.annotation(DELETION_COST).and_then(|cost| cost.parse().ok()).unwrap_or(0),
            rank: pod.node.as_ref().and_then(|node| on_node.get(node)).copied().unwrap_or(0),
            ready_since: ready.and_then(|ready| ready.last_transition_time),
            restarts: max_restarts(pod),
        }
    }
}

/// The number of active pods on each node.
fn pods_on_nodes(related: &[&Pod]) -> Map<Name, usize> {
    let mut on_node: Map<Name, usize> = Map::default();
    for node in related.iter().filter(|pod| pod.is_active()).filter_map(|pod| pod.node.as_ref()) {
        *on_node.entry(node.clone()).or_default() += 1;
    }
    on_node
}

/// The active pods in the order of their deletion.
pub(super) fn order<'a>(active: &[(&'a Key, &'a Pod)], related: &[&Pod], now: Time) -> Vec<&'a Key> {
    let on_node = pods_on_nodes(related);
    let candidates = active.iter().map(|(key, pod)| Candidate::new(key, pod, &on_node));
    merge_sort(candidates.collect(), &|a, b| compare(a, b, now)).into_iter().map(|candidate| candidate.key).collect()
}

/// A rule that decides which of two pods is deleted first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Rule {
    Unassigned,
    Phase,
    NotReady,
    Cost,
    Crowded,
    ReadyTime,
    Restarts,
    Age,
}

impl Rule {
    /// The reason in words, to follow "because".
    pub const fn words(self) -> &'static str {
        match self {
            Rule::Unassigned => "it had no node yet",
            Rule::Phase => "it was not Running yet",
            Rule::NotReady => "it was not ready",
            Rule::Cost => "it had the lowest pod-deletion-cost",
            Rule::Crowded => "its node had more pods of the same workload than others",
            Rule::ReadyTime => "it was among those that became ready last (between similar times, the UID decides)",
            Rule::Restarts => "its containers had restarted most often",
            Rule::Age => "it was among the youngest (between similar ages, the UID decides)",
        }
    }
}

/// `Less` if `a` is deleted before `b`, with the rule that decides it. `None` if no rule does.
fn decide(a: &Candidate, b: &Candidate, now: Time) -> Option<(Rule, Ordering)> {
    let (a_ready, b_ready) = (a.pod.is_ready(), b.pod.is_ready());
    let (a_created, b_created) = (a.pod.meta.creation_timestamp, b.pod.meta.creation_timestamp);
    let found = |rule, order: Ordering| order.is_ne().then_some((rule, order));
    found(Rule::Unassigned, a.pod.node.is_some().cmp(&b.pod.node.is_some()))
        .or_else(|| found(Rule::Phase, a.pod.status.phase.cmp(&b.pod.status.phase)))
        .or_else(|| found(Rule::NotReady, a_ready.cmp(&b_ready)))
        .or_else(|| found(Rule::Cost, a.cost.cmp(&b.cost)))
        .or_else(|| found(Rule::Crowded, b.rank.cmp(&a.rank)))
        .or_else(|| match a_ready && b_ready {
            true => found(Rule::ReadyTime, younger_first(a.ready_since, b.ready_since, a, b, now)),
            false => None,
        })
        .or_else(|| found(Rule::Restarts, b.restarts.cmp(&a.restarts)))
        .or_else(|| found(Rule::Age, younger_first(a_created, b_created, a, b, now)))
}

fn compare(a: &Candidate, b: &Candidate, now: Time) -> Ordering {
    decide(a, b, now).map_or(Ordering::Equal, |(_, order)| order)
}

/// The rule that put `victim` in front of most of the pods that were kept. `None` if the order
/// doesn't explain why it was deleted and they were not. `related`: see [`order`].
pub fn decisive(victim: &Pod, kept: &[&Pod], related: &[&Pod], now: Time) -> Option<Rule> {
    let on_node = pods_on_nodes(related);
    let key = |pod: &Pod| Key::pod(&pod.meta.namespace, &pod.meta.name);
    let victim_key = key(victim);
    let first = Candidate::new(&victim_key, victim, &on_node);
    let mut rules: SortedMap<Rule, usize> = SortedMap::new();
    for pod in kept {
        let key = key(pod);
        if let Some((rule, Ordering::Less)) = decide(&first, &Candidate::new(&key, pod, &on_node), now) {
            *rules.entry(rule).or_default() += 1;
        }
    }
    // If several rules decided equally often, return the first one, which is the strongest.
    rules.into_iter().rev().max_by_key(|(_, pods)| *pods).map(|(rule, _)| rule)
}

/// The younger pod is deleted first. Ages are compared by the integer part of their binary
/// logarithm. For pods of about the same age, the UID decides instead of a difference of a few
/// seconds. Equal times don't decide.
fn younger_first(a_since: Option<Time>, b_since: Option<Time>, a: &Candidate, b: &Candidate, now: Time) -> Ordering {
    if a_since == b_since {
        return Ordering::Equal;
    }
    let (Some(a_since), Some(b_since)) = (a_since, b_since) else {
        // A missing time counts as the youngest.
        return a_since.is_some().cmp(&b_since.is_some());
    };
    let magnitude = |since: Time| now.since(since).nanos().checked_ilog2().map_or(-1, i64::from);
    magnitude(a_since).cmp(&magnitude(b_since)).then_with(|| a.pod.meta.uid.cmp(&b.pod.meta.uid))
}

/// The highest restart counts, first of the app containers, then of the sidecars.
fn max_restarts(pod: &Pod) -> (u32, u32) {
    let regular = pod.status.container_statuses.iter().map(|status| status.restart_count).max().unwrap_or(0);
    let sidecar = pod.spec.init_containers.iter().filter(|container| container.is_sidecar()).filter_map(|container| {
        pod.status
            .init_container_statuses
            .iter()
            .find(|status| status.name == container.name)
            .map(|status| status.restart_count)
    });
    (regular, sidecar.max().unwrap_or(0))
}

/// A stable sort for an inconsistent order. Upstream's rules are not transitive: equal times go on
/// to the next rule, but times of the same magnitude are ordered by UID. The standard library's
/// sort may panic on such an order.
fn merge_sort<T>(mut items: Vec<T>, compare: &impl Fn(&T, &T) -> Ordering) -> Vec<T> {
    if items.len() < 2 {
        return items;
    }
    let right = merge_sort(items.split_off(items.len() / 2), compare);
    let left = merge_sort(items, compare);
    let mut merged = Vec::with_capacity(left.len() + right.len());
    let (mut left, mut right) = (left.into_iter().peekable(), right.into_iter().peekable());
    loop {
        let next = match (left.peek(), right.peek()) {
            (Some(a), Some(b)) if compare(a, b) != Ordering::Greater => left.next(),
            (None, _) | (Some(_), Some(_)) => right.next(),
            (Some(_), None) => left.next(),
        };
        match next {
            Some(item) => merged.push(item),
            None => return merged,
        }
    }
}
