//! The options of `sim run` and `sim report` that choose the files of a run.

use std::io::Write;
use std::path::Path;

use clap::Args;
use clustersim_base::words::grouped;
use clustersim_report::{LARGE_TABLES, Report, Selection, page};

/// With more pods, the largest tables have hundreds of megabytes.
const MOST_PODS: usize = 100_000;

#[derive(Args)]
pub struct FileOptions {
    /// Write no pictures, and no report.html.
    #[arg(long)]
    no_plots: bool,
    /// Which tables to write. `auto` leaves out pods.csv and events.csv above 100,000 pods.
    #[arg(long, value_name = "WHICH", value_parser = ["auto", "all"], default_value = "auto")]
    tables: String,
    /// Also write each table as Parquet. Needs a build with `--features parquet`.
    #[arg(long)]
    parquet: bool,
}

impl FileOptions {
    /// The names of all files that a run may write.
    pub fn files(&self) -> Vec<String> {
        Selection { plots: !self.no_plots, large_tables: true, parquet: self.parquet }.files()
    }

    /// Prints an error if this build can't write the files.
    pub fn check(&self) -> Result<(), super::Outcome> {
        if self.parquet && !cfg!(feature = "parquet") {
            return Err(super::lacking("--parquet: this build lacks it (cargo install --path . --features parquet)"));
        }
        Ok(())
    }

    pub fn select(&self, report: &Report) -> Selection {
        let large_tables = self.tables == "all" || report.is_part() || report.model.pods.len() <= MOST_PODS;
        Selection { plots: !self.no_plots, large_tables, parquet: self.parquet }
    }

    /// The lines of the summary that say where the files are.
    pub fn places(&self, report: &Report, folder: &Path) -> String {
        let page = if self.no_plots { String::new() } else { super::view::line(&folder.join(page::FILE)) };
        format!("reports in {}\n{page}{}", folder.display(), self.note(report))
    }

    /// The line of the summary about tables that are left out. Empty if there are none.
    pub fn note(&self, report: &Report) -> String {
        if self.select(report).large_tables {
            return String::new();
        }
        let (tables, most) = (LARGE_TABLES.join(" and "), grouped(MOST_PODS as u64));
        format!("{tables} are left out above {most} pods: sim report DIR --tables all writes them\n")
    }
}

/// Names the values in saved files that may be credentials. `--quiet` does not hide this warning.
pub fn warn_of_credentials(place: &str, names: clustersim_base::SortedSet<String>) {
    if !names.is_empty() {
        eprintln!("warning: {place} has these values, which may be secret: {}", Vec::from_iter(names).join(", "));
    }
}

/// Refuses the file that an option names as an output, if the command has read it.
pub fn refuse_input(option: &str, output: Option<&Path>) -> Result<(), super::Outcome> {
    let Some(path) = output.filter(|path| clustersim_manifest::inputs::contains(path)) else { return Ok(()) };
    let message = "the output would overwrite this input".to_owned();
    let error = clustersim_scenario::InputError::new(&path.to_string_lossy(), None, "", message);
    Err(super::print_errors(&[error.expecting(format!("another file after {option}"))]))
}

/// Writes the file that `--out` names, unless it is an input.
pub fn write_named(path: &Path, bytes: &[u8]) -> Result<(), super::Outcome> {
    refuse_input("--out", Some(path))?;
    clustersim_report::files::write_to(path, |file| file.write_all(bytes)).map_err(super::unwritten)
}

/// Appends a report to the file of `--markdown`, if there is one.
pub fn append_markdown(path: Option<&Path>, report: &dyn Fn() -> String) -> Result<(), super::Outcome> {
    let Some(path) = path else { return Ok(()) };
    refuse_input("--markdown", Some(path))?;
    let file = std::fs::OpenOptions::new().append(true).create(true).open(path);
    file.and_then(|mut file| file.write_all(report().as_bytes()))
        .map_err(|error| super::lacking(format_args!("{}: cannot be written: {error}", path.display())))
}
