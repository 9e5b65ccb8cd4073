//! Simulates a trace with the scheduler alone (`scheduler/study/timed.rs`). No actor runs: each
//! change of a pod goes straight to the observer, so that the record is like that of a whole
//! cluster.

use std::sync::Arc;

use clustersim_apiserver::Creator;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Name, Revision, Time};
use clustersim_objects::{Condition, Object, Phase, Stored};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::container::names;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_scheduler::study::timed::{FixedDelays, Happening, Timed, TimedPod};

use super::{Progress, Run};
use crate::engine::Actors;
use crate::engine::plan::{Action, Plan};
use crate::engine::record::Record;

pub fn simulate(mut plan: Plan, delays: FixedDelays, progress: &mut dyn FnMut(Progress)) -> Record {
    let pods = take_pods(&mut plan);
    let mut run = Run::new(plan, crate::engine::Options::default());
    let (plan, end) = (run.plan.clone(), run.end());
    let ready = plan
        .nodes
        .iter()
        .map(|node| clustersim_kubelet::ready_node(&node.shape, plan.timings.kubelet.version, plan.start));
    let nodes: Vec<Arc<Object>> = ready.map(|node| Arc::new(node.into())).collect();
    let mut timed =
        Timed::new(&nodes, &pods, &plan.timings.scheduler, delays, Seed(plan.seed).stream("scheduler alone"));

    let mut out = Outbox::new();
    for node in nodes {
        store(&mut run, &mut out, plan.start, node, Cause::NONE);
    }
    let mut newest: Vec<(Arc<Object>, Cause)> = pods.iter().map(|pod| (pod.object.clone(), Cause::NONE)).collect();
    let (mut second, mut events) = (plan.start, 0);
    while second < end {
        second = (second + Duration::from_secs(1)).min(end);
        while let Some((now, pod, happening)) = timed.next_until(second) {
            events += 1;
            let (object, cause) = &mut newest[pod];
            if let Some(what) = change(Arc::make_mut(object), now, happening) {
                let fact = Fact::new(Subject::Object(object.key()), what);
                run.engine.recorder.record(now, out.next_fact_id(), *cause, fact);
            }
            *cause = store(&mut run, &mut out, now, object.clone(), *cause);
        }
        run.engine.actors.second(second, &|_| false, &mut run.engine.recorder);
        progress(Progress { elapsed: second.since(plan.start), events });
    }
    let mut record = run.finish_at(end);
    record.counts.events = events;
    record.scenario.etcd_members = 0;
    record.samples.iter_mut().for_each(|sample| sample.etcd = Default::default());
    let [bind, start, stop] = [delays.bind, delays.start, delays.stop].map(Duration::to_go);
    let assumed = format!(
        "the scheduler ran alone: a pod is assumed to take {bind} to bind, {start} to start and {stop} to stop"
    );
    record.assumptions.push(assumed.into());
    record
}

/// Replaces the steps of the plan, which apply the pods of the trace, by these pods.
fn take_pods(plan: &mut Plan) -> Vec<TimedPod> {
    let mut stream = Seed(plan.seed).stream("durations");
    let mut creator = Creator::new(plan.timings.apiserver.clone(), plan.start, Seed(plan.seed).stream("names"));
    let behaviours = std::mem::take(&mut plan.behaviours);
    let mut pods = Vec::new();
    for step in std::mem::take(&mut plan.steps) {
        let Action::Apply(objects) = step.action else { continue };
        for object in objects {
            let mut object = creator.create(&object).expect("the pods of a trace were validated");
            object.meta_mut().creation_timestamp = Some(step.at.truncate_to_second());
            let behaviour = names(&object.meta().name).find_map(|name| behaviours.get(name));
            let lasts = behaviour.and_then(|it| it.exits_after.as_ref());
            pods.push(TimedPod {
                object: Arc::new(object),
                arrives: step.at,
                lasts: lasts.map(|it| it.sample(&mut stream)),
            });
        }
    }
    pods
}

/// Changes a pod. Returns the fact that the scheduler or the kubelet would record.
fn change(object: &mut Object, now: Time, happening: Happening) -> Option<What> {
    let Object::Pod(pod) = object else { unreachable!("a trace has only pods") };
    let (phase, condition, what) = match happening {
        Happening::Arrived => return None,
        Happening::Unschedulable(message) => {
            let condition = Condition::new("PodScheduled", false, "Unschedulable", now);
            let condition = Condition { message: message.to_string().into(), ..condition };
            (Phase::Pending, condition, Some(What::Unschedulable { message }))
        }
        Happening::Bound(node) => {
            pod.node = Some(node);
            (Phase::Pending, Condition::new("PodScheduled", true, "", now), None)
        }
        Happening::Started => {
            let container: Name = pod.spec.containers[0].name.clone();
            (
                Phase::Running,
                Condition::new("Ready", true, "", now),
                Some(What::ContainerStarted { container, attempt: 0 }),
            )
        }
        Happening::Ended(_) => (Phase::Succeeded, Condition::new("Ready", false, "PodCompleted", now), None),
    };
    (pod.status.phase, pod.status.conditions) = (phase, vec![condition].into());
    what
}

/// Shows a new version of an object to the observer. Returns the cause of what follows from it.
fn store(run: &mut Run, out: &mut Outbox, now: Time, object: Arc<Object>, cause: Cause) -> Cause {
    let (cluster, recorder) = (&mut run.engine.actors, &mut run.engine.recorder);
    let stored = Stored::new(Revision(cluster.observer.revision().0 + 1), cause, object);
    cluster.expectations.advance(now, &cluster.observer, recorder);
    cluster.observer.stored(now, &stored, recorder, out);
    cluster.expectations.changed(now, &cluster.observer, recorder);
    Cause::revision(stored.revision)
}
