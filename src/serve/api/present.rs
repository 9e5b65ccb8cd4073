//! Turns stored objects into the documents that a client has asked for.

use std::rc::Rc;

use clustersim_apiserver::catalog::Resource;
use clustersim_apiserver::rest;
use clustersim_base::Revision;
use clustersim_objects::Stored;
use clustersim_objects::namespace::{ROOT_CA, ROOT_CA_STAND_IN};
use clustersim_protocol::wire::ApiError;
use serde_json::Value;

use super::Call;
use super::accept::{Form, Shape};
use super::encoded::{Encoded, ObjectText};
use crate::http::{Content, Failure, Response, respond, texts};
use crate::table::Table;
use crate::{Link, Versions, webhooks};

/// Presents the objects of one request. A watch keeps it.
pub struct Presenter {
    pub link: Link,
    pub resource: Resource,
    pub form: Form,
    /// The mapping when the request began, because a rewind fails all requests that are open.
    pub versions: Versions,
    pub table: Option<Table>,
    is_scale: bool,
    encoded: Rc<Encoded>,
}

impl Call<'_> {
    /// Fails if the form doesn't suit the answer, so call it before a write.
    pub fn presenter(&self, is_list: bool) -> Result<Presenter, Failure> {
        let (form, is_scale) = (self.form, self.target.subresource == Some("scale"));
        let include = self.request.query.get("includeObject");
        let refuse = |message: &str| Err(Failure::new(406, "NotAcceptable", message));
        let table = match form.shape {
            Shape::Table if is_scale => Some(Table::of_scale(self.resource, form.version, include)?),
            Shape::Table => Some(Table::new(self.resource, form.version, include)?),
            Shape::Metadata if is_list => {
                return refuse("you requested PartialObjectMetadata, but the requested object is a list");
            }
            Shape::MetadataList if !is_list => {
                return refuse("you requested PartialObjectMetadataList, but the requested object is not a list");
            }
            Shape::Object | Shape::Metadata | Shape::MetadataList => None,
        };
        let link = self.api.link.clone();
        let (resource, encoded) = (self.resource.clone(), self.api.encoded.clone());
        Ok(Presenter { versions: link.versions(), link, resource, form, table, is_scale, encoded })
    }
}

impl Presenter {
    /// The `metadata` of a list or a bookmark.
    pub fn metadata(&self, revision: Revision) -> Value {
        texts(&[("resourceVersion", &self.versions.outward(revision).to_string())])
    }

    pub fn view(&self, stored: &Stored) -> Value {
        let view = if self.is_scale { rest::scale_view } else { rest::view };
        let mut view = view(&self.resource, stored);
        if let Some(version) = view.get_mut("metadata").and_then(|meta| meta.get_mut("resourceVersion")) {
            *version = self.versions.outward(stored.revision).to_string().into();
        }
        if stored.key.name() == ROOT_CA && view["data"]["ca.crt"] == ROOT_CA_STAND_IN {
            view["data"]["ca.crt"] = self.link.0.authority.borrow().as_str().into();
        }
        view
    }

    /// One object in the shape that the client wants.
    pub fn shaped(&self, view: Value, with_columns: bool) -> Value {
        match &self.table {
            Some(table) => {
                let version = view["metadata"]["resourceVersion"].as_str().unwrap_or_default();
                let metadata = texts(&[("resourceVersion", version)]);
                table.print(vec![view], metadata, with_columns, self.link.now())
            }
            None if self.form.shape == Shape::Object => view,
            None => self.meta_document("PartialObjectMetadata", view["metadata"].clone()),
        }
    }

    /// Lets the conversion webhook give objects the version of the request. Their views need that.
    pub async fn convert(&self, items: &mut [Stored]) -> Result<(), ApiError> {
        webhooks::convert(&self.link, &self.resource, items).await
    }

    pub async fn object(&self, code: u16, stored: &Stored) -> Result<Response, Failure> {
        let mut stored = [stored.clone()];
        self.convert(&mut stored).await?;
        let [stored] = &stored;
        if !self.form.is_compact_json() || self.is_scale || self.table.is_some() {
            return Ok(self.form.respond(code, &self.shaped(self.view(stored), true)));
        }
        let mut json = String::new();
        self.write(stored, &mut json);
        json.push('\n');
        Ok(respond(code, "application/json", Content::Whole(json.into())))
    }

    /// Appends an object or its metadata as compact JSON.
    pub fn write(&self, stored: &Stored, out: &mut String) {
        let text = self.text(stored);
        if self.form.shape == Shape::Object {
            // A line break or the end of an event follows.
            out.reserve(text.whole().len() + 2);
            out.push_str(text.whole());
        } else {
            out.extend([r#"{"apiVersion":"meta.k8s.io/"#, self.form.version, r#"","kind":"PartialObjectMetadata","#]);
            out.extend([r#""metadata":"#, text.metadata(), "}"]);
        }
    }

    /// Appends [`Presenter::item`] as compact JSON.
    pub fn write_item(&self, stored: &Stored, out: &mut String) {
        if self.has_untyped_items() {
            out.extend(self.text(stored).untyped());
        } else {
            self.write(stored, out);
        }
    }

    /// An item of a list that is no table.
    pub fn item(&self, stored: &Stored) -> Value {
        let mut item = self.shaped(self.view(stored), false);
        if self.has_untyped_items()
            && let Some(fields) = item.as_object_mut()
        {
            fields.remove("apiVersion");
            fields.remove("kind");
        }
        item
    }

    /// Only the items of custom resources repeat their kind.
    fn has_untyped_items(&self) -> bool {
        self.form.shape == Shape::Object && self.resource.custom.is_none()
    }

    fn text(&self, stored: &Stored) -> Rc<ObjectText> {
        let version = self.versions.outward(stored.revision);
        self.encoded.text(&self.resource, &stored.object, version, &|| self.view(stored))
    }

    pub fn meta_document(&self, kind: &str, metadata: Value) -> Value {
        let mut document = texts(&[("apiVersion", &format!("meta.k8s.io/{}", self.form.version)), ("kind", kind)]);
        document["metadata"] = metadata;
        document
    }
}
