//! A small shell with the commands that the recorded cases run, so that files which a `RUN` writes
//! are known as in the real build.

use std::cell::RefCell;

use clustersim_base::{Digest, SortedMap};

use crate::build::Builder;
use crate::build::files::{Changes, Contents, Entry, Found, Layer, Node, Snapshot, clean, digest_of, join};
use crate::build::glob::{Pattern, has_wildcards};
use crate::build::runner::{Done, Execution, Runner};

/// The contents of all files, by digest, and the files of mounted caches, by name.
#[derive(Default)]
pub struct Blobs {
    contents: RefCell<SortedMap<Digest, Vec<u8>>>,
    caches: RefCell<SortedMap<String, Changes>>,
}

impl Blobs {
    /// Keeps a content, and returns a file with it.
    pub fn file(&self, bytes: &[u8]) -> Entry {
        let content = digest_of(bytes);
        self.contents.borrow_mut().insert(content, bytes.to_vec());
        Entry::file(bytes.len() as u64, content)
    }
}

impl Contents for Blobs {
    fn bytes(&self, content: Digest) -> Option<Vec<u8>> {
        self.contents.borrow().get(&content).cloned()
    }
}

/// Runs the commands of `RUN`. Unknown commands are collected, as the case can't be judged.
pub struct Interpreter<'a> {
    pub blobs: &'a Blobs,
    pub unknown: Vec<String>,
}

impl Runner for Interpreter<'_> {
    fn run(&mut self, execution: &Execution) -> Done {
        let mut shell = Shell::new(self.blobs, execution);
        for mount in execution.mounts {
            let target = shell.path(&mount.target);
            let place = |(name, entry): (&String, &Entry)| (join(&target, name), Some(entry.clone()));
            shell.changes.extend(mount.files.iter().map(place));
            let cached = mount.cache.as_ref().and_then(|name| self.blobs.caches.borrow().get(name).cloned());
            shell.changes.extend(cached.unwrap_or_default());
            shell.changes.entry(target).or_insert(Some(Entry::FOLDER));
        }
        let status = shell.command(execution.words, "").status;
        self.unknown.append(&mut shell.unknown);
        // What is below a mount is no part of the image.
        for mount in execution.mounts {
            let target = shell.path(&mount.target);
            let inside = |path: &String| *path == target || path.starts_with(&format!("{target}/"));
            let (files, rest) = std::mem::take(&mut shell.changes).into_iter().partition(|(path, _)| inside(path));
            shell.changes = rest;
            if let Some(name) = &mount.cache {
                self.blobs.caches.borrow_mut().insert(name.clone(), files);
            }
        }
        let Shell { changes, .. } = shell;
        // A file that is written again as it was is no change.
        let is_new = |path: &String, change: &Option<Entry>| match (execution.files.find(path), change) {
            (Found::Entry(old), Some(new)) => !(old.is_folder() && new.is_folder() && old == *new),
            (Found::Missing, None) => false,
            _ => true,
        };
        let changes = changes.into_iter().filter(|(path, change)| is_new(path, change)).collect();
        Done { layer: Layer { changes, ..Layer::default() }, status }
    }

    fn unknown(&mut self, _: usize, key: Digest) -> Digest {
        key
    }
}

/// What a command printed, and its exit status.
#[derive(Default)]
pub struct Output {
    pub text: String,
    pub status: i32,
}

impl Output {
    fn text(text: impl Into<String>) -> Output {
        Output { text: text.into(), status: 0 }
    }

    fn failed(status: i32) -> Output {
        Output { text: String::new(), status }
    }
}

pub struct Shell<'a> {
    blobs: &'a Blobs,
    files: &'a Snapshot,
    changes: Changes,
    variables: Vec<(String, String)>,
    user: String,
    folder: String,
    builder: Builder,
    status: i32,
    /// The status of `exit`.
    ended: Option<i32>,
    pub unknown: Vec<String>,
}

impl<'a> Shell<'a> {
    pub fn new(blobs: &'a Blobs, execution: &Execution<'a>) -> Shell<'a> {
        let working_dir = if execution.working_dir.is_empty() { "/" } else { execution.working_dir };
        let mut variables = execution.variables.to_vec();
        let of_shell = [("HOME", "/"), ("PWD", working_dir), ("SHLVL", "1")];
        variables.extend(of_shell.map(|(name, value)| (name.to_owned(), value.to_owned())));
        if execution.builder == Builder::Classic {
            variables.push(("HOSTNAME".to_owned(), "0123456789ab".to_owned()));
        }
        Shell {
            blobs,
            files: execution.files,
            changes: Changes::new(),
            variables,
            user: execution.user.to_owned(),
            folder: working_dir.to_owned(),
            builder: execution.builder,
            status: 0,
            ended: None,
            unknown: Vec::new(),
        }
    }

    fn path(&self, path: &str) -> String {
        clean(&if path.starts_with('/') { path.to_owned() } else { format!("{}/{path}", self.folder) })
    }

    fn find(&self, path: &str) -> Option<Entry> {
        let above = std::iter::successors(Some(path), |path| path.rsplit_once('/').map(|(above, _)| above));
        if above.into_iter().any(|above| self.changes.get(above) == Some(&None)) {
            return None;
        }
        match (self.changes.get(path), self.files.find(path)) {
            (Some(change), _) => change.clone(),
            (None, Found::Entry(entry)) => Some(entry),
            (None, Found::Missing | Found::Unknown) => None,
        }
    }

    fn read(&self, path: &str) -> Option<Vec<u8>> {
        let mut path = self.path(path);
        loop {
            match self.find(&path)?.node {
                Node::File { content, .. } => return self.blobs.bytes(content),
                Node::Link(target) if target.starts_with('/') => path = clean(&target),
                Node::Link(target) => path = clean(&format!("{path}/../{target}")),
                Node::Folder | Node::Unknown(_) => return None,
            }
        }
    }

    fn write(&mut self, path: &str, entry: Entry) {
        let (uid, gid) = self.ids();
        let path = self.path(path);
        self.changes.insert(path, Some(Entry { uid, gid, ..entry }));
    }

    fn ids(&self) -> (u32, u32) {
        match self.user.as_str() {
            "" | "root" | "0" | "0:0" => (0, 0),
            "app" => (1000, 1000),
            other => (other.split(':').next().and_then(|uid| uid.parse().ok()).unwrap_or(0), 1000),
        }
    }

    /// All paths below a folder, in alphabetical order.
    fn below(&self, folder: &str) -> Vec<String> {
        let old = self.files.below(folder).unwrap_or_default().into_keys().map(|name| join(folder, &name));
        let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        let new = self.changes.keys().filter(|path| path.starts_with(&prefix) || *path == folder).cloned();
        let all: clustersim_base::SortedSet<String> = old.chain(new).collect();
        all.into_iter().filter(|path| self.find(path).is_some()).collect()
    }

    /// Runs a script: pipelines joined by `;`, `&&` and `||`.
    pub fn script(&mut self, script: &str) -> Output {
        let mut text = String::new();
        let mut operator = ";".to_owned();
        let mut pipeline: Vec<Vec<String>> = vec![Vec::new()];
        for token in tokens(script).into_iter().chain([";".to_owned()]) {
            match token.as_str() {
                "|" => pipeline.push(Vec::new()),
                ";" | "&&" | "||" => {
                    let commands = std::mem::replace(&mut pipeline, vec![Vec::new()]);
                    let runs = match operator.as_str() {
                        "&&" => self.status == 0,
                        "||" => self.status != 0,
                        _ => true,
                    };
                    if runs && commands.iter().any(|command| !command.is_empty()) {
                        let mut input = String::new();
                        for command in commands {
                            let output = self.redirected(&command, &input);
                            self.status = output.status;
                            input = output.text;
                        }
                        text.push_str(&input);
                    }
                    if let Some(status) = self.ended {
                        return Output { text, status };
                    }
                    operator = token;
                }
                _ => pipeline.last_mut().expect("a pipeline has a command").push(token),
            }
        }
        Output { text, status: self.status }
    }

    fn redirected(&mut self, command: &[String], input: &str) -> Output {
        let (mut words, mut target, mut append, mut input) = (Vec::new(), None, false, input.to_owned());
        let mut rest = command.iter();
        while let Some(word) = rest.next() {
            match word.as_str() {
                ">" | ">>" => (target, append) = (rest.next().map(|path| self.expand(path).concat()), word == ">>"),
                "<" => {
                    let path = rest.next().map(|path| self.expand(path).concat()).unwrap_or_default();
                    input = String::from_utf8_lossy(&self.read(&path).unwrap_or_default()).into_owned();
                }
                "2>" | "2>&1" => drop((word == "2>").then(|| rest.next())),
                _ => words.extend(self.expand(word)),
            }
        }
        let mut output = self.command(&words, &input);
        if let Some(target) = target {
            let old = if append { self.read(&target).unwrap_or_default() } else { Vec::new() };
            if target != "/dev/null" {
                let file = self.blobs.file(&[old, output.text.into_bytes()].concat());
                self.write(&target, file);
            }
            output.text = String::new();
        }
        output
    }

    /// Expands variables, quotes and wildcards of a word.
    fn expand(&mut self, word: &str) -> Vec<String> {
        let mut text = String::new();
        let mut quote = None;
        let mut quoted = false;
        let mut letters = word.chars().peekable();
        while let Some(letter) = letters.next() {
            match letter {
                '\'' | '"' if quote.is_none() => (quote, quoted) = (Some(letter), true),
                _ if quote == Some(letter) => quote = None,
                '\\' if quote != Some('\'') => text.extend(letters.next()),
                '$' if quote != Some('\'') => {
                    let braces = letters.next_if_eq(&'{').is_some();
                    let mut name = String::new();
                    while let Some(letter) =
                        letters.next_if(|letter| letter.is_alphanumeric() || "_?".contains(*letter))
                    {
                        name.push(letter);
                    }
                    if braces {
                        letters.by_ref().find(|letter| *letter == '}');
                    }
                    let value = self.variables.iter().rev().find(|(key, _)| *key == name);
                    text.push_str(&value.map_or_else(String::new, |(_, value)| value.clone()));
                }
                _ => text.push(letter),
            }
        }
        if !quoted && has_wildcards(&text) && !text.contains('=') {
            let pattern = Pattern::new(&self.path(&text)).expect("the pattern is valid");
            let found: Vec<String> = self.below("").into_iter().filter(|path| pattern.matches(path)).collect();
            if !found.is_empty() {
                return found.into_iter().map(|path| format!("/{path}")).collect();
            }
        }
        if text.is_empty() && !quoted { Vec::new() } else { vec![text] }
    }

    /// Runs a command with its words expanded.
    pub fn command(&mut self, words: &[String], input: &str) -> Output {
        let Some((name, arguments)) = words.split_first() else { return Output::default() };
        let is_flag = |word: &&String| word.starts_with('-') && word.len() > 1;
        let flags: String = arguments.iter().filter(is_flag).map(|flag| flag.trim_start_matches('-')).collect();
        let plain: Vec<String> = arguments.iter().filter(|word| !is_flag(word)).cloned().collect();
        match name.rsplit('/').next().unwrap_or_default() {
            "sh" => match plain.first() {
                Some(script) if flags.contains('c') => self.script(script),
                Some(file) => {
                    let script = String::from_utf8_lossy(&self.read(file).unwrap_or_default()).into_owned();
                    self.script(&script)
                }
                None => Output::default(),
            },
            "true" | ":" | "sleep" | "set" | "sync" => Output::default(),
            "false" => Output::failed(1),
            "exit" => {
                let status = plain.first().and_then(|status| status.parse().ok()).unwrap_or(self.status);
                self.ended = Some(status);
                Output::failed(status)
            }
            "echo" => {
                let (line, end) = match arguments.split_first() {
                    Some((flag, rest)) if flag == "-n" => (rest, ""),
                    _ => (arguments, "\n"),
                };
                Output::text(line.join(" ") + end)
            }
            "printf" => {
                let mut text = plain.first().cloned().unwrap_or_default().replace("\\n", "\n");
                for value in plain.iter().skip(1) {
                    text = text.replacen("%s", value, 1);
                }
                Output::text(text)
            }
            "cat" if plain.is_empty() => Output::text(input),
            "cat" => {
                let files: Option<Vec<Vec<u8>>> = plain.iter().map(|path| self.read(path)).collect();
                files.map_or(Output::failed(1), |files| Output::text(String::from_utf8_lossy(&files.concat())))
            }
            "sort" => {
                let mut lines: Vec<&str> = input.lines().collect();
                lines.sort_unstable();
                Output::text(lines.iter().map(|line| format!("{line}\n")).collect::<String>())
            }
            "grep" => {
                let pattern = plain.first().cloned().unwrap_or_default();
                let text = match plain.get(1) {
                    Some(path) => String::from_utf8_lossy(&self.read(path).unwrap_or_default()).into_owned(),
                    None => input.to_owned(),
                };
                let fits = |line: &&str| line.contains(&pattern) != flags.contains('v');
                let found: String = text.lines().filter(fits).map(|line| format!("{line}\n")).collect();
                Output { status: i32::from(found.is_empty()), text: found }
            }
            "env" => {
                let mut shown: SortedMap<&str, &str> = SortedMap::new();
                shown.extend(self.variables.iter().map(|(name, value)| (name.as_str(), value.as_str())));
                Output::text(shown.iter().map(|(name, value)| format!("{name}={value}\n")).collect::<String>())
            }
            "id" => Output::text(self.id(&flags)),
            "whoami" => Output::text(if self.ids().0 == 0 { "root\n" } else { "app\n" }),
            "pwd" => Output::text(format!("{}\n", self.folder)),
            "cd" => {
                self.folder = format!("/{}", self.path(plain.first().map_or("/", String::as_str)));
                Output::default()
            }
            "export" => {
                self.variables
                    .extend(plain.iter().filter_map(|pair| pair.split_once('=')).map(|(a, b)| (a.into(), b.into())));
                Output::default()
            }
            "mkdir" => {
                for path in &plain {
                    let path = self.path(path);
                    let above: Vec<usize> = path.match_indices('/').map(|(at, _)| at).chain([path.len()]).collect();
                    for end in above {
                        if self.find(&path[..end]).is_none() {
                            self.write(&format!("/{}", &path[..end]), Entry::FOLDER);
                        }
                    }
                }
                Output::default()
            }
            "touch" => {
                for path in &plain {
                    let entry = self.find(&self.path(path)).unwrap_or_else(|| self.blobs.file(b""));
                    self.write(path, entry);
                }
                Output::default()
            }
            "rm" | "rmdir" => {
                let missing = plain.iter().any(|path| self.find(&self.path(path)).is_none());
                let paths: Vec<String> = plain.iter().map(|path| self.path(path)).collect();
                for path in paths {
                    let inside = format!("{path}/");
                    self.changes.retain(|changed, _| !changed.starts_with(&inside));
                    self.changes.insert(path, None);
                }
                Output::failed(i32::from(missing && !flags.contains('f')))
            }
            "ln" => {
                let [target, path] = plain.as_slice() else { return Output::failed(1) };
                let link = Entry { node: Node::Link(target.clone()), mode: 0o777, uid: 0, gid: 0 };
                let old = self.find(&self.path(target));
                let entry = if flags.contains('s') { Some(link) } else { old };
                entry.map_or(Output::failed(1), |entry| {
                    self.write(path, entry);
                    Output::default()
                })
            }
            "chmod" | "chown" => {
                let value = plain.first().cloned().unwrap_or_default();
                let named: Vec<String> = plain.iter().skip(1).map(|path| self.path(path)).collect();
                for path in named {
                    let paths = if flags.contains('R') { self.below(&path) } else { vec![path] };
                    for path in paths {
                        let Some(mut entry) = self.find(&path) else { return Output::failed(1) };
                        match (name.as_str(), u32::from_str_radix(&value, 8)) {
                            ("chmod", Ok(mode)) => entry.mode = mode,
                            ("chmod", Err(_)) => entry.mode |= 0o111,
                            _ => entry.uid = value.split(':').next().and_then(|uid| uid.parse().ok()).unwrap_or(1000),
                        }
                        self.changes.insert(path, Some(entry));
                    }
                }
                Output::default()
            }
            "cp" | "mv" => {
                let [source, target] = plain.as_slice() else { return Output::failed(1) };
                let Some(entry) = self.find(&self.path(source)) else { return Output::failed(1) };
                let inside = self.find(&self.path(target)).is_some_and(|entry| entry.is_folder());
                let base = source.rsplit('/').next().unwrap_or_default();
                let target = if inside { format!("{target}/{base}") } else { target.clone() };
                self.write(&target, entry);
                if name == "mv" {
                    self.changes.insert(self.path(source), None);
                }
                Output::default()
            }
            "test" | "[" => {
                let plain: Vec<&String> = arguments.iter().filter(|word| *word != "]").collect();
                let holds = match plain.as_slice() {
                    [flag, path] if *flag == "-d" => self.find(&self.path(path)).is_some_and(|entry| entry.is_folder()),
                    [flag, text] if *flag == "-n" => !text.is_empty(),
                    [flag, text] if *flag == "-z" => text.is_empty(),
                    [_, path] => self.find(&self.path(path)).is_some(),
                    [a, operator, b] => (a == b) == (*operator != "!="),
                    [text] => !text.is_empty(),
                    _ => false,
                };
                Output::failed(i32::from(!holds))
            }
            "ls" => {
                let path = self.path(plain.first().map_or(".", String::as_str));
                let Some(entry) = self.find(&path) else { return Output::failed(1) };
                if flags.contains('l') {
                    // The times of files are not known.
                    self.unknown.push(words.join(" "));
                }
                let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
                let names =
                    self.below(&path).into_iter().filter_map(|path| path.strip_prefix(&prefix).map(str::to_owned));
                let hidden = |name: &String| name.starts_with('.') && !flags.contains(['a', 'A']);
                let names = names.filter(|name| !name.contains('/') && !hidden(name));
                match entry.is_folder() {
                    true => Output::text(names.map(|name| format!("{name}\n")).collect::<String>()),
                    false => Output::text(format!("{}\n", plain[0])),
                }
            }
            "find" => self.find_files(arguments),
            "stat" => {
                let format = plain.first().cloned().unwrap_or_default();
                let line = |path: &String| {
                    let entry = self.find(&self.path(path))?;
                    let text = format.replace("%n", path).replace("%u", &entry.uid.to_string());
                    let text = text.replace("%g", &entry.gid.to_string()).replace("%a", &format!("{:o}", entry.mode));
                    Some(text.replace("%s", &entry.size().unwrap_or(0).to_string()) + "\n")
                };
                let lines: Option<String> = plain.iter().skip(1).map(line).collect();
                lines.map_or(Output::failed(1), Output::text)
            }
            "wc" => {
                let text = plain.first().and_then(|path| self.read(path)).unwrap_or_else(|| input.as_bytes().to_vec());
                let count =
                    if flags.contains('c') { text.len() } else { text.iter().filter(|byte| **byte == b'\n').count() };
                Output::text(format!("{count}\n"))
            }
            "head" => {
                let lines: Vec<&str> = input.split_inclusive('\n').take(1).collect();
                Output::text(lines.concat())
            }
            "dd" => {
                let value = |name: &str| plain.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
                let number = |name: &str| -> usize {
                    let text = value(name).unwrap_or("1");
                    let (text, factor) = match text.strip_suffix(['k', 'K']) {
                        Some(text) => (text, 1024),
                        None => text.strip_suffix('M').map_or((text, 1), |text| (text, 1 << 20)),
                    };
                    text.parse::<usize>().unwrap_or(0) * factor
                };
                let file = self.blobs.file(&vec![0; number("bs") * number("count")]);
                if let Some(path) = value("of") {
                    self.write(path, file);
                }
                Output::default()
            }
            other => {
                if self.find(&self.path(name)).is_some() && name.contains('/') {
                    return self.command(&["sh".to_owned(), name.clone()], input);
                }
                self.unknown.push(other.to_owned());
                Output::failed(127)
            }
        }
    }

    fn id(&self, flags: &str) -> String {
        let (uid, gid) = self.ids();
        if flags.contains('u') {
            return format!("{uid}\n");
        }
        let name = |id: u32| match id {
            0 => "0(root)".to_owned(),
            1000 => "1000(app)".to_owned(),
            id => id.to_string(),
        };
        // Only containers of the classic builder have supplementary groups.
        let groups = if self.builder == Builder::Classic { format!(" groups={}", name(gid)) } else { String::new() };
        format!("uid={} gid={}{groups}\n", name(uid), name(gid))
    }

    fn find_files(&self, arguments: &[String]) -> Output {
        let folders = arguments.iter().take_while(|word| !word.starts_with('-'));
        let kind = arguments.iter().position(|word| word == "-type").and_then(|at| arguments.get(at + 1));
        let mut lines = String::new();
        for folder in folders {
            let path = self.path(folder);
            for found in self.below(&path) {
                let entry = self.find(&found).expect("the path was found");
                let fits = match kind.map(String::as_str) {
                    Some("f") => matches!(entry.node, Node::File { .. }),
                    Some("d") => entry.is_folder(),
                    _ => true,
                };
                let rest = found.strip_prefix(&path).unwrap_or(&found);
                if fits {
                    lines.push_str(&format!("{folder}{rest}\n"));
                }
            }
        }
        Output::text(lines)
    }
}

/// Splits a script into words and operators. Quotes stay in the words.
fn tokens(script: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut letters = script.chars().peekable();
    while let Some(letter) = letters.next() {
        if let Some(open) = quote {
            word.push(letter);
            quote = (letter != open).then_some(open);
            continue;
        }
        match letter {
            '\'' | '"' => {
                quote = Some(letter);
                word.push(letter);
            }
            '\\' => word.extend([Some(letter), letters.next()].into_iter().flatten()),
            ' ' | '\t' => tokens.extend((!word.is_empty()).then(|| std::mem::take(&mut word))),
            '>' if word == "2" => {
                word.push('>');
                if letters.next_if_eq(&'&').is_some() {
                    word.push('&');
                    word.extend(letters.next());
                }
                tokens.push(std::mem::take(&mut word));
            }
            ';' | '\n' | '|' | '&' | '>' | '<' => {
                tokens.extend((!word.is_empty()).then(|| std::mem::take(&mut word)));
                let doubled = letter != ';' && letter != '\n' && letters.next_if_eq(&letter).is_some();
                let operator = if letter == '\n' { ';' } else { letter };
                tokens.push(if doubled { format!("{letter}{letter}") } else { operator.to_string() });
            }
            _ => word.push(letter),
        }
    }
    tokens.extend((!word.is_empty()).then_some(word));
    tokens
}
