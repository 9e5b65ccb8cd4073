//! Inputs that reach an actor from outside its process.

use std::sync::mpsc::{Receiver, Sender, channel};

use clustersim_base::Cause;
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::{Address, CloseReason, Conn, Input, Message, SyncId};
use clustersim_simulator::engine::Event;
use serde::{Deserialize, Serialize};

use super::control::ToChild;

/// An input for the actor, as it is written to the journal.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ActorInput {
    Accepted(Conn, Address),
    Opened(Conn),
    Refused(Conn),
    Data(Conn, Message),
    Closed(Conn, CloseReason),
    Blocked(Conn),
    Writable(Conn),
    Synced(SyncId),
    Container(Box<ContainerEvent>),
}

/// An arrival with its cause.
pub type Caused = (Cause, ActorInput);

impl ActorInput {
    /// Converts the arrival to an engine event for the actor `to`.
    pub fn event(self, to: Address) -> Event {
        match self {
            ActorInput::Accepted(conn, from) => Event::input(to, Input::Accepted(conn, from)),
            ActorInput::Opened(conn) => Event::input(to, Input::Opened(conn)),
            ActorInput::Refused(conn) => Event::input(to, Input::Refused(conn)),
            ActorInput::Data(conn, message) => Event::data(to, conn, message),
            ActorInput::Closed(conn, reason) => Event::input(to, Input::Closed(conn, reason)),
            ActorInput::Blocked(conn) => Event::input(to, Input::Blocked(conn)),
            ActorInput::Writable(conn) => Event::input(to, Input::Writable(conn)),
            ActorInput::Synced(id) => Event::input(to, Input::Synced(id)),
            ActorInput::Container(event) => Event::input(to, Input::Container(event)),
        }
    }
}

/// A message to the main loop of an actor's process: an input for the actor or a command from the
/// supervisor. The loop handles messages in the order in which they were sent.
#[derive(Debug)]
pub enum InboxMessage {
    Arrival(Caused),
    Control(ToChild),
    /// The supervisor has ended.
    Orphaned,
}

/// Sends arrivals to the main loop of the process. Each thread of the host has a copy.
#[derive(Clone)]
pub struct InboxSender(pub Sender<InboxMessage>);

impl InboxSender {
    pub fn new() -> (InboxSender, Receiver<InboxMessage>) {
        let (sender, inbox) = channel();
        (InboxSender(sender), inbox)
    }

    pub fn send(&self, cause: Cause, arrival: ActorInput) {
        // Sending fails only when the process is exiting, so errors are ignored.
        let _ = self.0.send(InboxMessage::Arrival((cause, arrival)));
    }
}
