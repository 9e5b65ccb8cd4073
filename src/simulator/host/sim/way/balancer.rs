//! The load balancer of a cloud in front of a Service: its targets and their health checks.

use clustersim_base::random::Seed;
use clustersim_base::{Cause, Duration, SortedMap, SortedSet, Time};
use clustersim_clients::network::ports::Protocol;
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Kind, Object};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;

use super::service::{Arrival, Dialled, Entrance};
use super::{Progress, Sender, SimHost, Stop, Walk};
use crate::engine::Queue;
use crate::engine::plan::Balancer;
use crate::engine::run::event::HostEvent;

/// A node with this label is no target. A cordoned one is, since Kubernetes 1.19.
pub(super) const EXCLUDED: &str = "node.kubernetes.io/exclude-from-external-load-balancers";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Node(MachineId),
    Pod(PodIp),
}

/// The targets of one load balancer.
#[derive(Clone, Default)]
pub(super) struct Targets {
    all: SortedMap<Target, Health>,
    /// The write that has removed a target last.
    removal: Cause,
    /// The time of the last checks, if no further ones are queued because none could change
    /// anything.
    rests_since: Option<Time>,
}

#[derive(Clone)]
struct Health {
    /// It is registered from the first time until the second.
    from: Time,
    until: Time,
    /// `None` until it has passed a check.
    is_healthy: Option<bool>,
    /// The checks in a row whose result differs from its state.
    streak: u32,
}

impl Targets {
    fn set(&mut self, now: Time, plan: &Balancer, target: Target, is_wanted: bool, cause: Cause) {
        match self.all.get_mut(&target).filter(|it| now < it.until) {
            Some(health) if is_wanted => health.until = Time::NEVER,
            Some(health) if health.until == Time::NEVER => {
                (health.until, self.removal) = (now + plan.deregister_after, cause);
            }
            None if is_wanted => {
                let health =
                    Health { from: now + plan.register_after, until: Time::NEVER, is_healthy: None, streak: 0 };
                self.all.insert(target, health);
            }
            Some(_) | None => {}
        }
    }

    /// Whether further checks with the same results change nothing. A pod may begin to listen
    /// without any event.
    fn are_settled(&self, now: Time) -> bool {
        self.all.iter().all(|(target, health)| {
            let stays = health.from <= now && health.until == Time::NEVER && health.streak == 0;
            stays && (health.is_healthy == Some(true) || matches!(target, Target::Node(_)))
        })
    }

    /// The healthy targets. Without any, AWS uses all.
    fn usable(&self, now: Time) -> Vec<Target> {
        let registered = || self.all.iter().filter(|(_, it)| (it.from..it.until).contains(&now));
        let has_healthy = registered().any(|(_, it)| it.is_healthy == Some(true));
        registered().filter(|(_, it)| !has_healthy || it.is_healthy == Some(true)).map(|(target, _)| *target).collect()
    }
}

impl SimHost {
    /// Registers and removes targets after a change of a Node or an EndpointSlice.
    pub(super) fn follow_targets(&mut self, now: Time, key: &Key, new: Option<&Object>, cause: Cause) {
        let way = &mut self.way;
        for ((service, plan), targets) in self.plan.networking.balancers.iter().zip(&mut way.targets) {
            if key.kind() == Kind::Node && !plan.targets_pods {
                let is_wanted = new.is_some_and(|node| node.meta().label(EXCLUDED).is_none());
                let machine = way.machines.get(key.name());
                machine.into_iter().for_each(|it| targets.set(now, plan, Target::Node(*it), is_wanted, cause));
            } else if key.kind() == Kind::EndpointSlice && plan.targets_pods && key.namespace() == service.namespace() {
                let ready = way.objects.endpoints(service).filter(|it| it.conditions.ready);
                let ready: SortedSet<Target> =
                    ready.filter_map(|it| Some(Target::Pod(*it.addresses.first()?))).collect();
                for target in ready.iter().chain(targets.all.keys()).copied().collect::<Vec<_>>() {
                    targets.set(now, plan, target, ready.contains(&target), cause);
                }
            }
        }
    }

    /// Queues the first health checks. The targets of a running cluster are known already.
    pub(in crate::host) fn start_balancers(&mut self, now: Time, queue: &mut Queue) {
        for (number, (service, plan)) in self.plan.clone().networking.balancers.iter().enumerate() {
            self.way.targets[number].all.values_mut().for_each(|health| health.from = now);
            self.judge_targets(now, number);
            let mut stream = Seed(self.plan.seed).stream(&format!("health checks of {service}"));
            let first = now + stream.duration_between(Duration::ZERO, plan.interval);
            SimHost::push_host(queue, first, HostEvent::BalancerChecks(number as u32), Cause::NONE);
        }
    }

    pub(in crate::host) fn check_targets(&mut self, now: Time, number: u32, queue: &mut Queue) {
        let interval = self.judge_targets(now, number as usize);
        let targets = &mut self.way.targets[number as usize];
        if self.counter.is_long && targets.are_settled(now) {
            targets.rests_since = Some(now);
        } else {
            SimHost::push_host(queue, now + interval, HostEvent::BalancerChecks(number), Cause::NONE);
        }
    }

    /// Something has happened that a health check may notice. The checks go on with their phase.
    #[inline]
    pub(in crate::host) fn resume_balancers(&mut self, now: Time, queue: &mut Queue) {
        for (number, targets) in self.way.targets.iter_mut().enumerate() {
            let Some(last) = targets.rests_since.take() else { continue };
            let plan = self.plan.networking.balancers.values().nth(number).expect("the plan has the balancer");
            let next = now.max(last + plan.interval).next_tick(last, plan.interval);
            SimHost::push_host(queue, next, HostEvent::BalancerChecks(number as u32), Cause::NONE);
        }
    }

    /// Checks each target of a balancer once. Returns the time until the next checks.
    fn judge_targets(&mut self, now: Time, number: usize) -> Duration {
        let mut targets = std::mem::take(&mut self.way.targets[number]);
        let (service, plan) = self.plan.networking.balancers.iter().nth(number).expect("the plan has the balancer");
        let policy = self.way.objects.service(service).and_then(|it| it.spec.rest.get("externalTrafficPolicy"));
        let ready = self.way.objects.endpoints(service).filter(|it| it.conditions.ready);
        let serving: SortedSet<MachineId> =
            ready.filter_map(|it| self.way.machines.get(it.node_name.as_ref()?).copied()).collect();
        let is_up = |machine| self.machine_unreachable(self.way.outside, machine).is_none();
        targets.all.retain(|_, health| now < health.until);
        for (target, health) in targets.all.iter_mut().filter(|(_, health)| health.from <= now) {
            // A failed check ends with its timeout, when the next one begins.
            if health.is_healthy == Some(true) && health.streak >= plan.unhealthy_threshold {
                (health.is_healthy, health.streak) = (Some(false), 0);
            }
            let passes = match *target {
                Target::Node(node) => is_up(node) && (policy.is_none_or(|it| it != "Local") || serving.contains(&node)),
                Target::Pod(ip) => {
                    self.pod(ip).is_some_and(|(_, machine)| is_up(machine) && self.listens(now, ip, machine))
                        && self.without_route(Address::Pod(ip)).is_none()
                }
            };
            health.streak = if passes == (health.is_healthy == Some(true)) { 0 } else { health.streak + 1 };
            if passes && (health.is_healthy.is_none() || health.streak >= plan.healthy_threshold) {
                (health.is_healthy, health.streak) = (Some(true), 0);
            }
        }
        self.way.targets[number] = targets;
        plan.interval
    }
}

impl Walk<'_> {
    /// The number of the load balancer through which a client reaches a Service.
    pub(super) fn balancer(&self, from: Sender, service: &Key) -> Option<usize> {
        let is_outside = from.pod.is_none() && self.host.machines[from.machine.0 as usize].kubelet.is_none();
        self.host.plan.networking.balancers.keys().position(|it| is_outside && it == service)
    }

    /// The pods that get the connections of a balancer, if none is lost on the way to them. Only a
    /// long run asks, in which each fault ends the counting of requests.
    pub(super) fn behind_balancer(&mut self, from: Sender, number: usize, to: &Dialled) -> Option<Vec<PodIp>> {
        let (host, targets) = (self.host, &self.host.way.targets[number]);
        if !host.counter.is_long || !targets.are_settled(self.now) {
            return None;
        }
        let mut shares = SortedMap::<PodIp, usize>::new();
        for target in targets.usable(self.now) {
            match target {
                Target::Pod(pod) => {
                    self.reach(from.machine, pod, host.pod(pod)?.1).ok()?;
                    shares.insert(pod, 1);
                }
                Target::Node(node) => {
                    self.reach_machine(from.machine, node, None).ok()?;
                    let has_old_rules =
                        host.proxy_stall(node).is_some() || host.machines[node.0 as usize].lost_api_at.is_some();
                    let (pods, _) = self.endpoints(node, to, Entrance::NodePort);
                    if has_old_rules || pods.is_empty() {
                        return None;
                    }
                    // The pods of a node share its connections.
                    let share = if to.is_external_local { pods.len() } else { 1 };
                    shares.extend(pods.iter().map(|pod| (*pod, share)));
                }
            }
        }
        // Uneven shares only matter to pods with a capacity.
        let are_even = shares.values().min() == shares.values().max();
        (are_even || !host.workloads.has_limits()).then(|| shares.keys().copied().collect())
    }

    /// Sends a connection to a target. Its repeated SYNs go to the same one.
    pub(super) fn balance(
        &mut self,
        from: Sender,
        number: usize,
        port: Option<u16>,
        progress: &mut Progress,
    ) -> Result<Arrival, Stop> {
        let (host, from) = (self.host, Sender { is_external: true, ..from });
        let (service, plan) = host.plan.networking.balancers.iter().nth(number).expect("the plan has the balancer");
        let (targets, to) = (&host.way.targets[number], self.dialled(service, port, Protocol::Tcp));
        let usable = targets.usable(self.now);
        let target = progress.target.or_else(|| usable.get(self.memory.stream.index(usable.len().max(1))).copied());
        progress.target = target;
        let stale = |lag: Duration, stop: Stop| {
            let blockage = Blockage::StaleTarget { service: service.clone(), lag, why: Box::new(stop.setback) };
            Stop { setback: Setback::Blocked(Box::new(blockage)), ..stop }
        };
        match target {
            None => {
                let blockage = Blockage::NoTarget { service: service.clone() };
                Err(Stop::refused(targets.removal, Setback::Blocked(Box::new(blockage))))
            }
            Some(Target::Pod(pod)) => {
                let arrival = self.arrive(from, &to, pod, targets.removal)?;
                let is_leaving = targets.all.get(&Target::Pod(pod)).is_some_and(|it| it.until < Time::NEVER);
                let lag = if is_leaving { plan.lag().min(plan.deregister_after) } else { plan.lag() };
                self.reach(from.machine, pod, arrival.machine).map(|()| arrival).map_err(|stop| stale(lag, stop))
            }
            Some(Target::Node(node)) => {
                self.reach_machine(from.machine, node, None).map_err(|stop| stale(plan.lag(), stop))?;
                self.enter(from, node, &to, Entrance::NodePort).map_err(|mut stop| {
                    if let Setback::Blocked(blockage) = &mut stop.setback
                        && let Blockage::NoLocalEndpoint { lag, .. } = &mut **blockage
                    {
                        *lag = Some(plan.lag());
                        // The checks have noticed already, but no node is better.
                        if targets.all.values().all(|it| it.is_healthy != Some(true) || it.until <= self.now) {
                            **blockage = Blockage::NoTarget { service: service.clone() };
                            stop.cause = targets.removal.or(stop.cause);
                        }
                    }
                    stop
                })
            }
        }
    }
}
