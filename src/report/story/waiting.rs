//! What a Pending pod is waiting for, according to the latest events about it.

use clustersim_base::words::tenths;
use clustersim_base::{Order, SortedSet, Time};
use clustersim_objects::{Kind, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::{Entry, EventObject, EventVersion, Record};
use serde_json::{Value, json};

use super::object::Topic;

/// Number of events that are shown.
const SHOWN: usize = 3;

/// An event about the pod, in the version that existed at the requested time.
pub(super) struct Latest<'r> {
    event: &'r EventObject,
    version: &'r EventVersion,
}

/// The latest events about a pod that is Pending at `at`, one for each reason, the newest last.
/// Empty for any other pod and object. `facts`: the facts of the story.
pub(super) fn latest<'r>(record: &'r Record, topic: &Topic, facts: &[&Entry], at: Time) -> Vec<Latest<'r>> {
    let Topic::Object(pod) = topic else { return Vec::new() };
    let own = facts.iter().filter(|entry| matches!(&entry.fact.subject, Subject::Object(key) if key == pod));
    let mut uid = None;
    for entry in own.take_while(|entry| entry.at <= at) {
        match &entry.fact.what {
            What::Created { uid: new, .. } => uid = Some(new),
            What::Removed { .. } => uid = None,
            What::PodPhase { phase, .. } if *phase != Phase::Pending => uid = None,
            _ => {}
        }
    }
    let Some(uid) = uid.filter(|_| pod.kind() == Kind::Pod) else { return Vec::new() };
    let about = record.events.iter().filter(|event| event.about.key == *pod && event.about.uid == *uid);
    let mut latest: Vec<Latest> =
        about.filter_map(|event| Some(Latest { event, version: event.version(at)? })).collect();
    latest.order_by_key(|latest| (latest.version.last, latest.event.first));
    let mut reasons = SortedSet::new();
    latest.reverse();
    latest.retain(|latest| reasons.insert(&latest.event.reason));
    latest.reverse();
    latest.split_off(latest.len().saturating_sub(SHOWN))
}

impl Latest<'_> {
    /// `FailedScheduling (3 times, last at 12.0 s): 0/5 nodes are available: ...`
    pub fn text(&self, start: Time) -> String {
        let Latest { event, version } = self;
        let at = tenths(version.last.since(start));
        let when =
            if version.count == 1 { format!("at {at} s") } else { format!("{} times, last at {at} s", version.count) };
        format!("{} ({when}): {}", event.reason, version.message.trim())
    }

    pub fn json(&self, start: Time) -> Value {
        let Latest { event, version } = self;
        json!({
            "time": version.last.since(start).as_secs_f64(),
            "type": if event.warning { "Warning" } else { "Normal" },
            "reason": event.reason,
            "count": version.count,
            "message": version.message,
        })
    }
}
