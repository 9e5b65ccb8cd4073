//! The inputs of one build: the Dockerfile, the contexts and the base images.

use std::io::Read;

use clustersim_base::{Digest, SortedMap};
use clustersim_objects::image_reference::normal;

use super::Options;
use super::archive::{self, Unpacked};
use super::context::Context;
use super::disk::OnDisk;
use super::dockerfile::Dockerfile;
use super::files::Contents;
use super::image_file::Images;
use super::runner::{Bases, Sources};
use super::store::Stored;

/// The state before or after a change.
#[derive(Clone)]
pub struct Inputs<'a> {
    pub file: Dockerfile,
    pub options: Options,
    /// The build context, and then the folders of `--build-context`.
    pub contexts: Vec<Context>,
    pub names: &'a Names,
    pub images: &'a Images,
}

/// The names that `--build-context` defines, as [`normal`] writes them.
#[derive(Default)]
pub struct Names(pub SortedMap<String, Named>);

pub enum Named {
    /// The index in [`Inputs::contexts`].
    Folder(usize),
    /// Another image, or an address whose files are unknown.
    Image(String),
}

impl Names {
    /// The image that a name stands for. `None`: a folder.
    pub fn image<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        match self.0.get(&normal(name)) {
            Some(Named::Folder(_)) => None,
            Some(Named::Image(other)) => Some(other),
            None => Some(name),
        }
    }

    /// A named context replaces the stage of the same name.
    pub fn replace_stages(&self, mut file: Dockerfile) -> Dockerfile {
        for stage in file.stages.iter_mut().filter(|it| !it.name.is_empty() && self.0.contains_key(&normal(&it.name))) {
            stage.base.clone_from(&stage.name);
            stage.steps.clear();
        }
        file
    }
}

impl Inputs<'_> {
    pub fn sources<'a>(&'a self, contents: &'a dyn Contents) -> Sources<'a> {
        Sources { file: &self.file, options: &self.options, context: &self.contexts[0], contents, bases: self }
    }
}

impl Bases for Inputs<'_> {
    fn image(&self, name: &str) -> Stored {
        self.image_for(name, &self.options.platform)
    }

    fn image_for(&self, name: &str, platform: &str) -> Stored {
        match self.names.0.get(&normal(name)) {
            Some(Named::Folder(index)) => Stored { files: self.contexts[*index].files.clone(), ..Stored::default() },
            Some(Named::Image(other)) => self.images.image_for(other, platform),
            None => self.images.image_for(name, platform),
        }
    }
}

/// The contents of the files on disk, and of earlier ones.
#[derive(Default)]
pub struct AllContents {
    /// The contexts as in [`Inputs::contexts`], and then the same folders with earlier rules.
    pub disks: Vec<OnDisk>,
    pub earlier: SortedMap<Digest, Vec<u8>>,
}

impl Contents for AllContents {
    fn bytes(&self, content: Digest) -> Option<Vec<u8>> {
        self.earlier.get(&content).cloned().or_else(|| self.disks.iter().find_map(|disk| disk.bytes(content)))
    }

    fn open(&self, content: Digest) -> Option<Box<dyn Read>> {
        let earlier = || Some(Box::new(std::io::Cursor::new(self.earlier.get(&content)?.clone())) as Box<dyn Read>);
        self.disks.iter().find_map(|disk| disk.open(content)).or_else(earlier)
    }

    fn unpacked(&self, content: Digest) -> Unpacked {
        match self.disks.iter().find(|disk| disk.open(content).is_some()) {
            Some(disk) => disk.unpacked(content),
            None => self.open(content).map_or(Unpacked::NoArchive, archive::unpack),
        }
    }
}
