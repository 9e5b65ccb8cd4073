//! What the commands of the Engine API's clients do in a container. A client sees their output and
//! exit code, so a program that is not simulated must never seem to succeed.
//!
//! The first matching rule decides: a description in the scenario, a well-known image, a tool of
//! the shell, a daemon of busybox, the shell in an unmodified system image, and a script whose
//! commands the shell knows. Any other software is assumed to run until it is stopped.

use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{Duration, Time};
use clustersim_objects::images::{File, account};
use clustersim_objects::pod::Privileges;

use super::exec::Process;
use super::{Engine, Failure};
use crate::build::config::DEFAULT_PATH;
use crate::docker::launch::{Context, Lack, StartError, check_anywhere};
use crate::docker::program::{Behaviour, Program};
use crate::docker::spec::ContainerSpec;
use crate::shell::disk::{self, absolute, is_shell};
use crate::shell::interior::Interior;
use crate::shell::interpreter::is_plain_shell;
use crate::shell::rehearsal::Rehearsal;
use crate::shell::streams::Streams;
use crate::shell::survey::Survey;
use crate::shell::syntax::call;
use crate::shell::tools;

/// The tools of busybox that run until they are stopped. `nc` does so with `-l`.
const SERVERS: [&str; 5] = ["crond", "httpd", "inetd", "syslogd", "top"];
/// A program that cannot be started.
pub(in crate::docker) struct Missing {
    pub error: StartError,
    /// A real container lacks it too. Otherwise it may only be unknown to the simulation.
    pub is_certain: bool,
}

impl Missing {
    /// The engine's error. `cause` is the part before runc's own words.
    pub fn failure(&self, cause: &str) -> Failure {
        let mut failure = self.error.failure(cause);
        failure.text.push_str(if self.is_certain { "" } else { " (this program is not simulated)" });
        failure
    }
}

/// The commands of a command line or of its script, roughly: quotes don't count. None is empty.
fn commands(words: &[String]) -> Vec<Vec<&str>> {
    let is_keyword =
        |word: &&str| matches!(*word, "!" | "{" | "do" | "else" | "exec" | "if" | "then" | "until" | "while");
    let mut commands: Vec<Vec<&str>> = match call(words) {
        Some(call) => {
            let commands = call.script.split([';', '\n', '&', '|', '(']);
            commands.map(|command| command.split_whitespace().skip_while(is_keyword).collect()).collect()
        }
        None => vec![words.iter().map(String::as_str).collect()],
    };
    commands.retain(|command| !command.is_empty());
    commands
}

impl Engine {
    /// Gives a new container the program for this command line. Unknown software is assumed to run
    /// on. For a client, an image that has only a system has no such software.
    pub(in crate::docker) fn choose_program(&self, spec: &mut ContainerSpec, words: &[String], is_of_client: bool) {
        spec.contents = self.contents_of(spec);
        spec.words = spec
            .contents
            .command_line(words)
            .filter(|_| spec.config.entrypoint == 0 && spec.contents.entrypoint.is_empty())
            .unwrap_or(words.to_vec());
        spec.program = self.program_of(spec, is_of_client);
    }

    fn program_of(&self, spec: &ContainerSpec, is_of_client: bool) -> Program {
        let words = &spec.words;
        let mut context = spec.config.context();
        Arc::make_mut(&mut context.interior).image = spec.contents.clone();
        let may_have = |name: &str| {
            context.environment.get(name).is_some_and(|value| !value.is_empty()) || self.may_have_data(spec)
        };
        if let Some(script) = spec.contents.stand_in(words, &may_have) {
            return Program::Command(script);
        }
        let command = Program::Command(words.clone());
        let Some(first) = words.first() else { return Program::Behaviour(Behaviour::default()) };
        let is_server = |command: &Vec<&str>| match command[0].strip_prefix("/bin/").unwrap_or(command[0]) {
            "nc" => command.iter().any(|word| word.starts_with('-') && word.contains('l')),
            "ping" => !command.iter().any(|word| word.starts_with('-') && word.contains(['c', 'w'])),
            name => SERVERS.contains(&name),
        };
        let serves_files = spec.contents.web_root.is_some() && spec.contents.is_software(words);
        if is_plain_shell(words) || self.is_described(&spec.name) {
            return command;
        } else if is_of_client && (serves_files || commands(words).iter().any(is_server)) {
            return Program::Behaviour(Behaviour { ready_after: Some(Duration::ZERO), ..Behaviour::default() });
        } else if is_of_client && self.system_of(spec).is_some() {
            return command;
        }
        let script = match context.program(first, &mut spec.contents.files.clone()) {
            disk::Program::Lacking(_) | disk::Program::WithoutInterpreter => return command,
            disk::Program::Tool if first == "cat" => return command,
            disk::Program::Script { text, .. } => Some(text),
            disk::Program::Shell => words
                .get(1)
                .and_then(|path| spec.contents.files.get(&absolute(&spec.config.workdir, path)))
                .map(|file| file.text.clone()),
            disk::Program::Tool | disk::Program::Unknown => None,
        };
        let surveyed = script.map_or(words.clone(), |text| vec!["sh".to_owned(), "-c".to_owned(), text]);
        // A survey can't follow an entry point that passes its arguments on.
        let is_rehearsed = || Rehearsal::is_whole(words, &context);
        match Program::of_unknown_image(&surveyed, &context) {
            unknown @ Program::Behaviour(_) if !is_rehearsed() => unknown,
            Program::Behaviour(_) | Program::Command(_) => command,
        }
    }

    /// Whether a health check needs no assumption: a client's container runs a simulated command,
    /// and the shell knows each program of the check.
    pub(in crate::docker) fn runs_in_full(&self, at: usize, words: &[String]) -> bool {
        let spec = &self.containers[at].spec;
        let is_brief =
            |name: &str| name == tools::PS || tools::exists(name) && !tools::is_tool(name) && !is_shell(name);
        spec.asked.is_some()
            && (matches!(spec.program, Program::Command(_)) || self.is_request_to_known_server(at, words))
            && !Survey::of(words).has_unknown
            && !commands(words).iter().any(|command| is_brief(disk::base_name(command[0])))
    }

    /// Fails if a client's command does not begin with a program that is simulated.
    pub(in crate::docker) fn check_program(&self, at: usize, workdir: &str, words: &[String]) -> Result<(), Missing> {
        check_anywhere(workdir, words).map_err(|error| Missing { error, is_certain: true })?;
        let (container, path) = (&self.containers[at], words.first().map_or("", String::as_str));
        let context = self.context_of(at, &Process { workdir: Some(workdir.to_owned()), ..Process::default() }, false);
        let (lack, is_certain) = match context.program(path, &mut container.sandbox.files.clone()) {
            disk::Program::Shell
            | disk::Program::Tool
            | disk::Program::Script { .. }
            | disk::Program::WithoutInterpreter => return Ok(()),
            disk::Program::Lacking(lack) => (lack, true),
            disk::Program::Unknown => (if path.contains('/') { Lack::Missing } else { Lack::NotInPath }, false),
        };
        Err(Missing { error: StartError { path: path.to_owned(), lack }, is_certain })
    }

    /// Fails if a client's container of busybox names a user that the image lacks.
    pub(in crate::docker) fn check_account(&self, at: usize, user: &str) -> Result<(), String> {
        let (spec, name) = (&self.containers[at].spec, user.split(':').next().unwrap_or_default());
        if !name.is_empty() && account(name).is_none() && self.system_of(spec).as_deref() == Some("busybox") {
            return Err(format!("unable to find user {name}: no matching entries in passwd file"));
        }
        Ok(())
    }

    /// The variables, the user and the known files of a process.
    pub(in crate::docker) fn context_of(&self, at: usize, process: &Process, has_terminal: bool) -> Context {
        let (id, spec) = (&self.containers[at].id, &self.containers[at].spec);
        let (config, hostname) = (&spec.config, spec.config.hostname.as_deref().unwrap_or(&id[..12]));
        let user = process.user.as_deref().or(spec.user.as_deref()).unwrap_or("root");
        let (user, group) = user.split_once(':').unwrap_or((user, "root"));
        let home = if account(user) == Some(0) { "HOME=/root" } else { "HOME=/" };
        let mut usual = vec![DEFAULT_PATH.to_owned(), format!("HOSTNAME={hostname}"), home.to_owned()];
        usual.extend(has_terminal.then(|| "TERM=xterm".to_owned()));
        let workdir = absolute("/", process.workdir.as_deref().unwrap_or(&config.workdir));
        let variables = usual.iter().chain(&config.environment).chain(&process.environment);
        let context = Context::new(&workdir, &config.mounts, variables);
        let interior = Interior {
            user: account(user),
            privileges: Privileges {
                group: account(group).unwrap_or(0),
                other_groups: config.groups.iter().filter_map(|name| account(name)).collect(),
                fs_group: None,
                dropped: if config.privileged { Vec::new() } else { config.dropped_capabilities.clone() },
                added: config.added_capabilities.clone(),
            },
            skips_entrypoint: config.entrypoint > 0,
            workdir,
            files: [("/etc/hostname".to_owned(), File::new(format!("{hostname}\n")))].into(),
            image: spec.contents.clone(),
            may_install: matches!(spec.program, Program::Behaviour(_))
                && spec.words.first().is_some_and(|word| is_shell(word)),
            has_software: matches!(spec.program, Program::Behaviour(_)),
            mounts: self.known_mounts(at),
            started: Some(Time::ZERO + self.served.calendar.shift()),
            explains: self.served.is_on,
            ..Interior::default()
        };
        Context { interior: Arc::new(interior), ..context }
    }

    /// Starts the command of a container that a client has created.
    pub(in crate::docker) fn launch_for_client(
        &mut self,
        now: Time,
        at: usize,
        words: &[String],
    ) -> Result<(), Missing> {
        let spec = &self.containers[at].spec;
        let (init, streams) = (spec.init, self.served.input_of(at));
        // An init process starts, and then reports the error itself.
        if !init {
            self.check_program(at, &spec.config.workdir, words)?;
        }
        let context = self.context_of(at, &Process::default(), streams.has_terminal);
        let sandbox = &mut self.containers[at].sandbox;
        sandbox.context = context;
        sandbox.start_command(now, words, Some(streams), init);
        Ok(())
    }

    /// Whether Docker Compose waits for the end of this container. It says so in the labels of the
    /// others.
    pub(in crate::docker) fn is_awaited_job(&self, at: usize) -> bool {
        let label = |spec: &ContainerSpec, name: &str| {
            spec.config.labels.get(&format!("com.docker.compose.{name}")).cloned().unwrap_or_default()
        };
        let own = &self.containers[at].spec;
        let wanted = format!("{}:service_completed_successfully", label(own, "service"));
        let mut others =
            self.containers().map(|other| &other.spec).filter(|other| label(other, "project") == label(own, "project"));
        own.asked.is_some()
            && !self.is_described(&own.name)
            && !label(own, "service").is_empty()
            && others.any(|other| label(other, "depends_on").split(',').any(|need| need.starts_with(&wanted)))
    }

    /// Starts a further process for a client, and returns its number.
    pub(in crate::docker) fn exec_for_client(
        &mut self,
        now: Time,
        at: usize,
        process: &Process,
        streams: Rc<Streams>,
    ) -> u32 {
        let context = self.context_of(at, process, streams.has_terminal);
        let sandbox = &mut self.containers[at].sandbox;
        sandbox.context = context;
        sandbox.exec_command(now, &process.words, Some(streams))
    }
}
