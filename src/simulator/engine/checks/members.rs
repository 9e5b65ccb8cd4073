//! Checks Raft's safety after every step of an etcd member (`--check full`). The cost of a check is
//! proportional to what the step changed. The numbers in comments refer to the invariants in the
//! table of `checks`.
//!
//! The entries that a member held durably after its last step count as durable while it is down,
//! because a crash loses only entries that were not durable. A member that starts with an empty
//! disk counts as a new member with the same name.

use std::collections::VecDeque;

use clustersim_base::{Index, Map, Revision, SortedMap, Term};
use clustersim_etcd::raft::{Raft, RaftRole};
use clustersim_etcd::{EtcdMember, MemberStatus};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::raft::{Body, Configuration, Entry, Message};

use crate::engine::checks::{Breach, breach};

/// The minimum number of entries and of committed terms that are kept. This is far more than a log
/// holds between two snapshots.
const REMEMBERED: usize = 100_000;
/// The number of older ones that are removed together.
const SURPLUS: usize = 10_000;

/// The state of all members after their last steps, and what is known about entries, votes and
/// terms across members.
#[derive(Clone, Default)]
pub struct Members {
    /// Indexed by member number.
    seen: Vec<Option<Box<MemberState>>>,
    /// Every entry that has been in a log, with the term of the entry before it.
    entries: Map<(Index, Term), (Option<Term>, Entry)>,
    committed: Map<Index, Term>,
    /// The highest index in `committed`, with its term.
    last_committed: Option<(Index, Term)>,
    leaders: SortedMap<Term, Member>,
    votes: Map<(Member, Term), Member>,
    /// The configuration that each membership change created, by the index of the change.
    configurations: SortedMap<Index, Configuration>,
    /// The highest term for which a candidate has started an election.
    begun: Term,
}

/// A member's state after its last step.
#[derive(Clone, Default)]
struct MemberState {
    /// Whether the member has done a step since it started.
    checked: bool,
    /// The highest term in messages that a member may send only when the term is durable.
    sent_term: Term,
    term: Term,
    role: Option<RaftRole>,
    commit: Index,
    applied: Index,
    compacted: Revision,
    stable: Index,
    offset: Index,
    /// The terms of the log's entries after `offset`.
    terms: VecDeque<Term>,
    configuration: Configuration,
}

impl MemberState {
    fn last(&self) -> Index {
        Index(self.offset.0 + self.terms.len() as u64)
    }

    fn term_at(&self, index: Index) -> Option<Term> {
        self.terms.get(index.0.checked_sub(self.offset.0 + 1)? as usize).copied()
    }

    fn holds_durably(&self, index: Index, term: Term) -> bool {
        // Entries that are no longer in the log were committed and applied.
        index <= self.offset || self.stable >= index && self.term_at(index) == Some(term)
    }
}

impl Members {
    /// A member has started.
    pub fn started(&mut self, member: Member) {
        self.slot(member).get_or_insert_default().checked = false;
    }

    fn seen(&self, member: Member) -> Option<&MemberState> {
        self.seen.get(usize::from(member.0))?.as_deref()
    }

    #[inline]
    fn slot(&mut self, member: Member) -> &mut Option<Box<MemberState>> {
        let at = usize::from(member.0);
        if self.seen.len() <= at {
            std::hint::cold_path();
            self.seen.resize_with(at + 1, || None);
        }
        &mut self.seen[at]
    }

    /// The etcd cluster was restored from a snapshot. The old cluster's logs no longer matter.
    pub fn restored(&mut self) {
        *self = Members::default();
    }

    /// Checks a message that a member sends to another. Invariant 7: a member votes once per term,
    /// even if it restarts.
    pub fn message_sent(&mut self, message: &Message, violations: &mut Vec<Breach>) {
        let (from, term) = (message.from, message.term);
        let whom = match message.body {
            Body::Vote { .. } => Some(from),
            Body::VoteResponse { granted: true } => Some(message.to),
            Body::VoteResponse { .. } | Body::Append { .. } | Body::AppendResponse { .. } | Body::Heartbeat { .. } => {
                None
            }
            _ => return,
        };
        let seen = self.slot(from).get_or_insert_default();
        seen.sent_term = seen.sent_term.max(term);
        if let Some(whom) = whom {
            self.voted(from, term, whom, violations);
        }
    }

    #[cold]
    fn voted(&mut self, member: Member, term: Term, whom: Member, violations: &mut Vec<Breach>) {
        let first = *self.votes.entry((member, term)).or_insert(whom);
        if first != whom {
            violations.push(breach!("{member} voted in term {term} for {first}, and then for {whom}"));
        }
    }

    /// Checks a member after one of its steps.
    pub fn step_done(&mut self, me: Member, member: &EtcdMember, violations: &mut Vec<Breach>) {
        let (Some(raft), Some(status)) = (member.raft(), member.status()) else { return };
        // Most steps change nothing that is checked here.
        if let Some(seen) = self.seen(me).filter(|seen| seen.checked)
            && (seen.term, seen.role, seen.commit) == (status.term, Some(status.role), status.commit)
            && (seen.applied, seen.compacted, seen.stable) == (status.applied, status.compacted, status.stable)
            && (seen.offset, seen.last()) == (raft.log_offset(), status.last_index)
            && seen.terms.back().is_none_or(|term| *term == raft.last_term())
            && status.compacted <= status.revision
        {
            return;
        }
        self.check_changes(me, raft, &status, violations);
    }

    #[inline(never)]
    fn check_changes(&mut self, me: Member, raft: &Raft, status: &MemberStatus, violations: &mut Vec<Breach>) {
        let mut seen = self.slot(me).take().unwrap_or_default();
        if !seen.checked {
            self.first_step(me, raft, &mut seen, violations);
        }
        let (term, role, commit) = (status.term, status.role, status.commit);
        // Invariant 6: these values never decrease.
        if term < seen.term
            || commit < seen.commit
            || status.applied < seen.applied
            || status.compacted < seen.compacted
        {
            violations.push(breach!(
                "{me}: term {}, commit {}, applied {} or compaction {} went back, to {term}, {commit}, {} and {}",
                seen.term,
                seen.commit,
                seen.applied,
                seen.compacted,
                status.applied,
                status.compacted
            ));
        }
        if status.applied > commit || commit > status.last_index || status.compacted > status.revision {
            violations.push(breach!(
                "{me}: applied {}, commit {commit}, last index {}",
                status.applied,
                status.last_index
            ));
        }
        if matches!(role, RaftRole::Candidate | RaftRole::Leader) {
            self.begun = self.begun.max(term);
        } else if term > self.begun {
            violations.push(breach!("{me}: entered term {term}, for which no candidate has started an election"));
        }
        let led = seen.role == Some(RaftRole::Leader) && seen.term == term && role == RaftRole::Leader;
        // Invariant 2: a leader never replaces its own entries. Invariant 3: equal entries have
        // equal predecessors.
        let from = Members::unchanged_until(raft, &seen);
        if led && from < seen.last() {
            violations.push(breach!("{me}: leads term {term} and replaced its own entries after {from}"));
        }
        if from < seen.commit.min(seen.last()) && raft.log_offset() < seen.commit {
            violations.push(breach!("{me}: replaced entries after {from}, though {} was committed", seen.commit));
        }
        self.check_entries(me, raft, from, &mut seen, violations);
        seen.stable = status.stable;
        // Invariant 9. This comes before the commit check, which needs the new configuration.
        let configuration_before = self.check_configuration(me, raft, status.applied, &mut seen, violations);
        // Invariants 5, 8 and 10: members commit the same entries, and only those that are durable
        // on a quorum.
        let first = seen.commit.max(raft.log_offset());
        for index in (first.0 + 1..=commit.0).map(Index) {
            let Some(of) = raft.entry_term(index) else { continue };
            match self.committed.get(&index) {
                Some(known) if *known == of => {}
                Some(known) => violations.push(breach!(
                    "{me} committed index {index} with term {of}, but another member committed it with term {known}"
                )),
                None => {
                    self.committed.insert(index, of);
                    self.last_committed = self.last_committed.max(Some((index, of)));
                    let enough = |configuration: &Configuration| self.has_quorum(configuration, me, &seen, index, of);
                    if !enough(&seen.configuration) && !configuration_before.as_ref().is_some_and(enough) {
                        violations
                            .push(breach!("{me} committed index {index} of term {of}, which is durable on no quorum"));
                    }
                }
            }
        }
        if led && commit > seen.commit && raft.entry_term(commit).is_some_and(|of| of != term) {
            violations
                .push(breach!("{me} leads term {term} and committed index {commit} of an older term by counting"));
        }
        // Invariants 1 and 4: the term has no other leader, and the new leader has all committed
        // entries.
        if role == RaftRole::Leader && !led {
            let first = *self.leaders.entry(term).or_insert(me);
            if first != me {
                violations.push(breach!("two leaders in term {term}: {first} and {me}"));
            }
            if let Some((index, of)) = self.last_committed
                && of <= term
                && index > raft.log_offset()
                && raft.entry_term(index) != Some(of)
            {
                violations
                    .push(breach!("{me} leads term {term} without index {index} of term {of}, which was committed"));
            }
        }
        (seen.term, seen.role, seen.commit) = (term, Some(role), commit);
        (seen.applied, seen.compacted) = (status.applied, status.compacted);
        *self.slot(me) = Some(seen);
        forget_oldest(&mut self.entries);
        forget_oldest(&mut self.committed);
    }

    /// Checks a member after its first step since it started. Invariant 6: the term that it had
    /// sent in messages must have survived.
    #[cold]
    fn first_step(&mut self, me: Member, raft: &Raft, seen: &mut MemberState, violations: &mut Vec<Breach>) {
        let is_new = raft.last_index() == Index::ZERO && raft.term() == Term::default();
        if is_new {
            self.votes.retain(|(member, _), _| *member != me);
        } else if raft.term() < seen.sent_term {
            violations.push(breach!(
                "{me} restarted in term {}, but had sent messages in term {}",
                raft.term(),
                seen.sent_term
            ));
        }
        let sent_term = if is_new { Term::default() } else { seen.sent_term };
        let (offset, terms) = (seen.offset, std::mem::take(&mut seen.terms));
        *seen = MemberState { checked: true, sent_term, term: raft.term(), ..MemberState::default() };
        if !is_new {
            (seen.offset, seen.terms) = (offset, terms);
        }
        seen.configuration = raft.configuration().clone();
        if self.configurations.is_empty() && !seen.configuration.voters.is_empty() {
            self.configurations.insert(raft.log_offset(), seen.configuration.clone());
        }
        self.begun = self.begun.max(raft.term());
        // Invariant 3, for the entries that were read from disk.
        for index in (raft.log_offset().0 + 1..=raft.last_index().0).map(Index) {
            let Some(entry) = raft.entry(index) else { continue };
            if self.entries.get(&(index, entry.term)).is_some_and(|(_, known)| known != entry) {
                violations
                    .push(breach!("{me} restarted with a different entry {index} of term {} than before", entry.term));
            }
        }
    }

    /// Returns the last index up to which the log is unchanged since the member's last step.
    fn unchanged_until(raft: &Raft, seen: &MemberState) -> Index {
        let mut from = seen.last().min(raft.last_index());
        while from > seen.offset && from > raft.log_offset() && raft.entry_term(from) != seen.term_at(from) {
            from = from.previous();
        }
        from.max(raft.log_offset())
    }

    /// Invariant 3: entries with the same index and term are equal on all members, and so are the
    /// entries before them.
    fn check_entries(
        &mut self,
        me: Member,
        raft: &Raft,
        from: Index,
        seen: &mut MemberState,
        violations: &mut Vec<Breach>,
    ) {
        if raft.log_offset() >= seen.last() {
            (seen.offset, seen.terms) = (raft.log_offset(), VecDeque::new());
        }
        while seen.offset < raft.log_offset() {
            seen.terms.pop_front();
            seen.offset = seen.offset.next();
        }
        seen.terms.truncate(from.0.saturating_sub(seen.offset.0) as usize);
        for index in (seen.last().0 + 1..=raft.last_index().0).map(Index) {
            let Some(entry) = raft.entry(index) else { continue };
            seen.terms.push_back(entry.term);
            let before = raft.entry_term(index.previous());
            match self.entries.get(&(index, entry.term)) {
                None => drop(self.entries.insert((index, entry.term), (before, entry.clone()))),
                Some((known_before, known)) => {
                    let same_before = before.is_none() || known_before.is_none() || before == *known_before;
                    if !same_before || known != entry {
                        violations.push(breach!(
                            "{me} has a different entry {index} of term {} than another member, \
                             or different entries before it",
                            entry.term
                        ));
                    }
                }
            }
            // Invariant 9: a leader begins a membership change only after the previous one is
            // committed.
            let leads = raft.role() == RaftRole::Leader && entry.term == raft.term();
            let is_change = |index: &u64| raft.entry(Index(*index)).is_some_and(|entry| entry.change.is_some());
            if leads
                && entry.change.is_some()
                && let Some(earlier) = (raft.commit().0 + 1..index.0).rfind(is_change)
            {
                violations.push(breach!(
                    "{me} began a membership change at {index} before the one at {earlier} was committed"
                ));
            }
        }
    }

    /// Invariant 9: the quorums before and after a change intersect, and all members agree on the
    /// membership. Returns the member's earlier configuration if it has changed.
    fn check_configuration(
        &mut self,
        me: Member,
        raft: &Raft,
        applied: Index,
        seen: &mut MemberState,
        violations: &mut Vec<Breach>,
    ) -> Option<Configuration> {
        if applied == seen.applied {
            return None;
        }
        let new = raft.configuration();
        let is_change = |index: &u64| raft.entry(Index(*index)).is_some_and(|entry| entry.change.is_some());
        let mut changes = (seen.applied.0.max(raft.log_offset().0) + 1..=applied.0).filter(is_change);
        let (first, last) = (changes.next(), changes.next_back());
        let jumped = raft.log_offset() > seen.applied;
        if let Some(index) = last.or(first).map(Index) {
            let known = self.configurations.entry(index).or_insert_with(|| new.clone());
            if known != new {
                violations
                    .push(breach!("{me} has a different membership after the change at {index} than another member"));
            }
        } else if jumped
            && let Some((index, known)) = self.configurations.range(..=applied).next_back()
            && known != new
        {
            // This member may be the first to show the result of a change that its log no longer
            // has. A configuration never returns to an older one, because each lists the removed
            // members.
            if self.configurations.values().any(|older| older == new) {
                violations.push(breach!(
                    "{me} has applied {applied}, but does not have the membership of the change at {index}"
                ));
            } else {
                self.configurations.insert(applied, new.clone());
            }
        }
        let old = &seen.configuration;
        if !jumped && first.is_some() && last.is_none() {
            let allowed = match (old.is_joint(), new.is_joint()) {
                (false, false) => {
                    let gone = old.voters.iter().filter(|member| !new.voters.contains(member)).count();
                    gone + new.voters.iter().filter(|member| !old.voters.contains(member)).count() <= 1
                }
                (false, true) => new.outgoing == old.voters,
                (true, false) => new.voters == old.voters,
                (true, true) => new == old,
            };
            if !allowed {
                violations.push(breach!("{me} went from voters {:?} to {:?} in one step", old.voters, new.voters));
            }
        }
        (seen.configuration != *new).then(|| std::mem::replace(&mut seen.configuration, new.clone()))
    }

    /// Invariants 8 and 10: whether a quorum of this configuration holds the entry durably.
    fn has_quorum(
        &self,
        configuration: &Configuration,
        me: Member,
        own: &MemberState,
        index: Index,
        term: Term,
    ) -> bool {
        let holds = |member: &&Member| {
            let seen = if **member == me { Some(own) } else { self.seen(**member) };
            seen.is_some_and(|seen| seen.holds_durably(index, term))
        };
        let majority = |voters: &[Member]| voters.is_empty() || voters.iter().filter(holds).count() > voters.len() / 2;
        !configuration.voters.is_empty() && majority(&configuration.voters) && majority(&configuration.outgoing)
    }
}

/// Keeps the [`REMEMBERED`] highest keys, once a map has [`SURPLUS`] more.
fn forget_oldest<K: Copy + Ord, V>(map: &mut Map<K, V>) {
    if map.len() >= REMEMBERED + SURPLUS {
        let mut keys: Vec<K> = map.keys().copied().collect();
        let oldest = *keys.select_nth_unstable(map.len() - REMEMBERED).1;
        map.retain(|key, _| *key >= oldest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_entries_are_forgotten() {
        let mut map: Map<usize, ()> = (1..REMEMBERED + SURPLUS).map(|key| (key, ())).collect();
        forget_oldest(&mut map);
        assert!(map.contains_key(&1));
        map.insert(REMEMBERED + SURPLUS, ());
        forget_oldest(&mut map);
        assert_eq!((map.len(), map.keys().min()), (REMEMBERED, Some(&(SURPLUS + 1))));
    }
}
