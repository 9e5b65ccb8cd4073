//! Gives the document of a write to mutating webhooks, and takes theirs back. The writes of
//! simulated components borrow these steps.

use std::sync::Arc;

use clustersim_base::{Name, Revision, Time};
use clustersim_objects::intake::paths::{part, put};
use clustersim_objects::meta::MANAGED_FIELDS;
use clustersim_objects::{Key, Object, Stored};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Verb};
use clustersim_protocol::wire::submission::{Change, FieldValidation, Submission};
use clustersim_protocol::wire::user::UserInfo;
use serde_json::Value;

use super::{SubmittedWrite, view};
use crate::Resource;
use crate::admission::Specs;
use crate::write::Outcome;

impl SubmittedWrite {
    pub fn of_component(resource: &Resource, part: Part) -> SubmittedWrite {
        SubmittedWrite::new(
            resource.clone(),
            &replacement(resource, Key::new(resource.kind, "", ""), part, Value::Null),
        )
    }

    pub fn resource(&self) -> &Resource {
        &self.resource
    }

    /// The document of the object that this write has made last.
    pub fn draft_of(&self, object: &Object, revision: Revision) -> Value {
        let mut document = view::whole(&self.resource, object, revision);
        if let Some(flawed) = &self.flawed {
            let managers = document["metadata"][MANAGED_FIELDS].take();
            document = flawed.clone();
            put(part(&mut document, "metadata"), MANAGED_FIELDS, managers);
        }
        view::in_version(&self.resource, document)
    }

    /// The new object for a mutated document. Nobody owns the fields that webhooks have set.
    pub fn mutated_creation(&mut self, now: Time, key: &Key, mut document: Value) -> Result<Arc<Object>, ApiError> {
        self.read_mutated(&Key::new(key.kind(), key.namespace(), ""), &mut document)?;
        match self.creation(now, document, true)? {
            Verb::Create { object } => Ok(object),
            other => unreachable!("{other:?} is not a create"),
        }
    }

    /// The replace that stores a mutated document.
    pub fn mutated_change(&mut self, key: &Key, mut document: Value) -> Result<Submission, ApiError> {
        self.read_mutated(key, &mut document)?;
        Ok(replacement(&self.resource, key.clone(), self.part, document))
    }

    pub fn change_as_mutated(
        &mut self,
        specs: &mut Specs,
        now: Time,
        replace: &Submission,
        current: &Stored,
    ) -> Result<Outcome, ApiError> {
        self.keeps_managers = self.part != Part::Scale;
        let outcome = self.change(specs, now, replace, current);
        (self.keeps_managers, self.draft) = (false, None);
        outcome
    }

    /// Unknown fields are dropped without a word.
    fn read_mutated(&mut self, key: &Key, document: &mut Value) -> Result<(), ApiError> {
        let before = (std::mem::replace(&mut self.validation, FieldValidation::Ignore), self.warnings.clone());
        let result = self.read_object(key, document);
        (self.validation, self.warnings) = before;
        result
    }
}

fn replacement(resource: &Resource, key: Key, part: Part, document: Value) -> Submission {
    Submission {
        key,
        api_version: resource.api_version.clone(),
        part,
        change: Change::Replace(document),
        manager: Name::default(),
        is_dry_run: false,
        validation: FieldValidation::Ignore,
        user: UserInfo::administrator(),
    }
}
