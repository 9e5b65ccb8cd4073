//! The part of `summary.json` about Docker hosts. Times are in seconds since the start.

use clustersim_base::Time;
use clustersim_containers::compose::results::ServiceResult;
use clustersim_containers::docker::client::status_word;
use clustersim_containers::docker::life::{ContainerExit, Life};
use clustersim_containers::docker::results::{HostResults, Served};
use clustersim_simulator::engine::record::Record;
use serde_json::{Value, json};

use super::{docker, docker_events, docker_images};

/// The field `docker`. The status and the restarts of a container are `null` if it was removed.
pub(super) fn hosts(results: &HostResults) -> Value {
    let container = |life: Life| {
        json!({
            "name": life.name,
            "starts": life.starts.len(),
            "exit_codes": life.exit_codes(),
            "status": life.state.as_ref().map(|state| status_word(state.status)),
            "restart_count": life.state.as_ref().map(|state| state.restart_count),
        })
    };
    let requests = |Served { container, sent, failed, longest_gap, .. }: &Served| {
        let gap = longest_gap.as_millis() as f64 / 1000.0;
        json!({ "container": container, "sent": sent, "failed": failed.len(), "longest_gap": gap })
    };
    let mut figures = json!({
        "containers": Value::from_iter(results.lives().into_iter().map(container)),
        "requests": Value::from_iter(results.requests.iter().map(requests)),
    });
    let tags = docker_images::tags(results);
    if !tags.is_empty() {
        figures["images"] = json!(tags);
    }
    figures
}

/// The fields of a Compose project, which stand at the top level. `None` if the run had none.
pub(super) fn project(record: &Record) -> Option<Value> {
    let results = record.docker.as_ref()?;
    let project = results.compose.as_ref()?;
    let exit =
        |it: &ContainerExit| json!({ "at": it.at.as_secs_f64(), "exitCode": it.code, "outOfMemory": it.out_of_memory });
    let container = |life: &Life| {
        json!({
            "name": life.name,
            "created": life.created.map(Time::as_secs_f64),
            "started": life.started().map(Time::as_secs_f64),
            "ready": life.ready.map(Time::as_secs_f64),
            "exits": Value::from_iter(life.exits.iter().map(exit)),
            "atTheEnd": docker::last_state(life),
            "restartCount": life.state.as_ref().map(|state| state.restart_count),
        })
    };
    let service = |service: &ServiceResult| {
        let dependents = service.dependents.iter().filter_map(|at| Some(project.services.get(*at)?.name.as_str()));
        json!({
            "name": service.name,
            "held": service.wrong.is_none(),
            "reason": service.wrong,
            "completes": service.completes,
            "dependents": Value::from_iter(dependents),
            "containers": Value::from_iter(service.containers.iter().map(container)),
        })
    };
    let events = docker_events::all(results, &docker::rows(results)).into_iter();
    let steps = docker::failed_commands(record, results).iter().filter(|step| !step.may_fail);
    let mut failures = project.failures(&results.record.up, false, usize::MAX);
    failures.extend(steps.map(|step| format!("{} failed: {}", step.description, step.reason)));
    Some(json!({
        "project": project.name,
        "files": project.files,
        "startOrder": project.start_order,
        "services": Value::from_iter(project.services.iter().map(service)),
        "networks": project.networks,
        "volumes": project.volumes,
        "events": Value::from_iter(events.map(|event| json!({ "at": event.at.as_secs_f64(), "text": event.text }))),
        "failures": failures,
        "decidedByAssumptions": Value::from_iter(project.decided.iter().map(|it| it.text(usize::MAX))),
    }))
}
