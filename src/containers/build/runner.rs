//! What a build needs from outside: files, base images, and what a `RUN` does.

use clustersim_base::Digest;

use super::context::Context;
use super::dockerfile::Dockerfile;
use super::files::{Contents, Layer, Snapshot, Tree};
use super::store::Stored;
use super::{Builder, Options};

/// Everything that a build reads.
#[derive(Clone, Copy)]
pub struct Sources<'a> {
    pub file: &'a Dockerfile,
    pub options: &'a Options,
    pub context: &'a Context,
    pub contents: &'a dyn Contents,
    pub bases: &'a dyn Bases,
}

/// Describes base images.
pub trait Bases {
    /// The image with this name. If it is unknown, `unknown_base` is set, and its files
    /// are a layer of unknown files.
    fn image(&self, name: &str) -> Stored;

    /// The image for `FROM --platform`.
    fn image_for(&self, name: &str, _platform: &str) -> Stored {
        self.image(name)
    }
}

/// The command of a `RUN`, and what it sees.
pub struct Execution<'a> {
    pub words: &'a [String],
    pub variables: &'a [(String, String)],
    pub user: &'a str,
    pub working_dir: &'a str,
    pub files: &'a Snapshot,
    pub mounts: &'a [Mounted],
    pub builder: Builder,
    /// The index of the stage.
    pub stage: usize,
    /// Differs if anything differs that the command can see.
    pub key: Digest,
}

/// Files that a command sees besides the image.
#[derive(Clone, Debug, Default)]
pub struct Mounted {
    pub target: String,
    /// Empty if they are unknown.
    pub files: Tree,
    /// The name of a cache. Its files stay for the next command.
    pub cache: Option<String>,
}

/// The result of a command.
#[derive(Clone, Debug, Default)]
pub struct Done {
    /// The files that it wrote or removed.
    pub layer: Layer,
    pub status: i32,
}

/// Says what commands do.
pub trait Runner {
    fn run(&mut self, execution: &Execution) -> Done;

    /// Stands for files that only a real build can know, such as a download: `key` differs if
    /// something differs on which they depend.
    fn unknown(&mut self, stage: usize, key: Digest) -> Digest;
}
