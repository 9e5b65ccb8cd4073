//! Writes. Each one is a [`Submission`] to the simulated API server, which checks the document.

use clustersim_apiserver::catalog::Subresource;
use clustersim_apiserver::rest;
use clustersim_fields::Schema;
use clustersim_objects::validation::{Violation, Violations};
use clustersim_objects::{Key, Pod};
use clustersim_protocol::wire::api::{Part, Patch};
use clustersim_protocol::wire::submission::{Change, Details, Effect, FieldValidation, Submission, Submitted};
use serde_json::Value;

use super::decode::{self, Decoded};
use super::options::{Write, WriteOptions};
use super::path::check_segment;
use super::{Call, gaps};
use crate::doors::ingress;
use crate::http::{Failure, Response, texts, warn};

/// The built-in resources that answer a delete with the object (upstream `ReturnDeletedObject`).
/// The others answer with a `Status` if the object is gone.
const RETURN_DELETED: &str = "pods podtemplates services serviceaccounts resourcequotas namespaces persistentvolumes \
    persistentvolumeclaims storageclasses csidrivers csinodes volumeattachments volumeattributesclasses deviceclasses \
    resourceclaims resourceclaimtemplates resourceslices";

const JSON_PATCH: &str = "application/json-patch+json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const APPLY_PATCH: &str = "application/apply-patch+yaml";
const STRATEGIC_PATCH: &str = "application/strategic-merge-patch+json";

/// Replaces a version from before a rewind. No object has it, so the write conflicts.
const NO_REVISION: u64 = i64::MAX as u64;

impl Call<'_> {
    pub async fn create_or_update(&self, is_create: bool) -> Result<Response, Failure> {
        let options = WriteOptions::of(self.request, if is_create { Write::Create } else { Write::Update })?;
        let (mut document, warnings) = self.body(&options)?;
        self.translate(&mut document, "/metadata/resourceVersion");
        let change = if is_create { Change::Create(document) } else { Change::Replace(document) };
        self.write(change, &options, warnings).await
    }

    pub async fn patch(&self) -> Result<Response, Failure> {
        let types = [JSON_PATCH, MERGE_PATCH, APPLY_PATCH, STRATEGIC_PATCH];
        // A strategic patch needs the merge keys of a built-in kind.
        let types = &types[..if self.resource.custom.is_some() { 3 } else { 4 }];
        let media_type = decode::media_type(self.request);
        let media_type = *types.iter().find(|it| **it == media_type).ok_or_else(|| match self.resource.custom {
            Some(_) => decode::unsupported(types),
            None => decode::unsupported(types).with(Details::default()),
        })?;
        let is_apply = media_type == APPLY_PATCH;
        let options = WriteOptions::of(self.request, if is_apply { Write::Apply } else { Write::Patch })?;

        let body = &self.request.body;
        let decoded = match media_type {
            APPLY_PATCH => decode::yaml(body).and_then(Decoded::into_object),
            JSON_PATCH => decode::json(body),
            MERGE_PATCH if body.trim_ascii() == b"null" => Err("the document is not an object".to_owned()),
            _ => decode::json(body).and_then(Decoded::into_object),
        };
        let what = if is_apply { "YAML" } else { "patch" };
        let Decoded { mut document, duplicates } =
            decoded.map_err(|why| Failure::bad_request(format!("error decoding {what}: {why}")))?;
        let warnings = warn_or_refuse(duplicates, &options).map_err(|why| {
            let mut causes = Vec::new();
            causes.invalid("patch", document.to_string(), &why);
            Failure::unless_valid("", "", causes)
                .err()
                .filter(|_| !is_apply)
                .unwrap_or_else(|| Failure::bad_request(why))
        })?;

        self.translate(&mut document, "/metadata/resourceVersion");
        for operation in document.as_array_mut().into_iter().flatten() {
            let path = operation["path"].as_str();
            if let Some(rest) = path.and_then(|path| "/metadata/resourceVersion".strip_prefix(path)) {
                self.translate(operation, &format!("/value{rest}"));
            }
        }
        let change = match media_type {
            APPLY_PATCH => Change::Apply { config: document, force: self.request.query.flag("force") },
            JSON_PATCH => match clustersim_fields::patch::operations(&document) {
                Err(clustersim_fields::patch::Error::TooLarge(why)) => {
                    return Err(Failure::new(413, "RequestEntityTooLarge", format!("Request entity too large: {why}")));
                }
                Ok(_) | Err(_) => Change::Patch(Patch::Json(document)),
            },
            MERGE_PATCH => Change::Patch(Patch::Merge(document)),
            _ => Change::Patch(Patch::Strategic(document)),
        };
        self.write(change, &options, warnings).await
    }

    pub async fn delete(&self) -> Result<Response, Failure> {
        let (options, mut document) = WriteOptions::of_delete(self.request)?;
        let presenter = self.presenter(false)?;
        self.translate(&mut document, "/preconditions/resourceVersion");
        let cascades = document["orphanDependents"] == false;
        let done = self.submit(self.target.key(self.resource), Change::Delete(document), &options).await?;
        let resource = self.resource;
        let returns_object = resource.custom.is_none() && RETURN_DELETED.split(' ').any(|it| resource.plural == it);
        let mut response = if done.effect != Effect::Removed {
            presenter.object(if cascades { 202 } else { 200 }, &done.stored).await?
        } else if returns_object {
            presenter.object(200, &done.stored).await?
        } else {
            let (mut status, meta) = (success(), done.stored.object.meta());
            status["details"] = texts(&[
                ("name", &meta.name),
                ("group", resource.group()),
                ("kind", &resource.plural),
                ("uid", &meta.uid),
            ]);
            self.form.respond(200, &status)
        };
        warn(&mut response, &done.warnings);
        Ok(response)
    }

    /// Deletes the objects of a list one by one, and answers with the list.
    pub async fn delete_collection(&self) -> Result<Response, Failure> {
        let (options, mut document) = WriteOptions::of_delete(self.request)?;
        if self.request.body.is_empty() {
            // In the query, `resourceVersion` is that of the list.
            document["preconditions"].take();
        }
        rest::check_delete_options(&document)?;
        self.translate(&mut document, "/preconditions/resourceVersion");
        let presenter = self.presenter(true)?;
        let page = self.page(&presenter).await?;
        for stored in &page.items {
            match self.submit(stored.key.clone(), Change::Delete(document.clone()), &options).await {
                Err(failure) if failure.code != 404 => return Err(failure),
                _ => {}
            }
        }
        Ok(presenter.list(page.items, page.metadata))
    }

    pub async fn bind_or_evict(&self, is_eviction: bool) -> Result<Response, Failure> {
        let options = WriteOptions::of(self.request, Write::Create)?;
        let (mut document, mut warnings) = self.body(&options)?;
        // The resource `bindings` has the name of the pod only in the document.
        let name = self.target.name.or(document["metadata"]["name"].as_str()).unwrap_or_default();
        check_segment("Name", Some(name))?;
        let pod = Key::pod(self.target.namespace.unwrap_or_default(), name);
        self.translate(&mut document, "/metadata/resourceVersion");
        self.translate(&mut document, "/deleteOptions/preconditions/resourceVersion");
        let change = if is_eviction { Change::Evict(document) } else { Change::Bind(document) };
        warnings.extend(self.submit(pod, change, &options).await?.warnings);
        let mut status = success();
        status["code"] = 201.into();
        let mut response = self.form.respond(201, &status);
        warn(&mut response, &warnings);
        Ok(response)
    }

    fn subresource(&self) -> Option<&Subresource> {
        self.resource.subresource(self.target.subresource?)
    }

    /// The kind of the documents that the path takes.
    pub fn kind_name(&self) -> &str {
        self.subresource().and_then(|it| it.kind_name).unwrap_or(&self.resource.kind_name)
    }

    /// The group and version of the documents that the path takes.
    pub fn api_version(&self) -> &str {
        self.subresource().and_then(|it| it.api_version).unwrap_or(&self.resource.api_version)
    }

    /// The object in the body, and the warnings about its text.
    pub fn body(&self, options: &WriteOptions) -> Result<(Value, Vec<String>), Failure> {
        let has_protobuf = self.resource.custom.is_none() || self.target.subresource == Some("scale");
        let Decoded { document, mut duplicates } =
            decode::object(self.request, self.api_version(), self.kind_name(), has_protobuf)?;
        if options.validation == FieldValidation::Strict && !duplicates.is_empty() {
            // The request won't reach the API server, which finds the unknown fields of all others.
            let unknown = match self.resource.custom.as_ref().filter(|_| !has_protobuf) {
                Some(custom) => clustersim_fields::custom::decode(custom.open_api(), &mut document.clone()).ok(),
                None => Schema::of_kind_in(self.resource.release, self.api_version(), self.kind_name())
                    .and_then(|schema| clustersim_fields::check::prune(schema, &mut document.clone()).ok()),
            };
            duplicates = decode::with_unknown(self.request, duplicates, &unknown.unwrap_or_default());
        }
        Ok((document, warn_or_refuse(duplicates, options).map_err(|why| self.undecodable(&why))?))
    }

    pub fn undecodable(&self, why: &str) -> Failure {
        let (kind, version) = (self.kind_name(), self.resource.version());
        Failure::bad_request(format!("{kind} in version {version:?} cannot be handled as a {kind}: {why}"))
    }

    async fn write(
        &self,
        change: Change,
        options: &WriteOptions,
        mut warnings: Vec<String>,
    ) -> Result<Response, Failure> {
        let presenter = self.presenter(false)?;
        if let Change::Create(sent)
        | Change::Replace(sent)
        | Change::Apply { config: sent, .. }
        | Change::Patch(Patch::Merge(sent) | Patch::Strategic(sent) | Patch::Json(sent)) = &change
        {
            let mut causes = Vec::new();
            check_behaviours(sent, &mut causes);
            if !causes.is_empty() {
                let name = self.target.name.or(sent["metadata"]["name"].as_str()).unwrap_or_default();
                return Err(rest::invalid(self.resource.group(), &self.resource.kind_name, name, causes).into());
            }
        }
        let done = self.submit(self.target.key(self.resource), change, options).await?;
        let mut response =
            presenter.object(if done.effect == Effect::Created { 201 } else { 200 }, &done.stored).await?;
        warnings.extend(done.warnings);
        if matches!(self.target.subresource, None | Some("ephemeralcontainers")) {
            let object = &done.stored.object;
            self.api.link.change(|session| {
                warnings.extend(gaps::of_images(session, object, options.is_dry_run));
                if !options.is_dry_run {
                    warnings.extend(ingress::new_warnings(session, object));
                }
            });
        }
        if !options.is_dry_run {
            let object = self.resource.custom.as_ref().map_or(&*done.stored.object, |custom| custom.object());
            warnings.extend(self.api.link.inspect(|run| run.engine.actors.registered.warnings(object)));
            warnings.extend(gaps::of_rules(object));
            if done.effect == Effect::Created {
                warnings.extend(self.api.link.inspect(|run| gaps::of_commands(run, object)));
                warnings.extend(self.api.link.inspect(|run| gaps::of_claim(run, object)));
                warnings.extend(self.api.link.inspect(|run| gaps::of_node(run, object)));
            }
        }
        warn(&mut response, &warnings);
        Ok(response)
    }

    async fn submit(&self, key: Key, change: Change, options: &WriteOptions) -> Result<Submitted, Failure> {
        let part = match self.target.subresource {
            None | Some("binding" | "eviction") => Part::Main,
            Some("status") => Part::Status,
            Some("resize") => Part::Resize,
            Some("ephemeralcontainers") => Part::EphemeralContainers,
            Some("approval") => Part::Approval,
            Some("scale") => Part::Scale,
            Some("finalize") => Part::Finalize,
            Some(other) => {
                return Err(Failure::new(501, "NotImplemented", format!("the subresource {other} is not simulated")));
            }
        };
        let WriteOptions { manager, is_dry_run, validation } = options.clone();
        let api_version = self.resource.api_version.clone();
        let user = self.user.clone();
        let submission = Submission { key, api_version, part, change, manager, is_dry_run, validation, user };
        self.send(submission).await
    }

    /// Replaces the `resourceVersion` at this JSON pointer by its revision. The API server refuses
    /// one that is no number.
    fn translate(&self, document: &mut Value, pointer: &str) {
        if let Some(field) = document.pointer_mut(pointer)
            && let Some(version) = field.as_str().and_then(|text| text.parse().ok())
        {
            let revision = self.api.link.versions().inward(version);
            *field = revision.map_or(NO_REVISION, |revision| revision.0).to_string().into();
        }
    }
}

/// Applies `fieldValidation` to the complaints about a document.
pub fn warn_or_refuse(complaints: Vec<String>, options: &WriteOptions) -> Result<Vec<String>, String> {
    match options.validation {
        FieldValidation::Strict if !complaints.is_empty() => {
            Err(format!("strict decoding error: {}", complaints.join(", ")))
        }
        FieldValidation::Warn => Ok(complaints),
        FieldValidation::Strict | FieldValidation::Ignore => Ok(Vec::new()),
    }
}

/// Finds the annotations with a behaviour that is not valid, at any depth of a document or a patch.
fn check_behaviours(sent: &Value, causes: &mut Vec<Violation>) {
    let is_patched = sent["path"].as_str().is_some_and(|path| path.ends_with(&Pod::BEHAVIOUR.replace('/', "~1")));
    if let Some(text) = sent[if is_patched { "value" } else { Pod::BEHAVIOUR }].as_str()
        && let Err(why) = clustersim_scenario::served::behaviour(text)
    {
        causes.invalid(format!("metadata.annotations[{}]", Pod::BEHAVIOUR), text, &why);
    }
    let inner = sent.as_object().into_iter().flat_map(|fields| fields.values());
    inner.chain(sent.as_array().into_iter().flatten()).for_each(|inner| check_behaviours(inner, causes));
}

fn success() -> Value {
    let mut status = texts(&[("kind", "Status"), ("apiVersion", "v1"), ("status", "Success")]);
    status["metadata"] = texts(&[]);
    status
}
