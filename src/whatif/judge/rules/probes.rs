//! Finds the probes that give a program less time than before, if its need is not known.

use clustersim_analysis::model::path_name;
use clustersim_base::Duration;
use clustersim_objects::{Container, Key, Probe};

use super::{Class, Finding, Risk};
use crate::Assumption;
use crate::judge::Edit;

/// The containers of a workload before and after the changes.
pub fn containers<'r>(edit: &Edit<'r>, key: &Key) -> impl Iterator<Item = (&'r Container, &'r Container)> + use<'r> {
    let [old, new] = [edit.old(key), edit.get(key)]
        .map(|object| object.and_then(|it| it.pod_spec()).map_or(&[][..], |spec| &spec.containers));
    new.iter().filter_map(move |new| Some((old.iter().find(|old| old.name == new.name).or(old.first())?, new)))
}

/// No input shows how long the answer to a probe takes.
pub fn shorter_timeouts(edit: &Edit) -> Option<Assumption> {
    let timeout = |probe: &Option<Probe>| Some(probe.as_ref()?.timeout_seconds.unwrap_or(1));
    let is_shorter = |(old, new): (&Container, &Container)| {
        // A new probe is compared with the quickest old one.
        let quickest = old.probes().into_iter().filter_map(timeout).min();
        old.probes()
            .into_iter()
            .zip(new.probes())
            .any(|(old, new)| timeout(new).is_some() && timeout(new) < timeout(old).or(quickest))
    };
    let hurried = edit.written.iter().filter(|key| containers(edit, key).any(is_shorter));
    Assumption::naming("the probes of {} are answered within their shorter timeoutSeconds", hurried.map(path_name))
}

/// The seconds after which the kubelet kills a container that has not started yet.
fn patience(container: &Container) -> Option<i64> {
    let probe = serde_json::json!(container.startup_probe.as_ref().or(container.liveness_probe.as_ref())?);
    let field = |name: &str, default: i64| probe[name].as_i64().unwrap_or(default);
    Some(field("initialDelaySeconds", 0) + field("periodSeconds", 10).saturating_mul(field("failureThreshold", 3)))
}

/// The containers whose probes wait clearly less long than before, if their start-up time is not
/// known. The simulation takes it to be zero.
pub fn less_patience(edit: &Edit) -> Vec<Finding> {
    let mut found = Vec::new();
    let is_timed = |key: &Key| {
        edit.behaviour(key).is_some_and(|it| it.ready_between.is_some() || it.ready_after.mean() > Duration::ZERO)
    };
    for key in edit.written.iter().filter(|key| !is_timed(key)) {
        for (old, new) in containers(edit, key).filter(|(old, new)| old.name == new.name) {
            // Without an earlier limit, the delay of the readiness probe shows what was expected.
            let before = patience(old).or(serde_json::json!(old.readiness_probe)["initialDelaySeconds"].as_i64());
            let Some((before, now)) = before.zip(patience(new)).filter(|(before, now)| *now < before - before / 4)
            else {
                continue;
            };
            let summary = format!("the probes of {} may not wait for its start", path_name(key));
            let cause =
                format!("the container {} had {before} s, and now has {now} s; its need is not known", new.name);
            found.push(Finding::contradiction(Class::Unknown, Risk::Limit, key, summary, cause).detailed("start-up"));
        }
    }
    found
}
