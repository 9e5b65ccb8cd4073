//! A copy of a repository while it is written.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};

use clustersim_base::{SortedMap, SortedSet};
use clustersim_git::{Listing, Mode, merge_files};

pub struct Draft {
    root: PathBuf,
    /// The target of each link. Links are made last, so that nothing is written through them.
    links: SortedMap<PathBuf, PathBuf>,
}

#[derive(PartialEq)]
enum Entry {
    Absent,
    File(Vec<u8>),
    Link(PathBuf),
}

/// The place of a file in a copy, with the folders above it.
fn place(root: &Path, file: &Path) -> io::Result<PathBuf> {
    if !file.components().all(|part| matches!(part, Component::Normal(name) if name != ".git")) {
        return Err(io::Error::other(format!("{} is no path in a repository", file.display())));
    }
    let place = root.join(file);
    fs::create_dir_all(place.parent().unwrap_or(root)).map(|()| place)
}

impl Draft {
    /// Writes the files of a commit or of the index.
    pub fn new(root: PathBuf, files: &Listing) -> io::Result<Draft> {
        fs::create_dir(&root)?;
        let mut links = SortedMap::new();
        let written = files.read(&Vec::from_iter(files.tracked.keys()), &mut |file, _, content| {
            let place = place(&root, Path::new(file))?;
            let mode = files.tracked[file].mode;
            if mode == Mode::Link {
                links.insert(place, io::read_to_string(content)?.into());
                return Ok(());
            }
            io::copy(content, &mut fs::File::create(&place)?)?;
            fs::set_permissions(place, Permissions::from_mode(if mode == Mode::Executable { 0o700 } else { 0o600 }))
        });
        written.map_err(io::Error::other)?;
        Ok(Draft { root, links })
    }

    /// Copies a file of the working tree at `top`, or all files of a submodule.
    pub fn copy(&mut self, top: &Path, file: &Path) -> io::Result<()> {
        let source = top.join(file);
        let Ok(kind) = source.symlink_metadata() else { return Ok(()) };
        if file.ancestors().skip(1).any(|above| !above.as_os_str().is_empty() && top.join(above).is_symlink()) {
            return Ok(());
        } else if kind.is_symlink() {
            self.links.insert(place(&self.root, file)?, source.read_link()?);
        } else if kind.is_file() {
            fs::copy(&source, place(&self.root, file)?)?;
        } else if kind.is_dir() {
            for entry in fs::read_dir(&source)? {
                let name = entry?.file_name();
                if name != ".git" {
                    self.copy(top, &file.join(name))?;
                }
            }
        }
        Ok(())
    }

    fn entry(&self, file: &str) -> Entry {
        let place = self.root.join(file);
        match self.links.get(&place) {
            Some(target) => Entry::Link(target.clone()),
            None => fs::read(place).map_or(Entry::Absent, Entry::File),
        }
    }

    pub fn has(&self, file: &str) -> bool {
        self.entry(file) != Entry::Absent
    }

    pub fn convert_line_ends(&self, file: &str) -> io::Result<()> {
        let Entry::File(bytes) = self.entry(file) else { return Ok(()) };
        let kept = (0..bytes.len()).filter(|at| !bytes[*at..].starts_with(b"\r\n"));
        fs::write(self.root.join(file), Vec::from_iter(kept.map(|at| bytes[at])))
    }

    /// Takes over the changes from `base` to `theirs`. Returns the files with conflicts, among them
    /// those that one side renames and the other one edits.
    pub fn merge(&mut self, changed: &SortedSet<&String>, base: &Draft, theirs: &Draft) -> io::Result<Vec<String>> {
        let mut conflicts = Vec::new();
        let mut taken = Vec::new();
        for &file in changed {
            let own = self.entry(file);
            if own == base.entry(file) {
                taken.push(file);
            } else if own != theirs.entry(file) {
                let places = [&*self, base, theirs].map(|draft| draft.root.join(file));
                match merge_files(&self.root, places.each_ref()) {
                    Some(merged) => fs::write(&places[0], merged)?,
                    None => conflicts.push(file.clone()),
                }
            }
        }
        self.take(&taken, theirs).map(|()| conflicts)
    }

    /// Replaces files by their versions in another copy.
    pub fn take(&mut self, files: &[&String], theirs: &Draft) -> io::Result<()> {
        // A file may take the place of a removed folder.
        for file in files {
            self.remove(file);
        }
        for file in files {
            match theirs.entry(file) {
                Entry::Absent => {}
                Entry::File(_) => self.copy(&theirs.root, file.as_ref())?,
                Entry::Link(target) => _ = self.links.insert(place(&self.root, file.as_ref())?, target),
            }
        }
        Ok(())
    }

    /// Removes a file if it exists, and the folders that are empty then.
    fn remove(&mut self, file: &str) {
        let place = self.root.join(file);
        self.links.remove(&place);
        _ = fs::remove_file(&place);
        for folder in place.ancestors().skip(1).take_while(|folder| *folder != self.root) {
            if self.links.keys().any(|link| link.starts_with(folder)) || fs::remove_dir(folder).is_err() {
                break;
            }
        }
    }

    /// Returns the links that were left out, since they lead out of the copy or to nothing.
    pub fn make_links(self) -> io::Result<Vec<PathBuf>> {
        self.links.iter().try_for_each(|(link, target)| symlink(target, link))?;
        let is_broken = |link: &&PathBuf| !link.canonicalize().is_ok_and(|target| target.starts_with(&self.root));
        let mut broken = Vec::new();
        for link in Vec::from_iter(self.links.keys().filter(is_broken)) {
            fs::remove_file(link)?;
            broken.extend(link.strip_prefix(&self.root).map(Path::to_owned));
        }
        Ok(broken)
    }
}
