//! Simulates a project on one Docker host: what `docker compose up` creates and starts, the
//! commands that follow, and what is assumed where the file doesn't say how software behaves.

use clustersim_base::random::Seed;
use clustersim_base::words::listed;
use clustersim_base::{Duration, Name, Order, SortedMap, Time};
use clustersim_manifest::nearest;
use clustersim_objects::image_reference::is_official;

use super::project::{Health, Project, Service};
use super::settings::{Conduct, Need};
use super::units::duration;
use crate::docker::host::{self, Act, Condition, Dependency, HostPlan, HostRecord, Machine, UpResult, describe};
use crate::docker::program::{self, Behaviour, Exit, OnStop, Program, Without};
use crate::docker::shell::survey::Survey;
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, Grace, HealthCheck, RestartPolicy};
use crate::docker::state::{self, ContainerState};

/// The time that a run has by default, and that is left after the last command. If `up` still waits
/// then, or a health check has no result, the run takes longer, up to some [`LONGEST`].
const DURATION: Duration = Duration::from_secs(300);
const LONGEST: Duration = Duration::from_secs(3600);

/// From the start of an unknown server until it is ready, and of an unknown job until it ends.
const READY: Duration = Duration::from_secs(2);

/// What the command line adds to the settings of the file.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub seed: Option<u64>,
    pub until: Option<Duration>,
    /// Commands, in addition to those of the file.
    pub acts: Vec<(Time, Act)>,
}

/// Reads `SERVICE@TIME`, as in `db@30s`, and kills the service's containers then.
pub fn kill_at(project: &Project, text: &str) -> Result<Vec<(Time, Act)>, String> {
    let (name, at) = text.rsplit_once('@').ok_or_else(|| format!("\"{text}\" has no time (expected \"db@30s\")"))?;
    let at = Time::ZERO + duration(at)?;
    Ok(kill(project, name)?.into_iter().map(|act| (at, act)).collect())
}

/// Kills the containers of a service, or the container with this name. As in a crash, the signal
/// does not come through the engine, so restart policies apply; they don't after `docker kill`.
pub fn kill(project: &Project, name: &str) -> Result<Vec<Act>, String> {
    let containers = match project.service(name) {
        Some(service) => project.containers(service),
        None => {
            let mut all = project.services.iter().flat_map(|service| project.containers(service));
            all.find(|container| container == name).into_iter().collect()
        }
    };
    if containers.is_empty() {
        let names = project.services.iter().map(|service| service.name.as_str());
        let hint = nearest(name, names).map_or_else(String::new, |near| format!(" (did you mean \"{near}\"?)"));
        return Err(format!("no service \"{name}\" is started{hint}"));
    }
    let kill = |container: &String| Act::Signal { container: Name::new(container), signal: Signal::KILL };
    Ok(containers.iter().map(kill).collect())
}

/// A run of a project.
pub struct Played<'a> {
    pub project: &'a Project,
    pub seed: u64,
    pub until: Time,
    /// The commands and signals of the run.
    pub commands: Vec<(Time, String)>,
    pub record: HostRecord,
    pub assumptions: Vec<String>,
}

/// Simulates a project. Equal projects and options give equal runs.
pub fn play(project: &Project, options: Options) -> Played<'_> {
    let settings = &project.settings;
    let seed = options.seed.or(settings.seed).unwrap_or(1);
    let mut acts = settings.steps.clone();
    acts.extend(options.acts);
    acts.order_by_key(|(at, _)| *at);
    let last = acts.last().map_or(Time::ZERO, |(at, _)| *at);
    let usual = if last > Time::ZERO { last + DURATION } else { Time::ZERO + DURATION };
    let given = options.until.or(settings.duration);
    let until = given.map_or(usual, |span| Time::ZERO + span);
    let usual = Machine::default();
    // A service can ask for more cores than the usual host has.
    let most = project.services.iter().filter_map(|service| service.limits.milli_cpus).max().unwrap_or(0);
    let cpus = usual.cpus.max(most.div_ceil(1000) as u32);
    let mut plan = HostPlan {
        version: settings.docker_version,
        seed: Seed(seed),
        machine: Machine {
            cpus: settings.cpus.unwrap_or(cpus),
            memory: settings.memory.unwrap_or(usual.memory),
            ..usual
        },
        services: services(project),
        acts,
        until,
        ..HostPlan::default()
    };
    let mut record = host::play(&plan);
    while given.is_none() && !has_settled(&record) && plan.until < Time::ZERO + LONGEST {
        plan.until += plan.until.since(Time::ZERO) * 3;
        record = host::play(&plan);
    }
    let until = plan.until;
    let commands = plan.acts.iter().filter(|(at, _)| *at <= until);
    let commands = commands.map(|(at, act)| (*at, describe(act))).collect();
    Played { project, seed, until, commands, record, assumptions: assumptions(project) }
}

/// Whether `up` has ended, and each health check had a result.
fn has_settled(record: &HostRecord) -> bool {
    let is_open = |(_, state): &(Name, ContainerState)| state.health == Some(state::Health::Starting);
    !matches!(record.up, UpResult::Waiting { .. }) && !record.containers.iter().any(is_open)
}

/// What `up` creates and starts.
pub fn services(project: &Project) -> Vec<host::Service> {
    project.services.iter().map(|service| planned(project, service)).collect()
}

fn planned(project: &Project, service: &Service) -> host::Service {
    let containers = project.containers(service).into_iter().map(|name| {
        let image = service.image.clone().unwrap_or_else(|| format!("{}-{}", project.name, service.name));
        ContainerSpec {
            restart: service.restart,
            health: health_check(project, service),
            stop_signal: service.stop_signal,
            stop_timeout: service.stop_grace_period.map(Grace::For),
            init: service.init,
            limits: service.limits,
            networks: service.networks.iter().map(|network| network_name(project, network)).collect(),
            aliases: vec![Name::new(&service.name)],
            ..ContainerSpec::new(&name, &image, program(project, service))
        }
    });
    let depends_on = service.depends_on.iter().map(|dependency| Dependency {
        service: Name::new(&dependency.service),
        condition: dependency.condition,
        required: dependency.required,
        restart: false,
    });
    host::Service {
        name: Name::new(&service.name),
        containers: containers.collect(),
        depends_on: depends_on.collect(),
        ..host::Service::default()
    }
}

/// The engine knows the mode `service:NAME` as `container:NAME`.
fn network_name(project: &Project, network: &str) -> Name {
    let service = network.strip_prefix("service:").and_then(|name| project.service(name));
    let container = service.and_then(|service| project.containers(service).into_iter().next());
    container.map_or_else(|| Name::new(network), |name| format!("container:{name}").into())
}

/// How the software of a service is known.
enum Known<'a> {
    /// The file describes it in `x-sim`.
    Described(&'a Conduct),
    /// Its command is simple enough to be simulated.
    Command(&'a [String]),
    /// It is assumed to end with exit code 0, since another service waits for that.
    Job,
    /// It is assumed to be a server.
    Server,
}

fn is_predictable(words: &[String]) -> bool {
    words != ["test"] && Survey::of(words).is_predictable()
}

fn known<'a>(project: &Project, service: &'a Service) -> Known<'a> {
    let can_probe = match &service.health {
        Health::Check(check) => is_predictable(&check.test),
        Health::Off | Health::OfImage(_) => true,
    };
    match (&service.conduct, &service.command) {
        (Some(conduct), _) => Known::Described(conduct),
        (None, Some(words)) if can_probe && is_predictable(words) => Known::Command(words),
        _ if is_awaited(project, service, Condition::CompletedSuccessfully) => Known::Job,
        _ => Known::Server,
    }
}

/// Whether another service waits for this condition of a service.
fn is_awaited(project: &Project, service: &Service, condition: Condition) -> bool {
    let waits = |other: &Service| {
        other.depends_on.iter().any(|needed| needed.service == service.name && needed.condition == condition)
    };
    project.services.iter().any(waits)
}

/// Whether a service should end with exit code 0 instead of running on: another one waits for that,
/// or `x-sim` says so.
pub fn completes(project: &Project, service: &Service) -> bool {
    let ends = |conduct: &Conduct| conduct.exits_after.is_some() && conduct.exit_code == 0;
    let restarts = matches!(service.restart, RestartPolicy::Always | RestartPolicy::UnlessStopped);
    is_awaited(project, service, Condition::CompletedSuccessfully)
        || service.conduct.as_ref().is_some_and(ends) && !restarts
}

fn program(project: &Project, service: &Service) -> Program {
    let usual = Behaviour { ready_after: Some(READY), ..Behaviour::default() };
    let job = Behaviour { exit: Some(Exit { after: READY, code: 0 }), ..usual.clone() };
    Program::Behaviour(match known(project, service) {
        Known::Command(words) => return Program::Command(words.to_vec()),
        Known::Server => usual,
        Known::Job => job,
        Known::Described(conduct) => Behaviour {
            ready_after: if conduct.never_ready { None } else { Some(conduct.ready_after.unwrap_or(READY)) },
            exit: conduct.exits_after.map(|after| Exit { after, code: conduct.exit_code }),
            failing_runs: conduct.failing_runs,
            completes_after: None,
            on_stop: match conduct.ignores_stop {
                true => OnStop::Ignores,
                false => OnStop::Exits(Exit { after: conduct.stops_after, code: 0 }),
            },
            memory: conduct.memory,
            needs: conduct.needs.iter().flat_map(|need| needs(project, need)).collect(),
        },
    })
}

/// Any replica of a service meets a need for it. Services without containers don't count.
fn needs(project: &Project, need: &Need) -> Option<program::Need> {
    let service = project.service(&need.service).filter(|service| service.replicas > 0)?;
    let without = need.exits.map_or(Without::Unready, |(after, code)| Without::Exits(Exit { after, code }));
    Some(program::Need { container: Name::new(&service.name), without })
}

fn health_check(project: &Project, service: &Service) -> Option<HealthCheck> {
    match &service.health {
        Health::Check(check) => Some(check.clone()),
        Health::Off => None,
        Health::OfImage(check) => has_own_check(project, service).then(|| {
            let test = ["CMD", "health-check-of-the-image"].map(str::to_owned).to_vec();
            HealthCheck { test, ..check.clone() }
        }),
    }
}

/// Whether the image is taken to have a health check: if the file says so, or if another service
/// waits until this one is healthy, which fails otherwise. Docker's official images have none
/// (<https://github.com/docker-library/healthcheck>).
fn has_own_check(project: &Project, service: &Service) -> bool {
    let given = service.conduct.as_ref().and_then(|conduct| conduct.image_health_check);
    given.unwrap_or_else(|| {
        let is_official = service.build.is_none() && service.image.as_deref().is_some_and(is_official);
        is_awaited(project, service, Condition::Healthy) && !is_official
    })
}

/// What a run takes for granted, one sentence for each kind of assumption.
pub fn assumptions(project: &Project) -> Vec<String> {
    let mut by_kind: SortedMap<u8, Vec<&str>> = SortedMap::new();
    for service in project.services.iter().filter(|service| service.replicas > 0) {
        let name = service.name.as_str();
        match known(project, service) {
            Known::Server => by_kind.entry(0).or_default().push(name),
            Known::Job => by_kind.entry(1).or_default().push(name),
            Known::Described(_) | Known::Command(_) => {}
        }
        let is_said = service.conduct.as_ref().is_some_and(|conduct| conduct.image_health_check.is_some());
        if matches!(service.health, Health::OfImage(_)) && !is_said && has_own_check(project, service) {
            by_kind.entry(2).or_default().push(name);
        }
    }
    let sentence = |(kind, names): (&u8, &Vec<&str>)| {
        let (subject, plural) = (listed(names), names.len() > 1);
        match (kind, plural) {
            (0, false) => format!("{subject} runs on whatever happens to others, and is ready 2 s after its start"),
            (0, true) => format!("{subject} run on whatever happens to others, and are ready 2 s after their start"),
            (1, false) => format!("{subject} completes with exit code 0 after 2 s"),
            (1, true) => format!("{subject} complete with exit code 0 after 2 s"),
            (_, false) => {
                format!("the image of {subject} has a health check of its own, with Docker's default timings")
            }
            (_, true) => {
                format!("the images of {subject} have health checks of their own, with Docker's default timings")
            }
        }
    };
    let mut sentences: Vec<String> = by_kind.iter().map(sentence).collect();
    sentences.push("all images are on the host already".to_owned());
    sentences
}
