use clustersim_base::{Duration, Name};
use clustersim_objects::cron_job::{ConcurrencyPolicy, JobReference};
use clustersim_objects::{Condition, Conditions, Object, Resource};
use clustersim_protocol::wire::fact::What;
use clustersim_test_support::upstream_cases::{check, expect};
use serde_json::{Value, json};

use super::decision::Missed;
use super::{schedule_cases as schedules, *};
use crate::adapter::Adapter;
use crate::testing::World;

#[test]
fn upstream_cases() {
    check(
        "cronjob",
        &[
            ("matches", schedules::matches),
            ("next", schedules::next),
            ("parse", schedules::parse),
            ("field", schedules::field),
            ("sync", sync),
            ("recent-missed", recent_missed),
            ("next-check", check_again),
        ],
    );
}

#[test]
fn after_very_many_missed_runs_the_latest_one_starts_unless_its_deadline_has_passed() {
    let mut case = json!({
        "schedule": "@every 1h", "startingDeadlineSeconds": 10, "created": "2016-05-19T09:01:00Z",
        "lastScheduleTime": "2016-05-19T10:01:00Z", "now": "2016-05-26T10:00:00Z",
        "want": {"recent": "2016-05-26T09:01:00Z", "missed": "many",
            "create": false, "active": 0, "recheckAfter": 60.1},
    });
    assert_eq!((recent_missed(&case), sync(&case)), (Ok(()), Ok(())));
    case["startingDeadlineSeconds"] = json!(1_000_000);
    case["want"] = json!({"create": true, "active": 1, "recheckAfter": 60.1, "tooManyMissed": true});
    assert_eq!(sync(&case), Ok(()));
}

fn sync(case: &Value) -> Result<(), String> {
    let mut cron_job = cron_job(case);
    let mut job = Job { meta: Meta::named("default", "earlier"), ..Job::default() };
    job.meta.uid = "earlier".into();
    let has_job = case.get("job").is_some();
    if case["job"]["state"] == "Active" {
        cron_job.status.active.push(JobReference::to(&job.meta));
    } else {
        job.status.conditions.set(Condition::new("Complete", true, "", Time::ZERO));
    }
    let key = Key::new(Kind::Job, "default", "earlier");
    let jobs = [(&key, &job)];
    let decision = decide(&cron_job, if has_job { &jobs } else { &[] }, &[], time(&case["now"]));
    let want = &case["want"];
    expect("create", decision.create.is_some(), want["create"].clone())?;
    expect("delete", !decision.delete.is_empty(), want["delete"] == true)?;
    let active = decision.status.active.len() + usize::from(decision.create.is_some());
    expect("active", active, want["active"].clone())?;
    expect("too many missed", decision.missed_many, want["tooManyMissed"] == true)?;
    expect_delay(decision.again, want)
}

fn recent_missed(case: &Value) -> Result<(), String> {
    let cron_job = cron_job(case);
    let schedule = cron_job.schedule().ok_or("the schedule is invalid")?;
    // These cases count all missed runs. The kind `sync` tests the starting deadline.
    let missed = Missed::new(&cron_job, &cron_job.status, &schedule, time(&case["now"]), false);
    let want = &case["want"];
    let Some(missed) = missed else { return expect("an error", true, want["error"].clone()) };
    expect(
        "the last run",
        json!(missed.last),
        if want["recent"].is_null() { Value::Null } else { json!(time(&want["recent"])) },
    )?;
    let count = match missed.count {
        0 => Value::Null,
        1..=100 => json!("few"),
        _ => json!("many"),
    };
    expect("the number of missed runs", count, want["missed"].clone())
}

fn check_again(case: &Value) -> Result<(), String> {
    let cron_job = cron_job(case);
    let schedule = cron_job.schedule().ok_or("the schedule is invalid")?;
    expect_delay(next_check(&cron_job, &cron_job.status, &schedule, time(&case["now"])), &case["want"])
}

fn expect_delay(delay: Option<Duration>, want: &Value) -> Result<(), String> {
    let millis = want["recheckAfter"].as_f64().map(|seconds| (seconds * 1000.0 + 0.5) as u64);
    expect("the time until the next look in ms", delay.map(Duration::as_millis), millis)
}

fn cron_job(case: &Value) -> CronJob {
    let mut cron_job = CronJob { meta: Meta::named("default", "report"), ..CronJob::default() };
    let text = |name: &str| case[name].as_str().map(Name::new);
    let policy = case.get("concurrencyPolicy");
    let spec = &mut cron_job.spec;
    spec.schedule = text("schedule").expect("a schedule");
    spec.time_zone = text("timeZone");
    spec.concurrency_policy = policy.map(|policy| serde_json::from_value(policy.clone()).expect("a policy"));
    spec.suspend = case["suspend"].as_bool();
    spec.starting_deadline_seconds = case["startingDeadlineSeconds"].as_u64();
    cron_job.meta.creation_timestamp = Some(time(&case["created"]));
    cron_job.status.last_schedule_time = case.get("lastScheduleTime").map(time);
    cron_job
}

/// The cases are from 2016, before the epoch. The calendar repeats after 28 years.
fn time(text: &Value) -> Time {
    let later = text.as_str().expect("a time").replace("2016-", "2044-");
    Time::from_rfc3339(&later).expect("RFC 3339")
}

/// A CronJob, and a cluster in which only its controller runs. The time is 00:16:40.
fn world(schedule: &str, policy: ConcurrencyPolicy) -> (World, Key) {
    let mut cron_job = CronJob { meta: Meta::named("default", "report"), ..CronJob::default() };
    cron_job.spec.schedule = schedule.into();
    cron_job.spec.concurrency_policy = Some(policy);
    cron_job.set_defaults();
    let mut world = World::new(vec![Adapter::boxed(CronJobController::new(5))]);
    let key = world.create(cron_job.into()).expect("the name is free").object.key();
    (world, key)
}

/// The names of the Jobs, without that of the CronJob. The number is the scheduled minute.
fn runs(world: &World) -> Vec<String> {
    let midnight = 26_297_280;
    let minute = |key: &Key| key.name().rsplit_once('-').and_then(|(_, minute)| minute.parse::<u64>().ok());
    let minutes = world.cache.list(Kind::Job).filter_map(|(key, _)| minute(key)).map(|minute| minute - midnight);
    minutes.map(|minute| format!("{:02}:{:02}", minute / 60, minute % 60)).collect()
}

fn end_jobs(world: &mut World) {
    let now = world.now;
    let jobs: Vec<Key> = world.cache.list(Kind::Job).map(|(key, _)| key.clone()).collect();
    for job in jobs {
        world.change(&job, |object| {
            let Object::Job(job) = object else { panic!("expected a Job") };
            job.status.conditions.set(Condition::new("Complete", true, "", now));
            job.status.completion_time.get_or_insert(now);
        });
    }
    world.run_until_idle();
}

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn a_job_is_created_every_hour_and_three_finished_ones_are_kept() {
    let (mut world, key) = world("@hourly", ConcurrencyPolicy::Allow);
    world.run_for(HOUR);
    assert_eq!(runs(&world), ["01:00"]);
    for _ in 0..5 {
        end_jobs(&mut world);
        world.run_for(HOUR);
    }
    end_jobs(&mut world);
    assert_eq!(runs(&world), ["04:00", "05:00", "06:00"]);
    let status = &cron_job_of(&world, &key).status;
    assert_eq!((status.active.len(), status.last_successful_time), (0, Some(world.now)));
}

/// As in a real cluster: the run is named after the minute that was missed, and older ones are
/// skipped.
#[test]
fn with_forbid_the_latest_missed_run_starts_when_the_running_job_ends() {
    let (mut world, _) = world("*/10 * * * *", ConcurrencyPolicy::Forbid);
    world.run_for(HOUR);
    assert_eq!(runs(&world), ["00:20"]);
    end_jobs(&mut world);
    assert_eq!(runs(&world), ["00:20", "01:10"]);
    let notes: Vec<&What> = world.facts.iter().map(|(_, fact)| &fact.what).collect();
    let text = "the run scheduled for 2020-01-01T01:10:00Z starts 6 min late";
    assert_eq!(notes, [&What::decided(text)]);
}

#[test]
fn with_replace_the_running_job_is_deleted() {
    let (mut world, key) = world("*/10 * * * *", ConcurrencyPolicy::Replace);
    world.run_for(HOUR);
    assert_eq!(runs(&world), ["01:10"]);
    assert_eq!(cron_job_of(&world, &key).status.active.len(), 1);
}

fn cron_job_of<'a>(world: &'a World, key: &Key) -> &'a CronJob {
    cron_job_in(key, &world.cache).expect("the CronJob exists")
}
