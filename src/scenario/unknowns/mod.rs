//! Collects the parts of an input that its runs can't represent. The plan carries them, so that
//! each record names them.

pub mod autoscalers;
mod mutations;

use clustersim_base::{Name, SortedSet};
use clustersim_manifest::{Concern, Warning};
use clustersim_simulator::engine::plan::{Plan, Unknowns};

use crate::custom_kinds::{CustomKinds, without_covered};
use crate::undecided::{Installed, Undecided};

/// The unknowns of a plan that was lowered with these warnings.
pub(crate) fn of(plan: &Plan, warnings: &[Warning], kinds: &CustomKinds) -> Unknowns {
    let is_doubt = |warning: &&Warning| matches!(warning.concern, Concern::Workload(_) | Concern::Undecided(_));
    let may_be_doubt = |warning: &&Warning| is_doubt(warning) || matches!(warning.concern, Concern::CustomKind(_));
    let (mut doubts, _) = without_covered(plan, warnings.iter().filter(may_be_doubt).cloned().collect(), kinds);
    doubts.retain(|warning| is_doubt(&warning));
    let installed = Installed::of(&plan.timings);
    let mut undecided = SortedSet::new();
    for doubt in &doubts {
        if let Concern::Undecided(name) = &doubt.concern {
            let named = plan.manifests().filter(|object| object.meta().name == **name);
            let held_back =
                named.filter(|object| Undecided::in_cluster(object, installed).is_some_and(Undecided::decides_start));
            undecided.extend(held_back.map(|object| object.key()));
        }
    }
    let assumptions = if plan.is_autoscaled() { autoscalers::assumptions(plan) } else { Vec::new() };
    let of_warnings = doubts.into_iter().map(|doubt| doubt.message);
    let unsimulated = of_warnings.chain(mutations::doubts(plan));
    Unknowns {
        unsimulated: unsimulated.map(Name::from).collect(),
        undecided: undecided.into_iter().collect(),
        assumptions: assumptions.into_iter().map(Name::from).collect(),
    }
}
