//! The waiting workloads of one ClusterQueue (`cache/queue/cluster_queue.go`).
//!
//! A workload is *active*, or it is *set aside* until quota is freed. Those that are set aside
//! stand in one line for each class. Kueue makes all of them active again, which costs a cycle for
//! each. In a long queue, a *scan* takes only the first of each line, and only if it has prospects.

use std::cmp::Reverse;
use std::ops::Bound;

use clustersim_base::{Map, SortedMap, SortedSet, Time};

use crate::WorkloadId;
use crate::demand::ClassId;

/// The highest priority goes first, then the oldest. Kueue breaks ties by random UIDs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Rank {
    pub priority: Reverse<i64>,
    pub queued_at: Time,
    pub id: WorkloadId,
}

#[derive(Clone, Default)]
pub struct Pending {
    active: SortedSet<Rank>,
    /// The workload that has preempted others. It goes first while it is active.
    pub sticky: Option<Rank>,
    lines: Map<ClassId, SortedSet<Rank>>,
    /// The first of each line.
    firsts: SortedMap<Rank, ClassId>,
    aside: usize,
    /// Where a scan goes on.
    scan: Option<Bound<Rank>>,
}

impl Pending {
    pub fn aside(&self) -> usize {
        self.aside
    }

    pub fn is_idle(&self) -> bool {
        self.active.is_empty() && self.scan.is_none()
    }

    pub fn activate(&mut self, rank: Rank) {
        self.active.insert(rank);
    }

    pub fn set_aside(&mut self, rank: Rank, class: ClassId) {
        self.active.remove(&rank);
        self.aside += 1;
        self.edit_line(class, |line| line.insert(rank));
    }

    pub fn remove(&mut self, rank: Rank, class: ClassId) {
        self.sticky.take_if(|sticky| *sticky == rank);
        if !self.active.remove(&rank) && self.edit_line(class, |line| line.remove(&rank)) {
            self.aside -= 1;
        }
    }

    fn edit_line(&mut self, class: ClassId, edit: impl FnOnce(&mut SortedSet<Rank>) -> bool) -> bool {
        let line = self.lines.entry(class).or_default();
        let before = line.first().copied();
        let has_changed = edit(line);
        let after = line.first().copied();
        if before != after {
            if let Some(before) = before {
                self.firsts.remove(&before);
            }
            self.firsts.extend(after.map(|first| (first, class)));
        }
        has_changed
    }

    pub fn activate_all(&mut self) {
        for (_, class) in std::mem::take(&mut self.firsts) {
            self.active.extend(self.lines.remove(&class).unwrap_or_default());
        }
        self.aside = 0;
        self.scan = None;
    }

    pub fn begin_scan(&mut self) {
        self.scan = (self.aside > 0).then_some(Bound::Unbounded);
    }

    /// The next workload of the scan whose class has prospects.
    pub fn next_of_scan(&self, mut has_prospects: impl FnMut(ClassId) -> bool) -> Option<(Rank, ClassId)> {
        let mut later = self.firsts.range((self.scan?, Bound::Unbounded));
        later.find(|(_, class)| has_prospects(**class)).map(|(rank, class)| (*rank, *class))
    }

    /// Makes the result of [`Pending::next_of_scan`] active if it is the head, or ends the scan.
    pub fn advance_scan(&mut self, next: Option<(Rank, ClassId)>) {
        let Some((rank, class)) = next else { return self.scan = None };
        if self.active.first().is_none_or(|first| rank < *first) {
            self.edit_line(class, |line| line.remove(&rank));
            self.aside -= 1;
            self.active.insert(rank);
            self.scan = Some(Bound::Excluded(rank));
        }
    }

    pub fn head(&self) -> Option<Rank> {
        self.sticky.filter(|sticky| self.active.contains(sticky)).or(self.active.first().copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_leaves_a_line_after_its_first_failure() {
        let rank = |number| Rank { priority: Reverse(0), queued_at: Time::ZERO, id: WorkloadId(number) };
        let class = |rank: Rank| ClassId(rank.id.index() % 3);
        let mut pending = Pending::default();
        for rank in (0..9).map(rank) {
            pending.set_aside(rank, class(rank));
        }
        pending.begin_scan();
        let mut tried = Vec::new();
        loop {
            pending.advance_scan(pending.next_of_scan(|class| class != ClassId(2)));
            let Some(head) = pending.head() else { break };
            tried.push(head.id.index());
            if class(head) == ClassId(0) {
                pending.remove(head, class(head))
            } else {
                pending.set_aside(head, class(head))
            }
        }
        assert_eq!((tried, pending.aside(), pending.is_idle()), (vec![0, 1, 3, 6], 6, true));
    }
}
