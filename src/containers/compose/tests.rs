//! Loads projects from texts, with the errors of Docker Compose, and simulates them.

use std::io;

use clustersim_base::SortedMap;

use super::run::{add_kill, plan};
use super::run_tests::{killing, simulate};
use super::{Project, Request, load};

/// Loads `compose.yaml` and what it refers to, from pairs of names and texts.
fn loaded_with(files: &[(&str, &str)], request: &Request, shell: &[(&str, &str)]) -> Result<Project, String> {
    let files: SortedMap<&str, &str> = files.iter().copied().collect();
    let read = |path: &str| {
        let found = files.get(path).map(|text| text.as_bytes().to_vec());
        found.ok_or_else(|| io::Error::from(io::ErrorKind::NotFound))
    };
    let shell = |name: &str| shell.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
    load(request, &read, &shell).map_err(|errors| errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
}

fn request(files: &[&str]) -> Request {
    let files = files.iter().map(|file| (*file).to_owned()).collect();
    Request { files, folder_name: "Shop".to_owned(), ..Request::default() }
}

fn loaded(files: &[(&str, &str)]) -> Result<Project, String> {
    loaded_with(files, &request(&["compose.yaml"]), &[])
}

fn project(text: &str) -> Project {
    loaded(&[("compose.yaml", text)]).unwrap()
}

fn error(text: &str) -> String {
    loaded(&[("compose.yaml", text)]).unwrap_err()
}

fn order(project: &Project) -> Vec<String> {
    project.start_order().iter().map(|step| step.join(" ")).collect()
}

#[test]
fn services_start_after_everything_that_they_refer_to() {
    let project = project(
        "services:
  web: {image: x, depends_on: {api: {condition: service_healthy}}, links: [cache:c]}
  api: {image: x, depends_on: [db], volumes_from: [files]}
  proxy: {image: x, network_mode: 'service:web'}
  db: {image: x}
  cache: {image: x}
  files: {image: x}
",
    );
    assert_eq!(order(&project), ["cache db files", "api", "web", "proxy"]);
    let services = simulate(&project).1.services;
    let db = services.iter().find(|service| service.name == "db").unwrap();
    assert_eq!(Vec::from_iter(db.dependents.iter().map(|at| &services[*at].name)), ["api", "web", "proxy"]);
}

#[test]
fn names_on_the_host_come_from_the_project() {
    let project = project(
        "name: ${N:-a}_b
services:
  web: {image: x, scale: 2, networks: [back, front], volumes: ['data:/d', '/tmp:/t', 'ext:/e']}
  db: {image: x, container_name: the-db}
networks: {front: , back: {priority: 1, name: known}, unused: }
volumes: {data: , ext: {external: true}}
"
        .replace("{priority: 1, name: known}", "{name: known}")
        .as_str(),
    );
    assert_eq!(project.name, "a_b");
    assert_eq!(project.containers(&project.services[1]), ["a_b-web-1", "a_b-web-2"]);
    assert_eq!(project.containers(&project.services[0]), ["the-db"]);
    assert_eq!(project.services[1].networks, ["known", "a_b_front"]);
    let names = |resources: &[super::Resource]| resources.iter().map(|r| r.name.clone()).collect::<Vec<_>>();
    assert_eq!(names(&project.networks), ["known", "a_b_default", "a_b_front"]);
    assert_eq!(names(&project.volumes), ["a_b_data", "ext"]);
}

#[test]
fn later_files_override_earlier_ones_by_the_rules_of_the_specification() {
    let base = "services:
  web:
    image: x
    command: a
    ports: ['80:80']
    environment: {A: 1}
    depends_on: [db]
    restart: always
    healthcheck: {test: [CMD, a], interval: 5s}
  db: {image: x}
  old: {image: x}
";
    let over = "services:
  web:
    image: y
    command: b c
    ports: ['81:80', '80:80']
    depends_on: {db: {condition: service_healthy}}
    restart: !reset null
    healthcheck: {test: b}
  old: !reset
";
    let files = [("compose.yaml", base), ("prod.yaml", over)];
    let project = loaded_with(&files, &request(&["compose.yaml", "prod.yaml"]), &[]).unwrap();
    let web = project.service("web").unwrap();
    assert_eq!(web.image.as_deref(), Some("y"));
    assert_eq!(web.command.as_ref().unwrap(), &["b", "c"]);
    assert_eq!(web.ports.iter().map(|port| port.published.unwrap().0).collect::<Vec<_>>(), [80, 81]);
    assert_eq!(web.restart, crate::docker::spec::RestartPolicy::No);
    let super::Health::Check(check) = &web.health else { panic!("web has a health check") };
    assert_eq!((check.test.len(), check.interval.as_secs()), (3, 5));
    assert_eq!(web.depends_on[0].condition, crate::docker::host::Condition::Healthy);
    assert!(project.service("old").is_none());

    let replaced = over.replace("ports:", "ports: !override");
    let files = [("compose.yaml", base), ("prod.yaml", replaced.as_str())];
    let project = loaded_with(&files, &request(&["compose.yaml", "prod.yaml"]), &[]).unwrap();
    assert_eq!(project.service("web").unwrap().ports[0].published, Some((81, 81)));
}

#[test]
fn included_and_extended_files_keep_their_folders_and_variables() {
    let project = loaded(&[
        (
            "compose.yaml",
            "include: [data/compose.yaml]
services:
  web: {extends: {service: base, file: common/web.yaml}, depends_on: [db]}
",
        ),
        (".env", "TAG=1\n"),
        ("data/compose.yaml", "services:\n  db: {image: 'db:$TAG$SIZE', env_file: db.env}\n"),
        ("data/.env", "TAG=2\nSIZE=s\n"),
        ("data/db.env", "A=1\n"),
        (
            "common/web.yaml",
            "services:\n  base: {extends: root, env_file: web.env}\n  root: {image: web, restart: always}\n",
        ),
        ("common/web.env", ""),
    ])
    .unwrap();
    assert_eq!(project.service("db").unwrap().image.as_deref(), Some("db:1s"));
    assert_eq!(project.service("web").unwrap().image.as_deref(), Some("web"));
    assert_eq!(project.files, ["compose.yaml", "data/compose.yaml", "common/web.yaml"]);
}

#[test]
fn the_shell_has_precedence_over_the_file_of_variables() {
    let files = [
        ("compose.yaml", "services:\n  a: {image: '$A-$B-$C'}\n  b: {image: x, profiles: [p]}\n"),
        (".env", "A=file\nB=file\nCOMPOSE_PROFILES=p\nCOMPOSE_PROJECT_NAME=named\n"),
        ("other.env", "B=other\n"),
    ];
    let project = loaded_with(&files, &request(&["compose.yaml"]), &[("A", "shell")]).unwrap();
    assert_eq!(project.services[0].image.as_deref(), Some("shell-file-"));
    assert_eq!((project.name.as_str(), project.services.len()), ("named", 2));
    assert_eq!(project.from_shell, ["A"]);
    assert_eq!(
        project.warnings[0].to_string(),
        "compose.yaml: The \"C\" variable is not set. Defaulting to a blank string."
    );
    let request = Request { env_files: vec!["other.env".to_owned()], ..request(&["compose.yaml"]) };
    let project = loaded_with(&files, &request, &[]).unwrap();
    assert_eq!(project.services[0].image.as_deref(), Some("-other-"));
    assert_eq!((project.name.as_str(), project.disabled[0].name.as_str()), ("shop", "b"));
}

/// The words after the path are those of Docker Compose.
#[test]
fn errors_have_the_words_of_docker_compose_and_the_place() {
    let service = |keys: &str| format!("services:\n  a: {{image: x, {keys}}}\n");
    let cases = [
        (service("imag: y"), "2:17: services.a: additional properties 'imag' not allowed (did you mean \"image\"?)"),
        (service("ports: 80"), "2:24: services.a.ports: must be a array"),
        (service("depends_on: [b]"), "2:30: services.a.depends_on: service \"a\" depends on undefined service \"b\""),
        (service("networks: [b]"), "2:28: services.a.networks: service \"a\" refers to undefined network b"),
        (service("volumes: ['vv:/x']"), "2:27: services.a: service \"a\" refers to undefined volume vv"),
        (service("secrets: [b]"), "2:27: services.a: service \"a\" refers to undefined secret b"),
        (service("ports: ['x:80']"), "2:25: services.a.ports[0]: invalid hostPort: x"),
        (service("mem_limit: 10x"), "2:28: services.a.mem_limit: invalid suffix: 'x'"),
        (service("env_file: a.env"), "2:27: services.a.env_file: env file a.env not found"),
        (service("command: '${B:?set B}'"), "2:26: services.a.command: required variable B is missing a value: set B"),
        (
            service("scale: 2, deploy: {replicas: 3}"),
            "2:24: services.a: can't set distinct values on 'scale' and 'deploy.replicas'",
        ),
        (
            "services:\n  a: {image: x, depends_on: [b]}\n  b: {image: x, depends_on: [a]}\n".to_owned(),
            "2:3: services.a.depends_on: dependency cycle detected: a -> b -> a",
        ),
        (
            "services:\n  a: {image: x, container_name: cc}\n  b: {image: x, container_name: cc}\n".to_owned(),
            "3:3: services.b.container_name: container name \"cc\" is already in use by service a",
        ),
        (
            "services:\n  a: {image: x, extends: b}\n  b: {image: x, extends: a}\n".to_owned(),
            "2:26: services.a.extends: Circular reference: a in compose.yaml extends b in compose.yaml extends a in \
             compose.yaml",
        ),
        (
            "services:\n  a: {command: x}\n".to_owned(),
            "2:3: services.a: service \"a\" has neither an image nor a build context specified",
        ),
        ("version: '3'\n".to_owned(), " empty compose file"),
    ];
    for (text, expected) in cases {
        assert_eq!(error(&text).replacen("compose.yaml:", "", 1), expected, "{text}");
    }
}

#[test]
fn a_host_has_a_limited_number_of_services_and_containers() {
    let many: String = (0..501).map(|number| format!("  s{number}: {{image: x}}\n")).collect();
    assert!(error(&format!("services:\n{many}")).contains("more than the limit of 500"));
    assert!(error("services:\n  a: {image: x, scale: 4000000000}\n").contains("more than the limit of 1000"));
    let chain: String = (0..499).map(|n| format!("  s{n}: {{image: x, depends_on: [s{0}]}}\n", n + 1)).collect();
    let extending: String = (0..60).map(|n| format!("  s{n}: {{extends: s{}}}\n", n + 1)).collect();
    assert!(error(&format!("services:\n{extending}")).contains("more than 50 services extend each other"));
    assert_eq!(project(&format!("services:\n{chain}  s499: {{image: x}}\n")).start_order().len(), 500);
}

#[test]
fn compose_files_are_recognized_by_their_content() {
    let is_project = |text: &str| super::is_project("x", text.as_bytes());
    for text in
        ["services:\n  a: {image: x}\n", "# a\ninclude: [b.yaml]\n", "{\"services\": {}}", "name: a\nservices: [\n"]
    {
        assert!(is_project(text), "{text}");
    }
    for text in [
        "version: 1\ncluster: {}\nservices: 1\n",
        "kind: List\n",
        "{\"cluster\": {}, \"include\": 1}",
        "a:\n  services: 1\n",
    ] {
        assert!(!is_project(text), "{text}");
    }
}

#[test]
fn files_that_include_each_other_are_refused() {
    let files = [("compose.yaml", "include: [b.yaml]\n"), ("b.yaml", "include: [compose.yaml]\n")];
    let expected = "b.yaml:1:11: include[0]: include cycle detected: compose.yaml include b.yaml include compose.yaml";
    assert_eq!(loaded(&files).unwrap_err(), expected);
}

/// Simulates a project and returns for each service why it is wrong, or an empty text.
fn reasons(project: &Project) -> Vec<String> {
    simulate(project).1.services.into_iter().map(|service| service.wrong.unwrap_or_default()).collect()
}

#[test]
fn every_service_must_run_or_complete_if_another_waits_for_that() {
    let cases = [
        ("command: 'sleep infinity'", ""),
        ("command: 'sh -c \"sleep 1; exit 3\"'", "exited (3), and has no restart policy"),
        ("command: 'sh -c \"chown 1 /data\"'", ""),
        ("command: 'sleep 1'", ""),
        ("x-sim: {exitsAfter: 5s}", ""),
        (
            "x-sim: {neverReady: true}, healthcheck: {test: x, interval: 5s}",
            "runs, but is unhealthy: x-sim says that it is never ready",
        ),
    ];
    for (keys, expected) in cases {
        let project = project(&format!("services:\n  a: {{image: x, {keys}}}\n"));
        assert_eq!(reasons(&project), [expected], "{keys}");
    }
    let looping = reasons(&project("services:\n  a: {image: x, restart: always, command: 'false'}\n"));
    assert!(looping[0].starts_with("is restarted again and again, "), "{looping:?}");
}

#[test]
fn a_dependency_that_fails_stops_those_that_wait_for_it() {
    let text = "services:
  web: {image: x, depends_on: {job: {condition: service_completed_successfully}}}
  job: {image: x, x-sim: {exitsAfter: 1s, exitCode: 2}}
";
    let message = "service \"job\" didn't complete successfully: exit 2";
    assert_eq!(
        reasons(&project(text)),
        ["exited (2), and has no restart policy".to_owned(), format!("was not started: {message}")]
    );
    assert_eq!(reasons(&project(&text.replace("x-sim: {exitsAfter: 1s, exitCode: 2}", "init: true"))), ["", ""]);
}

#[test]
fn only_images_of_others_are_taken_to_have_health_checks() {
    let text = "services:
  web: {image: x, depends_on: {db: {condition: service_healthy}}}
  db: {image: postgres}
";
    let reason = &reasons(&project(text))[1];
    assert!(reason.ends_with("container shop-db-1 has no healthcheck configured"), "{reason}");
    assert_eq!(reasons(&project(&text.replace("postgres", "ghcr.io/shop/postgres"))), ["", ""]);
    assert_eq!(reasons(&project(&text.replace("postgres", "postgres, build: ."))), ["", ""]);
    assert_eq!(reasons(&project(&text.replace("postgres", "postgres, x-sim: {imageHealthCheck: true}"))), ["", ""]);
}

#[test]
fn a_run_lasts_until_all_health_checks_have_a_result() {
    let text = "services:\n  a: {image: x, healthcheck: {test: curl x, interval: 10m}}\n";
    assert_eq!(plan(&project(text), 1).until, clustersim_base::Time::from_secs(1200));
    assert_eq!(reasons(&project(text)), [""]);
    assert_eq!(reasons(&project(&format!("{text}x-sim: {{duration: 1m}}"))), ["runs, but is not healthy yet"]);
}

#[test]
fn killing_a_service_needs_its_name_and_a_time() {
    let mut project = killing(project("services:\n  db: {image: x, restart: always}\n"), "db@30s");
    assert_eq!(simulate(&project).1.services[0].containers[0].exit_codes(), [137]);
    assert_eq!(reasons(&project), [""], "the engine starts it again");
    assert_eq!(add_kill(&mut project, "dbb@30s").unwrap_err(), "no service \"dbb\" is started (did you mean \"db\"?)");
    assert!(add_kill(&mut project, "db").is_err() && add_kill(&mut project, "db@soon").is_err());
}

#[test]
fn a_resolved_project_needs_no_other_file() {
    let files = [
        (
            "compose.yaml",
            "include: [db.yaml]
services:
  web: {image: 'x:$TAG', command: 'echo $$HOME', env_file: a.env, profiles: [p], depends_on: [db]}
  off: {image: x, profiles: [q]}
x-sim: {steps: [{at: 30s, kill: db}]}
",
        ),
        ("db.yaml", "services:\n  db: {image: x, restart: always}\n"),
        ("a.env", ""),
    ];
    let request = Request { profiles: vec!["p".to_owned()], ..request(&["compose.yaml"]) };
    let first = loaded_with(&files, &request, &[("TAG", "1$")]).unwrap();
    let second = loaded(&[("compose.yaml", &first.resolved.to_string())]).unwrap();
    assert_eq!(second.resolved, first.resolved);
    assert_eq!(second.services[1].image.as_deref(), Some("x:1$"));
    assert_eq!(simulate(&first).0, simulate(&second).0);
}

#[test]
fn no_text_makes_the_loader_panic() {
    let text = "name: a\nx-a: &a {image: x}\nservices:\n  a:\n    <<: *a\n    ports: ['80:80', {target: 1}]\n    \
                volumes: ['a:/b']\n    depends_on: {b: {condition: service_healthy}}\n    extends: b\n  \
                b: {image: '${A:-b}', healthcheck: {test: c}}\n";
    for end in 0..text.len() {
        let _ = loaded(&[("compose.yaml", &text[..end])]);
        let _ = loaded(&[("compose.yaml", &format!("{}{}", &text[..end], &text[(end + 3).min(text.len())..]))]);
    }
}

#[test]
fn zero_and_minus_one_leave_the_choice_to_the_engine() {
    let project = project(
        "services:
  a:
    image: x
    scale: 2
    ports: ['0:80']
    pids_limit: -1
    healthcheck: {test: [CMD, probe], interval: 0s, timeout: 0s}
",
    );
    assert_eq!(reasons(&project), [""]);
}
