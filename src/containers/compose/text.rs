//! The summary of a run for a terminal, and the same as JSON.

use clustersim_base::digest::{Digest, Digester};
use clustersim_base::text::printable;
use clustersim_base::words::{plain_count, span};
use clustersim_base::{Duration, Order, SortedMap, Time};
use serde_json::json;

use super::assumptions::{self, agreeing, some};
use super::play::Played;
use super::story::{self, Blame, ContainerLife, Dependents, Line, ServiceStory, exit_text};
use crate::docker::client::status_word;
use crate::docker::host::{HostRecord, UpResult, What};
use crate::docker::state::{Health, Status};

/// With more containers, the summary is shortened to fit a screen.
const FEW: usize = 12;

/// How much a summary shows.
#[derive(Clone, Copy)]
struct Room {
    rows: usize,
    /// The lines about events. If there are more, those in the middle are left out.
    events: usize,
    /// The lines about services that failed.
    failures: usize,
    /// The names in a sentence.
    names: usize,
    /// Services with the same verdict share a line.
    is_grouped: bool,
}

const ALL: Room =
    Room { rows: usize::MAX, events: usize::MAX, failures: usize::MAX, names: usize::MAX, is_grouped: false };
const SMALL_STACK: Room = Room { events: 20, names: 5, ..ALL };
const LARGE_STACK: Room = Room { rows: 4, events: 5, failures: 4, names: 2, is_grouped: true };

const GREEN: &str = "32";
const RED: &str = "31";
const YELLOW: &str = "33";
const BOLD: &str = "1";

/// The words for one service and for several, and a command that follows them.
type Verdict<'a> = (&'a str, &'a str, &'a str);

const NO_CONTAINERS: &str = "has no containers";

/// A run with the conclusions that the summary prints.
pub struct Summary<'a> {
    pub played: &'a Played<'a>,
    pub services: Vec<ServiceStory>,
    pub lines: Vec<Line>,
}

impl<'a> Summary<'a> {
    pub fn new(played: &'a Played<'a>) -> Summary<'a> {
        let services = story::services(played);
        let lines = story::lines(played, &services);
        Summary { played, services, lines }
    }

    /// Whether every service runs or completed as the file implies, and every command succeeded.
    pub fn held(&self) -> bool {
        self.services.iter().all(|service| service.wrong.is_none())
            && !matches!(self.played.record.up, UpResult::Failed { .. })
            && self.failed_commands().is_empty()
            && self.played.record.overrun().is_none()
    }

    /// The steps that failed without `mayFail`.
    fn failed_commands(&self) -> Vec<String> {
        let failed = self.played.record.facts.iter().filter_map(|fact| {
            let What::Answer { command, code, stderr, .. } = &fact.what else { return None };
            let counts = *code != 0 && !self.played.project.settings.may_fail.contains(command);
            counts.then(|| story::failure(command, stderr, *code))
        });
        failed.collect()
    }

    /// Why the run failed, the causes first. Services with the same reason share a sentence.
    pub fn failures(&self) -> Vec<String> {
        self.failures_in(LARGE_STACK)
    }

    fn failures_in(&self, room: Room) -> Vec<String> {
        let mut groups: Vec<(Blame, &str, Vec<&str>)> = Vec::new();
        let mut places: SortedMap<&str, usize> = SortedMap::new();
        for service in &self.services {
            let Some(reason) = &service.wrong else { continue };
            // The message of a failed `up` is the same for many services, and is long.
            let is_grouped = room.is_grouped || service.blame == Blame::Untouched && room.names < usize::MAX;
            let at = if is_grouped { *places.entry(reason).or_insert(groups.len()) } else { groups.len() };
            groups.extend((at == groups.len()).then(|| (service.blame, reason.as_str(), Vec::new())));
            groups[at].2.push(&service.name);
        }
        groups.order_by_key(|(blame, ..)| *blame);
        let sentence = |(_, reason, names): &(Blame, &str, Vec<&str>)| match names.as_slice() {
            [name] => format!("{name} {reason}"),
            names => format!("each of {} {reason}", some(names, room.names)),
        };
        let mut sentences: Vec<String> = groups.iter().map(sentence).collect();
        if let UpResult::Failed { message, .. } = &self.played.record.up
            && sentences.is_empty()
        {
            sentences.push(format!("up failed: {message}"));
        }
        sentences.extend(self.failed_commands());
        sentences
    }

    /// The verdicts of the services that held, with their marks.
    fn successes(&self, room: Room) -> Vec<(bool, String)> {
        let mut groups: Vec<(Verdict, Vec<&str>)> = Vec::new();
        for service in self.services.iter().filter(|service| service.wrong.is_none()) {
            let verdict = match &service.halted_by {
                _ if service.containers.is_empty() => (NO_CONTAINERS, "have no containers", ""),
                _ if service.completes => ("completed", "completed", ""),
                Some(_) if room.is_grouped => ("ran until a command ended it", "ran until a command ended them", ""),
                Some(line) => ("ran until ", "", line.as_str()),
                None => ("runs", "run", ""),
            };
            match groups.iter_mut().find(|(known, _)| room.is_grouped && *known == verdict) {
                Some((_, names)) => names.push(&service.name),
                None => groups.push((verdict, vec![&service.name])),
            }
        }
        let sentence = |((one, several, line), names): (Verdict, Vec<&str>)| {
            (one != NO_CONTAINERS, format!("{} {}{line}", some(&names, room.names), agreeing(&names, one, several)))
        };
        groups.into_iter().map(sentence).collect()
    }

    /// Runs with equal digests are the same, fact by fact.
    pub fn digest(&self) -> Digest {
        let mut digester = Digester::default();
        let record = HostRecord { story: Default::default(), ..self.played.record.clone() };
        let record = serde_json::to_vec(&record).expect("a record has only texts as keys");
        digester.bytes(&record);
        digester.digest()
    }

    /// The summary as text. It ends with the digest.
    pub fn text(&self, colours: bool) -> String {
        let containers: usize = self.services.iter().map(|service| service.containers.len().max(1)).sum();
        self.text_in(if containers > FEW { LARGE_STACK } else { SMALL_STACK }, colours)
    }

    /// The same with every container, event and name.
    pub fn whole_text(&self, colours: bool) -> String {
        self.text_in(ALL, colours)
    }

    fn text_in(&self, room: Room, colours: bool) -> String {
        let paint = |code: &str, text: &str| match colours {
            true => format!("\x1b[{code}m{text}\x1b[0m"),
            false => text.to_owned(),
        };
        let project = self.played.project;
        let mut text = format!(
            "{}  seed {}, {} on one Docker host, {} of virtual time\n\n",
            paint(BOLD, &printable(&project.name)),
            self.played.seed,
            plain_count(self.services.len(), "service"),
            span(Duration::from_secs(self.played.until.since(Time::ZERO).as_secs())),
        );
        text.push_str(&self.table(room.rows));
        if !self.lines.is_empty() {
            text.push('\n');
        }
        let hidden = if self.lines.len() > room.events { self.lines.len() - room.events + 1 } else { 0 };
        let middle = room.events.div_ceil(2);
        for (index, line) in self.lines.iter().enumerate() {
            if hidden > 0 && index == middle {
                text.push_str(&format!("             ... {hidden} more, see --verbose\n"));
            }
            if (middle..middle + hidden).contains(&index) {
                continue;
            }
            let words = printable(&line.text);
            let words = if line.grave { paint(YELLOW, &words) } else { words.into_owned() };
            text.push_str(&format!("  {:>9}  {words}\n", seconds(line.at)));
        }
        text.push('\n');
        for (has_run, sentence) in self.successes(room) {
            let mark = if has_run { paint(GREEN, "✓") } else { "-".to_owned() };
            text.push_str(&format!("  {mark} {}\n", printable(&sentence)));
        }
        let mut failures = self.failures_in(room);
        if failures.len() > room.failures {
            let others = failures.split_off(room.failures - 1).len();
            failures.push(format!("{others} more failures, see --verbose"));
        }
        failures.iter().for_each(|it| text.push_str(&format!("  {} {}\n", paint(RED, "✗"), printable(it))));
        text.push('\n');
        if !project.disabled.is_empty() {
            let off = project.disabled.iter().map(|it| format!("{} (--profile {})", it.name, it.profiles.join(" or ")));
            let off: Vec<String> = off.collect();
            let off: Vec<&str> = off.iter().map(String::as_str).collect();
            text.push_str(&format!("left out: {}\n", printable(&some(&off, room.names))));
        }
        if !project.from_shell.is_empty() {
            text.push_str(&format!("variables of the shell: {}\n", printable(&project.from_shell.join(", "))));
        }
        // Nothing rests on assumptions if `up` failed before it started a container.
        if self.services.iter().flat_map(|service| &service.containers).any(|it| it.started.is_some()) {
            for sentence in assumptions::sentences(project, &self.played.software, room.names) {
                text.push_str(&format!("assumed: {}\n", printable(&sentence)));
            }
        }
        for sentence in assumptions::decided(self.played, &self.services, room.names) {
            text.push_str(&format!("decided by an assumption: {}\n", printable(&sentence)));
        }
        text.push_str(&format!("digest {}\n", self.digest()));
        text
    }

    /// One row for each container. If there are more than `most`, those that failed, those that
    /// exited and the last ones to be ready are shown, and the others are counted.
    fn table(&self, most: usize) -> String {
        let mut rows = vec![["container", "created", "started", "ready", "at the end"].map(str::to_owned)];
        let all = self.services.iter().flat_map(|service| service.containers.iter().map(move |it| (service, it)));
        let mut shown: Vec<(usize, (&ServiceStory, &ContainerLife))> = all.enumerate().collect();
        shown.order_by_key(|(_, (service, it))| {
            let is_quiet = it.exits.len() <= usize::from(service.completes);
            (service.blame, is_quiet, std::cmp::Reverse(it.ready))
        });
        let mut others: SortedMap<String, usize> = SortedMap::new();
        for (_, (_, container)) in shown.split_off(most.min(shown.len())) {
            let has_exited = container.state.as_ref().is_some_and(|state| state.status == Status::Exited);
            *others.entry(if has_exited { "exited".to_owned() } else { end(container) }).or_default() += 1;
        }
        shown.order_by_key(|(place, _)| *place);
        for (_, (_, container)) in shown {
            let at = |time: Option<Time>| time.map_or_else(|| "-".to_owned(), seconds);
            let name = printable(&container.name).into_owned();
            rows.push([name, at(container.created), at(container.started), at(container.ready), end(container)]);
        }
        let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        let widths: Vec<usize> = (0..5).map(width).collect();
        let line = |row: &[String; 5]| {
            let [name, created, started, ready, end] = row;
            let [a, b, c, d] = [widths[0], widths[1], widths[2], widths[3]];
            format!("  {name:<a$}  {created:>b$}  {started:>c$}  {ready:>d$}  {end}\n")
        };
        let mut text: String = rows.iter().map(line).collect();
        if !others.is_empty() {
            let counts: Vec<String> = others.iter().map(|(state, count)| format!("{count} {state}")).collect();
            text.push_str(&format!(
                "  ... {} more, see --verbose: {}\n",
                others.values().sum::<usize>(),
                counts.join("; ")
            ));
        }
        text
    }

    /// The summary as JSON. Times are seconds since the beginning of `up`.
    pub fn json(&self) -> String {
        let project = self.played.project;
        let time = |at: Option<Time>| at.map(Time::as_secs_f64);
        let container = |container: &ContainerLife| {
            json!({
                "name": container.name,
                "created": time(container.created),
                "started": time(container.started),
                "ready": time(container.ready),
                "exits": container.exits.iter().map(|exit| json!({
                    "at": exit.at.as_secs_f64(), "exitCode": exit.code, "outOfMemory": exit.out_of_memory,
                })).collect::<Vec<_>>(),
                "atTheEnd": end(container),
                "restartCount": container.state.as_ref().map(|state| state.restart_count),
            })
        };
        let dependents = Dependents::new(self.played);
        let services: Vec<serde_json::Value> = self
            .services
            .iter()
            .enumerate()
            .map(|(at, service)| {
                json!({
                    "name": service.name,
                    "held": service.wrong.is_none(),
                    "reason": service.wrong,
                    "completes": service.completes,
                    "dependents": dependents.of(at).map(|at| &self.services[at].name).collect::<Vec<_>>(),
                    "containers": service.containers.iter().map(container).collect::<Vec<_>>(),
                })
            })
            .collect();
        let resources =
            |list: &[super::Resource]| list.iter().map(|resource| resource.name.clone()).collect::<Vec<_>>();
        let event = |line: &Line| json!({"at": line.at.as_secs_f64(), "text": line.text});
        let events: Vec<serde_json::Value> = self.lines.iter().map(event).collect();
        let summary = json!({
            "format": 1,
            "project": project.name,
            "files": project.files,
            "seed": self.played.seed,
            "duration": self.played.until.as_secs_f64(),
            "held": self.held(),
            "startOrder": project.start_order(),
            "services": services,
            "networks": resources(&project.networks),
            "volumes": resources(&project.volumes),
            "events": events,
            "failures": self.failures_in(ALL),
            "assumptions": assumptions::sentences(project, &self.played.software, usize::MAX),
            "decidedByAssumptions": assumptions::decided(self.played, &self.services, usize::MAX),
            "digest": self.digest().to_string(),
        });
        let text = serde_json::to_string_pretty(&summary).expect("a summary has only texts as keys");
        text + "\n"
    }
}

/// The state of a container at the end of the run, in a few words.
fn end(container: &ContainerLife) -> String {
    let Some(state) = &container.state else {
        return if container.created.is_some() { "removed".to_owned() } else { "not created".to_owned() };
    };
    let status = match (state.status, container.exits.last()) {
        (Status::Created, _) => "not started",
        (Status::Exited, Some(exit)) => return format!("{} at {}", exit_text(*exit), seconds(exit.at)),
        (status, _) => status_word(status),
    };
    match state.health.filter(|_| state.status == Status::Running) {
        Some(Health::Healthy) => format!("{status}, healthy"),
        Some(Health::Unhealthy) => format!("{status}, unhealthy"),
        Some(Health::Starting) => format!("{status}, not healthy yet"),
        None => status.to_owned(),
    }
}

/// Seconds with one decimal: `12.5 s`.
fn seconds(at: Time) -> String {
    let tenths = at.nanos() / 100_000_000;
    format!("{}.{} s", tenths / 10, tenths % 10)
}
