//! Lowers a scenario with Docker hosts.

mod beside;
pub(super) mod compose;
pub(super) mod files;
pub(super) mod hosts;

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::text::per_mille_range;
use clustersim_base::{Duration, Name, Order, SortedSet, Time};
use clustersim_containers::compose::{Project, run};
use clustersim_containers::docker::client::command::Verb;
use clustersim_containers::docker::host::{Act, HostPlan, Machine, describe};
use clustersim_containers::docker::hosts::on_host;
use clustersim_containers::docker::program::{Conduct, Need};
use clustersim_containers::docker::results::{Claim, Condition, Requests};
use clustersim_containers::docker::signal::Signal;
use clustersim_containers::docker::spec::DockerVersion;
use clustersim_containers::docker::state::{Health, Status};
use clustersim_manifest::{Concern, short, suggestion};
use clustersim_simulator::docker::{Command, DockerPlan, HostFault, typed_on};
use clustersim_simulator::engine::plan::{Ends, Expectation, Plan, Predicate, When};

use super::faults::reboot;
use super::{Lowering, at};
use crate::file::{self, DockerContainer, DockerHost, DockerState, Scenario};
use hosts::{Typed, split_host};

/// The most entries of each list of a scenario. The time of a run grows with their square.
const MAX_ENTRIES: usize = 5000;

/// The name that a command gives to a container.
fn name_given_by(act: &Act) -> Option<&str> {
    let Act::Command(command) = act else { return None };
    if let Verb::Create(spec) | Verb::Run { spec, .. } = &command.verb {
        Some(&spec.name)
    } else if let Verb::Rename { to, .. } = &command.verb {
        Some(to)
    } else {
        None
    }
}

impl Lowering<'_> {
    pub fn docker(&mut self, scenario: &Scenario, written: &DockerHost) -> Plan {
        let is_alone = scenario.cluster.is_none();
        if is_alone {
            self.nothing_of_kubernetes(scenario);
        }
        let nothing =
            Plan::nothing(Name::new(&scenario.name), Name::new(&scenario.description), scenario.seed, self.start);
        let Scenario { steps, faults, traffic, expectations, .. } = scenario;
        let counts = [steps.len(), faults.len(), traffic.len(), expectations.len()];
        let mut lists = ["steps", "faults", "traffic", "expectations"].into_iter().zip(counts);
        if let Some((list, count)) = lists.find(|(_, count)| *count > MAX_ENTRIES) {
            let message = format!("{count} entries are more than the limit of {MAX_ENTRIES} for a Docker host");
            self.error(list, message, |error| error);
            return nothing;
        }
        let usual = Machine::default();
        let version = written.docker_version.0;
        let hosts = self.host_names(written);
        let (typed, mut commands) = self.docker_commands(scenario, version, &hosts);
        let (managed, mut shared) = self.docker_images(scenario, written, &typed, hosts.len());
        let mut words: Vec<(Time, String)> =
            commands.iter().map(|command| (command.at, typed_on(&command.host, &command.line))).collect();
        let mut acts: Vec<Vec<(Time, Act)>> = vec![Vec::new(); hosts.len()];
        typed.into_iter().for_each(|step| acts[step.host].push((step.at, step.act)));
        for (at, edit) in self.edits(scenario, managed.as_deref()) {
            words.push((at, describe(&edit)));
            acts.iter_mut().for_each(|acts| acts.insert(0, (at, edit.clone())));
        }
        let project = self.compose(scenario, written).map(Arc::new);
        if let Some(plan) = &managed {
            let of_compose = project.iter().flat_map(|it| it.services.iter().map(|service| service.image_in(&it.name)));
            self.unknown_images(scenario, written, plan, &Vec::from_iter(of_compose), &hosts);
        }
        if let Some(project) = &project {
            acts[0].extend(project.settings.steps.iter().cloned());
            words.extend(project.settings.steps.iter().map(|(at, act)| (*at, describe(act))));
            commands.extend(compose::commands(project, &hosts[0]));
            self.name_compose_containers(project, acts.iter().flatten().filter_map(|(_, act)| name_given_by(act)));
        }
        let lowered = |(index, fault): (usize, &file::Fault)| {
            if is_alone || self.is_fault_of_hosts(fault) {
                self.host_fault(fault, &format!("faults[{index}]"), &hosts, managed.is_some())
            } else {
                None
            }
        };
        let mut faults: Vec<HostFault> = scenario.faults.iter().enumerate().filter_map(lowered).collect();
        for fault in faults.extract_if(.., |_| scenario.served.is_none()) {
            words.extend(fault.words(&hosts));
            shared.troubles.extend(fault.of_registry());
            for host in &fault.hosts {
                acts[*host].extend(fault.begin.iter().map(|act| (fault.at, act.clone())));
                acts[*host].extend(fault.end.iter().filter_map(|act| Some((fault.until?, act.clone()))));
            }
        }
        acts.iter_mut().for_each(|acts| acts.order_by_key(|(at, _)| *at));
        words.order_by_key(|(at, _)| *at);
        let behaviours: BTreeMap<Name, Conduct> =
            written.containers.iter().map(|(name, written)| (Name::new(name), conduct(written))).collect();
        let common = HostPlan {
            version,
            seed: Seed(scenario.seed),
            machine: Machine {
                cpus: written.cpus.unwrap_or(usual.cpus),
                memory: written.memory.map_or(usual.memory, |bytes| bytes.0),
                live_restore: written.live_restore,
            },
            managed,
            behaviours,
            until: Time::ZERO + self.duration,
            calibration: self.calibration(scenario),
            ..HostPlan::default()
        };
        let plan = |(name, acts): (&Name, _)| HostPlan { name: name.clone(), acts, ..common.clone() };
        let mut other_hosts: Vec<HostPlan> = hosts.iter().zip(acts).map(plan).collect();
        other_hosts[0].services =
            project.iter().flat_map(|project| run::services(project, written.skip_probes)).collect();
        other_hosts[0].project.clone_from(&project);
        if scenario.served.is_none() && is_alone {
            self.unknown_containers(scenario, written, &other_hosts);
        }
        let host = other_hosts.remove(0);
        let requests = if is_alone { self.docker_requests(scenario) } else { Vec::new() };
        let expectations = self.docker_expectations(scenario, &requests, (&hosts, host.managed.is_some()));
        self.compose_commands(scenario, project.as_deref(), &host);
        let skips_probes = written.skip_probes;
        self.docker_hosts = Some(hosts);
        Plan {
            served: scenario.served.as_ref().filter(|_| is_alone).map(|served| self.journal(served)),
            duration: self.duration,
            expectations,
            docker: Some(Arc::new(DockerPlan {
                host,
                other_hosts,
                shared,
                commands,
                requests,
                acts: words,
                skips_probes,
                faults,
                expectations: Vec::new(),
            })),
            ..nothing
        }
    }

    /// Lets faults and traffic use the name of a service, unless a container is given that name.
    fn name_compose_containers<'n>(&mut self, project: &Project, given: impl Iterator<Item = &'n str>) {
        let mut taken = SortedSet::from_iter(given.map(str::to_owned));
        taken.extend(project.services.iter().flat_map(|service| project.containers(service)));
        for service in project.services.iter().filter(|service| !taken.contains(&service.name)) {
            if let [only] = &project.containers(service)[..] {
                self.compose_containers.insert(service.name.clone(), Name::new(only));
            }
        }
    }

    fn container_named(&self, name: &str) -> Name {
        self.compose_containers.get(name).cloned().unwrap_or_else(|| Name::new(name))
    }

    /// Warns of faults, traffic and behaviours for containers that nothing creates.
    fn unknown_containers(&mut self, scenario: &Scenario, written: &DockerHost, hosts: &[HostPlan]) {
        let mut known: SortedSet<Name> = SortedSet::new();
        for host in hosts {
            let specs = host.services.iter().flat_map(|service| &service.containers);
            known.extend(specs.map(|spec| on_host(&host.name, &spec.name)));
            known.extend(host.acts.iter().filter_map(|(_, act)| Some(on_host(&host.name, name_given_by(act)?))));
        }
        let crashes = scenario.faults.iter().enumerate().filter_map(|(index, fault)| {
            Some((&fault.container_crash.as_ref()?.workload, format!("faults[{index}].containerCrash.workload")))
        });
        let traffic =
            scenario.traffic.iter().enumerate().map(|(index, it)| (&it.service, format!("traffic[{index}].service")));
        let described = written.containers.keys().map(|name| (name, at("docker.containers", name)));
        // The engine numbers containers without a name.
        let exists = |name: &str| {
            known.contains(name) || name.rfind("container-").is_some_and(|end| known.contains(&name[..end]))
        };
        // A behaviour applies on all hosts.
        let described = described.filter(|(name, _)| !hosts.iter().any(|host| exists(&on_host(&host.name, name))));
        let unknown = Vec::from_iter(crashes.chain(traffic).filter(|(name, _)| !exists(&self.container_named(name))));
        for (name, path) in unknown.into_iter().chain(described) {
            let service = hosts[0].services.iter().find(|service| service.name.as_str() == *name);
            let hint = match service.and_then(|service| service.containers.first()) {
                Some(spec) => format!(" (did you mean {}?)", spec.name),
                None => suggestion(name, known.iter().map(Name::as_str)),
            };
            self.warn(Concern::Mistake, &path, format!("no container is named {}{hint}", short(name)));
        }
    }

    fn nothing_of_kubernetes(&mut self, scenario: &Scenario) {
        let given = [
            ("trace", scenario.trace.is_some()),
            ("policy", scenario.policy.is_some()),
            ("workload", !scenario.workload.is_empty()),
            ("build", !scenario.build.is_empty()),
            ("workloadAt", scenario.workload_at.is_some()),
            ("imported", scenario.imported.is_some()),
            ("initial", scenario.initial == file::Initial::Running),
            ("behaviours", !scenario.behaviours.is_empty()),
            ("graph", scenario.graph.is_some()),
            ("external", !scenario.external.is_empty()),
            ("networking", scenario.networking != Default::default()),
            ("metrics", !scenario.metrics.is_empty()),
            ("webhooks", !scenario.webhooks.is_empty()),
            ("etcdClients", !scenario.etcd_clients.is_empty()),
            ("cloud", scenario.cloud.is_some()),
            ("autoscaling", scenario.autoscaling.is_some()),
            ("served.without", scenario.served.as_ref().is_some_and(|served| !served.without.is_empty())),
        ];
        for (path, _) in given.into_iter().filter(|(_, given)| *given) {
            let message = "this field cannot be combined with a Docker host".to_owned();
            self.error(path, message, |error| error.expecting("a \"cluster\" beside \"docker\""));
        }
    }

    fn docker_commands(
        &mut self,
        scenario: &Scenario,
        version: DockerVersion,
        hosts: &[Name],
    ) -> (Vec<Typed>, Vec<Command>) {
        let (mut acts, mut commands) = (Vec::new(), Vec::new());
        for (index, step) in scenario.steps.iter().enumerate() {
            if scenario.cluster.is_some() && !self.is_step_of_hosts(step) {
                continue;
            }
            let path = format!("steps[{index}]");
            let when = self.instant(step.at, &at(&path, "at")).since(self.start);
            let when = Time::ZERO + when;
            let mut others = Lowering::kubectl_fields(step).into_iter().chain(Lowering::etcd_fields(step));
            if let Some((field, _)) = others.find(|(_, given)| *given) {
                self.error(&at(&path, field), "this step needs a cluster".to_owned(), |error| {
                    error.expecting("\"run\" with a command of docker")
                });
                continue;
            }
            if step.edit.is_some() {
                continue;
            }
            let Some(line) = &step.run else {
                self.error(&path, "the command is missing".to_owned(), |error| {
                    error.expecting("for example \"run\": \"docker restart web\"")
                });
                continue;
            };
            let Some(host) = self.host_of_step(step.host.as_deref(), &path, hosts) else { continue };
            match Act::parse(line, version) {
                Ok(Act::Compose(_)) if host > 0 => {
                    let message = format!("the Compose file is on the first host, {}", hosts[0]);
                    self.error(&at(&path, "host"), message, |error| error);
                }
                Ok(act) => {
                    let answers = matches!(act, Act::Command(_) | Act::Compose(_));
                    commands.push(Command {
                        at: when,
                        host: hosts[host].clone(),
                        line: line.clone(),
                        may_fail: step.may_fail,
                        may_wait: step.may_fail,
                        answers,
                    });
                    acts.push(Typed { at: when, host, act, path: at(&path, "run") });
                }
                Err(refusal) => {
                    let message = refusal.text.lines().next().unwrap_or_default().to_owned();
                    self.error(&at(&path, "run"), message, |error| error.expecting("a command that docker accepts"));
                }
            }
        }
        (acts, commands)
    }

    /// When a fault begins, and how long it lasts.
    pub(super) fn fault_times(&mut self, fault: &file::Fault, path: &str) -> (Time, Option<Duration>) {
        if fault.every.is_some() || fault.spread_over.is_some() {
            self.error(path, "faults of a Docker host have one time".to_owned(), |error| {
                error.expecting("a fault without \"every\" and \"spreadOver\"")
            });
        }
        let begins = Time::ZERO + self.instant(fault.at, &at(path, "at")).since(self.start);
        (begins, fault.lasts.map(|span| span.0).or(fault.until.map(|until| until.0.saturating_sub(fault.at.0))))
    }

    /// A fault of the hosts or of a registry. `None` if it is wrong.
    pub(super) fn host_fault(
        &mut self,
        fault: &file::Fault,
        path: &str,
        hosts: &[Name],
        has_images: bool,
    ) -> Option<HostFault> {
        if fault.registry_down.is_some() || fault.registry_slow.is_some() || fault.registry_unauthorized.is_some() {
            return self.registry_fault(fault, path, has_images);
        }
        let effect = self.effect_on_hosts(fault, path, hosts);
        let hosts = self.hosts_of_fault(fault, path, hosts);
        Some(HostFault { hosts, ..effect? })
    }

    /// What a fault does to each of its hosts.
    fn effect_on_hosts(&mut self, fault: &file::Fault, path: &str, hosts: &[Name]) -> Option<HostFault> {
        let (begins, lasts) = self.fault_times(fault, path);
        let given: Vec<(&str, bool)> = fault.given();
        if !self.exactly_one(&given, "the kind of the fault", path) {
            return None;
        }
        let lasting = |description: &str, act: Act, recovery: &'static str| HostFault {
            begin: vec![act],
            end: vec![Act::StartEngine],
            recovery: Some(recovery),
            ..HostFault::new(description.to_owned(), begins, lasts)
        };
        if fault.power_loss.is_some() {
            return Some(lasting("the machine loses power", Act::LosePower, "the machine boots"));
        } else if fault.kill.is_some() {
            return Some(lasting("the engine is killed", Act::EndEngine(Signal::KILL), "the engine is started"));
        } else if fault.reboot.is_some() {
            let takes = lasts.unwrap_or(reboot::USUAL);
            return Some(HostFault {
                ends: Ends::After(takes),
                begin: vec![Act::EndEngine(Signal::TERM)],
                end: vec![Act::LosePower, Act::StartEngine],
                ..HostFault::new("the machine restarts".to_owned(), begins, Some(takes))
            });
        } else if let Some(change) = &fault.behaviour {
            let container = self.container_named(
                split_host(beside::container_name(&change.workload), hosts).map_or("", |(_, name)| name),
            );
            let conduct =
                Some(Box::new(self.conduct_of_fault(&change.becomes, &at(&at(path, "behaviour"), "becomes"))));
            let begin = Act::Behave { container: container.clone(), conduct };
            let fault = HostFault::new(describe(&begin), begins, lasts);
            return Some(HostFault {
                begin: vec![begin],
                end: vec![Act::Behave { container, conduct: None }],
                ..fault
            });
        } else if let Some(crash) = &fault.container_crash {
            let code = crash.exit_code.unwrap_or(if crash.oom_killed { Signal::KILL.exit_code() } else { 1 });
            let container = self.container_named(
                split_host(beside::container_name(&crash.workload), hosts).map_or("", |(_, name)| name),
            );
            let how = if crash.oom_killed { "is killed for lack of memory" } else { "crashes" };
            let fault = HostFault::new(format!("{container} {how}"), begins, None);
            let begin = vec![Act::Crash { container, code, out_of_memory: crash.oom_killed }];
            return Some(HostFault { ends: Ends::AtOnce, begin, ..fault });
        }
        self.error(path, "this fault needs a cluster".to_owned(), |error| {
            error.expecting("kill, powerLoss, reboot, containerCrash, behaviour, a fault of the registry, or a step such as \"run\": \"docker kill web\"")
        });
        None
    }

    /// The behaviour of a pod for a container. A distribution counts with its mean.
    fn conduct_of_fault(&mut self, written: &file::Behaviour, path: &str) -> Conduct {
        let rest = file::Behaviour {
            ready_after: None,
            exits_after: None,
            exit_code: None,
            stops_after: None,
            ..written.clone()
        };
        if rest != file::Behaviour::default() {
            self.error(path, "this behaviour needs a cluster".to_owned(), |error| {
                error.expecting("only readyAfter, exitsAfter, exitCode and stopsAfter")
            });
        }
        let mut span = |given: &Option<file::Distribution>, field: &str| {
            given.as_ref().map(|given| self.distribution(given, &at(path, field)).mean())
        };
        Conduct {
            ready_after: span(&written.ready_after, "readyAfter"),
            exits_after: span(&written.exits_after, "exitsAfter"),
            stops_after: span(&written.stops_after, "stopsAfter").unwrap_or_default(),
            exit_code: written.exit_code,
            ..Conduct::default()
        }
    }

    fn docker_requests(&mut self, scenario: &Scenario) -> Vec<Requests> {
        /// Each request is drawn, and one that fails is kept.
        const MOST_REQUESTS: u128 = 30_000_000;
        let (mut requests, mut total) = (Vec::new(), 0);
        for (index, traffic) in scenario.traffic.iter().enumerate() {
            let path = format!("traffic[{index}]");
            let given = [
                ("namespace", traffic.namespace.is_some()),
                ("port", traffic.port.is_some()),
                ("url", traffic.url.is_some()),
                ("timeout", traffic.timeout.is_some()),
                ("from", traffic.from.is_some()),
                ("clients", traffic.clients.is_some()),
                ("thinkTime", traffic.think_time.is_some()),
                ("keepAlive", traffic.keep_alive.is_some()),
                ("retries", traffic.retries.is_some()),
                ("curve", traffic.curve.is_some()),
                ("outlierDetection", traffic.outlier_detection.is_some()),
            ];
            for (field, _) in given.into_iter().filter(|(_, given)| *given) {
                self.error(&at(&path, field), "this field needs a cluster".to_owned(), |error| error);
            }
            let Some(rate) = traffic.rate else {
                self.error(&path, "the field \"rate\" is missing".to_owned(), |error| error);
                continue;
            };
            self.check_rate(rate.0, &path);
            let start = traffic.start.map_or(self.start, |span| self.instant(span, &at(&path, "start")));
            let end = traffic.end.map_or(self.start + self.duration, |span| self.instant(span, &at(&path, "end")));
            total += u128::from(rate.0) * u128::from(end.since(start).nanos()) / 1_000_000_000_000;
            if total > MOST_REQUESTS {
                let message = format!("{total} requests are more than the limit of {MOST_REQUESTS} for a Docker host");
                self.error(&path, message, |error| error.expecting("a lower rate or a shorter time"));
            }
            let relative = |at: Time| Time::ZERO + at.since(self.start);
            requests.push(Requests {
                container: self.container_named(&traffic.service),
                rate_milli: rate.0,
                start: relative(start),
                end: relative(end),
            });
        }
        requests
    }

    fn docker_expectations(
        &mut self,
        scenario: &Scenario,
        requests: &[Requests],
        hosts: (&[Name], bool),
    ) -> Vec<Expectation> {
        let faults: Vec<usize> = (0..scenario.faults.len()).collect();
        let mut expectations = Vec::new();
        for (index, written) in scenario.expectations.iter().enumerate() {
            if scenario.cluster.is_some() && !self.is_claim_of_hosts(written) {
                continue;
            }
            let path = format!("expectations[{index}]");
            if written.metric.is_some() {
                expectations.extend(self.metric_expectation(written, &path));
                continue;
            }
            let when = self.when(written, &faults, &path);
            let claim = self.docker_claim(written, requests, hosts, &path);
            let (Some((when, when_text)), Some((claim, text))) = (when, claim) else { continue };
            let when = match when {
                When::Within { fault, limit } => When::By(self.start + scenario.faults[fault].at.0 + limit),
                other => other,
            };
            let description = written.description.clone().unwrap_or_else(|| format!("{when_text}: {text}"));
            expectations.push(Expectation {
                description: description.into(),
                when,
                predicate: Predicate::Docker(claim),
                formerly: Name::default(),
            });
        }
        expectations
    }

    fn docker_claim(
        &mut self,
        written: &file::Expectation,
        requests: &[Requests],
        (hosts, has_images): (&[Name], bool),
        path: &str,
    ) -> Option<(Claim, String)> {
        if !self.one_observation(written, path) {
            return None;
        }
        if let Some(failed) = &written.failed_requests {
            let number = failed.traffic as usize;
            let Some(source) = requests.get(number) else {
                let message = format!("there is no traffic number {number}");
                self.error(&at(path, "failedRequests"), message, |error| error.expecting("an entry of \"traffic\""));
                return None;
            };
            let (at_least, at_most) = self.failed_shares(failed, &at(path, "failedRequests"));
            let share = per_mille_range(at_least, at_most);
            let text = format!("{share} of the requests to {} failed", source.container);
            return Some((Claim::FailedRequests { requests: number, at_least, at_most }, text));
        }
        if let Some(image) = &written.image {
            let claim = Claim::Image(self.image_claim(image, (hosts, has_images), &at(path, "image"))?);
            return Some((claim.clone(), claim.words()));
        }
        let Some(container) = &written.container else {
            self.error(path, "this condition needs a cluster".to_owned(), |error| {
                error.expecting("\"container\", \"image\" or \"failedRequests\"")
            });
            return None;
        };
        self.on_a_host(&container.name, hosts, &at(path, "container.name"))?;
        let restarts = (container.restarts_at_least, container.restarts_at_most);
        if container.state.is_none() && container.exit_code.is_none() && restarts == (None, None) {
            self.error(&at(path, "container"), "the condition always holds".to_owned(), |error| {
                error.expecting("state, exitCode, restartsAtLeast or restartsAtMost")
            });
        }
        let claim = Claim::Container {
            container: Name::new(&container.name),
            condition: container.state.map(condition),
            exit_code: container.exit_code,
            restarts,
        };
        let text = claim.words();
        Some((claim, text))
    }
}

fn condition(state: DockerState) -> Condition {
    match state {
        DockerState::Created => Condition::Is(Status::Created),
        DockerState::Running => Condition::Is(Status::Running),
        DockerState::Healthy => Condition::Has(Health::Healthy),
        DockerState::Unhealthy => Condition::Has(Health::Unhealthy),
        DockerState::Paused => Condition::Is(Status::Paused),
        DockerState::Restarting => Condition::Is(Status::Restarting),
        DockerState::Exited => Condition::Is(Status::Exited),
        DockerState::Missing => Condition::Missing,
    }
}

fn conduct(written: &DockerContainer) -> Conduct {
    let span = |span: Option<crate::units::Span>| span.map(|span| span.0);
    let need = |(name, need): (&String, &file::DockerNeed)| Need::new(name, span(need.exits_after), need.exit_code);
    Conduct {
        ready_after: span(written.ready_after),
        never_ready: written.never_ready,
        exits_after: span(written.exits_after),
        exit_code: written.exit_code,
        failing_runs: written.failing_runs,
        completes_after: span(written.completes_after),
        stops_after: span(written.stops_after).unwrap_or_default(),
        ignores_stop: written.ignores_stop,
        memory: written.memory.map_or(0, |bytes| bytes.0),
        image_health_check: None,
        needs: written.needs.iter().map(need).collect(),
    }
}
