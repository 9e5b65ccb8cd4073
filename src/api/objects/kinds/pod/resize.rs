//! The resources that the scheduler and quotas count for a pod during a resize
//! (k8s.io/component-helpers `resource/helpers.go`, `determineContainerReqs`).

use serde::Deserialize;

use super::spec::raise;
use super::{Container, Pod, PodSpec, Resources};
use crate::{Conditions, Shared};

impl Pod {
    /// The condition of a pod whose new resources its node has not granted.
    pub const RESIZE_PENDING: &str = "PodResizePending";
    /// The condition of a pod whose containers don't have the granted resources yet.
    pub const RESIZE_IN_PROGRESS: &str = "PodResizeInProgress";
    /// The reason of [`Pod::RESIZE_PENDING`] if even an empty node would be too small.
    pub const INFEASIBLE: &str = "Infeasible";

    /// The spec with the resources that count for the pod, if they differ from those that it asks
    /// for. A container counts with the larger of its old and new amounts until its kubelet has
    /// resized it, and with the old ones if the resize is infeasible.
    pub fn spec_during_resize(&self) -> Option<Shared<PodSpec>> {
        if !self.has_changed_spec() {
            return None;
        }
        let all = || self.spec.init_containers.iter().chain(&self.spec.containers);
        if all().all(|container| self.counted_resources(container).is_none()) {
            return None;
        }
        let mut spec = PodSpec::clone(&self.spec);
        for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
            if let Some(counted) = self.counted_resources(container) {
                container.resources = counted;
            }
        }
        Some(Shared::new(spec))
    }

    /// Whether the kubelet reports other resources for a container than in the version `old`.
    pub fn was_resized_since(&self, old: &Pod) -> bool {
        let differs = |container| match (self.actual_resources(container), old.actual_resources(container)) {
            (Some(new), Some(old)) => new != old,
            (None, _) | (_, None) => false,
        };
        self.has_changed_spec() && self.spec.init_containers.iter().chain(&self.spec.containers).any(differs)
    }

    /// Most pods never change, so their statuses need not be read.
    fn has_changed_spec(&self) -> bool {
        self.meta.generation > 1
    }

    fn actual_resources(&self, container: &Container) -> Option<Resources> {
        let mut statuses = self.status.init_container_statuses.iter().chain(&self.status.container_statuses);
        Resources::deserialize(statuses.find(|it| it.name == container.name)?.rest.get("resources")?).ok()
    }

    /// `None` if the container counts with the resources of its spec.
    fn counted_resources(&self, container: &Container) -> Option<Resources> {
        let mut counted = Resources { rest: container.resources.rest.clone(), ..self.actual_resources(container)? };
        let pending = Conditions::get(&self.status.conditions, Pod::RESIZE_PENDING);
        if pending.is_none_or(|condition| condition.reason != Pod::INFEASIBLE) {
            raise(&mut counted.requests, &container.resources.requests);
            raise(&mut counted.limits, &container.resources.limits);
        }
        (counted != container.resources).then_some(counted)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(wanted: &str, actual: &str, reason: &str) -> Pod {
        let containers = |cpu: &str| json!([{ "name": "c", "resources": { "requests": { "cpu": cpu } } }]);
        let conditions = json!([{ "type": Pod::RESIZE_PENDING, "status": "True", "reason": reason }]);
        let pod = json!({
            "metadata": { "name": "web", "generation": 2 },
            "spec": { "containers": containers(wanted) },
            "status": { "containerStatuses": containers(actual), "conditions": conditions },
        });
        serde_json::from_value(pod).unwrap()
    }

    #[test]
    fn the_larger_amount_counts_unless_the_resize_is_infeasible() {
        for (wanted, reason, counted) in
            [("2", "", None), ("3", "Deferred", None), ("1", "", Some(2)), ("9", "Infeasible", Some(2))]
        {
            let spec = pod(wanted, "2", reason).spec_during_resize();
            assert_eq!(spec.map(|spec| spec.requests()["cpu"].value()), counted, "{wanted}");
        }
    }

    #[test]
    fn a_kubelet_can_remove_only_the_conditions_of_a_resize() {
        for (kind, left) in [(Pod::RESIZE_PENDING, 0), (Pod::RESIZE_IN_PROGRESS, 0), ("DisruptionTarget", 1)] {
            let old =
                crate::PodStatus::deserialize(json!({ "conditions": [{ "type": kind, "status": "True" }] })).unwrap();
            assert_eq!(old.patched(&Default::default()).conditions.len(), left, "{kind}");
        }
    }

    #[test]
    fn only_the_status_shows_that_a_pod_was_resized() {
        assert!(!pod("1", "2", "").was_resized_since(&pod("2", "2", "")));
        assert!(pod("1", "1", "").was_resized_since(&pod("1", "2", "")));
    }
}
