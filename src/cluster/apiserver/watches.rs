//! Serves the watches of clients: their start, events, bookmarks and end.

use clustersim_base::{Cause, Duration, Revision, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::api::{Body, Reason, Scope, WatchEvent};
use clustersim_protocol::wire::etcd::WatchEvent as StoreEvent;
use clustersim_protocol::wire::{ApiError, Outbox};

use super::ApiServer;
use super::server::{Asker, Timer, response, unavailable};
use super::watchers::{Watcher, WatcherId, seen_by};

impl ApiServer {
    /// Applies events of etcd to the cache, and sends them to the watches that they concern.
    pub(super) fn dispatch(&mut self, now: Time, kind: Kind, events: &[StoreEvent], out: &mut Outbox) {
        if !events.is_empty() {
            self.resume_compaction(now);
        }
        let state = self.kinds.get_mut(kind);
        let is_limited = self.config.kinds.is_open_since(clustersim_objects::Edition::Second);
        for written in events {
            let Some(event) = state.cache.apply(written) else { continue };
            self.watchers.concerned(&event, &mut self.concerned);
            for id in &self.concerned {
                let watcher = self.watchers.get_mut(*id).expect("an indexed watcher exists");
                // The watcher started at a later revision and must not get older events.
                if event.revision <= watcher.from {
                    continue;
                }
                if let Some(seen) = seen_by(&event, &watcher.scope) {
                    watcher.sent = event.revision;
                    out.because(event.because());
                    out.write(watcher.conn, response(watcher.id, Body::Watch(seen)));
                }
            }
            state.cache.ring.push(now, event);
            if is_limited {
                let size = written.kv.value.size() as usize;
                state.cache.ring.weigh(written.kv.mod_revision, size, super::compaction::HISTORY_BYTES);
            }
        }
    }

    #[expect(clippy::too_many_arguments, reason = "a watch request has this many parts")]
    pub(super) fn watch(
        &mut self,
        now: Time,
        client: Asker,
        kind: Kind,
        scope: Scope,
        from: Revision,
        timeout: Duration,
        out: &mut Outbox,
    ) {
        let cache = self.cache(kind);
        if !cache.is_filled() {
            return self.reply(client, client.cause, Body::Error(unavailable()), out);
        }
        let write = |out: &mut Outbox, event| out.write(client.conn, response(client.id, Body::Watch(event)));
        let mut sent = from;
        if from == Revision::ZERO {
            sent = cache.revision();
            for stored in cache.list(kind, &scope) {
                out.because(stored.because());
                write(out, WatchEvent::Added(stored));
            }
        } else {
            let events = match cache.ring.since(from) {
                Ok(events) => events,
                Err(floor) => {
                    let error = ApiError::new(Reason::Expired, format!("too old resource version: {from} ({floor})"));
                    return write(out, WatchEvent::End(Some(error)));
                }
            };
            for event in events {
                if let Some(seen) = seen_by(event, &scope) {
                    out.because(event.because());
                    write(out, seen);
                    sent = event.revision;
                }
            }
        }
        let from = from.max(cache.revision());
        let timeout = if timeout == Duration::ZERO {
            self.stream.duration_between(self.config.min_request_timeout, self.config.min_request_timeout * 2)
        } else {
            timeout
        };
        let until = now + timeout;
        let id = self.watchers.add(Watcher { conn: client.conn, id: client.id, kind, scope, from, sent, until });
        if until != Time::NEVER {
            self.arm(until, Timer::WatchEnds(id));
        }
        self.arm_bookmark(now, id, until);
    }

    /// Plans the next periodic bookmark of a watch that ends at `until`.
    fn arm_bookmark(&mut self, now: Time, id: WatcherId, until: Time) {
        let at = now + self.config.bookmark_period;
        if !self.holds_back(at, Timer::Bookmark(id)) && at < until {
            self.arm(at, Timer::Bookmark(id));
        }
    }

    /// Sends a bookmark with the cache's revision if the client hasn't seen that revision yet.
    pub(super) fn send_bookmark(&mut self, id: WatcherId, out: &mut Outbox) {
        let Some(watcher) = self.watchers.get_mut(id) else { return };
        let revision = self.kinds.get(watcher.kind).expect("the kind is served").cache.revision();
        let is_writable = self.clients.contains(&watcher.conn) && !self.blocked_since.contains_key(&watcher.conn);
        if revision > watcher.sent && is_writable {
            watcher.sent = revision;
            // Whether there is a new revision to report depends on heartbeats, too.
            let cause = out.cause();
            out.because(Cause::HEARTBEAT);
            out.write(watcher.conn, response(watcher.id, Body::Watch(WatchEvent::Bookmark(revision))));
            out.because(cause);
        }
    }

    pub(super) fn bookmark(&mut self, now: Time, id: WatcherId, out: &mut Outbox) {
        if let Some(until) = self.watchers.get(id).map(|watcher| watcher.until) {
            self.send_bookmark(id, out);
            self.arm_bookmark(now, id, until);
        }
    }

    /// Ends a watch. A last bookmark tells the client from which revision to continue.
    pub(super) fn end_watch(&mut self, id: WatcherId, out: &mut Outbox) {
        self.send_bookmark(id, out);
        if let Some(watcher) = self.watchers.remove(id) {
            out.write(watcher.conn, response(watcher.id, Body::Watch(WatchEvent::End(None))));
        }
    }
}
