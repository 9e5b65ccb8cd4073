//! The two calls of `tar` that `kubectl cp` makes. They are no tools of the shell, whose pipes and
//! files hold only text. A copy succeeds or fails as a whole.

use std::io::{self, Read};

use clustersim_objects::images::File;

use super::disk::{DENIED, Disk, MISSING, Outcome, READ, absolute, base_name, files_below, is_within, parent};
use super::interior::{INVENTED, is_unknown};
use super::tools::make_folder;

/// The largest archive that is extracted, in bytes.
pub const LARGEST: usize = 4 << 20;
/// `PATH_MAX` of Linux.
const LONGEST_PATH: usize = 4096;
const BLOCK: usize = 512;

#[derive(Debug, PartialEq)]
pub enum Tar {
    /// Writes a file or a folder to the standard output.
    Create { path: String },
    /// Reads the standard input.
    Extract { folder: String, keeps_owners: bool },
}

impl Tar {
    /// `None` for any other command line.
    pub fn read(words: &[String]) -> Option<Tar> {
        let mut words = Vec::from_iter(words.iter().map(String::as_str));
        let keeps_owners = !words.contains(&"--no-same-owner");
        words.retain(|word| !matches!(*word, "--no-same-owner" | "--no-same-permissions"));
        let ["tar", options, "-", operands @ ..] = &words[..] else { return None };
        match (options.trim_start_matches('-'), operands) {
            ("cf", [path]) => Some(Tar::Create { path: path.to_string() }),
            ("xf" | "xmf", []) => Some(Tar::Extract { folder: ".".to_owned(), keeps_owners }),
            ("xf" | "xmf", ["-C", folder]) => Some(Tar::Extract { folder: folder.to_string(), keeps_owners }),
            _ => None,
        }
    }
}

/// An archive of files by their paths. A path that ends with a slash is a folder.
pub(crate) fn pack(members: &[(String, &File)], unix_seconds: u64) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, file) in members {
        let is_folder = path.ends_with('/');
        let text = if is_folder { "" } else { &file.text };
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(if is_folder { tar::EntryType::Directory } else { tar::EntryType::Regular });
        header.set_mode(file.mode);
        header.set_uid(file.owner);
        header.set_gid(file.group);
        header.set_size(text.len() as u64);
        header.set_mtime(unix_seconds);
        archive.append_data(&mut header, path, text.as_bytes())?;
    }
    archive.into_inner()
}

/// Whether these bytes end as an archive does, with two empty blocks.
pub fn has_end(archive: &[u8]) -> bool {
    archive.len().is_multiple_of(BLOCK) && archive.ends_with(&[0; 2 * BLOCK])
}

/// The archive of the file or folder at `written`. It leaves a gap if it may lack files.
pub fn create(disk: &Disk, written: &str, unix_seconds: u64) -> Result<Vec<u8>, String> {
    let path = disk.resolve(written);
    // kubectl expects the path that it has named, without a beginning that leads upwards.
    let name = format!(".{}", absolute("/", written).trim_end_matches('/'));
    let folder = File::folder(0);
    let mut members = Vec::new();
    for (rest, file) in files_below(disk.files, &path).filter(|(rest, _)| *rest != "/") {
        let shown = format!("{path}{rest}");
        if !disk.allows(file, READ) {
            return Err(format!("{shown:?}: {DENIED}"));
        } else if !rest.ends_with('/') && is_unknown(&file.text) {
            return Err(format!("{shown:?}: the content of this file is not simulated"));
        }
        members.push((format!("{name}{rest}"), file));
    }
    if disk.file(&path).is_none() {
        if members.is_empty() && !disk.is_complete(&path) {
            return Err(format!("{written:?}: the files at this path are not simulated"));
        } else if !disk.is_folder(&path) {
            return Err(format!("{written:?}: {MISSING}"));
        }
        disk.rely_on_absence(&path);
        members.insert(0, (format!("{name}/"), &folder));
    }
    pack(&members, unix_seconds).map_err(|error| error.to_string())
}

/// Writes all members of an archive below a folder, or none.
pub fn extract(disk: &mut Disk, archive: &[u8], folder: &str, keeps_owners: bool) -> Result<(), String> {
    let folder = disk.resolve(folder);
    if archive.len() > LARGEST {
        return Err(format!("a copy of more than {} MiB is not simulated", LARGEST >> 20));
    } else if !disk.is_folder(&folder) {
        disk.rely_on_absence(&folder);
        if disk.is_complete(&folder) {
            return Err(format!("can't change directory to {folder:?}: {MISSING}"));
        }
    }
    let members = members(archive).map_err(|error| error.to_string().replace(char::is_control, " "))?;
    let mut files = disk.files.clone();
    let mut draft = Disk { inside: disk.inside, workdir: disk.workdir, files: &mut files };
    for mut member in members {
        let path = absolute(&folder, member.name.trim_start_matches('/'));
        if !is_within(&path, &folder) || path.len() > LONGEST_PATH {
            return Err(format!("{:?}: this is no path within the folder", member.name));
        }
        if !keeps_owners || draft.user() != 0 {
            member.owner = draft.user();
            member.mode &= 0o755;
        }
        // kubectl has asked whether its target is a folder, which only the real image could tell.
        let has_extension = base_name(&path).trim_end_matches(".d").contains('.');
        let may_be_folder = parent(&path) == folder && !has_extension && !draft.is_complete(&path);
        if may_be_folder && !draft.is_folder(&path) && draft.file(&path).is_none() {
            draft.inside.leave_gap(&format!("the container is assumed to have no folder {path:?} yet"));
        }
        place(&mut draft, &folder, &path, &member).map_err(|why| format!("{path:?}: {why}"))?;
    }
    *disk.files = files;
    Ok(())
}

struct Member {
    name: String,
    mode: u32,
    owner: u64,
    /// `None` for a folder.
    text: Option<String>,
}

fn members(archive: &[u8]) -> io::Result<Vec<Member>> {
    let mut members = Vec::new();
    for entry in tar::Archive::new(archive).entries()? {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let kind = entry.header().entry_type();
        if !kind.is_file() && !kind.is_dir() {
            return Err(io::Error::other(format!("{name:?}: links and special files are not simulated")));
        }
        let mut text = String::new();
        if entry.read_to_string(&mut text).is_err() || text.contains(['\0', INVENTED]) {
            return Err(io::Error::other(format!("{name:?}: binary files are not simulated")));
        }
        let mode = entry.header().mode()? & 0o777;
        members.push(Member { name, mode, owner: entry.header().uid()?, text: kind.is_file().then_some(text) });
    }
    if has_end(archive) { Ok(members) } else { Err(io::Error::other("unexpected end of the archive")) }
}

/// Writes a member at `path`, with the missing folders between `folder` and it.
fn place(disk: &mut Disk, folder: &str, path: &str, member: &Member) -> Outcome {
    for (end, _) in path.match_indices('/').filter(|(end, _)| *end > folder.len()) {
        if !disk.is_folder(&path[..end]) {
            make_folder(disk, &path[..end])?;
        }
    }
    let Some(text) = &member.text else {
        return if disk.is_folder(path) { Ok(()) } else { make_folder(disk, path) };
    };
    // tar replaces a file, so only the permissions of its folder count.
    disk.files.remove(path);
    let file = disk.open(path)?;
    file.text.clone_from(text);
    file.mode = member.mode;
    file.owner = member.owner;
    Ok(())
}

#[cfg(test)]
mod tests {
    use clustersim_objects::images::Files;

    use super::*;
    use crate::shell::interior::Inside;

    fn archive(members: &[(&str, &str)]) -> Vec<u8> {
        let files = Vec::from_iter(members.iter().map(|(_, text)| File::new(*text)));
        pack(&Vec::from_iter(members.iter().map(|(name, _)| name.to_string()).zip(&files)), 0).unwrap()
    }

    #[test]
    fn a_folder_survives_both_ways() {
        let mut disk = Disk { inside: &Inside::default(), workdir: "/var", files: &mut Files::new() };
        let sent = archive(&[("d/a", "ä\n"), (&format!("d/e/{}", "n".repeat(200)), ""), ("d/empty/", "")]);
        extract(&mut disk, &sent, ".", true).unwrap();
        let returned = create(&disk, "/var/d", 0).unwrap();
        let before = std::mem::take(disk.files);
        extract(&mut disk, &returned, "/", true).unwrap();
        assert_eq!(*disk.files, before);
        assert_eq!(before["/var/d/a"].text, "ä\n");
    }

    #[test]
    fn a_refused_archive_changes_nothing() {
        let mut disk = Disk { inside: &Inside::default(), workdir: "/var", files: &mut Files::new() };
        for (bytes, why) in [
            (archive(&[("a", "1"), ("b", "\0")]), "binary"),
            (archive(&[("a", "1"), ("a/b", "2")]), "File exists"),
            (archive(&[("a", "1")])[..2 * BLOCK].to_vec(), "unexpected end"),
            (vec![0; LARGEST + 1], "4 MiB"),
        ] {
            let error = extract(&mut disk, &bytes, ".", true).unwrap_err();
            assert!(error.contains(why) && disk.files.is_empty(), "{error}");
        }
    }
}
