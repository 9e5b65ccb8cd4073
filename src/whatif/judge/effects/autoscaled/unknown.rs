//! Reports what a dump does not show about its node autoscalers.

use clustersim_base::Name;
use clustersim_base::words::some_of;
use clustersim_protocol::wire::scaling::Stay;
use clustersim_scenario::unknowns::autoscalers::{self, words};
use clustersim_simulator::engine::plan::imported::PoolTrouble;

use crate::change::experiment::Experiment;
use crate::change::nodes::WITH_KARPENTER;
use crate::judge::{Explanation, Finding, Risk};
use crate::run::alone::Alone;
use crate::run::{ObservedRun, fleet};

pub const FEW_TYPES: &str = "the real cloud may have other instance types or sizes than are simulated";

/// What is assumed about the autoscalers of a dump, each with the way to set it.
pub fn assumptions(experiment: &Experiment) -> Vec<String> {
    [autoscalers::assumptions(&experiment.plan), experiment.pool_doubts.clone()].concat()
}

/// The first pool that has scaled for the changes, and may not do so in reality.
pub fn troubled_pool(run: &ObservedRun, alone: Option<&Alone>) -> Option<Finding> {
    let mut troubled = run.experiment.knowledge.troubled_pools.iter().peekable();
    let change = troubled.peek().and_then(|_| fleet::due_to_changes(run, alone)).filter(|it| !it.summary.is_empty())?;
    let (pool, trouble) = troubled.find(|(pool, trouble)| {
        let removed = change.removed.iter().filter(|_| **trouble == PoolTrouble::NoController);
        change.added.iter().chain(removed).any(|it| it.pool == ***pool)
    })?;
    let why = Explanation::new(format!("in the dump {}", words(*trouble)))
        .instead("repair that first, or --set 'imported.knowledge.troubledPools={}'");
    Some(
        Finding::unknown(Risk::NodeAutoscaler, "troubled-pool", format!("whether {pool} scales is not known"), why)
            .detailed("troubled-pool"),
    )
}

/// The assumptions about the autoscalers, if the answer depends on these.
pub fn about_autoscalers(run: &ObservedRun, alone: Option<&Alone>) -> Vec<String> {
    let plan = &run.experiment.plan;
    let is_short = run.touched.keys().any(|key| run.pods(key).any(|it| it.is_active() && it.node.is_none()));
    let has_acted = run.rentals().iter().any(|rental| rental.ordered.is_some() || rental.returned.is_some());
    let is_priced = plan.is_autoscaled()
        && (has_acted || run.is_about_pools() || alone.is_some_and(|alone| alone.change.is_some()));
    let mut all = if is_short || is_priced { assumptions(run.experiment) } else { Vec::new() };
    let of_cloud = plan.cloud.iter().filter(|_| is_priced).flat_map(|it| run.recorder().ledger.assumptions(it));
    all.extend(of_cloud.map(Name::to_string));
    if run.experiment.question.sets.iter().any(|set| set == WITH_KARPENTER) {
        all.push("Karpenter is installed, and keeps running outside of the nodes".to_owned());
    }
    if !fleet::vacated(run).is_empty() {
        all.push("you remove the drained nodes, so that they cost nothing".to_owned());
    }
    let waiting = run.watch.stays.iter().filter(|(_, (_, why))| matches!(why, Stay::Waits { .. }));
    let waiting = Some(some_of(waiting.map(|(node, _)| node.to_string()))).filter(|names| !names.is_empty());
    all.extend(waiting.map(|names| format!("no harm comes from a later removal of {names} (--until)")));
    if run.experiment.postpones_removals(alone) && !run.experiment.consolidates() {
        all.push("the autoscaler removes no node until the change has settled".to_owned());
    }
    all
}
