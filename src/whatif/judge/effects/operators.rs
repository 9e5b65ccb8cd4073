//! The pods of operators. No operator is simulated, so the rows of their kinds say what is assumed,
//! and harm that an operator may prevent is unsure.

use clustersim_analysis::model::path_name;
use clustersim_base::{Name, SortedMap};
use clustersim_objects::{Key, Object};
use clustersim_scenario::custom_kinds::{Row, STANDS_FOR};
use clustersim_scenario::graph::ADDED_LABELS;
use clustersim_simulator::engine::plan::imported::{CustomController, ObjectName};

use super::Explanation;
use crate::Assumption;
use crate::coverage::required;
use crate::run::ObservedRun;

/// The row for the custom owner of a workload in a dump.
fn row_of_owner<'r>(run: &'r ObservedRun, workload: &Object) -> Option<&'r Row> {
    let owner = workload.meta().controller()?;
    run.experiment.question.kinds.row(&format!("{}.{}", owner.kind, owner.api_version.rsplit_once('/')?.0))
}

/// Whether the operator of a workload does nothing but bring its pods back.
pub fn only_restores_pods(run: &ObservedRun, workload: &Object) -> bool {
    row_of_owner(run, workload).is_some_and(|row| row.only_restores_pods)
}

pub(super) fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let mut names: SortedMap<&str, Vec<String>> = SortedMap::new();
    for (key, workload) in run.touched.keys().filter_map(|key| Some((key, run.object(key)?))) {
        let kind = workload.meta().annotation(STANDS_FOR).and_then(|source| source.split('/').next());
        let of_stand_in = kind.and_then(|kind| run.experiment.question.kinds.row(kind));
        let row = of_stand_in.or_else(|| row_of_owner(run, workload).filter(|row| row.only_restores_pods));
        if let Some(sentence) = row.and_then(|row| row.assumes.as_deref()) {
            names.entry(sentence).or_default().push(path_name(key));
        }
    }
    names.into_iter().filter_map(|(sentence, names)| Assumption::naming(sentence, names)).collect()
}

/// The custom objects whose pods differ, as a primary does from its replicas. The import has given
/// each of these pods a workload.
pub fn with_roles<'r>(run: &'r ObservedRun) -> impl Iterator<Item = (&'r CustomController, Vec<Key>)> {
    let owners =
        run.experiment.knowledge.custom_controllers.iter().filter(|it| it.pods.len() > 1 && it.workloads.len() > 1);
    owners.map(|owner| (owner, owner.workloads.iter().filter_map(ObjectName::key).collect()))
}

pub fn may_move_role(owner: &CustomController) -> String {
    format!("but the controller of the {} may give that role to another pod", owner.owner)
}

/// `None` unless a Service or a budget has selected a pod by a label that its template lacks, as
/// Patroni and Vault set one for the leader. A change of the selector is judged as it is.
pub fn may_move_label(run: &ObservedRun, selecting: &Key) -> Option<String> {
    let (old, new) = run.old(selecting).zip(run.get(selecting))?;
    let labels = required(old);
    if labels.is_empty() || labels != required(new) {
        return None;
    }
    for workload in run.behind(selecting) {
        for pod in run.owners.iter().filter(|(_, owner)| *owner == workload).filter_map(|(pod, _)| run.old(pod)) {
            let controller = pod.meta().controller().and_then(|owner| owner.key(selecting.namespace()));
            let Some(template) = controller.and_then(|key| run.old(&key)?.pod_labels()) else { continue };
            let is_added = |(label, value): &&(&Name, &Name)| {
                template.get(*label) != Some(*value) && !ADDED_LABELS.contains(&label.as_str())
            };
            if let Some((label, value)) = labels.iter().find(is_added).filter(|_| old.covers(pod)) {
                let name = path_name(workload);
                return Some(format!(
                    "but the template of {name} lacks {label}={value}, so a program sets that label, and may give it \
                     to another pod"
                ));
            }
        }
    }
    None
}

/// Makes a blocked drain unsure, if its budget guards one role.
pub(super) fn unless_role_moves(run: &ObservedRun, budget: &Key, why: Explanation) -> Explanation {
    if let Some(doubt) = may_move_label(run, budget) {
        return why.unsure(&doubt);
    }
    let [guarded] = run.behind(budget)[..] else { return why };
    match with_roles(run).find(|(_, workloads)| workloads.contains(guarded)) {
        Some((owner, _)) => why.unsure(&may_move_role(owner)),
        None => why,
    }
}
