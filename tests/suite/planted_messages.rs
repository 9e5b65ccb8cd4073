//! Tests the full checks with planted bugs. They must find a watch event that is never sent, sent
//! twice or lost on the way, and a list that omits an object or contains a deleted one.

use clustersim_protocol::wire::Message;
use clustersim_protocol::wire::api::{Body, WatchEvent};
use clustersim_protocol::wire::etcd::Answer;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::checks::planted::{Bug, Planted};
use clustersim_simulator::host::sim::Run;

/// Runs a scenario with this bug and returns its first violation, or an empty string.
fn first_violation(name: &str, sets: &[&str], plant: impl FnMut(&mut Message) -> Bug + 'static) -> String {
    let sets: Vec<String> = sets.iter().map(ToString::to_string).collect();
    let plan = clustersim_scenario::load(&clustersim_scenario::find(name).unwrap(), &sets).unwrap().plan;
    let mut run = Run::new(plan, Options { check_full: true, ..Options::default() });
    run.engine.planted = Planted(Some(Box::new(plant)));
    let end = run.end();
    run.run_until(end);
    run.engine.recorder.violations.first().map(ToString::to_string).unwrap_or_default()
}

/// Applies the bug to the `nth` message that matches.
fn nth(nth: u32, mut fits: impl FnMut(&Message) -> bool, bug: Bug) -> impl FnMut(&mut Message) -> Bug {
    let mut count = 0;
    move |message| {
        count += u32::from(fits(message));
        if count == nth && fits(message) { bug } else { Bug::None }
    }
}

fn watch_event(message: &Message) -> Option<&WatchEvent> {
    match message {
        Message::ApiResponse(response) => match &response.body {
            Body::Watch(event) => Some(event),
            _ => None,
        },
        _ => None,
    }
}

fn changes_a_pod(message: &Message) -> bool {
    matches!(watch_event(message), Some(WatchEvent::Modified(stored)) if stored.object.as_pod().is_some())
}

fn makes_a_pod_ready(message: &Message) -> bool {
    let Some(WatchEvent::Modified(stored)) = watch_event(message) else { return false };
    stored.object.as_pod().is_some_and(|pod| pod.is_ready())
}

fn adds_a_pod(message: &Message) -> bool {
    matches!(watch_event(message), Some(WatchEvent::Added(stored)) if stored.object.as_pod().is_some())
}

fn removes_a_pod(message: &Message) -> bool {
    matches!(watch_event(message), Some(WatchEvent::Deleted(stored)) if stored.object.as_pod().is_some())
}

fn sends_pod_events_to_a_server(message: &Message) -> bool {
    let Message::EtcdResponse(response) = message else { return false };
    matches!(&response.result, Ok(Answer::WatchEvents(events)) if events.iter().any(|event| event.kv.key.starts_with("/registry/pods/")))
}

#[test]
fn a_run_without_bugs_has_no_violations() {
    for name in ["node-failure", "rolling-update"] {
        assert_eq!(first_violation(name, &[], |_| Bug::None), "");
    }
}

#[test]
fn finds_an_event_that_a_server_or_member_skips() {
    for count in [1, 7, 40] {
        let violation = first_violation("node-failure", &[], nth(count, changes_a_pod, Bug::Lost));
        assert!(violation.contains(": apiserver-") && violation.contains("skips revision"), "{count}: {violation}");
        let violation = first_violation("node-failure", &[], nth(count, sends_pod_events_to_a_server, Bug::Lost));
        assert!(violation.contains(": etcd-") && violation.contains("skips revision"), "{count}: {violation}");
    }
}

#[test]
fn finds_an_event_that_is_sent_twice() {
    for fits in [changes_a_pod, adds_a_pod, sends_pod_events_to_a_server] {
        let violation = first_violation("node-failure", &[], nth(9, fits, Bug::Twice));
        assert!(violation.contains(" after revision "), "{violation}");
    }
}

#[test]
fn finds_a_cache_that_missed_an_event() {
    // A cache that misses a pod learns of it when the pod changes. The scheduler never binds a pod
    // that it misses, so that pod does not change.
    let lacking = (1..=4).map(|count| first_violation("node-failure", &[], nth(count, adds_a_pod, Bug::LostOnTheWay)));
    let lacking: Vec<String> = lacking.filter(|violation| !violation.is_empty()).collect();
    assert!(lacking.iter().any(|violation| violation.contains("scheduler-1 lacks ")), "{lacking:?}");
    assert!(lacking.iter().all(|violation| violation.contains(" lacks ")), "{lacking:?}");
    let violation = first_violation("rolling-update", &[], nth(3, removes_a_pod, Bug::LostOnTheWay));
    assert!(violation.contains(" still has "), "{violation}");
    let violation = first_violation("node-failure", &[], nth(1, makes_a_pod_ready, Bug::LostOnTheWay));
    assert!(violation.contains(" when the store had that of "), "{violation}");
}

#[test]
fn finds_a_list_that_omits_an_object() {
    let mut done = false;
    let violation = first_violation("node-failure", &["initial=running", "workloadAt=null"], move |message| {
        if let Message::ApiResponse(response) = message
            && let Body::List { items, .. } = &mut response.body
            && items.len() > 3
            && !done
        {
            done = true;
            items.remove(2);
        }
        Bug::None
    });
    assert!(violation.contains(" lacks 1 of "), "{violation}");
}
