//! What a real server does for single kinds around a write (the `strategy.go` of each kind), as far
//! as the simulator's kinds don't do it.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_objects::node::taints;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object, Service, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Propagation, Reason};
use clustersim_protocol::wire::submission::StatusCause;
use serde_json::Value;

use super::defaults::is_reachable_from_outside;
use super::paths::{each_mut, fill, part, put, take};
use crate::Resource;
use crate::write::{self, FOREGROUND, ORPHAN, Outcome};

/// Counts the changes of a DaemonSet's template.
const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";

/// Whether the resource is a built-in one of these kinds, which are separated by spaces.
pub(super) fn is_among(resource: &Resource, kinds: &str) -> bool {
    resource.custom.is_none() && kinds.split(' ').any(|kind| kind == resource.kind.name())
}

/// `AllowCreateOnUpdate`
pub(super) fn is_created_by_replace(resource: &Resource) -> bool {
    is_among(
        resource,
        "Endpoints Event Lease LimitRange Service RuntimeClass Role RoleBinding ClusterRole ClusterRoleBinding",
    )
}

/// The opposite of `AllowUnconditionalUpdate`.
pub(super) fn needs_version(resource: &Resource) -> bool {
    let kinds = "Lease PodDisruptionBudget CSIDriver CSINode CSIStorageCapacity VolumeAttachment RuntimeClass APIService \
                 CustomResourceDefinition MutatingWebhookConfiguration ValidatingWebhookConfiguration \
                 ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding";
    resource.custom.is_some() || is_among(resource, kinds)
}

/// Whether a kind without behaviour has a `metadata.generation`.
pub(super) fn counts_generations(resource: &Resource) -> bool {
    let kinds = "PodTemplate Ingress IngressClass NetworkPolicy CustomResourceDefinition FlowSchema DeviceClass \
                 PriorityLevelConfiguration ResourceSlice MutatingWebhookConfiguration ValidatingWebhookConfiguration \
                 ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding";
    resource.kind.number().is_none() && (resource.custom.is_some() || is_among(resource, kinds))
}

/// A kind that counts no generations keeps the number in a new object.
pub(super) fn keeps_generation(resource: &Resource) -> bool {
    !resource.kind.has_generation() && !counts_generations(resource)
}

/// Upstream checks the metadata of an update several times, and lists the causes of each check.
pub(super) fn repeat_causes(resource: &Resource, mut error: ApiError) -> ApiError {
    let Some(details) = error.details.as_mut().filter(|_| error.reason == Reason::Invalid) else { return error };
    let once = "PersistentVolume LimitRange CSINode EndpointSlice PodDisruptionBudget VolumeAttachment FlowSchema \
                MutatingWebhookConfiguration ValidatingWebhookConfiguration";
    let thrice = "Service Deployment ReplicaSet StatefulSet DaemonSet CronJob Lease LimitRange ResourceQuota PodTemplate \
                  PriorityClass HorizontalPodAutoscaler EndpointSlice CSIDriver Event";
    let five_times = "Role ClusterRole RoleBinding ClusterRoleBinding PersistentVolumeClaim ControllerRevision";
    let count = details.causes.iter().take_while(|cause| cause.field.starts_with("metadata.")).count();
    let mut repeated = Vec::new();
    for round in 1..5 {
        let rounds = |cause: &StatusCause| match cause.field.as_str() {
            "metadata.labels" | "metadata.annotations" => {
                4 + usize::from(is_among(resource, five_times)) - usize::from(is_among(resource, thrice))
            }
            _ => 2 - usize::from(is_among(resource, once)),
        };
        repeated.extend(details.causes[..count].iter().filter(|cause| round < rounds(cause)).cloned());
    }
    details.causes.splice(count..count, repeated);
    error
}

fn has_status(resource: &Resource) -> bool {
    resource.subresource("status").is_some()
}

/// Removes what a client cannot set in a new object.
pub(super) fn prepare_creation(resource: &Resource, document: &mut Value) {
    // A kubelet registers its node with a status.
    if has_status(resource) && resource.kind != Kind::Node {
        take(document, "status");
    }
    if resource.kind == Kind::DaemonSet {
        fill(part(part(document, "metadata"), "annotations"), TEMPLATE_GENERATION, "1".into());
    }
}

/// Sets what depends on the name and the uid of a new object, and what has no manager.
pub(super) fn finish_creation(resource: &Resource, sent: &Object, created: &mut Object) {
    if counts_generations(resource) {
        created.meta_mut().generation = 1;
    } else if keeps_generation(resource) {
        created.meta_mut().generation = sent.meta().generation;
    }
    // A Job without labels shares those of its template, which have just been completed.
    if let (Some(sent), Object::Job(job)) = (sent.as_job(), &mut *created)
        && sent.meta.labels.ptr_eq(&sent.spec.template.meta.labels)
    {
        job.meta.labels = job.spec.template.meta.labels.clone();
    }
    if let Object::Service(Service { spec, .. }) = created
        && spec.cluster_ip == "None"
        && spec.selector.is_empty()
        && spec.rest.get("ipFamilyPolicy").is_none_or(|policy| policy != "SingleStack")
    {
        // The endpoints of such a Service come from its clients, and may be of either family.
        spec.rest.default_text("ipFamilyPolicy", "RequireDualStack");
        spec.rest.default_to("ipFamilies", || vec!["IPv4", "IPv6"].into());
    }
    if let Object::PersistentVolume(volume) = created {
        let now = volume.meta.creation_timestamp.map(Time::to_rfc3339);
        volume.status.rest.insert("lastPhaseTransitionTime", now.into());
    }
}

/// The admission plugin Priority refuses a pod that names another priority than its class has.
pub(super) fn check_priority(sent: &Object, created: &Object) -> Result<(), ApiError> {
    let priority = |object: &Object| object.as_pod()?.spec.priority;
    let Some((sent, computed)) = priority(sent).zip(priority(created)).filter(|(sent, computed)| sent != computed)
    else {
        return Ok(());
    };
    let why = format!(
        "the integer value of priority ({sent}) must not be provided in pod spec; priority admission controller \
         computed {computed} from the given PriorityClass name"
    );
    Err(crate::admission::forbidden(&created.key(), why))
}

fn template_generation(set: &Object) -> u32 {
    set.meta().annotation(TEMPLATE_GENERATION).and_then(|text| text.parse().ok()).unwrap_or(0)
}

fn set_template_generation(set: &mut Object, generation: u32) {
    set.meta_mut()
        .annotations
        .update(|all| drop(all.insert(TEMPLATE_GENERATION.into(), generation.to_string().into())));
}

/// Restores the parts of `shown` that a write of this part cannot change, and those that a client
/// may leave out.
pub(super) fn prepare_update(resource: &Resource, written: Part, document: &mut Value, shown: &Value) {
    if written == Part::Status {
        let (status, mut metadata) = (take(document, "status"), take(document, "metadata"));
        let fixed: &[&str] = match resource.kind.name() {
            _ if resource.custom.is_some() => &["labels", "annotations", "finalizers", "ownerReferences"],
            "Pod" => &["ownerReferences"],
            "Deployment" => &["labels"],
            _ => &[],
        };
        fixed.iter().for_each(|field| put(&mut metadata, field, shown["metadata"][field].clone()));
        *document = shown.clone();
        put(document, "status", status);
        return put(document, "metadata", metadata);
    }
    if has_status(resource) {
        put(document, "status", shown["status"].clone());
    }
    if resource.kind == Kind::Service {
        service(document, &shown["spec"]);
    } else if resource.kind == Kind::Pod {
        pod(part(document, "spec"), &shown["spec"]);
    } else if resource.kind == Kind::DaemonSet
        && let Some(generation) = shown["metadata"]["annotations"].get(TEMPLATE_GENERATION)
    {
        put(part(part(document, "metadata"), "annotations"), TEMPLATE_GENERATION, generation.clone());
    }
}

/// The admission plugins Priority and DefaultTolerationSeconds also complete an update.
fn pod(spec: &mut Value, old: &Value) {
    for field in ["priority", "preemptionPolicy"] {
        fill(spec, field, old[field].clone());
    }
    let mut tolerations = spec.list("tolerations").to_vec();
    for taint in [taints::NOT_READY, taints::UNREACHABLE] {
        let covers = |toleration: &&Value| {
            [taint, ""].contains(&toleration.text("key")) && matches!(toleration.text("effect"), "NoExecute" | "")
        };
        if !tolerations.iter().any(|toleration| covers(&toleration)) {
            tolerations.extend(old.list("tolerations").iter().filter(covers).find(|it| it["key"] == taint).cloned());
        }
    }
    if !tolerations.is_empty() {
        put(spec, "tolerations", tolerations.into());
    }
}

pub(super) fn has_node_ports(spec: &Value) -> bool {
    matches!(spec.text("type"), "NodePort" | "LoadBalancer")
}

pub(super) fn has_health_check(spec: &Value) -> bool {
    spec["type"] == "LoadBalancer" && spec["externalTrafficPolicy"] == "Local"
}

/// Keeps the allocated values that the client has left out, and drops the unchanged ones that the
/// new type doesn't have (`patchAllocatedValues`, `dropTypeDependentFields`).
fn service(document: &mut Value, old: &Value) {
    let spec = part(document, "spec");
    if spec["clusterIP"] != old["clusterIP"] && (spec["clusterIPs"] == old["clusterIPs"] || !spec.has("clusterIPs")) {
        put(spec, "clusterIPs", spec.get("clusterIP").map(|ip| vec![ip.clone()]).into());
    }
    let has_address = |spec: &Value| spec["type"] != "ExternalName";
    let is_balanced = |spec: &Value| spec["type"] == "LoadBalancer";
    type Test<'a> = &'a dyn Fn(&Value) -> bool;
    let fields: [(&str, Test<'_>, bool); 8] = [
        ("clusterIP", &has_address, true),
        ("clusterIPs", &has_address, true),
        ("ipFamilies", &has_address, true),
        ("ipFamilyPolicy", &has_address, true),
        ("healthCheckNodePort", &has_health_check, true),
        ("allocateLoadBalancerNodePorts", &is_balanced, false),
        ("loadBalancerClass", &is_balanced, false),
        ("externalTrafficPolicy", &is_reachable_from_outside, false),
    ];
    for (field, is_needed, is_allocated) in fields {
        match (is_needed(old), is_needed(spec)) {
            (true, true) if is_allocated => fill(spec, field, old[field].clone()),
            (true, false) if spec[field] == old[field] => drop(take(spec, field)),
            _ => {}
        }
    }
    let (had_ports, has_ports, is_balanced) = (has_node_ports(old), has_node_ports(spec), is_balanced(spec));
    let numbers = |spec: &Value| -> Vec<i64> { spec.list("ports").iter().map(|port| port.int("nodePort")).collect() };
    let (before, after) = (numbers(old), numbers(spec));
    let is_dropped = had_ports && !has_ports && after.iter().all(|port| *port == 0 || before.contains(port));
    let is_kept = had_ports && has_ports && spec["allocateLoadBalancerNodePorts"] != false;
    each_mut(spec, "ports[]", &mut |port| {
        let same = old.list("ports").iter().find(|other| other["name"] == port["name"]);
        if is_dropped {
            take(port, "nodePort");
        } else if let Some(same) = same.filter(|same| is_kept && !after.contains(&same.int("nodePort"))) {
            fill(port, "nodePort", same["nodePort"].clone());
        }
    });
    if !is_balanced {
        take(part(part(document, "status"), "loadBalancer"), "ingress");
    }
}

/// Completes the new version of an object. `shown` and `document` are the old and new documents.
pub(super) fn finish_update(resource: &Resource, old: &Object, new: &mut Object, shown: &Value, document: &Value) {
    if counts_generations(resource) {
        let is_counted = |field: &&String| *field != "metadata" && (*field != "status" || !has_status(resource));
        let mut fields = [shown, document].into_iter().filter_map(Value::as_object).flat_map(|fields| fields.keys());
        if fields.any(|field| is_counted(&field) && field != "apiVersion" && shown[field] != document[field]) {
            new.meta_mut().generation = old.meta().generation.max(1) + 1;
        }
    }
    if resource.kind == Kind::DaemonSet
        && template_generation(old) > 0
        && shown["spec"]["template"] != document["spec"]["template"]
    {
        let is_changed = old.workload().map(|it| it.template) != new.workload().map(|it| it.template);
        set_template_generation(new, template_generation(old).saturating_add(u32::from(is_changed)));
    }
    if let Object::Service(service) = new {
        if service.spec.kind == "ExternalName" {
            service.spec.cluster_ip = clustersim_base::Name::default();
        }
        if service.spec.kind != "LoadBalancer" {
            service.status.remove("loadBalancer");
        }
    }
}

/// A deletion. `policy` is the one that the client has named. Without one, the finalizers of an
/// earlier deletion stay, and Jobs and ReplicationControllers orphan their pods.
pub(super) fn delete(
    now: Time,
    key: &Key,
    options: &DeleteOptions,
    policy: Option<Propagation>,
    current: &Stored,
) -> Result<Outcome, ApiError> {
    let is_of_policy = |finalizer: &clustersim_base::Name| *finalizer == *FOREGROUND || *finalizer == *ORPHAN;
    let has_policy = current.object.meta().finalizers.iter().any(is_of_policy);
    let (mut options, mut before) = (options.clone(), current.clone());
    match policy {
        None if !has_policy && matches!(key.kind(), Kind::Job | Kind::ReplicationController) => {
            options.propagation = Propagation::Orphan;
        }
        Some(Propagation::Background) if has_policy => {
            Arc::make_mut(&mut before.object).meta_mut().finalizers.retain(|finalizer| !is_of_policy(finalizer));
        }
        _ => {}
    }
    Ok(match write::delete(now, key, &options, &before)? {
        Outcome::Unchanged if before.object != current.object => Outcome::Put(before.object),
        // Only a pod is marked before it is removed.
        Outcome::Delete(_) if key.kind() != Kind::Pod => Outcome::Delete(before.object),
        outcome => outcome,
    })
}
