//! Endpoints, the older form of EndpointSlices (k/k `pkg/controller/{endpoint,
//! endpointslicemirroring}`). A Service with a selector gets them from its pods. Those that a
//! client writes for a Service without one are mirrored into slices.
//!
//! Only outside clients read Endpoints. Not modelled: IPv6, and the limit of 1,000 addresses.

use std::sync::Arc;

use clustersim_base::{Order, SortedMap, SortedSet, Time, stable_hash};
use clustersim_objects::print::look::Look;
use clustersim_objects::service::{SERVICE_NAME_LABEL, ServicePort, selects};
use clustersim_objects::{Key, Kind, Meta, Object, OwnerReference, Pod, SelectorIndex, Service, Stored};
use clustersim_protocol::client::{Cache, Change};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Verb};
use serde_json::{Value, json};

use super::{Answers, Controller, Items, Requests, SyncResult};

const ENDPOINTS: Kind = Kind::of_data("Endpoints");
const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";
const MIRRORING: &str = "endpointslicemirroring-controller.k8s.io";

/// The items are the keys of the Services.
#[derive(Clone, Default)]
pub struct EndpointsController {
    by_selector: SelectorIndex<Key>,
    /// The Services that were deleted since their last sync.
    deleted: SortedSet<Key>,
}

fn service_key(other: &Key) -> Key {
    Key::new(Kind::Service, other.namespace(), other.name())
}

fn has_pods(service: &Service) -> bool {
    !service.spec.selector.is_empty() && service.spec.kind != "ExternalName"
}

/// Creates an object, or gives the existing one its content and its labels.
fn write(mut wanted: Object, old: Option<&Stored>, out: &mut Requests<Key>) {
    let Some(old) = old else {
        out.send(Verb::Create { object: Arc::new(wanted) });
        return;
    };
    *wanted.meta_mut() = Meta { labels: wanted.meta().labels.clone(), ..old.object.meta().clone() };
    if wanted != *old.object {
        out.send(Verb::Update { object: Arc::new(wanted), part: Part::Main, revision: Some(old.revision) });
    }
}

fn delete(key: &Key, out: &mut Requests<Key>) {
    out.send(Verb::Delete { key: key.clone(), options: DeleteOptions::default() });
}

fn result(out: &Requests<Key>) -> SyncResult<()> {
    if out.sent() == 0 { SyncResult::Done } else { SyncResult::Await(()) }
}

/// Pods with the same port numbers share a subset.
fn subsets(service: &Service, mut pods: Vec<&Pod>) -> Vec<Value> {
    let (spec, mut subsets) = (&service.spec, SortedMap::<String, Value>::new());
    pods.retain(|pod| !pod.status.phase.is_terminal() && (!pod.meta.is_deleting() || spec.publish_not_ready_addresses));
    pods.order_by_key(|pod| pod.status.pod_ip.map(|ip| ip.to_string()));
    for (pod, ip) in pods.into_iter().filter_map(|pod| Some((pod, pod.status.pod_ip?))) {
        let port = |port: &ServicePort| {
            let number =
                port.target_port.as_ref().map_or(Some(port.port), |it| pod.spec.target_port(it, &port.protocol));
            let mut written = json!({ "port": number?, "protocol": port.protocol });
            let name = (!port.name.is_empty()).then(|| ("name", json!(port.name)));
            let application = port.rest.get("appProtocol").map(|protocol| ("appProtocol", protocol.clone()));
            name.into_iter().chain(application).for_each(|(field, value)| written[field] = value);
            Some(written)
        };
        let ports: Vec<Value> = spec.ports.iter().filter_map(port).collect();
        if ports.is_empty() && !spec.ports.is_empty() {
            continue;
        }
        let Meta { name, namespace, uid, .. } = &pod.meta;
        let target = json!({ "kind": "Pod", "name": name, "namespace": namespace, "uid": uid });
        let mut address = json!({ "ip": ip, "nodeName": pod.node, "targetRef": target });
        if pod.spec.rest.get("subdomain").is_some_and(|domain| *domain == *service.meta.name) {
            pod.spec.rest.get("hostname").into_iter().for_each(|name| address["hostname"] = name.clone());
        }
        let subset = if ports.is_empty() { json!({}) } else { json!({ "ports": ports }) };
        let subset = subsets.entry(subset.to_string()).or_insert(subset);
        let is_ready = pod.is_ready() || spec.publish_not_ready_addresses;
        match &mut subset[if is_ready { "addresses" } else { "notReadyAddresses" }] {
            Value::Array(addresses) => addresses.push(address),
            none => *none = json!([address]),
        }
    }
    subsets.into_values().collect()
}

impl Controller for EndpointsController {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "endpoints-controller"
    }

    fn workers(&self) -> usize {
        5
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Service, Kind::Pod, ENDPOINTS]
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        let (key, namespace) = (&change.key, change.key.namespace());
        let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().map(|stored| &*stored.object));
        if change.kind() == Kind::Pod {
            let state = |pod: &Pod| (pod.status.pod_ip, pod.is_ready(), pod.is_active(), pod.meta.labels.clone());
            if old.and_then(Object::as_pod).map(state) != new.and_then(Object::as_pod).map(state) {
                for pod in old.into_iter().chain(new) {
                    let services = self.by_selector.candidates(namespace, &pod.meta().labels);
                    services.into_iter().for_each(|service| items.add(service.clone()));
                }
            }
            return;
        }
        if let Some(service) = old.and_then(Object::as_service).filter(|service| has_pods(service)) {
            self.by_selector.remove(namespace, &service.spec.selector, key);
        }
        if let Some(service) = new.and_then(Object::as_service).filter(|service| has_pods(service)) {
            self.by_selector.insert(namespace, &service.spec.selector, key);
        }
        self.deleted.extend((change.kind() == Kind::Service && new.is_none()).then(|| key.clone()));
        items.add(service_key(key));
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let own = Key::new(ENDPOINTS, key.namespace(), key.name());
        let (old, was_deleted) = (cache.get(&own), self.deleted.remove(key));
        let managed = ("endpoints.kubernetes.io/managed-by", "endpoint-controller");
        let is_managed = |old: &Stored| old.object.meta().label(managed.0).is_some_and(|by| by == managed.1);
        match cache.service(key) {
            None if old.is_some_and(|old| was_deleted || is_managed(old)) => delete(&own, out),
            Some(service) if has_pods(service) => {
                let selector = &service.spec.selector;
                let pods = cache.pods_selected(key.namespace(), selector, |labels| selects(selector, labels));
                let subsets = subsets(service, pods.iter().filter_map(|(_, stored)| stored.object.as_pod()).collect());
                let fields = if subsets.is_empty() { json!({}) } else { json!({ "subsets": subsets }) };
                let mut wanted = Object::from_json_as(ENDPOINTS, fields).expect("Endpoints hold any fields");
                let mut meta = Meta { labels: service.meta.labels.clone(), ..Meta::named(key.namespace(), key.name()) };
                let headless = service.is_headless().then_some(("service.kubernetes.io/headless", ""));
                let labels = headless.into_iter().chain([managed]).map(|(name, value)| (name.into(), value.into()));
                meta.labels.update(|all| all.extend(labels));
                *wanted.meta_mut() = meta;
                write(wanted, old, out);
            }
            Some(_) | None => {}
        }
        result(out)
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

/// The items are the keys of the Services.
#[derive(Clone)]
pub struct MirroringController;

/// One slice for each subset. Their names follow from the Endpoints, so that a sync with an old
/// cache creates none twice.
fn mirrored(endpoints: &Object) -> Vec<Object> {
    let (meta, document) = (endpoints.meta(), endpoints.to_json());
    let slice = |(number, subset): (usize, &Value)| {
        let all = [("addresses", true), ("notReadyAddresses", false)].into_iter();
        let all = all.flat_map(|(list, is_ready)| subset.list(list).iter().map(move |address| (address, is_ready)));
        let endpoint = |(address, is_ready): (&Value, bool)| {
            let ip: std::net::Ipv4Addr = address.text("ip").parse().ok()?;
            let conditions = json!({ "ready": is_ready, "serving": is_ready, "terminating": false });
            Some(json!({ "addresses": [ip.to_string()], "conditions": conditions, "nodeName": address["nodeName"] }))
        };
        let port = |port: &Value| json!({ "name": port.text("name"), "port": port["port"], "protocol": port["protocol"].as_str().unwrap_or("TCP") });
        let endpoints = Some(Vec::from_iter(all.filter_map(endpoint).take(1000))).filter(|all| !all.is_empty())?;
        let ports: Vec<Value> = subset.list("ports").iter().map(port).collect();
        let fields = json!({ "addressType": "IPv4", "endpoints": endpoints, "ports": ports });
        let mut slice = Object::from_json_as(Kind::EndpointSlice, fields).ok()?;
        let name = format!("{}-{:05x}", meta.name, stable_hash(&(&meta.uid, number as u64)) >> 44);
        let own = slice.meta_mut();
        *own = Meta { labels: meta.labels.clone(), ..Meta::named(&meta.namespace, &name) };
        own.owner_references = vec![OwnerReference::controller(ENDPOINTS, meta)].into();
        let labels = [(SERVICE_NAME_LABEL.into(), meta.name.clone()), (MANAGED_BY.into(), MIRRORING.into())];
        own.labels.update(|all| all.extend(labels));
        Some(slice)
    };
    document.list("subsets").iter().enumerate().filter_map(slice).collect()
}

fn is_mirror(meta: &Meta) -> bool {
    meta.label(MANAGED_BY).is_some_and(|by| by == MIRRORING)
}

impl Controller for MirroringController {
    type Item = Key;
    type Progress = ();

    fn name(&self) -> &'static str {
        "endpointslice-mirroring-controller"
    }

    fn watches(&self) -> &[Kind] {
        &[Kind::Service, ENDPOINTS, Kind::EndpointSlice]
    }

    fn items_for(&mut self, _now: Time, change: &Change, _cache: &Cache, items: &mut Items<Key>) {
        let meta = change.object().meta();
        if change.kind() != Kind::EndpointSlice {
            items.add(service_key(&change.key));
        } else if let Some(service) = meta.label(SERVICE_NAME_LABEL).filter(|_| is_mirror(meta)) {
            items.add(Key::new(Kind::Service, &meta.namespace, service));
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<()> {
        let is_wanted = |endpoints: &&Stored| {
            let meta = endpoints.object.meta();
            meta.label("endpointslice.kubernetes.io/skip-mirror").is_none_or(|skips| skips != "true")
                && cache.service(key).is_some_and(|service| service.spec.selector.is_empty())
                && !meta.is_deleting()
        };
        let endpoints = cache.find(ENDPOINTS, key.namespace(), key.name()).filter(is_wanted);
        let wanted = endpoints.map(|stored| mirrored(&stored.object)).unwrap_or_default();
        for (slice, stored) in cache.slices_of(key) {
            let meta = stored.object.meta();
            if is_mirror(meta) && !meta.is_deleting() && wanted.iter().all(|wanted| wanted.meta().name != meta.name) {
                delete(slice, out);
            }
        }
        for slice in wanted {
            let old = cache.get(&slice.key());
            write(slice, old, out);
        }
        result(out)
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
