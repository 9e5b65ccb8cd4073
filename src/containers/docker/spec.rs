//! The description of a container: what `docker create` is given.

use clustersim_base::{Duration, Name, SortedMap};

use super::api::Asked;
use super::client::options::Config;
use super::engine::endpoints::{Binding, Endpoint};
use super::images::usage::ImageUse;
use super::program::Program;
use super::signal::Signal;
use crate::shell::tools;

/// The release of Docker Engine whose behaviour is simulated. `docs/reference/docker.md`
/// lists the differences.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DockerVersion {
    /// Debian's 20.10.24, as recorded in `tests/docker-cases`.
    V20_10,
    /// Docker's current documentation.
    #[default]
    Current,
}

impl DockerVersion {
    /// All releases with their names in scenario files.
    pub const ALL: [(&'static str, DockerVersion); 2] =
        [("20.10", DockerVersion::V20_10), ("current", DockerVersion::Current)];

    /// The release with this name.
    pub fn named(name: &str) -> Option<DockerVersion> {
        DockerVersion::ALL.into_iter().find(|(known, _)| *known == name).map(|(_, version)| version)
    }
}

/// A container as it was created.
#[derive(Clone, Debug, PartialEq)]
pub struct ContainerSpec {
    pub name: Name,
    pub image: String,
    /// What the first process of the container does.
    pub program: Program,
    pub restart: RestartPolicy,
    /// `None` if neither the image nor the user gave a check, or if it was turned off.
    pub health: Option<HealthCheck>,
    /// Where the results of the health check come from.
    pub probe: Probe,
    /// Probes are left out while their result cannot change. They then have no events.
    pub probe_rests: bool,
    /// `--stop-signal`. `None` sends TERM.
    pub stop_signal: Option<Signal>,
    /// `--stop-timeout`. `None` waits 10 s.
    pub stop_timeout: Option<Grace>,
    /// `--init`: a small init process forwards signals and is process 1.
    pub init: bool,
    /// `--rm`: the engine removes the container when it ends.
    pub auto_remove: bool,
    pub limits: Limits,
    /// The networks in the order in which the engine connects them. Empty: `bridge`.
    pub networks: Vec<Name>,
    /// Further names in DNS: its Compose service, or `--network-alias`.
    pub aliases: Vec<Name>,
    /// Its places on the networks whose addresses matter.
    pub endpoints: Vec<Endpoint>,
    pub bindings: Vec<Binding>,
    /// `-u`, which must exist in the image.
    pub user: Option<String>,
    pub config: Config,
    pub image_use: ImageUse,
    pub contents: std::sync::Arc<clustersim_objects::images::Contents>,
    /// The command line for which `program` stands, if it is known.
    pub words: Vec<String>,
    /// Set if a client of the Engine API has created it.
    pub asked: Option<Box<Asked>>,
}

impl ContainerSpec {
    /// A container with Docker's defaults.
    pub fn new(name: &str, image: &str, program: Program) -> ContainerSpec {
        ContainerSpec {
            name: Name::new(name),
            image: image.to_owned(),
            program,
            restart: RestartPolicy::No,
            health: None,
            probe: Probe::Guessed,
            probe_rests: false,
            stop_signal: None,
            stop_timeout: None,
            init: false,
            auto_remove: false,
            limits: Limits::default(),
            networks: Vec::new(),
            aliases: Vec::new(),
            endpoints: Vec::new(),
            bindings: Vec::new(),
            user: None,
            config: Config::default(),
            image_use: ImageUse::default(),
            asked: None,
            contents: Default::default(),
            words: Vec::new(),
        }
    }
}

/// How long `docker stop` waits between the stop signal and KILL.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Grace {
    For(Duration),
    /// `-t -1`: never sends KILL.
    Forever,
}

/// `--restart`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RestartPolicy {
    #[default]
    No,
    /// Restarts after an exit code other than 0, at most `max_retries` times (0: without limit).
    OnFailure {
        max_retries: u32,
    },
    Always,
    UnlessStopped,
}

/// `--health-*`, with Docker's defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HealthCheck {
    /// The command that is run in the container. `["sh", "-c", ...]` for the shell form.
    pub test: Vec<String>,
    /// The wait before the first probe, and between the end of one probe and the next.
    pub interval: Duration,
    pub timeout: Duration,
    /// Failures in a row that make the container unhealthy.
    pub retries: u32,
    /// Failures of probes that begin in this time after the start don't count.
    pub start_period: Duration,
    /// The interval during the start period, in releases that have it.
    pub start_interval: Duration,
}

impl HealthCheck {
    /// A check with the defaults of moby `daemon/health.go`.
    pub fn new(test: Vec<String>) -> HealthCheck {
        HealthCheck {
            test,
            interval: Duration::from_secs(30),
            timeout: Duration::from_secs(30),
            retries: 3,
            start_period: Duration::ZERO,
            start_interval: Duration::from_secs(5),
        }
    }
}

/// Where the result of a probe comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Probe {
    /// Its command is simulated if the interpreter knows it.
    Guessed,
    /// It succeeds while the program is ready.
    Assumed,
    /// Its command is simulated, and always does the same.
    Simulated,
    /// It fails while the program is not ready, and is simulated otherwise.
    OnceReady,
    /// Its command is simulated, and reads files that the program writes.
    WithFiles,
    /// It cannot succeed, whatever the unknown tools in it do.
    Fails,
}

/// Limits on resources. `None` means no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Limits {
    /// `--cpus`, in thousandths of a core.
    pub milli_cpus: Option<u64>,
    /// `--cpu-shares`. `None` is 1024.
    pub cpu_shares: Option<u64>,
    /// `-m`, in bytes.
    pub memory: Option<u64>,
}

/// What is known about an image.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Image {
    /// The default command line.
    pub command: Vec<String>,
    /// Files that are no tools, by path.
    pub files: SortedMap<String, FileKind>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileKind {
    Program,
    /// It may be executed, but the kernel does not know its format.
    UnknownFormat,
    /// It may not be executed.
    Data,
    Folder,
}

/// Folders that every image with a shell has, and files that the engine puts there.
pub(crate) const FOLDERS: [&str; 11] =
    ["/", "/bin", "/dev", "/etc", "/home", "/proc", "/root", "/sys", "/tmp", "/usr", "/var"];
pub const DATA: [&str; 5] = ["/etc/group", "/etc/hostname", "/etc/hosts", "/etc/passwd", "/etc/resolv.conf"];

impl Image {
    /// What there is at a path. `None`: nothing.
    pub fn kind_of(&self, path: &str) -> Option<FileKind> {
        let is_tool = || {
            let (folder, name) = path.rsplit_once('/')?;
            let has_tools = matches!(folder, "/bin" | "/sbin" | "/usr/bin" | "/usr/sbin");
            (has_tools && tools::exists(name)).then_some(FileKind::Program)
        };
        let usual = || match path {
            folder if FOLDERS.contains(&folder) => Some(FileKind::Folder),
            file if DATA.contains(&file) => Some(FileKind::Data),
            _ => None,
        };
        self.files.get(path).copied().or_else(is_tool).or_else(usual)
    }
}
