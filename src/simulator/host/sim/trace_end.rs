//! Ends a run without a duration when its trace is done, or can't get any further.

use clustersim_base::words::count;
use clustersim_base::{Duration, Map, Set, Time};
use clustersim_objects::{Key, Kind, Phase};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scheduler::trace::TracePod;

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
    /// Those that have not ended. One without a duration is open only until it starts.
    open: Set<Key>,
    /// Those without a duration.
    endless: Set<Key>,
    /// The Jobs that their JobSets create again after a failure.
    of_job_sets: Set<Key>,
    /// The Job of each pod.
    owners: Map<Key, Key>,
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
        let key = |pod: &TracePod| Key::new(kind, &trace.templates[pod.template as usize].meta().namespace, &pod.name);
        let has_job_sets = plan.timings.controllers.kueue.is_some();
        let earliest = last_appointment(plan);
        let repairs = plan.faults.iter().filter_map(|fault| fault.until).filter(|at| *at < plan.start + plan.duration);
        Some(TraceEnd {
            open: trace.pods.iter().map(key).collect(),
            endless: trace.pods.iter().filter(|pod| pod.lasts.is_none()).map(key).collect(),
            of_job_sets: trace.pods.iter().filter(|pod| has_job_sets && pod.gang().is_some()).map(key).collect(),
            owners: Map::default(),
            seen_facts: 0,
            earliest,
            progress: repairs.fold(earliest, Time::max),
            patience: trace.pods.iter().filter_map(|pod| pod.lasts).max().unwrap_or_default() + PATIENCE,
        })
    }

    pub fn is_reached(&mut self, now: Time, facts: &[Entry]) -> bool {
        for Entry { fact, .. } in &facts[self.seen_facts..] {
            let Subject::Object(key) = &fact.subject else { continue };
            if let What::Created { owner: Some(job), .. } = &fact.what {
                self.owners.insert(key.clone(), job.clone());
            }
            if let Some(done) = self.done_by(key, &fact.what)
                && self.open.remove(&done)
            {
                self.progress = self.progress.max(now);
            }
        }
        self.seen_facts = facts.len();
        now >= if self.open.is_empty() { self.earliest } else { self.progress + self.patience }
    }

    /// The pod or Job for which the run no longer waits after this fact about `key`.
    fn done_by(&self, key: &Key, what: &What) -> Option<Key> {
        let owner = self.owners.get(key).unwrap_or(key);
        // A Job does not finish while it has an earlier pod on a lost node.
        let has_succeeded = matches!(what, What::PodPhase { phase: Phase::Succeeded, .. });
        let runs_on = matches!(what, What::ContainerStarted { .. }) && self.endless.contains(owner);
        if has_succeeded || runs_on {
            return Some(owner.clone());
        }
        let has_ended = matches!(what, What::Removed { .. } | What::JobFinished { .. })
            || matches!(what, What::PodPhase { phase, .. } if phase.is_terminal());
        (has_ended && !self.of_job_sets.contains(key)).then(|| key.clone())
    }

    pub fn unfinished(&self, plan: &Plan) -> Option<UnfinishedStep> {
        Some(unfinished(plan, self.open.len(), self.open.iter().min()?.name()))
    }
}
