//! Replaces the values of variables in commands and messages by stand-ins such as `%PASSWORD%`.
//! A command keeps the words that decide how the simulated shell runs it, such as the 5 of
//! `sleep 5`.

use clustersim_base::{SortedMap, SortedSet};

use super::template::{Filled, Use, stand_in};
use crate::docker::host::Act;
use crate::docker::signal::Signal;
use crate::docker::spec::DockerVersion;
use crate::shell::tools;

/// The words after which a command begins, besides a shell's `-c`.
const BEFORE_COMMANDS: [&str; 11] =
    ["CMD", "CMD-SHELL", "if", "then", "elif", "else", "while", "until", "do", "exec", "!"];
/// The words that can begin a command, besides those above and the names of tools.
const BUILT_IN: [&str; 11] = ["NONE", "bash", "break", "done", "exit", "fi", "for", "return", "set", "trap", "wait"];
/// The commands whose numbers decide when and how they end.
const WITH_NUMBERS: [&str; 8] = ["dd", "exit", "kill", "return", "seq", "sleep", "timeout", "usleep"];
const COMPARISONS: [&str; 6] = ["-eq", "-ne", "-lt", "-le", "-gt", "-ge"];
/// The characters around words that belong to the syntax of a shell.
const SYNTAX: [char; 7] = ['"', '\'', ';', '&', '|', '(', ')'];

/// How much of the text around a value decides about it, in bytes.
const NEAR: usize = 200;

fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|letter: char| letter.is_whitespace() || SYNTAX.contains(&letter)).filter(|word| !word.is_empty())
}

fn is_program(word: &str) -> bool {
    let name = word.strip_prefix("/bin/").or(word.strip_prefix("/usr/bin/")).unwrap_or(word);
    tools::exists(name) || BUILT_IN.contains(&name) || BEFORE_COMMANDS.contains(&name)
}

/// `5`, `0.5`, `30s`, `64M` or `infinity`.
fn is_number(word: &str) -> bool {
    let digits = word.strip_suffix(['s', 'm', 'h', 'd', 'k', 'K', 'M', 'G']).unwrap_or(word);
    matches!(word, "inf" | "infinity")
        || !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
}

/// The words so far of the simple command that is open at the end of a text.
fn open_command(text: &str) -> Vec<&str> {
    let near = &text[text.ceil_char_boundary(text.len().saturating_sub(NEAR))..];
    let open = near.rsplit([';', '&', '|', '(', '{', '`', '\n']).next().unwrap_or_default();
    let mut found: Vec<&str> = Vec::new();
    for word in words(open) {
        let is_shell = found.first().is_some_and(|program| program.ends_with("sh"));
        if is_shell && word.starts_with('-') && word.ends_with('c') {
            found.clear();
        } else if !found.is_empty() || !BEFORE_COMMANDS.contains(&word) {
            found.push(word);
        }
    }
    found
}

/// Builds a command line from the texts of the file and the values of variables.
struct Line<'a> {
    shown: String,
    /// The words that the file itself has.
    written: SortedSet<&'a str>,
    /// Equal values get the same stand-in, so that they still compare as equal.
    names: SortedMap<&'a str, &'a str>,
}

impl<'a> Line<'a> {
    /// Whether the simulated shell needs this word, which is followed by `after`.
    fn needs(&self, word: &str, after: &str) -> bool {
        let open = open_command(&self.shown);
        let Some(program) = open.first().and_then(|path| path.rsplit('/').next()) else { return is_program(word) };
        let after = &after[..after.floor_char_boundary(NEAR)];
        match program {
            "test" | "[" | "[[" => {
                let mut neighbours = open.last().copied().into_iter().chain(words(after).next());
                self.written.contains(word) || is_number(word) && neighbours.any(|it| COMPARISONS.contains(&it))
            }
            "kill" | "trap" if Signal::parse(word).is_some() => true,
            // A counter, as in `tries=3;`.
            _ if open.len() == 1 && program.ends_with('=') => {
                is_number(word) && word.len() <= 3 && after.starts_with([';', '\n'])
            }
            _ => is_number(word) && WITH_NUMBERS.contains(&program),
        }
    }

    fn value(&mut self, name: &'a str, value: &'a str, after: &str) {
        let hidden = stand_in(self.names.entry(value).or_insert(name));
        let is_script = value.contains(' ') && words(value).next().is_some_and(|first| self.needs(first, ""));
        if !is_script {
            let shown = if self.needs(value, after) { value } else { &hidden };
            return self.shown.push_str(shown);
        }
        // The value is a command line of its own, which begins with a simulated program.
        let mut end = 0;
        for piece in value.split_inclusive(char::is_whitespace) {
            end += piece.len();
            let (opening, rest) = piece.split_at(piece.len() - piece.trim_start_matches(SYNTAX).len());
            let (word, closing) = rest.split_at(rest.trim_end().trim_end_matches(SYNTAX).len());
            self.shown.push_str(opening);
            let is_option = word.len() <= 3 && word.starts_with('-');
            let is_plain = is_option || matches!(word, "" | "]" | "=" | "!=" | ">" | "/dev/null");
            let shown = if is_plain || self.needs(word, &value[end..]) { word } else { &hidden };
            self.shown.extend([shown, closing]);
        }
    }
}

/// The texts of the file between the values: one more than there are values.
fn written(filled: &Filled) -> impl Iterator<Item = &str> {
    let starts = [0].into_iter().chain(filled.uses.iter().map(|used| used.range.end));
    let ends = filled.uses.iter().map(|used| used.range.start).chain([filled.text.len()]);
    starts.zip(ends).map(|(start, end)| &filled.text[start..end])
}

/// Conceals the values in the items of a command. `before` has the words that precede them.
pub fn command(before: &str, items: &[Filled]) -> Vec<String> {
    let literal = items.iter().flat_map(written).flat_map(words).collect();
    let mut line = Line { shown: before.to_owned(), written: literal, names: SortedMap::new() };
    let mut shown = Vec::new();
    for (index, item) in items.iter().enumerate() {
        let start = line.shown.len();
        let mut texts = written(item);
        line.shown.extend(texts.next());
        for (Use { name, range }, after) in item.uses.iter().zip(texts) {
            let next = items.get(index + 1).filter(|_| after.is_empty()).map_or(after, |next| &next.text);
            line.value(name, &item.text[range.clone()], next);
            line.shown.push_str(after);
        }
        shown.push(line.shown[start..].to_owned());
        line.shown.push(' ');
    }
    shown
}

/// Conceals the values in a `docker` command. Only the commands that pass text on to a container,
/// a build or a registry can have values that a run doesn't need. They keep `names`, and the values
/// without which they would be refused.
pub fn step(filled: &Filled, names: &[String]) -> String {
    const PASSING: [&str; 6] = ["build", "commit", "create", "exec", "login", "run"];
    /// Each value costs a parse of the line.
    const MOST_TRIED: usize = 20;
    let is_valid = |line: &str| Act::parse(line, DockerVersion::Current).is_ok();
    let concealed = |uses: Vec<Use>| command("", &[Filled { text: filled.text.clone(), uses }]).concat();
    if !is_valid(&filled.text) {
        return filled.concealed();
    }
    if !words(&filled.text).any(|word| PASSING.contains(&word)) {
        return filled.text.clone();
    }
    let is_needed = |index: usize, used: &Use| {
        names.iter().any(|name| *name == filled.text[used.range.clone()])
            || index < MOST_TRIED && !is_valid(&concealed(vec![used.clone()]))
    };
    let uses = filled.uses.iter().enumerate().filter(|(index, used)| !is_needed(*index, used));
    concealed(uses.map(|(_, used)| used.clone()).collect())
}

/// Conceals the values of several texts in a message.
pub fn messages<'a>(text: String, all: impl IntoIterator<Item = &'a Filled>) -> String {
    all.into_iter().fold(text, |text, filled| message(&text, filled))
}

/// Conceals the values of a text in a message that may quote it, or parts of it in any case.
fn message(message: &str, filled: &Filled) -> String {
    const LONGEST: usize = 400;
    let is_part = |letter: char| letter.is_alphanumeric() || matches!(letter, '%' | '_');
    let value = |used: &Use| &filled.text[used.range.clone()];
    let mut message = replace_word(message, &filled.text, &filled.concealed());
    message.truncate(message.floor_char_boundary(LONGEST));
    let values: SortedMap<&str, &str> = filled.uses.iter().map(|used| (value(used), used.name.as_str())).collect();
    for (value, name) in values.iter().rev() {
        message = replace_word(&message, value, &stand_in(name));
        let lower = value.to_lowercase();
        let parts = message.split(|letter| !is_part(letter)).filter(|part| part.len() >= 3);
        for part in parts.filter(|part| lower.contains(&part.to_lowercase())).map(str::to_owned).collect::<Vec<_>>() {
            message = replace_word(&message, &part, &stand_in(name));
        }
        message.truncate(message.floor_char_boundary(2 * LONGEST));
    }
    message
}

/// Replaces a text where it is not a part of a longer word or of a stand-in.
fn replace_word(text: &str, word: &str, by: &str) -> String {
    let is_part = |letter: char| letter.is_alphanumeric() || matches!(letter, '%' | '_');
    let (mut result, mut at) = (String::new(), 0);
    for (start, _) in text.match_indices(word) {
        let end = start + word.len();
        if !text[..start].ends_with(is_part) && !text[end..].starts_with(is_part) {
            result.extend([&text[at..start], by]);
            at = end;
        }
    }
    result + &text[at..]
}
