//! The fields of a pod that change while it runs: ephemeral containers, and the resources that its
//! containers really have. Few pods use them, so they are kept in `rest`.

use serde::de::DeserializeOwned;
use serde_json::json;

use super::{Container, ContainerStatus, PodSpec, PodStatus};
use crate::shared::Rest;

const STATUSES: &str = "ephemeralContainerStatuses";

fn parsed<T: DeserializeOwned>(rest: &Rest, field: &str) -> Vec<T> {
    rest.get(field).and_then(|list| serde_json::from_value(list.clone()).ok()).unwrap_or_default()
}

impl PodSpec {
    pub fn ephemeral_containers(&self) -> Vec<Container> {
        parsed(&self.rest, "ephemeralContainers")
    }

    /// The init containers, the app containers and the ephemeral ones: the order in which a kubelet
    /// numbers them.
    pub fn all_containers(&self) -> Vec<Container> {
        [&self.init_containers[..], &self.containers, &self.ephemeral_containers()].concat()
    }
}

impl PodStatus {
    pub fn ephemeral_statuses(&self) -> Vec<ContainerStatus> {
        parsed(&self.rest, STATUSES)
    }

    pub fn set_ephemeral_statuses(&mut self, statuses: &[ContainerStatus]) {
        if !statuses.is_empty() {
            self.rest.insert(STATUSES, json!(statuses));
        }
    }

    /// The status of an init, app or ephemeral container.
    pub fn of_container(&self, name: &str) -> Option<ContainerStatus> {
        let own = self.init_container_statuses.iter().chain(&self.container_statuses).find(|it| *it.name == *name);
        own.cloned().or_else(|| self.ephemeral_statuses().into_iter().find(|it| *it.name == *name))
    }
}

impl ContainerStatus {
    /// Shows the resources with which the container runs.
    pub fn set_resources(&mut self, container: &Container) {
        let resources = &container.resources;
        self.rest.insert("resources", json!({ "limits": resources.limits, "requests": resources.requests }));
        self.rest.insert("allocatedResources", json!(resources.requests));
    }
}

impl Container {
    /// Whether its `resizePolicy` wants a restart for the change from the resources of `old`.
    pub fn restarts_for_resize(&self, old: &Container) -> bool {
        let amounts =
            |of: &Container, name: &str| [&of.resources.limits, &of.resources.requests].map(|it| it.get(name).copied());
        let policies = self.rest.get("resizePolicy").and_then(|list| list.as_array()).into_iter().flatten();
        let restarting = policies.filter(|policy| policy["restartPolicy"] == "RestartContainer");
        restarting.filter_map(|policy| policy["resourceName"].as_str()).any(|it| amounts(self, it) != amounts(old, it))
    }
}
