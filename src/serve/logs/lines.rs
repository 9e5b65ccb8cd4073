//! Puts the facts about one attempt of a container into words.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::ContainerState;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::Entry;

pub type Line = (Time, String);

/// One run of a container, from its start to its exit.
pub struct Attempt {
    container: Name,
    image: Name,
    /// The number of restarts before it.
    number: u32,
    has_ended: bool,
}

/// Whether [`Attempt::read`] has a use for a fact about a pod that exists.
pub fn may_tell(what: &What) -> bool {
    matches!(
        what,
        What::ContainerStarted { .. }
            | What::ContainerExited { .. }
            | What::ProbeFailed { .. }
            | What::Hindered { .. }
            | What::PodReady { .. }
            | What::DeletionMarked { .. }
    )
}

impl Attempt {
    pub fn new(container: Name, image: Name, number: u32) -> Attempt {
        Attempt { container, image, number, has_ended: false }
    }

    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// The lines so far. `facts` are those about the pod. `state` is from its status, and replaces
    /// the facts from before the start of the run.
    pub fn past(&mut self, facts: &[&Entry], state: &ContainerState) -> Vec<Line> {
        let own = What::ContainerStarted { container: self.container.clone(), attempt: self.number };
        let start = facts.iter().rposition(|entry| entry.fact.what == own);
        let (started, exit) = match state {
            ContainerState::Waiting { .. } => (None, None),
            ContainerState::Running { started_at } => (Some(*started_at), None),
            ContainerState::Terminated { started_at, finished_at, exit_code, reason, .. } => {
                let memory = (&**reason == "OOMKilled").then_some("");
                (*started_at, Some((finished_at.or(*started_at).unwrap_or_default(), exited(*exit_code, memory))))
            }
        };
        let started = start.map(|at| facts[at].at).or(started);
        let mut lines: Vec<Line> = started.map(|at| (at, self.started())).into_iter().collect();
        // Times in a status are cut to seconds.
        let until = exit.as_ref().map_or(Time::NEVER, |(at, _)| *at + Duration::from_secs(2));
        let later = facts[start.map_or(0, |at| at + 1)..].iter();
        let later = later.filter(|entry| started.is_some_and(|at| (at..until).contains(&entry.at)));
        lines.extend(later.filter_map(|entry| self.read(entry)));
        if !self.has_ended && exit.is_some() {
            self.has_ended = true;
            lines.extend(exit);
        }
        lines
    }

    fn started(&self) -> String {
        let restart = if self.number == 0 { String::new() } else { format!(" (restart {})", self.number) };
        format!("container {} started from image {}{restart}; no program runs in it", self.container, self.image)
    }

    /// The line for a fact about the pod from after the start of the attempt.
    pub fn read(&mut self, entry: &Entry) -> Option<Line> {
        let text = match &entry.fact.what {
            _ if self.has_ended => return None,
            What::ContainerExited { container, code, out_of_memory } if *container == self.container => {
                self.has_ended = true;
                exited(*code, out_of_memory.as_deref())
            }
            What::ContainerStarted { container, .. } if *container == self.container => {
                self.has_ended = true;
                return None;
            }
            What::Removed { .. } => {
                self.has_ended = true;
                return None;
            }
            What::ProbeFailed { container, probe } if *container == self.container => format!("{probe} probe failed"),
            What::Hindered { container, by } if *container == self.container || container.is_empty() => by.to_string(),
            What::PodReady { ready: true, .. } => "the pod is ready".to_owned(),
            What::PodReady { ready: false, .. } => "the pod is not ready".to_owned(),
            What::DeletionMarked { grace_seconds, .. } => {
                format!("stopping: the pod was deleted with a grace period of {grace_seconds} s")
            }
            _ => return None,
        };
        Some((entry.at, text))
    }
}

/// `memory` is set if the container was killed for lack of memory: its limit, or an empty text.
fn exited(code: i32, memory: Option<&str>) -> String {
    match memory {
        None => format!("exited with code {code}"),
        Some("") => format!("killed for lack of memory (OOMKilled), exit code {code}"),
        Some(limit) => format!("killed for lack of memory (OOMKilled, limit {limit}), exit code {code}"),
    }
}
