//! API Priority and Fairness (KEP-1040, upstream `util/flowcontrol`).
//!
//! A FlowSchema (`config`) gives each request a level and a flow. The `level` seats it, queues it
//! or refuses it. Every ten seconds, the levels lend each other seats (`borrowing`).
//!
//! Invariant: each request that is not refused is seated at most once, and must be removed once.

mod borrowing;
mod config;
mod level;
mod refusals;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use borrowing::{Claim, PERIOD};
use clustersim_base::{Duration, Map, Name, Time, stable_hash};
use clustersim_objects::Object;
pub use config::{Attributes, FLOW_SCHEMA, PRIORITY_LEVEL};
use config::{CATCH_ALL, Excess, Schema};
use level::{Level, Place};

/// After this many periods without a request, nothing is left of an earlier demand.
const FORGOTTEN_AFTER: u64 = 500;

#[derive(Clone)]
pub struct FlowControl {
    seats: u32,
    schemas: Vec<Schema>,
    /// A level that is deleted stays without shares, so that its requests can end.
    levels: Vec<Level>,
    tickets: Map<u64, Ticket>,
    /// The requests that have got their seats since the last call of [`FlowControl::next_seated`].
    seated: VecDeque<u64>,
    period_ends: Time,
}

#[derive(Clone, Copy)]
struct Ticket {
    level: usize,
    queue: Option<u32>,
    seats: u32,
    seated_at: Option<Time>,
}

/// The level and the flow of a request.
#[derive(Clone, Copy)]
pub struct Class {
    level: usize,
    flow: u64,
}

impl FlowControl {
    pub fn new(now: Time, seats: u32) -> FlowControl {
        let (schemas, levels, tickets, seated) = Default::default();
        let mut control = FlowControl { seats, schemas, levels, tickets, seated, period_ends: now };
        control.configure(now, &[]);
        control
    }

    /// Follows the stored FlowSchemas and PriorityLevelConfigurations.
    pub fn configure(&mut self, now: Time, stored: &[&Object]) {
        let (schemas, configs) = config::merged(stored);
        self.schemas = schemas;
        self.levels.iter_mut().for_each(|level| level.config.shares = 0);
        for config in configs {
            match self.levels.iter_mut().find(|level| level.config.name == config.name) {
                Some(level) => level.config = config,
                None => self.levels.push(Level::new(config)),
            }
        }
        let shares: u64 = self.levels.iter().map(|level| u64::from(level.config.shares)).sum();
        for level in &mut self.levels {
            level.nominal = (u64::from(self.seats) * u64::from(level.config.shares)).div_ceil(shares) as u32;
        }
        self.period_ends = now;
        self.advance(now);
    }

    pub fn classify(&self, request: &Attributes) -> Class {
        let schema = self.schemas.iter().find(|schema| schema.matches(request));
        let name = schema.map_or(CATCH_ALL, |schema| schema.level.as_str());
        let level = self.levels.iter().position(|level| level.config.name.as_str() == name);
        let flow = stable_hash(&schema.map(|schema| (schema.name.as_str(), schema.flow(request))));
        Class { level: level.expect("each schema has its level"), flow }
    }

    pub fn level_name(&self, class: Class) -> &Name {
        &self.levels[class.level].config.name
    }

    /// The seats that a request of this class takes if it asks for `wanted`.
    pub fn width(&self, class: Class, wanted: u32) -> u32 {
        wanted.clamp(1, self.levels[class.level].widest())
    }

    /// Takes a request. The error is the `Retry-After` of its refusal.
    pub fn take(&mut self, now: Time, request: u64, class: Class, seats: u32) -> Result<(), Duration> {
        self.advance(now);
        let (queue, seated_at) = match self.levels[class.level].take(now, request, class.flow, seats) {
            None => return Err(self.refuse(now, class)),
            Some(Place::Queue(queue)) => (Some(queue), None),
            Some(Place::Seated) => {
                self.seated.push_back(request);
                (None, Some(now))
            }
        };
        self.tickets.insert(request, Ticket { level: class.level, queue, seats, seated_at });
        self.seat_waiting(now, class.level);
        Ok(())
    }

    /// Counts a refusal, and returns its `Retry-After`.
    pub fn refuse(&mut self, now: Time, class: Class) -> Duration {
        self.levels[class.level].refusals.add(now)
    }

    /// Frees the seats of a request, or its place in a queue.
    pub fn remove(&mut self, now: Time, request: u64) {
        self.advance(now);
        let Some(Ticket { level, queue, seats, seated_at }) = self.tickets.remove(&request) else { return };
        self.levels[level].remove(now, request, queue, seats, seated_at.map(|at| now.since(at)));
        self.seat_waiting(now, level);
    }

    pub fn next_seated(&mut self) -> Option<u64> {
        self.seated.pop_front()
    }

    pub fn seats_in_use(&self) -> u32 {
        self.levels.iter().map(|level| level.in_use).sum()
    }

    fn seat_waiting(&mut self, now: Time, level: usize) {
        while let Some(request) = self.levels[level].seat_next(now) {
            self.tickets.get_mut(&request).expect("a waiting request has a ticket").seated_at = Some(now);
            self.seated.push_back(request);
        }
    }

    /// Lends the seats anew if a period has ended. An idle server needs no timer for that.
    pub fn advance(&mut self, now: Time) {
        if now < self.period_ends {
            return;
        }
        let periods = now.since(self.period_ends).nanos() / PERIOD.nanos() + 1;
        let mut demands = Vec::new();
        for level in &mut self.levels {
            let mut last = (0, 0.0);
            for period in periods.saturating_sub(FORGOTTEN_AFTER)..periods {
                last = level.demand.end_period(self.period_ends + PERIOD * period);
            }
            demands.push(last);
        }
        self.period_ends += PERIOD * periods;
        self.lend(&demands);
        (0..self.levels.len()).for_each(|level| self.seat_waiting(now, level));
    }

    /// `demands` has the peak and the smoothed demand of each level.
    fn lend(&mut self, demands: &[(u32, f64)]) {
        let total = self.levels.iter().map(|level| level.nominal).sum();
        let (mut exempt, mut claims) = (0, Vec::new());
        for (level, &(peak, smoothed)) in self.levels.iter().zip(demands) {
            let part = |percent: u32| ((u64::from(level.nominal) * u64::from(percent) + 50) / 100).min(1 << 30) as u32;
            let kept = level.nominal - part(level.config.lendable_percent);
            if level.config.excess == Excess::Exempt {
                exempt += kept.max(peak);
            } else {
                let most = level.nominal + level.config.borrowing_limit_percent.map_or(self.seats, part);
                claims.push(Claim { kept, guaranteed: kept.max(level.nominal.min(peak)), most, smoothed });
            }
        }
        let limited = self.levels.iter_mut().filter(|level| level.config.excess != Excess::Exempt);
        for (level, seats) in limited.zip(borrowing::divide(total, exempt, &claims)) {
            level.limit = seats;
        }
    }
}
