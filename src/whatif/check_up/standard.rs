//! The merging rules of the check-up. It asks whether a design holds up, so it leaves out what no
//! manifest can prevent, and what it has already listed as broken.

use clustersim_analysis::difference::Extent;
use clustersim_analysis::metrics::HarmKind;

use crate::judge::{About, Class, Merging, Risk, Standard, excuse_members, members, operators, present};

/// For drains and restarts.
pub const OF_CHANGES: Standard = Standard {
    excuses: &[excuse_members],
    corrections: &[drop_repetitions, trust_passive_operators, members::judge],
    ignores_passing_harm: false,
};

/// Each loss fails requests until it is noticed, and ignores budgets. No manifest helps.
pub const OF_LOSSES: Standard = Standard {
    excuses: &[excuse_members, excuse_passing_lacks],
    corrections: &[excuse_budgets, members::judge],
    ignores_passing_harm: true,
};

/// The question is only whether the pods of a lost node come back.
fn excuse_passing_lacks(Merging { difference, .. }: &mut Merging) {
    difference.retain(|worse| {
        let is_lack = worse.kind == HarmKind::MissingPodSeconds || worse.measure.stands_for_requests;
        !(is_lack && matches!(worse.extent, Extent::Amount))
    });
}

fn excuse_budgets(Merging { found, .. }: &mut Merging) {
    for finding in found.iter_mut().filter(|finding| finding.would_be == Class::BelowBudget) {
        finding.class = Class::Dip;
    }
}

/// The blocked restart of a workload that lacks pods anyway repeats what is broken.
fn drop_repetitions(Merging { run, found, .. }: &mut Merging) {
    for workload in &run.unsettled {
        if run.written.contains(workload) && !present::only_lacks_nodes(run, workload) {
            found.retain(|finding| !(finding.would_be == Class::Blocked && finding.subject == workload.into()));
        }
    }
}

/// The restart of a check-up stands for one that the operator makes, so the operator won't undo it.
fn trust_passive_operators(Merging { run, found, .. }: &mut Merging) {
    found.retain(|finding| {
        let About::Object(key) = &finding.subject else { return true };
        let is_of_owner = finding.name.risk == Risk::CustomController && finding.gives_way.is_none();
        !(is_of_owner && run.object(key).is_some_and(|workload| operators::only_restores_pods(run, workload)))
    });
}
