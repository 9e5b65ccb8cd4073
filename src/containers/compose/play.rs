//! Simulates a project on one Docker host: what `docker compose up` creates and starts, and the
//! commands that follow.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Order, SortedMap, SortedSet, Time};
use clustersim_manifest::{nearest, short};

use super::assumptions;
use super::intent::{Intent, intents};
use super::project::{Project, Service};
use super::software::{self, Software};
use super::startup::DAEMON;
use super::units::duration;
use crate::docker::endpoints::Binding;
use crate::docker::host::{self, Act, Dependency, HostPlan, HostRecord, Machine, UpResult, describe};
use crate::docker::images::usage::ImageUse;
use crate::docker::options::Config;
use crate::docker::pace::LONGEST_RUN;
use crate::docker::program::Conduct;
use crate::docker::publishing::{PortConfig, binding};
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, Grace};
use crate::docker::state::{self, Status};
use crate::docker::up::{ComposeCommand, Moment, Stack};

/// The assumption about a host that does not manage its images.
pub const HAS_ALL_IMAGES: &str = "all images are on the host already";

/// The time that a run has by default, and that is left after the last command. If `up` still waits
/// then, or a health check has no result, the run takes longer, up to some [`LONGEST`].
const DURATION: Duration = Duration::from_secs(300);
const LONGEST: Duration = Duration::from_secs(5 * 3600);

/// What the command line adds to the settings of the file.
#[derive(Clone, Debug, Default)]
pub struct Options {
    pub seed: Option<u64>,
    pub until: Option<Duration>,
    /// Commands, in addition to those of the file.
    pub acts: Vec<(Time, Act)>,
}

/// Reads the length of a run, or a time in it.
pub fn span(text: &str) -> Result<Duration, String> {
    let span = duration(text)?;
    if span > LONGEST_RUN {
        return Err(format!("{} is beyond the limit of 100 years for a run", short(text)));
    }
    Ok(span)
}

/// Reads `SERVICE@TIME`, as in `db@30s`, and kills the service's containers then.
pub fn kill_at(project: &Project, text: &str) -> Result<Vec<(Time, Act)>, String> {
    let (name, at) = text.rsplit_once('@').ok_or_else(|| format!("\"{text}\" has no time (expected \"db@30s\")"))?;
    let at = Time::ZERO + span(at)?;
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

/// Fails if a command of Docker Compose names something that the project doesn't have.
pub fn check_command(project: &Project, stack: &Stack, command: &ComposeCommand) -> Result<(), String> {
    if let Some((_, other)) =
        command.project.iter().find(|(option, name)| *option == "project-name" && *name != project.name)
    {
        return Err(format!("the project is named \"{}\", and \"{other}\" is not simulated", project.name));
    }
    if let Some(off) = project.disabled.iter().find(|off| command.services.iter().any(|name| **name == *off.name)) {
        let profiles = off.profiles.join(" or ");
        return Err(format!(
            "service \"{}\" is left out of this run, since its profile {profiles} is not active",
            off.name
        ));
    }
    command.check(stack)
}

/// A run of a project.
pub struct Played<'a> {
    pub project: &'a Project,
    pub seed: u64,
    pub until: Time,
    /// The commands and signals of the run.
    pub commands: Vec<(Time, String)>,
    /// It ends early if the run would take too many steps: see [`HostRecord::overrun`].
    pub record: HostRecord,
    /// For each service.
    pub(super) software: Vec<Software>,
    pub(super) planned: Vec<host::Service>,
    pub(super) intents: Vec<Intent>,
}

/// Simulates a project. Equal projects and options give equal runs.
pub fn play(project: &Project, options: Options) -> Played<'_> {
    let settings = &project.settings;
    let seed = options.seed.or(settings.seed).unwrap_or(1);
    let mut acts = settings.steps.clone();
    acts.extend(options.acts);
    acts.order_by_key(|(at, _)| *at);
    let given = options.until.or(settings.duration);
    let last = acts.last().map_or(Time::ZERO, |(at, _)| *at);
    let usual = Machine::default();
    // A service can ask for more cores than the usual host has.
    let most = project.services.iter().filter_map(|service| service.limits.milli_cpus).max().unwrap_or(0);
    let cpus = usual.cpus.max(most.div_ceil(1000) as u32);
    let software = software::of_all(project);
    let mut plan = HostPlan {
        version: settings.docker_version,
        seed: Seed(seed),
        machine: Machine {
            cpus: settings.cpus.unwrap_or(cpus),
            memory: settings.memory.unwrap_or(usual.memory),
            ..usual
        },
        // The summary has no events of probes.
        services: planned(project, &software, true),
        acts,
        until: given.map_or(last + DURATION, |span| Time::ZERO + span),
        ..HostPlan::default()
    };
    let mut record = host::play(&plan);
    while given.is_none() && plan.until < last + LONGEST && !has_settled(&plan, &software, &record) {
        let until = plan.until;
        plan.until += until.since(last) * 3;
        let longer = host::play(&plan);
        if longer.overrun().is_some() {
            plan.until = until;
            break;
        }
        record = longer;
    }
    let until = plan.until;
    let commands = plan.acts.iter().filter(|(at, _)| *at <= until);
    let commands = commands.map(|(at, act)| (*at, describe(act))).collect();
    let intents = intents(&plan.services, &plan.acts, until);
    Played { project, seed, until, commands, record, software, planned: plan.services, intents }
}

/// The project without the events and behaviour that `x-sim` describes, and without races for
/// addresses. If its run fails, the file itself is at fault.
pub fn undisturbed(project: &Project) -> Project {
    let mut project = project.clone();
    (project.settings.steps, project.settings.duration) = (Vec::new(), None);
    for service in &mut project.services {
        if let Some(conduct) = &mut service.conduct {
            // Without a command, a bare image would end at once.
            if conduct.describes_end() || service.command.is_none() && conduct.describes_anything() {
                service.command = Some(vec!["described-program".to_owned()]);
            }
            *conduct = Conduct { image_health_check: conduct.image_health_check, ..Conduct::default() };
        }
        let endpoints = service.startup.endpoints.iter_mut();
        endpoints.for_each(|endpoint| endpoint.pools.clear());
    }
    project
}

/// Whether a longer run would show nothing new: `up` has ended or waits for a job that is only
/// restarted, each health check had a result, and the jobs of a known length have ended.
fn has_settled(plan: &HostPlan, software: &[Software], record: &HostRecord) -> bool {
    let states: SortedMap<&Name, _> = record.containers.iter().map(|(name, state)| (name, state)).collect();
    let (mut is_open, mut is_stuck) = (false, false);
    for (service, software) in plan.services.iter().zip(software) {
        for state in service.containers.iter().filter_map(|spec| states.get(&spec.name)) {
            let is_looping = state.restart_count > 5;
            let left = |takes| state.started_at.is_some_and(|start| start + takes > plan.until) && takes <= DURATION;
            let is_working =
                state.status == Status::Running && software.job.and_then(|job| job.takes).is_some_and(left);
            is_open |= !is_looping && (is_working || state.health == Some(state::Health::Starting));
            is_stuck |=
                is_looping && matches!(&record.up, UpResult::Waiting { dependency, .. } if *dependency == service.name);
        }
    }
    record.overrun().is_some() || !is_open && (is_stuck || !matches!(record.up, UpResult::Waiting { .. }))
}

/// What `up` creates and starts.
pub fn services(project: &Project) -> Vec<host::Service> {
    planned(project, &software::of_all(project), false)
}

fn planned(project: &Project, software: &[Software], probes_rest: bool) -> Vec<host::Service> {
    let one = |(service, software): (&Service, &Software)| {
        let pattern = ContainerSpec {
            restart: service.restart,
            health: software.health.clone(),
            probe: software.probe,
            probe_rests: probes_rest && software.probe_can_rest,
            stop_signal: service.stop_signal,
            stop_timeout: service.stop_grace_period.map(Grace::For),
            init: service.init,
            limits: service.limits,
            networks: networks(project, service),
            aliases: vec![Name::new(&service.name)],
            endpoints: service.startup.endpoints.clone(),
            bindings: bindings(service),
            config: Config {
                ports: PortConfig::of(&service.ports),
                mounts: service.mounts.clone(),
                ..Config::default()
            },
            image_use: ImageUse::of_service(service.build.is_some()),
            ..ContainerSpec::new(
                &format!("{}-{}-", project.name, service.name),
                &service.image_in(&project.name),
                software.program.clone(),
            )
        };
        let named = |name: String| ContainerSpec { name: name.into(), ..pattern.clone() };
        let depends_on = service.depends_on.iter().map(|dependency| Dependency {
            service: Name::new(&dependency.service),
            condition: dependency.condition,
            required: dependency.required,
            restart: dependency.restart,
        });
        let unstartable = software.start_error.iter().map(|text| (Moment::BeforeStart, format!("{DAEMON}: {text}")));
        host::Service {
            name: Name::new(&service.name),
            containers: project.containers(service).into_iter().map(named).collect(),
            depends_on: depends_on.collect(),
            failures: service.startup.failures.iter().cloned().chain(unstartable).collect(),
            replica: service.container_name.is_none().then_some(pattern),
        }
    };
    project.services.iter().zip(software).map(one).collect()
}

/// The engine knows the mode `service:NAME` as `container:NAME`.
fn networks(project: &Project, service: &Service) -> Vec<Name> {
    let owner = service.network_owner().and_then(|name| project.service(name));
    match owner.and_then(|owner| project.containers(owner).into_iter().next()) {
        Some(container) => vec![format!("container:{container}").into()],
        None => service.networks.iter().map(|network| Name::new(network)).collect(),
    }
}

/// The ports of the host that a container takes. Port 0 asks for any free one.
fn bindings(service: &Service) -> Vec<Binding> {
    let has_ports = service.networks != ["host"] && service.networks != ["none"];
    // Docker Compose drops a port that a service repeats.
    let mut seen = SortedSet::new();
    let ports = service.ports.iter().filter(|port| {
        let address = if port.host_ip.is_empty() { "0.0.0.0" } else { &port.host_ip };
        seen.insert((address, port.published, port.target, &port.protocol))
    });
    ports.filter(|_| has_ports).filter_map(binding).collect()
}

/// The state that a Compose file implies for a container.
pub struct Implied {
    pub container: Name,
    /// It has exited with code 0. Otherwise it runs.
    pub completes: bool,
    /// Its health check must not have failed.
    pub has_check: bool,
    /// More restarts than these are a loop. `None` if its software is not known to end.
    pub tolerated_restarts: Option<u32>,
    /// The command before which this holds, with its time. `None`: it holds at the end.
    pub halted: Option<(Time, String)>,
}

/// What a project implies for a run with these commands.
pub fn implied(project: &Project, acts: &[(Time, Act)], until: Time) -> Vec<Implied> {
    let software = software::of_all(project);
    let intents = intents(&planned(project, &software, false), acts, until);
    let mut implied = Vec::new();
    for ((service, software), Intent { containers, halted }) in project.services.iter().zip(&software).zip(intents) {
        let length = halted.as_ref().map_or(until, |(at, _)| *at).since(Time::ZERO);
        let completes = software.job.is_some_and(|job| job.is_awaited || job.takes.is_some_and(|takes| takes < length));
        let has_check = software.health.is_some() && !completes;
        implied.extend(containers.into_iter().map(|container| Implied {
            container,
            completes,
            has_check,
            tolerated_restarts: software.tolerated_restarts(service.restart, length).filter(|_| !completes),
            halted: halted.clone(),
        }));
    }
    implied
}

/// What a run takes for granted, one sentence for each kind of assumption.
pub fn assumptions(project: &Project) -> Vec<String> {
    assumptions::sentences(project, &software::of_all(project), usize::MAX)
}
