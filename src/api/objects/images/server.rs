//! The column `server` of the table of images, and the ways in which such a server fails.
//! `containers/shell/server` applies it to a container.

use std::fmt;

use clustersim_base::words::listed;
use serde::{Deserialize, Serialize};

/// How the software of an image starts and listens.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Server {
    /// Other names of its program.
    pub programs: Vec<String>,
    /// Its TCP ports on all addresses, the main one first. Empty if they are not known.
    pub listens: Vec<u16>,
    pub listens_locally: Vec<u16>,
    /// The ports that only some tags open.
    pub may_listen: Vec<u16>,
    /// It sets `SO_REUSEPORT`.
    pub shares_ports: bool,
    /// Set if it reads its options with getopt: the letters of those that have no value.
    pub flags: Option<String>,
    /// The options and environment variables that set the main port, and its address.
    pub port_options: Vec<String>,
    pub address_options: Vec<String>,
    /// Paths, environment variables and beginnings of options. If a container has one of them, its
    /// ports and the paths that it writes are not known.
    pub settings: Vec<String>,
    /// The `listen` directives below `/etc/nginx` are read.
    pub is_nginx: bool,
    /// The directives in the main file of its image, as far as the command line could repeat them.
    pub directives: Vec<String>,
    /// Its main port has another protocol, but gives a request of HTTP a polite response.
    pub answers_http: bool,
    /// The folder of its applications, which is empty in the image.
    pub empty_root: Option<String>,
    /// The status for a folder without `index.html`.
    pub folder_status: Option<u16>,
    /// It goes into the background unless its command line has one of these phrases. A phrase has
    /// whole words, and `*` stands for any beginning of one.
    pub foreground: Vec<String>,
    /// It goes into the background if its command line has one of these phrases.
    pub background: Vec<String>,
    /// It does so before it opens its ports, so its exit code does not tell that one is in use.
    pub detaches_first: bool,
    /// A file of settings that the image lacks.
    pub needs_file: Option<String>,
    pub writes: Vec<Written>,
    /// The capabilities that the program needs as root, and those that the entrypoint needs.
    pub capabilities: Vec<String>,
    pub entrypoint_capabilities: Vec<String>,
    /// It relies on the entrypoint to change to another user, unless it gets one of `user_options`.
    pub refuses_root: bool,
    pub user_options: Vec<String>,
    /// The entrypoint adds this option. Without it, the server listens only on 127.0.0.1.
    pub public_option: Option<String>,
    pub moved_data: Option<MovedData>,
    /// A cautious estimate of the memory below which it can't start.
    pub least_mebibytes: u64,
}

/// The folder in which earlier versions kept their data. The entrypoint refuses a mount there.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MovedData {
    pub from: String,
    pub to: String,
    /// The environment variable that chooses the folder, and so turns the check off.
    pub unless: String,
}

/// A file or folder that a server creates at its start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Written {
    pub folder: String,
    pub name: String,
    /// The owner of the folder in the image, and whether all users may write to that.
    pub owner: u64,
    pub is_open: bool,
    /// The server's user must own the folder.
    pub must_own: bool,
    /// Only the entrypoint creates it, so the server needs a folder that has it already.
    pub is_of_entrypoint: bool,
    /// The options, directives and environment variables that choose another path.
    pub moved_by: Vec<String>,
    /// A phrase of the command line, without which the server does not write it.
    pub only_with: String,
}

impl Server {
    /// The environment variables that it reads.
    pub fn variables(&self) -> impl Iterator<Item = &String> {
        let of_paths = self.writes.iter().flat_map(|written| &written.moved_by);
        let all = self.settings.iter().chain(&self.port_options).chain(of_paths);
        all.filter(|name| name.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'_'))
    }
}

/// Why a connection or a request to a running container fails. Records store it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rejection {
    Closed {
        port: u16,
        listening: Vec<u16>,
    },
    /// Unknown software is assumed to listen only on the ports that its pod names.
    Undeclared {
        port: u16,
    },
    OnlyLoopback {
        port: u16,
    },
    NoHttp {
        port: u16,
    },
    NoGrpc {
        port: u16,
    },
    NoTls {
        port: u16,
    },
    NoFile {
        path: String,
        status: u16,
    },
    Unreadable {
        path: String,
    },
}

impl Rejection {
    /// `None` if the client gets no response.
    pub fn status(&self) -> Option<u16> {
        match self {
            Rejection::NoFile { status, .. } => Some(*status),
            Rejection::Unreadable { .. } => Some(403),
            Rejection::Closed { .. }
            | Rejection::Undeclared { .. }
            | Rejection::OnlyLoopback { .. }
            | Rejection::NoHttp { .. }
            | Rejection::NoGrpc { .. }
            | Rejection::NoTls { .. } => None,
        }
    }

    pub fn remedy(&self) -> String {
        match self {
            Rejection::Closed { listening, .. } => match listening.first() {
                Some(port) => format!("use the port {port}, or configure the server"),
                None => "start a server in the container, or describe one with serviceTime".to_owned(),
            },
            Rejection::Undeclared { port } => format!("correct the port, or declare containerPort {port}"),
            Rejection::OnlyLoopback { .. } => "let the server listen on 0.0.0.0".to_owned(),
            Rejection::NoHttp { .. } | Rejection::NoGrpc { .. } => "use a tcpSocket or exec probe".to_owned(),
            Rejection::NoTls { .. } => "use the scheme HTTP".to_owned(),
            Rejection::NoFile { path, .. } => format!("correct the path, or provide {path}"),
            Rejection::Unreadable { path } => format!("let all users read {path}"),
        }
    }
}

/// The predicate of a sentence whose subject is a container or a pod.
impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Rejection::Closed { listening, .. } if listening.is_empty() => f.write_str("opens no port"),
            Rejection::Closed { port, listening } => {
                let ports = listed(&Vec::from_iter(listening.iter().map(u16::to_string)));
                write!(f, "listens on port {ports}, not on {port}")
            }
            Rejection::Undeclared { port } => write!(f, "declares other ports than {port}"),
            Rejection::OnlyLoopback { port } => write!(f, "listens on port {port} only at its own 127.0.0.1"),
            Rejection::NoHttp { port } => write!(f, "does not speak HTTP on port {port}"),
            Rejection::NoGrpc { port } => write!(f, "does not speak gRPC on port {port}"),
            Rejection::NoTls { port } => write!(f, "does not speak TLS on port {port}"),
            Rejection::NoFile { path, .. } => write!(f, "has no file {path}"),
            Rejection::Unreadable { path } => write!(f, "may not read {path}"),
        }
    }
}

/// Why the container of a well-known server ends at once. Records store it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StartFailure {
    PortInUse { port: u16 },
    ReadOnly { folder: String },
    Denied { folder: String },
    NotOwner { folder: String },
    Capability { name: String },
    AsRoot,
    NoSettings { path: String },
    Memory { least_mebibytes: u64 },
    Background,
    NoData { folder: String },
    OldMount { folder: String, instead: String },
    Repeated { directive: String },
}

impl StartFailure {
    pub fn is_out_of_memory(&self) -> bool {
        matches!(self, StartFailure::Memory { .. })
    }

    /// A few servers have other codes than 1 for their errors.
    pub fn exit_code(&self) -> i32 {
        if self.is_out_of_memory() { 137 } else { i32::from(*self != StartFailure::Background) }
    }

    pub fn remedy(&self) -> String {
        match self {
            StartFailure::PortInUse { .. } => "give one of the servers another port".to_owned(),
            StartFailure::ReadOnly { folder } | StartFailure::Denied { folder } => {
                format!("mount a writable volume at {folder}")
            }
            StartFailure::NotOwner { folder } => format!("keep the data in a folder below {folder}"),
            StartFailure::Capability { name } => format!("add the capability {name}, or run it as another user"),
            StartFailure::AsRoot | StartFailure::NoData { .. } => {
                "keep the entrypoint of the image, and give it only arguments".to_owned()
            }
            StartFailure::OldMount { instead, .. } => format!("mount the volume at {instead}, and migrate its data"),
            StartFailure::Repeated { directive } => {
                format!("keep {directive} either in nginx.conf or in the option -g of the command")
            }
            StartFailure::NoSettings { path } => format!("provide {path}"),
            StartFailure::Memory { .. } => "raise the memory limit".to_owned(),
            StartFailure::Background => "keep the server in the foreground".to_owned(),
        }
    }
}

impl fmt::Display for StartFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the server ")?;
        match self {
            StartFailure::PortInUse { port } => write!(f, "can't listen on port {port}: Address already in use"),
            StartFailure::ReadOnly { folder } => write!(f, "can't write to {folder}: Read-only file system"),
            StartFailure::Denied { folder } => write!(f, "can't write to {folder}: Permission denied"),
            StartFailure::NotOwner { folder } => write!(f, "does not own {folder}: Operation not permitted"),
            StartFailure::Capability { name } => write!(f, "lacks the capability {name}: Operation not permitted"),
            StartFailure::Repeated { directive } => {
                write!(f, "refuses its settings: \"{directive}\" directive is duplicate")
            }
            StartFailure::AsRoot => f.write_str("refuses to run as root"),
            StartFailure::NoData { folder } => write!(f, "finds no initialised data in {folder}"),
            StartFailure::OldMount { folder, .. } => {
                write!(f, "refuses a mount at {folder}, which only earlier versions use")
            }
            StartFailure::NoSettings { path } => write!(f, "finds no complete configuration in {path}"),
            StartFailure::Memory { least_mebibytes } => write!(f, "needs at least {least_mebibytes}Mi of memory"),
            StartFailure::Background => f.write_str("goes into the background, so its container ends"),
        }
    }
}
