//! The scenario of a test, and its stages.

use std::fmt;

use clustersim_base::words::some_of;
use clustersim_base::{Duration, SortedSet, Time};
use clustersim_manifest::kubectl_yaml;
use clustersim_objects::Kind;
use clustersim_objects::print::look::Look;
use clustersim_scenario::operator::{defer_reviewed_objects, is_for_other_operator};
use clustersim_scenario::units::{format_duration, parse_duration};
use clustersim_scenario::{InputError, Loaded, Source, served};
use clustersim_simulator::engine::plan::{ClientTrouble, Mishap, Plan, Strikes, When};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::trial::Played;

/// A resolved scenario, apart from its faults of clients.
#[derive(Clone, Serialize, Deserialize)]
pub struct Script {
    scenario: Value,
    pub(super) faults: Vec<Fault>,
}

/// A fault of the controller. It begins with the last stage whose time is not later than its own.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Fault {
    pub at: Duration,
    /// A downtime or a stall goes on during the steps within this time.
    pub lasts: Option<Duration>,
    pub client: ClientTrouble,
    /// The descriptions of the steps that the controller misses.
    missed: Vec<String>,
}

pub(super) struct Stage {
    /// The time of its steps in the scenario.
    pub at: Duration,
    /// The time of the next steps, or the end of the scenario.
    pub until: Duration,
    pub steps: Vec<u32>,
    /// Whether no steps follow.
    pub is_last: bool,
    /// Whether it lets the time pass up to `until`. Other stages end when the cluster is steady.
    pub passes_time: bool,
}

impl Fault {
    pub fn new(at: Duration, client: ClientTrouble) -> Fault {
        Fault { at, lasts: None, client, missed: Vec::new() }
    }

    /// `entry` is the entry of `faults` that has `client`.
    fn read(entry: &Value, client: ClientTrouble) -> Fault {
        let mut fault = Fault::new(time_of(entry), client);
        if fault.is_downtime() || fault.client.meets.strikes() == Strikes::AtEvent {
            let until = parse_duration(entry.text("until"));
            fault.lasts = parse_duration(entry.text("for")).or(until.map(|end| end.saturating_sub(fault.at)));
        }
        fault
    }

    /// The entry of `faults`.
    pub fn written(&self) -> Value {
        let mut entry = json!({ "at": format_duration(self.at), "client": self.client });
        if let Some(lasts) = self.lasts {
            entry["for"] = format_duration(lasts).into();
        }
        entry
    }

    pub fn is_downtime(&self) -> bool {
        self.client.meets == Mishap::Downtime
    }

    /// Whether it is a downtime that waits for no request.
    pub fn begins_at_rest(&self) -> bool {
        self.is_downtime() && self.client.on.is_none()
    }

    /// Whether the fault lasts during the steps at this time.
    pub fn covers(&self, time: Duration) -> bool {
        time == self.at || self.lasts.is_some_and(|lasts| (self.at..self.at + lasts).contains(&time))
    }

    /// The fault as it happens in a run: it ends with the run, and names the steps that it covers.
    pub fn within(&self, run: &[Played]) -> Fault {
        let mut fault = Fault::new(self.at, self.client.clone());
        if let Some((lasts, last)) = self.lasts.zip(run.last()) {
            fault.lasts = Some(lasts.min(last.until.saturating_sub(self.at)));
        }
        for stage in run {
            if self.covers(stage.at) && (stage.at > self.at || self.begins_at_rest()) {
                fault.missed.extend_from_slice(&stage.steps);
            }
        }
        fault
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = some_of(self.missed.iter().map(|step| format!("\"{step}\"")));
        match (self.is_downtime(), self.missed.is_empty()) {
            (true, true) if self.client.on.is_none() => write!(f, "restarted at {}", format_duration(self.at)),
            (true, true) => write!(f, "{} for a while", self.client),
            (true, false) => write!(f, "{} during {steps}", self.client),
            (false, true) => write!(f, "{}", self.client),
            (false, false) => write!(f, "{} after {steps}", self.client),
        }
    }
}

fn time_of(entry: &Value) -> Duration {
    parse_duration(entry.text("at")).unwrap_or_default()
}

impl Script {
    /// `without` names the components whose job the controller does.
    pub fn of_scenario(loaded: &Loaded, without: &[String]) -> Result<Script, Vec<InputError>> {
        let mut script = Script::read(loaded, without)?;
        defer_reviewed_objects(&mut script.scenario, &loaded.plan);
        Ok(script)
    }

    fn read(loaded: &Loaded, without: &[String]) -> Result<Script, Vec<InputError>> {
        loaded.needs_cluster("shake a controller on").map_err(|error| vec![error])?;
        let opened = served::open(loaded, without, crate::time_of_day())?;
        let [given, mut scenario] = [loaded, &opened].map(|it| it.resolved.parse::<Value>().unwrap_or_default());
        if let Some(fields) = scenario.as_object_mut()
            && !given.has("startTime")
        {
            fields.remove("startTime");
        }
        // The file of a finding is an ordinary scenario, whose steps begin at their times.
        if let Some(served) = scenario["served"].as_object_mut() {
            served.remove("stepwise");
        }
        let mut faults = Vec::new();
        let mut others = Vec::new();
        for written in scenario.list("faults") {
            match ClientTrouble::deserialize(&written["client"]) {
                Ok(client) => faults.push(Fault::read(written, client)),
                Err(_) if faults.is_empty() => others.push(written.clone()),
                Err(_) => {
                    // Expectations refer to faults by their positions.
                    let error =
                        InputError::new("scenario", None, "faults", "has a fault after one of a client".to_owned());
                    return Err(vec![error.expecting("the faults of clients at the end")]);
                }
            }
        }
        scenario["faults"] = others.into();
        Ok(Script { scenario, faults })
    }

    /// The custom objects are applied after the start of the controller, and then deleted.
    pub fn of_manifests(loaded: &Loaded, without: &[String]) -> Result<Script, Vec<InputError>> {
        let mut script = Script::read(loaded, without)?;
        let is_custom = |entry: &Value| {
            let kind = Kind::find(entry.text("manifest.apiVersion"), entry.text("manifest.kind"));
            kind.is_none_or(Kind::is_custom)
        };
        let scenario = &mut script.scenario;
        let has_own = scenario.list("workload").iter().any(|entry| is_custom(entry) && !is_for_other_operator(entry));
        let is_tested = |entry: &Value| is_custom(entry) && !(has_own && is_for_other_operator(entry));
        let (custom, set_up): (Vec<Value>, Vec<Value>) = scenario.list("workload").iter().cloned().partition(is_tested);
        let mut steps = scenario.list("steps").to_vec();
        if !custom.is_empty() {
            steps.push(json!({ "at": "5m", "apply": custom }));
        }
        for entry in &custom {
            let meta = entry.at("manifest.metadata");
            let object =
                json!({ "kind": entry.at("manifest.kind"), "name": meta["name"], "namespace": meta["namespace"] });
            steps.push(json!({ "at": "15m", "delete": clustersim_scenario::without_nulls(object) }));
        }
        scenario["workload"] = set_up.into();
        scenario["steps"] = steps.into();
        scenario["duration"] = "25m".into();
        scenario["expectations"] = json!([]);
        defer_reviewed_objects(scenario, &loaded.plan);
        Ok(script)
    }

    /// The folder in which the controller's pod has the certificate of its webhooks.
    pub(super) fn certificate_folder(&self) -> Option<&str> {
        self.scenario["served"]["certificateFolder"].as_str()
    }

    pub(super) fn account(&self) -> Option<&str> {
        self.scenario["served"]["serviceAccount"].as_str()
    }

    pub fn name(&self) -> &str {
        self.scenario.text("name")
    }

    pub(super) fn seed(&self) -> u64 {
        self.scenario["seed"].as_u64().unwrap_or(1)
    }

    /// The scenario to serve. It is ready for clients at the time of day `now`.
    pub(super) fn open(&self, seed: u64, now: Time) -> Result<Loaded, Vec<InputError>> {
        let mut scenario = self.scenario.clone();
        scenario["seed"] = seed.into();
        scenario["served"]["stepwise"] = true.into();
        if !scenario.has("startTime") {
            let warm_up = parse_duration(scenario.text("workloadAt")).unwrap_or_default() + crate::steady::CALM;
            let start = Time::from_nanos(now.nanos().saturating_sub(warm_up.nanos()));
            scenario["startTime"] = start.truncate_to_second().to_rfc3339().into();
        }
        let source = Source { file: "scenario".to_owned(), text: scenario.to_string().into(), folder: None };
        clustersim_scenario::load(&source, &[])
    }

    pub(super) fn step_times(&self) -> SortedSet<Duration> {
        self.scenario.list("steps").iter().map(time_of).map(stage_time).collect()
    }

    /// The script without the steps at some times. Its expectations would no longer hold.
    pub(super) fn without_steps(&self, is_dropped: &dyn Fn(Duration) -> bool) -> Script {
        let mut script = self.clone();
        let kept = self.scenario.list("steps").iter().filter(|step| !is_dropped(stage_time(time_of(step))));
        script.scenario["steps"] = kept.cloned().collect();
        script.scenario["expectations"] = json!([]);
        script
    }

    /// The script without the steps after a time. It ends when the next one would have begun.
    pub(super) fn ending_after(&self, last: Duration) -> Script {
        let mut script = self.without_steps(&|at| at > last);
        // Faults and traffic must lie within the duration.
        let is_free = ["faults", "traffic"].iter().all(|field| self.scenario.list(field).is_empty());
        if is_free && let Some(next) = self.step_times().into_iter().find(|at| *at > last) {
            script.scenario["duration"] = format_duration(next).into();
        }
        script
    }

    pub(super) fn with_faults(&self, faults: &[Fault]) -> Script {
        Script { scenario: self.scenario.clone(), faults: faults.to_vec() }
    }

    /// The text of a scenario file with this name, without the values of Secrets.
    pub(super) fn to_yaml(&self, name: &str) -> String {
        let mut scenario = self.scenario.clone();
        scenario["name"] = name.into();
        let others = self.scenario.list("faults").iter().cloned();
        scenario["faults"] = others.chain(self.faults.iter().map(Fault::written)).collect();
        let masked = clustersim_scenario::secrets::without_values(&scenario.to_string()).parse();
        kubectl_yaml::document(&masked.unwrap_or_default())
    }
}

/// The first stage has no steps: the controller starts in it.
pub(super) fn stages(plan: &Plan) -> Vec<Stage> {
    let mut groups = vec![(Duration::ZERO, Vec::new())];
    for (number, step) in (0..).zip(&plan.steps).filter(|(_, step)| plan.is_on_request(step)) {
        let at = stage_time(step.at.since(plan.start));
        match groups.last_mut() {
            Some((last, steps)) if *last == at => steps.push(number),
            Some(_) | None => groups.push((at, vec![number])),
        }
    }
    let mut stages = Vec::new();
    for (index, (at, steps)) in groups.iter().cloned().enumerate() {
        let until = groups.get(index + 1).map_or(plan.duration, |(next, _)| *next);
        let is_last = index + 1 == groups.len();
        stages.push(Stage { at, until, steps, is_last, passes_time: false });
        if depends_on_the_clock(plan) {
            stages.push(Stage { at, until, steps: Vec::new(), is_last, passes_time: true });
        }
    }
    stages
}

/// The time of the stage of a step. It differs from that of the controller's start.
fn stage_time(step: Duration) -> Duration {
    step.max(Duration::from_millis(1))
}

/// Otherwise the time between steps is left out, so that time stamps stay near the wall clock.
fn depends_on_the_clock(plan: &Plan) -> bool {
    !plan.faults.is_empty()
        || !plan.traffic.is_empty()
        || !plan.etcd_steps.is_empty()
        || plan.expectations.iter().any(|it| !matches!(it.when, When::AtEnd | When::Eventually))
}
