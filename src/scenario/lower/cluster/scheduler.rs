//! Lowers `cluster.scheduler`: merges the plugins of each scheduler profile with the defaults, as
//! upstream does (`apis/config/v1/default_plugins.go`, `framework/runtime/framework.go`).

use clustersim_base::{Duration, Name};
use clustersim_base::{KubernetesVersion, ReleaseRule};
use clustersim_manifest::{Concern, Errors, InputError, Node, Path, Syntax, Value, Warning};
use clustersim_objects::scheduling::{self, TopologySpreadConstraint};
use clustersim_protocol::client::LeaderTimings;
use clustersim_scheduler::plugins::{Ignored, PluginId, Strategy, WeightedResource};
use clustersim_scheduler::{Arguments, CandidateLimits, Config, DEFAULT_SCHEDULER, FILTERS, ProfileConfig, SCORES};
use serde::de::DeserializeOwned;

use crate::file::scheduler::*;
use crate::lower::{Lowering, at};
use crate::units::format_duration;
use crate::{located, validator};

/// The default plugins in upstream's order. Some have no [`PluginId`] and are only known by name:
/// the optional features of nodes are not modelled, and the queue and binding can't be changed.
const DEFAULTS: [&str; 20] = [
    "SchedulingGates",
    "PrioritySort",
    "NodeUnschedulable",
    "NodeName",
    "TaintToleration",
    "NodeAffinity",
    "NodePorts",
    "NodeResourcesFit",
    "VolumeRestrictions",
    "NodeVolumeLimits",
    "VolumeBinding",
    "VolumeZone",
    "PodTopologySpread",
    "InterPodAffinity",
    "DynamicResources",
    PREEMPTION,
    "NodeResourcesBalancedAllocation",
    "ImageLocality",
    "DefaultBinder",
    "NodeDeclaredFeatures",
];

const PREEMPTION: &str = "DefaultPreemption";

/// The `apiVersion` of a configuration and of the arguments of plugins.
const API_VERSION: &str = "kubescheduler.config.k8s.io/v1";

fn plugin_id(name: &str) -> Option<PluginId> {
    FILTERS.into_iter().chain(SCORES.map(|(id, _)| id)).find(|id| id.to_string() == name)
}

/// The name of an enabled plugin, and the weight of its score.
type Enabled = (String, i64);

/// A KubeSchedulerConfiguration, with its file and path for errors.
struct Written<'a> {
    file: &'a str,
    root: &'a Node,
    /// The path of `root` in the file. Empty if `root` is the whole file.
    base: &'a str,
    release: KubernetesVersion,
    errors: &'a mut Errors,
    warnings: &'a mut Vec<Warning>,
}

impl Lowering<'_> {
    /// Checks the timings of a component's leader election.
    pub fn leader_timings(&mut self, timings: &LeaderTimings, path: &str) {
        if let Some((field, message, expected)) = contradiction(timings) {
            self.error(&at(path, field), message, |error| error.expecting(expected));
        }
    }

    /// Applies `cluster.scheduler` to the settings of the schedulers.
    pub fn scheduler(&mut self, written: &SchedulerSettings, config: &mut Config) {
        const PATH: &str = "cluster.scheduler";
        let release = self.release;
        match (&written.config, &written.config_file) {
            (None, None) => {}
            (Some(_), Some(_)) => {
                let message = "both \"config\" and \"configFile\" are given".to_owned();
                self.error(PATH, message, |error| error.expecting("only one of them"));
            }
            (Some(inline), None) => {
                let path = at(PATH, "config");
                let Some(node) = self.root.at(&path).cloned() else { return };
                let file = self.place(&path).0;
                let (errors, warnings) = (&mut self.errors, &mut self.warnings);
                Written { file: &file, root: &node, base: &path, release, errors, warnings }.apply(inline, config);
            }
            (None, Some(name)) => {
                let path = at(PATH, "configFile");
                let Some((shown, bytes)) = self.read_beside(name, &path) else { return };
                let mut documents =
                    match clustersim_manifest::parse_on(&shown, &bytes, Syntax::of(&shown, &bytes), &mut self.errors) {
                        Ok(documents) => documents,
                        Err(error) => return self.errors.push(error),
                    };
                if documents.len() != 1 {
                    let message = format!("{shown} has {} documents", documents.len());
                    return self.error(&path, message, |error| error.expecting("one KubeSchedulerConfiguration"));
                }
                let node = documents.remove(0);
                let (errors, warnings) = (&mut self.errors, &mut self.warnings);
                let mut written = Written { file: &shown, root: &node, base: "", release, errors, warnings };
                if let Some(config_in_file) = written.read::<KubeSchedulerConfiguration>(&node, "") {
                    written.apply(&config_in_file, config);
                }
                // The resolved scenario contains the file.
                let inline = Node::from_json(&serde_json::json!({"config": node.to_json()}));
                let steps = clustersim_manifest::parse_path(PATH).expect("a path");
                clustersim_manifest::set(&mut self.resolved, &steps, inline).expect("the path is in the tree");
            }
        }
    }
}

impl Written<'_> {
    /// Reads a part of the file as a type, after checking it against the type's schema.
    fn read<T: DeserializeOwned + schemars::JsonSchema>(&mut self, node: &Node, path: &str) -> Option<T> {
        let schema = schemars::schema_for!(T).to_value();
        let mut errors = Errors::default();
        validator::validate_at(self.file, node, &schema, &self.path(path), &mut errors);
        if !errors.is_empty() {
            self.errors.append(errors);
            return None;
        }
        match serde_json::from_value(node.to_json()) {
            Ok(read) => Some(read),
            Err(error) => {
                self.error(path, format!("is not valid: {error}"), |error| error);
                None
            }
        }
    }

    fn path(&self, path: &str) -> Path {
        match (self.base, path) {
            (base, "") => Path::new(base),
            ("", path) => Path::new(path),
            (base, path) => Path::new(&format!("{base}.{path}")),
        }
    }

    fn error(&mut self, path: &str, message: String, more: impl FnOnce(InputError) -> InputError) {
        let place = self.root.at(path).and_then(|node| node.place);
        let full = self.path(path);
        self.errors.push(more(located(self.file, place.or(self.root.place), full.as_str(), message)));
    }

    fn warn(&mut self, path: &str, message: &str) {
        let place = self.root.at(path).and_then(|node| node.place).or(self.root.place);
        let path = self.path(path).as_str().to_owned();
        self.warnings.push(Warning {
            concern: Concern::Other,
            file: self.file.to_owned(),
            place,
            path,
            message: message.to_owned(),
        });
    }

    fn apply(&mut self, written: &KubeSchedulerConfiguration, config: &mut Config) {
        if !written.extenders.is_empty() {
            self.warn("extenders", "not modelled: nodes are filtered and scored without them");
        }
        if let Some(percentage) = written.percentage_of_nodes_to_score {
            config.percentage_of_nodes_to_score = percentage;
        }
        if let Some(seconds) = written.pod_initial_backoff_seconds {
            config.pod_initial_backoff = Duration::from_secs(seconds);
        }
        if let Some(seconds) = written.pod_max_backoff_seconds {
            config.pod_max_backoff = Duration::from_secs(seconds);
        }
        if let Some(election) = &written.leader_election {
            let timings = &mut config.leader;
            timings.lease_duration = election.lease_duration.map_or(timings.lease_duration, |span| span.0);
            timings.renew_deadline = election.renew_deadline.map_or(timings.renew_deadline, |span| span.0);
            timings.retry_period = election.retry_period.map_or(timings.retry_period, |span| span.0);
            if let Some((field, message, expected)) = contradiction(timings) {
                self.error(&at("leaderElection", field), message, |error| error.expecting(expected));
            }
        }
        if let Some(connection) = &written.client_connection {
            // Upstream, 0 means the default. The limiter counts in thousandths.
            let qps = connection.qps.filter(|qps| *qps > 0.0).map(|qps| ((qps * 1000.0).round() as u64).max(1));
            config.client_qps_milli = qps.unwrap_or(config.client_qps_milli);
            config.client_burst = connection.burst.filter(|burst| *burst > 0).unwrap_or(config.client_burst);
        }
        if config.pod_max_backoff < config.pod_initial_backoff {
            let message = "the longest back-off is shorter than the first one".to_owned();
            self.error("podMaxBackoffSeconds", message, |error| error.expecting("at least podInitialBackoffSeconds"));
        }
        if written.profiles.is_empty() {
            return;
        }
        let mut profiles: Vec<ProfileConfig> = Vec::new();
        for (index, profile) in written.profiles.iter().enumerate() {
            let path = format!("profiles[{index}]");
            let name = Name::new(profile.scheduler_name.as_deref().unwrap_or(DEFAULT_SCHEDULER));
            if profiles.iter().any(|other| other.scheduler_name == name) {
                self.error(&path, format!("there are two profiles \"{name}\""), |error| {
                    error.expecting("a different schedulerName for each profile")
                });
            }
            let (filters, scores, preempts) = self.plugins(&profile.plugins, &at(&path, "plugins"));
            let (arguments, limits) = self.arguments(&profile.plugin_config, &at(&path, "pluginConfig"));
            profiles.push(ProfileConfig {
                scheduler_name: name,
                percentage_of_nodes_to_score: profile.percentage_of_nodes_to_score,
                filters,
                scores,
                preemption: preempts.then_some(limits),
                arguments,
            });
        }
        config.profiles = profiles;
    }

    /// The filters, the scores with their weights, and whether preemption is enabled.
    fn plugins(&mut self, written: &Plugins, path: &str) -> (Vec<PluginId>, Vec<(PluginId, i64)>, bool) {
        for (set, point) in [
            (&written.multi_point, "multiPoint"),
            (&written.filter, "filter"),
            (&written.post_filter, "postFilter"),
            (&written.score, "score"),
        ] {
            self.check_names(set, &at(path, point));
        }
        for (set, point) in [
            (&written.pre_enqueue, "preEnqueue"),
            (&written.queue_sort, "queueSort"),
            (&written.pre_filter, "preFilter"),
            (&written.pre_score, "preScore"),
            (&written.reserve, "reserve"),
            (&written.permit, "permit"),
            (&written.pre_bind, "preBind"),
            (&written.bind, "bind"),
            (&written.post_bind, "postBind"),
        ] {
            let path = at(path, point);
            self.check_names(set, &path);
            // Plugins that are disabled and enabled again are only put into another order.
            let is_gone = |plugin: &PluginReference| plugin.name != "*" && !set.enables(&plugin.name);
            if set.disabled.iter().any(is_gone) || set.disables("*") && set.enabled.is_empty() {
                self.warn(&path, "not modelled: the default plugins stay enabled at this extension point");
            }
        }
        let defaults = ProfileConfig::default();
        let default_weight =
            |name: &str| defaults.scores.iter().find(|(id, _)| id.to_string() == name).map_or(1, |(_, weight)| *weight);
        let of_default: Vec<Enabled> = DEFAULTS.iter().map(|name| ((*name).to_owned(), default_weight(name))).collect();
        let multi = merge(of_default, &written.multi_point);
        let filters = expand(&multi, &written.filter, |id| defaults.filters.contains(&id));
        let scores = expand(&multi, &written.score, |id| defaults.scores.iter().any(|(other, _)| *other == id));
        let by_multi = multi.iter().any(|(name, _)| name == PREEMPTION) && !written.post_filter.disables(PREEMPTION);
        (filters.into_iter().map(|(id, _)| id).collect(), scores, by_multi || written.post_filter.enables(PREEMPTION))
    }

    fn check_names(&mut self, set: &PluginSet, path: &str) {
        for (field, list) in [("enabled", &set.enabled), ("disabled", &set.disabled)] {
            for (index, plugin) in list.iter().enumerate() {
                let is_all = field == "disabled" && plugin.name == "*";
                // Upstream refuses to start.
                if field == "enabled" && list[..index].iter().any(|other| other.name == plugin.name) {
                    let path = format!("{path}.{field}[{index}].name");
                    self.error(
                        &path,
                        format!("\"{}\" is enabled twice", clustersim_manifest::short(&plugin.name)),
                        |error| error.expecting("each plugin once"),
                    );
                } else if !is_all && !DEFAULTS.contains(&plugin.name.as_str()) {
                    let path = format!("{path}.{field}[{index}].name");
                    self.error(
                        &path,
                        format!("there is no plugin \"{}\"", clustersim_manifest::short(&plugin.name)),
                        |error| error.expecting("a plugin of the default profile").suggesting(&plugin.name, DEFAULTS),
                    );
                }
            }
        }
    }

    fn arguments(&mut self, written: &[PluginConfig], path: &str) -> (Arguments, CandidateLimits) {
        const WITH_ARGUMENTS: [&str; 7] = [
            "NodeResourcesFit",
            "NodeResourcesBalancedAllocation",
            "NodeAffinity",
            "VolumeBinding",
            "PodTopologySpread",
            "InterPodAffinity",
            PREEMPTION,
        ];
        let (mut arguments, mut limits) = (Arguments::default(), CandidateLimits::default());
        for (index, one) in written.iter().enumerate() {
            let path = format!("{path}[{index}]");
            if written[..index].iter().any(|other| other.name == one.name) {
                let message = format!("\"{}\" already has arguments", clustersim_manifest::short(&one.name));
                self.error(&at(&path, "name"), message, |error| {
                    error.expecting("all arguments of a plugin in one item")
                });
            }
            let path_of_arguments = at(&path, "args");
            let args = path_of_arguments.as_str();
            let Some(node) = self.without_type(&one.name, args) else { continue };
            match one.name.as_str() {
                "NodeResourcesFit" => {
                    let Some(read) = self.read::<NodeResourcesFitArgs>(&node, args) else { continue };
                    if let Some(strategy) = read.scoring_strategy {
                        self.scoring(&strategy, &at(args, "scoringStrategy"), &mut arguments);
                    }
                    arguments.ignored_resources = Ignored {
                        resources: self.ignored(&read.ignored_resources, &at(args, "ignoredResources"), true),
                        groups: self.ignored(&read.ignored_resource_groups, &at(args, "ignoredResourceGroups"), false),
                    };
                }
                "NodeResourcesBalancedAllocation" => {
                    let read: Option<NodeResourcesBalancedAllocationArgs> = self.read(&node, args);
                    if let Some(read) = read.filter(|read| !read.resources.is_empty()) {
                        arguments.balanced_resources = read.resources.iter().map(|one| Name::new(&one.name)).collect();
                    }
                }
                "NodeAffinity" => {
                    if let Some(NodeAffinityArgs { added_affinity: Some(_) }) = self.read(&node, args) {
                        let added = node.get("addedAffinity").expect("the arguments have the field");
                        let path = self.path(&at(args, "addedAffinity"));
                        arguments.added_affinity =
                            crate::manifests::node_affinity(self.file, added, &path, self.errors);
                    }
                }
                "VolumeBinding" => {
                    if let Some(read) = self.read::<VolumeBindingArgs>(&node, args) {
                        self.volume_binding(&read, args, &mut arguments);
                    }
                }
                "PodTopologySpread" => {
                    if let Some(read) = self.read::<PodTopologySpreadArgs>(&node, args) {
                        self.spreading(&read, args, &mut arguments);
                    }
                }
                "InterPodAffinity" => {
                    if let Some(read) = self.read::<InterPodAffinityArgs>(&node, args) {
                        arguments.hard_pod_affinity_weight = read.hard_pod_affinity_weight.unwrap_or(1);
                        arguments.ignore_preferred_terms_of_existing_pods =
                            read.ignore_preferred_terms_of_existing_pods.unwrap_or(false);
                    }
                }
                PREEMPTION => {
                    if let Some(read) = self.read::<DefaultPreemptionArgs>(&node, args) {
                        limits.percentage = read.min_candidate_nodes_percentage.unwrap_or(limits.percentage);
                        limits.absolute = read.min_candidate_nodes_absolute.unwrap_or(limits.absolute);
                        if (limits.percentage, limits.absolute) == (0, 0) {
                            let message = "preemption would have no candidate nodes".to_owned();
                            self.error(args, message, |error| {
                                error.expecting("minCandidateNodesPercentage or minCandidateNodesAbsolute above 0")
                            });
                        }
                    }
                }
                other => self.error(
                    &at(&path, "name"),
                    format!("the arguments of \"{}\" are not modelled", clustersim_manifest::short(other)),
                    |error| {
                        error
                            .expecting(format!("one of {}", WITH_ARGUMENTS.join(", ")))
                            .suggesting(other, WITH_ARGUMENTS)
                    },
                ),
            }
        }
        (arguments, limits)
    }

    /// The arguments of a plugin without their `apiVersion` and `kind`, which are checked.
    fn without_type(&mut self, plugin: &str, path: &str) -> Option<Node> {
        let mut node = self.root.at(path)?.clone();
        if let Value::Map(entries) = &mut node.value {
            let kind = format!("{plugin}Args");
            for (field, wanted) in [("apiVersion", API_VERSION), ("kind", kind.as_str())] {
                let Some(position) = entries.iter().position(|entry| entry.key == field) else { continue };
                let given = entries.remove(position).node;
                if given.value != Value::Null && given.as_str() != Some(wanted) {
                    let given = given.as_str().map_or(given.type_name().to_owned(), |text| {
                        format!("\"{}\"", clustersim_manifest::short(text))
                    });
                    self.error(&at(path, field), format!("{given} is not valid here"), |error| {
                        error.expecting(format!("\"{wanted}\""))
                    });
                }
            }
        }
        Some(node)
    }

    /// The names of extended resources, or of their domains.
    fn ignored(&mut self, written: &[String], path: &str, resources: bool) -> Vec<Name> {
        for (index, name) in written.iter().enumerate().filter(|(_, name)| name.contains('/') != resources) {
            let expected = if resources {
                "an extended resource such as \"example.com/gpu\""
            } else {
                "a domain such as \"example.com\""
            };
            let message = format!("\"{}\" is not valid here", clustersim_manifest::short(name));
            self.error(&format!("{path}[{index}]"), message, |error| error.expecting(expected));
        }
        written.iter().map(|name| Name::new(name)).collect()
    }

    fn scoring(&mut self, strategy: &ScoringStrategy, path: &str, arguments: &mut Arguments) {
        if !strategy.resources.is_empty() {
            let weighted = |one: &ResourceSpec| WeightedResource {
                name: Name::new(&one.name),
                weight: one.weight.filter(|weight| *weight > 0).unwrap_or(1),
            };
            arguments.scored_resources = strategy.resources.iter().map(weighted).collect();
        }
        let shape = strategy.requested_to_capacity_ratio.as_ref().map_or(&[][..], |ratio| &ratio.shape);
        arguments.scoring = match strategy.kind {
            ScoringStrategyType::LeastAllocated => Strategy::LeastAllocated,
            ScoringStrategyType::MostAllocated => Strategy::MostAllocated,
            ScoringStrategyType::RequestedToCapacityRatio => {
                let rises = shape.windows(2).all(|pair| pair[0].utilization < pair[1].utilization);
                if shape.is_empty() || !rises {
                    let message = "RequestedToCapacityRatio needs a shape with increasing utilization".to_owned();
                    self.error(path, message, |error| {
                        error.expecting("requestedToCapacityRatio: {shape: [{utilization: 0, score: 0}, {utilization: 100, score: 10}]}")
                    });
                }
                Strategy::RequestedToCapacityRatio(shape.iter().map(|point| (point.utilization, point.score)).collect())
            }
        };
    }

    fn volume_binding(&mut self, read: &VolumeBindingArgs, path: &str, arguments: &mut Arguments) {
        if let Some(seconds) = read.bind_timeout_seconds {
            arguments.volume_bind_timeout = Duration::from_secs(seconds);
        }
        if read.shape.is_empty() {
            return;
        }
        let path = at(path, "shape");
        if !self.release.has(ReleaseRule::StorageCapacityScoring) {
            let message = format!("VolumeBinding does not score nodes in Kubernetes {}", self.release);
            let since = ReleaseRule::StorageCapacityScoring.since();
            self.error(&path, message, |error| error.expecting(format!("cluster.kubernetesVersion {since} or later")));
        } else if !read.shape.is_sorted_by(|one, next| one.utilization < next.utilization) {
            let message = "the points are not in order".to_owned();
            self.error(&path, message, |error| error.expecting("an increasing utilization"));
        }
        arguments.volume_shape = read.shape.iter().map(|point| (point.utilization, point.score)).collect();
    }

    fn spreading(&mut self, read: &PodTopologySpreadArgs, path: &str, arguments: &mut Arguments) {
        let is_list = read.defaulting_type == Some(DefaultingType::List);
        if !is_list && !read.default_constraints.is_empty() {
            let message = "default constraints need the defaultingType List".to_owned();
            return self
                .error(&at(path, "defaultConstraints"), message, |error| error.expecting("defaultingType: List"));
        }
        let constraint = |one: &DefaultConstraint| TopologySpreadConstraint {
            max_skew: one.max_skew,
            topology_key: Name::new(&one.topology_key),
            when_unsatisfiable: match one.when_unsatisfiable {
                WhenUnsatisfiable::DoNotSchedule => scheduling::WhenUnsatisfiable::DoNotSchedule,
                WhenUnsatisfiable::ScheduleAnyway => scheduling::WhenUnsatisfiable::ScheduleAnyway,
            },
            min_domains: None,
            label_selector: None,
            match_label_keys: Vec::new(),
            node_affinity_policy: None,
            node_taints_policy: None,
        };
        arguments.default_constraints = is_list.then(|| read.default_constraints.iter().map(constraint).collect());
    }
}

/// Finds a contradiction in the timings of leader election (component-base
/// `config/validation/validation.go`). A leader must be able to retry before it gives up, and must
/// give up before others take over. Returns the field that is too short, the message, and the
/// expected value.
fn contradiction(timings: &LeaderTimings) -> Option<(&'static str, String, String)> {
    let LeaderTimings { lease_duration, renew_deadline, retry_period } = *timings;
    let too_small = |field, value, other, least| {
        let (value, least) = (format_duration(value), format_duration(least));
        (field, format!("{value} is not longer than {other}, which is {least}"), format!("more than {least}"))
    };
    if lease_duration <= renew_deadline {
        Some(too_small("leaseDuration", lease_duration, "renewDeadline", renew_deadline))
    } else if renew_deadline <= retry_period {
        Some(too_small("renewDeadline", renew_deadline, "retryPeriod", retry_period))
    } else {
        None
    }
}

/// Merges the default plugins with the changes: removes disabled plugins, replaces the weights of
/// enabled defaults, and appends new plugins (`mergePluginSet`).
fn merge(defaults: Vec<Enabled>, set: &PluginSet) -> Vec<Enabled> {
    let mut rest: Vec<&PluginReference> = set.enabled.iter().collect();
    let mut merged: Vec<Enabled> = Vec::new();
    for (name, default_weight) in defaults.into_iter().filter(|(name, _)| !set.disables(name)) {
        match rest.iter().position(|plugin| plugin.name == name) {
            Some(at) => merged.push((name, rest.remove(at).weight())),
            None => merged.push((name, default_weight)),
        }
    }
    merged.extend(rest.into_iter().map(|plugin| (plugin.name.clone(), plugin.weight())));
    merged
}

/// The plugins of one extension point: first the plugins of `multiPoint` that it also names, then
/// the others of `multiPoint`, then the plugins that only it names (`expandMultiPointPlugins`).
fn expand(multi: &[Enabled], set: &PluginSet, acts: impl Fn(PluginId) -> bool) -> Vec<(PluginId, i64)> {
    let of_multi = |name: &str| multi.iter().any(|(other, _)| other == name) && !set.disables(name);
    let named = |again: bool| set.enabled.iter().filter(move |plugin| of_multi(&plugin.name) == again);
    let enabled = |plugin: &PluginReference| (plugin.name.clone(), plugin.weight());
    let others = multi.iter().filter(|(name, _)| !set.disables(name) && !set.enables(name));
    let all = named(true).map(enabled).chain(others.cloned()).chain(named(false).map(enabled));
    all.filter_map(|(name, weight)| plugin_id(&name).filter(|id| acts(*id)).map(|id| (id, weight))).collect()
}
