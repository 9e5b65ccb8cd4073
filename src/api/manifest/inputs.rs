//! The files that the running command has read, so that no output replaces one of them.
//!
//! Only the program `sim` turns this on, because it runs one command per process. A program that
//! uses the library may read a file for one run and write it for the next.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use clustersim_base::SortedSet;

/// Absolute paths without symbolic links.
static INPUTS: OnceLock<Mutex<SortedSet<PathBuf>>> = OnceLock::new();

/// Starts to remember inputs. The first is the file behind standard input, if there is one.
pub fn track() {
    INPUTS.get_or_init(Mutex::default);
    note(Path::new("/dev/stdin"));
}

/// Remembers an input. Pipes and devices are left out, since a write does not destroy them.
pub fn note(path: &Path) {
    if let Some(mut inputs) = locked()
        && path.is_file()
    {
        inputs.extend(path.canonicalize());
    }
}

/// Whether the path leads to an input, under any name.
pub fn contains(path: &Path) -> bool {
    locked().is_some_and(|inputs| path.canonicalize().is_ok_and(|path| inputs.contains(&path)))
}

fn locked() -> Option<MutexGuard<'static, SortedSet<PathBuf>>> {
    INPUTS.get().map(|inputs| inputs.lock().unwrap_or_else(PoisonError::into_inner))
}
