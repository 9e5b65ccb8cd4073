//! The quota controller (k/k `pkg/controller/resourcequota`). It copies the limits of each
//! ResourceQuota to its status and computes what the namespace uses.
//!
//! Admission adds new objects to that usage. This controller computes it anew when a counted object
//! goes, when a pod ends or has been resized, when the limits change, and every 5 minutes.

use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::resource_quota::{ResourceQuotaStatus, is_charged, tracks};
use clustersim_objects::{Key, Kind, Object, ResourceQuota, ServedKinds, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};

use super::{Controller, Items, Requests, SyncResult, WorkItem};

/// Time between two computations of all quotas (`ResourceQuotaSyncPeriod`).
const PERIOD: Duration = Duration::from_secs(300);

#[derive(Clone)]
pub struct ResourceQuotaController {
    workers: usize,
    /// ResourceQuotas and all kinds that a quota can count.
    kinds: Vec<Kind>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Item {
    /// Queues all quotas.
    All,
    Quota(Key),
}

impl WorkItem for Item {
    fn object(&self) -> Option<&Key> {
        match self {
            Item::Quota(key) => Some(key),
            Item::All => None,
        }
    }
}

impl ResourceQuotaController {
    /// `kinds` are the kinds that the API server serves.
    pub fn new(workers: usize, kinds: &ServedKinds) -> ResourceQuotaController {
        let others = kinds.iter().copied().filter(|kind| kind.namespaced() && *kind != Kind::ResourceQuota);
        ResourceQuotaController { workers, kinds: std::iter::once(Kind::ResourceQuota).chain(others).collect() }
    }

    /// The status of a quota with the present objects of its namespace.
    fn status(&self, quota: &ResourceQuota, cache: &Cache, now: Time) -> ResourceQuotaStatus {
        let hard = &quota.spec.hard;
        let counted = self.kinds.iter().filter(|kind| hard.keys().any(|limit| tracks(**kind, limit)));
        let objects = counted.flat_map(|kind| cache.list_in(*kind, &quota.meta.namespace));
        let used = quota.total(objects.map(|(_, stored)| &*stored.object), now);
        ResourceQuotaStatus { hard: hard.clone(), used }
    }
}

/// Whether the change of an object can lower the usage of a quota.
fn frees(change: &Change, now: Time) -> bool {
    match (change.old.as_ref().map(|old| &*old.object), change.new.as_ref().map(|new| &*new.object)) {
        (_, None) => true,
        (Some(Object::Pod(old)), Some(Object::Pod(new))) => {
            (is_charged(old, now) && !is_charged(new, now)) || new.was_resized_since(old)
        }
        (Some(Object::Service(old)), Some(Object::Service(new))) => old.spec.kind != new.spec.kind,
        (Some(Object::PersistentVolumeClaim(old)), Some(Object::PersistentVolumeClaim(new))) => {
            old.spec.resources != new.spec.resources
        }
        _ => false,
    }
}

impl Controller for ResourceQuotaController {
    type Item = Item;
    type Progress = ();

    fn name(&self) -> &'static str {
        "resourcequota-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &[Kind] {
        &self.kinds
    }

    fn start(&mut self, _now: Time, _cache: &Cache, items: &mut Items<Item>) {
        items.add(Item::All);
    }

    fn items_for(&mut self, now: Time, change: &Change, cache: &Cache, items: &mut Items<Item>) {
        let hard = |stored: &Stored| stored.object.as_resource_quota().map(|quota| quota.spec.hard.clone());
        if let Some(new) = change.new.as_ref().filter(|_| change.kind() == Kind::ResourceQuota) {
            if change.old.as_ref().is_none_or(|old| hard(old) != hard(new)) {
                items.add(Item::Quota(change.key.clone()));
            }
            return;
        }
        if !frees(change, now) {
            return;
        }
        for (key, stored) in cache.list_in(Kind::ResourceQuota, change.key.namespace()) {
            let quota = stored.object.as_resource_quota().expect("the list contains only this kind");
            if quota.status.hard.keys().any(|limit| tracks(change.kind(), limit)) {
                items.add(Item::Quota(key.clone()));
            }
        }
    }

    /// [`Item::All`] finds them.
    fn may_leave(&self, _now: Time, _item: &Item, _cache: &Cache) -> bool {
        true
    }

    fn reconcile(&mut self, now: Time, item: &Item, cache: &Cache, out: &mut Requests<Item>) -> SyncResult<()> {
        let key = match item {
            Item::Quota(key) => key,
            Item::All => {
                for (key, stored) in cache.list(Kind::ResourceQuota) {
                    out.items.add_because(Item::Quota(key.clone()), Duration::ZERO, stored.because());
                }
                out.repeat(Item::All, PERIOD, out.items.due.is_empty());
                return SyncResult::Done;
            }
        };
        let Some(stored) = cache.get(key) else { return SyncResult::Done };
        let quota = stored.object.as_resource_quota().expect("the key is that of a ResourceQuota");
        let status = self.status(quota, cache, now);
        if status == quota.status {
            return SyncResult::Done;
        }
        let object = Arc::new(ResourceQuota { status, ..quota.clone() }.into());
        out.send(Verb::Update { object, part: Part::Status, revision: Some(stored.revision) });
        SyncResult::Await(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::adapter::Adapter;
    use crate::testing::World;

    #[test]
    fn the_usage_follows_the_objects_of_the_namespace() {
        let kinds = ServedKinds::with([Kind::ResourceQuota]);
        let mut world = World::new(vec![Adapter::boxed(ResourceQuotaController::new(5, &kinds))]);
        let quota = json!({"metadata": {"name": "compute", "namespace": "shop"}, "spec": {
            "hard": {"pods": "3", "requests.cpu": "2", "count/deployments.apps": "1"}}});
        let quota = world.create(Object::from_json_as(Kind::ResourceQuota, quota).unwrap()).unwrap().key;
        let pod = |name: &str, namespace: &str| {
            let container = json!({"name": "main", "resources": {"requests": {"cpu": "500m"}}});
            let pod = json!({"metadata": {"name": name, "namespace": namespace}, "spec": {"containers": [container]}});
            Object::from_json_as(Kind::Pod, pod).unwrap()
        };
        let first = world.create(pod("a", "shop")).unwrap().key;
        let second = world.create(pod("b", "shop")).unwrap().key;
        world.create(pod("c", "other")).unwrap();
        let used =
            |world: &World| json!(world.cache.get(&quota).unwrap().object.as_resource_quota().unwrap().status.used);
        world.run_until_idle();
        assert_eq!(used(&world), json!({"pods": "2", "requests.cpu": "1", "count/deployments.apps": "0"}));
        world.change_pod(&first, |pod| pod.status.phase = clustersim_objects::Phase::Succeeded);
        world.run_until_idle();
        assert_eq!(used(&world), json!({"pods": "1", "requests.cpu": "500m", "count/deployments.apps": "0"}));
        world.store(&second, None);
        world.run_until_idle();
        assert_eq!(used(&world), json!({"pods": "0", "requests.cpu": "0", "count/deployments.apps": "0"}));
        // Whatever was missed is corrected after 5 min.
        world.change(&quota, |object| {
            let Object::ResourceQuota(quota) = object else { panic!("a quota") };
            quota.status.used.insert("pods".into(), clustersim_objects::Quantity::from_units(7));
        });
        world.run_for(Duration::from_secs(299));
        assert_eq!(used(&world)["pods"], "7");
        world.run_for(Duration::from_secs(2));
        assert_eq!(used(&world)["pods"], "0");
    }
}
