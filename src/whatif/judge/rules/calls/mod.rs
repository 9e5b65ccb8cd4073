//! Compares the calls of an application before and after the changes: the calls that are cut, and
//! the cycles that never start cold.

mod cuts;

use std::sync::Arc;

use clustersim_analysis::model::path_name;
use clustersim_objects::{Key, Kind};
use clustersim_scenario::graph::{Application, Cycle, Graph};

use super::{Class, Explanation, Finding, Risk};
use crate::judge::Edit;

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

/// The call that a finding is about.
#[derive(Clone, Debug)]
pub struct CutCall {
    /// The Service itself, if its users can't reach it.
    pub caller: Key,
    pub service: Key,
    /// Whether the caller may fail without it.
    pub matters: bool,
    /// Whether a setting with another host or port has cut it.
    pub is_by_setting: bool,
}

/// The graph after the changes, and the findings about its cut calls.
pub struct ChangedCalls {
    graph: Graph,
    cuts: Vec<Finding>,
}

/// `None` if the changes can't alter any call.
fn changed<'e>(edit: &Edit<'e>) -> Option<&'e ChangedCalls> {
    let compare = || {
        let known = &known(edit).graph;
        // With the policy Local, it is enough that pods move.
        let is_local =
            |(ends, _): (&(Key, Key), _)| edit.get(&ends.1).and_then(|it| it.as_service()).is_some_and(cuts::is_local);
        let is_altered = edit.written.iter().any(|key| key.kind() != Kind::Node)
            || edit.applied().next().is_some()
            || known.real_calls().any(is_local);
        is_altered.then(|| cuts::find(edit, known))
    };
    edit.indexes.calls.get_or_init(compare).as_ref()
}

pub fn graph_after<'e>(edit: &Edit<'e>) -> &'e Graph {
    changed(edit).map_or(&known(edit).graph, |changed| &changed.graph)
}

pub fn cut_calls(edit: &Edit) -> Vec<Finding> {
    changed(edit).map(|changed| changed.cuts.clone()).unwrap_or_default()
}

/// The cycles that the changes close.
pub fn new_cycles(edit: &Edit) -> Vec<Finding> {
    let Some(changed) = changed(edit) else { return Vec::new() };
    let old = known(edit).graph.cycles();
    changed.graph.cycles().iter().filter(|cycle| !old.contains(cycle)).map(cold_start).collect()
}

fn before<'r>(edit: &'r Edit) -> Application<'r> {
    Application::new(&mut edit.before.values().map(|stored| &*stored.object))
}

pub fn known<'r>(edit: &Edit<'r>) -> &'r KnownGraph {
    edit.experiment.known_graph.get_or_init(|| {
        let graph = edit.experiment.stated_graph.as_ref().clone().completed(&before(edit));
        let (file, graph) = (graph.to_file(), graph.with_assumed_needs());
        Arc::new(KnownGraph { cycles: graph.cycles().iter().map(cold_start).collect(), graph, file })
    })
}

pub fn cold_start(cycle: &Cycle) -> Finding {
    let workloads: Vec<&Key> = cycle.waits.iter().map(|(workload, _)| workload).collect();
    let names = clustersim_base::words::some_of(workloads.iter().map(|it| path_name(it)));
    let may = if cycle.is_certain { "" } else { "may " };
    let summary = format!("{names} {may}never start again after all their pods are down");
    let why = Explanation::new(cycle.words()).instead("let one of them start without waiting");
    let why = if cycle.is_certain { why } else { why.unsure("whether they wait for ever is not known") };
    let finding = Finding::contradiction(Class::Latent, Risk::ColdStart, workloads[0], summary, why);
    finding.affecting(workloads[0], &workloads)
}
