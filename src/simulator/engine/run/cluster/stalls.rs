//! Finds stalls of the simulator itself: a component has work to do, and nothing will wake it. They
//! must not look like a problem of the simulated cluster.

use clustersim_base::Time;
use clustersim_controllers::{LostWakeUp, Manager};
use clustersim_objects::{Kind, RolloutState, Stored};
use clustersim_protocol::wire::{Address, Replica};

use super::{Cluster, EVENT};
use crate::engine::checks::{Breach, breach};
use crate::engine::{Engine, Host};

const BLAME: &str = "This is a fault of the simulator, not of the cluster";

impl<H: Host> Engine<Cluster, H> {
    /// Breaks an invariant if a component has stalled. It changes nothing else, and takes about as
    /// long as the start of a controller manager. So it looks only if something waits, unless all
    /// checks are on.
    pub fn check_stalls(&mut self) {
        let cluster = &self.actors;
        let is_due = self.options.check_full || cluster.observer.truth().unordered().any(|it| cluster.waits(it));
        if is_due && self.goes_on() {
            let stall = self.stall();
            self.recorder.violations.extend(stall);
        }
    }

    /// The first stall of a kubelet, the scheduler or a controller.
    pub fn stall(&self) -> Option<Breach> {
        let clock = |process: Address| self.processes[self.directory.index(process)].clock.show(self.now);
        let cluster = &self.actors;
        let of_kubelets = cluster.kubelets.iter().flatten().find_map(|kubelet| {
            let (pod, stall) = kubelet.stalled_pod(clock(Address::Kubelet(kubelet.id())))?;
            Some(breach!("the kubelet of {} should {stall} {pod}, but nothing wakes it. {BLAME}", kubelet.name()))
        });
        let of_schedulers = || {
            let pod = cluster.schedulers.iter().flatten().find_map(|scheduler| scheduler.forgotten_pod())?;
            Some(breach!("the scheduler should place {pod}, but has not queued it. {BLAME}"))
        };
        let of_managers = || {
            let mut managers = cluster.managers.iter().zip(1..);
            let LostWakeUp { controller, verb, object } = managers.find_map(|(manager, number)| {
                cluster.lost_wake_up(manager.as_deref()?, clock(Address::Manager(Replica(number))))
            })?;
            Some(breach!("the {controller} should {verb} {object}, but nothing wakes it. {BLAME}"))
        };
        of_kubelets.or_else(of_schedulers).or_else(of_managers)
    }
}

impl Cluster {
    /// The controllers that a search for stalls leaves out, because their queues have items.
    pub fn busy_controllers(&self) -> Vec<&'static str> {
        self.managers.iter().flatten().flat_map(|manager| manager.busy_controllers()).collect()
    }

    /// Whether an object is not yet as it should be.
    fn waits(&self, stored: &Stored) -> bool {
        let object = &stored.object;
        object.meta().is_deleting()
            || object.as_pod().is_some_and(|pod| pod.is_active() && !pod.is_ready())
            || object.as_job().is_some_and(|job| job.finished().is_none())
            || object.rollout().is_some_and(|rollout| rollout.state != RolloutState::Complete)
            || (stored.key.kind().is_workload() && !stored.key.kind().is_finite() && {
                let tally = self.observer.tally(&stored.key);
                tally.current != tally.wanted
            })
    }

    /// `None` also if a change is on its way to the manager, since that may wake the controller.
    fn lost_wake_up(&self, manager: &Manager, now: Time) -> Option<LostWakeUp> {
        let ((is_watched, cache), truth) = (manager.watched()?, self.observer.truth());
        // The observer does not follow these two kinds.
        let counts =
            |stored: &&Stored| ![Kind::Lease, EVENT].contains(&stored.key.kind()) && is_watched(stored.key.kind());
        let is_cached =
            |stored: &Stored| cache.get(&stored.key).is_some_and(|cached| cached.revision == stored.revision);
        let is_current = truth.unordered().filter(counts).all(is_cached)
            && cache.unordered().filter(counts).all(|cached| truth.get(&cached.key).is_some());
        let lost = if is_current { manager.lost_wake_ups(now) } else { Vec::new() };
        // Most controllers get no heartbeats, so they miss a new Lease of a deleted node.
        let mut lost = lost.into_iter().filter(|lost| lost.object.kind() != Kind::Lease);
        lost.find(|lost| !self.checks.controllers.is_overridden(lost.object.namespace()))
    }
}
