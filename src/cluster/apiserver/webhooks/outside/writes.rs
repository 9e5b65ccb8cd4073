//! Holds a write until the webhooks on this machine have reviewed it.
//!
//! A new object is mutated before the server checks it, and validated before it is charged to a
//! quota. For a change, both happen with the live version, and again after a conflict. The last
//! step converts a custom object to the version in which it is stored.

use std::sync::Arc;

use clustersim_base::{Cause, Revision, Time};
use clustersim_objects::intake::paths::{part, put, take};
use clustersim_objects::{Edition, Key, Kind, Object, Stored};
use clustersim_protocol::wire::api::{Part, Propagation, Verb};
use clustersim_protocol::wire::{ApiError, Outbox};
use serde_json::{Value, json};

use super::review::{Review, internal};
use super::{Converter, Stop};
use crate::rest::{self, SubmittedWrite};
use crate::server::Timer;
use crate::transaction::Write;
use crate::webhooks::calls::access;
use crate::webhooks::{Operation, Subresource};
use crate::write::Outcome;
use crate::{ApiServer, Refusal, Resource};

/// The point at which a write meets the webhooks.
#[derive(Clone)]
pub(crate) enum Stage {
    Mutation,
    Validation,
    /// With the stored version, and whether that is the live one.
    Change(Stored, bool),
}

/// How far the webhooks have got with a write.
#[derive(Clone, Default)]
pub(crate) enum Reviewed {
    #[default]
    Nothing,
    Mutation,
    Creation,
    /// A deletion, an eviction or a binding.
    Action,
    /// The outcome of an update of this revision.
    Update(Revision, Outcome),
}

impl ApiServer {
    /// Begins a review if the write needs one at this stage. Returns whether it has: the write then
    /// comes to the same stage again, unless it is refused.
    pub(crate) fn review_outside(&mut self, now: Time, number: u64, stage: Stage, out: &mut Outbox) -> bool {
        let is_done = match (&stage, &self.writes[&number].reviewed) {
            (Stage::Mutation, Reviewed::Mutation | Reviewed::Creation) | (Stage::Validation, Reviewed::Creation) => {
                true
            }
            (Stage::Change(..), Reviewed::Action) => true,
            (Stage::Change(current, _), Reviewed::Update(revision, _)) => current.revision == *revision,
            _ => false,
        };
        let Some(review) = (!is_done).then(|| self.new_review(now, number, &stage)).flatten() else { return false };
        if let Stage::Change(_, false) = stage {
            self.read_live(now, number, out);
            return true;
        }
        self.run_review(now, number, stage, review, out);
        true
    }

    /// Continues a write that has all its replies, or ends one whose time is over.
    pub(crate) fn review_due(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let Some((_, review)) = self.outside.waiting.get(&number) else { return };
        let (is_complete, write) = (review.open().next().is_none(), &self.writes[&number]);
        out.because(write.cause);
        if now >= write.deadline {
            self.outside.waiting.remove(&number);
            self.refuse(number, Refusal::write_timeout(), out);
        } else if is_complete && let Some((stage, review)) = self.outside.waiting.remove(&number) {
            self.run_review(now, number, stage, review, out);
        }
    }

    pub(crate) fn warn_client(&mut self, number: u64, warnings: impl IntoIterator<Item = String>) {
        if let Some(pending) = &mut self.write_mut(number).submitted {
            warnings.into_iter().for_each(|text| pending.add_warning(text));
        }
    }

    pub(crate) fn write_mut(&mut self, number: u64) -> &mut Write {
        self.writes.get_mut(&number).expect("the write is in progress")
    }

    /// `None` if no webhook has anything to do.
    fn new_review(&self, now: Time, number: u64, stage: &Stage) -> Option<Review> {
        let write = &self.writes[&number];
        let (key, access) = (&write.key, access(&write.verb, write.key.kind()));
        let is_relevant = |hook: &&Arc<super::Hook>| hook.destination.is_ok() || write.is_submitted();
        let hooks = self.outside.hooks.iter().filter(is_relevant).filter(|hook| hook.webhook.matcher.covers(access));
        let hooks: Vec<_> = hooks.cloned().collect();
        let edition = self.config.kinds.rules();
        let may_store = access.operation != Operation::Delete || edition >= Edition::Fourth;
        let may_convert = write.is_submitted() && key.kind().is_custom() && may_store;
        if hooks.is_empty() && !may_convert {
            return None;
        }
        let versions = self.catalog.versions_of(key.kind());
        let resource = match (&write.submitted, stage) {
            (Some(pending), _) => Some(pending.resource()),
            (None, Stage::Change(current, _)) if key.kind().is_custom() => {
                versions.iter().find(|it| !Converter::is_needed(&current.object, &it.api_version)).or(versions.first())
            }
            (None, _) => versions.iter().find(|it| it.api_version == key.kind().api_version()).or(versions.first()),
        };
        let resource = resource?.clone();
        let converter = Converter::of(&resource, &self.outside.registered);
        if hooks.is_empty() && converter.is_none() {
            return None;
        }
        let namespace = self.seen(number, &Key::new(Kind::Namespace, "", key.namespace()));
        let namespace = namespace.filter(|it| self.config.admission.knows_labels_of(&it.meta().name));
        Some(Review {
            began: now,
            key: key.clone(),
            access,
            resource,
            versions,
            converter,
            edition,
            hooks,
            namespace_labels: namespace.map(|namespace| (*namespace.meta().labels).clone()),
            request: self.common_request(number, access.operation, access.subresource),
            asked: Vec::new(),
            count: 0,
            warnings: Vec::new(),
            checks: Vec::new(),
            open_check: None,
        })
    }

    fn common_request(&self, number: u64, operation: Operation, subresource: Subresource) -> Value {
        let write = &self.writes[&number];
        let (operation, kind) = match operation {
            Operation::Create => ("CREATE", "CreateOptions"),
            Operation::Update => ("UPDATE", "UpdateOptions"),
            Operation::Delete => ("DELETE", "DeleteOptions"),
        };
        let mut options = json!({"apiVersion": "meta.k8s.io/v1", "kind": kind});
        put(&mut options, "dryRun", write.is_dry_run().then(|| vec!["All"]).into());
        if let Verb::Delete { options: given, .. } = &write.verb {
            let policy = Some(given.propagation).filter(|policy| *policy != Propagation::Background);
            put(&mut options, "propagationPolicy", json!(policy));
            put(&mut options, "gracePeriodSeconds", given.grace_period_seconds.into());
        }
        let user = self.requester(number).to_json();
        let mut request =
            json!({"operation": operation, "userInfo": user, "dryRun": write.is_dry_run(), "options": options});
        for field in ["subResource", "requestSubResource"] {
            put(&mut request, field, Some(subresource.name()).filter(|name| !name.is_empty()).into());
        }
        request
    }

    fn run_review(&mut self, now: Time, number: u64, stage: Stage, mut review: Review, out: &mut Outbox) {
        let is_first = review.asked.is_empty();
        review.count = self.outside.count;
        let result = loop {
            review.warnings.clear();
            let result = match &stage {
                Stage::Mutation => self.mutate_new(number, &mut review),
                Stage::Validation => self.validate_new(number, &mut review),
                Stage::Change(current, _) if review.access.operation == Operation::Update => {
                    self.review_update(number, current, &mut review)
                }
                Stage::Change(current, _) => self.review_action(number, current, &mut review),
            };
            let Some(check) = review.open_check.take() else { break result };
            let decision = self.authorizer(self.requester(number))(&check);
            review.checks.push((check, decision));
        };
        self.outside.count = review.count;
        match result {
            Err(Stop::Wait) => {
                if is_first {
                    self.arm(self.writes[&number].deadline, Timer::Review(number));
                }
                self.outside.waiting.insert(number, (stage, review));
            }
            Err(Stop::Refused(mut error)) => {
                if let Some(denial) = error.details.as_mut().and_then(|details| details.denial.as_mut()) {
                    denial.warnings = review.warnings;
                }
                self.refuse(number, error, out);
            }
            Ok(reviewed) => {
                self.warn_client(number, review.warnings);
                self.write_mut(number).reviewed = reviewed;
                match stage {
                    Stage::Mutation => self.create(now, number, out),
                    Stage::Validation => self.charge(now, number, out),
                    Stage::Change(current, _) => self.mutate(now, number, current, true, out),
                }
            }
        }
    }

    fn mutate_new(&mut self, number: u64, review: &mut Review) -> Result<Reviewed, Stop> {
        if review.hooks.iter().all(|hook| !hook.webhook.is_mutating) {
            return Ok(Reviewed::Mutation);
        }
        let (object, draft) = self.draft_of_creation(review.began, number, &review.resource);
        let mutated = review.mutate(draft.clone(), &Value::Null)?;
        if mutated != draft {
            self.create_as_mutated(review.began, number, &review.resource, object, [draft, mutated])?;
        }
        Ok(Reviewed::Mutation)
    }

    /// The object of a create as mutating policies and webhooks get it, and its document.
    pub(crate) fn draft_of_creation(&mut self, now: Time, number: u64, resource: &Resource) -> (Object, Value) {
        let Verb::Create { object: sent } = &self.writes[&number].verb else {
            unreachable!("the write is not a create")
        };
        let mut object = Object::clone(sent);
        // The built-in plugins come first. They run again afterwards, for what has been added.
        if let Object::Pod(pod) = &mut object
            && let Ok((Object::Pod(admitted), _)) = self.created(now, number)
        {
            pod.spec = admitted.spec;
        }
        let own = SubmittedWrite::of_component(resource, Part::Main);
        let mut draft = self.writes[&number].submitted.as_deref().unwrap_or(&own).draft_of(&object, Revision::ZERO);
        take(part(&mut draft, "metadata"), "generation");
        (object, draft)
    }

    /// Replaces the object of a create by the mutated version of its draft.
    pub(crate) fn create_as_mutated(
        &mut self,
        now: Time,
        number: u64,
        resource: &Resource,
        mut object: Object,
        [draft, mutated]: [Value; 2],
    ) -> Result<(), ApiError> {
        let write = self.write_mut(number);
        let mut own = SubmittedWrite::of_component(resource, Part::Main);
        let pending = write.submitted.as_deref_mut().unwrap_or(&mut own);
        let is_same = |(field, value): (&String, &Value)| field == "metadata" || draft[field] == *value;
        let keeps_spec = mutated.as_object().is_some_and(|fields| fields.iter().all(is_same));
        let mut new = pending.mutated_creation(now, &write.key, mutated).map_err(unreadable)?;
        // A controller would not recognize its template with the defaults of a REST client.
        if keeps_spec && !write.is_submitted() && object.workload().is_some() {
            object.meta_mut().clone_from(new.meta());
            new = Arc::new(object);
        }
        write.verb = Verb::Create { object: new };
        Ok(())
    }

    fn validate_new(&mut self, number: u64, review: &mut Review) -> Result<Reviewed, Stop> {
        let object = self.writes[&number].object.clone().expect("a create has an object");
        review.validate(&shown(review, &object, Revision::ZERO), &Value::Null)?;
        self.write_mut(number).object = Some(for_storage(review, &object, Revision::ZERO)?);
        Ok(Reviewed::Creation)
    }

    fn review_update(&mut self, number: u64, stored: &Stored, review: &mut Review) -> Result<Reviewed, Stop> {
        let (now, revision) = (review.began, stored.revision);
        let current = in_request_version(review, stored)?;
        let old = shown(review, &current.object, revision);
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        let mut outcome = loop {
            write.submitted.iter_mut().for_each(|pending| pending.draft = None);
            let outcome = write.outcome(&mut self.specs, now, &current);
            if !convert_for_managers(review, write)? {
                break outcome;
            }
        };
        let result = |outcome: &Outcome| match outcome {
            Outcome::Put(new) | Outcome::Delete(new) => new.clone(),
            Outcome::Unchanged => current.object.clone(),
        };
        let mut own = SubmittedWrite::of_component(&review.resource, part_of(&write.verb));
        let pending = write.submitted.as_deref_mut().unwrap_or(&mut own);
        // A webhook may complete an object that is not valid yet.
        let draft = match pending.draft.take() {
            Some(object) => pending.draft_of(&object, revision),
            None => shown(review, &result(&outcome.clone()?), revision),
        };
        let mutated = review.mutate(draft.clone(), &old)?;
        if mutated != draft {
            let submission = pending.mutated_change(&review.key, mutated).map_err(unreadable)?;
            outcome = pending.change_as_mutated(&mut self.specs, now, &submission, &current);
        }
        let outcome = outcome?;
        review.validate(&shown(review, &result(&outcome), revision), &old)?;
        let new = match outcome {
            Outcome::Put(new) => new,
            // Such a write still moves the object to a new storage version.
            Outcome::Unchanged if review.converter.is_some() && review.edition >= Edition::Fourth => current.object,
            Outcome::Unchanged | Outcome::Delete(_) => return Ok(Reviewed::Update(revision, outcome)),
        };
        storing(review, &new, stored)
    }

    fn review_action(&mut self, number: u64, stored: &Stored, review: &mut Review) -> Result<Reviewed, Stop> {
        let metadata = json!({"name": stored.key.name(), "namespace": stored.key.namespace()});
        let (object, old) = match &self.writes[&number].verb {
            Verb::Evict { .. } => {
                (json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata}), Value::Null)
            }
            Verb::Bind { node, .. } => {
                let target = json!({"kind": "Node", "name": node});
                (json!({"apiVersion": "v1", "kind": "Binding", "metadata": metadata, "target": target}), Value::Null)
            }
            _ => {
                let current = in_request_version(review, stored)?;
                (Value::Null, shown(review, &current.object, current.revision))
            }
        };
        if review.mutate(object.clone(), &old)? != object {
            review.warnings.push("the simulator ignores a webhook's patch of an eviction or a binding".to_owned());
        }
        review.validate(&object, &old)?;
        // A deletion that waits for finalizers stores the object, like an update.
        if review.converter.is_some()
            && review.edition >= Edition::Fourth
            && !stored.object.meta().finalizers.is_empty()
        {
            let write = self.writes.get_mut(&number).expect("the write is in progress");
            let marked = match write.outcome(&mut self.specs, review.began, stored)? {
                Outcome::Put(marked) => marked,
                Outcome::Unchanged => stored.object.clone(),
                Outcome::Delete(_) => return Ok(Reviewed::Action),
            };
            return storing(review, &marked, stored);
        }
        Ok(Reviewed::Action)
    }
}

pub(crate) fn part_of(update: &Verb) -> Part {
    if let Verb::Update { part, .. } | Verb::Patch { part, .. } = update { *part } else { Part::Main }
}

/// The document that the request has of an object.
fn shown(review: &Review, object: &Arc<Object>, revision: Revision) -> Value {
    let stored = Stored::new(revision, Cause::NONE, object.clone());
    let view = if review.access.subresource == Subresource::Scale { rest::scale_view } else { rest::view };
    view(&review.resource, &stored)
}

/// Asks for the conversion that the last attempt of a write has lacked. Returns whether there was
/// one, so that the write must be repeated.
fn convert_for_managers(review: &mut Review, write: &mut Write) -> Result<bool, Stop> {
    let conversions = write.submitted.as_mut().and_then(|pending| pending.conversions.as_mut());
    let Some(conversions) = conversions.filter(|_| review.converter.is_some()) else { return Ok(false) };
    let Some(wanted) = conversions.take_wanted() else { return Ok(false) };
    let result = review.converted(wanted.document.clone(), &wanted.api_version, &Value::Null)?;
    conversions.add(wanted, result);
    Ok(true)
}

fn in_request_version(review: &mut Review, stored: &Stored) -> Result<Stored, Stop> {
    if review.edition >= Edition::Fourth {
        review.resource.check_readable(&stored.object)?;
    }
    let version = review.resource.api_version.clone();
    Ok(Stored { object: review.converted_object(&stored.object, stored.revision, &version)?, ..stored.clone() })
}

fn for_storage(review: &mut Review, object: &Arc<Object>, revision: Revision) -> Result<Arc<Object>, Stop> {
    match review.converter.as_ref().map(Converter::storage_version) {
        Some(version) => review.converted_object(object, revision, &version),
        None => Ok(object.clone()),
    }
}

/// The end of a review that replaces the `stored` object, unless `new` is stored in the same way.
fn storing(review: &mut Review, new: &Arc<Object>, stored: &Stored) -> Result<Reviewed, Stop> {
    let new = for_storage(review, new, stored.revision)?;
    Ok(Reviewed::Update(stored.revision, if new == stored.object { Outcome::Unchanged } else { Outcome::Put(new) }))
}

/// The error for a mutated document that is no object of its kind, which is not the client's fault.
fn unreadable(error: ApiError) -> ApiError {
    if error.reason.code() == 400 { internal(error.message) } else { error }
}
