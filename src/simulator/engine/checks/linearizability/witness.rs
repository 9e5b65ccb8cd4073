//! Checks whether the order of the store's revisions is a linearization.
//!
//! The order is only a suggestion and is not trusted. It is a linearization if it agrees with the
//! true order of calls and returns and explains every response. If it is not one, the history may
//! still be linearizable, and the search has to decide.

use clustersim_base::{Map, Revision, SortedMap, Time};
use clustersim_protocol::wire::history::{HistoryEvent, Key, Operation, OperationId, Outcome, Step, Written};

use super::InitialContents;

/// An operation that took effect between two positions of the history.
struct Item<'a> {
    id: OperationId,
    operation: &'a Operation,
    /// The response, if there was one: whether the comparisons held, and the values that were read.
    answer: Option<(bool, &'a [Option<Written>])>,
    called: usize,
    returned: usize,
    revision: Revision,
}

/// Returns the number of operations if the order of revisions is a linearization.
///
/// `revision_of` returns the revision at which an operation without a response took effect, or
/// `None` if it did not. `deleted` returns whether a completed operation without writes created its
/// revision by deleting keys.
pub fn linearization(
    history: &[(Time, HistoryEvent)],
    initial: &InitialContents,
    revision_of: impl Fn(OperationId, &Operation) -> Option<Revision>,
    deleted: impl Fn(OperationId) -> bool,
) -> Option<usize> {
    let mut items = items(history, revision_of);
    // At equal revisions, the operation that created the revision comes before those that read it.
    let saw = |item: &Item<'_>| {
        let Some((succeeded, _)) = item.answer else { return false };
        let steps = item.operation.branch(succeeded);
        !steps.iter().any(|step| matches!(step, Step::Write(..))) && !deleted(item.id)
    };
    items.sort_by_cached_key(|item| (item.revision, saw(item), item.called));
    let mut state: SortedMap<Key, Written> = initial.clone();
    let mut last_call = 0;
    for item in &items {
        // This operation returned before an operation was called that comes earlier in this order.
        if item.returned < last_call {
            return None;
        }
        last_call = last_call.max(item.called);
        let (succeeded, reads) = apply(item.operation, &mut state);
        if item.answer.is_some_and(|answer| answer != (succeeded, &reads[..])) {
            return None;
        }
    }
    Some(items.len())
}

fn items<'a>(
    history: &'a [(Time, HistoryEvent)],
    revision_of: impl Fn(OperationId, &Operation) -> Option<Revision>,
) -> Vec<Item<'a>> {
    let mut calls: Map<OperationId, (usize, &Operation)> = Map::default();
    let mut items = Vec::new();
    let unanswered = |id: OperationId, called: usize, operation: &'a Operation| {
        let revision = revision_of(id, operation)?;
        Some(Item { id, operation, answer: None, called, returned: usize::MAX, revision })
    };
    for (place, (_, event)) in history.iter().enumerate() {
        match event {
            HistoryEvent::Called(id, operation) if !operation.serializable => {
                calls.insert(*id, (place, operation));
            }
            HistoryEvent::Returned(id, outcome) => {
                let Some((called, operation)) = calls.remove(id) else { continue };
                match outcome {
                    Outcome::Done { succeeded, reads, revision, .. } => {
                        let answer = Some((*succeeded, &reads[..]));
                        items.push(Item { id: *id, operation, answer, called, returned: place, revision: *revision });
                    }
                    Outcome::Failed => {}
                    Outcome::Unknown => items.extend(unanswered(*id, called, operation)),
                }
            }
            _ => {}
        }
    }
    // Sort by call, because the map has no order.
    let mut pending: Vec<_> = calls.into_iter().collect();
    pending.sort_unstable_by_key(|(_, (called, _))| *called);
    items.extend(pending.into_iter().filter_map(|(id, (called, operation))| unanswered(id, called, operation)));
    items
}

/// Applies an operation to the state and returns the response that its client should get.
fn apply(operation: &Operation, state: &mut SortedMap<Key, Written>) -> (bool, Vec<Option<Written>>) {
    let succeeded = operation.compares.iter().all(|(key, value)| state.get(key).copied() == *value);
    let mut reads = Vec::new();
    for step in operation.branch(succeeded) {
        match step {
            Step::Read(key) => reads.push(state.get(key).copied()),
            Step::Write(key, value) => drop(state.insert(*key, *value)),
            Step::Delete(key) => drop(state.remove(key)),
        }
    }
    (succeeded, reads)
}

#[cfg(test)]
mod tests {
    use clustersim_protocol::wire::Member;

    use super::*;

    const X: Key = Key(1);

    fn id(number: u32) -> OperationId {
        OperationId { client: 1, number }
    }

    fn call(number: u32, step: Step) -> (Time, HistoryEvent) {
        (
            Time::ZERO,
            HistoryEvent::Called(id(number), Operation { then: [step].into_iter().collect(), ..Operation::default() }),
        )
    }

    fn done(number: u32, revision: u64, reads: &[Option<u64>]) -> (Time, HistoryEvent) {
        let reads = reads.iter().map(|read| read.map(Written)).collect();
        let outcome = Outcome::Done { succeeded: true, reads, revision: Revision(revision), member: Member(1) };
        (Time::ZERO, HistoryEvent::Returned(id(number), outcome))
    }

    fn linearized(history: &[(Time, HistoryEvent)]) -> Option<usize> {
        linearization(history, &InitialContents::new(), |id, _| (id.number == 9).then_some(Revision(5)), |_| false)
    }

    #[test]
    fn an_order_must_explain_every_response_and_respect_real_time() {
        let write = [call(1, Step::Write(X, Written(7))), done(1, 2, &[])];
        let read = |revision, value| [call(2, Step::Read(X)), done(2, revision, &[value])];
        assert_eq!(linearized(&[&write[..], &read(2, Some(7))].concat()), Some(2));
        assert_eq!(linearized(&[&write[..], &read(2, None)].concat()), None, "the read saw another value");
        assert_eq!(
            linearized(&[&write[..], &read(1, None)].concat()),
            None,
            "the read began after a write that it did not see"
        );
        let [called, returned] = read(1, None);
        assert_eq!(
            linearized(&[called, write[0].clone(), returned, write[1].clone()]),
            Some(2),
            "a concurrent read need not see the write"
        );
    }

    #[test]
    fn a_write_without_a_response_takes_effect_at_its_revision_in_the_store() {
        let lost = call(9, Step::Write(X, Written(7)));
        let read = |revision, value| [call(2, Step::Read(X)), done(2, revision, &[value])];
        assert_eq!(linearized(&[&[lost.clone()][..], &read(5, Some(7))].concat()), Some(2));
        assert_eq!(
            linearized(&[&read(6, Some(7))[..], &[lost]].concat()),
            None,
            "the value was read before the write was called"
        );
    }
}
