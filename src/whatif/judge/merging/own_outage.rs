//! Names the outages that end by themselves, and among them those that every roll-out of a workload
//! has had: its strategy ends pods first, and no roll-out asks a budget. A trial shows that. It
//! restarts the workload without the changes.

use std::cell::OnceCell;

use clustersim_analysis::difference::{Course, floor_of};
use clustersim_analysis::levels::Dip;
use clustersim_base::{Duration, SortedSet};
use clustersim_objects::{Key, Kind};
use clustersim_simulator::engine::plan::Action;

use super::{About, Class, FOR_GOOD, Finding, Merging, Risk};
use crate::run::ObservedRun;
use crate::state;

/// How much longer than after a restart an outage may be, besides a quarter. A restart pulls no
/// image.
const PULL: Duration = Duration::from_secs(60);

/// The dip that a finding is about, if it has ended.
fn passing_dip(finding: &Finding, measured: &Course) -> Option<Dip> {
    let About::Object(key) = &finding.subject else { return None };
    let gauge = measured.gauges.get(key).filter(|_| finding.outage != FOR_GOOD)?;
    let is_outage = matches!(finding.class, Class::NoReadyPod | Class::NoEndpoint | Class::BelowBudget);
    gauge.dip(measured.end, floor_of(finding.class)?).filter(|dip| is_outage && dip.is_over)
}

/// The workloads of a finding that have lost pods. `None` unless only their roll-outs ended those.
fn rolled<'r>(run: &'r ObservedRun, finding: &'r Finding) -> Option<Vec<&'r Key>> {
    let About::Object(key) = &finding.subject else { return None };
    let mut all =
        if [Kind::Service, Kind::PodDisruptionBudget].contains(&key.kind()) { run.behind(key) } else { vec![key] };
    // The pods of a hook often have the labels of its release.
    all.retain(|key| !key.kind().is_finite() && run.touched.get(*key).is_some_and(|touched| !touched.ended.is_empty()));
    let only_rolls = |key: &&Key| {
        let touched = &run.touched[*key];
        let is_updated = run
            .old(key)
            .zip(run.get(key))
            .is_some_and(|(old, new)| old.meta().uid == new.meta().uid && !state::same_template(old, new));
        is_updated && key.kind().has_rollouts() && !touched.is_evicted && touched.preempted_for.is_none()
    };
    (!all.is_empty() && run.lost_nodes.is_empty() && all.iter().all(only_rolls)).then_some(all)
}

pub fn name_outages(Merging { run, found, .. }: &mut Merging) {
    let passing = || found.iter().filter(|finding| passing_dip(finding, &run.measured).is_some());
    let workloads: SortedSet<&Key> = passing().filter_map(|finding| rolled(run, finding)).flatten().collect();
    let restarts: Vec<Action> = workloads.into_iter().map(|key| Action::Restart { key: key.clone() }).collect();
    let usual = OnceCell::new();
    let restart = || {
        let mut trial = run.experiment.trial();
        trial.changes.clear();
        trial.insert(0, "restart", restarts.clone());
        trial.in_one_seed(run.seed()).ok().map(|answer| answer.runs[1].clone())
    };
    let needs_no_trial = run.experiment.is_trial || run.actions().all(|it| matches!(it, Action::Restart { .. }));
    for finding in found {
        let Some(dip) = passing_dip(finding, &run.measured) else { continue };
        let is_usual = || {
            let usual = usual.get_or_init(restart).as_ref().and_then(|measured| passing_dip(finding, measured));
            let lacking = |dip: &Dip| dip.lowest.needed.saturating_sub(dip.lowest.ready);
            usual.is_some_and(|usual| {
                let longest = usual.lasts.as_millis() * 5 / 4 + PULL.as_millis();
                (finding.class != Class::BelowBudget || lacking(&dip) <= lacking(&usual))
                    && dip.lasts.as_millis() <= longest
            })
        };
        let workload = rolled(run, finding).filter(|_| needs_no_trial || is_usual()).map(|all| all[0].clone());
        *finding = match workload {
            Some(workload) => finding.clone().called(Risk::OwnOutage).about(&workload),
            None if finding.class == Class::BelowBudget => continue,
            None => finding.clone().called(Risk::Outage),
        };
    }
}
