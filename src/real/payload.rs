//! The program that runs in containers. It is a small HTTP server that behaves as the scenario
//! specifies: it serves requests after `ready_after`, exits by itself after `exits_after`, and
//! exits `stops_after` after SIGTERM.
//!
//! It reads orders from its standard input: to exit with a code, or to use up its memory until the
//! kernel kills it. When the input closes, it exits at once. As the sandbox of a pod, it removes
//! the pod's default route, and then only waits until the input closes.

use std::io::{self, BufRead, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpListener, TcpStream};
use std::process::exit;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration as Span;

use clustersim_base::Duration;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::getpid;
use serde::{Deserialize, Serialize};

use super::addresses::{HEALTH_PORT, SERVICE_PORT};
use super::threads;

/// The behaviour of a payload from its start to its exit.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PayloadBehaviour {
    /// The address on which it listens: that of the pod, or 0 for all addresses.
    pub ip: u32,
    /// The container's index in its pod.
    pub index: u16,
    pub ready_after: Duration,
    /// When the payload exits by itself, and with which code.
    pub exits_after: Option<(Duration, i32)>,
    pub stops_after: Duration,
    /// The durations of requests, which are used in turn.
    pub service_times: Vec<Duration>,
}

/// The payload prints this line when it has started.
pub const RUNNING: &str = "running\n";
/// The name of the payload's image in manifests.
pub const PAYLOAD: &str = "payload";
/// The first line on the standard input of a sandbox. Other payloads receive a
/// [`PayloadBehaviour`].
pub const SANDBOX: &str = "sandbox\n";
/// The order to use up the memory, until the kernel kills the process.
pub const EXHAUST: &str = "exhaust";

/// The order to exit with this code.
pub fn exit_order(code: i32) -> String {
    format!("exit {code}")
}
/// The payload allocates this many bytes at a time when it uses up its memory.
const MEMORY_PART: usize = 16 << 20;
/// The payload allocates at most this many bytes. If its memory limit is higher, the kernel does
/// not kill it.
const MEMORY_MAX: usize = 4 << 30;

/// Maximum length of a request's header in bytes.
const HEAD_MAX: usize = 16 << 10;

pub(crate) fn span(duration: Duration) -> Span {
    Span::from_nanos(duration.nanos())
}

/// Runs a payload, which reads its behaviour from the first line of standard input. Returns only if
/// there is an error.
pub fn run() -> io::Result<()> {
    super::interrupt::allow();
    // In a container, the payload is process 1, and Docker ends it. Its parent can be one of many
    // threads of a helper process. The payload must keep running when that thread ends.
    if getpid().as_raw() != 1 {
        super::role::die_with_parent();
    }
    let mut line = String::new();
    io::stdin().lock().read_line(&mut line)?;
    // Outside a container, the routes are those of the host.
    if line == SANDBOX && getpid().as_raw() == 1 {
        super::docker::routes::remove_default()?;
        io::stdout().write_all(RUNNING.as_bytes())?;
        io::stdout().flush()?;
        follow_orders();
    }
    let behaviour: PayloadBehaviour = serde_json::from_str(&line)?;
    exit_after_signal(behaviour.stops_after)?;
    threads::spawn(|| follow_orders());
    // Without a delay, the payload must already listen when its first probe comes.
    let listening = (behaviour.ready_after == Duration::ZERO).then(|| listen(&behaviour));
    io::stdout().write_all(RUNNING.as_bytes())?;
    io::stdout().flush()?;
    if let Some((after, code)) = behaviour.exits_after {
        threads::spawn(move || {
            threads::pause(span(after));
            exit(code);
        });
    }
    threads::pause(span(behaviour.ready_after));
    let health = listening.unwrap_or_else(|| listen(&behaviour))?;
    answer_all(&health, &[Span::ZERO]);
    Ok(())
}

/// Ends the process this long after SIGTERM. Call it before any thread starts: threads inherit the
/// blocked signal, so that only the one that waits for it receives it.
pub(crate) fn exit_after_signal(after: Duration) -> io::Result<()> {
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGTERM);
    signals.thread_block()?;
    threads::spawn(move || {
        if signals.wait().is_ok() {
            threads::pause(span(after));
            exit(0);
        }
    });
    Ok(())
}

/// Carries out orders from standard input. Exits when the input closes.
fn follow_orders() -> ! {
    for line in io::stdin().lock().lines().map_while(Result::ok) {
        if line.trim() == EXHAUST {
            threads::spawn(exhaust);
        } else if let Some(code) = line.strip_prefix("exit ").and_then(|code| code.trim().parse().ok()) {
            exit(code);
        }
    }
    exit(1);
}

fn exhaust() {
    let mut taken = Vec::new();
    while taken.len() * MEMORY_PART < MEMORY_MAX {
        // The kernel provides memory only when it is written to.
        taken.push(vec![1u8; MEMORY_PART]);
    }
    std::hint::black_box(&taken);
}

/// Begins to serve requests, and returns the listener for probes.
fn listen(behaviour: &PayloadBehaviour) -> io::Result<TcpListener> {
    let ip = Ipv4Addr::from(behaviour.ip);
    let times: Arc<[Span]> = behaviour.service_times.iter().copied().map(span).collect();
    let health = TcpListener::bind(SocketAddrV4::new(ip, HEALTH_PORT + behaviour.index))?;
    // All containers of a pod try to listen on the service port. The first one succeeds, and the
    // failure of the others is harmless.
    if let Ok(service) = TcpListener::bind(SocketAddrV4::new(ip, SERVICE_PORT)) {
        let times = Arc::clone(&times);
        threads::spawn(move || answer_all(&service, &times));
    }
    Ok(health)
}

pub(crate) fn answer_all(listener: &TcpListener, times: &[Span]) {
    let turn = AtomicUsize::new(0);
    for stream in listener.incoming().flatten() {
        let nth = turn.fetch_add(1, Ordering::Relaxed);
        let takes = times.get(nth % times.len().max(1)).copied().unwrap_or_default();
        threads::spawn(move || {
            // An error means that the client has disconnected.
            let _ = answer(stream, takes);
        });
    }
}

fn answer(mut stream: TcpStream, takes: Span) -> io::Result<()> {
    stream.set_read_timeout(Some(Span::from_secs(30)))?;
    let mut head = Vec::new();
    let mut part = [0; 1024];
    while !head.windows(4).any(|four| four == b"\r\n\r\n") && head.len() < HEAD_MAX {
        match stream.read(&mut part)? {
            0 => return Ok(()),
            more => head.extend_from_slice(&part[..more]),
        }
    }
    threads::pause(takes);
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nConnection: close\r\n\r\nok\n")
}
