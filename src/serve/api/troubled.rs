//! Lets requests meet the faults of the kind `client`.

use std::time::Duration;

use clustersim_base::digest::stable_hash;
use clustersim_objects::Key;
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Body, Part, Patch, Reason, Verb, WatchEvent};
use clustersim_protocol::wire::submission::{Change, Effect, Submission, Submitted};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_simulator::engine::plan::{ClientVerb, Mishap};
use serde_json::json;

use super::Call;
use super::read::unexpected;
use crate::Link;
use crate::http::Failure;
use crate::session::troubles::{Act, Point, Struck, short_name};

/// How often a silent watch looks whether its fault has ended.
const POLL: Duration = Duration::from_millis(20);

impl Call<'_> {
    fn point(&self, verb: ClientVerb, key: &Key) -> Point {
        let plural = &self.resource.plural;
        let resource = self.target.subresource.map_or_else(|| plural.to_string(), |part| format!("{plural}/{part}"));
        Point { verb, resource, name: (!key.name().is_empty()).then(|| short_name(key)) }
    }

    /// Fails if a fault refuses this read.
    pub fn admit_read(&self, verb: ClientVerb) -> Result<(), Failure> {
        let session = &mut self.api.link.0.session.borrow_mut();
        if !session.follows_clients() {
            return Ok(());
        }
        let point = self.point(verb, &self.target.key(self.resource));
        let user_agent = self.request.header("user-agent");
        if let Some(struck) = session.before_request(&point, user_agent) {
            return Err(refusal(struck));
        }
        let allows_stale = verb != ClientVerb::Get && self.request.query.text("resourceVersion") == "0";
        session.after_act(&point, user_agent, Act::Read { allows_stale });
        Ok(())
    }

    /// Passes a write to the API server, and its answer back, unless a fault prevents either.
    pub async fn send(&self, submission: Submission) -> Result<Submitted, Failure> {
        let link = &self.api.link;
        if submission.is_dry_run || !link.change(|session| session.follows_clients()) {
            return store(link, submission).await;
        }
        let verb = verb_of(&submission.change);
        let point = self.point(verb, &written_key(&submission));
        let user_agent = self.request.header("user-agent");
        let has_precondition = has_precondition(&submission.change);
        let exists = link.inspect(|run| run.engine.actors.observer().get(&written_key(&submission)).is_some());
        let is_idle = match &submission.change {
            Change::Create(_) => exists,
            Change::Delete(_) => !exists,
            Change::Bind(_) | Change::Evict(_) => false,
            Change::Replace(_) | Change::Patch(_) | Change::Apply { .. } => {
                link.change(|session| session.is_repetition(&point, stable_hash(&self.request.body))) && exists
            }
        };
        if !is_idle && let Some(struck) = link.change(|session| session.before_request(&point, user_agent)) {
            if struck.mishap != Mishap::Conflict {
                return Err(refusal(struck));
            }
            touch(link, &submission, struck).await;
        }
        let before = link.inspect(|run| run.engine.actors.observer().revision());
        let done = store(link, submission).await?;
        if done.effect == Effect::Kept && done.stored.revision <= before {
            return Ok(done);
        }
        let point = self.point(verb, &done.stored.key);
        let act = Act::Write { has_precondition, creates: done.effect == Effect::Created };
        match link.change(|session| session.after_act(&point, user_agent, act)) {
            Some(_) => Err(Failure::hang_up()),
            None => Ok(done),
        }
    }
}

async fn store(link: &Link, submission: Submission) -> Result<Submitted, Failure> {
    let Body::Submitted(done) = link.ask(Verb::Submit(Box::new(submission))).await? else { return Err(unexpected()) };
    Ok(*done)
}

fn verb_of(change: &Change) -> ClientVerb {
    match change {
        Change::Create(_) | Change::Bind(_) | Change::Evict(_) => ClientVerb::Create,
        Change::Replace(_) => ClientVerb::Update,
        Change::Patch(_) | Change::Apply { .. } => ClientVerb::Patch,
        Change::Delete(_) => ClientVerb::Delete,
    }
}

/// The key of the object. A name that is yet to be generated ends with `*`.
fn written_key(Submission { key, change, .. }: &Submission) -> Key {
    let Change::Create(document) = change else { return key.clone() };
    let name = match document.text("metadata.name") {
        "" => format!("{:.253}*", document.text("metadata.generateName")),
        name => format!("{name:.253}"),
    };
    Key::new(key.kind(), key.namespace(), &name)
}

fn has_precondition(change: &Change) -> bool {
    match change {
        Change::Replace(sent)
        | Change::Apply { config: sent, .. }
        | Change::Patch(Patch::Merge(sent) | Patch::Strategic(sent)) => {
            !sent.text("metadata.resourceVersion").is_empty()
        }
        Change::Patch(Patch::Json(operations)) => {
            operations.list("").iter().any(|it| it["path"] == "/metadata/resourceVersion")
        }
        Change::Delete(options) => options.has("preconditions.resourceVersion"),
        Change::Patch(Patch::Status { .. } | Patch::Condition { .. })
        | Change::Create(_)
        | Change::Bind(_)
        | Change::Evict(_) => false,
    }
}

fn refusal(struck: Struck) -> Failure {
    if struck.mishap == Mishap::TooManyRequests {
        Failure::too_many("Too many requests, please try again later.".to_owned())
    } else {
        Failure::new(500, "", "etcdserver: leader changed")
    }
}

/// Gives the object of a write a new version. Only its managedFields change, so that the end state
/// stays the same.
async fn touch(link: &Link, write: &Submission, struck: Struck) {
    let Some(object) = link.inspect(|run| Some(run.engine.actors.observer().get(&write.key)?.object.to_json())) else {
        return;
    };
    let manager = format!("fault-{}", struck.number + 1);
    let mut managers = object.list("metadata.managedFields").to_vec();
    managers.push(json!({
        "manager": manager, "operation": "Update", "apiVersion": write.api_version, "fieldsType": "FieldsV1",
        "fieldsV1": { "f:metadata": { "f:annotations": { "f:clustersim.io/touched": {} } } },
    }));
    let change = Change::Patch(Patch::Merge(json!({ "metadata": { "managedFields": managers } })));
    let touch = Submission {
        part: Part::Main,
        change,
        manager: manager.into(),
        user: UserInfo::administrator(),
        ..write.clone()
    };
    if store(link, touch).await.is_err() {
        // A refused touch causes no conflict, so the fault must not count as tried.
        link.change(|session| session.clients.troubles.struck.retain(|it| it.number != struck.number));
    }
}

/// Waits for the end of a fault that holds up a watch. Returns the event that then ends the watch.
pub async fn sit_out(link: &Link, struck: Struck) -> Option<WatchEvent> {
    while link.0.session.borrow().is_active(struck.number) {
        tokio::time::sleep(POLL).await;
    }
    if struck.mishap == Mishap::ExpiredWatch {
        return Some(WatchEvent::End(Some(ApiError::new(Reason::Expired, "too old resource version"))));
    }
    (struck.mishap == Mishap::CutWatch).then_some(WatchEvent::End(None))
}
