//! The folder of a run. It contains a lock, which reserves the folder and the run's block of
//! addresses. The kernel releases the lock when the process ends for any reason. If a folder is not
//! locked, its run has ended, and the next run that uses the folder empties it.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use nix::unistd::{AccessFlags, access, getuid};

use super::addresses::BLOCKS;

/// The folder of a run. It is removed when this value is dropped.
pub struct Folder {
    path: PathBuf,
    block: u8,
    _lock: File,
}

/// The folder that contains the folders of all runs of this user. etcd needs a disk, and `/tmp` is
/// memory on Debian 13 and Fedora.
pub fn home() -> PathBuf {
    let (usual, lasting) = (std::env::temp_dir(), PathBuf::from("/var/tmp"));
    let is_better = is_in_memory(&usual) && !is_in_memory(&lasting) && access(&lasting, AccessFlags::W_OK).is_ok();
    (if is_better { lasting } else { usual }).join(format!("clustersim-{}", getuid()))
}

pub fn is_in_memory(path: &Path) -> bool {
    statfs(path).is_ok_and(|system| system.filesystem_type() == TMPFS_MAGIC)
}

impl Folder {
    /// Reserves the first free block. Fails if all blocks are in use.
    pub fn claim() -> io::Result<Folder> {
        for block in BLOCKS {
            if let Some(folder) = Folder::try_claim(&home(), block)? {
                return Ok(folder);
            }
        }
        Err(io::Error::other(format!("all {} blocks of addresses are in use by other runs", BLOCKS.len())))
    }

    /// Removes the folders of runs that have ended. Returns their blocks.
    pub fn clean() -> io::Result<Vec<u8>> {
        let mut cleaned = Vec::new();
        for block in BLOCKS {
            if home().join(format!("run-{block}")).join("lock").exists() && Folder::try_claim(&home(), block)?.is_some()
            {
                cleaned.push(block);
            }
        }
        Ok(cleaned)
    }

    /// Whether this block is valid and no run uses it. If so, this also removes its folder.
    pub fn is_dead(block: u8) -> bool {
        BLOCKS.contains(&block) && Folder::try_claim(&home(), block).is_ok_and(|claimed| claimed.is_some())
    }

    fn try_claim(home: &Path, block: u8) -> io::Result<Option<Folder>> {
        use std::os::unix::fs::{DirBuilderExt, MetadataExt};
        let path = home.join(format!("run-{block}"));
        // Other users must not be able to read this folder, and must not have created it.
        fs::DirBuilder::new().recursive(true).mode(0o700).create(home)?;
        if fs::symlink_metadata(home)?.uid() != getuid().as_raw() {
            return Err(io::Error::other(format!("{} belongs to another user", home.display())));
        }
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
        let name = path.join("lock");
        let lock = File::create(&name)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        // Another process may have removed the file before we locked it. In that case our lock is
        // on a deleted file and reserves nothing.
        let same = fs::metadata(&name).is_ok_and(|there| lock.metadata().is_ok_and(|here| there.ino() == here.ino()));
        if !same {
            return Ok(None);
        }
        let folder = Folder { path, block, _lock: lock };
        folder.empty()?;
        Ok(Some(folder))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn block(&self) -> u8 {
        self.block
    }

    /// Removes everything but the lock.
    fn empty(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.path)? {
            let path = entry?.path();
            if path.is_dir() {
                fs::remove_dir_all(path)?;
            } else if path.file_name() != Some("lock".as_ref()) {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        // The next run removes what can't be removed now.
        let _ = fs::remove_dir_all(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_reserved_until_its_run_ends_and_leftover_files_are_removed() {
        let home = tempfile::tempdir().expect("a temporary folder can be created");
        let claim = || Folder::try_claim(home.path(), 64).expect("a run folder can be created");
        let first = claim().expect("the block is free");
        assert!(claim().is_none(), "two runs have the same block");
        let path = first.path().to_owned();
        fs::write(path.join("left"), "over").expect("a file can be written");
        // Simulate a killed run: the lock is released, but the folder stays.
        let Folder { _lock, .. } = &first;
        _lock.unlock().expect("this run holds the lock");
        std::mem::forget(first);
        let next = claim().expect("the block is free again");
        assert!(!next.path().join("left").exists());
        drop(next);
        assert!(!path.exists());
    }
}
