//! Counts the open watches and followed logs, and paces them when there are many.
//!
//! A write to a socket costs far more than one more event in it. So while many streams are busy,
//! each collects its events for a moment.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::Instant;

use crate::http::Failure;

/// The longest time for which a stream collects events.
const WINDOW: Duration = Duration::from_millis(40);
/// No stream waits unless more streams are open, and more chunks were sent in the current window.
const MANY: usize = 64;

pub struct OpenStreams {
    limit: usize,
    count: Cell<usize>,
    window_ends: Cell<Instant>,
    chunks_in_window: Cell<usize>,
}

/// Counts as one open stream until it is dropped.
pub struct Slot(Rc<OpenStreams>);

impl OpenStreams {
    pub fn new(limit: usize) -> Rc<OpenStreams> {
        let window_ends = Cell::new(Instant::now());
        Rc::new(OpenStreams { limit, count: Cell::new(0), window_ends, chunks_in_window: Cell::new(0) })
    }

    pub fn open(self: &Rc<OpenStreams>) -> Result<Slot, Failure> {
        if self.count.get() >= self.limit {
            return Err(Failure::too_many(format!("too many watches: the limit is {}", self.limit)));
        }
        self.count.update(|count| count + 1);
        Ok(Slot(self.clone()))
    }
}

impl Slot {
    /// Notes that this stream sends a chunk. Returns the earliest time of its next one, if it has
    /// to wait.
    pub fn pause_after_chunk(&self, now: Instant) -> Option<Instant> {
        let streams = &self.0;
        if now >= streams.window_ends.get() {
            streams.window_ends.set(now + WINDOW);
            streams.chunks_in_window.set(0);
        }
        streams.chunks_in_window.update(|chunks| chunks + 1);
        let is_busy = streams.count.get() > MANY && streams.chunks_in_window.get() > MANY;
        is_busy.then(|| streams.window_ends.get())
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.count.update(|count| count - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_waits_only_while_many_are_open_and_busy() {
        let streams = OpenStreams::new(MANY + 1);
        let now = Instant::now();
        let first = streams.open().unwrap();
        assert!((0..1_000).all(|_| first.pause_after_chunk(now).is_none()), "it is the only one");

        let others = Vec::from_iter((0..MANY).map(|_| streams.open().unwrap()));
        assert!(streams.open().is_err());
        let later = now + WINDOW;
        assert!(others.iter().all(|slot| slot.pause_after_chunk(later).is_none()), "a new window has begun");
        assert_eq!(first.pause_after_chunk(later), Some(later + WINDOW));

        drop(others);
        assert_eq!(first.pause_after_chunk(later), None);
    }
}
