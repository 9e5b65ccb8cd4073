//! What the plain commands of a pod's container do. They are read and run by the shell of Docker
//! hosts and Compose files ([`Rehearsal`]).
//!
//! A command is rehearsed once, and not along with the run. Its end and the results of its probes
//! are then known in advance, so that a loop costs no events. Only commands that use the network or
//! a volume run along with it (`host/sim/shells`).

use super::hook_script::{HookCommand, HookScript};
use crate::engine::obstacle::ExitReason;
use std::sync::Arc;

use clustersim_base::Name;
use clustersim_base::words::span;
use clustersim_base::{Duration, SortedSet, Time};
use clustersim_containers::build::config::DEFAULT_PATH;
pub use clustersim_containers::docker::launch::Context;
use clustersim_containers::docker::launch::Mounts;
use clustersim_containers::docker::program::Exit;
use clustersim_containers::docker::spec::Probe;
use clustersim_containers::shell::disk::is_within;
pub use clustersim_containers::shell::rehearsal::{Rehearsal, SHORT};
use clustersim_containers::shell::rehearsal::{as_started, probe_source};
use clustersim_containers::shell::server::{Listener, default_page};
use clustersim_containers::shell::survey::{Survey, is_no_program};
pub use clustersim_objects::images::Files;
use clustersim_objects::images::{File, Role, STAND_IN};
use clustersim_objects::kinds::pod::HookAction;
use clustersim_objects::kinds::pod::TerminationMessage;
use clustersim_objects::pod::environment::Instance;
use clustersim_objects::pod::{Commands, RestartPolicy, Surroundings};
use clustersim_objects::{Container, PodSpec};
use clustersim_protocol::wire::container::ProbeKind;

/// The work of a rehearsal whose loop can end or decides a probe, in commands: about 40,000 rounds.
const LONG: u64 = 300_000;
/// The work that one run of a probe counts as.
const PROBE: u64 = 20;
/// A server that ends well after a longer time may be meant to repeat.
const SHORT_RUN: Duration = Duration::from_secs(180);
/// The exit code of a container whose process could not be started.
const START_ERROR: i32 = 128;

/// What the commands of a container do. The default says nothing.
#[derive(Clone, Debug, Default)]
pub struct Script {
    /// The command of the container, if the reader understands all of it.
    pub main: Option<PlainCommand>,
    /// How `main` ends if it is left alone.
    pub end: Option<Exit>,
    /// The rehearsal was given up at this age, although the command may end or change a probe.
    pub unknown_after: Option<Duration>,
    /// For each [`ProbeKind`], the ages at which its result changes. Empty if it is not understood.
    pub probes: [Vec<(Duration, bool)>; 3],
    /// For each [`ProbeKind`], whether its command names no program.
    pub unstartable_probes: [bool; 3],
    /// What it does with connections, as far as that does not depend on other containers.
    pub listener: Arc<Listener>,
    pub post_start: Option<HookScript>,
    pub pre_stop: Option<HookScript>,
    /// The termination message after `end`. It may be empty.
    pub message: Name,
    pub commands: Arc<Commands>,
    /// Whether the command needs the network, a volume or a limit on its memory.
    pub is_live: bool,
    /// The same for its probes and hooks.
    pub has_live_helpers: bool,
    /// The files after the postStart hook.
    pub first_files: Files,
}

/// A command line that always does the same.
#[derive(Clone, Debug)]
pub struct PlainCommand {
    words: Vec<String>,
    context: Context,
    has_init: bool,
    termination_message: TerminationMessage,
    /// The readiness probe, if it reads only files that this command writes.
    readiness: Option<(Vec<String>, u64)>,
    pub survey: Survey,
}

/// What a command does after SIGTERM.
pub struct Reaction {
    /// Its time counts from the signal, and is `MAX` if the command runs on.
    pub exit: Exit,
    pub message: Name,
    /// Its readiness probe fails from the signal on.
    pub is_unready: bool,
}

impl PlainCommand {
    fn new(words: Vec<String>, context: Context, survey: Survey, commands: &Commands) -> PlainCommand {
        let reads_own_files =
            |(probe, _): &(Vec<String>, u64)| matches!(probe_source(probe, &survey.writes, &context), Probe::WithFiles);
        let readiness = commands.probes[ProbeKind::Readiness as usize].clone().filter(reads_own_files);
        PlainCommand {
            words,
            context,
            has_init: commands.has_init,
            termination_message: commands.termination_message.clone(),
            readiness,
            survey,
        }
    }

    /// `None` if the container's command calls unknown software or depends on something unknown.
    pub fn read(commands: &Commands) -> Option<PlainCommand> {
        let given = commands.main.as_ref()?;
        let words =
            as_started(&if given.is_empty() { vec!["sh".to_owned()] } else { given.clone() }, commands.has_input);
        let context = context(commands);
        let survey = Survey::within(&words, &context);
        let is_known = survey.is_predictable() || is_no_program(&words);
        is_known.then(|| PlainCommand::new(words, context, survey, commands))
    }

    /// Like [`PlainCommand::read`], but a command may also use its variables and mounted files, if
    /// `commands` has them. It is then rehearsed to see whether it needs anything else.
    pub fn find(commands: &Commands) -> Option<PlainCommand> {
        PlainCommand::read(commands).or_else(|| {
            let words = main_words(commands)?;
            let context = whole_context(commands);
            let mut survey = Survey::of(&words);
            // The survey does not read scripts in files.
            let files = context.interior.files.values().chain(commands.image.files.values()).map(|file| &file.text);
            survey.has_trap |= words.iter().chain(files).any(|text| text.contains("trap "));
            let command = PlainCommand::new(words, context, survey, commands);
            let mut rehearsal = command.rehearse(command.budget());
            rehearsal.run_alone();
            (!rehearsal.has_gap() && !rehearsal.needs_host()).then_some(command)
        })
    }

    /// The same command with the real values of Secrets and the date, for its output.
    pub fn for_output(mut self, commands: &Commands, surroundings: &Surroundings) -> PlainCommand {
        self.context = inner_context(commands, surroundings);
        let interior = Arc::make_mut(&mut self.context.interior);
        interior.has_other_variables = false;
        interior.explains = self.survey.prints_unknown;
        let words = surroundings.words.as_ref().filter(|words| !words.is_empty());
        self.words = words.map_or(self.words, |words| as_started(words, commands.has_input));
        self
    }

    /// Sets the time at which its process has started.
    pub fn started(mut self, at: Time) -> PlainCommand {
        Arc::make_mut(&mut self.context.interior).started = Some(at);
        self
    }

    /// Whether its first word is no program, as in `["sleep 5"]`.
    pub fn cannot_start(&self) -> bool {
        is_no_program(&self.words) || self.context.lacks(&self.words[0])
    }

    pub fn rehearse(&self, budget: u64) -> Rehearsal {
        let mut rehearsal =
            Rehearsal::start(&self.words, &self.context, self.context.interior.image.files.clone(), self.has_init);
        rehearsal.budget = budget;
        rehearsal
    }

    fn budget(&self) -> u64 {
        if self.survey.has_finite_loop { LONG } else { SHORT }
    }

    /// What SIGTERM at this age does. Process 1 ignores the signal unless it has a trap. `None` if
    /// the command would have ended before.
    pub fn stop(&self, age: Duration) -> Option<Reaction> {
        let mut reaction =
            Reaction { exit: Exit { after: Duration::MAX, code: 0 }, message: Name::default(), is_unready: false };
        let reacts = self.survey.has_trap || self.has_init;
        let has_message =
            self.termination_message.falls_back_to_logs || self.survey.writes.contains(&self.termination_message.path);
        if !reacts && !has_message {
            return Some(reaction);
        }
        let mut rehearsal = self.rehearse(self.budget());
        if rehearsal.run(age).is_some() {
            return if reacts { None } else { Some(reaction) };
        }
        reaction.message = self.message(&rehearsal);
        if !reacts {
            return Some(reaction);
        }
        rehearsal.terminate(age);
        let asked = rehearsal.age;
        rehearsal.run(asked + Duration::from_millis(100));
        let fails = |rehearsal: &Rehearsal| {
            self.readiness.as_ref().is_some_and(|probe| !passes(probe, &self.context, rehearsal.files()))
        };
        let fails_at_once = fails(&rehearsal);
        if let Some(end) = rehearsal.run(Duration::MAX) {
            reaction.exit = Exit { after: end.after.saturating_sub(asked), code: end.code };
            reaction.message = self.message(&rehearsal);
        }
        reaction.is_unready = fails_at_once && fails(&rehearsal);
        Some(reaction)
    }

    /// The termination message if the process ends at this point of its rehearsal.
    fn message(&self, rehearsal: &Rehearsal) -> Name {
        let lines = Vec::from_iter(rehearsal.lines.iter().map(|(_, line)| line.as_str()));
        termination_message(
            &self.termination_message,
            rehearsal.files(),
            &lines,
            rehearsal.end.is_none_or(|end| end.code != 0),
        )
    }
}

/// Whether the command of a probe succeeds within its timeout, which is in seconds.
pub(super) fn passes((words, timeout): &(Vec<String>, u64), context: &Context, files: &Files) -> bool {
    let end = Rehearsal::start(words, context, files.clone(), false).run(Duration::from_secs(*timeout));
    end.is_some_and(|end| end.code == 0)
}

/// The limits are those of k/k `pkg/kubelet/container/runtime.go`.
pub fn termination_message(source: &TerminationMessage, files: &Files, lines: &[&str], has_failed: bool) -> Name {
    let tail = |text: &str, bytes: usize| Name::new(&text[text.ceil_char_boundary(text.len().saturating_sub(bytes))..]);
    let written = files.get(&source.path).map_or("", |file| &file.text);
    if !(written.is_empty() && has_failed && source.falls_back_to_logs) {
        return tail(written, 4096);
    }
    tail(&String::from_iter(lines[lines.len().saturating_sub(80)..].iter().map(|line| format!("{line}\n"))), 2048)
}

/// The words of process 1, if they are known.
pub fn main_words(commands: &Commands) -> Option<Vec<String>> {
    let words = commands.surroundings.as_ref().map_or(&commands.main, |surroundings| &surroundings.words).as_ref()?;
    Some(as_started(&if words.is_empty() { vec!["sh".to_owned()] } else { words.clone() }, commands.has_input))
}

/// The files of the image that no mount hides.
fn first_files(commands: &Commands) -> Files {
    let mut files = Files::from_iter(default_page(&commands.image).into_iter().chain(commands.image.files.clone()));
    files.retain(|path, _| !commands.mounts.keys().any(|mount| mount != "/" && is_within(path, mount)));
    files
}

/// What the pod alone says. A claim may have any files.
fn context(commands: &Commands) -> Context {
    let mut context = Context::new(&commands.workdir, &Mounts(commands.mounts.clone()), []);
    context.environment = commands.environment.clone();
    let interior = Arc::make_mut(&mut context.interior);
    interior.image = commands.image.clone();
    interior.user = commands.user;
    interior.privileges = commands.privileges.clone();
    interior.skips_entrypoint = !commands.is_of_image;
    interior.has_other_variables = true;
    for (path, is_known) in &mut interior.mounts {
        path.truncate(path.trim_end_matches('/').len());
        *is_known = commands.shared.get(path).is_some_and(|mount| !mount.is_lasting);
    }
    interior.shared = commands.shared.keys().cloned().collect();
    context
}

/// The context with the surroundings of `commands`, if it has any.
pub fn whole_context(commands: &Commands) -> Context {
    commands
        .surroundings
        .as_ref()
        .map_or_else(|| context(commands), |surroundings| inner_context(commands, surroundings))
}

/// The context of a container whose variables and mounted files are known.
pub fn inner_context(commands: &Commands, surroundings: &Surroundings) -> Context {
    let mut context = context(commands);
    let home = if commands.user.unwrap_or(0) == 0 { "/root" } else { "/" };
    let usual = [("HOME", home)].into_iter().chain(DEFAULT_PATH.split_once('='));
    context.environment = usual.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    context.environment.extend(commands.image.variables.clone());
    context.environment.extend(surroundings.variables.clone());
    let interior = Arc::make_mut(&mut context.interior);
    interior.has_other_variables =
        surroundings.has_other_variables || !commands.image.is_whole && commands.image.role != Role::Shell;
    for (path, text) in &surroundings.files {
        let is_mounted = surroundings.mounts.keys().any(|mount| is_within(path, mount));
        let group = if is_mounted { commands.privileges.fs_group.unwrap_or(0) } else { 0 };
        let file = File { group, ..File::new(text) };
        interior
            .files
            .insert(path.clone(), File { mode: surroundings.modes.get(path).copied().unwrap_or(file.mode), ..file });
    }
    interior.mounts = surroundings
        .mounts
        .iter()
        .map(|(path, mount)| (path.clone(), mount.is_known || commands.shared.contains_key(path)))
        .collect();
    context
}

/// Whether a command line meets the network, a volume or a limit before anything unknown. With
/// `trusts_itself`, a request to its own container is assumed to succeed, and does not count.
fn needs_host(words: &[String], commands: &Commands, trusts_itself: bool) -> bool {
    let context = whole_context(commands);
    if commands.shared.is_empty() && Survey::within(words, &context).is_predictable() {
        return false;
    }
    let mut rehearsal = Rehearsal::start(words, &context, commands.image.files.clone(), false);
    rehearsal.run_alone();
    rehearsal.needs_host() || rehearsal.asks_itself && !trusts_itself
}

impl Script {
    /// Whether the command runs along with the simulation, and calls no unknown program.
    pub fn is_wholly_live(&self) -> bool {
        self.is_live && main_words(&self.commands).is_some_and(|words| !Survey::of(&words).has_unknown)
    }

    /// Whether the end of the container needs no assumption.
    pub fn is_known(&self) -> bool {
        self.main.is_some() || self.listener.is_main || self.is_wholly_live()
    }

    /// Like [`Script::is_wholly_live`], for the probe at this position.
    pub fn is_live_probe(&self, kind: usize) -> bool {
        self.commands.probes[kind].as_ref().is_some_and(|(words, _)| {
            needs_host(words, &self.commands, !self.listener.is_main) && !Survey::of(words).has_unknown
        })
    }

    /// The script of a container of a template.
    pub fn of_template(spec: &PodSpec, container: &Container) -> Script {
        spec.commands(container, Instance::Example).map(|commands| Script::read(&commands)).unwrap_or_default()
    }

    pub fn read(commands: &Commands) -> Script {
        Script::with_main(commands, PlainCommand::find(commands))
    }

    fn with_main(commands: &Commands, main: Option<PlainCommand>) -> Script {
        let mut context = context(commands);
        Arc::make_mut(&mut context.interior).has_software = main.is_none();
        // A script may install what its probes call.
        let is_script = commands.main.as_ref().is_none_or(|words| !commands.image.is_software(words));
        if main.is_none() && is_script || commands.post_start.is_some() {
            Arc::make_mut(&mut context.interior).may_install = true;
        }
        let mut written = main.as_ref().map_or_else(SortedSet::new, |main| main.survey.writes.clone());
        let mut script = Script { main, ..Script::default() };
        // Probes begin after the postStart hook, so they find its files from the start.
        let mut files = first_files(commands);
        script.post_start = commands.post_start.as_ref().map(|hook| HookScript::read(hook, &context, &mut files, None));
        written.extend(files.keys().cloned());
        script.commands = Arc::new(commands.clone());
        script.first_files = files.clone();
        script.is_live = main_words(commands).is_some_and(|words| needs_host(&words, commands, false));
        script.listener = Arc::new(super::listeners::of_script(&script));
        let hooks = commands.post_start.iter().chain(&commands.pre_stop).filter_map(HookAction::words);
        let mut helpers = commands.probes.iter().flatten().map(|(words, _)| words).chain(hooks);
        script.has_live_helpers = helpers.any(|words| needs_host(words, commands, !script.listener.is_main));
        let mut watching = Vec::new();
        for (kind, probe) in
            commands.probes.iter().enumerate().filter_map(|(kind, probe)| Some((kind, probe.as_ref()?)))
        {
            script.unstartable_probes[kind] =
                is_no_program(&probe.0) || probe.0.first().is_some_and(|word| context.lacks(word));
            let result = match probe_source(&probe.0, &written, &context) {
                // A probe that cannot start has no result, so it restarts nothing.
                _ if script.unstartable_probes[kind] => kind == ProbeKind::Liveness as usize,
                Probe::Fails => false,
                Probe::Simulated => passes(probe, &context, &Files::new()),
                // A probe that writes files may depend on its earlier runs.
                Probe::WithFiles if Survey::of(&probe.0).writes.is_empty() => {
                    watching.push((kind, probe));
                    continue;
                }
                Probe::WithFiles | Probe::Assumed | Probe::Guessed | Probe::OnceReady => continue,
            };
            script.probes[kind].push((Duration::ZERO, result));
        }
        if let Some(main) = &script.main {
            let budget = if watching.is_empty() { main.budget() } else { LONG };
            let mut rehearsal = Rehearsal::start(&main.words, &main.context, files, main.has_init);
            rehearsal.budget = budget;
            let mut seen = None;
            while seen.is_none() || rehearsal.step(Duration::MAX) {
                if rehearsal.is_large() {
                    return Script { is_live: true, ..Script::with_main(commands, None) };
                } else if seen.as_ref() == Some(rehearsal.files()) {
                    continue;
                }
                let files = seen.insert(rehearsal.files().clone());
                for (kind, probe) in &watching {
                    let changes = &mut script.probes[*kind];
                    let result = passes(probe, &context, files);
                    if changes.last().is_none_or(|(_, last)| *last != result) {
                        changes.push((rehearsal.age, result));
                    }
                    rehearsal.budget = rehearsal.budget.saturating_sub(PROBE);
                }
            }
            files = rehearsal.files().clone();
            script.message = main.message(&rehearsal);
            let may_change = main.survey.has_finite_loop || script.probes.iter().any(|changes| changes.len() > 4);
            script.unknown_after =
                (rehearsal.end.is_none() && rehearsal.is_exhausted() && may_change).then_some(rehearsal.age);
            script.end = if main.cannot_start() {
                Some(Exit { after: Duration::ZERO, code: START_ERROR })
            } else {
                rehearsal.end
            };
        }
        let readiness = commands.probes[ProbeKind::Readiness as usize].as_ref();
        script.pre_stop =
            commands.pre_stop.as_ref().map(|hook| HookScript::read(hook, &context, &mut files, readiness));
        script
    }

    /// The result of a probe at this age, and the age at which it changes. A probe that is not
    /// understood succeeds.
    pub fn probe(&self, kind: ProbeKind, age: Duration) -> (bool, Duration) {
        let changes = &self.probes[kind as usize];
        let next = changes.partition_point(|(at, _)| *at <= age);
        (
            changes[..next].last().is_none_or(|(_, result)| *result),
            changes.get(next).map_or(Duration::MAX, |(at, _)| *at),
        )
    }

    /// The age at which each probe that ever succeeds has done so, and its server listens.
    pub fn ready_age(&self) -> Duration {
        let firsts = self.probes.iter().filter_map(|changes| changes.iter().find(|(_, result)| *result));
        firsts.map(|(at, _)| *at).max().unwrap_or_default().max(self.listener.starts_after)
    }

    /// `None` unless the image refuses to start, since none of its required variables is set.
    pub fn lacking_variable(&self) -> Option<ExitReason> {
        let is_stand_in = self.main.as_ref().is_some_and(|main| main.words.first().is_some_and(|it| it == STAND_IN));
        let refuses = is_stand_in && self.end.is_some_and(|end| end.code != 0);
        refuses.then(|| ExitReason::LacksVariable(self.commands.image.requires.clone()))
    }

    /// `None` unless the first word of the command is no program.
    pub fn missing_program(&self) -> Option<ExitReason> {
        let main = self.main.as_ref().filter(|main| main.cannot_start())?;
        Some(ExitReason::NoProgram(Name::new(main.words.first()?)))
    }

    /// Why a container with this script and this duty cannot do its work, in words.
    pub fn flaw(&self, duty: Duty) -> Option<String> {
        if let Some(HookScript::Command(HookCommand { success: false, .. })) = self.post_start {
            return Some("fails its postStart hook".to_owned());
        }
        if let Some(reason) = self.missing_program().or_else(|| self.lacking_variable()) {
            return Some(format!("exits at once, because {reason}"));
        }
        // A startup probe only has to succeed once.
        let fails = |kind: usize| match &self.probes[kind][..] {
            [_, _, ..] if kind == ProbeKind::Startup as usize => false,
            changes => changes.last().is_some_and(|(_, result)| !result) && self.unknown_after.is_none(),
        };
        match (self.end, duty) {
            (Some(Exit { after, code }), _) if code != 0 || duty == Duty::Serves && after < SHORT_RUN => {
                let when = if after.as_secs() == 0 { "at once".to_owned() } else { format!("after {}", span(after)) };
                Some(format!("exits {when} with code {code}"))
            }
            (None, Duty::Prepares) if self.main.is_some() && self.unknown_after.is_none() => {
                Some("never ends".to_owned())
            }
            (_, Duty::Prepares | Duty::Completes) => None,
            (_, Duty::Serves) => {
                let (_, probe) =
                    ["liveness", "readiness", "startup"].iter().enumerate().find(|(kind, _)| fails(*kind))?;
                Some(format!("fails its {probe} probe permanently"))
            }
        }
    }
}

/// What a pod expects of a container.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duty {
    /// It is an init container that has to complete.
    Prepares,
    Completes,
    /// It is restarted whenever it ends.
    Serves,
}

/// The containers of a pod with their duties. Init containers come first.
pub fn duties(spec: &PodSpec) -> impl Iterator<Item = (&Container, Duty)> {
    let duty = if spec.restart_policy() == RestartPolicy::Always { Duty::Serves } else { Duty::Completes };
    let initial =
        spec.init_containers.iter().map(|it| (it, if it.is_sidecar() { Duty::Serves } else { Duty::Prepares }));
    initial.chain(spec.containers.iter().map(move |container| (container, duty)))
}
