//! Harm that an operator or the program itself may prevent is unsure.

use clustersim_analysis::model::path_name;

use super::{About, Explanation, Merging};
use crate::answer::Verdict;
use crate::judge::effects::operators::{may_move_label, may_move_role, with_roles};

/// Makes the harm to a Service or a PodDisruptionBudget unsure, if it selects by a label that
/// something sets on running pods. The simulated replacement pods never get that label.
pub fn doubt_own_labels(Merging { run, found, .. }: &mut Merging) {
    for finding in found.iter_mut().filter(|finding| finding.class.verdict() == Verdict::Harm) {
        if let About::Object(key) = &finding.subject
            && let Some(doubt) = may_move_label(run, key)
        {
            finding.explain(Explanation::new(finding.cause.clone()).unsure(&doubt));
        }
    }
}

/// Makes the harm to some pods of a custom object unsure, if another one keeps running.
pub fn doubt_roles(Merging { run, found, .. }: &mut Merging) {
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
