//! The part of a scenario file about images that are built from Dockerfiles.

use clustersim_base::SortedMap;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::units::{Bandwidth, Bytes, Span};

/// An image that is built from a Dockerfile and pushed to its registry. Each entry has its own
/// builder, with BuildKit and an empty cache.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Build {
    /// The name of the image, as workloads use it.
    pub tag: String,
    /// When the build begins. Default: the image was built and pushed before the run.
    pub at: Option<Span>,
    /// The folder of the build context, relative to the scenario. Default: only `files`.
    pub context: Option<String>,
    /// The Dockerfile, relative to the scenario. Default: `Dockerfile` in the context.
    pub dockerfile: Option<String>,
    /// The lines of the Dockerfile, instead of a file.
    pub instructions: Option<Vec<String>>,
    /// Further files of the context: their sizes by path. A path that ends with `/` is a folder.
    #[serde(default)]
    pub files: SortedMap<String, Bytes>,
    /// The stage to build. Default: the last one.
    #[serde(default)]
    pub target: String,
    /// Build arguments, as for `--build-arg`.
    #[serde(default)]
    pub args: SortedMap<String, String>,
    /// The platforms to build for, one after another. Default linux/amd64.
    #[serde(default)]
    pub platforms: Vec<String>,
    /// The time and size of steps, by a part of their text such as "npm ci". The longest matching
    /// text applies.
    #[serde(default)]
    pub costs: SortedMap<String, StepCost>,
    /// The bandwidth from the builder to the registry. Default 1Gbit/s.
    pub uplink: Option<Bandwidth>,
    /// The run succeeds although a push fails. Default false.
    #[serde(default)]
    pub may_fail: bool,
    /// Later builds on the same builder, in order of time. They use its cache.
    #[serde(default)]
    pub rebuilds: Vec<Rebuild>,
}

/// The cost of a step of a Dockerfile.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StepCost {
    /// How long the step takes. Default: 1m is assumed for RUN, and other steps take no time.
    pub takes: Option<Span>,
    /// The size of its layer on disk. Default: that of the copied files, or 25M is assumed.
    pub unpacked_size: Option<Bytes>,
}

/// A build after a change. Changes of files and arguments stay for later builds.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Rebuild {
    /// When the build is requested. It waits for the one before it.
    pub at: Span,
    /// The name of the new image. Default: the first build's tag, which then moves.
    pub tag: Option<String>,
    /// Files and folders of the context whose content changes.
    #[serde(default)]
    pub change: Vec<String>,
    /// Build arguments that change.
    #[serde(default)]
    pub args: SortedMap<String, String>,
    /// Run every step, as `--no-cache` or a new builder does. Default false.
    #[serde(default)]
    pub no_cache: bool,
}
