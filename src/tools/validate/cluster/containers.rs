//! The placeholder for a container: the payload, with the times of the original. It has none of
//! the original's commands, environment variables, mounts, or paths and headers of probes.

use clustersim_base::Duration;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Container, PodSpec, Probe};
use clustersim_real::docker::image::PROGRAM;
use clustersim_real::pod_payload::{PodRole, Server};
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::plan::Behaviour;
use clustersim_simulator::models::hook_script::HookScript;
use clustersim_simulator::models::presets;
use clustersim_simulator::models::script::{Duty, Script};
use serde_json::{Value, json};

use super::sizes;
use super::workloads::only;

/// In the order of [`Container::probes`].
const PROBES: [&str; 3] = ["livenessProbe", "readinessProbe", "startupProbe"];
const PROBE_TIMES: &str = "initialDelaySeconds periodSeconds timeoutSeconds successThreshold failureThreshold \
                           terminationGracePeriodSeconds";
/// The default of `periodSeconds`.
const PROBE_PERIOD: u64 = 10;
/// The kubelet kills a container at most this long after the grace period of its pod.
const LAST_GRACE: Duration = Duration::from_secs(2);
/// A command is asked for its reaction to SIGTERM at this age.
const AGE_AT_STOP: Duration = Duration::from_secs(60);

pub struct Placeholder {
    /// Without an image.
    pub manifest: Value,
    /// The entry of `behaviours` that describes it to the simulator.
    pub behaviour: Value,
    /// The longest time until it is ready, or complete.
    pub start_up: Duration,
}

/// A container of the scenario.
pub struct Original<'a> {
    pub pod: &'a PodSpec,
    pub container: &'a Container,
    pub duty: Duty,
    pub behaviour: &'a Behaviour,
}

impl Original<'_> {
    /// The placeholder answers requests on `ports`, and its probes on `probe_port`.
    pub fn placeholder(&self, ports: Vec<u16>, probe_port: u16) -> Placeholder {
        let mut placeholder = match self.duty {
            Duty::Prepares => self.init_container(),
            Duty::Completes | Duty::Serves => self.server(ports, probe_port),
        };
        placeholder.manifest["resources"] = sizes::requests(&self.container.resources);
        placeholder
    }

    /// What the simulated shell knows about the commands.
    fn script(&self) -> Script {
        let mut commands = self.pod.commands(self.container, Instance::Example).unwrap_or_default();
        if self.behaviour.replaces(&self.container.name, self.duty == Duty::Prepares, &commands) {
            commands.main = None;
        }
        Script::read(&commands)
    }

    fn init_container(&self) -> Placeholder {
        let takes = self.script().end.map_or(presets::init_container_run().mean(), |end| end.after);
        Placeholder {
            manifest: payload_container(&self.container.name, &PodRole::Init(takes)),
            behaviour: json!({ "exitsAfter": format_duration(takes) }),
            start_up: takes,
        }
    }

    fn server(&self, mut ports: Vec<u16>, probe_port: u16) -> Placeholder {
        let script = self.script();
        // This port opens last, so a ready pod answers on all others.
        ports.push(probe_port);
        let server = Server {
            ports,
            ready_after: self.behaviour.ready_after.mean(),
            service_time: self.behaviour.service_time.mean(),
            stops_after: self.stops_after(&script),
        };
        let behaviour = json!({
            "readyAfter": format_duration(server.ready_after),
            "serviceTime": format_duration(server.service_time),
            "stopsAfter": format_duration(server.stops_after),
        });
        let mut start_up = server.ready_after;
        let mut manifest = payload_container(&self.container.name, &PodRole::Server(server));
        let written = json!(self.container);
        manifest["ports"] = written.list("ports").iter().map(|it| only(it, "name containerPort protocol")).collect();
        // The simulator takes a probe of an undeclared port for an error, if others are declared.
        if let Some(declared) = manifest["ports"].as_array_mut().filter(|ports| !ports.is_empty()) {
            declared.push(json!({ "containerPort": probe_port }));
        }
        if self.container.is_sidecar() {
            manifest["restartPolicy"] = "Always".into();
        }
        for (name, probe) in PROBES.into_iter().zip(self.container.probes()) {
            if let Some(probe) = probe {
                manifest[name] = probe_of(probe, probe_port);
            }
        }
        for probe in [&self.container.startup_probe, &self.container.readiness_probe].into_iter().flatten() {
            let period = Duration::from_secs(probe.period_seconds.unwrap_or(PROBE_PERIOD));
            start_up += Duration::from_secs(probe.initial_delay_seconds.unwrap_or(0));
            start_up += period * probe.success_threshold.unwrap_or(1);
        }
        let [post_start, pre_stop] = self.hook_seconds(&script);
        for (name, seconds) in [("postStart", post_start), ("preStop", pre_stop)] {
            if seconds > 0 {
                manifest["lifecycle"][name] = json!({ "sleep": { "seconds": seconds } });
            }
        }
        Placeholder { manifest, behaviour, start_up: start_up + Duration::from_secs(1) * post_start }
    }

    fn stops_after(&self, script: &Script) -> Duration {
        if let Some(described) = &self.behaviour.stops_after {
            return described.mean();
        }
        match script.main.as_ref().and_then(|command| command.stop(AGE_AT_STOP)) {
            Some(it) => it.exit.after.min(Duration::from_secs(1) * self.pod.grace_period_seconds() + LAST_GRACE),
            None => presets::container_stop().mean(),
        }
    }

    /// How long `postStart` and `preStop` take. The API allows no sleep beyond the grace period.
    fn hook_seconds(&self, script: &Script) -> [u64; 2] {
        let Some(hooks) = &self.container.lifecycle else { return [0; 2] };
        [(&hooks.post_start, script.post_start), (&hooks.pre_stop, script.pre_stop)].map(|(hook, script)| {
            let Some(hook) = hook else { return 0 };
            let rest = script.and_then(HookScript::command).map_or(0, |command| command.takes.as_secs());
            hook.sleep_seconds().unwrap_or(0).saturating_add(rest).min(self.pod.grace_period_seconds())
        })
    }
}

/// HTTP, HTTPS and gRPC probes wait for a response. TCP and exec probes don't.
fn probe_of(original: &Probe, port: u16) -> Value {
    let mut probe = only(&json!(original), PROBE_TIMES);
    let is_request = original.http_get.is_some() || original.grpc.is_some();
    probe[if is_request { "httpGet" } else { "tcpSocket" }] = json!({ "port": port });
    probe
}

pub fn payload_container(name: &str, role: &PodRole) -> Value {
    json!({
        "name": name,
        "command": [PROGRAM, "payload", json!(role).to_string()],
        "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
    })
}
