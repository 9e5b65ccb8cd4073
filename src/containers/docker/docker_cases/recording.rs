//! Recorded cases: a container's life as a real engine showed it.

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use serde_json::Value;

use crate::docker::client::command::{Command, Verb};
use crate::docker::host::{Act, HostPlan, Machine};
use crate::docker::launch::Lack;
use crate::docker::signal::Signal;
use crate::docker::spec::{DockerVersion, FileKind, Image};

/// How long the simulated engine runs on after the end of a recording: the last events may be
/// later.
const RUN_ON: Duration = Duration::from_secs(3);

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
        return times.chain(act_time(case, "(daemon answers")).max().unwrap_or(Time::ZERO);
    }
    let of = |field, name: &'static str| list(case, field).iter().map(move |entry| time(&entry[name]));
    of("steps", "done_ms").chain(of("events", "t_ms")).chain(of("states", "t_ms")).max().unwrap_or(Time::ZERO)
}

/// When the engine got a signal. The recorded stream of events ends there.
pub fn engine_end(case: &Value) -> Option<Time> {
    act_time(case, "(daemon gets")
}

pub fn act_time(case: &Value, beginning: &str) -> Option<Time> {
    list(case, "steps")
        .iter()
        .find(|step| text(step, "command").starts_with(beginning))
        .map(|step| time(&step["at_ms"]))
}

/// The image of a case: busybox and a few files. Recordings don't list the files, so a path of a
/// command is taken to exist if the real engine's errors show that it does.
pub fn image(case: &Value) -> Image {
    let mut image = Image::default();
    image.files.insert("/opt/badfmt".to_owned(), FileKind::UnknownFormat);
    let recorded = case.to_string().replace("\\\"", "").to_lowercase();
    let words = list(case, "steps").iter().flat_map(|step| text(step, "command").split([' ', '"', '=']));
    for path in words.filter(|word| word.starts_with('/')) {
        let has = |error: &str| recorded.contains(&format!("{path}{error}"));
        let is_data = [": permission denied", " is not a directory", " failed: permission denied"].into_iter().any(has);
        if Image::default().look_up("/", path) == Err(Lack::Missing) && (is_data || has(": exec format error")) {
            image.files.insert(path.to_owned(), if is_data { FileKind::Data } else { FileKind::UnknownFormat });
        }
    }
    image
}

/// Gives each event and state the name that its container had at the time. Recorders follow a
/// renamed container by its id and keep the first name, or they follow names.
pub fn with_current_names(case: &Value) -> Value {
    let mut case = case.clone();
    let mut first_names: SortedMap<String, String> = SortedMap::new();
    for step in list(&case, "steps").to_vec().iter().filter(|step| step["rc"] == 0) {
        let verb = Command::parse(text(step, "command"), DockerVersion::V20_10).map(|command| command.verb);
        let Ok(Verb::Rename { container, to }) = verb else { continue };
        let (container, typed) = (container.to_string(), time(&step["at_ms"]));
        let first = first_names.remove(&container).unwrap_or(container.clone());
        first_names.insert(to.to_string(), first.clone());
        let is_old = |row: &Value| row["container"] == *container || row["container"] == *first;
        let next = |action: &str| {
            let mut times = list(&case, "events").iter().filter(|row| row["action"] == action && is_old(row));
            times.find(|row| time(&row["t_ms"]) > typed).map(|row| time(&row["t_ms"]))
        };
        let span = next("rename").unwrap_or(time(&step["done_ms"]))..next("create").unwrap_or(Time::NEVER);
        for field in ["events", "states"] {
            let mut is_followed = false;
            for row in case[field].as_array_mut().into_iter().flatten() {
                if is_old(row) && span.contains(&time(&row["t_ms"])) && (is_followed || row["status"] != "<absent>") {
                    is_followed = true;
                    row["container"] = to.as_str().into();
                }
            }
        }
    }
    case
}

/// Drops the probes that the engine created and never started, because their container had just
/// ended. The simulated engine does not create them.
pub fn without_unstarted_probes(mut case: Value) -> Value {
    let is = |event: &Value, action: &str| text(event, "action").starts_with(action);
    let id = |event: &Value| text(&event["attributes"], "execID").to_owned();
    let started: SortedSet<String> = list(&case, "events").iter().filter(|it| is(it, "exec_start")).map(id).collect();
    if let Some(events) = case.get_mut("events").and_then(Value::as_array_mut) {
        events.retain(|event| !is(event, "exec_create") || started.contains(&id(event)));
    }
    case
}

/// The exit code and the message of each step that the client refuses, by the step's number.
type Refused = SortedMap<usize, (i32, String)>;

/// The plan that repeats a case, without its latencies. The second value has the steps that the
/// client refuses.
pub fn plan(case: &Value) -> Result<(HostPlan, Refused), String> {
    let mut plan = HostPlan {
        version: DockerVersion::V20_10,
        machine: Machine {
            cpus: 2,
            memory: 23 << 30,
            live_restore: list(case, "daemonFlags").iter().any(|flag| flag == "--live-restore"),
        },
        images: [("gt/base:1".to_owned(), image(case))].into(),
        until: end(case) + if engine_end(case).is_some() { RUN_ON * 5 } else { RUN_ON },
        ..HostPlan::default()
    };
    let mut refused = SortedMap::new();
    for (number, step) in list(case, "steps").iter().enumerate() {
        let (command, error) = (text(step, "command"), text(step, "stderr"));
        let act = match command.strip_prefix('(') {
            Some(inner) => outside(case, inner)?,
            // A simulated user has a terminal; the recorder had none.
            None if error == "the input device is not a TTY" => {
                refused.insert(number, (1, error.to_owned()));
                None
            }
            None => Act::parse(command, plan.version).map_err(|it| refused.insert(number, (it.code, it.text))).ok(),
        };
        if let Some(Act::Command(command)) = &act
            && let Verb::Create(spec) | Verb::Run { spec, .. } = &command.verb
            && !["No such image", "Unable to find image"].iter().any(|words| error.contains(words))
        {
            plan.images.entry(spec.image.clone()).or_insert_with(|| image(case));
        }
        plan.acts.extend(act.map(|act| (time(&step["at_ms"]), act)));
    }
    Ok((plan, refused))
}

/// An act from outside the engine: `host sends KILL to PID 1)`, `daemon gets SIGTERM)`. A text
/// that names no signal and no start is an observation.
fn outside(case: &Value, text_of_act: &str) -> Result<Option<Act>, String> {
    let words: Vec<&str> = text_of_act.split([' ', ',', ')']).collect();
    let is_name = |word: &&&str| word.starts_with(|letter: char| letter.is_ascii_uppercase());
    let signal = words.iter().filter(is_name).find_map(|word| Signal::parse(word));
    Ok(match (words.as_slice(), signal) {
        (["daemon", "started", ..], _) => Some(Act::StartEngine),
        (["daemon", ..], signal) => signal.map(Act::EndEngine),
        (_, Some(signal)) => {
            let names = || list(case, "containers").iter().map(|container| text(container, "name"));
            let name = names().find(|name| words.contains(name)).or(names().next()).ok_or("no container")?;
            Some(Act::Signal { container: Name::new(name), signal })
        }
        (_, None) => None,
    })
}
