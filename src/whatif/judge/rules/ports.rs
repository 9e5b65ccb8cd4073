//! Finds the Services whose target port no container has any more.

use clustersim_analysis::model::path_name;
use clustersim_manifest::selection::missing_port;
use clustersim_objects::service::ServicePort;
use clustersim_objects::{Key, Kind, Object};

use super::{Class, Explanation, FOR_GOOD, Finding, GivesWay};
use crate::judge::Edit;

pub fn missing_ports(edit: &Edit) -> Vec<Finding> {
    edit.all(Kind::Service).filter_map(|(key, _)| without_port(edit, key)).collect()
}

pub fn without_port(edit: &Edit, key: &Key) -> Option<Finding> {
    edit.written.iter().find(|written| written.namespace() == key.namespace())?;
    let service = edit.get(key)?.as_service()?;
    let candidates = edit.coverage().candidates(edit.get(key)?);
    let workloads = Vec::from_iter(candidates.into_iter().filter_map(|workload| edit.get(workload)));
    missing_port(service, workloads.iter().copied())?;
    let mut service = service.clone();
    service.spec.ports.retain(|port| !was_missing(edit, key, port));
    let port = missing_port(&service, workloads.into_iter())?;
    if !port.is_named && edit.experiment.plan.networking.has_open_ports {
        return None;
    }
    let why = Explanation { is_unsure: !port.is_named, ..Explanation::new(port.to_string()) };
    let summary = format!("the Service {} leads to a port that its pods don't declare", path_name(key));
    let finding = Finding::new(Class::NoEndpoint, key, summary, why).affecting(key, &edit.behind(key));
    Some(finding.down_for(FOR_GOOD).giving_way(GivesWay::ToLastingOutage))
}

/// Whether the Service led to this target port before the change, and its pods lacked it then.
fn was_missing(edit: &Edit, key: &Key, port: &ServicePort) -> bool {
    let Some(mut earlier) = edit.old(key).and_then(Object::as_service).cloned() else { return false };
    earlier.spec.ports.retain(|it| it.target_port == port.target_port);
    let old = || edit.before.values().map(|stored| &*stored.object);
    // A workload may have had no pods.
    missing_port(&earlier, old().filter(|it| it.kind() == Kind::Pod)).is_some()
        || missing_port(&earlier, old().filter(|it| it.kind().has_rollouts())).is_some()
}
