//! Default values for the models. Each is a published figure, which describes one fleet in one
//! year, or our own choice based on such figures, marked "(ours)".

use clustersim_base::Duration;

use super::distribution::Distribution;

const fn median_millis(millis: u64, sigma: f64) -> Distribution {
    Distribution::LogNormal { median: Duration::from_millis(millis), sigma }
}

/// fsync of an NVMe disk: median 0.2 ms (ours), with the same spread as the SSD's.
pub fn nvme_fsync() -> Distribution {
    Distribution::LogNormal { median: Duration::from_micros(200), sigma: 0.45 }
}

/// fsync of an SSD: 99 % around 0.8 ms, 1 % around 10 ms. Ours, based on the fio run in an IBM
/// article on etcd: p50 0.78 ms, p99 2.38 ms, p99.9 15.8 ms.
pub fn ssd_fsync() -> Distribution {
    let usual = Distribution::LogNormal { median: Duration::from_micros(800), sigma: 0.45 };
    Distribution::Mixture { weight: 0.99, first: Box::new(usual), second: Box::new(median_millis(10, 0.4)) }
}

/// fdatasync of a hard disk: median 10 ms (etcd.io docs, `op-guide/hardware.md`).
pub fn hdd_fsync() -> Distribution {
    median_millis(10, 0.5)
}

/// The duration of a disk stall: 1 to 5 s (ours).
pub fn disk_stall() -> Distribution {
    Distribution::Uniform { low: Duration::from_secs(1), high: Duration::from_secs(5) }
}
/// The mean interval between disk stalls: one day, as a Poisson process (ours).
pub const DISK_STALL_INTERVAL: Duration = Duration::from_secs(86_400);

/// Creating a sandbox, with the kubelet's wait of 300 ms for the pod's volumes. This and the next
/// three are from the recordings in `tests/real/pods/generated.jsonl`: containerd 1.6 on two cores.
pub fn sandbox() -> Distribution {
    median_millis(500, 0.2)
}

/// Creating a container.
pub fn create() -> Distribution {
    median_millis(15, 0.5)
}

/// Starting a container.
pub fn start() -> Distribution {
    median_millis(100, 0.35)
}

/// Stopping a sandbox and its network, after the exits of its containers.
pub fn engine_stop() -> Distribution {
    median_millis(250, 0.5)
}

/// Removing an exited container's files (ours).
pub fn engine_remove() -> Distribution {
    median_millis(50, 0.4)
}

/// A probe that succeeds: a request on the same machine, or an exec (ours).
pub fn probe() -> Distribution {
    median_millis(5, 0.4)
}

/// From SIGTERM to the exit of a program that handles the signal (ours).
pub fn container_stop() -> Distribution {
    median_millis(50, 0.3)
}

/// The response time of a small service (ours).
pub fn service_time() -> Distribution {
    median_millis(5, 0.5)
}

/// How long an init container runs (ours).
pub fn init_container_run() -> Distribution {
    median_millis(500, 0.3)
}
/// The number of operations that a container daemon works on at a time (ours). containerd has no
/// limit of its own, but the kernel serialises mounts and cgroups, and a lock serialises the
/// network plug-in.
pub const DAEMON_PARALLELISM: usize = 8;

/// Bytes per second of a 10 Gbit/s network interface (ours). This is common for a medium-sized
/// cloud machine. It is also the default bandwidth of the registry.
pub const NIC_10G: u64 = 1_250_000_000;

/// The round trips before a pull's first byte: token, manifest and config (OCI distribution spec),
/// over a network with a latency of a few milliseconds (ours).
pub fn registry_latency() -> Distribution {
    median_millis(300, 0.3)
}
/// Speed of unpacking: 100 to 200 MB/s of uncompressed data (ours).
pub const UNPACK_RATE: u64 = 150_000_000;
/// Compressed image size: 100 MB. This is about 0.4 of 245 MB, the median uncompressed size among
/// frequently pulled images (enterno.io, 2026).
pub const IMAGE_SIZE: u64 = 100_000_000;
/// Layers that are transferred at once (moby `daemon/config/config.go`). containerd has the same
/// `max_concurrent_downloads`, but for each image.
pub const CONCURRENT_DOWNLOADS: u64 = 3;
pub const CONCURRENT_UPLOADS: u64 = 5;
/// How often Docker Engine tries to upload a layer (`maxUploadAttempts` in moby
/// `distribution/xfer/upload.go`).
pub const UPLOAD_ATTEMPTS: u64 = 5;
/// Docker Engine waits this long after a layer's first failure, twice as long after the second, and
/// so on (moby `distribution/xfer/download.go` and `upload.go`).
pub const LAYER_RETRY_DELAY: Duration = Duration::from_secs(5);
