//! The fields that the types of a release have, although their feature gate is off. The API server
//! drops them silently, unless the stored object uses them (upstream: the `dropDisabledFields` of
//! each kind).

use clustersim_base::{KubernetesVersion, ReleaseRule};
use serde_json::Value;

use super::paths::{each, each_mut, join, take};
use crate::Kind;
use crate::print::look::Look;

/// The fields of one feature gate.
pub struct Gate {
    pub name: &'static str,
    /// The rule that turns it on. `None` if it is off in all releases.
    pub rule: Option<ReleaseRule>,
    /// The kinds that have the fields. Without any, the paths begin at a pod spec.
    kinds: &'static [&'static str],
    paths: &'static [&'static str],
}

const fn of_pods(name: &'static str, rule: Option<ReleaseRule>, paths: &'static [&'static str]) -> Gate {
    Gate { name, rule, kinds: &[], paths }
}

const IMAGE_VOLUMES: &str = "ImageVolume";
const RESTART_RULES: &str = "ContainerRestartRules";
const CLAIMS: &[&str] = &["ResourceClaim", "ResourceClaimTemplate"];

static GATES: &[Gate] = &[
    of_pods(
        RESTART_RULES,
        Some(ReleaseRule::ContainerRestartRules),
        &["containers[].restartPolicy", "containers[]|initContainers[].restartPolicyRules"],
    ),
    of_pods(IMAGE_VOLUMES, Some(ReleaseRule::ImageVolume), &["volumes[].image"]),
    of_pods("EnvFiles", Some(ReleaseRule::EnvFiles), &["containers[]|initContainers[].env[].valueFrom.fileKeyRef"]),
    of_pods("HostnameOverride", Some(ReleaseRule::HostnameOverride), &["hostnameOverride"]),
    of_pods(
        "ClusterTrustBundleProjection",
        Some(ReleaseRule::PodCertificates),
        &["volumes[].projected.sources[].clusterTrustBundle"],
    ),
    of_pods(
        "PodCertificateRequest",
        Some(ReleaseRule::PodCertificates),
        &["volumes[].projected.sources[].podCertificate"],
    ),
    of_pods("ContainerStopSignals", None, &["containers[]|initContainers[].lifecycle.stopSignal"]),
    of_pods("GenericWorkload", None, &["schedulingGroup|workloadRef"]),
    of_pods("EvictionRequestAPI", None, &["evictionResponders"]),
    of_pods("EmptyDirVolumeMode", None, &["volumes[].emptyDir.mode"]),
    of_pods("VolumeBindMountOptions", None, &["containers[]|initContainers[].volumeMounts[].bindMountOptions"]),
    of_pods(
        "GRPCContainerProbeTLS",
        None,
        &["containers[]|initContainers[].livenessProbe|readinessProbe|startupProbe.grpc.mode"],
    ),
    of_pods(
        "H2CContainerProbe",
        None,
        &[
            "containers[]|initContainers[].livenessProbe|readinessProbe|startupProbe.httpGet.protocol",
            "containers[]|initContainers[].lifecycle.postStart|preStop.httpGet.protocol",
        ],
    ),
    of_pods(
        "AtomicWriteVolumeUserFields",
        None,
        &[
            "volumes[].configMap|secret|downwardAPI|projected.defaultUser",
            "volumes[].configMap|secret|downwardAPI.items[].user",
            "volumes[].projected.sources[].configMap|secret|downwardAPI.items[].user",
            "volumes[].projected.sources[].serviceAccountToken|clusterTrustBundle|podCertificate.user",
        ],
    ),
    Gate { name: "WorkloadWithJob", rule: None, kinds: &["Job"], paths: &["spec.scheduling"] },
    Gate { name: "WorkloadWithJob", rule: None, kinds: &["CronJob"], paths: &["spec.jobTemplate.spec.scheduling"] },
    Gate {
        name: "MaxUnavailableStatefulSet",
        rule: Some(ReleaseRule::MaxUnavailableStatefulSet),
        kinds: &["StatefulSet"],
        paths: &["spec.updateStrategy.rollingUpdate.maxUnavailable"],
    },
    Gate {
        name: "HPAConfigurableTolerance",
        rule: Some(ReleaseRule::HpaConfigurableTolerance),
        kinds: &["HorizontalPodAutoscaler"],
        paths: &["spec.behavior.scaleUp|scaleDown.tolerance"],
    },
    Gate {
        name: "InPlacePodVerticalScalingSchedulerPreemption",
        rule: None,
        kinds: &["Node"],
        paths: &["spec.podPreemptionPolicy"],
    },
    Gate {
        name: "MutableCSINodeAllocatableCount",
        rule: Some(ReleaseRule::CsiDriverOptions),
        kinds: &["CSIDriver"],
        paths: &["spec.nodeAllocatableUpdatePeriodSeconds"],
    },
    Gate {
        name: "VolumeLimitScaling",
        rule: Some(ReleaseRule::VolumeLimitScaling),
        kinds: &["CSIDriver"],
        paths: &["spec.preventPodSchedulingIfMissing"],
    },
    Gate {
        name: "DRAExtendedResource",
        rule: Some(ReleaseRule::DeviceFeatures),
        kinds: &["DeviceClass"],
        paths: &["spec.extendedResourceName"],
    },
    Gate {
        name: "DRAConsumableCapacity",
        rule: Some(ReleaseRule::DeviceFeatures),
        kinds: CLAIMS,
        paths: &[
            "spec.devices.requests[].exactly|firstAvailable[].capacity",
            "spec.spec.devices.requests[].exactly|firstAvailable[].capacity",
        ],
    },
];

/// A field of a document whose gate is off.
pub struct DisabledField {
    pub gate: &'static Gate,
    pub path: String,
    pub value: Value,
}

impl DisabledField {
    /// The last step of the path.
    pub fn name(&self) -> &str {
        self.path.rsplit('.').next().unwrap_or_default()
    }
}

impl Gate {
    fn is_on(&self, release: KubernetesVersion) -> bool {
        self.rule.is_some_and(|rule| release.has(rule))
    }

    /// Where the paths begin in a document of this kind. `None` if it can't have the fields.
    fn root(&self, kind: Kind) -> Option<String> {
        if kind.is_custom() {
            return None;
        }
        if self.kinds.is_empty() { pod_spec_path(kind) } else { self.kinds.contains(&kind.name()).then(String::new) }
    }

    fn fields(&'static self, root: &str, document: &Value) -> Vec<DisabledField> {
        let mut found = Vec::new();
        for paths in self.paths {
            each(document, "", &join(root, paths), &mut |path, value| {
                found.push(DisabledField { gate: self, path: path.to_owned(), value: value.clone() });
            });
        }
        if self.name == RESTART_RULES {
            each(document, "", &join(root, "initContainers[].restartPolicy"), &mut |path, value| {
                if value != "Always" {
                    found.push(DisabledField { gate: self, path: path.to_owned(), value: value.clone() });
                }
            });
        }
        found
    }

    fn drop_fields(&self, root: &mut Value) {
        if self.name == IMAGE_VOLUMES {
            return drop_image_volumes(root);
        }
        if self.name == RESTART_RULES {
            each_mut(root, "initContainers[]", &mut |container| {
                if container["restartPolicy"] != "Always" {
                    take(container, "restartPolicy");
                }
            });
        }
        for paths in self.paths {
            let (objects, fields) = paths.rsplit_once('.').unwrap_or(("", paths));
            each_mut(root, objects, &mut |object| {
                for field in fields.split('|') {
                    take(object, field);
                }
            });
        }
    }
}

fn pod_spec_path(kind: Kind) -> Option<String> {
    match kind.template_path() {
        Some(template) => Some(format!("{template}.spec")),
        None if kind == Kind::Pod => Some("spec".to_owned()),
        None => (kind == const { Kind::of_data("PodTemplate") }).then(|| "template.spec".to_owned()),
    }
}

/// An image volume goes as a whole, with its mounts.
fn drop_image_volumes(spec: &mut Value) {
    let Some(Value::Array(volumes)) = spec.get_mut("volumes") else { return };
    let dropped = Vec::from_iter(volumes.extract_if(.., |volume| volume.has("image")));
    each_mut(spec, "containers[]|initContainers[]", &mut |container| {
        if let Some(Value::Array(mounts)) = container.get_mut("volumeMounts") {
            mounts.retain(|mount| dropped.iter().all(|volume| volume["name"] != mount["name"]));
        }
    });
}

/// The fields of a document whose gates are off by default in this release.
pub fn disabled_fields(kind: Kind, release: KubernetesVersion, document: &Value) -> Vec<DisabledField> {
    let mut found = Vec::new();
    for gate in GATES.iter().filter(|gate| !gate.is_on(release)) {
        if let Some(root) = gate.root(kind) {
            found.extend(gate.fields(&root, document));
        }
    }
    found
}

/// Whether a document has a field of a gate that this rule turns on.
pub fn needs_rule(kind: Kind, rule: ReleaseRule, document: &Value) -> bool {
    let mut gates = GATES.iter().filter(|gate| gate.rule == Some(rule));
    gates.any(|gate| gate.root(kind).is_some_and(|root| !gate.fields(&root, document).is_empty()))
}

/// Drops those fields, unless the old document uses their gate.
pub(super) fn drop_disabled(kind: Kind, release: KubernetesVersion, document: &mut Value, old: Option<&Value>) {
    for DisabledField { gate, .. } in disabled_fields(kind, release, document) {
        let root = gate.root(kind).expect("the kind has a field of the gate");
        if old.is_none_or(|old| gate.fields(&root, old).is_empty()) {
            each_mut(document, &root, &mut |root| gate.drop_fields(root));
        }
    }
}

/// Whether an enumeration lists this value, although it needs a gate that is off in all releases.
pub(super) fn is_disabled_value(choices: &[&str], value: &str) -> bool {
    let is_of_toleration = choices.contains(&"Equal") && matches!(value, "Gt" | "Lt");
    let is_of_stateful_set = choices.contains(&"OnDelete") && value == "Recreate";
    is_of_toleration || is_of_stateful_set
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod() -> Value {
        let mounts = json!([{ "name": "model" }, { "name": "cache" }]);
        json!({ "spec": {
            "hostnameOverride": "a",
            "containers": [{ "name": "a", "volumeMounts": mounts }],
            "volumes": [{ "name": "model", "image": {} }, { "name": "cache", "emptyDir": { "mode": 448 } }],
        } })
    }

    #[test]
    fn a_release_drops_the_fields_of_its_closed_gates() {
        let mut old = pod();
        drop_disabled(Kind::Pod, KubernetesVersion::V1_34, &mut old, None);
        let container = json!({ "name": "a", "volumeMounts": [{ "name": "cache" }] });
        let volume = json!({ "name": "cache", "emptyDir": {} });
        assert_eq!(old, json!({ "spec": { "containers": [container], "volumes": [volume] } }));
        let found = disabled_fields(Kind::Pod, KubernetesVersion::V1_37, &pod());
        assert_eq!(Vec::from_iter(found.iter().map(|it| &it.path)), ["spec.volumes[1].emptyDir.mode"]);
    }

    #[test]
    fn a_stored_object_keeps_the_gates_that_it_uses() {
        let mut new = pod();
        drop_disabled(Kind::Pod, KubernetesVersion::V1_34, &mut new, Some(&pod()));
        assert_eq!(new, pod());
    }
}
