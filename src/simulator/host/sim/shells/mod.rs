//! The shells of containers that run along with the simulation: those that use the network or a
//! volume, and those that `kubectl exec` has changed. All other commands are
//! [rehearsed](crate::models::script).
//!
//! `making` builds the shell of a container, `running` lets it take its steps, and `views` reads a
//! container without changing it. `servers` keeps its listener up to date. A script that comes to
//! something unknown ends there, and its container goes on as unknown software.

mod making;
mod running;
mod servers;
mod views;
mod volumes;

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::Incarnation;
use clustersim_base::{Cause, Duration, Name, SortedMap, SortedSet, Time};
use clustersim_containers::docker::signal::Signal;
use clustersim_containers::shell::disk::base_name;
use clustersim_containers::shell::interior::Software;
use clustersim_containers::shell::sandbox::{FIRST, Sandbox};
use clustersim_controllers::autoscaler::hits::REQUEST_COST;
use clustersim_objects::Container;
use clustersim_objects::Key;
use clustersim_objects::Kind;
use clustersim_objects::Object;
use clustersim_objects::images::well_known;
use clustersim_objects::kinds::pod::HookAction;
use clustersim_objects::pod::Commands;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::container::ContainerOp;
use clustersim_protocol::wire::container::HookKind;
use clustersim_protocol::wire::container::PodIdentity;

pub(super) use self::making::use_own_image;
use self::volumes::{Mount, Volumes};
use super::SimHost;
use crate::engine::Queue;
use crate::engine::plan::{Plan, Touch};
use crate::engine::record::UnreachedHost;
use crate::models::container_engine::lending::Lent;

#[derive(Default)]
pub(super) struct Shells {
    /// Whether any container of the run may need one.
    pub are_used: bool,
    all: SortedMap<ContainerId, Box<Shell>>,
    /// When shells are to be woken. An entry may be outdated.
    due: SortedSet<(Time, ContainerId)>,
    volumes: Volumes,
    /// The containers that serve files from a volume.
    sites: SortedMap<ContainerId, servers::WatchedSite>,
    /// The container whose shell takes its turn, and is therefore not among `all`.
    current: Option<ContainerId>,
    /// The latest lines of the last two attempts of each container.
    logs: SortedMap<ContainerId, Log>,
    questions: u64,
    /// The turns of all shells so far.
    turns: u64,
    /// By namespace and workload.
    assumptions: SortedMap<(Name, Name), String>,
    /// The last question of each workload, if it has failed.
    unreached: SortedMap<(Name, Name), Unreached>,
}

struct Unreached {
    host: String,
    why: String,
    /// Whether DNS has answered that the host does not exist.
    is_missing: bool,
}

struct Log {
    pod: Key,
    /// The number of lines that were dropped.
    first: usize,
    lines: VecDeque<(Time, String)>,
}

impl Shells {
    /// Whether no command has run along with the simulation so far.
    pub fn are_untouched(&self) -> bool {
        self.all.is_empty() && self.logs.is_empty() && self.turns == 0 && self.questions == 0
    }
}

/// The processes of a shell share mutable state, which a copy would share with its original.
impl Clone for Shells {
    fn clone(&self) -> Shells {
        assert!(self.are_untouched(), "a run with shells is not forked");
        Shells {
            are_used: self.are_used,
            volumes: self.volumes.clone(),
            sites: self.sites.clone(),
            ..Shells::default()
        }
    }
}

struct Shell {
    machine: MachineId,
    pod: PodIdentity,
    commands: Arc<Commands>,
    /// Its clock shows the time since `began`.
    sandbox: Sandbox,
    began: Time,
    mounts: Vec<Mount>,
    /// Set if process 1 is not simulated.
    software: Option<Software>,
    /// Set if the shell decides when its container ends.
    lent: Option<Lent>,
    /// The whole script is understood, so a gap concerns only its output.
    is_plain: bool,
    runs_helpers: bool,
    /// The probes and hooks that run, by their processes.
    helpers: SortedMap<u32, Helper>,
    is_out_of_memory: bool,
    /// Printed lines that are not in its log yet.
    printed: Vec<(Time, String)>,
    turns: u64,
}

/// A probe or hook that a kubelet has asked for.
struct Helper {
    op: ContainerOp,
    asked: Incarnation,
    cause: Cause,
    deadline: Time,
}

impl Shell {
    fn clock(&self, now: Time) -> Time {
        Time::ZERO + now.since(self.began)
    }
}

impl Shells {
    /// The scripts of a dump are known to work, and may need what the dump lacks.
    pub fn new(plan: &Plan) -> Shells {
        let has_script = |container: &Container| {
            let probes = container.probes();
            ["command", "args"].iter().any(|field| container.rest.get(field).is_some())
                || container.lifecycle.is_some()
                || container.rest.get("volumeMounts").is_some()
                    && well_known(&container.image).is_some_and(|image| image.server.is_some())
                || probes.into_iter().flatten().any(|probe| probe.exec.is_some())
        };
        let has_scripts = || {
            plan.manifests()
                .filter_map(Object::pod_spec)
                .any(|spec| spec.containers.iter().chain(&spec.init_containers).any(has_script))
        };
        let has_own_images = plan.docker.is_some() || !plan.images.stated.0.is_empty();
        Shells {
            are_used: plan.served.is_some() || has_own_images || plan.imported.is_none() && has_scripts(),
            ..Shells::default()
        }
    }

    /// Drops what belongs to a pod or claim that is gone.
    pub fn forget(&mut self, key: &Key) {
        if matches!(key.kind(), Kind::Pod | Kind::PersistentVolumeClaim) {
            self.volumes.forget(key);
            self.logs.retain(|_, log| log.pod != *key);
            self.sites.retain(|_, site| site.pod != *key);
        }
    }
}

impl SimHost {
    /// The init containers of the pods that run from the start have left unknown files.
    pub(super) fn start_first_shells(&mut self, queue: &mut Queue) {
        if !self.shells.are_used {
            return;
        }
        let runtimes = self.runtimes.iter();
        let running =
            runtimes.flat_map(|(machine, runtime)| runtime.running_containers().map(move |id| (machine, id.clone())));
        for (machine, id) in Vec::from_iter(running) {
            if let Some((pod, _)) = self.spec_of(machine, &id) {
                let earlier = pod
                    .spec
                    .init_containers
                    .iter()
                    .chain(pod.spec.containers.iter().filter(|_| self.plan.imported.is_some()));
                let mounts = Vec::from_iter(earlier.flat_map(|container| volumes::mounts(pod, container)));
                self.shells.volumes.open(&mounts);
            }
            self.start_shell(self.plan.start, machine, &id, queue);
        }
    }

    pub(super) fn follow_container(
        &mut self,
        now: Time,
        machine: MachineId,
        event: &ContainerEvent,
        queue: &mut Queue,
    ) {
        if let ContainerEvent::Started { container, result: Ok(()) } = event {
            self.start_shell(now, machine, container, queue);
        } else if let ContainerEvent::Exited { container, .. } = event {
            self.shells.sites.remove(container);
            // A shell that only follows a rehearsal takes its last step at the same instant.
            self.run_shell(now, container, queue, &mut |shell, clock| shell.sandbox.wake(clock));
        }
    }

    /// Lets a shell see what a kubelet asks of its container runtime. Returns whether the shell
    /// will answer.
    pub(super) fn shell_takes(
        &mut self,
        now: Time,
        (machine, asked, cause): (MachineId, Incarnation, Cause),
        op: &mut ContainerOp,
        queue: &mut Queue,
    ) -> bool {
        let runtime = &self.runtimes[&machine];
        if let ContainerOp::Create { container, from } = op
            && let Some(pod) = runtime.address(&container.pod).and_then(|ip| self.way.pod(runtime.identity_at(ip)?))
        {
            use_own_image(runtime, pod, container.index.into(), from);
        }
        let (ContainerOp::Stop { container, .. }
        | ContainerOp::Probe { container, .. }
        | ContainerOp::Hook { container, .. }) = &*op
        else {
            return false;
        };
        let Some(shell) = self.shells.all.get(container).filter(|_| !runtime.is_paused()) else { return false };
        let commands = shell.commands.clone();
        let (words, timeout) = match *op {
            ContainerOp::Probe { probe, timeout, .. } => {
                (commands.probes[probe as usize].as_ref().map(|(words, _)| words), timeout)
            }
            ContainerOp::Hook { hook, .. } => {
                let action = if hook == HookKind::PostStart { &commands.post_start } else { &commands.pre_stop };
                // The kubelet has waited for a sleep at the beginning, which must not count twice.
                (
                    action
                        .as_ref()
                        .filter(|action| matches!(action, HookAction::Exec { sleep: 0, .. }))
                        .and_then(HookAction::words),
                    Duration::MAX,
                )
            }
            _ => {
                if shell.software.is_none()
                    && runtime.running_container(container).is_some_and(|running| !running.is_stop_described)
                {
                    self.run_shell(now, container, queue, &mut |shell, clock| {
                        shell.sandbox.signal(clock, FIRST, Signal::TERM)
                    });
                }
                return false;
            }
        };
        let Some(words) = words
            .filter(|words| shell.runs_helpers && words.first().is_some_and(|word| !shell.sandbox.context.lacks(word)))
        else {
            return false;
        };
        self.run_shell(now, container, queue, &mut |shell, clock| {
            let process = shell.sandbox.exec_command(clock, words, None);
            shell.helpers.insert(process, Helper { op: op.clone(), asked, cause, deadline: now + timeout });
        });
        true
    }

    /// Applies what a command of `kubectl exec` has done.
    pub(super) fn touch(&mut self, now: Time, touch: &Touch, queue: &mut Queue) {
        let id = &touch.container;
        let Some(machine) = self.machine_of(id).filter(|machine| self.runs(*machine)) else { return };
        let Some(mut shell) = self.shells.all.remove(id).or_else(|| self.catch_up(now, machine, id)) else { return };
        let runtime = self.runtimes.get_mut(&machine).expect("the container runs there");
        if shell.software.is_none() && shell.lent.is_none() {
            shell.lent = runtime.lend(now, id, false);
        }
        let probes = || shell.commands.probes.iter().flatten().flat_map(|(words, _)| words);
        let is_probed = touch
            .files
            .iter()
            .any(|(path, _)| probes().any(|word| word.contains(base_name(path.trim_end_matches('/')))));
        if is_probed || shell.software.is_none() {
            shell.runs_helpers = true;
            Arc::make_mut(&mut shell.sandbox.context.interior).has_software = false;
            runtime.probe_again(now, id);
        }
        self.shells.all.insert(id.clone(), shell);
        self.run_shell(now, id, queue, &mut |shell, clock| {
            for (path, file) in &touch.files {
                shell.sandbox.files.remove(path);
                shell.sandbox.files.extend(file.clone().map(|file| (path.clone(), file)));
            }
            shell.sandbox.disturb(clock);
            for number in &touch.signals {
                shell.sandbox.signal_from_inside(clock, Signal(*number));
            }
        });
    }

    /// Counts a request of a script, or from outside, as the load of a pod.
    pub(super) fn hit(&mut self, now: Time, address: PodIp) {
        let Some(pod) = self.pod(address).and_then(|(_, machine)| self.runtimes.get(&machine)?.identity_at(address))
        else {
            return;
        };
        let mut hits = self.workloads.given_usage.hits();
        hits.add(now, address);
        if self.workloads.of(pod).usage.cpu.is_none() && self.plan.imported.is_none() {
            hits.assumed.insert((pod.namespace.clone(), pod.workload.clone()));
        }
    }

    /// The workloads whose commands have failed in their last request.
    pub(super) fn unreached_hosts(&self) -> Vec<UnreachedHost> {
        let mut all = Vec::new();
        for ((namespace, workload), Unreached { host, why, .. }) in &self.shells.unreached {
            let (host, why) = (Name::new(host), Name::new(why));
            all.push(UnreachedHost { namespace: namespace.clone(), workload: workload.clone(), host, why });
        }
        all
    }

    pub(super) fn assumptions_of_shells(&self) -> Vec<Name> {
        let mut all = Vec::new();
        for ((namespace, workload), why) in &self.shells.assumptions {
            all.push(format!("{namespace}/{workload}: the rest of a command is assumed to work ({why})").into());
        }
        for ((namespace, workload), Unreached { host, .. }) in
            self.shells.unreached.iter().filter(|(_, it)| it.is_missing)
        {
            all.push(format!("{namespace}/{workload}: a command asks for {host}, which is assumed not to exist outside the scenario").into());
        }
        let hits = self.workloads.given_usage.hits();
        let asked = Vec::from_iter(hits.assumed.iter().map(|(namespace, workload)| format!("{namespace}/{workload}")));
        if !asked.is_empty() {
            let names = asked.join(", ");
            let cost = REQUEST_COST.to_go();
            all.push(
                format!("{names}: a request is assumed to cost {cost} of CPU time (describe it with `cpu.perRequest` in behaviours)").into(),
            );
        }
        all
    }
}
