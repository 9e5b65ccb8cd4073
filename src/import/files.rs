//! Finds the files of a dump: single files, standard input, folders, tar and zip archives, with or
//! without gzip.

use std::fs::{self, File};
use std::io::{self, Cursor, Read};
use std::path::Path;

use clustersim_base::Order;
use clustersim_manifest::InputError;

/// The largest file, after decompression: 2 GiB.
const MAX_BYTES: u64 = 2 << 30;
/// The most levels of compression and archives within each other.
const MAX_NESTING: usize = 6;

/// One file of a dump.
pub struct Member {
    /// The name in messages. For a file in an archive: `ARCHIVE/PATH`.
    pub name: String,
    /// Whether the user named this file. Files in folders and archives may be unrelated.
    pub is_named: bool,
    /// Whether the user named this file or its folder. Deeper files are mostly those of collectors.
    pub is_at_top: bool,
    pub bytes: Vec<u8>,
}

/// Calls `visit` for each file at or below `path`. `-` is standard input.
pub fn each(path: &str, visit: &mut dyn FnMut(Member)) -> Result<(), InputError> {
    match path {
        "-" => {
            // The beginning is kept, so that plain manifests can be read again.
            let mut input = clustersim_scenario::manifest_files::standard_input()?.chain(io::stdin().lock());
            stream("standard input", true, 0, &mut input, visit).map_err(|error| unreadable("standard input", &error))
        }
        _ => walk(Path::new(path), 0, visit),
    }
}

fn unreadable(name: &str, error: &io::Error) -> InputError {
    let cause = if error.kind() == io::ErrorKind::UnexpectedEof { "the file is truncated: " } else { "" };
    InputError::new(name, None, "", format!("cannot be read: {cause}{error}"))
}

fn walk(path: &Path, depth: usize, visit: &mut dyn FnMut(Member)) -> Result<(), InputError> {
    let name = path.display().to_string();
    let fail = |error: io::Error| unreadable(&name, &error);
    if !path.is_dir() {
        let mut visit = |member: Member| visit(Member { is_at_top: depth <= 1 && member.name == name, ..member });
        return File::open(path).and_then(|mut file| stream(&name, depth == 0, 0, &mut file, &mut visit)).map_err(fail);
    }
    let entries = fs::read_dir(path).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut entries: Vec<std::path::PathBuf> = entries.map_err(fail)?;
    entries.order();
    // A link to a folder could lead in a circle.
    let is_wanted = |entry: &Path| {
        if entry.is_file() { depth == 0 || !is_log(entry) } else { entry.is_dir() && !entry.is_symlink() }
    };
    entries.iter().filter(|entry| is_wanted(entry)).try_for_each(|entry| walk(entry, depth + 1, visit))
}

/// Logs are most of an archive's bytes, and may quote objects that don't exist.
fn is_log(path: &Path) -> bool {
    [".log", ".log.gz", "/logs.txt"].iter().any(|ending| path.to_string_lossy().ends_with(ending))
}

fn stream(
    name: &str,
    is_named: bool,
    nesting: usize,
    reader: &mut dyn Read,
    visit: &mut dyn FnMut(Member),
) -> io::Result<()> {
    if nesting > MAX_NESTING {
        return Err(io::Error::other("too many archives are within each other"));
    }
    let mut bytes = Vec::new();
    (&mut *reader).take(512).read_to_end(&mut bytes)?;
    if bytes.starts_with(&[0x1f, 0x8b]) {
        let mut plain = flate2::read::MultiGzDecoder::new(Cursor::new(bytes).chain(reader));
        return stream(name, is_named, nesting + 1, &mut plain, visit);
    }
    if bytes.get(257..262) == Some(b"ustar") && bytes.contains(&0) {
        let mut archive = tar::Archive::new(Cursor::new(bytes).chain(reader));
        for entry in archive.entries()? {
            let mut entry = entry?;
            let path = entry.path()?.into_owned();
            if entry.header().entry_type().is_file() && !is_log(&path) {
                stream(&format!("{name}/{}", path.display()), false, nesting + 1, &mut entry, visit)?;
            }
        }
        // A complete archive ends in two empty blocks, of which the first has been read.
        return archive.into_inner().read_exact(&mut [0; 512]);
    }
    reader.take(MAX_BYTES).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(io::Error::other("a file has more than 2 GiB; export the kinds or namespaces into several files"));
    }
    if is_named && bytes.starts_with(b"PK\x03\x04") {
        return unzip(name, nesting, bytes, visit);
    }
    visit(Member { name: name.to_owned(), is_named, is_at_top: is_named, bytes });
    Ok(())
}

fn unzip(name: &str, nesting: usize, bytes: Vec<u8>, visit: &mut dyn FnMut(Member)) -> io::Result<()> {
    // The list of files is at the end of a zip archive.
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes))
        .map_err(|error| io::Error::other(format!("the file is truncated or damaged: {error}")))?;
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index)?;
        let path = format!("{name}/{}", entry.name().replace('\\', "/"));
        if entry.is_file() && !is_log(Path::new(&path)) {
            stream(&path, false, nesting + 1, &mut entry, visit)?;
        }
    }
    Ok(())
}
