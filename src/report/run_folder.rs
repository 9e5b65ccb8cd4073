//! Fills the folder of a run: first the record, then the reports. A report that fails does not keep
//! the others from being written.

use std::path::Path;

use clustersim_simulator::engine::record::Record;
use rayon::prelude::*;

use crate::{Exporter, Report, ReportError, exporters, files, folder, saved};

/// The scenario of a run, with all changes.
pub const SCENARIO_FILE: &str = "scenario.json";

/// The beginning of the name of a window's subfolder.
pub const WINDOW_FOLDER: &str = "window-";

/// The tables that grow fastest with the number of pods.
pub const LARGE_TABLES: [&str; 2] = ["pods.csv", "events.csv"];

/// The files of a run with more facts are written by several threads.
const MANY_FACTS: usize = 100_000;
/// Further threads would only wait for the page, which takes longest.
const THREADS: usize = 3;

/// Which files of a run are written.
#[derive(Clone, Copy)]
pub struct Selection {
    pub plots: bool,
    /// Whether to write the [`LARGE_TABLES`].
    pub large_tables: bool,
    /// Whether each table gets a Parquet file. No effect without the feature `parquet`.
    pub parquet: bool,
}

impl Selection {
    const ALL: Selection = Selection { plots: true, large_tables: true, parquet: true };

    /// The names of all files that [`write_run`] may write.
    #[doc(hidden)]
    pub fn files(self) -> Vec<String> {
        [vec![SCENARIO_FILE.to_owned(), saved::FILE.to_owned()], self.names(&self.exporters())].concat()
    }

    /// The names of the files that [`write_selected`] writes for this report.
    #[doc(hidden)]
    pub fn files_of(self, report: &Report) -> Vec<String> {
        let mut selected = self.exporters_of(report);
        selected.retain(|exporter| files::without_panic(|| exporter.applies(report)).unwrap_or(true));
        self.names(&selected)
    }

    fn exporters(self) -> Vec<Box<dyn Exporter>> {
        let mut selected = exporters(self.plots);
        selected.retain(|exporter| self.large_tables || !LARGE_TABLES.contains(&exporter.file()));
        selected
    }

    fn exporters_of(self, report: &Report) -> Vec<Box<dyn Exporter>> {
        let mut selected = self.exporters();
        selected.retain(|exporter| !report.is_part() || exporter.follows_window());
        selected
    }

    fn names(self, exporters: &[Box<dyn Exporter>]) -> Vec<String> {
        let mut names = Vec::new();
        for exporter in exporters {
            names.extend(exporter.files());
            names.extend(self.parquet_file(exporter.file()));
        }
        names
    }

    fn parquet_file(self, file: &str) -> Option<String> {
        if self.parquet { file.strip_suffix(".csv").map(|table| format!("{table}.parquet")) } else { None }
    }
}

/// Writes all files of a run into `dir`, and creates the folder if necessary. `scenario_json` is
/// the scenario with all defaults and changes; it is saved unchanged. Only the files of an earlier
/// run are replaced: any other file with one of the names is an error.
pub fn write_all(record: &Record, scenario_json: &str, dir: &Path, plots: bool) -> Result<(), ReportError> {
    save_run(record, scenario_json, dir)?;
    write_selected(&Report::new(record), dir, Selection { plots, large_tables: true, parquet: false })
}

/// Like [`write_all`], for the selected files.
pub fn write_run(report: &Report, scenario_json: &str, dir: &Path, selection: Selection) -> Result<(), ReportError> {
    save_run(report.model.record, scenario_json, dir)?;
    write_selected(report, dir, selection)
}

/// Saves the scenario and the record, and removes the reports of an earlier run. It runs no code of
/// any report.
pub fn save_run(record: &Record, scenario_json: &str, dir: &Path) -> Result<(), ReportError> {
    let scenario = folder::write(dir, SCENARIO_FILE, |path| files::create_scenario(path, scenario_json));
    folder::write(dir, saved::FILE, |path| saved::export(record, path))?;
    remove_reports(dir)?;
    for name in folder::entries(dir).iter().filter(|name| name.starts_with(WINDOW_FOLDER)) {
        let window = dir.join(name);
        // A folder with a record is a run of its own.
        if !window.join(saved::FILE).exists() && !folder::written(&window).is_empty() {
            remove_reports(&window)?;
            // This fails if the folder has other files.
            _ = std::fs::remove_dir(window);
        }
    }
    scenario
}

fn remove_reports(dir: &Path) -> Result<(), ReportError> {
    Selection::ALL.names(&exporters(true)).iter().try_for_each(|name| folder::remove(dir, name))
}

/// Writes the selected files that can be made from a saved record, for the window of the report:
/// tables, summary and pictures (`sim report`). Returns the first error after it has tried all.
pub fn write_selected(report: &Report, dir: &Path, selection: Selection) -> Result<(), ReportError> {
    let selected = selection.exporters_of(report);
    if report.model.record.facts.len() > MANY_FACTS {
        export_in_parallel(report, dir, selection)?;
    } else {
        export_all(report, dir, &selected)?;
    }
    #[cfg(feature = "parquet")]
    for exporter in selected.iter().filter(|exporter| exporter.applies(report)) {
        if let Some(name) = selection.parquet_file(exporter.file()) {
            folder::write(dir, &name, |path| crate::tables::parquet::convert(&dir.join(exporter.file()), path))?;
        }
    }
    Ok(())
}

fn export_in_parallel(report: &Report, dir: &Path, selection: Selection) -> Result<(), ReportError> {
    let selected = selection.exporters_of(report);
    let Ok(pool) = rayon::ThreadPoolBuilder::new().num_threads(THREADS).build() else {
        return export_all(report, dir, &selected);
    };
    // An exporter need not be `Sync`, so each thread makes its own. The page is last, and begins
    // first.
    let export = |number: usize| export_all(report, dir, &selection.exporters_of(report)[number..=number]);
    let numbers = (0..selected.len()).into_par_iter().rev().with_max_len(1);
    let results: Vec<_> = pool.install(|| numbers.map(export).collect());
    results.into_iter().rev().collect()
}

fn export_all(report: &Report, dir: &Path, exporters: &[Box<dyn Exporter>]) -> Result<(), ReportError> {
    let mut result = Ok(());
    for exporter in exporters {
        result = result.and(match files::without_panic(|| exporter.applies(report)) {
            Ok(true) => exporter.write(report, dir),
            Ok(false) => exporter.files().iter().try_for_each(|name| folder::remove(dir, name)),
            Err(bug) => Err(ReportError::of_write(&dir.join(exporter.file()), bug)),
        });
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Broken {
        panics_in_applies: bool,
    }

    impl Exporter for Broken {
        fn file(&self) -> &'static str {
            "broken.csv"
        }

        fn applies(&self, _: &Report) -> bool {
            assert!(!self.panics_in_applies, "a planted bug");
            true
        }

        fn export(&self, _: &Report, path: &Path) -> std::io::Result<()> {
            std::fs::write(path, "half")?;
            panic!("a planted bug");
        }
    }

    #[test]
    fn several_threads_write_the_same_files_as_one() {
        let record = Record::default();
        let report = Report::new(&record);
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        export_all(&report, folders[0].path(), &exporters(true)).unwrap();
        export_in_parallel(&report, folders[1].path(), Selection::ALL).unwrap();
        let [one, several] = folders.map(|it| std::fs::read_to_string(it.path().join(".sim-files")).unwrap());
        assert!(one.lines().count() > 2);
        assert_eq!(one, several);
    }

    #[test]
    fn a_report_that_panics_loses_no_other_file() {
        let record = Record::default();
        let sound = tempfile::tempdir().unwrap();
        export_all(&Report::new(&record), sound.path(), &exporters(false)).unwrap();
        for panics_in_applies in [false, true] {
            let damaged = tempfile::tempdir().unwrap();
            let mut all = exporters(false);
            all.insert(0, Box::new(Broken { panics_in_applies }));
            let error = export_all(&Report::new(&record), damaged.path(), &all).unwrap_err();
            assert!(error.is_bug() && error.to_string().contains("broken.csv"), "{error}");
            assert_eq!(folder::entries(damaged.path()), folder::entries(sound.path()));
        }
    }
}
