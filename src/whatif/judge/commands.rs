//! Finds the plain commands of manifests that are certain to fail. A run may end before they do, or
//! not start them at all: a CronJob is not due, or an import has masked the old command.

use clustersim_objects::{Key, Object};
use clustersim_report::model::path_name;
use clustersim_simulator::models::script::{Duty, Script, duties};

use super::{About, Class, Explanation, Finding};
use crate::run::ObservedRun;

/// Adds to the findings of the other judges. A workload that already has harm gets only the cause,
/// if that is missing.
pub fn add_findings(run: &ObservedRun, found: &mut Vec<Finding>) {
    let merged = run.written.iter().filter_map(|key| run.get(key));
    for object in merged.chain(run.applied()) {
        let key = object.key();
        let Some(cause) = trouble(run, &key, object) else { continue };
        let subject = About::from(&key);
        if let Some(harm) = found.iter_mut().find(|it| it.class < Class::Unknown && it.subject == subject) {
            if harm.cause.is_empty() {
                harm.cause = cause;
            }
        } else if run.old(&key).is_none_or(|old| trouble(run, &key, old).is_none()) {
            let summary = format!("the pods of {} fail", path_name(&key));
            let why = Explanation::new(cause).instead("correct the command");
            found.push(Finding::of_workload(Class::Latent, &key, summary, why));
        }
    }
}

/// Why the pods of an object cannot work.
fn trouble(run: &ObservedRun, key: &Key, object: &Object) -> Option<String> {
    // The behaviours of an import are measurements of the old commands.
    let (spec, behaviour) = (object.pod_spec()?, run.behaviour(key).filter(|_| run.experiment.plan.imported.is_none()));
    duties(spec).find_map(|(container, duty)| {
        let commands = spec.commands(container, None)?;
        let is_described = behaviour.is_some_and(|behaviour| behaviour.overrules(container, duty, &commands));
        let flaw = Script::read(&commands).flaw(duty).filter(|_| !is_described)?;
        Some(format!("the container {} {flaw}", container.name))
    })
}

/// Whether a changed field is a container whose command is known to complete or to fail, or that
/// command. A server that only waits stays unknown, since its clients may need it.
pub fn is_understood(object: &Object, path: &str) -> bool {
    let Some(spec) = object.pod_spec() else { return false };
    let path = path.trim_end_matches(".command").trim_end_matches(".args");
    let mut meant = duties(spec).filter(|(container, _)| path.ends_with(&format!("ontainers[{}]", container.name)));
    meant.any(|(container, duty)| {
        let script = Script::of_template(spec, container);
        script.end.is_some() && (duty != Duty::Serves || script.flaw(duty).is_some())
    })
}
