//! Releases that follow each other closely. The later one may have kept a mistake of the earlier.

use clustersim_objects::Change;
use clustersim_protocol::wire::fact::{Subject, What};
use clustersim_simulator::engine::record::Entry;

use crate::availability::SLOW;
use crate::causes::chain;
use crate::model::Model;
use crate::origin::Origin;

/// The position of the last new pod template of a workload.
pub(super) fn last(facts: &[Entry], workload: &Subject) -> Option<usize> {
    facts.iter().rposition(|it| *it.fact.change() == Change::Template && it.fact.subject == *workload)
}

/// The release before this one, if it had little time to show a mistake.
pub(super) fn replaced_at_once(facts: &[Entry], release: &Entry) -> Option<usize> {
    let earlier = &facts[..facts.partition_point(|it| it.id < release.id)];
    last(earlier, &release.fact.subject).filter(|former| release.at.since(facts[*former].at) < SLOW)
}

/// The origin of the release that may be to blame instead, if a fact is due to a crash after two.
pub fn other_suspect(model: &Model, fact: usize) -> Option<Origin> {
    let facts = &model.record.facts;
    let mut effect = &facts[fact];
    for cause in chain(model.record, effect) {
        if matches!(effect.fact.what, What::ContainerExited { .. }) && *cause.fact.change() == Change::Template {
            return replaced_at_once(facts, cause).map(|former| model.origin(former));
        }
        effect = cause;
    }
    None
}
