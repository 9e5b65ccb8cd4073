//! The admission of changes to an existing pod or claim: PodTopologyLabels, LimitRanger,
//! PodResizeValidator and PodSecurity.

use std::sync::Arc;

use clustersim_base::ReleaseRule;
use clustersim_objects::{Edition, Key, Kind, Object, Pod, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Verb;

use super::admission::forbidden;
use super::write::Outcome;
use super::{ApiServer, Standard, limit_ranger};

impl ApiServer {
    /// Completes a binding. Refuses new amounts outside the limit ranges or beyond the node, and
    /// new ephemeral containers with which a pod fails the standard of its namespace.
    pub(super) fn check_change(
        &mut self,
        number: u64,
        current: &Stored,
        mut outcome: Outcome,
    ) -> Result<Outcome, ApiError> {
        if let (Outcome::Put(bound), Verb::Bind { .. }) = (&mut outcome, &self.writes[&number].verb) {
            self.give_topology_labels(Arc::make_mut(bound));
        }
        if let Outcome::Put(new) = &outcome
            && is_resized_pod(&current.object, new)
        {
            limit_ranger::check(new, &self.limit_ranges(new))?;
            self.check_node_size(new)?;
        }
        if let Outcome::Put(new) = &outcome
            && self.config.kinds.is_open_since(Edition::Second)
            && self.writes[&number].is_submitted()
        {
            if is_resized_claim(&current.object, new) {
                limit_ranger::check(new, &self.limit_ranges(new))?;
            }
            if let (Some(old), Some(new)) = (current.object.as_pod(), new.as_pod())
                && new.spec.rest.get("ephemeralContainers") != old.spec.rest.get("ephemeralContainers")
                && let Some(namespace) = self.seen(number, &Key::new(Kind::Namespace, "", current.key.namespace()))
                && let Some(standard) = Standard::of(&namespace.meta().labels)
            {
                self.check_security(new, standard)?;
            }
        }
        Ok(outcome)
    }

    /// Refuses a resize with which a bound pod would not even fit on its empty node.
    fn check_node_size(&self, resized: &Object) -> Result<(), ApiError> {
        let Some(pod @ Pod { node: Some(name), .. }) = resized.as_pod() else { return Ok(()) };
        if !self.config.release.has(ReleaseRule::ResizeWithinNode) {
            return Ok(());
        }
        let Some(node) = self.cached(&Key::new(Kind::Node, "", name)).and_then(|it| it.object.as_node()) else {
            return Err(forbidden(&resized.key(), format!("node \"{name}\" not found")));
        };
        let requests = pod.spec.requests();
        let mut excess = Vec::new();
        for resource in ["cpu", "memory"] {
            let amounts =
                [&requests, &node.status.allocatable].map(|list| list.get(resource).copied().unwrap_or_default());
            let [wanted, most] = amounts.map(|it| if resource == "cpu" { it.milli_value() } else { it.value() });
            if wanted > most {
                excess.push(format!("{resource}, requested: {wanted}, allocatable: {most}"));
            }
        }
        if excess.is_empty() {
            return Ok(());
        }
        let why = format!("node didn't have enough allocatable resources: {}", excess.join("; "));
        Err(forbidden(&resized.key(), why))
    }
}

pub(super) fn is_resized_pod(old: &Object, new: &Object) -> bool {
    let (Some(old), Some(new)) = (old.as_pod(), new.as_pod()) else { return false };
    let amounts = |pod: &Pod| pod.spec.all_containers().into_iter().map(|it| it.resources);
    // Ephemeral containers come last, and have no resources.
    old.spec != new.spec && amounts(old).zip(amounts(new)).any(|(old, new)| old != new)
}

fn is_resized_claim(old: &Object, new: &Object) -> bool {
    let request = |object: &Object| object.as_persistent_volume_claim().map(|claim| claim.spec.resources.clone());
    request(old) != request(new)
}
