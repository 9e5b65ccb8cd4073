//! A blocking client of a served cluster, for `sim ctl`, benchmarks and tests.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http_body_util::BodyExt;
use hyper::HeaderMap;
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{HeaderName, HeaderValue};
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio_rustls::TlsConnector;

use super::credentials::provider;
use super::guard::is_local;
use super::request::header;
use super::socket::Socket;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends requests over one TLS connection, which it opens when needed. It only connects to
/// 127.0.0.1. Don't use it inside an async runtime.
pub struct Client {
    port: u16,
    token: String,
    tls: Arc<ClientConfig>,
    timeout: Option<Duration>,
    connection: Option<Connection>,
}

struct Connection {
    sender: SendRequest<Outgoing>,
    runtime: Runtime,
}

type Outgoing = http_body_util::Full<Bytes>;

/// A whole response.
#[derive(Debug)]
pub struct Answer {
    pub code: u16,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

/// A response that is read line by line, such as a watch. Dropping it closes its connection.
pub struct Lines {
    pub code: u16,
    pub headers: HeaderMap,
    body: Incoming,
    unread: Vec<u8>,
    timeout: Option<Duration>,
    connection: Connection,
}

impl Client {
    /// Reads the text of a kubeconfig that `sim serve` wrote.
    pub fn from_kubeconfig(text: &str) -> io::Result<Client> {
        let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidData, message);
        let file = clustersim_manifest::parse_manifests("kubeconfig", text.as_bytes());
        let file = file.map_err(|error| invalid(error.to_string()))?;
        let config = file.documents.first().map(|document| document.to_json()).unwrap_or_default();
        let entry = |list: &str, name: &Value| {
            config[list].as_array().and_then(|list| list.iter().find(|entry| entry["name"] == *name)).cloned()
        };
        let context = &entry("contexts", &config["current-context"]).unwrap_or_default()["context"];
        let field = |part: &str, field: &str| {
            let entry = entry(&format!("{part}s"), &context[part]).unwrap_or_default();
            let missing = || invalid(format!("the kubeconfig has no {field}, so it is not one of `sim serve`"));
            entry[part][field].as_str().map(str::to_owned).ok_or_else(missing)
        };

        let server = field("cluster", "server")?;
        let address = server.strip_prefix("https://").and_then(|address| address.split_once(':'));
        let port = address.filter(|(host, _)| is_local(host)).and_then(|(_, port)| port.parse().ok());
        let port = port.ok_or_else(|| invalid(format!("the server {server:?} is not https://127.0.0.1:PORT")))?;

        let pem = BASE64_STANDARD.decode(field("cluster", "certificate-authority-data")?).unwrap_or_default();
        let mut roots = RootCertStore::empty();
        let is_added = CertificateDer::from_pem_slice(&pem).is_ok_and(|authority| roots.add(authority).is_ok());
        if !is_added {
            return Err(invalid("the kubeconfig's certificate-authority-data is not a certificate".to_owned()));
        }
        let tls = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(io::Error::other)?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let token = field("user", "token")?;
        Ok(Client { port, token, tls: Arc::new(tls), timeout: Some(DEFAULT_TIMEOUT), connection: None })
    }

    /// Sets the longest wait for an answer or a line. The default is 60 s.
    pub fn with_timeout(self, timeout: Option<Duration>) -> Client {
        Client { timeout, ..self }
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn token(&self) -> &str {
        &self.token
    }

    pub fn get(&mut self, path: &str) -> io::Result<Answer> {
        self.request("GET", path, &[], &[])
    }

    /// `path` includes the query. `headers` replace the defaults, such as JSON for `Content-Type`.
    pub fn request(&mut self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> io::Result<Answer> {
        let request = self.prepare(method, path, headers, body)?;
        let open = self.connection.take().and_then(|mut open| open.is_usable().then_some(open));
        let mut connection = open.map_or_else(|| self.connect(), Ok)?;
        let answer = wait(&connection.runtime, self.timeout, async {
            let (head, body) = connection.sender.send_request(request).await.map_err(io::Error::other)?.into_parts();
            let body = body.collect().await.map_err(io::Error::other)?.to_bytes().into();
            Ok(Answer { code: head.status.as_u16(), headers: head.headers, body })
        })?;
        self.connection = Some(connection);
        Ok(answer)
    }

    /// Sends a GET on a connection of its own, and returns when the headers have arrived.
    pub fn stream(&self, path: &str, headers: &[(&str, &str)]) -> io::Result<Lines> {
        let request = self.prepare("GET", path, headers, &[])?;
        let mut connection = self.connect()?;
        let response = wait(&connection.runtime, self.timeout, async {
            connection.sender.send_request(request).await.map_err(io::Error::other)
        })?;
        let (head, body) = response.into_parts();
        let (code, headers) = (head.status.as_u16(), head.headers);
        Ok(Lines { code, headers, body, unread: Vec::new(), timeout: self.timeout, connection })
    }

    fn prepare(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: &[u8],
    ) -> io::Result<hyper::Request<Outgoing>> {
        let mut request = hyper::Request::new(Outgoing::from(body.to_vec()));
        *request.method_mut() = method.parse().map_err(io::Error::other)?;
        *request.uri_mut() = path.parse().map_err(io::Error::other)?;
        let (host, bearer) = (format!("127.0.0.1:{}", self.port), format!("Bearer {}", self.token));
        let defaults = [
            ("host", host.as_str()),
            ("authorization", bearer.as_str()),
            ("user-agent", "sim"),
            ("content-type", "application/json"),
        ];
        for (name, value) in defaults.iter().chain(headers) {
            let name = HeaderName::from_bytes(name.as_bytes()).map_err(io::Error::other)?;
            request.headers_mut().insert(name, HeaderValue::from_str(value).map_err(io::Error::other)?);
        }
        Ok(request)
    }

    fn connect(&self) -> io::Result<Connection> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().enable_time().build()?;
        let sender = wait(&runtime, self.timeout, async {
            let socket = Socket::new(TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).await?, DEFAULT_TIMEOUT);
            let name = ServerName::from(std::net::IpAddr::from(Ipv4Addr::LOCALHOST));
            let stream = TlsConnector::from(self.tls.clone()).connect(name, socket).await?;
            let (sender, driver) = handshake(TokioIo::new(stream)).await.map_err(io::Error::other)?;
            tokio::spawn(driver);
            Ok(sender)
        })?;
        Ok(Connection { sender, runtime })
    }
}

impl Connection {
    /// False if the server has closed the connection since the last request.
    fn is_usable(&mut self) -> bool {
        self.runtime.block_on(async {
            // The first pause lets the runtime poll the socket, the second lets hyper read it.
            tokio::task::yield_now().await;
            tokio::task::yield_now().await;
            self.sender.ready().await.is_ok()
        })
    }
}

impl Answer {
    /// `Null` if the body is not JSON.
    pub fn json(&self) -> Value {
        self.text().parse().unwrap_or_default()
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The first value of a header, or an empty text.
    pub fn header(&self, name: &str) -> &str {
        header(&self.headers, name)
    }
}

impl Lines {
    /// The next line without its line break, or `None` at the end of the response.
    pub fn next_line(&mut self) -> io::Result<Option<String>> {
        let Lines { body, unread, timeout, connection, .. } = self;
        let length = wait(&connection.runtime, *timeout, async {
            loop {
                if let Some(end) = unread.iter().position(|byte| *byte == b'\n') {
                    return Ok(end + 1);
                }
                let Some(frame) = body.frame().await else { return Ok(unread.len()) };
                unread.extend_from_slice(frame.map_err(io::Error::other)?.data_ref().map_or(&[], |data| data));
            }
        })?;
        let line = String::from_utf8_lossy(&unread[..length]).trim_end_matches('\n').to_owned();
        unread.drain(..length);
        Ok((length > 0).then_some(line))
    }
}

fn wait<T>(runtime: &Runtime, timeout: Option<Duration>, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "the server did not answer in time");
    runtime.block_on(async { tokio::time::timeout(timeout.unwrap_or(Duration::MAX), work).await.map_err(late)? })
}
