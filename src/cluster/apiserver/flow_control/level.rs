//! One priority level: its seats, and the queues that share them fairly.
//!
//! Fairness is measured in seat-seconds. A virtual clock counts those that each busy queue would
//! have got by now, and the queue whose first request would end soonest on it goes next.

use std::collections::VecDeque;

use clustersim_base::{Duration, SortedMap, Time, stable_hash};

use super::borrowing::Demand;
use super::config::{Excess, LevelConfig};
use super::refusals::Refusals;

/// How long a request is expected to hold its seats, in seconds.
const ESTIMATE: f64 = 0.003;

#[derive(Clone)]
pub(super) struct Level {
    pub config: LevelConfig,
    pub nominal: u32,
    /// The seats that it has now, after lending and borrowing.
    pub limit: u32,
    pub in_use: u32,
    waiting_seats: u32,
    /// The queues with running or waiting requests, by their numbers.
    queues: SortedMap<u32, Queue>,
    virtual_time: f64,
    synced: Time,
    pub demand: Demand,
    pub refusals: Refusals,
}

#[derive(Clone, Default)]
struct Queue {
    waiting: VecDeque<Waiting>,
    waiting_seats: u32,
    in_use: u32,
    /// When its first request would begin on the virtual clock.
    next_start: f64,
}

#[derive(Clone, Copy)]
struct Waiting {
    request: u64,
    seats: u32,
    arrived: f64,
}

/// Where a level has put a request.
pub(super) enum Place {
    Seated,
    Queue(u32),
}

impl Level {
    pub fn new(config: LevelConfig) -> Level {
        Level {
            config,
            nominal: 0,
            limit: 0,
            in_use: 0,
            waiting_seats: 0,
            queues: SortedMap::new(),
            virtual_time: 0.0,
            synced: Time::ZERO,
            demand: Demand::default(),
            refusals: Refusals::default(),
        }
    }

    /// The most seats that one request takes.
    pub fn widest(&self) -> u32 {
        match self.config.excess {
            Excess::Queue { hand, .. } => (self.nominal * 15).div_ceil(100).min(self.nominal / hand).clamp(1, 100),
            Excess::Exempt | Excess::Reject => 100,
        }
    }

    /// A request that is wider than the whole level runs alone.
    fn has_room_for(&self, seats: u32) -> bool {
        self.in_use + seats <= self.limit || (seats > self.limit && self.in_use == 0)
    }

    /// `None` if the request is refused.
    pub fn take(&mut self, now: Time, request: u64, flow: u64, seats: u32) -> Option<Place> {
        self.sync(now);
        let place = match self.config.excess {
            Excess::Reject if !self.has_room_for(seats) => return None,
            Excess::Exempt | Excess::Reject => {
                self.in_use += seats;
                Place::Seated
            }
            Excess::Queue { queues, hand, length } => {
                let number = self.shortest_queue(flow, queues, hand);
                let is_full = self.queues.get(&number).is_some_and(|queue| queue.waiting.len() >= length as usize);
                if is_full && self.in_use >= self.limit {
                    return None;
                }
                let arrived = self.virtual_time;
                let queue =
                    self.queues.entry(number).or_insert_with(|| Queue { next_start: arrived, ..Queue::default() });
                queue.waiting.push_back(Waiting { request, seats, arrived });
                queue.waiting_seats += seats;
                self.waiting_seats += seats;
                Place::Queue(number)
            }
        };
        self.note_demand(now);
        Some(place)
    }

    /// The shortest one of the queues that are dealt to a flow.
    fn shortest_queue(&self, flow: u64, queues: u32, hand: u32) -> u32 {
        let (mut dealt, mut best) = (Vec::new(), (u32::MAX, 0));
        let mut draws = 0u64;
        while dealt.len() < hand as usize && best.0 > 0 {
            draws += 1;
            let number = (stable_hash(&(flow, draws)) % u64::from(queues)) as u32;
            if !dealt.contains(&number) {
                dealt.push(number);
                best = best.min((self.queues.get(&number).map_or(0, |queue| queue.waiting_seats), number));
            }
        }
        best.1
    }

    /// Seats the next request, if it fits. No other one may pass it.
    pub fn seat_next(&mut self, now: Time) -> Option<u64> {
        if self.waiting_seats == 0 || self.in_use >= self.limit {
            return None;
        }
        self.sync(now);
        let mut first: Option<(f64, u32, Waiting)> = None;
        for (number, queue) in &self.queues {
            let Some(head) = queue.waiting.front() else { continue };
            let ends = queue.next_start.max(head.arrived) + f64::from(head.seats) * ESTIMATE;
            if first.is_none_or(|(soonest, ..)| ends < soonest) {
                first = Some((ends, *number, *head));
            }
        }
        let (ends, number, Waiting { request, seats, .. }) =
            first.filter(|(.., head)| self.has_room_for(head.seats))?;
        let queue = self.queues.get_mut(&number)?;
        queue.waiting.pop_front();
        queue.next_start = ends;
        (queue.waiting_seats, queue.in_use) = (queue.waiting_seats - seats, queue.in_use + seats);
        (self.waiting_seats, self.in_use) = (self.waiting_seats - seats, self.in_use + seats);
        Some(request)
    }

    /// Removes a request that has `held` its seats for a time, or that still waits.
    pub fn remove(&mut self, now: Time, request: u64, queue: Option<u32>, seats: u32, held: Option<Duration>) {
        self.sync(now);
        match held {
            Some(_) => self.in_use -= seats,
            None => self.waiting_seats -= seats,
        }
        if let Some(number) = queue
            && let Some(queue) = self.queues.get_mut(&number)
        {
            if let Some(held) = held {
                queue.in_use -= seats;
                queue.next_start += f64::from(seats) * (held.as_secs_f64() - ESTIMATE);
            } else {
                queue.waiting_seats -= seats;
                queue.waiting.retain(|waiting| waiting.request != request);
            }
            if queue.in_use == 0 && queue.waiting.is_empty() {
                self.queues.remove(&number);
            }
        }
        self.note_demand(now);
    }

    fn note_demand(&mut self, now: Time) {
        self.demand.set(now, self.in_use + self.waiting_seats);
    }

    fn sync(&mut self, now: Time) {
        let seconds = now.since(std::mem::replace(&mut self.synced, now)).as_secs_f64();
        if self.queues.is_empty() {
            self.virtual_time = 0.0;
        } else {
            let seats = self.limit.min(self.in_use + self.waiting_seats);
            self.virtual_time += seconds * f64::from(seats) / self.queues.len() as f64;
        }
    }
}
