//! Decides whether a request may reach the API, and reads its body.

use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::header::{HOST, ORIGIN};
use hyper::http::request::Parts;
use percent_encoding::percent_decode_str;

use super::credentials::Credentials;
use super::failure::Failure;
use super::listener::MAX_BODY;
use super::request::{Bearer, Query, Request, header};

/// Refuses requests that a foreign web page may have sent: with its own name for the loopback
/// address (DNS rebinding), or from another origin.
pub fn check_sender(head: &Parts, port: u16) -> Result<(), Failure> {
    let forbidden = |message: &str| Err(Failure::new(403, "Forbidden", message));
    // A tunnel or `kubectl proxy` may change the port of the Host.
    let is_local = |authority: &str| is_local(authority.rsplit_once(':').map_or(authority, |(host, _)| host));
    let has_one_host = head.headers.get_all(HOST).iter().count() == 1;
    if !has_one_host || !is_local(header(&head.headers, "host")) || !head.uri.host().is_none_or(is_local) {
        return forbidden("the Host of a request must be 127.0.0.1 or localhost");
    }
    for origin in head.headers.get_all(ORIGIN) {
        let authority = origin.to_str().ok().and_then(|origin| origin.split_once("://")).unwrap_or_default().1;
        if !is_local(authority) || !authority.ends_with(&format!(":{port}")) {
            return forbidden("requests from another Origin are refused");
        }
    }
    Ok(())
}

pub fn check_token(head: &Parts, credentials: &Credentials) -> Result<Bearer, Failure> {
    let given = header(&head.headers, "authorization").split_once(' ');
    let given = given.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    given.and_then(|(_, token)| credentials.bearer(token)).ok_or_else(Failure::unauthorized)
}

/// Whether this is one of the names in the server's certificate.
pub fn is_local(host: &str) -> bool {
    host == "127.0.0.1" || host.eq_ignore_ascii_case("localhost")
}

pub async fn read(head: Parts, bearer: Bearer, body: Incoming, patience: Duration) -> Result<Request, Failure> {
    let path = percent_decode_str(head.uri.path()).decode_utf8();
    let path = path.map_err(|_| Failure::bad_request("the path is not valid UTF-8"))?.into_owned();
    let query = Query::parse(head.uri.query().unwrap_or_default());
    let body = if body.is_end_stream() {
        Vec::new()
    } else {
        let late = |_| Failure::new(408, "Timeout", "the body of the request did not arrive in time");
        tokio::time::timeout(patience, bytes(body)).await.map_err(late)??
    };
    Ok(Request { method: head.method, path, query, headers: head.headers, body, bearer })
}

async fn bytes(mut body: Incoming) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    // The hint is the rest of the announced length, or 0 for a body in chunks.
    while (bytes.len() as u64).saturating_add(body.size_hint().lower()) <= MAX_BODY as u64 {
        let Some(frame) = body.frame().await else { return Ok(bytes) };
        let frame = frame.map_err(|error| Failure::bad_request(format!("cannot read the body: {error}")))?;
        bytes.extend_from_slice(frame.data_ref().map_or(&[], |data| data));
    }
    Err(Failure::new(413, "RequestEntityTooLarge", format!("Request entity too large: limit is {MAX_BODY}")))
}
