//! The way from request handlers into the simulation.
//!
//! A [`Link`] only queues inputs and wakes the clock. The simulation itself runs in
//! [`Session::turn`], so a handler that is dropped leaves nothing half done.

use std::cell::{OnceCell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};

use clustersim_base::{Duration, Revision, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::ApiError;
use clustersim_protocol::wire::api::{Body, Reason, Scope, Verb, WatchEvent};
use clustersim_protocol::wire::user::{MASTERS, UserInfo};
use clustersim_simulator::host::sim::Run;
use tokio::sync::{Notify, oneshot};

use crate::session::{Pending, Session, Simulation};

/// The most changes that wait for the reader of a watch. The initial objects don't count.
const BACKLOG_MAX: usize = 10_000;
/// The timeout of a watch that has none. The API server's own would end it within moments on a fast
/// clock.
const LASTING: Duration = Duration::from_secs(366 * 24 * 3600);

/// A handle of the served run. It is cheap to clone.
pub(crate) struct Link<R: Simulation = Run>(pub Rc<Shared<R>>);

impl<R: Simulation> Clone for Link<R> {
    fn clone(&self) -> Link<R> {
        Link(self.0.clone())
    }
}

pub(crate) struct Shared<R: Simulation> {
    pub session: RefCell<Session<R>>,
    /// Wakes the clock.
    pub bell: Notify,
    /// A client has asked the server to end.
    pub end_request: Notify,
    pub logs: RefCell<crate::logs::Index>,
    pub failed_attaches: RefCell<crate::exec::FailedAttaches>,
    /// The certificate that clients find in `kube-root-ca.crt`.
    pub authority: RefCell<String>,
    /// The certificate that the webhooks on this machine have got, in DER.
    pub webhook_certificate: OnceCell<Vec<u8>>,
}

impl<R: Simulation> Link<R> {
    pub(crate) fn new(session: Session<R>) -> Link<R> {
        let [bell, end_request] = [(); 2].map(|()| Notify::new());
        let session = RefCell::new(session);
        let (logs, failed_attaches, authority, webhook_certificate) = Default::default();
        Link(Rc::new(Shared { session, bell, end_request, logs, failed_attaches, authority, webhook_certificate }))
    }

    /// Reads the state of the run. `read` must not use the link.
    pub fn inspect<T>(&self, read: impl FnOnce(&R) -> T) -> T {
        read(&self.0.session.borrow().run)
    }

    pub fn now(&self) -> Time {
        self.0.session.borrow().now()
    }

    /// The number of rewinds and resets so far.
    pub fn epoch(&self) -> u64 {
        self.0.session.borrow().epoch
    }

    /// Ends the server.
    pub fn stop(&self) {
        self.change(|session| session.is_stopped = true);
    }

    /// Changes the session, and wakes the clock.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut Session<R>) -> T) -> T {
        self.0.bell.notify_one();
        change(&mut self.0.session.borrow_mut())
    }
}

impl Link {
    /// Sends a request that is not a watch to the simulated API server. The result is never
    /// [`Body::Error`]. If the future is dropped, the request still takes effect.
    pub async fn ask(&self, verb: Verb) -> Result<Body, ApiError> {
        let (sender, answer) = oneshot::channel();
        self.change(|session| session.queue(Pending::Ask(verb, sender)))?;
        match answer.await {
            Ok(Body::Error(error)) => Err(error),
            Ok(body) => Ok(body),
            Err(_) => Err(ApiError::new(Reason::ServiceUnavailable, "the server does not take this request")),
        }
    }

    /// Names the sender of the read that the caller queues next, before it yields. Priority and
    /// Fairness needs that, so a run without it keeps no such line in its journal.
    pub fn read_as(&self, user: &UserInfo) -> &Link {
        if self.inspect(|run| run.plan.timings.apiserver.capacity.is_some()) && !user.is_in(MASTERS) {
            // The read itself will fail, too.
            _ = self.change(|session| session.queue(Pending::Reader(user.clone())));
        }
        self
    }

    /// Starts a watch. `timeout` is virtual time, and zero means none.
    pub fn watch(&self, kind: Kind, scope: Scope, from: Revision, timeout: Duration) -> Result<Watch, ApiError> {
        let timeout = if timeout == Duration::ZERO { LASTING } else { timeout.min(LASTING) };
        let inbox = Rc::new(RefCell::new(Inbox::default()));
        self.change(|session| {
            inbox.borrow_mut().begun_at = session.run.engine.actors.revision();
            session.queue(Pending::Watch(Verb::Watch { kind, scope, from, timeout }, inbox.clone()))
        })?;
        Ok(Watch { link: self.clone(), inbox })
    }

    pub fn versions(&self) -> Versions {
        self.0.session.borrow().clients.versions
    }
}

/// The events of a watch that its reader has not taken yet.
#[derive(Default)]
pub(crate) struct Inbox {
    /// The id of the request, from its start to its end.
    pub id: Option<u64>,
    /// The newest revision when the watch began, and the number of objects up to it that were sent.
    begun_at: Revision,
    initial: usize,
    events: VecDeque<WatchEvent>,
    waker: Option<Waker>,
}

impl Inbox {
    /// Adds an event. Returns false if the watch has ended, by this event or because its reader is
    /// too slow.
    pub fn push(&mut self, mut event: WatchEvent) -> bool {
        self.initial += usize::from(matches!(&event, WatchEvent::Added(stored) if stored.revision <= self.begun_at));
        if self.events.len() >= BACKLOG_MAX + self.initial {
            event = WatchEvent::End(None);
        }
        if let (WatchEvent::Bookmark(_), Some(WatchEvent::Bookmark(_))) = (&event, self.events.back()) {
            self.events.pop_back();
        }
        let goes_on = !matches!(event, WatchEvent::End(_));
        self.events.push_back(event);
        self.waker.take().into_iter().for_each(Waker::wake);
        goes_on
    }

    /// Ends the watch at once, without the events that wait.
    pub fn abort(&mut self, error: ApiError) {
        self.id = None;
        self.events.clear();
        self.push(WatchEvent::End(Some(error)));
    }

    fn pop(&mut self) -> Option<WatchEvent> {
        match self.events.front()? {
            end @ WatchEvent::End(_) => Some(end.clone()),
            _ => self.events.pop_front(),
        }
    }
}

/// An open watch. Dropping it cancels it.
pub(crate) struct Watch {
    link: Link,
    inbox: Rc<RefCell<Inbox>>,
}

impl Watch {
    /// The next event. [`WatchEvent::End`] is the last one, and is repeated. No event is lost if
    /// the future is dropped.
    pub async fn next(&mut self) -> WatchEvent {
        poll_fn(|context| {
            let mut inbox = self.inbox.borrow_mut();
            inbox.waker = Some(context.waker().clone());
            inbox.pop().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// The next event, if it has arrived.
    pub fn try_next(&mut self) -> Option<WatchEvent> {
        self.inbox.borrow_mut().pop()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        // A session that has ended has no watches.
        _ = self.link.change(|session| session.queue(Pending::Cancel(self.inbox.clone())));
    }
}

/// Converts between the revisions of the simulated etcd and the resourceVersions of clients. They
/// differ after a rewind, so that no resourceVersion is used twice.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Versions {
    /// The highest resourceVersion before the last rewind.
    pub(crate) offset: u64,
}

impl Versions {
    pub fn outward(self, revision: Revision) -> u64 {
        if revision == Revision::ZERO { 0 } else { revision.0.saturating_add(self.offset) }
    }

    /// `None` for a version from before the last rewind.
    pub fn inward(self, version: u64) -> Option<Revision> {
        (version == 0 || version > self.offset).then(|| Revision(version.saturating_sub(self.offset)))
    }
}
