//! The judges, which turn the runs of one seed into findings.
//!
//! A judge is a function, and its parameters say what it reads: the `run` with the changes, what
//! was measured `without` them, and what the node autoscalers do to a cluster that is left `alone`.
//!
//! | module | finds |
//! | --- | --- |
//! | `blocked`, `bad_image` | changes that miss their goal |
//! | `sync` | what Flux, Argo CD or Helm refuse, wait for, or replace |
//! | `harm`, `failures`, `other_harm` | the words and causes for the difference of the two analyses |
//! | `control_plane`, `system`, `ports` | lost components and ports, whose effects a run shows only in part |
//! | `calls` | cut calls, the entries that fail, and cycles that never start cold |
//! | `later`, `later_pods`, `policies` | harm to the next drain or pod |
//! | `removals`, `premises` | what is removed, and what contradicts an assumption |
//! | `unknown`, `arrival`, `fields`, `masked`, `references`, `services`, `webhooks` | what is not known |
//! | `budgets`, `witness` | decisions in which the dump contradicts the simulation |
//! | `members` | for the check-up, whether the pods that are left are enough |
//! | `present` | for the check-up, what is broken before any change |
//! | `custom`, `custom_rules`, `gateways`, `certificates` | what the table of custom kinds explains, and what their controllers refuse |
//! | `newer` | the fields and API versions of later releases |
//! | `operators` | what the operators of pods may do, and are assumed to do |
//! | `start_ups` | verdicts that depend on an estimated start-up time |
//! | [`autoscaled`] | all of these for node autoscalers |
//! | `causes`, `growth` | why pods are missing, and what helps |
//! | `inputs` | the file and line of a finding, and what an assumed cluster may lack |
//! | `names`, `risks`, `own_outage`, `program` | the names by which findings are accepted |
//! | `assumptions`, `effects` | the lists below the verdict |

mod arrival;
mod assumptions;
pub mod autoscaled;
mod bad_image;
mod blocked;
mod budgets;
mod calls;
mod causes;
mod certificates;
mod commands;
mod control_plane;
mod custom;
mod custom_rules;
pub(crate) mod effects;
mod failures;
mod fields;
mod finding;
mod gateways;
mod growth;
mod harm;
mod inputs;
mod later;
mod later_pods;
mod masked;
mod members;
mod names;
mod newer;
mod operators;
mod other_harm;
mod own_outage;
mod policies;
mod ports;
mod premises;
pub(crate) mod present;
mod program;
mod references;
mod removals;
mod reviewers;
mod risks;
mod services;
mod start_ups;
mod sync;
mod system;
mod unknown;
mod webhooks;
mod witness;

use clustersim_analysis::difference::Course;

use crate::Assumption;
use crate::answer::Verdict;
use crate::run::ObservedRun;
use crate::run::alone::Alone;

pub(crate) use calls::KnownGraph;
pub use calls::{FailedEntry, SharedGraph};
pub use clustersim_analysis::harms::Class;
pub(crate) use failures::failing_anyway;
pub use finding::{About, Finding};
pub(crate) use finding::{Explanation, FOR_GOOD};
pub(crate) use members::Remainder;
pub use names::FindingName;
pub(crate) use names::{MAYBE, PROGRAM};
pub use risks::Risk;

/// The findings of all judges, and the assumptions that the inputs don't contradict.
pub(crate) fn judge(run: &ObservedRun, without: &Course, alone: Option<&Alone>) -> (Vec<Finding>, Vec<Assumption>) {
    let difference = run.measured.worse_than(without, run.experiment.question.max_failed);
    let told = other_harm::Told::new(run);
    let mut found = sync::judge(run);
    found.extend(blocked::judge(run, without));
    found.extend(harm::judge(run, without, &difference, &told));
    other_harm::blame_crashes(run, &difference, &told, &mut found);
    found.extend(later::blocking_budgets(run));
    found.extend(budgets::contradicted(run));
    found.extend(witness::judge(run));
    found.extend(later_pods::judge(run));
    found.extend(custom_rules::judge(run));
    found.extend(gateways::judge(run));
    found.extend(certificates::judge(run));
    found.extend(unknown::judge(run, alone));
    found.extend(autoscaled::pools::judge(run, alone));
    found.extend(autoscaled::spot::without_machines(run));
    references::lead(&mut found);
    bad_image::replace_findings(run, without, &mut found);
    own_outage::name(run, &mut found);
    commands::add_findings(run, &mut found);
    let mut assumed = Vec::from_iter(sync::assumptions(run));
    for premise in assumptions::all(run, alone) {
        assumed.extend(premise.assumption);
        found.extend(premise.against);
    }
    removals::add_findings(run, &mut found);
    found.extend(premises::settings::removed_services(run));
    found.extend(custom::naming_removed(run));
    found.extend(custom::misspelled_fields(run));
    found.extend(start_ups::less_patience(run));
    found.extend(premises::storage::lucky_attachments(run));
    calls::add_findings(run, &mut found);
    if run.experiment.is_check_up {
        members::judge_lasting_lacks(run, &mut found);
    }
    other_harm::add_findings(run, &difference, &told, &mut found);
    sync::explain_replacements(run, &mut found);
    start_ups::check_both_ends(run, &mut found);
    assumed.extend(start_ups::shorter_timeouts(run));
    // These judges simulate trials, which are not worth their cost if there is harm already.
    if !run.experiment.is_trial && !found.iter().any(|finding| is_open_harm(run, finding)) {
        found.extend(later::without_next_pod(run));
        found.extend(later::hidden_roll_outs(run));
        found.extend(autoscaled::spot::judge(run));
    }
    if run.experiment.excuses_budgets {
        for finding in found.iter_mut().filter(|finding| finding.would_be == Class::BelowBudget) {
            finding.class = Class::Dip;
        }
    }
    operators::doubt_roles(run, &mut found);
    assumed.extend(operators::assumptions(run));
    if run.experiment.is_check_up {
        present::drop_repetitions(run, &mut found);
        members::judge(run, &mut found);
    } else {
        members::add_lost_majorities(run, &mut found);
    }
    for finding in &mut found {
        finding.only_program_knows = program::decides(run, finding);
    }
    inputs::locate(run, &mut found);
    (found, assumed)
}

/// Whether a finding is harm that the user has not accepted. Only such harm may stand for others.
fn is_open_harm(run: &ObservedRun, finding: &Finding) -> bool {
    finding.class.verdict() <= Verdict::Harm && !run.experiment.question.accepted.iter().any(|it| it.covers(finding))
}
