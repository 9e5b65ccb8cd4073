//! Repeats a run without some of its faults and steps, to measure the causes of its harms.
//! [`clustersim_analysis::causes::inquiry`] chooses the repetitions.

use std::panic::{AssertUnwindSafe, catch_unwind};

use clustersim_analysis::Analysis;
use clustersim_analysis::causes::inquiry::{self, Twin};
use clustersim_analysis::harms::Measures;
use clustersim_analysis::model::spans_days;
use clustersim_base::{Duration, Time};
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::attribution::{Attribution, Suspect};
use clustersim_simulator::engine::record::{Record, RecordKind};
use clustersim_simulator::host::sim;
use rayon::prelude::*;

/// The events that all repetitions together may have, if each has as many as the run.
const BUDGET: u64 = 4_000_000;
const MOST_RUNS: u64 = 30;
/// A long run is about its availability. This suffices for one harm under two overlapping faults.
const MOST_LONG_RUNS: u64 = 3;

/// Whether a run of this plan may have a harm whose cause needs repetitions.
pub fn may_be_needed(plan: &Plan) -> bool {
    let has_steps = plan.steps.iter().any(|step| !step.is_workload) || !plan.etcd_steps.is_empty();
    // Saved decisions fit no other run, and with the scheduler alone each loss names its fault.
    (plan.faults.len() > 1 || has_steps) && plan.external_policy.is_none() && plan.scheduler_alone.is_none()
}

/// The causes of the harms in `record`, which is the run of `plan`. At most `jobs` repetitions run
/// at a time.
pub fn measure(plan: &Plan, record: &Record, jobs: usize) -> Vec<Attribution> {
    if !matches!(record.kind(), RecordKind::Cluster) || !record.violations.is_empty() {
        return Vec::new();
    }
    let limit = if spans_days(record) { MOST_LONG_RUNS } else { MOST_RUNS };
    let most_runs = (BUDGET / record.counts.events.max(1)).min(limit) as usize;
    // Without one of its faults, a quiet run may be busy until its end.
    let most_events = BUDGET.max(2 * record.counts.events);
    let pool = std::cell::LazyCell::new(|| crate::threads(jobs));
    let simulate = |twins: &[Twin], original: &Measures| {
        let measured = |twin: &Twin| {
            let run = || sim::run_up_to(most_events, plan_of(twin, plan), Options::default(), &mut |_| {});
            let record = catch_unwind(AssertUnwindSafe(run)).ok().filter(|it| it.counts.events <= most_events)?;
            Some(Measures::new(&Analysis::new(&record), Some(original)))
        };
        pool.install(|| twins.par_iter().with_max_len(1).map(measured).collect())
    };
    inquiry::attribute(&Analysis::new(record), most_runs, &simulate)
}

/// A suspect is moved past the end, so that the others keep their numbers and their random draws.
fn plan_of(twin: &Twin, original: &Plan) -> Plan {
    let mut plan = original.clone();
    plan.seed = plan.seed.wrapping_add(twin.seed_offset);
    let shift = plan.duration + Duration::from_secs(3600);
    for suspect in &twin.without {
        match *suspect {
            Suspect::Fault(number) => {
                if let Some(fault) = plan.faults.get_mut(number as usize) {
                    fault.at += shift;
                    fault.until = fault.until.map(|until| until + shift);
                }
            }
            Suspect::Step(number) => match (number as usize).checked_sub(plan.steps.len()) {
                None => plan.steps[number as usize].at = Time::NEVER,
                Some(of_etcd) => plan.etcd_steps.get_mut(of_etcd).into_iter().for_each(|step| step.at += shift),
            },
        }
    }
    plan
}
