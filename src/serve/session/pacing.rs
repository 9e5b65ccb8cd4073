//! Lets virtual time pass, in slices that keep the server responsive.
//!
//! Time passes for four reasons: the wall clock goes on, a request waits for its answer, a
//! [`Goal`] is not reached yet, or the clock is fast. While a webhook thinks, only the second
//! holds.
//!
//! When waits are skipped, a client counts as busy for 50 ms after a read, and for 200 ms after a
//! write or a watch event. Requests for Leases don't count.

use std::time::Duration as WallDuration;

use clustersim_base::{Duration, Time};
use tokio::sync::oneshot;

use super::{Session, Simulation};
use crate::clock::{Speed, wall_now};

/// The wall time after which the simulation lets the connections work.
const SLICE: WallDuration = WallDuration::from_millis(2);
/// The number of instants between two looks at the wall clock.
pub(crate) const INSTANTS: u32 = 256;
/// A fast clock slows down to speed 1 this long after the last request.
const IDLE_LIMIT: Duration = Duration::from_secs(24 * 3600);
/// Waits are skipped for this long after the last request while a watch is open, even if the
/// cluster is steady: its client may wait for a CronJob.
const WATCH_LIMIT: Duration = Duration::from_secs(3600);
/// No clock is faster than speed 1 beyond this time since the start, or this number of facts. The
/// record grows with both.
const FAST_LIMITS: (Duration, usize) = (Duration::from_secs(366 * 24 * 3600), 2_000_000);
const SECOND: Duration = Duration::from_secs(1);

/// A time that the simulation should reach at once. The goal is given up if `reached` is closed.
pub(crate) struct Goal {
    pub until: Time,
    /// Whether a steady cluster also meets the goal.
    pub ends_if_steady: bool,
    pub reached: oneshot::Sender<()>,
}

impl<R: Simulation> Session<R> {
    pub fn pursue(&mut self, goal: Goal) {
        if goal.ends_if_steady {
            R::await_steady(self, false);
        }
        self.goals.push(goal);
    }

    /// Does one slice of work. Returns how long there is nothing to do, unless an input arrives.
    pub fn turn(&mut self) -> WallDuration {
        if R::hold(self).is_some() {
            self.clock.set(self.now());
        }
        let speed = self.speed();
        let mut due = if self.clock.pace.is_paused { self.now() } else { self.clock.due(self.now(), speed) };
        // Requests get the time of their arrival.
        self.simulate(&|_| due);
        R::feed_pending(self);
        let is_done = self.simulate(&|session| session.target(due)) && self.now() >= due;
        if std::mem::take(&mut self.clock.has_jumped) {
            due = self.now();
            self.clock.set(due);
        }
        let until_flush = self.journal.flush_if_due();
        if self.held_at() <= self.now() {
            return until_flush;
        } else if !is_done && self.violation().is_none() {
            return WallDuration::ZERO;
        }
        self.rest(due, speed, until_flush)
    }

    /// Whether a limit keeps a fast clock at speed 1.
    pub fn is_slowed(&self) -> bool {
        let is_over = self.elapsed() >= FAST_LIMITS.0 || self.run.fact_count() >= FAST_LIMITS.1;
        is_over || (self.clock.pace.speed == Speed::Max && self.now() >= self.horizon())
    }

    pub fn speed(&self) -> f64 {
        match self.clock.pace.speed {
            Speed::Times(speed) if self.is_slowed() => speed.min(1.0),
            Speed::Times(speed) => speed,
            Speed::Max => 1.0,
        }
    }

    fn horizon(&self) -> Time {
        (self.clock.last_request + IDLE_LIMIT).max(self.planned_end())
    }

    fn held_at(&self) -> Time {
        R::hold(self).unwrap_or(Time::NEVER)
    }

    /// Simulates towards the target, which may change on the way. Returns whether it was reached
    /// within one slice.
    fn simulate(&mut self, target: &dyn Fn(&mut Self) -> Time) -> bool {
        let end = wall_now() + SLICE;
        // Inputs have left events at the current instant.
        self.run.complete_instant();
        loop {
            let due = R::deliver(self);
            if self.violation().is_some() {
                self.goals.clear();
            }
            let until = due.min(target(self)).min(self.held_at());
            if self.now() >= until || self.violation().is_some() {
                return true;
            } else if wall_now() >= end {
                return false;
            }
            self.run.advance(until);
        }
    }

    /// The time to go to next. A jump stops at each whole second to see if it should go on.
    fn target(&mut self, due: Time) -> Time {
        let now = self.now();
        let next_second = now.truncate_to_second() + SECOND;
        self.reach_goals();
        let of_goals = self.goals.iter().map(|goal| goal.until).filter(|until| *until > now).min();
        if of_goals.is_some() || self.is_fast() {
            self.clock.has_jumped = true;
            return of_goals.map_or(next_second, |until| until.min(next_second));
        }
        match (!R::waiting(self).has_requests, self.clock.pace.is_paused) {
            (true, true) => self.settled_at,
            (true, false) => self.settled_at.min(due + R::LEAD),
            (false, true) => next_second,
            (false, false) => due + R::LEAD,
        }
    }

    fn reach_goals(&mut self) {
        let now = self.now();
        // Whole seconds only, so that the result does not depend on the slices.
        let asks = self.goals.iter().any(|goal| goal.ends_if_steady) && now == now.truncate_to_second();
        let is_steady = asks && self.is_steady();
        let is_over =
            |goal: &mut Goal| now >= goal.until || (goal.ends_if_steady && is_steady) || goal.reached.is_closed();
        for goal in Vec::from_iter(self.goals.extract_if(.., is_over)) {
            if goal.ends_if_steady {
                R::await_steady(self, true);
            }
            _ = goal.reached.send(());
        }
    }

    /// Whether the clock should run as fast as it can now.
    fn is_fast(&mut self) -> bool {
        let (now, pace) = (self.now(), self.clock.pace);
        let waits_for_client = pace.skips_waits && self.clock.busy_for() > WallDuration::ZERO;
        if pace.is_paused || (pace.speed != Speed::Max && !pace.skips_waits) || self.is_slowed() || waits_for_client {
            return false;
        }
        let waiting = R::waiting(self);
        let is_watched = waiting.streams > 0 && now < self.clock.last_request + WATCH_LIMIT;
        let has_waits = pace.speed == Speed::Max
            || (now < self.horizon() && (is_watched || waiting.has_requests || self.has_plans() || !self.is_steady()));
        has_waits && !(pace.skips_waits && self.clock.command.compute())
    }

    /// Whether a step or the beginning or end of a fault is still to come.
    fn has_plans(&self) -> bool {
        let now = self.now();
        let last_act = self.plan.docker.as_ref().and_then(|docker| docker.acts.last());
        self.plan.steps.last().is_some_and(|step| step.at > now)
            || last_act.is_some_and(|(at, _)| at.since(Time::ZERO) > self.elapsed())
            || self.run.faults().iter().any(|fault| !fault.is_cancelled && fault.until.unwrap_or(fault.at) > now)
    }

    /// How long to sleep. Events that no client waits for are collected, to save wake-ups.
    fn rest(&mut self, due: Time, speed: f64, longest: WallDuration) -> WallDuration {
        if self.clock.pace.is_paused || self.violation().is_some() {
            return longest;
        }
        let waiting = R::waiting(self);
        let is_awaited = waiting.has_requests || self.now() < self.settled_at;
        let (reach, least) = match (is_awaited, waiting.streams == 0) {
            (true, _) => (due + R::LEAD, 1),
            // Changes keep their distance: Helm fails if a hook completes and is gone at once.
            (false, false) if self.now() < self.news_at + SECOND => (due, 1),
            (false, false) => (due, 20),
            (false, true) => (due, 250),
        };
        let until_event = self.run.next_event().since(reach).as_secs_f64() / speed;
        let rest = WallDuration::from_secs_f64(until_event.min(1.0)).max(WallDuration::from_millis(least));
        let until_skip = Some(self.clock.busy_for()).filter(|busy| self.clock.pace.skips_waits && !busy.is_zero());
        rest.min(longest).min(until_skip.or(self.clock.command.undecided_for()).unwrap_or(rest))
    }
}
