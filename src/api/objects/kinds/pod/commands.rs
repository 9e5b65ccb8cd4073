//! The command lines of a container, as its kubelet passes them to the container runtime.

use std::sync::Arc;

use clustersim_base::SortedMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Container, Hook, Pod, PodSpec, Probe, RequestedPort, Surroundings};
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
    /// The command lines of a container. `None` if it has no known ones. Without `pod`, the fields
    /// that differ between the pods of a template have the value 0.
    pub fn commands(&self, container: &Container, pod: Option<&Pod>) -> Option<Commands> {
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
        let variables = variables(container, pod);
        let expanded = |words: &[Value]| -> Option<Vec<String>> {
            words
                .iter()
                .map(|word| expand(word.as_str()?, &variables, container.rest.get("envFrom").is_some()))
                .collect()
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
        commands.environment = used.filter_map(|(name, value)| Some((name, value?))).collect();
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

/// The value of each variable. It is `None` if another object has it, or if it is masked.
pub(super) type Variables = SortedMap<String, Option<String>>;

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn variables(container: &Container, pod: Option<&Pod>) -> Variables {
    let own = |path: &str| {
        let Some(pod) = pod else { return Some("0".to_owned()) };
        let value = match path.trim_end_matches("']").split_once("['").unwrap_or((path, "")) {
            ("metadata.name", _) => &pod.meta.name,
            ("metadata.namespace", _) => &pod.meta.namespace,
            ("spec.nodeName", _) => pod.node.as_ref()?,
            ("metadata.labels", key) => pod.meta.label(key)?,
            ("metadata.annotations", key) => pod.meta.annotations.get(key)?,
            _ => return None,
        };
        Some(value.to_string()).filter(|value| value != REDACTED)
    };
    // The Job controller adds the index to each pod of an indexed Job.
    let mut variables = Variables::from_iter(pod.is_none().then(|| ("JOB_COMPLETION_INDEX".to_owned(), own(""))));
    for variable in container.rest.get("env").map_or(&[][..], list) {
        let value = match variable.get("valueFrom").filter(|source| !source.is_null()) {
            Some(source) => source["fieldRef"]["fieldPath"].as_str().and_then(own),
            None => expand(
                variable["value"].as_str().unwrap_or_default(),
                &variables,
                container.rest.get("envFrom").is_some(),
            ),
        };
        variables.insert(variable["name"].as_str().unwrap_or_default().to_owned(), value);
    }
    variables
}

/// Replaces `$(NAME)` and `$$` (k/k `third_party/forked/golang/expansion`). A reference to no
/// variable stays, unless the container `has_others`: by custom, these have no small letters.
pub(super) fn expand(text: &str, variables: &Variables, has_others: bool) -> Option<String> {
    /// A value can repeat earlier ones, and so grow without bounds. This is Linux's limit.
    const LONGEST: usize = 128 << 10;
    let (mut expanded, mut rest) = (String::new(), Some(text).filter(|text| !text.contains(REDACTED))?);
    while let Some((before, after)) = rest.split_once('$').filter(|_| expanded.len() <= LONGEST) {
        expanded.push_str(before);
        let reference = after.strip_prefix('(').and_then(|inner| inner.split_once(')'));
        rest = reference.map_or(after.strip_prefix('$').unwrap_or(after), |(_, rest)| rest);
        let may_exist = |name: &str| has_others && name.chars().all(|it| matches!(it, 'A'..='Z' | '0'..='9' | '_'));
        match reference.map(|(name, _)| (name, variables.get(name))) {
            None => expanded.push('$'),
            Some((_, Some(value))) => expanded.push_str(value.as_ref()?),
            Some((name, None)) if may_exist(name) => return None,
            Some((name, None)) => expanded.extend(["$(", name, ")"]),
        }
    }
    Some(expanded + rest).filter(|expanded| expanded.len() <= LONGEST)
}
