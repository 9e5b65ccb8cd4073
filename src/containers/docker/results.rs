//! What can be said about a run of a host: which requests failed, and whether an expectation holds.

use clustersim_base::random::Seed;
use clustersim_base::text::per_mille_range;
use clustersim_base::{Duration, Name, Order, Time};
use serde::{Deserialize, Serialize};

use super::client::status_word;
use super::host::{HostFact, HostRecord, What};
use super::images::ImageClaim;
use super::state::{ContainerState, Health, Status};
use crate::compose::results::ProjectResults;

/// Requests that clients send to a container at random times, whether or not others were answered.
#[derive(Clone, Debug, PartialEq)]
pub struct Requests {
    pub container: Name,
    /// Per second, in thousandths.
    pub rate_milli: u64,
    pub start: Time,
    pub end: Time,
}

/// The record of a host with what its clients saw.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HostResults {
    pub record: HostRecord,
    /// In the order of the plan.
    pub requests: Vec<Served>,
    /// What was done to the host and when, in words: commands and faults.
    pub acts: Vec<(Time, String)>,
    /// The names of the hosts. Empty if there is one without a name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<Name>,
    /// The results of the Compose project. Records of earlier versions lack them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compose: Option<ProjectResults>,
}

/// How the requests to a container went. A request fails if the container does not serve at the
/// time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Served {
    pub container: Name,
    pub start: Time,
    pub end: Time,
    pub sent: u64,
    /// Each request that failed: its time, and the number of requests up to it.
    pub failed: Vec<(Time, u64)>,
    /// The longest time without service, while requests were sent.
    pub longest_gap: Duration,
}

/// A state that an expectation can name. Health counts as one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Is(Status),
    Has(Health),
    /// There is no container of this name.
    Missing,
}

/// Something that may be true of a host at one time.
#[derive(Clone, Debug, PartialEq)]
pub enum Claim {
    Container {
        container: Name,
        condition: Option<Condition>,
        exit_code: Option<i32>,
        /// The bounds of `RestartCount`, which a start by hand sets to 0.
        restarts: (Option<u64>, Option<u64>),
    },
    /// At most this share of the requests failed so far, per mille.
    FailedRequests {
        requests: usize,
        at_least: u64,
        at_most: u64,
    },
    Image(ImageClaim),
}

impl Claim {
    /// The claim as a sentence: `job exited with 1 and was not restarted`.
    pub fn words(&self) -> String {
        let (container, condition, exit_code, restarts) = match self {
            Claim::Container { container, condition, exit_code, restarts } => {
                (container, condition, exit_code, restarts)
            }
            Claim::Image(claim) => return claim.words(),
            Claim::FailedRequests { at_least, at_most, .. } => {
                return format!("{} of the requests failed", per_mille_range(*at_least, *at_most));
            }
        };
        let mut parts = Vec::new();
        match (condition, exit_code) {
            (Some(Condition::Is(Status::Exited)) | None, Some(code)) => parts.push(format!("exited with {code}")),
            (Some(condition), _) => parts.push(match condition {
                Condition::Is(Status::Exited) => "has exited".to_owned(),
                Condition::Is(status) => format!("is {}", status_word(*status)),
                Condition::Has(health) => format!("is {}", format!("{health:?}").to_lowercase()),
                Condition::Missing => "does not exist".to_owned(),
            }),
            (None, None) => {}
        }
        match restarts {
            (None, None) => {}
            (None | Some(0), Some(0)) => parts.push("was not restarted".to_owned()),
            (Some(least), Some(most)) if least == most => parts.push(format!("was restarted {least} times")),
            (Some(least), Some(most)) => parts.push(format!("was restarted {least} to {most} times")),
            (Some(least), None) => parts.push(format!("was restarted at least {least} times")),
            (None, Some(most)) => parts.push(format!("was restarted at most {most} times")),
        }
        format!("{container} {}", parts.join(" and "))
    }
}

impl HostResults {
    /// Draws the requests of a run. They change nothing on the host.
    pub fn new(record: HostRecord, requests: &[Requests], acts: Vec<(Time, String)>, seed: Seed) -> HostResults {
        let served = requests.iter().enumerate().map(|(number, requests)| served(&record, requests, number, seed));
        HostResults { requests: served.collect(), record, acts, hosts: Vec::new(), compose: None }
    }

    /// The times at which claims can become true or false.
    pub fn changes(&self) -> Vec<Time> {
        let states = self.record.facts.iter().filter(|fact| matches!(fact.what, What::State(_))).map(|fact| fact.at);
        let mut times: Vec<Time> =
            states.chain(self.requests.iter().flat_map(|served| served.failed.iter().map(|(at, _)| *at))).collect();
        times.extend(self.record.tags.iter().map(|change| change.at));
        times.order();
        times.dedup();
        times
    }

    /// The state of a container at a time, after everything that happened then.
    pub fn state_at(&self, container: &Name, at: Time) -> Option<&ContainerState> {
        let facts = &self.record.facts;
        let until = facts.partition_point(|fact| fact.at <= at);
        facts[..until].iter().rev().filter(|fact| fact.subject == *container).find_map(|fact| match &fact.what {
            What::State(state) => Some(state.as_ref()),
            _ => None,
        })?
    }

    /// Whether a claim is true at a time, and what was seen.
    pub fn judge(&self, claim: &Claim, at: Time) -> (bool, String) {
        match claim {
            Claim::Container { container, condition, exit_code, restarts } => {
                let Some(state) = self.state_at(container, at) else {
                    return (*condition == Some(Condition::Missing), "there is no such container".to_owned());
                };
                let count = u64::from(state.restart_count);
                let holds = condition.is_none_or(|condition| match condition {
                    Condition::Is(status) => state.status == status,
                    Condition::Has(health) => state.running && state.health == Some(health),
                    Condition::Missing => false,
                }) && exit_code.is_none_or(|code| state.exit_code == code && !state.running)
                    && restarts.0.is_none_or(|least| count >= least)
                    && restarts.1.is_none_or(|most| count <= most);
                (holds, describe(state))
            }
            Claim::Image(claim) => claim.judge(&self.record.tags, at),
            Claim::FailedRequests { requests, at_least, at_most } => {
                let Some(served) = self.requests.get(*requests) else { return (false, "no requests".to_owned()) };
                let failed = served.failed.partition_point(|(failed, _)| *failed <= at);
                let until_last = failed.checked_sub(1).map_or(0, |last| served.failed[last].1);
                let failed = failed as u64;
                // Those after the last failed request follow from the rate.
                let length = (served.end - served.start).nanos().max(1);
                let passed = at.min(served.end).since(served.start).nanos();
                let sent = (u128::from(served.sent) * u128::from(passed)).div_ceil(u128::from(length)) as u64;
                let sent = sent.max(until_last);
                (
                    (at_least * sent.max(1)..=at_most * sent).contains(&(failed * 1000)),
                    format!("{failed} of {sent} requests failed"),
                )
            }
        }
    }
}

/// `exited (137), restarted 3 times`.
pub fn describe(state: &ContainerState) -> String {
    let mut text = status_word(state.status).to_owned();
    if matches!(state.status, Status::Exited | Status::Restarting) {
        text.push_str(&format!(" ({})", state.exit_code));
    }
    if state.oom_killed && state.status != Status::Running {
        text.push_str(", out of memory");
    }
    match state.health.filter(|_| state.running) {
        Some(Health::Starting) => text.push_str(", health: starting"),
        Some(Health::Healthy) => text.push_str(", healthy"),
        Some(Health::Unhealthy) => text.push_str(", unhealthy"),
        None => {}
    }
    match state.restart_count {
        0 => {}
        1 => text.push_str(", restarted once"),
        2 => text.push_str(", restarted twice"),
        count => text.push_str(&format!(", restarted {count} times")),
    }
    text
}

fn served(record: &HostRecord, requests: &Requests, number: usize, seed: Seed) -> Served {
    let changes: Vec<(Time, bool)> = record
        .facts
        .iter()
        .filter(|fact| fact.subject == requests.container)
        .filter_map(|HostFact { at, what, .. }| match what {
            What::Serves(serves) => Some((*at, *serves)),
            _ => None,
        })
        .collect();
    let serves = |at: Time| {
        let after = changes.partition_point(|(change, _)| *change <= at);
        after > 0 && changes[after - 1].1
    };
    let mut stream = seed.stream(&format!("docker/requests/{number}"));
    let (mut sent, mut failed) = (0, Vec::new());
    let mean = Duration::from_nanos(1_000_000_000_000 / requests.rate_milli.max(1));
    let mut at = requests.start;
    loop {
        at += Duration::from_secs_f64(mean.as_secs_f64() * stream.exponential());
        if at >= requests.end {
            break;
        }
        sent += 1;
        if !serves(at) {
            failed.push((at, sent));
        }
    }
    let ends = changes.iter().map(|(at, _)| *at).filter(|at| *at > requests.start && *at < requests.end);
    let (mut longest_gap, mut since) = (Duration::ZERO, requests.start);
    for end in ends.chain([requests.end]) {
        if !serves(since) {
            longest_gap = longest_gap.max(end - since);
        }
        since = end;
    }
    let Requests { container, start, end, .. } = requests.clone();
    Served { container, start, end, sent, failed, longest_gap }
}
