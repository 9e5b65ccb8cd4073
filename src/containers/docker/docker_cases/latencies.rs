//! The latencies of the machine on which a case was recorded. Other work on it made operations up
//! to ten times longer than usual, and a simulated container must not be ahead of the recorded one
//! when the next command comes. Waits that the engine decides are not taken: the back-off of a
//! restart, the grace period of a stop, and the interval of a health check.

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use serde_json::Value;

use super::recording::{end, engine_end, list, text, time};
use crate::docker::client::command::{Command, Verb};
use crate::docker::client::query::Query;
use crate::docker::engine::timing::{Measured, Phase};
use crate::docker::signal::Signal;
use crate::docker::spec::{DockerVersion, Image};
use crate::shell::sandbox::Sandbox;
use crate::shell::syntax::words;

/// A recording only bounds the moment at which a request reached the engine or a process began.
/// Each attempt puts it at this share of the possible time, in percent.
pub const ATTEMPTS: [u64; 8] = [80, 30, 97, 55, 5, 90, 68, 15];
/// A command that waits has reached the engine after this time.
const CLIENT: Duration = Duration::from_millis(100);

struct Event<'a> {
    at: Time,
    container: &'a str,
    /// The action without its details: `exec_start`.
    action: &'a str,
    row: &'a Value,
}

struct Latencies<'a> {
    case: &'a Value,
    share: u64,
    events: Vec<Event<'a>>,
    /// The events that commands caused, by their place in `events`.
    commanded: SortedSet<usize>,
    found: Measured,
}

pub fn measured(case: &Value, share: u64) -> Measured {
    let events = list(case, "events").iter().map(|row| {
        let action = text(row, "action").split(':').next().unwrap_or_default();
        Event { at: time(&row["t_ms"]), container: text(row, "container"), action, row }
    });
    let mut latencies =
        Latencies { case, share, events: events.collect(), commanded: SortedSet::new(), found: Measured::new() };
    list(case, "steps").iter().for_each(|step| latencies.command(step));
    latencies.phases();
    latencies.found
}

impl<'a> Latencies<'a> {
    fn add(&mut self, name: &str, phase: Phase, end: Time) {
        self.found.entry((Name::new(name), phase)).or_default().push_back(end);
    }

    fn between(&self, first: Time, last: Time) -> Time {
        first.min(last) + last.since(first).scale(self.share, 100)
    }

    /// Finds the first event of a command for each of its containers, and from it the arrival.
    fn command(&mut self, step: &Value) {
        let Ok(command) = Command::parse(text(step, "command"), DockerVersion::V20_10) else { return };
        let (typed, done) = (time(&step["at_ms"]), time(&step["done_ms"]));
        let (actions, is_kill): (&[&str], _) = match &command.verb {
            Verb::Create(_) | Verb::Run { .. } => (&["create", "connect"], None),
            Verb::Attach(_) | Verb::Start { .. } => (&["attach", "connect"], None),
            Verb::Stop { .. } => (&["kill"], Some(false)),
            Verb::Restart { .. } => (&["kill", "connect"], Some(false)),
            Verb::Kill { signal, .. } => (&["kill"], Some(*signal == Signal::KILL)),
            Verb::Remove { .. } => (&["kill", "destroy"], Some(true)),
            Verb::Pause(_) => (&["pause"], None),
            Verb::Unpause(_) => (&["unpause"], None),
            Verb::Update { .. } => (&["update"], None),
            Verb::Exec { .. } => (&["exec_create"], None),
            _ => (&[], None),
        };
        let program =
            if let Verb::Exec { process, .. } = &command.verb { process.words.join(" ") } else { String::new() };
        let mut first: Option<usize> = None;
        for (name, action) in command.containers().iter().flat_map(|name| actions.iter().map(move |it| (name, *it))) {
            let fitting = self.events.iter().enumerate().filter(|(place, event)| {
                let is_it = *name == *event.container && event.action == action;
                let is_it = is_it && text(event.row, "action").trim_end().ends_with(&program);
                is_it && (typed..=done).contains(&event.at) && !self.commanded.contains(place)
            });
            // Commands that overlap differ in their signals.
            let is_other = |event: &Event| is_kill.is_some_and(|it| it != (event.row["attributes"]["signal"] == "9"));
            if let Some((place, _)) = fitting.min_by_key(|(_, event)| is_other(event)) {
                self.commanded.insert(place);
                first = Some(first.map_or(place, |first| first.min(place)));
            }
        }
        let waits = matches!(command.verb, Verb::Wait(_) | Verb::Query(Query::Logs { follows: true, .. }));
        let arrival = match first {
            Some(place) => {
                let event = &self.events[place];
                let before = self.events[..place].iter().rfind(|other| other.container == event.container);
                self.between(before.map_or(typed, |before| before.at.max(typed)), event.at)
            }
            None => self.between(typed, if waits { done.min(typed + CLIENT) } else { done }),
        };
        self.add(&command.subject(), Phase::Client, arrival);
    }

    /// The events of a container after the one at `place`.
    fn after(&self, place: usize) -> impl Iterator<Item = &Event<'a>> {
        self.events[place + 1..].iter().filter(move |event| event.container == self.events[place].container)
    }

    fn phases(&mut self) {
        let mut runs: SortedMap<&str, u32> = SortedMap::new();
        for place in 0..self.events.len() {
            let Event { at, container: name, action, .. } = self.events[place];
            // The phase takes no time if the engine has chosen its beginning.
            let commanded = if self.commanded.contains(&place) { at } else { Time::ZERO };
            match action {
                "create" => {
                    runs.remove(name);
                    self.add(name, Phase::Create, at);
                }
                "connect" => {
                    self.add(name, Phase::Connect, commanded);
                    self.add(name, Phase::SetUp, self.set_up(place));
                }
                "start" => {
                    let run = runs.entry(name).or_default();
                    *run += 1;
                    self.out_of_memory(place, &format!("{name}/{run}"));
                }
                "kill" => self.add(name, Phase::Signal, commanded),
                "pause" | "unpause" if commanded == at => self.add(name, Phase::Pause, at),
                "die" => {
                    let released = self.after(place).find(|event| event.action == "disconnect").map_or(at, |it| it.at);
                    self.add(name, Phase::Exit, at);
                    self.add(name, Phase::Release, released);
                    self.add(name, Phase::Release, released);
                }
                "destroy" => self.add(name, Phase::Remove, at),
                "exec_create" => self.exec(place),
                _ => {}
            }
        }
    }

    /// The end of the start that began with this `connect`. The `start` event can come long after
    /// the process, so the engine's own stamp is better.
    fn set_up(&self, place: usize) -> Time {
        let Event { at, container, .. } = self.events[place];
        let Some(next) = self.after(place).find(|event| matches!(event.action, "start" | "disconnect")) else {
            // Nothing tells whether the start was complete when the engine or the recording ended.
            let last = engine_end(self.case).unwrap_or(end(self.case));
            return if self.share > 50 { last + CLIENT } else { last - Duration::from_millis(1) };
        };
        let states = list(self.case, "states").iter().filter(|row| text(row, "container") == container);
        states.map(|row| time(&row["startedAt_ms"])).find(|stamp| (at..next.at).contains(stamp)).unwrap_or(next.at)
    }

    /// The message about a kill for memory in the run that began here: in time, late or lost.
    fn out_of_memory(&mut self, place: usize, run: &str) {
        let in_run = self.after(place).take_while(|event| !matches!(event.action, "start" | "create"));
        let mut times: Vec<Time> = in_run.filter(|event| event.action == "oom").map(|event| event.at).collect();
        if times.is_empty() {
            times.push(Time::NEVER);
        }
        times.into_iter().for_each(|at| self.add(run, Phase::OutOfMemory, at));
    }

    /// Whether the engine still took the result of the probe that began at this time.
    fn is_logged(&self, container: &str, began: Time) -> bool {
        let Some(log) = self.case["healthLog"][container].as_array() else { return self.share > 75 };
        log.iter().map(|probe| time(&probe["start_ms"])).any(|at| at.since(began).max(began.since(at)) < CLIENT)
    }

    fn exec(&mut self, place: usize) {
        let Event { at, container, row, .. } = self.events[place];
        let is_its = |event: &&Event| event.row["attributes"]["execID"] == row["attributes"]["execID"];
        let ended = self.after(place).filter(is_its).find(|event| event.action == "exec_die").map(|event| event.at);
        let own = own_length(text(row, "action").trim_start_matches("exec_create: "));
        let begins = match ended {
            Some(ended) if at + own < ended => self.between(at, ended - own),
            Some(ended) => self.between(at, ended.min(at + CLIENT)),
            // It could not start, perhaps because its container ended first.
            None => match self.after(place).find(|event| event.action == "die") {
                Some(die) if die.at < at + CLIENT * 6 && self.share > 50 => match self.is_logged(container, at) {
                    true => die.at - Duration::from_millis(1),
                    false => die.at + Duration::from_millis(1),
                },
                _ => at,
            },
        };
        self.add(container, Phase::Exec, begins);
        self.add(container, Phase::ExecExit, ended.unwrap_or(end(self.case)));
    }
}

/// How long a command takes by itself, without the start of its process.
fn own_length(command: &str) -> Duration {
    let words = match ["/bin/sh -c ", "sh -c "].iter().find_map(|shell| command.strip_prefix(shell)) {
        Some(script) => vec!["/bin/sh".to_owned(), "-c".to_owned(), script.to_owned()],
        None => words(command).unwrap_or_default(),
    };
    let mut sandbox = Sandbox::new(u64::MAX);
    let mut now = Time::ZERO;
    if sandbox.start(now, &words, &Image::default(), false).is_err() {
        return Duration::ZERO;
    }
    // A command that does more than this goes on until a signal comes.
    for _ in 0..200 {
        if sandbox.is_running() && sandbox.deadline() < Time::NEVER {
            now = sandbox.deadline();
            sandbox.wake(now);
        }
    }
    now.since(Time::ZERO)
}
