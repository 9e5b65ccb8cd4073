//! Decides which seconds end with an [`Event::Second`]. In a long run, these are the seconds in
//! which an event was delivered, and those in which the work of a second has a deadline.

use clustersim_base::{Cause, Duration, Time};

use super::{Actors, Engine, Host};
use crate::engine::run::event::{Event, Queue, QueuedEvent};

const SECOND: Duration = Duration::from_secs(1);

/// The events that are queued.
#[derive(Clone)]
pub(in crate::engine::run) struct Seconds {
    start: Time,
    /// The next one is last.
    queued: Vec<Time>,
    /// The events before this time belong to a second whose end is not queued.
    uncovered_until: Time,
}

impl Seconds {
    pub fn new(start: Time) -> Seconds {
        Seconds { start, queued: Vec::new(), uncovered_until: Time::NEVER }
    }

    /// Makes sure that the second of an event has its end.
    #[inline]
    pub fn cover(&mut self, now: Time, queue: &mut Queue) {
        if now < self.uncovered_until {
            self.queue(now + Duration::from_nanos(1), queue);
        }
    }

    /// Queues the end of the second that has this time, unless an earlier one is queued.
    #[inline(never)]
    fn queue(&mut self, time: Time, queue: &mut Queue) {
        let at = if time == Time::NEVER { time } else { time.next_tick(self.start, SECOND) };
        if at < self.queued.last().copied().unwrap_or(Time::NEVER) {
            self.queued.push(at);
            queue.push(at, QueuedEvent::any(Event::Second, Cause::NONE));
        }
        self.uncovered_until = self.queued.last().map_or(Time::NEVER, |next| *next - SECOND);
    }
}

impl<A: Actors, H: Host> Engine<A, H> {
    /// The work of a second is done.
    pub(in crate::engine::run) fn queue_next_second(&mut self) {
        self.seconds.queued.pop();
        let due = if self.quiet.sleepers.is_long { self.deadline_of_seconds() } else { self.now };
        self.seconds.queue(due.max(self.now + SECOND), &mut self.queue);
    }

    /// The next time at which the work of a second finds something, even if no event is delivered.
    fn deadline_of_seconds(&mut self) -> Time {
        let now = self.now;
        let of_requests = self.host.counter().map_or(Time::NEVER, |counter| counter.next_review(now));
        let of_loads = self.loads.last().map_or(Time::NEVER, |(at, _)| *at);
        let of_engine = self.next_review().min(self.quiet.next_cut).min(self.recorder.event_objects.deadline());
        of_requests.min(of_loads).min(of_engine).min(self.cluster().next_sample())
    }
}
