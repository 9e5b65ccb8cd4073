//! `sim list`: lists the shipped scenarios.

use std::io::IsTerminal;

use clap::Args;
use clustersim_scenario::Shipped;
use clustersim_scenario::compose::EXAMPLE;
use serde_json::json;

use super::{Outcome, print_out};

/// List the shipped scenarios by their subjects.
#[derive(Args)]
#[command(after_help = "Use a name instead of a file: sim run node-failure")]
pub struct List {
    /// Print JSON instead of text.
    #[arg(long)]
    json: bool,
}

impl List {
    pub fn run(self) -> Outcome {
        let group_of = |name: &str| {
            clustersim_scenario::GROUPS
                .iter()
                .find(|(_, names)| names.contains(&name))
                .map_or("Compose", |(group, _)| group)
        };
        let all = Vec::from_iter(clustersim_scenario::shipped().iter().chain([&EXAMPLE]));
        if self.json {
            let entries =
                all.iter().map(|it| json!({ "name": it.name, "group": group_of(it.name), "about": it.about }));
            super::print_json(&json!({ "format": 1, "scenarios": Vec::from_iter(entries) }));
            return Outcome::Held;
        }
        let width = all.iter().map(|scenario| scenario.name.len()).max().unwrap_or(0);
        let mut heading = "";
        for Shipped { name, about, .. } in all {
            let group = group_of(name);
            // Scripts take the first word of each line for a name.
            if !std::io::stdout().is_terminal() {
                print_out(&format!("{name:width$}  {group:22}  {about}\n"));
                continue;
            }
            if std::mem::replace(&mut heading, group) != group {
                print_out(&format!("\n{group}:\n"));
            }
            print_out(&format!("  {name:width$}  {about}\n"));
        }
        Outcome::Held
    }
}
