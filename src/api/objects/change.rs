//! The changes of objects that a record has as text, and that reports tell apart.

use std::fmt;

use super::Transition;

/// `Display` is the text of the fact, which is part of a run's digest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change<'t> {
    Cordoned,
    Uncordoned,
    Template,
    ScaledTo(u64),
    /// The new reason of a Deployment's condition `Progressing`.
    Progress(&'t str),
    /// All pods of a StatefulSet have its template.
    UpdateComplete,
    Other(&'t str),
}

impl<'t> Change<'t> {
    pub fn parse(text: &'t str) -> Change<'t> {
        match text {
            "cordoned" => Change::Cordoned,
            "uncordoned" => Change::Uncordoned,
            "template changed" => Change::Template,
            "update complete" => Change::UpdateComplete,
            text => {
                let size = text.strip_prefix("scaled to ").and_then(|size| size.parse().ok()).map(Change::ScaledTo);
                size.or(text.strip_prefix("progress: ").map(Change::Progress)).unwrap_or(Change::Other(text))
            }
        }
    }
}

impl fmt::Display for Change<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Cordoned => f.write_str("cordoned"),
            Change::Uncordoned => f.write_str("uncordoned"),
            Change::Template => f.write_str("template changed"),
            Change::ScaledTo(size) => write!(f, "scaled to {size}"),
            Change::Progress(reason) => write!(f, "progress: {reason}"),
            Change::UpdateComplete => f.write_str("update complete"),
            Change::Other(text) => f.write_str(text),
        }
    }
}

impl From<Change<'_>> for Transition {
    fn from(change: Change) -> Transition {
        Transition::Other(change.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::Change::{self, *};

    #[test]
    fn every_change_is_read_back_from_its_text() {
        for change in [Cordoned, Uncordoned, Template, ScaledTo(3), Progress("x"), UpdateComplete, Other("Bound")] {
            assert_eq!(Change::parse(&change.to_string()), change);
        }
    }
}
