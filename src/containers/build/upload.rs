//! A tar archive that a client sends to an engine, reduced to what the simulation needs.
//!
//! The archive is read once as a stream. A digest stands for each file, and only small texts keep
//! their content. An [`Upload`] is plain data, so the journal of a served run can hold it.

use std::io::{self, Read};
use std::sync::Arc;

use clustersim_base::digest::Digester;
use clustersim_base::{Digest, SortedMap};
use serde::{Deserialize, Serialize};

use super::archive::{self, MAX_FILES, Member, Unpacked, Unreadable};
use super::context::{Context, with_sum};
use super::files::{Contents, Entry, Node, Tree, clean, read_parts};
use super::ignore::Ignore;
use super::limits::MAX_TEXT;

/// The largest text that keeps its content in a build context, and the sum of all, in bytes.
const CONTEXT_TEXTS: (usize, usize) = (16 << 10, 256 << 10);
/// The same for other archives.
const OTHER_TEXTS: (usize, usize) = (MAX_TEXT, 4 << 20);
/// A text with one of these holds the credentials of registries, or a private key.
const SECRET_MARKS: [&str; 2] = ["\"auths\"", "PRIVATE KEY"];

/// The files of an archive, in its order.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Upload {
    pub files: Vec<UploadedFile>,
    /// Why the archive can't be read, as a predicate: "is no archive".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A file, folder or symbolic link. A hard link is a copy of its target.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct UploadedFile {
    /// Without a slash at either end.
    pub path: String,
    pub mode: u32,
    pub owner: (u32, u32),
    /// The size and the hexadecimal digest of a file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content: Option<(u64, String)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// The content, if it is a small text without credentials.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The files within, if this file is an archive itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inner: Option<Upload>,
}

impl UploadedFile {
    fn new(path: String, entry: Entry) -> UploadedFile {
        let (content, link) = match entry.node {
            Node::File { size, content } => (Some((size, content.to_string())), None),
            Node::Link(target) => (None, Some(target)),
            Node::Folder | Node::Unknown(_) => (None, None),
        };
        UploadedFile { path, mode: entry.mode, owner: (entry.uid, entry.gid), content, link, text: None, inner: None }
    }

    fn digest(&self) -> Option<Digest> {
        self.content.as_ref().map(|(_, digits)| Digest(u128::from_str_radix(digits, 16).unwrap_or_default()))
    }

    pub fn entry(&self) -> Entry {
        let node = match (self.content.as_ref().zip(self.digest()), &self.link) {
            (Some(((size, _), content)), _) => Node::File { size: (*size).min(1 << 40), content },
            (None, Some(target)) => Node::Link(target.clone()),
            (None, None) => Node::Folder,
        };
        Entry { node, mode: self.mode, uid: self.owner.0, gid: self.owner.1 }
    }
}

/// Computes the digest of a stream while another reader consumes it.
struct Tap<'a> {
    stream: &'a mut dyn Read,
    digester: Digester,
    /// The first `room` bytes.
    start: Vec<u8>,
    room: usize,
}

impl Read for Tap<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.stream.read(buffer)?;
        self.digester.bytes(&buffer[..count]);
        self.start.extend_from_slice(&buffer[..count.min(self.room - self.start.len())]);
        Ok(count)
    }
}

impl Upload {
    /// Reads an archive, which may be compressed. `dockerfile` is the path of the Dockerfile if the
    /// archive is a build context. Its other hidden files, such as `.env`, keep no content.
    pub fn read(stream: Box<dyn Read + '_>, dockerfile: Option<&str>) -> Upload {
        let (largest, mut left) = if dockerfile.is_some() { CONTEXT_TEXTS } else { OTHER_TEXTS };
        let (dockerfile, mut count) = (dockerfile.map(clean), 0);
        let (mut files, mut places) = (Vec::<UploadedFile>::new(), SortedMap::new());
        let read = archive::walk(stream, &mut |member| {
            let path = member.path.clone();
            let is_needed =
                dockerfile.as_ref().is_some_and(|it| it.eq_ignore_ascii_case(&path) || path == ".dockerignore");
            let is_hidden = dockerfile.is_some() && path.split('/').any(|name| name.starts_with('.'));
            let room = if is_needed { MAX_TEXT } else { largest.min(left) * usize::from(!is_hidden) };
            let mut file = match member.link.as_ref().filter(|_| member.header.entry_type().is_hard_link()) {
                Some(target) => {
                    let missing = || Unreadable::Broken(format!("{path} links to {target}, which is missing"));
                    let original: &UploadedFile = &files[*places.get(&clean(target)).ok_or_else(missing)?];
                    UploadedFile { path, text: None, inner: None, ..original.clone() }
                }
                None => read_member(member, room)?,
            };
            file.text.take_if(|text| !is_needed && SECRET_MARKS.iter().any(|mark| text.contains(mark)));
            left = left.saturating_sub(file.text.as_ref().map_or(0, String::len));
            count += 1 + file.inner.as_ref().map_or(0, |inner| inner.files.len());
            if count > MAX_FILES {
                return Err(Unreadable::TooLarge(format!("the limit is {MAX_FILES} files")));
            } else if !file.path.is_empty() {
                places.insert(file.path.clone(), files.len());
                files.push(file);
            }
            Ok(())
        });
        read.map_or_else(|error| Upload::failed(&error), |_| Upload { files, error: None })
    }

    fn failed(error: &Unreadable) -> Upload {
        Upload { files: Vec::new(), error: Some(error.to_string()) }
    }

    pub fn file(&self, path: &str) -> Option<&UploadedFile> {
        self.files.iter().rfind(|file| file.path == path)
    }

    pub fn tree(&self) -> Tree {
        self.files.iter().map(|file| (file.path.clone(), file.entry())).collect()
    }

    /// The contents that are known, by their digests.
    pub fn texts(&self) -> impl Iterator<Item = (Digest, String)> {
        self.files.iter().filter_map(|file| Some((file.digest()?, file.text.clone()?)))
    }

    /// The archive as a build context. The client has applied `.dockerignore`, but always sends the
    /// files in `unless_ignored`. The builder drops them if the rules leave them out.
    pub fn context(&self, unless_ignored: &[&str], ignore: &Ignore) -> Context {
        let summed = |file: &UploadedFile| {
            (file.path.clone(), with_sum(&file.path, file.entry(), &file.digest().unwrap_or_default().0.to_le_bytes()))
        };
        let (checked, others): (Vec<_>, Vec<_>) = self.files.iter().partition(|it| unless_ignored.contains(&&*it.path));
        let kept = Context::sent(checked.iter().copied().map(summed).collect(), ignore).sums;
        let files = others.into_iter().chain(checked.into_iter().filter(|file| kept.contains_key(&file.path)));
        Context::sent(files.map(summed).collect(), &Ignore::default())
    }
}

/// Reads a member that is no hard link. A text of at most `room` bytes keeps its content.
fn read_member(member: Member, room: usize) -> Result<UploadedFile, Unreadable> {
    let Member { path, header, size, link, content } = member;
    let mut tap = Tap { stream: content, digester: Digester::default(), start: Vec::new(), room };
    let (start, stream) = archive::peek(Box::new(&mut tap))?;
    let mut within = Tree::new();
    let walked = archive::may_be_archive(&start).then_some(stream);
    let inner = match walked.map(|stream| archive::walk(stream, &mut |member| archive::add(member, &mut within))) {
        None | Some(Ok(0) | Err(Unreadable::NoArchive)) => None,
        Some(Ok(_)) => {
            let files = within.into_iter().map(|(path, entry)| UploadedFile::new(path, entry)).collect();
            Some(Upload { files, error: None })
        }
        Some(Err(error)) => Some(Upload::failed(&error)),
    };
    read_parts(&mut tap, &mut |_| {})?;
    let mut alone = Tree::new();
    archive::add(Member { path: path.clone(), header, size, link, content: &mut io::empty() }, &mut alone)?;
    let mut entry = alone.remove(&path).unwrap_or(Entry::FOLDER);
    let mut text = None;
    if let Node::File { content, .. } = &mut entry.node {
        *content = tap.digester.digest();
        text = String::from_utf8(tap.start).ok().filter(|text| text.len() as u64 == size && !text.contains('\0'));
    }
    Ok(UploadedFile { text, inner, ..UploadedFile::new(path, entry) })
}

impl Contents for Upload {
    fn bytes(&self, content: Digest) -> Option<Vec<u8>> {
        let digits = content.to_string();
        let mut equal = self.files.iter().filter(|file| file.content.as_ref().is_some_and(|(_, own)| *own == digits));
        equal.find_map(|file| Some(file.text.clone()?.into_bytes()))
    }

    fn unpacked(&self, content: Digest) -> Unpacked {
        match self.files.iter().find_map(|file| file.inner.as_ref().filter(|_| file.digest() == Some(content))) {
            None => Unpacked::NoArchive,
            Some(Upload { error: Some(_), .. }) => Unpacked::Unknown,
            Some(inner) => Unpacked::Files(Arc::new(inner.tree())),
        }
    }
}
