//! The option `--exact` of the subcommands that simulate a scenario.

use clap::Args;

#[derive(Args)]
pub struct Exactness {
    /// Simulate every heartbeat, request and second, even if its outcome is known. This is much
    /// slower. The verdict is the same, and figures differ only by chance.
    #[arg(long)]
    exact: bool,
}

impl Exactness {
    /// The option as a setting of the scenario. So it is saved with a run, and applies whenever
    /// that is simulated again.
    pub fn set(&self) -> Option<String> {
        self.exact.then(|| "exact=true".to_owned())
    }
}
