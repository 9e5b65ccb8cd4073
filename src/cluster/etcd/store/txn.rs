//! Transactions. The comparisons choose a branch, and all operations of that branch together create
//! at most one revision.

use clustersim_base::name::same_text;
use clustersim_base::{Cause, Order, Revision};
use clustersim_protocol::wire::etcd::{
    Answers, Compare, CompareResult, CompareTarget, EtcdError, KeyRange, LeaseId, Op, OpAnswer, PutOptions, StoreKey,
    Txn, Value,
};
use smallvec::SmallVec;

use super::{Store, Version};

/// Maximum number of operations in a transaction: etcd's `--max-txn-ops`
/// (`server/embed/config.go`).
const MAX_OPS: usize = 128;
/// The size of a put for the space quota, without key and value, in bytes (etcd
/// `server/storage/quota.go`, `kvOverhead`).
const PUT_OVERHEAD: u64 = 256;

/// The branches that a transaction and its nested transactions take, in the order of execution.
type Branches<'a> = std::iter::Copied<std::slice::Iter<'a, bool>>;

/// Whether the comparisons held, and the results of the operations. There are no results if they
/// were not requested.
pub type Answered = (bool, Answers);

/// The context in which a transaction is executed.
#[derive(Clone, Copy)]
struct Execution {
    revision: Revision,
    cause: Cause,
    /// Whether to collect the results of the operations.
    answers: bool,
}

impl Store {
    /// Applies a transaction. If it returns an error, nothing has changed. The results of the
    /// operations are collected only if `answers` is true.
    pub fn txn(&mut self, txn: &Txn, cause: Cause, answers: bool) -> Result<Answered, EtcdError> {
        // A fast path: most transactions are a single put, and their comparisons hold.
        if let [Op::Put { key, value, lease: LeaseId(0), options }] = &*txn.then
            && *options == PutOptions::default()
            && let search = self.search(key)
            && txn.compares.iter().all(|compare| match &compare.keys {
                KeyRange::One(one) if same_text(one, key) => self.holds_in(compare, search.slot),
                _ => self.compare_holds(compare),
            })
        {
            self.put_key(key, search, Some(value), Some(LeaseId::default()), self.revision.next(), cause);
            return Ok((true, if answers { [OpAnswer::Put { previous: None }].into() } else { Answers::new() }));
        }
        let mut branches = std::mem::take(&mut self.branches);
        branches.clear();
        self.choose(txn, &mut branches);
        let result = self.check(txn, &mut branches.iter().copied()).map(|()| {
            let execution = Execution { revision: self.revision.next(), cause, answers };
            self.execute(txn, &mut branches.iter().copied(), execution)
        });
        self.branches = branches;
        result
    }

    /// Evaluates the comparisons now and returns the resulting operations without them. For a
    /// planted bug.
    pub fn evaluate_comparisons(&self, txn: &Txn) -> Txn {
        let ops = branch(txn, self.holds(txn)).iter().map(|op| match op {
            Op::Txn(inner) => Op::Txn(Box::new(self.evaluate_comparisons(inner))),
            op => op.clone(),
        });
        Txn { compares: SmallVec::new(), then: ops.collect(), otherwise: SmallVec::new() }
    }

    /// Executes a read-only transaction.
    pub fn read_txn(&self, txn: &Txn) -> Result<Answered, EtcdError> {
        let succeeded = self.holds(txn);
        let mut answers = Answers::new();
        for op in branch(txn, succeeded) {
            answers.push(match op {
                Op::Range(range) => OpAnswer::Range(self.range(range)?),
                Op::Txn(inner) => {
                    let (succeeded, answers) = self.read_txn(inner)?;
                    OpAnswer::Txn { succeeded, answers: answers.into_vec() }
                }
                Op::Put { .. } | Op::Delete { .. } => unreachable!("the transaction is read-only"),
            });
        }
        Ok((succeeded, answers))
    }

    fn holds(&self, txn: &Txn) -> bool {
        txn.compares.iter().all(|compare| self.compare_holds(compare))
    }

    /// Whether a comparison holds for every key of its range. An empty range is treated like one
    /// absent key.
    fn compare_holds(&self, compare: &Compare) -> bool {
        let (mut found, mut all) = (false, true);
        self.for_each_slot(&compare.keys, |slot| {
            if self.versions.live(slot).is_some() {
                found = true;
                all = all && self.holds_in(compare, Some(slot));
            }
        });
        if found { all } else { holds(compare, None) }
    }

    /// Whether a comparison holds for the key in a slot, or for a key without one.
    fn holds_in(&self, compare: &Compare, slot: Option<u32>) -> bool {
        let version = slot.and_then(|slot| self.versions.live(slot));
        // A version stores a short reference to its lease, so look up the id.
        holds(compare, version.map(|version| (version, self.leases.id(version.lease))))
    }

    /// Evaluates all comparisons, including nested ones, against the state before the transaction
    /// (etcd `server/etcdserver/txn`).
    fn choose(&self, txn: &Txn, branches: &mut Vec<bool>) {
        let succeeded = self.holds(txn);
        branches.push(succeeded);
        for op in branch(txn, succeeded) {
            if let Op::Txn(inner) = op {
                self.choose(inner, branches);
            }
        }
    }

    /// Checks the operations of the chosen branches for errors before anything is changed.
    fn check(&self, txn: &Txn, branches: &mut Branches<'_>) -> Result<(), EtcdError> {
        let succeeded = branches.next().expect("choose() has selected a branch for every transaction");
        for op in branch(txn, succeeded) {
            match op {
                Op::Range(range) => self.check_revision(range.revision)?,
                Op::Put { lease, .. } if *lease != LeaseId::default() && !self.leases.exists(*lease) => {
                    return Err(EtcdError::LeaseNotFound);
                }
                Op::Put { key, options, .. }
                    if (options.ignore_value || options.ignore_lease) && self.live(key).is_none() =>
                {
                    return Err(EtcdError::KeyNotFound);
                }
                Op::Put { .. } | Op::Delete { .. } => {}
                Op::Txn(inner) => self.check(inner, branches)?,
            }
        }
        Ok(())
    }

    fn execute(&mut self, txn: &Txn, branches: &mut Branches<'_>, execution: Execution) -> Answered {
        let succeeded = branches.next().expect("choose() has selected a branch for every transaction");
        let ops = branch(txn, succeeded);
        let mut answers = Answers::with_capacity(if execution.answers { ops.len() } else { 0 });
        for op in ops {
            let answer = match op {
                Op::Range(range) => execution.answers.then(|| {
                    OpAnswer::Range(self.range(range).expect("check() has validated the revision of every range"))
                }),
                Op::Put { key, value, lease, options } => {
                    let previous =
                        if execution.answers && options.previous { self.get(key).map(Box::new) } else { None };
                    let PutOptions { ignore_value, ignore_lease, .. } = options;
                    self.put_key(
                        key,
                        self.search(key),
                        (!ignore_value).then_some(value),
                        (!ignore_lease).then_some(*lease),
                        execution.revision,
                        execution.cause,
                    );
                    execution.answers.then_some(OpAnswer::Put { previous })
                }
                Op::Delete { keys, previous } => self.delete(keys, *previous, execution),
                Op::Txn(inner) => {
                    let (succeeded, answers) = self.execute(inner, branches, execution);
                    execution.answers.then(|| OpAnswer::Txn { succeeded, answers: answers.into_vec() })
                }
            };
            answers.extend(answer);
        }
        (succeeded, answers)
    }

    fn delete(&mut self, keys: &KeyRange, with_previous: bool, execution: Execution) -> Option<OpAnswer> {
        let mut slots = Vec::new();
        self.for_each_slot(keys, |slot| slots.push(slot));
        let (mut deleted, mut previous) = (0, Vec::new());
        for at in slots {
            if execution.answers && with_previous {
                previous.extend(self.versions.live(at).map(|version| self.pair(self.versions.slot(at), version)));
            }
            deleted += u64::from(self.delete_slot(at, execution.revision, execution.cause));
        }
        execution.answers.then_some(OpAnswer::Delete { deleted, previous })
    }

    fn live(&self, key: &StoreKey) -> Option<&Version> {
        self.find(key).and_then(|slot| self.versions.live(slot))
    }
}

fn branch(txn: &Txn, succeeded: bool) -> &[Op] {
    if succeeded { &txn.then } else { &txn.otherwise }
}

/// Whether a comparison holds for one key. An absent key has version, create revision, mod revision
/// and lease 0; comparisons of its value are false.
fn holds(compare: &Compare, live: Option<(&Version, LeaseId)>) -> bool {
    use std::cmp::Ordering;
    let version = live.map(|(version, _)| version);
    let ordering = match &compare.target {
        CompareTarget::Version(wanted) => version.map_or(0, |version| u64::from(version.number)).cmp(wanted),
        CompareTarget::CreateRevision(wanted) => version.map_or(Revision::ZERO, |version| version.created).cmp(wanted),
        CompareTarget::ModRevision(wanted) => version.map_or(Revision::ZERO, |version| version.modified).cmp(wanted),
        CompareTarget::Lease(wanted) => live.map_or(LeaseId::default(), |(_, lease)| lease).cmp(wanted),
        CompareTarget::Value(wanted) => match version {
            None => return false,
            Some(version) if version.value == *wanted => Ordering::Equal,
            Some(version) => version.value.order(wanted),
        },
    };
    match compare.result {
        CompareResult::Equal => ordering == Ordering::Equal,
        CompareResult::NotEqual => ordering != Ordering::Equal,
        CompareResult::Greater => ordering == Ordering::Greater,
        CompareResult::Less => ordering == Ordering::Less,
    }
}

/// Checks a transaction before it is proposed, as an etcd server does. Rejects branches that change
/// a key twice, too many operations, and puts with contradictory options.
pub fn validate(txn: &Txn) -> Result<(), EtcdError> {
    if let (true, [Op::Put { value, lease, options, .. }], true) =
        (txn.compares.len() < 2, &*txn.then, matches!(txn.otherwise[..], [] | [Op::Range(_)]))
    {
        return check_put(value, *lease, *options);
    }
    if txn.compares.len().max(txn.then.len()).max(txn.otherwise.len()) > MAX_OPS {
        return Err(EtcdError::TooManyOperations);
    }
    written_keys(&txn.then)?;
    written_keys(&txn.otherwise)?;
    Ok(())
}

fn check_put(value: &Value, lease: LeaseId, options: PutOptions) -> Result<(), EtcdError> {
    match options {
        PutOptions { ignore_value: true, .. } if value.size() > 0 => Err(EtcdError::ValueProvided),
        PutOptions { ignore_lease: true, .. } if lease != LeaseId::default() => Err(EtcdError::LeaseProvided),
        _ => Ok(()),
    }
}

/// The size that a transaction may add to the database, in bytes, by its larger branch. 0 if it
/// puts nothing (etcd `server/storage/quota.go`, `costTxn`).
pub fn put_bytes(txn: &Txn) -> u64 {
    let cost = |ops: &[Op]| -> u64 {
        let cost = |op: &Op| match op {
            Op::Put { key, value, .. } => PUT_OVERHEAD + key.len() as u64 + u64::from(value.size()),
            Op::Txn(inner) => put_bytes(inner),
            Op::Range(_) | Op::Delete { .. } => 0,
        };
        ops.iter().map(cost).sum()
    };
    cost(&txn.then).max(cost(&txn.otherwise))
}

/// The keys that a branch puts and the ranges that it deletes, including nested transactions.
/// Returns an error if two of them overlap.
fn written_keys(ops: &[Op]) -> Result<(Vec<&str>, Vec<&KeyRange>), EtcdError> {
    let (mut puts, mut deletes): (Vec<&str>, Vec<&KeyRange>) = (Vec::new(), Vec::new());
    for op in ops {
        let (new_puts, new_deletes) = match op {
            Op::Range(_) => continue,
            Op::Put { key, value, lease, options } => {
                check_put(value, *lease, *options)?;
                (vec![&**key], Vec::new())
            }
            Op::Delete { keys, .. } => (Vec::new(), vec![keys]),
            Op::Txn(inner) => {
                validate(inner)?;
                // Only one of the two branches will run. They may therefore overlap each other, but
                // not the operations beside them.
                let (mut puts, mut deletes) = written_keys(&inner.then)?;
                let (other_puts, other_deletes) = written_keys(&inner.otherwise)?;
                puts.extend(other_puts);
                puts.order();
                puts.dedup();
                deletes.extend(other_deletes);
                (puts, deletes)
            }
        };
        let meets = new_puts.iter().any(|put| puts.contains(put) || deletes.iter().any(|keys| keys.contains(put)))
            || new_deletes.iter().any(|keys| puts.iter().any(|put| keys.contains(put)));
        if meets {
            return Err(EtcdError::DuplicateKey);
        }
        puts.extend(new_puts);
        deletes.extend(new_deletes);
    }
    Ok((puts, deletes))
}
