//! Finds the program of `policy: external`. A scenario can't name one, so that opening a stranger's
//! file never runs anything.

use std::sync::{Arc, OnceLock};

use clustersim_simulator::engine::external_policy::{DECISIONS_FILE, ExternalPolicy, Launcher, Timing};

use super::Lowering;

static PROGRAM: OnceLock<Arc<dyn Launcher>> = OnceLock::new();

/// Sets the program for all scenarios that this process loads.
pub fn use_program(launcher: Arc<dyn Launcher>) {
    PROGRAM.get_or_init(|| launcher);
}

impl Lowering<'_> {
    pub fn external_policy(&mut self, resolved: &str) -> Option<ExternalPolicy> {
        if let Some(launcher) = PROGRAM.get() {
            return Some(ExternalPolicy::Program(launcher.clone()));
        }
        let policy = self.saved_decisions(resolved).map_err(|message| {
            let expected = "sim run, sweep, compare or regress with a command after --, as in: -- python3 policy.py";
            self.error("policy", message, |error| error.expecting(expected));
        });
        policy.ok()
    }

    /// The decisions in the folder of a run.
    fn saved_decisions(&mut self, resolved: &str) -> Result<ExternalPolicy, String> {
        let beside = self.source.beside(DECISIONS_FILE);
        let Some((shown, path)) =
            beside.filter(|(_, path)| path.is_file() && self.source.file.ends_with("scenario.json"))
        else {
            return Err("an external policy needs a program".to_owned());
        };
        if !resolved.lines().eq(String::from_utf8_lossy(&self.source.text).lines()) {
            return Err(format!("{shown} fits only the unchanged scenario and seed, so this run needs the program"));
        }
        let text = std::fs::read_to_string(path).map_err(|error| format!("{shown} cannot be read: {error}"))?;
        let (timing, lines) =
            Timing::read(&text).ok_or(format!("{shown} does not begin with {}", Timing::Quiet.header()))?;
        self.assume("policy", format!("the decisions are repeated from {shown}"));
        Ok(ExternalPolicy::Saved(timing, lines.trim_start().into()))
    }
}
