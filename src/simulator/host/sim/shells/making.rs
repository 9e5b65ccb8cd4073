//! Builds the shell of a container: at its start, or later from its rehearsal.

use std::sync::Arc;

use clustersim_base::Time;
use clustersim_containers::shell::interior::{INVENTED, Software};
use clustersim_containers::shell::sandbox::Sandbox;
use clustersim_containers::shell::server::Listener;
use clustersim_containers::shell::survey::Survey;
use clustersim_objects::Container;
use clustersim_objects::Pod;
use clustersim_objects::images::{File, well_known};
use clustersim_objects::pod::Commands;
use clustersim_objects::pod::Surroundings;
use clustersim_objects::pod::environment::Instance;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::container::NewContainer;

use super::views::View;
use super::{Shell, volumes};
use crate::engine::Queue;
use crate::host::sim::SimHost;
use crate::host::sim::nodes::surroundings::linked_variables;
use crate::models::container_engine::ContainerEngine;
use crate::models::script::{Context, Rehearsal, inner_context, main_words, whole_context};

/// A kubelet knows only the well-known images. This gives a container what its node knows about one
/// that was pushed, or that the scenario states.
pub(in crate::host::sim) fn use_own_image(runtime: &ContainerEngine, pod: &Pod, index: usize, from: &mut NewContainer) {
    let Some(image) = runtime.own_image(&from.image) else { return };
    let Some(container) = pod.spec.all_containers().into_iter().nth(index) else { return };
    let mut commands = pod.spec.commands_in(&container, Instance::Pod(pod), image.clone());
    for surroundings in from.surroundings.iter_mut().flatten() {
        Arc::make_mut(surroundings).use_image(&container, image);
    }
    commands.surroundings = from.surroundings.as_ref().map(|[concealed, _]| concealed.clone());
    from.template = None;
    from.commands = Some(Box::new(commands));
}

/// The surroundings with the values of Secrets, which are marked as unknown. A script can print and
/// copy them, but its course never depends on them.
fn marked([concealed, real]: &[Arc<Surroundings>; 2]) -> Surroundings {
    let mut marked = Surroundings::clone(concealed);
    for (texts, real) in [(&mut marked.variables, &real.variables), (&mut marked.files, &real.files)] {
        for (name, text) in real.iter() {
            if texts.get(name) != Some(text) {
                texts
                    .insert(name.clone(), text.split_inclusive('\n').map(|line| format!("{INVENTED}{line}")).collect());
            }
        }
    }
    marked
}

impl SimHost {
    pub(super) fn machine_of(&self, id: &ContainerId) -> Option<MachineId> {
        self.runtimes.iter().find(|(_, runtime)| runtime.running_container(id).is_some()).map(|(machine, _)| machine)
    }

    pub(in crate::host::sim) fn spec_of(&self, machine: MachineId, id: &ContainerId) -> Option<(&Pod, Container)> {
        let pod = self.way.pod(self.runtimes[&machine].running_container(id)?.pod)?;
        Some((pod, pod.spec.all_containers().into_iter().nth(id.index.into())?))
    }

    /// The shell of a running container, without a process.
    pub(super) fn empty_shell(&self, machine: MachineId, id: &ContainerId) -> Option<Box<Shell>> {
        let running = self.runtimes[&machine].running_container(id)?;
        let (pod, container) = self.spec_of(machine, id)?;
        let of_table = || {
            Arc::new(pod.spec.commands_in(
                &container,
                Instance::Pod(pod),
                well_known(&container.image).cloned().unwrap_or_default(),
            ))
        };
        let commands = running.script.map_or_else(of_table, |script| script.commands.clone());
        let mut sandbox = Sandbox::new(running.memory_limit.unwrap_or(u64::MAX - 1));
        sandbox.context = self.context_of(pod, &commands, self.runtimes[&machine].surroundings(id), running.began);
        sandbox.files = running.script.map(|script| script.first_files.clone()).unwrap_or_default();
        Some(Box::new(Shell {
            machine,
            pod: running.pod.clone(),
            commands,
            sandbox,
            began: running.began,
            mounts: volumes::mounts(pod, &container),
            software: None,
            lent: None,
            is_plain: running.script.is_some_and(|script| script.main.is_some()),
            runs_helpers: running.script.is_some_and(|script| script.has_live_helpers),
            helpers: Default::default(),
            is_out_of_memory: false,
            turns: 0,
            printed: Vec::new(),
        }))
    }

    fn context_of(
        &self,
        pod: &Pod,
        commands: &Commands,
        surroundings: Option<&[Arc<Surroundings>; 2]>,
        began: Time,
    ) -> Context {
        let mut context =
            surroundings.map_or_else(|| whole_context(commands), |both| inner_context(commands, &marked(both)));
        for (name, value) in linked_variables(pod, &mut self.way.services(), Some(began)) {
            context.environment.entry(name).or_insert(value);
        }
        let hostname = context.environment.entry("HOSTNAME".to_owned()).or_insert_with(|| pod.meta.name.to_string());
        let interior = Arc::make_mut(&mut context.interior);
        interior.started = Some(began);
        interior.files.entry("/etc/hostname".to_owned()).or_insert_with(|| File::new(format!("{hostname}\n")));
        interior.files.insert("/etc/resolv.conf".to_owned(), File::new(self.resolv_conf(pod)));
        context
    }

    /// The shell of a container that has had none, in the state that its rehearsal has now.
    pub(super) fn catch_up(&self, now: Time, machine: MachineId, id: &ContainerId) -> Option<Box<Shell>> {
        let mut shell = self.empty_shell(machine, id)?;
        let words = main_words(&shell.commands).unwrap_or_default();
        let files = std::mem::take(&mut shell.sandbox.files);
        if !shell.is_plain {
            let software = Rehearsal::software(&words, &shell.sandbox.context, files);
            shell.become_software(now, software);
            return Some(shell);
        }
        let mut rehearsal = Rehearsal::start(&words, &shell.sandbox.context, files, shell.commands.has_init);
        rehearsal.run(now.since(shell.began));
        shell.printed = rehearsal.lines.drain(..).map(|(age, line)| (shell.began + age, line)).collect();
        if rehearsal.is_exhausted() {
            shell.began = now - rehearsal.age;
            shell.printed.push((
                now,
                "[simulated] the command goes on from here, and its time since the last line is left out".to_owned(),
            ));
        }
        shell.sandbox = rehearsal.sandbox;
        Some(shell)
    }

    /// Gives a container that has just started a shell, if it needs one.
    pub(super) fn start_shell(&mut self, now: Time, machine: MachineId, id: &ContainerId, queue: &mut Queue) {
        let runtime = &self.runtimes[&machine];
        let Some((pod, container)) = self.spec_of(machine, id) else { return };
        let script = runtime.script_of(&id.pod, id.index).unwrap_or_default();
        let words = main_words(&script.commands).unwrap_or_default();
        let has_software = script.main.is_none() && (!script.is_live || Survey::of(&words).has_unknown);
        let is_described =
            !runtime.needs(id, &self.workloads).is_empty() || self.workloads.images_of_dump.contains(&container.image);
        // A container that runs from the start has come to its software.
        let is_live = script.is_live && !is_described && !(has_software && now == self.plan.start);
        let may_differ = script.is_live
            || script.commands.mounts.len() > 1 && (script.listener.is_main || script.commands.image.server.is_some());
        let mounts = volumes::mounts(pod, &container);
        if !is_live && script.main.is_none() {
            if may_differ
                && let Some(View { context, mut files, software: Some(software) }) = self.view(None, now, machine, id)
            {
                self.start_server(now, (machine, id), &context, &mut files, &software);
                self.arm_runtime(machine, queue);
            }
            self.open_volumes(machine, id, &mounts);
            self.look_at_sites(now, &mounts);
        }
        if !is_live {
            if script.has_live_helpers
                && !is_described
                && let Some(shell) = self.catch_up(now, machine, id)
            {
                self.shells.all.insert(id.clone(), shell);
                self.run_shell(now, id, queue, &mut |_, _| {});
            }
            return;
        }
        let Some(mut shell) = self.empty_shell(machine, id) else { return };
        if !shell.is_plain {
            shell.runs_helpers = true;
            let runtime = self.runtimes.get_mut(&machine).expect("the container runs there");
            shell.lent = runtime.lend(now, id, has_software);
            if !has_software {
                runtime.set_listener(id, Listener::none());
            }
        }
        self.shells.all.insert(id.clone(), shell);
        self.run_shell(now, id, queue, &mut |shell, clock| {
            shell.sandbox.start_command(clock, &words, None, shell.commands.has_init)
        });
    }
}

impl Shell {
    /// Replaces all processes by software that is not simulated.
    pub(super) fn become_software(&mut self, now: Time, mut software: Software) {
        self.sandbox.lose_power();
        self.sandbox.notices.clear();
        self.sandbox.files = std::mem::take(&mut software.files);
        self.sandbox.start_absent(self.clock(now));
        let interior = Arc::make_mut(&mut self.sandbox.context.interior);
        interior.has_software = true;
        interior.may_install = !interior.image.is_software(&software.words);
        self.software = Some(software);
    }
}
