//! The model of a listening container. It answers probes, hooks, the tools of other containers,
//! calls and published ports.
//!
//! `settings` reads the options and files of a well-known server, `start` finds why it ends at
//! once, and `site` which files it serves. All other software may listen on any port, and answers
//! with its own name.
//!
//! A TLS or protocol error looks like a refused connection. The next line of the tool's output
//! gives the real reason.

mod nginx;
mod options;
mod settings;
mod site;
mod start;
#[cfg(test)]
mod tests;

use clustersim_base::Duration;
use clustersim_base::words::some_of;
use clustersim_objects::images::{Contents, Files, Rejection, Role, StartFailure};
use clustersim_objects::pod::KubeletRequest;

use self::settings::Settings;
pub use self::settings::is_known_server;
use self::site::Site;
pub use self::site::default_page;
use super::disk::Disk;
use super::interior::Software;
use super::network::{Reply, Request};
use super::rehearsal::Rehearsal;
use crate::docker::launch::Context;

/// How long a server runs before it fails to start (our choice).
pub const FAILS_AFTER: Duration = Duration::from_millis(100);

/// What a container does with connections. The default is unknown software.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Listener {
    /// The main one is the first.
    sockets: Vec<Socket>,
    /// The container has no other sockets than these and `possible_ports`.
    is_complete: bool,
    possible_ports: Vec<u16>,
    shares_ports: bool,
    speech: Speech,
    site: Option<Site>,
    /// The image serves static files, but its settings may respond to any path.
    has_unread_paths: bool,
    /// A well-known server decides when the container ends.
    pub is_main: bool,
    /// The time that the commands before the server take.
    pub starts_after: Duration,
    failure: Option<StartFailure>,
    detaches_first: bool,
    least_mebibytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Socket {
    port: u16,
    is_loopback: bool,
}

/// The protocol of the main socket.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum Speech {
    #[default]
    Unknown,
    PlainHttp,
    Other,
}

/// A connection to the network namespace of a container.
#[derive(Clone, Copy, Debug, Default)]
pub struct Dial<'a> {
    /// `None` stands for the main port.
    pub port: Option<u16>,
    /// It goes to the loopback address.
    pub is_local: bool,
    /// Set if it carries a request of HTTP.
    pub path: Option<&'a str>,
    pub is_tls: bool,
    pub is_grpc: bool,
    /// The pod declares only other ports.
    pub is_undeclared: bool,
}

impl<'a> Dial<'a> {
    pub fn new(port: Option<u16>, is_local: bool, request: Option<&'a Request>) -> Dial<'a> {
        let is_tls = request.is_some_and(|request| request.is_tls);
        Dial { port, is_local, path: request.map(|request| request.path.as_str()), is_tls, ..Dial::default() }
    }

    pub fn of_kubelet(request: &'a KubeletRequest) -> Dial<'a> {
        let KubeletRequest { port, ref path, is_tls, is_grpc, is_undeclared } = *request;
        Dial { port: Some(port), is_local: false, path: path.as_deref(), is_tls, is_grpc, is_undeclared }
    }
}

/// Finds the listener of a network namespace that takes a connection, and returns its position.
pub fn accept(listeners: &[&Listener], dial: Dial) -> Result<usize, Rejection> {
    if let Some(position) = listeners.iter().position(|listener| listener.socket(dial.port).is_some()) {
        return listeners[position].check_connection(dial).map(|()| position);
    }
    let port = dial.port.unwrap_or_default();
    match listeners.iter().position(|listener| !listener.is_complete || listener.possible_ports.contains(&port)) {
        Some(position) if dial.is_undeclared && !listeners[position].is_complete => Err(Rejection::Undeclared { port }),
        Some(position) => Ok(position),
        None => {
            let sockets = listeners.iter().flat_map(|listener| &listener.sockets);
            Err(Rejection::Closed { port, listening: sockets.map(|socket| socket.port).collect() })
        }
    }
}

impl Listener {
    /// The listener of a container in which only simulated commands run.
    pub fn none() -> Listener {
        Listener { is_complete: true, ..Listener::default() }
    }

    /// The listener of the `software` that the command `line` of a container has come to.
    pub fn new(context: &Context, files: &mut Files, software: &Software, line: &[String]) -> Listener {
        let disk = Disk { inside: &context.inside(), workdir: &software.workdir, files };
        let has_entrypoint = software.words == line && !context.interior.skips_entrypoint;
        let Some(settings) = Settings::read(&disk, software, has_entrypoint) else {
            return Listener::of_stated(&context.interior.image);
        };
        let is_main = start::is_last(software, line);
        let server = &settings.server;
        let speaks_other = context.interior.image.role == Role::Server && !server.answers_http;
        let mut listener = Listener {
            sockets: settings.sockets.clone().unwrap_or_default(),
            is_complete: is_main && settings.sockets.is_some(),
            possible_ports: server.may_listen.clone(),
            shares_ports: server.shares_ports,
            speech: match settings.root {
                Some(_) => Speech::PlainHttp,
                None if speaks_other => Speech::Other,
                None => Speech::Unknown,
            },
            site: settings.root.as_deref().map(|root| Site::new(root, server, is_main)),
            has_unread_paths: settings.root.is_none() && context.interior.image.web_root.is_some(),
            is_main,
            starts_after: software.starts_after,
            failure: start::failure(&disk, &settings, software, has_entrypoint),
            detaches_first: server.detaches_first,
            least_mebibytes: server.least_mebibytes,
        };
        if let Some(site) = &mut listener.site {
            site.look(&disk);
        }
        listener
    }

    /// Unknown software, for which a scenario may state a folder of static files and its ports.
    fn of_stated(image: &Contents) -> Listener {
        let (Some(root), None) = (&image.web_root, &image.server) else { return Listener::default() };
        Listener {
            sockets: image.ports.iter().map(|port| Socket { port: *port, is_loopback: false }).collect(),
            is_complete: !image.ports.is_empty(),
            site: Some(Site::unchecked(root)),
            ..Listener::default()
        }
    }

    /// The listener of a new container that has these files and runs this command line.
    pub fn rehearse(context: &Context, files: Files, line: &[String]) -> Listener {
        let mut software = Rehearsal::software(line, context, files);
        Listener::new(context, &mut std::mem::take(&mut software.files), &software, line)
    }

    /// The same container, if its image may only stand in for other software. It then rejects
    /// nothing, but still serves the files that it has.
    pub fn doubted(&self) -> Listener {
        Listener { site: self.web_root().map(Site::unchecked), ..Listener::default() }
    }

    /// The same container, if its server fails to start.
    pub fn closed(&self) -> Listener {
        Listener { starts_after: self.starts_after, ..Listener::none() }
    }

    /// Notes that unknown commands may add files.
    pub fn expect_other_files(&mut self) {
        self.site = self.doubted().site;
    }

    pub fn web_root(&self) -> Option<&str> {
        self.site.as_ref().map(|site| site.root.as_str())
    }

    /// Whether its answers need no assumption about its ports.
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Whether it takes this connection or request only because its port or its file is not known.
    pub fn assumes(&self, dial: Dial) -> bool {
        if self.socket(dial.port).is_none() {
            return !self.is_complete;
        }
        match (&self.site, dial.path) {
            (Some(site), Some(path)) => self.is_main_port(dial.port) && site.assumes(path),
            (None, Some(_)) => self.has_unread_paths,
            (_, None) => false,
        }
    }

    pub fn has_sockets(&self) -> bool {
        !self.sockets.is_empty()
    }

    pub fn has_port(&self, port: u16) -> bool {
        self.socket(Some(port)).is_some()
    }

    /// Reads the served folder again. A server reads its settings only at its start.
    pub fn look(&mut self, context: &Context, files: &mut Files) {
        if let Some(site) = &mut self.site {
            site.look(&Disk { inside: &context.inside(), workdir: "/", files });
        }
    }

    /// Why the container ends at once. `others` run in its network namespace, and the limit is in
    /// bytes.
    pub fn start_failure(&self, others: &[&Listener], memory_limit: Option<u64>) -> Option<StartFailure> {
        if !self.is_main {
            return None;
        } else if memory_limit.is_some_and(|limit| limit < self.least_mebibytes << 20) {
            return Some(StartFailure::Memory { least_mebibytes: self.least_mebibytes });
        }
        let is_taken =
            |port| others.iter().any(|other| other.has_port(port) && !(self.shares_ports && other.shares_ports));
        let taken = self.sockets.first().filter(|socket| is_taken(socket.port));
        let in_use = taken.map(|socket| StartFailure::PortInUse { port: socket.port });
        if self.failure == Some(StartFailure::Background) && !self.detaches_first {
            return in_use.or(Some(StartFailure::Background));
        }
        self.failure.clone().or(in_use)
    }

    fn socket(&self, port: Option<u16>) -> Option<&Socket> {
        self.sockets.iter().find(|socket| port.is_none_or(|port| socket.port == port))
    }

    fn is_main_port(&self, port: Option<u16>) -> bool {
        self.socket(port) == self.sockets.first()
    }

    fn check_connection(&self, dial: Dial) -> Result<(), Rejection> {
        let Some(&Socket { port, is_loopback }) = self.socket(dial.port) else { return Ok(()) };
        if is_loopback && !dial.is_local {
            return Err(Rejection::OnlyLoopback { port });
        } else if !self.is_main_port(dial.port) {
            return Ok(());
        }
        match self.speech {
            Speech::PlainHttp | Speech::Other if dial.is_grpc => Err(Rejection::NoGrpc { port }),
            Speech::PlainHttp if dial.is_tls => Err(Rejection::NoTls { port }),
            Speech::Other if dial.path.is_some() => Err(Rejection::NoHttp { port }),
            Speech::PlainHttp | Speech::Other | Speech::Unknown => Ok(()),
        }
    }

    /// Answers the request on an [accepted](accept) connection. Returns the path of its static
    /// file, if there may be one.
    pub fn respond(&self, dial: Dial) -> Result<Option<String>, Rejection> {
        match (&self.site, dial.path) {
            (Some(site), Some(path)) if self.is_main_port(dial.port) => site.find(path).map(Some),
            _ => Ok(None),
        }
    }

    /// The same with a body. `who` names the container.
    pub fn reply(&self, dial: Dial, context: &Context, files: &mut Files, who: &str) -> Reply {
        let exposed = &context.interior.image.ports;
        let doubt = dial.port.filter(|port| !self.has_port(*port)).and_then(|port| doubt_about(port, exposed));
        let answers = format!("{who} answers{}", doubt.unwrap_or_default());
        match self.respond(dial) {
            Ok(Some(path)) => site::reply(&Disk { inside: &context.inside(), workdir: "/", files }, path, answers),
            Ok(None) => Reply::status(200, answers),
            Err(rejection) => Reply::rejected(who, &rejection),
        }
    }
}

/// Unknown software may listen on any port, but one that its image doesn't expose is suspect.
fn doubt_about(port: u16, exposed: &[u16]) -> Option<String> {
    if exposed.is_empty() || exposed.contains(&port) {
        return None;
    }
    let exposed = some_of(exposed.iter().map(u16::to_string));
    Some(format!(", but only if it listens on port {port}: its image exposes {exposed}"))
}
