//! The committed objects that decide the way of a connection. They take effect on all nodes at
//! once; only endpoints reach each node with its own delay.

use std::sync::Arc;

use clustersim_base::{Cause, Map, Name, Set, SortedMap, SortedSet};
use clustersim_clients::network::policy::{NETWORK_POLICY, Policies};
use clustersim_clients::network::ports::target_port;
use clustersim_clients::network::routes::{INGRESS_CLASS, Route, has_routes, routes_of};
use clustersim_clients::proxy::service_of;
use clustersim_objects::imported::REDACTED;
use clustersim_objects::{Endpoint, Key, Kind, Object, Pod, Service};

use crate::engine::plan::Networking;

/// The label of the pods of NodeLocal DNSCache.
const NODE_CACHE: (&str, &str) = ("k8s-app", "node-local-dns");

#[derive(Clone, Default)]
pub(in crate::host) struct Objects {
    pub(super) policies: Policies,
    /// The routes of all Ingresses and HTTPRoutes, the oldest object first.
    pub(super) routes: Vec<Route>,
    /// Counts the changes of `routes`.
    pub(super) route_changes: u64,
    /// The names of the IngressClasses.
    pub(super) ingress_classes: SortedSet<String>,
    /// Pods and Services.
    newest: Map<Key, Arc<Object>>,
    /// By Service.
    slices: Map<Key, SortedMap<Key, Arc<Object>>>,
    /// The latest change of each object that can open or close a way, apart from its status.
    changes: Map<Key, Cause>,
    /// The latest change of a policy or namespace, by namespace; and that of any route.
    pub(super) policy_changes: Map<Name, Cause>,
    pub(super) route_change: Cause,
    /// The DNS cache of each node that has one.
    pub(super) node_caches: Map<Name, Key>,
    /// The nodes whose pods still ask a cache that has been stopped, each with the cause.
    pub(super) lost_caches: Map<Name, Cause>,
    /// Whether the cluster's DNS has had a pod.
    pub(super) has_dns: bool,
    /// The ports that worked in an imported cluster although the pods don't declare them.
    pub(super) undeclared: Set<(Key, u16)>,
}

/// What a change of an object means for the connections.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Impact {
    None,
    /// An address may belong to another pod.
    Addresses,
    /// A connection may take another way.
    Ways,
}

impl Objects {
    pub(super) fn set(&mut self, key: &Key, new: Option<&Arc<Object>>, cause: Cause, plan: &Networking) -> Impact {
        let object = new.map(|it| &**it);
        match key.kind() {
            Kind::Pod => return self.set_pod(key, new, cause),
            Kind::Service => {
                let old = self.replace(key, new);
                if old.as_deref().and_then(Object::as_service).map(|it| &it.spec)
                    == self.service(key).map(|it| &it.spec)
                {
                    return Impact::None;
                }
            }
            Kind::EndpointSlice => {
                match new.and_then(|it| service_of(it.as_endpoint_slice()?).map(|service| (service, it))) {
                    Some((service, slice)) => {
                        self.slices.entry(service.clone()).or_default().insert(key.clone(), Arc::clone(slice));
                        self.has_dns |= service == plan.dns.service && self.endpoints(&service).next().is_some();
                    }
                    None => self.slices.values_mut().for_each(|slices| _ = slices.remove(key)),
                }
                return Impact::None;
            }
            kind if (kind == NETWORK_POLICY || kind == Kind::Namespace) && !plan.ignores_policies => {
                self.policies.set(key, object);
                let namespace = if kind == Kind::Namespace { key.name() } else { key.namespace() };
                self.policy_changes.insert(namespace.into(), cause);
            }
            kind if has_routes(kind) => {
                let first = self.routes.iter().position(|it| it.object == *key).unwrap_or(self.routes.len());
                self.routes.retain(|it| it.object != *key);
                self.routes.splice(first..first, object.map(routes_of).unwrap_or_default());
                self.route_change = cause;
                self.route_changes += 1;
            }
            kind if kind == INGRESS_CLASS => {
                self.ingress_classes.remove(key.name());
                if new.is_some() {
                    self.ingress_classes.insert(key.name().to_owned());
                }
                return Impact::None;
            }
            _ => return Impact::None,
        }
        self.changes.insert(key.clone(), cause);
        Impact::Ways
    }

    fn replace(&mut self, key: &Key, new: Option<&Arc<Object>>) -> Option<Arc<Object>> {
        match new {
            Some(new) => self.newest.insert(key.clone(), Arc::clone(new)),
            None => self.newest.remove(key),
        }
    }

    fn set_pod(&mut self, key: &Key, new: Option<&Arc<Object>>, cause: Cause) -> Impact {
        let old = self.replace(key, new);
        let (old, new) = (old.as_deref().and_then(Object::as_pod), new.and_then(|it| it.as_pod()));
        let is_cache = |pod: &&Pod| pod.meta.label(NODE_CACHE.0).is_some_and(|it| it == NODE_CACHE.1);
        if let Some(node) = new.or(old).filter(is_cache).and_then(|pod| pod.node.as_ref()) {
            // A cache takes the node's queries from its first start until it is asked to stop.
            let was = self.node_caches.get(node) == Some(key);
            let is = new.is_some_and(|pod| pod.is_active() && (was || pod.is_ready()));
            if is != was {
                _ = if is { self.node_caches.insert(node.clone(), key.clone()) } else { self.node_caches.remove(node) };
                let is_lost = !is && old.is_some_and(|pod| !hands_queries_back(pod));
                _ = if is_lost { self.lost_caches.insert(node.clone(), cause) } else { self.lost_caches.remove(node) };
                return Impact::Ways;
            }
        }
        match (old, new) {
            (Some(old), Some(new)) if old.meta.labels != new.meta.labels => {
                self.changes.insert(key.clone(), cause);
                Impact::Ways
            }
            (Some(old), Some(new)) if old.status.pod_ip == new.status.pod_ip => Impact::None,
            (Some(_), Some(_)) => Impact::Addresses,
            (None, _) => {
                self.changes.insert(key.clone(), cause);
                Impact::Addresses
            }
            (_, None) => {
                self.changes.remove(key);
                Impact::Addresses
            }
        }
    }

    /// Takes the present state as proof that each Service reaches its pods.
    pub(super) fn trust_ports(&mut self) {
        let mut found = Set::default();
        for (key, service) in self.services() {
            let pods = self.endpoints(key).filter_map(|it| self.pod_of(it));
            for (pod, port) in pods.flat_map(|pod| service.spec.ports.iter().map(move |port| (pod, port))) {
                let target = target_port(port, &pod.spec).filter(|it| pod.spec.declared_instead(it.number).is_some());
                found.extend(target.map(|target| (key.clone(), target.number)));
            }
        }
        self.undeclared = found;
    }

    /// Whether a controller takes the Ingresses of a class. Without any IngressClass, an assumed
    /// controller takes them all.
    pub(super) fn accepts(&self, class: &str) -> bool {
        class.is_empty() || self.ingress_classes.is_empty() || self.ingress_classes.contains(class)
    }

    pub(super) fn service(&self, key: &Key) -> Option<&Service> {
        self.newest.get(key)?.as_service()
    }

    /// In no particular order.
    pub(super) fn services(&self) -> impl Iterator<Item = (&Key, &Service)> {
        self.newest.iter().filter_map(|(key, object)| Some((key, object.as_service()?)))
    }

    pub(super) fn pod(&self, key: &Key) -> Option<&Pod> {
        self.newest.get(key)?.as_pod()
    }

    pub(super) fn pod_of(&self, endpoint: &Endpoint) -> Option<&Pod> {
        endpoint.target_ref.as_ref().and_then(|it| self.pod(&Key::pod(&it.namespace, &it.name)))
    }

    pub(super) fn endpoints(&self, service: &Key) -> impl Iterator<Item = &Endpoint> + use<'_> {
        let slices = self.slices.get(service).into_iter().flat_map(|slices| slices.values());
        slices.filter_map(|it| it.as_endpoint_slice()).flat_map(|slice| &slice.endpoints)
    }

    /// Whether this Service exists, or has existed.
    pub(super) fn has_had(&self, service: &Key) -> bool {
        self.changes.contains_key(service)
    }

    pub(super) fn change_of(&self, key: &Key) -> Cause {
        self.changes.get(key).copied().unwrap_or_default()
    }
}

/// Whether the cluster's DNS gets the queries after this cache has stopped. That needs the address
/// of the DNS Service as a second one in `-localip`, as in upstream's manifest. An import removes
/// the arguments.
fn hands_queries_back(cache: &Pod) -> bool {
    let lists = cache.spec.containers.iter().filter_map(|it| it.rest.get("args")?.as_array());
    let has = |part: &str| lists.clone().flatten().any(|it| it.as_str().is_some_and(|it| it.contains(part)));
    (has(",") || has(REDACTED)) && !has("skipteardown")
}

/// The latest of these writes.
pub(super) fn latest(writes: impl IntoIterator<Item = Cause>) -> Cause {
    writes.into_iter().max_by_key(|it| it.as_revision()).unwrap_or_default()
}
