//! Tests of an etcd client against three scripted members.

use clustersim_base::Term;
use clustersim_base::random::Seed;

use super::*;
use crate::wire::etcd::{KeyValue, LeaseId, Op, Range, RangeAnswer, Txn, Value};
use crate::wire::{CloseReason, Effect, NetOp};

struct Harness {
    client: EtcdClient<&'static str>,
    out: Outbox,
    outputs: Vec<EtcdOutput<&'static str>>,
    now: Time,
    conns: Map<Member, Conn>,
}

impl Harness {
    /// Creates a client that is connected to all members.
    fn new() -> Harness {
        let client = EtcdClient::new(vec![Member(1), Member(2), Member(3)], Seed(7).stream("etcd client"));
        let mut harness = Harness {
            client,
            out: Outbox::new(),
            outputs: Vec::new(),
            now: Time::from_secs(100),
            conns: Map::default(),
        };
        harness.client.start(harness.now, &mut harness.out);
        assert!(harness.take_requests().is_empty());
        for member in [1, 2, 3] {
            harness.open(member);
        }
        harness
    }

    fn open(&mut self, member: u16) {
        self.input(Input::Opened(self.conns[&Member(member)]));
    }

    fn refuse(&mut self, member: u16) {
        self.input(Input::Refused(self.conns[&Member(member)]));
    }

    fn close(&mut self, member: u16) {
        self.input(Input::Closed(self.conns[&Member(member)], CloseReason::Reset));
    }

    fn input(&mut self, input: Input<ServerMessage>) {
        assert!(self.client.handle(self.now, input, &mut self.out, &mut self.outputs).is_none());
    }

    fn send(&mut self, operation: Operation, token: &'static str) {
        self.client.send(self.now, operation, self.now + Duration::from_secs(5), token, &mut self.out);
    }

    /// Returns the requests since the last call as (member, id, operation), and stores the
    /// connections that were dialled.
    fn take_requests(&mut self) -> Vec<(u16, u64, Operation)> {
        let mut written = Vec::new();
        for (_, effect) in self.out.drain() {
            match effect {
                Effect::Net(NetOp::Dial(conn, Address::Etcd(member), KeepAlive::ETCD_CLIENT)) => {
                    self.conns.insert(member, conn);
                }
                Effect::Net(NetOp::Write(conn, Message::EtcdRequest(request))) => {
                    let (member, _) = self
                        .conns
                        .iter()
                        .find(|(_, mine)| **mine == conn)
                        .expect("the client writes only to connections that it dialled");
                    written.push((member.0, request.id, request.operation));
                }
                other => panic!("{other:?}"),
            }
        }
        written
    }

    fn take_request(&mut self) -> (u16, u64, Operation) {
        let mut written = self.take_requests();
        assert_eq!(written.len(), 1, "{written:?}");
        written.remove(0)
    }

    fn respond(&mut self, member: u16, id: u64, revision: u64, result: Result<Answer, EtcdError>) {
        let response = Response { id, member: Member(member), revision: Revision(revision), term: Term(1), result };
        self.input(Input::Data(self.conns[&Member(member)], ServerMessage::Etcd(Box::new(response))));
    }

    fn sleep(&mut self) -> Duration {
        let before = self.now;
        self.now = self.client.deadline();
        self.client.wake(self.now, &mut self.out, &mut self.outputs);
        self.now.since(before)
    }

    fn take_outputs(&mut self) -> Vec<String> {
        let describe = |output| match output {
            EtcdOutput::Answer { token, result: Ok(response), .. } => format!("{token} r{}", response.revision),
            EtcdOutput::Answer { token, result: Err(error), .. } => format!("{token} {error:?}"),
            EtcdOutput::Events { events, revision, .. } => {
                let revisions: Vec<u64> = events.iter().map(|event| event.kv.mod_revision.0).collect();
                format!("{revisions:?} to r{revision}")
            }
            EtcdOutput::Progress { revision, .. } => format!("progress r{revision}"),
            EtcdOutput::Compacted { compact_revision, .. } => format!("compacted r{compact_revision}"),
        };
        self.outputs.drain(..).map(describe).collect()
    }
}

fn range() -> Operation {
    Operation::Range(Range::of(KeyRange::Prefix("/registry/".into())).into())
}

fn put() -> Operation {
    let (key, value) = ("/a".into(), Value::bytes(b"a"));
    Operation::Txn(Txn::unconditional(Op::put(key, value, LeaseId(0))).into())
}

fn empty_range() -> Result<Answer, EtcdError> {
    Ok(Answer::Range(RangeAnswer { kvs: Vec::new(), count: 0, more: false }))
}

fn events(revisions: &[u64]) -> Result<Answer, EtcdError> {
    let event = |revision: &u64| {
        let kv = KeyValue {
            key: "/a".into(),
            value: Value::bytes(b"a"),
            create_revision: Revision(1),
            mod_revision: Revision(*revision),
            version: 1,
            lease: LeaseId(0),
            cause: Cause::NONE,
        };
        WatchEvent { kv, deleted: false, previous: None }
    };
    Ok(Answer::WatchEvents(revisions.iter().map(event).collect()))
}

#[test]
fn requests_are_distributed_over_the_members_in_turn() {
    let mut harness = Harness::new();
    for token in ["a", "b", "c", "d"] {
        harness.send(range(), token);
    }
    let written = harness.take_requests();
    let members: Vec<u16> = written.iter().map(|(member, ..)| *member).collect();
    assert_eq!(members[0], members[3]);
    assert!(members[0] != members[1] && members[1] != members[2] && members[0] != members[2], "{members:?}");
    harness.respond(written[1].0, written[1].1, 8, empty_range());
    assert_eq!(harness.take_outputs(), ["b r8"]);
    assert_eq!(harness.sleep(), Duration::from_secs(5));
    assert_eq!(harness.take_outputs(), ["a Timeout", "c Timeout", "d Timeout"]);
}

#[test]
fn a_read_is_retried_on_another_member_with_a_pause_after_a_quorum_of_attempts() {
    let mut harness = Harness::new();
    harness.send(range(), "read");
    let (first, id, _) = harness.take_request();
    harness.respond(first, id, 0, Err(EtcdError::NoLeader));
    let (second, id, _) = harness.take_request();
    assert_ne!(first, second);
    harness.respond(second, id, 0, Err(EtcdError::Unavailable));
    assert!(harness.take_requests().is_empty());
    let paused = harness.sleep().nanos();
    assert!((22_500_000..27_500_000).contains(&paused), "{paused} ns");
    let (third, id, _) = harness.take_request();
    harness.close(third);
    let (fourth, again, _) = harness.take_request();
    assert!(third != fourth && id == again);
    harness.respond(fourth, id, 8, empty_range());
    assert_eq!(harness.take_outputs(), ["read r8"]);
}

#[test]
fn a_mutation_is_sent_once_and_its_outcome_is_unknown_when_the_connection_breaks() {
    let mut harness = Harness::new();
    harness.send(put(), "write");
    let (member, ..) = harness.take_request();
    harness.close(member);
    assert_eq!(harness.take_outputs(), ["write Timeout"]);
    harness.send(put(), "refused");
    let (member, id, _) = harness.take_request();
    harness.respond(member, id, 0, Err(EtcdError::LeaderChanged));
    assert_eq!((harness.take_outputs(), harness.take_requests().len()), (vec!["refused LeaderChanged".to_owned()], 0));
}

#[test]
fn a_mutation_waits_while_no_member_is_connected() {
    let mut harness = Harness::new();
    for member in [1, 2, 3] {
        harness.close(member);
    }
    harness.take_requests();
    for member in [1, 2, 3] {
        harness.refuse(member);
    }
    harness.send(put(), "write");
    assert!(harness.take_requests().is_empty());
    let waited = harness.sleep().as_millis();
    assert!((800..1_200).contains(&waited), "{waited} ms");
    let dialled = harness.conns.clone();
    assert!(harness.take_requests().is_empty());
    let again = (1..=3).find(|member| harness.conns[&Member(*member)] != dialled[&Member(*member)]).unwrap();
    harness.open(again);
    let (member, id, _) = harness.take_request();
    assert_eq!(member, again);
    harness.respond(member, id, 8, empty_range());
    assert_eq!(harness.take_outputs(), ["write r8"]);
}

#[test]
fn a_watch_moves_to_another_member_without_a_gap_or_a_duplicate() {
    let mut harness = Harness::new();
    harness.client.watch(harness.now, KeyRange::Prefix("/".into()), Revision(4), &mut harness.out);
    let (member, id, operation) = harness.take_request();
    assert!(matches!(operation, Operation::Watch(Watch { start: Revision(5), .. })), "{operation:?}");
    harness.respond(member, id, 4, Ok(Answer::WatchCreated));
    harness.respond(member, id, 9, events(&[5, 7]));
    harness.out.because(Cause::revision(Revision(99)));
    harness.close(member);
    let (other, id, operation) = harness.take_request();
    assert_ne!(member, other);
    assert!(matches!(operation, Operation::Watch(Watch { start: Revision(8), .. })), "{operation:?}");
    harness.respond(other, id, 9, events(&[7, 8, 9]));
    harness.respond(other, id, 20, Ok(Answer::WatchProgress));
    assert_eq!(harness.take_outputs(), ["[5, 7] to r7", "[8, 9] to r9", "progress r20"]);
    harness.close(other);
    assert!(matches!(harness.take_request().2, Operation::Watch(Watch { start: Revision(21), .. })));
}

#[test]
fn watches_move_away_from_a_member_without_a_leader() {
    let mut harness = Harness::new();
    let first = harness.client.watch(harness.now, KeyRange::Prefix("/a".into()), Revision(4), &mut harness.out);
    harness.client.watch(harness.now, KeyRange::Prefix("/b".into()), Revision(6), &mut harness.out);
    let written = harness.take_requests();
    assert_eq!(written[0].0, written[1].0, "one member serves all watches");
    harness.respond(written[0].0, written[0].1, 0, Err(EtcdError::NoLeader));
    assert_eq!(harness.take_requests().len(), 2, "both streams are cancelled");
    harness.respond(written[1].0, written[1].1, 7, events(&[7]));
    assert_eq!(
        harness.take_outputs(),
        [""; 0],
        "an event on a cancelled stream is ignored and arrives again on the next one"
    );
    let paused = harness.sleep().as_millis();
    assert!((90..110).contains(&paused), "{paused} ms");
    let again = harness.take_requests();
    assert!(again.len() == 2 && again[0].0 != written[0].0, "{again:?}");
    harness.respond(again[1].0, again[1].1, 7, events(&[7]));
    assert_eq!(harness.take_outputs(), ["[7] to r7"]);
    harness.client.cancel_watch(first, &mut harness.out);
    assert!(matches!(harness.take_request().2, Operation::WatchCancel { watch } if watch == again[0].1));
    harness.respond(again[0].0, again[0].1, 8, events(&[8]));
    assert_eq!(harness.take_outputs(), [""; 0]);
}

#[test]
fn a_watch_from_a_compacted_revision_ends() {
    let mut harness = Harness::new();
    let watch = harness.client.watch(harness.now, KeyRange::Prefix("/".into()), Revision(4), &mut harness.out);
    let (member, id, _) = harness.take_request();
    harness.respond(member, id, 90, Ok(Answer::WatchCanceled { compact_revision: Revision(50) }));
    assert_eq!(harness.take_outputs(), ["compacted r50"]);
    harness.client.cancel_watch(watch, &mut harness.out);
    harness.close(member);
    assert!(harness.take_requests().is_empty());
}

#[test]
fn a_write_that_a_learner_rejects_goes_to_the_next_member() {
    let mut harness = Harness::new();
    harness.send(put(), "write");
    let (learner, id, _) = harness.take_request();
    harness.respond(learner, id, 0, Err(EtcdError::Learner));
    let (voter, id, _) = harness.take_request();
    assert_ne!(learner, voter);
    harness.respond(voter, id, 8, empty_range());
    assert_eq!(harness.take_outputs(), ["write r8"]);
}

#[test]
fn a_response_in_parts_is_delivered_whole_or_dropped() {
    let mut harness = Harness::new();
    let watch = Watch { fragment: true, ..Watch::of(KeyRange::Prefix("/".into()), Revision(5)) };
    harness.client.watch_as(harness.now, watch, &mut harness.out);
    let (member, id, operation) = harness.take_request();
    assert!(matches!(operation, Operation::Watch(Watch { fragment: true, start: Revision(5), .. })), "{operation:?}");
    let part = |revisions: &[u64]| {
        events(revisions).map(|answer| match answer {
            Answer::WatchEvents(events) => Answer::WatchFragment(events),
            other => other,
        })
    };
    harness.respond(member, id, 7, part(&[5, 6]));
    assert_eq!(harness.take_outputs(), [""; 0]);
    harness.respond(member, id, 7, events(&[6, 7]));
    assert_eq!(harness.take_outputs(), ["[5, 6, 6, 7] to r7"]);
    harness.respond(member, id, 9, part(&[8]));
    harness.close(member);
    let (other, id, operation) = harness.take_request();
    assert!(matches!(operation, Operation::Watch(Watch { start: Revision(8), .. })), "{operation:?}");
    harness.respond(other, id, 9, events(&[8, 9]));
    assert_eq!(harness.take_outputs(), ["[8, 9] to r9"]);
}
