//! Serves Docker hosts. The routes of the Engine API are a part of the simulated engine, so this
//! module only carries bytes: `sockets` accepts clients, `conversation` speaks HTTP with each, and
//! `credentials` keeps passwords out of the run.
//!
//! - Each archive is reduced to an `Upload` of digests and small texts.
//! - The journal hides files, variables and input (`scenario/secrets/docker.rs`). At the end,
//!   replays find the values that the record depends on (`serve/session/needed.rs`).
//! - A route for images begins the same job as a typed command (`containers/docker/images/api/`).
//! - `HostsRun` (`simulator/docker/served.rs`) keeps faults apart from the acts of hosts, so that a
//!   client can end them.

mod conversation;
mod credentials;
pub(crate) mod sockets;

use std::cell::Cell;
use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::rc::Rc;

use clustersim_base::{Digest, Duration, Name, SortedMap, Time};
use clustersim_containers::docker::api::{self, Connection, Input, Output, Request};
use clustersim_containers::docker::host::{Act, HostFact, What};
use clustersim_containers::docker::hosts::on_host;
use clustersim_containers::docker::state::Health;
use clustersim_scenario::journal::Entry;
use clustersim_scenario::loss::{Domain, Loss};
use clustersim_scenario::units::format_duration;
use clustersim_simulator::docker::HostsRun;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{OutsideInput, Plan};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};
pub use sockets::{CONTROL_FILE, check_socket_folder};
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_local;

use crate::clock::Activity;
use crate::http::{self, Failure, Listener, Response};
use crate::link::Link;
use crate::page;
use crate::session::{Entrance, FaultStatus, INSTANTS, Session, Simulation, Waiting};

/// The most bytes that wait for a slow reader. Its connection is cut if more arrive.
const BACKLOG_MAX: usize = 64 << 20;
/// After a change, a paused clock goes on for this long if a stream is open. So `docker run` and
/// `exec` of a short command end.
const SETTLING: Duration = Duration::from_secs(1);
/// How long the containers of a steady host must be unchanged.
const CALM: Duration = Duration::from_secs(5);
/// The most containers that are named as not steady.
const MOST_NAMED: usize = 10;

/// What a session keeps for the clients of Docker hosts.
#[derive(Default)]
pub(crate) struct Clients {
    /// The number of the last connection. Rewinds don't lower it.
    last: u64,
    pending: VecDeque<(usize, Connection, Input)>,
    readers: SortedMap<Connection, Reader>,
    /// For each host, whether its engine accepts clients. Each change closes idle connections.
    listeners: Vec<watch::Sender<api::Listener>>,
    /// The digest, and the numbers of facts and faults for which it holds.
    digest: Option<((usize, usize), Digest)>,
}

/// The client of a connection.
struct Reader {
    host: usize,
    sender: mpsc::UnboundedSender<Output>,
    /// The bytes that it has not taken yet.
    backlog: Rc<Cell<usize>>,
    activity: Activity,
    /// Whether its request advances a paused clock: until the head, or with `is_job` until the end.
    is_awaited: bool,
    is_job: bool,
}

/// A request that has been passed to an engine. Dropping it hangs up.
struct Exchange {
    send: Box<dyn Fn(Input)>,
    receiver: mpsc::UnboundedReceiver<Output>,
    backlog: Rc<Cell<usize>>,
}

impl Exchange {
    fn open<R: Simulation>(link: &Link<R>, host: usize, request: Request) -> Exchange {
        let ((sender, receiver), backlog) = (mpsc::unbounded_channel(), Rc::new(Cell::new(0)));
        let activity =
            if matches!(request.method.as_str(), "GET" | "HEAD") { Activity::Read } else { Activity::Change };
        let is_job = request.route().starts_with("/images/") || request.route() == "/build";
        let connection = link.change(|Session { clients, .. }| {
            let clients = R::docker_clients(clients);
            clients.last += 1;
            let reader = Reader { host, sender, backlog: backlog.clone(), activity, is_awaited: true, is_job };
            clients.readers.insert(Connection(clients.last), reader);
            Connection(clients.last)
        });
        let link = link.clone();
        let send = Box::new(move |input| {
            link.change(|session| R::docker_clients(&mut session.clients).pending.push_back((host, connection, input)))
        });
        let exchange = Exchange { send, receiver, backlog };
        exchange.send(Input::Open(request));
        exchange
    }

    fn send(&self, input: Input) {
        (self.send)(input);
    }

    /// The next part of the answer. No part is lost if the future is dropped.
    async fn next(&mut self) -> Output {
        let output = self.receiver.recv().await.unwrap_or(Output::Cut);
        if let Output::Bytes(bytes) = &output {
            self.backlog.set(self.backlog.get() - bytes.len());
        }
        output
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.send(Input::HangUp);
    }
}

/// The routes on the server's port.
async fn control(link: Link<HostsRun>, routes: Rc<page::Routes>, request: http::Request) -> Response {
    let answer = match request.path.strip_prefix(http::PAGE_PATH) {
        _ if request.path == "/sim/v1/kubeconfig" => Err(needs_cluster()),
        Some(route) => routes.handle(&link, route, &request),
        None if request.path.starts_with("/sim/v1/") => crate::control::handle(&link, &request).await,
        None => Err(Failure::no_route()),
    };
    answer.unwrap_or_else(|failure| failure.response())
}

fn needs_cluster() -> Failure {
    Failure::bad_request("this action needs a cluster, and the server has Docker hosts")
}

/// Why time alone may change the hosts.
pub(crate) fn unrest(run: &HostsRun) -> impl Iterator<Item = String> {
    let of_hosts = run.hosts().iter().zip(run.names()).flat_map(move |(host, name)| {
        // Health checks that go on without a new result are no change.
        let is_change = |fact: &&HostFact| matches!(&fact.what, What::Event(it) if !it.action.starts_with("exec_"));
        let mut recent = host.facts().iter().rev().take_while(|fact| run.date(fact.at) + CALM > run.now());
        let changed = recent.find(is_change).map(|fact| format!("{} has just changed", on_host(&name, &fact.subject)));
        let waiting = host.states().filter_map(move |(container, state)| {
            let is_starting = state.running && !state.paused && state.health == Some(Health::Starting);
            let what = if state.restarting { "its restart" } else { is_starting.then_some("its health check")? };
            Some(format!("{} waits for {what}", on_host(&name, container)))
        });
        changed.into_iter().chain(waiting).chain(host.is_working().then(|| "an operation is under way".to_owned()))
    });
    let is_recent = |at: Time| run.date(at) <= run.now() && run.date(at) + CALM > run.now();
    let faults = run.faults().iter().filter(move |fault| is_recent(fault.at) || fault.until.is_some_and(is_recent));
    let faults = faults.map(|fault| format!("a fault has just begun or ended: {}", fault.description));
    run.has_transfers().then(|| "an image is being transferred".to_owned()).into_iter().chain(faults).chain(of_hosts)
}

pub(crate) fn power_loss(host: &str) -> Value {
    json!({ "powerLoss": if host.is_empty() { json!({}) } else { json!({ "machines": [host] }) } })
}

impl Simulation for HostsRun {
    type Clients = Clients;

    /// Clients measure how long a stop takes.
    const LEAD: Duration = Duration::ZERO;

    fn begin(plan: Plan, _: Options) -> HostsRun {
        HostsRun::new(plan)
    }

    fn welcome(&mut self, _: &Listener) -> Clients {
        let listeners = HostsRun::hosts(self).iter().map(|host| watch::Sender::new(host.listener())).collect();
        Clients { listeners, ..Clients::default() }
    }

    fn open(link: &Link<HostsRun>, listener: Listener, folder: &Path) -> io::Result<Entrance> {
        let entrance = sockets::open(link, folder, &listener.kubeconfig())?;
        let (link, routes) = (link.clone(), Rc::new(page::Routes::default()));
        spawn_local(listener.serve(Box::new(move |request| Box::pin(control(link.clone(), routes.clone(), request)))));
        Ok(entrance)
    }

    fn now(&self) -> Time {
        HostsRun::now(self)
    }

    fn next_event(&mut self) -> Time {
        HostsRun::next_event(self)
    }

    fn advance(&mut self, until: Time) {
        self.run_some(until, INSTANTS);
    }

    fn complete_instant(&mut self) {
        self.run_until(HostsRun::now(self));
    }

    fn feed(&mut self, at: Time, input: OutsideInput) -> u64 {
        HostsRun::feed(self, at, input);
        0
    }

    fn drop_answers(&mut self) {
        self.take_outputs();
    }

    fn violation(&self) -> Option<&str> {
        self.overrun()
    }

    fn fact_count(&self) -> usize {
        self.hosts().iter().map(|host| host.facts().len()).sum()
    }

    fn faults(&self) -> Vec<FaultStatus<'_>> {
        let faults = HostsRun::faults(self).iter().map(|fault| FaultStatus {
            at: self.date(fault.at),
            until: fault.until.map(|until| self.date(until)),
            ends: fault.ends,
            is_cancelled: fault.is_cancelled(),
            description: &fault.description,
        });
        faults.collect()
    }

    fn check_targets(&self, faults: &OutsideInput) -> Result<(), String> {
        let OutsideInput::HostFaults(faults) = faults else { return Ok(()) };
        // The container of a later fault may not exist yet.
        for fault in faults.iter().filter(|fault| fault.at == Time::ZERO) {
            let ([Act::Crash { container, .. }], [host]) = (&fault.begin[..], &fault.hosts[..]) else { continue };
            let running = self.hosts()[*host].states().filter(|(_, state)| state.running && !state.restarting);
            let names: Vec<&str> = running.map(|(name, _)| name.as_str()).collect();
            if !names.contains(&container.as_str()) {
                let near = clustersim_manifest::suggestion(container, names);
                return Err(format!("no running container is named \"{:.128}\"{near}", container.as_str()));
            }
        }
        Ok(())
    }

    fn fault_of(&self, loss: &Loss) -> Result<Value, Failure> {
        let (names, shown) =
            (self.names(), |name: &Name| if name.is_empty() { Name::new("host") } else { name.clone() });
        let found = names.iter().find(|name| loss.domain == Domain::Node && *shown(name) == *loss.name);
        let unknown = || Failure::bad_request(format!("{loss} is no Docker host (expected node/{})", shown(&names[0])));
        let mut fault = power_loss(found.ok_or_else(unknown)?);
        fault["at"] = format_duration(loss.at.unwrap_or_default()).into();
        Ok(fault)
    }

    fn hosts(&self) -> Option<&HostsRun> {
        Some(self)
    }

    fn hosts_mut(&mut self) -> Option<&mut HostsRun> {
        Some(self)
    }

    fn cluster(&self) -> Option<&Run> {
        None
    }

    fn docker_clients(clients: &mut Clients) -> &mut Clients {
        clients
    }

    fn finish(self) -> Record {
        HostsRun::finish(self)
    }

    fn waiting(session: &Session<Self>) -> Waiting {
        session.clients.waiting()
    }

    fn feed_pending(session: &mut Session<Self>) {
        feed_pending(session);
    }

    fn deliver(session: &mut Session<Self>) -> Time {
        deliver(session);
        Time::NEVER
    }

    fn is_steady(session: &mut Session<Self>) -> bool {
        unrest(&session.run).next().is_none()
    }

    fn unrest(session: &mut Session<Self>) -> Vec<String> {
        unrest(&session.run).take(MOST_NAMED).collect()
    }

    fn digest(session: &mut Session<Self>) -> Digest {
        session.clients.digest(&session.run)
    }

    fn add_nodes(_: &mut Session<Self>, _: &Value) -> Result<Vec<String>, Failure> {
        Err(needs_cluster())
    }

    fn replace(session: &mut Session<Self>, run: HostsRun) {
        let record = std::mem::replace(&mut session.run, run).finish();
        let failed = record.expectations.iter().filter(|verdict| verdict.reached && !verdict.held);
        session.earlier_failures.extend(failed.map(|it| format!("an expectation failed: {}", it.description)));
        let steps = record.failed_steps.iter().filter(|step| !step.may_fail);
        session.earlier_failures.extend(steps.map(|step| format!("a step failed: {}", step.description)));
        hang_up_all(session);
    }

    fn snapshot(session: &Session<Self>) -> Record {
        let mut record = session.run.snapshot();
        record.expectations.retain(|verdict| verdict.reached && !verdict.held);
        record
    }
}

pub(crate) fn feed_pending<R: Simulation>(session: &mut Session<R>) {
    while let Some((host, connection, input)) = R::docker_clients(&mut session.clients).pending.pop_front() {
        // The answer may have ended meanwhile.
        let Some(reader) = R::docker_clients(&mut session.clients).readers.get(&connection) else { continue };
        if let Input::HangUp = input {
            R::docker_clients(&mut session.clients).readers.remove(&connection);
        } else {
            let activity = reader.activity;
            let now = session.run.now();
            session.clock.note_request(now, Some(activity));
            session.settled_at = if let Input::Open(_) = input { session.settled_at } else { now + SETTLING };
        }
        session.feed(Entry::Docker(host, connection, Box::new(input)));
    }
}

pub(crate) fn deliver<R: Simulation>(session: &mut Session<R>) {
    let now = session.now();
    let mut has_changed = false;
    for (connection, output) in session.run.hosts_mut().map(HostsRun::take_outputs).unwrap_or_default() {
        let Some(reader) = R::docker_clients(&mut session.clients).readers.get_mut(&connection) else { continue };
        // The lines of an open stream don't keep their client busy.
        if reader.is_awaited && !reader.is_job || !matches!(output, Output::Bytes(_)) {
            session.clock.note_answer(Some(reader.activity));
            has_changed |= matches!(reader.activity, Activity::Change);
        }
        reader.is_awaited = reader.is_job;
        session.news_at = now;
        let host = reader.host;
        let is_last = matches!(output, Output::End | Output::Cut);
        let is_too_slow = !is_last && reader.backlog.get() > BACKLOG_MAX;
        if let Output::Bytes(bytes) = &output {
            reader.backlog.set(reader.backlog.get() + bytes.len());
        }
        _ = reader.sender.send(output);
        if is_last || is_too_slow {
            R::docker_clients(&mut session.clients).readers.remove(&connection);
        }
        if is_too_slow {
            session.feed(Entry::Docker(host, connection, Box::new(Input::HangUp)));
        }
    }
    if has_changed && R::docker_clients(&mut session.clients).readers.values().any(|reader| !reader.is_awaited) {
        session.settled_at = now + SETTLING;
    }
    let is_broken = session.violation().is_some();
    if is_broken {
        R::docker_clients(&mut session.clients).readers.clear();
    }
    for (listener, host) in R::docker_clients(&mut session.clients)
        .listeners
        .iter()
        .zip(session.run.hosts().into_iter().flat_map(HostsRun::hosts))
    {
        let state = if is_broken { api::Listener::Refusing } else { host.listener() };
        listener.send_if_modified(|known| std::mem::replace(known, state) != state);
    }
}

impl Clients {
    pub fn waiting(&self) -> Waiting {
        let readers = &self.readers;
        let streams = readers.values().filter(|reader| !reader.is_awaited).count();
        Waiting { has_requests: streams < readers.len(), streams }
    }

    pub fn digest(&mut self, run: &HostsRun) -> Digest {
        let begun = run.faults().iter().flat_map(|fault| [Some(fault.at), fault.until]).flatten();
        let counts = (run.fact_count(), begun.filter(|at| run.date(*at) <= run.now()).count());
        self.digest.take_if(|(known, _)| *known != counts);
        self.digest.get_or_insert_with(|| (counts, run.snapshot().digest)).1
    }
}

/// Ends the connections of a run that a rewind has made.
pub(crate) fn hang_up_all<R: Simulation>(session: &mut Session<R>) {
    let clients = R::docker_clients(&mut session.clients);
    (clients.readers, clients.pending, clients.digest) = Default::default();
    for (host, connection) in session.run.hosts().map(HostsRun::connections).unwrap_or_default() {
        session.feed(Entry::Docker(host, connection, Box::new(Input::HangUp)));
    }
}
