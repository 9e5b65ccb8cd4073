//! Turns a scenario into one that `sim serve` can serve.

use clustersim_base::{Duration, Time};
use clustersim_containers::docker::client::command::Verb;
use clustersim_containers::docker::host::Act;
use clustersim_manifest::InputError;
use clustersim_objects::image_reference::{self, canonical};
use clustersim_simulator::docker::DockerPlan;
use clustersim_simulator::engine::plan::PlanKind;
use clustersim_simulator::engine::plan::{Action, Behaviour, Fault, OutsideInput};
use serde_json::{Value, json};

use super::journal::{self, Entry};
use super::{Loaded, Source};

/// The scenario with the field `served`. `without` names further components that don't run. `now`
/// is the time of day; it is reached when the cluster has warmed up, unless the scenario has a
/// start time.
pub fn open(loaded: &Loaded, without: &[String], now: Time) -> Result<Loaded, Vec<InputError>> {
    let plan = &loaded.plan;
    let has_cluster = !matches!(plan.kind(), PlanKind::Docker(_));
    if has_cluster {
        loaded.needs_cluster("serve").map_err(|error| vec![error])?;
    }
    if has_cluster && plan.is_etcd_only() {
        let message = format!("\"{}\" has no API server: there is nothing to serve", plan.name);
        return Err(vec![InputError::new("scenario", None, "", message).expecting("a cluster with Kubernetes")]);
    }
    if plan.served.as_ref().is_some_and(|served| served.end.is_some()) {
        let message = "this is a recorded run, which sim run repeats".to_owned();
        return Err(vec![InputError::new("scenario", None, "", message).expecting("--set served.journal=null")]);
    }
    let mut scenario = parsed(&loaded.resolved);
    if scenario["startTime"].is_null() {
        let start = Time::from_nanos(now.nanos().saturating_sub(plan.warm_up().nanos())).truncate_to_second();
        // Hosts need no warm-up, and their clients ask for logs and events by the wall clock.
        scenario["startTime"] = if has_cluster { start.to_rfc3339() } else { now.with_decimals(3) }.into();
    }
    if let Some(docker) = plan.docker.as_ref().filter(|docker| docker.host.managed.is_none()) {
        scenario["docker"]["images"] = json!({ "list": preloaded(docker) });
    }
    if has_cluster && plan.served.as_ref().is_some_and(|served| !served.is_stepwise) {
        crate::operator::defer_reviewed_objects(&mut scenario, plan);
    }
    let mut off = scenario["served"]["without"].as_array().cloned().unwrap_or_default();
    off.extend(without.iter().map(|name| json!(name)));
    scenario["served"]["without"] = off.into();
    if plan.steps.iter().any(|step| matches!(step.action, Action::Refused(_))) {
        scenario["served"]["refusesInvalid"] = true.into();
    }
    load(&scenario, if without.is_empty() { "scenario" } else { "--without" })
}

/// Clients list, pull and remove images, so a served host cannot be assumed to have all. It begins
/// with those that its scenario uses.
fn preloaded(docker: &DockerPlan) -> Value {
    let of_steps = docker.host.acts.iter().filter_map(|(_, act)| match act {
        Act::Command(command) if let Verb::Create(spec) | Verb::Run { spec, .. } = &command.verb => Some(&spec.image),
        _ => None,
    });
    let of_services = docker.host.services.iter().flat_map(|service| &service.containers).map(|spec| &spec.image);
    let names = of_steps.chain(of_services).filter(|name| image_reference::check(name).is_ok());
    Value::Object(names.map(|name| (canonical(name), json!({ "preloaded": true }))).collect())
}

/// The scenario of `sim serve --docker`: one host that has only `busybox`.
pub fn empty_host() -> Source {
    let list = json!({ "busybox:latest": { "preloaded": true, "size": "2M" } });
    let scenario = json!({ "version": 1, "name": "docker", "duration": "1h", "docker": { "images": { "list": list, "usualFigures": true } } });
    Source { file: "the empty host".to_owned(), text: scenario.to_string().into(), folder: None }
}

/// The scenario of [`open`], as it is saved beside its journal. It still has the values of Secrets.
pub fn with_journal(resolved: &str) -> String {
    let mut scenario = parsed(resolved);
    scenario["served"]["journal"] = journal::FILE.into();
    clustersim_manifest::Node::from_json(&scenario).to_json_text()
}

/// Checks and lowers an [`Entry::Fault`] that enters the run of a scenario of [`open`] after `at`.
pub fn faults(resolved: &str, at: Duration, fault: &Entry) -> Result<OutsideInput, Vec<InputError>> {
    let mut scenario = parsed(resolved);
    scenario["served"]["lines"] = json!([journal::HEADER, fault.line(at)]);
    let served = load(&scenario, "fault")?.plan.served.unwrap_or_default();
    Ok(served.inputs.first().map_or(OutsideInput::Faults(Vec::new()), |(_, faults)| faults.clone()))
}

/// Reads the value of the annotation [`Pod::BEHAVIOUR`](clustersim_objects::Pod::BEHAVIOUR): an
/// entry of `behaviours` in YAML or JSON. The error has the path in it, and what was expected.
pub fn behaviour(text: &str) -> Result<Behaviour, String> {
    let documents = clustersim_manifest::parse("the value", text.as_bytes(), clustersim_manifest::Syntax::Yaml);
    let written = match documents.map_err(|error| error.to_string())?.as_slice() {
        [one] => one.to_json(),
        _ => return Err("expected one behaviour, such as { readyAfter: { constant: 30s } }".to_owned()),
    };
    let fault = json!({ "at": "0s", "behaviour": { "workload": "pod/any", "becomes": written } });
    let cluster = json!({ "nodes": [{ "name": "any", "count": 1 }] });
    let scenario =
        json!({ "version": 1, "name": "any", "duration": "1m", "cluster": cluster, "served": {}, "faults": [fault] });
    let loaded = load(&scenario, "the value").map_err(|errors| {
        let shown = |error: InputError| {
            let path = error.path.trim_start_matches("faults[0].behaviour.becomes").trim_start_matches('.').to_owned();
            InputError { path, ..error }.to_string().trim_start_matches("the value: ").to_owned()
        };
        errors.into_iter().map(shown).collect::<Vec<_>>().join("; ")
    })?;
    match loaded.plan.faults.first().map(|planned| &planned.fault) {
        Some(Fault::NewBehaviour(change)) => Ok(Behaviour::clone(&change.behaviour)),
        other => unreachable!("the scenario has one fault, which gives a behaviour: {other:?}"),
    }
}

fn parsed(resolved: &str) -> Value {
    serde_json::from_str(resolved).expect("a resolved scenario is JSON")
}

/// Loads a valid scenario after a change. Errors are attributed to `changed_by`.
pub(crate) fn load(scenario: &Value, changed_by: &str) -> Result<Loaded, Vec<InputError>> {
    let source = Source { file: "served.json".to_owned(), text: scenario.to_string().into(), folder: None };
    let of_change = |error: InputError| {
        let path = if error.path.starts_with("served") { String::new() } else { error.path };
        InputError { file: changed_by.to_owned(), place: None, path, ..error }
    };
    super::load(&source, &[]).map_err(|errors| errors.into_iter().map(of_change).collect())
}
