//! Checks whether a history of etcd clients is linearizable: could each operation have taken effect
//! at one instant between its call and its return? (Herlihy and Wing, "Linearizability", 1990.) A
//! transaction over several keys is one operation, so this checks strict serializability.
//!
//! [`linearization`] first tries the order of the store's revisions. If the store works correctly,
//! this order explains all responses, and checking it is cheap. Only if it fails does [`check`]
//! search for another order.
//!
//! The search is just-in-time linearization (Lowe, "Testing for linearizability", 2017; after Wing
//! and Gong). It walks through the history in true order and keeps the set of all possible
//! *configurations*. A configuration is a state of the store together with the pending operations
//! that have taken effect in it. When an operation returns, it must have taken effect. Every
//! configuration in which it has not taken effect then tries the pending operations that could make
//! it possible. If no configuration remains, the history is not linearizable, and the violation
//! names this operation. The search runs on the complete history and knows how each operation ends,
//! which prunes most of the configurations; `prepare` and `search` explain why each reduction is
//! sound. Groups of keys that no transaction connects are checked separately (Porcupine's
//! P-compositionality).
//!
//! An operation with an unknown outcome may take effect at any time after its call, or never.
//! Operations that certainly failed are omitted. So are serializable reads, which may be stale;
//! `clients` compares those with the store. Watches, leases and revisions play no role here.
//!
//! The search gives up after a fixed number of configurations, not after a time, so that a run has
//! the same verdict on every machine.

mod explain;
mod prepare;
mod search;
mod witness;

use clustersim_base::{SortedMap, Time};
use clustersim_protocol::wire::history::{HistoryEvent, Key, OperationId, Written};
pub use witness::linearization;

/// The contents of the store when a history begins.
pub type InitialContents = SortedMap<Key, Written>;

/// Maximum number of configurations per history. They take some seconds at worst. A correct run of
/// 3,000 operations needs about as many.
pub const BUDGET: u64 = 500_000;

/// The result of [`check`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Linearizability {
    /// The history is linearizable. `explored` is the number of configurations that were examined.
    Linearizable { operations: usize, explored: u64 },
    /// This operation cannot have taken effect at any time. The text gives the reason and the
    /// operations around it.
    Violation { operation: OperationId, text: String },
    /// The search gave up after `explored` configurations. Treat this like a violation until
    /// someone has examined the history.
    Unknown { explored: u64 },
}

impl Linearizability {
    /// A description of the problem, or `None` if the history is linearizable.
    pub fn violation(&self) -> Option<String> {
        match self {
            Linearizability::Linearizable { .. } => None,
            Linearizability::Violation { text, .. } => Some(format!("not linearizable: {text}")),
            Linearizability::Unknown { explored } => {
                Some(format!("not known to be linearizable: given up after {explored} configurations of the store"))
            }
        }
    }
}

/// Checks a history in true order that began with the state `initial`.
pub fn check(history: &[(Time, HistoryEvent)], initial: &InitialContents, budget: u64) -> Linearizability {
    let verdict = check_whole(history, initial, budget);
    if !matches!(verdict, Linearizability::Violation { .. }) {
        return verdict;
    }
    // The search knows how each operation will end, so it may fail before the event that made the
    // history impossible. Find that event: the last one of the shortest prefix that is already
    // impossible.
    let (mut possible, mut impossible) = (0, history.len());
    while possible + 1 < impossible {
        let middle = possible.midpoint(impossible);
        match check_whole(&history[..middle], initial, budget) {
            Linearizability::Violation { .. } => impossible = middle,
            _ => possible = middle,
        }
    }
    let last = history[..impossible].last();
    let Some((_, HistoryEvent::Returned(operation, _))) = last else { return verdict };
    match prepare::prepare(&history[..impossible], initial) {
        Ok(prepared) => Linearizability::Violation {
            operation: *operation,
            text: explain::explain(&history[..impossible], &prepared, *operation),
        },
        Err(_) => verdict,
    }
}

fn check_whole(history: &[(Time, HistoryEvent)], initial: &InitialContents, budget: u64) -> Linearizability {
    let prepared = match prepare::prepare(history, initial) {
        Ok(prepared) => prepared,
        Err(prepare::Malformed { operation, text }) => return Linearizability::Violation { operation, text },
    };
    let mut explored = 0;
    for group in &prepared.groups {
        // If the search gives up in one group, a violation in another group still counts.
        if let search::SearchResult::Impossible(item) = search::search(group, budget, &mut explored) {
            let operation = group.items[item].id;
            return Linearizability::Violation { operation, text: explain::explain(history, &prepared, operation) };
        }
    }
    if explored >= budget {
        Linearizability::Unknown { explored }
    } else {
        Linearizability::Linearizable { operations: prepared.operations, explored }
    }
}
