//! The output of `sim explain` for the shipped scenarios: `tests/stories/SCENARIO.txt` has
//! commands, each followed by its output. `UPDATE_GOLDENS=1` rewrites the output.

use std::path::Path;

use clustersim_base::Time;
use clustersim_report::story;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::record::Record;

use crate::runs::{shipped, simulate};

/// The beginning of each line with a command.
const PROMPT: &str = "$ sim explain ";

/// The output of a command.
fn answer(record: &Record, command: &str) -> String {
    let words: Vec<&str> = command.strip_prefix(PROMPT).unwrap().split_whitespace().collect();
    let [_, object, options @ ..] = &words[..] else { panic!("{command}: there is no object") };
    let at: Option<Time> = match options {
        [] => None,
        ["--at", at] => Some(record.scenario.start + clustersim_scenario::units::parse_duration(at).unwrap()),
        other => panic!("{command}: {other:?}"),
    };
    match story::explain(record, object.trim_matches('\''), "default", at) {
        Ok(explanation) => explanation.text(),
        Err(error) => format!("error: {error}\n"),
    }
}

#[expect(clippy::disallowed_methods, reason = "UPDATE_GOLDENS rewrites the expected output")]
#[test]
fn explain_prints_the_expected_stories_of_each_scenario() {
    let mut wrong = Vec::new();
    // Large and long runs have no main objects, and a study of the scheduler has no events.
    let has_story = |scenario: &&clustersim_scenario::Shipped| {
        !matches!(
            scenario.name,
            "bench-cluster" | "bench-etcd" | "gpu-training" | "random-failures" | "year-of-failures"
        ) && scenario.text.contains("\"cluster\":")
    };
    for scenario in clustersim_scenario::shipped().iter().filter(has_story) {
        let path = Path::new("tests/stories").join(format!("{}.txt", scenario.name));
        let expected = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let record = shipped(scenario.name, 1);
        let commands = expected.lines().filter(|line| line.starts_with(PROMPT));
        let found: Vec<String> = commands
            .map(|command| {
                assert_eq!(command.split_whitespace().nth(3), Some(scenario.name), "{command}");
                format!("{command}\n{}", answer(&record, command))
            })
            .collect();
        assert!(!found.is_empty(), "{}: there is no command", path.display());
        let found = found.join("\n");
        if std::env::var_os("UPDATE_GOLDENS").is_some() {
            std::fs::write(&path, &found).unwrap();
        } else if found != expected {
            wrong.push(format!("{}\nexpected:\n{expected}\nfound:\n{found}", path.display()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The facts of this kind in a story, each with its causes.
fn facts_of(json: &str, kind: &str) -> Vec<serde_json::Value> {
    let json: serde_json::Value = serde_json::from_str(json).unwrap();
    let facts = json["stories"][0]["facts"].as_array().unwrap();
    facts.iter().filter(|fact| fact["kind"] == kind).cloned().collect()
}

#[test]
fn in_json_every_fact_has_its_whole_chain_of_causes() {
    let record = shipped("node-failure", 1);
    let explained = story::explain(&record, "node/worker-3", "default", None).unwrap();
    let taints = facts_of(&explained.json(), "Tainted");
    let last = taints.last().expect("the lost node is tainted");
    let causes: Vec<&str> =
        last["because"].as_array().unwrap().iter().map(|cause| cause["kind"].as_str().unwrap()).collect();
    assert_eq!(causes, ["NodeReady", "Silent", "FaultInjected"]);
}

#[test]
fn an_object_is_found_by_a_unique_prefix_of_its_name() {
    let record = simulate(
        "node-failure",
        1,
        &["duration=40s", "traffic=[]", "faults=[]", "expectations=[]"],
        Options::default(),
    );
    let explain = |name: &str| story::explain(&record, name, "default", None).map(|explanation| explanation.text());
    assert!(explain("deploy/w").unwrap().starts_with("Deployment default/web "));
    for name in ["web", "default/web", "deployment/default/web"] {
        assert!(explain(name).unwrap().starts_with("Deployment default/web "), "{name}");
    }
    let ambiguous = explain("pod/web").unwrap_err();
    assert!(
        ambiguous.starts_with("pod/web: 10 objects have this prefix: pod/web-") && ambiguous.contains("and 7 more"),
        "{ambiguous}"
    );
    assert_eq!(explain("po/*").unwrap().matches("Pod default/web-").count(), 10);
    for (name, error) in [
        (
            "node/worker-33",
            "node/worker-33: no such object occurred in the run (nearest: node/worker-3, node/worker-1, node/worker-2)",
        ),
        ("deplyment/web", "deplyment/web: no such kind: \"deplyment\" (did you mean \"deployment\"?)"),
        ("wbe", "\"wbe\" names no object (expected KIND/NAME, as in pod/web-0 or node/worker-1, a workload, or etcd)"),
        (
            "lease/kube-schedular",
            "lease/kube-schedular: no such object occurred in the run (nearest: lease/kube-scheduler, lease/kube-controller-manager)",
        ),
    ] {
        assert_eq!(explain(name).unwrap_err(), error);
    }
    let elsewhere = story::explain(&record, "svc/web", "shop", None).map(|_| ()).unwrap_err();
    assert_eq!(elsewhere, "svc/web: no Service occurred in the run in namespace shop");
}
