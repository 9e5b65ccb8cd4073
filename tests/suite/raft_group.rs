//! Single Raft state machines without etcd around them. Tests write their logs and messages; every
//! disk write is durable at once.

use std::sync::Arc;

use clustersim_base::planted::Planted;
use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, Index, Revision, Term, Time};
use clustersim_etcd::raft::{Config, Raft, Ready};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::actor::DiskRecord;
use clustersim_protocol::wire::etcd::{Command, Mutation};
use clustersim_protocol::wire::raft::{Body, Entry, HardState, Message};

pub const MEMBERS: u16 = 5;

pub fn entry(index: u64, term: u64) -> Entry {
    Entry { term: Term(term), index: Index(index), command: None, change: None }
}

/// A log whose entries have these terms.
pub fn entries(terms: &[u64]) -> Vec<Entry> {
    terms.iter().enumerate().map(|(at, &term)| entry(at as u64 + 1, term)).collect()
}

pub fn config(me: u16) -> Config {
    Config {
        me: Member(me),
        members: (1..=MEMBERS).map(Member).collect(),
        tick: Duration::from_millis(100),
        election_ticks: 10,
        max_in_flight: 512,
        max_message_bytes: 1 << 20,
        lease_reads: false,
        planted: Planted::default(),
    }
}

/// One of five members in `term`, with a log whose entries have these terms. The first entry, if
/// there is one, is committed.
pub fn raft(me: u16, terms: &[u64], term: u64, now: Time) -> Raft {
    started(me, terms, HardState { term: Term(term), vote: None, commit: Index(terms.len().min(1) as u64) }, now)
}

pub fn started(me: u16, terms: &[u64], state: HardState, now: Time) -> Raft {
    let disk = [DiskRecord::HardState(state), DiskRecord::Entries(entries(terms).into())];
    Raft::new(config(me), &disk, None, now, Seed(u64::from(me)).stream("paper"))
}

/// Processes everything that is ready, with writes durable at once, and returns the messages to
/// send.
pub fn take(raft: &mut Raft, now: Time) -> Vec<Message> {
    let (mut ready, mut messages) = (Ready::default(), Vec::new());
    while raft.ready(&mut ready) {
        messages.extend(ready.messages.drain(..).map(|(_, message)| message));
        if ready.persist.is_some() {
            raft.synced(now, Cause::NONE);
        }
    }
    messages
}

/// Delivers one message from another member and returns the messages that it causes.
pub fn tell(raft: &mut Raft, now: Time, from: u16, term: u64, body: Body) -> Vec<Message> {
    raft.step(now, Cause::NONE, Message { from: Member(from), to: raft.me(), term: Term(term), body });
    take(raft, now)
}

/// Advances to the next timeout and returns its time and the messages that it causes.
pub fn time_out(raft: &mut Raft) -> (Time, Vec<Message>) {
    let now = raft.deadline();
    raft.tick(now);
    (now, take(raft, now))
}

/// Lets the member time out and win an election: the `voters` grant its pre-vote and its vote.
/// Returns the time and the first messages of the new leader.
pub fn elect(raft: &mut Raft, voters: &[u16]) -> (Time, Vec<Message>) {
    let (now, _) = time_out(raft);
    let next = raft.term().0 + 1;
    for &voter in voters {
        tell(raft, now, voter, next, Body::PreVoteResponse { granted: true });
    }
    let mut sent = Vec::new();
    for &voter in voters {
        sent.extend(tell(raft, now, voter, next, Body::VoteResponse { granted: true }));
    }
    (now, sent)
}

pub fn propose(raft: &mut Raft, now: Time, number: u64) -> Vec<Message> {
    let mutation = Mutation::Compact { revision: Revision(number) };
    let command = Arc::new(Command { origin: raft.me(), number, cause: Cause::NONE, mutation });
    let _ = raft.propose(now, Cause::NONE, command);
    take(raft, now)
}

/// Delivers messages among these members until none is left.
pub fn settle(group: &mut [Raft], mut messages: Vec<Message>, now: Time) {
    while !messages.is_empty() {
        let mut next = Vec::new();
        for message in messages {
            if let Some(to) = group.iter_mut().find(|raft| raft.me() == message.to) {
                to.step(now, Cause::NONE, message);
                next.extend(take(to, now));
            }
        }
        messages = next;
    }
}

/// The terms of a log's entries.
pub fn log(raft: &Raft) -> Vec<u64> {
    (1..=raft.last_index().0).map(|index| raft.entry_term(Index(index)).map_or(0, |term| term.0)).collect()
}
