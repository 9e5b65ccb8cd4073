//! The process of one trial. It reads an [`Order`] from its standard input, and prints a
//! [`Message`] on each line. It ends early if its input closes, so it never outlives `sim shake`.

use std::cell::Cell;
use std::ffi::OsString;
use std::io::{self, Write};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration as WallDuration;

use clustersim_base::{Duration, SortedSet};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_local;

use super::controller::Controller;
use super::difference::Difference;
use super::reference::Reference;
use super::script::Script;
use super::state::Ignored;
use super::trial::{Outcome, Trial};
use crate::{Link, Notice, Options, Pace};

#[derive(Clone, Serialize, Deserialize)]
pub struct Order {
    pub script: Script,
    pub seed: u64,
    /// `None` for a run from which the reference is made.
    pub reference: Option<std::sync::Arc<Reference>>,
    /// The time without a change after which a controller is at rest.
    pub quiet: WallDuration,
    /// How long after a step or a fault a difference may last.
    pub patience: WallDuration,
    /// The stage at this time waits for all of `patience`, even without a difference.
    pub lingers_at: Option<Duration>,
    pub is_isolated: bool,
    /// The ports that the controller opens for its webhooks. `None` if they are not known yet.
    pub webhook_ports: Option<SortedSet<u16>>,
    pub command: Vec<OsString>,
    pub ignored: Vec<Ignored>,
}

#[derive(Serialize, Deserialize)]
pub enum Message {
    /// Whether the trial needs a processor from now on.
    Active(bool),
    Ended(Box<Result<Outcome, Setback>>),
}

/// Why a trial says nothing about the controller.
#[derive(Debug, Serialize, Deserialize)]
pub enum Setback {
    WrongInput(String),
    Environment(String),
    /// The time limit or a signal has ended the search.
    Stopped,
}

impl From<io::Error> for Setback {
    fn from(error: io::Error) -> Setback {
        Setback::Environment(error.to_string())
    }
}

/// `None` if the search was stopped first.
pub fn unless_stopped<T>(result: Result<T, Setback>) -> Result<Option<T>, Setback> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Setback::Stopped) => Ok(None),
        Err(other @ (Setback::WrongInput(_) | Setback::Environment(_))) => Err(other),
    }
}

pub fn tell(message: &Message) {
    _ = writeln!(io::stdout(), "{}", serde_json::to_string(message).unwrap_or_default());
}

/// The main function of the process. The trial writes to this existing folder.
pub fn work(folder: PathBuf) {
    tell(&Message::Ended(Box::new(carry_out(folder))));
}

fn carry_out(folder: PathBuf) -> Result<Outcome, Setback> {
    let line = io::stdin().lines().next().transpose()?.unwrap_or_default();
    let order: Rc<Order> = serde_json::from_str(&line).map_err(io::Error::other)?;
    if order.is_isolated {
        super::network::isolate()?;
    }
    let loaded = order.script.open(order.seed, crate::time_of_day());
    let loaded = loaded.map_err(|errors| Setback::WrongInput(errors[0].to_string()))?;
    // Without it, only an operator that ignores TMPDIR lacks its certificate.
    let private_folder = order.script.certificate_folder().map(PathBuf::from);
    let private_folder = private_folder.filter(|folder| super::network::make_private(folder).is_ok());
    let options = Options {
        port: 0,
        pace: Pace { is_paused: true, ..Pace::default() },
        folder,
        command: order.command.clone(),
        opens_page: false,
        private_folder,
        checks: Default::default(),
    };
    let result = Rc::new(Cell::new(None));
    let mut complaint = None;
    let mut notify = |notice: Notice| {
        if let Notice::Error(text) = notice {
            complaint = Some(text.to_owned());
        }
    };
    let ended = crate::server::serve_as::<Run>(loaded, &options, &mut notify, &|prepared, link, _| {
        stop_with_input(link.clone());
        let controller = link.change(|it| Controller::start(prepared, it.clock.command.remote(), &options.folder))?;
        let trial = Trial::new(link.clone(), order.clone(), controller);
        let link = link.clone();
        let result = result.clone();
        spawn_local(async move {
            result.set(Some(trial.play().await));
            link.stop();
        });
        Ok(())
    })?;
    let Some(outcome) = result.take() else {
        return Err(complaint.map_or_else(|| Setback::Environment("a run was stopped".to_owned()), Setback::WrongInput));
    };
    let mut outcome = outcome?;
    if outcome.differences.is_empty() {
        outcome.differences = failures(&ended.record, &outcome);
    }
    Ok(outcome)
}

#[expect(clippy::disallowed_methods, reason = "the thread only waits for the end of the input")]
fn stop_with_input(link: Link) {
    let (is_open, closed) = tokio::sync::oneshot::channel::<()>();
    std::thread::spawn(move || {
        _ = io::copy(&mut io::stdin(), &mut io::sink());
        drop(is_open);
    });
    spawn_local(async move {
        _ = closed.await;
        link.stop();
    });
}

fn failures(record: &Record, outcome: &Outcome) -> Vec<Difference> {
    let mut all = Vec::new();
    let mut add =
        |what: &str, seen: &str| all.push(Difference::Failed { what: what.to_owned(), seen: seen.to_owned() });
    for breach in &record.violations {
        add("the invariants of the cluster hold", breach);
    }
    if outcome.gap_from.is_some() || outcome.has_drifted {
        // The run has ended early, and its steps may need objects that the controller never made.
        return all;
    }
    for (step, how) in record.broken_steps() {
        add(&step.description, &format!("the step {how}: {}", step.reason));
    }
    for verdict in record.expectations.iter().filter(|verdict| !verdict.held) {
        add(&verdict.description, &verdict.seen);
    }
    all
}
