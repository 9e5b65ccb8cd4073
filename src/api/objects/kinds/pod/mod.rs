//! Pods. The `spec` comes from a template, and the kubelet reports the `status`.

mod columns;
mod commands;
mod defaults;
mod describe;
mod describe_template;
mod describe_volumes;
pub mod environment;
mod ephemeral;
mod label_keys;
mod open_ports;
mod ports;
mod privileges;
mod pull_secrets;
mod references;
mod requests;
mod resize;
mod restart_rules;
mod served_status;
mod spec;
mod start;
mod status;
pub(crate) mod strategy;
pub mod surroundings;
mod validation;
mod without_effect;

use clustersim_base::{Duration, KubernetesVersion, Name, Time};
pub(crate) use columns::is_over;
pub use commands::{Commands, HookAction, TerminationMessage};
pub(crate) use describe_template::template;
pub(crate) use describe_volumes::source;
pub use ports::HostPort;
pub use privileges::Privileges;
pub use pull_secrets::pull_secrets;
pub use references::Reference;
pub use requests::KubeletRequest;
pub use restart_rules::RESTART_ALL;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value, json};
pub use spec::{
    ClaimTemplate, ClaimVolume, Container, ContainerPort, EphemeralVolume, Hook, Lifecycle, PodSpec, PodTemplate,
    Probe, PullPolicy, ResourceList, Resources, RestartPolicy, SchedulingGate, SleepAction, TemplateMeta, Volume,
};
pub use start::SAFE_SYSCTLS;
pub use status::{ContainerState, ContainerStatus, Phase, PodIp, PodStatus};
pub use surroundings::Surroundings;

use super::Kind;
use crate::condition::{Condition, Conditions};
use crate::intake::Strategy;
use crate::key::Key;
use crate::meta::Meta;
use crate::object::fill;
use crate::print::Printer;
use crate::resource::{ManifestChecker, Names, Resource, Served, Transition};
use crate::shared::{List, Shared};
use crate::validation::Violation;
use crate::without_effect::WithoutEffect;

/// A pod. All pods of a template share one spec.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Pod {
    pub meta: Meta,
    pub spec: Shared<PodSpec>,
    /// `spec.nodeName`. It is not part of the shared spec, because each pod is bound to its own
    /// node.
    pub node: Option<Name>,
    pub status: PodStatus,
}

impl Resource for Pod {
    const NAMES: Names = Names {
        kind: "Pod",
        plural: "pods",
        short: &["po"],
        api_version: "v1",
        namespaced: true,
        subresources: &["binding", "eviction", "status"],
        in_all: true,
    };
    const STRATEGY: Strategy = strategy::STRATEGY;
    const SERVED: Served = Served::Always;
    const PRINTER: Printer = Printer { columns: columns::COLUMNS, cells: columns::cells, describe: describe::pod };
    const GENERATION: Option<fn(&Pod, &Pod) -> bool> = Some(|old, new| old.spec != new.spec);
    const STATUS: Option<fn(&mut Pod, &Pod)> = Some(|pod, from| pod.status.clone_from(&from.status));

    /// Checks spec and status separately. `Deserialize` for `Pod` splits the spec, which would lose
    /// the positions of errors.
    fn check_manifest(checker: &mut impl ManifestChecker) -> bool {
        let accepted = checker.upstream(Self::NAMES.api_version, Self::NAMES.kind);
        checker.ours::<PodSpec>(Some("spec"));
        checker.ours::<PodStatus>(Some("status"));
        accepted
    }

    fn without_effect(&self, found: &mut WithoutEffect) {
        found.pod_spec(&self.spec, "spec");
    }

    /// Admission has already set the spec's defaults, because many pods share a spec.
    fn prepare_create(&mut self, now: Time) {
        self.status = PodStatus { qos_class: self.spec.qos_class().into(), ..PodStatus::default() };
        if !self.spec.scheduling_gates.is_empty() {
            let mut gated = Condition::new("PodScheduled", false, "SchedulingGated", now);
            gated.message = "Scheduling is blocked due to non-empty scheduling gates".into();
            self.status.conditions.set(gated);
        }
    }

    fn prepare_update(&mut self, old: &Pod) {
        if self.node.is_none() {
            // Clients may leave out the node.
            self.node.clone_from(&old.node);
        }
        if self.spec != old.spec {
            self.spec.update(|spec| spec.set_defaults(true));
        }
        self.spec.share_with(&old.spec);
    }

    /// The grace period in the request, or else the one in the spec. It is 0 if the pod has no node
    /// or has terminated.
    fn grace_period_seconds(&self, asked: Option<u64>) -> u64 {
        if self.node.is_none() || self.status.phase.is_terminal() {
            return 0;
        }
        asked.unwrap_or_else(|| self.spec.grace_period_seconds())
    }

    fn validate_update(&self, old: &Pod, _release: KubernetesVersion, found: &mut Vec<Violation>) {
        validation::update(old, self, found);
    }

    fn update_status(&mut self, sent: &Pod) -> bool {
        let qos_class = std::mem::take(&mut self.status.qos_class);
        self.status.clone_from(&sent.status);
        self.status.qos_class = qos_class;
        true
    }

    fn patch_status(&mut self, sent: &Pod) -> bool {
        self.status = self.status.patched(&sent.status);
        true
    }

    fn conditions_mut(&mut self) -> Option<&mut List<Condition>> {
        Some(&mut self.status.conditions)
    }

    fn transitions(&self, old: Option<&Pod>, found: &mut Vec<Transition>) {
        let (was_bound, old_phase, was_ready) =
            old.map_or((false, Phase::default(), false), |old| (old.node.is_some(), old.status.phase, old.is_ready()));
        if let Some(node) = self.node.as_ref().filter(|_| !was_bound) {
            found.push(Transition::PodBound { node: node.clone() });
        }
        if old_phase != self.status.phase {
            found.push(Transition::PodPhase { phase: self.status.phase, reason: Name::new(&self.status.reason) });
        }
        if was_ready != self.is_ready() {
            let reason = self.status.conditions.get("Ready").map_or("", |condition| &condition.reason);
            found.push(Transition::PodReady { ready: self.is_ready(), reason: Name::new(reason) });
        }
    }

    fn fill_in(&self, json: &mut Value) {
        let one = |field: &str, text: String| (!text.is_empty()).then(|| json!([{ field: text }]));
        let pod_ip = self.status.pod_ip.map_or_else(String::new, |ip| ip.to_string());
        fill(json, "status", "podIPs", one("ip", pod_ip));
        fill(json, "status", "hostIPs", one("ip", self.status.host_ip.to_string()));
        for statuses in ["initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"] {
            for status in json["status"].get_mut(statuses).and_then(Value::as_array_mut).into_iter().flatten() {
                for (state, key) in status::MESSAGES {
                    if let Some(message) = status.as_object_mut().and_then(|fields| fields.remove(key))
                        && status[state]["terminated"].is_object()
                    {
                        status[state]["terminated"]["message"] = message;
                    }
                }
                if status["lastState"].is_null() {
                    status["lastState"] = json!({});
                }
            }
        }
        // The admission plugin ServiceAccount.
        fill(json, "spec", "serviceAccountName", Some(json!("default")));
    }

    fn size(&self) -> usize {
        700 * self.spec.containers.len().max(1)
            + 130 * self.status.conditions.len()
            + 300 * self.status.container_statuses.len()
    }
}

/// In JSON, `nodeName` is part of the spec. In memory, it is a separate field, so that pods can
/// share their spec.
impl Serialize for Pod {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::{Error, SerializeStruct};
        let mut spec = serde_json::to_value(&self.spec).map_err(S::Error::custom)?;
        if let (Some(node), Value::Object(fields)) = (&self.node, &mut spec) {
            fields.insert("nodeName".to_owned(), Value::String(node.to_string()));
        }
        let mut fields = serializer.serialize_struct("Pod", 3)?;
        fields.serialize_field("metadata", &self.meta)?;
        fields.serialize_field("spec", &spec)?;
        fields.serialize_field("status", &self.status)?;
        fields.end()
    }
}

impl<'de> Deserialize<'de> for Pod {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Pod, D::Error> {
        use serde::de::Error;
        #[derive(Default, Deserialize)]
        #[serde(default)]
        struct Wire {
            metadata: Meta,
            spec: Map<String, Value>,
            status: PodStatus,
        }
        let mut wire = Wire::deserialize(deserializer)?;
        let node = match wire.spec.remove("nodeName") {
            None | Some(Value::Null) => None,
            Some(value) => {
                Some(serde_json::from_value::<Name>(value).map_err(D::Error::custom)?).filter(|name| !name.is_empty())
            }
        };
        let spec: PodSpec = serde_json::from_value(Value::Object(wire.spec)).map_err(D::Error::custom)?;
        Ok(Pod { meta: wire.metadata, spec: Shared::new(spec), node, status: wire.status })
    }
}

/// A claim that a volume of a pod uses.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct UsedClaim<'a> {
    /// The volume's name in the pod.
    pub volume: &'a Name,
    pub name: Name,
    pub ephemeral: bool,
}

impl Pod {
    /// The restarts of all its containers.
    pub fn restarts(&self) -> u64 {
        let statuses = self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        statuses.map(|status| u64::from(status.restart_count)).sum()
    }

    /// Why the pod has no node, and why its containers wait: `Unschedulable`, the scheduler's
    /// message, `ImagePullBackOff`.
    pub fn waiting_reasons(&self) -> impl Iterator<Item = &str> {
        let unscheduled = self.status.conditions.get("PodScheduled").filter(|_| self.node.is_none());
        let statuses = self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        let of_containers = statuses.filter_map(|status| match &status.state {
            ContainerState::Waiting { reason, .. } => Some(&**reason),
            ContainerState::Terminated { .. } if self.is_crash_looping(status) => Some("CrashLoopBackOff"),
            ContainerState::Running { .. } | ContainerState::Terminated { .. } => None,
        });
        unscheduled.into_iter().flat_map(|condition| [&*condition.reason, &*condition.message]).chain(of_containers)
    }

    /// Whether a container has exited again, and will be restarted. Its status shows that exit for
    /// a part of the back-off, or for all of it.
    pub fn is_crash_looping(&self, status: &ContainerStatus) -> bool {
        let ContainerState::Terminated { exit_code, .. } = status.state else { return false };
        let is_restarted = match self.spec.restart_policy() {
            // An init container that has completed is ready.
            RestartPolicy::Always => !status.ready,
            RestartPolicy::OnFailure => exit_code != 0,
            RestartPolicy::Never => false,
        };
        is_restarted && status.restart_count > 0 && self.is_active()
    }

    /// Whether another version has the same node and spec, and both or neither have ended.
    pub fn occupies_the_same_as(&self, other: &Pod) -> bool {
        self.node == other.node
            && self.spec == other.spec
            && self.spec_during_resize() == other.spec_during_resize()
            && self.status.phase.is_terminal() == other.status.phase.is_terminal()
    }

    /// The claims that the pod's volumes use, in order. The claim of an ephemeral volume has the
    /// name `POD-VOLUME` (component-helpers `storage/ephemeral`).
    pub fn claims(&self) -> impl Iterator<Item = UsedClaim<'_>> {
        self.spec.volumes.iter().filter_map(|volume| {
            let (name, ephemeral) = match (&volume.persistent_volume_claim, &volume.ephemeral) {
                (Some(claim), _) => (claim.claim_name.clone(), false),
                (None, Some(_)) => (Name::from(format!("{}-{}", self.meta.name, volume.name)), true),
                (None, None) => return None,
            };
            Some(UsedClaim { volume: &volume.name, name, ephemeral })
        })
    }

    /// The key of a claim in the pod's namespace.
    pub fn claim_key(&self, name: &str) -> Key {
        Key::new(Kind::PersistentVolumeClaim, &self.meta.namespace, name)
    }

    pub fn is_ready(&self) -> bool {
        self.status.conditions.is_true("Ready")
    }

    /// Whether the pod has neither terminated nor been marked for deletion. A ReplicaSet counts
    /// these pods (`controller.IsPodActive`).
    pub fn is_active(&self) -> bool {
        !self.status.phase.is_terminal() && !self.meta.is_deleting()
    }

    /// The annotation of mirror pods: the hash of the static pod's manifest.
    pub const MIRROR: &str = "kubernetes.io/config.mirror";

    /// The annotation with a behaviour of the pod's containers, in the syntax of a scenario.
    pub const BEHAVIOUR: &str = "clustersim.io/behaviour";

    pub fn key(&self) -> Key {
        Key::pod(&self.meta.namespace, &self.meta.name)
    }

    /// Whether the pod only shows the state of a kubelet's static pod.
    pub fn is_mirror(&self) -> bool {
        self.meta.annotation(Pod::MIRROR).is_some()
    }

    /// Whether the pod has been ready for at least `min_ready_seconds`. The time counts from the
    /// transition of the Ready condition, which has a precision of one second
    /// (`podutil.IsPodAvailable`).
    pub fn is_available(&self, min_ready_seconds: u64, now: Time) -> bool {
        self.available_at(min_ready_seconds).is_some_and(|at| at <= now)
    }

    /// The time from which the pod is available, as long as it does not change.
    pub fn available_at(&self, min_ready_seconds: u64) -> Option<Time> {
        match min_ready_seconds {
            0 => self.is_ready().then_some(Time::ZERO),
            seconds => Some(self.ready_since()? + Duration::from_secs(seconds) + Duration::from_nanos(1)),
        }
    }

    /// `None` if the pod is not ready, or if its condition has no time.
    fn ready_since(&self) -> Option<Time> {
        self.status.conditions.get("Ready").filter(|_| self.is_ready())?.last_transition_time
    }
}
