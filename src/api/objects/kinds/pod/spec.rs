//! The part of a pod that comes from a template: containers, requests and constraints on its node.

use std::borrow::Cow;
use std::collections::BTreeMap;

use clustersim_base::Name;
use serde::{Deserialize, Serialize};

use crate::meta::{Labels, is_false};
use crate::node::Taint;
use crate::quantity::Quantity;
use crate::scheduling::{Affinity, PreemptionPolicy, Toleration, TopologySpreadConstraint};
use crate::shared::{Rest, Shared};
use crate::volume::PersistentVolumeClaimSpec;

/// The template from which a workload creates its pods.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PodTemplate {
    #[serde(rename = "metadata")]
    pub meta: TemplateMeta,
    pub spec: Shared<PodSpec>,
}

/// The metadata of a template: labels and annotations for its pods.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TemplateMeta {
    #[serde(skip_serializing_if = "crate::meta::no_labels")]
    pub labels: Shared<Labels>,
    #[serde(skip_serializing_if = "crate::meta::no_labels")]
    pub annotations: Shared<Labels>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PodSpec {
    pub containers: Vec<Container>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub init_containers: Vec<Container>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_policy: Option<RestartPolicy>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub termination_grace_period_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub active_deadline_seconds: Option<u64>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub node_selector: Labels,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub affinity: Option<Affinity>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tolerations: Vec<Toleration>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub topology_spread_constraints: Vec<TopologySpreadConstraint>,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub priority_class_name: Name,
    /// Set by admission from the priority class.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preemption_policy: Option<PreemptionPolicy>,
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub scheduler_name: Name,
    #[serde(skip_serializing_if = "is_false")]
    pub host_network: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub overhead: BTreeMap<Name, Quantity>,
    /// Pod-level resources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scheduling_gates: Vec<SchedulingGate>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<Volume>,
    #[serde(flatten)]
    pub rest: Rest,
}

/// A volume of a pod. Only volumes that use a claim are modelled. All others are ready immediately.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Volume {
    pub name: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub persistent_volume_claim: Option<ClaimVolume>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ephemeral: Option<EphemeralVolume>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClaimVolume {
    pub claim_name: Name,
    #[serde(skip_serializing_if = "is_false")]
    pub read_only: bool,
}

/// The template of a claim that is created and deleted together with its pod.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EphemeralVolume {
    pub volume_claim_template: ClaimTemplate,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClaimTemplate {
    #[serde(rename = "metadata")]
    pub meta: TemplateMeta,
    pub spec: PersistentVolumeClaimSpec,
}

impl PodSpec {
    /// The bytes of commands, variables and other fields beyond those that the size of a pod or a
    /// workload allows for.
    pub(crate) fn bytes_beyond_usual(&self) -> usize {
        const USUAL: usize = 400;
        let of_containers = self.containers.iter().chain(&self.init_containers).map(|container| &container.rest);
        of_containers.chain([&self.rest]).map(|rest| rest.size().saturating_sub(USUAL)).sum()
    }

    /// Whether at least one volume uses a claim.
    pub fn uses_claims(&self) -> bool {
        self.volumes.iter().any(|volume| volume.persistent_volume_claim.is_some() || volume.ephemeral.is_some())
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct SchedulingGate {
    pub name: Name,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum RestartPolicy {
    #[default]
    Always,
    OnFailure,
    Never,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum PullPolicy {
    Always,
    IfNotPresent,
    Never,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Container {
    pub name: Name,
    pub image: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image_pull_policy: Option<PullPolicy>,
    pub resources: Resources,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<ContainerPort>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub liveness_probe: Option<Probe>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readiness_probe: Option<Probe>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub startup_probe: Option<Probe>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lifecycle: Option<Lifecycle>,
    /// An init container with the policy `Always` is a sidecar.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_policy: Option<RestartPolicy>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Resources {
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub requests: BTreeMap<Name, Quantity>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<Name, Quantity>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ContainerPort {
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub name: Name,
    pub container_port: u16,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host_port: Option<u16>,
    #[serde(rename = "hostIP", skip_serializing_if = "crate::meta::empty")]
    pub host_ip: Name,
    /// Absent means TCP.
    #[serde(skip_serializing_if = "crate::meta::empty")]
    pub protocol: Name,
}

/// A probe, which must have exactly one handler. The container's simulated behaviour decides the
/// result, and so does a plain command in `exec`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Probe {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exec: Option<Rest>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http_get: Option<Rest>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tcp_socket: Option<Rest>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grpc: Option<Rest>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initial_delay_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub period_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_seconds: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub success_threshold: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub termination_grace_period_seconds: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Lifecycle {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pre_stop: Option<Hook>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub post_start: Option<Hook>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Hook {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sleep: Option<SleepAction>,
    #[serde(flatten)]
    pub rest: Rest,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct SleepAction {
    pub seconds: u64,
}

impl Hook {
    /// How long the hook sleeps: with the action `sleep`, or with a command that begins with
    /// `sleep N`, also in a shell. `None` if its duration is not known.
    pub fn sleep_seconds(&self) -> Option<u64> {
        if let Some(sleep) = &self.sleep {
            return Some(sleep.seconds);
        }
        let command = self.rest.get("exec")?["command"].as_array()?.iter().filter_map(|word| word.as_str());
        let words = command.flat_map(|word| word.split([' ', ';', '&', '\n'])).filter(|word| !word.is_empty());
        let names = words.filter_map(|word| word.rsplit('/').next());
        let mut words = names.skip_while(|word| ["sh", "bash", "ash", "-c", "-ec"].contains(word));
        words.next().filter(|program| *program == "sleep")?;
        words.next()?.trim_end_matches('s').parse::<u32>().ok().map(u64::from)
    }
}

impl Container {
    /// The liveness, readiness and startup probe.
    pub fn probes(&self) -> [&Option<Probe>; 3] {
        [&self.liveness_probe, &self.readiness_probe, &self.startup_probe]
    }

    /// An init container with `restartPolicy: Always`.
    pub fn is_sidecar(&self) -> bool {
        self.restart_policy == Some(RestartPolicy::Always)
    }
}

/// Amounts by resource name.
pub type ResourceList = BTreeMap<Name, Quantity>;

fn add(total: &mut ResourceList, more: &ResourceList) {
    for (name, amount) in more {
        let sum = total.get(name).copied().unwrap_or_default().saturating_add(*amount);
        total.insert(name.clone(), sum);
    }
}

pub(super) fn raise(total: &mut ResourceList, other: &ResourceList) {
    for (name, amount) in other {
        let most = total.get(name).copied().unwrap_or_default().max(*amount);
        total.insert(name.clone(), most);
    }
}

impl PodSpec {
    /// The effective requests of the pod: the sum over its app containers and sidecars, or the peak
    /// of the init phase, whichever is more. Pod-level requests replace these values, and the
    /// overhead is added (k8s.io/component-helpers `resource/helpers.go`).
    pub fn requests(&self) -> ResourceList {
        self.borrow_requests().into_owned()
    }

    /// Like [`PodSpec::requests`], but without a copy for the usual pod with one container.
    pub fn borrow_requests(&self) -> Cow<'_, ResourceList> {
        if let ([only], [], None) = (&self.containers[..], &self.init_containers[..], &self.resources)
            && self.overhead.is_empty()
        {
            return Cow::Borrowed(&only.resources.requests);
        }
        Cow::Owned(self.requests_with(|container| container.resources.requests.clone()))
    }

    /// Like [`PodSpec::requests`], but with other requests of the containers. The scheduler's
    /// scoring uses this.
    pub fn requests_with(&self, request: impl Fn(&Container) -> ResourceList) -> ResourceList {
        let mut total = self.total(request, |resources| &resources.requests);
        add(&mut total, &self.overhead);
        total
    }

    /// The effective limits of the pod. The overhead is added to limits that exist.
    pub fn limits(&self) -> ResourceList {
        let mut total = self.total(|container| container.resources.limits.clone(), |resources| &resources.limits);
        for (name, amount) in &self.overhead {
            if let Some(limit) = total.get_mut(name) {
                *limit = limit.saturating_add(*amount);
            }
        }
        total
    }

    fn total(
        &self,
        request: impl Fn(&Container) -> ResourceList,
        pod_level: fn(&Resources) -> &ResourceList,
    ) -> ResourceList {
        let mut app = ResourceList::new();
        for container in &self.containers {
            add(&mut app, &request(container));
        }
        let (mut sidecars, mut peak) = (ResourceList::new(), ResourceList::new());
        for container in &self.init_containers {
            let amount = request(container);
            if container.is_sidecar() {
                add(&mut app, &amount);
                add(&mut sidecars, &amount);
                raise(&mut peak, &sidecars);
            } else {
                let mut with_sidecars = amount;
                add(&mut with_sidecars, &sidecars);
                raise(&mut peak, &with_sidecars);
            }
        }
        raise(&mut app, &peak);
        if let Some(resources) = &self.resources {
            for (name, amount) in pod_level(resources) {
                if matches!(&**name, "cpu" | "memory") || name.starts_with("hugepages-") {
                    app.insert(name.clone(), *amount);
                }
            }
        }
        app
    }

    /// Default: 30.
    pub fn grace_period_seconds(&self) -> u64 {
        self.termination_grace_period_seconds.unwrap_or(30)
    }

    pub fn restart_policy(&self) -> RestartPolicy {
        self.restart_policy.unwrap_or_default()
    }

    /// Whether one of the tolerations matches the taint, for however long.
    pub fn tolerates(&self, taint: &Taint) -> bool {
        self.tolerations.iter().any(|toleration| toleration.tolerates(taint))
    }

    /// Whether a node with this name and these labels satisfies the `nodeSelector` and the required
    /// node affinity.
    pub fn selects_node(&self, name: &Name, labels: &Labels) -> bool {
        let required = self.affinity.as_ref().and_then(|affinity| affinity.node_affinity.as_ref()?.required.as_ref());
        self.node_selector.iter().all(|(key, value)| labels.get(key) == Some(value))
            && required.is_none_or(|required| required.matches(name, labels))
    }

    /// The requests and limits of the whole pod, if it has any.
    pub fn pod_level_resources(&self) -> Option<&Resources> {
        self.resources.as_ref().filter(|own| !own.requests.is_empty() || !own.limits.is_empty())
    }

    /// `Guaranteed` if all containers have CPU and memory limits and equal requests, `BestEffort`
    /// if no container has requests or limits for CPU and memory, otherwise `Burstable`. Resources
    /// of the whole pod take the place of those of its containers (`apis/core/v1/helper/qos`).
    pub fn qos_class(&self) -> &'static str {
        let own = self.pod_level_resources();
        let containers = || {
            let containers = self.containers.iter().chain(&self.init_containers).filter(|_| own.is_none());
            containers.map(|container| &container.resources).chain(own)
        };
        let counted = ["cpu", "memory"];
        let asks = |resources: &Resources| {
            let is_given = |list: &ResourceList, name: &str| list.get(name).is_some_and(|amount| !amount.is_zero());
            counted.iter().any(|name| is_given(&resources.requests, name) || is_given(&resources.limits, name))
        };
        let is_fixed = |resources: &Resources| {
            counted.iter().all(|name| {
                let limit = resources.limits.get(*name).filter(|limit| !limit.is_zero());
                limit.is_some_and(|limit| resources.requests.get(*name) == Some(limit))
            })
        };
        match () {
            () if !containers().any(asks) => "BestEffort",
            () if containers().all(is_fixed) => "Guaranteed",
            () => "Burstable",
        }
    }
}
