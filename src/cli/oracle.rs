//! `sim oracle`: compares the scheduler with recorded decisions of kube-scheduler.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use clustersim_base::{Order, SortedMap};
use clustersim_scenario::unpacked;
use clustersim_scheduler::oracle::{self, AspectCounts, OracleComparison, OracleTally};

use super::{Outcome, print_out};

/// The end of the help.
const HELP: &str = "\
Exit status: 0 all decisions agree; 1 some differ; 2 a file can't be read or is not a recorded case.

A case has a small cluster, pending pods, and kube-scheduler's decision for each pod.
Its field \"release\" names the release, such as \"1.37\". Without it, the case is of 1.34.
Other files in a folder are skipped.";

/// Compare the scheduler with recorded decisions of kube-scheduler.
///
/// Prints how many decisions agree for each plugin, and the first disagreement of each case.
#[derive(Args)]
#[command(after_help = HELP)]
pub struct Oracle {
    /// Recorded cases (.json or .json.gz), or folders of them.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
}

/// The results of all cases.
#[derive(Default)]
struct Total {
    cases: usize,
    agreeing_cases: usize,
    pods: AspectCounts,
    groups: SortedMap<String, AspectCounts>,
    tally: OracleTally,
    disagreements: Vec<String>,
}

impl Oracle {
    pub fn run(self) -> Outcome {
        let mut total = Total::default();
        let mut errors = Vec::new();
        for named in &self.files {
            match collect(named) {
                Ok(files) => {
                    for file in files {
                        // A file on the command line must be a case. A folder may have other files.
                        if let Err(error) = total.compare_file(&file, file == *named) {
                            errors.push(format!("{}: {error}", file.display()));
                        }
                    }
                }
                Err(error) => errors.push(error),
            }
        }
        if errors.is_empty() && total.cases == 0 {
            errors.push("no case was found".to_owned());
        }
        if total.cases > 0 {
            print_out(&total.text());
        }
        for error in &errors {
            fail!("{error}");
        }
        match (errors.is_empty(), total.disagreements.is_empty()) {
            (false, _) => Outcome::BadInput,
            (true, false) => Outcome::Failed,
            (true, true) => Outcome::Held,
        }
    }
}

/// All cases in a folder and its subfolders, sorted by name. A file is returned as it is.
fn collect(path: &Path) -> Result<Vec<PathBuf>, String> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let describe = |error: std::io::Error| format!("{}: {error}", path.display());
    let mut entries: Vec<PathBuf> = std::fs::read_dir(path)
        .and_then(|entries| entries.map(|entry| entry.map(|entry| entry.path())).collect::<std::io::Result<_>>())
        .map_err(describe)?;
    entries.order();
    let mut files = Vec::new();
    for entry in entries {
        let name = entry.to_string_lossy();
        if entry.is_dir() {
            files.extend(collect(&entry)?);
        } else if name.ends_with(".json") || name.ends_with(".json.gz") {
            files.push(entry);
        }
    }
    Ok(files)
}

fn read(file: &Path) -> Result<serde_json::Value, String> {
    let bytes = std::fs::read(file).map_err(|error| error.to_string())?;
    let plain = unpacked(&bytes)?;
    let text = clustersim_manifest::text(&file.to_string_lossy(), &plain).map_err(|error| error.message)?;
    serde_json::from_str(&text).map_err(|error| format!("this is not a recorded case: {error}"))
}

impl Total {
    fn compare_file(&mut self, file: &Path, named: bool) -> Result<(), String> {
        let case = read(file)?;
        if !named && !oracle::is_case(&case) {
            return Ok(());
        }
        let OracleComparison { group, pods, agreeing, tally, first } = oracle::compare(&case)?;
        let counts = AspectCounts { compared: pods as u64, agreeing: agreeing as u64 };
        self.cases += 1;
        self.agreeing_cases += usize::from(first.is_none());
        self.pods.add(counts);
        self.groups.entry(group).or_default().add(counts);
        self.tally.merge(&tally);
        self.disagreements.extend(first.map(|first| format!("{}: {first}", file.display())));
        Ok(())
    }

    fn text(&self) -> String {
        let mut text = String::new();
        // Writing to a String cannot fail.
        let _ = self.write(&mut text);
        text
    }

    fn write(&self, text: &mut String) -> std::fmt::Result {
        let row = |text: &mut String, name: &str, AspectCounts { compared, agreeing }: AspectCounts| {
            // Rounded down, so that 100 % means all of them.
            let hundredths = (agreeing * 10_000).checked_div(compared).unwrap_or(10_000);
            writeln!(
                text,
                "  {name:<52} {agreeing:>7} of {compared:>7} {:>6}.{:02} %",
                hundredths / 100,
                hundredths % 100
            )
        };
        writeln!(text, "pods by group")?;
        for (group, counts) in &self.groups {
            row(text, group, *counts)?;
        }
        writeln!(text, "\nparts of decisions by plugin")?;
        for (aspect, counts) in self.tally.iter() {
            row(text, &aspect.to_string(), *counts)?;
        }
        if !self.disagreements.is_empty() {
            writeln!(text, "\nfirst disagreements")?;
        }
        for disagreement in &self.disagreements {
            writeln!(text, "{disagreement}")?;
        }
        let Total { cases, agreeing_cases, pods: AspectCounts { compared, agreeing }, .. } = self;
        writeln!(text, "\n{agreeing_cases} of {cases} cases agree, {agreeing} of {compared} pods")
    }
}
