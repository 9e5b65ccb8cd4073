//! The log of endpoint changes, and each node's table, which follows the log.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Map, Name, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{Endpoint, EndpointSlice, Key};
use clustersim_protocol::wire::EndpointChange;

use super::Config;

/// The pods of a rule, and the cause of its latest change.
type Chosen = (Arc<[PodIp]>, Cause);

/// A change, when the watcher received it, and its cause.
#[derive(Clone)]
struct Logged {
    at: Time,
    cause: Cause,
    change: EndpointChange,
}

/// All endpoint changes so far, in order. Every node reads the same log with its own delay.
#[derive(Clone, Default)]
pub struct EndpointLog {
    log: Vec<Logged>,
}

impl EndpointLog {
    pub fn append(&mut self, at: Time, cause: Cause, change: EndpointChange) {
        debug_assert!(self.log.last().is_none_or(|last| last.at <= at));
        self.log.push(Logged { at, cause, change });
    }

    /// How many pods share the connections to each of these services, from each change on.
    pub fn sizes(&self, services: &SortedSet<Key>) -> SortedMap<Key, Vec<(Time, u64)>> {
        let mut sizes: SortedMap<Key, Vec<(Time, u64)>> = SortedMap::new();
        let mut table = NodeTable::default();
        for logged in self.log.iter().filter(|_| !services.is_empty()) {
            table.apply(logged);
            let changed = match &logged.change {
                EndpointChange::Slice(slice) => service_of(slice),
                EndpointChange::SliceGone { .. } => None,
                EndpointChange::Service { .. } | EndpointChange::ServiceGone { .. } => continue,
            };
            for service in services.iter().filter(|service| changed.as_ref().is_none_or(|changed| changed == *service))
            {
                let size = table.usable(service).len() as u64;
                let known = sizes.entry(service.clone()).or_default();
                if known.last().is_none_or(|(_, last)| *last != size) {
                    known.push((logged.at, size));
                }
            }
        }
        sizes
    }
}

/// The rules of one node's kube-proxy.
#[derive(Clone, Default)]
pub struct NodeTable {
    read: usize,
    by_ip: SortedMap<PodIp, Key>,
    ips: Map<Key, PodIp>,
    slices: Map<Key, SortedMap<Key, Arc<EndpointSlice>>>,
    /// The cause of the last change of each service's rules.
    causes: Map<Key, Cause>,
    /// Why there is no longer a service with this address.
    gone: SortedMap<PodIp, Cause>,
    /// The pods and the cause of each address that had a connection since the last change.
    rules: Map<PodIp, (Vec<PodIp>, Cause)>,
    /// The same for [`NodeTable::rule`].
    selections: Map<(u32, Scope), Chosen>,
    /// Why each service was last removed.
    removals: Map<Key, Cause>,
}

/// Which endpoints a node uses, by the service's traffic policy or `trafficDistribution`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Scope {
    All,
    OnlyNode,
    /// Those on the node, or else those in its zone, or else all.
    PreferNode,
    PreferZone,
}

/// The endpoints that a connection may use.
pub struct Selection {
    pub service: Key,
    /// A headless service has no rules, but DNS lists its endpoints.
    pub is_headless: bool,
    /// The pods that lack the named target of the dialled port, but have that of another one.
    pub without_port: Vec<PodIp>,
    /// Where the table is.
    pub node: Name,
    pub zone: Name,
}

/// The result of a connection to a service.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Choice {
    Pod(PodIp),
    /// The service has no rule or no usable endpoint, so the connection is rejected (`REJECT`).
    Refused,
}

impl NodeTable {
    /// Returns when a node programs a change that the API reported at `at`. Changes wait for the
    /// node's next sync. Syncs happen every `min_sync_period`, at the node's own phase.
    pub fn programmed(config: &Config, phase: Duration, at: Time) -> Time {
        (at + config.delay).next_tick(Time::ZERO + phase, config.min_sync_period)
    }

    /// Applies the next change that the API has reported, without a node's delay. Returns the
    /// service whose endpoints it is about, and its cause. `None` if there is no further change.
    pub fn next(&mut self, log: &EndpointLog) -> Option<(Option<Key>, Cause)> {
        let logged = log.log.get(self.read)?;
        self.apply(logged);
        self.read += 1;
        let service = match &logged.change {
            EndpointChange::Slice(slice) => service_of(slice),
            EndpointChange::Service { .. } | EndpointChange::ServiceGone { .. } | EndpointChange::SliceGone { .. } => {
                None
            }
        };
        Some((service, logged.cause))
    }

    /// Applies all changes that the node has programmed by `now`. Changes after `until` are left
    /// out, because the node has lost contact with the API since then.
    pub fn catch_up(&mut self, log: &EndpointLog, config: &Config, phase: Duration, now: Time, until: Time) {
        while let Some(logged) = log.log.get(self.read) {
            if logged.at > until || NodeTable::programmed(config, phase, logged.at) > now {
                break;
            }
            self.apply(logged);
            self.read += 1;
        }
    }

    fn apply(&mut self, logged: &Logged) {
        self.rules.clear();
        self.selections.clear();
        match &logged.change {
            EndpointChange::Service { key, cluster_ip } => {
                if let Some(old) = self.ips.insert(key.clone(), *cluster_ip) {
                    self.by_ip.remove(&old);
                }
                self.by_ip.insert(*cluster_ip, key.clone());
                self.causes.insert(key.clone(), logged.cause);
            }
            EndpointChange::ServiceGone { key } => {
                if let Some(ip) = self.ips.remove(key) {
                    self.by_ip.remove(&ip);
                    self.gone.insert(ip, logged.cause);
                    self.removals.insert(key.clone(), logged.cause);
                }
            }
            EndpointChange::Slice(slice) => {
                if let Some(service) = service_of(slice) {
                    let key =
                        Key::new(clustersim_objects::Kind::EndpointSlice, &slice.meta.namespace, &slice.meta.name);
                    self.causes.insert(service.clone(), logged.cause);
                    self.slices.entry(service).or_default().insert(key, slice.clone());
                }
            }
            EndpointChange::SliceGone { key } => {
                for slices in self.slices.values_mut() {
                    slices.remove(key);
                }
            }
        }
    }

    /// Chooses the endpoint of a new connection as kube-proxy does: at random among the ready
    /// endpoints, or, if none is ready, among those that serve while terminating
    /// (kubernetes/kubernetes, `pkg/proxy/topology.go`). Also returns the cause of the rules that
    /// decided.
    pub fn choose(&mut self, cluster_ip: PodIp, stream: &mut Stream) -> (Choice, Cause) {
        if !self.rules.contains_key(&cluster_ip) {
            let rule = match self.by_ip.get(&cluster_ip) {
                Some(service) => (self.usable(service), self.causes.get(service).copied().unwrap_or_default()),
                None => (Vec::new(), self.gone.get(&cluster_ip).copied().unwrap_or_default()),
            };
            self.rules.insert(cluster_ip, rule);
        }
        let (pods, cause) = &self.rules[&cluster_ip];
        (if pods.is_empty() { Choice::Refused } else { Choice::Pod(pods[stream.index(pods.len())]) }, *cause)
    }

    /// The pods that share the connections to one port of a service, and the cause of these rules.
    /// The number in `id` stands for the selection.
    pub fn rule(&mut self, id: (u32, Scope), selection: &dyn Fn() -> Selection) -> (Arc<[PodIp]>, Cause) {
        if let Some(known) = self.selections.get(&id) {
            return known.clone();
        }
        let Selection { service, is_headless, without_port, node, zone } = selection();
        let among = |is_near: &dyn Fn(&Endpoint) -> bool| {
            let fits = |it: &Endpoint| is_near(it) && it.addresses.first().is_none_or(|ip| !without_port.contains(ip));
            Some(self.usable_among(&service, &|slice| is_headless || slice.has_ports(), &fits))
        };
        let on_node = |it: &Endpoint| it.node_name.as_ref() == Some(&node);
        let in_zone = |it: &Endpoint| it.zone.as_ref() == Some(&zone);
        let near = |is_near: &dyn Fn(&Endpoint) -> bool| {
            among(&|it| it.conditions.ready && is_near(it)).filter(|pods| !pods.is_empty())
        };
        let pods = match id.1 {
            Scope::All => None,
            Scope::OnlyNode => among(&on_node),
            Scope::PreferNode => near(&on_node).or_else(|| near(&in_zone)),
            Scope::PreferZone => near(&in_zone),
        };
        let (pods, causes) = match is_headless || self.ips.contains_key(&service) {
            true => (pods.or_else(|| among(&|_| true)), &self.causes),
            false => (None, &self.removals),
        };
        let rule = (Arc::from(pods.unwrap_or_default()), causes.get(&service).copied().unwrap_or_default());
        self.selections.insert(id, rule.clone());
        rule
    }

    /// The pods that share the connections to a service.
    pub fn usable(&self, service: &Key) -> Vec<PodIp> {
        self.usable_among(service, &EndpointSlice::has_ports, &|_| true)
    }

    fn usable_among(
        &self,
        service: &Key,
        has_port: &dyn Fn(&EndpointSlice) -> bool,
        is_near: &dyn Fn(&Endpoint) -> bool,
    ) -> Vec<PodIp> {
        let endpoints = || {
            let slices = self.slices.get(service).into_iter().flat_map(|slices| slices.values());
            slices.filter(|slice| has_port(slice)).flat_map(|slice| &slice.endpoints).filter(|it| is_near(it))
        };
        let wanted = |wanted: fn(&Endpoint) -> bool| -> Vec<PodIp> {
            endpoints()
                .filter(|endpoint| wanted(endpoint))
                .filter_map(|endpoint| endpoint.addresses.first().copied())
                .collect()
        };
        let ready = wanted(|endpoint| endpoint.conditions.ready);
        if ready.is_empty() {
            return wanted(|endpoint| endpoint.conditions.serving && endpoint.conditions.terminating);
        }
        ready
    }
}

/// The service that a slice belongs to.
pub fn service_of(slice: &EndpointSlice) -> Option<Key> {
    let name: &Name = slice.meta.label(SERVICE_NAME_LABEL)?;
    Some(Key::new(clustersim_objects::Kind::Service, &slice.meta.namespace, name))
}
