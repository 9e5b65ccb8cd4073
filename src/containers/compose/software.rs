//! Decides what the software of each service does. A command and a health check are each simulated
//! if they can be. `x-sim` replaces what it describes, and the rest is assumed.

use clustersim_base::{Duration, SortedMap, SortedSet};
use clustersim_objects::image_reference::is_official;
use clustersim_objects::images::is_bare;
use clustersim_objects::images::{Contents, Role, well_known};
use std::sync::Arc;

use super::project::{Health, Project, Service};
use crate::build::stages::SCRATCH;
use crate::docker::host::{Act, Condition};
use crate::docker::launch::Context;
use crate::docker::program::{Conduct, Exit, Program, READY};
use crate::docker::signal::Signal;
use crate::docker::spec::{HealthCheck, Probe, RestartPolicy};
use crate::shell::rehearsal::{Rehearsal, as_started, probe_source};
use crate::shell::survey::{Survey, is_no_program};

/// The software of a service.
pub struct Software {
    pub program: Program,
    pub health: Option<HealthCheck>,
    pub probe: Probe,
    /// A probe leaves nothing behind, so that equal ones can be left out.
    pub probe_can_rest: bool,
    /// `None` if the service should keep running.
    pub job: Option<Job>,
    /// Its restart policy, its ports or another service show that it is a server.
    pub must_last: bool,
    /// How each run but the first ends if it is left alone. `None` if that is unknown.
    pub end: Option<Exit>,
    /// Why the engine cannot start the process.
    pub start_error: Option<String>,
    pub assumed: Vec<Assumed>,
}

impl Software {
    /// The most restarts that are no loop yet, if each run ends by itself and is restarted within
    /// `length`. A process that ends well may be meant to repeat now and then.
    pub fn tolerated_restarts(&self, policy: RestartPolicy, length: Duration) -> Option<u32> {
        let end = self.end?;
        let is_restarted = match policy {
            RestartPolicy::No => false,
            RestartPolicy::OnFailure { .. } => end.code != 0,
            RestartPolicy::Always | RestartPolicy::UnlessStopped => true,
        };
        let tolerated: u32 = if end.code == 0 { 2 } else { 0 };
        (is_restarted && end.after.nanos() < length.nanos() / (1 + u64::from(tolerated))).then_some(tolerated)
    }
}

/// A service that should end with exit code 0.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// Another service waits for that.
    pub is_awaited: bool,
    /// The length of a run. `None` if it is not known to end.
    pub takes: Option<Duration>,
}

/// What a run takes for granted about a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Assumed {
    /// It keeps running, and needs no other service.
    Server,
    /// It exits with code 0.
    Completes,
    /// Its image runs the command, and doesn't take it as arguments.
    Command,
    /// Its health check succeeds once it is ready.
    Healthy,
    /// Its image has a health check.
    ImageCheck,
    Hooks,
}

/// What the services of a project want from each other.
#[derive(Default)]
struct Demands<'a> {
    completion: SortedSet<&'a str>,
    health: SortedSet<&'a str>,
    /// The services that another one needs, or whose network it uses.
    presence: SortedSet<&'a str>,
    replicas: SortedMap<&'a str, u32>,
    /// The services that a step kills.
    killed: SortedSet<&'a str>,
}

/// The software of each service, in their order.
pub fn of_all(project: &Project) -> Vec<Software> {
    let mut demands = Demands::default();
    let mut victims: SortedSet<&str> = SortedSet::new();
    for (_, act) in &project.settings.steps {
        if let Act::Signal { container, .. } = act {
            victims.insert(container.as_str());
        }
    }
    for service in &project.services {
        if project.containers(service).iter().any(|name| victims.contains(name.as_str())) {
            demands.killed.insert(&service.name);
        }
        demands.replicas.insert(&service.name, service.replicas);
        for dependency in &service.depends_on {
            match dependency.condition {
                Condition::CompletedSuccessfully => _ = demands.completion.insert(&dependency.service),
                Condition::Healthy => _ = demands.health.insert(&dependency.service),
                Condition::Started => {}
            }
        }
        demands.presence.extend(service.conduct.iter().flat_map(|it| &it.needs).map(|need| need.container.as_str()));
        demands.presence.extend(service.network_owner());
    }
    project.services.iter().map(|service| software(service, &demands)).collect()
}

/// The exit code of a command line that cannot succeed.
pub fn certain_failure(words: &[String]) -> Option<i32> {
    let survey = Survey::of(words);
    if is_no_program(words) {
        Some(127)
    } else if survey.is_predictable() {
        Rehearsal::end_of(words, &Context::default()).map(|end| end.code).filter(|code| *code != 0)
    } else {
        (!survey.may_succeed).then(|| survey.failure.unwrap_or(1))
    }
}

/// What the file says about the process of a service, apart from `x-sim`.
#[derive(Default)]
struct Course {
    /// The command, if it can be simulated.
    words: Option<Vec<String>>,
    end: Option<Exit>,
}

fn has_bare_image(service: &Service) -> bool {
    service.inherited_image().is_some_and(|image| is_bare(image) || image == SCRATCH)
}

fn runs_command_as_it_is(service: &Service) -> bool {
    service.startup.has_entrypoint || has_bare_image(service)
}

/// What the commands of a service know about their surroundings.
fn context(service: &Service) -> Context {
    let mut context = Context::new(&service.working_dir, &service.mounts, &service.environment);
    Arc::make_mut(&mut context.interior).image = known_image(service).cloned().unwrap_or_default();
    context
}

/// A well-known image that `x-sim` describes may stand for another one.
fn known_image(service: &Service) -> Option<&'static Arc<Contents>> {
    let is_as_it_is = service.build.is_none() && !service.conduct.as_ref().is_some_and(Conduct::describes_anything);
    well_known(service.image.as_ref().filter(|_| is_as_it_is)?)
}

fn course(service: &Service, is_awaited: bool, is_killed: bool) -> Course {
    let unknown = |code, after| Course { words: None, end: Some(Exit { after, code }) };
    // A bare image that `x-sim` describes, or that a step kills, stands for other software.
    let is_shell_by_default =
        has_bare_image(service) && !is_killed && !service.conduct.as_ref().is_some_and(Conduct::describes_anything);
    let Some(words) = service.command.clone().or(is_shell_by_default.then(|| vec!["sh".to_owned()])) else {
        let greets = service.inherited_image().and_then(well_known).is_some_and(|image| image.role == Role::Ends);
        return if is_awaited || greets { unknown(0, READY) } else { Course::default() };
    };
    let is_shell =
        |word: &str| matches!(word.trim_start_matches("/usr").trim_start_matches("/bin/"), "sh" | "ash" | "bash");
    let (words, context) = (as_started(&words, service.startup.has_input), context(service));
    let survey = Survey::within(&words, &context);
    // Much software has a command with this name.
    let is_subcommand = words[0] == "test" && !runs_command_as_it_is(service);
    if survey.is_predictable() && !is_subcommand {
        return Course { end: Rehearsal::end_of(&words, &context), words: Some(words) };
    }
    // Other software has commands such as `ls DIR`, too.
    let is_direct = runs_command_as_it_is(service) || is_shell(&words[0]);
    if is_awaited || survey.ends() && is_direct {
        return unknown(if survey.may_succeed { 0 } else { survey.failure.unwrap_or(1) }, survey.sleeps.max(READY));
    }
    Course::default()
}

fn software(service: &Service, demands: &Demands) -> Software {
    let name = service.name.as_str();
    let is_awaited = demands.completion.contains(name);
    let conduct = service.conduct.clone().unwrap_or_default();
    let is_described = conduct.describes_anything();
    let course = course(service, is_awaited, demands.killed.contains(name));
    let mut behaviour = conduct.behaviour(course.end);
    // Any replica meets a need. Services without containers don't count.
    behaviour.needs.retain(|need| demands.replicas.get(need.container.as_str()) > Some(&0));
    let mut assumed = Vec::new();
    if course.words.is_some() && !conduct.describes_end() {
        let is_shell = service.command.iter().flatten().next().is_some_and(|word| word.ends_with("sh"));
        assumed.extend((!runs_command_as_it_is(service) && !is_shell).then_some(Assumed::Command));
    } else if !conduct.describes_end() {
        assumed.extend(course.end.filter(|end| end.code == 0).map(|_| Assumed::Completes));
        assumed.extend((course.end.is_none() && !is_described).then_some(Assumed::Server));
    }
    let succeeds = behaviour.completes_after.or(behaviour.exit.filter(|exit| exit.code == 0).map(|exit| exit.after));
    let restarts = matches!(service.restart, RestartPolicy::Always | RestartPolicy::UnlessStopped);
    let is_used = !service.ports.is_empty() || demands.presence.contains(name) || demands.health.contains(name);
    let is_job = is_awaited || succeeds.is_some() && !restarts && (conduct.describes_end() || !is_used);
    let is_too_large = service.limits.memory.is_some_and(|limit| behaviour.memory > limit);
    let killed =
        behaviour.ready_after.filter(|_| is_too_large).map(|after| Exit { after, code: Signal::KILL.exit_code() });
    let own = behaviour.exit.filter(|_| behaviour.failing_runs.is_none());
    let end = killed.or(own).or(behaviour.completes_after.map(|after| Exit { after, code: 0 }));
    let program = match course.words.filter(|_| !is_described) {
        Some(words) => Program::Command(words),
        None => Program::Behaviour(behaviour),
    };
    let end = if let Program::Command(words) = &program { second_end(words, &context(service)) } else { end };
    let (health, probe) = health(service, &conduct, &program, demands);
    if health.is_some() && matches!(service.health, Health::OfImage(_)) && conduct.image_health_check.is_none() {
        assumed.push(Assumed::ImageCheck);
    }
    assumed.extend(
        (health.is_some() && probe == Probe::Assumed && !conduct.describes_readiness()).then_some(Assumed::Healthy),
    );
    assumed.extend(service.startup.has_hooks.then_some(Assumed::Hooks));
    Software {
        program,
        probe_can_rest: health
            .as_ref()
            .is_some_and(|check| probe != Probe::OnceReady || Survey::of(&check.test).writes.is_empty()),
        health,
        probe,
        job: is_job.then_some(Job { is_awaited, takes: succeeds }),
        must_last: restarts || is_used,
        end,
        start_error: start_error(service),
        assumed,
    }
}

/// How a command ends after a restart. It then finds the files of its first run.
fn second_end(words: &[String], context: &Context) -> Option<Exit> {
    let mut first = Rehearsal::start(words, context, Default::default(), false);
    first.run(Duration::MAX)?;
    Rehearsal::start(words, context, first.files().clone(), false).run(Duration::MAX)
}

/// The error of a command line that has no program, such as `["npm start"]`.
fn start_error(service: &Service) -> Option<String> {
    let words = service.command.as_ref().filter(|words| is_no_program(words) && runs_command_as_it_is(service))?;
    let why = match words[0].contains('/') {
        true => format!("stat {}: no such file or directory", words[0]),
        false => "executable file not found in $PATH".to_owned(),
    };
    Some(format!("OCI runtime create failed: unable to start container process: exec: \"{}\": {why}", words[0]))
}

fn health(service: &Service, conduct: &Conduct, program: &Program, demands: &Demands) -> (Option<HealthCheck>, Probe) {
    match &service.health {
        Health::Check(check) => (Some(check.clone()), probe(&check.test, conduct, program, service)),
        Health::Off => (None, Probe::Assumed),
        Health::OfImage(timings) => {
            // Without a check, a wait for the service's health fails. Official images have none
            // (<https://github.com/docker-library/healthcheck>).
            let is_awaited = demands.health.contains(service.name.as_str());
            let has_one = conduct.image_health_check.unwrap_or(is_awaited && !has_official_image(service));
            let test = ["CMD", "health-check-of-the-image"].map(str::to_owned).to_vec();
            (has_one.then(|| HealthCheck { test, ..timings.clone() }), Probe::Assumed)
        }
    }
}

pub fn has_official_image(service: &Service) -> bool {
    service.build.is_none() && service.image.as_deref().is_some_and(is_official)
}

fn probe(test: &[String], conduct: &Conduct, program: &Program, service: &Service) -> Probe {
    let is_script = service.command.iter().flatten().next().is_some_and(|word| word.ends_with("sh"));
    let files = if let Program::Command(words) = program { Survey::of(words).writes } else { SortedSet::new() };
    let mut context = context(service);
    Arc::make_mut(&mut context.interior).may_install = is_script && matches!(program, Program::Behaviour(_));
    match probe_source(test, &files, &context) {
        Probe::Simulated | Probe::WithFiles if conduct.describes_readiness() => Probe::OnceReady,
        source => source,
    }
}
