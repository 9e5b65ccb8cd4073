//! Asks the admission webhooks about the documents of one write (k/k apiserver
//! `pkg/admission/plugin/webhook`).

use std::cell::OnceCell;
use std::sync::Arc;

use clustersim_base::{Revision, Time};
use clustersim_objects::cel::{self, Fault};
use clustersim_objects::intake::paths::put;
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::{Flaw, Violation};
use clustersim_objects::{Edition, Key, Kind, Labels, Object};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_protocol::wire::submission::{Denial, Details};
use serde_json::{Value, json};

use super::{Converter, Hook, Question, Reply, Stop, Topic, review_version};
use crate::admission::forbidden;
use crate::policies::{Attributes, Conditions};
use crate::rest::{self, errors};
use crate::webhooks::{Access, Match, Request};
use crate::{Refusal, Resource};

/// What the webhooks need to know about a write, and what they have said so far.
#[derive(Clone)]
pub(super) struct Review {
    /// The time for all repetitions of the steps, which must ask the same questions.
    pub began: Time,
    pub key: Key,
    pub access: Access,
    /// The resource in the path, and all that serve its kind.
    pub resource: Resource,
    pub versions: Vec<Resource>,
    pub converter: Option<Converter>,
    pub edition: Edition,
    /// Those whose rules cover the write.
    pub hooks: Vec<Arc<Hook>>,
    pub namespace_labels: Option<Labels>,
    /// The fields of an AdmissionRequest that all webhooks get.
    pub request: Value,
    /// Each question with its number.
    pub asked: Vec<(u64, Question, Option<Reply>)>,
    /// The number of the server's last call.
    pub count: u64,
    pub warnings: Vec<String>,
    /// What match conditions have asked the authorizer. The server answers the open check at once.
    pub checks: Vec<(cel::Question, Option<(bool, String)>)>,
    pub open_check: Option<cel::Question>,
}

impl Review {
    /// The questions without a reply.
    pub fn open(&self) -> impl Iterator<Item = (u64, &Question)> {
        self.asked.iter().filter(|(.., reply)| reply.is_none()).map(|(number, question, _)| (*number, question))
    }

    pub fn answer(&mut self, call: u64, reply: Reply) {
        if let Some((.., place)) = self.asked.iter_mut().find(|(number, ..)| *number == call) {
            *place = Some(reply);
        }
    }

    fn ask(&mut self, question: &Question) -> Result<Reply, Stop> {
        if let Some((.., reply)) = self.asked.iter().find(|(_, asked, _)| asked == question) {
            return reply.clone().ok_or(Stop::Wait);
        }
        self.count += 1;
        self.asked.push((self.count, question.clone(), None));
        Err(Stop::Wait)
    }

    /// Calls the mutating webhooks one after another. Those that want it are called again if a
    /// later one has changed the object. `object` is null for a deletion, and `old` for a creation.
    pub fn mutate(&mut self, mut object: Value, old: &Value) -> Result<Value, Stop> {
        let hooks: Vec<_> = self.hooks.iter().filter(|hook| hook.webhook.is_mutating).cloned().collect();
        let mut results: Vec<Option<Value>> = vec![None; hooks.len()];
        for is_first in [true, false] {
            for (hook, result) in hooks.iter().zip(&mut results) {
                let is_outdated = result.as_ref().is_some_and(|result| *result != object);
                if !(is_first || is_outdated && hook.written["reinvocationPolicy"] == "IfNeeded") {
                    continue;
                }
                let Some(question) = self.question(hook, &object, old)? else { continue };
                let reply = self.ask(&question)?;
                let patch = self.judge(hook, reply)?;
                if !patch.list("").is_empty() {
                    let patched = patched(hook, question.review.at("request.object"), &patch)?;
                    object = self.converted(patched, object.text("apiVersion"), &object)?;
                }
                *result = Some(object.clone());
            }
        }
        Ok(object)
    }

    /// Calls all validating webhooks at once.
    pub fn validate(&mut self, object: &Value, old: &Value) -> Result<(), Stop> {
        let mut replies = Vec::new();
        for hook in self.hooks.clone().into_iter().filter(|hook| !hook.webhook.is_mutating) {
            if let Some(question) = self.question(&hook, object, old)? {
                replies.push((self.ask(&question), hook));
            }
        }
        let mut verdict = Ok(());
        for (reply, hook) in replies {
            verdict = verdict.and(self.judge(&hook, reply?).map(drop));
        }
        Ok(verdict?)
    }

    /// The object in this version, if its definition has a webhook for that.
    pub fn converted_object(
        &mut self,
        object: &Arc<Object>,
        revision: Revision,
        to: &str,
    ) -> Result<Arc<Object>, Stop> {
        let Some(converter) = self.converter.as_ref().filter(|_| Converter::is_needed(object, to)) else {
            return Ok(object.clone());
        };
        let document = converter.document(object, revision);
        Ok(Converter::object(object, self.converted(document, to, &Value::Null)?)?)
    }

    /// `earlier` is null, or the document from which this one was converted.
    pub fn converted(&mut self, document: Value, to: &str, earlier: &Value) -> Result<Value, Stop> {
        if document["apiVersion"] == to || document["kind"] != *self.resource.kind_name {
            return Ok(document);
        }
        let Some(converter) = self.converter.clone() else {
            let resource = self.versions.iter().find(|resource| resource.api_version == to);
            return Ok(rest::in_other_version(resource.unwrap_or(&self.resource), document, earlier));
        };
        let question = converter.question(vec![document], to);
        Ok(converter.documents(&question, self.ask(&question)?)?.pop().unwrap_or_default())
    }

    /// `None` if the webhook is not asked about these documents.
    fn question(&mut self, hook: &Hook, object: &Value, old: &Value) -> Result<Option<Question>, Stop> {
        let (webhook, key) = (&hook.webhook, self.key.clone());
        let [newest, oldest] =
            [[object, old], [old, object]].map(|[one, other]| if one.is_null() { other } else { one });
        let labels =
            [newest, oldest].map(|it| serde_json::from_value(it["metadata"]["labels"].clone()).unwrap_or_default());
        let (name, namespace_labels) = (newest.text("metadata.name"), self.namespace_labels.as_ref());
        let labels = [&labels[0], &labels[1]];
        let request = Request { access: self.access, namespace: key.namespace(), name, labels, namespace_labels };
        let others = if hook.written["matchPolicy"] == "Exact" { &[] } else { &self.versions[..] };
        let is_named = |resource: &&Resource| webhook.matcher.names_version(self.access, resource.version());
        let resource = std::iter::once(&self.resource).chain(others).find(is_named).cloned();
        let Some(resource) = resource.filter(|_| webhook.matcher.matches(&request) == Match::Yes) else {
            return Ok(None);
        };
        let mut request = self.request.clone();
        let namespace = if key.kind() == Kind::Namespace { name } else { key.namespace() };
        for (field, text) in [("name", name), ("namespace", namespace)] {
            put(&mut request, field, Some(text).filter(|text| !text.is_empty()).into());
        }
        request["object"] = self.converted(object.clone(), &resource.api_version, &Value::Null)?;
        request["oldObject"] = self.converted(old.clone(), &resource.api_version, &Value::Null)?;
        request["requestKind"] = kind_of(newest);
        request["kind"] = kind_of(&request[if object.is_null() { "oldObject" } else { "object" }]);
        for (field, it) in [("requestResource", &self.resource), ("resource", &resource)] {
            request[field] = json!({"group": it.group(), "version": it.version(), "resource": it.plural});
        }
        if !self.meets_conditions(hook, &request)? {
            return Ok(None);
        }
        let destination = match &hook.destination {
            Ok(destination) => destination.clone(),
            Err(not_called) => {
                self.warnings.push(not_called.to_string());
                return Ok(None);
            }
        };
        let version = format!("admission.k8s.io/{}", review_version(hook.written.list("admissionReviewVersions")));
        Ok(Some(Question {
            destination,
            timeout: webhook.timeout,
            topic: if webhook.is_mutating { Topic::Mutation } else { Topic::Validation },
            review: json!({"apiVersion": version, "kind": "AdmissionReview", "request": request}),
        }))
    }

    /// Whether the `matchConditions` of a webhook hold for an AdmissionRequest.
    fn meets_conditions(&mut self, hook: &Hook, request: &Value) -> Result<bool, Stop> {
        let open = OnceCell::new();
        let authorizer = |check: &cel::Question| {
            let Some((_, decision)) = self.checks.iter().find(|(known, _)| known == check) else {
                open.get_or_init(|| check.clone());
                return None;
            };
            decision.clone()
        };
        let attributes = Attributes { object: &request["object"], old_object: &request["oldObject"], request };
        let result = hook.webhook.conditions.hold(&attributes, &authorizer);
        self.open_check = open.into_inner();
        match result {
            _ if self.open_check.is_some() => Err(Stop::Wait),
            Ok(are_met) => Ok(are_met),
            Err(Fault::Unknown(why)) => {
                self.warnings.push(Conditions::assumed(&hook.webhook.name, &why));
                Ok(true)
            }
            Err(error) if hook.webhook.fails_closed => Err(forbidden(&self.key, error).into()),
            Err(_) => Ok(false),
        }
    }

    /// The patch of a webhook that admits the request, or null.
    fn judge(&mut self, hook: &Hook, reply: Reply) -> Result<Value, ApiError> {
        let name = hook.webhook.name.as_str();
        let response = match reply.map_err(|why| format!("failed calling webhook {name:?}: {why}")) {
            Ok(response) => response,
            Err(why) if hook.webhook.fails_closed => return Err(internal(why)),
            Err(why) => {
                self.warnings.push(format!("failurePolicy Ignore admits the request: {why}"));
                return Ok(Value::Null);
            }
        };
        self.warnings.extend(response.list("warnings").iter().filter_map(Value::as_str).map(str::to_owned));
        if response["allowed"] == true { Ok(response["patch"].clone()) } else { Err(denied(name, &response["status"])) }
    }
}

fn kind_of(document: &Value) -> Value {
    let api_version = document.text("apiVersion");
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    json!({"group": group, "version": version, "kind": document["kind"]})
}

/// A patch that doesn't fit is an error whatever the `failurePolicy` is.
fn patched(hook: &Hook, document: &Value, patch: &Value) -> Result<Value, ApiError> {
    let fail = |why: &str| internal(format!("admission webhook {:?} {why}", hook.webhook.name.as_str()));
    if document.is_null() {
        return Err(fail("attempted to modify the object, which is not supported for this operation"));
    }
    let mut patched = document.clone();
    clustersim_fields::patch::json(&mut patched, patch).map_err(|why| fail(&format!("sent a wrong patch: {why}")))?;
    let is_same_kind = ["apiVersion", "kind"].iter().all(|field| patched[field] == document[field]);
    if is_same_kind { Ok(patched) } else { Err(fail("attempted to change the apiVersion or kind")) }
}

pub(super) fn internal(why: String) -> ApiError {
    let error = ApiError::new(Reason::WebhookFailed, format!("Internal error occurred: {why}"));
    errors::with_cause(error, Flaw::Unclassified, "", why)
}

/// `status` is that of the webhook's response (`webhook/errors`, `ToStatusErr`).
fn denied(webhook: &str, status: &Value) -> ApiError {
    let message = match [status.text("message"), status.text("reason")].into_iter().find(|text| !text.is_empty()) {
        Some(message) => Refusal::WebhookDenied { webhook: webhook.into(), message: message.into() }.to_string(),
        None => format!("admission webhook {webhook:?} denied the request without explanation"),
    };
    let code = status.int("code").clamp(400, 599) as u16;
    // Simulated clients would take other reasons for news about the object.
    let reasons = [Reason::Forbidden, Reason::Invalid, Reason::TooManyRequests, Reason::WebhookFailed];
    let reason = reasons.into_iter().find(|reason| reason.code() == code).unwrap_or(Reason::BadRequest);
    let cause = |cause: &Value| {
        use Flaw::{Duplicate, Forbidden, Invalid, NotFound, NotSupported, Required, TooLong, TooMany, TypeInvalid};
        let flaws = [Required, Invalid, TypeInvalid, NotSupported, Forbidden, Duplicate, NotFound, TooLong, TooMany];
        let flaw = flaws.into_iter().find(|flaw| cause["reason"] == flaw.names().0).unwrap_or(Flaw::Unclassified);
        Violation { flaw, ..Violation::new(Flaw::Unclassified, cause.text("field"), cause.text("message")) }
    };
    let [name, group, kind] = ["name", "group", "kind"].map(|field| status["details"].text(field).to_owned());
    let (own, has_details) = (status.text("reason").to_owned(), status.has("details"));
    let denial = Some(Denial { code, reason: own, has_details, warnings: Vec::new() });
    let details =
        Details { name, group, kind, causes: status.list("details.causes").iter().map(cause).collect(), denial };
    ApiError { details: Some(Box::new(details)), ..ApiError::new(reason, message) }
}
