//! Images as the OCI image specification has them: layers, a manifest, and an index of platforms.

use std::sync::Arc;

use clustersim_base::{Digest, Name, SortedMap};
use clustersim_containers::build::files::{combine, digest_texts};
use clustersim_objects::image_reference::canonical;

/// A layer. Equal digests stand for equal content.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Blob {
    pub digest: Digest,
    /// The compressed size in bytes, which is transferred.
    pub size: u64,
    /// The size on disk in bytes.
    pub unpacked: u64,
}

impl Blob {
    /// A layer of this compressed size, which we assume to be 0.4 of the size on disk.
    pub fn compressed(digest: Digest, size: u64) -> Blob {
        Blob { digest, size, unpacked: (size / 2).saturating_mul(5) }
    }

    /// A layer of this size on disk, under the same assumption.
    pub fn uncompressed(digest: Digest, unpacked: u64) -> Blob {
        Blob { digest, size: unpacked.div_ceil(5) * 2, unpacked }
    }
}

/// Identifies a layer together with all layers below it. A node stores each such stack once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ChainId(pub Digest);

/// An image for one platform.
#[derive(Clone, Debug, PartialEq)]
pub struct Manifest {
    /// The lowest layer first.
    pub layers: Vec<(ChainId, Blob)>,
    /// Set if a Docker host has pushed the image: its id, and its inside.
    pub pushed: Option<(Digest, Arc<clustersim_objects::images::Contents>)>,
}

impl Manifest {
    pub fn new(blobs: impl IntoIterator<Item = Blob>) -> Arc<Manifest> {
        let mut chain = ChainId::default();
        let stack = |blob: Blob| {
            chain = ChainId(combine([chain.0, blob.digest]));
            (chain, blob)
        };
        Arc::new(Manifest { layers: blobs.into_iter().map(stack).collect(), pushed: None })
    }

    /// An image of which only the compressed size is known. It has one layer of its own.
    pub fn opaque(name: &str, size: u64) -> Arc<Manifest> {
        Manifest::new([Blob::compressed(digest_texts([canonical(name).as_str()]), size)])
    }

    /// Equal for images with equal layers and configurations.
    pub fn id(&self) -> ChainId {
        self.pushed
            .as_ref()
            .map(|(id, _)| ChainId(*id))
            .or(self.layers.last().map(|(chain, _)| *chain))
            .unwrap_or_default()
    }

    pub fn blobs(&self) -> impl Iterator<Item = Blob> {
        self.layers.iter().map(|(_, blob)| *blob)
    }

    /// The compressed size in bytes.
    pub fn size(&self) -> u64 {
        self.blobs().map(|blob| blob.size).fold(0, u64::saturating_add)
    }
}

/// The key of a manifest that runs on every platform.
pub const ANY_PLATFORM: &str = "";

/// The manifests of an image by platform, such as `linux/arm64`. A tag points to an index.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ImageIndex(pub SortedMap<Name, Arc<Manifest>>);

impl ImageIndex {
    pub fn for_any_platform(manifest: Arc<Manifest>) -> ImageIndex {
        ImageIndex(SortedMap::from([(Name::new(ANY_PLATFORM), manifest)]))
    }

    pub fn manifest(&self, platform: &str) -> Option<Arc<Manifest>> {
        self.0.get(platform).or_else(|| self.0.get(ANY_PLATFORM)).cloned()
    }

    /// The layers of all platforms.
    pub fn blobs(&self) -> impl Iterator<Item = Blob> {
        self.0.values().flat_map(|manifest| manifest.blobs())
    }
}
