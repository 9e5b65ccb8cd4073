//! Changes of a copy that hold for one rendering. Several applications may read the same files.

use std::path::{Path, PathBuf};
use std::{fs, io};

use tempfile::TempDir;

use crate::Failure;
use crate::files::Checkout;

/// Restores the files when it is dropped.
pub struct Overrides<'a> {
    checkout: Checkout<'a>,
    /// Has the original of each changed file, named by its position in `changed`.
    originals: TempDir,
    changed: Vec<PathBuf>,
}

fn unwritable(error: io::Error) -> Failure {
    Failure::Lacking(format!("a temporary file can't be written: {error}"))
}

impl<'a> Overrides<'a> {
    pub fn new(checkout: Checkout<'a>) -> Result<Overrides<'a>, Failure> {
        let originals = tempfile::tempdir_in(&checkout.files.copies.folder).map_err(unwritable)?;
        Ok(Overrides { checkout, originals, changed: Vec::new() })
    }

    pub fn hide(&mut self, path: &Path) -> Result<(), Failure> {
        // The cache of files must get the original.
        self.checkout.file(path);
        let file = self.checkout.full(path);
        if file.symlink_metadata().is_ok() {
            fs::rename(&file, self.originals.path().join(self.changed.len().to_string())).map_err(unwritable)?;
        }
        self.changed.push(file);
        Ok(())
    }

    /// If the file is a link, its target stays as it is.
    pub fn write(&mut self, path: &Path, text: &str) -> Result<(), Failure> {
        self.hide(path)?;
        fs::write(self.checkout.full(path), text).map_err(unwritable)
    }
}

impl Drop for Overrides<'_> {
    fn drop(&mut self) {
        for (position, file) in self.changed.iter().enumerate().rev() {
            // A hidden file has no override, and a new one has no original.
            _ = fs::remove_file(file);
            _ = fs::rename(self.originals.path().join(position.to_string()), file);
        }
    }
}
