//! Follows harm along the calls of an application to its entries.
//!
//! A *break* is a Service without an endpoint, or a call that the changes have cut (`cuts`). It
//! spreads to the callers (`spread`). It is harm along calls that are known to be required, and
//! makes the verdict unsure along calls whose need is unknown.

mod cuts;
mod spread;

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_base::{SortedSet, Time};
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::graph::{Application, Cycle, Graph};

use super::{About, Class, Explanation, FOR_GOOD, Finding, Risk};
use crate::Assumption;
use crate::run::ObservedRun;

pub use spread::FailedEntry;

/// The graph before the changes. All runs of an experiment share it.
#[derive(Debug, Default)]
pub struct KnownGraph {
    pub graph: Graph,
    /// The findings about cycles that the cluster has without any change.
    pub cycles: Vec<Finding>,
    /// The same graph as a file, with the needs as they were stated.
    pub file: String,
}

/// The graph in an answer. Its JSON is that of `sim graph --json`.
#[derive(Clone, Debug, Default)]
pub struct SharedGraph(pub(crate) Arc<KnownGraph>);

impl SharedGraph {
    pub(crate) fn has_no_services(&self) -> bool {
        self.0.graph.is_empty() && self.0.graph.servers.is_empty()
    }

    /// The file for `--graph`. `None` if there is nothing to correct.
    pub fn file(&self) -> Option<&str> {
        (!self.0.graph.is_empty()).then_some(&self.0.file)
    }
}

impl serde::Serialize for SharedGraph {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.graph.to_report().serialize(serializer)
    }
}

/// Something that callers can't reach.
struct Break {
    /// The position of its finding.
    finding: usize,
    service: Key,
    /// `None` if no caller reaches the Service, and the Service itself if its users don't.
    caller: Option<Key>,
    /// When it lasts. An end of `Time::NEVER` is for good.
    times: Vec<(Time, Time)>,
}

impl Break {
    fn is_for_good(&self) -> bool {
        self.times.last().is_some_and(|(_, until)| *until == Time::NEVER)
    }
}

fn before<'r>(run: &'r ObservedRun) -> Application<'r> {
    Application::new(&mut run.before.values().map(|stored| &*stored.object))
}

fn known<'r>(run: &'r ObservedRun) -> &'r KnownGraph {
    run.experiment.known_graph.get_or_init(|| {
        let graph = run.experiment.stated_graph.as_ref().clone().completed(&before(run));
        let (file, graph) = (graph.to_file(), graph.with_assumed_needs());
        Arc::new(KnownGraph { cycles: graph.cycles().iter().map(cold_start).collect(), graph, file })
    })
}

fn cold_start(cycle: &Cycle) -> Finding {
    let workloads: Vec<&Key> = cycle.waits.iter().map(|(workload, _)| workload).collect();
    let names = clustersim_base::words::some_of(workloads.iter().map(|it| path_name(it)));
    let may = if cycle.is_certain { "" } else { "may " };
    let summary = format!("{names} {may}never start again after all their pods are down");
    let why = Explanation::new(cycle.words()).instead("let one of them start without waiting");
    let why = if cycle.is_certain { why } else { why.unsure("whether they wait for ever is not known") };
    let finding = Finding::contradiction(Class::Latent, Risk::ColdStart, workloads[0], summary, why);
    finding.affecting(workloads[0], &workloads)
}

/// The Services that other judges have found without an endpoint.
fn outages(run: &ObservedRun, found: &[Finding]) -> Vec<Break> {
    let outage = |(number, finding): (usize, &Finding)| {
        let About::Object(service) = &finding.subject else { return None };
        let is_down = finding.would_be == Class::NoEndpoint && service.kind() == Kind::Service;
        let gauge = run.measured.gauges.get(service).filter(|_| is_down)?;
        let empty = gauge.spans(Time::NEVER).filter(|(.., level)| level.ready < level.needed);
        let mut times: Vec<(Time, Time)> = empty.map(|(from, until, _)| (from, until)).collect();
        // A Service with a wrong port has endpoints.
        if finding.outage == FOR_GOOD && times.last().is_none_or(|(_, until)| *until != Time::NEVER) {
            times.push((run.measured.begin, Time::NEVER));
        }
        Some(Break { finding: number, service: service.clone(), caller: None, times })
    };
    found.iter().enumerate().filter_map(outage).collect()
}

/// Adds the findings about calls, entries and cycles, and tells each break what it takes down.
pub fn add_findings(run: &ObservedRun, found: &mut Vec<Finding>) {
    let (known, mut breaks) = (known(run), outages(run, found));
    // With the policy Local, it is enough that pods move.
    let is_local =
        |(ends, _): (&(Key, Key), _)| run.get(&ends.1).and_then(|it| it.as_service()).is_some_and(cuts::is_local);
    let is_altered = run.written.iter().any(|key| key.kind() != Kind::Node)
        || run.applied().next().is_some()
        || known.graph.real_calls().any(is_local);
    let changed = is_altered.then(|| cuts::find(run, &known.graph, found, &mut breaks));
    let graph = changed.as_ref().unwrap_or(&known.graph);
    if changed.is_some() || !known.cycles.is_empty() {
        let down: SortedSet<&Key> = breaks.iter().filter(|it| it.caller.is_none()).map(|it| &it.service).collect();
        let old = known.graph.cycles();
        let is_news = |cycle: &&Cycle| !old.contains(cycle) || cycle.waits.iter().all(|(_, it)| down.contains(&it));
        found.extend(graph.cycles().iter().filter(is_news).map(cold_start));
    }
    let dns = breaks.iter().find(|it| it.caller.is_none() && it.service == run.experiment.plan.networking.dns.service);
    let with_look_ups = dns.map(|it| graph.clone().with_look_ups(&it.service, !it.is_for_good()));
    spread::to_entries(run, with_look_ups.as_ref().unwrap_or(graph), &breaks, found);
}

/// What is assumed about the load balancers in front of the entries that lose pods.
pub fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let (graph, balancers) = (&known(run).graph, &run.experiment.plan.networking.balancers);
    let loses_pods = |entry: &&Key| {
        let mut workloads = graph.servers.get(*entry).into_iter().flatten();
        workloads.any(|it| run.touched.get(it).is_some_and(|it| !it.ended.is_empty()))
    };
    let named = |is_meant: &dyn Fn(&Key) -> bool| -> SortedSet<String> {
        graph.entries.keys().filter(loses_pods).filter(|it| is_meant(it)).map(path_name).collect()
    };
    // A balancer that sends to all nodes needs to know nothing about pods.
    let is_routed = |entry: &Key| {
        let is_plain = run.object(entry).and_then(Object::as_service).is_some_and(|it| it.spec.kind == "ClusterIP");
        is_plain && !balancers.contains_key(entry) && graph.gates.get(entry).is_none_or(SortedSet::is_empty)
    };
    let is_assumed = |entry: &Key| balancers.get(entry).is_some_and(|it| it.is_assumed);
    let all = [
        (
            "the load balancer of {} takes a node out after 3 checks of 10 s (networking.loadBalancers)",
            named(&is_assumed),
        ),
        ("the Ingress or route of {} learns of its pods at once (networking.loadBalancers)", named(&is_routed)),
    ];
    all.into_iter().filter_map(|(template, names)| Assumption::naming(template, names)).collect()
}

/// Whether the user has accepted a finding.
fn is_accepted(run: &ObservedRun, finding: &Finding) -> bool {
    run.experiment.question.accepted.iter().any(|it| it.covers(finding))
}
