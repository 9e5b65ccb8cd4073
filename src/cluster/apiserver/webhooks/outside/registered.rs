//! The URLs that a client has given to webhooks. Those of a dump or a scenario belong to another
//! cluster, even on loopback: the webhooks of managed clusters run beside their API servers.

use std::sync::Arc;

use clustersim_base::SortedSet;
use clustersim_objects::loopback::LoopbackUrl;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::api::Patch;
use clustersim_protocol::wire::submission::{Change, Submission};
use serde_json::Value;

use crate::webhooks::{Webhook, written};

/// Each URL with the kind and the name, or `generateName`, of its configuration or definition.
#[derive(Clone, Default)]
pub struct Registered(Arc<SortedSet<(Kind, String, String)>>);

impl Registered {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the loopback URLs in a client's write, except those that its object has already: a
    /// client that writes back what it has read registers nothing. Returns whether there are any.
    pub fn note<'o>(&mut self, submission: &Submission, find: &dyn Fn(&Key) -> Option<&'o Object>) -> bool {
        let kind = submission.key.kind();
        let (Change::Create(body)
        | Change::Replace(body)
        | Change::Apply { config: body, .. }
        | Change::Patch(Patch::Merge(body) | Patch::Strategic(body) | Patch::Json(body))) = &submission.change
        else {
            return false;
        };
        if submission.is_dry_run || !(Webhook::is_configured_by(kind) || kind == Kind::DEFINITION) {
            return false;
        }
        let names = [submission.key.name(), body.text("metadata.name"), body.text("metadata.generateName")];
        let name = names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
        let known = find(&Key::new(kind, "", name)).map(clients).unwrap_or_default();
        let (mut open, mut has_new) = (vec![body], false);
        while let Some(value) = open.pop() {
            match value {
                Value::Array(items) => open.extend(items),
                Value::Object(fields) => open.extend(fields.values()),
                Value::String(url) if LoopbackUrl::parse(url).is_some() => {
                    if known.iter().all(|(_, client)| client["url"] != *url) {
                        has_new |= Arc::make_mut(&mut self.0).insert((kind, name.to_owned(), url.clone()));
                    }
                }
                Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
            }
        }
        has_new
    }

    /// A URL in a configuration or definition, if it may be called.
    pub fn url(&self, object: &Object, url: &str) -> Option<LoopbackUrl> {
        let has = |name: &str| !name.is_empty() && self.0.contains(&(object.kind(), name.to_owned(), url.to_owned()));
        LoopbackUrl::parse(url).filter(|_| has(&object.meta().name) || has(&object.meta().generate_name))
    }

    /// A warning for each webhook of a configuration or definition whose URL is not called. The
    /// intake warns of all other conversion webhooks.
    pub fn warnings(&self, object: &Object) -> Vec<String> {
        let is_left_out = |url: &str| {
            let is_mine = object.kind() != Kind::DEFINITION || LoopbackUrl::parse(url).is_some();
            !url.is_empty() && is_mine && self.url(object, url).is_none()
        };
        let left_out = clients(object).into_iter().filter(|(_, client)| is_left_out(client.text("url")));
        left_out.map(|(title, client)| not_called(&title, client.text("url"))).collect()
    }
}

/// A warning for each webhook of a configuration that has a Service.
pub fn warnings_of_services(object: &Object) -> impl Iterator<Item = String> {
    written(object).iter().filter(|webhook| webhook.has("clientConfig.service")).map(|webhook| {
        let why = "it has a Service and no URL on loopback, so it admits every request that reaches a ready pod";
        format!("the simulator does not call the webhook {}: {why}", webhook.text("name"))
    })
}

/// The title and the `clientConfig` of each webhook of a configuration or definition.
fn clients(object: &Object) -> Vec<(String, &Value)> {
    if object.kind() == Kind::DEFINITION {
        let title = format!("the conversion webhook of {}", object.meta().name);
        return vec![(title, object.field("spec").at("conversion.webhook.clientConfig"))];
    }
    written(object).iter().map(|it| (format!("the webhook {}", it.text("name")), &it["clientConfig"])).collect()
}

/// The warning leaves the URL out, because it may contain a token.
pub(super) fn not_called(title: &str, url: &str) -> String {
    let why = match LoopbackUrl::parse(url) {
        Some(_) => "its URL comes from the scenario or the dump, and not from a client",
        None => "its URL is not of the form https://127.0.0.1:PORT/PATH",
    };
    format!("the simulator does not call {title}: {why}")
}
