//! Programs as policies: the examples in Python, and shell scripts that go wrong.

use std::fs;
use std::process::Output;

use clustersim_analysis::Model;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{RANDOM_LOSSES, WHOLE_CLUSTER, assert_valid_schedule, random_trace};
use crate::program::{complaints, printed, sim, status};
use crate::runs::{for_each, for_seeds};

const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/policies");
const TWO_PODS: &str = "name,cpu,memory,arrival,duration\na,3,1Gi,30,77\nb,3,1Gi,30,77\n";

/// A folder with the trace `t.csv`.
struct Desk(TempDir);

impl Desk {
    fn new(trace: &str) -> Desk {
        let desk = Desk(tempfile::tempdir().unwrap());
        fs::write(desk.0.path().join("t.csv"), trace).unwrap();
        desk
    }

    fn sim(&self, line: &str, sets: &[&str], program: &[&str]) -> Output {
        let mut words = Vec::from_iter(line.split(' '));
        words.extend(sets.iter().flat_map(|set| ["--set", set]));
        sim(&self.0, &[&words[..], &["--"], program].concat())
    }

    /// Runs an example, and checks that its saved decisions give the same files.
    fn example(&self, name: &str, input: &str, sets: &[&str]) -> Record {
        let program = ["python3", &format!("{EXAMPLES}/{name}.py")];
        let line = |out| format!("run {input} --check=full --no-plots --out={out}");
        for run in [
            self.sim(&line("a"), sets, &program),
            self.sim(&line("b"), sets, &program),
            self.sim("run a --check=full --no-plots --out=c", &[], &[]),
        ] {
            assert_eq!(status(&run), 0, "{name} {sets:?}: {}{}", printed(&run), complaints(&run));
        }
        // This file has the digests of all others.
        let [a, b, c] = ["a", "b", "c"].map(|out| self.read(&format!("{out}/.sim-files")));
        assert!(a == b && a == c && a.contains("decisions.jsonl"), "{name}: {a}{b}{c}");
        clustersim_report::read(&self.0.path().join("a/record.bin.zst")).unwrap()
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join(file)).unwrap()
    }
}

/// A script that gives these responses and then empty ones, and saves what it hears.
fn script(responses: &[Value]) -> String {
    let each = responses.iter().map(|response| format!("hear; echo '{response}'; "));
    format!(
        "hear() {{ read -r line && echo \"$line\" >>heard; }}; {}while hear; do echo []; done",
        String::from_iter(each)
    )
}

#[test]
fn a_policy_asks_binds_all_or_none_preempts_and_is_woken() {
    let desk = Desk::new(TWO_PODS);
    let responses = [
        json!([{ "tryBind": { "a": "worker-1", "b": null } }, { "feasible": "b" }]),
        json!([{ "bind": { "a": "worker-1" } }, { "feasible": "b" }, { "wake": 50.1 }]),
        json!([]),
        json!([{ "preempt": { "pod": "a", "for": "b" } }]),
        json!([{ "tryBind": { "b": null } }]),
    ];
    let run = desk.sim("run t.csv --nodes=1 --seed=9 --no-output", &[], &["sh", "-c", &script(&responses)]);
    assert!(status(&run) == 1 && printed(&run).contains("1 pod never ran to the end, such as a"), "{run:?}");
    let heard = Vec::from_iter(desk.read("heard").lines().map(|line| line.parse::<Value>().unwrap()));
    let outline = |turn: &Value| {
        let types = turn["events"].as_array().unwrap().iter().map(|event| event["type"].as_str().unwrap());
        format!("{} {}", turn["time"], Vec::from_iter(types).join(" "))
    };
    let expected = [
        "30.0 node pending pending",
        "30.0 refused feasible",
        "30.0 feasible",
        "50.1 ",
        "51.1 ended pending",
        "51.1 bound",
        "130.11 ended",
    ];
    assert_eq!(Vec::from_iter(heard.iter().map(outline)), expected);
    assert_eq!([&heard[0]["protocol"], &heard[0]["seed"]], [1, 9]);
    assert_eq!([&heard[1]["events"][1]["nodes"], &heard[2]["events"][0]["nodes"]], [&json!(["worker-1"]), &json!([])]);
    assert_eq!(heard[4]["events"][0]["reason"], "preempted");
}

#[test]
fn a_policy_never_hears_a_true_duration() {
    for mode in ["seed=1", WHOLE_CLUSTER] {
        let [short, long] = ["77", "999"].map(|duration| {
            let desk = Desk::new(&TWO_PODS.replace("77", duration));
            desk.sim("run t.csv --nodes=1 --until=1m --no-output", &[mode], &["sh", "-c", &script(&[])]);
            desk.read("heard")
        });
        assert!(short == long && short.contains("pending"), "{short}{long}");
    }
}

#[test]
fn an_invalid_decision_is_an_error_with_the_last_exchange() {
    let cases = [
        (json!([{ "bind": { "a": "worker-1", "b": "worker-1" } }]), "rejects b on worker-1: Insufficient cpu"),
        (json!([{ "bind": { "a": "worker-1" } }, { "bind": { "a": "worker-1" } }]), "already bound"),
        (json!([{ "bind": { "c": "worker-1" } }]), "no pod \"c\""),
        (json!([{ "tryBind": { "a": "nowhere" } }]), "no node \"nowhere\""),
        (json!([{ "preempt": { "pod": "a", "for": "b" } }]), "it has no node"),
        (json!([{ "wake": 30 }]), "expected a time after 30 s"),
        (json!([{ "bnid": {} }]), "unknown variant `bnid`"),
        (json!("hello"), "expected a list"),
    ];
    for_each(&cases, |(response, expected)| {
        let script = script(std::slice::from_ref(response));
        let run = Desk::new(TWO_PODS).sim("run t.csv --nodes=1 --no-output", &[], &["sh", "-c", &script]);
        let parts = [expected, "\"type\":\"pending\"", &response.to_string()];
        assert!(status(&run) == 2 && parts.iter().all(|part| complaints(&run).contains(part)), "{run:?}");
    });
}

/// A process that is left would keep the standard error open, and so this test waiting.
#[test]
fn a_crash_or_a_hang_stops_each_subcommand_and_leaves_no_process() {
    let lines = [
        "run t.csv",
        "run t.csv --set=trace.schedulerAlone=null",
        "sweep t.csv --seeds=0..9",
        "compare t.csv t.csv",
        "compare t.csv t.csv --seeds=0..9",
        "regress t.csv --bless --baselines=b",
    ];
    for_each(&lines, |line| {
        for (end, timeout, expected) in [("exit 7", "5m", "exit status: 7"), ("wait", "100ms", "not responded")] {
            let desk = Desk::new(TWO_PODS);
            let script = format!("(sleep 100; echo survived >&2) & {end}");
            let run = desk.sim(&format!("{line} --policy-timeout={timeout}"), &[], &["sh", "-c", &script]);
            assert!(status(&run) == 2 && complaints(&run).contains(expected), "{line}: {run:?}");
            assert!(!complaints(&run).contains("survived") && !desk.0.path().join("b/t.json").exists(), "{line}");
        }
    });
}

#[test]
fn saved_decisions_fit_only_their_own_run_and_no_scenario_names_a_program() {
    let desk = Desk::new(TWO_PODS);
    let script = script(&[json!([{ "tryBind": { "a": null, "b": null } }])]);
    assert_eq!(status(&desk.sim("run t.csv --nodes=2 --no-plots --out=a", &[], &["sh", "-c", &script])), 0);
    assert_eq!(status(&desk.sim("run a --no-plots --out=a", &[], &[])), 0);
    assert!(!desk.read("a/scenario.json").contains("echo"));
    for (line, program, expected) in [
        ("run a --seed=2", &[][..], "fits only the unchanged scenario"),
        ("run t.csv --set=policy=external", &[], "needs a program"),
        ("run t.csv --set=policy=best-fit", &["true"], "no run would use the program"),
        ("run t.csv", &["./missing"], "cannot be started"),
        ("run t.csv", &["sh", "-c", r#"while read -r line; do echo '[{"feasible":"a"}]'; done"#], "at one instant"),
    ] {
        let run = desk.sim(line, &[], program);
        assert!(status(&run) == 2 && complaints(&run).contains(expected), "{line}: {run:?}");
    }
}

#[test]
#[ignore = "policies: needs python3"]
fn the_examples_do_all_work_despite_faults_and_repeat_without_the_program() {
    let failover = r#"faults=[{"at":"90s","kill":["scheduler-leader"],"for":"20s"}]"#;
    for_seeds(3, |seed| {
        for name in ["first_fit", "backfill", "fair_share"] {
            for sets in [&[RANDOM_LOSSES][..], &[WHOLE_CLUSTER, failover]] {
                let input = format!("t.csv --nodes=2 --seed={seed}");
                assert_valid_schedule(&Desk::new(&random_trace(seed)).example(name, &input, sets));
            }
        }
    });
}

#[test]
#[ignore = "policies: needs python3"]
fn backfilling_starts_gangs_together_and_never_delays_the_first_job() {
    let rows = "first,4,0,100,100,\ng-0,4,1,50,50,g\ng-1,4,2,50,50,g\nlong,4,3,10,500,\nshort,4,4,90,90,\n";
    let desk = Desk::new(&format!("name,cpu,arrival,duration,estimate,gang\n{rows}"));
    let record = desk.example("backfill", "t.csv --nodes=2", &[]);
    let model = Model::new(&record);
    let bound = model.pods.iter().map(|pod| pod.bound.unwrap().0.since(model.start).as_secs());
    assert_eq!(Vec::from_iter(bound), [0, 102, 102, 154, 4]);
    let desk = Desk::new("name,cpu,nodes,arrival,duration\ntrain,8,2,0,3600\n");
    let record = desk.example("backfill", "t.csv --nodes=3 --lose=node/worker-1@30m", &[]);
    let model = Model::new(&record);
    assert_eq!(Vec::from_iter(model.pods.iter().map(|pod| pod.is_interrupted())), [true, true, false, false]);
}

#[test]
#[ignore = "policies: needs python3"]
fn the_built_in_easy_starts_each_job_when_the_example_does() {
    for_seeds(5, |seed| {
        let mut chance = clustersim_base::random::Seed(seed).stream("jobs");
        let mut rows = "name,cpu,nodes,arrival,duration,estimate\n".to_owned();
        for job in 0..60 {
            let [nodes, duration, margin] = [5, 900, 600].map(|bound| 1 + chance.below(bound));
            rows += &format!("j{job:02},{},{nodes},{},{duration},{}\n", 4 * nodes, 173 * job, duration + margin + 5);
        }
        let desk = Desk::new(&rows);
        desk.example("backfill", "t.csv --nodes=8", &[]);
        let run = sim(&desk.0, &["run", "t.csv", "--nodes=8", "--set=policy=easy", "--no-plots", "--out=easy"]);
        assert_eq!(status(&run), 0, "{run:?}");
        assert_eq!(desk.read("easy/batch-jobs.csv"), desk.read("a/batch-jobs.csv"));
    });
}

#[test]
#[ignore = "policies: needs python3"]
fn fair_shares_preempt_for_a_queue_that_has_nothing() {
    for mode in ["seed=1", WHOLE_CLUSTER] {
        let desk = Desk::new("name,cpu,arrival,duration,queue\na,2,20,900,big\nb,2,21,900,big\nc,2,30,10,small\n");
        let record = desk.example("fair_share", "t.csv --nodes=1", &[mode]);
        let model = Model::new(&record);
        let pods = clustersim_analysis::batch::BatchPods::of(&model).unwrap();
        assert!((600..640).contains(&pods.queues["small"].mean().as_secs()), "{mode}");
        assert_eq!((pods.replaced.len(), pods.ended), (1, 3), "{mode}");
    }
}

#[test]
#[ignore = "policies: needs python3"]
fn a_policy_places_workloads_and_a_gate_notices_another_one() {
    let desk = Desk::new(&fs::read_to_string(format!("{EXAMPLES}/jobs.csv")).unwrap());
    desk.example("first_fit", "rolling-update", &[]);
    for (line, name, expected) in [
        ("regress t.csv --nodes=2 --baselines=base --bless --seeds=0..8", "first_fit", 0),
        ("regress t.csv --nodes=2 --baselines=base", "first_fit", 0),
        ("regress t.csv --nodes=2 --baselines=base", "fair_share", 1),
        ("compare t.csv t.csv --seeds=0..8", "backfill", 1),
        ("sweep t.csv --seeds=0..2 --vary=policy=default,external", "backfill", 0),
    ] {
        let run = desk.sim(line, &[], &["python3", &format!("{EXAMPLES}/{name}.py")]);
        assert_eq!(status(&run), expected, "{line}: {run:?}");
    }
}
