//! `sim list`: lists the shipped scenarios.

use clap::Args;
use clustersim_scenario::Shipped;
use clustersim_scenario::compose::EXAMPLE;

use super::{Outcome, print_out};

/// List the shipped scenarios, one per line.
#[derive(Args)]
#[command(after_help = "Use a name instead of a file: sim run node-failure")]
pub struct List {}

impl List {
    pub fn run(self) -> Outcome {
        let width = clustersim_scenario::shipped().iter().map(|scenario| scenario.name.len()).max().unwrap_or(0);
        for Shipped { name, about, .. } in clustersim_scenario::shipped().iter().chain([&EXAMPLE]) {
            print_out(&format!("{name:width$}  {about}\n"));
        }
        Outcome::Held
    }
}
