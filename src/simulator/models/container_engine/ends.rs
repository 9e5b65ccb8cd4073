//! What only the container runtime's model knows about the end of a container.

use clustersim_base::Duration;
use clustersim_objects::Uid;
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::container::PodIdentity;

use super::{ContainerEngine, KILLED};

/// Why a container has ended, beyond its exit code.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndedBy {
    /// The machine has run out of memory. The container was within its own limit.
    Machine,
    /// Its image is defective or has a behaviour of its own, or its command ends.
    Program,
    /// Its grace period has ended before the time that its behaviour needs to stop.
    GracePeriod { needs: Duration },
}

impl ContainerEngine {
    /// Why the latest of a pod's containers has ended.
    pub fn ended_by(&self, pod: &Uid) -> Option<EndedBy> {
        let ended = self.of(pod).filter_map(|(_, container)| Some((container.exit?, container)));
        let (exit, container) = ended.max_by_key(|(exit, _)| exit.at)?;
        if exit.oom_killed && container.is_victim {
            return Some(EndedBy::Machine);
        }
        if let Some(process) = container.process.as_ref().filter(|process| process.is_stop_described)
            && process.kill.as_ref().is_some_and(|kill| kill.due <= exit.at)
            && exit.code == KILLED
        {
            return Some(EndedBy::GracePeriod { needs: process.stops_after });
        }
        let command_ends = !container.is_signalled()
            && container
                .script
                .as_ref()
                .is_some_and(|script| script.end.is_some() || script.is_live && script.main.is_none());
        let ends = container.defect.is_some() || command_ends;
        (container.is_of_image || (ends && !exit.oom_killed)).then_some(EndedBy::Program)
    }

    /// The restarts of the running containers of the pod with this address.
    pub fn restarts_at(&self, ip: PodIp) -> u64 {
        let containers = self.pod_at(ip).into_iter().flat_map(|pod| self.of(pod));
        containers.filter(|(_, container)| container.runs()).map(|(id, _)| u64::from(id.attempt)).sum()
    }

    /// The pod that has this address.
    pub fn pod_at(&self, ip: PodIp) -> Option<&Uid> {
        self.by_ip.get(&ip)
    }

    /// The namespace, workload and name of that pod.
    pub fn identity_at(&self, ip: PodIp) -> Option<&PodIdentity> {
        Some(&self.sandboxes.get(self.pod_at(ip)?)?.identity)
    }
}
