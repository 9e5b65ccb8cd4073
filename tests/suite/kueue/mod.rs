//! Kueue, as users meet it: in manifests, with a trace, and in a dump.

mod devices;
mod gangs;

use std::fs;
use std::process::{Command, Output};

use clustersim_analysis::Model;
use clustersim_analysis::batch::BatchPods;
use clustersim_base::random::Seed;
use clustersim_scenario::Source;
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::{SIM, complaints, printed, sim, status};
use crate::runs::{for_seeds, load_source, simulate_plan};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

fn of_kueue(kind: &str, name: &str, spec: Value) -> Value {
    json!({ "apiVersion": "kueue.x-k8s.io/v1beta2", "kind": kind, "metadata": { "name": name }, "spec": spec })
}

/// The queues `a` and `b` in one cohort, each with this many CPUs.
fn queues(cpus: u64) -> Vec<Value> {
    let mut all = vec![of_kueue("ResourceFlavor", "plain", json!({}))];
    for name in ["a", "b"] {
        let flavor = json!({ "name": "plain", "resources": [{ "name": "cpu", "nominalQuota": cpus }] });
        let spec = json!({
            "namespaceSelector": {},
            "cohortName": "all",
            "preemption": { "reclaimWithinCohort": "Any" },
            "resourceGroups": [{ "coveredResources": ["cpu"], "flavors": [flavor] }],
        });
        all.extend([
            of_kueue("ClusterQueue", name, spec),
            of_kueue("LocalQueue", name, json!({ "clusterQueue": name })),
        ]);
    }
    all
}

fn job_spec(pods: u64, seconds: u64) -> Value {
    let resources = json!({ "requests": { "cpu": "1" } });
    let command = ["sleep".to_owned(), seconds.to_string()];
    let main = json!({ "name": "main", "image": "busybox:1.37", "command": command, "resources": resources });
    let pod = json!({ "restartPolicy": "Never", "terminationGracePeriodSeconds": 1, "containers": [main] });
    json!({ "parallelism": pods, "completions": pods, "backoffLimit": 0, "template": { "spec": pod } })
}

fn job(name: &str, queue: &str, pods: u64, seconds: u64) -> Value {
    let metadata = json!({ "name": name, "labels": { "kueue.x-k8s.io/queue-name": queue } });
    json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": job_spec(pods, seconds) })
}

fn entries(manifests: Vec<Value>) -> Value {
    manifests.into_iter().map(|manifest| json!({ "manifest": manifest })).collect()
}

fn simulated(scenario: &Value, sets: &[&str]) -> Record {
    simulate_plan(load_source(&Source { text: scenario.to_string().into(), ..Default::default() }, sets).plan)
}

/// A folder in which `sim` runs.
struct Desk(TempDir);

impl Desk {
    fn with(file: &str, content: &Value) -> Desk {
        let desk = Desk(tempfile::tempdir().unwrap());
        desk.write(file, content);
        desk
    }

    fn with_manifests(manifests: &[Value]) -> Desk {
        Desk::with("m.json", &json!({ "apiVersion": "v1", "kind": "List", "items": manifests }))
    }

    fn write(&self, file: &str, content: &Value) {
        fs::write(self.0.path().join(file), content.to_string()).unwrap();
    }

    /// Runs a command, and checks its status and some parts of what it says.
    #[track_caller]
    fn says(&self, line: &str, expected: i32, parts: &[&str]) -> Output {
        let output = sim(&self.0, &Vec::from_iter(line.split(' ')));
        let text = format!("{}{}", complaints(&output), printed(&output));
        assert!(
            status(&output) == expected && parts.iter().all(|part| text.contains(part)),
            "{line}: {}\n{text}",
            status(&output)
        );
        output
    }
}

#[test]
#[ignore = "policies: needs python3"]
fn the_recorded_histories_of_the_real_kueue_repeat() {
    let replay = ["-B", "tests/kueue/replay.py", SIM, "tests/kueue/histories.jsonl", "100"];
    let run = Command::new("python3").current_dir(ROOT).args(replay).output().unwrap();
    assert_eq!(status(&run), 0, "{}{}", printed(&run), complaints(&run));
}

#[test]
fn explain_says_who_preempted_a_job_and_why_it_waits() {
    let steps = json!([{ "at": "1m", "apply": entries(vec![job("owner", "b", 2, 60)]) }]);
    let workload = entries([queues(2), vec![job("borrower", "a", 4, 100)]].concat());
    let cluster = json!({ "nodes": [{ "count": 2 }] });
    let scenario = json!({ "version": 1, "name": "s", "duration": "5m", "cluster": cluster, "workload": workload, "steps": steps });
    let desk = Desk::with("s.json", &scenario);
    let first = desk.says("run s.json --check=full --no-plots --out=o", 0, &["2 jobs arrived, 2 got a node, 2 ended"]);
    assert_eq!(first.stdout, desk.says("run s.json --check=full --no-plots --out=o", 0, &[]).stdout);
    let reasons = ["preempted by owner of ClusterQueue b", "has waited in ClusterQueue a", "lacks 2 cpu"];
    desk.says("explain o job/borrower --at=90s", 0, &reasons);
}

#[test]
fn a_job_that_can_never_be_admitted_is_harm_and_what_is_not_simulated_is_unsure() {
    let run = "run m.json --no-plots";
    Desk::with_manifests(&[queues(2), vec![job("fit", "a", 2, 30)]].concat()).says(run, 0, &["no harm found"]);
    for (job, why) in [(job("fit", "a", 5, 30), "than the 4 that"), (job("fit", "c", 1, 30), "no such LocalQueue")] {
        Desk::with_manifests(&[queues(2), vec![job]].concat()).says(
            run,
            1,
            &["HARM: default/fit waited in its queue", why],
        );
    }
    Desk::with_manifests(&[job("fit", "a", 1, 30)]).says(run, 4, &["UNSURE", "the run lacks its quotas"]);
    let mut checked = queues(2);
    checked[1]["spec"]["admissionChecksStrategy"] = json!({ "admissionChecks": [{ "name": "scale-up" }] });
    Desk::with_manifests(&[checked, vec![job("fit", "a", 1, 30)]].concat()).says(
        run,
        4,
        &["spec.admissionChecksStrategy"],
    );
    let mut partial = job("fit", "a", 2, 30);
    partial["metadata"]["annotations"] = json!({ "kueue.x-k8s.io/job-min-parallelism": "1" });
    Desk::with_manifests(&[queues(2), vec![partial]].concat()).says(run, 4, &["further label or annotation of Kueue"]);
    let mut wrong = queues(2);
    wrong[1]["spec"]["queueingStrategy"] = "StrictFifo".into();
    Desk::with_manifests(&wrong).says(run, 2, &["spec.queueingStrategy", "StrictFIFO"]);
}

#[test]
fn the_scheduler_alone_and_a_whole_cluster_admit_the_jobs_of_a_trace_alike() {
    for_seeds(3, |seed| {
        let mut chance = Seed(seed).stream("jobs");
        let mut rows = "name,queue,cpu,nodes,arrival,duration\n".to_owned();
        for job in 0..12 {
            let [queue, nodes, duration] = [2, 4, 4].map(|bound| chance.index(bound));
            rows += &format!(
                "j{job},{},{},{},{},{}\n",
                ["a", "b"][queue],
                nodes + 1,
                nodes + 1,
                100 + 3_000 * job,
                4_100 + 3_700 * duration + 37 * job
            );
        }
        let trace =
            json!({ "format": "csv", "pods": "p", "files": { "p": rows }, "nodeCount": 3, "schedulerAlone": {} });
        let scenario =
            json!({ "version": 1, "name": "t", "cluster": {}, "workload": entries(queues(3)), "trace": trace });
        let [alone, whole] = ["seed=1", "trace.schedulerAlone=null"].map(|mode| {
            let record = simulated(&scenario, &[mode]);
            assert!(record.held());
            let model = Model::new(&record);
            let jobs = BatchPods::of(&model).unwrap().jobs.iter();
            clustersim_base::SortedMap::from_iter(
                jobs.map(|job| (job.name.clone(), (job.interruptions, job.completion().as_secs()))),
            )
        });
        assert_eq!(alone.len(), 12);
        for (name, (interruptions, completion)) in &alone {
            assert!(
                whole[name].0 == *interruptions && whole[name].1.abs_diff(*completion) < 30,
                "{name}: {alone:?} {whole:?}"
            );
        }
    });
}

#[test]
fn a_trace_names_a_wrong_queue_and_a_sweep_varies_a_quota() {
    let desk = Desk::with_manifests(&queues(2));
    fs::write(desk.0.path().join("t.csv"), "name,queue,cpu,arrival,duration\nx,a,4,0,600\ny,a,2,1,60\n").unwrap();
    let quota = "workload[clusterqueue/a].spec.resourceGroups[0].flavors[0].resources[0].nominalQuota";
    desk.says(
        &format!("sweep t.csv --cluster=m.json --nodes=2 --seeds=0..2 --vary={quota}=2,4"),
        0,
        &["mean wait", "301.0 s"],
    );
    fs::write(desk.0.path().join("t.csv"), "name,queue,cpu,arrival,duration\nx,aa,4,0,600\n").unwrap();
    desk.says("run t.csv --cluster=m.json", 2, &["t.csv:2:1", "no LocalQueue is called \"aa\""]);
}

#[test]
fn a_what_if_of_a_smaller_quota_says_who_waits_longer() {
    let later = entries(vec![job("first", "a", 2, 200), job("second", "a", 2, 200)]);
    let cluster = json!({ "nodes": [{ "count": 2 }] });
    let steps = json!([{ "at": "2m", "apply": later }]);
    let scenario = json!({ "version": 1, "name": "s", "duration": "10m", "cluster": cluster, "workload": entries(queues(2)), "steps": steps });
    let desk = Desk::with("s.json", &scenario);
    desk.write("less.json", &queues(0)[3]);
    let answer = desk.says("whatif s.json --apply=less.json", 1, &["default/second", "in its queue"]);
    assert!(!printed(&answer).contains("Patch:"), "{}", printed(&answer));
}

#[test]
fn the_admitted_jobs_of_a_dump_hold_their_quota() {
    let room = json!({ "cpu": "16", "memory": "64Gi", "pods": "110" });
    let ready = json!([{ "type": "Ready", "status": "True" }]);
    let status = json!({ "capacity": room, "allocatable": room, "conditions": ready });
    let node = json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": "n" }, "status": status });
    let owner =
        json!([{ "apiVersion": "batch/v1", "kind": "Job", "name": "running", "uid": "running", "controller": true }]);
    let mut running = job("running", "a", 1, 100_000);
    running["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "4".into();
    running["status"] = json!({ "active": 1, "ready": 1, "startTime": "2026-03-01T08:00:00Z" });
    let labels = json!({ "batch.kubernetes.io/controller-uid": "running", "batch.kubernetes.io/job-name": "running" });
    let mut pod = json!({
        "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "running-x", "labels": labels, "ownerReferences": owner },
        "spec": running["spec"]["template"]["spec"], "status": { "phase": "Running", "conditions": ready },
    });
    pod["spec"]["nodeName"] = "n".into();
    let mut workload = of_kueue("Workload", "job-running-1", json!({}));
    workload["metadata"]["ownerReferences"] = owner;
    let assignment = json!({ "name": "main", "flavors": { "cpu": "plain" } });
    workload["status"] = json!({ "admission": { "clusterQueue": "a", "podSetAssignments": [assignment] } });
    let mut waiting = job("waiting", "a", 2, 60);
    waiting["spec"]["suspend"] = true.into();
    let mut items = [queues(2), vec![node, running, pod, workload, waiting]].concat();
    for item in &mut items {
        item["metadata"]["uid"] = item["metadata"]["name"].clone();
        if !["Job", "Pod"].contains(&item["kind"].as_str().unwrap()) {
            item["metadata"]["uid"] = format!("{}-{}", item["kind"], item["metadata"]["name"]).replace('"', "").into();
        }
        if ["Job", "Pod", "Workload", "LocalQueue"].contains(&item["kind"].as_str().unwrap()) {
            item["metadata"]["namespace"] = "default".into();
        }
    }
    let desk = Desk::with_manifests(&items);
    desk.says("run m.json --no-plots --out=o", 0, &["default/waiting waited in its queue", "lacks 2 cpu"]);
    desk.write("owner.json", &job("owner", "b", 2, 600));
    desk.says("run owner.json --cluster=m.json --no-plots --out=p", 0, &["Kueue decided on 1 preemption"]);
    desk.write("unused.json", &of_kueue("LocalQueue", "c", json!({ "clusterQueue": "b" })));
    desk.says("whatif m.json --apply=unused.json", 0, &["no harm found"]);
    desk.says("import m.json --mask --out=masked.json", 0, &["Not modelled"]);
    desk.says("check masked.json", 0, &[]);
}
