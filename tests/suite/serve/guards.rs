//! The guards of the server: who may ask, and how much a client may use.

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use clustersim_serve::http::{self, Chunks, Client, Content, Limits, Listener, MAX_BODY, Request};
use serde_json::{Value, json};

use super::Server;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const SHORT: Duration = Duration::from_millis(100);

/// A listener without a cluster. `/endless` streams for ever, and other paths answer with the
/// length of the body.
struct Front {
    client: Client,
    kubeconfig: String,
    /// Gets a message when the server drops an endless stream.
    dropped: Receiver<()>,
    _stop: tokio::sync::oneshot::Sender<()>,
}

struct Farewell(std::sync::mpsc::Sender<()>);

impl Drop for Farewell {
    fn drop(&mut self) {
        _ = self.0.send(());
    }
}

fn endless(_farewell: Farewell) -> Chunks {
    Chunks::new(async { Some(("x".repeat(1 << 16), endless(_farewell))) })
}

impl Front {
    fn start(limits: Limits) -> Front {
        let mut listener = Listener::bind(0, String::new).unwrap();
        listener.limits = limits;
        let kubeconfig = listener.kubeconfig();
        let ((farewell, dropped), (_stop, stopped)) = (channel(), tokio::sync::oneshot::channel());
        let answer = move |request: Request| {
            let mut response = match request.path.as_str() {
                "/endless" => http::respond(200, "text/plain", Content::Stream(endless(Farewell(farewell.clone())))),
                _ => http::text(200, request.body.len().to_string()),
            };
            http::warn(&mut response, &request.query.all("warn").into_iter().map(String::from).collect::<Vec<_>>());
            response
        };
        let serve = move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            let tasks = tokio::task::LocalSet::new();
            tasks.spawn_local(listener.serve(Box::new(move |request| Box::pin(std::future::ready(answer(request))))));
            _ = tasks.block_on(&runtime, stopped);
        };
        std::thread::Builder::new().spawn(serve).unwrap();
        Front { client: Client::from_kubeconfig(&kubeconfig).unwrap(), kubeconfig, dropped, _stop }
    }

    fn code_with(&mut self, header: &str, value: &str) -> u16 {
        self.client.request("GET", "/", &[(header, value)], &[]).unwrap().code
    }
}

/// Opens a connection without TLS, and sends these bytes.
fn send(client: &Client, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", client.port())).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    stream.write_all(bytes).unwrap();
    stream
}

/// The head of a request with the token. Each of the further headers ends with a line break.
fn head(client: &Client, request: &str, headers: &str) -> String {
    format!("{request} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n{headers}\r\n", client.token())
}

fn code(stream: &mut TcpStream) -> u16 {
    let mut line = [0; 12];
    stream.read_exact(&mut line).unwrap();
    String::from_utf8_lossy(&line[9..]).parse().unwrap()
}

/// Reads until the server closes the connection.
#[track_caller]
fn rest(mut stream: TcpStream) -> String {
    let mut bytes = Vec::new();
    if let Err(error) = stream.read_to_end(&mut bytes) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset, "the connection is still open");
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[test]
fn a_request_needs_the_token_of_its_server_with_and_without_tls() {
    let (mut front, other) = (Front::start(Limits::default()), Front::start(Limits::default()));
    let token = front.client.token().to_owned();
    assert_eq!(front.code_with("authorization", &format!("bearer {token}")), 200);
    for wrong in [other.client.token(), &token[1..], &format!("{token}x"), ""] {
        assert_eq!(front.code_with("authorization", &format!("Bearer {wrong}")), 401);
    }
    assert_eq!(front.code_with("authorization", &format!("Basic {token}")), 401);
    assert_eq!(code(&mut send(&front.client, head(&front.client, "GET /", "").as_bytes())), 200);
    let refusal = rest(send(&front.client, b"GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"));
    let status: Value = refusal.split_once("\r\n\r\n").unwrap().1.parse().unwrap();
    assert_eq!([&status["kind"], &status["reason"]], ["Status", "Unauthorized"]);
}

#[test]
fn a_foreign_host_or_origin_is_refused_despite_the_token() {
    let mut front = Front::start(Limits::default());
    let port = front.client.port();
    for host in ["example.com", "localhost.example.com", "127.0.0.1.example.com:80", ""] {
        assert_eq!(front.code_with("host", host), 403, "{host}");
    }
    for origin in ["https://example.com", "null", "http://localhost:1", &format!("http://example.com:{port}")] {
        assert_eq!(front.code_with("origin", origin), 403, "{origin}");
    }
    assert_eq!(front.code_with("host", &format!("LOCALHOST:{port}")), 200);
    assert_eq!(front.code_with("origin", &format!("https://127.0.0.1:{port}")), 200);
    for (request, headers) in [("GET http://example.com/", ""), ("GET /", "Host: example.com\r\n")] {
        assert_eq!(code(&mut send(&front.client, head(&front.client, request, headers).as_bytes())), 403);
    }
}

#[test]
fn the_client_trusts_only_loopback_and_the_certificate_of_its_kubeconfig() {
    let (front, other) = (Front::start(Limits::default()), Front::start(Limits::default()));
    for server in ["https://example.com", "https://127.0.0.1:1@example.com", "http://127.0.0.1"] {
        let error = Client::from_kubeconfig(&front.kubeconfig.replace("https://127.0.0.1", server)).err().unwrap();
        assert!(error.to_string().contains("is not https://127.0.0.1:PORT"), "{error}");
    }
    let [own, foreign] = [&front, &other].map(|it| format!("127.0.0.1:{}", it.client.port()));
    let error = Client::from_kubeconfig(&front.kubeconfig.replace(&own, &foreign)).unwrap().get("/").unwrap_err();
    assert!(error.to_string().contains("certificate"), "{error}");
}

#[test]
fn a_body_over_three_mebibytes_is_refused_whole_or_in_chunks() {
    let mut front = Front::start(Limits::default());
    let post = |length: usize, chunks: &str| {
        let body = "x".repeat(length);
        let request = match chunks {
            "" => head(&front.client, "POST /", &format!("Content-Length: {length}\r\n")) + &body,
            _ => head(&front.client, "POST /", chunks) + &format!("{length:x}\r\n{body}\r\n0\r\n\r\n"),
        };
        code(&mut send(&front.client, request.as_bytes()))
    };
    for chunks in ["", "Transfer-Encoding: chunked\r\n"] {
        assert_eq!([post(MAX_BODY, chunks), post(MAX_BODY + 1, chunks)], [200, 413], "{chunks}");
    }
    let announcement = head(&front.client, "POST /", "Content-Length: 99999999999\r\n");
    assert_eq!(code(&mut send(&front.client, announcement.as_bytes())), 413);
    assert_eq!(front.client.request("POST", "/", &[], b"abc").unwrap().text(), "3");
}

#[test]
fn malformed_http_is_refused() {
    let mut front = Front::start(Limits::default());
    assert_eq!(code(&mut send(&front.client, b"\x01\x02 nonsense\r\n\r\n")), 400);
    for length in [257 << 10, 1 << 20] {
        let long = head(&front.client, "GET /", &format!("X: {}\r\n", "x".repeat(length)));
        assert_eq!(code(&mut send(&front.client, long.as_bytes())), 431);
    }
    assert_eq!(front.client.get("/%ff").unwrap().json()["reason"], "BadRequest");
}

#[test]
fn a_client_that_stops_sending_is_disconnected() {
    let front = Front::start(Limits { greeting: SHORT, ..Limits::default() });
    // Nothing, the beginning of a TLS handshake, and the beginning of a head.
    for stream in [&b""[..], b"\x16\x03\x01", b"GET / HTTP/1.1\r\nHo"].map(|bytes| send(&front.client, bytes)) {
        assert_eq!(rest(stream), "");
    }
    let mut front = Front::start(Limits { idle: SHORT * 5, transfer: SHORT, ..Limits::default() });
    assert_eq!(front.client.get("/").unwrap().code, 200);
    let half_a_body = send(&front.client, (head(&front.client, "POST /", "Content-Length: 2\r\n") + "x").as_bytes());
    assert!(rest(half_a_body).starts_with("HTTP/1.1 408"));
    // Each round lasts for the idle limit, so the first connection has long been closed after two.
    for _ in 0..2 {
        let half_a_second_head = send(&front.client, (head(&front.client, "GET /", "") + "GET / HT").as_bytes());
        assert!(rest(half_a_second_head).starts_with("HTTP/1.1 200"));
    }
    // The client notices that the server has closed its idle connection.
    assert_eq!(front.client.get("/").unwrap().code, 200);
}

#[test]
fn a_stream_ends_when_its_client_stops_reading_or_is_gone() {
    let patience = Duration::from_secs(30);
    let mut front = Front::start(Limits::default());
    let mut stalled = send(&front.client, head(&front.client, "GET /endless", "").as_bytes());
    assert_eq!(code(&mut stalled), 200);
    assert_eq!(front.client.get("/").unwrap().code, 200);
    assert!(front.dropped.try_recv().is_err());
    drop(stalled);
    front.dropped.recv_timeout(patience).unwrap();

    let front = Front::start(Limits { transfer: SHORT, ..Limits::default() });
    let _stalled = send(&front.client, head(&front.client, "GET /endless", "").as_bytes());
    front.dropped.recv_timeout(patience).unwrap();
}

#[test]
fn connections_over_the_limit_are_refused_until_one_ends() {
    let mut front = Front::start(Limits { connections: 2, ..Limits::default() });
    let mut open = [0, 1].map(|_| send(&front.client, head(&front.client, "GET /", "").as_bytes()));
    assert_eq!(open.each_mut().map(code), [200, 200]);
    let refusal = front.client.get("/").unwrap();
    assert_eq!((refusal.code, refusal.header("retry-after")), (429, "1"));
    drop(open);
    assert!((0..1000).any(|_| front.client.get("/").is_ok_and(|answer| answer.code == 200)));
}

#[test]
fn a_warning_cannot_add_a_header_or_fill_the_head() {
    let mut front = Front::start(Limits::default());
    let answer = front.client.get("/?warn=a%22%5C%0D%0AX-Evil:+1").unwrap();
    assert_eq!((answer.header("warning"), answer.header("x-evil")), (r#"299 - "a\"\\  X-Evil: 1""#, ""));
    let many: String = (0..50).map(|number| format!("warn={number}{}&", "x".repeat(1000))).collect();
    let answer = front.client.get(&format!("/?{many}")).unwrap();
    assert_eq!(answer.headers.get_all("warning").iter().count(), 16);
}

#[test]
fn hostile_documents_and_names_get_a_status() {
    let server = Server::start(&["--paused"]);
    let mut client = server.client();
    let nested = |levels| format!("{{\"x\":{}{}}}", "[".repeat(levels), "]".repeat(levels));
    let alias = |level: usize| format!("a{level}: &a{level} [{}]\n", format!("*a{}, ", level - 1).repeat(9));
    let laughs = |levels| format!("a0: &a0 {}\n{}", "x".repeat(10_000), (1..levels).map(alias).collect::<String>());
    for (media_type, body, words) in [
        ("json", nested(64), "more than 64 levels"),
        ("json", nested(100_000), "recursion limit"),
        ("yaml", format!("x: {}", nested(100_000)), "unrecognized"),
        ("yaml", laughs(4), "the aliases expand"),
        ("yaml", laughs(12), "unrecognized"),
        ("json", "[]".to_owned(), "not an object"),
        ("vnd.kubernetes.protobuf", "k8s\0\x0a\x7f".to_owned(), "unrecognized"),
    ] {
        let headers = [("content-type", &*format!("application/{media_type}"))];
        let status = client.request("POST", MAPS, &headers, body.as_bytes()).unwrap().json();
        assert!(status["code"] == 400 && status["message"].as_str().unwrap().contains(words), "{words}: {status}");
    }
    let long = "n".repeat(30_000);
    for path in [format!("{MAPS}/.."), format!("{MAPS}/a%25b"), format!("/api/v1/namespaces/{long}/pods/{long}")] {
        assert_eq!(client.get(&path).unwrap().json()["code"], 400);
    }
    let binding = json!({ "metadata": { "name": "a/b" }, "target": { "name": "n" } });
    assert_eq!(server.request("POST /api/v1/namespaces/default/bindings", &[], &binding).code, 400);
}

#[test]
fn watches_over_the_limit_are_refused_until_one_ends() {
    let server = Server::start_after("ulimit -n 1024", &["--paused"]);
    let (mut client, path) = (server.client(), format!("{MAPS}?watch=true&labelSelector=none&timeoutSeconds=100"));
    let open = || send(&client, head(&client, &format!("GET {path}"), "").as_bytes());
    let mut watches: Vec<TcpStream> = Vec::new();
    for _ in 0..512 / 64 {
        let mut batch: Vec<TcpStream> = std::iter::repeat_with(open).take(64).collect();
        assert!(batch.iter_mut().all(|stream| code(stream) == 200));
        watches.extend(batch);
    }
    assert_eq!(client.get(&path).unwrap().json()["message"], "too many watches: the limit is 512");
    assert_eq!(client.get(MAPS).unwrap().code, 200);
    watches.pop();
    assert!((0..100).any(|_| client.stream(&path, &[]).unwrap().code == 200));
}

#[test]
fn the_server_outlives_a_lack_of_file_descriptors() {
    let folder = tempfile::tempdir().unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"ulimit -n 32 && exec "$0" serve --paused --out "$1""#, super::SIM]).arg(folder.path());
    let mut server = super::Process(shell.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
    BufReader::new(server.0.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    let kubeconfig = std::fs::read_to_string(folder.path().join("kubeconfig")).unwrap();
    let client = Client::from_kubeconfig(&kubeconfig).unwrap();
    let request = head(&client, "GET /version", "");
    let mut waiting: Vec<TcpStream> = (0..40).map(|_| send(&client, request.as_bytes())).collect();
    let mut last = waiting.pop().unwrap();
    assert_eq!(code(&mut waiting[0]), 200);
    last.set_read_timeout(Some(SHORT)).unwrap();
    assert!(last.peek(&mut [0]).is_err(), "the server has accepted more connections than it has descriptors");
    last.set_read_timeout(Some(SHORT * 300)).unwrap();
    drop(waiting);
    assert_eq!(code(&mut last), 200);
}
