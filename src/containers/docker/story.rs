//! What happened to each container in words, with causes (`sim explain`). The story is saved with
//! the record, and is no part of the digest.
//!
//! A cause travels with the work: a request keeps the cause under which it was sent, and its answer
//! passes it on to the client's next request.

use std::collections::BTreeMap;

use clustersim_base::{Duration, Name, SortedMap, Time};
use serde::{Deserialize, Serialize};

use super::engine::steps::Step;
use super::engine::{Engine, Power};
use super::program::{OnStop, Program, Without};
use super::signal::Signal;
use super::spec::RestartPolicy;

/// An index into [`Story::notes`].
pub type NoteId = usize;

/// The notes of a run, in order of time.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Story {
    pub notes: Vec<Note>,
    /// The Compose service of each container that has one.
    pub services: BTreeMap<Name, Name>,
    /// The commands that returned an exit code other than 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<FailedCommand>,
}

/// A command that failed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailedCommand {
    /// The time at which it returned.
    pub at: Time,
    /// `HOST/`, or empty if the only host has no name.
    pub host: Name,
    pub command: String,
    /// The first line of its first error. Empty if it only passed on the exit code of a process.
    pub reason: String,
}

/// A sentence about a container, or a command or fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Note {
    pub at: Time,
    /// The container's last name. Empty for commands and faults.
    pub container: Name,
    /// The sentence without the container: `exited (1)`.
    pub text: String,
    /// Always an earlier note.
    pub cause: Option<NoteId>,
}

impl Story {
    pub fn is_empty(&self) -> bool {
        self.notes.is_empty() && self.services.is_empty() && self.failures.is_empty()
    }

    /// The causes of a note, the nearest first.
    pub fn causes(&self, note: NoteId) -> impl Iterator<Item = NoteId> {
        let cause = |note: &NoteId| self.notes[*note].cause.filter(|cause| cause < note);
        std::iter::successors(cause(&note), cause)
    }

    pub(super) fn add(&mut self, at: Time, container: Name, text: String, cause: Option<NoteId>) -> Option<NoteId> {
        self.notes.push(Note { at, container, text, cause });
        Some(self.notes.len() - 1)
    }
}

/// The notes about a container that later notes refer to.
#[derive(Debug, Default)]
pub struct Trail {
    /// The last change of its state.
    pub state: Option<NoteId>,
    /// The last signal or crash of this run.
    pub signal: Option<NoteId>,
    /// The last change of its networks.
    pub network: Option<NoteId>,
    /// The planned restart.
    pub restart: Option<NoteId>,
    /// The names that it needs and cannot reach.
    pub lacks: SortedMap<Name, Option<NoteId>>,
    pub out_of_memory: bool,
}

impl Engine {
    pub(super) fn note(
        &mut self,
        now: Time,
        at: usize,
        text: impl Into<String>,
        cause: Option<NoteId>,
    ) -> Option<NoteId> {
        self.story.add(now, self.containers[at].spec.name.clone(), text.into(), cause)
    }

    /// Notes a change of a container's state that has the current cause.
    pub(super) fn note_state(&mut self, now: Time, at: usize, text: impl Into<String>) {
        self.containers[at].trail.state = self.note(now, at, text, self.cause);
    }

    /// Notes a command or a fault, and makes it the current cause.
    pub(super) fn note_act(&mut self, now: Time, text: String) {
        self.cause = self.story.add(now, Name::default(), text, None);
    }

    pub(super) fn note_signal(&mut self, now: Time, at: usize, signal: Signal) {
        self.containers[at].trail.signal = self.note(now, at, format!("was sent the signal {signal}"), self.cause);
    }

    pub(super) fn note_health(&mut self, now: Time, at: usize, word: &str) {
        let cause = self.containers[at].trail.lacks.values().next().copied().flatten();
        self.note(now, at, format!("became {word}"), cause);
    }

    /// Notes the end of process 1.
    pub(super) fn note_exit(&mut self, now: Time, at: usize, code: i32) {
        let container = &self.containers[at];
        let age = |note: &NoteId| now.since(self.story.notes[*note].at);
        let (needs, on_stop) = match &container.spec.program {
            Program::Behaviour(behaviour) => (&behaviour.needs[..], Some(behaviour.on_stop)),
            Program::Command(_) => (&[][..], None),
        };
        let mut requests = self.requests.values().filter(|request| request.at == at);
        let is_stopping =
            requests.any(|request| request.steps.iter().any(|step| matches!(step, Step::AwaitStop { .. })));
        let signal = container.trail.signal.filter(|note| {
            age(note) == Duration::ZERO
                || match on_stop {
                    Some(OnStop::Exits(exit)) => age(note) >= exit.after && code == exit.code,
                    Some(OnStop::Ignores) => false,
                    None => is_stopping,
                }
        });
        let lack = needs.iter().find_map(|need| {
            let Without::Exits(exit) = need.without else { return None };
            container.trail.lacks.get(&need.container)?.filter(|note| age(note) >= exit.after)
        });
        let cause = signal.or(lack);
        let how = match (container.trail.out_of_memory, cause) {
            (true, _) => ": out of memory",
            (false, None) => ": its program ended",
            (false, Some(_)) => "",
        };
        self.containers[at].trail.state = self.note(now, at, format!("exited ({code}){how}"), cause);
    }

    /// Notes what the restart policy decided after an exit.
    pub(super) fn note_restart(&mut self, now: Time, at: usize, code: i32, after: Option<Duration>) {
        let container = &self.containers[at];
        let text = match (after, container.spec.restart) {
            (Some(after), _) => {
                format!("was due for a restart after {:.1} s, by its restart policy", after.as_secs_f64())
            }
            // `docker restart` starts it, or the next engine decides.
            (None, _) if container.is_kept || self.power != Power::On => return,
            (None, RestartPolicy::No) => "was not restarted: it has no restart policy".to_owned(),
            (None, RestartPolicy::OnFailure { .. }) if code == 0 => {
                "was not restarted: its policy is on-failure".to_owned()
            }
            (None, RestartPolicy::OnFailure { max_retries }) if !container.manually_stopped => {
                format!("was not restarted: its policy on-failure:{max_retries} allows no more restarts")
            }
            (None, RestartPolicy::OnFailure { .. } | RestartPolicy::Always | RestartPolicy::UnlessStopped) => {
                "was not restarted: a command stopped it".to_owned()
            }
        };
        self.containers[at].trail.restart = self.note(now, at, text, container.trail.state);
    }
}
