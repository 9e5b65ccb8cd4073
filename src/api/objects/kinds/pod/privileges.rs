//! The groups and capabilities of the processes of a container.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Container, PodSpec};
use crate::images::Contents;
use crate::print::look::{Look, strings};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Privileges {
    pub group: u64,
    pub other_groups: Vec<u64>,
    /// The group of the pod's volumes. It is among `other_groups`.
    pub fs_group: Option<u64>,
    /// Capabilities, as they were written.
    pub dropped: Vec<String>,
    pub added: Vec<String>,
}

impl Privileges {
    pub fn has_group(&self, group: u64) -> bool {
        self.group == group || self.other_groups.contains(&group)
    }

    /// Whether root lacks a capability that containers have by default.
    pub fn lacks(&self, capability: &str) -> bool {
        let has =
            |list: &[String], name: &str| list.iter().any(|it| it.to_uppercase().trim_start_matches("CAP_") == name);
        // The runtime applies `ALL` first, and then the single names.
        if has(&self.added, "ALL") && has(&self.dropped, capability) {
            return true;
        }
        let mentions = |list: &[String]| has(list, capability) || has(list, "ALL");
        mentions(&self.dropped) && !mentions(&self.added)
    }
}

impl PodSpec {
    pub fn fs_group(&self) -> Option<u64> {
        self.rest.get("securityContext")?["fsGroup"].as_u64()
    }

    pub(super) fn privileges(&self, container: &Container, image: &Contents) -> Privileges {
        let setting = |name| self.security(container, name);
        let of_image = if setting("runAsUser").is_null() { image.group_id() } else { None };
        let capabilities = if *setting("privileged") == true { &Value::Null } else { setting("capabilities") };
        let supplemental = setting("supplementalGroups").list("").iter().filter_map(Value::as_u64);
        Privileges {
            group: setting("runAsGroup").as_u64().or(of_image).unwrap_or(0),
            other_groups: supplemental.chain(self.fs_group()).collect(),
            fs_group: self.fs_group(),
            dropped: strings(capabilities.list("drop")),
            added: strings(capabilities.list("add")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_capabilities_are_applied_after_all() {
        let lacks = |dropped: &[&str], added: &[&str]| {
            let [dropped, added] = [dropped, added].map(|names| names.iter().map(ToString::to_string).collect());
            Privileges { dropped, added, ..Privileges::default() }.lacks("CHOWN")
        };
        assert!(!lacks(&[], &[]) && !lacks(&["KILL"], &[]));
        assert!(lacks(&["ALL"], &["KILL"]) && lacks(&["cap_chown"], &[]));
        assert!(!lacks(&["ALL"], &["CHOWN"]));
        assert!(lacks(&["CHOWN"], &["ALL"]));
    }
}
