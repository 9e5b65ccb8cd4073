//! What a build did.

use std::sync::Arc;

use clustersim_base::Digest;

use super::config::{Config, History};
use super::dockerfile::Fault;
use super::files::{Layer, Snapshot};

/// The kind of a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// `FROM` with an image.
    Base,
    /// `COPY` and `ADD`.
    Copy,
    Run,
    Workdir,
    /// An instruction that only changes the configuration. BuildKit has no steps for them.
    Metadata,
}

/// A step of a build.
#[derive(Clone, Debug)]
pub struct Step {
    pub kind: Kind,
    /// The index of the stage in the file.
    pub stage: usize,
    /// The line of the instruction.
    pub line: u32,
    /// The number of the step within its stage (BuildKit) or within the file (classic), from 1.
    pub number: usize,
    pub total: usize,
    /// The instruction, with its variables expanded by BuildKit.
    pub text: String,
    pub cached: bool,
    /// Whether a container ran for this step.
    pub ran: bool,
    /// Stands for the state after the step: it stays the same if the step is cached.
    pub result: Digest,
    /// The changed files. `None`: the step makes no layer.
    pub layer: Option<Arc<Layer>>,
    /// What decides whether the step is cached.
    pub inputs: Vec<Input>,
    /// Whether the step is independent of the one below it, as `COPY --link` is.
    pub linked: bool,
}

/// A part of what decides whether a step is cached. Two steps with equal inputs have equal keys.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// The instruction with its options.
    Text(String),
    /// The image or step below: the index of a step. `None`: an empty image.
    Below(Option<usize>),
    /// A base image or an address, and what is known of its content.
    Source(String, Digest),
    /// A variable of a `RUN`.
    Variable(String, String),
    /// Files of the build context, by path.
    Files(Arc<Vec<(String, Digest)>>),
    /// Files of another stage: the index of its last step, and the digest of the files.
    Stage { step: Option<usize>, path: String, content: Digest },
}

/// A finished build.
#[derive(Clone, Debug)]
pub struct Built {
    pub steps: Vec<Step>,
    /// `None`: the classic builder makes no image from `FROM scratch` alone.
    pub image: Option<Image>,
    pub warnings: Vec<String>,
}

/// The image that a build makes.
#[derive(Clone, Debug)]
pub struct Image {
    /// Equal for equal images.
    pub id: Digest,
    pub config: Config,
    pub author: String,
    pub history: Vec<History>,
    pub files: Snapshot,
    /// The name of a base image whose configuration and files are unknown.
    pub unknown_base: Option<String>,
    /// The results of the steps that made the layers. The classic builder has images instead.
    pub results: Vec<Digest>,
}

/// A build that failed, with the steps up to then.
#[derive(Clone, Debug)]
pub struct Failure {
    pub fault: Fault,
    /// The exit status of `docker build`.
    pub status: i32,
    pub steps: Vec<Step>,
}
