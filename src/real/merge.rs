//! Merges the facts from all processes of a run into one record, in order of time and with new ids.
//!
//! Each etcd member reports every revision that it applies. Only the first report of a revision is
//! kept, as in the simulator. The causes of facts are preserved. If a cause is a revision, it is
//! replaced by the fact that reports this revision.

use std::collections::BTreeMap;

use clustersim_base::{Cause, FactId, Map, Revision};
use clustersim_protocol::wire::fact::Subject;
use clustersim_simulator::engine::record::Entry;

/// A key for facts about a revision. It is the same in the reports of all etcd members. `None` for
/// all other facts.
fn revision_key(entry: &Entry) -> Option<(Revision, Subject, &'static str, String)> {
    let revision = entry.fact.what.revision()?;
    Some((revision, entry.fact.subject.clone(), entry.fact.what.kind(), entry.fact.what.to_string()))
}

/// Merges the facts of all processes. The ids of the result start at 1.
pub fn merge_facts(mut reports: Vec<Entry>) -> Vec<Entry> {
    reports.sort_by_key(|entry| (entry.at, entry.id));
    let mut first: BTreeMap<_, FactId> = BTreeMap::new();
    let mut new_ids: Map<FactId, FactId> = Map::default();
    let mut reported_by: Map<Revision, FactId> = Map::default();
    let mut kept: Vec<Entry> = Vec::new();
    for entry in reports {
        let next = FactId(kept.len() as u64 + 1);
        if let Some(key) = revision_key(&entry) {
            reported_by.entry(key.0).or_insert(next);
            if let Some(known) = first.get(&key) {
                new_ids.insert(entry.id, *known);
                continue;
            }
            first.insert(key, next);
        }
        new_ids.insert(entry.id, next);
        kept.push(Entry { id: next, ..entry });
    }
    for entry in &mut kept {
        let resolved = entry.cause.and_then(|cause| match Cause::from_unresolved(cause).as_revision() {
            Some(revision) => reported_by.get(&revision).copied(),
            None => new_ids.get(&cause).copied(),
        });
        // All processes have the same clock, but one of them may record the effect before another
        // records the cause. A record requires causes to come first, so the cause is removed in
        // this case.
        entry.cause = resolved.filter(|cause| *cause < entry.id);
    }
    kept
}

#[cfg(test)]
mod tests {
    use clustersim_base::Time;
    use clustersim_objects::{Key, Kind};
    use clustersim_protocol::wire::fact::{Fact, What};
    use clustersim_protocol::wire::{Address, NodeId};

    use super::*;

    #[test]
    fn only_the_first_report_of_a_revision_is_kept_and_causes_are_preserved() {
        let pod = Subject::Object(Key::new(Kind::Pod, "default", "web-1"));
        let entry = |millis, id, cause, subject: &Subject, what| Entry {
            id: FactId(id),
            at: Time::from_millis(millis),
            cause,
            fact: Fact::new(subject.clone(), what),
        };
        let bound = || What::PodBound { revision: Revision(7), node: "worker-1".into() };
        let kubelet = Subject::Actor(Address::Kubelet(NodeId(0)));
        let started = || What::ContainerStarted { container: "web".into(), attempt: 0 };
        let revision = Cause::revision(Revision(7)).to_unresolved();
        let facts = merge_facts(vec![
            entry(12, 200, None, &pod, bound()),
            entry(10, 100, None, &pod, bound()),
            entry(30, 300, revision, &kubelet, started()),
            entry(40, 201, Some(FactId(200)), &kubelet, started()),
        ]);
        let seen: Vec<_> = facts.iter().map(|entry| (entry.id.0, entry.at, entry.cause.map(|id| id.0))).collect();
        let at = Time::from_millis;
        assert_eq!(seen, [(1, at(10), None), (2, at(30), Some(1)), (3, at(40), Some(1))]);
    }
}
