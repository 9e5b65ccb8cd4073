//! PodDisruptionBudgets whose real status in the dump differs from the simulated one.

use clustersim_objects::imported::{FEWER, MORE, REAL_DISRUPTIONS};
use clustersim_objects::{Key, Kind, Object, PodDisruptionBudget};

use super::{Explanation, Finding, Risk};
use crate::run::ObservedRun;

/// Makes the explanation of a blocked drain unsure, if the real budget was more generous.
pub(super) fn with_witness(budget: &PodDisruptionBudget, why: Explanation) -> Explanation {
    if budget.meta.annotation(REAL_DISRUPTIONS).is_some_and(|real| *real == *MORE) {
        why.unsure("but the real controller allowed more disruptions in the dump")
    } else {
        why
    }
}

/// The budgets that have let pods be evicted, and whose real status was another one.
pub(super) fn contradicted(run: &ObservedRun) -> Vec<Finding> {
    let mut found = Vec::new();
    let is_disputed = |(_, budget): &(&Key, &Object)| budget.meta().annotation(REAL_DISRUPTIONS).is_some();
    for (key, budget) in run.all(Kind::PodDisruptionBudget).filter(is_disputed) {
        let mut evicted = run.behind(key);
        evicted.retain(|workload| run.touched.get(*workload).is_some_and(|touched| touched.is_evicted));
        if evicted.is_empty() {
            continue;
        }
        let (real, risk) = if budget.meta().annotation(REAL_DISRUPTIONS).is_some_and(|real| *real == *FEWER) {
            (FEWER, "it may block the drain")
        } else {
            (MORE, "it may let more pods go at once")
        };
        let summary = format!("the {key} allows {real} disruptions in the dump than in the simulation");
        let why = Explanation::new(risk).instead("look at it with kubectl describe, and export the cluster again");
        found.push(Finding::unknown(Risk::OtherStatus, key, summary, why).affecting(key, &evicted));
    }
    found
}
