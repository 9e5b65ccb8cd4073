//! The command line: output, files and exit status of each command.

use std::path::{Path, PathBuf};
use std::process::Output;

use crate::program::{complaints, printed, sim, status};

fn sim_anywhere(arguments: &[&str]) -> Output {
    let folder = tempfile::tempdir().unwrap();
    sim(folder.path(), arguments)
}

fn last_line(output: &Output) -> &str {
    printed(output).lines().last().unwrap_or("")
}

/// A run of twenty seconds, in which the cluster boots.
const SHORT: [&str; 4] = ["run", "etcd-leader-loss", "--set=duration=20s", "--set=workloadAt=1s"];
/// Removes everything of the shipped scenario that comes after twenty seconds.
const CUT: [&str; 3] = ["--set=steps=[]", "--set=faults=[]", "--set=traffic=[]"];
/// An expectation that holds.
const HOLDS: &str = r#"--set=expectations=[{"atEnd":true,"etcdLeaderChanges":{"atMost":5}}]"#;
/// An expectation that fails.
const FAILS: &str = r#"--set=expectations=[{"atEnd":true,"etcdLeaderChanges":{"atLeast":5}}]"#;

fn short<'a>(more: &[&'a str]) -> Vec<&'a str> {
    [&SHORT[..], &CUT[..], more].concat()
}

fn is_digest(line: &str) -> bool {
    line.strip_prefix("digest ")
        .is_some_and(|digest| digest.len() >= 16 && digest.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

#[test]
fn status_is_0_when_all_expectations_hold_and_the_last_line_is_the_digest() {
    let folder = tempfile::tempdir().unwrap();
    let output = sim(folder.path(), &short(&[HOLDS]));
    assert_eq!(status(&output), 0, "{}", complaints(&output));
    assert!(is_digest(last_line(&output)), "{}", printed(&output));
    assert!(
        folder.path().join("output/etcd-leader-loss-seed1/summary.json").is_file(),
        "the default folder is output/NAME-seedN"
    );
    let quiet = sim(folder.path(), &short(&[HOLDS, "--quiet"]));
    assert_eq!(printed(&quiet).lines().collect::<Vec<_>>(), [last_line(&output)], "--quiet prints only the digest");
}

#[test]
fn status_is_1_when_an_expectation_fails_and_the_summary_has_the_actual_value() {
    let output = sim_anywhere(&short(&[FAILS, "--no-output"]));
    assert_eq!(status(&output), 1, "{}", complaints(&output));
    assert!(printed(&output).contains("0 leader changes"), "{}", printed(&output));
    assert!(is_digest(last_line(&output)));
}

#[test]
fn status_is_2_when_the_input_or_the_command_line_is_wrong() {
    let cases: [(&[&str], &str); 11] = [
        (&[], "Usage"),
        (&["rum"], "run"),
        (&["run"], "SCENARIO"),
        (&["run", "node-failur"], "node-failure"),
        (&["run", "no/such/file.json"], "no/such/file.json"),
        (&["run", "node-failure", "--set", "cluster.nods=1"], "nodes"),
        (&["run", "node-failure", "--until", "soon"], "--until"),
        (&["run", "node-failure", "--seed", "one"], "--seed"),
        (&["run", "."], "has no manifests"),
        (&["run", "shop/node-failure.json"], "did you mean \"node-failure\"?"),
        (&["validate", "validate-smoke", "--repeat", "0"], "--repeat"),
    ];
    for (arguments, hint) in cases {
        let folder = tempfile::tempdir().unwrap();
        let output = sim(folder.path(), arguments);
        assert_eq!(status(&output), 2, "{arguments:?}: {}", complaints(&output));
        assert!(complaints(&output).contains(hint), "{arguments:?} should report {hint:?}: {}", complaints(&output));
        assert_eq!(printed(&output), "", "{arguments:?}");
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "{arguments:?} should write nothing");
    }
}

#[test]
fn a_misspelled_scenario_name_is_corrected_in_the_error() {
    let output = sim_anywhere(&["run", "node-failur"]);
    assert!(complaints(&output).contains("did you mean \"node-failure\""), "{}", complaints(&output));
}

#[test]
fn status_is_3_when_the_output_folder_cannot_be_created_and_nothing_is_left() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    std::fs::write(&file, "in the way").unwrap();
    for out in ["file", "file/below"] {
        let output = sim(folder.path(), &short(&[HOLDS, "--out", out]));
        assert_eq!(status(&output), 3, "{out}: {}", complaints(&output));
        assert!(complaints(&output).contains(out), "{}", complaints(&output));
        assert_eq!(printed(&output), "", "a run that could not be saved prints no result");
    }
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "in the way");
    assert_eq!(names(folder.path()), ["file"], "no partial file remains");
}

#[test]
fn a_report_that_cannot_be_written_leaves_no_partial_file() {
    let folder = tempfile::tempdir().unwrap();
    // A folder has the name of a report.
    std::fs::create_dir_all(folder.path().join("out/events.csv/x")).unwrap();
    let output = sim(folder.path(), &short(&[HOLDS, "--out", "out"]));
    assert_eq!(status(&output), 3, "{}", complaints(&output));
    assert!(complaints(&output).contains("events.csv"), "{}", complaints(&output));
    let parts: Vec<_> = names(&folder.path().join("out")).into_iter().filter(|name| name.contains("part")).collect();
    assert_eq!(parts, Vec::<String>::new());
}

fn names(folder: &Path) -> Vec<String> {
    let mut names: Vec<String> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn json_prints_the_summary_and_nothing_else() {
    let folder = tempfile::tempdir().unwrap();
    let output = sim(folder.path(), &short(&[HOLDS, "--json", "--out", "run", "--seed", "7"]));
    assert_eq!(status(&output), 0, "{}", complaints(&output));
    let summary: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let file = std::fs::read(folder.path().join("run/summary.json")).unwrap();
    assert_eq!(summary, serde_json::from_slice::<serde_json::Value>(&file).unwrap());
    assert_eq!(summary["seed"], 7);
    assert!(summary["digest"].as_str().is_some_and(|digest| digest.len() >= 16), "{summary}");
}

#[test]
fn until_seed_and_set_change_the_run() {
    let digest = |more: &[&str]| {
        let output = sim_anywhere(&short(&[&[HOLDS, "--quiet", "--no-output"], more].concat()));
        assert_eq!(status(&output), 0, "{more:?}: {}", complaints(&output));
        last_line(&output).to_owned()
    };
    let plain = digest(&[]);
    assert_eq!(plain, digest(&["--seed", "1"]), "the default seed is 1");
    assert_eq!(plain, digest(&["--until", "20s"]));
    assert_eq!(digest(&["--until", "10s"]), digest(&["--set", "duration=10s"]));
    let others =
        [digest(&["--until", "10s"]), digest(&["--seed", "2"]), digest(&["--set", "cluster.nodes[0].count=4"])];
    for (number, other) in others.iter().enumerate() {
        assert_ne!(plain, *other, "change {number}");
    }
}

#[test]
fn report_writes_the_same_files_from_a_saved_run() {
    let folder = tempfile::tempdir().unwrap();
    let ran = sim(folder.path(), &short(&[HOLDS, "--out", "run"]));
    assert_eq!(status(&ran), 0, "{}", complaints(&ran));
    let run: PathBuf = folder.path().join("run");
    let before: Vec<(String, Vec<u8>)> =
        names(&run).into_iter().map(|name| (name.clone(), std::fs::read(run.join(name)).unwrap())).collect();
    let made: Vec<&String> =
        before.iter().map(|(name, _)| name).filter(|name| name.ends_with(".csv") || name.ends_with(".png")).collect();
    assert!(made.len() >= 6, "{made:?}");
    made.iter().for_each(|name| std::fs::remove_file(run.join(name)).unwrap());
    let output = sim(folder.path(), &["report", "run"]);
    assert_eq!(status(&output), 0, "{}", complaints(&output));
    assert_eq!(last_line(&output), last_line(&ran));
    for (name, bytes) in &before {
        assert!(*bytes == std::fs::read(run.join(name)).unwrap(), "{name} differs");
    }
    assert_eq!(names(&run).len(), before.len());
    let missing = sim(folder.path(), &["report", "nowhere"]);
    assert_eq!(status(&missing), 2);
    assert!(complaints(&missing).contains("nowhere"), "{}", complaints(&missing));
}

#[test]
fn check_validates_scenarios_and_reports_all_errors_at_once() {
    let good = sim_anywhere(&["check", "node-failure", "zone-outage"]);
    assert_eq!(status(&good), 0, "{}", complaints(&good));
    assert_eq!(printed(&good).lines().filter(|line| line.ends_with("ok")).count(), 2, "{}", printed(&good));
    let bad =
        sim_anywhere(&["check", "node-failure", "--set", "cluster.nodes[0].count=-1", "--set", "duration=\"soon\""]);
    assert_eq!(status(&bad), 2);
    let told = complaints(&bad);
    assert!(
        told.contains("cluster.nodes[0].count") && told.contains("duration"),
        "not all errors are reported: {told}"
    );
}

#[test]
fn list_names_every_scenario_and_each_is_valid() {
    let output = sim_anywhere(&["list"]);
    assert_eq!(status(&output), 0);
    let names: Vec<&str> = printed(&output).lines().filter_map(|line| line.split_whitespace().next()).collect();
    for shipped in clustersim_scenario::shipped() {
        assert!(names.contains(&shipped.name), "{names:?}");
    }
    assert_eq!(names[0], "node-failure", "the main scenario comes first");
    let checked = sim_anywhere(&[&["check"], &names[..]].concat());
    assert_eq!(status(&checked), 0, "{}", complaints(&checked));
}

#[test]
fn schema_is_json_and_names_the_fields() {
    let output = sim_anywhere(&["schema"]);
    assert_eq!(status(&output), 0);
    let schema: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    for field in ["cluster", "workload", "faults", "expectations"] {
        assert!(schema["properties"][field].is_object(), "{field}");
    }
}

#[test]
fn new_writes_a_scenario_that_runs_and_overwrites_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let made = sim(folder.path(), &["new", "my-cluster"]);
    assert_eq!(status(&made), 0, "{}", complaints(&made));
    let file = folder.path().join("my-cluster.yaml");
    let text = std::fs::read_to_string(&file).unwrap();
    assert!(text.contains("name: \"my-cluster\"") && text.contains("\nsteps:") && text.contains("\nfaults:"), "{text}");
    let checked = sim(folder.path(), &["check", "my-cluster.yaml"]);
    assert_eq!(status(&checked), 0, "{}", complaints(&checked));
    assert!(!printed(&checked).contains("warning"), "{}", printed(&checked));
    let ran = sim(folder.path(), &["run", "my-cluster.yaml", "--no-output"]);
    assert_eq!(status(&ran), 0, "{}", printed(&ran));
    let again = sim(folder.path(), &["new", "my-cluster"]);
    assert_eq!(status(&again), 2);
    assert!(complaints(&again).contains("my-cluster.yaml exists"), "{}", complaints(&again));
    assert_eq!(std::fs::read_to_string(&file).unwrap(), text);
    for (arguments, hint) in
        [(&["new", "My cluster"][..], "not a valid name"), (&["new", "x", "-o", "x.json"], ".yaml")]
    {
        let refused = sim(folder.path(), arguments);
        assert_eq!(status(&refused), 2, "{arguments:?}");
        assert!(complaints(&refused).contains(hint), "{}", complaints(&refused));
    }
    assert_eq!(status(&sim(folder.path(), &["new", "x", "-o", "nowhere/x.yaml"])), 3);
    assert_eq!(names(folder.path()), ["my-cluster.yaml"]);
}

#[test]
fn plan_rejects_scenarios_without_groups_of_nodes() {
    for (scenario, why) in [("openb-fgd", "tests the scheduler alone"), ("etcd-quota", "has no node group")] {
        let output = sim_anywhere(&["plan", scenario]);
        assert_eq!(status(&output), 2, "{}", printed(&output));
        assert!(
            complaints(&output).contains(why) && complaints(&output).contains("nothing to add nodes to"),
            "{}",
            complaints(&output)
        );
    }
}

/// The drains of a shop whose pods end before clients stop sending to them.
const DRAINS: &str = "\
version: 1
name: drains
duration: 4m
cluster: { nodes: [{ name: worker, count: 3, capacity: { cpu: 4, memory: 16Gi } }] }
initial: running
workload:
  - manifest:
      apiVersion: apps/v1
      kind: Deployment
      metadata: { name: shop }
      spec:
        replicas: 6
        selector: { matchLabels: { app: shop } }
        template:
          metadata: { labels: { app: shop } }
          spec:
            containers:
              - { name: shop, image: 'shop:1', ports: [{ containerPort: 80 }], resources: { requests: { cpu: 500m } } }
  - manifest:
      apiVersion: v1
      kind: Service
      metadata: { name: shop }
      spec: { selector: { app: shop }, ports: [{ port: 80 }] }
traffic: [{ service: shop, rate: 300/s, start: 10s }]
steps: [{ at: 30s, drain: worker-1 }, { at: 2m, drain: worker-2 }]
expectations: [{ atEnd: true, failedRequests: { traffic: 0, atMost: 0% } }]
";

#[test]
fn plan_finds_what_helps_where_more_nodes_do_not() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("drains.yaml"), DRAINS).unwrap();
    let told = sim(folder.path(), &["plan", "drains.yaml", "--most", "2"]);
    assert_eq!(status(&told), 1, "{}", complaints(&told));
    let text = printed(&told);
    assert!(text.starts_with("+0 (3 nodes): everything fits; 1 failed"), "{text}");
    assert!(text.contains("worker: everything fits with the 3 nodes; more nodes don't help"), "{text}");
    assert!(
        text.contains("what helps: a preStop sleep of 5 s for deployment/shop; then all expectations hold"),
        "{text}"
    );
    // The settings that it prints help.
    let set = text.lines().find_map(|line| line.strip_prefix("  --set ")).unwrap().trim_matches('\'');
    let better = sim(folder.path(), &["plan", "drains.yaml", "--set", set]);
    assert_eq!((status(&better), printed(&better).lines().last()), (0, Some("worker: 3 nodes are enough")));
    let json = sim(folder.path(), &["plan", "drains.yaml", "--most", "1", "--json", "--seeds", "3..5"]);
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!((&json["more"], &json["moreToFit"], &json["seed"]), (&serde_json::Value::Null, &0.into(), &3.into()));
    assert_eq!(json["helps"][0], set);
}

#[test]
fn plan_leaves_room_for_the_pods_of_lost_nodes() {
    let folder = tempfile::tempdir().unwrap();
    // Six pods of 1.2 cores: three on each node of 4 cores.
    let full = DRAINS.replace("cpu: 500m", "cpu: 1200m").replace("steps: ", "x-steps: ");
    let full: String = full.lines().filter(|line| !line.starts_with("x-")).map(|line| format!("{line}\n")).collect();
    std::fs::write(folder.path().join("full.yaml"), full).unwrap();
    let last = |arguments: &[&str]| {
        let told = sim(folder.path(), &[&["plan", "full.yaml", "--seeds", "0..2"], arguments].concat());
        assert_eq!(status(&told), 0, "{}{}", printed(&told), complaints(&told));
        printed(&told).lines().filter(|line| !line.starts_with('+')).collect::<Vec<_>>().join("; ")
    };
    assert_eq!(last(&[]), "worker: 3 nodes are enough");
    assert!(
        last(&["--lose", "node"]).starts_with("worker: 3 nodes are enough; everything also fits after the loss of any")
    );
    assert!(last(&["--lose", "2"]).starts_with("worker: 1 more needed, 4 in all; "));
    assert_eq!(status(&sim(folder.path(), &["plan", "full.yaml", "--lose", "cow"])), 2);
}

#[test]
fn explain_names_causes_and_suggests_objects_for_an_unknown_name() {
    let folder = tempfile::tempdir().unwrap();
    let told = sim(folder.path(), &["explain", "node-failure", "node/worker-3", "--at", "200s"]);
    assert_eq!(status(&told), 0, "{}", complaints(&told));
    assert!(printed(&told).contains("because of a fault: power loss of worker-3, at 120.0 s"), "{}", printed(&told));
    let json = sim(folder.path(), &["explain", "node-failure", "etcd", "--json", "--seed=7", "--set=expectations=[]"]);
    assert_eq!(status(&json), 0, "{}", complaints(&json));
    assert_eq!(serde_json::from_slice::<serde_json::Value>(&json.stdout).unwrap()["seed"], 7);
    for (arguments, hint) in [
        (&["node/worker-7"][..], "nearest: node/worker-1, "),
        (&["cow/web"], "no such kind"),
        (&["svc/web", "-n", "shop"], "in namespace shop"),
        (&["svc/web", "--at", "soon"], "--at"),
        (&["svc/web", "--at", "1h"], "600 s"),
    ] {
        let output = sim(folder.path(), &[&["explain", "node-failure"], arguments].concat());
        assert_eq!(status(&output), 2, "{arguments:?}");
        assert!(complaints(&output).contains(hint), "{arguments:?} should report {hint:?}: {}", complaints(&output));
        assert_eq!(printed(&output), "");
    }
    assert_eq!(names(folder.path()), Vec::<String>::new(), "explain writes no files");
}

#[test]
fn a_missing_file_is_reported_before_the_options_that_depend_on_its_kind() {
    let of_compose = ["--kill=db@30s", "--profile=debug", "--env-file=my.env", "--file=more.yaml"];
    let of_manifests = ["--nodes=5", "--node-size=cpu=8", "--cluster=node-failure", "--recursive", "--lose=zone/a"];
    let runs = of_compose.iter().chain(&of_manifests).map(|option| vec!["run", "compose.yaml", option]);
    for arguments in runs.chain(of_compose.map(|option| vec!["explain", "compose.yaml", "db", option])) {
        let output = sim_anywhere(&arguments);
        assert_eq!(status(&output), 2, "{arguments:?}");
        let error = complaints(&output);
        assert!(error.starts_with("error: compose.yaml: cannot be read: No such file"), "{arguments:?}: {error}");
    }
}

/// The headings of `sim --help` with their verbs.
fn verbs_by_heading() -> Vec<(String, Vec<String>)> {
    let help = sim_anywhere(&["--help"]);
    let sections = printed(&help).split("\n\n").skip_while(|section| !section.starts_with("Usage:")).skip(1);
    let section = |section: &str| {
        let (heading, lines) = section.split_once(":\n").expect("a section begins with its heading");
        // Lines with a deeper indent continue a description.
        let verbs = lines.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        (heading.to_owned(), verbs.filter(|verb| !verb.is_empty()).map(str::to_owned).collect())
    };
    sections.take_while(|section| !section.starts_with("Options:")).map(section).collect()
}

#[test]
fn the_help_lists_verbs_under_headings() {
    let lines: Vec<String> =
        verbs_by_heading().iter().map(|(heading, verbs)| format!("{heading}: {}", verbs.join(" "))).collect();
    let expected = [
        "Simulate: run whatif plan build",
        "Use real clients: serve ctl shake",
        "Write scenarios: list new import graph check schema",
        "Inspect a run: view explain get describe report",
        "Work with many runs: sweep merge minimize regress compare",
        "Measure on this machine: validate calibrate bench",
        "Other: completions help",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn verbs_and_flags_for_tests_of_sim_are_hidden_but_accepted() {
    for verb in ["oracle", "replay"] {
        assert!(printed(&sim_anywhere(&[verb, "--help"])).contains(&format!("Usage: sim {verb}")), "{verb}");
    }
    let help = sim_anywhere(&["run", "--codec", "--shuffle-ties=1", "--help"]);
    assert_eq!(status(&help), 0, "{}", complaints(&help));
    assert!(!printed(&help).contains("--codec") && !printed(&help).contains("--shuffle-ties"));
}

#[test]
fn shell_completions_have_every_command() {
    let verbs: Vec<String> = verbs_by_heading().into_iter().flat_map(|(_, verbs)| verbs).collect();
    assert!(verbs.len() > 5, "{verbs:?}");
    for shell in ["bash", "zsh", "fish"] {
        let output = sim_anywhere(&["completions", shell]);
        assert_eq!(status(&output), 0);
        for verb in &verbs {
            assert!(printed(&output).contains(verb), "{shell}: {verb}");
        }
    }
    assert_eq!(status(&sim_anywhere(&["completions", "abacus"])), 2);
}
