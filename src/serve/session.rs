//! A served run: the simulation, its journal, and the clients that wait for it. What differs
//! between a cluster and Docker hosts is behind the trait [`Simulation`].
//!
//! Invariant: every input reaches the simulation through [`Session::feed`], which records it.

pub(crate) mod calls;
mod cluster;
pub(crate) mod drains;
mod needed;
mod pacing;
mod rewind;
mod simulation;
mod token_secrets;
pub(crate) mod troubles;

use std::io;
use std::ops::Range;

pub(crate) use cluster::Pending;
use clustersim_base::{Duration, SortedSet, Time};
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_scenario::Loaded;
use clustersim_scenario::journal::Entry;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{OutsideInput, Plan};
use clustersim_simulator::host::sim::Run;
pub(crate) use pacing::{Goal, INSTANTS};
pub(crate) use rewind::rewind;
use serde_json::Value;
pub(crate) use simulation::{Entrance, FaultStatus, Simulation, Waiting};

use crate::clock::{Clock, Pace};
use crate::http::{Failure, Listener};
use crate::journal::Journal;

pub(crate) struct Session<R: Simulation = Run> {
    pub run: R,
    pub clients: R::Clients,
    pub clock: Clock,
    pub doors: crate::doors::Doors,
    /// The canonical names of the images that clients have named since the last rewind.
    pub named_images: SortedSet<String>,
    pub journal: Journal,
    pub epoch: u64,
    /// The end of the warm-up, to which a reset returns.
    pub ready_at: Time,
    pub is_stopped: bool,
    pub has_command: bool,
    /// Whether an `advance` has reported that the run is ahead of the wall clock.
    pub was_ahead: bool,
    /// The failures of the runs that rewinds have replaced.
    pub earlier_failures: SortedSet<String>,
    /// The text of `scenario.json`, which has no values of Secrets.
    pub saved_scenario: String,
    pub plan: Plan,
    /// The simulation runs up to here even if the clock is paused.
    pub settled_at: Time,
    /// When a stream last reported a change.
    pub news_at: Time,
    options: Options,
    /// The resolved scenario, against which injected faults are checked.
    scenario: String,
    /// The result of each [`Entry::Fault`] so far.
    injected: Vec<OutsideInput>,
    goals: Vec<Goal>,
}

impl<R: Simulation> Session<R> {
    /// Starts the run, and simulates until it is ready for clients.
    pub fn new(loaded: Loaded, options: Options, pace: Pace, journal: Journal, listener: &Listener) -> Session<R> {
        let Loaded { plan, resolved, .. } = loaded;
        let mut run = R::begin(plan.clone(), options);
        let clients = run.welcome(listener);
        let ready_at = run.now();
        Session {
            run,
            clients,
            clock: Clock::new(pace, ready_at),
            journal,
            epoch: 0,
            doors: Default::default(),
            named_images: SortedSet::new(),
            ready_at,
            is_stopped: false,
            has_command: false,
            was_ahead: false,
            earlier_failures: SortedSet::new(),
            saved_scenario: String::new(),
            plan,
            settled_at: ready_at,
            news_at: ready_at,
            options,
            scenario: resolved,
            injected: Vec::new(),
            goals: Vec::new(),
        }
    }

    pub fn now(&self) -> Time {
        self.run.now()
    }

    /// The virtual time since the start.
    pub fn elapsed(&self) -> Duration {
        self.now().since(self.plan.start)
    }

    /// The end of the scenario's duration.
    pub fn planned_end(&self) -> Time {
        self.plan.start + self.plan.length()
    }

    /// The broken invariant that has stopped the simulation.
    pub fn violation(&self) -> Option<&str> {
        self.run.violation()
    }

    /// An error if the simulation has stopped.
    pub fn check(&self) -> Result<(), ApiError> {
        self.violation().map_or(Ok(()), |violation| {
            let message = format!("a broken invariant has stopped the simulation: {violation}");
            Err(ApiError::new(Reason::InternalError, message))
        })
    }

    pub fn is_steady(&mut self) -> bool {
        R::is_steady(self)
    }

    /// Why the run is not steady, in words.
    pub fn unrest(&mut self) -> Vec<String> {
        if self.is_steady() { Vec::new() } else { R::unrest(self) }
    }

    /// Adds a fault in the syntax of a scenario, whose times count from now. Returns the numbers of
    /// the faults that it becomes.
    pub fn inject(&mut self, written: Value) -> Result<Range<usize>, Failure> {
        if written["client"]["meets"] == "downtime" {
            return Err(Failure::new(422, "Invalid", "only sim shake keeps a client down; use \"kill\"".to_owned()));
        } else if written["client"]["object"].is_object() {
            return Err(Failure::new(
                422,
                "Invalid",
                "only sim shake changes the objects of a controller; use kubectl",
            ));
        }
        let entry = Entry::Fault { workloads: self.run.named_in(&written), written };
        let faults = clustersim_scenario::served::faults(&self.scenario, self.elapsed(), &entry)
            .map_err(|errors| Vec::from_iter(errors.iter().map(ToString::to_string)).join("\n"))
            .and_then(|faults| self.run.check_targets(&faults).map(|()| faults));
        self.injected.push(faults.map_err(|message| Failure::new(422, "Invalid", message))?);
        let first = self.run.faults().len();
        self.feed(entry);
        Ok(first..self.run.faults().len())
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

    /// The lines that the journal would have if the run ended now.
    pub fn journal_lines(&mut self) -> io::Result<Vec<String>> {
        match self.restore_needed_values()? {
            Some(restored) => Ok(restored.lines),
            None => self.journal.lines_until(self.elapsed()),
        }
    }

    /// Ends the journal. The run then has the state with which its replay ends. Returns the names
    /// of the values in the journal that may be secret.
    pub fn end(&mut self) -> io::Result<SortedSet<String>> {
        self.run.complete_instant();
        let mut names = SortedSet::new();
        match self.restore_needed_values()? {
            Some(restored) => {
                self.journal.replace(&restored.lines)?;
                names.extend(restored.values.iter().filter(|value| value.deserves_warning()).map(|value| value.name()));
            }
            None => self.journal.end(self.elapsed()),
        }
        names.extend(self.journal.credentials()?);
        Ok(names)
    }
}

/// The input of a line. `faults` has the result of the next [`Entry::Fault`].
fn input(entry: Entry, faults: &mut dyn Iterator<Item = &OutsideInput>) -> Option<OutsideInput> {
    match entry {
        Entry::Request(verb) => Some(OutsideInput::Request(verb)),
        Entry::Reader(user) => Some(OutsideInput::Reader(user)),
        Entry::Fault { .. } => faults.next().cloned(),
        Entry::EndFault(number) => Some(OutsideInput::EndFault(number)),
        Entry::Touch(touch) => Some(OutsideInput::Touch(touch)),
        Entry::BeginStep(number) => Some(OutsideInput::BeginStep(number)),
        Entry::Hit(pod) => Some(OutsideInput::Hit(pod)),
        Entry::AddNode(like) => Some(OutsideInput::AddNode(like)),
        Entry::Exit(container, code) => Some(OutsideInput::Exit(container, code)),
        Entry::Reply { call, reply, .. } => Some(OutsideInput::Reply(call, reply)),
        Entry::Docker(host, connection, input) => Some(OutsideInput::Docker(host, connection, input)),
        Entry::End { .. } => None,
    }
}
