//! Recorded cases: a container's life as a real engine showed it.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, SortedMap, Time};
use serde_json::Value;

use crate::docker::command::{Command, Verb};
use crate::docker::host::{Act, HostPlan, Machine};
use crate::docker::sandbox::Sandbox;
use crate::docker::shell::syntax::words;
use crate::docker::signal::Signal;
use crate::docker::spec::{DockerVersion, FileKind, Image};
use crate::docker::timing::{Measured, Phase};

/// How long the simulated engine runs on after the end of a recording: the last events may be
/// later.
const RUN_ON: Duration = Duration::from_secs(3);

/// The time in which the engine notices the end of a run, if the recording doesn't show it.
const USUAL_EXIT: Duration = Duration::from_millis(40);
const USUAL_SIGNAL: Duration = Duration::from_millis(14);
/// From the start of the client until its request reaches the engine.
const USUAL_CLIENT: Duration = Duration::from_millis(45);
/// A longer delay means that the run itself was longer than the command's first one.
const LATE: Duration = Duration::from_millis(1500);

pub fn list<'a>(value: &'a Value, field: &str) -> &'a [Value] {
    value[field].as_array().map(Vec::as_slice).unwrap_or_default()
}

pub fn text<'a>(value: &'a Value, field: &str) -> &'a str {
    value[field].as_str().unwrap_or_default()
}

/// A time of a recording, which has milliseconds with a fraction.
pub fn time(value: &Value) -> Time {
    Time::ZERO + Duration::from_secs_f64(value.as_f64().unwrap_or(0.0) / 1000.0)
}

/// The last time that a case mentions, or the time of the table after a restart of the engine.
pub fn end(case: &Value) -> Time {
    if let Some(table) = case["extra"]["after"].as_object() {
        let times = table.values().flat_map(|row| [time(&row["started_ms"]), time(&row["finished_ms"])]);
        return times.max().unwrap_or(Time::ZERO);
    }
    let of = |field, name: &'static str| list(case, field).iter().map(move |entry| time(&entry[name]));
    of("steps", "done_ms").chain(of("events", "t_ms")).chain(of("states", "t_ms")).max().unwrap_or(Time::ZERO)
}

/// The image that all cases use: busybox with one broken program.
pub fn image() -> Image {
    Image { command: Vec::new(), files: [("/opt/badfmt".to_owned(), FileKind::UnknownFormat)].into() }
}

/// The exit code and the message of each step that the client refuses, by the step's number.
type Refused = SortedMap<usize, (i32, String)>;

/// The plan that repeats a case. The second value has the steps that the client refuses.
pub fn plan(case: &Value) -> Result<(HostPlan, Refused), String> {
    let mut plan = HostPlan {
        version: DockerVersion::V20_10,
        seed: Seed(1),
        machine: Machine {
            cpus: 2,
            memory: 23 << 30,
            live_restore: list(case, "daemonFlags").iter().any(|flag| flag == "--live-restore"),
        },
        images: ["gt/base:1", "base:1", "gt/px:1"].into_iter().map(|name| (name.to_owned(), image())).collect(),
        measured: measured(case),
        until: end(case) + if case["extra"]["after"].is_object() { Duration::ZERO } else { RUN_ON },
        ..HostPlan::default()
    };
    let mut refused = SortedMap::new();
    for (number, step) in list(case, "steps").iter().enumerate() {
        let command = text(step, "command");
        let act = if let Some(inner) = command.strip_prefix('(') {
            outside(case, inner)?
        } else {
            match Act::parse(command, plan.version) {
                Ok(act) => Some(act),
                Err(refusal) => {
                    refused.insert(number, (refusal.code, refusal.text));
                    None
                }
            }
        };
        plan.acts.extend(act.map(|act| (time(&step["at_ms"]), act)));
    }
    Ok((plan, refused))
}

/// An act from outside the engine: `host sends KILL to PID 1)`, `daemon gets SIGTERM)`.
fn outside(case: &Value, words: &str) -> Result<Option<Act>, String> {
    let words: Vec<&str> = words.trim_end_matches(')').split(' ').collect();
    let signal = |name: &str| Signal::parse(name).ok_or_else(|| format!("{name} is no signal"));
    Ok(match words.as_slice() {
        ["host", "sends", name, ..] => {
            let container = Name::new(text(&list(case, "containers")[0], "name"));
            Some(Act::Signal { container, signal: signal(name)? })
        }
        ["daemon", "gets", name] => Some(Act::EndEngine(signal(name)?)),
        ["daemon", "started", ..] => Some(Act::StartEngine),
        ["daemon", ..] => None,
        other => return Err(format!("unknown act: {}", other.join(" "))),
    })
}

/// How long the machine needed to create containers, to set up runs, to send signals, to start
/// processes in containers and to notice their end. Other work on it made these up to ten times
/// longer than usual, and a simulated container must not be ahead of the recorded one when the next
/// command comes. Waits that the engine decides are not taken.
fn measured(case: &Value) -> Measured {
    let mut found = Measured::new();
    let mut connected: SortedMap<&str, Time> = SortedMap::new();
    let mut began: SortedMap<&str, (Time, &str)> = SortedMap::new();
    let commands: SortedMap<&str, Duration> = list(case, "containers")
        .iter()
        .map(|container| (text(container, "name"), own_length(text(container, "cmd"))))
        .collect();
    let mut running: SortedMap<&str, Time> = SortedMap::new();
    let mut created: SortedMap<&str, Time> = SortedMap::new();
    let mut killed: SortedMap<&str, Time> = SortedMap::new();
    let mut add = |name: &str, phase, span: Duration| {
        found.entry((Name::new(name), phase)).or_default().push_back(span);
    };
    for step in list(case, "steps") {
        let Ok(command) = Command::parse(text(step, "command"), DockerVersion::V20_10) else { continue };
        let at = time(&step["at_ms"]);
        let arrival = match &command.verb {
            Verb::Exec { process, .. } => {
                let action = format!("exec_create: {}", process.words.join(" "));
                let is_it = |event: &&Value| text(event, "action") == action && time(&event["t_ms"]) > at;
                list(case, "events").iter().find(is_it).map(|event| time(&event["t_ms"]))
            }
            _ => None,
        };
        add(&command.subject(), Phase::Client, arrival.map_or(USUAL_CLIENT, |arrival| arrival - at));
    }
    let mut commands_left: Vec<&Value> = list(case, "steps").iter().collect();
    // Since when the container could take the next command.
    let mut last_free: SortedMap<&str, Time> = SortedMap::new();
    for event in list(case, "events") {
        let (name, action, at) = (text(event, "container"), text(event, "action"), time(&event["t_ms"]));
        let exec = text(&event["attributes"], "execID");
        match action {
            "connect" => {
                connected.insert(name, at);
                if let Some(created) = created.remove(name) {
                    add(name, Phase::Connect, at - created);
                }
            }
            "start" | "disconnect" => {
                if let Some(since) = connected.remove(name) {
                    add(name, Phase::SetUp, at - since);
                }
                if action == "start" {
                    running.insert(name, at);
                    last_free.insert(name, at);
                }
            }
            // A signal decides when the run ends, not the command.
            "kill" => {
                running.remove(name);
                let before = last_free.insert(name, at).unwrap_or(Time::ZERO);
                let sent = sent(&mut commands_left, &["stop", "kill", "restart", "rm"], name, at);
                let late = sent.map_or(USUAL_SIGNAL, |sent| at - sent.max(before));
                add(name, Phase::Signal, late);
                if text(&event["attributes"], "signal") == "9" {
                    killed.insert(name, at - late);
                }
            }
            "create" => {
                if let Some(sent) = sent(&mut commands_left, &["run", "create"], name, at) {
                    add(name, Phase::Create, at - sent);
                    created.insert(name, at);
                }
            }
            "die" => {
                let ran = running.remove(name).map(|since| at - since);
                let late = ran.zip(commands.get(name)).map(|(ran, own)| ran.saturating_sub(*own));
                let late = late.or(killed.remove(name).map(|killed| at - killed));
                add(name, Phase::Exit, late.filter(|late| *late < LATE).unwrap_or(USUAL_EXIT));
            }
            "exec_die" => {
                if let Some((since, command)) = began.remove(exec) {
                    // The engine's log of health checks has the time before the process was
                    // created.
                    let probes = list(&case["healthLog"], name).iter();
                    let mut probes = probes.map(|probe| (time(&probe["start_ms"]), time(&probe["end_ms"])));
                    let since = probes.find(|probe| (probe.0..probe.1).contains(&since)).map_or(since, |probe| probe.0);
                    let late = (at - since).saturating_sub(own_length(command));
                    // Most of it passes before the process runs.
                    add(name, Phase::Exec, late.scale(3, 4));
                    add(name, Phase::ExecExit, late.scale(1, 4));
                }
            }
            _ => {
                if let Some(command) = action.strip_prefix("exec_start: ") {
                    began.insert(exec, (at, command));
                }
            }
        }
    }
    found
}

/// When the engine got the command that led to an event, and takes that command off the list.
fn sent(left: &mut Vec<&Value>, verbs: &[&str], container: &str, event: Time) -> Option<Time> {
    let place = left.iter().rposition(|step| {
        let mut words = text(step, "command").split(' ').skip(1);
        let is_verb = words.next().is_some_and(|verb| verbs.contains(&verb));
        is_verb && words.any(|word| word == container) && time(&step["at_ms"]) + USUAL_CLIENT < event
    })?;
    Some(time(&left.remove(place)["at_ms"]) + USUAL_CLIENT)
}

/// How long a command takes by itself, without the start of its process.
fn own_length(command: &str) -> Duration {
    let words = match command.strip_prefix("/bin/sh -c ") {
        Some(script) => vec!["/bin/sh".to_owned(), "-c".to_owned(), script.to_owned()],
        None => words(command).unwrap_or_default(),
    };
    let mut sandbox = Sandbox::new(u64::MAX);
    let mut now = Time::ZERO;
    if sandbox.start(now, &words, &image(), false).is_err() {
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
