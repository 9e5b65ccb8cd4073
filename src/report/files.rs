//! Files that are written completely or not at all: each is written under a temporary name, then
//! renamed. These functions replace any file. The files of an output folder go through
//! [`crate::folder`], which replaces only those of `sim`.

use std::fmt;
use std::fs;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

/// Why a report could not be written, or a record could not be read.
#[derive(Debug)]
pub enum ReportError {
    /// The output folder can't be created, or is not a folder.
    Folder { path: PathBuf, source: io::Error },
    /// The disk is full.
    Full { path: PathBuf },
    /// The file could not be written.
    Write { path: PathBuf, source: io::Error },
    /// The file could not be read.
    Read { path: PathBuf, source: io::Error },
    /// The file is not a saved record, or has a format that this version doesn't know.
    Malformed { path: PathBuf, why: String },
}

/// The source of a [`ReportError::Write`] whose writer has panicked.
#[derive(Debug)]
struct Panicked;

impl fmt::Display for Panicked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this report has a bug")
    }
}

impl std::error::Error for Panicked {}

impl ReportError {
    /// Whether the code that writes the file has panicked.
    pub fn is_bug(&self) -> bool {
        matches!(self, ReportError::Write { source, .. } if source.get_ref().is_some_and(|it| it.is::<Panicked>()))
    }

    pub(crate) fn of_write(path: &Path, source: io::Error) -> ReportError {
        let path = path.to_owned();
        match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ReportError::Full { path },
            _ => ReportError::Write { path, source },
        }
    }
}

impl fmt::Display for ReportError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReportError::Folder { path, source } => {
                write!(f, "{}: the output folder can't be used: {source}", path.display())
            }
            ReportError::Full { path } => {
                write!(f, "{}: the disk is full", path.display())
            }
            ReportError::Write { path, source } => write!(f, "{}: can't be written: {source}", path.display()),
            ReportError::Read { path, source } => write!(f, "{}: can't be read: {source}", path.display()),
            ReportError::Malformed { path, why } => write!(f, "{}: not a saved record: {why}", path.display()),
        }
    }
}

impl std::error::Error for ReportError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            ReportError::Folder { source, .. }
            | ReportError::Write { source, .. }
            | ReportError::Read { source, .. } => Some(source),
            ReportError::Full { .. } | ReportError::Malformed { .. } => None,
        }
    }
}

/// Creates a folder and its parents.
pub fn make_folder(dir: &Path) -> Result<(), ReportError> {
    fs::create_dir_all(dir).map_err(|source| ReportError::Folder { path: dir.to_path_buf(), source })
}

/// Removes a file that an earlier run may have left.
pub fn remove(dir: &Path, name: &str) -> Result<(), ReportError> {
    let path = dir.join(name);
    match fs::remove_file(&path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(ReportError::Write { path, source }),
        _ => Ok(()),
    }
}

/// Lets `write` create a file under a temporary name in `dir`, then renames it to `name`. Readers
/// see the old file or the complete new one. A file that was not completed is removed.
pub fn write_whole(dir: &Path, name: &str, write: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), ReportError> {
    Draft::write(dir.join(name), Box::new(write))?.publish()
}

/// Runs code of a report. A panic becomes an error for which [`ReportError::is_bug`] holds.
pub(crate) fn without_panic<T>(code: impl FnOnce() -> T) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(code)).map_err(|_| io::Error::other(Panicked))
}

/// Creates a file at a path.
pub(crate) type Writer<'a> = Box<dyn FnOnce(&Path) -> io::Result<()> + 'a>;

/// A file under its temporary name. Dropping this value removes it.
pub(crate) struct Draft {
    pub temporary: PathBuf,
    target: PathBuf,
}

impl Draft {
    /// A panic of `write` becomes an error, so that the caller can go on with its other files.
    pub fn write(target: PathBuf, write: Writer) -> Result<Draft, ReportError> {
        let name = target.file_name().unwrap_or_default().to_string_lossy();
        // The extension stays last, because it decides a picture's format.
        let mut candidates =
            (std::process::id()..).map(|number| target.with_file_name(format!(".part-{number}-{name}")));
        let temporary = candidates.find(|path| path.symlink_metadata().is_err()).expect("some number is free");
        let draft = Draft { temporary, target };
        match without_panic(|| write(&draft.temporary)).flatten() {
            Ok(()) => Ok(draft),
            Err(source) => Err(ReportError::of_write(&draft.target, source)),
        }
    }

    /// Gives the file its name.
    pub fn publish(self) -> Result<(), ReportError> {
        fs::rename(&self.temporary, &self.target).map_err(|source| ReportError::of_write(&self.target, source))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        _ = fs::remove_file(&self.temporary);
    }
}

/// Writes a file that only its owner can read, as [`write_whole`] does.
pub fn write_private(dir: &Path, name: &str, text: &str) -> Result<(), ReportError> {
    write_whole(dir, name, |path| create_private(path, text))
}

/// Makes a new file that only its owner can read, in place of any old one.
pub fn create_private(path: &Path, text: &str) -> io::Result<()> {
    // An old file may have other permissions, or be open in another process.
    _ = fs::remove_file(path);
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    io::Write::write_all(&mut file, text.as_bytes())
}

/// Writes a resolved scenario. If it has the lines of a journal, it is as private as the journal.
pub fn write_scenario(dir: &Path, name: &str, text: &str) -> Result<(), ReportError> {
    write_whole(dir, name, |path| create_scenario(path, text))
}

pub(crate) fn create_scenario(path: &Path, text: &str) -> io::Result<()> {
    let has_lines = |scenario: serde_json::Value| scenario["served"]["lines"].get(0).is_some();
    if text.contains("\"served\"") && text.parse().is_ok_and(has_lines) {
        create_private(path, text)
    } else {
        fs::write(path, text)
    }
}

/// Writes a file that the command line names, as [`write_whole`] does. A pipe, device or link, such
/// as `/dev/stdout`, is written directly, since renaming would replace it.
pub fn write_to(path: &Path, write: impl FnOnce(&mut dyn io::Write) -> io::Result<()>) -> Result<(), ReportError> {
    let buffered = |path: &Path| {
        let mut file = io::BufWriter::new(fs::File::create(path)?);
        write(&mut file).and_then(|()| io::Write::flush(&mut file))
    };
    let is_special = path.symlink_metadata().is_ok_and(|found| !found.is_file());
    match (path.parent(), path.file_name().and_then(|name| name.to_str())) {
        (Some(folder), Some(name)) if !is_special => write_whole(folder, name, buffered),
        _ => buffered(path).map_err(|source| ReportError::Write { path: path.to_owned(), source }),
    }
}
