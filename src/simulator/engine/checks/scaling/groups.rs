//! The Cluster Autoscaler keeps the sizes of its groups and the totals of the cluster. Steps and
//! the cloud's replacements are not bound by them.

use clustersim_protocol::wire::scaling::{Need, Owner, Scaling};

use super::ScaledCluster;
use crate::engine::checks::{Breach, breach};

pub fn check(node: &str, fact: &Scaling, state: &ScaledCluster) -> Option<Breach> {
    let Scaling::Ordered {
        owner: Some(owner @ Owner::Group(name)), need: Need::Pods { .. } | Need::MinimumSize, ..
    } = fact
    else {
        return None;
    };
    let config = state.plan.autoscalers.groups.as_ref()?;
    // The ledger lacks the machines that were ordered later in the same step.
    let present = state.instances.iter().filter(|(name, _)| *name == node || state.ledger.rental(name).is_some());
    let [mut size, mut nodes, mut cores, mut bytes] = [0i128; 4];
    for (_, instance) in present {
        let amount =
            |resource: &str| instance.node.status.capacity.get(resource).map_or(0, |it| i128::from(it.value()));
        size += i128::from(instance.owner.as_ref() == Some(owner));
        (nodes, cores, bytes) = (nodes + 1, cores + amount("cpu"), bytes + amount("memory"));
    }
    let limits = [
        ("the maximum size of its group", size, config.groups.iter().find(|group| group.name == *name)?.max as i128),
        ("max-nodes-total", nodes, i128::from(*config.totals.nodes.end())),
        ("cores-total", cores, i128::from(*config.totals.cores.end())),
        ("memory-total", bytes, i128::from(*config.totals.gibibytes.end()) << 30),
    ];
    let (limit, amount, most) = limits.into_iter().find(|(_, amount, most)| amount > most)?;
    Some(breach!("the order of {node} exceeds {limit}: {amount} of {most}"))
}
