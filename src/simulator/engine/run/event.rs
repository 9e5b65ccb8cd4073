//! The events in the queue of a run. The variant of an event determines both the addressee and the
//! type of its input. [`Event::data`] checks this when it queues a message, so an actor never
//! receives a misrouted one.

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_protocol::wire::{
    Address, ClientMessage, Conn, EtcdMessage, HttpResponse, Input, MachineId, Member, Message, NodeId, Replica,
    Server, ServerMessage,
};

use super::gate::TurnId;

/// An input for an actor, a change of a process's state, or an event of the host or engine.
#[derive(Clone, Debug, Default)]
pub enum Event {
    Etcd(Member, Input<EtcdMessage>),
    Api(Server, Input<ServerMessage>),
    Manager(Replica, Input<ClientMessage>),
    Scheduler(Replica, Input<ClientMessage>),
    Kubelet(NodeId, Input<ClientMessage>),
    Proxy(Input<ClientMessage>),
    Operator(Input<ClientMessage>),
    Outside(Input<ClientMessage>),
    Autoscaler(Input<ClientMessage>),
    Traffic(u32, Input<HttpResponse>),
    EtcdClient(u32, Input<ServerMessage>),
    Etcdctl(Input<ServerMessage>),
    ApiClient(u32, Input<ClientMessage>),
    /// A process is started, stopped, frozen or thawed.
    Life(Address, LifeChange),
    /// An event of the host itself, for example of its network or disk models.
    Host(HostEvent),
    /// The fault with this index in the plan begins or ends.
    Fault {
        fault: u32,
        begins: bool,
    },
    /// Heartbeats of nodes have their turn.
    Heartbeats(TurnId),
    /// The cloud has work that is due.
    Cloud,
    /// A second of virtual time has passed.
    #[default]
    Second,
}

const _: () = assert!(size_of::<Event>() <= 32);
const _: () = assert!(size_of::<Option<QueuedEvent>>() <= 48);

/// A change of a process's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LifeChange {
    Start,
    /// The process ends at once and sends nothing more.
    Stop,
    Freeze,
    Thaw,
}

/// An event that the simulated host queued for itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HostEvent {
    /// One end of a connection (0: the one that dialled) checks whether its peer still answers.
    KeepAlive(Conn, u8),
    /// One end of a connection checks whether what it wrote has been acknowledged.
    Unacknowledged(Conn, u8),
    /// A dial without an answer is repeated.
    DialAgain(Conn),
    /// A request has arrived at a pod whose capacity is limited.
    Requested(Conn),
    /// A pod has finished its response to a request.
    Served(Conn, HttpResponse),
    /// The job with this number may begin its calls (`host/sim/requests/jobs.rs`).
    Job(u64),
    /// The probe for which this job makes calls has timed out.
    ProbeTimeout(u64),
    /// Requests that were counted may fail from now on.
    Disturbed,
    /// Pods of this machine whose capacity is limited may have finished responses.
    Serving(MachineId),
    /// A machine's container runtime has work that is due.
    ContainerRuntime(MachineId),
    /// The container runtime that all machines share has work that is due.
    SharedContainerRuntime,
    /// Work on the shared cores of a machine of the control plane may be done.
    SharedTime(MachineId),
    /// The image registry has work that is due.
    Registry,
    /// A disk sync has finished. The number is the one that the host's storage assigned to it.
    Synced(u64),
    /// The load balancer's health checks have noticed a change of this API server.
    HealthChecked(Server),
    /// The load balancer of a Service checks its targets. The number is its position in the plan.
    BalancerChecks(u32),
    /// A process has finished its restart.
    ProcessStarted(Address),
    /// A machine no longer waits for its kubelet, and shuts down for a reboot by this fault.
    ShutDown { fault: u32, machine: MachineId },
    /// A machine boots after a reboot by this fault.
    Rebooted { fault: u32, machine: MachineId },
    /// A node may begin or cease to starve.
    Starvation(MachineId),
    /// A flapping partition begins or ends. The number is that of the fault.
    Flap(u32),
    /// The shell of a container may have something to do.
    Shells,
}

const _: () = assert!(size_of::<HostEvent>() <= 16);

/// A queued event with its addressee's incarnation and its cause.
#[derive(Clone, Debug, Default)]
pub struct QueuedEvent {
    pub event: Event,
    /// The incarnation of the addressee that this event is for. The event is dropped if the process
    /// has been restarted since. 0 means any incarnation.
    pub incarnation: Incarnation,
    pub cause: Cause,
}

/// The pending-event queue of a run.
pub type Queue = clustersim_base::Queue<QueuedEvent>;

impl Event {
    /// Creates an event for any input except data. Panics if `to` is not an actor.
    pub fn input(to: Address, input: Input<std::convert::Infallible>) -> Event {
        match to {
            Address::Etcd(member) => Event::Etcd(member, retype(input)),
            Address::Api(server) => Event::Api(server, retype(input)),
            Address::Manager(replica) => Event::Manager(replica, retype(input)),
            Address::Scheduler(replica) => Event::Scheduler(replica, retype(input)),
            Address::Kubelet(node) => Event::Kubelet(node, retype(input)),
            Address::Proxy => Event::Proxy(retype(input)),
            Address::Operator => Event::Operator(retype(input)),
            Address::Autoscaler => Event::Autoscaler(retype(input)),
            Address::Outside => Event::Outside(retype(input)),
            Address::Traffic(client) => Event::Traffic(client, retype(input)),
            Address::EtcdClient(client) => Event::EtcdClient(client, retype(input)),
            Address::Etcdctl => Event::Etcdctl(retype(input)),
            Address::ApiClient(client) => Event::ApiClient(client, retype(input)),
            Address::ApiBalancer | Address::Service(_) | Address::Pod(_) => {
                panic!("{to} is not an actor and cannot receive {input:?}")
            }
        }
    }

    /// Creates an event for a message. Panics if the actor cannot receive messages of this type.
    #[inline]
    pub fn data(to: Address, conn: Conn, message: Message) -> Event {
        match (to, message) {
            (Address::Etcd(member), Message::Raft(message)) => {
                Event::Etcd(member, Input::Data(conn, EtcdMessage::Raft(message)))
            }
            (Address::Etcd(member), Message::EtcdPeer(message)) => {
                Event::Etcd(member, Input::Data(conn, EtcdMessage::Peer(message)))
            }
            (Address::Etcd(member), Message::EtcdRequest(request)) => {
                Event::Etcd(member, Input::Data(conn, EtcdMessage::Client(request)))
            }
            (Address::Api(server), Message::ApiRequest(request)) => {
                Event::Api(server, Input::Data(conn, ServerMessage::Client(request)))
            }
            (Address::Api(server), Message::EtcdResponse(response)) => {
                Event::Api(server, Input::Data(conn, ServerMessage::Etcd(response)))
            }
            (Address::Manager(replica), Message::ApiResponse(response)) => {
                Event::Manager(replica, Input::Data(conn, response))
            }
            (Address::Scheduler(replica), Message::ApiResponse(response)) => {
                Event::Scheduler(replica, Input::Data(conn, response))
            }
            (Address::Kubelet(node), Message::ApiResponse(response)) => {
                Event::Kubelet(node, Input::Data(conn, response))
            }
            (Address::Proxy, Message::ApiResponse(response)) => Event::Proxy(Input::Data(conn, response)),
            (Address::Operator, Message::ApiResponse(response)) => Event::Operator(Input::Data(conn, response)),
            (Address::Autoscaler, Message::ApiResponse(response)) => Event::Autoscaler(Input::Data(conn, response)),
            (Address::Outside, Message::ApiResponse(response)) => Event::Outside(Input::Data(conn, response)),
            (Address::EtcdClient(client), Message::EtcdResponse(response)) => {
                Event::EtcdClient(client, Input::Data(conn, ServerMessage::Etcd(response)))
            }
            (Address::Etcdctl, Message::EtcdResponse(response)) => {
                Event::Etcdctl(Input::Data(conn, ServerMessage::Etcd(response)))
            }
            (Address::Traffic(client), Message::HttpResponse(response)) => {
                Event::Traffic(client, Input::Data(conn, response))
            }
            (Address::ApiClient(client), Message::ApiResponse(response)) => {
                Event::ApiClient(client, Input::Data(conn, response))
            }
            (to, message) => panic!("{to} cannot receive {message:?}"),
        }
    }

    /// The actor that receives this event; `None` for events of the engine and the host.
    #[inline]
    pub fn target(&self) -> Option<Address> {
        Some(match self {
            Event::Etcd(member, _) => Address::Etcd(*member),
            Event::Api(server, _) => Address::Api(*server),
            Event::Manager(replica, _) => Address::Manager(*replica),
            Event::Scheduler(replica, _) => Address::Scheduler(*replica),
            Event::Kubelet(node, _) => Address::Kubelet(*node),
            Event::Proxy(_) => Address::Proxy,
            Event::Operator(_) => Address::Operator,
            Event::Autoscaler(_) => Address::Autoscaler,
            Event::Outside(_) => Address::Outside,
            Event::Traffic(Address::FIRST_CALLER.., _) => return None,
            Event::Traffic(client, _) => Address::Traffic(*client),
            Event::EtcdClient(client, _) => Address::EtcdClient(*client),
            Event::Etcdctl(_) => Address::Etcdctl,
            Event::Life(..)
            | Event::ApiClient(..)
            | Event::Host(_)
            | Event::Fault { .. }
            | Event::Heartbeats(_)
            | Event::Second
            | Event::Cloud => {
                return None;
            }
        })
    }

    /// The kind of the input and the number in it, without the payload.
    #[inline]
    pub fn shape(&self) -> EventShape {
        match self {
            Event::Etcd(_, input) => EventShape::from_input(input),
            Event::Api(_, input) | Event::EtcdClient(_, input) | Event::Etcdctl(input) => EventShape::from_input(input),
            Event::Manager(_, input) | Event::Scheduler(_, input) | Event::Kubelet(_, input) => {
                EventShape::from_input(input)
            }
            Event::Proxy(input) | Event::Operator(input) | Event::Outside(input) | Event::Autoscaler(input) => {
                EventShape::from_input(input)
            }
            Event::Traffic(_, input) => EventShape::from_input(input),
            Event::ApiClient(_, input) => EventShape::from_input(input),
            Event::Life(_, LifeChange::Start) => Tag::Start.with(0),
            Event::Life(_, LifeChange::Stop) => Tag::Stop.with(0),
            Event::Life(_, LifeChange::Freeze) => Tag::Freeze.with(0),
            Event::Life(_, LifeChange::Thaw) => Tag::Thaw.with(0),
            Event::Host(_) => Tag::Host.with(0),
            Event::Fault { fault, begins: false } => Tag::FaultEnds.with(u64::from(*fault)),
            Event::Fault { fault, begins: true } => Tag::FaultBegins.with(u64::from(*fault)),
            Event::Cloud => Tag::Cloud.with(0),
            Event::Second => Tag::Second.with(0),
            Event::Heartbeats(turn) => Tag::Heartbeats.with(turn.0),
        }
    }

    /// The source of the event: a connection, a disk, a container runtime, or an actor's own timer.
    /// When events of equal time are shuffled, those of one source keep their order.
    pub fn source(&self) -> (Tag, Option<Address>, u64) {
        let shape = self.shape();
        match (self, shape.conn()) {
            // Each end of a connection is one source.
            (_, Some(conn)) => (Tag::Data, self.target(), conn.0),
            // Keep a process's stops and starts in order, and the begin and end of a fault.
            (Event::Life(address, _), _) => (Tag::Start, Some(*address), 0),
            (Event::Fault { .. }, _) => (Tag::FaultBegins, None, shape.number),
            // An actor boots before it wakes.
            _ if shape.tag == Tag::Boot => (Tag::Wake, self.target(), 0),
            _ => (shape.tag, self.target(), 0),
        }
    }
}

/// The kind of an event. The trace digest hashes the discriminants, so they must not change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(u8)]
pub enum Tag {
    Boot = 0,
    Wake = 1,
    Accepted = 2,
    Opened = 3,
    Refused = 4,
    Data = 5,
    Closed = 6,
    Blocked = 7,
    Writable = 8,
    Synced = 9,
    Container = 10,
    Done = 11,
    Start = 20,
    Stop = 21,
    Freeze = 22,
    Thaw = 23,
    Host = 30,
    FaultEnds = 31,
    FaultBegins = 32,
    Second = 33,
    Heartbeats = 34,
    Cloud = 35,
}

impl Tag {
    #[inline]
    fn with(self, number: u64) -> EventShape {
        EventShape { tag: self, number }
    }
}

/// The kind of an event and the number in it; see [`Event::shape`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EventShape {
    pub tag: Tag,
    pub number: u64,
}

impl EventShape {
    /// The connection that the input refers to, if any.
    pub fn conn(self) -> Option<Conn> {
        use Tag::{Accepted, Blocked, Closed, Data, Opened, Refused, Writable};
        matches!(self.tag, Accepted | Opened | Refused | Data | Closed | Blocked | Writable)
            .then_some(Conn(self.number))
    }

    #[inline]
    fn from_input<M>(input: &Input<M>) -> EventShape {
        match input {
            Input::Boot(boot) => Tag::Boot.with(u64::from(boot.incarnation.0)),
            Input::Wake => Tag::Wake.with(0),
            Input::Accepted(conn, _) => Tag::Accepted.with(conn.0),
            Input::Opened(conn) => Tag::Opened.with(conn.0),
            Input::Refused(conn) => Tag::Refused.with(conn.0),
            Input::Data(conn, _) => Tag::Data.with(conn.0),
            Input::Closed(conn, _) => Tag::Closed.with(conn.0),
            Input::Blocked(conn) => Tag::Blocked.with(conn.0),
            Input::Writable(conn) => Tag::Writable.with(conn.0),
            Input::Synced(id) => Tag::Synced.with(id.0),
            Input::Container(_) => Tag::Container.with(0),
            Input::Done(id) => Tag::Done.with(id.0),
        }
    }
}

/// Converts an input without data to the input type of any actor.
fn retype<M>(input: Input<std::convert::Infallible>) -> Input<M> {
    match input {
        Input::Boot(boot) => Input::Boot(boot),
        Input::Wake => Input::Wake,
        Input::Accepted(conn, from) => Input::Accepted(conn, from),
        Input::Opened(conn) => Input::Opened(conn),
        Input::Refused(conn) => Input::Refused(conn),
        Input::Data(_, never) => match never {},
        Input::Closed(conn, reason) => Input::Closed(conn, reason),
        Input::Blocked(conn) => Input::Blocked(conn),
        Input::Writable(conn) => Input::Writable(conn),
        Input::Synced(id) => Input::Synced(id),
        Input::Container(event) => Input::Container(event),
        Input::Done(id) => Input::Done(id),
    }
}

impl QueuedEvent {
    /// An event for whichever incarnation of the addressee is current when the event is due.
    pub fn any(event: Event, cause: Cause) -> QueuedEvent {
        QueuedEvent { event, incarnation: Incarnation(0), cause }
    }
}

/// Queues an event. Panics if `at` is earlier than the time that the queue has reached.
pub fn push(queue: &mut Queue, at: Time, event: Event, incarnation: Incarnation, cause: Cause) {
    queue.push(at, QueuedEvent { event, incarnation, cause });
}
