//! Configurations: which members make decisions, and how a configuration changes (thesis, chapter
//! 4; etcd-io/raft `quorum` and `confchange`).
//!
//! A configuration decides by a majority of its voters. A joint configuration needs a majority of
//! both the old and the new voters. While it lasts, neither group can decide without the other. A
//! change of a single voter needs no joint configuration, because any majority before it and any
//! majority after it have a member in common.

use clustersim_base::planted::{Bug, Planted};
use clustersim_base::{Index, Order};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::raft::{Configuration, ConfigurationChange, MemberChange};

/// The state of a vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoteTally {
    Won,
    Lost,
    Pending,
}

/// Why a change of the configuration is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeError {
    /// The current joint configuration must be left first.
    Joint,
    /// The current configuration is not joint and cannot be left.
    NotJoint,
    /// No voters would remain.
    NoVoters,
    /// A change without a joint configuration may add or remove only one voter.
    TooManySteps,
}

/// The groups that must each reach a majority: the voters and, in a joint configuration, the
/// outgoing voters.
fn halves(configuration: &Configuration) -> impl Iterator<Item = &[Member]> {
    [&configuration.voters, &configuration.outgoing].into_iter().map(Vec::as_slice).filter(|half| !half.is_empty())
}

fn majority(voters: usize, planted: Planted) -> usize {
    if planted.has(Bug::QuorumTooSmall) { (voters / 2).max(1) } else { voters / 2 + 1 }
}

/// Whether the members for which `holds` returns true form a quorum.
pub fn is_quorum(configuration: &Configuration, planted: Planted, holds: impl Fn(Member) -> bool) -> bool {
    tally(configuration, planted, |member| holds(member).then_some(true)) == VoteTally::Won
}

/// Counts votes. `None` means that a member has not voted yet.
pub fn tally(configuration: &Configuration, planted: Planted, vote: impl Fn(Member) -> Option<bool>) -> VoteTally {
    let mut result = VoteTally::Won;
    for half in halves(configuration) {
        let needed = majority(half.len(), planted);
        let (mut granted, mut open) = (0, 0);
        for vote in half.iter().map(|member| vote(*member)) {
            granted += usize::from(vote == Some(true));
            open += usize::from(vote.is_none());
        }
        if granted + open < needed {
            return VoteTally::Lost;
        }
        if granted < needed {
            result = VoteTally::Pending;
        }
    }
    if configuration.voters.is_empty() { VoteTally::Lost } else { result }
}

/// The highest index that a quorum of members has reached.
pub fn committed(configuration: &Configuration, planted: Planted, matched: impl Fn(Member) -> Index) -> Index {
    let mut committed = None;
    // Each half has at most 9 members (the limit for scenarios). A larger group would only cost an
    // allocation.
    let mut indexes = [Index::ZERO; 16];
    for half in halves(configuration) {
        let mut many = Vec::new();
        let all = match indexes.get_mut(..half.len()) {
            Some(some) => some,
            None => {
                many.resize(half.len(), Index::ZERO);
                &mut many[..]
            }
        };
        for (slot, member) in all.iter_mut().zip(half) {
            *slot = matched(*member);
        }
        all.order();
        let index = all[half.len() - majority(half.len(), planted)];
        committed = Some(committed.map_or(index, |other: Index| other.min(index)));
    }
    committed.unwrap_or(Index::ZERO)
}

/// Applies a change to a configuration and returns the new one.
pub fn changed(
    configuration: &Configuration,
    change: &ConfigurationChange,
    planted: Planted,
) -> Result<Configuration, ChangeError> {
    let mut next = configuration.clone();
    if change.steps.is_empty() {
        if !configuration.is_joint() {
            return Err(ChangeError::NotJoint);
        }
        next.outgoing.clear();
        for member in std::mem::take(&mut next.learners_next) {
            insert(&mut next.learners, member);
        }
        note_removed(configuration, &mut next);
        return Ok(next);
    }
    if configuration.is_joint() {
        return Err(ChangeError::Joint);
    }
    let joint = change.steps.len() > 1 && !planted.has(Bug::JointSkipped);
    if joint {
        next.outgoing.clone_from(&configuration.voters);
    }
    for step in &change.steps {
        match *step {
            MemberChange::AddVoter(member) => {
                remove(&mut next.learners, member);
                remove(&mut next.learners_next, member);
                insert(&mut next.voters, member);
            }
            MemberChange::AddLearner(member) => {
                remove(&mut next.voters, member);
                // A member that still votes in the old half becomes a learner when the joint
                // configuration is left.
                let waits = next.outgoing.binary_search(&member).is_ok();
                insert(if waits { &mut next.learners_next } else { &mut next.learners }, member);
            }
            MemberChange::Remove(member) => {
                remove(&mut next.voters, member);
                remove(&mut next.learners, member);
                remove(&mut next.learners_next, member);
            }
        }
    }
    if next.voters.is_empty() {
        return Err(ChangeError::NoVoters);
    }
    if !joint && !planted.has(Bug::JointSkipped) {
        let differ = |a: &[Member], b: &[Member]| a.iter().filter(|member| b.binary_search(member).is_err()).count();
        if differ(&next.voters, &configuration.voters) + differ(&configuration.voters, &next.voters) > 1 {
            return Err(ChangeError::TooManySteps);
        }
    }
    note_removed(configuration, &mut next);
    Ok(next)
}

/// Records former members. Their messages are ignored and their numbers are not reused.
fn note_removed(before: &Configuration, next: &mut Configuration) {
    for member in before.members() {
        if !next.contains(member) && !next.learners_next.contains(&member) {
            insert(&mut next.removed, member);
        }
    }
    for member in next.members() {
        remove(&mut next.removed, member);
    }
}

fn insert(members: &mut Vec<Member>, member: Member) {
    if let Err(at) = members.binary_search(&member) {
        members.insert(at, member);
    }
}

fn remove(members: &mut Vec<Member>, member: Member) {
    if let Ok(at) = members.binary_search(&member) {
        members.remove(at);
    }
}

#[cfg(test)]
mod tests {
    use MemberChange::{AddLearner, AddVoter, Remove};

    use super::*;

    fn group(voters: &[u16]) -> Configuration {
        Configuration::of(voters.iter().map(|&n| Member(n)))
    }

    fn change(steps: &[MemberChange]) -> ConfigurationChange {
        ConfigurationChange { steps: steps.to_vec() }
    }

    fn after(configuration: &Configuration, steps: &[MemberChange]) -> Result<Configuration, ChangeError> {
        changed(configuration, &change(steps), Planted::default())
    }

    #[test]
    fn a_quorum_is_a_majority() {
        for (voters, needed) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
            let all: Vec<u16> = (1..=voters).collect();
            for granted in 0..=voters {
                let won = is_quorum(&group(&all), Planted::default(), |member| member.0 <= granted);
                assert_eq!(won, granted >= needed, "{granted} of {voters}");
            }
        }
        assert_eq!(
            tally(&group(&[1, 2, 3]), Planted::default(), |member| (member.0 < 3).then_some(member.0 == 1)),
            VoteTally::Pending
        );
        assert_eq!(
            tally(&group(&[1, 2, 3]), Planted::default(), |member| (member.0 < 3).then_some(false)),
            VoteTally::Lost
        );
        assert_eq!(
            tally(&Configuration::default(), Planted::default(), |_| Some(true)),
            VoteTally::Lost,
            "a group without voters cannot win a vote"
        );
    }

    #[test]
    fn a_joint_configuration_needs_both_halves() {
        let joint = after(
            &group(&[1, 2, 3]),
            &[AddVoter(Member(4)), AddVoter(Member(5)), Remove(Member(1)), Remove(Member(2))],
        )
        .unwrap();
        assert_eq!(
            (&joint.voters[..], &joint.outgoing[..]),
            (&[Member(3), Member(4), Member(5)][..], &[Member(1), Member(2), Member(3)][..])
        );
        assert!(!is_quorum(&joint, Planted::default(), |member| member.0 >= 3), "the new half alone is not a quorum");
        assert!(!is_quorum(&joint, Planted::default(), |member| member.0 < 3), "the old half alone is not a quorum");
        assert!(is_quorum(&joint, Planted::default(), |member| [2, 3, 4].contains(&member.0)));
        assert_eq!(
            committed(&joint, Planted::default(), |member| Index(u64::from(member.0) * 10)),
            Index(20),
            "the lower of 40 and 20"
        );
        assert_eq!(after(&joint, &[AddVoter(Member(6))]), Err(ChangeError::Joint));
        let left = after(&joint, &[]).unwrap();
        assert_eq!((left.is_joint(), &left.removed[..]), (false, &[Member(1), Member(2)][..]));
        assert_eq!(after(&left, &[]), Err(ChangeError::NotJoint));
    }

    #[test]
    fn learners_have_no_vote_until_they_are_promoted() {
        let one = after(&group(&[1, 2, 3]), &[AddLearner(Member(4))]).unwrap();
        assert!(one.learns(Member(4)) && !one.votes(Member(4)) && one.voters.len() == 3);
        let two = after(&one, &[AddVoter(Member(4))]).unwrap();
        assert!(two.votes(Member(4)) && two.learners.is_empty());
        // In a joint configuration, a demoted voter still votes in the old half.
        let joint = after(&two, &[AddLearner(Member(1)), AddVoter(Member(5))]).unwrap();
        assert!(joint.votes(Member(1)) && joint.learners_next == [Member(1)] && joint.learners.is_empty());
        assert_eq!(after(&joint, &[]).unwrap().learners, [Member(1)]);
        assert_eq!(after(&group(&[1]), &[Remove(Member(1))]), Err(ChangeError::NoVoters));
    }

    /// For random changes, any quorum of a configuration and any quorum of the next one have a
    /// member in common.
    #[test]
    fn quorums_of_successive_configurations_intersect() {
        let mut stream = clustersim_base::random::Seed(7).stream("changes");
        for _ in 0..3_000 {
            let size = 1 + stream.below(5) as u16;
            let mut at = group(&(1..=size).collect::<Vec<u16>>());
            let steps: Vec<MemberChange> = (0..1 + stream.below(4))
                .map(|_| {
                    let member = Member(1 + stream.below(8) as u16);
                    [AddVoter(member), AddLearner(member), Remove(member)][stream.index(3)]
                })
                .collect();
            for steps in [&steps[..], &[]] {
                let Ok(next) = after(&at, steps) else { break };
                for quorum in 0u32..1 << 9 {
                    let has = |member: Member| quorum >> member.0 & 1 == 1;
                    assert!(
                        !(is_quorum(&at, Planted::default(), has)
                            && is_quorum(&next, Planted::default(), |member| !has(member))),
                        "{at:?} and {next:?} have disjoint quorums"
                    );
                }
                at = next;
            }
        }
    }
}
