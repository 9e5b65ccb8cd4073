//! Invariants of etcd, Raft and the Kubernetes API that are checked during a run. The checks share
//! no code with the components that they check. Each looks only at what the last event changed.
//!
//! *Cheap* checks always run. *Full* checks are expensive and run only with `--check full`. A
//! violated invariant ends the run.
//!
//! | | invariant | where it is checked |
//! | --- | --- | --- |
//! | 1 | a term has at most one leader | cheap: [`super::record::recorder`], for recorded elections; full: [`members`] |
//! | 2 | a leader never removes or replaces entries of its own log | full: [`members`] |
//! | 3 | entries with equal index and term are equal, and so are all entries before them | full: [`members`]; cheap, once per second: [`Checks::members`] |
//! | 4 | a leader has all committed entries | full: [`members`], when it is elected; cheap, once per second: [`Checks::members`] |
//! | 5 | all members apply the same command at an index | cheap: [`Checks::applied`], for revisions; full: [`members`], for all entries |
//! | 6 | term, commit index and applied index never decrease | full: [`members`]; applied <= commit <= last index: cheap, once per second: [`Checks::members`] |
//! | 7 | a member votes once per term, even if it crashes | cheap: [`members::Members::message_sent`] |
//! | 8 | a committed entry is durable on a quorum; a leader commits by counting only in its own term | full: [`members`] |
//! | 9 | one membership change at a time, successive quorums intersect, all members agree on the membership | full: [`members`] |
//! | 10 | an acknowledged write is durable on a quorum | follows from 8, because a response belongs to an applied revision ([`clients`]) |
//! | 11 | a member's revisions increase; an index gives the same revision and contents everywhere | cheap: [`Checks::applied`]; full: whole stores, once per second |
//! | 12 | versions, create revisions and mod revisions are right | cheap: [`clients`] |
//! | 13 | the state at a revision never changes | cheap: [`clients`], for everything that is read |
//! | 14 | reads are linearizable | cheap: [`clients`], by revisions; at the end of a run: [`linearizability`] |
//! | 15 | watches deliver every event once and in order | cheap: [`clients`], as clients receive them, and [`streams`], as they are sent; full: compared with [`history`] |
//! | 16 | the compacted revision never decreases and never exceeds the newest revision | full: [`members`]; cheap: [`clients`], for watches |
//! | 17 | a lease doesn't end early, and its keys end with it | cheap: [`clients`] |
//! | 18 | no write is applied under a NOSPACE alarm | cheap: [`Checks::applied`] |
//! | 19 | API servers and their clients see what the store holds | full: [`caches`], [`streams`] |
//! | 20 | controllers create no pod too many, keep the limits of roll-outs and budgets, count each pod once, delete nothing that is still needed, and stop when their manager loses the lead | cheap: [`controllers`] |
//! | 21 | node autoscalers keep limits and budgets; every ordered machine joins or is returned | cheap: [`scaling`] |
//! | 22 | no controller, scheduler or kubelet has work that nothing will wake it for | at the end of a run, if something waits: [`super::Engine::check_stalls`]; full: at every end |
//! | 23 | the writes of controllers pass the API's validation | full: [`controllers`] |
//!
//! Two invariants are checked elsewhere. [`super::run::observer`] checks that a pod is bound only
//! once. The host checks that no container of a lost machine makes progress. The module `planted`
//! tests the full checks with planted bugs.

mod breach;
pub mod caches;
pub mod clients;
pub mod controllers;
pub mod history;
pub mod linearizability;
pub mod members;
#[cfg(feature = "planted-bugs")]
pub mod planted;
pub mod scaling;
pub mod streams;

pub use breach::Breach;
pub(crate) use breach::breach;

use clustersim_base::{Index, Order, Revision, Term, Time};
use clustersim_etcd::EtcdMember;
use clustersim_etcd::raft::RaftRole;
use clustersim_protocol::wire::etcd::{Applied, KeyRange, Range, StoreSnapshot};
use clustersim_protocol::wire::history::HistoryEvent;
use clustersim_protocol::wire::{Address, Member};

/// A revision as the first member that applied it reported it.
#[derive(Clone)]
struct FirstApplied {
    index: Index,
    term: Term,
    /// A hash of everything that this member had applied so far.
    hash: u64,
}

/// The state of all checks of a run except [`streams`]. Every method appends a description of each
/// violation to `violations`.
#[derive(Clone, Default)]
pub struct Checks {
    pub scaling: scaling::ScalingChecks,
    /// One entry per revision, starting with revision `base`. That is 0 before the first one.
    firsts: std::collections::VecDeque<FirstApplied>,
    base: u64,
    /// The newest committed entry that any member has applied.
    newest: (Index, Term),
    /// The last revision that each member applied since it started, indexed by the member's number.
    last: Vec<Revision>,
    pub members: members::Members,
    pub clients: clients::ClientChecks,
    pub controllers: controllers::Controllers,
}

/// Number of revisions that are kept. Revisions of a member that lags further behind are not
/// compared.
const REMEMBERED: usize = 200_000;

impl Checks {
    /// Checks a revision that a member applied. Returns true if no other member has applied it
    /// before.
    pub fn applied(&mut self, from: Address, applied: &Applied, violations: &mut Vec<Breach>) -> bool {
        let revision = applied.revision.0;
        if self.base == 0 {
            self.base = revision;
        }
        if applied.capped && applied.events.iter().any(|event| !event.deleted) {
            violations.push(breach!("{from} wrote under a NOSPACE alarm: revision {revision}"));
        }
        let Address::Etcd(Member(number)) = from else { panic!("{from} is not an etcd member") };
        if self.last.len() <= usize::from(number) {
            self.last.resize(usize::from(number) + 1, Revision::ZERO);
        }
        let last = std::mem::replace(&mut self.last[usize::from(number)], applied.revision);
        if last.0 >= revision {
            violations.push(breach!("{from} applied revision {revision} after revision {last}"));
        }
        let next = self.base + self.firsts.len() as u64;
        if revision < self.base {
            return false;
        }
        if let Some(first) = self.firsts.get((revision - self.base) as usize) {
            if (first.index, first.term, first.hash) != (applied.index, applied.term, applied.hash) {
                violations.push(breach!(
                    "revision {revision} is index {} of term {} at {from}, but index {} of term {} at another member, \
                     or has different contents",
                    applied.index,
                    applied.term,
                    first.index,
                    first.term
                ));
            }
            return false;
        }
        if revision != next {
            violations.push(breach!("{from} applied revision {revision}, but no member applied {next} yet"));
        }
        self.newest = self.newest.max((applied.index, applied.term));
        self.firsts.push_back(FirstApplied { index: applied.index, term: applied.term, hash: applied.hash });
        if self.firsts.len() > REMEMBERED {
            self.firsts.pop_front();
            self.base += 1;
        }
        true
    }

    /// A member has started. It may apply entries again that are above the commit index it had
    /// saved.
    pub fn started(&mut self, address: Address) {
        if let Address::Etcd(member) = address {
            if let Some(last) = self.last.get_mut(usize::from(member.0)) {
                *last = Revision::ZERO;
            }
            self.members.started(member);
        }
    }

    /// The etcd cluster was restored from this snapshot, so everything after the snapshot is lost
    /// by design. Called once per restore, before the members start. `history` is the record's
    /// history so far.
    pub fn restored(&mut self, snapshot: &StoreSnapshot, history: &[(Time, HistoryEvent)]) {
        self.firsts.clear();
        self.base = 0;
        // The new cluster's log starts again, so its indexes and terms can't be compared with the
        // old ones.
        self.newest = Default::default();
        self.last.clear();
        self.members.restored();
        self.controllers.restored();
        self.clients.restored(snapshot, history);
    }

    /// Compares the whole stores of members at the same revision. Full check, once per second.
    pub fn stores(members: &[(Member, &EtcdMember)], violations: &mut Vec<Breach>) {
        let mut stores: Vec<_> = members.iter().filter_map(|(me, member)| Some((*me, member.store()?))).collect();
        stores.order_by_key(|(_, store)| store.revision());
        for pair in stores.windows(2) {
            let [(me, one), (you, other)] = pair else { continue };
            let at = one.revision();
            let mut all = Range::of(KeyRange::From("".into()));
            all.revision = at;
            if let (Ok(first), Ok(second)) = (one.range(&all), other.range(&all))
                && first != second
            {
                violations.push(breach!("the stores of {me} and {you} differ at revision {at}"));
            }
        }
    }

    /// Checks invariants 3, 4 and 6 on the members' current state. At the lower of two commit
    /// indexes, both logs must have an entry of the same term. A leader must have the newest
    /// committed entry.
    pub fn members(&self, members: &[(Member, &EtcdMember)], violations: &mut Vec<Breach>) {
        let statuses: Vec<_> =
            members.iter().filter_map(|(me, member)| member.status().map(|status| (*me, *member, status))).collect();
        for pair in statuses.windows(2) {
            let [(me, one, first), (you, other, second)] = pair else { continue };
            let common = first.commit.min(second.commit);
            if let (Some(a), Some(b)) = (one.entry_term(common), other.entry_term(common))
                && a != b
            {
                violations.push(breach!("{} and {} both committed index {common}, as terms {a} and {b}", me, you));
            }
        }
        for (me, member, status) in &statuses {
            let (newest, term) = self.newest;
            let lacks = || status.last_index < newest || member.entry_term(newest).is_some_and(|own| own != term);
            if status.role == RaftRole::Leader && status.term >= term && lacks() {
                violations.push(breach!(
                    "{me} leads term {} without index {newest} of term {term}, which was committed",
                    status.term
                ));
            }
            if status.applied > status.commit || status.commit > status.last_index {
                violations.push(breach!(
                    "{}: applied {} <= commit {} <= last index {} does not hold",
                    me,
                    status.applied,
                    status.commit,
                    status.last_index
                ));
            }
        }
    }
}
