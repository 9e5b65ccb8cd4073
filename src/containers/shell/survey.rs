//! Finds out what a command line can do, without running it: whether it calls unknown software,
//! depends on its surroundings, ends, and can succeed. Commands that are never reached don't count.

use clustersim_base::{Duration, SortedSet};

use super::interpreter::MUCH;
use super::syntax::{Access, Call, Node, Part, Redirection, Simple, Word, call, parse, strictness};
use super::tools;
use crate::docker::launch::Context;

/// The deepest nesting of scripts in `sh -c`, `eval` and `trap`.
const DEEPEST: u32 = 5;
/// Stands for a word whose value only a run knows.
const VARIABLE: &str = "\0";

/// What a command line can do.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// It calls something that the interpreter doesn't know.
    pub has_unknown: bool,
    /// Its course depends on the environment, the network, or files that it changes.
    looks_outside: bool,
    /// The paths that it tests or reads, and those that it creates.
    pub reads: SortedSet<String>,
    pub writes: SortedSet<String>,
    /// It has a loop or a wait of unknown length.
    may_last: bool,
    /// It has a loop that can end by itself.
    pub has_finite_loop: bool,
    /// It handles a signal.
    pub has_trap: bool,
    /// Its output lacks values that the interpreter doesn't know, such as the date.
    pub prints_unknown: bool,
    /// The sum of its sleeps.
    pub sleeps: Duration,
    pub may_succeed: bool,
    /// The last code other than 0 that it gives to `exit`.
    pub failure: Option<i32>,
}

/// The exit codes that are possible.
#[derive(Clone, Copy, Debug, Default)]
struct Ways {
    ok: bool,
    failed: bool,
}

const NONE: Ways = Ways { ok: false, failed: false };
const OK: Ways = Ways { ok: true, failed: false };
const FAILED: Ways = Ways { ok: false, failed: true };
const BOTH: Ways = Ways { ok: true, failed: true };

impl Ways {
    fn or(self, other: Ways) -> Ways {
        Ways { ok: self.ok || other.ok, failed: self.failed || other.failed }
    }
}

impl Survey {
    /// Surveys a command line whose surroundings are unknown.
    pub fn of(words: &[String]) -> Survey {
        Survey::within(words, &Context::default())
    }

    /// Surveys a command line that has the variables and the volumes of `context`.
    pub fn within(words: &[String], context: &Context) -> Survey {
        let mut walk = Walk {
            assigned: context.environment.keys().cloned().collect(),
            context: context.clone(),
            ..Walk::default()
        };
        let may_succeed = walk.program(words).ok;
        walk.found.looks_outside |= walk.found.reads.iter().any(|file| context.mounts.is_shared(file));
        Survey { may_succeed, ..walk.found }
    }

    /// Whether it always does the same, so that it can be simulated without its image.
    pub fn is_predictable(&self) -> bool {
        self.is_predictable_with(&self.writes)
    }

    /// The same, if the files at these paths are simulated.
    pub fn is_predictable_with(&self, files: &SortedSet<String>) -> bool {
        !self.has_unknown && !self.looks_outside && self.reads.is_subset(files) && !self.reads.contains(VARIABLE)
    }

    /// Whether it is certain to end.
    pub fn ends(&self) -> bool {
        !self.has_unknown && !self.may_last
    }
}

/// Whether a command line cannot begin with a program: it is a word of the shell, or a whole
/// command in one word, as in `["CMD", "curl -f localhost"]`.
pub fn is_no_program(words: &[String]) -> bool {
    let Some(first) = words.first() else { return false };
    match first.trim().split_once(' ') {
        // A path may have a blank in it.
        Some((path, rest)) => !path.contains('/') || rest.starts_with('-'),
        None => matches!(first.as_str(), "exit" | "exec" | "export" | "source"),
    }
}

#[derive(Default)]
struct Walk {
    found: Survey,
    assigned: SortedSet<String>,
    context: Context,
    /// The functions that it has defined.
    functions: SortedSet<String>,
    /// Its input is a pipe, a file or a document.
    has_input: bool,
    /// It has set `PATH` or changed its folder.
    has_own_path: bool,
    /// The ways in which the current shell ends before its last command.
    exits: Ways,
    is_strict: bool,
    /// The exit code is tested, so that `set -e` does not apply.
    is_tested: bool,
    /// The values are only printed, so that it doesn't matter what they are.
    is_printed: bool,
    /// The output becomes a value.
    is_captured: bool,
    depth: u32,
    /// The number of commands so far that can leave a loop.
    ways_out: u32,
}

impl Walk {
    fn unknown(&mut self) -> Ways {
        self.found.has_unknown = true;
        BOTH
    }

    fn outside(&mut self) -> Ways {
        self.found.looks_outside = true;
        BOTH
    }

    /// Whether a path is a pattern or a folder that may stand for files of the script.
    fn may_cover_written_files(&self, path: &str) -> bool {
        let folder = format!("{}/", path.trim_end_matches('/'));
        self.found.writes.iter().any(|file| path.contains(['*', '?']) || file.starts_with(&folder))
    }

    fn is_read_only(&self, path: &str) -> bool {
        path != VARIABLE && self.context.mounts.is_read_only(path)
    }

    /// Reads a script that the current shell runs.
    fn script(&mut self, text: &str) -> Ways {
        let Some(node) = parse(text).ok().filter(|_| self.depth < DEEPEST && text != VARIABLE) else {
            self.exits = BOTH;
            return self.unknown();
        };
        self.depth += 1;
        let ways = self.node(&node);
        self.depth -= 1;
        ways
    }

    /// Reads something that runs in a shell of its own.
    fn apart(&mut self, read: &mut dyn FnMut(&mut Walk) -> Ways) -> Ways {
        let (exits, is_strict) = (std::mem::take(&mut self.exits), self.is_strict);
        let ways = read(self);
        self.is_strict = is_strict;
        ways.or(std::mem::replace(&mut self.exits, exits))
    }

    fn tested(&mut self, node: &Node) -> Ways {
        let before = std::mem::replace(&mut self.is_tested, true);
        let ways = self.node(node);
        self.is_tested = before;
        ways
    }

    fn only_if(&mut self, is_reached: bool, node: &Node) -> Ways {
        if is_reached { self.node(node) } else { NONE }
    }

    /// Applies `set -e`.
    fn checked(&mut self, ways: Ways) -> Ways {
        let ends = self.is_strict && !self.is_tested && ways.failed;
        self.exits.failed |= ends;
        Ways { failed: ways.failed && !ends, ..ways }
    }

    /// Returns the ways in which the shell comes to what follows a node.
    fn node(&mut self, node: &Node) -> Ways {
        match node {
            Node::Simple(simple) => {
                let ways = self.simple(simple);
                self.checked(ways)
            }
            Node::Sequence(nodes) => nodes.iter().fold(OK, |ways, node| self.only_if(ways.ok || ways.failed, node)),
            Node::And(left, right) => {
                let first = self.tested(left);
                self.only_if(first.ok, right).or(Ways { ok: false, ..first })
            }
            Node::Or(left, right) => {
                let first = self.tested(left);
                self.only_if(first.failed, right).or(Ways { failed: false, ..first })
            }
            Node::Not(inner) => {
                let Ways { ok, failed } = self.tested(inner);
                Ways { ok: failed, failed: ok }
            }
            Node::Pipe(left, right) => {
                self.apart(&mut |walk| walk.node(left));
                let before = std::mem::replace(&mut self.has_input, true);
                self.apart(&mut |walk| walk.node(right));
                self.has_input = before;
                self.outside()
            }
            Node::Condition(condition) => {
                for word in condition.words() {
                    self.word(word);
                }
                let ways = self.outside();
                self.checked(ways)
            }
            Node::Case { word, branches } => {
                self.word(word);
                for (_, body) in branches.iter() {
                    _ = self.node(body);
                }
                self.outside()
            }
            Node::Function { name, body } => {
                self.functions.insert(name.clone());
                self.node(body);
                self.outside()
            }
            Node::Redirected(inner, redirections) => {
                self.redirections(redirections).unwrap_or_else(|| self.node(inner))
            }
            Node::Background(inner) => {
                self.apart(&mut |walk| walk.node(inner));
                OK
            }
            Node::Subshell(inner) => {
                let ways = self.apart(&mut |walk| walk.node(inner));
                self.checked(ways)
            }
            Node::If { condition, then, otherwise } => {
                let Ways { ok, failed } = self.tested(condition);
                let ways = self.only_if(ok, then);
                ways.or(otherwise.as_ref().map_or(Ways { ok: failed, failed: false }, |it| self.only_if(failed, it)))
            }
            Node::Loop { condition, body, until } => {
                self.found.may_last = true;
                let (ways_out, Ways { ok, failed }) = (self.ways_out, self.tested(condition));
                self.node(body);
                self.found.has_finite_loop |=
                    if *until { ok } else { failed } || self.is_strict || self.ways_out > ways_out;
                BOTH
            }
            Node::For { variable, words, body } => {
                // Patterns depend on files, and ranges on the kind of shell.
                if words.iter().map(|word| self.word(word)).collect::<String>().contains(['*', '?', '{']) {
                    self.outside();
                }
                self.assigned.insert(variable.clone());
                self.found.has_finite_loop = true;
                self.node(body);
                BOTH
            }
        }
    }

    /// The text of a word, or [`VARIABLE`].
    fn word(&mut self, word: &Word) -> String {
        let mut text = Some(String::new());
        for part in word {
            match part {
                Part::Text(piece) => {
                    text.iter_mut().for_each(|text| text.push_str(piece));
                    continue;
                }
                Part::Wildcard(letter) => {
                    if let Some(text) = &mut text {
                        text.push(*letter);
                    }
                    continue;
                }
                Part::Parameter { name, change, .. } => {
                    self.variable(name);
                    if let Some((_, word)) = change {
                        _ = self.word(word);
                    }
                }
                Part::Output { script, .. } => {
                    let before = std::mem::replace(&mut self.is_captured, !self.is_printed);
                    self.apart(&mut |walk| walk.node(script));
                    self.is_captured = before;
                }
                Part::Sum(word) => {
                    self.word(word);
                    for part in word {
                        let Part::Text(sum) = part else { continue };
                        sum.split(|it: char| !it.is_alphanumeric() && it != '_').for_each(|name| self.variable(name));
                    }
                }
            }
            text = None;
        }
        text.unwrap_or_else(|| VARIABLE.to_owned())
    }

    fn variable(&mut self, name: &str) {
        let is_name = name.starts_with(|first: char| first.is_alphabetic() || first == '_');
        let found = if self.is_printed { &mut self.found.prints_unknown } else { &mut self.found.looks_outside };
        *found |= is_name && !self.assigned.contains(name);
    }

    /// A concealed value such as `%DELAY%` is as unknown as one of the environment.
    fn assign(&mut self, name: &str, value: &str) {
        self.has_own_path |= name == "PATH";
        if value.matches('%').count() < 2 {
            self.assigned.insert(name.to_owned());
        } else {
            self.assigned.remove(name);
        }
    }

    /// Returns the ways of a command if its redirections decide them.
    fn redirections(&mut self, redirections: &[Redirection]) -> Option<Ways> {
        for Redirection { access, word, .. } in redirections {
            let path = self.word(word);
            match access {
                // With these paths, bash connects to a port.
                _ if path.starts_with("/dev/tcp/") || path.starts_with("/dev/udp/") => return Some(self.unknown()),
                Access::Write | Access::Append if self.is_read_only(&path) => return Some(FAILED),
                Access::Write | Access::Append => self.found.writes.extend((path != "/dev/null").then_some(path)),
                Access::Read | Access::Document => {
                    self.has_input = true;
                    self.outside();
                }
                Access::Duplicate => {}
            }
        }
        None
    }

    fn simple(&mut self, simple: &Simple) -> Ways {
        let prints = matches!(simple.words.first().map(Vec::as_slice), Some([Part::Text(name)]) if name == "echo");
        let before = std::mem::replace(&mut self.is_printed, prints && !self.is_captured);
        let words: Vec<String> = simple.words.iter().map(|word| self.word(word)).collect();
        self.is_printed = before;
        for (name, word) in &simple.assignments {
            let value = self.word(word);
            self.assign(name, &value);
        }
        if let Some(ways) = self.redirections(&simple.redirections) {
            return ways;
        }
        let Some((name, arguments)) = words.split_first() else { return BOTH };
        self.has_own_path |= name == "cd" || name == "export" && arguments.iter().any(|word| word == VARIABLE);
        self.ways_out += u32::from(matches!(name.as_str(), "break" | "exec" | "exit" | "kill"));
        match name.as_str() {
            ":" | "break" | "continue" | "umask" | "unset" => OK,
            "cd" | "wait" => BOTH,
            name if self.functions.contains(name) || name == "shift" || name == "read" && self.has_input => {
                self.outside()
            }
            "return" if !self.functions.is_empty() => BOTH,
            "alias" | "command" | "declare" | "getopts" | "hash" | "jobs" | "let" | "read" | "type" | "ulimit" => {
                self.unknown()
            }
            "set" => {
                self.is_strict = strictness(arguments).unwrap_or(self.is_strict);
                OK
            }
            "export" | "local" | "readonly" => {
                let assignments = arguments.iter().filter_map(|word| word.split_once('='));
                assignments.for_each(|(name, value)| self.assign(name, value));
                OK
            }
            "exit" => {
                let code = arguments.first().and_then(|code| code.parse::<i32>().ok()).map(|code| code & 0xff);
                self.found.failure = code.filter(|code| *code != 0).or(self.found.failure);
                self.exits = self.exits.or(code.map_or(BOTH, |code| if code == 0 { OK } else { FAILED }));
                NONE
            }
            "exec" if arguments.is_empty() => OK,
            "exec" => {
                let ways = self.program(arguments);
                self.exits = self.exits.or(ways);
                NONE
            }
            "trap" => {
                self.found.has_trap = true;
                arguments.first().filter(|action| *action != "-").into_iter().for_each(|it| _ = self.script(it));
                OK
            }
            "eval" if !arguments.iter().any(|word| word == VARIABLE) => self.script(&arguments.join(" ")),
            // These can end the shell in any way.
            "." | "source" | "return" | "eval" | VARIABLE => self.script(VARIABLE),
            _ => self.program(&words),
        }
    }

    fn program(&mut self, words: &[String]) -> Ways {
        let Some((path, arguments)) = words.split_first() else { return self.unknown() };
        let folders = ["/bin/", "/sbin/", "/usr/bin/", "/usr/sbin/"];
        let name = folders.iter().find_map(|folder| path.strip_prefix(folder)).unwrap_or(path);
        let is_unchanged =
            !self.found.has_unknown && !self.found.looks_outside && self.found.writes.is_empty() && !self.has_own_path;
        if is_unchanged && path != VARIABLE && !matches!(name, "echo" | "printf") && self.context.lacks(path) {
            self.found.failure = self.found.failure.or(Some(127));
            return FAILED;
        }
        if let Some(Call { script, is_strict, .. }) = call(words)
            && (!name.contains('/') || name == clustersim_objects::images::STAND_IN)
        {
            let is_tested = std::mem::take(&mut self.is_tested);
            let ways = self.apart(&mut |walk| {
                walk.is_strict = is_strict;
                walk.script(script)
            });
            self.is_tested = is_tested;
            return ways;
        }
        let operands = || arguments.iter().filter(|word| !word.starts_with('-')).cloned();
        let has_flag = |letters: &[char]| arguments.iter().any(|word| word.starts_with('-') && word.contains(letters));
        match name {
            "seq" if !arguments.iter().any(|word| word == VARIABLE) => {
                if tools::sequence(arguments).is_some_and(|output| output.len() <= MUCH) { OK } else { self.unknown() }
            }
            // The interpreter has only some formats.
            "printf" if arguments.len() > 1 => {
                self.outside();
                OK
            }
            "true" | "echo" | "printf" | "seq" => OK,
            "false" => FAILED,
            "sleep" => {
                let length = arguments.iter().map(|text| tools::seconds(text)).sum::<Option<f64>>();
                self.found.may_last |= length.is_none();
                self.found.sleeps += Duration::from_secs_f64(length.unwrap_or(0.0));
                BOTH
            }
            "kill" | "usleep" => BOTH,
            "test" | "[" => {
                let is_of_file = |flag: &str| flag.len() == 2 && flag.starts_with('-') && !"-n -z -a -o".contains(flag);
                for pair in arguments.windows(2).filter(|pair| is_of_file(&pair[0])) {
                    self.found.looks_outside |= !matches!(pair[0].as_str(), "-e" | "-f" | "-r" | "-s");
                    self.found.reads.insert(pair[1].clone());
                }
                let is_other = |word: &String| matches!(word.as_str(), "<" | ">" | "(" | "-nt" | "-ot" | "-ef");
                self.found.looks_outside |= arguments.iter().any(is_other);
                BOTH
            }
            "touch" if operands().any(|path| self.is_read_only(&path)) => FAILED,
            "touch" => {
                self.found.writes.extend(operands());
                BOTH
            }
            "tail" if has_flag(&['f', 'F']) => {
                self.found.prints_unknown |= operands().any(|path| path != "/dev/null");
                self.found.may_last = true;
                BOTH
            }
            // The survey has neither patterns nor folders.
            "rm" if operands().any(|path| self.may_cover_written_files(&path)) => self.outside(),
            "rm" if has_flag(&['f']) => BOTH,
            "mkdir" if has_flag(&['p']) && !operands().any(|path| self.is_read_only(&path)) => OK,
            "cat" | "rm" if operands().next().is_some() => {
                // A device can have no end.
                self.found.may_last |= operands().any(|path| path.starts_with("/dev/") && path != "/dev/null");
                self.found.looks_outside |= name == "cat" && operands().count() < arguments.len();
                self.found.reads.extend(operands());
                BOTH
            }
            // These call other programs, or wait for input.
            "cat" if self.has_input => self.outside(),
            "sh" | "ash" | "busybox" | "cat" | "nohup" => self.unknown(),
            "timeout" => {
                self.program(arguments.get(1..).unwrap_or_default());
                self.outside()
            }
            "ping" if !has_flag(&['c']) => self.unknown(),
            "nc" if has_flag(&['l']) => self.unknown(),
            "env" if operands().any(|word| !word.contains('=')) => self.unknown(),
            // Other software has commands with these names, which don't end.
            "curl" | "nc" | "wget" | "mount" | "sync" | "dd" => {
                self.found.may_last = true;
                self.outside()
            }
            name if tools::REPORTERS.contains(&name)
                && !self.is_captured
                && operands().all(|word| word.starts_with('+')) =>
            {
                self.found.prints_unknown = true;
                OK
            }
            name if tools::exists(name) => self.outside(),
            _ => self.unknown(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(script: &str) -> Survey {
        Survey::of(&["sh", "-c", script].map(str::to_owned))
    }

    #[test]
    fn a_script_fails_for_certain_only_if_no_way_leads_to_success() {
        for script in ["exit 1", "curl x; exit 3", "curl x && false", "false || exit 1", "set -e; false; curl x"] {
            assert!(!of(script).may_succeed, "{script}");
        }
        for script in ["curl x || exit 1", "false; curl x", "curl x && exit 0; exit 1", ". ./x; exit 1", "a | b"] {
            assert!(of(script).may_succeed, "{script}");
        }
    }

    #[test]
    fn only_scripts_that_depend_on_nothing_outside_are_predictable() {
        for script in ["pwd", "echo $HOME $(date)", "n=1; sleep $n", "touch /a; cat /a", "exit 1; serve", "date +%s"] {
            assert!(of(script).is_predictable(), "{script}");
        }
        for script in [
            "sleep $DELAY",
            "test -n \"$TOKEN\"",
            "echo $(serve)",
            "exec \"$@\"",
            "cat /a",
            "env A=1 serve",
            "./test",
            "sh -c serve",
            "[ $(id -u) = 0 ]",
            "trap serve EXIT",
            "for i in {1..9}; do sleep 1; done",
            "for i in $(seq 100000); do :; done",
            "for i in $(seq -w 10); do sleep 1; done",
            "echo > /dev/tcp/localhost/80",
            "n=%DELAY% && sleep $n",
            "touch /a; cat -n /a",
            "[ /a -nt /b ]",
            "printf %s a > /a; [ $(cat /a) = a ]",
        ] {
            assert!(!of(script).is_predictable(), "{script}");
        }
    }
}
