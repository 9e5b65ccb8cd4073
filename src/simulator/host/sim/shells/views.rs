//! Reads a running container: its files and its log.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_containers::docker::images::written::visible;
use clustersim_containers::shell::interior::Software;
use clustersim_controllers::autoscaler::metrics::GivenUsage;
use clustersim_objects::images::{File, Files};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::ContainerId;

use super::Shell;
use crate::host::sim::{Run, SimHost};
use crate::models::script::{Context, inner_context};

/// A copy of the inside of a container. `files` has those of the kubelet too.
pub(super) struct View {
    pub context: Context,
    pub files: Files,
    pub software: Option<Software>,
}

impl View {
    pub fn of(shell: &Shell) -> View {
        let Shell { sandbox, software, .. } = shell;
        View { context: sandbox.context.clone(), files: sandbox.files.clone(), software: software.clone() }
    }

    /// Moves the files of the kubelet among the others.
    pub fn flattened(mut self) -> View {
        self.files.extend(std::mem::take(&mut Arc::make_mut(&mut self.context.interior).files));
        self
    }
}

impl SimHost {
    /// With `run`, mounted ConfigMaps and Secrets have their present content.
    pub(super) fn view(&self, run: Option<&Run>, now: Time, machine: MachineId, id: &ContainerId) -> Option<View> {
        let new;
        let shell = match self.shells.all.get(id) {
            Some(shell) => shell,
            None => {
                new = self.catch_up(now, machine, id)?;
                &new
            }
        };
        let mut view = View::of(shell);
        if let Some(run) = run {
            let (pod, container) = self.spec_of(machine, id)?;
            view.context = inner_context(&shell.commands, &run.surroundings_now(pod, &container, id.attempt)?);
            view.files.insert("/etc/resolv.conf".to_owned(), File::new(self.resolv_conf(pod)));
        }
        let interior = Arc::make_mut(&mut view.context.interior);
        interior.may_install = shell.sandbox.context.interior.may_install;
        self.shells.volumes.show(&shell.mounts, &mut view.files);
        Some(view.flattened())
    }
}

impl Run {
    /// The surroundings and the files that `kubectl exec` finds. `None` if the container does not
    /// run.
    pub fn inside(&self, id: &ContainerId) -> Option<(Context, Files)> {
        let host = &self.engine.host;
        host.view(Some(self), self.engine.now(), host.machine_of(id)?, id).map(|view| (view.context, view.files))
    }

    /// The command line with which a running container has left the simulated shell. It is empty if
    /// it is not known.
    pub fn software_of(&self, id: &ContainerId) -> Option<Vec<String>> {
        let host = &self.engine.host;
        let machine = host.machine_of(id)?;
        match host.shells.all.get(id) {
            Some(shell) => Some(shell.software.as_ref()?.words.clone()),
            None if host.empty_shell(machine, id)?.is_plain => None,
            None => Some(host.catch_up(self.engine.now(), machine, id)?.software?.words),
        }
    }

    /// The lines of a container's shell from the one with this number on, and the number of the
    /// next. `None` if it has no shell.
    pub fn shell_lines(&self, id: &ContainerId, from: usize) -> Option<(Vec<(Time, String)>, usize)> {
        let log = self.engine.host.shells.logs.get(id)?;
        let lines =
            log.lines.iter().skip(from.saturating_sub(log.first)).map(|(at, line)| (*at, visible(line.clone())));
        Some((lines.collect(), log.first + log.lines.len()))
    }

    pub fn given_usage(&self) -> &GivenUsage {
        &self.engine.host.workloads.given_usage
    }
}
