//! The scheduling cycle (`scheduler/scheduler.go`). It takes the head of each ClusterQueue in a
//! tree, finds its flavors, and then admits the heads in their order, or evicts their victims.
//!
//! Cycles take no time. They repeat until one changes nothing, where Kueue would go on spinning.

use std::cmp::Ordering;

use clustersim_base::Time;
use clustersim_protocol::wire::queueing::{Hold, QueueEviction};
use smallvec::SmallVec;

use crate::flavors::{Assignment, Mode};
use crate::pending::Rank;
use crate::preemption::{Ceilings, Target};
use crate::quota::{Amounts, Member};
use crate::setup::specs::{Strategy, Victims};
use crate::shares::Share;
use crate::topology::Domains;
use crate::{Kueue, WorkloadId};

/// With more workloads than this set aside in a tree, its queues are [scanned](crate::pending).
/// The real Kueue then needs most of a second for one pass, so its own order depends on timing.
const LONG_QUEUES: usize = 64;

/// The head of a queue.
struct Entry {
    rank: Rank,
    queue: Member,
    assignment: Assignment,
    /// With fair sharing: the standing of the queue, and of each of its cohorts, with this head.
    standings: SmallVec<Standing, 2>,
}

#[derive(Clone, Copy)]
struct Standing {
    borrows: bool,
    share: Share,
}

/// What a cycle has done with a head.
enum Fate {
    Admitted,
    Preempts,
    /// It has no flavor or no victims.
    Unfit,
    /// An earlier head has taken what it needs.
    Skipped,
    Blocked,
}

/// What the earlier heads of a cycle have taken.
#[derive(Default)]
struct Taken {
    usages: Vec<(Member, Amounts, Vec<Domains>)>,
    targets: Vec<Target>,
    last: Option<WorkloadId>,
}

/// The reason for a further cycle, from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Progress {
    None,
    /// A head goes on with another flavor. It begins again after the last one.
    NextFlavor,
    Some,
}

/// What a head lacks after the earlier heads of its cycle.
enum Shortage {
    Nothing,
    Quota,
    Nodes,
}

impl Kueue {
    /// Tries the workloads again that were set aside in a tree.
    pub(crate) fn retry(&mut self, root: Member) {
        let is_long = self.has_long_queues(root);
        for queue in &self.quotas.branch(root).all_queues {
            let pending = &mut self.queues[queue.0].pending;
            if is_long { pending.begin_scan() } else { pending.activate_all() }
        }
        self.stirred.insert(root);
    }

    fn has_long_queues(&self, root: Member) -> bool {
        let queues = self.quotas.branch(root).all_queues.iter();
        queues.map(|queue| self.queues[queue.0].pending.aside()).sum::<usize>() > LONG_QUEUES
    }

    pub(crate) fn schedule(&mut self, now: Time) {
        if self.not_ready.is_empty()
            && let Some(id) = self.blocked.take()
            && let Some(queue) = self.class_of(id).queue
        {
            self.cycle(now, &[(self.rank(id), queue)]);
        }
        while self.blocked.is_none()
            && let Some(root) = self.stirred.pop_first()
        {
            self.schedule_tree(now, root);
        }
    }

    fn schedule_tree(&mut self, now: Time, root: Member) {
        let mut idle_cycles = 0;
        while idle_cycles <= self.setup.flavors.len() {
            let heads = self.heads(root);
            let progress = self.cycle(now, &heads);
            if self.blocked.is_some() {
                self.stirred.insert(root);
                return;
            }
            match progress {
                Progress::None => return,
                Progress::NextFlavor => idle_cycles += 1,
                Progress::Some => idle_cycles = 0,
            }
        }
    }

    /// The heads of a tree's queues. Empty if a cycle would not change anything.
    fn heads(&mut self, root: Member) -> Vec<(Rank, Member)> {
        let mut heads = Vec::new();
        let mut ceilings = Ceilings::default();
        let mut is_worthwhile = false;
        let is_long = self.has_long_queues(root);
        for position in 0..self.quotas.branch(root).all_queues.len() {
            let queue = self.quotas.branch(root).all_queues[position];
            ceilings.forget_queue();
            while !self.queues[queue.0].pending.is_idle() {
                let pending = &self.queues[queue.0].pending;
                let next =
                    pending.next_of_scan(|class| self.has_prospects(queue, &self.classes[class.0], &mut ceilings));
                self.queues[queue.0].pending.advance_scan(next);
                let Some(head) = self.queues[queue.0].pending.head() else { break };
                let workload = self.workload(head.id);
                let class = workload.class;
                let is_known_to_fail =
                    workload.has_failed && !self.has_prospects(queue, &self.classes[class.0], &mut ceilings);
                if is_known_to_fail && is_long && !self.is_strict(queue) {
                    self.queues[queue.0].pending.set_aside(head, class);
                    continue;
                }
                is_worthwhile |= !is_known_to_fail || !self.is_strict(queue);
                heads.push((head, queue));
                break;
            }
        }
        if is_worthwhile { heads } else { Vec::new() }
    }

    fn is_strict(&self, queue: Member) -> bool {
        self.setup.queues[queue.0].spec.queueing_strategy == Strategy::Strict
    }

    fn cycle(&mut self, now: Time, heads: &[(Rank, Member)]) -> Progress {
        let mut entries = Vec::with_capacity(heads.len());
        for &(rank, queue) in heads {
            entries.push(Some(Entry {
                rank,
                queue,
                assignment: self.assign(rank.id, queue, &[]),
                standings: SmallVec::new(),
            }));
        }
        let mut taken = Taken::default();
        let mut fates = Vec::with_capacity(heads.len());
        let mut order = Vec::new();
        let mut ordered_after = None;
        while fates.len() < heads.len() {
            // The shares change with each head that takes something.
            if ordered_after.is_none_or(|usages| self.shares_fairly() && usages != taken.usages.len()) {
                order = self.order(&mut entries);
                ordered_after = Some(taken.usages.len());
            }
            let mut entry = order.pop().and_then(|next| entries[next].take()).expect("each head has one turn");
            let ahead = taken.last;
            let fate = self.process(&mut entry, &mut taken);
            fates.push((entry, fate, ahead));
        }
        for (queue, quota, domains) in &taken.usages {
            self.quotas.count(*queue, quota, -1);
            self.topologies.count(domains, -1);
        }
        let mut progress = Progress::None;
        for (entry, fate, ahead) in fates {
            progress = progress.max(self.conclude(now, entry, fate, ahead));
        }
        progress
    }

    /// The positions of the remaining entries. The next one is the last.
    fn order(&mut self, entries: &mut [Option<Entry>]) -> Vec<usize> {
        if self.shares_fairly() {
            for entry in entries.iter_mut().flatten() {
                self.compute_standings(entry);
            }
        }
        let remaining =
            Vec::from_iter(entries.iter().enumerate().filter_map(|(at, entry)| Some((at, entry.as_ref()?))));
        let mut order = match remaining.first() {
            Some((_, any)) if self.shares_fairly() => self.tournament(self.quotas.root(any.queue), &remaining),
            Some(_) | None => {
                let mut order = remaining;
                order.sort_unstable_by_key(|(_, entry)| (entry.assignment.borrowing, entry.rank));
                order
            }
        };
        order.reverse();
        order.into_iter().map(|(position, _)| position).collect()
    }

    /// `computeDRS`. The root comes first.
    fn compute_standings(&mut self, entry: &mut Entry) {
        let quota = &entry.assignment.quota;
        self.quotas.count(entry.queue, quota, 1);
        let standing =
            |member| Standing { borrows: self.quotas.borrows_for(member, quota), share: self.quotas.share(member) };
        entry.standings = self.quotas.path(entry.queue).map(standing).collect();
        entry.standings.reverse();
        self.quotas.count(entry.queue, quota, -1);
    }

    /// The entries below a member, in the order in which they win its tournament (`runTournament`).
    fn tournament<'e>(&self, member: Member, entries: &[(usize, &'e Entry)]) -> Vec<(usize, &'e Entry)> {
        let branch = self.quotas.branch(member);
        if branch.height == 0 {
            return Vec::from_iter(entries.iter().copied().find(|(_, entry)| entry.queue == member));
        }
        let depth = self.quotas.path(member).count();
        let compare = |(_, one): &(usize, &Entry), (_, other): &(usize, &Entry)| {
            let [own, theirs] = [one, other].map(|entry| entry.standings[depth]);
            own.borrows.cmp(&theirs.borrows).then(own.share.compare(theirs.share)).then(one.rank.cmp(&other.rank))
        };
        let is_child = |(_, entry): &&(usize, &Entry)| self.quotas.branch(entry.queue).parent == Some(member);
        let mut order = Vec::from_iter(entries.iter().filter(is_child).copied());
        order.sort_unstable_by(compare);
        for cohort in &branch.cohorts {
            order = merged(order, self.tournament(*cohort, entries), compare);
        }
        order
    }

    /// `processEntry`
    fn process(&mut self, entry: &mut Entry, taken: &mut Taken) -> Fate {
        let mut shortage = self.missing(entry, taken);
        if matches!(shortage, Shortage::Nodes) {
            self.workload_mut(entry.rank.id).next_flavors.clear();
            entry.assignment = self.assign(entry.rank.id, entry.queue, &entry.assignment.flavors.clone());
            shortage = self.missing(entry, taken);
        }
        let assignment = &entry.assignment;
        if assignment.mode == Mode::NoFit {
            return Fate::Unfit;
        }
        if assignment.mode == Mode::Preempt && assignment.targets.is_empty() {
            if self.setup.queues[entry.queue.0].spec.preemption.reclaim_within_cohort != Victims::Any {
                self.take_usage(entry, self.quota_to_reserve(entry), taken);
            }
            return Fate::Unfit;
        }
        let is_taken = |target: &Target| taken.targets.iter().any(|other| other.id == target.id);
        if assignment.targets.iter().any(is_taken) || !matches!(shortage, Shortage::Nothing) {
            return Fate::Skipped;
        }
        taken.targets.extend(&assignment.targets);
        self.take_usage(entry, assignment.quota.clone(), taken);
        if assignment.mode == Mode::Preempt { Fate::Preempts } else { Fate::Admitted }
    }

    /// What an entry lacks once its victims, and those of earlier entries, are gone.
    fn missing(&mut self, entry: &Entry, taken: &Taken) -> Shortage {
        let assignment = &entry.assignment;
        let mut victims = taken.targets.clone();
        victims.extend(assignment.targets.iter().filter(|own| taken.targets.iter().all(|other| other.id != own.id)));
        self.count_targets(&victims, -1);
        let shortage = if assignment.quota.iter().any(|(it, amount)| self.quotas.available(entry.queue, *it) < *amount)
        {
            Shortage::Quota
        } else if assignment.domains.iter().all(|domains| self.topologies.fits(domains)) {
            Shortage::Nothing
        } else {
            Shortage::Nodes
        };
        self.count_targets(&victims, 1);
        shortage
    }

    /// The quota that a head without victims keeps from later heads (`quotaResourcesToReserve`).
    fn quota_to_reserve(&self, entry: &Entry) -> Amounts {
        let mut quota = entry.assignment.quota.clone();
        for (resource, amount) in quota.iter_mut() {
            let account = self.quotas.account(entry.queue, *resource);
            let borrowable = if entry.assignment.borrowing > 0 { account.borrowing_limit } else { Some(0) };
            if let Some(borrowable) = borrowable {
                *amount = (account.nominal + borrowable - account.usage).clamp(0, *amount);
            }
        }
        quota
    }

    fn take_usage(&mut self, entry: &Entry, quota: Amounts, taken: &mut Taken) {
        self.quotas.count(entry.queue, &quota, 1);
        self.topologies.count(&entry.assignment.domains, 1);
        if quota.iter().any(|(_, amount)| *amount > 0) {
            taken.last = Some(entry.rank.id);
        }
        taken.usages.push((entry.queue, quota, entry.assignment.domains.clone()));
    }

    /// Admits a head, evicts its victims, or puts it back (`requeueAndUpdate`).
    fn conclude(&mut self, now: Time, entry: Entry, fate: Fate, ahead: Option<WorkloadId>) -> Progress {
        let id = entry.rank.id;
        let is_blocking = self.setup.configuration.wait_for_pods_ready.is_some_and(|wait| wait.blocks_admission);
        let is_blocked = matches!(fate, Fate::Admitted) && is_blocking && !self.not_ready.is_empty();
        self.workload_mut(id).next_flavors.clear();
        match if is_blocked { Fate::Blocked } else { fate } {
            Fate::Admitted => {
                self.admit(now, id, entry.queue, entry.assignment);
                Progress::Some
            }
            Fate::Blocked => {
                self.blocked.get_or_insert(id);
                self.report_wait(id, vec![Hold::OthersNotReady]);
                Progress::None
            }
            Fate::Skipped => {
                if self.workload(id).holds.is_empty() {
                    self.report_wait(id, Vec::from_iter(ahead.map(|it| Hold::Behind(self.workload(it).key.clone()))));
                }
                Progress::None
            }
            Fate::Preempts => self.preempt(&entry),
            Fate::Unfit => self.put_back(entry),
        }
    }

    fn preempt(&mut self, entry: &Entry) -> Progress {
        let id = entry.rank.id;
        self.report_wait(id, vec![Hold::Preempting(entry.assignment.targets.len() as u32)]);
        if !self.is_strict(entry.queue) {
            self.queues[entry.queue.0].pending.sticky = Some(entry.rank);
        }
        let mut progress = Progress::None;
        for target in &entry.assignment.targets {
            let by = self.workload(id).key.clone();
            let cluster_queue = self.setup.queues[entry.queue.0].name.clone();
            if self.evict(target.id, QueueEviction::Preempted { by, cluster_queue, reason: target.reason }) {
                progress = Progress::Some;
            }
        }
        progress
    }

    fn put_back(&mut self, entry: Entry) -> Progress {
        let Entry { rank, queue, assignment, .. } = entry;
        let generation = self.queues[queue.0].generation;
        let has_further_flavors = assignment.next_flavors.iter().any(|next| *next > 0);
        let workload = self.workload_mut(rank.id);
        let class = workload.class;
        if has_further_flavors {
            workload.next_flavors = assignment.next_flavors;
            workload.generation = generation;
        } else {
            workload.has_failed = true;
        }
        // A search that has resumed has not seen the first flavors. Their reasons still hold.
        let holds = Vec::from_iter(assignment.lacks.iter().map(|lack| self.hold_of(queue, lack)));
        let is_narrower = holds.iter().all(Hold::is_permanent) && self.workload(rank.id).has_resumed;
        self.workload_mut(rank.id).has_resumed = has_further_flavors;
        if !is_narrower {
            self.report_wait(rank.id, holds);
        }
        if has_further_flavors {
            Progress::NextFlavor
        } else if self.is_strict(queue) {
            Progress::None
        } else {
            self.queues[queue.0].pending.set_aside(rank, class);
            Progress::Some
        }
    }
}

/// Takes the lesser of the two first items again and again.
fn merged<T: Copy>(one: Vec<T>, other: Vec<T>, compare: impl Fn(&T, &T) -> Ordering) -> Vec<T> {
    let mut all = Vec::with_capacity(one.len() + other.len());
    let mut other = other.into_iter().peekable();
    for item in one {
        while let Some(earlier) = other.next_if(|next| compare(next, &item).is_lt()) {
            all.push(earlier);
        }
        all.push(item);
    }
    all.extend(other);
    all
}
