//! Counts renewals of node Leases instead of playing them, where both have the same effect.
//!
//! A renewal takes no time behind the API server. If the control plane is idle when it arrives, its
//! twenty events happen at that instant, and their effect is known: `engine/cluster/renewals.rs`
//! applies it directly. If the control plane is busy, the renewal queues behind other messages, so
//! it is played from the API server on. Both ways between kubelet and API server always take their
//! drawn time, but the answer needs no event if the kubelet has nothing else to do until then.
//!
//! A counted renewal leaves no log entry and no new version of the Lease. Only a control plane that
//! recovers from a failure would read them. Counting therefore begins after the last planned
//! disturbance of the control plane. After an unplanned one, the run is *void*, and the caller must
//! repeat it without counting.

use super::{Actors, Clock, Engine};
use crate::base::planted::{Bug, Planted};
use crate::base::{Cause, Duration, Incarnation, Name, Set, Time};
use crate::engine::event::{Event, Leg, Pending, push};
use crate::engine::host::Host;
use crate::engine::plan::{FaultPlan, Heartbeats, Plan};
use crate::kubelet::Kubelet;
use crate::objects::kinds::lease::NODE_LEASES;
use crate::objects::{Key, Kind};
use crate::wire::api::Verb;
use crate::wire::etcd::Operation;
use crate::wire::{Address, Effect, Input, Message, NetOp, NodeId, raft};

/// How long after a fault the control plane may still have dead connections. The slowest keep-alive
/// gives up after 150 s, and TCP retransmits at least every 120 s.
const SETTLING: Duration = Duration::from_secs(300);

/// When renewals may be counted, and whether the run is still valid.
pub struct Renewals {
    /// The time from which renewals are counted.
    from: Time,
    /// The future instants at which faults begin or end, latest first.
    fault_edges: Vec<Time>,
    /// Nodes whose Lease another client has read or written. Their renewals are played.
    shared: Set<Name>,
    planted: Planted,
    counted: u64,
    is_void: bool,
}

impl Renewals {
    /// Plays all renewals.
    pub fn played() -> Renewals {
        Renewals {
            from: Time::NEVER,
            fault_edges: Vec::new(),
            shared: Set::default(),
            planted: Planted::default(),
            counted: 0,
            is_void: false,
        }
    }

    /// Counts renewals as far as the plan allows it.
    pub fn counted_in(plan: &Plan) -> Renewals {
        if plan.heartbeats == Heartbeats::Heavy || !plan.etcd_load.is_empty() || !plan.etcd_steps.is_empty() {
            return Renewals::played();
        }
        let settled = |fault: &FaultPlan| fault.ends().map_or(Time::NEVER, |end| end + SETTLING);
        let disturbances = plan.faults.iter().filter(|fault| fault.may_hit_control_plane(plan));
        let from = disturbances.map(settled).max().unwrap_or(plan.start);
        let edges = plan.faults.iter().flat_map(|fault| [Some(fault.at), fault.ends()]);
        let mut fault_edges: Vec<Time> = edges.flatten().collect();
        fault_edges.sort_unstable_by(|one, other| other.cmp(one));
        Renewals { from, fault_edges, planted: plan.timings.etcd.planted, ..Renewals::played() }
    }

    /// The number of renewals that were counted so far.
    pub fn counted(&self) -> u64 {
        self.counted
    }

    /// Whether something has happened that needs the renewals which were not played. The results
    /// of a void run must not be used.
    pub fn is_void(&self) -> bool {
        self.is_void
    }

    /// Whether no fault begins or ends in this interval.
    fn is_calm(&mut self, now: Time, until: Time) -> bool {
        while self.fault_edges.pop_if(|edge| *edge < now).is_some() {}
        self.fault_edges.last().is_none_or(|edge| *edge > until)
    }

    fn void_if_counted(&mut self) {
        self.is_void |= self.counted > 0;
    }

    /// A process starts, stops, freezes or thaws.
    pub(super) fn life_changed(&mut self, address: Address) {
        if matches!(address, Address::Etcd(_) | Address::Api(_) | Address::Manager(_)) {
            self.void_if_counted();
        }
    }

    /// A process has lost a connection. API servers lose those of nodes all the time.
    pub(super) fn connection_lost(&mut self, address: Address) {
        if matches!(address, Address::Etcd(_) | Address::Manager(_)) {
            self.void_if_counted();
        }
    }

    /// Looks for messages whose answers depend on the log, the history or the Leases of nodes.
    pub(super) fn message_sent(&mut self, from: Address, message: &Message) {
        if self.from == Time::NEVER {
            return;
        }
        let reads_skipped_data = match message {
            Message::Raft(message) => matches!(message.body, raft::Body::Vote { .. }),
            Message::EtcdRequest(request) => matches!(request.operation, Operation::Watch(_)),
            Message::ApiRequest(request) => !matches!(from, Address::Kubelet(_)) && self.needs_lease(&request.verb),
            Message::ApiResponse(_)
            | Message::EtcdResponse(_)
            | Message::EtcdPeer(_)
            | Message::HttpRequest
            | Message::HttpResponse(_) => false,
        };
        if reads_skipped_data {
            self.void_if_counted();
        }
    }

    /// Whether a request depends on the newest version of a node's Lease. The garbage collector
    /// does not: it reads a Lease, and deletes it unless it was renewed in between.
    fn needs_lease(&mut self, verb: &Verb) -> bool {
        let is_of_node = |key: &Key| key.kind() == Kind::Lease && key.namespace() == NODE_LEASES;
        let mut share = |key: &Key| is_of_node(key) && self.shared.insert(Name::new(key.name()));
        match verb {
            Verb::List { kind, scope, .. } => {
                *kind == Kind::Lease && scope.namespace.as_deref().is_none_or(|namespace| namespace == NODE_LEASES)
            }
            Verb::Get { key, .. } => {
                share(key);
                false
            }
            Verb::Delete { key, options } => share(key) && options.revision.is_some(),
            Verb::Patch { key, .. } => share(key) || is_of_node(key),
            Verb::Create { object } | Verb::Update { object, .. } => {
                object.kind() == Kind::Lease && (share(&object.key()) || object.meta().namespace == NODE_LEASES)
            }
            Verb::Watch { .. } | Verb::CancelWatch { .. } | Verb::Bind { .. } | Verb::Evict { .. } => false,
        }
    }
}

impl<A: Actors, H: Host> Engine<A, H> {
    fn kubelet(actors: &mut A, node: NodeId) -> Option<&mut Kubelet> {
        actors.cluster()?.kubelet(node)
    }

    /// Takes the place of a kubelet's wake-up if that would only send a renewal. Returns `None` if
    /// the kubelet has to be woken.
    pub(super) fn send_renewal(&mut self, index: usize, node: NodeId) -> Option<()> {
        let (now, process) = (self.now, &self.processes[index]);
        if now < self.renewals.from || process.clock != Clock::default() {
            return None;
        }
        let kubelet = Self::kubelet(&mut self.actors, node)?;
        let (conn, timeout) = kubelet.plain_renewal(now)?;
        self.host.heartbeat_peer(conn).filter(|_| self.renewals.is_calm(now, timeout))?;
        kubelet.withhold_renewal(now);
        let arrival = self.host.carry_renewal(now, conn, Leg::Request);
        self.renewals.is_void |= arrival >= timeout;
        push(&mut self.queue, arrival, Event::Renewal(node, Leg::Request), process.incarnation, Cause::HEARTBEAT);
        // The answer arms the kubelet, unless something is due before the timeout.
        if self.actors.deadline(process.address) < timeout {
            self.arm(index);
        }
        Some(())
    }

    /// A withheld renewal reaches the API server, or its answer reaches the kubelet.
    pub(super) fn renewal_arrived(&mut self, node: NodeId, leg: Leg, incarnation: Incarnation) {
        let index = self.directory.index(Address::Kubelet(node));
        let process = &self.processes[index];
        let runs = process.incarnation == incarnation && process.state == super::State::Up;
        let handled = match leg {
            Leg::Request if runs => self.receive_renewal(node, incarnation),
            Leg::Answer if runs => self.receive_answer(index, node),
            Leg::Request | Leg::Answer => None,
        };
        self.renewals.is_void |= handled.is_none();
    }

    /// Counts or plays a renewal. Returns `None` if it did not go as foreseen.
    fn receive_renewal(&mut self, node: NodeId, incarnation: Incarnation) -> Option<()> {
        let now = self.now;
        let is_quiet = self.host.control_plane_busy_until() < now && self.queue.next_time() != Some(now)
            || self.renewals.planted.has(Bug::RenewalOvertakes);
        let cluster = self.actors.cluster()?;
        let renewal = cluster.kubelet(node)?.withheld_renewal()?;
        let (conn, timeout) = (renewal.conn, renewal.timeout);
        let server = self.host.heartbeat_peer(conn)?;
        let is_shared = !self.renewals.shared.is_empty() && self.renewals.shared.contains(renewal.node);
        if is_quiet && !is_shared && cluster.count_renewal(now, node, server, &mut self.recorder) {
            self.renewals.counted += 1;
            let arrival = self.host.carry_renewal(now, conn, Leg::Answer);
            let kubelet = cluster.kubelet(node)?;
            if kubelet.is_idle(arrival) {
                // The answer would only plan the next renewal, so it needs no event.
                kubelet.renewal_counted(arrival);
                self.arm(self.directory.index(Address::Kubelet(node)));
            } else {
                push(&mut self.queue, arrival, Event::Renewal(node, Leg::Answer), incarnation, Cause::HEARTBEAT);
            }
            return (arrival < timeout).then_some(());
        }
        self.out.begin(Cause::HEARTBEAT);
        cluster.kubelet(node)?.send_withheld_renewal(&mut self.out);
        let (cause, Effect::Net(NetOp::Write(_, message))) = self.out.drain().next()? else { return None };
        self.messages += 1;
        self.arm(self.directory.index(Address::Kubelet(node)));
        self.deliver(Pending::any(Event::data(Address::Api(server), conn, message), cause));
        Some(())
    }

    fn receive_answer(&mut self, index: usize, node: NodeId) -> Option<()> {
        let kubelet = Self::kubelet(&mut self.actors, node)?;
        kubelet.renewal_counted(self.now);
        if kubelet.is_idle(self.now) {
            self.arm(index);
        } else {
            let wake = Event::Kubelet(node, Input::Wake);
            let shape = wake.shape();
            self.step(index, self.now, wake, shape, Cause::HEARTBEAT);
        }
        Some(())
    }
}
