//! Scheduler profiles: which plugins run, with which weights and arguments (upstream
//! `pkg/scheduler/apis/config`, KubeSchedulerProfile). [`ProfileConfig`] is the configuration,
//! [`Profile`] contains the plugins.

use std::sync::Arc;

use clustersim_base::{Duration, KubernetesVersion, Name, Order, ReleaseRule};
use clustersim_objects::PodSpec;
use clustersim_objects::scheduling::{NodeAffinity, TopologySpreadConstraint};

use super::placement::PlacementPolicy;
use super::plugins::{self, Ignored, Plugin, PluginId, Strategy, WeightedResource};
use super::preemption::CandidateLimits;

/// The profile for pods that don't name a scheduler (`v1.DefaultSchedulerName`).
pub const DEFAULT_SCHEDULER: &str = "default-scheduler";

/// The configuration of a profile. The default is upstream's (`apis/config/v1/default_plugins.go`,
/// `defaults.go`).
#[derive(Clone, Debug, PartialEq)]
pub struct ProfileConfig {
    pub scheduler_name: Name,
    /// Share of the nodes that are scored, in percent. `None`: the value of
    /// [`Config`](super::Config) applies.
    pub percentage_of_nodes_to_score: Option<u32>,
    /// The filter plugins in the order of the Filter phase.
    pub filters: Vec<PluginId>,
    /// The score plugins with their weights, in the order of the Score phase.
    pub scores: Vec<(PluginId, i64)>,
    /// Limits for preemption. `None` if DefaultPreemption is disabled.
    pub preemption: Option<CandidateLimits>,
    pub arguments: Arguments,
}

/// The arguments of the plugins, from `pluginConfig`.
#[derive(Clone, Debug, PartialEq)]
pub struct Arguments {
    pub scoring: Strategy,
    pub scored_resources: Vec<WeightedResource>,
    pub balanced_resources: Vec<Name>,
    pub ignored_resources: Ignored,
    /// Node affinity that applies to all pods, in addition to their own.
    pub added_affinity: Option<NodeAffinity>,
    /// Topology spread constraints for pods without their own. `None`: the built-in defaults.
    pub default_constraints: Option<Vec<TopologySpreadConstraint>>,
    pub hard_pod_affinity_weight: i64,
    pub ignore_preferred_terms_of_existing_pods: bool,
    /// Time limit for binding a pod's volumes. It starts after the scheduler has written the
    /// bindings.
    pub volume_bind_timeout: Duration,
    /// The score of a node by the share of storage that a pod's claims would use there. The points
    /// are like those of [`Strategy::RequestedToCapacityRatio`].
    pub volume_shape: Vec<(i64, i64)>,
}

impl Default for Arguments {
    fn default() -> Arguments {
        let names = ["cpu", "memory"].map(Name::new);
        Arguments {
            scoring: Strategy::LeastAllocated,
            scored_resources: names.iter().map(|name| WeightedResource { name: name.clone(), weight: 1 }).collect(),
            balanced_resources: names.to_vec(),
            ignored_resources: Ignored::default(),
            added_affinity: None,
            default_constraints: None,
            hard_pod_affinity_weight: 1,
            ignore_preferred_terms_of_existing_pods: false,
            // `defaultBindTimeoutSeconds` (v1.34, `apis/config/v1/defaults.go`).
            volume_bind_timeout: Duration::from_secs(600),
            volume_shape: vec![(0, 10), (100, 0)],
        }
    }
}

/// The default filter plugins, in order. A configuration can only name these and the plugins in
/// [`SCORES`].
pub const FILTERS: [PluginId; 12] = [
    PluginId::NodeUnschedulable,
    PluginId::NodeName,
    PluginId::TaintToleration,
    PluginId::NodeAffinity,
    PluginId::NodePorts,
    PluginId::NodeResourcesFit,
    PluginId::VolumeRestrictions,
    PluginId::NodeVolumeLimits,
    PluginId::VolumeBinding,
    PluginId::VolumeZone,
    PluginId::PodTopologySpread,
    PluginId::InterPodAffinity,
];

/// The default score plugins with their weights, in order. VolumeBinding and DynamicResources don't
/// score in all releases.
pub const SCORES: [(PluginId, i64); 9] = [
    (PluginId::TaintToleration, 3),
    (PluginId::NodeAffinity, 2),
    (PluginId::NodeResourcesFit, 1),
    (PluginId::VolumeBinding, 1),
    (PluginId::PodTopologySpread, 2),
    (PluginId::InterPodAffinity, 2),
    (PluginId::DynamicResources, 2),
    (PluginId::NodeResourcesBalancedAllocation, 1),
    (PluginId::ImageLocality, 1),
];

/// The score plugins that a placement policy can name: those that matter to a pod without claims.
pub const POLICY_SCORES: [PluginId; 7] = [
    PluginId::TaintToleration,
    PluginId::NodeAffinity,
    PluginId::NodeResourcesFit,
    PluginId::PodTopologySpread,
    PluginId::InterPodAffinity,
    PluginId::NodeResourcesBalancedAllocation,
    PluginId::ImageLocality,
];

impl Default for ProfileConfig {
    fn default() -> ProfileConfig {
        ProfileConfig {
            scheduler_name: Name::new(DEFAULT_SCHEDULER),
            percentage_of_nodes_to_score: None,
            filters: FILTERS.to_vec(),
            scores: SCORES.to_vec(),
            preemption: Some(CandidateLimits::default()),
            arguments: Arguments::default(),
        }
    }
}

impl ProfileConfig {
    /// Whether the profile chooses the same nodes for pods without claims as the default one, apart
    /// from the share of nodes that it scores.
    pub fn chooses_as_default(&self) -> bool {
        let default = ProfileConfig::default();
        // This argument has no effect on the choice of a node.
        let volume_bind_timeout = default.arguments.volume_bind_timeout;
        let volume_shape = default.arguments.volume_shape.clone();
        let arguments = Arguments { volume_bind_timeout, volume_shape, ..self.arguments.clone() };
        let matters = |(plugin, _): &&(PluginId, i64)| POLICY_SCORES.contains(plugin);
        let has_default_scores = self.scores.iter().filter(matters).eq(default.scores.iter().filter(matters));
        has_default_scores && self.filters == default.filters && arguments == default.arguments
    }
}

/// The profiles of one scheduler. A pod selects its profile with `spec.schedulerName`.
#[derive(Clone)]
pub struct Profiles(Vec<Profile>);

impl Default for Profiles {
    fn default() -> Profiles {
        Profiles::new(&[ProfileConfig::default()], KubernetesVersion::default())
    }
}

impl Profiles {
    pub fn new(configs: &[ProfileConfig], release: KubernetesVersion) -> Profiles {
        Profiles(configs.iter().zip(0..).map(|(config, number)| Profile::new(config, number, release)).collect())
    }

    /// The profiles of a scheduler, with its placement policy and its extensions.
    pub fn of(config: &super::Config) -> Profiles {
        let mut profiles = Profiles::new(&config.profiles, config.version);
        for profile in &mut profiles.0 {
            if let Some(policy) = &config.policy {
                *profile = profile.clone().with_policy(policy);
            }
            if config.has_devices {
                profile.filters.push(crate::plugins::plugin(
                    PluginId::DynamicResources,
                    &profile.arguments,
                    config.version,
                ));
            }
            profile.filters.extend(config.extensions.filters.iter().cloned());
            profile.scores.extend(config.extensions.scores.iter().cloned());
        }
        // An external policy chooses the victims itself.
        if config.external.is_some() { profiles.without_preemption() } else { profiles }
    }

    pub fn without_preemption(self) -> Profiles {
        Profiles(self.0.into_iter().map(|profile| profile.with_preemption(None)).collect())
    }

    /// The profile of a pod. `None` if the pod belongs to another scheduler.
    pub fn profile_for(&self, spec: &PodSpec) -> Option<&Profile> {
        let wanted = if spec.scheduler_name.is_empty() { DEFAULT_SCHEDULER } else { &spec.scheduler_name };
        self.0.iter().find(|profile| profile.name == *wanted)
    }
}

/// The plugins of a profile.
#[derive(Clone)]
pub struct Profile {
    /// Index of the profile in its scheduler.
    number: u32,
    release: KubernetesVersion,
    name: Name,
    percentage_of_nodes_to_score: Option<u32>,
    filters: Vec<Arc<dyn Plugin>>,
    scores: Vec<(Arc<dyn Plugin>, i64)>,
    preemption: Option<CandidateLimits>,
    arguments: Arguments,
}

impl Default for Profile {
    fn default() -> Profile {
        Profile::default_of(KubernetesVersion::default())
    }
}

impl Profile {
    /// The default profile of a release.
    pub fn default_of(release: KubernetesVersion) -> Profile {
        Profile::new(&ProfileConfig::default(), 0, release)
    }

    pub fn new(config: &ProfileConfig, number: u32, release: KubernetesVersion) -> Profile {
        let plugin = |id: PluginId| plugins::plugin(id, &config.arguments, release);
        let mut filters = config.filters.clone();
        if release.has(ReleaseRule::NodeNamePreFilter) {
            // The same release has moved NodeName to the front.
            filters.order_by_key(|id| *id != PluginId::NodeName);
        }
        Profile {
            number,
            release,
            name: config.scheduler_name.clone(),
            percentage_of_nodes_to_score: config.percentage_of_nodes_to_score,
            filters: filters.into_iter().map(plugin).collect(),
            scores: config.scores.iter().map(|(id, weight)| (plugin(*id), *weight)).collect(),
            preemption: config.preemption,
            arguments: config.arguments.clone(),
        }
    }

    pub fn number(&self) -> u32 {
        self.number
    }

    pub fn release(&self) -> KubernetesVersion {
        self.release
    }

    pub fn name(&self) -> &Name {
        &self.name
    }

    pub fn percentage_of_nodes_to_score(&self) -> Option<u32> {
        self.percentage_of_nodes_to_score
    }

    /// The filter plugins, in order.
    pub fn filters(&self) -> &[Arc<dyn Plugin>] {
        &self.filters
    }

    /// Whether the profile binds volumes.
    pub fn binds_volumes(&self) -> bool {
        self.filters.iter().any(|plugin| plugin.id() == PluginId::VolumeBinding)
    }

    pub fn volume_bind_timeout(&self) -> Duration {
        self.arguments.volume_bind_timeout
    }

    /// The score plugins with their weights, in order.
    pub fn scores(&self) -> &[(Arc<dyn Plugin>, i64)] {
        &self.scores
    }

    /// Limits for preemption. `None` if DefaultPreemption is disabled.
    pub fn preemption(&self) -> Option<CandidateLimits> {
        self.preemption
    }

    /// Replaces the scores by those of a placement policy, and adds its filter after the others.
    pub fn with_policy(self, policy: &PlacementPolicy) -> Profile {
        let scores = policy.scores(|id| plugins::plugin(id, &self.arguments, self.release));
        let filters = self.filters.into_iter().chain([policy.filter()]).collect();
        Profile { filters, scores, ..self }
    }

    /// Replaces the limits for preemption.
    pub fn with_preemption(self, preemption: Option<CandidateLimits>) -> Profile {
        Profile { preemption, ..self }
    }
}
