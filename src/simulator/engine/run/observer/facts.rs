//! The facts that the change of one object produces.

use clustersim_base::{Cause, Name, Revision, Set, Time};
use clustersim_objects::kinds::endpoint_slice::TargetRef;
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{Change, EndpointSlice, Key, Kind, Object, Transition};
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::fact::{Fact, Subject, What};
use clustersim_protocol::wire::reasons::Detail;

use crate::engine::record::recorder::Recorder;

/// A write: its time, the revision that it created, and its cause.
#[derive(Clone, Copy)]
pub(super) struct Commit {
    pub at: Time,
    pub revision: Revision,
    pub cause: Cause,
}

/// Records the facts about a change of an object. The revision resolves to the first one.
pub(super) fn record(
    commit: Commit,
    key: &Key,
    facts: impl Iterator<Item = (What, Detail)>,
    recorder: &mut Recorder,
    out: &mut Outbox,
) {
    let Commit { at, revision, cause } = commit;
    for (number, (what, detail)) in facts.enumerate() {
        let id = out.next_fact_id();
        recorder.record(at, id, cause, Fact::new(Subject::Object(key.clone()), what).with(detail));
        if number == 0 {
            recorder.resolve_revision_to(revision, id);
        }
    }
    // A write without facts of its own resolves to the cause of the write.
    if recorder.resolve(Cause::revision(revision)).is_none()
        && let Some(behind) = recorder.resolve(cause)
    {
        recorder.resolve_revision_to(revision, behind);
    }
}

/// The facts about a change of an object, beginning with the most important one. `transitions` is
/// an empty buffer.
pub(super) fn describe(
    old: Option<&Object>,
    new: Option<&Object>,
    revision: Revision,
    workload: Option<&Key>,
    transitions: &mut Vec<Transition>,
) -> impl Iterator<Item = (What, Detail)> {
    let first = match (old, new) {
        (_, None) => Some(What::Removed { revision }),
        (None, Some(new)) => {
            let owner = workload.filter(|workload| workload.kind() != new.kind() || **workload != new.key()).cloned();
            Some(What::Created { revision, uid: new.meta().uid.clone(), owner })
        }
        (Some(old), Some(new)) if new.meta().is_deleting() && !old.meta().is_deleting() => {
            let grace_seconds = new.meta().deletion_grace_period_seconds.unwrap_or(0);
            Some(What::DeletionMarked { revision, grace_seconds })
        }
        (Some(_), Some(_)) => None,
    };
    if let Some(new) = new {
        new.transitions(old, transitions);
    }
    let mut lost = old.and_then(|old| lost_endpoints(old, new));
    first
        .map(|what| (what, Change::Other))
        .into_iter()
        .chain(transitions.drain(..).map(move |transition| fact_of(transition, revision)))
        .map(move |(what, change)| (what, lost.take().unwrap_or(Detail::Change(change))))
}

/// `None` unless the object is an EndpointSlice that loses ready pods.
fn lost_endpoints(old: &Object, new: Option<&Object>) -> Option<Detail> {
    fn ready(slice: Option<&EndpointSlice>) -> impl Iterator<Item = &TargetRef> {
        let endpoints = slice.into_iter().flat_map(|slice| &slice.endpoints);
        endpoints.filter(|it| it.conditions.ready).filter_map(|it| it.target_ref.as_ref())
    }

    let (old, new) = (old.as_endpoint_slice()?, new.and_then(Object::as_endpoint_slice));
    // Most changes leave the order as it is, so only the rest needs a search.
    let same = ready(Some(old)).zip(ready(new)).take_while(|(old, new)| old.uid == new.uid).count();
    let kept: Set<&Name> = ready(new).skip(same).map(|pod| &pod.uid).collect();
    let lost = ready(Some(old)).skip(same).filter(|pod| !kept.contains(&pod.uid));
    let pods: Vec<Key> = lost.map(|pod| Key::pod(&pod.namespace, &pod.name)).collect();
    let service = old.meta.label(SERVICE_NAME_LABEL).filter(|_| !pods.is_empty())?;
    Some(Detail::LostEndpoints { service: Key::new(Kind::Service, &old.meta.namespace, service), pods })
}

fn fact_of(transition: Transition, revision: Revision) -> (What, Change) {
    let what = match transition {
        Transition::PodBound { node } => What::PodBound { revision, node },
        Transition::PodPhase { phase, reason } => What::PodPhase { revision, phase, reason },
        Transition::PodReady { ready, reason } => What::PodReady { revision, ready, reason },
        Transition::NodeReady { status, reason } => What::NodeReady { revision, status, reason },
        Transition::Tainted { taint } => What::Tainted { revision, taint },
        Transition::Untainted { taint } => What::Untainted { revision, taint },
        Transition::Endpoints { ready, total } => What::Endpoints { revision, ready, total },
        Transition::JobFinished { succeeded, reason } => What::JobFinished { revision, succeeded, reason },
        Transition::Changed(change) => return (What::Changed { revision, text: change.to_string().into() }, change),
        Transition::Other(text) => What::Changed { revision, text: text.into() },
    };
    (what, Change::Other)
}
