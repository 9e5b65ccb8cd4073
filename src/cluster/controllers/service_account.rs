//! Gives each namespace the ServiceAccount `default` (k/k `pkg/controller/serviceaccount`). It runs
//! only in clusters with outside clients, because no simulated component reads this account.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_objects::{Key, Kind, Meta, Object};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Reason, Verb};
use serde_json::json;

use super::{Answers, Controller, Items, Requests, SyncResult};

const DEFAULT: &str = "default";

/// The items are the keys of the accounts.
#[derive(Clone)]
pub struct ServiceAccountController;

impl Controller for ServiceAccountController {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "serviceaccount-controller"
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Namespace, Kind::SERVICE_ACCOUNT]
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        if change.kind() == Kind::Namespace {
            items.add(Key::new(Kind::SERVICE_ACCOUNT, change.key.name(), DEFAULT));
        } else if change.new.is_none() && change.key.name() == DEFAULT {
            items.add(change.key.clone());
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let namespace = cache.find(Kind::Namespace, "", key.namespace());
        if namespace.is_none_or(|stored| stored.object.meta().is_deleting()) || cache.get(key).is_some() {
            return SyncResult::Done;
        }
        let mut account = Object::from_json_as(key.kind(), json!({})).expect("an account needs no fields");
        *account.meta_mut() = Meta::named(key.namespace(), DEFAULT);
        out.send(Verb::Create { object: Arc::new(account) });
        SyncResult::Await(())
    }

    fn resume(
        &mut self,
        _: Time,
        _: &Key,
        (): (),
        answers: &Answers,
        _: &Cache,
        _: &mut Requests<Key>,
    ) -> SyncResult<()> {
        let is_settled = answers.all_ok_or(&[Reason::AlreadyExists, Reason::NamespaceTerminating, Reason::NotFound]);
        if is_settled { SyncResult::Done } else { SyncResult::Retry }
    }
}
