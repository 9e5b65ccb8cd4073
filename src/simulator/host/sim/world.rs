//! Docker hosts beside a cluster. Both advance instant by instant. The nodes can pull what the
//! hosts push, and a fault of a registry hits both.

use clustersim_base::{Digest, Order, Time};
use clustersim_containers::build::files::combine;

use super::Run;
use crate::docker::HostsRun;
use crate::engine::plan::{OutsideInput, Plan};
use crate::engine::record::Record;

pub(super) struct Beside {
    pub hosts: HostsRun,
    /// For each fault of the hosts, the number of the cluster's faults before it.
    faults_before: Vec<usize>,
}

/// The run that has a fault of `sim ctl`, and the fault's number in that run.
#[derive(Clone, Copy, PartialEq)]
pub enum FaultOf {
    Cluster(usize),
    Hosts(usize),
}

impl Beside {
    pub fn new(plan: &Plan) -> Option<Box<Beside>> {
        let docker = plan.docker.as_ref()?;
        let hosts = HostsRun::new(Plan { expectations: docker.expectations.clone(), ..plan.clone() });
        Some(Box::new(Beside { hosts, faults_before: vec![plan.faults.len(); docker.faults.len()] }))
    }
}

impl Run {
    pub fn hosts(&self) -> Option<&HostsRun> {
        Some(&self.beside.as_ref()?.hosts)
    }

    pub fn hosts_mut(&mut self) -> Option<&mut HostsRun> {
        Some(&mut self.beside.as_mut()?.hosts)
    }

    pub fn next_event(&mut self) -> Time {
        let of_hosts = self.hosts().filter(|hosts| hosts.overrun().is_none()).map_or(Time::NEVER, HostsRun::next_event);
        self.engine.next_event().min(of_hosts)
    }

    /// Runs up to and including `until`.
    pub fn pass_time(&mut self, until: Time) {
        loop {
            let next = if self.beside.is_some() { self.next_event().min(until) } else { until };
            self.engine.run_until(next);
            let Some(beside) = &mut self.beside else { return };
            let host = &mut self.engine.host;
            beside.hosts.run_until(next);
            let troubles =
                host.registry_faults.values().map(|(server, trouble, _)| (server.clone(), *trouble)).collect();
            beside.hosts.share_registries(&mut host.registry, troubles);
            if next == until || !self.engine.recorder.violations.is_empty() {
                return;
            }
        }
    }

    pub(super) fn feed_hosts(&mut self, input: OutsideInput) {
        let Some(beside) = &mut self.beside else { return };
        beside.hosts.feed(self.engine.now(), input);
        beside.faults_before.resize(beside.hosts.faults().len(), self.engine.faults().len());
        self.pass_time(self.engine.now());
    }

    /// The faults of both, in the order in which they were added.
    pub fn fault_numbers(&self) -> Vec<FaultOf> {
        let mut all = Vec::from_iter((0..self.engine.faults().len()).map(FaultOf::Cluster));
        for (number, before) in self.beside.iter().flat_map(|beside| &beside.faults_before).enumerate() {
            all.insert(before + number, FaultOf::Hosts(number));
        }
        all
    }

    pub(super) fn end_fault(&mut self, number: u32) {
        match self.fault_numbers().get(number as usize) {
            Some(FaultOf::Cluster(own)) => self.engine.end_fault(*own as u32),
            Some(FaultOf::Hosts(own)) => self.feed_hosts(OutsideInput::EndFault(*own as u32)),
            None => {}
        }
    }
}

pub fn joint_digest(cluster: Digest, hosts: Digest) -> Digest {
    combine([cluster, hosts])
}

/// Adds the record of the hosts to that of the cluster.
pub(super) fn join(record: &mut Record, hosts: Record) {
    record.digest = joint_digest(record.digest, hosts.digest);
    record.docker = hosts.docker;
    record.expectations.extend(hosts.expectations);
    record.failed_steps.extend(hosts.failed_steps);
    record.unfinished.extend(hosts.unfinished);
    record.assumptions.extend(hosts.assumptions);
    record.images.builds.extend(hosts.images.builds);
    record.images.removals.extend(hosts.images.removals);
    record.images.transfers.extend(hosts.images.transfers);
    record.images.transfers.order_by_key(|transfer| transfer.begun);
}
