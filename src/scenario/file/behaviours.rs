//! The part of a scenario file about containers: when they are ready, how they end, and what they
//! use.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{ApiRequest, ApiUser, Call, Distribution, Lease, Need};
use crate::units::{Amount, Percent, Probability, Span};

/// Declares a type with the fields that workloads and single containers have in common, and more.
macro_rules! behaviour {
    ($(#[$about:meta])* $name:ident { $($(#[$more:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$about])*
        #[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
        #[serde(rename_all = "camelCase", deny_unknown_fields, default)]
        pub struct $name {
            /// How long a container takes from its start until it serves requests and its probes
            /// succeed. Default 0s.
            pub ready_after: Option<Distribution>,
            /// Written by `sim import`: the start-up times that fit the dump. It applies only while
            /// `readyAfter` is as the import wrote it. Default: `readyAfter` is certain.
            pub ready_estimate: Option<ReadyEstimate>,
            /// From the start of a container until its liveness and startup probes succeed, if that
            /// is before `readyAfter`. Real runs ignore it. Default: `readyAfter`.
            pub alive_after: Option<Span>,
            /// How long a container runs before it exits by itself. It replaces the command.
            /// Default: as its simulated command says, or else never, or 10 s in a Job.
            pub exits_after: Option<Distribution>,
            /// The exit code with which the container exits by itself: 0 to 255. Default: as its
            /// simulated command says, or 0.
            #[schemars(range(min = 0, max = 255))]
            pub exit_code: Option<i32>,
            /// Exits at random times, as programs crash. Default: none.
            pub failures: Option<Failures>,
            /// How long a container takes to exit after SIGTERM. Default: as its simulated
            /// command says, or lognormal with a median of 50ms.
            pub stops_after: Option<Distribution>,
            /// From SIGTERM until a container refuses new connections. It still finishes its
            /// requests and its work until `stopsAfter`. Real runs ignore it. Default: it accepts
            /// connections until it exits.
            pub closes_after: Option<Span>,
            /// How long a container takes to answer a request. Default: lognormal with a median of
            /// 5ms.
            pub service_time: Option<Distribution>,
            /// How many requests a container can answer. Default: any number, each in its service
            /// time.
            pub serving: Option<Serving>,
            /// The share of requests that a container answers with an error. Default 0%.
            pub error_rate: Option<Probability>,
            /// The calls that a container makes for each request, one after another. Default: none.
            pub calls: Option<Vec<Call>>,
            /// The hosts and containers that a container's probes or process depend on, apart from
            /// its `calls`. An init container has only the needs of its own entry. Default: none.
            pub needs: Option<Vec<Need>>,
            /// The requests that a container sends to the Kubernetes API. Of the containers of a
            /// pod that share this field, only the first sends them. Default: none.
            pub api: Option<Vec<ApiRequest>>,
            /// The user of those requests. Default "serviceAccount".
            pub api_user: Option<ApiUser>,
            /// Whether the pods elect a leader with a Lease. Only the leader sends the requests of
            /// `api`, and it exits if it can't renew the Lease. Default false.
            pub leader_election: Option<bool>,
            /// The timings of `leaderElection`. Default: those of client-go.
            pub lease: Option<Lease>,
            /// The CPU cores that a container uses. Default: unknown, so that an autoscaler has no
            /// metrics of it. A start-up takes longer if it gets less than this.
            pub cpu: Option<Usage>,
            /// The bytes of memory that a container uses. Default: unknown, as for `cpu`.
            pub memory: Option<Usage>,
            /// The bytes of the node's local storage that a container uses, with its logs and
            /// `emptyDir` volumes. Default 0.
            pub storage: Option<Usage>,
            /// The number of files and folders that a container has in the node's local storage.
            /// Default 0.
            pub inodes: Option<Usage>,
            /// The processes and threads of a container. Default 0.
            pub pids: Option<Usage>,
            $($(#[$more])* pub $field: $type,)*
        }
    };
}

behaviour! {
    /// How the containers of a workload behave. All fields describe one container.
    Behaviour {
        /// Containers that behave differently, by name: init containers and sidecars, too. For a
        /// field that is not given, the workload's value counts. The exits of an init container are
        /// an exception: without an own value it succeeds after about 500ms.
        containers: SortedMap<String, ContainerBehaviour>,
        /// How containers with certain images behave, such as a release that is slower or crashes.
        /// For a field that is not given, the container's value counts. It does not apply to init
        /// containers that run to completion.
        images: SortedMap<String, ContainerBehaviour>,
        /// When the conditions of a pod's `readinessGates` become true. Default: "never", with a
        /// warning; in an imported cluster as soon as the containers are ready.
        readiness_gates: Option<Gates>,
    }
}

behaviour! {
    /// How one container of a workload behaves.
    ContainerBehaviour {}
}

impl Behaviour {
    /// The fields that a container can have, too.
    pub fn common(&self) -> ContainerBehaviour {
        let own = self.clone();
        ContainerBehaviour {
            ready_after: own.ready_after,
            ready_estimate: own.ready_estimate,
            alive_after: own.alive_after,
            exits_after: own.exits_after,
            exit_code: own.exit_code,
            failures: own.failures,
            stops_after: own.stops_after,
            closes_after: own.closes_after,
            service_time: own.service_time,
            serving: own.serving,
            error_rate: own.error_rate,
            calls: own.calls,
            needs: own.needs,
            api: own.api,
            api_user: own.api_user,
            leader_election: own.leader_election,
            lease: own.lease,
            cpu: own.cpu,
            memory: own.memory,
            storage: own.storage,
            inodes: own.inodes,
            pids: own.pids,
        }
    }
}

/// The capacity of a container that answers requests. Requests share its CPU limit and the cores of
/// its node, and take longer than `serviceTime` if these are not enough.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Serving {
    /// How many requests it answers at the same time, for example its number of worker threads: 1
    /// to 1000000. Default: any number.
    #[schemars(range(min = 1, max = 1_000_000))]
    pub concurrency: Option<u64>,
    /// How many requests beyond `concurrency` wait for their turn: 0 to 1000000. All others are
    /// refused with the status 503. Default 4096.
    #[schemars(range(min = 0, max = 1_000_000))]
    pub queue: Option<u64>,
    /// The share of its service time in which a request uses a core. In the rest it waits, for
    /// example for a database. Default 100%.
    pub cpu_share: Option<Percent>,
    /// How `httpGet` and `grpc` probes are answered. Default "queued".
    pub probes: Option<Probes>,
}

/// How a server answers probes.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Probes {
    /// Probes wait for their turn like other requests, and may time out or be refused.
    Queued,
    /// Probes are answered at once, for example by a thread of their own.
    Separate,
}

/// When another controller sets the readiness gates of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Gates {
    /// The pod never becomes ready.
    Never,
    /// This long after all its containers are ready for the first time.
    After(Span),
}

/// Failures at a constant rate, in addition to `exitsAfter`.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Failures {
    /// The mean time between failures: from a container's start until it exits, exponentially
    /// distributed.
    pub mtbf: Span,
    /// The exit code of a failure: 0 to 255. Default 1.
    #[serde(default = "one")]
    #[schemars(range(min = 0, max = 255))]
    pub exit_code: i32,
}

fn one() -> i32 {
    1
}

/// How much of a resource a container uses.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum Usage {
    /// Always this much.
    Constant(Amount),
    /// Points in time since the container's start, in ascending order. Values in between are
    /// interpolated. The last value stays.
    Curve(Vec<UsagePoint>),
    /// In proportion to the requests of `traffic` and `calls` that the container's pod receives.
    PerRequest(UsagePerRequest),
    /// Growth without an end, until the container is restarted.
    Leak(Leak),
}

/// A metric that autoscalers read. For metrics of the type `Pods`, each pod has this value.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub enum NamedMetric {
    /// Always this value.
    Constant(Amount),
    /// Points in time since the start of the run, in ascending order. Values in between are
    /// interpolated. The last value stays.
    Curve(Vec<UsagePoint>),
    /// The requests per second of `traffic` to a Service. For metrics of the type `Pods`, each pod
    /// has those that it receives.
    Requests(RequestsTo),
}

/// A Service that clients send requests to.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RequestsTo {
    /// The Service's name.
    pub service: String,
    /// The Service's namespace. Default "default".
    #[serde(default)]
    pub namespace: Option<String>,
}

/// A value at a time.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UsagePoint {
    /// The time since the start of the container, or of the run for `metrics`.
    pub at: Span,
    /// The value at this time.
    pub value: Amount,
}

/// Usage in proportion to requests.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct UsagePerRequest {
    /// Usage without requests. Default 0.
    #[serde(default)]
    pub idle: Option<Amount>,
    /// Additional usage for each request per second. A request that takes 10ms of CPU time uses
    /// "10m".
    pub each: Amount,
}

/// Usage that grows with time.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Leak {
    /// Usage at the container's start. Default 0.
    #[serde(default)]
    pub from: Option<Amount>,
    /// By how much the usage grows in the time `per`.
    pub growth: Amount,
    /// The time in which the usage grows by `growth`.
    pub per: Span,
}

/// A start-up time of which a dump shows only the bounds.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ReadyEstimate {
    /// The `constant` of `readyAfter`.
    pub constant: Span,
    /// The program failed a probe at this age, or 0s.
    pub low: Span,
    /// The program had passed its probes by this age.
    pub high: Span,
}
