//! During a rolling update, the ReplicaSets of a Deployment must not have more than `replicas +
//! maxSurge` replicas together, and scaling one down must leave `replicas - maxUnavailable` pods
//! available.
//!
//! The Deployment controller may see old versions of the other ReplicaSets. They therefore count
//! with the value that is best for the controller among those of the last [`VISIBLE`]. One that was
//! created in that time doesn't count until it is in the controller's cache.

use std::collections::VecDeque;

use clustersim_base::{Map, SortedSet, Time};
use clustersim_objects::workload::StrategyKind;
use clustersim_objects::{Deployment, IntOrPercent, Key, Kind, Object, ObjectsByKey, ReplicaSet, Uid};
use clustersim_protocol::wire::api::{Part, Verb};

use super::{Sent, VISIBLE, name};
use crate::engine::checks::{Breach, breach};

/// The annotation with the size of the Deployment for which a ReplicaSet was scaled.
const DESIRED: &str = "deployment.kubernetes.io/desired-replicas";

/// Recent sizes of ReplicaSets and limits of Deployments, by UID.
#[derive(Clone, Default)]
pub(super) struct Rollouts {
    sizes: Map<Uid, Recent<Size>>,
    limits: Map<Uid, Recent<Limits>>,
    /// The ReplicaSets of each Deployment, by its UID. `None` until a request scales one.
    sets: Option<Map<Uid, SortedSet<Key>>>,
}

/// The replicas of a ReplicaSet, and how many of them are available.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Size {
    wanted: u64,
    available: u64,
}

/// The limits of a rolling update.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Limits {
    wanted: u64,
    /// The most replicas that all ReplicaSets may have together.
    most: u64,
    /// The fewest pods that must be available.
    least: u64,
}

/// The values of the last [`VISIBLE`], each with its beginning.
#[derive(Clone)]
struct Recent<T>(VecDeque<(Time, T)>);

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent(VecDeque::new())
    }
}

impl<T: Copy + PartialEq> Recent<T> {
    fn set(&mut self, now: Time, value: T) {
        if self.0.back().is_none_or(|(_, last)| *last != value) {
            self.0.push_back((now, value));
        }
        while self.0.get(1).is_some_and(|(since, _)| *since + VISIBLE < now) {
            self.0.pop_front();
        }
    }

    /// Whether even the first value is recent.
    fn is_new(&self, now: Time) -> bool {
        self.0.front().is_some_and(|(since, _)| now <= *since + VISIBLE)
    }

    fn values(&self, now: Time) -> impl Iterator<Item = T> {
        let ended = move |index: usize| self.0.get(index + 1).is_some_and(|(next, _)| *next + VISIBLE < now);
        self.0.iter().enumerate().filter(move |(index, _)| !ended(*index)).map(|(_, (_, value))| *value)
    }
}

impl Rollouts {
    pub fn changed(&mut self, now: Time, old: Option<&Object>, new: Option<&Object>) {
        if let Some(sets) = &mut self.sets {
            for (version, present) in [(old, false), (new, true)] {
                if let Some(set) = version.and_then(Object::as_replica_set) {
                    index(sets, set, present);
                }
            }
        }
        for (version, since) in [(old, Time::ZERO), (new, now)] {
            if let Some(set) = version.and_then(Object::as_replica_set) {
                let recent = self.sizes.entry(set.meta.uid.clone()).or_default();
                // The old version is only new to this check if it existed when the run began.
                if since == now || recent.0.is_empty() {
                    recent.set(since, size(set));
                }
            } else if let Some(deployment) = version.and_then(Object::as_deployment) {
                let recent = self.limits.entry(deployment.meta.uid.clone()).or_default();
                if since == now || recent.0.is_empty() {
                    recent.set(since, limits(deployment));
                }
            }
        }
        if let (Some(gone), None) = (old, new) {
            self.sizes.remove(&gone.meta().uid);
            self.limits.remove(&gone.meta().uid);
        }
    }

    /// Checks a request that creates or scales a ReplicaSet.
    pub fn scaled(&mut self, sent: &Sent) -> Option<Breach> {
        let (object, old) = match &sent.request.verb {
            // The API server refuses to create an object that exists.
            Verb::Create { object } if sent.truth.get(&object.key()).is_some() => return None,
            Verb::Create { object } => (object, None),
            // An update that is based on an old version is refused.
            Verb::Update { object, part: Part::Main, revision } if object.as_replica_set().is_some() => {
                let old = sent.truth.get(&object.key()).filter(|old| *revision == Some(old.revision))?;
                (object, Some(old.object.as_replica_set()?))
            }
            _ => return None,
        };
        let new = object.as_replica_set()?;
        let owner = sent.owner(new.meta.controller()?, &new.meta.namespace)?;
        let deployment = owner.object.as_deployment()?;
        let (to, from) = (size(new).wanted, old.map_or(0, |old| size(old).wanted));
        self.sets.get_or_insert_with(|| all_sets(sent.truth));
        match to.cmp(&from) {
            std::cmp::Ordering::Equal => None,
            std::cmp::Ordering::Greater => self.too_many(sent, deployment, new, to),
            std::cmp::Ordering::Less => self.too_few(sent, deployment, old?, to),
        }
    }

    fn too_many(&self, sent: &Sent, deployment: &Deployment, set: &ReplicaSet, to: u64) -> Option<Breach> {
        let known = self.others(sent, deployment, set).filter(|other| !self.is_unseen(sent, other));
        let others: u64 = known.filter_map(|other| self.recent_sizes(sent.now, other).map(|it| it.wanted).min()).sum();
        let most = self.recent_limits(sent.now, deployment).map(|limits| limits.most).max()?;
        (to + others > most).then(|| {
            breach!(
                "{} scales ReplicaSet {} to {to}, although Deployment {} may have at most {most} replicas and its \
                 other ReplicaSets have {others}",
                sent.from,
                name(&set.meta),
                name(&deployment.meta)
            )
        })
    }

    fn too_few(&self, sent: &Sent, deployment: &Deployment, old: &ReplicaSet, to: u64) -> Option<Breach> {
        let limits = limits(deployment);
        let is_steady = self.recent_limits(sent.now, deployment).all(|recent| recent == limits);
        let desired = old.meta.annotation(DESIRED).and_then(|desired| desired.parse().ok());
        // When a Deployment is scaled, its ReplicaSets are scaled by their sizes alone.
        if deployment.spec.paused || !is_steady || desired != Some(limits.wanted) {
            return None;
        }
        let most_available = |other| self.recent_sizes(sent.now, other).map(|it| it.available.min(it.wanted)).max();
        let others: u64 = self.others(sent, deployment, old).filter_map(most_available).sum();
        let available = old.status.available_replicas;
        let (before, after) = (others + available.min(size(old).wanted), others + available.min(to));
        (after < limits.least && before >= limits.least).then(|| {
            breach!(
                "{} scales ReplicaSet {} down to {to}, which leaves {after} pods of Deployment {} available, but it \
                 needs {}",
                sent.from,
                name(&old.meta),
                name(&deployment.meta),
                limits.least
            )
        })
    }

    /// The Deployment's ReplicaSets, without `set`.
    fn others<'a>(
        &'a self,
        sent: &'a Sent,
        deployment: &Deployment,
        set: &'a ReplicaSet,
    ) -> impl Iterator<Item = &'a ReplicaSet> + use<'a> {
        let keys = self.sets.as_ref().and_then(|sets| sets.get(&deployment.meta.uid)).into_iter().flatten();
        keys.filter_map(|key| sent.truth.get(key)?.object.as_replica_set())
            .filter(|other| other.meta.uid != set.meta.uid)
    }

    /// Whether a new ReplicaSet has not reached the controller's cache. Unlike those of pods, the
    /// controller of Deployments does not wait to see what it has created.
    fn is_unseen(&self, sent: &Sent, set: &ReplicaSet) -> bool {
        let is_new = self.sizes.get(&set.meta.uid).is_some_and(|recent| recent.is_new(sent.now));
        is_new && sent.cache.is_some_and(|cache| cache.get(&key_of(set)).is_none())
    }

    fn recent_sizes(&self, now: Time, set: &ReplicaSet) -> impl Iterator<Item = Size> {
        let recent = self.sizes.get(&set.meta.uid).map(|recent| recent.values(now));
        recent.into_iter().flatten().chain([size(set)])
    }

    fn recent_limits(&self, now: Time, deployment: &Deployment) -> impl Iterator<Item = Limits> {
        let recent = self.limits.get(&deployment.meta.uid).map(|recent| recent.values(now));
        recent.into_iter().flatten().chain([limits(deployment)])
    }
}

/// All ReplicaSets by the UIDs of their Deployments.
fn all_sets(truth: &ObjectsByKey) -> Map<Uid, SortedSet<Key>> {
    let mut sets = Map::default();
    let of_kind = truth.select(|stored| stored.key.kind() == Kind::ReplicaSet);
    for set in of_kind.iter().filter_map(|stored| stored.object.as_replica_set()) {
        index(&mut sets, set, true);
    }
    sets
}

fn index(sets: &mut Map<Uid, SortedSet<Key>>, set: &ReplicaSet, present: bool) {
    let Some(owner) = set.meta.controller() else { return };
    let key = key_of(set);
    let keys = sets.entry(owner.uid.clone()).or_default();
    if present {
        keys.insert(key);
    } else {
        keys.remove(&key);
    }
}

fn key_of(set: &ReplicaSet) -> Key {
    Key::new(Kind::ReplicaSet, &set.meta.namespace, &set.meta.name)
}

fn size(set: &ReplicaSet) -> Size {
    Size { wanted: set.spec.replicas.unwrap_or(1), available: set.status.available_replicas }
}

fn limits(deployment: &Deployment) -> Limits {
    let wanted = deployment.spec.replicas.unwrap_or(1);
    if deployment.spec.strategy.kind == StrategyKind::Recreate {
        return Limits { wanted, most: wanted, least: 0 };
    }
    let quarter = IntOrPercent::String("25%".into());
    let rolling = deployment.spec.strategy.rolling_update.as_ref();
    let of = |amount: Option<&IntOrPercent>, up| amount.unwrap_or(&quarter).of(wanted, up).unwrap_or(0);
    let surge = of(rolling.and_then(|rolling| rolling.max_surge.as_ref()), true);
    let unavailable = of(rolling.and_then(|rolling| rolling.max_unavailable.as_ref()), false);
    // One of them must be possible, or the update could not begin.
    let unavailable = if surge == 0 { unavailable.max(1) } else { unavailable };
    Limits { wanted, most: wanted + surge, least: wanted.saturating_sub(unavailable) }
}
