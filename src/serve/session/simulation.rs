//! What a session needs from a run. A cluster and a group of Docker hosts each implement it.

use std::ffi::OsString;
use std::io;
use std::path::Path;

use clustersim_base::{Digest, Duration, Name, Time};
use clustersim_objects::Key;
use clustersim_scenario::loss::Loss;
use clustersim_simulator::docker::HostsRun;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{Ends, OutsideInput, Plan};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde_json::Value;

use super::Session;
use crate::http::{Failure, Listener};
use crate::link::Link;
use crate::server::PrivateFile;

/// How clients reach a server.
pub(crate) struct Entrance {
    pub address: String,
    /// The variables of the environment that lead there.
    pub variables: Vec<(String, OsString)>,
    /// The server removes these, in this order, when it ends.
    pub files: Vec<PrivateFile>,
}

/// The clients that wait for the run.
pub(crate) struct Waiting {
    /// A request has no answer yet, so it advances even a paused clock.
    pub has_requests: bool,
    /// The number of open watches and other streams.
    pub streams: usize,
}

/// A fault as `sim ctl` lists it.
pub(crate) struct FaultStatus<'a> {
    pub at: Time,
    pub until: Option<Time>,
    pub ends: Ends,
    pub is_cancelled: bool,
    pub description: &'a str,
}

pub(crate) trait Simulation: Sized + 'static {
    /// What a session keeps for the clients of this kind of run. It outlasts rewinds.
    type Clients;

    /// How far requests may take the simulation ahead of the wall clock.
    const LEAD: Duration;

    fn begin(plan: Plan, options: Options) -> Self;

    /// Simulates until the run is ready for clients.
    fn welcome(&mut self, listener: &Listener) -> Self::Clients;

    /// Begins to serve clients. `listener` must get the routes of `sim ctl` and of the page.
    fn open(link: &Link<Self>, listener: Listener, folder: &Path) -> io::Result<Entrance>;

    fn now(&self) -> Time;

    fn next_event(&mut self) -> Time;

    /// Runs towards `until`, but stops after some instants, or after one with news for clients.
    fn advance(&mut self, until: Time);

    /// Runs the events that inputs have left at the current instant.
    fn complete_instant(&mut self);

    /// Runs up to and including `at`, and passes an input. Returns the id of a request.
    fn feed(&mut self, at: Time, input: OutsideInput) -> u64;

    fn drop_answers(&mut self);

    /// The broken invariant or the limit that has stopped the simulation.
    fn violation(&self) -> Option<&str>;

    fn fact_count(&self) -> usize;

    /// All faults by their numbers.
    fn faults(&self) -> Vec<FaultStatus<'_>>;

    /// The objects of clients that a written fault may name.
    fn named_in(&self, _fault: &Value) -> Vec<Key> {
        Vec::new()
    }

    /// Refuses lowered faults whose targets don't exist.
    fn check_targets(&self, _faults: &OutsideInput) -> Result<(), String> {
        Ok(())
    }

    /// The written fault for `sim ctl lose`.
    fn fault_of(&self, loss: &Loss) -> Result<Value, Failure> {
        Ok(loss.fault(loss.at.unwrap_or_default()))
    }

    fn finish(self) -> Record;

    fn hosts(&self) -> Option<&HostsRun>;

    fn hosts_mut(&mut self) -> Option<&mut HostsRun>;

    fn cluster(&self) -> Option<&Run>;

    fn docker_clients(clients: &mut Self::Clients) -> &mut crate::docker::Clients;

    fn waiting(session: &Session<Self>) -> Waiting;

    /// Passes the inputs that clients have queued to [`Session::feed`].
    fn feed_pending(session: &mut Session<Self>);

    /// Passes answers to their clients. Returns when it must be called again at the latest.
    fn deliver(session: &mut Session<Self>) -> Time;

    /// How far the simulation may go, while a program outside holds up the clock.
    fn hold(_session: &Session<Self>) -> Option<Time> {
        None
    }

    /// Starts the tasks that the last turn has asked for.
    fn after_turn(_link: &Link<Self>, _session: &mut Session<Self>) {}

    fn is_steady(session: &mut Session<Self>) -> bool;

    /// Why the run is not steady, in words.
    fn unrest(session: &mut Session<Self>) -> Vec<String>;

    /// Notes that a client begins or ends to wait for a steady run.
    fn await_steady(_session: &mut Session<Self>, _is_over: bool) {}

    /// The digest that the run would have if it ended now.
    fn digest(session: &mut Session<Self>) -> Digest;

    /// Orders nodes that are like an existing one. Returns their names.
    fn add_nodes(session: &mut Session<Self>, body: &Value) -> Result<Vec<String>, Failure>;

    /// Continues with the run that a rewind has made, and ends all that clients wait for.
    fn replace(session: &mut Session<Self>, run: Self);

    /// The nodes that the page drains.
    fn drained_nodes(_session: &Session<Self>) -> Vec<Name> {
        Vec::new()
    }

    /// The record so far, for the page.
    fn snapshot(session: &Session<Self>) -> Record;
}
