//! The limits of a build. A short Dockerfile can describe a huge build, for example by doubling a
//! variable or a stage in each line. The message about a limit names it.

use std::cell::{Cell, RefCell};

use clustersim_base::{Digest, SortedSet};

use super::config::{Config, History};
use super::files::Snapshot;

/// The maximum size of a Dockerfile or `.dockerignore`.
pub const MAX_TEXT: usize = 1 << 20;
/// The maximum number of instructions in a Dockerfile, and of patterns in `.dockerignore`.
pub const MAX_LINES: usize = 10_000;
/// The maximum number of variables of a stage.
pub const MAX_VARIABLES: usize = 1000;
/// The maximum number of layers of a stage. Docker's storage drivers allow about 125.
pub const MAX_LAYERS: usize = 500;
/// The maximum length of a path or pattern: Linux's `PATH_MAX`.
pub const MAX_PATH: usize = 4096;
/// The maximum number of names in a path.
const MAX_DEPTH: usize = 64;
/// The bytes that variables may insert in a whole build. Searching them counts, too.
const MAX_EXPANDED: usize = 4 << 20;
/// The bytes of configuration and history that all steps together may take over from earlier ones.
const MAX_INHERITED: usize = 64 << 20;
/// All steps together may copy `FREE_FILES` files, and each file of the input `COPIES` times.
const FREE_FILES: usize = 20_000;
const COPIES: usize = 100;
/// The memory of an entry in a list, besides its text.
const ENTRY: usize = 24;

/// The work that one build has done so far.
#[derive(Default)]
pub struct Budget {
    expanded: Cell<usize>,
    inherited: Cell<usize>,
    copied: Cell<usize>,
    /// The number of files in the context, in archives and in images.
    input: Cell<usize>,
    admitted: RefCell<SortedSet<Digest>>,
}

fn add(counter: &Cell<usize>, amount: usize) -> usize {
    counter.set(counter.get().saturating_add(amount));
    counter.get()
}

impl Budget {
    /// Counts text that variables or port ranges add, or that is searched for a pattern.
    pub fn expand(&self, bytes: usize) -> Result<(), String> {
        if add(&self.expanded, bytes) <= MAX_EXPANDED {
            return Ok(());
        }
        Err(format!("variables and ranges expand to too much text; the limit is {} MiB per build", MAX_EXPANDED >> 20))
    }

    /// Counts what a step takes over from the steps before it.
    pub fn inherit(&self, bytes: usize) -> Result<(), String> {
        if add(&self.inherited, bytes) <= MAX_INHERITED {
            return Ok(());
        }
        let limit = MAX_INHERITED >> 20;
        Err(format!("the steps inherit too much configuration and history; the limit is {limit} MiB per build"))
    }

    /// Counts the files of a context, archive or image as input, unless they were counted before.
    pub fn admit(&self, source: Digest, files: usize) {
        if self.admitted.borrow_mut().insert(source) {
            add(&self.input, files);
        }
    }

    pub fn admit_layers(&self, source: Digest, files: &Snapshot) {
        self.admit(source, files.layers.iter().map(|layer| layer.changes.len()).sum());
    }

    /// Counts files that a step copies or mounts.
    pub fn copy(&self, files: usize) -> Result<(), String> {
        if add(&self.copied, files) <= FREE_FILES + COPIES * self.input.get() {
            return Ok(());
        }
        Err(format!(
            "the steps copy too many files; the limit is {FREE_FILES} plus {COPIES} for each file of the input"
        ))
    }
}

/// The bytes of a list of variables.
pub fn weight_of_variables(variables: &[(String, String)]) -> usize {
    variables.iter().map(|(name, value)| ENTRY + name.len() + value.len()).sum()
}

/// The bytes of a configuration with its history.
pub fn weight(config: &Config, history: &[History]) -> usize {
    let lists = [&config.env, &config.entrypoint, &config.cmd, &config.on_build, &config.shell];
    let texts = lists.into_iter().flatten().chain(config.healthcheck.iter().flat_map(|check| &check.test));
    let texts = texts.chain(config.exposed_ports.keys()).chain(config.volumes.keys()).chain([&config.user]);
    let texts = texts.chain(config.labels.keys()).chain(config.labels.values());
    texts.chain(history.iter().map(|entry| &entry.created_by)).map(|text| ENTRY + text.len()).sum()
}

pub fn check_variables(count: usize) -> Result<(), String> {
    if count > MAX_VARIABLES { Err(format!("too many variables; the limit is {MAX_VARIABLES}")) } else { Ok(()) }
}

pub fn check_layers(count: usize) -> Result<(), String> {
    if count > MAX_LAYERS { Err(format!("max depth exceeded; the limit is {MAX_LAYERS} layers")) } else { Ok(()) }
}

pub fn check_path(path: &str) -> Result<(), String> {
    if path.len() > MAX_PATH || path.matches('/').count() > MAX_DEPTH {
        return Err(format!("a path is too long; the limit is {MAX_PATH} bytes and {MAX_DEPTH} folders"));
    }
    Ok(())
}

/// Checks the size of a Dockerfile or `.dockerignore`.
pub fn check_text(bytes: usize) -> Result<(), String> {
    if bytes > MAX_TEXT { Err(format!("the file is too large; the limit is {} MiB", MAX_TEXT >> 20)) } else { Ok(()) }
}
