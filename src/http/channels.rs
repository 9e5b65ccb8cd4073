//! The streams of `exec` and `attach` on an upgraded connection (k/k `apimachinery/pkg/util/
//! remotecommand`): over a WebSocket (RFC 6455), as kubectl opens it, or over SPDY/3, as older
//! clients and many Go programs do.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use hyper::header::HeaderValue;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::{Value, json};
use tokio::io::AsyncWrite;

use super::socket::{Stream, drain};
use super::spdy::{self, Frame};
use super::{Content, Failure, MAX_BODY, Request, Response};

/// Takes over a connection after the answer with the status 101.
pub struct Upgrade(pub Box<dyn FnOnce(Box<dyn Stream>) -> Conversation>);
pub type Conversation = Pin<Box<dyn Future<Output = ()>>>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Channel {
    Input,
    Output,
    Errors,
    Status,
    Size,
}

/// The versions whose last message is a `Status`, the newest first. SPDY has only the second.
const VERSIONS: [&str; 2] = ["v5.channel.k8s.io", "v4.channel.k8s.io"];
pub struct Channels {
    stream: Box<dyn Stream>,
    received: Vec<u8>,
    unsent: VecDeque<u8>,
    /// The input that has not been taken, and whether the client has closed it.
    pub input: VecDeque<u8>,
    pub has_input_ended: bool,
    /// With SPDY: the channels in the order in which clients open them, and their streams so far.
    spdy: Option<(Vec<Channel>, Vec<u32>)>,
    /// With a WebSocket: the channel of the message that a continuation frame belongs to.
    current: u8,
}

/// Accepts the upgrade of a request. `wanted` are the channels that its query asks for.
pub fn upgrade(
    request: &Request,
    wanted: Vec<Channel>,
    converse: impl FnOnce(Channels) -> Conversation + 'static,
) -> Result<Response, Failure> {
    let (protocol, is_spdy) = match request.header("upgrade").to_lowercase().as_str() {
        "websocket" => ("websocket", false),
        "spdy/3.1" => ("SPDY/3.1", true),
        _ => return Err(Failure::bad_request("Upgrade request required")),
    };
    let header = if is_spdy { "x-stream-protocol-version" } else { "sec-websocket-protocol" };
    let offered = request.headers.get_all(header).iter().filter_map(|it| it.to_str().ok()).flat_map(|it| it.split(','));
    let (offered, known): (Vec<&str>, _) = (offered.map(str::trim).collect(), &VERSIONS[usize::from(is_spdy)..]);
    let version = known.iter().find(|version| offered.contains(version));
    let version = version.ok_or_else(|| Failure::bad_request(format!("the server supports {}", known.join(", "))))?;
    let spdy = is_spdy.then(|| ([Channel::Status].into_iter().chain(wanted).collect(), Vec::new()));
    let begin = move |stream| {
        let (received, unsent, input) = Default::default();
        converse(Channels { stream, received, unsent, input, has_input_ended: false, spdy, current: u8::MAX })
    };
    let mut response = Response::new(Content::Upgrade(Upgrade(Box::new(begin))));
    *response.status_mut() = hyper::StatusCode::SWITCHING_PROTOCOLS;
    let key = format!("{}258EAFA5-E914-47DA-95CA-C5AB0DC85B11", request.header("sec-websocket-key"));
    let accept = BASE64_STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, key.as_bytes()));
    let headers = [("connection", "Upgrade"), ("upgrade", protocol), (header, *version)].into_iter();
    for (name, value) in headers.chain((!is_spdy).then_some(("sec-websocket-accept", accept.as_str()))) {
        response
            .headers_mut()
            .extend(HeaderValue::from_str(value).ok().map(|it| (hyper::header::HeaderName::from_static(name), it)));
    }
    Ok(response)
}

fn number(bytes: &[u8]) -> usize {
    bytes.iter().fold(0, |sum: usize, byte| sum.saturating_mul(256).saturating_add(usize::from(*byte)))
}

impl Channels {
    /// Waits until the client has opened its channels.
    pub async fn open(&mut self) -> io::Result<()> {
        while self.spdy.as_ref().is_some_and(|(wanted, opened)| opened.len() < wanted.len()) {
            self.receive().await?;
        }
        self.flush().await
    }

    /// Waits for further frames. Nothing is lost if the future is dropped.
    pub async fn receive(&mut self) -> io::Result<()> {
        self.flush().await?;
        super::socket::receive(&mut self.stream, &mut self.received).await?;
        if self.input.len() > MAX_BODY {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        while let Some(length) = if self.spdy.is_some() { self.read_spdy() } else { self.read_websocket() } {
            self.received.drain(..length?);
        }
        self.flush().await
    }

    /// Handles the first frame, and returns its length. `None` if it is not complete.
    fn read_websocket(&mut self) -> Option<io::Result<usize>> {
        let &[first, second, ..] = &self.received[..] else { return None };
        let (mask, length) = match second & 127 {
            126 => (4, number(self.received.get(2..4)?)),
            127 => (10, number(self.received.get(2..10)?)),
            short => (2, usize::from(short)),
        };
        let (key, rest) = self.received.get(mask..)?.split_at_checked(4)?;
        let payload: Vec<u8> =
            rest.get(..length)?.iter().zip(key.iter().cycle()).map(|(byte, key)| byte ^ key).collect();
        match (first & 15, &payload[..]) {
            (8, _) => return Some(Err(io::ErrorKind::ConnectionAborted.into())),
            (9, ping) => self.websocket_frame(10, &[ping]),
            (1 | 2, [u8::MAX, 0]) => self.has_input_ended = true,
            (1 | 2, [channel, data @ ..]) => {
                self.current = *channel;
                self.input.extend(data.iter().filter(|_| *channel == Channel::Input as u8));
            }
            (0, data) if self.current == Channel::Input as u8 => self.input.extend(data),
            _ => {}
        }
        Some(Ok(mask + 4 + length))
    }

    /// The same for SPDY. The order of the streams is fixed, so their headers are not read.
    fn read_spdy(&mut self) -> Option<io::Result<usize>> {
        let (frame, length) = spdy::read(&self.received)?;
        match frame {
            Frame::Open { stream, .. } => {
                let (wanted, opened) = self.spdy.as_mut()?;
                self.unsent.extend(spdy::accept(stream, opened.is_empty()));
                opened.extend((opened.len() < wanted.len()).then_some(stream));
            }
            Frame::Ping => self.unsent.extend(&self.received[..length]),
            Frame::Data { stream, bytes, is_last } if self.spdy_stream(Channel::Input) == Some(stream) => {
                self.input.extend(bytes);
                self.has_input_ended |= is_last;
            }
            Frame::Data { .. } | Frame::Reset(_) | Frame::Other => {}
        }
        Some(Ok(length))
    }

    fn spdy_stream(&self, channel: Channel) -> Option<u32> {
        let (wanted, opened) = self.spdy.as_ref()?;
        opened.get(wanted.iter().position(|it| *it == channel)?).copied()
    }

    fn websocket_frame(&mut self, code: u8, parts: &[&[u8]]) {
        let data = parts.concat();
        match u8::try_from(data.len()) {
            Ok(short @ ..126) => self.unsent.extend([128 | code, short]),
            Ok(_) | Err(_) => {
                self.unsent.extend([128 | code, 126].into_iter().chain((data.len() as u16).to_be_bytes()))
            }
        }
        self.unsent.extend(data);
    }

    /// Queues text for the client.
    pub fn send(&mut self, channel: Channel, text: &str) {
        self.send_bytes(channel, text.as_bytes());
    }

    pub fn send_bytes(&mut self, channel: Channel, bytes: &[u8]) {
        for chunk in bytes.chunks(16 << 10) {
            match (self.spdy.is_some(), self.spdy_stream(channel)) {
                (false, _) => self.websocket_frame(2, &[&[channel as u8], chunk]),
                (true, Some(stream)) => self.unsent.extend(spdy::data(stream, chunk, false)),
                (true, None) => {}
            }
        }
    }

    pub async fn flush(&mut self) -> io::Result<()> {
        while !self.unsent.is_empty() {
            let written = poll_fn(|it| Pin::new(&mut self.stream).poll_write(it, self.unsent.as_slices().0)).await?;
            self.unsent.drain(..Some(written).filter(|it| *it > 0).ok_or(io::ErrorKind::WriteZero)?);
        }
        poll_fn(|context| Pin::new(&mut self.stream).poll_flush(context)).await
    }

    /// Reports the exit code, and closes the connection.
    pub async fn close(self, code: i32) -> io::Result<()> {
        let failure = json!({
            "metadata": {}, "status": "Failure", "reason": "NonZeroExitCode",
            "message": format!("command terminated with non-zero exit code: exit code {code}"),
            "details": { "causes": [{ "reason": "ExitCode", "message": code.to_string() }] },
        });
        let status = if code == 0 { json!({ "metadata": {}, "status": "Success" }) } else { failure };
        self.end(&status).await
    }

    /// Reports an error in place of an exit code, and closes the connection.
    pub async fn fail(self, message: &str) -> io::Result<()> {
        self.end(&json!({ "metadata": {}, "status": "Failure", "message": message })).await
    }

    async fn end(mut self, status: &Value) -> io::Result<()> {
        self.send(Channel::Status, &status.to_string());
        match self.spdy.clone() {
            Some((_, opened)) => opened.iter().for_each(|stream| self.unsent.extend(spdy::data(*stream, &[], true))),
            None => self.websocket_frame(8, &[&1000u16.to_be_bytes()]),
        }
        self.flush().await?;
        // A client of SPDY would drop the data that it has not passed on yet.
        if self.spdy.is_none() {
            poll_fn(|context| Pin::new(&mut self.stream).poll_shutdown(context)).await?;
        }
        Ok(tokio::time::timeout(std::time::Duration::from_secs(10), drain(&mut self.stream)).await?)
    }
}
