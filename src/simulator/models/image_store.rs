//! The images on a node. Images share the layers at their bottom, which take space only once.

use std::sync::Arc;

use clustersim_base::{Name, Order, SortedMap, SortedSet, Time};
use clustersim_objects::image_reference::{is_same, repository};
use clustersim_protocol::wire::container::{DiskUsage, ImageGc, ImagesRemoved, RuntimeError};

use super::image_manifest::{ChainId, Manifest};
use super::images::{Defect, ImageCatalog};

/// The image store of one container runtime.
#[derive(Clone)]
pub struct ImageStore {
    catalog: Arc<ImageCatalog>,
    platform: Name,
    /// In bytes. `None`: unlimited.
    disk: Option<u64>,
    /// The bytes that other files take on the disk.
    files: u64,
    /// By name, as written in manifests.
    images: SortedMap<Name, StoredImage>,
}

#[derive(Clone)]
struct StoredImage {
    /// The size that the runtime reports, in bytes.
    size: u64,
    /// `None` for a preloaded image without known layers. Large clusters have many of these.
    manifest: Option<Arc<Manifest>>,
    /// `None` if the image was there at the start.
    pulled: Option<Time>,
    last_used: Time,
}

impl ImageStore {
    /// A store with the catalog's preloaded images. `platform` is that of the node.
    pub fn new(catalog: &Arc<ImageCatalog>, platform: Name) -> ImageStore {
        let (disk, images) = (catalog.disk, SortedMap::new());
        let mut store = ImageStore { catalog: catalog.clone(), platform, disk, files: 0, images };
        catalog.preloaded.iter().for_each(|image| store.preload(image, catalog.size(image)));
        store
    }

    /// Sets the size of the disk in bytes, unless the catalog has one.
    pub fn or_disk(self, disk: Option<u64>) -> ImageStore {
        ImageStore { disk: self.disk.or(disk), ..self }
    }

    /// The space that the images take, if their disk is limited.
    pub fn usage(&self) -> DiskUsage {
        let images = self.disk.map_or(0, |_| self.used(None));
        DiskUsage { images, image_capacity: self.disk, is_shared: self.is_shared(), is_full: false }
    }

    /// Whether the images are on the node's local storage, and not on a disk of their own.
    fn is_shared(&self) -> bool {
        self.disk.is_some() && self.catalog.disk.is_none()
    }

    /// Sets how many bytes of the node's local storage other files take.
    pub fn set_files(&mut self, bytes: u64) {
        self.files = if self.is_shared() { bytes } else { 0 };
    }

    /// Adds an image that is there at the start, unless the store has it. `size` is its compressed
    /// size in bytes, or 0 if unknown. It applies if the catalog doesn't have the image's layers.
    pub fn preload(&mut self, image: &Name, size: u64) {
        self.images.entry(image.clone()).or_insert_with(|| {
            let manifest = self.catalog.tags.find(image).and_then(|index| index.manifest(&self.platform));
            let size = manifest.as_ref().map_or(size, |manifest| manifest.size());
            StoredImage { size, manifest, pulled: None, last_used: Time::ZERO }
        });
    }

    /// The kubelet pulls no image that the node has under another spelling.
    fn stored(&self, image: &str) -> Option<&StoredImage> {
        self.images.get(image).or_else(|| Some(self.images.iter().find(|(name, _)| is_same(name, image))?.1))
    }

    /// The contents of an image on the node that was pushed, or that the scenario states.
    pub fn contents(&self, image: &str) -> Option<&Arc<clustersim_objects::images::Contents>> {
        let pushed = self.stored(image).and_then(|stored| stored.manifest.as_ref()?.pushed.as_ref());
        pushed.map(|(_, contents)| contents).or_else(|| self.catalog.stated.own(image))
    }

    pub fn defect(&self, image: &str) -> Option<Defect> {
        self.catalog.broken.get(image).copied()
    }

    pub fn platform(&self) -> &Name {
        &self.platform
    }

    /// The reported size of an image in bytes. `None` if it is not on the node.
    pub fn size(&self, image: &str) -> Option<u64> {
        self.stored(image).map(|stored| stored.size)
    }

    /// All images with their sizes, sorted by name.
    pub fn sizes(&self) -> impl Iterator<Item = (Name, u64)> {
        self.images.iter().map(|(name, stored)| (name.clone(), stored.size))
    }

    pub fn manifest(&self, image: &str) -> Option<Arc<Manifest>> {
        let stored = self.stored(image)?;
        let size = if stored.size == 0 { self.catalog.size(image) } else { stored.size };
        Some(stored.manifest.clone().unwrap_or_else(|| Manifest::opaque(image, size)))
    }

    /// All layers with their sizes on disk.
    pub fn layers(&self) -> SortedMap<ChainId, u64> {
        let mut layers = SortedMap::new();
        for manifest in self.images.keys().filter_map(|image| self.manifest(image)) {
            layers.extend(manifest.layers.iter().map(|(chain, blob)| (*chain, blob.unpacked)));
        }
        layers
    }

    /// The bytes on disk, with those of a further image.
    fn used(&self, further: Option<&Manifest>) -> u64 {
        let mut layers = self.layers();
        layers.extend(further.iter().flat_map(|it| &it.layers).map(|(chain, blob)| (*chain, blob.unpacked)));
        layers.into_values().fold(0, u64::saturating_add)
    }

    /// Adds a pulled image and returns its size. If its tag has moved, the earlier image stays on
    /// the disk without a tag.
    pub fn add(&mut self, now: Time, image: &Name, manifest: Arc<Manifest>) -> Result<u64, RuntimeError> {
        if self.disk.is_some_and(|disk| self.used(Some(&manifest)).saturating_add(self.files) > disk) {
            return Err(RuntimeError::NoSpace);
        }
        let (size, earlier) = (manifest.size(), self.manifest(image).filter(|old| old.id() != manifest.id()));
        let stored = StoredImage { size, manifest: Some(manifest), pulled: Some(now), last_used: now };
        if let (Some(old), Some(earlier)) = (self.images.insert(image.clone(), stored), earlier) {
            let name = format!("{}@{}", repository(image), earlier.id().0);
            self.images.insert(name.into(), StoredImage { manifest: Some(earlier), ..old });
        }
        Ok(size)
    }

    /// Removes an image under all of its spellings, and returns them.
    pub fn remove(&mut self, image: &str) -> Vec<Name> {
        let names = Vec::from_iter(self.images.keys().filter(|name| is_same(name, image)).cloned());
        self.images.retain(|name, _| !names.contains(name));
        names
    }

    /// One pass of the kubelet's garbage collection (k/k `pkg/kubelet/images/image_gc_manager.go`).
    /// It removes the least recently used images first.
    pub fn collect(&mut self, now: Time, policy: ImageGc, in_use: &SortedSet<Name>) -> ImagesRemoved {
        let mut unused = Vec::new();
        for (name, stored) in &mut self.images {
            if in_use.iter().any(|used| is_same(used, name)) {
                stored.last_used = now;
            } else if stored.pulled.is_none_or(|at| now.since(at) >= policy.minimum_age) {
                unused.push((stored.last_used, stored.pulled, name.clone()));
            }
        }
        let mut removed = ImagesRemoved::default();
        let Some(disk) = self.disk else { return removed };
        let threshold = |percent: u64| (u128::from(disk) * u128::from(percent) / 100) as u64;
        let before = self.used(None);
        (removed.used, removed.capacity) = (before.saturating_add(self.files).min(disk.max(before)), disk);
        if removed.used >= threshold(policy.high_percent) {
            removed.wanted = removed.used.saturating_sub(threshold(policy.low_percent));
        }
        unused.order();
        let mut freed = 0;
        for (.., name) in unused {
            if freed >= removed.wanted {
                break;
            }
            self.images.remove(&name);
            let bytes = before - self.used(None) - freed;
            freed += bytes;
            removed.images.push((name, bytes));
        }
        // Clearing a full disk has no target that it could miss (`DeleteUnusedImages`).
        if policy.high_percent == 0 {
            removed.wanted = freed;
        }
        removed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_is_found_under_another_tag() {
        let image = |tag: &str, digit: &str| format!("web:{tag}@sha256:{}", digit.repeat(64));
        let mut store = ImageStore::new(&Arc::default(), "linux/amd64".into());
        store.preload(&image("1", "a").as_str().into(), 5);
        assert_eq!(store.size(&image("2", "a")), Some(5));
        assert_eq!(store.size(&image("1", "b")), None);
    }
}
