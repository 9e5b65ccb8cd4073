//! In a long run, the checks and probes of what a container needs rest while none can fail. Any
//! change that may end the counting of a client resumes them all, each with its phase.

use clustersim_base::{Duration, Time};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::container::{ContainerId, ProbeKind};

use crate::engine::Queue;
use crate::host::sim::SimHost;
use crate::host::sim::requests::edges::EdgeId;
use crate::host::sim::requests::forecast::Survey;
use crate::host::sim::requests::jobs::{Job, JobId};
use crate::host::sim::requests::needs::CHECK_EVERY;

/// Something that asks again and again.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Asker {
    Check(JobId),
    Probe(MachineId, ContainerId, ProbeKind),
}

#[derive(Clone)]
pub(super) struct Rest {
    /// The end of the last question.
    since: Time,
    period: Duration,
    /// The calls of each question, with their mean times.
    calls: Vec<(EdgeId, Duration)>,
    /// It can't resume before this time.
    earliest: Time,
}

impl SimHost {
    /// Lets a check rest that has just succeeded, if the next ones will. Returns whether it does.
    pub(in crate::host::sim) fn let_check_rest(&mut self, now: Time, id: JobId) -> bool {
        let Some(job) = self.jobs.all.get(&id).filter(|_| self.counter.is_long).cloned() else { return false };
        let Some(calls) = self.certain_calls(now, &job, Duration::MAX) else { return false };
        let period = calls.iter().fold(CHECK_EVERY, |period, (_, takes)| period + *takes);
        self.counter.resting.insert(Asker::Check(id), Rest { since: now, period, calls, earliest: now + CHECK_EVERY });
        true
    }

    /// The same for the calls of a probe. If they rest, the runtime may promise its result.
    pub(in crate::host::sim) fn let_probe_rest(
        &mut self,
        now: Time,
        job: &Job,
        (container, kind, timeout): (&ContainerId, ProbeKind, Duration),
    ) -> bool {
        if !self.counter.is_long {
            return false;
        }
        let asker = Asker::Probe(job.owner.machine, container.clone(), kind);
        // The kubelet has probed for another reason, so this probe was not left out.
        if let Some(rest) = self.counter.resting.remove(&asker) {
            self.count_calls(now - rest.period.scale(1, 2), &rest);
        }
        let Some(period) = self.period_of_probe(job.owner.machine, container, kind) else { return false };
        let Some(calls) = self.certain_calls(now, job, timeout) else { return false };
        // The promise reaches the kubelet within the timeout.
        self.counter.resting.insert(asker, Rest { since: now, period, calls, earliest: now + timeout });
        true
    }

    fn period_of_probe(&self, machine: MachineId, id: &ContainerId, kind: ProbeKind) -> Option<Duration> {
        let (_, container) = self.spec_of(machine, id)?;
        kind.of(&container)?.period_seconds.map(Duration::from_secs)
    }

    /// The calls of a job and their mean times, if they will all succeed within this time.
    fn certain_calls(&mut self, now: Time, job: &Job, limit: Duration) -> Option<Vec<(EdgeId, Duration)>> {
        let (mut calls, mut longest) = (Vec::new(), 0.0);
        for call in job.calls.iter() {
            let caller = self.caller_for(&job.owner, call)?;
            let mut survey = Survey::default();
            survey.caution = self.caution();
            let mut leg = self.survey(now, caller, &mut survey);
            let rates = vec![0.0; survey.stations.len()];
            self.estimate(&mut survey, &rates);
            let time = leg.estimate(&survey.stations);
            leg.check(time, 0.0);
            // Other requests may fill the queue of a pod at any time.
            if !leg.is_clear || survey.stations.iter().any(|it| !it.is_clear || it.capacity.is_some()) {
                return None;
            }
            longest += time.mean + time.spread;
            calls.push((leg.edge?, Duration::from_secs_f64(time.mean)));
        }
        (self.flaps.is_empty() && longest < limit.as_secs_f64()).then_some(calls)
    }

    pub(super) fn resume_checks(&mut self, now: Time, queue: &mut Queue) {
        for (asker, rest) in std::mem::take(&mut self.counter.resting) {
            let from = now.max(rest.earliest);
            match asker {
                Asker::Check(job) => self.resume_check(job, from.next_tick(rest.earliest, rest.period), queue),
                Asker::Probe(machine, container, _) => {
                    self.runtimes.get_mut(&machine).into_iter().for_each(|it| it.end_promise(now, from, &container));
                    self.arm_runtime(machine, queue);
                }
            }
            self.count_calls(now, &rest);
        }
    }

    /// The run ends.
    pub(super) fn count_resting_calls(&mut self, now: Time) {
        for (_, rest) in std::mem::take(&mut self.counter.resting) {
            self.count_calls(now, &rest);
        }
    }

    /// Records the calls that were left out until a time.
    fn count_calls(&mut self, until: Time, rest: &Rest) {
        let questions = until.since(rest.since).nanos() / rest.period.nanos().max(1);
        for (edge, takes) in &rest.calls {
            self.edges.get(*edge).counted_span(rest.since..until, questions as f64, *takes, &mut self.facts);
        }
    }
}
