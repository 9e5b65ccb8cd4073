//! The tools of a container whose [interior](super::interior) is known, with the output of busybox.
//! Any other program or option fails, and says that it is not simulated.

use clustersim_base::time::EPOCH_UNIX_SECONDS;
use clustersim_base::{Duration, Order, Time};
use clustersim_objects::pod::surroundings::{UNKNOWN, below};

use super::expand::Variables;
use super::interior::Inside;
use super::network;
use super::syntax::{Errors, Simple};
use super::tools::{self, Effect, Files};
use crate::docker::images::written::size_of;

/// The tools, with the letters of their options. `None`: any words are operands.
const TOOLS: [(&str, Option<&str>); 30] = [
    ("[", None),
    ("cat", Some("")),
    ("cp", Some("f")),
    ("date", Some("u")),
    ("echo", None),
    ("env", Some("")),
    ("false", None),
    ("grep", Some("EFciqv")),
    ("head", Some("n")),
    ("hostname", Some("")),
    ("id", Some("gu")),
    ("kill", None),
    ("ls", Some("1Aahlp")),
    ("mkdir", Some("p")),
    ("mv", Some("f")),
    ("printenv", Some("")),
    ("printf", None),
    ("pwd", Some("")),
    ("rm", Some("Rfr")),
    ("seq", None),
    ("sleep", None),
    ("sort", Some("")),
    ("tail", Some("Ffn")),
    ("test", None),
    ("touch", Some("")),
    ("true", None),
    ("uname", Some("s")),
    ("usleep", None),
    ("wc", Some("clw")),
    ("whoami", Some("")),
];
/// The tools whose exit code does not depend on the text that they pass on.
const PASSING: [&str; 6] = ["cat", "echo", "head", "printf", "sort", "tail"];
/// The further tools of a container that a client of the Engine API has started.
const FURTHER: [&str; 4] = ["chmod", "chown", "dd", "sync"];
const MISSING: &str = "No such file or directory";

/// One call of a tool.
struct Call<'a> {
    name: &'a str,
    options: String,
    operands: Vec<&'a str>,
    /// The number after `-n`.
    lines: usize,
    inside: &'a Inside,
    variables: &'a Variables,
    files: &'a mut Files,
    effect: Effect,
}

fn name_of(path: &str) -> &str {
    ["/bin/", "/usr/bin/"].iter().find_map(|folder| path.strip_prefix(folder)).unwrap_or(path)
}

/// Whether a client of the Engine API can run this program.
pub fn is_tool(path: &str) -> bool {
    TOOLS.iter().any(|(tool, _)| *tool == name_of(path)) || FURTHER.contains(&name_of(path))
}

/// Runs a tool. `simple` says where its output and its errors go.
pub(super) fn run(
    words: &[String],
    simple: &Simple,
    inside: &Inside,
    variables: &Variables,
    files: &mut Files,
) -> Effect {
    let path = words.first().map_or("", String::as_str);
    let name = name_of(path);
    // Words don't keep their quotes, so only those that are paths can be patterns.
    let takes_paths = matches!(name, "cat" | "cp" | "head" | "ls" | "mv" | "rm" | "sort" | "tail" | "wc");
    let words = &if name == "grep" || network::TOOLS.contains(&name) {
        words.to_vec()
    } else {
        inside.with_matches(words, takes_paths, variables, files)
    };
    let effect = Effect { after: Duration::from_millis(1), ..Effect::default() };
    let (options, operands, before) = (String::new(), Vec::new(), inside.errors.borrow().len());
    let mut call = Call { name, options, operands, lines: 10, inside, variables, files, effect };
    if !PASSING.contains(&name) && words.iter().any(|word| word.contains(UNKNOWN)) {
        inside.has_gap.set(true);
    }
    let is_further = FURTHER.contains(&name) || name == "tail" && words.iter().any(|word| word == "/dev/zero");
    let arguments = words.get(1..).unwrap_or_default();
    let online = if inside.network.get().is_some() { &network::TOOLS[..] } else { &[] };
    let is_known = if online.contains(&name) {
        let mut save = |path: &str, text: String| {
            let path = inside.resolve(path, variables);
            if !path.starts_with("/dev/") && !variables.mounts.is_read_only(&path) {
                call.files.insert(path, text);
            }
        };
        network::run(name, arguments, inside, &mut save).map(|effect| call.effect = effect).is_some()
    } else if name == "dd"
        && inside.streams.is_some()
        && let Some(source) = arguments.iter().find_map(|word| word.strip_prefix("if="))
        && !source.starts_with("/dev/")
        && inside.file(&inside.resolve(source, variables), call.files).is_none()
    {
        call.fail(source, MISSING);
        true
    } else if is_further && inside.streams.is_some() {
        tools::run(words, call.files, &variables.mounts).map(|effect| call.effect = effect).is_some()
    } else {
        call.read(arguments).and_then(|()| call.run(words)).is_some()
    };
    let (mut effect, mut errors) = (call.effect, inside.errors.borrow_mut());
    match simple.errors {
        Errors::Shown => {}
        Errors::Output => effect.output.push_str(&errors.split_off(before)),
        Errors::Dropped => errors.truncate(before),
    }
    if simple.prints_to_errors {
        errors.push_str(&std::mem::take(&mut effect.output));
    }
    if !is_known {
        inside.has_gap.set(true);
        effect.code = 127;
        let tools = [&TOOLS.map(|it| it.0)[..], online].concat();
        errors.push_str(&match tools.contains(&name) {
            true => format!("{name}: these arguments are not simulated\n"),
            false => {
                format!("{path}: this program is not simulated (there are sh, {})\n", tools.join(", "))
            }
        });
    }
    effect
}

impl<'a> Call<'a> {
    fn read(&mut self, arguments: &'a [String]) -> Option<()> {
        let letters = TOOLS.iter().find(|(name, _)| *name == self.name)?.1;
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            match word.strip_prefix('-').filter(|options| !options.is_empty()).zip(letters) {
                None => self.operands.push(word),
                Some(("n", letters)) if letters.contains('n') => self.lines = words.next()?.parse().ok()?,
                Some((number, letters)) if letters.contains('n') && number.ends_with(char::is_numeric) => {
                    self.lines = number.trim_start_matches('n').parse().ok()?;
                }
                Some((options, letters)) if options.chars().all(|it| letters.contains(it)) => self.options += options,
                Some(_) => return None,
            }
        }
        Some(())
    }

    fn has(&self, letters: &str) -> bool {
        self.options.contains(|option| letters.contains(option))
    }

    /// In bytes. A client's container may have files of which only the size is known.
    fn size(&self, text: &str) -> usize {
        if self.inside.streams.is_some() { size_of(text) as usize } else { text.len() }
    }

    fn line(&mut self, text: impl std::fmt::Display) {
        self.effect.output.push_str(&format!("{text}\n"));
    }

    fn fail(&mut self, path: &str, why: &str) {
        self.inside.complain(&format!("{}: {path}: {why}", self.name));
        self.effect.code = 1;
    }

    /// `None` if the call is not simulated.
    fn run(&mut self, words: &[String]) -> Option<()> {
        let (inside, variables, operands) = (self.inside, self.variables, self.operands.clone());
        match (self.name, &operands[..]) {
            ("cat", paths) => self.effect.output = self.text(paths),
            ("env" | "printenv", []) => variables.named.iter().for_each(|(name, it)| self.line(format!("{name}={it}"))),
            ("printenv", names) => {
                for name in names {
                    let value = variables.named.get(*name);
                    inside.has_gap.set(inside.has_gap.get() || (value.is_none() && inside.unset(name).is_some()));
                    self.effect.code |= i32::from(value.is_none());
                    value.into_iter().for_each(|value| self.line(value));
                }
            }
            ("hostname", []) => self.effect.output = inside.file("/etc/hostname", self.files)?.to_owned(),
            ("pwd", []) => self.line(inside.resolve(".", variables)),
            ("id" | "whoami", []) => self.identity(),
            ("date", []) => self.date("+%a %b %e %T UTC %Y")?,
            ("date", [format]) => self.date(format)?,
            ("ls", []) => self.list(".", false),
            ("ls", paths) => paths.iter().for_each(|path| self.list(path, paths.len() > 1)),
            ("grep", [pattern, paths @ ..]) if paths.len() < 2 => self.grep(pattern, paths)?,
            ("tail", _) if self.has("fF") => {
                inside.has_gap.set(inside.has_gap.get() || operands != ["/dev/null"]);
                self.effect.after = Duration::MAX;
            }
            ("head" | "tail" | "sort", paths) if paths.len() < 2 => {
                let text = self.text(paths);
                let mut lines: Vec<&str> = text.lines().collect();
                match self.name {
                    "head" => lines.truncate(self.lines),
                    "tail" => drop(lines.drain(..lines.len().saturating_sub(self.lines))),
                    _ => lines.order(),
                }
                lines.into_iter().for_each(|line| self.line(line));
            }
            ("wc", paths) if paths.len() < 2 && self.options.len() == 1 => {
                let text = self.text(paths);
                let counts = [("l", text.matches('\n').count()), ("w", text.split_whitespace().count())];
                let count = counts.iter().find(|(option, _)| self.has(option)).map_or(self.size(&text), |it| it.1);
                self.line(format!("{count} {}", paths.concat()).trim_end());
            }
            ("printf", [format, values @ ..]) => self.effect.output = printf(format, values)?,
            ("test", test) | ("[", [test @ .., "]"]) => self.effect.code = i32::from(!self.test(test)?),
            ("touch" | "mkdir" | "rm", paths) => paths.iter().for_each(|path| self.change(path)),
            ("cp" | "mv", [from, to]) => self.copy(from, to),
            ("uname", []) => self.line("Linux"),
            // A session has none of the container's processes.
            ("kill", _) if inside.interior.is_session => return None,
            ("echo" | "true" | "false" | "sleep" | "usleep" | "seq" | "kill", _) => {
                self.effect = tools::run(words, self.files, &variables.mounts)?
            }
            _ => return None,
        }
        Some(())
    }

    /// The content of these files, or else the input.
    fn text(&mut self, paths: &[&str]) -> String {
        let (inside, mut text) = (self.inside, String::new());
        if matches!(paths, [] | ["-"]) {
            let input = inside.input.take().or_else(|| inside.streams.as_ref()?.rest());
            inside.lacked_input.set(inside.lacked_input.get() || input.is_none());
            text = input.unwrap_or_default();
        }
        for path in paths.iter().filter(|path| **path != "-") {
            let whole = inside.resolve(path, self.variables);
            if let Some(content) = inside.file(&whole, self.files) {
                text.push_str(content);
                if inside.streams.is_some() && content.contains('\0') {
                    inside.gap(&format!("only the size of {path} is known"));
                }
            } else {
                let is_folder = inside.folder(&whole, self.files).is_some();
                self.fail(path, if is_folder { "Is a directory" } else { MISSING });
            }
        }
        inside.has_gap.set(inside.has_gap.get() || (self.name == "wc" && text.contains(UNKNOWN)));
        text
    }

    fn identity(&mut self) {
        let (user, group) = (self.inside.interior.user, self.inside.interior.group);
        if user.is_none() {
            self.inside.gap("the user of the image is not known, so root is assumed");
        }
        let named = |id: u64| if id == 0 { "0(root)".to_owned() } else { id.to_string() };
        match (self.name, user.unwrap_or(0)) {
            ("whoami", 0) => self.line("root"),
            ("whoami", user) => {
                self.inside.gap("the accounts of the image are not known");
                self.fail(&user.to_string(), "unknown uid");
            }
            (_, user) if self.has("u") => self.line(user),
            _ if self.has("g") => self.line(group),
            (_, user) => self.line(format!("uid={} gid={}", named(user), named(group))),
        }
    }

    fn date(&mut self, format: &str) -> Option<()> {
        let Some(started) = self.inside.interior.started else {
            self.line(UNKNOWN);
            return Some(());
        };
        let now = started + self.inside.now.get().since(Time::ZERO);
        let (text, unix) = (now.to_rfc3339(), now.since(Time::ZERO).as_secs() + EPOCH_UNIX_SECONDS as u64);
        let third = |names: &'static str, number: usize| names.get(3 * number..3 * number + 3);
        let month = third("JanFebMarAprMayJunJulAugSepOctNovDec", text.get(5..7)?.parse::<usize>().ok()? - 1)?;
        let weekday = third("ThuFriSatSunMonTueWed", (unix / 86_400 % 7) as usize)?;
        let mut shown = format.strip_prefix('+')?.replace("%s", &unix.to_string()).replace("%a", weekday);
        shown = shown.replace("%b", month).replace("%e", &format!("{:>2}", text.get(8..10)?.trim_start_matches('0')));
        let parts = [("%F", 0..10), ("%T", 11..19), ("%Y", 0..4), ("%m", 5..7), ("%d", 8..10), ("%H", 11..13)];
        for (letter, range) in parts.into_iter().chain([("%M", 14..16), ("%S", 17..19)]) {
            shown = shown.replace(letter, text.get(range)?);
        }
        (!shown.contains('%')).then(|| self.line(shown))
    }

    fn list(&mut self, path: &str, has_heading: bool) {
        let (inside, whole) = (self.inside, self.inside.resolve(path, self.variables));
        let is_file = inside.file(&whole, self.files).is_some();
        if !is_file {
            inside.rely_on_absence(&whole);
        }
        let names: Vec<(String, String)> = match inside.entries(&whole, self.files) {
            Some(names) => {
                self.effect.output.extend(has_heading.then(|| format!("{path}:\n")));
                let shown = names.iter().filter(|name| self.has("aA") || !name.starts_with('.'));
                shown.map(|name| (name.clone(), format!("{}/{name}", whole.trim_end_matches('/')))).collect()
            }
            None if is_file => vec![(path.to_owned(), whole)],
            None => return self.fail(path, MISSING),
        };
        for (name, whole) in names {
            // Modes, owners and times are not simulated.
            match inside.file(&whole, self.files).map(|text| self.size(text)) {
                None if self.has("p") && !self.has("l") => self.line(name + "/"),
                _ if !self.has("l") => self.line(name),
                Some(size) => self.line(format!("-????????? {size:>9} {name}")),
                None => self.line(format!("d????????? {:>9} {name}", "?")),
            }
        }
    }

    fn grep(&mut self, pattern: &str, paths: &[&str]) -> Option<()> {
        // In a basic expression, these letters are special only after a backslash.
        let swap = |text: String, it: char| {
            let escaped = format!("\\{it}");
            text.split(&escaped).map(|part| part.replace(it, &escaped)).collect::<Vec<_>>().join(&it.to_string())
        };
        let pattern = match () {
            () if self.has("F") => regex_lite::escape(pattern),
            () if self.has("E") => pattern.to_owned(),
            () => "+?|(){}".chars().fold(pattern.to_owned(), swap),
        };
        let expression = regex_lite::RegexBuilder::new(&pattern).case_insensitive(self.has("i")).build().ok()?;
        let text = self.text(paths);
        let found: Vec<&str> = text.lines().filter(|line| expression.is_match(line) != self.has("v")).collect();
        self.effect.code = if self.effect.code == 0 { i32::from(found.is_empty()) } else { 2 };
        // An unknown value may match or not. The exit code is still certain if known text matches.
        if text.contains(UNKNOWN) && self.inside.interior.started.is_none() {
            let is_certain = |line: &&str| match line.split_once(UNKNOWN) {
                Some((known, _)) => !self.has("v") && !pattern.contains('$') && expression.is_match(known),
                None => true,
            };
            self.inside.has_gap.set(self.inside.has_gap.get() || !found.iter().any(is_certain));
            self.line(UNKNOWN);
        }
        match () {
            () if self.has("q") => {}
            () if self.has("c") => self.line(found.len()),
            () => found.into_iter().for_each(|line| self.line(line)),
        }
        Some(())
    }

    fn test(&mut self, words: &[&str]) -> Option<bool> {
        Some(match words {
            ["!", rest @ ..] => !self.test(rest)?,
            [option @ ("-e" | "-f" | "-r" | "-s" | "-d"), path] => {
                let whole = self.inside.resolve(path, self.variables);
                match self.inside.file(&whole, self.files) {
                    Some(content) => *option != "-d" && (*option != "-s" || !content.is_empty()),
                    None => self.inside.folder(&whole, self.files).is_some() && *option != "-f",
                }
            }
            [] | [_] | ["-z" | "-n", _] | [_, "=" | "==" | "!=", _] => tools::condition(words, self.files),
            [left, "-eq" | "-ne" | "-lt" | "-le" | "-gt" | "-ge", right] => {
                left.parse::<i64>().and(right.parse::<i64>()).ok().map(|_| tools::condition(words, self.files))?
            }
            _ => match words.iter().position(|it| *it == "-o").or(words.iter().position(|it| *it == "-a")) {
                Some(at) if words.len() > 32 || at == 0 => return None,
                Some(at) if words[at] == "-o" => self.test(&words[..at])? || self.test(&words[at + 1..])?,
                at => self.test(&words[..at?])? && self.test(&words[at? + 1..])?,
            },
        })
    }

    /// The absolute form of a path that may be changed.
    fn writable(&mut self, path: &str) -> Option<String> {
        let whole = self.inside.resolve(path, self.variables);
        if self.variables.mounts.is_read_only(&whole) || self.inside.interior.files.contains_key(&whole) {
            self.fail(path, "Read-only file system");
            return None;
        }
        Some(whole)
    }

    fn change(&mut self, path: &str) {
        let exists = self.inside.entries(&self.inside.resolve(path, self.variables), self.files).is_some();
        if exists && self.name == "mkdir" {
            if !self.has("p") {
                self.fail(path, "File exists");
            }
            return;
        }
        let Some(whole) = self.writable(path) else { return };
        let parent = whole.rsplit_once('/').map_or("", |(parent, _)| parent);
        let needs_parent = self.name == "mkdir" && !self.has("p") && self.inside.streams.is_some();
        match self.name {
            _ if needs_parent && self.inside.folder(parent, self.files).is_none() => self.fail(path, MISSING),
            "mkdir" => drop(self.files.insert(whole + "/", String::new())),
            "touch" if exists => {}
            "touch" => _ = self.files.entry(whole).or_default(),
            _ if exists && self.has("rR") => self.files.retain(|file, _| below(file, &whole).is_none()),
            _ if exists => self.fail(path, "is a directory"),
            _ if self.files.remove(&whole).is_some() || self.has("f") => {}
            _ => {
                self.inside.rely_on_absence(&whole);
                self.fail(path, MISSING);
            }
        }
    }

    fn copy(&mut self, from: &str, to: &str) {
        let source = self.inside.resolve(from, self.variables);
        let content = self.inside.file(&source, self.files).map(str::to_owned);
        let Some(content) = content else { return drop(self.text(&[from])) };
        let is_folder = self.inside.entries(&self.inside.resolve(to, self.variables), self.files).is_some();
        let name = source.rsplit('/').next().filter(|_| is_folder).unwrap_or_default();
        let Some(target) = self.writable(&format!("{to}/{name}")) else { return };
        if self.name == "cp" || self.writable(from).and_then(|source| self.files.remove(&source)).is_some() {
            self.files.insert(target, content);
        }
    }
}

/// `None` if the format has anything but `%s`, `%d` and `%%`.
fn printf(format: &str, values: &[&str]) -> Option<String> {
    let (format, mut output, mut values) = (tools::unescaped(format), String::new(), values.iter());
    loop {
        let (left, mut letters) = (values.len(), format.chars());
        while let Some(letter) = letters.next() {
            match (letter == '%').then(|| letters.next()) {
                None | Some(Some('%')) => output.push(letter),
                Some(Some('s' | 'd')) => output.push_str(values.next().unwrap_or(&"")),
                Some(_) => return None,
            }
        }
        if values.len() == 0 || values.len() == left || output.len() > super::expand::LONGEST {
            return Some(output);
        }
    }
}
