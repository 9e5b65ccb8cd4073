//! The jobs that wait for the scheduler's plugins. Jobs that the filters can't tell apart stand in
//! one line, and only the first of each line is tried.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::ops::Bound;

use clustersim_base::{Map, Name, SortedMap};

use super::Line;
use super::room::Resources;

/// A job's priority, and the number of jobs that began to wait before it.
pub type Rank = (Reverse<i64>, u64);

struct Waiting {
    /// Each job with the number of its first pod.
    jobs: VecDeque<(Rank, usize)>,
    /// Why its first job did not fit.
    obstacle: Name,
}

struct Head {
    line: Line,
    /// The least that a pod of the line's jobs requests.
    least: Resources,
}

#[derive(Default)]
pub struct Backlog {
    lines: Map<Line, Waiting>,
    /// By the rank of each line's first job.
    heads: SortedMap<Rank, Head>,
    count: u64,
}

impl Backlog {
    pub fn was_used(&self) -> bool {
        self.count > 0
    }

    /// `None` if the line is empty.
    pub fn obstacle(&self, line: Line) -> Option<&Name> {
        self.lines.get(&line).map(|line| &line.obstacle)
    }

    pub fn push(&mut self, line: Line, pod: usize, priority: i64, least: Resources, obstacle: &Name) {
        let rank = (Reverse(priority), self.count);
        self.count += 1;
        let new = || Waiting { jobs: VecDeque::new(), obstacle: obstacle.clone() };
        let jobs = &mut self.lines.entry(line).or_insert_with(new).jobs;
        if jobs.is_empty() {
            self.heads.insert(rank, Head { line, least });
        }
        jobs.push_back((rank, pod));
    }

    /// The next first job of a line whose smallest pod has room. This spares most scheduling
    /// cycles.
    pub fn next_fitting(&self, after: Option<Rank>, has_room: impl Fn(&Resources) -> bool) -> Option<(Rank, usize)> {
        let mut later = self.heads.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let (_, head) = later.find(|(_, head)| has_room(&head.least))?;
        self.lines[&head.line].jobs.front().copied()
    }

    /// Removes the first job of a line.
    pub fn remove(&mut self, rank: Rank) {
        let head = self.heads.remove(&rank).expect("the job is the first of its line");
        let jobs = &mut self.lines.get_mut(&head.line).expect("a head has a line").jobs;
        jobs.pop_front();
        match jobs.front() {
            Some((next, _)) => _ = self.heads.insert(*next, head),
            None => _ = self.lines.remove(&head.line),
        }
    }

    /// Removes the job with this first pod, wherever it stands.
    pub fn withdraw(&mut self, line: Line, pod: usize) {
        let Some(waiting) = self.lines.get_mut(&line) else { return };
        match waiting.jobs.front() {
            Some(&(rank, first)) if first == pod => self.remove(rank),
            Some(_) | None => waiting.jobs.retain(|(_, first)| *first != pod),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_jobs_of_the_lines_come_by_priority_and_age_if_they_fit() {
        let cores = |count| Resources([count, 0, 0, 0]);
        let mut backlog = Backlog::default();
        let jobs = [(0, 3, 9), (1, 1, 0), (2, 2, 0), (1, 1, 0), (3, 1, 5), (1, 1, 0)];
        for (pod, (line, cpu, priority)) in jobs.into_iter().enumerate() {
            backlog.push(Line::Template(line), pod, priority, cores(cpu), &Name::new("no room"));
        }
        backlog.withdraw(Line::Template(1), 5);
        let has_room = |least: &Resources| cores(2).holds(least);
        let (first, _) = backlog.next_fitting(None, has_room).unwrap();
        assert_eq!(backlog.next_fitting(Some(first), has_room).map(|(_, pod)| pod), Some(1));
        let mut order = Vec::new();
        while let Some((rank, pod)) = backlog.next_fitting(None, has_room) {
            backlog.remove(rank);
            order.push(pod);
        }
        assert_eq!(order, [4, 1, 2, 3]);
        assert!(backlog.obstacle(Line::Template(0)).is_some() && backlog.obstacle(Line::Template(1)).is_none());
    }
}
