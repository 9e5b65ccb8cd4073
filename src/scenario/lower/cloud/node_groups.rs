//! Lowers `autoscaling.clusterAutoscaler`.

use std::ops::RangeInclusive;
use std::sync::Arc;

use clustersim_autoscalers::catalog::{self, Catalog, Provider};
use clustersim_autoscalers::cluster_autoscaler::expanders::Expander;
use clustersim_autoscalers::cluster_autoscaler::{Config, Group, GroupOptions, Release, template};
use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_kubelet::NodeShape;
use clustersim_manifest::Concern;
use clustersim_objects::node::labels;
use clustersim_objects::{Labels, Node, Object, Shared};
use clustersim_protocol::wire::scaling::Owner;
use clustersim_simulator::engine::plan::NodePlan;

use crate::file::{self, ScaledGroup};
use crate::lower::{Lowering, MAX_NODES, at, short};
use crate::units::Span;

const PATH: &str = "autoscaling.clusterAutoscaler";

/// Copies the fields that are written to the fields of the same names.
macro_rules! copy {
    ($from:ident => $to:ident, $convert:expr; $($field:ident),+ $(,)?) => {
        $($to.$field = $from.$field.map_or($to.$field, $convert);)+
    };
}

/// Copies the flags that both the autoscaler and a group have.
macro_rules! copy_options {
    ($from:ident => $to:ident) => {
        copy!($from => $to, |span: Span| span.0; scale_down_unneeded_time, scale_down_unready_time);
        copy!($from => $to, std::convert::identity;
            scale_down_utilization_threshold, scale_down_gpu_utilization_threshold, ignore_daemonsets_utilization);
    };
}

/// Copies the flags that the schema has checked.
fn copy_flags(written: &file::ClusterAutoscaler, config: &mut Config) {
    copy!(written => config, std::convert::identity;
        termination_handler, frequent_loops_enabled, balance_similar_node_groups, memory_difference_ratio,
        max_allocatable_difference_ratio, max_free_difference_ratio, expendable_pods_priority_cutoff,
        enforce_node_group_min_size, max_total_unready_percentage, scale_down_enabled, scale_down_unready_enabled,
        ignore_mirror_pods_utilization, scale_down_delay_type_local, skip_nodes_with_system_pods,
        skip_nodes_with_local_storage, skip_nodes_with_custom_controller_pods, cordon_node_before_terminating,
        max_graceful_termination_sec, daemonset_eviction_for_empty_nodes, daemonset_eviction_for_occupied_nodes,
    );
    copy!(written => config, |span: Span| span.0;
        scan_interval, new_pod_scale_up_delay, max_node_provision_time, initial_node_group_backoff_duration,
        max_node_group_backoff_duration, node_group_backoff_reset_timeout, scale_down_delay_after_add,
        scale_down_delay_after_delete, scale_down_delay_after_failure, unremovable_node_recheck_timeout,
        blocking_system_pod_distruption_timeout, node_delete_delay_after_taint, max_pod_eviction_time,
    );
    copy!(written => config, node_count;
        ok_total_unready_count, max_scale_down_parallelism, max_drain_parallelism, max_bulk_soft_taint_count,
    );
    copy!(written => config, |most| if most == 0 { usize::MAX } else { node_count(most) }; max_nodes_per_scaleup);
    if let Some(most @ 1..) = written.max_nodes_total {
        config.totals.nodes = 0..=node_count(most) as i64;
    }
    [config.balancing_label, config.balancing_ignore_label] =
        [&written.balancing_label, &written.balancing_ignore_label]
            .map(|keys| keys.iter().map(|key| Name::new(key)).collect());
}

/// No cluster reaches a larger number.
fn node_count(written: u64) -> usize {
    written.min(MAX_NODES) as usize
}

fn group_path(name: &str) -> String {
    at(&at(PATH, "groups"), name)
}

/// A new node like `model`. It lacks the labels and taints that one of `peers` lacks, because
/// these were added later.
fn copy_of(model: &NodeShape, peers: &[&NodeShape]) -> Node {
    let mut labels = model.labels.clone();
    labels.retain(|key, value| {
        !template::is_of_place(key) && *value != model.name && peers.iter().all(|peer| peer.labels.contains_key(key))
    });
    let mut node = Node::default();
    (node.meta.labels, node.spec.taints) = (Shared::new(labels), model.taints.clone());
    node.spec.taints.retain(|taint| peers.iter().all(|peer| peer.taints.iter().any(|it| it.key == taint.key)));
    (node.status.capacity, node.status.allocatable) = (model.capacity.clone(), model.allocatable.clone());
    template::like(&node)
}

impl Lowering<'_> {
    /// Also enters the nodes of each group in `owners`.
    pub fn node_groups(
        &mut self,
        written: &file::ClusterAutoscaler,
        cluster: &file::Cluster,
        catalog: &Catalog,
        owners: &mut SortedMap<Name, Owner>,
    ) -> Config {
        let mut config = Config::defaults_of(self.autoscaler_release(written, cluster));
        config.provider = catalog.provider;
        if catalog.provider == Provider::Aks && written.deployment.is_none() {
            (config.expander, config.skip_nodes_with_local_storage) = (vec![Expander::Random], false);
        }
        copy_flags(written, &mut config);
        config.deployment = self.autoscaler_deployment(&written.deployment, &at(PATH, "deployment"));
        self.total(&written.cores_total, "coresTotal", &mut config.totals.cores);
        self.total(&written.memory_total, "memoryTotal", &mut config.totals.gibibytes);
        if written.groups.is_empty() && !self.needs_no_nodes {
            self.error(PATH, "the autoscaler has no node group".to_owned(), |error| {
                error.expecting("for example \"groups\": { \"worker\": { \"min\": 1, \"max\": 10 } }")
            });
        }
        let mut options = GroupOptions::default();
        copy_options!(written => options);
        for (name, group) in &written.groups {
            let members = self.group_members(name, group, owners);
            config.groups.extend(self.scaled_group(name, group, &members, options, catalog));
        }
        self.expanders(written, catalog, &mut config);
        config
    }

    fn autoscaler_release(&mut self, written: &file::ClusterAutoscaler, cluster: &file::Cluster) -> Release {
        let of_cluster = Release::parse(cluster.kubernetes_version.0.git_version()).expect("a kubelet has a release");
        let of_cluster = Release::newest(of_cluster.0);
        let Some(text) = &written.version else { return of_cluster };
        Release::parse(text).unwrap_or_else(|| {
            self.error(&at(PATH, "version"), format!("\"{}\" is not a release", short(text)), |error| {
                error.expecting("for example \"v1.32\"")
            });
            of_cluster
        })
    }

    fn total(&mut self, written: &Option<String>, field: &str, total: &mut RangeInclusive<i64>) {
        let Some(text) = written else { return };
        let range = text.split_once(':').and_then(|(least, most)| Some(least.parse().ok()?..=most.parse().ok()?));
        match range.filter(|range: &RangeInclusive<i64>| *range.start() >= 0 && !range.is_empty()) {
            Some(range) => *total = range,
            None => self.error(&at(PATH, field), format!("\"{}\" is not a range", short(text)), |error| {
                error.expecting("MIN:MAX, such as \"0:200\"")
            }),
        }
    }

    fn expanders(&mut self, written: &file::ClusterAutoscaler, catalog: &Catalog, config: &mut Config) {
        let (path, priorities) = (at(PATH, "expander"), at(PATH, "priorities"));
        if let Some(names) = &written.expander {
            config.expander.clear();
            for name in names.split(',').map(str::trim) {
                match Expander::ALL.iter().find(|(known, _)| *known == name) {
                    Some((_, expander)) => config.expander.push(*expander),
                    None => self.unknown("expander", name, &path, &Expander::ALL.map(|(name, _)| name.to_owned())),
                }
            }
        }
        for (text, patterns) in &written.priorities {
            let path = at(&priorities, text);
            let Ok(priority) = text.parse() else {
                self.error(&path, format!("\"{}\" is not a priority", short(text)), |error| {
                    error.expecting("an integer")
                });
                continue;
            };
            for (index, pattern) in patterns.iter().enumerate() {
                if let Err(why) = config.priorities.add(priority, pattern) {
                    let message = format!("\"{}\" is not a regular expression: {why}", short(pattern));
                    self.error(&format!("{path}[{index}]"), message, |error| {
                        error.expecting("for example \".*spot.*\"")
                    });
                }
            }
        }
        let uses = |expander| config.expander.contains(&expander);
        if !uses(Expander::Priority) && !written.priorities.is_empty() {
            self.warn(
                Concern::Other,
                &priorities,
                "priorities have no effect without the expander priority".to_owned(),
            );
        }
        for group in &config.groups {
            let lacks_priority = uses(Expander::Priority) && config.priorities.highest_for(&group.name).is_none();
            let lacks_price = uses(Expander::Price) && catalog.find(&group.instance_type).is_none();
            if let Some(what) = lacks_priority.then_some("priority").or(lacks_price.then_some("price")) {
                let message = format!("the group {} has no {what}, so the expander chooses it last", group.name);
                self.warn(Concern::Other, &path, message);
            }
        }
    }

    /// The positions of the nodes with which a group begins. It also owns the nodes that steps add
    /// to their pools and zones.
    fn group_members(&mut self, name: &str, written: &ScaledGroup, owners: &mut SortedMap<Name, Owner>) -> Vec<usize> {
        let (path, owner) = (at(&group_path(name), "nodes"), Owner::Group(name.into()));
        let members: Vec<usize> = match &written.nodes {
            Some(names) => {
                let ids = names.iter().enumerate().filter_map(|(index, it)| self.node(it, &format!("{path}[{index}]")));
                ids.map(|id| id.0 as usize).collect()
            }
            None => {
                let nodes = self.topology.nodes.iter().enumerate();
                nodes.filter(|(_, node)| node.group == name && !node.joins_later).map(|(at, _)| at).collect()
            }
        };
        let (nodes, machines) = (&self.topology.nodes, &self.topology.machines);
        let place = |node: &NodePlan| (node.group.clone(), machines[node.machine.0 as usize].zone.clone());
        let places: SortedSet<(Name, Name)> = members.iter().map(|&at| place(&nodes[at])).collect();
        let mut names = members.iter().map(|&at| &nodes[at].shape.name);
        let twice = names
            .find_map(|node| Some(format!("{node} is already in {}", owners.insert(node.clone(), owner.clone())?)));
        for later in nodes.iter().filter(|node| node.joins_later && places.contains(&place(node))) {
            owners.entry(later.shape.name.clone()).or_insert(owner.clone());
        }
        if let Some(message) = twice {
            self.error(&path, message, |error| error.expecting("each node in one group"));
        }
        members
    }

    /// `None` after an error.
    fn scaled_group(
        &mut self,
        name: &str,
        written: &ScaledGroup,
        members: &[usize],
        mut options: GroupOptions,
        catalog: &Catalog,
    ) -> Option<Group> {
        let (path, min, max) = (group_path(name), node_count(written.min), node_count(written.max));
        self.owner_names.insert(name.to_owned());
        if min > max {
            self.error(&at(&path, "min"), format!("the minimum {min} is above the maximum"), |error| {
                error.expecting(format!("at most {max}"))
            });
        } else if members.len() > max {
            let message = format!("the group begins with {} nodes, more than its maximum", members.len());
            self.warn(Concern::Other, &at(&path, "max"), message);
        }
        copy_options!(written => options);
        let mut node = self.copied_node(name, written, members)?;
        let hides_disk =
            catalog.provider == Provider::Eks && node.status.capacity.is_empty() && written.ephemeral_storage.is_none();
        self.adapt_node(&mut node, written, &path, catalog)?;
        let needs_disk =
            |it: &Arc<Object>| it.pod_spec().is_some_and(|spec| spec.requests().contains_key(catalog::DISK));
        if hides_disk && self.objects.values().any(needs_disk) {
            let message = "while the group has no node, pods that request ephemeral-storage don't make it grow \
                (set ephemeralStorage if it has the tag)";
            self.warn(Concern::Other, &path, message.to_owned());
        }
        let offering = catalog::offering_of(&node.meta.labels);
        let is_alike = |&at: &usize| {
            let labels = &self.topology.nodes[at].shape.labels;
            catalog::offering_of(labels).instance_type == offering.instance_type
                && written
                    .labels
                    .iter()
                    .all(|(key, value)| labels.get(key.as_str()).is_some_and(|it| it == value.as_str()))
        };
        if !members.is_empty() && !members.iter().any(is_alike) {
            let message = "new nodes get another type or other labels, but the autoscaler expects the present ones";
            self.warn(Concern::Other, &path, message.to_owned());
        }
        let offered = catalog.find(&offering.instance_type).map_or(&catalog.zones, |it| &it.zones);
        let mut zones = self.group_zones(name, written, members, catalog);
        if zones.is_empty() {
            zones.clone_from(offered);
        }
        let (instance_type, capacity_type) = (offering.instance_type, offering.capacity_type);
        Some(Group {
            name: name.into(),
            min,
            max,
            node,
            instance_type,
            capacity_type,
            zones,
            is_atomic: written.atomic,
            hides_disk,
            options,
        })
    }

    /// The zones that the group or its nodes name.
    fn group_zones(&mut self, name: &str, written: &ScaledGroup, members: &[usize], catalog: &Catalog) -> Vec<Name> {
        let known: SortedSet<&Name> = catalog.zones.iter().chain(catalog.zone_labels.iter().map(|it| &it.0)).collect();
        let known: Vec<String> = known.iter().map(|zone| zone.to_string()).collect();
        for (index, zone) in written.zones.iter().enumerate().filter(|(_, zone)| !known.contains(zone)) {
            let message = format!("the cloud has no zone \"{}\"", short(zone));
            self.error(&format!("{}.zones[{index}]", group_path(name)), message, |error| {
                let expected = format!("{}, or further zones in cloud.zones", known.join(", "));
                error.suggesting(zone, known.iter().map(String::as_str)).expecting(expected)
            });
        }
        let topology = &self.topology;
        let mut zones: SortedSet<Name> = written.zones.iter().map(|zone| Name::new(zone)).collect();
        if zones.is_empty() {
            zones.extend(
                members.iter().map(|&at| topology.machines[topology.nodes[at].machine.0 as usize].zone.clone()),
            );
            zones.extend(topology.entries.get(name).iter().flat_map(|it| &it.zones).map(|zone| Name::new(zone)));
        }
        zones.into_iter().collect()
    }

    /// The Node on which a group's new nodes are based. It is empty if only a type is given.
    fn copied_node(&mut self, name: &str, written: &ScaledGroup, members: &[usize]) -> Option<Node> {
        if let Some(like) = &written.like {
            let id = self.node(like, &at(&group_path(name), "like"))?;
            return Some(copy_of(&self.topology.nodes[id.0 as usize].shape, &[]));
        }
        let topology = &self.topology;
        let peers: Vec<&NodeShape> = members.iter().map(|&at| &topology.nodes[at].shape).collect();
        let mut by_type: SortedMap<Name, Vec<&NodeShape>> = SortedMap::new();
        peers.iter().for_each(|it| by_type.entry(catalog::offering_of(&it.labels).instance_type).or_default().push(it));
        let cores = |node: &NodeShape| node.capacity.get("cpu").map(|it| it.milli_value());
        let commonest = by_type.values().min_by_key(|all| (std::cmp::Reverse(all.len()), cores(all[0])));
        let node = commonest.map(|all| copy_of(all[0], &peers));
        let node = node.or_else(|| Some(topology.entries.get(name)?.node.clone()));
        let node = node.or_else(|| written.instance_type.as_ref().map(|_| Node::default()));
        if node.is_none() && written.nodes.as_ref().is_none_or(Vec::is_empty) {
            let pools = topology.nodes.iter().map(|node| &node.group).chain(topology.entries.keys());
            let pools: SortedSet<Name> = pools.cloned().collect();
            self.error(&group_path(name), format!("the group \"{}\" has no node to copy", short(name)), |error| {
                let error = error.suggesting(name, pools.iter().map(Name::as_str));
                error.expecting("the name of a group of the cluster, or one of instanceType, like and nodes")
            });
        }
        node
    }

    /// Applies the type, labels and taints that the group names.
    fn adapt_node(&mut self, node: &mut Node, written: &ScaledGroup, path: &str, catalog: &Catalog) -> Option<()> {
        let mut all: Labels = labels::PLATFORM.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        all.extend((*node.meta.labels).clone());
        let copied = catalog::offering_of(&all).instance_type;
        if let Some(name) = written.instance_type.as_ref().filter(|name| copied.is_empty() || copied != name.as_str()) {
            let Some(kind) = catalog.find(name) else {
                let known: Vec<String> = catalog.types.iter().map(|it| it.name.to_string()).collect();
                self.unknown("instance type", name, &at(path, "instanceType"), &known);
                return None;
            };
            let old = catalog.find(&copied);
            all.retain(|key, _| {
                key != catalog::OLD_INSTANCE_TYPE && old.is_none_or(|old| !old.labels.contains_key(key))
            });
            all.extend((*kind.labels).clone());
            (node.status.capacity, node.status.allocatable) = (kind.capacity.clone(), kind.allocatable.clone());
        }
        let (key, value) = catalog.provider.spot_label();
        match written.spot {
            Some(true) => _ = all.insert(key.into(), value.into()),
            Some(false) => all.retain(|key, value| !catalog::SPOT_LABELS.contains(&(key, value))),
            None => {}
        }
        self.node_labels(&written.labels, path);
        all.extend(written.labels.iter().map(|(key, value)| (Name::new(key), Name::new(value))));
        node.meta.labels = Shared::new(all);
        if let Some(taints) = &written.taints {
            node.spec.taints = self.taints(taints, &at(path, "taints"));
        }
        if let Some((taint, is_spot)) = catalog.provider.spot_taint().zip(written.spot) {
            node.spec.taints.retain(|it| it.key != taint.key);
            node.spec.taints.extend(is_spot.then_some(taint));
        }
        if let Some(disk) = written.ephemeral_storage {
            for amounts in [&mut node.status.capacity, &mut node.status.allocatable] {
                amounts.update(|amounts| _ = amounts.insert(catalog::DISK.into(), disk.0));
            }
        }
        Some(())
    }
}
