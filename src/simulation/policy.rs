//! The words about a run with an external policy.

use clustersim_manifest::InputError;
use clustersim_simulator::engine::external_policy::{ExternalPolicy, PolicyFailure};
use clustersim_simulator::engine::plan::Plan;
use clustersim_simulator::engine::record::Record;

/// A longer line is shown with its beginning and its end.
const LONGEST: usize = 1200;

/// The end of a command line that repeats a run: ` -- python3 policy.py`. Empty without a program.
pub fn command_suffix(plan: &Plan) -> String {
    match &plan.external_policy {
        Some(ExternalPolicy::Program(launcher)) => format!(" -- {}", launcher.command()),
        Some(ExternalPolicy::Saved(..)) | None => String::new(),
    }
}

/// The errors of a run that its policy has stopped. Such a run has no results.
pub fn check_policy(record: &Record) -> Result<(), Vec<InputError>> {
    let Some(PolicyFailure { why, time, sent, received }) = &record.policy_failure else { return Ok(()) };
    let place = format!("{}, seed {}, at {time} s", record.scenario.name, record.scenario.seed);
    let lines = [
        format!("{place}: {why}"),
        format!("the last line to it: {}", excerpt(sent)),
        format!("its response: {}", excerpt(received)),
    ];
    Err(lines.map(|line| InputError::new("the policy", None, "", line)).into())
}

fn excerpt(line: &str) -> String {
    match line.trim_end() {
        "" => "(nothing)".to_owned(),
        line if line.len() <= LONGEST => line.to_owned(),
        line => {
            let [head, tail] = [LONGEST / 2, line.len() - LONGEST / 2].map(|at| line.floor_char_boundary(at));
            format!("{} ... {}", &line[..head], &line[tail..])
        }
    }
}
