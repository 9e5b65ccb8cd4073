//! The REST API of Kubernetes: turns HTTP requests into verbs of the simulated API server, and its
//! answers into documents.
//!
//! Invariant: every `resourceVersion` passes [`crate::Versions`] in both directions.

mod accept;
mod access;
mod accounts;
pub(crate) mod decode;
mod encoded;
mod gaps;
mod health;
mod list_body;
mod open_streams;
mod options;
mod pages;
mod path;
mod present;
mod read;
mod reviews;
mod selection;
mod stream;
mod troubled;
mod write;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use clustersim_apiserver::catalog::{Backing, Catalog, Resource};
use clustersim_base::{Revision, go_duration};
use clustersim_objects::{Kind, Stored};
use clustersim_protocol::wire::submission::Details;
use clustersim_protocol::wire::user::UserInfo;
use hyper::Method;
use serde_json::Value;

use crate::doors::{forward, proxy};
use crate::http::{self, Content, Credentials, Failure, Listener, Request, Response, respond};
use crate::{Link, discovery, metrics, openapi, page};
use accept::{Form, Shape};
use open_streams::OpenStreams;
use path::Target;

/// Serves the API of a cluster until the future is dropped. It must run in a `LocalSet`.
pub(crate) async fn serve(listener: Listener, link: Link) {
    let release = link.inspect(|run| run.plan.timings.apiserver.release);
    let api = Rc::new(Api {
        link,
        url: listener.url(),
        credentials: listener.credentials(),
        built_in: Catalog::built_in(release),
        defined: RefCell::new(Defined { catalog: Rc::new(Catalog::built_in(release)), ..Defined::default() }),
        open_api: openapi::Documents::default(),
        streams: OpenStreams::new(listener.limits.watches),
        encoded: Rc::default(),
        open_lists: pages::OpenLists::default(),
        page: page::Routes::default(),
    });
    listener.serve(Box::new(move |request| Box::pin(api.clone().answer(request)))).await;
}

/// The state that all requests share.
struct Api {
    link: Link,
    url: String,
    credentials: Arc<Credentials>,
    built_in: Catalog,
    defined: RefCell<Defined>,
    open_api: openapi::Documents,
    streams: Rc<OpenStreams>,
    encoded: Rc<encoded::Encoded>,
    open_lists: pages::OpenLists,
    page: page::Routes,
}

/// The catalog with the custom resources, and the state from which it was made.
#[derive(Default)]
struct Defined {
    catalog: Rc<Catalog>,
    epoch: u64,
    /// The revision of the cluster at the last comparison.
    checked: Revision,
    /// The revisions of the CustomResourceDefinitions, in the order of their names.
    revisions: Vec<Revision>,
}

/// A request for a resource.
struct Call<'a> {
    api: &'a Api,
    request: &'a Request,
    target: Target<'a>,
    resource: &'a Resource,
    form: Form,
    user: UserInfo,
}

impl Api {
    async fn answer(self: Rc<Api>, request: Request) -> Response {
        self.open_lists.close_abandoned(tokio::time::Instant::now());
        let answer = self.answer_in_time(&request).await;
        // Discovery, logs and the like take no verb, but their client is busy, too.
        if !request.path.starts_with("/sim/") && !request.path.contains("/leases") {
            self.link.change(|session| {
                session.clock.note_answer(Some(crate::clock::Activity::Read));
                session.clients.troubles.note_answer(&request, answer.as_ref().err());
            });
        }
        answer.unwrap_or_else(|failure| {
            let form = Form::of(&request).unwrap_or_else(|_| Form::json(&request));
            if form.is_yaml || form.is_pretty {
                return failure.with_headers(form.respond(failure.code, &failure.to_json()));
            }
            failure.response()
        })
    }

    /// The parameter `timeout` is wall time, because the client waits in wall time.
    async fn answer_in_time(&self, request: &Request) -> Result<Response, Failure> {
        let limit = match request.query.text("timeout") {
            "" => 0,
            text => go_duration::parse(text, &[])
                .map_err(|why| Failure::bad_request(format!("invalid timeout specified in the request URL - {why}")))?
                .nanos(),
        };
        let answer = Box::pin(self.route(request));
        if limit == 0 {
            return answer.await;
        }
        tokio::time::timeout(std::time::Duration::from_nanos(limit), answer).await.unwrap_or_else(|_| {
            let message = "Timeout: request did not complete within the allotted timeout";
            Err(Failure::new(504, "Timeout", message).with(Details::default()))
        })
    }

    async fn route(&self, request: &Request) -> Result<Response, Failure> {
        let segments: Vec<&str> = request.path.trim_matches('/').split('/').collect();
        let (group, version, rest) = match segments[..] {
            ["api", version, ref rest @ ..] => ("", version, rest),
            ["apis", group, version, ref rest @ ..] if !group.is_empty() => (group, version, rest),
            _ => ("", "", &[][..]),
        };
        let target = Target::parse(rest);
        let user = self.authorize(request, target.as_ref().map(|target| (group, target)))?;
        if request.path == "/sim/v1/kubeconfig" {
            return self.kubeconfig(request).await;
        } else if request.path.starts_with("/sim/v1/") {
            return crate::control::handle(&self.link, request).await;
        } else if let Some(route) = request.path.strip_prefix(http::PAGE_PATH) {
            let is_drain = route == "/drain";
            return if is_drain {
                page::drain(&self.link, request).await
            } else {
                self.page.handle(&self.link, route, request)
            };
        }
        match segments[..] {
            _ if !rest.is_empty() => {}
            [probe @ ("healthz" | "livez" | "readyz"), ref check @ ..] => {
                return Ok(health::answer(&self.link, probe, check, &request.query).await);
            }
            ["openapi", ref path @ ..] if request.method == Method::GET => {
                return match self.open_api.answer(&self.catalog(), path, request.header("accept")) {
                    Some((content_type, document)) => Ok(respond(200, content_type, Content::Whole(document))),
                    None => self.not_found(&segments),
                };
            }
            _ => return self.describe(request, &segments),
        }
        let Some(target) = target else { return self.not_found(&segments) };
        let catalog;
        let resource = match self.built_in.find(group, version, target.plural) {
            None => {
                catalog = self.catalog();
                catalog.find(group, version, target.plural)
            }
            found => found,
        };
        let Some(resource) = resource else { return self.not_found(&segments) };
        target.check(resource)?;
        let form = match target.subresource {
            // These don't answer with objects, so clients accept other types.
            Some("log" | "exec" | "attach" | "portforward" | "proxy") => Form::json(request),
            _ => Form::of(request)?,
        };
        let mut response = Call { api: self, request, target, resource, form, user }.answer(rest).await?;
        http::warn(&mut response, deprecation(resource).as_slice());
        Ok(response)
    }

    /// Answers the paths that describe the API.
    fn describe(&self, request: &Request, segments: &[&str]) -> Result<Response, Failure> {
        let catalog = self.catalog();
        let is_aggregated = discovery::accepts_aggregated(request.header("accept"));
        let found = discovery::answer(&catalog, segments, is_aggregated, request.header("host"));
        let (document, content_type) = match (found, segments) {
            (Some(found), _) => found,
            (None, [""]) => (root(&catalog), "application/json"),
            (None, _) if let Some(document) = self.issuer_document(segments) => (document, "application/json"),
            (None, _) => return self.not_found(segments),
        };
        if request.method != Method::GET {
            return Err(Failure::wrong_method());
        }
        Ok(match Form::of(request) {
            Ok(form) if form.is_yaml && !is_aggregated => form.respond(200, &document),
            _ => respond(200, content_type, Content::Whole(Form::json(request).encode(&document).into())),
        })
    }

    /// A real server answers with a `Status` only below the built-in groups.
    fn not_found(&self, segments: &[&str]) -> Result<Response, Failure> {
        match segments {
            ["api", ..] => Err(Failure::no_route()),
            ["apis", group, ..] if self.built_in.resources().iter().any(|it| it.group() == *group) => {
                Err(Failure::no_route())
            }
            _ => Ok(http::text(404, "404 page not found\n")),
        }
    }

    /// The resources that the cluster serves now. The catalog is only rebuilt if a definition has
    /// changed.
    fn catalog(&self) -> Rc<Catalog> {
        let (mut defined, epoch) = (self.defined.borrow_mut(), self.link.epoch());
        self.link.inspect(|run| {
            let observer = run.engine.actors.observer();
            if (defined.epoch, defined.checked) == (epoch, observer.revision()) {
                return;
            }
            let kind = Kind::DEFINITION;
            let first = clustersim_objects::Key::new(kind, "", "");
            let following = observer.objects().range(first..).map(|(_, stored)| stored);
            let definitions: Vec<&Stored> = following.take_while(|stored| stored.key.kind() == kind).collect();
            let revisions: Vec<Revision> = definitions.iter().map(|stored| stored.revision).collect();
            if defined.epoch != epoch || defined.revisions != revisions {
                defined.catalog =
                    Rc::new(Catalog::new(self.built_in.release(), definitions.iter().map(|stored| &*stored.object)));
            }
            (defined.epoch, defined.checked, defined.revisions) = (epoch, observer.revision(), revisions);
        });
        defined.catalog.clone()
    }
}

impl Call<'_> {
    /// `path` has the segments after the version.
    async fn answer(&self, path: &[&str]) -> Result<Response, Failure> {
        let (target, resource) = (&self.target, self.resource);
        if let Some(name @ ("exec" | "attach" | "portforward" | "proxy")) = target.subresource {
            return self.connect(name, path).await;
        }
        let part = target.subresource.map(|name| resource.subresource(name).ok_or_else(|| self.no_subresource()));
        let part = part.transpose()?;
        let is_allowed = |verb: &&str| part.map_or_else(|| resource.allows(verb), |part| part.verbs.contains(verb));
        let verb = target.verb(self.request, resource.namespaced).filter(is_allowed);
        let verb = verb.ok_or_else(Failure::wrong_method)?;
        target.check_name()?;
        match resource.backing {
            Backing::Review => return self.review(),
            Backing::Metrics => return self.metrics(path).await,
            Backing::Binding => return self.bind_or_evict(false).await,
            Backing::Stored => {}
        }
        match (verb, target.subresource) {
            ("get", Some("log")) => self.log().await,
            ("create", Some("binding")) => self.bind_or_evict(false).await,
            ("create", Some("eviction")) => self.bind_or_evict(true).await,
            ("create", Some("token")) => self.token().await,
            ("get", _) => self.get().await,
            ("list", _) => self.list().await,
            ("watch", _) => self.watch().await,
            ("delete", _) => self.delete().await,
            ("deletecollection", _) => self.delete_collection().await,
            ("patch", _) => self.patch().await,
            (verb, _) => self.create_or_update(verb == "create").await,
        }
    }

    async fn connect(&self, subresource: &str, path: &[&str]) -> Result<Response, Failure> {
        let kind = self.resource.kind;
        let has_it = kind == Kind::Pod || subresource == "proxy" && [Kind::Node, Kind::Service].contains(&kind);
        if !has_it || !matches!(self.resource.backing, Backing::Stored) {
            return Err(Failure::no_route());
        }
        self.target.check_name()?;
        let link = &self.api.link;
        if subresource == "proxy" {
            let (name, port) = proxy::split(self.target.name.unwrap_or_default());
            let plain = Call {
                target: Target { name: Some(name), ..self.target },
                form: Form::json(self.request),
                user: self.user.clone(),
                ..*self
            };
            // The path begins with `namespaces/NAMESPACE/KIND/NAME/proxy`.
            return proxy::answer(
                link,
                &plain.stored(false).await?.object,
                port,
                format!("/{}", path.get(5..).unwrap_or_default().join("/")),
            )
            .await;
        }
        let stored = self.stored(false).await?;
        let pod = stored.object.as_pod().ok_or_else(Failure::no_route)?;
        if subresource == "portforward" {
            forward::answer(link, self.request, pod)
        } else {
            crate::exec::answer(link, self.request, pod, subresource == "attach").await
        }
    }

    async fn metrics(&self, path: &[&str]) -> Result<Response, Failure> {
        let (link, query) = (&self.api.link, &self.request.query);
        let (mut answer, warning) = metrics::read(link, path, query).await?;
        if self.form.shape == Shape::Table {
            answer = metrics::table(answer, self.form.version, query.get("includeObject"), link.now())?;
        }
        let mut response = self.form.respond(200, &answer);
        http::warn(&mut response, warning.map(str::to_owned).as_slice());
        Ok(response)
    }
}

/// The warning that every answer about a resource has.
fn deprecation(resource: &Resource) -> Option<String> {
    match &resource.custom {
        Some(custom) => custom.deprecation.clone(),
        None => (resource.plural == "endpoints")
            .then(|| "v1 Endpoints is deprecated in v1.33+; use discovery.k8s.io/v1 EndpointSlice".to_owned()),
    }
}

/// The document at `/`, which lists the other paths.
fn root(catalog: &Catalog) -> Value {
    let fixed = ["/api", "/api/v1", "/apis", "/healthz", "/livez", "/openapi/v3", "/readyz", "/version"];
    let mut paths: clustersim_base::SortedSet<String> = fixed.into_iter().map(str::to_owned).collect();
    for resource in catalog.resources().iter().filter(|resource| !resource.group().is_empty()) {
        paths.insert(format!("/apis/{}", resource.group()));
        paths.insert(format!("/apis/{}", resource.api_version));
    }
    serde_json::json!({ "paths": paths.iter().map(String::as_str).collect::<Value>() })
}
