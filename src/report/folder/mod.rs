//! Output folders, which may also have the user's own files.
//!
//! A command [`check`]s the names that it may use before it runs. It then calls [`write`] and
//! [`remove`], which touch only the files that `sim` wrote, and never an input. The `ledger` of the
//! folder lists those files. In the folder of an older version, their `signatures` identify them.
//!
//! A [`Reserved`] folder belongs to one command at a time, and is marked as incomplete until that
//! command has written all its files.

mod ledger;
mod owned;
pub mod pictures;
mod signatures;

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clustersim_base::text::printable;

pub use self::owned::{Clash, check, entries, remove, write, write_bytes, write_private, written};
pub use self::signatures::{PROCESSES, files_of_process};
use super::files::{ReportError, make_folder};

/// The file that marks a folder as incomplete. Its lock shows that a command still writes there.
pub const MARKER: &str = "INCOMPLETE";

const EXPLANATION: &str = "A command that writes to this folder has not finished, or was interrupted.\n\
                           Other files here may be missing or belong to an earlier run.\n";

/// A folder that no other command can reserve while this value lives. Dropping it leaves the folder
/// marked as incomplete.
pub struct Reserved {
    marker: PathBuf,
    /// Holds the lock.
    _file: File,
    was_incomplete: bool,
}

impl Reserved {
    /// Makes the folder if necessary, and reserves it. Fails if another command is writing there,
    /// or if one of the `files` may not be replaced.
    pub fn new(dir: &Path, files: &[String]) -> Result<Reserved, ReportError> {
        check(dir, &[files, &[MARKER.to_owned()]].concat())?;
        make_folder(dir)?;
        let marker = dir.join(MARKER);
        let failed = |source| ReportError::Folder { path: dir.to_owned(), source };
        loop {
            let was_incomplete = marker.exists();
            let mut file = OpenOptions::new().create(true).truncate(false).write(true).open(&marker).map_err(failed)?;
            match file.try_lock() {
                Err(TryLockError::WouldBlock) => {
                    let busy = "another command is writing to it (choose another folder, or wait)";
                    return Err(failed(io::Error::new(io::ErrorKind::ResourceBusy, busy)));
                }
                // Some network file systems have no locks. The marker is useful without one.
                Ok(()) | Err(TryLockError::Error(_)) => {}
            }
            // The command that held the lock may have removed the file after we had opened it.
            if fs::metadata(&marker).is_ok_and(|found| file.metadata().is_ok_and(|own| own.ino() == found.ino())) {
                // On a full disk the marker stays empty, but its name is sufficient.
                let _ = file.set_len(0).and_then(|()| file.write_all(EXPLANATION.as_bytes()));
                return Ok(Reserved { marker, _file: file, was_incomplete });
            }
        }
    }

    /// Whether an earlier command left the folder incomplete.
    pub fn was_incomplete(&self) -> bool {
        self.was_incomplete
    }

    /// Removes the marker after all files were written.
    pub fn complete(self) -> Result<(), ReportError> {
        fs::remove_file(&self.marker).map_err(|source| ReportError::Write { path: self.marker.clone(), source })
    }
}

/// A warning if the files in a folder may not belong together.
pub fn warning(dir: &Path) -> Option<String> {
    dir.join(MARKER).exists().then(|| {
        format!(
            "{}: the last command that wrote here did not finish; these files may be of an earlier run",
            dir.display()
        )
    })
}

/// A warning if the folder has the run of another scenario, which a new run replaces. `scenario` is
/// the text of the new `scenario.json`.
pub fn replaces_another(dir: &Path, scenario: &str) -> Option<String> {
    let about = |text: &str| {
        let scenario: serde_json::Value = serde_json::from_str(text).ok()?;
        Some([scenario["name"].as_str()?.to_owned(), scenario["description"].as_str().unwrap_or("").to_owned()])
    };
    let [old, old_description] = about(&fs::read_to_string(dir.join(crate::SCENARIO_FILE)).ok()?)?;
    let [new, new_description] = about(scenario)?;
    (old != new || old_description != new_description)
        .then(|| format!("{}: this run replaces that of another scenario, {}", dir.display(), printable(&old)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_with_the_run_of_another_scenario_causes_a_warning() {
        let dir = tempfile::tempdir().unwrap();
        let scenario = |name: &str, seed: u64| format!(r#"{{"name": "{name}", "seed": {seed}}}"#);
        assert_eq!(replaces_another(dir.path(), &scenario("a", 1)), None);
        fs::write(dir.path().join("scenario.json"), scenario("a", 1)).unwrap();
        assert_eq!(replaces_another(dir.path(), &scenario("a", 2)), None);
        let warning = replaces_another(dir.path(), &scenario("b", 1)).unwrap();
        assert!(warning.ends_with("another scenario, a"), "{warning}");
    }

    #[test]
    fn a_folder_is_reserved_once_and_incomplete_until_all_is_written() {
        let parent = tempfile::tempdir().unwrap();
        let dir = parent.path().join("run");
        let first = Reserved::new(&dir, &[]).unwrap();
        assert!(!first.was_incomplete() && warning(&dir).is_some());
        let refused = Reserved::new(&dir, &[]).map(|_| ()).unwrap_err().to_string();
        assert!(refused.contains("another command is writing to it"), "{refused}");
        drop(first);
        let second = Reserved::new(&dir, &[]).unwrap();
        assert!(second.was_incomplete(), "the first command did not finish");
        second.complete().unwrap();
        assert_eq!(warning(&dir), None);
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);
    }
}
