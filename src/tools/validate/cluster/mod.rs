//! Compares a prediction with a real Kubernetes (`sim validate --kubeconfig`).
//!
//! 1. `play` and `workloads` turn the scenario into manifests and acts, or refuse it.
//! 2. `nodes` chooses the nodes, and `stage` deploys the manifests with the payload's `image`.
//! 3. `prediction` imports the cluster, simulates the acts, and saves the result.
//! 4. `performance` carries out the acts.
//! 5. `history` reads the same phases from both sides, and `verdicts` compares them.
//!
//! Invariants:
//!
//! - Outside its own namespace, a run changes only nodes without other people's workloads.
//! - The way back from each change is on disk before the change is made ([`undo`]).
//! - No text of a scenario reaches a shell.

mod history;
mod image;
mod nodes;
mod performance;
mod play;
mod prediction;
mod stage;
pub mod undo;
mod verdicts;
mod workloads;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use clustersim_real::kubectl::Kubectl;
use clustersim_real::{supervisor, threads};
use clustersim_scenario::Loaded;
pub(super) use verdicts::text;

use super::{Validation, ValidationError, ValidationOptions};
use play::Play;
use prediction::Prediction;
use stage::Stage;
use undo::UndoLog;

/// The cluster for tests, and the user's shell commands for it.
pub struct ClusterOptions {
    pub kubectl: Kubectl,
    /// Brings the image archive at `$ARCHIVE` to the nodes.
    pub load_image: String,
    /// The repository of that image, if the nodes pull it.
    pub repository: Option<String>,
    pub power: Option<Switch>,
    pub network: Option<Switch>,
    /// The folder for the predictions.
    pub out: PathBuf,
    /// The folder for [`undo`] logs.
    pub state: PathBuf,
    pub is_interrupted: Arc<AtomicBool>,
}

/// The commands that take the node `$NODE` away, and bring it back.
pub struct Switch {
    pub off: String,
    pub on: String,
}

impl ClusterOptions {
    /// Sleeps, and fails if the user has asked to stop.
    fn pause(&self, millis: u64) -> io::Result<()> {
        threads::pause(std::time::Duration::from_millis(millis));
        if self.is_interrupted.load(Ordering::SeqCst) { Err(io::Error::other(supervisor::INTERRUPTED)) } else { Ok(()) }
    }
}

impl From<io::Error> for ValidationError {
    fn from(error: io::Error) -> ValidationError {
        ValidationError::Host(error.to_string())
    }
}

/// Predicts and plays the scenario as often as `wanted`. `tell` gets a line for each step.
pub fn validate(
    loaded: &Loaded,
    wanted: &ValidationOptions,
    options: &ClusterOptions,
    tell: &dyn Fn(&str),
) -> Result<Validation, ValidationError> {
    let mut play = Play::read(loaded, options).map_err(ValidationError::Unsupported)?;
    let mut files = super::table::files();
    files.extend((1..=wanted.repeat).flat_map(Prediction::files));
    clustersim_report::folder::check(&options.out, &files).map_err(std::io::Error::other)?;
    let client_node = nodes::assign(&mut play, &options.kubectl, tell)?;
    let version = options.kubectl.json(&["version"])?["serverVersion"]["gitVersion"].take();
    std::fs::create_dir_all(&options.out)?;
    tell("loading the image of the test server");
    let image = image::load(options)?;
    let mut runs = Vec::new();
    for number in 1..=wanted.repeat {
        options.pause(0)?;
        let mut log = UndoLog::create(options)?;
        let mut run = || -> Result<_, ValidationError> {
            tell(&format!("deploying to the namespace {}", log.namespace));
            let stage = Stage::deploy(&play, options, &image, &client_node, &mut log)?;
            // The placement of the pods decides the counts, so each run has its own prediction.
            let folder = options.out.join(Prediction::folder(number));
            let prediction = Prediction::make(&stage, wanted.seeds, number)?;
            tell(&format!(
                "the prediction is in {}; the run takes about {} s",
                folder.display(),
                prediction.length.as_secs()
            ));
            let performance = performance::perform(&stage, &prediction, &mut log, tell)?;
            Ok((prediction, performance))
        };
        let result = run();
        tell("cleaning up");
        if let Err(error) = log.undo_all() {
            if let Err(ValidationError::Host(first)) = result {
                tell(&format!("error: {first}"));
            }
            return Err(error.into());
        }
        runs.push(result?);
    }
    Ok(Validation {
        scenario: play.name.clone(),
        cluster: Some(format!("{}, Kubernetes {}", options.kubectl.context, version.as_str().unwrap_or("unknown"))),
        ..verdicts::compare(&play, &runs, wanted)
    })
}
