//! A scenario with both Docker hosts and a cluster. Each side lowers its own steps, faults and
//! expectations, and passes over the others.

use clustersim_base::Name;
use clustersim_simulator::engine::plan::Plan;
use std::sync::Arc;

use super::super::Lowering;
use crate::file::{self, DockerHost, Scenario};

/// A name without `container/`, which tells it from a workload.
pub(super) fn container_name(written: &str) -> &str {
    written.strip_prefix("container/").unwrap_or(written)
}

impl Lowering<'_> {
    pub fn both(&mut self, scenario: &Scenario, written: &DockerHost, cluster: &file::Cluster) -> Plan {
        self.hosts_beside = Some(self.host_names(written));
        if written.images.is_some() {
            self.error("docker.images", "the hosts share the registries of the cluster".to_owned(), |error| {
                error.expecting("these settings in cluster.images")
            });
        }
        for (index, expectation) in scenario.expectations.iter().enumerate() {
            let fault = expectation.within.as_ref().and_then(|within| scenario.faults.get(within.fault as usize));
            if !self.is_claim_of_hosts(expectation) && fault.is_some_and(|fault| self.is_fault_of_hosts(fault)) {
                self.error(
                    &format!("expectations[{index}].within"),
                    "this fault is one of a Docker host".to_owned(),
                    |error| error.expecting("a time in \"by\""),
                );
            }
        }
        let mut plan = self.scenario(scenario, cluster);
        if plan.is_etcd_only() || plan.scheduler_alone.is_some() {
            self.error("docker", "Docker hosts need a whole cluster beside them".to_owned(), |error| {
                error.expecting("a cluster with nodes and an API server, or none")
            });
        }
        // Both sides would report the errors in `cluster.images`.
        if self.errors.is_empty() {
            let hosts = self.docker(scenario, written);
            plan.docker = hosts.docker;
            if let Some(docker) = &mut plan.docker {
                Arc::make_mut(docker).expectations = hosts.expectations;
            }
        }
        plan
    }

    pub fn is_step_of_hosts(&self, step: &file::Step) -> bool {
        self.hosts_beside.is_some() && (step.run.is_some() || step.edit.is_some())
    }

    pub fn is_claim_of_hosts(&self, expectation: &file::Expectation) -> bool {
        self.hosts_beside.is_some() && (expectation.container.is_some() || expectation.image.is_some())
    }

    /// The faults of registries belong to the cluster, which passes them on.
    pub fn is_fault_of_hosts(&self, fault: &file::Fault) -> bool {
        let Some(hosts) = &self.hosts_beside else { return false };
        let workload = fault
            .container_crash
            .as_ref()
            .map(|crash| &crash.workload)
            .or(fault.behaviour.as_ref().map(|change| &change.workload));
        let names_host = |places: &file::Places| {
            *places == file::Places::default() || places.machines.iter().any(|name| hosts.contains(&Name::new(name)))
        };
        workload.is_some_and(|name| container_name(name) != name)
            || fault.kill.iter().flatten().any(|name| name.rsplit('/').next() == Some("engine"))
            || fault.power_loss.iter().chain(&fault.reboot).any(names_host)
    }
}
