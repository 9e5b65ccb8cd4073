//! Adds what objects need and the dump lacks: namespaces, priority classes, claims, volumes,
//! addresses of Services, and today's labels of zones.
//!
//! A replaced `clusterIP` counts as equal to any address in a manifest. A `nodePort` outside the
//! range 30000 to 32767 is left out.

use std::net::Ipv4Addr;

use clustersim_base::{Name, SortedMap, SortedSet};
use clustersim_objects::imported::INVENTED_ADDRESS;
use clustersim_objects::node::labels;
use clustersim_objects::volume::annotations::BIND_COMPLETED;
use clustersim_objects::{Key, Kind, Object, Phase, PriorityClass};
use serde_json::{Value, json};

use super::state::ImportState;

pub fn complete(state: &mut ImportState) {
    autoscalers(state);
    namespaces(state);
    priority_classes(state);
    claims(state);
    volumes(state);
    service_addresses(state);
    zones(state);
}

/// The table of `kubectl get hpa` has no namespace without `-A`: it is that of the target.
fn autoscalers(state: &mut ImportState) {
    for key in state.keys(Kind::HorizontalPodAutoscaler) {
        let Object::HorizontalPodAutoscaler(scaler) = state.get_mut(&key) else { continue };
        let target = &mut scaler.spec.scale_target_ref;
        let Some(kind) = super::kinds::built_in(&target.api_version, &target.kind) else { continue };
        target.api_version = kind.api_version().into();
        let (name, is_from_table) =
            (target.name.clone(), scaler.status == Default::default() && key.namespace() == "default");
        if is_from_table
            && !state.objects.contains_key(&Key::new(kind, "default", &name))
            && let Some(target) = state.keys(kind).iter().find(|target| target.name() == &*name)
            && let Some(mut scaler) = state.objects.remove(&key)
        {
            scaler.meta_mut().namespace = target.namespace().into();
            state.insert(scaler);
        }
    }
}

fn namespaces(state: &mut ImportState) {
    let used: SortedSet<Name> = state.objects.values().map(|object| object.meta().namespace.clone()).collect();
    for name in used.iter().filter(|name| !name.is_empty()) {
        if !state.objects.contains_key(&Key::new(Kind::Namespace, "", name)) {
            let meta = json!({ "name": name, "labels": { "kubernetes.io/metadata.name": name } });
            state.derive(
                Kind::Namespace,
                json!({ "metadata": meta, "spec": { "finalizers": ["kubernetes"] }, "status": { "phase": "Active" } }),
            );
        }
    }
}

/// Each pod has the value of its class.
fn priority_classes(state: &mut ImportState) {
    let mut classes = SortedMap::new();
    for spec in state.objects.values().filter_map(Object::pod_spec) {
        let known = classes.entry(spec.priority_class_name.clone()).or_insert(None);
        *known = known.or(spec.priority.map(|value| (value, spec.preemption_policy)));
    }
    for (name, known) in classes {
        let is_built_in = name.is_empty() || PriorityClass::SYSTEM.iter().any(|(built_in, _)| name == *built_in);
        if !is_built_in && !state.objects.contains_key(&Key::new(Kind::PriorityClass, "", &name)) {
            let (value, policy) = known.unwrap_or_default();
            let manifest = json!({ "metadata": { "name": name }, "value": value, "preemptionPolicy": policy });
            if known.is_some() {
                state.derive(Kind::PriorityClass, manifest);
            } else if state.knowledge.unknown_kinds(false).any(|kind| kind == Kind::PriorityClass.name()) {
                state.assume(Kind::PriorityClass, manifest);
            }
        }
    }
}

/// The spec of a claim of which only the name is known.
pub fn unknown_claim() -> Value {
    json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } })
}

/// The claims of a pod that has a node are bound.
fn claims(state: &mut ImportState) {
    let placed = state.pods().filter(|pod| pod.node.is_some() && pod.status.phase != Phase::Failed);
    let used: SortedSet<Key> = placed
        .flat_map(|pod| pod.claims().filter(|claim| !claim.name.is_empty()).map(|claim| pod.claim_key(&claim.name)))
        .collect();
    for key in used {
        if !state.objects.contains_key(&key) {
            let mut spec = unknown_claim();
            spec["volumeName"] = format!("{}.{}", key.name(), key.namespace()).into();
            let meta = json!({ "name": key.name(), "namespace": key.namespace() });
            state.assume(key.kind(), json!({ "metadata": meta, "spec": spec, "status": { "phase": "Bound" } }));
        }
    }
}

/// Both sides of a bound pair exist and refer to each other.
fn volumes(state: &mut ImportState) {
    for key in state.keys(Kind::PersistentVolumeClaim) {
        let Object::PersistentVolumeClaim(claim) = state.get_mut(&key) else { continue };
        if json!(claim.status.phase) != "Bound" || claim.spec.volume_name.is_empty() {
            continue;
        }
        claim.meta.annotations.update(|all| drop(all.insert(BIND_COMPLETED.into(), "yes".into())));
        let claim = claim.clone();
        let volume = Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name);
        if let Some(Object::PersistentVolume(volume)) = state.objects.get_mut(&volume) {
            volume.spec.claim_ref.iter_mut().for_each(|reference| reference.uid = claim.meta.uid.clone());
            continue;
        }
        let spec = json!({
            "accessModes": claim.spec.access_modes,
            "capacity": { "storage": claim.request() },
            "claimRef": { "namespace": key.namespace(), "name": key.name(), "uid": claim.meta.uid },
            "hostPath": { "path": "/unknown" },
            "storageClassName": claim.class(),
            "volumeMode": claim.spec.volume_mode,
        });
        state.assume(
            volume.kind(),
            json!({ "metadata": { "name": volume.name() }, "spec": spec, "status": { "phase": "Bound" } }),
        );
    }
}

/// Replaces cluster IPs that are redacted, repeated or not IPv4.
fn service_addresses(state: &mut ImportState) {
    // From 198.18.0.0/15, which is reserved for tests (RFC 2544).
    let (mut next, mut used) = (u32::from(Ipv4Addr::new(198, 18, 0, 0)), SortedSet::new());
    for object in state.objects.values_mut() {
        let Object::Service(service) = object else { continue };
        let spec = &mut service.spec;
        while spec.cluster_ip != "None"
            && spec.kind != "ExternalName"
            && !spec.cluster_ip.parse::<Ipv4Addr>().is_ok_and(|ip| used.insert(ip))
        {
            next += 1;
            spec.cluster_ip = Ipv4Addr::from(next).to_string().into();
            spec.rest.insert("clusterIPs", json!([spec.cluster_ip]));
            service.meta.annotations.update(|all| drop(all.insert(INVENTED_ADDRESS.into(), "true".into())));
        }
    }
}

/// Before Kubernetes 1.17, nodes had only the old labels.
fn zones(state: &mut ImportState) {
    for key in state.keys(Kind::Node) {
        for (old, new) in [(labels::OLD_ZONE, labels::ZONE), (labels::OLD_REGION, labels::REGION)] {
            let meta = state.objects[&key].meta();
            if let Some(value) = meta.label(new).or(meta.label(old)).cloned() {
                state.set_label(&key, new, &value);
            }
        }
    }
}
