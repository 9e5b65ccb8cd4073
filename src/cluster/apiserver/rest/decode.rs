//! Checks that a document has the fields, the kind and the name that its request promises
//! (apiserver `endpoints/handlers`).

use clustersim_fields::Schema;
use clustersim_fields::check::prune;
use clustersim_objects::Key;
use clustersim_objects::intake::paths::{part, put, take};
use clustersim_objects::print::look::Look;
use clustersim_objects::validation::Violation;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Part;
use clustersim_protocol::wire::submission::FieldValidation;
use serde_json::Value;

use super::SubmittedWrite;
use super::errors::{self, bad_request};

/// A server sends warnings until they have this length in all (`endpoints/filters/warning.go`).
const WARNINGS_MAX: usize = 4096;

impl SubmittedWrite {
    /// The `apiVersion` and `kind` of the request's documents.
    fn format(&self) -> (&str, &str) {
        match self.part {
            Part::Scale => ("autoscaling/v1", "Scale"),
            Part::Main | Part::Status | Part::Finalize | Part::Approval | Part::Resize | Part::EphemeralContainers => {
                (&self.resource.api_version, &self.resource.kind_name)
            }
        }
    }

    /// Reads the body of a create or replace.
    pub(super) fn read_object(&mut self, key: &Key, document: &mut Value) -> Result<(), ApiError> {
        self.check_custom_kind(document)?;
        let (api_version, kind) = self.format();
        self.warnings = self.read(api_version, kind, document)?;
        check_identity(key, document)
    }

    /// Reads the result of a patch.
    pub(super) fn read_patched(&mut self, key: &Key, document: &mut Value) -> Result<(), ApiError> {
        let (api_version, kind) = self.format();
        let checked = check_kind(api_version, kind, document).map_err(|error| error.message);
        let refuse = |why: String, document: &Value| {
            errors::invalid("", "", "", vec![Violation::invalid("patch", document.to_string(), &why)])
        };
        self.warnings =
            checked.and_then(|()| self.decode(api_version, kind, document)).map_err(|why| refuse(why, document))?;
        check_identity(key, document)
    }

    /// Reads a body of the resource's kind, or of that of a subresource. Returns the warnings.
    pub(super) fn read(&self, api_version: &str, kind: &str, document: &mut Value) -> Result<Vec<String>, ApiError> {
        if !document.is_object() {
            return Err(unreadable(api_version, kind, kind, "the body is not an object"));
        }
        check_kind(api_version, kind, document)?;
        self.decode(api_version, kind, document).map_err(|why| unreadable(api_version, kind, kind, &why))
    }

    /// Removes unknown fields, and returns the warnings about them.
    fn decode(&self, api_version: &str, kind: &str, document: &mut Value) -> Result<Vec<String>, String> {
        let is_own = self.resource.api_version == *api_version && self.resource.kind.name() == kind;
        let decoded = match Schema::of_kind_in(self.resource.release, api_version, kind).filter(|_| !is_own) {
            Some(schema) => prune(schema, document),
            None => self.intake().decode(document),
        };
        let unknown = decoded.map_err(|wrong| wrong.message)?;
        let mut room = WARNINGS_MAX;
        let fits = |text: &String| room.checked_sub(text.len()).inspect(|left| room = *left).is_some();
        let texts = unknown.iter().map(|path| format!("unknown field {}", Value::from(path.as_str())));
        match self.validation {
            FieldValidation::Strict if !unknown.is_empty() => {
                Err(format!("strict decoding error: {}", texts.collect::<Vec<_>>().join(", ")))
            }
            FieldValidation::Warn => Ok(texts.take_while(fits).collect()),
            FieldValidation::Strict | FieldValidation::Ignore => Ok(Vec::new()),
        }
    }
}

fn unreadable(api_version: &str, sent: &str, wanted: &str, why: &str) -> ApiError {
    let version = api_version.rsplit('/').next().unwrap_or_default();
    bad_request(format!("{sent} in version \"{version}\" cannot be handled as a {wanted}: {why}"))
}

/// Sets `apiVersion` and `kind` if the document lacks them.
fn check_kind(api_version: &str, kind: &str, document: &mut Value) -> Result<(), ApiError> {
    for (field, wanted) in [("kind", kind), ("apiVersion", api_version)] {
        match &document[field] {
            sent if sent == wanted => {}
            sent if sent.is_null() || sent == "" => put(document, field, wanted.into()),
            Value::String(sent) if field == "kind" => {
                return Err(unreadable(api_version, sent, kind, &format!("the path is that of the kind {kind}")));
            }
            Value::String(sent) => {
                let why = format!("the API version in the data ({sent}) does not match the expected API version");
                return Err(bad_request(format!("{why} ({wanted})")));
            }
            _ => return Err(unreadable(api_version, kind, kind, &format!("{field} is not a string"))),
        }
    }
    Ok(())
}

/// The key of a create has no name.
fn check_identity(key: &Key, document: &mut Value) -> Result<(), ApiError> {
    check_namespace(key, document)?;
    let (sent, wanted) = (document.text("metadata.name"), key.name());
    if wanted.is_empty() || sent == wanted {
        return Ok(());
    }
    Err(bad_request(match sent {
        "" => format!("the name of the object ({wanted} based on URL) was undeterminable: name must be provided"),
        _ => format!("the name of the object ({sent}) does not match the name on the URL ({wanted})"),
    }))
}

/// Gives the document the namespace of the path.
pub(super) fn check_namespace(key: &Key, document: &mut Value) -> Result<(), ApiError> {
    let metadata = part(document, "metadata");
    let sent = take(metadata, "namespace");
    if !key.kind().namespaced() {
        return Ok(());
    }
    if sent.as_str().is_some_and(|sent| !sent.is_empty() && sent != key.namespace()) {
        let why = "the namespace of the provided object does not match the namespace sent on the request";
        return Err(bad_request(why));
    }
    put(metadata, "namespace", key.namespace().into());
    Ok(())
}
