//! Checks that each watch stream sends every matching revision once and in order. This covers the
//! streams from API servers to their clients and from etcd members to theirs.
//!
//! The messages are checked when they are sent; the request that opens a stream determines where it
//! starts. The cheap check always runs and allocates nothing per event: an event must be newer than
//! all previous ones and newer than the last bookmark or progress notification.
//!
//! With the store's [`StoreHistory`] (`--check full`), three more things must hold. No skipped
//! revision may contain a change that the stream requested. Each event must be the change that the
//! store made, as the stream's selector sees it. A stream from revision 0 must begin with the
//! complete state of some revision.

use clustersim_base::{Map, Revision, SortedMap};
use clustersim_objects::{Key, Kind, Stored};
use clustersim_protocol::wire::api::{Body, Scope, Verb, WatchEvent};
use clustersim_protocol::wire::etcd::{Answer, KeyRange, Operation, WatchEvent as StoreEvent};
use clustersim_protocol::wire::{Address, Conn, Message};
use smallvec::SmallVec;

use super::history::StoreHistory;
use crate::engine::checks::{Breach, breach};

/// The open watch streams of a run.
#[derive(Clone, Default)]
pub struct Streams {
    /// In the order of their ids. The connection of a kubelet has two streams, and that of outside
    /// clients may have thousands.
    streams: Map<Conn, SmallVec<Stream, 2>>,
    /// Whether to keep what each stream requested. It is only needed to compare streams with a
    /// history.
    full: bool,
}

#[derive(Clone)]
struct Stream {
    id: u64,
    /// Every event up to this revision has been sent.
    newest: Revision,
    /// The requested objects or keys; `None` without a history.
    requested: Option<Box<Requested>>,
}

#[derive(Clone)]
enum Requested {
    Objects { kind: Kind, scope: Box<Scope>, initial: Option<Initial> },
    Keys { keys: KeyRange, puts: bool, deletes: bool },
}

/// The objects with which a stream from revision 0 begins. The server sends them in one step, in no
/// particular order of revisions.
#[derive(Clone, Default)]
struct Initial {
    objects: SortedMap<Key, Revision>,
    step: Option<u64>,
}

impl Streams {
    /// `full` means that the checks will have a history to compare the streams with.
    pub fn new(full: bool) -> Streams {
        Streams { full, ..Streams::default() }
    }

    /// Checks a message that `from` sends in step `step` of the run.
    pub fn written(
        &mut self,
        from: Address,
        conn: Conn,
        message: &Message,
        step: u64,
        history: Option<&StoreHistory>,
        violations: &mut Vec<Breach>,
    ) {
        let mut check = MessageCheck { from, conn, history, violations };
        match message {
            Message::ApiRequest(request) => match &request.verb {
                Verb::Watch { kind, scope, from, .. } => {
                    let initial = (*from == Revision::ZERO).then(Initial::default);
                    let requested =
                        self.full.then(|| Requested::Objects { kind: *kind, scope: Box::new(scope.clone()), initial });
                    if requested.is_some() || *from != Revision::ZERO {
                        self.opened(conn, request.id, *from, requested);
                    }
                }
                Verb::CancelWatch { watch } => self.ended(conn, *watch),
                _ => {}
            },
            Message::EtcdRequest(request) => match &request.operation {
                Operation::Watch(watch) => {
                    let keys =
                        || Requested::Keys { keys: watch.keys.clone(), puts: !watch.no_put, deletes: !watch.no_delete };
                    // The member decides where a stream "from now on" starts, so only the order of
                    // its events can be checked.
                    let requested = (self.full && watch.start != Revision::ZERO).then(keys);
                    self.opened(conn, request.id, Revision(watch.start.0.saturating_sub(1)), requested);
                }
                Operation::WatchCancel { watch } => self.ended(conn, *watch),
                _ => {}
            },
            Message::ApiResponse(response) => match &response.body {
                Body::Watch(
                    event @ (WatchEvent::Added(stored) | WatchEvent::Modified(stored) | WatchEvent::Deleted(stored)),
                ) => {
                    if let Some(stream) = self.find(conn, response.id) {
                        check.event(stream, event, stored, step);
                    }
                }
                Body::Watch(WatchEvent::Bookmark(revision)) => {
                    if let Some(stream) = self.find(conn, response.id) {
                        check.complete(stream, *revision);
                    }
                }
                Body::Watch(WatchEvent::End(_)) | Body::Error(_) => self.ended(conn, response.id),
                _ => {}
            },
            Message::EtcdResponse(response) => match &response.result {
                Ok(Answer::WatchEvents(events)) => {
                    if let Some(stream) = self.find(conn, response.id) {
                        // A revision may change several keys. Its events are checked together.
                        for events in events.chunk_by(|one, other| one.kv.mod_revision == other.kv.mod_revision) {
                            check.revision(stream, events);
                        }
                    }
                }
                Ok(Answer::WatchProgress) => {
                    if let Some(stream) = self.find(conn, response.id) {
                        check.complete(stream, response.revision);
                    }
                }
                Ok(Answer::WatchCanceled { .. }) => self.ended(conn, response.id),
                _ => {}
            },
            Message::Raft(_) | Message::EtcdPeer(_) | Message::HttpRequest | Message::HttpResponse(_) => {}
        }
    }

    /// One end of the connection is closed. The other end may still write for a while, but its
    /// messages are lost.
    pub fn closed(&mut self, conn: Conn) {
        self.streams.remove(&conn);
    }

    fn opened(&mut self, conn: Conn, id: u64, newest: Revision, requested: Option<Requested>) {
        let streams = self.streams.entry(conn).or_default();
        let position = streams.partition_point(|stream| stream.id <= id);
        streams.insert(position, Stream { id, newest, requested: requested.map(Box::new) });
    }

    fn ended(&mut self, conn: Conn, id: u64) {
        if self.find(conn, id).is_some()
            && let Some(streams) = self.streams.get_mut(&conn)
        {
            streams.retain(|stream| stream.id != id);
            if streams.is_empty() {
                self.streams.remove(&conn);
            }
        }
    }

    fn find(&mut self, conn: Conn, id: u64) -> Option<&mut Stream> {
        let streams = self.streams.get_mut(&conn)?;
        let position = streams.partition_point(|stream| stream.id < id);
        streams.get_mut(position).filter(|stream| stream.id == id)
    }
}

/// Checks one message against its stream and the history.
struct MessageCheck<'a> {
    from: Address,
    conn: Conn,
    history: Option<&'a StoreHistory>,
    violations: &'a mut Vec<Breach>,
}

impl MessageCheck<'_> {
    fn report(&mut self, stream: &Stream, what: String) {
        self.violations.push(breach!("watch {} on {:?}: {} {what}", stream.id, self.conn, self.from));
    }

    /// Checks an event that an API server sends.
    fn event(&mut self, stream: &mut Stream, event: &WatchEvent, stored: &Stored, step: u64) {
        if self.is_initial(stream, event, stored, step) {
            return;
        }
        self.initial_state_complete(stream, Revision(stored.revision.0 - 1));
        self.in_order(stream, stored.revision);
        if let (Some(history), Some(Requested::Objects { kind, scope, .. })) =
            (self.history, stream.requested.as_deref())
            && let Some(changes) = history.changes(*kind, stream.newest, stored.revision)
        {
            let sent = match event {
                WatchEvent::Added(_) => "ADDED",
                WatchEvent::Modified(_) => "MODIFIED",
                _ => "DELETED",
            };
            let mut wrong = Vec::new();
            let mut found = false;
            for change in changes {
                let Some((wanted, object)) = change.seen_by(scope) else { continue };
                if change.revision < stored.revision {
                    wrong.push(skipped(change.revision, &change.key, stored.revision));
                } else if (wanted, object) == (sent, &*stored.object) {
                    found = true;
                }
            }
            // A revision that was sent before has already been reported as out of order.
            if !found && stream.newest < stored.revision {
                let key = stored.object.key();
                wrong.push(format!(
                    "sends {sent} {key} at revision {}, but the store made no such change",
                    stored.revision
                ));
            }
            wrong.into_iter().for_each(|what| self.report(stream, what));
        }
        stream.newest = stored.revision.max(stream.newest);
    }

    /// Whether an event belongs to the initial state of a stream from revision 0.
    fn is_initial(&mut self, stream: &mut Stream, event: &WatchEvent, stored: &Stored, step: u64) -> bool {
        let Some(Requested::Objects { initial: Some(initial), .. }) = stream.requested.as_deref_mut() else {
            return false;
        };
        if !matches!(event, WatchEvent::Added(_)) || *initial.step.get_or_insert(step) != step {
            return false;
        }
        initial.objects.insert(stored.object.key(), stored.revision).is_none()
    }

    /// The initial state of a stream from revision 0 is complete. It must equal the store's state
    /// at revision `at`.
    fn initial_state_complete(&mut self, stream: &mut Stream, at: Revision) {
        let Some(Requested::Objects { kind, scope, initial }) = stream.requested.as_deref_mut() else { return };
        let (Some(initial), Some(history)) = (initial.take(), self.history) else { return };
        let Some(state) = history.state(*kind, scope, at) else { return };
        let same = state.len() == initial.objects.len()
            && state
                .iter()
                .zip(&initial.objects)
                .all(|((key, stored), (sent, revision))| *key == sent && stored.revision == *revision);
        stream.newest = at;
        if !same {
            let (had, sent) = (state.len(), initial.objects.len());
            self.report(
                stream,
                format!("began with {sent} objects, which differ from the {had} objects in the store at revision {at}"),
            );
        }
    }

    /// Checks the events of one revision that an etcd member sends.
    fn revision(&mut self, stream: &mut Stream, events: &[StoreEvent]) {
        let revision = events[0].kv.mod_revision;
        self.in_order(stream, revision);
        if let (Some(history), Some(Requested::Keys { keys, puts, deletes })) =
            (self.history, stream.requested.as_deref())
            && let Some(changes) = history.revisions(stream.newest, revision)
        {
            let asked = |key: &str, deleted: bool| keys.contains(key) && if deleted { *deletes } else { *puts };
            let mut wrong = Vec::new();
            for (at, changed) in changes {
                let wanted = changed
                    .iter()
                    .filter(|(key, deleted)| asked(key, *deleted))
                    .map(|(key, deleted)| (&**key, *deleted));
                if at < revision {
                    wrong.extend(wanted.map(|(key, _)| skipped(at, key, revision)));
                } else if !wanted.eq(events.iter().map(|event| (&*event.kv.key, event.deleted))) {
                    wrong.push(format!("sends changes of revision {revision} that differ from the store's"));
                }
            }
            wrong.into_iter().for_each(|what| self.report(stream, what));
        }
        stream.newest = revision.max(stream.newest);
    }

    /// Checks a bookmark or progress notification, which says that everything up to `revision` has
    /// been sent.
    fn complete(&mut self, stream: &mut Stream, revision: Revision) {
        self.initial_state_complete(stream, revision);
        let mut wrong = Vec::new();
        match (self.history, stream.requested.as_deref()) {
            (Some(history), Some(Requested::Objects { kind, scope, .. })) => {
                let changes = history.changes(*kind, stream.newest, revision).into_iter().flatten();
                let passed = changes.filter(|change| change.seen_by(scope).is_some());
                wrong.extend(passed.map(|change| skipped(change.revision, &change.key, revision)));
            }
            (Some(history), Some(Requested::Keys { keys, puts, deletes })) => {
                let asked = |key: &str, deleted: bool| keys.contains(key) && if deleted { *deletes } else { *puts };
                for (at, changed) in history.revisions(stream.newest, revision).into_iter().flatten() {
                    let passed = changed.iter().filter(|(key, deleted)| asked(key, *deleted));
                    wrong.extend(passed.map(|(key, _)| skipped(at, key, revision)));
                }
            }
            _ => {}
        }
        wrong.into_iter().for_each(|what| self.report(stream, what));
        stream.newest = revision.max(stream.newest);
    }

    fn in_order(&mut self, stream: &Stream, revision: Revision) {
        if revision <= stream.newest {
            self.report(stream, format!("sends revision {revision} after revision {}", stream.newest));
        }
    }
}

fn skipped(revision: Revision, key: impl std::fmt::Display, newer: Revision) -> String {
    format!("skips revision {revision}, a change of {key}, and is at revision {newer}")
}

#[cfg(test)]
mod tests {
    use clustersim_base::{Duration, Name, Term};
    use clustersim_protocol::wire::api::{ApiRequest, ApiResponse};
    use clustersim_protocol::wire::etcd::{Request, Response, Watch};
    use clustersim_protocol::wire::{Member, NodeId, Server};

    use super::super::history::testing::{event, history, pod};
    use super::*;

    const CONN: Conn = Conn(7);

    /// One connection whose streams are checked, with a history if there is one.
    struct TestConnection {
        streams: Streams,
        history: Option<StoreHistory>,
        step: u64,
    }

    impl TestConnection {
        fn new(history: Option<StoreHistory>) -> TestConnection {
            TestConnection { streams: Streams::new(history.is_some()), history, step: 0 }
        }

        fn write(&mut self, from: Address, message: Message) -> Vec<String> {
            let mut violations = Vec::new();
            self.streams.written(from, CONN, &message, self.step, self.history.as_ref(), &mut violations);
            violations
                .into_iter()
                .map(|what| what.split_once("-1 ").map_or(what.to_string(), |(_, what)| what.to_owned()))
                .collect()
        }

        fn watch(&mut self, id: u64, from: u64, scope: Scope) {
            let verb = Verb::Watch { kind: Kind::Pod, scope, from: Revision(from), timeout: Duration::ZERO };
            self.write(Address::Kubelet(NodeId(0)), Message::ApiRequest(Box::new(ApiRequest::new(id, verb))));
        }

        fn send(&mut self, id: u64, event: WatchEvent) -> Vec<String> {
            self.write(
                Address::Api(Server(1)),
                Message::ApiResponse(Box::new(ApiResponse { id, body: Body::Watch(event) })),
            )
        }

        fn watch_store(&mut self, start: u64) {
            let keys = KeyRange::Prefix("/registry/pods/".into());
            let start = Revision(start);
            let watch = Watch { progress_notify: true, ..Watch::of(keys, start) };
            let request = Request { id: 1, operation: Operation::Watch(watch) };
            self.write(Address::Api(Server(1)), Message::EtcdRequest(Box::new(request)));
        }

        fn send_store(&mut self, revision: u64, answer: Answer) -> Vec<String> {
            let response =
                Response { id: 1, member: Member(1), revision: Revision(revision), term: Term(1), result: Ok(answer) };
            self.write(Address::Etcd(Member(1)), Message::EtcdResponse(Box::new(response)))
        }
    }

    /// A history of two pods. "a" is on node n1: created at revision 1, changed at 3 and deleted at
    /// 5. "b" is on another node: created at 2 and changed at 4.
    fn history_of_two_pods() -> Option<StoreHistory> {
        let (here, there) = (Some("n1"), Some("n2"));
        Some(history(&[
            ("a", here, false),
            ("b", there, false),
            ("a", here, false),
            ("b", there, false),
            ("a", here, true),
        ]))
    }

    fn here(revision: u64) -> Stored {
        pod("a", Some("n1"), revision)
    }

    #[test]
    fn finds_an_event_that_is_not_newer() {
        let mut connection = TestConnection::new(None);
        connection.watch(1, 10, Scope::all());
        assert_eq!(connection.send(1, WatchEvent::Modified(here(11))).len(), 0);
        assert_eq!(connection.send(1, WatchEvent::Modified(here(11))), ["sends revision 11 after revision 11"]);
        assert_eq!(connection.send(1, WatchEvent::Bookmark(Revision(20))).len(), 0);
        assert_eq!(connection.send(1, WatchEvent::Deleted(here(19))).len(), 1);
        // The list before the watch already included revision 30.
        connection.watch(2, 30, Scope::all());
        assert_eq!(connection.send(2, WatchEvent::Added(here(30))).len(), 1);
    }

    #[test]
    fn streams_are_independent_and_removed_with_their_connection() {
        let mut connection = TestConnection::new(None);
        connection.watch(1, 10, Scope::all());
        connection.watch(2, 5, Scope::all());
        assert_eq!(connection.send(1, WatchEvent::Modified(here(12))).len(), 0);
        assert_eq!(connection.send(2, WatchEvent::Modified(here(12))).len(), 0);
        connection.streams.closed(CONN);
        assert_eq!(connection.send(1, WatchEvent::Modified(here(3))).len(), 0);
        assert!(connection.streams.streams.is_empty());
    }

    #[test]
    fn finds_a_skipped_revision_only_if_it_matches_the_selector() {
        let on_node = || Scope::on_node(&Name::new("n1"));
        let mut connection = TestConnection::new(history_of_two_pods());
        connection.watch(1, 1, on_node());
        assert_eq!(
            connection.send(1, WatchEvent::Modified(here(3))).len(),
            0,
            "revision 2 changed a pod on another node"
        );
        assert_eq!(connection.send(1, WatchEvent::Deleted(here(5))).len(), 0);
        connection.watch(2, 1, on_node());
        assert_eq!(
            connection.send(2, WatchEvent::Deleted(here(5))),
            ["skips revision 3, a change of Pod default/a, and is at revision 5"]
        );
        connection.watch(3, 3, Scope::all());
        assert_eq!(connection.send(3, WatchEvent::Bookmark(Revision(3))).len(), 0);
        assert_eq!(
            connection.send(3, WatchEvent::Bookmark(Revision(5))).len(),
            2,
            "the bookmark skips revisions 4 and 5"
        );
    }

    #[test]
    fn finds_an_event_that_differs_from_the_change_in_the_store() {
        for (event, wrong) in [
            (WatchEvent::Modified(here(3)), 0),
            (WatchEvent::Added(here(3)), 1),
            (WatchEvent::Deleted(here(3)), 1),
            (WatchEvent::Modified(pod("a", Some("n9"), 3)), 1),
            (WatchEvent::Modified(pod("c", Some("n1"), 3)), 1),
        ] {
            let mut connection = TestConnection::new(history_of_two_pods());
            connection.watch(1, 2, Scope::all());
            assert_eq!(connection.send(1, event.clone()).len(), wrong, "{event:?}");
        }
    }

    #[test]
    fn a_stream_from_revision_0_must_begin_with_the_complete_state() {
        for (initial, wrong) in
            [(vec![pod("a", Some("n1"), 3), pod("b", Some("n2"), 4)], 0), (vec![pod("b", Some("n2"), 4)], 1)]
        {
            let mut connection = TestConnection::new(history_of_two_pods());
            connection.watch(1, 0, Scope::all());
            connection.step = 1;
            for stored in initial {
                assert_eq!(connection.send(1, WatchEvent::Added(stored)).len(), 0);
            }
            connection.step = 2;
            assert_eq!(connection.send(1, WatchEvent::Deleted(here(5))).len(), wrong);
        }
    }

    #[test]
    fn streams_of_an_etcd_member_are_compared_with_the_history() {
        let changes = |revisions: &[u64]| {
            let events = revisions.iter().map(|revision| match revision {
                2 | 4 => event(&pod("b", Some("n2"), *revision), false),
                _ => event(&here(*revision), *revision == 5),
            });
            Answer::WatchEvents(events.collect())
        };
        for (sent, wrong) in [
            (vec![2, 3, 4, 5], 0),
            (vec![2, 4, 5], 1),
            (vec![2, 3, 3, 4, 5], 1),
            (vec![3, 2, 4, 5], 2),
            (vec![2, 3], 0),
        ] {
            let mut connection = TestConnection::new(history_of_two_pods());
            connection.watch_store(2);
            let one_by_one: usize =
                sent.iter().map(|revision| connection.send_store(5, changes(&[*revision])).len()).sum();
            assert_eq!(one_by_one, wrong, "{sent:?}");
        }
        let mut connection = TestConnection::new(history_of_two_pods());
        connection.watch_store(4);
        assert_eq!(connection.send_store(5, changes(&[4])).len(), 0);
        assert_eq!(
            connection.send_store(5, Answer::WatchProgress).len(),
            1,
            "the progress notification skips revision 5"
        );
    }
}
