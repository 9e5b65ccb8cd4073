//! Verdicts that depend on how fast a program starts or answers. The dumps are reduced from those
//! of a real cluster.

use serde_json::Value;

use crate::program::{complaints, printed, sim};

fn answer(arguments: &str) -> Value {
    let line = format!("whatif {arguments} --complete --json --no-output");
    let output = sim("tests/whatif/start-ups", &Vec::from_iter(line.split(' ')));
    printed(&output).parse().unwrap_or_else(|_| panic!("{}", complaints(&output)))
}

#[test]
fn a_new_liveness_probe_is_unsure_until_the_start_up_time_is_stated() {
    let question = "delay-dump.yaml --apply delay-new.yaml --seed 1";
    let unsure = answer(question);
    assert_eq!(unsure["verdict"], "unsure");
    assert_eq!(unsure, answer(question));
    let setting = unsure["findings"][0]["instead"].as_str().unwrap().split('\'').nth(1).unwrap();
    for (time, verdict) in [("1s", "noHarmFound"), ("30s", "blocked")] {
        assert_eq!(answer(&format!("{question} --set {}", setting.replace("TIME", time)))["verdict"], verdict);
    }
}

#[test]
fn a_new_pod_passes_the_same_probe_as_the_one_in_the_dump() {
    for seed in answer("period-dump.yaml --restart deployment/web")["seeds"].as_array().unwrap() {
        assert!((5..=9).contains(&seed["tookSeconds"].as_u64().unwrap()), "{seed}");
    }
}

#[test]
fn a_shorter_timeout_of_a_probe_is_an_assumption() {
    let question = "timeout-dump.yaml --apply timeout-new.yaml --seed 1";
    assert!(answer(question)["assumptions"].to_string().contains("shorter timeoutSeconds"));
    let slow = r#"--set behaviours["deployment/default/web"].serviceTime=2s"#;
    assert_eq!(answer(&format!("{question} {slow}"))["verdict"], "blocked");
}

#[test]
fn a_hook_or_a_port_that_works_in_the_dump_works_in_new_pods() {
    let dump = std::fs::read_to_string("tests/whatif/start-ups/period-dump.yaml")
        .unwrap()
        .replace("containerPort: 8080", "containerPort: 80");
    for hook in ["{exec: {command: [sh, -c, 'warm up']}}", "{httpGet: {port: 8080}}"] {
        let with_hook = |line: &str| match line.strip_suffix("readinessProbe:") {
            Some(indent) => format!("{indent}lifecycle: {{postStart: {hook}}}\n{line}\n"),
            None => format!("{line}\n"),
        };
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
        std::fs::write(&file, String::from_iter(dump.lines().map(with_hook))).unwrap();
        let answer = answer(&format!("{} --restart deployment/web --seed 1", file.path().display()));
        assert_eq!(answer["verdict"], "noHarmFound", "{answer}");
    }
}
