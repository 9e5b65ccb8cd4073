//! Shows the first undisturbed run, and finds the reasons to doubt it. The search only compares
//! other runs with this one, so it would pass a controller that always fails in the same way.

use clustersim_base::words::{count, some_of};
use clustersim_base::{SortedMap, SortedSet};
use clustersim_scenario::operator::USUAL_PORT;
use clustersim_simulator::engine::plan::ClientVerb;
use serde::Serialize;

use super::state::{HEALTHY, Item};
use super::trial::{Outcome, Played};
use crate::session::troubles::Act;

/// A controller is failing if it logs one error this often after its last change.
/// controller-runtime retries eight times in the first second.
const REPEATED_ERRORS: usize = 5;
/// The same for a request that is refused.
const REPEATED_REFUSALS: usize = 3;
const UNHEALTHY: [&str; 4] = ["Degraded", "Failed", "Error", "Stalled"];

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Undisturbed {
    pub stages: Vec<Shown>,
    /// The number of answers of each webhook.
    pub webhook_calls: SortedMap<String, usize>,
    /// Each makes the result unsure.
    #[serde(skip)]
    pub doubts: Vec<String>,
    #[serde(skip)]
    pub assumptions: Vec<String>,
}

/// What the controller has done after some steps.
#[derive(Serialize)]
pub struct Shown {
    steps: Vec<String>,
    created: SortedSet<String>,
    changed: SortedSet<String>,
    deleted: SortedSet<String>,
    /// The phase and the conditions of each custom object.
    states: SortedMap<String, Vec<String>>,
}

/// `Ready=True` for each condition, and the phase.
fn state_of(item: &Item) -> Vec<String> {
    let mut words = Vec::new();
    for (path, values) in &item.fields {
        if let Some(condition) = path.strip_prefix("status.conditions[").and_then(|rest| rest.strip_suffix("].status"))
        {
            words.push(format!("{condition}={}", values.join(",")));
        } else if ["status.phase", "status.state"].contains(&path.as_str()) {
            words.extend_from_slice(values);
        }
    }
    words
}

fn has_condition(item: &Item, types: [&str; 4], status: &str) -> bool {
    types.iter().any(|name| item.value(&format!("status.conditions[{name}].status")) == status)
}

fn is_healthy(item: &Item) -> bool {
    has_condition(item, HEALTHY, "True") || item.value("status.phase") == "Ready"
}

fn is_failing(item: &Item) -> bool {
    let has_failed = ["status.phase", "status.state"].iter().any(|path| UNHEALTHY.contains(&item.value(path)));
    !is_healthy(item) && (has_failed || has_condition(item, HEALTHY, "False") || has_condition(item, UNHEALTHY, "True"))
}

impl Shown {
    fn of(stage: &Played) -> Shown {
        let [mut created, mut changed, mut deleted] = Default::default();
        for (point, act) in &stage.trace {
            let list: &mut SortedSet<String> = match act {
                Act::Write { creates: true, .. } => &mut created,
                Act::Write { .. } if point.verb == ClientVerb::Delete => &mut deleted,
                Act::Write { .. } => &mut changed,
                Act::Read { .. } | Act::Event(_) => continue,
            };
            list.insert(format!(
                "{}/{}",
                super::reference::plural_of(&point.resource),
                point.name.as_deref().unwrap_or_default()
            ));
        }
        changed.retain(|title| !created.contains(title));
        let states = stage.items.iter().filter(|item| item.is_custom).map(|item| (item.title(), state_of(item)));
        let states = states.filter(|(_, words)| !words.is_empty()).collect();
        Shown { steps: stage.steps.clone(), created, changed, deleted, states }
    }

    fn writes(&self) -> Vec<String> {
        let lists = [("created", &self.created), ("changed", &self.changed), ("deleted", &self.deleted)];
        let lists = lists.into_iter().filter(|(_, titles)| !titles.is_empty());
        lists.map(|(verb, titles)| format!("it {verb} {}", some_of(titles.iter().cloned()))).collect()
    }
}

impl Undisturbed {
    pub fn of(outcome: &Outcome) -> Undisturbed {
        let mut run = Undisturbed {
            stages: outcome.stages.iter().map(Shown::of).collect(),
            webhook_calls: outcome.webhook_calls.iter().map(|(title, tally)| (title.clone(), tally.answered)).collect(),
            ..Undisturbed::default()
        };
        run.stages.retain(|stage| !stage.steps.is_empty() || !stage.writes().is_empty());
        run.doubt_webhooks(outcome);
        run.doubt_requests_and_log(&outcome.stages);
        run.doubt_statuses(outcome);
        if outcome.stages.iter().any(|stage| !stage.set_up.is_empty()) {
            run.assumptions
                .push("kubectl only prepares the controller's start, so its requests meet no fault".to_owned());
        }
        run
    }

    fn doubt_webhooks(&mut self, outcome: &Outcome) {
        self.doubts.extend_from_slice(&outcome.left_out);
        for (title, tally) in &outcome.webhook_calls {
            self.doubts.extend(tally.failure.iter().map(|why| format!("{title} gives no answer: {why}")));
        }
        if outcome.ports.contains(&USUAL_PORT) && outcome.webhook_ports.is_empty() && outcome.left_out.is_empty() {
            self.doubts.push(format!(
                "the controller serves webhooks on port {USUAL_PORT}, but no manifest registers any: add them, as \
                 with config/default"
            ));
        }
    }

    fn doubt_requests_and_log(&mut self, stages: &[Played]) {
        let refused = stages.iter().flat_map(|stage| &stage.refused).filter(|(_, it)| it.times >= REPEATED_REFUSALS);
        for (request, refusals) in SortedMap::from_iter(refused) {
            self.doubts.push(format!("its request {request} keeps failing: {:.300}", refusals.why));
        }
        let is_explained = !self.doubts.is_empty();
        for stage in
            stages.iter().filter(|stage| !is_explained && !stage.items.iter().any(|it| it.is_custom && is_healthy(it)))
        {
            if let Some(error) = stage.last_error.as_ref().filter(|error| error.times >= REPEATED_ERRORS) {
                self.doubts.push(format!("it keeps logging an error: {}", error.line));
                return;
            }
        }
    }

    fn doubt_statuses(&mut self, outcome: &Outcome) {
        let mut kinds: SortedMap<&str, Vec<&Item>> = SortedMap::new();
        for item in outcome.stages.iter().flat_map(|stage| &stage.items).filter(|item| item.is_custom) {
            kinds.entry(&item.plural).or_default().push(item);
        }
        let is_watched =
            |plural: &str| outcome.stages.iter().flat_map(|it| &it.trace).any(|(point, _)| point.resource == plural);
        let is_struggling = |stage: &Played| stage.last_error.is_some() || !stage.refused.is_empty();
        let sign = outcome.stages.iter().find(|stage| !stage.steps.is_empty() && is_struggling(stage));
        for (plural, items) in kinds.into_iter().filter(|(plural, _)| is_watched(plural)) {
            let lacks_status = outcome.with_status.contains(plural) && !outcome.has_written_status(plural);
            if items.iter().all(|item| is_failing(item)) {
                let state = state_of(items[0]).join(", ");
                self.doubts.push(format!(
                    "{} never gets healthy: {state} (--ignore {plural}:status accepts that)",
                    items[0].title()
                ));
            } else if lacks_status && sign.is_some() && self.doubts.is_empty() {
                let error = sign.and_then(|stage| {
                    stage.last_error.as_ref().map(|it| &it.line).or(stage.refused.values().next().map(|it| &it.why))
                });
                self.doubts.push(format!(
                    "it never writes the status of {plural}, and has an error: {:.300}",
                    error.map_or("", String::as_str)
                ));
            } else if lacks_status && outcome.stages.iter().any(|stage| stage.is_retrying) && self.doubts.is_empty() {
                self.doubts.push(format!(
                    "it never writes the status of {plural}, and keeps repeating its requests (--ignore \
                     {plural}:status accepts that)"
                ));
            } else if lacks_status && self.doubts.is_empty() {
                self.assumptions.push(format!("{plural} need no status: the controller never writes one"));
            }
        }
    }

    /// One line for each stage, and one for the webhooks.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for stage in &self.stages {
            let mut parts = stage.writes();
            if parts.is_empty() {
                parts.push("it wrote nothing".to_owned());
            }
            if !stage.states.is_empty() {
                parts.push(some_of(
                    stage.states.iter().map(|(title, words)| format!("{title} has {}", words.join(" "))),
                ));
            }
            let steps =
                if stage.steps.is_empty() { "without a step".to_owned() } else { some_of(stage.steps.iter().cloned()) };
            lines.push(format!("{steps}: {}", parts.join("; ")));
        }
        if !self.webhook_calls.is_empty() {
            let calls =
                self.webhook_calls.iter().map(|(title, calls)| format!("{title} answered {}", count(*calls, "call")));
            lines.push(some_of(calls));
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::log::LoggedError;
    use super::*;
    use crate::session::troubles::Point;

    #[test]
    fn a_controller_that_fails_in_an_undisturbed_run_is_doubted() {
        let ready = |status: &str| json!({ "conditions": [{ "type": "Ready", "status": status }] });
        for (status, errors, words) in [
            (ready("True"), 0, ""),
            (ready("True"), 9, ""),
            (json!({ "phase": "Pending" }), 1, ""),
            (json!({ "phase": "Pending" }), 9, "it keeps logging an error"),
            (ready("False"), 0, "sites/a never gets healthy: Ready=False"),
            (Value::Null, 0, ""),
            (Value::Null, 1, "it never writes the status of sites"),
        ] {
            let write = |resource: &str| {
                let point = Point { verb: ClientVerb::Update, resource: resource.to_owned(), name: None };
                (point, Act::Write { has_precondition: false, creates: false })
            };
            let stage = Played {
                steps: vec!["apply".to_owned()],
                trace: vec![write("sites"), write(if status.is_null() { "secrets" } else { "sites/status" })],
                items: vec![Item::site("a", json!({ "status": status }))],
                last_error: (errors > 0).then(|| LoggedError { line: "error".to_owned(), times: errors }),
                ..Played::default()
            };
            let outcome =
                Outcome { stages: vec![stage], with_status: ["sites".to_owned()].into(), ..Outcome::default() };
            let doubts = Undisturbed::of(&outcome).doubts.concat();
            assert!(doubts.starts_with(words) && doubts.is_empty() == words.is_empty(), "{status} {errors}: {doubts}");
        }
    }
}
