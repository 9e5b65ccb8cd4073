//! Pod Security and LimitRanges for outside clients that change an existing pod or claim.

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
            && self.config.kinds.is_open_since(Edition::Second)
            && self.writes[&number].is_submitted()
        {
            if is_resized(&current.object, new) {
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

fn is_resized(old: &Object, new: &Object) -> bool {
    let amounts = |pod: &Pod| pod.spec.all_containers().into_iter().map(|it| it.resources).collect::<Vec<_>>();
    let request = |object: &Object| object.as_persistent_volume_claim().map(|claim| claim.spec.resources.clone());
    match (old.as_pod(), new.as_pod()) {
        // Ephemeral containers come last, and have no resources.
        (Some(old), Some(new)) => amounts(old).iter().zip(&amounts(new)).any(|(old, new)| old != new),
        _ => request(old) != request(new),
    }
}
