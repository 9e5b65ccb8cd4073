//! The only stage that sees the findings of the judges. It drops, renames, explains and downgrades
//! them, and adds those that follow from others. Each rule has a name, and their order matters.

mod bad_image;
mod calls;
mod commands;
pub(crate) mod drains;
mod locations;
pub(crate) mod members;
mod other_harm;
mod own_outage;
mod precedence;
mod program;
mod removals;
mod roles;
mod spread;
mod start_ups;

use clustersim_analysis::difference::Worsening;
pub use spread::FailedEntry;

use super::effects::{self, Runs};
use super::{About, Class, Explanation, FOR_GOOD, Finding, GivesWayTo, Risk};
use crate::run::ObservedRun;

/// The findings of one seed, while they are merged.
pub struct Merging<'m> {
    pub run: &'m ObservedRun<'m>,
    pub runs: &'m Runs<'m>,
    /// The harms of the analysis that must have a finding in the end.
    pub difference: Vec<Worsening<'m>>,
    pub found: Vec<Finding>,
}

pub type MergingRule = fn(&mut Merging);

/// The rules that one kind of question adds to the common ones.
pub struct Standard {
    /// They say what is no harm, before the remaining harms get their findings.
    pub excuses: &'static [MergingRule],
    /// They see all findings.
    pub corrections: &'static [MergingRule],
    /// Whether only outages and lasting harm count.
    pub ignores_passing_harm: bool,
}

impl Standard {
    /// That of a single question, and of `--each`.
    pub const QUESTION: Standard =
        Standard { excuses: &[members::excuse_members], corrections: &[], ignores_passing_harm: false };

    /// A node that savings remove does not return, so every pod must.
    pub const OF_SAVINGS: Standard = Standard { excuses: &[], ..Standard::QUESTION };
}

/// The rules that relate the findings of the judges to each other.
const RELATING: &[MergingRule] = &[
    roles::doubt_own_labels,
    precedence::service_hides_its_workloads,
    other_harm::blame_crashes,
    bad_image::judge_bad_images,
    own_outage::name_outages,
    commands::blame_commands,
    commands::blame_live_commands,
    removals::name_removals,
    calls::outage_hides_cuts,
    calls::accepted_setting_hides_cuts,
    calls::follow_calls,
];

/// The rules that look for harm which no finding has yet.
const COMPLETING: &[MergingRule] = &[
    members::add_lost_majorities,
    precedence::harm_hides_dips,
    other_harm::add_other_harms,
    removals::explain_replacements,
    start_ups::check_both_ends,
    try_what_follows,
    roles::doubt_roles,
];

const FINISHING: &[MergingRule] =
    &[precedence::drop_what_gives_way, precedence::order, program::mark_doubts_of_programs, locations::locate];

pub fn apply<'m>(runs: &'m Runs<'m>, found: Vec<Finding>) -> Vec<Finding> {
    let standard = runs.run.experiment.standard;
    let mut merging = Merging { run: runs.run, runs, difference: runs.difference.clone(), found };
    for rule in [RELATING, standard.excuses, COMPLETING, standard.corrections, FINISHING].into_iter().flatten() {
        rule(&mut merging);
    }
    merging.found
}

/// Further trials are not worth their cost if there is harm already.
fn try_what_follows(Merging { run, found, .. }: &mut Merging) {
    if !run.experiment.is_trial && !found.iter().any(|finding| run.experiment.is_open_harm(finding)) {
        found.extend(effects::trials(run));
    }
}
