//! The alpha and beta kinds that a server has only if its administrator turns them on. The table
//! of types lacks them.
//!
//! A line of `optional_kinds.txt` has an API version, a kind, and the first minor release that has
//! it.

use clustersim_base::KubernetesVersion;

/// The first release that can serve an optional kind. `None` for any other kind.
pub fn release_of(api_version: &str, kind: &str) -> Option<KubernetesVersion> {
    for line in include_str!("optional_kinds.txt").lines().filter(|line| !line.starts_with('#')) {
        let mut words = line.split(' ');
        if words.next() == Some(api_version) && words.next() == Some(kind) {
            return words.next()?.parse().ok().map(KubernetesVersion::nearest);
        }
    }
    None
}

/// Whether the objects of an optional kind have no namespace.
pub fn is_cluster_scoped(api_version: &str, kind: &str) -> bool {
    matches!(kind, "ResourcePoolStatusRequest" | "StorageVersion") && release_of(api_version, kind).is_some()
}
