//! Validation of containers (k/k `pkg/apis/core/validation`).

use clustersim_base::SortedSet;
use serde_json::Value;

use super::super::{Container, Lifecycle, PodSpec, Probe, Resources};
use crate::validation::{Flaw, PORT_RANGE, Violation, Violations, dns_label, port_name, qualified_name};

/// Why an init container may not have a field.
const ONLY_SIDECARS: &str = "may not be set for init containers without restartPolicy=Always";

/// Checks all containers of a spec. `at` is the path of the spec. If `has_all_volumes`, containers
/// may only mount volumes of the spec.
pub(super) fn check(spec: &PodSpec, at: &str, has_all_volumes: bool, found: &mut Vec<Violation>) {
    let mut names: Vec<&str> = Vec::new();
    for (list, containers) in [("containers", &spec.containers), ("initContainers", &spec.init_containers)] {
        let mut host_ports = SortedSet::new();
        for (number, container) in containers.iter().enumerate() {
            let at = format!("{at}.{list}[{number}]");
            check_container(container, spec, &at, found);
            if list == "initContainers" && !container.is_sidecar() {
                only_sidecars(container, &at, found);
            }
            if names.contains(&container.name.as_str()) {
                found.duplicate(format!("{at}.name"), &*container.name);
            }
            names.push(&container.name);
            for (number, port) in container.ports.iter().enumerate() {
                let Some(host_port) = port.host_port.filter(|host_port| *host_port > 0) else { continue };
                let protocol = if port.protocol.is_empty() { "TCP" } else { &port.protocol };
                let id = format!("{protocol}/{}/{host_port}", port.host_ip);
                if !host_ports.insert(id.clone()) {
                    let message = format!("\"{id}\"");
                    found.add(Flaw::Duplicate, format!("{at}.ports[{number}].hostPort"), message);
                }
            }
            check_mounts(spec, container, &at, has_all_volumes, found);
        }
    }
}

fn check_container(container: &Container, spec: &PodSpec, at: &str, found: &mut Vec<Violation>) {
    found.require_if(container.image.is_empty(), format!("{at}.image"), "");
    if container.name.is_empty() {
        found.required(format!("{at}.name"), "");
    } else {
        found.check_text(format!("{at}.name"), &container.name, dns_label);
    }
    let mut names: Vec<&str> = Vec::new();
    for (number, port) in container.ports.iter().enumerate() {
        let at = format!("{at}.ports[{number}]");
        found.require_if(port.container_port == 0, format!("{at}.containerPort"), "");
        if port.host_port == Some(0) {
            found.invalid(format!("{at}.hostPort"), 0, PORT_RANGE);
        }
        if !port.name.is_empty() {
            if let Some(why) = port_name(&port.name) {
                found.invalid(format!("{at}.name"), &*port.name, &why);
            } else if names.contains(&port.name.as_str()) {
                found.duplicate(format!("{at}.name"), &*port.name);
            }
            names.push(&port.name);
        }
        if !matches!(&*port.protocol, "" | "TCP" | "UDP" | "SCTP") {
            found.unsupported(format!("{at}.protocol"), &*port.protocol, &["SCTP", "TCP", "UDP"]);
        }
    }
    for (name, probe) in probes(container) {
        if let Some(probe) = probe {
            check_probe(name, probe, &format!("{at}.{name}"), found);
        }
    }
    if let Some(lifecycle) = &container.lifecycle {
        check_sleeps(lifecycle, spec.grace_period_seconds(), &format!("{at}.lifecycle"), found);
    }
    check_environment(container, at, found);
    check_resources(&container.resources, &format!("{at}.resources"), found);
}

fn probes(container: &Container) -> [(&'static str, &Option<Probe>); 3] {
    [
        ("livenessProbe", &container.liveness_probe),
        ("readinessProbe", &container.readiness_probe),
        ("startupProbe", &container.startup_probe),
    ]
}

fn only_sidecars(container: &Container, at: &str, found: &mut Vec<Violation>) {
    if container.lifecycle.is_some() {
        found.forbidden(format!("{at}.lifecycle"), ONLY_SIDECARS);
    }
    for (name, _) in probes(container).iter().filter(|(_, probe)| probe.is_some()) {
        found.forbidden(format!("{at}.{name}"), ONLY_SIDECARS);
    }
}

fn check_probe(name: &str, probe: &Probe, at: &str, found: &mut Vec<Violation>) {
    let handlers = [&probe.exec, &probe.http_get, &probe.tcp_socket, &probe.grpc].into_iter().flatten().count();
    if handlers == 0 {
        found.required(at, "must specify a handler type");
    } else if handlers > 1 {
        found.forbidden(at, "may not specify more than 1 handler type");
    }
    for (handler, fields) in [("httpGet", &probe.http_get), ("tcpSocket", &probe.tcp_socket), ("grpc", &probe.grpc)] {
        let Some(port) = fields.as_ref().and_then(|fields| fields.get("port")) else { continue };
        let why = match port {
            Value::String(name) => port_name(name),
            number => {
                let is_port = number.as_u64().is_some_and(|number| (1..=65_535).contains(&number));
                (!is_port).then(|| PORT_RANGE.to_owned())
            }
        };
        if let Some(why) = why {
            found.invalid(format!("{at}.{handler}.port"), port.clone(), &why);
        }
    }
    if name != "readinessProbe" && probe.success_threshold.is_some_and(|successes| successes != 1) {
        let successes = probe.success_threshold.unwrap_or_default();
        found.invalid(format!("{at}.successThreshold"), successes, "must be 1");
    }
}

/// A hook can't sleep for longer than the pod's grace period (`validateSleepAction`).
fn check_sleeps(lifecycle: &Lifecycle, grace: u64, at: &str, found: &mut Vec<Violation>) {
    for (name, hook) in [("postStart", &lifecycle.post_start), ("preStop", &lifecycle.pre_stop)] {
        let sleep = hook.as_ref().and_then(|hook| hook.sleep.as_ref());
        if let Some(sleep) = sleep.filter(|sleep| sleep.seconds > grace) {
            let why = format!("must be non-negative and less than terminationGracePeriodSeconds ({grace})");
            found.invalid(format!("{at}.{name}.sleep"), sleep.seconds, &why);
        }
    }
}

/// `ValidateEnv`, with the feature RelaxedEnvironmentVariableValidation.
fn check_environment(container: &Container, at: &str, found: &mut Vec<Violation>) {
    let variables = container.rest.get("env").and_then(Value::as_array).into_iter().flatten();
    for (number, variable) in variables.enumerate() {
        let at = format!("{at}.env[{number}]");
        let name = variable["name"].as_str().unwrap_or_default();
        if name.is_empty() {
            found.required(format!("{at}.name"), "");
        } else if name.chars().any(|letter| !(' '..='~').contains(&letter) || letter == '=') {
            let why =
                "a valid environment variable name must consist only of printable ASCII characters other than '='";
            found.invalid(format!("{at}.name"), name, why);
        }
        let Some(source) = variable["valueFrom"].as_object() else { continue };
        let at = format!("{at}.valueFrom");
        if variable["value"].as_str().is_some_and(|value| !value.is_empty()) {
            found.invalid(at, "", "may not be specified when `value` is not empty");
        } else if source.is_empty() {
            let why = "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`";
            found.invalid(at, "", why);
        } else if source.len() > 1 {
            found.invalid(at, "", "may not have more than one field specified at a time");
        }
    }
}

/// Whether a resource is one of Kubernetes itself (`IsNativeResource`).
fn is_native(name: &str) -> bool {
    !name.contains('/') || name.contains("kubernetes.io/")
}

/// `ValidateResourceRequirements`
pub(super) fn check_resources(resources: &Resources, at: &str, found: &mut Vec<Violation>) {
    for (list, amounts) in [("limits", &resources.limits), ("requests", &resources.requests)] {
        for (name, amount) in amounts {
            let at = format!("{at}.{list}[{name}]");
            let is_known = matches!(&**name, "cpu" | "memory" | "ephemeral-storage") || name.starts_with("hugepages-");
            if let Some(why) = qualified_name(name) {
                found.invalid(at.clone(), &**name, &why);
            } else if !name.contains('/') && !is_known {
                let why = "must be a standard resource type or fully qualified";
                found.invalid(at.clone(), &**name, why);
                found.invalid(at.clone(), &**name, "must be a standard resource for containers");
            }
            if amount.is_negative() {
                let why = "must be greater than or equal to 0";
                found.invalid(at, amount.to_string(), why);
            } else if !is_native(name) && amount.milli_value() % 1000 != 0 {
                found.invalid(at, amount.to_string(), "must be an integer");
            }
        }
    }
    for (name, request) in &resources.requests {
        // Extended resources and huge pages can't be overcommitted.
        let is_exact = !is_native(name) || name.starts_with("hugepages-");
        match resources.limits.get(name) {
            Some(limit) if is_exact && request != limit => {
                let why = format!("must be equal to {name} limit of {limit}");
                found.invalid(format!("{at}.requests"), request.to_string(), &why);
            }
            Some(limit) if request > limit => {
                let why = format!("must be less than or equal to {name} limit of {limit}");
                found.invalid(format!("{at}.requests"), request.to_string(), &why);
            }
            None if is_exact => {
                let why = "Limit must be set for non overcommitable resources";
                found.required(format!("{at}.limits"), why);
            }
            _ => {}
        }
    }
}

fn check_mounts(spec: &PodSpec, container: &Container, at: &str, has_all_volumes: bool, found: &mut Vec<Violation>) {
    for (list, target) in [("volumeMounts", "mountPath"), ("volumeDevices", "devicePath")] {
        let mounts = container.rest.get(list).and_then(Value::as_array);
        let mut targets = SortedSet::new();
        for (number, mount) in mounts.into_iter().flatten().enumerate() {
            let at = format!("{at}.{list}[{number}]");
            let name = mount["name"].as_str().unwrap_or("");
            if name.is_empty() {
                found.required(format!("{at}.name"), "");
            } else if has_all_volumes && !spec.volumes.iter().any(|volume| volume.name == *name) {
                found.add(Flaw::NotFound, format!("{at}.name"), format!("\"{name}\""));
            }
            let path = mount[target].as_str().unwrap_or("");
            if path.is_empty() {
                found.required(format!("{at}.{target}"), "");
            } else if !targets.insert(path) {
                found.invalid(format!("{at}.{target}"), path, "must be unique");
            }
        }
    }
}
