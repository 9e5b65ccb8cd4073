//! When the kubelet removes unused images (k/k `pkg/kubelet/images/image_gc_manager.go`). The image
//! store chooses them, because it knows which layers they share.

use clustersim_base::{Duration, KubernetesVersion, ReleaseRule, Time};
use clustersim_protocol::wire::container::{ContainerOp, ImageGc, ImagesRemoved};

use super::Env;
use super::pod_manager::PodManager;
use super::pod_worker::{PodWorker, Stage};

/// `ImageGCPeriod` in k/k `pkg/kubelet/kubelet.go`.
const PERIOD: Duration = Duration::from_secs(300);

impl PodManager {
    /// Plans the next pass. A high threshold of 100 % turns garbage collection off.
    pub(super) fn plan_image_gc(&mut self, env: &Env) {
        let is_on = env.config.has_image_disk && env.config.image_gc.high_percent < 100;
        self.image_gc_at = if is_on { env.now + PERIOD } else { Time::NEVER };
    }

    pub(super) fn collect_images_if_due(&mut self, env: &mut Env) {
        if self.image_gc_at <= env.now {
            self.plan_image_gc(env);
            self.remove_images(env.config.image_gc, env);
        }
    }

    /// The disk is too full. The kubelet removes all unused images.
    pub(super) fn reclaim_image_disk(&self, env: &mut Env) {
        self.remove_images(ImageGc { high_percent: 0, low_percent: 0, ..env.config.image_gc }, env);
    }

    fn remove_images(&self, policy: ImageGc, env: &mut Env) {
        // The containers of evicted pods are removed at once, and those of all ended pods when the
        // disk is full (`eviction_manager.go`, reclaimNodeLevelResources).
        let is_removed = |worker: &PodWorker| {
            worker.stage == Stage::Terminated && (policy.high_percent == 0 || worker.failure.is_some())
        };
        let specs = self.workers.values().filter(|worker| !is_removed(worker)).map(|worker| &worker.pod().spec);
        let containers = specs.flat_map(|spec| spec.init_containers.iter().chain(&spec.containers));
        let in_use = containers.map(|container| container.image.clone()).collect();
        env.out.container(ContainerOp::RemoveImages { policy, in_use });
    }

    /// Returns whether the images on the node have changed.
    pub(super) fn images_removed(&mut self, removed: &ImagesRemoved, env: &mut Env) -> bool {
        removed.images.iter().for_each(|(image, _)| self.shared.images.remove(image));
        let freed = removed.images.iter().map(|(_, bytes)| bytes).sum::<u64>();
        if freed < removed.wanted {
            env.node_event(true, "FreeDiskSpaceFailed", shortage(removed, freed, env.config.version));
        }
        !removed.images.is_empty()
    }
}

/// The message of `FreeDiskSpaceFailed`. k/k PR 132578 changed it.
fn shortage(removed: &ImagesRemoved, freed: u64, version: KubernetesVersion) -> String {
    let ImagesRemoved { wanted, used, capacity, .. } = *removed;
    if !version.has(ReleaseRule::DiskShortageMessage) {
        return format!(
            "Failed to garbage collect required amount of images. Attempted to free {wanted} bytes, but only \
             found {freed} bytes eligible to free."
        );
    }
    let percent = (u128::from(used) * 100).div_ceil(u128::from(capacity.max(1))).min(100);
    let power = (capacity.max(1).ilog2() / 10).clamp(1, 4) as usize;
    let (size, unit) = (capacity as f64 / (1u64 << (10 * power)) as f64, ["KiB", "MiB", "GiB", "TiB"][power - 1]);
    format!(
        "Insufficient free disk space on the node's image filesystem ({percent}% of {size:.1} {unit} used). Failed to \
         free sufficient space by deleting unused images (freed {freed} bytes). Investigate disk usage, as it could \
         be used by active images, logs, volumes, or other data."
    )
}
