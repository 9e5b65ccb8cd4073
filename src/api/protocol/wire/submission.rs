//! Writes of REST clients: JSON documents with the options of the request.

use clustersim_base::Name;
use clustersim_objects::validation::Violation;
use clustersim_objects::{Key, Stored};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::api::{Part, Patch};
use super::user::UserInfo;

/// A write that the API server has yet to decode, check and complete.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Submission {
    /// The object in the path. For [`Change::Create`], the name is empty.
    pub key: Key,
    /// The group and version in the path, such as `autoscaling/v1`.
    pub api_version: Name,
    /// With [`Part::Scale`], the documents are those of a `Scale`.
    pub part: Part,
    pub change: Change,
    /// `fieldManager`, or the product in the client's `User-Agent`.
    pub manager: Name,
    pub is_dry_run: bool,
    pub validation: FieldValidation,
    /// The sender, who is authorized to make the request.
    pub user: UserInfo,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Change {
    Create(#[serde(with = "super::codec::as_json")] Value),
    Replace(#[serde(with = "super::codec::as_json")] Value),
    Patch(Patch),
    /// Server-side apply.
    Apply {
        #[serde(with = "super::codec::as_json")]
        config: Value,
        force: bool,
    },
    /// With `DeleteOptions`, which include the options in the query.
    Delete(#[serde(with = "super::codec::as_json")] Value),
    /// With a `Binding`.
    Bind(#[serde(with = "super::codec::as_json")] Value),
    /// With an `Eviction`.
    Evict(#[serde(with = "super::codec::as_json")] Value),
}

/// What happens to unknown fields (`fieldValidation`). They are never stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum FieldValidation {
    Ignore,
    #[default]
    Warn,
    Strict,
}

/// The answer to a [`Submission`] that has succeeded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Submitted {
    /// The object after the write, or its last version. After a dry run, the revision is that of
    /// the stored version, or 0 if there is none.
    #[serde(with = "super::codec::stored")]
    pub stored: Stored,
    pub effect: Effect,
    /// The texts of `Warning` headers.
    pub warnings: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Effect {
    Created,
    /// The object existed before and still exists. It may be unchanged.
    Kept,
    Removed,
}

/// The `details` of a `Status`. Empty texts are left out.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Details {
    pub name: String,
    pub group: String,
    /// The plural, or the kind for an invalid object.
    pub kind: String,
    pub causes: Vec<Violation>,
    pub denial: Option<Denial>,
}

/// The parts of a `Status` that the webhook or policy which has denied a request chooses freely.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Denial {
    pub code: u16,
    pub reason: String,
    /// Whether the webhook's status has `details`.
    pub has_details: bool,
    /// The warnings of all webhooks of the request.
    pub warnings: Vec<String>,
}
