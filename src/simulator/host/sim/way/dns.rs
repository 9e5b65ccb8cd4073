//! Look-ups in the cluster's DNS. Each query picks an endpoint by the rules of the client's node.
//! An answer takes no time and costs no event; only the wait for a lost query does.
//!
//! Each search domain that a client tries takes two queries. With `ndots:5`, a pod in the namespace
//! `shop` sends two queries for `db`, four for `db.shop`, and eight for
//! `db.shop.svc.cluster.local`.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, Time};
use clustersim_clients::network::names::Resolver;
use clustersim_clients::network::ports::Protocol;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind, Pod};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::usage::Level;
use clustersim_protocol::wire::{Address, MachineId, Server};

use super::service::Entrance;
use super::{Client, Progress, Sender, SimHost, Stop, Walk};
use crate::engine::Host;

pub(super) use clustersim_clients::network::connection::DNS_PORT as PORT;

/// A resolver asks for A and AAAA records together.
const QUERIES_PER_TRY: u64 = 2;
/// How long NodeLocal DNSCache keeps an answer: `cache 30` in its Corefile.
const NODE_CACHE_TTL: Duration = Duration::from_secs(30);

/// How long after a timeout its retries still count as the reason of many queries (our choice).
const SURGE: Duration = Duration::from_secs(10);

/// How one pod looks up one host.
pub(super) struct Search {
    pub resolver: Resolver,
    /// The names that it tries, and whether each has a search domain.
    names: Vec<(Name, bool)>,
    /// The position of the first one that exists.
    pub found: Option<usize>,
    host: Name,
    /// What the policies do to its queries if the DNS pods are not simulated.
    denial: Option<Stop>,
}

impl Search {
    pub(super) fn name(&self) -> Option<&Name> {
        Some(&self.names[self.found?].0)
    }
}

/// Counts the queries of a DNS pod by second.
#[derive(Clone, Default)]
pub(super) struct Meter {
    second: Time,
    count: u64,
    before: u64,
}

impl Meter {
    /// The queries of the last whole second.
    pub(super) fn rate(&self, now: Time) -> u64 {
        match now.since(self.second).as_secs() {
            0 => self.before,
            1 => self.count,
            _ => 0,
        }
    }

    /// Counts one try, and returns the rate.
    fn add(&mut self, now: Time) -> u64 {
        if now.truncate_to_second() != self.second {
            *self = Meter { second: now.truncate_to_second(), count: 0, before: self.rate(now) };
        }
        self.count += QUERIES_PER_TRY;
        self.before
    }
}

impl SimHost {
    /// A client has timed out. If it tries again, the cause brings more look-ups.
    pub(in crate::host) fn note_surge(&mut self, now: Time, client: Address, cause: Cause, setback: &Setback) {
        let is_of_dns = matches!(setback.blockage(), Some(Blockage::Lookup { .. }));
        let repeats = |client: &Client| match (&client.caller, client.source) {
            (Some(caller), _) => caller.call.policy.retries.is_some(),
            (None, source) => source.is_some_and(|source| self.plan.traffic[source].retries.is_some()),
        };
        if !cause.is_none() && !is_of_dns && self.dns().is_some() && self.clients.get(client).is_some_and(repeats) {
            self.way.surge = (now, cause);
        }
    }

    /// The cause of the retries whose queries have made a DNS pod run out of memory.
    pub(in crate::host) fn surge_behind(&self, now: Time, machine: MachineId, event: &ContainerEvent) -> Cause {
        let (at, cause) = self.way.surge;
        let ContainerEvent::Exited { container, exit } = event else { return Cause::NONE };
        let is_flooded = |ip: PodIp| self.queries_milli(ip, now) > 0 && self.grows_with_queries(machine, ip);
        let is_surge = exit.oom_killed && now <= at + SURGE;
        if is_surge && self.runtimes[&machine].address(&container.pod).is_some_and(is_flooded) {
            cause
        } else {
            Cause::NONE
        }
    }

    fn grows_with_queries(&self, machine: MachineId, pod: PodIp) -> bool {
        let identity = self.runtimes.get(&machine).and_then(|runtime| runtime.identity_at(pod));
        let mut all =
            identity.into_iter().map(|it| self.workloads.of(it)).flat_map(|it| it.containers.values().chain([it]));
        all.any(|it| matches!(it.usage.memory, Some(Level::PerRequest { .. })))
    }
}

impl Walk<'_> {
    pub(super) fn has_dns(&self) -> bool {
        self.host.dns().is_some()
    }

    /// `exists` says whether a complete name exists, given the pod's resolver.
    pub(super) fn search(
        &self,
        from: Sender,
        pod: &Pod,
        host: &str,
        exists: &dyn Fn(&str, &Resolver) -> bool,
    ) -> Search {
        let resolver = Resolver::of(&pod.meta.namespace, &pod.spec, &self.host.plan.networking.dns.searches);
        let names: Vec<_> = resolver.candidates(host).into_iter().map(|it| (Name::from(it.0), it.1)).collect();
        let denial = self.filtered(from, None, &|filter, sender| filter.at_unknown_dns(sender));
        Search {
            found: names.iter().position(|it| exists(&it.0, &resolver)),
            host: host.into(),
            resolver,
            names,
            denial,
        }
    }

    /// Goes on with a look-up until it has the address, has failed, or has to wait.
    pub(super) fn look_up(&mut self, from: Sender, search: &Search, progress: &mut Progress) -> Result<(), Stop> {
        let Search { resolver, names, .. } = search;
        let cache_for = self.host.plan.networking.dns.cache_for;
        let is_cached = cache_for > Duration::ZERO
            && self.memory.answers.get(&(from, search.host.clone())).is_some_and(|until| self.now < *until);
        progress.is_resolved |= is_cached;
        while !progress.is_resolved {
            let place = usize::from(progress.name);
            let Some((name, is_searched)) = names.get(place) else {
                let unknown = Setback::Blocked(Box::new(Blockage::UnknownName { host: search.host.clone() }));
                let failure = self.memory.failures.get(&from).filter(|_| progress.has_failed).cloned();
                return Err(
                    failure.map_or(Stop::refused(Cause::NONE, unknown), |it| Stop::refused(it.cause, it.setback))
                );
            };
            let Err(stop) = self.query(from, search, name) else {
                progress.is_resolved = search.found == Some(place);
                (progress.name, progress.attempt) = (progress.name.saturating_add(1), 0);
                if progress.is_resolved && cache_for > Duration::ZERO {
                    self.memory.answers.insert((from, search.host.clone()), self.now + cache_for);
                }
                continue;
            };
            let is_down = |cache| self.reach(from.machine, cache, from.machine).is_err();
            let service = match self.node_cache(from.machine).is_some_and(is_down) || self.lost_cache(from).is_some() {
                true => Key::new(Kind::Service, "kube-system", "node-local-dns"),
                false => self.host.plan.networking.dns.service.clone(),
            };
            let setback = Setback::Blocked(Box::new(Blockage::Lookup { service, why: Box::new(stop.setback) }));
            let stop = Stop { setback, again: Some(self.now + resolver.timeout), ..stop };
            progress.attempt += 1;
            if u32::from(progress.attempt) >= resolver.attempts {
                // glibc then skips the remaining search domains.
                let next = (place + 1..names.len()).find(|next| !is_searched || !names[*next].1);
                (progress.name, progress.attempt) = (next.map_or(u8::MAX, |next| next as u8), 0);
                progress.has_failed = true;
                self.memory.failures.insert(from, stop.clone());
            }
            if stop.is_silent {
                return Err(stop);
            }
        }
        Ok(())
    }

    /// Sends one query. The answer may be that the name does not exist.
    fn query(&mut self, from: Sender, search: &Search, name: &Name) -> Result<(), Stop> {
        let (dns, cache) = (&self.host.plan.networking.dns, self.node_cache(from.machine));
        if !search.resolver.asks_cluster {
            return Ok(());
        } else if let Some(denial) = search.denial.as_ref().filter(|_| cache.is_some() || !self.has_dns()) {
            return Err(denial.clone());
        } else if let Some(cause) = self.lost_cache(from) {
            return Err(Stop {
                is_silent: true,
                ..Stop::refused(cause, Setback::NotListening { pod: Name::default() })
            });
        } else if let Some(cache) = cache {
            self.answer(from, cache, from.machine)?;
            let key = (Sender { pod: Some(cache), ..from }, name.clone());
            if self.memory.answers.get(&key).is_none_or(|until| *until <= self.now) {
                self.ask_service(Sender { pod: None, ..from })?;
                self.memory.answers.insert(key, self.now + NODE_CACHE_TTL);
            }
            return Ok(());
        } else if dns.loss > 0.0 && self.memory.stream.chance(dns.loss) {
            return Err(Stop::dropped(Cause::NONE, Blockage::Lost));
        }
        self.ask_service(from)
    }

    /// The address of the DNS cache on a machine.
    fn node_cache(&self, machine: MachineId) -> Option<PodIp> {
        let (objects, nodes) = (&self.host.way.objects, &self.host.way.nodes);
        let caches = Some(&objects.node_caches).filter(|it| !it.is_empty())?;
        objects.pod(caches.get(&nodes.get(&machine)?.0)?)?.status.pod_ip
    }

    /// Why the cache that a client asks is gone, if it is.
    fn lost_cache(&self, from: Sender) -> Option<Cause> {
        let lost = Some(&self.host.way.objects.lost_caches).filter(|it| !it.is_empty())?;
        lost.get(&self.host.way.nodes.get(&from.machine)?.0).copied()
    }

    fn ask_service(&mut self, from: Sender) -> Result<(), Stop> {
        if !self.has_dns() {
            return Ok(());
        }
        let to = self.dialled(&self.host.plan.networking.dns.service, Some(PORT), Protocol::Udp);
        let arrival = self.enter(from, from.machine, &to, Entrance::ClusterIp)?;
        self.answer(from, arrival.pod, arrival.machine)?;
        self.without_api(arrival.pod, arrival.machine).map_or(Ok(()), Err)
    }

    /// Lets a DNS pod answer a query.
    fn answer(&mut self, from: Sender, pod: PodIp, machine: MachineId) -> Result<(), Stop> {
        self.reach(from.machine, pod, machine)?;
        if let Some(cause) = self.host.starved_by(machine) {
            let slow = Setback::Slow { pod: self.host.pod_at(machine, Address::Pod(pod)) };
            return Err(Stop { is_silent: true, ..Stop::refused(cause, slow) });
        }
        let rate = self.memory.meters.entry(pod).or_default().add(self.now);
        match self.host.plan.networking.dns.capacity {
            Some(most) if rate > most && self.memory.stream.below(rate) >= most => {
                Err(Stop { is_silent: true, ..Stop::refused(Cause::NONE, Setback::QueueFull) })
            }
            _ => Ok(()),
        }
    }

    /// CoreDNS answers from its last state while the API is gone, but a new process has none. The
    /// API has not heard of such a process either.
    fn without_api(&self, ip: PodIp, machine: MachineId) -> Option<Stop> {
        let host = self.host;
        let mut servers = (1..=host.plan.api_servers.len() as u16).map(|it| &host.processes[&Address::Api(Server(it))]);
        let own = &host.machines[machine.0 as usize];
        if own.lost_api_at.is_none() && servers.any(|server| server.up && host.runs(server.machine)) {
            return None;
        }
        let is_new = host.runtimes.get(&machine)?.restarts_at(ip) > self.pod_at(machine, ip)?.restarts();
        let cause = host.silenced_by(self.now, Address::ApiBalancer).or(own.holds.cause(self.now));
        is_new.then(|| Stop::refused(cause, Setback::Blocked(Box::new(Blockage::WithoutApi))))
    }

    /// Whether every query of a look-up is answered, and none needs to be counted.
    pub(super) fn is_dns_clear(&mut self, from: Sender, search: &Search) -> bool {
        let (host, dns) = (self.host, &self.host.plan.networking.dns);
        let has_cache = self.node_cache(from.machine).is_some() || self.lost_cache(from).is_some();
        if search.found.is_none() || dns.loss > 0.0 || dns.capacity.is_some() || has_cache {
            return false;
        } else if !search.resolver.asks_cluster || !self.has_dns() {
            return !search.resolver.asks_cluster || search.denial.is_none();
        }
        let to = self.dialled(&dns.service, Some(PORT), Protocol::Udp);
        let (pods, cause): (Arc<[PodIp]>, _) = self.endpoints(from.machine, &to, Entrance::ClusterIp);
        let is_clear = |pod: &PodIp| {
            self.arrive(from, &to, *pod, cause).is_ok_and(|it| {
                !host.grows_with_queries(it.machine, it.pod)
                    && host.starved_by(it.machine).is_none()
                    && self.reach(from.machine, it.pod, it.machine).is_ok()
                    && self.without_api(it.pod, it.machine).is_none()
            })
        };
        !pods.is_empty() && pods.iter().all(is_clear)
    }
}
