//! The output folder of a run on this machine.

use std::io;
use std::path::Path;

use clustersim_real::supervisor::Archive;
use clustersim_report::folder::{self, PROCESSES};

use crate::{Outcome, lacking};

/// Fails if these `files`, or those of the processes, could replace a file that is not ours.
pub fn check(dir: Option<&Path>, mut files: Vec<String>) -> Result<(), Outcome> {
    let Some(dir) = dir else { return Ok(()) };
    // This name finds a file in the place of the folder.
    files.push(format!("{PROCESSES}/etcd-1/log"));
    for process in folder::entries(&dir.join(PROCESSES)) {
        files.extend(folder::files_of_process(dir, &process));
    }
    folder::check(dir, &files).map_err(lacking)
}

pub fn archive(dir: &Path) -> Archive {
    Archive { folder: dir.to_owned(), copy }
}

fn copy(source: &Path, dir: &Path, name: &str) -> io::Result<()> {
    let name = format!("{PROCESSES}/{name}");
    folder::write(dir, &name, |path| std::fs::copy(source, path).map(drop)).map_err(io::Error::other)
}
