//! The EndpointSlice controller (k/k `pkg/controller/endpointslice`, kubernetes/endpointslice). For
//! each service with a selector, it writes slices with at most 100 endpoints each. They show which
//! pods are ready, serving and terminating. A named target port is looked up in each pod, so pods
//! with different numbers for it are in different slices.
//!
//! Not modelled: dual stack, topology hints.
//!
//! Invariant: the stored pods of a service are those that a scan with its selector would find. They
//! only change when a pod or the service changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::{Answers, Controller, Items, Requests, SyncResult};
use crate::base::planted::Bug;
use crate::base::{Duration, Map, Name, Revision, Time};
use crate::client::{Cache, Change, Reply};
use crate::objects::service::{EndpointConditions, SERVICE_NAME_LABEL, ServicePort, TargetRef, selects};
use crate::objects::{
    Endpoint, EndpointSlice, Key, Kind, Labels, Meta, Node, Object, OwnerReference, Pod, PodsByLabel, Rest,
    SelectorIndex, Service, Shared, Stored,
};
use crate::wire::api::{DeleteOptions, Part, Reason, Verb};

/// Maximum number of endpoints per slice (`--max-endpoints-per-slice`).
const MAX_ENDPOINTS: usize = 100;
/// Back-off after a failed sync. It doubles up to 1000 s, for at most 15 retries
/// (`defaultSyncBackOff`).
const BACK_OFF: Duration = Duration::from_secs(1);
const BACK_OFF_MAX: Duration = Duration::from_secs(1000);
const MAX_RETRIES: u32 = 15;

/// Writes the EndpointSlices of services.
pub struct EndpointSliceController {
    workers: usize,
    /// The selector and the pods of each service.
    services: BTreeMap<Key, Membership>,
    by_selector: SelectorIndex<Key>,
    /// The revision of each slice that this controller wrote last, or `None` if it deleted the
    /// slice. It must not act on a cache that is older.
    written: Map<Key, BTreeMap<Key, Option<Revision>>>,
    /// Number of failed syncs in a row, by service.
    failures: Map<Key, u32>,
}

/// The selector of a service and the pods that match it.
#[derive(Debug)]
struct Membership {
    selector: Labels,
    pods: BTreeSet<Key>,
}

impl EndpointSliceController {
    pub fn new(workers: usize) -> EndpointSliceController {
        EndpointSliceController {
            workers,
            services: BTreeMap::new(),
            by_selector: SelectorIndex::default(),
            written: Map::default(),
            failures: Map::default(),
        }
    }

    fn service_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let namespace = change.key.namespace();
        let selector =
            change.new.as_ref().and_then(|stored| stored.object.as_service()).map(|service| &service.spec.selector);
        if selector != self.services.get(&change.key).map(|membership| &membership.selector) {
            if let Some(before) = self.services.remove(&change.key) {
                self.by_selector.remove(namespace, &before.selector, &change.key);
            }
            if let Some(selector) = selector {
                let mut pods = BTreeSet::new();
                if !selector.is_empty() {
                    let selected = cache.pods_selected(namespace, selector, |labels| selects(selector, labels));
                    pods.extend(selected.into_iter().map(|(key, _)| key.clone()));
                    self.by_selector.insert(namespace, selector, &change.key);
                }
                self.services.insert(change.key.clone(), Membership { selector: selector.clone(), pods });
            }
        }
        items.add(change.key.clone());
    }

    fn pod_changed(&mut self, change: &Change, items: &mut Items<Key>) {
        if self.by_selector.is_empty() {
            return;
        }
        let [old, new] = [&change.old, &change.new].map(|version| version.as_ref().and_then(|it| it.object.as_pod()));
        let relabelled = match (old, new) {
            (Some(old), Some(new)) => old.meta.labels != new.meta.labels,
            _ => true,
        };
        let endpoint_fields =
            |pod: &Pod| (pod.status.pod_ip, pod.is_ready(), pod.meta.is_deleting(), pod.status.phase.is_terminal());
        if !relabelled
            && old.map(endpoint_fields) == new.map(endpoint_fields)
            && old.map(|old| &old.node) == new.map(|new| &new.node)
        {
            return;
        }
        for version in [old.filter(|_| relabelled), new].into_iter().flatten() {
            for service in self.by_selector.candidates(&version.meta.namespace, &version.meta.labels) {
                let Some(membership) = self.services.get_mut(service) else { continue };
                let belongs = new.is_some_and(|new| selects(&membership.selector, &new.meta.labels));
                let belonged = match belongs {
                    true => !membership.pods.insert(change.key.clone()),
                    false => membership.pods.remove(&change.key),
                };
                if belongs || belonged {
                    items.add(service.clone());
                }
            }
        }
    }

    /// Queues the service if another client changed or deleted one of its slices.
    fn slice_changed(&mut self, change: &Change, items: &mut Items<Key>) {
        let meta = change.object().meta();
        let Some(service) = meta.label(SERVICE_NAME_LABEL) else { return };
        let service = Key::new(Kind::Service, &meta.namespace, service);
        let known = self.written.get(&service).and_then(|slices| slices.get(&change.key));
        let expected = match (&change.new, known) {
            (Some(new), Some(Some(revision))) => new.revision <= *revision,
            (None, Some(None)) => true,
            _ => false,
        };
        if !expected {
            items.add_after(service, BACK_OFF);
        }
    }

    /// Whether the cache shows everything that this controller has written.
    fn is_up_to_date(&mut self, service: &Key, cache: &Cache) -> bool {
        let Some(slices) = self.written.get_mut(service) else { return true };
        // Keep the revisions. They distinguish the events of this controller's writes from those of
        // other clients.
        slices.iter().all(|(slice, revision)| match (cache.get(slice), revision) {
            (Some(stored), Some(revision)) => stored.revision >= *revision,
            (None, None) => true,
            _ => false,
        })
    }

    fn back_off(&mut self, service: &Key, out: &mut Requests<Key>) -> SyncResult<Vec<Write>> {
        let failures = self.failures.entry(service.clone()).or_default();
        *failures += 1;
        if *failures <= MAX_RETRIES {
            out.enqueue_after(
                service.clone(),
                Duration::from_nanos(BACK_OFF.nanos() << (*failures - 1)).min(BACK_OFF_MAX),
            );
        } else {
            self.failures.remove(service);
            self.written.remove(service);
        }
        SyncResult::Done
    }
}

/// A write of the current sync: the key of the slice and whether it was updated (true) or deleted
/// (false). `None` if the slice was created.
type Write = Option<(Key, bool)>;

impl Controller for EndpointSliceController {
    type Item = Key;
    type Progress = Vec<Write>;

    fn name(&self) -> &'static str {
        "endpointslice-controller"
    }

    fn workers(&self) -> usize {
        self.workers
    }

    fn watches(&self) -> &'static [Kind] {
        &[Kind::Service, Kind::Pod, Kind::EndpointSlice]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.kind() {
            Kind::Service => self.service_changed(change, cache, items),
            Kind::Pod => self.pod_changed(change, items),
            _ => self.slice_changed(change, items),
        }
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<Vec<Write>> {
        let Some(service) = cache.service(key) else {
            self.failures.remove(key);
            self.written.remove(key);
            return SyncResult::Done;
        };
        let Some(membership) = self.services.get(key).filter(|membership| !membership.selector.is_empty()) else {
            return SyncResult::Done;
        };
        let mut wanted = Wanted::new();
        for pod_key in &membership.pods {
            if let Some(pod) = cache.pod(pod_key)
                && let Some(endpoint) = endpoint(service, pod, |node| cache.node(node))
            {
                add_endpoint(&mut wanted, service, pod, endpoint);
            }
        }
        if !self.is_up_to_date(key, cache) {
            return self.back_off(key, out);
        }
        let slices: Vec<&Stored> = cache.slices_of(key).map(|(_, stored)| stored).collect();
        if out.planted.has(Bug::DeletedEndpointKept) {
            let slices = slices.iter().filter_map(|slice| slice.object.as_endpoint_slice());
            for endpoint in slices.flat_map(|slice| &slice.endpoints) {
                let target = endpoint.target_ref.as_ref();
                let gone = target.filter(|pod| cache.pod(&Key::pod(&pod.namespace, &pod.name)).is_none());
                if let (Some(pod), Some(group)) = (gone, wanted.values_mut().next()) {
                    group.insert(pod.uid.clone(), endpoint.clone());
                }
            }
        }
        let writes = plan(service, &slices, wanted);
        if writes.is_empty() {
            self.failures.remove(key);
            return SyncResult::Done;
        }
        let writes = writes.into_iter().map(|verb| {
            let write = match &verb {
                Verb::Update { object, .. } => Some((object.key(), true)),
                Verb::Delete { key, .. } => Some((key.clone(), false)),
                _ => None,
            };
            out.send(verb);
            write
        });
        SyncResult::Await(writes.collect())
    }

    fn resume(
        &mut self,
        _now: Time,
        key: &Key,
        writes: Vec<Write>,
        answers: &Answers,
        _cache: &Cache,
        out: &mut Requests<Key>,
    ) -> SyncResult<Vec<Write>> {
        let written = self.written.entry(key.clone()).or_default();
        let mut failed = false;
        for (number, write) in writes.into_iter().enumerate() {
            match (answers.get(number), write) {
                (Ok(Reply::Object(stored)), Some((_, true)) | None) => {
                    written.insert(stored.key.clone(), Some(stored.revision));
                }
                (Ok(_), Some((slice, _))) => {
                    written.insert(slice, None);
                }
                (Err(error), Some((slice, false))) if error.reason == Reason::NotFound => {
                    written.insert(slice, None);
                }
                // The slices are deleted together with the namespace.
                (Err(error), _) if error.reason == Reason::NamespaceTerminating => {}
                (Err(_), _) => failed = true,
                (Ok(_), None) => {}
            }
        }
        if failed {
            return self.back_off(key, out);
        }
        self.failures.remove(key);
        SyncResult::Done
    }
}

/// The slices that this controller creates for a service without slices. `node` looks up a Node by
/// name.
pub fn first_slices<'a>(
    service: &Service,
    pods: &PodsByLabel,
    node: impl Fn(&Name) -> Option<&'a Node>,
) -> Vec<Arc<Object>> {
    let mut wanted = Wanted::new();
    let selector = &service.spec.selector;
    for pod in pods.candidates(&service.meta.namespace, selector).filter(|pod| selects(selector, &pod.meta.labels)) {
        if let Some(endpoint) = endpoint(service, pod, &node) {
            add_endpoint(&mut wanted, service, pod, endpoint);
        }
    }
    let writes = plan(service, &[], wanted).into_iter();
    let created = writes.map(|write| match write {
        Verb::Create { object } => object,
        other => unreachable!("a service without slices only needs creations, not {other:?}"),
    });
    created.collect()
}

/// The endpoint of a pod. `None` if the pod has no address or has terminated.
fn endpoint<'a>(service: &Service, pod: &Pod, node: impl Fn(&Name) -> Option<&'a Node>) -> Option<Endpoint> {
    let address = pod.status.pod_ip.filter(|_| !pod.status.phase.is_terminal())?;
    let (serving, terminating) = (pod.is_ready(), pod.meta.is_deleting());
    let ready = service.spec.publish_not_ready_addresses || (serving && !terminating);
    let node = pod.node.as_ref().and_then(node);
    Some(Endpoint {
        addresses: vec![address],
        conditions: EndpointConditions { ready, serving, terminating },
        node_name: pod.node.clone(),
        zone: node.and_then(|node| node.meta.label(crate::objects::node::labels::ZONE)).cloned(),
        target_ref: Some(TargetRef {
            kind: Kind::Pod.name().into(),
            namespace: pod.meta.namespace.clone(),
            name: pod.meta.name.clone(),
            uid: pod.meta.uid.clone(),
        }),
    })
}

/// The endpoints of a service by their ports, then by pod UID. All endpoints of a slice have the
/// same ports.
type Wanted = BTreeMap<Ports, Map<Name, Endpoint>>;

/// The number of each port of the service in a pod. `None` if the pod has no port with the name
/// that the service targets.
type Ports = Vec<Option<u16>>;

fn add_endpoint(wanted: &mut Wanted, service: &Service, pod: &Pod, endpoint: Endpoint) {
    let number = |port: &ServicePort| match &port.target_port {
        None => Some(port.port),
        Some(target) => pod.spec.target_port(target, protocol(port)),
    };
    let ports = service.spec.ports.iter().map(number).collect();
    wanted.entry(ports).or_default().insert(pod.meta.uid.clone(), endpoint);
}

fn protocol(port: &ServicePort) -> &str {
    if port.protocol.is_empty() { "TCP" } else { &port.protocol }
}

/// What happens to a slice.
#[derive(PartialEq)]
enum Fate {
    Keep,
    Update(Vec<Endpoint>, serde_json::Value),
    Delete,
}

/// Computes the fewest requests that bring the slices to the state `wanted`.
///
/// Slices that lose or change endpoints must be written anyway, so they take the new endpoints
/// first. The remaining endpoints go into the fullest slice that has room for all of them, or into
/// new slices (`reconcileByPortMapping`). A slice that is not needed any more becomes one of the
/// new slices (`finalize`).
fn plan<'a>(service: &Service, slices: &[&'a Stored], wanted: Wanted) -> Vec<Verb> {
    let slice_of = |stored: &&'a Stored| Some((*stored, stored.object.as_endpoint_slice()?));
    let slices: Vec<(&Stored, &EndpointSlice)> =
        slices.iter().filter_map(slice_of).filter(|(_, slice)| !slice.meta.is_deleting()).collect();
    let mut fates: Vec<Fate> = slices.iter().map(|_| Fate::Delete).collect();
    let mut created = Vec::new();
    for (numbers, wanted) in wanted {
        let ports = ports(service, &numbers);
        for endpoints in fill(&slices, &mut fates, &ports, wanted) {
            created.push((endpoints, ports.clone()));
        }
    }
    if created.is_empty() && fates.iter().all(|fate| *fate == Fate::Delete) {
        // A service without endpoints keeps one empty slice without ports.
        let none = serde_json::json!([]);
        match &*slices {
            [(_, only)] if only.endpoints.is_empty() && only.rest.get("ports") == Some(&none) => return Vec::new(),
            _ => created.push((Vec::new(), none)),
        }
    }
    let mut created = created.into_iter();
    for fate in fates.iter_mut().filter(|fate| **fate == Fate::Delete) {
        let Some((endpoints, ports)) = created.next() else { break };
        *fate = Fate::Update(endpoints, ports);
    }
    let change = |((stored, slice), fate): ((&Stored, &EndpointSlice), Fate)| match fate {
        Fate::Keep => None,
        Fate::Update(endpoints, ports) => {
            let mut slice = EndpointSlice { endpoints, ..slice.clone() };
            slice.rest.insert("ports", ports);
            let object = Arc::new(Object::EndpointSlice(slice));
            Some(Verb::Update { object, part: Part::Main, revision: Some(stored.revision) })
        }
        Fate::Delete => Some(Verb::Delete { key: stored.key.clone(), options: DeleteOptions::default() }),
    };
    let mut writes: Vec<Verb> = slices.into_iter().zip(fates).filter_map(change).collect();
    writes.extend(created.map(|(endpoints, ports)| Verb::Create {
        object: Arc::new(Object::EndpointSlice(new_slice(service, endpoints, ports))),
    }));
    writes
}

/// Distributes the endpoints that have these ports over the slices that have them, and decides the
/// fate of those slices. Returns the endpoints of each new slice.
fn fill(
    slices: &[(&Stored, &EndpointSlice)],
    fates: &mut [Fate],
    ports: &serde_json::Value,
    mut wanted: Map<Name, Endpoint>,
) -> Vec<Vec<Endpoint>> {
    /// The index of the slice, its new endpoints, and whether they differ from the old ones.
    struct Draft(usize, Vec<Endpoint>, bool);
    let mut drafts: Vec<Draft> = Vec::new();
    for (index, (_, slice)) in
        slices.iter().enumerate().filter(|(_, (_, slice))| slice.rest.get("ports") == Some(ports))
    {
        let mut endpoints = Vec::with_capacity(slice.endpoints.len());
        for endpoint in &slice.endpoints {
            let uid = endpoint.target_ref.as_ref().map(|target| &target.uid);
            endpoints.extend(uid.and_then(|uid| wanted.remove(uid)));
        }
        let changed = endpoints != slice.endpoints;
        drafts.push(Draft(index, endpoints, changed));
    }
    let by_uid: BTreeMap<Name, Endpoint> = wanted.into_iter().collect();
    let mut rest: Vec<Endpoint> = by_uid.into_values().collect();
    for Draft(_, endpoints, _) in drafts.iter_mut().filter(|Draft(.., changed)| *changed) {
        let room = MAX_ENDPOINTS.saturating_sub(endpoints.len()).min(rest.len());
        endpoints.extend(rest.drain(..room));
    }
    if !rest.is_empty() && rest.len() < MAX_ENDPOINTS {
        let fitting = drafts.iter_mut().filter(|Draft(_, endpoints, _)| endpoints.len() + rest.len() <= MAX_ENDPOINTS);
        if let Some(Draft(_, endpoints, changed)) = fitting.max_by_key(|Draft(_, endpoints, _)| endpoints.len()) {
            endpoints.append(&mut rest);
            *changed = true;
        }
    }
    for Draft(index, endpoints, changed) in drafts.into_iter().filter(|Draft(_, endpoints, _)| !endpoints.is_empty()) {
        fates[index] = if changed { Fate::Update(endpoints, ports.clone()) } else { Fate::Keep };
    }
    let mut created = Vec::new();
    while !rest.is_empty() {
        let more = rest.split_off(rest.len().min(MAX_ENDPOINTS));
        created.push(std::mem::replace(&mut rest, more));
    }
    created
}

fn new_slice(service: &Service, endpoints: Vec<Endpoint>, ports: serde_json::Value) -> EndpointSlice {
    let mut labels = (*service.meta.labels).clone();
    labels.insert(SERVICE_NAME_LABEL.into(), service.meta.name.clone());
    labels.insert("endpointslice.kubernetes.io/managed-by".into(), "endpointslice-controller.k8s.io".into());
    let meta = Meta {
        generate_name: format!("{}-", service.meta.name).into(),
        namespace: service.meta.namespace.clone(),
        labels: Shared::new(labels),
        owner_references: vec![OwnerReference::controller(Kind::Service, &service.meta)].into(),
        ..Meta::default()
    };
    let rest = Rest::from(serde_json::Map::from_iter([("ports".to_owned(), ports)]));
    EndpointSlice { meta, address_type: "IPv4".into(), endpoints, rest }
}

/// The `ports` field of a slice whose pods have these port numbers.
fn ports(service: &Service, numbers: &[Option<u16>]) -> serde_json::Value {
    let port = |(port, number): (&ServicePort, &Option<u16>)| {
        let number = (*number)?;
        Some(serde_json::json!({ "name": port.name.as_str(), "port": number, "protocol": protocol(port) }))
    };
    serde_json::Value::Array(service.spec.ports.iter().zip(numbers).filter_map(port).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controllers::adapter::Adapter;
    use crate::controllers::testing::World;
    use crate::objects::pod::PodIp;

    #[test]
    fn slices_have_at_most_100_endpoints_and_follow_readiness() {
        let labels: Labels = [(Name::new("app"), Name::new("web"))].into_iter().collect();
        let mut service = Service { meta: Meta::named("default", "web"), ..Service::default() };
        service.spec.selector = labels.clone();
        let mut world = World::new(vec![Adapter::boxed(EndpointSliceController::new(5))]);
        let service = world.create(Object::Service(service)).unwrap().object.key();
        world.run_until_idle();
        assert_eq!(world.cache.slices_of(&service).count(), 1, "a service without pods has one empty slice");
        for number in 0..250 {
            let mut pod = Pod { meta: Meta::named("default", &format!("web-{number}")), ..Pod::default() };
            pod.meta.labels = Shared::new(labels.clone());
            pod.status.pod_ip = Some(PodIp(number));
            let key = world.create(Object::Pod(pod)).unwrap().object.key();
            world.set_ready(&key, true);
        }
        world.run_for(Duration::from_secs(5));
        let endpoints = |world: &World| {
            let slices = world.cache.slices_of(&service).filter_map(|(_, stored)| stored.object.as_endpoint_slice());
            slices.map(|slice| slice.endpoints.clone()).collect::<Vec<_>>()
        };
        let sizes: Vec<usize> = endpoints(&world).iter().map(Vec::len).collect();
        assert!(
            sizes.iter().all(|size| *size <= 100) && sizes.iter().sum::<usize>() == 250 && sizes.len() == 3,
            "{sizes:?}"
        );
        let requests = world.requests.len();
        world.set_ready(&Key::pod("default", "web-7"), false);
        world.run_for(Duration::from_secs(5));
        let ready = endpoints(&world).iter().flatten().filter(|endpoint| endpoint.conditions.ready).count();
        assert_eq!((ready, world.requests.len() - requests), (249, 1), "only one slice is written");
    }

    #[test]
    fn pods_are_grouped_by_the_numbers_of_the_named_target_ports() {
        let service: Service = serde_json::from_value(serde_json::json!({
            "metadata": {"name": "web", "namespace": "default"},
            "spec": {"selector": {"app": "web"}, "ports": [
                {"name": "http", "port": 80, "targetPort": "web"}, {"name": "admin", "port": 81, "targetPort": 9000}]},
        }))
        .expect("a service");
        let pod = |number: u32, port: serde_json::Value| -> Pod {
            let mut pod: Pod = serde_json::from_value(serde_json::json!({
                "metadata": {"name": format!("web-{number}"), "namespace": "default", "uid": format!("{number}"), "labels": {"app": "web"}},
                "spec": {"containers": [{"name": "a", "image": "x", "ports": [port]}]},
            }))
            .expect("a pod");
            pod.status.pod_ip = Some(PodIp(number));
            pod
        };
        let pods = [
            pod(1, serde_json::json!({"name": "web", "containerPort": 8080})),
            pod(2, serde_json::json!({"name": "web", "containerPort": 8081})),
            pod(3, serde_json::json!({"name": "http", "containerPort": 8080})),
            pod(4, serde_json::json!({"name": "web", "containerPort": 8080})),
        ];
        let slices = first_slices(&service, &PodsByLabel::new(pods.iter()), |_| None);
        let ports_and_pods = |object: &Arc<Object>| {
            let slice = object.as_endpoint_slice().expect("an EndpointSlice");
            let ports = slice.rest.get("ports").and_then(serde_json::Value::as_array).expect("a slice has ports");
            let ports: Vec<u64> = ports.iter().filter_map(|port| port["port"].as_u64()).collect();
            let pods: Vec<u32> = slice.endpoints.iter().map(|endpoint| endpoint.addresses[0].0).collect();
            (ports, pods)
        };
        let found: Vec<_> = slices.iter().map(ports_and_pods).collect();
        assert_eq!(found, [(vec![9000], vec![3]), (vec![8080, 9000], vec![1, 4]), (vec![8081, 9000], vec![2])]);
    }
}
