//! Failed requests, as `Status` objects (apimachinery `pkg/api/errors`).

use clustersim_objects::validation::Violation;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_protocol::wire::submission::{Denial, Details};
use hyper::header::RETRY_AFTER;
use serde_json::{Map, Value};

use super::response::{Content, Response, respond, warn};

/// A `Status` with `status: Failure`. Unlike an [`ApiError`], it can have any HTTP status.
#[derive(Clone, Debug)]
pub struct Failure {
    pub code: u16,
    /// A `metav1.StatusReason`, or empty.
    pub reason: &'static str,
    pub message: String,
    pub details: Option<Box<Details>>,
    /// Seconds after which the client may try again.
    pub retry_after: Option<u64>,
    /// For an expired list: the token with which it goes on at the newest version.
    pub next_page: Option<Box<str>>,
}

/// The status of a response that is never sent: the connection closes.
const HANG_UP: u16 = 0;

/// Marks such a response.
#[derive(Clone)]
pub struct HangUp;

impl Failure {
    pub fn hang_up() -> Failure {
        Failure::new(HANG_UP, "", "")
    }

    pub fn new(code: u16, reason: &'static str, message: impl Into<String>) -> Failure {
        Failure { code, reason, message: message.into(), details: None, retry_after: None, next_page: None }
    }

    pub fn bad_request(message: impl Into<String>) -> Failure {
        Failure::new(400, "BadRequest", message)
    }

    pub fn unauthorized() -> Failure {
        Failure::new(401, "Unauthorized", "Unauthorized")
    }

    pub fn no_route() -> Failure {
        Failure::new(404, "NotFound", "the server could not find the requested resource").with(Details::default())
    }

    pub fn wrong_method() -> Failure {
        let message = "the server does not allow this method on the requested resource";
        Failure::new(405, "MethodNotAllowed", message).with(Details::default())
    }

    pub fn too_many(message: String) -> Failure {
        Failure { retry_after: Some(1), ..Failure::new(429, "TooManyRequests", message) }
    }

    /// Refuses a document that is not stored, such as the options of a request, if it has
    /// violations.
    pub fn unless_valid(group: &str, kind: &str, violations: Vec<Violation>) -> Result<(), Failure> {
        if violations.is_empty() {
            Ok(())
        } else {
            Err(clustersim_apiserver::rest::invalid(group, kind, "", violations).into())
        }
    }

    pub fn with(self, details: Details) -> Failure {
        Failure { details: Some(Box::new(details)), ..self }
    }

    fn denial(&self) -> Option<&Denial> {
        self.details.as_ref()?.denial.as_ref()
    }

    pub fn to_json(&self) -> Value {
        let mut status = texts(&[
            ("kind", "Status"),
            ("apiVersion", "v1"),
            ("status", "Failure"),
            ("message", &self.message),
            ("reason", self.denial().map_or(self.reason, |denial| &denial.reason)),
        ]);
        status["metadata"] = Map::new().into();
        self.next_page.iter().for_each(|token| status["metadata"]["continue"] = (**token).into());
        status["code"] = self.code.into();
        if let Some(details) = self.details.as_ref().filter(|_| self.denial().is_none_or(|it| it.has_details)) {
            status["details"] = texts(&[("name", &details.name), ("group", &details.group), ("kind", &details.kind)]);
            if !details.causes.is_empty() {
                let cause = |it: &Violation| {
                    texts(&[("reason", it.flaw.names().0), ("message", &it.message), ("field", &it.path)])
                };
                status["details"]["causes"] = details.causes.iter().map(cause).collect();
            }
        }
        if let Some(seconds) = self.retry_after {
            status["details"]["retryAfterSeconds"] = seconds.into();
        }
        status
    }

    /// The keys are in the order of a real server, because some clients compare the bytes.
    pub fn response(&self) -> Response {
        let status = self.to_json();
        let details = in_order(&status["details"], &["name", "group", "kind", "causes", "retryAfterSeconds"]);
        let mut text = in_order(&status, &["kind", "apiVersion", "metadata", "status", "message", "reason"]);
        if status.get("details").is_some() {
            text += &format!(",\"details\":{{{details}}}");
        }
        let text = format!("{{{text},\"code\":{}}}\n", self.code);
        self.with_headers(respond(self.code, "application/json", Content::Whole(text.into())))
    }

    /// Adds the headers of the failure to a response that has its `Status`.
    pub fn with_headers(&self, mut response: Response) -> Response {
        if self.code == HANG_UP {
            response.extensions_mut().insert(HangUp);
        }
        if let Some(seconds) = self.retry_after {
            response.headers_mut().insert(RETRY_AFTER, seconds.into());
        }
        self.denial().inspect(|denial| warn(&mut response, &denial.warnings));
        response
    }
}

impl From<ApiError> for Failure {
    fn from(error: ApiError) -> Failure {
        let reason = match error.reason {
            Reason::BadRequest => "BadRequest",
            Reason::Forbidden | Reason::NamespaceTerminating => "Forbidden",
            Reason::NotFound => "NotFound",
            Reason::AlreadyExists => "AlreadyExists",
            Reason::Conflict => "Conflict",
            Reason::Expired => "Expired",
            Reason::Invalid => "Invalid",
            Reason::RequestEntityTooLarge => "RequestEntityTooLarge",
            Reason::TooManyRequests => "TooManyRequests",
            // A real server names no reason for an error that it has not classified.
            Reason::InternalError if error.details.is_none() => "",
            Reason::InternalError | Reason::WebhookFailed => "InternalError",
            Reason::ServiceUnavailable | Reason::ConnectionLost => "ServiceUnavailable",
            Reason::Timeout => "Timeout",
        };
        // A lost connection gets no `Retry-After`, because clients would repeat a write whose
        // outcome is unknown.
        let code = if error.reason == Reason::ConnectionLost { 503 } else { error.reason.code() };
        let code = error.details.as_ref().and_then(|it| it.denial.as_ref()).map_or(code, |denial| denial.code);
        let retry_after = error.retry_after.map(|wait| wait.as_secs().max(1));
        Failure { code, reason, message: error.message, details: error.details, retry_after, next_page: None }
    }
}

/// An object with those of the fields that are not empty.
pub fn texts(fields: &[(&str, &str)]) -> Value {
    let mut object = Map::new();
    for (name, text) in fields.iter().filter(|(_, text)| !text.is_empty()) {
        object.insert((*name).to_owned(), (*text).into());
    }
    object.into()
}

/// Writes the named fields of an object as JSON, without the braces. Skips absent fields.
fn in_order(object: &Value, names: &[&str]) -> String {
    let fields = names.iter().filter_map(|name| Some(format!("\"{name}\":{}", object.get(name)?)));
    fields.collect::<Vec<_>>().join(",")
}
