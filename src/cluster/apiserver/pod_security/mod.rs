//! The admission plugin PodSecurity (k8s.io/pod-security-admission). A namespace's labels name a
//! level of the Pod Security Standards and a version, and new pods must meet them. Workloads are
//! not refused, and pods that run already are not disturbed.
//!
//! REST clients also get `warnings`. Not modelled: the mode `audit`, the defaults and exemptions in
//! the configuration file of an API server, and the refusal of a pod with a new image.

mod checks;
mod warnings;

use std::fmt;

use clustersim_base::{KubernetesVersion, Name};
use clustersim_objects::{Labels, PodSpec};

use crate::Refusal;

const PREFIX: &str = "pod-security.kubernetes.io/";
const LEVEL_LABEL: &str = "pod-security.kubernetes.io/enforce";
const VERSION_LABEL: &str = "pod-security.kubernetes.io/enforce-version";

/// The standard that a namespace enforces.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Standard {
    is_restricted: bool,
    /// The minor version of Kubernetes that the namespace names. `None` is `latest`.
    pinned: Option<u32>,
}

impl Standard {
    /// The strictest standard. A pod that meets it is admitted everywhere.
    pub const RESTRICTED: Standard = Standard { is_restricted: true, pinned: None };

    /// The standard of a namespace with these labels. `None` if it admits all pods. An invalid
    /// level counts as `restricted`, and an invalid version as `latest`.
    pub fn of(labels: &Labels) -> Option<Standard> {
        Standard::named(labels.get(LEVEL_LABEL)?, labels.get(VERSION_LABEL))
    }

    /// The standard of the mode `warn`, which is the enforced one unless it has its own labels.
    fn of_warnings(labels: &Labels) -> Option<Standard> {
        let version = labels.get(format!("{PREFIX}warn-version").as_str());
        match labels.get(format!("{PREFIX}warn").as_str()) {
            Some(level) => Standard::named(level, version),
            None => Standard::named(labels.get(LEVEL_LABEL)?, version.or(labels.get(VERSION_LABEL))),
        }
    }

    fn named(level: &Name, version: Option<&Name>) -> Option<Standard> {
        let level = Some(level).filter(|level| **level != *"privileged")?;
        let pinned = version.and_then(|version| version.strip_prefix("v1.")?.parse().ok());
        Some(Standard { is_restricted: *level != *"baseline", pinned })
    }

    /// The checks that a pod or a template fails, each as `reason (details)`.
    pub fn violations(self, release: KubernetesVersion, annotations: &Labels, spec: &PodSpec) -> Vec<String> {
        let latest = release.minor();
        let mut spec = spec.clone();
        spec.set_defaults(true);
        let spec = serde_json::to_value(spec).expect("a spec is valid JSON");
        let minor = self.pinned.map_or(latest, |pinned| pinned.min(latest));
        checks::Subject { spec: &spec, annotations, minor, is_restricted: self.is_restricted }.violations()
    }

    pub(crate) fn refusal(self, violations: &[&str]) -> Option<Refusal> {
        (!violations.is_empty())
            .then(|| Refusal::PodSecurity { policy: self.to_string(), violations: violations.join(", ") })
    }
}

/// For example `baseline:latest`.
impl fmt::Display for Standard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = if self.is_restricted { "restricted" } else { "baseline" };
        let version = self.pinned.map_or_else(|| "latest".to_owned(), |minor| format!("v1.{minor}"));
        write!(f, "{level}:{version}")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The violations of a pod with the container `a`, for example under `baseline:v1.30`.
    fn violations(policy: &str, mut spec: Value, mut container: Value) -> Vec<String> {
        let (level, version) = policy.split_once(':').unwrap_or((policy, "latest"));
        let labels = Labels::from([(LEVEL_LABEL.into(), level.into()), (VERSION_LABEL.into(), version.into())]);
        container["name"] = "a".into();
        spec["containers"] = json!([container]);
        let spec = serde_json::from_value(spec).expect("a spec");
        Standard::of(&labels).map_or(Vec::new(), |it| it.violations(KubernetesVersion::V1_36, &Labels::new(), &spec))
    }

    #[test]
    fn baseline_forbids_each_known_escalation() {
        let own = |context: Value| (json!({}), json!({ "securityContext": context }));
        let of_pod = |spec: Value| (spec, json!({}));
        for ((spec, container), expected) in [
            (
                own(json!({"appArmorProfile": {"type": "Unconfined"}})),
                r#"forbidden AppArmor profile (container "a" must not set AppArmor profile type to "Unconfined")"#,
            ),
            (
                own(json!({"capabilities": {"add": ["CHOWN", "SYS_ADMIN", "NET_RAW"]}})),
                r#"non-default capabilities (container "a" must not include "NET_RAW", "SYS_ADMIN" in securityContext.capabilities.add)"#,
            ),
            (of_pod(json!({"hostPID": true, "hostIPC": true})), "host namespaces (hostPID=true, hostIPC=true)"),
            (
                of_pod(json!({"volumes": [{"name": "v", "hostPath": {"path": "/"}}]})),
                r#"hostPath volumes (volume "v")"#,
            ),
            (
                (json!({}), json!({"ports": [{"containerPort": 1, "hostPort": 80}]})),
                r#"hostPort (container "a" uses hostPort 80)"#,
            ),
            (
                (json!({}), json!({"livenessProbe": {"tcpSocket": {"host": "db", "port": 1}}})),
                r#"probe or lifecycle host (container "a" uses probe or lifecycle host "db")"#,
            ),
            (
                of_pod(json!({"initContainers": [{"name": "i", "securityContext": {"privileged": true}}]})),
                r#"privileged (container "i" must not set securityContext.privileged=true)"#,
            ),
            (
                own(json!({"procMount": "Unmasked"})),
                r#"procMount (container "a" must not set securityContext.procMount to "Unmasked")"#,
            ),
            (
                own(json!({"seLinuxOptions": {"type": "spc_t", "user": "u"}})),
                r#"seLinuxOptions (container "a" set forbidden securityContext.seLinuxOptions: type "spc_t"; user may not be set)"#,
            ),
            (
                of_pod(json!({"securityContext": {"seccompProfile": {"type": "Unconfined"}}})),
                r#"seccompProfile (pod must not set securityContext.seccompProfile.type to "Unconfined")"#,
            ),
            (
                of_pod(
                    json!({"securityContext": {"sysctls": [{"name": "kernel.msgmax"}, {"name": "net.ipv4.tcp_rmem"}]}}),
                ),
                "forbidden sysctls (kernel.msgmax)",
            ),
            (
                own(json!({"windowsOptions": {"hostProcess": true}})),
                r#"hostProcess (container "a" must not set securityContext.windowsOptions.hostProcess=true)"#,
            ),
        ] {
            assert_eq!(violations("baseline", spec.clone(), container.clone()), [expected]);
            assert_eq!(violations("privileged", spec, container), [""; 0]);
        }
    }

    #[test]
    fn restricted_wants_four_settings_and_few_kinds_of_volumes() {
        assert_eq!(
            violations("restricted", json!({}), json!({})),
            [
                r#"allowPrivilegeEscalation != false (container "a" must set securityContext.allowPrivilegeEscalation=false)"#,
                r#"unrestricted capabilities (container "a" must set securityContext.capabilities.drop=["ALL"])"#,
                r#"runAsNonRoot != true (pod or container "a" must set securityContext.runAsNonRoot=true)"#,
                r#"seccompProfile (pod or container "a" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")"#,
            ]
        );
        let mut spec = json!({"securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}}});
        let capabilities = json!({"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]});
        let container = json!({"securityContext": {"allowPrivilegeEscalation": false, "capabilities": capabilities}});
        assert_eq!(violations("restricted", spec.clone(), container.clone()), [""; 0]);
        spec["securityContext"]["runAsUser"] = 0.into();
        spec["volumes"] = json!([{"name": "v", "hostPath": {}}, {"name": "w", "emptyDir": {}}, {"name": "x"}]);
        assert_eq!(
            violations("restricted", spec, container),
            [
                r#"restricted volume types (volume "v" uses restricted volume type "hostPath")"#,
                "runAsUser=0 (pod must not set runAsUser=0)"
            ]
        );
    }

    #[test]
    fn the_version_label_selects_the_checks_of_its_release() {
        let count = |policy, spec: Value, container: Value| violations(policy, spec, container).len();
        let probe = || json!({"readinessProbe": {"httpGet": {"host": "10.0.0.1", "port": 1}}});
        assert_eq!(["baseline:v1.33", "baseline:v1.34"].map(|it| count(it, json!({}), probe())), [0, 1]);
        let own_users = || json!({"hostUsers": false});
        assert_eq!(["restricted:v1.34", "restricted:v1.99"].map(|it| count(it, own_users(), json!({}))), [4, 3]);
        let windows = || json!({"os": {"name": "windows"}});
        assert_eq!(["restricted:v1.24", "restricted:v1.25"].map(|it| count(it, windows(), json!({}))), [4, 1]);
        assert_eq!(count("basline", json!({}), json!({})), 4, "an invalid level is the strictest");
    }
}
