//! The rules by which one finding stands for another.

use clustersim_base::{Map, Order, Set};

use super::{About, Class, FOR_GOOD, Finding, GivesWayTo, Merging, Risk};
use crate::answer::Verdict;

/// A Service without endpoints stands for its workloads without pods, unless it is deleted itself.
/// An unsure outage hides no certain one.
pub fn service_hides_its_workloads(Merging { run, found, .. }: &mut Merging) {
    let is_outage = |finding: &&Finding| {
        let exists = matches!(&finding.subject, About::Object(key) if run.get(key).is_some());
        finding.would_be == Class::NoEndpoint && finding.gives_way_to.is_none() && exists
    };
    let mut served: Map<String, Verdict> = Map::default();
    for finding in found.iter().filter(is_outage) {
        for name in &finding.workloads {
            let gravest = served.entry(name.clone()).or_insert(Verdict::NoHarmFound);
            *gravest = finding.class.verdict().min(*gravest);
        }
    }
    found.retain(|finding| {
        let is_told = |name: &String| served.get(name).is_some_and(|verdict| *verdict <= finding.class.verdict());
        finding.would_be != Class::NoReadyPod || !finding.workloads.iter().all(is_told)
    });
}

/// A workload that has lost its pods has no smaller dips beside that.
pub fn harm_hides_dips(Merging { found, .. }: &mut Merging) {
    let is_loss = |finding: &&Finding| {
        finding.class < Class::FailedRequests && finding.class != Class::Blocked && finding.cut.is_none()
    };
    let harmed: Set<String> = found.iter().filter(is_loss).flat_map(|finding| finding.workloads.clone()).collect();
    found.retain(|it| it.name.risk != Risk::Of(Class::Dip) || !it.workloads.iter().all(|name| harmed.contains(name)));
}

/// Drops each finding that [gives way](GivesWayTo) to another one about its subject.
pub fn drop_what_gives_way(Merging { run, found, .. }: &mut Merging) {
    let mut by_subject: Map<&About, Vec<&Finding>> = Map::default();
    for finding in found.iter().filter(|finding| finding.gives_way_to.is_none()) {
        by_subject.entry(&finding.subject).or_default().push(finding);
    }
    let stays = |finding: &Finding| {
        let Some(when) = finding.gives_way_to else { return true };
        !by_subject.get(&finding.subject).into_iter().flatten().any(|other| match when {
            GivesWayTo::Risk(risk) => other.name.risk == risk,
            GivesWayTo::LastingOutage => other.would_be == Class::NoEndpoint && other.outage == FOR_GOOD,
            GivesWayTo::OpenHarm => other.class < Class::Latent && run.experiment.is_open_harm(other),
            GivesWayTo::Any => true,
        })
    };
    let mut kept = Vec::from_iter(found.iter().map(stays)).into_iter();
    found.retain(|_| kept.next().unwrap_or(true));
}

/// Orders the findings that are equally grave. A missing key or a refused sync comes before the
/// rollout that it blocks, and an unknown with evidence before a mere gap.
pub fn order(Merging { found, .. }: &mut Merging) {
    found.order_by_key(|finding| match (finding.class, finding.name.risk) {
        (Class::Blocked, Risk::MissingEntry) => (0, None),
        (Class::Blocked, Risk::Sync) => (1, None),
        (Class::Unknown, Risk::Of(Class::CutCall)) => (4, None),
        (Class::Unknown, risk) if finding.would_be == Class::Unknown => (3, Some(risk)),
        _ => (2, None),
    });
}
