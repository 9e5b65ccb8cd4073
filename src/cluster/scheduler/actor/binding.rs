//! Binds the volumes of a pod before the pod itself (upstream `plugins/volumebinding`, PreBind:
//! BindPodVolumes).
//!
//! The scheduler writes one object after the other: first the volumes with their claims, then the
//! claims with the selected node for which a volume must be created. The volume controllers and
//! provisioners do the rest. The scheduler checks every second whether all claims are bound.
//!
//! Since 1.35, it first sets the pod's `nominatedNodeName`, so that node autoscalers and the next
//! leader know where the pod will run.
//!
//! After an error, or after `bindTimeoutSeconds` of VolumeBindingArgs, the pod goes back to the
//! queue. Objects that were already written are not rolled back.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, ReleaseRule, Revision, Time};
use clustersim_objects::{Key, Object, PersistentVolume, Stored, Uid};
use clustersim_protocol::client::Reply;
use clustersim_protocol::wire::api::{Part, Patch, Verb};
use clustersim_protocol::wire::{ApiError, Outbox};

use super::{CLIENT, QueuedPod, Scheduler, Token};
use crate::volumes::PodVolumes;

/// How often the scheduler checks whether all claims are bound.
const POLL: Duration = Duration::from_secs(1);

/// The volume binding of an assumed pod.
#[derive(Clone, Debug)]
pub struct VolumesBinding {
    /// The pod's UID.
    uid: Uid,
    /// The node that was chosen for the pod.
    node: Name,
    /// The volumes and claims that were reserved for the pod.
    volumes: PodVolumes,
    /// The objects that must still be written, with the revision on which the decision was based.
    /// If another client changes an object first, the write fails with a conflict.
    to_write: VecDeque<(Arc<Object>, Option<Revision>)>,
    /// The objects that were written, with their new revisions.
    written: Vec<(Key, Revision)>,
    /// When the claims are checked next. `NEVER` while objects are being written.
    poll_at: Time,
    /// When the binding fails with a timeout.
    give_up_at: Time,
    /// The timeout. It starts when all objects are written.
    timeout: Duration,
    cause: Cause,
}

impl Scheduler {
    /// Starts the volume binding and sends the first write.
    pub(super) fn bind_volumes(
        &mut self,
        now: Time,
        pod: &QueuedPod,
        (node, volumes): (Name, PodVolumes),
        timeout: Duration,
        out: &mut Outbox,
    ) {
        let revision = |key: &Key| self.session.cache().get(key).map(|stored| stored.revision);
        let to_write = volumes.objects().map(|object| (object.clone(), revision(&object.key()))).collect();
        let (uid, cause) = (pod.info.pod().meta.uid.clone(), pod.cause);
        let (poll_at, give_up_at) = (Time::NEVER, Time::NEVER);
        let nominates = self.config.version.has(ReleaseRule::NominationBeforeBinding)
            && pod.info.pod().status.nominated_node_name != node;
        if nominates {
            let patch = Patch::Merge(serde_json::json!({"status": {"nominatedNodeName": node}}));
            let verb = Verb::Patch { key: pod.info.key.clone(), patch, part: Part::Status };
            self.session.send(now, CLIENT, verb, Token::Nominate(pod.info.key.clone(), uid.clone()), out);
        }
        let binding =
            VolumesBinding { uid, node, volumes, to_write, written: Vec::new(), poll_at, give_up_at, timeout, cause };
        self.volumes.insert(pod.info.key.clone(), binding);
        if !nominates {
            self.write_volumes(now, &pod.info.key, out);
        }
    }

    /// Sends the first write of a volume or claim. As upstream, a failed nomination does not stop
    /// the binding.
    pub(super) fn nomination_answered(&mut self, now: Time, pod: &Key, uid: &Uid, out: &mut Outbox) {
        if let Some(binding) = self.volumes.get(pod).filter(|binding| binding.uid == *uid) {
            out.because(binding.cause);
            self.write_volumes(now, pod, out);
        }
    }

    fn write_volumes(&mut self, now: Time, pod: &Key, out: &mut Outbox) {
        let Some(binding) = self.volumes.get_mut(pod) else { return };
        match binding.to_write.pop_front() {
            Some((object, revision)) => {
                let verb = Verb::Update { object, part: Part::Main, revision };
                self.session.send(now, CLIENT, verb, Token::Volumes(pod.clone(), binding.uid.clone()), out);
            }
            None => (binding.poll_at, binding.give_up_at) = (now + POLL, now + binding.timeout),
        }
    }

    pub(super) fn volumes_answered(
        &mut self,
        now: Time,
        (pod, uid): (&Key, &Uid),
        result: Result<Reply, ApiError>,
        cause: Cause,
        out: &mut Outbox,
    ) {
        let Some(binding) = self.volumes.get_mut(pod).filter(|binding| binding.uid == *uid) else { return };
        match result {
            Ok(reply) => {
                if let Reply::Object(stored) = reply {
                    binding.written.push((stored.key.clone(), stored.revision));
                }
                out.because(binding.cause);
                self.write_volumes(now, pod, out);
            }
            Err(error) => self.binding_failed(now, pod, &in_pre_bind(&error.to_string()), cause, out),
        }
    }

    pub(super) fn volumes_deadline(&self) -> Time {
        self.volumes.values().map(|binding| binding.poll_at).min().unwrap_or(Time::NEVER)
    }

    /// Checks the pods whose `poll_at` has come.
    pub(super) fn check_volumes(&mut self, now: Time, out: &mut Outbox) {
        let due: Vec<Key> =
            self.volumes.iter().filter(|(_, binding)| binding.poll_at <= now).map(|(pod, _)| pod.clone()).collect();
        for pod in due {
            let binding = &self.volumes[&pod];
            let cause = binding.cause;
            out.because(cause);
            match self.are_bound(binding) {
                Ok(Some(because)) => {
                    let binding = self.volumes.remove(&pod).expect("the binding was found above");
                    out.because(because);
                    self.bind(now, pod, binding.uid, binding.node, out);
                }
                Ok(None) if now >= binding.give_up_at => {
                    self.binding_failed(
                        now,
                        &pod,
                        &in_pre_bind("binding volumes: context deadline exceeded"),
                        cause,
                        out,
                    );
                }
                Ok(None) => self.volumes.get_mut(&pod).expect("the binding was found above").poll_at = now + POLL,
                Err(why) => {
                    self.binding_failed(now, &pod, &in_pre_bind(&format!("binding volumes: {why}")), cause, out)
                }
            }
        }
    }

    /// Whether all claims are bound according to the API server (`checkBindings`). If so, returns
    /// the fact that caused the last binding. Returns an error if the binding can't succeed any
    /// more.
    fn are_bound(&self, binding: &VolumesBinding) -> Result<Option<Cause>, String> {
        let cache = self.session.cache();
        let node = cache
            .node(&binding.node)
            .ok_or_else(|| format!("failed to get node \"{0}\": node \"{0}\" not found", binding.node))?;
        let is_behind = |stored: &Stored| {
            binding.written.iter().any(|(key, revision)| *key == stored.key && stored.revision < *revision)
        };
        let unreachable = |volume: &PersistentVolume| {
            (!volume.is_reachable_from(&node.meta.labels)).then(|| {
                format!(
                    "pv \"{}\" node affinity doesn't match node \"{}\": no matching NodeSelectorTerms",
                    volume.meta.name, binding.node
                )
            })
        };
        let mut because = binding.cause;
        for (volume, claim) in &binding.volumes.bindings {
            let key = volume.key();
            let missing =
                |key: &Key| format!("failed to check binding: could not find v1.{} \"{}\"", key.kind(), key.name());
            let stored = cache.get(&key).ok_or_else(|| missing(&key))?;
            let claim = cache.get(claim).ok_or_else(|| missing(claim))?;
            if is_behind(stored) {
                return Ok(None);
            }
            let volume = stored.object.as_persistent_volume().expect("the object under the key has the key's kind");
            if let Some(why) = unreachable(volume) {
                return Err(why);
            }
            if volume.spec.claim_ref.as_ref().is_none_or(|reference| reference.uid.is_empty()) {
                return Err(format!("ClaimRef got reset for pv \"{}\"", volume.meta.name));
            }
            if !claim.object.as_persistent_volume_claim().is_some_and(|claim| claim.is_fully_bound()) {
                return Ok(None);
            }
            because = claim.because();
        }
        for claim in &binding.volumes.provisions {
            let key = claim.key();
            let missing = || {
                format!("failed to check provisioning pvc: could not find v1.PersistentVolumeClaim \"{}\"", key.name())
            };
            let stored = cache.get(&key).ok_or_else(missing)?;
            if is_behind(stored) {
                return Ok(None);
            }
            let claim =
                stored.object.as_persistent_volume_claim().expect("the object under the key has the key's kind");
            match claim.selected_node() {
                None => return Err(format!("selectedNode annotation reset for PVC \"{}\"", claim.meta.name)),
                Some(node) if *node != binding.node => {
                    return Err(format!("provisioning failed for PVC \"{}\"", claim.meta.name));
                }
                Some(_) => {}
            }
            if !claim.spec.volume_name.is_empty() {
                // The informer has not received the volume yet.
                let Some(volume) =
                    cache.get(&Key::new(clustersim_objects::Kind::PersistentVolume, "", &claim.spec.volume_name))
                else {
                    return Ok(None);
                };
                if let Some(why) = volume.object.as_persistent_volume().and_then(unreachable) {
                    return Err(why);
                }
            }
            if !claim.is_fully_bound() {
                return Ok(None);
            }
            because = stored.because();
        }
        Ok(Some(because))
    }

    /// Releases the volumes and claims that were reserved for a pod.
    pub(super) fn release_volumes(&mut self, pod: &Key) {
        if let Some(binding) = self.volumes.remove(pod) {
            self.snapshot.unreserve(&binding.volumes);
        }
    }
}

fn in_pre_bind(why: &str) -> String {
    format!("running PreBind plugin \"VolumeBinding\": {why}")
}
