//! Finds the Services whose target port no container has any more. Simulated requests ignore ports.

use clustersim_analysis::model::path_name;
use clustersim_manifest::selection::missing_port;
use clustersim_objects::{Key, Kind};

use super::{Class, Explanation, FOR_GOOD, Finding};
use crate::run::ObservedRun;

pub fn without_port(run: &ObservedRun, key: &Key) -> Option<Finding> {
    run.written.iter().find(|written| written.namespace() == key.namespace())?;
    let service = run.get(key)?.as_service()?;
    let candidates = run.coverage().candidates(run.get(key)?);
    let port = missing_port(service, candidates.into_iter().filter_map(|workload| run.get(workload)))?;
    if !port.is_named && run.experiment.plan.networking.has_open_ports {
        return None;
    }
    // A workload may have had no pods.
    let lacked = |of_kind: fn(Kind) -> bool| {
        let old = run.before.values().map(|stored| &*stored.object).filter(|it| of_kind(it.kind()));
        missing_port(run.old(key)?.as_service()?, old)
    };
    if lacked(|kind| kind == Kind::Pod).or_else(|| lacked(Kind::has_rollouts)).is_some() {
        return None;
    }
    let why = Explanation { is_unsure: !port.is_named, ..Explanation::new(port.to_string()) };
    let summary = format!("the Service {} leads to a port that its pods don't declare", path_name(key));
    Some(Finding::new(Class::NoEndpoint, key, summary, why).affecting(key, &run.behind(key)).down_for(FOR_GOOD))
}
