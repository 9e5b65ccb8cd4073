//! The load on API servers: who sends a request, the requests whose objects are only counted, what
//! a server lacks when it is overloaded, and its figures.

use std::fmt;

use clustersim_base::words::grouped;
use clustersim_base::{Duration, Histogram, Name, Time};
use clustersim_objects::Kind;
use serde::{Deserialize, Serialize};

use super::user::UserInfo;

/// Upstream's objective for the latency of writes and gets (kubernetes/community,
/// `sig-scalability/slos`).
pub const OBJECTIVE: Duration = Duration::from_secs(1);
/// The same for lists.
pub const LIST_OBJECTIVE: Duration = Duration::from_secs(30);

/// The sender of a request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Sender {
    /// What reports call it and its like: a workload, or all kubelets.
    pub client: Name,
    pub user: UserInfo,
}

/// A resource of the API, whether or not the simulation has objects of it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ApiResource {
    /// The plural, such as `pods`.
    pub name: Name,
    pub group: Name,
    /// `None` if its objects are only counted.
    pub kind: Option<Kind>,
}

impl ApiResource {
    pub fn of(kind: Kind) -> ApiResource {
        ApiResource { name: Name::new(kind.resource()), group: Name::new(kind.group()), kind: Some(kind) }
    }
}

/// A request that costs what a real one does, but whose answer has no objects.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Counted {
    pub resource: ApiResource,
    pub selection: Selection,
    pub action: CountedAction,
}

/// The objects of a resource that a request is about.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Selection {
    Cluster,
    Namespace(Name),
    Node(Name),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CountedAction {
    Get,
    /// A patch of one object. Without a size, the object is like the stored ones.
    Write {
        size: Option<u64>,
    },
    List {
        source: ListSource,
        encoding: Encoding,
    },
    /// It is only answered with an error: `Expired` if the server has started since the client's
    /// last watch broke.
    Watch {
        broke_at: Option<Time>,
        has_events: bool,
    },
}

/// How a server makes a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ListSource {
    Cache,
    /// As the initial events of a watch.
    Stream,
    Etcd,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Encoding {
    Json,
    Protobuf,
}

/// The verbs that FlowSchemas tell apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum ApiVerb {
    Get,
    List,
    Watch,
    Create,
    Update,
    Patch,
    Delete,
}

impl ApiVerb {
    pub const fn name(self) -> &'static str {
        match self {
            ApiVerb::Get => "get",
            ApiVerb::List => "list",
            ApiVerb::Watch => "watch",
            ApiVerb::Create => "create",
            ApiVerb::Update => "update",
            ApiVerb::Patch => "patch",
            ApiVerb::Delete => "delete",
        }
    }
}

/// The requests of one client with one verb and resource.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct RequestClass {
    pub client: Name,
    pub verb: ApiVerb,
    pub resource: Name,
}

impl fmt::Display for RequestClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the requests of {} to {} {}", self.client, self.verb.name(), self.resource)
    }
}

/// Why an API server or a member of etcd can't answer in time.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Strain {
    pub lack: Shortage,
    /// The requests that take most of what is lacking. `None` if none is open.
    pub by: Option<RequestClass>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Shortage {
    Cpu,
    /// The seats of a priority level. `lacks_cpu`: they are held for longer, since the cores are
    /// busy, too.
    Seats {
        level: Name,
        lacks_cpu: bool,
    },
    /// The server is killed. `cached` bytes of its `limit` were the caches of stored objects.
    Memory {
        limit: u64,
        cached: u64,
    },
    /// A member answers nothing while it rewrites the bytes in use.
    Defragmentation {
        bytes: u64,
    },
}

/// `1,200 MB`
pub fn megabytes(bytes: u64) -> String {
    format!("{} MB", grouped((bytes + 500_000) / 1_000_000))
}

/// `8Gi`, `2.1Gi`
pub fn gibibytes(bytes: u64) -> String {
    format!("{}Gi", (bytes as f64 / f64::from(1 << 30) * 10.0).round() / 10.0)
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shortage::Cpu => f.write_str("ran out of CPU"),
            Shortage::Seats { level, lacks_cpu: true } => {
                write!(f, "ran out of CPU, and of seats in the level {level}")
            }
            Shortage::Seats { level, lacks_cpu: false } => write!(f, "ran out of seats in the level {level}"),
            Shortage::Memory { limit, cached } => {
                write!(f, "ran out of memory ({}, with caches of {})", gibibytes(*limit), gibibytes(*cached))
            }
            Shortage::Defragmentation { bytes } => {
                write!(f, "answered nothing while it defragmented {}", megabytes(*bytes))
            }
        }
    }
}

impl fmt::Display for Strain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.by {
            Some(class) => write!(f, "{} under {class}", self.lack),
            None => self.lack.fmt(f),
        }
    }
}

/// An API server in the time since its last sample.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ApiSample {
    /// The mean, in thousandths of a core of normal speed.
    pub cpu_milli: u64,
    /// The next three are the highest values.
    pub memory_bytes: u64,
    pub seats: u32,
    pub queued: u32,
    pub answered: u64,
    pub refused: u64,
    /// The 99th percentile of writes and gets, and that of lists.
    pub latency_p99: Option<Duration>,
    pub list_latency_p99: Option<Duration>,
}

/// What has become of the requests of one class.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RequestTally {
    /// The priority level of the last one.
    pub level: Name,
    /// The attempts that got 429.
    pub refused: u64,
    /// The attempts that the client or the server gave up.
    pub timed_out: u64,
    pub cpu: Duration,
    /// From the arrival to the answer, for all other attempts.
    pub latencies: Histogram,
}

impl RequestTally {
    pub fn join(&mut self, other: &RequestTally) {
        self.level = other.level.clone();
        self.refused += other.refused;
        self.timed_out += other.timed_out;
        self.cpu += other.cpu;
        self.latencies.join(&other.latencies);
    }
}

/// The time within which this many per cent of the requests were answered.
pub fn percentile(latencies: &Histogram, per_cent: u64) -> Option<Duration> {
    latencies.nth(latencies.count().checked_sub(1)? * per_cent / 100)
}
