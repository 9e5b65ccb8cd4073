//! `sim completions`: prints a completion script for a shell.

use clap::{Args, CommandFactory};
use clap_complete::Shell;

use super::{Outcome, print_out};

/// Print a script that completes sim's subcommands and options in a shell.
#[derive(Args)]
#[command(
    after_help = "Examples:\n  sim completions bash > ~/.local/share/bash-completion/completions/sim\n  sim completions fish > \
                        ~/.config/fish/completions/sim.fish"
)]
pub struct Completions {
    /// The shell.
    shell: Shell,
}

impl Completions {
    /// Writes the script for the command line that `C` describes.
    pub fn run<C: CommandFactory>(self) -> Outcome {
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut C::command(), "sim", &mut script);
        print_out(&String::from_utf8_lossy(&script));
        Outcome::Held
    }
}
