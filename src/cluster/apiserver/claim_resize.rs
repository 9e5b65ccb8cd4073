//! The admission plugin PersistentVolumeClaimResize, for the writes of outside clients.

use clustersim_objects::{Edition, Key, Kind, Stored};
use clustersim_protocol::wire::ApiError;

use super::ApiServer;
use super::admission::forbidden;
use super::write::Outcome;

impl ApiServer {
    /// Refuses a larger request of a claim whose class does not let volumes grow.
    pub(super) fn check_growth(&self, number: u64, current: &Stored, outcome: Outcome) -> Result<Outcome, ApiError> {
        if let (Some(old), Outcome::Put(new)) = (current.object.as_persistent_volume_claim(), &outcome)
            && new.as_persistent_volume_claim().is_some_and(|new| new.request() > old.request())
            && self.config.kinds.is_open_since(Edition::Second)
            && self.writes[&number].is_submitted()
            && let class = self.seen(number, &Key::new(Kind::StorageClass, "", &old.class()))
            && class.is_none_or(|class| class.to_json()["allowVolumeExpansion"] != true)
        {
            let why = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc \
                       must support resize";
            return Err(forbidden(&current.key, why));
        }
        Ok(outcome)
    }
}
