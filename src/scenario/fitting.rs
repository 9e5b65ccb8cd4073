//! Chooses the nodes for plain manifests, on which they run and can roll out.

use std::sync::Arc;

use clustersim_base::words::{count, some_of};
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::node::labels::{HOSTNAME, PLATFORM, RACK, REGION, ZONE};
use clustersim_objects::scheduling::{NodeAffinity, NodeSelector};
use clustersim_objects::selector::Operator;
use clustersim_objects::validation::{dns_subdomain, label_value, qualified_name};
use clustersim_objects::{Affinity, Kind, Labels, Object, Pod, PodSpec, Quantity};
use clustersim_simulator::engine::plan::{NodePlan, Plan};
use serde_json::{Value, json};

/// What the user has stated about the nodes.
#[derive(Clone, Copy)]
pub struct NodeDemands<'a> {
    pub nodes: Option<u64>,
    /// The `capacity` of each node.
    pub node_size: Option<&'a Value>,
    /// Whether the nodes grow with the manifests even if the user has stated their number or size.
    pub grows: bool,
}

impl NodeDemands<'_> {
    fn states_nodes(&self) -> bool {
        self.nodes.is_some() || self.node_size.is_some()
    }
}

/// The most nodes in a group.
const MOST_NODES: u64 = 200;
/// The default size of a node: each resource with its field in a scenario, in thousandths.
const SIZE: [(&str, &str, i64); 3] = [
    ("cpu", "cpu", 4000),
    ("memory", "memory", 16_000 << 30),
    ("ephemeral-storage", "ephemeralStorage", 100_000 << 30),
];
/// Half of the 110 pods of a node are left for roll-outs and DaemonSets.
const PODS_PER_NODE: u64 = 50;

/// Nodes with the same labels, and the specs that rely on them.
#[derive(Default)]
struct Group {
    labels: Labels,
    specs: Vec<PodSpec>,
}

impl Group {
    fn is_default_host(&self) -> bool {
        self.labels.get(HOSTNAME).is_some_and(|host| host.starts_with("worker-"))
    }

    /// Whether its specs name a host or a zone of the default cluster, and so need no more nodes.
    fn is_part_of_default(&self) -> bool {
        self.is_default_host() || self.labels.get(ZONE).is_some_and(|zone| ["a", "b", "c"].contains(&zone.as_str()))
    }

    /// Adds the labels for a spec, unless that would exclude it or an earlier one.
    fn admit(&mut self, spec: &PodSpec, wanted: &Labels) -> bool {
        let is_place = |key: &str| key == ZONE || key == HOSTNAME;
        let fits = |(key, value): (&Name, &Name)| self.labels.get(key).map_or(!is_place(key), |own| own == value);
        let mut labels = self.labels.clone();
        labels.extend(wanted.clone());
        let placed = [ZONE, HOSTNAME, REGION].map(|key| (key, "any"));
        let mut all: Labels = PLATFORM.into_iter().chain(placed).map(|(key, it)| (key.into(), it.into())).collect();
        all.extend(labels.clone());
        let is_admitted = wanted.iter().all(fits)
            && self.specs.iter().chain([spec]).all(|spec| spec.selects_node(&all[HOSTNAME], &all));
        if is_admitted {
            self.labels = labels;
            self.specs.push(spec.clone());
        }
        is_admitted
    }
}

/// What an object demands of nodes, as the spec of a pod.
fn placement(object: &Object) -> Option<PodSpec> {
    let requiring = |required: NodeSelector| {
        let node_affinity = Some(NodeAffinity { required: Some(required), preferred: Vec::new() });
        PodSpec { affinity: Some(Affinity { node_affinity, ..Affinity::default() }), ..PodSpec::default() }
    };
    if let Some(volume) = object.as_persistent_volume() {
        return Some(requiring(volume.spec.node_affinity.as_ref()?.required.clone()?));
    }
    if let Some(class) = object.as_storage_class() {
        let wanted = class.allowed_topologies.first()?.match_label_expressions.iter();
        let node_selector = wanted.filter_map(|it| Some((it.key.clone(), it.values.first()?.clone()))).collect();
        return Some(PodSpec { node_selector, ..PodSpec::default() });
    }
    let mut spec = PodSpec::clone(object.pod_spec()?);
    let node = object.workload().and_then(|it| it.template.node()).map(Name::new);
    spec.node_selector.extend(node.or_else(|| object.as_pod()?.node.clone()).map(|node| (HOSTNAME.into(), node)));
    Some(spec)
}

/// Sets of labels that satisfy a spec: one for each zone or host that it allows.
fn wanted_labels(spec: &PodSpec) -> Vec<Labels> {
    let mut all = vec![spec.node_selector.clone()];
    let required = spec.affinity.as_ref().and_then(|it| it.node_affinity.as_ref()?.required.as_ref());
    let term = required.and_then(|required| required.node_selector_terms.first());
    let expressions = term.iter().flat_map(|term| &term.match_expressions).map(|it| (it.key.clone(), it));
    for (key, wanted) in expressions.chain(term.iter().flat_map(|it| &it.match_fields).map(|it| (HOSTNAME.into(), it)))
    {
        let number = wanted.values.first().and_then(|it| it.parse::<i64>().ok()).unwrap_or(0);
        let is_given = [ZONE, HOSTNAME, REGION].contains(&&*key) || PLATFORM.iter().any(|it| *it.0 == *key);
        let values: Vec<Name> = match wanted.operator {
            Operator::In if key == *ZONE || key == *HOSTNAME => wanted.values.iter().take(9).cloned().collect(),
            Operator::In if PLATFORM.iter().any(|it| *it.0 == *key && wanted.values.contains(&it.1.into())) => continue,
            Operator::In => wanted.values.iter().take(1).cloned().collect(),
            Operator::Exists if !is_given => vec!["true".into()],
            Operator::Gt => vec![number.saturating_add(1).to_string().into()],
            Operator::Lt => vec![number.saturating_sub(1).to_string().into()],
            Operator::Exists | Operator::NotIn | Operator::DoesNotExist => continue,
        };
        let with = |labels: &Labels, value: &Name| {
            let mut labels = labels.clone();
            labels.entry(key.clone()).or_insert_with(|| value.clone());
            labels
        };
        all = all.iter().flat_map(|labels| values.iter().map(|value| with(labels, value))).take(27).collect();
    }
    all
}

/// Whether a scenario can give a node these labels.
fn is_possible(labels: &Labels) -> bool {
    labels.iter().all(|(key, value)| {
        let flaw = if *key == *HOSTNAME { dns_subdomain(value) } else { label_value(value) };
        *key != *RACK && flaw.or(qualified_name(key)).is_none()
    })
}

/// The pods of a workload. An autoscaler keeps its minimum.
fn pods(object: &Object, all: &[Arc<Object>]) -> u64 {
    let autoscalers = all.iter().filter_map(|it| it.as_horizontal_pod_autoscaler());
    let own = autoscalers.filter(|it| it.spec.scale_target_ref.name == object.meta().name);
    own.filter_map(|it| it.spec.min_replicas).fold(object.pods().max(1), u64::max)
}

/// How many hosts or zones the pods need that exclude each other, with one more for a roll-out.
fn domains(all: &[Arc<Object>], key: &str) -> u64 {
    domains_with_spares(all, key, 1).max(3)
}

fn excluding_each_other(all: &[Arc<Object>], key: &str) -> u64 {
    domains_with_spares(all, key, 0)
}

fn domains_with_spares(all: &[Arc<Object>], key: &str, spares: u64) -> u64 {
    let workloads = || all.iter().filter(|it| it.pod_spec().is_some() && !it.kind().has_pod_per_node());
    let has_host_port = |object: &Object| {
        let mut ports = object.pod_spec().into_iter().flat_map(|spec| &spec.containers).flat_map(|it| &it.ports);
        ports.any(|port| port.host_port.is_some() || object.pod_spec().is_some_and(|spec| spec.host_network))
    };
    let needed = |object: &Arc<Object>| {
        let spec = object.pod_spec()?;
        let terms = || spec.affinity.iter().flat_map(|it| &it.pod_anti_affinity).flat_map(|it| &it.required);
        let excludes = |other: &&Arc<Object>| {
            let selectors = terms().filter(|it| it.topology_key == *key).flat_map(|it| &it.label_selector);
            (key == HOSTNAME && has_host_port(object) && has_host_port(other))
                || selectors.into_iter().any(|it| other.pod_labels().is_some_and(|labels| it.matches(labels)))
        };
        let apart = workloads().filter(excludes).map(|it| pods(it, all)).fold(spares, u64::saturating_add);
        let spread = spec.topology_spread_constraints.iter().filter(|it| it.topology_key == *key);
        Some(spread.filter_map(|it| u64::try_from(it.min_domains?).ok()).fold(apart, u64::max))
    };
    workloads().filter_map(needed).fold(0, u64::max).min(MOST_NODES)
}

/// The default size, doubled until `nodes` nodes hold all pods twice, and each the largest one.
fn capacity(all: &[Arc<Object>], nodes: u64, grows: bool) -> Value {
    // For each resource, the requests of: all pods, the largest one, and the DaemonSets.
    let mut sums: SortedMap<Name, [i64; 3]> = SortedMap::new();
    for (object, spec) in all.iter().filter_map(|object| Some((object, object.pod_spec()?))) {
        let mut pod = Object::Pod(Pod { spec: spec.clone(), ..Pod::default() });
        pod.set_all_defaults();
        for (resource, amount) in pod.pod_spec().map(|spec| spec.requests()).unwrap_or_default() {
            let ([total, largest, daemons], amount) = (sums.entry(resource).or_default(), amount.milli_value());
            if object.kind().has_pod_per_node() {
                *daemons = daemons.saturating_add(amount);
            } else {
                *total = total.saturating_add(amount.saturating_mul(pods(object, all) as i64));
                *largest = amount.max(*largest);
            }
        }
    }
    let mut capacity = json!({});
    for (resource, [total, largest, daemons]) in sums {
        let needed = (total / nodes as i64).saturating_add(daemons).saturating_mul(2).saturating_add(largest);
        let doubled = |size: i64| std::iter::successors(Some(size), |it| it.checked_mul(2)).find(|it| *it >= needed);
        let quantity = |milli: i64| match resource.as_str() {
            "memory" | "ephemeral-storage" => json!(Quantity::from_bytes(milli / 1000)),
            _ => json!(Quantity::from_milli(milli)),
        };
        match SIZE.iter().find(|(name, ..)| *resource == **name) {
            Some((_, field, size)) if grows => capacity[field] = doubled(*size).map(quantity).into(),
            None if resource.contains('/') => capacity["extended"][&*resource] = quantity(doubled(1000).unwrap_or(0)),
            Some(_) | None => {}
        }
    }
    capacity
}

fn nodes_for_pods(all: &[Arc<Object>]) -> u64 {
    let all_pods = all.iter().filter(|it| it.pod_spec().is_some()).map(|it| pods(it, all)).fold(0, u64::saturating_add);
    all_pods.div_ceil(PODS_PER_NODE).min(MOST_NODES)
}

fn zone(number: u64) -> String {
    if number < 26 { char::from(b'a' + number as u8).to_string() } else { format!("z{number}") }
}

/// Equal nodes, which are spread over zones in turn.
struct Room {
    count: u64,
    zones: u64,
    /// The field `capacity` of a node group.
    size: Value,
}

impl Room {
    /// The nodes for manifests whose user has stated none. A lack of room would be our choice, and
    /// no flaw of the manifests. With `loses_nodes`, each pod has a place to move to.
    fn for_manifests(all: &[Arc<Object>], loses_nodes: bool) -> Room {
        // No cluster has room for a request with a mistaken unit.
        let is_plausible = |object: &&Arc<Object>| object.pod_spec().is_none_or(|spec| !has_absurd_request(spec));
        let all = &Vec::from_iter(all.iter().filter(is_plausible).cloned());
        let [in_own_zones, on_own_hosts] = [ZONE, HOSTNAME].map(|key| excluding_each_other(all, key));
        let zones = in_own_zones.max(3);
        let mut per_zone = on_own_hosts.max(nodes_for_pods(all)).div_ceil(zones).max(1);
        if loses_nodes {
            per_zone = per_zone.max(on_own_hosts.div_ceil(zones - 1));
            // A pod with a zonal volume can only move within its zone.
            if in_own_zones >= zones || all.iter().any(|object| has_claims(object)) {
                per_zone = per_zone.max(on_own_hosts.div_ceil(zones).max(1) + 1);
            }
        }
        let count = (zones * per_zone).min(MOST_NODES);
        Room { count, zones, size: capacity(all, count, true) }
    }

    /// The nodes on which the old manifests of a change can surge. They run somewhere, so even the
    /// largest request is no mistake.
    fn for_rollouts(all: &[Arc<Object>], groups: &[Group], stated: Option<u64>) -> Room {
        let has_single = groups.iter().any(|group| group.labels.contains_key(HOSTNAME));
        let zones = domains(all, ZONE);
        let count = stated.unwrap_or(domains(all, HOSTNAME).max(zones).max(nodes_for_pods(all)));
        Room { count, zones, size: capacity(all, if has_single { 1 } else { count }, true) }
    }

    fn is_default(&self) -> bool {
        let is_larger = |(_, field, usual): &(&str, &str, i64)| {
            self.size[field].as_str().and_then(Quantity::parse).is_some_and(|size| size.milli_value() > *usual)
        };
        self.count == 3 && !SIZE.iter().any(is_larger) && self.size["extended"].is_null()
    }
}

/// Whether a request is a mistaken unit on nearly all clusters: 100 cores, or 500Gi.
pub fn has_absurd_request(spec: &PodSpec) -> bool {
    let mut spec = spec.clone();
    spec.set_defaults(true);
    let requests = spec.requests();
    [("cpu", 100), ("memory", 500 << 30)]
        .iter()
        .any(|(name, most)| requests.get(*name).is_some_and(|it| it.value() >= *most))
}

fn has_claims(object: &Object) -> bool {
    object.kind() == Kind::PersistentVolumeClaim
        || object.as_stateful_set().is_some_and(|set| !set.spec.volume_claim_templates.is_empty())
}

/// The groups that satisfy all selectors. The first one has no fixed zone or host.
fn selected_groups(all: &[Arc<Object>]) -> Vec<Group> {
    let mut groups = vec![Group::default()];
    for spec in all.iter().filter_map(|object| placement(object)) {
        for wanted in wanted_labels(&spec).into_iter().filter(is_possible) {
            // There is only one node of a name.
            let is_taken =
                wanted.get(HOSTNAME).is_some_and(|it| groups.iter().any(|g| g.labels.get(HOSTNAME) == Some(it)));
            if !groups.iter_mut().any(|group| group.admit(&spec, &wanted)) && !is_taken {
                groups.push(Group { labels: wanted, specs: vec![spec.clone()] });
            }
        }
    }
    groups
}

/// The field `cluster.nodes` of a scenario. The first group has the name and zones of `sim run`.
pub fn groups(all: &[Arc<Object>], demands: NodeDemands, assumptions: &mut Vec<String>) -> Value {
    let (groups, room) = choose(all, demands, true);
    describe(all, groups, room, assumptions)
}

/// The same for `sim run`. `None` if the stated or the default nodes will do as they are.
pub fn nodes_beyond_default(
    all: &[Arc<Object>],
    demands: NodeDemands,
    loses_nodes: bool,
    assumptions: &mut Vec<String>,
) -> Option<Value> {
    let (groups, room) = choose(all, demands, loses_nodes);
    let has_more_room = if demands.states_nodes() {
        room.size["extended"] != demands.node_size.unwrap_or(&Value::Null)["extended"]
    } else {
        !room.is_default()
    };
    (has_more_room || !own_labels(&groups).is_empty()).then(|| describe(all, groups, room, assumptions))
}

fn choose(all: &[Arc<Object>], demands: NodeDemands, loses_nodes: bool) -> (Vec<Group>, Room) {
    let mut groups = selected_groups(all);
    let mut room = if demands.grows {
        Room::for_rollouts(all, &groups, demands.nodes)
    } else if demands.states_nodes() {
        // Further nodes would be further room.
        groups.truncate(1);
        let count = demands.nodes.unwrap_or(3);
        Room { count, zones: 3, size: capacity(all, count, false) }
    } else {
        groups.retain(|group| !group.is_part_of_default());
        Room::for_manifests(all, loses_nodes)
    };
    for (field, value) in demands.node_size.and_then(Value::as_object).into_iter().flatten() {
        room.size[field] = value.clone();
    }
    (groups, room)
}

/// The labels that not every node has anyway, as `key=value`.
fn own_labels(groups: &[Group]) -> SortedSet<String> {
    let labels = groups.iter().flat_map(|group| &group.labels);
    let labels = labels.filter(|(key, value)| !PLATFORM.contains(&(key.as_str(), value.as_str())));
    labels.map(|(key, value)| format!("{key}={value}")).collect()
}

fn describe(all: &[Arc<Object>], groups: Vec<Group>, room: Room, assumptions: &mut Vec<String>) -> Value {
    let Room { count, zones, size } = room;
    let mut topologies = SortedSet::new();
    for spec in all.iter().filter_map(|object| placement(object)) {
        topologies.extend(spec.topology_spread_constraints.iter().map(|it| it.topology_key.clone()));
        let near = spec.affinity.iter().flat_map(|it| &it.pod_affinity).flat_map(|it| &it.required);
        topologies.extend(near.map(|term| term.topology_key.clone()));
    }
    topologies.retain(|key| ![ZONE, HOSTNAME, REGION, RACK].contains(&key.as_str()));
    let first = if groups.iter().any(Group::is_default_host) { "pool0" } else { "worker" };
    let labels = own_labels(&groups);
    if !labels.is_empty() {
        assumptions.push(format!("nodes have the labels that the manifests select: {}", some_of(labels.into_iter())));
    }
    let invented = topologies.iter().filter(|key| groups.iter().any(|group| !group.labels.contains_key(*key)));
    let invented = some_of(invented.map(ToString::to_string));
    if !invented.is_empty() {
        assumptions.push(format!("all nodes have one value of the topology key {invented}, so it spreads no pods"));
    }
    let group = |(number, Group { mut labels, .. }): (usize, Group)| {
        let zones: Vec<String> =
            labels.remove(ZONE).map_or_else(|| (0..zones).map(zone).collect(), |it| vec![it.to_string()]);
        let region = labels.remove(REGION);
        for key in &topologies {
            labels.entry(key.clone()).or_insert_with(|| "any".into());
        }
        let name = if number == 0 { first.to_owned() } else { format!("pool{number}") };
        let count = if labels.contains_key(HOSTNAME) { 1 } else { count };
        let mut group = json!({ "name": name, "count": count, "zones": zones, "capacity": size });
        region.into_iter().for_each(|region| group["region"] = json!(region));
        group["labels"] = json!(labels);
        group
    };
    groups.into_iter().enumerate().map(group).collect()
}

/// `4 CPUs and 15.6Gi`, as far as pods can use them.
pub fn size(node: &NodePlan) -> String {
    let amount = |name: &str| node.shape.allocatable.get(name).copied().unwrap_or_default();
    let gibibytes = (amount("memory").value() as f64 / f64::from(1 << 30) * 10.0).round() / 10.0;
    format!("{} CPUs and {gibibytes}Gi", amount("cpu").milli_value() as f64 / 1000.0)
}

/// `4 CPUs and 16Gi for pods, in the zones a and b`
pub fn sizes_and_zones(plan: &Plan, nodes: &[&NodePlan]) -> String {
    let sizes: SortedSet<String> = nodes.iter().map(|node| size(node)).collect();
    let has_zone = |node: &&&NodePlan| node.shape.labels.contains_key(ZONE);
    let zone = |node: &&NodePlan| plan.machines[node.machine.0 as usize].zone.to_string();
    let zones: SortedSet<String> = nodes.iter().filter(has_zone).map(zone).collect();
    let zones = match zones.len() {
        0 => String::new(),
        1 => format!(", in the zone {}", some_of(zones.into_iter())),
        _ => format!(", in the zones {}", some_of(zones.into_iter())),
    };
    format!("{} for pods{zones}", sizes.into_iter().collect::<Vec<_>>().join(" or "))
}

/// The assumption about the nodes that manifests get.
pub fn assumed_nodes(plan: &Plan) -> String {
    let nodes: Vec<_> = plan.first_nodes().collect();
    format!(
        "the manifests start on an empty cluster of {} with {} (--nodes, --node-size)",
        count(nodes.len(), "node"),
        sizes_and_zones(plan, &nodes)
    )
}
