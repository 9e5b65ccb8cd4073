//! The defaults of the fields that no simulated component reads, and of the kinds without behaviour
//! (k/k `pkg/apis/*/v1/defaults.go`). They are set in submitted documents and in views, so they
//! don't change the objects of a scenario.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Kind, PodSpec};
use serde_json::Value;

use super::exact::drop_nulls;
use super::paths::{each_mut, fill, part, put, take};

/// The path of the objects that get a default, the field, and its value as JSON.
type Rule = (&'static str, &'static str, &'static str);

const CONTAINER: &[Rule] = &[
    ("env[].valueFrom.fieldRef", "apiVersion", r#""v1""#),
    ("env[].valueFrom.fileKeyRef", "optional", "false"),
    ("lifecycle.postStart.httpGet", "path", r#""/""#),
    ("lifecycle.postStart.httpGet", "scheme", r#""HTTP""#),
    ("lifecycle.preStop.httpGet", "path", r#""/""#),
    ("lifecycle.preStop.httpGet", "scheme", r#""HTTP""#),
];

/// For the volumes of pods and for PersistentVolumes.
const VOLUME: &[Rule] = &[
    ("configMap", "defaultMode", "420"),
    ("secret", "defaultMode", "420"),
    ("downwardAPI", "defaultMode", "420"),
    ("downwardAPI.items[].fieldRef", "apiVersion", r#""v1""#),
    ("projected", "defaultMode", "420"),
    ("projected.sources[].downwardAPI.items[].fieldRef", "apiVersion", r#""v1""#),
    ("projected.sources[].serviceAccountToken", "expirationSeconds", "3600"),
    ("hostPath", "type", r#""""#),
    ("ephemeral.volumeClaimTemplate.spec", "volumeMode", r#""Filesystem""#),
    ("iscsi", "iscsiInterface", r#""default""#),
    ("rbd", "pool", r#""rbd""#),
    ("rbd", "user", r#""admin""#),
    ("rbd", "keyring", r#""/etc/ceph/keyring""#),
];

const WEBHOOKS: &[Rule] = &[
    ("webhooks[]", "failurePolicy", r#""Fail""#),
    ("webhooks[]", "matchPolicy", r#""Equivalent""#),
    ("webhooks[]", "namespaceSelector", "{}"),
    ("webhooks[]", "objectSelector", "{}"),
    ("webhooks[]", "timeoutSeconds", "10"),
    ("webhooks[].rules[]", "scope", r#""*""#),
    ("webhooks[].clientConfig.service", "port", "443"),
];

const MATCHED_RESOURCES: &[Rule] = &[
    ("", "matchPolicy", r#""Equivalent""#),
    ("", "namespaceSelector", "{}"),
    ("", "objectSelector", "{}"),
    ("resourceRules[]", "scope", r#""*""#),
    ("excludeResourceRules[]", "scope", r#""*""#),
];

const RBAC_GROUP: &str = "rbac.authorization.k8s.io";

/// By the name of the kind.
const OF_KINDS: &[(&str, &[Rule])] = &[
    ("APIService", &[("spec.service", "port", "443")]),
    (
        "CSIDriver",
        &[
            ("spec", "podInfoOnMount", "false"),
            ("spec", "fsGroupPolicy", r#""ReadWriteOnceWithFSType""#),
            ("spec", "volumeLifecycleModes", r#"["Persistent"]"#),
            ("spec", "requiresRepublish", "false"),
            ("spec", "seLinuxMount", "false"),
        ],
    ),
    ("EndpointSlice", &[("ports[]", "name", r#""""#), ("ports[]", "protocol", r#""TCP""#)]),
    ("Endpoints", &[("subsets[].ports[]", "protocol", r#""TCP""#)]),
    ("IngressClass", &[("spec.parameters", "scope", r#""Cluster""#)]),
    ("Job", &[("spec.podFailurePolicy.rules[].onPodConditions[]", "status", r#""True""#)]),
    ("MutatingWebhookConfiguration", WEBHOOKS),
    ("MutatingWebhookConfiguration", &[("webhooks[]", "reinvocationPolicy", r#""Never""#)]),
    (
        "NetworkPolicy",
        &[("spec.ingress[].ports[]", "protocol", r#""TCP""#), ("spec.egress[].ports[]", "protocol", r#""TCP""#)],
    ),
    (
        "PriorityLevelConfiguration",
        &[
            ("spec.limited", "nominalConcurrencyShares", "30"),
            ("spec.limited", "lendablePercent", "0"),
            ("spec.limited.limitResponse.queuing", "queues", "64"),
            ("spec.limited.limitResponse.queuing", "handSize", "8"),
            ("spec.limited.limitResponse.queuing", "queueLengthLimit", "50"),
        ],
    ),
    ("PriorityClass", &[("", "preemptionPolicy", r#""PreemptLowerPriority""#)]),
    ("Secret", &[("", "type", r#""Opaque""#)]),
    (
        "Service",
        &[
            ("spec", "type", r#""ClusterIP""#),
            ("spec", "sessionAffinity", r#""None""#),
            ("spec.ports[]", "protocol", r#""TCP""#),
        ],
    ),
    (
        "StatefulSet",
        &[
            ("spec.volumeClaimTemplates[]", "apiVersion", r#""v1""#),
            ("spec.volumeClaimTemplates[]", "kind", r#""PersistentVolumeClaim""#),
            ("spec", "persistentVolumeClaimRetentionPolicy", r#"{"whenDeleted":"Retain","whenScaled":"Retain"}"#),
        ],
    ),
    ("ValidatingAdmissionPolicy", &[("spec", "failurePolicy", r#""Fail""#)]),
    ("ValidatingWebhookConfiguration", WEBHOOKS),
];

fn apply(document: &mut Value, rules: &[Rule]) {
    for (path, field, json) in rules {
        each_mut(document, path, &mut |object| {
            if object.get(field).is_none_or(Value::is_null) {
                put(object, field, serde_json::from_str(json).expect("a default is valid JSON"));
            }
        });
    }
}

/// The path of the pod spec in the objects of a built-in kind.
pub(super) fn pod_spec_path(kind: Kind) -> Option<String> {
    match kind.name() {
        "Pod" => Some("spec".to_owned()),
        "PodTemplate" => Some("template.spec".to_owned()),
        _ => kind.template_path().map(|template| format!("{template}.spec")),
    }
}

/// Completes a normalized document of a built-in kind in its stored version.
pub(super) fn complete(kind: Kind, document: &mut Value) {
    let name = kind.name();
    OF_KINDS.iter().filter(|(of, _)| *of == name).for_each(|(_, rules)| apply(document, rules));
    if let Some(path) = pod_spec_path(kind) {
        each_mut(document, &path, &mut pod_spec);
    }
    match name {
        "Secret" => {
            for (key, text) in take(document, "stringData").as_object().into_iter().flatten() {
                put(part(document, "data"), key, STANDARD.encode(text.as_str().unwrap_or_default()).into());
            }
        }
        "FlowSchema" if document["spec"]["matchingPrecedence"] == 0 => {
            put(part(document, "spec"), "matchingPrecedence", 1000.into());
        }
        // The controller sets this field with the first status.
        "StatefulSet" if !document.has("status.updateRevision") && document["status"]["collisionCount"] == 0 => {
            take(part(document, "status"), "collisionCount");
        }
        "Namespace" => {
            take(part(document, "metadata"), "deletionGracePeriodSeconds");
            if let Some(name) = document["metadata"].get("name").cloned() {
                put(part(part(document, "metadata"), "labels"), "kubernetes.io/metadata.name", name);
            }
        }
        "CustomResourceDefinition" => drop(take(part(document, "metadata"), "deletionGracePeriodSeconds")),
        "Service" => service(document),
        "Pod" => each_mut(document, "status", &mut |status| mirror(status, "podIP", "podIPs", Some("ip"))),
        "Node" => each_mut(document, "spec", &mut |spec| mirror(spec, "podCIDR", "podCIDRs", None)),
        "PodTemplate" => each_mut(document, "template.spec", &mut |json| {
            let mut plain = json.clone();
            drop_nulls(&mut plain);
            if let Ok(mut spec) = serde_json::from_value::<PodSpec>(plain) {
                spec.set_defaults(false);
                *json = serde_json::to_value(spec).expect("a pod spec is valid JSON");
            }
        }),
        "PersistentVolumeClaim" => each_mut(document, "spec", &mut |spec| {
            if !spec.has("dataSourceRef.namespace") {
                fill(spec, "dataSourceRef", spec["dataSource"].clone());
                fill(spec, "dataSource", spec["dataSourceRef"].clone());
            }
        }),
        "PersistentVolume" => each_mut(document, "spec", &mut |spec| apply(spec, VOLUME)),
        "RoleBinding" | "ClusterRoleBinding" => {
            if document.text("roleRef.apiGroup").is_empty() {
                put(part(document, "roleRef"), "apiGroup", RBAC_GROUP.into());
            }
            each_mut(document, "subjects[]", &mut |subject| {
                if matches!(subject.text("kind"), "User" | "Group") {
                    fill(subject, "apiGroup", RBAC_GROUP.into());
                }
            });
        }
        "NetworkPolicy" => each_mut(document, "spec", &mut |spec| {
            let types = if spec.list("egress").is_empty() { vec!["Ingress"] } else { vec!["Ingress", "Egress"] };
            fill(spec, "policyTypes", types.into());
        }),
        "ValidatingAdmissionPolicy" | "ValidatingAdmissionPolicyBinding" => {
            for path in ["spec.matchConstraints", "spec.matchResources"] {
                each_mut(document, path, &mut |matched| apply(matched, MATCHED_RESOURCES));
            }
        }
        "ResourceClaim" | "ResourceClaimTemplate" => {
            for path in ["spec.devices.requests[].exactly", "spec.spec.devices.requests[].exactly"] {
                each_mut(document, path, &mut |request| {
                    fill(request, "allocationMode", "ExactCount".into());
                    if request["allocationMode"] == "ExactCount" {
                        fill(request, "count", 1.into());
                    }
                });
            }
        }
        _ => {}
    }
}

/// A list begins with the value of the older field for a single value, which decides if they
/// differ. `key` is the field of the value in an element.
fn mirror(object: &mut Value, single: &str, list: &str, key: Option<&str>) {
    let first = key.map_or(&object[list][0], |key| &object[list][0][key]).clone();
    match object.get(single).cloned() {
        Some(value) if value != first => {
            let element = key.map_or(value.clone(), |key| Value::from_iter([(key, value)]));
            put(object, list, vec![element].into());
        }
        _ => put(object, single, first),
    }
}

fn pod_spec(spec: &mut Value) {
    // `serviceAccount` is the old name of the field.
    if let Some(account) = spec.get("serviceAccountName").or(spec.get("serviceAccount")).cloned() {
        put(spec, "serviceAccountName", account.clone());
        put(spec, "serviceAccount", account);
    }
    for list in ["containers[]", "initContainers[]"] {
        each_mut(spec, list, &mut |container| apply(container, CONTAINER));
    }
    each_mut(spec, "volumes[]", &mut |volume| {
        if volume.as_object().is_some_and(|fields| fields.keys().all(|field| field == "name")) {
            part(volume, "emptyDir");
        }
        apply(volume, VOLUME);
    });
}

fn service(service: &mut Value) {
    each_mut(service, "spec.ports[]", &mut |port| {
        if port["targetPort"] == 0 || port["targetPort"] == "" {
            put(port, "targetPort", port["port"].clone());
        }
    });
    let spec = part(service, "spec");
    if spec["sessionAffinity"] == "ClientIP" {
        fill(part(part(spec, "sessionAffinityConfig"), "clientIP"), "timeoutSeconds", 10_800.into());
    } else {
        take(spec, "sessionAffinityConfig");
    }
    if is_reachable_from_outside(spec) {
        fill(spec, "externalTrafficPolicy", "Cluster".into());
    }
    if spec["type"] == "ExternalName" {
        take(spec, "internalTrafficPolicy");
    }
    if spec["type"] == "LoadBalancer" {
        fill(spec, "allocateLoadBalancerNodePorts", true.into());
        each_mut(service, "status.loadBalancer.ingress[]", &mut |ingress| {
            if ingress.has("ip") {
                fill(ingress, "ipMode", "VIP".into());
            }
        });
    }
}

/// Whether a Service with this spec has an `externalTrafficPolicy`.
pub(super) fn is_reachable_from_outside(spec: &Value) -> bool {
    let kind = spec.text("type");
    matches!(kind, "NodePort" | "LoadBalancer") || (kind == "ClusterIP" && !spec.list("externalIPs").is_empty())
}
