//! Writes of REST clients ([`Verb::Submit`]), and objects as these clients see them.
//!
//! A submission goes through the same transaction as the write of a simulated client. This module
//! only translates. A create, delete, binding or eviction becomes the typed verb at once. A
//! replace, patch or apply is translated anew for each version of the object that the transaction
//! reads.
//!
//! `decode` checks the kind and the name of a document. The intake of the crate `objects`, which
//! manifests pass too, then makes an object of it (`change`). `managed` records who owns which
//! field, `exact` keeps the values that the object cannot hold, `storage` counts generations, and
//! `errors` gives violations the paths and the order of a real server. `view` is the way back.
//! `custom` has the further steps of definitions and custom objects, and `options` the bodies of
//! deletions, evictions and bindings. `versions` converts custom objects for their managers.

mod change;
mod custom;
mod decode;
pub(crate) mod errors;
mod exact;
pub(crate) mod managed;
mod mutated;
mod options;
pub(crate) mod pod_parts;
mod storage;
mod versions;
mod view;

use std::sync::Arc;

use clustersim_base::{Name, Time};
use clustersim_objects::Edition;
use clustersim_objects::validation::Violation;
use clustersim_objects::{Key, Labels, Object, Stored};
use clustersim_protocol::wire::api::{Body, Part, Propagation, Verb};
use clustersim_protocol::wire::submission::{Change, Effect, FieldValidation, Submission, Submitted};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_protocol::wire::{ApiError, Outbox};
pub use custom::check_scale;
pub use errors::invalid;
pub use options::check_delete_options;
use serde_json::Value;
pub(crate) use versions::Conversions;
pub(crate) use view::{in_other_version, scale_of, shown, whole};
pub use view::{scale_view, view};

use super::server::Asker;
use super::write::{self, Outcome};
use super::{ApiServer, Resource};

/// What a write knows about its submission.
#[derive(Clone)]
pub(crate) struct SubmittedWrite {
    resource: Resource,
    part: Part,
    manager: Name,
    pub user: UserInfo,
    validation: FieldValidation,
    pub is_dry_run: bool,
    edition: Edition,
    pub warnings: Vec<String>,
    /// The violations in the document. They are reported with those of the object.
    violations: Vec<Violation>,
    /// The propagation policy of a deletion, if the client has named one.
    policy: Option<Propagation>,
    /// The annotations of a binding, which its pod gets.
    annotations: Labels,
    /// The replace or apply that has become a create, because its object was absent.
    pub replaced: Option<Verb>,
    /// The object of the last change, before the server has checked it.
    pub draft: Option<Object>,
    /// The last document, if it has violations. Its object has substitutes for invalid values.
    flawed: Option<Value>,
    /// Whether the document of a replace has its `managedFields` already.
    keeps_managers: bool,
    /// Only for a custom object.
    pub conversions: Option<Conversions>,
}

impl ApiServer {
    pub(super) fn submit(&mut self, now: Time, client: Option<Asker>, submission: Box<Submission>, out: &mut Outbox) {
        let lowered = self.resource_of(&submission).and_then(|resource| {
            let mut pending = Box::new(SubmittedWrite::new(resource, &submission));
            pending.edition = self.config.kinds.rules();
            Ok((pending.lower(now, submission)?, pending))
        });
        match (lowered, client) {
            (Ok((verb, pending)), _) => self.start_write(now, client, verb, Some(pending), out),
            (Err(error), Some(client)) => self.reply(client, client.cause, Body::Error(error), out),
            (Err(_), None) => {}
        }
    }
}

impl SubmittedWrite {
    fn new(resource: Resource, submission: &Submission) -> SubmittedWrite {
        SubmittedWrite {
            conversions: resource.custom.clone().map(Conversions::new),
            resource,
            part: submission.part,
            manager: submission.manager.clone(),
            user: submission.user.clone(),
            validation: submission.validation,
            is_dry_run: submission.is_dry_run,
            edition: Edition::default(),
            warnings: Vec::new(),
            violations: Vec::new(),
            policy: None,
            annotations: Labels::new(),
            replaced: None,
            draft: None,
            flawed: None,
            keeps_managers: false,
        }
    }

    /// A write that is repeated finds its warnings again.
    pub fn add_warning(&mut self, text: String) {
        if !self.warnings.contains(&text) {
            self.warnings.push(text);
        }
    }

    /// The verb for the transaction.
    fn lower(&mut self, now: Time, mut submission: Box<Submission>) -> Result<Verb, ApiError> {
        let key = submission.key.clone();
        match &mut submission.change {
            Change::Create(document) => {
                self.read_object(&key, document)?;
                self.creation(now, document.take(), false)
            }
            Change::Replace(document) => {
                self.read_object(&key, document)?;
                Ok(Verb::Submit(submission))
            }
            Change::Patch(_) | Change::Apply { .. } => Ok(Verb::Submit(submission)),
            Change::Delete(options) => self.deletion(key, options),
            Change::Bind(binding) => self.binding(key, binding.take()),
            Change::Evict(eviction) => self.eviction(key, eviction.take()),
        }
    }

    /// Like [`write::mutate`].
    pub fn mutate(
        &mut self,
        specs: &mut super::admission::Specs,
        now: Time,
        verb: &Verb,
        current: &Stored,
    ) -> Result<Outcome, ApiError> {
        if self.edition >= Edition::Fourth {
            self.resource.check_readable(&current.object)?;
        }
        if let Verb::Submit(submission) = verb {
            return self.change(specs, now, submission, current);
        }
        if let Verb::Delete { key, options } = verb {
            let outcome = storage::delete(&self.resource, now, key, options, self.policy, current)?;
            let marked = match &outcome {
                Outcome::Put(marked) if key.kind().is_custom() => self.rewritten(marked),
                Outcome::Unchanged if key.kind().is_custom() => self.rewritten(&current.object),
                Outcome::Put(_) | Outcome::Unchanged | Outcome::Delete(_) => return Ok(outcome),
            };
            return Ok(if marked == *current.object { Outcome::Unchanged } else { Outcome::Put(Arc::new(marked)) });
        }
        let mut outcome = write::mutate(specs, now, verb, current)?;
        if let (Outcome::Put(bound), false) = (&mut outcome, self.annotations.is_empty()) {
            Arc::make_mut(bound).meta_mut().annotations.update(|all| all.extend(self.annotations.clone()));
        }
        Ok(outcome)
    }

    /// Completes the result of [`write::create`] for the object `sent`.
    pub fn created(&self, sent: &Object, name: &str, created: Result<Object, ApiError>) -> Result<Object, ApiError> {
        let mut created = errors::with_violations(&self.resource, name, created, &self.violations, false)?;
        self.reserve_kind(&created)?;
        storage::check_priority(sent, &created)?;
        storage::finish_creation(&self.resource, sent, &mut created);
        Ok(created)
    }

    /// The answer to the client. `stored` is the object after the write.
    pub fn answer(self, key: &Key, result: Result<(Stored, Effect), ApiError>) -> Body {
        match result {
            Ok((stored, effect)) => Body::Submitted(Box::new(Submitted { stored, effect, warnings: self.warnings })),
            Err(error) => Body::Error(errors::completed(error, &self.resource, key.name())),
        }
    }
}

fn create(object: Object) -> Verb {
    Verb::Create { object: Arc::new(object) }
}
