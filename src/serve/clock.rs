//! Decides how far virtual time may go, given the wall clock.
#![expect(clippy::disallowed_types, reason = "a served run follows the wall clock; its journal has virtual times")]

use std::time::Instant;

use clustersim_base::{Duration, Time};

/// The highest speed that is a number.
const SPEED_MAX: f64 = 100_000.0;
const SPEED_MIN: f64 = 0.001;
/// A simulation that is further behind than this much wall time, in seconds, does not catch up.
const LAG_MAX: f64 = 5.0;

/// A point in wall time.
pub(crate) type WallTime = Instant;

#[expect(clippy::disallowed_methods, reason = "a served run follows the wall clock")]
pub(crate) fn wall_now() -> WallTime {
    Instant::now()
}

/// The time of day on the wall clock.
#[expect(clippy::disallowed_methods, reason = "clients compare time stamps with their own clocks")]
pub fn time_of_day() -> Time {
    let epoch =
        std::time::UNIX_EPOCH + std::time::Duration::from_secs(clustersim_base::time::EPOCH_UNIX_SECONDS as u64);
    Time::from_nanos(std::time::SystemTime::now().duration_since(epoch).map_or(0, |since| since.as_nanos() as u64))
}

/// How fast virtual time passes.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Speed {
    /// Virtual seconds per second.
    Times(f64),
    /// As fast as the machine can.
    Max,
}

impl Speed {
    /// Parses `1`, `60`, `0.5` or `max`.
    pub fn parse(text: &str) -> Result<Speed, String> {
        match text.parse() {
            _ if text == "max" => Ok(Speed::Max),
            Ok(times) if (SPEED_MIN..=SPEED_MAX).contains(&times) => Ok(Speed::Times(times)),
            _ => Err(format!("a speed is \"max\" or a number from {SPEED_MIN} to {SPEED_MAX}")),
        }
    }
}

/// The settings of the clock.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Pace {
    pub speed: Speed,
    /// Time passes only while a request waits for its answer.
    pub is_paused: bool,
    /// Jump ahead while no client is busy.
    pub skips_waits: bool,
}

impl Default for Pace {
    fn default() -> Pace {
        Pace { speed: Speed::Times(1.0), is_paused: false, skips_waits: false }
    }
}

/// A sign that a client is busy.
#[derive(Clone, Copy)]
pub(crate) enum Activity {
    Read,
    /// A client has changed an object, or has learned of a change.
    Change,
}

/// The virtual time that corresponds to the wall clock.
pub(crate) struct Clock {
    pub pace: Pace,
    /// Whether the simulation has left the wall clock behind.
    pub has_jumped: bool,
    /// When a client last asked for something.
    pub last_request: Time,
    pub command: crate::busy::Processes,
    busy_until: WallTime,
    due: Time,
    read_at: WallTime,
}

impl Clock {
    pub fn new(pace: Pace, now: Time) -> Clock {
        // The first client needs a moment to start.
        let busy_until = wall_now() + std::time::Duration::from_millis(500);
        let command = Default::default();
        Clock { pace, has_jumped: false, last_request: now, command, busy_until, due: now, read_at: wall_now() }
    }

    pub fn change(&mut self, pace: Pace, now: Time) {
        (self.pace, self.last_request) = (pace, now);
        self.set(now);
    }

    pub fn note_request(&mut self, now: Time, activity: Option<Activity>) {
        if activity.is_some() {
            self.last_request = now;
        }
        self.note_answer(activity);
    }

    /// Gives the client time for its next request. That time is short after a read, so that a
    /// client that polls does not hold up the clock.
    pub fn note_answer(&mut self, activity: Option<Activity>) {
        let millis = match activity {
            Some(Activity::Read) if self.pace.skips_waits => 50,
            Some(Activity::Change) if self.pace.skips_waits => 200,
            Some(_) | None => return,
        };
        self.command.woken();
        self.busy_until = self.busy_until.max(wall_now() + std::time::Duration::from_millis(millis));
    }

    /// How much longer a client counts as busy.
    pub fn busy_for(&self) -> std::time::Duration {
        self.busy_until.saturating_duration_since(wall_now())
    }

    /// Continues from `now`, after a jump or a pause.
    pub fn set(&mut self, now: Time) {
        (self.due, self.read_at) = (now, wall_now());
    }

    /// The time that the simulation, which is at `now`, should have reached at this speed.
    pub fn due(&mut self, now: Time, speed: f64) -> Time {
        let wall = wall_now();
        let passed = wall.duration_since(std::mem::replace(&mut self.read_at, wall)).as_secs_f64();
        let latest = now + Duration::from_secs_f64(LAG_MAX * speed.max(1.0));
        self.due = (self.due + Duration::from_secs_f64(passed.min(LAG_MAX) * speed)).min(latest);
        self.due
    }
}
