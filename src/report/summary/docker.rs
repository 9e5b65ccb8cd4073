//! The summary of a run of Docker hosts without Kubernetes, and its figures in `summary.json`.

use clustersim_base::Time;
use clustersim_base::text::printable;
use clustersim_base::words::tenths;
use clustersim_containers::docker::client::status_word;
use clustersim_containers::docker::results::{HostResults, Life, Served, describe, exits};
use serde::Serialize;

use super::docker_images;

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
