//! The interface between the engine and the hosts that run the actors.

use clustersim_base::{Cause, Duration, Incarnation, Time};
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::PodIdentity;
use clustersim_protocol::wire::etcd::Applied;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{
    Address, Boot, ClientMessage, Conn, Effect, Fact, HttpResponse, Input, MachineId, Message, NetOp, NodeId, Server,
    What,
};

use super::event::{HostEvent, Queue};
use crate::engine::cloud::{MachineChange, MachineTable};
use crate::engine::plan::Fault;
use crate::models::container_engine::ends::EndedBy;

/// A host performs the effects of actors. `host::sim` jumps through virtual time, and `host::real`
/// waits in real time; the same engine drives both.
pub trait Host {
    /// Advances to `deadline`, or to an earlier input from outside, which it adds to `queue`.
    /// Returns the time reached.
    fn advance(&mut self, deadline: Time, queue: &mut Queue) -> Time;

    /// Performs an effect of an actor. Answers are added to `queue`.
    fn perform(&mut self, now: Time, from: Address, cause: Cause, effect: Effect, queue: &mut Queue);

    /// Performs the most common effect: sends a message.
    fn write(&mut self, now: Time, from: Address, conn: Conn, cause: Cause, message: Message, queue: &mut Queue) {
        self.perform(now, from, cause, Effect::Net(NetOp::Write(conn, message)), queue);
    }

    /// Begins a fault. A host has no failures except for these. `number` is the fault's number in
    /// the plan, and `cause` is the fact that reports it. The host reports processes that start or
    /// stop as `Event::Life`.
    fn inject(&mut self, now: Time, number: u32, fault: &Fault, cause: Cause, queue: &mut Queue);

    /// Undoes a fault. Other faults with the same target continue.
    fn heal(&mut self, now: Time, number: u32, fault: &Fault, cause: Cause, queue: &mut Queue);

    /// Adds, starts or stops the machine of a node.
    fn change_machine(&mut self, _: Time, _: (&MachineTable, NodeId), _: MachineChange, _: Cause, _: &mut Queue) {
        unreachable!("only the simulated host has a cloud")
    }

    /// Handles an event of the host itself.
    fn wake(&mut self, now: Time, event: HostEvent, cause: Cause, queue: &mut Queue);

    /// Whether a node begins or ceases to starve now, and why. The engine records the answer, and
    /// makes it the cause of the [`HostEvent::Starvation`] that has led to the question.
    fn starvation(&mut self, _now: Time, _machine: MachineId) -> Option<(What, Cause)> {
        None
    }

    /// Whether a process may start now. If not, the host starts it as soon as it can.
    fn may_start(&self, _address: Address) -> bool {
        true
    }

    /// Starts a new incarnation of a process. Returns the data that the previous one left on disk.
    fn boot(&mut self, now: Time, address: Address, incarnation: Incarnation) -> Boot;

    /// Called when a process has ended, by itself or with its machine.
    fn stopped(&mut self, now: Time, address: Address, cause: Cause, queue: &mut Queue);

    /// Whether this end of the connection may still receive an input. `closes` means that the input
    /// closes the connection.
    fn delivers(&mut self, to: Address, conn: Conn, closes: bool) -> bool;

    /// The API server at the other end of a kubelet's connection for heartbeats, if these are
    /// light and nothing disturbs the connection. A heartbeat then takes no time on it.
    fn heartbeat_peer(&mut self, _conn: Conn) -> Option<Server> {
        None
    }

    /// The store has committed a revision.
    fn committed(&mut self, _now: Time, _applied: &Applied, _queue: &mut Queue) {}

    /// A pod that the plan may not know gets its sandbox.
    fn introduce(&mut self, _pod: &PodIdentity, _introduction: crate::models::workload::Introduction) {}

    /// A connection has carried a message in each direction at this time, which was not simulated.
    fn carried(&mut self, _conn: Conn, _at: Time) {}

    /// The same for all connections of the members of etcd.
    fn carried_by_etcd(&mut self, _at: Time) {}

    /// When the last thing so far ends that a heartbeat could queue behind: a message to or from an
    /// etcd member or to a controller manager, or a disk sync.
    fn control_plane_busy_until(&self) -> Time {
        Time::NEVER
    }

    /// The fault that makes `address` silent, or that did so until shortly before `now`.
    fn silenced_by(&self, now: Time, address: Address) -> Cause;

    /// Why a client has no answer: the fault behind its oldest request, or else what brought more
    /// load to the pod of `request`, the connection that it gives up.
    fn left_unanswered_by(&mut self, _now: Time, _client: Address, _request: Conn) -> Cause {
        Cause::NONE
    }

    /// The state that made the latest requests of a client with this cause fail.
    fn setback(&self, _client: Address, _cause: Cause, _is_timeout: bool) -> Option<Setback> {
        None
    }

    /// Passes an input to a client in a pod ([`Address::FIRST_CALLER`]).
    fn deliver_to_pod(&mut self, _: Time, _: (u32, Input<HttpResponse>), _: Cause, _: &mut Queue) {
        unreachable!("only the simulated host has calls")
    }

    /// Passes an input to the client of the API in a container.
    fn deliver_to_api_client(&mut self, _: Time, _: (u32, Input<ClientMessage>), _: Cause, _: &mut Queue) {
        unreachable!("only the simulated host has such clients")
    }

    /// Lets those clients sleep that only renew or read a Lease with a known outcome.
    fn let_leases_sleep(&mut self, _now: Time) {}

    /// Wakes them, and keeps them awake until a time.
    fn wake_leases(&mut self, _now: Time, _until: Time, _queue: &mut Queue) {}

    /// The renewals per second that they leave out.
    fn sleeping_renewals(&self) -> f64 {
        0.0
    }

    /// The overload of a process begins with this fact, or ends.
    fn follow_strain(&mut self, _now: Time, _process: Address, _began: Option<Cause>) {}

    /// The trouble that makes the requests of an API server take longer.
    fn cause_of_strain(&self, _now: Time, _server: Address) -> Cause {
        Cause::NONE
    }

    /// Load without requests takes this many cores of an API server's machine from now on.
    fn set_steady_cores(&mut self, _now: Time, _server: Address, _cores: f64, _queue: &mut Queue) {}

    /// The host as the counter of requests and calls.
    fn counter(&mut self) -> Option<&mut dyn RequestCounter> {
        None
    }

    /// Why the latest container of a pod of this kubelet has ended.
    fn ended_by(&self, _kubelet: Address, _pod: &Uid) -> Option<EndedBy> {
        None
    }
}

/// The part of a host that counts calls, and requests that can't fail. Clients are given by their
/// numbers.
pub trait RequestCounter {
    /// The number of clients that may be counted: all or none.
    fn countable_clients(&self) -> u32;

    /// Decides about the clients at the end of a second, and returns those whose counting begins.
    /// `is_calm` says whether a client runs and has had no trouble lately.
    fn review(&mut self, now: Time, is_calm: &dyn Fn(u32) -> bool) -> Vec<u32>;

    /// Draws how long a counted request takes.
    fn time_of_request(&mut self, client: u32) -> Duration;

    /// A client has counted more requests.
    fn counted(&mut self, now: Time, client: u32, requests: u64);

    /// In a long run, a client has counted the requests of a time at once.
    fn counted_span(&mut self, client: u32, time: std::ops::Range<Time>, requests: u64);

    /// The time before now whose requests a client must count one by one.
    fn recent_time(&self, client: u32) -> Duration;

    /// Whether a counted request has timed out by chance since the last call.
    fn take_timeout(&mut self, now: Time, client: u32) -> bool;

    /// Whether the forecast of a counted client must be made again.
    fn is_due(&self, now: Time, client: u32) -> bool;

    /// The latest time for the next review, if nothing happens before.
    fn next_review(&self, now: Time) -> Time;

    /// Whether there are disturbed clients or facts.
    fn has_news(&self) -> bool;

    /// The clients whose counting must end now.
    fn take_disturbed(&mut self) -> Vec<u32>;

    fn end_counting(&mut self, client: u32);

    /// Makes facts of the calls so far. `is_last`: the run ends.
    fn end_second(&mut self, now: Time, is_last: bool);

    /// The facts that the host has made, each with its cause.
    fn take_facts(&mut self) -> Vec<(Cause, Fact)>;
}
