//! What passes between a server and a host: requests and bytes come in, and parts of answers go
//! out. The server owns the sockets and HTTP's syntax.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::build::upload::Upload;

/// One request and its answer. The server gives each request a new number, even if a client sends
/// several over one socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Connection(pub u64);

/// An HTTP request, with the headers that matter. It holds no credentials.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Request {
    /// In upper case.
    pub method: String,
    /// Percent-decoded, and with its version if it has one: `/v1.45/containers/json`.
    pub path: String,
    /// Percent-decoded, in the client's order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub query: Vec<(String, String)>,
    /// The request has the header `Upgrade`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub upgrade: bool,
    /// The header `Content-Type`, or empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub content_type: String,
    /// The whole body, unless [`Request::streams_body`] holds.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub body: String,
    /// The body, if [`Request::streams_body`] holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<Arc<Upload>>,
    /// The registries for which the client has sent credentials. An empty name stands for the
    /// registry of the request's image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logins: Vec<String>,
}

impl Request {
    /// The path without its version.
    pub fn route(&self) -> &str {
        self.version().map_or(&self.path, |version| &self.path["/v".len() + version.len()..])
    }

    /// The version in the path, such as `1.45`.
    pub fn version(&self) -> Option<&str> {
        let (version, _) = self.path.strip_prefix("/v")?.split_once('/')?;
        let is_version = version.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        (is_version && !version.is_empty()).then_some(version)
    }

    /// Whether the body is an archive. The server reads it as a stream into [`Request::upload`].
    pub fn streams_body(&self) -> bool {
        match (self.method.as_str(), self.route()) {
            ("POST", "/build" | "/images/load") => true,
            ("POST", "/images/create") => self.value("fromSrc") == "-",
            ("PUT", route) => route.ends_with("/archive"),
            _ => false,
        }
    }
}

/// What a client does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Input {
    Open(Request),
    /// Input after a head with [`Body::Raw`].
    Bytes(Vec<u8>),
    /// The client has closed its own direction and still reads.
    EndOfInput,
    /// The client has gone before the end of the answer.
    HangUp,
}

/// What the engine does. An answer is a head, any number of bytes, and then `End` or `Cut`. A cut
/// may also come instead of the head.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// The server sends it at once: clients of `wait` and `events` rely on that.
    Head(Head),
    Bytes(Vec<u8>),
    End,
    /// The server closes the socket without completing the answer.
    Cut,
}

/// The status and the headers of an answer. The server adds `Content-Length` or
/// `Transfer-Encoding`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Body,
}

/// How the bytes after a head are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Body {
    /// This many bytes follow at once. The server drops them if the method is HEAD.
    Sized(usize),
    Chunked,
    /// The socket carries raw bytes in both directions, and the answer ends when it closes. The
    /// status is 101 after an upgrade, and otherwise 200 without a length and without chunks.
    Raw,
}

/// What a new client finds at the socket's path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    Accepting,
    /// The engine was killed. Its file stays, and connections are refused.
    Refusing,
    /// The engine ended in order, and removed its file.
    Gone,
}
