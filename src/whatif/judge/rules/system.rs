//! Finds changes to the configuration of the workloads that all others depend on.

use clustersim_analysis::model::path_name;
use clustersim_objects::{Key, Object};
use clustersim_simulator::engine::plan::SystemPart;

use super::masked::masked_objects;
use super::{Finding, Risk};
use crate::judge::Edit;
use crate::state;

/// Whether a workload is the Service proxy, the network plugin or DNS.
pub fn is_essential(workload: &Object) -> bool {
    SystemPart::of_workload(workload).is_some()
}

pub fn reconfigured_components(edit: &Edit) -> Vec<Finding> {
    if !edit.changes_manifests() {
        return Vec::new();
    }
    let mut staying = Vec::from_iter(state::workloads(edit.before));
    staying.retain(|(key, _)| edit.get(key).is_some());
    staying.into_iter().filter_map(|(key, old)| reconfigured_component(edit, key, old)).collect()
}

/// A component whose configuration is changed.
fn reconfigured_component(edit: &Edit, key: &Key, old: &Object) -> Option<Finding> {
    let (what, effect) = SystemPart::of_workload(old)?.words();
    let mut needed = old.pod_spec()?.references().into_iter().map(|it| Key::new(it.kind, key.namespace(), &it.name));
    let needed = needed.find(|it| edit.written.contains(it) || masked_objects(edit).contains(it))?;
    let summary = format!("{needed} configures {what}, {}", path_name(key));
    Some(Finding::unknown(
        Risk::SystemSettings,
        &needed,
        summary,
        format!("a mistake in it is not found, and {effect}"),
    ))
}
