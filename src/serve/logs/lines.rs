//! The lines of one attempt of a container: the output of its plain command, or else the facts
//! about it in words.

use clustersim_base::{Duration, Name, Time};
use clustersim_objects::ContainerState;
use clustersim_protocol::wire::fact::What;
use clustersim_simulator::engine::record::Entry;
use clustersim_simulator::models::script::{PlainCommand, Rehearsal};

pub type Line = (Time, String);

/// The most commands that are run for one log: about 150,000 rounds of a loop.
const MOST_WORK: u64 = 1_000_000;
/// The fact about a start may come this much later than the start itself.
const SLACK: Duration = Duration::from_millis(10);

/// One run of a container, from its start to its exit.
pub struct Attempt {
    container: Name,
    image: Name,
    /// The number of restarts before it.
    pub number: u32,
    has_ended: bool,
    /// Its plain command and the length of its preStop hook, until its start is known.
    command: Option<(PlainCommand, Duration)>,
    output: Option<Output>,
}

/// A plain command that is run again for its output.
struct Output {
    rehearsal: Rehearsal,
    started: Time,
    pre_stop: Duration,
    /// When it gets SIGTERM, until it has got it.
    stops: Option<Time>,
}

impl Output {
    /// The new lines up to this time.
    fn lines(&mut self, until: Time) -> Vec<Line> {
        let (started, was_exhausted) = (self.started, self.rehearsal.is_exhausted());
        if let Some(at) = self.stops.take_if(|at| *at <= until) {
            self.rehearsal.terminate(at.since(started));
        }
        self.rehearsal.run(until.since(started));
        let is_cut = self.rehearsal.is_exhausted() && !was_exhausted;
        let cut = is_cut.then(|| note(started + self.rehearsal.age, "later output is left out"));
        self.rehearsal.lines.drain(..).map(|(age, line)| (started + age, line)).chain(cut).collect()
    }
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
        Attempt { container, image, number, has_ended: false, command: None, output: None }
    }

    /// Lets the log be the output of this command, whose container has a preStop hook of this
    /// length.
    pub fn print(&mut self, command: (PlainCommand, Duration)) {
        self.command = Some(command);
    }

    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// The lines so far. `facts` are those about the pod. `state` is from its status, and replaces
    /// the facts from before the start of the run.
    pub fn past(&mut self, facts: &[&Entry], state: &ContainerState, now: Time) -> Vec<Line> {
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
        self.output = self.command.take().zip(started).map(|((command, pre_stop), started)| Output {
            rehearsal: command.started(started).rehearse(MOST_WORK),
            started,
            pre_stop,
            stops: None,
        });
        let mut lines = Vec::from_iter(started.filter(|_| self.output.is_none()).map(|at| note(at, &self.started())));
        // Times in a status are cut to seconds.
        let until = exit.as_ref().map_or(Time::NEVER, |(at, _)| *at + Duration::from_secs(2));
        let later = facts[start.map_or(0, |at| at + 1)..].iter();
        let later = later.filter(|entry| started.is_some_and(|at| (at..until).contains(&entry.at)));
        lines.extend(later.flat_map(|entry| self.read(entry)));
        if let Some((at, text)) = exit.filter(|_| !self.has_ended) {
            self.has_ended = true;
            lines.extend(self.output.as_mut().map_or_else(|| vec![note(at, &text)], |output| output.lines(at + SLACK)));
        }
        lines.extend(self.printed(now));
        lines
    }

    /// The new output of a plain command that still runs.
    pub fn printed(&mut self, now: Time) -> Vec<Line> {
        self.output.as_mut().filter(|_| !self.has_ended).map(|output| output.lines(now)).unwrap_or_default()
    }

    fn started(&self) -> String {
        let restart = if self.number == 0 { String::new() } else { format!(" (restart {})", self.number) };
        format!("container {} started from image {}{restart}; no program runs in it", self.container, self.image)
    }

    /// The lines for a fact about the pod from after the start of the attempt.
    pub fn read(&mut self, entry: &Entry) -> Vec<Line> {
        let (had_ended, text) = (self.has_ended, self.words(entry));
        let Some(output) = self.output.as_mut().filter(|_| !had_ended) else {
            return Vec::from_iter(text.map(|text| note(entry.at, &text)));
        };
        let stops = match &entry.fact.what {
            What::ProbeFailed { container, probe } => *container == self.container && *probe != *"readiness",
            what => matches!(what, What::DeletionMarked { .. }),
        };
        output.stops = output.stops.or(stops.then_some(entry.at + output.pre_stop));
        if self.has_ended { output.lines(entry.at + SLACK) } else { Vec::new() }
    }

    /// Puts a fact into words, and notes if it ends the attempt.
    fn words(&mut self, entry: &Entry) -> Option<String> {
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
        Some(text)
    }
}

/// A line that no program has printed.
fn note(at: Time, text: &str) -> Line {
    (at, format!("[simulated] {text}"))
}

/// `memory` is set if the container was killed for lack of memory: its limit, or an empty text.
fn exited(code: i32, memory: Option<&str>) -> String {
    match memory {
        None => format!("exited with code {code}"),
        Some("") => format!("killed for lack of memory (OOMKilled), exit code {code}"),
        Some(limit) => format!("killed for lack of memory (OOMKilled, limit {limit}), exit code {code}"),
    }
}
