//! A served run: the simulation, its journal, and the clients that wait for it.
//!
//! Invariant: every input reaches the simulation through [`Session::feed`], which records it.

mod calls;
pub(crate) mod drains;
mod pacing;
mod rewind;
mod token_secrets;

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{Duration, Name, Revision, SortedMap, SortedSet, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::api::{Body, Reason, Verb, WatchEvent};
use clustersim_protocol::wire::{ApiError, ApiResponse};
use clustersim_scenario::journal::Entry;
use clustersim_scenario::{InputError, Loaded};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{FaultPlan, OutsideInput, Plan};
use clustersim_simulator::host::sim::Run;
pub(crate) use pacing::Goal;
pub(crate) use rewind::rewind;
use serde_json::Value;
use tokio::sync::oneshot;

use crate::clock::{Activity, Clock, Pace};
use crate::http::Credentials;
use crate::journal::Journal;
use crate::link::{Inbox, Versions};
use crate::steady::Steadiness;

/// How much longer than planned the warm-up may take. A fault may keep a node from getting ready.
const WARM_UP_SLACK: Duration = Duration::from_secs(30);
/// The time in which the start of a watch, or the event of a write, reaches the client.
const ROUND_TRIP: Duration = Duration::from_millis(20);

/// An input that the next turn passes to the simulation.
pub(crate) enum Pending {
    Ask(Verb, oneshot::Sender<Body>),
    Watch(Verb, Rc<RefCell<Inbox>>),
    Cancel(Rc<RefCell<Inbox>>),
}

pub(crate) struct Session {
    pub run: Run,
    pub clock: Clock,
    pub journal: Journal,
    pub versions: Versions,
    pub epoch: u64,
    /// The end of the warm-up, to which a reset returns.
    pub ready_at: Time,
    pub is_stopped: bool,
    pub has_command: bool,
    /// The failures of the runs that rewinds have replaced.
    pub earlier_failures: SortedSet<String>,
    /// The text of `scenario.json`, which has no values of Secrets.
    pub saved_scenario: String,
    /// Sentences about the workloads of the input that are not simulated.
    pub unsimulated: Vec<Name>,
    pub calls: calls::Calls,
    token_secrets: token_secrets::TokenSecrets,
    plan: Plan,
    options: Options,
    /// The resolved scenario, against which injected faults are checked.
    scenario: String,
    /// The result of each [`Entry::Fault`] so far.
    injected: Vec<Vec<FaultPlan>>,
    /// The highest revision so far. A restore of etcd lowers the current one.
    highest: Revision,
    steadiness: Steadiness,
    goals: Vec<Goal>,
    /// The nodes that the page drains, each with the time of its next evictions.
    drains: SortedMap<Name, Time>,
    /// The simulation runs up to here even if the clock is paused.
    settled_at: Time,
    /// When a watch last reported a change.
    news_at: Time,
    pending: VecDeque<Pending>,
    asked: SortedMap<u64, (oneshot::Sender<Body>, Option<Activity>)>,
    watches: SortedMap<u64, Rc<RefCell<Inbox>>>,
}

impl Session {
    /// Starts the run, and simulates until the API answers and the nodes are ready.
    pub fn new(
        loaded: Loaded,
        options: Options,
        pace: Pace,
        journal: Journal,
        credentials: Arc<Credentials>,
    ) -> Session {
        let Loaded { plan, resolved, .. } = loaded;
        let mut run = Run::new(plan.clone(), options);
        let planned = plan.start + plan.warm_up();
        run.run_until(planned);
        while !is_ready(&run) && run.engine.now() < planned + WARM_UP_SLACK && run.engine.recorder.violations.is_empty()
        {
            run.run_until(run.engine.now() + Duration::from_millis(100));
        }
        let ready_at = run.engine.now();
        Session {
            run,
            clock: Clock::new(pace, ready_at),
            journal,
            versions: Versions::default(),
            epoch: 0,
            ready_at,
            is_stopped: false,
            has_command: false,
            earlier_failures: SortedSet::new(),
            saved_scenario: String::new(),
            unsimulated: Vec::new(),
            calls: calls::Calls::default(),
            token_secrets: token_secrets::TokenSecrets::new(credentials, &plan),
            plan,
            options,
            scenario: resolved,
            injected: Vec::new(),
            highest: Revision::ZERO,
            steadiness: Steadiness::default(),
            goals: Vec::new(),
            drains: SortedMap::new(),
            settled_at: ready_at,
            news_at: ready_at,
            pending: VecDeque::new(),
            asked: SortedMap::new(),
            watches: SortedMap::new(),
        }
    }

    pub fn now(&self) -> Time {
        self.run.engine.now()
    }

    /// The virtual time since the start.
    pub fn elapsed(&self) -> Duration {
        self.now().since(self.plan.start)
    }

    /// The broken invariant that has stopped the simulation.
    pub fn violation(&self) -> Option<&str> {
        self.run.engine.recorder.violations.first().map(|breach| breach.message.as_str())
    }

    /// An error if the simulation has stopped.
    pub fn check(&self) -> Result<(), ApiError> {
        self.violation().map_or(Ok(()), |violation| {
            let message = format!("a broken invariant has stopped the simulation: {violation}");
            Err(ApiError::new(Reason::InternalError, message))
        })
    }

    pub fn is_steady(&mut self) -> bool {
        self.steadiness.is_steady(&self.run)
    }

    /// Why the cluster is not steady, in words.
    pub fn unrest(&mut self) -> Vec<String> {
        if self.is_steady() { Vec::new() } else { self.steadiness.unrest(&self.run) }
    }

    pub fn watch_count(&self) -> usize {
        self.watches.len()
    }

    pub fn queue(&mut self, pending: Pending) -> Result<(), ApiError> {
        self.check()?;
        self.pending.push_back(pending);
        Ok(())
    }

    /// Adds a fault in the syntax of a scenario, whose times count from now. Returns the numbers of
    /// the faults that it becomes.
    pub fn inject(&mut self, written: Value) -> Result<std::ops::Range<usize>, Vec<InputError>> {
        let text = written.to_string();
        let is_named = |key: &Key| (key.kind().is_workload() || key.kind() == Kind::Pod) && text.contains(key.name());
        let named = self.run.engine.actors.observer().truth().select(|stored| is_named(&stored.key));
        let added = self.run.nodes().skip(self.plan.nodes.len()).map(|node| &node.shape.name);
        let added = added.filter(|name| text.contains(name.as_str()) && self.run.engine.actors.cloud.has(name));
        let workloads =
            named.iter().map(|stored| stored.key.clone()).chain(added.map(|name| Key::node(name))).collect();
        let entry = Entry::Fault { written, workloads };
        let faults = clustersim_scenario::served::faults(&self.scenario, self.elapsed(), &entry)?;
        let (first, count) = (self.run.engine.faults().len(), faults.len());
        self.injected.push(faults);
        self.feed(entry);
        Ok(first..first + count)
    }

    /// Records an input and passes it to the simulation. Returns the id of a request. `None` if the
    /// input can't be recorded.
    pub fn feed(&mut self, entry: Entry) -> Option<u64> {
        if !self.journal.add(self.elapsed(), &entry) {
            return None;
        }
        let input = input(entry, &mut self.injected.last().into_iter())?;
        Some(self.run.feed(self.now(), input))
    }

    /// Ends the journal. The run then has the state with which its replay ends.
    pub fn end(&mut self) {
        self.run.engine.run_until(self.now());
        self.journal.end(self.elapsed());
    }

    fn feed_pending(&mut self) {
        while let Some(pending) = self.pending.pop_front() {
            match pending {
                Pending::Ask(verb, sender) => {
                    let activity = activity(&verb);
                    self.clock.note_request(self.now(), activity);
                    // Dropping the sender fails the request.
                    let Some(id) = self.feed(Entry::Request(verb)) else { continue };
                    self.asked.insert(id, (sender, activity));
                }
                Pending::Watch(verb, inbox) => {
                    self.clock.note_request(self.now(), activity(&verb));
                    let Some(id) = self.feed(Entry::Request(verb)) else { continue };
                    inbox.borrow_mut().id = Some(id);
                    self.watches.insert(id, inbox);
                    self.settled_at = self.now() + ROUND_TRIP;
                }
                Pending::Cancel(inbox) => {
                    let id = inbox.borrow_mut().id.take();
                    id.into_iter().for_each(|id| self.cancel(id));
                }
            }
        }
    }

    fn cancel(&mut self, watch: u64) {
        self.watches.remove(&watch);
        self.feed(Entry::Request(Verb::CancelWatch { watch }));
    }

    /// Passes the answers of the simulation to those who wait for them.
    fn deliver(&mut self) {
        self.highest = self.highest.max(self.run.engine.actors.revision());
        self.collect_calls();
        let mut too_slow = Vec::new();
        for ApiResponse { id, body } in self.run.outside().take_answers() {
            if let Body::Submitted(done) = &body {
                self.token_secrets.note(&done.stored.key);
            }
            if let Some((sender, activity)) = self.asked.remove(&id) {
                if matches!(body, Body::Submitted(_)) && !self.watches.is_empty() {
                    self.settled_at = self.now() + ROUND_TRIP;
                }
                self.clock.note_answer(activity);
                _ = sender.send(body);
            } else if let (Some(inbox), Body::Watch(event)) = (self.watches.get(&id).cloned(), body) {
                let mut inbox = inbox.borrow_mut();
                let is_end = matches!(event, WatchEvent::End(_));
                if is_news(&event) {
                    self.news_at = self.now();
                    self.clock.note_answer(Some(Activity::Change));
                }
                if !inbox.push(event) {
                    inbox.id = None;
                    self.watches.remove(&id);
                    too_slow.extend((!is_end).then_some(id));
                }
            }
        }
        match self.check() {
            Ok(()) => too_slow.into_iter().for_each(|id| self.cancel(id)),
            Err(error) => self.fail_all(&error, &error),
        }
    }

    /// Answers all requests and ends all watches with an error, and gives up all goals.
    fn fail_all(&mut self, of_requests: &ApiError, of_watches: &ApiError) {
        let mut senders: Vec<_> = std::mem::take(&mut self.asked).into_values().map(|(sender, _)| sender).collect();
        let mut inboxes: Vec<_> = std::mem::take(&mut self.watches).into_values().collect();
        for pending in std::mem::take(&mut self.pending) {
            match pending {
                Pending::Ask(_, sender) => senders.push(sender),
                Pending::Watch(_, inbox) | Pending::Cancel(inbox) => inboxes.push(inbox),
            }
        }
        senders.into_iter().for_each(|sender| _ = sender.send(Body::Error(of_requests.clone())));
        inboxes.iter().for_each(|inbox| inbox.borrow_mut().abort(of_watches.clone()));
        self.goals.clear();
        self.drains.clear();
    }
}

/// The input of a line. `faults` has the result of the next [`Entry::Fault`].
fn input(entry: Entry, faults: &mut dyn Iterator<Item = &Vec<FaultPlan>>) -> Option<OutsideInput> {
    match entry {
        Entry::Request(verb) => Some(OutsideInput::Request(verb)),
        Entry::Fault { .. } => faults.next().cloned().map(OutsideInput::Faults),
        Entry::EndFault(number) => Some(OutsideInput::EndFault(number)),
        Entry::AddNode(like) => Some(OutsideInput::AddNode(like)),
        Entry::Exit(container, code) => Some(OutsideInput::Exit(container, code)),
        Entry::Reply { call, reply, .. } => Some(OutsideInput::Reply(call, reply)),
        Entry::End { .. } => None,
    }
}

fn is_ready(run: &Run) -> bool {
    let node = |name: &str| run.engine.actors.observer().get(&Key::node(name))?.object.as_node();
    // Without the controller that removes the taints of new nodes, these stay.
    let is_ready = |name: &str| node(name).is_some_and(|node| node.is_ready()) || run.plan.imported.is_some();
    run.engine.actors.is_serving() && run.plan.first_nodes().all(|node| is_ready(&node.shape.name))
}

/// What a request says about its client. `None` for Leases, which clients renew all the time.
fn activity(verb: &Verb) -> Option<Activity> {
    let (kind, activity) = match verb {
        Verb::Get { key, .. } => (key.kind(), Activity::Read),
        Verb::List { kind, .. } | Verb::ListAt { kind, .. } | Verb::Watch { kind, .. } => (*kind, Activity::Read),
        Verb::Submit(submission) => (submission.key.kind(), Activity::Change),
        _ => return None,
    };
    (kind != Kind::Lease).then_some(activity)
}

/// Whether a client may want to act on an event.
fn is_news(event: &WatchEvent) -> bool {
    match event {
        WatchEvent::Added(stored) | WatchEvent::Modified(stored) | WatchEvent::Deleted(stored) => {
            stored.key.kind() != Kind::Lease && !stored.cause.is_heartbeat()
        }
        WatchEvent::Bookmark(_) => false,
        WatchEvent::End(_) => true,
    }
}
