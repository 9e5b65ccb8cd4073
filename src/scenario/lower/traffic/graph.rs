//! Lowers `graph`: reads its files, resolves its names, and lets the run simulate what is known.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use clustersim_base::words::{count, line_of};
use clustersim_base::{Duration, Name, SortedMap};
use clustersim_manifest::{Concern, Errors, InputError, Node, Path, Syntax};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::container::ProbeKind;
use clustersim_simulator::engine::plan::{self, Behaviour, NeedUse, Needed, behaviour_of};
use clustersim_simulator::engine::plan::{Action, Step};
use serde_json::{Value, json};

use crate::file::{self, During};
use crate::graph::hosts::{Host, Sign};
use crate::graph::prometheus::{self, Measurements};
use crate::graph::{Application, Call, Graph, Necessity};
use crate::lower::Lowering;
use crate::lower::references::of_one;
use crate::lower::workload::workloads_and_pods;
use crate::units::format_duration;
use crate::validator;

const EXPECTED: &str = "a file that sim graph -o has written, or the answer of a Prometheus query in JSON";

/// The time from the creation of a workload until its load begins (our choice).
const START_UP: Duration = Duration::from_secs(30);

static SCHEMA: LazyLock<Value> = LazyLock::new(|| schemars::schema_for!(file::Graph).to_value());

impl Lowering<'_> {
    /// Sets the graph, and adds its known calls to the behaviours. Returns all traffic. `first` has
    /// the objects before the `steps`, if there are any. The first version of each object counts.
    pub fn graph(
        &mut self,
        scenario: &file::Scenario,
        first: &SortedMap<Key, Arc<Object>>,
        steps: &[Step],
        behaviours: &mut BTreeMap<Name, Behaviour>,
    ) -> Vec<file::Traffic> {
        let mut traffic = scenario.traffic.clone();
        let has_calls = behaviours.values().any(Behaviour::has_calls);
        if scenario.graph.is_none() && traffic.is_empty() && !has_calls {
            return traffic;
        }
        let mut objects = Vec::from_iter(self.objects.values().cloned());
        for step in steps.iter().rev() {
            if let Action::Apply(applied) = &step.action {
                objects.extend(applied.iter().cloned());
            }
        }
        objects.extend(first.values().cloned());
        let application = Application::new(&mut objects.iter().map(|object| &**object));
        let mut graph = scenario.graph.as_ref().map(|it| self.stated(it, &application)).unwrap_or_default();
        let load = graph.load.iter().filter(|(service, _)| {
            let is_own = |it: &file::Traffic| self.names_service(it, service);
            !scenario.traffic.iter().any(is_own)
        });
        let is_running = scenario.imported.is_some() || scenario.initial == file::Initial::Running;
        let applied = scenario.workload_at.map_or(Duration::ZERO, |at| at.0);
        let start = if is_running { Duration::ZERO } else { (applied + START_UP).min(self.duration) };
        for (service, curve) in load {
            let (name, namespace, start) = (service.name(), service.namespace(), format_duration(start));
            let written =
                json!({ "service": name, "namespace": namespace, "curve": Graph::points(curve), "start": start });
            traffic.extend(serde_json::from_value(written).ok());
        }
        let own = calls_of_behaviours(&application, behaviours);
        // The test traffic of `sim whatif` comes later, and causes no calls.
        for (ends, call) in graph.real_calls().filter(|(ends, _)| !traffic.is_empty() && !own.contains_key(*ends)) {
            let need = if call.need == Necessity::Unknown { graph.assumed } else { call.need };
            let is_known = need != Necessity::Unknown || call.per_request.is_some();
            if is_known && need != Necessity::None && call.for_requests && !ends.0.kind().is_finite() {
                self.simulate(ends, call, need, behaviours);
            }
        }
        if has_calls {
            self.warn_of_cycles(&Graph { calls: own.clone(), servers: application.servers(), ..Graph::default() });
        }
        graph.calls.extend(own);
        if !traffic.is_empty() && !has_calls && graph.assumed == Necessity::Unknown {
            self.name_inferred_calls(&graph, &application);
        }
        self.graph = graph;
        traffic
    }

    /// Warns of workloads that need each other to become ready.
    fn warn_of_cycles(&mut self, graph: &Graph) {
        for cycle in graph.cycles() {
            let names = cycle.waits.iter().map(|(key, _)| key.name()).collect::<Vec<_>>().join(", ");
            let message = format!("the needs of {names} form a cycle: if all their pods are gone, none becomes ready");
            self.warn(Concern::Other, "behaviours", message);
        }
    }

    /// Says that the traffic does not follow the calls that only settings show.
    fn name_inferred_calls(&mut self, stated: &Graph, application: &Application) {
        let graph = stated.clone().completed(application);
        let is_ignored = |call: &&Call| call.need == Necessity::Unknown && call.per_request.is_none();
        let ignored = graph.calls.values().filter(is_ignored).count();
        if ignored > 0 {
            let calls = count(ignored, "call");
            let message = format!("settings show {calls} that the requests don't make (sim graph; graph.assume)");
            self.assume("traffic", message);
        }
    }

    fn names_service(&self, traffic: &file::Traffic, service: &Key) -> bool {
        let Some(reference) = clustersim_objects::Reference::parse(&traffic.service) else { return false };
        let namespace = reference.namespace.or(traffic.namespace.as_deref());
        self.named(reference.name, namespace, &[Kind::Service]).contains(service)
    }

    /// The graph of the scenario and its files. The resolved scenario gets it without files.
    fn stated(&mut self, written: &file::Graph, application: &Application) -> Graph {
        let (mut graph, mut measurements) = (Graph::default(), Measurements::default());
        self.add_to_graph(written, &mut graph);
        for (index, name) in written.files.iter().enumerate() {
            let Some((shown, bytes)) = self.read_named(name, &format!("graph.files[{index}]")) else { continue };
            let read = clustersim_manifest::text(&shown, &bytes).and_then(|text| match prometheus::is_answer(&text) {
                true => measurements.read(&shown, &text),
                false => self.graph_file(&shown, &bytes, &mut graph),
            });
            read.err().into_iter().for_each(|error| self.errors.push(error));
        }
        graph.assumed = written.assume.filter(|it| *it != Necessity::Unknown).unwrap_or(graph.assumed);
        if !measurements.is_empty() || graph.assumed != Necessity::Unknown {
            graph = graph.completed(application);
        }
        let unmatched = graph.measure(&measurements, application);
        if !unmatched.is_empty() {
            let names = line_of(unmatched, false);
            self.warn(Concern::Mistake, "graph.files", format!("{}: {names}", prometheus::UNMATCHED));
        }
        if !written.files.is_empty() {
            self.resolve_field("graph", &graph.to_json());
        }
        graph
    }

    /// Adds the field `graph` of another file. Errors have their places in that file.
    fn graph_file(&mut self, shown: &str, bytes: &[u8], graph: &mut Graph) -> Result<(), InputError> {
        let root = clustersim_manifest::parse(shown, bytes, Syntax::of(shown, bytes))?.pop();
        let missing =
            || InputError::new(shown, None, "", "the field \"graph\" is missing".to_owned()).expecting(EXPECTED);
        let root = root.filter(|root| root.get("graph").is_some()).ok_or_else(missing)?;
        crate::version(shown, &root)?;
        let (field, mut errors) =
            (root.get("graph").cloned().unwrap_or(Node::from_json(&Value::Null)), Errors::default());
        validator::validate_at(shown, &field, &SCHEMA, &Path::new("graph"), &mut errors);
        if errors.is_empty() {
            let invalid = |error| InputError::new(shown, field.place, "graph", format!("is not valid: {error}"));
            let written: file::Graph = serde_json::from_value(field.to_json()).map_err(invalid)?;
            let (own_root, own_errors) = (std::mem::replace(&mut self.root, root), std::mem::take(&mut self.errors));
            if !written.files.is_empty() {
                self.error("graph.files", "only a scenario can name further files".to_owned(), |error| error);
            }
            self.add_to_graph(&written, graph);
            (self.root, errors) = (own_root, std::mem::replace(&mut self.errors, own_errors));
        }
        errors.into_vec().into_iter().for_each(|error| self.errors.push(InputError { file: shown.into(), ..error }));
        Ok(())
    }

    fn add_to_graph(&mut self, written: &file::Graph, graph: &mut Graph) {
        graph.assumed = written.assume.unwrap_or(graph.assumed);
        let service =
            |this: &mut Self, name: &str, path: String| this.workload_key(name, &None, &path, &[Kind::Service]);
        for (index, entry) in written.entries.iter().enumerate() {
            let key = service(self, &entry.service, format!("graph.entries[{index}].service"));
            let gates = entry.behind.as_ref().map(|names| {
                let path = |at: usize| format!("graph.entries[{index}].behind[{at}]");
                names.iter().enumerate().filter_map(|(at, name)| service(self, name, path(at))).collect()
            });
            graph.gates.extend(key.clone().zip(gates));
            graph.entries.extend(key.map(|key| (key, entry.through.clone())));
        }
        let (kinds, mut calls) = (workloads_and_pods(), crate::graph::Calls::new());
        for (index, call) in written.calls.iter().enumerate() {
            let path = format!("graph.calls[{index}]");
            let from = self.workload_key(&call.from, &None, &format!("{path}.from"), &kinds);
            let Some(ends) = from.zip(service(self, &call.to, format!("{path}.to"))) else { continue };
            let lowered = Call {
                port: call.port.and_then(|port| port.try_into().ok()),
                need: call.need,
                for_requests: call.during.is_empty() || call.during.contains(&During::Requests),
                for_start: call.during.contains(&During::Start),
                per_request: call.per_request,
                found_in: call.found_in.clone(),
            };
            if calls.insert(ends, lowered).is_some() {
                self.error(&path, "an earlier entry has the same caller and Service".to_owned(), |error| error);
            }
        }
        graph.calls.extend(calls);
        for (index, load) in written.load.iter().enumerate() {
            let path = format!("graph.load[{index}]");
            let curve: Vec<(Duration, u64)> = load.curve.iter().map(|point| (point.at.0, point.rate.0)).collect();
            if curve.is_empty() || !curve.is_sorted_by(|one, next| one.0 < next.0) {
                let message = "the curve is empty, or its times don't rise".to_owned();
                self.error(&format!("{path}.curve"), message, |error| error);
                continue;
            }
            self.check_rate(curve.iter().map(|point| point.1).max().unwrap_or(0), &path);
            graph.load.extend(service(self, &load.service, format!("{path}.service")).map(|key| (key, curve)));
        }
    }

    /// Adds a call to the behaviour of its caller. One of unknown need fails no request.
    fn simulate(&mut self, (from, to): &(Key, Key), call: &Call, need: Necessity, all: &mut BTreeMap<Name, Behaviour>) {
        let host = if from.namespace() == to.namespace() {
            to.name().to_owned()
        } else {
            format!("{}.{}", to.name(), to.namespace())
        };
        let written = json!({
            "host": host, "port": call.port, "optional": need != Necessity::Required, "perRequest": call.per_request,
        });
        let written: file::Call = serde_json::from_value(written).expect("these are the fields of a call");
        let (lowered, common) = (self.call(&written, "graph.calls"), all.get(from.name()).cloned().unwrap_or_default());
        let behaviour = all.entry(of_one(from)).or_insert(common);
        let with_it = |calls: &Option<Arc<[Arc<plan::Call>]>>| {
            Some(calls.iter().flat_map(|it| it.iter().cloned()).chain([lowered.clone()]).collect())
        };
        behaviour.containers.values_mut().for_each(|container| container.calls = with_it(&container.calls));
        behaviour.calls = with_it(&behaviour.calls);
    }
}

/// The hosts that a behaviour calls or needs, each with its call.
fn declared(behaviour: &Behaviour) -> impl Iterator<Item = (&Name, Call)> {
    std::iter::once(behaviour).chain(behaviour.containers.values()).flat_map(|it| {
        let calls = it.calls.iter().flat_map(|all| all.iter()).map(|call| (call, true, false));
        let needs = it.needs.iter().flat_map(|all| all.iter()).filter_map(|need| {
            let Needed::Call(call) = &need.on else { return None };
            // The run shows what a probe does to the pods that are ready.
            let blocks = |used: &NeedUse| !matches!(used, NeedUse::Running | NeedUse::Probe(ProbeKind::Liveness));
            let (runs, starts) = (need.uses.contains(&NeedUse::Running), need.uses.iter().any(blocks));
            Some((call, runs, starts))
        });
        calls.chain(needs).map(|(call, for_requests, for_start)| {
            let need = if call.is_optional { Necessity::Optional } else { Necessity::Required };
            (&call.host, Call { port: call.port, need, for_requests, for_start, per_request: None, found_in: None })
        })
    })
}

fn calls_of_behaviours(application: &Application, behaviours: &BTreeMap<Name, Behaviour>) -> crate::graph::Calls {
    let mut calls = crate::graph::Calls::new();
    for caller in application.callers() {
        let behaviour = behaviour_of(behaviours, caller.namespace(), caller.name());
        for (name, found) in behaviour.into_iter().flat_map(declared) {
            let host = Host { name: name.trim_end_matches('.').to_owned(), port: None, sign: Sign::Form };
            let Some(service) = application.resolve(caller.namespace(), &host) else { continue };
            let call = calls.entry((caller.clone(), service)).or_insert_with(|| found.clone());
            call.for_requests |= found.for_requests && found.need == call.need;
            call.for_start |= found.for_start;
            if found.need == Necessity::Required && call.need != found.need {
                *call = found;
            }
        }
    }
    calls
}
