//! Which container of a pod takes a connection, and the servers that end at their start.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_containers::shell::server::{self, Dial, FAILS_AFTER, Listener};
use clustersim_objects::images::{Rejection, StartFailure};
use clustersim_objects::pod::KubeletRequest;
use clustersim_objects::{Pod, Uid};
use clustersim_protocol::wire::container::ContainerId;

use super::ContainerEngine;
use crate::models::script::Script;
use crate::models::workload::Workloads;

/// The state of a container about whose ports anything is known.
#[derive(Clone)]
pub(in crate::models) struct Listening {
    pub listener: Arc<Listener>,
    /// Whether the host has set the listener, and may change it again.
    pub may_change: bool,
    /// Its image is the well-known one, and no placeholder for other software.
    pub is_believed: bool,
    pub failure: Option<StartFailure>,
    /// Its first listener answers all its own probes, so these need no work in a pod of its own.
    passes_probes: bool,
}

impl Listening {
    pub fn new(script: &Script, is_believed: bool) -> Listening {
        let listener = as_believed(script.listener.clone(), is_believed);
        let mut dials = script.commands.probe_requests.iter().flatten().map(Dial::of_kubelet);
        let passes_probes = dials.all(|dial| server::accept(&[&listener], dial).and(listener.respond(dial)).is_ok());
        Listening { listener, may_change: false, is_believed, failure: None, passes_probes }
    }
}

fn as_believed(listener: Arc<Listener>, is_believed: bool) -> Arc<Listener> {
    if is_believed || *listener == Listener::none() { listener } else { Arc::new(listener.doubted()) }
}

impl ContainerEngine {
    pub fn listener(&self, id: &ContainerId) -> Option<&Listener> {
        Some(&self.containers.get(id)?.listening.as_ref()?.listener)
    }

    pub fn set_listener(&mut self, id: &ContainerId, listener: Listener) {
        if let Some(own) = self.containers.get_mut(id).and_then(|container| container.listening.as_mut()) {
            let own = Arc::make_mut(own);
            own.listener = as_believed(Arc::new(listener), own.is_believed);
            own.may_change = true;
            self.listeners_version += 1;
        }
    }

    /// Plans the start of a well-known server, or the end of its container with the reason.
    pub fn start_server(&mut self, now: Time, id: &ContainerId) -> Option<StartFailure> {
        let container = self.containers.get(id).filter(|container| container.runs())?;
        let own = container.listening.as_ref().filter(|own| own.listener.is_main)?;
        if own.failure.is_some() {
            return own.failure.clone();
        }
        let failure = own.listener.start_failure(&self.listeners_beside(id), container.memory.limit);
        let begins = now.max(container.process.as_ref()?.script_began + own.listener.starts_after);
        let container = self.containers.get_mut(id)?;
        let process = container.process.as_mut()?;
        process.ready_at = if failure.is_some() { Time::NEVER } else { process.ready_at.max(begins) };
        let failure = failure?;
        container.oom_killed = failure.is_out_of_memory();
        Arc::make_mut(container.listening.as_mut()?).failure = Some(failure.clone());
        self.version += 1;
        self.end_at(id, begins + FAILS_AFTER, failure.exit_code());
        Some(failure)
    }

    /// The working listeners of the other containers in the same network namespace.
    fn listeners_beside(&self, id: &ContainerId) -> Vec<&Listener> {
        let mut pods = vec![&id.pod];
        if self.sandboxes.get(&id.pod).is_some_and(|own| own.identity.host_network) {
            pods = self.sandboxes.values().filter(|it| it.identity.host_network).map(|it| &it.pod).collect();
        }
        let others = pods.into_iter().flat_map(|pod| self.of(pod)).map(|(other, _)| other);
        others.filter(|other| *other != id && self.is_working(other)).filter_map(|it| self.listener(it)).collect()
    }

    /// Whether a container runs, and its server has not failed to start.
    pub fn is_working(&self, id: &ContainerId) -> bool {
        let Some(container) = self.containers.get(id) else { return false };
        container.runs() && container.listening.as_ref().is_none_or(|own| own.failure.is_none())
    }

    /// Whether the last container of a pod has been created.
    pub fn has_all_containers(&self, pod: &Pod) -> bool {
        let count = pod.spec.init_containers.len() + pod.spec.containers.len();
        self.of(&pod.meta.uid).any(|(id, _)| usize::from(id.index) + 1 == count)
    }

    /// The container whose program listens for a connection. Those that run are preferred, but it
    /// may be between two attempts.
    pub fn accept<'a>(&'a self, pod: &'a Uid, dial: Dial, workloads: &Workloads) -> Result<&'a ContainerId, Rejection> {
        let port = dial.port.unwrap_or_default();
        let identity = &self.sandboxes.get(pod).ok_or(Rejection::Closed { port, listening: Vec::new() })?.identity;
        let is_open = workloads.has_open_ports || workloads.is_open_in_dump(identity, port);
        let unknown = Listener::default();
        let all = self.of(pod).filter(|(_, container)| !container.init).map(|(id, _)| id);
        let (mut ids, others): (Vec<_>, Vec<_>) = all.partition(|id| self.is_working(id));
        ids.extend(others);
        let mut listeners = Vec::new();
        for id in &ids {
            let is_described = || workloads.of(identity).of_container(&self.containers[*id].name).describes_server();
            let own = self.listener(id).filter(|own| **own != Listener::none() || !is_described());
            listeners.push(own.unwrap_or(&unknown));
        }
        match server::accept(&listeners, dial) {
            Ok(position) => Ok(ids[position]),
            // A program of the node may answer for a pod in its network.
            Err(Rejection::Closed { .. }) if identity.host_network && !ids.is_empty() => Ok(ids[0]),
            Err(_) if is_open && !ids.is_empty() => Ok(ids[0]),
            Err(rejection) => Err(rejection),
        }
    }

    /// Answers a probe. Returns whether the answer may change while its container runs.
    pub(super) fn answer_kubelet(
        &self,
        id: &ContainerId,
        request: &KubeletRequest,
        workloads: &Workloads,
    ) -> Result<bool, Rejection> {
        let own = self.containers[id].listening.as_ref();
        if own.is_some_and(|own| own.passes_probes && !own.may_change) && self.of(&id.pod).count() == 1 {
            return Ok(false);
        }
        let dial = Dial::of_kubelet(request);
        let taker = self.accept(&id.pod, dial, workloads)?;
        let Some(own) = &self.containers[taker].listening else { return Ok(false) };
        let is_of_other = taker != id && own.listener.has_port(request.port);
        if is_of_other && !self.is_working(taker) {
            return Err(Rejection::Closed { port: request.port, listening: Vec::new() });
        }
        own.listener.respond(dial)?;
        Ok(is_of_other || own.may_change && own.listener.web_root().is_some())
    }
}
