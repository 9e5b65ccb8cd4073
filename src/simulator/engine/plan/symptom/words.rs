//! Symptoms in words: what is broken, why, and what to do.

use std::fmt;

use clustersim_base::Duration;
use clustersim_base::words::{count, some_of, span};

use super::Trouble::*;
use super::{DeadAddress, FailedProbe, FailedPull, Mismatch, NodeError, ProbeError, ProbeRole, Refusal};
use super::{RegistryError, StartError, Symptom};

const NO_EVENTS: &str = "no known message in the dump says why";
const DESCRIBE: &str = "read its Events with kubectl describe";
const LOGS: &str = "read its log with kubectl logs --previous";

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.summary(), self.cause())
    }
}

impl Symptom {
    pub fn summary(&self) -> String {
        let subject = self.subject();
        let name = format!("{}/{}", subject.namespace, subject.name);
        if let Some(restarts) = self.restarts {
            return format!("a pod of {name} is ready, but only after {}", count(restarts as usize, "restart"));
        }
        match &self.trouble {
            MissingConfig(_) | Pull(_) | Start(_) | OutOfMemory(_) | Exit(_) | SharedPort(_) | Probe(_) | Starting
            | Unready => format!("a pod of {name} is not ready"),
            NoScheduler(_) | Unschedulable => format!("a pod of {name} is Pending in the dump, but gets a node here"),
            Refused(_) => format!("pods of {name} are refused in the dump, but admitted here"),
            Node(_) => format!("the node {} is not Ready", subject.name),
            NoScaling => format!("the HorizontalPodAutoscaler {name} does not scale"),
            Address(_) => format!("{name} has an address that leads nowhere"),
            Selector(_) | NoReplicas(_) => format!("the Service {name} has no endpoint"),
            TargetPort(_) | Protocol(_) => format!("the Service {name} leads to a port that its pods don't declare"),
            Backend(_) => format!("the Ingress {name} has a route that leads nowhere"),
        }
    }

    pub fn cause(&self) -> String {
        let container = match self.container.as_str() {
            "" => "the pod".to_owned(),
            name => format!("the container {name}"),
        };
        match &self.trouble {
            MissingConfig(super::MissingConfig { object, key, meant }) => {
                let lack = key.as_ref().map_or("does not exist".to_owned(), |key| format!("has no key {key}"));
                format!("the {} {} {lack}{}", object.kind, object.name, hint(meant))
            }
            Pull(FailedPull { image, error }) => format!("the image {image} can't be pulled: {}", error.words().0),
            Start(error) => format!("{container} does not start: {}", error.words().0),
            OutOfMemory(limit) if limit.is_empty() => format!("{container} is OOMKilled, and has no memory limit"),
            OutOfMemory(limit) => format!("{container} is OOMKilled at its limit of {limit}"),
            Exit(code) => format!("{container} exits with code {code}, and only its log says why"),
            SharedPort(port) => format!("{container} exits, and another one of its pod also declares the port {port}"),
            Probe(probe) => probe.cause(&container),
            Starting => "the dump may have caught it while it starts".to_owned(),
            Unready => NO_EVENTS.to_owned(),
            NoScheduler(seconds) => {
                let waited = span(Duration::from_secs((*seconds).min(u32::MAX.into())));
                format!("no scheduler has looked at it for {waited}, so the real one may be down")
            }
            Unschedulable => "the real scheduler has rules, or sees pods and volumes, that are not known".to_owned(),
            Refused(by) => by.words().to_owned(),
            Node(error) => error.words().to_owned(),
            NoScaling => "its status says that it can't read its metrics or its target".to_owned(),
            Address(address) => address.cause(),
            Selector(Mismatch { written, meant }) => format!("its selector {written} matches no pod{}", hint(meant)),
            TargetPort(Mismatch { written, meant }) => {
                format!("no container has its targetPort {written}{}", hint(meant))
            }
            Protocol(port) => format!("its port {port} does not have the protocol TCP, which they declare"),
            NoReplicas(workload) => format!("{workload} is scaled to 0"),
            Backend(Mismatch { written, meant }) => format!("there is no Service {written}{}", hint(meant)),
        }
    }

    pub fn advice(&self) -> String {
        let fixed = match &self.trouble {
            MissingConfig(super::MissingConfig { object, key, .. }) => {
                let action = key.as_ref().map_or("create".to_owned(), |key| format!("add the key {key} to"));
                return format!("{action} the {} {}, or correct the name", object.kind, object.name);
            }
            Pull(pull) => pull.error.words().1,
            Start(error) => error.words().1,
            OutOfMemory(limit) if limit.is_empty() => "request the memory that it uses",
            OutOfMemory(_) => "raise the memory limit; the dump does not show how much it needs",
            Exit(_) => LOGS,
            SharedPort(_) => "give each container of the pod a port of its own",
            Probe(probe) => probe.advice(),
            Starting => "export the cluster again",
            Unready | Unschedulable | Refused(_) | Node(_) | NoScaling => DESCRIBE,
            NoScheduler(_) => "check that kube-scheduler runs, and holds its Lease",
            Address(address) if !address.ports.is_empty() => "correct the port",
            Address(_) | Backend(_) => "correct the address, or create the Service",
            Selector(_) => "correct the selector, or the labels of the pods",
            TargetPort(_) => "correct the targetPort, or declare that port",
            Protocol(_) => "correct the protocol",
            NoReplicas(_) => "scale it up, unless something does so on demand",
        };
        fixed.to_owned()
    }
}

fn hint(meant: &Option<String>) -> String {
    meant.as_ref().map(|meant| format!(" (did you mean {meant}?)")).unwrap_or_default()
}

fn numbers(ports: &[u16]) -> String {
    some_of(ports.iter().map(u16::to_string))
}

impl FailedProbe {
    fn cause(&self, container: &str) -> String {
        let is_guess = self.error == ProbeError::Unknown && self.role != ProbeRole::Readiness;
        let mut text =
            format!("the {} of {container} {}", self.role.field(), if is_guess { "seems to fail" } else { "fails" });
        text.extend(self.port.map(|port| format!(" on the port {port}")));
        text += match self.error {
            ProbeError::Refused => " (connection refused)",
            ProbeError::Timeout => " (no answer in time)",
            ProbeError::Protocol => ", which speaks another protocol",
            ProbeError::Other | ProbeError::Unknown => "",
        };
        text.extend(self.status.map(|status| format!(" with the status {status}")));
        if !self.declared.is_empty() {
            text += &format!(", and the container declares only {}", numbers(&self.declared));
        }
        text.extend(self.kills_after.map(|seconds| format!(", and leaves it only {seconds} s to start")));
        text
    }

    fn advice(&self) -> &'static str {
        if !self.declared.is_empty() {
            "correct the port of the probe, unless the program listens there"
        } else if self.error == ProbeError::Protocol {
            "let the probe use the protocol of the port"
        } else if self.kills_after.is_some() {
            "if the program needs longer, give it that time with a startupProbe"
        } else {
            "read its log with kubectl logs, and check the probe"
        }
    }
}

impl DeadAddress {
    fn cause(&self) -> String {
        let DeadAddress { setting, host, meant, ports, full_quota } = self;
        let mut text = match host {
            Some(host) if !ports.is_empty() => {
                format!("{setting} names the Service {host} with another port than {}", numbers(ports))
            }
            Some(host) => format!("{setting} names {host}, and there is no such Service{}", hint(meant)),
            None => format!("{setting} names a Service that does not exist{}", hint(meant)),
        };
        text.extend(full_quota.as_ref().map(|quota| format!("; the quota {quota} allows no further Service")));
        text
    }
}

impl RegistryError {
    /// The cause, and the advice.
    fn words(self) -> (&'static str, &'static str) {
        const LOGIN: &str = "check the name of the image, and the login in imagePullSecrets";
        const NAME: &str = "correct the name of the image";
        const WAY: &str = "check the name of the registry, and the nodes' way to it";
        match self {
            RegistryError::NotFound => ("the registry does not have it", "correct its name or tag, or push it"),
            RegistryError::Unauthorized => ("the registry wants a login (401 Unauthorized)", LOGIN),
            RegistryError::Denied => ("the registry denies the access", LOGIN),
            RegistryError::RateLimit => ("the registry limits pulls (429)", "log in, or use a mirror"),
            RegistryError::UnknownHost => ("the name of its registry does not resolve", WAY),
            RegistryError::Unreachable => ("its registry does not answer", WAY),
            RegistryError::Certificate => ("the node does not trust its registry", "check the registry's certificate"),
            RegistryError::Platform => ("it is not built for the node's platform", "build it for that platform"),
            RegistryError::InvalidName => ("its name is not valid", NAME),
            RegistryError::Never => ("its imagePullPolicy is Never", "load it onto the nodes, or change the policy"),
            RegistryError::Unknown => (NO_EVENTS, DESCRIBE),
        }
    }
}

impl StartError {
    /// The cause, and the advice.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            StartError::RunsAsRoot => ("runAsNonRoot forbids its user", "set runAsUser to another user than 0"),
            StartError::Command => ("its command can't be executed", "correct the command, or the image"),
            StartError::Hook => ("its postStart hook fails", "correct the postStart hook"),
            StartError::Volume => ("a volume can't be attached or mounted", DESCRIBE),
            StartError::Network => ("the network plugin does not set it up", "check the network plugin on its node"),
            StartError::Unknown => (NO_EVENTS, DESCRIBE),
        }
    }
}

impl Refusal {
    fn words(self) -> &'static str {
        match self {
            Refusal::Quota => "a ResourceQuota forbids them",
            Refusal::ServiceAccount => "their ServiceAccount does not exist",
            Refusal::PodSecurity => "Pod Security forbids them",
            Refusal::Admission => "a webhook or an admission policy denies them",
            Refusal::Unknown => "their controller reports FailedCreate",
        }
    }
}

impl NodeError {
    fn words(self) -> &'static str {
        match self {
            NodeError::Silent => "its kubelet has stopped reporting",
            NodeError::Runtime => "its container runtime is down",
            NodeError::Network => "its network plugin is not ready",
            NodeError::Shutdown => "it is shutting down",
            NodeError::Unknown => "its status does not say why",
        }
    }
}
