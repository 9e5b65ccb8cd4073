//! HTTP/1.1 on one connection to a host. An answer has a length, comes in chunks, or takes over the
//! connection for raw bytes in both directions.

use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::Duration;

use clustersim_containers::build::upload::Upload;
use clustersim_containers::docker::api::{Body, Head, Input, Listener, Output, Request};
use hyper::StatusCode;
use percent_encoding::percent_decode_str;
use serde_json::json;
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use super::{Exchange, credentials};
use crate::clock::Activity;
use crate::http::{MAX_BODY, Query, race};
use crate::link::Link;
use crate::session::Simulation;

/// The largest head of a request, as in Go's server.
const MAX_HEAD: usize = 1 << 20;
/// The most input of one attached client. The journal holds all of it.
const MAX_INPUT: usize = 16 << 20;
/// The longest wait for a client that stops within its request, or accepts no byte of an answer.
const PATIENCE: Duration = Duration::from_secs(600);
/// How often the server looks whether a client that has closed its own direction is still there.
const LOOK: Duration = Duration::from_millis(100);
const PART: usize = 64 << 10;

struct Socket {
    stream: UnixStream,
    /// The bytes that were read and not used yet.
    unread: Vec<u8>,
}

/// The part of a request's body that has not been read.
struct Rest {
    /// The bytes of the body or of its current chunk.
    left: u64,
    /// Whether more chunks follow, and whether one has come before them.
    chunks: Option<bool>,
}

/// What the head of a request says besides the [`Request`].
struct Framing {
    rest: Rest,
    expects_continue: bool,
    /// The client knows no chunks.
    is_old: bool,
    closes: bool,
    credentials: [String; 2],
}

/// An error that the client gets with the status 400.
fn invalid(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// Answers the requests of a client until it leaves, or until its engine ends.
pub async fn converse<R: Simulation>(
    link: Link<R>,
    host: usize,
    stream: UnixStream,
    mut state: watch::Receiver<Listener>,
) -> io::Result<()> {
    let mut socket = Socket { stream, unread: Vec::new() };
    loop {
        let ended = async { state.changed().await.map_err(io::Error::other).map(|()| None) };
        match race(ended, socket.request(&link)).await {
            Ok(Some((request, framing))) => {
                let has_body = request.method != "HEAD";
                if !socket.answer(Exchange::open(&link, host, request), &framing, has_body).await? {
                    return Ok(());
                }
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidData => return socket.refuse(&error).await,
            other => return other.map(drop),
        }
    }
}

impl Socket {
    /// Reads some bytes. Returns false at the end. No byte is lost if the future is dropped.
    async fn fill(&mut self) -> io::Result<bool> {
        let mut part = vec![0; 16 << 10];
        // A client that never pauses must not hold up the others.
        tokio::task::coop::consume_budget().await;
        loop {
            self.stream.readable().await?;
            match self.stream.try_read(&mut part) {
                Ok(count) => {
                    self.unread.extend_from_slice(&part[..count]);
                    return Ok(count > 0);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads more of a request that has begun.
    async fn more(&mut self) -> io::Result<()> {
        if timeout(PATIENCE, self.fill()).await?? { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }

    async fn write(&self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match self.stream.try_write(bytes) {
                Ok(count) => bytes = &bytes[count..],
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    timeout(PATIENCE, self.stream.writable()).await??;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn line(&mut self) -> io::Result<String> {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                return Ok(String::from_utf8_lossy(self.unread.drain(..=end).as_slice()).trim().to_owned());
            } else if self.unread.len() > PART {
                return Err(invalid("a line of the chunked body is too long"));
            }
            self.more().await?;
        }
    }

    /// The next part of a body. `None` at its end.
    async fn part(&mut self, rest: &mut Rest) -> io::Result<Option<Vec<u8>>> {
        if let (0, Some(follows_chunk)) = (rest.left, rest.chunks) {
            if follows_chunk {
                self.line().await?;
            }
            let size = u64::from_str_radix(self.line().await?.split(';').next().unwrap_or_default().trim(), 16);
            rest.left = size.map_err(|_| invalid("invalid chunk size"))?;
            rest.chunks = (rest.left > 0).then_some(true);
            // Trailers end with an empty line.
            while rest.left == 0 && !self.line().await?.is_empty() {}
        }
        if rest.left == 0 {
            return Ok(None);
        } else if self.unread.is_empty() {
            self.more().await?;
        }
        let count = rest.left.min(self.unread.len() as u64);
        rest.left -= count;
        let later = self.unread.split_off(count as usize);
        Ok(Some(std::mem::replace(&mut self.unread, later)))
    }

    /// Reads the next request with its body. `None` if the client has left.
    async fn request<R: Simulation>(&mut self, link: &Link<R>) -> io::Result<Option<(Request, Framing)>> {
        if self.unread.is_empty() && !self.fill().await? {
            return Ok(None);
        }
        let (mut request, mut framing) = loop {
            match take_head(&mut self.unread)? {
                Some(head) => break head,
                None => self.more().await?,
            }
        };
        if framing.expects_continue {
            self.write(b"HTTP/1.1 100 Continue\r\n\r\n").await?;
        }
        if request.streams_body() {
            request.upload = Some(Arc::new(self.upload(link, &request, &mut framing.rest).await?));
        } else {
            let mut body = Vec::new();
            while let Some(part) = self.part(&mut framing.rest).await? {
                body.extend(part);
                if (body.len() as u64).saturating_add(framing.rest.left) > MAX_BODY as u64 {
                    return Err(invalid(format!("the body is too large: the limit is {MAX_BODY} bytes")));
                }
            }
            request.body = String::from_utf8_lossy(&body).into_owned();
        }
        credentials::remove(&mut request, &framing.credentials[0], &framing.credentials[1]);
        Ok(Some((request, framing)))
    }

    /// Reads an archive on a thread of its own, which holds only a few parts at a time.
    async fn upload<R: Simulation>(
        &mut self,
        link: &Link<R>,
        request: &Request,
        rest: &mut Rest,
    ) -> io::Result<Upload> {
        let ((sender, parts), (done, upload)) = (mpsc::channel(8), oneshot::channel());
        let dockerfile = (request.route() == "/build").then(|| request.dockerfile().to_owned());
        std::thread::Builder::new().spawn(move || {
            let stream = Parts { parts, current: io::Cursor::default() };
            _ = done.send(Upload::read(Box::new(stream), dockerfile.as_deref()));
        })?;
        while let Some(part) = self.part(rest).await? {
            link.0.session.borrow_mut().clock.note_answer(Some(Activity::Change));
            // The reader may have found an error. The client gets it when it has sent all.
            _ = sender.send(part).await;
        }
        drop(sender);
        upload.await.map_err(io::Error::other)
    }

    /// Sends an answer. Returns whether the connection can take another request.
    async fn answer(&mut self, mut exchange: Exchange, framing: &Framing, has_body: bool) -> io::Result<bool> {
        let (mut body, mut is_reading, mut input, mut unsent) = (None, true, 0, Vec::new());
        loop {
            // The parts of an instant leave together.
            if exchange.receiver.is_empty() || unsent.len() > PART {
                self.write(&std::mem::take(&mut unsent)).await?;
            }
            let listen = async { self.listen(is_reading).await.map(Err) };
            match race(async { Ok(Ok(exchange.next().await)) }, listen).await? {
                Ok(Output::Head(head)) => {
                    body = Some(if framing.is_old && head.body == Body::Chunked { Body::Sized(0) } else { head.body });
                    unsent.extend(encode(&head, framing).into_bytes());
                    if head.body != Body::Raw {
                        continue;
                    }
                }
                Ok(Output::Bytes(bytes)) => {
                    let is_chunk = has_body && body == Some(Body::Chunked);
                    if is_chunk {
                        unsent.extend(format!("{:x}\r\n", bytes.len()).bytes());
                    }
                    unsent.extend_from_slice(if has_body { &bytes } else { &[] });
                    unsent.extend_from_slice(if is_chunk { b"\r\n" } else { &[] });
                    continue;
                }
                Ok(last @ (Output::End | Output::Cut)) => {
                    let is_whole = last == Output::End;
                    let is_chunked = is_whole && has_body && body == Some(Body::Chunked);
                    unsent.extend_from_slice(if is_chunked { b"0\r\n\r\n" } else { &[] });
                    self.write(&unsent).await?;
                    if is_whole && body == Some(Body::Raw) {
                        self.close().await;
                    }
                    return Ok(is_whole && body != Some(Body::Raw) && !framing.closes);
                }
                Err(goes_on) if is_reading => is_reading = goes_on,
                Err(_) => continue,
            }
            // The client has sent something, or the connection has just become raw.
            if body == Some(Body::Raw) {
                input += self.unread.len();
                if !self.unread.is_empty() {
                    exchange.send(Input::Bytes(std::mem::take(&mut self.unread)));
                }
                if !is_reading {
                    exchange.send(Input::EndOfInput);
                }
            }
            if input > MAX_INPUT {
                return Ok(false);
            }
        }
    }

    /// Waits for a sign of the client during an answer. Returns whether it may send more, and fails
    /// if it is gone.
    async fn listen(&mut self, is_reading: bool) -> io::Result<bool> {
        if is_reading && self.unread.len() < MAX_HEAD {
            if self.fill().await? {
                return Ok(true);
            }
        } else {
            sleep(LOOK).await;
            if is_reading {
                return self.check().map(|()| true);
            }
        }
        self.check().map(|()| false)
    }

    /// Fails if the client has closed both directions.
    fn check(&self) -> io::Result<()> {
        match self.stream.try_write(&[]) {
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Ends the server's direction, and reads for a moment: closing with unread bytes would reset
    /// the connection, and the client could lose the end of the answer.
    async fn close(&mut self) {
        _ = nix::sys::socket::shutdown(self.stream.as_raw_fd(), nix::sys::socket::Shutdown::Write);
        let drain = async {
            while self.fill().await.unwrap_or(false) {
                self.unread.clear();
            }
        };
        _ = timeout(Duration::from_secs(2), drain).await;
    }

    async fn refuse(&mut self, error: &io::Error) -> io::Result<()> {
        let body = format!("{}\n", json!({ "message": error.to_string() }));
        let head = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close";
        self.write(format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes()).await?;
        self.close().await;
        Ok(())
    }
}

/// Removes the head of a request from the bytes, if it is complete.
fn take_head(bytes: &mut Vec<u8>) -> io::Result<Option<(Request, Framing)>> {
    let mut fields = [httparse::EMPTY_HEADER; 100];
    let mut head = httparse::Request::new(&mut fields);
    let length = match head.parse(bytes).map_err(|error| invalid(format!("malformed HTTP request: {error}")))? {
        httparse::Status::Complete(length) => length,
        httparse::Status::Partial if bytes.len() <= MAX_HEAD => return Ok(None),
        httparse::Status::Partial => return Err(invalid(format!("the headers may have {MAX_HEAD} bytes"))),
    };
    let header = |name: &str| {
        let found = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case(name));
        found.map(|header| String::from_utf8_lossy(header.value).trim().to_owned()).unwrap_or_default()
    };
    let target = head.path.unwrap_or_default();
    // A client may send a whole URL.
    let target = target.strip_prefix("http://").and_then(|rest| Some(&rest[rest.find('/')?..])).unwrap_or(target);
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let request = Request {
        method: head.method.unwrap_or_default().to_owned(),
        path: percent_decode_str(path).decode_utf8_lossy().into_owned(),
        query: Query::parse(query).0,
        upgrade: !header("upgrade").is_empty(),
        content_type: header("content-type"),
        ..Request::default()
    };
    let rest = match (header("transfer-encoding").to_lowercase().as_str(), header("content-length").as_str()) {
        ("chunked", _) => Rest { left: 0, chunks: Some(false) },
        ("", "") => Rest { left: 0, chunks: None },
        ("", length) => Rest { left: length.parse().map_err(|_| invalid("invalid Content-Length"))?, chunks: None },
        (_, _) => return Err(invalid("unsupported Transfer-Encoding")),
    };
    let is_old = head.version == Some(0);
    let framing = Framing {
        rest,
        expects_continue: header("expect").eq_ignore_ascii_case("100-continue"),
        is_old,
        closes: is_old || header("connection").eq_ignore_ascii_case("close"),
        credentials: [header("x-registry-auth"), header("x-registry-config")],
    };
    bytes.drain(..length);
    Ok(Some((request, framing)))
}

fn encode(Head { status, headers, body }: &Head, framing: &Framing) -> String {
    let reason = StatusCode::from_u16(*status).ok().and_then(|code| code.canonical_reason()).unwrap_or_default();
    let mut text = format!("HTTP/1.1 {status} {}\r\n", if *status == 101 { "UPGRADED" } else { reason });
    for (name, value) in headers {
        text += &format!("{name}: {}\r\n", value.replace(char::is_control, " "));
    }
    let has = |name: &str| headers.iter().any(|(known, _)| known.eq_ignore_ascii_case(name));
    match body {
        Body::Sized(length) if !matches!(status, 204 | 304) => text += &format!("Content-Length: {length}\r\n"),
        Body::Chunked if !framing.is_old => text += "Transfer-Encoding: chunked\r\n",
        Body::Raw if *status == 101 && !has("upgrade") => text += "Connection: Upgrade\r\nUpgrade: tcp\r\n",
        Body::Sized(_) | Body::Chunked | Body::Raw => {}
    }
    text + if framing.closes && *status != 101 { "Connection: close\r\n\r\n" } else { "\r\n" }
}

/// The parts of a body as a stream that blocks.
struct Parts {
    parts: mpsc::Receiver<Vec<u8>>,
    current: io::Cursor<Vec<u8>>,
}

impl Read for Parts {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.current.position() == self.current.get_ref().len() as u64 {
            self.current = io::Cursor::new(self.parts.blocking_recv().unwrap_or_default());
        }
        self.current.read(buffer)
    }
}
