//! The admission plugin ResourceQuota (apiserver `pkg/admission/plugin/resourcequota`). Before a
//! new object is stored, the server adds it to the usage in the status of each quota that counts
//! it. The transaction compares the quota's revision, so several servers together never exceed a
//! quota.
//!
//! The server checks the objects of a namespace that arrive in the meantime together, with one
//! write per quota. If an object is not created after all, its share stays until the quota
//! controller computes the usage again. The only update that is charged is the resize of a pod.

use std::sync::Arc;

use clustersim_base::{Map, Name, Time};
use clustersim_objects::{Key, Kind, Object, ResourceQuota, Stored, resource_quota};
use clustersim_protocol::wire::api::Scope;
use clustersim_protocol::wire::etcd::{Answer, EtcdError, LeaseId, Op, OpAnswer, Operation, Response, Txn, Value};
use clustersim_protocol::wire::{ApiError, Outbox};

use super::ApiServer;
use super::admission::forbidden;
use super::changed_resources::is_resized_pod;
use super::server::Token;
use super::transaction::write_error;
use super::webhooks::outside::Stage;
use super::{watch_cache, write};

/// Number of repetitions after conflicts (`checkQuotas`).
const RETRIES: u32 = 3;

/// The state of the plugin.
#[derive(Clone, Default)]
pub(super) struct Quotas {
    /// By namespace. While one is in the map, its new objects wait in `waiting`.
    charges: Map<Name, Charge>,
    /// The newest versions of quotas that this server has written. The cache may be older.
    written: Map<Key, Stored>,
}

/// New objects whose usage is being written.
#[derive(Clone, Default)]
struct Charge {
    /// The writes that create the objects.
    writes: Vec<u64>,
    /// Writes that have arrived in the meantime.
    waiting: Vec<u64>,
    /// The new versions of the quotas that are being written.
    updates: Vec<Stored>,
    outstanding: usize,
    /// The live versions of quotas that had changed.
    changed: Vec<Stored>,
    error: Option<ApiError>,
    retries: u32,
}

impl ApiServer {
    /// Charges a new object to the quotas of its namespace, and then stores it. A dry run is only
    /// checked.
    pub(super) fn charge(&mut self, now: Time, number: u64, out: &mut Outbox) {
        if !self.outside.is_empty() && self.review_outside(now, number, Stage::Validation, out) {
            return;
        }
        let namespace = Name::new(self.writes[&number].key.namespace());
        if self.quotas_in(&namespace).is_empty() {
            return self.send_create(now, number, out);
        }
        self.begin_charge(now, number, namespace, out);
    }

    /// Charges the resize of a pod, once. Returns whether the write now waits for that.
    pub(super) fn charge_resize(
        &mut self,
        now: Time,
        number: u64,
        current: &Stored,
        new: &Arc<Object>,
        out: &mut Outbox,
    ) -> bool {
        if !is_resized_pod(&current.object, new) || self.writes[&number].resized.is_some() {
            return false;
        }
        let namespace = Name::new(current.key.namespace());
        if self.quotas_in(&namespace).is_empty() {
            return false;
        }
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        write.object = Some(new.clone());
        write.resized = Some(Box::new(current.clone()));
        self.begin_charge(now, number, namespace, out);
        true
    }

    /// Continues a write that the quotas have admitted.
    fn store_charged(&mut self, now: Time, number: u64, out: &mut Outbox) {
        match self.writes[&number].resized.clone() {
            Some(current) => self.mutate(now, number, *current, false, out),
            None => self.send_create(now, number, out),
        }
    }

    fn before_resize(&self, number: u64) -> Option<&Object> {
        Some(&self.writes[&number].resized.as_ref()?.object)
    }

    fn begin_charge(&mut self, now: Time, number: u64, namespace: Name, out: &mut Outbox) {
        if let Some(object) = self.writes[&number].object.clone().filter(|_| self.writes[&number].is_dry_run()) {
            let quotas = self.quotas_in(&namespace);
            let quotas: Vec<_> =
                quotas.iter().filter_map(|stored| stored.object.as_resource_quota().cloned()).collect();
            return match resource_quota::charge(&object, self.before_resize(number), &quotas, now) {
                Ok(_) => self.store_charged(now, number, out),
                Err(why) => self.refuse(number, forbidden(&object.key(), why), out),
            };
        }
        if let Some(charge) = self.quotas.charges.get_mut(&namespace) {
            return charge.waiting.push(number);
        }
        self.quotas.charges.insert(namespace.clone(), Charge { writes: vec![number], ..Charge::default() });
        let quotas = self.quotas_in(&namespace);
        self.check_quotas(now, &namespace, quotas, out);
    }

    /// The newest known versions of the quotas in a namespace.
    fn quotas_in(&self, namespace: &Name) -> Vec<Stored> {
        if namespace.is_empty() || !self.config.kinds.contains(&Kind::ResourceQuota) {
            return Vec::new();
        }
        let mut quotas = self.cache(Kind::ResourceQuota).list(Kind::ResourceQuota, &Scope::namespace(namespace));
        for quota in &mut quotas {
            if let Some(written) = self.quotas.written.get(&quota.key).filter(|it| it.revision > quota.revision) {
                *quota = written.clone();
            }
        }
        quotas
    }

    /// Checks the objects of the namespace's charge and writes the new usage. Objects that no quota
    /// counts are stored at once.
    fn check_quotas(&mut self, now: Time, namespace: &Name, quotas: Vec<Stored>, out: &mut Outbox) {
        let versions: Vec<ResourceQuota> =
            quotas.iter().filter_map(|stored| stored.object.as_resource_quota().cloned()).collect();
        let mut running = versions.clone();
        let writes = std::mem::take(&mut self.charge_of(namespace).writes);
        let mut charged = Vec::new();
        for number in writes {
            let Some(object) = self.writes.get(&number).and_then(|write| write.object.clone()) else { continue };
            match resource_quota::charge(&object, self.before_resize(number), &running, now) {
                Err(why) => self.refuse(number, forbidden(&object.key(), why), out),
                Ok(after) if after == running => self.store_charged(now, number, out),
                Ok(after) => {
                    running = after;
                    charged.push(number);
                }
            }
        }
        let Some(first) = charged.first() else { return self.end_charge(now, namespace, out) };
        let (cause, deadline) = (self.writes[first].cause, self.writes[first].deadline);
        let mut updates = Vec::new();
        for ((stored, old), new) in quotas.into_iter().zip(&versions).zip(running) {
            if *old == new {
                continue;
            }
            let object = Arc::new(new.into());
            let path = stored.key.path().clone();
            let op = Op::put(path.clone(), Value::object(Arc::clone(&object)), LeaseId::default());
            let txn = Txn::if_unchanged(path, stored.revision, op);
            let token = Token::Quota { write: *first, nth: updates.len() };
            out.because(cause);
            self.etcd.send(now, Operation::Txn(txn.into()), deadline, token, out);
            updates.push(Stored { object, cause, ..stored });
        }
        let charge = self.charge_of(namespace);
        (charge.outstanding, charge.updates, charge.writes) = (updates.len(), updates, charged);
    }

    fn charge_of(&mut self, namespace: &Name) -> &mut Charge {
        self.quotas.charges.get_mut(namespace).expect("the namespace is being charged")
    }

    /// A quota was written, or it had changed. `write` is the first write of the charge.
    pub(super) fn quota_answered(
        &mut self,
        now: Time,
        write: u64,
        nth: usize,
        result: Result<Response, EtcdError>,
        out: &mut Outbox,
    ) {
        let Some(namespace) = self.writes.get(&write).map(|write| Name::new(write.key.namespace())) else { return };
        let charge = self.quotas.charges.get_mut(&namespace).expect("the namespace is being charged");
        let mut update = charge.updates[nth].clone();
        charge.outstanding -= 1;
        match result {
            Ok(Response { revision, result: Ok(Answer::Txn { succeeded: true, .. }), .. }) => {
                update.revision = revision;
                self.quotas.written.insert(update.key.clone(), update);
            }
            Ok(Response { result: Ok(Answer::Txn { answers, .. }), .. }) => {
                charge.error = Some(write::modified(&update.key));
                // A quota that is gone no longer counts.
                if let Some(OpAnswer::Range(range)) = answers.first() {
                    charge.changed.extend(range.kvs.first().and_then(watch_cache::stored));
                }
            }
            Ok(other) => unreachable!("etcd answered a transaction with {other:?}"),
            Err(error) => (charge.error, charge.retries) = (Some(write_error(error)), RETRIES),
        }
        let charge = self.charge_of(&namespace);
        if charge.outstanding > 0 {
            return;
        }
        match charge.error.take() {
            None => {
                for number in std::mem::take(&mut charge.writes) {
                    self.store_charged(now, number, out);
                }
                self.end_charge(now, &namespace, out);
            }
            Some(error) if charge.retries >= RETRIES => {
                for number in std::mem::take(&mut charge.writes) {
                    self.refuse(number, error.clone(), out);
                }
                self.end_charge(now, &namespace, out);
            }
            Some(_) => {
                charge.retries += 1;
                let changed = std::mem::take(&mut charge.changed);
                self.check_quotas(now, &namespace, changed, out);
            }
        }
    }

    /// Starts a charge for the objects that have arrived in the meantime, if there are any.
    fn end_charge(&mut self, now: Time, namespace: &Name, out: &mut Outbox) {
        let writes = std::mem::take(&mut self.charge_of(namespace).waiting);
        if writes.is_empty() {
            self.quotas.charges.remove(namespace);
            return;
        }
        *self.charge_of(namespace) = Charge { writes, ..Charge::default() };
        let quotas = self.quotas_in(namespace);
        self.check_quotas(now, namespace, quotas, out);
    }
}
