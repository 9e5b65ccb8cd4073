//! Drains nodes for both autoscalers. Which pods a drain can remove, its requests and the meaning
//! of their answers are those of [`Drain`]. Unlike kubectl, an autoscaler evicts pods in waves, and
//! reads its cache instead of polling.

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Cause, Duration, Name, SortedMap, SortedSet, Time};
use clustersim_clients::operator::drain::{Drain, EvictionAnswer};
use clustersim_objects::{Key, Node, Pod, TaintEffect, Uid};
use clustersim_protocol::client::{Reply, Session};
use clustersim_protocol::wire::scaling::{Blocker, Removal, Scaling, Stay};
use clustersim_protocol::wire::{ApiError, InvolvedObject, ObjectEvent, Outbox};

use crate::actor::Token;
use crate::context::{Notes, fact};
use crate::edits::Edits;
use crate::{Budgets, is_movable, is_of_daemon_set};

/// How an autoscaler drains a node.
#[derive(Clone, Debug)]
pub struct DrainRules {
    /// The time before the first eviction.
    pub delay: Duration,
    /// Decides what happens to each pod, except mirror pods and pods that have ended.
    pub rule: fn(&Pod) -> PodRule,
    /// The pause before a refused eviction is repeated.
    pub retry: Duration,
    pub longest_grace_seconds: Option<u64>,
    /// How long after its grace period the drain waits for a terminating pod.
    pub patience: Duration,
    /// The drain fails if a pod has not been evicted by this time. May be [`Time::NEVER`].
    pub gives_up: Time,
    /// Pods are deleted early enough to end by this time, even if they are protected. May be
    /// [`Time::NEVER`].
    pub forced_by: Time,
    /// The reason and the message of the event about each evicted pod.
    pub event: (&'static str, Name),
}

/// What a drain does with a pod.
#[derive(Clone, Debug, PartialEq)]
pub enum PodRule {
    /// The pod ends with its machine.
    Leave,
    /// The pod is evicted when the pods of all lower waves are gone.
    Evict { wave: u8 },
    /// The drain waits in this wave until the pod ends by itself, or evicts it at `until`.
    Await { wave: u8, blocker: Blocker, until: Time },
}

#[derive(Clone)]
struct Draining {
    component: &'static str,
    why: Removal,
    cause: Cause,
    rules: DrainRules,
    begins: Time,
    /// When the drain continues. It is also the drain's key in `Drains::due`.
    next: Time,
    asked: SortedMap<Uid, EvictionState>,
    /// The pods that the node had when the evictions began.
    first_pods: Option<SortedSet<Uid>>,
    /// The last pod that was recorded as blocking the drain. No other is recorded until it is
    /// evicted.
    blocked_by: Option<Hold>,
}

/// A pod that a drain can't evict.
#[derive(Clone)]
pub struct Hold {
    pub pod: Key,
    uid: Uid,
    pub blocker: Blocker,
    pub since: Time,
    /// When its protection ends, or the drain is forced or given up. May be [`Time::NEVER`].
    pub until: Time,
}

impl Hold {
    fn new(now: Time, (pod, uid): (&Key, &Uid), blocker: Blocker, until: Time) -> Hold {
        Hold { pod: pod.clone(), uid: uid.clone(), blocker, since: now, until }
    }
}

/// The eviction that an answer belongs to.
#[derive(Clone, Debug)]
pub struct PodEviction {
    node: Name,
    pod: InvolvedObject,
    is_of_daemon_set: bool,
}

/// How a drain has ended.
pub enum DrainEnd {
    Empty(Removal),
    Failed,
}

/// The drains in progress.
#[derive(Clone, Default)]
pub struct Drains {
    open: SortedMap<Name, Draining>,
    due: SortedSet<(Time, Name)>,
    pub planted: Planted,
}

impl Drains {
    pub fn begin(&mut self, now: Time, node: &Name, by: (&'static str, Removal, Cause), rules: DrainRules) {
        let ((component, why, cause), begins) = (by, now + rules.delay);
        let asked = self.take(node).map(|earlier| earlier.asked).unwrap_or_default();
        let drain = Draining {
            component,
            why,
            cause,
            rules,
            begins,
            next: Time::NEVER,
            asked,
            first_pods: None,
            blocked_by: None,
        };
        self.open.insert(node.clone(), drain);
        self.look_at(now, node);
    }

    pub fn has(&self, node: &str) -> bool {
        self.open.contains_key(node)
    }

    /// The nodes whose drain waits for a pod, each with the reason for its removal.
    pub fn held(&self) -> impl Iterator<Item = (&Name, Removal, &Hold)> {
        self.open.iter().filter_map(|(node, drain)| Some((node, drain.why, drain.blocked_by.as_ref()?)))
    }

    pub fn cancel(&mut self, node: &Name) {
        self.take(node);
    }

    fn take(&mut self, node: &Name) -> Option<Draining> {
        self.open.remove(node).inspect(|drain| _ = self.due.remove(&(drain.next, node.clone())))
    }

    /// Continues the drain of a node at this time or earlier.
    pub fn look_at(&mut self, at: Time, node: &Name) {
        if let Some(drain) = self.open.get_mut(node).filter(|drain| at.max(drain.begins) < drain.next) {
            self.due.remove(&(drain.next, node.clone()));
            drain.next = at.max(drain.begins);
            self.due.insert((drain.next, node.clone()));
        }
    }

    /// Continues all drains.
    pub fn resume(&mut self, now: Time) {
        self.open.keys().cloned().collect::<Vec<_>>().iter().for_each(|node| self.look_at(now, node));
    }

    pub fn deadline(&self) -> Time {
        self.due.first().map_or(Time::NEVER, |(at, _)| *at)
    }

    /// Continues the drains that are due, except those of the components that are `down`. Returns
    /// the first drain that ends, and leaves its cause in `out`.
    pub fn run(
        &mut self,
        now: Time,
        (edits, down): (&Edits, &[&str]),
        session: &mut Session<Token>,
        notes: &mut Notes,
        out: &mut Outbox,
    ) -> Option<(Name, DrainEnd)> {
        while self.deadline() <= now {
            let (_, node) = self.due.pop_first()?;
            let drain = self.open.get_mut(&node).expect("a due drain is open");
            drain.next = Time::NEVER;
            // Without the taint, the successors of the pods could come back to this node.
            if edits.has(&node) || down.contains(&drain.component) {
                continue;
            }
            out.because(drain.cause);
            match drain.go_on(now, (&node, self.planted), session, notes, out) {
                Ok(next) => self.look_at(next, &node),
                Err(ended) => return self.take(&node).map(|_| (node, ended)),
            }
        }
        None
    }

    pub fn answered(
        &mut self,
        now: Time,
        (PodEviction { node, pod, is_of_daemon_set }, result): (PodEviction, &Result<Reply, ApiError>),
        (session, budgets): (&Session<Token>, &Budgets),
        notes: &mut Notes,
        out: &mut Outbox,
    ) {
        let Some(drain) = self.open.get_mut(&node) else { return };
        let blocker = match EvictionAnswer::from_result(result) {
            EvictionAnswer::Done => {
                if result.is_ok() && !is_of_daemon_set {
                    out.because(drain.cause);
                    out.record(fact(pod.key.clone(), Scaling::Evicted { node: node.clone(), why: drain.why }));
                    let (reason, message) = &drain.rules.event;
                    out.event(drain.component, ObjectEvent::normal(pod.clone(), reason, message.clone()));
                }
                drain.asked.insert(pod.uid, EvictionState::Done);
                return self.look_at(now, &node);
            }
            EvictionAnswer::Lost => None,
            EvictionAnswer::Protected(error) | EvictionAnswer::Failed(error) => {
                let cache = session.cache();
                Some(match cache.pod(&pod.key).map(|pod| budgets.selecting(pod, cache)).as_deref() {
                    Some([(budget, it)]) if it.status.disruptions_allowed == 0 => Blocker::Budget((*budget).clone()),
                    Some([_, _, ..]) => Blocker::SeveralBudgets,
                    _ => Blocker::EvictionRefused(error.to_string().into()),
                })
            }
        };
        if let Some(blocker) = blocker {
            out.because(drain.cause);
            drain.note(&node, Hold::new(now, (&pod.key, &pod.uid), blocker, Time::NEVER), notes, out);
        }
        drain.asked.insert(pod.uid, EvictionState::Again(now + drain.rules.retry));
        self.look_at(now, &node);
    }
}

/// The state of the last request about a pod.
#[derive(Clone, Copy, PartialEq)]
enum EvictionState {
    Open,
    Done,
    Again(Time),
}

/// Whether the taints of a node let the scheduler put this pod on it.
fn admits(node: &Node, pod: &Pod) -> bool {
    let mut taints = node.spec.taints.iter().filter(|taint| taint.effect == TaintEffect::NoSchedule);
    taints.all(|taint| pod.spec.tolerates(taint))
}

impl Draining {
    /// Sends the evictions that are due. Returns when to continue, or how the drain has ended.
    fn go_on(
        &mut self,
        now: Time,
        (node, planted): (&Name, Planted),
        session: &mut Session<Token>,
        notes: &mut Notes,
        out: &mut Outbox,
    ) -> Result<Time, DrainEnd> {
        let rules = self.rules.clone();
        let waits_until = |pod: &Pod| pod.meta.deletion_timestamp.map_or(Time::NEVER, |end| end + rules.patience);
        let cache = session.cache();
        let all = || cache.pods_on(node).filter_map(|(key, stored)| Some((key, stored.object.as_pod()?)));
        let first_pods = self.first_pods.get_or_insert_with(|| all().map(|(_, pod)| pod.meta.uid.clone()).collect());
        // The successors of a pod that tolerates the taints would return to this node again and
        // again.
        let is_back =
            |pod: &Pod| !first_pods.contains(&pod.meta.uid) && cache.node(node).is_some_and(|it| admits(it, pod));
        // Wait for a terminating pod until it is gone. Without its kubelet, it would remain and
        // block its name.
        let is_awaited = |pod: &Pod| match pod.meta.is_deleting() {
            true => now < waits_until(pod),
            false => pod.is_active() && !is_back(pod) && (now < rules.gives_up || !is_of_daemon_set(pod)),
        };
        let pods = all().filter(|(_, pod)| !pod.is_mirror() && is_awaited(pod));
        let with_rule = |(key, pod)| match (rules.rule)(pod) {
            PodRule::Leave => None,
            PodRule::Evict { wave } => Some((wave, key, pod, None)),
            PodRule::Await { wave, blocker, until } => {
                Some((wave, key, pod, (now < until).then_some((blocker, until))))
            }
        };
        let pods: Vec<(u8, &Key, &Pod, Option<_>)> = pods.filter_map(with_rule).collect();
        let Some(first) = pods.iter().map(|(wave, ..)| *wave).min().filter(|_| now < rules.forced_by) else {
            if self.asked.values().any(|asked| *asked == EvictionState::Open) {
                return Ok(Time::NEVER);
            }
            for (key, _) in
                all().filter(|(_, it)| is_movable(it) && self.asked.get(&it.meta.uid) != Some(&EvictionState::Done))
            {
                out.record(fact(key.clone(), Scaling::Abandoned { node: node.clone(), why: self.why }));
                out.because(self.cause);
            }
            return Err(DrainEnd::Empty(self.why));
        };
        self.blocked_by.take_if(|hold| !pods.iter().any(|(_, _, pod, _)| pod.meta.uid == hold.uid && pod.is_active()));
        let (mut next, mut requests) = (rules.forced_by, Vec::new());
        for (wave, key, pod, blocker) in pods {
            let asked = self.asked.get(&pod.meta.uid).copied().unwrap_or(EvictionState::Again(now));
            let (EvictionState::Again(again), false) = (asked, pod.meta.is_deleting()) else {
                next = next.min(waits_until(pod));
                continue;
            };
            if now >= rules.gives_up && wave == first {
                out.record(fact(Key::node(node), Scaling::DrainFailed { pod: key.clone() }));
                return Err(DrainEnd::Failed);
            }
            let own = pod.spec.termination_grace_period_seconds.unwrap_or(30);
            let left = rules.forced_by.since(now);
            let grace = own.min(rules.longest_grace_seconds.unwrap_or(own)).min(left.as_secs().max(1));
            let forced = match rules.forced_by {
                Time::NEVER => Time::NEVER,
                _ => now + left.saturating_sub(Duration::from_secs(own)),
            };
            let due = if wave == first && blocker.is_none() { again } else { forced.max(again) };
            if due <= now {
                let drain = Drain {
                    grace_period_seconds: (grace != own).then_some(grace),
                    disable_eviction: forced <= now || planted.has(Bug::DrainSkipsEviction),
                    ..Drain::forced(node.clone(), None)
                };
                let about = InvolvedObject::new(key.clone(), pod.meta.uid.clone());
                let token = PodEviction { node: node.clone(), pod: about, is_of_daemon_set: is_of_daemon_set(pod) };
                requests.push((drain.request(key, Some(&pod.meta.uid)), token));
                self.asked.insert(pod.meta.uid.clone(), EvictionState::Open);
                continue;
            }
            next = next.min(due).min(if wave == first { rules.gives_up } else { Time::NEVER });
            if let Some((blocker, until)) = blocker {
                next = next.min(until);
                self.note(node, Hold::new(now, (key, &pod.meta.uid), blocker, until), notes, out);
            }
        }
        for (verb, token) in requests {
            session.send(now, 0, verb, Token::Evict(token), out);
        }
        Ok(next)
    }

    fn note(&mut self, node: &str, hold: Hold, notes: &mut Notes, out: &mut Outbox) {
        let first = self.blocked_by.get_or_insert_with(|| hold.clone());
        if first.uid == hold.uid {
            first.blocker = hold.blocker.clone();
            first.until = hold.until.min(self.rules.forced_by).min(self.rules.gives_up);
            let why = Stay::Pod { pod: hold.pod, blocker: hold.blocker };
            notes.note(self.component, Key::node(node), Scaling::Stays(why), out);
        }
    }
}
