//! Gives each Service of the type `LoadBalancer` an outside address, as the controller of a cloud
//! does (cloud-provider `controllers/service`). It runs only in clusters with outside clients,
//! which wait for this address.

use std::net::Ipv4Addr;
use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind, Service};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{Part, Verb};
use serde_json::json;

use super::{Controller, Items, Requests, SyncResult};

/// Time that the cloud takes to set up a load balancer. A round figure.
const SETUP_TIME: Duration = Duration::from_secs(3);

/// The items are the keys of the Services.
#[derive(Clone)]
pub struct LoadBalancerController;

/// The address that a Service still has to get. It is in 198.18.0.0/16, which is reserved for tests
/// (RFC 2544), and ends like the cluster IP. A Service with a class belongs to another controller.
fn missing_address(service: &Service) -> Option<Ipv4Addr> {
    let has_address = service.status.get("loadBalancer").is_some_and(|status| !status["ingress"][0].is_null());
    if service.spec.kind != "LoadBalancer" || has_address || service.spec.rest.get("loadBalancerClass").is_some() {
        return None;
    }
    let [_, _, third, fourth] = service.spec.cluster_ip.parse::<Ipv4Addr>().ok()?.octets();
    Some(Ipv4Addr::new(198, 18, third, fourth))
}

impl Controller for LoadBalancerController {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "service-lb-controller"
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Service]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        if cache.service(&change.key).and_then(missing_address).is_some() {
            items.add_after(change.key.clone(), SETUP_TIME);
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let Some((stored, service)) = cache.get(key).zip(cache.service(key)) else { return SyncResult::Done };
        let Some(address) = missing_address(service) else { return SyncResult::Done };
        let mut new = service.clone();
        new.status.insert("loadBalancer", json!({"ingress": [{"ip": address.to_string(), "ipMode": "VIP"}]}));
        out.send(Verb::Update { object: Arc::new(new.into()), part: Part::Status, revision: Some(stored.revision) });
        SyncResult::Await(())
    }
}
