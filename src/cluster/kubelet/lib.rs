//! A node's kubelet: it registers the node, renews its Lease, reports its status, and runs the pods
//! that are bound to it (k/k `pkg/kubelet`).
//!
//! [`Kubelet`] is an actor without I/O. It talks to the API server through a [`Session`] and to the
//! container runtime through [`clustersim_protocol::wire::container::ContainerOp`]. The parts:
//! - `heartbeat`: registration, Lease and node status.
//! - `pod_manager`: passes each input to the right pod worker.
//! - `pod_worker`: runs one pod, with `syncs`, `hooks`, `pod_status`, `probes` and `volumes`.
//! - `unstartable`, `gates`: why a pod's spec keeps it from starting, or from being ready.
//! - `events`: what the kubelet reports about its pods and its node.
//! - `images`, `admission`, `backoff`, `oom`: shared by the pods of the node.
//! - `eviction`, `shutdown`: end pods when the node lacks a resource or its machine shuts down.
//! - `preemption`: makes room for critical pods.
//! - `static_pods`: starts the pods of manifests on the node.
//! - `stalls`: finds pods that wait although nothing will wake their worker.
//! - `runtime_health`: how the kubelet reacts to a container runtime that does not respond.
//!
//! Polling loops (PLEG, sync, housekeeping, probes) don't run on a ticker. The kubelet computes the
//! next tick at which a loop has something to do. An idle node only costs its heartbeats.
//! A container's exit still appears in the status up to 1 s late, because a status shows the result
//! of the last relist, as upstream. Before Kubernetes 1.36, so does its start.
//!
//! A kubelet that restarts during the run goes through its startup: it starts the process, lists
//! the containers, registers and reports its node, and reads its own Node before it asks for its
//! pods. The first kubelet of each node has completed all that when the run begins, and its loops
//! are somewhere in their periods.
//!
//! If a stopped process goes on (SIGCONT, or a virtual machine that was suspended), each overdue
//! timer fires once. Most loops start their next timer after each turn, so they count from then on.
//! Go's tickers keep their phase.
//!
//! Invariants:
//! - A pod has at most one operation (create sandbox, pull, create, start, hook, kill) in progress.
//! - A pod worker goes from sync to terminating to terminated, and never back.
//! - A pod has at most one status patch or delete request in progress.
//!
//! Not modelled: the time that mounting takes. Only kubelets
//! with outside clients follow changes of a running pod's spec (`amendments`).

mod admission;
mod amendments;
mod backoff;
mod broken;
mod ending;
mod events;
pub mod eviction;
mod gates;
mod heartbeat;
mod hooks;
mod image_gc;
mod images;
mod initial_admission;
mod initial_state;
mod oom;
mod pod_lifecycle;
mod pod_manager;
mod pod_probes;
mod pod_status;
mod pod_worker;
mod preemption;
mod probes;
mod references;
mod runtime_health;
pub mod shutdown;
mod sleep;
mod stalls;
mod static_pods;
mod syncs;
mod sysctls;
mod unstartable;
mod volumes;

use std::collections::BTreeMap;
use std::sync::Arc;

pub use broken::{BROKEN_IN_DUMP, BrokenPods, BrokenTemplate};
use clustersim_base::planted::Planted;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, KubernetesVersion, Name, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::pod::ResourceList;
use clustersim_objects::{Key, Kind, Labels, Meta, Node, Pod, Quantity, Shared, Stored, Taint, Uid};
use clustersim_protocol::client::{Informers, Reply, Session, SessionConfig, SessionOutput};
use clustersim_protocol::wire::api::{Body, Scope, Verb};
use clustersim_protocol::wire::container::{ContainerEvent, ImageGc};
use clustersim_protocol::wire::credentials::Credentials;
use clustersim_protocol::wire::{Actor, Address, ClientMessage, Input, NodeId, Outbox};
pub use events::failed_probe;
pub use gates::GateDelays;
use heartbeat::{Heartbeat, LeaseCall};
pub use heartbeat::{Rhythm, Sizes};
pub use initial_admission::InitialAdmission;
pub use initial_state::{RunningPod, listed_images, node_lease, ready_node, run};
use pod_lifecycle::STATUS_PASS;
use pod_manager::PodManager;
use runtime_health::RuntimeHealth;
pub use stalls::PodStall;
pub use static_pods::static_pod;
pub use volumes::is_volume_timeout;

/// A timer that fires later than this was overdue because the process had been stopped. Our choice:
/// a real host wakes its processes some milliseconds late.
const LATE: Duration = Duration::from_secs(1);

/// Settings of a kubelet. The defaults are upstream's.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Rate limit of API requests in thousandths per second. Default 50 per second.
    pub client_qps_milli: u64,
    /// API requests that may be sent in a burst. Default 100.
    pub client_burst: u64,
    /// Default 40 s. The kubelet renews the Lease every quarter of it.
    pub node_lease_duration: Duration,
    /// How often the node status is computed. Default 10 s.
    pub node_status_update_frequency: Duration,
    /// How often an unchanged node status is sent. Default 5 min.
    pub node_status_report_frequency: Duration,
    /// How often upstream syncs every pod again. Default 1 min. It limits the wait of a failed
    /// sync, and delays changes of mounted ConfigMaps and Secrets.
    pub sync_frequency: Duration,
    /// How often the PLEG lists the containers. Default 1 s.
    pub pleg_relist_period: Duration,
    /// Timeout of a request to the container runtime (KubeletConfiguration, runtimeRequestTimeout).
    /// Default 2 min.
    pub runtime_request_timeout: Duration,
    /// Back-off before a container is restarted: starts at 10 s and doubles up to 5 min.
    pub crash_loop_initial_backoff: Duration,
    pub crash_loop_max_backoff: Duration,
    /// Back-off after a failed image pull: starts at 10 s and doubles up to 5 min.
    pub image_pull_initial_backoff: Duration,
    pub image_pull_max_backoff: Duration,
    /// Pull one image at a time. Default true.
    pub serialize_image_pulls: bool,
    /// The most pulls at a time if they are not serial. Default: no limit.
    pub max_parallel_image_pulls: usize,
    /// Default: from 85 % of the disk down to 80 %, and only images older than 2 min.
    pub image_gc: ImageGc,
    /// Whether images can fill their disk. Otherwise no garbage collection is needed.
    pub has_image_disk: bool,
    /// When pods are evicted because the node lacks a resource.
    pub eviction: eviction::Settings,
    /// How long the machine waits for its pods when it shuts down.
    pub shutdown: shutdown::Settings,
    /// Time from the start of the process until its loops run. Default 1 s. "Starting kubelet" was
    /// logged 0.9 to 1.3 s after the start on a busy machine and 0.1 to 0.4 s on a quiet one. That
    /// kubelet had no cgroups, no cAdvisor and no real runtime to set up.
    pub start_up_time: Duration,
    /// How often a kubelet that has just started checks whether it has read its own Node
    /// (`config/apiserver.go`, WaitForAPIServerSyncPeriod). It asks for its pods only after that.
    /// The first check always comes too early. Default 1 s.
    pub node_sync_period: Duration,
    pub version: KubernetesVersion,
    /// The pull secrets of the run.
    pub credentials: Arc<Credentials>,
    /// Whether pods wait for the ConfigMaps and Secrets that they refer to, as those of a real
    /// kubelet do. Otherwise all of them are assumed to exist. Default false.
    pub strict_references: bool,
    /// The ConfigMaps and Secrets that may lack a key or be deleted, so that the kubelet reads them
    /// even without `strict_references`. Default: none.
    pub doubtful_references: Arc<SortedSet<Key>>,
    /// Set in a cluster with outside clients, from its second edition on. Its kubelets resolve the
    /// variables and files of containers, and follow changes of running pods. The value has the
    /// ConfigMaps and Secrets that are assumed to exist with all keys, as those of a dump are.
    pub for_clients: Option<Arc<SortedSet<Key>>>,
    /// Whether a step resizes pods, so that kubelets must follow changes of running pods.
    pub expects_resizes: bool,
    /// No container starts with a lower memory limit, in bytes. Default 6 MiB, which Docker Engine
    /// requires because runc fails with less (moby/moby issue 41167).
    pub least_memory_limit: i64,
    /// The names of further sysctls that pods may set. A name may end in `*`. Default: none.
    pub allowed_unsafe_sysctls: Vec<Name>,
    /// When the readiness gates of pods are set. Default: never.
    pub gates: GateDelays,
    /// The nodes of an imported cluster, with the pressure that each reported. It lasts, because
    /// its cause is unknown.
    pub imported_nodes: Arc<SortedMap<Name, eviction::Pressure>>,
    /// The pods that were broken in the dump.
    pub broken_pods: Arc<BrokenPods>,
    /// A bug, for tests of the checks.
    pub planted: Planted,
}

impl Config {
    /// The time between two renewals of the Lease, without jitter.
    pub fn lease_interval(&self) -> Duration {
        self.node_lease_duration.scale(1, 4)
    }
}

impl Default for Config {
    fn default() -> Config {
        Config {
            client_qps_milli: 50_000,
            client_burst: 100,
            node_lease_duration: Duration::from_secs(40),
            node_status_update_frequency: Duration::from_secs(10),
            node_status_report_frequency: Duration::from_secs(300),
            sync_frequency: Duration::from_secs(60),
            pleg_relist_period: Duration::from_secs(1),
            runtime_request_timeout: Duration::from_secs(120),
            crash_loop_initial_backoff: Duration::from_secs(10),
            crash_loop_max_backoff: Duration::from_secs(300),
            image_pull_initial_backoff: Duration::from_secs(10),
            image_pull_max_backoff: Duration::from_secs(300),
            serialize_image_pulls: true,
            max_parallel_image_pulls: usize::MAX,
            image_gc: ImageGc { high_percent: 85, low_percent: 80, minimum_age: Duration::from_secs(120) },
            has_image_disk: false,
            eviction: eviction::Settings::default(),
            shutdown: shutdown::Settings::default(),
            start_up_time: Duration::from_secs(1),
            node_sync_period: Duration::from_secs(1),
            version: KubernetesVersion::default(),
            credentials: Arc::default(),
            strict_references: false,
            doubtful_references: Arc::default(),
            for_clients: None,
            expects_resizes: false,
            least_memory_limit: 6 << 20,
            allowed_unsafe_sysctls: Vec::new(),
            gates: GateDelays::default(),
            imported_nodes: Arc::default(),
            broken_pods: Arc::default(),
            planted: Planted::default(),
        }
    }
}

/// The machine of a kubelet, as reported in the Node object.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct NodeShape {
    pub name: Name,
    pub capacity: Shared<BTreeMap<Name, Quantity>>,
    pub allocatable: Shared<BTreeMap<Name, Quantity>>,
    pub labels: Labels,
    pub taints: Vec<Taint>,
    /// The manifests of the pods that the kubelet starts itself.
    pub static_pods: Vec<Arc<Pod>>,
}

impl NodeShape {
    /// The Node with this name, labels, taints and resources. It has no conditions.
    pub fn node(&self) -> Node {
        let mut node = Node { meta: Meta::named("", &self.name), ..Node::default() };
        (node.meta.labels, node.spec.taints) = (Shared::new(self.labels.clone()), self.taints.clone());
        (node.status.capacity, node.status.allocatable) = (self.capacity.clone(), self.allocatable.clone());
        node
    }

    /// The capacity and the allocatable resources, with the extended resources that a client has
    /// added to the capacity of the Node (`nodestatus/setters.go`, MachineInfo).
    fn resources(&self, node: &Node) -> (Shared<ResourceList>, Shared<ResourceList>) {
        let (mut capacity, mut allocatable) = (self.capacity.clone(), self.allocatable.clone());
        let is_added = |name: &Name| name.contains('/') && !self.capacity.contains_key(name);
        for (name, amount) in node.status.capacity.iter().filter(|(name, _)| is_added(name)) {
            capacity.update(|all| _ = all.insert(name.clone(), *amount));
            allocatable.update(|all| _ = all.insert(name.clone(), *amount));
        }
        (capacity, allocatable)
    }

    /// The platform of the images that the node runs, such as `linux/amd64`.
    pub fn platform(&self) -> Name {
        let label = |name: &str| self.labels.get(name).cloned().unwrap_or_default();
        format!("{}/{}", label("kubernetes.io/os"), label("kubernetes.io/arch")).into()
    }

    /// The capacity of ephemeral storage in bytes, if the node reports any.
    pub fn disk(&self) -> Option<u64> {
        u64::try_from(self.capacity.get("ephemeral-storage")?.value()).ok().filter(|bytes| *bytes > 0)
    }
}

/// Identifies the request that an API answer belongs to.
#[derive(Clone, Debug, PartialEq)]
enum Token {
    Register,
    Lease(LeaseCall),
    /// A read of the Node before its status is sent.
    NodeRead,
    NodeStatus,
    PodStatus(Uid),
    PodDelete(Uid),
    /// A request about the mirror pod of this static pod.
    Mirror(Uid),
    /// A read of a claim, volume, driver or attachment that the pod waits for.
    Volume(Uid),
    /// A read of the ConfigMap or Secret with this number that a container needs.
    Reference(Uid, usize),
}

/// The context of one step, which all parts of the kubelet use.
struct Env<'a> {
    now: Time,
    config: &'a Config,
    shape: &'a NodeShape,
    session: &'a mut Session<Token>,
    /// The session for heartbeats.
    heartbeats: &'a mut Session<Token>,
    stream: &'a mut Stream,
    out: &'a mut Outbox,
    runtime: &'a RuntimeHealth,
    /// The status manager's full passes happen at this time and every [`STATUS_PASS`] after it.
    status_passes: Time,
    /// What the node lacks, as its status reports it.
    pressure: eviction::Pressure,
}

impl Env<'_> {
    fn send(&mut self, limiter: usize, verb: Verb, token: Token) {
        self.session.send(self.now, limiter, verb, token, self.out);
    }

    fn send_heartbeat(&mut self, verb: Verb, token: Token) {
        self.heartbeats.send(self.now, 0, verb, token, self.out);
    }
}

/// The kubelet of one node, from the start of its process to its end. A restart makes a new
/// `Kubelet`.
#[derive(Clone)]
pub struct Kubelet {
    id: NodeId,
    config: Arc<Config>,
    shape: Arc<NodeShape>,
    session: Session<Token>,
    heartbeats: Session<Token>,
    /// For the streams of the heartbeat loops.
    seed: Seed,
    /// Boxed, because few steps draw.
    stream: Box<Stream>,
    /// Set while the process starts up: when its loops begin to run, its incarnation, and the fact
    /// that caused the start.
    starting: Option<(Time, Incarnation, Cause)>,
    /// The running kubelet. `None` while the process starts up.
    active: Option<Active>,
}

// Each step in a large cluster loads a whole kubelet from memory. Box what few steps need.
const _: () = assert!(size_of::<Kubelet>() <= 2304);

/// The parts of a kubelet whose loops run.
#[derive(Clone)]
struct Active {
    heartbeat: Heartbeat,
    pods: PodManager,
    runtime: RuntimeHealth,
    evictions: eviction::EvictionManager,
    shutdown: Option<Box<shutdown::Shutdown>>,
    /// Whether the API session is open. A kubelet that starts during the run opens it after the
    /// container runtime has answered the first list request.
    connected: bool,
    /// The state of everything but `heartbeat` after the last step.
    rest: sleep::Rest,
}

impl Kubelet {
    /// `server` is the API server or its load balancer. `stream` is the random stream of this start
    /// of the process.
    pub fn new(config: Arc<Config>, id: NodeId, shape: Arc<NodeShape>, server: Address, stream: Stream) -> Kubelet {
        let mut stream = Box::new(stream);
        let own = Scope { name: Some(shape.name.clone()), ..Scope::default() };
        let session = SessionConfig {
            server,
            limits: vec![(config.client_qps_milli, config.client_burst)],
            // The client has no timeout. The API server ends a request after 60 s (apiserver
            // `pkg/server/config.go`, RequestTimeout).
            timeout: Duration::from_secs(60),
            reflect: vec![(Kind::Pod, Scope::on_node(&shape.name)), (Kind::Node, own)],
        };
        let heartbeats = SessionConfig {
            server,
            limits: vec![(0, 0)],
            // The shorter of the status period and the Lease duration (`server.go`).
            timeout: config.node_status_update_frequency.min(config.node_lease_duration),
            reflect: Vec::new(),
        };
        let seed = Seed(stream.next_u64());
        let session = Session::new(session, seed.stream("session"));
        let heartbeats = Session::new(heartbeats, seed.stream("heartbeats")).for_heartbeats();
        let (starting, active) = (None, None);
        Kubelet { id, config, shape, session, heartbeats, seed, stream, starting, active }
    }

    /// The kubelet doesn't renew its watches every five to ten minutes. On a working connection,
    /// a renewal only interrupts the events for one round trip.
    pub fn make_watches_last(&mut self) {
        self.session.make_watches_last();
    }

    pub fn id(&self) -> NodeId {
        self.id
    }

    /// The informer caches, for invariant checks.
    pub fn informers(&self) -> Informers<'_> {
        self.session.informers()
    }

    pub fn throttled(&self) -> Option<clustersim_protocol::client::Throttled> {
        self.session.throttled()
    }

    /// The admitted pods that have not terminated, for invariant checks.
    pub fn admitted(&self) -> impl Iterator<Item = &Pod> {
        self.active.iter().flat_map(|active| active.pods.admitted())
    }

    fn boot(&mut self, now: Time, incarnation: Incarnation, out: &mut Outbox) {
        assert!(self.active.is_none(), "{} received a second Boot input", self.id);
        // The first kubelet of a node has listed its containers before the run begins.
        let connected = incarnation == Incarnation(1);
        let pods = PodManager::new(now, connected, &mut self.stream, out);
        let runtime = RuntimeHealth::new(pods.relist_origin());
        let evictions = eviction::EvictionManager::new(pods.relist_origin());
        let mut heartbeat = Heartbeat::new(&self.shape.name, now, connected, self.seed, &self.config);
        if connected {
            self.session.start(now, out);
        } else {
            events::starting(&self.shape.name).for_each(|event| out.event("kubelet", event));
            heartbeat.has_started = true;
        }
        self.active = Some(Active {
            heartbeat,
            pods,
            runtime,
            evictions,
            shutdown: None,
            connected,
            rest: sleep::Rest::default(),
        });
        self.summarise();
    }
}

impl Actor for Kubelet {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        if let Input::Boot(boot) = &input {
            // The first kubelet of a node has started up before the run begins.
            let takes = if boot.incarnation == Incarnation(1) { Duration::ZERO } else { self.config.start_up_time };
            self.starting = Some((now + takes, boot.incarnation, out.cause()));
        }
        if let Some((_, incarnation, cause)) = self.starting.take_if(|(at, ..)| *at <= now) {
            out.because(cause);
            self.boot(now, incarnation, out);
        }
        self.skip_statuses(now);
        let pause = now.since(self.deadline());
        let mut outputs = Vec::new();
        let is_of_watch = matches!(&input, Input::Data(_, response) if matches!(response.body, Body::Watch(_)));
        let input = match input {
            Input::Boot(_) => None,
            other => self.session.handle(now, other, out, &mut outputs),
        };
        if is_of_watch && outputs.is_empty() && self.session_stepped(now) {
            return;
        }
        if matches!(input, Some(Input::Opened(conn)) if self.heartbeats.owns(conn))
            && self.active.as_ref().is_some_and(|active| active.heartbeat.has_lost_contact())
        {
            // The clients of a real kubelet share one HTTP/2 connection, so a waiting watch gets
            // the connection that a heartbeat has opened.
            let cause = out.cause();
            out.because(cause.without_heartbeat());
            self.session.restart_dial(out);
            out.because(cause);
        }
        let input = input.and_then(|input| self.heartbeats.handle(now, input, out, &mut outputs));
        if matches!(input, Some(Input::Wake)) {
            self.session.wake(now, out, &mut outputs);
            self.heartbeats.wake(now, out, &mut outputs);
        }
        let Kubelet { config, shape, session, heartbeats, stream, active, .. } = self;
        let Some(active) = active else { return };
        let Active { heartbeat, pods, runtime, evictions, shutdown, connected, .. } = active;
        let (mut became_unresponsive, mut became_responsive) = (false, false);
        if let Some(Input::Container(event)) = &input {
            let cause = out.cause();
            match **event {
                ContainerEvent::Unresponsive => became_unresponsive = runtime.became_unresponsive(now, cause, config),
                ContainerEvent::Responsive => became_responsive = runtime.became_responsive(now, cause, config),
                ContainerEvent::ShuttingDown => runtime.is_shutting_down = true,
                _ => {}
            }
        }
        if pause > LATE {
            runtime.resumed(now);
        }
        let (pressure, status_passes) = (evictions.pressure(), pods.status_passes());
        let mut env = Env { now, config, shape, session, heartbeats, stream, out, runtime, status_passes, pressure };
        if pause > LATE {
            heartbeat.resumed(pause, &env);
            pods.resumed(&env);
        }
        if became_unresponsive {
            heartbeat.became_unresponsive(&env);
            pods.became_unresponsive(&mut env);
        }
        if became_responsive {
            heartbeat.became_responsive(&env);
            pods.became_responsive(&mut env);
        }
        if let Some(Input::Container(event)) = input {
            if matches!(*event, ContainerEvent::Listed { .. }) {
                if !std::mem::replace(connected, true) {
                    heartbeat.begin(now);
                    env.session.start(now, env.out);
                }
                heartbeat.runtime_ready(&env);
            }
            match *event {
                ContainerEvent::ShuttingDown => {
                    env.node_event(false, "Shutdown", "Shutdown manager detected shutdown event");
                    heartbeat.report_now(&env);
                    *shutdown = Some(Box::new(shutdown::Shutdown::new(pods, &env)));
                }
                ContainerEvent::UsageHigh => evictions.usage_high(&env),
                ContainerEvent::Usage { usage, disk } => {
                    if evictions.observed(&usage, disk, pods, &mut env) {
                        env.pressure = evictions.pressure();
                        heartbeat.pressure_changed(evictions.cause(), &env);
                    }
                }
                other => {
                    let cause = env.out.cause();
                    if pods.container_event(other, &mut env) {
                        evictions.images_changed(cause, &env);
                        heartbeat.status_changed(&env);
                    }
                }
            }
        }
        loop {
            let mut fails_repeatedly = false;
            for output in outputs.drain(..) {
                fails_repeatedly |= pass_on(output, heartbeat, pods, &mut env);
            }
            if !fails_repeatedly {
                break;
            }
            // The connections may be dead (`onRepeatedHeartbeatFailure`).
            env.session.reconnect(now, env.out, &mut outputs);
            env.heartbeats.reconnect(now, env.out, &mut outputs);
        }
        pods.wake(&mut env);
        evictions.wake(pods, &mut env);
        if let Some(shutdown) = shutdown {
            shutdown.wake(pods, &mut env);
        }
        pods.continue_preemptions(&mut env);
        pods.sync_mirrors(&mut env);
        if *connected {
            heartbeat.wake(|| pods.images(), &mut env);
        }
        self.summarise();
    }

    fn deadline(&self) -> Time {
        match &self.active {
            None => self.starting.map_or(Time::NEVER, |(at, ..)| at),
            Some(active) => {
                let heartbeat = if active.connected { active.heartbeat.deadline() } else { Time::NEVER };
                heartbeat.min(active.rest.deadline)
            }
        }
    }
}

/// Passes an output of a session to the part that it concerns. Returns whether heartbeats fail
/// repeatedly.
fn pass_on(output: SessionOutput<Token>, heartbeat: &mut Heartbeat, pods: &mut PodManager, env: &mut Env) -> bool {
    match output {
        SessionOutput::Synced => pods.synced(env),
        SessionOutput::Change(change) if change.kind() == Kind::Node => {
            if let Some(node) = &change.new {
                heartbeat.node_changed(node, env);
            }
        }
        SessionOutput::Change(change) => pods.changed(change, env),
        SessionOutput::Answer { token, cause, result } => {
            env.out.because(cause);
            let result = result.map(stored);
            match token {
                Token::Register => {
                    heartbeat.registered(result, env);
                    if heartbeat.is_registered() {
                        pods.registered(env);
                    }
                }
                Token::Lease(call) => return heartbeat.lease_answered(call, result, env),
                Token::NodeRead => return heartbeat.node_read(result, env),
                Token::NodeStatus => return heartbeat.status_answered(result, env),
                Token::PodStatus(uid) => pods.status_answered(&uid, result, env),
                Token::PodDelete(uid) => pods.delete_answered(&uid, result, env),
                Token::Mirror(uid) => pods.static_pods.answered(&uid, &result, env.now),
                Token::Volume(uid) => pods.volume_answered(&uid, result, env),
                Token::Reference(uid, nth) => pods.reference_answered(&uid, nth, result, env),
            }
        }
    }
    false
}

fn stored(reply: Reply) -> Option<Stored> {
    match reply {
        Reply::Object(stored) => Some(stored),
        Reply::Done | Reply::List { .. } => None,
    }
}

fn pod_key(stored: &Stored) -> Key {
    stored.key.clone()
}
