//! Lets shells take their steps, and passes on what they ask and do.

use clustersim_base::{Cause, Duration, Time};
use clustersim_containers::docker::signal::Signal;
use clustersim_containers::shell::interior::{INVENTED, Software};
use clustersim_containers::shell::memory;
use clustersim_containers::shell::network::Answer;
use clustersim_containers::shell::sandbox::{FIRST, Notice};
use clustersim_objects::Key;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::ContainerEvent;
use clustersim_protocol::wire::container::ContainerId;
use clustersim_protocol::wire::container::ContainerOp;

use super::{Helper, Log, Shell};
use crate::engine::Queue;
use crate::engine::run::event::HostEvent;
use crate::host::sim::SimHost;
use crate::host::sim::requests::counted::Disturbed;
use crate::models::container_engine::Probe;
use crate::models::script::termination_message;

/// The lines that a log keeps.
const MOST_LINES: usize = 10_000;
/// The turns of all scripts of a run, or in a served run of each, after which they are given up. A
/// loop of `wget` and `sleep` takes two for each request.
const MOST_TURNS: u64 = 500_000;
/// The most bytes that all large scripts of a run may hold.
const MOST_HELD_BY_ALL: u64 = 3 * memory::MOST_HELD;
/// The commands without a wait that count as a turn.
const COMMANDS_PER_TURN: u64 = 20;
/// How often the shell of a frozen machine looks whether it may go on.
const THAW_CHECK: Duration = Duration::from_secs(1);

impl SimHost {
    pub(in crate::host::sim) fn wake_shells(&mut self, now: Time, queue: &mut Queue) {
        while self.shells.due.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, id)) = self.shells.due.pop_first()
        {
            let Some(machine) = self.shells.all.get(&id).map(|shell| shell.machine) else { continue };
            if self.runtimes[&machine].running_container(&id).is_none() {
                self.shells.all.remove(&id);
            } else if self.runs(machine) {
                self.run_shell(now, &id, queue, &mut |shell, clock| shell.sandbox.wake(clock));
            } else {
                self.plan_shell(now + THAW_CHECK, id, queue);
            }
        }
    }

    fn plan_shell(&mut self, at: Time, id: ContainerId, queue: &mut Queue) {
        if at < Time::NEVER && self.shells.due.insert((at, id)) {
            SimHost::push_host(queue, at, HostEvent::Shells, Cause::NONE);
        }
    }

    /// Lets a shell do something, with the files of its volumes. `act` gets the time on its clock.
    pub(super) fn run_shell(
        &mut self,
        now: Time,
        id: &ContainerId,
        queue: &mut Queue,
        act: &mut dyn FnMut(&mut Shell, Time),
    ) {
        let Some(mut shell) = self.shells.all.remove(id) else { return };
        let clock = shell.clock(now);
        let listeners = self.runtimes[&shell.machine].listeners_version;
        self.shells.current = Some(id.clone());
        let before = self.shells.volumes.extent(&shell.mounts);
        let outline = self.outline_for_sites(&shell.mounts);
        let has_log = shell.software.is_none();
        self.shells.volumes.lend(&shell.mounts, &mut shell.sandbox.files);
        act(&mut shell, clock);
        for (process, _) in shell.helpers.iter().filter(|(_, helper)| helper.deadline <= now) {
            shell.sandbox.signal(clock, *process, Signal::KILL);
        }
        let end = self.read_notices(now, id, &mut shell);
        if self.count_turn(&mut shell) > MOST_TURNS && shell.software.is_none() {
            self.leave_script(now, id, &mut shell, "the command is too long to simulate");
        } else if end.is_none() && self.exceeds_shared_memory(&shell) {
            memory::forget_large_files(&mut shell.sandbox.files);
            self.leave_script(now, id, &mut shell, memory::TOO_LARGE);
            shell.sandbox.footprint = 0;
        }
        if has_log {
            self.keep_lines(id, &mut shell);
        }
        self.end_container(now, id, &mut shell, end);
        self.look_at_own_site(now, id, &shell);
        self.shells.volumes.take_back(&shell.mounts, &mut shell.sandbox.files);
        if self.shells.volumes.extent(&shell.mounts) != before {
            self.disturb_sharers(now, &shell, queue);
        }
        if self.outline_for_sites(&shell.mounts) != outline {
            self.look_at_sites(now, &shell.mounts);
        }
        self.shells.current = None;
        let machine = shell.machine;
        if self.runtimes[&machine].listeners_version != listeners {
            self.stop_counting(now, Disturbed::Machine(machine), queue);
        }
        if self.runtimes[&machine].running_container(id).is_some() {
            let next = shell.began + shell.sandbox.deadline().since(Time::ZERO);
            self.plan_shell(
                shell.helpers.values().map(|helper| helper.deadline).fold(next, Time::min).max(now),
                id.clone(),
                queue,
            );
            self.shells.all.insert(id.clone(), shell);
        } else {
            for helper in shell.helpers.into_values() {
                self.answer_helper(now, machine, helper, Some(false));
            }
        }
        self.arm_runtime(machine, queue);
    }

    /// Returns the exit code of process 1, if that has ended.
    fn read_notices(&mut self, now: Time, id: &ContainerId, shell: &mut Shell) -> Option<i32> {
        let clock = shell.clock(now);
        let mut end = None;
        while !shell.sandbox.notices.is_empty() {
            for notice in std::mem::take(&mut shell.sandbox.notices) {
                match notice {
                    Notice::Printed { process: FIRST, line } => shell.printed.push((now, line)),
                    Notice::Ended { process: FIRST, code } => end = Some(code),
                    Notice::OutOfMemory { .. } => {
                        // With cgroup v2, the kernel kills all processes of the container.
                        shell.is_out_of_memory = true;
                        return Some(Signal::KILL.exit_code());
                    }
                    Notice::Gap { process: FIRST, why } if !shell.is_plain => {
                        self.leave_script(now, id, shell, &why);
                        return None;
                    }
                    Notice::Gap { process, .. } if let Some(helper) = shell.helpers.remove(&process) => {
                        shell.sandbox.signal(clock, process, Signal::KILL);
                        self.answer_helper(now, shell.machine, helper, None);
                    }
                    Notice::Ended { process, code } if let Some(helper) = shell.helpers.remove(&process) => {
                        self.answer_helper(now, shell.machine, helper, Some(code == 0))
                    }
                    Notice::Asks { asker, question } => {
                        self.shells.questions += 1;
                        // The server may have the same volumes.
                        self.shells.volumes.take_back(&shell.mounts, &mut shell.sandbox.files);
                        let asked = self
                            .way
                            .pod(&shell.pod)
                            .map(|pod| self.ask((now, self.shells.questions), None, pod, &question));
                        self.shells.volumes.lend(&shell.mounts, &mut shell.sandbox.files);
                        let (answer, hits) = asked.unwrap_or_else(|| (Answer::assumed(&question), Vec::new()));
                        if !question.is_local() {
                            for pod in hits {
                                self.hit(now, pod);
                            }
                        }
                        let workload = (shell.pod.namespace.clone(), shell.pod.workload.clone());
                        if let Some(why) = answer.failure() {
                            let is_missing = answer.lookup.result.as_ref().is_err_and(|error| error.is_answer);
                            self.shells.unreached.insert(
                                workload,
                                super::Unreached { host: question.host, why: why.to_owned(), is_missing },
                            );
                        } else {
                            self.shells.unreached.remove(&workload);
                        }
                        shell.sandbox.answer(clock, asker, answer);
                    }
                    Notice::Printed { .. } | Notice::Wrote { .. } | Notice::Gap { .. } | Notice::Ended { .. } => {}
                }
            }
        }
        end
    }

    /// Whether this shell is large, and all shells together hold too much.
    fn exceeds_shared_memory(&self, shell: &Shell) -> bool {
        let of_others = || self.shells.all.values().map(|other| other.sandbox.footprint).sum::<u64>();
        shell.sandbox.footprint > memory::LARGE && shell.sandbox.footprint + of_others() > MOST_HELD_BY_ALL
    }

    /// Returns the turns that count against the limit of this shell.
    fn count_turn(&mut self, shell: &mut Shell) -> u64 {
        let turns = 1 + std::mem::take(&mut shell.sandbox.work).computed / COMMANDS_PER_TURN;
        shell.turns += turns;
        self.shells.turns += turns;
        if self.plan.served.is_some() { shell.turns } else { self.shells.turns }
    }

    /// Ends a script, whose container goes on as unknown software.
    fn leave_script(&mut self, now: Time, id: &ContainerId, shell: &mut Shell, why: &str) {
        let started = shell.sandbox.first().and_then(|inside| inside.software.take());
        // The words of a command may have the value of a Secret.
        let why = if why.contains(INVENTED) { "the command depends on a text that is not known" } else { why };
        if started.is_none() {
            self.shells.assumptions.insert((shell.pod.namespace.clone(), shell.pod.workload.clone()), why.to_owned());
        }
        let software = started
            .unwrap_or_else(|| Software { files: std::mem::take(&mut shell.sandbox.files), ..Software::default() });
        shell.printed.push((now, format!("[simulated] {why}; the rest of the command is assumed to work")));
        shell.become_software(now, software.clone());
        for helper in std::mem::take(&mut shell.helpers).into_values() {
            self.answer_helper(now, shell.machine, helper, None);
        }
        let runtime = self.runtimes.get_mut(&shell.machine).expect("the container runs there");
        shell.runs_helpers = runtime.script_of(&id.pod, id.index).is_some_and(|script| script.has_live_helpers);
        if let Some(lent) = shell.lent.take() {
            runtime.give_back(now, id, &lent);
        }
        let sandbox = &mut shell.sandbox;
        if let Some(failure) =
            self.start_server(now, (shell.machine, id), &sandbox.context, &mut sandbox.files, &software)
        {
            shell.printed.pop();
            shell.printed.push((now, format!("[simulated] {failure}")));
        }
        self.open_volumes(shell.machine, id, &shell.mounts);
    }

    /// Without a result, the container runtime assumes one.
    fn answer_helper(
        &mut self,
        now: Time,
        machine: MachineId,
        Helper { op, asked, cause, .. }: Helper,
        result: Option<bool>,
    ) {
        let runtime = self.runtimes.get_mut(&machine).expect("the container runs there");
        match (op, result) {
            (ContainerOp::Probe { container, probe, timeout, .. }, _) => {
                runtime.probe(now, asked, cause, Probe { result, ..Probe::new(container, probe, timeout, None) })
            }
            (ContainerOp::Hook { container, hook }, Some(success)) => {
                runtime.reply(now, asked, cause, ContainerEvent::HookEnded { container, hook, success })
            }
            (op, _) => runtime.request(now, asked, cause, op, &mut self.registry),
        }
    }

    fn keep_lines(&mut self, id: &ContainerId, shell: &mut Shell) {
        if let Some(attempt) = id.attempt.checked_sub(2) {
            self.shells.logs.remove(&ContainerId { attempt, ..id.clone() });
        }
        let new = || Log { pod: Key::pod(&shell.pod.namespace, &shell.pod.pod), first: 0, lines: Default::default() };
        let log = self.shells.logs.entry(id.clone()).or_insert_with(new);
        log.lines.extend(shell.printed.drain(..));
        log.first += log.lines.drain(..log.lines.len().saturating_sub(MOST_LINES)).count();
    }

    /// Ends a container whose script has ended with this code, or whose software was asked to stop.
    fn end_container(&mut self, now: Time, id: &ContainerId, shell: &mut Shell, end: Option<i32>) {
        let is_stopped =
            shell.sandbox.passed_on.drain(..).any(|signal| matches!(signal, Signal::TERM | Signal::INT | Signal::QUIT));
        let Some(code) = end.filter(|_| shell.lent.is_some() || shell.is_out_of_memory).or(is_stopped.then_some(0))
        else {
            return;
        };
        let behaviour = self.workloads.of(&shell.pod);
        let code = if is_stopped { behaviour.stop_code } else { code };
        // The record must not have the value of a Secret.
        shell
            .sandbox
            .files
            .retain(|path, file| *path != shell.commands.termination_message.path || !file.text.contains(INVENTED));
        let lines = self.shells.logs.get(id).into_iter().flat_map(|log| &log.lines).map(|(_, line)| line.as_str());
        let lines = Vec::from_iter(lines.filter(|line| !line.contains(INVENTED)));
        let message = termination_message(&shell.commands.termination_message, &shell.sandbox.files, &lines, code != 0);
        self.runtimes.get_mut(&shell.machine).expect("the container runs there").end_lent(
            now,
            id,
            code,
            shell.is_out_of_memory,
            message,
        );
    }

    /// Wakes the loops that wait for a file without a pause.
    fn disturb_sharers(&mut self, now: Time, writer: &Shell, queue: &mut Queue) {
        let mut due = Vec::new();
        for (id, shell) in self.shells.all.iter_mut() {
            let shares =
                shell.mounts.iter().any(|mount| writer.mounts.iter().any(|other| other.volume == mount.volume));
            if shares && shell.sandbox.deadline() == Time::NEVER {
                shell.sandbox.disturb(shell.clock(now));
                due.push((shell.began + shell.sandbox.deadline().since(Time::ZERO), id.clone()));
            }
        }
        for (at, id) in due {
            self.plan_shell(at, id, queue);
        }
    }
}
