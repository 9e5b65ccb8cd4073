//! The [payload](super::payload) in a pod of a real cluster: the server of a workload, or the client
//! that sends requests to Services. It gets its [`PodRole`] as an argument, and reads no input.

use std::io::{self, Write};
use std::net::{Ipv4Addr, TcpListener};
use std::sync::{Arc, Mutex};

use clustersim_base::Duration;
use clustersim_objects::pod::PodIp;
use serde::{Deserialize, Serialize};

use super::clock::monotonic;
use super::payload::{answer_all, exit_after_signal, span};
use super::{http, threads};

/// The client looks at the load of its machine this often in a second.
const LOOKS: u32 = 10;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum PodRole {
    Server(Server),
    /// An init container, which succeeds after this time.
    Init(Duration),
    Client(Vec<Requests>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Server {
    pub ports: Vec<u16>,
    pub ready_after: Duration,
    pub service_time: Duration,
    pub stops_after: Duration,
}

/// Evenly spaced requests to a Service, each on a new connection.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Requests {
    pub address: Ipv4Addr,
    pub port: u16,
    pub period: Duration,
    pub timeout: Duration,
}

/// The line that the client prints for each second.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ClientSecond {
    /// The failed requests to each Service.
    pub failed: Vec<u64>,
    /// The mean number of threads on the machine that wanted a core, per core.
    pub load: f64,
    /// The longest time by which the client woke up too late.
    pub lag: Duration,
}

/// Only an init container returns without an error.
pub fn run(role: PodRole) -> io::Result<()> {
    match role {
        PodRole::Server(server) => serve(&server),
        PodRole::Init(takes) => {
            exit_after_signal(Duration::ZERO)?;
            threads::pause(span(takes));
            Ok(())
        }
        PodRole::Client(all) => send(&all),
    }
}

fn serve(server: &Server) -> io::Result<()> {
    exit_after_signal(server.stops_after)?;
    threads::pause(span(server.ready_after));
    let takes = span(server.service_time);
    for port in &server.ports {
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, *port))?;
        threads::spawn(move || answer_all(&listener, &[takes]));
    }
    loop {
        std::thread::park();
    }
}

fn send(all: &[Requests]) -> io::Result<()> {
    exit_after_signal(Duration::ZERO)?;
    let failed = Arc::new(Mutex::new(vec![0; all.len()]));
    for (number, requests) in all.iter().copied().enumerate() {
        let failed = Arc::clone(&failed);
        threads::spawn(move || keep_sending(requests, number, &failed));
    }
    let cores =
        std::fs::read_to_string("/proc/cpuinfo")?.lines().filter(|line| line.starts_with("processor")).count().max(1);
    let step = Duration::from_secs(1).scale(1, LOOKS.into());
    loop {
        let mut second = ClientSecond::default();
        for _ in 0..LOOKS {
            let due = monotonic() + step.nanos();
            threads::pause(span(step));
            second.lag = second.lag.max(Duration::from_nanos(monotonic().saturating_sub(due)));
            second.load += other_runnable_threads()? / f64::from(LOOKS) / cores as f64;
        }
        second.failed =
            std::mem::replace(&mut failed.lock().expect("no thread panics with this lock"), vec![0; all.len()]);
        writeln!(io::stdout(), "{}", serde_json::json!(second))?;
    }
}

fn keep_sending(requests: Requests, number: usize, failed: &Arc<Mutex<Vec<u64>>>) {
    let mut due = monotonic();
    loop {
        let failed = Arc::clone(failed);
        threads::spawn(move || {
            let is_answered = http::healthy(PodIp(requests.address.into()), requests.port, "/", span(requests.timeout));
            if !is_answered || monotonic() > due + requests.timeout.nanos() {
                failed.lock().expect("no thread panics with this lock")[number] += 1;
            }
        });
        due += requests.period.nanos();
        threads::pause(span(Duration::from_nanos(due.saturating_sub(monotonic()))));
    }
}

/// The fourth field of `/proc/loadavg` counts the threads of the whole machine, also in a
/// container.
fn other_runnable_threads() -> io::Result<f64> {
    let text = std::fs::read_to_string("/proc/loadavg")?;
    let runnable = text.split([' ', '/']).nth(3).and_then(|field| field.parse::<u32>().ok());
    Ok(runnable.ok_or(io::ErrorKind::InvalidData)?.saturating_sub(1).into())
}
