//! Pod Security and LimitRanges for changes of an existing pod or claim.

use clustersim_objects::{Edition, Key, Kind, Object, Pod, Stored};
use clustersim_protocol::wire::ApiError;

use super::write::Outcome;
use super::{ApiServer, Standard, limit_ranger};

impl ApiServer {
    /// Refuses new amounts outside the limit ranges, and new ephemeral containers with which a pod
    /// fails the standard of its namespace.
    pub(super) fn check_change(
        &mut self,
        number: u64,
        current: &Stored,
        outcome: Outcome,
    ) -> Result<Outcome, ApiError> {
        if let Outcome::Put(new) = &outcome
            && is_resized_pod(&current.object, new)
        {
            limit_ranger::check(new, &self.limit_ranges(new))?;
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
