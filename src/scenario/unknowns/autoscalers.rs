//! Finds what a dump does not show about its node autoscalers, and how the user can supply it.

use clustersim_autoscalers::catalog::{NODE_POOL, offering_of};
use clustersim_autoscalers::karpenter::NodePool;
use clustersim_base::words::some_of;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::Kind;
use clustersim_protocol::wire::scaling::Owner;
use clustersim_simulator::engine::plan::imported::{KARPENTER, PoolTrouble};
use clustersim_simulator::engine::plan::{NodePlan, Plan};

use crate::pools::is_control_plane;

const GROUPS: &str = "autoscaling.clusterAutoscaler.groups";

/// The pools of a dump that may scale in the real cluster and don't here, with their nodes.
pub fn pools_without_limits(plan: &Plan) -> SortedMap<&Name, Vec<&Name>> {
    let mut pools: SortedMap<&Name, Vec<&Name>> = SortedMap::new();
    let Some(imported) = &plan.imported else { return pools };
    let known = &imported.knowledge;
    let node_pools: Vec<_> = plan.manifests().filter(|it| it.kind() == Kind::node_pool()).collect();
    let is_known = |node: &NodePlan| match plan.cloud.as_ref().and_then(|it| it.owners.get(&node.shape.name)) {
        Some(Owner::Group(_)) => true,
        Some(Owner::Pool(name)) => node_pools.iter().any(|pool| pool.meta().name == *name),
        None => is_control_plane(node) || known.fixed_pools.iter().any(|pool| node.group == **pool),
    };
    let may_scale = known.node_autoscaler.is_some() || known.managed_by.is_some();
    for node in plan.first_nodes().filter(|node| may_scale && !is_known(node)) {
        pools.entry(&node.group).or_default().push(&node.shape.name);
    }
    pools
}

/// The groups in the autoscaler's status that the scenario lacks, with their maximum sizes.
pub fn groups_without_nodes(plan: &Plan) -> Vec<(&String, u64)> {
    let groups = || plan.cloud.iter().flat_map(|cloud| &cloud.autoscalers.groups).flat_map(|config| &config.groups);
    let listed = plan.imported.iter().flat_map(|imported| &imported.knowledge.unknown_groups);
    listed.filter(|(name, _)| groups().all(|group| group.name != ***name)).map(|(name, max)| (name, *max)).collect()
}

pub fn how_to_give_limits(plan: &Plan, pool: &Name) -> String {
    match plan.first_nodes().any(|node| node.shape.labels.get(NODE_POOL) == Some(pool)) {
        true => "export the NodePools, too: sim import --help has the command".to_owned(),
        false => format!("give the limits with --set '{GROUPS}.{pool}={{\"min\":MIN,\"max\":MAX}}'"),
    }
}

pub fn how_to_give_shape(group: &str, max: u64) -> String {
    format!("describe them with --set '{GROUPS}.{group}={{\"min\":0,\"max\":{max},\"instanceType\":\"TYPE\"}}'")
}

/// The words follow "in the dump".
pub fn words(trouble: PoolTrouble) -> &'static str {
    match trouble {
        PoolTrouble::NotReady => "it is not ready",
        PoolTrouble::BacksOff => "it backs off after a failed scale-up",
        PoolTrouble::NoController => "no Karpenter runs",
    }
}

/// What is assumed about the autoscalers of a dump, each with the way to set it.
pub fn assumptions(plan: &Plan) -> Vec<String> {
    let (pools, groups, mut all) = (pools_without_limits(plan), groups_without_nodes(plan), Vec::new());
    if let Some(first) = pools.keys().next() {
        let (names, how) = (some_of(pools.keys().map(ToString::to_string)), how_to_give_limits(plan, first));
        all.push(format!("no autoscaler resizes {names}, whose limits are unknown ({how})"));
    }
    if let Some((first, max)) = groups.first() {
        let (names, how) = (some_of(groups.iter().map(|(name, _)| name.to_string())), how_to_give_shape(first, *max));
        all.push(format!("no node comes from {names}, whose machines are unknown ({how})"));
    }
    let Some((imported, cloud)) = plan.imported.as_ref().zip(plan.cloud.as_ref()).filter(|_| plan.is_autoscaled())
    else {
        return all;
    };
    for name in &imported.knowledge.hidden_autoscalers {
        let field = if name == KARPENTER { "karpenter" } else { "clusterAutoscaler" };
        all.push(format!("{name} has the provider's default settings (--set autoscaling.{field}.FIELD=VALUE)"));
    }
    if !imported.knowledge.ignored_settings.is_empty() {
        let names = imported.knowledge.ignored_settings.join(", ");
        all.push(format!("the autoscaler acts as without {names} (sim schema autoscaling lists what --set takes)"));
    }
    if let Some(config) = &cloud.autoscalers.pools {
        let pools = config.first_pools.values().filter_map(|it| NodePool::of(it));
        let classes: Vec<_> =
            pools.map(|pool| config.first_classes.iter().find(|it| pool.refers_to(&it.key))).collect();
        if classes.iter().any(Option::is_none) {
            all.push(
                "node classes allow the cluster's zones, and sizes like its nodes (export the classes, too)".into(),
            );
        } else if classes.iter().flatten().any(|class| class.zones.is_empty()) {
            all.push("node classes allow the cluster's zones (--set cloud.zones)".into());
        }
    }
    for (pool, trouble) in &imported.knowledge.troubled_pools {
        all.push(format!("{pool} scales, although in the dump {}", words(*trouble)));
    }
    let types = plan.first_nodes().map(|node| offering_of(&node.shape.labels).instance_type);
    let unpriced: SortedSet<Name> = types.filter(|it| !it.is_empty() && cloud.catalog.find(it).is_none()).collect();
    if !unpriced.is_empty() {
        let names = some_of(unpriced.iter().map(Name::to_string));
        all.push(format!("the price of {names} is unknown (--set cloud.prices=FILE)"));
    }
    all.push(match cloud.max_machines.or(cloud.max_cores) {
        Some(_) => "the cloud has machines in stock (the fault noCapacity)".to_owned(),
        None => "the cloud has stock, addresses and quota (--set cloud.maxMachines=N, cloud.maxCores=N)".to_owned(),
    });
    all
}
