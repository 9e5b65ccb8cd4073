//! The EndpointSlice controller (k/k `pkg/controller/endpointslice`, kubernetes/endpointslice). For
//! each service with a selector, it writes slices with at most 100 endpoints each. They show which
//! pods are ready, serving and terminating. A named target port is looked up in each pod, so pods
//! with different numbers for it are in different slices.
//!
//! Not modelled: dual stack, topology hints.
//!
//! Invariant: the stored pods of a service are those that a scan with its selector would find. They
//! only change when a pod or the service changes.

mod members;
mod plan;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use clustersim_base::planted::Bug;
use clustersim_base::{Duration, Map, Name, Revision, SortedMap, SortedSet, Time};
use clustersim_objects::node::labels::ZONE;
use clustersim_objects::service::{EndpointConditions, SERVICE_NAME_LABEL, TargetRef, selects};
use clustersim_objects::{Endpoint, Key, Kind, Node, Object, Pod, PodsByLabel, SelectorIndex, Service, Stored};
use clustersim_protocol::client::{Cache, Change, Reply};
use clustersim_protocol::wire::api::{Reason, Verb};

use self::members::ServicePods;
use self::plan::{SlicePlan, WantedEndpoints, add_endpoint, plan};
use super::{Answers, Controller, Items, Requests, SyncResult};

/// Back-off after a failed sync. It doubles up to 1000 s, for at most 15 retries
/// (`defaultSyncBackOff`).
const BACK_OFF: Duration = Duration::from_secs(1);
const BACK_OFF_MAX: Duration = Duration::from_secs(1000);
const MAX_RETRIES: u32 = 15;

/// Writes the EndpointSlices of services.
#[derive(Clone)]
pub struct EndpointSliceController {
    workers: usize,
    /// The selector and the pods of each service.
    services: SortedMap<Key, ServicePods>,
    by_selector: SelectorIndex<Key>,
    /// The revision of each slice that this controller wrote last, or `None` if it deleted the
    /// slice. It must not act on a cache that is older.
    written: Map<Key, SortedMap<Key, Option<Revision>>>,
    /// Number of failed syncs in a row, by service. 0: the service was given up.
    failures: Map<Key, u32>,
    /// How often a node has got, changed or lost its zone. Endpoints show it from their next sync.
    zone_changes: u64,
}

impl EndpointSliceController {
    pub fn new(workers: usize) -> EndpointSliceController {
        EndpointSliceController {
            workers,
            services: SortedMap::new(),
            by_selector: SelectorIndex::default(),
            written: Map::default(),
            failures: Map::default(),
            zone_changes: 0,
        }
    }

    fn service_changed(&mut self, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        let namespace = change.key.namespace();
        let selector =
            change.new.as_ref().and_then(|stored| stored.object.as_service()).map(|service| &service.spec.selector);
        if selector != self.services.get(&change.key).map(|members| &members.selector) {
            if let Some(before) = self.services.remove(&change.key) {
                self.by_selector.remove(namespace, &before.selector, &change.key);
            }
            if let Some(selector) = selector {
                let mut pods = SortedSet::new();
                if !selector.is_empty() {
                    let selected = cache.pods_selected(namespace, selector, |labels| selects(selector, labels));
                    pods.extend(selected.into_iter().map(|(key, _)| key.clone()));
                    self.by_selector.insert(namespace, selector, &change.key);
                }
                self.services.insert(change.key.clone(), ServicePods::new(selector.clone(), pods));
            }
        } else if let Some(members) = self.services.get_mut(&change.key) {
            members.reopen_all();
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
            && old.map(|old| (&old.node, &old.meta.uid)) == new.map(|new| (&new.node, &new.meta.uid))
        {
            return;
        }
        for version in [old.filter(|_| relabelled), new].into_iter().flatten() {
            for service in self.by_selector.candidates(&version.meta.namespace, &version.meta.labels) {
                let Some(members) = self.services.get_mut(service) else { continue };
                let belongs = new.is_some_and(|new| selects(&members.selector, &new.meta.labels));
                let belonged = members.pod_changed(&change.key, belongs);
                if belongs || belonged {
                    items.add(service.clone());
                }
            }
        }
    }

    fn node_changed(&mut self, change: &Change) {
        let [old, new] = [&change.old, &change.new].map(|node| node.as_ref()?.object.meta().label(ZONE));
        self.zone_changes += u64::from(old != new);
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
            // No later cache shows a deleted slice, so syncs must not wait for it
            // (`EndpointSliceTracker.HandleDeletion`).
            if let (None, Some(slices)) = (&change.new, self.written.get_mut(&service)) {
                slices.remove(&change.key);
            }
            items.add_after(service, BACK_OFF);
        }
    }

    /// Whether the cache shows everything that this controller has written.
    fn is_up_to_date(&self, service: &Key, cache: &Cache) -> bool {
        let Some(slices) = self.written.get(service) else { return true };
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
            *failures = 0;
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
        &[Kind::Service, Kind::Pod, Kind::Node, Kind::EndpointSlice]
    }

    fn items_for(&mut self, _now: Time, change: &Change, cache: &Cache, items: &mut Items<Key>) {
        match change.kind() {
            Kind::Service => self.service_changed(change, cache, items),
            Kind::Pod => self.pod_changed(change, items),
            Kind::Node => self.node_changed(change),
            _ => self.slice_changed(change, items),
        }
    }

    /// Upstream gives a service up after [`MAX_RETRIES`], and no change of a node queues one.
    fn may_leave(&self, _now: Time, key: &Key, cache: &Cache) -> bool {
        let has_other_zone = |endpoint: &Endpoint| {
            let node = endpoint.node_name.as_ref().and_then(|node| cache.node(node));
            endpoint.zone.as_ref() != node.and_then(|node| node.meta.label(ZONE))
        };
        let mut slices = cache.slices_of(key).filter_map(|(_, stored)| stored.object.as_endpoint_slice());
        self.failures.get(key) == Some(&0) || slices.any(|slice| slice.endpoints.iter().any(has_other_zone))
    }

    fn reconcile(&mut self, _now: Time, key: &Key, cache: &Cache, out: &mut Requests<Key>) -> SyncResult<Vec<Write>> {
        let Some(service) = cache.service(key) else {
            self.failures.remove(key);
            self.written.remove(key);
            return SyncResult::Done;
        };
        let is_up_to_date = self.is_up_to_date(key, cache);
        let Some(members) = self.services.get_mut(key).filter(|members| !members.selector.is_empty()) else {
            return SyncResult::Done;
        };
        if !is_up_to_date {
            return self.back_off(key, out);
        }
        members.reopen_outdated(cache, self.zone_changes);
        let open = members.open_pods().filter_map(|pod| cache.pod(pod));
        let mut wanted = endpoints(service, open, |node| cache.node(node));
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
        let SlicePlan { writes, correct } = plan(service, &slices, |slice| members.is_settled(slice), wanted);
        if slices.iter().any(|slice| members.is_settled(slice)) {
            out.recounts.compare(key, || (format!("{writes:?}"), format!("{:?}", all_writes(service, &slices, cache))));
        }
        // A single slice is reopened by every change. The planted bug reads all slices.
        if slices.len() > 1 && !out.planted.has(Bug::DeletedEndpointKept) {
            correct.into_iter().for_each(|slice| members.settle(slice));
        }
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
    let selector = &service.spec.selector;
    let pods = pods.candidates(&service.meta.namespace, selector).filter(|pod| selects(selector, &pod.meta.labels));
    let writes = plan(service, &[], |_| false, endpoints(service, pods, node)).writes.into_iter();
    let created = writes.map(|write| match write {
        Verb::Create { object } => object,
        other => unreachable!("a service without slices only needs creations, not {other:?}"),
    });
    created.collect()
}

/// The writes of a sync that reads all pods and slices of the service.
fn all_writes(service: &Service, slices: &[&Stored], cache: &Cache) -> Vec<Verb> {
    let selector = &service.spec.selector;
    let selected = cache.pods_selected(&service.meta.namespace, selector, |labels| selects(selector, labels));
    let pods = selected.into_iter().filter_map(|(_, stored)| stored.object.as_pod());
    plan(service, slices, |_| false, endpoints(service, pods, |node| cache.node(node))).writes
}

fn endpoints<'a, 'p>(
    service: &Service,
    pods: impl Iterator<Item = &'p Pod>,
    node: impl Fn(&Name) -> Option<&'a Node>,
) -> WantedEndpoints {
    let mut wanted = WantedEndpoints::new();
    for pod in pods {
        if let Some(endpoint) = endpoint(service, pod, &node) {
            add_endpoint(&mut wanted, service, pod, endpoint);
        }
    }
    wanted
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
        zone: node.and_then(|node| node.meta.label(ZONE)).cloned(),
        target_ref: Some(TargetRef {
            kind: Kind::Pod.name().into(),
            namespace: pod.meta.namespace.clone(),
            name: pod.meta.name.clone(),
            uid: pod.meta.uid.clone(),
        }),
    })
}
