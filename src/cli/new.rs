//! `sim new`: writes a commented scenario to start from.

use std::io::{ErrorKind, Write};
use std::path::PathBuf;

use clap::Args;
use clustersim_base::KubernetesVersion;
use clustersim_scenario::file::fault_examples;

use super::{Outcome, print_out};

/// Write a commented scenario to start from.
///
/// The scenario can be run without changes. It is written as YAML, since JSON has no comments; the
/// fields are the same in both.
#[derive(Args)]
#[command(
    after_help = "\
Exit status: 0 the file is written; 2 the name is not valid, or the file exists; 3 the file can't be written.

Example: sim new my-cluster && sim run my-cluster.yaml

sim new --help shows every kind of step, fault and expectation.",
    after_long_help = format!(
        "\
Exit status: 0 the file is written; 2 the name is not valid, or the file exists; 3 the file can't be written.

Example: sim new my-cluster && sim run my-cluster.yaml

Below is a complete scenario. Its comments show every other kind of step, fault and expectation. To explain a field: \
sim schema faults.partition. To find errors: sim check FILE.

{}",
        guide()
    )
)]
pub struct New {
    /// The scenario's name: lower-case letters, digits and dashes.
    name: String,
    /// The file to write (.yaml or .yml). It must not exist. Default: NAME.yaml.
    #[arg(long = "out", short, value_name = "FILE")]
    output: Option<PathBuf>,
}

const TEMPLATE: &str = include_str!("new.yaml");

/// A scenario with every form of steps, faults and expectations in its comments.
fn guide() -> String {
    let faults: String = fault_examples().iter().map(|example| format!("  #- {example}\n")).collect();
    include_str!("guide.yaml").replace("  #FAULTS\n", &faults)
}

impl New {
    pub fn run(self) -> Outcome {
        let bad = |message: String| {
            fail!("{message}");
            Outcome::BadInput
        };
        let fits = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-';
        if self.name.is_empty() || self.name.len() > 63 || self.name.starts_with('-') || !self.name.chars().all(fits) {
            return bad(format!(
                "\"{}\" is not a valid name (expected up to 63 lower-case letters, digits and dashes)",
                self.name
            ));
        }
        let file = self.output.unwrap_or_else(|| PathBuf::from(format!("{}.yaml", self.name)));
        if !file.extension().is_some_and(|kind| kind == "yaml" || kind == "yml") {
            return bad(format!(
                "--out: {}: the scenario is written as YAML (expected a name that ends in .yaml or .yml)",
                file.display()
            ));
        }
        let text = template(&self.name);
        let mut opened = match std::fs::OpenOptions::new().write(true).create_new(true).open(&file) {
            Ok(opened) => opened,
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                return bad(format!("{} exists already (expected the name of a new file; see --out)", file.display()));
            }
            Err(error) => {
                fail!("{} cannot be written: {error}", file.display());
                return Outcome::Lacking;
            }
        };
        if let Err(error) = opened.write_all(text.as_bytes()) {
            // Remove the incomplete file. If that fails, too, the first error is reported.
            let _ = std::fs::remove_file(&file);
            fail!("{} cannot be written: {error}", file.display());
            return Outcome::Lacking;
        }
        print_out(&format!("wrote {0}. Run it with: sim run {0}\n", file.display()));
        Outcome::Held
    }
}

/// The template has the name in quotes, since a name may consist of digits.
fn template(name: &str) -> String {
    TEMPLATE.replace("RELEASE", KubernetesVersion::NEWEST_JUDGED.name()).replace("NAME", name)
}

#[cfg(test)]
mod tests {
    use clustersim_scenario::Source;

    fn load(text: &str) -> Result<(), String> {
        let source = Source { file: "guide.yaml".to_owned(), text: text.as_bytes().to_vec(), folder: None };
        clustersim_scenario::load(&source, &[]).map(|_| ()).map_err(|errors| format!("{errors:?}"))
    }

    #[test]
    fn the_guide_and_each_form_in_its_comments_can_be_simulated() {
        let guide = super::guide();
        load(&guide).unwrap();
        let forms: Vec<&str> = guide.lines().filter(|line| line.trim_start().starts_with("#-")).collect();
        assert!(forms.len() > 20, "{} forms", forms.len());
        for form in forms.iter().filter(|form| !form.contains("...") && !form.contains("file:")) {
            let text = guide.replace(form, &form.replacen("#-", "-", 1));
            load(&text).unwrap_or_else(|error| panic!("{form}: {error}"));
        }
        for line in guide.lines() {
            assert!(line.len() <= 88, "a terminal would break {line}");
        }
    }

    #[test]
    fn the_guide_has_every_step_fault_and_expectation() {
        let guide = super::guide();
        let schema: serde_json::Value = serde_json::from_str(&clustersim_scenario::schema()).unwrap();
        for kind in ["Step", "Fault", "Expectation"] {
            for name in
                schema["$defs"][kind]["properties"].as_object().unwrap().keys().filter(|name| *name != "description")
            {
                assert!(guide.contains(&format!(" {name}: ")), "the guide lacks {name}");
            }
        }
    }
}
