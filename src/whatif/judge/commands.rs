//! Finds the plain commands of manifests that are certain to fail. A run may end before they do, or
//! not start them at all: a CronJob is not due, or an import has masked the old command.

use clustersim_objects::{Key, Object};
use clustersim_report::model::path_name;
use clustersim_simulator::models::script::{Duty, Script, duties};

use super::{Class, Explanation, Finding};
use crate::run::ObservedRun;

/// `found` are the findings of the other judges. A workload that has harm gets no further finding.
pub fn judge(run: &ObservedRun, found: &[Finding]) -> Vec<Finding> {
    let merged = run.written.iter().filter_map(|key| run.get(key));
    let mut new: Vec<Finding> = Vec::new();
    for object in merged.chain(run.applied()) {
        let key = object.key();
        let has_harm = |finding: &Finding| finding.class < Class::Unknown && finding.subject == (&key).into();
        let Some(cause) = trouble(run, &key, object).filter(|_| !found.iter().chain(&new).any(has_harm)) else {
            continue;
        };
        if run.old(&key).is_none_or(|old| trouble(run, &key, old).is_none()) {
            let summary = format!("the pods of {} fail", path_name(&key));
            new.push(Finding::of_workload(
                Class::Latent,
                &key,
                summary,
                Explanation::new(cause).instead("correct the command"),
            ));
        }
    }
    new
}

/// Why the pods of an object cannot work.
fn trouble(run: &ObservedRun, key: &Key, object: &Object) -> Option<String> {
    // The behaviours of an import are measurements of the old commands.
    let (spec, behaviour) = (object.pod_spec()?, run.behaviour(key).filter(|_| run.experiment.plan.imported.is_none()));
    duties(spec).find_map(|(container, duty)| {
        let commands = spec.commands(container, None)?;
        let is_described = behaviour.is_some_and(|behaviour| behaviour.overrules(container, duty, &commands));
        Some(format!(
            "the container {} {}",
            container.name,
            Script::read(&commands).flaw(duty).filter(|_| !is_described)?
        ))
    })
}

/// Whether a changed field is a container that is meant to complete and is known to end, or the
/// command of one.
pub fn is_understood(object: &Object, path: &str) -> bool {
    let Some(spec) = object.pod_spec() else { return false };
    let path = path.trim_end_matches(".command").trim_end_matches(".args");
    let mut meant = duties(spec).filter(|(container, _)| path.ends_with(&format!("ontainers[{}]", container.name)));
    meant.any(|(container, duty)| duty != Duty::Serves && Script::of_template(spec, container).end.is_some())
}
