//! What the container runtime of a node has from before the run.

use std::sync::Arc;

use clustersim_base::{Cause, Duration, Name, Time};
use clustersim_objects::Uid;
use clustersim_objects::pod::{HookAction, PodIp};
use clustersim_protocol::wire::container::{ContainerId, ContainerInfo, Exit, NewContainer, PodIdentity};

use super::{Addresses, Container, ContainerEngine, Process};
use crate::models::script::Script;
use crate::models::workload::Workloads;

/// The history of a running pod.
pub struct Past {
    /// `None`: the pod gets an address of the machine's block.
    pub ip: Option<PodIp>,
    /// The current attempt of each container, with its times.
    pub containers: Vec<ContainerInfo>,
    /// For a terminating pod: the rest of its grace period.
    pub stops_after: Option<Duration>,
}

impl ContainerEngine {
    /// Adds a pod that is already running when the run starts. `containers` lists its init
    /// containers first. Those that run to completion have done so. Returns the pod's address.
    pub fn place(
        &mut self,
        at: Time,
        pod: &Uid,
        identity: &PodIdentity,
        containers: &[NewContainer],
        past: Option<&Past>,
        workloads: &mut Workloads,
    ) -> Option<PodIp> {
        let ip = past.and_then(|past| past.ip).or_else(|| self.addresses.take(&self.by_ip))?;
        self.add_sandbox(pod.clone(), identity.clone(), ip);
        for (index, from) in containers.iter().enumerate() {
            let NewContainer { image, init, .. } = from;
            let attempt = past.map_or(0, |past| past.containers[index].container.attempt);
            let id = ContainerId { pod: pod.clone(), index: index as u16, attempt };
            self.images.preload(image, 0);
            workloads.images_of_dump.extend(past.map(|_| image.clone()));
            let mut container = Container::new(from, Cause::NONE, None, identity, workloads);
            if *init {
                (container.process, container.exit) =
                    (Some(Process::new(at)), Some(Exit { code: 0, oom_killed: false, at }));
                self.containers.insert(id, container);
                continue;
            }
            self.usage.created(&id, from, workloads.usage(identity, &container.name));
            // A dump shows that the container runs and passes its probes, and so it stays.
            if let Some(script) = container.script.as_mut().filter(|_| past.is_some()) {
                let of_hook = script.commands.post_start.as_ref().and_then(HookAction::request);
                let ports = script.commands.probe_requests.iter().flatten().chain(of_hook);
                workloads
                    .open_ports
                    .extend(ports.map(|it| (identity.namespace.clone(), identity.workload.clone(), it.port)));
                *script = Arc::new(Script {
                    main: script.main.clone(),
                    pre_stop: script.pre_stop,
                    commands: script.commands.clone(),
                    ..Script::default()
                });
            }
            let ready_age = container.script.as_ref().map_or(Duration::ZERO, |script| script.ready_age());
            self.containers.insert(id.clone(), container);
            self.begin_process(at, &id, workloads);
            let process = self.containers.get_mut(&id).and_then(|container| container.process.as_mut());
            let process = process.expect("just begun");
            (process.ready_at, process.script_began) = (at, at - ready_age);
            self.start_server(at, &id);
        }
        if let Some(past) = past {
            self.backdate(past);
        }
        Some(ip)
    }

    /// Gives new pods the addresses of another block.
    pub fn use_block(&mut self, block: u32) {
        self.addresses = Addresses::of(block);
    }

    /// Adds an image that the machine already has, with its size in bytes.
    pub fn add_image(&mut self, image: &Name, size: u64) {
        self.images.preload(image, size);
    }

    /// Gives the containers of a pod that was just placed their real times.
    fn backdate(&mut self, past: &Past) {
        for info in &past.containers {
            let container = self.containers.get_mut(&info.container).expect("the pod was placed with these attempts");
            container.exit = info.exit;
            if let Some(process) = &mut container.process {
                process.started_at = info.started_at.unwrap_or(process.started_at);
                process.script_began = process.started_at;
                container.script.take_if(|_| past.stops_after.is_some());
                process.stops_after = past.stops_after.unwrap_or(process.stops_after);
            }
        }
    }
}
