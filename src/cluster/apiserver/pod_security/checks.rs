//! The checks of the Pod Security Standards, with the words and in the order of upstream
//! (k8s.io/pod-security-admission `policy`). A check of `restricted` replaces the check of
//! `baseline` that it includes.

use clustersim_base::SortedSet;
use clustersim_objects::Labels;
use clustersim_objects::kinds::pod::SAFE_SYSCTLS;
use clustersim_objects::print::look::Look;
use serde_json::Value;

const DEFAULT_CAPABILITIES: &str =
    "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT";
const SAFE_VOLUMES: &str = "configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret";
/// The allowed values, each list with the minor version that added it.
const SAFE_SELINUX_TYPES: [(u32, &str); 2] =
    [(0, "container_t container_init_t container_kvm_t"), (31, "container_engine_t")];
const CONFINED: &str = "RuntimeDefault Localhost";

/// A pod, and the standard that it must meet.
pub(super) struct Subject<'a> {
    pub spec: &'a Value,
    pub annotations: &'a Labels,
    /// The minor version of the standard.
    pub minor: u32,
    pub is_restricted: bool,
}

/// The forbidden values of a field, and who has them.
#[derive(Default)]
struct Offence {
    by_pod: bool,
    containers: Vec<String>,
    values: SortedSet<String>,
}

impl Offence {
    /// For example `pod and containers "a", "b"`. `None` if there is no offence.
    fn who(&self) -> Option<String> {
        let containers = (!self.containers.is_empty()).then(|| named("container", &self.containers));
        let all: Vec<String> = self.by_pod.then(|| "pod".to_owned()).into_iter().chain(containers).collect();
        (!all.is_empty()).then(|| all.join(" and "))
    }

    fn values(&self) -> String {
        quoted(self.values.iter())
    }
}

impl Subject<'_> {
    pub fn violations(&self) -> Vec<String> {
        let restricted_since = |minor: u32| self.is_restricted && self.minor >= minor;
        let is_linux = self.minor < 25 || self.spec.text("os.name") != "windows";
        let has_host_users = self.minor < 35 || self.spec["hostUsers"] != false;
        type Check<'s> = fn(&Subject<'s>) -> Option<String>;
        let checks: [(bool, Check); 19] = [
            (true, Self::app_armor),
            (!restricted_since(22), Self::default_capabilities),
            (true, Self::host_namespaces),
            (!self.is_restricted, Self::host_paths),
            (true, Self::host_ports),
            (self.minor >= 34, Self::probe_hosts),
            (true, Self::privileged),
            (has_host_users && !restricted_since(35), Self::proc_mount),
            (true, Self::se_linux),
            (!restricted_since(19), Self::unconfined),
            (true, Self::sysctls),
            (true, Self::host_process),
            (restricted_since(8) && is_linux, Self::escalation),
            (restricted_since(22) && is_linux, Self::no_capabilities),
            (restricted_since(35), Self::proc_mount),
            (self.is_restricted, Self::volume_types),
            (self.is_restricted && has_host_users, Self::non_root),
            (restricted_since(23) && has_host_users, Self::root_user),
            (restricted_since(19) && is_linux, Self::confined),
        ];
        checks.iter().filter(|(applies, _)| *applies).filter_map(|(_, check)| check(self)).collect()
    }

    /// Collects the forbidden values that `find` returns for each container.
    fn in_containers(&self, find: &dyn Fn(&Value) -> Vec<String>) -> Offence {
        let mut offence = Offence::default();
        let lists = ["initContainers", "containers", "ephemeralContainers"];
        for container in lists.into_iter().flat_map(|list| self.spec.list(list)) {
            let values = find(container);
            if !values.is_empty() {
                offence.containers.push(container.plain("name"));
                offence.values.extend(values);
            }
        }
        offence
    }

    /// The containers in whose security context a field has a forbidden value. Absent is null.
    fn of_containers(&self, field: &str, is_forbidden: &dyn Fn(&Value) -> bool) -> Offence {
        self.in_containers(&|container| {
            let value = container["securityContext"].at(field);
            is_forbidden(value).then(|| value.plain("")).into_iter().collect()
        })
    }

    /// The same for a field that the pod's security context has, too.
    fn of_all(&self, field: &str, is_forbidden: &dyn Fn(&Value) -> bool) -> Offence {
        let (mut offence, value) = (self.of_containers(field, is_forbidden), self.spec["securityContext"].at(field));
        if is_forbidden(value) {
            offence.by_pod = true;
            offence.values.insert(value.plain(""));
        }
        offence
    }

    /// The containers that get a field neither from themselves nor from the pod.
    fn without(&self, field: &str) -> Option<String> {
        self.of_containers(field, &Value::is_null).who().filter(|_| !self.spec["securityContext"].has(field))
    }

    fn is_allowed(&self, by_version: &[(u32, &str)], word: &str) -> bool {
        by_version.iter().any(|(since, words)| self.minor >= *since && is_among(words, word))
    }

    /// The annotations with this beginning that name no confining profile, as `"key"="value"`.
    fn unconfining_annotations(&self, beginning: &str) -> Vec<String> {
        let confines =
            |value: &str| ["", "runtime/default", "docker/default"].contains(&value) || value.starts_with("localhost/");
        let found = self.annotations.iter().filter(|(key, value)| key.starts_with(beginning) && !confines(value));
        found.map(|(key, value)| format!("\"{key}\"=\"{value}\"")).collect()
    }

    fn app_armor(&self) -> Option<String> {
        let offence = self.of_all("appArmorProfile.type", &is_unconfined);
        let annotations = self.unconfining_annotations("container.apparmor.security.beta.kubernetes.io/");
        let by_annotations = (!annotations.is_empty()).then(|| plural("annotation", annotations.len()));
        let who: Vec<String> = offence.who().into_iter().chain(by_annotations).collect();
        let reason = plural("forbidden AppArmor profile", offence.values.len() + annotations.len());
        let values = quoted(offence.values.iter().chain(&annotations));
        (!who.is_empty())
            .then(|| format!("{reason} ({} must not set AppArmor profile type to {values})", who.join(" and ")))
    }

    fn added_capabilities(&self, allowed: &str) -> Option<String> {
        let offence = self.in_containers(&|container| {
            let added = container.list("securityContext.capabilities.add").iter().map(|it| it.plain(""));
            added.filter(|capability| !is_among(allowed, capability)).collect()
        });
        Some(format!("{} must not include {} in securityContext.capabilities.add", offence.who()?, offence.values()))
    }

    fn default_capabilities(&self) -> Option<String> {
        Some(format!("non-default capabilities ({})", self.added_capabilities(DEFAULT_CAPABILITIES)?))
    }

    fn no_capabilities(&self) -> Option<String> {
        let keeps = self.of_containers("capabilities.drop", &|dropped| !dropped.list("").iter().any(|it| it == "ALL"));
        let keeps = keeps.who().map(|who| format!("{who} must set securityContext.capabilities.drop=[\"ALL\"]"));
        let details: Vec<String> = keeps.into_iter().chain(self.added_capabilities("NET_BIND_SERVICE")).collect();
        (!details.is_empty()).then(|| format!("unrestricted capabilities ({})", details.join("; ")))
    }

    fn host_namespaces(&self) -> Option<String> {
        let shared = ["hostNetwork", "hostPID", "hostIPC"].into_iter().filter(|field| self.spec.flag(field));
        let shared: Vec<String> = shared.map(|field| format!("{field}=true")).collect();
        (!shared.is_empty()).then(|| format!("host namespaces ({})", shared.join(", ")))
    }

    fn host_paths(&self) -> Option<String> {
        let volumes = self.spec.list("volumes").iter().filter(|volume| volume.has("hostPath"));
        let names: Vec<String> = volumes.map(|volume| volume.plain("name")).collect();
        (!names.is_empty()).then(|| format!("hostPath volumes ({})", named("volume", &names)))
    }

    fn volume_types(&self) -> Option<String> {
        let (mut names, mut types) = (Vec::new(), SortedSet::new());
        for volume in self.spec.list("volumes") {
            let is_unsafe = |(field, value): &(&str, &Value)| value.is_object() && !is_among(SAFE_VOLUMES, field);
            if let Some((source, _)) = volume.pairs("").into_iter().find(is_unsafe) {
                names.push(volume.plain("name"));
                types.insert(source.to_owned());
            }
        }
        let (who, what) = (named("volume", &names), plural("restricted volume type", types.len()));
        let details = format!("{who} {} {what} {}", uses(names.len()), quoted(types.iter()));
        (!names.is_empty()).then(|| format!("restricted volume types ({details})"))
    }

    fn host_ports(&self) -> Option<String> {
        let offence = self.in_containers(&|container| {
            let ports = container.list("ports").iter().filter(|port| port.int("hostPort") != 0);
            ports.map(|port| port.plain("hostPort")).collect()
        });
        let ports: Vec<&str> = offence.values.iter().map(String::as_str).collect();
        let (uses, what) = (uses(offence.containers.len()), plural("hostPort", ports.len()));
        Some(format!("hostPort ({} {uses} {what} {})", offence.who()?, ports.join(", ")))
    }

    fn probe_hosts(&self) -> Option<String> {
        let offence = self.in_containers(&|container| {
            let handlers =
                ["livenessProbe", "readinessProbe", "startupProbe", "lifecycle.postStart", "lifecycle.preStop"];
            let hosts = |handler| ["httpGet.host", "tcpSocket.host"].map(|host| container.at(handler).plain(host));
            handlers.into_iter().flat_map(hosts).filter(|host| !host.is_empty()).collect()
        });
        let (uses, what) = (uses(offence.containers.len()), plural("probe or lifecycle host", offence.values.len()));
        Some(format!("probe or lifecycle host ({} {uses} {what} {})", offence.who()?, offence.values()))
    }

    fn privileged(&self) -> Option<String> {
        let who = self.of_containers("privileged", &|value| *value == true).who()?;
        Some(format!("privileged ({who} must not set securityContext.privileged=true)"))
    }

    fn proc_mount(&self) -> Option<String> {
        let offence = self.of_containers("procMount", &|value| !value.is_null() && value != "Default");
        Some(format!("procMount ({} must not set securityContext.procMount to {})", offence.who()?, offence.values()))
    }

    fn se_linux(&self) -> Option<String> {
        let is_set = |value: &Value| !value.text("").is_empty();
        let is_unsafe = |value: &Value| is_set(value) && !self.is_allowed(&SAFE_SELINUX_TYPES, value.text(""));
        let is_forbidden = |it: &Value| is_unsafe(&it["type"]) || is_set(&it["user"]) || is_set(&it["role"]);
        let who = self.of_all("seLinuxOptions", &is_forbidden).who()?;
        let types = self.of_all("seLinuxOptions.type", &is_unsafe);
        let types = types.who().map(|_| format!("{} {}", plural("type", types.values.len()), types.values()));
        let others = ["user", "role"].into_iter().filter_map(|field| {
            self.of_all(&format!("seLinuxOptions.{field}"), &is_set).who().map(|_| format!("{field} may not be set"))
        });
        let what = types.into_iter().chain(others).collect::<Vec<_>>().join("; ");
        Some(format!("seLinuxOptions ({who} set forbidden securityContext.seLinuxOptions: {what})"))
    }

    /// Before 1.19, only annotations named a seccomp profile.
    fn unconfined(&self) -> Option<String> {
        if self.minor < 19 {
            let beginnings =
                ["container.seccomp.security.alpha.kubernetes.io/", "seccomp.security.alpha.kubernetes.io/pod"];
            let found = beginnings.map(|beginning| self.unconfining_annotations(beginning)).concat();
            let what = plural("annotation", found.len());
            return (!found.is_empty()).then(|| format!("seccompProfile (forbidden {what} {})", found.join(", ")));
        }
        let offence = self.of_all("seccompProfile.type", &is_unconfined);
        let (who, values) = (offence.who()?, offence.values());
        Some(format!("seccompProfile ({who} must not set securityContext.seccompProfile.type to {values})"))
    }

    fn confined(&self) -> Option<String> {
        let wanted = "securityContext.seccompProfile.type to \"RuntimeDefault\" or \"Localhost\"";
        let absent =
            || Some(format!("seccompProfile (pod or {} must set {wanted})", self.without("seccompProfile.type")?));
        self.unconfined().or_else(absent)
    }

    fn sysctls(&self) -> Option<String> {
        let names = self.spec.list("securityContext.sysctls").iter().map(|sysctl| sysctl.text("name"));
        let forbidden: Vec<&str> = names.filter(|name| !self.is_allowed(&SAFE_SYSCTLS, name)).collect();
        (!forbidden.is_empty()).then(|| format!("forbidden sysctls ({})", forbidden.join(", ")))
    }

    fn host_process(&self) -> Option<String> {
        let who = self.of_all("windowsOptions.hostProcess", &|value| *value == true).who()?;
        Some(format!("hostProcess ({who} must not set securityContext.windowsOptions.hostProcess=true)"))
    }

    fn escalation(&self) -> Option<String> {
        let who = self.of_containers("allowPrivilegeEscalation", &|value| *value != false).who()?;
        Some(format!(
            "allowPrivilegeEscalation != false ({who} must set securityContext.allowPrivilegeEscalation=false)"
        ))
    }

    fn non_root(&self) -> Option<String> {
        let details = match self.of_all("runAsNonRoot", &|value| *value == false).who() {
            Some(who) => format!("{who} must not set securityContext.runAsNonRoot=false"),
            None => format!("pod or {} must set securityContext.runAsNonRoot=true", self.without("runAsNonRoot")?),
        };
        Some(format!("runAsNonRoot != true ({details})"))
    }

    fn root_user(&self) -> Option<String> {
        Some(format!("runAsUser=0 ({} must not set runAsUser=0)", self.of_all("runAsUser", &|user| *user == 0).who()?))
    }
}

fn is_among(words: &str, word: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

fn is_unconfined(profile: &Value) -> bool {
    !profile.is_null() && !is_among(CONFINED, profile.text(""))
}

fn plural(noun: &str, count: usize) -> String {
    format!("{noun}{}", if count == 1 { "" } else { "s" })
}

fn uses(subjects: usize) -> &'static str {
    if subjects == 1 { "uses" } else { "use" }
}

/// For example `containers "a", "b"`.
fn named(noun: &str, names: &[String]) -> String {
    format!("{} {}", plural(noun, names.len()), quoted(names.iter()))
}

fn quoted<'a>(words: impl Iterator<Item = &'a String>) -> String {
    words.map(|word| format!("\"{word}\"")).collect::<Vec<_>>().join(", ")
}
