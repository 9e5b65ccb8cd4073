//! The images of a run, and the registries and mirrors that serve them.

use clustersim_base::{Duration, Name, SortedMap, SortedSet, Time};
use clustersim_objects::image_reference::{canonical, is_same, normal};
use clustersim_objects::images::{Stated, well_known};
use clustersim_protocol::wire::MachineId;
use clustersim_protocol::wire::credentials::Credentials;

use super::distribution::Distribution;
use super::image_manifest::{ImageIndex, Manifest};
use super::presets;
use super::registry::log::ImageBuild;

/// How the program of an image fails, whatever the behaviour of its workload says. It answers no
/// request and passes no readiness probe. Init containers are not affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    /// It exits with code 1 one second after each start.
    Crashes,
    /// It keeps running, and passes its liveness and startup probes.
    NeverReady,
}

/// The images of the registry and the speed of pulls.
#[derive(Clone, Debug, PartialEq)]
pub struct ImageCatalog {
    /// The registry's total bandwidth in bytes per second. Active pulls share it fairly.
    pub registry_bandwidth: u64,
    /// The time for the round trips before the first byte: token, manifest and config.
    pub registry_latency: Distribution,
    /// The speed of unpacking, in uncompressed bytes per second.
    pub unpack_rate: u64,
    /// Compressed size in bytes by image name. A [`canonical`] name applies to all its spellings.
    /// Images that are not listed have `default_size`.
    pub sizes: SortedMap<Name, u64>,
    pub default_size: u64,
    /// Well-known images have their usual size, and all containers a usual usage.
    pub has_usual_figures: bool,
    pub stated: Stated,
    /// Images that don't exist in the registry. Pulling them fails.
    pub missing: Vec<Name>,
    /// Images whose program does not work, by their exact names in pods.
    pub broken: SortedMap<Name, Defect>,
    /// Images that every node has at the start of a run.
    pub preloaded: Vec<Name>,
    /// The images with known layers at the start. A tag that is pushed later has an empty index.
    pub tags: Tags,
    /// The registries with settings of their own, and the mirrors.
    pub servers: Vec<ServerPlan>,
    pub credentials: Credentials,
    /// The images that are built during the run, in the order in which their builds end.
    pub pushes: Vec<PushPlan>,
    /// The base images of all builds.
    pub bases: SortedSet<Name>,
    /// How many layers a pull downloads at once.
    pub concurrent_downloads: u64,
    /// Whether `concurrent_downloads` applies to all pulls of a node together.
    pub downloads_per_node: bool,
    /// How many layers a builder uploads at once.
    pub concurrent_uploads: u64,
    /// How often a pull tries to download a layer.
    pub download_attempts: u64,
    /// The size of each node's disk for images, in bytes. `None`: its ephemeral storage.
    pub disk: Option<u64>,
}

/// Images by their [`canonical`] names.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Tags(pub SortedMap<Name, ImageIndex>);

impl Tags {
    pub fn set(&mut self, image: &str, index: ImageIndex) {
        self.0.insert(canonical(image).into(), index);
    }

    /// The image that a name refers to. An unknown digest is taken for that of the tag before it.
    pub fn find(&self, image: &str) -> Option<&ImageIndex> {
        if self.0.is_empty() {
            return None;
        }
        self.0.get(canonical(image).as_str()).or_else(|| self.0.get(normal(image).as_str()))
    }
}

/// A registry or a mirror.
#[derive(Clone, Debug, PartialEq)]
pub struct ServerPlan {
    /// For a registry, the host in the names of its images.
    pub name: Name,
    /// Bytes per second, for all transfers together.
    pub bandwidth: u64,
    pub latency: Distribution,
    /// Whether pulls need a login.
    pub private: bool,
    pub rate_limit: Option<RateLimit>,
    pub mirror: Option<MirrorPlan>,
}

/// How many pulls a registry allows within a time.
#[derive(Clone, Debug, PartialEq)]
pub struct RateLimit {
    pub pulls: u64,
    /// A separate quota for pulls with a login.
    pub authenticated_pulls: Option<u64>,
    pub window: Duration,
    /// Whether each node has its own quota of `pulls`.
    pub per_node: bool,
}

/// The settings that only a mirror has.
#[derive(Clone, Debug, PartialEq)]
pub struct MirrorPlan {
    /// The host of the mirrored registry.
    pub of: Name,
    /// The machines that use the mirror.
    pub machines: SortedSet<MachineId>,
    /// The zones whose later machines use it. Empty for all zones.
    pub zones: Vec<Name>,
    /// Whether the mirror fetches and keeps the images that it lacks.
    pub pull_through: bool,
    /// The images that it has at the start.
    pub images: Vec<Name>,
}

/// An image that is built and pushed during the run.
#[derive(Clone, Debug, PartialEq)]
pub struct PushPlan {
    pub build: ImageBuild,
    pub index: ImageIndex,
    /// The number of the machine that builds it, among all builders.
    pub builder: usize,
    /// The builder's uplink in bytes per second.
    pub bandwidth: u64,
}

impl PushPlan {
    /// When the push begins.
    pub fn at(&self) -> Time {
        self.build.begun + self.build.takes
    }
}

impl Default for ImageCatalog {
    fn default() -> ImageCatalog {
        ImageCatalog {
            registry_bandwidth: presets::NIC_10G,
            registry_latency: presets::registry_latency(),
            unpack_rate: presets::UNPACK_RATE,
            sizes: SortedMap::new(),
            default_size: presets::IMAGE_SIZE,
            missing: Vec::new(),
            has_usual_figures: false,
            stated: Stated::default(),
            broken: SortedMap::new(),
            preloaded: Vec::new(),
            tags: Tags::default(),
            servers: Vec::new(),
            credentials: Credentials::default(),
            pushes: Vec::new(),
            bases: SortedSet::new(),
            concurrent_downloads: presets::CONCURRENT_DOWNLOADS,
            concurrent_uploads: presets::CONCURRENT_UPLOADS,
            downloads_per_node: false,
            // containerd reopens a broken download at once, and fails if the registry is still
            // away (`core/remotes/docker/httpreadseeker.go`).
            download_attempts: 1,
            disk: None,
        }
    }
}

impl ImageCatalog {
    /// The compressed size in bytes, which a pull transfers.
    pub fn size(&self, image: &str) -> u64 {
        let usual = || self.has_usual_figures.then(|| well_known(image)?.size).flatten();
        self.listed_size(image).or_else(usual).unwrap_or(self.default_size)
    }

    fn listed_size(&self, image: &str) -> Option<u64> {
        if self.sizes.is_empty() {
            return None;
        }
        self.sizes.get(image).or_else(|| self.sizes.get(canonical(image).as_str())).copied()
    }

    /// An image as it is at the start.
    pub fn index(&self, image: &str) -> ImageIndex {
        let opaque = || ImageIndex::for_any_platform(Manifest::opaque(image, self.size(image)));
        self.tags.find(image).cloned().unwrap_or_else(opaque)
    }

    /// Whether the scenario says anything about this image.
    pub fn describes(&self, image: &str) -> bool {
        self.listed_size(image).is_some()
            || self.is_missing(image)
            || self.preloaded.iter().any(|preloaded| is_same(preloaded, image))
            || self.tags.find(image).is_some()
    }

    /// The registry of all hosts that `servers` doesn't have.
    pub fn default_server(&self) -> ServerPlan {
        ServerPlan {
            name: Name::default(),
            bandwidth: self.registry_bandwidth,
            latency: self.registry_latency.clone(),
            private: false,
            rate_limit: None,
            mirror: None,
        }
    }

    pub fn is_missing(&self, image: &str) -> bool {
        self.missing.iter().any(|missing| is_same(missing, image))
    }
}
