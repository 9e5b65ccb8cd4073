//! The fields of a pod spec that decide whether its containers can start, and whether it is ready.

use serde_json::Value;

use super::{Container, PodSpec, ResourceList, Volume};
use crate::quantity::Quantity;

impl PodSpec {
    /// Whether the pod gets a volume with the token of its ServiceAccount.
    pub fn mounts_token(&self) -> bool {
        self.rest.get("automountServiceAccountToken").is_none_or(|wanted| *wanted != false)
    }

    /// The first `gitRepo` volume that a container mounts. Kubelets have had no driver for it since
    /// Kubernetes 1.33.
    pub fn git_repo_volume(&self) -> Option<&Volume> {
        let is_mounted = |volume: &&Volume| {
            let containers = self.init_containers.iter().chain(&self.containers);
            containers.flat_map(|container| container.list("volumeMounts")).any(|mount| mount["name"] == *volume.name)
        };
        self.volumes.iter().filter(|volume| volume.rest.get("gitRepo").is_some_and(Value::is_object)).find(is_mounted)
    }

    /// The types of the conditions that must be true for the pod to be ready.
    pub fn readiness_gates(&self) -> impl Iterator<Item = &str> {
        let gates = self.rest.get("readinessGates").and_then(Value::as_array);
        gates.into_iter().flatten().filter_map(|gate| gate["conditionType"].as_str())
    }

    /// `os.name`: the operating system that the pod needs.
    pub fn os(&self) -> Option<&str> {
        self.rest.get("os")?["name"].as_str()
    }

    /// A field of the security context. That of the container overrides that of the pod.
    pub fn security<'a>(&'a self, container: &'a Container, name: &str) -> &'a serde_json::Value {
        let contexts = [&container.rest, &self.rest].into_iter().filter_map(|rest| rest.get("securityContext"));
        contexts.map(|context| &context[name]).find(|value| !value.is_null()).unwrap_or(&serde_json::Value::Null)
    }

    /// Whether the container has `runAsNonRoot` and the user 0.
    pub fn breaks_non_root_policy(&self, container: &Container) -> bool {
        *self.security(container, "runAsNonRoot") == true && *self.security(container, "runAsUser") == 0
    }

    /// The memory limit of the cgroup around all containers. There is one if the pod or each of its
    /// containers has a limit (k/k `pkg/kubelet/cm/helpers_linux.go`, ResourceConfigForPod).
    pub fn pod_memory_limit(&self) -> Option<Quantity> {
        let of_pod = self.resources.as_ref().and_then(|resources| memory(&resources.limits));
        let mut containers = self.init_containers.iter().chain(&self.containers);
        let is_limited = of_pod.is_some() || containers.all(|container| container.memory_limit().is_some());
        if is_limited { memory(&self.limits()) } else { None }
    }
}

impl Container {
    /// `None` if the container has no memory limit, or a limit of 0.
    pub fn memory_limit(&self) -> Option<Quantity> {
        memory(&self.resources.limits)
    }
}

fn memory(limits: &ResourceList) -> Option<Quantity> {
    limits.get("memory").copied().filter(|limit| !limit.is_zero())
}

/// The sysctls that every kubelet and Pod Security allow, with the minor version that added them.
pub const SAFE_SYSCTLS: [(u32, &str); 6] = [
    (0, "kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.tcp_syncookies net.ipv4.ping_group_range"),
    (0, "net.ipv4.ip_unprivileged_port_start"),
    (27, "net.ipv4.ip_local_reserved_ports"),
    (
        29,
        "net.ipv4.tcp_keepalive_time net.ipv4.tcp_fin_timeout net.ipv4.tcp_keepalive_intvl net.ipv4.tcp_keepalive_probes",
    ),
    (32, "net.ipv4.tcp_rmem net.ipv4.tcp_wmem"),
    (37, "net.ipv4.tcp_slow_start_after_idle net.ipv4.tcp_notsent_lowat"),
];
