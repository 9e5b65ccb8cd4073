//! The loop that evicts pods (`eviction_manager.go`, Start). Every 10 s it looks at what the node
//! has left, and ends at most one pod.
//!
//! A pass has nothing to find while the containers use less than all thresholds and their own
//! limits of local storage allow. The simulated container runtime reports when that changes, and
//! the next pass follows from there. While the node is under pressure, every pass takes place.
//!
//! Only the usage of containers whose behaviour states it is observed. Apart from that, only images
//! and the fault `diskFull` take space on the disk.

use std::collections::BTreeMap;

use clustersim_base::{Cause, Duration, Time};
use clustersim_objects::Uid;
use clustersim_protocol::wire::container::{ContainerOp, ContainersUsage, DiskUsage};
use clustersim_protocol::wire::usage::Resource;

use super::{Observation, Observations, Pressure, Pressures, Settings, Signal, Threshold};
use crate::{Env, NodeShape};

/// `kubelet.go`, evictionMonitoringPeriod.
const PERIOD: Duration = Duration::from_secs(10);
/// How often, and for how long, the loop checks whether an evicted pod is gone
/// (podCleanupPollFreq, podCleanupTimeout).
const CLEANUP_PERIOD: Duration = Duration::from_secs(1);
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(30);
/// A file system has an inode for this many bytes (`mke2fs.conf`, inode_ratio).
const BYTES_PER_INODE: i64 = 16_384;
/// The kernel allows a thread for this much memory: eight times the size of its stack
/// (`kernel/fork.c`, set_max_threads).
const BYTES_PER_THREAD: i64 = 8 * 16_384;
/// The highest process number on 64-bit machines (`include/linux/threads.h`, PID_MAX_LIMIT).
const MOST_PIDS: i64 = 4 << 20;

/// The size of a full disk whose node reports none: the default of a scenario's nodes.
const ASSUMED_DISK: i64 = 100 << 30;

/// The eviction loop of a kubelet.
#[derive(Clone)]
pub(crate) struct EvictionManager {
    /// Passes happen at this time and every period after it.
    origin: Time,
    pressures: Pressures,
    /// The next pass. `NEVER` if it would find nothing, or while the usage is being read.
    next: Time,
    /// The last evicted pod, and until when the loop waits for its end.
    evicted: Option<(Uid, Time)>,
    /// The pass has removed unused images, and reads the usage a second time.
    has_reclaimed: bool,
    cause: Cause,
}

/// The pods of the node, as far as the loop needs them.
pub(crate) trait Pods {
    /// Whether nothing is left of this pod on the node.
    fn is_gone(&self, pod: &Uid) -> bool;

    /// Removes the images that no pod needs.
    fn remove_unused_images(&self, env: &mut Env);

    /// Evicts all pods that use more local storage than their limits allow. Returns the last one.
    fn evict_over_limit(&mut self, usage: &ContainersUsage, env: &mut Env) -> Option<Uid>;

    /// Evicts the first pod in the order for this threshold. Returns `None` if there is none.
    fn evict(
        &mut self,
        threshold: &Threshold,
        observed: &Observations,
        usage: &ContainersUsage,
        env: &mut Env,
    ) -> Option<Uid>;
}

impl Settings {
    /// How much of a resource the containers of a node may use at all, and how much until a
    /// threshold is met. `u64::MAX` if there is no limit.
    pub fn limits(&self, shape: &NodeShape, resource: Resource) -> (u64, u64) {
        let observed = self.observe(shape, &ContainersUsage::new(), DiskUsage::default());
        let left = self.thresholds().into_iter().filter_map(|threshold| {
            let observation = observed.get(&threshold.signal).filter(|_| threshold.signal.resource() == resource)?;
            Some(observation.available - threshold.quantity(observation.capacity))
        });
        let of_resource = observed.iter().filter(|(signal, _)| signal.resource() == resource);
        let most = of_resource.map(|(_, observation)| observation.capacity).min();
        let amount = |amount: Option<i64>| amount.map_or(u64::MAX, |amount| u64::try_from(amount).unwrap_or(0));
        (amount(most), amount(left.min()))
    }

    /// What is left on a node whose containers use this much.
    fn observe(&self, shape: &NodeShape, usage: &ContainersUsage, disk: DiskUsage) -> Observations {
        let amount =
            |list: &BTreeMap<_, clustersim_objects::Quantity>, name: &str| list.get(name).map(|one| one.value());
        let observation = |resource: Resource, capacity: i64| {
            let used = usage.get(&resource).map_or(0, |containers| containers.values().sum());
            let available = capacity.saturating_sub(i64::try_from(used).unwrap_or(i64::MAX));
            Observation { available, capacity }
        };
        let mut observed = Observations::new();
        if let Some(capacity) = amount(&shape.capacity, "memory") {
            let for_pods = self.pods_memory(capacity, amount(&shape.allocatable, "memory").unwrap_or(capacity));
            let pids = (capacity / BYTES_PER_THREAD).min(MOST_PIDS);
            observed.insert(Signal::MemoryAvailable, observation(Resource::Memory, capacity));
            observed.insert(Signal::AllocatableMemoryAvailable, observation(Resource::Memory, for_pods));
            observed.insert(Signal::PidAvailable, observation(Resource::Pids, pids));
        }
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let without = |Observation { available, capacity }, bytes: u64| {
            let available = if disk.is_full { 0 } else { available.saturating_sub(signed(bytes)).max(0) };
            Observation { available, capacity }
        };
        if let Some(capacity) = amount(&shape.capacity, "ephemeral-storage").or(disk.is_full.then_some(ASSUMED_DISK)) {
            let images = if disk.is_shared { disk.images } else { 0 };
            observed.insert(Signal::NodeFsAvailable, without(observation(Resource::Storage, capacity), images));
            observed.insert(Signal::NodeFsInodesFree, observation(Resource::Inodes, capacity / BYTES_PER_INODE));
        }
        if let Some(capacity) = disk.image_capacity.map(signed) {
            observed
                .insert(Signal::ImageFsAvailable, without(Observation { available: capacity, capacity }, disk.images));
        }
        observed
    }

    /// The memory limit of the cgroup that contains all pods: what is allocatable, and what the
    /// hard threshold keeps free (`cm/node_container_manager_linux.go`,
    /// getNodeAllocatableInternalAbsolute).
    fn pods_memory(&self, capacity: i64, allocatable: i64) -> i64 {
        capacity.min(allocatable.saturating_add(i64::try_from(self.hard_memory).unwrap_or(i64::MAX)))
    }
}

impl EvictionManager {
    pub fn new(origin: Time) -> EvictionManager {
        EvictionManager {
            origin,
            pressures: Pressures::default(),
            next: Time::NEVER,
            evicted: None,
            has_reclaimed: false,
            cause: Cause::NONE,
        }
    }

    pub fn deadline(&self) -> Time {
        self.next
    }

    /// What the node lacks, as reported in its status.
    pub fn pressure(&self) -> Pressure {
        self.pressures.reported
    }

    /// Why the node is short of a resource.
    pub fn cause(&self) -> Cause {
        self.cause
    }

    /// The disk is full, or the containers have begun to use more than a threshold or their own
    /// limits allow.
    pub fn usage_high(&mut self, env: &Env) {
        let earlier = if self.pressures.is_over() { Cause::NONE } else { self.cause };
        self.cause = env.out.cause().or(earlier);
        self.plan_pass(env);
    }

    /// The node has other images, which may leave too little of their disk.
    pub fn images_changed(&mut self, cause: Cause, env: &Env) {
        if env.config.has_image_disk && self.pressures.is_over() && self.next == Time::NEVER {
            self.cause = cause;
            self.plan_pass(env);
        }
    }

    fn plan_pass(&mut self, env: &Env) {
        if self.next == Time::NEVER {
            // A pass that takes place now has read what the containers use already.
            self.next = (env.now + Duration::from_nanos(1)).next_tick(self.origin, PERIOD);
        }
    }

    /// Begins a pass if one is due: reads what all containers use.
    pub fn wake(&mut self, pods: &impl Pods, env: &mut Env) {
        if env.now < self.next {
            return;
        }
        if let Some((pod, until)) = &self.evicted {
            if env.now < *until && !pods.is_gone(pod) {
                self.next = env.now + CLEANUP_PERIOD;
                return;
            }
            self.evicted = None;
            // The next pass begins at once, and the period counts from there.
            self.origin = env.now;
        }
        self.next = Time::NEVER;
        env.out.because(self.cause);
        env.out.container(ContainerOp::Usage);
    }

    /// Completes a pass. Returns whether the reported pressure has changed.
    pub fn observed(&mut self, usage: &ContainersUsage, disk: DiskUsage, pods: &mut impl Pods, env: &mut Env) -> bool {
        let before = self.pressures.reported;
        let settings = &env.config.eviction;
        let observed = settings.observe(env.shape, usage, disk);
        let acting = self.pressures.observe(settings, &observed, env.now);
        env.out.because(self.cause);
        // Pods beyond their own limits come first, and may relieve the node.
        let over_limit = pods.evict_over_limit(usage, env);
        let acting = acting.filter(|_| over_limit.is_none());
        let has_reclaimed = std::mem::take(&mut self.has_reclaimed);
        if let Some(resource) = acting.filter(|_| !has_reclaimed).map(|threshold| threshold.signal.resource()) {
            env.node_event(true, "EvictionThresholdMet", format!("Attempting to reclaim {}", resource.name()));
            // No pod is evicted if the removal of images is enough (reclaimNodeLevelResources).
            if resource == Resource::Storage && env.config.has_image_disk {
                pods.remove_unused_images(env);
                env.out.container(ContainerOp::Usage);
                self.has_reclaimed = true;
                return self.pressures.reported != before;
            }
        }
        let evicted = over_limit.or_else(|| pods.evict(&acting?, &observed, usage, env));
        self.next = if let Some(pod) = evicted {
            self.evicted = Some((pod, env.now + CLEANUP_TIMEOUT));
            env.now + CLEANUP_PERIOD
        } else if self.pressures.is_over() {
            Time::NEVER
        } else {
            (env.now + Duration::from_nanos(1)).next_tick(self.origin, PERIOD)
        };
        self.pressures.reported != before
    }
}
