//! What happened to each service of a run, and whether that is what its file implies: every service
//! runs, or completes if another one waits for that.

use clustersim_base::words::listed;
use clustersim_base::{Duration, Name, Order, Time};
use serde::Serialize;

use super::play::{Played, completes};
use super::project::Service;
use crate::docker::host::{HostFact, UpResult, What};
use crate::docker::spec::RestartPolicy;
use crate::docker::state::{ContainerState, EventKind, Health, Status};

/// A container that fails again and again has settled after twice the time of its last runs, and at
/// least after this time, when Docker resets the wait between restarts.
const SETTLED: Duration = Duration::from_secs(10);

/// The life of a container. Times count from the beginning of `up`.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ContainerLife {
    pub name: String,
    pub created: Option<Time>,
    /// The first start.
    pub started: Option<Time>,
    /// When the health check first succeeded, or without one, when the software first served
    /// requests.
    pub ready: Option<Time>,
    pub exits: Vec<ContainerExit>,
    /// At the end of the run. `None` if the container was not created, or was removed.
    pub state: Option<ContainerState>,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ContainerExit {
    pub at: Time,
    /// How long it had run.
    pub ran: Duration,
    pub code: i32,
    /// The kernel ended it because memory ran out.
    pub out_of_memory: bool,
    /// A signal that came through the engine ended it: `docker stop`, `docker kill`.
    pub asked: bool,
}

/// A service at the end of a run.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ServiceStory {
    pub name: String,
    pub containers: Vec<ContainerLife>,
    /// Whether the service should complete instead of running on.
    pub completes: bool,
    /// Why it is not as the file implies. `None` if it is.
    pub wrong: Option<String>,
    /// The services that depend on it, directly or through others.
    pub dependents: Vec<String>,
}

/// The stories of all services, in the order of starting.
pub fn services(played: &Played) -> Vec<ServiceStory> {
    played.project.services.iter().map(|service| story(played, service)).collect()
}

fn story(played: &Played, service: &Service) -> ServiceStory {
    let mut containers: Vec<ContainerLife> =
        played.project.containers(service).into_iter().map(|name| life(played, name)).collect();
    let completes = completes(played.project, service);
    if completes {
        // A job runs to completion and is never ready.
        containers.iter_mut().for_each(|container| container.ready = None);
    }
    let wrong = containers.iter().find_map(|container| wrong(played, service, container, completes));
    ServiceStory {
        name: service.name.clone(),
        containers,
        completes,
        wrong,
        dependents: played.project.dependents(&service.name).into_iter().map(str::to_owned).collect(),
    }
}

fn life(played: &Played, name: String) -> ContainerLife {
    let key = Name::new(&name);
    let state =
        played.record.containers.iter().find(|(container, _)| *container == key).map(|(_, state)| state.clone());
    let mut life = ContainerLife { name, created: None, started: None, ready: None, exits: Vec::new(), state };
    let (mut out_of_memory, mut asked) = (false, false);
    let mut start = Time::ZERO;
    for HostFact { at, subject, what } in &played.record.facts {
        let has_check = life.state.as_ref().is_some_and(|state| state.health.is_some());
        if *subject == key && *what == What::Serves(true) && !has_check {
            life.ready = life.ready.or(Some(*at));
        }
        let What::Event(event) = what else { continue };
        if *subject != key || event.kind != EventKind::Container {
            continue;
        }
        match event.action.as_str() {
            "create" => life.created = life.created.or(Some(*at)),
            "start" => {
                life.started = life.started.or(Some(*at));
                (out_of_memory, asked) = (false, false);
                start = *at;
            }
            "health_status: healthy" => life.ready = life.ready.or(Some(*at)),
            "oom" => out_of_memory = true,
            "kill" => asked = true,
            "die" => {
                let code = event.attribute("exitCode").and_then(|code| code.parse().ok()).unwrap_or(0);
                life.exits.push(ContainerExit { at: *at, ran: at.since(start), code, out_of_memory, asked });
            }
            _ => {}
        }
    }
    life
}

/// Why a container is not as it should be at the end of the run.
fn wrong(played: &Played, service: &Service, container: &ContainerLife, completes: bool) -> Option<String> {
    let Some(state) = &container.state else {
        return Some(match container.created {
            Some(_) => "was removed".to_owned(),
            None => format!("was not created: {}", not_started(played)),
        });
    };
    let exit = container.exits.last().map(|exit| exit_text(*exit)).unwrap_or_default();
    let restarts = state.restart_count;
    match state.status {
        Status::Created if !state.error.is_empty() => Some(format!("was not started: {}", state.error)),
        Status::Created => Some(format!("was not started: {}", not_started(played))),
        Status::Running if completes => {
            let waiting = "has not completed, which another service waits for";
            Some(if state.health == Some(Health::Unhealthy) {
                format!("{waiting}, and is unhealthy")
            } else {
                waiting.into()
            })
        }
        Status::Running => {
            let ran = played.until.since(state.started_at.unwrap_or(Time::ZERO));
            let before = container.exits.iter().rev().take(3).map(|exit| exit.ran * 2).max().unwrap_or(Duration::ZERO);
            match state.health {
                Some(Health::Unhealthy) => Some("runs, but is unhealthy".to_owned()),
                Some(Health::Starting) if container.ready.is_none() => Some("runs, but is not healthy yet".to_owned()),
                _ if restarts > 2 && ran < before.max(SETTLED) => {
                    Some(format!("is restarted again and again, {restarts} times: {exit}"))
                }
                _ => None,
            }
        }
        Status::Restarting => Some(format!("is restarted again and again, {restarts} times: {exit}")),
        Status::Exited if completes && state.exit_code == 0 => None,
        Status::Exited => Some(match (state.exit_code, service.restart) {
            (0, _) if !container.exits.last().is_some_and(|exit| exit.asked) => {
                format!("{exit}, and no other service waits for its completion")
            }
            (_, RestartPolicy::No) => format!("{exit}, and has no restart policy"),
            _ => exit,
        }),
        Status::Paused => Some("is paused".to_owned()),
        Status::Removing | Status::Dead => Some("could not be removed".to_owned()),
    }
}

/// `exited (137) because memory ran out`.
pub fn exit_text(exit: ContainerExit) -> String {
    format!("exited ({}){}", exit.code, if exit.out_of_memory { " because memory ran out" } else { "" })
}

/// Why `up` didn't come to a service.
fn not_started(played: &Played) -> String {
    match &played.record.up {
        UpResult::Started(_) => "its service has no containers".to_owned(),
        UpResult::Failed { message, .. } => message.clone(),
        UpResult::Waiting { service, dependency } => format!("{service} still waits for {dependency}"),
    }
}

/// An event that the summary tells.
#[derive(Clone, Debug, Serialize)]
pub struct Line {
    pub at: Time,
    pub text: String,
    /// Something failed.
    pub grave: bool,
}

/// What happened besides the regular start: commands, exits, restarts, changes of health, and the
/// end of `up` if it failed.
pub fn lines(played: &Played, services: &[ServiceStory]) -> Vec<Line> {
    let command = |(at, text): &(Time, String)| Line { at: *at, text: text.clone(), grave: false };
    let mut lines: Vec<Line> = played.commands.iter().map(command).collect();
    for HostFact { at, subject, what } in &played.record.facts {
        let mut tell = |text: String, grave: bool| lines.push(Line { at: *at, text, grave });
        match what {
            What::Answer { command, stderr, code, .. } if *code != 0 => {
                tell(format!("{command} failed: {}", stderr.trim()), true)
            }
            What::Skips { dependency, reason } => {
                tell(format!("{subject} starts without {dependency}: {reason}"), true)
            }
            What::EngineEnded => tell("the engine ended".to_owned(), true),
            What::EngineReady => tell("the engine is ready again".to_owned(), false),
            What::Answer { .. }
            | What::Event(_)
            | What::State(_)
            | What::Output(_)
            | What::Serves(_)
            | What::Overrun(_)
            | What::RestartPlanned { .. }
            | What::Waits { .. } => {}
        }
    }
    let is_job = |name: &String| services.iter().any(|service| service.name == *name && service.completes);
    for service in services {
        let users: Vec<&str> = service.dependents.iter().filter(|name| !is_job(name)).map(String::as_str).collect();
        for container in &service.containers {
            exits(played, (service, &users), container, &mut lines);
        }
    }
    health(played, &mut lines);
    if let UpResult::Failed { at, message } = &played.record.up {
        lines.push(Line { at: *at, text: format!("up failed: {message}"), grave: true });
    }
    lines.order_by_key(|line| line.at);
    lines
}

/// Adds the exits of a container that were not expected. `users` are the running services that
/// depend on it. The first three are named, the others only counted.
fn exits(
    played: &Played,
    (service, users): (&ServiceStory, &[&str]),
    container: &ContainerLife,
    lines: &mut Vec<Line>,
) {
    const TOLD: usize = 3;
    let starts: Vec<Time> = played
        .record
        .facts
        .iter()
        .filter(|fact| fact.subject.as_str() == container.name)
        .filter(|fact| matches!(&fact.what, What::Event(event) if event.action == "start"))
        .map(|fact| fact.at)
        .collect();
    for (index, exit) in container.exits.iter().enumerate() {
        if service.completes && exit.code == 0 {
            continue;
        }
        let mut text = format!("{} {}", container.name, exit_text(*exit));
        if index == 0 && !users.is_empty() {
            let verb = if users.len() == 1 { "depends" } else { "depend" };
            text.push_str(&format!("; {} {verb} on it", listed(users)));
        }
        if index == TOLD {
            text = format!("{} exited {} more times", container.name, container.exits.len() - TOLD);
        }
        lines.push(Line { at: exit.at, text, grave: exit.code != 0 });
        if index == TOLD {
            break;
        }
        if let Some(again) = starts.iter().find(|start| **start > exit.at) {
            lines.push(Line { at: *again, text: format!("{} started again", container.name), grave: false });
        }
    }
}

/// Adds each change of health but the first success.
fn health(played: &Played, lines: &mut Vec<Line>) {
    let mut seen: Vec<&Name> = Vec::new();
    for HostFact { at, subject, what } in &played.record.facts {
        let What::Event(event) = what else { continue };
        let Some(status) = event.action.strip_prefix("health_status: ") else { continue };
        let is_first = !seen.contains(&subject);
        seen.push(subject);
        if !is_first || status != "healthy" {
            lines.push(Line { at: *at, text: format!("{subject} is {status}"), grave: status == "unhealthy" });
        }
    }
}
