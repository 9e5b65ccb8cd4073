//! A restore of etcd changes objects without a write. The observer records it as the writes that
//! lead from the truth to the snapshot.

use clustersim_base::words::{count, listed, some_of};
use clustersim_base::{Cause, Order, SortedMap, Time};
use clustersim_objects::{Key, Kind, Object, Stored};
use clustersim_protocol::wire::etcd::StoreSnapshot;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::{Decision, Detail};
use clustersim_protocol::wire::{Address, Outbox};

use super::facts::Commit;
use super::{Observer, stored};
use crate::engine::record::recorder::Recorder;

/// An object that the snapshot has in another version, or not at all.
struct Undone {
    key: Key,
    newest: Option<Stored>,
    restored: Option<Stored>,
}

impl Observer {
    pub fn restore(
        &mut self,
        at: Time,
        cause: Cause,
        snapshot: &StoreSnapshot,
        recorder: &mut Recorder,
        out: &mut Outbox,
    ) {
        let all = self.undone_by(snapshot);
        self.revision = snapshot.revision;
        self.touched.clear();
        if all.is_empty() {
            return;
        }
        let fact = Fact::new(Subject::Actor(Address::Etcdctl), What::Decided { text: describe(&all).into() });
        let id = out.next_fact_id();
        recorder.record(at, id, cause, fact.with(Detail::Decision(Decision::Restored)));

        let cause = Cause::fact(id);
        let mut touched = Vec::new();
        for undone in all {
            let revision = undone.restored.as_ref().map_or(snapshot.revision, |stored| stored.revision);
            let commit = Commit { at, revision, cause };
            if undone.is_replaced() {
                self.change_and_touch(commit, &undone.key, None, &mut touched, recorder, out);
            }
            self.change_and_touch(commit, &undone.key, undone.restored, &mut touched, recorder, out);
        }
        // The components see that objects are gone when they list at this revision.
        recorder.resolve_revision_to(snapshot.revision, id);
        self.retally_touched(at, cause, touched, recorder, out);
    }

    /// The differences, in an order in which each pod finds its owners.
    fn undone_by(&self, snapshot: &StoreSnapshot) -> Vec<Undone> {
        let mut restored = SortedMap::new();
        for pair in &snapshot.kvs {
            if let Some(key) = Key::from_path(&pair.key).filter(|key| self.follows(key.kind())) {
                restored.extend(stored(&key, pair).map(|stored| (key, stored)));
            }
        }
        let mut all = Vec::new();
        for (key, newest) in self.objects() {
            let restored = restored.remove(key);
            if restored.as_ref().is_none_or(|restored| restored.object != newest.object) {
                all.push(Undone { key: key.clone(), newest: Some(newest.clone()), restored });
            }
        }
        all.extend(restored.into_iter().map(|(key, stored)| Undone { key, newest: None, restored: Some(stored) }));
        all.order_by_key(|undone| match (undone.key.kind() == Kind::Pod, undone.restored.is_some()) {
            (false, true) => 0,
            (true, false) => 1,
            (true, true) => 2,
            (false, false) => 3,
        });
        all
    }
}

impl Undone {
    fn versions(&self) -> Option<(&Object, &Object)> {
        Some((&self.newest.as_ref()?.object, &self.restored.as_ref()?.object))
    }

    /// Whether no update can lead to the restored version.
    fn is_replaced(&self) -> bool {
        let Some((newest, restored)) = self.versions() else { return false };
        let is_earlier_in_life = newest.as_pod().zip(restored.as_pod()).is_some_and(|(newest, restored)| {
            newest.node != restored.node || newest.status.phase.is_terminal() != restored.status.phase.is_terminal()
        });
        newest.meta().uid != restored.meta().uid
            || newest.meta().is_deleting() != restored.meta().is_deleting()
            || is_earlier_in_life
    }

    fn undoes_rollout(&self) -> bool {
        self.key.kind().has_rollouts()
            && self.versions().is_some_and(|(newest, restored)| newest.pod_spec() != restored.pod_spec())
    }
}

/// `the restore removes 3 pods and 1 other object; it undoes the rollout of Deployment shop/web`
fn describe(all: &[Undone]) -> String {
    let mut parts = Vec::new();
    for (verb, versions) in [("removes", (true, false)), ("brings back", (false, true)), ("resets", (true, true))] {
        let own = Vec::from_iter(all.iter().filter(|it| (it.newest.is_some(), it.restored.is_some()) == versions));
        let pods = own.iter().filter(|undone| undone.key.kind() == Kind::Pod).count();
        let mut amounts = Vec::new();
        if pods > 0 {
            amounts.push(count(pods, "pod"));
        }
        if pods < own.len() {
            amounts.push(count(own.len() - pods, if pods > 0 { "other object" } else { "object" }));
        }
        if !own.is_empty() {
            parts.push(format!("{verb} {}", listed(&amounts)));
        }
    }
    let rollouts = some_of(all.iter().filter(|undone| undone.undoes_rollout()).map(|undone| undone.key.to_string()));
    if !rollouts.is_empty() {
        parts.push(format!("undoes the rollout of {rollouts}"));
    }
    format!("the restore {}", parts.join("; it "))
}
