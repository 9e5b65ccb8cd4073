//! The summary of a run for a terminal, and the same as JSON.

use clustersim_base::digest::{Digest, Digester};
use clustersim_base::text::printable;
use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Time};
use serde_json::json;

use super::play::Played;
use super::story::{self, ContainerLife, Line, ServiceStory, exit_text};
use crate::docker::client::status_word;
use crate::docker::host::{HostRecord, UpResult};
use crate::docker::state::{Health, Status};

/// The maximum number of lines about events. If there are more, those in the middle are left out.
const LINES: usize = 20;

const GREEN: &str = "32";
const RED: &str = "31";
const YELLOW: &str = "33";
const BOLD: &str = "1";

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

    /// Whether every service runs or completed, as the file implies.
    pub fn held(&self) -> bool {
        self.services.iter().all(|service| service.wrong.is_none())
            && !matches!(self.played.record.up, UpResult::Failed { .. })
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
            span(self.played.until.since(Time::ZERO)),
        );
        text.push_str(&self.table());
        let hidden = self.lines.len().saturating_sub(LINES);
        if !self.lines.is_empty() {
            text.push('\n');
        }
        for (index, line) in self.lines.iter().enumerate() {
            let middle = LINES / 2;
            if hidden > 0 && index == middle {
                text.push_str(&format!("               ... {} more, see --json\n", hidden + 1));
            }
            if hidden > 0 && (middle..=middle + hidden).contains(&index) {
                continue;
            }
            let words = printable(&line.text);
            let words = if line.grave { paint(YELLOW, &words) } else { words.into_owned() };
            text.push_str(&format!("  {:>9}  {words}\n", seconds(line.at)));
        }
        text.push('\n');
        for service in &self.services {
            let name = printable(&service.name);
            text.push_str(&match &service.wrong {
                Some(reason) => format!("  {} {name} {}\n", paint(RED, "✗"), printable(reason)),
                None if service.containers.is_empty() => format!("  - {name} has no containers\n"),
                None if service.completes => format!("  {} {name} completed\n", paint(GREEN, "✓")),
                None => format!("  {} {name} runs\n", paint(GREEN, "✓")),
            });
        }
        text.push('\n');
        if !project.disabled.is_empty() {
            let off = project.disabled.iter().map(|service| {
                format!("{} (--profile {})", printable(&service.name), printable(&service.profiles.join(" or ")))
            });
            text.push_str(&format!("left out: {}\n", off.collect::<Vec<_>>().join(", ")));
        }
        if !project.from_shell.is_empty() {
            text.push_str(&format!("variables of the shell: {}\n", printable(&project.from_shell.join(", "))));
        }
        text.push_str(&format!("assumed: {}\n", printable(&self.played.assumptions.join("; "))));
        text.push_str(&format!("digest {}\n", self.digest()));
        text
    }

    /// One row for each container.
    fn table(&self) -> String {
        let mut rows = vec![["container", "created", "started", "ready", "at the end"].map(str::to_owned)];
        for container in self.services.iter().flat_map(|service| &service.containers) {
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
        rows.iter().map(line).collect()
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
        let services: Vec<serde_json::Value> = self
            .services
            .iter()
            .map(|service| {
                json!({
                    "name": service.name,
                    "held": service.wrong.is_none(),
                    "reason": service.wrong,
                    "completes": service.completes,
                    "dependents": service.dependents,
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
            "assumptions": self.played.assumptions,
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

fn span(duration: Duration) -> String {
    match (duration.as_secs() / 60, duration.as_secs() % 60) {
        (0, seconds) => format!("{seconds} s"),
        (minutes, 0) => format!("{minutes} min"),
        (minutes, seconds) => format!("{minutes} min {seconds} s"),
    }
}
