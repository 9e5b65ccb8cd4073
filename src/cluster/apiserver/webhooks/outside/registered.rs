//! Decides which webhooks are on this machine: those with a URL that a client has given, and those
//! behind a Service that the user has named. The URLs of a dump or a scenario belong to another
//! cluster, even on loopback: the webhooks of managed clusters run beside their API servers.

use std::fmt;
use std::sync::Arc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::loopback::LoopbackUrl;
use clustersim_objects::print::look::Look;
use clustersim_objects::{Definition, Key, Kind, Object};
use clustersim_protocol::wire::api::Patch;
use clustersim_protocol::wire::submission::{Change, Submission};
use serde_json::Value;

use crate::webhooks::{Webhook, written};

/// The port on 127.0.0.1 of each Service, by `NAMESPACE/NAME`, or by its `NAME` in any namespace.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LocalServices(pub SortedMap<String, u16>);

impl LocalServices {
    pub fn port(&self, namespace: &str, name: &str) -> Option<u16> {
        self.0.get(&format!("{namespace}/{name}")).or_else(|| self.0.get(name)).copied()
    }
}

/// Where a webhook on this machine is called.
#[derive(Clone, PartialEq, Debug)]
pub struct Destination {
    /// `the webhook NAME`, or `the conversion webhook of NAME`.
    pub title: String,
    pub url: LoopbackUrl,
    /// The DNS name of its Service. The certificate must then have that name.
    pub service: Option<String>,
    /// The trusted certificates: PEM in Base64.
    pub ca_bundle: String,
}

#[derive(Clone, Default)]
pub struct Registered {
    /// Each URL with the kind and the name, or `generateName`, of its configuration or definition.
    urls: Arc<SortedSet<(Kind, String, String)>>,
    services: Arc<LocalServices>,
}

impl Registered {
    /// The loopback URLs in the `trusted` manifests count as those of a client.
    pub fn new<'o>(services: LocalServices, trusted: impl Iterator<Item = &'o Object>) -> Registered {
        let mut urls = SortedSet::new();
        for object in trusted {
            for (_, client) in clients(object) {
                if let Some(url) = LoopbackUrl::parse(client.text("url")) {
                    urls.insert((object.kind(), object.meta().name.to_string(), url.as_str().to_owned()));
                }
            }
        }
        Registered { urls: urls.into(), services: services.into() }
    }

    pub fn is_empty(&self) -> bool {
        self.urls.is_empty() && self.services.0.is_empty()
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
                        has_new |= Arc::make_mut(&mut self.urls).insert((kind, name.to_owned(), url.clone()));
                    }
                }
                Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
            }
        }
        has_new
    }

    /// Where each webhook of a configuration or definition is called.
    pub fn destinations(&self, object: &Object) -> Vec<Result<Destination, NotCalled>> {
        clients(object).into_iter().map(|(title, client)| self.destination(object, title, client)).collect()
    }

    fn destination(&self, object: &Object, title: String, client: &Value) -> Result<Destination, NotCalled> {
        let ca_bundle = client.text("caBundle").to_owned();
        if client.has("service") {
            let [namespace, name, path] = ["namespace", "name", "path"].map(|field| client["service"].text(field));
            let port = self.services.port(namespace, name);
            let url = port.and_then(|port| {
                LoopbackUrl::parse(&format!("https://127.0.0.1:{port}/{}", path.trim_start_matches('/')))
            });
            return match url {
                Some(url) => {
                    Ok(Destination { title, url, service: Some(format!("{name}.{namespace}.svc")), ca_bundle })
                }
                None => Err(NotCalled { title, place: Elsewhere::Service(format!("{namespace}/{name}")) }),
            };
        }
        let text = client.text("url");
        let has =
            |name: &str| !name.is_empty() && self.urls.contains(&(object.kind(), name.to_owned(), text.to_owned()));
        match LoopbackUrl::parse(text) {
            Some(url) if has(&object.meta().name) || has(&object.meta().generate_name) => {
                Ok(Destination { title, url, service: None, ca_bundle })
            }
            Some(_) => Err(NotCalled { title, place: Elsewhere::LoopbackOfScenario }),
            None => Err(NotCalled { title, place: Elsewhere::OtherHost }),
        }
    }

    /// A warning for each webhook of a configuration or definition that is not called.
    pub fn warnings(&self, object: &Object) -> Vec<String> {
        let needs_none = Definition::of(object).is_some_and(|definition| definition.versions().len() < 2);
        let left_out = self.destinations(object).into_iter().filter_map(Result::err);
        if needs_none { Vec::new() } else { left_out.map(|it| it.to_string()).collect() }
    }
}

/// A webhook that is not on this machine.
#[derive(Clone, Debug)]
pub struct NotCalled {
    title: String,
    place: Elsewhere,
}

#[derive(Clone, Debug)]
enum Elsewhere {
    /// `NAMESPACE/NAME`
    Service(String),
    LoopbackOfScenario,
    OtherHost,
}

/// The warning leaves the URL out, because it may contain a token.
impl fmt::Display for NotCalled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the simulator does not call {}: ", self.title)?;
        match &self.place {
            Elsewhere::Service(service) => {
                write!(
                    f,
                    "it has a Service and no URL on loopback (--webhook {service} sends its calls to this machine)"
                )
            }
            Elsewhere::LoopbackOfScenario => {
                f.write_str("its URL comes from the scenario or the dump, and not from a client")
            }
            Elsewhere::OtherHost => f.write_str("its URL is not of the form https://127.0.0.1:PORT/PATH"),
        }
    }
}

/// The title and the `clientConfig` of each webhook of a configuration or definition.
fn clients(object: &Object) -> Vec<(String, &Value)> {
    if Definition::of(object).is_some_and(Definition::has_conversion_webhook) {
        let title = format!("the conversion webhook of {}", object.meta().name);
        return vec![(title, object.field("spec").at("conversion.webhook.clientConfig"))];
    }
    written(object).iter().map(|it| (format!("the webhook {}", it.text("name")), &it["clientConfig"])).collect()
}
