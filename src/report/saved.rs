//! The record of a run in its folder. The crate `saved` has the format.

use std::path::Path;
use std::{fs, io};

pub use clustersim_saved::{FILE, VERSION};
use clustersim_simulator::engine::record::Record;

use super::files::{ReportError, write_whole};

/// Saves a record, completely or not at all.
pub fn save(record: &Record, path: &Path) -> Result<(), ReportError> {
    let dir = path.parent().unwrap_or(Path::new("."));
    let name = path.file_name().map_or_else(|| FILE.to_string(), |name| name.to_string_lossy().into_owned());
    write_whole(dir, &name, |path| export(record, path))
}

pub(crate) fn export(record: &Record, path: &Path) -> io::Result<()> {
    clustersim_saved::write(record, &mut fs::File::create(path)?)
}

/// Reads a record of any released version.
pub fn read(path: &Path) -> Result<Record, ReportError> {
    clustersim_manifest::inputs::note(path);
    let file = fs::read(path).map_err(|source| ReportError::Read { path: path.to_path_buf(), source })?;
    clustersim_saved::unpack(&file).map_err(|why| ReportError::Malformed { path: path.to_path_buf(), why })
}
