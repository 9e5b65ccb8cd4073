//! Takes a served run back to an earlier time, by repeating it from its start.

use std::io;

use clustersim_base::Time;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::Reason;
use clustersim_simulator::host::sim::Run;
use tokio::task::yield_now;

use super::pacing::INSTANTS;
use super::{Session, input};
use crate::clock::wall_now;
use crate::link::Link;
use crate::steady::Steadiness;

/// The wall time after which a replay lets the server work.
const SLICE: std::time::Duration = std::time::Duration::from_millis(20);

/// Replaces the run by its state at `to`, without the inputs at and after that time. The old run
/// goes on until the new one is complete, so nothing changes if the future is dropped.
pub(crate) async fn rewind(link: &Link, to: Time) -> io::Result<()> {
    let (plan, options, injected, reader) =
        link.change(|it| (it.plan.clone(), it.options, it.injected.clone(), it.journal.reader()));
    let (mut reader, start, epoch) = (reader?, plan.start, link.epoch());
    let (mut run, mut faults) = (Run::new(plan, options), injected.iter());
    let mut slice_end = wall_now() + SLICE;
    loop {
        let line = reader.next_before(to.since(start))?;
        let until = line.as_ref().map_or(to, |(at, _)| start + *at);
        while {
            run.run_some(until, INSTANTS);
            run.outside().take_answers();
            run.engine.now() < until && run.engine.recorder.violations.is_empty()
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
        session.continue_with(run);
    });
    Ok(())
}

impl Session {
    fn continue_with(&mut self, run: Run) {
        let message = "the cluster was rewound to an earlier time";
        self.fail_all(&ApiError::new(Reason::ServiceUnavailable, message), &ApiError::new(Reason::Expired, message));
        // A client may have seen a revision whose commit the observer has not seen yet.
        self.versions.offset += self.highest.max(self.run.engine.actors.revision()).0 + 1;
        self.earlier_failures.extend(self.run.failures());
        self.run = run;
        self.epoch += 1;
        self.highest = self.run.engine.actors.revision();
        self.steadiness = Steadiness::default();
        (self.calls.open, self.calls.new) = Default::default();
        self.token_secrets.begin_again();
        (self.settled_at, self.news_at) = (self.now(), self.now());
        self.clock.set(self.now());
        self.clock.last_request = self.now();
        for watch in self.run.outside().watches() {
            self.cancel(watch);
        }
    }
}
