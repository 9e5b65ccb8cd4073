//! The measures that give a cluster other machines: an autoscaler, Karpenter, and spot nodes.
//!
//! A pool without an autoscaler gets a Cluster Autoscaler, from 1 node to twice its present size.

use std::sync::Arc;

use clustersim_autoscalers::catalog::{CAPACITY_TYPE, GPU, NODE_POOL, Provider, offering_of, tables};
use clustersim_autoscalers::cluster_autoscaler::{self, Group, GroupOptions, Release, template};
use clustersim_autoscalers::karpenter::{Consolidation, NodePool, Sample, is_of_provider};
use clustersim_base::words::some_of;
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Key, Kind, Labels, Object, Pod, ServedKinds};
use clustersim_protocol::wire::scaling::{CapacityType, Owner};
use clustersim_scenario::pools::{self, is_control_plane};
use clustersim_simulator::engine::plan::{Action, CloudPlan, NodePlan, Plan};
use serde_json::{Value, json};

use super::measures::Step;
use crate::run::keepers::SAFE_TO_EVICT;

const NO_CLOUD: &str = "the cluster has no cloud";
const GENERATION: &str = "karpenter.k8s.aws/instance-generation";
/// The labels of the hardware that pods may rely on without asking for it.
const ACCELERATORS: [&str; 3] = [
    "karpenter.k8s.aws/instance-gpu-name",
    "karpenter.k8s.aws/instance-accelerator-name",
    "karpenter.azure.com/sku-gpu-name",
];
const LOCAL_DISKS: &str = "karpenter.k8s.aws/instance-local-nvme";
const ARCH: &str = "kubernetes.io/arch";

/// The release whose defaults a new Cluster Autoscaler has.
const RELEASE: Release = Release(35, 0);

type Pools<'p> = SortedMap<Name, Vec<&'p NodePlan>>;

fn has_label(node: &NodePlan, key: &str, value: &str) -> bool {
    node.shape.labels.get(key).is_some_and(|it| it == value)
}

/// The machines that Karpenter does not manage, by node group or pool.
fn groups(plan: &Plan) -> Pools<'_> {
    let mut all = Pools::new();
    for node in plan.first_nodes().filter(|node| !is_control_plane(node) && !node.shape.labels.contains_key(NODE_POOL))
    {
        let is_virtual =
            has_label(node, "eks.amazonaws.com/compute-type", "fargate") || has_label(node, "type", "virtual-kubelet");
        match plan.cloud.as_ref().and_then(|cloud| cloud.owners.get(&node.shape.name)) {
            Some(Owner::Group(name)) => all.entry(name.clone()).or_default().push(node),
            None if !is_virtual => all.entry(node.group.clone()).or_default().push(node),
            Some(Owner::Pool(_)) | None => {}
        }
    }
    all
}

/// The pools that no autoscaler manages.
pub fn unscaled(plan: &Plan) -> Pools<'_> {
    let mut all = groups(plan);
    all.retain(|_, nodes| plan.cloud.as_ref().is_some_and(|cloud| !cloud.owners.contains_key(&nodes[0].shape.name)));
    all
}

/// The [`groups`] whose machines may be others. The system pools of AKS can't be, and Karpenter
/// must not manage the nodes on which it runs.
fn replaceable(plan: &Plan) -> Pools<'_> {
    let karpenter = plan.cloud.as_ref().and_then(|cloud| cloud.autoscalers.pools.as_ref()?.deployment.as_ref());
    let is_karpenter = |name: &str, namespace: &str| {
        karpenter.is_some_and(|it| it.namespace() == namespace && name.starts_with(it.name()))
    };
    let pods = plan.manifests().filter_map(Object::as_pod).filter(|it| is_karpenter(&it.meta.name, &it.meta.namespace));
    let hosts: SortedSet<&Name> = pods.filter_map(|pod| pod.node.as_ref()).collect();
    let stays =
        |node: &&NodePlan| hosts.contains(&node.shape.name) || has_label(node, "kubernetes.azure.com/mode", "system");
    let mut all = groups(plan);
    all.retain(|_, nodes| !nodes.iter().any(stays));
    all
}

/// The fewest nodes that a group may have.
pub fn least_size(plan: &Plan, group: &Name) -> usize {
    usize::from(groups(plan).contains_key(group) && !replaceable(plan).contains_key(group))
}

/// The first type whose price lacks the GPUs that are attached to its nodes.
pub fn with_unpriced_gpus(plan: &Plan) -> Option<Name> {
    let catalog = &plan.cloud.as_ref()?.catalog;
    let has_gpus = |amounts: &ResourceList| amounts.get(GPU).is_some_and(|it| !it.is_zero());
    let is_listed = |name: &Name| {
        let listed = tables::listing(catalog.provider, &catalog.price_region, name).map(|it| it.on_demand);
        listed.is_some() && listed == catalog.find(name).map(|it| it.on_demand)
    };
    let types = plan.first_nodes().filter(|node| has_gpus(&node.shape.capacity));
    types.map(|node| offering_of(&node.shape.labels).instance_type).find(|name| {
        let has_none = tables::shipped(catalog.provider).find(name).is_some_and(|it| !has_gpus(&it.capacity));
        catalog.provider == Provider::Gke && has_none && is_listed(name)
    })
}

/// Makes a node group of a pool, with these limits.
fn add_group(cloud: &mut CloudPlan, name: &Name, nodes: &[&NodePlan], (min, max): (usize, usize)) {
    let offering = offering_of(&nodes[0].shape.labels);
    let zones = nodes.iter().map(|node| offering_of(&node.shape.labels).zone);
    let zones: SortedSet<Name> = zones.filter(|zone| cloud.catalog.zones.contains(zone)).collect();
    let mut node = template::like(&nodes[0].shape.node());
    node.meta.labels.update(|labels| labels.retain(|key, _| !template::is_of_place(key)));
    let group = Group {
        name: name.clone(),
        min,
        max,
        node,
        instance_type: offering.instance_type,
        capacity_type: offering.capacity_type,
        zones: if zones.is_empty() { cloud.catalog.zones.clone() } else { zones.into_iter().collect() },
        is_atomic: false,
        hides_disk: false,
        options: GroupOptions::default(),
    };
    cloud.owners.extend(nodes.iter().map(|node| (node.shape.name.clone(), group.owner())));
    cloud.autoscalers.groups.get_or_insert_with(|| cluster_autoscaler::Config::defaults_of(RELEASE)).groups.push(group);
}

/// Gives the [`unscaled`] pools to the Cluster Autoscaler. Returns that in words.
pub fn autoscale(plan: &mut Plan) -> Option<String> {
    let (mut cloud, pools) = (CloudPlan::clone(plan.cloud.as_ref()?), unscaled(plan));
    // An autoscaler without known groups may have flags that would keep all nodes.
    cloud.autoscalers.groups.iter_mut().filter(|it| it.groups.is_empty()).for_each(|it| it.scale_down_enabled = true);
    pools.iter().for_each(|(name, nodes)| add_group(&mut cloud, name, nodes, (1, 2 * nodes.len())));
    let nodes = Vec::from_iter(pools.values().flatten().copied());
    if nodes.is_empty() {
        return None;
    }
    let names = some_of(pools::of(&nodes).into_iter().map(|pool| pool.name));
    plan.cloud = Some(Arc::new(cloud));
    Some(format!("let the Cluster Autoscaler resize {names}, from 1 node to twice the present size"))
}

/// A NodePool for the nodes of a group, with their labels and taints. It orders no burstable,
/// special or outdated type, unless the group has one, and keeps the group's GPUs and local disks.
fn node_pool(name: &str, nodes: &[&NodePlan], cloud: &CloudPlan) -> Option<Object> {
    let (shape, offering) = (&nodes[0].shape, offering_of(&nodes[0].shape.labels));
    let of_type = &cloud.catalog.find(&offering.instance_type)?.labels;
    let (family, usual, class) = match cloud.catalog.provider {
        Provider::Eks => {
            ("karpenter.k8s.aws/instance-category", ["c", "m", "r"], ["karpenter.k8s.aws", "EC2NodeClass"])
        }
        Provider::Aks => ("karpenter.azure.com/sku-family", ["D", "E", "F"], ["karpenter.azure.com", "AKSNodeClass"]),
        Provider::Gke => return None,
    };
    let any_of = |key: &str, values: Vec<&str>| json!({ "key": key, "operator": "In", "values": values });
    let mut requirements = vec![any_of(CAPACITY_TYPE, vec![offering.capacity_type.name()])];
    for key in [ARCH, "kubernetes.io/os"] {
        requirements.extend(shape.labels.get(key).map(|value| any_of(key, vec![value.as_str()])));
    }
    requirements.extend(ACCELERATORS.into_iter().filter_map(|key| Some(any_of(key, vec![of_type.get(key)?.as_str()]))));
    requirements.extend(of_type.get(LOCAL_DISKS).map(|_| json!({ "key": LOCAL_DISKS, "operator": "Exists" })));
    let families =
        of_type.get(family).map(|own| if usual.contains(&own.as_str()) { usual.to_vec() } else { vec![own.as_str()] });
    requirements.extend(families.map(|families| any_of(family, families)));
    let older = of_type.get(GENERATION).and_then(|it| it.parse::<u32>().ok()).map(|own| own.clamp(1, 5) - 1);
    requirements.extend(older.map(|it| json!({ "key": GENERATION, "operator": "Gt", "values": [it.to_string()] })));
    let is_own = |(key, value): &(&Name, &Name)| {
        !(template::is_of_place(key) || is_of_provider(key) || of_type.contains_key(*key))
            && nodes.iter().all(|node| has_label(node, key, value))
    };
    let labels: Labels = shape.labels.iter().filter(is_own).map(|(key, value)| (key.clone(), value.clone())).collect();
    let spec = json!({
        "nodeClassRef": { "group": class[0], "kind": class[1], "name": name },
        "requirements": requirements,
        "taints": template::like(&shape.node()).spec.taints,
        "expireAfter": "Never",
    });
    let disruption = json!({ "consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "1m" });
    let spec = json!({ "template": { "metadata": { "labels": labels }, "spec": spec }, "disruption": disruption });
    let pool =
        json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": name }, "spec": spec });
    crate::change::made::created(Kind::node_pool(), pool)
}

/// Gives each node group a NodePool. Karpenter treats the old nodes as drifted ones of that pool,
/// so it orders the room for their pods before it drains them.
pub fn to_karpenter(plan: &mut Plan) -> Result<(Step, Vec<Action>), String> {
    let (mut cloud, groups) = (CloudPlan::clone(plan.cloud.as_ref().ok_or(NO_CLOUD)?), replaceable(plan));
    let (mut moved, mut pools) = (SortedSet::new(), Vec::new());
    let mut config = cloud.autoscalers.pools.clone().unwrap_or_default();
    for (number, (group, nodes)) in groups.iter().enumerate() {
        let name = format!("from-group-{}", number + 1);
        let Some(pool) = node_pool(&name, nodes, &cloud) else { continue };
        cloud.owners.extend(nodes.iter().map(|node| (node.shape.name.clone(), Owner::Pool(Name::new(&name)))));
        config.drifted.extend(nodes.iter().map(|node| node.shape.name.clone()));
        // The pool has no class, so its nodes get the root disk and the number of pods from this.
        let shape = &nodes[0].shape;
        config.samples.push(Sample {
            node_class: Name::new(&name),
            sizing: None,
            instance_type: offering_of(&shape.labels).instance_type,
            capacity: shape.capacity.clone(),
            allocatable: shape.allocatable.clone(),
        });
        moved.insert(group.clone());
        pools.push(Arc::new(pool));
    }
    if pools.is_empty() {
        return Err(match (groups.is_empty(), cloud.catalog.provider) {
            (true, _) => "the cluster has no node groups that could move",
            (false, Provider::Gke) => "Karpenter is not simulated on GKE",
            (false, Provider::Eks | Provider::Aks) => "the instance types of the node groups are unknown",
        }
        .to_owned());
    }
    let kinds = plan.timings.apiserver.kinds.iter().copied().chain([Kind::node_pool()]);
    plan.timings.set_kinds(ServedKinds::with(kinds.collect::<Vec<_>>()));
    let is_new = cloud.autoscalers.pools.replace(config).is_none();
    cloud.autoscalers.groups.iter_mut().for_each(|config| config.groups.retain(|group| !moved.contains(&group.name)));
    cloud.autoscalers.groups.take_if(|config| config.groups.is_empty());
    let remedy = format!(
        "replace {} by NodePools with the same labels, taints, architecture, GPUs and disks, and without limits",
        some_of(moved.iter().map(Name::to_string))
    );
    let mut notes = vec!["each old node is drained only when the room for its pods is Ready".to_owned()];
    let is_protected = |pod: &Object| pod.meta().annotation(SAFE_TO_EVICT).is_some_and(|it| it != "true");
    let ignored = format!("Karpenter ignores {SAFE_TO_EVICT}, and has karpenter.sh/do-not-disrupt in its place");
    notes.extend(plan.manifests().any(is_protected).then_some(ignored));
    notes.extend(is_new.then(|| "Karpenter itself runs outside of these nodes, and costs nothing".to_owned()));
    plan.cloud = Some(Arc::new(cloud));
    Ok((Step::new(remedy, notes), vec![Action::Apply(pools)]))
}

/// Lets NodePools order spot machines, and makes the machines of node groups spot ones.
pub fn to_spot(plan: &mut Plan) -> Result<(Step, Vec<Action>), String> {
    let mut cloud = CloudPlan::clone(plan.cloud.as_ref().ok_or(NO_CLOUD)?);
    let is_on_demand = |node: &NodePlan| {
        let offering = offering_of(&node.shape.labels);
        offering.capacity_type == CapacityType::OnDemand && cloud.catalog.price(&offering).is_some()
    };
    let on_demand: SortedSet<Name> =
        plan.first_nodes().filter(|it| is_on_demand(it)).map(|it| it.shape.name.clone()).collect();
    let (mut names, mut actions, mut notes) = (Vec::new(), Vec::new(), Vec::new());
    let (mut replaced, mut kept) = (Vec::new(), Vec::new());
    for (object, pool) in plan.manifests().filter_map(|it| Some((it, NodePool::of(it)?))) {
        let owner = Owner::Pool(pool.name.clone());
        let own: Vec<Name> = on_demand.iter().filter(|it| cloud.owners.get(*it) == Some(&owner)).cloned().collect();
        let has_spot = pool.requirements.iter().any(|it| it.key == *CAPACITY_TYPE && it.matches(&spot_labels()));
        let Some(config) = cloud.autoscalers.pools.as_mut().filter(|_| !own.is_empty() && !has_spot) else { continue };
        // Only consolidation would replace the nodes by itself.
        if pool.policy == Consolidation::WhenEmpty || pool.consolidate_after.is_none() {
            config.drifted.extend(own);
            replaced.push(pool.name.to_string());
        }
        actions.push(allow_spot(object.key(), &object.to_json()));
        names.push(pool.name.to_string());
    }
    let (label, mut relabelled) = (cloud.catalog.provider.spot_label(), SortedSet::new());
    let mark = |labels: &mut Labels| _ = labels.insert(label.0.into(), label.1.into());
    for (name, nodes) in replaceable(plan).iter().filter(|(_, nodes)| on_demand.contains(&nodes[0].shape.name)) {
        if is_selected_as_it_is(plan, nodes, &mark) {
            kept.push(name.to_string());
            continue;
        } else if !cloud.owners.contains_key(&nodes[0].shape.name) {
            add_group(&mut cloud, name, nodes, (nodes.len(), nodes.len()));
        }
        for group in cloud.autoscalers.groups.iter_mut().flat_map(|it| &mut it.groups).filter(|it| it.name == *name) {
            group.capacity_type = CapacityType::Spot;
            group.node.meta.labels.update(mark);
        }
        relabelled.extend(nodes.iter().map(|node| node.shape.name.clone()));
        names.push(name.to_string());
    }
    let kept = (!kept.is_empty()).then(|| format!("pods select the on-demand nodes of {}", some_of(kept.into_iter())));
    if names.is_empty() {
        return Err(kept.unwrap_or("no on-demand node with a known price could become a spot node".to_owned()));
    }
    notes.extend(kept.map(|why| format!("{why}, so these stay")));
    plan.nodes
        .iter_mut()
        .filter(|node| relabelled.contains(&node.shape.name))
        .for_each(|it| mark(&mut it.shape.labels));
    let objects = plan.imported.iter_mut().flat_map(|imported| &mut imported.objects);
    for node in objects.filter(|it| it.kind() == Kind::Node && relabelled.contains(&it.meta().name)) {
        Arc::make_mut(node).meta_mut().labels.update(mark);
    }
    let types = plan.first_nodes().map(|node| offering_of(&node.shape.labels).instance_type);
    let rate = types.filter_map(|name| cloud.catalog.find(&name)?.interruptions).max().filter(|rate| *rate > 0);
    notes.extend(
        rate.map(|rate| format!("the cloud interrupts at least {rate} % a month of a type that the cluster has")),
    );
    if !relabelled.is_empty() {
        notes
            .push("node groups keep their types and sizes, and their one-time replacement is not simulated".to_owned());
        let is_tainted = cloud.catalog.provider == Provider::Aks;
        notes.extend(is_tainted.then(|| "the pods get a toleration for the taint of spot nodes".to_owned()));
    }
    plan.cloud = Some(Arc::new(cloud));
    let mut remedy = format!("use spot machines in {}", some_of(names.into_iter()));
    if !replaced.is_empty() {
        remedy += &format!("; and replace the nodes of {}, which packs their pods anew", some_of(replaced.into_iter()));
    }
    Ok((Step::new(remedy, notes), actions))
}

/// Whether a pod would no longer select its node, which is one of these, after `change`.
fn is_selected_as_it_is(plan: &Plan, nodes: &[&NodePlan], change: &dyn Fn(&mut Labels)) -> bool {
    let changed = |node: &&NodePlan| {
        let mut labels = node.shape.labels.clone();
        change(&mut labels);
        (node.shape.name.clone(), labels)
    };
    let labels: SortedMap<Name, Labels> = nodes.iter().map(changed).collect();
    let is_daemon = |pod: &Pod| pod.meta.controller().is_some_and(|it| it.kind == "DaemonSet");
    plan.manifests().filter_map(Object::as_pod).filter(|pod| pod.is_active() && !is_daemon(pod)).any(|pod| {
        pod.node.as_ref().is_some_and(|node| labels.get(node).is_some_and(|it| !pod.spec.selects_node(node, it)))
    })
}

fn spot_labels() -> Labels {
    [(CAPACITY_TYPE.into(), CapacityType::Spot.name().into())].into_iter().collect()
}

/// The patch that lets a NodePool order both capacity types.
fn allow_spot(key: Key, pool: &Value) -> Action {
    let old = pool["spec"]["template"]["spec"]["requirements"].as_array().into_iter().flatten();
    let new = json!({ "key": CAPACITY_TYPE, "operator": "In", "values": ["spot", "on-demand"] });
    let requirements: Vec<&Value> = old.filter(|it| it["key"] != CAPACITY_TYPE).chain([&new]).collect();
    Action::Patch { key, fields: json!({ "spec": { "template": { "spec": { "requirements": requirements } } } }) }
}

/// What the same nodes cost in the provider's cheapest region, compared with their own.
pub fn cheapest_region(plan: &Plan) -> Option<String> {
    let catalog = &plan.cloud.as_ref()?.catalog;
    let cost = |region: &Name| {
        let listed = |node: &NodePlan| {
            let name = offering_of(&node.shape.labels).instance_type;
            let own = tables::listing(catalog.provider, &catalog.price_region, &name)?.on_demand;
            // The user's own prices say nothing about other regions.
            (catalog.find(&name)?.on_demand == own).then_some(())?;
            Some(tables::listing(catalog.provider, region, &name)?.on_demand.0)
        };
        plan.first_nodes().map(listed).sum::<Option<u64>>()
    };
    let (least, region) = tables::regions(catalog.provider).iter().filter_map(|it| Some((cost(it)?, it))).min()?;
    let (own, here) = (cost(&catalog.price_region)?, &catalog.price_region);
    let percent = (100 * (own - least.min(own))).checked_div(own).filter(|percent| *percent > 0)?;
    Some(format!("another region: the list prices of these types are {percent} % lower in {region} than in {here}"))
}
