//! Starts and stops serving the kinds of definitions, as the cache of definitions changes.

use clustersim_base::{Duration, SortedMap, SortedSet, Time};
use clustersim_objects::{Definition, Edition, Key, Kind, Stored};
use clustersim_protocol::wire::Outbox;

use crate::ApiServer;

/// The time within which a cache has an object that was created. A new watch of etcd catches up
/// only every 100 ms.
const CACHE_LAG: Duration = Duration::from_millis(200);

/// The state that an API server keeps about the definitions.
#[derive(Clone)]
pub(crate) struct Definitions {
    /// The versions that the catalog and the watch caches reflect, with their kinds.
    pub(super) known: SortedMap<Key, (Stored, Option<Kind>)>,
    /// The groups that `upkeep` has to look at.
    pub(super) unsettled: SortedSet<String>,
    /// When it does so next.
    pub(super) due: Time,
    /// For each definition that is being deleted, from when an empty cache shows that its objects
    /// are gone.
    pub(super) trusted_from: SortedMap<Key, Time>,
}

impl Default for Definitions {
    fn default() -> Definitions {
        Definitions {
            known: SortedMap::new(),
            unsettled: SortedSet::new(),
            due: Time::NEVER,
            trusted_from: SortedMap::new(),
        }
    }
}

impl Definitions {
    /// The kinds of all definitions. A cache starts before its definition is established, so that
    /// it is filled when the first request comes.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = Kind> {
        self.known.values().filter_map(|(_, kind)| *kind)
    }
}

pub(super) fn definition_in(stored: &Stored) -> Definition<'_> {
    Definition::of(&stored.object).expect("the cache of definitions has only definitions")
}

impl ApiServer {
    /// Reacts to a change of the cache of this kind.
    pub(crate) fn follow_definitions(&mut self, now: Time, kind: Kind, out: &mut Outbox) {
        if !self.config.kinds.is_open() {
            return;
        }
        if kind.is_custom() {
            return self.objects_changed(now, kind);
        }
        if kind != Kind::DEFINITION {
            return;
        }
        let (cache, known) = (self.cache(kind), &self.definitions.known);
        let is_new = |new: &&Stored| known.get(&new.key).is_none_or(|(old, _)| old.revision != new.revision);
        let gone = known.keys().filter(|key| cache.get(key).is_none()).map(|key| (key.clone(), None));
        let new = cache.objects().filter(is_new).map(|new| (new.key.clone(), Some(new.clone())));
        for (key, new) in gone.chain(new).collect::<Vec<_>>() {
            self.redefine(now, key, new, out);
        }
    }

    fn redefine(&mut self, now: Time, key: Key, new: Option<Stored>, out: &mut Outbox) {
        let (old, old_kind) = self.definitions.known.remove(&key).unzip();
        let (old_kind, new_kind) = (old_kind.flatten(), new.as_ref().and_then(|new| definition_in(new).kind()));
        self.catalog.redefine(old.as_ref().map(|old| &*old.object), new.as_ref().map(|new| &*new.object));
        let trusted_from = self.definitions.trusted_from.remove(&key).unwrap_or(now + CACHE_LAG);
        if new.as_ref().is_some_and(|new| new.object.meta().is_deleting())
            && self.config.kinds.is_open_since(Edition::Second)
        {
            self.definitions.trusted_from.insert(key.clone(), trusted_from);
        }
        for version in old.iter().chain(&new) {
            self.plan_upkeep(now, definition_in(version));
        }
        // As upstream, watches end when the spec changes. Their clients then get the new form.
        let [old_spec, new_spec] = [&old, &new].map(|it| it.as_ref().map(|stored| definition_in(stored).spec));
        if let Some(kind) = old_kind.filter(|_| old_spec != new_spec) {
            self.end_watches(kind, out);
        }
        if old_kind != new_kind {
            if let Some(kind) = old_kind.filter(|kind| !self.config.kinds.contains(kind)) {
                self.stop_cache(kind, out);
            }
            new_kind.into_iter().for_each(|kind| self.start_cache(now, kind, out));
        }
        self.definitions.known.extend(new.map(|new| (key, (new, new_kind))));
    }
}
