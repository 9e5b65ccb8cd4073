//! A served cluster: its requests and watches, and how the session drives it.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::rc::Rc;

use clustersim_base::{Digest, Duration, Name, Revision, SortedMap, Time};
use clustersim_objects::{Key, Kind};
use clustersim_protocol::wire::api::{Body, Reason, Verb, WatchEvent};
use clustersim_protocol::wire::{ApiError, ApiResponse};
use clustersim_scenario::journal::Entry;
use clustersim_simulator::docker::HostsRun;
use clustersim_simulator::engine::Options;
use clustersim_simulator::engine::plan::{
    ContainerCrash, Containers, Fault, NewBehaviour, OutsideInput, Plan, Unready,
};
use clustersim_simulator::engine::record::Record;
use clustersim_simulator::host::sim::Run;
use clustersim_simulator::host::sim::world::{FaultOf, joint_digest};
use serde_json::Value;
use tokio::sync::oneshot;
use tokio::task::spawn_local;

use super::calls::Calls;
use super::token_secrets::TokenSecrets;
use super::troubles::Troubles;
use super::{Entrance, FaultStatus, INSTANTS, Session, Simulation, Waiting, drains};
use crate::clock::Activity;
use crate::docker;
use crate::http::{Failure, Listener};
use crate::link::{Inbox, Link, Versions};
use crate::server::PrivateFile;
use crate::steady::Steadiness;

/// How much longer than planned the warm-up may take. A fault may keep a node from getting ready.
const WARM_UP_SLACK: Duration = Duration::from_secs(30);
/// The time in which the start of a watch, or the event of a write, reaches the client.
pub(super) const ROUND_TRIP: Duration = Duration::from_millis(20);
/// The most nodes that Kubernetes supports.
const NODES_MAX: usize = 5000;
/// The most samples that the live page gets.
const MOST_SAMPLES: usize = 2_000;

/// An input that the next turn passes to the simulation.
pub(crate) enum Pending {
    /// The sender of the read that follows.
    Reader(clustersim_protocol::wire::user::UserInfo),
    Ask(Verb, oneshot::Sender<Body>),
    Watch(Verb, Rc<RefCell<Inbox>>),
    Cancel(Rc<RefCell<Inbox>>),
}

/// What a session keeps for the clients of a cluster.
pub(crate) struct Clients {
    pub versions: Versions,
    pub calls: Calls,
    pub troubles: Troubles,
    docker: docker::Clients,
    pub(super) token_secrets: TokenSecrets,
    /// The highest revision so far. A restore of etcd lowers the current one.
    highest: Revision,
    steadiness: Steadiness,
    /// The nodes that the page drains, each with the time of its next evictions.
    pub(super) drains: SortedMap<Name, Time>,
    pending: VecDeque<Pending>,
    pub(super) asked: SortedMap<u64, (oneshot::Sender<Body>, Option<Activity>)>,
    watches: SortedMap<u64, Rc<RefCell<Inbox>>>,
}

impl Simulation for Run {
    type Clients = Clients;

    /// Without it, each message inside the cluster would wait for a timer of the operating system.
    const LEAD: Duration = Duration::from_millis(200);

    fn begin(plan: Plan, options: Options) -> Run {
        Run::new(plan, options)
    }

    /// Simulates until the API answers and the nodes are ready.
    fn welcome(&mut self, listener: &Listener) -> Clients {
        let planned = self.plan.start + self.plan.warm_up();
        self.run_until(planned);
        while !is_ready(self) && self.now() < planned + WARM_UP_SLACK && self.violation().is_none() {
            self.run_until(self.now() + Duration::from_millis(100));
        }
        let token_secrets = TokenSecrets::new(listener.credentials(), &self.plan);
        let (versions, calls, highest, steadiness, drains, pending, asked, watches) = Default::default();
        let docker = self.hosts_mut().map(|hosts| hosts.welcome(listener)).unwrap_or_default();
        Clients {
            troubles: Troubles::default(),
            docker,
            versions,
            calls,
            token_secrets,
            highest,
            steadiness,
            drains,
            pending,
            asked,
            watches,
        }
    }

    fn open(link: &Link, listener: Listener, folder: &Path) -> io::Result<Entrance> {
        let kubeconfig =
            PrivateFile::write(folder.canonicalize()?.join(crate::server::KUBECONFIG_FILE), &listener.kubeconfig())?;
        let (address, variables) = (listener.url(), vec![("KUBECONFIG".to_owned(), kubeconfig.0.clone().into())]);
        let mut entrance = Entrance { address, variables, files: vec![kubeconfig] };
        if link.inspect(|run| run.hosts().is_some()) {
            let of_hosts = docker::sockets::open(link, folder, &listener.kubeconfig())?;
            entrance.address += &format!(" and {}", of_hosts.address);
            entrance.variables.extend(of_hosts.variables);
            entrance.files.extend(of_hosts.files);
        }
        link.0.authority.replace(listener.authority());
        spawn_local(crate::api::serve(listener, link.clone()));
        Ok(entrance)
    }

    fn now(&self) -> Time {
        self.engine.now()
    }

    fn next_event(&mut self) -> Time {
        Run::next_event(self)
    }

    fn advance(&mut self, until: Time) {
        self.run_some(until, INSTANTS);
    }

    fn complete_instant(&mut self) {
        self.pass_time(self.now());
    }

    fn feed(&mut self, at: Time, input: OutsideInput) -> u64 {
        Run::feed(self, at, input)
    }

    fn drop_answers(&mut self) {
        Run::drop_answers(self);
    }

    fn violation(&self) -> Option<&str> {
        self.engine
            .recorder
            .violations
            .first()
            .map(|breach| breach.message.as_str())
            .or_else(|| self.hosts()?.overrun())
    }

    fn fact_count(&self) -> usize {
        self.engine.recorder.facts().len() + self.hosts().map_or(0, Simulation::fact_count)
    }

    fn faults(&self) -> Vec<FaultStatus<'_>> {
        let mut own = self.engine.faults().map(|fault| FaultStatus {
            at: fault.at,
            until: fault.ends(),
            ends: fault.fault.ends(),
            is_cancelled: fault.is_cancelled(),
            description: fault.description.as_str(),
        });
        let mut of_hosts = self.hosts().into_iter().flat_map(Simulation::faults);
        self.fault_numbers()
            .into_iter()
            .filter_map(|owner| match owner {
                FaultOf::Cluster(_) => own.next(),
                FaultOf::Hosts(_) => of_hosts.next(),
            })
            .collect()
    }

    fn check_targets(&self, faults: &OutsideInput) -> Result<(), String> {
        let OutsideInput::Faults(plans) = faults else {
            return self.hosts().map_or(Ok(()), |hosts| hosts.check_targets(faults));
        };
        for plan in plans {
            let (Fault::ContainerCrash(ContainerCrash { on, .. })
            | Fault::NewBehaviour(NewBehaviour { on, .. })
            | Fault::Unready(Unready { on })) = &plan.fault
            else {
                continue;
            };
            let pod = self.engine.actors.observer().get(&Key::new(Kind::Pod, &on.namespace, &on.workload));
            if let Some(refusal) = pod.and_then(|pod| Containers::refusal_of(&pod.object)) {
                return Err(refusal);
            }
        }
        Ok(())
    }

    fn hosts(&self) -> Option<&HostsRun> {
        Run::hosts(self)
    }

    fn hosts_mut(&mut self) -> Option<&mut HostsRun> {
        Run::hosts_mut(self)
    }

    fn cluster(&self) -> Option<&Run> {
        Some(self)
    }

    fn docker_clients(clients: &mut Clients) -> &mut docker::Clients {
        &mut clients.docker
    }

    fn named_in(&self, fault: &Value) -> Vec<Key> {
        let text = fault.to_string();
        let is_named = |key: &Key| (key.kind().is_workload() || key.kind() == Kind::Pod) && text.contains(key.name());
        let named = self.engine.actors.observer().truth().select(|stored| is_named(&stored.key));
        let added = self.nodes().skip(self.plan.nodes.len()).map(|node| &node.shape.name);
        let added = added.filter(|name| text.contains(name.as_str()) && self.engine.actors.cloud.has(name));
        named.iter().map(|stored| stored.key.clone()).chain(added.map(|name| Key::node(name))).collect()
    }

    fn finish(self) -> Record {
        Run::finish(self)
    }

    fn waiting(session: &Session) -> Waiting {
        let Waiting { has_requests, streams } = session.clients.docker.waiting();
        Waiting {
            has_requests: has_requests || !session.clients.asked.is_empty(),
            streams: streams + session.clients.watches.len(),
        }
    }

    fn feed_pending(session: &mut Session) {
        session.feed_pending();
        docker::feed_pending(session);
    }

    fn deliver(session: &mut Session) -> Time {
        session.deliver();
        docker::deliver(session);
        session.continue_token_secrets().min(session.continue_drains())
    }

    fn hold(session: &Session) -> Option<Time> {
        session.awaits_webhook().then(|| session.held_for_webhook())
    }

    fn after_turn(link: &Link, session: &mut Session) {
        for call in std::mem::take(&mut session.clients.calls.new) {
            spawn_local(crate::webhooks::perform(link.clone(), session.epoch, call));
        }
    }

    fn is_steady(session: &mut Session) -> bool {
        session.clients.steadiness.is_steady(&session.run)
            && session.run.hosts().is_none_or(|hosts| docker::unrest(hosts).next().is_none())
    }

    fn unrest(session: &mut Session) -> Vec<String> {
        let mut all = session.clients.steadiness.unrest(&session.run);
        all.extend(session.run.hosts().into_iter().flat_map(docker::unrest));
        all
    }

    fn await_steady(session: &mut Session, is_over: bool) {
        let now = session.now();
        let next_second = now + Duration::from_secs(1);
        let ignored = if is_over { session.clients.steadiness.ignored.start..next_second } else { now..Time::NEVER };
        if is_over {
            session.run.engine.check_stalls();
        }
        session.clients.steadiness.ignore_scheduled_jobs(ignored);
    }

    fn digest(session: &mut Session) -> Digest {
        let own = session.run.engine.recorder.outcome_digest();
        session.run.hosts().map_or(own, |hosts| joint_digest(own, session.clients.docker.digest(hosts)))
    }

    fn add_nodes(session: &mut Session, body: &Value) -> Result<Vec<String>, Failure> {
        let nodes: Vec<_> = session.run.nodes().map(|node| &node.shape).collect();
        let (before, most) = (nodes.len(), NODES_MAX.saturating_sub(nodes.len()) as u64);
        let count = body.get("count").map_or(Some(1), Value::as_u64).filter(|count| (1..=most).contains(count));
        let count = count.ok_or_else(|| Failure::bad_request(format!("\"count\" must be from 1 to {most}")))?;
        let like = match body["like"].as_str().map(|name| name.trim_start_matches("node/")) {
            Some(name) => nodes.iter().find(|node| *node.name == *name).ok_or_else(|| {
                let near = clustersim_manifest::suggestion(name, nodes.iter().map(|node| node.name.as_str()));
                Failure::bad_request(format!("there is no node \"{name:.64}\"{near}"))
            }),
            None => nodes
                .iter()
                .find(|node| node.taints.is_empty())
                .or(nodes.first())
                .ok_or_else(|| Failure::bad_request("the cluster has no node that new ones could be like")),
        };
        let like = like?.name.clone();
        session.clock.last_request = session.now();
        (0..count).for_each(|_| _ = session.feed(Entry::AddNode(like.clone())));
        Ok(session.run.nodes().skip(before).map(|node| node.shape.name.to_string()).collect())
    }

    fn replace(session: &mut Session, run: Run) {
        let message = "the cluster was rewound to an earlier time";
        session.fail_all(&ApiError::new(Reason::ServiceUnavailable, message), &ApiError::new(Reason::Expired, message));
        // A client may have seen a revision whose commit the observer has not seen yet.
        session.clients.versions.offset += session.clients.highest.max(session.run.engine.actors.revision()).0 + 1;
        session.earlier_failures.extend(session.run.failures());
        session.run = run;
        docker::hang_up_all(session);
        session.clients.highest = session.run.engine.actors.revision();
        session.clients.steadiness = Steadiness::default();
        session.clients.troubles = Troubles::default();
        (session.clients.calls.open, session.clients.calls.new) = Default::default();
        session.clients.token_secrets.begin_again();
        for watch in session.run.outside().watches() {
            session.cancel(watch);
        }
    }

    fn drained_nodes(session: &Session) -> Vec<Name> {
        session.drained_nodes()
    }

    fn snapshot(session: &Session) -> Record {
        let mut record = session.run.snapshot(MOST_SAMPLES);
        record.unfinished.extend(session.drained_nodes().iter().map(|node| drains::as_step(&session.run, node)));
        record
    }
}

impl Session {
    pub fn queue(&mut self, pending: Pending) -> Result<(), ApiError> {
        self.check()?;
        self.clients.pending.push_back(pending);
        Ok(())
    }

    fn feed_pending(&mut self) {
        while let Some(pending) = self.clients.pending.pop_front() {
            match pending {
                Pending::Reader(user) => _ = self.feed(Entry::Reader(user)),
                Pending::Ask(verb, sender) => {
                    let activity = activity(&verb);
                    self.clock.note_request(self.now(), activity);
                    // Dropping the sender fails the request.
                    let Some(id) = self.feed(Entry::Request(verb)) else { continue };
                    self.clients.asked.insert(id, (sender, activity));
                }
                Pending::Watch(verb, inbox) => {
                    self.clock.note_request(self.now(), activity(&verb));
                    let Some(id) = self.feed(Entry::Request(verb)) else { continue };
                    inbox.borrow_mut().id = Some(id);
                    self.clients.watches.insert(id, inbox);
                    self.settled_at = self.now() + ROUND_TRIP;
                }
                Pending::Cancel(inbox) => {
                    let id = inbox.borrow_mut().id.take();
                    id.into_iter().for_each(|id| self.cancel(id));
                }
            }
        }
    }

    fn cancel(&mut self, watch: u64) {
        self.clients.watches.remove(&watch);
        self.feed(Entry::Request(Verb::CancelWatch { watch }));
    }

    /// Passes the answers of the simulation to those who wait for them.
    fn deliver(&mut self) {
        self.clients.highest = self.clients.highest.max(self.run.engine.actors.revision());
        self.collect_calls();
        let mut too_slow = Vec::new();
        for ApiResponse { id, body } in self.run.outside().take_answers() {
            if let Body::Submitted(done) = &body {
                self.clients.token_secrets.note(&done.stored.key);
            }
            if let Some((sender, activity)) = self.clients.asked.remove(&id) {
                // Clients poll discovery for a new kind, and that lets no time pass.
                if let Body::Submitted(done) = &body
                    && (!self.clients.watches.is_empty() || done.stored.key.kind() == Kind::DEFINITION)
                {
                    self.settled_at = self.now() + ROUND_TRIP;
                }
                self.clock.note_answer(activity);
                _ = sender.send(body);
            } else if let (Some(inbox), Body::Watch(event)) = (self.clients.watches.get(&id).cloned(), body) {
                let mut inbox = inbox.borrow_mut();
                let is_end = matches!(event, WatchEvent::End(_));
                if is_news(&event) {
                    self.news_at = self.now();
                    self.clock.note_answer(Some(Activity::Change));
                }
                if !inbox.push(event) {
                    inbox.id = None;
                    self.clients.watches.remove(&id);
                    too_slow.extend((!is_end).then_some(id));
                }
            }
        }
        match self.check() {
            Ok(()) => too_slow.into_iter().for_each(|id| self.cancel(id)),
            Err(error) => self.fail_all(&error, &error),
        }
    }

    /// Answers all requests and ends all watches with an error.
    fn fail_all(&mut self, of_requests: &ApiError, of_watches: &ApiError) {
        let mut senders: Vec<_> =
            std::mem::take(&mut self.clients.asked).into_values().map(|(sender, _)| sender).collect();
        let mut inboxes: Vec<_> = std::mem::take(&mut self.clients.watches).into_values().collect();
        for pending in std::mem::take(&mut self.clients.pending) {
            match pending {
                Pending::Reader(_) => {}
                Pending::Ask(_, sender) => senders.push(sender),
                Pending::Watch(_, inbox) | Pending::Cancel(inbox) => inboxes.push(inbox),
            }
        }
        senders.into_iter().for_each(|sender| _ = sender.send(Body::Error(of_requests.clone())));
        inboxes.iter().for_each(|inbox| inbox.borrow_mut().abort(of_watches.clone()));
        self.clients.drains.clear();
    }
}

fn is_ready(run: &Run) -> bool {
    let node = |name: &str| run.engine.actors.observer().get(&Key::node(name))?.object.as_node();
    // Without the controller that removes the taints of new nodes, these stay.
    let is_ready = |name: &str| node(name).is_some_and(|node| node.is_ready()) || run.plan.imported.is_some();
    run.engine.actors.is_serving() && run.plan.first_nodes().all(|node| is_ready(&node.shape.name))
}

/// What a request says about its client. `None` for Leases, which clients renew all the time.
fn activity(verb: &Verb) -> Option<Activity> {
    let (kind, activity) = match verb {
        Verb::Get { key, .. } => (key.kind(), Activity::Read),
        Verb::List { kind, .. } | Verb::ListAt { kind, .. } | Verb::Watch { kind, .. } => (*kind, Activity::Read),
        Verb::Submit(submission) => (submission.key.kind(), Activity::Change),
        _ => return None,
    };
    (kind != Kind::Lease).then_some(activity)
}

/// Whether a client may want to act on an event.
fn is_news(event: &WatchEvent) -> bool {
    match event {
        WatchEvent::Added(stored) | WatchEvent::Modified(stored) | WatchEvent::Deleted(stored) => {
            stored.key.kind() != Kind::Lease && !stored.cause.is_heartbeat()
        }
        WatchEvent::Bookmark(_) => false,
        WatchEvent::End(_) => true,
    }
}
