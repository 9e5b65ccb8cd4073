//! Traces with times: how they end, how their nodes fail, and what their reports say.

mod jobs;
mod policies;
mod queueing;

use clustersim::extensions::Extensions;
use clustersim_analysis::Model;
use clustersim_analysis::batch::BatchPods;
use clustersim_base::random::Seed;
use clustersim_base::{Duration, Time};
use clustersim_scenario::Source;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::run_with;
use serde_json::json;

use crate::program::{complaints, printed, sim, status};
use crate::runs::{for_seeds, load, load_source, simulate_plan};

const WHOLE_CLUSTER: &str = "trace.schedulerAlone=null";

/// A trace on nodes with 4 CPUs, without any delays.
fn plan(pods: &str, nodes: u64, sets: &[&str]) -> Plan {
    let trace = json!({
        "format": "csv", "pods": "p", "files": { "p": pods }, "nodeCount": nodes, "nodeSize": { "cpu": 4 },
        "schedulerAlone": { "bind": "0s", "start": "0s", "stop": "0s" },
    });
    let scenario = json!({ "version": 1, "name": "t", "cluster": {}, "trace": trace });
    load_source(&Source { text: scenario.to_string().into(), ..Default::default() }, sets).plan
}

/// The pod `N` has the duration `20 + N` seconds. Some pods form gangs of two.
fn random_trace(seed: u64) -> String {
    let mut chance = Seed(seed).stream("trace");
    let mut text = "name,cpu,arrival,duration,estimate,priority,queue,gang\n".to_owned();
    for pod in 0..40 {
        let gang = if pod % 8 < 2 { format!("g{}", pod / 8) } else { String::new() };
        let [cpu, arrival, estimate, priority, queue] = [4, 200, 90, 2, 3].map(|bound| 1 + chance.below(bound));
        text += &format!("{pod},{cpu},{arrival},{},{estimate},{priority},q{queue},{gang}\n", 20 + pod);
    }
    text
}

const RANDOM_LOSSES: &str = r#"faults=[{"at":"0s","until":"10m","powerLoss":{"groups":["trace"]},
    "every":{"mtbf":"3m","repair":"30s"}}]"#;

/// Each pod of [`random_trace`] does its whole work once, on a node that has room and is Ready.
fn assert_valid_schedule(record: &Record) {
    let model = Model::new(record);
    let stay = |pod: &clustersim_analysis::model::Pod| Some((pod.bound?, pod.finished().or(pod.removed)?));
    for pod in &model.pods {
        let Some(((from, node), until)) = stay(pod) else { continue };
        let is_beside = |((bound, on), freed): ((Time, usize), Time)| on == node && (bound..freed).contains(&from);
        let neighbours = model.pods.iter().filter(|other| stay(other).is_some_and(is_beside));
        assert!(neighbours.map(|it| it.requests.unwrap().cpu_milli).sum::<i64>() <= 4000, "{}", pod.key);
        let outages = model.nodes[node].not_ready(model.end);
        assert!(outages.iter().all(|(down, up)| until <= *down || *up <= from), "{}", pod.key);
    }
    let mut done = Vec::new();
    for pod in model.pods.iter().filter(|pod| !pod.is_interrupted()) {
        let number: u64 = pod.key.name().split('-').next().unwrap().parse().unwrap();
        assert!(pod.finished().unwrap().since(pod.started.unwrap()) >= Duration::from_secs(20 + number), "{}", pod.key);
        done.push(number);
    }
    done.sort_unstable();
    assert_eq!(done, Vec::from_iter(0..40));
    assert_eq!(BatchPods::of(&model).unwrap().waits.0.len(), 35, "five gangs of two, and thirty pods");
    assert!(record.held());
}

#[test]
fn all_work_is_done_although_nodes_fail_and_return() {
    let interruptions = for_seeds(20, |seed| {
        let sets = [RANDOM_LOSSES, "trace.resubmit=true", &format!("seed={seed}")];
        let [record, again] = [(); 2].map(|()| simulate_plan(plan(&random_trace(seed), 3, &sets)));
        assert!(record == again);
        assert_valid_schedule(&record);
        Model::new(&record).pods.len() - 40
    });
    assert!(interruptions.iter().sum::<usize>() > 0);
}

#[test]
fn the_scheduler_alone_keeps_the_digest_of_the_releases() {
    // The scheduler of those versions followed Kubernetes 1.34.
    assert_eq!(
        simulate_plan(load("tests/regress/cases/trace.yaml", &["cluster.kubernetesVersion=1.34"]).plan)
            .digest
            .to_string(),
        "4c3360366f83b8dc34d3091b6870b2b1"
    );
}

#[test]
fn a_run_ends_with_its_last_pod_and_fails_if_one_never_runs() {
    let expectations = r#"expectations=[{"atEnd":true,"pods":{"workload":"b","state":"succeeded","atLeast":1}}]"#;
    for mode in ["seed=1", WHOLE_CLUSTER] {
        let run = |cpu| {
            simulate_plan(plan(
                &format!("name,cpu,arrival,duration\na,{cpu},30,60\nb,4,40,10"),
                1,
                &[mode, expectations],
            ))
        };
        let record = run(4);
        assert!(record.held() && record.expectations[0].reached, "{mode}");
        assert!((100..115).contains(&record.scenario.end.since(record.scenario.start).as_secs()), "{mode}");
        let stuck = run(5);
        assert_eq!(&*stuck.broken_steps().next().unwrap().0.reason, "1 pod never ran to the end, such as a");
    }
}

#[test]
fn a_pod_without_a_duration_keeps_its_place_in_each_kind_of_run() {
    for sets in [&["seed=1"][..], &[WHOLE_CLUSTER], &[WHOLE_CLUSTER, "trace.resubmit=true"]] {
        let run =
            |cpu| simulate_plan(plan(&format!("name,cpu,arrival,duration\na,3,0,\nb,{cpu},10,\nc,0.1,0,20"), 1, sets));
        assert!(run(0.5).held(), "{sets:?}");
        let stuck = run(3.0);
        assert_eq!(&*stuck.broken_steps().next().unwrap().0.reason, "1 pod never ran to the end, such as b");
    }
}

#[test]
fn a_trace_ends_although_a_lost_node_keeps_a_pod() {
    let loss = r#"faults=[{"at":"50s","powerLoss":{"nodes":["worker-1"]}}]"#;
    for mode in ["seed=1", WHOLE_CLUSTER] {
        let record = simulate_plan(plan(
            "name,cpu,arrival,duration\na,3,0,100\nb,3,10,100",
            2,
            &[mode, loss, "trace.resubmit=true"],
        ));
        assert!(record.held(), "{mode}");
    }
}

#[test]
fn plugins_of_a_user_filter_and_score_in_both_kinds_of_run() {
    for mode in ["seed=1", WHOLE_CLUSTER] {
        let extensions = Extensions::default().filter("OnePod", |_, node| node.pods().next().is_none()).score(
            "Second",
            50,
            |_, node| if node.name() == "worker-2" { 100 } else { 0 },
        );
        let plan = plan("cpu,arrival,duration\n1,30,90\n1,35,20\n1,40,5", 2, &[mode]);
        let record = run_with(plan, Default::default(), extensions, &mut |_| {});
        let model = Model::new(&record);
        assert_eq!(Vec::from_iter(model.pods.iter().map(|pod| pod.bound.unwrap().1)), [1, 0, 0], "{mode}");
        assert!(Some(model.pods[2].bound.unwrap().0) >= model.pods[1].finished(), "{mode}");
        assert!(record.assumptions.last().unwrap().ends_with("OnePod, Second"));
    }
}

#[test]
fn a_gzipped_workload_log_runs_on_its_own_machine() {
    let folder = tempfile::tempdir().unwrap();
    let job = |number, queue| format!("{number} 0 0 98 6 -1 -1 6 200 -1 1 1 1 -1 {queue} -1 -1 -1\n");
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), Default::default());
    std::io::Write::write_all(&mut packed, format!("; MaxProcs: 8\n{}{}", job(1, 1), job(2, 7)).as_bytes()).unwrap();
    std::fs::write(folder.path().join("log.swf.gz"), packed.finish().unwrap()).unwrap();
    let run = sim(&folder, &["run", "log.swf.gz", "--out=o"]);
    assert!(status(&run) == 0 && complaints(&run).contains("1 node with cpu=8"), "{run:?}");
    let waits = std::fs::read_to_string(folder.path().join("o/waits.csv")).unwrap();
    assert!(waits.contains("\n1,1,0.010000,") && waits.contains("\n7,1,100.020000,"), "{waits}");
    assert!(["waits.png", "gantt.png"].iter().all(|file| folder.path().join("o").join(file).is_file()));
    assert!(printed(&run).ends_with(printed(&sim(&folder, &["run", "o", "--no-output", "-q"]))));
}
