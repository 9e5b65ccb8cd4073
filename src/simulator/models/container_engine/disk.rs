//! The disk of a container runtime: what fills it, apart from containers.

use clustersim_base::{Cause, Time};
use clustersim_protocol::wire::container::{ContainerEvent, DiskUsage, RuntimeError};

use super::{Answer, ContainerEngine, Pending, Requester};

impl ContainerEngine {
    /// Sets the fault that fills the machine's disk, or `None`. While the disk is full, pulls fail,
    /// and no sandbox or container can be created.
    pub fn set_full(&mut self, by: Option<Cause>) {
        self.full = by;
    }

    /// Tells the kubelet if the disk is full. The machine must have power.
    pub fn report_full_disk(&mut self, now: Time) {
        if let Some(cause) = self.full {
            let now = self.frozen.unwrap_or(now);
            self.push(now, now, Pending::Alarm(cause));
        }
    }

    pub(super) fn disk_usage(&self) -> DiskUsage {
        DiskUsage { is_full: self.full.is_some(), ..self.images.usage() }
    }

    /// Tells the image store how much of its disk the files of containers take.
    pub(super) fn count_files(&mut self, now: Time) {
        self.images.set_files(if self.full.is_some() { u64::MAX } else { self.usage.storage(now) });
    }

    /// Leaves the containers only the storage that the images don't take.
    pub(super) fn count_images(&mut self, now: Time) {
        let usage = self.images.usage();
        if usage.is_shared {
            self.usage.reserve_storage(now, usage.images);
        }
    }

    /// The answer to an operation that writes. If the disk is full, that is the cause of the error.
    pub(super) fn answer_write(&self, to: Requester, error: Option<RuntimeError>, event: ContainerEvent) -> Answer {
        let cause = self.full.filter(|_| error == Some(RuntimeError::NoSpace)).unwrap_or(to.cause);
        Answer { cause, ..to.answer(event) }
    }
}
