//! Decides what a DaemonSet does on one node, and how the node counts for its status (k/k
//! `pkg/controller/daemon/{daemon_controller,update}.go`).

use clustersim_base::{Name, Time};
use clustersim_objects::workload::{DaemonSetStatus, IntOrPercent};
use clustersim_objects::{DaemonSet, Phase, Pod};

use super::super::history;
use super::eligibility::Eligibility;

/// What a decision depends on, besides the node and its pods.
pub struct DaemonSetRules<'a> {
    pub set: &'a DaemonSet,
    /// The hash of the current template.
    pub hash: &'a Name,
    /// An update creates the new pod of a node before it deletes the old one.
    pub surges: bool,
    pub now: Time,
}

/// A change of a node's pods. Pods are given by their names.
#[derive(Clone, Debug, PartialEq)]
pub enum DaemonPodAction {
    Create,
    Delete(Name),
    /// Delete the pod after the node's delay for [failures](super::failures::Failures).
    DeleteFailed(Name),
}

/// The part of a node in an update.
#[derive(Debug, PartialEq)]
pub enum Update {
    Nothing,
    /// The node counts against `maxSurge` or `maxUnavailable`.
    Busy,
    Now(DaemonPodAction),
    /// The old pod is not available. It is deleted now, and the node counts against
    /// `maxUnavailable`. Otherwise each further bad template would take one more node's pod.
    Unavailable(DaemonPodAction),
    /// The node is updated when the limit allows it.
    Candidate(DaemonPodAction),
    /// The node gets no new pod. It loses the old one when enough others are available.
    Spare(DaemonPodAction),
}

/// How many nodes are in each state that the status or an update depends on.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Counts {
    misscheduled: i64,
    scheduled: i64,
    ready: i64,
    available: i64,
    updated: i64,
    /// See [`Update::Busy`].
    pub busy: i64,
    /// See [`DaemonSetRules::serves`].
    pub serving: i64,
}

impl Counts {
    /// `sign` is 1 to add the other counts and -1 to subtract them.
    pub fn add(&mut self, other: Counts, sign: i64) {
        self.misscheduled += sign * other.misscheduled;
        self.scheduled += sign * other.scheduled;
        self.ready += sign * other.ready;
        self.available += sign * other.available;
        self.updated += sign * other.updated;
        self.busy += sign * other.busy;
        self.serving += sign * other.serving;
    }

    /// The status if `desired` nodes should have a pod.
    pub fn status(self, set: &DaemonSet, desired: u64) -> DaemonSetStatus {
        DaemonSetStatus {
            desired_number_scheduled: desired,
            number_misscheduled: self.misscheduled as u64,
            current_number_scheduled: self.scheduled as u64,
            number_ready: self.ready as u64,
            number_available: self.available as u64,
            updated_number_scheduled: self.updated as u64,
            number_unavailable: desired.saturating_sub(self.available as u64),
            observed_generation: set.meta.generation,
            conditions: set.status.conditions.clone(),
        }
    }
}

/// The methods take a node's eligibility, which is `None` if the node does not exist, and its pods,
/// oldest first.
impl DaemonSetRules<'_> {
    /// Makes an eligible node have one pod, and replaces pods that have ended.
    pub fn place(&self, eligibility: Option<Eligibility>, pods: &[&Pod]) -> Vec<DaemonPodAction> {
        let living = pods.iter().copied().filter(|pod| !pod.meta.is_deleting());
        match eligibility {
            Some(Eligibility::Runs) if pods.is_empty() => vec![DaemonPodAction::Create],
            Some(Eligibility::Runs | Eligibility::Keeps) => {
                let (ended, running): (Vec<&Pod>, Vec<&Pod>) = living.partition(|pod| pod.status.phase.is_terminal());
                let mut actions: Vec<DaemonPodAction> = ended.into_iter().map(delete_ended).collect();
                if !allows_surge(self.set) {
                    actions.extend(running.into_iter().skip(1).map(delete));
                } else if running.is_empty() && eligibility == Some(Eligibility::Runs) {
                    actions.push(DaemonPodAction::Create);
                } else {
                    self.prune_surge(&running, &mut actions);
                }
                actions
            }
            Some(Eligibility::Never) => living.map(delete).collect(),
            // The garbage collector of pods doesn't delete pods that were never bound.
            None => pods.iter().copied().filter(|pod| pod.node.is_none()).map(delete).collect(),
        }
    }

    /// During an update with surge, a node may have an old and a new pod. The old one is deleted
    /// when it is not ready, or when the new one is available.
    fn prune_surge(&self, running: &[&Pod], actions: &mut Vec<DaemonPodAction>) {
        let (new, old) = self.new_and_old(running);
        actions.extend(new.iter().skip(1).chain(old.iter().skip(1)).copied().map(delete));
        if let (Some(new), Some(old)) = (new.first(), old.first())
            && (!old.is_ready() || self.is_available(new))
        {
            actions.push(delete(old));
        }
    }

    /// Old pods that are not available are always replaced. The others are candidates.
    pub fn update(&self, eligibility: Option<Eligibility>, pods: &[&Pod]) -> Update {
        if pods.is_empty() && eligibility != Some(Eligibility::Runs) {
            return Update::Nothing;
        }
        let (new, old) = self.new_and_old(pods);
        match (new.as_slice(), old.as_slice()) {
            // Upstream's whole sync fails until the garbage collector has deleted the pod.
            ([], [_]) if self.surges && eligibility.is_none() => Update::Nothing,
            ([], [old]) if self.surges && eligibility != Some(Eligibility::Runs) => {
                if self.is_available(old) {
                    Update::Spare(delete(old))
                } else {
                    Update::Now(delete(old))
                }
            }
            ([], [old]) if !self.surges && !self.is_available(old) => Update::Unavailable(delete(old)),
            ([], [old]) => {
                let action = if self.surges { DaemonPodAction::Create } else { delete(old) };
                if self.is_available(old) { Update::Candidate(action) } else { Update::Now(action) }
            }
            ([] | [_], []) if self.surges => Update::Nothing,
            ([new], []) if self.is_available(new) => Update::Nothing,
            ([new], [old]) if self.surges && self.is_available(new) => Update::Now(delete(old)),
            _ => Update::Busy,
        }
    }

    /// Whether an update counts the node as available. An old pod decides this while it exists.
    pub fn serves(&self, pods: &[&Pod]) -> bool {
        let (new, old) = self.new_and_old(pods);
        matches!((new.as_slice(), old.as_slice()), ([] | [_], [pod]) | ([pod], []) if self.is_available(pod))
    }

    /// How the node counts for the status.
    pub fn counts(&self, eligibility: Option<Eligibility>, pods: &[&Pod]) -> Counts {
        match (eligibility, pods.first()) {
            (None, _) | (_, None) => Counts::default(),
            (Some(Eligibility::Keeps | Eligibility::Never), Some(_)) => Counts { misscheduled: 1, ..Counts::default() },
            (Some(Eligibility::Runs), Some(oldest)) => Counts {
                scheduled: 1,
                ready: oldest.is_ready().into(),
                available: self.is_available(oldest).into(),
                updated: self.is_updated(oldest).into(),
                ..Counts::default()
            },
        }
    }

    /// Without the pods that are being deleted.
    fn new_and_old<'p>(&self, pods: &[&'p Pod]) -> (Vec<&'p Pod>, Vec<&'p Pod>) {
        pods.iter().copied().filter(|pod| !pod.meta.is_deleting()).partition(|pod| self.is_updated(pod))
    }

    fn is_updated(&self, pod: &Pod) -> bool {
        history::of_pod(&pod.meta) == Some(self.hash)
    }

    fn is_available(&self, pod: &Pod) -> bool {
        pod.is_available(self.set.spec.min_ready_seconds, self.now)
    }
}

fn delete(pod: &Pod) -> DaemonPodAction {
    DaemonPodAction::Delete(pod.meta.name.clone())
}

fn delete_ended(pod: &Pod) -> DaemonPodAction {
    if pod.status.phase == Phase::Failed { DaemonPodAction::DeleteFailed(pod.meta.name.clone()) } else { delete(pod) }
}

/// `maxSurge` and `maxUnavailable` as numbers of nodes. Both are rounded up.
pub fn limits(set: &DaemonSet, desired: u64) -> (u64, u64) {
    let rolling = set.spec.update_strategy.rolling_update.clone().unwrap_or_default();
    let of = |amount: Option<IntOrPercent>| amount.and_then(|amount| amount.of(desired, true)).unwrap_or(0);
    match (of(rolling.max_surge), of(rolling.max_unavailable)) {
        (0, 0) if desired > 0 => (0, 1),
        limits => limits,
    }
}

fn allows_surge(set: &DaemonSet) -> bool {
    // The percentage of any number of nodes is at least 1, because it is rounded up.
    limits(set, 1).0 > 0
}
