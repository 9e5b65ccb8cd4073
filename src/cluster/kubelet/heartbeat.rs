//! Keeps the node's own objects up to date: the Node with its status, and the Lease (k/k
//! `pkg/kubelet`, `kubelet_node_status.go`; component-helpers `apimachinery/lease`).
//!
//! The status is computed only when something has changed or when it must be sent again. The 10 s
//! passes in between would find nothing new. If the Node is deleted from the API, it stays
//! unregistered until the kubelet restarts, as upstream.
//!
//! All requests use a session of their own, without a rate limit and with a default timeout of 10 s
//! (`cmd/kubelet/app/server.go`, HeartbeatClient). After the second failure in a row, the kubelet
//! closes all its connections and dials again (`onRepeatedHeartbeatFailure`).
//!
//! Renewals of the Lease, and statuses in which only the times are new, have the cause
//! [`Cause::HEARTBEAT`]. The loops have random streams of their own, so that one more renewal
//! changes nothing else.
//!
//! Each pass asks the container runtime for its version before it reports whether the node is ready
//! (k/k `pkg/kubelet/nodestatus/setters.go`, VersionInfo). If the runtime is unresponsive, the pass
//! waits for that answer. Lease renewals don't wait.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Name, Revision, Stream, Time};
use clustersim_objects::kinds::lease::NODE_LEASES;
use clustersim_objects::node::NodeImage;
use clustersim_objects::{
    Condition, Conditions, Key, Kind, Lease, LeaseSpec, List, Meta, Node, NodeStatus, Object, OwnerReference, Stored,
};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Part, Patch, Reason, Verb};

use super::events::starting;
use super::eviction::Pressure;
use super::runtime_health::DOWN_AFTER;
use super::{Config, Env, Token};

const REGISTER_BACKOFF: Duration = Duration::from_millis(100);
const LEASE_BACKOFF: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(7);
const LEASE_RETRIES: u32 = 5;
const STATUS_RETRIES: u32 = 5;
/// In the first 120 s the kubelet checks every 100 ms whether the node has become ready, until it
/// has reported it (`fastStatusUpdateOnce`).
const EARLY: Duration = Duration::from_secs(120);
const EARLY_PERIOD: Duration = Duration::from_millis(100);
/// A new Node is not ready until its kubelet has created the CSINode that belongs to it
/// (`pkg/volume/csi/csi_plugin.go`, initializeCSINode). With the wait for the next check, this
/// gives the 0.22 to 0.34 s of the recordings.
const INITIALISATION: Duration = Duration::from_millis(230);

/// The heartbeats of a kubelet: registration, then the Lease and status loops.
#[derive(Clone)]
pub(super) struct Heartbeat {
    key: Key,
    lease_key: Key,
    name: Name,
    booted: Time,
    /// This is the first kubelet of its node. Its loops are somewhere in their periods when the run
    /// begins.
    first_start: bool,
    /// The newest version of the Node. `None` until it is registered.
    node: Option<Stored>,
    registration: Retry,
    lease: LeaseLoop,
    status: StatusLoop,
    runtime_ready: bool,
    /// When a Node that this kubelet has created may be ready. `NEVER` while it is being created,
    /// and `ZERO` if it existed before.
    initialised_at: Time,
    /// The start of the kubelet has been reported, or it was before the run. The latter is the case
    /// for the first kubelet of a node that exists from the beginning.
    pub has_started: bool,
    /// See `sleep.rs`.
    is_asleep: bool,
}

/// The sizes of the objects that heartbeats write, each with its key.
#[derive(Clone, Copy)]
pub struct Sizes {
    pub lease: u32,
    pub node: u32,
}

/// A request that is repeated with exponential back-off until it succeeds.
#[derive(Clone)]
struct Retry {
    next: Time,
    backoff: Duration,
}

/// Renews the Lease.
#[derive(Clone)]
struct LeaseLoop {
    latest: Option<Stored>,
    /// Time of the next request. `NEVER` while one is in progress, or the heartbeats sleep.
    next: Time,
    /// When the last renewal was sent. The next one counts from there.
    sent: Time,
    /// The wait after the first renewal, if the loop was running before the run.
    first_wait: Option<Duration>,
    /// The size of the Lease, if the last request wrote it, and the next one can do the same.
    written_size: Option<u32>,
    /// Whether `latest` was read during the current renewal.
    was_read: bool,
    tries: u32,
    backoff: Duration,
    rhythm: Rhythm,
}

/// The times at which a kubelet renews its Lease, if all renewals succeed.
#[derive(Clone, Copy)]
pub struct Rhythm {
    seed: Seed,
    interval: Duration,
}

impl Rhythm {
    /// Each renewal adds up to 4 % to the interval.
    const JITTER_PER_MILLE: u64 = 40;

    /// The time of the renewal that follows the one at `sent`.
    pub fn after(self, sent: Time) -> Time {
        sent + self.seed.jitter_at(sent, self.interval, Rhythm::JITTER_PER_MILLE)
    }

    /// The mean time between two renewals.
    pub fn mean(self) -> Duration {
        self.interval.scale(2000 + Rhythm::JITTER_PER_MILLE, 2000)
    }

    /// The longest time between two renewals.
    pub fn longest(config: &Config) -> Duration {
        config.lease_interval().scale(1000 + Rhythm::JITTER_PER_MILLE, 1000)
    }
}

/// Reports the node status.
#[derive(Clone)]
struct StatusLoop {
    /// Time of the next pass. `NEVER` while a request is in progress.
    next: Time,
    /// Regular passes happen at this time and every period after it. Each pass starts the timer of
    /// the next one, so this is the time of the last pass that had something to do.
    origin: Time,
    /// When the current pass began. Timers count from here and not from the answer, so that the
    /// delays of heartbeats have no influence on other requests.
    began: Time,
    /// When an unchanged status is sent again.
    report_at: Time,
    /// How long after the current pass that will be.
    report_after: Duration,
    tries: u32,
    /// The status may differ from the one last sent.
    changed: bool,
    /// Why the node has last come under pressure.
    pressure_cause: Cause,
    /// The Node may have changed without the informer's knowledge, because a request failed or the
    /// kubelet was paused. The next pass reads it from the API server first.
    asks: bool,
    /// The kubelet was paused so long that the next pass takes the runtime for down.
    stale: bool,
    /// For the times at which an unchanged status is sent.
    stream: Box<Stream>,
    /// A pass is waiting for the container runtime's version. It stops waiting at `next`.
    waits_for_runtime: bool,
    /// A version of the Node that is ready and shows what this kubelet reported last, and its size
    /// with its key.
    agrees_with: Option<(Revision, u32)>,
    /// The time of a pass that only sends the last status again, unless something changes.
    repeats_at: Time,
    /// The number of such passes that were left out since the heartbeats fell asleep.
    skipped: u64,
}

/// The request about the Lease that was answered.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum LeaseCall {
    Get,
    Create,
    Update,
}

impl Heartbeat {
    /// `first_start`: this is the first kubelet of its node.
    pub fn new(node: &Name, now: Time, first_start: bool, seed: Seed, config: &Config) -> Heartbeat {
        let (mut stream, interval) = (seed.stream("node status"), config.lease_interval());
        let origin = if first_start { stream.instant(now, config.node_status_update_frequency) } else { now };
        Heartbeat {
            key: Key::node(node),
            lease_key: Key::new(Kind::Lease, NODE_LEASES, node),
            name: node.clone(),
            booted: now,
            first_start,
            node: None,
            registration: Retry { next: now, backoff: REGISTER_BACKOFF },
            lease: LeaseLoop {
                latest: None,
                next: Time::NEVER,
                sent: now,
                first_wait: first_start.then(|| seed.stream("lease").duration_between(Duration::ZERO, interval)),
                written_size: None,
                was_read: false,
                tries: 0,
                backoff: LEASE_BACKOFF,
                rhythm: Rhythm { seed, interval },
            },
            status: StatusLoop {
                next: Time::NEVER,
                origin,
                began: now,
                report_at: Time::NEVER,
                report_after: Duration::ZERO,
                tries: 0,
                changed: false,
                pressure_cause: Cause::NONE,
                asks: false,
                stale: false,
                waits_for_runtime: false,
                agrees_with: None,
                repeats_at: Time::NEVER,
                skipped: 0,
                stream: Box::new(stream),
            },
            runtime_ready: false,
            initialised_at: Time::ZERO,
            has_started: false,
            is_asleep: false,
        }
    }

    /// The kubelet has opened its sessions, so its loops begin.
    pub fn begin(&mut self, now: Time) {
        (self.booted, self.registration.next) = (now, now);
        if !self.first_start {
            self.status.origin = now;
        }
    }

    pub fn name(&self) -> &Name {
        &self.name
    }

    pub fn is_registered(&self) -> bool {
        self.node.is_some()
    }

    pub fn deadline(&self) -> Time {
        let status = if self.skips_status() { Time::NEVER } else { self.status.next };
        self.registration.next.min(self.lease.next).min(status)
    }

    /// The process was stopped for about `pause` and goes on. Timers that are overdue fire once and
    /// count from now.
    ///
    /// The status pass and the check of the container runtime are both overdue. In two of three
    /// recorded pauses the pass came first, found that the last check was more than 30 s ago, and
    /// reported the node as not ready for 10 s. Here, both orders are equally likely.
    pub fn resumed(&mut self, pause: Duration, env: &Env) {
        if self.node.is_some() && self.status.next != Time::NEVER {
            self.status.next = env.now;
            self.status.asks = true;
            self.status.stale = pause >= DOWN_AFTER && self.status.stream.chance(0.5);
        }
    }

    /// The container runtime has listed its containers, so the node may become ready.
    pub fn runtime_ready(&mut self, env: &Env) {
        self.runtime_ready = true;
        self.status_changed(env);
    }

    /// Something that the node status shows has changed.
    pub fn status_changed(&mut self, env: &Env) {
        self.status.changed = true;
        if self.node.is_some() && self.status.next != Time::NEVER && !self.status.waits_for_runtime {
            self.status.next = self.status.next.min(self.next_pass(env));
        }
    }

    /// Reports the status now, without waiting for the next pass.
    pub fn report_now(&mut self, env: &Env) {
        self.status.changed = true;
        if self.status.next != Time::NEVER {
            self.status.next = env.now;
        }
    }

    /// The node has come under pressure, or no longer is.
    pub fn pressure_changed(&mut self, cause: Cause, env: &Env) {
        self.status.pressure_cause = cause;
        self.status.changed = true;
        if self.status.next != Time::NEVER {
            self.status.next = self.status.next.min(self.regular_pass(env.now, env));
        }
    }

    /// The container runtime no longer responds. The next pass will wait for its version.
    pub fn became_unresponsive(&mut self, env: &Env) {
        if self.status.next != Time::NEVER {
            self.status.next = self.status.next.min(self.regular_pass(env.now, env));
        }
    }

    /// The container runtime responds again. A waiting pass continues and finds the runtime up: the
    /// status check was sent before the version request, so it has been answered too.
    pub fn became_responsive(&mut self, env: &Env) {
        if self.status.waits_for_runtime {
            self.status.next = env.now;
        } else if self.status.next != Time::NEVER {
            self.status.next = self.status.next.min(self.regular_pass(env.now, env));
        } else {
            // A status patch is in progress. It may report the runtime as down.
            self.status.changed = true;
        }
    }

    fn is_ready(&self, env: &Env) -> bool {
        self.problem(env).is_none()
    }

    /// Why the node is not ready, if it is not.
    fn problem(&self, env: &Env) -> Option<String> {
        if self.status.stale {
            return Some("container runtime is down".to_owned());
        }
        let is_new = || (env.now < self.initialised_at).then(|| "CSINode is not yet initialized".to_owned());
        env.runtime.problem(env.now).or_else(is_new).or_else(|| (!self.runtime_ready).then(String::new))
    }

    /// The informer has received a new version of this node's Node.
    pub fn node_changed(&mut self, stored: &Stored, env: &Env) {
        let Some(known) = self.node.as_mut().filter(|known| known.revision < stored.revision) else { return };
        *known = stored.clone();
        let node = node_of(stored);
        let is_extended = || env.config.for_clients.is_some() && env.shape.resources(node).1 != node.status.allocatable;
        if node.is_ready() != self.is_ready(env) || is_extended() {
            self.status_changed(env);
        }
    }

    pub fn wake(&mut self, images: impl Fn() -> Vec<NodeImage>, env: &mut Env) {
        if env.now < self.deadline() {
            return;
        }
        env.out.because(Cause::NONE);
        if self.registration.next <= env.now {
            (self.registration.next, self.initialised_at) = (Time::NEVER, Time::NEVER);
            let node = self.node_object(&Node::default(), &images, env);
            env.send_heartbeat(Verb::Create { object: Arc::new(node.into()) }, Token::Register);
        }
        if self.lease.next <= env.now {
            self.lease.next = Time::NEVER;
            self.send_lease(env);
        }
        env.out.because(Cause::NONE);
        if self.status.next <= env.now && self.status.asks {
            self.status.next = Time::NEVER;
            env.send_heartbeat(Verb::Get { key: self.key.clone(), fresh: false }, Token::NodeRead);
        } else if self.status.next <= env.now && !self.skips_status() {
            self.status.began = env.now;
            self.status.waits_for_runtime = env.runtime.is_unresponsive() && !self.status.waits_for_runtime;
            if self.status.waits_for_runtime {
                self.status.next = env.now + env.config.runtime_request_timeout;
            } else {
                self.send_status(&images, env);
            }
        }
    }

    /// Handles the answer to the creation of the Node, or to the Get or Update that follows if it
    /// already exists.
    pub fn registered(&mut self, result: Result<Option<Stored>, ApiError>, env: &mut Env) {
        match result {
            Ok(Some(stored)) => {
                if !std::mem::replace(&mut self.has_started, true) {
                    starting(&env.shape.name).for_each(|event| env.event(event));
                }
                self.initialised_at = self.initialised_at.min(env.now + INITIALISATION);
                self.reconcile(stored, env);
            }
            Err(error) if error.reason == Reason::AlreadyExists => {
                (self.has_started, self.initialised_at) = (true, Time::ZERO);
                env.send_heartbeat(Verb::Get { key: self.key.clone(), fresh: true }, Token::Register);
            }
            Ok(None) | Err(_) => {
                self.registration.next = env.now + self.registration.backoff;
                self.registration.backoff = (self.registration.backoff * 2).min(BACKOFF_MAX);
            }
        }
    }

    /// Adopts an existing Node. Updates its labels if they differ.
    fn reconcile(&mut self, stored: Stored, env: &mut Env) {
        let node = node_of(&stored);
        if env.shape.labels.iter().any(|(key, value)| node.meta.label(key) != Some(value)) {
            let mut node = node.clone();
            node.meta.labels.update(|labels| labels.extend(env.shape.labels.clone()));
            let update =
                Verb::Update { object: Arc::new(node.into()), part: Part::Main, revision: Some(stored.revision) };
            env.send_heartbeat(update, Token::Register);
            return;
        }
        self.node = Some(stored);
        self.lease.next = env.now;
        let period = env.config.node_status_report_frequency;
        self.status.report_at = if self.first_start {
            self.status.stream.instant(env.now, period)
        } else {
            env.now + self.after_change(env)
        };
        self.status.changed = true;
        self.status.next = self.next_pass(env);
    }

    /// How long after a change an unchanged status is sent. It is random, so that not all nodes do
    /// so at the same time (`kubelet_node_status.go`, calculateDelay).
    fn after_change(&mut self, env: &Env) -> Duration {
        let period = env.config.node_status_report_frequency;
        self.status.stream.duration_between(period.scale(1, 2), period.scale(3, 2))
    }

    /// Whether the kubelet still checks every 100 ms whether its new node is ready.
    fn is_early(&self, env: &Env) -> bool {
        !self.reported_ready() && env.now.next_tick(self.booted, EARLY_PERIOD).since(self.booted) <= EARLY
    }

    fn reported_ready(&self) -> bool {
        self.node.as_ref().is_some_and(|known| node_of(known).is_ready())
    }

    /// The next time at which a status pass can run.
    fn next_pass(&self, env: &Env) -> Time {
        if self.is_early(env) { env.now.next_tick(self.booted, EARLY_PERIOD) } else { self.regular_pass(env.now, env) }
    }

    fn regular_pass(&self, from: Time, env: &Env) -> Time {
        from.next_tick(self.status.origin, env.config.node_status_update_frequency)
    }

    /// The next pass that may have something to report if nothing changes.
    fn later_pass(&mut self, env: &Env) -> Time {
        if !self.reported_ready() && self.status.began < self.initialised_at {
            return self.initialised_at.max(env.now).next_tick(self.booted, EARLY_PERIOD);
        }
        let next = env.now + Duration::from_nanos(1);
        match env.runtime.status_may_change(env.now) || self.reported_ready() != self.is_ready(env) {
            true => self.regular_pass(next, env),
            false => {
                self.status.repeats_at = self.regular_pass(self.status.report_at.max(next), env);
                self.status.repeats_at
            }
        }
    }

    /// A pass has ended. The next one's timer counts from it, unless it was one of the early ones.
    fn end_pass(&mut self, was_early: bool) {
        self.status.stale = false;
        if !was_early {
            self.status.origin = self.status.began;
        }
    }

    fn send_status(&mut self, images: &impl Fn() -> Vec<NodeImage>, env: &mut Env) {
        let stored = self.node.as_ref().expect("the status is sent after registration");
        let known = node_of(stored);
        let node = self.node_object(known, images, env);
        env.node_changed(known, &node);
        let changes = differs(&node, known);
        if !changes && env.now < self.status.report_at {
            if node.status.rest == known.status.rest {
                self.status.agrees_with = if_ready(stored);
            }
            self.end_pass(self.is_early(env));
            self.status.changed = false;
            self.status.next = self.later_pass(env);
            return;
        }
        if !changes {
            env.out.because(Cause::HEARTBEAT);
        } else if node.is_ready() != known.is_ready() {
            env.out.because(env.runtime.cause(env.now));
        } else if node.status.conditions.is_true("DiskPressure") && !known.status.conditions.is_true("DiskPressure") {
            env.out.because(self.status.pressure_cause);
        }
        self.status.report_after =
            if changes { self.after_change(env) } else { env.config.node_status_report_frequency };
        self.status.next = Time::NEVER;
        self.status.changed = false;
        env.send_heartbeat(self.status_patch(node), Token::NodeStatus);
    }

    fn status_patch(&self, node: Node) -> Verb {
        let patch = Patch::Status { uid: node.meta.uid.clone(), object: Arc::new(node.into()) };
        Verb::Patch { key: self.key.clone(), patch, part: Part::Status }
    }

    /// Handles the answer to a status patch. Returns whether heartbeats fail repeatedly.
    pub fn status_answered(&mut self, result: Result<Option<Stored>, ApiError>, env: &Env) -> bool {
        let Ok(stored) = result else { return self.status_failed(env) };
        let was_early = self.is_early(env);
        self.status.tries = 0;
        self.status.report_at = self.status.began + self.status.report_after;
        self.status.agrees_with = stored.as_ref().and_then(if_ready);
        self.adopt(stored);
        self.end_pass(was_early);
        self.status.next = if self.status.changed { self.next_pass(env) } else { self.later_pass(env) };
        false
    }

    /// Handles the answer to the Get before a pass. Returns whether heartbeats fail repeatedly.
    pub fn node_read(&mut self, result: Result<Option<Stored>, ApiError>, env: &Env) -> bool {
        let Ok(stored) = result else { return self.status_failed(env) };
        self.adopt(stored);
        self.status.asks = false;
        self.status.next = env.now;
        false
    }

    /// Stores a version of the Node that an answer contained, if it is newer.
    fn adopt(&mut self, stored: Option<Stored>) {
        if let (Some(stored), Some(known)) = (stored, &mut self.node)
            && known.revision < stored.revision
        {
            *known = stored;
        }
    }

    /// Whether a request has failed, or the kubelet was paused, since it last read its Node.
    pub fn has_lost_contact(&self) -> bool {
        self.status.asks
    }

    /// The API server may not have heard of this node for a while, and may have changed its Node.
    /// The pass waits until the Lease is renewed: a real one reads its cache, and so has no request
    /// in progress when a partition ends (`tryUpdateNodeStatus`).
    fn ask_for_node(&mut self, env: &Env) {
        if self.status.asks && self.node.is_some() && self.status.next != Time::NEVER {
            self.status.next = self.status.next.min(self.regular_pass(env.now, env));
        }
    }

    /// A request of a pass has failed. The pass tries five times, then it leaves the rest to the
    /// next one.
    fn status_failed(&mut self, env: &Env) -> bool {
        self.status.changed = true;
        self.status.asks = true;
        self.status.tries += 1;
        let is_repeated = self.status.tries > 1;
        self.status.next = if self.status.tries < STATUS_RETRIES {
            env.now
        } else {
            self.status.tries = 0;
            self.status.origin = env.now;
            self.regular_pass(env.now + Duration::from_nanos(1), env)
        };
        is_repeated
    }

    /// The Node that this kubelet would write, based on the version `known`.
    fn node_object(&self, known: &Node, images: &impl Fn() -> Vec<NodeImage>, env: &Env) -> Node {
        let mut node = known.clone();
        if node.meta.name.is_empty() {
            node.meta = Meta::named("", &env.shape.name);
            node.meta.labels = clustersim_objects::Shared::new(env.shape.labels.clone());
            node.spec.taints.clone_from(&env.shape.taints);
        }
        let status = &mut node.status;
        (status.capacity, status.allocatable) = match env.config.for_clients {
            Some(_) => env.shape.resources(known),
            None => (env.shape.capacity.clone(), env.shape.allocatable.clone()),
        };
        status.images = images();
        status.rest.default_to("nodeInfo", || NodeStatus::info(env.config.version));
        let (own, lasting) =
            (env.pressure, env.config.imported_nodes.get(&env.shape.name).copied().unwrap_or_default());
        let pressure = Pressure {
            memory: own.memory || lasting.memory,
            disk: own.disk || lasting.disk,
            pid: own.pid || lasting.pid,
        };
        set_conditions(&mut status.conditions, self.problem(env), pressure, env.now);
        node
    }

    fn send_lease(&mut self, env: &mut Env) {
        self.lease.sent = env.now;
        let (verb, call) = match &self.lease.latest {
            None => (Verb::Get { key: self.lease_key.clone(), fresh: true }, LeaseCall::Get),
            Some(stored) => {
                env.out.because(Cause::HEARTBEAT);
                (renewal(stored, env.now), LeaseCall::Update)
            }
        };
        env.send_heartbeat(verb, Token::Lease(call));
    }

    /// Whether the renewal that is due repeats a successful one, and nothing else is due.
    pub fn is_only_renewal_due(&self, now: Time) -> bool {
        self.lease.next == now
            && self.lease.written_size.is_some()
            && self.registration.next.min(self.status.next) > now
    }

    pub fn sleep(&mut self) -> (Rhythm, Sizes) {
        (self.is_asleep, self.lease.next) = (true, Time::NEVER);
        self.status.skipped = 0;
        let lease = self.lease_key.path().len() as u32 + self.lease.written_size.unwrap_or(0);
        (self.lease.rhythm, Sizes { lease, node: self.status.agrees_with.map_or(0, |(_, size)| size) })
    }

    pub fn wake_up(&mut self, next_renewal: Time) {
        (self.is_asleep, self.lease.next) = (false, next_renewal);
    }

    /// Whether the heartbeats sleep, and the next pass would send the same status again.
    fn skips_status(&self) -> bool {
        let status = &self.status;
        self.is_asleep
            && status.next == status.repeats_at
            && !(status.changed || status.asks || status.stale || status.waits_for_runtime)
            && self.runtime_ready
            && status.agrees_with.map(|(revision, _)| revision) == self.node.as_ref().map(|known| known.revision)
    }

    /// Does what [`Heartbeat::status_answered`] would have done for the passes before `now`.
    pub fn skip_statuses(&mut self, now: Time, config: &Config) {
        if self.status.next >= now || !self.skips_status() {
            return;
        }
        let (pass, report) = (config.node_status_update_frequency, config.node_status_report_frequency);
        let period = pass * report.nanos().div_ceil(pass.nanos()).max(1);
        let status = &mut self.status;
        let first = status.next;
        status.next = now.next_tick(first, period);
        status.skipped += status.next.since(first).nanos() / period.nanos();
        status.began = status.next - period;
        (status.origin, status.repeats_at) = (status.began, status.next);
        status.report_at = status.began + report;
    }

    pub fn skipped_statuses(&self) -> (u64, Time) {
        (self.status.skipped, self.status.began)
    }

    /// Plans the renewal after a successful one.
    fn plan_renewal(&mut self, now: Time) {
        let lease = &mut self.lease;
        let first = lease.first_wait.take().map(|wait| lease.sent + wait);
        lease.next = first.unwrap_or_else(|| lease.rhythm.after(lease.sent)).max(now);
    }

    fn create_lease(&mut self, env: &mut Env) {
        self.lease.sent = env.now;
        let node = self.node.as_ref().expect("the Lease is created after registration");
        let mut meta = Meta::named(NODE_LEASES, self.lease_key.name());
        meta.owner_references = vec![lease_owner(node.object.meta())].into();
        let now = Some(env.now.truncate_to_micro());
        let spec = LeaseSpec {
            holder_identity: env.shape.name.clone(),
            lease_duration_seconds: env.config.node_lease_duration.as_secs(),
            acquire_time: None,
            renew_time: now,
            ..LeaseSpec::default()
        };
        env.send_heartbeat(
            Verb::Create { object: Arc::new(Lease { meta, spec }.into()) },
            Token::Lease(LeaseCall::Create),
        );
    }

    /// Handles the answer to a request about the Lease. Returns whether heartbeats fail repeatedly.
    pub fn lease_answered(&mut self, call: LeaseCall, result: Result<Option<Stored>, ApiError>, env: &mut Env) -> bool {
        self.lease.written_size = None;
        match (call, result) {
            (LeaseCall::Get, Ok(Some(stored))) => {
                self.lease.latest = Some(stored);
                self.lease.was_read = true;
                self.lease.next = env.now;
            }
            (LeaseCall::Get, Err(error)) if error.reason == Reason::NotFound => self.create_lease(env),
            (LeaseCall::Create | LeaseCall::Update, Ok(stored)) => {
                let lasting = stored.as_ref().filter(|stored| !stored.object.meta().is_deleting());
                self.lease.written_size = lasting.map(|stored| stored.object.size() as u32);
                self.lease.latest = stored;
                self.lease.was_read = false;
                self.lease.tries = 0;
                self.lease.backoff = LEASE_BACKOFF;
                self.plan_renewal(env.now);
                self.ask_for_node(env);
            }
            (LeaseCall::Update, Err(error)) => {
                self.lease.tries += 1;
                let is_outdated = matches!(error.reason, Reason::Conflict | Reason::NotFound);
                let is_repeated = self.lease.tries > 1 && !is_outdated;
                if !is_outdated {
                    self.status.asks = true;
                }
                if self.lease.tries >= LEASE_RETRIES && self.lease.was_read && !is_outdated {
                    // Reads succeed and writes don't, as when etcd is full. The renewal is given up
                    // until the next interval (`controller.go`, sync).
                    (self.lease.tries, self.lease.was_read, self.lease.sent) = (0, false, env.now);
                    self.plan_renewal(env.now);
                    return is_repeated;
                }
                if self.lease.tries >= LEASE_RETRIES || is_outdated {
                    // Start again with Get, then Create if the Lease is missing.
                    self.lease.latest = None;
                    self.lease.tries = 0;
                }
                self.lease.next = env.now;
                return is_repeated;
            }
            (LeaseCall::Get | LeaseCall::Create, _) => {
                self.lease.next = env.now + self.lease.backoff;
                self.lease.backoff = (self.lease.backoff * 2).min(BACKOFF_MAX);
            }
        }
        false
    }
}

/// The request that renews a Lease.
fn renewal(stored: &Stored, now: Time) -> Verb {
    let mut lease = stored.object.as_lease().expect("the object under the Lease key is a Lease").clone();
    lease.spec.renew_time = Some(now.truncate_to_micro());
    Verb::Update { object: Arc::new(lease.into()), part: Part::Main, revision: Some(stored.revision) }
}

/// The revision of a Node and its size with its key, if it is ready.
fn if_ready(stored: &Stored) -> Option<(Revision, u32)> {
    node_of(stored).is_ready().then(|| (stored.revision, (stored.key.path().len() + stored.object.size()) as u32))
}

fn node_of(stored: &Stored) -> &Node {
    match &*stored.object {
        Object::Node(node) => node,
        other => panic!("expected a Node, found {}", other.key()),
    }
}

/// The owner reference that deletes the Lease together with its Node.
pub(super) fn lease_owner(node: &Meta) -> OwnerReference {
    OwnerReference { controller: false, block_owner_deletion: false, ..OwnerReference::controller(Kind::Node, node) }
}

/// Sets the conditions that a kubelet reports. `problem` is the reason why the node is not ready.
pub(super) fn set_conditions(conditions: &mut List<Condition>, problem: Option<String>, pressure: Pressure, now: Time) {
    for (kind, holds, [reason, otherwise]) in [
        ("MemoryPressure", pressure.memory, ["KubeletHasInsufficientMemory", "KubeletHasSufficientMemory"]),
        ("DiskPressure", pressure.disk, ["KubeletHasDiskPressure", "KubeletHasNoDiskPressure"]),
        ("PIDPressure", pressure.pid, ["KubeletHasInsufficientPID", "KubeletHasSufficientPID"]),
    ] {
        set_condition(conditions, kind, holds, if holds { reason } else { otherwise }, String::new(), now);
    }
    let reason = if problem.is_none() { "KubeletReady" } else { "KubeletNotReady" };
    set_condition(conditions, "Ready", problem.is_none(), reason, problem.unwrap_or_default(), now);
}

fn set_condition(
    conditions: &mut List<Condition>,
    kind: &'static str,
    holds: bool,
    reason: &'static str,
    message: String,
    now: Time,
) {
    let heartbeat = Some(now.truncate_to_second());
    conditions.set(Condition {
        message: message.into(),
        last_heartbeat_time: heartbeat,
        ..Condition::new(kind, holds, reason, now)
    });
}

/// Whether the status differs from the known one, apart from heartbeat times.
fn differs(new: &Node, known: &Node) -> bool {
    let same = |condition: &Condition| {
        let is_same = |old: &Condition| {
            old.status == condition.status && old.reason == condition.reason && old.message == condition.message
        };
        known.status.conditions.get(&condition.kind).is_some_and(is_same)
    };
    !new.status.conditions.iter().all(same)
        || new.status.capacity != known.status.capacity
        || new.status.allocatable != known.status.allocatable
        || new.status.images != known.status.images
}
