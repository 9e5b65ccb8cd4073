//! Ends a run without a duration when its trace is done, or can't get any further.

use clustersim_base::words::count;
use clustersim_base::{Duration, Set, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::fact::{Subject, What};

use crate::engine::plan::{Plan, When};
use crate::engine::record::{Entry, UnfinishedStep};

/// The time that a cluster gets, beyond the longest duration, to end its next pod (our choice).
const PATIENCE: Duration = Duration::from_secs(3600);

/// The last time that a step or an expectation names. The run lasts at least until then.
pub fn last_appointment(plan: &Plan) -> Time {
    let mut times = Vec::from_iter(plan.steps.iter().map(|step| step.at));
    for expectation in &plan.expectations {
        match expectation.when {
            When::By(at) => times.push(at),
            When::Within { fault, limit } => times.extend(plan.faults.get(fault).map(|fault| fault.at + limit)),
            When::Always { from, until } | When::Never { from, until } => times.extend([from, until]),
            When::Eventually | When::AtEnd => {}
        }
    }
    let named = times.into_iter().filter(|at| *at < plan.start + plan.duration);
    named.fold(plan.start + Duration::from_secs(1), Time::max)
}

/// Makes a run fail whose pods have not all run: its waits would look better than they are.
pub fn unfinished(plan: &Plan, pods: usize, first: &str) -> UnfinishedStep {
    let reason = format!("{} never ran to the end, such as {first}", count(pods, "pod")).into();
    UnfinishedStep { at: plan.start, description: "the trace".into(), reason, ..UnfinishedStep::default() }
}

/// Follows the pods or Jobs of a trace in the facts of a whole cluster.
pub struct TraceEnd {
    /// Those that have a duration, and have not ended.
    open: Set<Key>,
    seen_facts: usize,
    earliest: Time,
    /// The latest end of a pod, or else the last event of the plan.
    progress: Time,
    patience: Duration,
}

impl TraceEnd {
    /// `None` if the plan has a duration.
    pub fn of(plan: &Plan) -> Option<TraceEnd> {
        let (trace, _) = plan.trace.as_ref().zip(plan.expected_length)?;
        let kind = if trace.resubmits { Kind::Job } else { Kind::Pod };
        let finite = trace.pods.iter().filter(|pod| pod.lasts.is_some());
        let earliest = last_appointment(plan);
        let repairs = plan.faults.iter().filter_map(|fault| fault.until).filter(|at| *at < plan.start + plan.duration);
        Some(TraceEnd {
            open: finite.map(|pod| Key::new(kind, "default", &pod.name)).collect(),
            seen_facts: 0,
            earliest,
            progress: repairs.fold(earliest, Time::max),
            patience: trace.pods.iter().filter_map(|pod| pod.lasts).max().unwrap_or_default() + PATIENCE,
        })
    }

    pub fn is_reached(&mut self, now: Time, facts: &[Entry]) -> bool {
        for Entry { fact, .. } in &facts[self.seen_facts..] {
            let is_end = matches!(fact.what, What::Removed { .. } | What::JobFinished { .. })
                || matches!(fact.what, What::PodPhase { phase, .. } if phase.is_terminal());
            if is_end
                && let Subject::Object(key) = &fact.subject
                && self.open.remove(key)
            {
                self.progress = self.progress.max(now);
            }
        }
        self.seen_facts = facts.len();
        now >= if self.open.is_empty() { self.earliest } else { self.progress + self.patience }
    }

    pub fn unfinished(&self, plan: &Plan) -> Option<UnfinishedStep> {
        Some(unfinished(plan, self.open.len(), self.open.iter().min()?.name()))
    }
}
