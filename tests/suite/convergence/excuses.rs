//! Recognises the states in which Kubernetes stays stuck too, and the one harm whose cause the
//! simulator reports as unknown (docs/internals/convergence.md). Each has a case in `tests/races`.

use clustersim_base::{Duration, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::{Address, What};
use clustersim_report::Unexplained;
use clustersim_simulator::engine::record::Entry;
use serde_json::Value;

use super::settled::{Objects, has_ended, is_finished, list, name, namespace, text};

/// Within this time, a controller replaces a watch that has fallen silent, or another one leads.
const WITHOUT_WATCH: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Excuse {
    /// A delayed write has created a pod for a finished Job, which is never synced again.
    PodOfFinishedJob,
    /// A pod came and went while its controller had no watch. The controller still expects it.
    UnmetExpectation,
    /// An EndpointSlice was deleted during a write to it. Its controller still expects it.
    SliceDeletedDuringWrite,
    /// Pods without an owner fill the nodes, and nothing deletes them.
    OrphansFillNodes,
    /// The pods of a webhook lack room, and without them no other pod can be deleted.
    WebhookWithoutRoom,
    /// The scheduler sees room on a full node that lacks the mirror of its static pod.
    MissingMirrorPod,
    /// A DaemonSet with `maxSurge` has created failed pods in a loop. Its status counts the oldest.
    SurgeOnNodeWithPressure,
    /// A DaemonSet has left a pod behind that is meant for a node which is gone.
    OrphanForRemovedNode,
    /// A pod that its workload has released and the pods that have replaced it repel each other,
    /// and need more nodes than there are. Which of them waits depends on the scheduler's order.
    OrphanRepelledByReplacements,
    /// A delayed write has registered a Node again after its machine was removed. Without a cloud,
    /// nothing deletes it, and the pods of DaemonSets stay on it.
    NodeOfRemovedMachine,
    /// The only active ReplicaSet of a Deployment has the right size, but notes another one. The
    /// controller takes that for a scaling, finds nothing to scale, and begins no rollout.
    OutdatedDesiredReplicas,
    /// A change of labels is no fact of a run. A manager that takes over can't name it as a cause.
    LabelsChangedWithoutLeader,
}

impl Excuse {
    /// Why this object may stay as it is.
    pub fn of(object: &Value, objects: &Objects, facts: &[Entry]) -> Option<Excuse> {
        let pods = if object["kind"] == "Pod" { vec![object] } else { objects.pods_of(object) };
        if !pods.is_empty() && pods.iter().all(|pod| is_newer_than_end_of_its_job(pod, objects)) {
            Some(Excuse::PodOfFinishedJob)
        } else if is_webhook_without_room(objects) {
            Some(Excuse::WebhookWithoutRoom)
        } else if pods.iter().any(|pod| lacks_room(pod)) && are_most_pods_orphans(objects) {
            Some(Excuse::OrphansFillNodes)
        } else if Some(pods.len() as u64) < object["spec"]["replicas"].as_u64() && has_missed_a_pod(object, facts) {
            Some(Excuse::UnmetExpectation)
        } else if object["kind"] == "Service" && has_lost_its_slice_during_a_write(object, facts) {
            Some(Excuse::SliceDeletedDuringWrite)
        } else if object["kind"] == "DaemonSet" && has_surged_in_a_loop(object, objects) {
            Some(Excuse::SurgeOnNodeWithPressure)
        } else if object["kind"] == "Pod" && is_orphan_for_removed_node(object, objects) {
            Some(Excuse::OrphanForRemovedNode)
        } else if pods.iter().any(|pod| is_repelled_beside_an_orphan(pod, objects)) {
            Some(Excuse::OrphanRepelledByReplacements)
        } else if needs_removed_machine(object, objects, facts) {
            Some(Excuse::NodeOfRemovedMachine)
        } else if deployment_of(object, objects).is_some_and(|it| has_outdated_desired_replicas(it, objects)) {
            Some(Excuse::OutdatedDesiredReplicas)
        } else {
            None
        }
    }

    /// Why there may be ever more objects.
    pub fn of_crowd(objects: &Objects) -> Option<Excuse> {
        let rejected = Vec::from_iter(objects.all("Pod").filter(|pod| text(pod, "/status/reason") == "OutOfpods"));
        let lacks_mirror = |node: &Value| {
            let is_there = |pod: &&&Value| text(pod, "/spec/nodeName") == name(node);
            rejected.iter().filter(is_there).count() > 500
                && objects.find("Pod", "default", &format!("static-{}", name(node))).is_none()
        };
        objects.all("Node").any(lacks_mirror).then_some(Excuse::MissingMirrorPod)
    }

    /// Why this harm may lack a cause.
    pub fn of_harm(harm: &Unexplained, facts: &[Entry]) -> Option<Excuse> {
        let is_takeover = |entry: &&Entry| {
            matches!((&entry.fact.subject, &entry.fact.what), (Subject::Actor(Address::Manager(_)), What::Leading))
        };
        let takeover = shortly_before(harm.at, Duration::from_secs(10), facts).find(is_takeover)?;
        let of_own_pod = format!("patch Pod {}/{}-", harm.object.namespace(), harm.object.name());
        let changes_labels = |entry: &Entry| {
            let words = format!("{:?}", entry.fact.what);
            words.contains(&of_own_pod) || (words.contains("patch Node") && harm.object.name().starts_with("dae"))
        };
        let has_changed = shortly_before(takeover.at, time_without_leader(takeover, facts), facts).any(changes_labels);
        has_changed.then_some(Excuse::LabelsChangedWithoutLeader)
    }
}

/// How long no manager may have led before a takeover. If that has waited for the end of a fault,
/// the time counts from the fault's beginning.
fn time_without_leader(takeover: &Entry, facts: &[Entry]) -> Duration {
    let is_end = |entry: &&Entry| matches!(entry.fact.what, What::FaultEnded { .. });
    let mut longest = WITHOUT_WATCH;
    for end in shortly_before(takeover.at, WITHOUT_WATCH, facts).filter(is_end) {
        if let Some(beginning) = facts.iter().find(|entry| Some(entry.id) == end.cause) {
            longest = longest.max(takeover.at.since(beginning.at));
        }
    }
    longest
}

fn shortly_before(end: Time, span: Duration, facts: &[Entry]) -> impl Iterator<Item = &Entry> {
    facts.iter().filter(move |entry| entry.at <= end && end <= entry.at + span)
}

fn key_of(entry: &Entry) -> Option<&Key> {
    if let Subject::Object(key) = &entry.fact.subject { Some(key) } else { None }
}

fn is_newer_than_end_of_its_job(pod: &Value, objects: &Objects) -> bool {
    let Some(job) = objects.owner(pod).filter(|job| is_finished(job)) else { return false };
    let end = list(job, "/status/conditions").iter().map(|it| text(it, "/lastTransitionTime")).max();
    // The API server sets the time of creation before the write waits, so the start tells more.
    Some(text(pod, "/status/startTime")) > end
}

fn has_surged_in_a_loop(set: &Value, objects: &Objects) -> bool {
    let evicted = objects.all("Pod").filter(|pod| text(pod, "/status/reason") == "Evicted");
    set["spec"]["updateStrategy"]["rollingUpdate"]["maxSurge"] != 0
        && evicted.filter(|pod| objects.owner(pod) == Some(set)).count() > 20
}

fn is_orphan_for_removed_node(pod: &Value, objects: &Objects) -> bool {
    let required = &pod["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
    let node = text(required, "/nodeSelectorTerms/0/matchFields/0/values/0");
    let waits_for_node = !node.is_empty() && text(pod, "/spec/nodeName").is_empty();
    waits_for_node && objects.owner(pod).is_none() && objects.find("Node", "", node).is_none()
}

/// A released pod has lost its label, but keeps its anti-affinity.
fn is_repelled_beside_an_orphan(pod: &Value, objects: &Objects) -> bool {
    const AVOIDED: &str =
        "/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution/0/labelSelector/matchLabels/app";
    let app = text(pod, AVOIDED);
    let is_orphan = |other: &Value| text(other, AVOIDED) == app && objects.owner(other).is_none();
    let is_rival =
        |other: &Value| !has_ended(other) && (text(other, "/metadata/labels/app") == app || is_orphan(other));
    let rivals = Vec::from_iter(objects.all("Pod").filter(|other| is_rival(other)));
    let repels = |node: &Value| rivals.iter().any(|rival| text(rival, "/spec/nodeName") == name(node));
    let is_waiting = text(pod, "/spec/nodeName").is_empty();
    is_waiting && !app.is_empty() && rivals.iter().any(|rival| is_orphan(rival)) && objects.all("Node").all(repels)
}

/// Whether this is the Node of a removed machine, a pod of a DaemonSet on it, or the DaemonSet or
/// the Service of such a pod.
fn needs_removed_machine(object: &Value, objects: &Objects, facts: &[Entry]) -> bool {
    let Some(node) = objects.all("Node").find(|node| was_registered_by_a_delayed_write(node, facts)) else {
        return false;
    };
    for pod in objects.all("Pod").filter(|pod| text(pod, "/spec/nodeName") == name(node)) {
        let Some(set) = objects.owner(pod).filter(|owner| owner["kind"] == "DaemonSet") else { continue };
        let service = objects.find("Service", namespace(set), name(set));
        if object == pod || object == set || Some(object) == service {
            return true;
        }
    }
    object == node
}

/// Whether a Node without a cloud was stored after the removal of the one before it, although its
/// kubelet had sent it earlier.
fn was_registered_by_a_delayed_write(node: &Value, facts: &[Entry]) -> bool {
    let is_removal = |entry: &&Entry| {
        matches!(entry.fact.what, What::Removed { .. })
            && key_of(entry).is_some_and(|key| key.kind() == Kind::Node && key.name() == name(node))
    };
    let Some(removal) = facts.iter().rfind(is_removal) else { return false };
    let heartbeat = Time::from_rfc3339(text(node, "/status/conditions/0/lastHeartbeatTime"));
    let is_of_cloud = node["metadata"]["labels"]["node.kubernetes.io/instance-type"].is_string();
    !is_of_cloud && heartbeat.is_some_and(|sent| sent < removal.at)
}

/// The object itself if it is a Deployment, or the Deployment above it.
fn deployment_of<'a>(object: &'a Value, objects: &'a Objects) -> Option<&'a Value> {
    std::iter::successors(Some(object), |it| objects.owner(it)).find(|it| it["kind"] == "Deployment")
}

fn has_outdated_desired_replicas(deployment: &Value, objects: &Objects) -> bool {
    let is_active = |set: &&Value| objects.owner(set) == Some(deployment) && set["spec"]["replicas"] != 0;
    let [set] = Vec::from_iter(objects.all("ReplicaSet").filter(is_active))[..] else { return false };
    let wanted = &deployment["spec"]["replicas"];
    let noted = text(set, "/metadata/annotations/deployment.kubernetes.io~1desired-replicas").parse::<u64>();
    set["spec"]["replicas"] == *wanted && noted.is_ok_and(|noted| *wanted != noted)
}

fn lacks_room(pod: &Value) -> bool {
    text(pod, "/status/conditions/0/message").contains("Too many pods")
}

fn is_webhook_without_room(objects: &Objects) -> bool {
    let pods = objects.find("Deployment", "policy", "guard").map(|guard| objects.pods_of(guard));
    pods.is_some_and(|pods| !pods.is_empty() && pods.into_iter().all(lacks_room))
}

fn are_most_pods_orphans(objects: &Objects) -> bool {
    let pods = Vec::from_iter(objects.all("Pod").filter(|pod| !has_ended(pod)));
    2 * pods.iter().filter(|pod| objects.owner(pod).is_none()).count() > pods.len()
}

/// Whether a pod of this workload lived only while a new fault of the control plane could hide it.
fn has_missed_a_pod(workload: &Value, facts: &[Entry]) -> bool {
    let is_own = |pod: &&Key| {
        pod.kind() == Kind::Pod && pod.namespace() == namespace(workload) && pod.name().starts_with(name(workload))
    };
    for removal in facts.iter().filter(|entry| matches!(entry.fact.what, What::Removed { .. })) {
        let Some(pod) = key_of(removal).filter(is_own) else { continue };
        let is_creation =
            |entry: &&Entry| key_of(entry) == Some(pod) && matches!(entry.fact.what, What::Created { .. });
        let lately = || shortly_before(removal.at, WITHOUT_WATCH, facts);
        let Some(creation) = lately().find(is_creation) else { continue };
        let hides_it = |entry: &Entry| {
            matches!(entry.fact.what, What::FaultInjected { .. })
                && format!("{:?}", entry.fact).contains("control-plane")
                && entry.at < creation.at + Duration::from_secs(2)
        };
        if lately().any(hides_it) {
            return true;
        }
    }
    false
}

/// Whether the last facts about the slices of a Service are a write and, right after it, a removal.
fn has_lost_its_slice_during_a_write(service: &Value, facts: &[Entry]) -> bool {
    let is_own = |slice: &Key| {
        slice.kind() == Kind::EndpointSlice
            && slice.namespace() == namespace(service)
            && slice.name().starts_with(name(service))
    };
    let own = Vec::from_iter(facts.iter().filter(|entry| key_of(entry).is_some_and(is_own)));
    let Some(removal) = own.iter().rfind(|entry| matches!(entry.fact.what, What::Removed { .. })) else { return false };
    let is_in_flight = |write: &&Entry| write.at < removal.at && removal.at < write.at + Duration::from_secs(3);
    own.iter().all(|entry| entry.at <= removal.at) && own.iter().any(is_in_flight)
}
