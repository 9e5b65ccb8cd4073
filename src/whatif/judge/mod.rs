//! The judges, which turn the runs of one seed into findings.
//!
//! A judge is a function, and its parameters say what it reads: the `run` with the changes, what
//! was measured `without` them, and what the node autoscalers do to a cluster that is left `alone`.
//!
//! | module | finds |
//! | --- | --- |
//! | `blocked`, `bad_image` | changes that miss their goal |
//! | `harm`, `failures`, `control_plane`, `system` | missing pods, failed requests, lost components |
//! | `later`, `later_pods` | harm to the next drain or pod |
//! | `unknown`, `arrival`, `fields`, `masked`, `references`, `services`, `webhooks` | what is not known |
//! | [`autoscaled`] | all of these for node autoscalers |
//! | `causes`, `growth` | why pods are missing, and what helps |
//! | `inputs` | the file and line of a finding, and what an assumed cluster may lack |
//! | `assumptions`, `effects` | the lists below the verdict |

mod arrival;
pub(crate) mod assumptions;
pub mod autoscaled;
mod bad_image;
mod blocked;
mod causes;
mod commands;
mod control_plane;
pub(crate) mod effects;
mod failures;
mod fields;
mod finding;
mod growth;
mod harm;
mod inputs;
mod later;
mod later_pods;
mod masked;
mod references;
mod reviewers;
mod services;
mod system;
mod unknown;
mod webhooks;

use crate::answer::Verdict;
use crate::run::alone::Alone;
use crate::run::{Measured, ObservedRun};

pub use finding::{About, Class, Finding};
pub(crate) use finding::{Explanation, FOR_GOOD};

/// The findings of all judges.
pub(crate) fn findings(run: &ObservedRun, without: &Measured, alone: Option<&Alone>) -> Vec<Finding> {
    let mut found = blocked::judge(run, without);
    found.extend(harm::judge(run, without));
    found.extend(later::blocking_budgets(run));
    found.extend(later_pods::judge(run));
    found.extend(unknown::judge(run, alone));
    found.extend(autoscaled::pools::judge(run, alone));
    bad_image::replace_findings(run, without, &mut found);
    commands::add_findings(run, &mut found);
    // These judges simulate trials, which are not worth their cost if there is harm already.
    if !run.experiment.is_trial && found.iter().all(|finding| finding.class.verdict() > Verdict::Harm) {
        found.extend(later::without_next_pod(run));
        found.extend(later::hidden_roll_outs(run));
    }
    inputs::locate(run, &mut found);
    found
}
