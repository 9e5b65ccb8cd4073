//! Turns stored objects into the documents that a client has asked for.

use std::fmt::Write;

use clustersim_apiserver::catalog::Resource;
use clustersim_apiserver::rest;
use clustersim_base::Revision;
use clustersim_objects::Stored;
use clustersim_objects::namespace::{ROOT_CA, ROOT_CA_STAND_IN};
use clustersim_protocol::wire::ApiError;
use serde_json::Value;

use super::Call;
use super::accept::{Form, Shape};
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
    is_scale: bool,
    table: Option<Table>,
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
        Ok(Presenter { versions: link.versions(), link, resource: self.resource.clone(), form, is_scale, table })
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
        Ok(self.form.respond(code, &self.shaped(self.view(&stored[0]), true)))
    }

    pub fn list(&self, items: &[Stored], mut metadata: Value) -> Response {
        if let Some(table) = &self.table {
            let views = items.iter().map(|stored| self.view(stored)).collect();
            return self.form.respond(200, &table.print(views, metadata, true, self.link.now()));
        }
        let resource = &self.resource;
        let mut list = if self.form.shape == Shape::Object {
            if resource.custom.is_some() && metadata["continue"].is_null() {
                metadata["continue"] = "".into();
            }
            let mut list = texts(&[("apiVersion", &resource.api_version), ("kind", &resource.list_kind)]);
            list["metadata"] = metadata;
            list
        } else {
            self.meta_document("PartialObjectMetadataList", metadata)
        };
        if items.is_empty() && self.form.shape == Shape::MetadataList {
            list["items"] = Value::Null;
            return self.form.respond(200, &list);
        }
        if self.form.is_yaml || self.form.is_pretty {
            list["items"] = items.iter().map(|stored| self.item(stored)).collect();
            return self.form.respond(200, &list);
        }
        // The text of a long list needs a tenth of the memory of its tree.
        let mut text = list.to_string();
        text.pop();
        text.push_str(",\"items\":[");
        for (index, stored) in items.iter().enumerate() {
            _ = write!(text, "{}{}", if index == 0 { "" } else { "," }, self.item(stored));
        }
        text.push_str("]}\n");
        respond(200, "application/json", Content::Whole(text.into()))
    }

    /// Only the items of custom resources repeat their kind.
    fn item(&self, stored: &Stored) -> Value {
        let mut item = self.shaped(self.view(stored), false);
        if self.form.shape == Shape::Object
            && self.resource.custom.is_none()
            && let Some(fields) = item.as_object_mut()
        {
            fields.remove("apiVersion");
            fields.remove("kind");
        }
        item
    }

    fn meta_document(&self, kind: &str, metadata: Value) -> Value {
        let mut document = texts(&[("apiVersion", &format!("meta.k8s.io/{}", self.form.version)), ("kind", kind)]);
        document["metadata"] = metadata;
        document
    }
}
