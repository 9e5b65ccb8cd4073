//! Finds the plain commands of manifests that are certain to fail. A run may end before they do, or
//! not start them at all: a CronJob is not due, or an import has masked the old command.

use clustersim_analysis::model::path_name;
use clustersim_objects::images::Rejection;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Container, Key, Object};
use clustersim_simulator::models::listeners;
use clustersim_simulator::models::script::{Duty, Script, duties};

use super::{Class, Explanation, Finding, GivesWay, Risk};
use crate::judge::Edit;
use clustersim_base::SortedSet;

/// Why the pods of an object cannot work.
pub struct Trouble {
    pub cause: String,
    pub remedy: &'static str,
}

/// The live versions of the written objects, and then the manifests. A dump may have masked the
/// commands of the former.
pub fn changed<'e>(edit: &Edit<'e>) -> impl Iterator<Item = &'e Object> {
    edit.written.iter().filter_map(|key| edit.get(key)).chain(edit.applied())
}

/// The workloads that get a command which is certain to fail, and the Jobs that get a server.
pub fn failing_commands(edit: &Edit) -> Vec<Finding> {
    let mut told = SortedSet::new();
    let mut found = Vec::new();
    for object in changed(edit) {
        if let Some(finding) = endless_job(edit, object).or_else(|| failing_command(edit, object))
            && told.insert(object.key())
        {
            found.push(finding);
        }
    }
    found
}

fn failing_command(edit: &Edit, object: &Object) -> Option<Finding> {
    let key = object.key();
    let Trouble { cause, remedy } = trouble(edit, &key, object)?;
    if edit.old(&key).is_some_and(|old| trouble(edit, &key, old).is_some()) {
        return None;
    }
    let when = if edit.pods(&key).next().is_none() { " once it runs any" } else { "" };
    let summary = format!("the pods of {} fail{when}", path_name(&key));
    let finding = Finding::of_workload(Class::Latent, &key, summary, Explanation::new(cause).instead(remedy));
    Some(finding.called(Risk::FailingCommand).giving_way(GivesWay::ToOpenHarm))
}

/// Why a well-known server of an object fails in any cluster. A dump may show otherwise.
pub fn flaw_of_server(edit: &Edit, key: &Key, object: &Object) -> Option<String> {
    if edit.experiment.plan.imported.is_some() {
        return None;
    }
    let (container, why) = listeners::flaw(object.pod_spec()?, Instance::AllOf(object))?;
    let is_believed = edit.behaviour(key).is_none_or(|behaviour| behaviour.believes(&container.name, &container.image));
    is_believed.then(|| format!("the container {} fails: {why}", container.name))
}

/// `None` unless a Job or CronJob begins to run a well-known server.
fn endless_job(edit: &Edit, object: &Object) -> Option<Finding> {
    let key = object.key();
    let container = endless_server(edit, object)?;
    if edit.old(&key).is_some_and(|old| endless_server(edit, old).is_some()) {
        return None;
    }
    let mut why = Explanation::new(format!("the container {} runs a server, which never ends", container.name))
        .instead("give it a command that ends, or make it an init container with restartPolicy Always");
    if object.pod_spec().is_some_and(|spec| spec.containers.len() > 1) {
        why = why.unsure("another container may stop that server");
    }
    let summary = format!("no pod of {} completes", path_name(&key));
    Some(Finding::of_workload(Class::Latent, &key, summary, why).called(Risk::FailingCommand))
}

/// The first container of a Job or CronJob in which a well-known server starts.
fn endless_server<'o>(edit: &Edit, object: &'o Object) -> Option<&'o Container> {
    let spec = object.pod_spec()?;
    if !object.kind().is_finite()
        || !believes_images(edit, object)
        || flaw_of_server(edit, &object.key(), object).is_some()
    {
        return None;
    }
    let is_server = |container: &&Container| {
        let commands = spec.commands(container, Instance::AllOf(object));
        commands.is_some_and(|commands| Script::read(&commands).listener.is_main)
    };
    spec.containers.iter().find(is_server)
}

/// Whether the table of images counts for all containers of an object. A dump may show otherwise.
fn believes_images(edit: &Edit, object: &Object) -> bool {
    let behaviour = edit.behaviour(&object.key());
    let is_believed = |it: &Container| behaviour.is_none_or(|behaviour| behaviour.believes(&it.name, &it.image));
    edit.experiment.plan.imported.is_none()
        && object.pod_spec().is_some_and(|spec| spec.lasting_containers().all(is_believed))
}

/// Whether the well-known servers of an object take a connection. `None` if that is not known.
pub fn answer_of_server(edit: &Edit, object: &Object, port: u16) -> Option<Result<(), Rejection>> {
    let spec = object.pod_spec()?;
    if spec.host_network || !believes_images(edit, object) {
        return None;
    }
    listeners::answer_at(spec, Instance::AllOf(object), port)
}

pub fn trouble(edit: &Edit, key: &Key, object: &Object) -> Option<Trouble> {
    // The behaviours of an import are measurements of the old commands.
    let (spec, behaviour) =
        (object.pod_spec()?, edit.behaviour(key).filter(|_| edit.experiment.plan.imported.is_none()));
    if let Some(cause) = flaw_of_server(edit, key, object) {
        return Some(Trouble { cause, remedy: "correct the container" });
    }
    duties(spec).find_map(|(container, duty)| {
        let commands = spec.commands(container, Instance::AllOf(object))?;
        let is_described = behaviour.is_some_and(|behaviour| behaviour.overrules(container, duty, &commands));
        let flaw = Script::read(&commands).flaw(duty).filter(|_| !is_described)?;
        Some(Trouble { cause: format!("the container {} {flaw}", container.name), remedy: "correct the command" })
    })
}

/// Whether a changed field is a container whose command is known to complete or to fail, or that
/// command. A server that only waits stays unknown, since its clients may need it.
pub fn is_understood(object: &Object, path: &str) -> bool {
    let decides =
        |(script, duty): (Script, Duty)| script.end.is_some() && (duty != Duty::Serves || script.flaw(duty).is_some());
    scripts(object, path).into_iter().any(decides)
}

/// Whether a changed field is a plain command, or a container with one.
pub fn is_plain(object: &Object, path: &str) -> bool {
    scripts(object, path).iter().any(|(script, _)| script.main.is_some())
}

/// The script of the container that a path names, itself or by its command.
fn scripts(object: &Object, path: &str) -> Vec<(Script, Duty)> {
    let Some(spec) = object.pod_spec() else { return Vec::new() };
    let path = path.trim_end_matches(".command").trim_end_matches(".args");
    let meant = duties(spec).filter(|(container, _)| path.ends_with(&format!("ontainers[{}]", container.name)));
    meant
        .filter_map(|(container, duty)| Some((Script::read(&spec.commands(container, Instance::AllOf(object))?), duty)))
        .collect()
}

/// Whether the end of a command depends on the network or on a volume.
pub fn has_live_command(object: &Object) -> bool {
    let Some(spec) = object.pod_spec() else { return false };
    let mut commands = duties(spec).filter_map(|(container, _)| spec.commands(container, Instance::AllOf(object)));
    commands.any(|it| Script::read(&it).is_live)
}
