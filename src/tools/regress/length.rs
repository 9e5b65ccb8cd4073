//! The length of a run decides nothing. A longer run lowers the share of one outage, and raises the
//! worst of many. So two scenarios are compared in runs of the same length.

use clustersim_base::Duration;
use clustersim_scenario::units::format_duration;
use clustersim_simulator::engine::plan::Plan;

/// `None` for a trace, whose length follows from its jobs.
pub(super) fn of(plan: &Plan) -> Option<Duration> {
    plan.trace.is_none().then_some(plan.duration)
}

/// The setting that gives a scenario this length.
pub(super) fn setting(length: Duration) -> String {
    format!("duration={}", format_duration(length))
}

/// Whether a run of this length has all faults and steps that the scenario gives a time.
pub(super) fn covers(length: Duration, plan: &Plan) -> bool {
    let end = plan.start + length;
    plan.faults.iter().all(|fault| fault.drawn.is_some() || fault.at < end)
        && plan.steps.iter().all(|step| step.at < end)
}
