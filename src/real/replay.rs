//! Replays the journal of an actor. The same inputs at the same times must produce the same
//! effects.

use std::io;

use clustersim_base::{Cause, Digest, Time};
use clustersim_protocol::wire::{Boot, DiskRecord, Effect};
use clustersim_simulator::engine::plan::Plan;

use super::arrival::Caused;
use super::control::Setup;
use super::journal::{self, JournalReader, Line};
use super::live::Backend;
use super::role;

/// The result of a replay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replayed {
    pub turns: u64,
    pub effects: u64,
    pub facts: u64,
    /// Whether the journal is complete. If the process was killed, its facts can't be compared.
    pub whole: bool,
    /// The first difference between the replay and the journal.
    pub difference: Option<String>,
}

/// The first entry of a journal, and the reader for the others.
pub struct Beginning {
    pub setup: Setup,
    at: Time,
    disk: Vec<DiskRecord>,
    reader: JournalReader,
}

/// Opens a journal and reads its first entry.
pub fn open(path: &std::path::Path) -> io::Result<Beginning> {
    let mut reader = JournalReader::open(path)?;
    match reader.read() {
        Ok(Some(Line::Begin { setup, at, disk })) => Ok(Beginning { setup: *setup, at, disk, reader }),
        Err(error) if error.kind() != io::ErrorKind::InvalidData => Err(error),
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, "this is not a journal")),
    }
}

/// Replays a journal. `plan` is the plan of the scenario in its setup.
pub fn run(beginning: Beginning, plan: Plan) -> io::Result<Replayed> {
    let Beginning { setup, at, disk, reader } = beginning;
    let backend = JournalBackend {
        reader,
        made: Vec::new(),
        outcome: None,
        last: at,
        over: false,
        result: Replayed::empty(),
        error: None,
    };
    let boot = Boot { incarnation: setup.incarnation, machine_boot: setup.machine_boot, disk, damaged: Vec::new() };
    let mut engine = role::engine(plan, &setup, at, boot, backend);
    while !engine.host.backend.over {
        engine.turn();
    }
    if let Some(error) = engine.host.backend.error.take() {
        return Err(error);
    }
    let (mut result, outcome) = (engine.host.backend.result.clone(), engine.host.backend.outcome);
    result.facts = engine.recorder.facts().len() as u64;
    result.whole = outcome.is_some();
    if let Some(outcome) = outcome.filter(|outcome| *outcome != engine.recorder.outcome_digest()) {
        result
            .differs(format!("the digest of the facts was {outcome}, and is now {}", engine.recorder.outcome_digest()));
    }
    Ok(result)
}

impl Replayed {
    fn empty() -> Replayed {
        Replayed { turns: 0, effects: 0, facts: 0, whole: false, difference: None }
    }

    fn differs(&mut self, how: String) {
        self.difference.get_or_insert(how);
    }
}

/// A backend that takes all inputs from a journal and compares the effects with it.
struct JournalBackend {
    reader: JournalReader,
    /// The effects since the previous entry: a digest, and a text for messages.
    made: Vec<(Digest, String)>,
    outcome: Option<Digest>,
    last: Time,
    over: bool,
    result: Replayed,
    error: Option<io::Error>,
}

impl JournalBackend {
    fn compare(&mut self, recorded: &[Digest]) {
        let turn = self.result.turns;
        for (number, (digest, what)) in self.made.iter().enumerate() {
            if recorded.get(number) != Some(digest) {
                self.over = true;
                return self
                    .result
                    .differs(format!("after turn {turn}, effect {number} is not the recorded one: {what}"));
            }
        }
        if self.made.len() < recorded.len() {
            self.over = true;
            let (made, recorded) = (self.made.len(), recorded.len());
            self.result.differs(format!("after turn {turn}, there are {made} effects instead of {recorded}"));
        }
        self.result.effects += self.made.len() as u64;
        self.made.clear();
    }
}

impl Backend for JournalBackend {
    fn wait(&mut self, _deadline: Time) -> (Time, Vec<Caused>) {
        match self.reader.read() {
            Ok(Some(Line::Turn { effects, reached, arrivals })) => {
                self.compare(&effects);
                self.result.turns += 1;
                self.last = reached;
                return (reached, arrivals);
            }
            Ok(Some(Line::End { effects, outcome })) => {
                self.compare(&effects);
                self.outcome = Some(outcome);
            }
            Ok(Some(Line::Begin { .. })) => self.result.differs("the journal contains a second setup".to_owned()),
            // The process was killed. There is no record of its effects after the last entry.
            Ok(None) => {}
            Err(error) => self.error = Some(error),
        }
        self.over = true;
        (self.last, Vec::new())
    }

    fn perform(&mut self, _now: Time, cause: Cause, effect: Effect) {
        let digest = journal::digest_of(&journal::bytes_of(cause, &effect));
        let text = format!("{effect:?}");
        self.made.push((digest, text.chars().take(300).collect()));
    }
}
