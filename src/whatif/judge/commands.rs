//! Finds the plain commands of manifests that are certain to fail. A run may end before they do, or
//! not start them at all: a CronJob is not due, or an import has masked the old command.

use clustersim_analysis::model::path_name;
use clustersim_objects::images::Rejection;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Container, Key, Kind, Object, Phase};
use clustersim_simulator::models::listeners;
use clustersim_simulator::models::script::{Duty, Script, duties};

use super::{About, Class, Explanation, Finding, Risk, is_open_harm};
use crate::Assumption;
use crate::run::ObservedRun;

pub const NEEDS_THE_CLUSTER: &str = "its command may need a Service or a file that only the real cluster has";

/// Why the pods of an object cannot work.
struct Trouble {
    cause: String,
    remedy: &'static str,
}

/// Adds to the findings of the other judges. A workload that already has harm gets only the cause,
/// if that is missing or its new pods have restarted.
pub fn add_findings(run: &ObservedRun, found: &mut Vec<Finding>) {
    let merged = run.written.iter().filter_map(|key| run.get(key));
    for object in merged.chain(run.applied()) {
        let key = object.key();
        add_endless_job(run, object, found);
        let Some(Trouble { cause, remedy }) = trouble(run, &key, object) else {
            add_failure_in_run(run, &key, found);
            continue;
        };
        let (subject, name) = (About::from(&key), path_name(&key));
        if run.starting().any(|other| *other == key) && run.observer().restarts(&key) > 0 {
            // The new pods have failed in the run, so the end of the old ones is not the cause.
            for harm in found.iter_mut().filter(|it| it.class < Class::Unknown && it.workloads == [name.clone()]) {
                harm.explain(Explanation::new(&cause).instead(remedy));
            }
        }
        if let Some(harm) = found
            .iter_mut()
            .find(|it| it.subject == subject && (is_open_harm(run, it) || it.name.risk == Risk::FailingCommand))
        {
            if harm.cause.is_empty() {
                harm.cause = cause;
            }
        } else if run.old(&key).is_none_or(|old| trouble(run, &key, old).is_none()) {
            let is_idle = run.pods(&key).next().is_none();
            let summary = format!("the pods of {name} fail{}", if is_idle { " once it runs any" } else { "" });
            let why = Explanation::new(cause).instead(remedy);
            found.push(Finding::of_workload(Class::Latent, &key, summary, why).called(Risk::FailingCommand));
        }
    }
}

/// Why a well-known server of an object fails in any cluster. A dump may show otherwise.
pub fn flaw_of_server(run: &ObservedRun, key: &Key, object: &Object) -> Option<String> {
    if run.experiment.plan.imported.is_some() {
        return None;
    }
    let (container, why) = listeners::flaw(object.pod_spec()?, Instance::AllOf(object))?;
    let is_believed = run.behaviour(key).is_none_or(|behaviour| behaviour.believes(&container.name, &container.image));
    is_believed.then(|| format!("the container {} fails: {why}", container.name))
}

/// Adds a finding for a Job or CronJob that begins to run a well-known server.
fn add_endless_job(run: &ObservedRun, object: &Object, found: &mut Vec<Finding>) {
    let key = object.key();
    let Some(container) = endless_server(run, object) else { return };
    let is_known = found.iter().any(|it| it.subject == (&key).into() && it.name.risk == Risk::FailingCommand);
    if is_known || run.old(&key).is_some_and(|old| endless_server(run, old).is_some()) {
        return;
    }
    let mut why = Explanation::new(format!("the container {} runs a server, which never ends", container.name))
        .instead("give it a command that ends, or make it an init container with restartPolicy Always");
    if object.pod_spec().is_some_and(|spec| spec.containers.len() > 1) {
        why = why.unsure("another container may stop that server");
    }
    let summary = format!("no pod of {} completes", path_name(&key));
    found.push(Finding::of_workload(Class::Latent, &key, summary, why).called(Risk::FailingCommand));
}

/// The first container of a Job or CronJob in which a well-known server starts.
fn endless_server<'o>(run: &ObservedRun, object: &'o Object) -> Option<&'o Container> {
    let spec = object.pod_spec()?;
    if !object.kind().is_finite()
        || !believes_images(run, object)
        || flaw_of_server(run, &object.key(), object).is_some()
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
fn believes_images(run: &ObservedRun, object: &Object) -> bool {
    let behaviour = run.behaviour(&object.key());
    let is_believed = |it: &Container| behaviour.is_none_or(|behaviour| behaviour.believes(&it.name, &it.image));
    run.experiment.plan.imported.is_none()
        && object.pod_spec().is_some_and(|spec| spec.lasting_containers().all(is_believed))
}

/// Whether the well-known servers of an object take a connection. `None` if that is not known.
pub fn answer_of_server(run: &ObservedRun, object: &Object, port: u16) -> Option<Result<(), Rejection>> {
    let spec = object.pod_spec()?;
    if spec.host_network || !believes_images(run, object) {
        return None;
    }
    listeners::answer_at(spec, Instance::AllOf(object), port)
}

fn trouble(run: &ObservedRun, key: &Key, object: &Object) -> Option<Trouble> {
    // The behaviours of an import are measurements of the old commands.
    let (spec, behaviour) = (object.pod_spec()?, run.behaviour(key).filter(|_| run.experiment.plan.imported.is_none()));
    if let Some(cause) = flaw_of_server(run, key, object) {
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

/// Whether a new workload has restarted a command whose end depends on the cluster.
pub fn may_await_the_cluster(run: &ObservedRun, key: &Key) -> bool {
    run.old(key).is_none() && run.observer().restarts(key) > 0 && run.get(key).is_some_and(has_live_command)
}

/// Whether the end of a command depends on the network or on a volume.
fn has_live_command(object: &Object) -> bool {
    let Some(spec) = object.pod_spec() else { return false };
    let mut commands = duties(spec).filter_map(|(container, _)| spec.commands(container, Instance::AllOf(object)));
    commands.any(|it| Script::read(&it).is_live)
}

/// Explains the findings about a new Job or Pod whose command fails in the run, or adds one.
fn add_failure_in_run(run: &ObservedRun, key: &Key, found: &mut Vec<Finding>) {
    let Some(why) = failure_in_run(run, key) else { return };
    let mut is_known = false;
    for finding in found.iter_mut().filter(|it| it.subject == key.into()) {
        is_known |= finding.would_be < Class::Unknown || finding.name.risk == Risk::FailingCommand;
        if matches!(finding.class, Class::Blocked | Class::LostPod) {
            finding.explain(why.clone());
        }
    }
    if !is_known {
        let summary = format!("no pod of {} succeeds", path_name(key));
        found.push(Finding::of_workload(Class::Latent, key, summary, why).called(Risk::FailingCommand));
    }
}

/// Why no pod of a new Job or Pod with such a command has succeeded.
fn failure_in_run(run: &ObservedRun, key: &Key) -> Option<Explanation> {
    let has_pod_in = |phase| run.pods(key).any(|pod| pod.status.phase == phase);
    let is_meant_to_end = key.kind() == Kind::Pod || key.kind().is_finite();
    if !is_meant_to_end || run.old(key).is_some() || has_pod_in(Phase::Succeeded) || !has_live_command(run.get(key)?) {
        return None;
    }
    let is_running = has_pod_in(Phase::Running);
    let has_failed = has_pod_in(Phase::Failed) || run.failed_jobs.contains(key);
    let why = match run.failed_request(key) {
        Some(cause) => Explanation::new(cause),
        None if has_failed && !is_running => Explanation::new("its pods exit with an error"),
        None => return None,
    };
    Some(if super::inputs::lacks_dump(run) {
        why.unsure(NEEDS_THE_CLUSTER)
    } else if is_running && run.observer().restarts(key) == 0 {
        why.unsure("it still runs, and may not need the answer")
    } else {
        why
    })
}

/// What the run can't tell about the written commands that use the network or a volume.
pub fn assumptions(run: &ObservedRun) -> Vec<Assumption> {
    let live = Vec::from_iter(run.written.iter().filter(|key| run.get(key).is_some_and(has_live_command)));
    let is_unfinished =
        |key: &&Key| key.kind().is_finite() && run.pods(key).any(|pod| pod.status.phase == Phase::Running);
    let unfinished = live.iter().copied().filter(is_unfinished);
    let later = Assumption::naming("the commands of {} succeed after the end of the run", unfinished.map(path_name));
    let names = live.into_iter().map(path_name);
    later.into_iter().chain(Assumption::naming("unknown programs and outside hosts work for {}", names)).collect()
}
