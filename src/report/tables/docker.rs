//! The files of a run of Docker hosts without Kubernetes.
//!
//! `docker-events.csv` has what `docker events` prints. `docker-containers.csv` has a row for each
//! container with its exits and its last state. `docker-commands.txt` has what each command
//! printed.

use std::io;
use std::path::Path;

use clustersim_base::Time;
use clustersim_base::text::printable;
use clustersim_base::words::tenths;
use clustersim_containers::docker::client::status_word;
use clustersim_containers::docker::host::What;
use clustersim_containers::docker::results::HostResults;
use clustersim_containers::docker::state::EventKind;

use super::seconds;
use crate::{Exporter, Report, sheet};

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
        let codes: Vec<String> = life.exit_codes().iter().map(ToString::to_string).collect();
        let state = life.state.as_ref();
        rows.push(vec![
            life.name.to_string(),
            life.starts.len().to_string(),
            codes.join(" "),
            state.map_or("removed", |state| status_word(state.status)).to_owned(),
            state.map_or_else(String::new, |state| state.restart_count.to_string()),
        ]);
    }
    rows
}

/// `docker-commands.txt`: the commands in the order in which they returned.
pub struct Transcript;

impl Exporter for Transcript {
    fn file(&self) -> &'static str {
        "docker-commands.txt"
    }

    fn applies(&self, report: &Report) -> bool {
        report
            .docker()
            .is_some_and(|results| results.record.facts.iter().any(|fact| matches!(fact.what, What::Answer { .. })))
    }

    fn export(&self, report: &Report, path: &Path) -> io::Result<()> {
        let mut lines = Vec::new();
        for fact in report.docker().iter().flat_map(|results| &results.record.facts) {
            if let What::Answer { command, code, stdout, stderr } = &fact.what {
                lines.push(format!("{}$ {command}", fact.subject.trim_end_matches('/')));
                // Progress comes before a result, and an error comes last.
                let parts = if *code == 0 { [stderr, stdout] } else { [stdout, stderr] };
                lines.extend(parts.into_iter().flat_map(|text| text.lines()).map(str::to_owned));
                lines.extend([format!("(exit code {code} at {} s)", tenths(fact.at.since(Time::ZERO))), String::new()]);
            }
        }
        std::fs::write(path, lines.iter().map(|line| format!("{}\n", printable(line))).collect::<String>())
    }
}
