//! Applies policies and match conditions to the writes of an API server.

use std::sync::Arc;

use clustersim_base::{Cause, Set, Time};
use clustersim_fields::Schema;
use clustersim_objects::cel::{Authorizer, Fault, Question};
use clustersim_objects::validation::Flaw;
use clustersim_objects::{Edition, Key, Kind, Object, Stored};
use clustersim_protocol::wire::api::Scope;
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::submission::Denial;
use clustersim_protocol::wire::user::UserInfo;
use clustersim_protocol::wire::{ApiError, Fact, Outbox, What};
use serde_json::Value;

use super::{
    Attempt, BINDING, Cluster, Conditions, MUTATING_BINDING, MUTATING_POLICY, POLICY, Policy, Verdict, judge, mutation,
};
use crate::admission::forbidden;
use crate::premises::workload_of;
use crate::rbac::Action;
use crate::rest::SubmittedWrite;
use crate::rest::errors;
use crate::webhooks::calls::access;
use crate::webhooks::outside::part_of;
use crate::webhooks::{Access, Operation, Subresource, Webhook};
use crate::write::Outcome;
use crate::{ApiServer, Resource};

#[derive(Clone, Default)]
pub(crate) struct Policies {
    all: Vec<Policy>,
    mutating: Vec<Policy>,
    /// The policies of which a fact says that they could not be evaluated.
    reported: Set<Key>,
}

impl Cluster for ApiServer {
    fn is_whole(&self) -> bool {
        self.config.kinds.is_open()
    }

    fn find_kind(&self, group: &str, name: &str) -> Option<Kind> {
        let mut kinds = self.config.kinds.iter().copied().chain(self.definitions.kinds());
        kinds.find(|kind| kind.name() == name && kind.group() == group && self.serves(*kind))
    }

    fn find_all(&self, key: &Key) -> Vec<Stored> {
        match key.name() {
            "" if key.kind().namespaced() => {
                self.cache(key.kind()).list(key.kind(), &Scope::namespace(&key.namespace().into()))
            }
            "" => self.cache(key.kind()).objects().cloned().collect(),
            _ => self.cached(key).into_iter().cloned().collect(),
        }
    }
}

impl ApiServer {
    /// The first edition of a served cluster has no CEL.
    pub(crate) fn evaluates_cel(&self) -> bool {
        self.config.kinds.rules() >= Edition::Second
    }

    /// Reads the policies again, if objects of this kind configure them.
    pub(crate) fn configure_policies(&mut self, changed: Kind) {
        if changed == POLICY || changed == BINDING {
            self.policies.all = self.read_policies([POLICY, BINDING], &self.policies.all);
        } else if changed == MUTATING_POLICY || changed == MUTATING_BINDING {
            self.policies.mutating = self.read_policies([MUTATING_POLICY, MUTATING_BINDING], &self.policies.mutating);
        }
    }

    /// `kinds` are those of the policies and of their bindings.
    fn read_policies(&self, kinds: [Kind; 2], known: &[Policy]) -> Vec<Policy> {
        if !kinds.iter().all(|kind| self.serves(*kind)) || !self.evaluates_cel() {
            return Vec::new();
        }
        let [policies, bindings] = kinds.map(|kind| self.cache(kind).objects().collect::<Vec<_>>());
        let mut all = Policy::all(&policies, &bindings, known);
        if !self.is_whole() {
            // No client reads warnings, and the scenario names the policies with defects.
            all.iter_mut().for_each(|policy| policy.bindings.retain(|binding| binding.denies));
            all.retain(|policy| !policy.bindings.is_empty() && policy.defect().is_none());
        }
        all
    }

    /// The answers of `authorizer` in the expressions about this user's request.
    pub(crate) fn authorizer(&self, user: UserInfo) -> Box<Authorizer<'_>> {
        Box::new(move |question| {
            let Question { account, verb, path, group, resource, subresource, namespace, name } = question;
            let action = Action { verb, path: path.as_deref(), group, resource, subresource, namespace, name };
            let account = account.as_ref().map(|(namespace, name)| UserInfo::of_account(namespace, name));
            let decision = action.decide(self, account.as_ref().unwrap_or(&user));
            Some((decision.is_allowed, decision.reason))
        })
    }

    fn attempt<'a>(&'a self, number: u64, new: Option<&'a Object>, old: Option<&'a Stored>) -> Attempt<'a> {
        let (write, premises) = (&self.writes[&number], &self.config.admission);
        let (key, access) = (&write.key, access(&write.verb, write.key.kind()));
        let mut attempt = Attempt::new(self.config.release, access, key, new.filter(|_| access.has_new_version()), old);
        let namespace = self.seen(number, &Key::new(Kind::Namespace, "", key.namespace()));
        attempt.namespace = namespace.filter(|_| premises.knows_labels_of(key.namespace()));
        attempt.user = self.is_whole().then(|| self.requester(number));
        attempt.authorizer = attempt.user.clone().map(|user| self.authorizer(user));
        attempt.resource = write.submitted.as_ref().map(|pending| pending.resource());
        (attempt.verb, attempt.is_dry_run) = (Some(&write.verb), write.is_dry_run());
        let pod = new.and_then(Object::as_pod).filter(|_| access == Access::NEW_POD && !premises.amendments.is_empty());
        if let Some(amendment) = pod.and_then(|pod| premises.amendments.get(&workload_of(pod))) {
            attempt.excused = &amendment.policies;
        }
        attempt
    }

    /// The validating admission that needs no call: the warnings of Pod Security, and policies.
    /// `old` is absent in a create, and `new` in an eviction.
    pub(crate) fn enforce(
        &mut self,
        number: u64,
        new: Option<&Object>,
        old: Option<&Stored>,
        out: &mut Outbox,
    ) -> Result<(), ApiError> {
        if let (true, Some(new)) = (self.config.kinds.is_open_since(Edition::Second), new) {
            let warnings = self.security_warnings(number, new, old.map(|stored| &*stored.object))?;
            self.warn_client(number, warnings);
        }
        if self.policies.all.is_empty() {
            return Ok(());
        }
        if !self.any_covers(&self.policies.all, number) {
            return Ok(());
        }
        let verdict = judge(&self.policies.all, &self.attempt(number, new, old), self);
        self.follow(number, verdict, out)
    }

    fn any_covers(&self, policies: &[Policy], number: u64) -> bool {
        let write = &self.writes[&number];
        policies.iter().any(|policy| policy.matcher.covers(access(&write.verb, write.key.kind())))
    }

    /// The resource of a write that a mutating policy may change.
    fn mutated_resource(&self, number: u64) -> Option<Resource> {
        if self.policies.mutating.is_empty() || !self.any_covers(&self.policies.mutating, number) {
            return None;
        }
        let write = &self.writes[&number];
        if let Some(pending) = &write.submitted {
            return Some(pending.resource().clone());
        }
        let kind = write.key.kind();
        self.catalog.of_kind(kind, kind.api_version()).cloned().or_else(|| self.catalog.versions_of(kind).pop())
    }

    /// The document after all mutating policies. `None` if they leave it as it is.
    fn mutated(
        &mut self,
        number: u64,
        resource: &Resource,
        (new, old): (&Object, Option<&Stored>),
        draft: &Value,
        out: &mut Outbox,
    ) -> Result<Option<Value>, ApiError> {
        let mut document = draft.clone();
        let schema = resource.schema().unwrap_or(&Schema::Any);
        let attempt = self.attempt(number, Some(new), old);
        let verdict = mutation::mutate(&self.policies.mutating, &attempt, self, schema, &mut document);
        drop(attempt);
        self.follow(number, verdict, out)?;
        Ok((document != *draft).then_some(document))
    }

    /// Lets the mutating policies change the object of a create, once.
    pub(crate) fn mutate_creation(&mut self, now: Time, number: u64, out: &mut Outbox) -> Result<(), ApiError> {
        let Some(resource) = self.mutated_resource(number) else { return Ok(()) };
        if std::mem::replace(&mut self.write_mut(number).is_mutated, true) {
            return Ok(());
        }
        let (object, draft) = self.draft_of_creation(now, number, &resource);
        match self.mutated(number, &resource, (&object, None), &draft, out)? {
            Some(mutated) => self.create_as_mutated(now, number, &resource, object, [draft, mutated]),
            None => Ok(()),
        }
    }

    /// Lets them change the result of an update or a patch.
    pub(crate) fn mutate_update(
        &mut self,
        now: Time,
        number: u64,
        current: &Stored,
        outcome: Result<Outcome, ApiError>,
        out: &mut Outbox,
    ) -> Result<Outcome, ApiError> {
        let Some(resource) = self.mutated_resource(number) else { return outcome };
        let write = self.write_mut(number);
        let access = access(&write.verb, write.key.kind());
        if access.operation != Operation::Update || access.subresource == Subresource::Scale {
            return outcome;
        }
        let mut own = SubmittedWrite::of_component(&resource, part_of(&write.verb));
        // A policy may complete an object that is not valid yet.
        let new = match write.submitted.as_mut().and_then(|pending| pending.draft.take()) {
            Some(draft) => Arc::new(draft),
            None => match outcome.clone()? {
                Outcome::Put(new) | Outcome::Delete(new) => new,
                Outcome::Unchanged => current.object.clone(),
            },
        };
        let draft = write.submitted.as_deref().unwrap_or(&own).draft_of(&new, current.revision);
        let Some(mutated) = self.mutated(number, &resource, (&new, Some(current)), &draft, out)? else {
            return outcome;
        };
        let write = self.writes.get_mut(&number).expect("the write is in progress");
        let pending = write.submitted.as_deref_mut().unwrap_or(&mut own);
        let replace = pending.mutated_change(&current.key, mutated)?;
        pending.change_as_mutated(&mut self.specs, now, &replace, current)
    }

    /// Refuses a write that a policy denies, and reports what is assumed about the others.
    fn follow(&mut self, number: u64, verdict: Verdict, out: &mut Outbox) -> Result<(), ApiError> {
        let write = &self.writes[&number];
        let (key, cause) = (write.key.clone(), write.cause);
        if let Some(denial) = verdict.denials.first() {
            let refusal = denial.refusal();
            let error = ApiError { reason: denial.reason, ..forbidden(&key, &refusal) };
            let mut error = errors::about(error, key.kind().group(), key.kind().resource(), key.name());
            if denial.policy.kind() == MUTATING_POLICY {
                // A real server gives this failure the code 403, but the reason of 422.
                let status = Denial { code: 403, reason: "Invalid".into(), has_details: true, warnings: Vec::new() };
                error.details.get_or_insert_default().denial = Some(status);
                error.message = refusal.to_string();
            }
            return Err(errors::with_cause(error, Flaw::Unclassified, "", refusal.to_string()));
        }
        self.warn_client(number, verdict.warnings);
        for (policy, why) in verdict.unknown {
            let text = format!("the admission policy {} is assumed to admit {key}: {why}", policy.name());
            self.warn_client(number, [text.clone()]);
            if self.policies.reported.insert(policy.clone()) {
                out.because(if cause.is_heartbeat() { Cause::NONE } else { cause });
                out.record(Fact::new(Subject::Object(policy), What::decided(text)));
            }
        }
        Ok(())
    }

    /// Keeps the webhooks whose match conditions a write meets, or may meet.
    pub(crate) fn with_met_conditions(
        &mut self,
        number: u64,
        webhooks: Vec<Arc<Webhook>>,
        (new, old): (&Object, Option<&Stored>),
    ) -> Result<Vec<Arc<Webhook>>, ApiError> {
        if !self.evaluates_cel() || webhooks.iter().all(|webhook| webhook.conditions.is_empty()) {
            return Ok(webhooks);
        }
        let (attempt, mut met, mut warnings) = (self.attempt(number, Some(new), old), Vec::new(), Vec::new());
        for webhook in webhooks {
            match webhook.conditions.hold_for(&attempt) {
                Ok(true) => met.push(webhook),
                Err(Fault::Unknown(why)) => {
                    warnings.push(Conditions::assumed(&webhook.name, &why));
                    met.push(webhook);
                }
                Err(error) if webhook.fails_closed => return Err(forbidden(attempt.key, error)),
                Ok(false) | Err(_) => {}
            }
        }
        drop(attempt);
        self.warn_client(number, warnings);
        Ok(met)
    }
}
