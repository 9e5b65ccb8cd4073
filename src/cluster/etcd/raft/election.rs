//! Elections: terms, votes and roles. A term has at most one leader, because each member votes once
//! per term and persists its vote.

use clustersim_base::planted::Bug;
use clustersim_base::{Index, Term};
use clustersim_protocol::wire::Member;
use clustersim_protocol::wire::raft::{Body, Message};

use super::configuration::VoteTally;
use super::{Raft, RaftRole, RoleChange};

impl Raft {
    /// Processes the newer term of a message. Returns `false` if the message has to be ignored.
    pub(super) fn follow_newer_term(&mut self, message: &Message) -> bool {
        match &message.body {
            Body::PreVote { .. } | Body::Vote { transfer: false, .. } if self.hears_leader() => false,
            Body::PreVote { .. } if self.config.planted.has(Bug::PreVoteRaisesTerm) => {
                self.become_follower(message.term, None, Vec::new());
                true
            }
            // A pre-candidate asks about a term that has not been started. The response has the
            // same term.
            Body::PreVote { .. } | Body::PreVoteResponse { granted: true } => true,
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                self.become_follower(message.term, Some(message.from), Vec::new());
                true
            }
            _ => {
                self.become_follower(message.term, None, Vec::new());
                true
            }
        }
    }

    /// The lease on votes: a member that has heard from a leader within the election timeout does
    /// not help to depose it.
    fn hears_leader(&self) -> bool {
        self.leader.is_some() && self.ticks.count(self.now) < self.election_since + self.config.election_ticks
    }

    /// Answers a message of an older term.
    pub(super) fn answer_older_term(&mut self, message: &Message) {
        match message.body {
            // The response tells an old leader the new term. Without it, a member that returns with
            // a higher term would be stuck: the leases of the others prevent its election, and it
            // ignores their leader.
            Body::Append { .. } | Body::Heartbeat { .. } | Body::InstallSnapshot { .. } => {
                self.send(message.from, Body::AppendResponse { index: Index::ZERO, rejected: None });
            }
            Body::PreVote { .. } => self.send(message.from, Body::PreVoteResponse { granted: false }),
            _ => {}
        }
    }

    /// Processes contact from the leader of the current term.
    pub(super) fn hear_leader(&mut self, leader: Member) {
        assert!(self.role != RaftRole::Leader, "two leaders in term {}: {} and {leader}", self.term, self.config.me);
        if self.role != RaftRole::Follower {
            self.become_follower(self.term, Some(leader), Vec::new());
        }
        self.leader = Some(leader);
        self.election_since = self.ticks.count(self.now);
    }

    /// Starts a pre-election after the election timer has expired, to find out whether this member
    /// could win.
    pub(super) fn campaign(&mut self) {
        self.change_role(RaftRole::PreCandidate, self.term.next(), Vec::new());
        self.leader = None;
        self.own_vote = true;
        self.peers.iter_mut().for_each(|peer| peer.vote = None);
        let body = Body::PreVote { last_index: self.log.last_index(), last_term: self.log.last_term() };
        self.ask_all(self.term.next(), &body);
        self.tally();
    }

    /// Starts a new term and asks for votes. This member's own vote counts when it is durable.
    pub(super) fn campaign_for_term(&mut self, transfer: bool) {
        let term = self.term.next();
        self.change_role(RaftRole::Candidate, term, Vec::new());
        self.reset(term);
        self.vote = Some(self.config.me);
        let body = Body::Vote { last_index: self.log.last_index(), last_term: self.log.last_term(), transfer };
        self.ask_all(term, &body);
    }

    fn ask_all(&mut self, term: Term, body: &Body) {
        for at in 0..self.peers.len() {
            if self.configuration.votes(self.peers[at].member) {
                self.send_in(term, self.cause, self.peers[at].member, body.clone());
            }
        }
    }

    /// Answers a candidate, or a pre-candidate if `pre` is set. `term` is the candidate's term.
    pub(super) fn answer_vote(&mut self, from: Member, term: Term, last_index: Index, last_term: Term, pre: bool) {
        let free =
            self.vote == Some(from) || (self.vote.is_none() && self.leader.is_none()) || (pre && term > self.term);
        let stale = self.config.planted.has(Bug::StaleCandidateElected);
        let granted = free && (stale || self.log.is_up_to_date(last_index, last_term));
        if granted && !pre {
            self.vote = Some(from);
            self.election_since = self.ticks.count(self.now);
        }
        let response = if pre { Body::PreVoteResponse { granted } } else { Body::VoteResponse { granted } };
        self.send_in(if granted { term } else { self.term }, self.cause, from, response);
    }

    pub(super) fn count_vote(&mut self, from: Member, granted: bool, asked_as: RaftRole) {
        if self.role == asked_as
            && let Some(at) = self.peer(from)
        {
            self.peers[at].vote.get_or_insert(granted);
            self.tally();
        }
    }

    /// Checks whether the (pre-)election has been decided.
    pub(super) fn tally(&mut self) {
        match self.tally_votes() {
            VoteTally::Won if self.role == RaftRole::PreCandidate => self.campaign_for_term(false),
            VoteTally::Won => self.become_leader(),
            VoteTally::Lost => self.become_follower(self.term, None, Vec::new()),
            VoteTally::Pending => {}
        }
    }

    fn become_leader(&mut self) {
        assert_eq!(self.role, RaftRole::Candidate, "only a candidate can become leader");
        self.change_role(RaftRole::Leader, self.term, Vec::new());
        self.reset(self.term);
        self.leader = Some(self.config.me);
        self.last_tick = self.ticks.count(self.now);
        // The log may contain membership changes that have not been applied. Add none until all of
        // them are (etcd-io/raft `becomeLeader`).
        self.pending_change = self.log.last_index();
        // Entries of older terms are committed only together with one of this term (paper, section
        // 5.4.2).
        self.append(None, None);
    }

    pub(super) fn become_follower(&mut self, term: Term, leader: Option<Member>, silent: Vec<Member>) {
        if self.role != RaftRole::Follower {
            self.change_role(RaftRole::Follower, term, silent);
        }
        self.reset(term);
        self.leader = leader;
    }

    fn change_role(&mut self, to: RaftRole, term: Term, silent: Vec<Member>) {
        let from = std::mem::replace(&mut self.role, to);
        self.changes.push(RoleChange { from, to, term, cause: self.cause, leader_before: self.leader, silent });
    }

    /// Resets the state that belongs to a role.
    fn reset(&mut self, term: Term) {
        assert!(term >= self.term, "the term would decrease from {} to {term}", self.term);
        if term > self.term {
            (self.term, self.vote) = (term, None);
        }
        self.leader = None;
        self.own_vote = false;
        let last = self.log.last_index();
        self.peers.iter_mut().for_each(|peer| peer.reset(last));
        if self.config.planted.has(Bug::DeposedLeaderReads) {
            self.confirm_own_reads();
        }
        self.reads.clear();
        self.append_due = false;
        self.transfer = None;
        self.election_since = self.ticks.count(self.now);
        self.draw_election_timeout();
    }

    /// Draws the election timeout: uniform from 1 to 2 election timeouts, in whole ticks
    /// (etcd-io/raft `resetRandomizedElectionTimeout`).
    pub(super) fn draw_election_timeout(&mut self) {
        self.election_timeout = self.config.election_ticks + self.stream.below(self.config.election_ticks);
    }

    /// Once per election timeout, the leader checks whether it has heard from a quorum, and steps
    /// down if not.
    pub(super) fn check_quorum(&mut self, count: u64) {
        if count < self.election_since + self.config.election_ticks {
            return;
        }
        self.election_since = count;
        if !self.is_quorum(|peer| peer.recently_active, true) {
            let silent = self.peers.iter().filter(|peer| !peer.recently_active).map(|peer| peer.member).collect();
            self.become_follower(self.term, None, silent);
        }
        self.peers.iter_mut().for_each(|peer| peer.recently_active = false);
    }
}
