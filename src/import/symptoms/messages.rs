//! Reduces the messages of statuses and Events to their classes, before the import removes them.

use clustersim_objects::print::look::Look;
use clustersim_simulator::engine::plan::symptom::{
    NodeError, ProbeError, ProbeRole, Refusal, RegistryError, StartError,
};
use serde_json::Value;

use crate::times;

/// The class of a message about an object.
pub struct Message {
    pub kind: String,
    pub namespace: String,
    pub name: String,
    /// The object's UID, if an Event has one. An earlier pod may have had the same name.
    pub uid: String,
    /// It is empty if the message is not about one container.
    pub container: String,
    /// The time of an Event in Unix seconds. A status has none, since it still holds.
    pub at: Option<i64>,
    pub class: Class,
}

#[derive(Clone, PartialEq, Debug)]
pub enum Class {
    /// The names are kept only if the pod's spec has them.
    Missing {
        kind: &'static str,
        name: String,
        key: Option<String>,
    },
    Pull(RegistryError),
    Start(StartError),
    LowMemoryLimit,
    Probe {
        role: ProbeRole,
        error: ProbeError,
        status: Option<u16>,
    },
    Refused(Refusal),
    Node(NodeError),
    NoScaling,
}

/// Each class has parts of messages, in lower case. The first class that matches counts.
type Signs<T> = &'static [(T, &'static [&'static str])];

const OF_PULLS: Signs<RegistryError> = &[
    (RegistryError::UnknownHost, &["no such host", "dial tcp: lookup "]),
    (RegistryError::Certificate, &["x509:", "http response to https client"]),
    (RegistryError::RateLimit, &["toomanyrequests", "too many requests"]),
    (RegistryError::Unauthorized, &[" unauthorized", "no basic auth credentials", "authentication required"]),
    (RegistryError::Denied, &[" forbidden", " denied", "insufficient_scope", "failed to authorize"]),
    (RegistryError::Platform, &["no match for platform", "no matching manifest", "no image found in"]),
    (RegistryError::NotFound, &["not found", "manifest unknown", "name unknown"]),
    (
        RegistryError::Unreachable,
        &[" timeout", "connection re", "deadline exceeded", " unreachable", "no route to", "failed to do request"],
    ),
];
const OF_STARTS: Signs<StartError> = &[
    (StartError::RunsAsRoot, &["has runasnonroot", "breaks non-root policy"]),
    (StartError::Command, &["executable file not found", ": exec: ", "exec format error", "no command specified"]),
    (StartError::Hook, &["poststarthook"]),
    (StartError::Network, &["setup network", "set up sandbox", "pod network sandbox", "network is not ready"]),
    (
        StartError::Volume,
        &["mountvolume.", "attachvolume.", "multi-attach", "attach or mount volumes", "error mounting"],
    ),
];
const OF_PROBES: Signs<ProbeError> = &[
    (
        ProbeError::Protocol,
        &[
            "malformed http",
            "http response to https",
            "like a tls handshake",
            "server preface",
            "not implement the grpc",
        ],
    ),
    (ProbeError::Refused, &["connection refused"]),
    (ProbeError::Timeout, &["timeout", "timed out", "deadline exceeded"]),
];
const OF_REFUSALS: Signs<Refusal> = &[
    (Refusal::Quota, &["exceeded quota", "failed quota"]),
    (Refusal::ServiceAccount, &["looking up service account"]),
    (Refusal::PodSecurity, &["violates podsecurity"]),
    (Refusal::Admission, &["admission webhook", "calling webhook", "admissionpolicy"]),
];
const OF_NODES: Signs<NodeError> = &[
    (NodeError::Runtime, &["runtime is down", "pleg is not healthy", "runtime not ready"]),
    (NodeError::Network, &["network not ready", "networkpluginnotready"]),
    (NodeError::Shutdown, &["shutting down"]),
];

fn class_of<T: Copy>(signs: Signs<T>, text: &str) -> Option<T> {
    let text = text.to_ascii_lowercase();
    signs.iter().find(|(_, parts)| parts.iter().any(|part| text.contains(part))).map(|(class, _)| *class)
}

/// The messages of an Event, or of an object's status.
pub fn read(kind: &str, object: &Value) -> Vec<Message> {
    if kind == "Event" {
        return Vec::from_iter(of_event(object));
    }
    let message = |container: &str, class| Message {
        uid: String::new(),
        ..Message::new(kind, &object["metadata"], container, class)
    };
    let conditions = object.list("status.conditions").iter().filter_map(|condition| of_condition(kind, condition));
    let mut found = Vec::from_iter(conditions.map(|class| message("", class)));
    for status in ["status.initContainerStatuses", "status.containerStatuses"].iter().flat_map(|it| object.list(it)) {
        // The message of any other exit is the program's own.
        let ends = ["state.terminated", "lastState.terminated"].map(|path| status.at(path));
        let failed_starts =
            ends.into_iter().filter(|end| ["StartError", "ContainerCannotRun"].contains(&end.text("reason")));
        for state in failed_starts.chain([status.at("state.waiting")]) {
            found.extend(
                of_kubelet(state.text("reason"), state.text("message")).map(|it| message(status.text("name"), it)),
            );
        }
    }
    found
}

impl Message {
    /// `about` has the name, the namespace and the UID.
    fn new(kind: &str, about: &Value, container: &str, class: Class) -> Message {
        let [namespace, name, uid] = ["namespace", "name", "uid"].map(|field| about.text(field).to_owned());
        Message { kind: kind.to_owned(), namespace, name, uid, container: container.to_owned(), at: None, class }
    }

    /// The texts that `--mask` replaces.
    pub fn names_mut(&mut self) -> Vec<&mut String> {
        let mut names = vec![&mut self.namespace, &mut self.name, &mut self.container];
        if let Class::Missing { name, key, .. } = &mut self.class {
            names.push(name);
            names.extend(key);
        }
        names
    }
}

/// Reads an Event of the core group, or of `events.k8s.io`.
fn of_event(event: &Value) -> Option<Message> {
    let about = event.get("involvedObject").or(event.get("regarding"))?;
    let text = event.get("message").or(event.get("note"))?.as_str()?;
    let class = match (about.text("kind"), event.text("reason")) {
        _ if event.text("type") == "Normal" => return None,
        ("Pod", reason) => of_kubelet(reason, text)?,
        ("StatefulSet" | "DaemonSet", "FailedCreate") => Class::Refused(class_of(OF_REFUSALS, text)?),
        _ => return None,
    };
    let container = about.text("fieldPath").split(['{', '}']).nth(1).unwrap_or_default();
    let stamps = [
        "lastTimestamp",
        "deprecatedLastTimestamp",
        "series.lastObservedTime",
        "eventTime",
        "metadata.creationTimestamp",
    ];
    let at = stamps.iter().filter_map(|path| times::seconds(event.at(path))).max();
    Some(Message { at, ..Message::new(about.text("kind"), about, container, class) })
}

fn of_condition(kind: &str, condition: &Value) -> Option<Class> {
    let (reason, text) = (condition.text("reason"), condition.text("message"));
    match (kind, condition.text("type"), condition.text("status")) {
        ("Node", "Ready", "Unknown") => Some(Class::Node(NodeError::Silent)),
        ("Node", "Ready", "False") => class_of(OF_NODES, text).map(Class::Node),
        (_, "ReplicaFailure", "True") if reason == "FailedCreate" => {
            Some(Class::Refused(class_of(OF_REFUSALS, text).unwrap_or(Refusal::Unknown)))
        }
        ("HorizontalPodAutoscaler", "ScalingActive" | "AbleToScale", "False") if reason.starts_with("Failed") => {
            Some(Class::NoScaling)
        }
        _ => None,
    }
}

fn of_kubelet(reason: &str, text: &str) -> Option<Class> {
    match reason {
        "Unhealthy" => of_probe(text),
        "InvalidImageName" | "InspectFailed" => Some(Class::Pull(RegistryError::InvalidName)),
        "ErrImageNeverPull" => Some(Class::Pull(RegistryError::Never)),
        "FailedToRetrieveImagePullSecret" | "FailedScheduling" => None,
        _ if reason.contains("ImagePull") || text.starts_with("Failed to pull image") => {
            class_of(OF_PULLS, text).map(Class::Pull)
        }
        _ if text.contains("memory limit too low") => Some(Class::LowMemoryLimit),
        _ => missing_config(text).or_else(|| class_of(OF_STARTS, text).map(Class::Start)),
    }
}

/// Reads `Liveness probe failed: ...`.
fn of_probe(text: &str) -> Option<Class> {
    let (role, output) = text.split_once(" probe failed")?;
    let role = ProbeRole::ALL.into_iter().find(|it| it.field() == format!("{}Probe", role.to_ascii_lowercase()))?;
    let status = output.split_once("failed with statuscode: ").and_then(|(_, rest)| rest.get(..3)?.parse().ok());
    Some(Class::Probe { role, error: class_of(OF_PROBES, output).unwrap_or(ProbeError::Other), status })
}

/// Reads `secret "db" not found` and `couldn't find key user in Secret shop/db`.
fn missing_config(text: &str) -> Option<Class> {
    ["Secret", "ConfigMap"].into_iter().find_map(|kind| {
        if let Some((_, rest)) = text.split_once("couldn't find key ") {
            let (key, path) = rest.split_once(&format!(" in {kind} "))?;
            return Some(Class::Missing {
                kind,
                name: path.rsplit('/').next()?.trim().to_owned(),
                key: Some(key.to_owned()),
            });
        }
        let (before, name) = text.split_once("\" not found")?.0.rsplit_once(" \"")?;
        let is_of_kind = before.trim_end_matches('s').ends_with(&kind.to_ascii_lowercase());
        is_of_kind.then(|| Class::Missing { kind, name: name.to_owned(), key: None })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_messages_of_kubelets_have_their_classes() {
        let missing = |kind, key: Option<&str>| Class::Missing { kind, name: "db".into(), key: key.map(Into::into) };
        let probe = |role, error, status| Class::Probe { role, error, status };
        for (reason, text, expected) in [
            ("Failed", "Error: secret \"db\" not found", missing("Secret", None)),
            (
                "FailedMount",
                "MountVolume.SetUp failed for volume \"a\" : configmap \"db\" not found",
                missing("ConfigMap", None),
            ),
            ("CreateContainerConfigError", "couldn't find key user in Secret shop/db", missing("Secret", Some("user"))),
            (
                "FailedMount",
                "MountVolume.SetUp failed for volume \"a\" : exit status 32",
                Class::Start(StartError::Volume),
            ),
            ("ErrImagePull", "failed to authorize: 401 Unauthorized", Class::Pull(RegistryError::Unauthorized)),
            ("Failed", "Failed to pull image \"timeout:401\": not found", Class::Pull(RegistryError::NotFound)),
            ("StartError", "process: exec: \"web\": executable file not found", Class::Start(StartError::Command)),
            (
                "Unhealthy",
                "Readiness probe failed: HTTP probe failed with statuscode: 503",
                probe(ProbeRole::Readiness, ProbeError::Other, Some(503)),
            ),
            (
                "Unhealthy",
                "Startup probe failed: connection refused",
                probe(ProbeRole::Startup, ProbeError::Refused, None),
            ),
        ] {
            assert_eq!(of_kubelet(reason, text), Some(expected), "{text}");
        }
        assert_eq!(of_kubelet("ImagePullBackOff", "Back-off pulling image \"denied:1\""), None);
    }
}
