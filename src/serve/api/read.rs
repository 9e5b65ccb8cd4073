//! Gets and lists, with the meanings of `resourceVersion` and with pages.

use std::rc::Rc;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use clustersim_apiserver::rest;
use clustersim_base::{Name, Order, ReleaseRule, Revision};
use clustersim_objects::Kind;
use clustersim_objects::Stored;
use clustersim_objects::validation::{Flaw, Violation};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Body, Reason, Scope, Verb};
use clustersim_protocol::wire::submission::Details;
use clustersim_simulator::engine::plan::ClientVerb;
use serde_json::Value;

use super::Call;
use super::accept::Shape;
use super::options::{self, ListOptions};
use super::pages::ListId;
use super::present::Presenter;
use super::selection::Selection;
use crate::http::warn;
use crate::http::{Failure, Response};
use crate::selectors;

const TOKEN_VERSION: &str = "meta.k8s.io/v1";
/// The version in a token that continues an expired list.
const NEWEST: i64 = -1;
const EXPIRED_TOKEN: &str = "The provided continue parameter is too old to display a consistent list result. Start a new \
    list without it, or get the remaining objects in their newest versions with the token in this response.";

/// A part of a list.
pub struct Page {
    pub items: Vec<Stored>,
    pub metadata: Value,
}

/// The error for a stored object that can't be converted.
fn corrupt_object(stored: &Stored, cause: &ApiError) -> ApiError {
    let (key, revision) = (&stored.key, stored.revision);
    let mut path = vec![key.kind().group(), key.kind().resource(), key.namespace(), key.name()];
    path.retain(|step| !step.is_empty());
    let why = format!(
        "StorageError: corrupt object, Code: 7, Key: /{}, ResourceVersion: 0, \
        AdditionalErrorMsg: object not decodable revision={}: {cause}",
        path.join("/"),
        revision.0
    );
    let error = ApiError::new(Reason::InternalError, format!("Internal error occurred: {why}"));
    let causes = vec![Violation::new(Flaw::Unclassified, "", why)];
    ApiError { details: Some(Box::new(Details { causes, ..Details::default() })), ..error }
}

impl Call<'_> {
    pub async fn get(&self) -> Result<Response, Failure> {
        self.admit_read(ClientVerb::Get)?;
        let presenter = self.presenter(false)?;
        let version = options::version(&self.request.query)?;
        self.check_reached(version)?;
        let mut stored = self.stored(version != Some(0)).await?;
        if let Err(error) = presenter.convert(std::slice::from_mut(&mut stored)).await {
            let is_corrupt = self.resource.release.has(ReleaseRule::CorruptObjectErrors);
            return Err(if is_corrupt { corrupt_object(&stored, &error) } else { error }.into());
        }
        if self.target.subresource == Some("scale") {
            rest::check_scale(self.resource, &stored)?;
        }
        presenter.object(200, &stored).await
    }

    fn not_found(&self) -> Failure {
        let (name, group) = (self.target.name.unwrap_or_default(), self.resource.group());
        let (plural, dot) = (&self.resource.plural, if group.is_empty() { "" } else { "." });
        let details =
            Details { name: name.into(), group: group.into(), kind: plural.to_string(), ..Details::default() };
        Failure::new(404, "NotFound", format!("{plural}{dot}{group} {name:?} not found")).with(details)
    }

    /// Upstream answers for a custom resource as if the object were missing.
    pub fn no_subresource(&self) -> Failure {
        if self.resource.custom.is_some() { self.not_found() } else { Failure::no_route() }
    }

    /// The object in the path.
    pub async fn stored(&self, fresh: bool) -> Result<Stored, Failure> {
        match self.api.link.read_as(&self.user).ask(Verb::Get { key: self.target.key(self.resource), fresh }).await {
            Ok(Body::Object(stored)) => Ok(stored),
            Ok(_) => Err(unexpected()),
            Err(error) if error.reason == Reason::NotFound => Err(self.not_found()),
            Err(error) => Err(error.into()),
        }
    }

    pub async fn list(&self) -> Result<Response, Failure> {
        self.admit_read(ClientVerb::List)?;
        let presenter = self.presenter(true)?;
        let page = self.page(&presenter).await?;
        let is_empty = page.items.is_empty();
        let mut response = presenter.list(page.items, page.metadata);
        if is_empty
            && self.resource.kind == Kind::Pod
            && self.target.namespace == Some("kube-system")
            && self.form.shape == Shape::Table
        {
            warn(&mut response, &[super::gaps::NO_SYSTEM_PODS.to_owned()]);
        }
        Ok(response)
    }

    pub fn scope(&self) -> Result<Scope, Failure> {
        let (labels, fields) = (self.request.query.text("labelSelector"), self.request.query.text("fieldSelector"));
        Ok(selectors::scope(self.resource, self.target.namespace, labels, fields)?)
    }

    /// All pages of a list are cut from the list at the revision of the first one.
    pub async fn page(&self, presenter: &Presenter) -> Result<Page, Failure> {
        let query = &self.request.query;
        let (options, scope) = (ListOptions::of(query, false)?, self.scope()?);
        let (mut start, mut limit) = (String::new(), options.limit);
        let shared = |(revision, items)| (revision, Rc::new(items));
        let (revision, all) = if !options.token.is_empty() {
            let version;
            (version, start) = read_token(options.token)?;
            if options.version.is_some_and(|version| version != 0) {
                return Err(Failure::bad_request("specifying resource version is not allowed when using continue"));
            }
            let expired = |failure: Failure| Failure {
                next_page: (failure.code == 410).then(|| token(NEWEST.into(), &start).into()),
                ..failure
            };
            match version {
                Some(version) => self.continued_list(scope.clone(), version).await.map_err(expired)?,
                None => shared(self.list_not_older(scope.clone(), None).await?),
            }
        } else if let Some(version) = options.version.filter(|_| options.is_exact) {
            shared(self.list_at(scope.clone(), version, "The resourceVersion for the provided list is too old.").await?)
        } else {
            // A real server answers version 0 from its cache, without pages.
            limit = limit.filter(|_| options.version != Some(0));
            shared(self.list_not_older(scope.clone(), options.version).await?)
        };

        // A token has the end of a key: the name, after the namespace if the path has none.
        let skipped = self.resource.kind.prefix().len() + self.target.namespace.map_or(0, |name| name.len() + 1);
        let first = all.partition_point(|stored| stored.key.path()[skipped..] < *start);
        let id = ListId { kind: self.resource.kind, scope, resource_version: presenter.versions.outward(revision) };
        let mut metadata = presenter.metadata(revision);
        let mut items = if let Some(limit) = limit.filter(|limit| *limit < all.len() - first) {
            let items = all[first..first + limit].to_vec();
            let start = format!("{}\0", &items[limit - 1].key.path()[skipped..]);
            metadata["continue"] = token(id.resource_version.into(), &start).into();
            if query.text("labelSelector").is_empty() && query.text("fieldSelector").is_empty() {
                metadata["remainingItemCount"] = (all.len() - first - limit).into();
            }
            self.api.open_lists.keep(tokio::time::Instant::now(), id, all);
            items
        } else if options.token.is_empty() {
            Rc::unwrap_or_clone(all)
        } else {
            self.api.open_lists.close(&id);
            all[first..].to_vec()
        };
        presenter.convert(&mut items).await?;
        Ok(Page { items, metadata })
    }

    /// The whole list from which an earlier page was cut.
    async fn continued_list(&self, scope: Scope, version: u64) -> Result<(Revision, Rc<Vec<Stored>>), Failure> {
        let id = ListId { kind: self.resource.kind, scope, resource_version: version };
        let Some(known) = self.api.open_lists.get(&id) else {
            let (revision, items) = self.list_at(id.scope, version, EXPIRED_TOKEN).await?;
            return Ok((revision, Rc::new(items)));
        };
        // The page still fails if the server is down, or if etcd has compacted the revision.
        let one_key = Scope { namespace: self.resource.namespaced.then(|| Name::new("/")), ..nothing() };
        let checked = self.list_at(one_key, version, EXPIRED_TOKEN).await;
        if checked.is_err() {
            self.api.open_lists.close(&id);
        }
        Ok((checked?.0, known))
    }

    /// Without a version, the newest list. Otherwise the cache answers if it is recent enough.
    pub async fn list_not_older(&self, scope: Scope, version: Option<u64>) -> Result<(Revision, Vec<Stored>), Failure> {
        self.check_reached(version)?;
        let kind = self.resource.kind;
        if version == Some(0)
            && let Some((_, revision)) = self.api.link.change(|session| session.stale_cache())
            && let Ok(stale) = self.ask_list(Verb::ListAt { kind, scope: scope.clone(), revision }).await
        {
            return Ok(stale);
        }
        if let Some(version) = version {
            let cached = self.ask_list(Verb::List { kind, scope: scope.clone(), fresh: false }).await?;
            if self.api.link.versions().outward(cached.0) >= version {
                return Ok(cached);
            }
        }
        self.ask_list(Verb::List { kind, scope, fresh: true }).await
    }

    async fn list_at(&self, scope: Scope, version: u64, expired: &str) -> Result<(Revision, Vec<Stored>), Failure> {
        self.check_reached(Some(version))?;
        let expired = Failure::new(410, "Expired", expired);
        let Some(revision) = self.api.link.versions().inward(version) else { return Err(expired) };
        let list = self.ask_list(Verb::ListAt { kind: self.resource.kind, scope, revision }).await;
        list.map_err(|failure| if failure.code == expired.code { expired } else { failure })
    }

    /// The items are in the order of their keys.
    pub async fn ask_list(&self, mut verb: Verb) -> Result<(Revision, Vec<Stored>), Failure> {
        let mut selection = None;
        if let Verb::List { scope, .. } | Verb::ListAt { scope, .. } = &mut verb {
            selection = Selection::take(self.resource, scope);
        }
        let Body::List { revision, mut items } = self.api.link.read_as(&self.user).ask(verb).await? else {
            return Err(unexpected());
        };
        items.order_by(|left, right| left.key.cmp(&right.key));
        if let Some(selection) = selection {
            crate::webhooks::convert(&self.api.link, self.resource, &mut items).await?;
            items.retain(|stored| selection.matches(stored));
        }
        Ok((revision, items))
    }

    /// Refuses a version that etcd has not reached.
    fn check_reached(&self, version: Option<u64>) -> Result<(), Failure> {
        let (Some(version), link) = (version, &self.api.link) else { return Ok(()) };
        let current = link.versions().outward(link.inspect(|run| run.engine.actors.observer().revision()));
        if version <= current {
            return Ok(());
        }
        let message = "Too large resource version";
        let failure = Failure::new(504, "Timeout", format!("Timeout: {message}: {version}, current: {current}"));
        let causes = vec![Violation::new(Flaw::VersionTooLarge, "", message)];
        Err(Failure { retry_after: Some(1), ..failure.with(Details { causes, ..Details::default() }) })
    }
}

/// A scope without objects, for a list of which only the revision matters.
pub fn nothing() -> Scope {
    Scope { name: Some(Name::new("/")), ..Scope::all() }
}

fn token(version: Value, start: &str) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(serde_json::json!({ "v": TOKEN_VERSION, "rv": version, "start": start }).to_string())
}

/// The version of the list unless it is the newest, and the end of the first key of the next page.
fn read_token(token: &str) -> Result<(Option<u64>, String), Failure> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(token).unwrap_or_default();
    let token: Value = String::from_utf8_lossy(&bytes).parse().unwrap_or_default();
    match (token["rv"].as_u64(), token["start"].as_str()) {
        (version, Some(start)) if token["v"] == TOKEN_VERSION && (version > Some(0) || token["rv"] == NEWEST) => {
            Ok((version, start.to_owned()))
        }
        _ => Err(Failure::bad_request("invalid continue token: continue key is not valid")),
    }
}

pub fn unexpected() -> Failure {
    Failure::new(500, "InternalError", "the answer of the simulated API server doesn't fit the request")
}
