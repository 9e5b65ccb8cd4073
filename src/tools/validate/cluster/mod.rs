//! Compares a prediction with a real Kubernetes (`sim validate --kubeconfig`).
//!
//! 1. `play` and `workloads` turn the scenario into a copy and acts, or refuse it.
//! 2. `nodes` chooses the nodes, and `likeness` checks that the copy has the scenario's verdict.
//! 3. `stage` deploys the copy with the payload's `image`.
//! 4. `prediction` imports the cluster, simulates the acts, and saves the result.
//! 5. `performance` carries out the acts.
//! 6. `history` reads the same phases from both sides, and `verdicts` compares them.
//!
//! Invariants:
//!
//! - Outside its own namespace and PriorityClasses, a run changes only nodes without other people's
//!   workloads. It preempts no pod of others (`priorities`).
//! - The way back from each change is on disk before the change is made ([`undo`]).
//! - No text of a scenario reaches a shell.

mod containers;
mod findings;
mod history;
mod image;
mod likeness;
mod nodes;
mod performance;
mod play;
mod pods;
mod prediction;
mod priorities;
mod scenarios;
mod sizes;
mod stage;
#[cfg(test)]
mod tests;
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
use likeness::Likeness;
use play::Play;
use prediction::Prediction;
use stage::Stage;
use undo::UndoLog;

/// How often a run deploys the copy until the placement of its pods has the scenario's verdict.
const DEPLOYMENTS: usize = 8;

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
    let unassigned = play.clone();
    let client_node = nodes::assign(&mut play, &options.kubectl, tell)?;
    let dump = scenarios::dump(&options.kubectl)?;
    likeness::check_safety(&play, &dump)?;
    tell("simulating the scenario and its copy");
    let interruption = || options.pause(0);
    let mut likeness = Likeness::check(loaded, &unassigned, &interruption)?;
    let ready = likeness.fit(&mut play, dump)?;
    let mut notes = play.workloads.notes();
    notes.extend(likeness.notes());
    let version = options.kubectl.json(&["version"])?["serverVersion"]["gitVersion"].take();
    std::fs::create_dir_all(&options.out)?;
    tell("loading the image of the test server");
    let image = image::load(options)?;
    let mut runs = Vec::new();
    let mut misplaced = 0;
    while runs.len() < wanted.repeat {
        let number = runs.len() + 1;
        let run = with_undo(options, tell, |log| {
            tell(&format!("deploying to the namespace {}", log.namespace));
            let stage = Stage::deploy(&play, options, &image, &client_node, ready, log)?;
            // The placement of the pods decides the counts, so each run has its own prediction.
            let prediction = Prediction::make(&stage, wanted.seeds, number)?;
            if let Some(why) = likeness.misplacement(&prediction.findings) {
                let why = format!("the real placement of the pods would answer another question: {why}");
                misplaced += 1;
                if misplaced == DEPLOYMENTS * wanted.repeat {
                    return Err(ValidationError::Unsupported(vec![why]));
                }
                tell(&why);
                return Ok(None);
            }
            notes.push(format!("verdict of the copy in run {number}: {}", likeness::verdicts(&prediction.findings)));
            tell(&format!(
                "the prediction is in {}; the run takes about {} s",
                options.out.join(Prediction::folder(number)).display(),
                prediction.length.as_secs()
            ));
            let performance = performance::perform(&stage, &prediction, log, tell)?;
            Ok(Some((prediction, performance)))
        })?;
        runs.extend(run);
    }
    Ok(Validation {
        scenario: play.name.clone(),
        cluster: Some(format!("{}, Kubernetes {}", options.kubectl.context, version.as_str().unwrap_or("unknown"))),
        notes,
        ..verdicts::compare(&play, &runs, wanted)
    })
}

/// Runs `work`, and undoes its changes whatever its result is.
fn with_undo<T>(
    options: &ClusterOptions,
    tell: &dyn Fn(&str),
    work: impl FnOnce(&mut UndoLog) -> Result<T, ValidationError>,
) -> Result<T, ValidationError> {
    options.pause(0)?;
    let mut log = UndoLog::create(options)?;
    let result = work(&mut log);
    tell("cleaning up");
    if let Err(error) = log.undo_all() {
        if let Err(ValidationError::Host(first)) = result {
            tell(&format!("error: {first}"));
        }
        return Err(error.into());
    }
    result
}
