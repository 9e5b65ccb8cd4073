//! Cluster IPs and node ports of Services (k/k `registry/core/service/storage/alloc.go`).
//!
//! The server chooses values that no Service in its cache has. Each value also has a key in etcd,
//! which the Service's transaction creates or deletes, so that no two Services get the same one
//! (upstream: IPAddress objects and a bitmap of ports). Only a served cluster has node ports, and
//! only there does an update change the keys.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use clustersim_base::{Name, Revision, Set};
use clustersim_objects::validation::Violation;
use clustersim_objects::{Kind, Object, Rest, Service};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::etcd::{
    Compare, CompareResult, CompareTarget, KeyRange, LeaseId, Op, OpAnswer, Range, Txn, Value,
};

use super::{ApiServer, write};

/// The network of cluster IPs: 10.96.0.0/16, the first part of kubeadm's default range
/// 10.96.0.0/12.
pub(super) const SERVICE_NETWORK: u32 = 0x0a60_0000;
/// Host numbers that are already in use: 1 by the API's own service, 10 by the DNS service
/// (kubeadm).
pub(super) const SERVICE_ADDRESSES_TAKEN: [u32; 2] = [1, 10];
/// The default of `--service-node-port-range`.
const NODE_PORTS: RangeInclusive<u64> = 30_000..=32_767;
/// The server chooses the first ports of the range last, because manifests name them.
const STATIC_PORTS: u64 = 86;
const HEALTH_PORT: &str = "healthCheckNodePort";

/// The etcd key that reserves a service's cluster IP.
pub(super) fn address_key(object: &Object) -> Option<String> {
    object.as_service()?.spec.cluster_ip.parse().ok().map(key_of_address)
}

fn key_of_address(ip: Ipv4Addr) -> String {
    format!("/registry/service-ips/{ip}")
}

fn key_of_port(port: u64) -> String {
    format!("/registry/service-ports/{port}")
}

fn number(fields: &Rest, name: &str) -> Option<u64> {
    fields.get(name)?.as_u64().filter(|port| *port > 0)
}

fn node_ports(service: &Service) -> impl Iterator<Item = u64> {
    let ports = service.spec.ports.iter().filter_map(|port| number(&port.rest, "nodePort"));
    ports.chain(number(&service.spec.rest, HEALTH_PORT))
}

/// The keys of everything that an object reserves.
fn keys(object: &Object) -> Vec<String> {
    let mut keys: Vec<String> = address_key(object).into_iter().collect();
    for key in object.as_service().into_iter().flat_map(node_ports).map(key_of_port) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    keys
}

/// The keys that made a transaction fail. `answers` are those of its second branch.
pub(super) fn taken_keys(answers: &[OpAnswer]) -> impl Iterator<Item = String> {
    answers.iter().skip(1).filter_map(|answer| match answer {
        OpAnswer::Range(range) => range.kvs.first().map(|pair| pair.key.to_string()),
        _ => None,
    })
}

pub(super) fn address_taken(service: &Service) -> ApiError {
    refused_address(service, "provided IP is already allocated")
}

fn refused_address(service: &Service, why: &str) -> ApiError {
    let ip = service.spec.cluster_ip.as_str();
    refused(service, Violation::invalid("spec.clusterIPs", vec![ip], &format!("failed to allocate IP {ip}: {why}")))
}

fn refused(service: &Service, violation: Violation) -> ApiError {
    write::invalid(Kind::Service, &service.meta.name, &[violation])
}

impl ApiServer {
    /// Makes the transaction reserve the values of `new` and release those of `old`.
    pub(super) fn reserve(&self, txn: &mut Txn, owner: &str, old: Option<&Object>, new: Option<&Object>) {
        let is_served = self.config.kinds.is_open();
        if old.or(new).is_none_or(|it| it.kind() != Kind::Service) || (!is_served && old.is_some() && new.is_some()) {
            return;
        }
        let keys_of =
            |object: &Object| if is_served { keys(object) } else { address_key(object).into_iter().collect() };
        let [before, after] = [old, new].map(|object| object.map(keys_of).unwrap_or_default());
        for key in after.iter().filter(|key| !before.contains(key)).map(String::as_str) {
            let absent = CompareTarget::ModRevision(Revision::ZERO);
            txn.compares.push(Compare::one(key.into(), absent, CompareResult::Equal));
            txn.then.push(Op::put(key.into(), Value::bytes(owner.as_bytes()), LeaseId::default()));
            if is_served {
                txn.otherwise.push(Op::Range(Range::one(key.into()).into()));
            }
        }
        for key in before.iter().filter(|key| !after.contains(key)) {
            txn.then.push(Op::delete(KeyRange::One(key.as_str().into())));
        }
    }

    /// Gives a Service the values that it lacks, and checks those that it names. `taken` has the
    /// keys that earlier transactions of the write have met. Returns whether it has chosen a
    /// cluster IP.
    pub(super) fn allocate(
        &mut self,
        service: &mut Service,
        old: Option<&Service>,
        taken: &[String],
    ) -> Result<bool, ApiError> {
        let chooses_ip = service.spec.cluster_ip.is_empty() && service.spec.kind != "ExternalName";
        if chooses_ip {
            service.spec.cluster_ip = self.choose_ip();
        }
        if !self.config.kinds.is_open() {
            return Ok(chooses_ip);
        }
        let is_named = !chooses_ip && old.is_none_or(|old| old.spec.cluster_ip != service.spec.cluster_ip);
        if let Some(ip) = service.spec.cluster_ip.parse().ok().filter(|_| is_named) {
            if u32::from(ip) >> 20 != SERVICE_NETWORK >> 20 {
                let why = "the provided network does not match the current range";
                return Err(refused_address(service, why));
            } else if taken.contains(&key_of_address(ip)) {
                return Err(address_taken(service));
            }
        }
        if matches!(&*service.spec.kind, "NodePort" | "LoadBalancer") {
            self.allocate_ports(service, old, taken)?;
        }
        Ok(chooses_ip)
    }

    fn allocate_ports(
        &mut self,
        service: &mut Service,
        old: Option<&Service>,
        taken: &[String],
    ) -> Result<(), ApiError> {
        let others = self.cache(Kind::Service).objects().filter_map(|stored| stored.object.as_service());
        let is_other = |it: &&Service| it.meta.name != service.meta.name || it.meta.namespace != service.meta.namespace;
        let mut used: Set<u64> = others.filter(is_other).flat_map(node_ports).collect();
        let named = service.spec.ports.iter().enumerate();
        let named = named.map(|(at, port)| (format!("spec.ports[{at}].nodePort"), number(&port.rest, "nodePort")));
        for (path, port) in named.chain([(format!("spec.{HEALTH_PORT}"), number(&service.spec.rest, HEALTH_PORT))]) {
            let is_new = |port: &u64| !old.into_iter().flat_map(node_ports).any(|before| before == *port);
            let Some(port) = port.filter(is_new) else { continue };
            let why = if !NODE_PORTS.contains(&port) {
                "provided port is not in the valid range. The range of valid ports is 30000-32767"
            } else if used.contains(&port) || taken.contains(&key_of_port(port)) {
                "provided port is already allocated"
            } else {
                continue;
            };
            return Err(refused(service, Violation::invalid(path, port, why)));
        }
        used.extend(node_ports(service));
        let mut choose = || {
            let (first, dynamic) = (*NODE_PORTS.start() + STATIC_PORTS, NODE_PORTS.count() as u64 - STATIC_PORTS);
            let start = first + self.stream.below(dynamic);
            let mut ports = (start..=*NODE_PORTS.end()).chain(first..start).chain(*NODE_PORTS.start()..first);
            let port = ports.find(|port| !taken.contains(&key_of_port(*port)) && used.insert(*port));
            let why = "Internal error occurred: failed to allocate a nodePort: range is full";
            port.ok_or_else(|| ApiError::new(clustersim_protocol::wire::api::Reason::InternalError, why))
        };
        let spec = &mut service.spec;
        let needs_ports = spec.rest.get("allocateLoadBalancerNodePorts").is_none_or(|wanted| *wanted != false);
        for at in (0..spec.ports.len()).filter(|_| needs_ports) {
            if number(&spec.ports[at].rest, "nodePort").is_none() {
                // The protocols of one port share a node port.
                let mut same = spec.ports.iter().filter(|other| other.port == spec.ports[at].port);
                let port = same.find_map(|other| number(&other.rest, "nodePort")).map_or_else(&mut choose, Ok)?;
                spec.ports[at].rest.insert("nodePort", port.into());
            }
        }
        let is_local = spec.rest.get("externalTrafficPolicy").is_some_and(|policy| policy == "Local");
        if spec.kind == "LoadBalancer" && is_local && number(&spec.rest, HEALTH_PORT).is_none() {
            spec.rest.insert(HEALTH_PORT, choose()?.into());
        }
        Ok(())
    }

    /// Chooses an address that no service in the cache has. The transaction ensures that no service
    /// in etcd has it either.
    fn choose_ip(&mut self) -> Name {
        let first = self.stream.below(0xfffe) as u32;
        for step in 0..0xfffe {
            let host = 1 + (first + step) % 0xfffe;
            let ip = Ipv4Addr::from(SERVICE_NETWORK | host).to_string();
            let taken = self
                .cache(Kind::Service)
                .objects()
                .any(|it| it.object.as_service().is_some_and(|it| it.spec.cluster_ip == *ip));
            if !SERVICE_ADDRESSES_TAKEN.contains(&host) && !taken {
                return Name::from(ip);
            }
        }
        Name::default()
    }
}
