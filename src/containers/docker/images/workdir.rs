//! The folder in which commands are typed: build contexts, Dockerfiles and archives.

use std::path::Path;

use clustersim_base::{Digest, Duration, SortedMap};

use super::command::BuildRequest;
use super::{Archive, HostImages};
use crate::build::context::{Context, with_sum};
use crate::build::disk;
use crate::build::files::{Entry, combine, digest_texts, is_within};
use crate::build::ignore::Ignore;

/// A file of the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WorkFile {
    Text(String),
    /// A file that is known only by its size in bytes.
    Sized(u64),
}

impl WorkFile {
    pub fn text(&self) -> Option<&str> {
        match self {
            WorkFile::Text(text) => Some(text),
            WorkFile::Sized(_) => None,
        }
    }

    /// In bytes.
    pub fn size(&self) -> u64 {
        match self {
            WorkFile::Text(text) => text.len() as u64,
            WorkFile::Sized(size) => *size,
        }
    }
}

/// The time and size of a build step, as far as the scenario gives them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    pub takes: Option<Duration>,
    /// In bytes on disk.
    pub size: Option<u64>,
}

/// What has happened to the folder during the run.
#[derive(Default)]
pub(super) struct Workdir {
    /// The files and folders whose content was changed, in order.
    changed: Vec<String>,
    pub archives: SortedMap<String, Archive>,
}

/// One spelling for a path, without `.` and a slash at the end. The folder itself is empty.
pub fn normal_path(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/').filter(|part| !matches!(*part, "" | ".")) {
        match parts.last() {
            Some(last) if part == ".." && *last != ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    format!("{}{}", if path.starts_with('/') { "/" } else { "" }, parts.join("/"))
}

/// The path of a file within a folder, if it is there. Both are [`normal_path`]s.
pub fn relative<'a>(path: &'a str, folder: &str) -> Option<&'a str> {
    let inner = if folder.is_empty() { path } else { path.strip_prefix(folder)?.strip_prefix('/')? };
    (!inner.starts_with("../") && !inner.starts_with('/')).then_some(inner)
}

/// The files that may have the ignore rules of a build. The first that exists applies.
pub fn ignore_files(request: &BuildRequest) -> Vec<String> {
    let (context, dockerfile) = (Path::new(&request.context), Path::new(&request.dockerfile));
    let files = disk::ignore_files(context, dockerfile, request.options.builder);
    files.iter().map(|path| normal_path(&path.to_string_lossy())).collect()
}

impl HostImages {
    /// Changes the content of files, and of all files in folders.
    pub(in crate::docker) fn change_files(&mut self, paths: &[String]) {
        self.workdir.changed.extend_from_slice(paths);
    }

    pub(in crate::docker) fn add_archive(&mut self, path: &str, archive: Archive) {
        self.workdir.archives.insert(path.to_owned(), archive);
    }

    /// The size of a file of the scenario, and what stands for its present content.
    pub(super) fn content(&self, path: &str, file: &WorkFile) -> (u64, Digest) {
        let version = self.workdir.changed.iter().filter(|changed| is_within(path, changed)).count();
        (file.size(), combine([digest_texts([file.text().unwrap_or(path)]), Digest(version as u128)]))
    }

    pub(super) fn text_of(&self, path: &str) -> Option<String> {
        self.plan.as_ref()?.files.get(path)?.text().map(str::to_owned)
    }

    /// The files that a build is sent. The error has the client's words.
    pub(super) fn context(&self, request: &BuildRequest) -> Result<Context, String> {
        let (folder, dialect) = (&request.context, (request.options.builder, request.options.release));
        let rules = ignore_files(request).iter().find_map(|path| self.text_of(path)).unwrap_or_default();
        let ignore = Ignore::parse(&rules).map_err(|(_, message)| format!("error checking context: {message}"))?;
        let (plan, mut tree, mut exists) = (self.plan(), SortedMap::new(), folder.is_empty());
        for (path, file) in &plan.files {
            let Some(inner) = relative(path, folder) else { continue };
            exists = true;
            let name = inner.trim_end_matches('/');
            if name.is_empty() {
                continue;
            }
            tree.extend(inner.match_indices('/').map(|(at, _)| (inner[..at].to_owned(), (Entry::FOLDER, Digest(0)))));
            let (size, content) = self.content(path, file);
            tree.entry(name.to_owned()).or_insert((Entry::file(size, content), content));
        }
        if !exists {
            return Err(format!("unable to prepare context: path \"{folder}\" not found"));
        }
        let summed = |(path, (entry, content)): (String, (Entry, Digest))| {
            let file = with_sum(&path, entry, &content.0.to_le_bytes());
            (path, file)
        };
        Ok(Context::sent(tree.into_iter().map(summed).collect(), &ignore.of(dialect)))
    }
}
