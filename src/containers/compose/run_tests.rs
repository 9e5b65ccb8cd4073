//! Simulates small projects, and checks their verdicts.

use std::io::ErrorKind;

use super::results::ProjectResults;
use super::run::{add_kill, own_failures, plan, span};
use super::{Project, Request, load};
use crate::docker::host::{self, HostRecord, What};

/// The record of a project with the seed 1, and its results.
pub fn simulate(project: &Project) -> (HostRecord, ProjectResults) {
    let plan = plan(project, 1);
    let record = host::simulate(&plan);
    let results = ProjectResults::new(&plan, &record).unwrap();
    (record, results)
}

pub fn killing(mut project: Project, kill: &str) -> Project {
    add_kill(&mut project, kill).unwrap();
    project
}

/// Loads a file beside the folders `empty` and `app`, which has a Dockerfile.
fn loaded(text: &str, has_disk: bool) -> Result<Project, String> {
    let request = Request { files: vec!["c.yaml".to_owned()], folder_name: "x".to_owned(), ..Request::default() };
    let read = |path: &str| match path {
        "c.yaml" => Ok(text.as_bytes().to_vec()),
        "app/Dockerfile" if has_disk => Ok(b"FROM alpine AS base\n".to_vec()),
        "." | "app" | "empty" if has_disk => Err(ErrorKind::IsADirectory.into()),
        _ => Err(ErrorKind::NotFound.into()),
    };
    load(&request, &read, &|_| None).map_err(|errors| errors[0].message.clone())
}

/// A project with these services, in flow style, and further sections.
fn project(services: &str, rest: &str) -> Project {
    loaded(&format!("services: {{{services}}}\n{rest}"), true).unwrap()
}

/// The first reason why a project fails, or an empty text.
fn failure(project: &Project) -> String {
    let (record, results) = simulate(project);
    results.failures(&record.up, true, 2).into_iter().next().unwrap_or_default()
}

/// Steps that are 30 s apart.
fn steps(lines: &[&str]) -> String {
    let steps = lines.iter().zip(1..).map(|(line, number)| format!("{{at: {}s, run: '{line}'}}", number * 30));
    format!("x-sim: {{steps: [{}]}}", steps.collect::<Vec<_>>().join(", "))
}

#[test]
fn small_projects_get_their_verdicts() {
    let cases =
        std::fs::read_to_string(clustersim_test_support::repository().join("tests/compose/verdicts.txt")).unwrap();
    for line in cases.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (case, exits) = line.split_once(" => ").map_or((line, None), |(case, exits)| (case, exits.split_once(' ')));
        let (rest, expected) = case.rsplit_once(" |").map(|(rest, expected)| (rest, expected.trim())).unwrap();
        let project = rest.rsplit_once(" | ").map(|(services, sections)| project(services, sections)).unwrap();
        let found = failure(&project);
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{line}: {found:?}");
        if let Some((name, codes)) = exits {
            let service = simulate(&project).1.services.into_iter().find(|service| service.name == name).unwrap();
            assert_eq!(format!("{:?}", service.containers[0].exit_codes()), codes, "{line}");
        }
    }
}

#[test]
fn a_saved_project_fails_like_the_one_whose_build_context_was_missing() {
    let first = project("a: {build: gone}", "");
    assert_eq!(failure(&loaded(&first.resolved.to_string(), false).unwrap()), failure(&first));
    let built = project("a: {build: app}", "");
    assert_eq!(failure(&loaded(&built.resolved.to_string(), false).unwrap()), "");
}

const SHOP: &str = "db: {image: a}, api: {image: a, depends_on: {db: {condition: service_started, restart: true}}},
    web: {image: a, depends_on: [api]}";

/// The main events of containers after the first `up`.
fn events(lines: &[&str]) -> String {
    let project = project(SHOP, &steps(lines));
    let (record, _) = simulate(&project);
    let later = record.facts.iter().filter(|fact| fact.at.as_secs_f64() >= 30.0);
    let events = later.filter_map(|fact| {
        let What::Event(event) = &fact.what else { return None };
        let is_main = matches!(event.action.as_str(), "create" | "start" | "die" | "destroy" | "pause" | "unpause");
        is_main.then(|| format!("{} {}", event.action, &fact.subject[2..]))
    });
    events.collect::<Vec<_>>().join(", ")
}

#[test]
fn commands_of_docker_compose_follow_the_dependencies() {
    for (lines, expected) in [
        (&["docker compose restart db"][..], "die db-1, start db-1, die api-1, start api-1"),
        (&["docker-compose restart --no-deps db"], "die db-1, start db-1"),
        (&["docker compose stop db"], "die db-1"),
        (
            &["docker compose stop", "docker compose start api"],
            "die web-1, die api-1, die db-1, start db-1, start api-1",
        ),
        (&["docker compose down api"], "die web-1, destroy web-1, die api-1, destroy api-1"),
        (&["docker compose down web", "docker compose up -d"], "die web-1, destroy web-1, create web-1, start web-1"),
        (&["docker compose up -d"], ""),
        (&["docker compose up -d --force-recreate web"], "die web-1, destroy web-1, create web-1, start web-1"),
        (
            &["docker compose up -d --scale web=2", "docker compose up -d"],
            "create web-2, start web-2, die web-2, destroy web-2",
        ),
        (&["docker compose kill db", "docker compose rm -f"], "die db-1, destroy db-1"),
        (&["docker compose pause db", "docker compose unpause db"], "pause db-1, unpause db-1"),
    ] {
        assert_eq!(events(lines), expected, "{lines:?}");
    }
}

#[test]
fn wrong_commands_and_times_are_refused() {
    let error = |rest: &str| loaded(&format!("services: {{{SHOP}}}\n{rest}"), true).unwrap_err();
    assert_eq!(error(&steps(&["docker compose stop dbb"])), "no such service: dbb (did you mean db?)");
    assert!(error(&steps(&["docker compose -p y stop"])).starts_with("the project is named \"x\""));
    assert_eq!(error(&steps(&["docker ps"; 1001])), "1001 steps are more than the limit of 1000");
    for rest in ["x-sim: {duration: 9999999h}", "x-sim: {steps: [{at: 9999999h, kill: db}]}"] {
        assert!(error(rest).contains("limit of 100 years"), "{rest}");
    }
    assert!(add_kill(&mut project(SHOP, ""), "db@9999999h").is_err() && span("99999999999999999999w").is_err());
}

#[test]
fn an_endless_loop_is_given_up_and_a_quiet_stack_is_not() {
    let years = "x-sim: {duration: 11000d}";
    let (record, _) = simulate(&project("a: {image: a, command: 'false', restart: always}", years));
    assert!(record.overrun().unwrap().contains("the busiest container is x-a-1") && record.facts.len() < 100_000);
    let (record, results) = simulate(&project("a: {image: a, healthcheck: {test: a, interval: 1s}}", years));
    assert_eq!((record.overrun(), &results.services[0].wrong), (None, &None));
}

/// Services of which each needs the one before it, with `link` as further keys.
fn chain(length: usize, link: &str) -> Project {
    let service = |number: usize| {
        let link = if number == 0 { String::new() } else { link.replace("BEFORE", &format!("s{}", number - 1)) };
        format!("s{number}: {{image: a, healthcheck: {{test: a, interval: 5s}}, {link}}}")
    };
    project(&(0..length).map(service).collect::<Vec<_>>().join(", "), "")
}

#[test]
fn the_record_of_a_chain_grows_linearly() {
    let size = |length| {
        let (record, _) = simulate(&killing(chain(length, "x-sim: {needs: [BEFORE]}"), "s0@1m"));
        record.facts.len() + record.story.notes.iter().map(|note| note.text.len()).sum::<usize>()
    };
    assert!(size(120) < size(30) * 5);
}

#[test]
fn the_cause_comes_before_the_services_that_need_it() {
    let project = killing(chain(20, "x-sim: {needs: [BEFORE]}"), "s3@1m");
    assert_eq!(failure(&project), "s3 exited (137), and has no restart policy");
}

#[test]
fn described_faults_are_no_fault_of_the_file() {
    let described =
        project("a: {image: a, x-sim: {exitCode: 1}}, b: {image: a}", "x-sim: {steps: [{at: 9s, kill: b}]}");
    assert_ne!(failure(&described), "");
    let own = |project: &Project| own_failures(project, &plan(project, 1)).unwrap().len();
    assert_eq!((own(&described), own(&project("a: {image: a, command: 'false'}", ""))), (0, 1));
}

#[test]
fn docker_ps_shows_the_ports_of_a_service() {
    let project = project("web: {image: a, ports: ['8080:80', 90]}", &steps(&["docker ps --format {{.Ports}}"]));
    let (record, _) = simulate(&project);
    let printed = record.facts.iter().find_map(|fact| match &fact.what {
        What::Answer { stdout, .. } => Some(stdout.as_str()),
        _ => None,
    });
    assert_eq!(printed, Some("0.0.0.0:8080->80/tcp, 0.0.0.0:32768->90/tcp"));
}
