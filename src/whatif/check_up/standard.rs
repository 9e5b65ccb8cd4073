//! The merging rules of the check-up. It asks whether a design holds up, so it leaves out what no
//! manifest can prevent, and what it has already listed as broken.

use clustersim_analysis::difference::Extent;
use clustersim_analysis::metrics::HarmKind;

use clustersim_analysis::members::runs_any_of;
use clustersim_analysis::model::path_name;
use clustersim_objects::{Key, Kind};

use crate::advice::safety::{CACHES, is_store_without_claim};
use crate::judge::drains::{add_refusals, add_unevicted};
use crate::judge::members::excuse_members;
use crate::judge::{About, Class, Explanation, Finding, Merging, Risk, Standard, operators, present};
use crate::run::ObservedRun;

/// For restarts, and for drains if the user has passed `--drain-force`.
pub const OF_CHANGES: Standard = Standard {
    excuses: &[excuse_members],
    corrections: &[drop_repetitions, trust_passive_operators, add_emptied_stores, add_unevicted],
    ignores_passing_harm: false,
};

/// A refused drain would show nothing about the other pods of its node, so each drain is forced.
pub const OF_DRAINS: Standard =
    Standard { corrections: &[add_emptied_stores, add_unevicted, add_refusals], ..OF_CHANGES };

/// Each loss fails requests until it is noticed, and ignores budgets. No manifest helps.
pub const OF_LOSSES: Standard = Standard {
    excuses: &[excuse_members, excuse_passing_lacks],
    corrections: &[excuse_budgets, add_emptied_stores],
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
        let is_of_owner = finding.name.risk == Risk::CustomController && finding.gives_way_to.is_none();
        !(is_of_owner && run.object(key).is_some_and(|workload| operators::only_restores_pods(run, workload)))
    });
}

fn add_emptied_stores(Merging { run, found, .. }: &mut Merging) {
    found.extend(run.all(Kind::StatefulSet).filter_map(|(key, _)| emptied_store(run, key)));
}

/// A store whose members have all come back with empty volumes. Its pods are ready, so no other
/// finding shows it.
fn emptied_store(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let set = run.get(key).filter(|set| is_store_without_claim(set) && !runs_any_of(set, &CACHES))?;
    let has_volume =
        |kind: &str| set.pod_spec().iter().flat_map(|it| &it.volumes).any(|it| it.rest.get(kind).is_some());
    let have_all_ended = set.pods() > 1 && run.touched.get(key)?.ended.len() as u64 >= set.pods();
    if !have_all_ended || !has_volume("emptyDir") || has_volume("hostPath") {
        return None;
    }
    let summary = format!("{} may lose all its data", path_name(key));
    let why = Explanation::new("each member loses its emptyDir volumes, and may be ready before it has a new copy");
    let why = why.instead("keep the data in volumeClaimTemplates");
    Some(Finding::contradiction(Class::Unknown, Risk::LostData, key, summary, why).affecting(key, &[key]))
}
