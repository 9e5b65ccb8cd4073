//! The judges, which turn the runs of one seed into findings, in three stages.
//!
//! 1. [`rules`] read only the objects before and after the changes.
//! 2. [`effects`] read the two runs, and the difference of their analyses.
//! 3. [`merging`] alone sees the findings of others. It drops, renames and downgrades them.
//!
//! Each stage is one table in its `mod.rs`.

mod effects;
mod finding;
mod merging;
mod names;
mod risks;
mod rules;
mod ruling;

use clustersim_analysis::difference::Course;
pub use clustersim_analysis::harms::Class;
pub use effects::autoscaled;
pub use effects::upgrade::Upgrade;
pub(crate) use effects::{Runs, describe, failing_anyway, operators, present};
pub use finding::{About, Finding};
pub(crate) use finding::{Explanation, FOR_GOOD, GivesWayTo};
pub use merging::FailedEntry;
pub(crate) use merging::{Merging, Standard, drains, members};
pub use names::FindingName;
pub(crate) use names::{MAYBE, PROGRAM};
pub use risks::Risk;
pub(crate) use rules::calls::KnownGraph;
pub use rules::calls::SharedGraph;
pub(crate) use rules::{Edit, Indexes};
pub(crate) use ruling::Ruling;

use crate::run::ObservedRun;
use crate::run::alone::Alone;

/// Judges the `run` with the changes, against what was measured `without` them, and what the node
/// autoscalers do to a cluster that is left `alone`.
pub(crate) fn judge(run: &ObservedRun, without: &Course, alone: Option<&Alone>) -> Ruling {
    let runs = Runs::new(run, without, alone);
    let mut ruling = effects::apply(&runs);
    ruling.add(rules::apply(rules::RULES, &run.edit()));
    Ruling { findings: merging::apply(&runs, ruling.findings), ..ruling }
}
