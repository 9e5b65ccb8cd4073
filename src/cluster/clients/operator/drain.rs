//! The flags of `kubectl drain`, and the pods that it deletes, leaves alone, or refuses to delete
//! (kubernetes/kubernetes `staging/src/k8s.io/kubectl/pkg/drain/filters.go`).

use clustersim_base::{Duration, Name};
use clustersim_objects::{Key, Pod, PodDisruptionBudget, Uid};
use clustersim_protocol::client::Reply;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{DeleteOptions, Reason, Verb};

/// A drain of a node.
#[derive(Clone, Debug, PartialEq)]
pub struct Drain {
    pub node: Name,
    /// `--force`: also delete pods that nothing creates again.
    pub force: bool,
    /// `--ignore-daemonsets`: leave pods of DaemonSets alone instead of giving up.
    pub ignore_daemonsets: bool,
    /// `--delete-emptydir-data`: also delete pods with `emptyDir` volumes, whose data is lost.
    pub delete_emptydir_data: bool,
    /// `--grace-period`. `None` uses the pods' own periods.
    pub grace_period_seconds: Option<u64>,
    /// `--timeout`. `None` waits for ever.
    pub timeout: Option<Duration>,
    /// `--disable-eviction`: delete pods, so that no disruption budget is asked.
    pub disable_eviction: bool,
}

/// What a drain does with a pod.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Treatment {
    Delete,
    Ignore,
    /// The drain fails before it deletes any pod, with this error.
    Refuse(&'static str),
}

/// What the answer to [`Drain::request`] means.
pub enum EvictionAnswer<'a> {
    /// The pod is terminating, or gone.
    Done,
    /// A PodDisruptionBudget refuses for now.
    Protected(&'a ApiError),
    /// The request was lost or not processed.
    Lost,
    Failed(&'a ApiError),
}

impl EvictionAnswer<'_> {
    pub fn from_result(result: &Result<Reply, ApiError>) -> EvictionAnswer<'_> {
        match result {
            Ok(_) | Err(ApiError { reason: Reason::NotFound, .. }) => EvictionAnswer::Done,
            Err(error) if error.reason == Reason::TooManyRequests => EvictionAnswer::Protected(error),
            Err(error) if super::is_passing(error) && !error.message.contains(PodDisruptionBudget::SEVERAL) => {
                EvictionAnswer::Lost
            }
            Err(error) => EvictionAnswer::Failed(error),
        }
    }
}

const OF_DAEMON_SET: &str = "cannot delete DaemonSet-managed Pods (use --ignore-daemonsets to ignore)";
const WITH_LOCAL_DATA: &str = "cannot delete Pods with local storage (use --delete-emptydir-data to override)";
const WITHOUT_CONTROLLER: &str = "cannot delete Pods that declare no controller (use --force to override)";

impl Drain {
    /// `kubectl drain NODE --force --ignore-daemonsets --delete-emptydir-data`, which refuses no
    /// pod.
    pub fn forced(node: Name, timeout: Option<Duration>) -> Drain {
        Drain {
            node,
            force: true,
            ignore_daemonsets: true,
            delete_emptydir_data: true,
            grace_period_seconds: None,
            timeout,
            disable_eviction: false,
        }
    }

    /// Whether the drain deletes this pod.
    pub fn deletes(&self, pod: &Pod) -> bool {
        self.treatment(pod) == Treatment::Delete
    }

    /// kubectl's error if the node has pods that the drain must not delete.
    pub fn refusal<'a>(&self, pods: impl Iterator<Item = &'a Pod>) -> Option<String> {
        let mut refused: Vec<(&str, Vec<String>)> = Vec::new();
        for pod in pods {
            let Treatment::Refuse(why) = self.treatment(pod) else { continue };
            let name = format!("{}/{}", pod.meta.namespace, pod.meta.name);
            match refused.iter_mut().find(|(known, _)| *known == why) {
                Some((_, names)) => names.push(name),
                None => refused.push((why, vec![name])),
            }
        }
        let errors: Vec<String> = refused.iter().map(|(why, names)| format!("{why}: {}", names.join(", "))).collect();
        match errors.as_slice() {
            [] => None,
            [one] => Some(one.clone()),
            several => Some(format!("[{}]", several.join(", "))),
        }
    }

    /// The pods that the drain refuses to delete without `--force`.
    pub(super) fn needing_force<'a>(&self, pods: impl Iterator<Item = &'a Pod>) -> Vec<Key> {
        let refused = pods.filter(|pod| self.treatment(pod) == Treatment::Refuse(WITHOUT_CONTROLLER));
        refused.map(|pod| Key::pod(&pod.meta.namespace, &pod.meta.name)).collect()
    }

    /// The request that removes a pod. With a `uid`, it spares a successor of the same name.
    pub fn request(&self, pod: &Key, uid: Option<&Uid>) -> Verb {
        let (grace_period_seconds, uid) = (self.grace_period_seconds, uid.cloned());
        let options = DeleteOptions { grace_period_seconds, uid, ..DeleteOptions::default() };
        match self.disable_eviction {
            true => Verb::Delete { key: pod.clone(), options },
            false => Verb::Evict { pod: pod.clone(), options },
        }
    }

    fn treatment(&self, pod: &Pod) -> Treatment {
        let (owner, has_ended) = (pod.meta.controller(), pod.status.phase.is_terminal());
        let uses_local_data = || pod.spec.volumes.iter().any(|volume| volume.rest.get("emptyDir").is_some());
        if !has_ended && owner.is_some_and(|owner| owner.kind == "DaemonSet") {
            return if self.ignore_daemonsets { Treatment::Ignore } else { Treatment::Refuse(OF_DAEMON_SET) };
        }
        if pod.is_mirror() {
            return Treatment::Ignore;
        }
        if has_ended {
            return Treatment::Delete;
        }
        if !self.delete_emptydir_data && uses_local_data() {
            return Treatment::Refuse(WITH_LOCAL_DATA);
        }
        if !self.force && owner.is_none() { Treatment::Refuse(WITHOUT_CONTROLLER) } else { Treatment::Delete }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(name: &str, owner: Option<&str>, volumes: serde_json::Value) -> Pod {
        let owners = owner.map(
            |kind| json!([{ "apiVersion": "apps/v1", "kind": kind, "name": "x", "uid": "1", "controller": true }]),
        );
        let metadata = json!({ "name": name, "namespace": "default", "ownerReferences": owners.unwrap_or(json!([])) });
        let pod = json!({ "metadata": metadata, "spec": { "containers": [], "volumes": volumes } });
        serde_json::from_value(pod).expect("a valid pod")
    }

    #[test]
    fn a_drain_without_flags_refuses_what_kubectl_refuses() {
        let pods = [
            pod("web", Some("ReplicaSet"), json!([])),
            pod("cache", Some("ReplicaSet"), json!([{ "name": "data", "emptyDir": {} }])),
            pod("agent", Some("DaemonSet"), json!([])),
            pod("tool", None, json!([])),
        ];
        let forced = Drain::forced("worker-1".into(), None);
        assert_eq!(forced.refusal(pods.iter()), None);
        let deleted: Vec<&str> = pods.iter().filter(|pod| forced.deletes(pod)).map(|pod| &*pod.meta.name).collect();
        assert_eq!(deleted, ["web", "cache", "tool"]);
        let careful = Drain { delete_emptydir_data: false, force: false, ..forced.clone() };
        assert_eq!(
            careful.refusal(pods.iter()).as_deref(),
            Some(
                "[cannot delete Pods with local storage (use --delete-emptydir-data to override): default/cache, cannot \
                 delete Pods that declare no controller (use --force to override): default/tool]"
            )
        );
        assert_eq!(careful.needing_force(pods.iter()), [Key::pod("default", "tool")]);
        let strict = Drain { ignore_daemonsets: false, ..forced };
        let refusal = strict.refusal(pods.iter()).unwrap_or_default();
        assert_eq!(refusal, format!("{OF_DAEMON_SET}: default/agent"));
    }
}
