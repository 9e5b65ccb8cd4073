//! The images of a Docker host: names, parents and layers. The classic builder finds its cache
//! here.
//!
//! Removing images follows moby's `daemon/images/image_delete.go` and `image_prune.go`.

use std::sync::Arc;

use clustersim_base::{Digest, Order, SortedMap, SortedSet};
use clustersim_objects::image_reference::{canonical, repository};

use super::config::History;
use super::evaluate::Metadata;
use super::files::{Layer, Snapshot, combine};

/// An image with what the classic builder needs to know about it.
#[derive(Clone, Default, Debug)]
pub struct Stored {
    /// The image on which a step of a build made this one. Loaded and imported images have none.
    pub parent: Option<Digest>,
    /// The command of the step, which the cache compares.
    pub command: String,
    pub metadata: Metadata,
    pub history: Vec<History>,
    pub files: Snapshot,
    /// The order of creation.
    pub created: u64,
    /// The name of a base image whose configuration and files are unknown.
    pub unknown_base: Option<String>,
}

/// A container that uses an image.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Use {
    pub container: String,
    pub image: Digest,
    pub running: bool,
    /// The chains of the image's layers. They stay as long as the container.
    pub layers: Vec<Digest>,
}

/// All images, and the containers that keep them.
#[derive(Clone, Default, Debug)]
pub struct Store {
    pub images: SortedMap<Digest, Stored>,
    /// Images by their canonical names, with a tag or a digest.
    pub names: SortedMap<String, Digest>,
    pub uses: Vec<Use>,
    /// The number of images created so far.
    pub created: u64,
}

/// What a removal did, in the order in which `docker rmi` prints it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Removed {
    Name(String),
    Image(Digest),
    /// A layer, by its chain of layers, and its size in bytes.
    Layer(Digest, u64),
}

/// Why an image can't be removed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Conflict {
    /// The image would lose its last name while a container uses it.
    NameInUse {
        name: String,
        container: String,
        image: Digest,
    },
    Children(Digest),
    Running {
        image: Digest,
        container: String,
    },
    SeveralNames(Digest),
    Stopped {
        image: Digest,
        container: String,
    },
}

impl Conflict {
    /// The message of the engine. `short` shortens the digest of an image.
    pub fn text(&self, short: &dyn Fn(Digest) -> String) -> String {
        let delete = |image: &Digest, force: &str, reason: String| {
            format!("conflict: unable to delete {} ({force}) - {reason}", short(*image))
        };
        match self {
            Conflict::NameInUse { name, container, image } => format!(
                "conflict: unable to remove repository reference {name:?} (must force) - container {container} is \
                 using its referenced image {}",
                short(*image)
            ),
            Conflict::Children(image) => {
                delete(image, "cannot be forced", "image has dependent child images".to_owned())
            }
            Conflict::Running { image, container } => {
                delete(image, "cannot be forced", format!("image is being used by running container {container}"))
            }
            Conflict::SeveralNames(image) => {
                delete(image, "must be forced", "image is referenced in multiple repositories".to_owned())
            }
            Conflict::Stopped { image, container } => {
                delete(image, "must be forced", format!("image is being used by stopped container {container}"))
            }
        }
    }
}

/// The chains of an image's layers, the lowest first. Images with a common beginning share it.
pub fn chains(files: &Snapshot) -> Vec<(Digest, Arc<Layer>)> {
    let mut above = Digest::default();
    let chain = |layer: &Arc<Layer>| {
        above = combine([above, layer.identity()]);
        (above, layer.clone())
    };
    files.layers.iter().map(chain).collect()
}

/// The number of layers with which both images begin. It is much faster than [`chains`].
fn common_layers(one: &Snapshot, other: &Snapshot) -> usize {
    let is_same = |(one, other): &(&Arc<Layer>, &Arc<Layer>)| {
        Arc::ptr_eq(one, other)
            || (one.written, one.unknown, &one.changes) == (other.written, other.unknown, &other.changes)
    };
    one.layers.iter().zip(&other.layers).take_while(is_same).count()
}

impl Store {
    /// Adds an image, and returns its id. Images that differ only in the time of their creation
    /// have different ids.
    pub fn add(&mut self, mut image: Stored) -> Digest {
        self.created += 1;
        image.created = self.created;
        let text = format!("{:?} {:?}", image.metadata, image.history);
        let layers = image.files.layers.iter().map(|layer| layer.identity());
        let id = combine(layers.chain([super::files::digest_texts([text.as_str()]), Digest(self.created.into())]));
        self.images.insert(id, image);
        id
    }

    /// A host that has only this image, as if it was pulled: without parents.
    pub fn only_loaded(&self, image: Digest, name: &str) -> Store {
        let loaded = Stored { parent: None, command: String::new(), ..self.images[&image].clone() };
        Store {
            images: [(image, loaded)].into(),
            names: [(name.to_owned(), image)].into(),
            uses: Vec::new(),
            created: self.created,
        }
    }

    /// The image that the classic builder takes from its cache: the newest one that the same
    /// command made on the same parent.
    pub fn child(&self, parent: Option<Digest>, command: &str) -> Option<Digest> {
        let children = self.images.iter().filter(|(_, image)| image.parent == parent && image.command == command);
        children.max_by_key(|(_, image)| image.created).map(|(id, _)| *id)
    }

    pub fn has_children(&self, image: Digest) -> bool {
        self.images.values().any(|child| child.parent == Some(image))
    }

    /// The names of an image, in alphabetical order.
    pub fn names_of(&self, image: Digest) -> Vec<&str> {
        self.names.iter().filter(|(_, id)| **id == image).map(|(name, _)| name.as_str()).collect()
    }

    /// Whether an image has at most one tag, and digests only in the repository of that tag.
    fn has_one_name(&self, image: Digest) -> bool {
        let names = self.names_of(image);
        names.iter().filter(|name| !name.contains('@')).count() <= 1
            && names.iter().all(|name| repository(name) == repository(names[0]))
    }

    fn container(&self, image: Digest, running: Option<bool>) -> Option<&Use> {
        self.uses.iter().find(|usage| usage.image == image && running.is_none_or(|running| usage.running == running))
    }

    /// Removes a name, and the image if that was its last one. `force` removes the name although a
    /// stopped container uses the image. `prune` also removes parents without names.
    pub fn remove_name(&mut self, name: &str, force: bool, prune: bool) -> Result<Vec<Removed>, Conflict> {
        let full = canonical(name);
        let Some(&image) = self.names.get(&full) else { return Ok(Vec::new()) };
        if !force
            && self.has_one_name(image)
            && let Some(Use { container, .. }) = self.container(image, None)
        {
            return Err(Conflict::NameInUse { name: name.to_owned(), container: container.clone(), image });
        }
        self.names.remove(&full);
        // The digests of a repository go with its last tag.
        let beside = self.names_of(image).into_iter().filter(|other| repository(other) == repository(name));
        let beside: Vec<String> = beside.map(str::to_owned).collect();
        let is_last = !full.contains('@') && beside.iter().all(|other| other.contains('@'));
        let mut removed = vec![Removed::Name(full)];
        for digest in beside.into_iter().filter(|_| is_last) {
            self.names.remove(&digest);
            removed.push(Removed::Name(digest));
        }
        if self.names_of(image).is_empty() {
            self.remove(image, force, prune, true, &mut removed)?;
        }
        Ok(removed)
    }

    /// Removes an image by its id, with all its names.
    pub fn remove_image(&mut self, image: Digest, force: bool, prune: bool) -> Result<Vec<Removed>, Conflict> {
        let mut removed = Vec::new();
        if self.has_one_name(image) {
            self.conflict(image, force, false).map_or(Ok(()), Err)?;
            self.forget_names(image, &mut removed);
        }
        self.remove(image, force, prune, false, &mut removed)?;
        Ok(removed)
    }

    fn forget_names(&mut self, image: Digest, removed: &mut Vec<Removed>) {
        let names: Vec<String> = self.names_of(image).into_iter().map(str::to_owned).collect();
        for name in names {
            self.names.remove(&name);
            removed.push(Removed::Name(name));
        }
    }

    /// What prevents the removal of an image.
    fn conflict(&self, image: Digest, force: bool, names_count: bool) -> Option<Conflict> {
        if self.has_children(image) {
            return Some(Conflict::Children(image));
        }
        if let Some(Use { container, .. }) = self.container(image, Some(true)) {
            return Some(Conflict::Running { image, container: container.clone() });
        }
        if force {
            return None;
        }
        if names_count && !self.names_of(image).is_empty() {
            return Some(Conflict::SeveralNames(image));
        }
        let Use { container, .. } = self.container(image, Some(false))?;
        Some(Conflict::Stopped { image, container: container.clone() })
    }

    /// Removes an image and its layers, then its parents. `quiet`: a conflict is no error, as the
    /// name is already gone.
    fn remove(
        &mut self,
        image: Digest,
        force: bool,
        prune: bool,
        quiet: bool,
        removed: &mut Vec<Removed>,
    ) -> Result<(), Conflict> {
        if let Some(conflict) = self.conflict(image, force, true) {
            return if quiet { Ok(()) } else { Err(conflict) };
        }
        self.forget_names(image, removed);
        let Some(stored) = self.images.remove(&image) else { return Ok(()) };
        removed.push(Removed::Image(image));
        let shared = self.images.values().map(|other| common_layers(&stored.files, &other.files)).max().unwrap_or(0);
        let own = chains(&stored.files).into_iter().skip(shared).rev();
        let unused = own.take_while(|(chain, _)| self.uses.iter().all(|usage| !usage.layers.contains(chain)));
        removed.extend(unused.map(|(chain, layer)| Removed::Layer(chain, layer.size().unwrap_or(0))));
        match stored.parent.filter(|_| prune) {
            Some(parent) => self.remove(parent, false, true, true, removed),
            None => Ok(()),
        }
    }

    /// The chains of layers that images and containers need.
    pub fn kept_layers(&self) -> SortedSet<Digest> {
        let of_images = self.images.values().flat_map(|image| chains(&image.files)).map(|(chain, _)| chain);
        of_images.chain(self.uses.iter().flat_map(|usage| usage.layers.iter().copied())).collect()
    }

    /// Removes the selected images that have no tags and no children. `all` also removes those with
    /// tags that no container uses.
    pub fn prune(&mut self, all: bool, selected: &SortedSet<Digest>) -> Vec<Removed> {
        let is_candidate = |id: &&Digest| match (self.has_children(**id), self.names_of(**id)) {
            (true, names) => all && !names.is_empty(),
            (false, names) => all || names.iter().all(|name| name.contains('@')),
        };
        let candidates = selected.iter().filter(is_candidate);
        let mut oldest_first: Vec<Digest> = candidates.copied().collect();
        oldest_first.order_by_key(|id| self.images[id].created);
        let mut removed = Vec::new();
        for image in oldest_first {
            let names: Vec<String> = self.names_of(image).into_iter().map(str::to_owned).collect();
            for name in &names {
                // An image in use stays.
                removed.extend(self.remove_name(name, false, true).unwrap_or_default());
            }
            if names.is_empty() && self.images.contains_key(&image) {
                removed.extend(self.remove_image(image, false, true).unwrap_or_default());
            }
        }
        removed
    }
}
