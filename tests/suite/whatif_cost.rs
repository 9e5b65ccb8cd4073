//! `sim whatif` lets heartbeats sleep, and skips or shares the run without the change. No answer
//! may depend on that.

use std::path::Path;

use clustersim_base::Time;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::FaultPlan;
use clustersim_simulator::engine::run::Sleepers;
use clustersim_simulator::host::sim::Run;

use crate::program::{complaints, printed, sim};
use crate::runs::for_each;

/// With and without the shortcuts of a what-if. In both, no routine sleeps, so the draws are equal.
pub const BOTH_WAYS: [&str; 2] = ["--set exact=true", "--exact"];
const FAILING: &str = r#"--set behaviours={"web":{"exitsAfter":{"constant":"50s"}}}"#;
const CRON_JOB: &str = r#"--set workload[3]={"manifest":{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"tidy"},"spec":{"schedule":"@every\u00201m","jobTemplate":{"spec":{"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"a","image":"a:1"}]}}}}}}}"#;

#[test]
fn answers_equal_those_of_exact_runs() {
    let questions = [
        "small.yaml --lose zone/b".to_owned(),
        "small.yaml --drain worker-1 --lose node/worker-2@20s --delete node/worker-2".to_owned(),
        "small.yaml --replace-nodes pool=general --set initial=empty".to_owned(),
        // The stalls cause an election without a fault.
        r#"small.yaml --lose zone/b --set cluster.diskStalls={"meanInterval":"1m","lasts":{"constant":"5s"}}"#
            .to_owned(),
        // Containers fail in both runs, but not before the change.
        format!("small.yaml --delete pdb/web {FAILING}"),
        format!("small.yaml --restart deploy/web {CRON_JOB}"),
        // These questions share a run without a change, in which containers fail.
        format!("small.yaml --each node --set cluster.nodes[0].count=4 {FAILING}"),
        "tiny-dump.yaml --complete --lose node/head".to_owned(),
    ];
    for_each(&questions, |question: &String| {
        let [sleeping, usual, exact] = ["", BOTH_WAYS[0], BOTH_WAYS[1]].map(|flag| {
            let line = format!("whatif --json --no-output --seeds 1..=1 --until 7m {question} {flag}");
            let output = sim(Path::new("tests/whatif"), &line.split_whitespace().collect::<Vec<_>>());
            assert!(printed(&output).contains("verdict"), "{line}: {}", complaints(&output));
            printed(&output).to_owned()
        });
        assert_eq!(usual, exact, "{question}");
        assert_eq!(verdicts(&sleeping), verdicts(&exact), "{question}");
    });
}

/// The lines of an answer that have a verdict or the class of a finding.
fn verdicts(answer: &str) -> Vec<&str> {
    answer.lines().filter(|line| line.contains("\"verdict\": ") || line.contains("\"class\": ")).collect()
}

#[test]
fn a_fault_without_a_warning_wakes_its_node_without_changing_a_fact() {
    let source = clustersim_scenario::find("tests/whatif/small.yaml").unwrap_or_else(|error| panic!("{error}"));
    let loss = r#"faults=[{"at":"1m","powerLoss":{"nodes":["worker-1"]}}]"#.to_owned();
    let mut plan = clustersim_scenario::load(&source, &[loss]).unwrap_or_else(|errors| panic!("{}", errors[0])).plan;
    let fault = plan.faults.remove(0);
    for seconds in [33, 36, 39, 42, 200] {
        let [exact, sleeping] = [true, false].map(|exact| {
            let mut run = Run::new(plan.clone(), Options::default());
            run.engine.let_sleep(Sleepers { nodes: !exact, ..Sleepers::default() });
            run.run_until(Time::from_secs(seconds));
            assert_eq!(run.engine.skipped_writes() == 0, exact);
            run.add_fault(FaultPlan { at: run.engine.now(), ..fault.clone() });
            run.run_until(Time::from_secs(seconds + 400));
            crate::exact::outcome(&run.finish())
        });
        assert_eq!(sleeping, exact, "{seconds} s");
    }
}
