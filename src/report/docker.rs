//! Results of runs of a Docker host without Kubernetes: the summary on the terminal, the figures in
//! `summary.json`, and two tables.
//!
//! `docker-events.csv` has what `docker events` prints. `docker-containers.csv` has a row for each
//! container with its exits and its last state.

use std::io;
use std::path::Path;

use clustersim_base::Time;
use clustersim_base::text::printable;
use clustersim_base::words::tenths;
use clustersim_containers::docker::client::status_word;
use clustersim_containers::docker::host::What;
use clustersim_containers::docker::results::{HostResults, Life, Served, describe, exits};
use clustersim_containers::docker::state::EventKind;
use serde::Serialize;

use super::tables::seconds;
use super::{Exporter, Report, docker_images, sheet};

/// The most lines about commands and faults.
const ACTS: usize = 20;

/// What was done to the host, and what became of each container.
pub fn text(results: &HostResults) -> String {
    let mut text = String::new();
    let shown = if results.acts.len() > ACTS { ACTS - 1 } else { results.acts.len() };
    for (at, act) in &results.acts[..shown] {
        text.push_str(&format!("  {:>9} s  {}\n", tenths(at.since(Time::ZERO)), printable(act)));
    }
    if shown < results.acts.len() {
        text.push_str(&format!("  ... {} more\n", results.acts.len() - shown));
    }
    let lives = results.lives();
    let width = lives.iter().map(|life| life.name.chars().count()).max().unwrap_or(0);
    text.push_str(if lives.is_empty() { "\nno container was created\n" } else { "\n" });
    for life in &lives {
        let state = life.state.as_ref().map_or_else(|| "removed".to_owned(), describe);
        let codes = if life.exits.is_empty() { String::new() } else { format!("; exit codes: {}", exits(&life.exits)) };
        text.push_str(&format!("  {:<width$}  {state}{codes}\n", printable(&life.name)));
    }
    for Served { container, sent, failed, longest_gap, .. } in &results.requests {
        let gap = tenths(*longest_gap);
        text.push_str(&format!(
            "  {} of {sent} requests to {} failed; longest time without service: {gap} s\n",
            failed.len(),
            printable(container)
        ));
    }
    text
}

/// The figures in `summary.json`. Times are in seconds.
#[derive(Serialize)]
pub struct Figures {
    containers: Vec<Container>,
    requests: Vec<RequestFigures>,
    /// The tags at the end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    images: Vec<docker_images::Tag>,
}

#[derive(Serialize)]
struct Container {
    name: String,
    starts: usize,
    exit_codes: Vec<i32>,
    /// `null` if the container was removed.
    status: Option<&'static str>,
    restart_count: Option<u32>,
}

#[derive(Serialize)]
struct RequestFigures {
    container: String,
    sent: u64,
    failed: usize,
    longest_gap: f64,
}

pub fn figures(results: &HostResults) -> Figures {
    let container = |life: Life| Container {
        name: life.name.to_string(),
        starts: life.starts,
        exit_codes: life.exits,
        status: life.state.as_ref().map(|state| status_word(state.status)),
        restart_count: life.state.as_ref().map(|state| state.restart_count),
    };
    let requests = |served: &Served| RequestFigures {
        container: served.container.to_string(),
        sent: served.sent,
        failed: served.failed.len(),
        longest_gap: served.longest_gap.as_millis() as f64 / 1000.0,
    };
    Figures {
        containers: results.lives().into_iter().map(container).collect(),
        requests: results.requests.iter().map(requests).collect(),
        images: docker_images::tags(results),
    }
}

/// A table of a Docker host.
struct File {
    name: &'static str,
    rows: fn(&HostResults) -> Vec<Vec<String>>,
}

const FILES: [File; 2] =
    [File { name: "docker-events.csv", rows: events }, File { name: "docker-containers.csv", rows: containers }];

pub fn exporters() -> Vec<Box<dyn Exporter>> {
    FILES.into_iter().map(|file| Box::new(file) as Box<dyn Exporter>).collect()
}

impl Exporter for File {
    fn file(&self) -> &'static str {
        self.name
    }

    fn applies(&self, report: &Report) -> bool {
        report.docker().is_some()
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        let results = report.docker().ok_or_else(|| io::Error::other("the run had no Docker host"))?;
        std::fs::write(path, sheet::to_bytes((self.rows)(results)))
    }
}

fn events(results: &HostResults) -> Vec<Vec<String>> {
    let mut rows = vec![["time", "container", "type", "event", "attributes"].map(str::to_owned).to_vec()];
    for fact in &results.record.facts {
        if let What::Event(event) = &fact.what {
            let kind = match event.kind {
                EventKind::Container => "container",
                EventKind::Network => "network",
                EventKind::Image => "image",
            };
            let attributes = event.attributes.iter().map(|(name, value)| format!("{name}={value}"));
            rows.push(vec![
                seconds(u128::from(fact.at.nanos())),
                fact.subject.to_string(),
                kind.to_owned(),
                event.action.clone(),
                attributes.collect::<Vec<_>>().join(" "),
            ]);
        }
    }
    rows
}

fn containers(results: &HostResults) -> Vec<Vec<String>> {
    let mut rows = vec![["container", "starts", "exit_codes", "state", "restart_count"].map(str::to_owned).to_vec()];
    for life in results.lives() {
        let codes: Vec<String> = life.exits.iter().map(ToString::to_string).collect();
        let state = life.state.as_ref();
        rows.push(vec![
            life.name.to_string(),
            life.starts.to_string(),
            codes.join(" "),
            state.map_or("removed", |state| status_word(state.status)).to_owned(),
            state.map_or_else(String::new, |state| state.restart_count.to_string()),
        ]);
    }
    rows
}
