//! Collects the writes that API servers have answered, for the audit log (`report/audit.rs`). It
//! only reads messages, so it has no effect on the run.

use clustersim_base::{Map, Time};
use clustersim_objects::{Key, Stored};
use clustersim_protocol::wire::api::{Body, Verb};
use clustersim_protocol::wire::user::ControllerAccount;
use clustersim_protocol::wire::{Address, ApiResponse, Conn, Input, Server, ServerMessage};

/// A write and its response.
#[derive(Clone)]
pub struct Exchange {
    pub client: Address,
    /// The account of a built-in controller.
    pub account: Option<ControllerAccount>,
    /// The object that the request names. Its name is empty if the server generates one.
    pub key: Key,
    pub request: Verb,
    pub received: Time,
    pub response: Body,
    pub answered: Time,
}

/// A write that waits for its response.
#[derive(Clone)]
struct Request {
    client: Address,
    account: Option<ControllerAccount>,
    key: Key,
    verb: Verb,
    received: Time,
}

/// The writes of a run.
#[derive(Clone, Default)]
pub struct Audit {
    /// The objects that existed at the start.
    pub initial: Vec<Stored>,
    /// In the order of the responses.
    pub exchanges: Vec<Exchange>,
    clients: Map<(Server, Conn), Address>,
    unanswered: Map<(Server, Conn, u64), Request>,
}

impl Audit {
    pub fn new(initial: Vec<Stored>) -> Audit {
        Audit { initial, ..Audit::default() }
    }

    /// An API server gets an input.
    pub fn received(&mut self, now: Time, server: Server, input: &Input<ServerMessage>) {
        if let Input::Accepted(conn, client) = input {
            self.clients.insert((server, *conn), *client);
        } else if let Input::Data(conn, ServerMessage::Client(request)) = input
            && let Some(key) = written(&request.verb).filter(|key| key.kind() != clustersim_objects::Kind::Lease)
            && let Some(client) = self.clients.get(&(server, *conn))
        {
            let write =
                Request { client: *client, account: request.account, key, verb: request.verb.clone(), received: now };
            self.unanswered.insert((server, *conn, request.id), write);
        }
    }

    /// An API server sends a response.
    pub fn answered(&mut self, now: Time, server: Server, conn: Conn, response: &ApiResponse) {
        if let Some(write) = self.unanswered.remove(&(server, conn, response.id)) {
            let Request { client, account, key, verb: request, received } = write;
            let response = response.body.clone();
            self.exchanges.push(Exchange { client, account, key, request, received, response, answered: now });
        }
    }
}

/// The object that a request changes. `None` for reads and dry runs.
fn written(verb: &Verb) -> Option<Key> {
    match verb {
        Verb::Get { .. }
        | Verb::List { .. }
        | Verb::ListAt { .. }
        | Verb::Watch { .. }
        | Verb::CancelWatch { .. }
        | Verb::Counted(_) => None,
        Verb::Create { object } | Verb::Update { object, .. } => Some(object.key()),
        Verb::Patch { key, .. } | Verb::Delete { key, .. } => Some(key.clone()),
        Verb::Bind { pod, .. } | Verb::Evict { pod, .. } => Some(pod.clone()),
        Verb::Submit(submission) => (!submission.is_dry_run).then(|| submission.key.clone()),
    }
}
