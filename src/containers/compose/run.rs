//! Plans the run of a project on a Docker host: what `docker compose up` creates and starts, the
//! commands that follow, and the host and the time that the project needs.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Order, SortedMap, SortedSet, Time};
use clustersim_manifest::{nearest, short};

use super::project::{Project, Service};
use super::results::ProjectResults;
use super::software::{self, Software};
use super::startup::DAEMON;
use super::units::duration;
use crate::docker::client::options::Config;
use crate::docker::client::publishing::{PortConfig, binding};
use crate::docker::engine::endpoints::Binding;
use crate::docker::engine::pace::LONGEST_RUN;
use crate::docker::host::{self, Act, Dependency, HostPlan, HostRecord, Machine, UpResult};
use crate::docker::images::usage::ImageUse;
use crate::docker::program::Conduct;
use crate::docker::signal::Signal;
use crate::docker::spec::{ContainerSpec, Grace};
use crate::docker::state::{self, Status};
use crate::docker::up::{ComposeCommand, Moment, Stack};

/// The time that a run has by default, and that is left after the last command. If `up` still waits
/// then, or a health check has no result, the run takes longer, up to some [`LONGEST`].
const DURATION: Duration = Duration::from_secs(300);
const LONGEST: Duration = Duration::from_secs(5 * 3600);

/// Reads the length of a run, or a time in it.
pub fn span(text: &str) -> Result<Duration, String> {
    let span = duration(text)?;
    if span > LONGEST_RUN {
        return Err(format!("{} is beyond the limit of 100 years for a run", short(text)));
    }
    Ok(span)
}

/// Reads `SERVICE@TIME`, as in `db@30s`, and adds a step that kills the service then.
pub fn add_kill(project: &mut Project, text: &str) -> Result<(), String> {
    let (name, time) = text.rsplit_once('@').ok_or_else(|| format!("\"{text}\" has no time (expected \"db@30s\")"))?;
    let (at, acts) = (Time::ZERO + span(time)?, kill(project, name)?);
    project.settings.steps.extend(acts.into_iter().map(|act| (at, act)));
    let steps = &mut project.resolved["x-sim"]["steps"];
    let earlier = steps.as_array().into_iter().flatten().cloned();
    *steps = earlier.chain([serde_json::json!({ "at": time, "kill": name })]).collect();
    Ok(())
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

/// The host on which a project runs by itself. Unless `x-sim` gives the duration, trial runs find
/// the time after which nothing new happens.
pub fn plan(project: &Project, seed: u64) -> HostPlan {
    let settings = &project.settings;
    let mut acts = settings.steps.clone();
    acts.order_by_key(|(at, _)| *at);
    let last = acts.last().map_or(Time::ZERO, |(at, _)| *at);
    let usual = Machine::default();
    // A service can ask for more cores than the usual host has.
    let asked = project.services.iter().flat_map(|service| {
        let numbers =
            service.startup.resources.cpuset.split([',', '-']).filter_map(|number| number.parse::<u16>().ok());
        numbers.map(|number| u64::from(number) + 1).chain(service.limits.milli_cpus.map(|milli| milli.div_ceil(1000)))
    });
    let cpus = settings.cpus.map_or_else(|| asked.fold(usual.cpus.into(), u64::max), u64::from).clamp(1, 1024) as u32;
    let mut plan = HostPlan {
        version: settings.docker_version,
        seed: Seed(seed),
        machine: Machine { cpus, memory: settings.memory.unwrap_or(usual.memory), ..usual },
        project: Some(Arc::new(project.clone())),
        services: services(project, true),
        acts,
        until: settings.duration.map_or(last + DURATION, |span| Time::ZERO + span),
        ..HostPlan::default()
    };
    let software = software::of_all(project);
    let mut until = plan.until;
    while settings.duration.is_none() {
        let record = host::simulate(&plan);
        if record.overrun().is_some() {
            break;
        }
        until = plan.until;
        if until >= last + LONGEST || has_settled(&plan, &software, &record) {
            break;
        }
        plan.until += until.since(last) * 3;
    }
    HostPlan { until, ..plan }
}

/// Why the project of a host fails if nothing disturbs it. The error is that of a run that would
/// take too many steps.
pub fn own_failures(project: &Project, host: &HostPlan) -> Result<Vec<String>, String> {
    let mut project = undisturbed(project);
    let settings = &mut project.settings;
    (settings.docker_version, settings.cpus, settings.memory) =
        (host.version, Some(host.machine.cpus), Some(host.machine.memory));
    let plan = plan(&project, host.seed.0);
    let record = host::simulate(&plan);
    let failures = ProjectResults::new(&plan, &record).unwrap_or_default().failures(&record.up, true, 2);
    record.overrun().map_or(Ok(failures), |reason| Err(reason.to_owned()))
}

/// The project without the events and behaviour that `x-sim` describes, and without races for
/// addresses. If its run fails, the file itself is at fault.
fn undisturbed(project: &Project) -> Project {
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
    !is_open && (is_stuck || !matches!(record.up, UpResult::Waiting { .. }))
}

/// What `up` creates and starts. See [`ContainerSpec::probe_rests`].
pub fn services(project: &Project, probes_rest: bool) -> Vec<host::Service> {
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
                environment: service.environment.clone(),
                workdir: service.working_dir.clone(),
                resources: service.startup.resources.clone(),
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
    project.services.iter().zip(&software::of_all(project)).map(one).collect()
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
