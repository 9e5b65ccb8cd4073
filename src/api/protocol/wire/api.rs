//! The Kubernetes API: requests, responses, watch events and errors (Kubernetes documentation,
//! reference/using-api/api-concepts).

use std::sync::Arc;

use clustersim_base::{Duration, Name, Revision};
use clustersim_objects::{Key, Kind, LabelSelector, List, Object, Stored, Uid};
use serde::{Deserialize, Serialize};

use super::field_selector::FieldTerm;
use super::load::ApiVerb;
use super::submission::{Change, Details, Submission, Submitted};

/// A client's request on its connection. Every response carries the request's id. A watch gets many
/// responses.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ApiRequest {
    pub id: u64,
    pub verb: Verb,
    /// Set if the controller manager sends it for a controller.
    pub account: Option<super::user::ControllerAccount>,
    /// Set if the connection does not tell who sends it.
    pub sender: Option<Arc<super::load::Sender>>,
    /// How long the client waits (`?timeout=`). 0 if it does not say.
    pub timeout: Duration,
}

impl ApiRequest {
    pub fn new(id: u64, verb: Verb) -> ApiRequest {
        ApiRequest { id, verb, account: None, sender: None, timeout: Duration::ZERO }
    }
}

/// The verb of a request, with its arguments.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Verb {
    /// `fresh` asks for a consistent read of the newest version. Without it, any cached version
    /// will do (`resourceVersion=0`).
    Get {
        key: Key,
        fresh: bool,
    },
    List {
        kind: Kind,
        scope: Scope,
        fresh: bool,
    },
    /// Sends the events after revision `from`. If `from` is 0, the server first sends an `Added`
    /// event for each existing object. It ends the stream after `timeout`.
    Watch {
        kind: Kind,
        scope: Scope,
        from: Revision,
        timeout: Duration,
    },
    /// Ends the watch that was started by the request with this id.
    CancelWatch {
        watch: u64,
    },
    /// If the name is empty, the server generates one from `generateName`.
    Create {
        #[serde(with = "super::codec::object")]
        object: Arc<Object>,
    },
    /// Replaces the whole object or one part of it. With a `revision`, the server answers 409 if
    /// the object has changed since; `None` updates unconditionally.
    Update {
        #[serde(with = "super::codec::object")]
        object: Arc<Object>,
        part: Part,
        revision: Option<Revision>,
    },
    Patch {
        key: Key,
        patch: Patch,
        part: Part,
    },
    Delete {
        key: Key,
        options: DeleteOptions,
    },
    /// `pods/X/binding`. The server answers 409 if the pod is already bound.
    Bind {
        pod: Key,
        uid: Uid,
        node: Name,
    },
    /// `pods/X/eviction`: a delete that respects disruption budgets.
    Evict {
        pod: Key,
        options: DeleteOptions,
    },
    /// A list as it was at an earlier revision, read from etcd (`resourceVersionMatch=Exact`).
    ListAt {
        kind: Kind,
        scope: Scope,
        revision: Revision,
    },
    /// A write in the form in which REST clients send it. The answer is [`Body::Submitted`].
    Submit(Box<Submission>),
    /// A request of a pod. The answer is [`Body::Done`].
    Counted(Box<super::load::Counted>),
}

impl Verb {
    /// The verb and the subresource of a write, as FlowSchemas and the audit log name them.
    /// `None` for a request that changes no object.
    pub fn as_write(&self) -> Option<(ApiVerb, Option<&'static str>)> {
        Some(match self {
            Verb::Create { .. } => (ApiVerb::Create, None),
            Verb::Update { part, .. } => (ApiVerb::Update, part.subresource()),
            Verb::Patch { part, .. } => (ApiVerb::Patch, part.subresource()),
            Verb::Delete { .. } => (ApiVerb::Delete, None),
            Verb::Bind { .. } => (ApiVerb::Create, Some("binding")),
            Verb::Evict { .. } => (ApiVerb::Create, Some("eviction")),
            Verb::Submit(submission) => match submission.change {
                Change::Create(_) => (ApiVerb::Create, None),
                Change::Replace(_) => (ApiVerb::Update, submission.part.subresource()),
                Change::Patch(_) | Change::Apply { .. } => (ApiVerb::Patch, submission.part.subresource()),
                Change::Delete(_) => (ApiVerb::Delete, None),
                Change::Bind(_) => (ApiVerb::Create, Some("binding")),
                Change::Evict(_) => (ApiVerb::Create, Some("eviction")),
            },
            Verb::Get { .. }
            | Verb::List { .. }
            | Verb::ListAt { .. }
            | Verb::Watch { .. }
            | Verb::CancelWatch { .. }
            | Verb::Counted(_) => return None,
        })
    }
}

/// The part of an object that a write changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Part {
    /// Everything except the status.
    Main,
    /// `/status`: only the status is written.
    Status,
    /// `/scale`: only the desired number of a workload's pods is written.
    Scale,
    /// `/finalize`: only `spec.finalizers` of a namespace is written.
    Finalize,
    /// `/resize`: only the resources of a pod's containers are written.
    Resize,
    /// `/ephemeralcontainers`: only this list of a pod is written.
    EphemeralContainers,
    /// `/approval`: only the conditions of a CertificateSigningRequest are written.
    Approval,
}

impl Part {
    fn subresource(self) -> Option<&'static str> {
        match self {
            Part::Main => None,
            Part::Status => Some("status"),
            Part::Scale => Some("scale"),
            Part::Finalize => Some("finalize"),
            Part::Resize => Some("resize"),
            Part::EphemeralContainers => Some("ephemeralcontainers"),
            Part::Approval => Some("approval"),
        }
    }
}

/// Selects the objects of a kind for a list or watch. An object must match every field that is set.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Scope {
    pub namespace: Option<Name>,
    /// The field selector `metadata.name`.
    pub name: Option<Name>,
    /// The field selector `spec.nodeName`, for pods only. Watchers are indexed by it.
    pub node: Option<Name>,
    #[serde(with = "super::codec::as_json")]
    pub labels: Option<LabelSelector>,
    /// The other terms of a field selector.
    pub fields: List<FieldTerm>,
}

impl Scope {
    pub fn all() -> Scope {
        Scope::default()
    }

    pub fn namespace(namespace: &Name) -> Scope {
        Scope { namespace: Some(namespace.clone()), ..Scope::default() }
    }

    pub fn on_node(node: &Name) -> Scope {
        Scope { node: Some(node.clone()), ..Scope::default() }
    }

    #[inline]
    pub fn matches(&self, object: &Object) -> bool {
        self.namespace.as_ref().is_none_or(|namespace| *namespace == object.meta().namespace)
            && self.name.as_ref().is_none_or(|name| *name == object.meta().name)
            && self.node.as_ref().is_none_or(|node| object.as_pod().is_some_and(|pod| pod.node.as_ref() == Some(node)))
            && self.labels.as_ref().is_none_or(|labels| labels.matches(&object.meta().labels))
            && self.fields.iter().all(|term| term.matches(object))
    }
}

/// A change to an object that does not depend on the object's revision.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Patch {
    /// JSON merge patch, RFC 7386.
    Merge(#[serde(with = "super::codec::as_json")] serde_json::Value),
    /// Kubernetes' strategic merge patch. Lists with a known key are merged by that key.
    Strategic(#[serde(with = "super::codec::as_json")] serde_json::Value),
    /// JSON patch, RFC 6902.
    Json(#[serde(with = "super::codec::as_json")] serde_json::Value),
    /// The typed form of the strategic patch that kubelets and controllers send for a status.
    /// Conditions are merged by type; everything else in the status is replaced. `uid` is a
    /// precondition.
    Status {
        #[serde(with = "super::codec::object")]
        object: Arc<Object>,
        uid: Uid,
    },
    /// The typed form of a patch that sets one condition (`DisruptionTarget`, `PodScheduled`) and,
    /// for a pod, the nominated node.
    Condition {
        // JSON, because empty fields are omitted and only a self-describing format can decode that.
        #[serde(with = "super::codec::as_json")]
        condition: clustersim_objects::Condition,
        nominated_node: Option<Name>,
    },
}

/// The options of a delete or an eviction.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct DeleteOptions {
    /// `None` uses the object's own grace period. 0 deletes at once.
    pub grace_period_seconds: Option<u64>,
    /// Preconditions. The server answers 409 if one does not match.
    pub uid: Option<Uid>,
    pub revision: Option<Revision>,
    pub propagation: Propagation,
}

/// What happens to the dependents of a deleted object (`metav1.DeletionPropagation`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Propagation {
    #[default]
    Background,
    Foreground,
    Orphan,
}

/// A response of an API server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ApiResponse {
    /// The id of the request.
    pub id: u64,
    pub body: Body,
}

/// The contents of a response.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Body {
    /// The object after the request.
    Object(#[serde(with = "super::codec::stored")] Stored),
    /// The object is gone: the delete removed it.
    Done,
    List {
        revision: Revision,
        #[serde(with = "super::codec::stored_list")]
        items: Vec<Stored>,
    },
    Watch(WatchEvent),
    Error(ApiError),
    Submitted(Box<Submitted>),
}

/// An event of a watch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum WatchEvent {
    Added(#[serde(with = "super::codec::stored")] Stored),
    Modified(#[serde(with = "super::codec::stored")] Stored),
    /// The object's last state. `revision` is the revision of the deletion and `cause` the reason
    /// for it.
    Deleted(#[serde(with = "super::codec::stored")] Stored),
    /// All events up to this revision have been sent.
    Bookmark(Revision),
    /// The stream ends. After an error, such as `Expired`, the client must list again. With `None`
    /// the watch reached its timeout and can be resumed.
    End(Option<ApiError>),
}

/// A failed request: a `Status` object with `status: Failure`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ApiError {
    pub reason: Reason,
    pub message: String,
    /// For 429 and 503: when the client may retry.
    pub retry_after: Option<Duration>,
    pub details: Option<Box<Details>>,
}

/// The reason for a failure, as in `metav1.StatusReason`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Reason {
    BadRequest,
    Forbidden,
    /// 403 with the cause `NamespaceTerminating`.
    NamespaceTerminating,
    NotFound,
    AlreadyExists,
    Conflict,
    /// HTTP status 410: the requested revision is no longer available.
    Expired,
    /// HTTP status 422: the object is not valid.
    Invalid,
    TooManyRequests,
    InternalError,
    ServiceUnavailable,
    /// 504. The outcome is unknown.
    Timeout,
    /// The connection failed before a response arrived; this is not an API status. The outcome of a
    /// write is unknown.
    ConnectionLost,
    /// 500 because an admission webhook could not be called. Nothing was written.
    WebhookFailed,
    /// 413, which an admission policy may choose for its denial.
    RequestEntityTooLarge,
}

impl Reason {
    /// The HTTP status code, or 0 if there was no response.
    pub const fn code(self) -> u16 {
        match self {
            Reason::BadRequest => 400,
            Reason::Forbidden | Reason::NamespaceTerminating => 403,
            Reason::NotFound => 404,
            Reason::AlreadyExists | Reason::Conflict => 409,
            Reason::Expired => 410,
            Reason::RequestEntityTooLarge => 413,
            Reason::Invalid => 422,
            Reason::TooManyRequests => 429,
            Reason::InternalError | Reason::WebhookFailed => 500,
            Reason::ServiceUnavailable => 503,
            Reason::Timeout => 504,
            Reason::ConnectionLost => 0,
        }
    }

    /// Whether the request may have taken effect despite the error.
    pub const fn outcome_unknown(self) -> bool {
        matches!(self, Reason::Timeout | Reason::ConnectionLost | Reason::InternalError)
    }
}

impl ApiError {
    pub fn new(reason: Reason, message: impl Into<String>) -> ApiError {
        ApiError { reason, message: message.into(), retry_after: None, details: None }
    }

    /// For example: `deployments.apps "web" not found`.
    pub fn not_found(key: &Key) -> ApiError {
        ApiError::new(Reason::NotFound, format!("{} \"{}\" not found", key.kind().qualified_resource(), key.name()))
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}
