//! What an image builder does: which steps run, which come from the cache and why, and what the
//! image is. No container runs.
//!
//! [`dockerfile`] reads the file, [`context`] the folder that is sent to the builder. [`buildkit`]
//! and [`classic`] have the rules of the two builders: both turn instructions into steps, each with
//! a key. A step whose key is in the cache is not run. [`change`] builds twice, before and after a
//! change, and compares.
//!
//! The output of a `RUN` is unknown. A digest stands for it ([`files::Node::Unknown`]), so that
//! later steps know whether it may have changed.
//!
//! Invariants: no input causes a panic, and nothing here reads a clock or the environment.

mod advice;
pub mod archive;
pub mod buildkit;
pub mod change;
pub mod classic;
pub(crate) mod clock;
pub mod config;
pub mod context;
mod copy;
pub mod disk;
pub mod dockerfile;
mod edits;
pub(crate) mod evaluate;
pub mod files;
pub mod glob;
pub mod ignore;
mod image_blobs;
pub mod image_file;
mod inputs;
pub mod limits;
mod notes;
pub mod outcome;
pub mod platform;
pub mod question;
pub mod report;
pub mod runner;
pub mod series;
mod since;
pub mod stages;
pub mod store;
#[cfg(any(test, feature = "fuzzing"))]
pub mod texts;
pub mod times;
pub mod upload;

#[cfg(test)]
mod docker_cases;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_of_limits;
#[cfg(test)]
mod tests_of_since;

/// Which program builds the image.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Builder {
    /// The default since Docker Engine 23.
    #[default]
    BuildKit,
    /// The builder before it (`DOCKER_BUILDKIT=0`).
    Classic,
}

/// The release of Docker Engine whose words the history and errors have. The cache is the same in
/// all releases.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Release {
    #[default]
    Current,
    /// Docker Engine 20.10.
    Docker20,
}

/// The options of `docker build`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Options {
    pub builder: Builder,
    pub release: Release,
    /// The stage to build. Empty: the last one.
    pub target: String,
    /// Values of `--build-arg`.
    pub arguments: Vec<(String, String)>,
    /// Values of `--label`.
    pub labels: Vec<(String, String)>,
    /// The platform of the image, such as `linux/arm64`.
    pub platform: String,
    /// Runs every step, and keeps the results for later builds.
    pub no_cache: bool,
    /// The names of stages whose steps all run (`--no-cache-filter`). Only for BuildKit.
    pub no_cache_stages: Vec<String>,
    /// Names of images whose layers may be used (`--cache-from`). Only the classic builder finds
    /// them in the history of an image; BuildKit needs the cache that was exported with it.
    pub cache_from: Vec<String>,
}

/// The platform of images unless `--platform` is given. It does not depend on the machine that runs
/// the simulation.
pub const DEFAULT_PLATFORM: &str = "linux/amd64";

impl Default for Options {
    fn default() -> Options {
        Options {
            builder: Builder::default(),
            release: Release::default(),
            target: String::new(),
            arguments: Vec::new(),
            labels: Vec::new(),
            platform: DEFAULT_PLATFORM.to_owned(),
            no_cache: false,
            no_cache_stages: Vec::new(),
            cache_from: Vec::new(),
        }
    }
}

impl Options {
    /// Whether the steps of the stage with this name may come from the cache.
    pub fn uses_cache(&self, stage: &str) -> bool {
        !self.no_cache && !self.no_cache_stages.iter().any(|name| name.eq_ignore_ascii_case(stage))
    }

    /// The value of a build argument. The last one counts.
    pub fn argument(&self, name: &str) -> Option<&str> {
        self.arguments.iter().rev().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}
