//! How the check-up judges a workload that has lost some of its pods. Replicas exist so that some
//! can be lost, but the members of a StatefulSet may need a majority.

use clustersim_analysis::levels::{Floor, Level};
use clustersim_analysis::model::path_name;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::kinds::stateful_set::{POD_INDEX_LABEL, POD_NAME_LABEL};
use clustersim_objects::{Key, Kind, Object};
use clustersim_scenario::custom_kinds::STANDS_FOR;
use clustersim_simulator::engine::remedy::Remedy;

use super::{About, Class, Explanation, FOR_GOOD, Finding, Merging, Risk};
use crate::advice::safety::{CACHES, NEEDS_MAJORITY, VOTING, is_store_without_claim, may_grow};
use crate::judge::effects::causes::why_fewer;
use crate::run::ObservedRun;
use crate::state;

/// The labels by which a Service selects one member of a StatefulSet.
const MEMBER_LABELS: [&str; 2] = [POD_NAME_LABEL, POD_INDEX_LABEL];

/// Images in which only the members with one of these roles vote. Charts name a StatefulSet after
/// its role.
const VOTING_BY_ROLE: [&str; 2] = ["elasticsearch", "opensearch"];
const VOTING_ROLES: [&str; 2] = ["manager", "master"];
/// Images of which each replica does all the work.
const INDEPENDENT: [&str; 2] = ["alertmanager", "prometheus"];

/// How the pods of a workload depend on each other.
#[derive(Clone, Copy)]
enum Members {
    /// They have no identity, and share the load.
    None,
    Independent,
    Voting,
    Unknown,
}

impl Members {
    fn of(workload: &Object) -> Members {
        let has_voting_role = VOTING_ROLES.iter().any(|role| workload.meta().name.contains(role));
        match workload.meta().annotation(NEEDS_MAJORITY) {
            Some(word) if word.eq_ignore_ascii_case("false") => Members::Independent,
            Some(_) => Members::Voting,
            None if !workload.kind().has_stable_identity() => Members::None,
            None if state::runs_any_of(workload, &VOTING) => Members::Voting,
            None if has_voting_role && state::runs_any_of(workload, &VOTING_BY_ROLE) => Members::Voting,
            None if state::runs_any_of(workload, &INDEPENDENT) => Members::Independent,
            None => Members::Unknown,
        }
    }
}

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
    fn new(level: Level, members: Members, keeps_budget: Option<bool>) -> Remainder {
        let has_majority = 2 * level.ready > level.wanted;
        let (suffices, is_minority) = match members {
            Members::None => (keeps_budget == Some(true), false),
            Members::Independent => (keeps_budget != Some(false), false),
            Members::Unknown => (keeps_budget.unwrap_or(has_majority), level.wanted >= 3 && !has_majority),
            Members::Voting => (has_majority && keeps_budget != Some(false), !has_majority),
        };
        if suffices {
            Remainder::Enough(level)
        } else if is_minority {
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
        Some(Remainder::new(level, Members::of(workload), keeps_budget))
    }
}

/// It runs before the judge of other harms, so that an excused lack hides none of them.
pub fn excuse_members(Merging { run, found, .. }: &mut Merging) {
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
pub fn judge(Merging { run, found, .. }: &mut Merging) {
    for finding in found.iter_mut() {
        qualify_advice(run, finding);
        if matches!(&finding.subject, About::Object(key) if follows_one_member(run, key, finding)) {
            finding.class = Class::Dip;
        }
    }
    for (key, _) in run.all(Kind::StatefulSet) {
        let is_told = |it: &Finding| it.subject == key.into() && matches!(it.remainder, Some(Remainder::Minority(_)));
        if !found.iter().any(is_told) {
            found.extend(passing_minority(run, key));
        }
        found.extend(emptied_store(run, key));
    }
}

/// Adds the majorities that a single question takes for a time from members that vote.
pub fn add_lost_majorities(Merging { run, found, .. }: &mut Merging) {
    for (key, set) in run.all(Kind::StatefulSet) {
        let keeps_its_size = run.old(key).is_some_and(|old| old.pods() == set.pods());
        let is_told = |it: &Finding| it.would_be < Class::Unknown && it.workloads.contains(&path_name(key));
        if matches!(Members::of(set), Members::Voting)
            && keeps_its_size
            && run.touched.contains_key(key)
            && !found.iter().any(is_told)
        {
            found.extend(passing_minority(run, key));
        }
    }
}

/// A store whose members have all come back with empty volumes. Its pods are ready, so no other
/// finding shows it.
fn emptied_store(run: &ObservedRun, key: &Key) -> Option<Finding> {
    let set = run.get(key).filter(|set| is_store_without_claim(set) && !state::runs_any_of(set, &CACHES))?;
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

/// Adds the condition under which a second pod helps.
fn qualify_advice(run: &ObservedRun, finding: &mut Finding) {
    if let Some(Remedy::TwoReplicas { workload } | Remedy::Scale { workload, n: 2 }) = &finding.remedy {
        let is_of_operator =
            |it: &Object| it.meta().annotation(STANDS_FOR).is_some() || it.meta().controller().is_some();
        let advice = if run.get(workload).is_some_and(is_of_operator) {
            "ask for more pods in its custom resource, if its operator offers that"
        } else if run.get(workload).is_some_and(|it| !may_grow(it)) {
            "if the program can replicate its data, add members; a majority needs three"
        } else {
            "if the program can run twice, run two replicas on different nodes"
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
    fn a_budget_decides_unless_the_members_are_known_to_vote() {
        use Remainder::{Enough, Minority, TooFew};
        let check = |ready, wanted, members, keeps_budget, expected: fn(Level) -> Remainder| {
            let level = Level { ready, wanted, ..Level::default() };
            assert_eq!(Remainder::new(level, members, keeps_budget), expected(level));
        };
        check(2, 3, Members::Unknown, None, Enough);
        check(2, 3, Members::None, None, TooFew);
        check(2, 3, Members::Unknown, Some(false), TooFew);
        check(1, 2, Members::Unknown, None, TooFew);
        check(2, 4, Members::Unknown, None, Minority);
        check(1, 3, Members::Unknown, Some(false), Minority);
        check(1, 3, Members::Unknown, Some(true), Enough);
        check(1, 3, Members::Voting, Some(true), Minority);
        check(1, 2, Members::Voting, None, Minority);
        check(1, 3, Members::Independent, None, Enough);
        check(1, 3, Members::Independent, Some(false), TooFew);
    }
}
