//! What happened on Docker hosts besides regular starts: commands and faults, exits, restarts,
//! changes of health, and the end of `up` if it failed.

use clustersim_base::{Order, SortedSet, Time};
use clustersim_containers::compose::assumptions::{agreeing, some};
use clustersim_containers::docker::host::{HostFact, UpResult, What};
use clustersim_containers::docker::results::HostResults;
use clustersim_containers::docker::story::FailedCommand;
use clustersim_simulator::docker::typed_on;

use super::docker::Row;

/// The exits of a container that get a line of their own. Later ones are counted.
const SHOWN_EXITS: usize = 3;

/// A line of the summary.
pub(super) struct Event {
    pub at: Time,
    pub text: String,
    /// Something failed.
    pub grave: bool,
}

/// All events, in order of time.
pub(super) fn all(results: &HostResults, rows: &[Row]) -> Vec<Event> {
    let mut events = Vec::new();
    let mut add = |at: Time, text: String, grave: bool| events.push(Event { at, text, grave });
    results.acts.iter().for_each(|(at, text)| add(*at, text.clone(), false));
    let on = |host: &str, text: &str| typed_on(host.trim_end_matches('/'), text);
    for FailedCommand { at, host, command, reason } in &results.record.story.failures {
        let colon = if reason.is_empty() { "" } else { ": " };
        add(*at, on(host, &format!("{command} failed{colon}{reason}")), true);
    }
    rows.iter().for_each(|row| exits(results, row, &mut add));
    let mut has_health = SortedSet::new();
    for HostFact { at, subject, what } in &results.record.facts {
        match what {
            What::Skips { dependency, reason } => {
                add(*at, format!("{subject} starts without {dependency}: {reason}"), true)
            }
            What::EngineEnded => add(*at, on(subject, "the engine ended"), true),
            What::EngineReady => add(*at, on(subject, "the engine is ready again"), false),
            What::Event(event) => {
                let Some(status) = event.action.strip_prefix("health_status: ") else { continue };
                // The table has the first success.
                if !has_health.insert(subject) || status != "healthy" {
                    add(*at, format!("{subject} is {status}"), status == "unhealthy");
                }
            }
            What::Answer { .. }
            | What::State(_)
            | What::Output(_)
            | What::Serves(_)
            | What::Overrun(_)
            | What::RestartPlanned { .. }
            | What::Waits { .. } => {}
        }
    }
    if let UpResult::Failed { at, message } = &results.record.up {
        add(*at, format!("up failed: {message}"), true);
    }
    events.order_by_key(|event| event.at);
    events
}

/// Adds the exits and restarts of a container, except for the completion of a job.
fn exits(results: &HostResults, (service, life): &Row, add: &mut dyn FnMut(Time, String, bool)) {
    let dependents = service.iter().flat_map(|service| &service.dependents);
    let dependents = dependents.filter_map(|at| results.compose.as_ref()?.services.get(*at));
    let users = dependents.filter(|user| !life.exits.is_empty() && !user.completes && user.halted_by.is_none());
    let users: Vec<&str> = users.map(|user| user.name.as_str()).collect();
    for (index, exit) in life.exits.iter().enumerate().take(SHOWN_EXITS + 1) {
        let again = life.starts.get(life.starts.partition_point(|start| *start <= exit.at));
        let is_last = again.is_none() && life.state.as_ref().is_none_or(|state| !state.restarting);
        let text = match index {
            _ if service.is_some_and(|service| service.completes) && exit.code == 0 && is_last => continue,
            0 if !users.is_empty() => {
                format!("{exit}; {} {} on it", some(&users, 3), agreeing(&users, "depends", "depend"))
            }
            SHOWN_EXITS if life.exits.len() > index + 1 => format!("exited {} more times", life.exits.len() - index),
            _ => exit.to_string(),
        };
        add(exit.at, format!("{} {text}", life.name), exit.code != 0);
        if let Some(again) = again.filter(|_| index < SHOWN_EXITS) {
            add(*again, format!("{} started again", life.name), false);
        }
    }
}
