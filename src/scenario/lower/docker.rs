//! Lowers a scenario with a Docker host instead of a cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::text::per_mille_range;
use clustersim_base::{Duration, Name, Order, Time};
use clustersim_containers::compose::play;
use clustersim_containers::docker::command::Verb;
use clustersim_containers::docker::host::{Act, HostPlan, Machine};
use clustersim_containers::docker::program::{Behaviour, Exit, Need, OnStop, Without};
use clustersim_containers::docker::results::{Claim, Condition, Requests};
use clustersim_containers::docker::signal::Signal;
use clustersim_containers::docker::spec::DockerVersion;
use clustersim_containers::docker::state::{Health, Status};
use clustersim_manifest::{Concern, short, suggestion};
use clustersim_simulator::engine::docker::{Command, DockerPlan};
use clustersim_simulator::engine::plan::{Expectation, Plan, Predicate, When};

use super::faults::reboot;
use super::{Lowering, at, compose};
use crate::file::{self, DockerContainer, DockerHost, DockerState, Scenario};

impl Lowering<'_> {
    pub fn docker(&mut self, scenario: &Scenario, written: &DockerHost) -> Plan {
        self.nothing_of_kubernetes(scenario);
        let usual = Machine::default();
        let version = written.docker_version.0;
        let (mut acts, commands) = self.docker_commands(scenario, version);
        let mut words: Vec<(Time, String)> =
            commands.iter().map(|command| (command.at, command.line.clone())).collect();
        let project = self.compose(scenario, written);
        if let Some(project) = &project {
            acts.extend(project.settings.steps.iter().cloned());
            words.extend(compose::steps(project));
        }
        for (index, fault) in scenario.faults.iter().enumerate() {
            for (at, act, description) in self.docker_fault(fault, &format!("faults[{index}]")) {
                acts.push((at, act));
                words.extend(description.map(|description| (at, description)));
            }
        }
        acts.order_by_key(|(at, _)| *at);
        words.order_by_key(|(at, _)| *at);
        let behaviours: BTreeMap<Name, Behaviour> =
            written.containers.iter().map(|(name, written)| (Name::new(name), behaviour(written))).collect();
        let host = HostPlan {
            version,
            seed: Seed(scenario.seed),
            machine: Machine {
                cpus: written.cpus.unwrap_or(usual.cpus),
                memory: written.memory.map_or(usual.memory, |bytes| bytes.0),
                live_restore: written.live_restore,
            },
            acts,
            behaviours,
            services: project.as_ref().map_or_else(Vec::new, play::services),
            until: Time::ZERO + self.duration,
            calibration: self.calibration(scenario),
            ..HostPlan::default()
        };
        self.unknown_containers(scenario, written, &host);
        let requests = self.docker_requests(scenario);
        let mut expectations = self.docker_expectations(scenario, &requests);
        expectations.extend(project.iter().flat_map(compose::implied));
        Plan {
            duration: self.duration,
            expectations,
            docker: Some(Arc::new(DockerPlan { host, commands, requests, acts: words })),
            ..Plan::nothing(Name::new(&scenario.name), Name::new(&scenario.description), scenario.seed, self.start)
        }
    }

    /// Warns of faults, traffic and behaviours for containers that nothing creates.
    fn unknown_containers(&mut self, scenario: &Scenario, written: &DockerHost, host: &HostPlan) {
        let specs = host.services.iter().flat_map(|service| &service.containers);
        let mut known: Vec<&str> = specs.map(|spec| spec.name.as_str()).collect();
        for (_, act) in &host.acts {
            let Act::Command(command) = act else { continue };
            if let Verb::Create(spec) | Verb::Run { spec, .. } = &command.verb {
                known.push(&spec.name);
            } else if let Verb::Rename { to, .. } = &command.verb {
                known.push(to);
            }
        }
        let crashes = scenario.faults.iter().enumerate().filter_map(|(index, fault)| {
            Some((&fault.container_crash.as_ref()?.workload, format!("faults[{index}].containerCrash.workload")))
        });
        let traffic =
            scenario.traffic.iter().enumerate().map(|(index, it)| (&it.service, format!("traffic[{index}].service")));
        let described = written.containers.keys().map(|name| (name, at("docker.containers", name)));
        // The engine numbers containers without a name.
        let exists = |name: &str| known.contains(&name) || name.starts_with("container-") && known.contains(&"");
        for (name, path) in crashes.chain(traffic).chain(described).filter(|(name, _)| !exists(name)) {
            let service = host.services.iter().find(|service| service.name.as_str() == *name);
            let hint = match service.and_then(|service| service.containers.first()) {
                Some(spec) => format!(" (did you mean {}?)", spec.name),
                None => suggestion(name, known.iter().copied()),
            };
            self.warn(Concern::Mistake, &path, format!("no container is named {}{hint}", short(name)));
        }
    }

    fn nothing_of_kubernetes(&mut self, scenario: &Scenario) {
        let given = [
            ("cluster", scenario.cluster.is_some()),
            ("trace", scenario.trace.is_some()),
            ("policy", scenario.policy.is_some()),
            ("workload", !scenario.workload.is_empty()),
            ("build", !scenario.build.is_empty()),
            ("workloadAt", scenario.workload_at.is_some()),
            ("imported", scenario.imported.is_some()),
            ("initial", scenario.initial == file::Initial::Running),
            ("behaviours", !scenario.behaviours.is_empty()),
            ("metrics", !scenario.metrics.is_empty()),
            ("webhooks", !scenario.webhooks.is_empty()),
            ("etcdClients", !scenario.etcd_clients.is_empty()),
        ];
        for (path, _) in given.into_iter().filter(|(_, given)| *given) {
            let message = "this field cannot be combined with a Docker host".to_owned();
            self.error(path, message, |error| error.expecting("a scenario without \"docker\""));
        }
    }

    fn docker_commands(&mut self, scenario: &Scenario, version: DockerVersion) -> (Vec<(Time, Act)>, Vec<Command>) {
        let (mut acts, mut commands) = (Vec::new(), Vec::new());
        for (index, step) in scenario.steps.iter().enumerate() {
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
            let Some(line) = &step.run else {
                self.error(&path, "the command is missing".to_owned(), |error| {
                    error.expecting("for example \"run\": \"docker restart web\"")
                });
                continue;
            };
            match Act::parse(line, version) {
                Ok(act) => {
                    let answers = matches!(act, Act::Command(_) | Act::Compose(_));
                    commands.push(Command { at: when, line: line.clone(), may_fail: step.may_fail, answers });
                    acts.push((when, act));
                }
                Err(refusal) => {
                    let message = refusal.text.lines().next().unwrap_or_default().to_owned();
                    self.error(&at(&path, "run"), message, |error| error.expecting("a command that docker accepts"));
                }
            }
        }
        (acts, commands)
    }

    /// What a fault does, with its description.
    fn docker_fault(&mut self, fault: &file::Fault, path: &str) -> Vec<(Time, Act, Option<String>)> {
        let begins = Time::ZERO + self.instant(fault.at, &at(path, "at")).since(self.start);
        let lasts = fault.lasts.map(|span| span.0).or(fault.until.map(|until| until.0.saturating_sub(fault.at.0)));
        if fault.every.is_some() || fault.spread_over.is_some() {
            self.error(path, "faults of a Docker host have one time".to_owned(), |error| {
                error.expecting("a fault without \"every\" and \"spreadOver\"")
            });
        }
        let given: Vec<(&str, bool)> = fault.given();
        if !self.exactly_one(&given, "the kind of the fault", path) {
            return Vec::new();
        }
        let places = fault.power_loss.as_ref().or(fault.reboot.as_ref());
        if places.is_some_and(|places| *places != file::Places::default()) {
            self.error(path, "there is only one machine".to_owned(), |error| {
                error.expecting("\"powerLoss\": {} or \"reboot\": {}")
            });
        }
        if fault.power_loss.is_some() {
            let mut acts = vec![(begins, Act::LosePower, Some("the machine loses power".to_owned()))];
            acts.extend(lasts.map(|span| (begins + span, Act::StartEngine, Some("the machine boots".to_owned()))));
            return acts;
        }
        if fault.reboot.is_some() {
            let boots = begins + lasts.unwrap_or(reboot::USUAL);
            return vec![
                (begins, Act::EndEngine(Signal::TERM), Some("the machine restarts".to_owned())),
                (boots, Act::LosePower, None),
                (boots, Act::StartEngine, None),
            ];
        }
        if let Some(crash) = &fault.container_crash {
            let code = crash.exit_code.unwrap_or(if crash.oom_killed { Signal::KILL.exit_code() } else { 1 });
            let container = Name::new(&crash.workload);
            let how = if crash.oom_killed { "is killed for lack of memory" } else { "crashes" };
            let description = Some(format!("{container} {how}"));
            return vec![(begins, Act::Crash { container, code, out_of_memory: crash.oom_killed }, description)];
        }
        self.error(path, "this fault needs a cluster".to_owned(), |error| {
            error.expecting("powerLoss, reboot or containerCrash, or a step such as \"run\": \"docker kill web\"")
        });
        Vec::new()
    }

    fn docker_requests(&mut self, scenario: &Scenario) -> Vec<Requests> {
        let mut requests = Vec::new();
        for (index, traffic) in scenario.traffic.iter().enumerate() {
            let path = format!("traffic[{index}]");
            let given = [
                ("namespace", traffic.namespace.is_some()),
                ("timeout", traffic.timeout.is_some()),
                ("from", traffic.from.is_some()),
                ("clients", traffic.clients.is_some()),
                ("thinkTime", traffic.think_time.is_some()),
                ("keepAlive", traffic.keep_alive.is_some()),
                ("retries", traffic.retries.is_some()),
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
            let relative = |at: Time| Time::ZERO + at.since(self.start);
            requests.push(Requests {
                container: Name::new(&traffic.service),
                rate_milli: rate.0,
                start: relative(start),
                end: relative(end),
            });
        }
        requests
    }

    fn docker_expectations(&mut self, scenario: &Scenario, requests: &[Requests]) -> Vec<Expectation> {
        let faults: Vec<usize> = (0..scenario.faults.len()).collect();
        let mut expectations = Vec::new();
        for (index, written) in scenario.expectations.iter().enumerate() {
            let path = format!("expectations[{index}]");
            let when = self.when(written, &faults, &path);
            let claim = self.docker_claim(written, requests, &path);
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
        let Some(container) = &written.container else {
            self.error(path, "this condition needs a cluster".to_owned(), |error| {
                error.expecting("\"container\" or \"failedRequests\"")
            });
            return None;
        };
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

fn behaviour(written: &DockerContainer) -> Behaviour {
    let usual = Behaviour::default();
    let need = |(name, need): (&String, &file::DockerNeed)| {
        let code = need.exit_code.unwrap_or(1);
        let exits = |span: crate::units::Span| Without::Exits(Exit { after: span.0, code });
        Need { container: Name::new(name), without: need.exits_after.map_or(Without::Unready, exits) }
    };
    let ready_after = written.ready_after.map(|span| span.0).or(usual.ready_after);
    Behaviour {
        ready_after: ready_after.filter(|_| !written.never_ready),
        exit: written.exits_after.map(|span| Exit { after: span.0, code: written.exit_code }),
        failing_runs: written.failing_runs,
        completes_after: None,
        on_stop: match written.ignores_stop {
            true => OnStop::Ignores,
            false => OnStop::Exits(Exit { after: written.stops_after.map_or(Duration::ZERO, |span| span.0), code: 0 }),
        },
        memory: written.memory.map_or(0, |bytes| bytes.0),
        needs: written.needs.iter().map(need).collect(),
    }
}
