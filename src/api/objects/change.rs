//! The changes of objects that have no fact of their own.

use std::fmt;

use clustersim_base::Name;
use serde::{Deserialize, Serialize};

use super::Transition;

/// A change that reports tell apart from others. `Display` is the text of the fact, which is part
/// of a run's digest.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Change {
    Cordoned,
    Uncordoned,
    Template,
    ScaledTo(u64),
    /// The new reason of a Deployment's condition `Progressing`.
    Progress(Name),
    /// All pods of a StatefulSet have its template.
    UpdateComplete,
    /// A change that reports only quote ([`Transition::Other`]).
    #[default]
    Other,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Cordoned => f.write_str("cordoned"),
            Change::Uncordoned => f.write_str("uncordoned"),
            Change::Template => f.write_str("template changed"),
            Change::ScaledTo(size) => write!(f, "scaled to {size}"),
            Change::Progress(reason) => write!(f, "progress: {reason}"),
            Change::UpdateComplete => f.write_str("update complete"),
            Change::Other => f.write_str("changed"),
        }
    }
}

impl From<Change> for Transition {
    fn from(change: Change) -> Transition {
        Transition::Changed(change)
    }
}
