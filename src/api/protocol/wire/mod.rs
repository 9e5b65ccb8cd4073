//! The boundary between actors and hosts. It holds addresses, the [`Actor`] contract,
//! effects, and the messages of the protocols: Raft, the etcd client protocol, the Kubernetes API,
//! the container runtime's verbs, and plain requests to a service. [`usage`] says what containers
//! use.
//!
//! An actor owns its state, receives `(now, input)` and writes effects to an [`Outbox`]. It never
//! reads a clock, a socket, a file, a thread or a global random source.

pub mod actor;
pub mod address;
pub mod api;
pub mod blockage;
pub mod calls;
pub mod codec;
pub mod container;
pub mod credentials;
pub mod etcd;
pub mod fact;
pub mod field_selector;
pub mod hindrance;
pub mod history;
pub mod load;
pub mod object_event;
pub mod queueing;
pub mod raft;
pub mod reasons;
pub mod scaling;
pub mod submission;
pub mod usage;
pub mod user;

pub use actor::{
    Actor, Boot, CloseReason, Conn, DiskOp, DiskRecord, Effect, EndpointChange, Input, KeepAlive, MachineOp, NetOp,
    Outbox, Provision, SyncId, Work, WorkId,
};
pub use address::{Address, MachineId, Member, NodeId, Replica, Server};
pub use api::{ApiError, ApiRequest, ApiResponse};
pub use fact::{Fact, What};
pub use hindrance::{Hindrance, Lack};
pub use object_event::{InvolvedObject, ObjectEvent};
use serde::{Deserialize, Serialize};

/// A message on a connection. Large payloads are boxed or shared.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Raft(Box<raft::Message>),
    /// Lease questions between etcd members, which are not part of Raft.
    EtcdPeer(Box<etcd::PeerLease>),
    EtcdRequest(Box<etcd::Request>),
    EtcdResponse(Box<etcd::Response>),
    ApiRequest(Box<ApiRequest>),
    ApiResponse(Box<ApiResponse>),
    /// A client's request to a pod of a service.
    HttpRequest,
    /// The pod's response.
    HttpResponse(HttpResponse),
}

/// The messages that an etcd member can receive.
#[derive(Clone, Debug)]
pub enum EtcdMessage {
    Raft(Box<raft::Message>),
    Peer(Box<etcd::PeerLease>),
    Client(Box<etcd::Request>),
}

/// The messages that an API server can receive.
#[derive(Clone, Debug)]
pub enum ServerMessage {
    Client(Box<ApiRequest>),
    Etcd(Box<etcd::Response>),
}

/// The messages that a client of the Kubernetes API can receive.
pub type ClientMessage = Box<ApiResponse>;

/// The response to a request of a traffic client.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum HttpResponse {
    Ok,
    /// A status of 500 or more: the pod has too many other requests, or has failed to do its work.
    Unavailable,
}
