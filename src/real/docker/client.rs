//! A blocking client for the Docker Engine API on a Unix socket.
//!
//! Each request has its own connection and uses HTTP/1.0. The server then sends no chunks (RFC
//! 9112, section 6.1), and a body ends when the connection does. Streams are bodies with one JSON
//! value per line.

use std::fmt;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration as Span;

use nix::sys::socket::{self, AddressFamily, SockFlag, SockType, UnixAddr};
use serde_json::Value;

use crate::clock::monotonic;

/// The newest API version that this client asks for.
const NEWEST: (u32, u32) = (1, 53);
/// Timeout of a request (our choice). On a machine with ten times too much load, starting a
/// container takes some seconds. For a stream, it applies until the stream begins.
const TIMEOUT: Span = Span::from_secs(60);

#[derive(Debug)]
pub enum Error {
    /// Docker has answered with this HTTP status and message.
    Status(u16, String),
    /// Docker has reported a failure within a stream.
    Stream(String),
    TimedOut,
    Io(io::Error),
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Status(status, message) => {
                write!(out, "Docker responded with status code {status}: {message}")
            }
            Error::Stream(message) => write!(out, "Docker stream error: {message}"),
            Error::TimedOut => write!(out, "Timeout error"),
            Error::Io(error) => error.fmt(out),
        }
    }
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Error {
        // A socket reports the end of its timeout as WouldBlock.
        let timed_out = matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut);
        if timed_out { Error::TimedOut } else { Error::Io(error) }
    }
}

pub enum Body<'a> {
    Empty,
    Json(Value),
    Tar(&'a [u8]),
    /// No body, but a request to use the connection for a container's input afterwards.
    Upgrade,
}

/// The parameters of a request, before they are escaped.
type Query<'a> = &'a [(&'a str, &'a str)];
/// The open connections of a client and its clones, or `None` after [`DockerClient::close`].
type Connections = Option<Vec<Weak<UnixStream>>>;

#[derive(Clone)]
pub struct DockerClient {
    socket: PathBuf,
    /// The start of each path, such as `/v1.41`. Empty until the version is negotiated.
    prefix: String,
    /// When all requests and streams time out, in nanoseconds of [`monotonic`].
    deadline: Option<u64>,
    connections: Arc<Mutex<Connections>>,
}

impl DockerClient {
    pub fn new(socket: &Path) -> DockerClient {
        let connections = Arc::new(Mutex::new(Some(Vec::new())));
        DockerClient { socket: socket.to_owned(), prefix: String::new(), deadline: None, connections }
    }

    /// Chooses the newest API version that both sides support, or the engine's oldest one if it has
    /// dropped all of ours. Returns the versions of the engine and of the API, as text.
    pub fn negotiate(&mut self, limit: Span) -> Result<String, Error> {
        let about = self.within(limit).get("/version", &[])?;
        let version = |field: &str| {
            let (major, minor) = about[field].as_str()?.split_once('.')?;
            Some((major.parse().ok()?, minor.parse().ok()?))
        };
        let newest = version("ApiVersion").ok_or_else(|| io::Error::other("Failed to parse API version"))?;
        let (major, minor) = NEWEST.min(newest).max(version("MinAPIVersion").unwrap_or_default());
        self.prefix = format!("/v{major}.{minor}");
        Ok(format!("{}, API {major}.{minor}", about["Version"].as_str().unwrap_or_default()))
    }

    /// Returns a client whose requests and streams all time out `limit` from now.
    pub fn within(&self, limit: Span) -> DockerClient {
        DockerClient { deadline: Some(after(limit)), ..self.clone() }
    }

    /// Ends all requests and streams of this client and its clones. Later requests fail.
    pub fn close(&self) {
        for stream in self.connections().take().iter().flatten().filter_map(Weak::upgrade) {
            // This fails if Docker has already closed the connection.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }

    pub fn get(&self, path: &str, query: Query) -> Result<Value, Error> {
        self.call("GET", path, query, Body::Empty)
    }

    /// Sends a request and returns its answer. An empty answer is null.
    pub fn call(&self, method: &str, path: &str, query: Query, body: Body) -> Result<Value, Error> {
        parse(&io::read_to_string(self.send(method, path, query, body)?)?)
    }

    /// Sends a request and passes each value of its answer to `each`, until the stream ends.
    pub fn stream(
        &self,
        method: &str,
        path: &str,
        query: Query,
        body: Body,
        each: &mut dyn FnMut(Value),
    ) -> Result<(), Error> {
        let mut answer = self.send(method, path, query, body)?;
        answer.get_mut().deadline = self.deadline;
        for line in answer.lines() {
            let value = parse(&line?)?;
            match value["errorDetail"]["message"].as_str() {
                Some(message) => return Err(Error::Stream(message.to_owned())),
                None if value.is_null() => {}
                None => each(value),
            }
        }
        Ok(())
    }

    /// Returns a connection to the input and output of a container. Dropping it closes the input.
    pub fn attach(&self, container: &str) -> Result<Arc<UnixStream>, Error> {
        let path = format!("/containers/{container}/attach");
        let query = [("stdin", "true"), ("stdout", "true"), ("stream", "true")];
        Ok(self.send("POST", &path, &query, Body::Upgrade)?.into_inner().stream)
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().expect("no thread panics while it holds this lock")
    }

    fn connect(&self) -> io::Result<Connection> {
        let unconnected = socket::socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
        let deadline = after(TIMEOUT).min(self.deadline.unwrap_or(u64::MAX));
        let connection = Connection { stream: Arc::new(unconnected.into()), deadline: Some(deadline) };
        // This timeout also limits the wait for a place in the backlog of a stopped engine.
        connection.stream.set_write_timeout(connection.time_left()?)?;
        socket::connect(connection.stream.as_raw_fd(), &UnixAddr::new(&self.socket)?)?;
        let mut connections = self.connections();
        let open = connections.as_mut().ok_or(io::ErrorKind::NotConnected)?;
        open.retain(|stream| stream.strong_count() > 0);
        open.push(Arc::downgrade(&connection.stream));
        Ok(connection)
    }

    /// Sends a request. Returns the body of the answer if its status is not an error.
    fn send(&self, method: &str, path: &str, query: Query, body: Body) -> Result<BufReader<Connection>, Error> {
        let mut target = format!("{}{}", self.prefix, escape(path));
        for (nth, (name, value)) in query.iter().enumerate() {
            target += &format!("{}{name}={}", if nth == 0 { '?' } else { '&' }, escape(value));
        }
        let (headers, bytes) = match body {
            Body::Empty => ("", &[][..]),
            Body::Json(value) => ("Content-Type: application/json\r\n", &value.to_string().into_bytes()[..]),
            Body::Tar(bytes) => ("Content-Type: application/x-tar\r\n", bytes),
            Body::Upgrade => ("Connection: Upgrade\r\nUpgrade: tcp\r\n", &[][..]),
        };
        let length = bytes.len();
        let head = format!("{method} {target} HTTP/1.0\r\nHost: docker\r\n{headers}Content-Length: {length}\r\n\r\n");
        let mut connection = self.connect()?;
        // Docker may reject a request before it has read the body. Its answer has the reason.
        let sent = connection.write_all(head.as_bytes()).and_then(|()| connection.write_all(bytes));
        let mut answer = BufReader::new(connection);
        match read_status(&mut answer) {
            // 101 accepts an upgrade. 304 means that a container is already started or stopped.
            Ok(101 | 200..300 | 304) => Ok(sent.map(|()| answer)?),
            Ok(status) => {
                let mut text = String::new();
                // The connection is reset after the message if a part of the request is unread.
                let _ = answer.read_to_string(&mut text);
                let message = parse(&text).ok().and_then(|value| value["message"].as_str().map(str::to_owned));
                Err(Error::Status(status, message.unwrap_or(text)))
            }
            Err(error) => Err(error.into()),
        }
    }
}

/// Waits until an attached container prints something, and discards it. Fails if it exits first.
pub fn await_output(mut attached: &UnixStream) -> io::Result<()> {
    attached.set_read_timeout(Some(TIMEOUT))?;
    // Each piece of output has a header of eight bytes, which ends with its length.
    let mut header = [0; 8];
    attached.read_exact(&mut header)?;
    let [_, _, _, _, length @ ..] = header;
    io::copy(&mut attached.take(u32::from_be_bytes(length).into()), &mut io::sink()).map(drop)
}

/// A socket whose reads and writes fail after a deadline.
struct Connection {
    stream: Arc<UnixStream>,
    deadline: Option<u64>,
}

impl Connection {
    fn time_left(&self) -> io::Result<Option<Span>> {
        match self.deadline.map(|deadline| deadline.saturating_sub(monotonic())) {
            Some(0) => Err(io::ErrorKind::TimedOut.into()),
            left => Ok(left.map(Span::from_nanos)),
        }
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(self.time_left()?)?;
        (&*self.stream).read(buffer)
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(self.time_left()?)?;
        (&*self.stream).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn after(span: Span) -> u64 {
    monotonic().saturating_add(u64::try_from(span.as_nanos()).unwrap_or(u64::MAX))
}

/// Reads the head of an answer and returns its status.
fn read_status(answer: &mut BufReader<Connection>) -> io::Result<u16> {
    let mut lines = answer.lines();
    let mut next = || lines.next().unwrap_or_else(|| Err(io::Error::other("the connection ended before an answer")));
    let status = next()?.strip_prefix("HTTP/").and_then(|rest| rest.split(' ').nth(1)?.parse().ok());
    let status = status.ok_or_else(|| io::Error::other("the answer is not HTTP"))?;
    while !next()?.is_empty() {}
    Ok(status)
}

fn parse(text: &str) -> Result<Value, Error> {
    if text.trim().is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_str(text).map_err(|error| Error::Io(io::Error::other(format!("the answer is not JSON: {error}"))))
}

/// Percent-encodes a path or the value of a parameter (RFC 3986).
fn escape(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/:@".contains(&byte);
    text.bytes().map(|byte| if is_plain(byte) { char::from(byte).into() } else { format!("%{byte:02X}") }).collect()
}

#[cfg(test)]
mod tests;
