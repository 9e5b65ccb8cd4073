//! HTTP/1.1 requests to pods, each with its own connection, and probes over HTTP and TCP.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddrV4, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration as Span;

use clustersim_base::{Cause, Duration};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::{CloseReason, Conn, HttpResponse, Message};
use clustersim_simulator::models::network::{RETRANSMISSION, SYN_RETRANSMISSION};

use super::addresses::SERVICE_PORT;
use super::arrival::{ActorInput, InboxSender};

/// Timeout for connecting, for the answer, and for a connection on which the client sends no
/// request (client-go's dialer).
const TIMEOUT: Span = Span::from_secs(30);
/// Maximum number of bytes that are read from an answer. The payload's answers are much shorter.
const ANSWER_MAX: u64 = 1 << 20;

/// The actor's side of a request. It controls the thread that carries out the request.
pub struct Handle {
    orders: Sender<()>,
    stream: Arc<Mutex<Option<TcpStream>>>,
}

/// The thread's side of a request.
pub struct Orders {
    requested: Receiver<()>,
    stream: Arc<Mutex<Option<TcpStream>>>,
}

pub fn handle() -> (Handle, Orders) {
    let (orders, requested) = channel();
    let stream = Arc::new(Mutex::new(None));
    (Handle { orders, stream: Arc::clone(&stream) }, Orders { requested, stream })
}

impl Handle {
    pub fn request(&self) {
        // If the thread has ended, it has already reported the result.
        let _ = self.orders.send(());
    }

    /// Closes the connection. The thread's reads and writes fail from now on.
    pub fn close(self) {
        if let Some(stream) = &*self.stream.lock().expect("no thread panics while it holds this lock") {
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// Carries out a request: connects, waits until the actor sends the request, and reads the answer.
///
/// `pass` waits while the link to the pod is cut, and until TCP would send lost data again. Its
/// arguments are TCP's first retransmission timeout and the maximum time to wait. It returns false
/// if the link is still cut after that time.
pub fn run_request(
    inbox: &InboxSender,
    cause: Cause,
    conn: Conn,
    pod: PodIp,
    orders: &Orders,
    pass: impl Fn(Duration, Span) -> bool,
) {
    let report = |arrival| inbox.send(cause, arrival);
    if !pass(SYN_RETRANSMISSION, TIMEOUT) {
        return report(ActorInput::Closed(conn, CloseReason::TimedOut));
    }
    let mut stream = match connect(pod, SERVICE_PORT, TIMEOUT) {
        Ok(stream) => stream,
        Err(error) if error.kind() == io::ErrorKind::TimedOut => {
            return report(ActorInput::Closed(conn, CloseReason::TimedOut));
        }
        Err(_) => return report(ActorInput::Refused(conn)),
    };
    *orders.stream.lock().expect("no thread panics while it holds this lock") = stream.try_clone().ok();
    report(ActorInput::Opened(conn));
    // The client has closed the connection or has sent no request, or the link is cut.
    if orders.requested.recv_timeout(TIMEOUT).is_err() || !pass(RETRANSMISSION, TIMEOUT) {
        return;
    }
    let answered = ask(&mut stream, "/", TIMEOUT);
    // If the link has been cut, the answer arrives only after the cut.
    if !pass(RETRANSMISSION, TIMEOUT) {
        return report(ActorInput::Closed(conn, CloseReason::TimedOut));
    }
    match answered {
        Ok(200) => report(ActorInput::Data(conn, Message::HttpResponse(HttpResponse::Ok))),
        _ => report(ActorInput::Closed(conn, CloseReason::Reset)),
    }
}

/// Sends an HTTP probe. As for the kubelet, any status from 200 to 399 is a success.
pub fn healthy(pod: PodIp, port: u16, path: &str, timeout: Span) -> bool {
    connect(pod, port, timeout)
        .and_then(|mut stream| ask(&mut stream, path, timeout))
        .is_ok_and(|status| (200..400).contains(&status))
}

/// How long a proxy in front of a port may take to notice that no program listens behind it (our
/// choice).
const PROXY_TIMEOUT: Span = Span::from_millis(100);

/// Whether a program listens on a port. If the connection is accepted and closed at once, only a
/// proxy listens there, and the result is false.
pub fn is_listening(pod: PodIp, port: u16, timeout: Span) -> bool {
    let Ok(mut stream) = connect(pod, port, timeout) else { return false };
    if stream.set_read_timeout(Some(PROXY_TIMEOUT)).is_err() {
        return false;
    }
    match stream.read(&mut [0]) {
        Ok(read) => read > 0,
        Err(error) => matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut),
    }
}

fn connect(pod: PodIp, port: u16, timeout: Span) -> io::Result<TcpStream> {
    let address = SocketAddrV4::new(Ipv4Addr::from(pod.0), port);
    TcpStream::connect_timeout(&address.into(), timeout.max(Span::from_millis(1)))
}

/// Sends a GET request, reads the whole answer and returns its status.
fn ask(stream: &mut TcpStream, path: &str, timeout: Span) -> io::Result<u16> {
    stream.set_read_timeout(Some(timeout.max(Span::from_millis(1))))?;
    stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: pod\r\nConnection: close\r\n\r\n").as_bytes())?;
    let mut answer = Vec::new();
    stream.take(ANSWER_MAX).read_to_end(&mut answer)?;
    let text = String::from_utf8_lossy(&answer);
    let status = text.split(' ').nth(1).and_then(|status| status.parse().ok());
    status.ok_or_else(|| io::ErrorKind::InvalidData.into())
}
