//! The scheduler's process (upstream `schedule_one.go`, `eventhandlers.go`). Informers update the
//! snapshot and the queue. One scheduling cycle runs at a time. Binding cycles run concurrently.
//!
//! A failed cycle ends only when the patch of the pod's status has been answered (upstream
//! `handleSchedulingFailure`, with the feature gate `SchedulerAsyncAPICalls` off). So failures
//! can't queue requests faster than the rate limit sends them.
//!
//! A replica that does not lead keeps its caches up to date but schedules nothing. A replica that
//! loses the lead drops all state and becomes a candidate again, as if the process exited and was
//! restarted at once.

use std::cmp::Reverse;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Incarnation, Map, Name, Order, ReleaseRule, SortedMap, Stream, Time};
use clustersim_objects::{Condition, Conditions, Key, Kind, Node, Object, Pod, ServedKinds, Stored, Uid, volume};
use clustersim_protocol::client::{
    Change, Informers, LeaderConfig, LeaderElector, Leadership, Reply, Session, SessionConfig, SessionOutput,
};
use clustersim_protocol::wire::api::{Part, Patch, Scope, Verb};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{
    Actor, Address, ApiError, ClientMessage, Conn, Input, ObjectEvent, Outbox, Replica, Work, WorkId,
};

use super::decide::{Decision, Failure, Nominated, Sampling, decide};
use super::explain::explain;
use super::external::EndReason;
use super::plugins::PluginId;
use super::pods::PodInfo;
use super::profile::{Profile, Profiles};
use super::queue::{BACKOFF_TICK, ClusterEvent, Delays, QueuedPod, SchedulingQueue};
use super::snapshot::{Snapshot, is_spread_by_default};
use super::{Config, Explained, PodVolumes, devices};

/// Index of the rate limiter for all requests except leader election.
const CLIENT: usize = 0;
/// Index of the rate limiter for leader election. It is separate, so that a burst of bindings can't
/// delay the renewal of the lease.
const ELECTION_CLIENT: usize = 1;

/// The purpose of a request.
#[derive(Clone, Debug)]
enum Token {
    Elect,
    /// The binding of a pod, and the event that reports its success.
    Bind(Key, Box<ObjectEvent>),
    /// The patch of a pod's status that ends a failed scheduling cycle.
    FailedCycle,
    /// Any other patch of a pod's status.
    Condition,
    Victim(evicting::VictimRequest),
    /// The patch that nominates this pod to its node before its volumes are bound.
    Nominate(Key, Uid),
    /// An update of a volume or claim of this pod. The UID distinguishes the pod from an earlier
    /// one with the same name.
    Volumes(Key, Uid),
}

/// A replica of the scheduler.
#[derive(Clone)]
pub struct Scheduler {
    config: Config,
    replica: Replica,
    server: Address,
    /// How often this replica has lost the lead since `incarnation` started.
    losses: u32,
    incarnation: Incarnation,
    session: Session<Token>,
    elector: LeaderElector,
    election: Stream,
    profiles: Profiles,
    snapshot: Snapshot,
    queue: SchedulingQueue,
    sampling: Sampling,
    ties: Stream,
    /// The running scheduling cycle and its pod. The pod is `None` if it was deleted or bound in
    /// the meantime.
    cycle: Option<(WorkId, Option<QueuedPod>)>,
    /// Whether the request [`Token::FailedCycle`] is in progress.
    is_reporting_failure: bool,
    /// Pods for which a node has been chosen, but whose binding the cache does not show yet.
    assumed: Map<Key, QueuedPod>,
    /// Preemptions in progress, by the preempting pod.
    evicting: Map<Key, evicting::Evicting>,
    /// Assumed pods whose volumes are being bound.
    volumes: SortedMap<Key, binding::VolumesBinding>,
    outputs: Vec<SessionOutput<Token>>,
    registration: registration::Registration,
    /// Only while this replica leads with an external policy.
    external: Option<Box<external::Delegation>>,
    booted: bool,
}

impl Scheduler {
    /// `server` is a load balancer or an API server. The streams are for the session's back-off,
    /// for the timing of leader election, and for the choice between nodes with equal scores.
    pub fn new(
        config: Config,
        replica: Replica,
        server: Address,
        session: Stream,
        mut election: Stream,
        ties: Stream,
    ) -> Scheduler {
        let session_config = SessionConfig {
            server,
            limits: vec![(config.client_qps_milli, config.client_burst), (0, 0)],
            timeout: Duration::ZERO,
            reflect: watched(&config.kinds).chain(optional_kinds(&config)).map(|kind| (kind, Scope::all())).collect(),
        };
        Scheduler {
            queue: SchedulingQueue::new(delays(&config), Time::ZERO),
            sampling: Sampling { percentage: config.percentage_of_nodes_to_score, next: 0 },
            replica,
            server,
            losses: 0,
            incarnation: Incarnation::default(),
            session: Session::new(session_config, session),
            elector: elector(&config, identity(replica, Incarnation::default(), 0), &mut election),
            election,
            profiles: Profiles::of(&config),
            snapshot: Snapshot::default(),
            ties,
            cycle: None,
            is_reporting_failure: false,
            assumed: Map::default(),
            evicting: Map::default(),
            volumes: SortedMap::new(),
            outputs: Vec::new(),
            registration: Default::default(),
            external: None,
            booted: false,
            config,
        }
    }

    /// The number of pods that wait for a node, including gated ones.
    pub fn waiting(&self) -> usize {
        self.queue.len()
    }

    /// The state of the cluster that the next decision is based on.
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// The informer caches, for invariant checks.
    pub fn informers(&self) -> Informers<'_> {
        self.session.informers()
    }

    pub fn throttled(&self) -> Option<clustersim_protocol::client::Throttled> {
        self.session.throttled()
    }

    pub fn is_leading(&self) -> bool {
        self.booted && self.elector.is_leading()
    }

    /// The elector and its connection. `None` before the scheduler has booted.
    pub fn elector(&mut self) -> Option<(&mut LeaderElector, Option<Conn>)> {
        self.booted.then_some((&mut self.elector, self.session.connection()))
    }

    /// A pod that waits for a node and that this replica will never try to place, for invariant
    /// checks. Every queued pod is tried again within minutes.
    pub fn forgotten_pod(&self) -> Option<&Key> {
        let is_known = |key: &Key| {
            self.queue.contains(key)
                || self.assumed.contains_key(key)
                || matches!(&self.cycle, Some((_, Some(queued))) if queued.info.key == *key)
        };
        let waits = |pod: &Pod| is_pending(pod) && self.profiles.profile_for(&pod.spec).is_some();
        let pods = self.session.cache().unordered().filter(|stored| stored.object.as_pod().is_some_and(waits));
        pods.map(|stored| &stored.key).filter(|key| self.is_leading() && !is_known(key)).min()
    }
}

/// The kinds that the scheduler watches in a cluster that serves `kinds`. It does not need
/// PriorityClasses, because admission has already set `spec.priority`.
pub fn watched(kinds: &ServedKinds) -> impl Iterator<Item = Kind> {
    let controllers = kinds.iter().copied().filter(|kind| is_spread_by_default(*kind));
    let of_volumes = volume::KINDS.into_iter().filter(|kind| kinds.contains(kind));
    [Kind::Namespace, Kind::Node, Kind::Service]
        .into_iter()
        .chain(controllers)
        .chain([Kind::PodDisruptionBudget, Kind::Pod])
        .chain(of_volumes)
}

/// The kinds of devices and of gangs, if the cluster has them.
fn optional_kinds(config: &Config) -> impl Iterator<Item = Kind> {
    let of_devices = devices::KINDS.into_iter().filter(|_| config.has_devices);
    of_devices.chain(config.pod_groups).filter(|kind| config.kinds.contains(kind))
}

/// The identity in leader election. It differs for each incarnation and after each loss of the
/// lead, because the holder of a lease is recognised by this name alone.
fn identity(replica: Replica, incarnation: Incarnation, losses: u32) -> Name {
    Name::from(format!("scheduler-{}_{incarnation}.{losses}", replica.0))
}

/// The scheduler that uses this identity.
fn scheduler_with_identity(identity: &str) -> Option<Address> {
    let (number, _) = identity.strip_prefix("scheduler-")?.split_once('_')?;
    number.parse().ok().map(|number| Address::Scheduler(Replica(number)))
}

fn elector(config: &Config, identity: Name, stream: &mut Stream) -> LeaderElector {
    let lease = Key::new(Kind::Lease, "kube-system", "kube-scheduler");
    // Use a new stream each time, so that a restarted candidate does not repeat its delays.
    let own = Seed(stream.next_u64()).stream("scheduler election");
    LeaderElector::new(LeaderConfig { lease, identity, timings: config.leader }, own)
}

fn delays(config: &Config) -> Delays {
    Delays { initial_backoff: config.pod_initial_backoff, max_backoff: config.pod_max_backoff, pop_from_backoff: true }
}

impl Actor for Scheduler {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        let cause = out.cause();
        if let Input::Boot(boot) = input {
            self.incarnation = boot.incarnation;
            if boot.incarnation == Incarnation::default().next() {
                self.registration = registration::Registration::of(self.config.awaited_nodes);
            }
            self.start(now, out);
        } else {
            match self.session.handle(now, input, out, &mut self.outputs) {
                Some(Input::Wake) => self.wake(now, out),
                Some(Input::Done(work)) => self.finish_cycle(now, work, out),
                _ => {}
            }
        }
        let mut outputs = std::mem::take(&mut self.outputs);
        for output in outputs.drain(..) {
            match output {
                SessionOutput::Change(change) => {
                    self.changed(now, &change);
                    self.announce(now, &change);
                }
                SessionOutput::Answer { token, cause, result } => self.answered(now, token, cause, result, out),
                SessionOutput::Synced => {}
            }
        }
        // The buffer is reused, but not at the size of a whole list.
        outputs.shrink_to(16);
        self.outputs = outputs;
        out.because(cause);
        if self.booted
            && let Some(verb) = self.elector.poll(now)
        {
            let timeout = self.config.leader.request_timeout();
            self.session.send_within(now, ELECTION_CLIENT, verb, timeout, Token::Elect, out);
        }
        self.registration.expire(now);
        self.begin_cycle(out);
    }

    fn deadline(&self) -> Time {
        if !self.booted {
            return Time::NEVER;
        }
        let of_requests = self.session.deadline().min(self.elector.deadline());
        let of_registration = self.registration.holds_until().unwrap_or(Time::NEVER);
        let of_policy = self.external.as_ref().map_or(Time::NEVER, |external| external.dialogue.deadline());
        of_requests.min(self.queue.deadline()).min(self.volumes_deadline()).min(of_registration).min(of_policy)
    }
}

impl Scheduler {
    fn start(&mut self, now: Time, out: &mut Outbox) {
        self.booted = true;
        self.elector = elector(&self.config, identity(self.replica, self.incarnation, self.losses), &mut self.election);
        self.snapshot = Snapshot::default();
        // All schedulers of a run start at the same time, but real ones don't.
        let phase = self.election.instant(now, BACKOFF_TICK);
        self.queue = SchedulingQueue::new(delays(&self.config), phase);
        self.sampling.next = 0;
        self.cycle = None;
        self.external = None;
        self.is_reporting_failure = false;
        self.assumed.clear();
        self.evicting.clear();
        self.volumes.clear();
        self.session.start(now, out);
    }

    fn wake(&mut self, now: Time, out: &mut Outbox) {
        self.session.wake(now, out, &mut self.outputs);
        let ends_backoff = self.queue.deadline() <= now;
        self.queue.wake(now);
        if ends_backoff {
            self.announce_queue();
        }
        self.check_volumes(now, out);
        if let Some(leadership) = self.elector.wake(now) {
            self.lead(now, leadership, out);
        }
    }

    fn lead(&mut self, now: Time, leadership: Leadership, out: &mut Outbox) {
        let subject = Subject::Actor(Address::Scheduler(self.replica));
        match leadership {
            Leadership::Gained => {
                if let Some((holder, since)) = self.elector.silent_holder()
                    && let Some(of) = scheduler_with_identity(&holder)
                {
                    out.record(Fact::new(subject.clone(), What::Silent { of: Subject::Actor(of), since }));
                }
                out.record(Fact::new(subject, What::Leading));
            }
            Leadership::Lost => {
                let silent = What::Silent { of: Subject::Actor(self.server), since: self.elector.since_renewal(now) };
                out.record(Fact::new(subject.clone(), silent));
                out.record(Fact::new(subject, What::StoppedLeading));
            }
        }
        if leadership == Leadership::Lost {
            self.losses += 1;
            self.session.stop(out);
            self.outputs.clear();
            self.start(now, out);
        }
    }

    fn may_schedule(&self) -> bool {
        self.is_leading() && self.session.is_synced() && self.registration.holds_until().is_none()
    }

    /// Starts the next scheduling cycle if none is running and a pod is waiting.
    fn begin_cycle(&mut self, out: &mut Outbox) {
        let is_busy = self.cycle.is_some() || self.is_reporting_failure;
        if is_busy || !self.may_schedule() || self.config.external.is_some() {
            return;
        }
        // Skip pods that are being deleted.
        let Some(queued) = std::iter::from_fn(|| self.queue.pop()).find(|queued| !queued.info.pod().meta.is_deleting())
        else {
            return;
        };
        out.because(queued.cause);
        let percentage = self.profiles.profile_for(queued.info.spec()).and_then(Profile::percentage_of_nodes_to_score);
        self.sampling.percentage = percentage.unwrap_or(self.config.percentage_of_nodes_to_score);
        let nodes = self.sampling.enough(self.snapshot.nodes().len()) as u32;
        self.cycle = Some((out.compute(Work::SchedulingCycle { nodes }), Some(queued)));
    }

    /// The time of the scheduling cycle is over. Makes the decision, based on the current snapshot.
    fn finish_cycle(&mut self, now: Time, work: WorkId, out: &mut Outbox) {
        if self.cycle.as_ref().is_none_or(|(running, _)| *running != work) {
            // This cycle began before the lead was lost.
            return;
        }
        let Some((_, Some(queued))) = self.cycle.take() else { return };
        out.because(queued.cause);
        self.record_explanation(&queued.info, out);
        let Some(queued) = self.schedule_with_gang(now, queued, out) else { return };
        let profile = self.profiles.profile_for(queued.info.spec()).expect("a queued pod has a scheduler profile");
        match decide(profile, &queued.info, &self.snapshot, &mut self.sampling, &mut self.ties) {
            Decision::Node(slot) => {
                let node = self.snapshot.nodes().info(slot).name.clone();
                let volumes = self.snapshot.reserve(profile, &queued.info, slot);
                self.snapshot.place(queued.info.clone(), &node);
                self.begin_binding(now, queued, node, volumes, out);
            }
            Decision::Unschedulable(failure) => self.unschedulable(now, queued, failure, out),
        }
    }

    /// Starts the binding cycle of a pod that the snapshot counts on `node`.
    fn begin_binding(&mut self, now: Time, queued: QueuedPod, node: Name, volumes: PodVolumes, out: &mut Outbox) {
        let key = queued.info.key.clone();
        if volumes.is_empty() {
            self.bind(now, key.clone(), queued.info.pod().meta.uid.clone(), node, out);
        } else {
            let profile = self.profiles.profile_for(queued.info.spec()).expect("a queued pod has a scheduler profile");
            self.bind_volumes(now, &queued, (node, volumes), profile.volume_bind_timeout(), out);
        }
        let before = self.assumed.insert(key, queued);
        assert!(before.is_none(), "{} was assumed twice", before.expect("the pod was found above").info.key);
    }

    /// Records the rejections and scores of all nodes if [`Config::explained`] selects this pod.
    fn record_explanation(&self, info: &PodInfo, out: &mut Outbox) {
        /// Number of nodes whose scores are recorded, best first.
        const BEST: usize = 5;
        let asked = |explained: &Explained| {
            explained.namespace == *info.namespace() && info.key.name().starts_with(explained.prefix.as_str())
        };
        let (true, Some(profile)) =
            (self.config.explained.as_ref().is_some_and(asked), self.profiles.profile_for(info.spec()))
        else {
            return;
        };
        // Use a separate stream, so that recording does not change any later random choice.
        let explained = explain(profile, info, &self.snapshot, &mut Seed(0).stream("explained"));
        let mut reasons: SortedMap<(PluginId, Name), u32> = SortedMap::new();
        for rejection in explained.rejected_at_once.iter().chain(explained.rejected.values()) {
            for reason in &rejection.reasons {
                *reasons.entry((rejection.plugin, Name::new(reason))).or_insert(0) += 1;
            }
        }
        let mut best: Vec<(Name, Vec<i64>)> = explained.scores.into_iter().collect();
        best.order_by_key(|(_, row)| Reverse(row.last().copied()));
        best.truncate(BEST);
        if best.is_empty() {
            best = explained.best.into_iter().map(|node| (node, Vec::new())).collect();
        }
        let what = What::Considered {
            nodes: self.snapshot.nodes().len() as u32,
            feasible: explained.feasible as u32,
            rejected: reasons
                .into_iter()
                .map(|((plugin, reason), nodes)| (Name::from(plugin.to_string()), reason, nodes))
                .collect(),
            plugins: explained.plugins.iter().map(|plugin| Name::from(plugin.to_string())).collect(),
            best,
        };
        let cause = out.cause();
        out.record(Fact::new(Subject::Object(info.key.clone()), what));
        // Restore the cause, so that later facts have the same causes as in a run without this
        // fact.
        out.because(cause);
    }

    fn unschedulable(&mut self, now: Time, mut queued: QueuedPod, failure: Failure, out: &mut Outbox) {
        let Failure { plugins, message, nominated } = failure;
        let subject = Subject::Object(queued.info.key.clone());
        // If no other event moves the pod later, this fact is the cause of its next attempt.
        queued.cause = out.record(Fact::new(subject, What::Unschedulable { message: message.detailed }));
        let info = queued.info.clone();
        self.report_failure(&info, &message.reported, out);
        let node = match &nominated {
            Nominated::Kept => None,
            Nominated::Cleared => Some(Name::default()),
            Nominated::To(nomination) => Some(nomination.node.clone()),
        };
        match nominated {
            Nominated::Kept => {}
            Nominated::Cleared => {
                self.snapshot.withdraw(&info.key);
            }
            Nominated::To(nomination) => {
                out.because(queued.cause);
                queued.cause = self.preempt(now, &info, nomination, out);
            }
        }
        if let Some(patch) = not_scheduled(now, &info, "Unschedulable", &message.reported, node) {
            self.session.send(now, CLIENT, patch, Token::FailedCycle, out);
            self.is_reporting_failure = true;
        }
        self.queue.unschedulable(now, queued, plugins);
    }

    fn answered(&mut self, now: Time, token: Token, cause: Cause, result: Result<Reply, ApiError>, out: &mut Outbox) {
        out.because(cause);
        match token {
            Token::Elect => {
                let result = match &result {
                    Ok(Reply::Object(stored)) => Ok(Some(stored)),
                    Ok(_) => Ok(None),
                    Err(error) => Err(error),
                };
                if let Some(leadership) = self.elector.answer(now, result) {
                    self.lead(now, leadership, out);
                }
            }
            Token::Bind(key, event) => match result {
                Ok(_) => out.event(self.component(&key), *event),
                Err(error) => self.binding_failed(now, &key, &format!("binding rejected: {error}"), cause, out),
            },
            Token::Victim(eviction) => self.victim_answered(now, eviction, &result, out),
            Token::Nominate(key, uid) => self.nomination_answered(now, &key, &uid, out),
            Token::Volumes(key, uid) => self.volumes_answered(now, (&key, &uid), result, cause, out),
            // If the patch failed because the pod changed, the change leads to a new attempt. A
            // lost patch is repeated after the next failed attempt.
            Token::Condition => {}
            Token::FailedCycle => self.is_reporting_failure = false,
        }
    }

    /// Drops the assumed pod and puts it back into the queue, unless it has been deleted. If the
    /// binding took effect despite the error, the informer reports it and the pod leaves the queue.
    fn binding_failed(&mut self, now: Time, key: &Key, why: &str, cause: Cause, out: &mut Outbox) {
        self.release_volumes(key);
        let Some(mut queued) = self.assumed.remove(key) else { return };
        self.snapshot.remove_pod(key);
        self.announce_pod(now, key, EndReason::Changed);
        self.queue.on_event(now, ClusterEvent::PodRemoved(&queued.info), &self.snapshot, &self.profiles, cause);
        let stored = self.session.cache().get(key).map(|stored| stored.object.clone());
        let Some(object) = stored.filter(|object| object.as_pod().is_some_and(is_pending)) else { return };
        let message = Name::new(why);
        let what = What::decided(message.clone());
        queued.cause = out.record(Fact::new(Subject::Object(key.clone()), what));
        queued.info = self.snapshot.pod_info(&object);
        self.report_failure(&queued.info, why, out);
        if let Some(patch) = not_scheduled(now, &queued.info, "SchedulerError", &message, Some(Name::default())) {
            self.session.send(now, CLIENT, patch, Token::Condition, out);
        }
        self.queue.failed(now, queued);
    }

    /// Handles a change of an object.
    fn changed(&mut self, now: Time, change: &Change) {
        match change.kind() {
            Kind::Pod => self.pod_changed(now, change),
            Kind::Node => {
                match &change.new {
                    Some(stored) => self.snapshot.set(&stored.object),
                    None => self.snapshot.remove(change.object()),
                }
                let node = |stored: &'_ Option<Stored>| -> Option<Arc<Object>> {
                    stored.as_ref().map(|stored| stored.object.clone())
                };
                let (old, new) = (node(&change.old), node(&change.new));
                if let Some(node) = new.as_ref().and_then(|new| new.as_node()) {
                    self.registration.node_changed(now, node);
                }
                let event =
                    match (old.as_ref().and_then(|old| old.as_node()), new.as_ref().and_then(|new| new.as_node())) {
                        (None, Some(new)) => ClusterEvent::NodeAdded(new),
                        (Some(old), Some(new)) if may_help_pods(old, new) => ClusterEvent::NodeChanged { old, new },
                        (Some(old), None) => ClusterEvent::NodeRemoved(old),
                        _ => return,
                    };
                self.queue.on_event(now, event, &self.snapshot, &self.profiles, change.cause);
            }
            kind if Some(kind) == self.config.pod_groups => self.pod_group_changed(now, change),
            kind => {
                match &change.new {
                    Some(stored) => self.snapshot.set(&stored.object),
                    None => self.snapshot.remove(change.object()),
                }
                if kind.is_of_volumes() || devices::KINDS.contains(&kind) {
                    let event = match (&change.old, &change.new) {
                        (None, Some(new)) => ClusterEvent::StorageAdded(&new.object),
                        (Some(old), Some(new)) => ClusterEvent::StorageChanged { old: &old.object, new: &new.object },
                        (_, None) => ClusterEvent::StorageRemoved(change.object()),
                    };
                    self.queue.on_event(now, event, &self.snapshot, &self.profiles, change.cause);
                }
            }
        }
    }

    fn pod_changed(&mut self, now: Time, change: &Change) {
        let key = &change.key;
        let was_bound = change.old.as_ref().and_then(|old| old.object.as_pod()).is_some_and(uses_resources);
        let Some(stored) = change.new.as_ref() else { return self.pod_gone(now, change, was_bound) };
        if let Some([deletion, creation]) = change.as_replacement() {
            self.pod_gone(now, &deletion, was_bound);
            self.announce(now, &deletion);
            return self.pod_changed(now, &creation);
        }
        let pod = stored.object.as_pod().expect("the object under a Pod key is a Pod");
        if pod.status.phase.is_terminal() {
            self.pod_gone(now, change, was_bound);
        } else if let Some(node) = &pod.node {
            if change.old.as_ref().and_then(|old| old.object.as_pod()).is_some_and(|old| counts_the_same(old, pod)) {
                return;
            }
            // The pod is bound. This confirms the assumption, or another client has bound the pod,
            // or the answer to the binding was lost.
            self.assumed.remove(key);
            // Volumes that are not bound yet are handled by the volume controllers from now on.
            self.release_volumes(key);
            self.remove_from_queue(key);
            let new = self.snapshot.keyed_pod_info(key.clone(), &stored.object);
            self.snapshot.place(new.clone(), node);
            match change.old.as_ref().filter(|_| was_bound) {
                None => {
                    self.queue.on_event(now, ClusterEvent::PodAdded(&new), &self.snapshot, &self.profiles, change.cause)
                }
                Some(old) if old.object.as_pod().is_some_and(|old| may_help_other_pods(old, pod)) => {
                    let old = self.snapshot.pod_info(&old.object);
                    self.queue.on_event(
                        now,
                        ClusterEvent::PodChanged { old: &old, new: &new },
                        &self.snapshot,
                        &self.profiles,
                        change.cause,
                    );
                }
                Some(_) => {}
            }
        } else if is_pending(pod) && self.profiles.profile_for(&pod.spec).is_some() {
            // Status updates of an assumed pod don't matter.
            if self.assumed.contains_key(key) {
                return;
            }
            let info = self.snapshot.keyed_pod_info(key.clone(), &stored.object);
            // Before 1.37, the nomination of a gated pod counts only from the pod's next change on.
            let is_overlooked = change.old.is_none()
                && !pod.spec.scheduling_gates.is_empty()
                && !self.config.version.has(ReleaseRule::GatedNomination);
            if self.config.external.is_none() && !is_overlooked {
                self.renominate(now, &info, change);
            }
            match &mut self.cycle {
                Some((_, Some(queued))) if queued.info.key == *key => queued.info = info,
                _ if self.queue.contains(key) => self.queue.update(now, info, stored.because(), self.config.version),
                _ => self.queue.add(now, info, stored.because()),
            }
        } else {
            self.remove_from_queue(key);
        }
    }

    /// Updates the pod's nomination from its status. If neither the old nor the new version names a
    /// node, an existing nomination is kept, because its patch may still be in progress (upstream
    /// `backend/queue/nominator.go`, updateNominatedPodUnlocked).
    fn renominate(&mut self, now: Time, info: &PodInfo, change: &Change) {
        let before =
            change.old.as_ref().and_then(|old| old.object.as_pod()).map_or("", |old| &old.status.nominated_node_name);
        let wanted = info.pod().status.nominated_node_name.clone();
        if !wanted.is_empty() {
            self.snapshot.nominate(info.clone(), &wanted);
        } else if !before.is_empty() {
            self.snapshot.withdraw(&info.key);
        } else if let Some(node) = self.snapshot.nomination(&info.key).cloned() {
            self.snapshot.nominate(info.clone(), &node);
        }
        // A nomination that ends may make room for other pods.
        if !before.is_empty() && *before != *wanted {
            self.queue.on_event(now, ClusterEvent::PodRemoved(info), &self.snapshot, &self.profiles, change.cause);
        }
    }

    fn pod_gone(&mut self, now: Time, change: &Change, was_bound: bool) {
        let was_nominated = self.snapshot.withdraw(&change.key);
        self.remove_from_queue(&change.key);
        self.release_volumes(&change.key);
        let was_assumed = self.assumed.remove(&change.key).is_some();
        if self.snapshot.remove_pod(&change.key) && (was_bound || was_assumed) || was_nominated {
            let last = change.old.as_ref().or(change.new.as_ref()).expect("a change has an old or a new version");
            let info = self.snapshot.keyed_pod_info(change.key.clone(), &last.object);
            self.queue.on_event(now, ClusterEvent::PodRemoved(&info), &self.snapshot, &self.profiles, change.cause);
        }
    }

    /// Removes the pod from the queue, and discards the decision of its running cycle.
    fn remove_from_queue(&mut self, key: &Key) {
        self.queue.remove(key);
        if let Some((_, running)) = &mut self.cycle
            && running.as_ref().is_some_and(|queued| queued.info.key == *key)
        {
            *running = None;
        }
    }
}

/// The request that sets `PodScheduled=False` and the nominated node. `None` if the pod already has
/// them.
fn not_scheduled(now: Time, info: &PodInfo, reason: &'static str, message: &Name, node: Option<Name>) -> Option<Verb> {
    let mut condition = Condition::new("PodScheduled", false, reason, now);
    condition.message = message.to_string().into();
    let present = info.pod().status.conditions.get("PodScheduled");
    let same = |old: &Condition| {
        (old.status, &old.reason, &old.message) == (condition.status, &condition.reason, &condition.message)
    };
    let nominated_node = node.filter(|node| *node != info.pod().status.nominated_node_name);
    if nominated_node.is_none() && present.is_some_and(same) {
        return None;
    }
    let patch = Patch::Condition { condition, nominated_node };
    Some(Verb::Patch { key: info.key.clone(), patch, part: Part::Status })
}

/// Whether the pod uses resources of a node: it is bound and has not terminated.
fn uses_resources(pod: &Pod) -> bool {
    pod.node.is_some() && !pod.status.phase.is_terminal()
}

/// Whether two versions of a bound pod are equal for every plugin.
fn counts_the_same(old: &Pod, new: &Pod) -> bool {
    old.occupies_the_same_as(new)
        && super::preemption::ranks_the_same(old, new)
        && old.meta.labels == new.meta.labels
        && old.meta.is_deleting() == new.meta.is_deleting()
}

/// Whether the change of a bound pod may help a pod that no node has accepted
/// (`PodSchedulingPropertiesChange`).
fn may_help_other_pods(old: &Pod, new: &Pod) -> bool {
    old.meta.labels != new.meta.labels || !old.occupies_the_same_as(new)
}

fn is_pending(pod: &Pod) -> bool {
    pod.node.is_none() && !pod.meta.is_deleting() && !pod.status.phase.is_terminal()
}

/// Whether a change of a node may help a pod that no node has accepted
/// (`nodeSchedulingPropertiesChange`).
fn may_help_pods(old: &Node, new: &Node) -> bool {
    old.spec.unschedulable != new.spec.unschedulable
        || old.spec.taints != new.spec.taints
        || old.meta.labels != new.meta.labels
        || old.status.allocatable != new.status.allocatable
}

mod binding;
mod events;
mod evicting;
mod external;
mod pod_groups;
mod registration;
#[cfg(test)]
mod tests;
