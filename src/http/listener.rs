//! Accepts connections on loopback, and passes their requests through the guards to a handler.

use std::cell::Cell;
use std::io;
use std::net::Ipv4Addr;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use hyper::Method;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue, X_FRAME_OPTIONS};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use nix::sys::resource::{Resource, getrlimit, rlim_t, setrlimit};
use nix::sys::socket::{Backlog, listen};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use super::credentials::Credentials;
use super::failure::Failure;
use super::request::Request;
use super::response::{Content, Response, respond};
use super::socket::{Socket, Stream, drain};
use super::{guard, race};

/// The path of the live page. Only its HTML is served without a token.
pub const PAGE_PATH: &str = "/sim/page";
/// The largest body of a request: 3 MiB, as upstream (`MaxRequestBodyBytes`).
pub const MAX_BODY: usize = 3 << 20;
/// The largest head of a request, and the size at which a connection stops reading a stream of
/// events until the client has caught up.
const MAX_BUFFER: usize = 256 << 10;
/// Many systems allow a process this many open files, until it asks for more.
const USUAL_FILES: rlim_t = 1024;
const MOST_FILES: rlim_t = 24_000;
/// The open files that are not connections of clients, and all those that are not watches.
const OTHER_FILES: usize = 124;
const FILES_WITHOUT_WATCH: usize = 512;
const MOST_WATCHES: usize = 16_000;
/// So many connections above the limit get a refusal. Further ones are closed at once.
const REFUSED_CONNECTIONS: usize = 32;
/// The first byte of every TLS connection: the record type of a handshake.
const TLS_HANDSHAKE: u8 = 22;
const LINGER: Duration = Duration::from_secs(2);
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The limits for clients. All times are wall time.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub connections: usize,
    /// Open watches and followed logs.
    pub watches: usize,
    /// From the start of a connection to the first request with the token, including TLS.
    pub greeting: Duration,
    /// From the end of a response to the end of the next request's headers.
    pub idle: Duration,
    /// For the body of a request, and for a client that accepts no byte of a response.
    pub transfer: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        let files = getrlimit(Resource::RLIMIT_NOFILE).map_or(USUAL_FILES, |(_, hard)| hard);
        let files = files.clamp(USUAL_FILES, MOST_FILES) as usize;
        Limits {
            connections: files - OTHER_FILES,
            watches: (files - FILES_WITHOUT_WATCH).min(MOST_WATCHES),
            greeting: Duration::from_secs(10),
            // Go's client closes idle connections after 90 s. If the server closed them first, it
            // could cut off a write.
            idle: Duration::from_secs(120),
            transfer: Duration::from_secs(60),
        }
    }
}

/// Answers the requests that have passed the guards.
pub type Handler = Box<dyn Fn(Request) -> Pin<Box<dyn Future<Output = Response>>>>;

/// A port on 127.0.0.1 that speaks HTTP/1.1 with and without TLS. Both need the token.
pub struct Listener {
    socket: std::net::TcpListener,
    port: u16,
    credentials: Arc<Credentials>,
    page_html: fn() -> String,
    pub limits: Limits,
}

/// The state that all connections share.
struct Server {
    port: u16,
    credentials: Arc<Credentials>,
    page_html: fn() -> String,
    limits: Limits,
    handler: Handler,
}

impl Listener {
    /// With port 0, the system chooses a free port.
    pub fn bind(port: u16, page_html: fn() -> String) -> io::Result<Listener> {
        let socket = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        socket.set_nonblocking(true)?;
        // Thousands of informers may connect at once.
        listen(&socket, Backlog::MAXCONN)?;
        let port = socket.local_addr()?.port();
        Ok(Listener { socket, port, credentials: Credentials::new()?.into(), page_html, limits: Limits::default() })
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn token(&self) -> &str {
        &self.credentials.token
    }

    pub fn credentials(&self) -> Arc<Credentials> {
        self.credentials.clone()
    }

    pub fn url(&self) -> String {
        format!("https://127.0.0.1:{}", self.port)
    }

    /// The address of the page, with the token. It has no TLS, since browsers warn of the
    /// certificate.
    pub fn page_url(&self) -> String {
        let token: String = form_urlencoded::byte_serialize(self.token().as_bytes()).collect();
        format!("http://127.0.0.1:{}{PAGE_PATH}#token={token}", self.port)
    }

    /// The certificate of the server's authority, in PEM.
    pub fn authority(&self) -> String {
        self.credentials.authority()
    }

    /// The text of a kubeconfig for this server. It contains the token.
    pub fn kubeconfig(&self) -> String {
        self.credentials.kubeconfig_with(&self.url(), self.token(), "")
    }

    /// Serves until the future is dropped. It must run in a `LocalSet`.
    pub async fn serve(self, handler: Handler) {
        let Listener { socket, port, credentials, page_html, limits } = self;
        let socket = TcpListener::from_std(socket).expect("the runtime accepts a listening socket");
        let server = Rc::new(Server { port, credentials, page_html, limits, handler });
        loop {
            let Ok((stream, _)) = socket.accept().await else {
                // Usually the process has no file descriptors left, until a connection ends.
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            // Each connection holds one reference.
            let open = Rc::strong_count(&server) - 1;
            if open == USUAL_FILES as usize / 2 {
                allow_more_files();
            }
            if open < limits.connections + REFUSED_CONNECTIONS {
                tokio::task::spawn_local(server.clone().connection(stream, open < limits.connections));
            }
        }
    }
}

/// Raises the limit of open files. That waits until it is needed, because commands inherit it, and
/// a program that calls `select` fails with a high one.
fn allow_more_files() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        // After a failure, further connections wait until others end.
        _ = setrlimit(Resource::RLIMIT_NOFILE, hard.min(MOST_FILES).max(soft), hard);
    }
}

impl Server {
    async fn connection(self: Rc<Server>, stream: TcpStream, has_room: bool) {
        let is_known = Cell::new(false);
        let expel_stranger = async {
            sleep(self.limits.greeting).await;
            if is_known.get() {
                std::future::pending::<()>().await;
            }
        };
        // The error of a connection concerns only its client.
        race(async { _ = self.converse(stream, has_room, &is_known).await }, expel_stranger).await;
    }

    async fn converse(&self, stream: TcpStream, has_room: bool, is_known: &Cell<bool>) -> io::Result<()> {
        let mut first = [0];
        stream.peek(&mut first).await?;
        let socket = Socket::new(stream, self.limits.transfer);
        let mut stream: Box<dyn Stream> = if first == [TLS_HANDSHAKE] {
            Box::new(TlsAcceptor::from(self.credentials.tls.clone()).accept(socket).await?)
        } else {
            Box::new(socket)
        };
        let upgrade = &Cell::new(None);
        let service = hyper::service::service_fn(|request| async move {
            Ok(match self.answer(request, has_room, is_known).await {
                Ok(response) if response.extensions().get::<super::failure::HangUp>().is_some() => {
                    return Err(io::Error::from(io::ErrorKind::ConnectionAborted));
                }
                Ok(response) => response.map(|content| match content {
                    Content::Upgrade(next) => {
                        upgrade.set(Some(next));
                        Content::Ended
                    }
                    other => other,
                }),
                Err(failure) => {
                    let mut response = failure.response();
                    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
                    response
                }
            })
        });
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(self.limits.idle).max_buf_size(MAX_BUFFER).writev(false);
        let result = http.serve_connection(TokioIo::new(&mut stream), service).await;
        match result {
            Ok(()) if let Some(next) = upgrade.take() => {
                (next.0)(stream).await;
                Ok(())
            }
            Err(error) if !error.is_parse() => Err(io::Error::other(error)),
            _ => Ok(timeout(LINGER, drain(&mut stream)).await?),
        }
    }

    fn page(&self) -> Response {
        let mut response = respond(200, "text/html; charset=utf-8", Content::Whole((self.page_html)().into()));
        response.headers_mut().insert(X_FRAME_OPTIONS, HeaderValue::from_static("DENY"));
        response
    }

    async fn answer(
        &self,
        request: hyper::Request<Incoming>,
        has_room: bool,
        is_known: &Cell<bool>,
    ) -> Result<Response, Failure> {
        let (head, body) = request.into_parts();
        // hyper's own limit is checked only between two reads, so nearly twice as much passes.
        let fields = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len() + ": \r\n".len());
        if fields.sum::<usize>() + head.uri.path_and_query().map_or(0, |it| it.as_str().len()) > MAX_BUFFER {
            return Err(Failure::new(431, "", format!("the headers of a request may have {MAX_BUFFER} bytes")));
        }
        guard::check_sender(&head, self.port)?;
        // A browser can't send the token before it has the page's scripts.
        if head.method == Method::GET && head.uri.path() == PAGE_PATH {
            return Ok(self.page());
        }
        let bearer = guard::check_token(&head, &self.credentials)?;
        if !has_room {
            return Err(Failure::too_many(format!("too many connections: the limit is {}", self.limits.connections)));
        }
        is_known.set(true);
        Ok((self.handler)(guard::read(head, bearer, body, self.limits.transfer).await?).await)
    }
}
