//! Jobs of several pods: their rows, their order, their restarts and their goodput.

use clustersim_analysis::Model;
use clustersim_analysis::batch::{BatchJob, BatchPods};
use clustersim_base::maths::exp;
use clustersim_simulator::engine::Options;

use super::{RANDOM_LOSSES, assert_valid_schedule, plan, random_trace};
use crate::runs::{for_each, for_seeds, simulate, simulate_plan};

fn of_jobs<T>(trace: &str, nodes: u64, sets: &[&str], figure: fn(&BatchJob) -> T) -> Vec<T> {
    let record = simulate_plan(plan(trace, nodes, sets));
    BatchPods::of(&Model::new(&record)).unwrap().jobs.iter().map(figure).collect()
}

#[test]
fn each_format_gives_its_jobs_the_right_pods_and_gpus() {
    for (trace, expected) in [
        ("job_id,num_gpu,submit_time,duration\n1,20,0,9\n", (3, 20_000, None)),
        ("job_name,cpu_request,gpu_request,worker_num,submit_time,duration\n1,1,2,5,0,9\n", (5, 10_000, None)),
        ("job_id,vc,gpu_num,cpu_num,node_num,submit_time,duration,queue\n1,a,16,4,2,0,9,70\n", (2, 16_000, Some(70))),
        ("job_id,num_gpu,num_cpu,num_pod,duration,submit_time,gpu_type\n1,2.5,10,10,9,0,T4\n", (10, 2_500, None)),
        ("job_id,num_inst,submit_time,num_cpu,num_gpu,duration\n1,12.0,0,1,0.25,9\n", (12, 3_000, None)),
        (
            "JobID|AllocTRES|Submit|Start|End\n\
             7|cpu=4,gres/gpu=4,mem=8G,node=2|2026-03-01T08:00:00|2026-03-01T08:00:05|2026-03-01T09:00:00\n\
             7.batch|cpu=2,node=1|2026-03-01T08:00:05|2026-03-01T08:00:05|2026-03-01T09:00:00\n\
             8||2026-03-01T08:00:00|None|2026-03-02T08:00:00\n",
            (2, 4_000, Some(5)),
        ),
    ] {
        let figures = |job: &BatchJob| (job.pods, job.gpu_milli, job.recorded_wait.map(|wait| wait.as_secs()));
        assert_eq!(of_jobs(trace, 6, &[], figures), [expected], "{trace}");
    }
}

#[test]
fn each_discipline_has_its_order_and_starts_a_gang_as_a_whole() {
    let trace = "name,cpu,nodes,arrival,duration,estimate\n\
                 first,4,1,0,100,100\nwide,8,2,1,50,50\nlong,4,1,2,500,500\nshort,4,1,3,40,40\n";
    for (policy, expected) in [
        ("default", [0, 501, 0, 97]),
        ("fifo", [0, 99, 148, 147]),
        ("easy", [0, 99, 148, 0]),
        ("shortest-first", [0, 99, 148, 0]),
    ] {
        assert_eq!(of_jobs(trace, 2, &[&format!("policy={policy}")], |job| job.wait.as_secs()), expected, "{policy}");
    }
}

#[test]
fn every_discipline_does_all_work_despite_faults_and_repeats_itself() {
    for_seeds(8, |seed| {
        for policy in ["policy=fifo", "policy=easy", "policy=shortest-first"] {
            let sets = [policy, RANDOM_LOSSES, "trace.resubmit=true", &format!("seed={seed}")];
            let [record, again] = [(); 2].map(|()| simulate_plan(plan(&random_trace(seed), 3, &sets)));
            assert_valid_schedule(&record);
            assert_eq!(record.digest, again.digest);
        }
    });
}

#[test]
fn a_gang_that_loses_a_node_goes_on_from_its_last_checkpoint() {
    let trace = "name,cpu,nodes,arrival,duration\ntrain,12,3,0,1000\n";
    let loss = r#"faults=[{"at":"500s","for":"60s","powerLoss":{"nodes":["worker-1"]}}]"#;
    let checkpoints = r#"trace.checkpoints={"every":"200s","takes":"10s","restart":"30s"}"#;
    let figures =
        |job: &BatchJob| (job.completion().as_secs(), job.interruptions, (job.goodput().unwrap() * 1e3) as u32);
    assert_eq!(of_jobs(trace, 3, &[loss, "trace.resubmit=true"], figures), [(500 + 60 + 1000, 1, 641)]);
    assert_eq!(of_jobs(trace, 3, &[loss, checkpoints], figures), [(500 + 60 + 30 + 600 + 2 * 10, 1, 826)]);
}

/// The job's 16 nodes fail once in 50,000 s together, so that √(2 × 300 s × 50,000 s) is 5,477 s.
#[test]
fn the_best_interval_of_checkpoints_is_that_of_young_and_daly() {
    let (between_failures, takes, restart) = (50_000.0_f64, 300.0, 900.0);
    let intervals = [1_369.0, 2_738.0, 5_477.0, 10_954.0, 21_908.0];
    let goodputs = for_each(&intervals, |every| {
        let sets = [
            r#"trace.files={"job.csv":"name,nodes,gpus,arrival,duration\ntrain,16,128,0,9000d"}"#,
            "trace.nodeCount=20",
            "duration=1000d",
            "expectations=[]",
            r#"faults[0].every={"mtbf":"800000s","repair":"1m"}"#,
            &format!("trace.checkpoints.every={every}s"),
        ];
        let record = simulate("gpu-training", 1, &sets, Options::default());
        BatchPods::of(&Model::new(&record)).unwrap().goodput().unwrap()
    });
    for (every, goodput) in intervals.iter().zip(&goodputs) {
        let per_piece =
            between_failures * exp(restart / between_failures) * (exp((every + takes) / between_failures) - 1.0);
        assert!((goodput - every / per_piece).abs() < 0.015, "{every}: {goodput} against {}", every / per_piece);
        assert!(*goodput <= goodputs[2], "{goodputs:?}");
    }
}
