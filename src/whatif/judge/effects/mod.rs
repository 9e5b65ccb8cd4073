//! The judges that read the runs. Each words a part of the difference of the two analyses, or finds
//! what the run can't show. None sees the findings of another.

mod assumptions;
pub mod autoscaled;
pub(super) mod blocked;
mod budgets;
pub(super) mod causes;
pub(super) mod commands;
mod control_plane;
mod described;
mod failures;
mod growth;
pub(super) mod harm;
pub(super) mod inputs;
mod later;
mod later_pods;
pub(crate) mod operators;
pub(crate) mod present;
mod reviewers;
mod stalls;
mod system;
pub(super) mod unknown;
pub mod upgrade;
mod webhooks;
mod witness;

use std::cell::OnceCell;

use clustersim_analysis::difference::{Course, Worsening};
use clustersim_analysis::harms::{Answer, Harm, Scope};
use clustersim_report::Report;
pub use described::describe;
pub use failures::failing_anyway;

use super::{About, Class, Explanation, FOR_GOOD, Finding, GivesWayTo, Risk, Ruling};
use crate::run::ObservedRun;
use crate::run::alone::Alone;

/// The runs of one seed.
pub struct Runs<'r> {
    /// The run with the changes.
    pub run: &'r ObservedRun<'r>,
    pub without: &'r Course,
    /// What the node autoscalers do without any change.
    pub alone: Option<&'r Alone>,
    pub difference: Vec<Worsening<'r>>,
    told: OnceCell<(Report<'r>, Answer)>,
}

impl<'r> Runs<'r> {
    pub fn new(run: &'r ObservedRun<'r>, without: &'r Course, alone: Option<&'r Alone>) -> Runs<'r> {
        let difference = run.measured.worse_than(without, run.experiment.question.max_failed);
        Runs { run, without, alone, difference, told: OnceCell::new() }
    }

    /// What `sim run` says about the time since the first change. Most questions don't need it.
    pub fn told(&self) -> &(Report<'r>, Answer) {
        self.told.get_or_init(|| {
            let report = Report::new(self.run.record());
            let answer = Answer::new(&report, Scope { since: self.run.measured.begin, is_live: false });
            (report, answer)
        })
    }
}

/// Among equally grave harms, that of the earlier judge comes first.
const EFFECTS: &[fn(&Runs) -> Ruling] = &[
    |it| stalls::stalled_objects(it.run).into(),
    |it| stalls::unreached_stage(it.run).into(),
    |it| blocked::missed_goals(it).into(),
    |it| control_plane::stopped(it.run).into(),
    |it| harm::missing_pods(it).into(),
    |it| failures::failed_requests(it).into(),
    |it| system::removed_components(it.run).into(),
    |it| harm::interrupted_jobs(it.run).into(),
    |it| budgets::contradicted(it.run).into(),
    |it| witness::judge(it.run).into(),
    |it| later_pods::judge(it.run).into(),
    |it| upgrade::judge(it.run),
    |it| unknown::unmodelled_objects(it.run).into(),
    |it| control_plane::replaced(it.run).into(),
    |it| webhooks::unreachable_webhooks(it.run).into(),
    |it| webhooks::unknown_answers(it.run).into(),
    |it| unknown::absent_kinds(it.run).into(),
    |it| unknown::still_changing(it).into(),
    |it| autoscaled::pools::judge(it).into(),
    |it| autoscaled::spot::without_machines(it.run).into(),
    |it| assumptions::about_the_cluster(it).into(),
    |it| assumptions::about_objects(it.run).into(),
    |it| webhooks::assumptions(it.run).into(),
    |it| assumptions::about_balancers(it.run).into(),
    |it| commands::assumptions(it.run).into(),
    |it| operators::assumptions(it.run).into(),
];

pub fn apply(runs: &Runs) -> Ruling {
    let mut all = Ruling::default();
    for effect in EFFECTS {
        all.add(effect(runs));
    }
    all
}

/// The judges that simulate what follows the changes.
pub fn trials(run: &ObservedRun) -> Vec<Finding> {
    let mut found = later::without_next_pod(run);
    found.extend(later::hidden_roll_outs(run));
    found.extend(autoscaled::spot::judge(run));
    found
}

/// The cause that `sim run` gives for a harm.
pub fn as_in_a_run(report: &Report, answer: &Answer, harm: &Harm) -> Option<Explanation> {
    let cause = clustersim_report::answer::cause(report, answer, harm)?;
    let mechanism = clustersim_report::answer::means(report, answer, harm).first().and_then(|means| means.kind());
    Some(Explanation { mechanism, ..Explanation::new(cause) })
}
