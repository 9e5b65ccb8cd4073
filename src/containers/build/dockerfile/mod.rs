//! Reads a Dockerfile: instructions in stages, with the line of each.
//!
//! The grammar and the words of errors are those of BuildKit (`frontend/dockerfile/parser` and
//! `frontend/dockerfile/instructions`). Variables are expanded later, when the builder knows them.

mod flags;
mod instruction;
mod lines;
mod pattern;
mod values;
mod words;

use clustersim_manifest::{InputError, Place};
pub use instruction::{Command, Copy, Healthcheck, Instruction, Mount, MountKind, Pairs, Run};
pub use lines::{Heredoc, heredoc};
pub use words::{Lexer, Quotes, Variable};

use super::limits::{MAX_LINES, check_text};
use super::{Builder, Release};

/// What separates words, besides quotes.
const SPACES: [char; 5] = [' ', '\t', '\u{b}', '\u{c}', '\r'];

/// An error of a Dockerfile, in the words of the real builder.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Fault {
    /// The first line of the instruction. 0: the error is about the whole file.
    pub line: u32,
    pub message: String,
    /// The valid name that is most similar to the wrong one.
    pub suggestion: Option<String>,
    /// A file that the build context does not have.
    pub missing: Option<String>,
}

impl Fault {
    pub fn new(line: u32, message: impl Into<String>) -> Fault {
        Fault { line, message: message.into(), suggestion: None, missing: None }
    }

    /// The error with the name of the file.
    pub fn at(self, file: &str) -> InputError {
        let place = (self.line > 0).then_some(Place { line: self.line, column: 1 });
        let mut error = InputError::new(file, place, "", self.message);
        error.suggestion = self.suggestion.map(Into::into);
        error
    }
}

/// A Dockerfile.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Dockerfile {
    /// The character that escapes, a backslash unless a directive changes it.
    pub escape: char,
    /// The `ARG` instructions before the first `FROM`: their variables can be used in `FROM`.
    pub arguments: Vec<Step>,
    pub stages: Vec<Stage>,
}

/// The instructions from one `FROM` to the next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Stage {
    /// The name after `AS`, in lower case. Empty if there is none.
    pub name: String,
    /// An image, or the name of an earlier stage. Its variables are not expanded yet.
    pub base: String,
    /// The value of `--platform`. Empty if there is none.
    pub platform: String,
    /// The line of `FROM`.
    pub line: u32,
    /// The text of the `FROM` instruction.
    pub text: String,
    pub steps: Vec<Step>,
}

/// An instruction with its place and its text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    pub line: u32,
    /// The instruction as it is written, with continued lines joined.
    pub text: String,
    pub instruction: Instruction,
}

/// The builder and its release, which decide the grammar of a Dockerfile.
pub type Dialect = (Builder, Release);

/// Reads a Dockerfile.
pub fn parse(text: &str, dialect: Dialect) -> Result<Dockerfile, Fault> {
    parse_named(text, "Dockerfile", dialect)
}

/// Reads a Dockerfile with another name. The classic builder has the name in one of its errors.
pub fn parse_named(text: &str, name: &str, dialect: Dialect) -> Result<Dockerfile, Fault> {
    if text.is_empty() {
        return Err(match dialect.0 {
            Builder::BuildKit => Fault::new(0, "the Dockerfile cannot be empty"),
            Builder::Classic => Fault::new(0, format!("the Dockerfile ({name}) cannot be empty")),
        });
    }
    check_text(text.len()).map_err(|message| Fault::new(0, message))?;
    let lines = lines::read(text, dialect.1 == Release::Current)?;
    if let Some(line) = lines.lines.get(MAX_LINES) {
        return Err(Fault::new(line.number, format!("too many instructions; the limit is {MAX_LINES}")));
    }
    if lines.lines.is_empty() {
        return Err(Fault::new(0, "file with no instructions"));
    }
    let mut file = Dockerfile { escape: lines.escape, arguments: Vec::new(), stages: Vec::new() };
    for line in &lines.lines {
        let fault = |message: String| Fault::new(line.number, message);
        let parsed = instruction::parse(line, lines.escape, dialect)?;
        match (parsed, file.stages.last_mut()) {
            (instruction::Parsed::From { base, name, platform }, _) => {
                let text = line.text.trim().to_owned();
                file.stages.push(Stage { name, base, platform, line: line.number, text, steps: Vec::new() });
            }
            (instruction::Parsed::Step(instruction @ Instruction::Arg(_)), None) => {
                file.arguments.push(Step { line: line.number, text: line.text.trim().to_owned(), instruction });
            }
            (instruction::Parsed::Step(_), None) => return Err(fault("no build stage in current context".to_owned())),
            (instruction::Parsed::Step(instruction), Some(stage)) => {
                stage.steps.push(Step { line: line.number, text: line.text.trim().to_owned(), instruction });
            }
        }
    }
    if file.stages.is_empty() {
        return Err(Fault::new(0, "dockerfile contains no stages to build"));
    }
    Ok(file)
}

/// Reads an `ONBUILD` trigger of a base image.
pub fn parse_trigger(text: &str, line: u32, dialect: Dialect) -> Result<Step, Fault> {
    let at_line = |fault: Fault| Fault { line, ..fault };
    let lines = lines::read(text, dialect.1 == Release::Current).map_err(at_line)?;
    let [trigger] = lines.lines.as_slice() else {
        return Err(Fault::new(line, "onbuild trigger should be a single expression"));
    };
    match instruction::parse(trigger, '\\', dialect).map_err(at_line)? {
        instruction::Parsed::Step(instruction) => Ok(Step { line, text: trigger.text.clone(), instruction }),
        instruction::Parsed::From { .. } => Err(Fault::new(line, "FROM isn't allowed as an ONBUILD trigger")),
    }
}

#[cfg(test)]
mod tests;
