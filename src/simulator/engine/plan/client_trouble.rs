//! The fault that one request of an outside client meets. It lies between the client and the API
//! server, so `sim serve` carries it out.

use std::fmt;

use clustersim_base::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Target;

/// The trouble of one request of an outside client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClientTrouble {
    /// The failure that the client gets.
    pub meets: Mishap,
    /// The request that fails. `downtime` needs none, and the faults of objects have none.
    #[serde(rename = "request", default, skip_serializing_if = "Option::is_none")]
    pub on: Option<ClientRequest>,
    /// With `staleRestart`: how old the cache is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<StaleCache>,
    /// With `deletedObject` and `editedObject`: the object that another client changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<Box<ManagedObject>>,
}

/// What can happen to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Mishap {
    /// The write is stored. The command of the server is then killed, and started again.
    Kill,
    /// The write is stored, and the connection closes without an answer.
    LostAnswer,
    /// The request has no effect, and gets the status 429.
    TooManyRequests,
    /// The request has no effect, and gets the status 500.
    InternalError,
    /// Another client writes the object first.
    Conflict,
    /// The watch is silent until the fault ends, and then delivers its events.
    LateEvents,
    /// The watch is silent until the fault ends, and then closes.
    CutWatch,
    /// The watch is silent until the fault ends, and then fails with the status 410.
    ExpiredWatch,
    /// Like `kill`. Until the fault ends, lists with resourceVersion=0 then get an older state, and
    /// watches are silent.
    StaleRestart,
    /// Only in `sim shake`. Like `kill`, but the controller stays down during the steps up to the
    /// fault's end. Without a request, it is killed before the steps at the fault's time.
    Downtime,
    /// Only in `sim shake`. When the controller is at rest, another client deletes an object.
    DeletedObject,
    /// Only in `sim shake`. When the controller is at rest, another client changes a field.
    EditedObject,
}

/// The moment at which a mishap strikes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Strikes {
    BeforeRequest,
    AfterRequest,
    AtEvent,
    /// It needs no request.
    AtRest,
}

/// One request of an outside client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClientRequest {
    /// The verb, as in a Role.
    pub verb: ClientVerb,
    /// The plural, as in a Role: `pods`, `pods/status`.
    pub resource: String,
    /// `NAME`, or `NAMESPACE/NAME` outside of "default". `*` stands for any text. Default: any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The number of such requests that pass first, from `at` on. Writes that change nothing don't
    /// count. If the watch falls silent, it is the number of events. Default 0.
    #[serde(default)]
    pub after: u32,
    /// A part of the client's User-Agent. Default: any client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
}

/// The verb of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum ClientVerb {
    Get,
    List,
    Watch,
    Create,
    Update,
    Patch,
    Delete,
}

/// An object that a controller has created.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ManagedObject {
    /// The plural, as in a Role.
    pub resource: String,
    /// `NAME`, or `NAMESPACE/NAME` outside of "default". `*` stands for any text.
    pub name: String,
    /// With `editedObject`: the path of a string or a number, such as `spec.replicas` or
    /// `spec.template.spec.containers[web].image`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
}

impl ClientTrouble {
    /// A trouble without a request or an object.
    pub fn new(meets: Mishap) -> ClientTrouble {
        ClientTrouble { meets, on: None, stale: None, object: None }
    }
}

impl ManagedObject {
    /// `PLURAL/NAME`
    pub fn title(&self) -> String {
        format!("{}/{}", self.resource, self.name)
    }
}

/// The last change that a stale cache has. Changes of only a status or of metadata don't count.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StaleCache {
    /// The plural of a resource that the client watches.
    pub resource: String,
    /// The number of its latest changes that the cache lacks.
    pub lacks: u32,
}

impl Mishap {
    pub fn strikes(self) -> Strikes {
        match self {
            Mishap::TooManyRequests | Mishap::InternalError | Mishap::Conflict => Strikes::BeforeRequest,
            Mishap::Kill | Mishap::LostAnswer | Mishap::StaleRestart | Mishap::Downtime => Strikes::AfterRequest,
            Mishap::LateEvents | Mishap::CutWatch | Mishap::ExpiredWatch => Strikes::AtEvent,
            Mishap::DeletedObject | Mishap::EditedObject => Strikes::AtRest,
        }
    }

    /// The verbs to which it can happen.
    pub fn verbs(self) -> &'static [ClientVerb] {
        use ClientVerb::{Create, Delete, Get, List, Patch, Update, Watch};
        match self {
            Mishap::TooManyRequests | Mishap::InternalError => &[Get, List, Watch, Create, Update, Patch, Delete],
            Mishap::Conflict => &[Update, Patch, Delete],
            Mishap::Kill | Mishap::LostAnswer | Mishap::StaleRestart | Mishap::Downtime => {
                &[Create, Update, Patch, Delete]
            }
            Mishap::LateEvents | Mishap::CutWatch | Mishap::ExpiredWatch => &[Watch],
            Mishap::DeletedObject | Mishap::EditedObject => &[],
        }
    }
}

impl fmt::Display for ClientRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.verb {
            ClientVerb::Get => "it read ",
            ClientVerb::List => "it listed ",
            ClientVerb::Watch => "it began to watch ",
            ClientVerb::Create => "it created ",
            ClientVerb::Update => "it updated ",
            ClientVerb::Patch => "it patched ",
            ClientVerb::Delete => "it deleted ",
        })?;
        match self.resource.split_once('/') {
            Some((plural, part)) => write!(f, "the {part} of {plural}")?,
            None => f.write_str(&self.resource)?,
        }
        if let Some(name) = &self.name {
            write!(f, "/{name}")?;
        }
        if self.after > 0 {
            write!(f, " (no. {})", u64::from(self.after) + 1)?;
        }
        Ok(())
    }
}

impl fmt::Display for ClientTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(object) = &self.object {
            return match &object.field {
                Some(field) => write!(f, "another client changed {field} of {}", object.title()),
                None => write!(f, "another client deleted {}", object.title()),
            };
        }
        let Some(request) = &self.on else { return f.write_str("down") };
        let watch = format!("its watch of {} stalled at event {}", request.resource, u64::from(request.after) + 1);
        match self.meets {
            Mishap::Kill => write!(f, "killed after {request}"),
            Mishap::LostAnswer => write!(f, "no answer after {request}"),
            Mishap::TooManyRequests => write!(f, "a 429 when {request}"),
            Mishap::InternalError => write!(f, "a 500 when {request}"),
            Mishap::Conflict => write!(f, "a conflict when {request}"),
            Mishap::LateEvents => write!(f, "{watch}, and went on"),
            Mishap::CutWatch => write!(f, "{watch}, and was cut"),
            Mishap::ExpiredWatch => write!(f, "{watch}, and expired"),
            Mishap::StaleRestart => write!(f, "restarted on a stale cache after {request}"),
            Mishap::Downtime => write!(f, "killed after {request}, and down"),
            Mishap::DeletedObject | Mishap::EditedObject => f.write_str("another client changed an object"),
        }
    }
}

impl Target for Option<ClientRequest> {
    fn names(&self, _machines: &[Name]) -> Vec<Name> {
        self.iter().map(|request| Name::new(&request.resource)).collect()
    }
}
