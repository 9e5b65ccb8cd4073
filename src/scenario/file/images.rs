//! The part of a scenario file about images, registries and mirrors.

use std::borrow::Cow;

use clustersim_base::SortedMap;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde_json::json;

use super::Distribution;
use crate::timings::{COUNT, PERIOD};
use crate::units::{Bandwidth, Bytes, Span, Unit};

/// The image registry, and how nodes pull images.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Images {
    /// The total bandwidth of the registry, shared equally by all active pulls. Default 10Gbit/s.
    pub registry_bandwidth: Option<Bandwidth>,
    /// The time before the first byte of a pull arrives. Default: lognormal with a median of 300ms.
    pub registry_latency: Option<Distribution>,
    /// How fast a node unpacks images, in uncompressed bytes per second. Default 150MB/s.
    pub unpack_rate: Option<Bandwidth>,
    /// The compressed size of images that `list` doesn't name. Default 100M.
    pub default_size: Option<Bytes>,
    /// Well-known images have their usual size and memory, and containers without a described `cpu`
    /// use 1m, and 5ms for each request. Default false; true for `sim serve` without a scenario.
    pub usual_figures: bool,
    /// Images by name. `nginx` and `docker.io/library/nginx:latest` are the same image.
    pub list: SortedMap<String, Image>,
    /// Registries with settings of their own, by host. Images without a host are in docker.io. All
    /// other hosts share one registry.
    pub registries: SortedMap<String, ImageRegistry>,
    /// Mirrors and pull-through caches, by any name. A node asks them in the order of their names.
    pub mirrors: SortedMap<String, Mirror>,
    /// The size of each node's disk for images. Default: the node's `ephemeralStorage`, and
    /// unlimited in imported clusters.
    pub disk: Option<Bytes>,
    /// How many layers a pull downloads at once. Default 3.
    #[schemars(transform = { COUNT })]
    pub max_concurrent_downloads: Option<u64>,
    /// `maxConcurrentDownloads` applies to all pulls of a node together, as in Docker Engine.
    /// Default false, as in containerd.
    pub limit_downloads_per_node: bool,
    /// How many layers a builder uploads at once. Default 5.
    #[schemars(transform = { COUNT })]
    pub max_concurrent_uploads: Option<u64>,
    /// How often a pull tries to download a layer. Docker Engine uses 5. Default 1, as in
    /// containerd: the kubelet repeats the whole pull.
    #[schemars(transform = { COUNT })]
    pub max_download_attempts: Option<u64>,
}

/// An image.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Image {
    /// The compressed size, without that of `base`. Default: `defaultSize`.
    pub size: Option<Bytes>,
    /// Every node has the image at the start. Default false.
    pub preloaded: bool,
    /// The registry doesn't have the image, so pulls fail. Default false.
    pub missing: bool,
    /// Another image of the list, whose layers are below this image's own. Default: none.
    pub base: Option<String>,
    /// The image's own layers, the lowest first. Default: one layer of `size`.
    pub layers: Vec<ImageLayer>,
    /// A file of `docker save` or an OCI layout to read the layers from, relative to the scenario.
    pub file: Option<String>,
    /// The platforms that the image exists for, such as linux/arm64. Default: those of `base`, or
    /// all.
    pub platforms: Vec<String>,
    /// Other names of the same image: tags, or `NAME@sha256:...`.
    pub aliases: Vec<String>,
    /// What is inside the image. Default: that of the well-known image of its name, or else
    /// unknown.
    pub contents: Option<ImageContents>,
}

/// What is inside an image. A field that is left out is as in the image of `like`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ImageContents {
    /// A well-known image, such as nginx:alpine. Default: that of its own name, or else none.
    pub like: Option<String>,
    /// The name or number of its user. Default: unknown.
    pub user: Option<String>,
    /// Its default command. Default: unknown.
    pub command: Option<Vec<String>>,
    /// Whether its default command ends at once, and does not serve. Default: unknown.
    pub ends: Option<bool>,
    /// The TCP ports that it exposes. Default: none.
    pub ports: Option<Vec<u16>>,
    /// The signal with which Docker stops it. Default SIGTERM.
    pub stop_signal: Option<String>,
    /// Its default command fails unless one of these variables is set. Default: none.
    pub requires: Option<Vec<String>>,
    /// All programs in its PATH. `busybox` stands for all of its applets. Default: unknown.
    pub programs: Option<Vec<String>>,
    /// Programs that it does not have. Default: none.
    pub lacks: Option<Vec<String>>,
    /// The folder whose files it serves over HTTP. Default: none.
    pub web_root: Option<String>,
}

/// A layer of an image. One of its sizes is enough: the compressed one is assumed to be 0.4 of the
/// other.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ImageLayer {
    /// The compressed size.
    pub size: Option<Bytes>,
    /// The size on disk.
    pub unpacked_size: Option<Bytes>,
    /// Any text that identifies the content. Default: no other image has this layer.
    pub digest: Option<String>,
}

/// A registry with settings of its own.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ImageRegistry {
    /// The bandwidth that its pulls and pushes share. Default: as much as `registryBandwidth`.
    pub bandwidth: Option<Bandwidth>,
    /// The time before the first byte of a pull arrives. Default: `registryLatency`.
    pub latency: Option<Distribution>,
    /// Pods need a pull secret for this registry. Default false.
    pub private: bool,
    /// Pulls above this limit fail with status 429. Default: no limit.
    pub rate_limit: Option<PullLimit>,
}

/// The rate limit of a registry. Checking an image that the node already has does not count.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PullLimit {
    /// The most pulls within `per`.
    pub pulls: u64,
    /// The length of the sliding window.
    #[schemars(transform = { PERIOD })]
    pub per: Span,
    /// Each node has its own address, and so its own limit. Default false: all share one address.
    #[serde(default)]
    pub per_node: bool,
    /// A separate limit for all pods with a pull secret. Default: their pulls count towards
    /// `pulls`.
    pub authenticated_pulls: Option<u64>,
}

/// A mirror. Nodes ask it first, and turn to the registry if it fails.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Mirror {
    /// The host of the mirrored registry. Default docker.io.
    pub of: Option<String>,
    /// The zones whose nodes use the mirror. Default: all.
    pub zones: Vec<String>,
    /// The bandwidth that its pulls share. Default 10Gbit/s.
    pub bandwidth: Option<Bandwidth>,
    /// The time before the first byte of a pull arrives. Default: lognormal with a median of 30ms.
    pub latency: Option<Distribution>,
    /// The mirror is a cache that fetches what it lacks from the registry. Default true.
    pub pull_through: Option<bool>,
    /// The images that it has at the start. Default: none.
    pub images: Vec<String>,
}

/// The target of a fault.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(untagged)]
pub enum WhichRegistry {
    All(bool),
    Named(String),
}

impl JsonSchema for WhichRegistry {
    fn schema_name() -> Cow<'static, str> {
        "WhichRegistry".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": ["boolean", "string"],
            "description": "`true` for all registries, or the name of one registry or mirror."
        })
    }
}

/// The bandwidth of all registries, or of one.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(untagged)]
pub enum RegistryBandwidth {
    All(Bandwidth),
    One(BandwidthOfOne),
}

/// A bandwidth for each registry, or an object that names one registry or mirror.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BandwidthOfOne {
    /// The name of the registry or mirror.
    pub registry: String,
    /// Its bandwidth during the fault.
    pub bandwidth: Bandwidth,
}

impl JsonSchema for RegistryBandwidth {
    fn schema_name() -> Cow<'static, str> {
        "RegistryBandwidth".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = BandwidthOfOne::json_schema(generator);
        schema.insert("type".to_owned(), json!(["string", "object"]));
        schema.insert("format".to_owned(), json!(Unit::Bandwidth.format()));
        schema
    }
}
