//! Gives each namespace the ConfigMap `kube-root-ca.crt`, and restores it if it is changed or
//! deleted (k/k `pkg/controller/certificates/rootcacertpublisher`).

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_objects::namespace::{ROOT_CA, ROOT_CA_STAND_IN};
use clustersim_objects::{Key, Kind, Meta, Object};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};
use serde_json::json;

use super::{Answers, Controller, Items, Requests, SyncResult};

const CONFIG_MAP: Kind = Kind::of_data("ConfigMap");

/// The items are the keys of the ConfigMaps.
#[derive(Clone)]
pub struct RootCaPublisher;

impl Controller for RootCaPublisher {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "root-ca-certificate-publisher-controller"
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Namespace, CONFIG_MAP]
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        if change.kind() == Kind::Namespace {
            items.add(Key::new(CONFIG_MAP, change.key.name(), ROOT_CA));
        } else if change.key.name() == ROOT_CA {
            items.add(change.key.clone());
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        if cache.find(Kind::Namespace, "", key.namespace()).is_none_or(|stored| stored.object.meta().is_deleting()) {
            return SyncResult::Done;
        }
        let (data, old) = (json!({ "ca.crt": ROOT_CA_STAND_IN }), cache.get(key));
        if old.is_some_and(|old| old.object.to_json()["data"] == data) {
            return SyncResult::Done;
        }
        let mut map = Object::from_json_as(CONFIG_MAP, json!({ "data": data })).expect("the ConfigMap is valid");
        *map.meta_mut() = old.map_or_else(|| Meta::named(key.namespace(), ROOT_CA), |old| old.object.meta().clone());
        let object = Arc::new(map);
        out.send(match old {
            None => Verb::Create { object },
            Some(old) => Verb::Update { object, part: Part::Main, revision: Some(old.revision) },
        });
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
        answers.last_in_namespace()
    }
}
