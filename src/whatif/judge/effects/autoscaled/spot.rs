//! Finds what interruptions do to a cluster that has moved to spot machines.

use clustersim_autoscalers::catalog::offering_of;
use clustersim_base::{Name, Order, SortedMap};
use clustersim_objects::Kind;
use clustersim_protocol::wire::scaling::{CapacityType, Scaling};
use clustersim_simulator::engine::remedy::Remedy;

use crate::NoAnswer;
use crate::answer::Verdict;
use crate::change::experiment::Experiment;
use crate::change::spot::interruption;
use crate::judge::{Class, Finding, Risk};
use crate::run::ObservedRun;
use crate::run::after::FEW_NODES;

/// Tries interruptions if a changed NodePool has got its first spot nodes, and the question has
/// none of its own.
pub fn judge(run: &ObservedRun) -> Vec<Finding> {
    let is_new = |pool: &str| {
        let spot =
            || run.rentals().iter().filter(|it| it.group == *pool && it.offering.capacity_type == CapacityType::Spot);
        spot().any(|it| it.returned.is_none()) && !spot().any(|it| it.exists_at(run.measured.begin))
    };
    let has_moved = run.written.iter().any(|key| key.kind() == Kind::node_pool() && is_new(key.name()));
    if !has_moved || run.begun.iter().any(|change| change.notice().is_some()) {
        return Vec::new();
    }
    let later = |finding: Finding| Finding {
        class: finding.class.max(Class::Latent),
        // A trial of the remedy would not repeat the interruptions.
        remedy: finding.instead.clone().map(Remedy::Other),
        gauges: Vec::new(),
        ..finding
    };
    match interrupt(&run.after()) {
        Ok(found) => found.into_iter().map(later).collect(),
        Err(NoAnswer::Violation(error)) => {
            vec![Finding::unknown(
                Risk::UNTESTED,
                "interruptions",
                "what interruptions do is not known".to_owned(),
                error,
            )]
        }
    }
}

/// The harm and the dips if the cloud takes back all spot machines, one zone after another. A
/// large cluster loses only those of the zone with the most.
pub fn interrupt(cluster: &Experiment) -> Result<Vec<Finding>, NoAnswer> {
    let offerings = cluster.plan.first_nodes().map(|node| offering_of(&node.shape.labels));
    let mut zones: SortedMap<Name, usize> = SortedMap::new();
    offerings
        .filter(|it| it.capacity_type == CapacityType::Spot)
        .for_each(|it| *zones.entry(it.zone).or_default() += 1);
    let mut zones = Vec::from_iter(zones);
    zones.order_by_key(|(_, nodes)| std::cmp::Reverse(*nodes));
    zones.truncate(if cluster.plan.nodes.len() > FEW_NODES { 1 } else { usize::MAX });
    let wave = |(zone, _): (Name, usize)| {
        let description = format!("interrupt the spot nodes in {zone}");
        Some((description, interruption(&cluster.plan, Vec::from_iter((!zone.is_empty()).then_some(zone)), None)?))
    };
    let (mut found, _) = cluster.withstand(zones.into_iter().filter_map(wave).collect())?;
    found.retain(|it| it.would_be.verdict() != Verdict::Unsure && it.name.risk != Risk::AbsentKinds);
    found.iter_mut().for_each(|it| it.summary = format!("if the spot nodes of a zone are interrupted, {}", it.summary));
    Ok(found)
}

/// An interruption that has hit no machine shows nothing.
pub fn without_machines(run: &ObservedRun) -> Option<Finding> {
    let change = run.begun.iter().find(|change| change.notice().is_some())?;
    let mut facts = run.recorder().facts().iter().filter(|entry| entry.at >= run.measured.begin);
    let has_hit = facts.any(|entry| matches!(entry.fact.what.scaling(), Some(Scaling::Interrupted { .. })));
    let summary = "no node is interrupted".to_owned();
    (!has_hit).then(|| Finding::unknown(Risk::UNTESTED, change.subject(), summary, "the cluster has no spot nodes"))
}
