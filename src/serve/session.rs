//! A served run: the simulation, its clock, and the clients that wait for it.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration as WallDuration;

use clustersim_base::{Duration, SortedMap, Time};
use clustersim_objects::Key;
use clustersim_protocol::wire::api::{Body, Reason, Verb};
use clustersim_protocol::wire::{ApiError, ApiResponse};
use clustersim_simulator::engine::plan::OutsideInput;
use clustersim_simulator::host::sim::Run;
use tokio::sync::oneshot;

use crate::clock::{Clock, Pace, Speed, wall_now};
use crate::link::{Inbox, Versions};

/// An input that the next turn passes to the simulation.
pub(crate) enum Pending {
    Ask(Verb, oneshot::Sender<Body>),
    Watch(Verb, Rc<RefCell<Inbox>>),
    Cancel(Rc<RefCell<Inbox>>),
}

pub(crate) struct Session {
    pub run: Run,
    pub clock: Clock,
    pub versions: Versions,
    pub epoch: u64,
    pub is_stopped: bool,
    pending: VecDeque<Pending>,
    asked: SortedMap<u64, oneshot::Sender<Body>>,
    watches: SortedMap<u64, Rc<RefCell<Inbox>>>,
}

impl Session {
    pub fn new(mut run: Run, pace: Pace) -> Session {
        let is_ready = |run: &Run| {
            let node = |name: &str| run.engine.actors.observer().get(&Key::node(name))?.object.as_node();
            run.engine.actors.is_serving()
                && run.plan.first_nodes().all(|it| node(&it.shape.name).is_some_and(|node| node.has_joined()))
        };
        while !is_ready(&run) && run.engine.now() < run.plan.start + Duration::from_secs(60) {
            run.engine.run_until(run.engine.now() + Duration::from_millis(100));
            if !run.engine.recorder.violations.is_empty() {
                break;
            }
        }
        Session {
            clock: Clock::new(pace, run.engine.now()),
            run,
            versions: Versions::default(),
            epoch: 0,
            is_stopped: false,
            pending: VecDeque::new(),
            asked: SortedMap::new(),
            watches: SortedMap::new(),
        }
    }

    pub fn watch_count(&self) -> usize {
        self.watches.len()
    }

    pub fn queue(&mut self, pending: Pending) -> Result<(), ApiError> {
        if let Some(violation) = self.run.engine.recorder.violations.first() {
            return Err(ApiError::new(Reason::InternalError, format!("a broken invariant: {violation}")));
        }
        self.pending.push_back(pending);
        Ok(())
    }

    /// Lets the simulation work. Returns how long it has nothing to do.
    pub fn turn(&mut self) -> WallDuration {
        let speed = if let Speed::Times(speed) = self.clock.pace.speed { speed } else { 1000.0 };
        let due = self.clock.due(self.run.engine.now(), speed);
        self.run.engine.run_until(due);
        let now = self.run.engine.now();
        while let Some(pending) = self.pending.pop_front() {
            match pending {
                Pending::Ask(verb, sender) => {
                    self.asked.insert(self.run.feed(now, OutsideInput::Request(verb)), sender);
                }
                Pending::Watch(verb, inbox) => {
                    let id = self.run.feed(now, OutsideInput::Request(verb));
                    inbox.borrow_mut().id = Some(id);
                    self.watches.insert(id, inbox);
                }
                Pending::Cancel(inbox) => {
                    if let Some(watch) = inbox.borrow_mut().id.take() {
                        self.watches.remove(&watch);
                        self.run.feed(now, OutsideInput::Request(Verb::CancelWatch { watch }));
                    }
                }
            }
        }
        let (lead, _) = (due + Duration::from_millis(200), (wall_now(), Time::ZERO));
        loop {
            for ApiResponse { id, body } in self.run.outside().take_answers() {
                match (self.asked.remove(&id), self.watches.get(&id), body) {
                    (Some(sender), _, body) => _ = sender.send(body),
                    (_, Some(inbox), Body::Watch(event)) => {
                        if !inbox.borrow_mut().push(event) {
                            self.pending.push_back(Pending::Cancel(inbox.clone()));
                            self.watches.remove(&id);
                        }
                    }
                    _ => {}
                }
            }
            if let Some(violation) = self.run.engine.recorder.violations.first() {
                let error = ApiError::new(Reason::InternalError, format!("a broken invariant: {violation}"));
                for (_, sender) in std::mem::take(&mut self.asked) {
                    _ = sender.send(Body::Error(error.clone()));
                }
                std::mem::take(&mut self.watches).values().for_each(|inbox| inbox.borrow_mut().abort(error.clone()));
            }
            if self.asked.is_empty() || self.run.engine.now() >= lead {
                return WallDuration::from_millis(10);
            }
            self.run.engine.run_until(self.run.engine.now() + Duration::from_micros(250));
        }
    }
}
