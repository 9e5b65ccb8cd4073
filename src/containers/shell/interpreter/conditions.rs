//! Evaluates the tests of `[[ ... ]]` as bash does.

use clustersim_objects::images::{Files, ShellKind};
use regex_lite::{Regex, escape};

use super::Shell;
use crate::shell::expand::{Field, Trouble, pattern_of};
use crate::shell::pattern::Pattern;
use crate::shell::syntax::{Part, Relation, Test, Word};
use crate::shell::tools::test_file;

/// The limit for the product of the lengths of a string and its pattern, which bounds the work.
const MOST_COMPARISONS: usize = 1 << 24;

impl Shell {
    pub(super) fn holds(&mut self, test: &Test, files: &mut Files) -> Result<bool, Trouble> {
        if self.variables.shell == ShellKind::Unknown {
            self.variables.inside.leave_gap("the sh of this image is assumed to have [[ ... ]], which dash lacks");
        }
        let subject = self.variables.text(&test.subject)?;
        self.take_substituted_status(&test.subject);
        let pieces = self.variables.pieces(&test.other)?;
        self.take_substituted_status(&test.other);
        self.substituted = 0;
        let other = String::from_iter(pieces.iter().map(|(text, _)| text.as_str()));
        self.variables.inside.rely_on(&subject);
        self.variables.inside.rely_on(&other);
        self.variables.inside.meter.scan(&subject)?;
        if subject.len().saturating_mul(other.len()) > MOST_COMPARISONS {
            return Err(Trouble::NotSimulated("the operands of [[ ... ]] are too long to simulate".to_owned()));
        }
        Ok(match test.relation {
            Relation::IsEmpty => subject.is_empty(),
            Relation::File(option) => !subject.is_empty() && test_file(&self.variables.disk(files), option, &subject),
            Relation::Pattern => Pattern::new(&pattern_of(&pieces)).matches(&subject),
            Relation::Expression => {
                let found = expression(&pieces)?.find(&subject);
                self.set("BASH_REMATCH", found.map_or("", |it| it.as_str()).to_owned());
                found.is_some()
            }
            Relation::Texts(order) => subject.cmp(&other) == order,
            Relation::Numbers(order) => self.number(subject)?.cmp(&self.number(other)?) == order,
        })
    }

    /// The operands after one with a `$(...)` find its exit code in `$?`.
    fn take_substituted_status(&mut self, operand: &Word) {
        if operand.iter().any(|part| matches!(part, Part::Output { .. })) {
            self.variables.status = self.substituted;
        }
    }

    /// The operands of `-eq` and its relatives are arithmetic expressions.
    fn number(&mut self, operand: String) -> Result<i64, Trouble> {
        if operand.trim().is_empty() {
            return Ok(0);
        }
        let value = self.variables.text(&vec![Part::Sum(vec![Part::Text(operand)])])?;
        value.parse().map_err(|_| Trouble::NotSimulated("a number in [[ ... ]] is not known".to_owned()))
    }
}

fn expression(pieces: &Field) -> Result<Regex, Trouble> {
    let mut source = String::new();
    for (text, is_special) in pieces {
        source += &if *is_special { text.clone() } else { escape(text) };
    }
    // These have another meaning in POSIX than in the library.
    let differs = ["\\d", "\\D", "\\n", "\\t", "(?"].iter().any(|sign| source.contains(sign));
    match Regex::new(&format!("(?s){source}")) {
        Ok(expression) if !differs => Ok(expression),
        Ok(_) | Err(_) => Err(Trouble::NotSimulated("this regular expression is not simulated".to_owned())),
    }
}
