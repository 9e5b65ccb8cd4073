//! Mounts that fail or hang. The model mounts the volumes of a pod together with its sandbox.

use clustersim_base::Cause;
use clustersim_base::Time;
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::{PodIdentity, RuntimeError, Volumes};

use super::{ContainerEngine, Pending, Requester};

/// A fault `mountFailure` on one machine.
#[derive(Clone)]
pub struct BrokenMounts {
    pub fault: u32,
    pub cause: Cause,
    pub hangs: bool,
    pub only_claims: bool,
}

#[derive(Clone, Default)]
pub(super) struct Mounts {
    faults: Vec<BrokenMounts>,
    /// The requests to stop a sandbox that wait for an unmount.
    pub unmounts: Vec<(Requester, Uid)>,
}

impl ContainerEngine {
    pub fn break_mounts(&mut self, fault: BrokenMounts) {
        self.mounts.get_or_insert_default().faults.push(fault);
    }

    pub fn repair_mounts(&mut self, now: Time, fault: u32, cause: Cause) {
        let Some(mounts) = &mut self.mounts else { return };
        mounts.faults.retain(|broken| broken.fault != fault);
        for (requester, pod) in std::mem::take(&mut mounts.unmounts) {
            if !self.holds_unmount(requester, &pod) {
                self.push(now, self.frozen.unwrap_or(now), Pending::StopSandbox(Requester { cause, ..requester }, pod));
            }
        }
    }

    /// Why the volumes of a pod can't be mounted.
    pub fn mount_error(&self, pod: &PodIdentity) -> Option<(RuntimeError, Cause)> {
        let applies = |broken: &&BrokenMounts| match pod.volumes {
            Volumes::None => false,
            Volumes::Local => !broken.only_claims,
            Volumes::Claims => true,
        };
        let broken = self.mounts.as_ref()?.faults.iter().filter(applies).max_by_key(|broken| broken.hangs)?;
        Some((if broken.hangs { RuntimeError::MountHangs } else { RuntimeError::MountFailed }, broken.cause))
    }

    /// Keeps a request to stop a sandbox while its unmounts hang. Returns whether it did.
    pub(super) fn holds_unmount(&mut self, requester: Requester, pod: &Uid) -> bool {
        let error = self.sandboxes.get(pod).and_then(|sandbox| self.mount_error(&sandbox.identity));
        let hangs = matches!(error, Some((RuntimeError::MountHangs, _)));
        if hangs {
            self.mounts.get_or_insert_default().unmounts.push((requester, pod.clone()));
        }
        hangs
    }
}
