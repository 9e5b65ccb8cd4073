//! `sim report`: writes the reports of a saved run again.

use std::path::PathBuf;

use clap::Args;
use clustersim_base::Duration;
use clustersim_report::folder::{self, Reserved};
use clustersim_scenario::units::{format_duration, parse_duration};

use super::files::FileOptions;
use super::input::{self, kinds::InputKind};
use super::{Outcome, print_out};

/// Write the tables and pictures of a saved run again, and print its summary.
#[derive(Args)]
#[command(
    after_help = "Exit status: 0 the reports are written; 2 the folder has no saved run; 3 it cannot be written.\n\n\
                        Example: sim report output/node-failure-seed1"
)]
pub struct Report {
    /// The folder of a run, as written by `sim run`: output/node-failure-seed1.
    run: PathBuf,
    /// Write pictures and tables of only this part of the run, as in 3m..5m, into a subfolder.
    #[arg(long, value_name = "FROM..UNTIL", value_parser = window)]
    window: Option<(Duration, Duration)>,
    /// Print the contents of summary.json instead of the summary.
    #[arg(long, conflicts_with = "window")]
    json: bool,
    #[command(flatten)]
    output: FileOptions,
}

impl Report {
    pub fn run(self) -> Outcome {
        if let Err(outcome) = self.output.check() {
            return outcome;
        }
        if let Some(warning) = folder::warning(&self.run) {
            eprintln!("warning: {warning}");
        }
        let record = match input::record(&self.run, &[InputKind::RunFolder]) {
            Ok(record) => record,
            Err(outcome) => return outcome,
        };
        let report = clustersim_report::Report::new(&record);
        if let Some(window) = self.window {
            return self.write_window(report, window);
        }
        let selection = self.output.select(&report);
        let written = Reserved::new(&self.run, &selection.files_of(&report)).and_then(|reserved| {
            clustersim_report::write_selected(&report, &self.run, selection)?;
            // After an interrupted run the scenario may not belong to the record.
            if reserved.was_incomplete() { Ok(()) } else { reserved.complete() }
        });
        if let Err(error) = written {
            return super::unwritten(error);
        }
        if self.json {
            print_out(&clustersim_report::summary::json::json(&report));
        } else {
            print_out(&(self.output.note(&report) + &clustersim_report::text::summary(&report, false)));
        }
        Outcome::Held
    }

    fn write_window(&self, mut report: clustersim_report::Report, (from, until): (Duration, Duration)) -> Outcome {
        let (start, end) = (report.model.start, report.model.end);
        if !report.has_cluster() {
            fail!("--window: this run has no cluster");
            return Outcome::BadInput;
        } else if start + from >= end {
            fail!("--window: the run ends before it, at {}", format_duration(end.since(start)));
            return Outcome::BadInput;
        }
        report.window = clustersim_report::Window { start: start + from, end: end.min(start + until) };
        let folder = self.run.join(format!(
            "{}{}-{}",
            clustersim_report::WINDOW_FOLDER,
            format_duration(from),
            format_duration(until)
        ));
        let selection = self.output.select(&report);
        let checked = folder::check(&folder, &selection.files_of(&report));
        if let Err(error) = checked.and_then(|()| clustersim_report::write_selected(&report, &folder, selection)) {
            return super::unwritten(error);
        }
        print_out(&format!("reports in {}\n", folder.display()));
        Outcome::Held
    }
}

fn window(text: &str) -> Result<(Duration, Duration), String> {
    let times = text.split_once("..").and_then(|(from, until)| parse_duration(from).zip(parse_duration(until)));
    times.filter(|(from, until)| from < until).ok_or_else(|| "expected a time and a later one, as in 3m..5m".to_owned())
}
