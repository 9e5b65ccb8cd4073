//! Why the autoscalers order no node for a Pending pod, and what helps.

use clustersim_analysis::model::path_name;
use clustersim_autoscalers::karpenter::is_of_provider;
use clustersim_base::Name;
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::scaling::{NoNode, Owner, Refusal, Scaling};
use clustersim_scenario::unknowns::autoscalers;
use clustersim_simulator::engine::remedy::Remedy;

use super::{gaps, unknown};
use crate::judge::Explanation;
use crate::judge::effects::growth::{fit_on_copies, helped_by_growth};
use crate::run::ObservedRun;

/// Adds the autoscalers' reasons to the cause of a workload's Pending pods.
pub fn without_new_node(run: &ObservedRun, workload: &Key, mut why: Explanation) -> Explanation {
    let pending = run.pods(workload).filter(|pod| pod.node.is_none() && pod.is_active());
    let mut pending = pending.map(|pod| pod.key());
    let known = pending.find_map(|pod| run.watch.no_node.get(&pod));
    let mut reasons: Vec<(Option<Owner>, NoNode)> = known.cloned().into_iter().flatten().collect();
    for (owner, why) in reasons.iter_mut().filter(|(_, why)| *why == NoNode::BackedOff) {
        *why = run.watch.refusals.get(owner).map_or(NoNode::BackedOff, |refusal| NoNode::Refused(*refusal));
    }
    if !reasons.is_empty() {
        why.cause = format!("{}; {}", why.cause, Scaling::NoNode(reasons.clone()));
    } else if run.awaits_machines() {
        let cause = format!("{}; new nodes are on their way", why.cause);
        return Explanation::new(cause).instead(Remedy::MoreTime);
    }
    if let Some((doubt, instead)) = unknown_source(run, workload, &reasons) {
        return why.unsure(&doubt).instead(instead);
    }
    let remedies = reasons.iter().filter_map(|(owner, why)| remedy(owner.as_ref(), why));
    let best = remedies.min_by_key(|remedy| matches!(remedy, Remedy::Other(_)));
    let by_hand = || helped_by_growth(run).contains(workload).then(|| crate::judge::effects::growth::more_nodes(run));
    Explanation { instead: best.or_else(by_hand).map(Into::into).or(why.instead), ..why }
}

/// Why the real cluster may get a node all the same, and how to find out.
fn unknown_source(run: &ObservedRun, workload: &Key, reasons: &[(Option<Owner>, NoNode)]) -> Option<(String, String)> {
    let plan = Some(&run.experiment.plan).filter(|plan| plan.imported.is_some())?;
    let config = &plan.cloud.as_ref()?.autoscalers;
    let holds_for_all = |(owner, why): &(Option<Owner>, NoNode)| owner.is_none() && *why != NoNode::NoOwner;
    let has_stopped = reasons.iter().any(holds_for_all) && config.groups.is_some() != config.pools.is_some();
    if has_stopped || reasons.iter().any(|(_, why)| *why == NoNode::Refused(Refusal::Quota)) {
        return None;
    }
    let pools = autoscalers::pools_without_limits(plan);
    let helps = |nodes: &Vec<_>| fit_on_copies(run, &|it| it == workload, &|node| nodes.contains(&node)).len() == 1;
    if let Some((pool, _)) = pools.iter().find(|(_, nodes)| helps(nodes)) {
        let doubt = format!("a new node of the pool {pool} would help, and its limits are unknown");
        return Some((doubt, autoscalers::how_to_give_limits(plan, pool)));
    }
    if let Some((group, max)) = autoscalers::groups_without_nodes(plan).first() {
        let doubt = format!("the node group {group} may help, and the dump does not show its machines");
        return Some((doubt, autoscalers::how_to_give_shape(group, *max)));
    }
    let catalog = &plan.cloud.as_ref()?.catalog;
    let lacks_type = |(owner, why): &(Option<Owner>, NoNode)| {
        let Some(Owner::Pool(pool)) = owner else { return false };
        match why {
            NoNode::TooLarge(resource) => {
                let is_offered = |name: &Name| catalog.types.iter().any(|kind| kind.capacity.contains_key(name));
                resource.as_ref().is_some_and(|name| !is_offered(name))
                    || gaps::offers_named(run, pool).is_none_or(|it| it.class.is_none() || !it.gaps(catalog).is_empty())
            }
            NoNode::Requirement(label) | NoNode::NoType(label) => is_of_provider(label),
            _ => false,
        }
    };
    reasons.iter().any(lacks_type).then(|| {
        let instead = "allow other types in the NodePool; --set cloud.prices=FILE adds types";
        (unknown::FEW_TYPES.to_owned(), instead.to_owned())
    })
}

fn remedy(owner: Option<&Owner>, why: &NoNode) -> Option<Remedy> {
    Some(match why {
        NoNode::AtMaximum { .. } => Remedy::RaiseMaximum { group: owner?.name().clone() },
        NoNode::Limit(limit) => match owner {
            Some(Owner::Pool(name)) => Remedy::RaiseLimits { pool: Key::new(Kind::node_pool(), "", name) },
            Some(Owner::Group(_)) | None => format!("raise {limit} first").into(),
        },
        NoNode::TooLarge(_) => format!("allow larger instance types in {}", owner?).into(),
        NoNode::Requirement(label) => format!("let the pod and {} agree on {label}", owner?).into(),
        NoNode::NoType(label) => format!("change the requirements of {} for {label}", owner?).into(),
        NoNode::Refused(Refusal::Quota) => "raise the limit of the cloud account first".into(),
        NoNode::Refused(Refusal::NoCapacity) | NoNode::BackedOff => "allow further zones or instance types".into(),
        NoNode::Expendable { cutoff } => format!("give the pods a priority of at least {cutoff}").into(),
        NoNode::Unhealthy => "power off the machines that are not Ready, then delete their Nodes".into(),
        NoNode::NoOwner => "create a node group or NodePool first".into(),
        NoNode::AutoscalerDown(key) => {
            format!("keep a pod of {} running, with room on another node", path_name(key)).into()
        }
        NoNode::Unfit(_) | NoNode::TooNew { .. } | NoNode::HasRoom(_) => return None,
    })
}
