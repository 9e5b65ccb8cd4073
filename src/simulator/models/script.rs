//! What the plain commands of a pod's container do. They are read and run by the shell of Docker
//! hosts and Compose files ([`Rehearsal`]).
//!
//! A command is rehearsed once, and not along with the run. Its end and the results of its probes
//! are then known in advance, so that a loop costs no events.

use super::hook_script::{HookCommand, HookScript};
use std::sync::Arc;

use clustersim_base::Name;
use clustersim_base::words::span;
use clustersim_base::{Duration, SortedMap, SortedSet, Time};
pub use clustersim_containers::docker::launch::Context;
use clustersim_containers::docker::launch::Mounts;
use clustersim_containers::docker::program::Exit;
use clustersim_containers::docker::spec::Probe;
pub use clustersim_containers::shell::console::Console;
use clustersim_containers::shell::interior::Interior;
pub use clustersim_containers::shell::network::{Lookup, Network, NoAddress, Reply};
pub use clustersim_containers::shell::rehearsal::{Rehearsal, SHORT};
use clustersim_containers::shell::rehearsal::{as_started, probe_source};
use clustersim_containers::shell::survey::{Survey, is_no_program};
pub use clustersim_containers::shell::syntax::is_unfinished;
pub use clustersim_containers::shell::tools::Files;
use clustersim_objects::kinds::pod::{RequestedPort, TerminationMessage};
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
    /// For each [`ProbeKind`], the port of a probe over the network.
    pub probe_ports: [Option<RequestedPort>; 3],
    pub post_start: Option<HookScript>,
    pub pre_stop: Option<HookScript>,
    /// The termination message after `end`. It may be empty.
    pub message: Name,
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
            let surroundings = commands.surroundings.as_ref()?;
            let words = surroundings.words.clone().filter(|words| !words.is_empty())?;
            let mut survey = Survey::of(&words);
            // The survey does not read pipelines, or scripts in files.
            survey.has_trap |= words.iter().chain(surroundings.files.values()).any(|text| text.contains("trap "));
            let context = inner_context(commands.mounts.clone(), surroundings);
            let command = PlainCommand::new(words, context, survey, commands);
            let mut rehearsal = command.rehearse(command.budget());
            while !rehearsal.has_gap() && rehearsal.step(Duration::MAX) {}
            (!rehearsal.has_gap()).then_some(command)
        })
    }

    /// The same command with the real values of Secrets and the date, for its output.
    pub fn for_output(mut self, commands: &Commands, surroundings: &Surroundings) -> PlainCommand {
        self.context = inner_context(commands.mounts.clone(), surroundings);
        if let Some(interior) = self.context.interior.as_mut().map(Arc::make_mut) {
            (interior.has_other_variables, interior.explains) = (false, self.survey.prints_unknown);
        }
        let words = surroundings.words.as_ref().filter(|words| !words.is_empty());
        self.words = words.map_or(self.words, |words| as_started(words, commands.has_input));
        self
    }

    /// Sets the time at which its process has started.
    pub fn started(mut self, at: Time) -> PlainCommand {
        self.context.interior.iter_mut().for_each(|interior| Arc::make_mut(interior).started = Some(at));
        self
    }

    /// Whether its first word is no program, as in `["sleep 5"]`.
    pub fn cannot_start(&self) -> bool {
        is_no_program(&self.words)
    }

    pub fn rehearse(&self, budget: u64) -> Rehearsal {
        let mut rehearsal = Rehearsal::start(&self.words, &self.context, Files::new(), self.has_init);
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

    /// The termination message if the process ends at this point of its rehearsal. The limits are
    /// those of k/k `pkg/kubelet/container/runtime.go`.
    fn message(&self, rehearsal: &Rehearsal) -> Name {
        let tail =
            |text: &str, bytes: usize| Name::new(&text[text.ceil_char_boundary(text.len().saturating_sub(bytes))..]);
        let written = rehearsal.files().get(&self.termination_message.path).map_or("", String::as_str);
        let has_failed = rehearsal.end.is_none_or(|end| end.code != 0);
        if !(written.is_empty() && has_failed && self.termination_message.falls_back_to_logs) {
            return tail(written, 4096);
        }
        let last_lines = &rehearsal.lines[rehearsal.lines.len().saturating_sub(80)..];
        tail(&String::from_iter(last_lines.iter().map(|(_, line)| format!("{line}\n"))), 2048)
    }
}

/// Whether the command of a probe succeeds within its timeout, which is in seconds.
pub(super) fn passes((words, timeout): &(Vec<String>, u64), context: &Context, files: &Files) -> bool {
    let end = Rehearsal::start(words, context, files.clone(), false).run(Duration::from_secs(*timeout));
    end.is_some_and(|end| end.code == 0)
}

fn context(commands: &Commands) -> Context {
    Context { environment: commands.environment.clone(), mounts: Mounts(commands.mounts.clone()), ..Context::default() }
}

/// The context of a container whose variables and mounted files are known.
pub fn inner_context(mounts: SortedMap<String, bool>, surroundings: &Surroundings) -> Context {
    let Surroundings { user, group, has_other_variables, .. } = *surroundings;
    let interior = Interior {
        user,
        group,
        has_other_variables,
        workdir: surroundings.workdir.clone(),
        files: surroundings.files.clone(),
        mounts: surroundings.mounts.iter().map(|(path, mount)| (path.clone(), mount.is_known)).collect(),
        ..Interior::default()
    };
    let (environment, interior) = (surroundings.variables.clone(), Some(Arc::new(interior)));
    Context { environment, interior, mounts: Mounts(mounts), workdir: String::new() }
}

impl Script {
    /// The script of a container of a template.
    pub fn of_template(spec: &PodSpec, container: &Container) -> Script {
        spec.commands(container, Instance::Example).map(|commands| Script::read(&commands)).unwrap_or_default()
    }

    pub fn read(commands: &Commands) -> Script {
        let (main, context) = (PlainCommand::find(commands), context(commands));
        let mut written = main.as_ref().map_or_else(SortedSet::new, |main| main.survey.writes.clone());
        let mut script = Script { main, probe_ports: commands.probe_ports, ..Script::default() };
        // Probes begin after the postStart hook, so they find its files from the start.
        let mut files = Files::new();
        script.post_start = commands.post_start.as_ref().map(|hook| HookScript::read(hook, &context, &mut files, None));
        written.extend(files.keys().cloned());
        let mut watching = Vec::new();
        for (kind, probe) in
            commands.probes.iter().enumerate().filter_map(|(kind, probe)| Some((kind, probe.as_ref()?)))
        {
            script.unstartable_probes[kind] = is_no_program(&probe.0);
            let result = match probe_source(&probe.0, &written, &context) {
                // A probe that cannot start has no result, so it restarts nothing.
                Probe::Fails => kind == ProbeKind::Liveness as usize && is_no_program(&probe.0),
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
                if seen.as_ref() == Some(rehearsal.files()) {
                    continue;
                }
                let files = seen.insert(rehearsal.files().clone());
                for (kind, probe) in &watching {
                    let (changes, result) = (&mut script.probes[*kind], passes(probe, &context, files));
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

    /// The age at which each probe that ever succeeds has done so.
    pub fn ready_age(&self) -> Duration {
        let firsts = self.probes.iter().filter_map(|changes| changes.iter().find(|(_, result)| *result));
        firsts.map(|(at, _)| *at).max().unwrap_or_default()
    }

    /// Why a container with this script and this duty cannot do its work, in words.
    pub fn flaw(&self, duty: Duty) -> Option<String> {
        if let Some(HookScript::Command(HookCommand { success: false, .. })) = self.post_start {
            return Some("fails its postStart hook".to_owned());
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
                Some(format!("fails its {probe} probe for good"))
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
