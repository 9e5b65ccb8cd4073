//! Static pods: pods from manifests on the node (k/k `pkg/kubelet/config/common.go`, `pod/
//! mirror_client.go`). They run even without an API server.
//!
//! The API has a *mirror pod* for each of them, which only shows its state. The kubelet creates it,
//! keeps its status up to date, and creates it again if it is deleted.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, Revision, SortedMap, Time, stable_hash};
use clustersim_objects::imported::UNHEALTHY;
use clustersim_objects::scheduling::TolerationOperator;
use clustersim_objects::{
    Key, Kind, Meta, Object, OwnerReference, Pod, PodStatus, Stored, TaintEffect, Toleration, Uid,
};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Part, Patch, Reason, Verb};
use clustersim_protocol::wire::container::{ContainerInfo, SandboxInfo};

use super::pod_manager::PodManager;
use super::{Env, Token};

/// Where the pod was read from: `file` for a static pod.
const SOURCE: &str = "kubernetes.io/config.source";
/// A hash of the manifest.
const HASH: &str = "kubernetes.io/config.hash";
/// When the kubelet first read the manifest.
const SEEN: &str = "kubernetes.io/config.seen";
/// Back-off after a failed request about a mirror pod. Upstream tries again with the pod's next
/// sync.
const RETRY: Duration = Duration::from_secs(10);

/// Whether the pod comes from a manifest on its node instead of from the API.
pub(super) fn is_static(pod: &Pod) -> bool {
    pod.meta.annotation(SOURCE).is_some_and(|source| *source != "api")
}

/// The pod that a manifest becomes on this node. Its name ends in that of the node.
pub fn static_pod(manifest: &Pod, node: &Name, now: Time) -> Pod {
    if manifest.is_mirror() {
        return behind_mirror(manifest, node, now);
    }
    let mut pod = manifest.clone();
    let hash = stable_hash(&(node, manifest));
    let hash = Name::from(format!("{:016x}{hash:016x}", stable_hash(&hash)));
    pod.meta.name = format!("{}-{node}", manifest.meta.name).into();
    pod.meta.uid = hash.clone();
    pod.meta.annotations.update(|annotations| {
        annotations.insert(HASH.into(), hash);
        annotations.insert(SEEN.into(), now.to_rfc3339().into());
        annotations.insert(SOURCE.into(), "file".into());
    });
    pod.spec.update(|spec| {
        let (operator, effect) = (Some(TolerationOperator::Exists), Some(TaintEffect::NoExecute));
        spec.tolerations.push(Toleration { operator, effect, ..Toleration::default() });
    });
    pod.node = Some(node.clone());
    pod.status.qos_class = pod.spec.qos_class().into();
    pod
}

/// The static pod that an imported mirror pod shows. A node that replaces the mirror's node starts
/// the same manifest anew.
fn behind_mirror(mirror: &Pod, node: &Name, now: Time) -> Pod {
    let mut pod = mirror.clone();
    pod.meta.owner_references.clear();
    pod.meta.annotations.update(|annotations| {
        pod.meta.uid = annotations.remove(Pod::MIRROR).unwrap_or_default();
        annotations.insert(SOURCE.into(), "file".into());
    });
    let Some(other) = mirror.node.as_ref().filter(|other| *other != node) else { return pod };
    pod.meta.name = mirror.meta.name.trim_end_matches(&format!("-{other}")).into();
    pod.meta.annotations.update(|annotations| drop(annotations.remove(UNHEALTHY)));
    static_pod(&Pod { status: PodStatus::default(), ..pod }, node, now)
}

/// The mirror pod of a static pod. Its owner is the node, so that both are deleted together.
fn mirror_pod(pod: &Pod, node: &Meta) -> Pod {
    let mut mirror = pod.clone();
    mirror.meta.uid = Uid::default();
    mirror.meta.annotations.update(|annotations| drop(annotations.insert(Pod::MIRROR.into(), pod.meta.uid.clone())));
    mirror.meta.owner_references = vec![OwnerReference::controller(Kind::Node, node)].into();
    mirror
}

/// The requests about one mirror pod.
#[derive(Clone, Debug)]
struct Mirror {
    key: Key,
    /// The pod or its mirror may have changed since they were last compared.
    changed: bool,
    is_busy: bool,
    retry_at: Time,
}

/// The static pods of a node, by their UIDs.
#[derive(Clone, Default)]
pub(super) struct StaticPods(SortedMap<Uid, Mirror>);

impl StaticPods {
    pub fn deadline(&self) -> Time {
        self.0.values().map(|mirror| mirror.retry_at).min().unwrap_or(Time::NEVER)
    }

    /// The worker of this pod has done something.
    pub fn synced(&mut self, pod: &Uid) {
        if let Some(mirror) = self.0.get_mut(pod) {
            mirror.changed = true;
        }
    }

    /// Returns whether the key is that of a mirror pod, which has changed.
    pub fn mirror_changed(&mut self, key: &Key) -> bool {
        let mirror = self.0.values_mut().find(|mirror| mirror.key == *key);
        mirror.map(|mirror| mirror.changed = true).is_some()
    }

    /// Handles the answer to a request about a mirror pod. The watch reports its effect.
    pub fn answered(&mut self, pod: &Uid, result: &Result<Option<Stored>, ApiError>, now: Time) {
        let Some(mirror) = self.0.get_mut(pod) else { return };
        mirror.is_busy = false;
        if let Err(error) = result
            && !matches!(error.reason, Reason::AlreadyExists | Reason::NotFound)
        {
            mirror.retry_at = now + RETRY;
        }
    }
}

impl PodManager {
    /// Starts the pods of the node's manifests, or takes over those that an earlier kubelet
    /// started.
    pub fn start_static_pods(&mut self, sandboxes: &[SandboxInfo], containers: &[ContainerInfo], env: &mut Env) {
        let shape = env.shape;
        for manifest in &shape.static_pods {
            let pod = static_pod(manifest, &shape.name, env.now);
            let (uid, object) = (pod.meta.uid.clone(), Object::Pod(pod));
            let mirror = Mirror { key: object.key(), changed: true, is_busy: false, retry_at: Time::NEVER };
            self.static_pods.0.insert(uid.clone(), mirror);
            let sandbox = sandboxes.iter().find(|sandbox| sandbox.pod == uid);
            let own: Vec<&ContainerInfo> = containers.iter().filter(|info| info.container.pod == uid).collect();
            self.add(Stored::new(Revision::ZERO, Cause::NONE, Arc::new(object)), sandbox, &own, env);
        }
    }

    /// Brings the mirror pods in line with the static pods. Sends at most one request for each.
    pub fn sync_mirrors(&mut self, env: &mut Env) {
        for (uid, mirror) in &mut self.static_pods.0 {
            if mirror.retry_at <= env.now {
                (mirror.retry_at, mirror.changed) = (Time::NEVER, true);
            }
            if !mirror.changed || mirror.is_busy || mirror.retry_at != Time::NEVER {
                continue;
            }
            let Some(worker) = self.workers.get_mut(uid) else { continue };
            let Some(node) = env.session.cache().node(&env.shape.name).map(|node| node.meta.clone()) else { continue };
            mirror.changed = false;
            let status = worker.status(env.now);
            if status != worker.pod().status {
                // The next status keeps the times of the conditions that stay the same.
                let pod = Pod { status, ..worker.pod().clone() };
                worker.stored = Stored::new(Revision::ZERO, worker.cause, Arc::new(pod.into()));
            }
            let key = mirror.key.clone();
            let verb = match env.session.cache().pod(&key) {
                None => Verb::Create { object: Arc::new(mirror_pod(worker.pod(), &node).into()) },
                Some(known) if known.meta.is_deleting() || known.meta.annotation(Pod::MIRROR) != Some(uid) => {
                    let uid = Some(known.meta.uid.clone());
                    Verb::Delete {
                        key,
                        options: DeleteOptions { grace_period_seconds: Some(0), uid, ..DeleteOptions::default() },
                    }
                }
                Some(known) if known.status != worker.pod().status => {
                    let uid = known.meta.uid.clone();
                    let object = Arc::new(Pod { status: worker.pod().status.clone(), ..known.clone() }.into());
                    Verb::Patch { key, patch: Patch::Status { object, uid }, part: Part::Status }
                }
                Some(_) => continue,
            };
            mirror.is_busy = true;
            env.out.because(worker.cause);
            env.send(0, verb, Token::Mirror(uid.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_static_pod_belongs_to_its_node_and_has_a_mirror_with_its_hash() {
        let manifest = serde_json::json!({
            "metadata": {"name": "proxy", "namespace": "kube-system"},
            "spec": {"containers": [{"name": "proxy", "image": "x:1"}]},
        });
        let manifest: Pod = serde_json::from_value(manifest).expect("a pod");
        let on = |node: &str| static_pod(&manifest, &node.into(), Time::ZERO);
        let pod = on("worker-1");
        assert_eq!((pod.meta.name.as_str(), pod.node.as_deref()), ("proxy-worker-1", Some("worker-1")));
        assert_eq!(pod.meta.uid, on("worker-1").meta.uid, "a restarted kubelet finds its containers again");
        assert_ne!(pod.meta.uid, on("worker-2").meta.uid);
        let node = Meta { uid: "1".into(), ..Meta::named("", "worker-1") };
        let mirror = mirror_pod(&pod, &node);
        assert!(is_static(&pod) && !pod.is_mirror() && mirror.is_mirror());
        assert_eq!(mirror.meta.annotation(Pod::MIRROR), Some(&pod.meta.uid));
        assert_eq!(mirror.meta.controller().map(|owner| owner.name.as_str()), Some("worker-1"));
    }
}
