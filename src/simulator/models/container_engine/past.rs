//! What the container runtime of an imported node has from before the run.

use clustersim_base::{Duration, Name};
use clustersim_objects::pod::PodIp;
use clustersim_protocol::wire::container::ContainerInfo;

use super::{Addresses, ContainerEngine};

/// The history of a running pod.
pub struct Past {
    /// `None`: the pod gets an address of the machine's block.
    pub ip: Option<PodIp>,
    /// The current attempt of each container, with its times.
    pub containers: Vec<ContainerInfo>,
    /// For a terminating pod: the rest of its grace period.
    pub stops_after: Option<Duration>,
}

impl ContainerEngine {
    /// Gives new pods the addresses of another block.
    pub fn use_block(&mut self, block: u32) {
        self.addresses = Addresses::of(block);
    }

    /// Adds an image that the machine already has, with its size in bytes.
    pub fn add_image(&mut self, image: &Name, size: u64) {
        self.images.preload(image, size);
    }

    /// Gives the containers of a pod that was just placed their real times.
    pub(super) fn backdate(&mut self, past: &Past) {
        for info in &past.containers {
            let container = self.containers.get_mut(&info.container).expect("the pod was placed with these attempts");
            container.exit = info.exit;
            if let Some(process) = &mut container.process {
                process.started_at = info.started_at.unwrap_or(process.started_at);
                process.stops_after = past.stops_after.unwrap_or(process.stops_after);
            }
        }
    }
}
