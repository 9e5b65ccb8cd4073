//! Simple commands: finds the function, shell or tool of their first word, and starts it.

use clustersim_base::{Duration, Time};
use clustersim_objects::images::{Files, ShellKind};
use clustersim_objects::pod::surroundings::UNKNOWN;

use super::redirections::{Descriptors, Sink};
use super::steps::Done;
use super::{After, Caller, Prompt, Shell, Turn, is_plain_shell};
use crate::docker::launch::Lack;
use crate::docker::signal::Signal;
use crate::shell::code::Purpose;
use crate::shell::disk::{DENIED, Program, base_name};
use crate::shell::expand::{Trouble, Variables};
use crate::shell::interior::Software;
use crate::shell::syntax::{Node, Simple, call, parse_as};
use crate::shell::tools::processes::{ProcessRow, ProcessTable, ps};
use crate::shell::tools::{Call, Effect, PS, REPORTERS, TOOL, seconds};

/// Tools that are a part of the shell, and so take no time.
const BUILT_IN: [&str; 6] = ["[", "echo", "false", "kill", "printf", "test"];
/// A producer that takes longer may have no end, and its consumer would never run.
const LONGEST_PRODUCER: Duration = Duration::from_secs(60);
/// A tool that needs more memory, in bytes, may exceed the limit of its container.
const MUCH_MEMORY: u64 = 1 << 20;

/// A command after its expansion.
pub(super) struct Command<'a> {
    pub words: &'a [String],
    /// The variables that only this command gets.
    pub assignments: Vec<(String, String)>,
    pub descriptors: Descriptors,
    /// It takes the place of the shell.
    replaces: bool,
    timeout: Duration,
}

impl Command<'_> {
    /// Removes the first words as long as they only start the following ones.
    fn unwrap(&mut self) {
        while let [first, second, rest @ ..] = self.words {
            match base_name(first) {
                _ if second.starts_with('-') => return,
                "exec" => self.replaces = true,
                "busybox" | "command" | "nohup" => {}
                "timeout" if let Some(length) = seconds(second).filter(|_| !rest.is_empty()) => {
                    self.timeout = Duration::from_secs_f64(length);
                    self.words = &self.words[1..];
                }
                "env" if let Some(count) = self.words[1..].iter().position(|word| !word.contains('=')) => {
                    let pairs = self.words[1..=count].iter().filter_map(|word| word.split_once('='));
                    self.assignments.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
                    self.words = &self.words[count..];
                }
                _ => return,
            }
            self.words = &self.words[1..];
        }
    }
}

impl Shell {
    pub(super) fn simple(&mut self, simple: &Simple, files: &mut Files) -> Done {
        let substituted = std::mem::take(&mut self.substituted);
        let words = self.variables.fields(&simple.words, files)?;
        let descriptors = self.redirected(&simple.redirections, files)?;
        let mut command =
            Command { words: &words, assignments: Vec::new(), descriptors, replaces: false, timeout: Duration::MAX };
        for (name, word) in &simple.assignments {
            let value = self.variables.text(word)?;
            if words.is_empty() {
                self.set(name, value);
            } else {
                command.assignments.push((name.clone(), value));
            }
        }
        let Some(name) = words.first() else {
            let is_computed = simple
                .assignments
                .iter()
                .flat_map(|(_, word)| word)
                .any(|part| !matches!(part, crate::shell::syntax::Part::Text(_)));
            self.variables.status = if is_computed { substituted } else { 0 };
            return Ok(None);
        };
        if let Some(steps) = self.functions.get(name).cloned() {
            self.enter(&steps, self.caller())?;
            self.variables.arguments.splice(1.., words[1..].iter().cloned());
            self.descriptors = command.descriptors;
            for (name, value) in command.assignments {
                self.hide(&name, Some(value));
            }
            return Ok(None);
        } else if let Some(done) = self.builtin(&command, files) {
            return done;
        }
        let is_built_in = BUILT_IN.contains(&name.as_str());
        command.unwrap();
        if command.replaces && self.unwind(|after| matches!(after, After::Rejoins(_))) {
            command.replaces = false;
        }
        self.start(&command, is_built_in, files)
    }

    pub(super) fn caller(&self) -> After {
        _ = self.variables.inside.meter.copy(self.variables.arguments.iter().map(|it| it.len() as u64).sum());
        After::Returns(Box::new(Caller {
            arguments: self.variables.arguments.clone(),
            descriptors: self.descriptors.clone(),
            hidden: Vec::new(),
        }))
    }

    fn start(&mut self, command: &Command, is_built_in: bool, files: &mut Files) -> Done {
        let path = &command.words[0];
        let arguments = &command.words[1..];
        if self.variables.inside.streams.is_some() {
            self.called = command.words.join(" ");
        }
        let program = if is_built_in || path == "command" {
            Program::Tool
        } else {
            self.variables.disk(files).program(path, self.variables.named.get("PATH"))
        };
        let fails = |code, errors| Effect { code, errors, ..Effect::default() };
        let effect = match program {
            Program::Tool if base_name(path) == PS => match self.processes.take() {
                Some(table) => self.list_processes(command, table, files),
                None if self.variables.inside.streams.is_some() => return Ok(Some(Turn::Lists)),
                // A probe that looks for unknown software must not fail.
                None => self.refuse(command, "this program is", files),
            },
            Program::Tool => match self.call_tool(command, files) {
                Ok(effect) => effect,
                Err(wait) => return Ok(Some(wait)),
            },
            Program::Script { text, shell, options } => {
                return self.start_shell(command, &shell, &options, Some(&text), command.words, files);
            }
            Program::Shell if is_plain_shell(command.words) => {
                return self.start_shell(command, path, &[], None, &[], files);
            }
            Program::Shell if let Some(call) = call(command.words) => {
                let options = &arguments[..arguments.len() - call.arguments.len() - 1];
                return self.start_shell(command, path, options, Some(call.script), call.arguments, files);
            }
            Program::Shell if let Some(place) = arguments.iter().position(|word| !word.starts_with('-')) => {
                let disk = self.variables.disk(files);
                match disk.read(&disk.resolve(&arguments[place])).map(str::to_owned) {
                    Ok(text) => {
                        let (options, arguments) = arguments.split_at(place);
                        return self.start_shell(command, path, options, Some(&text), arguments, files);
                    }
                    Err(why) => fails(2, format!("{path}: can't open '{}': {why}\n", arguments[place])),
                }
            }
            // The container runtime itself has tried to start it.
            Program::WithoutInterpreter if self.variables.arguments.is_empty() => {
                fails(255, format!("exec {path}: no such file or directory\n"))
            }
            Program::Lacking(Lack::NotExecutable) => fails(126, format!("sh: {path}: {DENIED}\n")),
            Program::Lacking(_) | Program::WithoutInterpreter => fails(127, format!("sh: {path}: not found\n")),
            Program::Shell | Program::Unknown => self.refuse(command, "this program is", files),
        };
        let is_instant = is_built_in || effect.after == Duration::ZERO;
        Ok(self.apply(command, effect, is_instant, files))
    }

    fn list_processes(&mut self, command: &Command, table: ProcessTable, files: &mut Files) -> Effect {
        if table.is_shared {
            return self.refuse(command, "a shared process namespace is", files);
        }
        let mut rows = table.rows;
        let own = ProcessRow { command: command.words.join(" "), ..table.child };
        match rows.iter_mut().find(|row| row.number == own.parent) {
            Some(shell) if command.replaces => shell.command.clone_from(&own.command),
            Some(_) | None => rows.push(own.clone()),
        }
        let image = &self.variables.inside.interior.image;
        let is_busybox = image.sh == ShellKind::Busybox || image.lacks("bash");
        let Some(output) = ps(&command.words[1..], &rows, &own, is_busybox) else {
            return self.refuse(command, "these arguments are", files);
        };
        if table.is_partial {
            self.variables.inside.leave_gap("ps does not show the processes that the container's command starts");
        }
        Effect { after: TOOL, output, ..Effect::default() }
    }

    /// The effect of a command that is not simulated. No redirection hides its message.
    fn refuse(&mut self, command: &Command, subject: &str, files: &mut Files) -> Effect {
        let why = format!("{}: {subject} not simulated", command.words[0]);
        self.write(&Sink::Errors, &format!("{why}\n"), files);
        let inside = &self.variables.inside;
        inside.software.borrow_mut().get_or_insert_with(|| Software {
            words: command.words.to_vec(),
            workdir: self.variables.workdir().to_owned(),
            files: files.clone(),
            variables: self.inherited(command).named,
            follows_gap: inside.has_gap(),
            starts_after: inside.now.get().since(Time::ZERO),
        });
        inside.gap.replace(Some(why));
        self.has_refused = true;
        Effect { after: TOOL, code: 127, ..Effect::default() }
    }

    /// The variables of a new program.
    fn inherited(&self, command: &Command) -> Variables {
        let mut named = self.variables.exported();
        named.extend(command.assignments.iter().cloned());
        Variables {
            named,
            inside: self.variables.inside.clone(),
            work: self.variables.work.clone(),
            ..Variables::default()
        }
    }

    /// Without a script, the shell reads its input. `arguments` begin with `$0`.
    fn start_shell(
        &mut self,
        command: &Command,
        program: &str,
        options: &[String],
        script: Option<&str>,
        arguments: &[String],
        files: &mut Files,
    ) -> Done {
        let kind = self.variables.inside.interior.image.shell(program);
        let node = match script {
            Some(script) if script.contains('\0') || command.timeout < Duration::MAX => {
                let effect = self.refuse(command, "this script is", files);
                return Ok(self.apply(command, effect, true, files));
            }
            Some(script) => parse_as(kind, script).map_err(Trouble::NotSimulated)?,
            None => Node::Sequence(Vec::new()),
        };
        let mut shell = Shell::new(&node, self.inherited(command));
        shell.variables.arguments = if arguments.is_empty() { &command.words[..1] } else { arguments }.to_vec();
        shell.variables.shell = kind;
        shell.descriptors = command.descriptors.clone();
        shell.prompt = script.is_none().then(Prompt::default);
        shell.set_options(options)?;
        self.changes += 1;
        if !command.replaces {
            return Ok(Some(Turn::Shell { shell: Box::new(shell), background: false }));
        }
        shell.variables.process = self.variables.process;
        shell.steps = self.steps;
        shell.printed = std::mem::take(&mut self.printed);
        *self = shell;
        Ok(None)
    }

    /// The error says what the tool waits for. The command is then repeated.
    fn call_tool(&mut self, command: &Command, files: &mut Files) -> Result<Effect, Turn> {
        let (name, words) = match command.words {
            [first, option, rest @ ..] if first == "command" && option == "-v" => ("which", rest),
            words => (base_name(&words[0]), &words[1..]),
        };
        let input = &command.descriptors.input;
        if name == "cat" && words.iter().all(|word| word == "-") && !matches!(command.descriptors.output, Sink::File(_))
        {
            self.write(&command.descriptors.output, &input.available(), files);
        }
        let own = (!command.assignments.is_empty()).then(|| self.inherited(command));
        let variables = own.as_ref().unwrap_or(&self.variables);
        let effect = Effect { after: TOOL, ..Effect::default() };
        let mut call = Call {
            name,
            words,
            variables,
            disk: variables.disk(files),
            input,
            question: None,
            answer: self.answer.take(),
            effect,
        };
        input.starves.set(false);
        match call.run() {
            Some(()) if call.effect.after > command.timeout => {
                Ok(Effect { after: command.timeout.max(TOOL), code: Signal::TERM.exit_code(), ..Effect::default() })
            }
            Some(()) => Ok(call.effect),
            None if input.starves.get() => Err(Turn::Reads),
            None if let Some(question) = call.question => Err(Turn::Asks(question)),
            None if REPORTERS.contains(&name)
                && variables.inside.streams.is_none()
                && words.iter().all(|word| word.starts_with(['-', '+'])) =>
            {
                Ok(Effect { after: TOOL, output: format!("{UNKNOWN}\n"), ..Effect::default() })
            }
            None => Ok(self.refuse(command, "these arguments are", files)),
        }
    }

    /// Writes what a tool prints. The outputs of the process get it only when the tool ends.
    fn apply(&mut self, command: &Command, mut effect: Effect, is_instant: bool, files: &mut Files) -> Option<Turn> {
        let inside = self.variables.inside.clone();
        if inside.meter.scan(&effect.output).is_err() {
            return Some(Turn::Busy);
        }
        let mut is_captured = false;
        for outer in self.outers().filter(|outer| outer.purpose != Purpose::Consumer) {
            is_captured = true;
            outer.took += effect.after.min(LONGEST_PRODUCER.scale(1, 2));
            if outer.purpose == Purpose::Producer && (outer.took > LONGEST_PRODUCER || effect.after == Duration::MAX) {
                inside.leave_gap("a pipe passes its text on only when the command before it has ended");
            }
        }
        if effect.memory > MUCH_MEMORY {
            inside.use_host();
        }
        self.changes += u64::from(!is_instant);
        let is_instant = !command.replaces && (is_instant || is_captured && effect.after <= TOOL);
        let texts = [std::mem::take(&mut effect.output), std::mem::take(&mut effect.errors)];
        for (sink, text) in [&command.descriptors.output, &command.descriptors.errors].into_iter().zip(texts) {
            match sink {
                Sink::Output if !is_instant => effect.output += &text,
                Sink::Errors if !is_instant => effect.errors += &text,
                Sink::Output | Sink::Errors | Sink::File(_) | Sink::Text(_) => self.write(sink, &text, files),
            }
        }
        self.variables.status = effect.code;
        if is_instant {
            (!effect.signals.is_empty()).then_some(Turn::Signals(effect.signals))
        } else if command.replaces {
            Some(Turn::Becomes(effect))
        } else {
            Some(Turn::Tool(effect))
        }
    }
}
