//! The actor through which programs outside of the simulation use the Kubernetes API.
//!
//! It forwards their requests over one connection to the load balancer, and collects the answers.
//! It has no rate limit and repeats nothing, because those programs have their own. A lost
//! connection fails the requests that were sent on it and ends its watches.
//!
//! Invariant: each request gets exactly one answer, and each watch ends with exactly one
//! [`WatchEvent::End`] unless it is cancelled.

use std::sync::Arc;

use clustersim_base::{Agenda, Cause, Duration, SortedMap, Time};
use clustersim_objects::Kind;
use clustersim_protocol::wire::api::{Body, Part, Reason, Verb, WatchEvent};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::load::Sender;
use clustersim_protocol::wire::submission::{Change, Submission};
use clustersim_protocol::wire::user::UserInfo;
use clustersim_protocol::wire::{
    Actor, Address, ApiError, ApiRequest, ApiResponse, ClientMessage, Conn, Fact, Input, KeepAlive, Message, Outbox,
    What,
};

/// The time after which a request fails (kube-apiserver's `--request-timeout`).
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The actor. Call [`Outside::send`] between two events, and then read its deadline again.
#[derive(Clone, Default)]
pub struct Outside {
    link: Link,
    /// The number of requests so far, which is the id of the last one.
    count: u64,
    /// Requests that the next wake-up takes.
    inbox: Vec<ApiRequest>,
    /// Requests that wait for the connection.
    unsent: SortedMap<u64, (Verb, Cause)>,
    open: SortedMap<u64, Open>,
    deadlines: Agenda,
    answers: Vec<ApiResponse>,
    /// The fact of the latest write that has one.
    pub last_write: Cause,
    /// The requests in `inbox` that a replay has marked.
    marks: SortedMap<u64, ReplayMark>,
    /// The senders of the reads that are not sent yet, unless it is the administrator.
    readers: SortedMap<u64, Arc<Sender>>,
}

#[derive(Default, Clone, Copy)]
enum Link {
    #[default]
    Idle,
    Dialing(Conn),
    Open(Conn),
}

/// How the replay of a journal keeps the old outcome of a write.
#[derive(Clone, Copy)]
pub enum ReplayMark {
    /// The write is recorded, but sent as a dry run.
    Refused,
    /// The write is sent again. It is already recorded, with this fact.
    Repeated(Cause),
}

/// A request without its last answer.
#[derive(Clone)]
struct Open {
    is_watch: bool,
    deadline: Time,
}

impl Outside {
    /// Takes a request, and returns its id. Requests are numbered from 1.
    pub fn send(&mut self, verb: Verb) -> u64 {
        self.count += 1;
        self.inbox.push(ApiRequest::new(self.count, verb));
        self.count
    }

    pub fn send_next_as(&mut self, user: UserInfo) {
        self.readers.insert(self.count + 1, Arc::new(Sender { client: user.username.clone(), user }));
    }

    /// Marks a request that was just taken.
    pub fn mark(&mut self, id: u64, mark: ReplayMark) {
        self.marks.insert(id, mark);
    }

    /// Removes and returns the answers and watch events so far, in order.
    pub fn take_answers(&mut self) -> Vec<ApiResponse> {
        std::mem::take(&mut self.answers)
    }

    pub fn has_answers(&self) -> bool {
        !self.answers.is_empty()
    }

    /// Whether the newest answer is no event of a watch.
    pub fn has_answered_request(&self) -> bool {
        self.answers.last().is_some_and(|answer| !matches!(answer.body, Body::Watch(_)))
    }

    /// The ids of the watches that have not ended.
    pub fn watches(&self) -> Vec<u64> {
        self.open.iter().filter(|(_, open)| open.is_watch).map(|(id, _)| *id).collect()
    }

    fn begin(&mut self, now: Time, ApiRequest { id, mut verb, .. }: ApiRequest, out: &mut Outbox) {
        out.because(Cause::NONE);
        if let Verb::CancelWatch { watch } = verb {
            let is_unsent = self.unsent.contains_key(&watch);
            if self.close(watch).is_some() && !is_unsent {
                self.write(id, verb, out);
            }
            return;
        }
        let mark = self.marks.remove(&id);
        if let Some(ReplayMark::Repeated(cause)) = mark {
            out.because(cause);
        } else if let Verb::Submit(submission) = &verb
            && let Some(text) = intent(submission)
        {
            self.last_write = out.record(Fact::new(Subject::Actor(Address::Outside), What::decided(text)));
        }
        if let (Some(ReplayMark::Refused), Verb::Submit(submission)) = (mark, &mut verb) {
            submission.is_dry_run = true;
        }
        let deadline = now + TIMEOUT;
        self.open.insert(id, Open { is_watch: matches!(verb, Verb::Watch { .. }), deadline });
        self.deadlines.insert(deadline, id);
        self.write(id, verb, out);
    }

    fn write(&mut self, id: u64, verb: Verb, out: &mut Outbox) {
        let Link::Open(conn) = self.link else {
            self.unsent.insert(id, (verb, out.cause()));
            if let Link::Idle = self.link {
                self.link = Link::Dialing(out.dial(Address::ApiBalancer, KeepAlive::HTTP2));
            }
            return;
        };
        // From here on, the server keeps the deadline of a watch.
        if let Some(open) = self.open.get_mut(&id).filter(|open| open.is_watch) {
            self.deadlines.remove(std::mem::replace(&mut open.deadline, Time::NEVER), id);
        }
        let request = ApiRequest { sender: self.readers.remove(&id), ..ApiRequest::new(id, verb) };
        out.write(conn, Message::ApiRequest(Box::new(request)));
    }

    fn close(&mut self, id: u64) -> Option<Open> {
        let open = self.open.remove(&id)?;
        self.unsent.remove(&id);
        self.readers.remove(&id);
        if open.deadline != Time::NEVER {
            self.deadlines.remove(open.deadline, id);
        }
        Some(open)
    }

    fn answer(&mut self, id: u64, body: Body) {
        let goes_on = matches!(&body, Body::Watch(event) if !matches!(event, WatchEvent::End(_)));
        if goes_on && self.open.contains_key(&id) {
            self.answers.push(ApiResponse { id, body });
        } else if let Some(open) = self.close(id) {
            let body = match body {
                Body::Error(error) if open.is_watch => Body::Watch(WatchEvent::End(Some(error))),
                body => body,
            };
            self.answers.push(ApiResponse { id, body });
        }
    }

    fn disconnected(&mut self) {
        self.link = Link::Idle;
        let open: Vec<(u64, bool)> = self.open.iter().map(|(id, open)| (*id, open.is_watch)).collect();
        for (id, is_watch) in open {
            let body = if self.unsent.contains_key(&id) {
                Body::Error(ApiError::new(Reason::ServiceUnavailable, "no API server of the cluster is reachable"))
            } else if is_watch {
                Body::Watch(WatchEvent::End(None))
            } else {
                Body::Error(ApiError::new(Reason::ConnectionLost, "the connection to the API server was lost"))
            };
            self.answer(id, body);
        }
    }
}

impl Actor for Outside {
    type Message = ClientMessage;

    fn step(&mut self, now: Time, input: Input<ClientMessage>, out: &mut Outbox) {
        match input {
            Input::Opened(conn) => {
                self.link = Link::Open(conn);
                for (id, (verb, cause)) in std::mem::take(&mut self.unsent) {
                    out.because(cause);
                    self.write(id, verb, out);
                }
            }
            Input::Refused(conn) | Input::Closed(conn, _) => {
                if matches!(self.link, Link::Dialing(own) | Link::Open(own) if own == conn) {
                    self.disconnected();
                }
            }
            Input::Data(_, response) => self.answer(response.id, response.body),
            Input::Wake => {
                while let Some((_, id)) = self.deadlines.pop_due(now) {
                    if let Some(open) = self.open.get_mut(&id) {
                        open.deadline = Time::NEVER;
                    }
                    let message = "Timeout: request did not complete within the allotted timeout";
                    self.answer(id, Body::Error(ApiError::new(Reason::Timeout, message)));
                }
                for request in std::mem::take(&mut self.inbox) {
                    self.begin(now, request, out);
                }
            }
            Input::Boot(_)
            | Input::Accepted(..)
            | Input::Blocked(_)
            | Input::Writable(_)
            | Input::Synced(_)
            | Input::Container(_)
            | Input::Done(_) => {}
        }
    }

    fn deadline(&self) -> Time {
        if self.inbox.is_empty() { self.deadlines.next() } else { Time::ZERO }
    }
}

/// The text of the fact that causes a write: `kubectl asked to create Deployment default/web`.
/// `None` for dry runs, Leases and Events, which would only fill the record.
pub fn intent(Submission { key, part, change, manager, is_dry_run, .. }: &Submission) -> Option<String> {
    let kind = key.kind();
    if *is_dry_run || kind == Kind::Lease || (kind.name(), kind.group()) == ("Event", "") {
        return None;
    }
    let mut name = key.name();
    let verb = match change {
        Change::Create(document) => {
            let names = ["name", "generateName"].map(|field| document["metadata"][field].as_str().unwrap_or_default());
            name = names.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
            "create"
        }
        Change::Replace(_) => "update",
        Change::Patch(_) => "patch",
        Change::Apply { .. } => "apply",
        Change::Delete(_) => "delete",
        Change::Bind(_) => "bind",
        Change::Evict(_) => "evict",
    };
    let part = match part {
        Part::Main => "",
        Part::Status => "the status of ",
        Part::Approval => "the approval of ",
        Part::Scale => "the scale of ",
        Part::Finalize => "the finalizers of ",
        Part::Resize => "the resources of ",
        Part::EphemeralContainers => "the ephemeral containers of ",
    };
    let client = if manager.is_empty() { "unknown" } else { manager };
    let slash = if key.namespace().is_empty() { "" } else { "/" };
    // The server has not checked the lengths yet.
    Some(format!("{client:.128} asked to {verb} {part}{kind} {:.63}{slash}{name:.253}", key.namespace()))
}
