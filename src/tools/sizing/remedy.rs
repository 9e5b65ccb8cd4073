//! Changes to a scenario that may help where more nodes don't: the rows of the table of remedies
//! that answer the mechanisms of a trial. The search simulates the scenario with each of them.
//!
//! A change is printed only if it also helps with another seed and in a longer run.

use clustersim_scenario::Loaded;
use clustersim_whatif::advice::fix::RowName;
use clustersim_whatif::advice::site::Site;
use clustersim_whatif::advice::suspects::Suspects;
use clustersim_whatif::advice::table;

use super::Trial;

/// One row with one of its values, for all objects that may need it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Candidate {
    pub row: RowName,
    /// `a preStop sleep of 5 s for deployment/web`
    pub what: String,
    /// The words of the first mechanism that it answers.
    pub why: String,
    /// The settings as `PATH=VALUE`.
    pub sets: Vec<String>,
}

/// The rows for the mechanisms of a trial, in the order to try them.
pub fn answering(loaded: &Loaded, trial: &Trial) -> Vec<Candidate> {
    let sites = Site::of_scenario(&loaded.resolved);
    let mut all: Vec<(usize, Candidate)> = Vec::new();
    for knob in table::knobs(&sites, &Suspects::of_mechanisms(trial.mechanisms.clone(), &loaded.plan)) {
        let Some((row, mechanism)) = knob.answers else { continue };
        for (value, change) in knob.changes.into_iter().enumerate() {
            let sets = change.settings(&sites);
            if let Some((_, known)) = all.iter_mut().find(|(own, known)| (*own, known.row) == (value, row)) {
                known.what = format!("{}, {}", known.what, change.what);
                known.sets.extend(sets);
            } else {
                all.push((value, Candidate { row, what: change.what, why: mechanism.words.clone(), sets }));
            }
        }
    }
    all.into_iter().map(|(_, candidate)| candidate).collect()
}
