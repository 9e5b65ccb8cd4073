//! Keeps the pods of a StatefulSet between syncs, sorted by what a decision asks about them. Every
//! change of a pod causes a sync, which then looks only at the ordinals that have changed.
//!
//! Invariant: after [`Roster::refresh`], a roster has the same results as a new one.

use clustersim_base::{Map, Name, SortedMap, SortedSet, Time};
use clustersim_objects::kinds::stateful_set::POD_NAME_LABEL;
use clustersim_objects::{Key, Kind, Meta, Phase, Pod, StatefulSet};
use clustersim_protocol::client::{Cache, Change};

use super::super::ownership::owner_of;
use super::super::{Recounts, history};
use super::decision::Revisions;

/// What decisions need to know about a pod.
#[derive(Clone, Debug)]
pub struct OrdinalPod {
    pub name: Name,
    revision: Option<Name>,
    pub is_deleting: bool,
    has_ended: bool,
    has_name_label: bool,
    is_ready: bool,
    available_at: Option<Time>,
}

impl OrdinalPod {
    fn from_pod(pod: &Pod, min_ready_seconds: u64) -> OrdinalPod {
        let is_ready = pod.status.phase == Phase::Running && pod.is_ready();
        OrdinalPod {
            name: pod.meta.name.clone(),
            revision: history::of_pod(&pod.meta).cloned(),
            is_deleting: pod.meta.is_deleting(),
            has_ended: pod.status.phase.is_terminal(),
            has_name_label: pod.meta.label(POD_NAME_LABEL) == Some(&pod.meta.name),
            is_ready,
            available_at: pod.available_at(min_ready_seconds).filter(|_| is_ready),
        }
    }
}

/// The numbers of pods in a status.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ReplicaCounts {
    pub replicas: i64,
    pub ready: i64,
    pub available: i64,
    pub current: i64,
    pub updated: i64,
}

impl ReplicaCounts {
    /// `sign` is 1 to add the other counts and -1 to subtract them.
    fn add(&mut self, other: ReplicaCounts, sign: i64) {
        self.replicas += sign * other.replicas;
        self.ready += sign * other.ready;
        self.available += sign * other.available;
        self.current += sign * other.current;
        self.updated += sign * other.updated;
    }
}

/// The sets contain ordinals.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OrdinalSets {
    pub counts: ReplicaCounts,
    /// In the range of the spec: the pod is missing, is being deleted or is not available.
    pub unsettled: SortedSet<u64>,
    /// In the range: the pod is missing, or has ended and must be deleted. Pods also end with
    /// success, for example when their node restarts.
    pub vacant: SortedSet<u64>,
    /// In the range: the pod has an old revision, and is not being deleted.
    pub outdated: SortedSet<u64>,
    /// In the range: the pod is active, and lacks the label with its name.
    pub mislabelled: SortedSet<u64>,
    /// Outside of the range, with a pod.
    pub condemned: SortedSet<u64>,
    /// The condemned pods that are being deleted or are not available.
    pub unavailable: SortedSet<u64>,
    /// The condemned pods that are not being deleted.
    pub surplus: SortedSet<u64>,
    /// The pods that the StatefulSet controls but does not select.
    pub strays: SortedSet<Key>,
    /// The number of pods with each revision.
    pub revisions: SortedMap<Option<Name>, u64>,
}

#[derive(Clone, Default)]
struct Entry {
    /// Sorted by name. Only adopted pods can share an ordinal, as `web-1` and `web-01` do.
    pods: Vec<OrdinalPod>,
    /// The ordinal's part of [`OrdinalSets::counts`].
    counts: ReplicaCounts,
}

/// The pods of a StatefulSet, for one version of its spec.
#[derive(Clone)]
pub struct Roster {
    set: StatefulSet,
    entries: SortedMap<u64, Entry>,
    /// The names of the current and the update revision at the last refresh.
    basis: Option<[Name; 2]>,
    /// The ordinals that have changed since the last refresh.
    stale: SortedSet<u64>,
    /// When a pod becomes available.
    due: SortedSet<(Time, u64)>,
    /// The ordinals whose claims may be missing or have the wrong owner.
    pub unchecked: SortedSet<u64>,
    pub results: OrdinalSets,
}

impl Roster {
    /// `pods` are those that the StatefulSet controls.
    pub fn new<'a>(set: &StatefulSet, pods: impl IntoIterator<Item = &'a Pod>) -> Roster {
        let mut roster = Roster {
            set: set.clone(),
            entries: SortedMap::new(),
            basis: None,
            stale: SortedSet::new(),
            due: SortedSet::new(),
            unchecked: SortedSet::new(),
            results: OrdinalSets::default(),
        };
        pods.into_iter().for_each(|pod| roster.add(pod));
        roster
    }

    fn of_cache(set: &StatefulSet, cache: &Cache) -> Roster {
        Roster::new(set, cache.controlled_by(&set.meta.uid, Kind::Pod).filter_map(|(_, it)| it.object.as_pod()))
    }

    pub fn pod(&self, ordinal: u64) -> Option<&OrdinalPod> {
        self.entries.get(&ordinal)?.pods.last()
    }

    /// The pods of an ordinal that is about to change.
    fn change(&mut self, ordinal: u64) -> &mut Vec<OrdinalPod> {
        self.stale.insert(ordinal);
        self.unchecked.insert(ordinal);
        &mut self.entries.entry(ordinal).or_default().pods
    }

    fn add(&mut self, pod: &Pod) {
        *self.results.revisions.entry(history::of_pod(&pod.meta).cloned()).or_default() += 1;
        let Some(ordinal) = self.set.ordinal_of(&pod.meta.name) else { return };
        if !self.set.spec.selector.matches(&pod.meta.labels) {
            self.results.strays.insert(Key::pod(&pod.meta.namespace, &pod.meta.name));
            return;
        }
        let member = OrdinalPod::from_pod(pod, self.set.spec.min_ready_seconds);
        let pods = self.change(ordinal);
        pods.insert(pods.partition_point(|other| other.name < member.name), member);
    }

    fn remove(&mut self, key: &Key, pod: &Meta) {
        let (revisions, revision) = (&mut self.results.revisions, history::of_pod(pod).cloned());
        if let Some(others) = revisions.remove(&revision).map(|pods| pods - 1).filter(|others| *others > 0) {
            revisions.insert(revision, others);
        }
        self.results.strays.remove(key);
        if let Some(ordinal) = self.set.ordinal_of(&pod.name) {
            self.change(ordinal).retain(|other| other.name != pod.name);
        }
    }

    /// Updates the results for the ordinals that have changed.
    pub fn refresh(&mut self, revisions: &Revisions, now: Time) {
        let basis = [revisions.current, revisions.update].map(|revision| revision.meta.name.clone());
        if self.basis.as_ref() != Some(&basis) {
            self.stale = self.entries.keys().copied().chain(self.set.ordinals()).collect();
        }
        while self.due.first().is_some_and(|(at, _)| *at <= now) {
            self.stale.extend(self.due.pop_first().map(|(_, ordinal)| ordinal));
        }
        while let Some(ordinal) = self.stale.pop_first() {
            self.classify(ordinal, &basis, now);
        }
        self.basis = Some(basis);
    }

    fn classify(&mut self, ordinal: u64, [current, update]: &[Name; 2], now: Time) {
        let (entry, results) = (self.entries.entry(ordinal).or_default(), &mut self.results);
        let is_available = |pod: &OrdinalPod| pod.available_at.is_some_and(|at| at <= now);
        let has = |pod: &OrdinalPod, revision: &Name| !pod.is_deleting && pod.revision.as_ref() == Some(revision);
        let count = |test: &dyn Fn(&OrdinalPod) -> bool| entry.pods.iter().filter(|pod| test(pod)).count() as i64;
        let counts = ReplicaCounts {
            replicas: entry.pods.len() as i64,
            ready: count(&|pod| pod.is_ready),
            available: count(&is_available),
            current: count(&|pod| has(pod, current)),
            updated: count(&|pod| has(pod, update)),
        };
        results.counts.add(std::mem::replace(&mut entry.counts, counts), -1);
        results.counts.add(counts, 1);
        let times = entry.pods.iter().filter_map(|pod| pod.available_at);
        self.due.extend(times.filter(|at| *at > now).map(|at| (at, ordinal)));

        let (pod, is_wanted) = (entry.pods.last(), self.set.ordinals().contains(&ordinal));
        let living = pod.filter(|pod| !pod.is_deleting);
        let (is_settled, is_condemned) = (living.is_some_and(is_available), !is_wanted && pod.is_some());
        for (ordinals, belongs) in [
            (&mut results.unsettled, is_wanted && !is_settled),
            (&mut results.vacant, is_wanted && (pod.is_none() || living.is_some_and(|pod| pod.has_ended))),
            (&mut results.outdated, is_wanted && living.is_some_and(|pod| !has(pod, update))),
            (&mut results.mislabelled, is_wanted && living.is_some_and(|pod| !pod.has_ended && !pod.has_name_label)),
            (&mut results.condemned, is_condemned),
            (&mut results.unavailable, is_condemned && !is_settled),
            (&mut results.surplus, is_condemned && living.is_some()),
        ] {
            _ = if belongs { ordinals.insert(ordinal) } else { ordinals.remove(&ordinal) };
        }
        if entry.pods.is_empty() {
            self.entries.remove(&ordinal);
        }
    }
}

/// The rosters of the StatefulSets that have had a sync.
#[derive(Clone, Default)]
pub struct OrdinalRosters(Map<Key, Roster>);

impl OrdinalRosters {
    /// The roster for this version of the StatefulSet, before its refresh.
    pub fn roster_for(&mut self, key: &Key, set: &StatefulSet, cache: &Cache) -> &mut Roster {
        let roster = self.0.entry(key.clone()).or_insert_with(|| Roster::of_cache(set, cache));
        if roster.set.meta.uid != set.meta.uid || roster.set.spec != set.spec {
            *roster = Roster::of_cache(set, cache);
        }
        roster
    }

    pub fn refreshed(
        &mut self,
        (key, set): (&Key, &StatefulSet),
        revisions: &Revisions,
        cache: &Cache,
        now: Time,
        recounts: &mut Recounts,
    ) -> &mut Roster {
        let roster = self.roster_for(key, set, cache);
        roster.refresh(revisions, now);
        recounts.compare(key, || {
            let mut new = Roster::of_cache(set, cache);
            new.refresh(revisions, now);
            (roster.results.clone(), new.results)
        });
        roster
    }

    pub fn forget(&mut self, set: &Key) {
        self.0.remove(set);
    }

    pub fn pod_changed(&mut self, change: &Change) {
        if self.0.is_empty() {
            return;
        }
        if let Some(old) = change.old.as_ref().map(|old| old.object.meta())
            && let Some(roster) = self.of_owner(old)
        {
            roster.remove(&change.key, old);
        }
        if let Some(new) = change.new.as_ref().and_then(|new| new.object.as_pod())
            && let Some(roster) = self.of_owner(&new.meta)
        {
            roster.add(new);
        }
    }

    /// A claim is named `TEMPLATE-SET-ORDINAL`, and both names may contain hyphens.
    pub fn claim_changed(&mut self, claim: &Key) {
        let Some((names, ordinal)) = claim.name().rsplit_once('-') else { return };
        for (at, _) in names.match_indices('-') {
            if let Some(roster) = self.0.get_mut(&Key::new(Kind::StatefulSet, claim.namespace(), &names[at + 1..])) {
                roster.unchecked.extend(ordinal.parse::<u64>());
            }
        }
    }

    fn of_owner(&mut self, pod: &Meta) -> Option<&mut Roster> {
        let (key, uid) = owner_of(pod, Kind::StatefulSet)?;
        self.0.get_mut(&key).filter(|roster| roster.set.meta.uid == *uid)
    }
}
