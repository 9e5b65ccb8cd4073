//! The next writes that let a job run, or stop it. Each write brings a further sync.

use std::sync::Arc;

use clustersim_base::Map;
use clustersim_kueue::jobs::{self, ADMISSION_GATE, AdmissionNote, Framework, TOPOLOGY_GATE, has_gate};
use clustersim_kueue::setup::Setup;
use clustersim_kueue::{Admission, SetAdmission};
use clustersim_objects::{Labels, Object, Pod, Stored, Uid};
use clustersim_protocol::wire::api::{DeleteOptions, Part, Verb};

use super::parts::Parts;

fn update(stored: &Stored, object: Object, part: Part) -> Verb {
    Verb::Update { object: Arc::new(object), part, revision: Some(stored.revision) }
}

fn delete(stored: &Stored) -> Verb {
    let options = DeleteOptions { uid: Some(stored.object.meta().uid.clone()), ..DeleteOptions::default() };
    Verb::Delete { key: stored.key.clone(), options }
}

fn is_gated(pod: &Pod) -> bool {
    has_gate(&pod.spec, ADMISSION_GATE) || has_gate(&pod.spec, TOPOLOGY_GATE)
}

fn with_note(mut object: Object, admission: &Admission) -> Object {
    let mut note = AdmissionNote::of(&object);
    note.admission = Some(admission.clone());
    note.write_to(&mut object);
    object
}

pub fn to_stop(parts: &Parts) -> Vec<Verb> {
    let stored = parts.stored;
    let mut writes = Vec::new();
    if matches!(parts.framework, Framework::StatefulSet | Framework::Pod) {
        writes.extend(parts.pods().iter().filter(|(.., pod)| !is_gated(pod)).map(|(_, stored, _)| delete(stored)));
    }
    if parts.framework != Framework::Pod {
        let stopped = jobs::stopped(&stored.object);
        if stopped != *stored.object {
            writes.push(update(stored, stopped, Part::Main));
        }
    }
    writes
}

/// `ungated` has the domains that pods have got, and gets those of this call.
pub fn to_run(parts: &Parts, admission: &Admission, setup: &Setup, ungated: &mut Map<Uid, Labels>) -> Vec<Verb> {
    let stored = parts.stored;
    if matches!(parts.framework, Framework::Job | Framework::JobSet) && !parts.is_running() {
        // The template of a Job can change only while the Job has no start time.
        if let Some(job) = stored.object.as_job().filter(|job| job.status.start_time.is_some()) {
            let mut job = job.clone();
            job.status.start_time = None;
            return vec![update(stored, job.into(), Part::Status)];
        }
        return vec![update(stored, jobs::started(&stored.object, admission, setup), Part::Main)];
    }
    if parts.framework != Framework::Pod && AdmissionNote::of(&stored.object).admission.as_ref() != Some(admission) {
        return vec![update(stored, with_note(Object::clone(&stored.object), admission), Part::Main)];
    }
    let pods = parts.pods();
    ungated.retain(|uid, _| pods.iter().any(|(.., pod)| pod.meta.uid == *uid));
    let mut writes = Vec::new();
    for (set, admitted) in admission.pod_sets.iter().enumerate() {
        let of_set =
            Vec::from_iter(pods.iter().filter(|(own, ..)| *own == set).map(|(_, stored, pod)| (*stored, *pod)));
        for (stored, pod, domain) in domains(&of_set, admitted, ungated) {
            let Some(domain) = domain else {
                writes.push(delete(stored));
                continue;
            };
            let new = jobs::ungated(pod, admitted, domain, setup);
            let new = if parts.framework == Framework::Pod { with_note(new, admission) } else { new };
            writes.push(update(stored, new, Part::Main));
        }
    }
    writes
}

/// The gated pods for which a domain has room (`topology_ungater.go`). A pod that waits for a
/// replaced node has no domain, and must go.
fn domains<'c>(
    pods: &[(&'c Stored, &'c Pod)],
    admitted: &SetAdmission,
    ungated: &mut Map<Uid, Labels>,
) -> Vec<(&'c Stored, &'c Pod, Option<Labels>)> {
    let gated = pods.iter().filter(|(_, pod)| is_gated(pod));
    let Some(placement) = &admitted.placement else {
        return gated.map(|(stored, pod)| (*stored, *pod, Some(Labels::new()))).collect();
    };
    let mut rooms = Vec::from_iter(placement.selectors());
    let mut chosen = Vec::new();
    let mut without_domain = Vec::new();
    for (stored, pod) in pods {
        let selector = if is_gated(pod) { ungated.get(&pod.meta.uid) } else { Some(&pod.spec.node_selector) };
        let is_selected =
            |domain: &Labels| selector.is_some_and(|it| domain.iter().all(|(key, value)| it.get(key) == Some(value)));
        match rooms.iter_mut().find(|(domain, _)| is_selected(domain)) {
            Some((domain, room)) => {
                *room = room.saturating_sub(1);
                chosen.extend(is_gated(pod).then(|| (*stored, *pod, Some(domain.clone()))));
            }
            None if is_gated(pod) => without_domain.push((*stored, *pod)),
            None if pod.node.is_none() => chosen.push((*stored, *pod, None)),
            None => {}
        }
    }
    for (stored, pod) in without_domain {
        let Some((domain, room)) = rooms.iter_mut().find(|(_, room)| *room > 0) else { break };
        *room -= 1;
        ungated.insert(pod.meta.uid.clone(), domain.clone());
        chosen.push((stored, pod, Some(domain.clone())));
    }
    chosen
}
