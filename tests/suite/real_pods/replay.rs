//! Simulates a case as a client of a served run.

use clustersim_base::{Duration, Time};
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::journal::Entry;
use clustersim_simulator::engine::plan::{OutsideInput, Plan};
use clustersim_simulator::host::sim::Run;
use serde_json::{Value, json};

use super::{Case, Course, FOLDER, Step};

/// The control plane has started by then.
const WARM_UP: Duration = Duration::from_secs(20);

pub fn simulate(case: &Case, seed: u64) -> Course {
    let plan = crate::runs::load(&format!("{FOLDER}/cluster.yaml"), &[&crate::runs::release_of(&case.release)]).plan;
    // Each case meets other phases of the kubelet's loops.
    let seed = clustersim_base::digest::stable_hash(&(&case.name, seed));
    let mut run = Run::new(Plan { seed, ..plan }, Default::default());
    let start = run.plan.start + WARM_UP + Duration::from_millis(seed % 1000);
    run.engine.actors.observer.collect_changes();
    let mut course = Course::default();
    for (at, step) in &case.steps {
        watch_until(&mut run, start + Duration::from_secs(*at), &mut course);
        take(&mut run, step);
    }
    watch_until(&mut run, start + Duration::from_secs(case.seconds), &mut course);
    let origin = run.plan.start;
    let record = run.finish();
    assert!(record.violations.is_empty(), "{}: {:?}", case.name, record.violations);
    for event in record.events.iter().filter(|event| matches!(event.about.key.kind(), Kind::Pod | Kind::Job)) {
        course.see(
            event.created.at.since(origin).as_secs_f64(),
            &json!({ "kind": "Event", "reason": event.reason }),
            false,
        );
    }
    course
}

fn watch_until(run: &mut Run, until: Time, course: &mut Course) {
    while run.engine.now() < until && run.engine.recorder.violations.is_empty() {
        let now = run.engine.next_event().min(until);
        run.run_until(now);
        let observer = &mut run.engine.actors.observer;
        for stored in observer.take_changes().objects.iter().filter(|it| matches!(it.key.kind(), Kind::Pod | Kind::Job))
        {
            course.see(
                now.since(run.plan.start).as_secs_f64(),
                &stored.object.to_json(),
                observer.get(&stored.key).is_none(),
            );
        }
    }
}

fn take(run: &mut Run, step: &Step) {
    match step {
        Step::Create(object) => {
            write(run, &format!("{}s", object.text("kind").to_lowercase()), "", "main", "create", object)
        }
        Step::Patch { resource, name, part, body } => {
            write(run, resource, name, part.as_deref().unwrap_or("main"), "strategicPatch", body)
        }
        Step::DeletePods { grace } => {
            let pods = run.engine.actors.observer.objects().keys().filter(|key| key.kind() == Kind::Pod);
            let options = grace.map_or(json!({}), |seconds| json!({ "gracePeriodSeconds": seconds }));
            for pod in Vec::from_iter(pods.cloned()) {
                write(run, "pods", pod.name(), "main", "delete", &options);
            }
        }
    }
}

fn write(run: &mut Run, resource: &str, name: &str, part: &str, change: &str, body: &Value) {
    let line = json!({
        "at": 0, "write": format!("/registry/{resource}/default/{name}"), "change": change, "part": part, "body": body,
        "apiVersion": if resource == "jobs" { "batch/v1" } else { "v1" },
        "manager": "test", "dryRun": false, "validation": "Strict",
    });
    let (_, Entry::Request(verb)) = Entry::parse(&line.to_string()).unwrap() else { panic!("{line} is no request") };
    run.feed(run.engine.now(), OutsideInput::Request(verb));
}
