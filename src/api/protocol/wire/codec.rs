//! The codec for everything that crosses a process boundary: postcard behind a version byte.
//!
//! Objects are encoded as JSON text, because their `rest` field needs a self-describing format. Ids
//! that are local to a process never cross a boundary.
//!
//! Addresses are numbers of the plan, and equal in every process. The protocol is our own, so a
//! real etcd or kubelet cannot join.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Message;

/// The first byte of every frame.
pub const VERSION: u8 = 1;

/// Why a frame could not be decoded.
#[derive(Debug, PartialEq, Eq)]
pub enum CodecError {
    Version(Option<u8>),
    Malformed,
}

impl std::fmt::Display for CodecError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            CodecError::Version(found) => write!(f, "the frame has version {found:?}, expected {VERSION}"),
            CodecError::Malformed => write!(f, "the frame is cut off or malformed"),
        }
    }
}

impl std::error::Error for CodecError {}

/// Encodes a message as a frame.
pub fn encode(message: &Message) -> Vec<u8> {
    let mut frame = vec![VERSION];
    postcard::to_extend(message, &mut frame).expect("encoding a message cannot fail");
    frame
}

/// Decodes a frame. Returns an error if its version is not [`VERSION`] or its body is malformed.
pub fn decode(frame: &[u8]) -> Result<Message, CodecError> {
    match frame.split_first() {
        Some((&VERSION, body)) => postcard::from_bytes(body).map_err(|_| CodecError::Malformed),
        other => Err(CodecError::Version(other.map(|(version, _)| *version))),
    }
}

/// A serde adapter that encodes a value as JSON text, for types that postcard cannot decode because
/// it is not self-describing.
pub mod as_json {
    use super::*;

    pub fn serialize<T: Serialize, S: serde::Serializer>(value: &T, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::to_string(value).map_err(serde::ser::Error::custom)?.serialize(serializer)
    }

    pub fn deserialize<'de, T: DeserializeOwned, D: serde::Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
        serde_json::from_str(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// A serde adapter that encodes a shared object as JSON text.
pub mod object {
    use std::sync::Arc;

    use clustersim_objects::{Kind, Object};

    use super::*;

    pub fn serialize<S: serde::Serializer>(object: &Arc<Object>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&to_text(object))
    }

    pub fn deserialize<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Arc<Object>, D::Error> {
        from_text(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }

    // These two are not generic, so that unoptimised crates call optimised code.

    fn to_text(object: &Object) -> String {
        serde_json::to_string(&(object.kind(), object.to_json())).expect("JSON can be written as text")
    }

    fn from_text(text: &str) -> Result<Arc<Object>, String> {
        let (kind, value): (Kind, serde_json::Value) = serde_json::from_str(text).map_err(|error| error.to_string())?;
        Object::from_json_as(kind, value).map(Arc::new)
    }
}

/// A serde adapter that encodes a stored object as (revision, cause, object).
pub mod stored {
    use std::sync::Arc;

    use clustersim_base::{Cause, Revision};
    use clustersim_objects::{Object, Stored};

    use super::*;

    #[derive(Serialize)]
    struct Out<'a>(Revision, Cause, #[serde(with = "super::object")] &'a Arc<Object>);
    #[derive(Deserialize)]
    pub(super) struct In(Revision, Cause, #[serde(with = "super::object")] Arc<Object>);

    impl From<In> for Stored {
        fn from(In(revision, cause, object): In) -> Stored {
            Stored::new(revision, cause, object)
        }
    }

    pub fn serialize<S: serde::Serializer>(stored: &Stored, serializer: S) -> Result<S::Ok, S::Error> {
        Out(stored.revision, stored.cause, &stored.object).serialize(serializer)
    }

    pub fn deserialize<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Stored, D::Error> {
        In::deserialize(deserializer).map(Stored::from)
    }
}

/// A serde adapter for a list of stored objects.
pub mod stored_list {
    use clustersim_objects::Stored;

    use super::*;

    #[derive(Serialize)]
    struct Out<'a>(#[serde(with = "super::stored")] &'a Stored);

    pub fn serialize<S: serde::Serializer>(items: &[Stored], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(items.iter().map(Out))
    }

    pub fn deserialize<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<Stored>, D::Error> {
        Ok(Vec::<super::stored::In>::deserialize(deserializer)?.into_iter().map(Stored::from).collect())
    }
}
