//! What the spec of a pod alone says about its [`Listener`]s. During a run, the host adds the files
//! of shared volumes (`host/sim/shells/servers.rs`).

use std::sync::Arc;

use clustersim_containers::shell::server::{self, Dial, Listener};
use clustersim_objects::images::Rejection;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::{Container, PodSpec};
use clustersim_protocol::wire::Hindrance;

use super::script::{Script, main_words, whole_context};

pub(super) fn of_script(script: &Script) -> Listener {
    if script.main.is_some() {
        return Listener::none();
    } else if script.is_live {
        return Listener::default();
    }
    let mut context = whole_context(&script.commands);
    for (path, is_known) in &mut Arc::make_mut(&mut context.interior).mounts {
        *is_known &= !script.commands.shared.contains_key(path);
    }
    let line = main_words(&script.commands).unwrap_or_default();
    after_hook(script, Listener::rehearse(&context, script.first_files.clone(), &line))
}

/// A postStart hook that is not simulated may write any file.
pub fn after_hook(script: &Script, mut listener: Listener) -> Listener {
    if script.post_start.and_then(|hook| hook.command()).is_some_and(|command| command.is_assumed) {
        listener.expect_other_files();
    }
    listener
}

/// Whether a probe of a well-known server succeeds only because its settings or its files are not
/// known.
pub fn assumes_a_probe(script: &Script) -> bool {
    let commands = &script.commands;
    let is_server = script.listener.is_main
        || commands.image.server.is_some() && main_words(commands).is_some_and(|it| commands.image.is_software(&it));
    let mut requests = commands.probe_requests.iter().flatten();
    let is_assumed = |dial: Dial| script.listener.assumes(dial) && server::accept(&[&script.listener], dial).is_ok();
    is_server && requests.any(|request| is_assumed(Dial::of_kubelet(request)))
}

fn scripts(spec: &PodSpec, instance: Instance) -> Vec<Script> {
    let read = |container| spec.commands(container, instance).map(|it| Script::read(&it)).unwrap_or_default();
    spec.lasting_containers().map(read).collect()
}

/// Whether the well-known servers of a pod take a connection from another pod. `None` if unknown
/// software may take it, or if the pod has only simulated commands.
pub fn answer_at(spec: &PodSpec, instance: Instance, port: u16) -> Option<Result<(), Rejection>> {
    let scripts = scripts(spec, instance);
    let listeners = Vec::from_iter(scripts.iter().map(|script| &*script.listener));
    match server::accept(&listeners, Dial::new(Some(port), false, None)) {
        Ok(taker) => listeners[taker].has_port(port).then_some(Ok(())),
        Err(rejection) => listeners.iter().any(|listener| listener.is_main).then_some(Err(rejection)),
    }
}

/// The first container of a pod whose well-known server is certain to end, or to fail a probe.
pub fn flaw<'p>(spec: &'p PodSpec, instance: Instance) -> Option<(&'p Container, Hindrance)> {
    let scripts = scripts(spec, instance);
    let listeners = Vec::from_iter(scripts.iter().map(|script| &*script.listener));
    for (position, container) in spec.lasting_containers().enumerate().filter(|(at, _)| listeners[*at].is_main) {
        let limit = container.memory_limit().map(|limit| limit.value().unsigned_abs()).filter(|bytes| *bytes > 0);
        if let Some(failure) = listeners[position].start_failure(&listeners[..position], limit) {
            return Some((container, Hindrance::ServerEnds(Box::new(failure))));
        }
        for dial in scripts[position].commands.probe_requests.iter().flatten().map(Dial::of_kubelet) {
            match server::accept(&listeners, dial).and_then(|taker| listeners[taker].respond(dial)) {
                Ok(_) | Err(Rejection::Undeclared { .. }) => {}
                Err(rejection) => return Some((container, rejection.into())),
            }
        }
    }
    None
}
