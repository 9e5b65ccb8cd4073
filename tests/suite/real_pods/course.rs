//! The states and events of one case in one run, and the differences between two runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use clustersim_objects::print::look::Look;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A shorter state may be missing on the other side, and a time may differ by this much, or by a
/// quarter.
const SLACK_SECONDS: f64 = 3.0;

/// Times are in seconds since the first object appeared.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Course {
    /// The changes of each pod and Job.
    pub states: Vec<Vec<(f64, String)>>,
    /// The first time of each reason.
    pub events: BTreeMap<String, f64>,
    #[serde(skip)]
    uids: Vec<String>,
    #[serde(skip)]
    start: Option<f64>,
}

impl Course {
    /// Adds a version of a pod, a Job or an Event.
    pub fn see(&mut self, seconds: f64, object: &Value, is_gone: bool) {
        let at = ((seconds - *self.start.get_or_insert(seconds)) * 100.0).round() / 100.0;
        let state = match object.text("kind") {
            "Event" => {
                self.events.entry(object.text("reason").to_owned()).or_insert(at);
                return;
            }
            _ if is_gone => "gone".to_owned(),
            "Job" => state_of_job(&object["status"]),
            _ => state_of_pod(object),
        };
        let uid = object.text("metadata.uid");
        let index = self.uids.iter().position(|known| known == uid).unwrap_or_else(|| {
            self.uids.push(uid.to_owned());
            self.states.push(Vec::new());
            self.states.len() - 1
        });
        if self.states[index].last().is_none_or(|(_, last)| *last != state) {
            self.states[index].push((at, state));
        }
    }

    /// The first time of each state that lasts for at least this long.
    fn firsts(&self, least: f64) -> BTreeMap<&str, f64> {
        let mut firsts = BTreeMap::new();
        for states in &self.states {
            for (index, (at, state)) in states.iter().enumerate() {
                if !state.is_empty() && states.get(index + 1).is_none_or(|(end, _)| end - at >= least) {
                    let first = firsts.entry(state.as_str()).or_insert(*at);
                    *first = at.min(*first);
                }
            }
        }
        firsts
    }
}

fn true_conditions(status: &Value) -> impl Iterator<Item = &Value> {
    status.list("conditions").iter().filter(|condition| condition["status"] == "True")
}

fn state_of_job(status: &Value) -> String {
    let mut words = Vec::new();
    for field in ["active", "succeeded", "failed", "failedIndexes"] {
        let value = &status[field];
        if !value.is_null() && *value != 0 && *value != "" {
            words.push(format!("{field}={}", value.to_string().trim_matches('"')));
        }
    }
    words.extend(true_conditions(status).map(|it| format!("{}/{}", it.text("type"), it.text("reason"))));
    words.join(" ")
}

/// As in `Running Ready c0:running+#2`: `+` marks a ready container, and `#` its restarts.
fn state_of_pod(pod: &Value) -> String {
    let status = &pod["status"];
    let deleting = if pod["metadata"]["deletionTimestamp"].is_string() { "deleting" } else { "" };
    let conditions = ["DisruptionTarget", "PodResizeInProgress", "PodResizePending", "Ready"]
        .into_iter()
        .filter(|kind| true_conditions(status).any(|it| it["type"] == *kind));
    let words = [status.text("phase"), status.text("reason"), deleting].into_iter().chain(conditions);
    let mut text = Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ");
    for container in status.list("initContainerStatuses").iter().chain(status.list("containerStatuses")) {
        let (kind, detail) = container["state"].as_object().unwrap().iter().next().unwrap();
        text += &format!(" {}:{}", container.text("name"), detail["reason"].as_str().unwrap_or(kind));
        if let Some(code) = detail.get("exitCode") {
            text += &format!("({code})");
        }
        if container["ready"] == true {
            text += "+";
        }
        if container["restartCount"].as_u64() > Some(0) {
            text += &format!("#{}", container["restartCount"]);
        }
    }
    text
}

/// What begins in the last quarter of a case does not count, since it may be just too late on the
/// other side.
pub fn differences(real: &Course, simulated: &Course, seconds: u64) -> BTreeSet<String> {
    let until = seconds as f64 * 0.75;
    let mut found = BTreeSet::new();
    for (side, one, other) in [("real", real, simulated), ("simulated", simulated, real)] {
        let [own, others] = [one, other].map(|course| course.firsts(0.0));
        for (state, _) in one.firsts(SLACK_SECONDS).into_iter().filter(|(_, at)| *at <= until) {
            if others.get(state).is_none_or(|later| later - own[state] > SLACK_SECONDS.max(later / 4.0)) {
                found.insert(format!("only or earlier {side}: {state}"));
            }
        }
        // Whether a node has the image depends on the cases before.
        for (reason, at) in one.events.iter().filter(|(reason, _)| *reason != "Pulling") {
            if *at <= until && !other.events.contains_key(reason) {
                found.insert(format!("only {side}: event {reason}"));
            }
        }
    }
    found
}

impl fmt::Display for Course {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.states.iter().flatten().try_for_each(|(at, state)| write!(f, "{at:.1} {state}; "))
    }
}

#[test]
fn a_lasting_state_must_come_at_about_the_same_time() {
    let course = |states: &[(f64, &str)]| Course {
        states: vec![states.iter().map(|(at, state)| (*at, (*state).to_owned())).collect()],
        ..Course::default()
    };
    let real = course(&[(0.0, "a"), (8.0, "b")]);
    for (simulated, expected) in [
        (&[(0.0, "a"), (9.0, "short"), (10.0, "b")][..], 0),
        (&[(0.0, "a"), (12.0, "b")], 1),
        (&[(0.0, "a"), (8.0, "c")], 2),
    ] {
        assert_eq!(differences(&real, &course(simulated), 30).len(), expected, "{simulated:?}");
    }
}
