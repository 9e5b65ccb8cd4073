//! Finds the files of a dump: single files, standard input, folders, tar and zip archives, with or
//! without gzip. Every file is reported, also one that is not read.

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};

use clustersim_base::Order;
use clustersim_base::words::grouped;
use clustersim_manifest::InputError;
use clustersim_scenario::manifest_files::{is_packed, is_prose};

use super::unused::Unused;

/// The largest file, after decompression: 2 GiB.
const MAX_BYTES: u64 = 2 << 30;
/// The most levels of compression and archives within each other.
const MAX_NESTING: usize = 6;
/// The most files and folders. A Velero backup has two files for each object.
const MAX_FILES: usize = 500_000;
/// An archive may unpack to [`FREE_BYTES`] and this many times its own size. Dumps reach 10 to 60,
/// and gzip reaches 1,000 for a repeated byte.
const MAX_RATIO: u64 = 250;
const FREE_BYTES: u64 = 64 << 20;
/// A file is read beyond this size only if its beginning looks like a dump.
const BEGINNING: u64 = 1 << 20;
/// Files wait until they have this size together, so that too many of them are refused early.
const QUEUE_BYTES: usize = 32 << 20;

/// One file of a dump.
pub struct DumpFile {
    /// The name in messages. For a file in an archive: `ARCHIVE/PATH`.
    pub name: String,
    /// Whether the user named this file. Files in folders and archives may be unrelated.
    pub is_named: bool,
    /// Whether the user named this file, its folder or its archive. Deeper files are mostly those
    /// of collectors.
    pub is_at_top: bool,
    pub content: Result<Vec<u8>, Unused>,
}

/// Calls `visit` for each file at or below `path`. `-` is standard input.
pub fn each(path: &str, visit: &mut dyn FnMut(DumpFile)) -> Result<(), InputError> {
    if path == "-" {
        // The beginning is kept, so that plain manifests can be read again.
        let mut input = clustersim_scenario::manifest_files::standard_input()?.chain(io::stdin().lock());
        return of_reader("standard input", &mut input, visit);
    }
    let sizes = Sizes::default();
    let mut walk = Walk::new(&sizes, visit);
    walk.path(Path::new(path), 0).map(|()| walk.flush())
}

/// The same for the bytes of one file or archive.
pub fn of_reader(name: &str, reader: &mut dyn Read, visit: &mut dyn FnMut(DumpFile)) -> Result<(), InputError> {
    let sizes = Sizes::default();
    let mut walk = Walk::new(&sizes, visit);
    let at = At { name, depth: 0, nesting: 0 };
    walk.stream(at, &mut sizes.packed(reader)).map(|()| walk.flush()).map_err(|error| unreadable(name, &error))
}

/// Whether a text has a word that every object, list and report of usage has.
pub fn may_have_objects(text: &str) -> bool {
    ["apiVersion", "\"metadata\"", "\"items\"", "\"podRef\""].iter().any(|word| text.contains(word))
}

fn unreadable(name: &str, error: &io::Error) -> InputError {
    let cause = if error.kind() == io::ErrorKind::UnexpectedEof { "the file is truncated: " } else { "" };
    InputError::new(name, None, "", format!("cannot be read: {cause}{error}"))
}

fn check_size(bytes: u64) -> io::Result<()> {
    let message = "a file has more than the limit of 2 GiB; export the kinds or namespaces into several files";
    if bytes > MAX_BYTES { Err(io::Error::other(message)) } else { Ok(()) }
}

/// The bytes that were read so far, before and after decompression.
#[derive(Default)]
struct Sizes {
    packed: Cell<u64>,
    unpacked: Cell<u64>,
}

impl Sizes {
    /// Checks the limit, with `more` bytes that are about to be unpacked.
    fn check(&self, more: u64) -> io::Result<()> {
        if self.unpacked.get().saturating_add(more) <= FREE_BYTES + self.packed.get().saturating_mul(MAX_RATIO) {
            return Ok(());
        }
        let free = FREE_BYTES >> 20;
        Err(io::Error::other(format!(
            "it unpacks to more than the limit of {free} MiB and {MAX_RATIO} times its size; unpack it yourself"
        )))
    }

    fn packed<'a>(&'a self, reader: &'a mut dyn Read) -> Counted<'a> {
        Counted { reader, count: &self.packed, sizes: self }
    }

    fn unpacked<'a>(&'a self, reader: &'a mut dyn Read) -> Counted<'a> {
        Counted { reader, count: &self.unpacked, sizes: self }
    }
}

struct Counted<'a> {
    reader: &'a mut dyn Read,
    count: &'a Cell<u64>,
    sizes: &'a Sizes,
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.reader.read(buffer)?;
        self.count.set(self.count.get() + length as u64);
        self.sizes.check(0).map(|()| length)
    }
}

/// The place of a file.
#[derive(Clone, Copy)]
struct At<'a> {
    name: &'a str,
    /// 0 for a file that the user named, 1 for the files of its folder or archive.
    depth: usize,
    /// The levels of compression and archives around it.
    nesting: usize,
}

impl At<'_> {
    /// The place of a member of this archive. Most archives have one folder around their files.
    fn member<'n>(self, name: &'n str) -> At<'n> {
        let parts = name[self.name.len()..].split('/').filter(|part| !["", "."].contains(part)).count();
        At { name, depth: self.depth + parts.saturating_sub(1).max(1), nesting: self.nesting + 1 }
    }

    /// Why the name alone rules the file out. Logs are most of an archive's bytes. They and notes
    /// may quote objects that don't exist.
    fn unwanted(self) -> Option<Unused> {
        let is_log = [".log", ".log.gz", "/logs.txt"].iter().any(|ending| self.name.ends_with(ending));
        let is_inner = self.depth > 1 || (self.depth == 1 && self.nesting > 0);
        (is_log && is_inner).then_some(Unused::Log).or(is_prose(self.name).then_some(Unused::Note))
    }
}

struct Walk<'a> {
    sizes: &'a Sizes,
    visit: &'a mut dyn FnMut(DumpFile),
    files: usize,
    queue: Vec<DumpFile>,
    queued_bytes: usize,
}

impl<'a> Walk<'a> {
    fn new(sizes: &'a Sizes, visit: &'a mut dyn FnMut(DumpFile)) -> Walk<'a> {
        Walk { sizes, visit, files: 0, queue: Vec::new(), queued_bytes: 0 }
    }

    fn count(&mut self, files: usize) -> io::Result<()> {
        self.files += files;
        let message = || format!("it has more than the limit of {} files", grouped(MAX_FILES as u64));
        if self.files > MAX_FILES { Err(io::Error::other(message())) } else { Ok(()) }
    }

    fn found(&mut self, at: At, content: Result<Vec<u8>, Unused>) {
        self.queued_bytes += at.name.len() + content.as_ref().map_or(0, Vec::len);
        self.queue.push(DumpFile {
            name: at.name.to_owned(),
            is_named: at.depth == 0,
            is_at_top: at.depth <= 1,
            content,
        });
        if self.queued_bytes > QUEUE_BYTES {
            self.flush();
        }
    }

    fn flush(&mut self) {
        self.queued_bytes = 0;
        self.queue.drain(..).for_each(&mut *self.visit);
    }

    fn path(&mut self, path: &Path, depth: usize) -> Result<(), InputError> {
        let name = path.display().to_string();
        let (at, fail) = (At { name: &name, depth, nesting: 0 }, |error: io::Error| unreadable(&name, &error));
        let unused = match (path.is_dir(), path.is_symlink()) {
            _ if depth == 0 => None,
            _ if path.ends_with(".git") => Some(Unused::NoObjects),
            // A link to a folder could lead in a circle, and opening a pipe could block.
            (true, is_link) => is_link.then_some(Unused::NotAFile),
            (false, _) => at.unwanted().or((!path.is_file()).then_some(Unused::NotAFile)),
        };
        if let Some(why) = unused {
            self.found(at, Err(why));
            return Ok(());
        } else if !path.is_dir() {
            return self.file(at, path).map_err(fail);
        }
        let entries = fs::read_dir(path).map_err(fail)?.take(MAX_FILES + 1).map(|entry| Ok(entry?.path()));
        let mut entries: Vec<PathBuf> = entries.collect::<io::Result<_>>().map_err(fail)?;
        self.count(entries.len()).map_err(fail)?;
        entries.order();
        entries.iter().try_for_each(|entry| self.path(entry, depth + 1))
    }

    fn file(&mut self, at: At, path: &Path) -> io::Result<()> {
        let (mut file, sizes) = (File::open(path)?, self.sizes);
        let size = file.metadata()?.len();
        self.sized(at, size, &mut sizes.packed(&mut file))
    }

    fn stream(&mut self, at: At, reader: &mut dyn Read) -> io::Result<()> {
        self.sized(at, 0, reader)
    }

    /// `size` is the number of bytes that the reader has, or 0 if it is not known.
    fn sized(&mut self, at: At, size: u64, reader: &mut dyn Read) -> io::Result<()> {
        if at.nesting > MAX_NESTING {
            let message = format!("more than the limit of {MAX_NESTING} archives are within each other");
            return Err(io::Error::other(message));
        }
        let (mut bytes, sizes) = (Vec::new(), self.sizes);
        (&mut *reader).take(512).read_to_end(&mut bytes)?;
        if bytes.starts_with(&[0x1f, 0x8b]) {
            let mut plain = flate2::read::MultiGzDecoder::new(Cursor::new(bytes).chain(reader));
            return self.stream(At { nesting: at.nesting + 1, ..at }, &mut sizes.unpacked(&mut plain));
        }
        if bytes.get(257..262) == Some(b"ustar") && bytes.contains(&0) {
            return self.tar(at, &mut Cursor::new(bytes).chain(reader));
        }
        let is_zip = at.depth == 0 && bytes.starts_with(b"PK\x03\x04");
        let unused = if is_packed(&bytes) && !is_zip { Some(Unused::Packed) } else { at.unwanted() };
        if let Some(why) = unused {
            self.found(at, Err(why));
            return Ok(());
        }
        if bytes.len() == 512 && (&mut *reader).take(BEGINNING).read_to_end(&mut bytes)? as u64 == BEGINNING {
            // UTF-16 has a zero beside each letter.
            let text = String::from_utf8_lossy(&bytes).replace('\0', "");
            if !(is_zip || may_have_objects(&text) || text.contains("CPU(cores)") || text.contains("duration")) {
                self.found(at, Err(Unused::NoObjectsAtFirst));
                return Ok(());
            }
            check_size(size)?;
            reader.take(MAX_BYTES).read_to_end(&mut bytes)?;
            check_size(bytes.len() as u64)?;
        }
        if is_zip {
            return self.zip(at, bytes);
        }
        self.found(at, Ok(bytes));
        Ok(())
    }

    fn tar(&mut self, at: At, reader: &mut dyn Read) -> io::Result<()> {
        let mut archive = tar::Archive::new(reader);
        for entry in archive.entries()? {
            let mut entry = entry?;
            self.count(1)?;
            let name = format!("{}/{}", at.name, String::from_utf8_lossy(&entry.path_bytes()));
            let (member, kind) = (at.member(&name), entry.header().entry_type());
            match member.unwanted() {
                _ if kind.is_dir() || kind.is_pax_global_extensions() => {}
                Some(why) => self.found(member, Err(why)),
                None if kind.is_file() => self.sized(member, entry.size(), &mut entry)?,
                None => self.found(member, Err(Unused::NotAFile)),
            }
        }
        // A complete archive ends in two empty blocks, of which the first has been read.
        let (reader, mut rest) = (archive.into_inner(), vec![0; 512]);
        reader.read_exact(&mut rest)?;
        reader.take(BEGINNING).read_to_end(&mut rest)?;
        if rest.iter().any(|byte| *byte != 0) {
            self.found(at, Err(Unused::AfterArchive));
        }
        Ok(())
    }

    fn zip(&mut self, at: At, bytes: Vec<u8>) -> io::Result<()> {
        let (sizes, whole) = (self.sizes, self.sizes.packed.replace(0));
        // The list of files is at the end of a zip archive.
        let mut archive = zip::ZipArchive::new(Cursor::new(bytes))
            .map_err(|error| io::Error::other(format!("the file is truncated or damaged: {error}")))?;
        self.count(archive.len())?;
        for index in 0..archive.len() {
            let mut entry = archive.by_index(index)?;
            let name = format!("{}/{}", at.name, entry.name()?.replace('\\', "/"));
            let (member, size) = (at.member(&name), entry.size());
            match member.unwanted() {
                _ if entry.is_dir() => {}
                Some(why) => self.found(member, Err(why)),
                None if entry.is_file() => {
                    // Members can share their bytes.
                    sizes.packed.set(whole.min(sizes.packed.get().saturating_add(entry.compressed_size())));
                    sizes.check(size)?;
                    self.sized(member, size, &mut sizes.unpacked(&mut entry))?;
                }
                None => self.found(member, Err(Unused::NotAFile)),
            }
        }
        Ok(())
    }
}
