//! Judges whether a container is as its file implies: it runs and works, or has completed if it is
//! a job. A verdict against it names the cause.
//!
//! A service is in a restart loop from its first restart if it fails every time, and from its third
//! restart if it exits with code 0. It leaves the loop once it stays up for longer than in its
//! earlier attempts.

use clustersim_base::words::plain_count;
use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};

use super::intent::Intent;
use super::project::Project;
use super::software::Software;
use crate::docker::host::{HostFact, HostRecord, UpResult};
use crate::docker::life::Life;
use crate::docker::program::Program;
use crate::docker::signal::Signal;
use crate::docker::spec::{Probe, RestartPolicy};
use crate::docker::state::{ContainerState, Health, Status};

/// A container that fails again and again has settled after twice the time of its last runs, and at
/// least after this time, when Docker resets the wait between restarts.
const SETTLED: Duration = Duration::from_secs(10);

/// A run of a project, with what is needed to judge it. The lists are in the order of the services.
pub struct Judge<'a> {
    pub project: &'a Project,
    pub software: &'a [Software],
    pub intents: &'a [Intent],
    /// The names of the containers at the end.
    pub existing: SortedSet<&'a Name>,
    up: &'a UpResult,
    /// The facts of each container.
    facts: SortedMap<&'a str, Vec<&'a HostFact>>,
    index: SortedMap<&'a str, usize>,
}

/// A policy as a Compose file has it.
fn policy(restart: RestartPolicy) -> String {
    match restart {
        RestartPolicy::No => "no".to_owned(),
        RestartPolicy::Always => "always".to_owned(),
        RestartPolicy::UnlessStopped => "unless-stopped".to_owned(),
        RestartPolicy::OnFailure { max_retries: 0 } => "on-failure".to_owned(),
        RestartPolicy::OnFailure { max_retries } => format!("on-failure:{max_retries}"),
    }
}

impl<'a> Judge<'a> {
    pub fn new(project: &'a Project, record: &'a HostRecord, software: &'a [Software], intents: &'a [Intent]) -> Self {
        let index = project.services.iter().map(|service| service.name.as_str()).zip(0..).collect();
        let mut facts: SortedMap<&str, Vec<&HostFact>> = SortedMap::new();
        record.facts.iter().for_each(|fact| facts.entry(&fact.subject).or_default().push(fact));
        let existing = record.containers.iter().map(|(name, _)| name).collect();
        Judge { project, software, intents, existing, up: &record.up, facts, index }
    }

    /// The life of the containers with a name, up to a time.
    pub fn life(&self, name: &Name, until: Time) -> Life {
        let facts = self.facts.get(name.as_str()).map_or(&[][..], Vec::as_slice);
        Life::from_facts(name, &facts[..facts.partition_point(|fact| fact.at <= until)])
    }

    /// Whether the last run of a container ended well by itself, and its service may end.
    pub fn has_completed(&self, at: usize, life: &Life) -> bool {
        let software = &self.software[at];
        // A script may fail at first, and complete after a restart.
        let may_end = software.job.is_some() || !software.must_last && matches!(software.program, Program::Command(_));
        may_end && life.exits.last().is_some_and(|exit| exit.code == 0 && !exit.asked)
    }

    /// Why a container of the service `at` is not as it should be at the time `now`.
    pub fn wrong(&self, at: usize, life: &Life, now: Time) -> Option<String> {
        let Some(state) = &life.state else {
            return Some(match life.created {
                Some(_) => "was removed".to_owned(),
                None => format!("was not created: {}", self.not_started(now)),
            });
        };
        match state.status {
            Status::Created if !state.error.is_empty() => Some(format!("was not started: {}", state.error)),
            Status::Created => Some(format!("was not started: {}", self.not_started(now))),
            Status::Running => self.running(at, life, state, now),
            Status::Restarting => Some(self.looping(at, life, state)),
            Status::Exited => self.exited(at, life, state),
            Status::Paused => Some("is paused".to_owned()),
            Status::Removing | Status::Dead => Some("could not be removed".to_owned()),
        }
    }

    fn running(&self, at: usize, life: &Life, state: &ContainerState, now: Time) -> Option<String> {
        let software = &self.software[at];
        let ran = now.since(state.started_at.unwrap_or(Time::ZERO));
        let before = life.exits.iter().rev().take(3).map(|exit| exit.ran * 2).max().unwrap_or(Duration::ZERO);
        let restarts_job = software.job.is_some() && life.exits.last().is_some_and(|exit| exit.code == 0);
        // A kill from outside says nothing about the next run.
        let is_killed = life.exits.last().is_some_and(|it| it.code == Signal::KILL.exit_code() && !it.out_of_memory);
        let tolerated = software.tolerated_restarts(self.project.services[at].restart, now.since(Time::ZERO));
        // A run that outlasts the earlier ones is no part of a loop.
        let repeats = ran < before.max(SETTLED);
        if repeats
            && (state.restart_count > 2 && !is_killed || tolerated.is_some_and(|most| state.restart_count > most))
            || state.restart_count > 0 && restarts_job
        {
            return Some(self.looping(at, life, state));
        }
        let lack = self.lack(at, life, state, now);
        let because = |text: &str, cause: Option<String>| {
            Some(cause.map_or_else(|| text.to_owned(), |it| format!("{text}: {it}")))
        };
        match state.health {
            _ if software.job.is_some_and(|job| job.is_awaited) => {
                because("has not completed, which another service waits for", lack)
            }
            Some(Health::Unhealthy) => {
                let fails =
                    (software.probe != Probe::Assumed).then(|| "the command of its health check fails".to_owned());
                because("runs, but is unhealthy", lack.or(fails))
            }
            Some(Health::Starting) if life.ready.is_none() => because("runs, but is not healthy yet", lack),
            Some(Health::Starting | Health::Healthy) | None => because("runs, but does not work", Some(lack?)),
        }
    }

    /// Why a running container serves no requests, unless it is only starting.
    fn lack(&self, at: usize, life: &Life, state: &ContainerState, now: Time) -> Option<String> {
        if life.serves {
            return None;
        }
        let lives = |service: &str| {
            let containers = self.index.get(service).into_iter().flat_map(|at| &self.intents[*at].containers);
            containers.map(|name| self.life(name, now))
        };
        let started = state.started_at.unwrap_or(Time::ZERO);
        if let Some(owner) = self.project.services[at].network_owner()
            && lives(owner).next().is_some_and(|owner| owner.exits.last().is_some_and(|exit| exit.at > started))
        {
            return Some(format!("it keeps the dead network of the old {owner} until it is restarted itself"));
        }
        let Program::Behaviour(behaviour) = &self.software[at].program else { return None };
        let Some(ready) = behaviour.ready_after else { return Some("x-sim says that it is never ready".to_owned()) };
        if now < started + ready || behaviour.needs.is_empty() {
            return None;
        }
        let mut needs = behaviour.needs.iter().map(|need| &need.container);
        Some(match needs.find(|name| !lives(name).any(|life| life.serves)) {
            Some(name) => format!("it needs {name}, which serves no requests"),
            None => "it has no network in common with a service that it needs".to_owned(),
        })
    }

    fn looping(&self, at: usize, life: &Life, state: &ContainerState) -> String {
        let exit = life.exits.last().map(ToString::to_string).unwrap_or_default();
        let policy = policy(self.project.services[at].restart);
        let times = plain_count(state.restart_count as usize, "time");
        let text = format!("is restarted again and again, {times}: it {exit}, and has \"restart: {policy}\"");
        let is_awaited = self.software[at].job.is_some_and(|job| job.is_awaited);
        match is_awaited && life.exits.last().is_some_and(|exit| exit.code == 0) {
            true => format!("{text}, so it never counts as completed (use \"no\" or on-failure)"),
            false => text,
        }
    }

    fn exited(&self, at: usize, life: &Life, state: &ContainerState) -> Option<String> {
        if !state.error.is_empty() {
            return Some(format!("was not started again: {}", state.error));
        }
        let last = life.exits.last();
        let (exit, asked) = (last.map(ToString::to_string).unwrap_or_default(), last.is_some_and(|exit| exit.asked));
        Some(match (state.exit_code, self.project.services[at].restart) {
            (0, _) if self.has_completed(at, life) => return None,
            (_, _) if asked => format!("{exit} after a command, and was not started again"),
            (0, _) => format!("{exit}, although its ports or other services need it to keep running"),
            (_, RestartPolicy::No) => format!("{exit}, and has no restart policy"),
            (_, restart @ RestartPolicy::OnFailure { max_retries: 1.. }) => {
                format!("{exit}, and \"restart: {}\" allows no more restarts", policy(restart))
            }
            (_, RestartPolicy::OnFailure { .. } | RestartPolicy::Always | RestartPolicy::UnlessStopped) => exit,
        })
    }

    /// Why `up` has not come to a service.
    fn not_started(&self, now: Time) -> String {
        match self.up {
            UpResult::Started(at) if *at <= now => "no command has started it".to_owned(),
            UpResult::Failed { message, .. } => message.clone(),
            UpResult::Waiting { service, dependency } if !dependency.is_empty() => {
                format!("{service} still waits for {dependency}")
            }
            UpResult::Started(_) | UpResult::Waiting { .. } => "up had not come to it yet".to_owned(),
        }
    }
}
