use clustersim_objects::job::CompletionMode;
use clustersim_objects::pod::RestartPolicy;
use clustersim_objects::{Condition, Conditions, Phase, Resource};

use super::*;
use crate::adapter::Adapter;
use crate::testing::World;

/// A Job, and a cluster in which only its controller runs.
fn world(change: impl FnOnce(&mut Job)) -> (World, Key) {
    let mut job = Job { meta: Meta::named("default", "work"), ..Job::default() };
    job.spec.template.spec.update(|spec| spec.restart_policy = Some(RestartPolicy::Never));
    change(&mut job);
    job.set_defaults();
    let mut world = World::new(vec![Adapter::boxed(JobController::new(5, Default::default()))]);
    let key = world.create(job.into()).expect("the name is free").object.key();
    world.run_until_idle();
    (world, key)
}

/// Ends all running pods, and lets the controller notice it.
fn end_pods(world: &mut World, phase: Phase) {
    let now = world.now;
    for (key, pod) in world.pods() {
        if pod.is_active() {
            world.change_pod(&key, |pod| {
                pod.status.phase = phase;
                pod.status.conditions.set(Condition::new("Ready", false, "PodCompleted", now));
            });
        }
    }
    world.run_for(Duration::from_secs(2));
}

fn status(world: &World, key: &Key) -> JobStatus {
    world.cache.job(key).expect("the Job exists").status.clone()
}

fn conditions(status: &JobStatus) -> Vec<(&str, &str)> {
    status.conditions.iter().map(|condition| (&*condition.kind, &*condition.reason)).collect()
}

#[test]
fn six_completions_with_two_pods_at_a_time() {
    let (mut world, key) = world(|job| (job.spec.completions, job.spec.parallelism) = (Some(6), Some(2)));
    for done in [0, 2, 4] {
        let now = status(&world, &key);
        assert_eq!((now.active, now.succeeded), (2, done));
        end_pods(&mut world, Phase::Succeeded);
    }
    let end = status(&world, &key);
    assert_eq!((end.active, end.succeeded, end.completion_time.is_some()), (0, 6, true));
    assert_eq!(conditions(&end), [("SuccessCriteriaMet", "CompletionsReached"), ("Complete", "CompletionsReached")]);
    assert_eq!(world.pods().len(), 6);
    assert!(world.pods().iter().all(|(_, pod)| !is_tracked(&pod.meta)), "every pod has been counted");
}

/// As in a real cluster: the next pod comes 10, 20 and 40 s after the end of the last one.
#[test]
fn a_job_fails_after_one_failure_more_than_its_limit_with_growing_delays() {
    let (mut world, key) = world(|job| job.spec.backoff_limit = Some(3));
    for delay in [10, 20, 40] {
        let failed_at = world.now;
        end_pods(&mut world, Phase::Failed);
        let pods = world.pods().len();
        world.run_until(failed_at.truncate_to_second() + Duration::from_millis(delay * 1000 - 1));
        assert_eq!(world.pods().len(), pods);
        world.run_until(failed_at + Duration::from_secs(delay + 1));
        assert_eq!(world.pods().len(), pods + 1);
    }
    end_pods(&mut world, Phase::Failed);
    let end = status(&world, &key);
    assert_eq!(end.failed, 4);
    assert_eq!(conditions(&end), [("FailureTarget", "BackoffLimitExceeded"), ("Failed", "BackoffLimitExceeded")]);
}

#[test]
fn a_job_past_its_deadline_loses_its_pods_and_fails_when_they_are_gone() {
    let (mut world, key) = world(|job| job.spec.active_deadline_seconds = Some(30));
    world.run_for(Duration::from_secs(29));
    assert_eq!(status(&world, &key).active, 1);
    world.run_for(Duration::from_secs(5));
    let end = status(&world, &key);
    assert_eq!((end.active, end.failed), (0, 1));
    assert_eq!(conditions(&end), [("FailureTarget", "DeadlineExceeded"), ("Failed", "DeadlineExceeded")]);
}

#[test]
fn a_suspended_job_has_no_pods_and_starts_anew_when_it_is_resumed() {
    let (mut world, key) = world(|job| job.spec.parallelism = Some(3));
    let suspend = |world: &mut World, suspend: bool| {
        world.change(&key, |object| {
            let Object::Job(job) = object else { panic!("expected a Job") };
            job.spec.suspend = Some(suspend);
            job.meta.generation += 1;
        });
        world.run_for(Duration::from_secs(3));
    };
    suspend(&mut world, true);
    assert_eq!((world.pods().len(), status(&world, &key).failed), (0, 0));
    let resumed_at = world.now;
    suspend(&mut world, false);
    assert_eq!((world.pods().len(), status(&world, &key).start_time), (3, Some(resumed_at)));
}

#[test]
fn a_failed_index_is_replaced_until_its_own_limit_and_the_others_go_on() {
    let (mut world, key) = world(|job| {
        (job.spec.completions, job.spec.parallelism) = (Some(3), Some(3));
        job.spec.completion_mode = Some(CompletionMode::Indexed);
        job.spec.backoff_limit_per_index = Some(1);
    });
    let pods = world.pods();
    let names: Vec<&str> = pods.iter().map(|(key, _)| &key.name()[..7]).collect();
    assert_eq!(names, ["work-0-", "work-1-", "work-2-"]);
    world.change_pod(&pods[1].0, |pod| pod.status.phase = Phase::Failed);
    world.run_for(Duration::from_secs(15));
    assert_eq!(world.pods().len(), 4, "index 1 has a second pod");
    let second = world.pods().into_iter().find(|(key, pod)| pod.is_active() && key.name().starts_with("work-1-"));
    let (second, pod) = second.expect("the failed pod was replaced");
    assert_eq!(pod.meta.annotation(backoff::INDEX_FAILURES).map(|count| &**count), Some("1"));
    world.change_pod(&second, |pod| pod.status.phase = Phase::Failed);
    end_pods(&mut world, Phase::Succeeded);
    let end = status(&world, &key);
    assert_eq!((&*end.completed_indexes, end.failed_indexes.as_deref()), ("0,2", Some("1")));
    assert_eq!(conditions(&end), [("FailureTarget", "FailedIndexes"), ("Failed", "FailedIndexes")]);
}

#[test]
fn pods_lose_their_finalizer_when_the_job_is_deleted() {
    let (mut world, key) = world(|job| job.spec.parallelism = Some(2));
    assert!(world.pods().iter().all(|(_, pod)| is_tracked(&pod.meta)));
    world.store(&key, None);
    world.run_until_idle();
    assert!(world.pods().iter().all(|(_, pod)| !is_tracked(&pod.meta)));
}
