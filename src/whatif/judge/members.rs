//! How the check-up judges a workload that has lost some of its pods. Replicas exist so that some
//! can be lost, but the members of a StatefulSet may need a majority.

use clustersim_analysis::levels::{Floor, Level};
use clustersim_analysis::model::path_name;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::{Key, Kind, Object};
use clustersim_simulator::engine::remedy::Remedy;

use super::causes::why_fewer;
use super::{About, Class, FOR_GOOD, Finding, Risk};
use crate::run::{ObservedRun, state};

/// The labels by which a Service selects one member of a StatefulSet.
const MEMBER_LABELS: [&str; 2] = ["statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"];

/// The pods that a workload has left.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Remainder {
    /// They are within its PodDisruptionBudget. A StatefulSet without one has its majority.
    Enough(Level),
    TooFew(Level),
    Minority(Level),
}

impl Remainder {
    /// `keeps_budget` is `None` without a budget.
    fn new(level: Level, has_members: bool, keeps_budget: Option<bool>) -> Remainder {
        let has_majority = 2 * level.ready > level.wanted;
        if keeps_budget.unwrap_or(has_members && has_majority) {
            Remainder::Enough(level)
        } else if has_members && level.wanted >= 3 && !has_majority {
            Remainder::Minority(level)
        } else {
            Remainder::TooFew(level)
        }
    }

    /// `None` if no pod is left.
    fn of(run: &ObservedRun, key: &Key, level: Level) -> Option<Remainder> {
        let workload = run.get(key).filter(|_| level.ready > 0)?;
        let mut keeps_budget = None;
        for (_, budget) in run.all(Kind::PodDisruptionBudget).filter(|(_, it)| state::covers(it, workload)) {
            let status = &budget.as_pod_disruption_budget()?.status;
            if status.sync_failure().is_some() || status.desired_healthy == 0 {
                continue;
            }
            // A budget that also counts other pods can't say that those of one workload suffice.
            let others = status.current_healthy.saturating_sub(run.tally(key).ready);
            if level.ready + others < status.desired_healthy {
                keeps_budget = Some(false);
            } else if others == 0 {
                keeps_budget.get_or_insert(true);
            }
        }
        Some(Remainder::new(level, key.kind().has_stable_identity(), keeps_budget))
    }
}

/// It runs before the judge of other harms, so that an excused lack hides none of them.
pub(super) fn judge_lasting_lacks(run: &ObservedRun, found: &mut [Finding]) {
    for finding in found.iter_mut().filter(|finding| finding.would_be == Class::MissingReplicas) {
        if let About::Object(key) = finding.subject.clone()
            && key.kind().is_scalable()
            && !run.written.contains(&key)
        {
            judge_lasting_lack(run, &key, finding);
        }
    }
}

/// Excuses the Services of single members, and adds the majorities that are lost for a time.
pub(super) fn judge(run: &ObservedRun, found: &mut Vec<Finding>) {
    for finding in found.iter_mut() {
        qualify_advice(finding);
        if matches!(&finding.subject, About::Object(key) if follows_one_member(run, key, finding)) {
            finding.class = Class::Dip;
        }
    }
    for (key, _) in run.all(Kind::StatefulSet) {
        let is_told = |it: &Finding| it.subject == key.into() && matches!(it.remainder, Some(Remainder::Minority(_)));
        if !found.iter().any(is_told) {
            found.extend(passing_minority(run, key));
        }
    }
}

/// Adds the condition under which a second pod helps.
fn qualify_advice(finding: &mut Finding) {
    if let Some(Remedy::TwoReplicas { workload } | Remedy::Scale { workload, n: 2 }) = &finding.remedy {
        let advice = if workload.kind().has_stable_identity() {
            "add members, if the program can replicate its data; a majority needs three"
        } else {
            "run two replicas on different nodes, but only if the program can run twice"
        };
        finding.instead = Some(advice.to_owned());
    }
}

fn judge_lasting_lack(run: &ObservedRun, workload: &Key, finding: &mut Finding) {
    finding.remainder = run.measured.gauges.get(workload).and_then(|gauge| Remainder::of(run, workload, gauge.last()));
    match finding.remainder {
        Some(Remainder::Enough(_)) => finding.class = Class::Dip,
        Some(_) if finding.class == Class::Unknown => finding.remainder = None,
        Some(Remainder::Minority(_)) => {
            finding.summary += ", which is no majority";
            finding.outage = FOR_GOOD;
        }
        Some(Remainder::TooFew(_)) | None => {}
    }
}

fn passing_minority(run: &ObservedRun, workload: &Key) -> Option<Finding> {
    let dip = run.measured.gauges.get(workload)?.dip(run.measured.end, Floor::Wanted)?;
    let remainder @ Remainder::Minority(Level { ready, wanted, .. }) = Remainder::of(run, workload, dip.lowest)? else {
        return None;
    };
    let name = path_name(workload);
    let summary = format!("{name} has {ready} of {wanted} pods for {}, which is no majority", span(dip.lowest_lasts));
    let finding = Finding::of_workload(Class::BelowStrategy, workload, summary, why_fewer(run, workload)?);
    Some(Finding { remainder: Some(remainder), ..finding.called(Risk::LostMajority).down_for(dip.lowest_lasts) })
}

/// Whether a finding is about the Service of a single member, while other members keep running.
fn follows_one_member(run: &ObservedRun, key: &Key, finding: &Finding) -> bool {
    let Some(service) = run.get(key).and_then(Object::as_service) else { return false };
    let keeps_a_pod = |workload: &&Key| {
        run.measured.gauges.get(*workload).is_some_and(|gauge| gauge.lowest_since(run.measured.begin).1 > 0)
    };
    [Class::NoEndpoint, Class::FailedRequests].contains(&finding.class)
        && finding.entries.is_empty()
        && !finding.has_real_requests
        && service.spec.selector.iter().any(|(label, _)| MEMBER_LABELS.contains(&label.as_str()))
        && run.behind(key).iter().any(keeps_a_pod)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_budget_decides_before_the_majority() {
        use Remainder::{Enough, Minority, TooFew};
        let check = |ready, wanted, has_members, keeps_budget, expected: fn(Level) -> Remainder| {
            let level = Level { ready, wanted, ..Level::default() };
            assert_eq!(Remainder::new(level, has_members, keeps_budget), expected(level));
        };
        check(2, 3, true, None, Enough);
        check(2, 3, false, None, TooFew);
        check(2, 3, true, Some(false), TooFew);
        check(1, 2, true, None, TooFew);
        check(2, 4, true, None, Minority);
        check(1, 3, true, Some(false), Minority);
        check(1, 3, true, Some(true), Enough);
    }
}
