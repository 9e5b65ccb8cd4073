//! Expansion of words: parameters, command substitution, arithmetic, splitting and patterns.

use std::cell::Cell;
use std::rc::Rc;

use clustersim_base::{SortedMap, SortedSet};
use clustersim_objects::images::{Files, ShellKind};
use clustersim_objects::pod::surroundings::UNKNOWN;

use super::arithmetic::sum;
use super::disk::Disk;
use super::interior::{Inside, is_unknown};
use super::pattern::{Pattern, WILDCARDS, literal};
use super::syntax::{Operator, Part, Word};

/// The longest value, in bytes. A real shell goes on until memory runs out.
pub const LONGEST: usize = 32 << 20;
/// The length of text whose expansion costs as much as a command.
pub(super) const BYTES_PER_COMMAND: u64 = 64;
/// The longest value from which a pattern is removed. The work grows with its square.
const LONGEST_TRIMMED: usize = 4096;

/// Why a command can't be run.
#[derive(Debug)]
pub enum Trouble {
    /// A real shell might go on.
    NotSimulated(String),
    /// A real shell ends, with the code 2.
    Fatal(String),
    /// The command fails with the code 1.
    Failed(String),
    /// The sandbox ends the script because of its [memory](super::memory).
    TooLarge,
}

/// What a shell knows when it expands a word.
#[derive(Clone, Debug, Default)]
pub struct Variables {
    pub named: SortedMap<String, String>,
    /// The variables that other programs don't get.
    pub unexported: SortedSet<String>,
    /// `$?`.
    pub status: i32,
    /// `$$`.
    pub process: u32,
    /// `$!`.
    pub background: Option<u32>,
    /// `$0`, `$1`, ...
    pub arguments: Vec<String>,
    pub shell: ShellKind,
    /// `set -e`, `set -u`, `set -a` and `set -o pipefail`.
    pub is_strict: bool,
    pub refuses_unset: bool,
    pub exports_all: bool,
    pub has_pipefail: bool,
    /// The latest value of each `$(...)`, by its place.
    pub outputs: SortedMap<usize, String>,
    /// Counts the commands of this shell and its copies.
    pub work: Rc<Cell<u64>>,
    pub inside: Rc<Inside>,
}

/// The pieces of a field, each with whether its wildcards count.
pub(super) type Field = Vec<(String, bool)>;

pub(super) fn pattern_of(field: &Field) -> String {
    field.iter().map(|(text, is_open)| if *is_open { text.clone() } else { literal(text) }).collect()
}

impl Variables {
    /// The files as this shell sees them.
    pub(super) fn disk<'a>(&'a self, files: &'a mut Files) -> Disk<'a> {
        Disk { inside: &self.inside, workdir: self.workdir(), files }
    }

    /// The bytes of the variables and arguments.
    pub(super) fn size(&self) -> u64 {
        self.named.values().chain(&self.arguments).map(|text| text.len() as u64).sum()
    }

    /// The bytes of all texts, also of those that a real shell would not keep.
    pub(super) fn held(&self) -> u64 {
        self.size() + self.outputs.values().chain(self.named.keys()).map(|text| text.len() as u64).sum::<u64>()
    }

    /// Charges a copy of all variables. The sandbox ends a script that makes too many.
    pub(super) fn charge_copy(&self) {
        _ = self.inside.meter.copy(self.held());
    }

    pub(super) fn workdir(&self) -> &str {
        self.named.get("PWD").unwrap_or(&self.inside.interior.workdir)
    }

    /// The variables that a program gets.
    pub(super) fn exported(&self) -> SortedMap<String, String> {
        self.charge_copy();
        let mut all = self.named.clone();
        all.retain(|name, _| !self.unexported.contains(name));
        all
    }

    pub(super) fn set(&mut self, name: &str, value: String) {
        if self.named.insert(name.to_owned(), value).is_none() && !self.exports_all {
            self.unexported.insert(name.to_owned());
        }
    }

    pub(super) fn separators(&self) -> &str {
        self.named.get("IFS").map_or(" \t\n", String::as_str)
    }

    fn value(&self, name: &str) -> Option<String> {
        match name {
            "?" => Some(self.status.to_string()),
            "$" => Some(self.process.to_string()),
            "!" => self.background.map(|process| process.to_string()),
            "#" => Some(self.arguments.len().saturating_sub(1).to_string()),
            "@" | "*" => Some(self.arguments.get(1..).unwrap_or_default().join(" ")),
            "PWD" => Some(super::disk::absolute(self.workdir(), ".")),
            digits if digits.starts_with(|first: char| first.is_ascii_digit()) => {
                self.arguments.get(digits.parse::<usize>().ok()?).cloned()
            }
            name => self.named.get(name).cloned().or_else(|| self.inside.unset(name)),
        }
    }

    /// Expands words into the fields of a command.
    pub fn fields(&mut self, words: &[Word], files: &mut Files) -> Result<Vec<String>, Trouble> {
        let mut fields: Vec<String> = Vec::new();
        let mut length = 0;
        for word in words {
            let declares = fields.first().is_some_and(|name| matches!(name.as_str(), "export" | "local" | "readonly"));
            if declares && matches!(word.first(), Some(Part::Text(text)) if text.contains('=')) {
                fields.push(self.text(word)?);
                continue;
            }
            for field in self.split(word, &mut length)? {
                let is_pattern =
                    field.iter().any(|(text, is_open)| *is_open && text.contains(WILDCARDS) && !is_unknown(text));
                let paths = if is_pattern { self.disk(files).matches(&pattern_of(&field)) } else { Vec::new() };
                if paths.is_empty() {
                    fields.push(field.into_iter().map(|(text, _)| text).collect());
                }
                fields.extend(paths);
            }
        }
        Ok(fields)
    }

    /// The fields of one word. `length` counts the bytes of the whole command.
    fn split(&mut self, word: &Word, length: &mut usize) -> Result<Vec<Field>, Trouble> {
        let mut fields = Vec::new();
        let mut field = Field::new();
        for part in word {
            if matches!(part, Part::Parameter { name, change: None, quoted: true } if name == "@") {
                field.retain(|(text, _)| !text.is_empty());
                for (place, argument) in self.arguments.iter().skip(1).enumerate() {
                    fields.extend((place > 0).then(|| std::mem::take(&mut field)));
                    self.count(argument.len() + BYTES_PER_COMMAND as usize, length)?;
                    field.push((argument.clone(), false));
                }
                continue;
            }
            let (text, is_open) = self.part(part)?;
            self.count(text.len(), length)?;
            if !is_open {
                field.push((text, false));
                continue;
            }
            self.inside.meter.scan(&text)?;
            let is_separator = |letter| self.separators().contains(letter);
            for piece in text.split_inclusive(is_separator) {
                let own = piece.strip_suffix(is_separator);
                field.extend(Some((own.unwrap_or(piece).to_owned(), true)).filter(|(text, _)| !text.is_empty()));
                if own.is_some() && !(field.is_empty() && piece.ends_with(char::is_whitespace)) {
                    // Each field costs some bytes of its own.
                    *length += BYTES_PER_COMMAND as usize;
                    if *length > LONGEST {
                        return Err(self.inside.meter.refuse(text.len()));
                    }
                    fields.push(std::mem::take(&mut field));
                }
            }
        }
        fields.extend((!field.is_empty()).then_some(field));
        Ok(fields)
    }

    fn count(&self, bytes: usize, length: &mut usize) -> Result<(), Trouble> {
        *length += bytes;
        self.work.set(self.work.get() + bytes as u64 / BYTES_PER_COMMAND);
        if *length > LONGEST { Err(self.inside.meter.refuse(*length)) } else { Ok(()) }
    }

    /// Expands a word without splitting it, as in an assignment.
    pub fn text(&mut self, word: &Word) -> Result<String, Trouble> {
        let mut text = String::new();
        for part in word {
            text.push_str(&self.part(part)?.0);
            if text.len() > LONGEST {
                return Err(self.inside.meter.refuse(text.len()));
            }
        }
        Ok(text)
    }

    pub(super) fn pattern(&mut self, word: &Word) -> Result<Pattern, Trouble> {
        Ok(Pattern::new(&pattern_of(&self.pieces(word)?)))
    }

    /// Expands a pattern or a regular expression, without splitting it.
    pub(super) fn pieces(&mut self, word: &Word) -> Result<Field, Trouble> {
        let field = word.iter().map(|part| self.part(part)).collect::<Result<Field, _>>()?;
        field.iter().try_for_each(|(text, _)| self.inside.meter.scan(text))?;
        Ok(field)
    }

    /// The value of a part, and whether it is split and its wildcards count.
    fn part(&mut self, part: &Part) -> Result<(String, bool), Trouble> {
        let (text, is_open) = match part {
            Part::Text(text) => (text.clone(), false),
            Part::Wildcard(letter) => (letter.to_string(), true),
            Part::Parameter { name, change: Some((operator, word)), quoted } => {
                if matches!(
                    operator,
                    Operator::Length | Operator::WithoutPrefix { .. } | Operator::WithoutSuffix { .. }
                ) {
                    self.required(name)?;
                }
                (self.changed(name, *operator, word)?, !quoted)
            }
            Part::Parameter { name, change: None, quoted } => (self.required(name)?, !quoted),
            Part::Output { place, quoted, .. } => (self.outputs.get(place).cloned().unwrap_or_default(), !quoted),
            Part::Sum(word) => {
                let text = self.text(word)?;
                let names = text
                    .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
                    .filter(|name| super::syntax::is_name(name));
                if is_unknown(&text) || names.filter_map(|name| self.value(name)).any(|value| is_unknown(&value)) {
                    return Ok((UNKNOWN.to_owned(), false));
                }
                (sum(&text, &self.named).map_err(Trouble::NotSimulated)?.to_string(), false)
            }
        };
        self.inside.meter.copy(text.len() as u64)?;
        Ok((text, is_open))
    }

    /// The value of a variable that `set -u` requires.
    fn required(&self, name: &str) -> Result<String, Trouble> {
        match self.value(name) {
            None if self.refuses_unset => Err(Trouble::Fatal(format!("{name}: parameter not set"))),
            value => Ok(value.unwrap_or_default()),
        }
    }

    /// The value of `${NAME OPERATOR WORD}`.
    fn changed(&mut self, name: &str, operator: Operator, word: &Word) -> Result<String, Trouble> {
        let value = self.value(name);
        let is_missing = |or_empty: bool| value.as_ref().is_none_or(|value| or_empty && value.is_empty());
        let text = value.as_deref().unwrap_or_default();
        self.inside.meter.copy(text.len() as u64)?;
        Ok(match operator {
            _ if is_unknown(text) => UNKNOWN.to_owned(),
            Operator::Default { or_empty } if is_missing(or_empty) => self.text(word)?,
            Operator::Assign { or_empty } if is_missing(or_empty) => {
                let new = self.text(word)?;
                self.set(name, new.clone());
                new
            }
            Operator::Required { or_empty } if is_missing(or_empty) => {
                return Err(Trouble::Fatal(format!("{name}: {}", self.text(word)?)));
            }
            Operator::Alternative { or_empty } if !is_missing(or_empty) => self.text(word)?,
            Operator::Default { .. }
            | Operator::Assign { .. }
            | Operator::Required { .. }
            | Operator::Alternative { .. } => text.to_owned(),
            Operator::Length => text.chars().count().to_string(),
            _ if text.len() > LONGEST_TRIMMED => {
                return Err(Trouble::NotSimulated(format!("the value of {name} is too long to simulate")));
            }
            Operator::WithoutPrefix { longest } => {
                let pattern = self.pattern(word)?;
                let mut ends =
                    (0..=text.len()).filter(|at| text.get(..*at).is_some_and(|start| pattern.matches(start)));
                let end = if longest { ends.next_back() } else { ends.next() };
                text[end.unwrap_or(0)..].to_owned()
            }
            Operator::WithoutSuffix { longest } => {
                let pattern = self.pattern(word)?;
                let mut starts = (0..=text.len()).filter(|at| text.get(*at..).is_some_and(|end| pattern.matches(end)));
                let start = if longest { starts.next() } else { starts.next_back() };
                text[..start.unwrap_or(text.len())].to_owned()
            }
        })
    }
}
