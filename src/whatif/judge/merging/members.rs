//! Applies the analysis's rule for missing members to the findings.

use clustersim_analysis::levels::Floor;
use clustersim_analysis::mechanisms::MechanismKind;
use clustersim_analysis::members::Remainder;
use clustersim_analysis::model::path_name;
use clustersim_base::words::span_rounded_up as span;
use clustersim_objects::{Key, Kind};

use super::{About, Class, FOR_GOOD, Finding, Merging, Risk};
use crate::judge::effects::causes::why_fewer;
use crate::run::ObservedRun;

/// A workload that stays within its budget and its majority has a dip. So have the test requests
/// to its lost pods, which no manifest can prevent.
pub fn excuse_members(Merging { run, found, .. }: &mut Merging) {
    for finding in found {
        let About::Object(key) = finding.subject.clone() else { continue };
        if finding.would_be == Class::MissingReplicas && !run.written.contains(&key) {
            judge_lasting_lack(run, &key, finding);
        } else if is_of_spared_pods(run, &key, finding) || follows_one_member(run, &key, finding) {
            finding.class = Class::Dip;
        }
    }
}

fn judge_lasting_lack(run: &ObservedRun, workload: &Key, finding: &mut Finding) {
    finding.remainder = run.measured.margin(workload).at_end;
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

/// Whether a finding is about test requests to lost pods that their workloads can spare.
fn is_of_spared_pods(run: &ObservedRun, service: &Key, finding: &Finding) -> bool {
    if finding.mechanism != Some(MechanismKind::LostNodeStillServes) || finding.has_real_requests {
        return false;
    }
    let mut hit = run.behind(service);
    hit.retain(|workload| run.causes.of_losses.contains_key(*workload));
    !hit.is_empty() && hit.iter().all(|workload| run.measured.margin(workload).is_enough)
}

/// Whether a finding is about the Service of a single member, while other members keep running.
fn follows_one_member(run: &ObservedRun, key: &Key, finding: &Finding) -> bool {
    [Class::NoEndpoint, Class::FailedRequests].contains(&finding.class)
        && finding.entries.is_empty()
        && !finding.has_real_requests
        && !run.written.contains(key)
        && run.measured.has_lost_one_member(key)
}

/// Adds the majorities that are lost for a time, unless a finding says as much.
pub fn add_lost_majorities(Merging { run, found, .. }: &mut Merging) {
    for (key, _) in run.all(Kind::StatefulSet).filter(|(key, _)| run.measured.margin(key).has_lost_majority) {
        let is_told = |it: &Finding| it.subject == key.into() && matches!(it.remainder, Some(Remainder::Minority(_)));
        if run.touched.contains_key(key) && !found.iter().any(is_told) {
            found.extend(passing_minority(run, key));
        }
    }
}

fn passing_minority(run: &ObservedRun, workload: &Key) -> Option<Finding> {
    let dip = run.measured.gauges.get(workload)?.dip(run.measured.end, Floor::Wanted)?;
    let (ready, wanted, name) = (dip.lowest.ready, dip.lowest.wanted, path_name(workload));
    if ready == 0 {
        return None;
    }
    let summary = format!("{name} has {ready} of {wanted} pods for {}, which is no majority", span(dip.lowest_lasts));
    let finding = Finding::of_workload(Class::BelowStrategy, workload, summary, why_fewer(run, workload)?);
    let remainder = Some(Remainder::Minority(dip.lowest));
    Some(Finding { remainder, ..finding.called(Risk::LostMajority).down_for(dip.lowest_lasts) })
}
