//! The process of the node autoscalers. It also stands for the cloud's own controllers, which
//! delete the Nodes of machines that are gone and remove start-up taints.

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, KubernetesVersion, Name, SortedMap, SortedSet, Stream, Time};
use clustersim_objects::{Key, Kind, Node, Object, ServedKinds};
use clustersim_protocol::client::{Cache, Change, Informers, Session, SessionConfig, SessionOutput};
use clustersim_protocol::wire::api::{Body, Scope};
use clustersim_protocol::wire::scaling::{NoNode, Owner, Removal, Stay};
use clustersim_protocol::wire::{Address, ClientMessage, Input, Outbox};

use crate::context::Notes;
use crate::drains::{DrainEnd, Drains, PodEviction};
use crate::edits::{Call, Edits};
use crate::{
    Budgets, Cloud, CloudEvent, Config, Context, Fit, NodeEdit, Policy, ScalingNotice, cluster_autoscaler, karpenter,
};

/// How often the cloud controller manager looks for the machines of nodes that are not Ready
/// (kubernetes/cloud-provider, `--node-monitor-period`).
const NODE_MONITOR_PERIOD: Duration = Duration::from_secs(5);

/// The time that the pods of DaemonSets have to appear on a Ready node (our choice).
const DAEMONS_APPEAR: Duration = Duration::from_secs(2);

/// Identifies the request that an answer belongs to.
#[derive(Clone, Debug)]
pub enum Token {
    Edit(Name, Call),
    Evict(PodEviction),
}

#[derive(Clone)]
struct Running {
    policy: Box<dyn Policy>,
    manages: fn(&Owner) -> bool,
    is_up: bool,
}

/// An actor that also gets the [`Cloud`] in each step.
#[derive(Clone)]
pub struct Autoscaler {
    session: Session<Token>,
    policies: Vec<Running>,
    has_started: bool,
    keeps_nodes: bool,
    fit: Fit,
    budgets: Budgets,
    pending: SortedMap<Key, Cause>,
    edits: Edits,
    drains: Drains,
    notes: Notes,
    /// The nodes whose machines the cloud has taken. Each is deleted once it is not Ready.
    taken: SortedSet<Name>,
    /// The names of all machines that are gone. A delayed write can register one again.
    gone: SortedSet<Name>,
    /// When to check whether each node can lose its start-up taints.
    starting: SortedSet<(Time, Name)>,
}

impl Autoscaler {
    pub fn new(
        config: &Config,
        release: KubernetesVersion,
        kinds: &ServedKinds,
        server: Address,
        mut stream: Stream,
    ) -> Autoscaler {
        let seed = Seed(stream.next_u64());
        let of_groups = config.groups.clone().map(|config| Running {
            policy: Box::new(cluster_autoscaler::ClusterAutoscaler::new(config, seed.stream("groups"))),
            manages: |owner| matches!(owner, Owner::Group(_)),
            is_up: true,
        });
        let of_pools = config.pools.clone().map(|config| Running {
            policy: Box::new(karpenter::Karpenter::new(config, seed.stream("pools"))),
            manages: |owner| matches!(owner, Owner::Pool(_)),
            is_up: true,
        });
        let policies: Vec<Running> = of_groups.into_iter().chain(of_pools).collect();
        let is_watched = |kind: &Kind| {
            matches!(kind, Kind::DaemonSet | Kind::Deployment)
                || clustersim_scheduler::watched(kinds).any(|other| other == *kind)
                || policies.iter().any(|it| it.policy.watches(*kind))
        };
        let reflect = kinds.iter().copied().filter(is_watched).map(|kind| (kind, Scope::all())).collect();
        // The rate limit is that of Karpenter's client: 200 per second, 300 in a burst.
        let session = SessionConfig { server, limits: vec![(200_000, 300)], timeout: Duration::from_secs(60), reflect };
        let mut drains = Drains::default();
        drains.planted = config.planted;
        Autoscaler {
            session: Session::new(session, stream),
            policies,
            has_started: false,
            keeps_nodes: false,
            fit: Fit::new(release),
            budgets: Budgets::default(),
            pending: SortedMap::new(),
            edits: Edits::default(),
            drains,
            notes: Notes::default(),
            taken: SortedSet::new(),
            gone: SortedSet::new(),
            starting: SortedSet::new(),
        }
    }

    /// The nodes whose drain waits for a pod, each with the reason for its removal.
    pub fn held_drains(&self) -> impl Iterator<Item = (&Name, Removal, &crate::Hold)> {
        self.drains.held()
    }

    pub fn cache(&self) -> &Cache {
        self.session.cache()
    }

    /// The cached objects, for invariant checks.
    pub fn informers(&self) -> Informers<'_> {
        self.session.informers()
    }

    /// Whether the cache has been complete. The events of the cloud wait until then.
    pub fn has_started(&self) -> bool {
        self.has_started
    }

    /// Whether every autoscaler runs and reaches the API.
    pub fn is_working(&self) -> bool {
        self.has_started && self.session.is_connected() && self.policies.iter().all(|it| it.is_up)
    }

    /// See [`Policy::keep_nodes`].
    pub fn keep_nodes(&mut self, keeps: bool, now: Time) {
        self.keeps_nodes = keeps;
        self.policies.iter_mut().filter(|_| self.has_started).for_each(|it| it.policy.keep_nodes(keeps, now));
    }

    pub fn deadline(&self) -> Time {
        let policies = self.policies.iter().filter(|it| it.is_up && self.has_started).map(|it| it.policy.deadline());
        let starting = self.starting.first().map(|(at, _)| *at);
        let own = [self.edits.deadline(), self.drains.deadline()];
        policies.chain(starting).chain(own).fold(self.session.deadline(), Time::min)
    }

    pub fn step(&mut self, now: Time, input: Input<ClientMessage>, cloud: &mut dyn Cloud, out: &mut Outbox) {
        let is_wake = matches!(input, Input::Wake);
        let is_heartbeat = out.cause().is_heartbeat()
            && matches!(&input, Input::Data(_, response) if matches!(response.body, Body::Watch(_)));
        let mut outputs = Vec::new();
        self.session.step(now, input, out, &mut outputs);
        // A heartbeat may be left out, so it must have no effect.
        outputs.retain(|output| !(is_heartbeat && matches!(output, SessionOutput::Change(_))));
        // The cache has all changes of this step, so its indexes get them before any policy does.
        for output in &outputs {
            if let SessionOutput::Change(change) = output {
                self.follow(change);
            }
        }
        for output in outputs {
            match output {
                SessionOutput::Change(change) if self.has_started => self.changed(now, &change, cloud, out),
                SessionOutput::Change(_) => {}
                SessionOutput::Synced => {
                    self.has_started = true;
                    out.because(Cause::NONE);
                    self.call(now, cloud, out, &|it, cx| it.policy.start(cx));
                    if self.keeps_nodes {
                        self.keep_nodes(true, now);
                    }
                    self.call(now, cloud, out, &Running::follow_deployment);
                }
                SessionOutput::Answer { token: Token::Edit(node, call), result, .. } => {
                    self.drains.look_at(now, &node);
                    self.edits.answered(now, (node, call), result, &mut self.session, out);
                }
                SessionOutput::Answer { token: Token::Evict(eviction), result, .. } => {
                    let known = (&self.session, &self.budgets);
                    self.drains.answered(now, (eviction, &result), known, &mut self.notes, out);
                }
            }
        }
        if is_wake && self.has_started {
            self.run_due(now, cloud, out);
        }
    }

    /// Updates the snapshot, the budgets and the pending pods.
    fn follow(&mut self, change: &Change) {
        self.fit.follow(change);
        self.budgets.follow(change);
        if let Object::Pod(pod) = change.object() {
            if change.new.is_some() && crate::is_unschedulable(pod) && !crate::is_of_daemon_set(pod) {
                self.pending.entry(change.key.clone()).or_insert(change.cause);
            } else {
                self.pending.remove(&change.key);
            }
        }
        if change.new.is_none() {
            self.notes.forget(&change.key);
        }
    }

    fn changed(&mut self, now: Time, change: &Change, cloud: &mut dyn Cloud, out: &mut Outbox) {
        out.because(change.cause);
        let object = change.object();
        if let Some(node) = object.as_pod().map_or(object.as_node().map(|it| &it.meta.name), |pod| pod.node.as_ref()) {
            self.drains.look_at(now, node);
            if self.startup_taints(node, cloud).next().is_some() {
                self.starting.insert((now + DAEMONS_APPEAR, node.clone()));
            }
        }
        if let Some(node) = object.as_node() {
            let name = &node.meta.name;
            if change.old.is_none() && self.gone.contains(name) && !cloud.instances().contains_key(name) {
                self.taken.insert(name.clone());
            }
            if change.new.is_none() {
                self.edits.node_gone(name);
                self.taken.remove(name);
            } else if !node.is_ready() && self.taken.remove(name) {
                self.edits.delete(now.next_tick(Time::ZERO, NODE_MONITOR_PERIOD), name, change.cause);
            }
        }
        self.call(now, cloud, out, &|running, cx| {
            running.policy.changed(change, cx);
            cx.out.because(change.cause);
            if running.policy.deployment() == Some(&change.key) {
                running.follow_deployment(cx);
            } else if let Some(key) =
                running.policy.deployment().filter(|_| !running.is_up && cx.pending.contains_key(&change.key))
            {
                cx.no_node(&change.key, vec![(None, NoNode::AutoscalerDown(key.clone()))]);
            }
        });
    }

    /// The start-up taints that a Ready node still has.
    fn startup_taints<'a>(&'a self, name: &'a str, cloud: &'a dyn Cloud) -> impl Iterator<Item = &'a Name> {
        let taints = cloud.instances().get(name).into_iter().flat_map(|instance| &instance.startup_taints);
        let node = move || self.session.cache().node(name).filter(|node| node.has_joined());
        taints.filter(move |it| node().is_some_and(|node| node.taint(&it.key, it.effect).is_some())).map(|it| &it.key)
    }

    fn run_due(&mut self, now: Time, cloud: &mut dyn Cloud, out: &mut Outbox) {
        while let Some((event, cause)) = cloud.next_event() {
            out.because(cause);
            if let CloudEvent::Gone { node, owner, why } = &event {
                self.machine_gone(now, node, (owner, *why), cause);
            }
            let notice = ScalingNotice::Cloud(event);
            self.call(now, cloud, out, &|it, cx| it.policy.noticed(&notice, cx));
        }
        while self.starting.first().is_some_and(|(at, _)| *at <= now)
            && let Some((_, node)) = self.starting.pop_first()
        {
            let pods = self.session.cache().pods_on(&node).filter_map(|(_, stored)| stored.object.as_pod());
            if pods.filter(|pod| crate::is_of_daemon_set(pod)).all(|pod| pod.is_ready()) {
                for key in self.startup_taints(&node, cloud).cloned().collect::<Vec<_>>() {
                    self.edits.add(now, &node, NodeEdit::Untaint(key), cloud.instances()[&node].cause);
                }
            }
        }
        out.because(Cause::NONE);
        self.call(now, cloud, out, &|running, cx| {
            if running.is_up && running.policy.deadline() <= now {
                running.policy.run(cx);
            }
        });
        let down: Vec<&str> = self.policies.iter().filter(|it| !it.is_up).map(|it| it.policy.component()).collect();
        while let Some((node, ended)) =
            self.drains.run(now, (&self.edits, &down), &mut self.session, &mut self.notes, out)
        {
            match ended {
                DrainEnd::Empty(why) => {
                    cloud.give_back(now, &node, why, out);
                    self.edits.delete(now, &node, out.cause());
                }
                DrainEnd::Failed => {
                    let notice = ScalingNotice::DrainFailed(node);
                    self.call(now, cloud, out, &|it, cx| it.policy.noticed(&notice, cx));
                }
            }
        }
        self.edits.run(now, &mut self.session, out);
    }

    fn machine_gone(&mut self, now: Time, node: &Name, (owner, why): (&Option<Owner>, Removal), cause: Cause) {
        let is_expected = why != Removal::Interrupted || (owner.is_some() && self.drains.has(node));
        self.drains.cancel(node);
        self.gone.insert(node.clone());
        if why == Removal::Step || self.edits.deletes(node) {
            return;
        }
        match self.session.cache().node(node).map(Node::is_ready) {
            Some(is_ready) if is_expected || !is_ready => self.edits.delete(now, node, cause),
            // A Node that the cache lacks may be about to register.
            Some(_) | None => _ = self.taken.insert(node.clone()),
        }
    }

    /// Calls each policy with the current cause.
    fn call(&mut self, now: Time, cloud: &mut dyn Cloud, out: &mut Outbox, call: &dyn Fn(&mut Running, &mut Context)) {
        let cause = out.cause();
        for running in &mut self.policies {
            out.because(cause);
            let mut cx = Context {
                now,
                cache: self.session.cache(),
                budgets: &self.budgets,
                pending: &self.pending,
                fit: &mut self.fit,
                cloud,
                out,
                planted: self.drains.planted,
                component: running.policy.component(),
                edits: &mut self.edits,
                drains: &mut self.drains,
                notes: &mut self.notes,
            };
            call(running, &mut cx);
        }
    }
}

impl Running {
    /// Stops the policy while its Deployment has no ready pod, and resumes it afterwards.
    fn follow_deployment(&mut self, cx: &mut Context<'_>) {
        let Some(key) = self.policy.deployment() else { return };
        self.is_up = cx.cache.deployment(key).is_some_and(|it| it.status.ready_replicas > 0);
        if self.is_up {
            return cx.drains.resume(cx.now);
        }
        for pod in cx.pending.keys() {
            cx.no_node(pod, vec![(None, NoNode::AutoscalerDown(key.clone()))]);
        }
        let own = cx.cloud.instances().iter().filter(|(_, it)| it.owner.as_ref().is_some_and(self.manages));
        for node in own.map(|(node, _)| node.clone()).collect::<Vec<_>>() {
            cx.stays(&node, Stay::AutoscalerDown(key.clone()));
        }
    }
}
