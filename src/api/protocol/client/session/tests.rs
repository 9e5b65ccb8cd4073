//! Tests of a session against a scripted server.

use std::sync::Arc;

use clustersim_base::random::Seed;
use clustersim_base::{FactId, Name};
use clustersim_objects::{Key, Meta, Node, Pod};

use super::*;
use crate::wire::{Effect, NetOp};

struct Harness {
    session: Session<&'static str>,
    out: Outbox,
    outputs: Vec<SessionOutput<&'static str>>,
    now: Time,
    conn: Conn,
}

impl Harness {
    fn new(config: SessionConfig) -> Harness {
        let session = Session::new(config, Seed(7).stream("session"));
        Harness { session, out: Outbox::new(), outputs: Vec::new(), now: Time::from_secs(100), conn: Conn(0) }
    }

    fn config() -> SessionConfig {
        let limits = vec![(0, 0), (20_000, 2)];
        SessionConfig { server: Address::ApiBalancer, limits, timeout: Duration::from_secs(10), reflect: Vec::new() }
    }

    fn reflecting(kind: Kind) -> Harness {
        Harness::new(SessionConfig { reflect: vec![(kind, Scope::all())], ..Harness::config() })
    }

    fn start(&mut self) {
        self.session.start(self.now, &mut self.out);
    }

    fn send(&mut self, limiter: usize, token: &'static str) {
        self.session.send(self.now, limiter, get(), token, &mut self.out);
    }

    fn input(&mut self, input: Input<ClientMessage>) {
        assert!(self.session.handle(self.now, input, &mut self.out, &mut self.outputs).is_none());
    }

    /// Sends a response from the server on the open connection.
    fn respond(&mut self, id: u64, body: Body) {
        self.input(Input::Data(self.conn, Box::new(ApiResponse { id, body })));
    }

    fn event(&mut self, id: u64, event: WatchEvent) {
        self.respond(id, Body::Watch(event));
    }

    fn close(&mut self, reason: CloseReason) {
        self.input(Input::Closed(self.conn, reason));
    }

    fn wake(&mut self) {
        self.session.wake(self.now, &mut self.out, &mut self.outputs);
    }

    /// Advances to the next deadline and wakes the session. Returns the time that passed.
    fn sleep(&mut self) -> Duration {
        let before = self.now;
        self.now = self.session.deadline();
        assert_ne!(self.now, Time::NEVER);
        self.wake();
        self.now.since(before)
    }

    /// Advances until the session has written an effect. Returns the time that passed.
    fn sleep_until_active(&mut self) -> Duration {
        let before = self.now;
        while self.out.is_empty() {
            self.sleep();
        }
        self.now.since(before)
    }

    fn net(&mut self) -> Vec<(Cause, NetOp)> {
        let net = |(cause, effect)| match effect {
            Effect::Net(op) => (cause, op),
            other => panic!("{other:?}"),
        };
        self.out.drain().map(net).collect()
    }

    /// Expects the session to dial and do nothing else. Opens the connection.
    fn open(&mut self) {
        let net = self.net();
        let [(_, NetOp::Dial(conn, Address::ApiBalancer, KeepAlive::HTTP2))] = net[..] else { panic!("{net:?}") };
        self.conn = conn;
        self.input(Input::Opened(conn));
    }

    /// Expects the session to dial and do nothing else. Refuses the connection.
    fn refuse(&mut self) {
        let net = self.net();
        let [(_, NetOp::Dial(conn, ..))] = net[..] else { panic!("{net:?}") };
        self.input(Input::Refused(conn));
    }

    /// Returns the requests that the session has written since the last call.
    fn requests(&mut self) -> Vec<(u64, Verb)> {
        let conn = self.conn;
        let request = |(_, op)| match op {
            NetOp::Write(on, Message::ApiRequest(request)) if on == conn => (request.id, request.verb),
            other => panic!("{other:?}"),
        };
        self.net().into_iter().map(request).collect()
    }

    fn request(&mut self) -> (u64, Verb) {
        let mut requests = self.requests();
        assert_eq!(requests.len(), 1, "{requests:?}");
        requests.remove(0)
    }

    /// Expects a list and then a watch. Returns the watch's id.
    fn sync(&mut self, revision: u64, items: Vec<Stored>) -> u64 {
        let (id, verb) = self.request();
        assert!(matches!(verb, Verb::List { .. }), "{verb:?}");
        self.respond(id, Body::List { revision: Revision(revision), items });
        let (id, verb) = self.request();
        assert!(matches!(verb, Verb::Watch { from, .. } if from == Revision(revision)), "{verb:?}");
        id
    }

    /// Returns the outputs since the last call: `token result`, `+name`, `~name` and `-name` for
    /// changes of the cache, and `synced`.
    fn take_outputs(&mut self) -> Vec<String> {
        let describe = |output| match output {
            SessionOutput::Answer { token, result, .. } => match result {
                Ok(Reply::Object(stored)) => format!("{token} r{}", stored.revision),
                Ok(_) => format!("{token} ok"),
                Err(error) => format!("{token} {:?}", error.reason),
            },
            SessionOutput::Change(Change { key, old, new, .. }) => {
                let sign = match (old, new) {
                    (None, _) => '+',
                    (_, None) => '-',
                    _ => '~',
                };
                format!("{sign}{}", key.name())
            }
            SessionOutput::Synced => "synced".to_owned(),
        };
        self.outputs.drain(..).map(describe).collect()
    }
}

fn get() -> Verb {
    Verb::Get { key: Key::node("n1"), fresh: true }
}

fn create() -> Verb {
    Verb::Create { object: node(0, "n1").object }
}

fn node(revision: u64, name: &str) -> Stored {
    let object = Node { meta: Meta::named("", name), ..Node::default() }.into();
    Stored::new(Revision(revision), Cause::NONE, Arc::new(object))
}

fn fact(number: u64) -> Cause {
    Cause::fact(FactId(number))
}

fn error(reason: Reason, retry_after: Option<Duration>) -> ApiError {
    ApiError { retry_after, ..ApiError::new(reason, "") }
}

#[test]
fn a_request_dials_on_demand_and_carries_its_cause() {
    let mut harness = Harness::new(Harness::config());
    harness.out.begin(fact(1));
    harness.session.send(harness.now, 0, create(), "create", &mut harness.out);
    harness.out.because(fact(2));
    harness.session.send(harness.now, 0, get(), "get", &mut harness.out);
    harness.open();
    let net = harness.net();
    assert_eq!(net.iter().map(|(cause, _)| *cause).collect::<Vec<_>>(), [fact(1), fact(2)]);
    assert_eq!(harness.out.cause(), fact(2), "the actor's own cause is restored");
    for (id, revision) in [(1, 5), (2, 6)] {
        harness.respond(id, Body::Object(node(revision, "n1")));
    }
    let causes: Vec<Cause> = harness
        .outputs
        .iter()
        .map(|output| match output {
            SessionOutput::Answer { cause, .. } => *cause,
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(
        causes,
        [Cause::revision(Revision(5)), fact(2)],
        "the answer to a write has the new revision as its cause; the answer to a read has the cause of the request"
    );
    assert_eq!(harness.session.deadline(), Time::NEVER);
}

#[test]
fn after_the_burst_requests_are_sent_in_order_at_the_limiters_rate() {
    let mut harness = Harness::new(Harness::config());
    harness.send(0, "opens");
    harness.open();
    harness.requests();
    for token in ["a", "b", "c", "d"] {
        harness.send(1, token);
    }
    assert_eq!(harness.requests().iter().map(|(id, _)| *id).collect::<Vec<_>>(), [2, 3], "the burst");
    harness.send(0, "unlimited");
    assert_eq!(harness.request().0, 6, "another limiter does not wait");
    assert_eq!((harness.sleep(), harness.request().0), (Duration::from_millis(50), 4));
    assert_eq!((harness.sleep(), harness.request().0), (Duration::from_millis(50), 5));
    // The timeout of a request begins when the limiter admits it.
    for _ in 0..2 {
        harness.sleep();
    }
    assert_eq!(harness.now.since(Time::from_secs(100)), Duration::from_millis(10_050));
    assert_eq!(harness.take_outputs(), ["opens Timeout", "a Timeout", "b Timeout", "unlimited Timeout", "c Timeout"]);
}

#[test]
fn a_write_without_an_answer_in_time_has_an_unknown_outcome() {
    let mut harness = Harness::new(Harness::config());
    harness.session.send(harness.now, 0, create(), "create", &mut harness.out);
    harness.open();
    let (id, _) = harness.request();
    assert_eq!(harness.sleep(), Duration::from_secs(10));
    let [SessionOutput::Answer { result: Err(error), .. }] = &harness.outputs[..] else {
        panic!("{:?}", harness.outputs)
    };
    assert!(error.reason == Reason::Timeout && error.reason.outcome_unknown());
    harness.outputs.clear();
    harness.respond(id, Body::Object(node(5, "n1")));
    assert_eq!(harness.take_outputs(), [""; 0], "a late response is ignored");
}

#[test]
fn only_requests_that_were_sent_fail_when_the_connection_breaks() {
    let mut harness = Harness::new(Harness::config());
    harness.send(1, "a");
    harness.send(1, "b");
    harness.send(1, "limited");
    harness.open();
    assert_eq!(harness.requests().len(), 2);
    harness.close(CloseReason::Reset);
    assert_eq!(harness.take_outputs(), ["a ConnectionLost", "b ConnectionLost"]);
    assert!(harness.net().is_empty(), "no request needs a connection");
    harness.sleep();
    harness.open();
    assert_eq!(harness.request().0, 3);
}

#[test]
fn a_request_waits_for_a_connection_until_its_deadline() {
    let mut harness = Harness::new(Harness::config());
    harness.send(0, "a");
    while harness.outputs.is_empty() {
        if harness.session.pending() == 1 && !harness.out.is_empty() {
            harness.refuse();
        }
        harness.sleep();
    }
    assert_eq!(harness.now.since(Time::from_secs(100)), Duration::from_secs(10));
    assert_eq!(harness.take_outputs(), ["a Timeout"]);
}

#[test]
fn a_rejected_request_is_retried_after_the_servers_retry_after() {
    let mut harness = Harness::new(Harness::config());
    harness.send(0, "a");
    harness.open();
    let (id, _) = harness.request();
    let busy = || Body::Error(error(Reason::TooManyRequests, Some(Duration::from_secs(1))));
    harness.respond(id, busy());
    assert_eq!(harness.take_outputs(), [""; 0]);
    assert_eq!((harness.sleep(), harness.request().0), (Duration::from_secs(1), id));
    harness.respond(id, Body::Error(error(Reason::TooManyRequests, None)));
    assert_eq!(harness.take_outputs(), ["a TooManyRequests"]);
    harness.send(0, "b");
    let (id, _) = harness.request();
    for _ in 0..9 {
        harness.respond(id, busy());
        harness.sleep();
        if harness.session.pending() > 0 && !harness.out.is_empty() {
            harness.request();
        }
    }
    harness.respond(id, busy());
    assert_eq!(harness.take_outputs(), ["b TooManyRequests"], "there is no retry after the deadline");
}

#[test]
fn a_reflector_lists_and_then_watches_from_the_lists_revision() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    let (id, verb) = harness.request();
    assert!(matches!(verb, Verb::List { kind: Kind::Node, fresh: false, .. }), "{verb:?}");
    harness.respond(id, Body::List { revision: Revision(9), items: vec![node(3, "a"), node(8, "b")] });
    assert_eq!(harness.take_outputs(), ["+a", "+b", "synced"]);
    assert!(harness.session.is_synced());
    let (id, verb) = harness.request();
    let Verb::Watch { from, timeout, .. } = verb else { panic!("{verb:?}") };
    assert_eq!(from, Revision(9));
    assert!((300..600).contains(&timeout.as_secs()), "{timeout}");
    harness.event(id, WatchEvent::Added(node(10, "c")));
    harness.event(id, WatchEvent::Modified(node(11, "a")));
    harness.event(id, WatchEvent::Deleted(node(12, "b")));
    assert_eq!(harness.take_outputs(), ["+c", "~a", "-b"]);
    harness.event(id, WatchEvent::Bookmark(Revision(40)));
    harness.event(id, WatchEvent::End(None));
    assert!(
        matches!(harness.request().1, Verb::Watch { from: Revision(40), .. }),
        "the next watch starts at the bookmark"
    );
    assert_eq!(harness.take_outputs(), [""; 0]);
    assert_eq!(harness.session.cache().list(Kind::Node).count(), 2);
}

#[test]
fn after_a_reset_the_watch_goes_on_from_the_last_revision_seen() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    let id = harness.sync(9, vec![node(3, "a")]);
    harness.event(id, WatchEvent::Modified(node(12, "a")));
    harness.out.because(fact(77));
    harness.close(CloseReason::Reset);
    harness.open();
    let net = harness.net();
    let [(cause, NetOp::Write(_, Message::ApiRequest(request)))] = &net[..] else { panic!("{net:?}") };
    assert!(matches!(request.verb, Verb::Watch { from: Revision(12), .. }), "{request:?}");
    assert_eq!(*cause, fact(77), "the fault behind the closed connection");
    harness.event(request.id, WatchEvent::Added(node(13, "b")));
    assert_eq!(harness.take_outputs(), ["+a", "synced", "~a", "+b"]);
}

#[test]
fn a_relist_after_a_timed_out_connection_finds_missed_changes() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    harness.sync(9, vec![node(3, "gone"), node(4, "same"), node(5, "changed")]);
    harness.take_outputs();
    harness.out.because(fact(77));
    harness.close(CloseReason::TimedOut);
    harness.open();
    assert!(harness.requests().is_empty(), "the session backs off first");
    let waited = harness.sleep().as_millis();
    assert!((800..1_600).contains(&waited), "{waited} ms");
    let (id, verb) = harness.request();
    assert!(matches!(verb, Verb::List { fresh: true, .. }), "a relist needs a consistent read: {verb:?}");
    harness.respond(
        id,
        Body::List { revision: Revision(30), items: vec![node(20, "changed"), node(21, "new"), node(4, "same")] },
    );
    let causes: Vec<Cause> = harness
        .outputs
        .iter()
        .filter_map(|output| match output {
            SessionOutput::Change(change) => Some(change.cause),
            _ => None,
        })
        .collect();
    assert_eq!(causes, [Cause::revision(Revision(20)), Cause::revision(Revision(21)), fact(77)]);
    assert_eq!(harness.take_outputs(), ["~changed", "+new", "-gone"]);
    assert!(matches!(harness.request().1, Verb::Watch { from: Revision(30), .. }));
}

#[test]
fn an_expired_watch_lists_again_after_a_back_off() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    let id = harness.sync(9, vec![node(3, "a")]);
    harness.event(id, WatchEvent::End(Some(error(Reason::Expired, None))));
    assert!(harness.requests().is_empty());
    for (least, most) in [(800, 1_600), (1_600, 3_200), (3_200, 6_400)] {
        let waited = harness.sleep_until_active().as_millis();
        assert!((least..most).contains(&waited), "{waited} ms");
        let (id, verb) = harness.request();
        assert!(matches!(verb, Verb::List { fresh: true, .. }));
        harness.respond(id, Body::Error(error(Reason::ServiceUnavailable, None)));
    }
}

#[test]
fn a_throttled_watch_is_resumed_and_a_very_short_one_leads_to_a_relist() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    let id = harness.sync(9, vec![]);
    harness.respond(id, Body::Error(error(Reason::TooManyRequests, None)));
    harness.sleep();
    let (id, verb) = harness.request();
    assert!(matches!(verb, Verb::Watch { from: Revision(9), .. }));
    harness.now += Duration::from_millis(900);
    harness.event(id, WatchEvent::End(None));
    harness.sleep();
    assert!(matches!(harness.request().1, Verb::List { .. }));
}

#[test]
fn a_list_that_times_out_is_repeated() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    let (first, _) = harness.request();
    assert_eq!(harness.sleep(), Duration::from_secs(10));
    harness.sleep();
    let (second, verb) = harness.request();
    assert!(matches!(verb, Verb::List { .. }));
    harness.respond(first, Body::List { revision: Revision(9), items: vec![node(3, "late")] });
    assert_eq!(harness.take_outputs(), [""; 0]);
    harness.respond(second, Body::List { revision: Revision(9), items: vec![] });
    assert_eq!(harness.take_outputs(), ["synced"]);
}

#[test]
fn a_refused_dial_is_repeated_with_a_growing_back_off() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    for (least, most) in [(800, 1_600), (1_600, 3_200), (3_200, 6_400)] {
        harness.refuse();
        let waited = harness.sleep().as_millis();
        assert!((least..most).contains(&waited), "{waited} ms");
    }
    harness.open();
    // A server that accepts the connection but never responds also leads to a back-off.
    harness.requests();
    harness.close(CloseReason::Reset);
    assert!(harness.net().is_empty());
    harness.sleep_until_active();
    harness.open();
}

#[test]
fn the_session_is_synced_when_the_last_reflector_has_listed() {
    let reflect = vec![(Kind::Node, Scope::all()), (Kind::Pod, Scope::on_node(&Name::new("n1")))];
    let mut harness = Harness::new(SessionConfig { reflect, ..Harness::config() });
    harness.start();
    harness.open();
    let requests = harness.requests();
    harness.respond(requests[0].0, Body::List { revision: Revision(9), items: vec![node(3, "n1")] });
    assert_eq!(harness.take_outputs(), ["+n1"]);
    let pod = Pod { meta: Meta::named("default", "p"), node: Some(Name::new("n1")), ..Pod::default() };
    let pod = |revision| Stored::new(Revision(revision), Cause::NONE, Arc::new(pod.clone().into()));
    harness.respond(requests[1].0, Body::List { revision: Revision(9), items: vec![pod(4)] });
    assert_eq!(harness.take_outputs(), ["+p", "synced"]);
    let watch = harness.requests().last().unwrap().0;
    // For a pod that leaves the scope, the server sends a `Deleted` event.
    harness.event(watch, WatchEvent::Deleted(pod(12)));
    assert_eq!(harness.take_outputs(), ["-p"]);
    harness.session.cache().check();
}

#[test]
fn a_stopped_session_drops_its_state_and_can_start_again() {
    let mut harness = Harness::reflecting(Kind::Node);
    harness.start();
    harness.open();
    let watch = harness.sync(9, vec![node(3, "a")]);
    harness.send(1, "a");
    harness.take_outputs();
    harness.requests();
    harness.session.stop(&mut harness.out);
    assert!(matches!(harness.net()[..], [(_, NetOp::Close(conn))] if conn == harness.conn));
    assert_eq!(
        (harness.session.deadline(), harness.session.is_synced(), harness.session.cache().len()),
        (Time::NEVER, false, 0)
    );
    harness.event(watch, WatchEvent::Added(node(10, "late")));
    harness.close(CloseReason::Fin);
    assert_eq!(harness.take_outputs(), [""; 0], "late inputs are ignored");
    harness.start();
    harness.open();
    let (id, verb) = harness.request();
    assert!(matches!(verb, Verb::List { fresh: false, .. }));
    harness.respond(id, Body::List { revision: Revision(20), items: vec![node(3, "a")] });
    assert_eq!(harness.take_outputs(), ["+a", "synced"]);
}

#[test]
fn inputs_of_other_connections_are_returned() {
    let mut harness = Harness::new(Harness::config());
    for input in [Input::Wake, Input::Opened(Conn(9)), Input::Closed(Conn(9), CloseReason::Fin)] {
        assert!(harness.session.handle(harness.now, input, &mut harness.out, &mut harness.outputs).is_some());
    }
}
