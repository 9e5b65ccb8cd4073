//! Checks the cases of upstream's tests with the decisions of this controller.

use clustersim_base::{Duration, Time};
use clustersim_objects::job::{CompletionMode, PodFailurePolicy, SuccessPolicy};
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::{
    Condition, Conditions, Container, ContainerState, ContainerStatus, Job, Key, Meta, Phase, Pod, Resource,
};
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

use super::backoff::{INDEX_FAILURES, INDEX_IGNORED_FAILURES, JobBackoff, finished_at};
use super::decision::testing::next_indexes;
use super::decision::{JobMemory, decide};
use super::indexes::Indexes;
use super::pods::{FINALIZER, INDEX, JobPod, surplus};
use super::policies::{judge, satisfied_rule};
use crate::ttl_after_finished::time_left;

const NOW: Time = Time::from_secs(1_000_000);

#[test]
fn upstream_cases() {
    check(
        "job",
        &[
            ("sync", sync),
            ("backoff-limit", sync),
            ("completed-indexes", sync),
            ("failure-count", failure_count),
            ("backoff", backoff),
            ("index-backoff", index_backoff),
            ("finish-time", finish_time),
            ("success-policy", success_policy),
            ("failure-policy", failure_policy),
            ("ttl", ttl),
            ("next-indexes", pending_indexes),
            ("duplicate-indexes", duplicate_indexes),
        ],
    );
}

#[test]
fn a_failed_job_has_only_the_first_condition_while_its_pods_terminate() {
    let case = |outcome: &str, last: &str| {
        let terminating = u64::from(last == "Running");
        sync(&json!({
            "kind": "sync", "parallelism": 2, "completions": 3, "backoffLimit": 0, "completionMode": "Indexed",
            "indexedPods": [["0", "Succeeded"], ["1", "Failed"], ["2", last]],
            "want": {"deleted": terminating, "terminating": terminating, "ready": 0, "succeeded": 1, "failed": 2,
                "completedIndexes": "0", "outcome": outcome, "reason": "BackoffLimitExceeded"},
        }))
    };
    assert_eq!(case("FailureTarget", "Running"), Ok(()));
    assert_eq!(case("Failed", "Failed"), Ok(()));
    assert!(case("FailureTarget", "Failed").is_err());
}

#[test]
fn a_pod_without_an_end_counts_from_its_deletion_its_creation_or_the_end_of_its_sidecar() {
    for (pod, at) in [
        (json!({"finished": [null], "deletionAt": 0, "gracePeriod": 30}), -30),
        (json!({"finished": ["unset"], "createdAt": -7}), -7),
        (json!({"finished": ["unset"], "sidecarFinished": [-3], "deletionAt": 0}), -3),
        (json!({"finished": [-5], "sidecarFinished": [null], "deletionAt": 0}), 0),
    ] {
        assert_eq!(finish_time(&json!({"pod": pod, "want": {"at": at}})), Ok(()), "{pod}");
    }
}

/// Runs a whole sync. The second status is that after all finalizers have been removed.
fn sync(case: &Value) -> Result<(), String> {
    let (mut job, pods) = (job(case), pods(case));
    // `!Suspended`: the condition was true before, and is false afterwards.
    let ended = case["want"]["outcome"].as_str().and_then(|outcome| outcome.strip_prefix('!'));
    if let Some(kind) = ended.and_then(|ended| ["Suspended"].into_iter().find(|kind| *kind == ended)) {
        job.status.conditions.set(Condition::new(kind, true, "JobSuspended", NOW));
    }
    let record = &case["backoff"];
    let last_failure = record["lastFailureAgo"].as_u64().map(|ago| NOW - Duration::from_secs(ago));
    let failures = record["failuresSinceSuccess"].as_u64().unwrap_or(0);
    let memory = JobMemory { backoff: JobBackoff { failures, last_failure }, ..JobMemory::default() };
    let decision = decide(&job, &refer(&pods), &memory, true, NOW);
    let mut status = decision.status.clone();
    status.count_released(|_| true);
    status.finish(decision.end.as_ref());

    let want = &case["want"];
    let number = |name: &str| want[name].as_u64().unwrap_or(0);
    expect("active", status.active, number("active")).or_else(|error| match want.get("active") {
        // These cases only test the counted pods.
        None if case["kind"] == "completed-indexes" => Ok(()),
        _ => Err(error),
    })?;
    expect("succeeded", status.succeeded, number("succeeded"))?;
    if case["kind"] != "completed-indexes" {
        expect("failed", status.failed, number("failed"))?;
    }
    if case["kind"] != "backoff-limit" {
        expect("the completed indexes", &*status.completed_indexes, want["completedIndexes"].as_str().unwrap_or(""))?;
    }
    if case["kind"] == "sync" {
        let indexes: Vec<u64> = decision.create.iter().filter_map(index_of).collect();
        expect("created", decision.create.len(), number("created"))?;
        expect("deleted", decision.delete.len(), number("deleted"))?;
        expect("ready", status.ready, want["ready"].clone())?;
        expect("the created indexes", indexes, want.get("createdIndexes").cloned().unwrap_or(json!([])))?;
    }
    if let Some(terminating) = want.get("terminating") {
        expect("terminating", status.terminating, terminating.clone())?;
    }
    // `Failed` and `Complete` come only after the last pod has ended.
    let outcomes = [
        ("Complete", "Complete"),
        ("Failed", "Failed"),
        ("Suspended", "Suspended"),
        ("FailureTarget", "Failed"),
        ("SuccessCriteriaMet", "Complete"),
    ];
    if let Some(kind) = ended {
        let is_false = status.conditions.get(kind).map(|_| !status.conditions.is_true(kind));
        return expect("whether the condition is false", is_false, true);
    }
    let outcome = outcomes.iter().find(|(kind, _)| status.conditions.is_true(kind));
    // Cases from releases without the first condition expect the second one at once.
    let name = outcome.map(|(kind, end)| if want["outcome"] == *kind { *kind } else { *end });
    expect("the outcome", name, want["outcome"].clone())?;
    match (want["reason"].as_str(), outcome.and_then(|(kind, _)| status.conditions.get(kind))) {
        (Some(reason), Some(condition)) => expect("the reason", &*condition.reason, reason),
        _ => Ok(()),
    }
}

fn failure_count(case: &Value) -> Result<(), String> {
    let times = |name: &str| {
        let times = case[name].as_array().expect("a list of times").clone();
        times.into_iter().map(|at| at_milli(at.as_i64().expect("milliseconds")))
    };
    let before = JobBackoff { failures: case["previous"].as_u64().unwrap_or(0), last_failure: None };
    let after = before.after(times("succeededAtMs"), times("failedAtMs"));
    expect("the number of failures", after.failures, case["want"]["failuresSinceSuccess"].clone())?;
    let last = case["want"]["lastFailureMs"].as_i64().map(at_milli);
    expect("the last failure", json!(after.last_failure), json!(last))
}

fn at_milli(offset: i64) -> Time {
    Time::from_millis((1_000_000_000 + offset) as u64)
}

fn backoff(case: &Value) -> Result<(), String> {
    let last_failure = case["lastFailureAgo"].as_u64().map(|ago| NOW - Duration::from_secs(ago));
    remaining(case, JobBackoff { failures: case["failures"].as_u64().unwrap_or(0), last_failure })
}

fn index_backoff(case: &Value) -> Result<(), String> {
    let mut pod = pod("failed", Phase::Failed, None);
    for (annotation, field) in [(INDEX_FAILURES, "earlierFailures"), (INDEX_IGNORED_FAILURES, "earlierIgnored")] {
        let number = case[field].to_string();
        pod.meta.annotations.update(|all| drop(all.insert(annotation.into(), number.into())));
    }
    let Some(ago) = case["lastFailureAgo"].as_u64() else { return remaining(case, JobBackoff::default()) };
    pod.meta.creation_timestamp = Some(NOW - Duration::from_secs(ago));
    remaining(case, JobBackoff::of_index(&pod))
}

fn remaining(case: &Value, backoff: JobBackoff) -> Result<(), String> {
    let seconds = |name: &str| Duration::from_secs(case[name].as_u64().expect("seconds"));
    let left = backoff.remaining(seconds("base"), seconds("max"), NOW);
    expect("the delay", left.as_secs(), case["want"]["seconds"].clone())
}

fn finish_time(case: &Value) -> Result<(), String> {
    let at = |offset: &Value| offset.as_i64().map(|offset| Time::from_secs((1_000_000 + offset) as u64));
    let status = |name: &str, finished: &Value| {
        let ended = ContainerState::Terminated {
            exit_code: 0,
            signal: None,
            reason: "".into(),
            started_at: None,
            finished_at: at(finished),
        };
        let state = if finished.is_null() { ContainerState::Running { started_at: Time::ZERO } } else { ended };
        ContainerStatus { name: name.into(), state, ..ContainerStatus::default() }
    };
    let given = &case["pod"];
    let list = |name: &str| given[name].as_array().cloned().unwrap_or_default();
    let mut pod = pod("finished", Phase::Running, None);
    pod.status.container_statuses = list("finished").iter().map(|at| status("main", at)).collect();
    pod.status.init_container_statuses = list("sidecarFinished").iter().map(|at| status("sidecar", at)).collect();
    pod.spec.update(|spec| {
        let restart_policy = Some(RestartPolicy::Always);
        spec.init_containers = vec![Container { name: "sidecar".into(), restart_policy, ..Container::default() }];
    });
    pod.meta.deletion_timestamp = at(&given["deletionAt"]);
    // The format does not name these two fields.
    let about = |word: &str| given.as_object()?.iter().find(|(name, _)| name.to_lowercase().contains(word));
    pod.meta.deletion_grace_period_seconds = about("grace").and_then(|(_, seconds)| seconds.as_u64());
    pod.meta.creation_timestamp = about("creat").and_then(|(_, offset)| at(offset));
    if let (Some(ready), Some(since)) = (given["ready"].as_bool(), at(&given["readyChangedAt"])) {
        pod.status.conditions.set(Condition::new("Ready", ready, "", since));
    }
    expect("the end", json!(finished_at(&pod)), json!(at(&case["want"]["at"])))
}

fn success_policy(case: &Value) -> Result<(), String> {
    let completions = case["completions"].as_u64().expect("a number");
    let policy: Option<SuccessPolicy> =
        case.get("rules").map(|rules| serde_json::from_value(json!({"rules": rules})).expect("a policy"));
    let succeeded = Indexes::parse(case["succeeded"].as_str().expect("indexes"), completions);
    let rule = satisfied_rule(policy.as_ref(), completions, &succeeded);
    expect("met", rule.is_some(), case["want"]["met"].clone())?;
    expect("the rule", rule, case["want"]["rule"].clone())
}

fn failure_policy(case: &Value) -> Result<(), String> {
    let rule = |rule: &Value| {
        let mut written = json!({"action": rule["action"]});
        if let Some(codes) = rule.get("exitCodes") {
            written["onExitCodes"] = json!({"operator": codes[0], "values": codes[1]});
        }
        if let Some(condition) = rule.get("condition") {
            written["onPodConditions"] = json!([{"type": condition[0], "status": condition[1]}]);
        }
        written
    };
    let rules: Vec<Value> = case["rules"].as_array().into_iter().flatten().map(rule).collect();
    let policy: PodFailurePolicy = serde_json::from_value(json!({"rules": rules})).expect("a policy");
    let given = &case["pod"];
    let ended = |code: &Value| match code.as_i64() {
        Some(code) => json!({"name": "main", "state": {"terminated": {"exitCode": code}}}),
        None => json!({"name": "main", "state": {"running": {"startedAt": NOW}}}),
    };
    let statuses = |name: &str| given[name].as_array().into_iter().flatten().map(ended).collect::<Vec<_>>();
    let condition = given["condition"].as_array();
    let conditions: Vec<Value> = condition.iter().map(|it| json!({"type": it[0], "status": it[1]})).collect();
    let pod: Pod = serde_json::from_value(json!({"status": {
        "phase": "Failed",
        "conditions": conditions,
        "containerStatuses": statuses("exits"),
        "initContainerStatuses": statuses("initExits"),
    }}))
    .expect("a pod");
    let judgement = judge(Some(&policy), &pod);
    let want = &case["want"];
    expect("counted", judgement.is_counted(), want["counted"].clone())?;
    expect("the rule", judgement.rule.map(|(number, _)| number), want["rule"].clone())?;
    expect("the action", judgement.rule.map(|(_, action)| format!("{action:?}")), want["action"].clone())
}

fn ttl(case: &Value) -> Result<(), String> {
    let mut job = Job::default();
    job.spec.ttl_seconds_after_finished = case["ttlSecondsAfterFinished"].as_u64();
    if let Some(ago) = case["finishedAgo"].as_u64() {
        let kind = if case["outcome"] == "Complete" { "Complete" } else { "Failed" };
        job.status.conditions.set(Condition::new(kind, true, "", NOW - Duration::from_secs(ago)));
    }
    expect("the time left", time_left(&job, NOW).map(Duration::as_secs), case["want"]["deleteIn"].clone())
}

fn pending_indexes(case: &Value) -> Result<(), String> {
    let pods = pods(case);
    let count = case["count"].as_u64().expect("a number") as usize;
    let indexes = next_indexes(&job(case), &refer(&pods), count);
    expect("the indexes", indexes, case["want"]["indexes"].clone())
}

fn duplicate_indexes(case: &Value) -> Result<(), String> {
    let (job, pods) = (job(case), pods(case));
    let active: Vec<JobPod> =
        pods.iter().map(|(key, pod)| JobPod::new(&job, key, pod, &JobMemory::default())).collect();
    let kept = surplus(&job, &active).left;
    let kept: Vec<Value> =
        kept.iter().map(|pod| json!([pod.pod.meta.annotation(INDEX), pod.pod.status.phase.name()])).collect();
    expect("the kept pods", kept, case["want"]["kept"].clone())
}

fn job(case: &Value) -> Job {
    let mut job = Job { meta: Meta::named("default", "work"), ..Job::default() };
    job.meta.uid = "job".into();
    let number = |name: &str| case[name].as_u64();
    job.spec.parallelism = number("parallelism");
    job.spec.completions = number("completions");
    job.spec.backoff_limit = number("backoffLimit");
    job.spec.suspend = case["suspend"].as_bool();
    job.spec.pod_replacement_policy =
        case.get("podReplacementPolicy").map(|policy| serde_json::from_value(policy.clone()).expect("a policy"));
    let policy = if case["restartPolicy"] == "OnFailure" { RestartPolicy::OnFailure } else { RestartPolicy::Never };
    job.spec.template.spec.update(|spec| spec.restart_policy = Some(policy));
    let has_indexes =
        case["completionMode"] == "Indexed" || case["kind"].as_str().is_some_and(|it| it.ends_with("-indexes"));
    job.spec.completion_mode = has_indexes.then_some(CompletionMode::Indexed);
    job.meta.deletion_timestamp = (case["deleting"] == true).then_some(NOW);
    job.set_defaults();
    job
}

fn pods(case: &Value) -> Vec<(Key, Pod)> {
    let mut pods = Vec::new();
    let mut add = |phase: Phase, index: Option<&str>| {
        pods.push(pod(&format!("pod-{}", pods.len()), phase, index));
        pods.len() - 1
    };
    let mut terminating = Vec::new();
    let mut running = Vec::new();
    for (state, phase) in [
        ("pending", Phase::Pending),
        ("running", Phase::Running),
        ("succeeded", Phase::Succeeded),
        ("failed", Phase::Failed),
        ("terminating", Phase::Running),
    ] {
        for _ in 0..case["pods"][state].as_u64().unwrap_or(0) {
            let number = add(phase, None);
            match state {
                "terminating" => terminating.push(number),
                "running" => running.push(number),
                _ => {}
            }
        }
    }
    let phase_of = |name: &Value| serde_json::from_value::<Phase>(name.clone()).expect("a phase");
    for indexed in case["indexedPods"].as_array().into_iter().flatten() {
        add(phase_of(&indexed[1]), indexed[0].as_str());
    }
    for (field, phase) in [("runningPods", Phase::Running), ("failedPods", Phase::Failed)] {
        for _ in 0..case[field].as_u64().unwrap_or(0) {
            add(phase, None);
        }
    }
    let restarts: Vec<u64> = case["restarts"].as_array().into_iter().flatten().filter_map(Value::as_u64).collect();
    let restarted: Vec<usize> = restarts.iter().map(|_| add(phase_of(&case["phase"]), None)).collect();

    for (number, restarts) in restarted.into_iter().zip(restarts) {
        let restart_count = restarts as u32;
        pods[number].status.container_statuses = vec![ContainerStatus { restart_count, ..ContainerStatus::default() }];
    }
    terminating.into_iter().for_each(|number| pods[number].meta.deletion_timestamp = Some(NOW));
    let ready = case["pods"]["ready"].as_u64().unwrap_or(0) as usize;
    for number in running.into_iter().take(ready) {
        pods[number].status.conditions.set(Condition::new("Ready", true, "", Time::ZERO));
    }
    pods.into_iter().map(|pod| (Key::pod("default", &pod.meta.name), pod)).collect()
}

fn pod(name: &str, phase: Phase, index: Option<&str>) -> Pod {
    let mut pod = Pod { meta: Meta::named("default", name), ..Pod::default() };
    pod.meta.uid = name.into();
    pod.meta.finalizers = vec![FINALIZER.into()].into();
    pod.status.phase = phase;
    if let Some(index) = index {
        pod.meta.annotations.update(|all| drop(all.insert(INDEX.into(), index.into())));
    }
    pod
}

fn refer(pods: &[(Key, Pod)]) -> Vec<(&Key, &Pod)> {
    pods.iter().map(|(key, pod)| (key, pod)).collect()
}

fn index_of(pod: &Pod) -> Option<u64> {
    crate::ownership::annotation_number(&pod.meta, INDEX)
}
