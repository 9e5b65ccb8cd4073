//! Simulates small projects, and checks their verdicts and summaries.

use std::io::ErrorKind;

use clustersim_base::Duration;

use super::play::{Options, kill_at, play, span, undisturbed};
use super::{Project, Request, Summary, load};
use crate::docker::host::What;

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
    let played = play(project, Options::default());
    let summary = Summary::new(&played);
    assert_eq!(summary.held(), summary.failures().is_empty());
    summary.failures().into_iter().next().unwrap_or_default()
}

#[track_caller]
fn assert_fails(services: &str, rest: &str, expected: &str) {
    let found = failure(&project(services, rest));
    assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{services} {rest}: {found:?}");
}

/// The exit codes of the first container of a service.
fn exits(project: &Project, name: &str) -> Vec<i32> {
    let played = play(project, Options::default());
    let service = Summary::new(&played).services.into_iter().find(|service| service.name == name).unwrap();
    service.containers[0].exits.iter().map(|exit| exit.code).collect()
}

/// Steps that are 30 s apart.
fn steps(lines: &[&str]) -> String {
    let steps = lines.iter().zip(1..).map(|(line, number)| format!("{{at: {}s, run: '{line}'}}", number * 30));
    format!("x-sim: {{steps: [{}]}}", steps.collect::<Vec<_>>().join(", "))
}

#[test]
fn a_service_that_cannot_start_fails_with_the_words_of_docker() {
    for (keys, expected) in [
        ("image: 'shop/web:${TAG}'", "unable to get image 'shop/web:': Error response from daemon: invalid reference"),
        ("image: Shop/Web", "repository name must be lowercase"),
        ("image: a, pre_start: [{image: 'a b'}]", "unable to get image 'a b'"),
        ("build: {context: app, tags: ['a:']}", "invalid tag \"a:\""),
        ("build: gone", "unable to prepare context: path \"gone\" not found"),
        ("build: app/Dockerfile", "unable to prepare context: path \"app/Dockerfile\" not found"),
        ("build: app, image: Shop/web", ""),
        ("build: empty", "open empty/Dockerfile: no such file or directory"),
        ("build: {context: app, target: prod}", "target stage \"prod\" could not be found"),
        ("build: {context: app, target: base}", ""),
        ("build: {context: empty, dockerfile_inline: FROM a}", ""),
        ("build: 'https://example.com/a.git'", ""),
        ("build: gone, image: shop/web", ""),
        ("build: gone, image: shop/web, pull_policy: build", "path \"gone\" not found"),
        ("image: a, scale: 2, ports: ['80:80']", "Bind for 0.0.0.0:80 failed: port is already allocated"),
        ("image: a, scale: 2, ports: ['80-81:80']", ""),
        ("image: a, scale: 3, ports: ['80-81:80']", "all ports are allocated"),
        ("image: a, ports: ['80:80', '0.0.0.0:80:80', '80:80/udp']", ""),
        ("image: a, network_mode: 'container:b', ports: ['80:80']", "conflicting options: port publishing"),
        ("image: a, entrypoint: ['npm start']", "exec: \"npm start\": executable file not found in $PATH"),
        ("image: a, healthcheck: {test: a, interval: 5us}", "Interval in Healthcheck cannot be less than 1ms"),
        ("image: a/a, command: ['npm start']", ""),
        ("image: a, post_start: [{command: 'false'}]", "up failed: a hook exited with status 1"),
        ("image: a, pre_start: [{command: sh -c 'exit 3'}]", "pre_start[0] exited with code 3"),
        ("image: a, pre_start: [{command: migrate}]", ""),
    ] {
        assert_fails(&format!("a: {{{keys}}}"), "", expected);
    }
    let clash = project("a: {image: a, ports: ['80:80']}, b: {image: a, ports: ['127.0.0.1:80:81']}", "");
    assert!(clash.warnings[0].message.ends_with("since service a publishes it, too"));
    assert!(failure(&clash).contains("port is already allocated"));
    assert_fails("Web: {build: app}", "", "unable to get image 'x-Web'");
    assert_fails("a: {image: a}, b: {image: a, container_name: x-a-1}", "", "\"/x-a-1\" is already in use");
}

#[test]
fn a_saved_project_fails_like_the_one_whose_build_context_was_missing() {
    let first = project("a: {build: gone}", "");
    assert_eq!(failure(&loaded(&first.resolved.to_string(), false).unwrap()), failure(&first));
    let built = project("a: {build: app}", "");
    assert_eq!(failure(&loaded(&built.resolved.to_string(), false).unwrap()), "");
}

#[test]
fn an_address_belongs_to_one_running_container_and_lies_in_its_subnet() {
    let networks = |other: &str| {
        format!(
            "networks: {{n: {{ipam: {{config: [{{subnet: 10.0.0.0/24}}]}}}}, m: {{ipam: {{config: [{{subnet: {other}}}]}}}}}}"
        )
    };
    for (keys, subnet, expected) in [
        ("networks: {n: {ipv4_address: 10.0.0.5}}", "10.0.1.0/24", "Address already in use"),
        ("networks: {n: {ipv4_address: 10.0.0.6}}", "10.0.1.0/24", ""),
        ("networks: {n: {ipv4_address: 10.0.0.1}}", "10.0.1.0/24", "Address already in use"),
        ("networks: {n: {ipv4_address: 10.0.1.6}}", "10.0.1.0/24", "no configured subnet contains IP address 10.0.1.6"),
        ("networks: {n: {ipv4_address: 10.0.0.300}}", "10.0.1.0/24", "invalid IPv4 address: 10.0.0.300"),
        ("networks: [n, m]", "10.0.1.0/24", ""),
        ("networks: [m]", "10.0.0.0/16", "Pool overlaps with other one on this address space"),
        ("networks: [m]", "10.0.1.0", "invalid subnet 10.0.1.0"),
        ("networks: [m], scale: 2", "10.0.1.0/30", "no available IPv4 addresses"),
    ] {
        let services = format!("a: {{image: a, networks: {{n: {{ipv4_address: 10.0.0.5}}}}}}, b: {{image: a, {keys}}}");
        assert_fails(&services, &networks(subnet), expected);
    }
    let after_job = "a: {image: a, ports: ['80:80']},
        b: {image: a, ports: ['80:80'], depends_on: {a: {condition: service_completed_successfully}}}";
    assert_fails(after_job, "", "");
}

#[test]
fn a_command_and_a_health_check_are_each_simulated_if_they_can_be() {
    let unhealthy = "runs, but is unhealthy: the command of its health check fails";
    for (keys, expected) in [
        ("healthcheck: {test: [CMD, 'false']}", unhealthy),
        ("healthcheck: {test: 'curl x; exit 1'}", unhealthy),
        ("healthcheck: {test: [CMD, 'curl -f x']}", unhealthy),
        ("healthcheck: {test: sleep 5, timeout: 1s}", unhealthy),
        ("healthcheck: {test: exit 1}, x-sim: {memory: 1m}", unhealthy),
        ("healthcheck: {test: 'curl x || exit 1'}", ""),
        ("healthcheck: {test: curl x}, command: sh -c 'sleep 40; exit 3'", "exited (3)"),
        ("healthcheck: {test: test -f /a}, command: sh -c 'touch /a; sleep 60; rm /a; sleep 1d'", unhealthy),
        ("healthcheck: {test: test -f /a}, command: sh -c 'touch /a; sleep 1d'", ""),
        ("command: sh -c 'exit 3', x-sim: {stopsAfter: 1s}", "exited (3)"),
        ("command: sh -c 'serve; exit 1'", ""),
    ] {
        assert_fails(&format!("a: {{image: a, {keys}}}"), "", expected);
    }
}

#[test]
fn one_shot_jobs_end() {
    for keys in ["command: pwd", "command: chown -R 1 /data", "command: sh", "command: pwd, x-sim: {memory: 1m}"] {
        let project = project(&format!("a: {{image: alpine, {keys}}}"), "");
        assert_eq!((exits(&project, "a"), failure(&project)), (vec![0], String::new()), "{keys}");
    }
    for keys in ["image: alpine, command: sh, tty: true", "image: a/a, command: ls /b", "image: a, command: sleep 1d"] {
        let project = project(&format!("a: {{{keys}}}"), "");
        assert_eq!((exits(&project, "a"), failure(&project)), (vec![], String::new()), "{keys}");
    }
    assert_fails("a: {image: a, command: pwd, ports: ['80:80']}", "", "exited (0), although its ports");
}

fn with_job(keys: &str) -> Project {
    let api = "api: {image: a, depends_on: {job: {condition: service_completed_successfully}}}";
    project(&format!("db: {{image: a, x-sim: {{readyAfter: 9s}}}}, job: {{image: a, {keys}}}, {api}"), "")
}

#[test]
fn a_job_stays_a_job_whatever_is_described() {
    for (keys, codes) in [
        ("x-sim: {needs: [db]}", &[0][..]),
        ("x-sim: {readyAfter: 1s}", &[0]),
        ("restart: on-failure, x-sim: {failingRuns: 2}", &[1, 1, 0]),
        ("restart: on-failure, x-sim: {failingRuns: 2, exitsAfter: 1s, exitCode: 7}", &[7, 7, 0]),
        ("restart: on-failure, x-sim: {needs: {db: {exitsAfter: 5s}}}", &[1, 0]),
    ] {
        let project = with_job(keys);
        assert_eq!((exits(&project, "job"), failure(&project)), (codes.to_vec(), String::new()), "{keys}");
    }
    assert_eq!(exits(&with_job("mem_limit: 10m, x-sim: {memory: 20m}"), "job"), [137]);
    let limited = failure(&with_job("restart: 'on-failure:1', x-sim: {failingRuns: 2}"));
    assert_eq!(limited, "job exited (1), and \"restart: on-failure:1\" allows no more restarts");
}

#[test]
fn a_restart_loop_names_its_policy() {
    let project = with_job("restart: unless-stopped");
    let reason = failure(&project);
    assert!(reason.contains("it exited (0), and has \"restart: unless-stopped\", so it never counts"), "{reason}");
    let played = play(&project, Options::default());
    assert!(Summary::new(&played).text(false).contains("x-job-1 started again"));
}

#[test]
fn a_slow_restart_loop_fails_but_repeated_kills_do_not() {
    let slow = "a: {image: a, command: sh -c 'sleep 200; exit 1', restart: on-failure}";
    assert_fails(slow, "", "is restarted again and again");
    assert_fails("a: {image: a, command: sleep 200, restart: always}", "", "");
    let kills = "x-sim: {duration: 4m, steps: [{at: 1m, kill: a}, {at: 2m, kill: a}, {at: 3m, kill: a}]}";
    assert_fails("a: {image: a, restart: always}", kills, "");
}

#[test]
fn a_command_that_lasts_is_not_taken_for_a_job() {
    for script in [
        "sleep inf",
        "cat /dev/zero > /dev/null",
        "tail -f /dev/null &> /dev/null",
        "for i in $$(seq 1 2 999); do sleep 1; done",
        "for i in $$(seq 999 -1 1); do sleep 1; done",
        "for i in $$(seq 3600); do sleep 1; done",
        "n=3600; for i in $$(seq $$n); do sleep 1; done",
        "for i in $$(seq 100000); do for j in $$(seq 100000); do :; done; done",
    ] {
        let project = project(&format!("a: {{image: alpine, command: [sh, -c, '{script}']}}"), "");
        assert_eq!((exits(&project, "a"), failure(&project)), (vec![], String::new()), "{script}");
    }
}

#[test]
fn an_image_that_another_service_builds_is_not_an_official_one() {
    let waiting = "b: {image: shop}, c: {image: a, depends_on: {b: {condition: service_healthy}}}";
    assert_fails(&format!("a: {{build: app, image: shop}}, {waiting}"), "", "");
    assert_fails(waiting, "", "has no healthcheck configured");
}

#[test]
fn a_shared_network_stays_dead_until_its_user_restarts() {
    let services = "vpn: {image: a}, db: {image: a},
        api: {image: a, network_mode: 'service:vpn', healthcheck: {test: a, interval: 5s}, x-sim: {needs: [db]}}";
    let dead = "api runs, but is unhealthy: it keeps the dead network of the old vpn until it is restarted itself";
    assert_fails(services, &steps(&["docker restart x-vpn-1"]), dead);
    assert_fails(services, &steps(&["docker restart x-vpn-1", "docker restart x-api-1"]), "");
    assert_fails(services, &steps(&["docker compose restart vpn"]), "");
    assert_fails(services, &steps(&["docker compose up -d --force-recreate vpn", "docker compose up -d"]), "");
}

const SHOP: &str = "db: {image: a}, api: {image: a, depends_on: {db: {condition: service_started, restart: true}}},
    web: {image: a, depends_on: [api]}";

/// The main events of containers after the first `up`.
fn events(lines: &[&str]) -> String {
    let project = project(SHOP, &steps(lines));
    let played = play(&project, Options::default());
    let later = played.record.facts.iter().filter(|fact| fact.at.as_secs_f64() >= 30.0);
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
fn a_service_that_a_command_ends_is_judged_before_it() {
    for (lines, expected) in [
        (&["docker compose down"][..], ""),
        (&["docker compose down", "docker compose up -d --wait"], ""),
        (&["docker compose up -d --scale web=0"], ""),
        (&["docker kill x-db-1", "docker compose down"], "db exited (137) after a command"),
        (&["docker compose stop db", "docker start x-db-1", "docker kill x-db-1"], "db exited (137)"),
        (&["docker compose kill db"], "db exited (137)"),
        (&["docker compose down", "docker compose start"], "each of db, api and web was removed"),
        (&["docker compose exec db false"], "docker compose exec db false failed with exit code 1"),
    ] {
        assert_fails(SHOP, &steps(lines), expected);
    }
    assert_fails(SHOP, "x-sim: {steps: [{at: 9s, run: docker compose exec db false, mayFail: true}]}", "");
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
    assert!(kill_at(&project(SHOP, ""), "db@9999999h").is_err() && span("99999999999999999999w").is_err());
}

#[test]
fn an_endless_loop_is_given_up_and_a_quiet_stack_is_not() {
    let years = || Options { until: Some(Duration::from_secs(1_000_000_000)), ..Options::default() };
    let looping = project("a: {image: a, command: 'false', restart: always}", "");
    let played = play(&looping, years());
    assert!(played.record.overrun().unwrap().contains("the busiest container is x-a-1"));
    assert!(!Summary::new(&played).held() && played.record.facts.len() < 100_000);
    let quiet = project("a: {image: a, healthcheck: {test: a, interval: 1s}}", "");
    assert!(Summary::new(&play(&quiet, years())).held());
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
        let project = chain(length, "x-sim: {needs: [BEFORE]}");
        let played = play(&project, Options { acts: kill_at(&project, "s0@1m").unwrap(), ..Options::default() });
        played.record.facts.len() + played.record.story.notes.iter().map(|note| note.text.len()).sum::<usize>()
    };
    assert!(size(120) < size(30) * 5);
}

#[test]
fn the_summary_of_50_services_fits_a_screen_and_says_what_assumptions_decided() {
    let project = chain(50, "depends_on: {BEFORE: {condition: service_healthy}}");
    let run = || play(&project, Options { acts: kill_at(&project, "s7@10m").unwrap(), ..Options::default() });
    let played = run();
    let text = Summary::new(&played).text(false);
    assert!(text.lines().count() <= 24 && text.lines().all(|line| line.chars().count() <= 120), "{text}");
    for part in ["✗ s7 exited (137)", "decided by an assumption: s8 kept running while s7 was down", "46 more"] {
        assert!(text.contains(part), "{text}");
    }
    assert!(Summary::new(&played).whole_text(false).contains("✓ s31 runs"));
    assert_eq!(Summary::new(&played).json(), Summary::new(&run()).json());
}

#[test]
fn the_cause_comes_before_the_services_that_need_it() {
    let project = chain(20, "x-sim: {needs: [BEFORE]}");
    let played = play(&project, Options { acts: kill_at(&project, "s3@1m").unwrap(), ..Options::default() });
    assert_eq!(Summary::new(&played).failures()[0], "s3 exited (137), and has no restart policy");
}

#[test]
fn described_faults_are_no_fault_of_the_file() {
    let described =
        project("a: {image: a, x-sim: {exitCode: 1}}, b: {image: a}", "x-sim: {steps: [{at: 9s, kill: b}]}");
    assert_ne!(failure(&described), "");
    assert_eq!(failure(&undisturbed(&described)), "");
    assert_ne!(failure(&undisturbed(&project("a: {image: a, command: 'false'}", ""))), "");
}

#[test]
fn docker_ps_shows_the_ports_of_a_service() {
    let project = project("web: {image: a, ports: ['8080:80', 90]}", &steps(&["docker ps --format {{.Ports}}"]));
    let played = play(&project, Options::default());
    let printed = played.record.facts.iter().find_map(|fact| match &fact.what {
        What::Answer { stdout, .. } => Some(stdout.as_str()),
        _ => None,
    });
    assert_eq!(printed, Some("0.0.0.0:8080->80/tcp, 0.0.0.0:32768->90/tcp"));
}
