//! The events that the kubelet reports about its pods and its node (k/k `pkg/kubelet/events`,
//! `kuberuntime_container.go`, `image_manager.go`, `prober.go`).
//!
//! Upstream repeats some events with each sync of a pod or each probe, such as `BackOff` and
//! `Unhealthy`. The simulated kubelet skips syncs and probes that change nothing, so the counts of
//! these events are lower than in a real cluster.

use clustersim_base::{Duration, Name};
use clustersim_objects::images::Rejection;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Condition, Conditions, Key, Node, Probe, Uid};
use clustersim_protocol::wire::container::{ProbeKind, RuntimeError};
use clustersim_protocol::wire::reasons::PullError;
use clustersim_protocol::wire::{Hindrance, InvolvedObject, ObjectEvent};

use super::Env;
use super::images::{Ensure, PullRequest};
use super::pod_probes::is_timeout;
use super::pod_worker::{PodWorker, Sandbox, Stop, Waiting};

/// The conditions of a node, with the reasons of their events: if the condition doesn't hold, and
/// if it does.
const PRESSURES: [(&str, &str, &str); 3] = [
    ("MemoryPressure", "NodeHasSufficientMemory", "NodeHasInsufficientMemory"),
    ("DiskPressure", "NodeHasNoDiskPressure", "NodeHasDiskPressure"),
    ("PIDPressure", "NodeHasSufficientPID", "NodeHasInsufficientPID"),
];

/// An event about this kubelet's node. As upstream, it doesn't contain the node's UID, so `kubectl
/// describe node` doesn't show it.
fn node_event(node: &Name, reason: &str, message: impl Into<Name>) -> ObjectEvent {
    ObjectEvent::normal(InvolvedObject::new(Key::node(node), Uid::default()), reason, message)
}

fn status_event(node: &Name, reason: &str) -> ObjectEvent {
    node_event(node, reason, format!("Node {node} status is now: {reason}"))
}

/// The events of a kubelet that has just started.
pub(super) fn starting(node: &Name) -> impl Iterator<Item = ObjectEvent> {
    let starting = node_event(node, "Starting", "Starting kubelet.");
    [starting].into_iter().chain(PRESSURES.map(|(_, reason, _)| status_event(node, reason)))
}

/// The output of a probe that a server has rejected.
fn rejected(why: &Rejection, ip: PodIp) -> String {
    match why {
        Rejection::Closed { port, .. } | Rejection::Undeclared { port } | Rejection::OnlyLoopback { port } => {
            format!("dial tcp {ip}:{port}: connect: connection refused")
        }
        Rejection::NoHttp { .. } => "EOF".to_owned(),
        Rejection::NoGrpc { port } => format!("timeout: failed to connect service \"{ip}:{port}\""),
        Rejection::NoTls { .. } => "http: server gave HTTP response to HTTPS client".to_owned(),
        Rejection::NoFile { .. } | Rejection::Unreadable { .. } => {
            format!("HTTP probe failed with statuscode: {}", why.status().unwrap_or_default())
        }
    }
}

impl Env<'_> {
    pub(super) fn event(&mut self, event: ObjectEvent) {
        self.out.event("kubelet", event);
    }

    /// Reports an event about this kubelet's node.
    pub(super) fn node_event(&mut self, warning: bool, reason: &str, message: impl Into<Name>) {
        self.event(ObjectEvent { warning, ..node_event(&self.shape.name, reason, message) });
    }

    /// Reports the conditions that differ between two versions of this kubelet's node (`nodestatus`
    /// setters). A new condition counts as changed, except for `Ready`.
    pub(super) fn node_changed(&mut self, old: &Node, new: &Node) {
        let status = |node: &Node, kind| node.status.conditions.get(kind).map(|condition: &Condition| condition.status);
        let changed = PRESSURES.into_iter().filter(|(kind, ..)| status(old, kind) != status(new, kind));
        let changed = changed.map(|(kind, none, pressure)| match new.status.conditions.is_true(kind) {
            true => pressure,
            false => none,
        });
        let ready = status(old, "Ready").filter(|ready| Some(*ready) != status(new, "Ready"));
        let ready = ready.map(|_| if new.is_ready() { "NodeReady" } else { "NodeNotReady" });
        for reason in changed.chain(ready) {
            self.event(status_event(&self.shape.name, reason));
        }
    }
}

impl PodWorker {
    /// Reports an event about one of the pod's containers.
    pub fn container_event(&self, index: u16, warning: bool, reason: &str, message: impl Into<Name>, env: &mut Env) {
        let (container, init) = self.spec(index);
        let pod = InvolvedObject::from(&self.stored);
        let about = if init { pod.init_container(&container.name) } else { pod.container(&container.name) };
        env.event(ObjectEvent { warning, ..ObjectEvent::normal(about, reason, message) });
    }

    /// Reports whether a container's image is present, or what will be done about it.
    pub fn image_checked(&self, index: u16, result: &Ensure, env: &mut Env) {
        let image = &self.spec(index).0.image;
        match result {
            Ensure::Present => {
                let present = "\" already present on machine and can be accessed by the pod";
                let message = ["Container image \"", image.as_str(), present].concat();
                self.container_event(index, false, "Pulled", message, env);
            }
            Ensure::Queued => {
                self.container_event(index, false, "Pulling", format!("Pulling image \"{image}\""), env);
            }
            Ensure::Held(waiting, _) => {
                if *waiting == Waiting::ErrImageNeverPull {
                    let message = self.waiting_message(index, *waiting);
                    self.container_event(index, true, "ErrImageNeverPull", message, env);
                } else {
                    self.container_event(index, false, "BackOff", format!("Back-off pulling image \"{image}\""), env);
                }
                self.container_event(index, true, "Failed", format!("Error: {}", waiting.reason(false)), env);
            }
        }
    }

    /// Reports the end of a pull: the image's size in bytes, or an error.
    pub fn pull_reported(&self, request: &PullRequest, result: Result<u64, PullError>, env: &mut Env) {
        let image = &request.image;
        match result {
            Ok(size) => {
                let span = |begin| Duration::from_millis(env.now.since(begin).as_millis()).to_go();
                let (pulling, waiting) = (span(request.begun), span(request.queued));
                let message = format!(
                    "Successfully pulled image \"{image}\" in {pulling} ({waiting} including waiting). Image size: \
                     {size} bytes."
                );
                self.container_event(request.index, false, "Pulled", message, env);
            }
            Err(error) => {
                let error = match error {
                    PullError::RateLimited => error.words().to_owned(),
                    PullError::Runtime(_) => {
                        format!("failed to pull and unpack image \"{image}\": {}", error.after_the_image())
                    }
                };
                let message = format!("Failed to pull image \"{image}\": {error}");
                self.container_event(request.index, true, "Failed", message, env);
                self.container_event(request.index, true, "Failed", "Error: ErrImagePull", env);
            }
        }
    }

    /// Reports that the container runtime has created or started a container, or failed to.
    pub fn runtime_answered(&self, index: u16, done: &str, result: Result<(), RuntimeError>, env: &mut Env) {
        match result {
            Ok(()) => {
                let (reason, message) =
                    if done == "created" { ("Created", "Container created") } else { ("Started", "Container started") };
                self.container_event(index, false, reason, message, env);
            }
            Err(error) => {
                self.container_event(index, true, "Failed", format!("Error: {}", runtime_failure(error)), env)
            }
        }
    }

    /// Reports that a container will be stopped, unless it is already being stopped. `probe`: the
    /// probe that failed, if that is the reason.
    pub fn killing(&mut self, index: u16, probe: Option<ProbeKind>, env: &mut Env) {
        if self.record(index).stop != Stop::No {
            return;
        }
        let name = &self.spec(index).0.name;
        let message = match probe {
            None => format!("Stopping container {name}"),
            Some(kind) => {
                format!("Container {name} failed {} probe, will be restarted", probe_name(kind).to_lowercase())
            }
        };
        self.container_event(index, false, "Killing", message, env);
    }

    /// Reports that a container is restarted only after a back-off.
    pub fn backing_off(&self, index: u16, env: &mut Env) {
        let (meta, container) = (&self.pod().meta, &self.spec(index).0.name);
        let message = format!(
            "Back-off restarting failed container {container} in pod {}_{}({})",
            meta.name, meta.namespace, meta.uid
        );
        self.container_event(index, true, "BackOff", message, env);
    }

    /// Reports a probe whose port has a name that the container doesn't have. Upstream then tries
    /// to read the name as a number.
    pub fn probe_errored(&self, index: u16, kind: ProbeKind, port: &str, env: &mut Env) {
        let probe = probe_name(kind);
        let error = format!("strconv.Atoi: parsing \"{port}\": invalid syntax");
        let message = format!("{probe} probe errored and resulted in unknown state: {error}");
        self.container_event(index, true, "Unhealthy", message, env);
    }

    /// Reports a failed probe.
    pub fn unhealthy(&self, index: u16, kind: ProbeKind, hindrance: Option<&Hindrance>, env: &mut Env) {
        let Some(probe) = self.probe_spec(index, kind) else { return };
        if hindrance == Some(&Hindrance::ProbeCannotStart) {
            let error = RuntimeError::NoProgram.words();
            let message = format!("{} probe errored and resulted in unknown state: {error}", probe_name(kind));
            return self.container_event(index, true, "Unhealthy", message, env);
        }
        // The simulated containers give no output. A server that isn't healthy answers with 503.
        let output = if is_timeout(hindrance) {
            self.timed_out(index, probe)
        } else if let (
            Some(Hindrance::NoListener { port } | Hindrance::UndeclaredPort { port }),
            Sandbox::Running(ip),
        ) = (hindrance, self.sandbox)
        {
            format!("dial tcp {ip}:{port}: connect: connection refused")
        } else if let (Some(Hindrance::Rejected(why)), Sandbox::Running(ip)) = (hindrance, self.sandbox) {
            rejected(why, ip)
        } else if probe.http_get.is_some() {
            "HTTP probe failed with statuscode: 503".to_owned()
        } else {
            String::new()
        };
        let message = format!("{} probe failed: {output}", probe_name(kind));
        self.container_event(index, true, "Unhealthy", message, env);
    }

    /// The output of an `httpGet` or `grpc` probe that got no answer in time (k/k `pkg/probe`).
    fn timed_out(&self, index: u16, probe: &Probe) -> String {
        let (Some(get), Sandbox::Running(ip)) = (&probe.http_get, self.sandbox) else {
            return format!("timeout: health rpc did not complete within {}s", probe.timeout_seconds.unwrap_or(1));
        };
        let text = |field: &str| get.get(field).and_then(|value| value.as_str());
        let named = self.spec(index).0.ports.iter().find(|port| Some(port.name.as_str()) == text("port"));
        let port = named.map(|port| u64::from(port.container_port)).or_else(|| get.get("port")?.as_u64());
        let (scheme, path) = (text("scheme").unwrap_or("http").to_lowercase(), text("path").unwrap_or_default());
        format!(
            "Get \"{scheme}://{ip}:{}/{}\": context deadline exceeded (Client.Timeout exceeded while awaiting headers)",
            port.unwrap_or_default(),
            path.trim_start_matches('/')
        )
    }
}

/// Why the container runtime could not create or start something.
pub(super) fn runtime_failure(error: RuntimeError) -> &'static str {
    use RuntimeError::*;
    if matches!(error, NoSpace | NoProgram | ImageOfRoot | ImageOfNamedUser | NoAddress | NoNetworkAgent) {
        error.words()
    } else {
        "the container runtime failed"
    }
}

fn probe_name(kind: ProbeKind) -> &'static str {
    match kind {
        ProbeKind::Liveness => "Liveness",
        ProbeKind::Readiness => "Readiness",
        ProbeKind::Startup => "Startup",
    }
}

/// The kind of probe in the message of an event `Unhealthy`: `Readiness probe failed: ...`.
pub fn failed_probe(message: &str) -> Option<&str> {
    message.split_once(" probe failed").map(|(probe, _)| probe)
}
