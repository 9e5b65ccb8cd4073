//! The queues of batch schedulers: FIFO, shortest first, and EASY backfilling. Each starts whole
//! jobs on the first nodes that have room. `examples/policies/backfill.py` is the judge of EASY.
//!
//! A job that would not fit even after all others have ended holds up nothing.

use std::cmp::Reverse;

use clustersim_base::{Duration, Map, Set, SortedMap, Time};

use super::room::{Needs, Resources, Room};
use super::{Line, Members};
use crate::Slot;

/// The order in which waiting jobs start. A higher priority always goes first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Discipline {
    /// By arrival. The first job that must wait holds up all others.
    Fifo,
    /// The same by estimate, or by the true duration of a job without one.
    ShortestFirst,
    /// By arrival. A job may pass the first waiting one if, by the estimates, that is not delayed.
    Easy,
}

/// The priority, the length for [`Discipline::ShortestFirst`], and the number of the arrival.
type Rank = (Reverse<i64>, Duration, u64);

const FOREVER: Duration = Duration::from_nanos(u64::MAX);

pub struct WaitingJob {
    pub members: Members,
    /// The template of each member.
    pub templates: Members,
    pub line: Line,
    pub sum: Resources,
    /// `None`: it may run forever.
    pub estimate: Option<Duration>,
}

/// When the first waiting job is expected to start, and the room that it leaves then.
struct Reservation {
    at: Time,
    room: Room,
}

pub struct JobQueue {
    pub discipline: Discipline,
    waiting: SortedMap<Rank, WaitingJob>,
    /// By the expected end and the number of the pod.
    running: SortedMap<(Time, usize), (Slot, Resources)>,
    expected_ends: Map<usize, Time>,
}

/// The state of the nodes in one pass over the queue.
pub struct Cluster<'a> {
    pub room: Room,
    /// The nodes that are Ready, in the order in which they are tried.
    pub nodes: &'a [Slot],
    /// By template.
    pub needs: &'a [Needs],
}

impl Cluster<'_> {
    fn fit(&self, job: &WaitingJob, room: &Room, also: Option<&Room>) -> Option<Vec<Slot>> {
        if !room.may_hold(&job.sum) || also.is_some_and(|also| !also.may_hold(&job.sum)) {
            return None;
        }
        room.first_fit(also, self.nodes, &Vec::from_iter(job.templates.iter().map(|template| &self.needs[*template])))
    }
}

fn take(room: &mut Room, job: &WaitingJob, slots: &[Slot], needs: &[Needs]) {
    for (template, slot) in job.templates.iter().zip(slots) {
        room.add(*slot, &needs[*template].resources, -1);
    }
}

impl JobQueue {
    pub fn new(discipline: Discipline) -> JobQueue {
        JobQueue { discipline, waiting: SortedMap::new(), running: SortedMap::new(), expected_ends: Map::default() }
    }

    pub fn push(&mut self, priority: i64, arrival: u64, job: WaitingJob) {
        let length = job.estimate.filter(|_| self.discipline == Discipline::ShortestFirst);
        self.waiting.insert((Reverse(priority), length.unwrap_or(FOREVER), arrival), job);
    }

    pub fn withdraw(&mut self, pod: usize) {
        self.waiting.retain(|_, job| !job.members.contains(&pod));
    }

    pub fn pod_left(&mut self, pod: usize) {
        if let Some(end) = self.expected_ends.remove(&pod) {
            self.running.remove(&(end, pod));
        }
    }

    /// Removes the jobs that start now. Returns their pods, each with its node.
    pub fn pass(&mut self, now: Time, mut cluster: Cluster) -> Vec<(usize, Slot)> {
        let mut started = Vec::new();
        let mut ranks = Vec::new();
        let mut reservation: Option<Reservation> = None;
        // Their reservations are only computed when a later job could pass them.
        let mut passed: Vec<&WaitingJob> = Vec::new();
        let mut too_large: Set<Line> = Set::default();
        for (rank, job) in &self.waiting {
            let is_known = !cluster.room.may_hold(&job.sum) || too_large.contains(&job.line);
            let Some(mut slots) = (!is_known).then(|| cluster.fit(job, &cluster.room, None)).flatten() else {
                if self.discipline != Discipline::Easy && reserve(&self.running, now, job, &cluster).is_some() {
                    break;
                }
                too_large.extend((!is_known).then_some(job.line));
                passed.extend(reservation.is_none().then_some(job));
                continue;
            };
            if reservation.is_none() && self.discipline == Discipline::Easy {
                reservation = passed.drain(..).find_map(|first| reserve(&self.running, now, first, &cluster));
            }
            let end = job.estimate.map_or(Time::NEVER, |estimate| now + estimate);
            if let Some(reserved) = reservation.as_mut().filter(|reserved| end > reserved.at || end == Time::NEVER) {
                let Some(beside) = cluster.fit(job, &cluster.room, Some(&reserved.room)) else { continue };
                take(&mut reserved.room, job, &beside, cluster.needs);
                slots = beside;
            }
            take(&mut cluster.room, job, &slots, cluster.needs);
            for ((pod, template), slot) in job.members.iter().zip(&job.templates).zip(slots) {
                self.running.insert((end, *pod), (slot, cluster.needs[*template].resources));
                self.expected_ends.insert(*pod, end);
                started.push((*pod, slot));
            }
            ranks.push(*rank);
        }
        for rank in ranks {
            self.waiting.remove(&rank);
        }
        started
    }
}

/// `None` if the job never fits.
fn reserve(
    running: &SortedMap<(Time, usize), (Slot, Resources)>,
    now: Time,
    job: &WaitingJob,
    cluster: &Cluster,
) -> Option<Reservation> {
    let mut room = cluster.room.clone();
    let mut ends = running.iter().map(|((end, _), leaving)| (now.max(*end), leaving)).peekable();
    while let Some((at, (slot, resources))) = ends.next() {
        room.add(*slot, resources, 1);
        let is_last_of_instant = ends.peek().is_none_or(|(next, _)| *next > at);
        if is_last_of_instant && let Some(slots) = cluster.fit(job, &room, None) {
            take(&mut room, job, &slots, cluster.needs);
            return Some(Reservation { at, room });
        }
    }
    None
}
