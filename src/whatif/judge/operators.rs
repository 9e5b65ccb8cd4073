//! The pods of operators. No operator is simulated, so the rows of their kinds say what is assumed,
//! and harm that an operator may prevent is unsure.

use clustersim_analysis::model::path_name;
use clustersim_base::SortedMap;
use clustersim_objects::{Key, Object};
use clustersim_scenario::custom_kinds::{Row, STANDS_FOR};
use clustersim_simulator::engine::plan::imported::{CustomController, ObjectName};

use super::{Explanation, Finding};
use crate::Assumption;
use crate::answer::Verdict;
use crate::run::ObservedRun;

/// The row for the custom owner of a workload in a dump.
pub(super) fn row_of_owner<'r>(run: &'r ObservedRun, workload: &Object) -> Option<&'r Row> {
    let owner = workload.meta().controller()?;
    run.experiment.question.kinds.row(&format!("{}.{}", owner.kind, owner.api_version.rsplit_once('/')?.0))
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
fn with_roles<'r>(run: &'r ObservedRun) -> impl Iterator<Item = (&'r CustomController, Vec<Key>)> {
    let owners =
        run.experiment.knowledge.custom_controllers.iter().filter(|it| it.pods.len() > 1 && it.workloads.len() > 1);
    owners.map(|owner| (owner, owner.workloads.iter().filter_map(ObjectName::key).collect()))
}

fn may_move_role(owner: &CustomController) -> String {
    format!("but the controller of the {} may give that role to another pod", owner.owner)
}

/// Makes a blocked drain unsure, if its budget guards one role of such an object.
pub(super) fn unless_role_moves(run: &ObservedRun, budget: &Key, why: Explanation) -> Explanation {
    let [guarded] = run.behind(budget)[..] else { return why };
    match with_roles(run).find(|(_, workloads)| workloads.contains(guarded)) {
        Some((owner, _)) => why.unsure(&may_move_role(owner)),
        None => why,
    }
}

/// Makes the harm to some pods of such an object unsure, if another one keeps running.
pub(super) fn doubt_roles(run: &ObservedRun, found: &mut [Finding]) {
    for (owner, workloads) in with_roles(run) {
        if !workloads.iter().any(|workload| !run.touched.contains_key(workload) && run.tally(workload).ready > 0) {
            continue;
        }
        let names = Vec::from_iter(workloads.iter().map(path_name));
        for finding in found.iter_mut().filter(|finding| finding.class.verdict() == Verdict::Harm) {
            if !finding.workloads.is_empty() && finding.workloads.iter().all(|name| names.contains(name)) {
                finding.explain(Explanation::new(finding.cause.clone()).unsure(&may_move_role(owner)));
            }
        }
    }
}
