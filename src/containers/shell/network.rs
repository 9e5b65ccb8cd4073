//! What a tool or a client from outside asks the network. Docker hosts and clusters answer.

use clustersim_base::Duration;
use clustersim_objects::images::Rejection;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    pub host: String,
    /// `None`: it only looks the name up.
    pub port: Option<u16>,
    /// `None`: it only connects.
    pub request: Option<Request>,
}

/// A request of HTTP.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    pub host: String,
    pub path: String,
    pub is_tls: bool,
    /// The client accepts the certificate of the cluster's own authority.
    pub trusts_cluster: bool,
    pub has_token: bool,
}

#[derive(Clone, Debug)]
pub struct Answer {
    pub lookup: Lookup,
    /// `None` if the look-up has failed, or was all that the question asked for.
    pub reply: Option<Reply>,
    /// Why the real answer may be another one.
    pub doubt: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Lookup {
    pub server: String,
    pub takes: Duration,
    /// The complete name, and its addresses.
    pub result: Result<(String, Vec<String>), NoAddress>,
}

#[derive(Clone, Debug)]
pub struct NoAddress {
    /// Whether a server has answered.
    pub is_answer: bool,
    pub why: String,
}

/// What a server does with a connection. A failure carries its reason.
#[derive(Clone, Debug)]
pub enum Reply {
    Response(Response),
    Refused(String),
    Dropped(String),
}

#[derive(Clone, Debug, Default)]
pub struct Response {
    pub status: u16,
    pub takes: Duration,
    /// The name of the server, or the reason for an error status.
    pub words: String,
    /// The path and the content of a static file. Without one, the body has the words.
    pub file: Option<(String, String)>,
}

/// The address of every host outside the simulation. It is reserved for tests (RFC 2544).
pub const OUTSIDE: &str = "198.19.0.1";

impl Question {
    pub fn is_local(&self) -> bool {
        matches!(self.host.as_str(), "localhost" | "127.0.0.1" | "0.0.0.0")
    }
}

impl Reply {
    /// `who` names the container or the pod.
    pub fn rejected(who: &str, rejection: &Rejection) -> Reply {
        let words = format!("{who} {rejection}");
        match rejection.status() {
            Some(status) => Reply::status(status, words),
            None => Reply::Refused(words),
        }
    }

    pub fn status(status: u16, words: String) -> Reply {
        Reply::Response(Response { status, words, ..Response::default() })
    }
}

impl Response {
    pub fn body(&self) -> String {
        self.file.as_ref().map_or_else(|| format!("[simulated] {}\n", self.words), |(_, text)| text.clone())
    }
}

impl Answer {
    /// Why the question has reached no server.
    pub fn failure(&self) -> Option<&str> {
        match (&self.lookup.result, &self.reply) {
            (Err(NoAddress { why, .. }), _) | (Ok(_), Some(Reply::Refused(why) | Reply::Dropped(why))) => Some(why),
            (Ok(_), Some(Reply::Response(_)) | None) => None,
        }
    }

    /// The answer of a host about which nothing is known.
    pub fn assumed(question: &Question) -> Answer {
        let host = &question.host;
        Answer {
            lookup: Lookup {
                server: OUTSIDE.to_owned(),
                takes: Duration::ZERO,
                result: Ok((host.clone(), vec![OUTSIDE.to_owned()])),
            },
            reply: Some(Reply::status(200, format!("{host} answers"))),
            doubt: Some(format!("{host} is not simulated, and is assumed to answer")),
        }
    }
}

/// Stands in a [`Question`] for a `ping`. A host that refuses this port is reachable.
pub const ECHO: u16 = 0;
