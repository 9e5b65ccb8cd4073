//! Whole hosts: what `docker compose up` does, described behaviours, and differences of releases.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Name, Time};

use super::host::{Act, Condition, Dependency, HostFact, HostPlan, HostRecord, Service, UpResult, What, simulate};
use super::program::{Behaviour, Exit, Need, OnStop, Program, Without};
use super::results::{Claim, Condition as ContainerIs, HostResults, Requests, describe};
use super::signal::Signal;
use super::spec::{ContainerSpec, DockerVersion, HealthCheck, Image, RestartPolicy};
use super::state::{Health, Status};

fn server(name: &str, behaviour: Behaviour) -> ContainerSpec {
    let mut spec = ContainerSpec::new(name, "some/server", Program::Behaviour(behaviour));
    let mut check = HealthCheck::new(vec!["check".to_owned()]);
    check.interval = Duration::from_secs(1);
    check.retries = 2;
    spec.health = Some(check);
    spec
}

fn service(name: &str, spec: ContainerSpec, depends_on: Vec<Dependency>) -> Service {
    Service { name: Name::new(name), containers: vec![spec], depends_on, ..Service::default() }
}

fn exits(after: u64, code: i32) -> Behaviour {
    let exit = Some(Exit { after: Duration::from_secs(after), code });
    Behaviour { exit, ..Behaviour::default() }
}

fn typed(commands: &[(u64, &str)], version: DockerVersion) -> Vec<(Time, Act)> {
    let act = |line: &str| Act::parse(line, version).unwrap_or_else(|refusal| panic!("{line}: {refusal}"));
    commands.iter().map(|(at, line)| (Time::from_millis(*at), act(line))).collect()
}

/// The times of an event of a container, in seconds.
fn times(record: &HostRecord, container: &str, action: &str) -> Vec<f64> {
    let is_it = |fact: &&HostFact| match &fact.what {
        What::Event(event) => fact.subject == *container && event.action == action,
        _ => false,
    };
    record.facts.iter().filter(is_it).map(|fact| fact.at.as_secs_f64()).collect()
}

fn status(record: &HostRecord, container: &str) -> Option<Status> {
    record.containers.iter().find(|(name, _)| *name == *container).map(|(_, state)| state.status)
}

#[test]
fn up_starts_services_when_their_dependencies_meet_the_conditions() {
    let db = service("db", server("db-1", Behaviour::default()), Vec::new());
    let migrate = service("migrate", server("migrate-1", exits(3, 0)), vec![Dependency::new("db", Condition::Healthy)]);
    let needs = vec![
        Dependency::new("migrate", Condition::CompletedSuccessfully),
        Dependency::new("cache", Condition::Started),
    ];
    let web = service("web", server("web-1", Behaviour::default()), needs);
    let cache = service("cache", server("cache-1", Behaviour::default()), Vec::new());
    let record = simulate(&HostPlan { services: vec![web, migrate, db, cache], ..HostPlan::default() });

    let start = |name: &str| times(&record, name, "start")[0];
    let healthy = times(&record, "db-1", "health_status: healthy")[0];
    let completed = times(&record, "migrate-1", "die")[0];
    assert!((start("db-1") - start("cache-1")).abs() < 0.2, "services without dependencies start together");
    assert!(healthy < start("migrate-1") && start("migrate-1") < healthy + 1.0);
    assert!(completed < start("web-1") && start("web-1") < completed + 1.0);
    let last_create = times(&record, "web-1", "create")[0];
    assert!(last_create < start("db-1"), "all containers exist before the first one starts");
    assert!(matches!(record.up, UpResult::Started(_)), "{:?}", record.up);
}

#[test]
fn up_fails_with_the_words_of_docker_compose() {
    let cases = [
        (exits(1, 3), Condition::CompletedSuccessfully, "service \"db\" didn't complete successfully: exit 3"),
        (exits(1, 3), Condition::Healthy, "dependency failed to start: container db-1 exited (3)"),
        (
            Behaviour { ready_after: None, ..Behaviour::default() },
            Condition::Healthy,
            "dependency failed to start: container db-1 is unhealthy",
        ),
    ];
    for (behaviour, condition, expected) in cases {
        let db = service("db", server("db-1", behaviour.clone()), Vec::new());
        let mut dependency = Dependency::new("db", condition);
        let web = |dependency| service("web", server("web-1", Behaviour::default()), vec![dependency]);
        let plan = |web| HostPlan { services: vec![db.clone(), web], ..HostPlan::default() };
        let record = simulate(&plan(web(dependency.clone())));
        let UpResult::Failed { message, .. } = &record.up else { panic!("{:?}", record.up) };
        assert_eq!(message, expected);
        assert_eq!(status(&record, "web-1"), Some(Status::Created));

        dependency.required = false;
        let record = simulate(&plan(web(dependency)));
        assert_eq!(status(&record, "web-1"), Some(Status::Running), "a dependency that is not required is skipped");
    }
    let mut db = server("db-1", Behaviour::default());
    db.health = None;
    let web = service("web", server("web-1", Behaviour::default()), vec![Dependency::new("db", Condition::Healthy)]);
    let record = simulate(&HostPlan { services: vec![service("db", db, Vec::new()), web], ..HostPlan::default() });
    let UpResult::Failed { message, .. } = &record.up else { panic!("{:?}", record.up) };
    assert_eq!(message, "dependency failed to start: container db-1 has no healthcheck configured");
}

#[test]
fn a_program_ends_without_the_container_that_it_needs() {
    let without = Without::Exits(Exit { after: Duration::from_secs(3), code: 1 });
    let mut web = server(
        "web-1",
        Behaviour { needs: vec![Need { container: Name::new("db-1"), without }], ..Behaviour::default() },
    );
    web.restart = RestartPolicy::Always;
    let version = DockerVersion::default();
    let record = simulate(&HostPlan {
        services: vec![
            service("db", server("db-1", Behaviour::default()), Vec::new()),
            service("web", web, Vec::new()),
        ],
        acts: typed(&[(10_000, "docker kill db-1"), (20_000, "docker start db-1")], version),
        until: Time::from_secs(40),
        ..HostPlan::default()
    });
    let ends = times(&record, "web-1", "die");
    assert!((13.0..13.2).contains(&ends[0]), "{ends:?}");
    assert!(ends.iter().all(|at| *at < 22.5), "it runs on when the database is back: {ends:?}");
    assert_eq!(status(&record, "web-1"), Some(Status::Running));
    assert_eq!(record.containers[1].1.health, Some(Health::Healthy));
    let mut serves = record.facts.iter().filter(|fact| fact.subject == *"web-1").filter_map(|fact| match fact.what {
        What::Serves(serves) => Some(serves),
        _ => None,
    });
    assert_eq!(serves.next_back(), Some(true), "it serves again when the database is ready");
}

#[test]
fn a_program_that_ignores_the_stop_signal_is_killed_after_the_grace_period() {
    let stubborn = Behaviour { on_stop: OnStop::Ignores, ..Behaviour::default() };
    let record = simulate(&HostPlan {
        services: vec![service("db", server("db-1", stubborn), Vec::new())],
        acts: typed(&[(5_000, "docker stop db-1")], DockerVersion::default()),
        ..HostPlan::default()
    });
    let kills = times(&record, "db-1", "kill");
    assert!((kills[1] - kills[0] - 10.0).abs() < 0.1, "{kills:?}");
    assert_eq!(record.containers[0].1.exit_code, 137);
}

#[test]
fn a_program_that_needs_more_memory_than_its_limit_is_killed_when_it_is_ready() {
    let mut spec = server("db-1", Behaviour { memory: 200 << 20, ..Behaviour::default() });
    spec.limits.memory = Some(100 << 20);
    let record = simulate(&HostPlan { services: vec![service("db", spec, Vec::new())], ..HostPlan::default() });
    let state = &record.containers[0].1;
    assert_eq!((state.status, state.exit_code), (Status::Exited, 137));
    assert!(state.finished_at.unwrap() - state.started_at.unwrap() == Duration::from_secs(2));
}

#[test]
fn releases_differ_in_what_starts_with_the_engine() {
    for (version, expected) in [(DockerVersion::V20_10, Status::Running), (DockerVersion::Current, Status::Exited)] {
        let mut acts = typed(
            &[(0, "docker run -d --name job --restart on-failure busybox sleep 1000"), (2_000, "docker kill job")],
            version,
        );
        acts.push((Time::from_secs(3), Act::EndEngine(Signal::TERM)));
        acts.push((Time::from_secs(20), Act::StartEngine));
        let record = simulate(&HostPlan { version, acts, ..HostPlan::default() });
        assert_eq!(status(&record, "job"), Some(expected), "{version:?}");
    }
}

#[test]
fn newer_releases_probe_more_often_in_the_start_period() {
    let line =
        "docker run -d --name db --health-cmd true --health-interval 20s --health-start-period 30s busybox sleep 99";
    for (version, expected) in [(DockerVersion::V20_10, 20.0), (DockerVersion::Current, 5.0)] {
        let record = simulate(&HostPlan { version, acts: typed(&[(0, line)], version), ..HostPlan::default() });
        let after = times(&record, "db", "health_status: healthy")[0] - times(&record, "db", "start")[0];
        assert!((after - expected).abs() < 0.2, "{version:?}: healthy after {after} s");
    }
}

#[test]
fn software_of_an_unknown_image_is_assumed_to_run_on() {
    let version = DockerVersion::default();
    let acts = typed(&[(0, "docker run -d --name web nginx"), (9, "docker run -d --name api node server.js")], version);
    let record = simulate(&HostPlan { acts: acts.clone(), ..HostPlan::default() });
    assert_eq!(status(&record, "web"), Some(Status::Running));
    assert_eq!(status(&record, "api"), Some(Status::Running));

    let images = [("nginx", Image::default()), ("node", Image::default())];
    let images = images.map(|(name, image)| (name.to_owned(), image)).into();
    let record = simulate(&HostPlan { acts, images, ..HostPlan::default() });
    let answers: Vec<(i32, &str)> = record
        .facts
        .iter()
        .filter_map(|fact| match &fact.what {
            What::Answer { code, stderr, .. } => Some((*code, stderr.lines().next().unwrap_or_default())),
            _ => None,
        })
        .collect();
    assert_eq!(answers[0], (125, "docker: Error response from daemon: No command specified."));
    assert_eq!(answers[1].0, 127, "{answers:?}");
}

#[test]
fn equal_plans_give_equal_records() {
    let plan = |seed| {
        let mut worker = server("worker-1", exits(1, 1));
        worker.restart = RestartPolicy::OnFailure { max_retries: 4 };
        let db = service("db", server("db-1", Behaviour::default()), Vec::new());
        let acts = typed(
            &[
                (4_000, "docker run --rm --name job -m 16m busybox dd if=/dev/zero of=/dev/null bs=64M count=1"),
                (9_000, "docker restart db-1"),
            ],
            DockerVersion::default(),
        );
        let needs = vec![Dependency::new("db", Condition::Healthy)];
        let services = vec![db, service("worker", worker, needs)];
        let plan = HostPlan { services, acts, seed: Seed(seed), ..HostPlan::default() };
        serde_json::to_string(&simulate(&plan)).expect("a record can be written as JSON")
    };
    assert_eq!(plan(1), plan(1));
    assert_ne!(plan(1), plan(2));
}

#[test]
fn commands_are_refused_in_the_words_of_the_client() {
    for (line, code, expected) in [
        ("docker run --nosuchflag busybox", 125, "unknown flag: --nosuchflag"),
        ("docker run -d --restart sometimes busybox", 125, "invalid restart policy 'sometimes'"),
        ("docker run --health-cmd x --health-interval soon busybox", 125, "invalid argument \"soon\""),
        ("docker stop", 1, "requires at least 1 argument."),
        ("docker stpo web", 1, "did you mean \"stop\"?"),
        ("podman run busybox", 1, "does not begin with \"docker\""),
        ("docker run -m lots busybox", 125, "invalid argument \"lots\""),
        ("docker run busybox sh -c 'a", 1, "not closed"),
    ] {
        let refusal = Act::parse(line, DockerVersion::default()).expect_err(line);
        assert_eq!(refusal.code, code, "{line}");
        assert!(refusal.text.contains(expected), "{line}: {refusal}");
    }
}

#[test]
fn after_a_loss_of_power_policies_decide_what_runs() {
    let version = DockerVersion::default();
    let run = |name: &str, policy: &str| format!("docker run -d --name {name} --restart {policy} nginx");
    let lines =
        [run("on", "always"), run("off", "no"), run("stopped", "unless-stopped"), run("kept", "unless-stopped")];
    let mut commands: Vec<(u64, &str)> = lines.iter().map(|line| (0, line.as_str())).collect();
    commands.push((3_000, "docker stop stopped"));
    let mut acts = typed(&commands, version);
    acts.extend([(Time::from_secs(10), Act::LosePower), (Time::from_secs(20), Act::StartEngine)]);
    let record = simulate(&HostPlan { acts, ..HostPlan::default() });
    let state =
        |name: &str| record.containers.iter().find(|(known, _)| *known == *name).map(|(_, state)| state).unwrap();
    assert_eq!(state("on").status, Status::Running);
    assert_eq!(state("kept").status, Status::Running);
    assert_eq!(state("stopped").status, Status::Exited);
    assert_eq!((state("off").status, state("off").exit_code), (Status::Exited, 255));
    let serves: Vec<(f64, bool)> = record
        .facts
        .iter()
        .filter(|fact| fact.subject == *"on")
        .filter_map(|fact| match fact.what {
            What::Serves(serves) => Some((fact.at.as_secs_f64(), serves)),
            _ => None,
        })
        .collect();
    assert_eq!(serves.iter().map(|(_, serves)| *serves).collect::<Vec<_>>(), [true, false, true]);
    assert_eq!(serves[1].0, 10.0);
}

#[test]
fn systemd_restarts_the_engine() {
    let version = DockerVersion::default();
    let commands = [(0, "docker run -d --name web --restart always nginx"), (5_000, "systemctl restart docker")];
    let record = simulate(&HostPlan { acts: typed(&commands, version), ..HostPlan::default() });
    assert_eq!(times(&record, "web", "start").len(), 2);
    assert!(record.facts.iter().any(|fact| fact.what == What::EngineReady));
    assert!(Act::parse("systemctl reload docker", version).is_err());
}

#[test]
fn requests_fail_while_their_container_does_not_serve() {
    let version = DockerVersion::default();
    let commands = [
        (0, "docker run -d --name web --restart always nginx"),
        (20_000, "docker pause web"),
        (30_000, "docker unpause web"),
    ];
    let record =
        simulate(&HostPlan { acts: typed(&commands, version), until: Time::from_secs(60), ..HostPlan::default() });
    let web = Name::new("web");
    let (start, end) = (Time::from_secs(10), Time::from_secs(60));
    let requests = [Requests { container: web.clone(), rate_milli: 100_000, start, end }];
    let results = HostResults::new(record, &requests, Vec::new(), Seed(1));
    let served = &results.requests[0];
    assert!((4_700..5_300).contains(&served.sent), "{}", served.sent);
    assert!((900..1_100).contains(&served.failed.len()), "{}", served.failed.len());
    assert!((9.9..10.1).contains(&served.longest_gap.as_secs_f64()), "{}", served.longest_gap);

    let claim = |condition| Claim::Container {
        container: web.clone(),
        condition: Some(condition),
        exit_code: None,
        restarts: (None, Some(0)),
    };
    assert!(results.judge(&claim(ContainerIs::Is(Status::Paused)), Time::from_secs(25)).0);
    assert_eq!(results.judge(&claim(ContainerIs::Is(Status::Paused)), end), (false, "running".to_owned()));
    assert!(results.judge(&claim(ContainerIs::Missing), Time::ZERO).0);
    assert_eq!(claim(ContainerIs::Is(Status::Exited)).words(), "web has exited and was not restarted");
    let failed = |at_most| results.judge(&Claim::FailedRequests { requests: 0, at_least: 0, at_most }, end).0;
    assert!(failed(250) && !failed(100));
    assert!(results.judge(&Claim::FailedRequests { requests: 0, at_least: 0, at_most: 0 }, Time::from_secs(19)).0);
}

#[test]
fn the_life_of_a_container_has_its_exits_and_its_last_name() {
    let version = DockerVersion::default();
    let commands = [
        (0, "docker run -d --name job --restart on-failure:2 busybox sh -c 'sleep 1; exit 4'"),
        (500, "docker rename job work"),
        (9_000, "docker run --rm --name once busybox false"),
    ];
    let record = simulate(&HostPlan { acts: typed(&commands, version), ..HostPlan::default() });
    let lives = HostResults::new(record, &[], Vec::new(), Seed(1)).lives();
    assert_eq!((lives[0].name.as_str(), lives[0].starts.len(), lives[0].exit_codes()), ("work", 3, vec![4; 3]));
    assert_eq!(lives[0].state.as_ref().map(describe).unwrap(), "exited (4), restarted twice");
    assert_eq!((lives[1].name.as_str(), lives[1].exit_codes(), &lives[1].state), ("once", vec![1], &None));
}

/// A start and an end of each run, and flags that fit the status, whatever people type.
#[test]
fn random_commands_leave_a_consistent_host() {
    let version = DockerVersion::default();
    let commands = [
        "docker run -d --name c1 --restart always busybox sh -c 'sleep 1; exit 1'",
        "docker run -d --name c1 --rm busybox sleep 4",
        "docker run -d --name c2 --restart on-failure:2 --health-cmd true --health-interval 1s busybox sleep 3",
        "docker run -d --name c2 --init busybox sh -c \"trap 'exit 3' TERM; sleep 50 & wait\"",
        "docker start c1",
        "docker stop -t 1 c1",
        "docker restart -t 0 c1 c2",
        "docker kill c2",
        "docker kill -s USR1 c1",
        "docker pause c1",
        "docker unpause c1",
        "docker exec c2 sleep 1",
        "docker update --restart always c2",
        "docker rm c1",
        "docker rm -f c2",
        "docker wait c1",
        "systemctl restart docker",
    ];
    for seed in 0..150 {
        let mut stream = Seed(seed).stream("commands");
        let mut acts: Vec<(u64, &str)> =
            (0..25).map(|_| (stream.below(20_000), commands[stream.index(commands.len())])).collect();
        acts.sort_unstable();
        let plan = HostPlan { seed: Seed(seed), acts: typed(&acts, version), ..HostPlan::default() };
        let record = simulate(&plan);
        let mut runs: clustersim_base::SortedMap<&Name, i32> = Default::default();
        for HostFact { at, subject, what } in &record.facts {
            let place = || format!("seed {seed}, {subject} at {at}: {acts:?}");
            match what {
                What::Event(event) if event.action == "start" => *runs.entry(subject).or_default() += 1,
                What::Event(event) if event.action == "die" => *runs.entry(subject).or_default() -= 1,
                What::State(Some(state)) => {
                    let is_up = matches!(state.status, Status::Running | Status::Paused | Status::Restarting);
                    assert_eq!(state.running, is_up, "{state:?}, {}", place());
                    assert_eq!(state.paused, state.status == Status::Paused, "{state:?}, {}", place());
                    assert_eq!(state.restarting, state.status == Status::Restarting, "{state:?}, {}", place());
                }
                _ => {}
            }
            let open = runs.get(subject).copied().unwrap_or(0);
            assert!((0..=1).contains(&open), "{open} runs, {}", place());
        }
        let returns = |line: &str| line.starts_with("docker") && !line.starts_with("docker wait");
        let typed = acts.iter().filter(|(_, line)| returns(line)).count();
        let answered = record.facts.iter().filter(|fact| match &fact.what {
            What::Answer { command, .. } => returns(command),
            _ => false,
        });
        assert_eq!(answered.count(), typed, "seed {seed}: a command got no answer: {acts:?}");
    }
}

#[test]
fn an_attached_command_prints_what_the_container_does_and_has_its_exit_code() {
    let version = DockerVersion::default();
    let commands = [
        (0, "docker run --name job busybox sh -c 'echo working; sleep 1; exit 3'"),
        (5_000, "docker start -a job"),
        (9_000, "docker start job"),
    ];
    let record = simulate(&HostPlan { acts: typed(&commands, version), ..HostPlan::default() });
    let answers: Vec<(i32, &str)> = record
        .facts
        .iter()
        .filter_map(|fact| match &fact.what {
            What::Answer { code, stdout, .. } => Some((*code, stdout.as_str())),
            _ => None,
        })
        .collect();
    assert_eq!(answers, [(3, "working"), (3, "working"), (0, "job")]);
}
