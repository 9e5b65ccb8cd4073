//! The way of a new connection from a client or a calling pod to the pod that gets it.

use clustersim_base::{Cause, Time};
use clustersim_objects::pod::PodIp;
use clustersim_objects::{Container, Key};
use clustersim_protocol::wire::calls::Callee;
use clustersim_protocol::wire::reasons::Setback;
use clustersim_protocol::wire::{Conn, MachineId};

use super::{Arrival, Sender, Stop};
use crate::host::sim::SimHost;
use crate::host::sim::requests::clients::{Client, Destination};
use crate::host::sim::transport::network::Dialling;

/// Where a new connection goes.
pub(in crate::host::sim) enum Way {
    /// `cause` is the cause of the rules that have chosen the pod.
    To {
        pod: PodIp,
        machine: MachineId,
        cause: Cause,
    },
    Refused {
        cause: Cause,
        setback: Setback,
    },
    /// The client gets no answer. It tries `again` at this time, or else when TCP repeats its SYN.
    Silent {
        again: Option<Time>,
        cause: Cause,
        setback: Setback,
    },
}

/// A way on which every new connection arrives at once.
pub(in crate::host::sim) struct ClearWay {
    /// The pods that share the connections equally.
    pub pods: Vec<PodIp>,
    /// Further Services that the way needs. It may end with any change of their pods.
    pub depends_on: Vec<Key>,
}

impl SimHost {
    /// Decides about a new connection of the client `dial.from`.
    pub(in crate::host::sim) fn find_way(&mut self, now: Time, conn: Conn, dial: &mut Dialling) -> Way {
        let client = self.clients.get(dial.from).expect("only a client that exists dials");
        let (from, to) = (Sender { machine: client.machine, pod: client.pod, is_external: false }, client.to.clone());
        // The proxy's rules are not consulted again when TCP repeats the SYN of a pod.
        if let Some((pod, machine)) = dial.chosen.filter(|_| from.pod.is_some() && to.callee.service().is_some()) {
            return Way::To { pod, machine, cause: Cause::NONE };
        }
        self.renew_draws(now, dial.from);
        let (way, backend) =
            self.walk(now, Some(dial.from), |walk| (walk.go(from, &to, &mut dial.progress), walk.backend.take()));
        backend.into_iter().for_each(|backend| self.note_backend(dial.from, conn, backend));
        match way {
            Ok(Some(Arrival { pod, machine, cause })) => Way::To { pod, machine, cause },
            Ok(None) => self.way_to_external(
                now,
                from.machine,
                if let Callee::External(host) = &to.callee { host } else { &to.host },
            ),
            Err(Stop { cause, setback, is_silent: true, again }) => Way::Silent { again, cause, setback },
            Err(Stop { cause, setback, .. }) => Way::Refused { cause, setback },
        }
    }

    /// The endpoints that are left if a client chooses among the addresses itself.
    pub(in crate::host::sim) fn own_choice(&self, now: Time, client: &Client, pods: &[PodIp]) -> Option<Vec<PodIp>> {
        let outliers = client.outliers.as_ref().filter(|it| it.ejects_any(now));
        (outliers.is_some() || client.to.pod.is_some()).then(|| {
            let mut pods = pods.iter().copied().filter(|pod| self.is_meant(&client.to, *pod)).collect();
            outliers.into_iter().for_each(|outliers| outliers.avoid(now, &mut pods));
            pods
        })
    }

    /// The pods that new connections from a machine, or from a pod on it, reach without fail until
    /// [`SimHost::stop_counting`] is called. The caller checks the pods and the links to them.
    pub(in crate::host::sim) fn clear_way(
        &mut self,
        now: Time,
        (machine, pod): (MachineId, Option<PodIp>),
        to: &Destination,
    ) -> Option<ClearWay> {
        let dns = self.dns().filter(|_| pod.is_some()).cloned();
        for service in to.callee.service().into_iter().chain(&dns) {
            let changed = self.counter.last_change(service);
            let has_missed = self.machines[machine.0 as usize].lost_api_at.is_some_and(|lost| lost <= changed);
            if has_missed || now <= changed + self.plan.timings.proxy.longest_lag() {
                return None;
            }
        }
        let from = Sender { machine, pod, is_external: false };
        let mut pods = self.walk(now, None, |walk| walk.clear_pods(from, to))?;
        if to.callee.service().is_none() {
            pods = self.pods_behind(to);
        }
        pods.retain(|pod| self.is_meant(to, *pod));
        (!pods.is_empty()).then(|| ClearWay { pods, depends_on: Vec::from_iter(dns) })
    }

    /// The pods that share the connections to a destination once all nodes have the latest rules.
    pub(in crate::host::sim) fn pods_behind(&mut self, to: &Destination) -> Vec<PodIp> {
        self.follow_endpoints();
        match &to.callee {
            Callee::Service(service) if self.counter.is_gone(service) => Vec::new(),
            Callee::Service(service) => {
                self.endpoints.usable(service).into_iter().filter(|pod| self.is_meant(to, *pod)).collect()
            }
            Callee::External(host) | Callee::Container(host) => self.externals.address_of(host).into_iter().collect(),
        }
    }

    /// Whether each pod of a Service goes on serving for a second after its deletion.
    pub(in crate::host::sim) fn all_sleep_before_stop(&self, service: &Key) -> bool {
        let objects = &self.way.objects;
        let sleeps = |container: &Container| {
            let hook = container.lifecycle.as_ref().and_then(|lifecycle| lifecycle.pre_stop.as_ref());
            hook.and_then(|hook| hook.sleep_seconds()) >= Some(1)
        };
        objects
            .endpoints(service)
            .all(|it| objects.pod_of(it).is_some_and(|pod| pod.spec.containers.iter().all(sleeps)))
    }

    /// Whether a destination stands for this endpoint of its Service.
    fn is_meant(&self, to: &Destination, pod: PodIp) -> bool {
        let identity = || self.runtimes.get(&self.pod(pod)?.1)?.identity_at(pod);
        to.pod.as_ref().is_none_or(|name| identity().is_some_and(|identity| identity.pod == *name))
    }
}
