//! What happened to each service of a run: the lives of its containers, and the events that the
//! summary shows.

use clustersim_base::{Duration, Order, SortedMap, SortedSet, Time};
use serde::Serialize;

use super::assumptions::{agreeing, some};
use super::play::Played;
use super::verdicts;
use crate::docker::host::{HostFact, UpResult, What};
use crate::docker::state::{ContainerState, EventKind, Status};
use crate::docker::up::{Stack, Towards};

/// The life of a container. Times count from the beginning of `up`.
#[derive(Clone, Debug, Default, Serialize)]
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
    pub starts: Vec<Time>,
    /// Whether it serves requests at the end.
    pub serves: bool,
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
    /// The command that ended it for good. `wrong` is then about the time before that command.
    pub halted_by: Option<String>,
    pub blame: Blame,
}

/// How much a service has to do with the failure of a run, the most first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Blame {
    Cause,
    /// A service that it needs failed, too.
    Follower,
    /// `up` never tried to start it.
    Untouched,
    None,
}

/// The facts of a run, by container.
pub struct Lives<'a>(SortedMap<&'a str, Vec<&'a HostFact>>);

impl Lives<'_> {
    /// The life of a container up to a time.
    pub fn until(&self, name: &str, until: Time) -> ContainerLife {
        let mut life = ContainerLife { name: name.to_owned(), ..ContainerLife::default() };
        let (mut out_of_memory, mut asked, mut served) = (false, false, None);
        let mut has_check = false;
        for HostFact { at, what, .. } in self.0.get(name).into_iter().flatten().take_while(|fact| fact.at <= until) {
            if let What::State(state) = what {
                has_check |= state.as_ref().is_some_and(|state| state.health.is_some());
                life.state.clone_from(state);
            } else if let What::Serves(serves) = what {
                life.serves = *serves;
                served = served.or(serves.then_some(*at));
            }
            let What::Event(event) = what else { continue };
            if event.kind != EventKind::Container {
                continue;
            }
            match event.action.as_str() {
                "create" => life.created = life.created.or(Some(*at)),
                "start" => {
                    life.starts.push(*at);
                    (out_of_memory, asked) = (false, false);
                }
                "health_status: healthy" => life.ready = life.ready.or(Some(*at)),
                "oom" => out_of_memory = true,
                "kill" => asked = true,
                "die" => {
                    let code = event.attribute("exitCode").and_then(|code| code.parse().ok()).unwrap_or(0);
                    let ran = at.since(life.starts.last().copied().unwrap_or(*at));
                    life.exits.push(ContainerExit { at: *at, ran, code, out_of_memory, asked });
                }
                _ => {}
            }
        }
        life.started = life.starts.first().copied();
        life.ready = if has_check { life.ready } else { served };
        life
    }
}

/// The stories of all services, in the order of starting.
pub fn services(played: &Played) -> Vec<ServiceStory> {
    let mut lives = Lives(SortedMap::new());
    played.record.facts.iter().for_each(|fact| lives.0.entry(&fact.subject).or_default().push(fact));
    // A container that was renamed has no state under its old name.
    let existing: SortedSet<&str> = played.record.containers.iter().map(|(name, _)| name.as_str()).collect();
    let judge = verdicts::Judge::new(played, &lives);
    let story = |at: usize| {
        let intent = &played.intents[at];
        let mut containers: Vec<_> = intent.containers.iter().map(|name| lives.until(name, played.until)).collect();
        containers.iter_mut().for_each(|life| _ = life.state.take_if(|_| !existing.contains(life.name.as_str())));
        // Another command may have started it again.
        let has_started = |since: Time| {
            containers.iter().any(|life| life.starts.last() > Some(&since) && life.started <= Some(since))
        };
        let halted = intent.halted.as_ref().filter(|(at, _)| !has_started(*at));
        let wrong = containers.iter().find_map(|life| match halted {
            Some((time, line)) => {
                let wrong = judge.wrong(at, &lives.until(&life.name, *time), *time)?;
                Some(format!("{wrong} (before {line})"))
            }
            None => judge.wrong(at, life, played.until),
        });
        let runs = |life: &ContainerLife| life.state.as_ref().is_some_and(|state| state.status == Status::Running);
        let completes = played.software[at].job.is_some_and(|job| job.is_awaited || !containers.iter().any(runs));
        if completes {
            // A job runs to completion and is never ready.
            containers.iter_mut().for_each(|container| container.ready = None);
        }
        let name = played.project.services[at].name.clone();
        let is_untouched = |life: &ContainerLife| {
            life.started.is_none() && life.state.as_ref().is_none_or(|state| state.error.is_empty())
        };
        let blame = match wrong {
            None => Blame::None,
            Some(_) if containers.iter().all(is_untouched) => Blame::Untouched,
            Some(_) => Blame::Cause,
        };
        ServiceStory { name, containers, completes, wrong, halted_by: halted.map(|(_, line)| line.clone()), blame }
    };
    let mut stories: Vec<ServiceStory> = (0..played.intents.len()).map(story).collect();
    let services = || played.project.services.iter();
    let failed: SortedSet<&String> =
        services().zip(&stories).filter(|(_, it)| it.wrong.is_some()).map(|(it, _)| &it.name).collect();
    for (service, story) in services().zip(&mut stories).filter(|(_, story)| story.blame == Blame::Cause) {
        if service
            .conduct
            .iter()
            .flat_map(|conduct| &conduct.needs)
            .any(|need| failed.contains(&need.container.to_string()))
        {
            story.blame = Blame::Follower;
        }
    }
    stories
}

/// The services that depend on each service, directly or through others.
pub struct Dependents(Vec<Vec<usize>>);

impl Dependents {
    pub fn new(played: &Played) -> Dependents {
        Dependents(Stack::new(&played.planned).followers(Towards::Dependents))
    }

    /// In the order of starting.
    pub fn of(&self, service: usize) -> impl Iterator<Item = usize> {
        let (mut is_found, mut left) = (vec![false; self.0.len()], vec![service]);
        while let Some(needed) = left.pop() {
            left.extend(self.0[needed].iter().filter(|at| !std::mem::replace(&mut is_found[**at], true)));
        }
        (0..is_found.len()).filter(move |at| is_found[*at])
    }
}

/// `exited (137) because memory ran out`.
pub fn exit_text(exit: ContainerExit) -> String {
    format!("exited ({}){}", exit.code, if exit.out_of_memory { " because memory ran out" } else { "" })
}

/// An event that the summary shows.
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
            What::Answer { command, stderr, code, .. } if *code != 0 => tell(failure(command, stderr, *code), true),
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
    let dependents = Dependents::new(played);
    for (at, service) in
        services.iter().enumerate().filter(|(_, it)| it.containers.iter().any(|it| !it.exits.is_empty()))
    {
        let users =
            dependents.of(at).map(|at| &services[at]).filter(|user| !user.completes && user.halted_by.is_none());
        let users: Vec<&str> = users.map(|user| user.name.as_str()).collect();
        service.containers.iter().for_each(|container| exits(service, &users, container, &mut lines));
    }
    health(played, &mut lines);
    if let UpResult::Failed { at, message } = &played.record.up {
        lines.push(Line { at: *at, text: format!("up failed: {message}"), grave: true });
    }
    lines.order_by_key(|line| line.at);
    lines
}

/// A command that failed, in words.
pub fn failure(command: &str, stderr: &str, code: i32) -> String {
    match stderr.trim() {
        "" => format!("{command} failed with exit code {code}"),
        reason => format!("{command} failed: {reason}"),
    }
}

/// Adds the exits of a container that were not expected. `users` are the running services that
/// depend on it. The first three exits are shown, and the others only counted.
fn exits(service: &ServiceStory, users: &[&str], container: &ContainerLife, lines: &mut Vec<Line>) {
    const TOLD: usize = 3;
    for (index, exit) in container.exits.iter().enumerate() {
        let again = container.starts.get(container.starts.partition_point(|start| *start <= exit.at));
        let is_last = again.is_none() && container.state.as_ref().is_none_or(|state| !state.restarting);
        if service.completes && exit.code == 0 && is_last && index <= TOLD {
            continue;
        }
        let mut text = format!("{} {}", container.name, exit_text(*exit));
        if index == 0 && !users.is_empty() {
            text.push_str(&format!("; {} {} on it", some(users, 3), agreeing(users, "depends", "depend")));
        }
        if index == TOLD && container.exits.len() > TOLD + 1 {
            text = format!("{} exited {} more times", container.name, container.exits.len() - TOLD);
        }
        lines.push(Line { at: exit.at, text, grave: exit.code != 0 });
        if index == TOLD {
            break;
        }
        if let Some(again) = again {
            lines.push(Line { at: *again, text: format!("{} started again", container.name), grave: false });
        }
    }
}

/// Adds each change of health but the first success.
fn health(played: &Played, lines: &mut Vec<Line>) {
    let mut seen = SortedSet::new();
    for HostFact { at, subject, what } in &played.record.facts {
        let What::Event(event) = what else { continue };
        let Some(status) = event.action.strip_prefix("health_status: ") else { continue };
        let is_first = seen.insert(subject);
        if !is_first || status != "healthy" {
            lines.push(Line { at: *at, text: format!("{subject} is {status}"), grave: status == "unhealthy" });
        }
    }
}
