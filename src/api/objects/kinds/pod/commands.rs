//! The command lines of a container, as its kubelet passes them to the container runtime.

use std::sync::Arc;

use clustersim_base::SortedMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::environment::{Environment, Instance, Resolver, UNKNOWN, expand};
use super::surroundings::below;
use super::{Container, Hook, KubeletRequest, PodSpec, Privileges, Probe, Surroundings};
use crate::images::{Contents, Role, is_common_tool, well_known};

use crate::imported::REDACTED;

/// The command lines of a container and their surroundings. A command line is `None` if the
/// container has none, or if the pod alone does not decide its words.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Commands {
    /// `command` and `args`. Empty for the default command of a bare image.
    pub main: Option<Vec<String>>,
    /// The liveness, readiness and startup probe, each with its timeout in seconds.
    pub probes: [Option<(Vec<String>, u64)>; 3],
    /// The requests of these probes, if they go over the network.
    pub probe_requests: [Option<KubeletRequest>; 3],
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
    pub image: Arc<Contents>,
    /// The image has decided `main`.
    pub is_of_image: bool,
    /// `None` if it is not known.
    pub user: Option<u64>,
    pub privileges: Privileges,
    pub workdir: String,
    /// See [`PodSpec::shared_mounts`].
    pub shared: SortedMap<String, SharedMount>,
    /// In a served cluster: all variables and files, but not the values of Secrets.
    pub surroundings: Option<Arc<Surroundings>>,
}

/// A volume that has only what containers write.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SharedMount {
    pub volume: String,
    pub sub_path: String,
    /// It outlasts the pod.
    pub is_lasting: bool,
    /// Set for a folder of the node that the kubelet creates.
    pub host_path: Option<String>,
}

impl Commands {
    /// Forgets what the table of well-known images has said, but for the folder of static files.
    pub fn doubt_image(&mut self) {
        self.image = Arc::new(Contents { web_root: self.image.web_root.clone(), ..Contents::default() });
        if self.is_of_image {
            self.main = None;
            self.surroundings = None;
        }
    }
}

impl Container {
    /// The command line that a container runs in this image. `given` is its `command` and `args`,
    /// expanded.
    pub(super) fn command_line(
        &self,
        given: &[String],
        image: &Contents,
        may_have: &dyn Fn(&str) -> bool,
    ) -> Option<Vec<String>> {
        if !self.list("command").is_empty() {
            return Some(given.to_vec());
        }
        let words = image.command_line(given);
        let stand_in = image.stand_in(words.as_deref().unwrap_or(given), may_have);
        stand_in.or(words.filter(|words| !words.is_empty() || image.role == Role::Shell))
    }

    /// Whether the container has no `command`, and its `args` begin with a shell or a common tool.
    pub fn has_tool_as_argument(&self) -> bool {
        self.list("command").is_empty() && self.list("args").first().and_then(Value::as_str).is_some_and(is_common_tool)
    }

    /// Whether the container runs only the default command of a well-known server, which needs no
    /// variable. Its [`Commands`] are then the same in all pods of a template.
    pub fn is_default_server(&self) -> bool {
        self.list("command").is_empty()
            && self.list("args").is_empty()
            && self.lifecycle.is_none()
            && self.probes().into_iter().flatten().all(|probe| probe.exec.is_none())
            && well_known(&self.image).is_some_and(|image| image.server.is_some() && image.requires.is_empty())
    }

    pub(super) fn workdir(&self, image: &Contents) -> String {
        let own = self.rest.get("workingDir").and_then(Value::as_str);
        own.or(Some(&*image.workdir).filter(|path| !path.is_empty())).unwrap_or("/").to_owned()
    }
}

/// The part of a lifecycle hook that happens in the container.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum HookAction {
    Exec {
        words: Vec<String>,
        /// The seconds at the beginning of the command that the kubelet waits itself.
        sleep: u64,
    },
    Get(KubeletRequest),
}

impl HookAction {
    pub fn request(&self) -> Option<&KubeletRequest> {
        match self {
            HookAction::Exec { .. } => None,
            HookAction::Get(request) => Some(request),
        }
    }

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
        let probes = container.probes();
        let lifecycle = container.lifecycle.as_ref();
        let is_other = |port: u16| container.ports.iter().all(|own| own.container_port != port);
        let mut probed = probes.into_iter().flatten().filter_map(|probe| container.port_of(probe));
        let probes_other_port = !container.ports.is_empty() && probed.any(is_other);
        // Otherwise the entrypoint of the image decides what the arguments mean.
        let image = well_known(&container.image);
        let may_end = |image: &Arc<Contents>| {
            matches!(image.role, Role::Shell | Role::Ends)
                || image.server.is_some()
                || !container.list("args").is_empty()
        };
        let has_main = !container.list("command").is_empty()
            || image.is_some_and(may_end)
            || container.has_tool_as_argument() && self.init_containers.iter().all(|it| it.name != container.name);
        if !has_main
            && lifecycle.is_none()
            && !probes_other_port
            && probes.into_iter().flatten().all(|probe| probe.exec.is_none())
        {
            return None;
        }
        Some(self.commands_in(container, instance, image.cloned().unwrap_or_default()))
    }

    fn probe_requests(&self, container: &Container) -> [Option<KubeletRequest>; 3] {
        container.probes().map(|probe| {
            let probe = probe.as_ref()?;
            let action = probe.http_get.as_ref().or(probe.tcp_socket.as_ref()).or(probe.grpc.as_ref())?;
            let request = self.request(container, &|name| action.get(name), probe.http_get.is_some())?;
            Some(KubeletRequest { is_grpc: probe.grpc.is_some(), ..request })
        })
    }

    /// The mounts of `emptyDir` volumes, claims and new folders of the node, by their paths.
    pub fn shared_mounts(&self, container: &Container) -> SortedMap<String, SharedMount> {
        let mut all = SortedMap::new();
        for mount in container.list("volumeMounts").iter().filter(|mount| mount["subPathExpr"].is_null()) {
            let text = |field: &str| mount[field].as_str().unwrap_or_default().trim_end_matches('/').to_owned();
            let Some(volume) = self.volumes.iter().find(|volume| mount["name"] == *volume.name) else { continue };
            let host_path = volume.rest.get("hostPath").and_then(new_folder_of_node);
            let is_lasting = volume.persistent_volume_claim.is_some() || host_path.is_some();
            // A volume without a source is an `emptyDir`, and an ephemeral claim begins empty too.
            if is_lasting || volume.rest.keys().all(|source| source == "emptyDir") {
                all.insert(
                    text("mountPath"),
                    SharedMount { volume: text("name"), sub_path: text("subPath"), is_lasting, host_path },
                );
            }
        }
        all
    }

    /// The command lines of a container whose image has these contents.
    pub fn commands_in(&self, container: &Container, instance: Instance<'_>, image: Arc<Contents>) -> Commands {
        let field = |name: &str| container.rest.get(name).unwrap_or(&Value::Null);
        let command = list(field("command"));
        let args = list(field("args"));
        let probes = container.probes();
        let lifecycle = container.lifecycle.as_ref();
        let probe_requests = self.probe_requests(container);
        let Environment { variables, has_others, .. } =
            Resolver { spec: self, container, instance, sources: None }.environment();
        let is_known = |text: &String| !text.contains(UNKNOWN);
        let expanded = |words: &[Value]| -> Option<Vec<String>> {
            words.iter().map(|word| expand(word.as_str()?, &variables, has_others).filter(is_known)).collect()
        };
        let probe = |probe: &Probe| {
            Some((expanded(list(probe.exec.as_ref()?.get("command")?))?, probe.timeout_seconds.unwrap_or(1).max(1)))
        };
        let mounts = self.writable_mounts(container);
        let shared = self.shared_mounts(container);
        let may_have_data = mounts.iter().any(|(path, is_writable)| {
            path != "/" && *is_writable && shared.get(path).is_none_or(|mount| mount.is_lasting)
        });
        let may_have = |name: &str| has_others || may_have_data || variables.contains_key(name);
        let mut commands = Commands {
            main: expanded(&[command, args].concat())
                .and_then(|given| container.command_line(&given, &image, &may_have)),
            is_of_image: command.is_empty() && image.role != Role::Shell,
            user: self.security(container, "runAsUser").as_u64().or(image.user_id()),
            privileges: self.privileges(container, &image),
            workdir: container.workdir(&image),
            image,
            shared,
            probes: probes.map(|given| given.as_ref().and_then(probe)),
            probe_requests,
            post_start: lifecycle.and_then(|it| self.hook_action(container, it.post_start.as_ref()?)),
            pre_stop: lifecycle.and_then(|it| self.hook_action(container, it.pre_stop.as_ref()?)),
            termination_message: TerminationMessage {
                path: field("terminationMessagePath").as_str().unwrap_or("/dev/termination-log").to_owned(),
                falls_back_to_logs: field("terminationMessagePolicy") == "FallbackToLogsOnError",
            },
            environment: SortedMap::new(),
            surroundings: None,
            mounts,
            has_input: *field("stdin") == true || *field("tty") == true,
            has_init: ["shareProcessNamespace", "hostPID"].iter().any(|name| self.rest.get(name) == Some(&true.into())),
        };
        let hooks = commands.post_start.iter().chain(&commands.pre_stop).filter_map(HookAction::words);
        let lines = commands.probes.iter().flatten().map(|(words, _)| words).chain(&commands.main).chain(hooks);
        let used = variables.iter().filter(|(name, _)| {
            *name == "PATH"
                || !commands.image.files.is_empty()
                || lines.clone().flatten().any(|word| word.contains(name.as_str()))
        });
        commands.environment = used
            .map(|(name, variable)| (name.clone(), variable.value.clone()))
            .filter(|(_, value)| is_known(value))
            .collect();
        let of_image =
            commands.image.variables.iter().filter(|(name, _)| !has_others && !variables.contains_key(*name));
        commands.environment.extend(of_image.map(|(name, value)| (name.clone(), value.clone())));
        for name in commands.image.server.iter().flat_map(|server| server.variables()) {
            if has_others || variables.contains_key(name) {
                let value = variables.get(name).map_or(UNKNOWN, |variable| &variable.value);
                commands.environment.insert(name.clone(), value.to_owned());
            }
        }
        commands
    }

    /// `None` if the kubelet only sleeps, or if an import has masked the command.
    fn hook_action(&self, container: &Container, hook: &Hook) -> Option<HookAction> {
        if let Some(get) = hook.rest.get("httpGet") {
            return self.request(container, &|name| get.get(name), true).map(HookAction::Get);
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

/// The path of a `hostPath` volume, unless a new node may have it already.
fn new_folder_of_node(source: &Value) -> Option<String> {
    const OF_SYSTEM: &str = "/dev /etc /lib /opt/cni /proc /run /sys /usr /var/lib/cni /var/lib/containerd \
                             /var/lib/docker /var/lib/kubelet /var/log /var/run /var/tmp";
    let path = source["path"].as_str()?.trim_end_matches('/');
    let overlaps = |folder: &str| below(path, folder).or(below(folder, path)).is_some();
    let is_new = source["type"] == "DirectoryOrCreate" && path != "/tmp" && !OF_SYSTEM.split(' ').any(overlaps);
    is_new.then(|| path.to_owned())
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
