//! What the commands of the Engine API's clients do in a container. A client sees their output and
//! exit code, so a program that is not simulated must never seem to succeed.

use std::rc::Rc;
use std::sync::Arc;

use clustersim_base::{Duration, Time};

use super::exec::Process;
use super::{Engine, Failure};
use crate::build::config::DEFAULT_PATH;
use crate::build::files::{clean, is_within};
use crate::docker::launch::{Context, Lack, StartError, check_anywhere};
use crate::docker::program::{Behaviour, Program};
use crate::docker::spec::ContainerSpec;
use crate::shell::interior::Interior;
use crate::shell::interpreter::is_plain_shell;
use crate::shell::streams::Streams;
use crate::shell::survey::Survey;
use crate::shell::syntax::call;
use crate::shell::tools;
use crate::shell::utilities::is_tool;

/// The tools of busybox that run until they are stopped. `nc` does so with `-l`.
const SERVERS: [&str; 5] = ["crond", "httpd", "inetd", "syslogd", "top"];
/// The accounts of busybox, with their numbers.
const ACCOUNTS: [(&str, u64); 9] = [
    ("root", 0),
    ("daemon", 1),
    ("bin", 2),
    ("sys", 3),
    ("sync", 4),
    ("mail", 8),
    ("www-data", 33),
    ("operator", 37),
    ("nobody", 65_534),
];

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

fn absolute(workdir: &str, path: &str) -> String {
    format!("/{}", clean(&if path.starts_with('/') { path.to_owned() } else { format!("{workdir}/{path}") }))
}

fn is_shell(path: &str) -> bool {
    is_plain_shell(&[path.to_owned()])
}

fn is_script(text: &str) -> bool {
    text.starts_with("#!") && text.lines().next().and_then(|line| line.rsplit(' ').next()).is_some_and(is_shell)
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

fn account(name: &str) -> Option<u64> {
    name.parse().ok().or_else(|| Some(ACCOUNTS.iter().find(|(known, _)| *known == name)?.1))
}

impl Engine {
    /// The program of a new container. Unknown software is assumed to run on, as in a scenario. An
    /// image that has only a system has no such software.
    pub(in crate::docker) fn program_of_client(&self, spec: &ContainerSpec, words: &[String]) -> Program {
        let command = Program::Command(words.to_vec());
        let is_server = |command: &Vec<&str>| match command[0].strip_prefix("/bin/").unwrap_or(command[0]) {
            "nc" => command.iter().any(|word| word.starts_with('-') && word.contains('l')),
            name => SERVERS.contains(&name),
        };
        let Some(first) = words.first() else { return Program::Behaviour(Behaviour::default()) };
        if is_tool(first) || is_plain_shell(words) || self.is_described(&spec.name) {
            return command;
        } else if commands(words).iter().any(is_server) {
            return Program::Behaviour(Behaviour { ready_after: Some(Duration::ZERO), ..Behaviour::default() });
        } else if self.system_of(spec).is_some() {
            return command;
        }
        let files = self.files_of_image(spec);
        let path = words.get(usize::from(is_shell(first))).map(|path| absolute(&spec.config.workdir, path));
        let script = path.and_then(|path| files.get(&path)).filter(|text| is_shell(first) || is_script(text));
        let surveyed = script.map_or(words.to_vec(), |text| ["sh", "-c", text].map(str::to_owned).to_vec());
        match Program::of_unknown_image(&surveyed, &spec.config.context()) {
            Program::Command(_) => command,
            unknown @ Program::Behaviour(_) => unknown,
        }
    }

    /// Whether a health check needs no assumption: a client's container runs a simulated command,
    /// and the shell knows each program of the check.
    pub(in crate::docker) fn runs_in_full(&self, at: usize, words: &[String]) -> bool {
        let spec = &self.containers[at].spec;
        let is_assumed = |part: &str| tools::exists(part.rsplit('/').next().unwrap_or(part)) && !is_tool(part);
        spec.asked.is_some()
            && matches!(spec.program, Program::Command(_))
            && (words.first().is_some_and(|first| is_tool(first))
                || !Survey::of(words).has_unknown
                    && !commands(words).iter().any(|it| is_assumed(it[0]) && !is_shell(it[0])))
    }

    /// Fails if a client's command does not begin with a program that is simulated.
    pub(in crate::docker) fn check_program(&self, at: usize, workdir: &str, words: &[String]) -> Result<(), Missing> {
        check_anywhere(workdir, words).map_err(|error| Missing { error, is_certain: true })?;
        let (container, path) = (&self.containers[at], words.first().map_or("", String::as_str));
        let is_small = matches!(self.system_of(&container.spec).as_deref(), Some("alpine" | "busybox"));
        let whole = absolute(workdir, path);
        let file = container.sandbox.files.get(&whole).filter(|_| path.contains('/'));
        let lacks_bash = is_small && path.ends_with("bash") && is_shell(path);
        if is_tool(path) || is_shell(path) && !lacks_bash || file.is_some_and(|text| is_script(text)) {
            return Ok(());
        }
        let has_tools = ["bin", "sbin", "usr"].iter().any(|folder| is_within(&whole[1..], folder));
        let is_absent = file.is_none() && !has_tools && !container.spec.config.mounts.is_shared(&whole);
        let lack = if path.contains('/') { Lack::Missing } else { Lack::NotInPath };
        let is_certain = lacks_bash || is_small && lack == Lack::Missing && is_absent;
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

    /// The variables, the user and the known files of a client's process.
    pub(in crate::docker) fn context_of_client(&self, at: usize, process: &Process, has_terminal: bool) -> Context {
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
            group: account(group).unwrap_or(0),
            workdir,
            files: [("/etc/hostname".to_owned(), format!("{hostname}\n"))].into(),
            mounts: self.known_mounts(at),
            started: Some(Time::ZERO + self.served.calendar.shift()),
            explains: true,
            ..Interior::default()
        };
        Context { interior: Some(Arc::new(interior)), ..context }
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
        let context = self.context_of_client(at, &Process::default(), streams.has_terminal);
        let sandbox = &mut self.containers[at].sandbox;
        sandbox.context = context;
        sandbox.start_with_streams(now, words, streams, init);
        Ok(())
    }

    /// Starts a further process for a client, and returns its number.
    pub(in crate::docker) fn exec_for_client(
        &mut self,
        now: Time,
        at: usize,
        process: &Process,
        streams: Rc<Streams>,
    ) -> u32 {
        let context = self.context_of_client(at, process, streams.has_terminal);
        let sandbox = &mut self.containers[at].sandbox;
        sandbox.context = context;
        sandbox.exec_with_streams(now, &process.words, streams)
    }
}
