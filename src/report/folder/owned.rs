//! Writes and removes the files of an output folder. A name may have subfolders: `fixes/apply.sh`.

use std::path::Path;
use std::{fs, io};

use clustersim_base::Order;
use clustersim_base::text::printable;
use clustersim_manifest::inputs;

use super::ledger::{Ledger, digest_of};
use super::signatures;
use crate::files::{self, Draft, ReportError, Writer};

/// Why a file may not be replaced or removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Clash {
    Input,
    Foreign,
    Edited,
}

impl Clash {
    pub fn error(self, path: &Path) -> ReportError {
        self.error_with_others(path, &[])
    }

    fn error_with_others(self, path: &Path, others: &[&str]) -> ReportError {
        let why = match self {
            Clash::Input => "it is an input of this command",
            Clash::Foreign => "it exists, and sim did not write it",
            Clash::Edited => "it was changed after sim wrote it",
        };
        let mut message = format!("{why} (move it, or choose another place for the output)");
        if !others.is_empty() {
            message += &format!(". Also in the way: {}", printable(&others.join(", ")));
        }
        ReportError::Write { path: path.to_owned(), source: io::Error::new(io::ErrorKind::AlreadyExists, message) }
    }

    fn find(ledger: &Ledger, dir: &Path, name: &str) -> Option<Clash> {
        let path = dir.join(name);
        let found = path.symlink_metadata().ok()?;
        if inputs::contains(&path) {
            Some(Clash::Input)
        } else if signatures::is_working_file(dir, name) || found.is_file() && ledger.matches(name) {
            None
        } else if ledger.names().any(|listed| listed == name) {
            Some(Clash::Edited)
        } else {
            Some(Clash::Foreign)
        }
    }
}

/// Fails unless each of these files is absent or may be replaced. The error names all that may not.
pub fn check(dir: &Path, names: &[String]) -> Result<(), ReportError> {
    let mut ledger = Ledger::open(dir)?;
    let is_outdated = ledger.is_outdated();
    if is_outdated {
        ledger.adopt();
    }
    let mut clashes = Vec::new();
    for name in names {
        let mut subfolders = name.match_indices('/').map(|(end, _)| &name[..end]);
        let is_taken = |it: &&str| dir.join(it).symlink_metadata().is_ok() && !dir.join(it).is_dir();
        let clash = match subfolders.find(is_taken) {
            Some(subfolder) => Some((subfolder, Clash::Foreign)),
            None => Clash::find(&ledger, dir, name).map(|clash| (name.as_str(), clash)),
        };
        if let Some(clash) = clash.filter(|clash| !clashes.contains(clash)) {
            clashes.push(clash);
        }
    }
    if let [(first, clash), others @ ..] = &clashes[..] {
        let others = Vec::from_iter(others.iter().map(|(name, _)| *name));
        return Err(clash.error_with_others(&dir.join(first), &others));
    }
    if is_outdated { ledger.save() } else { Ok(()) }
}

/// Lets `create` make a file under a temporary name, and puts it in place of an earlier one of
/// `sim`. Folders are made as needed. Any other file stays, and is an error unless it is equal.
pub fn write(dir: &Path, name: &str, create: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), ReportError> {
    replace(dir, name, Box::new(create))
}

pub fn write_bytes(dir: &Path, name: &str, bytes: &[u8]) -> Result<(), ReportError> {
    write(dir, name, |path| fs::write(path, bytes))
}

/// Writes a file that only its owner can read.
pub fn write_private(dir: &Path, name: &str, text: &str) -> Result<(), ReportError> {
    write(dir, name, |path| files::create_private(path, text))
}

fn replace(dir: &Path, name: &str, create: Writer) -> Result<(), ReportError> {
    let path = dir.join(name);
    files::make_folder(path.parent().unwrap_or(dir))?;
    let draft = Draft::write(path.clone(), create)?;
    let digest = digest_of(&draft.temporary).map_err(|source| ReportError::of_write(&path, source))?;
    let mut ledger = Ledger::open(dir)?;
    if let Some(clash) = Clash::find(&ledger, dir, name) {
        let is_equal = path.is_file() && digest_of(&path).is_ok_and(|old| old == digest);
        return if is_equal { Ok(()) } else { Err(clash.error(&path)) };
    }
    // The process may be killed at any point, so the ledger has both versions during the rename.
    ledger.add(name, &digest);
    ledger.save()?;
    draft.publish()?;
    ledger.forget(name);
    ledger.add(name, &digest);
    ledger.save()
}

/// Removes a file that `sim` wrote, and its subfolder if that becomes empty. Any other file stays.
pub fn remove(dir: &Path, name: &str) -> Result<(), ReportError> {
    if dir.join(name).symlink_metadata().is_err() {
        return Ok(());
    }
    let mut ledger = Ledger::open(dir)?;
    if Clash::find(&ledger, dir, name).is_some() {
        return Ok(());
    }
    files::remove(dir, name)?;
    if let Some((subfolder, _)) = name.rsplit_once('/') {
        _ = fs::remove_dir(dir.join(subfolder));
    }
    ledger.forget(name);
    ledger.save()
}

/// The names of the files that `sim` has written into a folder.
pub fn written(dir: &Path) -> Vec<String> {
    Ledger::open(dir).map(|ledger| ledger.names().map(str::to_owned).collect()).unwrap_or_default()
}

/// The sorted names of all that a folder has. Empty if it can't be read.
pub fn entries(dir: &Path) -> Vec<String> {
    let found = fs::read_dir(dir.join(".")).into_iter().flatten().flatten();
    let mut names = Vec::from_iter(found.filter_map(|entry| entry.file_name().into_string().ok()));
    names.order();
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folder::ledger;

    #[test]
    fn only_an_unchanged_file_of_ours_is_replaced_or_removed() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        for name in ["ours", "edited", "sub/ours"] {
            write_bytes(dir, name, b"old").unwrap();
        }
        fs::write(dir.join("edited"), "mine").unwrap();
        fs::write(dir.join("foreign"), "mine").unwrap();
        std::os::unix::fs::symlink("foreign", dir.join("link")).unwrap();
        for (name, why) in [("edited", "was changed"), ("foreign", "did not write"), ("link", "did not write")] {
            let error = check(dir, &[name.to_owned()]).unwrap_err().to_string();
            assert!(error.contains(name) && error.contains(why), "{error}");
            assert!(write_bytes(dir, name, b"new").is_err());
            remove(dir, name).unwrap();
            assert_eq!(fs::read(dir.join(name)).unwrap(), b"mine");
        }
        assert!(check(dir, &["foreign/inner".to_owned()]).is_err());
        for name in ["ours", "sub/ours"] {
            write_bytes(dir, name, b"new").unwrap();
            assert_eq!(fs::read(dir.join(name)).unwrap(), b"new");
            remove(dir, name).unwrap();
        }
        assert_eq!(entries(dir), [ledger::FILE, "edited", "foreign", "link"]);
    }

    #[test]
    fn a_ledger_names_no_file_outside_its_folder() {
        let folder = tempfile::tempdir().unwrap();
        write_bytes(folder.path(), "ours", b"").unwrap();
        let path = folder.path().join(ledger::FILE);
        fs::write(&path, fs::read_to_string(&path).unwrap() + "0 fixes/../../other\n0 /etc/hosts\n").unwrap();
        assert_eq!(written(folder.path()), ["ours"]);
    }
}
