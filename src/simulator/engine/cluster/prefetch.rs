//! Loads the places of a key into the processor's cache when a write of it sets out.
//!
//! The members, the API servers, the observer and the informers each look up a written key in an
//! index of their own. In a large cluster, each would wait for memory twice. Together, they wait
//! twice in all. Results don't depend on this.

use clustersim_base::slot_index::{Part, key_hash};
use clustersim_objects::Kind;
use clustersim_protocol::wire::Message;
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::etcd::{KeyRange, Op, Operation};

use super::Cluster;

/// With fewer objects, the indexes stay in the cache anyway.
const MANY_OBJECTS: usize = 4096;

impl Cluster {
    #[inline]
    pub(super) fn prefetch_for(&self, message: &Message) {
        if let Message::ApiRequest(request) = message
            && let Verb::Patch { key, .. } | Verb::Delete { key, .. } | Verb::Bind { pod: key, .. } = &request.verb
        {
            self.prefetch_key(key.path(), &[Part::Entry]);
        } else if let Message::EtcdRequest(request) = message
            && let Operation::Txn(txn) = &request.operation
            && let [Op::Put { key, .. } | Op::Delete { keys: KeyRange::One(key), .. }] = &*txn.then
        {
            self.prefetch_key(key, &[Part::Entry, Part::Slot]);
        }
    }

    fn prefetch_key(&self, key: &str, parts: &[Part]) {
        if self.observer.truth().slots().len() < MANY_OBJECTS {
            return;
        }
        let Some((kind, _)) = Kind::of_key(key) else { return };
        let hash = key_hash(key);
        for &part in parts {
            for member in self.etcd.iter().flatten() {
                member.store().inspect(|store| store.prefetch(hash, part));
            }
            for server in self.servers.iter().flatten() {
                server.slots(kind).inspect(|slots| slots.prefetch(hash, part));
            }
            for manager in self.managers.iter().flatten() {
                manager.cache().inspect(|cache| cache.slots().prefetch(hash, part));
            }
            for scheduler in self.schedulers.iter().flatten() {
                scheduler.cache().slots().prefetch(hash, part);
            }
            self.observer.truth().slots().prefetch(hash, part);
        }
    }
}
