//! The events that the volume controllers report (k/k `pkg/controller/volume/persistentvolume`,
//! `pkg/controller/volume/attachdetach`).

use clustersim_objects::{Key, Kind, PersistentVolumeClaim, Stored};
use clustersim_protocol::client::Cache;
use clustersim_protocol::wire::ObjectEvent;

use super::binder::{class_of, is_delayed};

/// Why a claim without a volume has to wait (`syncUnboundClaim`). `None` if the controller reports
/// nothing.
pub(super) fn waiting(stored: &Stored, claim: &PersistentVolumeClaim, cache: &Cache) -> Option<ObjectEvent> {
    if !claim.spec.volume_name.is_empty() || claim.meta.is_deleting() {
        return None;
    }
    let class = class_of(claim, cache);
    if is_delayed(claim, class) {
        let pods = waiting_pods(claim, cache);
        let (reason, message) = match pods.as_slice() {
            [] => ("WaitForFirstConsumer", "waiting for first consumer to be created before binding".to_owned()),
            [pod] => ("WaitForPodScheduled", format!("waiting for pod {pod} to be scheduled")),
            pods => ("WaitForPodScheduled", format!("waiting for pods {} to be scheduled", pods.join(","))),
        };
        return Some(ObjectEvent::normal(stored, reason, message));
    }
    let name = claim.class();
    match class {
        None if name.is_empty() => {
            let message = "no persistent volumes available for this claim and no storage class is set";
            Some(ObjectEvent::normal(stored, "FailedBinding", message))
        }
        None => {
            let message = format!("storageclass.storage.k8s.io \"{name}\" not found");
            Some(ObjectEvent::warning(stored, "ProvisioningFailed", message))
        }
        Some(class) => class.provisions().then(|| {
            let message = format!(
                "Waiting for a volume to be created either by the external provisioner '{}' or manually by the system \
                 administrator. If volume creation is delayed, please verify that the provisioner is running and \
                 correctly registered.",
                class.provisioner
            );
            ObjectEvent::normal(stored, "ExternalProvisioning", message)
        }),
    }
}

/// The names of the pods that use the claim and have no node yet (`findNonScheduledPodsByPVC`).
fn waiting_pods(claim: &PersistentVolumeClaim, cache: &Cache) -> Vec<String> {
    let key = Key::new(Kind::PersistentVolumeClaim, &claim.meta.namespace, &claim.meta.name);
    cache.pods_using(&key).filter(|pod| pod.node.is_none()).map(|pod| pod.meta.name.to_string()).collect()
}

/// The driver has attached a volume for this pod.
pub(super) fn attached(pod: &Stored, volume: &str) -> ObjectEvent {
    let message = format!("AttachVolume.Attach succeeded for volume \"{volume}\" ");
    ObjectEvent::normal(pod, "SuccessfulAttachVolume", message)
}

/// The volume can't be attached for this pod, because it is attached to another node
/// (`reportMultiAttachError`). `users`: the pods there that use it.
pub(super) fn attached_elsewhere(pod: &Stored, volume: &str, users: &[String]) -> ObjectEvent {
    let why = match users {
        [] => "Volume is already exclusively attached to one node and can't be attached to another".to_owned(),
        users => format!("Volume is already used by pod(s) {}", users.join(", ")),
    };
    ObjectEvent::warning(pod, "FailedAttachVolume", format!("Multi-Attach error for volume \"{volume}\" {why}"))
}

/// The StorageClass whose absence the message of an event about a claim reports.
pub fn missing_class(message: &str) -> Option<&str> {
    message.strip_prefix("storageclass.storage.k8s.io \"")?.strip_suffix("\" not found")
}
