//! Calls the webhooks on this machine: for the writes of the simulated API servers,
//! and to convert the objects in answers. Virtual time waits meanwhile.
//!
//! Only the replies to API servers are in the journal. A conversion for an answer doesn't change
//! the run.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use clustersim_apiserver::Resource;
use clustersim_apiserver::webhooks::outside::{Converter, Destination, OpenCall, Question, Reply, Topic};
use clustersim_base::Revision;
use clustersim_objects::Stored;
use clustersim_objects::intake::paths::{put, take};
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::ApiError;
use clustersim_scenario::journal::Entry;
use serde_json::Value;

use crate::Link;
use crate::api::decode;
use crate::http::outbound::{self, Trust};
use crate::http::random_uid;

/// Makes the call of an API server, and passes the reply to the run.
pub async fn perform(link: Link, epoch: u64, OpenCall { id, question, .. }: OpenCall) {
    let reply = ask(&question, &link).await;
    let resource = question.review.at("request.resource");
    let is_secret = resource["group"] == "" && resource["resource"] == "secrets";
    link.change(|session| {
        if session.epoch == epoch {
            session.end_call(id);
            session.feed(Entry::Reply { call: id, reply, is_secret });
        }
    });
}

/// Gives objects the version of a resource, if its definition has a webhook for that.
pub async fn convert(link: &Link, resource: &Resource, items: &mut [Stored]) -> Result<(), ApiError> {
    if resource.custom.is_none() {
        return Ok(());
    }
    for stored in items.iter() {
        resource.check_readable(&stored.object)?;
    }
    let Some(converter) = link.inspect(|run| Converter::of(resource, &run.engine.actors.registered)) else {
        return Ok(());
    };
    let items = items.iter_mut().filter(|stored| Converter::is_needed(&stored.object, &resource.api_version));
    let items: Vec<&mut Stored> = items.collect();
    if items.is_empty() {
        return Ok(());
    }
    let documents = items.iter().map(|stored| converter.document(&stored.object, stored.revision)).collect();
    let (question, _hold) = (converter.question(documents, &resource.api_version), Hold::new(link));
    let reply = Box::pin(ask(&question, link)).await;
    for (stored, document) in items.into_iter().zip(converter.documents(&question, reply)?) {
        stored.object = Converter::object(&stored.object, document)?;
    }
    Ok(())
}

/// Holds up virtual time until it is dropped.
struct Hold<'l>(&'l Link);

impl Hold<'_> {
    fn new(link: &Link) -> Hold<'_> {
        link.change(|session| session.clients.calls.conversions += 1);
        Hold(link)
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.0.change(|session| session.end_conversion());
    }
}

async fn ask(question: &Question, link: &Link) -> Reply {
    let reply = exchange(question, link).await;
    link.change(|session| session.clients.calls.note(&question.destination.title, &reply));
    reply
}

async fn exchange(question: &Question, link: &Link) -> Reply {
    let versions = link.versions();
    let (mut review, uid) = (question.review.clone(), random_uid());
    review["request"]["uid"] = uid.as_str().into();
    for field in review["request"].as_object_mut().into_iter().flat_map(|request| request.values_mut()) {
        let documents = if let Value::Array(all) = field { all.as_mut_slice() } else { std::slice::from_mut(field) };
        for version in documents.iter_mut().filter_map(|it| it.pointer_mut("/metadata/resourceVersion")) {
            let revision = Revision(version.text("").parse().unwrap_or(0));
            *version = versions.outward(revision).to_string().into();
        }
    }
    let [failed, invalid] = match question.topic {
        Topic::Conversion => ["", ""],
        Topic::Mutation | Topic::Validation => ["failed to call webhook: ", "received invalid webhook response: "],
    };
    let Destination { url, service, ca_bundle, .. } = &question.destination;
    let trust =
        Trust { ca_bundle, name: service.as_deref(), provided: link.0.webhook_certificate.get().map(Vec::as_slice) };
    let body = outbound::post(url, trust, question.timeout.as_secs(), review.to_string()).await;
    let answer = body.and_then(|body| decode::json(&body)).map_err(|why| format!("{failed}{why}"))?;
    response_in(answer.document, question, &uid).map_err(|why| format!("{invalid}{why}"))
}

/// Checks the form of an answer (apiserver `webhook/request`, `VerifyAdmissionResponse`), and keeps
/// only what the API server reads.
fn response_in(mut answer: Value, question: &Question, uid: &str) -> Reply {
    let (mut response, asked) = (take(&mut answer, "response"), &question.review);
    if !response.is_object() {
        return Err("webhook response was absent".to_owned());
    }
    // The checks came with the version v1.
    let is_strict = asked.text("apiVersion").ends_with("/v1");
    let [wanted, got] = [asked, &answer].map(|it| format!("{}, Kind={}", it.text("apiVersion"), it.text("kind")));
    if is_strict && response["uid"] != uid {
        return Err(format!("expected response.uid={uid:?}, got {:?}", response.text("uid")));
    } else if is_strict && wanted != got {
        return Err(format!("expected webhook response of {wanted}, got {got}"));
    }
    let (encoded, has_type) = (response.text("patch").to_owned(), response.has("patchType"));
    let complaint = match (question.topic, !encoded.is_empty()) {
        _ if !is_strict => None,
        (Topic::Validation, true) => Some("validating webhook may not return response.patch"),
        (Topic::Validation, false) if has_type => Some("validating webhook may not return response.patchType"),
        (Topic::Mutation, true) if !has_type => Some("webhook returned response.patch but not response.patchType"),
        (Topic::Mutation, true) if response["patchType"] != "JSONPatch" => Some("unsupported patch type"),
        (Topic::Mutation, false) if has_type => Some("webhook returned response.patchType but not response.patch"),
        _ => None,
    };
    if let Some(complaint) = complaint {
        return Err(complaint.to_owned());
    }
    let mut kept = Value::Object(serde_json::Map::new());
    for field in ["allowed", "status", "warnings", "result", "convertedObjects"] {
        put(&mut kept, field, take(&mut response, field));
    }
    if question.topic == Topic::Mutation && !encoded.is_empty() {
        let patch = BASE64_STANDARD.decode(encoded).ok().and_then(|bytes| decode::json(&bytes).ok());
        let patch = patch.map(|it| it.document).filter(|patch| patch.is_array() || patch.is_null());
        put(&mut kept, "patch", patch.ok_or("response.patch is not a JSON patch in Base64")?);
    }
    Ok(kept)
}
