//! Compaction of etcd's history (upstream `storage/etcd3/compact.go`). In every interval, one API
//! server compacts to the revision that was current one interval ago.
//!
//! The servers coordinate through the version of one key. The server that increments the version
//! compacts; the others adopt the new version.
//!
//! A served cluster also takes a turn whenever [`HISTORY_BYTES`] have been written, so that a
//! client cannot fill the memory with old versions. kube-apiserver has no such limit.

use clustersim_base::{Cause, Revision, Time};
use clustersim_objects::Edition;
use clustersim_protocol::wire::Outbox;
use clustersim_protocol::wire::etcd::{
    Answer, Compare, CompareResult, CompareTarget, EtcdError, LeaseId, Op, OpAnswer, Operation, Range, Response, Txn,
    Value, WatchEvent,
};

use super::ApiServer;
use super::server::{Timer, Token};

const KEY: &str = "compact_rev_key";
/// etcd keeps up to twice as many bytes of old versions, and the watch cache as many for each kind.
pub(super) const HISTORY_BYTES: usize = 16 << 20;

/// What one server knows about the compaction key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Compaction {
    /// The key's version when this server last saw it.
    turn: u64,
    /// etcd's revision at that time. The next successful claim compacts to it.
    revision: Revision,
    /// The bytes that a served cluster has written since the last turn.
    written: usize,
}

impl Compaction {
    /// The transaction that increments the key's version. It fails if another server was faster.
    fn claim(self) -> Txn {
        let compare = Compare::one(KEY.into(), CompareTarget::Version(self.turn), CompareResult::Equal);
        let value = Value::bytes(self.revision.to_string().as_bytes());
        let put = Op::put(KEY.into(), value, LeaseId::default());
        Txn {
            compares: [compare].into(),
            then: [put].into(),
            otherwise: [Op::Range(Range::one(KEY.into()).into())].into(),
        }
    }

    /// Processes the answer to the claim, which arrived with `revision`. Returns the revision to
    /// compact to, if this server won the claim and already knows an old revision.
    fn claimed(&mut self, revision: Revision, succeeded: bool, answers: &[OpAnswer]) -> Option<Revision> {
        let old = std::mem::replace(&mut self.revision, revision);
        if succeeded {
            self.turn += 1;
            return (old > Revision::ZERO).then_some(old);
        }
        if let Some(OpAnswer::Range(range)) = answers.first() {
            self.turn = range.kvs.first().map_or(0, |kv| kv.version);
        }
        None
    }
}

impl ApiServer {
    pub(super) fn compaction_turn(&mut self, now: Time, out: &mut Outbox) {
        self.claim_compaction(now, out);
        self.arm(now + self.config.compaction_interval, Timer::Compaction);
    }

    fn claim_compaction(&mut self, now: Time, out: &mut Outbox) {
        let deadline = now + self.config.compaction_interval;
        self.compaction.written = 0;
        self.etcd.send(now, Operation::Txn(self.compaction.claim().into()), deadline, Token::CompactionTurn, out);
    }

    pub(super) fn limit_history(&mut self, now: Time, events: &[WatchEvent], out: &mut Outbox) {
        if self.config.kinds.is_open_since(Edition::Second) {
            self.compaction.written += events.iter().map(|event| event.kv.value.size() as usize).sum::<usize>();
            if self.compaction.written > HISTORY_BYTES {
                out.because(Cause::NONE);
                self.claim_compaction(now, out);
            }
        }
    }

    pub(super) fn compaction_answered(&mut self, now: Time, result: Result<Response, EtcdError>, out: &mut Outbox) {
        // After any error, the next interval tries again.
        let Ok(Response { revision, result: Ok(Answer::Txn { succeeded, answers }), .. }) = result else { return };
        if let Some(revision) = self.compaction.claimed(revision, succeeded, &answers) {
            out.because(Cause::NONE);
            self.etcd.send(
                now,
                Operation::Compact { revision },
                now + self.config.request_timeout,
                Token::Compact,
                out,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use clustersim_protocol::wire::etcd::{KeyValue, RangeAnswer};

    use super::*;

    #[test]
    fn of_two_servers_one_compacts_to_the_revision_of_the_turn_before() {
        let (mut first, mut second) = (Compaction::default(), Compaction::default());
        let kv = |version| KeyValue {
            key: KEY.into(),
            value: Value::bytes(b""),
            create_revision: Revision(1),
            mod_revision: Revision(1),
            version,
            lease: LeaseId(0),
            cause: Cause::NONE,
        };
        let taken = |version| vec![OpAnswer::Range(RangeAnswer { kvs: vec![kv(version)], count: 1, more: false })];
        assert_eq!(first.claimed(Revision(100), true, &[]), None, "no old revision is known yet");
        assert_eq!(second.claimed(Revision(101), false, &taken(1)), None);
        assert_eq!(first, Compaction { turn: 1, revision: Revision(100), written: 0 });
        assert_eq!(first.claimed(Revision(900), true, &[]), Some(Revision(100)));
        assert_eq!(second.claimed(Revision(901), false, &taken(2)), None);
        assert_eq!(second.claim().compares[0].target, CompareTarget::Version(2));
        assert_eq!(
            second.claimed(Revision(1500), true, &[]),
            Some(Revision(901)),
            "the second server continues after the first has stopped"
        );
    }
}
