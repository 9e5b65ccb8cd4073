//! Go templates (`text/template`), for `docker --format` and `kubectl get -o go-template`.
//!
//! Fields, variables, pipelines, `if`, `with` and `range` are supported, with Go's functions and
//! those that a [`Dialect`] adds. Errors have Go's words. `define`, `template`, `block`, `break`,
//! `continue` and rare verbs of `printf` are errors, never wrong answers.

mod data;
mod functions;
mod printf;
mod run;
mod syntax;

pub use data::Data;
pub use functions::{LONGEST, order};
use syntax::Node;

/// What a program adds to Go's templates, and how much work one execution may do.
pub struct Dialect {
    /// The name of the template in errors.
    pub name: &'static str,
    /// The names of the program's own functions.
    pub functions: &'static [&'static str],
    pub call: Call,
    /// Maximum number of operands that one execution evaluates.
    pub most_steps: usize,
    /// Maximum size of the text that one execution produces, intermediate values included.
    pub most_mebibytes: usize,
}

/// Calls a function by its name. Returns `None` if the number or the types of the arguments are
/// wrong.
pub type Call = fn(&str, &[&Data]) -> Option<Result<Data, String>>;

/// The Go types of the data that fills a template.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Types {
    /// Structs, and maps of texts.
    Declared,
    /// Decoded JSON. A key that a map lacks prints `<no value>`.
    Json,
    /// Decoded JSON. A key that a map lacks is an error (`missingkey=error`).
    StrictJson,
}

/// A parsed template.
pub struct Template {
    dialect: &'static Dialect,
    source: String,
    nodes: Vec<Node>,
}

impl Template {
    pub fn parse(source: &str, dialect: &'static Dialect) -> Result<Template, String> {
        Ok(Template { dialect, source: source.to_owned(), nodes: syntax::parse(source, dialect)? })
    }

    pub fn render(&self, data: &Data, types: Types) -> Result<String, String> {
        run::render(self, data, types)
    }
}

/// The line of a byte, from 1, and its column, from 0.
fn place(source: &str, at: usize) -> (usize, usize) {
    let before = &source[..at];
    (1 + before.matches('\n').count(), before.rfind('\n').map_or(at, |newline| at - newline - 1))
}
