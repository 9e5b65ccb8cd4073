//! Finds the calls that worked before the changes, and no longer do although their Service has
//! endpoints: by a host, a port, a NetworkPolicy, a pod's resolver or a traffic policy.

use clustersim_analysis::model::path_name;
use clustersim_base::words::some_of;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_clients::network::connection::{DNS_PORT, Filter, dialled_port};
use clustersim_manifest::nearest;
use clustersim_objects::images::Rejection;
use clustersim_objects::imported::REDACTED;
use clustersim_objects::kinds::service::ServicePort;
use clustersim_objects::service::selects;
use clustersim_objects::{Key, Kind, Labels, Object, PodsByLabel, Service, Stored};
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_scenario::graph::hosts::Host;
use clustersim_scenario::graph::{
    Application, Call, Evidence, Graph, Mention, Necessity, has_entries, is_exposed, short_name,
};
use clustersim_simulator::engine::plan::Networking;
use clustersim_simulator::engine::remedy::Remedy;
use clustersim_simulator::network::names::{CLUSTER_DOMAIN, Resolver};
use clustersim_simulator::network::policy::{Denial, NETWORK_POLICY, Peer, Policies};
use clustersim_simulator::network::ports::{Protocol, target_port};

use super::{ChangedCalls, CutCall, before};
use crate::judge::Edit;
use crate::judge::rules::commands::answer_of_server;
use crate::judge::{Class, Explanation, FOR_GOOD, Finding, Risk};
use crate::state;

const CONFIG_MAP: Kind = Kind::of_data("ConfigMap");

/// Why a caller does not reach a Service.
enum Cut {
    /// This setting names no Service any more. It is certain if no such Service can exist.
    Host {
        setting: Evidence,
        is_certain: bool,
    },
    NoService,
    NoPort(u16),
    /// The pods of this workload lack the port. One with a name is certain to be missing.
    NoTarget {
        workload: Key,
        is_certain: bool,
    },
    /// The well-known server of this workload does not take the connection.
    Rejected {
        workload: Key,
        why: Rejection,
    },
    Denied {
        denial: Denial,
        port: u16,
    },
    NoDns(Denial),
    /// The caller does not ask the cluster's DNS. It is certain unless it has servers or aliases of
    /// its own.
    NoResolver {
        is_certain: bool,
    },
    /// The Service leads only to pods on the caller's node, and this node has none.
    NotLocal(Name),
}

/// Whether a Service leads only to the pods on the node of its client.
pub fn is_local(service: &Service) -> bool {
    !service.is_headless() && service.spec.rest.get("internalTrafficPolicy").is_some_and(|it| it == "Local")
}

fn no_resolver(from: Peer) -> Option<Cut> {
    let Peer::Pod(pod) = from else { return None };
    let resolver = Resolver::of(pod.namespace, pod.spec, &[]);
    let is_certain = resolver.servers.is_empty() && pod.spec.rest.get("hostAliases").is_none();
    (!resolver.asks_cluster).then_some(Cut::NoResolver { is_certain })
}

fn is_route(key: &Key) -> bool {
    has_entries(key.kind().group(), key.kind().name())
}

/// The objects that decide whether a connection is made, before or after the changes.
struct Network<'o> {
    edit: &'o Edit<'o>,
    application: Application<'o>,
    policies: Policies,
    settings: &'o Networking,
    /// The ready pods, if any Service [`is_local`].
    pods: PodsByLabel<'o>,
}

impl<'o> Network<'o> {
    fn new(edit: &'o Edit, application: Application<'o>, objects: &'o SortedMap<Key, Stored>) -> Network<'o> {
        let settings = &edit.experiment.plan.networking;
        let read = [NETWORK_POLICY, Kind::Namespace].into_iter().flat_map(|kind| state::of_kind(objects, kind));
        let policies = Policies::new(read.map(|(_, object)| object));
        let has_local = state::of_kind(objects, Kind::Service).filter_map(|(_, it)| it.as_service()).any(is_local);
        let pods = state::of_kind(objects, Kind::Pod).take_while(|_| has_local).filter_map(|(_, it)| it.as_pod());
        let pods = PodsByLabel::new(pods.filter(|pod| pod.is_ready() && pod.is_active()));
        Network { edit, application, policies, settings, pods }
    }

    fn filter(&self) -> Filter<'_> {
        let policies = (!self.settings.ignores_policies).then_some(&self.policies);
        Filter { policies, has_open_ports: self.settings.has_open_ports }
    }

    /// What stops the DNS queries of a pod.
    fn at_dns(&self, from: Peer) -> Option<Cut> {
        let Peer::Pod(_) = from else { return None };
        let key = &self.settings.dns.service;
        let blockage = match self.application.behind(key).first().and_then(|server| self.application.get(server)) {
            Some(server) => {
                let port = dialled_port(self.application.service(key)?, Some(DNS_PORT), Protocol::Udp)?;
                self.filter().denial(from, Peer::of(server)?, target_port(&port, server.pod_spec()?)?)
            }
            None => self.filter().at_unknown_dns(from),
        };
        let Some(Blockage::Denied { policies, is_egress, .. }) = blockage else { return None };
        Some(Cut::NoDns(Denial { is_egress, policies }))
    }

    /// The nodes of the ready pods that have these labels.
    fn nodes(&self, namespace: &str, labels: &Labels) -> SortedSet<&'o Name> {
        let pods = self.pods.candidates(namespace, labels).filter(|pod| selects(labels, &pod.meta.labels));
        pods.filter_map(|pod| pod.node.as_ref()).collect()
    }

    /// A node from which a pod finds no endpoint of a Service, because of its traffic policy.
    fn far_node(&self, from: Peer, service: &Service) -> Option<Cut> {
        let Peer::Pod(pod) = from else { return None };
        let served = is_local(service).then(|| self.nodes(&service.meta.namespace, &service.spec.selector));
        let served = served.filter(|nodes| !nodes.is_empty())?;
        self.nodes(pod.namespace, pod.labels)
            .into_iter()
            .find(|node| !served.contains(node))
            .cloned()
            .map(Cut::NotLocal)
    }

    /// What stops a connection to one port of a Service, on the way to any of its workloads.
    fn at_port(&self, from: Peer, service: &Key, port: &ServicePort) -> Option<Cut> {
        self.application.behind(service).into_iter().find_map(|workload| {
            let object = self.application.get(workload).filter(|it| it.pods() > 0 || it.kind().has_pod_per_node())?;
            let lacking = |is_certain| Some(Cut::NoTarget { workload: workload.clone(), is_certain });
            let Some(target) = target_port(port, object.pod_spec()?) else { return lacking(true) };
            let mut filter = self.filter();
            let mut answer = None;
            if target.protocol == Protocol::Tcp && !filter.has_open_ports {
                answer = answer_of_server(self.edit, object, target.number);
                filter.has_open_ports = answer.is_some();
            }
            let Some(blockage) = filter.at_endpoint(from, service, Peer::of(object)?, target) else {
                return Some(Cut::Rejected { workload: workload.clone(), why: answer?.err()? });
            };
            let Blockage::Denied { policies, is_egress, port, .. } = blockage else { return lacking(false) };
            Some(Cut::Denied { denial: Denial { is_egress, policies }, port })
        })
    }

    /// What stops a connection to each of these ports. A client without a known port may use any.
    fn obstacle(&self, from: Peer, key: &Key, ports: &[u16]) -> Option<Cut> {
        let Some(service @ Service { spec, .. }) = self.application.service(key) else { return Some(Cut::NoService) };
        // The graph does not know the protocol of a call.
        let dialled = |number| {
            [Protocol::Tcp, Protocol::Udp, Protocol::Sctp]
                .into_iter()
                .find_map(|protocol| dialled_port(service, Some(number), protocol))
        };
        let at = |number: &u16| match dialled(*number) {
            Some(port) => self.at_port(from, key, &port),
            None => (spec.kind != "ExternalName").then_some(Cut::NoPort(*number)),
        };
        let closed = ports.iter().map(at).collect::<Option<Vec<Cut>>>().and_then(|all| all.into_iter().next());
        closed.or_else(|| no_resolver(from)).or_else(|| self.at_dns(from)).or_else(|| self.far_node(from, service))
    }

    fn ports(&self, service: &Key) -> Vec<u16> {
        self.application.service(service).into_iter().flat_map(|it| &it.spec.ports).map(|it| it.port).collect()
    }

    fn peer(&self, workload: &Key) -> Option<Peer<'o>> {
        Peer::of(self.application.get(workload)?)
    }
}

/// The network before and after the changes.
struct Comparison<'r> {
    edit: &'r Edit<'r>,
    old: Network<'r>,
    new: Network<'r>,
}

/// Whether two versions of a workload have a host in the same setting. The name of a ConfigMap may
/// end in a hash of its contents.
fn is_same_setting(one: &Evidence, other: &Evidence) -> bool {
    if let (Evidence::ConfigMap(one), Evidence::ConfigMap(other)) = (one, other) {
        one.key == other.key
    } else {
        one == other
    }
}

impl Comparison<'_> {
    /// The Service that a host names after the changes. It may have been deleted.
    fn resolve(&self, caller: &Key, host: &Host, old: &[Mention]) -> Option<Key> {
        let domain = host.parts().1;
        // Without the old values, a domain of the cluster's own can't be told from a wrong one.
        let is_usual = domain.is_none_or(|it| ["", CLUSTER_DOMAIN].contains(&it)) || old.is_empty();
        (is_usual || old.iter().any(|it| it.host.parts().1 == domain)).then_some(())?;
        [&self.new, &self.old].into_iter().find_map(|it| it.application.resolve(caller.namespace(), host))
    }

    /// A setting that has lost the name of a Service, and has got one of the cluster that is none.
    fn lost_host(&self, (caller, service): &(Key, Key), call: &Call, [old, new]: &[Vec<Mention>; 2]) -> Option<Cut> {
        let names_it = |it: &&Mention| self.resolve(caller, &it.host, old).as_ref() == Some(service);
        let settings = old.iter().filter(names_it).map(|it| &it.found_in).chain(&call.found_in);
        settings.into_iter().find_map(|setting| {
            let within = |all: &'_ [Mention]| {
                all.iter().filter(names_it).filter(|it| is_same_setting(&it.found_in, setting)).count()
            };
            (within(new) < within(old).max(1)).then_some(())?;
            let is_new = |it: &&Mention| !old.iter().any(|known| known.host.name == it.host.name);
            let added = new.iter().filter(|it| is_same_setting(&it.found_in, setting)).filter(is_new);
            let mut dangling = added.filter(|it| self.resolve(caller, &it.host, old).is_none());
            dangling.find_map(|Mention { host, found_in, .. }| {
                let (labels, domain) = host.parts();
                let is_inside = labels.len() == 1 || domain.is_some() || host.name.ends_with(".local");
                let is_near = labels.iter().any(|label| nearest(label, [service.name()]).is_some());
                let is_inside = is_inside || (labels.len() == 2 && labels[1] == service.namespace());
                let is_certain = is_inside && (is_near || !self.edit.lacks_dump());
                (is_inside || (is_near && labels.len() == 2))
                    .then(|| Cut::Host { setting: found_in.clone(), is_certain })
            })
        })
    }

    /// What newly stops a call. `mentions` are those of a caller whose settings have changed.
    fn cut(&self, ends: &(Key, Key), call: &Call, mentions: Option<&[Vec<Mention>; 2]>) -> Option<Cut> {
        let ((caller, service), from) = (ends, self.new.peer(&ends.0)?);
        let stated = |network: &Network| call.port.map_or_else(|| network.ports(service), |port| vec![port]);
        let is_added =
            self.old.application.service(service).is_none() && self.new.application.service(service).is_some();
        let old_peer = self.old.peer(caller).filter(|_| !is_added);
        let old_cut = old_peer.and_then(|it| self.old.obstacle(it, service, &stated(&self.old)));
        // Such a call has worked from other nodes.
        let was_partial = matches!(old_cut, Some(Cut::NotLocal(_)));
        (old_cut.is_none() || was_partial).then_some(())?;
        let is_news = |cut: &Cut| !(was_partial && matches!(cut, Cut::NotLocal(_)));
        let Some(both @ [old, new]) = mentions else {
            // The program of a new image may know a new port.
            let images = |network: &Network| {
                Vec::from_iter(
                    network.application.get(caller).into_iter().flat_map(state::containers).map(|it| it.image.clone()),
                )
            };
            let knows = images(&self.old) != images(&self.new) || is_added;
            return self
                .new
                .obstacle(from, service, &stated(if knows { &self.new } else { &self.old }))
                .filter(is_news);
        };
        let ports = |all: &[Mention]| -> SortedSet<u16> {
            let own = all.iter().filter(|it| self.resolve(caller, &it.host, old).as_ref() == Some(service));
            own.filter_map(|it| it.host.port).collect()
        };
        let (had, has) = (ports(old), ports(new));
        let is_new =
            |port: &u16| !had.contains(port) && (!had.is_empty() || call.port.is_none_or(|it| !has.contains(&it)));
        let dialled = has.iter().filter(|port| is_new(port) || call.port == Some(**port));
        let mut dialled: Vec<Vec<u16>> = dialled.map(|port| vec![*port]).collect();
        dialled
            .extend(has.is_empty().then(|| if had.is_empty() { stated(&self.new) } else { self.new.ports(service) }));
        self.lost_host(ends, call, both)
            .or_else(|| dialled.iter().find_map(|it| self.new.obstacle(from, service, it).filter(is_news)))
    }

    /// The cause in words, and the object that has it.
    fn explain(&self, cut: &Cut, caller: &Key, service: &Key) -> (Explanation, Key) {
        let policies = |denial: &Denial| some_of(denial.policies.iter().map(path_name));
        let culprit = |denial: &Denial| {
            denial.policies.iter().find(|it| self.edit.written.contains(*it)).unwrap_or(caller).clone()
        };
        let (cause, object) = match cut {
            Cut::Host { setting, .. } => {
                let config = if let Evidence::ConfigMap(it) = setting { Some(&it.name) } else { None };
                let object =
                    config.map_or_else(|| caller.clone(), |name| Key::new(CONFIG_MAP, caller.namespace(), name));
                (format!("{setting} named this Service, and now names none that exists"), object)
            }
            Cut::NoService => ("the Service is deleted".to_owned(), service.clone()),
            Cut::NoPort(port) => (format!("the Service has no port {port}"), service.clone()),
            Cut::NoTarget { workload, .. } => {
                (format!("the Service leads to a port that {} does not declare", path_name(workload)), workload.clone())
            }
            Cut::Rejected { workload, why } => (format!("{} {why}", path_name(workload)), workload.clone()),
            Cut::Denied { denial, port } => {
                let way = if denial.is_egress { "egress" } else { "ingress" };
                (
                    format!("no {way} rule of the NetworkPolicy {} allows it on port {port}", policies(denial)),
                    culprit(denial),
                )
            }
            Cut::NoDns(denial) => {
                (format!("no rule of the NetworkPolicy {} allows its DNS queries", policies(denial)), culprit(denial))
            }
            Cut::NoResolver { .. } => {
                ("its dnsPolicy and hostNetwork keep it from asking the cluster's DNS".to_owned(), caller.clone())
            }
            Cut::NotLocal(node) => {
                (format!("the Service has internalTrafficPolicy Local, and no pod on {node}"), service.clone())
            }
        };
        let lacks_policies = self.edit.experiment.plan.imported.is_some() && self.old.policies.is_empty();
        let doubt = match cut {
            Cut::Host { is_certain: false, .. } => Some("the new host may exist elsewhere"),
            Cut::NoTarget { is_certain: false, .. } => Some("a program may listen on such a port"),
            Cut::Denied { .. } | Cut::NoDns(_) if lacks_policies => Some("the dump has no NetworkPolicies"),
            Cut::NoResolver { is_certain: false } => Some("its own servers or aliases may know the name"),
            Cut::NotLocal(_) if self.edit.experiment.question.manifests.is_some() => Some("the nodes are assumed"),
            Cut::Host { .. } | Cut::NoTarget { .. } | Cut::Denied { .. } | Cut::NoDns(_) => None,
            Cut::NoService | Cut::NoPort(_) | Cut::NoResolver { .. } | Cut::NotLocal(_) => None,
            Cut::Rejected { .. } => None,
        };
        let remedy = match cut {
            Cut::Rejected { why, .. } => Some(Remedy::Other(why.remedy())),
            Cut::NoResolver { .. } => Some("use ClusterFirst, or with hostNetwork ClusterFirstWithHostNet".into()),
            Cut::NotLocal(_) => {
                Some(Remedy::of_blockage(&Blockage::NoLocalEndpoint { service: service.clone(), lag: None }))
            }
            Cut::Host { .. } | Cut::NoTarget { .. } | Cut::Denied { .. } | Cut::NoDns(_) => None,
            Cut::NoService | Cut::NoPort(_) => None,
        };
        (
            doubt.into_iter().fold(Explanation { instead: remedy, ..Explanation::new(cause) }, Explanation::unsure),
            object,
        )
    }

    fn finding(&self, (caller, service): &(Key, Key), call: &Call, cut: &Cut) -> Finding {
        let (why, culprit) = self.explain(cut, caller, service);
        let callee = short_name(service, caller.namespace());
        let summary = format!("{} can't reach {callee}", path_name(caller));
        let (class, summary, why) = match call.need {
            Necessity::Required => (Class::CutCall, summary, why),
            Necessity::Unknown if why.is_unsure => (Class::CutCall, summary, why),
            Necessity::Unknown => (Class::CutCall, summary, why.unsure("whether it needs this call is not known")),
            Necessity::Optional | Necessity::None => (Class::Dip, format!("{summary}, which is optional"), why),
        };
        let finding = Finding::contradiction(class, Risk::Of(Class::CutCall), caller, summary, why)
            .detailed(callee.replace('/', "."));
        finding.affecting(&culprit, &[caller]).down_for(FOR_GOOD)
    }

    /// An entry that a policy has closed to its users, or to the pods behind one of its `gates`.
    fn closed_entry(&self, service: &Key, gates: Option<&SortedSet<Key>>) -> Option<Finding> {
        let is_exposed = is_exposed(self.new.application.service(service)?);
        let denied = |network: &Network, from| network.obstacle(from, service, &network.ports(service));
        let cut_off = |old, new| {
            denied(&self.new, new).filter(|cut| matches!(cut, Cut::Denied { .. }) && denied(&self.old, old).is_none())
        };
        // Requests come from outside, or from the pods of a proxy that may be anywhere.
        let mut clients = [Some(Peer::Anyone), is_exposed.then_some(Peer::Outside(None))].into_iter().flatten();
        let of_gate = |gate: &Key| {
            self.new.application.behind(gate).into_iter().find_map(|it| cut_off(self.old.peer(it)?, self.new.peer(it)?))
        };
        let (of_all, of_gates) =
            (clients.find_map(|it| cut_off(it, it)), Vec::from_iter(gates.into_iter().flatten().map(of_gate)));
        let has_open_gate = of_all.is_none() && of_gates.iter().any(Option::is_none);
        let (why, culprit) = self.explain(&of_all.or(of_gates.into_iter().flatten().next())?, service, service);
        let why = match (has_open_gate, self.edit.lacks_dump()) {
            (true, _) => why.unsure("another ingress controller may serve its users"),
            (false, true) => why.unsure("the cluster may have further policies"),
            (false, false) => why,
        };
        let summary = format!("users can't reach {}", path_name(service));
        let finding = Finding::contradiction(Class::CutCall, Risk::Of(Class::CutCall), service, summary, why);
        Some(finding.affecting(&culprit, &self.new.application.behind(service)).down_for(FOR_GOOD))
    }

    /// The hosts of the callers whose settings have changed, before and after.
    fn changed_settings(&self, masked: &[&Object]) -> SortedMap<Key, [Vec<Mention>; 2]> {
        let written: SortedSet<Key> =
            self.edit.written.iter().cloned().chain(masked.iter().map(|it| it.key())).collect();
        let namespaces: SortedSet<&str> =
            written.iter().filter(|it| it.kind() == CONFIG_MAP).map(Key::namespace).collect();
        let callers =
            self.new.application.callers().filter(|it| written.contains(*it) || namespaces.contains(it.namespace()));
        let both = |caller: &Key| (caller.clone(), [&self.old, &self.new].map(|it| it.application.mentions(caller)));
        callers.map(both).filter(|(_, [old, new])| old != new).collect()
    }
}

pub fn find(edit: &Edit, known: &Graph) -> ChangedCalls {
    let objects = edit.after;
    // An import has removed the values of settings, so the live objects don't show the new ones.
    let is_masked =
        |it: &&Object| edit.get(&it.key()).is_some_and(|live| live.to_json().to_string().contains(REDACTED));
    let masked: Vec<&Object> =
        edit.applied().filter(|_| edit.experiment.plan.imported.is_some()).filter(is_masked).collect();
    let after = Application::new(&mut objects.values().map(|stored| &*stored.object).chain(masked.iter().copied()));
    let both = Comparison {
        edit,
        old: Network::new(edit, before(edit), edit.before),
        new: Network::new(edit, after, objects),
    };
    let (changed, after) = (both.changed_settings(&masked), &both.new.application);
    let mut graph = known.clone();
    graph.calls.retain(|ends, call| {
        let Some(mentions @ [old, new]) = changed.get(&ends.0) else { return after.get(&ends.0).is_some() };
        let names_it =
            |all: &[Mention]| all.iter().any(|it| both.resolve(&ends.0, &it.host, old).as_ref() == Some(&ends.1));
        !names_it(old) || names_it(new) || both.lost_host(ends, call, mentions).is_some()
    });
    for caller in changed.keys() {
        let had = both.old.application.calls_of(caller);
        for (service, new) in after.calls_of(caller) {
            let waits = had.get(&service).is_some_and(|it| it.for_start);
            let call =
                graph.calls.entry((caller.clone(), service)).or_insert(Call { need: known.assumed, ..new.clone() });
            call.for_start = if waits == new.for_start { call.for_start } else { new.for_start };
        }
    }
    for (service, way) in after.entries() {
        graph.entries.entry(service).or_insert_with(|| vec![way]);
    }
    if edit.written.iter().any(is_route) {
        // The routes are the new ones, but a deleted controller may still be meant.
        let old = edit.before.values().map(|it| &*it.object).filter(|it| !is_route(&it.key()));
        let gates = Application::new(&mut old.chain(objects.values().map(|it| &*it.object))).gates();
        let old_gates = both.old.application.gates();
        for entry in gates.keys().chain(old_gates.keys()).filter(|entry| gates.get(*entry) != old_gates.get(*entry)) {
            graph.gates.insert(entry.clone(), gates.get(entry).cloned().unwrap_or_default());
        }
    }
    // A Service that has lost its workloads still stands for them.
    let servers = after.servers().into_iter().filter(|(key, all)| !all.is_empty() || !known.servers.contains_key(key));
    graph.servers.extend(servers);

    let mut cuts = Vec::new();
    for (ends, call) in graph.real_calls() {
        // A ConfigMap that many workloads share names more Services than each of them calls.
        let is_guess = !known.calls.contains_key(ends) && matches!(call.found_in, Some(Evidence::ConfigMap(_)));
        let Some(cut) = both.cut(ends, call, changed.get(&ends.0)).filter(|_| !is_guess) else { continue };
        let (caller, service) = ends.clone();
        let is_by_setting = matches!(cut, Cut::Host { .. } | Cut::NoPort(_));
        let cut_call = CutCall { caller, service, matters: call.matters(), is_by_setting };
        cuts.push(Finding { cut: Some(cut_call), ..both.finding(ends, call, &cut) });
    }
    for service in known.entries.keys() {
        let Some(finding) = both.closed_entry(service, graph.gates.get(service)) else { continue };
        let cut = CutCall { caller: service.clone(), service: service.clone(), matters: true, is_by_setting: false };
        cuts.push(Finding { cut: Some(cut), ..finding });
    }
    ChangedCalls { graph, cuts }
}
