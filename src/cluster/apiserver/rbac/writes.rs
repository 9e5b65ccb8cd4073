//! The checks of a REST client's rights that depend on what it writes.

use std::sync::Arc;

use clustersim_base::{Order, Time};
use clustersim_objects::{Edition, Key, Kind, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Verb};
use clustersim_protocol::wire::user::MASTERS;

use super::{Action, ROLE, Store, escalation, signing};
use crate::ApiServer;
use crate::write::Outcome;

impl Store for ApiServer {
    fn object(&self, key: &Key) -> Option<&Object> {
        self.cache(key.kind()).get(key).map(|stored| &*stored.object)
    }

    fn objects_in(&self, kind: Kind, namespace: &str) -> Vec<&Object> {
        let all = self.cache(kind).objects().filter(|stored| stored.key.namespace() == namespace);
        let mut all: Vec<&Object> = all.map(|stored| &*stored.object).collect();
        all.order_by_key(|object| &object.meta().name);
        all
    }
}

impl ApiServer {
    /// A replace or an apply that creates its object also needs the verb `create`.
    pub(crate) fn may_create(&self, number: u64) -> Result<(), ApiError> {
        let write = &self.writes[&number];
        write.submitted.as_ref().map_or(Ok(()), |pending| Action::on("create", &write.key).check(self, &pending.user))
    }

    /// Checks and completes a new object.
    pub(crate) fn authorize_creation(&self, number: u64, new: &mut Object) -> Result<(), ApiError> {
        let Some(pending) = &self.writes[&number].submitted else { return Ok(()) };
        if new.kind() == signing::REQUEST && self.config.kinds.is_open_since(Edition::Second) {
            signing::name_sender(new, &pending.user);
        } else if new.kind().group() == ROLE.group() && !pending.user.is_in(MASTERS) {
            let name = if pending.replaced.is_some() { new.meta().name.as_str() } else { "" };
            escalation::check(self, &pending.user, name, None, new)?;
        }
        Ok(())
    }

    /// The same for a change.
    pub(crate) fn authorize_change(
        &mut self,
        now: Time,
        number: u64,
        old: &Object,
        mut outcome: Outcome,
    ) -> Result<Outcome, ApiError> {
        let (Verb::Submit(submission), Outcome::Put(new)) = (&self.writes[&number].verb, &mut outcome) else {
            return Ok(outcome);
        };
        let (user, part) = (&submission.user, submission.part);
        if new.kind().group() == ROLE.group() && !user.is_in(MASTERS) {
            escalation::check(self, user, &old.meta().name, Some(old), new)?;
        } else if new.kind() == signing::REQUEST && self.config.kinds.is_open_since(Edition::Second) {
            signing::update(self, user, now, part, old, Arc::make_mut(new))?;
            if **new == *old {
                return Ok(Outcome::Unchanged);
            } else if part == Part::Approval && signing::has_built_in_signer(old) {
                self.warn_client(number, [signing::NO_SIGNER.to_owned()]);
            }
        }
        Ok(outcome)
    }
}
