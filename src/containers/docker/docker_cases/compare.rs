//! Compares what a simulated engine did with a recording.
//!
//! Events are compared per container, and those of each process beside the main one on their own,
//! because their order depends on the machine. States were polled, so a short one may be missing in
//! the recording. What happens near the end of a recording may have come just after it.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Order, SortedMap, SortedSet, Time};
use serde_json::Value;

use super::recording::{act_time, end, engine_end, image, list, text, time};
use crate::docker::client::status_word;
use crate::docker::host::{Act, HostPlan, HostRecord, What, simulate};
use crate::docker::results::HostResults;
use crate::docker::spec::DockerVersion;
use crate::docker::state::{ContainerState, EventKind};

/// The time at the end of a recording in which it may lack events: they came just after it.
const TAIL: Duration = Duration::from_millis(600);
/// How much a wait may differ: the recording machine was busy.
const TOLERANCE: Duration = Duration::from_millis(900);

/// Two `oom` events within this time are about one kill.
const REPEAT: Duration = Duration::from_millis(150);

/// The events of one kind with their times, in order.
type Series = SortedMap<(String, String), Vec<(Time, String)>>;

pub fn compare(case: &Value, refused: &SortedMap<usize, (i32, String)>, record: &HostRecord) -> Vec<String> {
    let mut found = Vec::new();
    let ended = engine_end(case);
    // The stream of events ends with the engine. What it does afterwards is in a table.
    let until = ended.unwrap_or(end(case));
    events(case, record, until, &mut found);
    if ended.is_none() {
        states(case, record, until, &mut found);
    }
    steps(case, refused, record, &mut found);
    after(case, record, &mut found);
    found
}

fn recorded_events(case: &Value) -> Series {
    let mut series = Series::new();
    let mut execs: SortedMap<&str, String> = SortedMap::new();
    for event in list(case, "events") {
        let (action, attributes) = (text(event, "action"), &event["attributes"]);
        let exec = text(attributes, "execID");
        if let Some(command) = action.strip_prefix("exec_create: ") {
            execs.insert(exec, command.to_owned());
        }
        let mut words = vec![text(event, "type"), action];
        words
            .extend(["exitCode", "signal"].iter().map(|name| text(attributes, name)).filter(|value| !value.is_empty()));
        let key = (text(event, "container").to_owned(), execs.get(exec).cloned().unwrap_or_default());
        let (at, words, events) = (time(&event["t_ms"]), words.join(" "), series.entry(key).or_default());
        // The kernel may send several messages about one kill.
        if action != "oom" || !events.last().is_some_and(|(before, last)| *last == words && at < *before + REPEAT) {
            events.push((at, words));
        }
    }
    series
}

fn simulated_events(record: &HostRecord) -> Series {
    let mut series = Series::new();
    let mut execs: SortedMap<String, String> = SortedMap::new();
    for fact in &record.facts {
        let What::Event(event) = &fact.what else { continue };
        let exec = event.attribute("execID").unwrap_or_default().to_owned();
        if let Some(command) = event.action.strip_prefix("exec_create: ") {
            execs.insert(exec.clone(), command.to_owned());
        }
        let kind = if event.kind == EventKind::Network { "network" } else { "container" };
        let mut words = vec![kind, &event.action];
        words.extend(["exitCode", "signal"].iter().filter_map(|name| event.attribute(name)));
        let key = (fact.subject.to_string(), execs.get(&exec).cloned().unwrap_or_default());
        series.entry(key).or_default().push((fact.at, words.join(" ")));
    }
    series
}

fn events(case: &Value, record: &HostRecord, until: Time, found: &mut Vec<String>) {
    let (recorded, simulated) = (recorded_events(case), simulated_events(record));
    let keys: SortedSet<_> = recorded.keys().chain(simulated.keys()).collect();
    let none = Vec::new();
    for key in keys {
        let real: Vec<_> = recorded.get(key).unwrap_or(&none).iter().filter(|(at, _)| *at < until).cloned().collect();
        let ours = simulated.get(key).unwrap_or(&none);
        let name = if key.1.is_empty() { key.0.clone() } else { format!("{}, {}", key.0, key.1) };
        let common = real.len().min(ours.len());
        // A probe that was killed ends with 137, or 127 if its process was gone already.
        let same = |one: &str, other: &str| one == other || one.replace("exec_die 127", "exec_die 137") == other;
        if let Some(at) = (0..common).find(|at| !same(&real[*at].1, &ours[*at].1)) {
            let texts = |events: &[(Time, String)]| {
                let shown = events.iter().skip(at.saturating_sub(1)).take(4);
                shown.map(|(at, text)| format!("{text} ({at})")).collect::<Vec<_>>().join(", ")
            };
            found.push(format!("{name}: event {at}: {}; recorded {}", texts(ours), texts(&real)));
            continue;
        }
        if let Some((at, text)) = ours.get(common).filter(|(at, _)| *at + TAIL < until) {
            found.push(format!("{name}: only simulated: {text} ({at})"));
        }
        if let Some((at, text)) = real.get(common) {
            found.push(format!("{name}: only recorded: {text} ({at})"));
        }
        waits(&name, &real[..common], &ours[..common], found);
    }
}

/// Compares the waits that the engine decides: before a restart, from a stop signal to KILL, and
/// between probes. The end of a run must come at the recorded time.
fn waits(name: &str, real: &[(Time, String)], ours: &[(Time, String)], found: &mut Vec<String>) {
    for at in 1..real.len() {
        let is_wait = match (real[at - 1].1.as_str(), real[at].1.as_str()) {
            ("network disconnect", "network connect") => true,
            (before, "container kill 9") => before.starts_with("container kill"),
            (_, event) => event.starts_with("container exec_create") || event.starts_with("container die"),
        };
        let since = |events: &[(Time, String)]| match real[at].1.starts_with("container die") {
            true => events[at].0.since(Time::ZERO),
            false => events[at].0 - events[at - 1].0,
        };
        let (recorded, simulated) = (since(real), since(ours));
        let differ = recorded.saturating_sub(simulated).max(simulated.saturating_sub(recorded));
        if is_wait && differ > TOLERANCE {
            found.push(format!("{name}: {} after {simulated}, recorded {recorded}", real[at].1));
        }
    }
}

/// The fields that are compared, as text.
fn recorded_state(row: &Value) -> String {
    let status = text(row, "status");
    if status == "<absent>" {
        return status.to_owned();
    }
    let flag = |name: &str| if row[name].as_bool().unwrap_or(false) { format!(" {name}") } else { String::new() };
    let flags: String = ["running", "paused", "restarting", "oomKilled", "dead"].into_iter().map(flag).collect();
    let health = row["health"].as_str().map(|health| format!(" {health} {}", row["failingStreak"])).unwrap_or_default();
    let error = without_ids(text(row, "error"));
    format!("{status}{flags} exit {} restarts {}{health} {error}", row["exitCode"], row["restartCount"])
}

fn simulated_state(state: Option<&ContainerState>) -> String {
    let Some(state) = state else { return "<absent>".to_owned() };
    let flags = [
        ("running", state.running),
        ("paused", state.paused),
        ("restarting", state.restarting),
        ("oomKilled", state.oom_killed),
        ("dead", state.dead),
    ];
    let flags: String = flags.iter().filter(|(_, set)| *set).map(|(name, _)| format!(" {name}")).collect();
    let word = |health| format!("{health:?}").to_lowercase();
    let health = state.health.map(|health| format!(" {} {}", word(health), state.failing_streak)).unwrap_or_default();
    let (status, code, restarts) = (status_word(state.status), state.exit_code, state.restart_count);
    format!("{status}{flags} exit {code} restarts {restarts}{health} {}", without_ids(&state.error))
}

fn states(case: &Value, record: &HostRecord, until: Time, found: &mut Vec<String>) {
    let names: SortedSet<&str> = list(case, "states").iter().map(|row| text(row, "container")).collect();
    for name in names {
        let facts = record.facts.iter().filter(|fact| fact.subject == *name);
        let ours: Vec<(Time, String)> = facts
            .filter_map(|fact| match &fact.what {
                What::State(state) => Some((fact.at, simulated_state(state.as_ref()))),
                _ => None,
            })
            .collect();
        let rows = list(case, "states").iter().filter(|row| text(row, "container") == name);
        let mut next = 0;
        let mut is_first = true;
        for row in rows {
            let (at, wanted) = (time(&row["t_ms"]), recorded_state(row));
            if std::mem::take(&mut is_first) && wanted == "<absent>" {
                continue;
            }
            match ours[next..].iter().position(|(_, state)| *state == wanted) {
                Some(offset) => next += offset + 1,
                None => {
                    let left: Vec<String> =
                        ours[next..].iter().take(3).map(|(at, state)| format!("{state} ({at})")).collect();
                    found.push(format!("{name}: not simulated: {wanted} ({at}); next are {}", left.join(", ")));
                    break;
                }
            }
        }
        // A recorder that follows an id does not see the old name of a container vanish.
        let is_renamed = list(case, "events").iter().any(|event| event["action"] == "rename");
        let last = ours.get(next).filter(|(_, state)| !is_renamed || state != "<absent>");
        if let Some((at, state)) = last.filter(|(at, _)| found.is_empty() && *at + TAIL < until) {
            found.push(format!("{name}: not recorded: {state} ({at})"));
        }
    }
}

/// Replaces ids, which differ in each run.
fn without_ids(text: &str) -> String {
    let is_id = |word: &str| {
        let digits = word.bytes().all(|byte| byte.is_ascii_hexdigit());
        digits && (word.len() == 64 || word.len() == 12)
    };
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(|letter: char| letter.is_ascii_alphanumeric() || letter == '<') {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some(id) = rest.strip_prefix("<id:").and_then(|id| id.find('>')) {
            out.push_str("<id>");
            rest = &rest[id + 5..];
            continue;
        }
        let end = rest[1..].find(|letter: char| !letter.is_ascii_alphanumeric()).map_or(rest.len(), |end| end + 1);
        out.push_str(if is_id(&rest[..end]) { "<id>" } else { &rest[..end] });
        rest = &rest[end..];
    }
    (out + rest).trim().to_owned()
}

/// Output without what depends on the machine or on a race: ids, paths on the host, times, process
/// ids, the client's log and warnings, and the shell's notes about its children.
fn comparable(command: &str, output: &str) -> Vec<String> {
    let output = without_ids(output.split("\n\nUsage:").next().unwrap_or_default());
    let output = output.replace("<path>/data/overlay2/<id>/merged", "");
    let is_noise = |line: &str| {
        ["time=\"", "WARNING: ", "IPv4 forwarding"].iter().any(|start| line.starts_with(start))
            || matches!(line, "Killed" | "Terminated" | "Aborted" | "Segmentation fault" | "Hangup")
    };
    let masked = |piece: &str| {
        let word = piece.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let is_time = word.starts_with("20") && word.ends_with('Z');
        let is_pid = command.contains("State") && word.parse::<u32>().is_ok_and(|number| number > 255);
        if is_time || is_pid { format!("<varies>{}", &piece[word.len()..]) } else { piece.to_owned() }
    };
    // A time has colons in it, and a process id in JSON has one before it.
    let line = |line: &str| line.replace("\":", "\" ").split_inclusive([' ', '"', ',', '=', '|']).map(masked).collect();
    output.lines().filter(|it| !is_noise(it)).map(line).collect()
}

fn steps(case: &Value, refused: &SortedMap<usize, (i32, String)>, record: &HostRecord, found: &mut Vec<String>) {
    let mut answers: Vec<_> = record
        .facts
        .iter()
        .filter_map(|fact| match &fact.what {
            What::Answer { command, code, stdout, stderr } => Some((fact.at, command, *code, stdout, stderr)),
            _ => None,
        })
        .collect();
    for (number, step) in list(case, "steps").iter().enumerate() {
        let command = text(step, "command");
        let Some(code) = step["rc"].as_i64() else { continue };
        let lines = |output: &str| comparable(command, output);
        let mut real = (code, lines(text(step, "stdout")), lines(text(step, "stderr")));
        let (mut ours, at) = if let Some((code, text)) = refused.get(&number) {
            ((i64::from(*code), Vec::new(), lines(text)), time(&step["done_ms"]))
        } else if let Some(place) = answers.iter().position(|(_, line, ..)| *line == command) {
            let (at, _, code, stdout, stderr) = answers.remove(place);
            ((i64::from(code), lines(stdout), lines(stderr)), at)
        } else {
            found.push(format!("{command}: no answer, recorded {code}"));
            continue;
        };
        // A simulated process has one stream of output.
        let shows_process = matches!(command.split(' ').nth(1), Some("attach" | "run" | "start" | "exec" | "logs"));
        if shows_process && ours.2.is_empty() && !real.2.is_empty() {
            real.1.append(&mut real.2);
            real.1.order();
            ours.1.order();
        }
        if ours != real {
            found.push(format!("{command}: {ours:?}, recorded {real:?}"));
        }
        let (began, done) = (time(&step["at_ms"]), time(&step["done_ms"]));
        let (recorded, simulated) = (done.since(began), at.since(began));
        let differ = recorded.saturating_sub(simulated).max(simulated.saturating_sub(recorded));
        if differ > TOLERANCE + recorded.scale(1, 10) {
            found.push(format!("{command}: took {simulated}, recorded {recorded}"));
        }
    }
}

/// Compares the table of all containers after a restart of the engine.
fn after(case: &Value, record: &HostRecord, found: &mut Vec<String>) {
    let Some(table) = case["extra"]["after"].as_object() else { return };
    let Some(ready) = record.facts.iter().rfind(|fact| fact.what == What::EngineReady).map(|fact| fact.at) else {
        return found.push("the engine did not start again".to_owned());
    };
    // The start of the real engine takes some seconds more or less, so the table is compared at
    // the same time after it.
    let answers = act_time(case, "(daemon answers").unwrap_or(ready);
    if ready.since(answers).max(answers.since(ready)) > TOLERANCE * 8 {
        found.push(format!("the engine answers at {ready}, recorded {answers}"));
    }
    let results = HostResults::new(record.clone(), &[], Vec::new(), Seed(1));
    for (name, row) in table {
        let ours = results.state_at(&Name::new(name), ready + end(case).since(answers));
        let Some(state) = ours else {
            if row != "absent" {
                found.push(format!("{name}: gone, recorded {row}"));
            }
            continue;
        };
        // A container that restarts all the time may be in any of its states.
        let status = text(row, "status");
        let (restarts, recorded) = (u64::from(state.restart_count), row["restartCount"].as_u64().unwrap_or(0));
        let is_looping = state.running && matches!(status, "running" | "restarting") && restarts + recorded > 0;
        let ours = (status_word(state.status), i64::from(state.exit_code), state.paused, state.oom_killed);
        let flag = |field: &str| row[field].as_bool().unwrap_or(false);
        let real = (status, row["exitCode"].as_i64().unwrap_or(0), flag("paused"), flag("oomKilled"));
        if ours != real && !is_looping {
            found.push(format!("{name}: {ours:?} after the restart, recorded {real:?}"));
        }
        let health = state.health.map(|health| format!("{health:?}").to_lowercase());
        if row["health"].as_str() != health.as_deref() {
            found.push(format!("{name}: health {health:?}, recorded {}", row["health"]));
        }
        if restarts.abs_diff(recorded) > if is_looping { 3 } else { 0 } {
            found.push(format!("{name}: {} restarts, recorded {}", state.restart_count, row["restartCount"]));
        }
    }
}

/// Runs out of memory many times. The exit code is always the same; the flag depends on a race.
pub fn out_of_memory(case: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for (series, command) in [
        ("pid1_killed", "dd if=/dev/zero of=/dev/null bs=64M count=1"),
        ("child_killed_then_shell_exits_at_once", "sh -c 'dd if=/dev/zero of=/dev/null bs=64M count=1; exit $?'"),
    ] {
        let (mut codes, mut flags) = (SortedSet::new(), SortedSet::new());
        for seed in 0..40 {
            let line = format!("docker run -d --name c1 -m 16m gt/base:1 {command}");
            let act = Act::parse(&line, DockerVersion::V20_10).expect("the command is valid");
            let plan = HostPlan {
                seed: Seed(seed),
                version: DockerVersion::V20_10,
                images: [("gt/base:1".to_owned(), image(case))].into(),
                acts: vec![(Time::ZERO, act)],
                ..HostPlan::default()
            };
            let state = &simulate(&plan).containers[0].1;
            codes.insert(i64::from(state.exit_code));
            flags.insert(state.oom_killed);
        }
        let real = list(&case["extra"], series);
        let recorded: SortedSet<i64> = real.iter().filter_map(|run| run[0].as_i64()).collect();
        let recorded_flags: SortedSet<bool> = real.iter().filter_map(|run| run[1].as_bool()).collect();
        if (&codes, &flags) != (&recorded, &recorded_flags) {
            found.push(format!("{series}: {codes:?} {flags:?}, recorded {recorded:?} {recorded_flags:?}"));
        }
    }
    found
}
