//! The graph of an application: which workload calls which Service, and which Services are its
//! entries.
//!
//! | module | job |
//! | --- | --- |
//! | [`hosts`] | the words of a text that may be hosts |
//! | `settings` | the texts that a workload's programs read |
//! | `application` | the calls and entries that objects show |
//! | `gates` | the ingress controllers and gateways in front of entries |
//! | [`prometheus`] | the calls and the load that a query has measured |
//! | `cycles` | workloads that wait for each other |
//! | `dead_ends`, `dead_addresses` | the selectors, ports, routes and settings that lead nowhere |
//! | `written` | the graph as a file, and in words |
//!
//! Invariants: a graph has names of objects and settings, and never a value. Secrets are not read.
//! A call that was only inferred is never simulated.

mod application;
mod cycles;
mod dead_addresses;
mod dead_ends;
mod gates;
pub mod hosts;
pub mod prometheus;
mod settings;
mod written;

use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_objects::Key;

pub use crate::file::{Evidence, Necessity};
pub use application::{Application, has_entries, is_exposed};
pub use cycles::Cycle;
pub use dead_ends::{ADDED_LABELS, Extent, dead_ends, is_typo};
pub use settings::Mention;
pub use written::short_name;

/// A workload's use of a Service.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    pub port: Option<u16>,
    pub need: Necessity,
    /// Whether running pods use the Service.
    pub for_requests: bool,
    /// Whether new pods wait for it.
    pub for_start: bool,
    pub per_request: Option<f64>,
    /// `None` for a call that a user has stated.
    pub found_in: Option<Evidence>,
}

impl Call {
    /// Whether the caller may fail without the Service.
    pub fn matters(&self) -> bool {
        matches!(self.need, Necessity::Unknown | Necessity::Required)
    }
}

/// Calls by caller and Service.
pub type Calls = SortedMap<(Key, Key), Call>;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Graph {
    /// The Services that users reach, each with the ways in words.
    pub entries: SortedMap<Key, Vec<String>>,
    /// For an entry: the Services of the ingress controllers or gateways that pass its requests on.
    pub gates: SortedMap<Key, SortedSet<Key>>,
    pub calls: Calls,
    /// For each Service: times since the start, with thousandths of requests per second.
    pub load: SortedMap<Key, Vec<(Duration, u64)>>,
    /// The need of calls whose own is unknown.
    pub assumed: Necessity,
    /// The workloads behind each Service with a selector. [`Graph::completed`] sets it.
    pub servers: SortedMap<Key, Vec<Key>>,
}

impl Graph {
    /// Adds what the objects show. The calls that the graph has keep their needs.
    pub fn completed(mut self, application: &Application) -> Graph {
        // A file may be older than the objects.
        for ((_, service), call) in self.calls.iter_mut().filter(|(_, call)| call.found_in.is_some()) {
            call.port = call.port.filter(|port| application.has_port(service, *port));
        }
        for caller in application.callers() {
            for (service, found) in application.calls_of(caller) {
                let call = self.calls.entry((caller.clone(), service)).or_insert_with(|| found.clone());
                (call.port, call.for_start) = (call.port.or(found.port), call.for_start || found.for_start);
            }
        }
        for (service, way) in application.entries() {
            let ways = self.entries.entry(service).or_default();
            ways.extend((!ways.contains(&way)).then_some(way));
        }
        application.gates().into_iter().for_each(|(entry, gates)| _ = self.gates.entry(entry).or_insert(gates));
        self.servers = application.servers();
        self
    }

    /// Gives the calls whose need is unknown the assumed one.
    pub fn with_assumed_needs(mut self) -> Graph {
        let assumed = self.assumed;
        self.calls.values_mut().filter(|call| call.need == Necessity::Unknown).for_each(|call| call.need = assumed);
        self
    }

    /// Adds the look-ups that each caller needs for its calls. A short outage of the DNS Service
    /// (`is_short`) may pass unnoticed, because of caches and open connections.
    pub fn with_look_ups(mut self, dns: &Key, is_short: bool) -> Graph {
        let mut look_ups = Calls::new();
        for ((caller, _), call) in self.calls.iter().filter(|((_, service), call)| call.matters() && service != dns) {
            let plain = Call { port: None, need: Necessity::Unknown, per_request: None, found_in: None, ..*call };
            let look_up = look_ups.entry((caller.clone(), dns.clone())).or_insert(plain);
            look_up.for_requests |= call.for_requests;
            look_up.for_start |= call.for_start;
            if call.need == Necessity::Required && call.for_requests && !is_short {
                look_up.need = Necessity::Required;
            }
        }
        look_ups.into_iter().for_each(|(ends, call)| _ = self.calls.entry(ends).or_insert(call));
        self
    }

    pub fn is_empty(&self) -> bool {
        self.calls.is_empty() && self.entries.is_empty() && self.load.is_empty()
    }

    /// The calls that exist.
    pub fn real_calls(&self) -> impl Iterator<Item = (&(Key, Key), &Call)> {
        self.calls.iter().filter(|(_, call)| call.need != Necessity::None)
    }

    /// The Services that are no entries, and that nothing is known to call. Many programs have the
    /// names of their Services in their code.
    pub fn without_caller(&self) -> Vec<&Key> {
        let called: SortedSet<&Key> =
            self.real_calls().map(|((_, service), _)| service).chain(self.gates.values().flatten()).collect();
        // Every pod may ask the cluster's DNS.
        let is_known = |it: &Key| self.entries.contains_key(it) || ["kube-dns", "dns-default"].contains(&it.name());
        self.servers.keys().filter(|it| !called.contains(it) && !is_known(it)).collect()
    }
}
