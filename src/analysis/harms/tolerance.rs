//! Decides which missing pods users notice, and which nothing needs.

use clustersim_base::{Duration, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::fact::{Subject, What};

use super::measures::BRIEF;
use super::pod_facts::PodFacts;
use crate::availability::{SLOW, Shortage, Span, length};
use crate::model::{Model, Pod};
use crate::origin::Origin;

/// The pods of a lost node are replaced within this time, with the usual settings.
pub(super) const REPLACEMENT: Duration = Duration::from_secs(450);

/// What users notice of a missing pod that comes back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Notice {
    Nothing,
    /// A Service keeps sending requests to a pod that a fault has ended.
    FailedRequests,
    Lack,
}

pub(super) fn notice(facts: &PodFacts, workload: usize, span: &Span, origin: Origin) -> Notice {
    if span.has == 0 || facts.breaks_budget(workload, span) {
        return Notice::Lack;
    }
    match origin {
        Origin::Fault(_) if facts.is_served(workload) => Notice::FailedRequests,
        Origin::Fault(_) | Origin::Step(_) | Origin::Autoscaler | Origin::Client(_) => Notice::Nothing,
        Origin::Start | Origin::Load(_) | Origin::Behaviour | Origin::Unknown => Notice::Lack,
    }
}

/// Whether all pods that a DaemonSet lacks in these spans belong to lost nodes, which need none.
pub(super) fn lacks_only_needless_pods(facts: &PodFacts, workload: usize, spans: &[Span], losses: &[usize]) -> bool {
    let model = facts.model;
    let key = model.workloads[workload].key;
    if !key.kind().has_pod_per_node() {
        return false;
    }
    let is_node_lost = |fact: usize| {
        let entry = &model.record.facts[fact];
        let mut chain = crate::causes::chain(model.record, entry);
        matches!(entry.fact.what, What::FaultInjected { .. } | What::Scaling(_))
            || chain.any(|cause| matches!(&cause.fact.subject, Subject::Object(key) if key.kind() == Kind::Node))
    };
    let is_explained =
        |span: &Span| span.missing() <= on_lost_nodes(model, workload, span.from + span.length().scale(1, 2));
    let is_telling = |span: &&Span| span.length() > SLOW || (span.until == model.end && span.length() > BRIEF);
    let is_hindered = !facts.obstacles(key).is_empty() || spans.first().is_some_and(|first| !first.is_loss);
    losses.iter().all(|fact| is_node_lost(*fact)) && (!is_hindered || spans.iter().filter(is_telling).all(is_explained))
}

/// Whether nothing needs the pods that a lasting shortage lacks at the end.
pub(super) fn is_spare_at_end(facts: &PodFacts, workload: usize, shortage: &Shortage) -> bool {
    let model = facts.model;
    let key = model.workloads[workload].key;
    let missing = shortage.spans.last().map_or(0, Span::missing);
    facts.is_placeholder(key) || (key.kind().has_pod_per_node() && missing <= on_lost_nodes(model, workload, model.end))
}

/// Whether a fault is behind the fact `cause`, and its pods were replaced later than usual.
pub(super) fn is_overdue(model: &Model, workload: usize, all: &[Shortage], cause: Option<usize>) -> bool {
    let longest = all.iter().map(|shortage| length(shortage.loss())).max().unwrap_or_default();
    longest > REPLACEMENT
        && cause.is_some_and(|fact| model.fault_of(fact).is_some())
        && longest > REPLACEMENT + start_up(model, workload)
}

/// The shortest time that a new pod of a workload took from its start until it was ready, without
/// pulls.
fn start_up(model: &Model, workload: usize) -> Duration {
    let new = model.pods_of(workload).filter(|pod| pod.created > model.start);
    new.filter_map(|pod| Some(pod.ready?.since(pod.started? + model.late_pulls(pod)))).min().unwrap_or_default()
}

/// The number of a workload's pods whose node is not Ready at a time, or is stopped permanently.
fn on_lost_nodes(model: &Model, workload: usize, at: Time) -> u64 {
    let is_lost = |pod: &&Pod| {
        pod.bound.is_some_and(|(_, node)| model.nodes[node].status_at(at) != "True")
            || model.levels().stops.last_of(pod).is_some_and(|stop| stop.from <= at)
    };
    model.pods_of(workload).filter(|pod| pod.alive_at(at)).filter(is_lost).count() as u64
}
