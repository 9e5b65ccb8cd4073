//! Converts a history to the input of the search: the operations that must take effect, what each
//! requires of the store, and what it writes.
//!
//! Each value is written by one step of one operation, and the whole history is known. This
//! resolves most unknown outcomes:
//!
//! - If an operation read a value, then the operation that writes this value took effect, even if
//!   its outcome is unknown. It ran the branch that writes the value, and it did so before the
//!   first reader returned. The search treats it as if it had returned at that moment.
//! - Other operations with unknown outcomes are omitted unless a later-returning operation may need
//!   their effect. Two kinds of writes can be needed: a deletion of a key that another operation
//!   saw absent, and any write to a key that another operation saw to *differ* from some value. An
//!   operation that is kept for this reason may in turn need the effects of others. Omitting the
//!   rest is sound: if such an operation is removed from a valid order, all other operations still
//!   read the same.
//! - Values that no operation read or compared are interchangeable. They are all encoded as
//!   [`UNSEEN`].

use clustersim_base::{Map, Order, SortedMap, Time};
use clustersim_protocol::wire::history::{HistoryEvent, Key, Operation, OperationId, Outcome, Step, Written};

use super::InitialContents;

/// The encoded contents of a key: [`ABSENT`], [`UNSEEN`] for a value that no operation reads or
/// compares, or a number from [`FIRST_SEEN`] on for any other value. The codes in between are
/// reserved for the search.
pub type Code = u32;
pub const ABSENT: Code = 0;
pub const UNSEEN: Code = 1;
pub const FIRST_SEEN: Code = 4;

/// The index of an event in the history.
pub type Position = u32;
/// The return position of an operation that never returned.
pub const NEVER: Position = u32::MAX;

/// One way in which an operation can take effect: the state that the branch requires, and what it
/// writes. Keys are numbered within the operation's group.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Way<K, V> {
    /// These keys had these values.
    pub sees: Vec<(K, V)>,
    /// At least one of these keys did not have this value. No requirement if empty.
    pub differs: Vec<(K, V)>,
    pub writes: Vec<(K, V)>,
}

/// An operation that takes part in the search.
#[derive(Clone, Debug)]
pub struct SearchOperation {
    pub id: OperationId,
    pub called: Position,
    /// The operation must have taken effect by this position; [`NEVER`] if it need not take effect.
    pub returned: Position,
    /// Whether the client received a response. If not, `returned` is the position at which the
    /// first reader of the operation's value returned.
    pub answered: bool,
    /// Empty if the operation cannot have taken effect.
    pub ways: Vec<Way<u32, Code>>,
}

/// Operations whose keys are connected by transactions, and those keys.
#[derive(Default, Debug)]
pub struct OperationGroup {
    pub keys: Vec<Key>,
    pub initial: Vec<Code>,
    /// In the order of their calls.
    pub items: Vec<SearchOperation>,
    /// Number of codes, including the reserved ones.
    pub codes: usize,
}

/// The input of the search.
pub struct Prepared {
    pub groups: Vec<OperationGroup>,
    /// Number of operations in the history, without serializable reads.
    pub operations: usize,
    /// The operation that was to write each value, whatever its outcome.
    pub writers: Map<Written, OperationId>,
}

/// A history that correct clients cannot have reported, because it writes a value twice.
pub struct Malformed {
    pub operation: OperationId,
    pub text: String,
}

/// An operation of the history. It is not yet known whether the search needs it.
struct Candidate<'a> {
    id: OperationId,
    called: Position,
    returned: Position,
    operation: &'a Operation,
    outcome: &'a Outcome,
    /// Whether it certainly took effect.
    certain: bool,
    ways: Vec<Way<Key, Option<Written>>>,
}

pub fn prepare(history: &[(Time, HistoryEvent)], initial: &InitialContents) -> Result<Prepared, Malformed> {
    let (mut candidates, writers) = read(history)?;
    for one in &mut candidates {
        one.ways = ways(one.operation, one.outcome);
    }
    find_certain(&mut candidates, &writers);
    let operations = candidates.len();
    drop_unneeded(&mut candidates);
    let writers = writers.into_iter().map(|(value, (id, _))| (value, id)).collect();
    Ok(Prepared { groups: group(&candidates, initial), operations, writers })
}

type Writers = Map<Written, (OperationId, Option<usize>)>;

/// Returns the operations that may have taken effect, in the order of their calls, and the
/// operation that writes each value. The writer's index is `None` if it failed.
fn read(history: &[(Time, HistoryEvent)]) -> Result<(Vec<Candidate<'_>>, Writers), Malformed> {
    let mut candidates: Vec<Candidate<'_>> = Vec::new();
    let mut places: Map<OperationId, usize> = Map::default();
    let mut writers = Writers::default();
    for (position, (_, event)) in history.iter().enumerate() {
        match event {
            HistoryEvent::Called(id, operation) if !operation.serializable => {
                places.insert(*id, candidates.len());
                for step in operation.steps() {
                    let Step::Write(_, value) = step else { continue };
                    let first = writers.entry(*value).or_insert((*id, Some(candidates.len())));
                    if first.0 != *id {
                        let text =
                            format!("value {} was to be written twice, first by operation {}", value.0, name(first.0));
                        return Err(Malformed { operation: *id, text });
                    }
                }
                let (called, outcome) = (position as Position, &Outcome::Unknown);
                candidates.push(Candidate {
                    id: *id,
                    called,
                    returned: NEVER,
                    operation,
                    outcome,
                    certain: false,
                    ways: Vec::new(),
                });
            }
            HistoryEvent::Returned(id, outcome) => {
                let Some(&place) = places.get(id) else { continue };
                candidates[place].outcome = outcome;
                if matches!(outcome, Outcome::Done { .. }) {
                    candidates[place].returned = position as Position;
                    candidates[place].certain = true;
                }
            }
            _ => {}
        }
    }
    let mut kept = vec![None; candidates.len()];
    let mut count = 0;
    for (place, one) in candidates.iter().enumerate() {
        if !matches!(one.outcome, Outcome::Failed) {
            kept[place] = Some(count);
            count += 1;
        }
    }
    for (_, place) in writers.values_mut() {
        *place = place.and_then(|place| kept[place]);
    }
    candidates.retain(|one| !matches!(one.outcome, Outcome::Failed));
    Ok((candidates, writers))
}

/// The ways in which an operation can have had this outcome.
fn ways(operation: &Operation, outcome: &Outcome) -> Vec<Way<Key, Option<Written>>> {
    match outcome {
        Outcome::Done { succeeded, reads, .. } => way(operation, *succeeded, Some(reads)).into_iter().collect(),
        Outcome::Failed => Vec::new(),
        Outcome::Unknown => {
            let both = [way(operation, true, None), way(operation, false, None)];
            both.into_iter().flatten().filter(|way| !way.writes.is_empty()).collect()
        }
    }
}

/// The effect of one branch. `reads` are the values that were read, if known. Returns `None` if the
/// requirements contradict each other.
fn way(operation: &Operation, succeeded: bool, reads: Option<&[Option<Written>]>) -> Option<Way<Key, Option<Written>>> {
    let mut way = Way { sees: Vec::new(), differs: Vec::new(), writes: Vec::new() };
    match (succeeded, operation.compares.is_empty()) {
        (true, _) => way.sees.extend_from_slice(&operation.compares),
        (false, true) => return None,
        (false, false) => way.differs.extend_from_slice(&operation.compares),
    }
    let mut seen = reads.map(|reads| reads.iter());
    for step in operation.branch(succeeded) {
        match *step {
            Step::Read(key) => {
                let Some(seen) = &mut seen else { continue };
                let seen = *seen.next()?;
                // Within a transaction, a read sees earlier writes.
                match way.writes.iter().find(|(written, _)| *written == key) {
                    Some((_, own)) if *own != seen => return None,
                    Some(_) => {}
                    None => way.sees.push((key, seen)),
                }
            }
            Step::Write(key, value) => set(&mut way.writes, key, Some(value)),
            Step::Delete(key) => set(&mut way.writes, key, None),
        }
    }
    if seen.is_some_and(|mut left| left.next().is_some()) {
        return None;
    }
    way.sees.order();
    way.sees.dedup();
    way.writes.order();
    way.differs.order();
    way.differs.dedup();
    if way.sees.windows(2).any(|pair| pair[0].0 == pair[1].0) {
        return None;
    }
    // A value that was read already implies the difference.
    if way.differs.iter().any(|(key, value)| way.sees.iter().any(|(seen, other)| seen == key && other != value)) {
        way.differs.clear();
    }
    Some(way)
}

fn set(writes: &mut Vec<(Key, Option<Written>)>, key: Key, value: Option<Written>) {
    match writes.iter_mut().find(|(written, _)| *written == key) {
        Some(write) => write.1 = value,
        None => writes.push((key, value)),
    }
}

/// Finds the operations with unknown outcome that certainly took effect, and the latest position at
/// which they can have done so.
fn find_certain(candidates: &mut [Candidate<'_>], writers: &Writers) {
    let mut next: Vec<usize> = (0..candidates.len()).filter(|&place| candidates[place].certain).collect();
    while let Some(observer) = next.pop() {
        let [way] = &candidates[observer].ways[..] else { continue };
        let returned = candidates[observer].returned;
        for (key, value) in way.sees.clone() {
            let Some(value) = value else { continue };
            let Some(&(_, Some(writer))) = writers.get(&value) else { continue };
            let writer_candidate = &mut candidates[writer];
            if matches!(writer_candidate.outcome, Outcome::Done { .. }) || writer == observer {
                continue;
            }
            let before = (writer_candidate.certain, writer_candidate.returned, writer_candidate.ways.len());
            writer_candidate.certain = true;
            writer_candidate.returned = writer_candidate.returned.min(returned);
            writer_candidate.ways.retain(|way| way.writes.contains(&(key, Some(value))));
            if before != (true, writer_candidate.returned, writer_candidate.ways.len()) {
                next.push(writer);
            }
        }
    }
}

/// The last position at which another operation may need a value, or need a key to differ from one.
#[derive(Default)]
struct Needs {
    seen: Map<(Key, Option<Written>), Position>,
    differs: Map<Key, Position>,
}

impl Needs {
    /// Adds the requirements of an operation. Returns true if something is needed that was not
    /// needed before, or is needed for longer.
    fn add(&mut self, one: &Candidate<'_>) -> bool {
        let mut grew = false;
        let mut until = |known: &mut Position| {
            grew |= *known < one.returned;
            *known = one.returned.max(*known);
        };
        for way in &one.ways {
            way.sees.iter().for_each(|sight| until(self.seen.entry(*sight).or_insert(0)));
            way.differs.iter().for_each(|(key, _)| until(self.differs.entry(*key).or_insert(0)));
        }
        grew
    }

    /// Whether another operation may need a write of this operation.
    fn needs(&self, one: &Candidate<'_>) -> bool {
        let after = |last: Option<&Position>| last.is_some_and(|&last| last > one.called);
        let useful = |write: &(Key, Option<Written>)| after(self.seen.get(write)) || after(self.differs.get(&write.0));
        one.ways.iter().any(|way| way.writes.iter().any(useful))
    }
}

/// Removes the operations that are neither certain nor needed.
fn drop_unneeded(candidates: &mut Vec<Candidate<'_>>) {
    let mut needs = Needs::default();
    for one in candidates.iter().filter(|one| one.certain) {
        needs.add(one);
    }
    let mut kept: Vec<bool> = candidates.iter().map(|one| one.certain).collect();
    let mut again = true;
    while std::mem::take(&mut again) {
        for (one, kept) in candidates.iter().zip(&mut kept).filter(|(_, kept)| !**kept) {
            if needs.needs(one) {
                *kept = true;
                again |= needs.add(one);
            }
        }
    }
    let mut kept = kept.into_iter();
    // Also remove operations that require and change nothing. They fit anywhere.
    candidates.retain(|one| {
        kept.next() == Some(true)
            && !one.ways.iter().any(|way| way.sees.is_empty() && way.differs.is_empty() && way.writes.is_empty())
    });
}

/// Splits the operations into groups without common keys, and numbers the keys and values of each
/// group.
fn group(candidates: &[Candidate<'_>], initial: &InitialContents) -> Vec<OperationGroup> {
    let mut keys: SortedMap<Key, usize> = SortedMap::new();
    let mut parents: Vec<usize> = Vec::new();
    let mut candidate_keys: Vec<usize> = Vec::with_capacity(candidates.len());
    for one in candidates {
        let mut first = None;
        for way in &one.ways {
            for (key, _) in way.sees.iter().chain(&way.differs).chain(&way.writes) {
                let own = *keys.entry(*key).or_insert_with(|| {
                    parents.push(parents.len());
                    parents.len() - 1
                });
                let own = root(&mut parents, own);
                let first = root(&mut parents, *first.get_or_insert(own));
                parents[own] = first;
            }
        }
        // An operation that cannot have taken effect has a group of its own.
        candidate_keys.push(first.unwrap_or_else(|| {
            parents.push(parents.len());
            parents.len() - 1
        }));
    }
    let mut numbers: Vec<Option<usize>> = vec![None; parents.len()];
    let mut groups: Vec<OperationGroup> = Vec::new();
    let mut members: Vec<Vec<&Candidate<'_>>> = Vec::new();
    for (one, at) in candidates.iter().zip(candidate_keys) {
        let number = *numbers[root(&mut parents, at)].get_or_insert_with(|| {
            members.push(Vec::new());
            members.len() - 1
        });
        members[number].push(one);
    }
    for members in members {
        groups.push(number(&members, initial));
    }
    groups
}

fn root(parents: &mut [usize], mut at: usize) -> usize {
    while parents[at] != at {
        parents[at] = parents[parents[at]];
        at = parents[at];
    }
    at
}

fn number(members: &[&Candidate<'_>], initial: &InitialContents) -> OperationGroup {
    let mut keys: SortedMap<Key, u32> = SortedMap::new();
    let mut codes: Map<Written, Code> = Map::default();
    let ways = || members.iter().flat_map(|one| &one.ways);
    for way in ways() {
        for (key, value) in way.sees.iter().chain(&way.differs) {
            keys.insert(*key, 0);
            if let Some(value) = value {
                let next = FIRST_SEEN + codes.len() as Code;
                codes.entry(*value).or_insert(next);
            }
        }
        keys.extend(way.writes.iter().map(|(key, _)| (*key, 0)));
    }
    for (number, at) in keys.values_mut().enumerate() {
        *at = number as u32;
    }
    let code = |value: &Option<Written>| value.map_or(ABSENT, |value| codes.get(&value).copied().unwrap_or(UNSEEN));
    let all = |pairs: &[(Key, Option<Written>)]| {
        pairs.iter().map(|(key, value)| (keys[key], code(value))).collect::<Vec<_>>()
    };
    let numbered = |way: &Way<_, _>| Way { sees: all(&way.sees), differs: all(&way.differs), writes: all(&way.writes) };
    let item = |one: &&Candidate<'_>| {
        let Candidate { id, called, returned, .. } = **one;
        SearchOperation {
            id,
            called,
            returned,
            answered: matches!(one.outcome, Outcome::Done { .. }),
            ways: one.ways.iter().map(numbered).collect(),
        }
    };
    OperationGroup {
        initial: keys.keys().map(|key| code(&initial.get(key).copied())).collect(),
        items: members.iter().map(item).collect(),
        codes: FIRST_SEEN as usize + codes.len(),
        keys: keys.into_keys().collect(),
    }
}

/// Formats an operation's id, for example `c3#17`.
pub fn name(id: OperationId) -> String {
    format!("c{}#{}", id.client, id.number)
}
