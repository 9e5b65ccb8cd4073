//! What the plain commands of a pod's container do. They are read and run by the shell of Docker
//! hosts and Compose files ([`Rehearsal`]).
//!
//! A command is rehearsed once, and not along with the run. Its end and the results of its probes
//! are then known in advance, so that a loop costs no events.

use std::sync::Arc;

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
    /// The part of an understood preStop hook that the kubelet does not wait for by itself.
    pub pre_stop: Option<Duration>,
}

/// A command line that always does the same.
#[derive(Clone, Debug)]
pub struct PlainCommand {
    words: Vec<String>,
    context: Context,
    has_init: bool,
    pub survey: Survey,
}

impl PlainCommand {
    /// `None` if the container's command calls unknown software or depends on something unknown.
    pub fn read(commands: &Commands) -> Option<PlainCommand> {
        let given = commands.main.as_ref()?;
        let words =
            as_started(&if given.is_empty() { vec!["sh".to_owned()] } else { given.clone() }, commands.has_input);
        let context = context(commands);
        let survey = Survey::within(&words, &context);
        let is_known = survey.is_predictable() || is_no_program(&words);
        is_known.then_some(PlainCommand { words, context, has_init: commands.has_init, survey })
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
            let command = PlainCommand { words, context, has_init: commands.has_init, survey };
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

    /// The time from SIGTERM at this age until the process ends, and its exit code. Process 1
    /// ignores the signal unless it has a trap. `None` if the command would have ended before.
    pub fn stop(&self, age: Duration) -> Option<(Duration, i32)> {
        const IGNORED: (Duration, i32) = (Duration::MAX, 0);
        if !self.survey.has_trap && !self.has_init {
            return Some(IGNORED);
        }
        let mut rehearsal = self.rehearse(self.budget());
        rehearsal.run(age).is_none().then_some(())?;
        rehearsal.terminate(age);
        let asked = rehearsal.age;
        Some(rehearsal.run(Duration::MAX).map_or(IGNORED, |end| (end.after.saturating_sub(asked), end.code)))
    }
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
        spec.commands(container, None).map(|commands| Script::read(&commands)).unwrap_or_default()
    }

    pub fn read(commands: &Commands) -> Script {
        let (main, context) = (PlainCommand::find(commands), context(commands));
        let written = main.as_ref().map_or_else(SortedSet::new, |main| main.survey.writes.clone());
        let mut script = Script { main, ..Script::default() };
        let passes = |(words, timeout): &(Vec<String>, u64), files: &Files| {
            let end = Rehearsal::start(words, &context, files.clone(), false).run(Duration::from_secs(*timeout));
            end.is_some_and(|end| end.code == 0)
        };
        let mut watching = Vec::new();
        for (kind, probe) in
            commands.probes.iter().enumerate().filter_map(|(kind, probe)| Some((kind, probe.as_ref()?)))
        {
            let result = match probe_source(&probe.0, &written, &context) {
                // A probe that cannot start has no result, so it restarts nothing.
                Probe::Fails => kind == ProbeKind::Liveness as usize && is_no_program(&probe.0),
                Probe::Simulated => passes(probe, &Files::new()),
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
            let (mut rehearsal, mut seen) = (main.rehearse(budget), None);
            while seen.is_none() || rehearsal.step(Duration::MAX) {
                if seen.as_ref() == Some(rehearsal.files()) {
                    continue;
                }
                let files = seen.insert(rehearsal.files().clone());
                for (kind, probe) in &watching {
                    let (changes, result) = (&mut script.probes[*kind], passes(probe, files));
                    if changes.last().is_none_or(|(_, last)| *last != result) {
                        changes.push((rehearsal.age, result));
                    }
                    rehearsal.budget = rehearsal.budget.saturating_sub(PROBE);
                }
            }
            let may_change = main.survey.has_finite_loop || script.probes.iter().any(|changes| changes.len() > 4);
            script.unknown_after =
                (rehearsal.end.is_none() && rehearsal.is_exhausted() && may_change).then_some(rehearsal.age);
            script.end = if main.cannot_start() {
                Some(Exit { after: Duration::ZERO, code: START_ERROR })
            } else {
                rehearsal.end
            };
        }
        let hook = commands.pre_stop.as_ref().filter(|words| Survey::within(words, &context).is_predictable());
        let takes = hook.map(|words| Rehearsal::end_of(words, &context).map_or(Duration::MAX, |end| end.after));
        script.pre_stop = takes.map(|takes| takes.saturating_sub(Duration::from_secs(commands.pre_stop_sleep)));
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
