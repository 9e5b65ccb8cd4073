//! Checks the checksums of the log's records at the start of a member (etcd
//! `server/storage/wal/decoder.go`).
//!
//! If the last record is incomplete, it is removed (`wal/repair.go`). It was never acknowledged,
//! because a member acknowledges only synced records. Any other record with a wrong checksum may
//! have been acknowledged, and its contents are lost. etcd then refuses to start ("walpb: crc
//! mismatch", `storage/storage.go`), and so does this member, until it is removed from the cluster
//! and replaced by a new one.

use clustersim_base::Name;
use clustersim_base::planted::{Bug, Planted};
use clustersim_protocol::wire::actor::Boot;
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::{Address, Fact, Member, Outbox, What};

/// Removes an incomplete last record. Returns false if another record is damaged; the process then
/// exits.
pub fn check_records(boot: &mut Boot, planted: Planted, me: Member, out: &mut Outbox) -> bool {
    if planted.has(Bug::ChecksumIgnored) {
        return true;
    }
    for damaged in std::mem::take(&mut boot.damaged) {
        if damaged.torn && damaged.at + 1 == boot.disk.len() {
            boot.disk.pop();
            out.disk_repair();
        } else {
            let reason =
                format!("record {} of {} in its log does not match its checksum", damaged.at + 1, boot.disk.len());
            let subject = Subject::Actor(Address::Etcd(me));
            out.record(Fact::new(subject, What::RefusedToStart { reason: Name::from(reason) }));
            out.exit();
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use clustersim_base::{Index, Term};
    use clustersim_protocol::wire::actor::{Damaged, DiskOp, DiskRecord, Effect};
    use clustersim_protocol::wire::raft::HardState;

    use super::*;

    fn boot(damaged: &[Damaged]) -> Boot {
        let state = |term| DiskRecord::HardState(HardState { term: Term(term), vote: None, commit: Index(0) });
        Boot { disk: vec![state(1), state(2), state(3)], damaged: damaged.to_vec(), ..Boot::default() }
    }

    #[test]
    fn an_incomplete_last_record_is_removed() {
        let mut out = Outbox::new();
        let mut boot = boot(&[Damaged { at: 2, torn: true }]);
        assert!(check_records(&mut boot, Planted::default(), Member(1), &mut out));
        assert_eq!(boot.disk.len(), 2);
        assert!(matches!(out.effects().collect::<Vec<_>>()[..], [Effect::Disk(DiskOp::Repair)]));
    }

    #[test]
    fn the_member_exits_if_any_other_record_is_damaged() {
        for damaged in [
            &[Damaged { at: 2, torn: false }][..],
            &[Damaged { at: 0, torn: false }],
            &[Damaged { at: 1, torn: true }],
            &[Damaged { at: 0, torn: false }, Damaged { at: 2, torn: true }],
        ] {
            let mut out = Outbox::new();
            assert!(!check_records(&mut boot(damaged), Planted::default(), Member(1), &mut out));
            let effects: Vec<_> = out.effects().collect();
            let [Effect::Record(_, fact), Effect::Exit] = effects[..] else { panic!("{effects:?}") };
            let words =
                format!("refused to start: record {} of 3 in its log does not match its checksum", damaged[0].at + 1);
            assert_eq!(fact.what.to_string(), words);
        }
    }

    #[test]
    #[cfg(feature = "planted-bugs")]
    fn the_planted_bug_accepts_damaged_records() {
        let mut out = Outbox::new();
        let mut boot = boot(&[Damaged { at: 0, torn: false }, Damaged { at: 2, torn: true }]);
        assert!(check_records(&mut boot, Planted { bug: Some(Bug::ChecksumIgnored) }, Member(1), &mut out));
        assert_eq!((boot.disk.len(), out.is_empty()), (3, true));
    }
}
