//! Converts custom objects between versions with a webhook (apiextensions-apiserver
//! `pkg/apiserver/conversion`). The API server does so for writes, and `sim serve` for answers.

use std::sync::Arc;

use clustersim_base::{Duration, Revision};
use clustersim_objects::Object;
use clustersim_objects::intake::paths::put;
use clustersim_objects::kinds::data::definition::open_api;
use clustersim_objects::print::look::Look;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use serde_json::{Value, json};

use super::{Destination, Question, Registered, Reply, Topic, review_version};
use crate::catalog::Custom;
use crate::{Resource, rest};

const TIMEOUT: Duration = Duration::from_secs(30);

/// The conversion webhook of a definition.
#[derive(Clone)]
pub struct Converter {
    resource: Resource,
    custom: Arc<Custom>,
    destination: Destination,
}

impl Converter {
    /// `None` unless the resource has a conversion webhook that may be called.
    pub fn of(resource: &Resource, registered: &Registered) -> Option<Converter> {
        let custom = resource.custom.as_ref()?;
        let destination = registered.destinations(custom.object()).pop()?.ok()?;
        Some(Converter { resource: resource.clone(), custom: custom.clone(), destination })
    }

    /// Whether an object has another version than this one.
    pub fn is_needed(object: &Object, api_version: &str) -> bool {
        matches!(object, Object::Data(data) if data.api_version != api_version)
    }

    pub(super) fn storage_version(&self) -> String {
        let definition = self.custom.definition();
        let storage = definition.versions().iter().find(|version| version["storage"] == true);
        format!("{}/{}", definition.group(), storage.map_or(self.resource.version(), |it| it.text("name")))
    }

    /// The document of an object in its own version, with the defaults of that version.
    pub fn document(&self, object: &Object, revision: Revision) -> Value {
        let mut document = rest::whole(&self.resource, object, revision);
        if let Some(schema) = self.schema(document.text("apiVersion")) {
            clustersim_fields::custom::prune(schema, &mut document);
            clustersim_fields::custom::set_defaults(schema, &mut document);
        }
        document
    }

    pub fn question(&self, documents: Vec<Value>, api_version: &str) -> Question {
        let webhook = self.custom.definition().spec.at("conversion.webhook");
        let review = json!({
            "apiVersion": format!("apiextensions.k8s.io/{}", review_version(webhook.list("conversionReviewVersions"))),
            "kind": "ConversionReview",
            "request": {"desiredAPIVersion": api_version, "objects": documents},
        });
        Question { destination: self.destination.clone(), timeout: TIMEOUT, topic: Topic::Conversion, review }
    }

    /// The converted documents. Of their metadata, a webhook can only change labels and
    /// annotations.
    pub fn documents(&self, question: &Question, reply: Reply) -> Result<Vec<Value>, ApiError> {
        let request = &question.review["request"];
        let (sent, wanted) = (request.list("objects"), request.text("desiredAPIVersion"));
        let from = format!("{}, Kind={}", request["objects"][0].text("apiVersion"), self.resource.kind_name);
        let fail = |why: String| ApiError::new(Reason::InternalError, format!("conversion webhook for {from} {why}"));
        let response = reply.map_err(|why| fail(format!("failed: {why}")))?;
        match (response.text("result.status"), response.text("result.message")) {
            ("Success", _) => {}
            (status, "") => return Err(fail(format!("failed: response.result.status was '{status}', not 'Success'"))),
            (_, message) => return Err(fail(format!("failed: {message}"))),
        }
        let mut converted = response.list("convertedObjects").to_vec();
        if converted.len() != sent.len() {
            return Err(fail(format!("returned {} objects, expected {}", converted.len(), sent.len())));
        }
        for (index, (new, old)) in converted.iter_mut().zip(sent).enumerate() {
            let invalid = |why: String| Err(fail(format!("returned invalid object at index {index}: {why}")));
            if new["apiVersion"] != wanted {
                return invalid(format!(
                    "invalid groupVersion (expected {wanted}, received {})",
                    new.text("apiVersion")
                ));
            }
            let fixed = ["kind", "metadata.name", "metadata.namespace", "metadata.uid"];
            if let Some(path) = fixed.into_iter().find(|path| new.text(path) != old.text(path)) {
                let field = path.trim_start_matches("metadata.");
                return invalid(format!("must have the same {field}: {} != {}", old.text(path), new.text(path)));
            }
            let mut metadata = old["metadata"].clone();
            ["labels", "annotations"]
                .iter()
                .for_each(|field| put(&mut metadata, field, new["metadata"][field].clone()));
            put(new, "metadata", metadata);
            self.schema(wanted).inspect(|schema| _ = clustersim_fields::custom::prune(schema, new));
        }
        Ok(converted)
    }

    /// The object with the contents of its converted document.
    pub fn object(original: &Object, document: Value) -> Result<Arc<Object>, ApiError> {
        let invalid =
            |why| ApiError::new(Reason::InternalError, format!("conversion webhook returned invalid metadata: {why}"));
        let mut object = Object::from_json_as(original.kind(), document).map_err(invalid)?;
        let changed = std::mem::replace(object.meta_mut(), original.meta().clone());
        let meta = object.meta_mut();
        (meta.labels, meta.annotations) = (changed.labels, changed.annotations);
        Ok(Arc::new(object))
    }

    fn schema(&self, api_version: &str) -> Option<&Value> {
        self.custom.definition().version(api_version).map(open_api)
    }
}
