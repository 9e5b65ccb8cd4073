//! The Engine API of a host, without I/O.
//!
//! A server calls [`super::host::Host::serve`] once. It then passes what its clients do to
//! [`super::host::Host::input`], and sends them the [`super::host::Host::outputs`] after each input
//! and each wake. Equal inputs at equal times give equal outputs.
//!
//! A route that changes a container sends the engine the same request as a step of a scenario. In
//! turn, the engine calls the `serve_` functions, which continue the open answers. They do nothing
//! on a host that is not served.

mod archives;
mod create;
mod events;
mod execs;
mod fields;
mod inspect;
mod mounts;
mod networks;
mod operations;
pub mod parameters;
mod processes;
pub mod reply;
mod software;
mod streams;
mod system;
mod terminal;
mod volumes;
pub mod wire;

use clustersim_base::{Name, SortedMap, Time};
use serde_json::{Value, json};

pub use self::create::Asked;
use self::events::Events;
use self::execs::Execs;
use self::mounts::SharedFolder;
use self::operations::{Condition, Pending, Pruning};
use self::parameters::Calendar;
use self::reply::{ApiError, Outbox, Reply, Routed};
use self::streams::{Log, Pipes, Reader};
use self::terminal::Typist;
pub use self::wire::{Body, Connection, Head, Input, Listener, Output, Request};
use super::engine::{Engine, Power, Timer};
use super::host::HostPlan;
use super::spec::ContainerSpec;
use super::story::Story;

/// The newest and the oldest version of the API that are served.
pub const API_VERSION: &str = "1.45";
const OLDEST_VERSION: &str = "1.41";
/// The release of Docker Engine whose answers were recorded.
pub const ENGINE_VERSION: &str = "26.1.5";

/// What an engine keeps for the clients of its API.
#[derive(Debug, Default)]
pub struct Served {
    /// Whether a server passes requests on. Otherwise nothing is kept here.
    pub is_on: bool,
    /// Whether the engine last ended without removing its socket.
    pub was_killed: bool,
    /// Whether a client has been told what pulled images lack.
    pub has_explained_images: bool,
    pub calendar: Calendar,
    pub outbox: Outbox,
    host: Name,
    /// The name of the Compose project that the scenario starts.
    project: Option<String>,
    /// By the index of each container that exists.
    entries: SortedMap<usize, Entry>,
    /// The requests to the engine that clients wait for, by token.
    pending: SortedMap<u64, (Connection, Pending)>,
    prunings: SortedMap<Connection, Pruning>,
    typists: SortedMap<Connection, Typist>,
    events: Events,
    execs: Execs,
    /// The files of volumes and of mounted folders, by their paths on the host.
    folders: SortedMap<String, SharedFolder>,
    /// The number of names that the engine has made up.
    names: usize,
}

/// What clients can see of one container, besides its state.
#[derive(Debug)]
struct Entry {
    pipes: Pipes,
    log: Log,
    waiters: Vec<(Connection, Condition)>,
    /// Its settings for each network, as a client has sent them.
    endpoints: SortedMap<Name, Value>,
    /// The paths on the host and in the container of each folder that it shares.
    shared: Vec<(String, String)>,
    has_mounted: bool,
}

/// How an answer goes on at a later time.
#[derive(Debug)]
pub(super) struct Due(Box<Next>);

#[derive(Debug)]
enum Next {
    End,
    /// The next statistics of a container, with the time of the previous ones.
    Sample {
        at: usize,
        before: Time,
        streams: bool,
    },
    /// An attached client gets the log. It then follows the run after this many exits, if any.
    Replay {
        at: usize,
        reader: Reader,
        exits: Option<u32>,
    },
}

/// The two numbers of a version.
fn numbered(version: &str) -> (u32, u32) {
    let mut numbers = version.split('.').map(|number| number.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

fn check_version(version: &str) -> Result<(), ApiError> {
    let why = if numbered(version) > numbered(API_VERSION) {
        format!("too new. Maximum supported API version is {API_VERSION}")
    } else if numbered(version) < numbered(OLDEST_VERSION) {
        format!(
            "too old. Minimum supported API version is {OLDEST_VERSION}, please upgrade your client to a newer version"
        )
    } else {
        return Ok(());
    };
    Err(ApiError::invalid(format!("client version {version} is {why}")))
}

impl Served {
    pub(super) fn new(plan: &HostPlan) -> Served {
        let project = plan.project.as_ref().map(|project| project.name.clone());
        Served { host: plan.name.clone(), project, ..Served::default() }
    }

    /// Cuts all connections, and forgets what an engine keeps in its memory.
    pub(super) fn cut_all(&mut self) {
        while let Some(connection) = self.outbox.open.first().copied() {
            self.outbox.cut(connection);
        }
        self.prunings.clear();
        self.typists.clear();
        (self.events, self.execs) = Default::default();
    }

    /// Gives a container of the scenario's project the labels by which Docker Compose finds it.
    pub(super) fn label_for_compose(&self, spec: &mut ContainerSpec, story: &Story) {
        let Some(project) = self.project.as_deref().filter(|_| self.is_on) else { return };
        let is_replica = |service: &&Name| spec.name.starts_with(&format!("{project}-{service}-"));
        let Some(service) = story.services.get(&spec.name).or(spec.aliases.first().filter(is_replica)) else { return };
        let number = spec.name.rsplit('-').next().filter(|it| it.parse::<u32>().is_ok()).unwrap_or("1");
        let labels = [
            ("project", project),
            ("service", service),
            ("container-number", number),
            ("oneoff", "False"),
            ("config-hash", ""),
        ];
        spec.config.labels.extend(labels.map(|(name, value)| (format!("com.docker.compose.{name}"), value.to_owned())));
    }

    /// The settings of a network that the scenario names.
    pub(super) fn compose_network(&self, name: &str) -> Value {
        let key = self.project.as_ref().and_then(|project| name.strip_prefix(project)?.strip_prefix('_'));
        let labels = |key| json!({"com.docker.compose.project": self.project, "com.docker.compose.network": key});
        json!({"Labels": key.map(labels)})
    }
}

impl Engine {
    pub(super) fn serve(&mut self, zero: u64) {
        (self.served.is_on, self.served.calendar.zero) = (true, zero);
        self.serve_built_in_networks();
    }

    pub(super) fn input(&mut self, now: Time, connection: Connection, input: Input) {
        self.cause = None;
        let Input::Open(request) = input else {
            if matches!(input, Input::HangUp) {
                self.served.outbox.open.remove(&connection);
            }
            self.take_input(now, connection, &input);
            return self.image_input(now, connection, input);
        };
        self.served.outbox.open.insert(connection);
        if self.power != Power::On {
            return self.served.outbox.cut(connection);
        }
        let routed = self.route(now, connection, &request);
        self.served.outbox.reply(connection, routed);
    }

    fn route(&mut self, now: Time, connection: Connection, request: &Request) -> Routed {
        request.version().map_or(Ok(()), check_version)?;
        let path: Vec<&str> = request.route().split('/').skip(1).collect();
        match (request.method.as_str(), &path[..]) {
            (_, ["images" | "build" | "commit" | "auth" | "distribution", ..])
            | ("GET", ["containers", _, "export"]) => self.image_route(now, connection, request),
            ("GET" | "HEAD", ["_ping"]) => self.ping(connection),
            ("GET", ["version"]) => Reply::ok(system::version()),
            ("GET", ["info"]) => Reply::ok(self.info(now)),
            ("GET", ["system", "df"]) => self.disk_usage(now, request),
            ("GET", ["events"]) => self.watch_events(now, connection, request),
            ("GET", ["containers", "json"]) => self.list_containers(now, request),
            ("POST", ["containers", "create"]) => self.create_for_client(now, connection, request),
            ("POST", ["containers", "prune"]) => self.prune_containers(now, connection, request),
            ("DELETE", ["containers", name, alias]) if request.flag("link") => self.remove_link(name, alias),
            ("DELETE", ["containers", name]) | ("DELETE", ["containers", "", name]) => {
                self.remove_for_client(now, connection, name, request)
            }
            // A name may have its slash.
            (_, ["containers", name, verb] | ["containers", "", name, verb]) => {
                self.container_route(now, connection, (name, verb), request)
            }
            (_, ["containers", _, "attach", "ws"]) => Err(ApiError::not_simulated("attaching over a WebSocket")),
            ("POST", ["exec", id, "start"]) => self.start_exec_for_client(now, connection, id, request),
            ("POST", ["exec", id, "resize"]) => self.resize_exec(id, request),
            ("GET", ["exec", id, "json"]) => self.inspect_exec(id),
            (_, ["networks", rest @ ..]) => self.network_route(now, connection, rest, request),
            (_, ["volumes", rest @ ..]) => self.volume_route(now, rest, request),
            (method, path) => system::refusal(method, path),
        }
    }

    fn container_route(&mut self, now: Time, connection: Connection, path: (&str, &str), request: &Request) -> Routed {
        let (name, verb) = path;
        let at = self.container(name);
        match (request.method.as_str(), verb) {
            ("GET", "json") => Reply::ok(self.inspect_container(at?, request.flag("size"))),
            ("GET", "logs") => self.send_logs(now, connection, at?, request),
            ("GET", "top") => self.top(at?, request),
            ("GET", "stats") => self.stats(now, connection, at?, request),
            ("GET", "changes") => Reply::ok(self.changes(at?)),
            ("GET" | "HEAD", "archive") => self.read_archive(now, connection, at?, request),
            ("PUT", "archive") => self.write_archive(now, at?, request),
            ("POST", "attach") => self.attach(now, connection, at?, request),
            ("POST", "resize") => self.resize(now, at?, request),
            ("POST", "exec") => self.create_exec(now, at?, request),
            ("POST", "wait") => self.wait(connection, at?, request),
            ("POST", "kill") => self.kill_for_client(now, connection, name, request),
            ("POST", "start" | "stop" | "restart" | "pause" | "unpause" | "rename" | "update") => {
                self.change_for_client(now, connection, (at?, verb), request)
            }
            (_, "checkpoints") => Err(ApiError::not_simulated("a checkpoint")),
            _ => Err(ApiError::no_route()),
        }
    }

    /// The container with this name, or whose id begins like this.
    pub(super) fn container(&self, name: &str) -> Result<usize, ApiError> {
        let mut found = self.with_id(name).filter(|_| !name.is_empty());
        match self.find(name).map_or_else(|| (found.next(), found.next()), |at| (Some(at), None)) {
            (Some(at), None) => Ok(at),
            (Some(_), Some(_)) => Err(ApiError::invalid(format!("multiple IDs found with provided prefix: {name}"))),
            (None, _) => Err(ApiError::not_found(format!("No such container: {name}"))),
        }
    }

    /// Fails unless a container has a process. It may be paused.
    fn check_running(&self, at: usize) -> Result<(), ApiError> {
        let (id, state) = (&self.containers[at].id, self.containers[at].visible());
        if state.restarting {
            Err(ApiError::conflict(format!("Container {id} is restarting, wait until the container is running")))
        } else if state.running {
            Ok(())
        } else {
            Err(ApiError::conflict(format!("container {id} is not running")))
        }
    }

    fn continue_at(&mut self, due: Time, connection: Connection, next: Next) {
        self.at(due, Timer::Client(connection, Due(Box::new(next))));
    }

    pub(super) fn continue_answer(&mut self, now: Time, connection: Connection, Due(next): Due) {
        match *next {
            _ if !self.served.outbox.is_open(connection) => {}
            Next::End => self.served.outbox.end(connection),
            Next::Sample { at, before, streams } => self.sample(now, connection, at, (Some(before), streams)),
            Next::Replay { at, reader, exits } => self.replay(at, reader, exits),
        }
    }

    pub(super) fn serve_creation(&mut self, now: Time, at: usize) {
        if !self.served.is_on {
            return;
        }
        let spec = &self.containers[at].spec;
        let entry = Entry {
            pipes: Pipes::of_container(&spec.config),
            log: Log::of_container(&spec.config),
            waiters: Vec::new(),
            endpoints: spec.asked.as_ref().map(|asked| asked.endpoints.clone()).unwrap_or_default(),
            shared: self.shared_folders(at),
            has_mounted: false,
        };
        self.served.entries.insert(at, entry);
        self.join_folders(now, at);
    }

    pub(super) fn serve_launch(&mut self, now: Time, at: usize) {
        self.publish_mounts(now, at, true);
        if self.containers[at].sandbox.behaviour().is_some() {
            self.explain_behaviour(now, at);
        }
    }

    /// A run has ended, or a start has failed.
    pub(super) fn serve_exit(&mut self, now: Time, at: usize) {
        self.publish_mounts(now, at, false);
        self.close_streams(now, at);
        self.end_waits(at, false);
    }

    pub(super) fn serve_removal(&mut self, now: Time, at: usize) {
        self.close_streams(now, at);
        self.end_waits(at, true);
        if self.served.entries.remove(&at).is_some() {
            self.served.forget_execs(at);
            self.drop_volumes(at).iter().for_each(|name| self.served.volume_removed(now, name));
        }
    }

    pub(super) fn outputs(&mut self) -> Vec<(Connection, Output)> {
        std::mem::take(&mut self.served.outbox.outputs)
    }

    pub(super) fn listener(&self) -> Listener {
        match self.power {
            Power::On => Listener::Accepting,
            Power::Ending | Power::Off | Power::Starting if self.served.was_killed => Listener::Refusing,
            Power::Ending | Power::Off | Power::Starting => Listener::Gone,
        }
    }
}
