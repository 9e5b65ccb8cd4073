//! Each test shows a check a correct history, which it must accept, and the same history with one
//! mistake, which it must find.

use clustersim_base::{Cause, Duration, Index, Term};
use clustersim_etcd::store::Store;
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::etcd::{KeyRange, LeaseId, Op, Txn, WatchEvent};

use super::*;
use crate::engine::checks::Breach;

/// A store, the history of its clients, and the checks of both.
#[derive(Default)]
struct Fixture {
    store: Store,
    clients: ClientChecks,
    history: Vec<(Time, HistoryEvent)>,
    violations: Vec<Breach>,
    now: Time,
    calls: u32,
    events: Vec<WatchEvent>,
}

const X: Key = Key(1);
const Y: Key = Key(2);

fn write(key: Key, value: u64) -> Step {
    Step::Write(key, Written(value))
}

fn operation_of(steps: &[Step]) -> Operation {
    Operation { then: steps.into(), ..Operation::default() }
}

impl Fixture {
    fn record(&mut self, event: HistoryEvent) {
        self.history.push((self.now, event));
        self.clients.recorded(&self.history, &mut self.violations);
    }

    fn call(&mut self, operation: Operation) -> OperationId {
        self.calls += 1;
        let id = OperationId { client: 1, number: self.calls };
        self.record(HistoryEvent::Called(id, operation));
        id
    }

    fn done(&mut self, id: OperationId, reads: &[Option<u64>], revision: u64) {
        let reads = reads.iter().map(|read| read.map(Written)).collect();
        let revision = Revision(revision);
        self.record(HistoryEvent::Returned(id, Outcome::Done { succeeded: true, reads, revision, member: Member(1) }));
    }

    /// Applies these changes to the store and reports the revision to the checks, altered by
    /// `alter`.
    fn apply_as(&mut self, steps: &[Step], lease: u64, alter: impl Fn(&mut Applied)) -> u64 {
        let op = |step: &Step| match *step {
            Step::Write(key, value) => Op::put(key.store_key(), value.value(100), LeaseId(lease)),
            Step::Delete(key) => Op::delete(KeyRange::One(key.store_key())),
            Step::Read(_) => unreachable!("apply takes only writes and deletions"),
        };
        let txn =
            Txn { compares: Default::default(), then: steps.iter().map(op).collect(), otherwise: Default::default() };
        self.store.txn(&txn, Cause::NONE, true).unwrap();
        self.applied(alter)
    }

    fn applied(&mut self, alter: impl Fn(&mut Applied)) -> u64 {
        let revision = self.store.revision();
        let events = self.store.changes_since(revision).map(|change| change.event()).collect();
        let hash = self.store.hash();
        let mut applied = Applied {
            index: Index(revision.0),
            revision,
            term: Term(1),
            cause: Cause::NONE,
            hash,
            capped: false,
            events,
        };
        alter(&mut applied);
        self.events.extend(applied.events.iter().cloned());
        self.clients.applied(self.now, &applied, &mut self.violations);
        revision.0
    }

    fn apply(&mut self, steps: &[Step]) -> u64 {
        self.apply_as(steps, 0, |_| {})
    }

    /// Calls, applies and completes a write.
    fn write(&mut self, steps: &[Step]) -> u64 {
        let id = self.call(operation_of(steps));
        let revision = self.apply(steps);
        self.done(id, &[], revision);
        revision
    }

    fn read(&mut self, key: Key, saw: Option<u64>, revision: u64) {
        let id = self.call(operation_of(&[Step::Read(key)]));
        self.done(id, &[saw], revision);
    }

    /// The violation that was found, or an empty string. There must be at most one.
    fn violation(&self) -> &str {
        assert!(self.violations.len() <= 1, "{:?}", self.violations);
        self.violations.first().map_or("", |breach| &breach.message)
    }
}

fn fixture() -> Fixture {
    let mut fixture = Fixture::default();
    assert_eq!(fixture.write(&[write(X, 1)]), 2);
    assert_eq!(fixture.write(&[write(X, 2), write(Y, 3)]), 3);
    assert_eq!(fixture.violation(), "");
    fixture
}

#[test]
fn a_read_must_match_the_store_at_its_revision() {
    let mut sound = fixture();
    sound.read(X, Some(2), 3);
    sound.write(&[Step::Delete(X)]);
    sound.read(X, None, 4);
    sound.write(&[Step::Delete(X), write(Y, 5)]);
    assert_eq!(sound.violation(), "");
    let mut stale = fixture();
    stale.read(X, Some(1), 3);
    assert!(stale.violation().ends_with("it saw 1, but the store had 2"), "{}", stale.violation());
    let mut old = fixture();
    old.read(X, Some(1), 2);
    assert!(
        old.violation().ends_with("revision 3 had already been applied when the operation began"),
        "{}",
        old.violation()
    );
    let mut future = fixture();
    future.read(X, Some(2), 9);
    assert!(future.violation().contains("the newest applied revision is 3"), "{}", future.violation());
}

#[test]
fn serializable_reads_may_be_old_but_not_wrong() {
    let serializable = |fixture: &mut Fixture, saw, revision| {
        let id = fixture.call(Operation { serializable: true, ..operation_of(&[Step::Read(X)]) });
        fixture.done(id, &[Some(saw)], revision);
    };
    let mut sound = fixture();
    serializable(&mut sound, 1, 2);
    assert_eq!(sound.violation(), "");
    let mut wrong = fixture();
    serializable(&mut wrong, 2, 2);
    assert!(wrong.violation().ends_with("it saw 2, but the store had 1"), "{}", wrong.violation());
}

#[test]
fn an_acknowledged_write_is_applied_completely_and_once() {
    let mut lost = fixture();
    let id = lost.call(operation_of(&[write(X, 4)]));
    lost.done(id, &[], 3);
    assert!(lost.violation().contains("does not contain the write"), "{}", lost.violation());
    let mut half = fixture();
    let id = half.call(operation_of(&[write(X, 4), write(Y, 5)]));
    let revision = half.apply(&[write(X, 4)]);
    half.done(id, &[], revision);
    assert!(
        half.violation().contains("that revision changed key 1 to 4 and does not contain the write"),
        "{}",
        half.violation()
    );
    let mut twice = fixture();
    let id = twice.call(operation_of(&[write(X, 4)]));
    twice.record(HistoryEvent::Returned(id, Outcome::Unknown));
    twice.apply(&[write(X, 4)]);
    assert_eq!(twice.violation(), "");
    twice.apply(&[write(X, 4)]);
    assert!(twice.violation().contains("took effect twice: value 4 is in revisions 4 and 5"), "{}", twice.violation());
    let mut unknown_value = fixture();
    unknown_value.apply(&[write(X, 77)]);
    assert!(
        unknown_value.violation().contains("no client wrote value 77 of revision 4"),
        "{}",
        unknown_value.violation()
    );
}

#[test]
fn a_failed_write_is_never_applied() {
    for before in [true, false] {
        let mut fixture = fixture();
        let id = fixture.call(operation_of(&[write(X, 4)]));
        if before {
            fixture.apply(&[write(X, 4)]);
        }
        fixture.record(HistoryEvent::Returned(id, Outcome::Failed));
        if !before {
            fixture.apply(&[write(X, 4)]);
        }
        assert!(
            fixture.violation().contains("certainly failed, but value 4 is in revision 4"),
            "{}",
            fixture.violation()
        );
    }
}

#[test]
fn comparisons_are_evaluated_when_the_write_is_applied() {
    let swap = Operation { compares: vec![(X, Some(Written(2)))], ..operation_of(&[write(X, 4)]) };
    let mut sound = fixture();
    let id = sound.call(swap.clone());
    let revision = sound.apply(&[write(X, 4)]);
    sound.done(id, &[], revision);
    assert_eq!(sound.violation(), "");
    let mut late = fixture();
    let id = late.call(swap);
    late.write(&[write(X, 9)]);
    let revision = late.apply(&[write(X, 4)]);
    late.done(id, &[], revision);
    assert!(
        late.violation().contains("its comparisons held and")
            || late.violation().contains("does not contain the write"),
        "{}",
        late.violation()
    );
}

#[test]
fn versions_increase_by_one() {
    let altered = |alter: fn(&mut WatchEvent)| {
        let mut fixture = fixture();
        fixture.call(operation_of(&[write(X, 4)]));
        fixture.apply_as(&[write(X, 4)], 0, |applied| alter(&mut applied.events[0]));
        fixture.violation().to_owned()
    };
    assert_eq!(altered(|_| {}), "");
    assert!(
        altered(|event| event.kv.version = 5).contains("it has version 5, created at 2, but should have version 3")
    );
    assert!(altered(|event| event.kv.create_revision = Revision(4)).contains("created at 4"));
    assert!(altered(|event| event.kv.mod_revision = Revision(3)).contains("its mod revision is 3"));
    assert!(altered(|event| event.previous = None).contains("a wrong previous version"));
}

fn watching(from: u64) -> Fixture {
    let mut fixture = fixture();
    fixture.record(HistoryEvent::Watching { client: 1, watch: 1, from: Revision(from) });
    fixture.write(&[Step::Delete(X)]);
    fixture.write(&[write(Y, 5)]);
    fixture
}

fn watched(fixture: &mut Fixture, events: &[WatchEvent]) {
    fixture.record(HistoryEvent::Watched { client: 1, watch: 1, events: events.to_vec() });
}

fn bookmark(fixture: &mut Fixture, revision: u64) {
    fixture.record(HistoryEvent::Bookmark { client: 1, watch: 1, revision: Revision(revision) });
}

/// The violation that is found if a watch from revision 2 delivers altered events. Unaltered, these
/// are the events of revisions 2, 3 (two), 4 and 5.
fn watch_violation(alter: impl Fn(&mut Vec<WatchEvent>)) -> String {
    let mut fixture = watching(2);
    let mut events = fixture.events.clone();
    alter(&mut events);
    watched(&mut fixture, &events);
    fixture.violation().to_owned()
}

#[test]
fn a_watch_must_deliver_every_change_once_and_in_order() {
    assert_eq!(watch_violation(|_| {}), "");
    let violation = watch_violation(|events| drop(events.remove(0)));
    assert!(violation.contains("skips revision 2: received 3"), "{violation}");
    let violation = watch_violation(|events| drop(events.remove(1)));
    assert!(violation.contains("revision 3 changed 2 keys, but the watch received 1"), "{violation}");
    let violation = watch_violation(|events| events.swap(3, 4));
    assert!(violation.contains("skips revision 4: received 5"), "{violation}");
    let violation = watch_violation(|events| events.push(events[4].clone()));
    assert!(violation.contains("revision 5 changed 1 keys, but the watch received 2"), "{violation}");
    let violation = watch_violation(|events| events.extend(events[0..1].to_vec()));
    assert!(violation.contains("revision 2 after revision 5"), "{violation}");
    let violation = watch_violation(|events| events[4].previous = None);
    assert!(violation.contains("a wrong previous version"), "{violation}");
    let violation = watch_violation(|events| events[4].kv.version = 1);
    assert!(violation.contains("a different change"), "{violation}");
    let violation = watch_violation(|events| events[3].deleted = false);
    assert!(violation.contains("a different change"), "{violation}");
}

#[test]
fn a_watch_must_start_at_the_requested_revision() {
    let mut late = watching(4);
    let events = late.events.clone();
    watched(&mut late, &events[4..]);
    assert!(late.violation().contains("skips revision 4: received 5"), "{}", late.violation());
    let mut early = watching(4);
    watched(&mut early, &events[1..3]);
    assert!(early.violation().contains("revision 3 after revision 3"), "{}", early.violation());
}

#[test]
fn a_bookmark_requires_all_earlier_events() {
    let mut sound = watching(4);
    let events = sound.events.clone();
    watched(&mut sound, &events[3..4]);
    bookmark(&mut sound, 4);
    watched(&mut sound, &events[4..]);
    bookmark(&mut sound, 5);
    assert_eq!(sound.violation(), "");
    let mut missing = watching(4);
    watched(&mut missing, &events[3..4]);
    bookmark(&mut missing, 5);
    assert!(
        missing.violation().contains("complete up to revision 5, but 5 was never delivered"),
        "{}",
        missing.violation()
    );
    let mut beyond = watching(6);
    bookmark(&mut beyond, 9);
    assert!(beyond.violation().contains("the newest applied revision is 5"), "{}", beyond.violation());
}

#[test]
fn a_compaction_may_end_only_watches_that_need_compacted_revisions() {
    let compacted = |from, at| {
        let mut fixture = watching(from);
        fixture.record(HistoryEvent::WatchCompacted { client: 1, watch: 1, compact_revision: Revision(at) });
        fixture.violation().to_owned()
    };
    assert_eq!(compacted(2, 4), "");
    assert!(compacted(5, 4).contains("cancelled because of a compaction at 4, but its next revision was 5"));
    assert!(compacted(2, 40).contains("of 5"));
}

fn leased() -> Fixture {
    let mut fixture = fixture();
    fixture.store.grant(LeaseId(7), Duration::from_secs(10)).unwrap();
    fixture.now = Time::from_secs(100);
    fixture.record(HistoryEvent::LeaseAlive {
        client: 1,
        lease: LeaseId(7),
        ttl: Duration::from_secs(10),
        asked: Duration::from_secs(1),
    });
    for (key, value) in [(X, 4), (Y, 5)] {
        let id = fixture.call(operation_of(&[write(key, value)]));
        let revision = fixture.apply_as(&[write(key, value)], 7, |_| {});
        fixture.done(id, &[], revision);
    }
    fixture
}

fn end_lease(fixture: &mut Fixture, at: u64) {
    fixture.now = Time::from_secs(at);
    fixture.store.revoke(LeaseId(7), Cause::NONE).unwrap();
    fixture.applied(|_| {});
}

#[test]
fn a_lease_must_not_expire_before_its_ttl() {
    let mut sound = leased();
    end_lease(&mut sound, 109);
    assert_eq!(sound.violation(), "");
    let mut early = leased();
    end_lease(&mut early, 108);
    assert!(early.violations[0].contains("its lease 7 must not end before 109"), "{:?}", early.violations);
    let mut revoked = leased();
    revoked.record(HistoryEvent::LeaseRevoking { client: 1, lease: LeaseId(7) });
    end_lease(&mut revoked, 101);
    assert_eq!(revoked.violation(), "");
    let mut fast = leased();
    fast.clients.tolerate(100_000);
    fast.record(HistoryEvent::LeaseAlive {
        client: 1,
        lease: LeaseId(8),
        ttl: Duration::from_secs(10),
        asked: Duration::ZERO,
    });
    assert_eq!(fast.violation(), "");
}

#[test]
fn all_keys_of_a_lease_are_deleted_when_it_ends() {
    let mut deleted = leased();
    deleted.write(&[Step::Delete(X)]);
    end_lease(&mut deleted, 120);
    assert_eq!(deleted.violation(), "");
    let mut left = leased();
    left.now = Time::from_secs(120);
    left.apply(&[Step::Delete(X)]);
    assert!(
        left.violation().contains("lease 7 ended with revision 6, but its key 2 still exists"),
        "{}",
        left.violation()
    );
    let mut dead = leased();
    end_lease(&mut dead, 120);
    dead.record(HistoryEvent::LeaseAlive {
        client: 1,
        lease: LeaseId(7),
        ttl: Duration::from_secs(10),
        asked: Duration::ZERO,
    });
    assert_eq!(dead.violation(), "");
    dead.now = Time::from_secs(121);
    dead.record(HistoryEvent::LeaseAlive {
        client: 1,
        lease: LeaseId(7),
        ttl: Duration::from_secs(10),
        asked: Duration::ZERO,
    });
    assert!(dead.violation().contains("lease 7 was kept alive at 121"), "{}", dead.violation());
}

#[test]
fn writes_after_the_snapshot_are_lost_by_a_restore() {
    let mut fixture = fixture();
    let snapshot = StoreSnapshot {
        kvs: fixture.store.range(&clustersim_protocol::wire::etcd::Range::of(Key::all())).unwrap().kvs,
        ..StoreSnapshot::default()
    };
    let snapshot = StoreSnapshot { revision: Revision(3), compacted: Revision(3), ..snapshot };
    let lost = fixture.write(&[write(X, 4)]);
    let across = fixture.call(operation_of(&[write(X, 6)]));
    fixture.store = Store::from_snapshot(&snapshot);
    fixture.clients.restored(&snapshot, &fixture.history);
    fixture.read(X, Some(2), 3);
    assert_eq!(fixture.write(&[write(X, 5)]), lost);
    fixture.done(across, &[], 4);
    fixture.read(X, Some(5), 4);
    fixture.clients.linearizability(&fixture.history, &mut fixture.violations);
    assert_eq!(fixture.violation(), "");
    // A write that the restore removed must not be read again.
    fixture.read(X, Some(4), 4);
    fixture.clients.linearizability(&fixture.history, &mut fixture.violations);
    assert_eq!(fixture.violations.len(), 2, "{:?}", fixture.violations);
    assert!(fixture.violations[1].starts_with("not linearizable: c1#"), "{:?}", fixture.violations);
}
