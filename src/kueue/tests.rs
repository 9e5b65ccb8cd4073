//! Tests of the whole state machine, and the helpers of all unit tests. `tests/suite/kueue` replays
//! the histories of the real Kueue.

use clustersim_base::random::Seed;
use clustersim_base::{Duration, Stream};
use clustersim_objects::kinds::CustomKinds;
use clustersim_objects::{Key, Kind, Labels, Object, Shared};
use clustersim_protocol::wire::queueing::{Hold, QueueStep};
use serde_json::{Value, json};

use super::*;
use crate::setup::Configuration;

pub fn object(kind: &str, name: &str, spec: Value) -> Object {
    let version = "kueue.x-k8s.io/v1beta2";
    let metadata = json!({ "name": name, "namespace": "default" });
    let manifest = json!({ "apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec });
    Object::from_json_as(CustomKinds::default().find(version, kind).unwrap(), manifest).unwrap()
}

/// A queue with this quota of CPUs in the flavor `a`.
pub fn cluster_queue(name: &str, mut quota: Value, mut spec: Value) -> Object {
    quota["name"] = "cpu".into();
    spec["resourceGroups"] =
        json!([{ "coveredResources": ["cpu"], "flavors": [{ "name": "a", "resources": [quota] }] }]);
    spec["namespaceSelector"] = json!({});
    object("ClusterQueue", name, spec)
}

pub fn setup(objects: &[Object]) -> Setup {
    configured(objects, json!({}))
}

/// Adds the flavors `a` and `b`, and a LocalQueue for each ClusterQueue.
fn configured(objects: &[Object], configuration: Value) -> Setup {
    let names = objects.iter().filter(|it| it.kind().name() == "ClusterQueue").map(|it| &it.meta().name);
    let mut further = Vec::from_iter(names.map(|name| object("LocalQueue", name, json!({ "clusterQueue": name }))));
    further.extend(["a", "b"].map(|name| object("ResourceFlavor", name, json!({}))));
    Setup::read(Configuration::read(&configuration).unwrap(), &mut objects.iter().chain(&further))
}

fn submit(kueue: &mut Kueue, second: u64, queue: &str, requests: Value, priority: u64) -> WorkloadId {
    let container = json!({ "name": "c", "resources": { "requests": requests } });
    let spec = json!({ "priorityClassName": "p", "priority": priority, "containers": [container] });
    let pods = PodSet::new(1, &Shared::new(serde_json::from_value(spec).unwrap()), &Labels::new());
    let demand =
        Demand { namespace: "default".into(), queue: queue.into(), priority_class: None, pod_sets: vec![pods] };
    kueue.submit(Key::new(Kind::Job, "default", "job"), Time::from_secs(second), demand)
}

/// Runs until a second, with victims that stop at once. Returns each step with its second.
fn run_until(kueue: &mut Kueue, from: u64, until: u64) -> Vec<(u64, usize, QueueStep)> {
    let mut all = Vec::new();
    let mut now = Time::from_secs(from);
    while now <= Time::from_secs(until) {
        let notices = kueue.run(now);
        for Notice { workload, queueing } in &notices {
            kueue.stopped(now, *workload);
            all.push((now.since(Time::ZERO).as_secs(), workload.index(), queueing.step.clone()));
        }
        if notices.is_empty() {
            now = kueue.deadline();
        }
    }
    all
}

fn admissions(steps: &[(u64, usize, QueueStep)]) -> Vec<(u64, usize)> {
    steps
        .iter()
        .filter(|(.., step)| matches!(step, QueueStep::Admitted { .. }))
        .map(|(at, job, _)| (*at, *job))
        .collect()
}

#[test]
fn a_small_job_passes_a_large_one_unless_the_queue_is_strict() {
    for (strategy, expected) in
        [("BestEffortFIFO", [(0, 0), (0, 2), (11, 1)]), ("StrictFIFO", [(0, 0), (10, 1), (10, 2)])]
    {
        let queue = cluster_queue("q", json!({ "nominalQuota": 4 }), json!({ "queueingStrategy": strategy }));
        let mut kueue = Kueue::new(setup(&[queue]));
        let [first, ..] = ["2", "3", "1"].map(|cpu| submit(&mut kueue, 0, "q", json!({ "cpu": cpu }), 0));
        let mut steps = run_until(&mut kueue, 0, 9);
        kueue.finish(Time::from_secs(10), first);
        steps.extend(run_until(&mut kueue, 10, 99));
        assert_eq!(admissions(&steps), expected, "{strategy}");
    }
}

#[test]
fn a_job_whose_pods_are_never_ready_backs_off_until_it_is_deactivated() {
    let wait = json!({ "timeout": "100s", "blockAdmission": true, "requeuingStrategy": { "backoffLimitCount": 2 } });
    let queue = cluster_queue("q", json!({ "nominalQuota": 4 }), json!({}));
    let mut kueue = Kueue::new(configured(&[queue], json!({ "waitForPodsReady": wait })));
    let [_, second] = [(); 2].map(|()| submit(&mut kueue, 0, "q", json!({ "cpu": "1" }), 0));
    let mut steps = run_until(&mut kueue, 0, 100);
    kueue.set_pods_ready(Time::from_secs(101), second, true);
    steps.extend(run_until(&mut kueue, 101, 9999));
    assert_eq!(admissions(&steps), [(0, 0), (100, 1), (160, 0), (380, 0)]);
    assert_eq!(steps.last(), Some(&(480, 0, QueueStep::Waits(vec![Hold::Deactivated]))));
}

#[test]
fn a_lower_quota_evicts_nothing_and_a_drain_evicts_all() {
    let with =
        |quota, policy| setup(&[cluster_queue("q", json!({ "nominalQuota": quota }), json!({ "stopPolicy": policy }))]);
    let mut kueue = Kueue::new(with(4, "None"));
    let job = submit(&mut kueue, 0, "q", json!({ "cpu": "4" }), 0);
    for (quota, policy, runs) in [(4, "None", true), (1, "Hold", true), (4, "HoldAndDrain", false), (4, "None", true)] {
        kueue.configure(with(quota, policy));
        run_until(&mut kueue, 0, 9);
        assert_eq!(kueue.admission(job).is_some(), runs, "{quota} {policy}");
    }
}

fn random_queue(name: &str, chance: &mut Stream, is_flat: bool) -> Object {
    let mut quotas = |flavor| {
        let resources = ["cpu", "memory"].map(|name| {
            let nominal = chance.below(7);
            let [borrowing, lending] =
                [6, nominal + 1].map(|bound| (chance.below(4) == 0).then(|| chance.below(bound)));
            json!({ "name": name, "nominalQuota": nominal, "borrowingLimit": borrowing, "lendingLimit": lending })
        });
        json!({ "name": flavor, "resources": resources })
    };
    let groups = json!([{ "coveredResources": ["cpu", "memory"], "flavors": [quotas("a"), quotas("b")] }]);
    let mut pick = |options: &[&'static str]| options[chance.index(options.len())];
    let preemption = json!({
        "withinClusterQueue": pick(&["Never", "LowerPriority", "LowerOrNewerEqualPriority"]),
        "reclaimWithinCohort": pick(&["Never", "LowerPriority", "Any"]),
        "borrowWithinCohort": { "policy": pick(&["Never", "Never", "LowerPriority"]) },
    });
    let spec = json!({
        "namespaceSelector": {}, "resourceGroups": groups, "preemption": preemption,
        "cohortName": if is_flat { "top" } else { pick(&["top", "left"]) },
        "queueingStrategy": pick(&["BestEffortFIFO", "BestEffortFIFO", "StrictFIFO"]),
        "fairSharing": { "weight": pick(&["1", "2", "0"]) },
    });
    object("ClusterQueue", name, spec)
}

/// `find_targets` also checks here that each search for victims stays below its ceiling.
#[test]
fn random_histories_stay_within_the_quotas_and_leave_no_job_behind() {
    let mut preemptions = 0;
    for seed in 0..12 {
        let mut chance = Seed(seed).stream("history");
        let names = ["q0", "q1", "q2", "q3"];
        let mut objects = Vec::from(names.map(|name| random_queue(name, &mut chance, seed % 3 > 0)));
        objects.extend((seed % 3 == 0).then(|| object("Cohort", "left", json!({ "parentName": "top" }))));
        let configuration = if seed % 2 == 0 { json!({ "fairSharing": {} }) } else { json!({}) };
        let mut kueue = Kueue::new(configured(&objects, configuration));
        let mut jobs = Vec::new();
        for step in 0..2000 {
            let now = Time::from_secs(5 * step);
            let running = Vec::from_iter((0..jobs.len()).filter(|job| kueue.admission(jobs[*job]).is_some()));
            if step < 200 && chance.below(4) > 0 {
                let [cpu, memory] = [3, 3].map(|most| (1 + chance.below(most)).to_string());
                let requests = json!({ "cpu": cpu, "memory": memory });
                jobs.push(submit(&mut kueue, 5 * step, names[chance.index(4)], requests, chance.below(3)));
            } else if !running.is_empty() {
                kueue.finish(now, jobs.remove(running[chance.index(running.len())]));
            } else if step >= 200 {
                break;
            }
            let steps = run_until(&mut kueue, 5 * step, 5 * step + 4);
            preemptions += steps.iter().filter(|(.., step)| matches!(step, QueueStep::Evicted(_))).count();
            assert!(kueue.deadline() > now + Duration::from_secs(4));
            for member in (0..kueue.quotas.members()).map(Member) {
                for resource in &kueue.quotas.branch(member).resources {
                    let account = kueue.quotas.account(member, *resource);
                    assert!((0..=account.potential).contains(&account.usage), "seed {seed}");
                }
            }
        }
        for job in jobs {
            let class = kueue.class_of(job);
            let queue = class.queue.unwrap();
            let is_strict = kueue.setup.queues[queue.0].spec.queueing_strategy == setup::specs::Strategy::Strict;
            assert!(is_strict || !kueue.has_prospects(queue, class, &mut Default::default()), "seed {seed}: {job:?}");
        }
    }
    assert!(preemptions > 50, "{preemptions}");
}
