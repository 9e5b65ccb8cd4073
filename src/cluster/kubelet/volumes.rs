//! Waits for the volumes of a pod (k/k `pkg/kubelet/volumemanager`, WaitForAttachAndMount). No
//! container of the pod starts before all of its claims are bound. If a volume's driver needs
//! attachment, the volume must also be attached to this node. ConfigMaps and Secrets only have to
//! exist, if the kubelet checks them (`references`).
//!
//! For each claim, the kubelet reads the claim, its volume, the driver and the attachment from the
//! API. If one of them is not ready, it reads it again every second. Only a missing ConfigMap or
//! Secret and a failed request are retried with back-off. Mounting takes no time. Once the pod has
//! a sandbox, its volumes are not checked again.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::namespace::ROOT_CA;
use clustersim_objects::{CsiDriver, Key, Kind, Object, Pod, Stored, VolumeAttachment};
use clustersim_protocol::wire::api::Verb;
use clustersim_protocol::wire::container::RuntimeError;
use clustersim_protocol::wire::hindrance::Hindrance;
use clustersim_protocol::wire::{ApiError, ObjectEvent};

use super::pod_worker::PodWorker;
use super::{Config, Env, Token};

/// Back-off between reads: starts at 500 ms and doubles up to 2 min 2 s (`exponentialbackoff`).
const BACKOFF: Duration = Duration::from_millis(500);
const BACKOFF_MAX: Duration = Duration::from_secs(122);
/// The time between two looks at a claim or attachment that is not ready. Upstream looks at its
/// cached Node every 100 ms, without back-off (`operation_generator.go`,
/// GenerateVerifyControllerAttachedVolumeFunc). A look is a request here, so it is less frequent.
const POLL_PERIOD: Duration = Duration::from_secs(1);
/// A sync waits for the volumes for this time, reports that it failed, and starts again
/// (`volume_manager.go`, podAttachAndMountTimeout).
const SYNC_TIMEOUT: Duration = Duration::from_secs(123);

/// The claims of a pod whose volumes are not yet known to be available.
#[derive(Clone, Debug)]
pub(super) struct PendingVolumes {
    /// The first claim is the one being checked.
    claims: Vec<Key>,
    /// The object that is read next for the first claim.
    step: Step,
    /// A request is in progress.
    asking: bool,
    backoff: Duration,
    retry_at: Time,
    /// When the next failure is reported. `NEVER` before the first request.
    report_at: Time,
}

/// The steps for one claim, in order.
#[derive(Clone, Debug)]
enum Step {
    Claim,
    Volume(Name),
    /// Contains the driver's name, and the name of the attachment that is read next if the driver
    /// attaches volumes.
    Driver(Name, Name),
    Attachment(Name),
}

impl PendingVolumes {
    /// The claims of a pod. `None` if it uses none.
    pub fn for_pod(pod: &Pod) -> Option<PendingVolumes> {
        PendingVolumes::new(pod.claims().map(|used| pod.claim_key(&used.name)).collect())
    }

    fn new(claims: Vec<Key>) -> Option<PendingVolumes> {
        (!claims.is_empty()).then_some(PendingVolumes {
            claims,
            step: Step::Claim,
            asking: false,
            backoff: BACKOFF,
            retry_at: Time::NEVER,
            report_at: Time::NEVER,
        })
    }

    pub fn deadline(&self) -> Time {
        self.retry_at
    }

    pub fn is_asking(&self) -> bool {
        self.asking
    }

    pub fn wake(&mut self, now: Time) {
        if self.retry_at <= now {
            self.retry_at = Time::NEVER;
        }
    }

    /// The object to read next.
    fn next_key(&self) -> Key {
        match &self.step {
            Step::Claim => self.claims[0].clone(),
            Step::Volume(volume) => Key::new(Kind::PersistentVolume, "", volume),
            Step::Driver(driver, _) => Key::new(Kind::CsiDriver, "", driver),
            Step::Attachment(name) => Key::new(Kind::VolumeAttachment, "", name),
        }
    }

    /// Handles the object that was read. `object` is `None` if it does not exist. Returns false if
    /// the object is not ready and must be read again.
    fn accept(&mut self, object: Option<&Object>, node: &Name) -> bool {
        let next = match (&self.step, object) {
            // A ConfigMap or Secret only has to exist.
            (Step::Claim, Some(Object::Data(_))) => None,
            (Step::Claim, Some(Object::PersistentVolumeClaim(claim)))
                if claim.is_fully_bound() && !claim.meta.is_deleting() =>
            {
                Some(Step::Volume(claim.spec.volume_name.clone()))
            }
            (Step::Volume(_), Some(Object::PersistentVolume(volume))) => {
                volume.spec.csi.as_ref().map(|csi| Step::Driver(csi.driver.clone(), VolumeAttachment::name(csi, node)))
            }
            (Step::Driver(_, attachment), object) => {
                let attaches = object.and_then(Object::as_csi_driver).is_none_or(CsiDriver::attaches);
                attaches.then(|| Step::Attachment(attachment.clone()))
            }
            (Step::Attachment(_), Some(Object::VolumeAttachment(attachment)))
                if attachment.status.attached && !attachment.meta.is_deleting() =>
            {
                None
            }
            _ => return false,
        };
        // After the last step, the volume is available.
        self.step = next.unwrap_or_else(|| {
            self.claims.remove(0);
            Step::Claim
        });
        true
    }
}

impl PodWorker {
    /// Adds the ConfigMaps and Secrets of the pod's volumes to what it waits for.
    pub(super) fn wait_for_references(&mut self, config: &Config) {
        let pod = self.pod();
        let claims = pod.claims().map(|used| pod.claim_key(&used.name));
        // Admission gives each pod the cluster's certificate, also if its publisher does not run.
        let is_needed = |key: &Key| {
            config.reads(key)
                && config.for_clients.as_ref().is_none_or(|assumed| !assumed.contains(key) && key.name() != ROOT_CA)
        };
        let all = claims.chain(self.references("volumes[").into_iter().filter(is_needed)).collect();
        self.pending_volumes = PendingVolumes::new(all).map(Box::new);
    }

    /// Requests the next object that the pod's volumes depend on.
    pub(super) fn request_next_volume_object(&mut self, env: &mut Env) {
        let uid = self.uid().clone();
        let Some(pending_volumes) = &mut self.pending_volumes else { return };
        if !pending_volumes.asking && pending_volumes.retry_at == Time::NEVER {
            pending_volumes.asking = true;
            if pending_volumes.report_at == Time::NEVER {
                pending_volumes.report_at = env.now + SYNC_TIMEOUT;
            }
            let verb = Verb::Get { key: pending_volumes.next_key(), fresh: true };
            env.send(0, verb, Token::Volume(uid));
        }
    }

    /// Handles the answer to that request.
    pub(super) fn volume_answered(&mut self, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        let lacks_item = result.iter().flatten().any(|found| self.report_missing_item(&found.object, env));
        let Some(pending_volumes) = &mut self.pending_volumes else { return };
        pending_volumes.asking = false;
        let missing =
            result.as_ref().is_err_and(|error| error.reason == clustersim_protocol::wire::api::Reason::NotFound);
        let stored = result.ok().flatten();
        let object = stored.as_ref().map(|stored| stored.object.clone());
        // A driver without a CSIDriver object attaches volumes, so a missing object is an answer,
        // too.
        let answered = object.is_some() || missing;
        if answered && !lacks_item && pending_volumes.accept(object.as_deref(), &env.shape.name) {
            pending_volumes.backoff = BACKOFF;
            // If the object changed after the pod was bound, that change is why the pod can start
            // now.
            if let Some(stored) = stored.filter(|stored| stored.revision > self.stored.revision) {
                self.cause = stored.because();
            }
            if pending_volumes.claims.is_empty() {
                self.pending_volumes = None;
            }
        } else {
            let key = pending_volumes.next_key();
            let is_data = key.kind() != Kind::PersistentVolumeClaim && matches!(pending_volumes.step, Step::Claim);
            let longest = if answered && !is_data { POLL_PERIOD } else { BACKOFF_MAX };
            pending_volumes.retry_at = env.now + pending_volumes.backoff.min(longest);
            pending_volumes.backoff = (pending_volumes.backoff * 2).min(longest);
            if missing && is_data {
                self.report_missing(&key, env);
            } else if pending_volumes.report_at <= env.now && !lacks_item {
                pending_volumes.report_at = env.now + SYNC_TIMEOUT;
                self.report_unmounted(env);
            }
        }
    }

    /// Waits as long again as the pod has waited so far, which doubles the back-off.
    pub(super) fn mount_failed(&mut self, env: &mut Env) {
        self.record_hindrance_once(None, Hindrance::Mount { hangs: false }, env);
        env.event(ObjectEvent::warning(&self.stored, "FailedMount", RuntimeError::MountFailed.words()));
        self.retry_at = env.now + env.now.since(self.started_at).clamp(BACKOFF, BACKOFF_MAX);
    }

    /// Looks again soon, and reports each sync that times out.
    pub(super) fn mount_hangs(&mut self, env: &mut Env) {
        self.record_hindrance_once(None, Hindrance::Mount { hangs: true }, env);
        let waited = env.now.since(self.started_at).as_secs();
        if waited > 0 && waited.is_multiple_of(SYNC_TIMEOUT.as_secs()) {
            let message = format!("{TIMEOUT}: {}", RuntimeError::MountHangs.words());
            env.event(ObjectEvent::warning(&self.stored, "FailedMount", message));
        }
        self.retry_at = env.now + POLL_PERIOD;
    }

    /// Reports that a ConfigMap or Secret lacks a key that a volume needs. Returns whether it does.
    fn report_missing_item(&self, object: &Object, env: &mut Env) -> bool {
        let has_known_keys = env.config.for_clients.is_some() || env.config.doubtful_references.contains(&object.key());
        let missing = has_known_keys.then(|| self.pod().spec.missing_item(object)).flatten();
        let Some((volume, key)) = missing else { return false };
        let lack = match object.kind().name() {
            "Secret" => "references non-existent secret key",
            _ => "configmap references non-existent config key",
        };
        let message = format!("MountVolume.SetUp failed for volume \"{}\" : {lack}: {key}", volume.name);
        env.event(ObjectEvent::warning(&self.stored, "FailedMount", message));
        true
    }

    /// Reports that the ConfigMap or Secret of a volume does not exist.
    fn report_missing(&self, key: &Key, env: &mut Env) {
        let mut volumes = self.pod().spec.volumes.iter().enumerate();
        let found = volumes.find(|(number, _)| self.references(&format!("volumes[{number}]")).contains(key));
        let Some((_, volume)) = found else { return };
        let (volume, kind, name) = (&volume.name, key.kind().name().to_lowercase(), key.name());
        let message = format!("MountVolume.SetUp failed for volume \"{volume}\" : {kind} \"{name}\" not found");
        env.event(ObjectEvent::warning(&self.stored, "FailedMount", message));
    }

    /// Reports the volumes that the pod is still waiting for.
    fn report_unmounted(&self, env: &mut Env) {
        let pod = self.pod();
        let claims = self.pending_volumes.iter().flat_map(|pending| &pending.claims);
        let names = claims.filter_map(|claim| pod.claims().find(|used| pod.claim_key(&used.name) == *claim));
        let names: Vec<&str> = names.map(|used| used.volume.as_str()).collect();
        let message = format!(
            "{TIMEOUT}: unmounted volumes=[{}], unattached volumes=[], failed to process \
             volumes=[]: context deadline exceeded",
            names.join(" ")
        );
        env.event(ObjectEvent::warning(&self.stored, "FailedMount", message));
    }
}

const TIMEOUT: &str = "Unable to attach or mount volumes";

/// Whether the message of an event only says that the kubelet has waited for volumes in vain.
pub fn is_volume_timeout(message: &str) -> bool {
    message.starts_with(TIMEOUT)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn object(kind: &str, mut value: serde_json::Value) -> Object {
        value["kind"] = kind.into();
        Object::from_json(value).expect("a valid object")
    }

    #[test]
    fn a_volume_is_available_when_its_claim_is_bound_and_it_is_attached_to_the_node() {
        let Object::Pod(pod) = object(
            "Pod",
            json!({"metadata": {"name": "web", "namespace": "default"}, "spec": {"containers": [],
                "volumes": [{"name": "tmp", "emptyDir": {}}, {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]}}),
        ) else {
            unreachable!("a pod")
        };
        let node = Name::new("node-1");
        let mut pending_volumes = PendingVolumes::for_pod(&pod).expect("the pod uses a claim");
        assert_eq!(pending_volumes.next_key().name(), "data");
        let claim = |bound: bool| {
            let annotations = if bound { json!({"pv.kubernetes.io/bind-completed": "yes"}) } else { json!({}) };
            object(
                "PersistentVolumeClaim",
                json!({"metadata": {"name": "data", "annotations": annotations}, "spec": {"volumeName": "pv"}}),
            )
        };
        assert!(!pending_volumes.accept(None, &node) && !pending_volumes.accept(Some(&claim(false)), &node));
        assert!(pending_volumes.accept(Some(&claim(true)), &node));
        let volume = object(
            "PersistentVolume",
            json!({"metadata": {"name": "pv"}, "spec": {"csi": {"driver": "d", "volumeHandle": "h"}}}),
        );
        assert!(pending_volumes.accept(Some(&volume), &node));
        assert_eq!(pending_volumes.next_key().to_string(), "CSIDriver d");
        assert!(pending_volumes.accept(None, &node), "a driver without a CSIDriver object attaches volumes");
        let attachment = |attached: bool| {
            object("VolumeAttachment", json!({"metadata": {"name": "x"}, "status": {"attached": attached}}))
        };
        assert!(!pending_volumes.accept(Some(&attachment(false)), &node));
        assert!(pending_volumes.accept(Some(&attachment(true)), &node));
        assert!(pending_volumes.claims.is_empty());
    }
}
