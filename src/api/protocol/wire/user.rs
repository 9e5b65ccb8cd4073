//! The sender of a request to the Kubernetes API, after authentication.

use clustersim_base::{Name, SortedMap};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The group whose members may do everything, whatever the roles say.
pub const MASTERS: &str = "system:masters";
pub const AUTHENTICATED: &str = "system:authenticated";
const ACCOUNT_PREFIX: &str = "system:serviceaccount:";

/// A user (`authentication.k8s.io/v1`, `UserInfo`).
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct UserInfo {
    pub username: Name,
    #[serde(default)]
    pub uid: Name,
    #[serde(default)]
    pub groups: Vec<Name>,
    #[serde(default)]
    pub extra: SortedMap<Name, Vec<Name>>,
}

impl UserInfo {
    /// A user with exactly these groups.
    pub fn named(username: &str, groups: &[&str]) -> UserInfo {
        let groups = groups.iter().copied().map(Name::new).collect();
        UserInfo { username: username.into(), uid: Name::default(), groups, extra: SortedMap::new() }
    }

    /// The user of the kubeconfig that `sim serve` writes, and of the steps of a scenario.
    pub fn administrator() -> UserInfo {
        UserInfo::named("clustersim", &[MASTERS, AUTHENTICATED])
    }

    pub fn of_account(namespace: &str, name: &str) -> UserInfo {
        let groups = ["system:serviceaccounts", &format!("system:serviceaccounts:{namespace}"), AUTHENTICATED];
        UserInfo::named(&format!("{ACCOUNT_PREFIX}{namespace}:{name}"), &groups)
    }

    /// The namespace and the name, if the user is a ServiceAccount.
    pub fn account(&self) -> Option<(&str, &str)> {
        let parts = self.username.strip_prefix(ACCOUNT_PREFIX)?.split_once(':');
        parts.filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty() && !name.contains(':'))
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|own| *own == *group)
    }

    /// The form of the API, without empty fields.
    pub fn to_json(&self) -> Value {
        let mut user = json!({ "username": self.username });
        if !self.uid.is_empty() {
            user["uid"] = json!(self.uid);
        }
        if !self.groups.is_empty() {
            user["groups"] = json!(self.groups);
        }
        if !self.extra.is_empty() {
            user["extra"] = json!(self.extra);
        }
        user
    }
}

/// The ServiceAccounts in `kube-system` with which the controllers write, as with kubeadm's
/// `--use-service-account-credentials`.
const CONTROLLER_ACCOUNTS: &[&str] = &[
    "attachdetach-controller",
    "clusterrole-aggregation-controller",
    "cronjob-controller",
    "daemon-set-controller",
    "deployment-controller",
    "disruption-controller",
    "endpoint-controller",
    "endpointslice-controller",
    "endpointslicemirroring-controller",
    "ephemeral-volume-controller",
    "external-provisioner",
    "external-resizer",
    "generic-garbage-collector",
    "horizontal-pod-autoscaler",
    "job-controller",
    "namespace-controller",
    "node-controller",
    "persistent-volume-binder",
    "pod-garbage-collector",
    "pvc-protection-controller",
    "replicaset-controller",
    "replication-controller",
    "resourcequota-controller",
    "root-ca-cert-publisher",
    "service-account-controller",
    "service-controller",
    "statefulset-controller",
    "ttl-after-finished-controller",
    "jobset-controller-manager",
    "kueue-controller-manager",
    "lws-controller-manager",
];

/// The account of a built-in controller. It is small, since each request has it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ControllerAccount(u8);

impl ControllerAccount {
    /// `client` is the name of a client of the controller manager.
    pub fn of_client(client: &str) -> Option<ControllerAccount> {
        let name = match client {
            "endpoints-controller" => "endpoint-controller",
            "endpointslice-mirroring-controller" => "endpointslicemirroring-controller",
            "pod-garbage-collector-controller" => "pod-garbage-collector",
            "root-ca-certificate-publisher-controller" => "root-ca-cert-publisher",
            "service-lb-controller" => "service-controller",
            "serviceaccount-controller" => "service-account-controller",
            "taint-eviction-controller" => "node-controller",
            same => same,
        };
        CONTROLLER_ACCOUNTS.iter().position(|known| *known == name).map(|position| ControllerAccount(position as u8))
    }

    pub fn user(self) -> UserInfo {
        UserInfo::of_account("kube-system", CONTROLLER_ACCOUNTS.get(usize::from(self.0)).unwrap_or(&"default"))
    }
}
