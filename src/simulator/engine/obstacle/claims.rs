//! Says why a PersistentVolumeClaim has no volume, or where its volume is. The scheduler reports
//! neither.

use clustersim_base::Name;
use clustersim_base::words::{listed, some_of};
use clustersim_objects::{Key, Kind, Node, PersistentVolume, PersistentVolumeClaim, Pod, Stored};

use crate::engine::run::observer::Observer;

const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";

/// The objects that can explain a claim.
pub(super) struct Storage<'r> {
    observer: &'r Observer,
    volumes_and_quotas: Vec<&'r Stored>,
    /// The nodes that are Ready and not cordoned.
    usable_nodes: Vec<&'r Node>,
}

impl<'r> Storage<'r> {
    pub fn new(observer: &'r Observer) -> Storage<'r> {
        let is_read = |stored: &Stored| [Kind::PersistentVolume, Kind::ResourceQuota].contains(&stored.key.kind());
        let is_usable = |node: &Node| node.is_ready() && !node.spec.unschedulable;
        let nodes = observer.truth().select(|stored| stored.object.as_node().is_some_and(is_usable));
        let usable_nodes = nodes.into_iter().filter_map(|stored| stored.object.as_node()).collect();
        Storage { observer, volumes_and_quotas: observer.truth().select(is_read), usable_nodes }
    }

    /// The zones or nodes of a volume of the pod that no usable node can reach.
    pub fn place_out_of_reach(&self, pod: &Pod) -> Option<Name> {
        pod.claims().find_map(|used| {
            let claim = self.observer.get(&pod.claim_key(&used.name))?.object.as_persistent_volume_claim()?;
            let volume = self.observer.get(&Key::new(Kind::PersistentVolume, "", &claim.spec.volume_name))?;
            let volume = volume.object.as_persistent_volume()?;
            let terms = &volume.spec.node_affinity.as_ref()?.required.as_ref()?.node_selector_terms;
            if self.usable_nodes.iter().any(|node| volume.is_reachable_from(&node.meta.labels)) {
                return None;
            }
            let places = terms.iter().flat_map(|term| &term.match_expressions).flat_map(|it| &it.values);
            Some(Name::from(some_of(places.map(ToString::to_string)))).filter(|names| !names.is_empty())
        })
    }

    /// `None` if the objects say nothing about the pod's claims.
    pub fn why_unbound(&self, pod: &Pod) -> Option<String> {
        pod.claims().find_map(|used| match self.observer.get(&pod.claim_key(&used.name)) {
            Some(stored) => self.nearest_volume(stored.object.as_persistent_volume_claim()?),
            None => self.limiting_quota(&pod.meta.namespace),
        })
    }

    fn nearest_volume(&self, claim: &PersistentVolumeClaim) -> Option<String> {
        let class = self.observer.get(&Key::new(Kind::StorageClass, "", &claim.class()));
        let is_provisioned =
            class.and_then(|it| it.object.as_storage_class()).is_some_and(|it| it.provisioner != NO_PROVISIONER);
        let wanted = &claim.spec.volume_name;
        if claim.is_fully_bound() || (is_provisioned && wanted.is_empty()) {
            return None;
        }
        let volumes = self.volumes_and_quotas.iter().filter_map(|stored| stored.object.as_persistent_volume());
        let candidates = volumes.filter(|volume| wanted.is_empty() || volume.meta.name == *wanted);
        let (volume, misfits) = candidates
            .map(|volume| (volume, misfits(claim, volume)))
            .min_by_key(|(volume, misfits)| (misfits.len(), volume.spec.claim_ref.is_some()))?;
        let (claim, volume) = (&claim.meta.name, &volume.meta.name);
        (!misfits.is_empty()).then(|| format!("for the claim {claim}, the volume {volume} {}", listed(&misfits)))
    }

    fn limiting_quota(&self, namespace: &str) -> Option<String> {
        let quotas = self.volumes_and_quotas.iter().filter_map(|stored| stored.object.as_resource_quota());
        for quota in quotas.filter(|quota| *quota.meta.namespace == *namespace) {
            for resource in ["requests.storage", "persistentvolumeclaims"] {
                if let Some(most) = quota.status.hard.get(resource) {
                    return Some(format!(
                        "the quota {} allows {resource}={most}, and may have refused it",
                        quota.meta.name
                    ));
                }
            }
        }
        None
    }
}

/// Each way in which a volume does not suit a claim, as a predicate.
fn misfits(claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Vec<String> {
    let mut found = Vec::new();
    if let Some(other) = volume.spec.claim_ref.as_ref().filter(|_| !volume.is_for(claim)) {
        let is_namesake = other.name == claim.meta.name && other.namespace == claim.meta.namespace;
        let article = if is_namesake { "an earlier" } else { "the" };
        found.push(format!("belongs to {article} claim {}/{}", other.namespace, other.name));
    }
    if volume.capacity() < claim.request() {
        found.push(format!("has {} instead of {}", volume.capacity(), claim.request()));
    }
    if *volume.class() != claim.class() {
        found.push(format!("has the storageClassName \"{}\" instead of \"{}\"", volume.class(), claim.class()));
    }
    if let Some(mode) = claim.spec.access_modes.iter().find(|mode| !volume.spec.access_modes.contains(mode)) {
        found.push(format!("lacks the access mode {mode:?}"));
    }
    if volume.spec.volume_mode.unwrap_or_default() != claim.spec.volume_mode.unwrap_or_default() {
        found.push("has another volumeMode".to_owned());
    }
    if claim.spec.selector.as_ref().is_some_and(|selector| !selector.matches(&volume.meta.labels)) {
        found.push("lacks the labels of the selector".to_owned());
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_difference_between_a_volume_and_a_claim_is_named() {
        let wanted = json!({ "accessModes": ["ReadWriteOnce"], "storageClassName": "fast",
            "resources": { "requests": { "storage": "5Gi" } } });
        let claim = json!({ "metadata": { "name": "data", "namespace": "shop" }, "spec": wanted });
        let claim = serde_json::from_value(claim).unwrap();
        for (field, value, expected) in [
            ("capacity", json!({ "storage": "9Gi" }), ""),
            ("capacity", json!({ "storage": "1Gi" }), "has 1Gi instead of 5Gi"),
            ("storageClassName", json!("slow"), "has the storageClassName \"slow\" instead of \"fast\""),
            ("accessModes", json!(["ReadOnlyMany"]), "lacks the access mode ReadWriteOnce"),
            ("volumeMode", json!("Block"), "has another volumeMode"),
            ("claimRef", json!({ "namespace": "shop", "name": "logs" }), "belongs to the claim shop/logs"),
        ] {
            let mut spec = json!({ "accessModes": ["ReadWriteOnce"], "storageClassName": "fast", "capacity": { "storage": "5Gi" } });
            spec[field] = value;
            let volume = serde_json::from_value(json!({ "metadata": { "name": "disk" }, "spec": spec })).unwrap();
            assert_eq!(misfits(&claim, &volume).join("; "), expected);
        }
    }
}
