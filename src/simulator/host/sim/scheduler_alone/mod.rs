//! Simulates a trace with the scheduler alone (`scheduler/study/timed.rs`). No actor runs. `pods`
//! and `nodes` record the facts that the observer would record in a whole cluster, and `queues`
//! those of Kueue.

mod nodes;
mod pods;
mod queues;

use std::sync::Arc;

use clustersim_apiserver::Creator;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Set, Time};
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::{Outbox, Replica};
use clustersim_scheduler::study::timed::{FixedDelays, Timed};
use clustersim_scheduler::trace::TracePods;

use super::{Progress, Run, trace_end};
use crate::engine::plan::{Plan, Predicate};
use crate::engine::record::statuses::PodRequests;
use crate::engine::record::{Record, Sample, whole_gpus};
use crate::engine::run::cluster::samples;

/// An external policy or Kueue may leave pods waiting beside idle nodes for this long (our choice).
const PATIENCE: Duration = Duration::from_secs(7 * 86_400);
/// A run without a duration has about this many samples, and at most twice as many.
const SAMPLES: u64 = 600;

/// A run in progress.
struct Alone<'p> {
    run: Run,
    /// Only numbers the facts.
    out: Outbox,
    timed: Timed<'p>,
    queues: Option<Box<queues::Queues<'p>>>,
    /// The time of the last event, and of the last one that has brought the trace further.
    now: Time,
    progressed: Time,
    trace: &'p TracePods,
    templates: &'p [Arc<Object>],
    /// The requests of each template.
    requests: Vec<PodRequests>,
    pods: Vec<pods::PodLife>,
    /// The pods that expectations name. The observer gets no other object during the run.
    watched: Set<Key>,
    /// The number of pods that were created, and of those that still have to end.
    created: u64,
    open: usize,
    nodes: nodes::Nodes,
    /// The pods, the CPU and the memory on each node, and the thousandths of GPUs on all.
    requested: Vec<(u32, i64, i64)>,
    requested_gpus: i64,
    sample_every: Duration,
    next_sample: Time,
    events: u64,
}

pub fn simulate(mut plan: Plan, delays: FixedDelays, progress: &mut dyn FnMut(Progress)) -> Record {
    plan.steps.clear();
    let trace = plan.trace.clone().unwrap_or_default();
    let templates = admitted(&trace, &plan);
    let mut alone = Alone::new(Run::new(plan, Default::default()), &trace, &templates, delays);
    alone.register_nodes();
    let end = alone.run_to_end(progress);
    let has_queued = alone.timed.has_queued();
    let mut record = alone.finish(end);
    let [bind, start, stop] = [delays.bind, delays.start, delays.stop].map(Duration::to_go);
    let assumed = format!(
        "the scheduler ran alone: a pod is assumed to take {bind} to bind, {start} to start and {stop} to stop"
    );
    record.assumptions.push(assumed.into());
    if has_queued {
        let assumed = "waiting pods are assumed to keep their order; Kubernetes' back-off lets some wait much longer";
        record.assumptions.push(assumed.into());
    }
    if !record.scenario.faults.is_empty() {
        record.assumptions.push("a failed node is assumed to lose its pods at once; Kubernetes needs minutes".into());
    }
    record
}

/// The templates as the API server would store them.
fn admitted(trace: &TracePods, plan: &Plan) -> Vec<Arc<Object>> {
    let mut creator = Creator::new(plan.timings.apiserver.clone(), plan.start, Seed(plan.seed).stream("names"));
    let create = |object: &Arc<Object>| Arc::new(creator.create(object).expect("a trace has valid objects"));
    let namespaces = plan.workload.iter().filter(|object| object.kind() == Kind::Namespace);
    let mut all = Vec::from_iter(namespaces.chain(&trace.classes).chain(&trace.templates).map(create));
    all.split_off(all.len() - trace.templates.len())
}

impl<'p> Alone<'p> {
    fn new(mut run: Run, trace: &'p TracePods, templates: &'p [Arc<Object>], delays: FixedDelays) -> Alone<'p> {
        let plan = run.plan.clone();
        let nodes = nodes::Nodes::new(&plan);
        let ties = Seed(plan.seed).stream("scheduler alone");
        let mut watched = Set::default();
        for expectation in &plan.expectations {
            if let Predicate::Pods { workload, .. } | Predicate::WaitingPods { workload, .. } = &expectation.predicate {
                watched.insert(workload.clone());
            }
        }
        run.engine.recorder.reserve_facts(8 * trace.pods.len() + 2 * plan.nodes.len());
        let of_length = Duration::from_secs(plan.expected_length.map_or(0, |length| length.as_secs() / SAMPLES));
        let mut timed = Timed::new(&nodes.objects, trace, templates, &plan.timings.scheduler, delays, ties);
        let kueue = plan.timings.controllers.kueue.as_ref();
        if kueue.is_some() {
            timed.hold_arrivals();
        }
        Alone {
            run,
            out: Outbox::new(),
            timed,
            queues: kueue.map(|kueue| Box::new(queues::Queues::new(kueue, trace, templates, &nodes.objects))),
            now: plan.start,
            progressed: plan.start,
            trace,
            templates,
            requests: templates.iter().filter_map(|template| template.as_pod()).map(PodRequests::of).collect(),
            pods: Vec::with_capacity(trace.pods.len()),
            watched,
            created: 0,
            open: trace.pods.len(),
            nodes,
            requested: vec![Default::default(); plan.nodes.len()],
            requested_gpus: 0,
            sample_every: samples::interval(plan.nodes.len(), &plan).max(of_length),
            next_sample: plan.start + Duration::from_secs(1),
            events: 0,
        }
    }

    /// Returns the time at which the run ends.
    fn run_to_end(&mut self, progress: &mut dyn FnMut(Progress)) -> Time {
        let limit = self.run.end();
        let appointment = trace_end::last_appointment(&self.run.plan);
        let end = loop {
            let fault = self.nodes.next_fault();
            let happening = self.timed.next_happening();
            let of_queues = self.queues.as_ref().map_or(Time::NEVER, |queues| queues.next_turn(self.now));
            let now = fault.min(happening).min(of_queues).min(self.timed.next_turn());
            let last_fact = self.run.engine.recorder.facts().last().map_or(Time::ZERO, |entry| entry.at);
            let is_stuck = fault.min(happening) == Time::NEVER && now > self.progressed + PATIENCE;
            let is_done = self.run.plan.expected_length.is_some() && (self.open == 0 || is_stuck);
            if is_done && now > appointment && appointment <= limit {
                let end = last_fact.max(appointment);
                self.run.end_with_trace(end, self.unfinished());
                break end;
            } else if now > limit {
                break limit;
            }
            self.sample_before(now, progress);
            self.now = now;
            if now == fault {
                self.progressed = now;
                self.change_power(now);
            } else if now == happening {
                self.happen(now);
            } else if now == of_queues {
                self.take_turn_of_queues(now);
            } else if self.run.plan.external_policy.is_none() {
                self.timed.take_turn(now);
            } else {
                self.run.engine.actors.policy().lend(Replica(1), |peer| self.timed.consult(now, peer));
                if self.run.engine.actors.policy().has_failed() {
                    break now;
                }
            }
        };
        self.sample_before(end + Duration::from_nanos(1), progress);
        end
    }

    fn sample_before(&mut self, now: Time, progress: &mut dyn FnMut(Progress)) {
        while self.next_sample < now {
            let all = &mut self.run.engine.recorder.samples;
            let unchanged = all.last().map(|last| &last.nodes).filter(|nodes| ***nodes == *self.requested);
            let nodes = unchanged.map_or_else(|| self.requested[..].into(), Arc::clone);
            all.push(Sample {
                at: self.next_sample,
                nodes,
                etcd: Vec::new(),
                gpus: whole_gpus(self.requested_gpus),
                api: Vec::new(),
            });
            if self.run.plan.expected_length.is_some() && all.len() as u64 > 2 * SAMPLES {
                samples::halve(all);
                self.sample_every = self.sample_every * 2;
            }
            progress(Progress { elapsed: self.next_sample.since(self.run.plan.start), events: self.events });
            self.next_sample += self.sample_every;
        }
    }

    /// Returns the new fact as a cause.
    fn record(&mut self, now: Time, cause: Cause, subject: Subject, what: What) -> Cause {
        let id = self.out.next_fact_id();
        self.run.engine.recorder.record(now, id, cause, Fact::new(subject, what));
        Cause::fact(id)
    }

    fn finish(mut self, end: Time) -> Record {
        self.show_last_versions();
        self.run.engine.recorder.samples.retain(|sample| sample.at <= end);
        let events = self.events;
        self.run.finish_with(end, &|record| {
            record.counts.events = events;
            record.scenario.etcd_members = 0;
        })
    }
}
