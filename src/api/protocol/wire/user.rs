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
