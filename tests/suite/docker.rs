//! Scenarios with a Docker host instead of a cluster.

use clustersim_scenario::{InputError, Source};
use clustersim_simulator::engine::record::Record;

use crate::runs::{self, simulate_plan};

const WEB: &str = r#""steps": [{ "at": "0s", "run": "docker run -d --name web nginx" }]"#;

/// A scenario with a Docker host and these fields.
fn load(fields: &str) -> Result<clustersim_scenario::Loaded, Vec<InputError>> {
    let text = format!(r#"{{ "version": 1, "name": "host", "duration": "1m", "docker": {{}}, {fields} }}"#);
    let source = Source { file: "host.json".to_owned(), text: text.into_bytes(), folder: None };
    clustersim_scenario::load(&source, &[])
}

fn run(fields: &str) -> Record {
    let loaded = load(fields).unwrap_or_else(|errors| panic!("{errors:?}"));
    simulate_plan(loaded.plan)
}

#[test]
fn expectations_about_containers_are_judged_at_their_times() {
    let fields = r#""faults": [{ "at": "20s", "containerCrash": { "workload": "web", "exitCode": 3 } }],
        "expectations": [
            { "by": "10s", "container": { "name": "web", "state": "running" } },
            { "within": { "limit": "5s" }, "container": { "name": "web", "exitCode": 3 } },
            { "always": { "from": "5s" }, "container": { "name": "web", "state": "running" } },
            { "never": {}, "container": { "name": "web", "restartsAtLeast": 1 } },
            { "eventually": true, "container": { "name": "web", "state": "exited" } },
            { "atEnd": true, "container": { "name": "web", "state": "paused" } }
        ]"#;
    let record = run(&format!("{WEB}, {fields}"));
    let held: Vec<bool> = record.expectations.iter().map(|verdict| verdict.held).collect();
    assert_eq!(held, [true, true, false, true, true, false], "{:?}", record.expectations);
    assert!(record.expectations[2].seen.starts_with("exited (3) at 20."), "{}", record.expectations[2].seen);
    assert!(!record.held());
}

#[test]
fn a_command_that_fails_makes_the_run_fail_unless_it_may() {
    let step = |more: &str| format!(r#""steps": [{{ "at": "1s", "run": "docker stop db"{more} }}]"#);
    let record = run(&step(""));
    assert_eq!(record.failed_steps[0].reason, *"Error response from daemon: No such container: db");
    assert!(!record.held());
    assert!(run(&step(r#", "mayFail": true"#)).held());
}

#[test]
fn mistakes_are_reported_with_their_places() {
    for (fields, path, message) in [
        (r#""behaviours": { "web": {} }"#, "behaviours", "cannot be combined with a Docker host"),
        (r#""steps": [{ "at": "1s", "run": "docker stpo web" }]"#, "steps[0].run", "did you mean \"stop\"?"),
        (r#""steps": [{ "at": "1s", "cordon": "worker-1" }]"#, "steps[0].cordon", "needs a cluster"),
        (r#""faults": [{ "at": "1s", "kill": ["etcd-1"] }]"#, "faults[0].kill", "only the engine"),
        (r#""faults": [{ "at": "1s", "pause": ["etcd-1"] }]"#, "faults[0]", "needs a cluster"),
        (r#""faults": [{ "at": "1s", "powerLoss": { "nodes": ["a"] } }]"#, "faults[0]", "only one machine"),
        (r#""expectations": [{ "atEnd": true, "container": { "name": "web" } }]"#, "expectations[0]", "always holds"),
        (r#""expectations": [{ "atEnd": true, "etcdLeader": {} }]"#, "expectations[0]", "needs a cluster"),
    ] {
        let errors = load(fields).expect_err(fields);
        let error = errors.iter().find(|error| error.path.starts_with(path));
        let text = error.unwrap_or_else(|| panic!("{fields}: {errors:?}")).to_string();
        assert!(text.contains(message), "{text}");
    }
}

#[test]
fn a_compose_file_starts_its_services_and_implies_that_they_run() {
    let folder = tempfile::tempdir().unwrap();
    let services = "services:\n  web: {image: 'x:$TAG', depends_on: [db]}\n  db: {image: y, x-sim: {exitsAfter: 20s, exitCode: 1}}\n";
    std::fs::write(folder.path().join("compose.yaml"), services).unwrap();
    std::fs::write(folder.path().join(".env"), "TAG=1\n").unwrap();
    let text = r#"{ "version": 1, "name": "shop", "duration": "1m", "docker": { "compose": "compose.yaml" } }"#;
    let source = |text: &str, folder| Source { file: "shop.json".to_owned(), text: text.into(), folder };
    let loaded = clustersim_scenario::load(&source(text, Some(folder.path().to_owned())), &[]).unwrap();
    let resolved = runs::load_source(&source(&loaded.resolved, None), &[]);
    let run = |loaded: clustersim_scenario::Loaded| simulate_plan(loaded.plan);
    let record = run(loaded);
    let held: Vec<(&str, bool)> =
        record.expectations.iter().map(|verdict| (verdict.description.as_str(), verdict.held)).collect();
    assert_eq!(held, [("at the end: shop-db-1 runs", false), ("at the end: shop-web-1 runs", true)]);
    assert_eq!(run(resolved).digest, record.digest, "the resolved scenario has the files");

    std::fs::write(folder.path().join("compose.yaml"), "services:\n  web: {imag: x}\n").unwrap();
    let errors = clustersim_scenario::load(&source(text, Some(folder.path().to_owned())), &[]).unwrap_err();
    assert!(
        errors[0].to_string().contains("compose.yaml:2:9: services.web: additional properties 'imag'"),
        "{errors:?}"
    );
}

#[test]
fn a_container_starts_as_slowly_as_the_profile_of_its_host_says() {
    use clustersim_simulator::engine::plan::profile::{FORMAT, Profile};
    use serde_json::json;

    let mut profile = json!(Profile { format: FORMAT, runtime: "docker".to_owned(), ..Profile::default() });
    for verb in ["sandbox", "create", "start", "stop", "kill", "remove", "stop_sandbox", "probe"] {
        profile[verb] = json!([{ "at_once": 1, "nanos": [if verb == "start" { 7_000_000_000u64 } else { 1000 }] }]);
    }
    for other in ["fsync", "hop", "process_start", "jitter"] {
        profile[other] = json!([1]);
    }
    let runs_by = |time: &str| json!({ "by": time, "container": { "name": "db", "state": "running" } });
    let scenario = json!({
        "version": 1, "name": "slow", "duration": "10s", "docker": {}, "profile": profile.to_string(),
        "steps": [{ "at": "0s", "run": "docker run -d --name db redis" }], "expectations": [runs_by("6.8s"), runs_by("7.2s")],
    });
    let source = clustersim_scenario::Source { text: scenario.to_string().into(), ..Default::default() };
    let record = clustersim_simulation::simulate(runs::load_source(&source, &[]).plan).unwrap();
    assert_eq!(record.expectations.iter().map(|it| it.held).collect::<Vec<_>>(), [false, true]);
}

#[test]
fn a_memory_limit_can_be_updated_and_zero_is_no_limit() {
    let text =
        "{version: 1, name: host, duration: 1m, docker: {containers: {db: {memory: 100M}, free: {memory: 100M}}},
        steps: [{at: 0s, run: docker run -d --name db -m 50m x}, {at: 1s, run: docker run -d --name free -m 0 x},
                {at: 10s, run: docker update -m 200m --memory-swap 400m db}, {at: 20s, run: docker start db}]}";
    let source = Source { file: "host.yaml".to_owned(), text: text.into(), folder: None };
    let record = simulate_plan(runs::load_source(&source, &[]).plan);
    let lives: Vec<_> =
        record.docker.unwrap().lives().into_iter().map(|life| (life.starts.len(), life.exit_codes())).collect();
    assert_eq!(lives, [(2, vec![137]), (1, vec![])]);
}

#[test]
fn a_container_joins_an_existing_network_once() {
    let commands = [
        "run -d --name web x",
        "network connect a web",
        "network create a",
        "network connect a web",
        "network connect a web",
    ];
    let steps = commands.iter().zip(1..).map(|(line, at)| format!(r#"{{ "at": "{at}s", "run": "docker {line}" }}"#));
    let record = run(&format!(r#""steps": [{}]"#, steps.collect::<Vec<_>>().join(", ")));
    let errors: Vec<_> = record.failed_steps.iter().map(|step| step.reason.split_once(": ").unwrap().1).collect();
    assert_eq!(errors, ["network a not found", "endpoint with name web already exists in network a"]);
}

#[test]
fn a_fault_for_an_unknown_container_gives_a_warning() {
    let loaded = load(&format!(r#"{WEB}, "faults": [{{ "at": "5s", "containerCrash": {{ "workload": "webb" }} }}]"#));
    assert_eq!(loaded.unwrap().warnings[0].message, "no container is named webb (did you mean web?)");
}

#[test]
fn long_lists_are_refused_with_their_limit() {
    let steps = vec![r#"{ "at": "0s", "run": "docker ps" }"#; 5001].join(", ");
    let errors = load(&format!(r#""steps": [{steps}]"#)).expect_err("too many steps");
    assert_eq!(errors[0].message, "5001 entries are more than the limit of 5000 for a Docker host");

    let folder = tempfile::tempdir().unwrap();
    let rows: String = (0..50_001).map(|number| format!("type-{number},1\n")).collect();
    std::fs::write(folder.path().join("prices.csv"), format!("name,price\n{rows}")).unwrap();
    let text = "{version: 1, name: a, duration: 1m, cluster: {nodes: []}, cloud: {provider: eks, prices: prices.csv}}";
    let source = Source { file: "a.yaml".to_owned(), text: text.into(), folder: Some(folder.path().to_owned()) };
    let errors = clustersim_scenario::load(&source, &[]).expect_err("too many rows");
    assert!(errors.iter().any(|error| error.message == "50001 rows are more than the limit of 50000"), "{errors:?}");
}

#[test]
fn the_progress_of_a_pull_is_not_the_reason_of_a_failure() {
    let steps =
        r#""steps": [{ "at": "0s", "run": "docker pull alpine" }, { "at": "1s", "run": "docker run busybox false" }]"#;
    assert_eq!(run(steps).failed_steps[0].reason, *"exit code 1");
}
