//! Calls the webhooks of a write: the mutating ones one after another, then all validating ones at
//! once. A call connects to a pod of the webhook, so it fails as any connection does: it is refused
//! if the container has ended, and it times out if the node is dead or cut off.

use std::collections::VecDeque;
use std::sync::Arc;

use clustersim_base::{Cause, Duration, Map, Name, Order, Set, Time, stable_hash};
use clustersim_objects::service::SERVICE_NAME_LABEL;
use clustersim_objects::{Key, Kind, LabelSelector, Labels, Object, Stored};
use clustersim_protocol::wire::api::{Part, Reason, Scope, Verb};
use clustersim_protocol::wire::fact::Subject;
use clustersim_protocol::wire::reasons::{Decision, Detail};
use clustersim_protocol::wire::{Address, ApiError, Conn, Fact, KeepAlive, Outbox, What};

use super::{Access, Match, Operation, Request, Route, Subresource, Webhook, WebhookBehaviour};
use crate::server::Timer;
use crate::{ApiServer, CallFailure, Refusal};

/// The webhooks of a server, and the calls in progress.
#[derive(Clone, Default)]
pub(crate) struct Webhooks {
    /// In the order of their calls. Those that always admit at once are left out.
    all: Vec<Arc<Webhook>>,
    /// By the number of the write.
    reviews: Map<u64, Review>,
    calls: Map<u64, Call>,
    /// The calls that are connecting.
    dials: Map<Conn, u64>,
    /// The number of calls so far.
    count: u64,
    /// The webhooks whose latest call failed, with their configurations.
    failing: Set<(Key, Name)>,
}

/// A write that waits for webhooks.
#[derive(Clone)]
struct Review {
    /// The webhooks that have not been called yet.
    left: VecDeque<Arc<Webhook>>,
    /// The number of calls in progress.
    open: usize,
    /// The labels of the object, for behaviours.
    labels: Labels,
    error: Option<ApiError>,
}

#[derive(Clone)]
struct Call {
    write: u64,
    webhook: Arc<Webhook>,
    behaviour: Option<WebhookBehaviour>,
    /// While it is connecting: the connection, and the address and port of the pod.
    dial: Option<(Conn, String)>,
}

/// What the rules of webhooks see of a write to an object of this kind.
pub(crate) fn access(verb: &Verb, kind: Kind) -> Access {
    let update = |part: Part| match part {
        Part::Main => (Operation::Update, Subresource::None),
        Part::Status => (Operation::Update, Subresource::Status),
        Part::Resize => (Operation::Update, Subresource::Resize),
        Part::EphemeralContainers => (Operation::Update, Subresource::EphemeralContainers),
        Part::Approval => (Operation::Update, Subresource::Approval),
        Part::Scale => (Operation::Update, Subresource::Scale),
        Part::Finalize => (Operation::Update, Subresource::Finalize),
    };
    let (operation, subresource) = match verb {
        Verb::Create { .. } => (Operation::Create, Subresource::None),
        Verb::Update { part, .. } | Verb::Patch { part, .. } => update(*part),
        // All other submissions have become typed verbs.
        Verb::Submit(submission) => update(submission.part),
        Verb::Delete { .. } => (Operation::Delete, Subresource::None),
        Verb::Bind { .. } => (Operation::Create, Subresource::Binding),
        Verb::Evict { .. } => (Operation::Create, Subresource::Eviction),
        Verb::Get { .. }
        | Verb::List { .. }
        | Verb::ListAt { .. }
        | Verb::Watch { .. }
        | Verb::CancelWatch { .. }
        | Verb::Counted(_) => {
            unreachable!("{verb:?} is not a write")
        }
    };
    Access { operation, kind, subresource }
}

impl Webhooks {
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn cover(&self, access: Access) -> bool {
        self.all.iter().any(|webhook| webhook.matcher.covers(access))
    }
}

impl ApiServer {
    /// Reads the webhooks or the policies again, if objects of this kind configure them.
    pub(crate) fn configure_webhooks(&mut self, changed: Kind) {
        self.configure_policies(changed);
        if !Webhook::is_configured_by(changed) {
            return;
        }
        let kinds = self.config.kinds.iter().filter(|kind| Webhook::is_configured_by(**kind));
        let all = kinds.flat_map(|kind| self.cache(*kind).objects()).flat_map(|it| Webhook::all_of(&it.object));
        let mut all: Vec<_> = all.filter(|it| self.config.admission.can_hold_up(it)).map(Arc::new).collect();
        all.order_by_key(|webhook| !webhook.is_mutating);
        self.webhooks.all = all;
        self.configure_outside_webhooks();
    }

    /// Calls the webhooks that match a write, and then continues or refuses it. `versions` are the
    /// new and the old one. Returns false, and does nothing, if no webhook matches.
    pub(crate) fn call_webhooks(
        &mut self,
        now: Time,
        number: u64,
        versions: (&Object, Option<&Stored>),
        out: &mut Outbox,
    ) -> bool {
        let labels = [versions.0, versions.1.map_or(versions.0, |old| &*old.object)].map(|it| &*it.meta().labels);
        let write = &self.writes[&number];
        let (key, access) = (&write.key, access(&write.verb, write.key.kind()));
        if !self.webhooks.cover(access) {
            return false;
        }
        let namespace = self.seen(number, &Key::new(Kind::Namespace, "", key.namespace()));
        let namespace = namespace.filter(|it| self.config.admission.knows_labels_of(&it.meta().name));
        let namespace_labels = namespace.map(|namespace| &*namespace.meta().labels);
        let request = Request { access, namespace: key.namespace(), name: key.name(), labels, namespace_labels };
        let matching = self.webhooks.all.iter().filter(|webhook| webhook.matcher.matches(&request) == Match::Yes);
        let matching = matching.cloned().collect();
        let left: VecDeque<_> = match self.with_met_conditions(number, matching, versions) {
            Ok(met) => met.into(),
            Err(error) => {
                self.refuse(number, error, out);
                return true;
            }
        };
        if left.is_empty() {
            return false;
        }
        self.webhooks.reviews.insert(number, Review { left, open: 0, labels: labels[0].clone(), error: None });
        self.continue_review(now, number, out);
        true
    }

    fn review(&mut self, number: u64) -> &mut Review {
        self.webhooks.reviews.get_mut(&number).expect("the write waits for webhooks")
    }

    /// Begins the next calls if none is in progress, or ends the review.
    fn continue_review(&mut self, now: Time, number: u64, out: &mut Outbox) {
        let deadline = self.writes[&number].deadline;
        while self.review(number).open == 0 {
            let review = self.review(number);
            let error = if now >= deadline { Some(Refusal::write_timeout()) } else { review.error.take() };
            if error.is_some() || review.left.is_empty() {
                self.webhooks.reviews.remove(&number);
                return match error {
                    Some(error) => self.refuse(number, error, out),
                    None => self.continue_admitted(now, number, out),
                };
            }
            let together = if review.left[0].is_mutating { 1 } else { review.left.len() };
            review.open = together;
            for webhook in review.left.drain(..together).collect::<Vec<_>>() {
                self.begin_call(now, number, webhook, out);
            }
        }
    }

    fn begin_call(&mut self, now: Time, number: u64, webhook: Arc<Webhook>, out: &mut Outbox) {
        let labels = &self.webhooks.reviews[&number].labels;
        let behaviour = self.config.admission.behaviour(&webhook, now, labels).cloned();
        let (cause, deadline) = (self.writes[&number].cause, self.writes[&number].deadline);
        let (route, routed_by) = self.route(&webhook);
        let limit = deadline.min(now + webhook.timeout);
        self.webhooks.count += 1;
        let id = self.webhooks.count;
        self.webhooks.calls.insert(id, Call { write: number, webhook, behaviour, dial: None });
        out.because(cause);
        match route {
            Err(failure) => {
                out.because(routed_by.or(cause));
                self.end_call(id, Err(failure), out);
            }
            Ok(Route::Outside) => self.reach(now, id, out),
            Ok(Route::Pods(pods)) => {
                // Heartbeats call webhooks too, and must take no draws from the server's stream.
                let (ip, port) = pods[(stable_hash(&id) % pods.len() as u64) as usize];
                let conn = out.dial(Address::Pod(ip), KeepAlive::HTTP2);
                self.webhooks.dials.insert(conn, id);
                self.webhooks.calls.get_mut(&id).expect("the call has begun").dial =
                    Some((conn, format!("{ip}:{port}")));
            }
        }
        if self.webhooks.calls.contains_key(&id) {
            self.arm(limit, Timer::CallEnds(id));
        }
    }

    /// Where a call goes, and the cause of the newest object that decides it.
    fn route(&self, webhook: &Webhook) -> (Result<Route, CallFailure>, Cause) {
        let Some(key) = self.config.admission.simulated_service(webhook) else {
            return (Ok(Route::Outside), Cause::NONE);
        };
        let name = (SERVICE_NAME_LABEL.into(), key.name().into());
        let labels = Some(LabelSelector::of(Labels::from([name])));
        let scope = Scope { labels, ..Scope::namespace(&key.namespace().into()) };
        let slices = self.cache(Kind::EndpointSlice).list(Kind::EndpointSlice, &scope);
        let service = self.cache(Kind::Service).get(key);
        let newest = slices.iter().chain(service).max_by_key(|stored| stored.revision);
        let find = |key: &Key| self.cache(key.kind()).get(key).map(|stored| &*stored.object);
        let route = webhook.route(&find, &mut slices.iter().map(|it| &*it.object));
        (route, newest.map_or(Cause::NONE, |stored| stored.because()))
    }

    /// The call has reached its webhook.
    fn reach(&mut self, now: Time, id: u64, out: &mut Outbox) {
        match &self.webhooks.calls[&id].behaviour {
            Some(it) if it.has_bad_certificate => self.end_call(id, Err(CallFailure::BadCertificate), out),
            Some(it) if it.answers_after > Duration::ZERO => self.arm(now + it.answers_after, Timer::CallAnswered(id)),
            _ => self.end_call(id, Ok(()), out),
        }
    }

    /// A connection is open, or has failed. `failure` gets the address that was dialled. A
    /// connection that no call waits for is ignored.
    pub(crate) fn webhook_dialled(
        &mut self,
        now: Time,
        conn: Conn,
        failure: Option<fn(String) -> CallFailure>,
        out: &mut Outbox,
    ) {
        let Some(id) = self.webhooks.dials.remove(&conn) else { return };
        let call = self.webhooks.calls.get_mut(&id).expect("a dial belongs to a call");
        let (number, (_, address)) = (call.write, call.dial.take().expect("the call is connecting"));
        if let Some(failure) = failure {
            self.end_call(id, Err(failure(address)), out);
        } else {
            out.close(conn);
            self.reach(now, id, out);
        }
        self.continue_review(now, number, out);
    }

    /// A slow webhook answers, or the time of a call is over. The call may have ended before.
    pub(crate) fn call_due(&mut self, now: Time, id: u64, result: Result<(), CallFailure>, out: &mut Outbox) {
        let Some(number) = self.webhooks.calls.get(&id).map(|call| call.write) else { return };
        out.because(self.writes[&number].cause);
        self.end_call(id, result, out);
        self.continue_review(now, number, out);
    }

    /// `result` says whether the webhook has answered.
    fn end_call(&mut self, id: u64, result: Result<(), CallFailure>, out: &mut Outbox) {
        let Call { write, webhook, behaviour, dial } =
            self.webhooks.calls.remove(&id).expect("the call is in progress");
        if let Some((conn, _)) = dial {
            self.webhooks.dials.remove(&conn);
            out.close(conn);
        }
        let name = webhook.name.clone();
        let failed = |failure| Refusal::WebhookFailed { webhook: name.clone(), url: webhook.url.clone(), failure };
        let failure = result.err().map(failed);
        self.report(&webhook, failure.as_ref(), out);
        let error = match failure {
            Some(failure) => webhook.fails_closed.then_some((Reason::WebhookFailed, failure)),
            None => behaviour
                .and_then(|behaviour| behaviour.denial)
                .map(|(reason, message)| (reason, Refusal::WebhookDenied { webhook: name, message })),
        };
        let review = self.review(write);
        review.open -= 1;
        if review.error.is_none() {
            review.error = error.map(|(reason, refusal)| ApiError::new(reason, refusal.to_string()));
        }
    }

    /// Records when a webhook begins to fail, and when it answers again. With `Ignore`, nothing
    /// else shows it.
    fn report(&mut self, webhook: &Webhook, failure: Option<&Refusal>, out: &mut Outbox) {
        let id = (webhook.configuration.clone(), webhook.name.clone());
        let text = match failure {
            None if self.webhooks.failing.remove(&id) => format!("the webhook {} answers again", webhook.name),
            Some(failure) if self.webhooks.failing.insert(id) => {
                let effect = if webhook.fails_closed { "are refused" } else { "go on without it" };
                format!("{}; its requests {effect}", failure.cause())
            }
            _ => return,
        };
        if out.cause().is_heartbeat() {
            out.because(Cause::NONE);
        }
        let subject = Subject::Object(webhook.configuration.clone());
        let refusal = failure.filter(|_| webhook.fails_closed).map(|it| Name::from(it.to_string()));
        let blocked = ["kube-system", "kube-node-lease"].into_iter().filter(|_| refusal.is_some());
        let blocks_leases_in = blocked.filter(|it| self.reviews_leases(webhook, it)).map(Name::new).collect();
        let (name, refusal) = (webhook.name.clone(), refusal.unwrap_or_default());
        let detail = Detail::Decision(Decision::Webhook { name, refusal, blocks_leases_in });
        out.record(Fact::new(subject, What::decided(text)).with(detail));
    }

    /// Whether the webhook is called for the renewals of the Leases in this namespace.
    fn reviews_leases(&self, webhook: &Webhook, namespace: &str) -> bool {
        let access = Access { operation: Operation::Update, kind: Kind::Lease, subresource: Subresource::None };
        let stored = self.cache(Kind::Namespace).get(&Key::new(Kind::Namespace, "", namespace));
        let (none, namespace_labels) = (Labels::default(), stored.map(|it| &*it.object.meta().labels));
        let request = Request { access, namespace, name: "", labels: [&none; 2], namespace_labels };
        webhook.matcher.matches(&request) == Match::Yes
    }
}
