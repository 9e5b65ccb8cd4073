//! The part of a run that pictures and tables show.

use std::path::Path;

use clustersim_base::Time;

use super::{ReportError, exporters, files};

/// Removes the reports of windows that belong to an earlier run. Other files stay.
pub fn remove_all(dir: &Path) -> Result<(), ReportError> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let windows = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(Window::FOLDER));
    // A folder with a record is a run of its own.
    for folder in windows.map(|it| it.path()).filter(|it| it.is_dir() && !it.join(super::saved::FILE).exists()) {
        for exporter in exporters(true).iter().filter(|exporter| exporter.follows_window()) {
            files::remove(&folder, exporter.file())?;
            files::remove(&folder, &exporter.file().replace(".csv", ".parquet"))?;
        }
        // This fails if the folder has other files.
        let _ = std::fs::remove_dir(folder);
    }
    Ok(())
}

/// An interval of a run, with both ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Window {
    pub start: Time,
    pub end: Time,
}

impl Window {
    /// The beginning of the name of a window's subfolder.
    pub const FOLDER: &str = "window-";

    pub fn contains(self, at: Time) -> bool {
        self.overlaps(at, at)
    }

    pub fn overlaps(self, from: Time, until: Time) -> bool {
        from <= self.end && until >= self.start
    }

    /// The items in the window, of a list that is sorted by time.
    pub fn slice<T>(self, items: &[T], at: impl Fn(&T) -> Time) -> &[T] {
        let items = &items[..items.partition_point(|item| at(item) <= self.end)];
        &items[items.partition_point(|item| at(item) < self.start)..]
    }
}
