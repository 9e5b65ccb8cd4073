//! Finds the Services whose target port no container has any more.

use clustersim_analysis::model::path_name;
use clustersim_manifest::selection::missing_port;
use clustersim_objects::service::ServicePort;
use clustersim_objects::{Key, Kind, Object};

use super::{Class, Explanation, FOR_GOOD, Finding};
use crate::run::ObservedRun;

pub fn without_port(run: &ObservedRun, key: &Key) -> Option<Finding> {
    run.written.iter().find(|written| written.namespace() == key.namespace())?;
    let service = run.get(key)?.as_service()?;
    let candidates = run.coverage().candidates(run.get(key)?);
    let workloads = Vec::from_iter(candidates.into_iter().filter_map(|workload| run.get(workload)));
    missing_port(service, workloads.iter().copied())?;
    let mut service = service.clone();
    service.spec.ports.retain(|port| !was_missing(run, key, port));
    let port = missing_port(&service, workloads.into_iter())?;
    if !port.is_named && run.experiment.plan.networking.has_open_ports {
        return None;
    }
    let why = Explanation { is_unsure: !port.is_named, ..Explanation::new(port.to_string()) };
    let summary = format!("the Service {} leads to a port that its pods don't declare", path_name(key));
    Some(Finding::new(Class::NoEndpoint, key, summary, why).affecting(key, &run.behind(key)).down_for(FOR_GOOD))
}

/// Whether the Service led to this target port before the change, and its pods lacked it then.
fn was_missing(run: &ObservedRun, key: &Key, port: &ServicePort) -> bool {
    let Some(mut earlier) = run.old(key).and_then(Object::as_service).cloned() else { return false };
    earlier.spec.ports.retain(|it| it.target_port == port.target_port);
    let old = || run.before.values().map(|stored| &*stored.object);
    // A workload may have had no pods.
    missing_port(&earlier, old().filter(|it| it.kind() == Kind::Pod)).is_some()
        || missing_port(&earlier, old().filter(|it| it.kind().has_rollouts())).is_some()
}
