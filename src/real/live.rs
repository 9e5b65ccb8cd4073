//! The host of a process with a single actor. It implements [`engine::Host`](clustersim_simulator::engine::Host)
//! with a [`Backend`], which is either the real environment or a journal. The engine depends only
//! on what the backend returns. A journal therefore reproduces the run.

use std::collections::BTreeSet;

use clustersim_base::{Cause, Incarnation, Time};
use clustersim_protocol::wire::{Address, Boot, Conn, Effect, Input, NetOp};
use clustersim_simulator::engine::plan::Fault;
use clustersim_simulator::engine::run::event::{Event, HostEvent, QueuedEvent};
use clustersim_simulator::engine::{Host, Queue};

use super::arrival::{ActorInput, Caused};

/// The environment of a [`LiveHost`].
pub trait Backend {
    /// Waits until `deadline` or until something arrives. Returns the current time and the
    /// arrivals. The time never goes back.
    fn wait(&mut self, deadline: Time) -> (Time, Vec<Caused>);

    /// Carries out an effect of the actor. Results are returned by [`Backend::wait`].
    fn perform(&mut self, now: Time, cause: Cause, effect: Effect);
}

/// The host of a single actor. It also tracks which connections are open, so that the actor
/// receives nothing from a connection that it has closed.
pub struct LiveHost<B> {
    pub backend: B,
    actor: Address,
    /// What the actor receives when it starts. `None` after that.
    boot: Option<Boot>,
    /// Open connections.
    open: BTreeSet<Conn>,
    /// Connections that the actor has dialled and that are not established yet.
    dialling: BTreeSet<Conn>,
}

impl<B: Backend> LiveHost<B> {
    pub fn new(actor: Address, boot: Boot, backend: B) -> LiveHost<B> {
        LiveHost { backend, actor, boot: Some(boot), open: BTreeSet::new(), dialling: BTreeSet::new() }
    }
}

impl<B: Backend> Host for LiveHost<B> {
    fn advance(&mut self, deadline: Time, queue: &mut Queue) -> Time {
        let (reached, arrivals) = self.backend.wait(deadline);
        for (cause, arrival) in arrivals {
            match &arrival {
                ActorInput::Accepted(conn, _) => {
                    self.open.insert(*conn);
                }
                ActorInput::Opened(conn) if self.dialling.remove(conn) => {
                    self.open.insert(*conn);
                }
                // The actor has closed the connection before it was established.
                ActorInput::Opened(conn) => {
                    self.backend.perform(reached, cause, Effect::Net(NetOp::Close(*conn)));
                    continue;
                }
                ActorInput::Refused(conn) => {
                    self.dialling.remove(conn);
                }
                _ => {}
            }
            queue.push(reached, QueuedEvent::any(arrival.event(self.actor), cause));
        }
        reached
    }

    fn perform(&mut self, now: Time, from: Address, cause: Cause, effect: Effect, queue: &mut Queue) {
        debug_assert_eq!(from, self.actor);
        match &effect {
            Effect::Net(NetOp::Dial(conn, ..)) => {
                self.dialling.insert(*conn);
            }
            Effect::Net(NetOp::Close(conn)) => {
                self.open.remove(conn);
                self.dialling.remove(conn);
            }
            // The computation has already taken real time, so its result is available now.
            Effect::Compute(id, _) => queue.push(now, QueuedEvent::any(Event::input(from, Input::Done(*id)), cause)),
            _ => {}
        }
        self.backend.perform(now, cause, effect);
    }

    fn inject(&mut self, _now: Time, _number: u32, fault: &Fault, _cause: Cause, _queue: &mut Queue) {
        unreachable!("the supervisor injects faults, not this process: {fault:?}")
    }

    fn heal(&mut self, _now: Time, _number: u32, fault: &Fault, _cause: Cause, _queue: &mut Queue) {
        unreachable!("the supervisor injects faults, not this process: {fault:?}")
    }

    fn wake(&mut self, _now: Time, event: HostEvent, _cause: Cause, _queue: &mut Queue) {
        unreachable!("this host puts no events of its own into the queue: {event:?}")
    }

    fn boot(&mut self, _now: Time, _address: Address, incarnation: Incarnation) -> Boot {
        let boot = self.boot.take().expect("an actor starts only once in its process");
        assert_eq!(boot.incarnation, incarnation);
        boot
    }

    fn stopped(&mut self, _now: Time, address: Address, _cause: Cause, _queue: &mut Queue) {
        unreachable!("{address} ends only with its process")
    }

    fn delivers(&mut self, _to: Address, conn: Conn, closes: bool) -> bool {
        if closes {
            // The actor must also be informed of a dial that has failed, although there was no
            // connection.
            return self.open.remove(&conn) | self.dialling.remove(&conn);
        }
        self.open.contains(&conn)
    }

    /// Always returns no cause. Only the supervisor knows the faults, and its record contains them.
    fn silenced_by(&self, _now: Time, _address: Address) -> Cause {
        Cause::NONE
    }
}
