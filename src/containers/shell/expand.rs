//! Expansion of words: parameters, command substitution, arithmetic and splitting.

use std::cell::Cell;
use std::rc::Rc;

use clustersim_base::SortedMap;

use super::interior::Inside;
use super::interpreter::output_of;
use super::syntax::{self, Node, Part, Word};
use super::tools::Files;
use crate::docker::launch::Mounts;

/// The longest value, in bytes. A real shell goes on until memory runs out.
pub const LONGEST: usize = 32 << 20;

/// The length of text whose expansion costs as much as a command.
const BYTES_PER_COMMAND: u64 = 64;

/// What a shell knows when it expands a word.
#[derive(Clone, Debug, Default)]
pub struct Variables {
    pub named: SortedMap<String, String>,
    pub mounts: Mounts,
    /// `$?`.
    pub status: i32,
    /// `$$`.
    pub process: u32,
    /// `$!`.
    pub background: Option<u32>,
    /// `$0`, `$1`, ...
    pub arguments: Vec<String>,
    /// `set -e`.
    pub is_strict: bool,
    /// The number of `$(...)` around the shell.
    pub depth: u32,
    /// Counts the commands of this shell and its copies.
    pub work: Rc<Cell<u64>>,
    /// Set in a container whose variables and files are known.
    pub inside: Option<Rc<Inside>>,
}

impl Variables {
    pub fn parse(&self, script: &str) -> Result<Node, String> {
        if self.inside.is_some() { syntax::parse_with_streams(script) } else { syntax::parse(script) }
    }

    fn value(&self, name: &str) -> Option<String> {
        match name {
            "?" => Some(self.status.to_string()),
            "$" => Some(self.process.to_string()),
            "!" => self.background.map(|process| process.to_string()),
            "#" => Some(self.arguments.len().saturating_sub(1).to_string()),
            "@" | "*" => self.arguments.get(1..).filter(|rest| !rest.is_empty()).map(|rest| rest.join(" ")),
            digits if digits.starts_with(|first: char| first.is_ascii_digit()) => {
                self.arguments.get(digits.parse::<usize>().ok()?).cloned()
            }
            name => self.named.get(name).cloned().or_else(|| self.inside.as_ref()?.unset(name)),
        }
    }

    /// Expands words into the fields of a command.
    pub fn fields(&self, words: &[Word], files: &mut Files) -> Result<Vec<String>, String> {
        let mut fields = Vec::new();
        let mut length = 0;
        for word in words {
            let mut field: Option<String> = None;
            for part in word {
                let (text, quoted) = self.part(part, files)?;
                length += text.len();
                self.work.set(self.work.get() + text.len() as u64 / BYTES_PER_COMMAND);
                if length > LONGEST {
                    return Err("out of memory".to_owned());
                }
                if quoted {
                    field.get_or_insert_default().push_str(&text);
                    continue;
                }
                // Unquoted values are split: blanks end a field.
                let mut pieces = text.split(char::is_whitespace);
                if let Some(first) = pieces.next().filter(|first| !first.is_empty()) {
                    field.get_or_insert_default().push_str(first);
                }
                for piece in pieces {
                    fields.extend(field.take());
                    field = Some(piece.to_owned()).filter(|piece| !piece.is_empty());
                }
            }
            fields.extend(field);
        }
        Ok(fields)
    }

    /// Expands a word without splitting it, as in an assignment.
    pub fn text(&self, word: &Word, files: &mut Files) -> Result<String, String> {
        let mut text = String::new();
        for part in word {
            text.push_str(&self.part(part, files)?.0);
            if text.len() > LONGEST {
                return Err("out of memory".to_owned());
            }
        }
        Ok(text)
    }

    /// The value of a part, and whether it stays one field.
    fn part(&self, part: &Part, files: &mut Files) -> Result<(String, bool), String> {
        Ok(match part {
            Part::Text(text) => (text.clone(), true),
            Part::Parameter { name, default, quoted } => {
                let value = self.value(name).filter(|value| default.is_none() || !value.is_empty());
                let text = match (value, default) {
                    (Some(value), _) => value,
                    (None, Some(word)) => self.text(word, files)?,
                    (None, None) => String::new(),
                };
                (text, *quoted)
            }
            Part::Output { script, quoted } => {
                let output = output_of(script, self.clone(), files)?;
                (output.trim_end_matches('\n').to_owned(), *quoted)
            }
            Part::Sum(word) => {
                let text = self.text(word, files)?;
                (sum(&text, &self.named)?.to_string(), true)
            }
        })
    }
}

/// Evaluates an arithmetic expression: `+ - * / %`, comparisons and parentheses on whole numbers.
fn sum(text: &str, variables: &SortedMap<String, String>) -> Result<i64, String> {
    if text.matches(['(', '-']).count() > 100 {
        return Err("$((...)) is too long".to_owned());
    }
    let mut reader = Sum { letters: text.chars().filter(|letter| !letter.is_whitespace()).collect(), at: 0, variables };
    let value = reader.binary(0)?;
    if reader.at < reader.letters.len() { Err(format!("$(({text})) is not simulated")) } else { Ok(value) }
}

struct Sum<'a> {
    letters: Vec<char>,
    at: usize,
    variables: &'a SortedMap<String, String>,
}

/// Binary operators by how strongly they bind. Longer ones come before their beginnings.
const OPERATORS: [&[&str]; 4] = [&["==", "!="], &["<=", ">=", "<", ">"], &["+", "-"], &["*", "/", "%"]];

impl Sum<'_> {
    fn binary(&mut self, level: usize) -> Result<i64, String> {
        let Some(operators) = OPERATORS.get(level) else { return self.operand() };
        let mut left = self.binary(level + 1)?;
        while let Some(operator) = operators.iter().find(|operator| {
            operator.chars().enumerate().all(|(offset, letter)| self.letters.get(self.at + offset) == Some(&letter))
        }) {
            self.at += operator.len();
            let right = self.binary(level + 1)?;
            let value = match *operator {
                "==" => Some(i64::from(left == right)),
                "!=" => Some(i64::from(left != right)),
                "<=" => Some(i64::from(left <= right)),
                ">=" => Some(i64::from(left >= right)),
                "<" => Some(i64::from(left < right)),
                ">" => Some(i64::from(left > right)),
                "+" => left.checked_add(right),
                "-" => left.checked_sub(right),
                "*" => left.checked_mul(right),
                "/" => left.checked_div(right),
                _ => left.checked_rem(right),
            };
            left = value.ok_or("divide by zero")?;
        }
        Ok(left)
    }

    fn operand(&mut self) -> Result<i64, String> {
        match self.letters.get(self.at) {
            Some('(') => {
                self.at += 1;
                let value = self.binary(0)?;
                self.at += 1;
                return Ok(value);
            }
            Some('-') => {
                self.at += 1;
                return Ok(self.operand()?.wrapping_neg());
            }
            _ => {}
        }
        let start = self.at;
        while self.letters.get(self.at).is_some_and(|letter| letter.is_ascii_alphanumeric() || *letter == '_') {
            self.at += 1;
        }
        let text: String = self.letters[start..self.at].iter().collect();
        let value = if text.starts_with(|first: char| first.is_ascii_digit()) {
            Some(text.as_str())
        } else if text.is_empty() {
            None
        } else {
            Some(self.variables.get(&text).map_or("0", |value| if value.is_empty() { "0" } else { value }))
        };
        value.and_then(|value| value.parse().ok()).ok_or_else(|| format!("\"{text}\" is no number"))
    }
}
