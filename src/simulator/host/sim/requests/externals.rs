//! The hosts outside the cluster that pods call. Each has an address on the machine `outside`, and
//! answers any number of requests.

use clustersim_base::{Cause, Duration, Name, SortedMap, Time};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Address, Conn, HttpResponse, MachineId, Server};

use crate::engine::plan::{Down, ExternalTrouble, Plan, is_api_server};
use crate::engine::run::event::HostEvent;
use crate::engine::{Host, Queue};
use crate::host::sim::SimHost;
use crate::host::sim::way::route::Way;
use crate::models::distribution::Distribution;

/// The first address: 198.18.0.0/15 is reserved for tests (RFC 2544).
const FIRST: u32 = u32::from_be_bytes([198, 18, 0, 1]);

#[derive(Clone)]
pub(in crate::host) struct Externals {
    /// The names and usual latencies, in the order of the names and of the addresses.
    hosts: Vec<(Name, Distribution)>,
    pub(in crate::host::sim) machine: MachineId,
    /// Whether one of the hosts is the Service `kubernetes`.
    pub(in crate::host::sim) has_api_server: bool,
    /// Whether that Service has had an endpoint.
    pub(in crate::host::sim) has_api_served: bool,
    /// The active faults by their numbers. The last one of a host counts.
    pub troubles: SortedMap<u32, (ExternalTrouble, Cause)>,
}

impl Externals {
    /// The plan must have been prepared: its last machine is `outside`.
    pub(in crate::host::sim) fn new(plan: &Plan) -> Externals {
        Externals {
            hosts: plan.external.iter().map(|(host, latency)| (host.clone(), latency.clone())).collect(),
            machine: MachineId(plan.machines.len().saturating_sub(1) as u32),
            has_api_server: plan.external.keys().any(|host| is_api_server(host, "default")),
            has_api_served: false,
            troubles: SortedMap::new(),
        }
    }

    pub(in crate::host::sim) fn address_of(&self, host: &Name) -> Option<PodIp> {
        self.hosts.binary_search_by(|(name, _)| name.cmp(host)).ok().map(|index| PodIp(FIRST + index as u32))
    }

    /// The name and the usual latency of the host with this address.
    pub(in crate::host::sim) fn at(&self, address: PodIp) -> Option<&(Name, Distribution)> {
        self.hosts.get(address.0.checked_sub(FIRST)? as usize)
    }

    pub(in crate::host::sim) fn trouble(&self, host: &Name) -> Option<&(ExternalTrouble, Cause)> {
        self.troubles.values().rev().find(|(trouble, _)| trouble.on.0 == *host)
    }
}

impl SimHost {
    /// Whether the Service `kubernetes` has an endpoint.
    pub(in crate::host::sim) fn has_api_server(&self) -> bool {
        let mut servers = (1..=self.plan.api_servers.len() as u16).map(|n| &self.processes[&Address::Api(Server(n))]);
        servers.any(|server| server.balanced)
    }

    /// The way from a machine to this host, if it is the Service `kubernetes` and no API server
    /// answers there.
    pub(in crate::host::sim) fn way_without_api(&self, now: Time, from: MachineId, host: &Name) -> Option<Way> {
        if !self.externals.has_api_server || !is_api_server(host, "default") {
            return None;
        }
        let cause = || self.silenced_by(now, Address::ApiBalancer);
        if self.machines[from.0 as usize].lost_api_at.is_some() {
            let setback = Setback::TimedOut { pod: Name::default(), from: Name::default(), is_busy: false };
            return Some(Way::Silent {
                again: None,
                cause: self.links.cut_around(from).unwrap_or_else(cause),
                setback,
            });
        }
        // A cluster that runs from the start had its servers before they have booted here, so their
        // first boot is no outage unless a fault holds it up.
        let is_down = !self.has_api_server() && (self.externals.has_api_served || !cause().is_none());
        is_down.then(|| Way::Refused { cause: cause(), setback: Setback::NotListening { pod: Name::default() } })
    }

    pub(in crate::host::sim) fn way_to_external(&self, now: Time, from: MachineId, host: &Name) -> Way {
        if let Some(way) = self.way_without_api(now, from, host) {
            return way;
        }
        let Some(pod) = self.externals.address_of(host) else {
            return Way::Refused { cause: Cause::NONE, setback: Setback::UnknownHost };
        };
        match self.externals.trouble(host).and_then(|(trouble, cause)| Some((trouble.down?, *cause))) {
            None => Way::To { pod, machine: self.externals.machine, cause: Cause::NONE },
            Some((Down::Refused, cause)) => {
                Way::Refused { cause, setback: Setback::NotListening { pod: Name::default() } }
            }
            Some((Down::Silent, cause)) => {
                let setback = Setback::TimedOut { pod: Name::default(), from: Name::default(), is_busy: false };
                Way::Silent { again: None, cause, setback }
            }
        }
    }

    /// A request of `client` arrives at an outside host at the time `at`.
    pub(in crate::host::sim) fn reach_external(
        &mut self,
        at: Time,
        (conn, client): (Conn, Address),
        ip: PodIp,
        queue: &mut Queue,
    ) {
        let Some((host, usual)) = self.externals.at(ip) else { return };
        let (trouble, cause) = self.externals.trouble(host).map(|(trouble, cause)| (trouble, *cause)).unzip();
        let takes = trouble.and_then(|it| it.latency.as_ref()).unwrap_or(usual).sample(&mut self.served);
        let (takes, setback) = match trouble.map(|it| (it.down, it.error_rate)) {
            Some((Some(Down::Silent), _)) => return,
            Some((Some(Down::Refused), _)) => (Duration::ZERO, Setback::NotListening { pod: Name::default() }),
            Some((None, rate)) if self.served.chance(rate) => (takes, Setback::Errors { pod: Name::default() }),
            Some((None, _)) | None => {
                return SimHost::push_host(queue, at + takes, HostEvent::Served(conn, HttpResponse::Ok), Cause::NONE);
            }
        };
        let cause = cause.unwrap_or_default();
        self.setbacks.note(client, cause, setback);
        SimHost::push_host(queue, at + takes, HostEvent::Served(conn, HttpResponse::Unavailable), cause);
    }
}
