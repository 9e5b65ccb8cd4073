//! The facts about pods. An object for each version of each pod would take most of the run's time,
//! so only expectations and the end of the run get objects.

use std::sync::Arc;

use clustersim_apiserver::Creator;
use clustersim_base::{Cause, Name, Revision, Time};
use clustersim_objects::{Condition, Object, Phase, Stored};
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_scheduler::Slot;
use clustersim_scheduler::study::timed::Happening;

use super::Alone;
use crate::engine::record::{Inventory, UnfinishedStep};
use crate::host::sim::trace_end;

#[derive(Clone, Default, PartialEq)]
enum Stage {
    #[default]
    Created,
    Unschedulable(Name),
    Bound,
    Running,
    Succeeded,
    Removed,
}

#[derive(Default)]
pub struct PodLife {
    stage: Stage,
    since: Time,
    created: Time,
    /// The argument of [`Creator::uid`].
    uid: u64,
    slot: Option<Slot>,
    /// The cause of its next fact.
    pub cause: Cause,
}

impl Alone<'_> {
    pub(super) fn happen(&mut self, now: Time) {
        let Some((pod, happening)) = self.timed.happen(now) else { return };
        self.events += 1;
        if let Some(queues) = &mut self.queues {
            queues.observe(now, pod, &happening, &self.timed);
        }
        if !matches!(happening, Happening::Unschedulable(_)) {
            self.progressed = now;
        }
        if pod == self.pods.len() {
            self.pods.push(PodLife::default());
        }
        self.open -= usize::from(self.is_open(pod));
        self.pods[pod].stage = self.record_happening(now, pod, happening);
        self.pods[pod].since = now;
        self.open += usize::from(self.is_open(pod));
        if self.watched.contains(self.timed.key(pod)) {
            let engine = &mut self.run.engine;
            engine.actors.expectations.advance(now, &engine.actors.observer, &engine.recorder);
            self.show(pod);
            let engine = &mut self.run.engine;
            engine.actors.expectations.changed(now, &engine.actors.observer, &engine.recorder);
        }
    }

    /// Whether the run must wait for a pod. A pod without a duration only has to start.
    fn is_open(&self, pod: usize) -> bool {
        match self.pods[pod].stage {
            Stage::Created | Stage::Unschedulable(_) | Stage::Bound => true,
            Stage::Running => self.trace.pods[pod].lasts.is_some(),
            Stage::Succeeded => false,
            Stage::Removed => self.trace.resubmits,
        }
    }

    pub(super) fn unfinished(&self) -> Option<UnfinishedStep> {
        let first = (0..self.pods.len()).find(|pod| self.is_open(*pod))?;
        Some(trace_end::unfinished(&self.run.plan, self.open, &self.trace.pods[first].name))
    }

    fn record_happening(&mut self, now: Time, pod: usize, happening: Happening) -> Stage {
        let revision = self.run.engine.actors.observer.count_revisions(1);
        let template = self.trace.pods[pod].template as usize;
        let spec_and_labels = self.templates[template].as_pod().expect("a template is a pod");
        let (stage, cause) = match happening {
            Happening::Arrived => {
                self.created += 1;
                let cause =
                    self.fact(now, pod, What::Created { revision, uid: Creator::uid(self.created), owner: None });
                let statuses = &mut self.run.engine.actors.observer.statuses;
                let id = cause.as_fact().expect("the cause is a new fact");
                statuses.note_template(id, None, self.requests[template], &spec_and_labels.meta.labels);
                if let Some(hints) = &self.trace.pods[pod].hints {
                    statuses.note_job(id, hints.gang.as_ref().map(|gang| gang.name.clone()), hints.wait);
                }
                self.pods[pod] = PodLife { created: now, uid: self.created, ..PodLife::default() };
                (Stage::Created, cause)
            }
            Happening::Unschedulable(message) => {
                self.fact(now, pod, What::Unschedulable { message: message.clone() });
                (Stage::Unschedulable(message), self.pods[pod].cause)
            }
            Happening::Bound(slot) => {
                self.pods[pod].slot = Some(slot);
                self.count_requests(pod, 1);
                (Stage::Bound, self.fact(now, pod, What::PodBound { revision, node: self.node_name(slot) }))
            }
            Happening::Started => {
                let container = spec_and_labels.spec.containers[0].name.clone();
                self.fact(now, pod, What::ContainerStarted { container, attempt: 0 });
                let cause =
                    self.fact(now, pod, What::PodPhase { revision, phase: Phase::Running, reason: Name::default() });
                self.fact(now, pod, What::PodReady { revision, ready: true, reason: Name::default() });
                (Stage::Running, cause)
            }
            Happening::Ended => {
                self.count_requests(pod, -1);
                let cause =
                    self.fact(now, pod, What::PodPhase { revision, phase: Phase::Succeeded, reason: Name::default() });
                self.fact(now, pod, What::PodReady { revision, ready: false, reason: "PodCompleted".into() });
                (Stage::Succeeded, cause)
            }
            Happening::Preempted(preemptor, slot) => {
                let victims = vec![self.timed.key(pod).clone()];
                self.pods[pod].cause =
                    self.fact(now, preemptor, What::Nominated { node: self.node_name(slot), victims });
                (self.pods[pod].stage.clone(), self.mark_for_deletion(now, pod, revision))
            }
            Happening::Stopping(because_of) => {
                self.pods[pod].cause = self.pods[because_of].cause;
                (self.pods[pod].stage.clone(), self.mark_for_deletion(now, pod, revision))
            }
            Happening::Removed => {
                self.count_requests(pod, -1);
                (Stage::Removed, self.fact(now, pod, What::Removed { revision }))
            }
        };
        self.pods[pod].cause = cause;
        stage
    }

    fn mark_for_deletion(&mut self, now: Time, pod: usize, revision: Revision) -> Cause {
        let grace_seconds = self.run.plan.scheduler_alone.unwrap_or_default().stop.as_secs();
        self.fact(now, pod, What::DeletionMarked { revision, grace_seconds })
    }

    pub(super) fn fact(&mut self, now: Time, pod: usize, what: What) -> Cause {
        self.record(now, self.pods[pod].cause, Subject::Object(self.timed.key(pod).clone()), what)
    }

    fn node_name(&self, slot: Slot) -> Name {
        self.run.plan.nodes[slot.index()].shape.name.clone()
    }

    /// Adds a pod's requests to those of its node, or subtracts them (`sign` is -1).
    fn count_requests(&mut self, pod: usize, sign: i64) {
        let Some(slot) = self.pods[pod].slot else { return };
        let requests = self.requests[self.trace.pods[pod].template as usize];
        let (pods, cpu, memory) = &mut self.requested[slot.index()];
        *pods = pods.wrapping_add_signed(sign as i32);
        *cpu += sign * requests.cpu_milli;
        *memory += sign * requests.memory_bytes;
        self.requested_gpus += sign * requests.gpu_milli;
    }

    /// Gives the observer the pods that wait at the end, and all pods of a small trace.
    pub(super) fn show_last_versions(&mut self) {
        let is_small = self.pods.len() <= Inventory::MOST_OBJECTS;
        for pod in 0..self.pods.len() {
            // An external policy does not say why a pod waits.
            if self.pods[pod].stage == Stage::Created
                && let Some(message) = self.timed.obstacle(pod)
            {
                self.pods[pod].stage = Stage::Unschedulable(message);
            }
            let waits = matches!(self.pods[pod].stage, Stage::Created | Stage::Unschedulable(_) | Stage::Bound);
            if is_small || waits {
                self.show(pod);
            }
        }
    }

    fn show(&mut self, pod: usize) {
        let object = self.object(pod);
        let observer = &mut self.run.engine.actors.observer;
        let stored = object.map(|object| Stored::new(observer.revision(), self.pods[pod].cause, Arc::new(object)));
        observer.set_bare_pod(self.timed.key(pod), stored);
    }

    /// `None` if the pod is gone.
    fn object(&self, number: usize) -> Option<Object> {
        let life = &self.pods[number];
        let (phase, condition) = match &life.stage {
            Stage::Created => (Phase::Pending, None),
            Stage::Unschedulable(message) => {
                let condition = Condition::new("PodScheduled", false, "Unschedulable", life.since);
                (Phase::Pending, Some(Condition { message: message.to_string().into(), ..condition }))
            }
            Stage::Bound => (Phase::Pending, Some(Condition::new("PodScheduled", true, "", life.since))),
            Stage::Running => (Phase::Running, Some(Condition::new("Ready", true, "", life.since))),
            Stage::Succeeded => (Phase::Succeeded, Some(Condition::new("Ready", false, "PodCompleted", life.since))),
            Stage::Removed => return None,
        };
        let Object::Pod(mut pod) = self.trace.pods[number].object(self.templates) else {
            unreachable!("a trace has only pods")
        };
        pod.meta.uid = Creator::uid(life.uid);
        pod.meta.creation_timestamp = Some(life.created.truncate_to_second());
        pod.node = life.slot.map(|slot| self.node_name(slot));
        pod.status.phase = phase;
        pod.status.conditions = Vec::from_iter(condition).into();
        Some(Object::Pod(pod))
    }
}
