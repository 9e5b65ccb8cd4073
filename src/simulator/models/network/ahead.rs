//! The delays of a link, drawn a few at a time.
//!
//! A draw is a long chain of operations that wait for each other. The processor can overlap several
//! of these chains if it gets them side by side. The delays are the same as those of single draws.

use clustersim_base::random::Position;
use clustersim_base::{Duration, Stream};

use super::{Route, retransmissions};
use crate::models::distribution::{Distribution, Draw};

const BATCH: usize = 8;

/// The random stream of one direction of a link.
pub(super) struct Delays {
    /// The next delays of the undisturbed link, after those that are `used`.
    batch: [Duration; BATCH],
    used: usize,
    /// Where the stream was before the batch.
    start: Position,
    /// Boxed, because most messages only read the batch.
    stream: Box<Stream>,
}

impl Delays {
    pub fn new(stream: Stream) -> Delays {
        Delays { batch: [Duration::ZERO; BATCH], used: BATCH, start: stream.position(), stream: Box::new(stream) }
    }

    /// The next delay of the undisturbed link. `route` must be the same in each call.
    #[inline]
    pub fn next<'a>(&mut self, route: impl FnOnce() -> Route<'a>) -> Duration {
        if self.used >= BATCH {
            self.draw_batch(route());
        }
        self.used += 1;
        self.batch[self.used - 1]
    }

    #[inline(never)]
    fn draw_batch(&mut self, route: Route<'_>) {
        clustersim_base::prefetch(&*self.stream);
        (self.start, self.used) = (self.stream.position(), 0);
        let mut draws = [Draw::default(); BATCH];
        for (draw, delay) in draws.iter_mut().zip(&mut self.batch) {
            *draw = route.latency.begin(&mut self.stream);
            *delay = retransmissions(route.loss, &mut self.stream);
        }
        for (delay, latency) in self.batch.iter_mut().zip(Distribution::finish(draws)) {
            *delay += latency;
        }
    }

    /// The stream as it would be if only the used delays had been drawn.
    pub fn stream(&mut self, route: Route<'_>) -> &mut Stream {
        if self.used < BATCH {
            self.stream.go_to(self.start);
            for _ in 0..std::mem::replace(&mut self.used, BATCH) {
                route.latency.begin(&mut self.stream);
                retransmissions(route.loss, &mut self.stream);
            }
        }
        &mut self.stream
    }
}
