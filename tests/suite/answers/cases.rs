//! Single inputs of `tests/answers`, and the faults of a node that stays Ready.

use std::fs;

use clustersim_report::Report;
use serde_json::{Value, json};

use super::simulate;
use super::twins::wrong_origins;
use crate::program::{complaints, printed, sim};
use crate::runs::{for_each, sample};

fn case(name: &str) -> Value {
    serde_json::from_slice(&fs::read(format!("tests/answers/{name}.json")).unwrap()).unwrap()
}

#[test]
fn a_chain_of_causes_passes_queues_probes_and_balancers() {
    let names = ["probe-behind-slow-call", "dns-loses-a-pod", "need-over-slow-link", "balancer-without-target"];
    for_each(&names, |name| assert_eq!(wrong_origins(&case(name)), Some(Vec::new()), "{name}"));
}

#[test]
fn a_service_that_is_overloaded_by_itself_does_not_blame_a_later_fault() {
    let mut scenario = case("need-over-slow-link");
    scenario["behaviours"]["web"] =
        json!({ "serviceTime": "300ms", "serving": { "concurrency": 1, "queue": 2, "probes": "separate" } });
    scenario["faults"][0]["slowLink"]["latency"] = "1ms".into();
    let record = simulate(&scenario);
    let report = Report::new(&record);
    assert_eq!(
        clustersim_report::answer::details(&report, report.answer())[0],
        "Cause: the load on default/web: its pods were overloaded"
    );
}

/// `expected.txt` has commands, each followed by what it must print (`+`) and must not (`-`).
#[test]
fn each_command_prints_what_is_expected() {
    let text = fs::read_to_string("tests/answers/expected.txt").unwrap();
    let cases = Vec::from_iter(text.split("\n\n"));
    let wrong = for_each(&sample(&cases, 4), |case| {
        let (command, expectations) = case.split_once('\n').unwrap();
        let mut arguments = Vec::from_iter(command.split(' '));
        arguments.extend(["run", "whatif"].contains(&arguments[0]).then_some("--no-output"));
        let output = sim("tests/answers", &arguments);
        let output = [printed(&output), complaints(&output)].concat();
        let missed =
            Vec::from_iter(expectations.lines().filter(|line| output.contains(&line[2..]) != line.starts_with('+')));
        if missed.is_empty() { String::new() } else { format!("{command}: {missed:?}\n{output}\n") }
    });
    assert!(wrong.concat().is_empty(), "{}", wrong.concat());
}

#[test]
fn a_partition_that_spreads_reaches_each_node_at_its_own_time() {
    let faults = simulate(&case("spread-partition")).scenario.faults;
    assert!(faults.len() == 3 && faults.is_sorted_by(|one, next| one.at < next.at), "{faults:?}");
}

#[test]
fn a_ready_node_harms_only_what_its_fault_reaches_and_recovers() {
    let [caller, callee] = ["worker-1", "worker-2"].map(|node| json!({ "nodes": [node] }));
    // Each fault lasts for 60 s. The seconds of failures are without and with a restart of db after
    // 20 s.
    let faults = [
        (json!({ "routeLoss": callee }), [58..63, 20..28]),
        (json!({ "kubeProxyStall": caller }), [0..1, 38..45]),
        (json!({ "mountFailure": { "on": callee } }), [0..1, 60..75]),
        (json!({ "mountFailure": { "on": callee, "hangs": true } }), [0..1, 40..50]),
        (json!({ "mountFailure": { "on": callee, "onlyClaims": true } }), [0..1, 1..8]),
    ];
    for_each(&faults, |(fault, lengths)| {
        let mut scenario = case("need-over-slow-link");
        scenario["behaviours"]["web"] = json!({ "calls": [{ "host": "db", "timeout": "500ms" }] });
        scenario["workload"][2]["manifest"]["spec"]["strategy"] = json!({ "type": "Recreate" });
        scenario["faults"][0] = fault.clone();
        scenario["faults"][0]["at"] = "30s".into();
        scenario["faults"][0]["for"] = "60s".into();
        for (steps, length) in
            [json!([]), json!([{ "at": "50s", "restart": { "workload": "db" } }])].into_iter().zip(lengths)
        {
            scenario["steps"] = steps;
            let record = simulate(&scenario);
            let report = Report::new(&record);
            let answer = report.answer();
            let seconds = answer.harms.first().and_then(|harm| harm.seconds()).unwrap_or(0.0) as u64;
            let details = clustersim_report::answer::details(&report, answer);
            assert!(length.contains(&seconds), "{fault}: {seconds} s, not {length:?}");
            assert!(
                seconds < 10 || details[0].contains(&*record.scenario.faults[0].description),
                "{fault}: {details:?}"
            );
            assert_eq!(record.digest, simulate(&scenario).digest);
        }
    });
}

#[test]
fn a_step_that_is_undone_does_not_succeed() {
    let summary = super::ask(&["run", "tests/answers/undone-step-succeeds.json", "--advise"]);
    let remedies = super::items(&summary["advice"]["remedies"]);
    let undo = remedies.iter().find(|it| it["change"] == "undo the step \"drain worker-2\"").unwrap();
    assert!(super::items(&undo["better"]).iter().all(|it| it["kind"] != "failed_step"), "{undo}");
    assert!(remedies.iter().any(|it| it["better"][0]["kind"] == "failed_step"), "{remedies:?}");
}
