//! Nodes that are Ready, but whose kube-proxy has old rules or whose pods have lost their routes.

use clustersim_base::Cause;
use clustersim_base::{Duration, Map, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Key, Uid};
use clustersim_protocol::wire::Address;
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::blockage::Blockage;
use clustersim_protocol::wire::reasons::Setback;

use super::{Stop, Walk};
use crate::host::sim::SimHost;

#[derive(Clone, Default)]
pub(super) struct NodeFaults {
    stalls: Map<MachineId, Vec<Stall>>,
    pub lost_routes: Map<PodIp, Vec<LostRoute>>,
}

#[derive(Clone)]
pub(super) struct Stall {
    fault: u32,
    pub since: Time,
    cause: Cause,
}

#[derive(Clone)]
pub(super) struct LostRoute {
    fault: u32,
    machine: MachineId,
    /// A later pod with the same address has a route.
    pod: Uid,
    cause: Cause,
}

impl SimHost {
    pub(in crate::host) fn stall_proxy(&mut self, now: Time, machine: MachineId, fault: u32, cause: Cause) {
        let since = self.proxy_stall(machine).map_or(now, |earlier| earlier.since);
        self.way.faults.stalls.entry(machine).or_default().push(Stall { fault, since, cause });
    }

    pub(in crate::host) fn resume_proxies(&mut self, fault: u32) {
        for stalls in self.way.faults.stalls.values_mut() {
            stalls.retain(|stall| stall.fault != fault);
        }
    }

    pub(super) fn proxy_stall(&self, machine: MachineId) -> Option<&Stall> {
        self.way.faults.stalls.get(&machine)?.first()
    }

    pub(in crate::host) fn remove_routes(&mut self, machine: MachineId, fault: u32, cause: Cause) {
        let Some(runtime) = self.runtimes.get(&machine) else { return };
        for ip in runtime.addresses() {
            if runtime.identity_at(ip).is_some_and(|pod| !pod.host_network)
                && let Some(pod) = runtime.pod_at(ip).cloned()
            {
                self.way.faults.lost_routes.entry(ip).or_default().push(LostRoute { fault, machine, pod, cause });
            }
        }
    }

    pub(in crate::host) fn restore_routes(&mut self, fault: u32) {
        self.forget_lost_routes(&|route| route.fault == fault);
    }

    /// After a boot, the pods of a machine get new sandboxes with routes.
    pub(in crate::host) fn reset_routes(&mut self, machine: MachineId) {
        self.forget_lost_routes(&|route| route.machine == machine);
    }

    fn forget_lost_routes(&mut self, is_meant: &dyn Fn(&LostRoute) -> bool) {
        self.way.faults.lost_routes.retain(|_, routes| {
            routes.retain(|route| !is_meant(route));
            !routes.is_empty()
        });
    }

    /// The fault that has taken the routes of a pod, or of the pod of a client.
    pub(in crate::host) fn without_route(&self, address: Address) -> Option<Cause> {
        if self.way.faults.lost_routes.is_empty() {
            return None;
        }
        let of_client =
            || self.clients.get(address).map_or_else(|| Some(self.api_clients.place_of(address)?.1), |it| it.pod);
        let ip = if let Address::Pod(ip) = address { ip } else { of_client()? };
        let applies = |route: &&LostRoute| {
            self.runtimes.get(&route.machine).and_then(|runtime| runtime.pod_at(ip)) == Some(&route.pod)
        };
        Some(self.way.faults.lost_routes.get(&ip)?.iter().find(applies)?.cause)
    }

    /// Whether current rules would choose other pods of a Service than this one.
    fn has_better_endpoints(&self, service: &Key, chosen: Option<PodIp>) -> bool {
        let ready = || self.way.objects.endpoints(service).filter(|endpoint| endpoint.conditions.ready);
        ready().next().is_some() && ready().all(|endpoint| endpoint.addresses.first() != chosen.as_ref())
    }

    /// Names the setting `kubeProxy.delay` if it has led a client to a pod that is gone.
    pub(in crate::host) fn with_late_rules(&self, client: Address, target: Address, setback: Setback) -> Setback {
        let delay = self.plan.timings.proxy.delay;
        if delay > Duration::ZERO
            && let Address::Pod(pod) = target
            && let Some(service) = self.clients.get(client).and_then(|client| client.to.callee.service())
            && self.has_better_endpoints(service, Some(pod))
        {
            return old_rules(service, Some(delay), setback);
        }
        setback
    }
}

impl Walk<'_> {
    /// Stops a connection that fails only because the kube-proxy of `here` has stalled. `chosen` is
    /// `None` if its rules have no endpoint.
    pub(super) fn check_rules(&self, here: MachineId, service: &Key, chosen: Option<PodIp>) -> Result<(), Stop> {
        let Some(stall) = self.host.proxy_stall(here).filter(|_| self.host.has_better_endpoints(service, chosen))
        else {
            return Ok(());
        };
        let result = match chosen.zip(chosen.and_then(|pod| self.host.pod(pod))) {
            Some((pod, (_, there))) => self.reach(here, pod, there),
            None => Err(Stop::refused(Cause::NONE, Setback::NoEndpoint)),
        };
        result.map_err(|stop| Stop { cause: stall.cause, setback: old_rules(service, None, stop.setback), ..stop })
    }
}

fn old_rules(service: &Key, delay: Option<Duration>, why: Setback) -> Setback {
    Setback::Blocked(Box::new(Blockage::OldRules { service: service.clone(), delay, why: Box::new(why) }))
}
