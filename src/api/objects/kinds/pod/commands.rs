//! The command lines of a container, as its kubelet passes them to the container runtime.

use std::sync::Arc;

use clustersim_base::SortedMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::environment::{Environment, Instance, Resolver, UNKNOWN, expand};
use super::{Container, Hook, PodSpec, Probe, RequestedPort, Surroundings};
use crate::image_reference::is_bare;
use crate::imported::REDACTED;

/// The command lines of a container and their surroundings. A command line is `None` if the
/// container has none, or if the pod alone does not decide its words.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Commands {
    /// `command` and `args`. Empty for the default command of a bare image.
    pub main: Option<Vec<String>>,
    /// The liveness, readiness and startup probe, each with its timeout in seconds.
    pub probes: [Option<(Vec<String>, u64)>; 3],
    /// The ports of these probes, if they go over the network.
    pub probe_ports: [Option<RequestedPort>; 3],
    pub post_start: Option<HookAction>,
    pub pre_stop: Option<HookAction>,
    pub termination_message: TerminationMessage,
    /// The variables that the command lines mention, as far as their values are known.
    pub environment: SortedMap<String, String>,
    /// Whether each volume is writable, by its path. `/` stands for the container's own files.
    pub mounts: SortedMap<String, bool>,
    /// A read from its input blocks.
    pub has_input: bool,
    /// The containers share their processes, so that the command is not process 1.
    pub has_init: bool,
    /// In a served cluster: all variables and files, but not the values of Secrets.
    pub surroundings: Option<Arc<Surroundings>>,
}

/// The part of a lifecycle hook that happens in the container.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum HookAction {
    Exec {
        words: Vec<String>,
        /// The seconds at the beginning of the command that the kubelet waits itself.
        sleep: u64,
    },
    Get(RequestedPort),
}

impl HookAction {
    pub fn words(&self) -> Option<&Vec<String>> {
        match self {
            HookAction::Exec { words, .. } => Some(words),
            HookAction::Get(_) => None,
        }
    }
}

/// Where the kubelet finds the termination message of a container.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct TerminationMessage {
    pub path: String,
    /// The policy is `FallbackToLogsOnError`.
    pub falls_back_to_logs: bool,
}

impl PodSpec {
    /// The command lines of a container. `None` if it has no known ones.
    pub fn commands(&self, container: &Container, instance: Instance<'_>) -> Option<Commands> {
        let field = |name: &str| container.rest.get(name).unwrap_or(&Value::Null);
        let (command, args) = (list(field("command")), list(field("args")));
        let probes = [&container.liveness_probe, &container.readiness_probe, &container.startup_probe];
        let lifecycle = container.lifecycle.as_ref();
        let probe_ports = probes.map(|probe| {
            let probe = probe.as_ref()?;
            let action = probe.http_get.as_ref().or(probe.tcp_socket.as_ref()).or(probe.grpc.as_ref())?;
            let port = self.requested_port(container, &|name| action.get(name))?;
            // A gRPC probe asks a health service, like a request with a path.
            Some(RequestedPort { is_undeclared: port.is_undeclared && probe.grpc.is_none(), ..port })
        });
        let is_other = |port: &RequestedPort| container.ports.iter().all(|own| own.container_port != port.number);
        let probes_other_port = !container.ports.is_empty() && probe_ports.iter().flatten().any(is_other);
        // Otherwise the entrypoint of the image decides what the arguments mean.
        let has_main = !command.is_empty() || is_bare(&container.image);
        if !has_main
            && lifecycle.is_none()
            && !probes_other_port
            && probes.into_iter().flatten().all(|probe| probe.exec.is_none())
        {
            return None;
        }
        let Environment { variables, has_others, .. } =
            Resolver { spec: self, container, instance, sources: None }.environment();
        let is_known = |text: &String| !text.contains(UNKNOWN);
        let expanded = |words: &[Value]| -> Option<Vec<String>> {
            words.iter().map(|word| expand(word.as_str()?, &variables, has_others).filter(is_known)).collect()
        };
        let probe = |probe: &Probe| {
            Some((expanded(list(probe.exec.as_ref()?.get("command")?))?, probe.timeout_seconds.unwrap_or(1).max(1)))
        };
        let mut commands = Commands {
            main: expanded(&[command, args].concat()).filter(|_| has_main),
            probes: probes.map(|given| given.as_ref().and_then(probe)),
            probe_ports,
            post_start: lifecycle.and_then(|it| self.hook_action(container, it.post_start.as_ref()?)),
            pre_stop: lifecycle.and_then(|it| self.hook_action(container, it.pre_stop.as_ref()?)),
            termination_message: TerminationMessage {
                path: field("terminationMessagePath").as_str().unwrap_or("/dev/termination-log").to_owned(),
                falls_back_to_logs: field("terminationMessagePolicy") == "FallbackToLogsOnError",
            },
            environment: SortedMap::new(),
            surroundings: None,
            mounts: self.writable_mounts(container),
            has_input: *field("stdin") == true || *field("tty") == true,
            has_init: ["shareProcessNamespace", "hostPID"].iter().any(|name| self.rest.get(name) == Some(&true.into())),
        };
        let hooks = commands.post_start.iter().chain(&commands.pre_stop).filter_map(HookAction::words);
        let lines = commands.probes.iter().flatten().map(|(words, _)| words).chain(&commands.main).chain(hooks);
        let used =
            variables.into_iter().filter(|(name, _)| lines.clone().flatten().any(|word| word.contains(name.as_str())));
        commands.environment =
            used.map(|(name, variable)| (name, variable.value)).filter(|(_, value)| is_known(value)).collect();
        Some(commands)
    }

    /// `None` if the kubelet only sleeps, or if an import has masked the command.
    fn hook_action(&self, container: &Container, hook: &Hook) -> Option<HookAction> {
        if let Some(get) = hook.rest.get("httpGet") {
            return self.requested_port(container, &|name| get.get(name)).map(HookAction::Get);
        }
        let words: Vec<String> = serde_json::from_value(hook.rest.get("exec")?["command"].clone()).ok()?;
        if words.iter().any(|word| word.contains(REDACTED)) {
            return None;
        }
        Some(HookAction::Exec { words, sleep: hook.sleep_seconds().unwrap_or(0) })
    }

    /// See [`Commands::mounts`].
    pub fn writable_mounts(&self, container: &Container) -> SortedMap<String, bool> {
        let field = |name: &str| container.rest.get(name).unwrap_or(&Value::Null);
        let own = ("/".to_owned(), field("securityContext")["readOnlyRootFilesystem"] != true);
        list(field("volumeMounts")).iter().filter_map(|mount| self.mount(mount)).chain([own]).collect()
    }

    /// The path of a mount, and whether it is writable.
    fn mount(&self, mount: &Value) -> Option<(String, bool)> {
        let volume = self.volumes.iter().find(|volume| mount["name"] == *volume.name);
        let has = |source: &&str| volume.is_some_and(|volume| volume.rest.get(source).is_some());
        let is_locked =
            mount["readOnly"] == true || ["configMap", "downwardAPI", "projected", "secret"].iter().any(has);
        Some((mount["mountPath"].as_str()?.to_owned(), !is_locked))
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
