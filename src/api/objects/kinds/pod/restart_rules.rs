//! The restart policy and the restart rules of a single container (KEP-5307).

use serde_json::Value;

use super::{Container, PodSpec, RestartPolicy};
use crate::print::look::Look;

/// The action of a rule that restarts the other containers, too.
pub const RESTART_ALL: &str = "RestartAllContainers";

impl Container {
    pub fn restart_rules(&self) -> &[Value] {
        self.rest.get("restartPolicyRules").map_or(&[], |rules| rules.list(""))
    }

    /// Whether a rule restarts the container after this exit. Otherwise its policy decides.
    pub fn has_restart_rule_for(&self, code: i32) -> bool {
        self.restart_rules().iter().any(|rule| {
            let is_listed = rule.list("exitCodes.values").contains(&code.into());
            rule.text("exitCodes.operator") == if is_listed { "In" } else { "NotIn" }
        })
    }
}

impl PodSpec {
    /// Whether a container other than a sidecar has a policy of its own. Rules require one.
    pub fn has_restart_rules(&self) -> bool {
        self.containers.iter().any(|container| container.restart_policy.is_some())
            || self.init_containers.iter().any(|it| it.restart_policy.is_some_and(|own| own != RestartPolicy::Always))
    }
}
