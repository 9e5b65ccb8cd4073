//! JobSets, LeaderWorkerSets and PodGroups in a whole cluster.

use clustersim_analysis::Model;
use clustersim_analysis::batch::BatchPods;
use clustersim_base::{Duration, SortedSet};
use serde_json::{Value, json};

use super::{Desk, entries, job_spec, simulated};

fn scenario(nodes: u64, manifests: Vec<Value>, steps: Value) -> Value {
    let cluster = json!({ "kubernetesVersion": "1.37", "nodes": [{ "count": nodes }] });
    json!({ "version": 1, "name": "s", "duration": "15m", "cluster": cluster, "workload": entries(manifests), "steps": steps })
}

#[test]
fn a_job_set_begins_again_as_a_whole() {
    let replicated = json!([{ "name": "workers", "replicas": 3, "template": { "spec": job_spec(1, 400) } }]);
    let spec = json!({ "failurePolicy": { "maxRestarts": 1 }, "replicatedJobs": replicated });
    let job_set = json!({ "apiVersion": "jobset.x-k8s.io/v1alpha2", "kind": "JobSet", "metadata": { "name": "train" }, "spec": spec });
    let steps = json!([{ "at": "2m", "drain": "worker-1" }]);
    let cluster = json!({ "nodes": [{ "count": 3 }] });
    let scenario = json!({ "version": 1, "name": "s", "duration": "15m", "cluster": cluster, "workload": entries(vec![job_set]), "steps": steps });
    let record = simulated(&scenario, &[]);
    let model = Model::new(&record);
    let [train] = &BatchPods::of(&model).unwrap().jobs[..] else { panic!("the JobSet is one job") };
    assert_eq!((train.pods, model.pods.len(), train.interruptions, train.has_ended), (3, 6, 1, true));
}

#[test]
fn a_job_set_in_plain_manifests_must_complete() {
    for (cpu, status) in [("1", 0), ("500", 1)] {
        let mut job = job_spec(2, 30);
        job["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = cpu.into();
        let spec = json!({ "replicatedJobs": [{ "name": "workers", "template": { "spec": job } }] });
        let version = "jobset.x-k8s.io/v1alpha2";
        let job_set = json!({ "apiVersion": version, "kind": "JobSet", "metadata": { "name": "train" }, "spec": spec });
        Desk::with_manifests(&[job_set]).says("run m.json --no-plots", status, &["train-workers-0"]);
    }
}

fn leader_worker_set(image: &str) -> Value {
    let template = json!({ "spec": { "containers": [{ "name": "main", "image": image }] } });
    let spec = json!({ "replicas": 2, "leaderWorkerTemplate": { "size": 3, "workerTemplate": template } });
    json!({ "apiVersion": "leaderworkerset.x-k8s.io/v1", "kind": "LeaderWorkerSet", "metadata": { "name": "llm" }, "spec": spec })
}

#[test]
fn a_leader_worker_set_restarts_and_rolls_out_group_by_group() {
    let steps = json!([
        { "at": "2m", "delete": { "kind": "Pod", "name": "llm-0-2" } },
        { "at": "6m", "apply": entries(vec![leader_worker_set("llm:2")]) },
    ]);
    let scenario = scenario(3, vec![leader_worker_set("llm:1")], steps);
    let record = simulated(&scenario, &[]);
    assert!(record.held() && record.digest == simulated(&scenario, &[]).digest);
    let model = Model::new(&record);
    let at = |minutes: u64| model.start + Duration::from_secs(60 * minutes);
    let created = |from, until| model.pods.iter().filter(move |pod| (at(from)..at(until)).contains(&pod.created));
    let names = |from, until| Vec::from_iter(SortedSet::from_iter(created(from, until).map(|pod| pod.key.name())));
    assert_eq!(names(2, 6), ["llm-0", "llm-0-1", "llm-0-2"]);
    assert_eq!((created(0, 2).count(), created(6, 15).count()), (6, 6));
    let last_ready =
        created(6, 15).filter(|pod| pod.key.name().starts_with("llm-1")).map(|pod| pod.ready.unwrap()).max();
    let first_stop = created(2, 6).map(|pod| pod.deleted.unwrap().at).min();
    assert!(last_ready < first_stop, "{last_ready:?} {first_stop:?}");
}

fn gang(name: &str, pods: u64) -> Vec<Value> {
    let policy = json!({ "schedulingPolicy": { "gang": { "minCount": pods } } });
    let mut spec = job_spec(pods, 100);
    spec["template"]["spec"]["schedulingGroup"] = json!({ "podGroupName": name });
    spec["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "3".into();
    vec![
        json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": name }, "spec": spec }),
        json!({ "apiVersion": "scheduling.k8s.io/v1beta1", "kind": "PodGroup", "metadata": { "name": name }, "spec": policy }),
    ]
}

#[test]
fn the_pods_of_a_pod_group_get_their_nodes_together_or_not_at_all() {
    let scenario = scenario(4, [gang("one", 3), gang("two", 3), gang("large", 5)].concat(), json!([]));
    let record = simulated(&scenario, &[]);
    assert!(record.violations.is_empty() && record.digest == simulated(&scenario, &[]).digest);
    let model = Model::new(&record);
    let bound = |gang: &str| {
        let pods = model.pods.iter().filter(|pod| pod.key.name().starts_with(gang));
        Vec::from_iter(pods.filter_map(|pod| Some(pod.bound?.0.since(model.start).as_secs() / 100)))
    };
    assert_eq!(SortedSet::from([bound("one"), bound("two")]), SortedSet::from([vec![0; 3], vec![1; 3]]));
    assert!(bound("large").is_empty());
    let desk = Desk::with("s.json", &scenario);
    desk.says("run s.json --check=full --no-plots", 0, &["HARM", "room for 4 of the 5 pods that its PodGroup needs"]);
}
