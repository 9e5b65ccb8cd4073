//! A member that defragments keeps Raft and its leadership, but answers no client
//! (etcd-io/etcd#15477). As the leader, it also holds up the writes that the others forward.

use clustersim_base::{Cause, Duration};
use clustersim_protocol::wire::etcd::Answer;
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::load::{Shortage, Strain};
use clustersim_protocol::wire::{Address, Conn, EtcdMessage, Fact, Input, Outbox, What, Work, WorkId};

use super::{Running, is_proposal};

/// A smaller database is rewritten within upstream's objective for a request, so no fact tells of
/// it.
const NOTABLE_BYTES: u64 = 100_000_000;

#[derive(Clone)]
pub(super) struct Defragmentation {
    work: WorkId,
    /// The connection and the id of the request.
    client: (Conn, u64),
    is_recorded: bool,
    held: Vec<(Cause, Input<EtcdMessage>)>,
}

impl Running {
    pub(super) fn begin_defragmentation(&mut self, conn: Conn, id: u64, out: &mut Outbox) {
        let bytes = self.store.db_bytes_in_use();
        let is_recorded = bytes >= NOTABLE_BYTES;
        if is_recorded {
            let strain = Strain { lack: Shortage::Defragmentation { bytes }, by: None };
            out.record(Fact::new(Subject::Actor(Address::Etcd(self.me)), What::Strained(Box::new(strain))));
        }
        let work = out.compute(Work::Defragment { kilobytes: u32::try_from(bytes / 1000).unwrap_or(u32::MAX) });
        self.defragmentation =
            Some(Box::new(Defragmentation { work, client: (conn, id), is_recorded, held: Vec::new() }));
    }

    /// Keeps an input that has to wait for the end of the defragmentation, and returns any other.
    #[cold]
    pub(super) fn hold_back(&mut self, input: Input<EtcdMessage>, out: &Outbox) -> Option<Input<EtcdMessage>> {
        let waits = matches!(input, Input::Data(_, EtcdMessage::Client(_))) || is_proposal(&input);
        let Some(running) = self.defragmentation.as_mut().filter(|_| waits) else { return Some(input) };
        running.held.push((out.cause(), input));
        None
    }

    pub(super) fn end_defragmentation(&mut self, work: WorkId, out: &mut Outbox) {
        let Some(ended) = self.defragmentation.take_if(|running| running.work == work) else { return };
        let Defragmentation { client: (conn, id), is_recorded, held, .. } = *ended;
        self.store.defragment();
        self.respond(conn, id, Ok(Answer::Defragmented), out);
        if is_recorded {
            out.record(Fact::new(Subject::Actor(Address::Etcd(self.me)), What::Eased { since: Duration::ZERO }));
        }
        let own = out.cause();
        for (cause, input) in held {
            // The request of a client that has gone would leave a watcher behind.
            if !matches!(&input, Input::Data(conn, EtcdMessage::Client(_)) if !self.clients.contains(conn)) {
                out.because(cause);
                self.step(self.now, input, out);
            }
        }
        out.because(own);
    }
}
