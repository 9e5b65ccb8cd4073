//! The Common Expression Language with the libraries of Kubernetes.
//!
//! `syntax` parses an expression, `types` checks it against the signatures in `functions.txt`, and
//! a [`Machine`] evaluates it with the functions of `library` and `kubernetes`. [`rules`] applies
//! the rules of custom resources, and [`admission`] compiles policies and match conditions.
//!
//! Invariants, none of which the crate `cel` 0.16 has:
//! - An evaluation gives a value, the error of a real server, or [`Fault::Unknown`]. An unknown
//!   operand doesn't matter if the other one decides: `unknown || true` is true.
//! - Maps are iterated in the order of their keys.
//! - Time, memory and depth of recursion are bounded for every expression.
//!
//! The cost of an evaluation is counted roughly as upstream. `estimate` finds the definitions that
//! a real server refuses as too expensive.

pub mod admission;
pub mod devices;
mod estimate;
mod kubernetes;
mod library;
mod literals;
mod machine;
pub(crate) mod rules;
mod syntax;
pub mod template;
mod types;
mod value;

use std::fmt;

pub use kubernetes::{Authorizer, Question};
pub use machine::Machine;
use syntax::Expr;
use types::Type;
pub use value::Val;

/// Why an evaluation has no value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    /// A real server fails too, with these words.
    Error(String),
    /// The expression costs more than one may.
    TooCostly,
    /// The expressions of a request cost more than they may together.
    OverBudget,
    /// The simulator cannot tell the result. The text is a clause that gives the reason.
    Unknown(String),
}

const NO_OVERLOAD: &str = "no such overload";

impl Fault {
    fn no_overload() -> Fault {
        Fault::Error(NO_OVERLOAD.to_owned())
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Fault::Error(text) | Fault::Unknown(text) => text,
            Fault::TooCostly => "operation cancelled: actual cost limit exceeded",
            Fault::OverBudget => {
                "validation failed due to running out of cost budget, no further validation rules will be run"
            }
        })
    }
}

type Evaluated<T = Val> = Result<T, Fault>;

fn error<T>(text: impl Into<String>) -> Evaluated<T> {
    Err(Fault::Error(text.into()))
}

/// A mistake in an expression, at an offset in bytes.
struct Mistake(usize, String);

impl Mistake {
    /// The words of cel-go, with the line and a mark below it.
    fn in_source(&self, source: &str) -> String {
        let (before, after) = source.split_at(source.floor_char_boundary(self.0));
        let (start, end) = (before.rsplit('\n').next().unwrap_or_default(), after.lines().next().unwrap_or_default());
        let (line, column) = (before.matches('\n').count() + 1, start.chars().count());
        let place = format!("ERROR: <input>:{line}:{}", column + 1);
        format!("compilation failed: {place}: {}\n | {start}{end}\n | {}^", self.1, ".".repeat(column))
    }
}

/// Parses an expression, and checks it against the types of these variables.
fn compile(source: &str, variables: &[(&str, Type)]) -> Result<(Expr, Type), String> {
    let checked = syntax::parse(source).and_then(|expr| types::check(&expr, variables).map(|of| (expr, of)));
    checked.map_err(|mistake| mistake.in_source(source))
}
