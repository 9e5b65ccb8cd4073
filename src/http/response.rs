//! Responses, whole or as a stream.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use hyper::StatusCode;
use hyper::body::{Body, Bytes, Frame, SizeHint};
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue, WARNING};
use serde_json::Value;

/// The limits of warnings, in characters. Upstream has the same two (`endpoints/filters`).
const MAX_WARNING: usize = 256;
const MAX_WARNINGS: usize = 4096;
/// Python's `http.client` refuses a response with more than 100 headers.
const MAX_HEADERS: usize = 90;

pub type Response = hyper::Response<Content>;

/// The body of a response.
pub enum Content {
    Whole(Bytes),
    Stream(Chunks),
    /// The connection changes its protocol.
    Upgrade(super::channels::Upgrade),
    Ended,
}

/// The rest of a stream: a future of the next chunk and of what follows it. The connection polls
/// it only while its buffer has room, and drops it when the client is gone.
pub struct Chunks(Pin<Box<dyn Future<Output = Next>>>);

type Next = Option<(String, Chunks)>;

impl Chunks {
    pub fn new(next: impl Future<Output = Option<(String, Chunks)>> + 'static) -> Chunks {
        Chunks(Box::pin(next))
    }
}

impl Body for Content {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let (chunk, rest) = match &mut *self {
            Content::Whole(text) => (Some(std::mem::take(text)), Content::Ended),
            Content::Stream(chunks) => match ready!(chunks.0.as_mut().poll(context)) {
                Some((chunk, rest)) => (Some(chunk.into()), Content::Stream(rest)),
                None => (None, Content::Ended),
            },
            Content::Ended | Content::Upgrade(_) => (None, Content::Ended),
        };
        *self = rest;
        Poll::Ready(chunk.map(|chunk| Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, Content::Ended)
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Content::Whole(text) => SizeHint::with_exact(text.len() as u64),
            Content::Stream(_) => SizeHint::new(),
            Content::Ended | Content::Upgrade(_) => SizeHint::with_exact(0),
        }
    }
}

pub fn respond(code: u16, content_type: &'static str, content: Content) -> Response {
    let mut response = Response::new(content);
    *response.status_mut() = StatusCode::from_u16(code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-cache, private"));
    response
}

pub fn json(code: u16, value: &Value) -> Response {
    respond(code, "application/json", Content::Whole(format!("{value}\n").into()))
}

pub fn text(code: u16, text: impl Into<String>) -> Response {
    respond(code, "text/plain; charset=utf-8", Content::Whole(Bytes::from(text.into())))
}

/// Adds `Warning` headers. The texts may quote the user, so they are escaped and limited.
pub fn warn(response: &mut Response, warnings: &[String]) {
    let is_long = warnings.iter().map(String::len).sum::<usize>() > MAX_WARNINGS;
    let mut room = MAX_WARNINGS;
    for (index, warning) in warnings.iter().enumerate().take(MAX_HEADERS) {
        if room == 0 || warnings[..index].contains(warning) {
            continue;
        }
        let mut header = "299 - \"".to_owned();
        for letter in warning.chars().take(if is_long { MAX_WARNING } else { MAX_WARNINGS }) {
            room = room.saturating_sub(1);
            if matches!(letter, '"' | '\\') {
                header.push('\\');
            }
            header.push(if letter.is_control() { ' ' } else { letter });
        }
        header.push('"');
        if let Ok(header) = HeaderValue::from_bytes(header.as_bytes()) {
            response.headers_mut().append(WARNING, header);
        }
    }
}
