//! Takes a served run back to an earlier time, by repeating it from its start.

use std::io;

use clustersim_base::Time;
use tokio::task::yield_now;

use super::{Simulation, input};
use crate::clock::wall_now;
use crate::link::Link;

/// The wall time after which a replay lets the server work.
const SLICE: std::time::Duration = std::time::Duration::from_millis(20);

/// Replaces the run by its state at `to`, without the inputs at and after that time. The old run
/// goes on until the new one is complete, so nothing changes if the future is dropped.
pub(crate) async fn rewind<R: Simulation>(link: &Link<R>, to: Time) -> io::Result<()> {
    let (plan, options, injected, reader) =
        link.change(|it| (it.plan.clone(), it.options, it.injected.clone(), it.journal.reader()));
    let (mut reader, start, epoch) = (reader?, plan.start, link.epoch());
    let (mut run, mut faults) = (R::begin(plan, options), injected.iter());
    let mut slice_end = wall_now() + SLICE;
    loop {
        let line = reader.next_before(to.since(start))?;
        let until = line.as_ref().map_or(to, |(at, _)| start + *at);
        while {
            run.advance(until);
            run.drop_answers();
            run.now() < until && run.violation().is_none()
        } || wall_now() >= slice_end
        {
            if wall_now() >= slice_end {
                yield_now().await;
                slice_end = wall_now() + SLICE;
            }
            if link.epoch() != epoch {
                return Err(io::Error::other("another rewind has ended first"));
            }
        }
        let Some(input) = line.and_then(|(_, entry)| input(entry, &mut faults)) else { break };
        run.feed(until, input);
    }
    link.change(|session| {
        session.injected.truncate(injected.len() - faults.len());
        session.journal.cut(&reader);
        session.goals.clear();
        session.named_images.clear();
        R::replace(session, run);
        let now = session.now();
        session.epoch += 1;
        (session.settled_at, session.news_at, session.clock.last_request) = (now, now, now);
        session.clock.set(now);
    });
    Ok(())
}
